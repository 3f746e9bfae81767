//! Shifts from a table or from an iCalendar file.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp, ToSpan, tz::TimeZone};
use tandem_planning::spans::{Span, joined, overlap_ms, without};
use tandem_routing::name::Name;

use super::{
    Reading,
    columns::{Head, cell, likely_head, plain},
    quoted,
    times::{Moment, Spelling, Spelt},
    utc_ms,
};
use crate::{
    calendar::{Appointment, Attendee, appointments, is_icalendar},
    lines::{self, Line},
};

const AGENT: &str = "agent agentname name employee person user login mitarbeiter";
const DATE: &str = "date day startdate datum";
const END_DATE: &str = "enddate";
const START: &str = "start from starttime begin shiftstart beginn von";
const END: &str = "end to endtime until shiftend finish ende bis";
const ACTIVITY: &str = "activity aktivität tätigkeit";
const WORK: &str = "work shift phone phones calls chat email queue onqueue";
const TIME_OFF: &str = "break lunch training meeting coaching sick leave off dayoff holiday vacation absent absence pto krank urlaub pause frei schulung";

const SHIFT_WORDS: &str = "early late night day morning afternoon evening weekend";

const HOUR_MS: u64 = 3_600_000;
/// One shift, in milliseconds.
/// At the limit: refused.
pub const SHIFT_MS_MAX: u64 = 86_400_000;
/// A longer shift across midnight is more likely one until the afternoon, as 9:00 to 5:00.
const NIGHT_HOURS_MAX: u64 = 16;
/// Days that one file of shifts spans.
/// At the limit: refused.
const SHIFTS_DAYS_MAX: u64 = 800;
/// Repeating events count from so many days ago, and up to so many ahead.
const REPEATED_DAYS: [i64; 2] = [-35, 85];

/// What a file says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Roster {
    /// Whole days, in which all shifts begin.
    pub covers: Span,
    /// Those whose shifts it replaces. All of an agent's may have been cancelled.
    pub agents: BTreeMap<Name, Vec<Span>>,
    /// Those of whom it names only time off. That is taken out of the shifts that they have.
    pub away: BTreeMap<Name, Away>,
    /// Names that no agent has.
    pub unknown: BTreeSet<String>,
    /// When each agent's shifts begin, however breaks divide them.
    begins: BTreeMap<Name, BTreeSet<u64>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Away {
    /// The shifts that begin in them are not worked.
    pub days: Vec<Span>,
    pub hours: Vec<Span>,
}

impl Roster {
    /// The beginning of the shift that a moment of an agent's work belongs to.
    #[must_use]
    pub fn shift_began(&self, agent: &Name, at_ms: u64) -> u64 {
        let own = self.begins.get(agent).and_then(|begins| begins.range(..=at_ms).next_back());
        own.copied().unwrap_or(at_ms)
    }
}

/// Whose shifts a file holds.
#[derive(Debug, Clone, Default)]
pub struct People {
    /// By name and display name in lower case; `None` for a display name that several have.
    known: BTreeMap<String, Option<Name>>,
    /// All shifts are theirs.
    pub only: Option<Name>,
}

impl People {
    /// From all agents with their display names.
    #[must_use]
    pub fn new(agents: &[(Name, Option<String>)], only: Option<Name>) -> Self {
        let mut known = BTreeMap::new();
        for (name, shown) in agents.iter().filter_map(|(name, shown)| Some((name, shown.as_ref()?)))
        {
            known
                .entry(key(shown))
                .and_modify(|known| *known = None)
                .or_insert_with(|| Some(name.clone()));
        }
        known.extend(agents.iter().map(|(name, _)| (key(name.as_str()), Some(name.clone()))));
        Self { known, only }
    }

    fn find(&self, text: &str) -> Result<Option<&Name>, String> {
        let turned = || {
            text.split_once(',')
                .and_then(|(last, first)| self.known.get(&key(&format!("{first} {last}"))))
        };
        match self.known.get(&key(text)).or_else(turned) {
            Some(None) => Err(format!(
                "several agents are called {}; write the agent's name instead",
                quoted(text)
            )),
            found => Ok(found.and_then(Option::as_ref)),
        }
    }

    /// Those whom a title such as "Early: amy, Bo Diaz" names. "Amy Smith" is not the agent amy.
    fn in_title(&self, title: &str) -> Result<BTreeSet<&Name>, String> {
        let is_filler = |word: &&str| {
            [WORK, TIME_OFF, SHIFT_WORDS].iter().any(|words| is_one_of(words, &plain(word)))
        };
        let find = |text: &str| match self.find(text)? {
            None => self.find(
                &Vec::from_iter(text.split_whitespace().filter(|word| !is_filler(word))).join(" "),
            ),
            found => Ok(found),
        };
        if let Some(name) = find(title)? {
            return Ok([name].into());
        }
        let mut names = BTreeSet::new();
        for part in
            title.split([':', '(', ')', '|', '/', '\u{2013}']).flat_map(|part| part.split(" - "))
        {
            match find(part)? {
                Some(name) => _ = names.insert(name),
                None => {
                    for one in part.split([',', '&', '+']).flat_map(|one| one.split(" and ")) {
                        names.extend(find(one)?);
                    }
                }
            }
        }
        Ok(names)
    }
}

fn key(name: &str) -> String {
    // Macs save a letter and its accent apart.
    let name = icu_normalizer::ComposingNormalizerBorrowed::new_nfc().normalize(name);
    name.split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase()
}

fn is_one_of(words: &str, word: &str) -> bool {
    words.split(' ').any(|known| known == word)
}

/// True for a text such as "Annual leave".
fn has_one_of(words: &str, text: &str) -> bool {
    let mut own = text.split(|sign: char| !sign.is_alphanumeric());
    is_one_of(words, &plain(text)) || own.any(|word| is_one_of(words, &word.to_lowercase()))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Activity {
    Work,
    TimeOff,
    /// It takes the shifts that begin in it, and leaves the end of the night before.
    DaysOff,
    /// It only says that the file speaks of this day, so that an earlier import no longer counts there.
    Cancelled,
}

#[derive(Default)]
struct Entries {
    agents: BTreeMap<Name, Vec<(Activity, Span)>>,
    unknown: BTreeSet<String>,
}

/// # Errors
/// What is wrong, with its line or its event.
pub fn read(text: &str, people: &People, reading: &Reading) -> Result<Roster, String> {
    let Entries { agents, unknown } = if is_icalendar(text) {
        of_calendar(text, people, reading)?
    } else {
        of_table(text, people, reading)?
    };
    // A night's break says nothing about the day on which it falls.
    let of_agent = |entries: &Vec<(Activity, Span)>| {
        let work = entries.iter().filter(|(activity, _)| *activity == Activity::Work);
        let work = joined(work.map(|(_, span)| span.clone()).collect());
        let is_break = |(activity, span): &&(Activity, Span)| {
            *activity == Activity::TimeOff && overlap_ms(&work, span) > 0
        };
        Vec::from_iter(entries.iter().filter(|entry| !is_break(entry)).cloned())
    };
    let telling: Vec<_> = agents.values().flat_map(of_agent).collect();
    let all = || telling.iter();
    let last_of = |(activity, span): &(Activity, Span)| {
        if *activity == Activity::DaysOff { span.end - 1 } else { span.start }
    };
    let (Some(first), Some(last)) =
        (all().map(|(_, span)| span.start).min(), all().map(last_of).max())
    else {
        let named: Vec<String> = unknown.iter().take(3).map(|name| quoted(name)).collect();
        return Err(match named.as_slice() {
            [] => "it has no shifts".to_owned(),
            _ => format!(
                "it names no agent, but {}; use the agents' names, or give one with --agent",
                named.join(", ")
            ),
        });
    };
    if last - first > SHIFTS_DAYS_MAX * 24 * HOUR_MS {
        return Err(format!(
            "its shifts are more than {SHIFTS_DAYS_MAX} days apart; check their years"
        ));
    }
    let of = |entries: &[(Activity, Span)], wanted| -> Vec<Span> {
        entries.iter().filter(|(own, _)| *own == wanted).map(|(_, span)| span.clone()).collect()
    };
    let away = |entries: &[(Activity, Span)]| Away {
        days: joined(of(entries, Activity::DaysOff)),
        hours: joined(of(entries, Activity::TimeOff)),
    };
    let shifts = |entries: &[(Activity, Span)]| {
        let (Away { days, hours }, mut work) = (away(entries), of(entries, Activity::Work));
        work.retain(|shift| days.iter().all(|days| !days.contains(&shift.start)));
        without(&joined(work), &hours)
    };
    let begins = |(name, entries): (&Name, &Vec<(Activity, Span)>)| {
        let work = entries.iter().filter(|(activity, _)| *activity == Activity::Work);
        (name.clone(), work.map(|(_, span)| span.start).collect())
    };
    let begins = agents.iter().map(begins).collect();
    let is_off = |(activity, _): &(Activity, Span)| {
        matches!(activity, Activity::TimeOff | Activity::DaysOff)
    };
    let (off, working): (Vec<_>, Vec<_>) =
        agents.into_iter().partition(|(_, entries)| entries.iter().all(is_off));
    Ok(Roster {
        covers: midnight(first, 0, &reading.zone)..midnight(last, 1, &reading.zone),
        agents: working.into_iter().map(|(name, entries)| (name, shifts(&entries))).collect(),
        away: off.into_iter().map(|(name, entries)| (name, away(&entries))).collect(),
        unknown,
        begins,
    })
}

/// The beginning of a moment's day, or of one so many days later.
fn midnight(at_ms: u64, days: i64, zone: &TimeZone) -> u64 {
    let date = Timestamp::from_millisecond(at_ms as i64).map(|at| zone.to_datetime(at).date());
    let begins = date.and_then(|date| zone.to_timestamp(date.checked_add(days.days())?.into()));
    begins.map_or(at_ms, utc_ms)
}

fn of_table(text: &str, people: &People, reading: &Reading) -> Result<Entries, String> {
    let lines = lines::table(text);
    let fits = |head: &Head<'_>| {
        head.column(START).and(head.column(END)).is_some()
            && (head.column(AGENT).is_some() || people.only.is_some())
    };
    let (head, rows) = Head::find(&lines, fits)
        .ok_or_else(|| {
        format!("no row names the columns agent, start and end; the file needs a row such as agent,date,start,end above its shifts{}", likely_head(&lines))
    })?;
    let [agent, date, end_date, start, end, activity] =
        [AGENT, DATE, END_DATE, START, END, ACTIVITY].map(|names| head.column(names));
    if activity.is_none() {
        check_that_all_work(&head, &head.others(&[agent, date, end_date, start, end]), &rows)?;
    }
    let no_time = |row: &Line, text: &str| {
        format!(
            "line {}: {} is no date or time; write them as 2027-01-11 and 08:30",
            row.number,
            quoted(text)
        )
    };
    let mut times = Vec::with_capacity(rows.len());
    for row in &rows {
        // Rosters write "off" in place of the times.
        let read = |column| match cell(row, column) {
            text if text == "-" || is_one_of(TIME_OFF, &plain(text)) => {
                Ok((text, Spelt::default()))
            }
            text => Spelt::read(text).map(|spelt| (text, spelt)).ok_or_else(|| no_time(row, text)),
        };
        times.push([read(date)?, read(end_date)?, read(start)?, read(end)?]);
    }
    let spelling = Spelling::of_column(times.iter().flatten().copied(), reading.dates)?;
    let mut entries = Entries::default();
    let mut nights: BTreeMap<Name, Span> = BTreeMap::new();
    for (row, [(day_text, day), (_, last_day), (start_text, from), (end_text, to)]) in
        rows.iter().zip(times)
    {
        let (line, from) = (row.number, from.on(day));
        let moment = |spelt: Spelt, later_days: i64, text: &str| {
            let at = match spelling.moment(spelt) {
                Some(Moment::Exact(at)) => {
                    at.checked_add(SignedDuration::from_hours(24 * later_days)).ok()
                }
                Some(Moment::OnTheClock(time)) => {
                    reading.zone.to_timestamp(time.saturating_add(later_days.days())).ok()
                }
                None if spelt.has_date() => None,
                None => {
                    return Err(format!(
                        "line {line} has no date; add a column date, or write it before the time"
                    ));
                }
            };
            at.map(utc_ms).ok_or_else(|| no_time(row, format!("{day_text} {text}").trim()))
        };
        let said = cell(row, activity);
        let is_work = !has_one_of(TIME_OFF, said);
        if is_work
            && !plain(said).is_empty()
            && !has_one_of(WORK, said)
            && !has_one_of(SHIFT_WORDS, said)
        {
            return Err(format!(
                "line {line}: the activity {} is not known; leave it empty for work, or write one of: {}",
                quoted(cell(row, activity)),
                TIME_OFF.replace(' ', ", ")
            ));
        }
        let (has_own_end, to) = (to.on(last_day).has_date(), to.on(last_day).on(from));
        let (begins, ends) = (moment(from, 0, start_text)?, moment(to, 0, end_text)?);
        let (activity, mut span) = match (from.seconds, to.seconds) {
            (None, None) if ends >= begins => (Activity::DaysOff, begins..moment(to, 1, end_text)?),
            (Some(_), Some(_)) if ends > begins || ends < begins && !has_own_end => {
                let is_night = ends < begins;
                let ends = if is_night { moment(to, 1, end_text)? } else { ends };
                let hours = ends.saturating_sub(begins) / HOUR_MS;
                if is_night && hours > NIGHT_HOURS_MAX {
                    return Err(format!(
                        "line {line} would last {hours} hours, until the next day; write the afternoon as 17:00 or 5:00 PM, or give the end its date"
                    ));
                }
                (if is_work { Activity::Work } else { Activity::TimeOff }, begins..ends)
            }
            (Some(_), None) | (None, Some(_)) => {
                return Err(format!("line {line} needs both a start and an end"));
            }
            _ => return Err(format!("line {line} does not end after it begins")),
        };
        if activity == Activity::Work && span.end - span.start > SHIFT_MS_MAX + HOUR_MS {
            return Err(format!("line {line}: its shift lasts more than a day; check its dates"));
        }
        let named = people.find(cell(row, agent)).map_err(|why| format!("line {line}: {why}"))?;
        let Some(name) = (if agent.is_some() { named } else { people.only.as_ref() }) else {
            entries.unknown.insert(cell(row, agent).to_owned());
            continue;
        };
        // A night's break often stands under the date on which its shift began.
        let night = nights
            .get(name)
            .filter(|night| activity == Activity::TimeOff && span.end <= night.start);
        if let (Some(night), Ok(next)) = (night, moment(from, 1, start_text))
            && night.contains(&next)
        {
            span = next..next + (span.end - span.start);
        }
        if activity == Activity::Work {
            nights.insert(name.clone(), span.clone());
        }
        if people.only.as_ref().is_none_or(|only| only == name) {
            entries.agents.entry(name.clone()).or_default().push((activity, span));
        }
    }
    Ok(entries)
}

/// Leave in a column with an unknown title would be taken for work.
fn check_that_all_work(head: &Head<'_>, unknown: &[usize], rows: &[&Line]) -> Result<(), String> {
    let mut cells = rows.iter().flat_map(|row| unknown.iter().map(move |at| (row, *at)));
    match cells.find(|(row, at)| is_one_of(TIME_OFF, &plain(cell(row, Some(*at))))) {
        None => Ok(()),
        Some((row, at)) => Err(format!(
            "line {} has {} in the column {}; name that column activity, or remove it if the line is work",
            row.number,
            quoted(cell(row, Some(at))),
            head.titles([at])
        )),
    }
}

fn of_calendar(text: &str, people: &People, reading: &Reading) -> Result<Entries, String> {
    let today = reading.zone.to_datetime(reading.now).date();
    let [first, last] = REPEATED_DAYS.map(|days| today.saturating_add(days.days()));
    let mut entries = Entries::default();
    for event in appointments(text, &reading.zone, first..=last)? {
        let Appointment { title, attendees, is_whole_days, times, cancelled } = &event;

        let activity = match is_whole_days {
            true => Activity::DaysOff,
            false if has_one_of(TIME_OFF, title) => Activity::TimeOff,
            false => Activity::Work,
        };
        if activity == Activity::Work
            && times.iter().any(|span| span.end - span.start > SHIFT_MS_MAX + HOUR_MS)
        {
            return Err(format!(
                "the event {} lasts more than a day, and so is no shift",
                quoted(title)
            ));
        }
        // With whether each of them comes.
        let mut names: BTreeMap<&Name, bool> =
            people.only.iter().map(|name| (name, true)).collect();
        for Attendee { ways, comes } in attendees {
            match (ways.iter().find_map(|way| people.find(way).ok().flatten()), &people.only) {
                (Some(name), only) if only.as_ref().is_none_or(|only| only == name) => {
                    _ = names.insert(name, *comes)
                }
                (None, None) if *comes => entries.unknown.extend(ways.first().cloned()),
                _ => {}
            }
        }
        if names.is_empty() && attendees.is_empty() {
            names.extend(people.in_title(title)?.into_iter().map(|name| (name, true)));
            entries.unknown.extend((names.is_empty() && !times.is_empty()).then(|| title.clone()));
        }
        for (name, comes) in names {
            let own = entries.agents.entry(name.clone()).or_default();
            let activity = if comes { activity } else { Activity::Cancelled };
            own.extend(times.iter().map(|span| (activity, span.clone())));
            own.extend(cancelled.iter().map(|span| (Activity::Cancelled, span.clone())));
        }
    }
    entries.agents.retain(|_, own| !own.is_empty());
    Ok(entries)
}
