//! Tells systemd when the node is ready (`Type=notify`), so that `systemctl restart` comes back when calls are taken here again,
//! and a script that restarts host after host stops at the first one that does not come back.

use std::{sync::Arc, time::Duration};

use sd_notify::NotifyState;

use crate::cluster::server::Membership;

/// Pause between two looks.
const PAUSE: Duration = Duration::from_millis(100);

/// A member is ready when it may serve calls; a node with a new disk when it can be taken in.
pub(crate) async fn tell(membership: Arc<Membership>) {
    if std::env::var_os("NOTIFY_SOCKET").is_none() {
        return;
    }
    if let Some(core) = membership.core() {
        say(&[NotifyState::Status("waiting for a majority of the nodes")]);
        while !core.lease.is_held() {
            tokio::time::sleep(PAUSE).await;
        }
    }
    say(&[NotifyState::Ready, NotifyState::Status("runs")]);
}

fn say(what: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(what) {
        tracing::warn!(%error, "this node's status cannot be sent to systemd");
    }
}
