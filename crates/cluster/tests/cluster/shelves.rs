//! The shelves of the history, and which of their rows a node gets that has caught up by a snapshot.

use tandem_cluster::{
    access::{Author, Origin, Proof},
    alone::lane,
    audit::{Record, Verdict},
    figures::block::{BreakSums, Grain, Place, Subject},
    history::{gap::Gap, outcome::Outcome, shelves::Shelf},
    ids::{ContactId, Ordinal, SiteId},
    limits::MERGE_STEP_BYTES,
};
use tandem_routing::{
    limits::INTERVAL_MS,
    time::{ClusterTime, Millis, UtcMillis},
};

use crate::common::{GROUP, TENANT};

const GAP: Gap = Gap { begins: ClusterTime(100), kept_from: ClusterTime(200), has_merge: false };

fn audit_row(time: u64, ordinal: u64) -> (Vec<u8>, Vec<u8>) {
    let origin = Origin {
        author: Author { tenant: TENANT, proof: Proof::Password, name: "ada".to_owned() },
        call: "Some.Call".to_owned(),
        source: String::new(),
        utc: UtcMillis(time),
    };
    let record = Record {
        time: ClusterTime(time),
        origin,
        tenant: (TENANT, None),
        verdict: Verdict::Done,
        things: Vec::new(),
    };
    record.stored(GROUP, Ordinal(ordinal))
}

fn outcome_row(time: u64, ordinal: u64) -> (Vec<u8>, Vec<u8>) {
    let contact = ContactId { group: GROUP, ordinal: Ordinal(ordinal) };
    let outcome = Outcome { contact, tenant: TENANT, code: None, note: String::new() };
    (Outcome::key(GROUP, contact), outcome.stored(ClusterTime(time)))
}

fn is_sent(gap: Gap, (key, value): (Vec<u8>, Vec<u8>)) -> bool {
    gap.may_lack(&key, &value)
}

// Goal: each key leads back to its own shelf, and lies in the range of no other.
#[test]
fn shelves_keep_apart() {
    for &shelf in Shelf::ALL {
        for id in [[0; 9], [u8::MAX; 9]] {
            let key = shelf.key(GROUP, &id);
            assert_eq!(Shelf::of(&key), Some(shelf));
            assert_eq!(shelf.id_in(GROUP, &key), Some(&id[..]));
            let holders = Shelf::ALL.iter().filter(|other| other.keys(GROUP).contains(&key));
            assert_eq!(Vec::from_iter(holders), [&shelf]);
        }
    }
}

// Goal: a node gets the rows of its gap, but none that it would drop at once. Unreadable and unknown rows are sent too.
#[test]
fn a_gap_is_filled_by_each_shelfs_time() {
    assert!(!is_sent(GAP, audit_row(99, 1)));
    assert!(is_sent(GAP, audit_row(100, 1)));
    assert!(!is_sent(GAP, outcome_row(199, 1)));
    assert!(is_sent(GAP, outcome_row(200, 1)));
    for shelf in Shelf::ALL {
        assert!(GAP.may_lack(&shelf.key(GROUP, &[0; 16]), &[u8::MAX]), "{shelf:?}");
    }
    assert!(GAP.may_lack(&[0, 0, u8::MAX], &[]));
}

// Goal: a block that was written in the gap may have the time at which its quarter began, and is sent nevertheless.
#[test]
fn a_gap_has_the_figures_of_its_first_quarter() {
    let begins = ClusterTime(INTERVAL_MS + 100);
    let gap = Gap { begins, kept_from: begins, has_merge: false };
    let block = |closed| {
        let place = Place::first(Subject::Break, Grain::Quarter, UtcMillis(0));
        let entry = (TENANT, "lunch", BreakSums { time: Millis(1) });
        place.blocks(GROUP, ClusterTime(closed), [entry]).remove(0)
    };
    assert!(is_sent(gap, block(100)));
    assert!(!is_sent(gap, block(99)));
}

// Goal: a node that has skipped a merge gets what the lone site had written before the gap, also in the audit.
#[test]
fn a_skipped_merge_brings_older_rows() {
    let with_merge = Gap { has_merge: true, ..GAP };
    let of_lone_site = lane(SiteId(2)).start;
    for row in [audit_row, outcome_row] {
        assert!(is_sent(with_merge, row(50, of_lone_site)));
        assert!(!is_sent(with_merge, row(50, 1)));
        assert!(!is_sent(GAP, row(50, of_lone_site)));
    }
}

// Goal: that node also gets a visit that began in the cluster and ended at the lone site, which no event need name. It
// does not get an old voicemail again that is too large for a merge.
#[test]
fn a_skipped_merge_brings_visits_of_the_cluster() {
    let with_merge = Gap { has_merge: true, ..GAP };
    let key = Shelf::Visits.of_contact(ContactId { group: GROUP, ordinal: Ordinal(1) });
    let visit = |bytes| {
        // A row begins with its format and the time of its end.
        let mut value = vec![1, 50];
        value.resize(bytes, 0);
        (key.clone(), value)
    };
    assert!(is_sent(with_merge, visit(MERGE_STEP_BYTES)));
    assert!(!is_sent(with_merge, visit(MERGE_STEP_BYTES + 1)));
    assert!(!is_sent(GAP, visit(MERGE_STEP_BYTES)));
}
