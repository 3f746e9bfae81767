//! One relay alone: what a packet costs it, how long it holds one, and what a leg takes of its memory.
//!
//! All phones share one socket. Each packet carries the moment of its sending, so the same thread pair also measures
//! the way without a relay.

use std::{
    collections::BTreeMap,
    io::ErrorKind,
    net::UdpSocket,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, ensure};
use tandem_bench::report::{Bound, Report, count, number};

use crate::{
    Setup,
    process::{self, Used},
    relays::{Leg, Make, Phones, Relay},
};

const CALLS: usize = 200;
const TURNS: usize = 3;
/// Packets of each phone in a turn: 6 s.
const ROUNDS: u32 = 300;
/// Those before, which are not counted.
const WARM_ROUNDS: u32 = 25;
const ROUND: Duration = Duration::from_millis(20);
const SHARE_MAX: f64 = 0.6;
const SHARE_WITH_SRTP_MAX: f64 = 0.7;
/// Calls before the first reading of memory, and between the two.
const MEMORY_CALLS: [usize; 2] = [200, 1_000];
const LEG_BYTES_MAX: f64 = 4_000.0;
/// Tells the phones' audio from a relay's silence.
const MARK: &[u8; 4] = b"edge";

/// One turn.
#[derive(Clone, Copy)]
struct Carried {
    each: Used,
    p50_us: f64,
    p99_us: f64,
    lost: usize,
}

pub(crate) async fn cost(report: &mut Report, setup: &Setup, phones: Phones) -> Result<()> {
    let calls = setup.share_of(CALLS);
    let (packet, share_max) = if phones == Phones::Encrypt {
        ("packet with SRTP", SHARE_WITH_SRTP_MAX)
    } else {
        ("packet", SHARE_MAX)
    };
    report.heading(&format!("A relayed {packet}, at {} a second", count(calls * 100)));
    let (mut direct, mut relayed) = (Vec::new(), [Vec::new(), Vec::new()]);
    for _ in 0..TURNS {
        let phone = phone()?;
        let relay = phone.local_addr()?;
        let legs: Vec<_> = (0..2 * calls).map(|_| Leg { relay, keys: None }).collect();
        direct.push(carry(&phone, &legs, &[])?);
        for (make, turns) in Make::BOTH.into_iter().zip(&mut relayed) {
            let dir = tempfile::tempdir()?;
            let mut relay = Relay::start(make, dir.path(), setup).await?;
            let legs = bridge(&mut relay, &phone, calls, phones).await?;
            turns.push(carry(&phone, &legs, &[relay.pid()]).with_context(|| make.name())?);
        }
    }
    let (direct, [peer, own]) = (medians(&direct), relayed.map(|turns| medians(&turns)));
    let row = |name: String, it: Carried| {
        let figures = [it.each.all_us, it.each.user_us, it.p50_us, it.p99_us, it.lost as f64];
        [name].into_iter().chain(figures.map(number)).collect()
    };
    report.table(
        &["", "processor µs", "of them outside the kernel", "delay p50 µs", "p99 µs", "lost"],
        &[
            row("no relay".to_owned(), direct),
            row(Make::Rtpengine.name(), peer),
            row(Make::Tandem.name(), own),
        ],
    );
    let share = own.each.all_us / peer.each.all_us;
    report.judge(
        &format!("processor time of a {packet}"),
        share,
        Bound::AtMost,
        share_max,
        "of rtpengine's",
    );
    // The way without a relay is in both, so the same comparison holds for what each adds.
    report.judge(&format!("p99 delay of a {packet}"), own.p99_us, Bound::AtMost, peer.p99_us, "µs");
    Ok(())
}

pub(crate) async fn memory(report: &mut Report, setup: &Setup) -> Result<()> {
    report.heading("Memory of a relayed leg");
    let (phone, mut rows) = (phone()?, Vec::new());
    let calls = MEMORY_CALLS.map(|calls| setup.share_of(calls));
    for make in Make::BOTH {
        let dir = tempfile::tempdir()?;
        let mut relay = Relay::start(make, dir.path(), setup).await?;
        let mut bytes = [0.0; 2];
        for (calls, bytes) in calls.into_iter().zip(&mut bytes) {
            let legs = bridge(&mut relay, &phone, calls, Phones::OnlySpeak).await?;
            speak(&phone, &legs, 0..3, Instant::now())?;
            thread::sleep(10 * ROUND);
            *bytes = process::memory(&[relay.pid()])?;
        }
        let each = (bytes[1] - bytes[0]) / (2 * calls[1]) as f64;
        rows.push(vec![make.name(), number(each)]);
        if make == Make::Tandem {
            report.judge("memory of a relayed leg", each, Bound::AtMost, LEG_BYTES_MAX, "bytes");
        }
    }
    report.table(&["", "bytes for each further leg"], &rows);
    Ok(())
}

fn phone() -> Result<UdpSocket> {
    let socket = UdpSocket::bind("127.93.9.1:4000")?;
    socket.set_read_timeout(Some(10 * ROUND))?;
    rustix::net::sockopt::set_socket_recv_buffer_size_force(&socket, 16 << 20)?;
    Ok(socket)
}

async fn bridge(
    relay: &mut Relay,
    phone: &UdpSocket,
    calls: usize,
    phones: Phones,
) -> Result<Vec<Leg>> {
    let mut legs = Vec::new();
    for _ in 0..calls {
        legs.extend(relay.bridge(phone.local_addr()?, phones).await?);
    }
    Ok(legs)
}

/// Lets a phone speak to each of `legs`; `pids` carry the packets.
fn carry(phone: &UdpSocket, legs: &[Leg], pids: &[i32]) -> Result<Carried> {
    let (origin, over) = (Instant::now(), AtomicBool::new(false));
    let (used, delays) = thread::scope(|scope| {
        let listener = scope.spawn(|| listen(phone, legs, origin, &over));
        let used = speak(phone, legs, 0..WARM_ROUNDS, origin).and_then(|()| {
            let before = Used::by(pids)?;
            speak(phone, legs, WARM_ROUNDS..WARM_ROUNDS + ROUNDS, origin)?;
            Ok(Used::by(pids)? - before)
        });
        over.store(true, Relaxed);
        (used, listener.join())
    });
    let mut delays = delays.map_err(|_| anyhow!("the listener panicked"))??;
    let sent = legs.len() * ROUNDS as usize;
    ensure!(delays.len() > sent / 2, "only {} of {sent} packets came through", delays.len());
    delays.sort_unstable();
    let percentile = |share: usize| delays[delays.len() * share / 100].as_secs_f64() * 1e6;
    Ok(Carried {
        each: used?.per(delays.len()),
        p50_us: percentile(50),
        p99_us: percentile(99),
        lost: sent.saturating_sub(delays.len()),
    })
}

/// Sends 20 ms of mu-law to each leg in each round, evenly spread.
fn speak(
    phone: &UdpSocket,
    legs: &[Leg],
    rounds: std::ops::Range<u32>,
    origin: Instant,
) -> Result<()> {
    let (mut due, step) = (Instant::now(), ROUND / u32::try_from(legs.len())?);
    let (mut packet, mut sealed) = ([0x55; 172], [0; 256]);
    packet[..2].copy_from_slice(&[0x80, 0]);
    packet[12..16].copy_from_slice(MARK);
    for round in rounds {
        for (ssrc, leg) in (1u32..).zip(legs) {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            due += step;
            packet[2..4].copy_from_slice(&(round as u16).to_be_bytes());
            packet[4..8].copy_from_slice(&(round * 160).to_be_bytes());
            packet[8..12].copy_from_slice(&ssrc.to_be_bytes());
            packet[16] = u8::from(round >= WARM_ROUNDS);
            packet[17..25].copy_from_slice(&(origin.elapsed().as_nanos() as u64).to_be_bytes());
            let bytes = match &leg.keys {
                Some(keys) => keys.seal(round, &packet, &mut sealed)?,
                None => &packet,
            };
            phone.send_to(bytes, leg.relay)?;
        }
    }
    Ok(())
}

/// The delay of every packet that counts, until the speaking is over and the socket is quiet.
fn listen(
    phone: &UdpSocket,
    legs: &[Leg],
    origin: Instant,
    over: &AtomicBool,
) -> Result<Vec<Duration>> {
    let (mut delays, mut datagram, mut opened) = (Vec::new(), [0; 2_048], [0; 2_048]);
    let opener = |leg: &Leg| Some((leg.relay, leg.keys.as_ref()?.opener()));
    let mut openers: BTreeMap<_, _> = legs.iter().filter_map(opener).collect();
    let mut heard_at = Duration::ZERO;
    loop {
        let packet =
            phone.recv_from(&mut datagram).map(|(len, from)| match openers.get_mut(&from) {
                Some(opener) => opener.open(&datagram[..len], &mut opened),
                None => &datagram[..len],
            });
        match packet {
            Ok(packet) if packet.len() == 172 && packet[12..16] == *MARK => {
                heard_at = origin.elapsed();
                let sent_at = Duration::from_nanos(u64::from_be_bytes(packet[17..25].try_into()?));
                delays.extend((packet[16] == 1).then(|| heard_at.saturating_sub(sent_at)));
            }
            Err(error) if error.kind() != ErrorKind::WouldBlock => return Err(error.into()),
            _ if over.load(Relaxed) && origin.elapsed() > heard_at + 10 * ROUND => {
                return Ok(delays);
            }
            _ => {}
        }
    }
}

/// The median of each figure, and all losses.
fn medians(turns: &[Carried]) -> Carried {
    let median = |figure: fn(&Carried) -> f64| {
        let mut all: Vec<f64> = turns.iter().map(figure).collect();
        all.sort_by(f64::total_cmp);
        all[all.len() / 2]
    };
    Carried {
        each: Used { user_us: median(|it| it.each.user_us), all_us: median(|it| it.each.all_us) },
        p50_us: median(|it| it.p50_us),
        p99_us: median(|it| it.p99_us),
        lost: turns.iter().map(|it| it.lost).sum(),
    }
}
