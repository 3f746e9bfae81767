//! Directories that no node works in: looked into, and a new cluster founded on them.

use tandem_raft_store::faults::Faults;
use tandem_raft_store::{
    ClusterId, DiskId, Expected, Identity, IdentityStage, Machine, NoObserver, NodeRecord,
    OpenError, Start, StoppedStore, log_id,
};

use crate::kit::stores::open;
use crate::kit::{Command, Table, append, append_from, apply_log, commands, create, read_log};

fn founder() -> Identity {
    Identity { cluster: ClusterId(0xbeef), node: 4, disk: DiskId(0xd4), created_by: "test".into() }
}

// Goal: what a node had in its log is all there, also what it had not applied; nothing is changed by looking; a
// node that runs is left alone.
#[tokio::test]
async fn a_stopped_node_is_looked_into() {
    let root = tempfile::tempdir().expect("a directory");
    let dir = root.path().join("node");
    let mut store = create(&dir);
    append_from(&mut store.log, 3, 0, 60).await;
    apply_log(&mut store, 39).await;
    let running = StoppedStore::<Table>::open(&dir).expect_err("a running node");
    assert!(matches!(running, OpenError::Locked { .. }), "{running}");
    store.handle.close().await.expect("a healthy disk");
    for has_lock_file in [true, false] {
        if !has_lock_file {
            std::fs::remove_file(dir.join("LOCK")).expect("it was there");
        }
        let stopped = StoppedStore::<Table>::open(&dir).expect("a whole directory");
        assert_eq!(dir.join("LOCK").exists(), has_lock_file, "something was written");
        assert_eq!((stopped.identity.node, stopped.stage), (1, IdentityStage::Ready));
        assert_eq!(stopped.report.last, Some(log_id(3, 1, 59)));
        assert_eq!((stopped.report.applied, stopped.replayed), (Some(log_id(3, 1, 39)), 20));
        assert_eq!(stopped.machine.rows[&b"key-9"[..]], b"value-3-59");
    }
    let nothing = StoppedStore::<Table>::open(root.path()).expect_err("no store");
    assert!(matches!(nothing, OpenError::NoStore { .. }), "{nothing}");
}

// Goal: another cluster begins with the state, the history and the position of the old one, behind all of its
// terms; it takes entries, and the old directory still belongs to the old cluster.
#[tokio::test]
async fn a_cluster_is_founded_on_what_is_left() {
    let root = tempfile::tempdir().expect("a directory");
    let (old, new) = (root.path().join("old"), root.path().join("new"));
    let mut store = create(&old);
    append_from(&mut store.log, 3, 0, 60).await;
    append(&mut store.log, vec![commands(3, 60, &[Command::Finish(b"key-7".to_vec())])])
        .await
        .expect("a healthy disk");
    apply_log(&mut store, 29).await;
    let backup = root.path().join("backup");
    store.handle.backup(&backup).await.expect("a healthy disk");
    store.handle.close().await.expect("a healthy disk");

    for (from, to) in [(&old, &new), (&backup, &root.path().join("restored"))] {
        let stopped = StoppedStore::<Table>::open(from).expect("a whole directory");
        let record = NodeRecord::new("h:1", DiskId(0xd4), "four").expect("short");
        let rows = stopped.machine.rows.clone().into_iter();
        let digest = stopped.machine.digest();
        let begins =
            stopped.found(to, founder(), record, digest, rows).expect("an empty directory");
        assert_eq!((begins.index, begins.leader_id.term), (60 + (1 << 32), 4));
        let next = begins.index + 1;

        let expected = Expected { cluster: founder().cluster, node: 4 };
        let resumed = open(to, Start::Resume(expected), Faults::new(), NoObserver);
        let mut founded = resumed.expect("a whole directory");
        founded.handle.read(|table, applied| {
            assert_eq!((table.rows.len(), applied), (49, Some(begins)));
            assert_eq!(table.digest(), digest);
        });
        assert_eq!(founded.handle.history_page(None, 9).expect("readable").len(), 1);
        append(&mut founded.log, vec![commands(5, next, &[Command::put("new", "row")])])
            .await
            .expect("a healthy disk");
        assert_eq!(read_log(&mut founded.log, ..).await.len(), 1);
        let refused = StoppedStore::<Table>::open(to).expect_err("it runs");
        assert!(matches!(refused, OpenError::Locked { .. }), "{refused}");
        founded.handle.close().await.expect("a healthy disk");
        let again = StoppedStore::<Table>::open(to).expect("a whole directory");
        assert_eq!((again.report.last, again.replayed), (Some(log_id(5, 1, next)), 1));
        let over = stopped.found(to, founder(), NodeRecord::default(), digest, [].into_iter());
        assert!(matches!(over, Err(OpenError::AlreadyCreated { .. })), "{over:?}");
    }
}

// Goal: rot in the history of a copy is told, and costs a new cluster the contacts that it hit, not the live state.
#[tokio::test]
async fn a_rotten_history_does_not_stop_a_recovery() {
    const CONTACTS: usize = 400;
    let root = tempfile::tempdir().expect("a directory");
    let mut store = create(&root.path().join("node"));
    let key = |number: usize| format!("contact-{number:04}-{}", "x".repeat(60));
    let puts: Vec<_> = (0..=CONTACTS).map(|number| Command::put(key(number), "waits")).collect();
    let ends: Vec<_> =
        (0..CONTACTS).map(|number| Command::Finish(key(number).into_bytes())).collect();
    let entries = vec![commands(1, 0, &puts), commands(1, 1, &ends)];
    append(&mut store.log, entries).await.expect("a healthy disk");
    apply_log(&mut store, 1).await;
    let backup = root.path().join("backup");
    store.handle.backup(&backup).await.expect("a healthy disk");
    let whole = StoppedStore::<Table>::open(&backup).expect("a whole copy");
    assert_eq!(whole.unreadable_history, None);
    drop(whole);
    crate::damage::flip_in_table(&backup.join("db"), "history");

    let stopped = StoppedStore::<Table>::open(&backup).expect("the state is whole");
    let reason = stopped.unreadable_history.as_deref().expect("rot is found");
    assert!(reason.contains("checksum"), "{reason}");
    let rows = stopped.machine.rows.clone().into_iter();
    let digest = stopped.machine.digest();
    let record = NodeRecord::new("h:1", DiskId(0xd4), "four").expect("short");
    let to = root.path().join("new");
    stopped.found(&to, founder(), record, digest, rows).expect("an empty directory");
    let expected = Expected { cluster: founder().cluster, node: 4 };
    let founded = open(&to, Start::Resume(expected), Faults::new(), NoObserver);
    let founded = founded.expect("a whole directory");
    assert_eq!(founded.handle.read(|table, _| table.rows.len()), 1);
    let kept = founded.handle.history_page(None, 10_000).expect("readable");
    assert!((CONTACTS / 2..CONTACTS).contains(&kept.len()), "{} are left", kept.len());
    assert!(kept.last() > kept.first(), "from both sides of the damage");
    founded.handle.close().await.expect("a healthy disk");
}
