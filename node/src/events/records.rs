//! Records of the feed as the API says them.

use tandem_cluster::{
    alerts::Alert,
    campaigns::{attempt::AttemptResult, lead::LeadId},
    feed::{Consulted, FeedRow, FlowExit, OverflowCause, Recipient, Record, Standing, Thing, What},
    ids::ContactId,
    outgoing::{About, PromiseStep, emergency::EmergencyCall},
    recording::{Missed, RecordingEvent},
};
use tandem_proto::api::v1::{CallerNumbers, Event};
use tandem_routing::{
    entity::{DeviceState, SiteState, Unreached},
    ids::TenantId,
    name::{CallerNumber, Name},
};

use super::kinds::{emergency_kind, kind};
use crate::view::{end_reason, explain::how as how_ended, reason_name};

/// The events of a stored row.
pub(crate) fn events(row: FeedRow, numbers: CallerNumbers) -> impl Iterator<Item = Event> {
    let (index, position, head) = (row.index, row.position, row.head);
    row.records.into_iter().zip(0_u32..).map(move |(record, at)| {
        let Record { tenant, tenant_name, what } = record;
        let tenant = match (tenant, tenant_name) {
            (TenantId::CLUSTER, _) => String::new(),
            (TenantId::DEFAULT, _) => TenantId::DEFAULT_NAME.to_owned(),
            (_, Some(name)) => name.to_string(),
            (id, None) => id.to_string(),
        };
        Event {
            index,
            position: position + at,
            number: tandem_cluster::feed::event_number(head.first + u64::from(at)),
            cluster_time_ms: head.time.0,
            utc_ms: head.utc.map_or(0, |utc| utc.0),
            tenant,
            ..said(what, numbers)
        }
    })
}

/// A caller's number, as the consumer may see it.
pub(crate) fn number(caller: &CallerNumber, numbers: CallerNumbers) -> String {
    match numbers {
        CallerNumbers::Hidden => caller.to_string(),
        CallerNumbers::Shown => caller.expose().to_owned(),
    }
}

/// What a record says, without where it stands.
fn said(what: What, numbers: CallerNumbers) -> Event {
    let kind = kind(&what).to_owned();
    let number = |caller: &CallerNumber| number(caller, numbers);
    let names = |names: &[Name]| names.iter().map(ToString::to_string).collect();
    let event = Event { kind, ..Event::default() };
    match what {
        What::ContactEntered {
            contact,
            queue,
            caller,
            called,
            site,
            priority,
            came_as,
            waited,
            channel,
        } => Event {
            channel: channel.to_string(),
            contact: contact.to_string(),
            queue: queue.to_string(),
            caller: number(&caller),
            called: called.to_string(),
            site: site.to_string(),
            priority: u32::from(priority),
            came_as,
            waited_ms: waited.0,
            ..event
        },
        What::ContactOverflowed {
            contact,
            from,
            to,
            caller,
            why,
            waited,
            in_queue,
            position,
            came_as,
            came_as_to,
        } => Event {
            contact: contact.to_string(),
            queue: from.to_string(),
            to_queue: to.to_string(),
            caller: number(&caller),
            reason: overflow(why).to_owned(),
            waited_ms: waited.0,
            in_queue_ms: in_queue.0,
            place: position,
            came_as,
            came_as_to,
            ..event
        },
        What::ContactMoved { contact, queue, from, to } => Event {
            contact: contact.to_string(),
            queue: queue.to_string(),
            site: from.to_string(),
            to_site: to.to_string(),
            ..event
        },
        What::OfferMade { contact, queue, offer, agent, site, waited } => Event {
            contact: contact.to_string(),
            queue: queue.to_string(),
            offer: offer.0,
            agent: agent.to_string(),
            site: site.to_string(),
            waited_ms: waited.0,
            ..event
        },
        What::OfferEnded { contact, queue, offer, agent, how, ring } => Event {
            contact: contact.to_string(),
            queue: queue.to_string(),
            offer: offer.0,
            agent: agent.to_string(),
            reason: how_ended(how).to_owned(),
            ring_ms: ring.0,
            ..event
        },
        What::ContactConnected { contact, queue, offer, agent, site, waited, in_queue, ring } => {
            Event {
                contact: contact.to_string(),
                queue: queue.to_string(),
                offer: offer.0,
                agent: agent.to_string(),
                site: site.to_string(),
                waited_ms: waited.0,
                in_queue_ms: in_queue.0,
                ring_ms: ring.0,
                ..event
            }
        }
        What::ContactRequeued {
            contact,
            queue,
            agent,
            caller,
            waited,
            in_queue,
            talk,
            came_as,
            position,
        } => Event {
            contact: contact.to_string(),
            queue: queue.to_string(),
            agent: agent.to_string(),
            caller: number(&caller),
            waited_ms: waited.0,
            in_queue_ms: in_queue.0,
            talk_ms: talk.0,
            came_as,
            place: position,
            ..event
        },
        What::ContactUnconfirmed { contact, queue } | What::ContactConfirmed { contact, queue } => {
            Event { contact: contact.to_string(), queue: queue.to_string(), ..event }
        }
        What::ContactLeft {
            contact,
            queue,
            reason,
            overflow: rule,
            waited,
            in_queue,
            position,
            came_as,
        } => Event {
            contact: contact.to_string(),
            queue: queue.to_string(),
            reason: rule.map_or(end_reason(reason), overflow).to_owned(),
            waited_ms: waited.0,
            in_queue_ms: in_queue.0,
            place: position,
            came_as,
            ..event
        },
        What::ContactCompleted {
            contact,
            queue,
            agent,
            reason,
            waited,
            in_queue,
            talk,
            came_as,
        } => Event {
            contact: contact.to_string(),
            queue: queue.to_string(),
            agent: agent.to_string(),
            reason: end_reason(reason).to_owned(),
            waited_ms: waited.0,
            in_queue_ms: in_queue.0,
            talk_ms: talk.0,
            came_as,
            ..event
        },
        What::AgentLoggedIn { agent, site, queues, standing } => {
            let (to, reason) = stands(&standing);
            let (agent, site, queues) = (agent.to_string(), site.to_string(), names(&queues));
            Event { agent, site, queues, to, reason, ..event }
        }
        What::AgentLoggedOut { agent, site, queues, logged_in } => Event {
            agent: agent.to_string(),
            site: site.to_string(),
            left_queues: names(&queues),
            lasted_ms: logged_in.0,
            ..event
        },
        What::AgentChanged { agent, site, from, to, lasted } => {
            let ((from, _), (to, reason)) = (stands(&from), stands(&to));
            let (agent, site, lasted_ms) = (agent.to_string(), site.to_string(), lasted.0);
            Event { agent, site, from, to, reason, lasted_ms, ..event }
        }
        What::AgentServes { agent, joined, left } => Event {
            agent: agent.to_string(),
            queues: names(&joined),
            left_queues: names(&left),
            ..event
        },
        What::DeviceChanged { agent, site, to } => Event {
            agent: agent.to_string(),
            site: site.to_string(),
            to: match to {
                DeviceState::Unregistered => "unregistered",
                DeviceState::Registered => "registered",
                DeviceState::Recovering => "recovering",
            }
            .to_owned(),
            ..event
        },
        What::PlanStepped { plan } => Event { plan: plan.0, ..event },
        What::SiteChanged { site, to } => Event {
            site: site.to_string(),
            to: match to {
                SiteState::Open => "open",
                SiteState::Draining => "draining",
                SiteState::Closed => "closed",
            }
            .to_owned(),
            ..event
        },
        What::Configured { thing, name } => {
            Event { thing: thing_name(thing).to_owned(), name: name.to_string(), ..event }
        }
        What::CallbackPromised { contact, queue, waited, in_queue, position, came_as } => Event {
            contact: contact.to_string(),
            queue: queue.to_string(),
            waited_ms: waited.0,
            in_queue_ms: in_queue.0,
            place: position,
            came_as,
            ..event
        },
        What::CallbackBegun { contact, queue, agent, site, waited } => Event {
            contact: contact.to_string(),
            queue: queue.to_string(),
            agent: agent.to_string(),
            site: site.to_string(),
            waited_ms: waited.0,
            ..event
        },
        What::CallbackFailed { contact, queue, agent, why } => Event {
            contact: contact.to_string(),
            queue: queue.to_string(),
            agent: agent.map(|agent| agent.to_string()).unwrap_or_default(),
            reason: unreached(why).to_owned(),
            ..event
        },
        What::CallbackEnded { contact, queue, reason, waited, tries } => Event {
            contact: contact.to_string(),
            queue: queue.to_string(),
            reason: end_reason(reason).to_owned(),
            waited_ms: waited.0,
            tries: tries.into(),
            ..event
        },
        What::CallerReached { contact, queue, caller, waited } => Event {
            contact: contact.to_string(),
            queue: queue.to_string(),
            caller: number(&caller),
            waited_ms: waited.0,
            ..event
        },
        What::CallerReturned { contact, queue, caller, waited, position } => Event {
            contact: contact.to_string(),
            queue: queue.to_string(),
            caller: number(&caller),
            waited_ms: waited.0,
            place: position,
            ..event
        },
        What::ContactTransferred { contact, queue, agent, to, caller, waited, talk } => {
            let (to_queue, to_agent, came_as_to) = match to {
                Recipient::Queue { queue, came_as } => (queue, String::new(), came_as),
                Recipient::Agent { agent, queue } => (queue, agent.to_string(), 0),
            };
            Event {
                contact: contact.to_string(),
                queue: queue.to_string(),
                agent: agent.to_string(),
                to_queue: to_queue.to_string(),
                to_agent,
                came_as_to,
                caller: number(&caller),
                waited_ms: waited.0,
                talk_ms: talk.0,
                ..event
            }
        }
        What::HoldBegun { contact, queue, agent } => Event {
            contact: contact.to_string(),
            queue: queue.to_string(),
            agent: agent.to_string(),
            ..event
        },
        What::HoldEnded { contact, queue, agent, lasted } => Event {
            contact: contact.to_string(),
            queue: queue.to_string(),
            agent: agent.to_string(),
            lasted_ms: lasted.0,
            ..event
        },
        What::Consultation { contact, queue, agent, with, .. } => {
            let (contact, queue, agent) =
                (contact.to_string(), queue.to_string(), agent.to_string());
            let event = Event { contact, queue, agent, ..event };
            match with {
                Consulted::Agent(agent) => Event { to_agent: agent.to_string(), ..event },
                Consulted::Queue(queue) => Event { to_queue: queue.to_string(), ..event },
                Consulted::Outside => event,
            }
        }
        What::FlowEntered { contact, flow, caller, called } => {
            let (contact, called) = (contact.to_string(), called.to_string());
            Event { contact, flow, caller: number(&caller), called, ..event }
        }
        What::FlowLeft { contact, flow, step, how, lasted } => {
            let (contact, reason) = (contact.to_string(), flow_exit(how).to_owned());
            Event { contact, flow, step, reason, lasted_ms: lasted.0, ..event }
        }
        What::ContactRated { contact, queue, agent, rating } => Event {
            contact: contact.to_string(),
            queue: queue.to_string(),
            agent: agent.to_string(),
            rating: rating.into(),
            ..event
        },
        What::Recording { contact, event: step } => {
            let (lasted, reason) = match step {
                RecordingEvent::Ready { length, gaps } => {
                    (length.0, if gaps.0 > 0 { "has-gaps" } else { "" })
                }
                RecordingEvent::Missed(Missed::Declined) => (0, "declined"),
                RecordingEvent::Missed(Missed::Quota) => (0, "quota"),
                RecordingEvent::Missed(Missed::NoStore) => (0, "no-store"),
                _ => (0, ""),
            };
            Event {
                contact: contact.to_string(),
                lasted_ms: lasted,
                reason: reason.to_owned(),
                ..event
            }
        }
        What::Supervision { contact, supervisor, step } => Event {
            contact: contact.to_string(),
            agent: supervisor.as_ref().map(ToString::to_string).unwrap_or_default(),
            reason: step.word().to_owned(),
            ..event
        },
        What::HelpAsked { contact, queue, agent } => Event {
            contact: contact.to_string(),
            queue: queue.to_string(),
            agent: agent
                .as_ref()
                .map_or(tandem_reports::visible::SOMEBODY, |name| name.as_str())
                .to_owned(),
            ..event
        },
        What::OutgoingBegun { contact, about, caller } => {
            Event { caller: number(&caller), ..outgoing(contact, about, event) }
        }
        What::OutgoingAnswered { contact, about } => outgoing(contact, about, event),
        What::OutgoingEnded { contact, about, talk } => {
            Event { talk_ms: talk.0, ..outgoing(contact, about, event) }
        }
        What::LimitReached { limit, agent } => {
            Event { agent: or_empty(agent), reason: limit.word().to_owned(), ..event }
        }
        What::Promise { id, queue, agent, due, step } => {
            let (reason, contact) = match step {
                PromiseStep::Made => ("made", String::new()),
                PromiseStep::Cancelled => ("cancelled", String::new()),
                PromiseStep::Due(contact) => ("due", contact.to_string()),
                PromiseStep::Lapsed => ("lapsed", String::new()),
            };
            let (name, queue, agent) = (id.0.to_string(), or_empty(queue), or_empty(agent));
            Event {
                name,
                queue,
                agent,
                contact,
                due_utc_ms: due.0,
                reason: reason.to_owned(),
                ..event
            }
        }
        What::Emergency(call) => emergency_event(&call),
        What::OutcomeGiven { contact, agent, code } => Event {
            contact: contact.to_string(),
            agent: or_empty(agent),
            outcome: or_empty(code),
            ..event
        },
        What::AlertFired(alert) => of_alert(&alert, event),
        What::AlertEnded { alert, lasted } => {
            let event = of_alert(&alert, event);
            Event {
                from: event.to.clone(),
                to: String::new(),
                amount: 0,
                lasted_ms: lasted.0,
                ..event
            }
        }
        What::AttemptEnded { campaign, lead, result, contact } => {
            of_attempt(&campaign, lead, result, contact, event)
        }
        What::AttemptWithReferenceEnded { campaign, lead, result, contact, reference, .. } => {
            Event {
                reference: if numbers == CallerNumbers::Shown {
                    reference.0
                } else {
                    String::new()
                },
                ..of_attempt(&campaign, lead, result, contact, event)
            }
        }
        What::AnswersSaved { contact, caller, agent, form, page, is_finished, answers } => Event {
            contact: contact.to_string(),
            caller: number(&caller),
            agent: agent.as_ref().map(Name::to_string).unwrap_or_default(),
            name: form.to_string(),
            step: page,
            reason: if is_finished { "finished" } else { "" }.to_owned(),
            answers: if numbers == CallerNumbers::Shown { answers.0 } else { <_>::default() },
            ..event
        },
        What::ReviewChanged { review, form, agent, state } => Event {
            contact: review.contact.to_string(),
            review: review.to_string(),
            agent: agent.to_string(),
            name: form.to_string(),
            to: state.word().to_owned(),
            ..event
        },
        What::ContactErased { contact } => Event { contact: contact.to_string(), ..event },
        What::AnnouncementSwitched { prompt } => {
            let to = if prompt.is_some() { "on" } else { "off" }.to_owned();
            Event { name: prompt.map(|it| it.to_string()).unwrap_or_default(), to, ..event }
        }
    }
}

fn of_attempt(
    campaign: &Name,
    lead: LeadId,
    result: AttemptResult,
    contact: Option<ContactId>,
    event: Event,
) -> Event {
    Event {
        name: campaign.to_string(),
        lead: lead.0 + 1,
        reason: result.word().to_owned(),
        contact: contact.map(|id| id.to_string()).unwrap_or_default(),
        ..event
    }
}

fn or_empty(name: Option<Name>) -> String {
    name.map(|name| name.to_string()).unwrap_or_default()
}

fn outgoing(
    contact: ContactId,
    About { kind, agent, queue, result }: About,
    event: Event,
) -> Event {
    Event {
        contact: contact.to_string(),
        queue: queue.to_string(),
        agent: or_empty(agent),
        direction: kind.word().to_owned(),
        reason: result.map(|result| result.word()).unwrap_or_default().to_owned(),
        ..event
    }
}

fn of_alert(alert: &Alert, event: Event) -> Event {
    let shown = crate::view::alerts::shown(alert);
    Event {
        name: shown.rule,
        reason: shown.measure,
        to: shown.level,
        queue: shown.queue,
        agent: shown.agent,
        team: shown.team,
        amount: shown.amount,
        ..event
    }
}

pub(crate) fn emergency_event(call: &EmergencyCall) -> Event {
    let shown = crate::view::emergencies::shown(call);
    let (kind, agent, site) =
        (emergency_kind(call).to_owned(), shown.agent.clone(), shown.site.clone());
    Event {
        kind,
        agent,
        site,
        called: shown.dialled.clone(),
        reason: shown.kind.clone(),
        emergency: Some(shown),
        ..Event::default()
    }
}

/// A state in a word, with its reason.
fn stands(standing: &Standing) -> (String, String) {
    match standing {
        Standing::Serving => ("serving".to_owned(), String::new()),
        Standing::WrapUp => ("wrap-up".to_owned(), String::new()),
        Standing::NotReady(why) => ("not-ready".to_owned(), reason_name(why)),
    }
}

fn flow_exit(how: FlowExit) -> &'static str {
    match how {
        FlowExit::Queued => "queued",
        FlowExit::Transferred => "transferred",
        FlowExit::Voicemail => "voicemail",
        FlowExit::CallerHungUp => "caller-hung-up",
        FlowExit::HungUpOn => "hung-up-on",
    }
}

fn overflow(why: OverflowCause) -> &'static str {
    match why {
        OverflowCause::Waited => "waited",
        OverflowCause::Arrival => "on-arrival",
        OverflowCause::Unstaffed => "unstaffed",
        OverflowCause::Closed => "closed",
        OverflowCause::Retired => "retired",
        OverflowCause::Answered => "answered-elsewhere",
    }
}

fn unreached(why: Unreached) -> &'static str {
    match why {
        Unreached::NotAnswered => "not-answered",
        Unreached::Refused => "refused",
        Unreached::Busy => "busy",
        Unreached::Unreachable => "unreachable",
        Unreached::NotCalled => "not-called",
        Unreached::AgentGone => "agent-gone",
        Unreached::OwnerLost => "node-lost",
        Unreached::Blocked => "blocked",
    }
}

fn thing_name(thing: Thing) -> &'static str {
    match thing {
        Thing::Site => "site",
        Thing::Queue => "queue",
        Thing::Number => "number",
        Thing::Agent => "agent",
        Thing::Calendar => "calendar",
        Thing::Tenant => "tenant",
        Thing::List => "list",
        Thing::Skill => "skill",
        Thing::Trunk => "trunk",
        Thing::Phone => "phone",
        Thing::Flow => "flow",
        Thing::Team => "team",
        Thing::Campaign => "campaign",
        Thing::Form => "form",
    }
}

#[cfg(test)]
mod tests {
    use tandem_routing::{
        ids::Ordinal,
        time::{ClusterTime, UtcMillis},
    };

    use super::{super::kinds::KINDS, *};

    // Goal: events stand where their row says, with its tenant's name; a caller's number is shown to those
    // only who asked for it, and each kind has a name that can be asked for.
    #[test]
    fn rows_become_events() {
        let entered = What::ContactEntered {
            contact: tandem_cluster::ids::ContactId::default(),
            queue: "sales".parse().unwrap(),
            caller: CallerNumber::new("+442071838750"),
            called: "100".parse().unwrap(),
            site: "lon".parse().unwrap(),
            priority: 0,
            came_as: 1,
            waited: tandem_routing::time::Millis(0),
            channel: tandem_routing::entity::Channel::Voice,
        };
        let plan = What::PlanStepped { plan: Ordinal(5) };
        let record =
            |what| Record { tenant: TenantId(7), tenant_name: Some("acme".parse().unwrap()), what };
        let row = FeedRow {
            index: 40,
            position: 3,
            head: tandem_cluster::feed::RowHead {
                first: 900,
                previous: 39,
                time: ClusterTime(5),
                utc: Some(UtcMillis(8)),
                count: 2,
            },
            records: vec![record(entered), record(plan)],
        };
        for (numbers, shown) in
            [(CallerNumbers::Hidden, "…50"), (CallerNumbers::Shown, "+442071838750")]
        {
            let made: Vec<Event> = events(row.clone(), numbers).collect();
            let at: Vec<_> = made
                .iter()
                .map(|event| (event.index, event.position, event.number, event.utc_ms))
                .collect();
            assert_eq!(at, [(40, 3, 900, 8), (40, 4, 901, 8)]);
            assert_eq!((made[0].caller.as_str(), made[0].tenant.as_str()), (shown, "acme"));
            assert!(made.iter().all(|event| KINDS.contains(&event.kind.as_str())));
        }
    }
}
