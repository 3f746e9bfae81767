//! Reads what a data directory of the old cluster knows of the time after a backup.

use tandem_cluster::{
    history::gap,
    later_history::{ErasedSince, restored_fact},
    machine::Machine,
};
use tandem_raft_store::{Row, StoppedStore};

use crate::cluster::replica::Replica;

/// What a restore carries over.
#[derive(Debug)]
pub struct Later {
    pub(super) state: Machine,
    /// The state is of the backup's cluster, and no older. Another one tells only whom to hang up on.
    pub(super) follows_backup: bool,
    is_history_whole: bool,
    pub(super) erased: ErasedSince,
    /// The facts about recordings and refusals that the backup lacks.
    pub(super) facts: Vec<Row>,
}

impl Later {
    /// Blocks on the disk for as long as reading the old history twice takes.
    #[must_use]
    pub fn read(backup: &StoppedStore<Replica>, old: StoppedStore<Replica>) -> Self {
        let end = |store: &StoppedStore<Replica>| store.report.last.max(store.report.applied);
        let follows_backup =
            old.identity.cluster == backup.identity.cluster && end(&old) >= end(backup);
        let (mut erased, mut facts) = (ErasedSince::default(), Vec::new());
        if follows_backup {
            let state = &backup.machine.0;
            old.each_history_row(|key, value| {
                erased.add_blanked(state, (key, value), || backup.history_row(key));
                if let Some(fact) = restored_fact(state, (key, value))
                    && backup.history_row(key).as_ref() != Some(&fact)
                {
                    facts.push((key.to_vec(), fact));
                }
            });
            if !erased.0.is_empty() {
                old.each_history_row(|key, value| erased.spare_kept(state, (key, value)));
            }
            erased.add_unfinished(state, &old.machine.0);
        }
        let has_gap =
            [gap::MARKER, gap::LIFT_MARKER].iter().any(|key| old.history_row(key).is_some());
        let is_history_whole = old.unreadable_history.is_none() && !has_gap;
        Self { state: old.take_machine().0.0, follows_backup, is_history_whole, erased, facts }
    }

    /// Why the directory may not know all that was revoked, erased or held since the backup.
    #[must_use]
    pub fn doubt(&self) -> Option<&'static str> {
        if !self.follows_backup {
            Some("the old directory is of another cluster, or older than the backup")
        } else if !self.is_history_whole {
            Some("the old directory lacks a part of its history")
        } else if self.state.awaits_confirmation() {
            Some("the old cluster's own restore was never confirmed")
        } else {
            None
        }
    }
}
