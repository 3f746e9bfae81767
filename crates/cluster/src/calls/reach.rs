//! Which node can reach a phone or carrier. A phone behind a NAT admits only the node that it has sent to, and some
//! carriers talk to one site only.

use std::net::SocketAddr;

use tandem_routing::time::Millis;

use super::{
    binding::PhoneTarget,
    leg::{DialogRecord, Leg, LegPhase, Owner, Transport},
};
use crate::{
    ids::{AgentId, NodeId, SiteId},
    machine::Machine,
    node::Node,
};

/// The running node that the peer of a leg has talked to by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Home {
    pub node: NodeId,
    /// The newest registration of the phone that is in the call.
    pub phone: Option<PhoneTarget>,
}

/// How far one site is from another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Distance {
    SameSite,
    SameRegion,
    Far,
}

impl Machine {
    pub(crate) fn distance(&self, from: SiteId, to: SiteId) -> Distance {
        let region = |id: SiteId| self.queue.sites().get(&id).map(|row| &row.region);
        match () {
            () if from == to => Distance::SameSite,
            () if region(from).is_some() && region(from) == region(to) => Distance::SameRegion,
            () => Distance::Far,
        }
    }

    /// The home of a leg that was taken over, or is ending.
    pub(crate) fn home_of(&self, leg: &Leg) -> Option<Home> {
        let is_where_it_began = leg.epoch.0 == 1 && !matches!(leg.phase, LegPhase::Ending { .. });
        if is_where_it_began {
            return None;
        }
        // A browser admits any node.
        let dialog = leg.dialog().filter(|dialog| dialog.transport != Transport::Line)?;
        let phone = self.agent_on(leg).and_then(|agent| self.phone_in_call(agent, &dialog));
        let node = match (&phone, &leg.invitation) {
            (Some(phone), _) => self.nodes().get(&phone.edge.node),
            (None, Some(invitation)) => self.nodes().get(&invitation.by.node),
            (None, None) => {
                let has_address = |node: &&Node| {
                    node.is_member()
                        && node.sip.iter().any(|sip| sip.at.address == dialog.sdp_origin.address)
                };
                let mut nodes = self.nodes().iter().filter(has_address);
                // Of nodes that share an address, nobody knows which one took the call.
                nodes.next().filter(|_| nodes.next().is_none())
            }
        };
        node.filter(|node| node.is_up() && !self.is_apart(node))
            .map(|node| Home { node: node.id, phone })
    }

    /// Another phone of the agent would answer that it knows no such call, which ends the call. So a phone with a new
    /// port is recognised only if the agent has no other.
    fn phone_in_call(&self, agent: AgentId, dialog: &DialogRecord) -> Option<PhoneTarget> {
        let mut bindings = self.bindings_of(agent);
        bindings.retain(|row| row.target.transport != Transport::Line);
        let host = |socket: &str| socket.parse::<SocketAddr>().ok().map(|socket| socket.ip());
        let is_in_call = |phone: &&PhoneTarget| {
            let is_only_one = bindings.len() == 1
                && phone.transport == dialog.transport
                && host(&phone.source) == host(&dialog.peer_address)
                && without_port(&phone.contact_uri) == without_port(&dialog.remote_target);
            phone.source == dialog.peer_address
                || phone.contact_uri == dialog.remote_target
                || is_only_one
        };
        bindings.iter().map(|binding| &binding.target).find(is_in_call).cloned()
    }

    /// For how long the site of a leg's relay wants its conversations left there after a takeover.
    pub(crate) fn stay_of(&self, leg: &Leg) -> Option<Millis> {
        if leg.epoch.0 == 1 {
            return None;
        }
        let site = self.queue.sites().get(&self.node_of_relay(&leg.media()?.relay)?.site)?;
        self.queue.keeps_conversations_for(site)
    }

    /// The node at which a phone has registered, if it can reach the phone. A NAT admits it also after its restart.
    pub(crate) fn edge_of(&self, phone: &PhoneTarget) -> Option<Owner> {
        if self.is_current_epoch(phone.edge) {
            return Some(phone.edge);
        }
        if phone.transport != Transport::Udp {
            return None;
        }
        let node = self.nodes().get(&phone.edge.node).filter(|node| node.is_up())?;
        Some(Owner { node: node.id, epoch: node.epoch })
    }

    /// The failed phones that this node would ring, and therefore checks; each agent's newest first.
    #[must_use]
    pub fn phones_to_check(&self, node: NodeId) -> Vec<(AgentId, PhoneTarget)> {
        let checked = self.queue.agents_waiting_for_phone().filter_map(|agent| {
            let phone = self.phone_of(agent.id)?;
            let by = self.edge_of(&phone).or_else(|| self.pick_node(agent.site))?;
            (by.node == node).then_some((agent.id, by))
        });
        let phones = checked.flat_map(|(agent, by)| {
            let all = self.bindings_of(agent).into_iter().map(|row| &row.target);
            let reached = all.filter(move |it| it.transport == Transport::Udp || it.edge == by);
            reached.map(move |phone| (agent, phone.clone()))
        });
        phones.collect()
    }
}

/// A SIP URI up to its host.
fn without_port(uri: &str) -> &str {
    let uri = uri.split(';').next().unwrap_or(uri);
    uri.rsplit_once(':')
        .filter(|(_, port)| port.parse::<u16>().is_ok())
        .map_or(uri, |(rest, _)| rest)
}
