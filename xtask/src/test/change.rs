//! The files that a change touches, and the packages and live tests that they belong to.

use std::{collections::BTreeSet, fs, path::Path};

use crate::{
    root,
    run::{self, Failure},
};

const LIVE_TESTS: &str = "tests/tests/live/";
/// These decide how every package is built or checked.
const OF_ALL_PACKAGES: &[&str] =
    &["Cargo.toml", "Cargo.lock", "clippy.toml", "crates/clippy.toml", "rust-toolchain.toml"];

/// Paths in the repository.
#[derive(Debug)]
pub(super) struct Change(pub(super) Vec<String>);

/// How much a change has to do with a test. The closest comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Closeness {
    /// The test's own file has changed.
    OwnFile,
    /// A changed file, or a folder above it, is named like a module of the test.
    SameTopic,
    Unrelated,
}

impl Change {
    /// What differs from a commit. Without one, it is the uncommitted work, or else the last commit.
    pub(super) fn since(commit: Option<&str>) -> Result<Self, Failure> {
        if let Some(commit) = commit {
            return Self::compared_with(commit).map_err(|failure| {
                Failure::usage(format!("--since needs a commit of this clone: {}", failure.message))
            });
        }
        if run::commit_count().is_none_or(|count| count < 2) {
            // There is no history, so anything may be new.
            return Ok(Self(["Cargo.toml", "console/", "crates/"].map(str::to_owned).into()));
        }
        let uncommitted = Self::compared_with("HEAD")?;
        if uncommitted.0.is_empty() { Self::compared_with("HEAD~") } else { Ok(uncommitted) }
    }

    fn compared_with(commit: &str) -> Result<Self, Failure> {
        let ask = |words: &[&str]| run::output(run::git().current_dir(root()).args(words));
        let paths = ask(&["diff", "-z", "--name-only", "--no-renames", commit, "--"])?
            + &ask(&["ls-files", "-z", "--others", "--exclude-standard"])?;
        Ok(Self(paths.split_terminator('\0').map(str::to_owned).collect()))
    }

    /// True if a path begins with one of these texts.
    pub(super) fn touches(&self, prefixes: &[&str]) -> bool {
        self.0.iter().any(|path| prefixes.iter().any(|prefix| path.starts_with(prefix)))
    }

    pub(super) fn touches_all_packages(&self) -> bool {
        self.touches(OF_ALL_PACKAGES)
    }

    pub(super) fn packages(&self) -> BTreeSet<String> {
        let package_of = |path: &String| Path::new(path).ancestors().find_map(package_in);
        self.0.iter().filter_map(package_of).collect()
    }

    /// For a live test such as `flows::kills::a_name`.
    pub(super) fn closeness_to(&self, test: &str) -> Closeness {
        let (modules, _) = test.rsplit_once("::").unwrap_or_default();
        let own = format!("{LIVE_TESTS}{}", modules.replace("::", "/"));
        if self.touches(&[&format!("{own}.rs"), &format!("{own}/mod.rs")]) {
            return Closeness::OwnFile;
        }
        let topics: Vec<&str> = modules.split("::").map(singular).collect();
        let mut words = self.0.iter().flat_map(|path| path.split(['/', '.']));
        if words.any(|word| topics.contains(&singular(word))) {
            return Closeness::SameTopic;
        }
        Closeness::Unrelated
    }
}

fn singular(word: &str) -> &str {
    word.trim_end_matches('s')
}

/// The name of the package whose manifest lies in this folder.
fn package_in(folder: &Path) -> Option<String> {
    let manifest = fs::read_to_string(root().join(folder).join("Cargo.toml")).ok()?;
    let (_, package) = manifest.split_once("[package]")?;
    let name = package.lines().find_map(|line| line.strip_prefix("name = "))?;
    Some(name.trim_matches('"').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(paths: &[&str]) -> Change {
        Change(paths.iter().map(|path| (*path).to_owned()).collect())
    }

    // Goal: a file belongs to the nearest package, also after it was deleted, and a page belongs to none.
    #[test]
    fn files_lead_to_their_packages() {
        let paths = ["node/cli/src/gone/a.rs", "console/web/a.css", "README.md", "node/Cargo.toml"];
        let packages = Vec::from_iter(change(&paths).packages());
        assert_eq!(packages, ["tandem-cli", "tandem-console", "tandem-node"]);
        assert!(!change(&paths).touches_all_packages());
        assert!(change(&["Cargo.lock"]).touches_all_packages());
    }

    // Goal: a live test is closest to its own file, and close to the code of its topic.
    #[test]
    fn live_tests_follow_their_topic() {
        for (path, expected) in [
            ("tests/tests/live/flows/kills.rs", Closeness::OwnFile),
            ("tests/tests/live/flows/visitor.rs", Closeness::SameTopic),
            ("crates/flow/src/walk.rs", Closeness::SameTopic),
            ("crates/routing/src/apply/overflow.rs", Closeness::Unrelated),
        ] {
            assert_eq!(change(&[path]).closeness_to("flows::kills::a_name"), expected, "{path}");
        }
    }
}
