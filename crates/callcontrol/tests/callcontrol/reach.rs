//! Peers that only some nodes reach, sites that are cut off, and phones that fail and come back.

use tandem_callcontrol::io::Note;
use tandem_cluster::{
    calls::leg::LegRole,
    command::{Command, DutySpec},
    ids::NodeId,
};
use tandem_routing::{
    command::{Command as QueueCommand, Readiness},
    entity::{NotReadyReason, WorkState},
    settings::{Kind, Value},
    time::UtcMillis,
};

use crate::{
    takeover::{all_over, owner_of, talking},
    world::{
        World,
        center::NUMBER,
        checks::assert_talks,
        log::{TENANT, name},
        net::Net,
        ua::{Reaction, Respond},
    },
};

fn put_behind(world: &mut World, who: &str, node: u64) {
    let only = world.nodes[&node].udp;
    world.ua(who).behind = Some(only);
}

fn work_of(world: &World, agent: &str) -> WorkState {
    world.log.machine.queue().agent_named(TENANT, &name(agent)).unwrap().work.clone()
}

fn moves(world: &World) -> usize {
    let of = |node: &u64| world.noted(*node, |note| matches!(note, Note::MediaMoved { .. }));
    world.nodes.keys().map(of).sum()
}

/// Amy's phone is behind a NAT. Her node is killed in the call, and runs again a second later.
fn restarted(seed: u64) -> World {
    let mut world = talking(seed);
    put_behind(&mut world, "amy", 2);
    world.crash_node(2, true);
    world.run(1_000);
    world.start_node(2);
    world
}

// Goal: a phone behind a NAT holds and hangs up after its node has restarted, also before its leg has come back.
#[test]
fn a_phone_behind_a_nat_holds_and_hangs_up() {
    for after_ms in [5, 300, 8_000] {
        let mut world = restarted(1);
        world.run(after_ms);
        world.ua("amy").reinvite(0, "sendonly");
        world.expect(3_000, "the caller is on hold", |w| w.hears_music("carol"));
        world.run(3_000);
        assert_eq!(world.see("amy").call().finals, [("INVITE".to_owned(), 200)], "{after_ms}");
        assert_talks(&world);

        let mut world = restarted(2);
        world.run(after_ms);
        world.ua("amy").hang_up();
        world.expect(3_000, "the caller is told", |w| w.see("carol").call().ended_by_peer);
        assert_eq!(world.counted().requeued, 0);
        all_over(&mut world);
    }
}

// Goal: a hold that waits for its leg is not lost when the node dies again.
#[test]
fn a_waiting_hold_outlives_its_node() {
    let mut world = restarted(1);
    world.ua("amy").reinvite(0, "sendonly");
    world.run(300);
    assert!(world.see("amy").call().finals.is_empty(), "it waits");
    world.crash_node(2, true);
    world.start_node(2);
    world.expect(10_000, "the hold is taken", |w| !w.see("amy").call().finals.is_empty());
    assert_eq!(world.see("amy").call().finals, [("INVITE".to_owned(), 200)]);
}

// Goal: a phone behind a NAT hears that its caller has hung up, also if that happened while its node was down.
#[test]
fn a_phone_behind_a_nat_is_hung_up() {
    for after_ms in [0, 8_000] {
        let mut world = restarted(3);
        world.run(after_ms);
        world.ua("carol").hang_up();
        world.expect(3_000, "the phone is told", |w| w.see("amy").call().ended_by_peer);
        all_over(&mut world);
    }
}

// Goal: a phone behind a NAT keeps control of its call while its node drains.
#[test]
fn a_draining_node_keeps_a_phone_behind_a_nat() {
    let mut world = talking(9);
    put_behind(&mut world, "amy", 2);
    world.command(Command::SetDuty { node: NodeId(2), duty: DutySpec::Draining }).unwrap();
    world.run(20_000);
    let leg = world.log.machine.legs().iter().find(|leg| leg.role != LegRole::Caller).unwrap();
    assert_eq!(leg.owner.node, NodeId(2));
    assert_talks(&world);
    world.ua("amy").hang_up();
    world.expect(1_000, "the caller is told", |w| w.see("carol").call().ended_by_peer);
    all_over(&mut world);
}

// Goal: when its node stays dead, the leg follows the phone to the node at which it registers next.
#[test]
fn a_leg_follows_its_phone_to_another_node() {
    for next in [1, 3] {
        let mut world = talking(4);
        put_behind(&mut world, "amy", 2);
        world.crash_node(2, true);
        world.run(10_000);
        put_behind(&mut world, "amy", next);
        world.bind_phone("amy", next);
        world.run(8_000);
        world.ua("carol").hang_up();
        world.expect(1_000, "the phone is told", |w| w.see("amy").call().ended_by_peer);
        all_over(&mut world);
    }
}

// Goal: a caller whose carrier talks to one site only goes back to that site's node.
#[test]
fn a_carrier_that_knows_one_site() {
    let mut world = talking(5);
    put_behind(&mut world, "carol", 1);
    world.crash_node(1, true);
    world.run(5_000);
    assert_ne!(owner_of(&world, "carol"), 1);
    world.start_node(1);
    world.expect(2_000, "the leg is back", |w| owner_of(w, "carol") == 1);
    world.run(1_000);
    world.ua("amy").hang_up();
    world.expect(1_000, "the caller is told", |w| w.see("carol").call().ended_by_peer);
    all_over(&mut world);
}

// Goal: a carrier that refuses the new owner's re-INVITE can still end its call, at the node that it knows.
#[test]
fn a_carrier_that_refuses_the_new_owner() {
    let mut world = talking(11);
    world.ua("carol").plan.reinvited = Respond::Status(488);
    world.freeze_node(1, 2_500);
    world.run(8_000);
    assert_eq!(owner_of(&world, "carol"), 1);
    world.ua("carol").hang_up();
    world.expect(1_000, "the phone is told", |w| w.see("amy").call().ended_by_peer);
    all_over(&mut world);
}

/// Carol and amy talk inside the site lon, which keeps its conversations for so long. Bob is ready at fra.
fn inside_lon(keep_ms: u64) -> World {
    let mut world = World::center(6, Net::clean());
    world.set(Kind::Site, "lon", "keep_conversations_ms", Value::Whole(keep_ms));
    world.add_caller("carol", 1);
    world.add_agent("amy", 1);
    world.ua("carol").invite(NUMBER);
    world.expect(10_000, "they talk", |w| w.connected() == 1 && w.see("carol").is_up());
    world.add_agent("bob", 2);
    world.run(3_000);
    world
}

fn isolate_lon(world: &mut World) {
    put_behind(world, "amy", 1);
    world.isolated.insert(1);
    world.relay(1).cut_from.extend([2, 3]);
}

// Goal: without the setting, the caller of a site that is cut off is moved, and hears music.
#[test]
fn by_default_the_caller_is_rescued() {
    let mut world = inside_lon(0);
    isolate_lon(&mut world);
    world.expect(12_000, "the caller hears music", |w| moves(w) > 0 && w.hears_music("carol"));
}

// Goal: a conversation inside a site that is cut off for a minute is left alone, and can be held and ended afterwards.
#[test]
fn a_conversation_inside_an_isolated_site_stays() {
    for cut_ms in [3_000, 33_500, 60_000] {
        let mut world = inside_lon(120_000);
        let socket = |world: &World, who| world.see(who).call().peer_sdp.as_ref().unwrap().socket();
        let before = [socket(&world, "carol"), socket(&world, "amy")];
        isolate_lon(&mut world);
        world.run(cut_ms);
        world.heal();
        world.uncut_relay(1);
        world.ua("amy").behind = None;
        world.run(10_000);
        assert_eq!((moves(&world), world.counted().requeued), (0, 0), "{}", world.describe());
        assert_eq!([socket(&world, "carol"), socket(&world, "amy")], before);
        assert_talks(&world);
        world.ua("amy").reinvite(0, "sendonly");
        world.expect(1_000, "the caller is on hold", |w| w.hears_music("carol"));
        world.ua("amy").hang_up();
        world.expect(1_000, "the caller is told", |w| w.see("carol").call().ended_by_peer);
        all_over(&mut world);
    }
}

// Goal: keeping conversations costs only two round trips when a host dies whose phones live.
#[test]
fn a_dead_host_is_not_waited_for() {
    let [at_once_ms, kept_ms] = [0, 120_000].map(|keep_ms| {
        let (mut world, moved) = (inside_lon(keep_ms), |w: &World| moves(w) == 2);
        let died = world.now;
        world.cut_power(1);
        world.kill_relay(1);
        world.expect(3_000, "both legs move", moved);
        let took_ms = world.now - died;
        world.run(1_000);
        assert_talks(&world);
        took_ms
    });
    assert!(kept_ms <= at_once_ms + 100, "{kept_ms} against {at_once_ms}");
}

// Goal: when a site dies with its agents, its caller hears music once the site's time is over, and reaches another agent.
#[test]
fn a_site_dies_with_its_agents() {
    for keep_ms in [0, 20_000] {
        let mut world = inside_lon(keep_ms);
        world.cut_power(1);
        world.kill_relay(1);
        world.ua("amy").alive = false;
        world.run(keep_ms);
        assert_eq!(moves(&world), 0);
        world.expect(10_000, "the caller hears music", |w| w.hears_music("carol"));
        world.expect(40_000, "bob talks", |w| w.connected() == 1 && w.see("bob").is_up());
        world.ua("carol").hang_up();
        all_over(&mut world);
    }
}

// Goal: the caller of a dead phone hears music within 10 s, and the agent again if the phone comes back in time.
#[test]
fn music_for_the_caller_of_a_silent_phone() {
    let mut world = talking(7);
    world.ua("amy").alive = false;
    world.expect(10_000, "the caller hears music", |w| w.hears_music("carol"));
    world.run(10_000);
    world.ua("amy").alive = true;
    world.expect(2_000, "the music ends", |w| !w.hears_music("carol"));
    world.run(40_000);
    assert_talks(&world);
    assert_eq!((world.connected(), world.counted().requeued), (1, 0));
    world.ua("carol").hang_up();
    all_over(&mut world);
}

// Goal: a UDP phone that was away for longer than a BYE is repeated is hung up when it is back.
#[test]
fn a_phone_that_has_missed_its_bye() {
    let mut world = talking(7);
    world.ua("amy").alive = false;
    world.run(120_000);
    assert!(world.see("amy").is_up() && world.connected() == 0);
    world.ua("amy").alive = true;
    world.expect(11_000, "the phone is told", |w| w.see("amy").calls[0].ended_by_peer);
}

/// Amy's phone is dead when carol calls.
fn failed() -> World {
    let mut world = World::center(8, Net::clean());
    world.add_caller("carol", 1);
    world.add_agent("amy", 2);
    world.ua("amy").alive = false;
    world.ua("carol").invite(NUMBER);
    let failed = WorkState::NotReady(NotReadyReason::DeviceFailed);
    world.expect(10_000, "the phone has failed", |w| work_of(w, "amy") == failed);
    world
}

// Goal: however long a phone was away, its agent gets the waiting caller soon after its return.
#[test]
fn an_agent_whose_phone_is_back_is_ready() {
    for away_ms in [0, 20_000, 34_500, 45_000, 600_000] {
        let mut world = failed();
        world.run(away_ms);
        world.ua("amy").alive = true;
        world.expect(8_000, "amy rings", |w| w.see("amy").open() == 1);
        world.expect(3_000, "they talk", |w| w.connected() == 1);
    }
}

// Goal: an agent who has taken a break meanwhile stays on it.
#[test]
fn a_break_outlasts_the_phones_return() {
    let mut world = failed();
    world.run(10_000);
    let to = Readiness::NotReady(Some(name("lunch")));
    world.queue(QueueCommand::SetReadiness { tenant: TENANT, agent: name("amy"), to }).unwrap();
    world.ua("amy").alive = true;
    world.run(60_000);
    assert_eq!(work_of(&world, "amy"), WorkState::NotReady(NotReadyReason::Code(name("lunch"))));
}

// Goal: a phone that answers checks and fails every call is tried ever more seldom.
#[test]
fn a_phone_that_fails_every_call() {
    let mut world = failed();
    // No copy of the first INVITE comes after this.
    world.run(30_000);
    world.ua("amy").alive = true;
    world.ua("amy").plan.invited = Reaction::Rejects(10, 488);
    world.run(400_000);
    assert_eq!(world.see("amy").calls.len(), 4, "after 2, 8, 32 and 128 s");
}

/// Carol talks with amy, whose phone names its private address and admits only node 2.
fn talking_through_a_nat(seed: u64) -> World {
    let mut world = World::center(seed, Net::clean());
    world.add_caller("carol", 1);
    world.add_agent("amy", 2);
    world.unbind_phone("amy");
    world.ua("amy").inner = Some("192.168.7.20:5060".parse().unwrap());
    world.bind_phone("amy", 2);
    put_behind(&mut world, "amy", 2);
    world.ua("carol").invite(NUMBER);
    world.expect(10_000, "they talk", |w| w.connected() == 1 && w.see("carol").is_up());
    world.run(3_000);
    world
}

fn has_failed(world: &World, agent: &str) -> bool {
    work_of(world, agent) == WorkState::NotReady(NotReadyReason::DeviceFailed)
}

// Goal: after a restart either side's hang-up reaches the other, also if the NAT has given the phone a new port.
#[test]
fn a_hang_up_passes_a_nat_after_a_restart() {
    for port in [5_060, 40_000] {
        for (leaves, hears) in [("amy", "carol"), ("carol", "amy")] {
            let mut world = talking_through_a_nat(20);
            world.crash_node(2, true);
            world.ua("amy").addr.set_port(port);
            world.run(1_000);
            world.start_node(2);
            world.run(500);
            world.bind_phone("amy", 2);
            world.run(8_000);
            assert_talks(&world);
            world.ua(leaves).hang_up();
            world.expect(1_000, "the other is told", |w| w.see(hears).call().ended_by_peer);
            all_over(&mut world);
        }
    }
}

// Goal: a phone that turns to another node during a call hears that its caller has hung up.
#[test]
fn a_phone_that_changes_its_node_is_hung_up() {
    let mut world = talking_through_a_nat(21);
    put_behind(&mut world, "amy", 3);
    world.bind_phone("amy", 3);
    world.run(5_000);
    world.ua("carol").hang_up();
    world.expect(5_000, "the phone is told", |w| w.see("amy").call().ended_by_peer);
    all_over(&mut world);
}

// Goal: a muted phone that comes back at another port keeps its call, although the probe to its old port fails.
#[test]
fn a_probe_to_an_old_port_ends_no_call() {
    let mut world = talking_through_a_nat(22);
    world.ua("amy").plan.sends = false;
    world.ua("amy").alive = false;
    world.run(8_000);
    world.ua("amy").addr.set_port(40_000);
    world.ua("amy").alive = true;
    world.ua("amy").reinvite(0, "sendrecv");
    world.run(60_000);
    assert_eq!((world.connected(), world.counted().requeued), (1, 0), "{}", world.describe());
    world.ua("carol").hang_up();
    all_over(&mut world);
}

// Goal: an agent is ready when one of their phones is back, also if the one that registered last stays away.
#[test]
fn either_phone_makes_its_agent_ready() {
    for back in ["mobile", "amy"] {
        let mut world = World::center(23, Net::clean());
        world.add_caller("carol", 1);
        world.add_agent("amy", 2);
        world.run(100);
        world.add_phone("amy", "mobile", 2);
        world.ua("amy").alive = false;
        world.ua("mobile").alive = false;
        world.ua("carol").invite(NUMBER);
        world.expect(10_000, "the phones have failed", |w| has_failed(w, "amy"));
        world.ua(back).alive = true;
        world.expect(11_000, "they talk", |w| w.connected() == 1 && w.see(back).is_up());
    }
}

// Goal: a phone that registers from a new port while its old one is rung gets the caller soon.
#[test]
fn a_phone_registers_anew_while_it_is_rung() {
    let mut world = World::center(24, Net::clean());
    world.add_caller("carol", 1);
    world.add_agent("amy", 2);
    world.ua("amy").addr.set_port(40_000);
    world.ua("carol").invite(NUMBER);
    world.run(1_000);
    world.bind_phone("amy", 2);
    world.expect(15_000, "they talk", |w| w.connected() == 1 && w.see("amy").is_up());
}

// Goal: a phone that has had a conversation since its last failure is checked as soon as the first time.
#[test]
fn a_conversation_clears_a_phones_failures() {
    let mut world = World::center(25, Net::clean());
    world.add_caller("carol", 1);
    world.add_agent("amy", 2);
    for _ in 0..4 {
        world.ua("amy").alive = false;
        world.ua("carol").invite(NUMBER);
        world.expect(10_000, "the phone has failed", |w| has_failed(w, "amy"));
        world.ua("amy").alive = true;
        world.expect(10_000, "they talk", |w| w.connected() == 1 && w.see("amy").is_up());
        world.run(60_000);
        world.ua("carol").hang_up();
        world.run(60_000);
    }
    all_over(&mut world);
}

// Goal: a phone whose answers to OPTIONS prove nothing makes its agent ready by registering.
#[test]
fn a_registration_makes_an_agent_ready() {
    let refusals = [404, 480, 500].map(Respond::Status);
    for asked in [Respond::Silent].into_iter().chain(refusals) {
        let mut world = failed();
        world.ua("amy").plan.asked = asked;
        world.run(40_000);
        world.ua("amy").alive = true;
        world.bind_phone("amy", 2);
        world.expect(11_000, "they talk", |w| w.connected() == 1);
    }
}

// Goal: a phone that refuses OPTIONS is there: muted, it keeps its call, and after a failure it is rung again.
#[test]
fn a_phone_that_refuses_options_is_there() {
    for status in [403, 405, 486, 501, 603] {
        let mut world = talking(26);
        world.ua("amy").plan.asked = Respond::Status(status);
        world.ua("amy").plan.sends = false;
        assert!(!world.run_until(90_000, |w| w.hears_music("carol")), "{status}");
        assert_eq!((world.connected(), world.counted().requeued), (1, 0), "{status}");

        let mut world = failed();
        world.ua("amy").plan.asked = Respond::Status(status);
        world.ua("amy").alive = true;
        world.expect(11_000, "they talk", |w| w.connected() == 1);
    }
}

// Goal: the caller of a dead phone waits again, also if a proxy answers the probes with 408.
#[test]
fn a_proxys_timeout_is_no_sign_of_life() {
    let mut world = talking(27);
    world.ua("amy").plan.sends = false;
    world.ua("amy").plan.asked = Respond::Status(408);
    world.expect(10_000, "the caller hears music", |w| w.hears_music("carol"));
    world.expect(50_000, "the caller waits again", |w| w.counted().requeued == 1);
}

// Goal: the log's clock goes a year ahead and comes back at once, and a conversation notices nothing.
#[test]
fn a_wall_clock_that_jumps_ends_no_call() {
    const RIGHT_MS: u64 = 1_800_000_000_000;
    let mut world = talking(28);
    for utc in [RIGHT_MS, RIGHT_MS + 365 * 86_400_000, RIGHT_MS].map(UtcMillis) {
        world.queue(QueueCommand::SetWall { utc }).unwrap();
        assert_eq!(world.log.machine.queue().utc(), Some(utc));
        world.run(10_000);
        assert_eq!((world.connected(), world.counted().requeued), (1, 0));
        assert_talks(&world);
    }
    world.ua("carol").hang_up();
    all_over(&mut world);
}
