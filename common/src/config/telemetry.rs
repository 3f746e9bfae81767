//! The table `[telemetry]`, which node and relay share.

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};

use serde::{Deserialize, Serialize};

/// `[telemetry]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default)]
pub struct TelemetryConfig {
    /// Where the node serves `/metrics`, `/livez` and `/readyz`; `None`: [`Self::NODE_DEFAULT`], if that is free.
    pub listen: Option<Listen>,
    /// The same for the relay; `None`: [`Self::RELAY_DEFAULT`], if that is free.
    pub relay_listen: Option<Listen>,
    /// Whether every agent has a series of their own.
    pub agent_metrics: bool,
    /// Ended legs whose traces the node keeps in memory, up to 1000000; 0: nothing is traced.
    pub trace_legs: u32,
    /// The OpenTelemetry collector that gets traces (OTLP over gRPC), `http://host:4317`.
    pub otlp_endpoint: Option<String>,
}

impl TelemetryConfig {
    /// Every key of the table, for the check of unknown ones.
    pub const KEYS: &'static [&'static str] =
        &["listen", "relay_listen", "agent_metrics", "trace_legs", "otlp_endpoint"];
    /// Where a node serves its metrics if `listen` is not set.
    pub const NODE_DEFAULT: SocketAddr = loopback(9_470);
    /// Where a relay serves its metrics if `relay_listen` is not set.
    pub const RELAY_DEFAULT: SocketAddr = loopback(9_471);
}

const fn loopback(port: u16) -> SocketAddr {
    SocketAddr::V4(SocketAddrV4::new(Ipv4Addr::LOCALHOST, port))
}

impl Default for TelemetryConfig {
    fn default() -> Self {
        Self {
            listen: None,
            relay_listen: None,
            agent_metrics: false,
            trace_legs: 10_000,
            otlp_endpoint: None,
        }
    }
}

/// Where metrics and health are served.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub enum Listen {
    /// Nowhere, and nothing is counted.
    Off,
    /// Plain HTTP at this address.
    At(SocketAddr),
}

impl TryFrom<String> for Listen {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        if text.eq_ignore_ascii_case("off") {
            return Ok(Self::Off);
        }
        text.parse().map(Self::At).map_err(|_| {
            format!("{text:?} is no address; write an IP address and a port, \"127.0.0.1:9470\", or \"off\"")
        })
    }
}

impl From<Listen> for String {
    fn from(listen: Listen) -> Self {
        match listen {
            Listen::Off => "off".to_owned(),
            Listen::At(address) => address.to_string(),
        }
    }
}
