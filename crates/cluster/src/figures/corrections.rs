//! Takes idle time off a quarter of an hour that is in the history already.
//!
//! A merge may learn that an agent has worked at a lone site while the cluster counted them as idle. It cannot rewrite the
//! quarter's blocks, because apply reads no history, and a peer's older copy could replace them. So it stores a *correction*:
//! a block of [`Grain::Correction`] with the time that is too much. [`scan`] subtracts that, so its readers only add.

use std::{
    collections::BTreeMap,
    ops::{ControlFlow, Range},
};

use tandem_routing::{
    entity::{AgentInterval, SiteInterval},
    name::Name,
    table::{RowChange, Was},
    time::{ClusterTime, Millis, UtcMillis},
};

use super::{
    block::{self, BreakSums, Grain, Place, Subject, Sums},
    refusals::SiteSums,
};
use crate::{
    history::read::{History, Reader},
    ids::{GroupId, TenantId},
    machine::Machine,
};

/// The idle time that the cluster has counted for an agent while they worked elsewhere.
#[derive(Debug)]
pub(crate) struct Correction {
    pub(crate) tenant: TenantId,
    /// A [`Member`](super::teams::Member).
    pub(crate) member: String,
    pub(crate) site: Option<Name>,
    pub(crate) available: Millis,
    pub(crate) not_ready: Millis,
}

impl Correction {
    fn of_agent(&self) -> (TenantId, &str, AgentInterval) {
        let &Self { available, not_ready, .. } = self;
        let sums = AgentInterval { available, not_ready, ..AgentInterval::default() };
        (self.tenant, self.member.as_str(), sums)
    }

    /// The state does not keep the reasons of past breaks, so this entry names only the agent.
    fn of_breaks(&self) -> (TenantId, &str, BreakSums) {
        (self.tenant, self.member.as_str(), BreakSums { time: self.not_ready })
    }

    fn of_site(&self) -> Option<(TenantId, &str, SiteInterval)> {
        let &Self { available, not_ready, .. } = self;
        let sums = SiteInterval { available, not_ready, ..SiteInterval::default() };
        Some((TenantId::CLUSTER, self.site.as_ref()?.as_str(), sums))
    }
}

impl Machine {
    /// Stores corrections of a quarter that is over, for agents, their breaks and their sites.
    pub(crate) fn write_corrections(
        &mut self,
        begins: UtcMillis,
        start: ClusterTime,
        corrections: &[Correction],
    ) {
        if corrections.is_empty() {
            return;
        }
        let ordinal = self.queue.reserve_ordinals(1);
        let group = self.group;
        let now = self.now();
        let place = |subject| Place { subject, grain: Grain::Correction, begins, start };
        let each = || corrections.iter();
        let blocks = [
            place(Subject::Agent).blocks(group, now, each().map(Correction::of_agent)),
            place(Subject::Break).blocks(group, now, each().map(Correction::of_breaks)),
            place(Subject::Site).blocks(group, now, each().filter_map(Correction::of_site)),
        ];
        for (mut key, value) in blocks.into_iter().flatten() {
            key.extend(ordinal.0.to_be_bytes());
            self.history_rows.push(RowChange { key, value: Some(value), was: Was::Present });
        }
    }
}

/// Sums that have idle time.
trait Idle: Sums + Clone {
    /// Takes as much of `excess` off these sums as they have, and leaves the rest in it.
    fn take_off(&mut self, excess: &mut Self);

    /// The name under which a correction has the entry of this name.
    fn corrected_as(name: &str) -> &str {
        name
    }
}

fn cancel(time: &mut Millis, excess: &mut Millis) {
    let both_ms = time.0.min(excess.0);
    time.0 -= both_ms;
    excess.0 -= both_ms;
}

impl Idle for AgentInterval {
    fn take_off(&mut self, excess: &mut Self) {
        cancel(&mut self.available, &mut excess.available);
        cancel(&mut self.not_ready, &mut excess.not_ready);
    }
}

impl Idle for SiteSums {
    fn take_off(&mut self, excess: &mut Self) {
        cancel(&mut self.staff.available, &mut excess.staff.available);
        cancel(&mut self.staff.not_ready, &mut excess.staff.not_ready);
    }
}

impl Idle for BreakSums {
    fn take_off(&mut self, excess: &mut Self) {
        cancel(&mut self.time, &mut excess.time);
    }

    fn corrected_as(name: &str) -> &str {
        name.split_once('/').map_or(name, |(_, member)| member)
    }
}

/// Lends out the blocks of the periods that begin in this time, without what corrections take off them. Hours and days are
/// added up from corrected quarters, so they come as they are stored.
///
/// # Errors
/// The history cannot be read.
pub fn scan<H: History>(
    history: &H,
    group: GroupId,
    (subject, grain): (Subject, Grain),
    utc_ms: Range<u64>,
    reader: Reader<'_>,
) -> Result<(), H::Error> {
    let scan = Scan { history, group, subject, utc_ms };
    match (subject, grain) {
        (Subject::Agent, Grain::Quarter) => scan.corrected::<AgentInterval>(reader),
        (Subject::Break, Grain::Quarter) => scan.corrected::<BreakSums>(reader),
        (Subject::Site, Grain::Quarter) => scan.corrected::<SiteSums>(reader),
        _ => scan.stored(grain, reader),
    }
}

/// What is still to be taken off one quarter, by tenant and name.
type Excess<T> = BTreeMap<(TenantId, String), T>;

struct Scan<'a, H> {
    history: &'a H,
    group: GroupId,
    subject: Subject,
    utc_ms: Range<u64>,
}

impl<H: History> Scan<'_, H> {
    fn stored(&self, grain: Grain, reader: Reader<'_>) -> Result<(), H::Error> {
        let key = |at| Place::first(self.subject, grain, UtcMillis(at)).key(self.group);
        self.history.scan(&key(self.utc_ms.start), &key(self.utc_ms.end), reader)
    }

    fn corrected<T: Idle>(&self, reader: Reader<'_>) -> Result<(), H::Error> {
        let mut quarters = BTreeMap::<Option<UtcMillis>, Excess<T>>::new();
        let mut damaged = None;
        self.stored(Grain::Correction, &mut |key, stored| {
            let excess = quarters.entry(Place::begins_of(self.group, key)).or_default();
            let add = |tenant: TenantId, name: &str, sums: &T| {
                excess.entry((tenant, name.to_owned())).or_default().add(sums);
            };
            if block::read(stored, |_, _| true, add).is_err() {
                damaged = Some(key.to_vec());
            }
            ControlFlow::Continue(())
        })?;
        // An empty block is unreadable, so the reader reports the damage as it does any other.
        if let Some(key) = damaged
            && reader(&key, &[]).is_break()
        {
            return Ok(());
        }
        self.stored(Grain::Quarter, &mut |key, stored| {
            let Some(excess) = quarters.get_mut(&Place::begins_of(self.group, key)) else {
                return reader(key, stored);
            };
            let take_off = |tenant: TenantId, name: &str, sums: &mut T| {
                if let Some(rest) = excess.get_mut(&(tenant, T::corrected_as(name).to_owned())) {
                    sums.take_off(rest);
                }
            };
            reader(key, &block::changed(stored, take_off).unwrap_or_default())
        })
    }
}
