//! Configured trunks, and what passes between carriers and phones. The tests play carriers and phones by hand.

mod by_agent;
mod headers;
mod incoming;
mod outgoing;
mod registration;
mod returns;
mod trial;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

use sha2::{Digest, Sha256};
use tandem_callcontrol::settings::Settings;
use tandem_cluster::{
    calls::trunk::{TrunkStatus, password_context},
    command::Command,
    seal::{ClusterKey, seal},
};
use tandem_routing::{
    command::Command as QueueCommand,
    settings::{Change, Edit, IfMissing, Kind, SettingsSpec, Value},
};

use crate::world::{
    World,
    agents::authorization,
    checks::{assert_at_rest, unexpected},
    log::{TENANT, name},
    net::Net,
    node::KEY,
    text::{Msg, address, compose, socket_of},
};

/// Two addresses of a carrier. The nodes' own settings admit neither.
pub const A: &str = "203.0.113.1:5060";
pub const B: &str = "203.0.113.2:5060";
const CALLER: &str = "+442079460001";
const USER: &str = "acme";
const PASSWORD: &str = "open sesame";

pub fn at(text: &str) -> SocketAddr {
    text.parse().unwrap()
}

fn list(items: &[&str]) -> Value {
    Value::List(items.iter().map(|item| (*item).into()).collect())
}

pub fn sdp(host: &str) -> String {
    let ip = at(host).ip();
    format!(
        "v=0\r\no=- 1 1 IN IP4 {ip}\r\ns=-\r\nc=IN IP4 {ip}\r\nt=0 0\r\nm=audio 4000 RTP/AVP 0\r\n"
    )
}

/// A message from a node, and where it went.
#[derive(Debug, Clone)]
pub struct Sent {
    pub to: SocketAddr,
    pub msg: Msg,
}

/// How a registrar answers a REGISTER that has the right credentials. `None` accepts it.
type Policy = fn(&Play, &Sent) -> Option<(u16, &'static [(&'static str, &'static str)])>;

/// The world, and the devices that a test plays. They answer OPTIONS and REGISTER by themselves.
pub struct Play {
    pub world: World,
    /// Messages that no test step has taken yet, without copies of requests.
    pub waiting: Vec<Sent>,
    requests: BTreeSet<(SocketAddr, String, String)>,
    pub dead: BTreeSet<SocketAddr>,
    /// The carrier's bindings: Contact, and the address that took it last.
    bindings: BTreeMap<String, SocketAddr>,
    /// When each REGISTER with the right credentials came.
    registered_at: Vec<u64>,
    policy: Policy,
    /// REGISTERs wait for the test.
    is_slow: bool,
    registers: usize,
    calls: usize,
}

impl Play {
    pub fn new(seed: u64) -> Self {
        Self::of(World::center(seed, Net::clean()))
    }

    fn of(mut world: World) -> Self {
        world.by_hand = Some(Vec::new());
        world.run(200);
        let (waiting, requests, dead, bindings, registered_at) = Default::default();
        let policy: Policy = |_, _| None;
        Self {
            world,
            waiting,
            requests,
            dead,
            bindings,
            registered_at,
            policy,
            is_slow: false,
            registers: 0,
            calls: 0,
        }
    }

    fn set(&mut self, kind: Kind, of: &str, values: &[(&str, Value)]) {
        let change = |(key, value): &(&str, Value)| Change {
            key: (*key).into(),
            edit: Edit::Set(value.clone()),
        };
        let changes = values.iter().map(change).collect();
        let spec = SettingsSpec { kind, name: name(of), changes, if_missing: IfMissing::Create };
        self.world
            .queue(QueueCommand::ChangeSettings { tenant: TENANT, spec: Box::new(spec) })
            .unwrap();
        self.run(200);
    }

    fn set_password(&mut self, trunk: &str, password: &str) {
        let (trunk, key) = (name(trunk), ClusterKey::new(KEY));
        let sealed = seal(&key, [1; 24], &password_context(&trunk), password.as_bytes()).unwrap();
        self.world.command(Command::PutTrunkPassword { trunk, sealed }).unwrap();
        self.run(200);
    }

    fn status(&self, trunk: &str) -> TrunkStatus {
        self.world.log.machine.trunk_status(&name(trunk))
    }

    /// An agent whose phone the test plays.
    pub fn add_played_agent(&mut self, agent: &str, node: u64) {
        self.world.add_agent(agent, node);
        self.world.ua(agent).addr.set_port(1);
    }

    pub fn run(&mut self, ms: u64) {
        for _ in 0..ms.div_ceil(20) {
            self.world.run(20);
            for (to, bytes) in self.world.by_hand.replace(Vec::new()).unwrap() {
                self.receive(Sent { to, msg: Msg::parse(&bytes).unwrap() });
            }
        }
    }

    pub fn until(&mut self, ms: u64, what: &str, holds: impl Fn(&Self) -> bool) {
        let end = self.world.now + ms;
        while !holds(self) {
            let (seed, waiting) = (self.world.seed, &self.waiting);
            assert!(
                self.world.now < end,
                "seed {seed}: {what}\n{waiting:#?}\n{}",
                self.world.describe()
            );
            self.run(20);
        }
    }

    fn receive(&mut self, sent: Sent) {
        let (to, msg) = (sent.to, &sent.msg);
        match msg.method().as_str() {
            "OPTIONS" | "REGISTER" if self.dead.contains(&to) => {}
            "OPTIONS" => self.respond(&sent, 200, &[], ""),
            "REGISTER" if !self.is_slow => self.register(&sent),
            method
                if msg.is_request() && !self.requests.insert((to, method.into(), msg.branch())) => {
            }
            _ => self.waiting.push(sent),
        }
    }

    fn register(&mut self, sent: &Sent) {
        self.registers += 1;
        if !is_authorized(&sent.msg, "Authorization") {
            let challenge =
                "Digest realm=\"carrier\", nonce=\"n1\", algorithm=SHA-256, qop=\"auth\"";
            return self.respond(sent, 401, &[("WWW-Authenticate", challenge)], "");
        }
        self.registered_at.push(self.world.now);
        if let Some((status, headers)) = (self.policy)(self, sent) {
            return self.respond(sent, status, headers, "");
        }
        let contact = sent.msg.contact().unwrap();
        match sent.msg.get("Expires").as_str() {
            "0" => self.bindings.remove(&contact),
            _ => self.bindings.insert(contact, sent.to),
        };
        let all: Vec<String> =
            self.bindings.keys().map(|it| format!("<{it}>;expires=60")).collect();
        let headers: Vec<_> = all.iter().map(|it| ("Contact", it.as_str())).collect();
        self.respond(sent, 200, &headers, "");
    }

    pub fn has(&self, start: &str) -> bool {
        self.waiting.iter().any(|sent| sent.msg.start.starts_with(start))
    }

    /// Waits for the next message whose first line begins like this.
    pub fn take(&mut self, start: &str) -> Sent {
        self.until(30_000, start, |play| play.has(start));
        let place = self.waiting.iter().position(|sent| sent.msg.start.starts_with(start));
        self.waiting.remove(place.unwrap())
    }

    pub fn respond(&mut self, to: &Sent, status: u16, extra: &[(&str, &str)], body: &str) {
        self.respond_as(to, "far", status, extra, body);
    }

    /// Responds as the fork with this tag.
    fn respond_as(
        &mut self,
        to: &Sent,
        tag: &str,
        status: u16,
        extra: &[(&str, &str)],
        body: &str,
    ) {
        let msg = &to.msg;
        let mut headers =
            ["Via", "From", "To", "Call-ID", "CSeq"].map(|it| (it, msg.get(it))).to_vec();
        if msg.tag_of_to().is_none() && status > 100 {
            headers[2].1 = format!("{};tag={tag}", headers[2].1);
        }
        if msg.method() == "INVITE" {
            headers.push(("Contact", format!("<sip:far@{}>", to.to)));
        }
        headers.extend(extra.iter().map(|(name, value)| (*name, (*value).to_owned())));
        let via = msg.get("Via");
        let node = at(via.split([' ', ';']).nth(1).unwrap());
        self.world.send_datagram(
            to.to,
            node,
            compose(&format!("SIP/2.0 {status} Fine"), &headers, body),
        );
    }

    /// A call from this address to a node.
    pub fn call(
        &mut self,
        from: &str,
        node: u64,
        user: &str,
        extra: &[(&str, &str)],
        body: &str,
    ) -> Call {
        self.calls += 1;
        let node = self.world.nodes[&node].udp;
        let given = |name| extra.iter().find(|(it, _)| *it == name).map(|(_, it)| (*it).to_owned());
        let caller = given("From").unwrap_or_else(|| format!("<sip:{CALLER}@carrier.example>"));
        let mut call = Call {
            from: at(from),
            node,
            uri: format!("sip:{user}@{node}"),
            local: format!("{caller};tag=near"),
            remote: given("To").unwrap_or_else(|| format!("<sip:{user}@tandem.example>")),
            id: format!("call-{}", self.calls),
            cseq: 0,
        };
        let extra: Vec<_> =
            extra.iter().copied().filter(|(it, _)| !["From", "To"].contains(it)).collect();
        call.send(self, "INVITE", &extra, body);
        call
    }

    /// A phone at this address dials a URI at a node, and answers the challenge. Returns the final response, which it has
    /// acknowledged.
    pub fn dial_uri(&mut self, (phone, from): (&str, SocketAddr), node: u64, uri: &str) -> Msg {
        self.dial_with((phone, from), node, uri, (&[], &sdp(&from.to_string())))
    }

    /// The same with these headers and this body.
    pub fn dial_with(
        &mut self,
        (phone, from): (&str, SocketAddr),
        node: u64,
        uri: &str,
        (headers, body): (&[(&str, &str)], &str),
    ) -> Msg {
        let mut invite = |extra: &[(&str, &str)]| {
            self.calls += 1;
            let mut call = Call {
                from,
                node: self.world.nodes[&node].udp,
                uri: uri.to_owned(),
                local: format!("<sip:{phone}@tandem.example>;tag=near"),
                remote: format!("<{uri}>"),
                id: format!("call-{}", self.calls),
                cseq: 0,
            };
            call.send(self, "INVITE", &[headers, extra].concat(), body);
            let is_final = |sent: &Sent| sent.msg.call_id() == call.id && sent.msg.status() >= 200;
            self.until(5_000, uri, |play| play.waiting.iter().any(is_final));
            let response = self.waiting.remove(self.waiting.iter().position(is_final).unwrap()).msg;
            call.remote = response.get("To");
            call.send(self, "ACK", &[], "");
            response
        };
        let first = invite(&[]);
        match authorization(phone, uri, &first) {
            Some(proof) => invite(&[("Authorization", &proof)]),
            None => first,
        }
    }

    /// Gives every node other settings, by starting it anew.
    pub fn restart_with(&mut self, change: impl Fn(&mut Settings)) {
        for node in [1, 2, 3] {
            self.world.crash_node(node, true);
            change(&mut self.world.nodes.get_mut(&node).unwrap().settings);
            self.run(100);
            self.world.start_node(node);
            self.run(400);
        }
    }

    /// Lets every transaction end, and checks that nothing is left.
    pub fn end(mut self) {
        let trunks = self.world.log.machine.queue().trunks().map(|trunk| trunk.name.clone());
        for trunk in trunks.collect::<Vec<_>>() {
            self.until(60_000, "the trunk is free", |play| play.status(trunk.as_str()).calls == 0);
            self.world.queue(QueueCommand::RemoveTrunk { trunk }).unwrap();
        }
        self.run(70_000);
        assert_at_rest(&self.world);
        assert_eq!(self.world.log.machine.passed().count(), 0);
        assert_eq!(unexpected(&self.world), Vec::<String>::new());
    }
}

/// A dialog at a device that the test plays.
pub struct Call {
    from: SocketAddr,
    node: SocketAddr,
    uri: String,
    local: String,
    remote: String,
    id: String,
    cseq: u32,
}

impl Call {
    /// The dialog of a node's INVITE that the test has answered.
    pub fn answered(invite: &Sent) -> Self {
        let (msg, uri) = (&invite.msg, invite.msg.contact().unwrap());
        let (local, remote) = (format!("{};tag=far", msg.get("To")), msg.get("From"));
        let node = socket_of(&uri).unwrap();
        Self { from: invite.to, node, uri, local, remote, id: msg.call_id(), cseq: 0 }
    }

    /// Takes the next response with this status, and learns the dialog from it.
    pub fn gets(&mut self, play: &mut Play, status: u16) -> Msg {
        let response = play.take(&format!("SIP/2.0 {status}")).msg;
        assert_eq!(response.call_id(), self.id);
        self.remote = response.get("To");
        if response.method() == "INVITE" && status >= 200 {
            self.send(play, "ACK", &[], "");
        }
        response
    }

    pub fn send(&mut self, play: &mut Play, method: &str, extra: &[(&str, &str)], body: &str) {
        // ACK and CANCEL belong to the first request.
        let is_new = !["ACK", "CANCEL"].contains(&method);
        self.cseq += u32::from(is_new);
        let cseq = if is_new { self.cseq } else { 1 };
        let to = if method == "CANCEL" {
            format!("<{}>", address(&self.remote))
        } else {
            self.remote.clone()
        };
        let branch = format!("z9hG4bK{}-{cseq}", self.id.replace('@', "-"));
        let mut headers = vec![
            ("Via", format!("SIP/2.0/UDP {};branch={branch}", self.from)),
            ("Max-Forwards", "70".into()),
            ("From", self.local.clone()),
            ("To", to),
            ("Call-ID", self.id.clone()),
            ("CSeq", format!("{cseq} {method}")),
            ("Contact", format!("<sip:near@{}>", self.from)),
        ];
        headers.extend(extra.iter().map(|(name, value)| (*name, (*value).to_owned())));
        let bytes = compose(&format!("{method} {} SIP/2.0", self.uri), &headers, body);
        play.world.send_datagram(self.from, self.node, bytes);
    }

    pub fn hang_up(&mut self, play: &mut Play) {
        self.send(play, "BYE", &[], "");
        assert_eq!(self.gets(play, 200).method(), "BYE");
    }
}

/// Checks SHA-256 credentials as RFC 7616 section 3.4.1 says, or without `qop` as RFC 2069 does.
fn is_authorized(request: &Msg, header: &str) -> bool {
    let value = request.get(header);
    let field = |name: &str| {
        let mut fields = value.trim_start_matches("Digest ").split(", ");
        Some(fields.find_map(|it| it.strip_prefix(name)?.strip_prefix('='))?.trim_matches('"'))
    };
    let hash = |text: String| -> String {
        Sha256::digest(text).iter().map(|byte| format!("{byte:02x}")).collect()
    };
    let account = hash(format!("{USER}:carrier:{PASSWORD}"));
    let asked = hash(format!("{}:{}", request.method(), request.uri()));
    let expected = match (field("nc"), field("cnonce")) {
        (Some(count), Some(cnonce)) => hash(format!("{account}:n1:{count}:{cnonce}:auth:{asked}")),
        _ => hash(format!("{account}:n1:{asked}")),
    };
    field("username") == Some(USER) && field("response") == Some(&expected)
}
