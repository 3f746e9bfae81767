//! An agent's own call: dialled at their phone, or asked for by a click, which rings that phone first.

use tandem_routing::{
    Destination, Parties,
    command::{DeclineCause, Event, Rejection as QueueRejection},
    entity::{Agent, Channel, Contact, ContactState, Queue, Unreached},
    name::{CallerNumber, Name},
    settings::{CallCause, OutsideCallRequest},
};

use super::{About, CallKind, CallResult, InternalLeg, Outgoing, OutgoingCall};
use crate::{
    calls::emergency_target::EmergencyTarget,
    calls::{
        conversation::{Refusal, SecondCall, Target},
        leg::{Control, EndCause, Leg, LegPhase, LegRole, Owner},
        records::Records,
    },
    command::{LegFact, Outcome, Rejection, Reply},
    feed::What,
    ids::{AgentId, ContactId, LegEpoch, OfferNumber, QueueId, TenantId},
    machine::Machine,
};

/// A target, looked up.
#[derive(Debug, Clone)]
pub enum Callee {
    Agent(AgentId),
    Queue(Destination),
    Outside(CallerNumber),
    Emergency(Box<EmergencyTarget>),
}

/// What an agent's call would be.
#[derive(Debug, Clone)]
pub struct Placing {
    pub callee: Callee,
    pub exit: OutsideCallRequest,
    /// The queue for which it is made.
    pub queue: QueueId,
    pub parties: Parties,
}

impl Machine {
    /// Works out an agent's call, and checks the rules for an outside number. It changes nothing.
    ///
    /// # Errors
    /// Why the agent may not call that target.
    pub fn placing(
        &self,
        agent: &Agent,
        queue: Option<&Name>,
        target: &Target,
    ) -> Result<Placing, Refusal> {
        let callee = self.look_up([agent.tenant; 2], target)?;
        let named =
            queue.map(|name| self.queue_for_calls(agent.tenant, Some(agent), name)).transpose()?;
        let own = named.or_else(|| self.queue.calls_for(agent));
        // A call inside the center needs a queue only for its times.
        let any = || own.or_else(|| self.queue.queues_of_tenant(agent.tenant).next());
        let (queue, caller) = match &callee {
            Callee::Emergency(_) => return Err(Refusal::NoConversation),
            Callee::Outside(number) => (own, number.clone()),
            Callee::Agent(id) => (
                any(),
                self.name_for(agent.tenant, *id)
                    .map(|name| CallerNumber::new(name.as_str()))
                    .unwrap_or_default(),
            ),
            Callee::Queue(to) => {
                let queue = self.queue.queues().get(&to.queue_id());
                (queue, queue.map(|row| CallerNumber::new(row.name.as_str())).unwrap_or_default())
            }
        };
        let queue = queue.ok_or(Refusal::NoQueueToCallFor)?;
        let exit = OutsideCallRequest {
            cause: CallCause::Agent,
            tenant: agent.tenant,
            queue: Some(queue.id),
            agent: Some(agent.id),
        };
        let called = match &callee {
            Callee::Outside(number) => {
                self.check_exit(exit, number)?;
                self.queue
                    .shown_number_of(agent, agent.tenant)
                    .or_else(|| self.queue.shown_number(queue))
                    .ok_or_else(|| Refusal::NoNumberToShow(queue.name.clone()))?
            }
            Callee::Agent(_) | Callee::Queue(_) | Callee::Emergency(_) => queue.name.clone(),
        };
        Ok(Placing { callee, exit, queue: queue.id, parties: Parties { caller, called } })
    }

    /// An agent who could name any queue would have the rights of all.
    pub(super) fn queue_for_calls(
        &self,
        tenant: TenantId,
        agent: Option<&Agent>,
        name: &Name,
    ) -> Result<&Queue, Refusal> {
        let queue = self.queue.queue_named(tenant, name).filter(|row| row.retiring.is_none());
        let queue =
            queue.ok_or_else(|| Refusal::Queue(QueueRejection::QueueMustExist(name.clone())))?;
        let is_theirs = |agent: &Agent| {
            agent.queues.contains(&queue.id)
                || self.queue.calls_for(agent).is_some_and(|it| it.id == queue.id)
        };
        if agent.is_none_or(is_theirs) {
            Ok(queue)
        } else {
            Err(Refusal::NotTheirQueue(name.clone()))
        }
    }

    /// Checks all that is known before anybody's phone rings.
    fn admit_placing(
        &mut self,
        id: AgentId,
        queue: Option<&Name>,
        target: &Target,
    ) -> Result<Placing, Refusal> {
        let agent = self.queue.agents().get(&id).ok_or(Refusal::UnknownTarget)?;
        if agent.has_call() || self.internal_leg_of(id).is_some() {
            return Err(Refusal::AgentIsInACall(agent.name.clone()));
        }
        let placing = self.placing(agent, queue, target)?;
        match &placing.callee {
            Callee::Outside(_) if !self.can_call_out() => return Err(Refusal::NoTrunk),
            Callee::Outside(number) => _ = self.admit_exit(placing.exit, number)?,
            Callee::Agent(colleague) => _ = self.colleague_to_ring(id, *colleague)?,
            Callee::Queue(_) | Callee::Emergency(_) => {}
        }
        Ok(placing)
    }

    fn colleague_to_ring(&self, agent: AgentId, id: AgentId) -> Result<&Agent, Refusal> {
        let row = self.queue.agents().get(&id).ok_or(Refusal::UnknownTarget)?;
        if id == agent || !row.has_room(Channel::Voice) || self.internal_leg_of(id).is_some() {
            return Err(Refusal::ColleagueIsBusy(row.name.clone()));
        }
        self.phone_of(id).map(|_| row).ok_or_else(|| Refusal::ColleagueHasNoPhone(row.name.clone()))
    }

    fn place(
        &mut self,
        agent: AgentId,
        placing: &Placing,
        wanted: Option<Target>,
        events: &mut Vec<Event>,
    ) -> Result<(ContactId, OfferNumber), Refusal> {
        let contact = ContactId { group: self.group, ordinal: self.queue.counters().ordinal };
        let kind = if matches!(placing.callee, Callee::Outside(_)) {
            CallKind::Outside
        } else {
            CallKind::Internal
        };
        let offer = self.place_as(
            (contact, kind),
            (agent, placing.queue),
            placing.parties.clone(),
            events,
        )?;
        self.outgoing.update(&contact, |row| row.wanted = wanted);
        Ok((contact, offer))
    }

    fn place_as(
        &mut self,
        (contact, kind): (ContactId, CallKind),
        (agent, queue): (AgentId, QueueId),
        parties: Parties,
        events: &mut Vec<Event>,
    ) -> Result<OfferNumber, Refusal> {
        let row = self.queue.queues().get(&queue).ok_or(Refusal::NoQueueToCallFor)?;
        let (tenant, name, caller) = (row.tenant, row.name.clone(), parties.caller.clone());
        let offer = self
            .queue
            .place_call(contact, (agent, queue), parties, events)
            .map_err(Refusal::Queue)?;
        let about = About { kind, agent: self.name_for(tenant, agent), queue: name, result: None };
        self.tell_feed(tenant, What::OutgoingBegun { contact, about: about.clone(), caller });
        self.outgoing.insert(Outgoing { contact, tenant, about, wanted: None });
        Ok(offer)
    }

    /// Gives an agent a campaign's call as one of their own, and rings their phone.
    pub(crate) fn ring_for_lead(
        &mut self,
        contact: ContactId,
        (agent, queue): (AgentId, QueueId),
        parties: Parties,
        events: &mut Vec<Event>,
    ) -> Result<(), Refusal> {
        let row = self.queue.agents().get(&agent).ok_or(Refusal::UnknownTarget)?;
        let invitation = self.invitation(row, parties.caller.clone(), parties.called.clone());
        let invitation =
            invitation.ok_or_else(|| Refusal::ColleagueHasNoPhone(row.name.clone()))?;
        let tenant = self.queue.queues().get(&queue).ok_or(Refusal::NoQueueToCallFor)?.tenant;
        let offer = self.place_as((contact, CallKind::Outside), (agent, queue), parties, events)?;
        self.ring_agent(tenant, contact, LegRole::Agent { agent, offer }, invitation);
        Ok(())
    }

    /// An agent without a call has dialled.
    pub(crate) fn admit_own_call(
        &mut self,
        proposer: Owner,
        call: &SecondCall,
        events: &mut Vec<Event>,
    ) -> Result<ContactId, Refusal> {
        let placing = self.admit_placing(call.agent, None, &call.target)?;
        let (contact, offer) = self.place(call.agent, &placing, None, events)?;
        self.insert_leg(Leg {
            id: call.leg,
            tenant: placing.exit.tenant,
            contact,
            role: LegRole::Agent { agent: call.agent, offer },
            owner: proposer,
            epoch: LegEpoch(1),
            control: Control::Held,
            phase: LegPhase::Active,
            invitation: None,
            records: Records::new(Some(&call.dialog), Some(&call.media)),
        });
        self.call_target(contact, &call.target, events);
        Ok(contact)
    }

    pub(super) fn call_for_agent(
        &mut self,
        agent: AgentId,
        queue: Option<&Name>,
        target: &Target,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let placing = self.admit_placing(agent, queue, target).map_err(Rejection::Conversation)?;
        let row = self.queue.agents().get(&agent).ok_or(Rejection::AgentMustExist)?;
        let Parties { caller, called } = placing.parties.clone();
        let no_phone = || Rejection::Conversation(Refusal::ColleagueHasNoPhone(row.name.clone()));
        let invitation = self.invitation(row, caller, called).ok_or_else(no_phone)?;
        let (contact, offer) = self
            .place(agent, &placing, Some(target.clone()), events)
            .map_err(Rejection::Conversation)?;
        self.ring_agent(placing.exit.tenant, contact, LegRole::Agent { agent, offer }, invitation);
        Ok(Reply::CallAdmitted { contact })
    }

    /// Calls the target if the agent has just answered the phone that their click has rung. False for any other answer.
    pub(crate) fn agent_is_on_the_line(&mut self, id: ContactId, events: &mut Vec<Event>) -> bool {
        let wanted = self.outgoing.update(&id, |row| row.wanted.take()).flatten();
        wanted.inspect(|target| self.call_target(id, target, events)).is_some()
    }

    fn call_target(&mut self, id: ContactId, target: &Target, events: &mut Vec<Event>) {
        match self.reach(id, target, events) {
            Ok(()) => self.queue.begin_ringing(id),
            Err(Refusal::ColleagueIsBusy(_) | Refusal::Queue(_)) => {
                self.queue.unreached(id, Unreached::Busy, events)
            }
            Err(_) => self.queue.unreached(id, Unreached::NotCalled, events),
        }
    }

    fn reach(
        &mut self,
        id: ContactId,
        target: &Target,
        events: &mut Vec<Event>,
    ) -> Result<(), Refusal> {
        let Some(
            contact @ &Contact {
                state: ContactState::Calling { agent, offer, .. },
                tenant,
                queue,
                ..
            },
        ) = self.queue.contacts().get(&id)
        else {
            return Err(Refusal::NoConversation);
        };
        let own_leg = self.index.leg_by_offer.get(&offer).and_then(|leg| self.legs().get(leg));
        let (row, own_leg) =
            self.queue.agents().get(&agent).zip(own_leg).ok_or(Refusal::NoConversation)?;
        let (name, site, shown, leg, owner) =
            (row.name.clone(), row.site, contact.called.clone(), own_leg.id, own_leg.owner);
        match self.look_up([tenant; 2], target)? {
            Callee::Outside(number) => {
                let exit = OutsideCallRequest {
                    cause: CallCause::Agent,
                    tenant,
                    queue: Some(queue),
                    agent: Some(agent),
                };
                let role = LegRole::Caller;
                self.dial_out(OutgoingCall {
                    exit,
                    contact: id,
                    role,
                    number,
                    shown,
                    agent: name,
                    site,
                    near: Some(owner),
                })?;
            }
            Callee::Agent(colleague) => {
                let row = self.colleague_to_ring(agent, colleague)?;
                let invitation = self.invitation(row, CallerNumber::new(name.as_str()), shown);
                let invitation =
                    invitation.ok_or_else(|| Refusal::ColleagueHasNoPhone(row.name.clone()))?;
                let leg = self.ring_agent(tenant, id, LegRole::Caller, invitation);
                self.put_internal_leg(InternalLeg { leg, tenant, agent: colleague });
                self.queue.pause_as_caller(colleague, events);
            }
            Callee::Emergency(_) => return Err(Refusal::NoConversation),
            Callee::Queue(to) => {
                self.queue.wait_as_caller(id, &to, events).map_err(Refusal::Queue)?;
                self.update_leg(leg, |row| row.role = LegRole::Caller);
                self.put_internal_leg(InternalLeg { leg, tenant, agent });
            }
        }
        Ok(())
    }

    pub(super) fn wrong_number(
        &mut self,
        proposer: Owner,
        fact: &LegFact<()>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let leg = self.owned(proposer, fact)?;
        if leg.phase == LegPhase::Inviting {
            self.settle_result(leg.contact, CallResult::WrongNumber);
        }
        self.leg_failed(
            proposer,
            &LegFact { leg: fact.leg, epoch: fact.epoch, fact: DeclineCause::DeviceFailed },
            events,
        )
    }

    /// The first result of a call stands. Returns it.
    fn settle_result(&mut self, id: ContactId, result: CallResult) -> CallResult {
        self.outgoing.update(&id, |row| *row.about.result.get_or_insert(result)).unwrap_or(result)
    }

    /// Lets the agent hear why their call has not come about.
    pub(crate) fn placed_call_failed(&mut self, id: ContactId, why: Unreached) {
        let result = self.settle_result(id, why.into());
        self.end_agent_legs(id, EndCause::CallFailed(result));
    }

    /// Notes that somebody has answered an outgoing contact.
    pub(crate) fn outgoing_answered(&mut self, contact: ContactId) {
        let Some(row) =
            self.outgoing.get(&contact).filter(|row| row.about.result.is_none()).cloned()
        else {
            return;
        };
        let result = Some(self.settle_result(contact, CallResult::Answered));
        self.tell_feed(
            row.tenant,
            What::OutgoingAnswered { contact, about: About { result, ..row.about } },
        );
    }
}
