//! Holds an upgrade: all nodes run the new program, the machine version stays, and each can go back.
//!
//! A held node tells the log that it supports only the version in force, so no leader raises it. The hold cannot be in the
//! log, which the old program must still read. It is a marker at each node, and held nodes pass it on.

pub(crate) mod lift;
mod marker;

use std::{io, path::Path, sync::Arc, time::Duration};

use futures_util::future::join_all;
use tandem_cluster::{
    command::Command,
    ids::NodeId,
    machine::MACHINE_VERSION,
    upgrade::{Kept, Planned},
};
use tandem_proto::cluster::v1 as wire;
use tonic::Status;

pub use self::marker::carry_hold;
pub(crate) use self::marker::{Course, Decision};
use crate::{cluster::consensus::Core, metrics::UPGRADE_HELD, node_config::Config, ticks};

const PASS_ON_EVERY: Duration = Duration::from_secs(2);
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// What a member says about the upgrade.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Answer {
    /// Its decision, and the highest machine version of its program.
    Has(Decision, u32),
    None,
}

impl From<Decision> for wire::UpgradeDecision {
    fn from(Decision { utc_ms, course, accepted, kept }: Decision) -> Self {
        Self {
            utc_ms,
            is_held: course == Course::Hold,
            program_supports: MACHINE_VERSION.into(),
            accepted_version: accepted.into(),
            kept: kept.0,
        }
    }
}

impl From<wire::UpgradeDecision> for Decision {
    fn from(said: wire::UpgradeDecision) -> Self {
        Self {
            utc_ms: said.utc_ms,
            course: if said.is_held { Course::Hold } else { Course::Finish },
            accepted: said.accepted_version.try_into().unwrap_or_default(),
            kept: Kept(said.kept),
        }
    }
}

async fn on_disk(
    config: &Config,
    work: impl FnOnce(&Path) -> io::Result<Decision> + Send + 'static,
) -> Result<Decision, Status> {
    let dir = config.node.data_dir.clone();
    let done = tokio::task::spawn_blocking(move || work(&dir)).await.map_err(io::Error::other);
    done.and_then(|done| done).map_err(|error| {
        Status::unavailable(format!(
            "the marker of the upgrade in [node] data_dir cannot be used: {error}"
        ))
    })
}

pub(crate) async fn decision(config: &Config) -> Result<Decision, Status> {
    on_disk(config, marker::read).await
}

/// Keeps the later of this decision and this node's, and returns it.
pub(crate) async fn adopt(config: &Config, decision: Decision) -> Result<Decision, Status> {
    on_disk(config, move |dir| marker::adopt(dir, decision)).await
}

/// A raise cannot be undone, so a marker that cannot be read holds.
pub(crate) async fn is_held(config: &Config) -> bool {
    !decision(config).await.is_ok_and(|decision| decision.course == Course::Finish)
}

/// The command with which the leader raises the machine version, or none while the upgrade is held.
///
/// An upgrade that can stop calls, phones or campaigns holds itself, until an operator has accepted its changes.
pub(crate) async fn raise(core: &Core, config: &Config) -> Result<Option<Command>, Status> {
    // A hold reaches the marker before it reaches the log.
    if is_held(config).await {
        return Ok(None);
    }
    let plan = core.store.read(|replica, _| replica.0.upgrade_plan());
    if !plan.is_empty() && decision(config).await?.accepted != MACHINE_VERSION {
        // This node may have been away when the operator said what to keep.
        exchange(core, config).await?;
    }
    let decision = decision(config).await?;
    if decision.course == Course::Hold {
        return Ok(None);
    }
    let is_accepted = decision.accepted == MACHINE_VERSION;
    if !is_accepted && plan.iter().any(Planned::stops_work) {
        tracing::warn!("the upgrade holds itself; `tandem cluster upgrade plan` says why");
        // It follows the last decision at once, so that an operator's next one is later.
        adopt(config, Decision::new(decision.utc_ms.saturating_add(1), Course::Hold)).await?;
        return Ok(None);
    }
    Ok(Some(if is_accepted && decision.kept != Kept::NONE {
        Command::RaiseKeeping { to: MACHINE_VERSION, kept: decision.kept }
    } else {
        Command::RaiseMachineVersion { to: MACHINE_VERSION }
    }))
}

/// The machine version that this node tells the log.
pub(crate) async fn supports(core: &Core, config: &Config) -> u16 {
    if is_held(config).await {
        return core.store.read(|replica, _| replica.0.header().machine_version);
    }
    MACHINE_VERSION
}

/// Gives a backup the hold of its node.
pub(crate) async fn add_to_backup(config: &Config, backup: &Path) -> io::Result<()> {
    let (from, to) = (config.node.data_dir.clone(), backup.to_owned());
    tokio::task::spawn_blocking(move || carry_hold(&from, &to)).await?
}

async fn ask(core: &Core, node: NodeId, decision: Decision) -> Answer {
    let Ok((mut client, disk)) = core.peer(node) else { return Answer::None };
    let asking = client.upgrade(core.signed(node, disk, decision.into()));
    match tokio::time::timeout(ANSWER_WITHIN, asking).await {
        Ok(Ok(reply)) => Answer::Has((*reply.get_ref()).into(), reply.get_ref().program_supports),
        Ok(Err(_)) | Err(_) => Answer::None,
    }
}

/// Tells all members this node's decision, and takes a later one of theirs. Returns what each has, this node last.
pub(crate) async fn exchange(
    core: &Core,
    config: &Config,
) -> Result<Vec<(NodeId, Answer)>, Status> {
    let (mut own, others) = (decision(config).await?, core.others());
    let answers = join_all(others.iter().map(|node| ask(core, *node, own))).await;
    for answer in &answers {
        if let Answer::Has(theirs, _) = *answer
            && theirs > own
        {
            own = adopt(config, theirs).await?;
        }
    }
    let own = (core.member.node, Answer::Has(own, MACHINE_VERSION.into()));
    Ok(others.into_iter().zip(answers).chain([own]).collect())
}

/// While this node is held, or knows what the coming raise must keep, it passes that on: to a node that was down, was
/// replaced, or has just got the new program.
pub(crate) async fn keep(core: Arc<Core>, config: Arc<Config>) {
    let (mut rounds, mut before) = (ticks::every(PASS_ON_EVERY), Ok(Course::Finish));
    loop {
        rounds.tick().await;
        let is_coming = core.store.read(|replica, _| replica.0.has_changes_coming());
        let course = match decision(&config).await {
            Ok(own) if own.course == Course::Hold || (is_coming && own.accepted != 0) => {
                exchange(&core, &config).await.map(|_| own.course)
            }
            own => own.map(|own| own.course),
        };
        let course = course.map_err(|status| status.message().to_owned());
        UPGRADE_HELD.gauge(&[]).set(u8::from(course != Ok(Course::Finish)));
        match &course {
            _ if course == before => {}
            Ok(Course::Hold) => {
                tracing::info!("the upgrade is held, until `tandem cluster upgrade finish`")
            }
            Ok(Course::Finish) => tracing::info!("the upgrade is no longer held"),
            Err(why) => tracing::warn!(
                why,
                "this node holds the upgrade, because it does not know whether it should"
            ),
        }
        before = course;
    }
}
