//! What a drill checks at a site that may serve alone (`docs/adr/0037-a-lone-site-runs-a-copy-and-merges-facts.md`).

use std::{collections::BTreeMap, ops::ControlFlow};

use anyhow::{Context, Result};
use tandem_cluster::{
    alone::lane,
    drills::{DRILL_LINES, Kind, Step},
    history::EndedContact,
    ids::{ContactId, NodeId, Ordinal, SiteId, TenantId},
    limits::{CUT_SOON_MS, STEADY_MS, STEADY_MS_MAX},
    machine::{Machine, history_key},
    node::Node,
};
use tandem_raft_store::Order;
use tandem_routing::{
    name::Name,
    time::{ClusterTime, Millis},
};
use tokio::time::Instant;

use super::{peers, readiness::Survey};
use crate::cluster::{
    consensus::Core,
    storage::{GROUP, Store, read_aside},
};

/// A standby merges when its link has been steady for so long.
const STEADY: Millis = Millis(STEADY_MS);
/// It waits for so long at most if it has served alone [`LATELY`]. The slack of a phase's deadline covers this.
const STEADY_MAX: Millis = Millis(STEADY_MS_MAX);
pub(super) const LATELY: Millis = Millis(CUT_SOON_MS);

/// The node that serves this site when it is cut off. `None` if the site refuses.
pub(crate) fn standby_at<'a>(machine: &'a Machine, site: Option<&Name>) -> Option<&'a Node> {
    let site = machine.queue().site_named(site?)?;
    machine.nodes().get(&machine.standby_of(site.id)?)
}

/// The standbys of a step's sites. There is none where the sites refuse.
#[derive(Debug)]
pub(super) struct Standbys {
    nodes: Vec<Node>,
    /// The one that the step cuts off, and that must begin to serve.
    pub(super) isolated: Option<Node>,
    /// When it was cut off, while the cut lasts.
    pub(super) cut_at: Option<Instant>,
    /// From then until it has said that it serves.
    pub(super) served_after_ms: Option<u64>,
}

impl Standbys {
    pub(super) fn of(core: &Core, step: &Step) -> Self {
        let [own, other] = core.store.read(|replica, _| {
            [&step.site, &step.other].map(|site| standby_at(&replica.0, site.as_ref()).cloned())
        });
        Self {
            isolated: if step.kind == Kind::SiteIsolate { own.clone() } else { None },
            nodes: own.into_iter().chain(other).collect(),
            cut_at: None,
            served_after_ms: None,
        }
    }

    /// True while the cut lasts and the site serves alone.
    pub(super) fn takes_callers(&self) -> bool {
        self.cut_at.is_some() && self.served_after_ms.is_some()
    }

    /// Asks the isolated standby during the cut. Returns a sentence when it first says that it serves.
    pub(super) async fn look(&mut self, core: &Core) -> Option<String> {
        let (standby, cut_at) = (self.isolated.as_ref()?, self.cut_at?);
        if self.served_after_ms.is_some()
            || !peers::inspect(core, &[standby.id]).await.get(&standby.id)?.serves_alone
        {
            return None;
        }
        self.served_after_ms = Some(cut_at.elapsed().as_millis().try_into().unwrap_or(u64::MAX));
        Some(format!("{} serves alone", standby.name))
    }

    /// How long the standbys may wait for a steady link, by what they have said before the fault.
    pub(super) fn steady(&self, before: &Survey) -> Option<Millis> {
        let is_wary =
            |node: &Node| before.seen.get(&node.id).is_some_and(|seen| seen.served_alone_lately);
        self.nodes.iter().map(|node| if is_wary(node) { STEADY_MAX } else { STEADY }).max()
    }

    /// Says of each standby whose site is still away, or that still serves alone, that it has not merged.
    pub(super) async fn unmerged(&self, core: &Core) -> Vec<String> {
        let ids: Vec<NodeId> = self.nodes.iter().map(|node| node.id).collect();
        let seen = peers::inspect(core, &ids).await;
        let is_unmerged = |node: &&Node| {
            seen.get(&node.id).is_none_or(|seen| seen.serves_alone)
                || core.store.read(|replica, _| is_away(&replica.0, node.site))
        };
        let finding = |node: &Node| {
            format!(
                "The site of {} has not merged with the cluster. `tandem cluster status` at that node shows what is left, \
                 and its log says why.",
                node.name
            )
        };
        self.nodes.iter().filter(is_unmerged).map(finding).collect()
    }
}

/// True while the majority counts this site as away.
pub(super) fn is_away(machine: &Machine, site: SiteId) -> bool {
    machine.standbys().get(&site).is_some_and(|standby| standby.absence.is_some())
}

/// How many records each caller of a drill has, of those that have ended after `since` in the cluster or at this site.
pub(super) async fn records_of_test_callers(
    core: &Core,
    site: SiteId,
    since: ClusterTime,
) -> Result<BTreeMap<String, usize>> {
    core.linearize().await?;
    core.store.settle_history().await.context("the history cannot be read")?;
    let count = move |store: &Store| {
        let key =
            |ordinal| history_key(GROUP, ContactId { group: GROUP, ordinal: Ordinal(ordinal) });
        let mut records: BTreeMap<String, usize> = BTreeMap::new();
        for ordinals in [lane(SiteId(0)), lane(site)] {
            let (from, to) = (key(ordinals.start), key(ordinals.end));
            store.history_scan((&from, &to), Order::Falling, |_, value| {
                let Some(EndedContact { contact, ended, .. }) = EndedContact::read(value) else {
                    return ControlFlow::Continue(());
                };
                // Within a lane, ids rise with time, so all further contacts began earlier.
                if ended <= since {
                    return ControlFlow::Break(());
                }
                if contact.tenant == TenantId::TESTS
                    && contact.called.as_str().starts_with(DRILL_LINES)
                {
                    *records.entry(contact.caller.expose().to_owned()).or_default() += 1;
                }
                ControlFlow::Continue(())
            })?;
        }
        Ok(records)
    };
    read_aside(&core.store, count).await.context("the history cannot be read")
}
