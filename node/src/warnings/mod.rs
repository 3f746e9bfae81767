//! Warnings of what will run out unless somebody acts, for `tandem cluster status`, the metrics and the log.
//!
//! Each node judges its own host, and asks the others for their findings and their load. That runs in the background, so
//! a status waits for nothing, and works without a majority.

mod disks;
mod ends;
mod events;
mod gather;
mod kind;
mod site_loss;

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::future::join_all;
use parking_lot::Mutex;
use tandem_common::tls::Credentials;
use tandem_proto::{
    api::v1::{Storage, Warning},
    cluster::v1::HostOutlook,
};

use self::{disks::Disk, kind::Kind};
use crate::{
    cluster::{consensus::Core, server::Membership, transport::own_relay},
    metrics,
    node_config::Config,
    recordings, ticks,
};

/// Warnings in the status of the cluster.
/// At the limit: further ones are left out.
const WARNINGS_MAX: usize = 100;
const LOOK_EVERY: Duration = Duration::from_secs(5);
/// Measuring a backup reads its folders, so it is done only at every twelfth look.
const LOOKS_PER_BACKUP: u64 = 12;
/// A warning that lasts, or that comes and goes with the load, is logged again after this long.
const LOG_AGAIN_AFTER: Duration = Duration::from_secs(86_400);

/// The latest findings of this node.
#[derive(Debug, Default)]
pub(crate) struct Warnings {
    disks: Mutex<Vec<Disk>>,
    events: Mutex<events::Kept>,
    own: Mutex<HostOutlook>,
    all: Mutex<Vec<Warning>>,
}

impl Warnings {
    /// Those of the cluster, and of all nodes that answer.
    pub(crate) fn all(&self) -> Vec<Warning> {
        self.all.lock().clone()
    }

    /// What other nodes are told of this host.
    pub(crate) fn own(&self) -> HostOutlook {
        self.own.lock().clone()
    }

    /// Looks until the process ends. Disks have loops of their own, so that one that hangs hides no other warning.
    pub(crate) async fn keep(
        self: Arc<Self>,
        membership: Arc<Membership>,
        recordings: Arc<recordings::Store>,
        credentials: Credentials,
    ) {
        let core = membership.until_member().await;
        let config = membership.config();
        tokio::join!(
            self.keep_disks(config),
            self.keep_events(&core),
            self.keep_judging(&core, config, &recordings, &credentials)
        );
    }

    async fn keep_disks(&self, config: &Arc<Config>) {
        let (mut looks, mut backup_bytes) = (ticks::every(LOOK_EVERY), 0_u64);
        for look in 0..u64::MAX {
            looks.tick().await;
            let config = Arc::clone(config);
            let measuring = tokio::task::spawn_blocking(move || {
                let mut bytes = backup_bytes;
                if look.is_multiple_of(LOOKS_PER_BACKUP) {
                    match disks::newest_backup_bytes(&config.node.backup_dir()) {
                        Ok(measured) => bytes = measured,
                        // It may have been removed meanwhile. A backup that fails says so itself.
                        Err(error) => {
                            tracing::debug!(%error, "the newest backup cannot be measured")
                        }
                    }
                }
                (bytes, disks::measure(&config, bytes))
            });
            // The runtime is ending, or the panic has been logged.
            let Ok((bytes, found)) = measuring.await else { continue };
            backup_bytes = bytes;
            for disk in &found {
                metrics::FOLDER_FREE.gauge(&[disk.folder.word()]).set(disk.free_bytes as f64);
                metrics::FOLDER_SIZE.gauge(&[disk.folder.word()]).set(disk.size_bytes as f64);
            }
            *self.disks.lock() = found;
        }
    }

    async fn keep_events(&self, core: &Core) {
        let mut looks = ticks::every(LOOK_EVERY);
        loop {
            looks.tick().await;
            match events::Kept::read(core).await {
                Ok(kept) => *self.events.lock() = kept,
                // A store that has failed ends the node, and says why.
                Err(error) => tracing::debug!(%error, "the kept events cannot be counted now"),
            }
        }
    }

    async fn keep_judging(
        &self,
        core: &Core,
        config: &Config,
        recordings: &recordings::Store,
        credentials: &Credentials,
    ) {
        let (mut looks, mut logged) = (ticks::every(LOOK_EVERY), Logged::default());
        loop {
            looks.tick().await;
            let mut own = self.judge_host(core, config, credentials).await;
            own.warnings.extend(of_storages(&config.node.name, recordings.storages_shown(core)));
            own.warnings.extend(of_upgrade(core, &config.node.name));
            self.own.lock().clone_from(&own);
            let mut all = judge_cluster(core, own).await;
            tell(&all, &config.node.name, &mut logged);
            all.truncate(WARNINGS_MAX);
            *self.all.lock() = all;
        }
    }

    async fn judge_host(
        &self,
        core: &Core,
        config: &Config,
        credentials: &Credentials,
    ) -> HostOutlook {
        // The status says of each node whether its relay answers.
        let relay = own_relay::describe(config, &core.peers).await.ok();
        let node = config.node.name.as_str();
        let certificates = gather::certificate_ends_s(config, credentials, relay.as_ref());
        let mut warnings =
            ends::of_certificates(node, &certificates, jiff::Timestamp::now().as_second());
        warnings.extend(self.disks.lock().iter().filter_map(|disk| disk.warning(node)));
        let kept = *self.events.lock();
        warnings.extend(kept.warning(node, events::needed_hours(&config.node), &self.disks.lock()));
        HostOutlook {
            warnings,
            relay: relay.map(gather::relay_load),
            trunks: gather::own_trunks(core, config),
        }
    }
}

fn of_storages(node: &str, storages: Vec<Storage>) -> impl Iterator<Item = Warning> {
    storages.into_iter().filter(|storage| !storage.problem.is_empty()).map(move |storage| {
        let message = format!("node {node} and the storage {}: {}", storage.name, storage.problem);
        Kind::Storage.of_node(node, message)
    })
}

/// Each upgraded node says it for itself, so that the nodes of the older release show it too.
fn of_upgrade(core: &Core, node: &str) -> Option<Warning> {
    // A new node's replica has no machine version yet.
    let is_coming = core
        .store
        .read(|replica, _| !replica.0.nodes().is_empty() && replica.0.has_changes_coming());
    let message = format!(
        "the release of node {node} has new defaults; ask that node by `tandem cluster upgrade plan` what will change"
    );
    is_coming.then(|| Kind::Upgrade.of_node(node, message))
}

/// It names no token and no user, because viewers see it.
fn of_leavers_tokens(core: &Core) -> Option<Warning> {
    let now = core.utc();
    let is_open = core
        .store
        .read(|replica, _| replica.0.tokens_of_leavers().any(|token| now < token.expires));
    let message = "a removed user has created a token that still works, and may have kept a copy; find it with \
        `tandem token list`, give its program a new one, and revoke it";
    is_open.then(|| Kind::Token.of_cluster(message.to_owned()))
}

async fn judge_cluster(core: &Core, own: HostOutlook) -> Vec<Warning> {
    let awaits_confirmation = core.store.read(|replica, _| replica.0.awaits_confirmation());
    let hosts = gather::hosts(core);
    let mut questions = Vec::new();
    for &node in hosts.keys() {
        if node != core.member.node {
            questions.push(gather::outlook_of(core, node));
        }
    }
    let answers = join_all(questions).await;
    let mut outlooks: BTreeMap<_, _> = answers.into_iter().flatten().collect();
    outlooks.insert(core.member.node, own);

    let now_s = i64::try_from(core.utc().0 / 1_000).unwrap_or_default();
    let mut all = Vec::from_iter(ends::of_tokens(&gather::token_ends_s(core), now_s));
    all.extend(of_leavers_tokens(core));
    if awaits_confirmation {
        let message = "the cluster was recovered, or restored without its old data directory, so no credential works, no webhook \
            gets events and no recording expires; repeat the revocations, erasures and legal holds that it has lost, and run `tandem cluster confirm-restore`";
        all.push(Kind::Restore.of_cluster(message.to_owned()));
    }
    for outlook in outlooks.values_mut() {
        all.append(&mut outlook.warnings);
    }
    // Without one node's load, the others would seem to get its share too.
    let loaded = hosts.into_iter().map(|(node, host)| {
        let HostOutlook { relay, trunks, .. } = outlooks.remove(&node)?;
        Some(site_loss::Host { relay, trunks, ..host })
    });
    if let Some(hosts) = loaded.collect::<Option<Vec<_>>>() {
        all.extend(site_loss::warnings(&hosts, &gather::shared_trunks(core)));
    }
    all
}

/// When the warnings of each kind were last logged, and how many there were.
#[derive(Debug, Default)]
struct Logged(BTreeMap<Kind, (Instant, usize)>);

impl Logged {
    fn is_due(&mut self, kind: Kind, count: usize, now: Instant) -> bool {
        let known = match self.0.get(&kind) {
            Some(&(at, known)) if now.saturating_duration_since(at) < LOG_AGAIN_AFTER => known,
            _ => 0,
        };
        if count > known {
            self.0.insert(kind, (now, count));
        }
        count > known
    }
}

/// Puts the warnings about this node and about the whole cluster into its metrics and its log.
fn tell(all: &[Warning], node: &str, logged: &mut Logged) {
    for kind in Kind::ALL {
        let is_ours = |warning: &&Warning| {
            warning.kind == kind.word() && (warning.node.is_empty() || warning.node == node)
        };
        let ours: Vec<&Warning> = all.iter().filter(is_ours).collect();
        metrics::WARNINGS.gauge(&[kind.word()]).set(ours.len() as f64);
        if logged.is_due(kind, ours.len(), Instant::now()) {
            for warning in ours {
                let what = warning.message.as_str();
                tracing::warn!(
                    kind = kind.word(),
                    what,
                    "something will run out unless somebody acts"
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a warning that comes and goes is logged once a day, and a further one of its kind at once.
    #[test]
    fn a_warning_is_logged_daily() {
        let (mut logged, now) = (Logged::default(), Instant::now());
        let due = [0, 1, 1, 0, 1, 2].map(|count| logged.is_due(Kind::Disk, count, now));
        assert_eq!(due, [false, true, false, false, false, true]);
        assert!(logged.is_due(Kind::Disk, 1, now + LOG_AGAIN_AFTER));
    }
}
