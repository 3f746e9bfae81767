//! `tandem cluster upgrade`.

use clap::{Args, Subcommand};
use tandem_node::rpc::cluster_client::ClusterClient;
use tandem_proto::api::v1::{UpgradeReply, UpgradeRequest};

use super::{CliError, Form, connect::Session, output};

/// Hold an upgrade, so that every node can go back to the release before, or finish it.
#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Keep the cluster's rules and data as they are, also when all nodes run a newer release.
    #[command(
        after_help = "Example:\n  tandem cluster upgrade hold\n\nRun it before the last host is upgraded. From release 0.3.0, ask a node that has the newer release already."
    )]
    Hold,
    /// End the hold. Once all nodes run the newer release, its rules begin, and no node can go back.
    #[command(after_help = "Example:\n  tandem cluster upgrade finish")]
    Finish {
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}

pub(super) async fn run(
    session: &Session,
    form: Form,
    arguments: Arguments,
) -> Result<(), CliError> {
    match arguments.command {
        Command::Hold => {
            let reply = session.change(&UpgradeRequest {}, ClusterClient::hold_upgrade).await?;
            output::print(form, &reply, |reply| {
                let version = reply.machine_version;
                let is_current = reply.nodes.iter().all(|node| node.program_supports <= version);
                let further = if is_current { "; it applies to the next release" } else { "" };
                let lacking = match names(reply, &["older-program", "no-answer"]).as_str() {
                    "" => String::new(),
                    nodes => format!(
                        "\nnot held yet: {nodes}; each gets the hold when it runs the newer release, so repeat this command if you replace a held node before"
                    ),
                };
                format!(
                    "{}\n\nthe upgrade is held at machine version {version}{further}{lacking}",
                    table(reply)
                )
            })
        }
        Command::Finish { yes } => {
            if !yes {
                output::say(
                    "Once all nodes run the newer release, its rules begin. After that, no node can go back.",
                );
                output::confirm()?;
            }
            let reply = session.change(&UpgradeRequest {}, ClusterClient::finish_upgrade).await?;
            output::print(form, &reply, |reply| {
                let version = reply.machine_version;
                let verdict = if reply.nodes.iter().all(|node| node.program_supports == version) {
                    format!("the upgrade is finished: machine version {version}")
                } else if let nodes = names(reply, &["no-answer"])
                    && !nodes.is_empty()
                {
                    format!(
                        "the hold has ended; machine version {version} rises once {nodes} is back or removed"
                    )
                } else {
                    format!(
                        "the hold has ended; machine version {version} rises once every node runs the newer release"
                    )
                };
                format!("{}\n\n{verdict}", table(reply))
            })
        }
    }
}

/// The nodes that are in one of these states.
fn names(reply: &UpgradeReply, states: &[&str]) -> String {
    let nodes = reply.nodes.iter().filter(|node| states.contains(&node.state.as_str()));
    nodes.map(|node| node.name.as_str()).collect::<Vec<_>>().join(", ")
}

fn table(reply: &UpgradeReply) -> String {
    let rows = reply.nodes.iter().map(|node| {
        let supports = if node.program_supports == 0 {
            "-".to_owned()
        } else {
            node.program_supports.to_string()
        };
        [node.node.to_string(), node.name.clone(), node.state.replace('-', " "), supports]
    });
    output::table(["node", "name", "upgrade", "program supports"], rows)
}
