//! Reads which module of a crate refers to which, from the text of its sources.

use std::collections::{BTreeMap, BTreeSet};

/// The names from the crate's root down; the root itself is empty.
pub(crate) type Path = Vec<String>;
/// For each module, the other modules that it refers to.
pub(crate) type Graph = BTreeMap<Path, BTreeSet<Path>>;

/// Re-exports that are followed in a row. `use anyhow::anyhow` would never end.
const HOPS_MAX: u32 = 8;

#[derive(Default)]
struct Module {
    /// Every path in its code, as written.
    paths: Vec<Path>,
    /// The names that its `use` declarations define.
    names: BTreeMap<String, Path>,
}

type Modules = BTreeMap<Path, Module>;

/// Follows `mod` declarations from `lib.rs`; `files` has the texts by their path below `src`. A reference counts for the
/// module that defines the item, whatever re-exports lie between. Code under `#[cfg(test)]` is left out.
pub(crate) fn graph(files: &BTreeMap<String, String>) -> Graph {
    let mut modules = Modules::new();
    read(files, &Path::new(), &tokens(&files["lib.rs"]), &mut modules);
    let targets = |(name, module): (&Path, &Module)| {
        let targets = module.paths.iter().filter_map(|path| resolve(&modules, name, path, 0));
        (name.clone(), targets.filter(|target| target != name).collect())
    };
    modules.iter().map(targets).collect()
}

/// The full path of each name that a file without submodules imports.
pub(crate) fn names(text: &str) -> BTreeMap<String, Path> {
    let mut modules = Modules::new();
    read(&BTreeMap::new(), &Path::new(), &tokens(text), &mut modules);
    modules.remove(&Path::new()).unwrap().names
}

fn read<'a>(
    files: &BTreeMap<String, String>,
    name: &Path,
    mut rest: &'a [&'a str],
    modules: &mut Modules,
) {
    let mut module = Module::default();
    loop {
        rest = match rest {
            [] => break,
            ["#", "[", "cfg", "(", "test", ")", "]", item @ ..] => &item[item_length(item)..],
            ["pub", "(", "in", after @ ..] => {
                &after[after.iter().position(|token| *token == ")").unwrap()..]
            }
            ["mod", child, ";", after @ ..] => {
                let child = join(name, child);
                let stem = child.join("/");
                let text =
                    files.get(&format!("{stem}.rs")).or(files.get(&format!("{stem}/mod.rs")));
                let text = text.unwrap_or_else(|| panic!("the module {stem} has no file"));
                read(files, &child, &tokens(text), modules);
                after
            }
            ["mod", child, "{", ..] => {
                let (item, after) = rest.split_at(item_length(rest));
                read(files, &join(name, child), &item[3..], modules);
                after
            }
            ["use", tree @ ..] => {
                let mut leaves = Vec::new();
                let after = read_tree(tree, Path::new(), &mut leaves);
                module.paths.extend(leaves.iter().map(|(_, path)| path.clone()));
                module.names.extend(leaves);
                after
            }
            [first, "::", ..] if is_name(first) => {
                let mut leaves = Vec::new();
                let after = read_tree(rest, Path::new(), &mut leaves);
                module.paths.extend(leaves.into_iter().map(|(_, path)| path));
                after
            }
            [_, after @ ..] => after,
        };
    }
    modules.insert(name.clone(), module);
}

/// Reads a path such as `a::{self, b::C as D}` into the name and the full path of each leaf; returns what follows.
fn read_tree<'a>(
    mut rest: &'a [&'a str],
    mut path: Path,
    leaves: &mut Vec<(String, Path)>,
) -> &'a [&'a str] {
    loop {
        match rest {
            ["{", inner @ ..] => {
                rest = inner;
                while rest[0] != "}" {
                    rest = read_tree(rest, path.clone(), leaves);
                    rest = rest.strip_prefix(&[","]).unwrap_or(rest);
                }
                return &rest[1..];
            }
            // Another crate, by its absolute path.
            ["::", after @ ..] => (path, rest) = (vec!["::".to_owned()], after),
            [name, after @ ..] if is_name(name) || *name == "*" => {
                if *name != "*" && (*name != "self" || path.is_empty()) {
                    path.push((*name).to_owned());
                }
                rest = after;
                let ["::", after @ ..] = rest else { break };
                rest = after;
            }
            _ => break,
        }
    }
    if let ["as", alias, after @ ..] = rest
        && is_name(alias)
    {
        leaves.push(((*alias).to_owned(), path));
        return after;
    }
    leaves.extend(path.last().cloned().map(|name| (name, path)));
    rest
}

/// The module that defines what `path` names, seen from the module `from`; `None` for other crates and local names.
fn resolve(modules: &Modules, from: &Path, path: &[String], hops: u32) -> Option<Path> {
    let mut at = from.clone();
    for (index, name) in path.iter().enumerate() {
        match name.as_str() {
            "crate" => at.clear(),
            "super" => drop(at.pop()),
            "self" => {}
            _ if modules.contains_key(&join(&at, name)) => at.push(name.clone()),
            _ => {
                let Some(imported) = modules[&at].names.get(name).filter(|_| hops < HOPS_MAX)
                else {
                    return (index > 0).then_some(at);
                };
                return resolve(modules, &at, &[imported, &path[index + 1..]].concat(), hops + 1);
            }
        }
    }
    Some(at)
}

/// The number of tokens up to the `;` or the closing brace that ends an item, or the `,` that ends a field.
fn item_length(tokens: &[&str]) -> usize {
    let mut depth = 0;
    let end = tokens.iter().position(|token| {
        match *token {
            "{" | "(" | "[" => depth += 1,
            "}" | ")" | "]" => depth -= 1,
            _ => {}
        }
        depth <= 0 && matches!(*token, ";" | "}" | ",")
    });
    end.map_or(tokens.len(), |end| end + 1)
}

/// Names, `::` and single signs, without comments and literals.
pub(crate) fn tokens(mut text: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    while let Some(first) = text.chars().next() {
        if let Some(length) = comment_or_literal(text) {
            text = &text[length..];
            continue;
        }
        let length = match text.find(|c| !is_in_name(c)).unwrap_or(text.len()) {
            0 if text.starts_with("::") => 2,
            0 => first.len_utf8(),
            name => name,
        };
        tokens.extend((!first.is_whitespace()).then_some(&text[..length]));
        text = &text[length..];
    }
    tokens
}

/// The length of the comment, string or character that `text` begins with.
fn comment_or_literal(text: &str) -> Option<usize> {
    let through = |from: usize, end: &str| Some(from + text[from..].find(end)? + end.len());
    if let Some(raw) = text.strip_prefix('r').or(text.strip_prefix("br")) {
        let body = raw.trim_start_matches('#');
        let end = format!("\"{}", &raw[..raw.len() - body.len()]);
        return through(text.len() - body.strip_prefix('"')?.len(), &end);
    }
    let mut chars = text.chars();
    match (chars.next()?, chars.next()?, chars.next()) {
        ('/', '/', _) => through(2, "\n").or(Some(text.len())),
        ('/', '*', _) => through(2, "*/"),
        ('\'', '\\', _) => through(3, "'"),
        ('\'', c, Some('\'')) => Some(c.len_utf8() + 2),
        ('"', ..) => {
            let mut escaped = false;
            let end = text[1..].find(|c| {
                let ends = c == '"' && !escaped;
                escaped = c == '\\' && !escaped;
                ends
            });
            Some(end? + 2)
        }
        _ => None,
    }
}

fn is_in_name(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

fn is_name(token: &str) -> bool {
    token.starts_with(is_in_name)
}

fn join(parent: &Path, child: &str) -> Path {
    parent.iter().cloned().chain([child.to_owned()]).collect()
}
