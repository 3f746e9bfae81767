//! Tests of `leases.rs`.
#![expect(clippy::disallowed_methods, reason = "an Instant has no other beginning")]

use super::*;

const LIMIT: Duration = Duration::from_millis(1_000);

// Goal: an epoch that begins late in a leadership gets its whole first lease. A late request of an earlier epoch
// changes nothing.
#[test]
fn a_new_epoch_has_a_whole_first_lease() {
    let (mut table, start) = (Leases::default(), Instant::now());
    let at = |ms| start + Duration::from_millis(ms);
    let node = NodeId(2);
    let lost =
        |table: &mut Leases, epoch, ms| table.give_up(node, Epoch(epoch), LIMIT, at(ms)).is_some();
    assert!(!lost(&mut table, 4, 100_000), "its first lease begins");
    assert!(!lost(&mut table, 4, 101_000));
    assert_eq!(table.renew(node, Epoch(4), at(101_000)), LeaseDecision::Given);
    assert!(!lost(&mut table, 4, 102_000));
    assert!(!lost(&mut table, 5, 110_000), "a new epoch");
    assert_eq!(table.renew(node, Epoch(4), at(110_500)), LeaseDecision::Given);
    assert!(lost(&mut table, 5, 111_001), "a request of an earlier epoch does not count");
    table = Leases::default();
    assert!(!lost(&mut table, 5, 112_000), "a new leadership");
}

// Goal: a lease request counts as contact even while no lease can be granted. An epoch that was given up stays so.
#[test]
fn a_lease_request_counts_as_contact() {
    let (mut table, node) = (Leases::default(), NodeId(2));
    let lost =
        |table: &mut Leases, epoch, at| table.give_up(node, Epoch(epoch), LIMIT, at).is_some();
    let start = Instant::now();
    assert_eq!(
        table.renew(node, Epoch(4), start.checked_sub(2 * LIMIT).unwrap()),
        LeaseDecision::Given
    );
    table.asks(node, Epoch(4), start);
    assert!(!lost(&mut table, 4, start + LIMIT / 2), "it was heard a moment ago");
    assert!(lost(&mut table, 4, start + 3 * LIMIT));
    table.asks(node, Epoch(4), start);
    assert!(table.gave_up(node, Epoch(4)));
    assert!(lost(&mut table, 4, start + 3 * LIMIT), "its loss is proposed until it is on record");
}

// Goal: time without a quorum does not count against a lease, but silence before and after it does. A dead node is
// declared lost however often the leader is cut off.
#[test]
fn time_without_a_quorum_is_not_counted() {
    let (mut table, start, node) = (Leases::default(), Instant::now(), NodeId(2));
    let at = |ms| start + Duration::from_millis(ms);
    let lost = |table: &mut Leases, ms| table.give_up(node, Epoch(4), LIMIT, at(ms)).is_some();
    assert_eq!(table.renew(node, Epoch(4), start), LeaseDecision::Given);
    table.excuse(Duration::from_secs(5), at(5_400));
    assert!(!lost(&mut table, 5_400), "400 ms of silence");
    table.excuse(Duration::from_millis(500), at(6_200));
    assert!(!lost(&mut table, 6_200), "700 ms");
    assert!(lost(&mut table, 6_501), "more than a second");
}

// Goal: an epoch that was given up gets no lease from this leader, even after an interruption. The next epoch and
// the next leadership start afresh.
#[test]
fn an_epoch_that_was_given_up_gets_no_lease() {
    let (mut table, start) = (Leases::default(), Instant::now());
    let at = |ms| start + Duration::from_millis(ms);
    let node = NodeId(2);
    assert_eq!(table.renew(node, Epoch(4), start), LeaseDecision::Given);
    assert!(!table.gave_up(node, Epoch(4)));
    assert_eq!(table.give_up(node, Epoch(4), LIMIT, at(1_001)), Some(at(1_001) - start));
    table.excuse(Duration::from_secs(9), at(1_001));
    assert!(table.gave_up(node, Epoch(4)) && table.gave_up(node, Epoch(3)));
    assert_eq!(table.renew(node, Epoch(4), at(1_002)), LeaseDecision::GivenUp);
    assert_eq!(table.renew(node, Epoch(5), at(1_003)), LeaseDecision::Given);
    assert!(!table.gave_up(node, Epoch(5)));
    table = Leases::default();
    assert_eq!(table.renew(node, Epoch(4), at(1_004)), LeaseDecision::Given);
}

// Goal: an expired lease counts only under the leader that saw it expire. A witness's word counts under any.
#[test]
fn another_leaders_report_is_withdrawn() {
    let lost =
        |epoch, evidence| Command::NodeLost { node: NodeId(2), epoch: Epoch(epoch), evidence };
    let own = Leases { given_up: [(NodeId(2), Epoch(4))].into(), ..Leases::default() };
    for (leases, evidence, epoch) in [
        (own, Evidence::LeaseExpired, 4),
        (Leases::default(), Evidence::LeaseExpired, 0),
        (Leases::default(), Evidence::Witness, 4),
    ] {
        let mut command = lost(4, evidence);
        leases.withdraw(&mut command);
        assert_eq!(command, lost(epoch, evidence));
    }
}
