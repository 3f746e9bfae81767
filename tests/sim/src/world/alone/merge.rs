//! Carries out the orders of `tandem_cluster::alone::Merge`, as `node/src/cluster/alone/merge.rs` does.

use serde::{Deserialize, Serialize};
use tandem_callcontrol::io::{Input, Side};
use tandem_cluster::{
    alone::{Link, MergeCommand, MergeOrder, Past, fact_key},
    ids::{NodeId, Ordinal},
    limits::MERGE_STEP_MS_MAX,
};

use super::judge;
use crate::world::World;

/// Far fewer than a node sends, so that a short stint takes several steps too.
const FACTS_PER_STEP: usize = 24;

/// What befalls a standby while its copy is closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Blow {
    CutOff,
    Restarts,
}

/// What must happen before the next order.
#[derive(Debug, Clone, Copy)]
pub(super) enum Awaited {
    Time { at_ms: u64 },
    Outcome { operation: usize },
    Replica { index: u64, until_ms: u64 },
}

impl World {
    pub(super) fn merge_on(&mut self, node: u64, link: Link) -> Option<()> {
        let now = self.now;
        let process = self.nodes.get_mut(&node)?.process.as_mut()?;
        let lone = process.lone.as_mut()?;
        match lone.awaited {
            Some(Awaited::Time { at_ms }) if now < at_ms => return None,
            Some(Awaited::Outcome { operation }) => {
                match self.operations[operation].outcome.as_ref()? {
                    Ok(Ok(reply)) => lone.merge.replied(reply),
                    Ok(Err(_)) | Err(_) => lone.merge.failed(),
                }
            }
            Some(Awaited::Replica { index, until_ms }) if process.replica.applied < index => {
                if now < until_ms {
                    return None;
                }
                lone.merge.failed();
            }
            Some(Awaited::Time { .. } | Awaited::Replica { .. }) | None => {}
        }
        lone.awaited = None;
        lone.merge.look(&process.replica.machine, NodeId(node));
        match lone.merge.next(&lone.copy, process.epoch, link, &mut process.pace) {
            MergeOrder::Rest(time) => lone.awaited = Some(Awaited::Time { at_ms: now + time.0 }),
            MergeOrder::SendFacts { stint, first } => self.send_facts(node, stint, first)?,
            MergeOrder::Close => self.close_copy(node)?,
            MergeOrder::Send(step) => self.send_step(node, step)?,
            MergeOrder::CatchUp => {
                lone.awaited = Some(Awaited::Replica {
                    index: self.log.index,
                    until_ms: now + MERGE_STEP_MS_MAX,
                });
            }
            MergeOrder::Reopen => {
                self.checks.alone.reached.insert("broken-off");
                self.open_copy(node, true)?;
            }
            MergeOrder::Finish => self.end_stint(node)?,
        }
        Some(())
    }

    fn close_copy(&mut self, node: u64) -> Option<()> {
        let time = self.cluster_time(node);
        let applied =
            self.entry_alone(node, judge::Kind::Crossing, |copy| copy.close_copy(time))?;
        self.show_effects(node, &applied);
        if let Some((after_ms, blow)) = self.blow_for_merge.take() {
            self.at(after_ms, crate::world::Ev::MergeIsStruck { node, blow });
        }
        let lone = self.lone_mut(node)?;
        lone.merge.closed(lone.copy.live_steps());
        Some(())
    }

    pub(in crate::world) fn strike_merge(&mut self, node: u64, blow: Blow) {
        match blow {
            Blow::CutOff => {
                self.isolated.insert(node);
                self.at(2 * MERGE_STEP_MS_MAX, crate::world::Ev::LinkIsBack { node });
            }
            Blow::Restarts => {
                self.crash_node(node, false);
                self.start_node(node);
            }
        }
    }

    fn send_facts(&mut self, node: u64, stint: Ordinal, first: u64) -> Option<()> {
        let facts =
            self.nodes[&node].journal.as_ref()?.range(fact_key(first)..).take(FACTS_PER_STEP);
        let facts =
            facts.map(|(_, value)| Past::read(value).expect("our own fact reads")).collect();
        self.send_step(node, MergeCommand::Past { stint, first, facts })
    }

    fn send_step(&mut self, node: u64, step: MergeCommand) -> Option<()> {
        let operation = self.ask_cluster(node, step.into(), MERGE_STEP_MS_MAX)?;
        self.lone_mut(node)?.awaited = Some(Awaited::Outcome { operation });
        Some(())
    }

    fn end_stint(&mut self, node: u64) -> Option<()> {
        self.node_mut(node).disk.sync();
        self.node_mut(node).journal = None;
        self.checks.alone.merged(node);
        let process = self.process_mut(node)?;
        process.has_served = true;
        let (lone, grant, lease, number) =
            (process.lone.take()?, process.grant?, process.lease, process.number);
        self.cross(node, grant, Side::Cluster);
        if let Some((epoch, until)) = lease {
            self.tell(node, Input::Lease { epoch, until });
        }
        for (asker, command, _) in lone.waiting {
            self.propose_as(node, number, asker, command, MERGE_STEP_MS_MAX);
        }
        Some(())
    }
}
