//! The source files and headings that the manual points to exist.

use std::{fs, path::PathBuf};

use super::{files, root};

fn pages() -> Vec<(PathBuf, String)> {
    let pages = files("md").into_iter().filter(|path| path.starts_with(root().join("docs")));
    pages.map(|path| (path.clone(), fs::read_to_string(path).unwrap())).collect()
}

/// The code spans that begin with a folder of the repository, such as `node/src/exit.rs`.
fn source_paths(text: &str) -> Vec<&str> {
    let is_path = |span: &&str| {
        let first = span.split_once('/').map_or("", |(first, _)| first);
        !["", ".", "..", "target"].contains(&first) && root().join(first).is_dir()
    };
    text.lines().flat_map(|line| line.split('`').skip(1).step_by(2)).filter(is_path).collect()
}

// Goal: every source file and folder that the manual names exists.
#[test]
fn source_paths_exist() {
    let (mut count, mut missing) = (0, Vec::new());
    for (page, text) in pages() {
        for path in source_paths(&text) {
            count += 1;
            if !root().join(path).exists() {
                missing.push(format!("{}: {path}", page.display()));
            }
        }
    }
    assert_eq!(missing, [""; 0]);
    assert!(count > 50, "{count} paths were read");
    assert_eq!(source_paths("`node/a.rs` node/b.rs `/etc/c` `RTP/SAVP` `node`"), ["node/a.rs"]);
}

/// The anchors that GitHub gives the headings of a page.
fn anchors(text: &str) -> Vec<String> {
    let anchor = |title: &str| {
        let kept =
            title.trim().replace(|it: char| !it.is_alphanumeric() && !"-_ ".contains(it), "");
        kept.to_lowercase().replace(' ', "-")
    };
    let headings = text.lines().filter(|line| line.starts_with('#'));
    headings.map(|line| anchor(line.trim_start_matches('#'))).collect()
}

// Goal: a link to a heading finds that heading.
#[test]
fn linked_headings_exist() {
    let (mut count, mut missing) = (0, Vec::new());
    for (page, text) in pages() {
        let targets = text.split("](").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
        for target in targets.filter(|target| !target.contains(':')) {
            let Some((file, anchor)) = target.split_once('#') else { continue };
            let linked = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            count += 1;
            if !anchors(&fs::read_to_string(linked).unwrap()).iter().any(|it| it == anchor) {
                missing.push(format!("{}: {target}", page.display()));
            }
        }
    }
    assert_eq!(missing, [""; 0]);
    assert!(count > 10, "{count} links were read");
    assert_eq!(anchors("a\n## 4. Join: `x_y`, z\n"), ["4-join-x_y-z"]);
}

/// The titles in a source text that stand as `"Title" in the manual`.
fn titles_named(source: &str) -> Vec<String> {
    // A string may go on in the next line, and a comment too.
    let joined = source.replace("\\\n", "").replace("\\\"", "\"").replace("///", "");
    let joined = joined.split_whitespace().collect::<Vec<_>>().join(" ");
    let ends = joined.match_indices("\" in the manual");
    ends.filter_map(|(end, _)| Some(joined[..end].rsplit_once('"')?.1.to_owned())).collect()
}

// Goal: a message or a help page that sends its reader to the manual names a heading that exists.
#[test]
fn titles_in_messages_exist() {
    let manual: String = pages().into_iter().map(|(_, text)| text).collect();
    let headings = manual.lines().filter(|line| line.starts_with('#'));
    let headings: Vec<&str> = headings.map(|line| line.trim_start_matches(['#', ' '])).collect();
    let sources = files("rs").into_iter().filter(|path| !path.starts_with(root().join("tests")));
    let mut titles: Vec<String> =
        sources.flat_map(|path| titles_named(&fs::read_to_string(path).unwrap())).collect();
    assert!(titles.len() > 10, "{} titles were read", titles.len());
    titles.retain(|title| !headings.contains(&title.as_str()));
    assert_eq!(titles, [""; 0]);
}
