//! An emergency number as the target of a call, and the phone that dials it.

use serde::{Deserialize, Serialize};
use tandem_routing::name::Name;

use super::binding::PhoneTarget;
use crate::ids::TenantId;

/// An emergency number, as the proposer has read it for the agent's phone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmergencyTarget {
    /// The tenant of that phone.
    pub tenant: TenantId,
    pub kind: EmergencyKind,
    pub origin: EmergencyOrigin,
    pub number: String,
    /// The configured trunks, in their order, and the number that the place has.
    pub trunks: Vec<Name>,
    pub shown_number: Option<String>,
}

/// The phone of an emergency call, and what rescuers need to find it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmergencyOrigin {
    /// Its SIP user.
    pub phone: Name,
    /// Who was signed in at it.
    pub agent: Option<Name>,
    pub site: String,
    pub address: String,
    pub shown_number: String,
    /// Where a call to that number is sent; `None` when it is not for this phone.
    pub return_to: Option<PhoneTarget>,
}

/// What an emergency call is for. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EmergencyKind {
    Emergency,
    Test,
    /// The rescuers call back.
    Return,
}

impl EmergencyKind {
    pub const ALL: [Self; 3] = [Self::Emergency, Self::Test, Self::Return];

    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Emergency => "emergency",
            Self::Test => "test",
            Self::Return => "return",
        }
    }
}
