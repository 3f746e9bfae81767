//! Agrees on wall-clock time. The log follows the median of all nodes' clocks, so one wrong clock cannot open or close
//! a queue, even if it is the leader's and another node is down.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use parking_lot::Mutex;
use tandem_cluster::ids::NodeId;
use tandem_routing::time::UtcMillis;

/// How long a node's report stays valid.
const FRESH: Duration = Duration::from_secs(10);
/// A clock this far from the median gets a warning in the log.
const OFF_MS: u64 = 5_000;
/// Pause between two such warnings.
const WARN_EVERY: Duration = Duration::from_secs(3_600);

/// The wall-clock times that other nodes reported to this one as leader.
#[derive(Debug, Default)]
pub struct WallClocks {
    // Stored as absolute times, not as offsets: this node's clock may be set between two checks.
    said: Mutex<BTreeMap<NodeId, (Instant, UtcMillis)>>,
    warned: Mutex<Option<Instant>>,
}

/// This machine's clock.
pub(crate) fn system_utc() -> UtcMillis {
    let utc = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    UtcMillis(u64::try_from(utc.as_millis()).unwrap_or_default())
}

impl WallClocks {
    /// Records a node's wall-clock time. Only members report, which bounds the map.
    pub(crate) fn note(&self, node: NodeId, utc: UtcMillis) {
        self.said.lock().insert(node, (Instant::now(), utc));
    }

    /// How many clocks, with this node's own, say this time.
    pub(crate) fn saying(&self, utc: UtcMillis) -> usize {
        let agrees = |said: UtcMillis, age: Duration| {
            let age_ms = u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
            age < FRESH && said.0.saturating_add(age_ms).abs_diff(utc.0) <= OFF_MS
        };
        let said = self.said.lock();
        let others = said.values().filter(|(at, said)| agrees(*said, at.elapsed())).count();
        others + usize::from(agrees(system_utc(), Duration::ZERO))
    }

    /// The median of all clocks; `log` is the log's wall-clock time. Returns `None` until the reports make up a
    /// majority of `voters`: a new leader knows only its own clock. Logs a warning for clocks that are off.
    pub(crate) fn agreed(&self, log: Option<UtcMillis>, voters: usize) -> Option<UtcMillis> {
        self.agreed_at(system_utc(), log, voters)
    }

    fn agreed_at(
        &self,
        own: UtcMillis,
        log: Option<UtcMillis>,
        voters: usize,
    ) -> Option<UtcMillis> {
        let fresh = |(node, (at, utc)): (&NodeId, &(Instant, UtcMillis))| {
            let since = at.elapsed();
            let now = utc.0.saturating_add(u64::try_from(since.as_millis()).unwrap_or(u64::MAX));
            (since < FRESH).then_some((*node, apart(own, UtcMillis(now))))
        };
        let others: Vec<(NodeId, i64)> = self.said.lock().iter().filter_map(fresh).collect();
        if (others.len() + 1) * 2 <= voters {
            return None;
        }
        let middle = middle(others.iter().map(|(_, off)| *off), log.map(|log| apart(own, log)));
        let is_off = |off: i64| off.abs_diff(middle) > OFF_MS;
        let wrong: Vec<(NodeId, i64)> =
            others.into_iter().filter(|(_, off)| is_off(*off)).collect();
        if is_off(0) || !wrong.is_empty() {
            self.warn(middle, &wrong);
        }
        Some(UtcMillis(own.0.saturating_add_signed(middle)))
    }

    fn warn(&self, middle: i64, wrong: &[(NodeId, i64)]) {
        let mut warned = self.warned.lock();
        if warned.is_some_and(|at| at.elapsed() < WARN_EVERY) {
            return;
        }
        *warned = Some(Instant::now());
        let others: Vec<String> =
            wrong.iter().map(|(node, off)| format!("{node}: {} ms", off - middle)).collect();
        tracing::warn!(
            own_ms = -middle,
            others = others.join(", "),
            "clocks differ from most nodes': opening hours go by the middle one; correct the others (NTP)"
        );
    }
}

/// How far a clock is from this node's, in milliseconds.
fn apart(own: UtcMillis, clock: UtcMillis) -> i64 {
    i64::try_from(clock.0).unwrap_or(i64::MAX).saturating_sub_unsigned(own.0)
}

/// The median of these offsets and 0, this node's own. With an even count the log's time breaks the tie, because all
/// nodes agreed on it earlier. Without it, the value nearest to this node's clock wins.
fn middle(others: impl Iterator<Item = i64>, log: Option<i64>) -> i64 {
    let mut all: Vec<i64> = others.chain([0]).collect();
    if all.len().is_multiple_of(2) {
        all.extend(log);
    }
    all.sort_unstable();
    let (low, high) = (all[(all.len() - 1) / 2], all[all.len() / 2]);
    0.clamp(low, high)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3_600_000;

    // Goal: one wrong clock changes nothing, whichever node has it, and neither do two against two. A node uses its own
    // clock when it is alone, or when one other disagrees and the log has no time.
    #[test]
    fn the_middle_clock_counts() {
        for (others, log, expected) in [
            (&[][..], None, 0),
            (&[], Some(HOUR), 0),
            (&[HOUR], None, 0),
            (&[HOUR], Some(HOUR + 2), HOUR),
            (&[HOUR], Some(-7), 0),
            (&[HOUR, 3], Some(HOUR), 3),
            (&[-HOUR, -HOUR - 5], Some(0), -HOUR),
            (&[-HOUR, -HOUR, 4], None, 0),
            (&[-HOUR, -HOUR, 4], Some(-HOUR + 9), -HOUR + 9),
            (&[-HOUR, -HOUR, -HOUR], Some(0), -HOUR),
            (&[-HOUR, 2, 3, HOUR], None, 2),
        ] {
            assert_eq!(middle(others.iter().copied(), log), expected, "{others:?} {log:?}");
        }
    }

    // Goal: a leader with too few reports gives no time, so its own clock alone cannot move opening hours.
    #[test]
    fn too_few_clocks_say_nothing() {
        let clocks = WallClocks::default();
        assert_eq!(clocks.agreed(None, 3), None);
        assert!(clocks.agreed(None, 1).is_some(), "it is alone");
        clocks.note(NodeId(2), system_utc());
        assert!(clocks.agreed(None, 3).is_some());
        assert_eq!(clocks.agreed(None, 4), None);
    }

    // Goal: after a restore, only the clocks that say the log's time count towards letting recordings expire.
    #[test]
    fn only_clocks_that_agree_count() {
        let (clocks, right) = (WallClocks::default(), system_utc());
        let ahead = UtcMillis(right.0 + HOUR.unsigned_abs());
        assert_eq!([clocks.saying(right), clocks.saying(ahead)], [1, 0]);
        clocks.note(NodeId(2), right);
        clocks.note(NodeId(3), ahead);
        assert_eq!([clocks.saying(right), clocks.saying(ahead)], [2, 1]);
    }

    // Goal: setting this node's clock does not shift the times that the others reported.
    #[test]
    fn a_clock_that_is_set_is_alone() {
        let (clocks, right) = (WallClocks::default(), system_utc());
        for node in [2, 3] {
            clocks.note(NodeId(node), right);
        }
        let set = UtcMillis(right.0 + HOUR.unsigned_abs());
        let agreed = clocks.agreed_at(set, None, 3).unwrap();
        assert!(agreed.0 - right.0 < HOUR.unsigned_abs() / 2, "{agreed:?} {right:?}");
    }
}
