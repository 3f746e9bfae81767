//! Replays nine random runs that once failed. New random runs are the job of `tests/sim`.
//!
//! These runs cannot be written as its plans, because their actions and the network's losses are drawn from one
//! generator. For the same reason, any change to the order of the draws below loses them.

use tandem_cluster::{calls::leg::Control, ids::NodeId};

use crate::world::{
    World,
    center::NUMBER,
    checks::{assert_at_rest, talks},
    net::Net,
    ua::{OnCancel, Plan, Reaction, Respond},
};

/// Seeds of runs that have failed before.
const ONCE_WRONG: &[u64] = &[
    6_982_301_885_213_159_300,
    14_675_680_992_355_103_136,
    4_056_238_316_502_491_413,
    14_959_638_658_286_742_286,
    12_600_853_376_306_975_698,
    8_976_703_424_115_429_736,
    1_125_561_504_766_567_146,
    2_283_357_488_932_063_569,
    17_810_416_068_065_349_622,
];

const AGENTS: [&str; 4] = ["amy", "bob", "cy", "dee"];
const CALLERS: [&str; 5] = ["carol", "dave", "erin", "frank", "grace"];
const NODES: u64 = 3;

// Goal: the invariants hold after each step, calls are heard once the faults stop, and nothing is left at the end.
#[test]
fn what_was_wrong_once() {
    for seed in ONCE_WRONG {
        run(*seed);
    }
}

fn run(seed: u64) {
    let mut world = build(seed);
    for _ in 0..world.chance.between(10, 60) {
        act(&mut world);
        let pause = match world.chance.below(4) {
            0 => 0,
            1 => world.chance.below(100),
            2 => world.chance.below(1_000),
            _ => world.chance.below(6_000),
        };
        world.run(pause);
    }
    recover(&mut world);
    world.run(150_000);
    stands(&world);
    for caller in CALLERS {
        world.ua(caller).hang_up();
    }
    world.run(60_000);
    // A phone whose answer died with its node knows of no end.
    for agent in AGENTS {
        world.ua(agent).hang_up();
    }
    world.run(400_000);
    assert_at_rest(&world);
}

fn build(seed: u64) -> World {
    let mut world = World::center(seed, Net::clean());
    let net = match world.chance.below(3) {
        0 => Net::lossy(),
        1 => Net::jittery(),
        _ => Net::clean(),
    };
    world.net = net;
    if world.chance.per_mille(300) {
        world.with_session_timers(90);
    }
    for agent in AGENTS {
        let node = 1 + world.chance.below(NODES);
        world.add_agent(agent, node);
    }
    for caller in CALLERS {
        let node = 1 + world.chance.below(NODES);
        world.add_caller(caller, node);
    }
    world
}

// --- what may happen ----------------------------------------------------------------------------------

fn act(world: &mut World) {
    let node = 1 + world.chance.below(NODES);
    let agent = pick(world, &AGENTS);
    let caller = pick(world, &CALLERS);
    match world.chance.below(18) {
        0..=2 => {
            if world.see(caller).open() == 0 {
                world.ua(caller).proxy = world.nodes[&node].udp;
                world.ua(caller).invite(NUMBER);
            }
        }
        3 => world.ua(caller).hang_up(),
        4 => world.ua(agent).hang_up(),
        5 => {
            let plan = phone_plan(world);
            world.ua(agent).plan = plan;
        }
        6 => hold(world, caller, agent),
        7 => {
            let witness = world.chance.per_mille(500);
            world.crash_node(node, witness);
        }
        8 => start(world, node),
        9 => {
            let back_after = world.chance.between(10, 8_000);
            if world.relays[index(node)].up {
                world.crash_relay(node, back_after);
            }
        }
        10 => {
            let ms = world.chance.between(100, 8_000);
            world.freeze_node(node, ms);
        }
        11 => world.quorum = false,
        12 => world.heal(),
        13 => {
            world.isolated.insert(node);
        }
        14 => world.log_slow = if world.chance.per_mille(300) { 1_500 } else { 0 },
        15 => {
            let respond = respond(world);
            let who = if world.chance.per_mille(500) { agent } else { caller };
            world.ua(who).plan.reinvited = respond;
        }
        16 => {
            let relay = world.chance.below(NODES) + 1;
            if world.chance.per_mille(500) {
                world.relay(relay).cut_from.insert(node);
            } else {
                world.uncut_relay(relay);
            }
        }
        _ => {
            let who = if world.chance.per_mille(500) { agent } else { caller };
            world.ua(who).alive = !world.see(who).alive;
        }
    }
}

fn index(node: u64) -> usize {
    usize::try_from(node - 1).unwrap()
}

fn pick(world: &mut World, names: &[&'static str]) -> &'static str {
    let at = world.chance.below(names.len() as u64);
    names[usize::try_from(at).unwrap()]
}

fn start(world: &mut World, node: u64) {
    if world.nodes[&node].process.is_none() {
        world.start_node(node);
    }
}

fn respond(world: &mut World) -> Respond {
    match world.chance.below(7) {
        0 => Respond::Silent,
        1 => Respond::Status(491),
        2 => Respond::Status(500),
        3 => Respond::Status(488),
        _ => Respond::Ok,
    }
}

fn phone_plan(world: &mut World) -> Plan {
    let chance = &mut world.chance;
    let invited = match chance.below(8) {
        0 => Reaction::Silent,
        1 => Reaction::Rings(chance.below(500)),
        2 => Reaction::Rejects(chance.below(2_000), 486),
        3 => Reaction::Rejects(chance.below(2_000), 603),
        _ => Reaction::Answers(chance.below(300), chance.below(5_000)),
    };
    let cancelled = if chance.per_mille(300) { OnCancel::Answers } else { OnCancel::Obeys };
    let fork_after = chance.per_mille(150).then(|| chance.below(1_000));
    Plan { invited, cancelled, fork_after, ..Plan::default() }
}

/// Somebody holds or resumes, perhaps both sides of a call at once.
fn hold(world: &mut World, caller: &str, agent: &str) {
    for who in [caller, agent] {
        let held = world.chance.per_mille(500);
        let takes_part = world.chance.per_mille(600);
        let ua = world.ua(who);
        let up = (0..ua.calls.len()).find(|index| ua.is_ready(*index));
        if let Some(index) = up.filter(|_| takes_part) {
            ua.reinvite(index, if held { "sendonly" } else { "sendrecv" });
        }
    }
}

// --- afterwards ---------------------------------------------------------------------------------------

/// The faults stop.
fn recover(world: &mut World) {
    world.heal();
    world.log_slow = 0;
    world.net = Net::clean();
    for node in 1..=NODES {
        start(world, node);
        world.uncut_relay(node);
    }
    for name in AGENTS.iter().chain(&CALLERS) {
        let ua = world.ua(name);
        ua.alive = true;
        ua.plan = Plan::default();
    }
}

/// What stands is confirmed and heard.
fn stands(world: &World) {
    let mut wrong = talks(world);
    for leg in world.log.machine.legs().iter() {
        if leg.control != Control::Held {
            wrong.push(format!("{} is not confirmed by its peer", leg.id));
        }
    }
    for node in world.log.machine.nodes().iter() {
        if !node.is_up() {
            wrong.push(format!("{:?} is not in service", NodeId(node.id.0)));
        }
    }
    assert!(wrong.is_empty(), "seed {}:\n{}\n{}", world.seed, wrong.join("\n"), world.describe());
}
