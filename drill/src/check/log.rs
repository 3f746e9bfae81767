//! What the replicated log decided about callers, in its own order.
//!
//! Phones cannot tell which of two offers was decided first, because each node sends its INVITEs when it gets to them. The
//! log can, however slow the machine is.

use serde::{Deserialize, Serialize};

/// One event of the cluster's feed that concerns a place in line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEvent {
    /// Index of the entry that caused it.
    pub index: u64,
    pub contact: String,
    pub change: Change,
}

/// What happened to a contact.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// A call from this number got a place.
    Entered {
        number: String,
    },
    Offered {
        agent: String,
    },
    /// The offer ended because its time was up.
    RangOut,
    /// The offer ended for any other reason, such as the loss of a node.
    OfferEnded,
    Connected,
    /// The agent's side was lost, and the caller is back in line.
    Requeued,
    /// The caller's node was lost. They are not offered until their phone has answered another one.
    Unconfirmed,
    Confirmed,
    Ended,
}

/// Where a contact stood at some point of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing<'a> {
    /// It could have been offered.
    Waiting,
    Unconfirmed,
    /// It was offered to this agent, or connected with them. `then` is how that offer ended, if it has.
    WithAgent {
        agent: &'a str,
        then: Option<&'a Change>,
    },
    Ended,
}

/// The contacts of a caller's number. A try that was sent on to another node can leave a second one.
pub(super) fn contacts_of<'a>(log: &'a [LogEvent], caller: &str) -> Vec<&'a str> {
    let is_own =
        |event: &&LogEvent| matches!(&event.change, Change::Entered { number } if number == caller);
    log.iter().filter(is_own).map(|event| event.contact.as_str()).collect()
}

/// Where a contact stood after the first `count` events.
pub(super) fn standing<'a>(log: &'a [LogEvent], contact: &str, count: usize) -> Standing<'a> {
    let mut own = log.iter().enumerate().filter(|(_, event)| event.contact == contact).peekable();
    let mut standing = Standing::Waiting;
    while let Some((_, event)) = own.next_if(|(nth, _)| *nth < count) {
        let then = own.peek().map(|(_, next)| &next.change);
        standing = match &event.change {
            Change::Offered { agent } => Standing::WithAgent { agent, then },
            Change::Connected => standing,
            // The feed does not say whether a caller returns unconfirmed. Such a one is confirmed next, or is gone.
            Change::Requeued if matches!(then, Some(Change::Confirmed | Change::Ended)) => {
                Standing::Unconfirmed
            }
            Change::Unconfirmed => Standing::Unconfirmed,
            Change::Entered { .. }
            | Change::RangOut
            | Change::OfferEnded
            | Change::Requeued
            | Change::Confirmed => Standing::Waiting,
            Change::Ended => Standing::Ended,
        };
    }
    standing
}
