//! A lead: one person whom a campaign is to call.

use std::fmt;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    name::CallerNumber,
    time::{ClusterTime, UtcMillis},
};

use crate::limits::{LEAD_ATTRIBUTES_MAX, LEAD_NUMBERS_MAX, LEAD_TEXT_BYTES_MAX};

// `Progress::wrong` has one bit for each number.
const _: () = assert!(LEAD_NUMBERS_MAX <= u8::BITS as usize);

/// A lead's place in its campaign, from 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct LeadId(pub u64);

/// All of it is personal data.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Lead {
    /// They are tried in turn.
    pub numbers: Vec<CallerNumber>,
    pub name: String,
    /// What the tenant's own systems call this person.
    pub reference: String,
    /// By its IANA name.
    pub zone: Option<String>,
    /// Where the person has agreed to be called; empty if that is not known.
    pub consent_source: String,
    pub consent_ends: Option<UtcMillis>,
    /// Titles and values, in the order of their columns.
    pub attributes: Vec<(String, String)>,
}

impl fmt::Debug for Lead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Lead({} numbers)", self.numbers.len())
    }
}

impl Lead {
    /// # Errors
    /// The limit that it passes, as the end of a sentence about it.
    pub fn check(&self) -> Result<(), String> {
        let attributes = self.attributes.iter().flat_map(|(title, value)| [title, value]);
        let texts = [&self.name, &self.reference, &self.consent_source]
            .into_iter()
            .chain(&self.zone)
            .chain(attributes);
        if self.numbers.is_empty() {
            Err("has no number".to_owned())
        } else if self.numbers.len() > LEAD_NUMBERS_MAX {
            Err(format!("has more than {LEAD_NUMBERS_MAX} numbers"))
        } else if self.attributes.len() > LEAD_ATTRIBUTES_MAX {
            Err(format!("has more than {LEAD_ATTRIBUTES_MAX} attributes"))
        } else if texts.map(String::len).sum::<usize>() > LEAD_TEXT_BYTES_MAX {
            Err(format!("has more than {LEAD_TEXT_BYTES_MAX} bytes of text"))
        } else {
            Ok(())
        }
    }
}

/// Some of a lead's numbers, by their places.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct NumberSet(u8);

impl NumberSet {
    pub const ALL: Self = Self(u8::MAX);

    #[must_use]
    pub const fn has(self, place: usize) -> bool {
        self.0 & (1 << place) != 0
    }

    pub const fn add(&mut self, place: usize) {
        self.0 |= 1 << place;
    }
}

/// What a lead's earlier attempts mean for the next.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Progress {
    pub tries: u8,
    /// The place of the number that is tried next.
    pub next: u8,
    /// The numbers that do not exist or are blocked. A lead who is closed during an attempt has [`NumberSet::ALL`].
    pub wrong: NumberSet,
    /// After an abandoned call, the person is called only with an agent on the line.
    pub needs_agent: bool,
}

/// Where a lead waits for a further turn. The cluster's time never goes back, so none is filed behind the leader's reading.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct RetryPlace {
    pub due: ClusterTime,
    pub lead: LeadId,
}

/// Where a lead stands whose turn has come. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Place {
    Fresh(LeadId),
    Retry(RetryPlace),
}

impl Place {
    #[must_use]
    pub const fn lead(self) -> LeadId {
        match self {
            Self::Fresh(lead) | Self::Retry(RetryPlace { lead, .. }) => lead,
        }
    }
}
