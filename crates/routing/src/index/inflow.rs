//! The ways into each queue, and the priorities that callers bring along them.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    entity::{ListUse, Number, Queue},
    ids::QueueId,
    limits::OUTLOOK_QUEUES_MAX,
    rules::Target,
};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Inflow {
    /// How many numbers of a queue have this as their highest priority. Neither priority 0 nor zeros are kept.
    numbers: BTreeMap<(QueueId, u8), u32>,
    /// Queues, each with one whose rules send contacts to it.
    sources: BTreeSet<(QueueId, QueueId)>,
    /// Queues, each with one that is retiring into it.
    heirs: BTreeSet<(QueueId, QueueId)>,
}

impl Inflow {
    /// Counts a number when its row is added or removed.
    pub(crate) fn count_number(&mut self, number: &Number, change: i32) {
        let highest = priority_max(number);
        if highest == 0 {
            return;
        }
        let count = self.numbers.entry((number.queue, highest)).or_default();
        *count = count.saturating_add_signed(change);
        if *count == 0 {
            self.numbers.remove(&(number.queue, highest));
        }
    }

    pub(crate) fn add_queue(&mut self, queue: &Queue) {
        self.sources.extend(targets(queue).map(|to| (to, queue.id)));
        self.heirs.extend(heir(queue).map(|to| (to, queue.id)));
    }

    pub(crate) fn remove_queue(&mut self, queue: &Queue) {
        for to in targets(queue) {
            self.sources.remove(&(to, queue.id));
        }
        if let Some(to) = heir(queue) {
            self.heirs.remove(&(to, queue.id));
        }
    }

    /// The queues whose rules send contacts to this one, the oldest first.
    pub(crate) fn sources_of(&self, queue: QueueId) -> impl Iterator<Item = QueueId> {
        self.sources.range((queue, QueueId(0))..=(queue, QueueId(u32::MAX))).map(|(_, from)| *from)
    }

    /// True while some queue is retiring into this one.
    pub(crate) fn is_heir(&self, queue: QueueId) -> bool {
        self.heirs.range((queue, QueueId(0))..).next().is_some_and(|(to, _)| *to == queue)
    }

    /// True while some number or list gives a priority.
    pub(crate) fn has_priorities(&self) -> bool {
        !self.numbers.is_empty()
    }

    /// The highest priority among the numbers of a queue.
    pub(crate) fn priority_of_numbers(&self, queue: QueueId) -> u8 {
        let highest = self.numbers.range((queue, 0)..=(queue, u8::MAX)).next_back();
        highest.map_or(0, |((_, priority), _)| *priority)
    }

    /// A queue and all whose callers may come to it. `None` when too many ways lead there to tell.
    pub(crate) fn with_sources(&self, queue: QueueId) -> Option<BTreeSet<QueueId>> {
        let (mut seen, mut open, mut ways) = (BTreeSet::from([queue]), vec![queue], 0);
        while let Some(to) = open.pop() {
            for (_, from) in self.sources.range((to, QueueId(0))..).take_while(|way| way.0 == to) {
                ways += 1;
                if ways > OUTLOOK_QUEUES_MAX {
                    return None;
                }
                open.extend(seen.insert(*from).then_some(*from));
            }
        }
        Some(seen)
    }
}

/// The highest priority that a number or one of its lists gives.
pub(crate) fn priority_max(number: &Number) -> u8 {
    let of_lists = number.lists.iter().filter_map(|(_, usage)| match usage {
        ListUse::Priority(priority) => Some(*priority),
        ListUse::Refuse | ListUse::Only => None,
    });
    of_lists.fold(number.priority, u8::max)
}

fn targets(queue: &Queue) -> impl Iterator<Item = QueueId> {
    let overflow = queue.rules.overflow.iter().filter_map(|rule| match rule.to {
        Target::Queue(to) => Some(to),
        Target::Away => None,
    });
    overflow.chain(queue.rules.also.iter().map(|also| also.queue))
}

fn heir(queue: &Queue) -> Option<QueueId> {
    match queue.retiring.as_ref()?.to {
        Target::Queue(to) => Some(to),
        Target::Away => None,
    }
}
