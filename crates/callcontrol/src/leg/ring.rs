//! Rings an agent's phone: from the offer in the log to an answered dialog. A callback reaches the caller the
//! same way, through a trunk.
//!
//! We acknowledge the answer and play a beep while the accept is committed (one or two round trips).
//! The audio is bridged once the log accepts the answer (invariant R4).
//!
//! The ACK waits until the log has the phone's tag, which it usually has from the 180. If this node dies, a phone with
//! an ACK stays in its call until another node sends a BYE with that tag. A phone without one hangs up by itself.

use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};

use bytes::Bytes;
use tandem_cluster::{
    calls::{
        binding::PhoneTarget,
        leg::{Invitation, LegRole, Transport as LegTransport},
    },
    command::LegEnd,
    view::{Goal, LegView, Ring},
};
use tandem_routing::command::DeclineCause;
use tandem_sip::{
    dialog::{CseqBlock, Dialog, Security, TwoXx, session_timer},
    message::{
        CallId, HeaderName, Host, Method, NameAddr, Request, Response, StatusCode, Uri, Via,
    },
    sdp::{
        Capabilities, Direction, LocalDescription, OfferedMedia, SdpVersionBlock, accept_answer,
        offer, without_keys,
    },
    text::SipText,
    transaction::{CancelOutcome, Hop},
};

use super::{
    AnyLeg, CancelledFor, Ending, Heard, HeldAck, Invite, Kind, Leg, MediaSide, Reach, SipLeg,
    SipSide, Stage, TimerKind,
    admission::{media_at, sip_transport},
    delivery::is_refusal_by_trunk,
    encryption::Socket,
    facts::Fact,
    passing, record,
    reinvite::take_peer,
};
use crate::{
    core::{Core, Orphan},
    derive::{self, Purpose},
    io::{Note, Now},
    limits::PHONE_REACTS_WITHIN,
    replies::{Described, SDP, address_of, described, for_trunk, uri_of},
};

/// The status by which a person says that they want no such calls (RFC 8197).
pub(super) const UNWANTED: u16 = 607;
/// The status by which a filter in the network rejects a call, and says that further ones will likely fail (RFC 8688).
const REJECTED: u16 = 608;

/// The CSeq of the INVITE that begins a dialog.
pub(crate) const INVITE_CSEQ: u32 = 1;

impl Core {
    /// Starts a leg that the log has just created for an offer.
    pub(crate) fn ring_leg(&mut self, now: Now, view: LegView, ring: &Ring) -> Box<AnyLeg> {
        if let Some(line) = ring.invitation.target.line() {
            return Box::new(self.ring_browser(now, view, ring, line));
        }
        let (peer, transport) = phone_address(&ring.invitation.target, self.settings.udp);
        let origin = self.sdp_origin();
        let description = LocalDescription::new(origin, SdpVersionBlock::first());
        let (kind, reach) = match view.leg.role {
            LegRole::Agent { .. } | LegRole::SecondCall { .. } | LegRole::Supervisor { .. } => {
                (Kind::Agent(ring.offer), Reach::BySource)
            }
            LegRole::Caller if view.sip.is_internal => (Kind::Agent(ring.offer), Reach::BySource),
            LegRole::Caller | LegRole::Outside => (Kind::ToTrunk(ring.offer), Reach::ByContact),
        };
        let mut sip = SipSide::new(now, transport, peer, reach, description);
        sip.timer_policy = self.settings.session_timer;
        let codec = ring.codec.unwrap_or(tandem_cluster::calls::leg::Codec::Pcmu);
        let (id, epoch) = (view.leg.id, view.leg.epoch);
        let media = MediaSide::new(self.relay_for_new_leg(now), codec, now, epoch, &mut self.prng);
        self.set_timer(id, TimerKind::Ring, now.instant + Duration::from_millis(ring.ring.0));
        let owner = self.owner_of(id);
        let leg = Leg::new(id, epoch, owner, kind, media);
        let common = Leg { stage: Stage::Preparing, view: Some(view), ..leg };
        Box::new(SipLeg { common, sip })
    }

    /// Sends the INVITE once the relay has a socket.
    pub(crate) fn invite(&mut self, now: Now, leg: &mut SipLeg) {
        let Some(Goal::Ring(ring)) = leg.view.as_ref().map(|view| view.goal.clone()) else {
            // The offer was withdrawn while we waited for the relay.
            return self.reconcile(now, leg);
        };
        if !self.may_invite(now, leg) {
            return;
        }
        let dial_before = leg.view.as_ref().and_then(|view| view.sip.dial_before);
        // Without a lease the INVITE would be held back, and could leave when the lead's hours are over.
        if dial_before.is_some_and(|before| now.wall.0 > before.0 / 1_000 || !self.may_act(now)) {
            return self.cannot_ring(leg);
        }
        let of_trunk = self.trunk_state(leg).map(|line| line.trunk.encryption);
        if let Some(policy) = of_trunk.or_else(|| leg.view.as_ref()?.sip.encryption) {
            leg.media.encryption.policy = policy;
        }
        if leg.srtp_over(leg.sip.transport).is_none() {
            // It has registered in clear before that was forbidden.
            return self.phone_failed(leg, None);
        }
        let Some((body, offered)) = self.first_offer(leg) else { return self.cannot_ring(leg) };
        let mut request = self.invite_skeleton(leg, &ring.invitation).with_body(SDP, body);
        let contact =
            self.contact_towards(leg.id, sip_transport(leg.sip.transport), Some(&request.uri));
        request.headers.push_address(HeaderName::Contact, &contact);
        request
            .headers
            .push(HeaderName::Allow, tandem_sip::message::allow_value(&crate::replies::METHODS));
        if let Some(policy) = &leg.sip.timer_policy {
            session_timer::offer(&mut request.headers, policy, None);
        }
        self.describe_call(leg, &mut request);
        let whole = request.clone();
        fit_to_transport(&mut request, leg, leg.sip.transport);
        let hop = hop_of(self, leg);
        match self.sip.send_request(now.instant, request.clone(), &hop, leg.owner) {
            Ok(client_tx) => {
                leg.trunk.delivery.note_invite();
                self.expect_reaction(now, leg);
                self.watch_trunk(now, leg);
                // The time that earlier addresses have taken was no ring.
                if leg.shortest_ring().is_some() {
                    self.set_timer(
                        leg.id,
                        TimerKind::Ring,
                        now.instant + Duration::from_millis(ring.ring.0),
                    );
                }
                leg.sip.stated = leg.media.local.clone();
                let (others, spare_flows) = self.invite_others(now, leg, &whole);
                leg.stage = Stage::Inviting(Box::new(Invite {
                    client_tx,
                    request,
                    offered,
                    sent: now.instant,
                    rang: None,
                    heard: Heard::Nothing,
                    cancel: None,
                    others,
                    spare_flows,
                    refused: None,
                }));
            }
            Err(error) => {
                self.unexpected(leg.id, error);
                self.cannot_ring(leg);
            }
        }
    }

    /// One offer for all phones of an agent. It has keys if any of them is reached over TLS.
    fn first_offer(&mut self, leg: &mut SipLeg) -> Option<(Bytes, OfferedMedia)> {
        let others = leg.view.iter().flat_map(|view| &view.other_phones);
        let safest = others.map(|phone| phone.transport).fold(leg.sip.transport, Ord::max);
        let srtp = leg.srtp_over(safest)?;
        let crypto = leg.crypto_lines(Socket::Present, None, srtp, &mut self.prng);
        let local = media_at(leg.media.local.as_ref()?, crypto)?;
        let capabilities = Capabilities { srtp, ..self.capabilities_of(leg) };
        offer(&capabilities, None, &local, &mut leg.sip.description).ok()
    }

    /// The INVITE without body and Contact: every node makes the same one from the leg's row.
    pub(crate) fn invite_skeleton(&self, leg: &SipLeg, invitation: &Invitation) -> Request {
        let invite = self.invite_to(leg, invitation, &invitation.target, leg.sip.transport);
        self.address_to_trunk(leg, invite)
    }

    /// Builds the INVITE, which is the same for every phone of the agent.
    pub(crate) fn invite_to(
        &self,
        leg: &Leg,
        invitation: &Invitation,
        phone: &PhoneTarget,
        transport: LegTransport,
    ) -> Request {
        let token = |purpose| derive::token(&self.settings.cluster_key, leg.id, purpose);
        let realm = &self.settings.realm;
        // A later CANCEL may name another wait, or none. Display names are not compared (RFC 3261 section 20.20).
        let shown = leg.view.as_ref().and_then(|view| view.sip.shown.as_ref());
        let mut from = self.address_of_caller(invitation.caller.expose(), shown);
        from.set_tag(text(&token(Purpose::Tag)));
        let agent = uri_of(invitation.agent.as_str(), realm);
        let target = Uri::parse(&phone.contact_uri).unwrap_or_else(|_| agent.clone());
        let to = NameAddr::from_uri(if is_callers(leg) { target.clone() } else { agent });
        let call_id = CallId::parse(&text(&self.call_id_of(leg.id)))
            .unwrap_or_else(|_| unreachable_call_id());
        let mut request = Request::new(Method::Invite, target, from, to, call_id, INVITE_CSEQ);
        let inviter = leg.view.as_ref().and_then(|view| {
            let secure = view.inviter_tls.as_ref().filter(|_| transport == LegTransport::Tls);
            secure.or(view.inviter.as_ref())
        });
        let at = inviter.and_then(record::socket).unwrap_or(self.settings.udp);
        let branch = if phone.contact_uri == invitation.target.contact_uri {
            token(Purpose::Branch)
        } else {
            derive::other_branch(&self.settings.cluster_key, leg.id, &phone.contact_uri)
        };
        let branch = format!("z9hG4bK{branch}");
        let mut via = Via::new(
            sip_transport(transport).via_name(),
            Host::from_address(at.ip()),
            Some(at.port()),
            text(&branch),
        );
        // After a takeover the CANCEL comes from another address than this Via names, so responses must go to
        // its source.
        via.params.set(SipText::from_static("rport"), None);
        request.vias.push(via);
        request.headers.push(HeaderName::Supported, SipText::from_static("timer"));
        request
    }

    /// A response to our INVITE.
    pub(crate) fn phone_responds(&mut self, now: Now, leg: &mut SipLeg, response: &Response) {
        let status = response.status;
        if status.is_provisional() {
            self.phone_rings(now, leg, response);
            self.take_progress(now, leg, response);
        } else if status.is_success() {
            self.phone_answers(now, leg, response);
        } else {
            self.phone_declines(now, leg, Some(status));
        }
    }

    fn phone_rings(&mut self, now: Now, leg: &mut SipLeg, response: &Response) {
        let (Stage::Inviting(invite) | Stage::Ending(Ending::Cancelling(invite))) = &mut leg.stage
        else {
            return;
        };
        invite.heard = Heard::Something;
        let first = invite.rang.is_none() && response.to_tag().is_some();
        if !first || response.status == StatusCode::TRYING {
            return;
        }
        let cseqs = cseqs_after(invite.request.cseq.number);
        if let Ok(early) = Dialog::uac(&invite.request, response, cseqs, Security::Plain) {
            invite.rang = Some(early);
            let sent = invite.sent;
            if matches!(leg.stage, Stage::Inviting(_)) {
                self.keep_shortest_ring(now, leg, sent);
                self.tell(leg, Fact::Ringing);
            }
        }
    }

    /// A network can take many seconds before a lead's phone rings, and those are no ring.
    fn keep_shortest_ring(&mut self, now: Now, leg: &Leg, sent: Instant) {
        if let Some(shortest) = leg.shortest_ring()
            && let Some(Goal::Ring(ring)) = leg.view.as_ref().map(|view| &view.goal)
        {
            let due = sent + Duration::from_millis(ring.ring.0);
            self.set_timer(leg.id, TimerKind::Ring, due.max(now.instant + shortest));
        }
    }

    /// Handles a 2xx to our first INVITE.
    pub(crate) fn phone_answers(&mut self, now: Now, leg: &mut SipLeg, response: &Response) {
        if leg.sip.held_ack.as_ref().is_some_and(|held| held.answer.to_tag() == response.to_tag()) {
            return;
        }
        let hop = hop_of(self, leg);
        match leg.sip.acks.on_2xx(response) {
            TwoXx::New => {}
            TwoXx::Repeated(ack) => {
                self.sip.repeat_ack(ack, &hop);
                return;
            }
            TwoXx::Ignored => return,
        }
        match std::mem::replace(&mut leg.stage, Stage::Over) {
            Stage::Inviting(invite) => self.phone_answered(now, leg, *invite, response),
            Stage::Ending(Ending::Cancelling(invite)) => {
                self.phone_answered(now, leg, *invite, response);
            }
            // Another phone of a fork: ended at once.
            other => {
                leg.stage = other;
                self.end_fork(now, leg, response);
            }
        }
    }

    /// The first phone that answers our INVITE.
    fn phone_answered(
        &mut self,
        now: Now,
        leg: &mut SipLeg,
        mut invite: Invite,
        response: &Response,
    ) {
        self.clear_timer(leg.id, TimerKind::Ring);
        self.cancel_others(now, &mut invite, CancelledFor::Elsewhere);
        leg.sip.invited = Some(invite.client_tx);
        let cseqs = cseqs_after(leg.trunk.provisionals.cseq_used());
        let made = Dialog::uac(&invite.request, response, cseqs, Security::Plain);
        let Ok(dialog) = made else {
            // Without a Contact we cannot send it anything. It ends the call itself when no ACK arrives (RFC
            // 3261 section 13.3.1.4).
            return self.phone_failed(leg, Some(response.status));
        };
        let is_tag_reported = invite.cancel.is_none()
            && invite.rang.as_ref().is_some_and(|early| early.id() == dialog.id());
        let ack = dialog.ack(invite.request.cseq.number, &invite.request.headers, None);
        self.dialogs.insert(dialog.id().clone(), leg.id);
        leg.sip.dialog = Some(dialog);
        // A carrier's proxy may have passed the INVITE on and stay out of the call (RFC 3261 section 16.6).
        take_peer(leg);
        leg.sip.held_ack = Some(Box::new(HeldAck { answer: response.clone(), ack }));
        leg.sip.timer = session_timer::judge_response(response).ok().flatten();
        leg.sip.refreshed = now.instant;
        self.start_session_timer(leg);
        self.limit_length(now, leg);
        if !self.take_answer(now, leg, &invite.offered, response) || leg.has_answered_mute() {
            self.note(Note::PhoneFailed { leg: leg.id, status: Some(response.status.code()) });
            self.say_bye(now, leg, &[]);
            return self.tell(leg, Fact::Failed(DeclineCause::DeviceFailed));
        }
        if matches!(invite.cancel, Some(CancelledFor::Ended | CancelledFor::Elsewhere)) {
            return self.say_bye(now, leg, &[]);
        }
        // This includes an answer that crossed our CANCEL after the ring time. The log decides whether it
        // counts.
        leg.stage = Stage::Established;
        if !is_tag_reported {
            self.tell(leg, Fact::Ringing);
        }
        self.ack_if_tag_is_logged(leg);
        if let Some(LegRole::Agent { agent, .. }) = leg.view.as_ref().map(|view| view.leg.role) {
            self.phone_checks.forget(agent);
        }
        self.sync_media(leg);
        let ring_ms = (now.instant - invite.sent).as_millis();
        let ring_ms = u64::try_from(ring_ms).unwrap_or(u64::MAX);
        self.pass_answer(leg, &response.headers);
        self.tell(leg, Fact::Answered { ring_ms });
    }

    pub(crate) fn ack_if_tag_is_logged(&mut self, leg: &mut SipLeg) {
        if !leg.unheard().any(|fact| fact == Fact::Ringing) {
            self.send_held_ack(leg);
        }
    }

    pub(crate) fn send_held_ack(&mut self, leg: &mut SipLeg) {
        let Some(mut held) = leg.sip.held_ack.take() else { return };
        self.sip.send_ack(&mut held.ack, &hop_of(self, leg));
        leg.sip.acks.keep(&held.answer, &held.ack);
    }

    /// Reads the phone's SDP answer; false when it is missing or unusable.
    pub(crate) fn take_answer(
        &mut self,
        now: Now,
        leg: &mut SipLeg,
        offered: &OfferedMedia,
        response: &Response,
    ) -> bool {
        let early = leg.trunk.provisionals.session_of(response);
        let agreed = match described(&response.headers, &response.body) {
            // A provisional response may have brought the answer (RFC 3262 section 5).
            _ if early.is_some() => early,
            Described::Session(answer) => {
                accept_answer(offered, &answer, &self.capabilities_of(leg)).ok()
            }
            // Some carriers change the tag between their 183 and their 200.
            Described::Nothing => leg.sip.agreed.clone(),
            Described::Foreign | Described::Unreadable(_) => None,
        };
        // Early audio of another fork may have been encrypted.
        let is_encrypted = leg.media.encryption.protection().is_some();
        let Some(agreed) = agreed.filter(|it| it.remote_crypto.is_some() || !is_encrypted) else {
            return false;
        };
        leg.agree(now, agreed, &mut self.prng);
        true
    }

    /// The phone did not take the call, or did not answer at all (`None`).
    pub(crate) fn phone_declines(
        &mut self,
        now: Now,
        leg: &mut SipLeg,
        status: Option<StatusCode>,
    ) {
        if self.goes_on_ringing(leg, status) {
            return;
        }
        let (mut invite, ended) = match std::mem::replace(&mut leg.stage, Stage::Over) {
            Stage::Inviting(invite) => (invite, false),
            Stage::Ending(Ending::Cancelling(invite)) => {
                let ended =
                    matches!(invite.cancel, Some(CancelledFor::Ended | CancelledFor::Elsewhere));
                (invite, ended)
            }
            other => {
                leg.stage = other;
                return;
            }
        };
        self.cancel_others(now, &mut invite, CancelledFor::Elsewhere);
        self.clear_timer(leg.id, TimerKind::Ring);
        self.release_media(leg);
        if ended {
            return self.tell(leg, Fact::Ended(LegEnd::Done));
        }
        let status = invite.refused.or(status).map(StatusCode::code);
        if status == Some(UNWANTED) && leg.view.as_ref().is_some_and(|view| view.sip.may_opt_out) {
            return self.tell(leg, Fact::Unwanted);
        }
        if leg.is_local() && matches!(status, Some(488 | 606)) {
            self.offer_otherwise(leg.id);
        }
        // Telephone networks say 408 and 480 when nobody has answered (RFC 3398 section 8.2.6.1).
        let is_placed = !leg.is_internal()
            && leg
                .view
                .as_ref()
                .is_some_and(|view| view.sip.is_placed || view.sip.shortest_ring.is_some());
        if is_placed
            && invite.cancel.is_none()
            && matches!(status, Some(404 | 410 | 484 | 485 | 604))
        {
            return self.tell(leg, Fact::WrongNumber);
        }
        let cause = match (invite.cancel, status) {
            (None, Some(408 | 480)) if is_placed => DeclineCause::NotAnswered,
            (Some(_), _) => DeclineCause::NotAnswered,
            // The phone's own ring timeout expired, or our timer C did (RFC 3261).
            (None, Some(487)) => DeclineCause::NotAnswered,
            (None, Some(486 | 600)) => DeclineCause::Busy,
            (None, Some(480 | 603)) => DeclineCause::Refused,
            (None, Some(status)) if is_refusal_by_trunk(status) => {
                leg.cause_of_fault(DeclineCause::DeviceFailed)
            }
            (None, _) => DeclineCause::DeviceFailed,
        };
        self.note(Note::PhoneFailed { leg: leg.id, status });
        // The log knows of blocked calls since the machine version in which it takes opt-outs.
        let is_blocked =
            status == Some(REJECTED) && leg.view.as_ref().is_some_and(|view| view.sip.may_opt_out);
        self.tell(leg, if is_blocked { Fact::Blocked } else { Fact::Failed(cause) });
    }

    /// The phone cannot be used.
    pub(crate) fn phone_failed(&mut self, leg: &mut SipLeg, status: Option<StatusCode>) {
        self.clear_timer(leg.id, TimerKind::Ring);
        self.note(Note::PhoneFailed { leg: leg.id, status: status.map(StatusCode::code) });
        leg.stage = Stage::Over;
        self.release_media(leg);
        let cause = leg.cause_of_fault(DeclineCause::DeviceFailed);
        self.tell(leg, Fact::Failed(cause));
    }

    /// This node cannot make the phone ring, which is no fault of the phone or its agent.
    pub(crate) fn cannot_ring(&mut self, leg: &mut AnyLeg) {
        self.clear_timer(leg.id, TimerKind::Ring);
        self.note(Note::PhoneNotRung { leg: leg.id });
        leg.stage = Stage::Over;
        self.release_media(leg);
        let cause = leg.cause_of_fault(DeclineCause::NodeFailed);
        self.tell(leg, Fact::Failed(cause));
    }

    /// A call to a lead waits for a slow carrier, which would otherwise ring them for a moment before our CANCEL.
    pub(crate) fn expect_reaction(&mut self, now: Now, leg: &Leg) {
        if leg.shortest_ring().is_none() {
            self.set_timer(leg.id, TimerKind::Unheard, now.instant + PHONE_REACTS_WITHIN);
        }
    }

    /// Gives up on a phone that has not responded at all. A reachable phone responds at once. The agents of a
    /// lost city are the longest idle, so one caller could otherwise wait out each of their phones.
    pub(crate) fn give_up_unheard(&mut self, now: Now, leg: &mut SipLeg) {
        if self.leaves_silent_trunk(now, leg) {
            return;
        }
        let unheard = Self::unheard_contacts(leg);
        self.give_up_unheard_others(now, leg);
        unheard.iter().for_each(|dead| self.ring_spare_flow(now, leg, dead));
        if matches!(&leg.stage, Stage::Inviting(invite) if invite.heard == Heard::Nothing) {
            self.orphan_invite(now, leg);
            if self.goes_on_ringing(leg, None) {
                return;
            }
            // Another phone of the agent may have given a more specific refusal.
            match &leg.stage {
                Stage::Inviting(invite) if invite.refused.is_some() => {
                    self.phone_declines(now, leg, None);
                }
                _ => self.phone_failed(leg, Some(StatusCode::REQUEST_TIMEOUT)),
            }
        }
    }

    /// The queue's ring time is over.
    pub(crate) fn rang_long_enough(&mut self, now: Now, leg: &mut SipLeg) {
        self.give_up_unheard(now, leg);
        match &leg.stage {
            // Some emergency services talk without ever answering.
            Stage::Inviting(_)
                if leg.calls_for_help() && leg.media.audio == super::AudioState::Receiving =>
            {
                self.set_timer(
                    leg.id,
                    TimerKind::Ring,
                    now.instant + crate::limits::EMERGENCY_RING,
                );
            }
            Stage::Inviting(_) => self.cancel_invite(now, leg, CancelledFor::NotAnswered),
            // Our relay was unavailable the whole time.
            Stage::Preparing => self.cannot_ring(leg),
            _ => {}
        }
    }

    /// Cancels the INVITE of a ringing phone; its final response ends it.
    pub(crate) fn cancel_invite(&mut self, now: Now, leg: &mut SipLeg, why: CancelledFor) {
        let Stage::Inviting(mut invite) = std::mem::replace(&mut leg.stage, Stage::Over) else {
            return;
        };
        invite.cancel = Some(why);
        self.cancel_others(now, &mut invite, why);
        let cancelled = self.sip.cancel(now.instant, invite.client_tx, &[why.reason()]);
        let gone = matches!(cancelled, Err(_) | Ok(CancelOutcome::TooLate));
        leg.stage = Stage::Ending(Ending::Cancelling(invite));
        if gone {
            // Its final response has been seen: nothing more will come.
            self.phone_declines(now, leg, None);
        }
    }

    /// Abandons the INVITE of a phone that never responded. If the phone rings later, we cancel; if it
    /// answers, we hang up.
    pub(crate) fn orphan_invite(&mut self, now: Now, leg: &mut SipLeg) {
        self.orphan_invite_until(now.instant, leg);
        self.cancel_orphans(now);
    }

    /// The same, but the INVITE is cancelled only at this time.
    pub(super) fn orphan_invite_until(&mut self, until: Instant, leg: &SipLeg) {
        let Stage::Inviting(invite) = &leg.stage else { return };
        let orphan = Orphan { invite: invite.request.clone(), hop: hop_of(self, leg) };
        self.orphans.insert(invite.client_tx, orphan);
        self.orphans_to_cancel.set(invite.client_tx, until);
    }

    pub(crate) fn cancel_orphans(&mut self, now: Now) {
        while let Some(client_tx) = self.orphans_to_cancel.pop(now.instant) {
            // One that has ended by itself needs no CANCEL.
            self.sip.cancel(now.instant, client_tx, &[CancelledFor::NotAnswered.reason()]).ok();
        }
    }
}

/// Takes out of an INVITE what must not, or cannot, travel this way.
pub(super) fn fit_to_transport(invite: &mut Request, leg: &Leg, transport: LegTransport) {
    if !leg.may_send_keys_over(transport) {
        invite.body = without_keys(&invite.body);
    }
    passing::fit_into_datagram(invite, transport);
}

/// True for a leg that we began through a trunk.
fn is_callers(leg: &Leg) -> bool {
    leg.view.as_ref().is_some_and(|view| {
        matches!(view.leg.role, LegRole::Caller | LegRole::Outside) && !view.sip.is_internal
    })
}

/// The CSeq block of a dialog that our INVITE begins. The INVITE and its PRACKs have used the first numbers.
pub(crate) fn cseqs_after(used: u32) -> CseqBlock {
    let mut cseqs = CseqBlock::first();
    while cseqs.take().is_ok_and(|number| number < used) {}
    cseqs
}

/// True when two Contacts belong to one phone. The port is ignored, because it changes with the connection.
pub(crate) fn is_same_phone(one: &str, other: &str) -> bool {
    let phone = |contact| match Uri::parse(contact) {
        Ok(Uri::Sip(uri)) => Some((uri.user_decoded(), uri.host)),
        _ => None,
    };
    one == other || phone(one).is_some_and(|one| Some(one) == phone(other))
}

/// Where a phone is reached.
pub(crate) fn phone_address(
    phone: &PhoneTarget,
    fallback: SocketAddr,
) -> (SocketAddr, LegTransport) {
    let source: Option<SocketAddr> = phone.source.parse().ok();
    let contact = Uri::parse(&phone.contact_uri).ok().and_then(|uri| address_of(&uri));
    let at = match source {
        Some(source) => listens_at(phone.transport, contact, source),
        None => contact.unwrap_or(fallback),
    };
    (at, phone.transport)
}

/// Where a peer listens whose datagrams come from `source`. Normally that is the port that it names, which
/// may differ from its source port. Behind a NAT it is the source, because the phone does not know its public
/// address.
pub(crate) fn listens_at(
    transport: LegTransport,
    named: Option<SocketAddr>,
    source: SocketAddr,
) -> SocketAddr {
    let is_itself = |named: &SocketAddr| named.ip().to_canonical() == source.ip().to_canonical();
    match transport {
        LegTransport::Udp => named.filter(is_itself).unwrap_or(source),
        LegTransport::Tcp | LegTransport::Tls | LegTransport::Line => source,
    }
}

fn text(token: &str) -> SipText {
    // Hexadecimal digits, our realm and literals: never a line break.
    SipText::copy_of(token).unwrap_or_default()
}

fn unreachable_call_id() -> CallId {
    match CallId::parse(&SipText::from_static("invalid-realm")) {
        Ok(call_id) => call_id,
        Err(_) => unreachable!("a literal word is a Call-ID"),
    }
}

/// The route to a leg's phone.
pub(crate) fn hop_of(core: &Core, leg: &SipLeg) -> Hop {
    let hop = core.hop(sip_transport(leg.sip.transport), leg.sip.peer, leg.sip.connection);
    let hop = Hop { passes_gate: leg.is_local(), ..for_trunk(hop, leg.trunk_name()) };
    if leg.sip.transport == LegTransport::Udp {
        return hop;
    }
    let invited = leg.view.as_ref().and_then(|view| view.leg.invitation.as_ref());
    if let (Kind::Caller, None, Some(dialog)) = (&leg.kind, invited, &leg.sip.dialog) {
        // Where a carrier names itself by a host name or a private address, we know only the port that it has called from.
        let named = dialog.next_hop().as_sip().and_then(|uri| uri.port);
        let port = named.unwrap_or(sip_transport(leg.sip.transport).default_port());
        return Hop { reconnect: Some(SocketAddr::new(leg.sip.peer.ip(), port)), ..hop };
    }
    // A connection dies with its node, and many phones do not reconnect by themselves. They still listen at
    // their registered Contact, unless a NAT is in the way. The dialog's Contact may name the dead
    // connection's port.
    let registered = leg.sip.other_contact.as_ref().or(invited.map(|it| &it.target.contact_uri));
    let newest = leg.view.as_ref().and_then(|view| view.home.as_ref()?.phone.as_ref());
    let contact = match registered.or(newest.map(|phone| &phone.contact_uri)) {
        Some(uri) => Uri::parse(uri).ok(),
        // The phone has dialled this call, and its registration has ended with its node.
        None if leg.kind.is_a_phones() => leg.sip.dialog.as_ref().map(|it| it.next_hop().clone()),
        None => None,
    };
    let Some(contact) = contact else { return hop };
    let is_itself = |at: &SocketAddr| at.ip().to_canonical() == leg.sip.peer.ip().to_canonical();
    let hop = Hop { reconnect: address_of(&contact).filter(is_itself), ..hop };
    if leg.kind.is_a_phones() { core.speakers.only_to(&contact, hop) } else { hop }
}

impl Leg {
    pub(super) fn shortest_ring(&self) -> Option<Duration> {
        Some(Duration::from_millis(self.view.as_ref()?.sip.shortest_ring?.0))
    }
}

impl SipLeg {
    /// A phone that answers by itself may keep its microphone off (RFC 5373 section 7.4). A lead would then hear silence,
    /// in a call that does not count as abandoned.
    fn has_answered_mute(&self) -> bool {
        let ours = self.sip.agreed.as_ref().map(|agreed| agreed.direction);
        self.view.as_ref().is_some_and(|view| view.sip.asks_to_answer)
            && matches!(ours, Some(Direction::SendOnly | Direction::Inactive))
    }
}
