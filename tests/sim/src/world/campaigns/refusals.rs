//! The judge of K3: nobody who has refused is called by a campaign, and nothing that was promised to them before stays.

use std::collections::{BTreeMap, BTreeSet};

use tandem_cluster::{
    campaigns::{
        attempt::{Attempt, AttemptId, AttemptResult},
        stored::{Record, Stored},
    },
    ids::Ordinal,
    machine::{Applied, Machine},
};
use tandem_routing::name::CallerNumber;

use crate::world::log::{GROUP, TENANT};

#[derive(Debug, Default)]
pub(super) struct Refusals {
    /// The numbers of those who had opted out before the last entry.
    opted_out: BTreeSet<CallerNumber>,
    /// The keys of the numbers that an export has marked, each with the last command of its entry.
    marked: BTreeMap<Vec<u8>, Ordinal>,
    /// The leads' numbers, and the keys of the records that their calls will get.
    calls: BTreeMap<Vec<u8>, Vec<CallerNumber>>,
    /// The last command of the entry before.
    before: Ordinal,
}

fn key_of(number: &CallerNumber) -> Vec<u8> {
    Stored::refusal(GROUP, TENANT, number)
}

impl Refusals {
    /// For a call that the entry has made.
    pub(super) fn judge_call(&self, row: &Attempt) -> Option<String> {
        // Only the leader reads marks, when it gives a lead their turn.
        let was_marked =
            |number| self.marked.get(&key_of(number)).is_some_and(|at| AttemptId(*at) < row.id);
        let has_refused = |number| self.opted_out.contains(number) || was_marked(number);
        row.lead.numbers.iter().any(has_refused).then(|| {
            format!("K3: lead {} of {} is called after their refusal", row.lead_id.0, row.campaign)
        })
    }

    pub(super) fn after_entry(&mut self, machine: &Machine, applied: &Applied) -> Vec<String> {
        let ordinal = machine.queue().counters().ordinal;
        let mut refusing =
            Vec::from_iter(machine.queue().listed().iter().map(|row| row.caller.clone()));
        for row in machine.attempts().iter() {
            let key = Stored::record(GROUP, TENANT, &row.campaign, row.id);
            self.calls.entry(key).or_insert_with(|| row.lead.numbers.clone());
            if row.has_opted_out {
                refusing.extend(row.lead.numbers.iter().cloned());
            }
        }
        let (any_mark, mut new) = (key_of(&CallerNumber::default()), BTreeSet::new());
        for row in &applied.history {
            if row.key.starts_with(&any_mark) && !self.marked.contains_key(&row.key) {
                self.marked.insert(row.key.clone(), ordinal);
                new.insert(row.key.clone());
            }
            if let Some(numbers) = self.calls.remove(&row.key)
                && let Some((_, record)) = row.value.as_deref().and_then(Stored::read::<Record>)
                && (record.has_opted_out || record.result == AttemptResult::Unwanted)
            {
                refusing.extend(numbers);
            }
        }
        // Somebody who had opted out before has asked for any promise that they have.
        new.retain(|key| self.opted_out.iter().all(|number| key_of(number) != *key));
        for number in refusing {
            if !self.opted_out.contains(&number) {
                new.insert(key_of(&number));
                self.opted_out.insert(number);
            }
        }
        let before = std::mem::replace(&mut self.before, ordinal);
        let kept = machine.promises().iter().filter(|row| {
            machine.has_campaign_guards() && row.id <= before && new.contains(&key_of(&row.number))
        });
        kept.map(|row| format!("K3: promise {} stays after its person's refusal", row.id.0))
            .collect()
    }
}
