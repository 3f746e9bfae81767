//! Phones that are no agent's own, such as the one on a desk that three shifts share.

use serde::{Deserialize, Serialize};

use crate::{
    ids::{PhoneId, SiteId, TenantId},
    name::Name,
};

/// What identifies a phone. Its settings are extras ([`crate::settings::phone`]).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Phone {
    pub id: PhoneId,
    pub tenant: TenantId,
    pub name: Name,
    /// Follows the setting `site`.
    pub site: SiteId,
}
