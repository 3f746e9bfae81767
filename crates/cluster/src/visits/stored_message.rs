//! Voicemail whose audio is in the nodes' stores of recordings. The log has only its length.
//!
//! The owner of the caller's leg writes each part to two nodes, and then reports a [`StoredPart`] in place of the
//! audio. If the first part finds no two stores, that message goes through the log.

use serde::{Deserialize, Serialize};
use tandem_routing::{entity::contact_bytes, table::Table, time::Millis};

use super::{VisitState, VoicemailDraft};
use crate::{
    ids::{ContactId, LegId, TenantId},
    machine::Machine,
    rows::rows,
};

/// A voicemail in the stores that is being spoken, or is not dealt with yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredMessage {
    pub contact: ContactId,
    pub tenant: TenantId,
    pub length: Millis,
}

rows! {
    StoredMessage by ContactId: |row| (row.tenant, row.contact), |id| contact_bytes(*id);
}

/// What the log learns of a part that two nodes have synced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredPart {
    pub length: Millis,
    pub has_voice: bool,
}

/// Where the next part of a voicemail belongs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MessagePart {
    pub contact: ContactId,
    pub from: Millis,
    /// The number of the report that is to bring it.
    pub report: u32,
    /// Until a part is committed, the message can still go through the log.
    pub is_first: bool,
}

impl Machine {
    /// `None` when the audio that this leg records goes through the log.
    #[must_use]
    pub fn next_message_part(&self, leg: LegId) -> Option<MessagePart> {
        let visit = self.visit_of(self.legs().get(&leg)?)?;
        let VisitState::Voicemail(VoicemailDraft { queue: Some(_), parts, length, .. }) =
            visit.state
        else {
            return None;
        };
        let is_stored = !self.recorded.contains(&(visit.contact, 0));
        is_stored.then_some(MessagePart {
            contact: visit.contact,
            from: length,
            report: visit.heard.reports.saturating_add(1),
            is_first: parts == 0,
        })
    }

    #[must_use]
    pub fn stored_messages(&self) -> &Table<StoredMessage> {
        &self.stored_messages
    }
}
