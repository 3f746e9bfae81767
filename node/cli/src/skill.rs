//! `tandem skill`.

use clap::{Args, Subcommand};
use tandem_proto::api::v1::{ListSkillsReply, ListSkillsRequest, RemoveSkillRequest};

use super::{
    CliError, Connection, Consistency, Reading,
    connect::{Session, block_on},
    output::{self, or_dash},
};
use tandem_node::rpc::skills_client::SkillsClient;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List skills, how many agents have each, and what requires it. A skill that no agent has may
    /// be misspelled.
    #[command(after_help = "Examples:\n  tandem skill list\n  tandem skill list spanish")]
    List {
        /// Show only this skill.
        name: Option<String>,
        #[command(flatten)]
        reading: Reading,
    },
    /// Remove a skill. If it is in use, add --replace or --drop to say how requirements change,
    /// including those of waiting contacts. Shows what is affected and asks for confirmation.
    #[command(
        after_help = "Examples:\n  tandem skill remove spansh --replace spanish\n  tandem skill remove klingon --drop --yes\n  tandem skill remove klingon      (refused while somebody has or asks for it)"
    )]
    Remove {
        /// Name of the skill.
        name: String,
        /// Replace the removed skill with this one, at the same level, in every requirement and for
        /// every agent.
        #[arg(long, value_name = "SKILL", conflicts_with = "drop")]
        replace: Option<String>,
        /// Delete the skill from every requirement. An empty requirement matches any agent of the
        /// queue.
        #[arg(long)]
        drop: bool,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let form = arguments.connection.output;
    let session = Session::new(&arguments.connection)?;
    block_on(async {
        match arguments.command {
            Command::List { name, reading } => {
                let reply = list(&session, name.unwrap_or_default(), reading.consistency).await?;
                output::print(form, &reply, table)
            }
            Command::Remove { name, replace, drop, yes } => {
                if drop || replace.is_some() {
                    let used = list(&session, name.clone(), Consistency::default()).await?;
                    output::say(&table(&used));
                    if !yes {
                        output::confirm()?;
                    }
                }
                let request = RemoveSkillRequest {
                    name,
                    replace: replace.unwrap_or_default(),
                    drop,
                    idempotency_key: session.key(),
                    tenant: session.tenant(),
                };
                let reply = session.change(&request, SkillsClient::remove).await?;
                output::print(form, &reply, |_| "done".to_owned())
            }
        }
    })
}

pub(super) async fn list(
    session: &Session,
    name: String,
    consistency: Consistency,
) -> Result<ListSkillsReply, CliError> {
    let (consistency, tenant) = (consistency.into(), session.tenant());
    let request = ListSkillsRequest { consistency, name, tenant };
    session.look(&request, SkillsClient::list).await
}

fn table(reply: &ListSkillsReply) -> String {
    let rows = reply.skills.iter().map(|skill| {
        [
            skill.name.clone(),
            skill.agents.to_string(),
            skill.waiting.to_string(),
            or_dash(&skill.queues.join(" ")),
            or_dash(&skill.numbers.join(" ")),
        ]
    });
    output::table(["skill", "agents", "waiting", "asked for by queues", "by numbers"], rows)
}
