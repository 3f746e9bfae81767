//! This node's part in a drill's fault. It asks the log for its deadline first, and then needs nobody to end it (G1).

use std::{
    fs, io,
    path::PathBuf,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use anyhow::{Context, Result, bail};
use nix::{
    sys::{
        signal::{SigEvent, SigevNotify, Signal, raise},
        timer::{Expiration, Timer, TimerSetTimeFlags},
    },
    time::ClockId,
};
use serde::{Deserialize, Serialize};
use tandem_cluster::{
    command::Reply,
    drill::{Act, DrillCommand, Part, Window},
    ids::Ordinal,
};
use tandem_proto::relay::v1 as wire;
use tokio::{
    signal::unix::{SignalKind, signal},
    time::{sleep, timeout},
};

use super::{Drills, next_change, propose};
use crate::{
    cluster::{
        consensus::Core,
        liveness::Moment,
        members::leadership,
        transport::{Peers, cut::Reach},
    },
    node_config::Config,
    relay,
};

const LOOK_EVERY: Duration = Duration::from_millis(50);
/// The relay is told again so often, each time for so long, so that its cut ends soon after this process.
const RELAY_EVERY_MS: u64 = 400;
const RELAY_CUT_MS: u64 = 1_500;
const RELAY_WITHIN: Duration = Duration::from_millis(300);

/// A fault that this node suffers. It is on disk meanwhile, so that it outlasts the crash that it may begin with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Suffered {
    /// In milliseconds since the machine's boot.
    window: Window,
    /// After a reboot, that clock has begun anew.
    until_utc_ms: i64,
    reach: Reach,
    /// The other relays' links, as address and port.
    links: Vec<(String, u16)>,
}

fn now_ms() -> u64 {
    Moment::now().uptime_ms()
}

fn file(config: &Config) -> PathBuf {
    config.node.data_dir.join("drill-fault")
}

impl Suffered {
    /// Goes on with the fault that the process before has suffered. Call it before any connection is made.
    pub(crate) fn resume(config: &Config, peers: &Peers) -> Option<Self> {
        // A file that cannot be read only ends the fault early.
        let mut suffered: Self = serde_json::from_slice(&fs::read(file(config)).ok()?).ok()?;
        let left_ms = suffered.until_utc_ms.saturating_sub(jiff::Timestamp::now().as_millisecond());
        let is_this_boot = now_ms() >= suffered.window.from_ms;
        let left_ms = u64::try_from(left_ms).ok().filter(|_| is_this_boot).unwrap_or(0);
        suffered.window.until_ms = suffered.window.until_ms.min(now_ms() + left_ms);
        peers.cut.set(suffered.reach.clone(), suffered.window.until_ms);
        Some(suffered)
    }

    fn left_ms(&self) -> u64 {
        self.window.until_ms.saturating_sub(now_ms())
    }
}

/// Plays this node's parts until the process ends.
pub(super) async fn keep(drills: Arc<Drills>, resumed: Option<Suffered>) {
    let core = drills.membership.until_member().await;
    let (mut applied, mut played) = (core.observed.applied.subscribe(), None);
    if let Some(suffered) = resumed {
        played = Some(suffered.window.fault);
        Sufferer { drills: &drills, core: &core, ends: 0 }.endure(&suffered).await;
    }
    loop {
        next_change(&mut applied).await;
        let part = core.store.read(|replica, _| replica.0.part_of(core.member.node));
        let Some((fault, part)) = part.filter(|(fault, _)| played != Some(*fault)) else {
            continue;
        };
        played = Some(fault);
        let sufferer =
            Sufferer { drills: &drills, core: &core, ends: drills.ends.load(Ordering::Relaxed) };
        if let Err(error) = sufferer.play(fault, &part).await {
            tracing::warn!(
                error = format!("{error:#}"),
                "this node takes no part in a drill's fault"
            );
        }
    }
}

struct Sufferer<'a> {
    drills: &'a Drills,
    core: &'a Core,
    /// [`Drills::ends`] before this fault.
    ends: u64,
}

impl Sufferer<'_> {
    fn is_over(&self, window: &Window) -> bool {
        self.drills.ends.load(Ordering::Relaxed) != self.ends
            || self.core.store.read(|replica, _| window.is_over(now_ms(), &replica.0))
    }

    async fn play(&self, fault: Ordinal, part: &Part) -> Result<()> {
        let asked_ms = now_ms();
        let Reply::FaultIsDue { begins_in, ends_in } =
            propose(self.core, DrillCommand::Arm(fault)).await?
        else {
            bail!("the log has given no deadline");
        };
        let window = Window::new(fault, (asked_ms, now_ms()), begins_in, ends_in)
            .context("its time is over")?;
        while now_ms() < window.from_ms {
            sleep(LOOK_EVERY.min(Duration::from_millis(window.from_ms.saturating_sub(now_ms()))))
                .await;
        }
        if self.is_over(&window) {
            return Ok(());
        }
        let suffered = self.suffered(window, part);
        // It need not be synced: the loss of the machine ends the fault.
        fs::write(file(self.drills.config()), serde_json::to_vec(&suffered)?)
            .context("its deadline cannot be saved")?;
        tracing::warn!(act = ?part.act, cut_from = ?part.cut_from, for_ms = suffered.left_ms(), "a drill's fault begins");
        self.core.peers.cut.set(suffered.reach.clone(), window.until_ms);
        if let Err(error) = self.act(part.act, &suffered).await {
            tracing::warn!(%error, "a drill's fault cannot be caused");
        }
        self.endure(&suffered).await;
        Ok(())
    }

    fn suffered(&self, window: Window, part: &Part) -> Suffered {
        let mut reach = Reach { addresses: Vec::new(), ignores_sip: part.act == Some(Act::GoDark) };
        let mut links = Vec::new();
        for node in &part.cut_from {
            reach
                .addresses
                .extend(self.core.record(*node).map(|record| record.raft_address().to_owned()));
            let relay =
                self.core.store.read(|replica, _| replica.0.nodes().get(node)?.relay.clone());
            reach.addresses.extend(relay.iter().map(|relay| relay.control.to_string()));
            links.extend(relay.map(|relay| (relay.link.address, relay.link.port)));
        }
        let left_ms = i64::try_from(window.until_ms.saturating_sub(now_ms())).unwrap_or_default();
        Suffered {
            window,
            until_utc_ms: jiff::Timestamp::now().as_millisecond() + left_ms,
            reach,
            links,
        }
    }

    async fn act(&self, act: Option<Act>, suffered: &Suffered) -> Result<()> {
        if matches!(act, Some(Act::CrashRelay | Act::GoDark)) {
            let mut relay = relay::client(self.drills.config(), &self.core.peers)?;
            // It dies without a reply. The runner finds out whether it has.
            timeout(RELAY_WITHIN, relay.crash(wire::CrashRequest {})).await.ok();
        }
        match act {
            Some(Act::GiveUpLeadership) => leadership::leave(self.core).await,
            Some(Act::Crash | Act::GoDark) => tandem_media_relay::process::crash(),
            Some(Act::Freeze) => freeze(Duration::from_millis(suffered.left_ms().max(1)))?,
            Some(Act::CrashRelay) | None => {}
        }
        Ok(())
    }

    /// Keeps the relay's links cut while the fault lasts, and then clears everything away.
    async fn endure(&self, suffered: &Suffered) {
        let mut told_ms = 0;
        while !self.is_over(&suffered.window) {
            if now_ms() >= told_ms + RELAY_EVERY_MS {
                told_ms = now_ms();
                self.cut_relay(suffered, suffered.left_ms().min(RELAY_CUT_MS)).await;
            }
            sleep(LOOK_EVERY).await;
        }
        self.core.peers.cut.end();
        self.cut_relay(suffered, 0).await;
        match fs::remove_file(file(self.drills.config())) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                tracing::warn!(%error, "the file of a drill's fault cannot be removed; its deadline still holds");
            }
            _ => tracing::info!("a drill's fault is over"),
        }
    }

    async fn cut_relay(&self, suffered: &Suffered, for_ms: u64) {
        let link = |(address, port): &(String, u16)| wire::Endpoint {
            address: address.clone(),
            port: (*port).into(),
        };
        let links: Vec<_> = suffered.links.iter().map(link).collect();
        let Ok(mut relay) = relay::client(self.drills.config(), &self.core.peers) else { return };
        if !links.is_empty() {
            let request =
                wire::CutLinksRequest { links, for_ms: for_ms.try_into().unwrap_or_default() };
            // A relay that is starting is told the next time, and a cut that is not renewed ends.
            if let Ok(Ok(_)) = timeout(RELAY_WITHIN, relay.cut_links(request)).await {
                self.drills.relay_cuts.fetch_add(1, Ordering::Relaxed);
            }
        }
    }
}

/// Stops every thread of this process. The kernel lets them go on, since no process can be relied on for that.
fn freeze(lasts: Duration) -> Result<()> {
    // Newer kernels do not repeat a timer whose signal has no handler.
    let _handled = signal(SignalKind::from_raw(Signal::SIGCONT as i32))?;
    let wake = SigEvent::new(SigevNotify::SigevSignal { signal: Signal::SIGCONT, si_value: 0 });
    let mut timer = Timer::new(ClockId::CLOCK_BOOTTIME, wake)?;
    // It repeats, in case this thread is held up until after the first signal.
    timer.set(
        Expiration::IntervalDelayed(lasts.into(), LOOK_EVERY.into()),
        TimerSetTimeFlags::empty(),
    )?;
    Ok(raise(Signal::SIGSTOP)?)
}
