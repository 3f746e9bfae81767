//! `tandem alert`.

use clap::{Args, Subcommand, builder::PossibleValuesParser};
use tandem_cluster::alerts::Measure;
use tandem_node::rpc::alerts_client::AlertsClient;
use tandem_proto::api::v1 as api;

use super::{
    CliError, Connection, Reading,
    connect::{Session, block_on},
    output::{self, duration, or_dash},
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
    /// List the alerts that fire now, the red ones first.
    #[command(after_help = "Example:\n  tandem alert list")]
    List {
        #[command(flatten)]
        reading: Reading,
    },
    /// List the rules.
    #[command(after_help = "Example:\n  tandem alert rules")]
    Rules {
        #[command(flatten)]
        reading: Reading,
    },
    /// Create a rule, or replace it.
    #[command(
        after_help = "Examples:\n  tandem alert put sales-wait --when longest-wait --queue sales --amber 60 --red 120\n  tandem alert put long-breaks --when break --team north --amber 900\n  tandem alert put poor-service --when service-level --red 70 --for 300"
    )]
    Put {
        /// Name of the rule.
        name: String,
        /// What it watches. `waiting` counts contacts, `service-level` is in percent, and all others are in seconds.
        #[arg(long, value_name = "MEASURE", value_parser = PossibleValuesParser::new(Measure::ALL.map(Measure::word)))]
        when: String,
        /// Watch only this queue [default: each queue].
        #[arg(long)]
        queue: Option<String>,
        /// Watch only this team's agents, and the queues that they serve.
        #[arg(long)]
        team: Option<String>,
        /// Fire in amber above this number, or below it for the service level.
        #[arg(long, value_name = "N", required_unless_present = "red")]
        amber: Option<u32>,
        /// Fire in red above this number, or below it for the service level.
        #[arg(long, value_name = "N")]
        red: Option<u32>,
        /// Fire only when a level has been passed for so long.
        #[arg(long = "for", value_name = "SECONDS", default_value_t = 0)]
        for_s: u32,
    },
    /// Remove a rule, and end its alerts.
    #[command(after_help = "Example:\n  tandem alert remove sales-wait")]
    Remove {
        /// Name of the rule.
        name: String,
    },
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let (form, session) = (arguments.connection.output, Session::new(&arguments.connection)?);
    let (tenant, idempotency_key) = (session.tenant(), session.key());
    let listing = |reading: Reading| api::ListAlertsRequest {
        consistency: reading.consistency.into(),
        tenant: session.tenant(),
    };
    block_on(async {
        let reply = match arguments.command {
            Command::List { reading } => {
                return output::print(
                    form,
                    &session.look(&listing(reading), AlertsClient::list).await?,
                    alerts,
                );
            }
            Command::Rules { reading } => {
                return output::print(
                    form,
                    &session.look(&listing(reading), AlertsClient::list_rules).await?,
                    rules,
                );
            }
            Command::Put { name, when, queue, team, amber, red, for_s } => {
                let (queue, team, for_ms) =
                    (queue.unwrap_or_default(), team.unwrap_or_default(), u64::from(for_s) * 1_000);
                let rule = api::AlertRule {
                    name,
                    measure: when,
                    queue,
                    team,
                    amber,
                    red,
                    for_ms,
                    problem: String::new(),
                };
                let request =
                    api::PutAlertRuleRequest { rule: Some(rule), idempotency_key, tenant };
                session.change(&request, AlertsClient::put_rule).await?
            }
            Command::Remove { name } => {
                let request = api::RemoveAlertRuleRequest { name, idempotency_key, tenant };
                session.change(&request, AlertsClient::remove_rule).await?
            }
        };
        output::print(form, &reply, |_| "done".to_owned())
    })
}

fn amount(measure: &str, amount: Option<u32>) -> String {
    match (Measure::ALL.into_iter().find(|known| known.word() == measure), amount) {
        (_, None) => "-".to_owned(),
        (Some(Measure::ServiceLevel), Some(amount)) => format!("{amount} %"),
        (Some(Measure::Waiting) | None, Some(amount)) => amount.to_string(),
        (Some(_), Some(amount)) => format!("{amount} s"),
    }
}

fn alerts(reply: &api::AlertList) -> String {
    if reply.alerts.is_empty() {
        return "no alert fires".to_owned();
    }
    let now_ms = reply.as_of.map_or(0, |as_of| as_of.cluster_time_ms);
    let cells = |alert: &api::Alert| {
        let api::Alert { level, rule, measure, queue, agent, .. } = alert.clone();
        let (was, since) =
            (amount(&measure, Some(alert.amount)), duration(now_ms.saturating_sub(alert.since_ms)));
        [level, rule, measure, or_dash(&queue), or_dash(&agent), was, since]
    };
    output::table(
        ["level", "rule", "when", "queue", "agent", "fired at", "for"],
        reply.alerts.iter().map(cells),
    )
}

fn rules(reply: &api::ListAlertRulesReply) -> String {
    let cells = |rule: &api::AlertRule| {
        let api::AlertRule { name, measure, queue, team, amber, red, for_ms, problem } =
            rule.clone();
        let (amber, red) = (amount(&measure, amber), amount(&measure, red));
        [
            name,
            measure,
            or_dash(&queue),
            or_dash(&team),
            amber,
            red,
            format!("{} s", for_ms / 1_000),
            problem,
        ]
    };
    let head = ["rule", "when", "queue", "team", "amber", "red", "for", "problem"];
    output::table_without_empty_end(head, reply.rules.iter().map(cells))
}
