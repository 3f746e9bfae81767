//! The UDP port of all lines.

use std::{
    io,
    net::{IpAddr, SocketAddr, UdpSocket},
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use rustix::net::{SendFlags, sendto};
use socket2::SockRef;
use tandem_rtp::limits::DATAGRAM_MAX;

use super::{Lines, Path};
use crate::{
    limits::TICK,
    media::{MediaPlane, slot::Scratch},
    sockets::bind_media,
};

/// How often a thread without packets looks whether it is to stop.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// One socket takes the packets of all calls, so it asks for more than the usual room. The system may grant less.
const BUFFER_BYTES: usize = 4 * 1024 * 1024;

/// A socket on which a reader blocks. That costs one system call for each packet, where a poll would cost two.
pub(super) fn bind(address: IpAddr, port: u16) -> io::Result<UdpSocket> {
    let socket = bind_media(address, port)?;
    socket.set_nonblocking(false)?;
    socket.set_read_timeout(Some(LOOK_EVERY))?;
    SockRef::from(&socket).set_recv_buffer_size(BUFFER_BYTES)?;
    SockRef::from(&socket).set_send_buffer_size(BUFFER_BYTES)?;
    Ok(socket)
}

/// Never blocks. False when the packet was dropped.
pub(super) fn send(socket: &UdpSocket, to: SocketAddr, packet: &[u8]) -> bool {
    sendto(socket, packet, SendFlags::DONTWAIT, &to).is_ok()
}

/// Handles packets until it is told to stop. Several threads may share the socket.
pub(super) fn receive(plane: &MediaPlane, lines: &Lines, socket: &UdpSocket, stop: &AtomicBool) {
    let (mut datagram, mut scratch) = ([0; DATAGRAM_MAX], Scratch::new());
    while !stop.load(Ordering::Acquire) {
        match socket.recv_from(&mut datagram) {
            Ok((len, source)) => {
                let known = lines.table.read().by_address.get(&source).cloned();
                plane.receive_on_line(
                    lines,
                    &Path::Udp(source),
                    known.as_ref(),
                    &datagram[..len],
                    &mut scratch,
                );
            }
            Err(error)
                if matches!(
                    error.kind(),
                    io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted
                ) => {}
            Err(error) => {
                tracing::error!(%error, "[relay] line_udp_port cannot be read; this thread pauses a tick");
                std::thread::sleep(TICK);
            }
        }
    }
}
