//! Bindings and credentials of agents' phones.

use std::cmp::Reverse;

use tandem_routing::{command::Event, entity::DeviceState};

use crate::{
    calls::{binding::Binding, leg::Transport},
    command::{Outcome, PutBinding, Rejection, Reply},
    ids::{AgentId, PhoneId, TenantId},
    limits::{BINDINGS_PER_AGENT_MAX, DIALOG_TEXT_LEN_MAX},
    machine::Machine,
};

impl Machine {
    pub(crate) fn put_binding(&mut self, put: &PutBinding, events: &mut Vec<Event>) -> Outcome {
        if self.tenant_of_phone(put.phone) != Some(put.tenant) {
            return Err(Rejection::AgentMustExist);
        }
        let uri = &put.target.contact_uri;
        let texts = [uri, &put.call_id, &put.target.source];
        if texts.into_iter().any(|text| text.len() > DIALOG_TEXT_LEN_MAX) {
            return Err(Rejection::Malformed("the Contact, source or Call-ID is too long".into()));
        }
        let existing = self.bindings().get(&(put.phone, uri.clone()));
        // RFC 3261 10.3 step 7: within one Call-ID the CSeq must rise.
        if existing.is_some_and(|row| row.call_id == put.call_id && row.cseq > put.cseq) {
            return Err(Rejection::BindingMustBeNewer);
        }
        if existing.is_none() {
            self.make_room(put.phone, put.target.transport, events);
        }
        let now = self.queue.now();
        let row = Binding {
            tenant: put.tenant,
            phone: put.phone,
            target: put.target.clone(),
            call_id: put.call_id.clone(),
            cseq: put.cseq,
            written: now,
            expires: now + put.lifetime,
        };
        self.put_binding_row(row);
        if let Some(agent) = self.agent_at(put.phone).map(|row| row.id) {
            self.queue.set_device(agent, DeviceState::Registered, events);
            // Some phones do not answer the checks.
            self.queue.phone_is_back(agent, events);
        }
        Ok(Reply::Done)
    }

    pub(crate) fn put_binding_row(&mut self, row: Binding) {
        self.keep_earlier_binding(&row);
        self.insert_binding(row);
    }

    /// Removes the oldest binding when the phone has the maximum number. Lines and registrations are counted apart.
    pub(crate) fn make_room(&mut self, phone: PhoneId, new: Transport, events: &mut Vec<Event>) {
        let is_alike =
            |row: &&Binding| (row.target.transport == Transport::Line) == (new == Transport::Line);
        let alike = || self.bindings_at(phone).filter(is_alike);
        let oldest = alike().max_by_key(|row| (Reverse(row.written), &row.target.contact_uri));
        if alike().count() >= BINDINGS_PER_AGENT_MAX
            && let Some(oldest) = oldest.map(|row| row.target.contact_uri.clone())
        {
            self.remove_binding_row(phone, &oldest, events);
        }
    }

    pub(crate) fn unbind(
        &mut self,
        tenant: TenantId,
        phone: PhoneId,
        contact_uri: &str,
        events: &mut Vec<Event>,
    ) -> Outcome {
        if self.tenant_of_phone(phone).is_some_and(|owner| owner != tenant) {
            return Err(Rejection::AgentMustExist);
        }
        if contact_uri.is_empty() {
            self.remove_bindings(phone, events);
        } else {
            self.remove_binding_row(phone, contact_uri, events);
        }
        Ok(Reply::Done)
    }

    fn remove_bindings(&mut self, phone: PhoneId, events: &mut Vec<Event>) {
        let all: Vec<String> =
            self.bindings_at(phone).map(|row| row.target.contact_uri.clone()).collect();
        all.iter().for_each(|uri| self.remove_binding_row(phone, uri, events));
    }

    /// Removes the phone, seats and PIN of a removed agent.
    pub(crate) fn forget_agent(
        &mut self,
        tenant: TenantId,
        agent: AgentId,
        events: &mut Vec<Event>,
    ) {
        self.forget_phone(agent.into(), events);
        self.leave_seats(agent, events);
        self.remove_pin(agent);
        self.forget_quality_of(agent);
        self.forget_usage_of(tenant, agent);
    }

    /// Removes the bindings, secret and seat of a removed phone.
    pub(crate) fn forget_phone(&mut self, phone: PhoneId, events: &mut Vec<Event>) {
        self.remove_bindings(phone, events);
        self.remove_credential(phone);
        self.seat(phone, None, events);
    }

    pub(crate) fn remove_binding_row(
        &mut self,
        phone: PhoneId,
        uri: &str,
        events: &mut Vec<Event>,
    ) {
        if self.delete_binding(phone, uri).is_some() {
            self.forget_earlier_bindings(phone, uri);
        }
        if let Some(agent) = self.unreachable_at(phone) {
            self.queue.set_device(agent, DeviceState::Unregistered, events);
        }
    }

    pub(crate) fn device_alive(&mut self, agent: AgentId, events: &mut Vec<Event>) -> Outcome {
        let row = self.queue.agents().get(&agent).ok_or(Rejection::AgentMustExist)?;
        if self.queue.is_away(agent) {
            return Ok(Reply::Done);
        }
        if row.device == DeviceState::Recovering && !self.bindings_of(agent).is_empty() {
            self.queue.set_device(agent, DeviceState::Registered, events);
        }
        self.queue.phone_is_back(agent, events);
        Ok(Reply::Done)
    }
}
