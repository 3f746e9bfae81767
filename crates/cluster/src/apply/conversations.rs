//! What an agent's requests do: hold, consult, join, transfer. `parties` has what follows when a third party answers
//! or a party leaves.

use tandem_routing::{
    Destination,
    command::{Event, Rejection as QueueRejection},
    entity::{Channel, Contact, ContactState, EndReason, WorkState},
    limits::OFFER_BACKSTOP_MS,
    name::{CallerNumber, Name},
    settings::{CallCause, OutsideCallRequest},
    time::Millis,
};

use super::pickup::PICKUP_CODE;
use crate::{
    calls::{
        conference::Company,
        conversation::{
            AgentRequest, LastRequests, Party, PhoneAsks, Purpose, Refusal, RequestId, ReturnStep,
            SecondCall, Stage, Target, ThirdParty,
        },
        leg::{Control, EndCause, Leg, LegPhase, LegRole, Owner},
        records::Records,
    },
    command::{LegFact, Outcome, Rejection, Reply},
    ids::{AgentId, ContactId, LegEpoch, LegId, QueueId, TenantId},
    machine::Machine,
    outgoing::{Callee, OutgoingCall},
    recording::monitoring::SUPERVISE_CODE,
};

/// A call in which an agent talks.
struct Call {
    contact: ContactId,
    tenant: TenantId,
    queue: QueueId,
    agent: AgentId,
    /// The node that should call an outside party.
    owner: Owner,
}

impl Machine {
    /// An agent who dials a queue does not gain its rights.
    fn exit_of(&self, call: &Call) -> OutsideCallRequest {
        let own = || self.queue.calls_for(self.queue.agents().get(&call.agent)?).map(|row| row.id);
        let queue = if self.is_internal(call.contact) { own() } else { Some(call.queue) };
        OutsideCallRequest {
            cause: CallCause::Transfer,
            tenant: call.tenant,
            queue,
            agent: Some(call.agent),
        }
    }

    /// An operator or application asks, for a contact's agent.
    pub(crate) fn converse(
        &mut self,
        contact: ContactId,
        ask: &AgentRequest,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let row = self.queue.contacts().get(&contact);
        let row = row.ok_or(Rejection::Queue(QueueRejection::ContactMustBeLive(contact)))?;
        let done = match ask {
            AgentRequest::Transfer(Target::Dialled { number, .. })
                if row.is_waiting() && self.return_of(contact).is_none() =>
            {
                self.redirect(contact, number)
            }
            _ => self.carry_out(contact, ask, events),
        };
        done.map_err(Rejection::Conversation)?;
        Ok(Reply::Done)
    }

    /// An agent's phone asks, by keys or REFER. A refusal is a reply here, because the log remembers the request.
    pub(crate) fn leg_asks(
        &mut self,
        proposer: Owner,
        fact: &LegFact<Box<PhoneAsks>>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let leg = self.owned(proposer, fact)?;
        let (contact, role) = (leg.contact, leg.role);
        if leg.phase != LegPhase::Active {
            return Err(Rejection::LegPhaseMustFit { leg: fact.leg });
        }
        if let Some(row) = self.internal_legs().get(&fact.leg)
            && matches!(
                fact.fact.ask,
                AgentRequest::Hold | AgentRequest::Transfer(_) | AgentRequest::Consult(_)
            )
            && let Err(refusal) = self.let_caller_lead(row.agent, events)
        {
            return Ok(Reply::Refused(refusal));
        }
        let is_main = self.agents_leg(contact).is_some_and(|main| main.id == fact.leg);
        if let LegRole::Supervisor { .. } = role {
            // A key that is reported again asks for a mode again, which changes nothing.
            let done = self.supervisor_asks(contact, fact.leg, &fact.fact.ask, events);
            return Ok(done.map_or_else(Reply::Refused, |()| Reply::Done));
        }
        if !is_main && !matches!(role, LegRole::SecondCall { .. }) {
            return Ok(Reply::Refused(Refusal::NotTheirCaller));
        }
        if !self.note_ask(contact, fact.leg, fact.fact.id) {
            return Ok(Reply::Done);
        }
        Ok(match self.carry_out(contact, &fact.fact.ask, events) {
            Ok(()) => Reply::Done,
            Err(refusal) => {
                if let RequestId::Refer(cseq) = fact.fact.id {
                    self.update_conversation(contact, |row| row.done.failed_cseq = cseq);
                }
                Reply::Refused(refusal)
            }
        })
    }

    /// Remembers a request from a phone. False when it was carried out before.
    fn note_ask(&mut self, contact: ContactId, leg: LegId, id: RequestId) -> bool {
        let known = self.conversations().get(&contact).map(|row| row.done);
        let before = known
            .filter(|done| done.leg == leg)
            .unwrap_or(LastRequests { leg, ..LastRequests::default() });
        let done = match id {
            RequestId::Key(0) => before,
            RequestId::Key(key) if key > before.key => LastRequests { key, ..before },
            RequestId::Refer(cseq) if cseq > before.cseq => LastRequests { cseq, ..before },
            RequestId::Key(_) | RequestId::Refer(_) => return false,
        };
        self.update_conversation(contact, |row| row.done = done);
        true
    }

    /// The agent who has called a colleague becomes the agent of that call.
    fn let_caller_lead(&mut self, agent: AgentId, events: &mut Vec<Event>) -> Result<(), Refusal> {
        let id = self.change_sides(agent, events)?;
        self.end_pause(id);
        Ok(())
    }

    /// An agent's phone has dialled: a third party while it holds the caller, or else a call of its own.
    pub(crate) fn admit_second_call(
        &mut self,
        proposer: Owner,
        second: &SecondCall,
        events: &mut Vec<Event>,
    ) -> Outcome {
        self.check_new_leg(second.leg, &second.dialog)?;
        if let Target::Dialled { text, .. } = &second.target
            && let Some(number) = text.expose().strip_prefix(SUPERVISE_CODE)
        {
            let admitted = self.admit_supervisor(proposer, second, number, events);
            return admitted
                .map(|contact| Reply::CallAdmitted { contact })
                .map_err(Rejection::Conversation);
        }
        if let Target::Dialled { text, .. } = &second.target
            && let Some(number) = text.expose().strip_prefix(PICKUP_CODE)
        {
            return self.pick_up_by_phone(proposer, second, number, events);
        }
        let has_call = self
            .queue
            .agents()
            .get(&second.agent)
            .is_none_or(|row| matches!(row.work, WorkState::Busy(_)));
        if !has_call && self.internal_leg_of(second.agent).is_some() {
            self.let_caller_lead(second.agent, events).map_err(Rejection::Conversation)?;
        } else if !has_call {
            let admitted = self.admit_own_call(proposer, second, events);
            return admitted
                .map(|contact| Reply::CallAdmitted { contact })
                .map_err(Rejection::Conversation);
        }
        let call = self.call_of_agent(second.agent).map_err(Rejection::Conversation)?;
        // The phone has two calls already, and a conversation knows no third one.
        if self.third_of(call.contact).is_some_and(|third| third.second_call.is_some()) {
            return Err(Rejection::Conversation(Refusal::ThirdPartyIsThere));
        }
        let party = self.consult(&call, &second.target, events).map_err(Rejection::Conversation)?;
        self.insert_leg(Leg {
            id: second.leg,
            tenant: call.tenant,
            contact: call.contact,
            role: LegRole::SecondCall { agent: second.agent },
            owner: proposer,
            epoch: LegEpoch(1),
            control: Control::Held,
            phase: LegPhase::Active,
            invitation: None,
            records: Records::new(Some(&second.dialog), Some(&second.media)),
        });
        let third = ThirdParty { party, purpose: Purpose::Consult, second_call: Some(second.leg) };
        self.set_stage(call.contact, Stage::Third(third));
        Ok(Reply::CallAdmitted { contact: call.contact })
    }

    fn call_of_agent(&self, agent: AgentId) -> Result<Call, Refusal> {
        let work = self.queue.agents().get(&agent).map(|row| &row.work);
        let Some(WorkState::Busy(contact)) = work else {
            return Err(Refusal::NoConversation);
        };
        Some(self.call(*contact)?).filter(|call| call.agent == agent).ok_or(Refusal::NotTheirCaller)
    }

    fn call(&self, id: ContactId) -> Result<Call, Refusal> {
        if self.return_of(id).is_some() {
            return Err(Refusal::CarrierTransfers);
        }
        if self.callers_leg(id).is_none() {
            return Err(Refusal::NoConversation);
        }
        let contact = self.queue.contacts().get(&id).filter(|row| row.channel == Channel::Voice);
        match (contact, self.agents_leg(id)) {
            (Some(contact), Some(Leg { role: LegRole::Agent { agent, .. }, owner, .. })) => {
                let (tenant, queue) = (contact.tenant, contact.queue);
                Ok(Call { contact: id, tenant, queue, agent: *agent, owner: *owner })
            }
            _ => Err(Refusal::NoConversation),
        }
    }

    fn carry_out(
        &mut self,
        id: ContactId,
        ask: &AgentRequest,
        events: &mut Vec<Event>,
    ) -> Result<(), Refusal> {
        let call = self.call(id)?;
        let third = self.third_of(id);
        let would_wait = matches!(
            ask,
            AgentRequest::Hold
                | AgentRequest::Transfer(_)
                | AgentRequest::Consult(_)
                | AgentRequest::Collect(_)
        );
        if would_wait && self.has_rescuers_as_caller(id) {
            return Err(Refusal::RescuersAreThere);
        }
        match (ask, third) {
            (AgentRequest::Record, _) => self.record_on_request(id)?,
            (AgentRequest::PauseRecording, _) => self.begin_pause(id),
            (AgentRequest::ResumeRecording, _) => self.end_pause(id),
            (AgentRequest::Collect(flow), _) => self.begin_collect(id, flow, events)?,
            (AgentRequest::AskForHelp, _) => self.ask_for_help(id, call.agent),
            (AgentRequest::Hold, None) => self.set_stage(id, Stage::Holding),
            (AgentRequest::Hold, Some(third @ ThirdParty { purpose: Purpose::ThreeWay, .. })) => {
                self.set_company_of_guests(id, Company::Agent);
                self.set_stage(id, Stage::Third(ThirdParty { purpose: Purpose::Consult, ..third }));
            }
            (AgentRequest::Hold, Some(_))
                if self.company_of_guests(id) == Some(Company::Caller) =>
            {
                return Err(Refusal::ThirdPartyIsThere);
            }
            // The caller is on hold already.
            (AgentRequest::Hold, Some(_)) => {}
            (AgentRequest::Resume, _) => {
                self.end_collect(id);
                self.set_company_of_guests(id, Company::Caller);
                self.dismiss_third(id, EndCause::PeerHungUp, events);
            }
            (AgentRequest::Transfer(target), Some(third))
                if self.is_called(&call, third, target) =>
            {
                self.complete(id, third, events)?;
            }
            (AgentRequest::Transfer(target), _) => match self.find(&call, target)? {
                Callee::Queue(to) => self.transfer_to_queue(id, &to, events)?,
                Callee::Outside(number)
                    if self.may_refer(id) && !self.has_outside_limits(self.exit_of(&call)) =>
                {
                    self.begin_return(id, number, ReturnStep::Refer);
                }
                found => self.begin_transfer(&call, found, events)?,
            },
            (AgentRequest::Consult(target), _) => {
                let party = self.consult(&call, target, events)?;
                let second_call = third.and_then(|third| third.second_call);
                self.set_stage(
                    id,
                    Stage::Third(ThirdParty { party, purpose: Purpose::Consult, second_call }),
                );
            }
            (AgentRequest::Drop(leg), _) => self.drop_party(id, *leg, events)?,
            (AgentRequest::Join, Some(third @ ThirdParty { party: Party::Answered(_), .. })) => {
                self.set_company_of_guests(id, Company::Caller);
                self.set_stage(
                    id,
                    Stage::Third(ThirdParty { purpose: Purpose::ThreeWay, ..third }),
                );
            }
            (AgentRequest::Join, Some(_)) => return Err(Refusal::NotAnsweredYet),
            (AgentRequest::Replace { call_id }, Some(third))
                if self.is_agents_call(id, third, call_id) =>
            {
                self.complete(id, third, events)?;
            }
            (AgentRequest::Complete, Some(third)) => self.complete(id, third, events)?,
            (AgentRequest::Join | AgentRequest::Complete | AgentRequest::Replace { .. }, _) => {
                return Err(Refusal::NoThirdParty);
            }
        }
        Ok(())
    }

    /// True when the agent has two calls and one of them has this Call-ID. Phones send the REFER in either.
    fn is_agents_call(&self, id: ContactId, third: ThirdParty, call_id: &str) -> bool {
        let Some(second) = third.second_call.and_then(|leg| self.legs().get(&leg)) else {
            return false;
        };
        let mut dialogs = self.agents_leg(id).into_iter().chain([second]).filter_map(Leg::dialog);
        dialogs.any(|dialog| dialog.call_id == call_id)
    }

    /// True when the agent's second call goes to this target. While it rings, some phones transfer to it without Replaces.
    fn is_called(&self, call: &Call, third: ThirdParty, target: &Target) -> bool {
        if third.second_call.is_none() {
            return false;
        }
        let leg = third.party.leg().and_then(|leg| self.legs().get(&leg));
        match (self.look_up_for(call, target), third.party) {
            (Ok(Callee::Agent(id)), _) => leg
                .is_some_and(|leg| matches!(leg.role, LegRole::Agent { agent, .. } if agent == id)),
            (Ok(Callee::Outside(number)), _) => {
                leg.is_some_and(|leg| leg.calls_outside(number.expose()))
            }
            (Ok(Callee::Queue(to)), Party::Queued(waiting)) => {
                self.queue.contacts().get(&waiting).is_some_and(|it| to.is_queue_of(it))
            }
            _ => false,
        }
    }

    /// Looks a target up, for a call without a third party.
    fn find(&self, call: &Call, target: &Target) -> Result<Callee, Refusal> {
        self.check_plain_talk(call.contact)?;
        if self.has_rescuers_as_caller(call.contact) {
            return Err(Refusal::RescuersAreThere);
        }
        self.look_up_for(call, target)
    }

    /// True when rescuers have taken the place of a caller who has left.
    fn has_rescuers_as_caller(&self, id: ContactId) -> bool {
        self.callers_leg(id).is_some_and(|leg| self.consulted_emergencies().contains(&leg.id))
    }

    /// Checks that a caller has their agent and nobody else.
    pub(crate) fn check_plain_talk(&self, id: ContactId) -> Result<(), Refusal> {
        self.call(id)?;
        match (self.third_of(id), self.aside_of(id)) {
            (Some(_), _) => Err(Refusal::ThirdPartyIsThere),
            (None, Some(_)) => Err(Refusal::CallerIsAside),
            (None, None) => Ok(()),
        }
    }

    fn look_up_for(&self, call: &Call, target: &Target) -> Result<Callee, Refusal> {
        let home = self.queue.agents().get(&call.agent).map_or(call.tenant, |row| row.tenant);
        let callee = self.look_up([call.tenant, home], target)?;
        if let Callee::Outside(number) = &callee {
            self.check_exit(self.exit_of(call), number)?;
        }
        Ok(callee)
    }

    /// An agent who serves another tenant's queue dials their colleagues at `home`. The API names that tenant's agents.
    ///
    /// # Errors
    /// The target is nothing that can be called.
    pub fn look_up(
        &self,
        [tenant, home]: [TenantId; 2],
        target: &Target,
    ) -> Result<Callee, Refusal> {
        let agent = |tenant, name: &Name| {
            self.queue.agent_named(tenant, name).map(|row| Callee::Agent(row.id))
        };
        let queue = |name: &Name| {
            self.queue.queue_named(tenant, name).map(|row| Callee::Queue(Destination::queue(row)))
        };
        let (text, number) = match target {
            Target::Agent(name) => {
                return agent(tenant, name)
                    .ok_or(Refusal::Queue(QueueRejection::AgentMustExist(name.clone())));
            }
            Target::Queue(name) => {
                return queue(name)
                    .ok_or(Refusal::Queue(QueueRejection::QueueMustExist(name.clone())));
            }
            Target::Emergency(rescuers) => return Ok(Callee::Emergency(rescuers.clone())),
            Target::Dialled { text, number } => (text.expose(), number),
        };
        let may_be_short =
            !number.is_withheld() && number.expose().bytes().all(|digit| digit.is_ascii_digit());
        let name: Option<Name> = text.parse().ok();
        let own_number =
            |name: &Name| {
                let row = self.queue.numbers().get(name).filter(|row| row.tenant == tenant)?;
                Some(self.queue.direct_agent(row).map_or_else(
                    || Callee::Queue(Destination::number(row)),
                    |it| Callee::Agent(it.id),
                ))
            };
        (self.queue.agent_numbered(home, text).map(|row| Callee::Agent(row.id)))
            .or_else(|| name.as_ref().and_then(own_number))
            .or_else(|| number.expose().parse().ok().as_ref().and_then(own_number))
            .or_else(|| name.as_ref().and_then(|name| agent(home, name)))
            .or_else(|| name.as_ref().and_then(queue))
            .or_else(|| {
                (number.is_dialable() || may_be_short).then(|| Callee::Outside(number.clone()))
            })
            .ok_or(Refusal::UnknownTarget)
    }

    /// Calls an outside number for a caller whom the carrier does not take back. Their agent may have hung up.
    pub(super) fn transfer_through_us(
        &mut self,
        id: ContactId,
        number: CallerNumber,
        events: &mut Vec<Event>,
    ) -> Result<(), Refusal> {
        let rows = self.queue.contacts().get(&id).zip(self.callers_leg(id));
        let Some((
            &Contact { state: ContactState::Connected { agent, .. }, tenant, queue, .. },
            leg,
        )) = rows
        else {
            return Err(Refusal::NoConversation);
        };
        let call = Call { contact: id, tenant, queue, agent, owner: leg.owner };
        self.begin_transfer(&call, Callee::Outside(number), events)
    }

    fn begin_transfer(
        &mut self,
        call: &Call,
        found: Callee,
        events: &mut Vec<Event>,
    ) -> Result<(), Refusal> {
        let purpose = Purpose::Transfer;
        let party = self.call_third(call, found, purpose, events)?;
        self.set_stage(
            call.contact,
            Stage::Third(ThirdParty { party, purpose, second_call: None }),
        );
        Ok(())
    }

    /// Calls a third party, or one more for a call that the last one has joined.
    fn consult(
        &mut self,
        call: &Call,
        target: &Target,
        events: &mut Vec<Event>,
    ) -> Result<Party, Refusal> {
        let found = if self.joined_third(call.contact).is_some() {
            self.check_room_for_party(call.contact)?;
            self.look_up_for(call, target)?
        } else {
            self.find(call, target)?
        };
        self.call_behind_guests(call.contact, |machine| {
            machine.call_third(call, found, Purpose::Consult, events)
        })
    }

    fn call_third(
        &mut self,
        call: &Call,
        found: Callee,
        purpose: Purpose,
        events: &mut Vec<Event>,
    ) -> Result<Party, Refusal> {
        let leg = match found {
            Callee::Queue(to) => {
                let waiting = self.queue.wait_for_colleague(self.group, call.contact, &to, events);
                return waiting.map(Party::Queued).map_err(Refusal::Queue);
            }
            Callee::Agent(colleague) => self.call_colleague(call, colleague, purpose, events)?,
            Callee::Outside(number) => self.call_outside(call, number)?,
            Callee::Emergency(target) => {
                let site =
                    self.queue.agents().get(&call.agent).ok_or(Refusal::NoConversation)?.site;
                self.call_rescuers((call.contact, call.tenant), (call.owner, site), &target)?
            }
        };
        Ok(self.ringing_party(leg))
    }

    /// A third party whose phone begins to ring now.
    pub(super) fn ringing_party(&self, leg: LegId) -> Party {
        let ring = self.legs().get(&leg).map_or(Millis(0), |leg| self.ring_time(leg));
        Party::Ringing { leg, until: self.queue.now() + ring + Millis(OFFER_BACKSTOP_MS) }
    }

    fn call_colleague(
        &mut self,
        call: &Call,
        id: AgentId,
        purpose: Purpose,
        events: &mut Vec<Event>,
    ) -> Result<LegId, Refusal> {
        let agents = self.queue.agents();
        let rows =
            (agents.get(&id), agents.get(&call.agent), self.queue.contacts().get(&call.contact));
        let (Some(colleague), Some(agent), Some(contact)) = rows else {
            return Err(Refusal::NoConversation);
        };
        let refusal = |named: fn(Name) -> Refusal| match colleague.tenant == call.tenant {
            true => named(colleague.name.clone()),
            false => Refusal::ColleagueAbroadIsUnavailable,
        };
        if !colleague.has_room(Channel::Voice) || self.internal_leg_of(id).is_some() {
            return Err(refusal(Refusal::ColleagueIsBusy));
        }
        // The display names the one whom the colleague will hear first.
        let caller = match purpose {
            Purpose::Transfer => contact.caller.clone(),
            Purpose::Consult | Purpose::ThreeWay => CallerNumber::new(agent.name.as_str()),
        };
        let invitation = self.invitation(colleague, caller, contact.called.clone());
        let invitation = invitation.ok_or_else(|| refusal(Refusal::ColleagueHasNoPhone))?;
        let tenant = colleague.tenant;
        let offer = self.queue.call_colleague(call.contact, id, events);
        Ok(self.ring_agent(tenant, call.contact, LegRole::Agent { agent: id, offer }, invitation))
    }

    fn call_outside(&mut self, call: &Call, number: CallerNumber) -> Result<LegId, Refusal> {
        let rows =
            self.queue.agents().get(&call.agent).zip(self.queue.contacts().get(&call.contact));
        let (agent, contact) = rows.ok_or(Refusal::NoTrunk)?;
        // A call between agents has no number that was called.
        let queue =
            self.queue.queues().get(&call.queue).filter(|queue| {
                queue.name == contact.called && self.outgoing().contains(&contact.id)
            });
        let shown = queue
            .and_then(|queue| self.queue.shown_number(queue))
            .unwrap_or_else(|| contact.called.clone());
        self.dial_out(OutgoingCall {
            exit: self.exit_of(call),
            contact: call.contact,
            role: LegRole::Outside,
            number,
            shown,
            agent: agent.name.clone(),
            site: agent.site,
            near: Some(call.owner),
        })
    }

    /// Gives the caller to the third party: now, or when they answer.
    pub(super) fn complete(
        &mut self,
        id: ContactId,
        third: ThirdParty,
        events: &mut Vec<Event>,
    ) -> Result<(), Refusal> {
        match third.party {
            // Guests cannot wait in line with the caller.
            Party::Queued(_) if !self.guests_of(id).is_empty() => {
                return Err(Refusal::NotAnsweredYet);
            }
            Party::Queued(waiting) => {
                let waiting = self.queue.contacts().get(&waiting).ok_or(Refusal::NoThirdParty)?;
                self.transfer_to_queue(id, &Destination::of(waiting), events)?;
            }
            Party::Ringing { .. } => {
                self.set_stage(
                    id,
                    Stage::Third(ThirdParty { purpose: Purpose::Transfer, ..third }),
                );
            }
            Party::Answered(leg) => self.transfer_to_party(id, leg, events),
        }
        Ok(())
    }

    fn transfer_to_queue(
        &mut self,
        id: ContactId,
        to: &Destination,
        events: &mut Vec<Event>,
    ) -> Result<(), Refusal> {
        let caller = self.caller_leg(id);
        self.queue.transfer_to_queue(id, to, caller, events).map_err(Refusal::Queue)?;
        self.end_agent_legs(id, EndCause::Transferred);
        self.close_conversation(id, events);
        Ok(())
    }

    /// Gives the caller to a third party who has answered. Guests stay in the call.
    pub(crate) fn transfer_to_party(
        &mut self,
        id: ContactId,
        party: LegId,
        events: &mut Vec<Event>,
    ) {
        let party = self.choose_heir(id, party);
        let guests = self.guests_of(id).to_vec();
        let leaves = |leg: &&Leg| {
            leg.role != LegRole::Caller && leg.id != party && !guests.contains(&leg.id)
        };
        let leaving: Vec<LegId> = self.legs_of(id).filter(leaves).map(|leg| leg.id).collect();
        leaving.into_iter().for_each(|leg| self.end_leg(leg, EndCause::Transferred));
        if self.legs().get(&party).is_some_and(|leg| leg.role == LegRole::Outside) {
            if self.ends_recording_outside(id) {
                self.end_recording(id);
            }
            self.set_stage(id, Stage::Outside(party));
            self.end_contact(id, EndReason::Transferred, events);
        } else {
            self.close_conversation(id, events);
            self.queue.transfer_to_colleague(id, events);
            if !guests.is_empty() {
                self.set_stage(id, Stage::Talking);
                self.set_guests(id, guests);
                self.promote_guest(id);
            }
            self.follow_hold(id);
        }
    }
}
