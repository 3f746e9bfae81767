//! Extends compiled calendars. Opening hours are compiled about a year ahead, and the leader recompiles them from their
//! source text before that runs out.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use tandem_cluster::command::Command;
use tandem_routing::{
    command::{CalendarSpec, Command as QueueCommand},
    entity::Calendar,
    ids::CalendarId,
    time::UtcMillis,
};

use crate::{
    calendar::{COMPILED_AHEAD_MAX, EXTEND_BELOW, Source, SourceError},
    cluster::consensus::Core,
};

/// At most one calendar is recompiled in this time.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// A recompilation must add this much to be worth an entry. A calendar with very many spans covers less time than
/// others, and would otherwise be recompiled at every check.
const ADDED_MS_MIN: u64 = 86_400_000;

/// Goes through the calendars in turn.
#[derive(Debug, Default)]
pub(super) struct CalendarExtender {
    checked: Option<Instant>,
    last: CalendarId,
    /// Calendars whose text this program cannot parse; each is logged once.
    unreadable: BTreeSet<CalendarId>,
}

impl CalendarExtender {
    /// The command that extends the next calendar, if one is about to run out.
    pub(super) fn next_command(&mut self, core: &Core, now: Instant) -> Option<Command> {
        if self.checked.is_some_and(|checked| now - checked < CHECK_EVERY) {
            return None;
        }
        self.checked = Some(now);
        let time = core.clock.now();
        let (calendar, utc) = core.store.read(|replica, _| {
            let state = replica.0.queue();
            let utc = state.counters().wall?.utc_at(time);
            Some((next(state.calendars().iter(), self.last, utc)?.clone(), utc))
        })?;
        self.last = calendar.id;
        match extended(&calendar, utc) {
            Ok(command) => command.map(Command::Queue),
            Err(error) => {
                if self.unreadable.insert(calendar.id) {
                    let name = &calendar.name;
                    tracing::warn!(%name, %error, "a calendar cannot be recompiled");
                }
                None
            }
        }
    }
}

/// The next calendar after `last`, wrapping around, that is about to run out.
fn next<'a>(
    calendars: impl Iterator<Item = &'a Calendar>,
    last: CalendarId,
    utc: UtcMillis,
) -> Option<&'a Calendar> {
    let until = utc.0.saturating_add(EXTEND_BELOW.0);
    let mut first = None;
    for calendar in calendars.filter(|it| it.until.0 < until || is_from_the_future(it, utc)) {
        if calendar.id > last {
            return Some(calendar);
        }
        first = first.or(Some(calendar));
    }
    first
}

/// True when it was compiled while the cluster's clock was days ahead, and so does not know the present.
fn is_from_the_future(calendar: &Calendar, utc: UtcMillis) -> bool {
    calendar.until.0 > utc.0.saturating_add(COMPILED_AHEAD_MAX.0)
}

/// The command that extends a calendar; `None` when recompiling adds too little.
fn extended(calendar: &Calendar, utc: UtcMillis) -> Result<Option<QueueCommand>, SourceError> {
    let compiled = Source::parse(&calendar.source)?.compile(utc);
    let adds_little = compiled.until.0 < calendar.until.0.saturating_add(ADDED_MS_MIN);
    if adds_little && !is_from_the_future(calendar, utc) {
        return Ok(None);
    }
    let calendar_spec = CalendarSpec {
        name: calendar.name.clone(),
        source: calendar.source.clone(),
        open: compiled.open,
        until: compiled.until,
    };
    Ok(Some(QueueCommand::PutCalendar { tenant: calendar.tenant, calendar: calendar_spec }))
}

#[cfg(test)]
mod tests {
    use tandem_routing::ids::TenantId;

    use super::*;

    const DAY: u64 = 86_400_000;
    /// 2026-11-23, a Monday.
    const MONDAY: u64 = 20_780 * DAY;

    fn calendar(id: u32, source: &str, compiled_at: u64) -> Calendar {
        let compiled = Source::parse(source).map(|source| source.compile(UtcMillis(compiled_at)));
        let (open, until) =
            compiled.map_or((Vec::new(), UtcMillis(0)), |compiled| (compiled.open, compiled.until));
        Calendar {
            id: CalendarId(id),
            tenant: TenantId::DEFAULT,
            name: "office".parse().expect("a name"),
            source: source.to_owned(),
            open,
            until,
            closes: None,
        }
    }

    // Goal: a calendar with less than half a year left is recompiled, keeps its hours for the time that it already
    // covered, and is then left alone.
    #[test]
    fn calendars_go_on() {
        let office = calendar(1, "zone Europe/Berlin; mon-fri 09:00-17:00", MONDAY);
        let all = [&office];
        let (early, late) = (UtcMillis(MONDAY + 190 * DAY), UtcMillis(MONDAY + 210 * DAY));
        let next = |utc| next(all.iter().copied(), CalendarId(0), utc).map(|calendar| calendar.id);
        assert_eq!((next(early), next(late)), (None, Some(CalendarId(1))));
        let command = extended(&office, late).expect("readable").expect("a year more");
        let QueueCommand::PutCalendar { tenant, calendar: spec } = command else {
            unreachable!("a calendar is put")
        };
        assert_eq!((tenant, &spec.source), (office.tenant, &office.source));
        assert!(spec.until.0 > late.0 + 390 * DAY);
        let longer = Calendar { open: spec.open, until: spec.until, ..office.clone() };
        for hour in (late.0..office.until.0).step_by(900_000) {
            assert_eq!(longer.is_open(UtcMillis(hour)), office.is_open(UtcMillis(hour)));
        }
        assert_eq!(extended(&longer, late), Ok(None), "it knows as much as there is");
        assert!(extended(&longer, early).expect("readable").is_some(), "the clock has gone back");
    }

    // Goal: every calendar gets its turn, also after one that cannot be parsed.
    #[test]
    fn each_has_its_turn() {
        let source = "zone UTC; mon 09:00-17:00";
        let old = [1, 2, 3].map(|id| calendar(id, if id == 2 { "?" } else { source }, 0));
        let utc = UtcMillis(MONDAY);
        let mut last = CalendarId(0);
        let turns: Vec<u32> = (0..4)
            .filter_map(|_| {
                last = next(old.iter(), last, utc)?.id;
                Some(last.0)
            })
            .collect();
        assert_eq!(turns, [1, 2, 3, 1]);
        assert!(extended(&old[1], utc).is_err());
    }
}
