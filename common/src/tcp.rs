//! TCP ports on which Tandem's programs listen for each other.

use std::{
    io,
    net::{SocketAddr, TcpListener},
};

use socket2::{Domain, Protocol, SockAddr, Socket, Type};

/// Bytes in one segment of a TCP connection between nodes, relays and operators. Every path bears
/// packets of 1,280 bytes (RFC 8200 section 5); 60 of them are headers. A tunnel that swallows longer
/// ones without a word would stop a connection for ever: the kernel sends the same one again.
pub const SEGMENT_BYTES_MAX: u32 = 1_220;
/// Connections that wait to be accepted; the kernel may allow fewer.
const CONNECTIONS_WAITING_MAX: i32 = 1_024;

/// Listens for connections that cross networks of unknown packet size: both directions of each have
/// segments of at most [`SEGMENT_BYTES_MAX`]. The caller's side learns it in the handshake.
pub fn listen_stream(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_nonblocking(true)?;
    // As the standard library does: a restarted program gets its port back.
    socket.set_reuse_address(true)?;
    socket.set_tcp_mss(SEGMENT_BYTES_MAX)?;
    socket.bind(&SockAddr::from(address))?;
    socket.listen(CONNECTIONS_WAITING_MAX)?;
    Ok(socket.into())
}

#[cfg(test)]
mod tests {
    use std::net::UdpSocket;

    use super::*;

    // Goal: both ends of a stream cut what they send into short segments, over IPv4 and IPv6.
    #[test]
    fn segments_are_short() {
        for address in ["127.0.0.1:0", "[::1]:0"] {
            let no_ipv6 = UdpSocket::bind("[::1]:0").is_err();
            if no_ipv6 && address.starts_with('[') {
                continue;
            }
            let listener = listen_stream(address.parse().expect("an address")).expect("a port");
            listener.set_nonblocking(false).expect("blocks");
            let to = listener.local_addr().expect("bound");
            let caller = std::net::TcpStream::connect(to).expect("listens");
            let (called, _) = listener.accept().expect("connected");
            for end in [&caller, &called] {
                let mss = socket2::SockRef::from(end).tcp_mss().expect("readable");
                assert!((500..=SEGMENT_BYTES_MAX).contains(&mss), "{address}: {mss}");
            }
        }
    }
}
