//! `tandem cluster key`: the steps that replace the cluster key.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::{Args, Subcommand};
use serde_json::json;
use tandem_node::{entropy::random_bytes, keys, rpc::cluster_client::ClusterClient};
use tandem_proto::api::v1::{ResealReply, ResealRequest};

use super::authority::write;
use crate::{
    CliError, Connection,
    cluster::CATCH_UP,
    connect::{Session, block_on},
    output,
};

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
    #[command(
        after_help = "Example:\n  tandem cluster key switch\n\nA second run goes back to the former key."
    )]
    Switch,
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
    if !matches!(step, Step::Switch) {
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

fn lines(file: &Path) -> Result<Vec<String>> {
    Ok(keys::read(file)?.each().map(|key| keys::line(key.expose())).collect())
}

fn change(step: Step, file: &Path) -> Result<()> {
    let mut all = lines(file)?;
    let name = file.display();
    if matches!(step, Step::Add) {
        ensure!(
            all.len() == 1,
            "{name} has a second key already: go on with `switch`, or with `retire` after that"
        );
        all.push(keys::line(&random_bytes()));
    } else {
        ensure!(all.len() > 1, "{name} has only one key: begin with `tandem cluster key add`");
    }
    match step {
        Step::Switch => all.swap(0, 1),
        Step::Retire => {
            let former: PathBuf = file.with_extension("former.key");
            let earlier =
                if former.exists() { std::fs::read_to_string(&former) } else { Ok(String::new()) };
            let earlier =
                earlier.with_context(|| format!("{} cannot be read", former.display()))?;
            let retired: String =
                all.drain(1..).filter(|line| !earlier.contains(line.trim())).collect();
            write(&former, &(retired + &earlier), 0o600)?;
        }
        Step::Add | Step::Reseal => {}
    }
    write(file, &all.concat(), 0o600)
}
