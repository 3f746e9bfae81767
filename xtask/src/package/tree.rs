//! A folder that is filled as a host or an image shall have it, with modes that no umask decides.

use std::{
    env, fs, io,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::{self, Command},
};

use crate::run::{self, Failure};

/// Mode of what is read.
pub(super) const DATA: u32 = 0o644;
/// Mode of what is run, and of folders.
pub(super) const PROGRAM: u32 = 0o755;

/// See the module. Paths in it are written as on the host, with or without the first slash.
pub(super) struct Tree(PathBuf);

impl Tree {
    pub(super) fn at(folder: &Path) -> Self {
        Self(folder.to_owned())
    }

    pub(super) fn path(&self, path: &str) -> PathBuf {
        self.0.join(path.trim_start_matches('/'))
    }

    /// Makes a folder, and those above it.
    pub(super) fn folder(&self, path: &str) -> Result<PathBuf, Failure> {
        let folder = self.path(path);
        fs::create_dir_all(&folder).map_err(at(&folder))?;
        for made in folder.ancestors().take_while(|made| made.starts_with(&self.0)) {
            set_mode(made, PROGRAM)?;
        }
        Ok(folder)
    }

    pub(super) fn write(
        &self,
        path: &str,
        content: impl AsRef<[u8]>,
        mode: u32,
    ) -> Result<(), Failure> {
        self.folder(path.rsplit_once('/').map_or("", |(folder, _)| folder))?;
        let file = self.path(path);
        fs::write(&file, content).map_err(at(&file))?;
        set_mode(&file, mode)
    }

    pub(super) fn copy(&self, from: &Path, path: &str, mode: u32) -> Result<(), Failure> {
        self.write(path, fs::read(from).map_err(at(from))?, mode)
    }

    /// Copies all that is in a folder, as data.
    pub(super) fn copy_all(&self, from: &Path, path: &str) -> Result<(), Failure> {
        for file in files(from)? {
            self.copy(&from.join(&file), &format!("{path}/{file}"), DATA)?;
        }
        Ok(())
    }

    /// Writes `path` with `.gz` behind it; the same text gives the same bytes.
    pub(super) fn write_packed(&self, path: &str, text: &str) -> Result<(), Failure> {
        self.write(path, text, DATA)?;
        run::check(Command::new("gzip").args(["--best", "--no-name"]).arg(self.path(path)))
    }
}

/// Does some work in an empty folder, which is gone afterwards.
pub(super) fn with_scratch(work: impl FnOnce(&Path) -> Result<(), Failure>) -> Result<(), Failure> {
    let folder = env::temp_dir().join(format!("tandem-package-{}", process::id()));
    // Fails where something is there already: that is not ours.
    fs::create_dir(&folder).map_err(at(&folder))?;
    let done = work(&folder);
    done.and(fs::remove_dir_all(&folder).map_err(at(&folder)))
}

/// The files in and below a folder, as paths from there, sorted.
pub(super) fn files(folder: &Path) -> Result<Vec<String>, Failure> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).map_err(at(folder))? {
        let entry = entry.map_err(at(folder))?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if entry.file_type().map_err(at(folder))?.is_dir() {
            found.extend(files(&entry.path())?.iter().map(|file| format!("{name}/{file}")));
        } else {
            found.push(name);
        }
    }
    found.sort();
    Ok(found)
}

pub(super) fn read(file: &Path) -> Result<String, Failure> {
    fs::read_to_string(file).map_err(at(file))
}

/// Says where something failed.
pub(super) fn at(path: &Path) -> impl Fn(io::Error) -> Failure {
    move |error| Failure::new(format!("{}: {error}", path.display()))
}

fn set_mode(path: &Path, mode: u32) -> Result<(), Failure> {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).map_err(at(path))
}
