//! A media relay of Tandem: RTP sockets towards phones and trunks on one side, QUIC links towards
//! other relays on the other.
//!
//! Start at [`Relay::start`]. It is a process of its own ([`process`]), which outlives the node that
//! started it; nodes control it over gRPC ([`control`]), packets take the short way through
//! [`media`] and [`link`], and [`witness`] tells the cluster when the node on this host is gone.
//!
//! What does not live here: what becomes of a packet (`tandem-rtp`, pure), and who talks to whom
//! (the nodes).

mod background;
pub mod captures;
pub mod clock;
pub mod config;
pub mod control;
pub mod counters;
pub mod limits;
pub mod link;
pub mod media;
pub mod ports;
pub mod process;
pub mod relay;
mod serve;
pub mod sockets;
pub mod sounds;
pub mod telemetry;
pub mod watchdog;
pub mod witness;

pub use config::{LogFormat, RelayConfig, Settings};
pub use relay::{EndReason, Relay, StartError};
pub use serve::serve;
