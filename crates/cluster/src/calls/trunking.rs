//! Configured trunks: which trunk and node take an outgoing call, which node registers, and how many calls fit.

use tandem_routing::{
    command::{Command as QueueCommand, Rejection as QueueRejection},
    name::Name,
    settings::CallCause,
    table::Table,
    trunk::Trunk,
};

use super::{
    leg::{LegPhase, Owner},
    trunk::{Dials, Health, Registration, TrunkLeg, TrunkPassword, TrunkReport, TrunkStatus},
};
use crate::{
    command::{LegFact, Outcome, Rejection, Reply},
    ids::{NodeId, SiteId, TenantId},
    limits::{DIALOG_TEXT_LEN_MAX, TRUNK_PASSWORD_BYTES_MAX},
    machine::Machine,
    node::Node,
    seal::Sealed,
};

/// How much campaigns may use of a limit that they share with other calls. They leave a tenth, unless that would be all.
pub(crate) const fn share_of_campaigns(limit: u64) -> u64 {
    if limit > 1 { limit - limit.div_ceil(10) } else { limit }
}

/// Which trunks an outgoing call may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Among {
    /// Those that no report speaks against.
    Working,
    /// A carrier that ignores OPTIONS may still take calls.
    All,
}

impl Machine {
    /// A configured trunk's calls, registration and health.
    #[must_use]
    pub fn trunk_status(&self, name: &Name) -> TrunkStatus {
        let reports = self.nodes().iter().filter_map(|node| self.trunk_report(node.id, name));
        TrunkStatus {
            calls: self.calls_on(name),
            has_password: self.trunk_passwords.contains(name),
            registrar: self.queue.trunk_named(name).and_then(|trunk| self.registrar_of(trunk)),
            reports: reports.cloned().collect(),
        }
    }

    /// What a running node has reported about a trunk.
    #[must_use]
    pub fn trunk_report(&self, node: NodeId, trunk: &Name) -> Option<&TrunkReport> {
        let report = self.trunk_reports.get(&(node, trunk.clone()))?;
        self.is_current_epoch(Owner { node, epoch: report.epoch }).then_some(report)
    }

    #[must_use]
    pub fn trunk_password(&self, trunk: &Name) -> Option<&Sealed> {
        self.trunk_passwords.get(trunk).map(|row| &row.sealed)
    }

    /// The one node that should register a trunk. A node keeps that duty while it is registered, serves, and reaches
    /// the carrier. A node that has failed gives it to one that has not, because a carrier may admit only some addresses.
    #[must_use]
    pub fn registrar_of(&self, trunk: &Trunk) -> Option<NodeId> {
        trunk.register_s?;

        let rank = |node: &&Node| {
            let (health, registration) = self.found_by(node.id, trunk);
            let is_registered = registration == Registration::Registered;
            let has_failed = registration.may_work_elsewhere();
            (health == Health::Unreachable, node.is_draining(), !is_registered, has_failed, node.id)
        };
        self.nodes()
            .iter()
            .filter(|node| self.uses(node, trunk))
            .min_by_key(rank)
            .map(|node| node.id)
    }

    /// True when a node runs, at a site of this trunk.
    #[must_use]
    pub fn uses(&self, node: &Node, trunk: &Trunk) -> bool {
        let site = self.queue.sites().get(&node.site);
        node.is_up() && site.is_some_and(|site| trunk.serves(&site.name))
    }

    fn found_by(&self, node: NodeId, trunk: &Trunk) -> (Health, Registration) {
        let report = self.trunk_report(node, &trunk.name);
        report.map(|report| (report.health, report.registration)).unwrap_or_default()
    }

    fn calls_on(&self, trunk: &Name) -> usize {
        self.index.calls_by_trunk.get(trunk).copied().unwrap_or_default()
    }

    pub(crate) fn has_room(&self, trunk: &Trunk) -> bool {
        self.calls_on(&trunk.name) < trunk.calls_max as usize
    }

    fn room_for_campaigns_on(&self, trunk: &Trunk) -> u64 {
        share_of_campaigns(trunk.calls_max.into()).saturating_sub(self.calls_on(&trunk.name) as u64)
    }

    /// How many further calls campaigns may make on all outbound trunks.
    pub(crate) fn trunk_room_for_campaigns(&self) -> u64 {
        if self.has_trunk_of_a_file() {
            return u64::MAX;
        }
        self.outbound_trunks_in_use().map(|trunk| self.room_for_campaigns_on(trunk)).sum()
    }

    fn outbound_trunks_in_use(&self) -> impl Iterator<Item = &Trunk> {
        let is_used = |trunk: &Trunk| self.nodes().iter().any(|node| self.uses(node, trunk));
        self.queue.trunks().filter(move |trunk| trunk.outbound && is_used(trunk))
    }

    pub(crate) fn has_outbound_trunk(&self) -> bool {
        self.outbound_trunks_in_use().next().is_some()
    }

    /// The trunk for an outgoing call, and the node that makes it: of the lowest order that has room, by share.
    pub(crate) fn pick_trunk(
        &self,
        near: Option<Owner>,
        site: SiteId,
        among: Among,
        only: Option<&Name>,
        cause: CallCause,
    ) -> Option<(Owner, Name)> {
        let leaves_room = cause == CallCause::Campaign && self.has_campaign_guards();
        let open = self.queue.trunks().filter(|trunk| trunk.outbound && self.has_room(trunk));
        let open = open.filter(|trunk| !leaves_room || self.room_for_campaigns_on(trunk) > 0);
        let open = open.filter(|trunk| only.is_none_or(|only| *only == trunk.name));
        let mut trunks: Vec<(&Trunk, Owner)> = open
            .filter_map(|trunk| Some((trunk, self.caller_by(trunk, near, site, among)?)))
            .collect();
        let first = trunks.iter().map(|(trunk, _)| trunk.order).min()?;
        trunks.retain(|(trunk, _)| trunk.order == first);
        let shares: u64 = trunks.iter().map(|(trunk, _)| u64::from(trunk.share)).sum();
        // Apply draws no random numbers. Ordinals grow in regular steps, which a hash evens out.
        let ordinal = self.queue.counters().ordinal.0;
        let mut lot = scrambled(ordinal).checked_rem(shares)?;
        let (trunk, owner) = trunks.into_iter().find(|(trunk, _)| {
            let rest = lot.checked_sub(u64::from(trunk.share));
            lot = rest.unwrap_or_default();
            rest.is_none()
        })?;
        Some((owner, trunk.name.clone()))
    }

    /// Some carriers take calls only from the address that registered, so that node calls.
    fn caller_by(
        &self,
        trunk: &Trunk,
        near: Option<Owner>,
        site: SiteId,
        among: Among,
    ) -> Option<Owner> {
        let registrar = self.registrar_of(trunk);
        let fits = |node: &Node| {
            let (health, registration) = self.found_by(node.id, trunk);
            let fails = health == Health::Unreachable
                || matches!(registration, Registration::Refused { .. } | Registration::Unanswered);
            self.uses(node, trunk)
                && registrar.is_none_or(|registrar| registrar == node.id)
                && (among == Among::All || !fails)
        };
        let near = near.filter(|owner| {
            self.is_current_epoch(*owner) && self.nodes().get(&owner.node).is_some_and(fits)
        });
        near.or_else(|| self.pick_node_that(site, fits))
    }

    pub(crate) fn leg_dials(&mut self, proposer: Owner, fact: &LegFact<Box<Dials>>) -> Outcome {
        let Dials { trunk, invite } = &*fact.fact;
        let texts = [&invite.to, &invite.from, &invite.peer.address];
        if texts.iter().any(|text| text.len() > DIALOG_TEXT_LEN_MAX) {
            return Err(Rejection::Malformed("the INVITE's URIs are over the limits".into()));
        }
        if self.owned(proposer, fact)?.phase != LegPhase::Inviting {
            return Err(Rejection::LegPhaseMustFit { leg: fact.leg });
        }
        let Some(row) = self.trunk_legs.get(&fact.leg).cloned() else {
            return Err(Rejection::LegPhaseMustFit { leg: fact.leg });
        };
        let has_room = self.queue.trunk_named(trunk).is_some_and(|trunk| self.has_room(trunk))
            || self.consulted_emergencies().contains(&fact.leg);
        // A test call is there to try its one trunk, so no other has room for it.
        if row.trunk != *trunk && (!has_room || row.tenant == TenantId::TESTS) {
            return Err(Rejection::TrunkMustHaveRoom(trunk.clone()));
        }
        // A proposal that was given up may still arrive after its successor.
        if row.invite.as_ref().is_none_or(|known| known.cseq <= invite.cseq) {
            self.put_trunk_leg(TrunkLeg {
                trunk: trunk.clone(),
                invite: Some(invite.clone()),
                ..row
            });
        }
        Ok(Reply::Done)
    }

    pub(crate) fn put_trunk_leg(&mut self, row: TrunkLeg) {
        if let Some(before) = self.trunk_legs.get(&row.leg) {
            self.index.remove_trunk_leg(before);
        }
        self.index.add_trunk_leg(&row);
        self.trunk_legs.insert(row);
    }

    pub(crate) fn report_trunk(
        &mut self,
        Owner { node, epoch }: Owner,
        trunk: &Name,
        health: Health,
        registration: Registration,
    ) -> Outcome {
        self.check_trunk(trunk)?;
        let (trunk, since) = (trunk.clone(), self.now());
        self.trunk_reports.insert(TrunkReport { trunk, node, epoch, health, registration, since });
        Ok(Reply::Done)
    }

    pub(crate) fn put_trunk_password(&mut self, trunk: &Name, sealed: &Sealed) -> Outcome {
        self.check_trunk(trunk)?;
        if sealed.bytes.len() > TRUNK_PASSWORD_BYTES_MAX {
            return Err(Rejection::Malformed("the password is too long (docs/limits.md)".into()));
        }
        self.trunk_passwords.insert(TrunkPassword { trunk: trunk.clone(), sealed: sealed.clone() });
        Ok(Reply::Done)
    }

    fn check_trunk(&self, trunk: &Name) -> Result<(), Rejection> {
        let missing = || Rejection::Queue(QueueRejection::TrunkMustExist(trunk.clone()));
        self.queue.trunk_named(trunk).map(|_| ()).ok_or_else(missing)
    }

    /// A new trunk of the same name must not inherit the password. Calls on a removed trunk continue.
    pub(crate) fn forget_removed_trunk(&mut self, done: &QueueCommand) {
        let QueueCommand::RemoveTrunk { trunk } = done else { return };
        self.trunk_passwords.remove(trunk);
        let nodes: Vec<NodeId> = self.nodes().iter().map(|node| node.id).collect();
        for node in nodes {
            self.trunk_reports.remove(&(node, trunk.clone()));
        }
    }

    /// The legs that pass a configured trunk.
    #[must_use]
    pub fn trunk_legs(&self) -> &Table<TrunkLeg> {
        &self.trunk_legs
    }

    pub(crate) fn copy_trunk_reports(&mut self, from: &Self) {
        self.trunk_reports = from.trunk_reports.clone();
    }
}

/// The finalizer of SplitMix64.
fn scrambled(number: u64) -> u64 {
    let number = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ (number >> 31)
}
