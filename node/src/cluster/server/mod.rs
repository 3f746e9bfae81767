//! Puts the other parts together: opens the data directory, founds or joins a cluster, starts the tasks, and answers
//! on the cluster port.

mod joining;
mod later;
pub(crate) mod leg_owners;
mod member;
mod peer_service;
mod raft_service;
mod records;
pub(crate) mod refound;
mod reserved;

pub use self::{later::Later, member::NO_MEMBER, refound::refound};
pub use self::{member::Membership, peer_service::PeerService, raft_service::RaftService};
