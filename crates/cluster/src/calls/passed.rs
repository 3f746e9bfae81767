//! SIP headers that pass from one leg of a contact to its others. The legs may have different owners, so the headers go
//! through the log. They stay until the contact's last leg has ended.

use std::fmt::{self, Debug};

use serde::{Deserialize, Serialize};
use tandem_routing::{
    entity::contact_bytes,
    row_map::Ordered,
    table::{Row, TableTag},
};

use super::leg::{EndCause, Leg, LegPhase, LegRole, Owner};
use crate::{
    command::{LegFact, Outcome, Rejection, Reply},
    ids::{ContactId, LegId, TenantId},
    limits::{PASSED_BYTES_MAX, PASSED_HEADERS_MAX},
    machine::Machine,
};

/// The headers that pass. Appended to, never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PassedName {
    Privacy,
    SessionId,
    AssertedIdentity,
    UserToUser,
    Diversion,
    HistoryInfo,
    MaxForwards,
}

/// One header line. Its value is personal data.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PassedHeader {
    pub name: PassedName,
    pub value: String,
}

impl Debug for PassedHeader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}({} bytes)", self.name, self.value.len())
    }
}

/// The message that headers came in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PassedIn {
    /// The 2xx to our INVITE.
    Answer,
    Bye,
}

/// Headers that a leg's peer sent for the contact's other legs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Passes {
    pub message: PassedIn,
    pub headers: Vec<PassedHeader>,
}

/// The headers of one contact.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Passed {
    pub contact: ContactId,
    pub tenant: TenantId,
    /// The headers of the caller's INVITE.
    pub invite: Vec<PassedHeader>,
    /// The headers of the latest answer, and the leg that it came on.
    pub answer: Option<(LegId, Vec<PassedHeader>)>,
    /// From the BYE of the leg that ended last.
    pub bye: Option<(LegId, Vec<PassedHeader>)>,
}

impl Row for Passed {
    type Key = ContactId;
    type RowMap<V: Clone + Debug> = Ordered<ContactId, V>;
    const TABLE: TableTag = TableTag::Passed;
    const VERSION: u8 = 1;

    fn key(&self) -> ContactId {
        self.contact
    }
    fn tenant(&self) -> TenantId {
        self.tenant
    }
    fn write_key(id: &ContactId, to: &mut Vec<u8>) {
        to.extend_from_slice(&contact_bytes(*id));
    }
}

impl Passed {
    pub(crate) fn of_invite(leg: &Leg, invite: Vec<PassedHeader>) -> Self {
        Self { contact: leg.contact, tenant: leg.tenant, invite, answer: None, bye: None }
    }
}

impl Machine {
    /// Headers of all contacts that have any.
    pub fn passed(&self) -> impl Iterator<Item = &Passed> {
        self.passed.iter()
    }

    pub(crate) fn pass_headers(&mut self, proposer: Owner, fact: &LegFact<Passes>) -> Outcome {
        check_passed(&fact.fact.headers)?;
        let leg = self.owned(proposer, fact)?;
        let known = self.passed.get(&leg.contact).cloned();
        let mut row = known.unwrap_or_else(|| Passed::of_invite(leg, Vec::new()));
        let said = Some((leg.id, fact.fact.headers.clone()));
        match fact.fact.message {
            PassedIn::Answer => row.answer = said,
            PassedIn::Bye => row.bye = said,
        }
        self.passed.insert(row);
        Ok(Reply::Done)
    }

    /// The headers for our next INVITE, 2xx or BYE on this leg.
    pub(crate) fn passed_to(&self, leg: &Leg) -> Vec<PassedHeader> {
        let Some(row) = self.passed.get(&leg.contact) else { return Vec::new() };
        let is_active = |id| self.legs.get(id).is_some_and(|leg| leg.phase == LegPhase::Active);
        let is_callers = leg.role == LegRole::Caller;
        let headers = match (&leg.phase, &row.answer, &row.bye) {
            (LegPhase::Inviting, ..) if !is_callers => &row.invite,
            (LegPhase::Active, Some((by, headers)), _) if is_callers && is_active(by) => headers,
            (LegPhase::Ending { cause: EndCause::PeerHungUp, .. }, _, Some((_, headers))) => {
                headers
            }
            _ => return Vec::new(),
        };
        headers.clone()
    }

    /// Follows the removal of a leg's row.
    pub(crate) fn forget_passed(&mut self, contact: ContactId, removed: LegId) {
        let Some(row) = self.passed.get(&contact) else { return };
        if self.legs_of(contact).next().is_none() {
            self.passed.remove(&contact);
        } else if row.bye.as_ref().is_some_and(|(by, _)| *by != removed) {
            // The conversation outlived that BYE.
            self.passed.update(&contact, |row| row.bye = None);
        }
    }

    pub(crate) fn put_passed(&mut self, row: Passed) {
        self.passed.insert(row);
    }

    /// A caller who goes on under another id keeps their headers.
    pub(crate) fn move_passed(&mut self, from: ContactId, to: ContactId) {
        if let Some(row) = self.passed.remove(&from).cloned() {
            self.passed.insert(Passed { contact: to, ..row });
        }
    }
}

pub(crate) fn check_passed(headers: &[PassedHeader]) -> Result<(), Rejection> {
    let bytes: usize = headers.iter().map(|header| header.value.len()).sum();
    if bytes > PASSED_BYTES_MAX || headers.len() > PASSED_HEADERS_MAX {
        let what = "the headers to pass on are over the limits (docs/limits.md)";
        return Err(Rejection::Malformed(what.into()));
    }
    Ok(())
}
