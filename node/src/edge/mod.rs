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

impl Sockets {
    /// Opens the sockets of `[sip]`. Datagrams are read on the `thread` of calls. Connections stay on the present
    /// runtime, where their handshakes delay no call.
    ///
    /// # Errors
    /// The error names the setting.
    pub fn bind(
        config: &crate::node_config::Config,
        thread: &tokio::runtime::Handle,
        cluster: tandem_common::tls::Credentials,
        asker: ask::Asker,
    ) -> Result<Self, crate::exit::Exit> {
        let udp = {
            let _there = thread.enter();
            UdpEdge::bind(&config.sip.udp)?
        };
        Ok(Self {
            asker,
            udp,
            tcp: TcpEdge::bind(&config.sip, SipTls::new(config, cluster)?)?,
            name_servers: config.sip.name_servers.clone(),
            names: dns::Memory::default(),
        })
    }
}
