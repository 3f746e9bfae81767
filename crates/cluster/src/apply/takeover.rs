//! Takeover: gives the legs and connections of ended epochs to running nodes.
//!
//! A leg needs a takeover when its owner's epoch is not current, so no separate list is kept. One entry does
//! at most `TAKEOVER_WORK_MAX` steps, and the next entry continues.

use tandem_routing::{
    command::Event,
    entity::{DeviceState, Unreached},
    name::Name,
};

use crate::{
    calls::leg::{Control, EndCause, Leg, LegPhase, LegRole, Owner},
    command::{LegFact, Outcome, Rejection, Reply},
    ids::{NodeId, PhoneId, SiteId},
    limits::{CSEQ_BLOCK, SDP_VERSION_BLOCK},
    machine::Machine,
    node::{Node, RelayRecord},
};

impl Machine {
    /// True when this is the node's current epoch, and the node is up and trusted.
    #[must_use]
    pub fn is_current_epoch(&self, owner: Owner) -> bool {
        self.nodes().get(&owner.node).is_some_and(|row| row.epoch == owner.epoch && row.is_up())
    }

    pub(crate) fn has_orphans(&self) -> bool {
        self.nodes().iter().any(Node::is_up)
            && (self.index.legs_by_owner.keys().any(|owner| !self.is_current_epoch(*owner))
                || self.index.connections.keys().any(|edge| !self.is_current_epoch(*edge)))
    }

    /// Does takeover work within the entry's remaining steps, and appends the queue's events.
    pub(crate) fn take_over(&mut self, events: &mut Vec<Event>) {
        if !self.has_orphans() {
            return;
        }
        while self.takeover_left > 0 {
            self.takeover_left -= 1;
            if let Some(leg) = self.next_orphan() {
                if let Some(taker) = self.pick_node(self.site_of(leg.owner)) {
                    let leg = self.contest(leg, events);
                    self.hand_over(&leg, taker, events);
                }
            } else if let Some((phone, uri)) = self.next_dead_connection() {
                self.drop_connection(phone, &uri, events);
            } else {
                return;
            }
        }
    }

    /// A draining owner hands a leg to another node.
    pub(crate) fn hand_over_leg(
        &mut self,
        proposer: Owner,
        fact: &LegFact<()>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let leg = self.owned(proposer, fact)?.clone();
        if leg.phase != LegPhase::Active {
            return Err(Rejection::LegPhaseMustFit { leg: leg.id });
        }
        let taker = self.pick_node(self.site_of(proposer));
        let taker =
            taker.filter(|taker| *taker != proposer).ok_or(Rejection::AnotherNodeMustServe)?;
        self.hand_over(&leg, taker, events);
        Ok(Reply::Done)
    }

    /// An owner whom the peer does not answer hands a leg to the node that the peer knows. That may be only to say BYE.
    pub(crate) fn send_leg_home(
        &mut self,
        proposer: Owner,
        fact: &LegFact<()>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let leg = self.owned(proposer, fact)?.clone();
        if !self.may_go_home(&leg) {
            return Err(Rejection::LegPhaseMustFit { leg: leg.id });
        }
        let home = self.home_of(&leg).and_then(|home| self.nodes().get(&home.node));
        let home = home.map(|node| Owner { node: node.id, epoch: node.epoch });
        let home = home.filter(|home| *home != proposer).ok_or(Rejection::AnotherNodeMustServe)?;
        self.hand_over(&leg, home, events);
        Ok(Reply::Done)
    }

    /// Whether the leg's phase lets its owner hand it to the node that its peer knows.
    #[must_use]
    pub fn may_go_home(&self, leg: &Leg) -> bool {
        leg.phase != LegPhase::Inviting
    }

    pub(crate) fn site_of(&self, owner: Owner) -> SiteId {
        self.nodes().get(&owner.node).map(|row| row.site).unwrap_or_default()
    }

    fn next_orphan(&self) -> Option<Leg> {
        let mut owners = self.index.legs_by_owner.iter();
        let (_, legs) = owners.find(|(owner, _)| !self.is_current_epoch(**owner))?;
        legs.first().and_then(|(_, id)| self.legs().get(id)).cloned()
    }

    pub(crate) fn hand_over(&mut self, leg: &Leg, owner: Owner, events: &mut Vec<Event>) {
        let since = self.queue.now();
        self.update_leg(leg.id, |row| {
            row.owner = owner;
            row.epoch.0 += 1;
            // A deserted caller keeps the same deadline under the new owner.
            if !matches!(row.control, Control::Deserted { .. }) {
                row.control = Control::Recovering { since };
            }
            // This entry reserves numbers for the new owner, above any that the old owner can have used.
            if let Some(mut dialog) = row.dialog() {
                dialog.local_cseq_reserved = dialog.local_cseq_reserved.saturating_add(CSEQ_BLOCK);
                dialog.sdp_version_reserved =
                    dialog.sdp_version_reserved.saturating_add(SDP_VERSION_BLOCK);
                row.records.set_dialog(&dialog);
            }
        });
        match (leg.role, &leg.phase) {
            // The phone may still be ringing for the lost node. Offer the contact to someone else, and make
            // this phone prove that it is reachable.
            (LegRole::Agent { offer, agent }, LegPhase::Inviting) => {
                self.queue.offer_owner_lost(offer, events);
                self.queue.set_device(agent, DeviceState::Recovering, events);
                if self.being_called_for(leg.contact) == Some(offer) {
                    self.queue.unreached(leg.contact, Unreached::OwnerLost, events);
                }
            }
            (LegRole::Supervisor { .. }, LegPhase::Inviting) => {
                self.end_leg(leg.id, EndCause::Failed)
            }
            // A waiting caller is not offered until their leg is confirmed, so no agent gets a ghost call. A
            // conversation continues.
            (LegRole::Caller, LegPhase::Active) => self.queue.unconfirm(leg.contact, events),
            // The caller's phone may still be ringing, so retry after a pause, not at once from another node.
            (LegRole::Caller, LegPhase::Inviting) => {
                self.queue.unreached(leg.contact, Unreached::OwnerLost, events);
            }
            _ => {}
        }
        if self.rings_as_third(leg) {
            self.third_failed(leg.contact, events);
        }
    }

    fn next_dead_connection(&self) -> Option<(PhoneId, String)> {
        let mut edges = self.index.connections.iter();
        let (_, bindings) = edges.find(|(edge, _)| !self.is_current_epoch(**edge))?;
        bindings.first().cloned()
    }

    /// A phone whose connection died with its node is unreachable until it registers again. Its agent stays
    /// logged in.
    fn drop_connection(&mut self, phone: PhoneId, uri: &str, events: &mut Vec<Event>) {
        self.lapse_binding(phone, uri, events);
        if let Some(agent) = self.unreachable_at(phone) {
            self.queue.set_device(agent, DeviceState::Recovering, events);
        }
    }

    /// Picks the running node for a leg of this site: at the site, else in its region, else anywhere. Ties go
    /// to the fewest legs, then the lower id. A draining node is the last resort.
    pub(crate) fn pick_node(&self, site: SiteId) -> Option<Owner> {
        self.pick_node_that(site, |_| true)
    }

    /// Like [`Self::pick_node`], among the nodes that pass a filter.
    pub(crate) fn pick_node_that(
        &self,
        site: SiteId,
        fits: impl Fn(&Node) -> bool,
    ) -> Option<Owner> {
        let legs = |node: &Node| {
            let owner = Owner { node: node.id, epoch: node.epoch };
            self.index.legs_by_owner.get(&owner).map_or(0, std::collections::BTreeSet::len)
        };
        self.nodes()
            .iter()
            .filter(|node| node.is_up() && fits(node))
            .min_by_key(|node| {
                let unwillingness = (self.is_apart(node), node.is_draining());
                (unwillingness, self.distance(site, node.site), legs(node), node.id)
            })
            .map(|node| Owner { node: node.id, epoch: node.epoch })
    }

    /// The nodes that take calls, the nearest to this site first.
    #[must_use]
    pub fn nodes_near(&self, site: SiteId) -> Vec<&Node> {
        let mut nodes: Vec<&Node> =
            self.nodes().iter().filter(|row| row.is_up() && !row.is_draining()).collect();
        nodes.sort_by_key(|row| (self.distance(site, row.site), row.id));
        nodes
    }

    /// The relays of the other nodes that take calls, the nearest to this node first.
    #[must_use]
    pub fn relays_beside(&self, node: NodeId, without: &Name) -> Vec<RelayRecord> {
        let site = self.nodes().get(&node).map(|row| row.site).unwrap_or_default();
        let relays = self.nodes_near(site).into_iter().filter_map(|row| row.relay.clone());
        relays.filter(|relay| relay.id != *without).collect()
    }
}
