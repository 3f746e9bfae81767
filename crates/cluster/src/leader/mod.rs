//! What the leader proposes by itself: the loss of silent nodes, the time of day, due work, and the next machine version.
//!
//! The node and the simulation both step this value, and propose what it returns.

mod interruptions;
mod leases;

use std::time::{Duration, Instant};

use tandem_routing::{
    command::Command as QueueCommand,
    entity::WallAnchor,
    time::{ClusterTime, UtcMillis},
};

pub use self::{
    interruptions::{Interruptions, Missed, QuorumContact},
    leases::{LeaseDecision, Leases},
};
use crate::{
    command::{Command, Evidence},
    ids::{Epoch, NodeId},
    machine::{MACHINE_VERSION, Machine},
    node::Node,
};

/// The log's wall-clock time is corrected at most this often.
const ANCHOR_EVERY_MS: u64 = 60_000;
/// Smaller errors are not corrected.
const ANCHOR_OFF_MS: u64 = 200;
/// A log that is this far behind most nodes' clocks jumps forward, as after all nodes were down.
pub const BEHIND_MS: u64 = 2_000;
/// One that is this far ahead jumps back, as after most clocks were wrong. The times of events go back with it.
const AHEAD_MS: u64 = 60_000;
/// After an election or a time without a quorum, nodes get this long to bring their commands into the log before
/// deadlines are enforced.
const GRACE: Duration = Duration::from_millis(500);

/// One term of a node as the leader.
#[derive(Debug)]
pub struct Leader {
    node: NodeId,
    /// A lease and its margin.
    silence_max: Duration,
    elected: Instant,
    /// The interruptions that the leases have been told of.
    excused: Missed,
}

/// What the leader's clocks say.
#[derive(Debug, Clone, Copy)]
pub struct Clocks {
    pub now: Instant,
    pub missed: Missed,
    pub time: ClusterTime,
    /// What most nodes' clocks say; `None` while too few have said it.
    pub utc: Option<UtcMillis>,
}

/// Something that the leader must propose.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Due {
    Loss {
        node: NodeId,
        epoch: Epoch,
        silence: Duration,
    },
    /// The cluster's clock is far off, and jumps.
    ClockJump {
        from: UtcMillis,
        to: UtcMillis,
    },
    ClockCorrection(UtcMillis),
    Deadline,
    Work,
    MachineVersion,
}

impl From<Due> for Command {
    fn from(due: Due) -> Self {
        match due {
            Due::Loss { node, epoch, .. } => {
                Self::NodeLost { node, epoch, evidence: Evidence::LeaseExpired }
            }
            Due::ClockJump { to, .. } => Self::Queue(QueueCommand::SetWall { utc: to }),
            Due::ClockCorrection(utc) => Self::Queue(QueueCommand::AnchorWall { utc }),
            Due::Deadline => Self::ExpireDue,
            Due::Work => Self::ContinueWork,
            Due::MachineVersion => Self::RaiseMachineVersion { to: MACHINE_VERSION },
        }
    }
}

impl Leader {
    /// The leases begin anew, because the leader before may have renewed them until now.
    pub fn take_office(
        node: NodeId,
        silence_max: Duration,
        clocks: Clocks,
        leases: &mut Leases,
    ) -> Self {
        *leases = Leases::default();
        Self { node, silence_max, elected: clocks.now, excused: clocks.missed }
    }

    /// Since when it has led without an interruption.
    #[must_use]
    pub fn undisturbed_since(&self) -> Instant {
        self.excused.until.map_or(self.elected, |until| until.max(self.elected))
    }

    /// False while other nodes may still be bringing the commands that have waited for a leader.
    #[must_use]
    pub fn is_settled(&self, now: Instant) -> bool {
        now.saturating_duration_since(self.undisturbed_since()) > GRACE
    }

    /// What to propose now, in this order. Look again when that has been decided.
    pub fn look(&mut self, clocks: Clocks, machine: &Machine, leases: &mut Leases) -> Vec<Due> {
        let mut due = self.losses(clocks, machine, leases);
        if !due.is_empty() {
            // The clocks would be out of date when those have been decided.
            return due;
        }
        due.extend(clock_change(clocks, machine));

        if self.is_settled(clocks.now) {
            due.extend(machine.due_at(clocks.time));
            due.extend(can_raise_version(machine).then_some(Due::MachineVersion));
        }
        due
    }

    fn losses(&mut self, clocks: Clocks, machine: &Machine, leases: &mut Leases) -> Vec<Due> {
        // Time without a quorum does not count against other nodes' leases.
        if clocks.missed != self.excused {
            leases.excuse(clocks.missed.time.saturating_sub(self.excused.time), clocks.now);
            self.excused = clocks.missed;
        }
        let others = machine.nodes().iter().filter(|row| row.is_up() && row.id != self.node);
        let loss = |row: &Node| {
            let silence = leases.give_up(row.id, row.epoch, self.silence_max, clocks.now)?;
            Some(Due::Loss { node: row.id, epoch: row.epoch, silence })
        };
        others.filter_map(loss).collect()
    }
}

impl Machine {
    /// The deadlines and the work that wait for an entry. At a lone site, the standby makes that entry.
    pub fn due_at(&self, time: ClusterTime) -> impl Iterator<Item = Due> + use<> {
        let has_deadline =
            self.next_deadline().is_some_and(|at| at <= time) || self.has_figures_due(time);
        [has_deadline.then_some(Due::Deadline), self.has_work().then_some(Due::Work)]
            .into_iter()
            .flatten()
    }
}

/// True when every member supports this program's machine version, and it is not in force yet.
fn can_raise_version(machine: &Machine) -> bool {
    let is_behind = |node: &Node| node.is_member() && node.supports < MACHINE_VERSION;
    machine.header().machine_version < MACHINE_VERSION
        && !machine.nodes().iter().any(is_behind)
        && !machine.is_converting()
}

/// Anchors the log's wall-clock time when it has none or is off.
fn clock_change(Clocks { time, utc, .. }: Clocks, machine: &Machine) -> Option<Due> {
    // Before there is a cluster there is no clock to set.
    let utc = utc.filter(|_| machine.header().machine_version > 0)?;
    let anchor = machine.queue().counters().wall;
    let is_far = |log: &UtcMillis| utc.0 >= log.0 + BEHIND_MS || log.0 >= utc.0 + AHEAD_MS;
    let far = anchor.map(|anchor| anchor.utc_at(time)).filter(is_far);
    let jump = far.map(|from| Due::ClockJump { from, to: utc });
    let correction =
        anchor.is_none_or(|anchor| is_off(anchor, time, utc)).then_some(Due::ClockCorrection(utc));
    jump.or(correction)
}

/// True when the clock differs enough from the log, and the anchor is old enough, to be worth an entry.
fn is_off(anchor: WallAnchor, now: ClusterTime, clock: UtcMillis) -> bool {
    let off = anchor.utc_at(now).0.abs_diff(clock.0);
    now.since(anchor.at).0 >= ANCHOR_EVERY_MS && off >= ANCHOR_OFF_MS
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the anchor is corrected when it is off by enough, in either direction, and not over and over.
    #[test]
    fn the_anchor_is_corrected_when_it_is_off() {
        let anchor = WallAnchor { at: ClusterTime(1_000), utc: UtcMillis(50_000) };
        let late = ClusterTime(1_000 + ANCHOR_EVERY_MS);
        let right = 50_000 + ANCHOR_EVERY_MS;
        for (now, clock, off) in [
            (late, right, false),
            (late, right + ANCHOR_OFF_MS - 1, false),
            (late, right + ANCHOR_OFF_MS, true),
            (late, right - ANCHOR_OFF_MS, true),
            (ClusterTime(2_000), 0, false),
        ] {
            assert_eq!(is_off(anchor, now, UtcMillis(clock)), off, "{now} {clock}");
        }
    }
}
