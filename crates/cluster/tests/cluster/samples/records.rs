//! One record of the feed of each kind.

use crate::common::{GROUP, name};
use tandem_cluster::{
    feed::{OverflowCause, Standing, Thing, What},
    ids::{ContactId, OfferNumber, Ordinal},
};
use tandem_routing::{
    command::{DeclineCause, OfferEnd},
    entity::{Channel, DeviceState, EndReason, NotReadyReason, SiteState, Unreached},
    name::CallerNumber,
    time::Millis,
};

/// The name of a record's sample. Without a catch-all, so that a new kind needs a sample.
pub(crate) fn record_label(what: &What) -> &'static str {
    match what {
        What::ContactEntered { .. } => "contact_entered",
        What::ContactOverflowed { .. } => "contact_overflowed",
        What::ContactMoved { .. } => "contact_moved",
        What::OfferMade { .. } => "offer_made",
        What::OfferEnded { .. } => "offer_ended",
        What::ContactConnected { .. } => "contact_connected",
        What::ContactRequeued { .. } => "contact_requeued",
        What::ContactUnconfirmed { .. } => "contact_unconfirmed",
        What::ContactConfirmed { .. } => "contact_confirmed",
        What::ContactLeft { .. } => "contact_left",
        What::ContactCompleted { .. } => "contact_completed",
        What::AgentLoggedIn { .. } => "agent_logged_in",
        What::AgentLoggedOut { .. } => "agent_logged_out",
        What::AgentChanged { .. } => "agent_changed",
        What::AgentServes { .. } => "agent_serves",
        What::DeviceChanged { .. } => "device_changed",
        What::PlanStepped { .. } => "plan_stepped",
        What::SiteChanged { .. } => "site_changed",
        What::Configured { .. } => "configured",
        What::CallbackPromised { .. } => "callback_promised",
        What::CallbackBegun { .. } => "callback_begun",
        What::CallbackFailed { .. } => "callback_failed",
        What::CallbackEnded { .. } => "callback_ended",
        What::CallerReached { .. } => "caller_reached",
        What::CallerReturned { .. } => "caller_returned",
        // Their samples are in `conversations`.
        What::ContactTransferred { .. } => "contact_transferred",
        What::HoldBegun { .. } => "hold_begun",
        What::HoldEnded { .. } => "hold_ended",
        What::Consultation { .. } => "consultation",
        // And these in `visits`.
        What::FlowEntered { .. } => "flow_entered",
        What::FlowLeft { .. } => "flow_left",
        What::ContactRated { .. } => "contact_rated",
        What::AnnouncementSwitched { .. } => "announcement_switched",
        What::Recording { .. } => "recording",
        What::Supervision { .. } => "supervision",
        What::HelpAsked { .. } => "help_asked",
        // And these in `outgoing`.
        What::OutgoingBegun { .. } => "outgoing_begun",
        What::OutgoingAnswered { .. } => "outgoing_answered",
        What::OutgoingEnded { .. } => "outgoing_ended",
        What::LimitReached { .. } => "limit_reached",
        What::Promise { .. } => "promise",
        What::Emergency { .. } => "emergency",
        // And these in `identities`.
        What::OutcomeGiven { .. } => "outcome_given",
        What::ContactErased { .. } => "contact_erased",
        // And these in `teams`.
        What::AlertFired(_) => "alert_fired",
        What::AlertEnded { .. } => "alert_ended",
        // And this in `campaigns`.
        What::AttemptEnded { .. } | What::AttemptWithReferenceEnded { .. } => "attempt_ended",
        // And these in `forms`.
        What::AnswersSaved { .. } => "answers_saved",
        What::ReviewChanged { .. } => "review_changed",
    }
}

/// How many labels there are: a record whose sample is missing below is noticed.
pub(crate) const RECORD_LABELS: usize = 25;

pub(crate) fn records() -> Vec<What> {
    let contact = ContactId { group: GROUP, ordinal: Ordinal(77) };
    let (queue, agent, site) = (name("sales"), name("amy"), name("lon"));
    let (offer, caller) = (OfferNumber(9), CallerNumber::new("+447700900123"));
    let (waited, in_queue, talk, ring) =
        (Millis(20_000), Millis(12_000), Millis(90_000), Millis(4_000));
    let (from, to) = (Standing::Serving, Standing::NotReady(NotReadyReason::Code(name("lunch"))));
    vec![
        What::ContactEntered {
            contact,
            queue: queue.clone(),
            caller: caller.clone(),
            called: name("100"),
            site: site.clone(),
            priority: 3,
            came_as: 5,
            waited,
            channel: Channel::Chat,
        },
        What::ContactOverflowed {
            contact,
            from: queue.clone(),
            to: name("support"),
            caller: caller.clone(),
            why: OverflowCause::Unstaffed,
            waited,
            in_queue,
            position: 2,
            came_as: 5,
            came_as_to: 1,
        },
        What::ContactMoved { contact, queue: queue.clone(), from: site.clone(), to: name("fra") },
        What::OfferMade {
            contact,
            queue: queue.clone(),
            offer,
            agent: agent.clone(),
            site: site.clone(),
            waited,
        },
        What::OfferEnded {
            contact,
            queue: queue.clone(),
            offer,
            agent: agent.clone(),
            how: OfferEnd::Declined(DeclineCause::Busy),
            ring,
        },
        What::ContactConnected {
            contact,
            queue: queue.clone(),
            offer,
            agent: agent.clone(),
            site: site.clone(),
            waited,
            in_queue,
            ring,
        },
        What::ContactRequeued {
            contact,
            queue: queue.clone(),
            agent: agent.clone(),
            caller: caller.clone(),
            waited,
            in_queue,
            talk,
            came_as: 5,
            position: 1,
        },
        What::ContactUnconfirmed { contact, queue: queue.clone() },
        What::ContactConfirmed { contact, queue: queue.clone() },
        What::ContactLeft {
            contact,
            queue: queue.clone(),
            reason: EndReason::Overflowed,
            overflow: Some(OverflowCause::Closed),
            waited,
            in_queue,
            position: 2,
            came_as: 5,
        },
        What::ContactCompleted {
            contact,
            queue: queue.clone(),
            agent: agent.clone(),
            reason: EndReason::AgentHungUp,
            waited,
            in_queue,
            talk,
            came_as: 5,
        },
        What::CallbackPromised {
            contact,
            queue: queue.clone(),
            waited,
            in_queue,
            position: 2,
            came_as: 5,
        },
        What::CallbackBegun {
            contact,
            queue: queue.clone(),
            agent: agent.clone(),
            site: site.clone(),
            waited,
        },
        What::CallbackFailed {
            contact,
            queue: queue.clone(),
            agent: Some(agent.clone()),
            why: Unreached::Busy,
        },
        What::CallbackEnded {
            contact,
            queue: queue.clone(),
            reason: EndReason::NotReached,
            waited,
            tries: 3,
        },
        What::CallerReached { contact, queue: queue.clone(), caller: caller.clone(), waited },
        What::CallerReturned { contact, queue: queue.clone(), caller, waited, position: 2 },
        What::AgentLoggedIn {
            agent: agent.clone(),
            site: site.clone(),
            queues: vec![queue.clone()],
            standing: Standing::WrapUp,
        },
        What::AgentLoggedOut {
            agent: agent.clone(),
            site: site.clone(),
            queues: vec![queue.clone()],
            logged_in: Millis(28_800_000),
        },
        What::AgentChanged { agent: agent.clone(), site: site.clone(), from, to, lasted: talk },
        What::AgentServes { agent: agent.clone(), joined: vec![queue.clone()], left: vec![] },
        What::DeviceChanged { agent, site: site.clone(), to: DeviceState::Recovering },
        What::PlanStepped { plan: Ordinal(77) },
        What::SiteChanged { site, to: SiteState::Draining },
        What::Configured { thing: Thing::Queue, name: queue },
    ]
}
