//! What the queue must know of call flows.

use crate::{ids::TenantId, state::State};

impl State {
    /// The highest priority that a tenant's flows give a caller.
    pub(crate) fn flow_priority_max(&self, _tenant: TenantId) -> u8 {
        0
    }
}
