//! What shows that a fault has happened, and that it is over. Without that, a drill cannot pass.

use tandem_cluster::{
    calls::leg::Owner,
    drills::{Cast, Kind, Step},
    ids::NodeId,
};
use tandem_routing::entity::SiteState;

use super::{peers, readiness::Survey};
use crate::cluster::consensus::Core;

/// The cluster just before a step's fault.
#[derive(Debug)]
pub(super) struct Before {
    pub(super) survey: Survey,
}

impl Before {
    fn names(&self, nodes: &[NodeId]) -> String {
        nodes.iter().map(|node| self.survey.name_of(*node)).collect::<Vec<_>>().join(", ")
    }

    /// Those of these nodes whose epoch has ended since.
    fn lost(&self, core: &Core, nodes: &[NodeId]) -> Vec<NodeId> {
        let asked = self.survey.up().filter(|node| nodes.contains(&node.id));
        let owners: Vec<_> = asked.map(|node| Owner { node: node.id, epoch: node.epoch }).collect();
        core.store.read(|replica, _| {
            owners.iter().filter(|it| !replica.0.is_current_epoch(**it)).map(|it| it.node).collect()
        })
    }

    /// Those of these nodes whose relay is another process now. One that does not answer may only be slow.
    pub(super) async fn relays_ended(&self, core: &Core, nodes: &[NodeId]) -> Vec<NodeId> {
        let mut now = peers::inspect(core, nodes).await;
        now.retain(|node, seen| {
            self.survey
                .seen
                .get(node)
                .is_some_and(|it| it.relay_incarnation != seen.relay_incarnation)
                && !seen.relay_incarnation.is_empty()
        });
        now.into_keys().collect()
    }

    /// True when these nodes have held something back, and their relays too. One of an older release would not.
    async fn have_cut(&self, core: &Core, nodes: &[NodeId]) -> bool {
        let now = peers::inspect(core, nodes).await;
        nodes.iter().all(|node| {
            let both = now.get(node).zip(self.survey.seen.get(node));
            both.is_some_and(|(now, then)| {
                now.held_back > then.held_back && now.relay_cuts > then.relay_cuts
            })
        })
    }

    /// A sentence that says what shows the fault, once something does.
    pub(super) async fn evidence(
        &self,
        core: &Core,
        step: &Step,
        cast: &Cast,
        led_before: NodeId,
    ) -> Option<String> {
        let lost = self.lost(core, &cast.struck);
        let declared = format!("The cluster declared {} lost.", self.names(&lost));
        let relays = |ended: Vec<NodeId>| {
            (!ended.is_empty())
                .then(|| format!("The relay of {} is a new process.", self.names(&ended)))
        };
        match step.kind {
            Kind::NodeCrash | Kind::NodeFreeze | Kind::SiteLoss => {
                (lost.len() == cast.struck.len()).then_some(declared)
            }
            Kind::Observe if !lost.is_empty() => Some(declared),
            Kind::Observe | Kind::RelayCrash => relays(self.relays_ended(core, &cast.struck).await),
            Kind::LeaderMove => {
                let now = core.leader().filter(|now| *now != led_before)?;
                Some(format!(
                    "Leadership went from {} to {}.",
                    self.names(&[led_before]),
                    self.names(&[now])
                ))
            }
            Kind::SiteDrain => {
                let site = step.site.as_ref()?;
                let state = core
                    .store
                    .read(|replica, _| replica.0.queue().site_named(site).map(|row| row.state));
                (state == Some(SiteState::Draining))
                    .then(|| format!("The log had {site} as draining."))
            }
            Kind::SiteIsolate => (lost.len() == cast.struck.len()
                && self.have_cut(core, &cast.struck).await)
                .then_some(declared),
            Kind::LinkLoss => {
                let ends = [&cast.struck[..], &cast.cut_off].concat();
                let held = format!(
                    "{} and their relays held back what was for the other site.",
                    self.names(&ends)
                );
                self.have_cut(core, &ends).await.then_some(held)
            }
            Kind::Restore => None,
        }
    }

    /// Says of each node that took calls before, and does not now, what is the matter.
    pub(super) async fn not_back(&self, core: &Core) -> Vec<String> {
        let nodes: Vec<NodeId> = self
            .survey
            .seen
            .iter()
            .filter(|(_, seen)| seen.takes_calls)
            .map(|(node, _)| *node)
            .collect();
        let now = peers::inspect(core, &nodes).await;
        let matter = |node: &NodeId| {
            let name = self.survey.name_of(*node);
            Some(match now.get(node) {
                None => format!(
                    "{name} has not come back: its process does not answer. Check that its host runs, and that its supervisor \
                     restarts it (`systemctl status tandem-node`). After 20 starts in ten minutes, the packaged unit needs \
                     `systemctl reset-failed tandem-node`."
                ),
                Some(seen) if seen.relay_incarnation.is_empty() => format!(
                    "The relay of {name} has not come back, and its calls are silent. Check that its supervisor restarts it \
                     (`systemctl status tandem-relay`). If it cannot start, stop the node too, so that the calls move."
                ),
                Some(seen) if !seen.takes_calls || !core.is_up(*node) => {
                    format!("{name} runs, but takes no calls. `tandem cluster status` says why.")
                }
                Some(_) => return None,
            })
        };
        nodes.iter().filter_map(matter).collect()
    }
}
