//! Samples of what machine version 13 has brought: recordings, supervisors, and voicemail in the stores.

use std::fmt::Debug;

use serde::{Serialize, de::DeserializeOwned};
use tandem_cluster::{
    access::Proof,
    calls::{
        conversation::{AgentRequest, Refusal},
        leg::LegRole,
    },
    command::{Command, LegFact, Rejection},
    feed::What,
    ids::{AgentId, ContactId, LegEpoch, LegId, NodeId, Ordinal},
    recording::{
        About, Missed, Progress, RecordedDay, Recording, RecordingCommand, RecordingEvent, Scene,
        Stretch, Unfit, UnfitStore,
        catalog::{self, Fact, Made, Stored},
        monitoring::{
            CallMonitoring, Consent, Mode, Pause, RecordingState, Supervisor, SupervisorRequest,
        },
    },
    visits::{HeardSoFar, StoredMessage, StoredPart, VisitEvent, VisitReport, VisitState},
};
use tandem_routing::{
    name::CallerNumber,
    time::{ClusterTime, Millis, UtcMillis},
};

use super::{Samples, hex};
use crate::common::{GROUP, TENANT, name};

const FILE: &str = "recording-since-13.hex";
const CONTACT: ContactId = ContactId { group: GROUP, ordinal: Ordinal(2) };
const LEG: LegId = LegId { group: GROUP, ordinal: Ordinal(1) };

fn check<T: Serialize + DeserializeOwned + PartialEq + Debug>(label: &str, value: &T) {
    let now = postcard::to_stdvec(value).unwrap();
    let kept = Samples::read(FILE).expect(label, &now);
    assert_eq!(postcard::from_bytes::<T>(&kept).as_ref(), Ok(value), "{label} is read differently");
    assert_eq!(hex(&kept), hex(&now), "{label} is written differently");
}

pub(crate) fn made() -> Made {
    let about = About {
        contact: CONTACT,
        tenant: TENANT,
        queue: name("sales"),
        caller: CallerNumber::new("+441632960001"),
        called: name("8000"),
        began: UtcMillis(1_800_000_000_000),
        began_in_log: ClusterTime(5_000),
        keep_days: 90,
        was_told: true,
    };
    let scenes = [
        Scene::Agent(Some(name("amy"))),
        Scene::Agent(None),
        Scene::Hold,
        Scene::Queue(name("billing")),
        Scene::Outside,
        Scene::Flow,
    ];
    Made { about, length: Millis(60_000), scenes: (0..).map(Millis).zip(scenes).collect() }
}

// Goal: these commands, rows, facts and events are read and written as they always were.
#[test]
fn recordings_keep_their_encoding() {
    let (contact, tenant, epoch, stretch) =
        (CONTACT, TENANT, LegEpoch(3), Stretch { from: Millis(10), to: Millis(20) });
    let stored = Stored {
        copies: vec![NodeId(1), NodeId(3)],
        pauses: vec![stretch],
        gaps: vec![Stretch::WHOLE],
    };
    let day = RecordedDay { tenant, expires_on: 20_923, length: Millis(60_000) };
    let news = VisitEvent::Stored(StoredPart { length: Millis(500), has_voice: true });
    let asks = [
        AgentRequest::Record,
        AgentRequest::PauseRecording,
        AgentRequest::ResumeRecording,
        AgentRequest::Collect(name("pay")),
        AgentRequest::AskForHelp,
    ];
    let mut commands: Vec<Command> = vec![
        RecordingCommand::ReportStored(vec![(contact, stored.clone())]).into(),
        RecordingCommand::Adopt(made()).into(),
        RecordingCommand::ReportStore(Some(Unfit::Full)).into(),
        RecordingCommand::Hold { tenant, contact }.into(),
        RecordingCommand::LiftHold { tenant, contact }.into(),
        RecordingCommand::Erase { tenant, contact, stretch, frees: Some(day.clone()) }.into(),
        Command::LegPaused(LegFact { leg: LEG, epoch, fact: ClusterTime(7) }),
        Command::LegVisits(LegFact {
            leg: LEG,
            epoch,
            fact: VisitReport { so_far: HeardSoFar::default(), news },
        }),
    ];
    commands.extend(asks.map(|ask| Command::Converse { contact, ask }));
    commands.extend(SupervisorRequest::ALL.map(|ask| Command::Supervise {
        contact,
        supervisor: name("sam"),
        ask,
    }));
    assert!(commands.iter().all(|command| command.since() == tandem_routing::versions::FLOOR));
    check("commands", &commands);

    let refusals = [
        Refusal::QueueDoesNotRecord,
        Refusal::CallerHasDeclined,
        Refusal::RecordingQuotaIsUsed,
        Refusal::NoStore,
        Refusal::CallerIsAside,
        Refusal::SupervisorIsBusy(name("sam")),
        Refusal::SupervisorIsNotInTheCall(name("sam")),
        Refusal::TooManySupervisors,
        Refusal::AnotherSupervisorSpeaks,
        Refusal::AgentMayNotSupervise,
    ];
    check("refusals", &(refusals, Rejection::CallMustBeRecordable(name("sales"))));

    let Made { about, length, scenes } = made();
    let progress = Progress::Running { since: ClusterTime(9) };
    check("in_file", &About::read(&about.in_file()).unwrap());
    check(
        "recording",
        &Recording {
            about,
            before: length,
            progress,
            keepers: vec![NodeId(2)],
            is_required: true,
            scenes,
            relays: vec![(name("r1"), Millis(5))],
        },
    );
    let pause = Some(Pause { since: ClusterTime(1), until: ClusterTime(2), is_confirmed: true });
    check(
        "oversight",
        &CallMonitoring {
            contact,
            tenant,
            consent: Consent::Telling(4),
            recording: RecordingState::AwaitsNotice,
            pause,
            collects: true,
            help: Some(ClusterTime(3)),
            beep_serial: 5,
        },
    );
    check(
        "observer",
        &Supervisor { contact, leg: LEG, tenant, agent: AgentId(6), mode: Mode::Whisper },
    );
    check(
        "small_rows",
        &(
            day,
            UnfitStore { node: NodeId(2), cause: Unfit::Failing },
            StoredMessage { contact, tenant, length },
        ),
    );
    let ends = [Progress::OffTheLine, Progress::Ended { at: ClusterTime(8) }];
    let (consents, wishes) = (
        [Consent::Untold, Consent::Told, Consent::Declined],
        [RecordingState::Unwanted, RecordingState::Settled],
    );
    check(
        "states",
        &(
            ends,
            consents,
            wishes,
            VisitState::Notice,
            LegRole::Supervisor { agent: AgentId(6) },
            Proof::Phone,
        ),
    );

    let steps = [
        RecordingEvent::Begun,
        RecordingEvent::Paused,
        RecordingEvent::Resumed,
        RecordingEvent::Ready { length, gaps: Millis(1) },
        RecordingEvent::Erased,
    ];
    let missed = [Missed::Declined, Missed::Quota, Missed::NoStore].map(RecordingEvent::Missed);
    let mut events: Vec<What> =
        steps.into_iter().chain(missed).map(|event| What::Recording { contact, event }).collect();
    events.push(What::Supervision {
        contact,
        supervisor: Some(name("sam")),
        step: SupervisorRequest::TakeOver,
    });
    events.push(What::HelpAsked { contact, queue: name("sales"), agent: Some(name("amy")) });
    check("events", &events);

    for (number, fact) in (0..).zip([
        Fact::Made(made()),
        Fact::Stored(stored),
        Fact::Held,
        Fact::HoldLifted,
        Fact::Erased(stretch),
    ]) {
        let (key, value) = fact.stored(contact, Ordinal(number), ClusterTime(9));
        assert_eq!(
            (catalog::read_key(GROUP, &key), Fact::read(&value)),
            (Some((contact, Ordinal(number))), Some((ClusterTime(9), fact)))
        );
        check(&format!("fact_{number}"), &(key, value));
    }
}

// Goal: the order of the log decides between a hold and an erasure, and neither clock alone lets a recording expire.
#[test]
fn facts_are_folded_in_order() {
    let fold = |facts: Vec<Fact>| {
        let mut entry = catalog::Entry::default();
        [Fact::Made(made())].into_iter().chain(facts).for_each(|fact| entry.add(fact));
        entry
    };
    let erase = || Fact::Erased(Stretch::WHOLE);
    assert!(!fold(vec![Fact::Held, erase(), Fact::HoldLifted]).is_erased());
    assert!(fold(vec![Fact::Held, Fact::HoldLifted, erase()]).is_erased());
    let (expires, in_log) =
        (made().about.expires(made().length), ClusterTime(5_000 + 60_000 + 90 * 86_400_000));
    assert!(fold(vec![]).is_expired(in_log, expires));
    assert!(!fold(vec![]).is_due(in_log, expires), "a hold may be on its way");
    assert!(!fold(vec![Fact::Held]).is_expired(in_log, expires));
    assert!(!fold(vec![]).is_expired(ClusterTime(in_log.0 - 1), UtcMillis(u64::MAX)));
    assert!(!fold(vec![]).is_expired(ClusterTime(u64::MAX), UtcMillis(expires.0 - 1)));
}
