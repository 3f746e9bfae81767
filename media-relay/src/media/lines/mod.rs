//! The lines of browsers: their table, and what becomes of a packet that arrives for one.
//!
//! All lines share one UDP port (`udp.rs`) and one TCP port (`tcp.rs`). A check names its line, and so tells the relay
//! whose a path is. Handshakes have a thread of their own (`handshakes.rs`), so that they delay no audio. Whoever needs
//! several locks takes a slot's first, then the table's, then a line's.

mod handshakes;
mod line;
mod tcp;
mod threads;
mod udp;

use std::{
    collections::{BTreeMap, HashMap},
    net::{SocketAddr, UdpSocket},
    ops::Bound,
    sync::{Arc, Weak, mpsc::SyncSender},
};

use parking_lot::RwLock;
use tandem_line::{
    offer::{Fingerprint, Offer, OfferRefused, RelayEnd},
    paths::Sign,
    stun::{Check, PacketKind},
};
use tandem_proto::relay::v1::{OpenLineRequest, RelayEvent};
use tandem_rtp::{
    ids::{NodeId, Ssrc},
    limits::DATAGRAM_MAX,
    packet::is_rtcp,
    session::{Channel, DropReason, Verdict},
    time::MonotonicTime,
};
use thiserror::Error;

use self::handshakes::HandshakePacket;
pub(super) use self::line::Line;
pub use self::threads::{LinePorts, LineThreads, LinesNotStarted};
use super::{
    MediaPlane,
    slot::{Scratch, Slot, SlotState},
};
use crate::{
    control::events::line_gone,
    limits::{CALLERS_LINES_MAX, HOLDERS_LINES_MAX, LINE_NAME_LEN_MAX, LINES_MAX},
};

/// A way to a browser.
#[derive(Clone, PartialEq)]
enum Path {
    Udp(SocketAddr),
    Tcp(tcp::Connection),
}

impl Path {
    fn source(&self) -> SocketAddr {
        match self {
            Self::Udp(source) => *source,
            Self::Tcp(connection) => connection.source,
        }
    }
}

/// All lines of a relay.
pub(super) struct Lines {
    udp: Option<UdpSocket>,
    /// Where browsers are told to connect.
    public_udp: Option<SocketAddr>,
    public_tcp: Option<SocketAddr>,
    fingerprint: Fingerprint,
    handshakes: SyncSender<HandshakePacket>,
    table: RwLock<Table>,
}

#[derive(Default)]
struct Table {
    by_name: BTreeMap<Arc<str>, Arc<Line>>,
    by_ice_name: HashMap<String, Arc<Line>>,
    by_address: HashMap<SocketAddr, Arc<Line>>,
    /// By the SSRC of its browser. A NAT can give a call another port at any time, and the next check comes seconds later.
    by_ssrc: HashMap<Ssrc, Weak<Line>>,
    /// The lines of widgets, the oldest first.
    of_callers: BTreeMap<(MonotonicTime, Arc<str>), Arc<Line>>,
}

/// Why no line was opened.
#[derive(Debug, Error)]
pub enum LineRefused {
    #[error("this relay has no port for browsers; set [relay] line_udp_port, and restart it")]
    NoPort,
    #[error(transparent)]
    Offer(#[from] OfferRefused),
    #[error(
        "the name of the line is in use, empty, or longer than {LINE_NAME_LEN_MAX} bytes; draw another"
    )]
    Name,
    #[error("this relay has as many lines as it may; ask another one")]
    Full,
    #[error("this relay is about to end; ask another one")]
    Retiring,
    #[error("the system gives no random numbers: {0}; ask another relay")]
    NoRandom(getrandom::Error),
}

impl MediaPlane {
    /// Opens a line, and returns the answer to its offer.
    pub fn open_line(&self, asked: &OpenLineRequest) -> Result<String, LineRefused> {
        let lines = self.lines.get().ok_or(LineRefused::NoPort)?;
        if self.is_retiring() {
            return Err(LineRefused::Retiring);
        }
        if !(1..=LINE_NAME_LEN_MAX).contains(&asked.line.len()) {
            return Err(LineRefused::Name);
        }
        let offer = Offer::read(&asked.offer)?;
        let line = Line::new(self.clock.now(), asked, &offer).map_err(LineRefused::NoRandom)?;
        let answer = offer.answer(&RelayEnd {
            ice_name: &line.ice_name,
            password: &line.password,
            fingerprint: lines.fingerprint,
            ssrc: line.ssrc,
            udp: lines.public_udp,
            tcp: lines.public_tcp,
        });
        if let Some(oldest) = lines.line_to_close_for(asked) {
            self.end_line(lines, &oldest);
        }

        let (line, mut table) = (Arc::new(line), lines.table.write());
        let is_full_for_it = asked.is_callers && table.of_callers.len() >= CALLERS_LINES_MAX
            || table.of_same_holder(&line.name).count() >= HOLDERS_LINES_MAX;
        if is_full_for_it || table.by_name.len() >= LINES_MAX {
            return Err(LineRefused::Full);
        }
        if table.by_name.contains_key(&line.name) {
            return Err(LineRefused::Name);
        }
        if asked.is_callers {
            table.of_callers.insert((line.opened, Arc::clone(&line.name)), Arc::clone(&line));
        }
        table.by_ice_name.insert(line.ice_name.clone(), Arc::clone(&line));
        table.by_name.insert(Arc::clone(&line.name), line);
        Ok(answer)
    }

    /// Closes a line, if there is one of this name.
    pub fn close_line(&self, name: &str) {
        if let Some((lines, line)) = self.lines.get().zip(self.line_named(name)) {
            self.end_line(lines, &line);
        }
    }

    /// Lines that are open, whether they carry a call or not.
    pub fn line_count(&self) -> usize {
        self.lines.get().map_or(0, |lines| lines.table.read().by_name.len())
    }

    /// What a new listener is told of the lines that are this node's.
    pub fn connected_lines(&self, node: NodeId) -> Vec<RelayEvent> {
        let all = self.lines.get().map(|lines| lines.all()).unwrap_or_default();
        all.iter()
            .filter(|line| line.node == node)
            .filter_map(|line| line.opening_event())
            .collect()
    }

    pub(super) fn line_named(&self, name: &str) -> Option<Arc<Line>> {
        self.lines.get()?.table.read().by_name.get(name).cloned()
    }

    /// Puts a session on a line. If that has closed just now, the session's owner is told so.
    pub(super) fn use_line(
        &self,
        slot: &Arc<Slot>,
        state: &mut SlotState,
        line: Option<Arc<Line>>,
    ) {
        let Some(line) = line else { return };
        if !line.attach(slot) {
            self.tell_line_gone(slot, state, &line);
        }
        if let Some(before) =
            state.line.replace(Arc::clone(&line)).filter(|before| !Arc::ptr_eq(before, &line))
        {
            before.detach(slot);
        }
    }

    fn tell_line_gone(&self, slot: &Slot, state: &SlotState, line: &Line) {
        self.events.tell(
            state.session.owner().node,
            line_gone(slot.leg, state.session.epoch(), &line.name),
        );
    }

    /// Sends a session's packet to the browser on its line.
    pub(super) fn send_on_line(
        &self,
        now: MonotonicTime,
        line: &Line,
        slot_key: u64,
        packet: &[u8],
    ) {
        let mut buffer = [0; DATAGRAM_MAX];
        let sealed = line.seal(now, slot_key, packet, &mut buffer);
        let Some((lines, (path, sealed))) = self.lines.get().zip(sealed) else { return };
        if lines.send(&path, sealed) {
            self.counters.sent.increment();
        } else {
            self.counters.send_errors.increment();
        }
    }

    /// Handles a packet from a path, which is `known` to be that line's or not yet. Returns the line that a check has proved
    /// the path to belong to.
    fn receive_on_line(
        &self,
        lines: &Lines,
        path: &Path,
        known: Option<&Arc<Line>>,
        packet: &[u8],
        scratch: &mut Scratch,
    ) -> Option<Arc<Line>> {
        let now = self.clock.now();
        let handled = match (PacketKind::of(packet), known) {
            (Some(PacketKind::Stun), _) => match lines.answer_check(now, path, known, packet) {
                Some(line) => return Some(line),
                None => Err(DropReason::Unauthentic),
            },
            (Some(PacketKind::Dtls), Some(line)) => {
                lines.pass_to_handshake(now, line, path, packet)
            }
            (Some(PacketKind::Media), Some(line)) => {
                self.take_media(lines, line, path, packet, scratch).or_else(|reason| {
                    // A check with a forged source can give a browser's address to another line. Its audio takes it back.
                    let speaker =
                        lines.line_of_speaker(packet).filter(|other| !Arc::ptr_eq(other, line));
                    let (Some(speaker), Path::Udp(_)) = (speaker, path) else { return Err(reason) };
                    self.take_media(lines, &speaker, path, packet, scratch)?;
                    lines.note_path(now, &speaker, path, Sign::Media);
                    Ok(())
                })
            }
            (Some(PacketKind::Media), None) if matches!(path, Path::Udp(_)) => {
                let line = lines.line_of_speaker(packet).ok_or(DropReason::Source);
                line.and_then(|line| self.take_media(lines, &line, path, packet, scratch))
            }
            (Some(PacketKind::Dtls | PacketKind::Media), None) => Err(DropReason::Source),
            (None, _) => Err(DropReason::Malformed),
        };
        if let Err(reason) = handled {
            self.counters.count_phone(Verdict::Dropped(reason));
        }
        None
    }

    fn take_media(
        &self,
        lines: &Lines,
        line: &Arc<Line>,
        path: &Path,
        packet: &[u8],
        scratch: &mut Scratch,
    ) -> Result<(), DropReason> {
        let (now, mut buffer) = (self.clock.now(), [0; DATAGRAM_MAX]);
        let opened = line.open(now, path, packet, &mut buffer)?;
        if opened.is_on_new_path {
            lines.note_path(now, line, path, Sign::Media);
        }
        if let Some(ssrc) = opened.first_ssrc {
            lines.note_speaker(line, ssrc);
        }
        // A browser reports also between calls.
        let Some(slot) = opened.slot else { return Ok(()) };
        self.contain(&slot, scratch, |scratch| {
            self.handle_phone_packet(&slot, Channel::Rtp, opened.source, opened.packet, scratch);
        });
        Ok(())
    }

    /// Closes the lines whose browser is gone, or has not connected in time.
    fn sweep_lines(&self, lines: &Lines) {
        let now = self.clock.now();
        for line in lines.all().iter().filter(|line| line.is_over(now)) {
            self.end_line(lines, line);
        }
    }

    fn end_line(&self, lines: &Lines, line: &Arc<Line>) {
        let mut table = lines.table.write();
        let Some(closed) = line.close(&self.events) else { return };
        table.by_name.remove(&line.name);
        table.by_ice_name.remove(&line.ice_name);
        table.of_callers.remove(&(line.opened, Arc::clone(&line.name)));
        for path in &closed.paths {
            table.forget_path(line, path);
        }
        if let Some(ssrc) = closed.browsers_ssrc
            && table.by_ssrc.get(&ssrc).is_some_and(|known| known.as_ptr() == Arc::as_ptr(line))
        {
            table.by_ssrc.remove(&ssrc);
        }
        drop(table);
        for slot in closed.slots {
            self.tell_line_gone(&slot, &slot.state.lock(), line);
        }
    }
}

impl Lines {
    fn all(&self) -> Vec<Arc<Line>> {
        self.table.read().by_name.values().cloned().collect()
    }

    fn line_to_close_for(&self, asked: &OpenLineRequest) -> Option<Arc<Line>> {
        let table = self.table.read();
        if table.of_same_holder(&asked.line).count() >= HOLDERS_LINES_MAX {
            let idle = table.of_same_holder(&asked.line).filter(|line| !line.carries_a_call());
            return idle.min_by_key(|line| line.opened).cloned();
        }
        if !asked.is_callers || table.of_callers.len() < CALLERS_LINES_MAX {
            return None;
        }
        table.of_callers.values().find(|line| !line.carries_a_call()).cloned()
    }

    /// False when the packet was dropped, as a full network would.
    fn send(&self, path: &Path, packet: &[u8]) -> bool {
        match path {
            Path::Udp(to) => self.udp.as_ref().is_some_and(|socket| udp::send(socket, *to, packet)),
            Path::Tcp(connection) => connection.send(packet),
        }
    }

    fn answer_check(
        &self,
        now: MonotonicTime,
        path: &Path,
        known: Option<&Arc<Line>>,
        packet: &[u8],
    ) -> Option<Arc<Line>> {
        let check = Check::read(packet)?;
        let line = self.table.read().by_ice_name.get(check.ice_name).cloned()?;
        if !check.is_signed_with(&line.password) {
            return None;
        }
        let sign = if check.nominates { Sign::Nomination } else { Sign::Check };
        let is_known = known.is_some_and(|known| Arc::ptr_eq(known, &line));
        if !(is_known && line.hear_on_chosen_path(now, path, sign)) {
            self.note_path(now, &line, path, sign);
        }
        // The browser repeats a check whose response was dropped.
        self.send(path, &check.response(path.source(), &line.password));
        Some(line)
    }

    fn note_path(&self, now: MonotonicTime, line: &Arc<Line>, path: &Path, sign: Sign) {
        let mut table = self.table.write();
        if !table.by_name.contains_key(&line.name) {
            return;
        }
        if let Some(forgotten) = line.hear(now, path, sign) {
            table.forget_path(line, &forgotten);
        }
        if let Path::Udp(address) = path {
            table.by_address.insert(*address, Arc::clone(line));
        }
    }

    /// The first line keeps an SSRC, so that nobody can take the place of another's.
    fn note_speaker(&self, line: &Arc<Line>, ssrc: Ssrc) {
        let mut table = self.table.write();
        if table.by_name.contains_key(&line.name) {
            table.by_ssrc.entry(ssrc).or_insert_with(|| Arc::downgrade(line));
        }
    }

    fn line_of_speaker(&self, packet: &[u8]) -> Option<Arc<Line>> {
        self.table.read().by_ssrc.get(&speaker_of(packet)?)?.upgrade()
    }

    fn pass_to_handshake(
        &self,
        now: MonotonicTime,
        line: &Arc<Line>,
        path: &Path,
        packet: &[u8],
    ) -> Result<(), DropReason> {
        if !line.admits_handshake_packet(now, packet) {
            return Err(DropReason::Rate);
        }
        let packet =
            HandshakePacket { line: Arc::clone(line), path: path.clone(), bytes: packet.to_vec() };
        self.handshakes.try_send(packet).map_err(|_| DropReason::Rate)
    }
}

impl Table {
    /// The names of one holder's lines differ only behind their last slash.
    fn of_same_holder<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Arc<Line>> {
        let stem = name.rfind('/').map_or(name, |at| &name[..=at]);
        let from = self.by_name.range::<str, _>((Bound::Included(stem), Bound::Unbounded));
        from.take_while(move |(name, _)| name.starts_with(stem)).map(|(_, line)| line)
    }

    /// A NAT may have given the address to another line meanwhile.
    fn forget_path(&mut self, line: &Arc<Line>, path: &Path) {
        if let Path::Udp(address) = path
            && self.by_address.get(address).is_some_and(|known| Arc::ptr_eq(known, line))
        {
            self.by_address.remove(address);
        }
    }
}

/// The SSRC of a packet of audio, which SRTP leaves in clear.
fn speaker_of(packet: &[u8]) -> Option<Ssrc> {
    if is_rtcp(packet) {
        return None;
    }
    Some(Ssrc(u32::from_be_bytes(*packet.get(8..)?.first_chunk()?)))
}
