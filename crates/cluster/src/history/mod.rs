//! The history, whose kinds of rows [`shelves`] declares, and finished contacts as they enter it.
//!
//! Rows of the history are no part of the live state, its digest or its snapshots. Only an [`erasure`] changes them.

pub mod agenda;
pub mod callers;
pub mod clock;
pub mod erase;
pub mod erase_leads;
pub mod erasure;
pub mod gap;
pub mod outcome;
pub mod quality;
pub mod read;
pub mod record;
pub mod shelves;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    encode::append,
    entity::{Contact, ContactV1, EndReason},
    name::{CallerNumber, Name},
    table::{RowChange, Was},
    time::ClusterTime,
};

use self::{
    erasure::Round,
    outcome::Outcome,
    quality::LineQuality,
    record::{Record, Teams},
};
use crate::{
    alone::Merged,
    command::{self, Reply},
    feed::What,
    figures::refusals::Tally,
    ids::{ContactId, GroupId, NodeId, Ordinal, TenantId},
    limits::ERASED_CONTACTS_TOLD_MAX,
    machine::{Machine, history_key},
};

/// The formats of [`EndedContact`] that this program writes.
const WITHOUT_RECORD: u8 = 2;
const WITH_RECORD: u8 = 3;
const OUTGOING: u8 = 4;
const WITH_TEAMS: u8 = 5;

/// Changes of the history. Appended to, never reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum HistoryCommand {
    /// Replaces the outcome that a contact had. The proposer has checked that the contact is the tenant's.
    /// That of a contact that has `ended` expires with it.
    SetOutcome { outcome: Outcome, ended: Option<ClusterTime> },
    /// Erases what is stored about a caller, under each spelling of their number. The first is as it was asked for.
    EraseCaller { tenant: TenantId, spellings: Vec<CallerNumber> },
    /// The proposer's history no longer has what this erasure is about. From machine version 30 on, it counts only where no
    /// site has merged.
    ReportErased(Ordinal),
    /// All tallies of refused calls that the proposer does not know to be counted.
    ReportRefused(Vec<Tally>),
    /// The same as [`Self::SetOutcome`], with an event. The agent is the one who gives it, or else the contact's last.
    GiveOutcome { outcome: Outcome, ended: Option<ClusterTime>, agent: Option<Name> },
    /// The proposer has found that an erasure is about these contacts, which only a history can tell. Each gets an event.
    TellErased { contacts: Vec<(TenantId, ContactId)> },
    /// A leg has left a line, whose relay has measured this.
    ReportQuality(LineQuality),
    /// The proposer's files no longer have the number that this erasure's own row has held.
    ReportForgotten(Ordinal),
    /// The same as [`Self::ReportErased`], with how far each site's latest merge had come when the proposer erased.
    ReportErasedAfter { erasure: Ordinal, merges: Vec<Merged> },
}

impl Machine {
    pub(crate) fn history_command(
        &mut self,
        proposer: NodeId,
        command: &HistoryCommand,
    ) -> command::Outcome {
        match command {
            HistoryCommand::SetOutcome { outcome, ended } => self.set_outcome(outcome, *ended)?,
            HistoryCommand::GiveOutcome { outcome, ended, agent } => {
                self.give_outcome(outcome, *ended, agent.clone())?
            }
            HistoryCommand::TellErased { contacts } => {
                if contacts.len() > ERASED_CONTACTS_TOLD_MAX {
                    return Err(command::Rejection::Malformed(
                        "too many erased contacts at once".into(),
                    ));
                }
                for &(tenant, contact) in contacts {
                    self.tell_feed(tenant, What::ContactErased { contact });
                }
            }
            HistoryCommand::EraseCaller { tenant, spellings } => {
                self.erase_caller(*tenant, spellings)?
            }
            HistoryCommand::ReportErased(erasure) => {
                self.report_erased_after(proposer, *erasure, &[]);
            }
            HistoryCommand::ReportErasedAfter { erasure, merges } => {
                self.report_erased_after(proposer, *erasure, merges);
            }
            HistoryCommand::ReportForgotten(erasure) => {
                self.report_erased(proposer, *erasure, Round::OwnRow);
            }
            HistoryCommand::ReportRefused(report) => self.report_refused(proposer, report),
            HistoryCommand::ReportQuality(report) => self.report_quality(report),
        }
        Ok(Reply::Done)
    }

    /// A node whose report does not count stays behind, so it erases again, also after a crash.
    fn report_erased_after(&mut self, node: NodeId, erasure: Ordinal, merges: &[Merged]) {
        if agenda::is_report_current(self, merges) {
            self.report_erased(node, erasure, Round::Caller);
        }
    }
}

/// A contact that is over.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndedContact {
    /// Its row when it ended.
    pub contact: Contact,
    pub reason: EndReason,
    pub ended: ClusterTime,
    /// `None` if it ended before machine version 10. [`Machine::record_of`] then makes one.
    #[serde(skip)]
    pub record: Option<Record>,
}

impl EndedContact {
    #[must_use]
    pub fn stored(&self, group: GroupId) -> RowChange {
        let mut value = Vec::new();
        match &self.record {
            None => append(&(WITHOUT_RECORD, self), &mut value),
            Some(record @ Record { outgoing, teams, .. }) if *teams != Teams::default() => {
                append(&(WITH_TEAMS, self, record, outgoing, teams), &mut value);
            }
            Some(record @ Record { outgoing: Some(about), .. }) => {
                append(&(OUTGOING, self, record, about), &mut value)
            }
            Some(record) => append(&(WITH_RECORD, self, record), &mut value),
        }
        RowChange {
            key: history_key(group, self.contact.id),
            value: Some(value),
            was: Was::Present,
        }
    }

    /// Reads a stored row; `None` if it is of a format that this program does not know, or damaged.
    #[must_use]
    pub fn read(value: &[u8]) -> Option<Self> {
        match value.split_first()? {
            (&WITH_RECORD, body) => {
                whole(body).map(|(row, record)| Self { record: Some(record), ..row })
            }
            (&OUTGOING, body) => whole(body).map(|(row, record, about)| Self {
                record: Some(Record { outgoing: Some(about), ..record }),
                ..row
            }),
            (&WITH_TEAMS, body) => whole(body).map(|(row, record, outgoing, teams)| Self {
                record: Some(Record { outgoing, teams, ..record }),
                ..row
            }),
            (&WITHOUT_RECORD, body) => whole(body),
            (1, body) => whole::<EndedContactV1>(body).map(Self::from),
            _ => None,
        }
    }
}

fn whole<T: for<'a> Deserialize<'a>>(body: &[u8]) -> Option<T> {
    match postcard::take_from_bytes(body) {
        Ok((row, [])) => Some(row),
        _ => None,
    }
}

/// An ended contact as format 1 stored it.
#[derive(Deserialize)]
struct EndedContactV1 {
    contact: ContactV1,
    reason: EndReason,
    ended: ClusterTime,
}

impl From<EndedContactV1> for EndedContact {
    fn from(old: EndedContactV1) -> Self {
        Self { contact: old.contact.into(), reason: old.reason, ended: old.ended, record: None }
    }
}
