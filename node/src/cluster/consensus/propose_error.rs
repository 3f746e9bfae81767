//! Why a proposed command has no outcome, and the gRPC status for that.

use tandem_cluster::command::Outcome;
use tonic::Status;

/// Why a command has no outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// Nothing was done: no leader took it in time.
    #[error("no quorum took the command in time: nothing was done; try again, or at another site")]
    NotDone,
    /// It may or may not have been carried out.
    #[error(
        "the command was sent but its outcome is not known: look whether it was done \
         before you ask again; a program may repeat it with the same idempotency key"
    )]
    Unknown,
    /// Too many commands are pending.
    #[error("too many commands are in progress: nothing was done; try again later")]
    Overloaded,
    /// It does not fit a log entry.
    #[error(
        "the command is larger than the log takes: nothing was done; shorten its texts or lists"
    )]
    TooLarge,
    /// This node is not registered now.
    #[error("this node is not registered with the cluster now: nothing was done; try another node")]
    NotRegistered,
}

impl From<ProposeError> for Status {
    fn from(error: ProposeError) -> Self {
        let text = error.to_string();
        match error {
            ProposeError::NotDone | ProposeError::NotRegistered => Self::unavailable(text),
            ProposeError::Unknown => Self::unknown(text),
            ProposeError::TooLarge => Self::invalid_argument(text),
            ProposeError::Overloaded => Self::resource_exhausted(text),
        }
    }
}

pub(crate) fn settle(result: Result<Outcome, ProposeError>) -> Result<(), Status> {
    match result {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(rejection)) => Err(Status::failed_precondition(rejection.to_string())),
        Err(error) => Err(error.into()),
    }
}
