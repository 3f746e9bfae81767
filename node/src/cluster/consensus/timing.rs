//! How long the log takes to decide on a command of this node.

use std::time::Instant;

use tandem_cluster::command::Command;

use super::propose_error::ProposeError;
use crate::metrics::{DECISION, UNDECIDED};

/// A command on its way.
#[derive(Debug, Clone, Copy)]
pub(super) struct Timing {
    event: &'static str,
    began: Instant,
}

impl Timing {
    pub(super) fn begin(command: &Command) -> Self {
        let event = match command.plain() {
            Command::AdmitCall(_) | Command::AdmitTrunkCall(_) | Command::AdmitKnownCall(_) => {
                "call"
            }
            Command::LegAnswered(_) => "answer",
            Command::LegEnded(_) => "hang-up",
            Command::LegPressed(_) => "key",
            Command::PutBinding(_) => "registration",
            Command::Queue(_) | Command::ApplyConfiguration(_) => "operator",
            _ => "other",
        };
        Self { event, began: Instant::now() }
    }

    pub(super) fn end(self, error: Option<&ProposeError>) {
        match error {
            None => DECISION.observe(&[self.event], self.began.elapsed().as_secs_f64()),
            Some(ProposeError::Unknown) => UNDECIDED.count(&["unknown"]),
            Some(ProposeError::Overloaded) => UNDECIDED.count(&["overloaded"]),
            Some(ProposeError::NotDone | ProposeError::NotRegistered | ProposeError::TooLarge) => {
                UNDECIDED.count(&["not-done"]);
            }
        }
    }
}
