//! The text that people write: a zone, hours of weekdays, and days that are different.
//!
//! One sentence a line, or behind a semicolon; `#` begins a comment:
//!
//! ```text
//! zone Europe/Berlin
//! mon-fri 09:00-12:30, 13:30-17:30
//! sat 22:00-02:00                    # until the next morning
//! 2026-12-24 09:00-12:00
//! 12-25 closed                       # each year
//! 2026-12-27..2026-12-31 closed
//! 2027-07-01..2027-08-31 mon-fri 08:00-14:00     # other hours for a season
//! ```
//!
//! Hours belong to the day on which they begin. A date goes before a range, a range before a date of each year, that before a
//! season, and a season before weekdays. What is said of a day twice in one of these ways adds up.

use std::{collections::BTreeMap, sync::OnceLock};

use jiff::{
    civil::Date,
    tz::{TimeZone, TimeZoneDatabase},
};
use tandem_routing::limits::CALENDAR_SOURCE_LEN_MAX;

use super::words::{date, hours, spelled_plainly, weekdays};

/// Days in a calendar's date range.
/// At the limit: refused.
const RANGE_DAYS_MAX: i32 = 366;
/// Days in all date ranges of a calendar.
/// At the limit: refused.
const RANGES_DAYS_MAX: i32 = 7_320;
/// Opening periods of one day.
/// At the limit: refused.
const PERIODS_PER_DAY_MAX: usize = 48;

/// A text that is no opening hours.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SourceError {
    /// One sentence of it.
    #[error("{:?}: {}", shortened(sentence), shortened(why))]
    Sentence {
        sentence: String,
        /// What is wrong.
        why: String,
    },
    /// No zone.
    #[error("the time zone is missing: write zone Europe/Berlin (a name of the IANA database)")]
    NoZone,
    /// Never open.
    #[error("no hours are named: write mon-fri 09:00-17:30")]
    NoHours,
    /// Too long.
    #[error("the text has {0} bytes, and at most {CALENDAR_SOURCE_LEN_MAX} are kept")]
    TooLong(usize),
}

/// Leaves out the middle of a text that is too long to read in a message.
fn shortened(text: &str) -> String {
    const END_BYTES: usize = 150;
    if text.len() <= 2 * END_BYTES {
        return text.to_owned();
    }
    let head = &text[..text.floor_char_boundary(END_BYTES)];
    format!("{head} … {}", &text[text.ceil_char_boundary(text.len() - END_BYTES)..])
}

/// From one minute of a day to another, which may lie on the next day.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Hours {
    /// After midnight, 0-1439.
    pub(super) from: u16,
    /// After the same midnight, up to 2879; exclusive.
    pub(super) to: u16,
}

/// What is said of a day.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Day {
    Closed,
    Open(Vec<Hours>),
}

/// Opening hours as they were written.
#[derive(Debug, Clone)]
pub struct Source {
    pub(super) zone: TimeZone,
    zone_name: String,
    weekly: BTreeMap<i8, Day>,
    /// Weekdays of a range, the last one first.
    seasons: Vec<Season>,
    /// By month and day.
    yearly: BTreeMap<(i8, i8), Day>,
    ranges: BTreeMap<Date, Day>,
    dates: BTreeMap<Date, Day>,
    /// First and last days of ranges and seasons.
    spans: Vec<(Date, Date)>,
    /// What is allowed, and may not be what was meant.
    notes: Vec<String>,
}

/// Other hours of weekdays between two days.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Season {
    first: Date,
    last: Date,
    weekly: BTreeMap<i8, Day>,
}

impl Source {
    /// Reads only the zone of a stored text, which is quick however many dates the text has. `None` when a newer program
    /// has written what this one cannot read.
    #[must_use]
    pub fn zone_only(text: &str) -> Option<Self> {
        let text = spelled_plainly(text);
        let lines = text.lines().map(|line| line.split('#').next().unwrap_or_default());
        let names_zone = |sentence: &&str| {
            sentence.split_whitespace().next().is_some_and(|word| word.eq_ignore_ascii_case("zone"))
        };
        let zone = lines.flat_map(|line| line.split(';')).find(names_zone)?;
        Self::parse(&format!("{zone}; mon 09:00-10:00")).ok()
    }

    /// Reads a text.
    ///
    /// # Errors
    /// What is wrong with which sentence.
    pub fn parse(text: &str) -> Result<Self, SourceError> {
        if text.len() > CALENDAR_SOURCE_LEN_MAX {
            return Err(SourceError::TooLong(text.len()));
        }
        let mut zone = None;
        let (mut weekly, mut yearly) = (BTreeMap::new(), BTreeMap::new());
        let (mut dates, mut ranges) = (BTreeMap::new(), BTreeMap::new());
        let (mut seasons, mut spans, mut notes) = (Vec::new(), Vec::new(), Vec::new());
        let mut range_days = 0;
        let text = spelled_plainly(text);
        let lines = text.lines().map(|line| line.split('#').next().unwrap_or_default());
        let sentences = lines.flat_map(|line| line.split(';')).map(str::trim);
        for sentence in sentences.filter(|sentence| !sentence.is_empty()) {
            let wrong = |why: String| SourceError::Sentence { sentence: sentence.to_owned(), why };
            let (subject, rest) =
                sentence.split_once(char::is_whitespace).unwrap_or((sentence, ""));
            if subject.eq_ignore_ascii_case("zone") {
                let found = time_zone(rest.trim()).map_err(wrong)?;
                if zone.replace(found).is_some() {
                    return Err(wrong(
                        "there is a zone already, in an earlier line or by --zone".to_owned(),
                    ));
                }
                continue;
            }
            let about = about(subject).map_err(wrong)?;
            if let About::Range(first, last) = about {
                spans.push((first, last));
            }
            if let (About::Range(first, last), Some((days, rest))) = (&about, weekdays_before(rest))
            {
                let (days, day) = (weekdays(days).map_err(wrong)?, hours(rest).map_err(wrong)?);
                let mut weekly = BTreeMap::new();
                put_all(&mut weekly, days, &day).map_err(wrong)?;
                seasons.insert(0, Season { first: *first, last: *last, weekly });
                continue;
            }
            let day = hours(rest).map_err(wrong)?;
            notes.extend(about.note(sentence, &day));
            let put = match about {
                About::Weekdays(days) => {
                    if overlaps(&weekly, &days, &day) {
                        notes.push(format!(
                            "{sentence:?} takes no hours away, because lines for the same day add up. For a \
                             shorter day, name it only once: mon-wed,fri 09:00-17:00; thu 09:00-12:00"
                        ));
                    }
                    put_all(&mut weekly, days, &day)
                }
                About::EachYear(date) => put_all(&mut yearly, [date], &day),
                About::Range(first, last) => {
                    range_days += first.until(last).map_or(0, |span| span.get_days());
                    if range_days > RANGES_DAYS_MAX {
                        let why =
                            format!("all ranges together cover at most {RANGES_DAYS_MAX} days");
                        return Err(wrong(why));
                    }
                    let days = first.series(jiff::Span::new().days(1));
                    put_all(&mut ranges, days.take_while(|day| *day <= last), &day)
                }
                About::Date(date) => put_all(&mut dates, [date], &day),
            };
            put.map_err(wrong)?;
        }
        let (zone_name, zone) = zone.ok_or(SourceError::NoZone)?;
        notes.extend(without_summer_time(&zone_name));
        let days = weekly.values().chain(yearly.values()).chain(dates.values());
        let in_seasons = seasons.iter().flat_map(|season: &Season| season.weekly.values());
        let mut days = days.chain(ranges.values()).chain(in_seasons);
        if !days.any(|day| matches!(day, Day::Open(_))) {
            return Err(SourceError::NoHours);
        }
        Ok(Self { zone, zone_name, weekly, seasons, yearly, ranges, dates, spans, notes })
    }

    /// What is allowed, and may not be what was meant; `today` tells which days are over.
    #[must_use]
    pub fn notes(&self, today: Date) -> Vec<String> {
        let over = self.dates.keys().filter(|date| **date < today);
        let spans = self.spans.iter().filter(|(_, last)| *last < today);
        let spans = spans.map(|(first, last)| format!("{first}..{last}"));
        let over: Vec<String> = over.map(Date::to_string).chain(spans).collect();
        let mut notes = self.notes.clone();
        if !over.is_empty() {
            notes.push(format!("over, and without effect: {}", over.join(", ")));
        }
        notes
    }

    /// IANA name of its time zone.
    #[must_use]
    pub fn zone_name(&self) -> &str {
        &self.zone_name
    }

    #[must_use]
    pub const fn zone(&self) -> &TimeZone {
        &self.zone
    }

    /// True for a date that has a sentence of its own, as a holiday does. A long range is a season.
    pub(super) fn names(&self, date: Date) -> bool {
        let is_short = |(first, last): &(Date, Date)| {
            (*first..=*last).contains(&date) && (*last - *first).get_days() < 14
        };
        self.dates.contains_key(&date)
            || self.yearly.contains_key(&(date.month(), date.day()))
            || self.ranges.contains_key(&date) && self.spans.iter().any(is_short)
    }

    /// Hours that begin on a day.
    pub(super) fn of_day(&self, date: Date) -> &[Hours] {
        let day = self
            .dates
            .get(&date)
            .or_else(|| self.ranges.get(&date))
            .or_else(|| self.yearly.get(&(date.month(), date.day())))
            .or_else(|| self.in_season(date));
        match day {
            Some(Day::Open(hours)) => hours,
            Some(Day::Closed) | None => &[],
        }
    }
}

impl Source {
    /// In a season days that it does not name are as always.
    fn in_season(&self, date: Date) -> Option<&Day> {
        let weekday = date.weekday().to_monday_zero_offset();
        let mut seasons =
            self.seasons.iter().filter(|season| (season.first..=season.last).contains(&date));
        seasons.find_map(|season| season.weekly.get(&weekday)).or_else(|| self.weekly.get(&weekday))
    }
}

impl About {
    /// Where people write a date or a range and may mean another.
    fn note(&self, sentence: &str, day: &Day) -> Option<String> {
        match self {
            Self::EachYear((month, day)) if *day <= 12 && month != day => {
                let date = jiff::civil::date(2024, *month, *day);
                Some(format!(
                    "{sentence:?} means {} of each year: the month comes first",
                    date.strftime("%-d %B")
                ))
            }
            Self::Range(first, last) if matches!(day, Day::Open(_)) && *first != *last => {
                Some(format!(
                    "{sentence:?} covers each day of that time, Saturdays, Sundays and holidays too: for a season \
                     write {first}..{last} \
                 mon-fri 08:00-14:00"
                ))
            }
            _ => None,
        }
    }
}

/// Weekdays and the rest, if something begins with weekdays.
fn weekdays_before(text: &str) -> Option<(&str, &str)> {
    let (days, rest) = text.trim().split_once(char::is_whitespace)?;
    let names_days = days.starts_with(|letter: char| letter.is_alphabetic())
        && !days.eq_ignore_ascii_case("closed");
    names_days.then_some((days, rest))
}

/// True when some of these hours were said of one of these days before: then other hours were meant, not more.
fn overlaps(known: &BTreeMap<i8, Day>, days: &[i8], said: &Day) -> bool {
    let Day::Open(more) = said else { return false };
    let meets = |hours: &Hours, known: &[Hours]| {
        known.iter().any(|before| before.from < hours.to && hours.from < before.to)
    };
    days.iter().any(|day| match known.get(day) {
        Some(Day::Open(before)) => more.iter().any(|hours| meets(hours, before)),
        _ => false,
    })
}

/// Old names of zones that stay in winter time.
fn without_summer_time(zone: &str) -> Option<String> {
    let instead = match zone {
        "EST" => "America/New_York",
        "MST" => "America/Denver",
        _ => return None,
    };
    Some(format!("{zone} has no summer time; for an office there, you probably mean {instead}"))
}

/// The zone of this name, by the database in the program.
pub fn time_zone(name: &str) -> Result<(String, TimeZone), String> {
    static DATABASE: OnceLock<TimeZoneDatabase> = OnceLock::new();
    let found = DATABASE.get_or_init(TimeZoneDatabase::bundled).get(name).ok();
    let found = found.filter(|zone| !zone.is_unknown());
    let zone = found.ok_or_else(|| {
        format!("there is no time zone {name:?}: write a name of the IANA database, such as Europe/Berlin")
    })?;
    Ok((zone.iana_name().unwrap_or(name).to_owned(), zone))
}

/// What a sentence is about.
enum About {
    /// From Monday, 0.
    Weekdays(Vec<i8>),
    EachYear((i8, i8)),
    Range(Date, Date),
    Date(Date),
}

fn about(subject: &str) -> Result<About, String> {
    if !subject.starts_with(|letter: char| letter.is_ascii_digit()) {
        return weekdays(subject).map(About::Weekdays);
    }
    if let Some((first, last)) = subject.split_once("..") {
        let (first, last) = (date(first)?, date(last)?);
        let days = first.until(last).map_or(RANGE_DAYS_MAX, |span| span.get_days());
        if !(0..RANGE_DAYS_MAX).contains(&days) {
            return Err(format!(
                "a range must end after it begins, and have at most {RANGE_DAYS_MAX} days"
            ));
        }
        return Ok(About::Range(first, last));
    }
    if subject.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(format!(
            "{subject:?} is no date: write 2026-12-25, and give a spreadsheet's column that format"
        ));
    }
    if subject.len() == "12-25".len() && !subject.contains(['/', '.']) {
        // A leap year knows each day that there is.
        let day = date(&format!("2024-{subject}")).map_err(|_| {
            format!("{subject:?} is no date of each year: the month comes first, 12-25")
        })?;
        return Ok(About::EachYear((day.month(), day.day())));
    }
    date(subject).map(About::Date)
}

/// Says something of days, in addition to what was said of them.
fn put_all<K: Ord>(
    known: &mut BTreeMap<K, Day>,
    days: impl IntoIterator<Item = K>,
    said: &Day,
) -> Result<(), String> {
    for key in days {
        let periods = |day: &Day| if let Day::Open(hours) = day { hours.len() } else { 0 };
        if known.get(&key).map_or(0, periods) + periods(said) > PERIODS_PER_DAY_MAX {
            return Err(format!("a day has at most {PERIODS_PER_DAY_MAX} periods"));
        }
        match (known.get_mut(&key), said) {
            (None, said) => {
                known.insert(key, said.clone());
            }
            (Some(Day::Closed), Day::Closed) => {}
            (Some(Day::Open(hours)), Day::Open(more)) => hours.extend(more),
            (Some(_), _) => return Err("the same day is both closed and open".to_owned()),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(source: &Source, date: &str) -> Vec<(u16, u16)> {
        let date: Date = date.parse().unwrap();
        source.of_day(date).iter().map(|hours| (hours.from, hours.to)).collect()
    }

    // Goal: each day has the hours of the most special sentence about it; hours past midnight end on the
    // next day; comments, semicolons and spaces mean nothing.
    #[test]
    fn days_have_their_hours() {
        let source = Source::parse(
            "zone europe/berlin   # any case\n\
             mon-fri 09:00-12:30, 13:30 - 17:30; sat 22:00-02:00\n\
             fri 20:00-24:00\n\
             12-25 closed; 2026-12-24 09:00-12:00\n\
             2026-12-25 10:00-11:00 # this year somebody is there\n\
             2026-12-30..2027-01-02 closed",
        )
        .unwrap();
        assert_eq!(source.zone_name(), "Europe/Berlin");
        let day = vec![(540, 750), (810, 1_050)];
        for (date, hours) in [
            ("2026-11-23", day.clone()),
            ("2026-11-27", [day, vec![(1_200, 1_440)]].concat()),
            ("2026-11-28", vec![(1_320, 1_560)]),
            ("2026-11-29", vec![]),
            ("2026-12-24", vec![(540, 720)]),
            ("2026-12-25", vec![(600, 660)]),
            ("2025-12-25", vec![]),
            ("2026-12-31", vec![]),
            ("2027-01-02", vec![]),
        ] {
            assert_eq!(of(&source, date), hours, "{date}");
        }
        let wraps = Source::parse("zone UTC; sat-mon,wed 00:00-24:00").unwrap();
        let open: Vec<String> = (23..30)
            .map(|day| format!("2026-11-{day}"))
            .filter(|date| !of(&wraps, date).is_empty())
            .collect();
        assert_eq!(open, ["2026-11-23", "2026-11-25", "2026-11-28", "2026-11-29"]);
    }

    // Goal: a day that a sentence names many times has its hours once.
    #[test]
    fn a_repeated_day_costs_nothing() {
        let text = format!("zone UTC; {}mon 09:00-10:00", "mon-sun,".repeat(100));
        assert_eq!(of(&Source::parse(&text).unwrap(), "2026-11-23"), [(540, 600)]);
    }

    // Goal: what people and their programs write is read: letters of any case, dashes of word processors, blanks around them.
    #[test]
    fn spellings() {
        let plain = Source::parse("zone Europe/Berlin; mon-fri 09:00-17:30; 12-24 closed").unwrap();
        for text in [
            "Zone Europe/Berlin; Mon-Fri 09:00-17:30; 12-24 Closed",
            "ZONE europe/berlin\r\nMON – FRI 09:00 – 17:30\r\n12-24 CLOSED\r\n",
            "\u{feff}zone Europe/Berlin\nmon - fri\u{a0}09:00—17:30\n12-24 closed",
            "zone Europe/Berlin; Monday to Friday 9:00 to 17:30; 12-24 closed",
            "zone Europe/Berlin; Mon, Tues, Wed, Thurs., Fri: 9.00-17.30; 12-24 closed",
            "zone Europe/Berlin; mon-fri 09:00:00-17:30:00; 12-24 closed",
            "zone Europe/Berlin; mon-fri 9 AM - 5:30pm; 2026/12/24 closed",
        ] {
            let source = Source::parse(text).unwrap();
            for date in ["2026-12-23", "2026-12-24", "2026-12-25", "2026-12-26"] {
                assert_eq!(of(&source, date), of(&plain, date), "{text} {date}");
            }
        }
    }

    // Goal: a season has other hours on its weekdays, and leaves weekends and holidays as they are; a single day goes before a
    // range around it.
    #[test]
    fn seasons() {
        let source = Source::parse(
            "zone Europe/Berlin\nmon-fri 09:00-17:00\n12-25 closed\n2026-12-21..2027-02-28 mon-fri 08:00-14:00\n\
             2027-01-04..2027-01-08 closed\n2027-01-06 10:00-11:00",
        )
        .unwrap();
        for (date, hours) in [
            ("2026-12-18", vec![(540, 1_020)]),
            ("2026-12-21", vec![(480, 840)]),
            ("2026-12-25", vec![]),
            ("2026-12-26", vec![]),
            ("2027-01-05", vec![]),
            ("2027-01-06", vec![(600, 660)]),
            ("2027-03-01", vec![(540, 1_020)]),
        ] {
            assert_eq!(of(&source, date), hours, "{date}");
        }
        assert!(source.notes(jiff::civil::date(2026, 12, 1)).is_empty());
    }

    // Goal: what is allowed and may mean something else is told.
    #[test]
    fn what_may_not_be_meant() {
        let today = jiff::civil::date(2026, 12, 24);
        for (text, part) in [
            ("zone EST; mon 09:00-17:00", "America/New_York"),
            ("zone UTC; mon 09:00-17:00; 05-06 closed", "6 May"),
            (
                "zone UTC; mon 09:00-17:00; 2025-12-25 closed",
                "over, and without effect: 2025-12-25",
            ),
            ("zone UTC; mon 09:00-17:00; 2025-12-24..2025-12-26 closed", "over, and without"),
            ("zone UTC; mon-fri 09:00-12:00; thu 09:00-12:00", "takes no hours away"),
            ("zone UTC; mon-fri 09:00-17:00; thu 08:00-12:00", "takes no hours away"),
            ("zone UTC; mon-fri 09:00-12:00; 2027-01-01..2027-01-31 09:00-10:00", "Saturdays"),
        ] {
            let notes = Source::parse(text).unwrap().notes(today);
            assert!(notes.len() == 1 && notes[0].contains(part), "{text}: {notes:?}");
        }
        let plain = Source::parse(
            "zone UTC; mon-fri 09:00-12:00; fri 20:00-22:00; 12-25 closed; 05-05 closed",
        );
        assert_eq!(plain.unwrap().notes(today), Vec::<String>::new());
    }

    // Goal: what is no opening hours is refused with what to write instead.
    #[test]
    fn nonsense_is_refused() {
        for (text, part) in [
            ("mon 09:00-17:00", "zone is missing"),
            ("", "zone is missing"),
            ("zone Mars/Olympus; mon 09:00-17:00", "no time zone \"Mars/Olympus\""),
            ("zone; mon 09:00-17:00", "no time zone"),
            ("zone Etc/Unknown; mon 09:00-17:00", "no time zone"),
            ("zone UTC; zone UTC; mon 09:00-17:00", "a zone already"),
            ("zone UTC", "no hours"),
            ("zone UTC; mon closed", "no hours"),
            ("zone UTC; mon", "no hours: write 09:00-17:30"),
            ("zone UTC; mon 09:00", "no hours: write 09:00-17:30"),
            ("zone UTC; mon 9-17", "no hours: write 09:00-17:30"),
            ("zone UTC; mon 09:00-24:01", "no hours: write"),
            ("zone UTC; mon 24:00-25:00", "no hours: write"),
            ("zone UTC; mon 09:60-10:00", "no hours: write"),
            ("zone UTC; mon 09:00-09:00", "no hours: write"),
            ("zone UTC; mon-fry 09:00-10:00", "\"fry\" is no day"),
            ("zone UTC; mo 09:00-10:00", "\"mo\" is no day"),
            ("zone UTC; mon 9-5pm", "no hours: write"),
            ("zone UTC; mon 9:00-5:00pm", "no hours: write"),
            ("zone UTC; mon 09:00:30-10:00", "no hours: write"),
            ("zone UTC; 46384 closed", "give a spreadsheet's column that format"),
            ("zone UTC; 05/06 closed", "is no date: write"),
            ("zone UTC; 05.06.2027 closed", "is no date: write"),
            ("zone UTC; 25.12.2026 closed", "is no date: write 2026-12-25"),
            ("zone UTC; 2026-13-01 closed", "is no date"),
            ("zone UTC; 2026-02-29 closed", "is no date"),
            ("zone UTC; 02-30 closed", "is no date"),
            ("zone UTC; 25-12 closed", "\"25-12\" is no date of each year: the month comes first"),
            ("zone UTC; 2026-12-25..2026-12-24 closed", "must end after it begins"),
            ("zone UTC; 2026-01-01..2027-01-02 closed", "at most 366"),
            ("zone UTC; mon 09:00-10:00; mon closed", "closed and open"),
            ("zone UTC; 12-25 closed; 12-25 09:00-10:00", "closed and open"),
        ] {
            let error = Source::parse(text).expect_err(text).to_string();
            assert!(error.contains(part), "{text}: {error}");
        }
        assert!(Source::parse("zone UTC; 02-29 09:00-10:00").is_ok(), "there is such a day");
        let long = format!("zone UTC; mon 09:00-10:00 #{}", "x".repeat(CALENDAR_SOURCE_LEN_MAX));
        assert!(matches!(Source::parse(&long), Err(SourceError::TooLong(_))));
    }
}
