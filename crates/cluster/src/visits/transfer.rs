//! The steps `transfer` and `dial`: a caller goes on to another number of the center, to an agent, or outside.

use tandem_flow::{trail::Mark, walk::Input};
use tandem_routing::{
    command::Event,
    limits::OFFER_BACKSTOP_MS,
    name::CallerNumber,
    settings::{CallCause, OutsideCallRequest},
    time::{ClusterTime, Millis},
};

use super::{Visit, VisitState, flow::Line, follow::stop_playback};
use crate::{
    calls::leg::{EndCause, LegPhase, LegRole},
    ids::{ContactId, LegId, TenantId},
    limits::{LOOP_ROUNDS_WITHHELD_MAX, TRANSFERS_PER_CALLER_MAX},
    machine::Machine,
    outgoing::OutgoingCall,
};

/// A flow answers at once. So if our own call comes back, it begins about when we hear that it was answered.
const ANSWERED_BY_US_WITHIN: Millis = Millis(3_000);
/// The latest visits of one caller among which the cause of a call is looked for.
const CAUSES_TRIED_MAX: usize = 64;

impl Machine {
    /// Callers choose the extension, so it is never called outside: anybody could run up a bill.
    pub(super) fn dial_extension(
        &mut self,
        visit: &mut Visit,
        extension: &str,
        wait: Millis,
        events: &mut Vec<Event>,
    ) {
        if let Some(agent) = self.queue.agent_numbered(visit.tenant, extension) {
            if let Some(queue) = self.queue.queue_to_reach(agent, &visit.called) {
                let (queue, prefers) = (queue.name.to_string(), Some((agent.id, wait)));
                return self.enqueue(visit, Line { queue: Some(&queue), prefers }, events);
            }
        } else if self.is_welcome_at(visit, extension)
            && self.goes_to_own_number(visit, extension, events)
        {
            return;
        }
        self.walk_on(visit, Input::Refused, events);
    }

    /// Otherwise a caller could get past a number's caller lists by typing it into a menu.
    fn is_welcome_at(&self, visit: &Visit, number: &str) -> bool {
        let number = number.parse().ok().and_then(|number| self.queue.numbers().get(&number));
        number.is_some_and(|number| self.queue.priority_of(number, &visit.caller).is_ok())
    }

    /// False when the caller's tenant has no such number.
    fn goes_to_own_number(&mut self, visit: &mut Visit, to: &str, events: &mut Vec<Event>) -> bool {
        let own = to.parse().ok().and_then(|to| self.queue.numbers().get(&to));
        let Some(own) = own.filter(|number| number.tenant == visit.tenant) else { return false };
        visit.called = own.number.clone();
        self.mark(visit, Mark::Transferred);
        if self.enter_flow_of_number(visit) {
            self.go_on_in_next_entry(visit);
        } else {
            self.follow_number(visit, events);
        }
        true
    }

    pub(super) fn transfer(
        &mut self,
        visit: &mut Visit,
        to: &str,
        ring: Millis,
        events: &mut Vec<Event>,
    ) {
        // A test call must take the way through the carrier, although it comes back to its own tenant.
        if visit.tenant != TenantId::TESTS && self.goes_to_own_number(visit, to, events) {
            return;
        }
        let Some(leg) = self.dial_for_flow(visit, to) else {
            return self.walk_on(visit, Input::Refused, events);
        };
        stop_playback(visit);
        visit.state = VisitState::Calling { leg, ring };
        visit.until = Some(self.now() + ring + Millis(OFFER_BACKSTOP_MS));
    }

    fn dial_for_flow(&mut self, visit: &Visit, to: &str) -> Option<LegId> {
        let number = CallerNumber::new(to);
        if self.has_too_many_outside_calls(visit) || self.has_come_back(visit, to) {
            return None;
        }
        let site = self.queue.site_named(&visit.ingress)?.id;
        self.dial_out(OutgoingCall {
            exit: OutsideCallRequest {
                cause: CallCause::Flow,
                tenant: visit.tenant,
                queue: None,
                agent: None,
            },
            contact: visit.contact,
            role: LegRole::Outside,
            number,
            shown: visit.called.clone(),
            agent: visit.called.clone(),
            site,
            near: self.legs().get(&visit.leg).map(|leg| leg.owner),
        })
        .ok()
    }

    fn has_too_many_outside_calls(&self, visit: &Visit) -> bool {
        let is_outside = |id: &ContactId| self.legs_of(*id).any(|leg| leg.role == LegRole::Outside);
        self.index.visits_like(visit).filter(is_outside).count() >= TRANSFERS_PER_CALLER_MAX
    }

    /// True when this call seems to be our own transfer to this number, which forwards to us. Telephone networks drop
    /// Max-Forwards and Diversion, so only the caller's number and the time can tell.
    fn has_come_back(&self, visit: &Visit, to: &str) -> bool {
        // Many people withhold their number, so two such calls at one time prove little.
        let rounds = if visit.caller.is_withheld() { LOOP_ROUNDS_WITHHELD_MAX } else { 1 };
        let mut chain = std::iter::successors(Some(visit), |later| {
            let earlier = self.index.visits_before(later).take(CAUSES_TRIED_MAX);
            earlier
                .filter_map(|id| self.visits.get(&id))
                .find(|earlier| self.may_have_caused(earlier, later.began, to))
        });
        chain.nth(rounds).is_some()
    }

    /// True when this visit's transfer to a number can be the call that came in at that time.
    fn may_have_caused(&self, visit: &Visit, came: ClusterTime, to: &str) -> bool {
        let is_in_time = match (&visit.state, visit.until) {
            (VisitState::Calling { ring, .. }, Some(until)) => {
                until <= came + *ring + Millis(OFFER_BACKSTOP_MS)
            }
            (VisitState::Talking, _) => {
                let answered = visit.trail.iter().rfind(|(_, mark)| *mark == Mark::Transferred);
                answered.is_some_and(|(after, _)| {
                    let at = visit.began + *after;
                    came.since(at).max(at.since(came)) <= ANSWERED_BY_US_WITHIN
                })
            }
            _ => false,
        };
        is_in_time && self.legs_of(visit.contact).any(|leg| leg.calls_outside(to))
    }

    /// How long this leg rings, if a flow's `transfer` made it.
    pub(crate) fn rings_for_flow(&self, contact: ContactId, leg: LegId) -> Option<Millis> {
        match self.visits.get(&contact)?.state {
            VisitState::Calling { leg: rings, ring } if rings == leg => Some(ring),
            _ => None,
        }
    }

    pub(super) fn follow_transfer(
        &mut self,
        visit: &mut Visit,
        id: LegId,
        events: &mut Vec<Event>,
    ) {
        match self.legs().get(&id).map(|leg| (&leg.phase, leg.epoch.0)) {
            // Only its first owner can make a phone ring.
            Some((LegPhase::Inviting, 1)) => {}
            Some((LegPhase::Active, _)) => {
                self.connect_outside(visit.tenant, visit.contact, id);
                self.mark(visit, Mark::Transferred);
                (visit.state, visit.until) = (VisitState::Talking, None);
            }
            _ => self.not_reached(visit, id, events),
        }
    }

    pub(super) fn not_reached(&mut self, visit: &mut Visit, leg: LegId, events: &mut Vec<Event>) {
        self.end_leg(leg, EndCause::NotAnswered);
        self.walk_on(visit, Input::Refused, events);
    }
}
