//! This node's store of recordings and voicemail, and the tasks that fill and mend it (ADR 35).
//!
//! ```text
//!  relays ──collect──▶ files ◀──copies──▶ other nodes' files
//!                        ▲
//!            sweep: expiry, erasures, repairs, by the catalog
//!                        │
//!                   compacting, sending ──▶ storages
//! ```

mod collect;
mod compacting;
mod copies;
mod file;
mod fitness;
mod opus;
pub(crate) mod render;
pub(crate) mod sending;
mod service;
mod spans;
mod surroundings;
mod sweep;
mod tending;
#[cfg(test)]
mod tests;
mod voicemail;

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{Arc, atomic::AtomicBool},
    time::Instant,
};

use parking_lot::Mutex;
use tandem_cluster::{ids::ContactId, seal::ClusterKey};
use tonic::Status;

use self::{collect::Source, compacting::Compacting, file::Files, sending::Sending};
use crate::{
    cluster::{consensus::Core, server::Membership},
    outbound,
    recording_folder::Folder,
};

/// The store, as all parts of the node use it.
#[derive(Debug)]
pub struct Store {
    membership: Arc<Membership>,
    files: Arc<Files>,
    /// A write has failed, and no trial has succeeded since.
    is_failing: AtomicBool,
    /// For each source that is being asked, up to when its pieces have been fetched.
    collected: Mutex<BTreeMap<Source, Instant>>,
    /// The waiting voicemail that is known to be whole here.
    whole_messages: Mutex<BTreeSet<ContactId>>,
    compacting: Compacting,
    sending: Sending,
}

impl Store {
    /// Opens the store, and starts its tasks once this node is a member.
    pub(crate) fn start(
        membership: Arc<Membership>,
        key: ClusterKey,
        client: outbound::Client,
    ) -> Arc<Self> {
        let sending = Sending::new(client, key.clone());
        let files = Arc::new(Files::new(Folder::of(&membership.config().node), key));
        let store = Arc::new(Self {
            membership,
            files,
            is_failing: AtomicBool::default(),
            collected: Mutex::default(),
            whole_messages: Mutex::default(),
            compacting: Compacting::default(),
            sending,
        });
        let own = Arc::clone(&store);
        store.membership.run_vital("the store of recordings", async move {
            let core = own.membership.until_member().await;
            if let Err(error) = own.set_foreign_files_aside(&core).await {
                own.note_failure(&error);
            }
            tokio::join!(
                own.keep_collecting(&core),
                own.keep_finishing(&core),
                own.keep_sweeping(&core),
                own.move_folder(&core),
                own.keep_fitness(&core)
            );
        });
        let own = Arc::clone(&store);
        store.membership.run_vital("the task that sends recordings", async move {
            let core = own.membership.until_member().await;
            tokio::join!(own.keep_compacting(&core), Box::pin(own.keep_sending(&core)));
        });
        store
    }

    /// The key that this node was started with.
    pub(crate) fn key(&self) -> &ClusterKey {
        &self.files.key
    }

    fn core(&self) -> Result<Arc<Core>, Status> {
        self.membership.member()
    }

    /// Works on the files at the usual priority, for what a caller or a relay waits on.
    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Files) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let files = Arc::clone(&self.files);
        tokio::task::spawn_blocking(move || work(&files)).await?
    }

    /// The same on a thread that gives way to calls.
    async fn aside<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Files) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let files = Arc::clone(&self.files);
        crate::background::runtime().spawn_blocking(move || work(&files)).await?
    }
}

fn unavailable(error: impl std::fmt::Display) -> Status {
    Status::unavailable(format!("the store of recordings has failed: {error}"))
}
