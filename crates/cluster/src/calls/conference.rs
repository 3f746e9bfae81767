//! Conferences: calls with more than three parties (`docs/operating/conferences.md`).
//!
//! A conversation has one third party, who is the one that its agent has called last. Those who had joined before are its
//! guests. When the third party leaves, the latest guest takes that place. So a call has guests only while it has a third
//! party, and the rules for three parties hold for five.

use serde::{Deserialize, Serialize};
use tandem_routing::{entity::contact_bytes, table::Table};

use crate::{
    ids::{ContactId, LegId, TenantId},
    machine::Machine,
    rows::rows,
};

/// The guests of a call that has some.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conference {
    pub contact: ContactId,
    pub tenant: TenantId,
    /// Their legs, in the order in which they have joined.
    pub guests: Vec<LegId>,
    pub company: Company,
}

/// With whom the guests talk while the agent and the caller are apart. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Company {
    /// The agent has stepped out to call one more party.
    Caller,
    /// The agent has put the caller on hold.
    Agent,
}

rows! {
    Conference by ContactId: |row| (row.tenant, row.contact), |id| contact_bytes(*id);
}

impl Machine {
    /// The calls that have guests.
    #[must_use]
    pub fn conferences(&self) -> &Table<Conference> {
        &self.conferences
    }

    /// The legs of a call's guests, in the order in which they have joined.
    #[must_use]
    pub fn guests_of(&self, contact: ContactId) -> &[LegId] {
        self.conferences.get(&contact).map_or(&[], |row| &row.guests)
    }

    /// `None` for a call without guests.
    #[must_use]
    pub fn company_of_guests(&self, contact: ContactId) -> Option<Company> {
        self.conferences.get(&contact).map(|row| row.company)
    }

    /// Does nothing for a call without guests.
    pub(crate) fn set_company_of_guests(&mut self, contact: ContactId, company: Company) {
        self.conferences.update(&contact, |row| row.company = company);
    }

    /// Replaces the guests of a conversation. The first ones begin in the caller's company.
    pub(crate) fn set_guests(&mut self, contact: ContactId, guests: Vec<LegId>) {
        if guests.is_empty() {
            self.conferences.remove(&contact);
            return;
        }
        let tenant = self.conversations().get(&contact).expect("guests have a conversation").tenant;
        let company = self.company_of_guests(contact).unwrap_or(Company::Caller);
        self.conferences.insert(Conference { contact, tenant, guests, company });
    }
}
