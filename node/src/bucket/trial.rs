//! Tries every operation that recordings and backups need, for `tandem storage test`.

use std::{collections::BTreeSet, time::Instant};

use bytes::Bytes;
use jiff::Timestamp;
use tandem_proto::api::v1::StorageCheck;

use super::{Bucket, Cursor, Fault, PART_BYTES};
use crate::entropy::{random_bytes, random_u64};

const SMALL_OBJECTS: usize = 3;
const TRIALS: &str = "trials/";
/// An older trial is over, and what it could not delete is left to later ones.
const TRIAL_S_MAX: i64 = 3_600;

/// Runs the checks up to the first that fails, and removes what they have written.
pub(crate) async fn run(bucket: &Bucket) -> Vec<StorageCheck> {
    let named = |second: i64| format!("{TRIALS}{second:012}-");
    let now_s = Timestamp::now().as_second();
    let (folder, mut checks) = (format!("{}{:016x}-", named(now_s), random_u64()), Vec::new());
    let has_written = check(&mut checks, "write", write(bucket, &folder)).await;
    if !has_written {
        return checks;
    }
    let is_fine = check(&mut checks, "read back 4 MB", read_back(bucket, &folder)).await
        && check(&mut checks, "list", list(bucket, &folder)).await;
    if is_fine {
        check(&mut checks, "delete with old versions", delete(bucket, &folder)).await;
    }
    let old = named(now_s - TRIAL_S_MAX);
    if let Err(fault) =
        bucket.purge(TRIALS, |key| key.starts_with(&folder) || key < old.as_str()).await
    {
        tracing::info!(%fault, "the objects of a failed trial stay below trials/, until a later one deletes them");
    }
    checks
}

async fn check(
    checks: &mut Vec<StorageCheck>,
    what: &str,
    work: impl Future<Output = Result<(), Fault>>,
) -> bool {
    let began = Instant::now();
    let failure = work.await.err().map(|fault| fault.to_string());
    let has_passed = failure.is_none();
    checks.push(StorageCheck {
        what: what.to_owned(),
        took_ms: began.elapsed().as_millis().try_into().unwrap_or(u64::MAX),
        failure: failure.unwrap_or_default(),
    });
    has_passed
}

async fn write(bucket: &Bucket, folder: &str) -> Result<(), Fault> {
    for number in 0..SMALL_OBJECTS {
        bucket.put(&format!("{folder}{number}"), Bytes::from_static(b"trial")).await?;
    }
    Ok(())
}

/// It replaces a small object, which gives a bucket with versions an old one.
async fn read_back(bucket: &Bucket, folder: &str) -> Result<(), Fault> {
    let key = format!("{folder}0");
    let content = Bytes::from(random_bytes::<1024>().repeat(PART_BYTES / 1024 + 64));
    bucket.put(&key, content.clone()).await?;
    if bucket.get(&key).await? == Some(content) { Ok(()) } else { Err(Fault::Changed(key)) }
}

async fn list(bucket: &Bucket, folder: &str) -> Result<(), Fault> {
    let (mut keys, mut next) = (BTreeSet::new(), Some(Cursor::Begin));
    for _ in 0..4 * SMALL_OBJECTS {
        let Some(from) = next.take() else { break };
        let page = bucket.page_of(2, folder, &from).await?;
        keys.extend(page.versions.into_iter().filter(|it| it.is_current).map(|it| it.key));
        next = page.next;
    }
    if keys.len() == SMALL_OBJECTS && next.is_none() {
        return Ok(());
    }
    Err(Fault::NotS3("a list in several pages does not have what was written"))
}

async fn delete(bucket: &Bucket, folder: &str) -> Result<(), Fault> {
    bucket.purge(folder, |_| true).await?;
    let key = format!("{folder}0");
    if bucket.get(&key).await?.is_some() { Err(Fault::Undeletable(key)) } else { Ok(()) }
}
