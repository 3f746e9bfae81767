//! Tells the log whether this node can store recordings, so that a full or broken disk harms neither calls nor the log.

use std::{
    io::{self, Write},
    sync::atomic::Ordering,
    time::Duration,
};

use tandem_cluster::recording::{RecordingCommand, Unfit};
use tandem_routing::versions::SAFE_DEFAULTS_SINCE;

use super::Store;
use crate::{
    cluster::{consensus::Core, tasks::health_check},
    metrics::RECORDING_STORE_FIT,
    recording_folder::{Folder, create, move_beside},
    ticks,
};

/// Free space that recordings leave on their disk, in bytes. On a small disk it is a tenth.
/// At the limit: this node stores no recordings, and others take its place.
const RESERVE_BYTES_MAX: u64 = 5 * 1024 * 1024 * 1024;
const CHECK_EVERY: Duration = Duration::from_secs(1);
const REPORT_WITHIN: Duration = Duration::from_secs(5);

impl Folder {
    /// The free space, in percent of the reserve. The folder is made with its first file, so its parent may have to do.
    fn free_percent(&self) -> u64 {
        let room = self.0.ancestors().find_map(health_check::room);
        room.map_or(u64::MAX, |room| {
            room.free / (RESERVE_BYTES_MAX.min(room.total / 10) / 100).max(1)
        })
    }

    pub(super) fn check_room(&self) -> io::Result<()> {
        if self.free_percent() >= 100 {
            return Ok(());
        }
        Err(io::Error::new(io::ErrorKind::StorageFull, "its disk is nearly full"))
    }

    fn try_writing(&self) -> io::Result<()> {
        let path = self.0.join("trial");
        let mut file = create(&path)?;
        file.write_all(b"trial")?;
        file.sync_data()?;
        std::fs::remove_file(path)
    }
}

impl Store {
    pub(super) fn note_failure(&self, error: &io::Error) {
        if error.kind() != io::ErrorKind::StorageFull
            && !self.is_failing.swap(true, Ordering::Relaxed)
        {
            let folder = self.files.folder.0.display();
            tracing::error!(%folder, %error, "recordings cannot be written here, so other nodes store them; check [node] recordings_dir and its disk, and under systemd name it in ReadWritePaths=");
        }
    }

    /// A node may bring the files of an earlier cluster. They belong to this one only if it was restored or recovered.
    pub(super) async fn set_foreign_files_aside(&self, core: &Core) -> io::Result<()> {
        let cluster = core.member.cluster.to_string();
        let marks = self.on_disk(|files| files.folder.marks()).await?;
        if marks.is_empty() || marks.contains(&cluster) {
            return Ok(());
        }
        let mut checks = ticks::every(CHECK_EVERY / 20);
        while core.store.read(|replica, _| replica.0.nodes().is_empty()) {
            checks.tick().await;
        }
        if !core.store.read(|replica, _| replica.0.may_be_refounded()) {
            let aside = self.on_disk(move |files| files.folder.set_aside(&cluster)).await?;
            tracing::warn!(folder = %aside.display(), "the recordings of an earlier cluster were moved aside, and do not expire there; delete them when nobody needs them");
        }
        Ok(())
    }

    /// Moves the default folder out of the data directory, once no node can go back to a release that looks for it there.
    pub(super) async fn move_folder(&self, core: &Core) {
        let node = &self.membership.config().node;
        let mut checks = ticks::every(CHECK_EVERY);
        while core.store.read(|replica, _| replica.0.header().machine_version) < SAFE_DEFAULTS_SINCE
        {
            checks.tick().await;
        }
        let data_dir = node.data_dir.clone();
        if node.recordings_dir.is_none()
            && let Err(error) = self.on_disk(move |_| move_beside(&data_dir)).await
        {
            tracing::warn!(%error, "the recordings stay within the data directory, and would go with it; stop the node, move them to a folder of their own, and name it in [node] recordings_dir");
        }
        let cluster = core.member.cluster.to_string();
        if let Err(error) = self.on_disk(move |files| files.folder.mark(&cluster)).await {
            self.note_failure(&error);
        }
    }

    pub(super) async fn keep_fitness(&self, core: &Core) {
        let (mut checks, mut before) = (ticks::every(CHECK_EVERY), None);
        // A folder that cannot be written is named now, and not when the first call is recorded.
        if let Err(error) = self.on_disk(|files| files.folder.try_writing()).await {
            self.note_failure(&error);
        }
        loop {
            checks.tick().await;
            // A disk at its reserve must not come and go with each file.
            let needed_percent = if before == Some(Unfit::Full) { 120 } else { 100 };
            let was_failing = self.is_failing.load(Ordering::Relaxed);
            let is_full =
                self.on_disk(move |files| Ok(files.folder.free_percent() < needed_percent)).await;
            let cause = match is_full {
                Ok(true) => Some(Unfit::Full),
                _ if was_failing => Some(Unfit::Failing),
                _ => None,
            };
            if cause == Some(Unfit::Full) && before != cause {
                tracing::warn!(
                    "the disk of [node] recordings_dir is nearly full, so this node stores no further recordings; make room there"
                );
            }
            before = cause;
            RECORDING_STORE_FIT.gauge(&[]).set(u8::from(cause.is_none()));
            let is_news = core.store.read(|replica, _| {
                replica.0.unfit_stores().get(&core.member.node).map(|row| row.cause) != cause
            });
            if is_news && core.lease.is_held() {
                let report =
                    core.propose(RecordingCommand::ReportStore(cause).into(), REPORT_WITHIN).await;
                tracing::debug!(
                    ?cause,
                    ?report,
                    "this node has reported whether it can store recordings"
                );
            } else if was_failing && self.on_disk(|files| files.folder.try_writing()).await.is_ok()
            {
                self.is_failing.store(false, Ordering::Relaxed);
            }
        }
    }
}
