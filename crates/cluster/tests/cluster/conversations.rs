//! Holds, consultations and transfers: what tenants and consumers of events learn of them.

use crate::common::{Sim, TENANT, name};
use tandem_cluster::{
    calls::{
        conversation::{AgentRequest, Refusal, Target},
        leg::{LegRole, MediaDirection, MediaRecord},
    },
    command::{Command, LegEnd, Outcome, Rejection, Report},
    feed::{Consulted, What},
    ids::ContactId,
};
use tandem_routing::{
    command::{
        AgentRules, AgentSpec, Command as QueueCommand, NumberSpec, QueueSpec,
        Rejection as QueueRejection, ServiceAbroad,
    },
    entity::EndReason,
    name::CallerNumber,
};

/// A caller talks with amy.
pub(crate) fn talking(sim: &mut Sim) -> ContactId {
    let leg = sim.call(1);
    sim.answer("amy").unwrap();
    sim.leg(leg).contact
}

pub(crate) fn ask(sim: &mut Sim, contact: ContactId, ask: AgentRequest) -> Outcome {
    sim.propose(1, Command::Converse { contact, ask })
}

fn agent(who: &str) -> AgentSpec {
    AgentSpec { name: name(who), site: name("lon"), skills: [].into(), queues: [].into() }
}

// Goal: when amy serves another tenant's caller, that tenant names its own agents, and no refusal names one of amy's
// colleagues.
#[test]
fn colleagues_of_an_agent_abroad_have_no_name() {
    let mut sim = Sim::center();
    sim.queue(QueueCommand::PutTenant { name: name("acme"), quotas: <_>::default() }).unwrap();
    let tenant = sim.machine.queue().tenant_named(&name("acme")).unwrap();
    let service = ServiceAbroad { queues: [name("claims")].into(), skills: [].into() };
    let rules = AgentRules { abroad: [(name("acme"), service)].into(), ..AgentRules::default() };
    let number = NumberSpec {
        number: name("100"),
        queue: name("claims"),
        requirement: "anybody".parse().unwrap(),
        priority: 0,
    };
    for command in [
        QueueCommand::PutQueue { tenant, queue: QueueSpec::named(name("claims")) },
        QueueCommand::RemoveNumber { tenant: TENANT, number: name("100") },
        QueueCommand::PutNumber { tenant, number },
        QueueCommand::PutAgent { tenant, agent: agent("zoe") },
        QueueCommand::PutAgent { tenant: TENANT, agent: agent("dan") },
        QueueCommand::ConfigureAgent { tenant: TENANT, agent: agent("amy"), rules },
    ] {
        sim.queue(command).unwrap();
    }
    let contact = talking(&mut sim);
    let dialled =
        |text| Target::Dialled { text: CallerNumber::new(text), number: CallerNumber::default() };
    let mut refusal = |target| match ask(&mut sim, contact, AgentRequest::Transfer(target)) {
        Err(Rejection::Conversation(refusal)) => refusal,
        other => panic!("{other:?}"),
    };
    // One is in a call, and the other has no phone.
    for who in ["amy", "dan"] {
        let said = refusal(dialled(who)).to_string();
        assert!(!said.contains(who), "{said}");
        let unknown = Refusal::Queue(QueueRejection::AgentMustExist(name(who)));
        assert_eq!(refusal(Target::Agent(name(who))), unknown);
    }
    assert_eq!(refusal(Target::Agent(name("zoe"))), Refusal::ColleagueHasNoPhone(name("zoe")));
    ask(&mut sim, contact, AgentRequest::Consult(dialled("bob")))
        .expect("amy dials her own colleagues");
}

/// What the last entry told of holds and consultations, and of the end of an agent's part.
pub(crate) fn told(sim: &Sim) -> Vec<String> {
    let rows = sim.feed_rows().into_iter().filter(|row| row.index == sim.index);
    let words = |what| match what {
        What::HoldBegun { agent, .. } => Some(format!("{agent} holds")),
        What::HoldEnded { agent, lasted, .. } => Some(format!("{agent} held {}", lasted.0)),
        What::Consultation {
            with: Consulted::Agent(with) | Consulted::Queue(with), step, ..
        } => Some(format!("{step:?} {with}")),
        What::ContactTransferred { .. } => Some("transferred".to_owned()),
        What::ContactCompleted { reason: EndReason::CallerHungUp, .. } => {
            Some("completed".to_owned())
        }
        _ => None,
    };
    rows.flat_map(|row| row.records).filter_map(|record| words(record.what)).collect()
}

// Goal: each hold and consultation begins and ends once in the feed, within its agent's part of the call. A refused or
// repeated request makes no event, and a blind transfer is no consultation.
#[test]
fn holds_and_consultations_are_events() {
    enum Step {
        Asks(AgentRequest),
        Answers(&'static str),
    }
    use Step::{Answers, Asks};
    let mut sim = Sim::center();
    let contact = talking(&mut sim);
    let to = |who| Target::Agent(name(who));
    for (step, expected) in [
        (Asks(AgentRequest::Hold), &["amy holds"][..]),
        (Asks(AgentRequest::Hold), &[]),
        (Asks(AgentRequest::Consult(to("amy"))), &[]),
        (Asks(AgentRequest::Resume), &["amy held 3000"]),
        (Asks(AgentRequest::Consult(to("cy"))), &["amy holds", "Begun cy"]),
        (Asks(AgentRequest::Resume), &["Ended cy", "amy held 1000"]),
        (Asks(AgentRequest::Consult(Target::Queue(name("sales")))), &["amy holds", "Begun sales"]),
        (Answers("bob"), &["Answered bob"]),
        (Asks(AgentRequest::Join), &["amy held 2000", "Joined bob"]),
        (Asks(AgentRequest::Hold), &["amy holds"]),
        (Asks(AgentRequest::Complete), &["Ended bob", "amy held 1000", "transferred"]),
        (Asks(AgentRequest::Transfer(to("cy"))), &["bob holds"]),
        (Answers("cy"), &["bob held 1000", "transferred"]),
        (Asks(AgentRequest::Consult(to("amy"))), &["cy holds", "Begun amy"]),
    ] {
        sim.time += 1_000;
        let outcome = match step {
            Asks(asked) => ask(&mut sim, contact, asked),
            Answers(who) => sim.answer(who),
        };
        assert_eq!(told(&sim), expected, "{outcome:?}");
    }
    let caller = sim.machine.legs().iter().find(|leg| leg.role == LegRole::Caller).unwrap().id;
    sim.propose(1, Command::LegEnded(sim.fact(caller, LegEnd::PeerHungUp))).unwrap();
    assert_eq!(told(&sim), ["Ended amy", "cy held 0", "completed"]);
}

// Goal: a phone's own hold is an event too.
#[test]
fn a_phones_hold_is_an_event() {
    let mut sim = Sim::center();
    let contact = talking(&mut sim);
    let leg = sim.agent_leg("amy").unwrap();
    let media = MediaRecord { direction: MediaDirection::ReceiveOnly, ..leg.media().unwrap() };
    let report = Box::new(Report { dialog: None, media: Some(media) });
    sim.propose(1, Command::LegReport(sim.fact(leg.id, report))).unwrap();
    assert!(sim.machine.queue().contacts().get(&contact).unwrap().on_hold.is_some());
    assert_eq!(told(&sim), ["amy holds"]);
}
