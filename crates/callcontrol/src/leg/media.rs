//! The media side of a leg: keeps its relay session in the wanted state.
//!
//! The leg's stage and goal determine the wanted session. Whenever that differs from what the relay last got,
//! the relay gets an update. Each leg has at most one request in flight.

use std::{collections::BTreeSet, net::SocketAddr, sync::Arc};

use tandem_cluster::{
    calls::leg::{Codec, EndCause, Endpoint, Leg as Row, LegPhase, MediaDirection},
    command::LegEnd,
    hearing::is_deaf,
    ids::LegEpoch,
    node::RelayRecord,
    outgoing::CallResult,
    view::{Bridge, Goal},
    visits::playing::Listens,
};
use tandem_routing::name::Name;
use tandem_sip::{
    message::StatusCode,
    prng::Prng,
    sdp::{Negotiated, OFFERED_EVENTS},
    transaction::is_behind_nat,
};

use super::{
    AnyLeg, AudioState, Kind, Leg, MediaSide, Ownership, Signalling, SipLeg, Stage, TakeoverStep,
    TimerKind,
    encryption::Encryption,
    facts::Fact,
    move_audio::{Destination, OldSession},
    record,
    stream::{StreamState, fresh_origin},
};
use crate::{
    core::{Core, TicketUse},
    io::{
        MediaEvent, MediaOperation, MediaReply, MediaRequest, Note, Now, Output, Peer, SessionSpec,
        Side, Source, Tone,
    },
    limits::{
        EMERGENCY_RELAY_TRIES, MEDIA_AGAIN, MEDIA_AGAIN_MAX, MEDIA_TRIES, NEW_SOCKET_AWAITED,
        REFUSED_AUDIO_TOLD_AFTER,
    },
};

impl MediaSide {
    /// A session that does not exist yet.
    pub(crate) fn new(
        relay: RelayRecord,
        codec: Codec,
        now: Now,
        epoch: LegEpoch,
        prng: &mut Prng,
    ) -> Self {
        Self {
            relay,
            local: None,
            remote: None,
            codec,
            payload_type: match codec {
                Codec::Pcmu => 0,
                Codec::Pcma => 8,
            },
            dtmf_payload_type: None,
            direction: MediaDirection::SendReceive,
            origin: fresh_origin(now, epoch, prng),
            stream: StreamState::default(),
            encryption: Encryption::default(),
            revision: 0,
            told: None,
            asking: None,
            failures: 0,
            bridged: BTreeSet::new(),
            audio: AudioState::Silent { since: now.instant },
            refused: None,
            unanswered: None,
            successor: None,
            early_events: Vec::new(),
            reinvite_failed: false,
            successors_refused: 0,
        }
    }

    /// Numbers a description, and the presses that follow it. No two descriptions share key numbers, so a session that a
    /// former owner makes again has no press that could be taken for the [witness](super::visit).
    pub(crate) fn next_revision(&mut self, mut spec: SessionSpec) -> SessionSpec {
        self.revision += 1;
        spec.revision = self.revision;
        let first = (spec.epoch.0 << 40).saturating_add(self.revision << 10);
        spec.keys.numbered = spec.keys.numbered.max(first);
        spec
    }

    /// Applies the result of offer and answer.
    pub(crate) fn agree(
        &mut self,
        now: Now,
        epoch: LegEpoch,
        agreed: &Negotiated,
        prng: &mut Prng,
    ) {
        if let Some(codec) = record::codec(&agreed.send.codec.name) {
            self.codec = codec;
        }
        self.payload_type = agreed.send.payload_type;
        self.dtmf_payload_type = agreed.send_events.as_ref().map(|event| event.payload_type);
        self.turn(now, epoch, record::direction(agreed.direction), prng);
        if self.encryption.agree(agreed, prng) {
            // Peers disagree on whether a new key resets the rollover counter. With a new stream, it is zero for all.
            self.origin = fresh_origin(now, epoch, prng);
            self.encryption.forget_stream();
        }
        // A peer that holds with address 0.0.0.0 names no socket, so keep the last one.
        if let Some(remote) = agreed.remote.rtp_address() {
            self.remote = Some(record::endpoint(remote));
        }
    }
}

impl SipLeg {
    /// Takes the result of offer and answer as the leg's session.
    pub(super) fn agree(&mut self, now: Now, agreed: Negotiated, prng: &mut Prng) {
        self.common.media.agree(now, self.common.epoch, &agreed, prng);
        self.sip.agreed = Some(agreed);
    }
}

impl Core {
    /// Tells the relay what the session should be, if that has changed.
    pub(crate) fn sync_media(&mut self, leg: &mut AnyLeg) {
        let over = matches!(leg.stage, Stage::Over | Stage::Ending(_));
        let lacks_line = leg.line().is_some_and(|line| !line.is_in_use);
        if over || lacks_line || leg.media.asking.is_some() {
            return;
        }
        if let Signalling::Sip(leg) = leg.signalling() {
            self.report_other_streams(leg);
        }
        let wanted = self.wanted_session(leg);
        let has_new_pause = leg.take_new_pause();
        if leg.media.told.as_ref() == Some(&wanted) && !has_new_pause {
            return self.report_pause(leg);
        }
        let spec = leg.media.next_revision(wanted.clone());
        leg.media.told = Some(wanted);
        let ticket = self.ticket(TicketUse::Media(leg.id));
        leg.media.asking = Some(ticket);
        let what = MediaOperation::Put(Box::new(spec));
        let relay = leg.media.relay.clone();
        self.output(Output::Media(Box::new(MediaRequest { ticket, relay, what })));
    }

    /// Ends the session of a leg that is over.
    pub(crate) fn release_media(&mut self, leg: &mut AnyLeg) {
        leg.media.told = None;
        // Ignore the reply to a request in flight; the session ends anyway.
        leg.media.asking.take().map(|ticket| self.tickets.remove(&ticket));
        self.remove_session_of(leg, leg.media.relay.clone(), None);
    }

    /// Handles the relay's reply, or its absence.
    pub(crate) fn media_answered(&mut self, now: Now, leg: &mut AnyLeg, reply: MediaReply) {
        leg.media.asking = None;
        match reply {
            MediaReply::Ready(_) if leg.media.told.as_ref().is_some_and(|it| it.srtp.is_some()) => {
                self.relay_cannot_encrypt(now, leg);
            }
            MediaReply::Ready(local) => self.media_ready(now, leg, local),
            MediaReply::Encrypted(local, keys) => {
                leg.media.encryption.learn(*keys);
                self.media_ready(now, leg, local);
            }
            // The owner before was lost between the peer's key and its report to the log.
            MediaReply::IsEncrypted if leg.media.encryption.protection().is_none() => {
                leg.media.encryption.turn_on(tandem_sip::sdp::Profile::Avp);
                leg.media.told = None;
                self.sync_media(leg);
            }
            MediaReply::IsEncrypted => {
                self.unexpected(leg.id, "the relay refuses a description as invalid")
            }
            MediaReply::Removed | MediaReply::Measured(_) => {}
            MediaReply::NoLine => {
                if let Signalling::Line(leg) = leg.signalling() {
                    self.line_is_lost(now, leg);
                }
            }
            // A lone site may have hung it up. No merge asks again for a leg that is ending, so its row would stay for ever.
            MediaReply::Fenced if leg.is_ending_in_the_log() => self.ended(leg, LegEnd::PeerSilent),
            // The relay has seen a higher epoch: another node acts for this leg.
            MediaReply::Fenced if self.side == Side::Cluster || leg.is_local() => {
                leg.ownership = Ownership::Lost
            }
            // The copy would never hear of that, and so never give the leg to anybody.
            MediaReply::Fenced => self.ended(leg, LegEnd::PeerSilent),
            MediaReply::Stale => {
                leg.media.told = None;
                self.sync_media(leg);
            }
            MediaReply::Refused(why) => {
                self.unexpected(leg.id, format_args!("the relay refuses: {why}"));
                if matches!(leg.stage, Stage::Preparing)
                    && let Signalling::Sip(leg) = leg.signalling()
                {
                    if !self.ask_callers_relay(now, leg) {
                        self.cannot_ring(leg);
                    }
                    return;
                }
                leg.give_up_stay();
                self.media_failed(now, leg);
                if leg.media.failures > MEDIA_TRIES {
                    // The port may have been reassigned, so accept any port.
                    leg.media.local = None;
                }
            }
            MediaReply::Unreachable => self.media_failed(now, leg),
        }
    }

    /// A relay of an earlier release has made the session in clear, so the call must end.
    fn relay_cannot_encrypt(&mut self, now: Now, leg: &mut AnyLeg) {
        let why = format!("the relay {} cannot encrypt; upgrade it", leg.media.relay.id);
        self.unexpected(leg.id, &why);
        self.release_media(leg);
        match leg.stage {
            Stage::Allocating(_) => {
                self.refuse_admission(now, leg, StatusCode::SERVICE_UNAVAILABLE, &why)
            }
            _ => self.hang_up(now, leg, LegEnd::Failed),
        }
    }

    fn media_ready(&mut self, now: Now, leg: &mut AnyLeg, local: Endpoint) {
        leg.media.failures = 0;
        leg.end_stay(now);
        leg.keys_are_passed();
        leg.media.stream_is_sent();
        if let Some(told) = &mut leg.media.told {
            told.local_port = Some(local.port);
        }
        leg.media.local = Some(local);

        self.note_bridge(leg);
        if leg.awaits_new_socket() {
            self.set_timer(leg.id, TimerKind::NewSocket, now.instant + NEW_SOCKET_AWAITED);
        }
        match leg.signalling() {
            Signalling::Sip(leg) => match leg.stage {
                Stage::Allocating(_) => return self.admit(now, leg),
                Stage::Preparing => return self.invite(now, leg),
                Stage::Early(_) => self.answer_if_connected(now, leg),
                _ => {}
            },
            Signalling::Line(leg) => {
                if matches!(leg.stage, Stage::Preparing) {
                    return self.line_is_ready(now, leg);
                }
            }
        }
        self.sync_media(leg);
        if leg.takeover.as_ref().is_some_and(|t| t.step == TakeoverStep::Media) {
            self.ask_peer(now, leg);
        }
        self.media_changed(leg);
        self.next_exchange(now, leg);
    }

    /// Reports changed media addresses to the log, because the other party's relay depends on them.
    fn media_changed(&mut self, leg: &mut AnyLeg) {
        let row = leg.view.as_ref().map(|view| &view.leg);
        let known = row.filter(|row| row.phase == LegPhase::Active && leg.is_established());
        // Two lines at one relay have the same media.
        let is_on_another_line =
            |row: &Row| leg.line().is_some_and(|line| row.line().as_ref() != Some(&line.name));
        if known
            .is_some_and(|row| row.media() != record::media(&leg.media) || is_on_another_line(row))
        {
            self.tell(leg, Fact::Report);
        }
    }

    /// Handles a relay that does not answer.
    fn media_failed(&mut self, now: Now, leg: &mut AnyLeg) {
        leg.media.told = None;
        leg.media.failures += 1;
        leg.media.stream_is_silent(now);
        self.report_if_unbridged(leg);
        match leg.signalling() {
            Signalling::Sip(leg) => self.relay_of_sip_leg_failed(now, leg),
            Signalling::Line(leg) => self.relay_of_line_failed(now, leg),
        }
    }

    /// We restart our own relay, so we wait for it. After a few tries we give up another node's relay and move the leg to
    /// ours. A takeover gives up after the first try: it sends a re-INVITE anyway, so moving is free and waiting means silence.
    fn relay_of_sip_leg_failed(&mut self, now: Now, leg: &mut SipLeg) {
        let own = leg.media.relay.id == self.home_relay().id;
        // The caller has not been answered yet.
        if matches!(leg.stage, Stage::Allocating(_)) {
            // Our relay may have begun to shut down during the request.
            let relay = self.relay_for_new_leg(now);
            if relay.id != leg.media.relay.id && leg.media.unanswered.is_none() {
                self.move_audio(now, leg, Destination::Relay(relay), OldSession::NeverReady);
                return self.sync_media(leg);
            }
            // A cut may have come so lately that the lease still runs.
            if leg.is_local() && leg.media.relay.id != self.settings.relay.id {
                let to = Destination::Relay(self.settings.relay.clone());
                self.move_audio(now, leg, to, OldSession::EndsWithLeg);
                return self.sync_media(leg);
            }
            // The phone may know no other node, and our relay may be back in a moment.
            if leg.is_local() && leg.media.failures <= EMERGENCY_RELAY_TRIES {
                return self.set_timer(leg.id, TimerKind::Media, now.instant + MEDIA_AGAIN);
            }
            let status = StatusCode::SERVICE_UNAVAILABLE;
            return self.refuse_admission(now, leg, status, "no relay");
        }
        let taking = leg.takeover.as_ref().is_some_and(|t| t.step == TakeoverStep::Media);
        let tries = if taking { 1 } else { MEDIA_TRIES };
        if leg.media.failures >= tries && matches!(leg.stage, Stage::Preparing) {
            if self.ask_callers_relay(now, leg) {
                // Our relay may return in a second, but the caller need not wait for it.
                return;
            }
            if !own {
                return self.cannot_ring(leg);
            }
        }
        // Without a lease we may have lost the leg, and a second sender would disturb its audio.
        let is_lost = !own && leg.media.failures >= tries && self.may_act(now);
        if is_lost && !self.stays_on_relay(now, leg) {
            return self.move_to_home_relay(now, leg);
        }
        self.retry_media(now, leg);
    }

    /// Asks the relay again after a pause that grows with its failures.
    pub(super) fn retry_media(&mut self, now: Now, leg: &Leg) {
        let doublings = (leg.media.failures - 1).min(8);
        let wait = (MEDIA_AGAIN * 2_u32.pow(doublings)).min(MEDIA_AGAIN_MAX);
        self.set_timer(leg.id, TimerKind::Media, now.instant + wait);
    }

    /// Tries the caller's relay for the agent's leg, if only ours has been tried. False when there is no
    /// other relay.
    fn ask_callers_relay(&mut self, now: Now, leg: &mut AnyLeg) -> bool {
        let Some(Goal::Ring(ring)) = leg.view.as_ref().map(|view| &view.goal) else { return false };
        let own = self.home_relay().id;
        let Some(to) = ring.caller_relay.clone().filter(|relay| relay.id != own) else {
            return false;
        };
        if leg.media.relay.id != own {
            return false;
        }
        let old =
            if leg.media.failures > 0 { OldSession::EndsWithLeg } else { OldSession::NeverReady };
        self.move_audio(now, leg, Destination::Relay(to), old);
        self.sync_media(leg);
        true
    }

    /// Gives up the relay of a leg, and goes on at our own.
    pub(super) fn move_to_home_relay(&mut self, now: Now, leg: &mut SipLeg) {
        self.move_audio(now, leg, Destination::Relay(self.home_relay()), OldSession::EndsAtOnce);
        leg.give_up_stay();
        self.sync_media(leg);
        self.take_early_events(now, leg);
    }

    /// Recreates a session that the relay has lost, on its old port and with the same stream. `process` is the relay's
    /// new one, if that is known.
    pub(crate) fn session_lost(&mut self, now: Now, leg: &mut AnyLeg, process: Option<Arc<str>>) {
        // A session's first request reaches the relay's current process. An unanswered one may have reached
        // the previous process.
        if leg.media.local.is_none() && leg.media.failures == 0 {
            return;
        }
        match leg.signalling() {
            Signalling::Sip(leg) => self.session_of_sip_leg_is_lost(now, leg, process),
            Signalling::Line(leg) => self.session_on_line_is_lost(now, leg, process.as_ref()),
        }
    }

    fn session_of_sip_leg_is_lost(
        &mut self,
        now: Now,
        leg: &mut SipLeg,
        process: Option<Arc<str>>,
    ) {
        if self.replace_lost_relay(now, leg) {
            return;
        }
        leg.monitoring.is_unsure = !self.may_act(now);
        leg.media.told = None;
        let logged = leg.logged_stream();
        leg.common.media.hand_stream_over(now, leg.common.epoch, logged, &mut self.prng);
        leg.media.let_continue(now, process);
        self.sync_media(leg);
        self.media_changed(leg);
        self.doubt_relayed_keys(now, leg);
    }

    /// Takes an event of any of a leg's sessions. One that the leg has left says nothing about the present one.
    pub(crate) fn relay_reports(
        &mut self,
        now: Now,
        leg: &mut AnyLeg,
        relay: &Name,
        event: MediaEvent,
    ) {
        if *relay == leg.media.relay.id {
            self.media_event(now, leg, &event);
        } else if leg.media.successor.as_ref().is_some_and(|next| next.relay.id == *relay) {
            self.keep_early_event(leg, relay, event);
        } else if let MediaEvent::Recorded { number, audio } = &event
            && leg.has_moved_message_from(relay)
        {
            // The old session gives up its last words as it ends. The new one must number its first part behind them.
            self.recorded(leg, *number, audio);
            self.sync_media(leg);
        } else if let MediaEvent::Dtmf { key, number } = event
            && leg.visit_view().is_none_or(|visit| matches!(visit.listens, Listens::To(_)))
        {
            // It was pressed just before the move, and may be that of a pause. Only a flow asks for its keys again.
            self.key_pressed(now, leg, key, number);
        }
    }

    fn media_event(&mut self, now: Now, leg: &mut AnyLeg, event: &MediaEvent) {
        match *event {
            MediaEvent::Flowing { ref from } => {
                self.note_source(leg, from.as_ref());
                leg.media.audio = AudioState::Receiving;
                leg.media.refused = None;
                if let Signalling::Sip(leg) = leg.signalling() {
                    leg.sip.silent_since = None;
                }
                self.clear_timer(leg.id, TimerKind::Browser);
                self.clear_timer(leg.id, TimerKind::PeerProbe);
                self.phone_is_heard(leg);
                self.tell_of_early_media(leg);
                // Arriving audio proves that the caller is there, whatever their signalling does.
                if leg.takeover.is_some() {
                    self.tell(leg, Fact::Confirmed);
                }
                self.look_at_pause(leg);
                self.contested_is_heard(now, leg);
            }
            MediaEvent::Stopped => {
                if leg.media.audio == AudioState::Receiving {
                    leg.media.audio = AudioState::Stopped { since: now.instant };
                }
                match leg.signalling() {
                    Signalling::Sip(leg) => self.probe_peer(now, leg),
                    Signalling::Line(leg) => self.browser_is_silent(now, leg),
                }
            }
            MediaEvent::Gone => {
                leg.media.falls_silent(now);
                self.session_lost(now, leg, None);
            }
            MediaEvent::LineGone(ref line) => {
                if let Signalling::Line(leg) = leg.signalling() {
                    self.line_has_closed(now, leg, line);
                }
            }
            MediaEvent::Refused { ref from } if is_of_a_rung_phone(leg, from) => {}
            MediaEvent::Refused { ref from } => {
                if leg.media.refused.replace(from.clone()).is_none() {
                    let due = now.instant + REFUSED_AUDIO_TOLD_AFTER;
                    self.set_timer(leg.id, TimerKind::Refused, due);
                }
            }
            MediaEvent::Unreadable { ref from } => {
                self.note(Note::AudioUnreadable { leg: leg.id, from: from.clone() });
            }
            // Said again. Taking it would forget the takeovers since (invariant E2).
            MediaEvent::Restarted { ssrc, .. } if ssrc == leg.media.origin.ssrc => {}
            MediaEvent::Restarted { ssrc, first_sequence, first_timestamp } => {
                leg.media.stream_is_drawn(now);
                let epoch = leg.epoch;
                leg.media.stream_restarted(now, epoch, ssrc, first_sequence, first_timestamp);
                self.media_changed(leg);
            }
            MediaEvent::Dtmf { key, number } => self.key_pressed(now, leg, key, number),
            MediaEvent::Played { serial, .. } if leg.kind == Kind::FeatureCode => {
                self.message_played(leg, serial);
            }
            MediaEvent::Played { serial, left_ms } => self.played(now, leg, serial, left_ms),
            MediaEvent::Recorded { number, ref audio } => self.recorded(leg, number, audio),
        }
    }
}

impl Core {
    /// Logs audio that comes from another address than the SDP names, to help with troubleshooting.
    fn note_source(&mut self, leg: &Leg, from: Option<&Endpoint>) {
        let described = leg.media.remote.as_ref();
        if let (Some(described), Some(from)) =
            (described, from.filter(|from| Some(*from) != described))
        {
            let (described, from) = (described.clone(), from.clone());
            self.note(Note::AudioFromElsewhere { leg: leg.id, described, from });
        }
    }

    /// Logs refused audio, unless the peer has been heard since.
    pub(crate) fn note_refused_audio(&mut self, leg: &mut Leg) {
        if let Some(from) = leg.media.refused.take() {
            let described = leg.media.remote.clone();
            self.note(Note::AudioRefused { leg: leg.id, described, from });
        }
    }

    /// The session as it should be now, with revision zero.
    pub(crate) fn wanted_session(&self, leg: &AnyLeg) -> SessionSpec {
        let of_node = || match leg.kind {
            Kind::Agent(_) | Kind::FromPhone | Kind::FeatureCode | Kind::Emergency => None,
            Kind::Caller => self.trunks.of_node_named(leg.trunk.of_node.as_ref()?),
            Kind::ToTrunk(_) => self.trunks.of_node_at(leg.as_sip()?.sip.peer.ip()),
        };
        let trunk = self.trunk_state(leg).or_else(of_node);
        let networks = trunk.map(|state| Arc::clone(&state.networks)).unwrap_or_default();
        SessionSpec { networks, ..wanted(leg) }
    }
}

/// All phones of an agent are offered the same socket. One that answers too late sends audio there until our
/// BYE reaches it.
fn is_of_a_rung_phone(leg: &Leg, from: &Endpoint) -> bool {
    let (Kind::Agent(_), Some(view)) = (leg.kind, &leg.view) else { return false };
    let first = view.leg.invitation.iter().map(|invitation| &invitation.target);
    first
        .chain(&view.other_phones)
        .filter_map(|phone| phone.source.parse::<SocketAddr>().ok())
        .any(|source| from.address.parse() == Ok(source.ip()))
}

fn wanted(leg: &AnyLeg) -> SessionSpec {
    let media = &leg.media;
    SessionSpec {
        leg: leg.id,
        epoch: leg.epoch,
        revision: 0,
        local_port: media.local.as_ref().map(|local| local.port),
        remote: media.remote.clone(),
        learn_from: learn_from(leg),
        networks: Arc::default(),
        codec: media.codec,
        payload_type: media.payload_type,
        dtmf_payload_type: media.dtmf_payload_type,
        dtmf_payload_type_received: dtmf_received(leg),
        packet_ms: leg.as_sip().and_then(|leg| leg.sip.agreed.as_ref()?.ptime_ms),
        line: leg.line().map(|line| line.name.clone()),
        direction: media.direction,
        origin: media.origin,
        source: source(leg, &media.relay.id),
        message: leg.played_message(),
        keys: leg.key_spec(),
        recorded: leg.recorded_spec(),
        monitoring: leg.monitoring_spec(&media.relay.id),
        srtp: media.encryption.spec(&media.encryption.ours),
    }
}

/// A second payload type on which the peer may send telephone-events. An answerer names the type that it
/// receives, but sends with the type that we offered (RFC 3264 section 6.1).
fn dtmf_received(leg: &Leg) -> Option<u8> {
    let audio = leg.media.payload_type;
    leg.media.dtmf_payload_type.map(|_| OFFERED_EVENTS).filter(|offered| *offered != audio)
}

/// The peer's signalling address, if audio from there should also be answered there. That applies to phones
/// and to trunks behind a NAT. Other trunks get audio at the address in their SDP.
fn learn_from(leg: &AnyLeg) -> Option<String> {
    let remote = leg.media.remote.as_ref();
    let signalling = leg.as_sip()?.sip.peer.ip();
    let is_outer = match leg.kind {
        Kind::Agent(_) | Kind::FromPhone | Kind::FeatureCode | Kind::Emergency => true,
        Kind::Caller | Kind::ToTrunk(_) => remote
            .and_then(|remote| remote.address.parse().ok())
            .is_some_and(|stated| is_behind_nat(stated, signalling)),
    };
    if is_outer {
        Some(signalling.to_string())
    } else {
        remote.map(|remote| remote.address.clone())
    }
}

/// What the peer should hear from a session at this relay.
pub(crate) fn source(leg: &AnyLeg, at: &Name) -> Source {
    let listener = leg.view.as_ref().and_then(|view| view.sip.listener.as_ref());
    match (&leg.stage, listener) {
        // Audio passes only between legs that name each other. Our direction keeps it one-way.
        (Stage::Inviting(_), Some(listener))
            if leg.as_sip().is_some_and(|leg| leg.sip.agreed.is_some()) =>
        {
            return peers(std::slice::from_ref(listener), at);
        }
        (Stage::Established | Stage::Early(_), _) => {}
        _ => return Source::Silence,
    }
    if let Some(source) = leg.dialled.as_ref().and_then(|dialled| dialled.source()) {
        return source;
    }
    let treatment = || match leg.visit_view().map(|visit| &visit.play) {
        // Re-INVITEs take turns, so a prompt that began now could be over before the caller can hear it.
        Some(play) if !play.pieces.is_empty() && leg.awaits_new_socket() => Source::Silence,
        Some(play) => Source::Play(leg.rest_of_playing(play).into()),
        None => Source::Music,
    };
    // An agent may call a queue. A tone would cut its announcement short, whose end the relay then never reports.
    let is_prompted = leg.visit_view().is_some_and(|visit| !visit.play.pieces.is_empty());
    match leg.view.as_ref().map(|view| &view.goal) {
        _ if !is_prompted && let Some(tone) = leg.asks.tone => Source::Tone(tone),
        Some(Goal::Treat | Goal::Return(_)) => treatment(),
        // The phone answered, but the log has not accepted the answer yet.
        Some(Goal::Ring(_)) => Source::Beep,
        Some(Goal::Brief(play)) => Source::Play(play.clone()),
        Some(Goal::RingBack) => Source::Tone(Tone::RingBack),
        // On hold, whatever the other phone sends meanwhile. Rescuers may be telling the caller to stay on the line.
        Some(Goal::Talk(bridge))
            if is_deaf(bridge.media.direction)
                && !leg.is_with_rescuers()
                && (!leg.kind.is_a_phones() || leg.is_internal()) =>
        {
            treatment()
        }
        Some(Goal::Talk(bridge)) => {
            leg.tail().unwrap_or_else(|| peers(std::slice::from_ref(bridge), at))
        }
        Some(Goal::Confer(bridges)) => peers(bridges, at),
        Some(Goal::End { cause: EndCause::CallbackPromised, .. }) => Source::Beep,
        Some(Goal::End { cause: EndCause::CallFailed(result), .. }) => Source::Tone(match result {
            CallResult::Busy => Tone::Busy,
            CallResult::WrongNumber => Tone::WrongNumber,
            _ => Tone::Refused,
        }),
        Some(Goal::End { .. } | Goal::Silence) | None => Source::Silence,
    }
}

/// The parties whose relays a session at this relay can reach.
fn peers(bridges: &[Bridge], at: &Name) -> Source {
    let peers: Vec<Peer> = bridges.iter().filter_map(|bridge| peer_at(bridge, at)).collect();
    if peers.is_empty() { Source::Silence } else { Source::Peers(peers) }
}

pub(super) fn peer_at(bridge: &Bridge, at: &Name) -> Option<Peer> {
    let relay = bridge.media.relay.clone();
    let link = if relay == *at { None } else { Some(bridge.relay.as_ref()?.link.clone()) };
    Some(Peer { leg: bridge.leg, relay, link })
}
