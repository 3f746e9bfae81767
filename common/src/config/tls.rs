//! The table `[tls]`, which node and relay share.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::{
    identity::Role,
    tls::{Credentials, FileError},
};

/// The table `[tls]`. Paths that are not absolute are looked up beside the file.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
pub struct TlsConfig {
    /// Certificate of the cluster's authority, and the list of those that it has revoked, PEM.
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
    /// Reads the files of the node with this name.
    pub fn of_node(&self, name: &str) -> Result<Credentials, FileError> {
        Credentials::load([&self.ca, &self.cert, &self.key], Role::Node, name)
    }

    /// Reads the files of the relay with this name.
    pub fn of_relay(&self, name: &str) -> Result<Credentials, FileError> {
        let cert = self.relay_cert.as_ref().unwrap_or(&self.cert);
        let key = self.relay_key.as_ref().unwrap_or(&self.key);
        Credentials::load([&self.ca, cert, key], Role::Relay, name)
    }

    /// Every key of the table, for the check of unknown ones.
    pub const KEYS: &'static [&'static str] = &["ca", "cert", "key", "relay_cert", "relay_key"];
}
