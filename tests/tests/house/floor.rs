//! No rule asks for a machine version that every cluster has.

use std::fs;

use tandem_routing::versions::FLOOR;

use crate::root;

// Goal: when a release is cut, its constants go, and with them the rules of the release before.
#[test]
fn every_version_is_above_the_floor() {
    let versions = fs::read_to_string(root().join("crates/routing/src/versions.rs")).unwrap();
    let constants: Vec<_> =
        versions.lines().filter_map(|line| line.split_once("_SINCE: u16 = ")).collect();
    assert!(!constants.is_empty());
    for (name, value) in constants {
        let version: u16 = value.trim_end_matches(';').parse().unwrap();
        assert!(version > FLOOR, "`{name}_SINCE` is always in force; delete it and the older rule");
    }
}
