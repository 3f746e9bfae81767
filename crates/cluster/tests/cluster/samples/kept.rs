//! The files in which the samples are kept.

use std::{collections::BTreeMap, fmt::Write, fs, path::PathBuf};

/// Named samples in hexadecimal, one per line.
pub(super) struct Samples {
    file: PathBuf,
    pub(super) kept: BTreeMap<String, Vec<u8>>,
}

impl Samples {
    pub(super) fn read(file: &str) -> Self {
        let file = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("samples").join(file);
        let text = fs::read_to_string(&file).unwrap_or_default();
        let line = |line: &str| {
            let (name, hex) = line.split_once(' ').unwrap();
            (name.to_owned(), unhex(hex))
        };
        let kept = text.lines().map(line).collect();
        Self { file, kept }
    }

    /// Those of the file that has this sample. A new one goes into the last.
    pub(super) fn with(name: &str, files: &[&str]) -> Self {
        let has_it = |file: &&&str| Self::read(file).kept.contains_key(name);
        Self::read(files.iter().find(has_it).or(files.last()).unwrap())
    }

    /// The kept bytes of a sample; new samples are written when asked for.
    pub(super) fn expect(&mut self, name: &str, now: &[u8]) -> Vec<u8> {
        if !self.kept.contains_key(name) {
            let write = std::env::var_os("TANDEM_WRITE_SAMPLES").is_some();
            assert!(write, "no sample of {name} is kept; TANDEM_WRITE_SAMPLES=1 writes it");
            self.kept.insert(name.to_owned(), now.to_vec());
            let mut text = String::new();
            for (name, bytes) in &self.kept {
                writeln!(text, "{name} {}", hex(bytes)).unwrap();
            }
            fs::create_dir_all(self.file.parent().unwrap()).unwrap();
            fs::write(&self.file, text).unwrap();
        }
        self.kept[name].clone()
    }
}

pub(super) fn hex(bytes: &[u8]) -> String {
    hex::encode(bytes)
}

pub(super) fn unhex(text: &str) -> Vec<u8> {
    hex::decode(text).unwrap()
}
