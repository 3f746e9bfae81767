//! What a person hears whom a campaign has called, when no agent talks with them: a message, or a flow.

use serde::{Deserialize, Serialize};
use tandem_flow::{
    speech::{Phrase, own},
    trail::{Mark, Personal},
    walk::{Input, Phase, Speech, SpeechEnd},
};
use tandem_routing::{
    command::Event,
    entity::EndReason,
    name::{CallerNumber, Name},
};

use super::{Visit, VisitState, follow::Call};
use crate::{
    ids::{ContactId, LegId},
    machine::Machine,
};

/// The longest greeting that is waited for.
const GREETING_MS_MAX: u32 = 40_000;
/// The time behind the message in which the person can still opt out.
const OPT_OUT_WITHIN_MS: u32 = 5_000;

/// Who has been called.
pub(crate) struct Called {
    pub(crate) number: CallerNumber,
    pub(crate) shown: Name,
    pub(crate) attributes: Vec<(String, Personal)>,
    /// The contact in which they have just talked with an agent.
    pub(crate) conversation: Option<ContactId>,
}

/// Stored, so only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ToHear {
    MessageNow(Vec<Phrase>),
    /// An answering machine records nothing before its beep.
    MessageAfterGreeting(Vec<String>),
    /// It waits for the end of the greeting too.
    Flow(String),
}

impl Machine {
    pub(crate) fn begin_visit_of_called(&mut self, leg: LegId, called: Called, what: ToHear) {
        let leg = self.legs().get(&leg).expect("the person is on the line");
        let site = self.queue.sites().get(&self.site_of(leg.owner)).expect("a node has a site");
        let call = Call {
            tenant: leg.tenant,
            caller: called.number,
            called: called.shown,
            ingress: site.name.clone(),
        };
        let mut visit = self.new_visit(leg.contact, leg.id, call);
        // The relay has played to this leg before, if an agent's queue had a notice.
        if let Some(before) = called.conversation.and_then(|contact| self.visits.get(&contact)) {
            visit.serial = before.serial;
            visit.heard = before.heard;
        }
        for (name, value) in called.attributes {
            visit.walk.known.note(&name, value);
        }
        if let ToHear::MessageNow(phrases) = what {
            self.speak(
                &mut visit,
                Speech { phrases, end: SpeechEnd::Pause { ms: OPT_OUT_WITHIN_MS } },
            );
            self.mark(&mut visit, Mark::HungUpOn);
            visit.state = VisitState::Goodbye;
        } else {
            self.speak(
                &mut visit,
                Speech { phrases: Vec::new(), end: SpeechEnd::Greeting { ms: GREETING_MS_MAX } },
            );
            visit.state = VisitState::Greeting(what);
        }
        self.put_visit(visit);
    }

    pub(super) fn greeting_is_over(
        &mut self,
        visit: &mut Visit,
        what: &ToHear,
        events: &mut Vec<Event>,
    ) {
        self.end_greeting_of_lead(visit.leg);
        match what {
            ToHear::Flow(flow) if self.enter_flow(visit, flow) => {
                self.walk_on(visit, Input::GoOn, events)
            }
            ToHear::MessageAfterGreeting(names) => {
                self.say_goodbye(visit, &names.iter().map(String::as_str).collect::<Vec<_>>());
            }
            ToHear::Flow(_) | ToHear::MessageNow(_) => self.say_goodbye(visit, &[]),
        }
    }

    /// The key by which this person can opt out now. Among digits that they type, it is a digit.
    pub(super) fn opt_out_key(&self, visit: &Visit) -> Option<char> {
        match (&visit.state, visit.walk.phase) {
            (VisitState::Flow, Phase::Typing | Phase::TypingSecret) => None,
            (VisitState::Flow | VisitState::Greeting(_) | VisitState::Goodbye, _) => {
                self.opt_out_key_of(visit.leg)
            }
            (VisitState::Waiting(_), _) if self.has_campaign_guards() => {
                self.opt_out_key_of(visit.leg)
            }
            _ => None,
        }
    }

    pub(super) fn opt_out_by_key(&mut self, visit: &mut Visit, key: char, events: &mut Vec<Event>) {
        self.mark(visit, Mark::Pressed(key));
        self.opt_out_of_leg(visit.leg, events);
        if matches!(visit.state, VisitState::Waiting(_)) {
            let contact = visit.contact;
            self.go_on_without_contact(visit, VisitState::Gone);
            self.end_contact(contact, EndReason::ExitKey, events);
        }
        self.say_goodbye(visit, &[own::OPTED_OUT]);
    }
}
