//! Samples of what call flows, announcements and voicemail write.

use tandem_cluster::{
    calls::{
        leg::EndCause,
        passed::PassedName,
        phone::{Code, SpokenMessage},
    },
    command::{Command, LegFact, Rejection, Reply},
    feed::{FlowExit, Thing, What},
    ids::{ContactId, LegEpoch, LegId, Ordinal, QueueId},
    visits::{
        Announcement, Counts, EndedVisit, HeardSoFar, RecordedPart, Subject, Visit, VisitEvent,
        VisitInterval, VisitReport, VisitState, VoicemailDraft, Waiting,
    },
};
use tandem_flow::{
    play::{Audio, SoundId},
    speech::Phrase,
    trail::{Mark, Personal},
    walk::{Answer, Phase, Speech, SpeechEnd, Walk},
};
use tandem_routing::{
    command::{Command as QueueCommand, Rejection as QueueRejection},
    entity::{ContactState, EndReason},
    name::CallerNumber,
    settings::Kind,
    time::{ClusterTime, Millis},
};

use super::{Samples, conversations::keep};
use crate::common::{GROUP, TENANT, name};

const CONTACT: ContactId = ContactId { group: GROUP, ordinal: Ordinal(77) };
const LEG: LegId = LegId { group: GROUP, ordinal: Ordinal(78) };
const HEARD: HeardSoFar = HeardSoFar { reports: 1, key: 2, recorded: 3, signals_keys: true };

fn commands() -> Vec<Command> {
    let attributes = [("name".to_owned(), Personal("Ada".into()))].into();
    let news = [
        VisitEvent::Played { serial: 4 },
        VisitEvent::Key('#'),
        VisitEvent::Recorded(Audio(vec![1, 2])),
        VisitEvent::Answer {
            ask: 1,
            answer: Some(Answer { answer: Some("gold".into()), attributes }),
        },
        VisitEvent::KeysLost,
        VisitEvent::SecretsLost,
        VisitEvent::SecretIsOver,
    ];
    let report = |news| {
        Command::LegVisits(LegFact {
            leg: LEG,
            epoch: LegEpoch(2),
            fact: VisitReport { so_far: HEARD, news },
        })
    };
    let others = [
        Command::Announce { tenant: TENANT, prompt: Some(name("disruption")) },
        Command::Queue(QueueCommand::RemoveFlow { tenant: TENANT, flow: name("main") }),
    ];
    news.map(report).into_iter().chain(others).collect()
}

fn marks() -> Vec<Mark> {
    let phrases = vec![
        Phrase::Prompt("welcome".into()),
        Phrase::Place(3),
        Phrase::Wait { minutes: 5 },
        Phrase::Keys("10".into()),
        Phrase::CallbackOffer('9'),
    ];
    vec![
        Mark::Entered { flow: "main".into(), step: "menu".into() },
        Mark::Heard(phrases),
        Mark::Pressed('1'),
        Mark::Typed(Personal("1000".into())),
        Mark::TypedSecret,
        Mark::NoInput,
        Mark::WrongInput,
        Mark::Answered(Some("gold".into())),
        Mark::Failed,
        Mark::Interrupted,
        Mark::SentToQueue,
        Mark::Queued { queue: "sales".into() },
        Mark::Transferred,
        Mark::LeftMessage { queue: "messages".into(), length_ms: 9 },
        Mark::Rated(4),
        Mark::CallerHungUp,
        Mark::HungUpOn,
    ]
}

fn visit() -> Visit {
    let mut walk = Walk::default();
    (walk.flow, walk.step, walk.asks) = ("main".into(), "pin".into(), 1);
    (walk.typed, walk.secrets) = (Personal("xx".into()), vec![("card".into(), 16)]);
    (walk.known.requirement, walk.known.priority) = (Some("german".into()), Some(2));
    walk.known.attributes.insert("account".into(), Personal("1000".into()));
    Visit {
        contact: CONTACT,
        tenant: TENANT,
        leg: LEG,
        caller: CallerNumber::new("+447700900123"),
        called: name("100"),
        ingress: name("lon"),
        began: ClusterTime(5),
        state: VisitState::Flow,
        walk,
        in_flow_since: Some(ClusterTime(6)),
        serial: 7,
        speech: Some(Speech { phrases: vec![Phrase::Place(1)], end: SpeechEnd::Pause { ms: 8 } }),
        until: Some(ClusterTime(9)),
        heard: HEARD,
        may_type_secret: true,
        announcement: Some(ClusterTime(4)),
        trail: marks().into_iter().map(|mark| (Millis(1), mark)).collect(),
        continued_as: Some(CONTACT),
    }
}

// Goal: the commands, rows and events of visits are read and written as they always were.
#[test]
fn visits_keep_their_encoding() {
    let samples = &mut Samples::read("visits-1.hex");
    let (contact, tenant, at) = (CONTACT, TENANT, ClusterTime(5));
    keep(samples, "command", commands());
    keep(samples, "visit", [visit()]);
    keep(
        samples,
        "ended",
        [EndedVisit { ended: at, visit: visit(), message: Some(Audio(vec![1])) }],
    );
    let doings = [
        VisitState::Announcement,
        VisitState::Waiting(Waiting {
            queue: QueueId(1),
            announce_at: at,
            place_told: Some(2),
            rounds: 3,
        }),
        VisitState::Talking,
        VisitState::Calling { leg: LEG, ring: Millis(1) },
        VisitState::Voicemail(VoicemailDraft {
            queue: Some("m".into()),
            parts: 1,
            length: Millis(2),
            has_voice: true,
        }),
        VisitState::Rating { queue: name("sales"), agent: name("amy"), tries: 1 },
        VisitState::Goodbye,
        VisitState::Gone,
        VisitState::Message { length: Millis(2) },
    ];
    keep(samples, "doing", doings);
    use Phase::{Asking, Away, Choosing, Interrupted, Saying, Typing, TypingSecret};
    keep(samples, "phase", [Saying, Choosing, Typing, TypingSecret, Interrupted, Asking, Away]);
    keep(samples, "speech_end", [SpeechEnd::GoesOn, SpeechEnd::Record { ms: 1 }]);
    keep(samples, "part", [RecordedPart { contact, part: 1, tenant, audio: Audio(vec![2]) }]);
    let telling = Some((at, contact));
    keep(
        samples,
        "announcement",
        [Announcement { tenant, prompt: name("down"), since: at, telling }],
    );
    let subjects = [
        Subject::Step { flow: "main".into(), step: "menu".into() },
        Subject::Rating { queue: name("sales"), agent: name("amy") },
    ];
    let counts = Counts {
        entered: 1,
        hung_up: 2,
        no_input: 3,
        wrong_input: 4,
        failed: 5,
        keys: [('1', 6)].into(),
    };
    keep(
        samples,
        "interval",
        subjects.map(|subject| VisitInterval {
            start: at,
            tenant,
            subject,
            counts: counts.clone(),
        }),
    );
    let rejections = [
        Rejection::PromptMustExist { prompt: "hello".into(), user: "flow main".into() },
        Rejection::Queue(QueueRejection::FlowMustExist(name("main"))),
        Rejection::Queue(QueueRejection::MustNotBeNamed {
            named: (Kind::Queue, name("sales")),
            user: (Kind::Flow, name("main")),
        }),
    ];
    keep(samples, "rejection", rejections);
    keep(samples, "cause", [EndCause::FlowOver]);
    keep(samples, "reason", [EndReason::ExitKey]);
    use FlowExit::{CallerHungUp, HungUpOn, Queued, Transferred, Voicemail};
    let left = |how| What::FlowLeft {
        contact,
        flow: "main".into(),
        step: "menu".into(),
        how,
        lasted: Millis(1),
    };
    keep(samples, "flow_left", [Queued, Transferred, Voicemail, CallerHungUp, HungUpOn].map(left));
    let records = [
        What::FlowEntered {
            contact,
            flow: "main".into(),
            caller: CallerNumber::new("+4930"),
            called: name("100"),
        },
        What::ContactRated { contact, queue: name("sales"), agent: name("amy"), rating: 4 },
        What::AnnouncementSwitched { prompt: Some(name("down")) },
        What::Configured { thing: Thing::Flow, name: name("main") },
    ];
    keep(samples, "record", records);
}

// Goal: what machine version 8 has appended keeps its encoding.
#[test]
fn messages_keep_their_encoding() {
    let samples = &mut Samples::read("visits-1-since-8.hex");
    keep(samples, "state", [ContactState::Message]);
    let codes = [
        Code::FirstMessage,
        Code::KeepMessage(CONTACT),
        Code::SettleMessage(CONTACT),
        Code::StopListening,
    ];
    keep(samples, "code", codes);
    let message = SpokenMessage {
        contact: CONTACT,
        caller: vec![SoundId([1; 16])],
        recording: SoundId([2; 16]),
    };
    keep(samples, "reply", [Reply::Message(Box::new(message))]);
    keep(samples, "rejection", [QueueRejection::AgentMustTakeMessages(name("amy"), CONTACT)]);
    keep(samples, "passed", [PassedName::MaxForwards]);
}
