//! Conversations whose agent is gone: the caller goes back into the line, or has left as well.

use crate::common::{Sim, TENANT, name};
use tandem_cluster::{
    calls::leg::{Control, LegPhase},
    command::{Command, LegEnd, Report},
    history::EndedContact,
    ids::LegId,
    view::Goal,
};
use tandem_routing::{
    command::Command as QueueCommand,
    entity::{ContactState, DeviceState, EndReason, NotReadyReason, WorkState},
    limits::CONFIRM_HOLD_MS,
    time::Millis,
};

// Goal: an agent whose leg is lost for good gives the caller back to the queue, at the old place. One
// whose phone answered that it knows no such call is ready again; a phone that is silent or fails is
// not used again until somebody looks at it.
#[test]
fn a_caller_whose_agent_vanished_is_queued_again() {
    let failed = WorkState::NotReady(NotReadyReason::DeviceFailed);
    for (how, after) in [
        (LegEnd::PeerGone, WorkState::Ready),
        (LegEnd::HeardNobody, WorkState::Ready),
        (LegEnd::PeerSilent, failed.clone()),
        (LegEnd::Failed, failed),
    ] {
        let mut sim = Sim::center();
        let caller = sim.call(2);
        sim.answer("amy").unwrap();
        let amys = sim.agent_leg("amy").unwrap().id;
        let arrival = sim.machine.queue().contacts().iter().next().unwrap().arrival;
        sim.time += 5_000;
        let gone = Command::LegEnded(sim.fact(amys, how));
        sim.propose(1, gone).unwrap();
        if how == LegEnd::PeerGone {
            answers(&mut sim, caller);
        }
        let contact = sim.machine.queue().contacts().iter().next().unwrap();
        assert_eq!(contact.arrival, arrival);
        let amy = sim.machine.queue().agent_named(TENANT, &name("amy")).unwrap();
        let ContactState::Offered { agent, .. } = contact.state else { panic!("{contact:?}") };
        assert_ne!(agent, amy.id, "offered to another agent");
        assert_eq!(sim.machine.view(caller).unwrap().goal, Goal::Treat);
        assert_eq!((&amy.work, amy.device), (&after, DeviceState::Registered), "{how:?}");
    }
}

// Goal: a caller whom their agent could not hear outlasts the hang-up, and is offered once their relay is back.
#[test]
fn an_unbridged_caller_waits_for_their_relay() {
    let mut sim = Sim::center();
    let caller = sim.call(2);
    sim.answer("amy").unwrap();
    let amys = sim.agent_leg("amy").unwrap().id;
    sim.propose(2, Command::LegSilent(sim.fact(caller, ()))).unwrap();
    sim.propose(1, Command::LegEnded(sim.fact(amys, LegEnd::PeerHungUp))).unwrap();
    assert_eq!(sim.machine.queue().contacts().len(), 1);
    assert!(sim.machine.queue().offers().is_empty());
    answers(&mut sim, caller);
    assert_eq!(sim.machine.queue().offers().len(), 1);
}

/// The caller's phone answers that it knows the call.
fn answers(sim: &mut Sim, caller: LegId) {
    let owner = sim.leg(caller).owner.node.0;
    let confirm = Command::LegConfirmed(sim.fact(caller, Box::<Report>::default()));
    sim.propose(owner, confirm).unwrap();
}

// Goal: who leaves the line after a conversation that broke off has not waited while they talked, and their record
// says for how long they did.
#[test]
fn a_conversation_that_broke_off_is_on_record() {
    let mut sim = Sim::center();
    let caller = sim.call(2);
    sim.answer("amy").unwrap();
    sim.time += 5_000;
    let amys = sim.agent_leg("amy").unwrap().id;
    sim.propose(1, Command::LegEnded(sim.fact(amys, LegEnd::Failed))).unwrap();
    sim.time += 1_000;
    sim.propose(2, Command::LegEnded(sim.fact(caller, LegEnd::PeerHungUp))).unwrap();
    let ended = EndedContact::read(sim.last.history[0].value.as_ref().unwrap()).unwrap();
    assert_eq!(ended.reason, EndReason::Abandoned);
    let counted = sim.machine.queue().queue_intervals().iter().next().unwrap();
    assert_eq!(counted.talk, ended.contact.talked);
    assert_eq!(counted.wait_abandoned, ended.contact.waited(ended.ended));
    assert!(counted.talk.0 >= 5_000 && (1_000..5_000).contains(&counted.wait_abandoned.0));
}

// Goal: both hang up while nobody hears it. Whichever phone is asked first, the contact ends as a
// conversation that is over: nobody else's phone rings, and nobody counts as having given up waiting.
#[test]
fn who_left_unheard_with_their_agent_has_been_served() {
    for (agents_node_is_lost, how, reason) in [
        (true, LegEnd::PeerGone, EndReason::CallerGone),
        (false, LegEnd::PeerGone, EndReason::CallerGone),
        (false, LegEnd::PeerHungUp, EndReason::CallerHungUp),
    ] {
        let mut sim = Sim::center();
        let caller = sim.call(2);
        sim.answer("amy").unwrap();
        let amys = sim.agent_leg("amy").unwrap().id;
        if agents_node_is_lost {
            sim.lose(1, 2);
            sim.lose(2, 3);
        }
        sim.time += 5_000;
        let owner = sim.leg(amys).owner.node.0;
        sim.propose(owner, Command::LegEnded(sim.fact(amys, LegEnd::PeerGone))).unwrap();
        assert!(sim.machine.queue().offers().is_empty(), "nobody is rung for a ghost");
        let owner = sim.leg(caller).owner.node.0;
        sim.propose(owner, Command::LegEnded(sim.fact(caller, how))).unwrap();
        let ended = EndedContact::read(sim.last.history[0].value.as_ref().unwrap()).unwrap();
        assert_eq!(ended.reason, reason);
        assert!(matches!(ended.contact.state, ContactState::Connected { .. }), "it says with whom");
        let counted = sim.machine.queue().queue_intervals().iter().next().unwrap();
        assert_eq!((counted.handled, counted.abandoned, counted.requeued), (1, 0, 0));
        assert!(sim.machine.queue().offers().is_empty());
        assert_eq!(sim.work("amy"), WorkState::Ready);
    }
}

// Goal: a caller who does not answer whether they are still there keeps their agent for a moment only;
// they have their place, and are offered once they have answered. That holds over a takeover.
#[test]
fn a_deserted_caller_holds_their_agent_for_a_moment() {
    let mut sim = Sim::center();
    for agent in ["bob", "cy"] {
        let agent = name(agent);
        sim.queue(QueueCommand::LogOut { tenant: TENANT, agent }).unwrap();
    }
    let caller = sim.call(2);
    sim.answer("amy").unwrap();
    let next = sim.call(1);
    let amys = sim.agent_leg("amy").unwrap().id;
    sim.propose(1, Command::LegEnded(sim.fact(amys, LegEnd::PeerGone))).unwrap();
    let asked = sim.machine.now();
    assert_eq!(sim.leg(caller).control, Control::Deserted { since: asked });
    assert_eq!(sim.machine.next_deadline(), Some(asked + Millis(CONFIRM_HOLD_MS)));
    sim.lose(2, 1);
    assert_eq!(sim.leg(caller).control, Control::Deserted { since: asked });
    assert!(matches!(sim.work("amy"), WorkState::Busy(_)));
    sim.time += CONFIRM_HOLD_MS;
    sim.propose(1, Command::ExpireDue).unwrap();
    assert_eq!(sim.leg(caller).control, Control::Recovering { since: asked });
    let offered = |sim: &Sim| -> Vec<_> {
        sim.machine.queue().offers().iter().map(|offer| offer.contact).collect()
    };
    assert_eq!(offered(&sim), [sim.leg(next).contact], "nobody is held for them any longer");
    answers(&mut sim, caller);
    sim.propose(1, Command::LegEnded(sim.fact(next, LegEnd::PeerHungUp))).unwrap();
    assert_eq!(offered(&sim), [sim.leg(caller).contact], "they have their place");
}

// Goal: an agent who hung up while node and caller were in doubt, and who is the only one, gets the
// caller again by a new leg once the caller has answered; the lost leg's end does not touch that one.
#[test]
fn the_only_agent_gets_the_same_caller_again() {
    let mut sim = Sim::center();
    for agent in ["bob", "cy"] {
        let agent = name(agent);
        sim.queue(QueueCommand::LogOut { tenant: TENANT, agent }).unwrap();
    }
    let caller = sim.call(1);
    sim.answer("amy").unwrap();
    let amys = sim.agent_leg("amy").unwrap().id;
    sim.lose(1, 2);
    let taker = sim.leg(amys).owner.node.0;
    sim.propose(taker, Command::LegEnded(sim.fact(amys, LegEnd::PeerGone))).unwrap();
    assert!(sim.machine.queue().offers().is_empty(), "no ghost caller is offered");
    answers(&mut sim, caller);
    let again = sim.agent_leg("amy").unwrap();
    assert_eq!((again.contact, &again.phase), (sim.leg(caller).contact, &LegPhase::Inviting));
    assert_ne!(again.id, amys);
}
