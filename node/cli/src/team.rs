//! `tandem team`.

use clap::{Args, Subcommand};
use tandem_node::rpc::teams_client::TeamsClient;
use tandem_proto::api::v1 as api;
use tandem_routing::settings::{Kind, TeamEntry};

use super::{
    CliError, Connection, Reading,
    connect::{Session, block_on},
    options::{Put, Set},
    output::{self, or_dash},
    settings::{self, done},
};

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List teams. `tandem agent list --team NAME` shows the agents of one.
    #[command(after_help = "Example:\n  tandem team list")]
    List {
        #[command(flatten)]
        reading: Reading,
    },
    /// Create a team, or replace all its settings. `tandem agent set NAME --team TEAM` puts an agent into it.
    #[command(
        after_help = "Examples:\n  tandem team put europe\n  tandem team put north --parent europe --display-name 'Team North'"
    )]
    Put {
        /// Name of the team.
        name: String,
        #[command(flatten)]
        settings: Put<TeamEntry>,
    },
    /// Change some settings of a team; the others stay.
    #[command(after_help = "Example:\n  tandem team set north --display-name 'The North'")]
    Set {
        /// Name of the team.
        name: String,
        #[command(flatten)]
        settings: Set<TeamEntry>,
    },
    /// Show all settings of a team.
    #[command(after_help = "Example:\n  tandem team show north")]
    Show {
        /// Name of the team.
        name: String,
        #[command(flatten)]
        reading: Reading,
    },
    /// Remove a team that has no agents, no teams below it, and nobody limited to it. Its figures and records stay.
    #[command(after_help = "Example:\n  tandem team remove north")]
    Remove {
        /// Name of the team.
        name: String,
    },
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let (form, session) = (arguments.connection.output, Session::new(&arguments.connection)?);
    let tenant = session.tenant();
    block_on(async {
        match arguments.command {
            Command::List { reading } => {
                let request =
                    api::ListTeamsRequest { consistency: reading.consistency.into(), tenant };
                output::print(form, &session.look(&request, TeamsClient::list).await?, table)
            }
            Command::Put { name, settings } => settings::put(&session, form, name, &settings).await,
            Command::Set { name, settings } => settings::set(&session, form, name, &settings).await,
            Command::Show { name, reading } => {
                settings::show(&session, form, (Kind::Team, name), reading).await
            }
            Command::Remove { name } => {
                let request =
                    api::RemoveTeamRequest { name, idempotency_key: session.key(), tenant };
                output::print(form, &session.change(&request, TeamsClient::remove).await?, done)
            }
        }
    })
}

fn table(reply: &api::ListTeamsReply) -> String {
    let cells = |team: &api::Team| {
        [
            team.name.clone(),
            or_dash(&team.parent),
            team.agents.to_string(),
            team.display_name.clone(),
        ]
    };
    output::table_without_empty_end(
        ["team", "parent", "agents", "display name"],
        reply.teams.iter().map(cells),
    )
}
