//! Today's program opens the samples of every release without a cluster.

use std::path::Path;

use serde_json::Value;
use tandem_node::{
    center_config::{self, Prompts, Prune, Source},
    cluster::replica::Replica,
};
use tandem_raft_store::StoppedStore;
use tandem_routing::versions::FLOOR;
use tempfile::TempDir;

use super::{
    Release, WRITING,
    content::{BACKUP, DATA, table_numbers, tables},
    office,
    reading::{differences, inspect, recorded},
    tar, three_sites,
};
use crate::support::programs;

/// The tables that need no row in the state of any sample.
const EMPTY: [&str; 25] = [
    // These are in the history or the journal, and the readings show them.
    "Feed",
    "Audit",
    "Outcome",
    "Figures",
    "Catalog",
    "Stint",
    "HourBefore",
    "RegisterBlock",
    "LineQuality",
    "ImportedPart",
    "CampaignHistory",
    "FormHistory",
    // These last only during an upgrade, or while a disk fails. `crates/cluster/samples` has their rows.
    "Conversion",
    "UnfitStore",
    // These need a phone with two registrars, a site with two nodes, or a 503. `crates/cluster/samples` has their rows too.
    "EarlierBinding",
    "FormerStandby",
    "RefusedCalls",
    // These have come after the newest release.
    "Restored",
    "CountedEnds",
    "TimeOff",
    "SupervisionAuthor",
    "TokenCreator",
    "AgentGaps",
    "Charges",
    "PartialRefusal",
];

/// The lift writes inherited settings, and the floor's rules keep these other rows for the entries of a tail.
const GROWN_BY_LIFT: [&str; 7] = [
    "Extras",
    "OpenQuarter",
    "SiteInterval",
    "AgentInterval",
    "BreakInterval",
    "Downtime",
    "ContestOrigin",
];

/// `cluster inspect` finds what the released program found, and each table has as many rows.
///
/// Data from below the floor has had its digest checked before the lift. After it, the digest is another.
fn holds(dir: &Path, written: &Value) {
    let place = dir.to_str().unwrap();
    let (mut expected, found) = (written["inspect"].clone(), inspect(&programs(), dir));
    let mut counts = serde_json::to_value(tables(dir)).unwrap();
    if expected["center"]["machine_version"] != FLOOR {
        expected["center"]["machine_version"] = FLOOR.into();
        expected["center"]["digest"] = found["center"]["digest"].clone();
        for (_, number) in table_numbers().filter(|(table, _)| GROWN_BY_LIFT.contains(table)) {
            let before = &written["tables"][number.to_string()];
            let after = counts.as_object_mut().unwrap().remove(&number.to_string());
            assert!(
                after.and_then(|count| count.as_u64()) >= before.as_u64(),
                "table {number} of {place}"
            );
            if !before.is_null() {
                counts[number.to_string()] = before.clone();
            }
        }
    }
    assert_eq!(differences(place, &expected, &found), [""; 0]);
    assert_eq!(counts, written["tables"], "{place}");
}

/// The exported files are read, and ask for no change of the configuration in the backup.
fn exports_fit(release: &Release, backup: &Path, files: &[(&str, &str)]) {
    let machine = StoppedStore::<Replica>::open(backup).unwrap().take_machine().0.0;
    let state = machine.queue();
    for (file, tenant) in files.iter().copied() {
        let tenant = state.tenant_named(&tenant.parse().unwrap()).unwrap();
        let sources = [Source { name: file.to_owned(), text: release.text(file) }];
        let (prompts, now) = (Prompts::of(&machine, tenant), state.utc().unwrap_or_default());
        let plan = center_config::plan(state, &prompts, tenant, &sources, Prune::Yes, now);
        assert_eq!(plan.unwrap().changes, [], "{file} of format {}", release.number);
    }
}

// Goal: every release's data directory, backup and exported configuration mean to today's program what they meant to
// the program that wrote them.
#[test]
fn every_release_is_opened() {
    for release in Release::all() {
        let dir = tempfile::tempdir().unwrap();
        tar("--extract", &release.file("store.tar.gz"), dir.path(), &[]);
        holds(&dir.path().join(DATA), &recorded(&release.file("node.json")));
        let backup = dir.path().join(BACKUP);
        // The first release did not record what it found in its backup; a cluster is restored from that one instead.
        if release.number > 1 {
            holds(&backup, &recorded(&release.file("backup.json")));
        }
        exports_fit(&release, &backup, &[("center.toml", "default"), ("acme.toml", "acme")]);
        if release.number >= three_sites::FIRST_FORMAT {
            let dir = opened(&release, three_sites::ARCHIVE, three_sites::FOUND);
            exports_fit(&release, &dir.path().join(BACKUP), &[(three_sites::EXPORT, "default")]);
        }
        if release.number >= office::FIRST_FORMAT {
            let dir = opened(&release, office::ARCHIVE, office::FOUND);
            exports_fit(&release, &dir.path().join(office::BACKUP), &[(office::EXPORT, "default")]);
        }
    }
    // Later, today's program may have tables that no release has.
    if std::env::var_os(WRITING).is_some() {
        has_every_table();
    }
}

/// Extracts an archive, each of whose stores holds what was found in it.
fn opened(release: &Release, archive: &str, found: &str) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    tar("--extract", &release.file(archive), dir.path(), &[]);
    for (store, written) in recorded(&release.file(found))["stores"].as_object().unwrap() {
        holds(&dir.path().join(store), written);
    }
    dir
}

/// Earlier releases count too, because only they write some tables.
fn has_every_table() {
    let mut stores: Vec<Value> =
        Release::all().iter().map(|release| recorded(&release.file("node.json"))).collect();
    for found in [three_sites::FOUND, office::FOUND] {
        let found = recorded(&Release::newest().file(found));
        stores.extend(found["stores"].as_object().unwrap().values().cloned());
    }
    let is_filled =
        |number: &u8| stores.iter().any(|store| store["tables"].get(number.to_string()).is_some());
    let empty: Vec<_> = table_numbers()
        .filter(|(table, number)| !EMPTY.contains(table) && !is_filled(number))
        .collect();
    assert!(empty.is_empty(), "no sample has a row of {empty:?}");
}
