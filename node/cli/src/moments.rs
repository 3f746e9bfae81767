//! Times as people type them, and as commands print them.

use jiff::{Timestamp, ZonedDateTime, civil};

/// A time without the name of the zone that may follow it, and the present in that zone.
pub(super) fn in_its_zone(text: &str) -> Result<(&str, ZonedDateTime), String> {
    let text = text.trim();
    let bracketed = text.strip_suffix(']').and_then(|text| text.rsplit_once('['));
    let last_word =
        || text.rsplit_once(' ').filter(|(_, word)| word.starts_with(char::is_alphabetic));
    let Some((time, name)) = bracketed.or_else(last_word) else {
        return Ok((text, ZonedDateTime::now()));
    };
    let zone = jiff::tz::TimeZone::get(name).map_err(|_| {
        format!("{name} is no time zone; write its name as America/New_York, or give an offset")
    })?;
    Ok((time.trim(), Timestamp::now().to_zoned_datetime(zone)))
}

/// The beginning of what people name, and its end.
fn moment(text: &str) -> Result<(Timestamp, Timestamp), String> {
    // As the audit and the events print it, or with another offset.
    if let Ok(at) = text.parse::<Timestamp>() {
        return Ok((at, at));
    }
    let (text, now) = in_its_zone(text)?;
    let date = match text.trim() {
        "today" => Some(now.date()),
        "yesterday" => now.date().yesterday().ok(),
        text if text.contains(':') => None,
        text => text.parse::<civil::Date>().ok(),
    };
    let zoned = |at: civil::DateTime| at.to_zoned_datetime(now.time_zone().clone()).ok();
    let found = match date {
        Some(date) => {
            let next = date.tomorrow().ok();
            let midnight = |date: civil::Date| zoned(date.to_datetime(civil::Time::midnight()));
            midnight(date).zip(next.and_then(midnight))
        }
        None => {
            let time = if text.contains('-') { None } else { text.parse::<civil::Time>().ok() };
            let at = time.map(|time| now.date().to_datetime(time));
            let at = at.or_else(|| text.replace(' ', "T").parse::<civil::DateTime>().ok());
            at.and_then(zoned).map(|at| (at.clone(), at))
        }
    };
    let found = found.map(|(begin, end)| (begin.timestamp(), end.timestamp()));
    found.ok_or_else(|| {
        "write it as 09:00, 2026-12-24, '2026-12-24 09:00', 2026-12-24T08:00:00Z, today or yesterday".to_owned()
    })
}

pub(super) fn from(text: &str) -> Result<Timestamp, String> {
    moment(text).map(|(begin, _)| begin)
}

pub(super) fn to(text: &str) -> Result<Timestamp, String> {
    moment(text).map(|(_, end)| end)
}

/// A time for exports. Local times repeat when summer time ends, and do not say where they are local.
pub(super) fn in_utc(utc_ms: u64) -> String {
    let at = i64::try_from(utc_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    at.map(|at| format!("{at:.0}")).unwrap_or_default()
}

pub(super) fn utc_ms(at: Option<Timestamp>) -> u64 {
    at.map_or(0, |at| u64::try_from(at.as_millisecond()).unwrap_or_default())
}

pub(super) fn local(utc_ms: u64) -> Option<ZonedDateTime> {
    let at = Timestamp::from_millisecond(i64::try_from(utc_ms).ok()?).ok()?;
    (utc_ms > 0).then(|| at.to_zoned_datetime(jiff::tz::TimeZone::system()))
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a time with a zone's name means that zone, and a name that is none is refused.
    #[test]
    fn zones_are_kept() {
        for text in ["2027-01-04 09:00 America/New_York", "2027-01-04T09:00[America/New_York]"] {
            assert_eq!(moment(text).expect(text).0.to_string(), "2027-01-04T14:00:00Z", "{text}");
        }
        assert!(moment("2027-01-04 09:00 Atlantis").is_err_and(|why| why.contains("no time zone")));
    }

    // Goal: people name a time as they would say it; a day that ends a span is in it.
    #[test]
    fn times_are_read() {
        let today = ZonedDateTime::now().date();
        let of = |text: &str| {
            let (begin, end) = moment(text).expect(text);
            let zone = jiff::tz::TimeZone::system();
            (
                begin.to_zoned_datetime(zone.clone()).datetime(),
                end.to_zoned_datetime(zone).datetime(),
            )
        };
        let nine = today.at(9, 0, 0, 0);
        assert_eq!(of("09:00"), (nine, nine));
        let (begin, end) = of("2026-06-24");
        assert_eq!(
            (begin, end),
            (civil::date(2026, 6, 24).at(0, 0, 0, 0), civil::date(2026, 6, 25).at(0, 0, 0, 0))
        );
        for text in ["2026-06-24 08:30", "2026-06-24T08:30", "2026-06-24 08:30:00"] {
            assert_eq!(of(text).0, civil::date(2026, 6, 24).at(8, 30, 0, 0), "{text}");
        }
        assert_eq!(of("today").0.date(), today);
        for text in ["9", "24.12.2026", "noon", "2026-13-01", "25:00"] {
            assert!(moment(text).is_err(), "{text}");
        }
    }
}
