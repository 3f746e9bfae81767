//! A small carrier: a name server, two SIP servers that demand credentials, and one audio stream.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    f32::consts::TAU,
    net::{Ipv4Addr, SocketAddr},
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use md5::{Digest, Md5};
use simple_dns::{
    CLASS, Name, Packet, ResourceRecord,
    rdata::{A, RData, SRV},
};
use tandem_phone::{
    media::{RTP_HEADER_BYTES, g711_decode, g711_encode, goertzel_share},
    sip::{Head, Message, RtpCodec},
};
use tokio::{
    net::UdpSocket,
    sync::mpsc::{UnboundedReceiver, unbounded_channel},
};

use super::server::{Server, Transport};

pub(super) const DOMAIN: &str = "carrier.test";
pub(super) const USER: &str = "acme";
pub(super) const PASSWORD: &str = "open sesame";
/// What the carrier says, and what it listens for.
pub(super) const CARRIER_HZ: u16 = 700;
pub(super) const AGENT_HZ: u16 = 1_100;
const SAMPLES: usize = 160;

/// A message, and the server and node between which it went.
#[derive(Clone)]
pub(super) struct Got {
    pub(super) server: usize,
    pub(super) from: SocketAddr,
    pub(super) message: Message,
}

#[derive(Default)]
pub(super) struct State {
    /// The registered Contacts, and the server that took each last.
    pub(super) bindings: BTreeMap<String, usize>,
    /// This server neither answers nor hands messages on.
    pub(super) dead: Option<usize>,
    pub(super) invites_ignored: usize,
    /// Where audio goes.
    pub(super) speaks_to: Option<SocketAddr>,
    /// Packets that arrived with the agent's tone, and with any other sound.
    pub(super) of_agent: usize,
    pub(super) of_music: usize,
    /// Authorized requests and all responses that the test has not taken yet.
    pub(super) inbox: VecDeque<Got>,
    branches: BTreeSet<String>,
}

#[derive(Clone)]
pub(super) struct Carrier {
    state: Arc<Mutex<State>>,
    pub(super) transport: Transport,
    pub(super) servers: [Server; 2],
    audio: SocketAddr,
    pub(super) name_server: SocketAddr,
}

impl Carrier {
    /// Starts on three addresses of this loopback network.
    pub(super) async fn start([a, b, c]: [u8; 3], transport: Transport) -> Self {
        let hosts = [1, 2, 3].map(|last| Ipv4Addr::new(a, b, c, last));
        let bind = async || Arc::new(UdpSocket::bind((hosts[2], 0)).await.unwrap());
        let [(first, at_first), (second, at_second)] = [unbounded_channel(), unbounded_channel()];
        let servers = [
            Server::start(transport, (hosts[0], 5070).into(), first).await,
            Server::start(transport, (hosts[1], 5070).into(), second).await,
        ];
        let (names, audio) = (bind().await, bind().await);
        let carrier = Self {
            state: Arc::default(),
            transport,
            servers,
            audio: audio.local_addr().unwrap(),
            name_server: names.local_addr().unwrap(),
        };
        tokio::spawn(serve_names(names, hosts, transport));
        tokio::spawn(carrier.clone().serve_sip(0, at_first));
        tokio::spawn(carrier.clone().serve_sip(1, at_second));
        tokio::spawn(carrier.clone().speak(Arc::clone(&audio)));
        tokio::spawn(carrier.clone().listen(audio));
        carrier
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub(super) fn address(&self, server: usize) -> SocketAddr {
        self.servers[server].at
    }

    pub(super) fn sdp(&self) -> String {
        let (ip, port) = (self.audio.ip(), self.audio.port());
        format!(
            "v=0\r\no=- 1 1 IN IP4 {ip}\r\ns=-\r\nc=IN IP4 {ip}\r\nt=0 0\r\nm=audio {port} RTP/AVP 0\r\n"
        )
    }

    /// Sends its tone to the socket that this message describes, and counts what arrives from now on.
    pub(super) fn speak_to(&self, described: &Message) {
        let sdp = str::from_utf8(&described.body).unwrap();
        let word =
            |prefix| sdp.lines().find_map(|line| line.strip_prefix(prefix)?.split(' ').next());
        let at = format!("{}:{}", word("c=IN IP4 ").unwrap(), word("m=audio ").unwrap());
        let mut state = self.state();
        (state.speaks_to, state.of_agent) = (at.parse().ok(), 0);
    }

    /// Sends a message whose header lines each end with a line break.
    pub(super) async fn send(&self, server: usize, to: SocketAddr, head: &str, body: &str) {
        let kind = if body.starts_with("v=") { "Content-Type: application/sdp\n" } else { "" };
        let contact =
            format!("Contact: <sip:far@{}{}>", self.address(server), self.transport.parameter());
        let head = format!("{head}{contact}\n{kind}Content-Length: {}\n\n", body.len());
        self.servers[server].send(to, head.replace('\n', "\r\n") + body).await;
    }

    pub(super) async fn respond(&self, to: &Got, status: u16, more: &str, sdp: &str) {
        let mut head = format!("SIP/2.0 {status} Status\n");
        for name in ["Via", "From", "To", "Call-ID", "CSeq"] {
            let value = to.message.header(name).unwrap();
            let tag = if name == "To" && !value.contains("tag=") { ";tag=far" } else { "" };
            head += &format!("{name}: {value}{tag}\n");
        }
        self.send(to.server, to.from, &(head + more), sdp).await;
    }

    async fn serve_sip(self, server: usize, mut inbox: UnboundedReceiver<(SocketAddr, Message)>) {
        while let Some((from, message)) = inbox.recv().await {
            let got = Got { server, from, message };
            if let Some((status, more)) = self.judge(&got) {
                self.respond(&got, status, &more, "").await;
            }
        }
    }

    /// The response that the carrier gives by itself.
    fn judge(&self, got: &Got) -> Option<(u16, String)> {
        let (mut state, message) = (self.state(), &got.message);
        let method = message.method().map(ToString::to_string).unwrap_or_default();
        if state.dead == Some(got.server) {
            state.invites_ignored += usize::from(method == "INVITE");
            return None;
        }
        let challenge =
            |name| format!("{name}: Digest realm=\"{DOMAIN}\", nonce=\"n\", qop=\"auth\"\n");
        match method.as_str() {
            "OPTIONS" => Some((200, String::new())),
            "REGISTER" if !is_authorized(message, "Authorization") => {
                Some((401, challenge("WWW-Authenticate")))
            }
            "INVITE" | "REFER" | "BYE" if !is_authorized(message, "Proxy-Authorization") => {
                Some((407, challenge("Proxy-Authenticate")))
            }
            "REGISTER" => {
                let contact = message.header("Contact").unwrap().to_owned();
                match message.header("Expires") {
                    Some("0") => state.bindings.remove(&contact),
                    _ => state.bindings.insert(contact, got.server),
                };
                let all = state.bindings.keys().map(|it| format!("Contact: {it};expires=600\n"));
                Some((200, all.collect()))
            }
            _ => {
                let key = format!("{:?} {:?}", message.code(), message.header("Via"));
                if method != "ACK" && state.branches.insert(key) {
                    state.inbox.push_back(got.clone());
                }
                None
            }
        }
    }

    async fn speak(self, audio: Arc<UdpSocket>) {
        let mut ticks = tokio::time::interval(Duration::from_millis(20));
        // A whole number of periods fits a packet, so all packets have the same samples.
        let sample =
            |n| (8_000.0 * (TAU * f32::from(CARRIER_HZ) * n as f32 / 8_000.0).sin()) as i16;
        let tone: Vec<u8> = (0..SAMPLES).map(|n| g711_encode(RtpCodec::Pcmu, sample(n))).collect();
        for number in 0..u16::MAX {
            ticks.tick().await;
            let time = u32::from(number) * SAMPLES as u32;
            let packet =
                [&[0x80, 0][..], &number.to_be_bytes(), &time.to_be_bytes(), b"ssrc", &tone];
            let to = self.state().speaks_to;
            if let Some(to) = to {
                audio.send_to(&packet.concat(), to).await.unwrap();
            }
        }
    }

    async fn listen(self, audio: Arc<UdpSocket>) {
        let mut buffer = [0; 1_500];
        while let Ok(len) = audio.recv(&mut buffer).await {
            let payload = buffer[RTP_HEADER_BYTES..len].iter();
            let samples: Vec<i16> =
                payload.map(|code| g711_decode(RtpCodec::Pcmu, *code)).collect();
            let is_loud = samples.iter().any(|sample| sample.unsigned_abs() > 500);
            let is_agent = is_loud && goertzel_share(&samples, AGENT_HZ.into()) > 0.8;
            let mut state = self.state();
            state.of_agent += usize::from(is_agent);
            state.of_music += usize::from(is_loud && !is_agent);
        }
    }
}

/// Checks MD5 credentials as RFC 7616 section 3.4.1 says.
fn is_authorized(request: &Message, header: &str) -> bool {
    let (Head::Request { method, uri }, Some(value)) = (&request.head, request.header(header))
    else {
        return false;
    };
    let field = |name: &str| {
        let mut fields = value.trim_start_matches("Digest ").split(", ");
        let found = fields.find_map(|it| it.strip_prefix(name)?.strip_prefix('='));
        found.unwrap_or_default().trim_matches('"')
    };
    let hash = |text: String| -> String {
        Md5::digest(text).iter().map(|byte| format!("{byte:02x}")).collect()
    };
    let (account, asked) =
        (hash(format!("{USER}:{DOMAIN}:{PASSWORD}")), hash(format!("{method}:{uri}")));
    let (count, cnonce) = (field("nc"), field("cnonce"));
    field("response") == hash(format!("{account}:n:{count}:{cnonce}:auth:{asked}"))
}

/// The domain's SRV records prefer the first host.
async fn serve_names(socket: Arc<UdpSocket>, hosts: [Ipv4Addr; 3], transport: Transport) {
    let service = format!("_sip._{}.{DOMAIN}", transport.word());
    let mut buffer = [0; 512];
    while let Ok((len, from)) = socket.recv_from(&mut buffer).await {
        let query = Packet::parse(&buffer[..len]).unwrap();
        let name = query.questions[0].qname.clone();
        let srv = |priority, target| {
            RData::SRV(SRV { priority, weight: 0, port: 5070, target: Name::new_unchecked(target) })
        };
        let records = match name.to_string().as_str() {
            asked if asked == service => {
                vec![srv(2, "two.carrier.test"), srv(1, "one.carrier.test")]
            }
            "one.carrier.test" => vec![RData::A(A::from(hosts[0]))],
            "two.carrier.test" => vec![RData::A(A::from(hosts[1]))],
            _ => Vec::new(),
        };
        let mut reply = query.into_reply();
        let record = |rdata| ResourceRecord::new(name.clone(), CLASS::IN, 60, rdata);
        reply.answers = records.into_iter().map(record).collect();
        socket.send_to(&reply.build_bytes_vec().unwrap(), from).await.unwrap();
    }
}
