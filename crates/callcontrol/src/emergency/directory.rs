//! What call control must know of emergency calls before it has looked a phone up, read from the replicated state.

use std::{collections::BTreeSet, net::SocketAddr};

use tandem_cluster::{
    calls::{binding::PhoneTarget, leg::Transport, line::Line},
    ids::{LegEpoch, LegId, NodeId},
    machine::Machine,
    node::RelayRecord,
    outgoing::{emergency::EmergencyCall, running::RunningEmergency},
};
use tandem_numbers::{
    Plan,
    emergency::{Place, may_reach_help},
};
use tandem_routing::name::Name;

use crate::{dialling::plans_at, leg::record};

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct EmergencyDirectory {
    /// The version of the configuration from which the next three are read.
    configuration: u64,
    /// The emergency and test numbers that sites name.
    pub(super) numbers: Vec<String>,
    /// The countries in which phones may stand.
    plans: Vec<&'static Plan>,
    /// The center's own numbers that are as short as an emergency number.
    pub(super) of_center: BTreeSet<String>,
    pub(super) awaiting_return: Vec<EmergencyCall>,
    /// The trunk of this node's own settings.
    pub(super) own_trunk: Option<SocketAddr>,
    pub(super) running: Vec<Logged>,
}

/// A call that runs, as the log has it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Logged {
    pub(super) row: RunningEmergency,
    /// The relays of its legs that are up.
    pub(super) relays: Vec<RelayRecord>,
    /// The legs whose owner is lost, and where that node spoke SIP.
    pub(super) orphans: Vec<(LegId, LegEpoch)>,
    pub(super) lost_owner: Option<SocketAddr>,
    /// The spare lines of its browser.
    pub(super) spare_lines: Vec<Line>,
    /// Where its phone is registered at this node.
    pub(super) registrations: Vec<PhoneTarget>,
}

impl Logged {
    fn of(machine: &Machine, node: NodeId, row: &RunningEmergency) -> Self {
        let relays = row.legs().filter_map(|leg| machine.relay_record(&leg.records.media()?.relay));
        let lost = machine.orphans_of(row).next();
        let lost_owner = lost.and_then(|leg| machine.sip_of(leg.owner.node, Transport::Udp));
        let registered = machine.bindings_at(row.phone).map(|binding| &binding.target);
        Self {
            row: row.clone(),
            relays: relays.collect(),
            spare_lines: row
                .legs()
                .flat_map(|leg| machine.spare_lines(leg.records.dialog()))
                .collect(),
            orphans: machine.orphans_of(row).map(|leg| (leg.id, leg.epoch)).collect(),
            lost_owner: lost_owner.as_ref().and_then(record::socket),
            registrations: registered.filter(|target| target.edge.node == node).cloned().collect(),
        }
    }

    pub(super) fn relay(&self, id: &Name) -> Option<RelayRecord> {
        self.relays.iter().find(|relay| relay.id == *id).cloned()
    }
}

impl EmergencyDirectory {
    /// The directory as it is now, if it differs from this one. Runs after every log entry.
    pub(crate) fn renewed(&self, machine: &Machine, node: NodeId) -> Option<Self> {
        let configuration = machine.configuration_version();
        let own_trunk = machine.last_outbound_trunk(node).and_then(record::socket);
        let running =
            machine.running_emergencies().iter().map(|row| Logged::of(machine, node, row));
        let running: Vec<Logged> = running.collect();
        let is_same = configuration == self.configuration
            && own_trunk == self.own_trunk
            && running == self.running
            && machine.awaiting_return().eq(&self.awaiting_return);
        (!is_same).then(|| Self {
            configuration,
            numbers: machine.queue().emergency_numbers(),
            plans: plans_in_use(machine),
            // Reading them walks through all numbers, which the steps of an emergency call must not.
            of_center: if configuration == self.configuration {
                self.of_center.clone()
            } else {
                short_numbers(machine)
            },
            awaiting_return: machine.awaiting_return().cloned().collect(),
            own_trunk,
            running,
        })
    }

    pub(super) fn logged(&self, call: u64) -> Option<&Logged> {
        self.running.iter().find(|logged| logged.row.call.id == call)
    }

    /// True when these digits reach help from some phone of the cluster.
    pub(super) fn may_be_help(&self, node: Option<&'static Plan>, digits: &str) -> bool {
        let plans: Vec<_> = self.plans.iter().copied().chain(node).collect();
        // Other spellings count where no country is known, and some phone may stand at such a place.
        [Vec::new(), plans].into_iter().any(|plans| {
            let place = Place { plans, numbers: self.numbers.clone(), ..Place::default() };
            !place.numbers_for(digits).is_empty()
        })
    }
}

fn short_numbers(machine: &Machine) -> BTreeSet<String> {
    let numbers = machine.queue().numbers().iter().map(|row| row.number.as_str());
    numbers.filter(|number| may_reach_help(number)).map(str::to_owned).collect()
}

fn plans_in_use(machine: &Machine) -> Vec<&'static Plan> {
    let queue = machine.queue();
    let of_sites = queue.sites().iter().map(|site| queue.regions(<_>::default(), Some(site.id)));
    let of_tenants = queue.tenants().iter().map(|tenant| queue.regions(tenant.id, None));
    let mut plans: Vec<_> = of_sites.chain(of_tenants).flat_map(|it| plans_at(None, &it)).collect();
    plans.sort_by_key(|plan| plan.region);
    plans.dedup();
    plans
}
