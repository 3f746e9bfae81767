//! Looks up the hosts of trunks: SRV records, then addresses (RFC 3263 section 4.2).
//!
//! A trunk's transport is a setting, so NAPTR records are not needed. Call control decides when to ask again.

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use simple_dns::{CLASS, Name, Packet, PacketFlag, Question, RCODE, TYPE, rdata::RData};
use tandem_callcontrol::{
    io::{Family, Found, Query, Resolved},
    limits::TRUNK_PEERS_MAX,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, UdpSocket},
    task::JoinSet,
};

const RESOLV_CONF: &str = "/etc/resolv.conf";
/// Time for one server's answer.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// How often each server is asked.
const ROUNDS: usize = 2;
/// As many as the C library uses.
const SERVERS_MAX: usize = 3;
/// Without EDNS an answer has 512 bytes at most. Some servers send more.
const DATAGRAM_BYTES_MAX: usize = 4_096;
/// Answers that are remembered for a time in which DNS fails.
const REMEMBERED_MAX: usize = 10_000;

/// The latest answer to each question, by its name and type.
#[derive(Debug, Clone, Default)]
pub(super) struct Memory(Arc<Mutex<BTreeMap<(String, u16), Records>>>);

impl Memory {
    /// Asks. If that fails, gives the latest answer and the cause, because a carrier outlives its name servers.
    async fn ask(
        &self,
        servers: &[SocketAddr],
        name: &str,
        kind: TYPE,
    ) -> (Records, Option<String>) {
        let (answer, key) = (ask(servers, name, kind).await, (name.to_owned(), kind.into()));
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match answer {
            Ok(records) => {
                if known.len() >= REMEMBERED_MAX {
                    known.clear();
                }
                known.insert(key, records.clone());
                (records, None)
            }
            Err(why) => (known.get(&key).cloned().unwrap_or_default(), Some(why)),
        }
    }
}

/// The records of one answer that we can use.
#[derive(Debug, Clone, Default)]
struct Records {
    services: Vec<Service>,
    addresses: Vec<IpAddr>,
    ttl_s: Option<u32>,
}

#[derive(Debug, Clone)]
struct Service {
    target: String,
    port: u16,
    priority: u16,
    weight: u16,
}

/// Finds the addresses of a host, by these name servers or else by the system's.
pub(super) async fn resolve(
    servers: &[SocketAddr],
    memory: &Memory,
    query: &Query,
) -> Result<Resolved, String> {
    let servers = if servers.is_empty() { system_servers().await? } else { servers.to_vec() };
    let (mut srv, mut failure) = match query.port {
        Some(_) => Default::default(),
        None => memory.ask(&servers, &format!("{}.{}", query.service, query.name), TYPE::SRV).await,
    };
    // Also after a failure: some name servers fail on all SRV questions.
    if srv.services.is_empty() {
        let (target, port) = (query.name.clone(), query.port.unwrap_or(query.default_port));
        srv.services.push(Service { target, port, priority: 0, weight: 0 });
    }
    // The target "." says that there is no such service (RFC 2782).
    srv.services.retain(|service| !service.target.is_empty());
    srv.services.sort_by_key(|service| service.priority);
    let kind = if query.family == Family::V4 { TYPE::A } else { TYPE::AAAA };
    let mut lookups = JoinSet::new();
    for service in srv.services.into_iter().take(TRUNK_PEERS_MAX) {
        let (servers, memory) = (servers.clone(), memory.clone());
        lookups.spawn(async move { (memory.ask(&servers, &service.target, kind).await, service) });
    }
    let (mut found, mut ttls_s) = (Vec::new(), vec![srv.ttl_s]);
    for ((records, why), Service { port, priority, weight, .. }) in lookups.join_all().await {
        failure = failure.or(why);
        ttls_s.push(records.ttl_s);
        let at = records.addresses.into_iter().map(|address| SocketAddr::new(address, port));
        found.extend(at.map(|at| Found { at, priority, weight }));
    }
    if found.is_empty() {
        return Err(failure.unwrap_or_else(|| format!("it has no {kind:?} record")));
    }
    found.sort_by_key(|found| (found.priority, found.at));
    let ttl_s = ttls_s.into_iter().flatten().min().unwrap_or_default();
    Ok(Resolved { found, ttl: Duration::from_secs(ttl_s.into()), failure })
}

async fn system_servers() -> Result<Vec<SocketAddr>, String> {
    let remedy = "set [sip] name_servers";
    let text = tokio::fs::read_to_string(RESOLV_CONF).await;
    let text = text.map_err(|error| format!("{RESOLV_CONF} cannot be read ({error}); {remedy}"))?;
    let servers = servers_in(&text);
    if servers.is_empty() {
        return Err(format!("{RESOLV_CONF} names no server; {remedy}"));
    }
    Ok(servers)
}

fn servers_in(resolv_conf: &str) -> Vec<SocketAddr> {
    let server = |line: &str| {
        let address = line.strip_prefix("nameserver")?.split_whitespace().next()?;
        Some(SocketAddr::new(address.parse().ok()?, 53))
    };
    resolv_conf.lines().filter_map(server).take(SERVERS_MAX).collect()
}

/// Asks one server after the other. A name that does not exist has no records.
async fn ask(servers: &[SocketAddr], name: &str, kind: TYPE) -> Result<Records, String> {
    let mut failure = String::new();
    for server in servers.iter().cycle().take(servers.len() * ROUNDS) {
        match tokio::time::timeout(ANSWER_WITHIN, ask_server(*server, name, kind)).await {
            Ok(Ok(records)) => return Ok(records),
            Ok(Err(error)) => failure = format!("name server {server}: {error}"),
            Err(_) => failure = format!("name server {server} does not answer"),
        }
    }
    Err(failure)
}

async fn ask_server(server: SocketAddr, name: &str, kind: TYPE) -> io::Result<Records> {
    let [high, low, ..]: [u8; 32] = crate::entropy::random_bytes();
    let mut query = Packet::new_query(u16::from_be_bytes([high, low]));
    query.set_flags(PacketFlag::RECURSION_DESIRED);
    let name = Name::new(name).map_err(io::Error::other)?;
    query.questions.push(Question::new(name, kind.into(), CLASS::IN.into(), false));
    let bytes = query.build_bytes_vec().map_err(io::Error::other)?;

    // A new port and id for each question, and only this server's datagrams (RFC 5452).
    let any =
        if server.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { IpAddr::from([0_u8; 16]) };
    let socket = UdpSocket::bind(SocketAddr::new(any, 0)).await?;
    socket.connect(server).await?;
    socket.send(&bytes).await?;
    let mut buffer = vec![0; DATAGRAM_BYTES_MAX];
    // The caller's timeout ends this loop.
    loop {
        let len = socket.recv(&mut buffer).await?;
        match buffer.get(..len).unwrap_or_default() {
            // A truncated answer may end within a record, so only its header is read.
            [one, two, flags, ..] if [*one, *two] == [high, low] && flags & 0x02 != 0 => break,
            datagram => {
                if let Some(records) = read(&query, datagram) {
                    return records;
                }
            }
        }
    }

    let mut stream = TcpStream::connect(server).await?;
    let len = u16::try_from(bytes.len()).map_err(io::Error::other)?;
    stream.write_all(&[&len.to_be_bytes(), bytes.as_slice()].concat()).await?;
    buffer.resize(stream.read_u16().await?.into(), 0);
    stream.read_exact(&mut buffer).await?;
    read(&query, &buffer).unwrap_or_else(|| Err(io::Error::other("its answer cannot be read")))
}

/// `None` for bytes that are no answer to this query.
fn read(query: &Packet<'_>, bytes: &[u8]) -> Option<io::Result<Records>> {
    let answer = Packet::parse(bytes).ok()?;
    let (asked, repeated) = (query.questions.first()?, answer.questions.first()?);
    let is_ours = answer.id() == query.id()
        && answer.has_flags(PacketFlag::RESPONSE)
        && asked.qtype == repeated.qtype
        && asked.qname.to_string().eq_ignore_ascii_case(&repeated.qname.to_string());
    if !is_ours {
        return None;
    }
    if !matches!(answer.rcode(), RCODE::NoError | RCODE::NameError) {
        return Some(Err(io::Error::other(format!("it answers {:?}", answer.rcode()))));
    }
    // The server has followed aliases, and lists them before their target's records.
    let ttl_s = answer.answers.iter().map(|record| record.ttl).min();
    let mut records = Records { ttl_s, ..Records::default() };
    for record in answer.answers.iter().filter(|record| record.match_qtype(asked.qtype)) {
        match &record.rdata {
            RData::A(a) => records.addresses.push(Ipv4Addr::from(a.address).into()),
            RData::AAAA(aaaa) => records.addresses.push(Ipv6Addr::from(aaaa.address).into()),
            RData::SRV(srv) => records.services.push(Service {
                target: srv.target.to_string().trim_end_matches('.').to_owned(),
                port: srv.port,
                priority: srv.priority,
                weight: srv.weight,
            }),
            _ => {}
        }
    }
    Some(Ok(records))
}

#[cfg(test)]
mod tests {
    use simple_dns::{
        ResourceRecord,
        rdata::{A, SRV},
    };
    use tokio::net::TcpListener;

    use super::*;

    fn answer(query: &[u8]) -> Vec<u8> {
        let query = Packet::parse(query).unwrap();
        let name = query.questions[0].qname.clone();
        let srv = |priority, port, target| {
            let target = Name::new_unchecked(target);
            (300, RData::SRV(SRV { priority, weight: 5, port, target }))
        };
        let a = |ttl, last| (ttl, RData::A(A { address: Ipv4Addr::new(192, 0, 2, last).into() }));
        let mut reply = query.into_reply();
        let records = match name.to_string().as_str() {
            "_sip._udp.carrier.test" | "_sip._udp.large.test" => {
                vec![srv(20, 5070, "two.test"), srv(10, 5060, "one.test")]
            }
            "one.test" => vec![a(60, 1)],
            "two.test" => vec![a(90, 2)],
            "carrier.test" | "no-srv.test" => vec![a(120, 9)],
            "_sip._udp.half.test" => vec![srv(10, 5060, "one.test"), srv(20, 5060, "broken.test")],
            "_sip._udp.no-srv.test" | "broken.test" => {
                *reply.rcode_mut() = RCODE::ServerFailure;
                Vec::new()
            }
            _ => {
                *reply.rcode_mut() = RCODE::NameError;
                Vec::new()
            }
        };
        let record = |(ttl, rdata)| ResourceRecord::new(name.clone(), CLASS::IN, ttl, rdata);
        reply.answers = records.into_iter().map(record).collect();
        reply.build_bytes_vec_compressed().unwrap()
    }

    /// A name server on loopback. It sends a stray datagram before each answer, and has `large.test` only over TCP.
    async fn server() -> SocketAddr {
        let (tcp, udp) = loop {
            let tcp = TcpListener::bind("127.0.0.1:0").await.unwrap();
            if let Ok(udp) = UdpSocket::bind(tcp.local_addr().unwrap()).await {
                break (tcp, udp);
            }
        };
        let at = udp.local_addr().unwrap();
        tokio::spawn(async move {
            let mut buffer = [0; 512];
            while let Ok((len, from)) = udp.recv_from(&mut buffer).await {
                let mut reply = answer(&buffer[..len]);
                let stray = [&[!reply[0]], &reply[1..]].concat();
                udp.send_to(&stray, from).await.unwrap();
                if buffer[..len].windows(5).any(|label| label == b"large") {
                    reply[2] |= 0x02;
                    reply.truncate(len + 3);
                }
                udp.send_to(&reply, from).await.unwrap();
            }
        });
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = tcp.accept().await {
                let mut query = vec![0; stream.read_u16().await.unwrap().into()];
                stream.read_exact(&mut query).await.unwrap();
                let reply = answer(&query);
                stream.write_u16(reply.len().try_into().unwrap()).await.unwrap();
                stream.write_all(&reply).await.unwrap();
            }
        });
        at
    }

    // Goal: SRV records come first unless the host has a port, a name without them has the SIP port, a truncated answer
    // is fetched over TCP, and the shortest TTL counts. A question that fails has its last answer.
    #[tokio::test]
    async fn hosts_are_found_as_rfc_3263_says() {
        let (servers, memory) = ([server().await], Memory::default());
        let find = async |name: &str, port| {
            let query = Query {
                name: name.into(),
                port,
                default_port: 5060,
                service: "_sip._udp",
                family: Family::V4,
            };
            let Resolved { found, ttl, failure } = resolve(&servers, &memory, &query).await?;
            let found: Vec<_> =
                found.iter().map(|it| format!("{} {}", it.at, it.priority)).collect();
            let more = if failure.is_some() { ", or more" } else { "" };
            Ok::<_, String>(format!("{} for {}{more}", found.join(", "), ttl.as_secs()))
        };
        let both = "192.0.2.1:5060 10, 192.0.2.2:5070 20 for 60";
        assert_eq!(find("carrier.test", None).await.unwrap(), both);
        assert_eq!(find("large.test", None).await.unwrap(), both);
        assert_eq!(find("carrier.test", Some(5080)).await.unwrap(), "192.0.2.9:5080 0 for 120");
        assert_eq!(find("two.test", None).await.unwrap(), "192.0.2.2:5060 0 for 90");
        assert_eq!(find("half.test", None).await.unwrap(), "192.0.2.1:5060 10 for 60, or more");
        let earlier = Records { addresses: vec![[192, 0, 2, 7].into()], ..Records::default() };
        memory.0.lock().unwrap().insert(("broken.test".into(), TYPE::A.into()), earlier);
        let with_earlier = "192.0.2.1:5060 10, 192.0.2.7:5060 20 for 60, or more";
        assert_eq!(find("half.test", None).await.unwrap(), with_earlier);
        let last_resort = "192.0.2.9:5060 0 for 120, or more";
        assert_eq!(find("no-srv.test", None).await.unwrap(), last_resort);
        assert_eq!(find("none.test", None).await.unwrap_err(), "it has no A record");
    }

    // Goal: only the addresses of `nameserver` lines are taken from the system's file.
    #[test]
    fn the_systems_servers_are_read() {
        let text = "# nameserver 192.0.2.9\nsearch a.test\nnameserver 192.0.2.1 # one\nnameserver\t2001:db8::1\n";
        let servers: Vec<String> = servers_in(text).iter().map(ToString::to_string).collect();
        assert_eq!(servers, ["192.0.2.1:53", "[2001:db8::1]:53"]);
    }

    // Goal: a damaged answer is read or refused.
    #[test]
    fn damaged_input() {
        let mut query = Packet::new_query(7);
        let name = Name::new_unchecked("_sip._udp.carrier.test");
        query.questions.push(Question::new(name, TYPE::SRV.into(), CLASS::IN.into(), false));
        let sample = answer(&query.build_bytes_vec().unwrap());
        tandem_seed::survives_damage(sample.as_ref(), |bytes| read(&query, bytes).is_some());
    }
}
