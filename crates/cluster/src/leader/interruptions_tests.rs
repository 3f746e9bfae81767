//! Tests of `interruptions.rs`.
#![expect(clippy::disallowed_methods, reason = "an Instant has no other beginning")]

use super::*;

// Goal: the first task to run after a pause sees it. A silent quorum counts for as long as it was silent, also for
// a task that asks afterwards. Regular ticks are no interruption.
#[test]
fn interruptions_are_remembered() {
    let (start, ms) = (Instant::now(), Duration::from_millis);
    let at = |after| start + ms(after);
    let missed = |until, time| Missed { until: Some(at(until)), time: ms(time) };
    let mut watched = Interruptions::begin(ms(1_000), start);
    for turn in 1..50 {
        watched.turn(at(turn * 100), QuorumContact::Hears);
        assert_eq!(watched.missed(at(turn * 100 + 90)), Missed::default());
    }
    assert_eq!(watched.missed(at(10_000)), missed(10_000, 5_100), "the leader looks first");
    watched.turn(at(10_001), QuorumContact::Hears);
    assert_eq!(watched.missed(at(10_050)), missed(10_001, 5_101));
    for turn in 101..=120 {
        watched.turn(at(turn * 100), QuorumContact::SilentFor(ms(600 + (turn - 101) * 100)));
    }
    watched.turn(at(12_100), QuorumContact::Hears);
    let all = missed(12_000, 5_101 + 600 + 1_900);
    assert_eq!(watched.missed(at(12_150)), all, "a leader that waited learns it, too");
}
