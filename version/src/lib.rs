//! The text that both programs print for `--version`: the release and the commit, such as `0.3.0 (850f7c0e)`.
//!
//! This is a macro and not a build script, because cargo compiles a whole package again whenever its build script has
//! run. The macro makes only the `main.rs` that calls it depend on git's files, so a commit rebuilds nothing else.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use proc_macro::TokenStream;

/// `git archive` replaces the placeholder in this file with the commit, as `.gitattributes` tells it.
const ARCHIVED: &str = include_str!("../commit");
const DIGITS: usize = 8;

/// Expands to the calling package's version and the commit, as a `&'static str`.
#[proc_macro]
pub fn version(_: TokenStream) -> TokenStream {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    // The compiler tells cargo about included files. The unused constants leave nothing in the program.
    let include = |file: &PathBuf| format!("const _: &[u8] = include_bytes!({file:?});");
    let includes: String = files_that_move(&root).iter().map(include).collect();
    let commit = commit(&root, ARCHIVED);
    let code = format!(r#"{{ {includes} concat!(env!("CARGO_PKG_VERSION"), " ({commit})") }}"#);
    code.parse().expect("the code above is valid")
}

/// The commit of the sources in this folder, whose file `commit` has this text.
fn commit(root: &Path, archived: &str) -> String {
    let is_archive = !archived.starts_with('$');
    let hash =
        if is_archive { Some(archived.to_owned()) } else { git(root, &["rev-parse", "HEAD"]) };
    hash.as_deref().and_then(|hash| hash.get(..DIGITS)).unwrap_or("unknown commit").to_owned()
}

/// Files of git, of which at least one changes whenever another commit is checked out or made.
fn files_that_move(root: &Path) -> Vec<PathBuf> {
    let branch = git(root, &["symbolic-ref", "HEAD"]);
    let names = ["HEAD", "logs/HEAD", "reftable/tables.list"].into_iter().chain(branch.as_deref());
    let paths = names.filter_map(|name| git(root, &["rev-parse", "--git-path", name]));
    paths.map(PathBuf::from).filter(|path| path.is_file()).collect()
}

/// What git prints; `None` if it is not installed, or the folder is no clone or worktree.
fn git(root: &Path, arguments: &[&str]) -> Option<String> {
    let mut git = Command::new("git");
    // Otherwise git would look for a repository in the folders above, and that one belongs to somebody else.
    git.arg("--git-dir").arg(root.join(".git"));
    let output = git.args(arguments).output().ok()?;
    let printed = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| printed.trim().to_owned())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::fs;

    use super::*;

    const PLACEHOLDER: &str = "$Format:%H$\n";

    fn run(folder: &Path, words: &str) -> String {
        let mut git = Command::new("git");
        git.args(["-c", "user.name=test", "-c", "user.email=test@example.org"]);
        let output = git.args(words.split(' ')).current_dir(folder).output().unwrap();
        assert!(output.status.success(), "{words}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Makes a commit, and returns the beginning of its hash.
    fn new_commit(folder: &Path) -> String {
        run(folder, "commit --allow-empty --no-gpg-sign --message=next");
        run(folder, "rev-parse HEAD")[..DIGITS].to_owned()
    }

    // Goal: a clone and a worktree each name their own commit, and the next commit changes a file that cargo watches,
    // also when git has packed its branches.
    #[test]
    fn clones_and_worktrees_name_their_commit() {
        let folder = tempfile::tempdir().unwrap();
        let (clone, worktree) = (folder.path().join("clone"), folder.path().join("worktree"));
        run(folder.path(), "init clone");
        new_commit(&clone);
        run(&clone, "worktree add ../worktree");
        for root in [&clone, &worktree] {
            run(root, "pack-refs --all");
            let files = files_that_move(root);
            let read = || files.iter().map(|file| fs::read(file).unwrap()).collect::<Vec<_>>();
            let before = read();
            let made = new_commit(root);
            assert_eq!(commit(root, PLACEHOLDER), made);
            assert_ne!(read(), before);
        }
    }

    // Goal: sources that lie inside another repository never get that one's commit.
    #[test]
    fn sources_without_git_name_the_archived_commit_or_none() {
        let other = tempfile::tempdir().unwrap();
        run(other.path(), "init");
        new_commit(other.path());
        let root = other.path().join("tandem");
        fs::create_dir(&root).unwrap();
        assert_eq!(commit(&root, "850f7c0e0123456789\n"), "850f7c0e");
        assert_eq!(commit(&root, PLACEHOLDER), "unknown commit");
        assert_eq!(files_that_move(&root), [] as [PathBuf; 0]);
    }
}
