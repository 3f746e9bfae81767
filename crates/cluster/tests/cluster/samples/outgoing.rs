//! Samples of what machine version 14 has brought: agents' calls, limits, promises and emergency calls.

use std::fmt::Debug;

use serde::{Serialize, de::DeserializeOwned};
use tandem_cluster::{
    calls::conversation::{Refusal, Target},
    command::{Command, LegFact, Rejection, Reply},
    feed::What,
    ids::{AgentId, ContactId, LegEpoch, LegId, NodeId, Ordinal, QueueId},
    outgoing::{
        About, CallKind, CallResult, InternalLeg, Limit, Outgoing, OutgoingCommand,
        OutgoingInterval, OutgoingSums, OutsideLeg, Promise, PromiseStep, Usage,
        emergency::{EmergencyCall, EmergencyKind, EmergencyOrigin, Progress},
    },
};
use tandem_routing::{
    name::CallerNumber,
    time::{ClusterTime, Millis, UtcMillis},
};

use super::{Samples, hex};
use crate::common::{GROUP, TENANT, name};

const FILE: &str = "outgoing-since-14.hex";
const CONTACT: ContactId = ContactId { group: GROUP, ordinal: Ordinal(2) };
const LEG: LegId = LegId { group: GROUP, ordinal: Ordinal(1) };
const UTC: UtcMillis = UtcMillis(1_800_000_000_000);

fn check<T: Serialize + DeserializeOwned + PartialEq + Debug>(label: &str, value: &T) {
    let now = postcard::to_stdvec(value).unwrap();
    let kept = Samples::read(FILE).expect(label, &now);
    assert_eq!(postcard::from_bytes::<T>(&kept).as_ref(), Ok(value), "{label} is read differently");
    assert_eq!(hex(&kept), hex(&now), "{label} is written differently");
}

// Goal: these commands, rows and events are read and written as they always were.
#[test]
fn outgoing_calls_keep_their_encoding() {
    let (contact, tenant, leg, id) = (CONTACT, TENANT, LEG, Ordinal(5));
    let (agent, queue) = (Some(name("amy")), Some(name("sales")));
    let number = CallerNumber::new("+441632960001");
    let target = Target::Queue(name("billing"));
    let emergency = EmergencyCall {
        began: UTC,
        id: 7,
        node: NodeId(2),
        tenant,
        kind: EmergencyKind::Test,
        origin: EmergencyOrigin {
            phone: name("desk-1"),
            agent: agent.clone(),
            site: "lon".into(),
            address: "1 High Street".into(),
            shown_number: "+441632960999".into(),
            return_to: None,
        },
        dialled: "999".into(),
        trunk: Some(name("carrier")),
        progress: Progress::Ended { result: CallResult::Answered, talked: Millis(9) },
    };
    let commands = [
        OutgoingCommand::Call {
            tenant,
            agent: name("amy"),
            queue: queue.clone(),
            target: target.clone(),
        },
        OutgoingCommand::WrongNumber(LegFact { leg, epoch: LegEpoch(3), fact: () }),
        OutgoingCommand::Promise {
            tenant,
            agent: agent.clone(),
            queue: queue.clone(),
            number: number.clone(),
            due: UTC,
        },
        OutgoingCommand::CancelPromise { tenant, agent: agent.clone(), id },
        OutgoingCommand::NoteEmergency(Box::new(emergency.clone())),
    ]
    .map(Command::from);
    assert!(commands.iter().all(|command| command.since() == tandem_routing::versions::FLOOR));
    check("commands", &commands);

    let refusals = [
        Refusal::LimitIsReached { limit: Limit::Calls, agent: agent.clone() },
        Refusal::AgentIsInACall(name("amy")),
        Refusal::NoQueueToCallFor,
        Refusal::NotTheirQueue(name("sales")),
        Refusal::NoNumberToShow(name("sales")),
        Refusal::TimeIsOutOfReach,
    ];
    check("answers", &(refusals, Rejection::PromiseMustExist(5), Reply::Promised(id)));

    let result = Some(CallResult::Busy);
    let about =
        About { kind: CallKind::Outside, agent: agent.clone(), queue: name("sales"), result };
    let own = Some(AgentId(6));
    let sums = OutgoingSums {
        results: [1, 2, 3, 4, 5, 6],
        talk: Millis(7),
        internal: 8,
        internal_talk: Millis(9),
    };
    let rows = (
        Outgoing { contact, tenant, about: about.clone(), wanted: Some(target) },
        InternalLeg { leg, tenant, agent: AgentId(6) },
        OutsideLeg {
            tenant,
            leg,
            agent: own,
            answered: Some(ClusterTime(4)),
            length_max: Millis(60_000),
        },
        Usage {
            tenant,
            agent: own,
            day: 20_833,
            lasted: Millis(1),
            refused: [(Limit::Minutes, ClusterTime(2))].into(),
            results: CallResult::ALL.into_iter().zip(1..).collect(),
        },
        OutgoingInterval {
            start: ClusterTime(900_000),
            subject: 4,
            tenant,
            name: "sales".into(),
            sums,
        },
        Promise {
            due: UTC,
            id,
            tenant,
            queue: QueueId(3),
            agent: own,
            number: number.clone(),
            shown: name("8000"),
        },
    );
    check("rows", &rows);
    let kinds = [CallKind::Outside, CallKind::Internal, CallKind::Promised];
    check("states", &(kinds, EmergencyKind::ALL, [Progress::Dialled, Progress::Answered]));

    let mut events = vec![
        What::OutgoingBegun { contact, about: about.clone(), caller: number },
        What::OutgoingAnswered { contact, about: about.clone() },
        What::OutgoingEnded { contact, about, talk: Millis(8) },
        What::LimitReached { limit: Limit::Minutes, agent: agent.clone() },
        What::Emergency(Box::new(emergency)),
    ];
    let steps =
        [PromiseStep::Made, PromiseStep::Cancelled, PromiseStep::Due(contact), PromiseStep::Lapsed];
    events.extend(steps.map(|step| What::Promise {
        id,
        queue: queue.clone(),
        agent: agent.clone(),
        due: UTC,
        step,
    }));
    check("events", &events);
}
