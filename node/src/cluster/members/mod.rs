//! Changes to existing members: who votes, who leads, who is drained and who is removed.

pub(crate) mod draining;
pub(crate) mod leadership;
pub(crate) mod removal;
pub(crate) mod roles;
