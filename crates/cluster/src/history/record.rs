//! A contact's record: when it began, and which queues and agents it passed, by their names.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    command::Event,
    entity::{Contact, ContactState, EndReason, QueueInterval, contact_bytes},
    name::Name,
    time::{ClusterTime, Millis, UtcMillis},
    versions::HISTORY_SINCE,
};

use super::EndedContact;
use crate::{
    alone::{Figure, Sums},
    feed::latest,
    ids::{AgentId, ContactId, QueueId, TenantId},
    limits::RECORD_ENTRIES_MAX,
    machine::Machine,
    outgoing::{About, OutgoingSums},
    rows::rows,
};

/// What an ended contact's row lacks to be read without the state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// When it entered its first queue.
    pub began: UtcMillis,
    pub ended: UtcMillis,
    /// Where it came in.
    pub site: Option<Name>,
    pub way: Way,
    /// Its caller was erased.
    pub is_erased: bool,
    /// Stored behind the record, in a format of its own.
    #[serde(skip)]
    pub outgoing: Option<About>,
}

/// The queues and the conversations of a contact, in their order.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Way {
    pub queues: Vec<Name>,
    pub talks: Vec<Talk>,
}

/// One conversation with one agent, with its holds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Talk {
    /// `None` for an agent whom another tenant has lent.
    pub agent: Option<Name>,
    pub lasted: Millis,
}

/// The way so far of a live contact that has left an agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Passage {
    pub contact: ContactId,
    pub tenant: TenantId,
    pub way: Way,
}

rows! {
    Passage by ContactId: |row| (row.tenant, row.contact), |id| contact_bytes(*id);
}

impl Way {
    #[must_use]
    pub fn talked(&self) -> Millis {
        Millis(self.talks.iter().map(|talk| talk.lasted.0).sum())
    }

    /// The time that agents had the contact, with each second that has begun.
    #[must_use]
    pub fn billable_s(&self) -> u64 {
        self.talked().0.div_ceil(1_000)
    }

    #[must_use]
    pub fn has_agent(&self, agent: &str) -> bool {
        self.talks.iter().any(|talk| talk.agent.as_ref().is_some_and(|name| name.as_str() == agent))
    }

    fn add_talk(&mut self, mut talk: Talk) {
        if self.talks.len() >= RECORD_ENTRIES_MAX {
            talk.lasted += self.talks.pop().map_or(Millis(0), |last| last.lasted);
        }
        self.talks.push(talk);
    }
}

impl Machine {
    /// The way of a contact up to a time, with the conversation that it then had.
    #[must_use]
    pub fn way_of(&self, contact: &Contact, by: ClusterTime) -> Way {
        let mut way = self.passages.get(&contact.id).map(|row| row.way.clone()).unwrap_or_default();
        self.add_queues(&mut way, contact.visited.iter().copied().chain([contact.queue]));
        if let ContactState::Connected { agent, since, .. } = contact.state {
            way.add_talk(self.talk(contact.tenant, agent, by.since(since)));
        }
        way
    }

    /// The record of an ended contact. One from before machine version 10 gets today's names, and only its last agent.
    #[must_use]
    pub fn record_of(&self, ended: &EndedContact) -> Record {
        ended.record.clone().unwrap_or_else(|| {
            let contact = &ended.contact;
            Record {
                began: self.utc_at(contact.admitted),
                ended: self.utc_at(ended.ended),
                is_erased: false,
                outgoing: None,
                site: self.queue.sites().get(&contact.ingress).map(|row| row.name.clone()),
                way: self.way_of(contact, ended.ended),
            }
        })
    }

    /// Notes who has left an agent, and completes the records of those who have ended.
    pub(crate) fn keep_records(&mut self, events: &[Event]) {
        if self.header().machine_version < HISTORY_SINCE {
            return;
        }
        for event in events {
            match *event {
                Event::ContactTransferred { contact, agent, queue, talk } => {
                    self.pass(contact, agent, Some((queue, talk)));
                }
                Event::ContactRequeued { contact, agent } => self.pass(contact, agent, None),
                Event::ContactEnded { ref contact, .. } => self.complete_record(contact.id),
                _ => {}
            }
        }
    }

    /// `transfer` is the queue and the length of the conversation, where the event tells them.
    fn pass(&mut self, id: ContactId, agent: AgentId, transfer: Option<(QueueId, Millis)>) {
        let contacts = self.queue.contacts();
        let Some(row) = latest(contacts, &id) else { return };
        let talked = |row: &&Contact| matches!(row.state, ContactState::Connected { agent: with, .. } if with == agent);
        let images =
            contacts.changed().filter(|(key, _)| **key == id).filter_map(|(_, before)| before);
        let before = images.filter(talked).last();
        let until_now =
            || before.and_then(|row| row.wait_and_talk(self.now()).1).unwrap_or_default();
        let (queue, lasted) = transfer.unwrap_or_else(|| (row.queue, until_now()));
        let mut way = self.passages.get(&id).map(|row| row.way.clone()).unwrap_or_default();
        self.add_queues(
            &mut way,
            before.iter().flat_map(|row| &row.visited).copied().chain([queue]),
        );
        way.add_talk(self.talk(row.tenant, agent, lasted));
        self.passages.insert(Passage { contact: id, tenant: row.tenant, way });
    }

    fn complete_record(&mut self, id: ContactId) {
        let found =
            self.history.iter().rposition(|row| row.contact.id == id && row.record.is_none());
        if let Some(at) = found {
            let mut record = self.record_of(&self.history[at]);
            let closed = self.close_outgoing(id, self.history[at].reason, record.way.talked());
            if let Some((about, Some(sums))) = &closed {
                self.count_own_call(self.history[at].contact.tenant, id, about, sums);
            }
            record.outgoing = closed.map(|(about, _)| about);
            let EndedContact { contact, reason, ended, .. } = &self.history[at];
            let (tenant, called) = (contact.tenant, contact.called.clone());
            let target =
                latest(self.queue.queues(), &contact.queue).map(|row| row.rules.answer_within);
            let (waited, target) = (contact.wait_and_talk(*ended).0, target.unwrap_or_default());
            let mut sums =
                QueueInterval { offered: 1, talk: record.way.talked(), ..<_>::default() };
            if record.way.talks.is_empty() {
                sums.count_end_of_wait(*reason, waited, target);
            } else {
                sums.count_answer(waited, Millis(0), target);
                sums.handled = 1;
            }
            // An agent who waits for a colleague has called no number, nor has anybody whom we have called.
            if *reason != EndReason::Consultation && record.outgoing.is_none() {
                self.count_of(id, Figure::new(tenant, &called, Sums::Number(sums)));
            }
            // Without a clock the record gets its time when it is read.
            self.history[at].record = self.queue.utc().map(|_| record);
        }
        self.passages.remove(&id);
    }

    fn add_queues(&self, way: &mut Way, queues: impl Iterator<Item = QueueId>) {
        for row in queues.filter_map(|id| latest(self.queue.queues(), &id)) {
            if !way.queues.contains(&row.name) && way.queues.len() < RECORD_ENTRIES_MAX {
                way.queues.push(row.name.clone());
            }
        }
    }

    fn talk(&self, tenant: TenantId, agent: AgentId, lasted: Millis) -> Talk {
        let own = latest(self.queue.agents(), &agent).filter(|row| row.tenant == tenant);
        Talk { agent: own.map(|row| row.name.clone()), lasted }
    }

    fn count_own_call(
        &mut self,
        tenant: TenantId,
        id: ContactId,
        about: &About,
        sums: &OutgoingSums,
    ) {
        self.count_of(id, Figure::new(tenant, &about.queue, Sums::QueuesCalls(sums.clone())));
        if let Some(agent) = &about.agent {
            self.count_of(id, Figure::new(tenant, agent, Sums::AgentsCalls(sums.clone())));
        }
    }
}
