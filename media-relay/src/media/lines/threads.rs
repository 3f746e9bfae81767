//! Opens the ports for lines, and starts and ends the threads that serve them.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
        mpsc::sync_channel,
    },
    thread,
};

use rustix::process::{Resource, getpriority_process, getrlimit, setpriority_process};
use thiserror::Error;
use tokio::runtime;

use super::{Lines, handshakes::Handshakes, tcp, udp};
use crate::{
    background::Background,
    config::RelayConfig,
    limits::{HANDSHAKE_PACKETS_WAITING_MAX, STOP_GRACE},
    media::MediaPlane,
};

/// Why a relay cannot take lines.
#[derive(Debug, Error)]
pub enum LinesNotStarted {
    #[error(
        "[relay] {key} cannot be opened at {address}: {error}; another program has that port, or it is below 1024 and the \
         relay lacks the capability CAP_NET_BIND_SERVICE"
    )]
    Port { key: &'static str, address: SocketAddr, error: io::Error },
    #[error("the certificate for browsers cannot be made: {0}")]
    Certificate(#[from] rcgen::Error),
    #[error("DTLS for browsers cannot be set up: {0}")]
    Dtls(#[from] dimpl::Error),
    #[error("the system refuses what lines need: {0}")]
    System(#[from] io::Error),
}

/// Where browsers connect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LinePorts {
    pub udp: Option<SocketAddr>,
    pub tcp: Option<SocketAddr>,
}

/// The threads for lines. They end when this is stopped or dropped.
pub struct LineThreads {
    stop: Arc<AtomicBool>,
    threads: Vec<thread::JoinHandle<()>>,
    connections: Option<Background>,
}

impl LineThreads {
    /// The open files that the connections of browsers can take.
    pub fn files_needed(config: &RelayConfig) -> u64 {
        config.line_tcp_port.map_or(0, |_| tcp::CONNECTIONS_MAX as u64)
    }

    /// Lets a plane take lines at the ports that the settings name.
    pub fn start(plane: &Arc<MediaPlane>, config: &RelayConfig) -> Result<Self, LinesNotStarted> {
        let address = |port| SocketAddr::new(config.media_address, port);
        let refused =
            |key, port| move |error| LinesNotStarted::Port { key, address: address(port), error };
        let socket = config.line_udp_port.map(|port| {
            udp::bind(config.media_address, port).map_err(refused("line_udp_port", port))
        });
        let listener = config.line_tcp_port.map(|port| {
            tandem_common::tcp::listen_stream(address(port)).map_err(refused("line_tcp_port", port))
        });
        let (socket, listener) = (socket.transpose()?, listener.transpose()?);
        let public = |local: io::Result<SocketAddr>| {
            local.map(|local| SocketAddr::new(plane.public_address, local.port()))
        };
        warn_of_skipped_ports(plane.public_address, config);
        let handshakes = Handshakes::new()?;
        let (sender, packets) = sync_channel(HANDSHAKE_PACKETS_WAITING_MAX);
        let lines = Lines {
            public_udp: socket.as_ref().map(|socket| public(socket.local_addr())).transpose()?,
            public_tcp: listener
                .as_ref()
                .map(|listener| public(listener.local_addr()))
                .transpose()?,
            udp: socket,
            fingerprint: handshakes.fingerprint(),
            handshakes: sender,
            table: <_>::default(),
        };
        let lines = plane.lines.get_or_init(|| Arc::new(lines));

        let mut started = Self { stop: Arc::default(), threads: Vec::new(), connections: None };
        started.spawn("handshakes".to_owned(), plane, lines, move |plane, lines, stop| {
            // The relay runs above the usual priority for the sake of audio, and a handshake can wait.
            if let Err(error) =
                getpriority_process(None).and_then(|nice| setpriority_process(None, nice.max(0)))
            {
                tracing::info!(%error, "handshakes have the same priority as audio");
            }
            handshakes.run(plane, lines, &packets, stop);
        })?;
        for index in 0..lines.udp.as_ref().map_or(0, |_| config.worker_count()) {
            started.spawn(format!("lines-{index}"), plane, lines, |plane, lines, stop| {
                lines.udp.iter().for_each(|socket| udp::receive(plane, lines, socket, stop));
            })?;
        }
        if let Some(listener) = listener {
            let mut builder = runtime::Builder::new_multi_thread();
            builder.worker_threads(config.worker_count()).thread_name("connections").enable_all();
            let connections = Background::new(builder.build()?);
            let listener = {
                let _inside = connections.handle().enter();
                tokio::net::TcpListener::from_std(listener)?
            };
            connections.handle().spawn(tcp::serve(
                Arc::clone(plane),
                Arc::clone(lines),
                listener,
                connections_max(config),
            ));
            started.connections = Some(connections);
        }
        Ok(started)
    }

    /// Ends the threads and waits for them. Not to be called on an async thread.
    pub fn stop(mut self) {
        self.stop.store(true, Ordering::Release);
        if let Some(connections) = self.connections.take() {
            connections.stop(STOP_GRACE);
        }
        for thread in self.threads.drain(..) {
            if thread.join().is_err() {
                tracing::error!("a thread for lines ended by a panic; this is a bug");
            }
        }
    }

    fn spawn(
        &mut self,
        name: String,
        plane: &Arc<MediaPlane>,
        lines: &Arc<Lines>,
        work: impl FnOnce(&MediaPlane, &Lines, &AtomicBool) + Send + 'static,
    ) -> io::Result<()> {
        let (plane, lines, stop) = (Arc::clone(plane), Arc::clone(lines), Arc::clone(&self.stop));
        self.threads
            .push(thread::Builder::new().name(name).spawn(move || work(&plane, &lines, &stop))?);
        Ok(())
    }
}

/// Such a port does not keep the relay from starting, because SIP phones do not need it.
fn warn_of_skipped_ports(address: IpAddr, config: &RelayConfig) {
    for (key, port) in
        [("line_udp_port", config.line_udp_port), ("line_tcp_port", config.line_tcp_port)]
    {
        if let Some(port) = port.filter(|port| !is_tried_by_browsers(address, *port)) {
            tracing::warn!(
                "most browsers do not connect to port {port} of {address}; set [relay] {key} to a port from 1024 on, or to \
                 443 with a public_media_address"
            );
        }
    }
}

/// Chromium and Safari skip a low port without a word, except those of the web at a public address. 0 asks for any port.
fn is_tried_by_browsers(address: IpAddr, port: u16) -> bool {
    let is_private = match address {
        IpAddr::V4(address) => {
            let is_shared = matches!(address.octets(), [100, 64..=127, ..]);
            address.is_private() || address.is_link_local() || is_shared
        }
        IpAddr::V6(address) => address.is_unique_local() || address.is_unicast_link_local(),
    };
    match port {
        80 | 443 => !is_private && !address.is_loopback(),
        1..1_024 => false,
        _ => true,
    }
}

/// Browsers get only the open files that the sessions of SIP do not need.
fn connections_max(config: &RelayConfig) -> usize {
    let allowed = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let left =
        usize::try_from(allowed.saturating_sub(config.files_for_sessions())).unwrap_or(usize::MAX);
    if left < tcp::CONNECTIONS_MAX {
        tracing::warn!(
            "the limit of open files leaves [relay] line_tcp_port room for {left} connections; raise it"
        );
    }
    left.min(tcp::CONNECTIONS_MAX)
}

impl Drop for LineThreads {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Release);
    }
}

impl MediaPlane {
    /// Where browsers are told to connect.
    pub fn line_ports(&self) -> LinePorts {
        let lines = self.lines.get();
        LinePorts {
            udp: lines.and_then(|lines| lines.public_udp),
            tcp: lines.and_then(|lines| lines.public_tcp),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a low port counts as reachable only if it is one of the web, at a public address.
    #[test]
    fn ports_that_browsers_try() {
        for (address, port, is_tried) in [
            ("192.0.2.10", 443, true),
            ("192.0.2.10", 53, false),
            ("10.0.0.1", 443, false),
            ("100.64.0.1", 80, false),
            ("fd00::1", 443, false),
            ("127.0.0.1", 443, false),
            ("10.0.0.1", 1_024, true),
        ] {
            let found = is_tried_by_browsers(address.parse().expect("an address"), port);
            assert_eq!(found, is_tried, "{address} {port}");
        }
    }
}
