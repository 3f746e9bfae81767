//! Today's program opens the samples of every release without a cluster.

use std::path::Path;

use serde_json::Value;
use tandem_node::{
    center_config::{self, Prompts, Prune, Source},
    cluster::replica::Replica,
};
use tandem_raft_store::StoppedStore;

use super::{
    Release,
    content::{BACKUP, DATA, tables},
    reading::{differences, inspect, recorded},
    tar, three_sites,
};
use crate::support::programs;

/// `cluster inspect` finds what the released program found, its digest included, and each table has as many rows.
fn holds(dir: &Path, written: &Value) {
    let place = dir.to_str().unwrap();
    assert_eq!(differences(place, &written["inspect"], &inspect(&programs(), dir)), [""; 0]);
    assert_eq!(serde_json::to_value(tables(dir)).unwrap(), written["tables"], "{place}");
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
            let dir = tempfile::tempdir().unwrap();
            tar("--extract", &release.file(three_sites::ARCHIVE), dir.path(), &[]);
            let written = recorded(&release.file(three_sites::FOUND));
            for store in three_sites::STORES {
                holds(&dir.path().join(store), &written["stores"][store]);
            }
            exports_fit(&release, &dir.path().join(BACKUP), &[(three_sites::EXPORT, "default")]);
        }
    }
}
