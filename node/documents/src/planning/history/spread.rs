//! From steps of any length to quarters of an hour.

use std::{collections::BTreeMap, ops::Range};

use jiff::Timestamp;
use tandem_planning::{
    history::Came,
    time::{QUARTER_MS, Quarter},
};

use super::{DAY_MS, HISTORY_DAYS_MAX, Past};
use crate::planning::{Account, Reading};

const MINUTE_MS: u64 = 60_000;
const STEP_MS: Range<u64> = 5 * MINUTE_MS..60 * MINUTE_MS + 1;
/// A day with so many rows shows its own step.
const ROWS_FOR_OWN_STEP: usize = 8;

pub(super) struct Step {
    pub(super) line: usize,
    pub(super) came: Came,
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
pub(super) fn spread(steps: &BTreeMap<u64, Step>, reading: &Reading) -> Result<Past, String> {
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
        channel: None,
        account: Account::default(),
    })
}
