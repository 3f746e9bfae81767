//! Leads a standby through its merge: facts whenever there is a link, and the rest once that link is steady.
//!
//! The node and the simulation both step this value. They carry out each order, and then ask for the next.

use std::collections::VecDeque;

use tandem_routing::time::{ClusterTime, Millis};

use super::{Link, MergeCommand, Pace, Stint};
use crate::{
    calls::leg::Owner,
    command::Reply,
    ids::{Epoch, NodeId, Ordinal},
    limits::{CLOCKS_APART_MS_MAX, MERGE_STEP_MS_MAX},
    machine::Machine,
};

const LOOK_EVERY: Millis = Millis(100);
/// While the copy is open nobody waits for its facts, so they leave the log and the link to other decisions most of the time.
const FACTS_EVERY: Millis = Millis(60);

/// What the standby does next. If that fails, it calls [`Merge::failed`].
#[derive(Debug)]
pub enum MergeOrder {
    /// Wait until so long after the order before was given.
    Rest(Millis),
    /// Propose the journal's facts from `first` on, as many as fit a step, and call [`Merge::replied`].
    SendFacts {
        stint: Ordinal,
        first: u64,
    },
    /// Close the copy, and call [`Merge::closed`]. Commands wait from now on.
    Close,
    Send(MergeCommand),
    /// Wait until the replica has all that is committed. Call control goes on with it, so it must have the legs.
    CatchUp,
    /// Open the copy again, because the merge has broken off.
    Reopen,
    /// Sync the replica, and then remove the journal and the copy. The cluster has everything. After a power loss, a replica
    /// from before the merge would make a copy that hangs up the calls which the merge has brought back.
    Finish,
}

/// How far a merge has come.
#[derive(Debug, Default)]
pub struct Merge {
    stage: Stage,
    /// The node's epoch in the cluster when the latest try began. All steps of a try go under it, because its end makes
    /// the cluster take over the legs that it has got.
    epoch: Option<Epoch>,
    /// The number of facts that the cluster has, and its time, by its latest reply.
    taken: u64,
    cluster_time: ClusterTime,
    /// The cluster has given this node legs that another one could serve.
    has_stranded_legs: bool,
}

#[derive(Debug, Default)]
enum Stage {
    /// The copy is open, and no try is under way.
    #[default]
    Idle,
    /// The copy is open, and a step of facts has gone.
    SentFacts(Backlog),
    /// The copy is open, and the next step of facts is due.
    Rested(Backlog),
    /// The copy is closed. Its last facts go, and then these steps.
    Closed(VecDeque<MergeCommand>),
    CatchingUp,
    /// A step has failed while the copy was closed.
    BrokenOff,
    /// A step has failed, and the copy is open.
    SetBack,
}

/// What the copy had when a try began. A busy site would never close if it waited for later facts too.
#[derive(Debug, Clone, Copy)]
struct Backlog {
    facts: u64,
    time: ClusterTime,
}

impl Merge {
    /// Looks at this node's replica of the cluster, before each order.
    pub fn look(&mut self, cluster: &Machine, node: NodeId) {
        self.has_stranded_legs = matches!(self.stage, Stage::Idle)
            && self.epoch.is_some_and(|epoch| cluster.has_stranded_legs(Owner { node, epoch }));
    }

    /// The next order. `epoch` is the node's in the cluster, while it has one.
    ///
    /// # Panics
    /// If the machine is no copy.
    pub fn next(
        &mut self,
        copy: &Machine,
        epoch: Option<Epoch>,
        link: Link,
        pace: &mut Pace,
    ) -> MergeOrder {
        let &Stint { id: stint, facts, .. } = copy.stint().expect("only a copy is merged");
        let send_facts = MergeOrder::SendFacts { stint, first: self.taken };
        if epoch != self.epoch && !matches!(self.stage, Stage::Idle) {
            self.failed();
        }
        let (stage, order) = match std::mem::take(&mut self.stage) {
            Stage::Idle => {
                // The first step of an epoch tells the cluster that this site is alone, if it does not know that.
                let is_due = epoch != self.epoch
                    || self.taken < facts
                    || self.has_stranded_legs
                    || pace.is_steady();
                if !is_due || epoch.is_none() || link != Link::Leased {
                    return MergeOrder::Rest(LOOK_EVERY);
                }
                self.epoch = epoch;
                (Stage::SentFacts(Backlog { facts, time: copy.now() }), send_facts)
            }
            Stage::SentFacts(backlog) if self.taken < backlog.facts => {
                (Stage::Rested(backlog), MergeOrder::Rest(FACTS_EVERY))
            }
            Stage::Rested(backlog) => (Stage::SentFacts(backlog), send_facts),
            Stage::SentFacts(backlog) if pace.is_steady() && self.may_close(backlog) => {
                (Stage::Closed(VecDeque::new()), MergeOrder::Close)
            }
            Stage::SentFacts(_) => (Stage::Idle, MergeOrder::Rest(LOOK_EVERY)),
            Stage::Closed(steps) if self.taken < facts => (Stage::Closed(steps), send_facts),
            Stage::Closed(mut steps) => match steps.pop_front() {
                Some(step) => (Stage::Closed(steps), MergeOrder::Send(step)),
                None => (Stage::CatchingUp, MergeOrder::CatchUp),
            },
            Stage::CatchingUp => {
                pace.has_merged();
                (Stage::CatchingUp, MergeOrder::Finish)
            }
            Stage::BrokenOff => {
                pace.breaks_off();
                (Stage::SetBack, MergeOrder::Reopen)
            }
            Stage::SetBack => (Stage::Idle, MergeOrder::Rest(Millis(MERGE_STEP_MS_MAX))),
        };
        self.stage = stage;
        order
    }

    /// The cluster's time has stood still if it had no leader. It catches up with this node's, which leases tell it.
    fn may_close(&self, backlog: Backlog) -> bool {
        self.cluster_time + Millis(CLOCKS_APART_MS_MAX) >= backlog.time
    }

    pub const fn replied(&mut self, reply: &Reply) {
        if let Reply::Merged { facts, now } = *reply {
            self.taken = facts;
            self.cluster_time = now;
        }
    }

    /// Takes the [steps](Machine::live_steps) of the closed copy.
    pub fn closed(&mut self, steps: Vec<MergeCommand>) {
        self.stage = Stage::Closed(steps.into());
    }

    pub fn failed(&mut self) {
        self.stage = if self.has_closed() { Stage::BrokenOff } else { Stage::SetBack };
    }

    #[must_use]
    pub const fn has_closed(&self) -> bool {
        match self.stage {
            Stage::Closed(_) | Stage::CatchingUp | Stage::BrokenOff => true,
            Stage::Idle | Stage::SentFacts(_) | Stage::Rested(_) | Stage::SetBack => false,
        }
    }

    /// The number of facts that the cluster has.
    #[must_use]
    pub const fn taken(&self) -> u64 {
        self.taken
    }
}
