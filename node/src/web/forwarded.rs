//! Who has sent a request that came through proxies.

use std::net::{IpAddr, SocketAddr};

use hyper::HeaderMap;
use tandem_callcontrol::settings::Network;

/// Each proxy appends its peer to `X-Forwarded-For`, behind whatever the client has claimed. So the client is the last
/// address that is not one of our proxies. `Forwarded` does not count: a proxy that does not write it passes a forged one on.
pub(super) fn client_of(peer: IpAddr, headers: &HeaderMap, proxies: &[Network]) -> IpAddr {
    let lines = headers.get_all("x-forwarded-for").into_iter().rev();
    let mut hops =
        lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b',')).map(address_in);
    let mut client = peer.to_canonical();
    while proxies.iter().any(|proxy| proxy.contains(client))
        && let Some(Some(before)) = hops.next()
    {
        client = before;
    }
    client
}

/// Some load balancers write the port too.
fn address_in(hop: &[u8]) -> Option<IpAddr> {
    let text = std::str::from_utf8(hop).ok()?.trim();
    let with_port = || text.parse::<SocketAddr>().ok().map(|socket| socket.ip());
    let address = text.trim_matches(['[', ']']).parse::<IpAddr>().ok().or_else(with_port)?;
    Some(address.to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: only a trusted proxy names a client, and nothing that the client has claimed counts.
    #[test]
    fn only_proxies_are_believed() {
        let proxies = ["10.0.0.0/24".parse().unwrap()];
        for (peer, lines, client) in [
            ("192.0.2.9", &["192.0.2.1"][..], "192.0.2.9"),
            ("10.0.0.1", &[], "10.0.0.1"),
            ("::ffff:10.0.0.1", &["198.51.100.7, 192.0.2.1"], "192.0.2.1"),
            ("10.0.0.1", &["10.0.0.9", "192.0.2.1:4711,10.0.0.2"], "192.0.2.1"),
            ("10.0.0.1", &["[2001:db8::1]:443"], "2001:db8::1"),
            ("10.0.0.1", &["192.0.2.1, unknown"], "10.0.0.1"),
        ] {
            let mut headers = HeaderMap::new();
            for line in lines {
                headers.append("x-forwarded-for", line.parse().unwrap());
            }
            assert_eq!(
                client_of(peer.parse().unwrap(), &headers, &proxies).to_string(),
                client,
                "{lines:?}"
            );
        }
    }
}
