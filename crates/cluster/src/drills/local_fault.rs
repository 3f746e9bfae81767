//! Leads a node through its part in a fault. It asks the log for its deadline first, and then needs nobody to end it (G1).
//!
//! The node and the simulation both step this value. They carry out each order, and then ask for the next.

use super::{DrillCommand, Part, Window};
use crate::{
    command::Reply,
    ids::{NodeId, Ordinal},
    machine::Machine,
};

/// What the node does next.
#[derive(Debug, PartialEq, Eq)]
pub enum FaultOrder {
    /// Nothing is to be done until the log goes on.
    AwaitLog,
    /// Propose this, and call [`LocalFault::replied`] if it succeeds.
    Propose(DrillCommand),
    /// The fault begins then.
    AwaitTime { at_ms: u64 },
    /// Save the window so that it outlasts a crash, cut the connections, and act.
    Begin(Window, Part),
    /// Keep the connections cut for a moment.
    Endure,
    /// Restore the connections, and remove what was saved.
    End,
}

/// How far one process is with its part. Times are in milliseconds since the machine's boot.
#[derive(Debug)]
pub struct LocalFault {
    node: NodeId,
    /// The latest fault that it has asked about.
    played: Option<Ordinal>,
    stage: Stage,
}

#[derive(Debug, Default)]
enum Stage {
    #[default]
    Idle,
    /// The log is asked for the deadline. Without an answer, the node takes no part.
    Asking {
        fault: Ordinal,
        part: Part,
        asked_ms: u64,
    },
    /// The deadline is known, and the fault has not begun.
    Due(Window, Part),
    Begun(Window),
    /// The fault has begun, and must end whatever the replica says.
    CalledOff,
}

impl LocalFault {
    /// `saved` is the window of a fault that the process before has begun.
    #[must_use]
    pub fn new(node: NodeId, saved: Option<Window>) -> Self {
        let stage = saved.map_or(Stage::Idle, Stage::Begun);
        Self { node, played: saved.map(|window| window.fault), stage }
    }

    pub fn next(&mut self, now_ms: u64, replica: &Machine) -> FaultOrder {
        let (stage, order) = match std::mem::take(&mut self.stage) {
            Stage::Due(window, part) if !window.is_over(now_ms, replica) => {
                if now_ms < window.from_ms {
                    (Stage::Due(window, part), FaultOrder::AwaitTime { at_ms: window.from_ms })
                } else {
                    (Stage::Begun(window), FaultOrder::Begin(window, part))
                }
            }
            Stage::Begun(window) if !window.is_over(now_ms, replica) => {
                (Stage::Begun(window), FaultOrder::Endure)
            }
            Stage::Begun(_) | Stage::CalledOff => (Stage::Idle, FaultOrder::End),
            Stage::Idle | Stage::Asking { .. } | Stage::Due(..) => {
                match replica.part_of(self.node) {
                    Some((fault, part)) if self.played != Some(fault) => {
                        self.played = Some(fault);
                        let asking = Stage::Asking { fault, part, asked_ms: now_ms };
                        (asking, FaultOrder::Propose(DrillCommand::Arm(fault)))
                    }
                    Some(_) | None => (Stage::Idle, FaultOrder::AwaitLog),
                }
            }
        };
        self.stage = stage;
        order
    }

    pub fn replied(&mut self, now_ms: u64, reply: &Reply) {
        if let Stage::Asking { fault, part, asked_ms } = &self.stage
            && let Reply::FaultIsDue { begins_in, ends_in } = *reply
            && let Some(window) = Window::new(*fault, (*asked_ms, now_ms), begins_in, ends_in)
        {
            self.stage = Stage::Due(window, part.clone());
        }
    }

    /// This node has an emergency call, of which the log may not know. True when that keeps it from a fault (G2).
    pub fn spare_emergency_call(&mut self) -> bool {
        let has_fault = matches!(self.stage, Stage::Due(..) | Stage::Begun(_));
        if has_fault {
            self.call_off();
        }
        has_fault
    }

    /// Ends the present fault without the log, which a node that is cut off cannot read.
    pub fn call_off(&mut self) {
        self.stage = match self.stage {
            Stage::Begun(_) | Stage::CalledOff => Stage::CalledOff,
            Stage::Idle | Stage::Asking { .. } | Stage::Due(..) => Stage::Idle,
        };
    }
}
