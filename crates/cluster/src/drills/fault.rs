//! A drill's fault: what each node does for it, and until when (invariant G1).

use serde::{Deserialize, Serialize};
use tandem_routing::time::{ClusterTime, Millis};

use super::{Kind, Phase};
use crate::{
    ids::{NodeId, Ordinal},
    machine::Machine,
};

/// From the entry of a fault to its beginning. Every node that has a part must ask for its deadline meanwhile.
pub(super) const LEAD: Millis = Millis(1_500);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// The ordinal of the command that has committed it.
    pub id: Ordinal,
    pub from: ClusterTime,
    pub until: ClusterTime,
    /// The nodes that have learnt their deadline in time.
    pub armed: Vec<NodeId>,
}

/// What a node does when a fault begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Act {
    /// If it leads.
    GiveUpLeadership,
    Crash,
    Freeze,
    CrashRelay,
    /// The relay ends first, so that it cannot report the node's exit. Restarted, the node ignores SIP.
    GoDark,
}

/// One node's part in a fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    pub act: Option<Act>,
    /// It sends nothing to these nodes and their relays, and they send nothing to it.
    pub cut_from: Vec<NodeId>,
}

/// When a node suffers a fault, in milliseconds of its own clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    pub fault: Ordinal,
    pub from_ms: u64,
    pub until_ms: u64,
}

impl Window {
    /// The log has measured both times from a moment between the node's question and the answer. So the fault begins no
    /// earlier and ends no later than the log says, however long either was under way. `None` when no time is left.
    #[must_use]
    pub fn new(
        fault: Ordinal,
        (asked_ms, answered_ms): (u64, u64),
        begins_in: Millis,
        ends_in: Millis,
    ) -> Option<Self> {
        let (from_ms, until_ms) = (answered_ms + begins_in.0, asked_ms + ends_in.0);
        (from_ms < until_ms).then_some(Self { fault, from_ms, until_ms })
    }

    /// True when the fault must end. After a restart the node's replica may be older than the fault, and then says nothing.
    #[must_use]
    pub fn is_over(&self, now_ms: u64, replica: &Machine) -> bool {
        let knows_it = replica.queue().counters().ordinal >= self.fault;
        now_ms >= self.until_ms
            || knows_it && replica.standing_fault().is_none_or(|fault| fault.id != self.fault)
    }
}

impl Machine {
    /// The fault that has not been called off: by a stop, by its runner, or by the loss of its runner.
    #[must_use]
    pub fn standing_fault(&self) -> Option<&Fault> {
        let (drill, turn) = self.running_drill()?;
        let stands = matches!(turn.phase, Phase::Fault | Phase::Hold)
            && drill.stopped_by.is_none()
            && self.is_current_epoch(turn.runner);
        if stands { turn.fault.as_ref() } else { None }
    }

    /// A node's part in the standing fault.
    #[must_use]
    pub fn part_of(&self, node: NodeId) -> Option<(Ordinal, Part)> {
        let (fault, (drill, turn)) = (self.standing_fault()?, self.running_drill()?);
        let (kind, cast) = (drill.step()?.kind, &turn.cast);
        let is_struck = cast.struck.contains(&node);
        let act = match kind {
            Kind::LeaderMove => Some(Act::GiveUpLeadership),
            Kind::NodeCrash if is_struck => Some(Act::Crash),
            Kind::NodeFreeze if is_struck => Some(Act::Freeze),
            Kind::RelayCrash if is_struck => Some(Act::CrashRelay),
            Kind::SiteLoss if is_struck => Some(Act::GoDark),
            _ => None,
        };
        let cut_from = match act {
            Some(Act::GoDark) => {
                cast.cut_off.iter().chain(&cast.struck).copied().filter(|it| *it != node).collect()
            }
            _ if is_struck => cast.cut_off.clone(),
            _ if cast.cut_off.contains(&node) => cast.struck.clone(),
            _ => Vec::new(),
        };
        (act.is_some() || !cut_from.is_empty()).then_some((fault.id, Part { act, cut_from }))
    }
}
