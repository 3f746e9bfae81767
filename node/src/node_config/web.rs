//! Settings of HTTP: the port that a node serves, and the requests that it sends.

use std::{net::SocketAddr, path::PathBuf};

use serde::{Deserialize, Serialize};
use url::Url;

use super::InvalidSetting;

/// `[web]`
#[derive(Debug, Clone, Default, Deserialize, Serialize)]
#[serde(default)]
pub struct WebConfig {
    /// Where the API is served as JSON over HTTPS; without it, no port is opened.
    pub listen: Option<SocketAddr>,
    /// The address at which browsers reach this port.
    pub url: Option<String>,
    /// The port's certificate with its chain, as PEM; without it, the node's own.
    pub cert: Option<PathBuf>,
    pub key: Option<PathBuf>,
}

impl WebConfig {
    /// The origin that this node advertises, as browsers write it.
    #[must_use]
    pub fn origin(&self) -> Option<String> {
        let listen = self.listen?;
        let own = || (!listen.ip().is_unspecified()).then(|| format!("https://{listen}"));
        let url = Url::parse(&self.url.clone().or_else(own)?).ok()?;
        let is_origin = url.scheme() == "https"
            && url.as_str().trim_end_matches('/') == url.origin().ascii_serialization();
        is_origin.then(|| url.origin().ascii_serialization())
    }

    pub(super) fn check(&self) -> Result<(), InvalidSetting> {
        let invalid = |key, problem: &str, remedy| {
            Err(InvalidSetting { table: "web", key, problem: problem.to_owned(), remedy })
        };
        if self.cert.is_some() != self.key.is_some() {
            return invalid(
                "cert",
                "cert and key belong together, and one is missing",
                "set both, or none",
            );
        }
        if self.listen.is_none() && (self.url.is_some() || self.cert.is_some()) {
            return invalid(
                "listen",
                "it is missing, so no port would be opened",
                "write it as \"192.0.2.10:7443\"",
            );
        }
        if self.url.is_some() && self.origin().is_none() {
            let remedy = "write it without a path, as \"https://lon-1.example.net:7443\"";
            return invalid("url", "it is not the HTTPS address of a host", remedy);
        }
        Ok(())
    }
}

/// `[ask]`
#[derive(Clone, Default, Deserialize, Serialize)]
#[serde(default)]
pub struct AskConfig {
    /// Authorities that are trusted besides the system's, as PEM.
    pub ca_file: Option<PathBuf>,
    /// An HTTP proxy through which HTTPS requests go. It may hold a password.
    pub proxy: Option<String>,
    /// Hosts that are reached directly, with their subdomains.
    pub no_proxy: Vec<String>,
}

impl std::fmt::Debug for AskConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AskConfig").field("ca_file", &self.ca_file).finish_non_exhaustive()
    }
}

impl AskConfig {
    /// The checked proxy.
    ///
    /// # Errors
    /// When it is not an HTTP address. The error does not repeat it, because of the password.
    pub fn proxy(&self) -> Result<Option<Url>, InvalidSetting> {
        let Some(text) = self.proxy.as_deref().filter(|text| !text.is_empty()) else {
            return Ok(None);
        };
        let url = Url::parse(text).ok().filter(|url| url.scheme() == "http" && url.path() == "/");
        url.map(Some).ok_or_else(|| InvalidSetting {
            table: "ask",
            key: "proxy",
            problem: "it is not the HTTP address of a host".to_owned(),
            remedy: "write it as \"http://proxy.example.net:3128\"",
        })
    }
}
