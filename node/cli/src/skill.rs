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
    /// Skills, how many agents have them, and who asks for them. One that nobody has may be a spelling mistake.
    #[command(after_help = "Examples:\n  tandem skill list\n  tandem skill list spanish")]
    List {
        /// Only this one.
        name: Option<String>,
        #[command(flatten)]
        reading: Reading,
    },
    /// Remove a skill. One that is used needs a word on what becomes of those who ask for it, also of who waits;
    /// shows them, and asks before.
    #[command(
        after_help = "Examples:\n  tandem skill remove spansh --replace spanish\n  tandem skill remove klingon --drop --yes\n  tandem skill remove klingon      (refused while somebody has or asks for it)"
    )]
    Remove {
        /// Its name.
        name: String,
        /// They ask for this one instead, at the same level, and agents who had the one have the other.
        #[arg(long, value_name = "SKILL", conflicts_with = "drop")]
        replace: Option<String>,
        /// They ask for it no more: who asked for nothing else goes to anybody of the queue.
        #[arg(long)]
        drop: bool,
        /// Do not ask.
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
                let reply = session
                    .change(|channel| {
                        let request = request.clone();
                        async { SkillsClient::new(channel).remove(request).await }
                    })
                    .await?;
                output::print(form, &reply, |_| "done".to_owned())
            }
        }
    })
}

async fn list(
    session: &Session,
    name: String,
    consistency: Consistency,
) -> Result<ListSkillsReply, CliError> {
    let (consistency, tenant) = (consistency.into(), session.tenant());
    let request = ListSkillsRequest { consistency, name, tenant };
    session
        .look(|channel| {
            let request = request.clone();
            async { SkillsClient::new(channel).list(request).await }
        })
        .await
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
