//! Which side has a phone that is registered at two sites. Both sides go by one rule, so that only one rings it.
//!
//! The agent's own site has it, if that may serve alone and its registration still runs. Otherwise the site has it at which
//! it registered last.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    command::Event,
    entity::{Agent, DeviceState, NotReadyReason, WorkState},
    table::Row,
};

use crate::{
    calls::{
        binding::Binding,
        leg::{Owner, Transport},
    },
    ids::{AgentId, PhoneId, SiteId},
    machine::Machine,
    rows::rows,
};

/// A site's registration of a phone, after another site has registered the same Contact.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlierBinding {
    pub site: SiteId,
    pub binding: Binding,
}

rows! {
    EarlierBinding by ((PhoneId, String), SiteId):
        |row| (row.binding.tenant, (row.binding.key(), row.site)),
        |((phone, uri), site)| phone.0.to_be_bytes().into_iter().chain(site.0.to_be_bytes()).chain(uri.bytes());
}

impl Machine {
    /// Keeps the binding that `new` is about to replace, if another site has granted it.
    pub(crate) fn keep_earlier_binding(&mut self, new: &Binding) {
        if let Some(binding) =
            self.bindings().get(&new.key()).filter(|row| row.target.edge != new.target.edge)
        {
            self.keep_as_earlier(binding.clone(), new.target.edge);
            self.earlier_bindings.remove(&(new.key(), self.site_of(new.target.edge)));
        }
    }

    pub(super) fn keep_as_earlier(&mut self, binding: Binding, latest: Owner) {
        let site = self.site_of(binding.target.edge);
        if site != self.site_of(latest) {
            self.earlier_bindings.insert(EarlierBinding { site, binding });
        }
    }

    /// The registrations of this phone that a later one at another site has replaced.
    pub fn earlier_bindings_at(&self, phone: PhoneId) -> impl Iterator<Item = &Binding> {
        let first = ((phone, String::new()), SiteId(0));
        let rows = self.earlier_bindings.iter_from(&first).map(|row| &row.binding);
        rows.take_while(|row| row.phone == phone).collect::<Vec<_>>().into_iter()
    }

    pub(crate) fn forget_earlier_bindings(&mut self, phone: PhoneId, uri: &str) {
        let first = ((phone, uri.to_owned()), SiteId(0));
        let keys = self.earlier_bindings.iter_from(&first).map(Row::key);
        for key in keys.take_while(|key| key.0 == first.0).collect::<Vec<_>>() {
            self.earlier_bindings.remove(&key);
        }
    }

    /// The registration that this node has granted has run out, or its connection has closed.
    pub(crate) fn lapse_at(
        &mut self,
        edge: Owner,
        phone: PhoneId,
        uri: &str,
        events: &mut Vec<Event>,
    ) {
        let key = ((phone, uri.to_owned()), self.site_of(edge));
        if self.bindings().get(&key.0).is_some_and(|row| row.target.edge == edge) {
            self.lapse_binding(phone, uri, events);
        } else if self.earlier_bindings.get(&key).is_some_and(|row| row.binding.target.edge == edge)
        {
            self.earlier_bindings.remove(&key);
        }
    }

    /// Ends the latest registration of a Contact that has not signed off. An earlier one takes its place, if its registrar
    /// still watches it.
    pub(crate) fn lapse_binding(&mut self, phone: PhoneId, uri: &str, events: &mut Vec<Event>) {
        let running = self.earlier_bindings_at(phone).filter(|row| {
            row.target.contact_uri == uri
                && row.expires > self.now()
                && self.is_current_epoch(row.target.edge)
        });
        let Some(next) = running.max_by_key(|row| row.written).cloned() else {
            return self.remove_binding_row(phone, uri, events);
        };
        let lapsed = self.bindings().get(&next.key()).expect("an earlier binding has a later one");
        let lapsed = (next.key(), self.site_of(lapsed.target.edge));
        self.put_binding_row(next);
        self.earlier_bindings.remove(&lapsed);
    }

    /// True when this site would ring an agent alone.
    #[must_use]
    pub fn has_phone_at(&self, site: SiteId, agent: &Agent) -> bool {
        let own = self.queue.sites().get(&agent.site);
        let may_own_serve =
            agent.site == site || own.is_some_and(|own| self.queue.serves_when_cut_off(own));
        if may_own_serve && self.edge_at(agent.site, agent.id).is_some() {
            return agent.site == site;
        }
        self.has_registered_last_at(site, agent.id)
    }

    /// True when the majority must not ring an agent, because this away site may.
    pub(super) fn must_be_left_to(&self, site: SiteId, agent: AgentId) -> bool {
        let is_out = |edge: Owner| {
            !self.is_current_epoch(edge)
                || self.nodes().get(&edge.node).is_some_and(|node| self.is_apart(node))
        };
        let has_moved_since = |latest: &&Binding| {
            self.site_of(latest.target.edge) != site
                && self.absence_of(site).is_some_and(|absence| absence.since < latest.written)
        };
        self.edge_at(site, agent).is_some_and(is_out)
            && self.queue.agents().get(&agent).is_some_and(|row| self.has_phone_at(site, row))
            && !self
                .bindings_of(agent)
                .iter()
                .min_by_key(|row| Reverse(row.written))
                .is_some_and(has_moved_since)
    }

    /// The node of this site at which a phone of the agent is registered.
    fn edge_at(&self, site: SiteId, agent: AgentId) -> Option<Owner> {
        let granted =
            self.bindings_of(agent).into_iter().find_map(|latest| self.granted_by(site, latest));
        granted.map(|binding| binding.target.edge)
    }

    fn has_registered_last_at(&self, site: SiteId, agent: AgentId) -> bool {
        self.last_edge_of(agent).is_some_and(|edge| self.site_of(edge) == site)
    }

    fn granted_by<'a>(&'a self, site: SiteId, latest: &'a Binding) -> Option<&'a Binding> {
        if self.site_of(latest.target.edge) == site {
            return Some(latest);
        }
        let earlier = &self.earlier_bindings.get(&(latest.key(), site))?.binding;
        // A connection does not outlast its node's next registration.
        let edge = earlier.target.edge;
        let is_reached = earlier.target.transport == Transport::Udp
            || self.nodes().get(&edge.node).is_some_and(|node| node.epoch == edge.epoch);
        (is_reached && earlier.expires > self.now()).then_some(earlier)
    }

    /// Leaves a new copy only the phones of its site, and their agents.
    pub(super) fn keep_own_phones(&mut self, site: SiteId, events: &mut Vec<Event>) {
        let agents = self.queue.agents().iter().map(|row| (row.id, self.has_phone_at(site, row)));
        let moved: Vec<_> = agents
            .filter(|(agent, is_here)| !is_here || !self.has_registered_last_at(site, *agent))
            .collect();
        for (agent, _) in moved.iter().filter(|(_, is_here)| !is_here) {
            self.leave_agent(*agent, site, events);
            self.queue.set_device(*agent, DeviceState::Unregistered, events);
        }
        let changed = self.bindings().iter().filter_map(|row| {
            let is_foreign =
                self.agent_at(row.phone).is_some_and(|agent| self.queue.is_away(agent.id));
            let own = if is_foreign { None } else { self.granted_by(site, row) };
            (own != Some(row)).then(|| (row.key(), own.cloned()))
        });
        for ((phone, uri), own) in changed.collect::<Vec<_>>() {
            match own {
                Some(own) => self.put_binding_row(own),
                None => self.remove_binding_row(phone, &uri, events),
            }
        }
        self.earlier_bindings.clear();
        // The majority may have left these agents to another site.
        for (agent, _) in moved.iter().filter(|(_, is_here)| *is_here) {
            self.regain_agent(*agent, events);
        }
    }

    /// True when the majority has rung an agent in vain, and the site has not.
    pub(super) fn was_reached_only_there(&self, theirs: &Agent) -> bool {
        !has_missed_an_offer(theirs)
            && self.queue.agents().get(&theirs.id).is_some_and(has_missed_an_offer)
    }
}

fn has_missed_an_offer(agent: &Agent) -> bool {
    let (WorkState::NotReady(why) | WorkState::Paused { why, .. }) = &agent.work else {
        return false;
    };
    match why {
        NotReadyReason::Unspecified | NotReadyReason::Code(_) => false,
        NotReadyReason::Rona
        | NotReadyReason::Declined
        | NotReadyReason::DeviceBusy
        | NotReadyReason::DeviceFailed
        | NotReadyReason::NodeFailed => true,
    }
}
