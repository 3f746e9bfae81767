//! `tandem cluster key`: the steps that replace the cluster key.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use clap::{Args, Subcommand};
use serde_json::json;
use tandem_cluster::seal::ClusterKey;
use tandem_node::{entropy::random_bytes, keys, rpc::cluster_client::ClusterClient};
use tandem_proto::api::v1::{ResealReply, ResealRequest};

use super::authority::write;
use crate::{
    CliError, Connection,
    cluster::CATCH_UP,
    connect::{Session, block_on},
    output,
};

const GIVEN_UP: &str = " is given up";
const NEXT: &str = "Install the file on every host, and restart the nodes one at a time.";

/// Replace the cluster key while calls go on.
///
/// The steps are add, switch, reseal and retire. All but reseal change the file cluster.key in the folder --certs. After
/// each of these, install that file on every host, and restart the nodes one at a time.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  tandem cluster key add --certs certs\n\nFor the steps, see \"Replace the cluster key\" in the manual."
)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    step: Step,
}

#[derive(Debug, Clone, Copy, Subcommand)]
enum Step {
    /// Add a new key to the file. Nodes can then open what it seals, but do not use it yet.
    #[command(after_help = "Example:\n  tandem cluster key add")]
    Add,
    /// Put the added key in use. The former one still opens what it has sealed.
    #[command(after_help = "Example:\n  tandem cluster key switch")]
    Switch {
        /// Go back to the former key. `retire` then drops the added one.
        #[arg(long)]
        back: bool,
    },
    /// Seal every stored secret anew with the key in use. All nodes must run with that key.
    #[command(after_help = "Example:\n  tandem cluster key reseal")]
    Reseal,
    /// Move the former key to the file cluster.former.key, which older backups need. Reseals first.
    #[command(after_help = "Example:\n  tandem cluster key retire")]
    Retire,
}

pub(crate) fn run(arguments: &Arguments, connection: &Connection) -> Result<(), CliError> {
    let (step, file) = (arguments.step, connection.certs.join("cluster.key"));
    let local = |error: anyhow::Error| CliError::Local(format!("{error:#}"));
    // Resealing also proves that all nodes use this folder's key. `switch` must work while they do not: it is the way back.
    let mut reply = ResealReply::default();
    if !matches!(step, Step::Switch { .. }) {
        let key = keys::read(&file).map_err(|error| local(error.into()))?;
        let request = ResealRequest { key_check: keys::check_of(&key) };
        let mut session = Session::new(connection)?;
        session.allow(CATCH_UP);
        reply = block_on(async { session.change(&request, ClusterClient::reseal).await })?;
    }
    let counts = output::table(
        ["secrets", ""],
        [
            ("sealed anew", reply.resealed),
            ("with the key in use already", reply.unchanged),
            ("opened by no key", reply.unreadable),
        ]
        .map(|(what, count)| [what.to_owned(), count.to_string()]),
    );
    if matches!(step, Step::Reseal) {
        return output::print(connection.output, &reply, |_| counts.clone());
    }
    change(step, &file).map_err(local)?;
    let changed = format!("{} has changed. {NEXT}", file.display());
    output::print(
        connection.output,
        &json!({ "changed": file, "unreadable": reply.unreadable }),
        |_| {
            if reply.unreadable > 0 { format!("{counts}\n\n{changed}") } else { changed.clone() }
        },
    )
}

fn read_if_there(file: &Path) -> Result<String> {
    let text = if file.exists() { std::fs::read_to_string(file) } else { Ok(String::new()) };
    text.with_context(|| format!("{} cannot be read", file.display()))
}

fn change(step: Step, file: &Path) -> Result<()> {
    let mut all: Vec<[u8; 32]> = keys::read(file)?.each().map(|key| *key.expose()).collect();
    let name = file.display();
    // The keys do not show which is the new one. This file names it, and tells nothing about it.
    let note_file = file.with_extension("key.added");
    let check = |key: &[u8; 32]| keys::check_of(&ClusterKey::new(*key));
    let note = read_if_there(&note_file)?;
    let added = all.iter().position(|key| note.starts_with(&check(key)));
    if matches!(step, Step::Add) {
        ensure!(
            all.len() == 1,
            "{name} has a second key already: go on with `switch`, or with `retire` after that"
        );
    } else {
        ensure!(all.len() > 1, "{name} has only one key: begin with `tandem cluster key add`");
    }
    match step {
        Step::Add => {
            let new = random_bytes();
            write(&note_file, &check(&new), 0o600)?;
            all.push(new);
        }
        Step::Switch { back } => {
            let added = added.with_context(|| {
                format!(
                    "{} does not name a key of {name}: take the folder in which `add` was run",
                    note_file.display()
                )
            })?;
            let mark = if back { GIVEN_UP } else { "" };
            write(&note_file, &(all.get(added).map(check).unwrap_or_default() + mark), 0o600)?;
            all.swap(added, back.into());
        }
        Step::Retire => {
            ensure!(
                added.is_none_or(|at| at == 0) || note.ends_with(GIVEN_UP),
                "the added key of {name} is not in use yet: run `switch` first, or give it up with `switch --back`"
            );
            let former = file.with_extension("former.key");
            let earlier = read_if_there(&former)?;
            let retired = all.drain(1..).map(|key| keys::line(&key));
            let retired: String = retired.filter(|line| !earlier.contains(line.trim())).collect();
            write(&former, &(retired + &earlier), 0o600)?;
        }
        Step::Reseal => {}
    }
    write(file, &all.iter().map(keys::line).collect::<String>(), 0o600)
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: no step that is repeated or comes too early retires the new key, and `--back` gives it up.
    #[test]
    fn steps_out_of_order_keep_the_new_key() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("cluster.key");
        keys::create(&file).expect("made");
        let in_use = || *keys::read(&file).expect("a key").expose();
        let [switch, back] = [false, true].map(|back| Step::Switch { back });
        let play = |steps: &[(Step, bool)]| {
            let before = in_use();
            for (step, is_taken) in steps {
                assert_eq!(change(*step, &file).is_ok(), *is_taken, "{step:?}");
            }
            in_use() != before
        };
        let (add, retire) = ((Step::Add, true), (Step::Retire, true));
        assert!(play(&[add, (Step::Retire, false), (switch, true), (switch, true), retire]));
        assert!(!play(&[add, (switch, true), (back, true), (back, true), retire]));
        assert!(!play(&[add, (back, true), retire]));
        assert!(play(&[add, (back, true), (switch, true), retire]));
    }
}
