//! Where the files of recordings and voicemail lie, and what can be done to them without a key.
//!
//! ```text
//!  calls/000012/contact_0_49200.rec      audio; see `recordings::file`
//!  calls/000012/contact_0_49200.erased   its erased stretches: a line with two times in milliseconds for each
//!  voicemail/000012/contact_0_49321.rec
//! ```

use std::{
    collections::BTreeSet,
    fs::{self, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

use parking_lot::Mutex;
use tandem_cluster::{ids::ContactId, recording::Stretch};
use tandem_routing::time::Millis;

use crate::node_config::NodeConfig;

/// The name of the folder within a data directory or a backup.
pub const NAME: &str = "recordings";
/// The first bytes of a file, which hold its key.
pub(crate) const HEAD_BYTES: usize = 80;
/// So many ordinals share a subfolder. A call takes about ten.
const ORDINALS_PER_FOLDER: u64 = 1 << 16;

/// What a file holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Call,
    Voicemail,
}

/// Names a file on every node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FileId {
    pub(crate) kind: Kind,
    pub(crate) contact: ContactId,
}

impl Kind {
    pub(crate) const fn word(self) -> &'static str {
        match self {
            Self::Call => "calls",
            Self::Voicemail => "voicemail",
        }
    }

    pub(crate) const fn of(self, contact: ContactId) -> FileId {
        FileId { kind: self, contact }
    }
}

/// `[node] recordings_dir`
#[derive(Debug, Clone)]
pub struct Folder(pub(crate) PathBuf);

/// The files of calls in one subfolder. A sweep reads it once, instead of asking for each file.
#[derive(Debug, Default)]
pub(crate) struct Listing {
    number: Option<u64>,
    pub(crate) audio: BTreeSet<ContactId>,
    pub(crate) erased: BTreeSet<ContactId>,
}

impl Listing {
    /// Reads the subfolder of this contact, unless it is the present one. One that cannot be read has no files.
    pub(crate) fn move_to(&mut self, folder: &Folder, contact: ContactId) {
        let number = contact.ordinal.0 / ORDINALS_PER_FOLDER;
        if self.number.replace(number) != Some(number) {
            let path = folder.subfolder(Kind::Call, number);
            self.audio = folder.contacts(Kind::Call, number).unwrap_or_default();
            self.erased =
                names(&path, |name| name.strip_suffix(".erased")?.parse().ok()).unwrap_or_default();
        }
    }
}

/// A file or folder that is not there is no error.
pub(crate) fn if_present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

pub(crate) fn create_folder(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    path.parent().map_or(Ok(()), create_folder)?;
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    sync_parent(path)
}

pub(crate) fn sync_parent(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), |parent| File::open(parent)?.sync_all())
}

/// Creates or empties a file that only its owner can read.
pub(crate) fn create(path: &Path) -> io::Result<File> {
    path.parent().map_or(Ok(()), create_folder)?;
    OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)
}

/// Overwrites a file's key, so that its freed blocks cannot be read either.
pub(crate) fn shred(file: &File) -> io::Result<()> {
    file.write_all_at(&[0; HEAD_BYTES], 0)?;
    file.sync_data()
}

impl Folder {
    #[must_use]
    pub fn of(node: &NodeConfig) -> Self {
        Self(node.recordings_dir.clone().unwrap_or_else(|| node.data_dir.join(NAME)))
    }

    pub(crate) fn path(&self, id: FileId) -> PathBuf {
        self.subfolder(id.kind, id.contact.ordinal.0 / ORDINALS_PER_FOLDER)
            .join(format!("{}.rec", id.contact))
    }

    fn subfolder(&self, kind: Kind, number: u64) -> PathBuf {
        self.0.join(kind.word()).join(format!("{number:06}"))
    }

    pub(crate) fn has(&self, id: FileId) -> bool {
        self.path(id).exists()
    }

    /// The numbers of the subfolders.
    pub(crate) fn subfolders(&self, kind: Kind) -> io::Result<BTreeSet<u64>> {
        names(&self.0.join(kind.word()), |name| name.parse().ok())
    }

    /// The contacts that have audio in a subfolder.
    pub(crate) fn contacts(&self, kind: Kind, number: u64) -> io::Result<BTreeSet<ContactId>> {
        names(&self.subfolder(kind, number), |name| name.strip_suffix(".rec")?.parse().ok())
    }

    /// The stretches that are gone from this node's copy.
    pub(crate) fn erased(&self, id: FileId) -> io::Result<Vec<Stretch>> {
        let text = if_present(fs::read_to_string(self.path(id).with_extension("erased")))?;
        let stretch = |line: &str| {
            let (from, to) = line.split_once(' ')?;
            Some(Stretch { from: Millis(from.parse().ok()?), to: Millis(to.parse().ok()?) })
        };
        // The catalog brings back a line that cannot be read.
        Ok(text.iter().flat_map(|text| text.lines()).filter_map(stretch).collect())
    }

    /// Call this only when the audio is gone.
    pub(crate) fn note_erased(&self, id: FileId, all: &[Stretch]) -> io::Result<()> {
        let path = self.path(id).with_extension("erased");
        let text: String =
            all.iter().map(|Stretch { from, to }| format!("{} {}\n", from.0, to.0)).collect();
        // The erasure of a caller and the sweep may both come here, and would take each other's unfinished note away.
        static NOTING: Mutex<()> = Mutex::new(());
        let _turn = NOTING.lock();
        let mut file = create(&path.with_extension("noting"))?;
        file.write_all(text.as_bytes())?;
        file.sync_data()?;
        fs::rename(path.with_extension("noting"), &path)?;
        sync_parent(&path)
    }

    /// Removes the audio, and leaves a note that keeps it from coming back.
    pub(crate) fn erase(&self, id: FileId) -> io::Result<()> {
        self.remove_audio(id)?;
        self.note_erased(id, &[Stretch::WHOLE])
    }

    pub(crate) fn remove_audio(&self, id: FileId) -> io::Result<()> {
        let path = self.path(id);
        // An interrupted erasure of a stretch leaves the second one.
        for path in [path.clone(), path.with_extension("new")] {
            let Some(file) = if_present(OpenOptions::new().write(true).open(&path))? else {
                continue;
            };
            // A backup shares the files of voicemail.
            if id.kind == Kind::Call {
                shred(&file)?;
            }
            if_present(fs::remove_file(&path))?;
            sync_parent(&path)?;
        }
        Ok(())
    }

    /// Removes all that is left of a recording that has expired.
    pub(crate) fn forget(&self, id: FileId) -> io::Result<()> {
        self.remove_audio(id)?;
        if_present(fs::remove_file(self.path(id).with_extension("erased"))).map(drop)
    }

    /// Puts the voicemail into a backup.
    pub(crate) fn back_up(&self, backup: &Path) -> io::Result<()> {
        let name = Kind::Voicemail.word();
        link_all(&self.0.join(name), &backup.join(NAME).join(name))
    }

    /// Takes over the files of a backup, or of a former data directory. Those that are here already stay.
    ///
    /// # Errors
    /// When a file cannot be read or written.
    pub fn take_from(&self, directory: &Path) -> io::Result<()> {
        link_all(&directory.join(NAME), &self.0)
    }
}

fn names<T: Ord>(folder: &Path, read: impl Fn(&str) -> Option<T>) -> io::Result<BTreeSet<T>> {
    let mut found = BTreeSet::new();
    for entry in if_present(fs::read_dir(folder))?.into_iter().flatten() {
        found.extend(entry?.file_name().to_str().and_then(&read));
    }
    Ok(found)
}

/// Links each file, or copies it to another file system.
fn link_all(from: &Path, to: &Path) -> io::Result<()> {
    let Some(entries) = if_present(fs::read_dir(from))? else { return Ok(()) };
    create_folder(to)?;
    for entry in entries {
        let entry = entry?;
        let (source, target) = (entry.path(), to.join(entry.file_name()));
        if entry.file_type()?.is_dir() {
            link_all(&source, &target)?;
        } else if !target.exists()
            && fs::hard_link(&source, &target).is_err()
            && if_present(fs::copy(&source, &target))?.is_some()
        {
            File::open(&target)?.sync_all()?;
        }
    }
    File::open(to)?.sync_all()
}
