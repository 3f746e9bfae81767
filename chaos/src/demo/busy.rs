//! A center that stays busy: callers come in waves, through a menu or straight to a queue, and some give up.

use std::{f64::consts::TAU, fs, time::Duration};

use anyhow::{Context, Result};
use tandem_phone::{CallPlan, Caller, HangUp, Patience};
use tokio::{task::JoinSet, time};

use super::voice::tandem;
use crate::{
    cluster::LocalCluster,
    scene::{self, NUMBERS},
};

/// The number of the menu.
const MENU: &str = "8000";
/// What callers press there. The last one gives an account number.
const KEYS: [&str; 5] = ["1", "2", "4", "3", "3"];
const TALK_MEAN_S: f64 = 40.0;
const PATIENCE_MEAN_S: f64 = 90.0;
/// The share of the agents' time that callers ask for: its mean, and how far a wave goes beyond that.
const LOAD: (f64, f64) = (0.95, 0.2);
const WAVE_S: f64 = 420.0;
/// Bounds a hang.
const ANSWER_MS_MAX: u64 = 30_000;

/// Adds queues and a menu to the demo's center, and sends some agents of the first site to a training.
///
/// # Errors
/// What the cluster says.
pub fn furnish(cluster: &LocalCluster, agents: usize) -> Result<()> {
    let file = cluster.plan().dir.join("center.toml");
    fs::write(&file, include_str!("busy.toml"))?;
    tandem(
        cluster,
        &[
            "config",
            "apply",
            &file.to_string_lossy(),
            "--yes",
            "--comment",
            "a menu and two more queues",
        ],
    )?;
    for (at, agent) in scene::agents(agents, cluster).iter().enumerate() {
        let queue = if at % 2 == 0 { "billing" } else { "returns" };
        let queues = agent
            .queues
            .iter()
            .map(String::as_str)
            .chain([queue])
            .flat_map(|queue| ["--queue", queue]);
        tandem(
            cluster,
            &["agent", "set", &agent.name].into_iter().chain(queues).collect::<Vec<_>>(),
        )?;
        if agent.site == 0 && at > 0 && at % 9 == 0 {
            tandem(cluster, &["agent", "not-ready", &agent.name, "--reason", "training"])?;
        }
    }
    Ok(())
}

/// Adds a user with all rights: `add_user(cluster, "ada --role admin", password)`.
///
/// # Errors
/// What the cluster says.
pub fn add_user(cluster: &LocalCluster, words: &str, password: &str) -> Result<()> {
    let file = cluster.plan().dir.join("password");
    fs::write(&file, password)?;
    let words =
        format!("user put {words} --right caller-numbers --right recordings --password-file");
    tandem(cluster, &words.split(' ').chain([&*file.to_string_lossy()]).collect::<Vec<_>>())
}

/// Places calls for so many agents until it is dropped.
///
/// # Errors
/// When the phones' world has stopped.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "small, and not negative"
)]
pub async fn call_for_ever(trunks: Vec<Caller>, agents: u32, seed: u64) -> Result<()> {
    let (began, mut menus, mut dice) =
        (time::Instant::now(), JoinSet::new(), tandem_seed::Dice::new(seed));
    let mut exponential_s = |mean_s: f64| -mean_s * (dice.range(1..1_000_000) as f64 / 1e6).ln();
    for number in 0_usize.. {
        let load = LOAD.0 + LOAD.1 * (TAU * began.elapsed().as_secs_f64() / WAVE_S).cos();
        time::sleep(Duration::from_secs_f64(exponential_s(
            TALK_MEAN_S / (load * f64::from(agents)),
        )))
        .await;
        let [talk_ms, patience_ms] = [TALK_MEAN_S, PATIENCE_MEAN_S]
            .map(|mean_s| (1e3 * (5.0 + exponential_s(mean_s - 5.0))) as u64);
        let line = NUMBERS.get(number % 4);
        let plan = CallPlan::to(line.unwrap_or(&MENU))
            .from(&format!("+441632960{:03}", number % 1_000))
            .with_patience(Patience::UntilAgentHeard { ms: patience_ms })
            .hanging_up(HangUp::AfterAgentHeard { ms: talk_ms });
        let call = trunks
            .get(number % trunks.len().max(1))
            .context("there is no trunk")?
            .call(plan)
            .await?;
        let key = KEYS.get(number % KEYS.len()).filter(|_| line.is_none());
        let keys = key.map(|key| {
            if *key == "3" { format!("3{}", 471_100 + number % 90) } else { (*key).to_owned() }
        });
        menus.spawn(async move {
            call.wait_established(ANSWER_MS_MAX).await?;
            time::sleep(Duration::from_secs(2)).await;
            match keys {
                Some(keys) => call.send_digits(&keys).await,
                None => Ok(()),
            }
        });
        // A caller who is refused, because somebody has closed a site or killed a node, is part of the show.
        while menus.try_join_next().is_some() {}
    }
    Ok(())
}

/// The demo's queues and agents, for a center that is not the demo's own.
#[must_use]
pub fn cast(
    cluster: &LocalCluster,
    agents: usize,
) -> (Vec<crate::center::QueueSetup>, Vec<crate::center::AgentSetup>) {
    (scene::queues(), scene::agents(agents, cluster))
}
