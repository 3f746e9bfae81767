//! T1 and I2: when all contacts are over, the sums of all queues agree with each other and with the history.

use std::collections::{BTreeMap, BTreeSet};

use tandem_cluster::{
    alone::{Counted, Past},
    calls::leg::{LegPhase, LegRole},
    history::EndedContact,
    machine::Machine,
};
use tandem_routing::{
    command::Event,
    entity::{Contact, ContactState, EndReason, QueueInterval},
    ids::{ContactId, OfferNumber},
    versions::SAFE_DEFAULTS_SINCE,
};

/// What the history does not say of a contact.
#[derive(Debug, Default)]
pub struct Figures {
    placed: BTreeSet<ContactId>,
    transfers: BTreeMap<ContactId, u32>,
    /// The consultations that a queue has answered, and their calls.
    consultations: BTreeMap<OfferNumber, ContactId>,
    /// Those that a lone site has got from the cluster under an earlier machine version. If the cluster has counted the end
    /// of one before it noticed the cut, it counts as two.
    inherited: BTreeSet<OfferNumber>,
    of_cluster: BTreeSet<OfferNumber>,
    /// Callers whom the cluster has put into a queue uncontested, and those whom a lone site has had outside of any. One who is
    /// both has left the cluster's queue without a record.
    queued_uncontested: BTreeSet<ContactId>,
    unqueued_alone: BTreeSet<ContactId>,
    /// The cluster's contests before its last entry.
    contested_before: BTreeSet<ContactId>,

    /// Calls that a merge has brought back after the cluster had counted their end. Their second end must not count.
    ended_before: BTreeSet<ContactId>,
    /// Callers who have asked late for a callback, and are being called.
    calling_late: BTreeSet<ContactId>,
    /// How many of them were reached. Their wait counts as ended, although their contact goes on.
    reached_late: u32,
}

impl Figures {
    /// Takes an entry of the cluster, or of a lone site.
    pub fn note(&mut self, machine: &Machine, events: &[Event]) {
        let counts_twice = machine.header().machine_version < SAFE_DEFAULTS_SINCE;
        for row in machine.contests().iter() {
            let is_stay = |(_, fact): &(u32, Past)| {
                matches!(fact, Past::Counted(Counted::Wait(_) | Counted::Conversation(_)))
            };
            if row.withheld.iter().any(is_stay) {
                self.ended_before.insert(row.contact);
            }
        }
        for row in machine.queue().all_colleagues().filter(|row| row.queue.is_some()) {
            self.consultations.insert(row.offer, row.contact);
            if !machine.is_alone() {
                self.of_cluster.insert(row.offer);
            } else if counts_twice && self.of_cluster.contains(&row.offer) {
                self.inherited.insert(row.offer);
            }
        }
        // A copy may end one in its very first entry.
        for (_, fact) in machine.contests().iter().flat_map(|row| &row.withheld) {
            if let Past::Consultation(noted) = fact
                && counts_twice
                && machine.is_alone()
                && self.of_cluster.contains(&noted.offer)
            {
                self.inherited.insert(noted.offer);
            }
        }
        let is_queued =
            |id: &ContactId| machine.queue().contacts().get(id).is_some_and(|row| !row.is_placed());
        if machine.is_alone() {
            let callers = machine.legs().iter().filter(|leg| {
                leg.role == LegRole::Caller && !matches!(leg.phase, LegPhase::Ending { .. })
            });
            let contested =
                callers.map(|leg| leg.contact).filter(|id| machine.contests().contains(id));
            self.unqueued_alone.extend(contested.filter(|id| !is_queued(id)));
        }
        for event in events {
            if let Event::ContactEnqueued(contact)
            | Event::ContactRequeued { contact, .. }
            | Event::ContactTransferred { contact, .. } = event
                && !machine.is_alone()
                && !machine.contests().contains(contact)
            {
                self.queued_uncontested.insert(*contact);
            }
            match event {
                Event::ContactConnected { contact, .. } if !machine.is_alone() => {
                    self.reached_late += u32::from(self.calling_late.remove(contact));
                }
                Event::ContactEnqueued(contact)
                    if !machine.is_alone() && self.began_in_queue(machine, *contact) =>
                {
                    _ = self.queued_uncontested.insert(*contact)
                }
                Event::ContactPlaced(contact) => _ = self.placed.insert(*contact),
                Event::ContactTransferred { contact, .. } => {
                    *self.transfers.entry(*contact).or_default() += 1
                }
                _ => {}
            }
        }
        if !machine.is_alone() {
            self.contested_before = machine.contests().iter().map(|row| row.contact).collect();
            let is_late = |row: &&Contact| {
                matches!(row.state, ContactState::Calling { .. })
                    && !row.is_placed()
                    && machine.queue().asked_late_for_callback(row)
            };
            self.calling_late =
                machine.queue().contacts().iter().filter(is_late).map(|row| row.id).collect();
        }
    }

    /// True when this entry has contested a caller whom an earlier command had put into a queue.
    fn began_in_queue(&self, machine: &Machine, contact: ContactId) -> bool {
        let mut facts = machine.contests().get(&contact).into_iter().flat_map(|row| &row.withheld);
        !self.contested_before.contains(&contact)
            && facts.any(|(_, fact)| matches!(fact, Past::OfferedIn(Some(_))))
    }

    #[must_use]
    pub fn was_placed(&self, contact: ContactId) -> bool {
        self.placed.contains(&contact)
    }

    /// What is wrong with these sums.
    #[must_use]
    pub fn check(&self, ended: &[&EndedContact], sums: &QueueInterval) -> Vec<String> {
        let (mut abandoned, mut left_waiting, mut offered_min, mut offered_max) =
            (0_u32, 0_u32, 0_u32, 0_u32);
        // An agent's own call counts only once it has come to a queue.
        for EndedContact { contact, reason, .. } in
            ended.iter().filter(|row| !row.contact.is_placed())
        {
            if !matches!(contact.state, ContactState::Connected { .. }) {
                left_waiting += 1;
                abandoned +=
                    u32::from(matches!(reason, EndReason::Abandoned | EndReason::CallerGone));
            }
            // A transfer is a new offer only if it leads to a queue, and if the merge takes the side that has made it. One to
            // a consulted queue's agent is none even for a placed call, because the consultation was.
            let transfers = self.transfers.get(&contact.id).copied().unwrap_or(0);
            offered_min += u32::from(transfers == 0 || !self.placed.contains(&contact.id));
            offered_max += 1 + transfers;
        }
        let unrecorded_max =
            self.queued_uncontested.intersection(&self.unqueued_alone).count() as u32;
        offered_max += self.inherited.len() as u32 + unrecorded_max;
        // The second end of such a call adds no offer. It may have been a caller's leaving, which then does not count either.
        let mut uncounted_max = 0;
        for id in &self.ended_before {
            let is_its = |row: &&&EndedContact| row.contact.id == *id && !row.contact.is_placed();
            let ends = ended.iter().filter(is_its).count() as u32;
            offered_max -= u32::from(ends > 1);
            uncounted_max += ends.max(2) - 1;
        }
        offered_min = offered_min.saturating_sub(uncounted_max);
        let abandoned = sums.abandoned.clamp(abandoned.saturating_sub(uncounted_max), abandoned);
        let left = sums.abandoned + sums.ended_waiting + sums.turned_away + sums.overflowed_out;
        let left = left.saturating_sub(self.reached_late);
        let left_min = left_waiting + sums.overflowed_in;
        let rules = [
            ("offered", sums.offered, sums.offered.clamp(offered_min, offered_max)),
            ("abandoned", sums.abandoned, abandoned),
            (
                "having left a line",
                left,
                left.clamp(left_min.saturating_sub(uncounted_max), left_min + unrecorded_max),
            ),
            ("over", sums.handled + left, sums.offered + sums.overflowed_in),
            ("answered", sums.answered + sums.called_back, sums.handled + sums.requeued),
        ];
        let broken = rules.into_iter().filter(|(_, is, due)| is != due);
        broken
            .map(|(what, is, due)| {
                format!("I2: the figures count {is} as {what}, and not {due}: {sums:?}")
            })
            .collect()
    }
}
