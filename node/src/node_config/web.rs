//! Settings of HTTP: the port that a node serves, and the requests that it sends.

use std::{net::SocketAddr, path::PathBuf};

use serde::{Deserialize, Serialize};
use tandem_callcontrol::settings::Network;
use tandem_routing::trunk::Host;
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
    /// The address of a proxy or a name that leads to all nodes.
    pub shared_url: Option<String>,
    /// Addresses or networks of proxies whose `X-Forwarded-For` is believed.
    pub trusted_proxies: Vec<String>,
    /// For so long, browsers reach this host only by HTTPS with a trusted certificate (RFC 6797). 0 says nothing.
    pub hsts_s: u32,
    /// A TURN server for browsers that reach no relay by themselves, as `turns:turn.example.net:443?transport=tcp`.
    pub turn_urls: Vec<String>,
    /// The secret that this server shares with the nodes.
    pub turn_secret: Option<TurnSecret>,
}

/// A text that no log shows.
#[derive(Clone, Deserialize, Serialize)]
#[serde(transparent)]
pub struct TurnSecret(String);

impl TurnSecret {
    pub(crate) fn expose(&self) -> &str {
        &self.0
    }
}

impl std::fmt::Debug for TurnSecret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("TurnSecret(…)")
    }
}

/// A browser opens no line at all when it cannot read the address of a TURN server (RFC 7065).
fn is_turn_url(text: &str) -> bool {
    let Some(("turn" | "turns", rest)) = text.split_once(':') else { return false };
    let (host, query) = rest.split_once('?').unwrap_or((rest, "transport=udp"));
    Host::parse(host).is_some() && ["transport=udp", "transport=tcp"].contains(&query)
}

/// An HTTPS address without a path, as browsers write it.
fn origin_of(text: &str) -> Option<String> {
    let url = Url::parse(text).ok()?;
    let origin = url.origin().ascii_serialization();
    (url.scheme() == "https" && url.as_str().trim_end_matches('/') == origin).then_some(origin)
}

impl WebConfig {
    /// The origin that this node advertises, as browsers write it.
    #[must_use]
    pub fn origin(&self) -> Option<String> {
        let listen = self.listen?;
        let own = || (!listen.ip().is_unspecified()).then(|| format!("https://{listen}"));
        origin_of(&self.url.clone().or_else(own)?)
    }

    #[must_use]
    pub fn shared_origin(&self) -> Option<String> {
        origin_of(self.shared_url.as_deref()?)
    }

    /// The entries of `trusted_proxies`. One that cannot be read has been refused at the start.
    #[must_use]
    pub fn proxies(&self) -> Vec<Network> {
        self.trusted_proxies.iter().filter_map(|text| text.parse().ok()).collect()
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
        if self.listen.is_none()
            && (self.url.is_some() || self.cert.is_some() || self.shared_url.is_some())
        {
            return invalid(
                "listen",
                "it is missing, so no port would be opened",
                "write it as \"192.0.2.10:7443\"",
            );
        }
        if self.turn_urls.is_empty()
            != self.turn_secret.as_ref().is_none_or(|secret| secret.0.is_empty())
        {
            return invalid(
                "turn_urls",
                "turn_urls and turn_secret belong together, and one is missing",
                "set both, or none",
            );
        }
        if let Some(text) = self.turn_urls.iter().find(|text| !is_turn_url(text)) {
            let remedy = "write each as \"turn:turn.example.net:3478\" or \"turns:turn.example.net:443?transport=tcp\"";
            return invalid(
                "turn_urls",
                &format!("{text:?} is not the address of a TURN server"),
                remedy,
            );
        }
        if self.url.is_some() && self.origin().is_none() {
            let remedy = "write it without a path, as \"https://lon-1.example.net:7443\"";
            return invalid("url", "it is not the HTTPS address of a host", remedy);
        }
        if self.shared_url.is_some() && self.shared_origin().is_none() {
            let remedy = "write it without a path, as \"https://tandem.example.net\"";
            return invalid("shared_url", "it is not the HTTPS address of a host", remedy);
        }
        if let Some(text) =
            self.trusted_proxies.iter().find(|text| text.parse::<Network>().is_err())
        {
            let remedy = "write each as \"192.0.2.5\" or \"192.0.2.0/24\"";
            return invalid(
                "trusted_proxies",
                &format!("{text:?} is no address or network"),
                remedy,
            );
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
