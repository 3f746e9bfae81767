//! Measures the room in a node's folders, and warns while there is still some.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use tandem_proto::api::v1::Warning;

use super::kind::Kind;
use crate::{node_config::Config, recording_folder};

const GIB: u64 = 1 << 30;
/// Twice the most that recordings leave free on their disk (`recordings/fitness.rs`).
const RECORDINGS_NOTICE_BYTES: u64 = 10 * GIB;
/// Backups grow, and the oldest is removed only after the next is whole.
const BACKUPS_IN_HAND: u64 = 3;
/// Entries that are looked at in the folder of backups, and in the newest of them.
const ENTRIES_MAX: usize = 50_000;

/// What a folder is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Folder {
    Data,
    Recordings,
    Backups { newest_bytes: u64 },
}

impl Folder {
    /// Its label in metrics.
    pub(super) const fn word(self) -> &'static str {
        match self {
            Self::Data => "data",
            Self::Recordings => "recordings",
            Self::Backups { .. } => "backups",
        }
    }
}

/// A folder and its file system.
#[derive(Debug, Clone, Copy)]
pub(super) struct Disk {
    pub(super) folder: Folder,
    pub(super) free_bytes: u64,
    /// What is free and what is used, as `df` counts: blocks that are kept for others are neither.
    pub(super) size_bytes: u64,
}

impl Disk {
    /// A folder is made with its first file, so its parent may have to do. `None` if the system tells no size.
    fn of(folder: Folder, path: &Path) -> Option<Self> {
        let system = path.ancestors().find_map(|path| rustix::fs::statvfs(path).ok())?;
        let bytes = |blocks: u64| blocks.saturating_mul(system.f_frsize);
        let used_bytes = bytes(system.f_blocks.saturating_sub(system.f_bfree));
        let free_bytes = bytes(system.f_bavail);
        let size_bytes = used_bytes.saturating_add(free_bytes);
        (size_bytes > 0).then_some(Self { folder, free_bytes, size_bytes })
    }

    pub(super) fn warning(&self, node: &str) -> Option<Warning> {
        let tenth = self.size_bytes / 10;
        let (needed_bytes, setting, effect) = match self.folder {
            Folder::Data => (tenth, "data_dir", "the node stops when it is full"),
            Folder::Recordings => (
                tenth.max(RECORDINGS_NOTICE_BYTES.min(2 * tenth)),
                "recordings_dir",
                "the node stops storing recordings and voicemail before it is full",
            ),
            Folder::Backups { newest_bytes } => (
                newest_bytes.saturating_mul(BACKUPS_IN_HAND).max(GIB.min(tenth)),
                "backup_dir",
                "the next backups may not fit",
            ),
        };
        if self.free_bytes >= needed_bytes {
            return None;
        }
        let (free_mib, size_mib) = (self.free_bytes >> 20, self.size_bytes >> 20);
        let message = format!(
            "node {node} has {free_mib} of {size_mib} MiB free for [node] {setting}, and {effect}; make room there, or enlarge the disk"
        );
        Some(Kind::Disk.of_node(node, message))
    }
}

/// The disks of this node's folders. That of backups counts once they are scheduled, or one was made. Blocks on the disks.
pub(super) fn measure(config: &Config, newest_backup_bytes: u64) -> Vec<Disk> {
    let mut disks = Vec::new();
    disks.extend(Disk::of(Folder::Data, &config.node.data_dir));
    disks.extend(Disk::of(Folder::Recordings, &recording_folder::Folder::of(&config.node).0));
    let backups = config.node.backup_dir();
    if config.backup.interval().is_some() || backups.is_dir() {
        disks.extend(Disk::of(Folder::Backups { newest_bytes: newest_backup_bytes }, &backups));
    }
    disks
}

/// The size of the newest backup in this folder; 0 without one. Blocks on the disk.
pub(super) fn newest_backup_bytes(backups: &Path) -> io::Result<u64> {
    let Some(entries) = recording_folder::if_present(fs::read_dir(backups))? else { return Ok(0) };
    let mut made = Vec::new();
    for entry in entries.take(ENTRIES_MAX) {
        let entry = entry?;
        // Unfinished ones begin with a dot, and a disk of their own has lost+found.
        let name = entry.file_name();
        let is_backup = !name.as_encoded_bytes().starts_with(b".") && name != "lost+found";
        if is_backup && entry.file_type()?.is_dir() {
            made.push((entry.metadata()?.modified()?, entry.path()));
        }
    }
    made.into_iter().max().map_or(Ok(0), |(_, newest)| bytes_in(newest))
}

fn bytes_in(folder: PathBuf) -> io::Result<u64> {
    let (mut open, mut bytes, mut left) = (vec![folder], 0_u64, ENTRIES_MAX);
    while let Some(folder) = open.pop() {
        for entry in fs::read_dir(folder)?.take(left) {
            let entry = entry?;
            let found = entry.metadata()?;
            left -= 1;
            if found.is_dir() {
                open.push(entry.path());
            } else {
                bytes = bytes.saturating_add(found.len());
            }
        }
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: each folder is warned of while it still works: recordings well before their reserve, backups by their size.
    #[test]
    fn a_disk_fills() {
        let backups = |newest_gib: u64| Folder::Backups { newest_bytes: newest_gib * GIB };
        for (folder, size_gib, enough_gib) in [
            (Folder::Data, 100, 10),
            (Folder::Recordings, 20, 4),
            (Folder::Recordings, 80, 10),
            (Folder::Recordings, 50_000, 5_000),
            (backups(0), 1_000, 1),
            (backups(20), 1_000, 60),
        ] {
            let with = |free_bytes: u64| {
                Disk { folder, free_bytes, size_bytes: size_gib * GIB }.warning("lon-1")
            };
            assert_eq!(with(enough_gib * GIB), None, "{folder:?}");
            let warning = with(enough_gib * GIB - 1).expect("there is too little");
            assert_eq!((warning.kind.as_str(), warning.node.as_str()), ("disk", "lon-1"));
        }
    }

    // Goal: a backup's size is that of all its files, and an unfinished one does not count.
    #[test]
    fn a_backup_is_measured() {
        let dir = tempfile::tempdir().expect("a folder");
        assert_eq!(newest_backup_bytes(&dir.path().join("none")).expect("measured"), 0);
        for (file, bytes) in [("monday/a", 3), ("monday/engine/b", 4), (".unfinished/a", 100)] {
            let file = dir.path().join(file);
            fs::create_dir_all(file.parent().expect("it has a folder")).expect("made");
            fs::write(file, vec![0_u8; bytes]).expect("written");
        }
        assert_eq!(newest_backup_bytes(dir.path()).expect("measured"), 7);
    }
}
