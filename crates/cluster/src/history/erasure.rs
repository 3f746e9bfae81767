//! Erases what is stored about one caller.
//!
//! Each node has its own history, and may be down for days. So an erasure stays in the state until every member has
//! reported that it has carried it out, by the steps of [`erase`](super::erase).
//!
//! Until then its own row has the number, and so have the snapshots and files of the state. So a second round follows: the
//! row forgets the number, and every member reports again when its files have forgotten it too.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tandem_flow::{speech::Phrase, trail::Mark};
use tandem_routing::{
    name::CallerNumber, table::Table, time::ClusterTime, versions::SAFE_DEFAULTS_SINCE,
};

use super::EndedContact;
use crate::{
    calls::{
        conversation::{Conversation, Stage},
        leg::Leg,
    },
    command::Rejection,
    feed::{FeedRow, What},
    ids::{ContactId, NodeId, Ordinal, TenantId},
    limits::ERASURES_MAX,
    machine::Machine,
    rows::rows,
    visits::EndedVisit,
};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Erasure {
    /// The command that asked for it.
    pub id: Ordinal,
    pub tenant: TenantId,
    /// Empty in the second round.
    pub spellings: Vec<CallerNumber>,
    /// What happens later is kept: the caller has called again.
    pub asked: ClusterTime,
    pub done_at: BTreeSet<NodeId>,
}

rows! {
    Erasure by Ordinal: |row| (row.tenant, row.id), |id| id.0.to_be_bytes();
}

/// What the members must report of an erasure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Round {
    /// The caller is gone from their history, log and files.
    Caller,
    /// The number that the erasure itself has held is gone from their files.
    OwnRow,
}

impl Erasure {
    #[must_use]
    pub const fn round(&self) -> Round {
        if self.spellings.is_empty() { Round::OwnRow } else { Round::Caller }
    }

    /// True for what this caller did before the erasure.
    #[must_use]
    pub fn is_about(&self, tenant: TenantId, caller: &CallerNumber, time: ClusterTime) -> bool {
        tenant == self.tenant && time <= self.asked && caller.is_among(&self.spellings)
    }

    /// Takes the caller out of an ended contact, and says whether it was theirs. Its times stay, for bills. `theirs` are the
    /// contacts that are known to be the caller's, whatever number they have.
    pub(super) fn clear_contact(
        &self,
        EndedContact { contact, record, .. }: &mut EndedContact,
        theirs: &BTreeSet<ContactId>,
    ) -> bool {
        let is_about = |number| self.is_about(contact.tenant, number, contact.admitted);
        let is_theirs = theirs.contains(&contact.id)
            || is_about(&contact.caller)
            || contact.callback.as_ref().is_some_and(|callback| is_about(&callback.to));
        if is_theirs {
            contact.caller = CallerNumber::default();
            record.iter_mut().for_each(|record| record.is_erased = true);
            contact.callback.iter_mut().for_each(|callback| callback.to = CallerNumber::default());
        }
        is_theirs
    }

    /// The same for a visit: their number, what they typed, what programs said of them, and their voicemail.
    pub(super) fn clear_visit(
        &self,
        EndedVisit { visit, message, .. }: &mut EndedVisit,
        theirs: &BTreeSet<ContactId>,
    ) -> bool {
        let is_theirs = theirs.contains(&visit.contact)
            || self.is_about(visit.tenant, &visit.caller, visit.began);
        if is_theirs {
            (visit.caller, visit.speech, *message) = (CallerNumber::default(), None, None);
            visit.walk.forget_caller();
            visit.trail.retain(|(_, mark)| match mark {
                Mark::Typed(_) | Mark::Pressed(_) | Mark::Answered(_) => false,
                // Digits are read back to the caller.
                Mark::Heard(phrases) => {
                    !phrases.iter().any(|phrase| matches!(phrase, Phrase::Keys(_)))
                }
                _ => true,
            });
        }
        is_theirs
    }

    /// The same for events.
    pub(super) fn clear_events(&self, row: &mut FeedRow, theirs: &BTreeSet<ContactId>) -> bool {
        let mut is_changed = false;
        for record in &mut row.records {
            if let Some((contact, caller)) = record.what.caller_mut()
                && (theirs.contains(&contact)
                    || self.is_about(record.tenant, caller, row.head.time))
            {
                (*caller, is_changed) = (CallerNumber::default(), true);
                match &mut record.what {
                    What::AnswersSaved { answers, .. } => answers.clear(),
                    What::AttemptWithReferenceEnded { reference, .. } => reference.0.clear(),
                    _ => {}
                }
            }
        }
        is_changed
    }
}

impl What {
    /// The number that an event has, and whose contact it is.
    pub fn caller_mut(&mut self) -> Option<(ContactId, &mut CallerNumber)> {
        match self {
            Self::ContactEntered { contact, caller, .. }
            | Self::ContactOverflowed { contact, caller, .. }
            | Self::ContactRequeued { contact, caller, .. }
            | Self::CallerReached { contact, caller, .. }
            | Self::CallerReturned { contact, caller, .. }
            | Self::ContactTransferred { contact, caller, .. }
            | Self::OutgoingBegun { contact, caller, .. }
            | Self::AnswersSaved { contact, caller, .. }
            | Self::AttemptWithReferenceEnded { first_contact: contact, caller, .. }
            | Self::FlowEntered { contact, caller, .. } => Some((*contact, caller)),
            _ => None,
        }
    }
}

/// The user of a `sip:` URI, or the number of a `tel:` URI.
fn number_in(uri: &str) -> Option<CallerNumber> {
    let (_scheme, rest) = uri.split_once(':')?;
    rest.split(['@', ';']).next().map(CallerNumber::new)
}

impl Machine {
    /// The erasures that some member has not carried out yet.
    #[must_use]
    pub fn erasures(&self) -> &Table<Erasure> {
        &self.erasures
    }

    /// True when a contact's caller is erased, or is about to be.
    #[must_use]
    pub fn is_erased(&self, ended: &EndedContact) -> bool {
        ended.record.as_ref().is_some_and(|record| record.is_erased)
            || self
                .erasures
                .iter()
                .any(|erasure| erasure.clear_contact(&mut ended.clone(), &BTreeSet::new()))
    }

    /// True when this caller talks with an outside party. Their contact has ended, but the call and its recording go on.
    #[must_use]
    pub fn talks_outside(&self, call: &Conversation, spellings: &[CallerNumber]) -> bool {
        if !matches!(call.stage, Stage::Outside(_)) {
            return false;
        }
        let recorded = self.recordings().get(&call.contact).map(|row| row.about.caller.clone());
        let dialog = self.callers_leg(call.contact).and_then(Leg::dialog);
        let in_dialog = dialog.and_then(|dialog| number_in(&dialog.remote_uri));
        recorded.iter().chain(&in_dialog).any(|number| number.is_among(spellings))
    }

    /// The members that have not carried an erasure out yet.
    pub fn nodes_behind<'a>(&'a self, erasure: &'a Erasure) -> impl Iterator<Item = NodeId> {
        let members = self.nodes().iter().filter(|node| node.is_member());
        members.map(|node| node.id).filter(|node| !erasure.done_at.contains(node))
    }

    /// True when the next report ends an erasure's round. The second round waits for the storages, because their
    /// unsent notes have the number too.
    #[must_use]
    pub fn is_round_over(&self, erasure: &Erasure) -> bool {
        let is_unsent = self.has_second_round()
            && self.storages().iter().any(|storage| {
                self.unsent_erasures(storage.id()).any(|unsent| unsent.id == erasure.id)
            });
        !is_unsent && self.nodes_behind(erasure).next().is_none()
    }

    fn has_second_round(&self) -> bool {
        self.header().machine_version >= SAFE_DEFAULTS_SINCE
    }

    pub(crate) fn check_pending_erasures(&self, tenant: TenantId) -> Result<(), Rejection> {
        if self.erasures.iter().filter(|row| row.tenant == tenant).count() >= ERASURES_MAX {
            let what = "erasures that a node has not carried out yet".to_owned();
            return Err(Rejection::LimitReached { what, limit: ERASURES_MAX as u64 });
        }
        Ok(())
    }

    /// Adds the row by which every member learns what to erase in its history.
    pub(crate) fn add_erasure(
        &mut self,
        tenant: TenantId,
        spellings: &[CallerNumber],
        asked: ClusterTime,
    ) {
        let (id, spellings) = (self.queue.counters().ordinal, spellings.to_vec());
        self.erasures.insert(Erasure { id, tenant, spellings, asked, done_at: BTreeSet::new() });
    }

    pub(super) fn report_erased(&mut self, node: NodeId, id: Ordinal, round: Round) {
        // A late report of the first round says nothing about the second.
        if self.has_second_round() && self.erasures.get(&id).is_some_and(|row| row.round() != round)
        {
            return;
        }
        self.erasures.update(&id, |row| row.done_at.insert(node));
        let Some(erasure) = self.erasures.get(&id).filter(|row| self.is_round_over(row)).cloned()
        else {
            return;
        };
        if round == Round::Caller && self.has_second_round() {
            self.forget_caller_of_ended_recordings(|about| {
                erasure.is_about(about.tenant, &about.caller, about.began_in_log)
            });
            self.erasures.update(&id, |row| {
                row.spellings.clear();
                row.done_at.clear();
            });
        } else {
            self.erasures.remove(&id);
        }
    }

    /// The founder of a restored cluster may have the history of another node than it was.
    pub(crate) fn repeat_erasures(&mut self) {
        for id in self.erasures.iter().map(|row| row.id).collect::<Vec<_>>() {
            self.erasures.update(&id, |row| row.done_at.clear());
        }
    }
}
