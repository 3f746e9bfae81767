//! Documents say what the code has: settings, tests, formats, and pages that exist.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use super::{files, root};

const SETTINGS: &str = "docs/operating/configuration.md";
const LIMITS: &str = "docs/limits.md";

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap()
}

/// The second-level sections of a document: title and text.
fn sections(text: &str) -> Vec<(&str, &str)> {
    text.split("\n## ").skip(1).map(|part| part.split_once('\n').unwrap_or((part, ""))).collect()
}

/// The code in the first cell of a table's row.
fn first_cell(line: &str) -> Option<&str> {
    Some(line.strip_prefix('|')?.trim_start().strip_prefix('`')?.split_once('`')?.0)
}

// --- settings -------------------------------------------------------------------------------------

type Keys = BTreeSet<(String, String)>;

/// Tables and keys that the settings' page describes.
fn described(page: &str) -> Keys {
    let mut keys = Keys::new();
    for (title, text) in sections(page) {
        if let Some(table) = title.strip_prefix('[').and_then(|title| title.strip_suffix(']')) {
            let named = text.lines().filter_map(first_cell);
            keys.extend(named.map(|key| (table.to_owned(), key.to_owned())));
        }
    }
    keys
}

// Goal: every key of the settings is described in the section of its table, and nothing else is; a key
// in the wrong section would be found.
#[test]
fn settings_are_described() {
    let known: Keys = tandem_node::node_config::TABLES
        .iter()
        .flat_map(|(table, keys)| keys.iter().map(|key| ((*table).to_owned(), (*key).to_owned())))
        .collect();
    let page = read(SETTINGS);
    assert_eq!(described(&page), known);
    assert_ne!(described(&page.replace("`lease_ms`", "`leese_ms`")), known);
    assert_ne!(described(&page.replace("\n## [api]", "\n## [cluster]")), known);
}

// Goal: the example of a node's settings is accepted as it stands in the page, and so is the relay's.
#[test]
fn examples_of_settings_are_accepted() {
    let page = read(SETTINGS);
    let example = |title: &str| {
        let (_, text) = *sections(&page).iter().find(|(found, _)| *found == title).unwrap();
        text.split("```toml\n").nth(1).unwrap().split("```").next().unwrap().to_owned()
    };
    tandem_node::node_config::parse(&example("Example: a node with its relay")).unwrap();
    tandem_media_relay::config::parse(&example("Example: a relay on its own")).unwrap();
}

// --- invariants -----------------------------------------------------------------------------------

/// Names of functions in a page's code spans: `name_of_it`, or `folder::name_of_it`.
fn functions(page: &str) -> BTreeSet<&str> {
    let in_name = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    page.split('`')
        .skip(1)
        .step_by(2)
        .filter_map(|span| span.rsplit("::").next())
        .filter(|name| name.contains('_') && !name.ends_with("_tests"))
        .filter(|name| name.chars().all(|letter| in_name(letter) || letter == '_'))
        .collect()
}

// Goal: the tests and functions that the page of the invariants names exist.
#[test]
fn tests_of_the_invariants_exist() {
    let page = read("docs/invariants.md");
    let named = functions(&page);
    assert!(named.len() > 40, "{named:?}");
    let code: Vec<String> =
        files("rs").iter().map(|path| fs::read_to_string(path).unwrap()).collect();
    let after_fn = code.iter().flat_map(|text| text.split("fn ").skip(1));
    let defined: BTreeSet<&str> = after_fn.filter_map(|it| it.split(['(', '<']).next()).collect();
    for name in named {
        assert!(defined.contains(name), "docs/invariants.md names {name}, which does not exist");
    }
    let planted = "`a::b_c` `D_E` `f.rs` x_y `live` `g_h`: `w/v.rs::i_j`";
    assert_eq!(functions(planted), BTreeSet::from(["b_c", "g_h", "i_j"]));
}

// --- released formats -----------------------------------------------------------------------------

// Goal: the table of released formats has each folder of samples with the commit that wrote it, and nothing else.
#[test]
fn released_formats_are_listed() {
    let page = read("docs/changing-later.md");
    let (_, section) = *sections(&page).iter().find(|it| it.0 == "Released formats").unwrap();
    let listed = section
        .lines()
        .filter(|line| line.contains("`tests/released/"))
        .filter(|line| line.starts_with('|'));
    let mut listed: Vec<&str> = listed.collect();
    listed.sort_unstable();
    let mut there: Vec<String> = fs::read_dir(root().join("tests/released"))
        .unwrap()
        .map(|folder| {
            let folder = folder.unwrap().file_name().into_string().unwrap();
            let commit = read(&format!("tests/released/{folder}/commit"));
            format!("| {folder} | `{}` | `tests/released/{folder}` |", &commit[..7])
        })
        .collect();
    there.sort_unstable();
    assert!(!there.is_empty());
    assert_eq!(listed, there);
}

// --- paths ----------------------------------------------------------------------------------------

/// Paths of documents that a text mentions, with the folder of that name.
fn mentioned(text: &str) -> BTreeSet<String> {
    let in_path = |letter: char| letter.is_ascii_alphanumeric() || "-_./".contains(letter);
    text.match_indices("docs/")
        .filter(|(at, _)| !text[..*at].ends_with(in_path))
        .filter_map(|(at, _)| {
            let path = text[at..].split(|letter| !in_path(letter)).next()?;
            let path = path.trim_end_matches(['.', '/']);
            path.ends_with(".md").then(|| path.to_owned())
        })
        .collect()
}

/// Targets of a document's links that are files.
fn linked(text: &str) -> BTreeSet<String> {
    text.split("](")
        .skip(1)
        .filter_map(|rest| rest.split_once(')'))
        .map(|(target, _)| target.split('#').next().unwrap_or_default())
        .filter(|target| !target.is_empty() && !target.contains(':'))
        .map(str::to_owned)
        .collect()
}

// Goal: a document that code, settings or another document names is there.
#[test]
fn mentioned_documents_exist() {
    let mut found = BTreeSet::new();
    for path in ["rs", "toml", "md", "service"].into_iter().flat_map(files) {
        for document in mentioned(&fs::read_to_string(&path).unwrap()) {
            assert!(root().join(&document).is_file(), "{} names {document}", path.display());
            found.insert(document);
        }
    }
    for document in [SETTINGS, LIMITS] {
        assert!(found.contains(document), "{document} is named nowhere: nothing was read");
    }
    let planted = ["doc", "s/a.md, `doc", "s/b/c-d.md`. x/doc", "s/e.md doc", "s/adr/"].concat();
    let expected = [["doc", "s/a.md"].concat(), ["doc", "s/b/c-d.md"].concat()];
    assert_eq!(mentioned(&planted), BTreeSet::from(expected));
}

// Goal: links between documents lead somewhere.
#[test]
fn links_lead_somewhere() {
    let mut count = 0;
    for path in files("md") {
        let beside = path.parent().unwrap_or(Path::new(""));
        for target in linked(&fs::read_to_string(&path).unwrap()) {
            assert!(beside.join(&target).exists(), "{} links to {target}", path.display());
            count += 1;
        }
    }
    assert!(count > 20, "{count} links were read");
    let planted = "[a](b/c.md#d) [e](https://f.example/g.md) [h](#i) [j](k.md)";
    assert_eq!(linked(planted), BTreeSet::from(["b/c.md".to_owned(), "k.md".to_owned()]));
}

// Goal: every document can be reached from the list of documents.
#[test]
fn documents_are_listed() {
    let docs = root().join("docs");
    let mut reached = BTreeSet::from([docs.join("README.md")]);
    let mut open: Vec<PathBuf> = reached.iter().cloned().collect();
    while let Some(page) = open.pop() {
        for target in linked(&fs::read_to_string(&page).unwrap()) {
            let target = page.parent().unwrap().join(target).canonicalize().unwrap();
            let page = target.extension().is_some_and(|ending| ending == "md");
            if page && reached.insert(target.clone()) {
                open.push(target);
            }
        }
    }
    for page in files("md").into_iter().filter(|page| page.starts_with(&docs)) {
        assert!(reached.contains(&page), "{} is linked nowhere", page.display());
    }
}
