//! Commands of `tandem` that documents name exist, with the options that they are given.

use std::{fs, path::PathBuf};

use clap::{Command, CommandFactory, error::ErrorKind};
use tandem_cli::Arguments;

use super::files;

/// The commands in a document: in blocks for the shell, and in code within the text.
fn commands(text: &str) -> Vec<String> {
    let (mut found, mut shell) = (Vec::new(), None);
    for line in text.lines() {
        if let Some(kind) = line.trim_start().strip_prefix("```") {
            shell = shell.is_none().then_some(kind == "sh");
            continue;
        }
        let spans: Vec<&str> = match shell {
            None => line.split('`').skip(1).step_by(2).collect(),
            Some(true) => vec![line],
            Some(false) => vec![],
        };
        let parts = spans.iter().flat_map(|span| span.split("| ")).flat_map(|it| it.split("; "));
        let command = |part: &str| {
            // As another user, or behind a comment's sign.
            let part = part.trim().trim_start_matches("runuser -u tandem -- ");
            let part = part.split(" #").next()?.split(" > ").next()?.split(" >> ").next()?;
            part.starts_with("tandem ").then(|| part.to_owned())
        };
        found.extend(parts.filter_map(command));
    }
    found
}

/// The words of a command; blanks between quotes do not part them.
fn words(command: &str) -> Vec<String> {
    let (mut words, mut quote) = (vec![String::new()], None);
    for letter in command.chars() {
        match (letter, quote) {
            ('\'' | '"', None) => quote = Some(letter),
            (_, Some(open)) if letter == open => quote = None,
            (' ', None) => words.push(String::new()),
            _ => words.last_mut().unwrap().push(letter),
        }
    }
    words.retain(|word| !word.is_empty() && word != "…");
    // From there on it is no command but a way to write several.
    words.into_iter().take_while(|word| !word.contains(['|', '[', '&'])).collect()
}

/// What the program does not know of a command. That something is left out, or stands for a value, is a document's right.
fn unknown(parser: &mut Command, command: &str) -> Option<String> {
    let error = parser.try_get_matches_from_mut(words(command)).err()?;
    let unknown = [ErrorKind::InvalidSubcommand, ErrorKind::UnknownArgument];
    unknown.contains(&error.kind()).then(|| error.to_string())
}

// Goal: no document names a command or an option that the program does not have; a misspelt one would be found.
#[test]
fn commands_in_documents_exist() {
    let mut parser = Arguments::command();
    let mut count = 0;
    let mut faults = Vec::new();
    for path in files("md") {
        for command in commands(&fs::read_to_string(&path).unwrap()) {
            count += 1;
            faults
                .extend(unknown(&mut parser, &command).map(|fault| (path.clone(), command, fault)));
        }
    }
    assert_eq!(faults, Vec::<(PathBuf, String, String)>::new());
    assert!(count > 100, "{count} commands were read");
    let text = "a `tandem site drane lon` b\n```sh\ntandem queue put 'a b' --rink 5 # c\n```\n`tandem site drain`";
    let planted = commands(text);
    let found: Vec<bool> =
        planted.iter().map(|command| unknown(&mut parser, command).is_some()).collect();
    assert_eq!(found, [true, true, false], "{planted:?}");
}
