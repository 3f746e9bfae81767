//! Samples of what machine version 11 has brought: drills, their schedules, and test calls.

use std::fmt::Debug;

use tandem_cluster::{
    calls::leg::Owner,
    command::{Batch, Command, Outcome, Reply},
    drills::{
        Carrier, Cast, Drill, DrillCommand, DrillId, DrillRejection, DrillSchedule, Fault, Kind,
        Line, Phase, Progress, Risks, Step, StepId, StepReport, Targets, TestCalls, Turn, Verdict,
    },
    ids::{Epoch, NodeId, Ordinal},
    seal::Sealed,
};
use tandem_routing::{
    table::{Row, decode_row, encode_row},
    time::{ClusterTime, Millis, UtcMillis},
};

use super::{Samples, batch, hex};
use crate::common::name;

const STEP: StepId = StepId { drill: DrillId(300), step: 2 };
const UTC: UtcMillis = UtcMillis(1_800_000_000_000);

fn check<T: PartialEq + Debug>(
    label: &str,
    value: T,
    now: &[u8],
    read: impl Fn(&[u8]) -> Option<T>,
) {
    let kept = Samples::read("drills-since-11.hex").expect(label, now);
    assert_eq!(read(&kept), Some(value), "{label} is read differently");
    assert_eq!(hex(&kept), hex(now), "{label} is written differently");
}

fn check_row<R: Row + PartialEq + Debug>(label: &str, row: R) {
    check(label, row.clone(), &encode_row(&row), |kept| decode_row(kept).ok());
}

fn steps() -> Vec<Step> {
    let targets = Targets {
        recovery: Millis(1),
        silence: Millis(2),
        back: Millis(3),
        real_wait: Some(Millis(4)),
        backup_age: Millis(5),
    };
    let (site, other, node) = (Some(name("lon")), Some(name("par")), Some(name("lon-1")));
    let step = Step {
        kind: Kind::Observe,
        site,
        other,
        node,
        hold: Millis(30_000),
        targets,
        risks: Risks::Accepted,
    };
    Kind::ALL.map(|kind| Step { kind, ..step.clone() }).into()
}

// Goal: these commands, replies and rows are read and written as they always were.
#[test]
fn drills_keep_their_encoding() {
    let (weekly, nights, by) = (name("weekly"), name("nights"), "user ada".to_owned());
    let test_calls =
        TestCalls { carrier: Some(Carrier { trunk: name("main"), number: name("+4420") }) };
    let sealed = Sealed { key: 1, nonce: [7; 24], bytes: vec![1, 2, 3] };
    let lines = vec![Line { name: name("_test-1-0"), agents: vec![(name("a"), sealed)] }];
    for (label, command) in [
        ("begin", DrillCommand::Begin { name: weekly.clone(), steps: steps(), by: by.clone() }),
        ("begin_scheduled", DrillCommand::BeginScheduled(weekly.clone())),
        ("enter", DrillCommand::Enter { step: STEP, phase: Phase::CheckAgain }),
        ("arm", DrillCommand::Arm(Ordinal(77))),
        ("stop", DrillCommand::Stop { by: by.clone() }),
        (
            "end_step",
            DrillCommand::EndStep { step: STEP, verdict: Verdict::NotStarted, report: "{}".into() },
        ),
        ("open_lines", DrillCommand::OpenLines { site: name("lon"), realm: "realm".into(), lines }),
        ("staff", DrillCommand::Staff(vec![name("_test-1-0")])),
        ("close_lines", DrillCommand::CloseLines(vec![name("_test-1-0")])),
        ("set_test_calls", DrillCommand::SetTestCalls(Some(test_calls.clone()))),
        (
            "put_schedule",
            DrillCommand::PutSchedule {
                name: weekly.clone(),
                steps: Vec::new(),
                calendar: nights.clone(),
                every: Millis(9),
            },
        ),
        ("remove_schedule", DrillCommand::RemoveSchedule(weekly.clone())),
    ] {
        let command = Command::from(command);
        assert_eq!(command.since(), tandem_routing::versions::FLOOR);
        let batch = batch(command);
        check(label, batch.clone(), &batch.encode().unwrap(), |kept| Batch::decode(kept).ok());
    }
    let outcomes: Vec<Outcome> = vec![
        Ok(Reply::DrillBegun(STEP.drill)),
        Ok(Reply::FaultIsDue { begins_in: Millis(1), ends_in: Millis(2) }),
        Err(DrillRejection::ScheduleMustBeDue(weekly.clone()).into()),
    ];
    check("outcomes", outcomes.clone(), &postcard::to_allocvec(&outcomes).unwrap(), |kept| {
        postcard::from_bytes(kept).ok()
    });

    let turn = Turn {
        runner: Owner { node: NodeId(2), epoch: Epoch(3) },
        cast: Cast { struck: vec![NodeId(1)], cut_off: vec![NodeId(2), NodeId(3)] },
        phase: Phase::Hold,
        since: ClusterTime(5),
        fault: Some(Fault {
            id: Ordinal(77),
            from: ClusterTime(6),
            until: ClusterTime(7),
            armed: vec![NodeId(1)],
        }),
        drained: Some(name("lon")),
    };
    let drill = Drill {
        id: STEP.drill,
        name: weekly.clone(),
        steps: Vec::new(),
        started_by: by.clone(),
        began: UTC,
        stopped_by: Some(by),
        verdicts: vec![Verdict::Passed, Verdict::Failed, Verdict::Inconclusive],
        progress: Progress::Running(Box::new(turn)),
    };
    let progress =
        Progress::Over { verdict: Verdict::Failed, ended: UTC, report_sha256: "00ff".into() };
    check_row("drill_that_is_over", Drill { progress, ..drill.clone() });
    check_row("drill", drill);
    check_row("step_report", StepReport { id: STEP, json: "{}".into() });
    let (every, last) = (Millis(9), Some((STEP.drill, UTC)));
    check_row(
        "drill_schedule",
        DrillSchedule {
            name: weekly,
            steps: Vec::new(),
            calendar: nights,
            every,
            last,
            not_before: UTC,
        },
    );
    check_row("test_calls", test_calls);
}
