//! Callbacks: the caller hung up after we promised to call back. The contact keeps its place in line without
//! a leg.

use serde::{Deserialize, Serialize};

use crate::{command::DeclineCause, name::CallerNumber, time::ClusterTime};

/// What was promised to a caller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Callback {
    /// Where they are called; personal data.
    pub to: CallerNumber,
    /// When they asked for it.
    pub asked: ClusterTime,
    /// Calls to them that came to nothing.
    pub tries: u8,
}

/// Why a caller was not reached who was to be called back. Appended to, never reordered: the position is the
/// encoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unreached {
    /// Their phone rang unanswered.
    NotAnswered,
    /// They refused.
    Refused,
    /// They were busy.
    Busy,
    /// The carrier could not reach them.
    Unreachable,
    /// They were not called: no node could do so.
    NotCalled,
    /// The agent was gone before they answered.
    AgentGone,
    /// The node that called them was lost. Their phone may have rung.
    OwnerLost,
    /// A filter in the network has blocked the call, and would block the next one too.
    Blocked,
}

impl Unreached {
    /// True when their phone may have rung: that is one of the calls that a queue allows.
    #[must_use]
    pub fn is_a_try(self) -> bool {
        self != Self::NotCalled
    }
}

impl From<DeclineCause> for Unreached {
    fn from(cause: DeclineCause) -> Self {
        match cause {
            DeclineCause::NotAnswered => Self::NotAnswered,
            DeclineCause::Refused => Self::Refused,
            DeclineCause::Busy => Self::Busy,
            DeclineCause::DeviceFailed => Self::Unreachable,
            DeclineCause::NodeFailed => Self::NotCalled,
        }
    }
}
