//! `tandem quality`.

use clap::Args;
use tandem_node::rpc::reviews_client::ReviewsClient;
use tandem_proto::api::v1 as api;

use super::{Period, shown::mean, warn_of_missing_history};
use crate::{
    CliError, Connection,
    connect::{Session, block_on},
    moments, output,
};

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Only agents who were in this team, or in one below it.
    #[arg(long)]
    team: Option<String>,
    /// Only this agent.
    #[arg(long)]
    agent: Option<String>,
    /// Only contacts of this queue.
    #[arg(long)]
    queue: Option<String>,
    /// Only the scores of this scorecard.
    #[arg(long)]
    form: Option<String>,
    #[command(flatten)]
    period: Period,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) fn run(arguments: Arguments) -> Result<(), CliError> {
    let session = Session::new(&arguments.connection)?;
    let (from_utc_ms, to_utc_ms) = arguments.period.utc_ms()?;
    let request = api::QualityRequest {
        tenant: session.tenant(),
        team: arguments.team.unwrap_or_default(),
        agent: arguments.agent.unwrap_or_default(),
        queue: arguments.queue.unwrap_or_default(),
        form: arguments.form.unwrap_or_default(),
        from_utc_ms,
        to_utc_ms,
    };
    let reply = block_on(session.look(&request, ReviewsClient::quality))?;
    if reply.incomplete {
        warn_of_missing_history();
    }
    output::print(arguments.connection.output, &reply, table)
}

fn day(utc_ms: u64) -> String {
    moments::in_utc(utc_ms).split('T').next().unwrap_or_default().to_owned()
}

fn table(reply: &api::QualityReply) -> String {
    let all = reply.all.iter().map(|sums| (format!("all from {}", day(sums.from_utc_ms)), sums));
    let weeks = reply.weeks.iter().map(|sums| (format!("week {}", day(sums.from_utc_ms)), sums));
    let teams = reply.teams.iter().map(|sums| (format!("team {}", sums.name), sums));
    let agents = reply.agents.iter().map(|sums| (format!("agent {}", sums.name), sums));
    let rows = all.chain(weeks).chain(teams).chain(agents).map(|(name, sums)| {
        [
            name,
            mean(sums.random.as_ref(), 1),
            mean(sums.chosen.as_ref(), 1),
            sums.fatal.to_string(),
            mean(sums.rating.as_ref(), 2),
            mean(sums.csat.as_ref(), 0),
            mean(sums.nps.as_ref(), 0),
        ]
    });
    let mut lines = vec![
        output::table(["", "random %", "chosen %", "fatal", "rating", "csat %", "nps"], rows),
        String::new(),
        "Each figure is a mean, its ±margin at 95% confidence, and its (count).".to_owned(),
        format!("Reviews that wait for a score: {}. Disputed: {}.", reply.open, reply.disputed),
    ];
    if reply.agents_hidden {
        lines.push("This tenant has switched figures for single agents off.".to_owned());
    }
    lines.join("\n")
}
