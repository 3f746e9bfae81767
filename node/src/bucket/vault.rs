//! Seals what goes into a bucket, and opens what comes out.
//!
//! An object is `TNDMOBJ1`, a nonce of 24 bytes, and its sealed content. The seal covers the object's key, so none can
//! take another's place. It is made with a *storage key*, which is derived from the cluster key. The claim holds the
//! storage keys of former cluster keys, so a change of the cluster key rewrites that one object, and not years of calls.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use hmac::{Hmac, KeyInit, Mac};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use tandem_cluster::{
    recording::storage::Claim,
    seal::{self, ClusterKey, Sealed},
};

use super::{Bucket, Fault, client::aside};
use crate::entropy::random_bytes;

const MAGIC: &[u8; 8] = b"TNDMOBJ1";
const CLAIM: &str = "claim";

/// A bucket whose objects are sealed.
#[derive(Debug, Clone)]
pub struct Vault {
    pub(crate) bucket: Bucket,
    keys: Arc<Mutex<ClusterKey>>,
}

/// The content of the object `claim`, as JSON.
#[derive(Serialize, Deserialize)]
struct Claimed {
    claim: Claim,
    keys: BTreeSet<[u8; 32]>,
}

fn storage_key(cluster_key: &ClusterKey) -> [u8; 32] {
    let mac = Hmac::<Sha256>::new_from_slice(cluster_key.expose());
    let mac = mac.expect("HMAC takes a key of any length").chain_update(b"tandem/storage/1");
    mac.finalize().into_bytes().into()
}

impl Vault {
    #[must_use]
    pub fn new(bucket: Bucket, cluster_key: &ClusterKey) -> Self {
        let others = cluster_key.each().skip(1).map(|key| storage_key(&key)).collect();
        let keys = ClusterKey::new(storage_key(cluster_key)).with_others(others);
        Self { bucket, keys: Arc::new(Mutex::new(keys)) }
    }

    /// Writes an object, and reads it back. Servers have acknowledged what they had no room for.
    pub(crate) async fn put(&self, key: String, content: Vec<u8>) -> Result<(), Fault> {
        let (bucket, keys) = (self.bucket.clone(), self.keys.lock().clone());
        aside(async move {
            let Sealed { nonce, bytes, .. } =
                seal::seal(&keys, random_bytes(), key.as_bytes(), &content)
                    .map_err(|error| Fault::Local(error.to_string()))?;
            let object = Bytes::from([&MAGIC[..], &nonce, &bytes].concat());
            drop((content, bytes));
            bucket.put(&key, object.clone()).await?;
            if bucket.get(&key).await? == Some(object) { Ok(()) } else { Err(Fault::Changed(key)) }
        })
        .await
    }

    pub(crate) async fn get(&self, key: &str) -> Result<Vec<u8>, Fault> {
        match self.open(key.to_owned()).await {
            // It may be older than the cluster key.
            Err(Fault::Unreadable(_)) => {
                self.claim().await?;
                self.open(key.to_owned()).await
            }
            opened => opened,
        }
    }

    async fn open(&self, key: String) -> Result<Vec<u8>, Fault> {
        let (bucket, keys) = (self.bucket.clone(), self.keys.lock().clone());
        aside(async move {
            let Some(object) = bucket.get(&key).await? else { return Err(Fault::Missing(key)) };
            let parts = object.strip_prefix(MAGIC).and_then(<[u8]>::split_first_chunk);
            let content = parts.and_then(|(nonce, bytes)| {
                let sealed = Sealed { key: 0, nonce: *nonce, bytes: bytes.to_vec() };
                seal::open(&keys, key.as_bytes(), &sealed).ok()
            });
            content.ok_or(Fault::Unreadable(key))
        })
        .await
    }

    /// Reads whose the storage is, and learns its older keys. `None` for a place that no cluster has used.
    pub(crate) async fn claim(&self) -> Result<Option<Claim>, Fault> {
        let content = match self.open(CLAIM.to_owned()).await {
            Err(Fault::Missing(_)) => return Ok(None),
            content => content?,
        };
        let Claimed { claim, keys: mut all } =
            serde_json::from_slice(&content).map_err(|_| Fault::Unreadable(CLAIM.to_owned()))?;
        let mut keys = self.keys.lock();
        all.extend(keys.each().map(|key| *key.expose()));
        all.remove(keys.expose());
        *keys = ClusterKey::new(*keys.expose()).with_others(all.into_iter().collect());
        Ok(Some(claim))
    }

    /// Writes the claim with all keys that this vault knows, so [read it](Self::claim) first.
    pub(crate) async fn put_claim(&self, claim: Claim) -> Result<(), Fault> {
        let keys = self.keys.lock().each().map(|key| *key.expose()).collect();
        let content = serde_json::to_vec(&Claimed { claim, keys });
        self.put(CLAIM.to_owned(), content.map_err(|error| Fault::Local(error.to_string()))?).await
    }
}
