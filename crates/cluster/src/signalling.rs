//! The part of a leg's view that only shapes its SIP messages.

use tandem_routing::{name::Name, settings::Answering, time::Millis};

use crate::{
    leg::{DialogStage, End, Leg, LegPhase, LegRole},
    machine::Machine,
    passed::PassedHeader,
    trunk::TrunkLeg,
    view::Bridge,
};

/// What the owner of a leg puts into the leg's SIP messages.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SipView {
    /// What a phone that rings displays.
    pub shown: Option<Shown>,
    /// The configured trunk that carries the leg.
    pub trunk: Option<TrunkLeg>,
    /// Headers of the other side, for our next INVITE, 2xx or BYE.
    pub passed: Vec<PassedHeader>,
    /// True while this leg rings for a caller whose INVITE has no final response.
    pub caller_is_unanswered: bool,
    /// Who hears this leg's early media.
    pub listener: Option<Box<Bridge>>,
}

/// What an agent learns of a call before they answer it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shown {
    pub queue: Name,
    pub waited: Millis,
    pub alert_info: Option<String>,
}

impl Leg {
    /// True for a caller who waits in early media, as far as the log knows.
    #[must_use]
    pub fn is_unanswered_caller(&self) -> bool {
        let dialog = (self.role == LegRole::Caller).then(|| self.dialog()).flatten();
        dialog.is_some_and(|dialog| {
            (dialog.initiator, dialog.stage) == (End::Peer, DialogStage::Early)
        })
    }
}

impl Machine {
    pub(crate) fn sip_view(&self, leg: &Leg) -> SipView {
        let trunk = self.trunk_legs.get(&leg.id).cloned();
        let view = SipView { trunk, passed: self.passed_to(leg), ..SipView::default() };
        if leg.phase != LegPhase::Inviting {
            return view;
        }
        let caller = self.callers_leg(leg.contact);
        SipView {
            shown: self.shown(leg),
            caller_is_unanswered: caller.is_some_and(Leg::is_unanswered_caller),
            listener: self.listener_of(leg).map(Box::new),
            ..view
        }
    }

    fn shown(&self, leg: &Leg) -> Option<Shown> {
        let contact = self.queue.contacts().get(&leg.contact)?;
        let queue = self.queue.queues().get(&contact.via.unwrap_or(contact.queue))?;
        matches!(leg.role, LegRole::Agent { .. }).then(|| Shown {
            queue: queue.name.clone(),
            waited: contact.waited(self.now()),
            alert_info: self.queue.alert_info(queue).map(str::to_owned),
        })
    }

    /// True when calls to this number get their 200 only once an agent has answered.
    pub(crate) fn is_answered_by_agent(&self, called: &Name) -> bool {
        let number = self.queue.numbers().get(called);
        // Keys may not pass before the answer.
        let number = number.filter(|number| self.queue.flow_of_number(number).is_none());
        number.is_some_and(|number| self.queue.answering(number) == Answering::ByAgent)
    }
}
