//! `tandem report`.

use std::time::Duration;

use clap::{Args, Subcommand, builder::PossibleValuesParser};
use tandem_cluster::saved_reports::Period;
use tandem_node::rpc::saved_reports_client::SavedReportsClient;
use tandem_proto::api::v1 as api;

use super::{
    CliError, Connection, Reading,
    connect::{Session, block_on},
    events::clock,
    output::{self, or_dash},
};

/// A mail server may take its time.
pub(super) const SENT_WITHIN: Duration = Duration::from_secs(90);

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List saved reports, with their next time and their last failure.
    #[command(after_help = "Example:\n  tandem report list")]
    List {
        #[command(flatten)]
        reading: Reading,
    },
    /// Save a report, or replace it. `tandem stats` shows figures at once.
    #[command(
        after_help = "Examples:\n  tandem report put weekly --period last-week --at 07:00 --time-zone Europe/Berlin --mail-to sue@example.net\n  tandem report put north --of agent --team north --by all --period yesterday --calendar office --webhook bi"
    )]
    Put(Box<Report>),
    /// Send a saved report now, besides its timing.
    #[command(after_help = "Example:\n  tandem report send weekly")]
    Send {
        /// Name of the report.
        name: String,
    },
    /// Remove a saved report.
    #[command(after_help = "Example:\n  tandem report remove weekly")]
    Remove {
        /// Name of the report.
        name: String,
    },
}

#[derive(Debug, Args)]
struct Report {
    /// Name of the report.
    name: String,
    /// Subject of its mail [default: the name].
    #[arg(long)]
    title: Option<String>,
    /// What it has a row for.
    #[arg(long, value_name = "SUBJECT", default_value = "queue",
        value_parser = ["queue", "agent", "team", "number", "site", "tenant", "outgoing-queue", "outgoing-agent", "break", "outcome"])]
    of: String,
    /// Only the queue, agent, team, number or site of this name.
    #[arg(long, value_name = "NAME")]
    only: Option<String>,
    /// Only this team with those below it, and the queues that it serves.
    #[arg(long)]
    team: Option<String>,
    /// The time that it covers, seen from when it is sent.
    #[arg(long, value_parser = PossibleValuesParser::new(Period::ALL.map(Period::word)))]
    period: String,
    /// The steps in which figures are added up.
    #[arg(long, default_value = "day", value_parser = ["quarter", "hour", "day", "week", "month", "all"])]
    by: String,
    /// Whose clocks count, as Europe/Berlin [default: this computer's].
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
    /// Send it at this time of the day: last week's on Mondays, last month's on the first, and all others daily.
    #[arg(long, value_name = "HH:MM")]
    at: Option<String>,
    /// Send it whenever this calendar opens.
    #[arg(long, conflicts_with = "at")]
    calendar: Option<String>,
    /// Mail it to this address; may be repeated.
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    mail_to: Vec<String>,
    /// Send it to this webhook.
    #[arg(long)]
    webhook: Option<String>,
}

impl From<Report> for api::SavedReport {
    fn from(report: Report) -> Self {
        let own_zone = || jiff::tz::TimeZone::system().iana_name().map(str::to_owned);
        Self {
            name: report.name,
            title: report.title.unwrap_or_default(),
            subject: report.of,
            only: report.only.unwrap_or_default(),
            team: report.team.unwrap_or_default(),
            by: report.by,
            time_zone: report.time_zone.or_else(own_zone).unwrap_or_default(),
            period: report.period,
            at: report.at.unwrap_or_default(),
            calendar: report.calendar.unwrap_or_default(),
            mail_to: report.mail_to,
            webhook: report.webhook.unwrap_or_default(),
            ..Self::default()
        }
    }
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let (form, mut session) = (arguments.connection.output, Session::new(&arguments.connection)?);
    let (tenant, idempotency_key) = (session.tenant(), session.key());
    block_on(async {
        let reply = match arguments.command {
            Command::List { reading } => {
                let request = api::ListSavedReportsRequest {
                    consistency: reading.consistency.into(),
                    tenant,
                };
                return output::print(
                    form,
                    &session.look(&request, SavedReportsClient::list).await?,
                    table,
                );
            }
            Command::Put(report) => {
                let request = api::PutSavedReportRequest {
                    report: Some((*report).into()),
                    idempotency_key,
                    tenant,
                };
                session.change(&request, SavedReportsClient::put).await?
            }
            Command::Send { name } => {
                session.allow(SENT_WITHIN);
                session
                    .change(
                        &api::SavedReportRequest { name, idempotency_key, tenant },
                        SavedReportsClient::send,
                    )
                    .await?
            }
            Command::Remove { name } => {
                session
                    .change(
                        &api::SavedReportRequest { name, idempotency_key, tenant },
                        SavedReportsClient::remove,
                    )
                    .await?
            }
        };
        output::print(form, &reply, |_| "done".to_owned())
    })
}

fn table(reply: &api::ListSavedReportsReply) -> String {
    let time = |utc_ms| if utc_ms == 0 { "-".to_owned() } else { clock(utc_ms) };
    let cells = |report: &api::SavedReport| {
        let webhook = (!report.webhook.is_empty()).then(|| format!("webhook {}", report.webhook));
        let to: Vec<String> = report.mail_to.iter().cloned().chain(webhook).collect();
        let api::SavedReport { name, subject, period, time_zone, failure, .. } = report.clone();
        let (next, last) = (time(report.next_utc_ms), time(report.last_sent_utc_ms));
        [name, subject, period, time_zone, or_dash(&to.join(", ")), next, last, failure]
    };
    let head = ["report", "of", "period", "time zone", "to", "next", "last sent", "failure"];
    output::table_without_empty_end(head, reply.reports.iter().map(cells))
}
