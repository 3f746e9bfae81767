//! Tracks the configured trunks and which nodes are draining, and what that means for this node's call control.

use std::collections::BTreeSet;

use tandem_cluster::{ids::NodeId, machine::Machine, node::Duty};
use tandem_routing::name::Name;

use crate::io::{Directory, Input};

/// What call control knows of them.
#[derive(Debug)]
pub struct Duties {
    own: Duty,
    /// Relays beside nodes that are being emptied.
    emptied: BTreeSet<Name>,
    trunks: Directory,
}

impl Default for Duties {
    fn default() -> Self {
        Self { own: Duty::Serving, emptied: BTreeSet::new(), trunks: Directory::default() }
    }
}

impl Duties {
    /// What has changed for this node's call control since the last look.
    pub fn look(&mut self, machine: &Machine, node: NodeId) -> Vec<Input> {
        let mut inputs = Vec::new();
        let draining = machine.nodes().iter().filter(|row| row.is_up() && row.is_draining());
        let emptied: BTreeSet<Name> =
            draining.filter_map(|row| row.relay.as_ref()).map(|relay| relay.id.clone()).collect();
        for relay in emptied.difference(&self.emptied) {
            let others = machine.relays_beside(node, relay);
            inputs.push(Input::RelayLeaves { relay: relay.clone(), others });
        }
        for relay in self.emptied.difference(&emptied) {
            inputs.push(Input::RelayStays { relay: relay.clone() });
        }
        self.emptied = emptied;
        let own = machine.nodes().get(&node).map_or(Duty::Serving, |row| row.duty);
        if std::mem::replace(&mut self.own, own) != own {
            inputs.push(Input::Duty(own));
        }
        if let Some(trunks) = self.trunks.renewed(machine, node) {
            self.trunks.clone_from(&trunks);
            inputs.push(Input::Trunks(Box::new(trunks)));
        }
        inputs
    }

    /// A relay runs anew, and takes no calls either if its node is still being emptied: the next look says so again.
    pub fn relay_restarted(&mut self, relay: &Name) {
        self.emptied.remove(relay);
    }
}
