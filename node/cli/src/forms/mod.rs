//! `tandem form`, `article`, `review` and `quality`, and what they share.

mod answers;
pub(super) mod article;
mod article_files;
mod document;
mod export;
pub(super) mod form;
pub(super) mod quality;
pub(super) mod review;
mod shown;

use std::collections::BTreeMap;

use clap::Args;
use jiff::Timestamp;

use crate::{CliError, moments, output};

#[derive(Debug, Args)]
struct Period {
    /// Only contacts that began at or after this time, as 2027-01-01, '2027-01-01 09:00' or today.
    #[arg(long, value_name = "TIME", value_parser = moments::from)]
    from: Option<Timestamp>,
    /// Only contacts that began before this time. A date without a time includes that whole day.
    #[arg(long, value_name = "TIME", value_parser = moments::to)]
    to: Option<Timestamp>,
}

impl Period {
    /// Its beginning and its end, as requests have them: 0 stands for none.
    fn utc_ms(&self) -> Result<(u64, u64), CliError> {
        if self.from.zip(self.to).is_some_and(|(from, to)| from >= to) {
            return Err(CliError::Refused(
                "--to is not after --from: there is nothing between".to_owned(),
            ));
        }
        let given = |at: Option<Timestamp>| at.map_or(0, |at| moments::utc_ms(Some(at)).max(1));
        Ok((given(self.from), given(self.to)))
    }
}

/// Reads `NAME=VALUE`.
fn pair(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("write it as NAME=VALUE")?;
    Ok((name.trim().to_owned(), value.to_owned()))
}

/// The values of a repeated option, by their names.
fn by_name(
    option: &str,
    pairs: Vec<(String, String)>,
) -> Result<BTreeMap<String, String>, CliError> {
    let mut all = BTreeMap::new();
    for (name, value) in pairs {
        if all.insert(name.clone(), value).is_some() {
            return Err(CliError::Refused(format!(
                "{option} names {name:?} twice; write several choices as '{name}=one; other'"
            )));
        }
    }
    Ok(all)
}

fn warn_of_missing_history() {
    output::say(
        "warning: this node is still fetching a part of its history; ask another node for all of it",
    );
}
