//! Audio that comes from another address than the SDP names: what relays accept, and what is logged.

use tandem_callcontrol::io::{MediaEvent, Note};
use tandem_cluster::calls::leg::Endpoint;

use crate::world::{
    World,
    center::NUMBER,
    checks::{assert_at_rest, assert_talks},
    net::Net,
    ua::Reaction,
};

/// Carol will call at node 1; amy's phone is at node 2.
fn world(seed: u64) -> World {
    let mut world = World::center(seed, Net::clean());
    world.add_caller("carol", 1);
    world.add_agent("amy", 2);
    world
}

fn talk(world: &mut World) {
    world.ua("carol").invite(NUMBER);
    world.expect(10_000, "they talk", |w| w.connected() == 1);
    world.run(1_000);
    assert_talks(world);
}

fn audio_of(world: &World, who: &str) -> Endpoint {
    let at = world.see(who).rtp;
    Endpoint { address: at.ip().to_string(), port: at.port() }
}

fn stranger() -> Endpoint {
    Endpoint { address: "203.0.113.9".into(), port: 4_000 }
}

/// What all nodes have said about audio.
fn told(world: &World) -> Vec<Note> {
    let notes = world.nodes.values().flat_map(|node| &node.notes).map(|(_, note)| note.clone());
    notes
        .filter(|note| matches!(note, Note::AudioFromElsewhere { .. } | Note::AudioRefused { .. }))
        .collect()
}

// Goal: a caller's audio may come from all addresses of their trunk, also after a takeover; a phone's from none of them.
#[test]
fn the_networks_of_a_trunk() {
    let networks = |world: &World, who: &str| -> Vec<String> {
        let session = world.session_of(&world.see(who).call().call_id).unwrap();
        session.spec.networks.iter().map(ToString::to_string).collect()
    };
    let mut world = world(1);
    talk(&mut world);
    assert_eq!(networks(&world, "carol"), ["198.51.100.0/24"]);
    assert_eq!(networks(&world, "amy"), Vec::<String>::new());
    world.crash_node(1, true);
    world.run(5_000);
    assert_talks(&world);
    assert_eq!(networks(&world, "carol"), ["198.51.100.0/24"]);
}

// Goal: a trunk that names private addresses is heard and reached where its signalling comes from, also after a re-INVITE and by
// a node that takes the call over.
#[test]
fn a_trunk_behind_a_nat() {
    for is_taken_over in [false, true] {
        let mut world = world(2);
        world.ua("carol").inner = Some("172.20.4.9:5060".parse().unwrap());
        talk(&mut world);
        world.ua("carol").move_rtp(0, "172.20.4.10:4444".parse().unwrap());
        world.run(1_000);
        if is_taken_over {
            world.crash_node(1, true);
            world.run(5_000);
        }
        assert_talks(&world);
        assert_eq!(world.learns_from("carol"), Some(world.see("carol").addr.ip().to_string()));
        world.ua("amy").hang_up();
        world.expect(1_000, "the BYE arrives", |w| w.see("carol").call().ended_by_peer);
        world.run(100_000);
        assert_at_rest(&world);
    }
}

// Goal: the log names both addresses when audio is taken from elsewhere than described, and says nothing when it comes from there.
#[test]
fn audio_from_elsewhere_is_told() {
    let mut world = world(3);
    talk(&mut world);
    let (leg, described) = (world.caller_leg("carol").unwrap().id, audio_of(&world, "carol"));
    let from = Endpoint { address: "198.51.100.77".into(), port: 4_000 };
    for source in [&described, &from] {
        world.relay_tells("carol", MediaEvent::Flowing { from: Some(source.clone()) });
        world.run(100);
    }
    assert_eq!(told(&world), [Note::AudioFromElsewhere { leg, described, from }]);
}

// Goal: the log warns of refused audio, with both addresses, when the peer stays unheard; not of last packets of somebody else
// that come before the peer's first.
#[test]
fn refused_audio_is_told() {
    for is_heard_then in [false, true] {
        let mut world = world(4);
        world.ua("carol").plan.sends = false;
        talk(&mut world);
        world.relay_tells("carol", MediaEvent::Refused { from: stranger() });
        world.run(100);
        world.ua("carol").plan.sends = is_heard_then;
        world.run(5_000);
        let (leg, described) = (world.caller_leg("carol").unwrap().id, audio_of(&world, "carol"));
        let warning = Note::AudioRefused { leg, described: Some(described), from: stranger() };
        assert_eq!(told(&world), Vec::from_iter((!is_heard_then).then_some(warning)));
    }
}

// Goal: two phones of an agent answer at once: audio of the one that lost is worth no warning, even while the other one is
// silent. That of a stranger still is.
#[test]
fn audio_of_the_phone_that_lost() {
    for (won, lost) in [("amy", "soft"), ("soft", "amy")] {
        let mut world = world(5);
        world.add_phone("amy", "soft", 2);
        world.ua(won).plan.invited = Reaction::Answers(100, 500);
        world.ua(won).plan.sends = false;
        world.ua(lost).plan.invited = Reaction::Answers(100, 505);
        talk(&mut world);
        assert!(world.see(lost).call().answered.is_some() && world.see(won).is_up());
        let from = audio_of(&world, lost);
        world.relay_tells(won, MediaEvent::Refused { from });
        world.run(5_000);
        assert_eq!(told(&world), [], "{lost}");
        world.relay_tells(won, MediaEvent::Refused { from: stranger() });
        world.run(5_000);
        assert_eq!(told(&world).len(), 1);
    }
}
