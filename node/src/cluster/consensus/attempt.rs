//! Tracks across retries whether a command of this node may have reached a log.

use tandem_cluster::command::{Outcome, Rejection};

use super::propose_error::ProposeError;

/// How far a command has got.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// Never left this node.
    New,
    /// The first try is in flight.
    Sent,
    /// A try ended without an outcome.
    Again,
    /// A later try is in flight.
    Resent,
}

impl Stage {
    /// The stage after sending; `None` when a try is already in flight.
    pub(super) const fn sent(self) -> Option<Self> {
        match self {
            Self::New => Some(Self::Sent),
            Self::Again => Some(Self::Resent),
            Self::Sent | Self::Resent => None,
        }
    }

    /// After a try that ended without an outcome.
    pub(super) const fn lost(self, lost: Lost) -> Self {
        match (self, lost) {
            (Self::New, _) | (Self::Sent, Lost::NotDone) => Self::New,
            (Self::Sent, Lost::Unknown) | (Self::Again | Self::Resent, _) => Self::Again,
        }
    }

    /// Interprets the log's outcome. `Fenced` and `TooOld` apply only to this try: an earlier try whose reply was lost
    /// may have been applied.
    pub(super) fn heard(self, outcome: Outcome) -> Result<Outcome, ProposeError> {
        let of_this_try =
            matches!(outcome, Err(Rejection::Fenced { .. } | Rejection::TooOld { .. }));
        if self == Self::Resent && of_this_try {
            return Err(ProposeError::Unknown);
        }
        Ok(outcome)
    }
}

/// A try that ended without outcomes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lost {
    /// It reached no log.
    NotDone,
    /// It may have been carried out.
    Unknown,
}

#[cfg(test)]
mod tests {
    use tandem_cluster::ids::{Epoch, NodeId};

    use super::*;

    // Goal: after a try whose reply was lost, `Fenced` and `TooOld` leave the command's outcome unknown. Every other
    // outcome is final, and on the first try all are.
    #[test]
    fn what_a_refusal_proves() {
        let (node, epoch, current) = (NodeId(1), Epoch(2), Epoch(3));
        let fenced = || Err(Rejection::Fenced { node, epoch, current });
        let too_old = || Err(Rejection::TooOld { sequence: 4, ack_below: 5 });
        let refused = || Err(Rejection::AgentMustExist);
        let rows: [(&dyn Fn() -> Outcome, bool); 3] =
            [(&fenced, false), (&too_old, false), (&refused, true)];
        for (outcome, proves) in rows {
            let first = Stage::New.sent().expect("to be sent");
            assert_eq!(first.heard(outcome()), Ok(outcome()));
            let again = Stage::Again.sent().expect("to be sent");
            let heard = if proves { Ok(outcome()) } else { Err(ProposeError::Unknown) };
            assert_eq!(again.heard(outcome()), heard);
        }
        assert_eq!((Stage::Sent.sent(), Stage::Resent.sent()), (None, None));
    }

    // Goal: a command that reached no log is new again, so its caller can be told that nothing was done. Once a try may
    // have got through, no later try changes that.
    #[test]
    fn what_a_lost_try_leaves() {
        for (stage, lost, then) in [
            (Stage::Sent, Lost::NotDone, Stage::New),
            (Stage::Sent, Lost::Unknown, Stage::Again),
            (Stage::Resent, Lost::NotDone, Stage::Again),
            (Stage::Resent, Lost::Unknown, Stage::Again),
        ] {
            assert_eq!(stage.lost(lost), then, "{stage:?} {lost:?}");
        }
    }
}
