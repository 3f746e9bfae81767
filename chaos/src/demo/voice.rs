//! What the demo's queues say, set up with the commands that an administrator would use.

use std::{fs, process::Command};

use anyhow::{Context, Result, ensure};
use tandem_phone::{KnownPrompt, media::wav_samples};

use crate::{
    check::announcements::{self, GREETING},
    cluster::{API_PORT, LocalCluster},
    scene::LINES,
};

/// Lets the queues greet callers and tell them their place.
pub(super) fn announce(cluster: &LocalCluster) -> Result<()> {
    let how = ["--greeting", GREETING, "--announce", "place", "--announce-every", "15"];
    LINES.iter().try_for_each(|line| tandem(cluster, &[&["queue", "set", line][..], &how].concat()))
}

/// The audio that the phones listen for.
pub(super) fn prompts(cluster: &LocalCluster, callers: u32) -> Result<Vec<KnownPrompt>> {
    let file = cluster.plan().dir.join("prompt.wav");
    let fetch = |name: String| {
        tandem(cluster, &["prompt", "play", &name, "--to", &file.to_string_lossy()])?;
        let samples = wav_samples(&fs::read(&file)?);
        let samples = samples.with_context(|| format!("prompt {name} is no telephone audio"))?;
        Ok(KnownPrompt { name, samples })
    };
    announcements::prompts(callers).into_iter().map(fetch).collect()
}

pub(super) fn tandem(cluster: &LocalCluster, words: &[&str]) -> Result<()> {
    let plan = cluster.plan();
    let output = Command::new(plan.programs.join("tandem"))
        .args(words)
        .args(["--node", &format!("{}:{API_PORT}", cluster.sip(0).ip()), "--certs"])
        .arg(plan.dir.join("certs"))
        .output()
        .context("tandem cannot be started")?;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "tandem {}: {said}", words.join(" "));
    Ok(())
}
