//! Samples of what conversations and seats write.

use std::fmt::Debug;

use serde::{Serialize, de::DeserializeOwned};
use tandem_cluster::{
    calls::{
        conversation::{
            AgentRequest, Conversation, LastRequests, Party, PhoneAsks, Purpose, Refusal,
            RequestId, Return, ReturnNews, ReturnReport, ReturnStep, SecondCall, Stage, Target,
            ThirdParty,
        },
        leg::{EndCause, LegRole},
        phone::{Code, PhoneCommand, Pin, Seat},
    },
    command::{Command, LegFact, Outcome, Rejection, Reply},
    feed::{ConsultationStep, Consulted, Recipient, What},
    ids::{AgentId, ContactId, LegEpoch, LegId, OfferNumber, Ordinal, PhoneId, QueueId},
    seal::Sealed,
};
use tandem_routing::{
    command::Rejection as QueueRejection,
    encode::to_bytes,
    entity::{Colleague, EndReason},
    name::CallerNumber,
    time::{ClusterTime, Millis},
};

use super::{Samples, hex};
use crate::common::{GROUP, TENANT, dialog, media, name};

const CONTACT: ContactId = ContactId { group: GROUP, ordinal: Ordinal(77) };
const LEG: LegId = LegId { group: GROUP, ordinal: Ordinal(78) };

pub(crate) fn keep<T: Serialize + DeserializeOwned + PartialEq + Debug>(
    samples: &mut Samples,
    label: &str,
    values: impl IntoIterator<Item = T>,
) {
    for (at, value) in values.into_iter().enumerate() {
        let now = to_bytes(&value);
        let kept = samples.expect(&format!("{label}.{at}"), &now);
        assert_eq!(hex(&kept), hex(&now), "{value:?} is written differently");
        assert_eq!(postcard::from_bytes::<T>(&kept), Ok(value));
    }
}

fn commands() -> Vec<Command> {
    let dialled =
        Target::Dialled { text: CallerNumber::new("0301"), number: CallerNumber::new("+49301") };
    let asks = [
        AgentRequest::Hold,
        AgentRequest::Resume,
        AgentRequest::Transfer(Target::Agent(name("bob"))),
        AgentRequest::Consult(Target::Queue(name("sales"))),
        AgentRequest::Join,
        AgentRequest::Complete,
        AgentRequest::Replace { call_id: "second".into() },
    ];
    let by_phone = [RequestId::Key(3), RequestId::Refer(4)].map(|id| {
        let fact = Box::new(PhoneAsks { ask: AgentRequest::Hold, id });
        Command::LegAsks(LegFact { leg: LEG, epoch: LegEpoch(2), fact })
    });
    let (dialog, media) = (dialog("second"), media(1, 20_000));
    let second = SecondCall { leg: LEG, agent: AgentId(4), target: dialled, dialog, media };
    let sealed = Sealed { key: 0, nonce: [7; 24], bytes: vec![1, 2, 3] };
    let (tenant, phone, agent) = (TENANT, name("desk"), name("amy"));
    let of_phones = [
        PhoneCommand::PutCredential {
            tenant,
            phone: phone.clone(),
            realm: "r".into(),
            sealed: sealed.clone(),
        },
        PhoneCommand::PutPin { tenant, agent: agent.clone(), sealed },
        PhoneCommand::Seat { tenant, phone, agent: Some(agent) },
    ];
    let codes = [Code::Ready, Code::NotReady(Some('1')), Code::SignIn(AgentId(4)), Code::SignOut];
    let codes = codes.map(|code| PhoneCommand::Dialled { phone: PhoneId(5), code });
    let asks = asks.into_iter().map(|ask| Command::Converse { contact: CONTACT, ask });
    let of_phones = of_phones.into_iter().chain(codes).map(Command::Phone);
    asks.chain(by_phone)
        .chain([Command::AdmitSecondCall(Box::new(second))])
        .chain(of_phones)
        .collect()
}

fn outcomes() -> Vec<Outcome> {
    let refusals = [
        Refusal::Queue(QueueRejection::QueueMustBeOpen(name("sales"))),
        Refusal::NoConversation,
        Refusal::NotTheirCaller,
        Refusal::ThirdPartyIsThere,
        Refusal::NoThirdParty,
        Refusal::NotAnsweredYet,
        Refusal::ColleagueIsBusy(name("bob")),
        Refusal::ColleagueHasNoPhone(name("bob")),
        Refusal::UnknownTarget,
        Refusal::NumberIsNotAllowed(name("sales")),
        Refusal::NoTrunk,
    ];
    let rejections = [Rejection::Conversation(Refusal::NoTrunk), Rejection::PhoneMustHaveAgent];
    refusals.map(Reply::Refused).map(Ok).into_iter().chain(rejections.map(Err)).collect()
}

fn conversations() -> Vec<Conversation> {
    let third =
        |party, purpose| Stage::Third(ThirdParty { party, purpose, second_call: Some(LEG) });
    let stages = [
        Stage::Talking,
        Stage::Holding,
        third(Party::Queued(CONTACT), Purpose::Consult),
        third(Party::Ringing { leg: LEG, until: ClusterTime(9) }, Purpose::Transfer),
        third(Party::Answered(LEG), Purpose::ThreeWay),
        Stage::Outside(LEG),
    ];
    let done = LastRequests { leg: LEG, key: 1, cseq: 2, failed_cseq: 3 };
    stages.map(|stage| Conversation { contact: CONTACT, tenant: TENANT, stage, done }).into()
}

// Goal: the commands, replies, rows and events of conversations are read and written as they always were.
#[test]
fn conversations_keep_their_encoding() {
    let samples = &mut Samples::read("conversations-1.hex");
    let (tenant, agent) = (TENANT, AgentId(4));
    keep(samples, "command", commands());
    keep(samples, "outcome", outcomes());
    keep(samples, "conversation", conversations());
    let (offer, queue, answered) = (OfferNumber(5), Some(QueueId(6)), Some(ClusterTime(7)));
    keep(
        samples,
        "colleague",
        [Colleague { contact: CONTACT, tenant, agent, offer, queue, answered }],
    );
    keep(samples, "seat", [Seat { tenant, phone: PhoneId(5), agent }]);
    keep(
        samples,
        "pin",
        [Pin { tenant, agent, sealed: Sealed { key: 0, nonce: [7; 24], bytes: vec![1] } }],
    );
    keep(samples, "role", [LegRole::Outside, LegRole::SecondCall { agent }]);
    keep(samples, "cause", [EndCause::Transferred]);
    keep(samples, "reason", [EndReason::Transferred, EndReason::Consultation]);
    let recipients = [
        Recipient::Queue { queue: name("billing"), came_as: 2 },
        Recipient::Agent { agent: name("bob"), queue: name("billing") },
    ];
    let transferred = |to| What::ContactTransferred {
        contact: CONTACT,
        queue: name("sales"),
        agent: name("amy"),
        to,
        caller: CallerNumber::new("+447700900123"),
        waited: Millis(1),
        talk: Millis(2),
    };
    keep(samples, "record", recipients.map(transferred));
    keep(samples, "refusal_abroad", [Refusal::ColleagueAbroadIsUnavailable]);
}

// Goal: the events of holds and consultations are read and written as they always were.
#[test]
fn holds_and_consultations_keep_their_encoding() {
    let samples = &mut Samples::read("feed-1-since-6.hex");
    let (contact, queue, agent) = (CONTACT, || name("sales"), || name("amy"));
    let holds = [
        What::HoldBegun { contact, queue: queue(), agent: agent() },
        What::HoldEnded { contact, queue: queue(), agent: agent(), lasted: Millis(3) },
    ];
    keep(samples, "hold", holds);
    let steps = [
        (Consulted::Queue(name("billing")), ConsultationStep::Begun),
        (Consulted::Agent(name("bob")), ConsultationStep::Answered),
        (Consulted::Outside, ConsultationStep::Joined),
        (Consulted::Outside, ConsultationStep::Ended),
    ];
    let record =
        |(with, step)| What::Consultation { contact, queue: queue(), agent: agent(), with, step };
    keep(samples, "consultation", steps.map(record));
}

// Goal: what the return of a caller to their carrier writes is read and written as it always was.
#[test]
fn returns_keep_their_encoding() {
    let samples = &mut Samples::read("returns-1.hex");
    let (attempt, until) = (Ordinal(79), ClusterTime(9));
    let news =
        [ReturnNews::Accepted, ReturnNews::Refused, ReturnNews::Failed, ReturnNews::Succeeded];
    let command = |news| {
        let fact = ReturnReport { attempt, news };
        Command::LegReturns(LegFact { leg: LEG, epoch: LegEpoch(2), fact })
    };
    keep(samples, "command", news.map(command));
    keep(samples, "refusal", [Refusal::CarrierTransfers, Refusal::NoRedirect]);
    let row = |step| {
        let number = CallerNumber::new("+4930123456");
        let stage = Stage::Returning(Return { attempt, number, step, until });
        Conversation { contact: CONTACT, tenant: TENANT, stage, done: LastRequests::default() }
    };
    keep(
        samples,
        "conversation",
        [ReturnStep::Redirect, ReturnStep::Refer, ReturnStep::Accepted].map(row),
    );
}
