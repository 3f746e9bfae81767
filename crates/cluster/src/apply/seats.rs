//! Seats at shared phones, PINs, and what feature codes do.

use tandem_routing::{
    Listening,
    command::{Command as QueueCommand, Event, Readiness, Rejection as QueueRejection},
    entity::{Agent, DeviceState, LoginState},
    name::Name,
};

use crate::{
    calls::phone::{Code, PhoneCommand, Pin, Seat},
    command::{Outcome, Rejection, Reply},
    ids::{AgentId, PhoneId, TenantId},
    limits::{DIALOG_TEXT_LEN_MAX, SEATS_PER_AGENT_MAX},
    machine::Machine,
};

impl Machine {
    /// The agent who sits at a phone.
    #[must_use]
    pub fn agent_at(&self, phone: PhoneId) -> Option<&Agent> {
        let agent = self.seats.get(&phone).map_or(AgentId(phone.0), |seat| seat.agent);
        self.queue.agents().get(&agent)
    }

    /// The shared phones at which an agent sits.
    pub fn seats_of(&self, agent: AgentId) -> impl Iterator<Item = PhoneId> {
        let seats = self.index.seats.range((agent, PhoneId::default())..);
        seats.take_while(move |(of, _)| *of == agent).map(|(_, phone)| *phone)
    }

    /// The tenant of a shared phone or of an agent's own; `None` when there is no such phone.
    pub(crate) fn tenant_of_phone(&self, phone: PhoneId) -> Option<TenantId> {
        let shared = self.queue.phone_by_id(phone).map(|row| row.tenant);
        shared.or_else(|| self.agent_at(phone).map(|row| row.tenant))
    }

    pub(crate) fn phone_command(
        &mut self,
        command: &PhoneCommand,
        events: &mut Vec<Event>,
    ) -> Outcome {
        match command {
            PhoneCommand::PutCredential { tenant, phone, realm, sealed } => {
                self.store_credential(*tenant, self.shared_phone(*tenant, phone)?, realm, sealed)
            }
            PhoneCommand::PutPin { tenant, agent, sealed } => {
                let agent = self.agent_id(*tenant, agent)?;
                if sealed.bytes.len() > DIALOG_TEXT_LEN_MAX {
                    return Err(Rejection::Malformed("the PIN is too long".into()));
                }
                self.pins.insert(Pin { tenant: *tenant, agent, sealed: sealed.clone() });
                Ok(Reply::Done)
            }
            PhoneCommand::Seat { tenant, phone, agent } => {
                let phone = self.shared_phone(*tenant, phone)?;
                let agent =
                    agent.as_ref().map(|agent| self.agent_id(*tenant, agent)).transpose()?;
                let others = |agent| self.seats_of(agent).filter(|other| *other != phone).count();
                if agent.is_some_and(|agent| others(agent) >= SEATS_PER_AGENT_MAX) {
                    let (what, limit) =
                        ("shared phones of this agent".into(), SEATS_PER_AGENT_MAX as u64);
                    return Err(Rejection::LimitReached { what, limit });
                }
                self.seat(phone, agent, events);
                Ok(Reply::Done)
            }
            PhoneCommand::Dialled { phone, code } => self.dialled(*phone, *code, events),
            PhoneCommand::Lapse { phone, contact_uri, edge } => {
                self.lapse_at(*edge, *phone, contact_uri, events);
                Ok(Reply::Done)
            }
        }
    }

    fn shared_phone(&self, tenant: TenantId, name: &Name) -> Result<PhoneId, Rejection> {
        let phone = self.queue.phone_named(tenant, name).map(|row| row.id);
        phone.ok_or_else(|| Rejection::Queue(QueueRejection::PhoneMustExist(name.clone())))
    }

    pub(crate) fn agent_id(&self, tenant: TenantId, name: &Name) -> Result<AgentId, Rejection> {
        let agent = self.queue.agent_named(tenant, name).map(|row| row.id);
        agent.ok_or_else(|| Rejection::Queue(QueueRejection::AgentMustExist(name.clone())))
    }

    fn dialled(&mut self, phone: PhoneId, code: Code, events: &mut Vec<Event>) -> Outcome {
        if let Code::SignIn(agent) = code {
            self.move_to(phone, agent, events)?;
        }
        let row = self.agent_at(phone).ok_or(Rejection::PhoneMustHaveAgent)?;
        let (id, tenant, agent) = (row.id, row.tenant, row.name.clone());
        let as_state = match code {
            Code::FirstMessage | Code::KeepMessage(_) | Code::SettleMessage(_)
                if row.login == LoginState::LoggedOut =>
            {
                return Err(Rejection::Queue(QueueRejection::AgentMustBeLoggedIn(agent)));
            }
            Code::SignIn(_) if row.login != LoginState::LoggedOut => return Ok(Reply::Done),
            Code::SignIn(_) => Readiness::NotReady(None),
            Code::Ready => Readiness::Ready,
            // A digit that the tenant has given no reason stands for itself.
            Code::NotReady(digit) => Readiness::NotReady(digit.and_then(|digit| {
                self.queue.break_reason(tenant, digit).or_else(|| digit.to_string().parse().ok())
            })),
            Code::FirstMessage => return Ok(self.next_message(id, None, events)),
            Code::KeepMessage(heard) => return Ok(self.next_message(id, Some(heard), events)),
            Code::SettleMessage(heard) => {
                self.queue.settle_message(heard, id, events);
                return Ok(self.next_message(id, Some(heard), events));
            }
            Code::StopListening => {
                self.queue.end_listening(id, Listening::Voicemail, events);
                return Ok(Reply::Done);
            }
            Code::SignOut => {
                self.leave_seats(id, events);
                return self.run_queue(&QueueCommand::LogOut { tenant, agent }, events);
            }
        };
        self.run_queue(&QueueCommand::LogIn { tenant, agent, as_state }, events)
    }

    /// An agent signs in at a phone. They leave their other shared phones, and the agent of the shift before is logged
    /// out, unless another phone reaches them.
    fn move_to(
        &mut self,
        phone: PhoneId,
        agent: AgentId,
        events: &mut Vec<Event>,
    ) -> Result<(), Rejection> {
        let before = self.agent_at(phone).map(|row| (row.id, row.tenant, row.name.clone()));
        if before.as_ref().is_some_and(|(id, ..)| *id == agent) {
            return Ok(());
        }
        let tenant = self.queue.agents().get(&agent).ok_or(Rejection::AgentMustExist)?.tenant;
        if self.queue.phone_by_id(phone).is_none_or(|row| row.tenant != tenant) {
            return Err(Rejection::AgentMustExist);
        }
        let left: Vec<PhoneId> = self.seats_of(agent).collect();
        self.seat(phone, Some(agent), events);
        left.into_iter().for_each(|left| self.seat(left, None, events));
        if let Some((_, tenant, agent)) = before.filter(|(id, ..)| self.bindings_of(*id).is_empty())
        {
            self.run_queue(&QueueCommand::LogOut { tenant, agent }, events)?;
        }
        Ok(())
    }

    pub(crate) fn leave_seats(&mut self, agent: AgentId, events: &mut Vec<Event>) {
        let phones: Vec<PhoneId> = self.seats_of(agent).collect();
        phones.into_iter().for_each(|phone| self.seat(phone, None, events));
    }

    pub(crate) fn seat(&mut self, phone: PhoneId, agent: Option<AgentId>, events: &mut Vec<Event>) {
        let before = self.seats.remove(&phone).map(|seat| seat.agent);
        if let Some(before) = before {
            self.index.seats.remove(&(before, phone));
        }
        if let (Some(agent), Some(tenant)) = (agent, self.tenant_of_phone(phone)) {
            self.index.seats.insert((agent, phone));
            self.seats.insert(Seat { tenant, phone, agent });
        }
        // The agent who leaves comes first, so that no offer goes to them at a phone that is no longer theirs.
        if let Some(before) = before.filter(|before| self.bindings_of(*before).is_empty()) {
            self.queue.set_device(before, DeviceState::Unregistered, events);
        }
        if let Some(agent) = agent
            && self.bindings_at(phone).next().is_some()
        {
            self.queue.set_device(agent, DeviceState::Registered, events);
        }
    }
}
