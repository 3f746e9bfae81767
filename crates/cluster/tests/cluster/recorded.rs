//! What a queue records and announces when only `record` is written.

use tandem_cluster::{
    calls::conversation::{AgentRequest, Target},
    command::{Command, LegEnd},
    history::HistoryCommand,
    ids::ContactId,
    recording::monitoring::{Consent, Mode, SupervisorRequest},
    view::Goal,
    visits::{HeardSoFar, VisitEvent, VisitReport},
};
use tandem_routing::{
    name::CallerNumber,
    settings::{Kind, Value},
};

use crate::{
    alone::{record_untold, set},
    callbacks::outbound_trunk,
    common::{Sim, TENANT, answered, name},
    conversations::{ask, talking},
};

/// Whether the caller's relay is told to store what it hears.
fn is_captured(sim: &Sim, contact: ContactId) -> bool {
    let caller = sim.machine.legs_of(contact).next().unwrap().id;
    let monitoring = sim.machine.view(caller).unwrap().monitoring;
    monitoring.and_then(|view| view.capture).is_some_and(|capture| !capture.is_paused)
}

fn answer_newest(sim: &mut Sim, contact: ContactId) {
    let leg = sim.machine.legs_of(contact).last().unwrap().clone();
    let node = leg.owner.node.0;
    let answer = sim.fact(leg.id, Box::new(answered(&leg, node)));
    sim.propose(node, Command::LegAnswered(answer)).unwrap();
}

// Goal: while a caller types a secret, their relay has no peer and no listener to send audio or keys to, in any mode of a
// supervisor, and also where holds are not private.
#[test]
fn no_supervisor_gets_a_secret() {
    for mode in [Mode::Listen, Mode::Whisper, Mode::Join] {
        let mut sim = Sim::center();
        set(&mut sim, Kind::Queue, "sales", "record_private_hold", Value::Flag(false));
        let steps = vec![
            Value::table([
                ("name", "pin".into()),
                ("collect", Value::List(vec!["enter-pin".into()])),
                ("secret", Value::Flag(true)),
            ]),
            Value::table([("name", "check".into()), ("ask", "https://crm.example/pin".into())]),
            Value::table([("name", "back".into()), ("queue", "sales".into())]),
        ];
        set(&mut sim, Kind::Flow, "pay", "step", Value::List(steps));
        let contact = talking(&mut sim);
        let observe = SupervisorRequest::Observe(mode);
        sim.propose(1, Command::Supervise { contact, supervisor: name("cy"), ask: observe })
            .unwrap();
        answer_newest(&mut sim, contact);
        ask(&mut sim, contact, AgentRequest::Collect(name("pay"))).unwrap();

        let view = sim.machine.view(sim.machine.legs_of(contact).next().unwrap().id).unwrap();
        let monitoring = view.monitoring.unwrap();
        assert_eq!(view.goal, Goal::Treat, "{mode:?}");
        assert!(monitoring.listeners.is_empty() && monitoring.joined.is_empty(), "{mode:?}");
    }
}

// Goal: a queue without a notice of its own plays the built-in one, and records only after it.
#[test]
fn a_recording_waits_for_the_built_in_notice() {
    let mut sim = Sim::center();
    set(&mut sim, Kind::Queue, "sales", "record", "always");
    let contact = talking(&mut sim);
    assert!(!is_captured(&sim, contact));
    let Consent::Telling(serial) = sim.machine.monitorings().get(&contact).unwrap().consent else {
        panic!("the caller hears no notice");
    };

    let caller = sim.machine.legs_of(contact).next().unwrap().clone();
    let so_far = HeardSoFar { reports: 1, ..HeardSoFar::default() };
    let played = VisitReport { so_far, news: VisitEvent::Played { serial } };
    sim.propose(caller.owner.node.0, Command::LegVisits(sim.fact(caller.id, played))).unwrap();
    assert!(is_captured(&sim, contact));
    assert!(sim.machine.recordings().get(&contact).unwrap().about.was_told);
}

fn center_that_calls_out(is_private: bool) -> Sim {
    let mut sim = Sim::center();
    outbound_trunk(&mut sim, 1);
    set(&mut sim, Kind::Queue, "sales", "outside_numbers", Value::List(vec!["+44".into()]));
    record_untold(&mut sim);
    if !is_private {
        set(&mut sim, Kind::Queue, "sales", "record_private_hold", Value::Flag(false));
    }
    sim
}

// Goal: a caller on hold, or with an outside party alone, is recorded only where the queue has asked for that.
#[test]
fn only_talk_with_the_center_is_recorded() {
    for is_private in [true, false] {
        let mut sim = center_that_calls_out(is_private);
        let contact = talking(&mut sim);
        ask(&mut sim, contact, AgentRequest::Hold).unwrap();
        assert_eq!(is_captured(&sim, contact), !is_private);
        ask(&mut sim, contact, AgentRequest::Resume).unwrap();
        assert!(is_captured(&sim, contact));

        let number = CallerNumber::new("+441632960001");
        let outside = Target::Dialled { text: number.clone(), number };
        ask(&mut sim, contact, AgentRequest::Transfer(outside)).unwrap();
        answer_newest(&mut sim, contact);
        assert_eq!(is_captured(&sim, contact), !is_private);
    }
}

// Goal: an outside party in a conference has heard no notice, and is recorded only where the queue has asked for that.
#[test]
fn a_recording_pauses_while_an_outside_party_is_joined() {
    for is_private in [true, false] {
        let mut sim = center_that_calls_out(is_private);
        let contact = talking(&mut sim);
        let number = CallerNumber::new("+441632960001");
        let outside = Target::Dialled { text: number.clone(), number };
        ask(&mut sim, contact, AgentRequest::Consult(outside)).unwrap();
        answer_newest(&mut sim, contact);
        ask(&mut sim, contact, AgentRequest::Join).unwrap();
        assert_eq!(is_captured(&sim, contact), !is_private);

        let party = sim.machine.legs_of(contact).last().unwrap().id;
        ask(&mut sim, contact, AgentRequest::Drop(party)).unwrap();
        assert!(is_captured(&sim, contact));
    }
}

// Goal: a recording pauses with a colleague who serves only queues that never record, although the call stays in its queue.
#[test]
fn a_colleague_of_an_unrecorded_queue_is_not_recorded() {
    let mut sim = Sim::center();
    record_untold(&mut sim);
    set(&mut sim, Kind::Queue, "medical", "record", "never");
    set(&mut sim, Kind::Agent, "bob", "queues", Value::List(vec!["medical".into()]));
    let contact = talking(&mut sim);
    ask(&mut sim, contact, AgentRequest::Consult(Target::Agent(name("bob")))).unwrap();
    answer_newest(&mut sim, contact);
    for step in [AgentRequest::Join, AgentRequest::Complete] {
        ask(&mut sim, contact, step).unwrap();
        assert!(!is_captured(&sim, contact));
    }
    set(&mut sim, Kind::Queue, "medical", "record", "continue");
    assert!(is_captured(&sim, contact));
}

// Goal: a recording pauses in a queue that never records, and goes on in one that lets it continue.
#[test]
fn never_pauses_a_recording() {
    let mut sim = Sim::center();
    record_untold(&mut sim);
    let contact = talking(&mut sim);
    for (record, is_recorded) in [("never", false), ("continue", true)] {
        set(&mut sim, Kind::Queue, "sales", "record", record);
        assert_eq!(is_captured(&sim, contact), is_recorded, "{record}");
    }
}

// Goal: an ended recording whose copies are not confirmed yet loses its caller's number when that caller is erased.
#[test]
fn an_ended_recording_forgets_an_erased_caller() {
    let mut sim = Sim::center();
    record_untold(&mut sim);
    let contact = talking(&mut sim);
    let leg = sim.machine.legs_of(contact).next().unwrap().id;
    sim.propose(1, Command::LegEnded(sim.fact(leg, LegEnd::PeerHungUp))).unwrap();
    let recorded = |sim: &Sim| sim.machine.recordings().get(&contact).unwrap().about.caller.clone();
    let caller = recorded(&sim);
    assert!(!caller.is_withheld());

    let other = CallerNumber::new("+441632960555");
    for (erased, left) in [(other, caller.clone()), (caller, CallerNumber::default())] {
        let erase = HistoryCommand::EraseCaller { tenant: TENANT, spellings: vec![erased] };
        sim.propose(1, erase.into()).unwrap();
        let id = sim.machine.erasures().iter().map(|row| row.id).max().unwrap();
        for node in 1..=3 {
            sim.propose(node, HistoryCommand::ReportErased(id).into()).unwrap();
        }
        assert_eq!(recorded(&sim), left);
    }
}
