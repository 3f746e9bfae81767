//! `tandem rebalance`.

use std::collections::BTreeMap;

use clap::{Args, Subcommand};
use tandem_proto::api::v1::{
    MembershipChange, Plan, PlanPreview, PlanReply, PlanRequest, PlanStatusReply,
    PlanStatusRequest, UndoPlanRequest,
};

use super::{
    CliError, Connection, Reading,
    connect::{Session, block_on},
    output::{self, duration},
};
use tandem_node::rpc::rebalance_client::RebalanceClient;

/// Said of a plan whose preview was shown.
const STRANDS: &str = "nothing was changed: callers would be left with nobody who could serve them; plan it otherwise, \
                       or insist on it with --strand";

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Show which contacts a plan would move, and the expected waits before and after. Changes
    /// nothing.
    #[command(
        after_help = "Examples:\n  tandem rebalance preview --weight lon=20 --weight par=80\n  tandem rebalance preview --weight lon=50 --agent amy=+sales --agent bob=-sales"
    )]
    Preview(Change),
    /// Carry out a plan in steps. New contacts, waiting contacts and agents' queues move together,
    /// and contacts keep their arrival times. Shows the preview and asks for confirmation.
    #[command(
        after_help = "Examples:\n  tandem rebalance apply --weight lon=20 --weight par=80 --steps 4 --every 30\n  tandem rebalance apply --agent bob=-sales --yes"
    )]
    Apply {
        #[command(flatten)]
        change: Change,
        #[command(flatten)]
        meant: Meant,
    },
    /// List plans and their progress.
    #[command(after_help = "Example:\n  tandem rebalance status")]
    Status {
        #[command(flatten)]
        reading: Reading,
    },
    /// Revert a plan in the same steps. Weights and queues that somebody has changed since are left
    /// alone and listed.
    #[command(after_help = "Example:\n  tandem rebalance undo 4711")]
    Undo {
        /// Number of the plan, from `tandem rebalance status`.
        #[arg(value_parser = plan_number)]
        plan: u64,
        /// Revert the plan even if that leaves callers without any agent who could serve them.
        #[arg(long)]
        strand: bool,
    },
}

#[derive(Debug, Args)]
struct Meant {
    /// Carry out the plan even if that leaves callers without any agent who could serve them.
    #[arg(long)]
    strand: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

#[derive(Debug, Args)]
struct Change {
    /// New weight of a site, from 0 to 100; may be repeated.
    #[arg(long = "weight", value_name = "SITE=WEIGHT", value_parser = weight)]
    weights: Vec<(String, u32)>,
    /// Add an agent to a queue (amy=+sales) or remove them from it (amy=-sales); may be repeated.
    #[arg(long = "agent", value_name = "AGENT=+QUEUE|-QUEUE", value_parser = membership)]
    agents: Vec<(String, Membership)>,
    /// Number of steps over which the change is spread.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=20))]
    steps: u32,
    /// Seconds between two steps.
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=3600))]
    every: u64,
}

#[derive(Debug, Clone)]
enum Membership {
    Join(String),
    Leave(String),
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let form = arguments.connection.output;
    let session = Session::new(&arguments.connection)?;
    block_on(async {
        match arguments.command {
            Command::Preview(change) => {
                let request = change.into_wire(String::new(), session.tenant());
                output::print(form, &look(&session, &request).await?, preview)
            }
            Command::Apply { change, meant } => {
                let mut request = change.into_wire(session.key(), session.tenant());
                request.strand = meant.strand;
                let shown = look(&session, &request).await?;
                output::say(&preview(&shown));
                let strands = shown.stranded > 0 || !shown.stranded_queues.is_empty();
                if strands && !meant.strand {
                    return Err(CliError::Refused(STRANDS.to_owned()));
                }
                if !meant.yes {
                    output::confirm()?;
                }
                let reply = session.change(&request, RebalanceClient::apply).await?;
                output::print(form, &reply, |reply| begun(reply, "is under way"))
            }
            Command::Status { reading } => {
                let request = PlanStatusRequest {
                    consistency: reading.consistency.into(),
                    tenant: session.tenant(),
                };
                let reply = session.look(&request, RebalanceClient::status).await?;
                output::print(form, &reply, status)
            }
            Command::Undo { plan, strand } => {
                let request = UndoPlanRequest {
                    plan,
                    strand,
                    idempotency_key: session.key(),
                    tenant: session.tenant(),
                };
                let reply = session.change(&request, RebalanceClient::undo).await?;
                output::print(form, &reply, |reply| begun(reply, "is being undone"))
            }
        }
    })
}

/// Errors of earlier releases call a plan `ord_4711`.
fn plan_number(text: &str) -> Result<u64, String> {
    let number = text.strip_prefix("ord_").unwrap_or(text);
    number
        .parse()
        .map_err(|_| "write the plan's number, 4711: tandem rebalance status shows it".to_owned())
}

async fn look(session: &Session, request: &PlanRequest) -> Result<PlanPreview, CliError> {
    session.look(request, RebalanceClient::preview).await
}

impl Change {
    fn into_wire(self, idempotency_key: String, tenant: String) -> PlanRequest {
        let mut agents: BTreeMap<String, MembershipChange> = BTreeMap::new();
        for (agent, change) in self.agents {
            let of_agent = agents.entry(agent.clone()).or_default();
            of_agent.agent = agent;
            match change {
                Membership::Join(queue) => of_agent.join.push(queue),
                Membership::Leave(queue) => of_agent.leave.push(queue),
            }
        }
        PlanRequest {
            weights: self.weights.into_iter().collect(),
            agents: agents.into_values().collect(),
            steps: self.steps,
            every_ms: self.every.saturating_mul(1_000),
            idempotency_key,
            tenant,
            strand: false,
        }
    }
}

fn weight(text: &str) -> Result<(String, u32), String> {
    let (site, weight) = text.split_once('=').ok_or("write it as site=weight, such as lon=20")?;
    let weight = weight.parse().map_err(|_| format!("{weight:?} is no weight from 0 to 100"))?;
    Ok((site.to_owned(), weight))
}

fn membership(text: &str) -> Result<(String, Membership), String> {
    let (agent, queue) = text
        .split_once('=')
        .ok_or("write it as agent=+queue or agent=-queue, such as amy=+sales")?;
    let change = match (queue.strip_prefix('+'), queue.strip_prefix('-')) {
        (Some(queue), _) => Membership::Join(queue.to_owned()),
        (_, Some(queue)) => Membership::Leave(queue.to_owned()),
        _ => return Err(format!("{queue:?} begins with neither + nor -")),
    };
    Ok((agent.to_owned(), change))
}

fn preview(reply: &PlanPreview) -> String {
    let wait = |ms: Option<u64>| ms.map_or_else(|| "nobody there".to_owned(), duration);
    let rows = reply.places.iter().map(|place| {
        [
            place.queue.clone(),
            place.site.clone(),
            format!("{} -> {}", place.waiting_before, place.waiting_after),
            format!("{} -> {}", place.agents_before, place.agents_after),
            format!(
                "{} -> {}",
                wait(place.expected_wait_before_ms),
                wait(place.expected_wait_after_ms)
            ),
        ]
    });
    let table = output::table(["queue", "site", "waiting", "agents", "expected wait"], rows);
    let stranded = reply.stranded_queues.iter().map(|row| {
        let numbers = match row.numbers.len() {
            0 => String::new(),
            _ => format!(", and all who call {}", row.numbers.join(" ")),
        };
        format!("\nnobody could serve in {}: {} waiting{numbers}", row.queue, row.waiting)
    });
    format!(
        "waiting contacts that would move: {}; agents whose queues would change: {}; contacts left with \
         nobody at work: {}{}\n\n{table}",
        reply.moved,
        reply.agents,
        reply.stranded,
        stranded.collect::<String>()
    )
}

fn begun(reply: &PlanReply, what: &str) -> String {
    let left = reply.left_sites.iter().map(|site| format!("the weight of site {site}"));
    let left = left.chain(reply.left_agents.iter().map(|agent| format!("queues of agent {agent}")));
    let left: Vec<String> = left.collect();
    let left = match left.len() {
        0 => String::new(),
        _ => format!("\nleft as somebody has changed it since: {}", left.join(", ")),
    };
    format!("plan {} {what}; tandem rebalance status shows how far it is{left}", reply.plan)
}

fn status(reply: &PlanStatusReply) -> String {
    let rows = reply.plans.iter().map(|plan| {
        [
            plan.id.to_string(),
            plan.state.clone(),
            format!("{} of {}", plan.taken, plan.steps),
            plan.next_in_ms.map_or_else(|| "-".to_owned(), duration),
            duration(plan.began_ago_ms),
            changes(plan),
        ]
    });
    output::table(["plan", "state", "steps", "next in", "began ago", "changes"], rows)
}

fn changes(plan: &Plan) -> String {
    let weights = plan.weights.iter().map(|change| {
        format!("{} {} -> {} (now {})", change.site, change.from, change.to, change.now)
    });
    let agents = plan.agents.iter().map(|change| {
        let join = change.join.iter().map(|queue| format!("+{queue}"));
        let leave = change.leave.iter().map(|queue| format!("-{queue}"));
        format!("{} {}", change.agent, join.chain(leave).collect::<Vec<_>>().join(" "))
    });
    weights.chain(agents).collect::<Vec<_>>().join(", ")
}
