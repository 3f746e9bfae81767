//! `tandem stats flows` and `tandem stats ratings`.

use clap::ValueEnum;
use tandem_proto::api::v1::{RatingSums, RatingSumsReply, StepSums, SumsRequest};

use super::{
    CliError, Form,
    connect::Session,
    flow::pairs,
    output::{self, or_dash},
};
use tandem_node::rpc::statistics_client::StatisticsClient;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Subject {
    /// What callers did at each step of the call flows.
    Flows,
    /// How callers rated each queue and each agent.
    Ratings,
}

/// Without a form, as comma-separated values.
pub(super) async fn run(
    session: &Session,
    subject: Subject,
    request: &SumsRequest,
    form: Option<Form>,
) -> Result<(), CliError> {
    let refuse = |text: &str| Err(CliError::Local(text.to_owned()));
    match subject {
        Subject::Flows if !request.queue.is_empty() || !request.agent.is_empty() => {
            refuse("steps are not counted by queue or agent: choose with --flow")
        }
        Subject::Ratings if !request.flow.is_empty() => {
            refuse("ratings are not counted by flow: choose with --queue or --agent")
        }
        Subject::Flows => {
            let reply = session.look(request, StatisticsClient::steps).await?;
            let rows = reply.steps.iter().map(step_cells);
            let Some(form) = form else { return output::csv(STEP_COLUMNS, rows) };
            let head = STEP_COLUMNS.map(|title| title.replace('_', " "));
            output::print(form, &reply, |_| {
                output::table(head.each_ref().map(String::as_str), rows)
            })
        }
        Subject::Ratings => {
            let reply = session.look(request, StatisticsClient::ratings).await?;
            let Some(form) = form else { return output::csv(RATING_COLUMNS, rating_rows(&reply)) };
            let rows = rating_rows(&reply).map(|row| row.map(|cell| or_dash(&cell)));
            output::print(form, &reply, |_| output::table(RATING_COLUMNS, rows))
        }
    }
}

const STEP_COLUMNS: [&str; 8] =
    ["flow", "step", "entered", "hung_up", "no_input", "wrong_input", "otherwise", "keys"];

fn step_cells(row: &StepSums) -> [String; 8] {
    [
        row.flow.clone(),
        row.step.clone(),
        row.entered.to_string(),
        row.hung_up.to_string(),
        row.no_input.to_string(),
        row.wrong_input.to_string(),
        row.otherwise.to_string(),
        pairs(row.keys.iter()),
    ]
}

const RATING_COLUMNS: [&str; 10] =
    ["of", "name", "asked", "given", "mean", "1", "2", "3", "4", "5"];

fn rating_rows(reply: &RatingSumsReply) -> impl Iterator<Item = [String; 10]> {
    let queues = reply.queues.iter().map(|row| rating_cells("queue", row));
    queues.chain(reply.agents.iter().map(|row| rating_cells("agent", row)))
}

fn rating_cells(of: &str, row: &RatingSums) -> [String; 10] {
    let count = |at: usize| row.ratings.get(at).copied().unwrap_or(0).to_string();
    [
        of.to_owned(),
        if row.name.is_empty() { "(others)".to_owned() } else { row.name.clone() },
        row.asked.to_string(),
        row.given.to_string(),
        row.mean.map(|mean| format!("{mean:.2}")).unwrap_or_default(),
        count(0),
        count(1),
        count(2),
        count(3),
        count(4),
    ]
}
