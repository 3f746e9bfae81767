//! What the demo's queues say, set up with the commands that an administrator would use.

use std::fs;

use anyhow::{Context, Result};
use tandem_phone::{KnownPrompt, media::wav_samples};

use crate::{
    check::announcements::{self, GREETING},
    cluster::LocalCluster,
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
    cluster.tandem(words).map(drop)
}
