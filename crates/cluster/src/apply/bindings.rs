//! Bindings and credentials of agents' phones.

use std::cmp::Reverse;

use tandem_routing::{command::Event, entity::DeviceState, name::Name, versions::REACH_SINCE};

use crate::{
    calls::{
        binding::{Binding, Credential, PhoneTarget},
        leg::Transport,
    },
    command::{Outcome, PutBinding, Rejection, Reply},
    ids::{AgentId, PhoneId, TenantId},
    limits::{BINDINGS_PER_AGENT_MAX, DIALOG_TEXT_LEN_MAX},
    machine::Machine,
    seal::Sealed,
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
        let existing = self.bindings.get(&(put.phone, uri.clone()));
        // RFC 3261 10.3 step 7: within one Call-ID the CSeq must rise.
        if existing.is_some_and(|row| row.call_id == put.call_id && row.cseq > put.cseq) {
            return Err(Rejection::BindingMustBeNewer);
        }
        if existing.is_none() {
            self.make_room(put.phone, events);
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
            if self.header().machine_version >= REACH_SINCE {
                self.queue.phone_is_back(agent, events);
            }
        }
        Ok(Reply::Done)
    }

    pub(crate) fn put_binding_row(&mut self, row: Binding) {
        self.keep_earlier_binding(&row);
        if let Some(before) = self.bindings.get(&(row.phone, row.target.contact_uri.clone())) {
            self.index.remove_binding(before);
        }
        self.index.add_binding(&row);
        self.bindings.insert(row);
    }

    /// Removes the oldest binding when the phone has the maximum number.
    pub(crate) fn make_room(&mut self, phone: PhoneId, events: &mut Vec<Event>) {
        let oldest = self
            .bindings_at(phone)
            .max_by_key(|row| (Reverse(row.written), &row.target.contact_uri));
        if self.bindings_at(phone).count() >= BINDINGS_PER_AGENT_MAX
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
    pub(crate) fn forget_agent(&mut self, agent: AgentId, events: &mut Vec<Event>) {
        self.forget_phone(agent.into(), events);
        self.leave_seats(agent, events);
        self.pins.remove(&agent);
        self.forget_usages(|_, row| row.agent == Some(agent));
    }

    /// Removes the bindings, secret and seat of a removed phone.
    pub(crate) fn forget_phone(&mut self, phone: PhoneId, events: &mut Vec<Event>) {
        self.remove_bindings(phone, events);
        self.credentials.remove(&phone);
        self.seat(phone, None, events);
    }

    pub(crate) fn remove_binding_row(
        &mut self,
        phone: PhoneId,
        uri: &str,
        events: &mut Vec<Event>,
    ) {
        if let Some(row) = self.bindings.remove(&(phone, uri.to_owned())) {
            self.index.remove_binding(row);
            self.forget_earlier_bindings(phone, uri);
        }
        if let Some(agent) = self.unreachable_at(phone) {
            self.queue.set_device(agent, DeviceState::Unregistered, events);
        }
    }

    /// The agent at this phone, if none of their phones is registered.
    pub(super) fn unreachable_at(&self, phone: PhoneId) -> Option<AgentId> {
        self.agent_at(phone).map(|row| row.id).filter(|agent| self.bindings_of(*agent).is_empty())
    }

    pub(crate) fn device_alive(&mut self, agent: AgentId, events: &mut Vec<Event>) -> Outcome {
        let row = self.queue.agents().get(&agent).ok_or(Rejection::AgentMustExist)?;
        if self.queue.is_away(agent) {
            return Ok(Reply::Done);
        }
        if row.device == DeviceState::Recovering && !self.bindings_of(agent).is_empty() {
            self.queue.set_device(agent, DeviceState::Registered, events);
        }
        if self.header().machine_version >= REACH_SINCE {
            self.queue.phone_is_back(agent, events);
        }
        Ok(Reply::Done)
    }

    pub(crate) fn put_credential(
        &mut self,
        tenant: TenantId,
        name: &Name,
        realm: &str,
        sealed: &Sealed,
    ) -> Outcome {
        self.store_credential(tenant, self.agent_id(tenant, name)?.into(), realm, sealed)
    }

    pub(super) fn store_credential(
        &mut self,
        tenant: TenantId,
        phone: PhoneId,
        realm: &str,
        sealed: &Sealed,
    ) -> Outcome {
        if realm.len() > DIALOG_TEXT_LEN_MAX || sealed.bytes.len() > DIALOG_TEXT_LEN_MAX {
            return Err(Rejection::Malformed("the realm or secret is too long".into()));
        }
        let (realm, sealed) = (realm.to_owned(), sealed.clone());
        self.credentials.insert(Credential { tenant, phone, realm, sealed });
        Ok(Reply::Done)
    }

    /// The phone to call for an agent: their newest binding that a running node can reach.
    pub(crate) fn phone_of(&self, agent: AgentId) -> Option<PhoneTarget> {
        if self.queue.is_away(agent) {
            return None;
        }
        self.bindings_of(agent)
            .into_iter()
            .map(|row| &row.target)
            .find(|target| target.transport == Transport::Udp || self.is_current_epoch(target.edge))
            .cloned()
    }
}
