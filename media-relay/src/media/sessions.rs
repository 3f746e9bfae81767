//! Making, changing and ending sessions: one change at a time, each judged alone.

use std::{
    collections::BTreeSet,
    io,
    net::{IpAddr, SocketAddr, UdpSocket},
    sync::{Arc, OnceLock},
};

use parking_lot::Mutex;
use tandem_line::cipher::SESSION_KEYS;
use tandem_rtp::{
    fence::FenceVerdict,
    g711::Codec,
    ids::{LegEpoch, LegId, PayloadType, RelayId},
    latch::{Origins, Remote},
    session::{
        Channel, DescribeRefused, DescriptionInvalid, LegStatistics, MediaFormat, MediaSession,
        Owner, RtcpMode, SessionDescription, SessionEvent,
    },
    srtp::SrtpKeys,
    time::MonotonicTime,
};
use thiserror::Error;

use super::{
    GROUP, Intake, Lifecycle, MediaPlane,
    lines::Line,
    slot::{Activity, Ports, Slot, SlotState},
    worker::Wait,
};
use crate::{
    limits::EMERGENCY_SESSIONS,
    limits::PORT_TRIES_MAX,
    link::{LinkFlow, LinkFull},
    ports::PortPair,
    sockets::bind_media,
};

/// A session as its owner wants it.
pub struct WantedSession {
    /// The pure part.
    pub description: SessionDescription,
    /// The even port that it must have, for a new session; `None`: any.
    pub local_port: Option<u16>,
    /// For each peer on another relay, where that relay takes links.
    pub peer_links: Vec<(RelayId, SocketAddr)>,
    /// The line of the leg's browser; `None` for a SIP phone or a trunk.
    pub line: Option<String>,
}

/// A session that is as its owner wants it.
pub struct PutDone {
    /// The address for the SDP.
    pub local_rtp: SocketAddr,
    /// Present when the session is encrypted.
    pub keys: Option<SrtpKeys>,
}

/// Why a session is not as its owner wants it; nothing changed.
#[derive(Debug, Error)]
pub enum PutRefused {
    /// A higher epoch owns the leg, a later description is in force, or this one would end the encryption.
    #[error(transparent)]
    Describe(#[from] DescribeRefused),
    /// A higher epoch ended the leg's session.
    #[error("a higher epoch owns this leg; stop acting for it")]
    Fenced,
    /// The wanted port is in use.
    #[error("port {port} is in use by another session or program; ask for any port (0)")]
    PortTaken { port: u16 },
    /// No port is free.
    #[error("no pair of [relay] media_ports is free; widen the range")]
    NoPortFree,
    /// As many sessions as configured.
    #[error(
        "all {max} sessions of [relay] sessions_max are in use; raise it and restart the relay, or add a host"
    )]
    Full {
        /// The limit.
        max: usize,
    },
    /// No room on the link.
    #[error(transparent)]
    LinkFull(#[from] LinkFull),
    /// The description contradicts itself.
    #[error(transparent)]
    Contradiction(#[from] DescriptionInvalid),
    /// Something else does not fit this relay.
    #[error("{0}")]
    Invalid(&'static str),
    /// The system refuses a socket.
    #[error("the system refuses a media socket: {0}; check the limit of open files")]
    Socket(io::Error),
    /// The browser has not finished its handshake, or is gone.
    #[error("the line is not connected; use another one")]
    NoLine,
    /// No new sessions.
    #[error("this relay retires and takes no new session; use another one")]
    Retiring,
}

/// What became of an ended session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Removed {
    /// It ended; its figures, if there was one.
    Done(Option<LegStatistics>),
    /// A higher epoch owns the leg.
    Fenced,
}

impl MediaPlane {
    /// Makes a session or describes it anew.
    pub fn put(&self, wanted: WantedSession) -> Result<PutDone, PutRefused> {
        self.check(&wanted)?;
        let mut lifecycle = self.lifecycle.lock();
        let existing = self.table.read().get(&wanted.description.leg).cloned();
        let Some(slot) = existing else { return self.create(&mut lifecycle, wanted) };
        if slot.state.lock().activity == Activity::Ended {
            // It ended by silence a moment ago, and its thread has not put it away yet.
            self.forget(&slot, Wait::UntilGone);
            drop(slot);
            return self.create(&mut lifecycle, wanted);
        }
        self.redescribe(&mut lifecycle, &slot, wanted)
    }

    /// Judges a description that cannot be applied yet, and notes its epoch.
    pub fn admit(&self, wanted: &WantedSession) -> Result<(), PutRefused> {
        self.check(wanted)?;
        let description = &wanted.description;
        let mut lifecycle = self.lifecycle.lock();
        let existing = self.table.read().get(&description.leg).cloned();
        if let Some(slot) = existing {
            slot.state.lock().session.admit(description)?;
        }
        fence(&mut lifecycle, description)
    }

    /// Ends a session, unless a higher epoch owns it.
    pub fn remove(&self, leg: LegId, epoch: LegEpoch) -> Removed {
        let mut lifecycle = self.lifecycle.lock();
        if lifecycle.fence.admit(leg, epoch) == FenceVerdict::Fenced {
            return Removed::Fenced;
        }
        let Some(slot) = self.table.read().get(&leg).cloned() else { return Removed::Done(None) };
        let now = self.clock.now();
        let statistics = {
            let state = slot.state.lock();
            if epoch < state.session.epoch() {
                return Removed::Fenced;
            }
            state.session.statistics(now)
        };
        slot.close(self, now);
        self.forget(&slot, Wait::UntilGone);
        Removed::Done(Some(statistics))
    }

    /// The figures of a session so far.
    pub fn statistics(&self, leg: LegId) -> Option<LegStatistics> {
        let slot = self.table.read().get(&leg).cloned()?;
        let statistics = slot.state.lock().session.statistics(self.clock.now());
        Some(statistics)
    }

    /// True when the leg has an encrypted session.
    pub fn is_encrypted(&self, leg: LegId) -> bool {
        let slot = self.table.read().get(&leg).cloned();
        slot.is_some_and(|slot| slot.state.lock().session.is_encrypted())
    }

    /// Packets from phones that never came, of all sessions since the start. One that ends meanwhile may be left out.
    pub fn lost_packets(&self) -> u64 {
        let (ended, now) = (self.counters.lost_of_ended.get(), self.clock.now());
        let slots: Vec<_> = self.table.read().values().cloned().collect();
        ended + slots.iter().map(|slot| slot.state.lock().session.statistics(now).lost).sum::<u64>()
    }

    /// Takes no new session from now on.
    pub fn retire(&self) {
        self.lifecycle.lock().intake = Intake::Retiring;
    }

    /// True when no new session is taken.
    pub fn is_retiring(&self) -> bool {
        self.lifecycle.lock().intake == Intake::Retiring
    }

    /// Lets go of every session, for the end of the process. Nobody says goodbye (RTCP BYE): the next process goes on with these
    /// streams, and a receiver that was told goodbye may not listen to them any more (RFC 3550 section 6.6).
    pub fn remove_all(&self) {
        self.retire();
        let slots: Vec<_> = self.table.read().values().cloned().collect();
        for slot in slots {
            self.forget(&slot, Wait::No);
        }
    }

    /// Takes a slot that has ended out of the table. Its ports are free once its thread has let go
    /// of it.
    pub(super) fn forget(&self, slot: &Arc<Slot>, wait: Wait) {
        let mut table = self.table.write();
        let was_there = table.get(&slot.leg).is_some_and(|known| Arc::ptr_eq(known, slot));
        if was_there {
            table.remove(&slot.leg);
        }
        drop(table);
        let mut state = slot.state.lock();
        state.activity = Activity::Ended;
        state.links = Box::default();
        let statistics = state.session.statistics(self.clock.now());
        if let Some(line) = state.line.take() {
            line.detach(slot);
        }
        drop(state);
        if was_there {
            self.counters.lost_of_ended.add(statistics.lost);
            crate::telemetry::leg_ended(&statistics);
            if slot.ports.is_none() {
                crate::telemetry::leg_on_line_ended(&statistics);
            }
        }
        if let Some(worker) = self.workers.get(slot.worker) {
            worker.remove(slot, wait);
        }
    }

    /// Ends a session whose handling panicked: a bug, contained to one leg.
    pub(super) fn drop_broken(&self, slot: &Arc<Slot>) {
        tracing::error!(leg = %slot.leg, "a bug ended this session; please report the panic above");
        let (owner, epoch) = {
            let state = slot.state.lock();
            (state.session.owner(), state.session.epoch())
        };
        self.events.publish(owner.node, slot.leg, epoch, &SessionEvent::Gone { silent_ms: 0 });
        self.forget(slot, Wait::No);
    }

    fn check(&self, wanted: &WantedSession) -> Result<(), PutRefused> {
        let description = &wanted.description;
        description.check()?;
        if description.leg.group() != GROUP {
            return Err(PutRefused::Invalid("this relay serves legs of group 0 only"));
        }
        let remote_fits = description.remote.is_none_or(|remote| {
            remote.rtp.is_ipv4() == self.address.is_ipv4()
                && remote.rtcp.is_ipv4() == self.address.is_ipv4()
        });
        if !remote_fits {
            return Err(PutRefused::Invalid(
                "the remote address is of another IP version than this relay's media_address",
            ));
        }
        Ok(())
    }

    fn redescribe(
        &self,
        lifecycle: &mut Lifecycle,
        slot: &Arc<Slot>,
        wanted: WantedSession,
    ) -> Result<PutDone, PutRefused> {
        let mut description = wanted.description;
        let mut state = slot.state.lock();
        state.session.admit(&description)?;
        fence(lifecycle, &description)?;
        if wanted.line.is_some() == slot.ports.is_some() {
            return Err(PutRefused::Invalid(
                "a session cannot change between a line and ports of its own",
            ));
        }
        let line = self.fit_to_line(wanted.line.as_deref(), &mut description)?;
        self.open_rtcp(slot, description.rtcp_mode)?;
        // From here on only a link can refuse, and then those at hand are kept.
        change_links(lifecycle, &mut state.links, &wanted.peer_links)?;
        let now = self.clock.now();
        state.session.describe(now, description)?;
        self.use_line(slot, &mut state, line);
        slot.report_events(self, now, &mut state);
        Ok(PutDone { local_rtp: slot.local_rtp(self), keys: state.session.srtp_keys() })
    }

    fn create(
        &self,
        lifecycle: &mut Lifecycle,
        wanted: WantedSession,
    ) -> Result<PutDone, PutRefused> {
        let mut description = wanted.description;
        fence(lifecycle, &description)?;
        if lifecycle.intake == Intake::Retiring {
            return Err(PutRefused::Retiring);
        }
        let spare = if description.leg.is_emergency() { EMERGENCY_SESSIONS } else { 0 };
        if self.session_count() >= self.sessions_max + spare {
            return Err(PutRefused::Full { max: self.sessions_max });
        }
        let line = self.fit_to_line(wanted.line.as_deref(), &mut description)?;
        let mut links = Box::default();
        change_links(lifecycle, &mut links, &wanted.peer_links)?;
        let (leg, mode) = (description.leg, description.rtcp_mode);
        let ports =
            if line.is_some() { None } else { Some(self.open_ports(wanted.local_port, mode)?) };
        lifecycle.next_key += 1;
        let worker = (leg.ordinal() % self.workers.len().max(1) as u64) as usize;
        let handle = self.workers.get(worker).ok_or(PutRefused::Invalid("no media thread"))?;
        let shared = Arc::clone(&self.shared);
        if let Some(srtp) = &mut description.srtp {
            srtp.start =
                lifecycle.continuations.admit(leg, description.origin.takeovers, srtp.start);
        }
        let session = MediaSession::new(self.clock.now(), description, self.times, shared);
        let keys = session.srtp_keys();
        let slot = Arc::new(Slot {
            leg,
            key: lifecycle.next_key,
            worker,
            ports,
            state: Mutex::new(SlotState { session, links, line: None, activity: Activity::Active }),
            rests_until_us: 0.into(),
        });
        handle.add(&slot).map_err(PutRefused::Socket)?;
        self.use_line(&slot, &mut slot.state.lock(), line);
        let local_rtp = slot.local_rtp(self);
        self.table.write().insert(leg, Arc::clone(&slot));
        slot.report_events(self, self.clock.now(), &mut slot.state.lock());
        Ok(PutDone { local_rtp, keys })
    }

    /// Finds a session's line. What a SIP phone negotiates is the same on every line, and the line does the encrypting.
    fn fit_to_line(
        &self,
        name: Option<&str>,
        description: &mut SessionDescription,
    ) -> Result<Option<Arc<Line>>, PutRefused> {
        let Some(name) = name else { return Ok(None) };
        let line = self.line_named(name).ok_or(PutRefused::NoLine)?;
        let source = line.source().ok_or(PutRefused::NoLine)?;
        description.remote = Some(Remote { rtp: source, rtcp: source });
        description.origins = Origins::none();
        description.rtcp_mode = RtcpMode::Mux;
        description.srtp = None;
        description.format = MediaFormat {
            codec: Codec::Pcmu,
            payload_type: PayloadType::PCMU,
            dtmf_payload_type: Some(SESSION_KEYS),
            dtmf_received: None,
            packet_ms: None,
        };
        Ok(Some(line))
    }

    fn open_ports(&self, wanted: Option<u16>, mode: RtcpMode) -> Result<Ports, PutRefused> {
        if let Some(port) = wanted {
            if !self.ports.has_pair_at(port) {
                return Err(PutRefused::Invalid(
                    "local_port is no even port of this relay's media_ports",
                ));
            }
            let pair = self.ports.take_exactly(port).ok_or(PutRefused::PortTaken { port })?;
            let sockets = Sockets::bind(self.address, &pair, mode);
            return Ok(sockets.map_err(|error| port_error(error, port))?.at(pair));
        }
        // Another program may sit on a port of the range: the next pair is tried, within a bound.
        let mut taken = Vec::new();
        while taken.len() < PORT_TRIES_MAX {
            let pair = self.ports.take().ok_or(PutRefused::NoPortFree)?;
            match Sockets::bind(self.address, &pair, mode) {
                Ok(sockets) => return Ok(sockets.at(pair)),
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => taken.push(pair),
                Err(error) => return Err(PutRefused::Socket(error)),
            }
        }
        Err(PutRefused::NoPortFree)
    }

    fn open_rtcp(&self, slot: &Arc<Slot>, mode: RtcpMode) -> Result<(), PutRefused> {
        let Some(ports) = &slot.ports else { return Ok(()) };
        if mode == RtcpMode::Mux || ports.rtcp.get().is_some() {
            return Ok(());
        }
        let port = ports.pair.rtcp();
        let socket = bind_media(self.address, port).map_err(|error| port_error(error, port))?;
        let rtcp = ports.rtcp.get_or_init(|| socket);
        match self.workers.get(slot.worker) {
            Some(worker) => worker.watch(slot, Channel::Rtcp, rtcp).map_err(PutRefused::Socket),
            None => Err(PutRefused::Invalid("no media thread")),
        }
    }
}

impl Slot {
    /// A session whose owner listens does not end by silence.
    pub(super) fn note_owner(&self, now: MonotonicTime, listening: &BTreeSet<Owner>) {
        let mut state = self.state.lock();
        if listening.contains(&state.session.owner()) {
            state.session.owner_seen(now);
        }
    }
}

/// The sockets of a new session.
struct Sockets {
    rtp: UdpSocket,
    rtcp: Option<UdpSocket>,
}

impl Sockets {
    fn bind(address: IpAddr, pair: &PortPair, mode: RtcpMode) -> io::Result<Self> {
        let rtp = bind_media(address, pair.rtp())?;
        let rtcp = match mode {
            RtcpMode::Separate => Some(bind_media(address, pair.rtcp())?),
            RtcpMode::Mux => None,
        };
        Ok(Self { rtp, rtcp })
    }

    fn at(self, pair: PortPair) -> Ports {
        Ports { pair, rtp: self.rtp, rtcp: self.rtcp.map_or_else(OnceLock::new, OnceLock::from) }
    }
}

fn port_error(error: io::Error, port: u16) -> PutRefused {
    match error.kind() {
        io::ErrorKind::AddrInUse => PutRefused::PortTaken { port },
        _ => PutRefused::Socket(error),
    }
}

fn fence(lifecycle: &mut Lifecycle, description: &SessionDescription) -> Result<(), PutRefused> {
    match lifecycle.fence.admit(description.leg, description.epoch) {
        FenceVerdict::Current => Ok(()),
        FenceVerdict::Fenced => Err(PutRefused::Fenced),
    }
}

/// Gives a session one flow for each peer on another relay. Flows that it has are used again; on refusal nothing
/// changes.
fn change_links(
    lifecycle: &Lifecycle,
    flows: &mut Box<[LinkFlow]>,
    wanted: &[(RelayId, SocketAddr)],
) -> Result<(), LinkFull> {
    let mut unused: Vec<usize> = (0..flows.len()).collect();
    let mut added = Vec::with_capacity(wanted.len());
    for (relay, address) in wanted {
        let leads_there = |at: &usize| flows.get(*at).is_some_and(|flow| flow.relay() == relay);
        if let Some(found) = unused.iter().position(leads_there) {
            unused.remove(found);
        } else {
            let links = lifecycle.links.as_ref().ok_or(LinkFull::NoLinks)?;
            added.push(links.attach(relay, *address)?);
        }
    }
    let mut kept = std::mem::take(flows).into_vec();
    for at in unused.into_iter().rev() {
        kept.remove(at);
    }
    for (relay, address) in wanted {
        kept.iter()
            .filter(|flow| flow.relay() == relay)
            .for_each(|flow| flow.set_address(*address));
    }
    kept.extend(added);
    *flows = kept.into_boxed_slice();
    Ok(())
}
