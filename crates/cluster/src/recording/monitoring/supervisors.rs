//! Supervisors come into a call, change who hears them, take it over, and leave.

use tandem_routing::{
    AsideFor,
    command::{Event, Rejection as QueueRejection},
    entity::{Channel, WorkState},
    name::{CallerNumber, Name},
    settings::Value,
    table::{RowChange, Was},
    time::Millis,
};

use super::{Mode, Supervisor, SupervisorRequest};
use crate::{
    access::{Author, Origin, Proof},
    audit::{Record, Thing, Verdict},
    calls::{
        conversation::{AgentRequest, Refusal, SecondCall},
        leg::{Control, EndCause, Leg, LegPhase, LegRole, Owner},
        records::Records,
    },
    command::{Outcome, Rejection, Reply},
    feed::What,
    ids::{AgentId, ContactId, LegEpoch, LegId, TenantId},
    limits::SUPERVISORS_MAX,
    machine::Machine,
};

/// What a supervisor dials before a colleague's number.
pub const SUPERVISE_CODE: &str = "*56";

/// A supervisor's pause ends with their call. This is longer than any.
const SUPERVISING_MAX: Millis = Millis(86_400_000);

impl Machine {
    /// A person or a program asks, for the supervisor who has this agent's phone.
    pub(crate) fn supervise(
        &mut self,
        id: ContactId,
        name: &Name,
        ask: SupervisorRequest,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let contact = self
            .queue
            .contacts()
            .get(&id)
            .ok_or(Rejection::Queue(QueueRejection::ContactMustBeLive(id)))?;
        let agent = self.agent_id(contact.tenant, name)?;
        let known = self.supervisors_of(id).find(|row| row.agent == agent).cloned();
        let done = match (known, ask) {
            (Some(supervisor), _) => self.change_supervisor(supervisor, ask, events),
            (None, SupervisorRequest::Observe(mode)) => {
                self.ring_supervisor(id, agent, mode, events)
            }
            (None, _) => Err(Refusal::SupervisorIsNotInTheCall(name.clone())),
        };
        done.map(|()| Reply::Done).map_err(Rejection::Conversation)
    }

    fn ring_supervisor(
        &mut self,
        id: ContactId,
        agent: AgentId,
        mode: Mode,
        events: &mut Vec<Event>,
    ) -> Result<(), Refusal> {
        let tenant = self.check_supervisor(id, agent, mode)?;
        let row = self.queue.agents().get(&agent).expect("it was found");
        let called = self.queue.contacts().get(&id).expect("it talks").called.clone();
        let invitation = self.invitation(row, CallerNumber::new("supervision"), called);
        let invitation =
            invitation.ok_or_else(|| Refusal::ColleagueHasNoPhone(row.name.clone()))?;
        let leg = self.ring_agent(tenant, id, LegRole::Supervisor { agent }, invitation);
        self.add_supervisor(Supervisor { contact: id, leg, tenant, agent, mode }, events);
        Ok(())
    }

    /// A supervisor's phone has dialled the code and this number. That call becomes their leg.
    pub(crate) fn admit_supervisor(
        &mut self,
        proposer: Owner,
        call: &SecondCall,
        number: &str,
        events: &mut Vec<Event>,
    ) -> Result<ContactId, Refusal> {
        let agent = call.agent;
        let own = self
            .queue
            .agents()
            .get(&agent)
            .filter(|row| self.queue.may_supervise(row))
            .ok_or(Refusal::AgentMayNotSupervise)?;
        let colleague =
            self.queue.agent_numbered(own.tenant, number).ok_or(Refusal::UnknownTarget)?;
        if !self.queue.supervises(own, colleague) {
            return Err(Refusal::AgentMayNotSupervise);
        }
        let WorkState::Busy(contact) = colleague.work else { return Err(Refusal::NoConversation) };
        let tenant = self.check_supervisor(contact, agent, Mode::Listen)?;
        // A colleague who is lent talks with another tenant's caller.
        if tenant != own.tenant {
            return Err(Refusal::NoConversation);
        }
        self.insert_leg(Leg {
            id: call.leg,
            tenant,
            contact,
            role: LegRole::Supervisor { agent },
            owner: proposer,
            epoch: LegEpoch(1),
            control: Control::Held,
            phase: LegPhase::Active,
            invitation: None,
            records: Records::new(Some(&call.dialog), Some(&call.media)),
        });
        let supervisor = Supervisor { contact, leg: call.leg, tenant, agent, mode: Mode::Listen };
        self.audit_phone(&supervisor, SupervisorRequest::Observe(Mode::Listen));
        self.add_supervisor(supervisor, events);
        Ok(contact)
    }

    /// A supervisor's keys are an agent's: those that hold the caller, return to them, join all and complete a transfer.
    pub(crate) fn supervisor_asks(
        &mut self,
        contact: ContactId,
        leg: LegId,
        ask: &AgentRequest,
        events: &mut Vec<Event>,
    ) -> Result<(), Refusal> {
        let supervisor =
            self.supervisors.get(&(contact, leg)).cloned().ok_or(Refusal::NoConversation)?;
        let ask = match ask {
            AgentRequest::Resume => SupervisorRequest::Observe(Mode::Listen),
            AgentRequest::Hold => SupervisorRequest::Observe(Mode::Whisper),
            AgentRequest::Join => SupervisorRequest::Observe(Mode::Join),
            AgentRequest::Complete => SupervisorRequest::TakeOver,
            _ => return Err(Refusal::NotTheirCaller),
        };
        self.change_supervisor(supervisor.clone(), ask, events)?;
        self.audit_phone(&supervisor, ask);
        Ok(())
    }

    /// The contact's tenant, if this agent may come into its call.
    fn check_supervisor(
        &self,
        id: ContactId,
        agent: AgentId,
        mode: Mode,
    ) -> Result<TenantId, Refusal> {
        let rows = self.queue.contacts().get(&id).zip(self.agents_leg(id));
        let (Some((contact, _)), Some(row)) = (rows, self.queue.agents().get(&agent)) else {
            return Err(Refusal::NoConversation);
        };
        if !row.has_room(Channel::Voice)
            || self.internal_leg_of(agent).is_some()
            || self.calls_of_supervisor(agent).next().is_some()
        {
            return Err(Refusal::SupervisorIsBusy(row.name.clone()));
        }
        if self.supervisors_of(id).count() >= SUPERVISORS_MAX {
            return Err(Refusal::TooManySupervisors);
        }
        self.check_speaker(id, agent, mode).map(|()| contact.tenant)
    }

    fn check_speaker(&self, id: ContactId, agent: AgentId, mode: Mode) -> Result<(), Refusal> {
        let another_speaks =
            self.supervisors_of(id).any(|other| other.agent != agent && other.mode != Mode::Listen);
        if mode != Mode::Listen && another_speaks {
            Err(Refusal::AnotherSupervisorSpeaks)
        } else {
            Ok(())
        }
    }

    fn add_supervisor(&mut self, supervisor: Supervisor, events: &mut Vec<Event>) {
        let (id, agent) = (supervisor.contact, supervisor.agent);
        self.tell_of_supervisor(&supervisor, SupervisorRequest::Observe(supervisor.mode));
        self.index.add_supervisor(&supervisor);
        self.supervisors.insert(supervisor);
        // The row makes the call one that is followed.
        self.update_monitoring(id, |_| {});
        self.queue.set_aside(agent, AsideFor::Supervising, SUPERVISING_MAX, events);
    }

    fn change_supervisor(
        &mut self,
        supervisor: Supervisor,
        ask: SupervisorRequest,
        events: &mut Vec<Event>,
    ) -> Result<(), Refusal> {
        let Supervisor { contact, leg, agent, .. } = supervisor;
        match ask {
            SupervisorRequest::Observe(mode) if mode == supervisor.mode => {}
            SupervisorRequest::Observe(mode) => {
                self.check_speaker(contact, agent, mode)?;
                self.tell_of_supervisor(&supervisor, ask);
                self.supervisors.insert(Supervisor { mode, ..supervisor });
            }
            SupervisorRequest::TakeOver => {
                if self.legs().get(&leg).is_none_or(|row| row.phase != LegPhase::Active) {
                    return Err(Refusal::NotAnsweredYet);
                }
                if self.joined_third(contact).is_none() {
                    self.check_plain_talk(contact)?;
                }
                if let Some(row) =
                    self.queue.agents().get(&agent).filter(|row| !row.has_room(Channel::Voice))
                {
                    return Err(Refusal::SupervisorIsBusy(row.name.clone()));
                }
                self.give_caller_to(&supervisor, events);
            }
            SupervisorRequest::Leave => self.end_leg(leg, EndCause::PeerHungUp),
        }
        Ok(())
    }

    fn give_caller_to(&mut self, supervisor: &Supervisor, events: &mut Vec<Event>) {
        let Supervisor { contact, leg, agent, .. } = *supervisor;
        self.tell_of_supervisor(supervisor, SupervisorRequest::TakeOver);
        self.remove_supervisor(supervisor);
        self.make_third_a_guest(contact);
        let offer = self.queue.call_colleague(contact, agent, events);
        self.queue.colleague_answered(contact, events);
        self.update_leg(leg, |row| row.role = LegRole::Agent { agent, offer });
        self.transfer_to_party(contact, leg, events);
    }

    /// The agent's leg has ended. True when a supervisor who has joined keeps the caller.
    pub(crate) fn leave_caller_to_supervisor(
        &mut self,
        id: ContactId,
        events: &mut Vec<Event>,
    ) -> bool {
        if self.return_of(id).is_some() || self.callers_leg(id).is_none() {
            return false;
        }
        let can_keep = |row: &&Supervisor| {
            row.mode == Mode::Join
                && self.legs().get(&row.leg).is_some_and(|leg| leg.phase == LegPhase::Active)
                && self.queue.agents().get(&row.agent).is_some_and(|it| it.has_room(Channel::Voice))
        };
        let Some(supervisor) = self.supervisors_of(id).find(can_keep).cloned() else {
            return false;
        };
        self.give_caller_to(&supervisor, events);
        true
    }

    /// Forgets the supervisors whose legs are over, and greets those who have just come.
    pub(crate) fn follow_supervisors(&mut self, id: ContactId, events: &mut Vec<Event>) {
        for supervisor in self.supervisors_of(id).cloned().collect::<Vec<_>>() {
            if self.has_taken_over_elsewhere(&supervisor) {
                self.forget_supervisor(&supervisor, events);
                continue;
            }
            if self.is_being_merged(id) {
                self.leave_one_of_two_calls(&supervisor, events);
            }
            self.dismiss_if_forbidden(&supervisor);
            // Their agent is removed, or they have made themselves ready and got a call.
            if !self
                .queue
                .agents()
                .get(&supervisor.agent)
                .is_some_and(|row| row.has_room(Channel::Voice))
                && self.legs().contains(&supervisor.leg)
            {
                self.end_leg(supervisor.leg, EndCause::PeerHungUp);
            }
            let before = self.legs().changed().find(|(leg, _)| **leg == supervisor.leg);
            let is_new =
                before.is_some_and(|(_, row)| row.is_none_or(|row| row.phase != LegPhase::Active));
            match self.legs().get(&supervisor.leg).map(|leg| &leg.phase) {
                Some(LegPhase::Active) if is_new && !self.is_being_merged(id) => {
                    let beeps = self.queue.tells_agents(supervisor.tenant);
                    self.update_monitoring(id, |row| {
                        row.help = None;
                        if beeps {
                            row.beep();
                        }
                    });
                }
                Some(LegPhase::Active | LegPhase::Inviting) => {}
                Some(LegPhase::Ending { .. }) | None => {
                    self.tell_of_supervisor(&supervisor, SupervisorRequest::Leave);
                    self.forget_supervisor(&supervisor, events);
                }
            }
        }
    }

    fn remove_supervisor(&mut self, supervisor: &Supervisor) {
        self.supervision_authors.remove(&(supervisor.contact, supervisor.leg));
        if let Some(row) = self.supervisors.remove(&(supervisor.contact, supervisor.leg)) {
            self.index.remove_supervisor(row);
        }
    }

    fn forget_supervisor(&mut self, supervisor: &Supervisor, events: &mut Vec<Event>) {
        self.remove_supervisor(supervisor);
        if self.other_call_of(supervisor).is_none() {
            self.queue.end_set_aside(supervisor.agent, AsideFor::Supervising, events);
        }
    }

    /// A supervisor is in two calls only when a merge has just brought one of them.
    fn other_call_of(&self, supervisor: &Supervisor) -> Option<&Supervisor> {
        self.calls_of_supervisor(supervisor.agent).find(|other| other.leg != supervisor.leg)
    }

    /// They stay in the lone site's call, unless their phone has confirmed the other one (R2).
    fn leave_one_of_two_calls(&mut self, brought: &Supervisor, events: &mut Vec<Event>) {
        let Some(other) =
            self.other_call_of(brought).filter(|other| other.contact != brought.contact).cloned()
        else {
            return;
        };
        let going_on =
            |id| self.legs().get(id).filter(|leg| !matches!(leg.phase, LegPhase::Ending { .. }));
        let (Some(_), Some(leg)) = (going_on(&brought.leg), going_on(&other.leg)) else { return };
        if leg.phase == LegPhase::Active
            && leg.control == Control::Held
            && self.is_current_epoch(leg.owner)
        {
            self.end_leg(brought.leg, EndCause::PeerLost);
        } else {
            self.end_leg(other.leg, EndCause::PeerLost);
            self.follow_supervisors(other.contact, events);
        }
    }

    /// True when a merge has brought a supervisor's leg as an agent's, because they took the call over at a lone site.
    fn has_taken_over_elsewhere(&self, supervisor: &Supervisor) -> bool {
        self.legs()
            .get(&supervisor.leg)
            .is_some_and(|leg| matches!(leg.role, LegRole::Agent { .. }))
    }

    fn tell_of_supervisor(&mut self, supervisor: &Supervisor, step: SupervisorRequest) {
        let name = self.name_for(supervisor.tenant, supervisor.agent);
        self.tell_feed(
            supervisor.tenant,
            What::Supervision { contact: supervisor.contact, supervisor: name, step },
        );
    }

    /// What a supervisor does by phone has no author from the API, so it gets its record here.
    fn audit_phone(&mut self, supervisor: &Supervisor, ask: SupervisorRequest) {
        let Supervisor { tenant, contact, agent, .. } = *supervisor;
        let name = self.name_for(tenant, agent).map(|name| name.to_string()).unwrap_or_default();
        let asked =
            [("supervision", Value::from(ask.word())), ("supervisor", name.as_str().into())];
        let author = Author { tenant, proof: Proof::Phone, name };
        let origin = Origin {
            author,
            call: "feature code".to_owned(),
            source: String::new(),
            utc: self.utc_at(self.now()),
        };
        let things = vec![Thing::named("contact", contact, asked)];
        let record = Record {
            time: self.now(),
            origin,
            tenant: (tenant, self.tenant_name(tenant)),
            verdict: Verdict::Done,
            things,
        };
        let (key, value) = record.stored(self.group, self.queue.counters().ordinal);
        self.history_rows.push(RowChange { key, value: Some(value), was: Was::Present });
    }
}
