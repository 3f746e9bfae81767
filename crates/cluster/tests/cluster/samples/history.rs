//! Samples of what machine version 10 has brought: figures, contact records, outcomes, erasures and schedules.

use std::fmt::Debug;

use tandem_cluster::{
    alone::Merged,
    command::{Batch, Command},
    figures::{
        NumberInterval, OpenQuarter,
        block::{self, Grain, Place, Subject},
        refusals::{RefusedCalls, SiteSums, Tally, TallyId},
    },
    history::{
        EndedContact, HistoryCommand,
        clock::FormerClock,
        erasure::Erasure,
        outcome::Outcome,
        record::{Passage, Record, Talk, Way},
    },
    ids::{ContactId, NodeId, Ordinal, SiteId},
    schedule::{Phase, Schedule, ScheduleCommand},
};
use tandem_routing::{
    command::{MembershipSpec, PlanSpec},
    entity::{AgentInterval, EndReason, QueueInterval, SiteInterval},
    name::CallerNumber,
    table::{Row, decode_row, encode_row},
    time::{ClusterTime, Millis, UtcMillis},
};

use super::{Samples, batch, hex};
use crate::common::{GROUP, Sim, TENANT, name};

const CONTACT: ContactId = ContactId { group: GROUP, ordinal: Ordinal(77) };
const TIME: ClusterTime = ClusterTime(123_456);
const UTC: UtcMillis = UtcMillis(1_800_000_000_000);

fn plan() -> PlanSpec {
    let helps = MembershipSpec { join: [name("sales")].into(), leave: [name("billing")].into() };
    PlanSpec {
        weights: [(name("lon"), 20)].into(),
        agents: [(name("amy"), helps)].into(),
        steps: 4,
        every: Millis(30_000),
    }
}

fn outcome() -> Outcome {
    Outcome {
        contact: CONTACT,
        tenant: TENANT,
        code: Some(name("sold")),
        note: "Zoë wants post".to_owned(),
    }
}

fn way() -> Way {
    let talks = vec![
        Talk { agent: Some(name("amy")), lasted: Millis(61_001) },
        Talk { agent: None, lasted: Millis(5) },
    ];
    Way { queues: vec![name("sales"), name("billing")], talks }
}

fn check<T: PartialEq + Debug>(
    label: &str,
    value: T,
    now: &[u8],
    read: impl Fn(&[u8]) -> Option<T>,
) {
    let kept = Samples::read("history-since-10.hex").expect(label, now);
    assert_eq!(read(&kept), Some(value), "{label} is read differently");
    assert_eq!(hex(&kept), hex(now), "{label} is written differently");
}

fn check_row<R: Row + PartialEq + Debug>(label: &str, row: R) {
    check(label, row.clone(), &encode_row(&row), |kept| decode_row(kept).ok());
}

fn check_block<T: block::Sums + Clone + Debug>(label: &str, subject: Subject, sums: T) {
    let place = Place { subject, grain: Grain::Quarter, begins: UTC, start: TIME };
    let (key, value) = place
        .blocks(GROUP, TIME, [(TENANT, "one", sums.clone()), (TENANT, "idle", T::default())])
        .remove(0);
    check(&format!("{label}_key"), UTC, &key, |kept| Place::begins_of(GROUP, kept));
    check(label, vec![("one".to_owned(), sums)], &value, |kept| {
        let mut found = Vec::new();
        block::read(
            kept,
            |_, _| true,
            |_, name, sums: &T| found.push((name.to_owned(), sums.clone())),
        )
        .ok()?;
        Some(found)
    });
    tandem_seed::survives_damage(&value, |bytes| {
        block::read(bytes, |_, _| true, |_, _, _: &T| {}).is_ok()
    });
}

// Goal: the reports of an erasure's two rounds are read and written as they always were, and wait for their version.
#[test]
fn the_reports_of_an_erasure_keep_their_encoding() {
    let merged = Merged {
        stint: Ordinal(1),
        facts: 2,
        contacts: 3,
        tries: 4,
        known_below: Ordinal(5),
        began: ClusterTime(6),
        at: ClusterTime(7),
    };
    let reports: [Command; 2] = [
        HistoryCommand::ReportForgotten(Ordinal(9)).into(),
        HistoryCommand::ReportErasedAfter { erasure: Ordinal(9), merges: vec![merged] }.into(),
    ];
    assert!(reports.iter().all(|report| report.since() == 30));
    let mut samples = Samples::read("erasure-since-30.hex");
    super::conversations::keep(&mut samples, "command", reports);
}

// Goal: these commands, rows and rows of the history are read and written as they always were.
#[test]
fn the_history_keeps_its_encoding() {
    let (nights, spellings) = (name("nights"), vec![CallerNumber::new("+442079460089")]);
    let commands: [(_, Command); 7] = [
        (
            "set_outcome",
            HistoryCommand::SetOutcome { outcome: outcome(), ended: Some(TIME) }.into(),
        ),
        (
            "erase_caller",
            HistoryCommand::EraseCaller { tenant: TENANT, spellings: spellings.clone() }.into(),
        ),
        ("report_erased", HistoryCommand::ReportErased(Ordinal(9)).into()),
        (
            "put_schedule",
            ScheduleCommand::Put {
                name: nights.clone(),
                tenant: TENANT,
                calendar: name("dark"),
                plan: plan(),
            }
            .into(),
        ),
        ("remove_schedule", ScheduleCommand::Remove(nights.clone()).into()),
        ("turn", ScheduleCommand::Turn { name: nights.clone(), from: Phase::Waiting }.into()),
        (
            "set_obstacle",
            ScheduleCommand::SetObstacle { name: nights.clone(), obstacle: Some("why".into()) }
                .into(),
        ),
    ];
    for (label, command) in commands {
        assert_eq!(command.since(), tandem_routing::versions::FLOOR);
        let batch = batch(command);
        check(label, batch.clone(), &batch.encode().unwrap(), |kept| Batch::decode(kept).ok());
    }

    let sums = QueueInterval {
        offered: 300,
        answered: 2,
        wait_max: Millis(70_000),
        hold: Millis(9),
        ..<_>::default()
    };
    check_row(
        "open_quarter",
        OpenQuarter { start: TIME, begins: UTC, backlog: Some((ClusterTime(1), TIME)) },
    );
    check_row("number_interval", NumberInterval { number: name("8000"), sums: sums.clone() });
    check_row("former_clock", FormerClock { until: TIME, said: UTC });
    check_row("passage", Passage { contact: CONTACT, tenant: TENANT, way: way() });
    check_row(
        "erasure",
        Erasure {
            id: Ordinal(9),
            tenant: TENANT,
            spellings,
            asked: TIME,
            done_at: [NodeId(2)].into(),
        },
    );
    let phase = Phase::Applied(Some(Ordinal(5)));
    check_row(
        "schedule",
        Schedule {
            name: nights,
            tenant: TENANT,
            calendar: name("dark"),
            plan: plan(),
            phase,
            obstacle: None,
        },
    );

    check_block("queues", Subject::Queue, sums);
    check_block(
        "sites",
        Subject::Site,
        SiteInterval { answered: 3, not_ready: Millis(900_000), ..<_>::default() },
    );
    check_block(
        "agents",
        Subject::Agent,
        AgentInterval { missed: 1, not_ready: Millis(900_000), ..<_>::default() },
    );
    check("outcome", (TIME, outcome()), &outcome().stored(TIME), Outcome::read);

    let mut sim = Sim::center();
    sim.call(1);
    let contact = sim.machine.queue().contacts().iter().next().unwrap().clone();
    let record = Some(Record {
        began: UTC,
        ended: UtcMillis(UTC.0 + 1),
        is_erased: true,
        site: Some(name("lon")),
        way: way(),
        outgoing: None,
        teams: <_>::default(),
    });
    let ended = EndedContact { contact, reason: EndReason::CallerHungUp, ended: TIME, record };
    let kept = Samples::read("history-since-10.hex")
        .expect("ended_contact", &ended.stored(GROUP).value.unwrap());
    let read = EndedContact::read(&kept).unwrap();
    assert_eq!(
        (&read.record, read.ended, read.contact.called.as_str()),
        (&ended.record, TIME, "100")
    );
    assert_eq!(read.stored(GROUP).value, Some(kept));
}

// Goal: the same for refused calls, which machine version 19 has brought. A site's block from before has none.
#[test]
fn refusals_keep_their_encoding() {
    let tally = Tally { id: TallyId(1 << 60), quarter: UTC, calls: 300 };
    let command = Command::from(HistoryCommand::ReportRefused(vec![tally]));
    assert_eq!(command.since(), tandem_routing::versions::FLOOR);
    let batch = batch(command);
    let bytes = batch.encode().unwrap();
    check("report_refused_since_19", batch, &bytes, |kept| Batch::decode(kept).ok());
    let row = RefusedCalls { tally, node: NodeId(2), site: SiteId(3), reported: TIME };
    check_row("refused_calls_since_19", row);
    check_block("refused_since_19", Subject::Site, SiteSums { refused: 300, ..<_>::default() });

    // Entries are packed by eight bytes, so every length is tried.
    for bytes in 0..9 {
        let staff = SiteInterval { not_ready: Millis(1 << (7 * bytes)), ..<_>::default() };
        let place = Place::first(Subject::Site, Grain::Quarter, UTC);
        let (_, old) = place.blocks(GROUP, TIME, [(TENANT, "lon", staff.clone())]).remove(0);
        let mut found = None;
        block::read(&old, |_, _| true, |_, _, sums: &SiteSums| found = Some(sums.clone())).unwrap();
        assert_eq!(found, Some(SiteSums { staff, refused: 0 }));
    }
}
