//! Asks the cluster what it has kept, once the last call is over.

use anyhow::{Context, Result};
use tandem_proto::api::v1 as api;

use super::{center, judge::Kept, options::Options};
use crate::{
    check::digests::{self, DigestSeen},
    cluster::LocalCluster,
    rpc::{contacts_client::ContactsClient, recordings_client::RecordingsClient},
};

/// So many recordings of each tenant are played, spread over the run.
const PLAYED_MAX: usize = 10;
const LINEARIZABLE: i32 = api::Consistency::Linearizable as i32;

/// Waits until no contact is left and all nodes have shown their state at one index, and compares the states.
pub(super) async fn settle(cluster: &LocalCluster, problems: &mut Vec<String>) -> Result<()> {
    let empty = async || {
        Ok(cluster
            .api(0)?
            .status()
            .await?
            .totals
            .is_some_and(|it| it.waiting + it.offered + it.connected == 0))
    };
    if cluster.until("no contact is left", empty).await.is_err() {
        let totals = cluster.api(0)?.status().await?.totals;
        problems.push(format!("contacts are left after the last call: {totals:?}"));
    }
    let ids: Vec<u64> = cluster.places().iter().map(|place| place.id).collect();
    let mut seen = Vec::new();
    let met = async || {
        for site in 0..ids.len() {
            seen.extend(DigestSeen::of(&cluster.api(site)?.status().await?));
        }
        Ok(digests::compare(&seen).nodes_compared == ids)
    };
    cluster.until("the nodes have shown their states at one index", met).await?;
    problems.extend(digests::compare(&seen).divergences.iter().map(ToString::to_string));
    Ok(())
}

/// All records and recordings. A recording that does not play to its end is a problem.
pub(super) async fn read(
    cluster: &LocalCluster,
    options: &Options,
    problems: &mut Vec<String>,
) -> Result<Kept> {
    let mut kept = Kept::default();
    let mut search = api::SearchContactsRequest {
        consistency: LINEARIZABLE,
        all_tenants: true,
        caller_numbers: api::CallerNumbers::Shown.into(),
        ..<_>::default()
    };
    let mut contacts = ContactsClient::new(cluster.api(0)?.channel());
    loop {
        let page = contacts.search(search.clone()).await?.into_inner();
        kept.records.extend(page.records);
        search.page_token = page.next_page_token;
        if search.page_token.is_empty() {
            break;
        }
    }
    for tenant in
        (0..options.tenants).filter(|it| options.is_recorded(*it)).map(center::tenant_name)
    {
        let mut recordings = Vec::new();
        let stored = async || {
            recordings = list(cluster, &tenant).await?;
            Ok(recordings.iter().all(|recording| recording.state == "stored"))
        };
        if cluster.until("all recordings are stored", stored).await.is_err() {
            problems.push(format!(
                "the recordings of {tenant} are not all stored a minute after the last call"
            ));
        }
        for recording in recordings.iter().step_by(recordings.len().div_ceil(PLAYED_MAX).max(1)) {
            if let Err(error) = play(cluster, &tenant, recording).await {
                problems.push(format!(
                    "the recording of {} does not play: {error:#}",
                    recording.contact
                ));
            }
        }
        kept.recordings.extend(recordings.into_iter().map(|it| (it.contact.clone(), it)));
    }
    Ok(kept)
}

async fn list(cluster: &LocalCluster, tenant: &str) -> Result<Vec<api::Recording>> {
    let mut client = RecordingsClient::new(cluster.api(0)?.channel());
    let mut request = api::ListRecordingsRequest {
        consistency: LINEARIZABLE,
        tenant: tenant.to_owned(),
        ..<_>::default()
    };
    let mut recordings = Vec::new();
    loop {
        let page = client.list(request.clone()).await?.into_inner();
        recordings.extend(page.recordings);
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            return Ok(recordings);
        }
    }
}

async fn play(cluster: &LocalCluster, tenant: &str, recording: &api::Recording) -> Result<()> {
    /// Two channels of G.711.
    const BYTES_PER_MS: u64 = 16;
    let request = api::ShowContactRequest {
        id: recording.contact.clone(),
        tenant: tenant.to_owned(),
        consistency: LINEARIZABLE,
    };
    let mut audio =
        RecordingsClient::new(cluster.api(0)?.channel()).play(request).await?.into_inner();
    let mut bytes = 0;
    while let Some(part) = audio.message().await? {
        bytes += part.audio.len() as u64;
    }
    (bytes / BYTES_PER_MS == recording.length_ms)
        .then_some(())
        .with_context(|| format!("it has {} of {} ms", bytes / BYTES_PER_MS, recording.length_ms))
}
