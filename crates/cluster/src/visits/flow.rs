//! Callers in call flows: carries out what their steps order.

use std::collections::BTreeMap;
use tandem_flow::{
    graph::Announce,
    speech::own,
    trail::{Mark, Personal},
    walk::{Input, Order, Phase, Speech, SpeechEnd, World, prompts},
};
use tandem_form::card::has_card_form;
use tandem_routing::{
    Arrival, CallerLeg, Comes,
    command::{Enqueue, Event, Rejection as QueueRejection, Reply as QueueReply},
    name::CallerNumber,
    state::State,
    time::Millis,
};

use super::{
    Visit, VisitState,
    aside::{Aside, leave_flow},
    follow::{Call, stop_playback},
};
use crate::{
    command::{AdmitCall, Rejection},
    ids::{AgentId, ContactId, TenantId},
    limits::VISIT_BACKSTOP_MS,
    machine::Machine,
};

/// Where a caller or their message is to wait; see [`Arrival`].
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Line<'a> {
    pub(super) queue: Option<&'a str>,
    pub(super) prefers: Option<(AgentId, Millis)>,
}

/// What the queue's state knows of one caller.
#[derive(Debug)]
struct Caller<'a> {
    state: &'a State,
    tenant: TenantId,
    number: &'a CallerNumber,
    refuses_cards: bool,
}

impl World for Caller<'_> {
    fn is_open(&self, calendar: &str) -> bool {
        self.state.is_calendar_open(self.tenant, calendar)
    }

    fn is_listed(&self, list: &str) -> bool {
        list.parse().is_ok_and(|list| self.state.is_listed(self.tenant, &list, self.number))
    }

    fn refuses_as_card(&self, digits: &str) -> bool {
        self.refuses_cards && has_card_form(digits)
    }
}

impl Machine {
    fn world_of<'a>(&'a self, tenant: TenantId, number: &'a CallerNumber) -> Caller<'a> {
        Caller { state: &self.queue, tenant, number, refuses_cards: self.refuses_cards() }
    }

    /// The visit of a new caller who hears something before any queue: a flow, or the announcement for everybody.
    /// The caller of a direct number has one too, and so does one who comes with attributes.
    pub(crate) fn visit_before_queue(
        &self,
        call: &AdmitCall,
        attributes: &BTreeMap<String, Personal>,
    ) -> Result<Option<Visit>, Rejection> {
        let Some(number) = self.queue.numbers().get(&call.called) else { return Ok(None) };
        let tenant = number.tenant;
        if self.queue.flow_of_number(number).is_none()
            && self.announcement(tenant).is_none()
            && self.queue.direct_agent(number).is_none()
            && attributes.is_empty()
        {
            return Ok(None);
        }
        let in_flows = self.index.callers_in_flows.get(&tenant).copied().unwrap_or(0);
        self.queue
            .admits(number, &call.caller, &call.ingress, in_flows)
            .map_err(Rejection::Queue)?;
        let AdmitCall { leg, caller, called, ingress, .. } = call.clone();
        let id = ContactId { group: self.group, ordinal: self.queue.counters().ordinal };
        let mut visit = self.new_visit(id, leg, Call { tenant, caller, called, ingress });
        for (name, value) in attributes {
            visit.walk.known.note(name, value.clone());
        }
        Ok(Some(visit))
    }

    /// Begins such a visit, once its leg is there.
    pub(crate) fn begin_visit(&mut self, mut visit: Visit, events: &mut Vec<Event>) {
        match self.unheard_announcement(&mut visit) {
            Some(phrase) if !self.comes_to_announce(&visit) => {
                visit.state = VisitState::Announcement;
                self.speak(&mut visit, Speech { phrases: vec![phrase], end: SpeechEnd::GoesOn });
            }
            _ => self.follow_number(&mut visit, events),
        }
        self.put_visit(visit);
    }

    /// True when a new caller's flow leads them straight to an `announce` step: they need not hear the old announcement.
    fn comes_to_announce(&self, visit: &Visit) -> bool {
        let Visit { tenant, called, caller, .. } = visit;
        let name =
            self.queue.numbers().get(called).and_then(|number| self.queue.flow_of_number(number));
        let Some(flow) = name.and_then(|name| self.queue.flow_named(*tenant, name)) else {
            return false;
        };
        flow.leads_to_announce(&self.world_of(*tenant, caller))
    }

    /// Sends a caller to the agent of their number, or else to its flow, or else to its queue.
    pub(super) fn follow_number(&mut self, visit: &mut Visit, events: &mut Vec<Event>) {
        if self.ring_directly(visit, events) {
            return;
        }
        if self.enter_flow_of_number(visit) {
            self.walk_on(visit, Input::GoOn, events);
        } else {
            visit.walk.step.clear();
            self.enqueue(visit, Line::default(), events);
        }
    }

    pub(super) fn enter_flow_of_number(&mut self, visit: &mut Visit) -> bool {
        let number =
            self.queue.numbers().get(&visit.called).filter(|number| number.tenant == visit.tenant);
        let flow = number.and_then(|number| self.queue.flow_of_number(number)).map(str::to_owned);
        flow.is_some_and(|flow| self.enter_flow(visit, &flow))
    }

    /// Puts a caller before a flow's first step; false when there is no such flow.
    pub(super) fn enter_flow(&mut self, visit: &mut Visit, name: &str) -> bool {
        let Some(flow) = self.queue.flow_named(visit.tenant, name) else { return false };
        visit.walk.begin(name, flow);
        self.note_flow_entered(visit);
        true
    }

    /// Gives a caller's flow an input, and does what it orders.
    pub(super) fn walk_on(&mut self, visit: &mut Visit, input: Input, events: &mut Vec<Event>) {
        // A flow that was removed has no steps, and so sends its callers to their number's queue.
        let flow =
            self.queue.flow_named(visit.tenant, &visit.walk.flow).cloned().unwrap_or_default();
        let world = self.world_of(visit.tenant, &visit.caller);
        let (mut marks, from) = (Vec::new(), visit.walk.step.clone());
        let order = visit.walk.take(&flow, &world, input, &mut marks);
        visit.state = VisitState::Flow;
        visit.may_type_secret |= visit.walk.phase == Phase::TypingSecret;
        let is_aside = self.aside_of(visit.contact) == Some(Aside::Collect);
        if is_aside {
            marks.retain(|mark| *mark != Mark::SentToQueue);
        }
        self.mark_steps(visit, from, marks);
        match order {
            None => {}
            Some(Order::Speak(speech)) => self.speak(visit, speech),
            Some(Order::Ask(ask)) => {
                stop_playback(visit);
                visit.until =
                    Some(self.now() + Millis(u64::from(ask.timeout_ms) + VISIT_BACKSTOP_MS));
            }
            Some(Order::Yield) => self.go_on_in_next_entry(visit),
            // The caller has an agent, so every way out of the flow leads back to them.
            Some(_) if is_aside => leave_flow(visit),
            Some(Order::Queue(queue)) => {
                self.enqueue(visit, Line { queue: queue.as_deref(), prefers: None }, events)
            }
            Some(Order::Dial { extension, wait_ms }) => {
                self.dial_extension(visit, &extension.0, Millis(wait_ms.into()), events);
            }
            Some(Order::Transfer { to, ring_ms }) => {
                self.transfer(visit, &to, Millis(ring_ms.into()), events);
            }
            Some(Order::Voicemail { queue, phrases }) => {
                self.begin_voicemail(visit, Some(queue), phrases, events);
            }
            Some(Order::Announce(Announce::Record)) => {
                self.begin_voicemail(visit, None, prompts(&[own::RECORD_ANNOUNCEMENT]), events);
            }
            Some(Order::Announce(Announce::Off)) => {
                self.switch_announcement(visit.tenant, None);
                self.say_goodbye(visit, &[own::ANNOUNCEMENT_OFF]);
            }
            Some(Order::HangUp) => self.say_goodbye(visit, &[]),
        }
    }

    pub(super) fn go_on_in_next_entry(&self, visit: &mut Visit) {
        stop_playback(visit);
        visit.state = VisitState::Flow;
        visit.until = Some(self.now() + Millis(1));
    }

    /// Queues a caller or their message; the contact's id.
    pub(super) fn arrive(
        &mut self,
        visit: &Visit,
        Line { queue, prefers }: Line<'_>,
        comes: Comes,
        events: &mut Vec<Event>,
    ) -> Result<ContactId, QueueRejection> {
        let Visit { contact: id, tenant, caller, called, ingress, walk, .. } = visit.clone();
        let call = Enqueue { called, caller, ingress, waited: Millis(0) };
        let arrival = Arrival { id, tenant, call, queue, prefers, known: &walk.known, comes };
        Ok(match self.queue.arrive(&arrival, events)? {
            QueueReply::Enqueued { contact, .. } => contact,
            _ => id,
        })
    }

    pub(super) fn enqueue(&mut self, visit: &mut Visit, line: Line<'_>, events: &mut Vec<Event>) {
        let comes = Comes::OnTheLine(self.caller_leg(visit.contact));
        let arrived = match self
            .check_recordable(&visit.called, line.queue.map(|name| (visit.tenant, name)))
        {
            Ok(()) => self.arrive(visit, line, comes, events).map_err(Rejection::Queue),
            Err(rejection) => Err(rejection),
        };
        match arrived {
            Ok(contact) => {
                if contact != visit.contact {
                    // They had been promised a callback, and have that place.
                    self.remove_visit(visit.contact);
                    self.move_caller(visit, contact);
                    if comes != Comes::OnTheLine(CallerLeg::Held) {
                        self.queue.unconfirm(contact, events);
                    }
                }
                visit.state = VisitState::Gone;
                self.follow_line(visit);
            }
            Err(_) if self.has_way_out_of_queue(visit) => {
                self.walk_on(visit, Input::Refused, events)
            }
            Err(Rejection::Queue(QueueRejection::QueueMustBeOpen(_))) => {
                self.say_goodbye(visit, &[own::CLOSED])
            }
            Err(_) => self.say_goodbye(visit, &[own::BUSY]),
        }
    }

    /// True when the caller's `queue` step says where they go if the queue does not keep them.
    fn has_way_out_of_queue(&self, visit: &Visit) -> bool {
        let flow = self.queue.flow_named(visit.tenant, &visit.walk.flow);
        let step = flow.and_then(|flow| flow.step(&visit.walk.step));
        visit.walk.phase == Phase::Away && step.is_some_and(|step| step.otherwise.is_some())
    }

    /// A queue has ended a caller's wait. True when their flow takes them back.
    pub(super) fn sent_away(&mut self, contact: ContactId, events: &mut Vec<Event>) -> bool {
        let visit = self.line_of(contact).and_then(|leg| self.visit_of(leg));
        if let Some(mut visit) = visit.filter(|visit| self.has_flow_behind_agent(visit)).cloned() {
            self.go_on_without_contact(&mut visit, VisitState::Gone);
            self.enter_flow_of_number(&mut visit);
            self.walk_on(&mut visit, Input::GoOn, events);
            self.put_visit(visit);
            return true;
        }
        let Some(mut visit) = visit.filter(|visit| self.has_way_out_of_queue(visit)).cloned()
        else {
            return false;
        };
        self.go_on_without_contact(&mut visit, VisitState::Gone);
        self.note_flow_entered(&mut visit);
        self.walk_on(&mut visit, Input::Refused, events);
        self.put_visit(visit);
        true
    }
}
