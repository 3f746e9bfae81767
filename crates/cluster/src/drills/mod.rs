//! Drills: failover rehearsals on the running center (`docs/adr/0033-a-drills-fault-ends-by-itself.md`).
//!
//! The log says which drill runs, which node runs its present step, and which fault lasts until when. [`Runner`] and
//! [`LocalFault`] say what each node does for that, and `node/src/drills/` carries it out.

mod apply;
mod fault;
mod lines;
mod local_fault;
mod plan;
mod runner;
mod schedule;

use std::fmt;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    name::Name,
    time::{ClusterTime, Millis, UtcMillis},
};

pub use self::{
    fault::{Act, Fault, Part, Window},
    lines::{Carrier, DRILL_LINES, EncryptedTestCalls, Line, TEST_NUMBERS, TestCalls},
    local_fault::{FaultOrder, LocalFault},
    plan::{Cast, Kind, Risks, Step, Targets},
    runner::{Check, Course, Minute, RunOrder, Runner, Sight},
    schedule::DrillSchedule,
};
use crate::{
    calls::leg::Owner,
    ids::{Ordinal, TenantId},
    rows::rows,
};

/// Drills are numbered from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DrillId(pub u64);

impl fmt::Display for DrillId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// One step of one drill. Steps are counted from 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StepId {
    pub drill: DrillId,
    pub step: u8,
}

/// What a report names as having stopped a drill.
pub const EMERGENCY_CALL: &str = "an emergency call";

/// A drill that runs or has run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drill {
    pub id: DrillId,
    pub name: Name,
    /// Each has its site.
    pub steps: Vec<Step>,
    pub started_by: String,
    pub began: UtcMillis,
    pub stopped_by: Option<String>,
    /// Of the steps that are over. Only a step that has passed is followed by another.
    pub verdicts: Vec<Verdict>,
    pub progress: Progress,
}

/// How far a drill has come. Stored, so only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Progress {
    Running(Box<Turn>),
    Over { verdict: Verdict, ended: UtcMillis, report_sha256: String },
}

/// The step that runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Turn {
    /// The node that makes the test calls and judges them.
    pub runner: Owner,
    pub cast: Cast,
    pub phase: Phase,
    /// When the phase began.
    pub since: ClusterTime,
    pub fault: Option<Fault>,
    /// The site that this step has drained, until it is open again or somebody else sets its state.
    pub drained: Option<Name>,
}

/// In the order in which they come. Never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Phase {
    Check,
    Baseline,
    /// The fault is committed, and has not shown yet.
    Fault,
    Hold,
    Return,
    CheckAgain,
}

impl Phase {
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Check => "check",
            Self::Baseline => "baseline",
            Self::Fault => "fault",
            Self::Hold => "hold",
            Self::Return => "return",
            Self::CheckAgain => "check-again",
        }
    }
}

/// How a drill has gone. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    Passed,
    Failed,
    Inconclusive,
    NotStarted,
}

impl Verdict {
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::Inconclusive => "inconclusive",
            Self::NotStarted => "not-started",
        }
    }
}

/// What a step's runner has found, as JSON. It is kept as text, so that its hash stays the same in every release.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepReport {
    pub id: StepId,
    pub json: String,
}

rows! {
    Drill by DrillId: |row| (TenantId::CLUSTER, row.id), |id| id.0.to_be_bytes();
    StepReport by StepId: |row| (TenantId::CLUSTER, row.id), |id| id.drill.0.to_be_bytes().into_iter().chain([id.step]);
}

/// A change of a drill, a schedule or the test calls. Stored, so only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DrillCommand {
    Begin {
        name: Name,
        steps: Vec<Step>,
        by: String,
    },
    BeginScheduled(Name),
    /// The runner goes on. Entering [`Phase::Fault`] commits the fault, and entering [`Phase::Return`] ends it.
    Enter {
        step: StepId,
        phase: Phase,
    },
    /// A node is about to play its part in this fault, and asks how much time is left.
    Arm(Ordinal),
    /// Ends the fault of the drill that runs. Its runner then ends the step.
    Stop {
        by: String,
    },
    /// By the runner, or by anybody once the step is abandoned.
    EndStep {
        step: StepId,
        verdict: Verdict,
        report: String,
    },
    /// Empties these lines, or creates them. Their agents belong to `site`, and are not ready yet.
    OpenLines {
        site: Name,
        realm: String,
        lines: Vec<Line>,
    },
    /// Makes the agents of these lines ready.
    Staff(Vec<Name>),
    CloseLines(Vec<Name>),
    SetTestCalls(Option<TestCalls>),
    PutSchedule {
        name: Name,
        steps: Vec<Step>,
        calendar: Name,
        every: Millis,
    },
    RemoveSchedule(Name),
    SetEncryption(Option<EncryptedTestCalls>),
}

/// Why a command about drills is refused. Stored, so only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum DrillRejection {
    #[error("drill {0} is still running; wait for it, or end it with `tandem drill stop`")]
    DrillMustBeOver(DrillId),
    #[error("no drill is running; `tandem drill list` shows the past ones")]
    DrillMustRun,
    #[error("the drill has gone on without this node")]
    StepMustBeOwn,
    #[error("{0}")]
    StepMustFit(String),
    #[error("there is no schedule of drills called {0}; `tandem drill list` shows the schedules")]
    ScheduleMustExist(Name),
    #[error("the schedule {0} is not due")]
    ScheduleMustBeDue(Name),
}

impl Drill {
    /// The step that runs, or would run next.
    #[must_use]
    pub fn step_id(&self) -> StepId {
        StepId { drill: self.id, step: u8::try_from(self.verdicts.len()).unwrap_or(u8::MAX) }
    }

    #[must_use]
    pub fn step(&self) -> Option<&Step> {
        self.steps.get(self.verdicts.len())
    }
}
