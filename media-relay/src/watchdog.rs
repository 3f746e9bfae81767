//! Tells systemd that the relay has started, and that it goes on for as long as it does: `WatchdogSec=` in its unit ends a relay that runs and does
//! nothing (systemd.service(5), sd_notify(3)). A node whose settings say `start_relay = "node"` looks after its relay itself.

use std::time::Duration;

use sd_notify::NotifyState;

use crate::relay::Relay;

/// What systemd wants to hear, if it started this process and wants anything.
#[derive(Debug, Clone, Copy)]
pub struct Watchdog {
    patience: Option<Duration>,
}

impl Watchdog {
    /// As the environment of this process says.
    #[must_use]
    pub fn of_this_process() -> Self {
        Self { patience: sd_notify::watchdog_enabled() }
    }

    /// Says that the relay is ready. Then speaks up twice within systemd's patience, each time that all threads of the relay have answered. Never ends.
    pub async fn keep(self, relay: &Relay) -> std::convert::Infallible {
        // Without systemd this does nothing.
        if let Err(error) = sd_notify::notify(&[NotifyState::Ready]) {
            tracing::warn!(%error, "systemd cannot be told that this relay has started");
        }
        let Some(patience) = self.patience else { return std::future::pending().await };
        let mut looks = tokio::time::interval(patience / 2);
        looks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            looks.tick().await;
            if tokio::time::timeout(patience, relay.answers()).await.is_err() {
                tracing::error!("a thread of this relay does not answer: systemd will end it");
            } else if let Err(error) = sd_notify::notify(&[NotifyState::Watchdog]) {
                tracing::warn!(%error, "systemd cannot be told that this relay goes on");
            }
        }
    }
}
