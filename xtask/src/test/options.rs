//! The options of the commands that run tests.

use super::suites::Suite;
use crate::run::Failure;

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) enum Selection<'a> {
    #[default]
    All,
    /// Shows the steps, and runs none.
    List,
    Steps(Vec<&'a str>),
    Failed,
    Package(&'a str),
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) enum Seeds {
    #[default]
    Fixed,
    Fresh,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Options<'a> {
    pub(super) selection: Selection<'a>,
    pub(super) seeds: Seeds,
    /// The commit with which the change is compared.
    pub(super) since: Option<&'a str>,
    /// After so many minutes, nothing more is started.
    pub(super) minutes: Option<u16>,
    /// Parts of the names of tests.
    pub(super) names: Vec<&'a str>,
}

impl<'a> Options<'a> {
    pub(super) fn read(suite: &Suite, words: &[&'a str]) -> Result<Self, Failure> {
        let mut options = Self::default();
        let mut words = words.iter().copied();
        while let Some(word) = words.next() {
            let mut value = || {
                let value = words.next().filter(|value| !value.starts_with('-'));
                value.ok_or_else(|| Failure::usage(format!("{word} needs a value")))
            };
            let takes = |option: &str| suite.options.contains(&option);
            match word {
                "--list" => options.select(Selection::List)?,
                "--failed" => options.select(Selection::Failed)?,
                "--only" => options.select(Selection::Steps(step_names(suite, value()?)?))?,
                "--package" | "-p" => {
                    options.select(Selection::Package(value()?))?;
                    // The rest is for nextest.
                    options.names.extend(words.by_ref());
                }
                "--explore" if takes(word) => options.seeds = Seeds::Fresh,
                "--since" if takes(word) => options.since = Some(value()?),
                "--minutes" if takes(word) => {
                    let wrong = |_| Failure::usage("--minutes needs a whole number, such as 30");
                    options.minutes = Some(value()?.parse().map_err(wrong)?);
                }
                _ if takes("TEST") && !word.starts_with('-') => options.names.push(word),
                _ => {
                    return Err(Failure::usage(format!(
                        "{word} is no option of {}; `cargo xtask help` lists the options",
                        suite.name
                    )));
                }
            }
        }
        if options.minutes.is_some() && options.selection == Selection::Failed {
            return Err(Failure::usage("--failed repeats all that failed; leave --minutes out"));
        }
        Ok(options)
    }

    fn select(&mut self, selection: Selection<'a>) -> Result<(), Failure> {
        if self.selection != Selection::All {
            return Err(Failure::usage("give only one of --list, --only, --failed and --package"));
        }
        self.selection = selection;
        Ok(())
    }
}

fn step_names<'a>(suite: &Suite, list: &'a str) -> Result<Vec<&'a str>, Failure> {
    let Some(unknown) = list.split(',').find(|name| !suite.has_step(name)) else {
        return Ok(list.split(',').collect());
    };
    let known = Vec::from_iter(suite.steps().map(|step| step.name)).join(", ");
    Err(Failure::usage(format!("{} has no step {unknown:?}; its steps are {known}", suite.name)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test::{CHECK, LONG, TEST};

    fn read<'a>(suite: &Suite, line: &'a str) -> Result<Options<'a>, String> {
        Options::read(suite, &Vec::from_iter(line.split(' '))).map_err(|failure| failure.message)
    }

    // Goal: options are read in any order.
    #[test]
    fn options_are_read() {
        let expected = Options {
            selection: Selection::Steps(vec!["live", "doc"]),
            seeds: Seeds::Fresh,
            since: Some("HEAD~3"),
            minutes: Some(0),
            names: vec![],
        };
        assert_eq!(
            read(&LONG, "--minutes 0 --only live,doc --explore --since HEAD~3"),
            Ok(expected)
        );
        assert_eq!(
            read(&CHECK, "flows trunks").map(|read| read.names),
            Ok(vec!["flows", "trunks"])
        );
    }

    // Goal: a wrong option is refused with its cause, instead of running other tests than were meant.
    #[test]
    fn wrong_options_are_refused() {
        for (suite, line, cause) in [
            (&TEST, "--minutes 5", "no option of test"),
            (&TEST, "flows", "no option of test"),
            (&TEST, "--only lint,lnit", "no step \"lnit\""),
            (&TEST, "--failed --only lint", "only one of"),
            (&LONG, "--minutes soon", "whole number"),
            (&LONG, "--minutes 5 --failed", "leave --minutes out"),
            (&CHECK, "--since --list", "needs a value"),
        ] {
            let read = read(suite, line);
            assert!(
                read.as_ref().is_err_and(|message| message.contains(cause)),
                "{line}: {read:?}"
            );
        }
    }
}
