//! The SIP edge: sockets, relays and the task that runs call control.
//!
//! ```text
//!  udp, tcp ──▶ inbox ──▶ driver (owns CallControl) ──▶ udp, tcp, relays, proposer
//!                 ▲                                          │
//!                 └────────────── results, events ───────────┘
//! ```
//!
//! What a message means is decided in `crates/callcontrol`; here bytes become inputs and outputs
//! become bytes, calls and commands.

pub(crate) mod ask;
mod convert;
mod dns;
mod driver;
mod lease;
mod meter;
mod notes;
mod patience;
mod peer_certificates;
mod relays;
mod repeated;
mod tcp;
mod tls;
mod udp;
mod uploads;

use tandem_callcontrol::io::Input;
use tokio::sync::mpsc;

pub use driver::Driver;
pub use tcp::TcpEdge;
pub use tls::SipTls;
pub use udp::UdpEdge;

/// Inputs that may wait for call control. Datagrams beyond it are dropped, as a network would;
/// everything else waits.
pub const INBOX_MAX: usize = 16_384;

/// The channel into call control.
pub type Inbox = mpsc::Sender<Input>;

/// The ways to phones, trunks and asked programs. The sockets are bound, but not yet receiving.
#[derive(Debug)]
pub struct Sockets {
    pub udp: UdpEdge,
    pub tcp: TcpEdge,
    pub asker: ask::Asker,
    /// Where the names of trunks are looked up; empty: at the system's servers.
    pub name_servers: Vec<std::net::SocketAddr>,
    names: dns::Memory,
}

/// Where SIP is served.
#[derive(Debug, Clone)]
pub struct Threads {
    /// The one thread of call control.
    pub calls: tokio::runtime::Handle,
    /// The threads of TCP and TLS. The phones of a lost site all connect at once, and their handshakes must not stand
    /// in line with calls, heartbeats and the renewals of leases.
    pub connections: tokio::runtime::Handle,
}

impl Sockets {
    /// Opens the sockets of `[sip]`. Datagrams are read on the thread of calls.
    ///
    /// # Errors
    /// The error names the setting.
    pub fn bind(
        config: &crate::node_config::Config,
        threads: &Threads,
        cluster: tandem_common::tls::Credentials,
        asker: ask::Asker,
    ) -> Result<Self, crate::exit::Exit> {
        let udp = {
            let _there = threads.calls.enter();
            UdpEdge::bind(&config.sip.udp)?
        };
        let tls = SipTls::new(config, cluster)?;
        let _there = threads.connections.enter();
        Ok(Self {
            asker,
            udp,
            tcp: TcpEdge::bind(&config.sip, tls)?,
            name_servers: config.sip.name_servers.clone(),
            names: dns::Memory::default(),
        })
    }
}
