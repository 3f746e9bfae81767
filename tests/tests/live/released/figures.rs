//! Compares the figures of `tandem stats --last`, whichever quarters of an hour they stand in.
//!
//! Released programs dated them by the clock at the time of reading, and a quarter may begin during a test.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::reading;

/// True for the place of rows that each hold one quarter.
pub(super) fn are_quarters(place: &str) -> bool {
    place.starts_with("/stats --last")
        && ["/queues", "/sites", "/agents"].iter().any(|end| place.ends_with(end))
}

/// Shares and means, which follow from the other figures and cannot be added up.
fn is_derived(key: &str) -> bool {
    key.ends_with("_ppm") || key.ends_with("_time_ms") || key == "speed_of_answer_ms"
}

/// One row for each queue, site or agent. The sum of several quarters has no derived figures.
pub(super) fn sums(rows: &[Value]) -> BTreeMap<String, Value> {
    let mut sums: BTreeMap<String, Value> = BTreeMap::new();
    for row in rows {
        let name = ["queue", "agent", "site"].iter().find_map(|key| row[key].as_str()).unwrap();
        let mut figures = row.as_object().unwrap().clone();
        figures.retain(|key, _| !key.starts_with("start_"));
        if row["queue"].is_null() {
            // What agents do is counted up to the moment of reading.
            figures.retain(|key, _| !key.ends_with("_ms") && !is_derived(key));
        }
        if let Some(earlier) = sums.get(name) {
            figures.retain(|key, _| !is_derived(key));
            for (key, figure) in &mut figures {
                if let (Some(one), Some(other)) = (figure.as_u64(), earlier[key].as_u64()) {
                    *figure =
                        if key == "wait_max_ms" { one.max(other) } else { one + other }.into();
                }
            }
        }
        sums.insert(name.to_owned(), figures.into());
    }
    sums
}

/// Where the sums of two lists of quarters differ.
pub(super) fn differences(place: &str, recorded: &[Value], found: &[Value]) -> Vec<String> {
    let (mut unmatched, mut faults) = (sums(found), Vec::new());
    for (name, mut sum) in sums(recorded) {
        if found.iter().filter(|row| row["queue"] == name).count() > 1 {
            sum.as_object_mut().unwrap().retain(|key, _| !is_derived(key));
        }
        let found = unmatched.remove(&name).unwrap_or_default();
        faults.extend(reading::differences(&format!("{place}/{name}"), &sum, &found));
    }
    // Once the machine version is raised, an agent who has only been at work so far has a row too.
    let has_counts =
        |sum: &&Value| sum.as_object().unwrap().values().any(|figure| figure.as_u64() > Some(0));
    faults.extend(
        unmatched.values().filter(has_counts).map(|sum| format!("{place}: {sum} was not written")),
    );
    faults
}

// Goal: figures may be split over two quarters, but none may be lost, doubled or invented.
#[test]
fn only_the_quarter_may_differ() {
    let row = |queue, offered, level| json!({ "queue": queue, "offered": offered, "service_level_ppm": level });
    for (found, is_same) in [
        (vec![row("sales", 3, 5)], true),
        (vec![row("sales", 1, 0), row("sales", 2, 9)], true),
        (vec![row("sales", 3, 6)], false),
        (vec![row("sales", 3, 5), row("sales", 3, 5)], false),
        (vec![row("sales", 3, 5), row("other", 1, 5)], false),
        (vec![], false),
    ] {
        assert_eq!(differences("", &[row("sales", 3, 5)], &found).is_empty(), is_same, "{found:?}");
    }
}
