//! Times are printed beside their targets in every run, but fail it only with `TANDEM_JUDGE_TIMES=1`.
//!
//! On a busy machine or in a debug build, a time measures the machine. `cargo xtask bench pauses` sets the variable, and
//! runs a production build alone.

use anyhow::{Result, ensure};

use crate::check::Judgement;

/// One stall is heard by many phones, so a few misses say it all. The JSON has the others.
const MISSES_SHOWN_MAX: usize = 5;

/// True when a missed target fails the run.
#[must_use]
pub fn are_judged() -> bool {
    std::env::var_os("TANDEM_JUDGE_TIMES").is_some_and(|value| value == "1")
}

/// Prints a time beside its target.
///
/// # Errors
/// When it misses the target, and times are judged.
pub fn check_ms(what: &str, measured_ms: u64, target_ms: u64) -> Result<()> {
    let line = format!("{what}: {}", beside(measured_ms, target_ms));
    println!("{line}");
    ensure!(measured_ms <= target_ms || !are_judged(), line);
    Ok(())
}

/// Prints the longest pauses of a run beside their targets, and what missed its target.
///
/// # Errors
/// When something did, and times are judged.
pub fn check_all(judgement: &Judgement) -> Result<()> {
    let text = lines(judgement).join("\n");
    println!("{text}");
    ensure!(judgement.missed.is_empty() || !are_judged(), text);
    Ok(())
}

/// All that is said about the times of a run.
pub(crate) fn lines(judgement: &Judgement) -> Vec<String> {
    let pauses = pauses(judgement).into_iter().map(|(name, value)| format!("{name}: {value}"));
    pauses.chain(misses(judgement)).chain([sentence(judgement)]).collect()
}

/// The name of each kind of pause that the run had, and the longest beside its target.
pub(crate) fn pauses(judgement: &Judgement) -> Vec<(&'static str, String)> {
    let usual_ms = judgement.allowances.gap_ms_max;
    let alive = beside(judgement.gap_ms_max_relay_alive, usual_ms);
    let mut pauses = vec![("longest gap, relay alive", alive)];
    let others = judgement.gaps.iter().filter(|gap| gap.gap_ms_max > usual_ms);
    if let Some(gap) = others.max_by_key(|gap| gap.gap_ms) {
        pauses.push(("longest gap, relay killed too", beside(gap.gap_ms, gap.gap_ms_max)));
    }
    pauses
}

/// The first misses, one a line.
pub(crate) fn misses(judgement: &Judgement) -> Vec<String> {
    let shown = judgement.missed.iter().take(MISSES_SHOWN_MAX);
    let mut lines: Vec<String> = shown.map(|miss| format!("late: {miss}")).collect();
    if judgement.missed.len() > MISSES_SHOWN_MAX {
        lines.push(format!("late: {} more", judgement.missed.len() - MISSES_SHOWN_MAX));
    }
    lines
}

/// Whether the targets were met, and if not, whether the machine explains it.
pub(crate) fn sentence(judgement: &Judgement) -> String {
    if judgement.missed.is_empty() {
        let other = if judgement.is_clean() { "" } else { "other " };
        return format!("All {other}times met their targets.");
    }
    let load = judgement.load;
    let verdict = if load.is_busy() {
        "This machine was too busy to meet the targets"
    } else {
        "Targets were missed, although this machine was not busy on average"
    };
    let waited = load.processor_wait_percent.map_or_else(String::new, |percent| {
        format!(", and threads waited for a processor for {percent}%")
    });
    format!(
        "{verdict}: the test phones themselves stood still for {:.1}% of the time, which the gaps leave out{waited}. \
         `cargo xtask bench pauses` judges times, on a production build.",
        load.phones_stalled_permille as f64 / 10.0
    )
}

fn beside(measured_ms: u64, target_ms: u64) -> String {
    let missed = if measured_ms > target_ms { ", missed" } else { "" };
    format!("{measured_ms} ms (target {target_ms}{missed})")
}
