//! The audio of prompts: stored ones, and the first set.

mod first_set;

use tandem_cluster::machine::Machine;
use tandem_flow::play::SoundId;

/// The μ-law samples of a sound, stored or of the first set. `None` also for a damaged copy, which is logged.
#[must_use]
pub fn audio(machine: &Machine, id: SoundId) -> Option<Vec<u8>> {
    let stored = machine.stored_audio(id).inspect_err(|damaged| tracing::error!("{damaged}"));
    stored.ok().flatten().map(|audio| audio.0).or_else(|| first_set::audio(id).map(<[u8]>::to_vec))
}
