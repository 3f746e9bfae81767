//! The numbers of each queue and tenant, in the order in which an outgoing call chooses the one that it shows.

use std::collections::BTreeSet;

use crate::{
    entity::Number,
    ids::{QueueId, TenantId},
    name::Name,
};

/// How well a number serves as the one that a call shows. The best comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rank {
    Shared,
    /// Whoever calls it back reaches one agent first.
    Direct,
    /// It is an address that no phone can dial.
    Undialable,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct NumbersIndex {
    by_queue: BTreeSet<(QueueId, Rank, Name)>,
    shared_by_tenant: BTreeSet<(TenantId, Name)>,
}

impl NumbersIndex {
    pub(crate) fn add(&mut self, row: &Number, rank: Rank) {
        self.by_queue.insert((row.queue, rank, row.number.clone()));
        if rank == Rank::Shared {
            self.shared_by_tenant.insert((row.tenant, row.number.clone()));
        }
    }

    /// The rank follows from other rows, which may have changed since. So this tries each.
    pub(crate) fn remove(&mut self, row: &Number) {
        for rank in [Rank::Shared, Rank::Direct, Rank::Undialable] {
            self.by_queue.remove(&(row.queue, rank, row.number.clone()));
        }
        self.shared_by_tenant.remove(&(row.tenant, row.number.clone()));
    }

    /// The numbers that lead to a queue, by their rank and then by their name.
    pub(crate) fn of_queue(&self, queue: QueueId) -> impl Iterator<Item = (Rank, &Name)> {
        let from = self.by_queue.range((queue, Rank::Shared, Name::before_all())..);
        from.take_while(move |(of, ..)| *of == queue).map(|(_, rank, number)| (*rank, number))
    }

    pub(crate) fn first_shared(&self, tenant: TenantId) -> Option<&Name> {
        let (of, number) = self.shared_by_tenant.range((tenant, Name::before_all())..).next()?;
        (*of == tenant).then_some(number)
    }
}
