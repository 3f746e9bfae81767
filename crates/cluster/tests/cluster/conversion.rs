//! Converting rows after the machine version rises takes bounded steps, is the same on every node, and
//! changes no behaviour.

use std::{collections::BTreeMap, sync::LazyLock};

use crate::common::{GROUP, Sim, TENANT, admission, keep, name};
use proptest::prelude::*;
use tandem_cluster::{
    campaigns::{CampaignCommand, Switch},
    command::{Command, LegEnd, Rejection},
    ids::TenantId,
    limits::CONVERTED_ROWS_MAX,
    machine::{Applied, MACHINE_VERSION, Machine},
    refounding::Calls,
};
use tandem_routing::{
    command::{Command as QueueCommand, QueueSpec, Readiness},
    digest::{Digest, row_hash},
    name::Name,
    settings::{Change, Edit, IfMissing, Kind, SettingsSpec},
    table::{TableTag, table_byte},
    versions::FLOOR,
};

type Disk = BTreeMap<Vec<u8>, Vec<u8>>;

fn digest_of(disk: &Disk) -> Digest {
    let mut digest = Digest::default();
    disk.iter().for_each(|(key, value)| digest.add(row_hash(key, value)));
    digest
}

fn load(disk: &Disk) -> Machine {
    Machine::load(GROUP, disk.clone().into_iter().map(Ok::<_, ()>)).unwrap()
}

/// Versions of the campaigns' rows on disk.
fn versions(disk: &Disk) -> Vec<u8> {
    let rows = disk.iter().filter(|(key, _)| table_byte(key) == Some(TableTag::Campaign as u8));
    rows.map(|(_, value)| value[0]).collect()
}

/// Without the rows in the message: they are too many to read.
fn assert_is_stored(sim: &Sim) {
    assert_eq!(sim.digest(), digest_of(&sim.disk));
    assert!(sim.machine == sim.reloaded(), "the written rows are the state");
}

/// More than three entries convert.
const CAMPAIGNS: usize = 3 * CONVERTED_ROWS_MAX + 32;

fn pause(campaign: usize) -> Command {
    let (tenant, campaign) = campaign_of(campaign);
    CampaignCommand::Switch { tenant, campaign, to: Switch::Paused }.into()
}

/// One tenant may not have them all.
fn campaign_of(number: usize) -> (TenantId, Name) {
    let tenant = if number.is_multiple_of(2) { TENANT } else { TenantId(TENANT.0 + 1) };
    (tenant, name(&format!("c{number}")))
}

fn add_campaign(sim: &mut Sim, number: usize) {
    let (tenant, name) = campaign_of(number);
    let changes = vec![Change { key: "queue".into(), edit: Edit::Set("sales".into()) }];
    let spec = SettingsSpec { kind: Kind::Campaign, name, changes, if_missing: IfMissing::Create };
    sim.queue(QueueCommand::ChangeSettings { tenant, spec: spec.into() }).unwrap();
    sim.propose(1, pause(number)).unwrap();
}

/// A center under the floor's version, with many rows that the next version writes in another form.
pub(crate) fn many_campaigns() -> Sim {
    let mut sim = Sim::of_version(FLOOR);
    sim.queue(QueueCommand::PutTenant { name: name("acme"), quotas: <_>::default() }).unwrap();
    let queue = QueueSpec::named(name("sales"));
    sim.queue(QueueCommand::PutQueue { tenant: campaign_of(1).0, queue }).unwrap();
    (0..CAMPAIGNS).for_each(|number| add_campaign(&mut sim, number));
    sim
}

// Goal: the entry that raises the version converts as many rows as one entry may, and each further one as well, whatever it
// is about, until all are new; nobody hears of it. The next raise waits for that.
#[test]
fn rows_are_converted_in_bounded_steps() {
    let mut sim = many_campaigns();
    assert_eq!(versions(&sim.disk), [1].repeat(CAMPAIGNS));
    sim.call(1);
    sim.propose(1, Command::RaiseMachineVersion { to: MACHINE_VERSION }).unwrap();
    let mut new = 0;
    while sim.machine.is_converting() {
        assert!(sim.machine.has_work());
        let converted = versions(&sim.disk).iter().filter(|version| **version == 2).count();
        assert_eq!(converted, new + CONVERTED_ROWS_MAX, "in one entry");
        new = converted;
        assert_is_stored(&sim);
        sim.propose(1, Command::ReserveLegIds { count: 1 }).unwrap();
        assert_eq!((&sim.last.effects[..], &sim.last.events[..]), (&[][..], &[][..]));
        assert_eq!((sim.last.history.len(), sim.last.feed.len()), (0, 0));
    }
    assert_eq!(versions(&sim.disk), [2].repeat(CAMPAIGNS));
    assert!(!sim.machine.has_work());
    assert_is_stored(&sim);
}

// Goal: a raise that comes while rows are converted is refused, although every member supports it, and is taken afterwards.
#[test]
fn the_next_raise_waits() {
    let mut sim = many_campaigns();
    sim.supports = MACHINE_VERSION + 1;
    (1..=3).for_each(|node| _ = sim.register(node));
    sim.propose(1, Command::RaiseMachineVersion { to: MACHINE_VERSION }).unwrap();
    let next = Command::RaiseMachineVersion { to: MACHINE_VERSION + 1 };
    let waits =
        Rejection::RowsMustBeConverted { to: MACHINE_VERSION + 1, in_force: MACHINE_VERSION };
    assert_eq!(sim.propose(1, next), Err(waits));
    while sim.machine.has_work() {
        sim.propose(1, Command::ContinueWork).unwrap();
    }
    // Behind it this program would have to stop: the version is not its own.
    assert_eq!(sim.machine.header().machine_version, MACHINE_VERSION);
}

// Goal: a state from which a cluster is founded anew half way through a conversion is written whole, with the digest of its
// rows.
#[test]
fn a_cluster_is_founded_on_a_half_converted_state() {
    let mut sim = many_campaigns();
    sim.propose(1, Command::RaiseMachineVersion { to: MACHINE_VERSION }).unwrap();
    assert!(sim.machine.is_converting());
    let mut founder = admission(1, "lon");
    founder.disk = tandem_cluster::ids::DiskId(7);
    let cluster = tandem_cluster::ids::ClusterId(10);
    let state = sim.machine.refounded(cluster, &founder, Calls::Live).unwrap();
    let disk: Disk = state.stored_rows().collect();
    assert_eq!(versions(&disk), [2].repeat(CAMPAIGNS));
    assert_eq!((state.digest(), state.has_work()), (digest_of(&disk), false));
    assert!(load(&disk) == state, "the written rows are the state");
}

// --- any history ----------------------------------------------------------------------------------------------------

#[derive(Debug, Clone)]
enum Op {
    Raise,
    Switch(usize),
    Register(u64),
    Remove(usize),
    Call(u64),
    End(usize),
    Ready(bool),
    Continue,
    /// Several commands in one entry.
    Batch(Vec<usize>),
    /// The second machine begins anew from its own rows.
    Restart,
    /// The third one from those of the first.
    Snapshot,
}

fn op() -> impl Strategy<Value = Op> {
    let campaign = || 0..CAMPAIGNS;
    prop_oneof![
        2 => Just(Op::Raise),
        4 => campaign().prop_map(Op::Switch),
        2 => (1..4_u64).prop_map(Op::Register),
        2 => campaign().prop_map(Op::Remove),
        3 => (1..4_u64).prop_map(Op::Call),
        2 => (0..8_usize).prop_map(Op::End),
        1 => any::<bool>().prop_map(Op::Ready),
        1 => Just(Op::Continue),
        2 => prop::collection::vec(campaign(), 2..5).prop_map(Op::Batch),
        3 => Just(Op::Restart),
        2 => Just(Op::Snapshot),
    ]
}

/// Nodes with the same log: one that never stops, one that restarts, and one that gets snapshots.
struct Nodes {
    sim: Sim,
    others: [(Machine, Disk); 2],
}

/// A center with many campaigns, from which each history goes on.
static BEGINNING: LazyLock<Sim> = LazyLock::new(many_campaigns);

impl Nodes {
    fn new() -> Self {
        let begun = &*BEGINNING;
        let sim = Sim {
            machine: load(&begun.disk),
            states: begun.states.clone(),
            leg_ids: begun.leg_ids.clone(),
            disk: begun.disk.clone(),
            last: Applied::default(),
            log: Vec::new(),
            feed: BTreeMap::new(),
            ..*begun
        };
        let other = || (load(&begun.disk), begun.disk.clone());
        Self { sim, others: [other(), other()] }
    }

    fn step(&mut self, op: &Op) {
        let sim = &mut self.sim;
        let told = match *op {
            Op::Raise => sim.propose(1, Command::RaiseMachineVersion { to: MACHINE_VERSION }),
            Op::Switch(campaign) => sim.propose(1, pause(campaign)),
            Op::Register(node) => {
                sim.register(node);
                return;
            }
            Op::Remove(number) => {
                let (tenant, campaign) = campaign_of(number);
                sim.propose(1, CampaignCommand::Remove { tenant, campaign }.into())
            }
            Op::Call(node) => sim.try_call(node).1,
            Op::End(nth) => {
                let legs = sim.machine.legs();
                let Some((leg, owner)) = legs.iter().nth(nth).map(|leg| (leg.id, leg.owner)) else {
                    return;
                };
                let fact = sim.fact(leg, LegEnd::PeerHungUp);
                sim.propose(owner.node.0, Command::LegEnded(fact))
            }
            Op::Ready(ready) => {
                let to = if ready { Readiness::Ready } else { Readiness::NotReady(None) };
                sim.queue(QueueCommand::SetReadiness { tenant: TENANT, agent: name("amy"), to })
            }
            Op::Continue => sim.propose(1, Command::ContinueWork),
            Op::Batch(ref campaigns) => {
                let envelopes =
                    campaigns.iter().map(|number| sim.envelope(1, pause(*number))).collect();
                sim.apply(envelopes).remove(0)
            }
            Op::Restart => {
                let (machine, disk) = &mut self.others[0];
                *machine = load(disk);
                return;
            }
            Op::Snapshot => {
                self.follow();
                self.others[1] = (load(&self.sim.disk), self.sim.disk.clone());
                return;
            }
        };
        assert!(!matches!(told, Err(Rejection::Bug { .. })), "{told:?}");
    }

    /// The others apply what the first one has; all are equal behind each entry, and so is what is stored.
    fn follow(&mut self) {
        let first = self.sim.index + 1 - self.sim.log.len() as u64;
        for (index, entry) in (first..).zip(std::mem::take(&mut self.sim.log)) {
            for (machine, disk) in &mut self.others {
                let applied = machine.apply(index, &entry).unwrap();
                keep(disk, &applied.changes);
                assert_eq!(machine.digest(), digest_of(disk), "entry {index}");
            }
        }
        assert_eq!(self.sim.digest(), digest_of(&self.sim.disk));
        for (machine, disk) in &self.others {
            let other = disk.iter().zip(&self.sim.disk).find(|(row, first)| row != first);
            assert_eq!(other, None, "a row differs");
            assert_eq!((machine.digest(), disk.len()), (self.sim.digest(), self.sim.disk.len()));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, ..ProptestConfig::default() })]

    // Goal (R7): whatever happens while rows are converted, a node that never stopped, one that restarted, and one that began
    // with a snapshot have the same rows behind each entry, and the digest of those.
    #[test]
    fn nodes_agree_while_rows_are_converted(ops in prop::collection::vec(op(), 1..40)) {
        let mut nodes = Nodes::new();
        for op in &ops {
            nodes.step(op);
            nodes.follow();
        }
    }
}
