//! Nodes: admission, epochs and machine versions.

use tandem_routing::{
    command::{Command as QueueCommand, Event},
    versions::SAFE_DEFAULTS_SINCE,
};

use crate::{
    command::{AdmitNode, DutySpec, Outcome, RegisterNode, Rejection, Reply},
    ids::{ClusterId, DiskId, Epoch, LegId, NodeId},
    limits::{ENDPOINTS_MAX, LEG_IDS_PER_RESERVATION_MAX, NODES_MAX},
    machine::{Effect, Machine},
    node::{Duty, Header, Node, NodeState, Verdict},
};

impl Machine {
    pub(crate) fn initialise(&mut self, cluster: ClusterId, machine_version: u16) -> Outcome {
        let header = self.header();
        if header.cluster == cluster {
            return Ok(Reply::Done);
        }
        if header.cluster != ClusterId::default() {
            return Err(Rejection::ClusterMustBeNew(header.cluster));
        }
        self.put_header(Header { cluster, machine_version });
        Ok(Reply::Done)
    }

    /// Checks whether a node could be admitted now, and changes nothing. `leaves` is a node that will be
    /// removed first, which frees its name.
    ///
    /// # Errors
    /// The [`Rejection`] that the admission would get.
    pub fn may_admit(&self, admit: &AdmitNode, leaves: Option<NodeId>) -> Result<(), Rejection> {
        let known = self.nodes().get(&admit.node);
        if let Some(row) = known.filter(|row| !has_lost_its_disk(row)) {
            return check_may_return(row, admit.disk);
        }
        if let Some(other) = self.nodes().iter().find(|row| row.disk == admit.disk) {
            return Err(Rejection::DiskMustBeNew(other.id));
        }
        let bearer = self.index.node_by_name.get(&admit.name).copied();
        if known.is_none() && bearer.is_some() && bearer != leaves {
            return Err(Rejection::NameMustBeFree(admit.name.clone()));
        }
        if known.is_none() && self.nodes().len() >= NODES_MAX {
            return Err(Rejection::LimitReached { what: "nodes".into(), limit: NODES_MAX as u64 });
        }
        Ok(())
    }

    pub(crate) fn admit_node(&mut self, admit: &AdmitNode, events: &mut Vec<Event>) -> Outcome {
        self.may_admit(admit, None)?;
        if let Some(row) = self.nodes().get(&admit.node).cloned() {
            if has_lost_its_disk(&row) {
                let (disk, cluster_address) = (admit.disk, admit.cluster_address.clone());
                self.put_node(Node { disk, cluster_address, ..row });
            }
            return Ok(Reply::Done);
        }
        let known = self.queue.site_named(&admit.site).map(|row| row.region.clone());
        let site = QueueCommand::PutSite { name: admit.site.clone(), region: admit.region.clone() };
        self.queue.apply(self.group, &site, events).map_err(Rejection::Queue)?;
        if known.as_ref() != Some(&admit.region) {
            self.count_configured(&site, &[]);
        }
        let site = self.queue.site_named(&admit.site).expect("the site was just put").id;
        self.put_node(Node {
            id: admit.node,
            name: admit.name.clone(),
            site,
            disk: admit.disk,
            epoch: Epoch(0),
            boot: crate::ids::BootId(0),
            state: NodeState::Admitted,
            verdict: Verdict::Trusted,
            // A placeholder until the node registers. It must not come from this program, because nodes may
            // run different versions.
            supports: self.header().machine_version,
            cluster_address: admit.cluster_address.clone(),
            api_address: admit.cluster_address.clone(),
            sip: Vec::new(),
            relay: None,
            duty: Duty::Serving,
        });
        Ok(Reply::Done)
    }

    pub(crate) fn register_node(&mut self, register: &RegisterNode) -> Outcome {
        let id = register.node;
        let row = self.nodes().get(&id).ok_or(Rejection::NodeMustBeMember(id))?.clone();
        check_may_return(&row, register.disk)?;
        let in_force = self.header().machine_version;
        if register.supports < in_force {
            let supports = register.supports;
            return Err(Rejection::NodeMustSupportVersion { node: id, supports, in_force });
        }
        if register.sip.len() > ENDPOINTS_MAX {
            let limit = ENDPOINTS_MAX as u64;
            return Err(Rejection::LimitReached { what: "SIP endpoints".into(), limit });
        }
        check_count(register.leg_ids)?;
        self.claim_relay(register)?;
        let again = row.boot == register.boot && row.state == NodeState::Up;
        // A delayed duplicate would end the node's current epoch while its lease is still valid.
        if !again && register.boot.follows() < row.epoch {
            return Err(Rejection::LifeMustBeTheLast { node: id, epoch: row.epoch });
        }
        let epoch = if again { row.epoch } else { row.epoch.next() };
        if !again {
            if row.state == NodeState::Up {
                self.effects.push(Effect::EpochEnded { node: id, epoch: row.epoch });
            }
            self.reset_window(id, epoch);
        }
        self.put_node(Node {
            epoch,
            boot: register.boot,
            state: NodeState::Up,
            supports: register.supports,
            cluster_address: register.cluster_address.clone(),
            api_address: register.api_address.clone(),
            sip: register.sip.clone(),
            relay: register.relay.clone(),
            duty: if again { row.duty } else { Duty::Serving },
            ..row
        });
        let first = self.queue.reserve_ordinals(register.leg_ids);
        let first_leg = LegId { group: self.group, ordinal: first };
        Ok(Reply::Registered { epoch, first_leg })
    }

    /// A relay's name belongs to one member. It becomes free when that node is removed or the cluster is
    /// refounded without it.
    fn claim_relay(&mut self, register: &RegisterNode) -> Result<(), Rejection> {
        let Some(relay) = &register.relay else { return Ok(()) };
        let holder = self.index.node_by_relay.get(&relay.id).and_then(|id| self.nodes().get(id));
        match holder.cloned() {
            Some(row) if row.id == register.node => Ok(()),
            Some(row) if row.is_member() && row.disk != DiskId::NONE => {
                Err(Rejection::RelayNameMustBeFree(relay.id.clone()))
            }
            Some(row) => {
                self.put_node(Node { relay: None, ..row });
                Ok(())
            }
            None => Ok(()),
        }
    }

    /// Ends a node's epoch. Does nothing if the epoch has ended already or a newer one has begun.
    pub(crate) fn node_lost(&mut self, node: NodeId, epoch: Epoch) -> Outcome {
        let since = self.queue.now();
        self.end_epoch(node, epoch, NodeState::Lost { since })
    }

    pub(crate) fn stop_node(&mut self, node: NodeId) -> Outcome {
        let since = self.queue.now();
        let epoch = self.nodes().get(&node).map(|row| row.epoch).unwrap_or_default();
        self.end_epoch(node, epoch, NodeState::Stopped { since })
    }

    fn end_epoch(&mut self, node: NodeId, epoch: Epoch, state: NodeState) -> Outcome {
        let row = self.nodes().get(&node).ok_or(Rejection::NodeMustBeMember(node))?;
        if row.epoch == epoch && row.state == NodeState::Up {
            self.update_node(node, |row| row.state = state);
            self.effects.push(Effect::EpochEnded { node, epoch });
        }
        Ok(Reply::Done)
    }

    /// Removes a node permanently (D1). Its epoch ends first, and the takeover of its legs continues.
    pub(crate) fn remove_node(&mut self, node: NodeId) -> Outcome {
        let row = self.nodes().get(&node).ok_or(Rejection::NodeMustBeMember(node))?;
        if row.state == NodeState::Up {
            return Err(Rejection::NodeMustBeStopped(node));
        }
        if row.is_member() {
            let since = self.queue.now();
            let row = Node { state: NodeState::Removed { since }, ..row.clone() };
            self.put_node(row);
            self.remove_outbound_trunk(node);
        }
        Ok(Reply::Done)
    }

    /// Repeating the command keeps the original start of the drain.
    pub(crate) fn set_duty(&mut self, node: NodeId, duty: DutySpec) -> Outcome {
        let row = self.nodes().get(&node).ok_or(Rejection::NodeMustBeMember(node))?;
        if !row.is_member() {
            return Err(Rejection::NodeMustNotBeRemoved(node));
        }
        let duty = match duty {
            DutySpec::Serving => Duty::Serving,
            DutySpec::Draining if row.is_draining() => row.duty,
            DutySpec::Draining => Duty::Draining { since: self.queue.now() },
        };
        self.update_node(node, |row| row.duty = duty);
        Ok(Reply::Done)
    }

    /// Members that are down count too, because they return with the program that they have.
    pub(crate) fn raise_version(&mut self, to: u16) -> Outcome {
        let behind = self.nodes().iter().find(|row| row.is_member() && row.supports < to);
        if let Some(row) = behind {
            let (node, supports) = (row.id, row.supports);
            return Err(Rejection::VersionMustBeSupported { to, node, supports });
        }
        let header = self.header();
        if to > header.machine_version {
            if self.is_converting() {
                let in_force = header.machine_version;
                return Err(Rejection::RowsMustBeConverted { to, in_force });
            }

            if header.machine_version < SAFE_DEFAULTS_SINCE && to >= SAFE_DEFAULTS_SINCE {
                self.keep_mail_domains();
                self.end_inherited_privacy();
                self.keep_grants_in_only_tenant();
                self.keep_phones_registering();
            }
            self.put_header(Header { machine_version: to, ..header });
        }
        Ok(Reply::Done)
    }

    pub(crate) fn reserve_leg_ids(&mut self, count: u32) -> Outcome {
        check_count(count)?;
        let ordinal = self.queue.reserve_ordinals(count);
        Ok(Reply::LegIds { first: LegId { group: self.group, ordinal } })
    }
}

/// True when the cluster was refounded without this node's old disk and the promises on it.
fn has_lost_its_disk(row: &Node) -> bool {
    row.is_member() && row.disk == DiskId::NONE
}

/// A node id is valid only with its original disk, and only while it is a member (D1, R7).
fn check_may_return(row: &Node, given: DiskId) -> Result<(), Rejection> {
    if !row.is_member() {
        return Err(Rejection::NodeMustNotBeRemoved(row.id));
    }
    if row.disk != given {
        return Err(Rejection::DiskMustMatch { node: row.id, expected: row.disk, given });
    }
    match row.verdict {
        Verdict::Trusted => Ok(()),
        Verdict::Diverged { index } => Err(Rejection::NodeMustBeTrusted { node: row.id, index }),
    }
}

fn check_count(count: u32) -> Result<(), Rejection> {
    if (1..=LEG_IDS_PER_RESERVATION_MAX).contains(&count) {
        return Ok(());
    }
    Err(Rejection::Malformed(format!(
        "leg ids are reserved 1 to {LEG_IDS_PER_RESERVATION_MAX} at a time, not {count}"
    )))
}
