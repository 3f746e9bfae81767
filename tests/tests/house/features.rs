//! The test run compiles each package once, because all its builds have the same features.

use std::{collections::BTreeSet, process::Command};

use super::root;

/// Every library from a registry with its features, and the store, as cargo resolves them for a selection.
fn resolved(selection: &str) -> BTreeSet<String> {
    let mut tree = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    tree.args(["tree", "--offline", "--prefix", "none", "--format", "{p} {f}", selection]);
    let output = tree.current_dir(root()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    let is_compared = |line: &&str| !line.contains(" (/") || line.starts_with("tandem-raft-store ");
    let lines = text.lines().filter(|line| !line.is_empty()).filter(is_compared);
    lines.map(|line| line.trim_end_matches("(*)").trim_end().to_owned()).collect()
}

// Goal: `tests/features` alone brings the features of the whole workspace, and the product's programs alone do not
// get the store's fault hooks.
#[test]
fn one_package_brings_all_features() {
    let (all, brought) = (resolved("--workspace"), resolved("--package=tandem-features"));
    let missing: Vec<_> = all.difference(&brought).collect();
    assert!(missing.is_empty(), "add what needs these to tests/features/Cargo.toml: {missing:#?}");
    let has_hooks =
        |line: &String| line.starts_with("tandem-raft-store ") && line.ends_with("faults");
    assert!(brought.iter().any(has_hooks));
    assert!(!resolved("--package=tandem-cli").iter().any(has_hooks));
}
