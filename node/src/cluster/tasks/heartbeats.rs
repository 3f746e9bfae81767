//! Triggers a leader's heartbeats.
//!
//! openraft reports a heartbeat as failed when its answer takes longer than the interval, which a distant node's always
//! would. It therefore gets a longer interval, and this loop sets the pace (ADR 12).

use std::{sync::Arc, time::Duration};

use crate::{cluster::consensus::Core, ticks};

/// Sends heartbeats whenever this node leads.
pub(crate) async fn run(core: Arc<Core>) {
    let mut heartbeats = ticks::every(Duration::from_millis(core.config.heartbeat_ms));
    loop {
        heartbeats.tick().await;
        if core.raft.is_leader() && core.raft.trigger().heartbeat().await.is_err() {
            return;
        }
    }
}
