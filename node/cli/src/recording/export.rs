//! Writes a recording to a WAV file, chunk by chunk.

use std::{
    fs,
    io::Write,
    path::{Path, PathBuf},
    time::Duration,
};

use tandem_node::{
    prompts::{wav_head, wav_samples},
    rpc::recordings_client::RecordingsClient,
};
use tandem_proto::api::v1 as api;

use crate::{CliError, connect::Session, output};

/// Samples of both channels in a millisecond.
const SAMPLES_PER_MS: u64 = 16;
const CHUNK_WITHIN: Duration = Duration::from_secs(60);

pub(super) fn unwritable(path: &Path, error: &std::io::Error) -> CliError {
    CliError::Local(format!("{} cannot be written: {error}", path.display()))
}

/// Where an export is until it is whole.
pub(super) fn part_of(file: &Path) -> PathBuf {
    file.with_added_extension("part")
}

pub(super) async fn save(
    session: &Session,
    id: String,
    to: &Path,
) -> Result<api::Recording, CliError> {
    let request = api::ShowContactRequest { consistency: 0, id, tenant: session.tenant() };
    let mut chunks = session.look(&request, RecordingsClient::play).await?;
    let broken = |why: &str| {
        CliError::Local(format!("the recording did not arrive whole ({why}); try again"))
    };
    let mut next = async || match tokio::time::timeout(CHUNK_WITHIN, chunks.message()).await {
        Ok(chunk) => chunk.map_err(|status| broken(status.message())),
        Err(_) => Err(broken("the node has stopped sending")),
    };
    let recording =
        next().await?.and_then(|first| first.recording).ok_or_else(|| broken("nothing came"))?;
    // A part must neither pass for the whole, nor replace an earlier export. A pipe or a link cannot be replaced.
    let is_plain_file = !fs::symlink_metadata(to).is_ok_and(|about| !about.is_file());
    let part = if is_plain_file { part_of(to) } else { to.to_owned() };
    let mut file = output::private_file(&part).map_err(|error| unwritable(to, &error))?;
    let mut left = recording.length_ms * SAMPLES_PER_MS;
    let writing = async {
        file.write_all(&wav_head(2, left)).map_err(|error| unwritable(to, &error))?;
        while left > 0 {
            let audio = next().await?.ok_or_else(|| broken("its end is missing"))?.audio;
            file.write_all(&wav_samples(&audio)).map_err(|error| unwritable(to, &error))?;
            left = left.saturating_sub(audio.len() as u64);
        }
        if is_plain_file {
            file.sync_all()
                .and_then(|()| fs::rename(&part, to))
                .map_err(|error| unwritable(to, &error))?;
        }
        Ok(())
    };
    let written = writing.await;

    if written.is_err()
        && is_plain_file
        && let Err(error) = fs::remove_file(&part)
    {
        output::say(&format!("{} is incomplete, and cannot be removed: {error}", part.display()));
    }
    written.map(|()| recording)
}
