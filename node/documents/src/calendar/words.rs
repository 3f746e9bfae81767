//! Days, dates and hours as people and their programs spell them.

use jiff::civil::Date;

use super::source::{Day, Hours};

/// Minutes of a day.
const DAY: u16 = 1_440;
const DAYS: [&str; 7] =
    ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];

/// Letters that word processors put in the place of others, "to" for a dash, and blanks around dashes and behind commas.
pub(super) fn spelled_plainly(text: &str) -> String {
    let dash = |letter: char| matches!(letter, '\u{2010}'..='\u{2015}' | '\u{2212}');
    let text = text.replace(dash, "-").replace(['\u{a0}', '\u{202f}', '\u{feff}'], " ");
    let tight =
        |line: &str, sign: &str| line.split(sign).map(str::trim).collect::<Vec<_>>().join(sign);
    let line = |line: &str| tight(&tight(&line.replace(" to ", "-"), "-"), ",");
    text.lines().map(line).collect::<Vec<_>>().join("\n")
}

pub(super) fn date(text: &str) -> Result<Date, String> {
    let form = || format!("{text:?} is no date: write 2026-12-25, or 12-25 for each year");
    let fits = text.len() == "2026-12-25".len() && !text.contains('T');
    text.replace(['/', '.'], "-").parse::<Date>().ok().filter(|_| fits).ok_or_else(form)
}

/// From Monday, 0.
pub(super) fn weekdays(text: &str) -> Result<Vec<i8>, String> {
    let day = |text: &str| {
        let name = text.trim_end_matches(['.', ':']).to_ascii_lowercase();
        let found = DAYS.iter().position(|day| name.len() >= 3 && day.starts_with(&name));
        found.and_then(|at| i8::try_from(at).ok()).ok_or_else(|| {
            format!(
                "{text:?} is no day: a line or row begins with mon, tue, wed, thu, fri, sat, sun, mon-fri or a date"
            )
        })
    };
    let mut days = Vec::new();
    for part in text.split(',') {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        let (mut at, last) = (day(first)?, day(last)?);
        days.push(at);
        while at != last {
            at = (at + 1) % 7;
            days.push(at);
        }
    }
    // Each day that is named gets a copy of the sentence's hours.
    days.sort_unstable();
    days.dedup();
    Ok(days)
}

pub(super) fn hours(text: &str) -> Result<Day, String> {
    if text.trim().eq_ignore_ascii_case("closed") {
        return Ok(Day::Closed);
    }
    if text.trim().is_empty() {
        return Err("it has no hours: write 09:00-17:30, or closed".to_owned());
    }
    text.split(',').map(span).collect::<Result<_, _>>().map(Day::Open)
}

fn span(text: &str) -> Result<Hours, String> {
    let text: String = text.split_whitespace().collect();
    let wrong = || format!("{text:?} are no hours: write 09:00-17:30, or closed");
    let (from, to) = text.split_once('-').ok_or_else(wrong)?;
    // 2:00-5:00pm begins in the night or in the afternoon.
    if from.ends_with(['m', 'M']) != to.ends_with(['m', 'M']) {
        return Err(wrong());
    }
    let (from, to) = (minute(from).ok_or_else(wrong)?, minute(to).ok_or_else(wrong)?);
    if from == DAY || from == to {
        return Err(wrong());
    }
    Ok(Hours { from, to: if to < from { to + DAY } else { to } })
}

/// `HH:MM` up to 24:00, also as `9.00`, `09:00:00` and `5:30pm`.
#[must_use]
pub fn minute(text: &str) -> Option<u16> {
    let text = text.split_whitespace().collect::<String>().to_ascii_lowercase();
    let (text, half_day) = match (text.strip_suffix("am"), text.strip_suffix("pm")) {
        (Some(text), _) => (text, Some(0)),
        (_, Some(text)) => (text, Some(12)),
        _ => (text.as_str(), None),
    };
    let (hour, minute) = match text.split([':', '.']).collect::<Vec<_>>()[..] {
        [hour, minute] | [hour, minute, "00"] => (hour, minute),
        [hour] if half_day.is_some() => (hour, "00"),
        _ => return None,
    };
    let number = |text: &str, digits: std::ops::RangeInclusive<usize>| {
        let fits = digits.contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
        fits.then(|| text.parse::<u16>().ok())?
    };
    let (hour, minute) = (number(hour, 1..=2)?, number(minute, 2..=2)?);
    let hour = match half_day {
        Some(half_day) => (1..=12).contains(&hour).then_some(hour % 12 + half_day)?,
        None => hour,
    };
    let all = hour * 60 + minute;
    (minute < 60 && all <= DAY).then_some(all)
}
