//! Sets the cluster's clock, and keeps what it said before.
//!
//! The cluster's time stands still while all nodes are down. Only the hosts' clocks know for how long, and they may be
//! wrong. So they set the date and move no deadline, and what happened before keeps the date of the former clock (ADR 4).

use serde::{Deserialize, Serialize};
use tandem_routing::{
    command::{Command as QueueCommand, Event},
    entity::WallAnchor,
    limits::{CLUSTER_TIME_JUMP_MS_MAX, INTERVAL_MS},
    time::{ClusterTime, Millis, UtcMillis},
    versions::SAFE_DEFAULTS_SINCE,
};

use crate::{
    command::{Batch, Command, Envelope, Outcome},
    ids::{Epoch, NodeId, TenantId},
    leader::BEHIND_MS,
    limits::FORMER_CLOCKS_MAX,
    machine::Machine,
    rows::rows,
};

/// Smaller corrections happen all the time, and are not kept.
const JUMP_MS_MIN: u64 = 5_000;

/// The cluster's clock just before it was set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerClock {
    pub until: ClusterTime,
    pub said: UtcMillis,
}

rows! {
    FormerClock by ClusterTime: |row| (TenantId::CLUSTER, row.until), |until| until.0.to_be_bytes();
}

impl Machine {
    /// Whether the cluster's clock at `time` disagrees with a host's. Then there was an outage, or that host is wrong.
    #[must_use]
    pub fn clock_differs(&self, time: ClusterTime, utc: UtcMillis) -> bool {
        self.queue
            .counters()
            .wall
            .is_some_and(|wall| wall.utc_at(time).0.abs_diff(utc.0) >= BEHIND_MS)
    }

    fn is_clock_behind(&self, time: ClusterTime, utc: UtcMillis) -> bool {
        self.queue.counters().wall.is_some_and(|wall| wall.utc_at(time).0 + BEHIND_MS <= utc.0)
    }

    /// Whether an entry with this stamp would get an earlier time, because one entry advances it only so far.
    #[must_use]
    pub fn is_out_of_reach(&self, time: ClusterTime) -> bool {
        time.since(self.now()).0 > CLUSTER_TIME_JUMP_MS_MAX
    }

    /// The entry that a leader must commit before it stamps any command; `None` once the time is right. `time` is the
    /// latest that any member knows, and `utc` is what most hosts' clocks say.
    #[must_use]
    pub fn entry_that_mends_time(
        &self,
        leader: NodeId,
        time: ClusterTime,
        utc: Option<UtcMillis>,
    ) -> Option<Batch> {
        let machine_version = self.header().machine_version;
        let entry = |envelopes| Batch { machine_version, group: self.group, time, envelopes };
        if self.is_out_of_reach(time) {
            return Some(entry(Vec::new()));
        }
        let utc = utc?;
        if !self.is_clock_behind(time, utc) {
            return None;
        }
        Some(entry(vec![Envelope {
            node: leader,
            epoch: Epoch(0),
            sequence: 0,
            ack_below: 0,
            age: Millis(0),
            idempotency: None,
            command: Command::Queue(QueueCommand::SetWall { utc }),
        }]))
    }

    /// Whether this is the command of [`Self::entry_that_mends_time`]. It has no epoch, because registering takes an entry.
    pub(crate) fn ends_outage(&self, envelope: &Envelope) -> bool {
        envelope.epoch == Epoch(0)
            && matches!(envelope.command, Command::Queue(QueueCommand::SetWall { .. }))
    }

    /// Sets the clock. The entry's further commands count in a new interval.
    pub(crate) fn set_clock(&mut self, utc: UtcMillis, events: &mut Vec<Event>) -> Outcome {
        let said = self.queue.utc();
        let reply = self.run_queue(&QueueCommand::SetWall { utc }, events)?;
        self.keep_former_clock(said);
        Ok(reply)
    }

    /// Moves the clock towards a host's.
    pub(crate) fn correct_clock(&mut self, utc: UtcMillis, events: &mut Vec<Event>) -> Outcome {
        let utc = self.not_before_this_quarter(utc);
        self.run_queue(&QueueCommand::AnchorWall { utc }, events)
    }

    /// A correction must not take the clock back into a quarter of an hour that is over. That quarter would be written to the
    /// history again, with what a merge has added to it meanwhile, and so would count that twice. The next correction makes
    /// up the rest.
    fn not_before_this_quarter(&self, utc: UtcMillis) -> UtcMillis {
        match self.queue.utc() {
            Some(said) if self.header().machine_version >= SAFE_DEFAULTS_SINCE => {
                utc.max(UtcMillis(said.0 - said.0 % INTERVAL_MS))
            }
            _ => utc,
        }
    }

    /// What the clock said last before it was set or forgotten.
    pub(crate) fn former_clock_said(&self) -> Option<UtcMillis> {
        self.former_clocks.iter().next_back().map(|row| row.said)
    }

    /// The queue begins and dates its intervals by the former clocks.
    pub(crate) fn name_former_clocks(&mut self) {
        let anchor = |row: &FormerClock| WallAnchor { at: row.until, utc: row.said };
        self.queue.name_former_clocks(self.former_clocks.iter().map(anchor).collect());
    }

    /// What the cluster's clock said at a past time.
    #[must_use]
    pub fn utc_at(&self, time: ClusterTime) -> UtcMillis {
        let present = FormerClock { until: self.now(), said: self.queue.utc().unwrap_or_default() };
        let clock = self.former_clocks.iter_from(&time).next().unwrap_or(&present);
        UtcMillis(clock.said.0.saturating_sub(clock.until.since(time).0))
    }

    /// Keeps what the clock said a moment ago, if it has been set or forgotten since.
    pub(crate) fn keep_former_clock(&mut self, said: Option<UtcMillis>) {
        let has_jumped = |said: &UtcMillis| {
            self.queue.utc().is_none_or(|now| now.0.abs_diff(said.0) >= JUMP_MS_MIN)
        };
        if let Some(said) = said.filter(has_jumped) {
            self.insert_former_clock(said);
        }
    }

    fn insert_former_clock(&mut self, said: UtcMillis) {
        let until = self.now();
        if self.former_clocks.get(&until).is_some() {
            return;
        }
        let oldest = self.former_clocks.iter().next().map(|row| row.until);
        if let Some(oldest) = oldest.filter(|_| self.former_clocks.len() >= FORMER_CLOCKS_MAX) {
            self.former_clocks.remove(&oldest);
        }
        self.former_clocks.insert(FormerClock { until, said });
        self.former_clocks.commit();
        self.name_former_clocks();
    }
}
