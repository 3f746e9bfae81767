//! Conferences, pickups and briefings: who stays in a call, who may take one, and what the events say.

use tandem_cluster::{
    calls::{
        conversation::{AgentRequest, Refusal, Target},
        leg::{EndCause, LegPhase, LegRole},
    },
    command::{Command, LegEnd, Outcome, Rejection},
    ids::{ContactId, LegId},
    outgoing::OutgoingCommand,
    recording::monitoring::{Mode, SupervisorRequest},
    view::Goal,
};
use tandem_routing::{
    entity::{ContactState, WorkState},
    name::CallerNumber,
    settings::{Kind, Value},
};

use crate::{
    alone::set,
    callbacks::outbound_trunk,
    common::{Sim, TENANT, answered, name},
    conversations::{ask, talking, told},
};

fn outside() -> Target {
    let number = CallerNumber::new("+441632960001");
    Target::Dialled { text: number.clone(), number }
}

fn answer_newest(sim: &mut Sim, contact: ContactId) -> LegId {
    let leg = sim.machine.legs_of(contact).last().unwrap().clone();
    let node = leg.owner.node.0;
    sim.propose(node, Command::LegAnswered(sim.fact(leg.id, Box::new(answered(&leg, node)))))
        .unwrap();
    leg.id
}

fn add(sim: &mut Sim, contact: ContactId, target: Target) -> LegId {
    ask(sim, contact, AgentRequest::Consult(target)).unwrap();
    let leg = answer_newest(sim, contact);
    ask(sim, contact, AgentRequest::Join).unwrap();
    leg
}

fn end(sim: &mut Sim, leg: LegId, how: LegEnd) {
    sim.propose(sim.leg(leg).owner.node.0, Command::LegEnded(sim.fact(leg, how))).unwrap();
}

fn heard_by(sim: &Sim, leg: LegId) -> Vec<LegId> {
    let mut heard = match sim.machine.view(leg).unwrap().goal {
        Goal::Talk(other) => vec![other.leg],
        Goal::Confer(others) => others.iter().map(|other| other.leg).collect(),
        _ => Vec::new(),
    };
    heard.sort();
    heard
}

/// A center that may call out, and the contact, the caller's leg and the agent's leg of a call with amy.
fn call_with_amy() -> (Sim, ContactId, LegId, LegId) {
    let mut sim = Sim::center();
    outbound_trunk(&mut sim, 1);
    set(&mut sim, Kind::Queue, "sales", "outside_numbers", Value::List(vec!["+44".into()]));
    let contact = talking(&mut sim);
    let (caller, amy) =
        (sim.machine.legs_of(contact).next().unwrap().id, sim.agent_leg("amy").unwrap().id);
    (sim, contact, caller, amy)
}

fn pick_up(sim: &mut Sim, agent: &str, from: Option<&str>) -> Outcome {
    sim.propose(1, Command::PickUp { tenant: TENANT, agent: name(agent), from: from.map(name) })
}

// Goal: each party is one consultation in the events, a refused one changes nothing, and a colleague inherits the call
// with all its parties, also from an agent who is cut off.
#[test]
fn a_conference_outlives_its_agent() {
    let (mut sim, contact, caller, amy) = call_with_amy();
    let bob = add(&mut sim, contact, Target::Agent(name("bob")));
    ask(&mut sim, contact, AgentRequest::Consult(Target::Agent(name("bob")))).unwrap_err();
    let cy = add(&mut sim, contact, Target::Agent(name("cy")));
    assert_eq!(told(&sim), ["Joined cy"]);
    let outsider = add(&mut sim, contact, outside());
    let sixth = ask(&mut sim, contact, AgentRequest::Consult(outside()));
    assert_eq!(sixth, Err(Rejection::Conversation(Refusal::TooManyParties)));
    assert_eq!(heard_by(&sim, caller), [amy, bob, cy, outsider]);

    end(&mut sim, amy, LegEnd::PeerSilent);
    assert_eq!(
        told(&sim),
        ["Ended bob", "Ended cy", "transferred", "Begun cy", "Answered cy", "Joined cy"]
    );
    assert_eq!(heard_by(&sim, caller), [bob, cy, outsider]);
    assert_eq!(
        ask(&mut sim, contact, AgentRequest::Drop(bob)),
        Err(Rejection::Conversation(Refusal::NoSuchParty))
    );
    ask(&mut sim, contact, AgentRequest::Drop(cy)).unwrap();
    assert_eq!((told(&sim), sim.work("cy")), (vec!["Ended cy".to_owned()], WorkState::Ready));
    assert_eq!(heard_by(&sim, caller), [bob, outsider]);
}

// Goal: a supervisor who has joined takes a conference over with all its parties, by asking or when the agent leaves.
#[test]
fn a_supervisor_inherits_the_parties() {
    for is_asked in [true, false] {
        let (mut sim, contact, caller, amy) = call_with_amy();
        let [first, second] = [outside(), outside()].map(|target| add(&mut sim, contact, target));
        let supervise = |ask| Command::Supervise { contact, supervisor: name("cy"), ask };
        sim.propose(1, supervise(SupervisorRequest::Observe(Mode::Join))).unwrap();
        let cy = answer_newest(&mut sim, contact);
        if is_asked {
            sim.propose(1, supervise(SupervisorRequest::TakeOver)).unwrap();
        } else {
            end(&mut sim, amy, LegEnd::PeerHungUp);
        }
        assert_eq!(
            (heard_by(&sim, caller), sim.work("cy")),
            (vec![first, second, cy], WorkState::Busy(contact))
        );
    }
}

// Goal: outside parties keep the caller when the agent hangs up, until the last of them has left.
#[test]
fn outside_parties_stay_with_the_caller() {
    let (mut sim, contact, caller, amy) = call_with_amy();
    let [first, second] = [outside(), outside()].map(|target| add(&mut sim, contact, target));
    end(&mut sim, amy, LegEnd::PeerHungUp);
    assert_eq!(heard_by(&sim, caller), [first, second]);
    end(&mut sim, second, LegEnd::PeerHungUp);
    assert_eq!(heard_by(&sim, caller), [first]);
    end(&mut sim, first, LegEnd::PeerHungUp);
    assert!(matches!(sim.leg(caller).phase, LegPhase::Ending { .. }));
    assert!(sim.machine.conferences().is_empty() && sim.machine.conversations().is_empty());
}

// Goal: a queue's call, a transfer and a colleague's call can each be picked up, and the first phone is not blamed.
#[test]
fn each_kind_of_ringing_is_picked_up() {
    let is_answered_elsewhere = |sim: &Sim, leg| {
        matches!(sim.leg(leg).phase, LegPhase::Ending { cause: EndCause::AnsweredElsewhere, .. })
    };
    let mut sim = Sim::center();
    let caller = sim.call(1);
    let (contact, amys) = (sim.leg(caller).contact, sim.agent_leg("amy").unwrap().id);
    let refused = pick_up(&mut sim, "cy", Some("bob"));
    assert_eq!(refused, Err(Rejection::Conversation(Refusal::NothingToPickUp(name("cy")))));
    pick_up(&mut sim, "cy", None).unwrap();
    assert!(is_answered_elsewhere(&sim, amys) && sim.work("amy") == WorkState::Ready);
    let cy = answer_newest(&mut sim, contact);
    assert_eq!(heard_by(&sim, caller), [cy]);

    ask(&mut sim, contact, AgentRequest::Transfer(Target::Agent(name("amy")))).unwrap();
    pick_up(&mut sim, "bob", Some("amy")).unwrap();
    let bob = answer_newest(&mut sim, contact);
    assert_eq!((heard_by(&sim, caller), sim.work("amy")), (vec![bob], WorkState::Ready));
    end(&mut sim, caller, LegEnd::PeerHungUp);

    let call = OutgoingCommand::Call {
        tenant: TENANT,
        agent: name("amy"),
        queue: None,
        target: Target::Agent(name("bob")),
    };
    sim.propose(1, call.into()).unwrap();
    let contact = sim.agent_leg("amy").unwrap().contact;
    let amy = answer_newest(&mut sim, contact);
    pick_up(&mut sim, "cy", Some("bob")).unwrap();
    let cy = answer_newest(&mut sim, contact);
    assert_eq!(
        (sim.leg(cy).role, heard_by(&sim, amy), sim.work("bob")),
        (LegRole::Caller, vec![cy], WorkState::Ready)
    );
}

// Goal: a caller hears nobody during the briefing, keeps their place if the agent hangs up in it, and talks after it.
#[test]
fn a_briefing_comes_before_the_talk() {
    let mut sim = Sim::center();
    set(&mut sim, Kind::Queue, "sales", "briefing", Value::List(vec!["thank-you".into()]));
    let contact = talking(&mut sim);
    let (caller, amy) =
        (sim.machine.legs_of(contact).next().unwrap().id, sim.agent_leg("amy").unwrap().id);
    assert!(
        matches!(sim.machine.view(amy).unwrap().goal, Goal::Brief(play) if play.pieces.len() == 1)
    );
    assert_eq!(sim.machine.view(caller).unwrap().goal, Goal::Treat);
    end(&mut sim, amy, LegEnd::PeerHungUp);
    assert!(matches!(
        sim.machine.queue().contacts().get(&contact).unwrap().state,
        ContactState::Offered { .. }
    ));
    let next = answer_newest(&mut sim, contact);
    assert_eq!(heard_by(&sim, caller), []);
    sim.time += 4_000;
    sim.propose(1, Command::ExpireDue).unwrap();
    assert_eq!(heard_by(&sim, caller), [next]);
}
