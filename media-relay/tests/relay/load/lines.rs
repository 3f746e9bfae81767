//! What the lines of browsers cost a relay, and what a flood of handshakes does to a call.

use std::{
    fs,
    net::UdpSocket,
    sync::{
        Arc, LazyLock, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tandem_line::cipher::Keys;
use tandem_media_relay::limits::{
    CALLERS_LINES_MAX, HANDSHAKE_PACKETS_PER_SECOND_MAX, HANDSHAKE_WITHIN,
};
use tandem_proto::relay::v1::{
    LineChanged, OpenLineRequest, Session, Srtp, SrtpKey, SrtpSuite, relay_event::Event,
};
use tandem_rtp::{
    limits::DATAGRAM_MAX,
    packet::is_rtcp,
    srtp::{Ciphers, MasterKey, Protocol, Receiver},
    time::MonotonicTime,
};
use tokio::{task::block_in_place, time::sleep};

use super::resident_kb;
use crate::support::{
    browser::{Browser, Holder, SUITE, client_hello, offer},
    phone::{Phone, audio},
    relays::{Lab, Node, RelayProcess, endpoint, local_peer},
    until_now,
};

const IDLE_LINES: usize = 5_000;
/// Chromium checks a line so often, and sends a report with every second check.
const CHECK_EVERY: Duration = Duration::from_millis(2_500);
const FRAME: Duration = Duration::from_millis(20);
const LEGS: u64 = 100;
const PACKETS: u32 = 500;

/// The time for which the threads of a process have run. Clock ticks would be too coarse for a ratio.
fn cpu(relay: &RelayProcess) -> Duration {
    let threads = fs::read_dir(format!("/proc/{}/task", relay.child.id())).expect("alive");
    let ran_ns = |thread: fs::DirEntry| {
        let text = fs::read_to_string(thread.path().join("schedstat")).ok()?;
        text.split(' ').next()?.parse::<u64>().ok()
    };
    Duration::from_nanos(threads.flatten().filter_map(ran_ns).sum())
}

/// The rule of `tandem_chaos::targets`, on which a relay's tests cannot depend.
fn check_target(what: &str, measured: f64, target: f64) {
    let missed = if measured > target { ", missed" } else { "" };
    println!("{what}: {measured:.2} (target {target}{missed})");
    let is_judged = std::env::var_os("TANDEM_JUDGE_TIMES").is_some_and(|value| value == "1");
    assert!(measured <= target || !is_judged, "{what}");
}

async fn start(lab: &Lab, id: &str) -> (RelayProcess, Node) {
    let mut settings = lab.settings(id);
    settings.relay.workers = 1;
    let relay = RelayProcess::start(lab, &settings).await;
    let node = lab.node(relay.file.control).await;
    (relay, node)
}

/// A browser without a call.
struct Idle {
    browser: Browser,
    sealing: Ciphers,
}

/// Sends the checks and reports of all lines, spread evenly, until nobody else has the list.
fn keep_alive(lines: &Arc<Mutex<Vec<Idle>>>, answered: &AtomicU64) {
    let (began, mut buffer) = (Instant::now(), [0; DATAGRAM_MAX]);
    for turn in 0_u32.. {
        let due = began + CHECK_EVERY * turn / IDLE_LINES as u32;
        thread::sleep(due.saturating_duration_since(Instant::now()));
        if Arc::strong_count(lines) == 1 {
            return;
        }
        let (round, at) = (turn as usize / IDLE_LINES, turn as usize % IDLE_LINES);
        let lines = lines.lock().expect("unpoisoned");
        let Some(Idle { browser, sealing }) = lines.get(at) else { continue };
        while browser.socket.recv(&mut buffer).is_ok() {
            answered.fetch_add(1, Ordering::Relaxed);
        }
        browser.send(&browser.check);
        if (round + at) % 2 == 0 {
            let report = [0x80, 201, 0, 1, 0, 0, 0, 1];
            let sealed = sealing.seal(Protocol::Rtcp, round as u64 + 1, &report, &mut buffer);
            browser.send(sealed.expect("a report"));
        }
    }
}

// Goal: 5,000 idle lines stay open, and tell their node nothing that it could write to the log. One that its browser closes
// ends by that, long after its handshake. What they cost is printed.
#[tokio::test(flavor = "multi_thread")]
async fn idle_lines_tell_nothing() {
    let files = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files }).expect("allowed");
    let lab = Lab::new();
    let (relay, mut node) = start(&lab, "idle").await;
    let (mut events, changes) =
        (node.events().await.expect("a stream"), Arc::new(Mutex::new(Vec::new())));
    let noted = Arc::clone(&changes);
    tokio::spawn(async move {
        while let Ok(Some(event)) = events.message().await {
            if let Some(Event::LineChanged(change)) = event.event {
                noted.lock().expect("unpoisoned").push(change);
            }
        }
    });
    let told = || changes.lock().expect("unpoisoned").len();

    let (lines, answered) = (Arc::new(Mutex::new(Vec::new())), Arc::new(AtomicU64::new(0)));
    let keeper = thread::spawn({
        let (lines, answered) = (Arc::clone(&lines), Arc::clone(&answered));
        move || keep_alive(&lines, &answered)
    });
    let (memory_kb, mut first) = (resident_kb(relay.child.id()), None);
    for number in 0..IDLE_LINES {
        let browser = Browser::open(&mut node, &format!("agent{number}/0"), Holder::Agent).await;
        let (dtls, keys) = browser.shake_hands();
        first.get_or_insert(dtls);
        browser.socket.set_nonblocking(true).expect("set");
        let idle = Idle { browser, sealing: Ciphers::new(keys.receiving) };
        lines.lock().expect("unpoisoned").push(idle);
    }
    until_now("the node knows all lines", || told() >= IDLE_LINES).await;
    sleep(HANDSHAKE_WITHIN).await;

    let (began, before, answers) = (Instant::now(), cpu(&relay), answered.load(Ordering::Relaxed));
    let has_four_rounds = || answered.load(Ordering::Relaxed) >= answers + 4 * IDLE_LINES as u64;
    until_now("each line is answered four times", has_four_rounds).await;
    let share = cpu(&relay).saturating_sub(before).div_duration_f64(began.elapsed());
    assert_eq!(told(), IDLE_LINES);
    let counts = node.describe().await.counters.expect("counted");
    assert_eq!((counts.dropped_unauthentic, counts.dropped_replayed), (0, 0));
    let memory_kb = resident_kb(relay.child.id()).saturating_sub(memory_kb);
    println!("{:.1} kB of memory per line", memory_kb as f64 / IDLE_LINES as f64);

    // Its checks go on, so no silence can end it.
    lines.lock().expect("unpoisoned")[0].browser.close(first.expect("a first line"));
    until_now("the node hears of the end", || told() > IDLE_LINES).await;
    let closed = LineChanged { line: "agent0/0".to_owned(), source: None };
    assert_eq!(changes.lock().expect("unpoisoned")[IDLE_LINES..], [closed]);
    drop(lines);
    keeper.join().expect("no panic");
    check_target("5,000 idle lines, in percent of a core", 100.0 * share, 5.0);
}

/// One end of an encrypted call. Leg 1 talks with leg 2, and so on.
struct Speaker {
    ordinal: u64,
    socket: UdpSocket,
    sealing: Ciphers,
    opening: Receiver,
    /// The numbers of the other end's packets.
    heard: Vec<u32>,
}

impl Speaker {
    fn new(ordinal: u64, socket: UdpSocket, relays: Keys) -> Self {
        socket.set_nonblocking(true).expect("set");
        let mut opening = Receiver::new(MonotonicTime::default());
        opening.set_key(MonotonicTime::default(), relays.sending);
        Self {
            ordinal,
            socket,
            sealing: Ciphers::new(relays.receiving),
            opening,
            heard: Vec::new(),
        }
    }

    fn session(node: &mut Node, ordinal: u64, socket: &UdpSocket) -> Session {
        static SPARE: LazyLock<Phone> = LazyLock::new(Phone::new);
        let other = if ordinal % 2 == 1 { ordinal + 1 } else { ordinal - 1 };
        Session {
            remote_rtp: Some(endpoint(socket.local_addr().expect("bound"))),
            rtcp_mux: true,
            ..node.session(ordinal, &SPARE, local_peer(other))
        }
    }

    async fn in_browser(node: &mut Node, ordinal: u64) -> Self {
        let line = format!("agent{ordinal}/0");
        let browser = Browser::open(node, &line, Holder::Agent).await;
        let (_, keys) = browser.shake_hands();
        let session = Session { line, ..Self::session(node, ordinal, &browser.socket) };
        node.put_done(session).await;
        Self::new(ordinal, browser.socket, keys)
    }

    async fn at_phone(node: &mut Node, ordinal: u64) -> Self {
        let [sending, receiving] = [(); 2].map(|()| {
            let mut key = vec![0; SUITE.key_and_salt_len()];
            getrandom::fill(&mut key).expect("random bytes");
            MasterKey::new(SUITE, &key, &[]).expect("a key")
        });
        let told = |key: &MasterKey| SrtpKey {
            suite: SrtpSuite::AeadAes256Gcm.into(),
            key: key.key_and_salt().to_vec().into(),
            ..SrtpKey::default()
        };
        let srtp = Srtp {
            sending: Some(told(&sending)),
            receiving: Some(told(&receiving)),
            ..Srtp::default()
        };
        let socket = UdpSocket::bind("127.0.0.1:0").expect("a port");
        let session = Session { srtp: Some(srtp), ..Self::session(node, ordinal, &socket) };
        socket.connect(node.put_done(session).await).expect("a route");
        Self::new(ordinal, socket, Keys { sending, receiving })
    }

    fn say(&self, number: u32) {
        let (plain, mut buffer) = (audio(self.ordinal as u32, number), [0; DATAGRAM_MAX]);
        let sealed = self.sealing.seal(Protocol::Rtp, number.into(), &plain, &mut buffer);
        self.socket.send(sealed.expect("a packet")).expect("sent");
    }

    /// Takes what has come, and returns how many packets of the other end it has now.
    fn listen(&mut self) -> usize {
        let (mut packet, mut buffer) = ([0; DATAGRAM_MAX], [0; DATAGRAM_MAX]);
        while let Ok(len) = self.socket.recv(&mut packet) {
            if len != 172 + 16 || is_rtcp(&packet) {
                continue;
            }
            let now = MonotonicTime::default();
            let plain = self.opening.open(now, Protocol::Rtp, &packet[..len], &mut buffer);
            // The relay's silence has another byte there.
            if let [a, b, c, d, 0x20, ..] = plain.expect("it is authentic")[12..] {
                self.heard.push(u32::from_be_bytes([a, b, c, d]));
            }
        }
        self.heard.len()
    }
}

/// Everybody speaks while `goes_on` allows the next packet, and must then have heard each packet once and in order. Returns
/// how many each has sent, and the longest time for which one of them heard nothing.
fn talk(speakers: &mut [Speaker], goes_on: impl Fn(u32) -> bool) -> (u32, Duration) {
    let (began, mut sent, mut gap) = (Instant::now(), 0, Duration::ZERO);
    let mut heard_at = vec![began; speakers.len()];
    // The relay's silence may have filled the sockets.
    speakers.iter_mut().for_each(|speaker| assert_eq!(speaker.listen(), 0));
    while goes_on(sent) {
        for (at, speaker) in speakers.iter_mut().enumerate() {
            let due = began + FRAME * sent + FRAME * at as u32 / heard_at.len() as u32;
            thread::sleep(due.saturating_duration_since(Instant::now()));
            speaker.say(sent);
            gap = gap.max(heard_at[at].elapsed());
            if speaker.heard.len() < speaker.listen() {
                heard_at[at] = Instant::now();
            }
        }
        sent += 1;
    }
    let ended = Instant::now();
    for speaker in speakers {
        while speaker.listen() < sent as usize && ended.elapsed() < Duration::from_secs(10) {
            thread::sleep(FRAME);
        }
        assert_eq!(speaker.heard, Vec::from_iter(0..sent), "leg {}", speaker.ordinal);
    }
    (sent, gap)
}

// Goal: 100 browsers at one relay and 100 phones with SRTP at another lose no packet. They speak at the same time, and the
// ratio of the relays' CPU times is printed.
#[tokio::test(flavor = "multi_thread")]
async fn a_browsers_packet_beside_a_phones() {
    let lab = Lab::new();
    let (for_browsers, mut browsers_node) = start(&lab, "browsers").await;
    let (for_phones, mut phones_node) = start(&lab, "phones").await;
    let mut speakers = Vec::new();
    for ordinal in 1..=LEGS {
        speakers.push(Speaker::in_browser(&mut browsers_node, ordinal).await);
        speakers.push(Speaker::at_phone(&mut phones_node, ordinal).await);
    }
    let relays = [&for_browsers, &for_phones];
    let before = relays.map(cpu);
    block_in_place(|| talk(&mut speakers, |sent| sent < PACKETS));
    let packets = f64::from(PACKETS) * LEGS as f64;
    let [browsers_us, phones_us] =
        [0, 1].map(|at| cpu(relays[at]).saturating_sub(before[at]).as_micros() as f64 / packets);
    println!(
        "a packet takes {browsers_us:.1} us of CPU on a line, and {phones_us:.1} us with SRTP"
    );
    check_target("a browser's packet, in those of a phone", browsers_us / phones_us, 1.1);
}

// Goal: visitors open more lines than they may have, and send more ClientHellos than they may. Their oldest lines go, the
// surplus is dropped, a call loses no packet, and an agent still connects.
#[tokio::test(flavor = "multi_thread")]
async fn a_flood_of_handshakes_spares_a_call() {
    let lab = Lab::new();
    let (_relay, mut node) = start(&lab, "flooded").await;
    let mut call = [Speaker::in_browser(&mut node, 1).await, Speaker::at_phone(&mut node, 2).await];
    // The call lasts as long as this does.
    let flood = Arc::new(());
    let lasts = Arc::downgrade(&flood);
    let talking = thread::spawn(move || talk(&mut call, |_| lasts.strong_count() > 0));

    let (hello, began, mut slowest) = (client_hello(), Instant::now(), Duration::ZERO);
    let visitors = CALLERS_LINES_MAX + 1_000;
    for number in 0..visitors {
        let asked = Instant::now();
        let visitor = Browser::open(&mut node, &format!("{number}/0"), Holder::Visitor).await;
        slowest = slowest.max(asked.elapsed());
        (0..HANDSHAKE_PACKETS_PER_SECOND_MAX + 5).for_each(|_| visitor.send(&hello));
    }
    println!("{visitors} lines in {:.1?}; the slowest took {slowest:.1?}", began.elapsed());
    // The name of an open line is refused.
    for (number, is_free) in [(visitors - 1, false), (visitors - CALLERS_LINES_MAX - 1, true)] {
        let request = OpenLineRequest {
            line: format!("{number}/0"),
            node: node.number,
            offer: offer(),
            is_callers: true,
        };
        assert_eq!(node.client.open_line(request).await.is_ok(), is_free, "{number}");
    }
    let asked = Instant::now();
    Browser::open(&mut node, "late/0", Holder::Agent).await.shake_hands();
    println!("an agent's line then took {:.1?}", asked.elapsed());

    drop(flood);
    let (sent, gap) = talking.join().expect("the call is whole");
    let dropped = node.describe().await.counters.expect("counted").dropped_rate;
    println!("{dropped} ClientHellos were dropped, and none of {sent} packets each way");
    assert!(dropped >= visitors as u64 && sent > 0);
    check_target("the call's longest gap, in ms", gap.as_secs_f64() * 1e3, 100.0);
}
