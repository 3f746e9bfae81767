//! Time zones that an iCalendar file describes itself (RFC 5545, section 3.6.5), as Outlook's do.

use jiff::tz::TimeZone;

use super::recurrence::{WEEKDAYS, moment};

/// Standard time or summer time.
#[derive(Default)]
struct Season<'a> {
    is_summer: bool,
    since: &'a str,
    offset: &'a str,
    rule: &'a str,
}

impl Season<'_> {
    /// POSIX counts offsets to the west.
    fn posix_offset(&self) -> Option<String> {
        let sign = if self.offset.starts_with('+') { "-" } else { "" };
        Some(format!("{sign}{}:{}", self.offset.get(1..3)?, self.offset.get(3..5)?))
    }

    /// `M3.5.0/2:00` is the last Sunday of March at two.
    fn posix_beginning(&self) -> Option<String> {
        let part = |name| self.rule.split(';').find_map(|part| part.strip_prefix(name));
        let (month, day) = (part("BYMONTH=")?, part("BYDAY=")?);
        let (place, weekday) =
            (1..).zip(WEEKDAYS).find_map(|(at, name)| Some((day.strip_suffix(name)?, at % 7)))?;
        let (place, time) = (if place == "-1" { "5" } else { place }, moment(self.since)?);
        Some(format!("M{month}.{place}.{weekday}/{}:{:02}", time.hour(), time.minute()))
    }
}

/// The zone by its latest rules. The file's lines are unfolded.
pub(super) fn described(file: &str, name: &str) -> Option<TimeZone> {
    let lines = file.lines().map(str::trim);
    let own = lines.skip_while(|line| {
        line.strip_prefix("TZID:").is_none_or(|own| own.replace('\\', "") != name)
    });
    let mut seasons: Vec<Season<'_>> = Vec::new();
    for line in
        own.take_while(|line| *line != "END:VTIMEZONE").filter_map(|line| line.split_once(':'))
    {
        match (line, seasons.last_mut()) {
            (("BEGIN", kind), _) => {
                seasons.push(Season { is_summer: kind == "DAYLIGHT", ..<_>::default() })
            }
            (("DTSTART", value), Some(season)) => season.since = value,
            (("TZOFFSETTO", value), Some(season)) => season.offset = value,
            (("RRULE", value), Some(season)) => season.rule = value,
            _ => {}
        }
    }
    seasons.sort_by_key(|season| season.since);
    let latest = |is_summer| seasons.iter().rfind(|season| season.is_summer == is_summer);
    let winter = latest(false)?;
    let goes_on =
        |summer: &&Season<'_>| summer.offset != winter.offset && !summer.rule.contains("UNTIL=");
    let mut posix = format!("STD{}", winter.posix_offset()?);
    if let Some(summer) = latest(true).filter(goes_on) {
        posix += &format!(
            "DST{},{},{}",
            summer.posix_offset()?,
            summer.posix_beginning()?,
            winter.posix_beginning()?
        );
    }
    TimeZone::posix(&posix).ok()
}
