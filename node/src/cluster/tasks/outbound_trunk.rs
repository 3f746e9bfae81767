//! Records this node's outbound trunk in the log. Callbacks are placed by a node that has one.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use tandem_cluster::{
    calls::leg::{Endpoint, Owner},
    command::Command,
};

use crate::{
    cluster::{consensus::Core, liveness::RegistrationWatch},
    ticks,
};

/// How often a node checks whether the log has its trunk.
const CHECK_EVERY: Duration = Duration::from_millis(500);
/// How long one proposal may take.
const TELL_WITHIN: Duration = Duration::from_secs(5);

/// Records the trunk again for every epoch of this node.
pub(crate) async fn keep(
    core: Arc<Core>,
    trunk: Option<SocketAddr>,
    registrations: RegistrationWatch,
) {
    let trunk = trunk.map(|at| Endpoint { address: at.ip().to_string(), port: at.port() });
    let mut checks = ticks::every(CHECK_EVERY);
    loop {
        checks.tick().await;
        let Some(registration) = *registrations.borrow() else { continue };
        let command = Command::SetOutboundTrunk { trunk: trunk.clone() };
        let owner = Owner { node: core.member.node, epoch: registration.epoch };
        let is_told = core.store.read(|replica, _| {
            let machine = &replica.0;

            machine.outbound_trunk(owner) == trunk.as_ref() || !machine.is_current_epoch(owner)
        });
        if is_told {
            continue;
        }
        match core.propose(command, TELL_WITHIN).await {
            Ok(Ok(_)) => tracing::info!("the cluster has recorded this node's outbound trunk"),
            Ok(Err(rejection)) => {
                tracing::warn!(%rejection, "the cluster refused this node's outbound trunk")
            }
            Err(error) => tracing::debug!(%error, "the outbound trunk is not recorded yet"),
        }
    }
}
