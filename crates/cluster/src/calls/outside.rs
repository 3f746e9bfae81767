//! What becomes of a call to an outside number, and which limits it can meet.

use serde::{Deserialize, Serialize};
use tandem_routing::{command::DeclineCause, entity::Unreached};

/// What has become of an attempt to call somebody. Appended to, never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CallResult {
    Answered,
    /// They were busy, or declined.
    Busy,
    NotAnswered,
    WrongNumber,
    /// The carrier, a node or a phone has failed, or a rule has changed while the agent's phone rang.
    Failed,
    /// The agent has hung up first, or has not answered their own phone.
    Cancelled,
}

impl CallResult {
    pub const ALL: [Self; 6] = [
        Self::Answered,
        Self::Busy,
        Self::NotAnswered,
        Self::WrongNumber,
        Self::Failed,
        Self::Cancelled,
    ];

    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Answered => "answered",
            Self::Busy => "busy",
            Self::NotAnswered => "not-answered",
            Self::WrongNumber => "wrong-number",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
        }
    }
}

impl From<Unreached> for CallResult {
    fn from(why: Unreached) -> Self {
        match why {
            Unreached::NotAnswered => Self::NotAnswered,
            Unreached::Refused | Unreached::Busy => Self::Busy,
            Unreached::Unreachable
            | Unreached::NotCalled
            | Unreached::OwnerLost
            | Unreached::Blocked => Self::Failed,
            Unreached::AgentGone => Self::Cancelled,
        }
    }
}

impl From<DeclineCause> for CallResult {
    fn from(cause: DeclineCause) -> Self {
        Unreached::from(cause).into()
    }
}

/// A limit on outside calls. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Limit {
    Calls,
    Minutes,
}

impl Limit {
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Calls => "outside-calls-max",
            Self::Minutes => "outside-minutes-max",
        }
    }
}
