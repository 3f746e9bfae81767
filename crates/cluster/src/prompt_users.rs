//! What needs a prompt, so that it is not removed.

use crate::{ids::TenantId, machine::Machine};

impl Machine {
    /// Something that names this prompt, as "flow main".
    pub(crate) fn prompt_user(&self, _tenant: TenantId, _name: &str) -> Option<String> {
        None
    }
}
