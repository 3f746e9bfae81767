//! `--save-reading` and `--reading`. A reading is a TOML file with the options that stand under [`READING_HEADING`] in an
//! import's help. They are added to the command line, which is then parsed again, so no import knows of readings.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    fs,
    path::{Path, PathBuf},
};

use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};
use tandem_common::text;
use tandem_node::leads::is_meaning_of_marks;
use toml::{Table, Value};

use crate::{CliError, output, saved::READING_HEADING};

const READING: &str = "reading";
const SAVE_READING: &str = "save-reading";
/// The key that names the kind of import.
const IMPORT: &str = "import";
/// The commands that import, and the kind of each.
const KINDS: [(&str, &str); 9] = [
    ("campaign import", "leads"),
    ("forecast import", "history"),
    ("shift import", "shifts"),
    ("agent import", "agents"),
    ("callers load", "registers"),
    ("callers add", "callers"),
    ("callers remove", "callers"),
    ("callers import", "callers"),
    ("article put", "articles"),
];
/// To name one more column with such a role is no reason to forget the saved ones, which may say who must not be called.
const ROLES_THAT_ADD_UP: [&str; 3] = ["ignore", "attribute", "do-not-call"];

/// The values of options, by their names.
type Options = BTreeMap<String, Vec<String>>;

pub(super) fn options() -> [Arg; 2] {
    let file = |name: &'static str, help: &'static str| {
        Arg::new(name).long(name).value_name("FILE").value_parser(value_parser!(PathBuf)).help(help)
    };
    [
        file(READING, "Read the file as --save-reading has noted. Options that you give here win"),
        file(
            SAVE_READING,
            "Write the options on how the file is read to this file, once the import or its plan has succeeded",
        ),
    ]
}

/// A reading that is written when its import has succeeded.
#[derive(Debug)]
pub(crate) struct Unsaved {
    file: PathBuf,
    text: String,
}

impl Unsaved {
    pub(crate) fn save(self) -> Result<(), CliError> {
        fs::write(&self.file, self.text).map_err(|error| {
            CliError::Local(format!(
                "the command has succeeded, but its reading cannot be written to {}: {error}",
                self.file.display()
            ))
        })
    }
}

/// Takes a command line and what `program` has made of it. Returns that with the options of `--reading`, and what
/// `--save-reading` asks for.
pub(crate) fn complete(
    program: &Command,
    mut words: Vec<OsString>,
    mut matches: ArgMatches,
) -> Result<(ArgMatches, Option<Unsaved>), CliError> {
    let Some(import) = Import::of(program, &matches) else {
        return Ok((matches, None));
    };
    let refused = |file: &Path, why: String| {
        CliError::Local(format!("{}: {why}; nothing was changed", file.display()))
    };
    if let Some(file) = innermost(&matches).get_one::<PathBuf>(READING).cloned() {
        let saved = import.load(&file).map_err(|why| refused(&file, why))?;
        let added = import.not_overruled(saved, &import.given(&matches));
        if !added.is_empty() {
            let shown =
                Vec::from_iter(added.iter().map(|(name, value)| format!("--{name} {value:?}")));
            output::say(&format!("note: {} gives {}", file.display(), shown.join(" ")));
        }
        let end = words.iter().position(|word| word == "--").unwrap_or(words.len());
        words
            .splice(end..end, added.iter().map(|(name, value)| format!("--{name}={value}").into()));
        matches = program.clone().try_get_matches_from(words).map_err(|error| {
            let text = error.to_string();
            let cause = text.split("\n\n").next().unwrap_or_default().trim_start_matches("error: ");
            refused(&file, Vec::from_iter(cause.split_whitespace()).join(" "))
        })?;
    }
    let Some(file) = innermost(&matches).get_one::<PathBuf>(SAVE_READING).cloned() else {
        return Ok((matches, None));
    };
    import.check_target(&file).map_err(|why| refused(&file, why))?;
    let text = import.text(import.given(&matches));
    Ok((matches, Some(Unsaved { file, text })))
}

fn innermost(matches: &ArgMatches) -> &ArgMatches {
    matches.subcommand().map_or(matches, |(_, inner)| innermost(inner))
}

/// A command that imports.
struct Import<'a> {
    kind: &'static str,
    /// Those that a reading may have, by their names.
    options: BTreeMap<&'a str, &'a Arg>,
}

impl<'a> Import<'a> {
    fn of(program: &'a Command, matches: &ArgMatches) -> Option<Self> {
        let (group, inner) = matches.subcommand()?;
        let verb = inner.subcommand_name()?;
        let (_, kind) = KINDS.into_iter().find(|(own, _)| *own == format!("{group} {verb}"))?;
        let all = program.find_subcommand(group)?.find_subcommand(verb)?.get_arguments();
        let saved = all.filter(|option| option.get_help_heading() == Some(READING_HEADING));
        Some(Self {
            kind,
            options: saved.filter_map(|option| Some((option.get_long()?, option))).collect(),
        })
    }

    fn is_repeated(&self, name: &str) -> bool {
        self.options
            .get(name)
            .is_some_and(|option| matches!(option.get_action(), ArgAction::Append))
    }

    fn given(&self, matches: &ArgMatches) -> Options {
        let given = self.options.iter().filter_map(|(name, option)| {
            let values = innermost(matches).get_raw(option.get_id().as_str())?;
            Some((
                (*name).to_owned(),
                values.map(|value| value.to_string_lossy().into_owned()).collect(),
            ))
        });
        given.collect()
    }

    fn text(&self, options: Options) -> String {
        let entry = |(name, mut values): (String, Vec<String>)| {
            let value =
                if self.is_repeated(&name) { values.into() } else { values.remove(0).into() };
            (name, value)
        };
        format!("{IMPORT} = {:?}\n{}", self.kind, Table::from_iter(options.into_iter().map(entry)))
    }

    /// All keys of a reading of this kind, but that of the kind.
    fn table(&self, file: &Path) -> Result<Table, String> {
        let text = text::read_small(file).and_then(|bytes| text::decode(&bytes));
        let text = text.map_err(|error| format!("it cannot be read: {error}"))?;
        // The whole error would repeat a line of the file, which may be one of leads.
        let mut table = text.parse::<Table>().map_err(|error| {
            let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
            let line = before.matches('\n').count() + 1;
            format!("it is no reading, because line {line} is no TOML ({})", error.message())
        })?;
        match table.remove(IMPORT) {
            Some(Value::String(kind)) if kind == self.kind => Ok(table),
            Some(Value::String(kind)) => Err(format!(
                "it is a reading of {kind:?}, and this command imports {:?}",
                self.kind
            )),
            Some(_) | None => {
                Err(format!("it is no reading, because it lacks {IMPORT} = {:?}", self.kind))
            }
        }
    }

    fn load(&self, file: &Path) -> Result<Options, String> {
        let read = |(name, value): (String, Value)| {
            if !self.options.contains_key(name.as_str()) {
                let keys = Vec::from_iter(self.options.keys().copied()).join(", ");
                return Err(format!("a reading of {} has no key {name:?}, only {keys}", self.kind));
            }
            let values = match value {
                Value::Array(values) if self.is_repeated(&name) => values,
                one => vec![one],
            };
            let texts = values.into_iter().map(|value| match value {
                Value::String(text) => Ok(text),
                Value::Integer(place) => Ok(place.to_string()),
                _ => Err(format!("the value of {name} must be a text in quotes")),
            });
            let texts = texts.collect::<Result<_, _>>()?;
            Ok((name, texts))
        };
        self.table(file)?.into_iter().map(read).collect()
    }

    /// The names and values of the saved options about which the command line says nothing.
    fn not_overruled(&self, saved: Options, given: &Options) -> Vec<(String, String)> {
        let mut kept = Vec::new();
        for (name, values) in saved {
            let given = given.get(&name).map_or(&[][..], Vec::as_slice);
            let stays = |value: &String| {
                given.iter().all(|own| self.is_repeated(&name) && !overrules(&name, own, value))
            };
            kept.extend(values.into_iter().filter(stays).map(|value| (name.clone(), value)));
        }
        kept
    }

    /// A slip must not cost the export itself, and a folder that takes no file is better known before the import.
    fn check_target(&self, file: &Path) -> Result<(), String> {
        if file.exists() {
            let advice =
                |why| format!("{why}; --{SAVE_READING} does not replace it, so name another file");
            return self.table(file).map(drop).map_err(advice);
        }
        let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty());
        let made = tempfile::tempfile_in(folder.unwrap_or(Path::new(".")));
        made.map(drop).map_err(|error| format!("it cannot be written: {error}"))
    }
}

/// Whether two uses of a repeated option are about the same title or value, or name the column of the same role.
fn overrules(option: &str, given: &str, saved: &str) -> bool {
    let halves = |text: &str| {
        let (role, title) = text.split_once('=').unwrap_or(("", text));
        (role.trim().to_lowercase(), title.trim().to_lowercase())
    };
    let (role, title) = halves(given);
    let (saved_role, saved_title) = halves(saved);
    // One word may have a meaning as a consent, and another in a do-not-call column.
    if option == "value" && is_meaning_of_marks(&role) != is_meaning_of_marks(&saved_role) {
        return false;
    }
    let replaces_role = option == "column" && !ROLES_THAT_ADD_UP.contains(&role.as_str());
    title == saved_title || replaces_role && role == saved_role
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::Arguments;

    /// What a command would save, if it is given this reading.
    fn saved_by(command: &str, reading: &str) -> Result<String, String> {
        let folder = tempfile::tempdir().unwrap();
        let (old, new) = (folder.path().join("old.toml"), folder.path().join("new.toml"));
        fs::write(&old, reading).unwrap();
        let word = |word: &str| match word {
            "OLD" => old.clone().into(),
            "NEW" => new.clone().into(),
            "NEW/a" => new.join("a").into(),
            other => OsString::from(other),
        };
        let words = Vec::from_iter(["tandem"].into_iter().chain(command.split(' ')).map(word));
        let matches = Arguments::command().try_get_matches_from(&words).unwrap();
        let completed = complete(&Arguments::command(), words, matches);
        completed.map_err(|error| error.to_string())?.1.unwrap().save().unwrap();
        Ok(fs::read_to_string(new).unwrap())
    }

    // Goal: a reading has what says how the file is read and nothing that says what is done, and comes back as it was.
    #[test]
    fn a_reading_comes_back() {
        let command = "shift import a.csv --add --dry-run --skip-unknown --agent amy --zone UTC --encoding latin1 \
                       --column agent=\"Wer\" --value work=-x --save-reading NEW";
        let saved = saved_by(command, "").unwrap();
        let expected = "import = 'shifts'\nzone = 'UTC'\nencoding = 'latin1'\ncolumn = ['agent=\"Wer\"']\nvalue = ['work=-x']";
        assert_eq!(saved.parse::<Table>(), expected.parse());
        assert_eq!(
            saved_by("shift import --reading OLD --save-reading NEW -- -b.csv", &saved),
            Ok(saved)
        );
    }

    // Goal: the command line wins, and yet a saved column or value that forbids calls is not lost by naming another.
    #[test]
    fn the_command_line_wins() {
        let reading = "import = 'leads'\nsheet = 2\ndates = 'day-first'\nvalue = ['refusal=out', 'consent=fair', 'left-out=fair']\n\
                       column = ['number=Home', 'do-not-call=Barred', 'ignore=Note']";
        let command = "campaign import a a.csv --reading OLD --save-reading NEW --dates month-first --value refusal=Fair \
                       --column number=Work --column do-not-call=Dead --column name=note";
        let expected = "import = 'leads'\nsheet = '2'\ndates = 'month-first'\nvalue = ['refusal=Fair', 'refusal=out', 'left-out=fair']\n\
                        column = ['number=Work', 'do-not-call=Dead', 'name=note', 'do-not-call=Barred']";
        assert_eq!(saved_by(command, reading).unwrap().parse::<Table>(), expected.parse());
    }

    // Goal: what is no reading of this import is neither used nor overwritten, and the refusal repeats no line of it.
    #[test]
    fn unfit_readings_are_refused() {
        for (option, reading, part) in [
            ("--reading OLD", "import = 'leads'", "is a reading of \"leads\""),
            ("--reading OLD", "sheet = 'A'", "lacks import = \"registers\""),
            (
                "--reading OLD",
                "import = 'registers'\nyes = true",
                "no key \"yes\", only column, dial-region",
            ),
            ("--reading OLD", "import = 'registers'\nsheet = ['A']", "sheet must be a text"),
            (
                "--reading OLD",
                "import = 'registers'\nencoding = 'x'",
                "old.toml: invalid value 'x' for '--encoding",
            ),
            ("--reading NEW", "", "it cannot be read"),
            ("--save-reading OLD", "\n+4420;Ann", "line 2 is no TOML"),
            ("--save-reading NEW/a", "", "it cannot be written"),
        ] {
            let said = saved_by(&format!("callers load a a.csv {option}"), reading).unwrap_err();
            assert!(said.contains(part) && !said.contains("+4420"), "{said}");
        }
    }

    // Goal: no command takes --reading and then overlooks it, and each names its roles.
    #[test]
    fn every_import_has_a_kind() {
        let mut found = Vec::new();
        for group in Arguments::command().get_subcommands() {
            for verb in group.get_subcommands() {
                let option = |name| verb.get_arguments().find(|own| own.get_long() == Some(name));
                if option(READING).is_some() {
                    assert!(option("column").unwrap().get_help().is_some(), "{group} {verb}");
                    found.push(format!("{group} {verb}"));
                }
            }
        }
        found.sort();
        let mut known = KINDS.map(|(command, _)| command);
        known.sort_unstable();
        assert_eq!(found, known);
    }
}
