//! This node's current registration. Each registration has a new epoch, which ends when the node stops or is declared lost.

use tandem_cluster::ids::{Epoch, LegId};
use tokio::sync::watch;

/// Leg ids that come with a registration.
pub const LEG_IDS: u32 = 4_096;

/// A registration that the log accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Registration {
    /// Identifies this run of the node.
    pub epoch: Epoch,
    /// First of [`LEG_IDS`] leg ids.
    pub first_leg: LegId,
}

/// Follows this node's registration; `None` while it has none.
pub type RegistrationWatch = watch::Receiver<Option<Registration>>;
