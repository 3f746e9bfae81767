//! A carrier behind a configured trunk: a registrar, and a proxy before the outside party. Both have manners that real
//! carriers have.

use std::{collections::BTreeMap, net::SocketAddr};

use serde::{Deserialize, Serialize};

use super::{
    Ev, World,
    agents::OUTSIDE,
    text::{Msg, compose, socket_of},
};

/// Its addresses. Only the first has [`Manners::calls`]; the second challenges calls and passes them on.
pub const ADDRESSES: [&str; 2] = ["203.0.113.1:5060", "203.0.113.2:5060"];
pub const ACCOUNT: &str = "acme";
/// How long a registration lasts, whatever was asked for.
pub const GRANTED_MS: u64 = 40_000;
const SLOW_MS: u64 = 6_000;
const SESSION_S_MIN: u32 = 2_400;
const CHALLENGE: &str = "Digest realm=\"carrier\", nonce=\"n1\", qop=\"auth\"";

/// How the registrar treats a REGISTER with credentials.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Registrar {
    Plain,
    /// Refuses a Contact while it has another.
    AllowsOne,
    /// Lists Contacts under other addresses, as a helper for NAT does.
    Rewrites,
    Slow,
    /// Answers every third with 503.
    Stumbles,
}

/// How the first address treats an INVITE.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Proxy {
    Challenges,
    WantsLongerSession,
    /// Sends it to the second address.
    Redirects,
    Fails(u16),
    Silent,
    /// Sends a reliable 183, challenges its PRACK, and changes the early media by UPDATE. Then the phone rings.
    AnswersEarly,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manners {
    pub registrar: Registrar,
    pub calls: Proxy,
}

#[derive(Debug)]
pub struct Carrier {
    pub manners: Manners,
    /// Until when each node is registered.
    bindings: BTreeMap<SocketAddr, u64>,
    registers: u64,
    /// The response to each REGISTER by its branch, for copies.
    answered: BTreeMap<String, Vec<u8>>,
    /// The INVITEs that wait for their PRACK, by Call-ID.
    held: BTreeMap<String, (SocketAddr, Msg, Vec<u8>)>,
    /// The branch under which each call has gone to the outside party, by Call-ID.
    pub passed: BTreeMap<String, String>,
}

/// What the carrier does with a request.
enum Deed {
    Respond(Vec<u8>),
    PassOn,
    Nothing,
}

impl Carrier {
    #[must_use]
    pub fn new(manners: Manners) -> Self {
        let (bindings, answered, held, passed) = Default::default();
        Self { manners, bindings, registers: 0, answered, held, passed }
    }

    /// The nodes to which it would send a call now.
    #[must_use]
    pub fn registered(&self, now: u64) -> Vec<SocketAddr> {
        self.bindings.iter().filter(|(_, until)| now < **until).map(|(node, _)| *node).collect()
    }

    fn register(&mut self, now: u64, msg: &Msg) -> Vec<u8> {
        if !has_credentials(msg, "Authorization") {
            return response(msg, 401, &[("WWW-Authenticate", CHALLENGE.to_owned())], "");
        }
        self.registers += 1;
        self.bindings.retain(|_, until| now < *until);
        let node = msg.contact().as_deref().and_then(socket_of).expect("a node names its address");
        let is_full = self.bindings.keys().any(|other| *other != node);
        match self.manners.registrar {
            Registrar::Stumbles if self.registers.is_multiple_of(3) => {
                return response(msg, 503, &[], "");
            }
            _ if msg.get("Expires") == "0" => _ = self.bindings.remove(&node),
            Registrar::AllowsOne if is_full => return response(msg, 403, &[], ""),
            _ => _ = self.bindings.insert(node, now + GRANTED_MS),
        }
        let listed = self.bindings.iter().map(|(node, until)| {
            let port =
                if self.manners.registrar == Registrar::Rewrites { 40_001 } else { node.port() };
            (
                "Contact",
                format!(
                    "<sip:{ACCOUNT}@{}:{port}>;expires={}",
                    node.ip(),
                    (until - now).div_ceil(1_000)
                ),
            )
        });
        response(msg, 200, &listed.collect::<Vec<_>>(), "")
    }

    fn invite(&mut self, at: SocketAddr, from: SocketAddr, msg: &Msg, bytes: &[u8]) -> Deed {
        if let Some(branch) = self.passed.get(&msg.call_id()) {
            // RFC 3261 section 8.2.2.2: the same call has come by another way.
            return if *branch == msg.branch() {
                Deed::PassOn
            } else {
                Deed::Respond(response(msg, 482, &[], ""))
            };
        }
        let manner =
            if at.to_string() == ADDRESSES[0] { self.manners.calls } else { Proxy::Challenges };
        let session_s =
            msg.get("Session-Expires").split(';').next().and_then(|s| s.parse::<u32>().ok());
        let refusal = |status, name, value: String| {
            Deed::Respond(response(msg, status, &[(name, value)], ""))
        };
        match manner {
            Proxy::Challenges if !has_credentials(msg, "Proxy-Authorization") => {
                refusal(407, "Proxy-Authenticate", CHALLENGE.to_owned())
            }
            Proxy::WantsLongerSession if session_s.is_none_or(|s| s < SESSION_S_MIN) => {
                refusal(422, "Min-SE", SESSION_S_MIN.to_string())
            }
            Proxy::Challenges | Proxy::WantsLongerSession => {
                self.passed.insert(msg.call_id(), msg.branch());
                Deed::PassOn
            }
            Proxy::Redirects => {
                let uri = msg.uri();
                let number = uri.split([':', '@']).nth(1).unwrap_or_default();
                refusal(302, "Contact", format!("<sip:{number}@{}>", ADDRESSES[1]))
            }
            Proxy::Fails(status) => Deed::Respond(response(msg, status, &[], "")),
            Proxy::Silent => Deed::Nothing,
            Proxy::AnswersEarly => {
                self.held.insert(msg.call_id(), (from, msg.clone(), bytes.to_vec()));
                let headers = [
                    ("Require", "100rel".into()),
                    ("RSeq", "1".into()),
                    ("Contact", format!("<sip:early@{at}>")),
                ];
                Deed::Respond(response(msg, 183, &headers, &early_sdp(at, 1)))
            }
        }
    }
}

impl World {
    /// A datagram has come to one of the carrier's addresses.
    pub(super) fn reach_carrier(&mut self, from: SocketAddr, at: SocketAddr, bytes: &[u8]) {
        let msg = Msg::parse(bytes).expect("a node writes valid SIP");
        let (now, Some(carrier), true) = (self.now, &mut self.carrier, msg.is_request()) else {
            return;
        };
        let is_passed = carrier.passed.get(&msg.call_id()) == Some(&msg.branch());
        let deed =
            match msg.method().as_str() {
                "REGISTER" => {
                    let known = carrier.answered.get(&msg.branch()).cloned();
                    let bytes = known.unwrap_or_else(|| carrier.register(now, &msg));
                    carrier.answered.insert(msg.branch(), bytes.clone());
                    if carrier.manners.registrar == Registrar::Slow
                        && has_credentials(&msg, "Authorization")
                    {
                        return self.at(SLOW_MS, Ev::Datagram { from: at, to: from, bytes });
                    }
                    Deed::Respond(bytes)
                }
                "INVITE" if msg.tag_of_to().is_none() => carrier.invite(at, from, &msg, bytes),
                "CANCEL" | "ACK" if is_passed => Deed::PassOn,
                "ACK" => Deed::Nothing,
                "CANCEL" => {
                    if let Some((node, invite, _)) = carrier.held.remove(&msg.call_id()) {
                        self.send_datagram(at, node, response(&invite, 487, &[], ""));
                    }
                    Deed::Respond(response(&msg, 200, &[], ""))
                }
                "PRACK" if !has_credentials(&msg, "Proxy-Authorization") => Deed::Respond(
                    response(&msg, 407, &[("Proxy-Authenticate", CHALLENGE.to_owned())], ""),
                ),
                "PRACK" => {
                    if let Some((node, invite, bytes)) = carrier.held.remove(&msg.call_id())
                        && !carrier.passed.contains_key(&invite.call_id())
                    {
                        carrier.passed.insert(invite.call_id(), invite.branch());
                        self.send_datagram(at, node, early_update(at, &invite));
                        self.pass_to_outside(node, &bytes);
                    }
                    Deed::Respond(response(&msg, 200, &[], ""))
                }
                _ => Deed::Respond(response(
                    &msg,
                    if msg.tag_of_to().is_some() { 481 } else { 200 },
                    &[],
                    "",
                )),
            };
        match deed {
            Deed::Respond(bytes) => self.send_datagram(at, from, bytes),
            Deed::PassOn => self.pass_to_outside(from, bytes),
            Deed::Nothing => {}
        }
    }

    /// The proxy stays out of the rest of the call.
    fn pass_to_outside(&mut self, node: SocketAddr, bytes: &[u8]) {
        let outside = self.ua(OUTSIDE);
        if outside.alive {
            outside.receive(node, bytes);
        }
    }
}

fn has_credentials(msg: &Msg, header: &str) -> bool {
    msg.get(header).contains(&format!("username=\"{ACCOUNT}\""))
}

fn response(to: &Msg, status: u16, further: &[(&str, String)], body: &str) -> Vec<u8> {
    let mut headers = ["Via", "From", "Call-ID", "CSeq"].map(|name| (name, to.get(name))).to_vec();
    let tag = if to.tag_of_to().is_some() { "" } else { ";tag=carrier" };
    headers.push(("To", format!("{}{tag}", to.get("To"))));
    headers.extend_from_slice(further);
    compose(&format!("SIP/2.0 {status} Whatever"), &headers, body)
}

fn early_sdp(at: SocketAddr, version: u16) -> String {
    let (ip, port) = (at.ip(), 4_000 + 2 * version);
    format!(
        "v=0\r\no=- 1 {version} IN IP4 {ip}\r\ns=-\r\nc=IN IP4 {ip}\r\nt=0 0\r\nm=audio {port} RTP/AVP 0\r\n"
    )
}

fn early_update(at: SocketAddr, invite: &Msg) -> Vec<u8> {
    let headers = [
        ("Via", format!("SIP/2.0/UDP {at};branch={}-update", invite.branch())),
        ("Max-Forwards", "70".into()),
        ("From", format!("{};tag=carrier", invite.get("To"))),
        ("To", invite.get("From")),
        ("Call-ID", invite.call_id()),
        ("CSeq", "1 UPDATE".into()),
        ("Contact", format!("<sip:early@{at}>")),
    ];
    compose(
        &format!("UPDATE {} SIP/2.0", invite.contact().unwrap_or_default()),
        &headers,
        &early_sdp(at, 2),
    )
}
