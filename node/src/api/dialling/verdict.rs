//! `Dialling.Test`: what would become of a number, by the same functions that decide in the log.

use tandem_cluster::{
    calls::conversation::{Refusal, Target},
    outgoing::{Callee, Placing},
};
use tandem_proto::api::v1::DialTestReply;
use tandem_routing::{
    entity::Agent,
    name::Name,
    settings::{EmergencyRoute, Grant},
};
use tonic::Status;

use crate::api::{desk::find, read::View};

/// The route of the phone at which an agent sits, if this is one of its emergency numbers.
fn emergency(view: View<'_>, agent: &Agent, dialled: &str) -> Option<EmergencyRoute> {
    let phone = view.machine.seats_of(agent.id).next().unwrap_or(agent.id.into());
    Some(view.machine.emergency_route(phone))
        .filter(|route| route.takes(&EmergencyRoute::digits_of(dialled)))
}

/// A click needs the log and a phone that rings, and an emergency call must depend on neither.
pub(super) fn refuse_emergency(view: View<'_>, agent: &Name, dialled: &str) -> Result<(), Status> {
    match emergency(view, find(view, agent)?, dialled) {
        Some(_) => Err(Status::failed_precondition(
            "this is an emergency number, and nobody was called; dial it at the phone",
        )),
        None => Ok(()),
    }
}

pub(super) fn of(
    view: View<'_>,
    agent: &Agent,
    queue: Option<&Name>,
    (dialled, target): (&str, &Target),
) -> DialTestReply {
    let reply = |verdict: &str, reason: String| DialTestReply {
        verdict: verdict.to_owned(),
        reason,
        ..<_>::default()
    };
    if let Some(route) = emergency(view, agent, dialled) {
        let address = if route.address.is_empty() { "no address is set" } else { &route.address };
        let has_trunk = !route.trunks.is_empty()
            || view
                .machine
                .nodes()
                .iter()
                .filter(|node| node.is_member() && node.site == agent.site)
                .any(|node| view.machine.last_outbound_trunk(node.id).is_some());
        let said = match has_trunk {
            true => reply(
                "emergency",
                format!(
                    "it is an emergency number of site {}, and no rule applies; {address}",
                    route.site
                ),
            ),
            false => reply(
                "refused",
                format!(
                    "it is an emergency number, but site {} has no trunk for it; give it one with --emergency-trunk",
                    route.site
                ),
            ),
        };
        let trunks = route.trunks.iter().map(Name::to_string).collect();
        let of_trunks = route
            .trunks
            .iter()
            .find_map(|name| view.machine.queue().trunk_named(name)?.shown_number.clone());
        let last_resort = route.last_resort_number.as_ref().map(Name::to_string);
        let shown = route.shown_number.or(of_trunks).or(last_resort);
        let warning = if shown.is_none() {
            "; it would show no number, so set --emergency-shown-number"
        } else {
            ""
        };
        return DialTestReply {
            to: EmergencyRoute::digits_of(dialled),
            shown_number: shown.unwrap_or_default(),
            reason: said.reason + warning,
            trunks,
            ..said
        };
    }
    let judge = |Placing { callee, exit, queue, parties }| -> Result<DialTestReply, Refusal> {
        let said = match callee {
            Callee::Agent(_) => reply("agent", "it reaches a colleague".to_owned()),
            Callee::Queue(_) => reply("queue", "it waits in a queue".to_owned()),
            Callee::Outside(_) if !view.machine.can_call_out() => return Err(Refusal::NoTrunk),
            Callee::Outside(number) => DialTestReply {
                shown_number: parties.called.to_string(),
                length_max_ms: view.machine.outside_room(exit)?.0,
                ..reply("outside", reason(view.machine.check_exit(exit, &number)?))
            },
        };
        Ok(DialTestReply {
            to: parties.caller.expose().to_owned(),
            queue: view.queue_name(queue),
            ..said
        })
    };
    view.machine
        .placing(agent, queue, target)
        .and_then(judge)
        .unwrap_or_else(|why| reply("refused", why.to_string()))
}

fn reason(grant: Grant) -> String {
    match grant {
        Grant::Unneeded => "no rule forbids it".to_owned(),
        Grant::Prefix { holder, prefix } => {
            format!("{holder} allows the numbers that begin with {prefix}")
        }
        Grant::Classes(classes) => {
            let words: Vec<&str> = classes.iter().map(|class| class.word()).collect();
            format!("the number is {}, which the agent may call", words.join(" and "))
        }
    }
}
