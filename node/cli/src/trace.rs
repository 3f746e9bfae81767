//! `tandem trace`.

use clap::Args;
use jiff::{Timestamp, tz::TimeZone};
use tandem_proto::api::v1::{Event, LegMedia, TraceReply, TraceRequest, TraceStep};

use super::{
    CliError, Connection, Reading,
    connect::{Session, block_on},
    events, explain,
    output::{self, duration},
};
use tandem_node::rpc::contacts_client::ContactsClient;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// ID of the contact, such as contact_0_123. `tandem contact list` and `tandem events` show the
    /// IDs.
    id: String,
    #[command(flatten)]
    reading: Reading,
    #[command(flatten)]
    connection: Connection,
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let session = Session::new(&arguments.connection)?;
    let request = TraceRequest {
        consistency: arguments.reading.consistency.into(),
        id: arguments.id,
        tenant: session.tenant(),
    };
    let reply = block_on(session.look(&request, ContactsClient::trace))?;
    output::print(arguments.connection.output, &reply, text)
}

fn text(reply: &TraceReply) -> String {
    let mut parts = vec![explain::standing(&reply.contact.clone().unwrap_or_default(), None)];
    let mut rows: Vec<_> =
        reply.steps.iter().map(step).chain(reply.events.iter().map(entry)).collect();
    rows.sort_by_key(|(utc_us, _)| *utc_us);
    if let Some(&(first_us, _)) = rows.first() {
        let first = Timestamp::from_microsecond(first_us.cast_signed()).unwrap_or_default();
        let first = first.to_zoned_datetime(TimeZone::system());
        parts[0] +=
            &format!("\nseconds count from {}", first.strftime("%Y-%m-%d %H:%M:%S%.3f %:z"));
        let timed = rows.into_iter().map(|(utc_us, [node, party, what, peer])| {
            [format!("{:>8.3}", (utc_us - first_us) as f64 / 1e6), node, party, what, peer]
        });
        parts.push(output::table([" seconds", "node", "leg of", "what", "peer"], timed));
    }
    if !reply.media.is_empty() {
        let head = [
            "audio of",
            "relay",
            "for",
            "received",
            "lost",
            "sent",
            "jitter",
            "round trip",
            "longest gap",
            "mos",
        ];
        parts.push(output::table(head, reply.media.iter().map(media)));
    }
    parts.extend((!reply.missing.is_empty()).then(|| reply.missing.join("\n")));
    parts.join("\n\n")
}

fn party(agent: &str) -> String {
    match agent {
        "" => "caller".to_owned(),
        // No name has a space: these are the words that stand for a lent agent.
        words if words.contains(' ') => words.to_owned(),
        name => format!("agent {name}"),
    }
}

/// The arrows point from the phone or trunk on the left to Tandem on the right.
fn step(step: &TraceStep) -> (u64, [String; 4]) {
    let what = match step.kind.as_str() {
        "sip" => {
            let arrow = if step.direction == "in" { "-->" } else { "<--" };
            let body = if step.has_body { ", body" } else { "" };
            let cseq = step.cseq.trim_end_matches(&step.text).trim_end();
            format!("{arrow} {} ({cseq}{body})", step.text)
        }
        _ => format!("    {}", step.text),
    };
    let peer = format!("{} {}", step.peer, step.transport);
    (step.utc_us, [step.node.clone(), party(&step.agent), what, peer])
}

fn entry(event: &Event) -> (u64, [String; 4]) {
    let details = events::details(&Event { contact: String::new(), ..event.clone() });
    let what = format!("  * {} {details}", event.kind);
    // The log counts whole milliseconds, and follows what caused the entry.
    (
        event.utc_ms * 1_000 + 999,
        [format!("log {}", event.index), String::new(), what, String::new()],
    )
}

fn media(leg: &LegMedia) -> [String; 10] {
    let ms = |us: u32| format!("{:.1} ms", f64::from(us) / 1e3);
    let dash = || "-".to_owned();
    [
        party(&leg.agent),
        leg.relay.clone(),
        duration(leg.duration_ms) + if leg.goes_on { " so far" } else { "" },
        leg.received.to_string(),
        leg.lost.to_string(),
        leg.sent.to_string(),
        ms(leg.jitter_us),
        if leg.round_trip_us == 0 { dash() } else { ms(leg.round_trip_us) },
        format!("{} ms", leg.largest_gap_ms),
        leg.mos.map_or_else(dash, |mos| format!("{mos:.1}")),
    ]
}
