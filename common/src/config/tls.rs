//! The table `[tls]`, which node and relay share.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The table `[tls]`. Paths that are not absolute are looked up beside the file.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
pub struct TlsConfig {
    /// Certificate of the cluster's authority, PEM.
    pub ca: PathBuf,
    /// Certificate chain of this process, PEM.
    pub cert: PathBuf,
    /// Private key of `cert`, PEM.
    pub key: PathBuf,
    /// Certificate chain of the relay, where `cert` is the node's; with `relay_key`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub relay_cert: Option<PathBuf>,
    /// Private key of `relay_cert`, PEM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub relay_key: Option<PathBuf>,
}

impl TlsConfig {
    /// Every key of the table, for the check of unknown ones.
    pub const KEYS: &'static [&'static str] = &["ca", "cert", "key", "relay_cert", "relay_key"];
}
