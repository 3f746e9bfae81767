//! The callers of the demos: they come in waves, through a menu or straight to a queue, and some give up.

use std::{f64::consts::TAU, time::Duration};

use anyhow::{Context, Result};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use tandem_phone::{CallPlan, Caller, HangUp, Patience};
use tokio::{task::JoinSet, time};

/// The queues and the menu that they call, as a file of the configuration.
pub const CENTER: &str = include_str!("crowd.toml");
/// The numbers of the queues `sales` and `support`.
pub const NUMBERS: [&str; 2] = ["8001", "8002"];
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
        (time::Instant::now(), JoinSet::new(), ChaCha8Rng::seed_from_u64(seed));
    let mut exponential_s =
        |mean_s: f64| -mean_s * (f64::from(dice.next_u32() % 999_999 + 1) / 1e6).ln();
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
