//! The part of a leg's view that only shapes its SIP messages.

use tandem_flow::trail::{Mark, Personal};
use tandem_routing::{
    entity::{Choice, ContactState},
    name::{CallerNumber, Name},
    settings::{self, Answering, Kind},
    time::{ClusterTime, Millis, UtcMillis},
    trunk::Encryption,
};

use crate::{
    calls::{
        binding::Instance,
        leg::{DialogStage, End, Leg, LegPhase, LegRole},
        passed::PassedHeader,
        streams::RefusedStreams,
        trunk::TrunkLeg,
    },
    ids::{AgentId, ContactId, PhoneId},
    machine::Machine,
    outgoing::consulted::ConsultedEmergency,
    view::Bridge,
};

/// What the owner of a leg puts into the leg's SIP messages.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SipView {
    /// What a phone that rings displays.
    pub shown: Option<Shown>,
    /// The caller whom an agent has taken over from a colleague, or picked up. The phone displays somebody else until it is told.
    pub connected: Option<Box<(CallerNumber, Shown)>>,
    /// True while this leg rings for a flow's `transfer`.
    pub is_forwarded: bool,
    /// The configured trunk that carries the leg.
    pub trunk: Option<TrunkLeg>,
    /// Headers of the other side, for our next INVITE, 2xx or BYE.
    pub passed: Vec<PassedHeader>,
    /// True while this leg rings for a caller whose INVITE has no final response.
    pub caller_is_unanswered: bool,
    /// Who hears this leg's early media.
    pub listener: Option<Box<Bridge>>,
    /// For the phones of an agent, while they ring.
    pub encryption: Option<Encryption>,
    /// True for a caller's leg that goes to an agent's phone.
    pub is_internal: bool,
    /// True while this leg rings for a call that an agent has placed.
    pub is_placed: bool,
    /// True while this leg rings a person outside, whose refusal the log can take as an opt-out.
    pub may_opt_out: bool,
    /// Present on a lead's leg. The law counts it from when their phone begins to ring.
    pub shortest_ring: Option<Millis>,
    /// Present on a lead's leg: their hours are known to be open until then. An entry may be committed long after its time, when
    /// the majority was gone in between.
    pub dial_before: Option<UtcMillis>,
    /// True while this leg rings a phone that is to answer by itself (RFC 5373).
    pub asks_to_answer: bool,
    /// Present on the leg of rescuers whom an agent has consulted.
    pub emergency: Option<Box<ConsultedEmergency>>,
    /// True while rescuers are a party of the leg's call.
    pub is_with_rescuers: bool,
    /// True for a caller whose agent waits for rescuers to answer. The caller's end would cancel that call, so it must wait.
    pub awaits_rescuers: bool,
    /// The number that must be looked up in its tenant's registers: an outside one before it rings, or a caller's.
    pub to_screen: Option<CallerNumber>,
    /// What a new owner repeats in its offers. A change of it alone brings no new view.
    pub refused_streams: Option<Box<RefusedStreams>>,
    /// For an agent's phones, while they ring: each Contact that is a flow by RFC 5626, with its phone.
    pub flows: Vec<(String, Instance)>,
}

/// What an agent learns of a call before they answer it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shown {
    pub queue: Name,
    pub waited: Millis,
    /// The digits that the caller has typed in `collect` steps.
    pub typed: Vec<Personal>,
    pub alert_info: Option<String>,
}

impl Leg {
    /// True when this leg goes to that outside number.
    pub(crate) fn calls_outside(&self, number: &str) -> bool {
        self.role == LegRole::Outside && self.invited_number() == Some(number)
    }

    pub(crate) fn invited_number(&self) -> Option<&str> {
        self.invitation.as_ref()?.target.contact_uri.split([':', '@']).nth(1)
    }

    /// True for a caller who waits in early media, as far as the log knows.
    #[must_use]
    pub fn is_unanswered_caller(&self) -> bool {
        let dialog = (self.role == LegRole::Caller).then(|| self.dialog()).flatten();
        dialog.is_some_and(|dialog| {
            (dialog.initiator, dialog.stage) == (End::Peer, DialogStage::Early)
        })
    }

    /// True for a caller who may never have got our 200, as far as the log knows.
    pub(crate) fn is_unacknowledged(&self) -> bool {
        self.dialog().is_some_and(|dialog| dialog.stage == DialogStage::Unacknowledged)
    }
}

impl Machine {
    pub(crate) fn sip_view(&self, leg: &Leg) -> SipView {
        let trunk = self.trunk_legs().get(&leg.id).cloned();
        let is_internal = self.internal_legs().contains(&leg.id);
        let view = SipView {
            trunk,
            is_internal,
            passed: self.passed_to(leg),
            emergency: self.consulted_emergencies().get(&leg.id).cloned().map(Box::new),
            is_with_rescuers: self.is_with_rescuers(leg.contact),
            awaits_rescuers: leg.role == LegRole::Caller
                && self.consults_rescuers_who_ring(leg.contact),
            ..SipView::default()
        };
        if leg.phase != LegPhase::Inviting {
            return SipView {
                connected: self.connected(leg).map(Box::new),
                to_screen: self.caller_to_screen(leg),
                refused_streams: self.refused_streams_of(leg.id).cloned().map(Box::new),
                ..view
            };
        }
        let caller = self.callers_leg(leg.contact);
        SipView {
            shown: self.shown(leg, self.now()),
            to_screen: self.number_to_screen(leg),
            flows: self.agent_on(leg).map(|agent| self.flows_of(agent)).unwrap_or_default(),
            is_forwarded: self.rings_for_flow(leg.contact, leg.id).is_some(),
            caller_is_unanswered: caller.is_some_and(Leg::is_unanswered_caller),
            listener: self.listener_of(leg).map(Box::new),
            encryption: self
                .agent_on(leg)
                .map(|agent| self.encryption_of(Some(agent), self.seats_of(agent))),
            shortest_ring: self.attempt_of_leg(leg.id).map(|row| self.shortest_ring_of(row)),
            dial_before: self.attempt_of_leg(leg.id).map(|row| {
                UtcMillis(row.began.0 + self.campaign_rules(row.tenant, &row.campaign).ring.0)
            }),
            asks_to_answer: self.asks_phone_to_answer(leg),
            may_opt_out: leg.role == LegRole::Caller
                && self.outside_legs().contains(&(leg.tenant, leg.id))
                && self.has_campaign_guards(),
            is_placed: leg.role == LegRole::Caller
                && self.queue.contacts().get(&leg.contact).is_some_and(|row| row.is_placed()),
            ..view
        }
    }

    fn flows_of(&self, agent: AgentId) -> Vec<(String, Instance)> {
        let rows = self.bindings_of(agent).into_iter();
        rows.filter_map(|row| Some((row.flow()?.instance, row)))
            .map(|(instance, row)| (row.target.contact_uri.clone(), instance))
            .collect()
    }

    fn caller_to_screen(&self, leg: &Leg) -> Option<CallerNumber> {
        if leg.role != LegRole::Caller
            || self.registers().is_empty()
            || leg.invitation.is_some()
            || self.is_alone()
        {
            return None;
        }
        let caller = &self.queue.contacts().get(&leg.contact)?.caller;
        (caller.is_dialable() && !self.registers_in_force(leg.tenant).is_empty())
            .then(|| caller.clone())
    }

    fn number_to_screen(&self, leg: &Leg) -> Option<CallerNumber> {
        let is_due = self.outside_legs().contains(&(leg.tenant, leg.id))
            && !self.registers_in_force(leg.tenant).is_empty();
        if is_due { leg.invited_number().map(CallerNumber::new) } else { None }
    }

    /// What an agent and the shared phones at which they sit ask for together. `always` outranks `never`.
    pub fn encryption_of(
        &self,
        agent: Option<AgentId>,
        phones: impl IntoIterator<Item = PhoneId>,
    ) -> Encryption {
        let agent = agent.and_then(|agent| self.queue.agents().get(&agent));
        let of_agent = agent.map(|row| {
            self.queue.extra(Kind::Agent, row.tenant, &row.name, &settings::agent::ENCRYPTION)
        });
        let phones = phones.into_iter().filter_map(|phone| self.queue.phone_by_id(phone));
        let of_phones = phones.map(|row| {
            self.queue.extra(Kind::Phone, row.tenant, &row.name, &settings::phone::ENCRYPTION)
        });
        let rank =
            |policy: &Encryption| (*policy == Encryption::Always, *policy == Encryption::Never);
        of_phones
            .chain(of_agent)
            .map(Encryption::of)
            .max_by_key(rank)
            .unwrap_or(Encryption::IfOffered)
    }

    fn connected(&self, leg: &Leg) -> Option<(CallerNumber, Shown)> {
        let (own, contact) = (leg.role.offer()?, self.queue.contacts().get(&leg.contact)?);
        let shows_another = match &leg.invitation {
            Some(invitation) => invitation.caller != contact.caller,
            // The phone displays the code that it has dialled.
            None => contact.decision.as_ref().is_some_and(|decision| {
                (decision.offer, decision.choice) == (own, Choice::PickedUp)
            }),
        };
        match contact.state {
            ContactState::Connected { offer, since, .. } if offer == own && shows_another => {
                Some((contact.caller.clone(), self.shown(leg, since)?))
            }
            _ => None,
        }
    }

    /// An entry that the caller has corrected is left out.
    fn typed(&self, contact: ContactId) -> Vec<Personal> {
        let Some(visit) = self.visits().get(&contact) else { return Vec::new() };
        let mut typed = Vec::new();
        for (_, mark) in &visit.trail {
            if let Mark::Typed(digits) = mark
                && visit.walk.known.attributes.values().any(|value| value == digits)
                && !typed.contains(digits)
            {
                typed.push(digits.clone());
            }
        }
        typed
    }

    fn shown(&self, leg: &Leg, at: ClusterTime) -> Option<Shown> {
        let contact = self.queue.contacts().get(&leg.contact)?;
        let queue = self.queue.queues().get(&contact.via.unwrap_or(contact.queue))?;
        matches!(leg.role, LegRole::Agent { .. }).then(|| Shown {
            queue: queue.name.clone(),
            waited: contact.waited(at),
            typed: self.typed(contact.id),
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
