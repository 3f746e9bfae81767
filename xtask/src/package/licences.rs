//! The notices that the licences of a program's libraries ask to be handed on with it.

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs,
    path::{Path, PathBuf},
};

use super::tree::{at, files};
use crate::{
    root,
    run::{self, Failure},
};

/// How files with such notices begin, in capitals.
const NOTICES: [&str; 5] = ["LICENSE", "LICENCE", "COPYING", "COPYRIGHT", "NOTICE"];
const CONSOLE: [(&str, &str); 2] = [("htm", "Apache-2.0"), ("preact", "MIT")];

/// The libraries that are compiled into these crates, each with its licence, and then every notice once.
pub(super) fn of(crates: &[&str]) -> Result<String, Failure> {
    let platform = format!("{}-unknown-linux-gnu", env::consts::ARCH);
    let mut tree = vec!["tree", "--edges", "normal,no-proc-macro", "--target", &platform];
    tree.extend(["--prefix", "none", "--format", "{p}|{l}|"]);
    tree.extend(crates.iter().flat_map(|name| ["--package", name]));
    let tree = ask_cargo(&tree)?;
    let sources =
        ask_cargo(&["metadata", "--format-version", "1", "--filter-platform", &platform])?;

    let mut text = "Libraries that are compiled into this program\n\n".to_owned();
    let mut notices = BTreeMap::<String, Vec<String>>::new();
    for (library, licence) in libraries(&tree) {
        let licence = if licence.is_empty() { "see its notice" } else { licence };
        text.push_str(&format!("{library}: {licence}\n"));
        let folder = folder(&sources, &library)?;
        for file in files(&folder)?.iter().filter(|file| is_notice(file)) {
            let path = folder.join(file);
            let notice = fs::read(&path).map_err(at(&path))?;
            let notice = String::from_utf8_lossy(&notice).trim_end().to_owned();
            notices.entry(notice).or_default().push(format!("{library}/{file}"));
        }
    }
    // A node also serves the console's libraries.
    for (library, licence) in CONSOLE.iter().filter(|_| crates.contains(&"tandem-cli")) {
        text.push_str(&format!("{library}: {licence}\n"));
        let path = root().join(format!("console/web/vendor/LICENSE-{library}"));
        let notice = fs::read_to_string(&path).map_err(at(&path))?.trim_end().to_owned();
        notices.entry(notice).or_default().push(format!("{library}/LICENSE"));
    }
    for (notice, files) in notices {
        text.push_str(&format!("\n\n==== {}\n\n{notice}\n", files.join("\n==== ")));
    }
    Ok(text)
}

fn ask_cargo(words: &[&str]) -> Result<String, Failure> {
    let mut cargo = run::cargo_in(&root(), &run::target_dir()?)?;
    run::output(cargo.args(words).args(["--quiet", "--locked"]))
}

/// Name with version, and licence, of what `cargo tree` lists. Ours have a path behind the version.
fn libraries(tree: &str) -> BTreeSet<(String, &str)> {
    let listed = tree.lines().filter_map(|line| {
        let mut cells = line.split('|');
        let (name, version) = cells.next()?.split_once(" v")?;
        let licence = cells.next()?;
        (!version.contains(' ')).then(|| (format!("{name}-{version}"), licence))
    });
    listed.collect()
}

/// Where a library's sources are. Paths are strings of their own in cargo's metadata.
fn folder(metadata: &str, library: &str) -> Result<PathBuf, Failure> {
    let mut folders = metadata.split('"').filter_map(|path| path.strip_suffix("/Cargo.toml"));
    let found = folders.find(|folder| Path::new(folder).ends_with(library));
    found
        .map(PathBuf::from)
        .ok_or_else(|| Failure::new(format!("cargo names no sources of {library}")))
}

fn is_notice(file: &str) -> bool {
    let name = file.rsplit('/').next().unwrap_or(file).to_uppercase();
    NOTICES.iter().any(|notice| name.starts_with(notice)) && !name.ends_with(".RS")
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: each library of others is listed once, and none of ours.
    #[test]
    fn libraries_of_others_are_listed() {
        let tree = "tandem-node v0.1.0 (/a v/node)|Apache-2.0|\nb v1.0.0+2|MIT|\n\nb v1.0.0+2|MIT| (*)\nc v2.0.0||";
        let expected = [("b-1.0.0+2".to_owned(), "MIT"), ("c-2.0.0".to_owned(), "")];
        assert_eq!(libraries(tree), BTreeSet::from(expected));
        assert!(is_notice("rocksdb/LICENSE.leveldb") && is_notice("license-mit"));
        assert!(!is_notice("src/license.rs") && !is_notice("licenses/a.c"));
    }
}
