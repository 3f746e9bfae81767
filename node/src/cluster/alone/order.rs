//! An operator tells a standby to serve alone where it would not by itself: after it was stopped in order, or at a site
//! that is drained or closed.

use std::time::{Duration, Instant};

use tandem_routing::{
    entity::{Site, SiteState},
    name::Name,
};

use crate::cluster::consensus::{Core, ReadError};

const LOOK_EVERY: Duration = Duration::from_millis(100);
const BEGINS_WITHIN: Duration = Duration::from_secs(10);

/// Why a node does not serve alone on an operator's order.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OrderError {
    #[error("there is no site {0}; `tandem site list` shows the sites")]
    NoSuchSite(Name),
    #[error(
        "{0} has no standby, so it cannot serve alone; when a majority answers, run `tandem site set {0} --when-cut-off serve`"
    )]
    NoStandby(Name),
    #[error("only {standby} may serve {site} alone; send this to that node, with --node {address}")]
    OtherNode { site: Name, standby: Name, address: String },
    #[error(
        "a majority answers, so {0} serves with the cluster; if it is drained or closed, run `tandem site open {0}`"
    )]
    MajorityAnswers(Name),
    #[error("this node has not begun to serve alone yet; see its log, and `tandem cluster status`")]
    NotBegun,

    #[error(
        "{0} serves this site alone, or knows of a newer standby; send this to that node, with --node"
    )]
    Superseded(Name),
}

fn own_site(core: &Core) -> Option<Site> {
    core.view(|replica, _| {
        let node = replica.0.nodes().get(&core.member.node)?;
        replica.0.queue().sites().get(&node.site).cloned()
    })
}

/// This node's site, if it is cut off and takes callers only on an operator's order.
pub(crate) fn site_awaiting_order(core: &Core) -> Option<Name> {
    let (site, node) = (own_site(core)?, core.member.node);
    let awaits = if core.alone.is_serving() {
        site.state != SiteState::Open
    } else {
        core.store.read(|replica, _| replica.0.is_standby(node) && !replica.0.may_go_alone(node))
            && core.leader_silent_ms() > core.config.lease_ms
    };
    awaits.then_some(site.name)
}

/// Returns when this node serves the site alone, and the site is open.
pub(crate) async fn serve_now(core: &Core, site: &Name) -> Result<(), OrderError> {
    check_standby(core, site)?;
    if !core.alone.is_serving()
        && !core.hears_no_leader()
        && core.read_index_in_time().await != Err(ReadError::NoQuorum)
    {
        return Err(OrderError::MajorityAnswers(site.clone()));
    }
    if !core.alone.is_serving()
        && let Some(node) = super::neighbours::objector(core).await
    {
        return Err(OrderError::Superseded(node));
    }
    let until = Instant::now() + BEGINS_WITHIN;
    *core.alone.ordered_until.lock() = Some(until);
    while !core.alone.is_serving() || site_awaiting_order(core).is_some() {
        if Instant::now() >= until {
            return Err(OrderError::NotBegun);
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    *core.alone.ordered_until.lock() = None;
    Ok(())
}

fn check_standby(core: &Core, site: &Name) -> Result<(), OrderError> {
    core.store.read(|replica, _| {
        let machine = &replica.0;
        let row =
            machine.queue().site_named(site).ok_or_else(|| OrderError::NoSuchSite(site.clone()))?;
        match machine.standby_of(row.id).and_then(|node| machine.nodes().get(&node)) {
            Some(standby) if standby.id == core.member.node => Ok(()),
            Some(standby) => Err(OrderError::OtherNode {
                site: site.clone(),
                standby: standby.name.clone(),
                address: standby.api_address.to_string(),
            }),
            None => Err(OrderError::NoStandby(site.clone())),
        }
    })
}
