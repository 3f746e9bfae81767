//! Supervisors come into a call, change who hears them, take it over, and leave.

use tandem_routing::{
    Listening,
    command::{Event, Rejection as QueueRejection},
    entity::{Channel, WorkState},
    name::{CallerNumber, Name},
    settings::Value,
    table::{RowChange, Was},
    time::Millis,
};

use super::{Mode, Observer, SupervisorRequest};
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
    limits::OBSERVERS_MAX,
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
        supervisor: &Name,
        ask: SupervisorRequest,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let contact = self
            .queue
            .contacts()
            .get(&id)
            .ok_or(Rejection::Queue(QueueRejection::ContactMustBeLive(id)))?;
        let agent = self.agent_id(contact.tenant, supervisor)?;
        let known = self.observers_of(id).find(|row| row.agent == agent).cloned();
        let done = match (known, ask) {
            (Some(observer), _) => self.change_observer(observer, ask, events),
            (None, SupervisorRequest::Observe(mode)) => self.ring_observer(id, agent, mode, events),
            (None, _) => Err(Refusal::SupervisorIsNotInTheCall(supervisor.clone())),
        };
        done.map(|()| Reply::Done).map_err(Rejection::Conversation)
    }

    fn ring_observer(
        &mut self,
        id: ContactId,
        agent: AgentId,
        mode: Mode,
        events: &mut Vec<Event>,
    ) -> Result<(), Refusal> {
        let tenant = self.check_observer(id, agent, mode)?;
        let row = self.queue.agents().get(&agent).expect("it was found");
        let called = self.queue.contacts().get(&id).expect("it talks").called.clone();
        let invitation = self.invitation(row, CallerNumber::new("supervision"), called);
        let invitation =
            invitation.ok_or_else(|| Refusal::ColleagueHasNoPhone(row.name.clone()))?;
        let leg = self.ring_agent(tenant, id, LegRole::Supervisor { agent }, invitation);
        self.add_observer(Observer { contact: id, leg, tenant, agent, mode }, events);
        Ok(())
    }

    /// A supervisor's phone has dialled the code and this number. That call becomes their leg.
    pub(crate) fn admit_observer(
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
        let WorkState::Busy(contact) = colleague.work else { return Err(Refusal::NoConversation) };
        let tenant = self.check_observer(contact, agent, Mode::Listen)?;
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
        let observer = Observer { contact, leg: call.leg, tenant, agent, mode: Mode::Listen };
        self.audit_phone(&observer, SupervisorRequest::Observe(Mode::Listen));
        self.add_observer(observer, events);
        Ok(contact)
    }

    /// A supervisor's keys are an agent's: those that hold the caller, return to them, join all and complete a transfer.
    pub(crate) fn observer_asks(
        &mut self,
        contact: ContactId,
        leg: LegId,
        ask: &AgentRequest,
        events: &mut Vec<Event>,
    ) -> Result<(), Refusal> {
        let observer =
            self.observers.get(&(contact, leg)).cloned().ok_or(Refusal::NoConversation)?;
        let ask = match ask {
            AgentRequest::Resume => SupervisorRequest::Observe(Mode::Listen),
            AgentRequest::Hold => SupervisorRequest::Observe(Mode::Whisper),
            AgentRequest::Join => SupervisorRequest::Observe(Mode::Join),
            AgentRequest::Complete => SupervisorRequest::TakeOver,
            _ => return Err(Refusal::NotTheirCaller),
        };
        self.change_observer(observer.clone(), ask, events)?;
        self.audit_phone(&observer, ask);
        Ok(())
    }

    /// The contact's tenant, if this agent may come into its call.
    fn check_observer(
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
            || self.observers.iter().any(|other| other.agent == agent)
        {
            return Err(Refusal::SupervisorIsBusy(row.name.clone()));
        }
        if self.observers_of(id).count() >= OBSERVERS_MAX {
            return Err(Refusal::TooManySupervisors);
        }
        self.check_speaker(id, agent, mode).map(|()| contact.tenant)
    }

    fn check_speaker(&self, id: ContactId, agent: AgentId, mode: Mode) -> Result<(), Refusal> {
        let another_speaks =
            self.observers_of(id).any(|other| other.agent != agent && other.mode != Mode::Listen);
        if mode != Mode::Listen && another_speaks {
            Err(Refusal::AnotherSupervisorSpeaks)
        } else {
            Ok(())
        }
    }

    fn add_observer(&mut self, observer: Observer, events: &mut Vec<Event>) {
        let (id, agent) = (observer.contact, observer.agent);
        self.tell_of_observer(&observer, SupervisorRequest::Observe(observer.mode));
        self.observers.insert(observer);
        // The row makes the call one that is followed.
        self.update_oversight(id, |_| {});
        self.queue.pause_to_listen(agent, Listening::Supervising, SUPERVISING_MAX, events);
    }

    fn change_observer(
        &mut self,
        observer: Observer,
        ask: SupervisorRequest,
        events: &mut Vec<Event>,
    ) -> Result<(), Refusal> {
        let Observer { contact, leg, agent, .. } = observer;
        match ask {
            SupervisorRequest::Observe(mode) if mode == observer.mode => {}
            SupervisorRequest::Observe(mode) => {
                self.check_speaker(contact, agent, mode)?;
                self.tell_of_observer(&observer, ask);
                self.observers.insert(Observer { mode, ..observer });
            }
            SupervisorRequest::TakeOver => {
                if self.legs().get(&leg).is_none_or(|row| row.phase != LegPhase::Active) {
                    return Err(Refusal::NotAnsweredYet);
                }
                self.check_plain_talk(contact)?;
                if let Some(row) =
                    self.queue.agents().get(&agent).filter(|row| !row.has_room(Channel::Voice))
                {
                    return Err(Refusal::SupervisorIsBusy(row.name.clone()));
                }
                self.tell_of_observer(&observer, ask);
                self.observers.remove(&(contact, leg));
                let offer = self.queue.call_colleague(contact, agent, events);
                self.queue.colleague_answered(contact, events);
                self.update_leg(leg, |row| row.role = LegRole::Agent { agent, offer });
                self.transfer_to_party(contact, leg, events);
            }
            SupervisorRequest::Leave => self.end_leg(leg, EndCause::PeerHungUp),
        }
        Ok(())
    }

    /// Forgets the supervisors whose legs are over, and greets those who have just come.
    pub(crate) fn follow_observers(&mut self, id: ContactId, events: &mut Vec<Event>) {
        for observer in self.observers_of(id).cloned().collect::<Vec<_>>() {
            // Their agent is removed, or they have made themselves ready and got a call.
            if !self
                .queue
                .agents()
                .get(&observer.agent)
                .is_some_and(|row| row.has_room(Channel::Voice))
                && self.legs().contains(&observer.leg)
            {
                self.end_leg(observer.leg, EndCause::PeerHungUp);
            }
            let before = self.legs().changed().find(|(leg, _)| **leg == observer.leg);
            let is_new =
                before.is_some_and(|(_, row)| row.is_none_or(|row| row.phase != LegPhase::Active));
            match self.legs().get(&observer.leg).map(|leg| &leg.phase) {
                Some(LegPhase::Active) if is_new && !self.is_being_merged(id) => {
                    let beeps = self.queue.tells_agents(observer.tenant);
                    self.update_oversight(id, |row| {
                        (row.help, row.cue) = (None, row.cue.wrapping_add(beeps.into()))
                    });
                }
                Some(LegPhase::Active | LegPhase::Inviting) => {}
                Some(LegPhase::Ending { .. }) | None => {
                    self.tell_of_observer(&observer, SupervisorRequest::Leave);
                    self.observers.remove(&(id, observer.leg));
                    self.queue.end_listening(observer.agent, Listening::Supervising, events);
                }
            }
        }
    }

    fn tell_of_observer(&mut self, observer: &Observer, step: SupervisorRequest) {
        let supervisor = self.name_for(observer.tenant, observer.agent);
        self.tell_feed(
            observer.tenant,
            What::Supervision { contact: observer.contact, supervisor, step },
        );
    }

    /// What a supervisor does by phone has no author from the API, so it gets its record here.
    fn audit_phone(&mut self, observer: &Observer, ask: SupervisorRequest) {
        let Observer { tenant, contact, agent, .. } = *observer;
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
