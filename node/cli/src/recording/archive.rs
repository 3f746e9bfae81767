//! Keeps a folder of exports in step with the cluster: `2026-11-30/contact_0_123.wav`, and the same with `.json`.
//!
//! The JSON is written last, so a recording without it is exported again. What has expired in the cluster stays.

use std::{
    fs,
    io::{self, Write},
    os::unix::fs::DirBuilderExt,
    path::Path,
};

use jiff::Timestamp;
use serde::Serialize;
use tandem_node::rpc::recordings_client::RecordingsClient;
use tandem_proto::api::v1 as api;

use super::export::{self, unwritable};
use crate::{CliError, Form, connect::Session, output};

#[derive(Debug, Default, Serialize)]
struct Counts {
    written: u64,
    unchanged: u64,
    removed: u64,
    failed: u64,
}

pub(super) async fn run(
    session: &Session,
    form: Form,
    folder: &Path,
    mut request: api::ListRecordingsRequest,
) -> Result<(), CliError> {
    let mut counts = Counts::default();
    create(folder)?;
    loop {
        let page = session.look(&request, RecordingsClient::list).await?;
        if page.incomplete {
            return Err(CliError::Refused(
                "this node is still fetching its history; ask another node".to_owned(),
            ));
        }
        for recording in &page.recordings {
            if let Err(error) = follow(session, folder, recording, &mut counts).await {
                if matches!(error, CliError::Security(_)) {
                    return Err(error);
                }
                output::say(&format!("{} is not archived: {error}", recording.contact));
                counts.failed += 1;
            }
        }
        if page.next_page_token.is_empty() {
            break;
        }
        request.page_token = page.next_page_token;
    }
    output::print(form, &counts, |Counts { written, unchanged, removed, .. }| {
        format!(
            "{written} written, {unchanged} unchanged, {removed} removed because they were erased"
        )
    })?;
    match counts.failed {
        0 => Ok(()),
        failed => Err(CliError::Local(format!(
            "{failed} recordings are not archived; mend the causes above, and run this again"
        ))),
    }
}

fn create(folder: &Path) -> Result<(), CliError> {
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(folder)
        .map_err(|error| unwritable(folder, &error))
}

/// False when it was not there.
fn remove(path: &Path) -> Result<bool, CliError> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        removed => removed.map(|()| true).map_err(|error| unwritable(path, &error)),
    }
}

async fn follow(
    session: &Session,
    folder: &Path,
    recording: &api::Recording,
    counts: &mut Counts,
) -> Result<(), CliError> {
    let began = Timestamp::from_millisecond(recording.began_utc_ms as i64).unwrap_or_default();
    let day = folder.join(began.strftime("%Y-%m-%d").to_string());
    let contact: tandem_routing::ids::ContactId = recording
        .contact
        .parse()
        .map_err(|_| CliError::Local("the node has named no contact".to_owned()))?;
    let (wav, json) = (day.join(format!("{contact}.wav")), day.join(format!("{contact}.json")));
    let marks = |recording: &serde_json::Value| recording.get("marks").cloned();
    let known = fs::read(&json).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
    if known.is_some_and(|known| {
        marks(&known) == serde_json::to_value(recording).ok().as_ref().and_then(marks)
    }) && wav.exists()
    {
        counts.unchanged += 1;
        return Ok(());
    }
    let is_erased = recording.marks.iter().any(|mark| mark.kind == "erased");
    // The old file goes even if the new one cannot be had, because it holds what was erased.
    if is_erased && remove(&json)? | remove(&wav)? && recording.state == "erased" {
        counts.removed += 1;
    }
    let has_audio = !recording.sites.is_empty()
        || !recording
            .marks
            .iter()
            .any(|mark| mark.kind == "gap" && mark.to_ms - mark.from_ms == recording.length_ms);
    if recording.state != "stored" || !has_audio {
        return Ok(());
    }
    create(&day)?;
    let part = wav.with_extension("part");
    let saved = export::save(session, recording.contact.clone(), &part).await?;
    fs::rename(&part, &wav).map_err(|error| unwritable(&wav, &error))?;
    let write = || output::private_file(&json)?.write_all(&serde_json::to_vec_pretty(&saved)?);
    write().map_err(|error: io::Error| unwritable(&json, &error))?;
    counts.written += 1;
    Ok(())
}
