//! The encodings that are on disks already: `samples/` keeps them, and they are read back for ever.
//!
//! A change that breaks one of these tests would make nodes unable to read their own logs. Append
//! variants and fields in a new version instead; `TANDEM_WRITE_SAMPLES=1` writes samples for what
//! is new, and never changes what is there.
#![expect(clippy::disallowed_methods, reason = "the samples are files; only this test reads them")]

mod access;
mod alone;
mod campaigns;
mod commands;
mod conversations;
mod drills;
mod encryption;
mod forms;
mod history;
mod identities;
mod kept;
mod lines;
mod numbers;
mod outgoing;
mod parties;
mod planning;
mod prompts;
pub(crate) mod recording;
mod records;
mod restoring;
mod storage;
mod teams;
mod trunks;
mod upgrade;
mod visits;

use std::{collections::BTreeMap, sync::Arc};

use crate::common::{GROUP, Sim, TENANT, name};
use commands::{LABELS, capacity, commands, configuration_document, label};
use kept::{Samples, hex, unhex};
use records::{RECORD_LABELS, record_label, records};
use tandem_cluster::{
    command::{
        Batch, BatchError, Command, Envelope, LegEnd, Outcome, Rejection, Reply, decode_outcome,
        encode_outcome,
    },
    configuration::{ConfigurationVersion, Made},
    feed::{FeedRow, Record},
    ids::{
        AgentId, ContactId, Epoch, LegEpoch, LegId, NodeId, OfferNumber, Ordinal, QueueId, SiteId,
        TenantId,
    },
    machine::Machine,
    node::{Duty, Node, NodeState},
};
use tandem_routing::{
    command::{
        Command as QueueCommand, DeclineCause, OfferEnd, Rejection as QueueRejection,
        Reply as QueueReply,
    },
    digest::{Digest, row_hash},
    entity::{
        Agent, AgentInterval, Callback, Channel, Choice, Contact, ContactState, Decision,
        FailedOffer, NotReadyReason, Occasion, Phone, Preferred, Rival, Tally, WorkState,
        WrittenContact, WrittenState,
    },
    ids::PhoneId,
    name::CallerNumber,
    rules::{Stage, Urgent},
    settings::{Change, Edit, Extras, IfMissing, Kind, SettingsSpec, Value},
    strategy::Strategy,
    table::{Row, TableTag, decode_row, encode_row, table_byte},
    time::{ClusterTime, Millis, UtcMillis},
};

fn batch(command: Command) -> Batch {
    let envelope = Envelope {
        node: NodeId(2),
        epoch: Epoch(3),
        sequence: 41,
        ack_below: 40,
        age: Millis(12),
        idempotency: Some("order-7".into()),
        command,
    };
    let (machine_version, time) = (1, ClusterTime(123_456));
    Batch { machine_version, group: GROUP, time, envelopes: vec![envelope] }
}

// Goal: a log entry with each command is written as it always was, and read as what it was.
#[test]
fn log_entries_keep_their_encoding() {
    let files = [
        "batch-1.hex",
        "batch-1-since-3.hex",
        "batch-1-since-5.hex",
        "batch-1-since-6.hex",
        "batch-1-since-7.hex",
    ];
    let mut seen = std::collections::BTreeSet::new();
    for command in commands() {
        let label = label(&command);
        let mut samples = Samples::with(label, &files);
        seen.insert(label);
        let batch = batch(command);
        let now = batch.encode().unwrap();
        let kept = samples.expect(label, &now);
        assert_eq!(Batch::decode(&kept), Ok(batch), "{label} is read differently");
        assert_eq!(hex(&kept), hex(&now), "{label} is written differently");
    }
    assert_eq!(seen.len(), LABELS, "each command has a sample");
}

fn outcomes() -> Vec<(&'static str, Outcome)> {
    let leg = LegId { group: GROUP, ordinal: Ordinal(1) };
    let contact = ContactId { group: GROUP, ordinal: Ordinal(2) };
    let (node, epoch) = (NodeId(1), Epoch(2));
    vec![
        ("done", Ok(Reply::Done)),
        ("registered", Ok(Reply::Registered { epoch, first_leg: leg })),
        ("leg_ids", Ok(Reply::LegIds { first: leg })),
        ("call_admitted", Ok(Reply::CallAdmitted { contact })),
        ("queue", Ok(Reply::Queue(QueueReply::Enqueued { contact, queue_len: 3 }))),
        ("answered_too_late", Ok(Reply::AnsweredTooLate)),
        ("rejected", Err(Rejection::Queue(QueueRejection::QueueMustExist(name("x"))))),
        ("fenced", Err(Rejection::Fenced { node, epoch, current: Epoch(3) })),
        ("leg_must_be_owned", Err(Rejection::LegMustBeOwned { leg, epoch: LegEpoch(1) })),
        ("bug", Err(Rejection::Bug { incident: 5 })),
        ("node_must_be_trusted", Err(Rejection::NodeMustBeTrusted { node, index: 512 })),
        ("node_must_not_be_removed", Err(Rejection::NodeMustNotBeRemoved(node))),
        ("disk_must_be_new", Err(Rejection::DiskMustBeNew(node))),
        (
            "node_must_support_version",
            Err(Rejection::NodeMustSupportVersion { node, supports: 1, in_force: 2 }),
        ),
        ("relay_name_must_be_free", Err(Rejection::RelayNameMustBeFree(name("r1")))),
        ("idempotency_key_must_fit", Err(Rejection::IdempotencyKeyMustFit)),
        ("configuration_applied", Ok(Reply::ConfigurationApplied { version: 13, changes: 2 })),
        (
            "configuration_must_be_current",
            Err(Rejection::ConfigurationMustBeCurrent { base: 12, current: 13 }),
        ),
        (
            "configuration_change_refused",
            Err(Rejection::ConfigurationChangeRefused {
                change: 3,
                rejection: QueueRejection::QueueMustExist(name("x")),
            }),
        ),
    ]
}

/// Those that machine version 3 has brought.
fn outcomes_since_3() -> Vec<(&'static str, Outcome)> {
    vec![("rows_must_be_converted", Err(Rejection::RowsMustBeConverted { to: 4, in_force: 3 }))]
}

/// Those that machine version 5 has brought.
fn outcomes_since_5() -> Vec<(&'static str, Outcome)> {
    let (what, new, existing) = ("queue".to_owned(), name("Sales"), name("sales"));
    vec![
        (
            "settings_must_fit",
            Err(Rejection::Queue(QueueRejection::SettingsMustFit {
                kind: Kind::Agent,
                name: name("amy"),
            })),
        ),
        (
            "name_must_differ",
            Err(Rejection::Queue(QueueRejection::NameMustDiffer { what, new, existing })),
        ),
    ]
}

// Goal: extra settings are read and written as they always were, for each kind of thing, and a start finds them again.
#[test]
fn extras_keep_their_encoding() {
    let files = [
        "extras-1.hex",
        "extras-1-since-6.hex",
        "extras-1-since-23.hex",
        "extras-1-since-28.hex",
        "extras-1-since-29.hex",
    ];
    for kind in Kind::ALL {
        let mut samples = Samples::with(kind.word(), &files);
        let values = Arc::new([("display_name".to_owned(), "Sales Ö".into())].into());
        let row = Extras { owner: kind.owner(TENANT), kind, name: name("sales"), values };
        let now = encode_row(&row);
        let kept = samples.expect(kind.word(), &now);
        assert_eq!(decode_row::<Extras>(&kept), Ok(row), "{kind:?} is read differently");
        assert_eq!(hex(&kept), hex(&now), "{kind:?} is written differently");
    }
    let mut sim = Sim::center();
    let changes = vec![Change { key: "display_name".into(), edit: Edit::Set("Amy Ö".into()) }];
    let spec = SettingsSpec {
        kind: Kind::Agent,
        name: name("amy"),
        changes,
        if_missing: IfMissing::Refuse,
    };
    sim.queue(QueueCommand::ChangeSettings { tenant: TENANT, spec: Box::new(spec) }).unwrap();
    let loaded = Machine::load(GROUP, sim.machine.stored_rows().map(Ok::<_, ()>)).unwrap();
    assert_eq!(loaded.digest(), sim.machine.digest());
    assert_eq!(
        loaded.queue().extras_of(Kind::Agent, TENANT, &name("amy"))["display_name"],
        "Amy Ö".into()
    );
}

// Goal: remembered outcomes, which answer retries after an upgrade, keep their encoding.
#[test]
fn outcomes_keep_their_encoding() {
    let files = [
        ("outcome-1.hex", outcomes()),
        ("outcome-1-since-3.hex", outcomes_since_3()),
        ("outcome-1-since-5.hex", outcomes_since_5()),
    ];
    for (file, outcomes) in files {
        let mut samples = Samples::read(file);
        for (label, outcome) in outcomes {
            let now = encode_outcome(&outcome);
            let kept = samples.expect(label, &now);
            assert_eq!(decode_outcome(&kept), Ok(outcome), "{label} is read differently");
            assert_eq!(hex(&kept), hex(&now), "{label} is written differently");
        }
    }
}

/// The name of a life's sample. Without a catch-all, so that a new one needs a sample.
fn state_label(state: NodeState) -> &'static str {
    match state {
        NodeState::Admitted => "admitted",
        NodeState::Up => "up",
        NodeState::Lost { .. } => "lost",
        NodeState::Stopped { .. } => "stopped",
        NodeState::Removed { .. } => "removed",
    }
}

// Goal: a node's row is read in each version, and written as it always was, whatever its life came to.
#[test]
fn node_rows_keep_their_encoding() {
    let sim = Sim::center();
    let row = sim.machine.nodes().iter().next().unwrap().clone();
    let since = ClusterTime(123_456);
    let states = [
        NodeState::Admitted,
        NodeState::Up,
        NodeState::Lost { since },
        NodeState::Stopped { since },
        NodeState::Removed { since },
    ];
    let drains = Duty::Draining { since };
    for (version, file, duty) in [
        (1, "node-1.hex", Duty::Serving),
        (2, "node-2.hex", Duty::Serving),
        (2, "node-2-draining.hex", drains),
    ] {
        let mut samples = Samples::read(file);
        for state in states {
            let row = Node { state, duty, supports: 1, ..row.clone() };
            let now = encode_row(&row);
            let kept = samples.expect(state_label(state), &now);
            assert_eq!(decode_row::<Node>(&kept), Ok(row), "{state:?} is read differently");
            assert_eq!(kept == now, version == Node::VERSION, "{state:?} is written differently");
        }
    }
}

/// The name of a version's sample. Without a catch-all, so that a new way to make one needs a sample.
fn made_label(made: &Made) -> &'static str {
    match made {
        Made::Singly { .. } => "singly",
        Made::Whole { .. } => "whole",
        Made::Found => "found",
    }
}

// Goal: a version of the configuration is read and written as it always was, however it was made.
#[test]
fn versions_of_the_configuration_keep_their_encoding() {
    let mut samples = Samples::read("configuration-1.hex");
    let singly = Made::Singly { latest: vec!["queue sales".into(), "agent amy removed".into()] };
    let whole = Made::Whole {
        author: "ann".into(),
        comment: "the summer's hours".into(),
        summary: "1 queue".into(),
        restores: Some(7),
    };
    for made in [singly, whole, Made::Found] {
        let label = made_label(&made);
        let row = ConfigurationVersion {
            first: 12,
            last: 15,
            tenant: TENANT,
            at: ClusterTime(123_456),
            document: (label != "singly").then(configuration_document),
            made,
        };
        let now = encode_row(&row);
        let kept = samples.expect(label, &now);
        assert_eq!(
            decode_row::<ConfigurationVersion>(&kept),
            Ok(row),
            "{label} is read differently"
        );
        assert_eq!(hex(&kept), hex(&now), "{label} is written differently");
    }
}

/// The name of a contact's sample. Without a catch-all, so that a new state needs a sample.
fn contact_label(state: ContactState) -> &'static str {
    match state {
        ContactState::Queued => "queued",
        ContactState::Unconfirmed => "unconfirmed",
        ContactState::Offered { .. } => "offered",
        ContactState::Connected { .. } => "connected",
        ContactState::Resting { .. } => "resting",
        ContactState::Calling { .. } => "calling",
        ContactState::Message => "message",
    }
}

fn decision(offer: OfferNumber, agent: AgentId) -> Decision {
    let idle_since = ClusterTime(90_000);
    Decision {
        offer,
        at: ClusterTime(96_000),
        agent,
        site: SiteId(2),
        queue: QueueId(1),
        occasion: Occasion::Sweep,
        choice: Choice::PreferredSite,
        strategy: Strategy::FewestContacts,
        standing: Rival { agent, rank: 3, idle_since },
        next: Some(Rival { agent: AgentId(4), rank: 5, idle_since }),
        stage: Stage { step: 1, reserve: 2, urgent: Urgent::Yes },
        queue_len: 7,
    }
}

/// A contact's row as it is read from version 1, which knew no timed rules.
fn contact_of_version_1(row: &Contact) -> Contact {
    Contact {
        stage: Stage::default(),
        stage_at: None,
        placed: None,
        preferred: None,
        decision: None,
        entered: row.admitted,
        visited: Vec::new(),
        failed_offers: Vec::new(),
        came_as: 0,
        also: Vec::new(),
        via: None,
        talked: Millis(0),
        on_hold: None,
        callback: None,
        ..row.clone()
    }
}

// Goal: a contact's row is read and written as it always was, whatever its state, with everything that
// it may remember; one of version 1 is read too.
#[test]
fn contact_rows_keep_their_encoding() {
    let (mut samples, first) = (Samples::read("contact-2.hex"), Samples::read("contact-1.hex"));
    let mut sim = Sim::center();
    sim.call(1);
    let row = sim.machine.queue().contacts().iter().next().unwrap().clone();
    let (agent, offer, since) = (AgentId(2), OfferNumber(3), ClusterTime(123_456));
    let states = [
        ContactState::Queued,
        ContactState::Unconfirmed,
        ContactState::Offered { offer, agent },
        ContactState::Connected { agent, offer, since },
        ContactState::Resting { until: since },
        ContactState::Calling { agent, offer, until: since },
    ];
    for state in states {
        let held = state == ContactState::Unconfirmed;
        let called = matches!(state, ContactState::Resting { .. } | ContactState::Calling { .. });
        let row = Contact {
            state,
            widen_at: Some(ClusterTime(1_000)),
            wait_until: Some(ClusterTime(60_000)),
            hold_until: held.then_some(ClusterTime(124_456)),
            left_by: held.then_some(agent),
            last_offer: Some((offer, agent)),
            stage: Stage { step: 1, reserve: 2, urgent: Urgent::Yes },
            stage_at: Some(ClusterTime(99_000)),
            placed: held.then_some(-5),
            preferred: held.then_some(Preferred { agent, until: ClusterTime(98_000) }),
            visited: vec![QueueId(9)],
            talked: Millis(96_000),
            on_hold: Some(ClusterTime(140_000)),
            callback: called.then(|| {
                let to = CallerNumber::new("+447700900124");
                Box::new(Callback { to, asked: ClusterTime(95_000), tries: 1 })
            }),
            decision: Some(Arc::new(decision(offer, agent))),
            failed_offers: vec![FailedOffer {
                offer,
                agent,
                at: ClusterTime(97_000),
                how: OfferEnd::Declined(DeclineCause::Busy),
            }],
            ..row.clone()
        };
        if let Some(old) = first.kept.get(contact_label(state)) {
            let old = decode_row::<Contact>(old);
            assert_eq!(old, Ok(contact_of_version_1(&row)), "{state:?}, version 1");
        }
        let now = tandem_routing::table::encode_row_under(&row, 29);
        let kept = samples.expect(contact_label(state), &now);
        assert_eq!(decode_row::<Contact>(&kept), Ok(row), "{state:?} is read differently");
        assert_eq!(hex(&kept), hex(&now), "{state:?} is written differently");
    }
}

/// The name of a work state's sample. Without a catch-all, so that a new state or reason needs a sample.
fn work_label(work: &WorkState) -> &'static str {
    let reason = |reason: &NotReadyReason| match reason {
        NotReadyReason::Unspecified => "not_ready.unspecified",
        NotReadyReason::Code(_) => "not_ready.code",
        NotReadyReason::Rona => "not_ready.rona",
        NotReadyReason::Declined => "not_ready.declined",
        NotReadyReason::DeviceBusy => "not_ready.device_busy",
        NotReadyReason::DeviceFailed => "not_ready.device_failed",
        NotReadyReason::NodeFailed => "not_ready.node_failed",
    };
    match work {
        WorkState::NotReady(why) => reason(why),
        WorkState::Ready => "ready",
        WorkState::Offered(_) => "offered",
        WorkState::Busy(_) => "busy",
        WorkState::WrapUp(_) => "wrap_up",
        WorkState::Paused { .. } => "paused",
        WorkState::Asked => "asked",
        WorkState::Serving => "serving",
    }
}

/// An agent's row as it is read from version 1, which knew neither tallies nor tiers.
fn of_version_1(row: &Agent) -> Agent {
    Agent {
        tally: Tally::default(),
        turn: Ordinal::default(),
        asked: BTreeMap::new(),
        tiers: Arc::default(),
        reserves: Arc::default(),
        attributes: Arc::default(),
        after: None,
        counted: AgentInterval::default(),
        missed_until: None,
        ..row.clone()
    }
}

// Goal: an agent's row is read and written as it always was, whatever they do and why; one of version 1
// is read too.
#[test]
fn agent_rows_keep_their_encoding() {
    let (mut samples, first) = (Samples::read("agent-2.hex"), Samples::read("agent-1.hex"));
    let sim = Sim::center();
    let row = sim.machine.queue().agents().iter().next().unwrap().clone();
    let (contact, until) = (ContactId { group: GROUP, ordinal: Ordinal(77) }, ClusterTime(123_456));
    let reasons = [
        NotReadyReason::Unspecified,
        NotReadyReason::Code(name("break")),
        NotReadyReason::Rona,
        NotReadyReason::Declined,
        NotReadyReason::DeviceBusy,
        NotReadyReason::DeviceFailed,
        NotReadyReason::NodeFailed,
    ];
    let not_ready = reasons.map(WorkState::NotReady);
    let others = [
        WorkState::Ready,
        WorkState::Offered(OfferNumber(9)),
        WorkState::Busy(contact),
        WorkState::WrapUp(until),
        WorkState::Paused { why: NotReadyReason::NodeFailed, until },
        WorkState::Asked,
        WorkState::Serving,
    ];
    for work in not_ready.into_iter().chain(others) {
        let label = work_label(&work);
        let row = Agent { work, missed_until: Some(until), ..row.clone() };
        if let Some(old) = first.kept.get(label) {
            assert_eq!(decode_row::<Agent>(old), Ok(of_version_1(&row)), "{label}, version 1");
        }
        let state = WrittenState::Offered(OfferNumber(9));
        let hand = vec![
            WrittenContact { contact, channel: Channel::Chat, state },
            WrittenContact { contact, channel: Channel::Email, state: WrittenState::Taken },
        ];
        let row = Agent { capacity: capacity(), hand, ..row };
        let now = encode_row(&row);
        let kept = samples.expect(label, &now);
        assert_eq!(decode_row::<Agent>(&kept), Ok(row), "{label} is read differently");
        assert_eq!(hex(&kept), hex(&now), "{label} is written differently");
    }
}

// Goal: each kind of record, which stands in histories for as long as they are kept, is written and read as
// it always was; so is a row with its head.
#[test]
fn records_keep_their_encoding() {
    let mut samples = Samples::read("feed-1.hex");
    let mut seen = std::collections::BTreeSet::new();
    for what in records() {
        let label = record_label(&what);
        seen.insert(label);
        let record = Record { tenant: TenantId(7), tenant_name: Some(name("acme")), what };
        let now = postcard::to_allocvec(&record).unwrap();
        let kept = samples.expect(label, &now);
        let read = postcard::from_bytes::<Record>(&kept);
        assert_eq!(read, Ok(record), "{label} is read differently");
        assert_eq!(hex(&kept), hex(&now), "{label} is written differently");
    }
    assert_eq!(seen.len(), RECORD_LABELS, "each record has a sample");
    let mut sim = Sim::center();
    sim.queue(QueueCommand::AnchorWall { utc: UtcMillis(1_800_000_000_000) }).unwrap();
    sim.call(1);
    let (key, value) = sim.feed.pop_last().unwrap();
    let kept = samples.expect("row", &value);
    assert_eq!(hex(&kept), hex(&value), "a row is written differently");
    assert!(FeedRow::read(GROUP, &key, &kept).is_some());
}

/// A center with calls, as programs of the previous release write it.
fn full_center() -> Machine {
    let mut sim = Sim::of_programs(29);
    let credential = commands()
        .into_iter()
        .find(|command| matches!(command, Command::PutCredential { .. }))
        .unwrap();
    sim.propose(1, credential).unwrap();
    let (talking, waiting) = (sim.call(1), sim.call(2));
    sim.answer("amy").unwrap();
    for _ in 0..3 {
        sim.call(3);
    }
    let mut keyed = sim.envelope(2, Command::ReserveLegIds { count: 1 });
    keyed.idempotency = Some("order-7".into());
    sim.apply(vec![keyed]);
    sim.propose(1, Command::ReportDigest { index: 512, digest: Digest(1) }).unwrap();
    let gone = Command::LegEnded(sim.fact(waiting, LegEnd::PeerGone));
    sim.propose(2, gone).unwrap();
    assert!(sim.machine.legs().contains(&talking));
    sim.machine
}

/// The digest that whoever wrote these rows had.
fn digest_of<'a>(rows: impl IntoIterator<Item = (&'a Vec<u8>, &'a Vec<u8>)>) -> Digest {
    let mut digest = Digest::default();
    rows.into_iter().for_each(|(key, value)| digest.add(row_hash(key, value)));
    digest
}

// Goal: the rows of the floor are written as the previous release writes them, so nodes of the two agree.
#[test]
fn rows_keep_their_encoding() {
    let mut samples = Samples::read("row-29.hex");
    let machine = full_center();
    let mut kept = Vec::new();
    for (key, value) in machine.stored_rows() {
        kept.push((key.clone(), samples.expect(&hex(&key), &value)));
    }
    assert_eq!(kept.len(), samples.kept.len(), "no row of the samples is written any more");
    let loaded = Machine::load(GROUP, kept.iter().cloned().map(Ok::<_, ()>)).unwrap();
    assert_eq!(loaded, machine, "the rows are read differently");
    assert_eq!(loaded.digest(), digest_of(kept.iter().map(|(key, value)| (key, value))));
    let again: Vec<_> = loaded.stored_rows().collect();
    assert_eq!(again, kept, "the rows are written differently");
}

// Goal: the row that says how far a conversion is keeps its encoding: a node may start half way.
#[test]
fn a_conversion_keeps_its_place() {
    let mut samples = Samples::read("conversion-1-since-30.hex");
    let mut sim = crate::conversion::many_campaigns();
    sim.propose(1, Command::RaiseMachineVersion { to: 30 }).unwrap();
    let is_place = |key: &[u8]| table_byte(key) == Some(TableTag::Conversion as u8);
    let (key, place) = sim.machine.stored_rows().find(|(key, _)| is_place(key)).unwrap();
    let kept = samples.expect("campaigns", &place);
    assert_eq!(hex(&kept), hex(&place), "it is written differently");
    for kept in [kept, Samples::read("conversion-1.hex").kept["nodes"].clone()] {
        let loaded = Machine::load(GROUP, [Ok::<_, ()>((key.clone(), kept))].into_iter()).unwrap();
        assert!(loaded.is_converting());
    }
}

// Goal: rows from below the floor are loaded with the digest of those who wrote them, and are lifted to the same center.
#[test]
fn older_rows_are_lifted() {
    let machine = full_center();
    let agents =
        |machine: &Machine| machine.queue().agents().iter().map(of_version_1).collect::<Vec<_>>();
    let rows = |machine: &Machine, table: TableTag| {
        let rows = machine.stored_rows().filter(|(key, _)| table_byte(key) == Some(table as u8));
        rows.collect::<Vec<_>>()
    };
    for file in ["row-1.hex", "row-2.hex", "row-3.hex"] {
        let kept = Samples::read(file).kept;
        let kept: BTreeMap<_, _> =
            kept.into_iter().map(|(key, value)| (unhex(&key), value)).collect();
        let mut loaded = Machine::load(GROUP, kept.clone().into_iter().map(Ok::<_, ()>)).unwrap();
        assert_eq!(loaded.digest(), digest_of(&kept), "{file}");
        loaded.lift().unwrap();
        assert_eq!(agents(&loaded), agents(&machine), "{file}");
        for table in [TableTag::Header, TableTag::Queue, TableTag::Leg, TableTag::Reply] {
            assert!(!rows(&machine, table).is_empty());
            assert_eq!(rows(&loaded, table), rows(&machine, table), "{table:?} of {file}");
        }
        let lifted: BTreeMap<_, _> = loaded.stored_rows().collect();
        assert!(kept.keys().all(|key| lifted.contains_key(key)), "{file}");
        assert_eq!(loaded.digest(), digest_of(&lifted), "{file}");
    }
}

// Goal: what a newer program wrote is refused with its format, not taken for damage; damage is
// refused too.
#[test]
fn foreign_formats_are_refused() {
    let good = batch(Command::ExpireDue).encode().unwrap();
    let mut newer = good.clone();
    newer[0] += 1;
    assert_eq!(Batch::decode(&newer), Err(BatchError::NewerFormat { format: good[0] + 1 }));
    for damaged in [&good[..good.len() - 1], &[], &[good.as_slice(), &[0]].concat()] {
        assert!(matches!(Batch::decode(damaged), Err(BatchError::Damaged(_))), "{damaged:?}");
    }
}

// Goal: a phone's row and the refusals about phones and trunks keep their encoding, and a start finds both again.
#[test]
fn phones_and_trunks_keep_their_encoding() {
    let mut samples = Samples::read("phone-1.hex");
    let row = Phone { id: PhoneId(7), tenant: TENANT, name: name("desk"), site: SiteId(2) };
    let kept = samples.expect("row", &encode_row(&row));
    assert_eq!(hex(&kept), hex(&encode_row(&row)));
    assert_eq!(decode_row::<Phone>(&kept), Ok(row));
    let (number, agent) = ("007".to_owned(), name("amy"));
    for (label, rejection) in [
        ("trunk_must_exist", QueueRejection::TrunkMustExist(name("carrier"))),
        ("phone_must_exist", QueueRejection::PhoneMustExist(name("desk"))),
        ("user_must_be_free", QueueRejection::UserMustBeFree(name("desk"))),
        ("agent_number_must_be_free", QueueRejection::AgentNumberMustBeFree { number, agent }),
    ] {
        let now = encode_outcome(&Err(Rejection::Queue(rejection)));
        assert_eq!(hex(&samples.expect(label, &now)), hex(&now), "{label} is written differently");
    }
    let mut sim = Sim::center();
    let site = sim.machine.queue().sites().iter().next().unwrap().name.as_str().into();
    let hosts = Value::List(vec!["192.0.2.1".into()]);
    for (kind, key, value) in [(Kind::Phone, "site", site), (Kind::Trunk, "hosts", hosts)] {
        let changes = vec![Change { key: key.into(), edit: Edit::Set(value) }];
        let spec = SettingsSpec { kind, name: name("x"), changes, if_missing: IfMissing::Create };
        sim.queue(QueueCommand::ChangeSettings { tenant: TENANT, spec: Box::new(spec) }).unwrap();
    }
    let loaded = Machine::load(GROUP, sim.machine.stored_rows().map(Ok::<_, ()>)).unwrap();
    assert_eq!(loaded.digest(), sim.machine.digest());
    assert!(loaded.queue().phone_named(TENANT, &name("x")).is_some());
    assert!(loaded.queue().trunks().eq(sim.machine.queue().trunks()));
}
