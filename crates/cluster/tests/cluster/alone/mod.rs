//! The rules of lone sites that the simulation seldom or never meets: two registrars, two nodes at a site, two cuts in a row.

mod both_sides;
mod once;

use tandem_cluster::{
    alone::{Asked, LastStop, MergeCommand, Past, Start, fact_key},
    calls::{
        binding::PhoneTarget,
        conversation::{AgentRequest, Target},
        leg::{LegPhase, Transport},
        phone::PhoneCommand,
    },
    command::{Command, LegEnd, LegFact, PutBinding, RegisterNode, Rejection, Reply, Report},
    history::{HistoryCommand, agenda::Agenda, erasure::Round},
    ids::{AgentId, LegId, NodeId, SiteId},
    limits::SUCCESSION_AFTER_MS,
    machine::{Applied, Machine},
};
use tandem_routing::{
    command::Command as QueueCommand,
    entity::{ContactState, DeviceState, QueueInterval},
    name::CallerNumber,
    settings::{Change, Edit, IfMissing, Kind, SettingsSpec, Value},
    time::{ClusterTime, Millis, UtcMillis},
};

use crate::common::{GROUP, Sim, TENANT, admission, media, name, registration};

const UTC: UtcMillis = UtcMillis(1_800_000_000_000);
const CY_URI: &str = "sip:cy@127.0.3.9:5060";

/// Node 3 is the standby of nyc.
fn center() -> Sim {
    let mut sim = Sim::center();
    sim.queue(QueueCommand::SetWall { utc: UTC }).unwrap();
    when_cut_off(&mut sim, "nyc", "serve");
    sim
}

fn when_cut_off(sim: &mut Sim, site: &str, choice: &str) {
    set(sim, Kind::Site, site, "when_cut_off", choice);
}

pub(crate) fn set(sim: &mut Sim, kind: Kind, thing: &str, key: &str, choice: impl Into<Value>) {
    let changes = vec![Change { key: key.into(), edit: Edit::Set(choice.into()) }];
    let spec = SettingsSpec { kind, name: name(thing), changes, if_missing: IfMissing::Create };
    sim.queue(QueueCommand::ChangeSettings { tenant: TENANT, spec: Box::new(spec) }).unwrap();
}

/// Has `sales` record without a notice, so that a recording begins with the agent's answer.
pub(crate) fn record_untold(sim: &mut Sim) {
    set(sim, Kind::Queue, "sales", "record", "always");
    set(sim, Kind::Queue, "sales", "record_notice", Value::List(vec!["none".into()]));
}

fn nyc(sim: &Sim) -> SiteId {
    sim.machine.queue().site_named(&name("nyc")).unwrap().id
}

fn cy(machine: &Machine) -> AgentId {
    machine.queue().agent_named(TENANT, &name("cy")).unwrap().id
}

fn has_cy(side: &Machine) -> bool {
    !side.queue().is_away(cy(side))
}

fn register_cy(sim: &mut Sim, node: u64, transport: Transport) {
    sim.time += 1;
    let target = PhoneTarget {
        contact_uri: CY_URI.into(),
        transport,
        source: "127.0.3.9:5060".into(),
        edge: sim.owner(node),
    };
    let put = PutBinding {
        tenant: TENANT,
        phone: cy(&sim.machine).into(),
        target,
        call_id: "reg".into(),
        cseq: 1,
        lifetime: Millis(600_000),
    };
    sim.propose(node, Command::PutBinding(put)).unwrap();
}

fn lapse(sim: &mut Sim, node: u64) {
    let lapse = PhoneCommand::Lapse {
        phone: cy(&sim.machine).into(),
        contact_uri: CY_URI.into(),
        edge: sim.owner(node),
    };
    sim.propose(node, Command::Phone(lapse)).unwrap();
}

fn log_out(sim: &mut Sim, agents: &[&str]) {
    for agent in agents {
        sim.queue(QueueCommand::LogOut { tenant: TENANT, agent: name(agent) }).unwrap();
    }
}

/// The majority hears a caller at the relay of this node.
fn hear(sim: &mut Sim, caller: LegId, node: u64) {
    let report = Box::new(Report { dialog: None, media: Some(media(node, 20_000)) });
    sim.propose(sim.leg(caller).owner.node.0, Command::LegConfirmed(sim.fact(caller, report)))
        .unwrap();
}

fn counted(side: &Machine) -> QueueInterval {
    side.queue().counted_lately(side.queue().queue_named(TENANT, &name("sales")).unwrap().id)
}

/// A node that serves alone.
struct Lone {
    node: u64,
    copy: Machine,
    facts: Vec<Past>,
}

impl Lone {
    fn begin(sim: &Sim, node: u64) -> Self {
        let start =
            Start { node: NodeId(node), time: ClusterTime(sim.time), utc: UTC, has_served: true };
        let copy =
            Machine::begin_stint(GROUP, sim.machine.rows_to_copy(), start, LastStop::Over).unwrap();
        let mut lone = Self { node, copy, facts: Vec::new() };
        lone.entry(|copy| copy.open_copy(start));
        lone
    }

    fn entry(&mut self, entry: impl FnOnce(&mut Machine) -> Applied) {
        let facts = entry(&mut self.copy).changes.into_iter().filter(|row| row.key >= fact_key(0));
        self.facts.extend(facts.map(|row| Past::read(&row.value.unwrap()).unwrap()));
    }

    fn hears_bye(&mut self, leg: LegId) {
        let epoch = self.copy.legs().get(&leg).unwrap().epoch;
        self.decide(Command::LegEnded(LegFact { leg, epoch, fact: LegEnd::PeerHungUp }));
    }

    fn decide(&mut self, command: Command) {
        let asked = Asked { command, idempotency: None, age: Millis(0) };
        self.entry(|copy| copy.decide_alone(copy.now(), vec![asked]));
    }

    fn register(&self, sim: &mut Sim) {
        let register =
            RegisterNode { boot: sim.next_boot(self.node), ..registration(self.node, 0) };
        let reply = sim.first(self.node, MergeCommand::Register(Box::new(register)).into());
        let Ok(Reply::Registered { epoch, .. }) = reply else { panic!("{reply:?}") };
        sim.states.insert(self.node, (epoch, 1));
    }

    fn past(&self) -> Command {
        let stint = self.copy.stint().unwrap().id;
        MergeCommand::Past { stint, first: 0, facts: self.facts.clone() }.into()
    }

    fn merge(mut self, sim: &mut Sim) {
        self.entry(|copy| copy.close_copy(copy.now()));
        sim.propose(self.node, self.past()).unwrap();
        for step in self.copy.live_steps() {
            sim.propose(self.node, step.into()).unwrap();
        }
    }
}

/// Nodes that are awaited say that they do not serve alone, after which nothing is left to settle.
fn settle(sim: &mut Sim) {
    for node in sim.states.keys().copied().collect::<Vec<_>>() {
        if sim.machine.is_awaited(NodeId(node)) {
            sim.propose(node, MergeCommand::Back(None).into()).unwrap();
        }
    }
    assert!(sim.machine.contests().is_empty() && !sim.machine.awaits_figures());
    assert!(sim.reloaded() == sim.machine);
}

/// A caller waits at node 3, which is cut off. Node 4 of the same site takes its place.
fn succeeded() -> (Sim, Lone, LegId) {
    let mut sim = center();
    sim.first(4, Command::AdmitNode(admission(4, "nyc"))).unwrap();
    sim.register(4);
    log_out(&mut sim, &["amy", "bob", "cy"]);
    let caller = sim.call(3);
    let former = Lone::begin(&sim, 3);
    sim.lose(3, 1);
    for (after_ms, standby) in [(SUCCESSION_AFTER_MS - 1, 3), (1, 4)] {
        sim.time += after_ms;
        sim.propose(4, MergeCommand::Succeed.into()).unwrap();
        assert_eq!(sim.machine.standby_of(nyc(&sim)), Some(NodeId(standby)));
        assert_eq!(has_cy(&sim.machine), standby == 4);
    }
    (sim, former, caller)
}

// Goal: of all sides, only the agent's own site has a phone with two registrars, until the phone registers elsewhere again.
#[test]
fn one_side_has_a_phone_with_two_registrars() {
    let mut sim = center();
    when_cut_off(&mut sim, "fra", "serve");
    register_cy(&mut sim, 2, Transport::Udp);
    let (own, other) = (Lone::begin(&sim, 3), Lone::begin(&sim, 2));
    sim.lose(3, 1);
    assert_eq!([&own.copy, &other.copy, &sim.machine].map(has_cy), [true, false, false]);
    register_cy(&mut sim, 2, Transport::Udp);
    own.register(&mut sim);
    sim.lose(3, 1);
    assert!(has_cy(&sim.machine));
}

// Goal: each of a phone's two registrations ends by itself, and leaves the other.
#[test]
fn registrations_lapse_one_by_one() {
    let ends: [fn(&mut Sim); 2] = [|sim| lapse(sim, 2), |sim| sim.lose(2, 1)];
    for end_second in ends {
        let mut sim = center();
        register_cy(&mut sim, 2, Transport::Tcp);
        end_second(&mut sim);
        assert_eq!(sim.machine.bindings_of(cy(&sim.machine))[0].target.edge, sim.owner(3));
        lapse(&mut sim, 3);
        assert_eq!(sim.device("cy"), DeviceState::Unregistered);
    }
    let mut sim = center();
    register_cy(&mut sim, 2, Transport::Udp);
    lapse(&mut sim, 3);
    assert!(!has_cy(&Lone::begin(&sim, 3).copy));
    sim.lose(3, 1);
    assert_eq!(sim.device("cy"), DeviceState::Registered);
}

// Goal: a standby that was stopped in order, and then told to serve alone, gets no work once it has registered.
#[test]
fn an_ordered_standby_gets_no_work() {
    let mut sim = center();
    log_out(&mut sim, &["amy", "bob"]);
    sim.propose(3, Command::StopNode).unwrap();
    Lone::begin(&sim, 3).register(&mut sim);
    sim.call(1);
    assert!(sim.agent_leg("cy").is_none());
}

// Goal: a former standby's caller stays in doubt, also through a stint of the successor (I1), and counts once (I2). That
// holds whichever of the two comes back first.
#[test]
fn a_former_standby_and_its_successor_both_merge() {
    for first in [3, 4] {
        let (mut sim, mut former, caller) = succeeded();
        let contact = sim.leg(caller).contact;
        let successor = Lone::begin(&sim, 4);
        assert!(
            successor.copy.stint().unwrap().id.0 > former.copy.stint().unwrap().id.0 + (1 << 32)
        );
        sim.lose(4, 1);
        former.hears_bye(caller);
        let [one, other] = if first == 3 { [former, successor] } else { [successor, former] };
        one.register(&mut sim);
        other.register(&mut sim);
        assert_eq!(sim.propose(other.node, other.past()), Err(Rejection::SiteMustNotBeAlone));
        one.merge(&mut sim);
        if first == 4 {
            assert!(sim.machine.contests().get(&contact).unwrap().legs.contains(&caller));
            assert_ne!(
                sim.machine.queue().contacts().get(&contact).unwrap().state,
                ContactState::Queued
            );
        }
        other.merge(&mut sim);
        settle(&mut sim);
        let sums = counted(&sim.machine);
        assert_eq!((sums.offered, sums.abandoned, sim.machine.queue().contacts().len()), (1, 1, 0));
    }
}

// Goal: the figures of a former standby's call wait, and count once when it merges, returns without a journal, or is given up.
#[test]
fn figures_wait_for_a_former_standby() {
    let ends: [fn(&mut Sim, Lone); 4] = [
        |sim, former| {
            former.register(sim);
            former.merge(sim);
        },
        |sim, _| _ = sim.register(3),
        |sim, _| _ = sim.propose(1, Command::RemoveNode { node: NodeId(3) }).unwrap(),
        |sim, _| when_cut_off(sim, "nyc", "refuse"),
    ];
    for end in ends {
        let (mut sim, mut former, caller) = succeeded();
        former.hears_bye(caller);
        sim.propose(4, Command::LegEnded(sim.fact(caller, LegEnd::PeerHungUp))).unwrap();
        assert_eq!(counted(&sim.machine).abandoned, 0);
        end(&mut sim, former);
        settle(&mut sim);
        assert_eq!(counted(&sim.machine).abandoned, 1);
    }
}

/// A caller of nyc is contested, and talks with bob at fra.
fn answered_at_the_majority() -> (Sim, Lone, LegId) {
    let mut sim = center();
    when_cut_off(&mut sim, "fra", "serve");
    log_out(&mut sim, &["amy", "bob"]);
    let caller = sim.call(3);
    let lone = Lone::begin(&sim, 3);
    sim.lose(3, 1);
    hear(&mut sim, caller, 2);
    for agent in ["bob", "amy"] {
        let as_state = tandem_routing::command::Readiness::Ready;
        sim.queue(QueueCommand::LogIn { tenant: TENANT, agent: name(agent), as_state }).unwrap();
    }
    sim.answer("bob").unwrap();
    (sim, lone, caller)
}

// Goal: what the majority has withheld counts once, whether it settles that before it notices a second cut, or after.
#[test]
fn inherited_figures_count_once() {
    for is_noticed_first in [true, false] {
        let (mut sim, _, caller) = answered_at_the_majority();
        let mut second = Lone::begin(&sim, 2);
        if is_noticed_first {
            sim.lose(2, 1);
        }
        sim.register(3);
        sim.propose(3, MergeCommand::Back(None).into()).unwrap();
        sim.lose(2, 1);
        second.hears_bye(caller);
        second.register(&mut sim);
        second.merge(&mut sim);
        settle(&mut sim);
        let sums = counted(&sim.machine);
        assert_eq!((sums.offered, sums.answered, sums.handled, sums.requeued), (1, 1, 1, 0));
    }
}

// Goal: a consultation with a queue ends in the figures, although the merge drops the account of its side.
#[test]
fn a_dropped_consultation_is_handled() {
    let (mut sim, mut lone, caller) = answered_at_the_majority();
    let ask = AgentRequest::Consult(Target::Queue(name("sales")));
    sim.propose(1, Command::Converse { contact: sim.leg(caller).contact, ask }).unwrap();
    sim.answer("amy").unwrap();
    lone.hears_bye(caller);
    lone.register(&mut sim);
    lone.merge(&mut sim);
    let sums = counted(&sim.machine);
    assert_eq!((sums.offered, sums.abandoned, sums.answered, sums.handled), (2, 1, 1, 1));
}

// Goal: the merge hangs up an agent at another site, whom the lone site could not tell that the caller has left.
#[test]
fn the_merge_hangs_up_a_far_party() {
    let mut sim = center();
    log_out(&mut sim, &["amy", "cy"]);
    let caller = sim.call(3);
    sim.answer("bob").unwrap();
    let mut lone = Lone::begin(&sim, 3);
    lone.hears_bye(caller);
    lone.register(&mut sim);
    lone.merge(&mut sim);
    assert!(matches!(sim.agent_leg("bob").unwrap().phase, LegPhase::Ending { .. }));
}

// Goal: a recording that both sides have ended takes its length of the quota once.
#[test]
fn a_contested_recording_counts_once() {
    let mut sim = center();
    record_untold(&mut sim);
    log_out(&mut sim, &["amy", "bob"]);
    let caller = sim.call(3);
    sim.answer("cy").unwrap();
    sim.time += 20_000;
    let mut lone = Lone::begin(&sim, 3);
    sim.lose(3, 1);
    lone.hears_bye(caller);
    let gone = Command::LegEnded(sim.fact(caller, LegEnd::PeerGone));
    sim.propose(sim.leg(caller).owner.node.0, gone).unwrap();
    lone.register(&mut sim);
    lone.merge(&mut sim);
    assert_eq!(sim.machine.recorded_length(TENANT), Millis(20_000));
}

// Goal: a lone site estimates waits by the calls before the cut, and its merge does not count those again.
#[test]
fn estimates_go_on_at_a_lone_site() {
    let mut sim = center();
    log_out(&mut sim, &["bob", "cy"]);
    let caller = sim.call(1);
    sim.answer("amy").unwrap();
    sim.time += 20_000;
    sim.propose(1, Command::LegEnded(sim.fact(caller, LegEnd::PeerHungUp))).unwrap();
    let lone = Lone::begin(&sim, 3);
    let restarted = Machine::load(GROUP, lone.copy.stored_rows().map(Ok::<_, ()>)).unwrap();
    for side in [&lone.copy, &restarted] {
        assert_eq!(counted(side).handle_time(), Some(Millis(20_000)));
    }
    lone.register(&mut sim);
    lone.merge(&mut sim);
    assert_eq!(counted(&sim.machine).handled, 1);
}

// Goal: a report that reaches the log behind a merge which its node had not seen does not count, also if it was made before
// the raise. So the node erases again, even if it has crashed meanwhile.
#[test]
fn a_report_from_before_a_merge_does_not_count() {
    let mut sim = center();
    let lone = Lone::begin(&sim, 3);
    sim.lose(3, 1);
    let spellings = vec![CallerNumber::new("+441632960555")];
    sim.propose(1, HistoryCommand::EraseCaller { tenant: TENANT, spellings }.into()).unwrap();
    let mut agenda = Agenda::default();
    let erasure = agenda.look(&sim.machine, NodeId(1)).remove(0);
    let late = agenda.report(&sim.machine, erasure.id, Round::Caller);
    let all_report = |sim: &mut Sim, report: &HistoryCommand| {
        for node in 1..=3 {
            sim.propose(node, report.clone().into()).unwrap();
        }
    };

    lone.register(&mut sim);
    lone.merge(&mut sim);
    all_report(&mut sim, &late);
    all_report(&mut sim, &HistoryCommand::ReportErased(erasure.id));
    let mut restarted = Agenda::default();
    assert_eq!(restarted.look(&sim.machine, NodeId(1)), std::slice::from_ref(&erasure));

    let current = restarted.report(&sim.machine, erasure.id, Round::Caller);
    all_report(&mut sim, &current);
    assert_eq!(sim.machine.erasures().get(&erasure.id).unwrap().round(), Round::OwnRow);
}

// Goal: under machine version 29, a node carries an erasure out again when its report reaches the log behind a merge that
// it had not seen, although the state has dropped the erasure by then. Once is enough.
#[test]
fn a_merge_overtakes_the_report_of_an_erasure() {
    let mut sim = Sim::of_version(29);
    sim.queue(QueueCommand::SetWall { utc: UTC }).unwrap();
    when_cut_off(&mut sim, "nyc", "serve");
    let lone = Lone::begin(&sim, 3);
    sim.lose(3, 1);
    let spellings = vec![CallerNumber::new("+441632960555")];
    let erase = HistoryCommand::EraseCaller { tenant: TENANT, spellings: spellings.clone() };
    sim.propose(1, erase.into()).unwrap();
    let mut agenda = Agenda::default();
    let [erasure] = &agenda.look(&sim.machine, NodeId(1))[..] else { panic!("one is due") };
    agenda.note_done(erasure);
    assert!(!agenda.is_overtaken(&sim.machine));
    let late = agenda.report(&sim.machine, erasure.id, Round::Caller);

    lone.register(&mut sim);
    lone.merge(&mut sim);
    assert!(agenda.is_overtaken(&sim.machine));
    for node in 1..=3 {
        sim.propose(node, late.clone().into()).unwrap();
    }
    assert!(sim.machine.erasures().is_empty());
    let [again] = &agenda.look(&sim.machine, NodeId(1))[..] else { panic!("one is due again") };
    assert_eq!(again.spellings, spellings);
    agenda.note_done(again);
    assert_eq!(agenda.look(&sim.machine, NodeId(1)), []);
}

// Goal: an erasure waits for a call that has begun before it, because that call's record is written only at its end.
#[test]
fn an_erasure_waits_for_a_running_call() {
    let mut sim = center();
    let leg = sim.call(1);
    let caller = sim.machine.queue().contacts().iter().next().unwrap().caller.clone();
    let erase = HistoryCommand::EraseCaller { tenant: TENANT, spellings: vec![caller] };
    sim.propose(1, erase.into()).unwrap();
    let mut agenda = Agenda::default();
    assert_eq!(agenda.look(&sim.machine, NodeId(1)), []);
    sim.propose(1, Command::LegEnded(sim.fact(leg, LegEnd::PeerHungUp))).unwrap();
    assert_eq!(agenda.look(&sim.machine, NodeId(1)).len(), 1);
}
