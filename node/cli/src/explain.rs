//! `tandem explain`.

use clap::Args;
use tandem_proto::api::v1::{Contact, Decision, ExplainRequest, Explanation, TrailMark};

use super::{
    CliError, Connection, Reading,
    connect::{Session, block_on},
    events, flow,
    output::{self, duration, or_dash},
};
use tandem_node::rpc::contacts_client::ContactsClient;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// ID of the contact, such as contact_0_123. `tandem contact list` shows the IDs.
    id: String,
    /// Explain only why this agent did or did not get the contact.
    #[arg(long, default_value = "", hide_default_value = true)]
    agent: String,
    /// Show at most this many agents.
    #[arg(long, default_value_t = 200)]
    limit: u32,
    #[command(flatten)]
    reading: Reading,
    #[command(flatten)]
    connection: Connection,
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let form = arguments.connection.output;
    let session = Session::new(&arguments.connection)?;
    block_on(async {
        let request = ExplainRequest {
            consistency: arguments.reading.consistency.into(),
            id: arguments.id,
            agent: arguments.agent,
            limit: arguments.limit,
            with_note: true,
            tenant: session.tenant(),
        };
        let reply = session.look(&request, ContactsClient::explain).await?;
        output::print(form, &reply, text)
    })
}

fn text(reply: &Explanation) -> String {
    let contact = reply.contact.clone().unwrap_or_default();
    let mut lines = vec![standing(&contact, Some(reply.ahead))];
    let has_queued = !is_before_queue(&contact);
    lines.extend(has_queued.then(|| asks(&contact)));
    let facts = contact.visit.iter().flat_map(flow::facts).filter(|(_, it)| !it.is_empty());
    lines.extend(facts.map(|(fact, value)| format!("{fact}: {value}")));
    let said = [("outcome", &reply.outcome), ("note", &reply.note)]
        .into_iter()
        .filter(|(_, text)| !text.is_empty());
    lines.extend(said.map(|(what, text)| format!("{what}: {}", output::printable(text))));
    if let Some(decision) = &reply.decision {
        lines.extend(chosen(decision));
    }
    for failed in &reply.failed_offers {
        lines.push(format!(
            "offer {} to {} came to nothing {} ago: {}",
            failed.offer,
            failed.agent,
            duration(failed.ago_ms),
            failed.how
        ));
    }
    if !reply.trail.is_empty() {
        lines.push("\nwhat the caller heard and pressed:".to_owned());
        let seconds = |ms: u64| format!("{}.{}s", ms / 1_000, ms / 100 % 10);
        let line = |mark: &TrailMark| format!("  {:>7}  {}", seconds(mark.at_ms), flow::line(mark));
        lines.extend(reply.trail.iter().map(line));
    }
    if !reply.story.is_empty() {
        lines.push("\nwhat happened:".to_owned());
        lines.extend(reply.story.iter().map(|event| format!("  {}", events::line(event))));
        if reply.story_is_cut {
            lines.push("  ... (tandem events has the rest)".to_owned());
        }
    }
    let rows = reply.agents.iter().map(|agent| {
        [agent.name.clone(), agent.site.clone(), agent.why.clone(), or_dash(&agent.detail)]
    });
    if reply.agents.is_empty() && contact.end_reason.is_empty() && has_queued {
        lines.push(format!("no agent serves {}", contact.queue));
    }
    let mut text = lines.join("\n");
    if !reply.agents.is_empty() {
        text = format!("{text}\n\n{}", output::table(["agent", "site", "why", "detail"], rows));
    }
    if reply.more_agents {
        text.push_str("\nthere are more: raise --limit");
    }
    text
}

fn is_before_queue(contact: &Contact) -> bool {
    contact.state == "in-flow" || contact.end_reason == "ended-in-flow"
}

/// Where a contact stands, in one sentence.
pub(super) fn standing(contact: &Contact, ahead: Option<u64>) -> String {
    let waited = duration(contact.waited_ms);
    match contact.state.as_str() {
        "in-flow" => format!("{} has called {}, and is in no queue", contact.id, contact.called),
        _ if is_before_queue(contact) => {
            format!("{} is over; it called {}, and entered no queue", contact.id, contact.called)
        }
        "queued" | "unconfirmed" => format!(
            "{} is {} in {} and has waited for {waited}{}{}",
            contact.id,
            contact.state,
            contact.queue,
            ahead.map(|ahead| format!("; contacts ahead of it: {ahead}")).unwrap_or_default(),
            match contact.also.join(", ") {
                also if also.is_empty() => also,
                also => format!(". It waits in {also} as well, by the rules there"),
            }
        ),
        "offered" => format!(
            "{} rings at {}; it has waited in {} for {waited}",
            contact.id, contact.agent, contact.queue
        ),
        "resting" | "calling" => {
            let callback = contact.callback.clone().unwrap_or_default();
            let next = match contact.state.as_str() {
                "calling" => format!("{} calls them now", contact.agent),
                _ => format!("the next try comes in {}", duration(callback.next_in_ms)),
            };
            let (id, queue) = (&contact.id, &contact.queue);
            format!(
                "{id} is to be called back, in {queue}, after {} tries; {next}; it has waited for {waited}",
                callback.tries
            )
        }
        "connected" => format!(
            "{} talks with {} for {}{}; it waited in {} for {waited}",
            contact.id,
            contact.agent,
            duration(contact.talked_ms),
            super::contact::besides_talking(contact)
                .map(|what| format!(", {what}"))
                .unwrap_or_default(),
            contact.queue
        ),
        _ => format!(
            "{} is over ({}); it waited in {} for {waited}{}",
            contact.id,
            contact.end_reason,
            contact.queue,
            match (contact.agent.as_str(), contact.talked_ms) {
                ("", 0) => String::new(),
                // The agent's side was lost, and the caller left before another one was free.
                ("", talked) => format!(" and talked for {}", duration(talked)),
                (agent, talked) => format!(" and talked with {agent} for {}", duration(talked)),
            }
        ),
    }
}

fn asks(contact: &Contact) -> String {
    let mut parts = vec![format!("it asks for {}", contact.requirement)];
    if contact.step > 0 {
        parts.push(format!("step {} of its queue", contact.step));
    }
    if contact.reserve_levels > 0 {
        parts.push(format!("reserve agents up to level {}", contact.reserve_levels));
    }
    if contact.priority > 0 {
        parts.push(format!("priority {}", contact.priority));
    }
    if contact.urgent {
        parts.push("urgent".to_owned());
    }
    if contact.placed {
        parts.push("placed by hand".to_owned());
    }
    if !contact.waits_for.is_empty() {
        parts.push(format!("waits for {} alone", contact.waits_for));
    }
    parts.join(", ")
}

/// Why the latest offer went to whom it went.
fn chosen(decision: &Decision) -> Vec<String> {
    let why = match decision.choice.as_str() {
        "preferred" => "whom it waited for".to_owned(),
        "preferred-site" => format!("the first by {} of the preferred site", decision.strategy),
        "picked-up" => "who has picked it up while it rang at a colleague".to_owned(),
        "last-resort" => "who had dropped it before; nobody else was free".to_owned(),
        _ => format!("the first by {}", decision.strategy),
    };
    let occasion = match decision.occasion.as_str() {
        "agent-ready" => "when the agent became ready, as the first they may serve",
        "sweep" => "when callers and agents were brought together anew",
        _ => "when it came, or came back",
    };
    let mut lines = vec![format!(
        "offer {} went to {} at {} {} ago, {occasion}: {why}, idle for {}; {} in the line of {}",
        decision.offer,
        decision.agent,
        decision.site,
        duration(decision.ago_ms),
        duration(decision.idle_ms),
        decision.queue_len,
        decision.queue
    )];
    if !decision.next_agent.is_empty() {
        lines.push(format!(
            "next would have been {}, idle for {}{}",
            decision.next_agent,
            duration(decision.next_idle_ms),
            match (
                by_strategy(&decision.strategy, decision.rank),
                by_strategy(&decision.strategy, decision.next_rank),
            ) {
                (Some(ours), Some(theirs)) => format!(" ({theirs}, against {ours})"),
                _ => String::new(),
            }
        ));
    }
    lines
}

/// What a rank says to people; `None` where it is the idle time alone, or chance.
fn by_strategy(strategy: &str, rank: u64) -> Option<String> {
    match strategy {
        "most-skilled" => Some(format!("levels {}", u64::MAX - rank)),
        "least-skilled" => Some(format!("levels {rank}")),
        "fewest-contacts" => Some(format!("{rank} contacts")),
        "least-talk-time" => Some(format!("talked for {}", duration(rank))),
        "lowest-occupancy" => Some(format!("occupied {}.{} %", rank / 10_000, rank / 1_000 % 10)),
        "linear" => Some(format!("tier {}:{}", rank >> 16, rank & 0xffff)),
        "round-robin" if rank == 0 => Some("never asked".to_owned()),
        "round-robin" => Some(format!("last asked at {rank}")),
        _ => None,
    }
}
