//! Further agents in a conversation.

use serde::{Deserialize, Serialize};

use crate::{
    ids::{AgentId, ContactId, OfferNumber, QueueId, TenantId},
    time::ClusterTime,
};

/// An agent whom a contact's agent consults or transfers to. The contact stays with its first agent until the
/// transfer completes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Colleague {
    pub contact: ContactId,
    pub tenant: TenantId,
    pub agent: AgentId,
    /// Names the colleague's leg. There is no [`Offer`](super::Offer) with this number, because the contact does
    /// not wait.
    pub offer: OfferNumber,
    /// The queue that chose them; `None`: they were asked for by name.
    pub queue: Option<QueueId>,
    /// `None` while their phone rings.
    pub answered: Option<ClusterTime>,
}

/// A colleague who has joined a call, after its agent has called one more party.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Guest(pub Colleague);
