//! Which phones a lone site has: those that registered there last, and its own agents' that are still registered there.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    command::Event,
    entity::{Agent, DeviceState, NotReadyReason, WorkState},
    table::Row,
    versions::EARLIER_BINDINGS_SINCE,
};

use crate::{
    binding::Binding,
    ids::{AgentId, PhoneId, SiteId},
    machine::Machine,
    rows::rows,
};

/// A site's registration of a phone, after another site has registered the same Contact. It goes with that Contact.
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
        let Some(binding) = self.bindings.get(&new.key()) else { return };
        let (site, new_site) = (self.site_of(binding.target.edge), self.site_of(new.target.edge));
        if site != new_site && self.header().machine_version >= EARLIER_BINDINGS_SINCE {
            self.earlier_bindings.insert(EarlierBinding { site, binding: binding.clone() });
            self.earlier_bindings.remove(&(new.key(), new_site));
        }
    }

    pub(crate) fn forget_earlier_bindings(&mut self, phone: PhoneId, uri: &str) {
        let first = ((phone, uri.to_owned()), SiteId(0));
        let keys = self.earlier_bindings.iter_from(&first).map(Row::key);
        for key in keys.take_while(|key| key.0 == first.0).collect::<Vec<_>>() {
            self.earlier_bindings.remove(&key);
        }
    }

    /// True when this site would ring an agent alone. An earlier registration counts only for the site's own agents:
    /// another site's have it as their second registrar, and a cut parts them from it.
    #[must_use]
    pub fn has_phone_at(&self, site: SiteId, agent: &Agent) -> bool {
        if agent.site == site {
            self.bindings_of(agent.id)
                .into_iter()
                .any(|binding| self.granted_by(site, binding).is_some())
        } else {
            self.has_registered_last_at(site, agent.id)
        }
    }

    fn has_registered_last_at(&self, site: SiteId, agent: AgentId) -> bool {
        self.last_edge_of(agent).is_some_and(|edge| self.site_of(edge) == site)
    }

    fn granted_by<'a>(&'a self, site: SiteId, latest: &'a Binding) -> Option<&'a Binding> {
        if self.site_of(latest.target.edge) == site {
            return Some(latest);
        }
        let earlier = &self.earlier_bindings.get(&(latest.key(), site))?.binding;
        (earlier.expires > self.now()).then_some(earlier)
    }

    /// Leaves a new copy only the phones of its site, and their agents.
    pub(super) fn keep_own_phones(&mut self, site: SiteId, events: &mut Vec<Event>) {
        let moved =
            self.queue.agents().iter().filter(|row| !self.has_registered_last_at(site, row.id));
        let moved: Vec<_> = moved.map(|row| (row.id, self.has_phone_at(site, row))).collect();
        for (agent, _) in moved.iter().filter(|(_, is_here)| !is_here) {
            self.leave_agent(*agent, site, events);
            self.queue.set_device(*agent, DeviceState::Unregistered, events);
        }
        let changed = self.bindings.iter().filter_map(|row| {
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
        // The majority may have left these agents to another site.
        for (agent, _) in moved.iter().filter(|(_, is_here)| *is_here) {
            self.regain_agent(*agent, events);
        }
    }

    /// True when an agent whose phone is registered at both sides has worked at the site: it has reached them, and the
    /// majority has not heard from them since.
    pub(super) fn has_worked_at(&self, site: SiteId, theirs: &Agent) -> bool {
        let Some((ours, absence)) = self.queue.agents().get(&theirs.id).zip(self.absence_of(site))
        else {
            return false;
        };
        // An absence that only the merge has begun does not tell when the cut was.
        let merged = self.standbys.get(&site).and_then(|row| row.merged.last());
        let is_unchanged = ours.work_since <= absence.since
            && merged.is_some_and(|merged| absence.since < merged.began);
        self.header().machine_version >= EARLIER_BINDINGS_SINCE
            && !has_missed_an_offer(theirs)
            && (is_unchanged || has_missed_an_offer(ours))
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
