//! What happened, for whoever follows the queue.

use serde::{Deserialize, Serialize};

use crate::{
    command::DeclineCause,
    entity::{Contact, EndReason, Unreached},
    ids::{AgentId, ContactId, OfferNumber, Ordinal, QueueId, SiteId},
    time::Millis,
};

/// What happened, in order: for the composition in `crates/cluster`, the history and the event
/// feed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// A contact is in the queue.
    ContactEnqueued(ContactId),
    /// A contact prefers another site now.
    ContactMoved { contact: ContactId, from: SiteId, to: SiteId },
    /// A contact left for another queue by a rule.
    ContactOverflowed { contact: ContactId, from: QueueId, to: QueueId },
    /// A contact is offered to an agent.
    OfferMade {
        /// The new offer.
        offer: OfferNumber,
        contact: ContactId,
        agent: AgentId,
    },
    /// An offer is over.
    OfferEnded { offer: OfferNumber, contact: ContactId, agent: AgentId, how: OfferEnd },
    /// A contact talks with an agent.
    ContactConnected { contact: ContactId, agent: AgentId, offer: OfferNumber },
    /// A caller is back in the line because the agent's leg was lost.
    ContactRequeued {
        contact: ContactId,
        /// The agent whose leg was lost.
        agent: AgentId,
    },
    /// The owner of a waiting contact was lost.
    ContactUnconfirmed(ContactId),
    /// Its leg answered: it may be offered again.
    ContactConfirmed(ContactId),
    /// A contact is over; its row is gone, here is what it was.
    ContactEnded {
        /// The last state of the row.
        contact: Box<Contact>,
        reason: EndReason,
    },
    /// A waiting caller is to be called back: they have no leg from here on.
    CallbackPromised(ContactId),
    /// An agent has taken a callback: its caller is to be called.
    CallbackBegun { contact: ContactId, agent: AgentId, offer: OfferNumber },
    /// The caller was not reached: the contact is back at its place for another try, or ends.
    CallbackFailed {
        contact: ContactId,
        /// The agent who had taken the callback; `None` when nobody had been rung for it.
        agent: Option<AgentId>,
        why: Unreached,
    },
    /// The caller has answered the callback.
    CallerReached(ContactId),
    /// Who was to be called back has called by themselves, and has their place with a leg of theirs.
    CallerReturned(ContactId),
    /// An agent has passed a caller on. The contact now waits in a queue or talks with a colleague.
    ContactTransferred {
        contact: ContactId,
        /// The agent who talked with the caller. `queue` and `talk` belong to that conversation.
        agent: AgentId,
        queue: QueueId,
        talk: Millis,
    },
    /// An operator has set a colleague of this contact free. The offer names their leg.
    ColleagueReleased { contact: ContactId, offer: OfferNumber },
    /// A rebalance plan went a step forward or back.
    PlanStepped(Ordinal),
    /// An agent's row changed in a way that others may want to know.
    AgentChanged(AgentId),
    /// An agent has placed a call. Its contact is in no line.
    ContactPlaced(ContactId),
    /// A placed call has not come about. The end of its contact follows.
    CallFailed { contact: ContactId, why: Unreached },
}

/// How an offer ended. Appended to, never reordered: the position is the encoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum OfferEnd {
    /// The agent took it.
    Accepted,
    /// The agent did not take it.
    Declined(DeclineCause),
    /// The log's backstop.
    Expired,
    /// The contact ended, or lost its owner.
    ContactGone,
    /// The node that made the agent's phone ring was lost.
    OwnerLost,
    /// An operator set the agent free.
    Withdrawn,
    /// Another agent, whose phone rang too, took the contact.
    AnsweredElsewhere,
}
