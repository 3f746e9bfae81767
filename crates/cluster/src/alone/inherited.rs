//! What a new copy keeps of the majority's figures: those that were withheld, and those that estimates of waits go by.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    entity::{QueueInterval, contact_bytes},
    ids::QueueId,
    name::Name,
};

use super::Contest;
use crate::{
    ids::{ContactId, Ordinal, TenantId},
    machine::Machine,
    rows::rows,
};

/// Tells the majority's contest of a contact from a later one of the same contact.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContestOrigin {
    pub contact: ContactId,
    pub tenant: TenantId,
    /// The command with which the majority began to withhold.
    pub began: Ordinal,
    /// In a copy, the number of withheld facts that it has inherited.
    pub facts: usize,
    /// In a copy, the queues that counted the contact as a conversation after those facts.
    pub talks: Vec<Name>,
}

/// What a queue had counted in the hour before a copy began to count from zero.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HourBefore(pub QueueInterval);

rows! {
    ContestOrigin by ContactId: |row| (row.tenant, row.contact), |id| contact_bytes(*id);
    HourBefore by QueueId: |row| (row.0.tenant, row.0.queue), |queue| queue.0.to_be_bytes();
}

impl Machine {
    pub(super) fn note_origin(&mut self, &Contest { contact, tenant, .. }: &Contest) {
        if !self.is_alone() && !self.contest_origins.contains(&contact) {
            let began = self.queue.counters().ordinal;
            self.contest_origins.insert(ContestOrigin {
                contact,
                tenant,
                began,
                facts: 0,
                talks: Vec::new(),
            });
        }
    }

    /// Begins the copy's accounts with what the majority had withheld. That has happened on both sides, and the merge
    /// counts only one side's account.
    pub(super) fn inherit_accounts(&mut self, majoritys: Vec<Contest>) {
        let mut origins = Vec::new();
        for Contest { contact, legs, talks, withheld, .. } in majoritys {
            if let Some(origin) = self.contest_origins.get(&contact) {
                let talks = self.talks_of(contact);
                origins.push(ContestOrigin { facts: withheld.len(), talks, ..*origin });
            }
            self.contests.update(&contact, |row| {
                (row.legs, row.talks) = (legs, talks);
                row.withheld.splice(..0, withheld.into_iter().map(|(_, fact)| (0, fact)));
            });
        }
        self.contest_origins.clear();
        origins.into_iter().for_each(|origin| self.contest_origins.insert(origin));
    }

    /// Takes what a site has inherited out of its account, if the majority has settled that contest and counted it. That
    /// happens between the cut and its notice.
    pub(super) fn drop_counted_inheritance(&self, theirs: &mut Contest, origin: ContestOrigin) {
        if self.contest_origins.get(&origin.contact).is_some_and(|ours| ours.began == origin.began)
        {
            return;
        }
        theirs.withheld.drain(..origin.facts);
        theirs.talks.insert(0, (0, origin.talks));
    }

    /// Keeps what estimates go by, before the copy forgets its figures.
    pub(super) fn keep_hour_before(&mut self) {
        let start = self.queue.interval();
        for queue in self.queue.queues().iter() {
            let sums = self.queue.counted_lately(queue.id);
            self.hours_before.insert(HourBefore(QueueInterval {
                start,
                queue: queue.id,
                tenant: queue.tenant,
                ..sums
            }));
        }
        self.name_those_apart();
    }
}
