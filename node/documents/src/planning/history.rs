//! A former system's contacts, from a table with a row for each step of time.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use jiff::{Timestamp, tz::AmbiguousOffset};
use tandem_planning::{
    history::Came,
    time::{QUARTER_MS, Quarter},
};

use super::{
    Reading,
    amounts::Decimals,
    columns::{Head, cell, likely_head},
    queue_log, quoted,
    times::{Moment, Spelling, Spelt},
    utc_ms,
};
use crate::lines::{self, Line};

const TIME: &str = "time datetime timestamp intervalstart starttime start interval period from zeit uhrzeit intervall";
const END: &str = "intervalend endtime end to bis";
const DATE: &str = "date day startdate datum";
const OFFERED: &str = "offered callsoffered contactsoffered offeredcalls calls contacts volume incomingcontacts anrufe angeboten";
const ANSWERED: &str =
    "answered callsanswered answeredcalls acdcalls handled callshandled angenommen";
const ABANDONED: &str = "abandoned callsabandoned abandonedcalls abancalls aufgelegt";
const HANDLING: &str =
    "handlings aht ahts handlingtime handling handletime averagehandletime avghandletime";
// A column that is called only "talk time" may hold a sum.
const TALK: &str = "avgacdtime avgtalktime averagetalktime att øgesprächszeit";
const WRAP_UP: &str = "avgacwtime avgwrapuptime averagewrapuptime avgwrapup ønachbearbeitung";
const QUEUE: &str = "queue queuename warteschlange";

/// Rows of one time that differ in such a column are added up.
const PART: &str = "skill language channel media mediatype site team sprache";
const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 86_400_000;
const STEP_MS: Range<u64> = 5 * MINUTE_MS..60 * MINUTE_MS + 1;
/// A day with so many rows shows its own step.
const ROWS_FOR_OWN_STEP: usize = 8;
/// Days that one file of history spans.
/// At the limit: refused.
const HISTORY_DAYS_MAX: u64 = 3_660;
/// Contacts in one row of imported history.
/// At the limit: refused.
const ROW_CONTACTS_MAX: u64 = 100_000;
/// The handling time in imported history, in milliseconds.
/// At the limit: refused.
const HANDLING_MS_MAX: u64 = 86_400_000;

/// What a file says of one queue.
#[derive(Debug, Clone, PartialEq)]
pub struct Past {
    /// A quarter in it without an entry had no contacts.
    pub covers: Range<Quarter>,
    pub quarters: BTreeMap<Quarter, Came>,
    pub step_minutes: u64,
    /// Which columns were read, if the table has others too.
    pub note: Option<String>,
}

/// The columns that say how many contacts came, and how long they took. Those of a pair are added up.
struct Amounts {
    offered: [Option<usize>; 2],
    handling: [Option<usize>; 2],
}

impl Amounts {
    fn of(head: &Head<'_>) -> Option<Self> {
        let offered = match head.column(OFFERED) {
            Some(column) => [Some(column), None],
            None => [Some(head.column(ANSWERED)?), Some(head.column(ABANDONED)?)],
        };
        let handling = match (head.column(HANDLING), head.column(TALK)) {
            (None, talk @ Some(_)) => [talk, head.column(WRAP_UP)],
            (whole, _) => [whole, None],
        };
        Some(Self { offered, handling })
    }

    /// A planner must learn of a column that was meant to count and does not.
    fn note(&self, head: &Head<'_>) -> Option<String> {
        let used = [TIME, END, DATE, QUEUE, PART].map(|names| head.column(names));
        let others = head.others(&[&used[..], &self.offered, &self.handling].concat());
        if others.is_empty() {
            return None;
        }
        let read = head.titles(self.offered.into_iter().chain(self.handling).flatten());
        Some(format!("the figures come from {read}; left out: {}", head.titles(others)))
    }
}

struct Step {
    line: usize,
    came: Came,
}

/// Reads a table or a queue log. `queue` is the queue's name in the file, and `wrap_up_s` is added to a log's talk.
///
/// # Errors
/// What is wrong, with its line.
pub fn read(text: &str, queue: &str, wrap_up_s: f32, reading: &Reading) -> Result<Past, String> {
    if queue_log::is_queue_log(text.as_bytes()) {
        return queue_log::read(text.as_bytes(), queue, wrap_up_s, reading.now);
    }
    let lines = lines::table(text);
    let fits = |head: &Head<'_>| {
        Amounts::of(head).is_some() && head.column(TIME).or(head.column(DATE)).is_some()
    };
    let (head, mut rows) = Head::find(&lines, fits).ok_or_else(|| {
        format!("no row names the columns time and offered; the file needs a row such as time,offered,handling_s above its figures{}", likely_head(&lines))
    })?;
    let amounts = Amounts::of(&head).expect("the head fits");
    if let column @ Some(_) = head.column(QUEUE) {
        let names: BTreeSet<&str> = rows.iter().map(|row| cell(row, column)).collect();
        rows.retain(|row| cell(row, column).to_lowercase() == queue.to_lowercase());
        if rows.is_empty() && !names.is_empty() {
            return Err(no_such_queue(queue, names));
        }
    }
    // A report may end with a line that says who made it.
    while rows.pop_if(|row| is_remark(row)).is_some() {}
    let steps = steps(&head, &amounts, &rows, reading)?;
    Ok(Past { note: amounts.note(&head), ..spread(&steps, reading)? })
}

pub(super) fn no_such_queue<'a>(queue: &str, names: impl IntoIterator<Item = &'a str>) -> String {
    let names: Vec<String> = names.into_iter().take(10).map(quoted).collect();
    format!(
        "it has no queue {}, but {}; say with --named which one to take",
        quoted(queue),
        names.join(", ")
    )
}

fn is_remark(row: &Line) -> bool {
    let mut filled = row.cells.iter().filter(|cell| !cell.is_empty());
    filled.next().is_some_and(|cell| Spelt::read(cell).is_none()) && filled.next().is_none()
}

/// The rows by their time in milliseconds of UTC.
fn steps(
    head: &Head<'_>,
    amounts: &Amounts,
    rows: &[&Line],
    reading: &Reading,
) -> Result<BTreeMap<u64, Step>, String> {
    let [time, end, date] = [TIME, END, DATE].map(|names| head.column(names));
    let no_time = |row: &Line| {
        let text = format!("{} {}", cell(row, date), cell(row, time));
        format!(
            "line {}: {} is no date and time; write it as 2026-11-02 09:30",
            row.number,
            quoted(text.trim())
        )
    };
    let mut times = Vec::with_capacity(rows.len());
    // Reports often name a day only in its first row.
    let mut day = ("", Spelt::default());
    for row in rows {
        if !cell(row, date).is_empty() && cell(row, date) != day.0 {
            day = (cell(row, date), Spelt::read(cell(row, date)).ok_or_else(|| no_time(row))?);
        }
        let own = Spelt::read(cell(row, time.or(date))).ok_or_else(|| no_time(row))?;
        // Avaya writes a step as three cells, and only its end says which half of the day it is in.
        let has_dash = cell(row, time.map(|at| at + 1)) == "-";
        let own = own.before(cell(row, if has_dash { time.map(|at| at + 2) } else { end }));
        if !own.has_date() && own.seconds.is_none() {
            return Err(no_time(row));
        }
        times.push((if own.has_date() { cell(row, time.or(date)) } else { day.0 }, own.on(day.1)));
    }
    let spelling = Spelling::of_column(times.iter().copied(), reading.dates)?;
    if time.is_none() && times.len() > 1 && times.iter().all(|(_, spelt)| spelt.seconds.is_none()) {
        let titles = head.titles(0..head.line.cells.len());
        return Err(format!(
            "none of its columns {titles} is known to hold the time of day; name that one time, and export steps of 5 to 60 minutes"
        ));
    }
    let with_decimals =
        |columns: [Option<usize>; 2]| -> Result<Vec<(Option<usize>, Decimals)>, String> {
            let of_column = |column| {
                Ok((column, Decimals::of_column(rows.iter().map(|row| cell(row, column)))?))
            };
            columns.into_iter().filter(Option::is_some).map(of_column).collect()
        };
    let (offered, handling) = (with_decimals(amounts.offered)?, with_decimals(amounts.handling)?);

    let (mut steps, mut taken, part) = (BTreeMap::new(), BTreeSet::new(), head.column(PART));
    for (row, (_, spelt)) in rows.iter().zip(times) {
        let (line, mut contacts, mut each_s) = (row.number, 0.0, 0.0);
        for &(column, decimals) in &offered {
            let number = |text: &str| decimals.number(text);
            contacts += amount(row, column, &number, ROW_CONTACTS_MAX, "number of contacts")?;
        }
        for &(column, decimals) in &handling {
            let seconds = |text: &str| match text.to_lowercase().as_str() {
                "nan" | "n/a" | "na" | "null" | "#div/0!" => Some(0.0),
                _ if text.contains(':') => decimals.seconds(text),
                _ => Some(decimals.seconds(text)? * unit_s(cell(head.line, column))),
            };
            each_s +=
                amount(row, column, &seconds, HANDLING_MS_MAX / 1_000, "handling time in seconds")?;
        }
        let handled = if each_s > 0.0 { contacts } else { 0.0 };
        let came = Came { offered: contacts, handled, handling_s: handled * each_s };

        let moment = spelling.moment(spelt).ok_or_else(|| no_time(row))?;
        let readings = readings(moment, reading);
        let zone = reading.zone.iana_name().unwrap_or("this zone");
        match readings.iter().find(|at| !taken.contains(&(**at, cell(row, part)))) {
            Some(at) if *at <= utc_ms(reading.now) => {
                taken.insert((*at, cell(row, part)));
                steps.entry(*at).or_insert(Step { line, came: Came::default() }).came.add(came);
            }
            _ if contacts == 0.0 && readings.iter().all(|at| *at > utc_ms(reading.now)) => {}
            Some(_) => {
                return Err(format!(
                    "line {line}: its time is still to come in {zone}; check the date, --zone and --dates"
                ));
            }
            None => {
                return Err(match readings.first().and_then(|at| steps.get(at)) {
                    Some(Step { line: first, .. }) => format!(
                        "lines {first} and {line} have the same time; keep one row for each step, or add a column queue or skill"
                    ),
                    None => format!(
                        "line {line}: clocks in {zone} skip its time when summer time begins; give the file's own zone with --zone"
                    ),
                });
            }
        }
    }
    Ok(steps)
}

fn amount(
    row: &Line,
    column: Option<usize>,
    read: &dyn Fn(&str) -> Option<f64>,
    most: u64,
    what: &str,
) -> Result<f32, String> {
    let text = cell(row, column);
    if matches!(text, "" | "-") {
        return Ok(0.0);
    }
    match read(text) {
        Some(amount) if amount <= most as f64 => Ok(amount as f32),
        _ => Err(format!("line {}: {} is no {what} from 0 to {most}", row.number, quoted(text))),
    }
}

/// The unit that the name of the handling time's column gives, as in `AHT (min)`.
fn unit_s(name: &str) -> f64 {
    let name = name.to_lowercase();
    match name.split(['(', '[', ')', ']']).nth(1).unwrap_or_default().trim() {
        "m" | "min" | "mins" | "minutes" => 60.0,
        "ms" => 0.001,
        _ => 1.0,
    }
}

/// When clocks show a time: once, or twice or never around a change of summer time.
fn readings(moment: Moment, reading: &Reading) -> Vec<u64> {
    let time = match moment {
        Moment::Exact(at) => return vec![utc_ms(at)],
        Moment::OnTheClock(time) => time,
    };
    let offsets = match reading.zone.to_ambiguous_timestamp(time).offset() {
        AmbiguousOffset::Unambiguous { offset } => vec![offset],
        AmbiguousOffset::Fold { before, after } => vec![before, after],
        AmbiguousOffset::Gap { .. } => Vec::new(),
    };
    offsets.into_iter().filter_map(|offset| offset.to_timestamp(time).ok()).map(utc_ms).collect()
}

/// The longest step that all these times fit. Nights and closed days do not count, because steps may begin anew after them.
fn step_of(times: &[u64]) -> Option<u64> {
    fn common(one: u64, other: u64) -> u64 {
        if other == 0 { one } else { common(other, one % other) }
    }
    let gaps = || times.windows(2).map(|pair| pair[1] - pair[0]);
    gaps().filter(|gap| *gap <= 6 * 60 * MINUTE_MS).reduce(common).or_else(|| gaps().reduce(common))
}

/// Shares each row out among the quarters that its step covers.
fn spread(steps: &BTreeMap<u64, Step>, reading: &Reading) -> Result<Past, String> {
    let times: Vec<u64> = steps.keys().copied().collect();
    let (Some(step_ms), [first, .., last]) = (step_of(&times), times.as_slice()) else {
        return Err("it has fewer than two rows with a time that is over".to_owned());
    };
    if !STEP_MS.contains(&step_ms) {
        let odd = times.windows(2).min_by_key(|pair| (pair[1] - pair[0]) % STEP_MS.start == 0);
        let [one, other] =
            [0, 1].map(|at| odd.and_then(|pair| steps.get(&pair[at])).map_or(0, |step| step.line));
        let apart = if step_ms < MINUTE_MS {
            format!("{} s", step_ms / 1_000)
        } else {
            format!("{} minutes", step_ms / MINUTE_MS)
        };
        return Err(format!(
            "its times go in steps of {apart}, as in lines {one} and {other}; export sums for steps of 5 to 60 minutes"
        ));
    }
    if last - first > HISTORY_DAYS_MAX * DAY_MS {
        let lines = [first, last].map(|at| steps[at].line);
        return Err(format!(
            "lines {} and {} are more than {HISTORY_DAYS_MAX} days apart; check their years",
            lines[0], lines[1]
        ));
    }
    let day_of = |at: &u64| {
        Timestamp::from_millisecond(*at as i64).map(|at| reading.zone.to_datetime(at).date()).ok()
    };
    let (mut quarters, mut end) = (BTreeMap::<Quarter, Came>::new(), *last);
    for day in times.chunk_by(|one, other| day_of(one) == day_of(other)) {
        // Older days are often exported in longer steps.
        let own =
            step_of(day).filter(|own| day.len() >= ROWS_FOR_OWN_STEP && STEP_MS.contains(own));
        let step_ms = own.unwrap_or(step_ms);
        for at in day {
            end = at + step_ms;
            let Came { offered, handled, handling_s } = steps[at].came;
            for quarter in (Quarter::at(*at).0..=Quarter::at(end - 1).0).map(Quarter) {
                let part_ms = end.min(quarter.utc_ms() + QUARTER_MS) - quarter.utc_ms().max(*at);
                let share = part_ms as f32 / step_ms as f32;
                let part = Came {
                    offered: offered * share,
                    handled: handled * share,
                    handling_s: handling_s * share,
                };
                quarters.entry(quarter).or_default().add(part);
            }
        }
    }
    quarters.retain(|_, came| came.offered > 0.0);
    Ok(Past {
        covers: Quarter::at(*first)..Quarter::at(end - 1).plus(1),
        quarters,
        step_minutes: step_ms / MINUTE_MS,
        note: None,
    })
}
