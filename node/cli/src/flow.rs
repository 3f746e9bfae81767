//! `tandem flow`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use jiff::Timestamp;
use tandem_proto::api::v1::{
    Flow, FlowTest, ListFlowsReply, ListFlowsRequest, RemoveFlowRequest, TestFlowRequest,
    TrailMark, Visit, test_flow_request::When,
};

use super::{
    CliError, Connection, Reading,
    config::files,
    connect::{Session, block_on},
    moments,
    output::{self, duration, or_dash},
    settings::done,
};
use tandem_node::rpc::flows_client::FlowsClient;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List flows, what leads to them, and where their callers are. To create or change a flow, use
    /// `tandem config apply`.
    #[command(after_help = "Example:\n  tandem flow list")]
    List {
        #[command(flatten)]
        reading: Reading,
    },
    /// Show the steps of a flow and the callers in each.
    #[command(after_help = "Example:\n  tandem flow show main")]
    Show {
        /// Name of the flow.
        #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
        name: String,
        #[command(flatten)]
        reading: Reading,
    },
    /// Simulate a call to a number, and print what happens.
    ///
    /// No call is made, no external program is asked, and nothing is changed. The simulation
    /// assumes that queues are staffed and not full, and that outside numbers answer if a trunk
    /// can call them.
    #[command(
        after_help = "Examples:\n  tandem flow test 100 --keys 2\n  tandem flow test 100 --keys '11000#' --answer gold\n  tandem flow test 100 --at '2026-12-24 18:00'\n  tandem flow test 100 --file menu.toml --closed"
    )]
    Test(Test),
    /// Remove a flow that no number or queue leads to. Callers who are still in it go to the queue
    /// of the number that they called.
    #[command(after_help = "Example:\n  tandem flow remove main")]
    Remove {
        /// Name of the flow.
        name: String,
    },
}

#[derive(Debug, Args)]
struct Test {
    /// The called number.
    number: String,
    /// Keys that the caller presses, in order. A comma stands for silence until the step stops
    /// waiting. After the last key the caller is silent.
    #[arg(long, default_value = "", hide_default_value = true)]
    keys: String,
    /// The caller's number [default: withheld].
    #[arg(long, value_name = "NUMBER")]
    caller: Option<String>,
    /// Time of the call in this computer's time zone, such as 09:00 or '2026-12-24 09:00' [default:
    /// now].
    #[arg(long, value_name = "TIME", value_parser = moments::from, group = "when")]
    at: Option<Timestamp>,
    /// Treat all calendars as open.
    #[arg(long, group = "when")]
    open: bool,
    /// Treat all calendars as closed.
    #[arg(long, group = "when")]
    closed: bool,
    /// Answer of the external program to an `ask` step. Repeat the option for each such step
    /// [default: no answer].
    #[arg(long, value_name = "WORD")]
    answer: Vec<String>,
    /// Simulate the call as if these configuration files or folders were applied.
    #[arg(long, value_name = "FILE", num_args = 1..)]
    file: Vec<PathBuf>,
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let form = arguments.connection.output;
    let session = Session::new(&arguments.connection)?;
    let (idempotency_key, tenant) = (session.key(), session.tenant());
    match arguments.command {
        Command::List { reading } => {
            output::print(form, &list(&session, String::new(), &reading)?, table)
        }
        Command::Show { name, reading } => {
            let reply = list(&session, name, &reading)?;
            output::print(form, &reply, |reply| reply.flows.iter().map(steps).collect())
        }
        Command::Test(test) => {
            let at = test.at.map(|at| u64::try_from(at.as_millisecond()).unwrap_or_default());
            let hours = (test.open || test.closed).then_some(When::Open(test.open));
            let request = TestFlowRequest {
                tenant,
                number: test.number,
                keys: test.keys,
                caller: test.caller.unwrap_or_default(),
                when: at.map(When::AtUtcMs).or(hours),
                answers: test.answer,
                documents: files::read(&test.file)?,
            };
            let reply = block_on(session.look(&request, FlowsClient::test))?;
            output::print(form, &reply, played)
        }
        Command::Remove { name } => {
            let request = RemoveFlowRequest { name, idempotency_key, tenant };
            let reply = block_on(session.change(&request, FlowsClient::remove))?;
            output::print(form, &reply, done)
        }
    }
}

fn list(session: &Session, name: String, reading: &Reading) -> Result<ListFlowsReply, CliError> {
    let (consistency, tenant) = (reading.consistency.into(), session.tenant());
    let request = ListFlowsRequest { consistency, tenant, name };
    block_on(session.look(&request, FlowsClient::list))
}

fn table(reply: &ListFlowsReply) -> String {
    let rows = reply.flows.iter().map(|flow| {
        let taken = flow.steps.iter().filter(|step| step.callers > 0);
        let callers: Vec<String> =
            taken.map(|it| format!("{} in {}", it.callers, it.name)).collect();
        [
            flow.name.clone(),
            flow.steps.len().to_string(),
            or_dash(&flow.numbers.join(" ")),
            or_dash(&callers.join(", ")),
            flow.exit_queues.join(" "),
        ]
    });
    output::table_without_empty_end(["flow", "steps", "numbers", "callers", "exit key of"], rows)
}

fn steps(flow: &Flow) -> String {
    let mut text = format!("flow {}; numbers: {}", flow.name, or_dash(&flow.numbers.join(" ")));
    if !flow.exit_queues.is_empty() {
        text = format!("{text}; exit key of: {}", flow.exit_queues.join(" "));
    }
    let rows = flow.steps.iter().map(|step| {
        [step.name.clone(), step.does.clone(), step.callers.to_string(), step.settings.clone()]
    });
    format!("{text}\n\n{}", output::table(["step", "does", "callers", "settings"], rows))
}

fn played(test: &FlowTest) -> String {
    let end = match test.end.as_str() {
        "queued" => format!("in queue {}", test.to),
        "voicemail" => format!("with a message in queue {}", test.to),
        "transferred" => format!("at the outside number {}", test.to),
        "announcement" => "with a switch of the announcement for everybody".to_owned(),
        "hung-up-on" => "Tandem hangs up".to_owned(),
        other => other.to_owned(),
    };
    let facts = [
        ("ends", end),
        ("language", test.language.clone()),
        ("skill", test.skill.clone()),
        ("priority", test.priority.to_string()),
        ("attributes", pairs(test.attributes.iter())),
        ("keys that no step took", test.keys_left.clone()),
    ];
    let facts = facts.iter().filter(|(_, value)| !value.is_empty());
    let facts = facts.map(|(fact, value)| format!("{fact}: {value}"));
    test.trail.iter().map(line).chain([String::new()]).chain(facts).collect::<Vec<_>>().join("\n")
}

/// What happens within a step or a queue is indented.
pub(super) fn line(mark: &TrailMark) -> String {
    let is_head = matches!(mark.kind.as_str(), "entered" | "queued");
    format!("{}{}", if is_head { "" } else { "  " }, mark.text)
}

/// For a contact's record; what it does not have is empty.
pub(super) fn facts(visit: &Visit) -> [(&'static str, String); 7] {
    [
        ("flow", visit.flow.clone()),
        ("in its step", visit.step.clone()),
        ("language", visit.language.clone()),
        ("attributes", pairs(visit.attributes.iter())),
        ("rating", if visit.rating > 0 { format!("{} of 5", visit.rating) } else { String::new() }),
        (
            "voicemail",
            visit.voicemail_ms.map(|ms| duration(ms.next_multiple_of(1_000))).unwrap_or_default(),
        ),
        ("went on as", visit.continued_as.clone()),
    ]
}

/// `a=1, b=2`.
pub(super) fn pairs<'a>(all: impl Iterator<Item = (&'a String, impl std::fmt::Display)>) -> String {
    all.map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(", ")
}
