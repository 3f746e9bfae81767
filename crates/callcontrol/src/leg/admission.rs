//! Admission of a caller: from the INVITE to a place in the queue.
//!
//! The caller gets the 200 only after the log has committed the admission (invariant D2), and 100 (Trying)
//! until then.

use tandem_cluster::{
    calls::{
        leg::{Endpoint, Transport as LegTransport},
        trunk::AdmitTrunkCall,
    },
    command::{AdmitCall, Command, LegEnd, Outcome, Rejection, Reply},
    drills::TEST_NUMBERS,
    view::Goal,
};
use tandem_routing::{
    command::Rejection as QueueRejection,
    entity::SiteState,
    name::{CallerNumber, Name},
    versions::SAFE_DEFAULTS_SINCE,
};
use tandem_sip::{
    dialog::{OkRetransmission, session_timer, session_timer::UasVerdict},
    identity,
    message::{HeaderName, Request, StatusCode},
    sdp::{
        self, Capabilities, CryptoLine, Direction, LocalMedia, Negotiated, Profile, SdpError, Srtp,
        answer, negotiate, offer,
    },
    text::SipText,
    transaction::{Flow, ServerTx, TimerConfig, Transport},
};

use super::{
    AnyLeg, Cancelled, Kind, Leg, OkSent, Ownership, SipLeg, Stage, TimerKind,
    accept::{Incoming, NewCall, ONLY_OVER_TLS},
    asks::status_of,
    dial::TrunkSide,
    encryption::Socket,
    facts::Fact,
    other_streams::lines_of,
    passing,
    record::{self, Reserved},
};
use crate::{
    CallControl,
    core::{Core, TicketUse},
    io::{NoOutcome, Note, Now, Output},
    limits::{ADMIT_WITHIN, LEGS_MAX},
    replies::{Described, SDP, described},
    test_calls,
    trunks::{TrunkState, numbers::Dialect},
};

impl CallControl {
    /// A new INVITE outside of any dialog.
    pub(crate) fn caller_invites(
        &mut self,
        now: Now,
        server_tx: ServerTx,
        request: Request,
        source: &Flow,
        to_tag: &SipText,
    ) {
        let test_number = test_calls::number_of(&self.core.settings.cluster_key, &request);
        // A test call comes by no trunk.
        let incoming = match test_number {
            Some(_) => None,
            None => self.core.incoming_trunk(source.remote.ip(), &request),
        };
        if incoming.is_none() && test_number.is_none() {
            return self.core.refuse_stranger(now, server_tx);
        }
        let kind = Kind::Caller;
        let trunk = incoming.map(TrunkSide::of_caller).unwrap_or_default();
        let trust = incoming.map_or(identity::Trust::Untrusted, TrunkState::trust);
        let dialect = self.core.dialect(incoming);
        let policy = self.core.encryption_for(incoming, source);
        let is_full = incoming.is_some_and(|state| self.is_full(state));
        if self.core.awaits_return_calls()
            && let Some(first) = self.call_to_return(now, &request, &called(&request, &dialect))
            && let Some(policy) = policy
        {
            let caller = caller(&request, trust, &dialect);
            let call = NewCall { trunk, caller, ..NewCall::new(kind, first.origin.phone.clone()) };
            let invite = Incoming { server_tx, request, source, to_tag, policy };
            return self.return_invite(now, invite, call, first);
        }

        if is_full || self.legs.len() >= LEGS_MAX {
            self.core.note_unserved(kind, &request);
            return self.core.refuse_busy(now, server_tx, "too many calls");
        }
        let core = &mut self.core;
        let takes_calls = match core.site {
            SiteState::Open | SiteState::Draining => true,
            SiteState::Closed => false,
        };
        if !core.may_admit(now) || !takes_calls {
            core.note_unserved(kind, &request);
            return core.refuse_busy(now, server_tx, "no lease, or the site is closed");
        }
        let Some(policy) = policy else {
            return core.refuse_call(now, server_tx, StatusCode::FORBIDDEN, ONLY_OVER_TLS);
        };
        let mut called = called(&request, &dialect);
        // Test callers reach only test lines, and nobody else reaches those.
        called.retain(|number| match &test_number {
            Some(proven) => number == proven,
            None => !number.as_str().starts_with(TEST_NUMBERS),
        });
        if called.is_empty() {
            return core.refuse_call(now, server_tx, StatusCode::NOT_FOUND, "no number");
        }
        let (called, otherwise) = (called.remove(0), called);
        let caller = caller(&request, trust, &dialect);
        let passed = passing::of_invite(&request, trust);
        let call = NewCall { trunk, otherwise, caller, passed, ..NewCall::new(kind, called) };
        self.accept_invite(now, Incoming { server_tx, request, source, to_tag, policy }, call);
    }
}

/// The candidates for the dialled number. Some carriers put the customer's account in the Request-URI and the
/// dialled number in another header, which is tried when the Request-URI matches no queue.
fn called(request: &Request, plan: &Dialect) -> Vec<Name> {
    let called = plan.called(request);
    let user = called.target_user.as_ref().and_then(|user| user.expose_str());
    let mut texts: Vec<String> = user.map(str::to_owned).into_iter().collect();
    for number in [&called.target, &called.party, &called.to].into_iter().flatten() {
        texts.extend([number, &plan.of_caller(number)].map(|number| number.expose().to_owned()));
    }
    // The administrator may have written the number differently from the carrier.
    for number in [&called.target, &called.party, &called.to].into_iter().flatten() {
        texts.extend(plan.spellings(&plan.of_caller(number)));
    }
    let mut names: Vec<Name> = Vec::new();
    for name in texts.iter().filter_map(|text| text.parse().ok()) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names
}

/// The caller's number, or their name if they have none, unless they withhold it.
fn caller(request: &Request, trust: identity::Trust, plan: &Dialect) -> CallerNumber {
    let caller = identity::caller(request, trust);
    match caller.presentation {
        identity::Presentation::Allowed => {}
        identity::Presentation::Restricted => return CallerNumber::default(),
    }
    let user = caller.user.as_ref().and_then(|user| user.expose_str());
    match caller.number.as_ref().map(|number| plan.of_caller(number)) {
        Some(number) => CallerNumber::new(number.expose()),
        None => user.map(CallerNumber::new).unwrap_or_default(),
    }
}

impl Core {
    /// Negotiates the session timer of a request. On failure, returns the status that was sent and the
    /// reason.
    pub(crate) fn judge_timer(
        &mut self,
        now: Now,
        server_tx: ServerTx,
        request: &Request,
        to_tag: &SipText,
    ) -> Result<Option<session_timer::SessionTimer>, (StatusCode, &'static str)> {
        let Some(policy) = self.settings.session_timer else { return Ok(None) };
        match session_timer::judge_request(request, &policy) {
            Ok(UasVerdict::Accept(timer)) => Ok(timer),
            Ok(UasVerdict::TooSmall { min_se_s }) => {
                let response = session_timer::too_small_response(request, to_tag, min_se_s);
                self.respond(now, server_tx, &response);
                Err((response.status, "its session interval is too short"))
            }
            Err(_) => {
                self.answer(now, server_tx, StatusCode::BAD_REQUEST);
                Err((StatusCode::BAD_REQUEST, "its Session-Expires or Min-SE cannot be read"))
            }
        }
    }

    /// Asks the log for a place in the queue, once the relay has a socket.
    pub(crate) fn admit(&mut self, now: Now, leg: &mut SipLeg) {
        let Stage::Allocating(mut pending) = std::mem::replace(&mut leg.stage, Stage::Over) else {
            return;
        };
        if pending.cancelled == Cancelled::Yes {
            self.pending.remove(&pending.server_tx);
            return self.forget_caller(leg);
        }
        if leg.is_local() {
            leg.stage = Stage::Admitting(pending);
            return self.welcome(now, leg);
        }
        if leg.kind == Kind::FeatureCode {
            leg.stage = Stage::Admitting(pending);
            self.welcome(now, leg);
            return self.code_answered(now, leg);
        }
        leg.sip.is_unacknowledged =
            matches!(leg.kind, Kind::Caller) && self.trunks.machine_version >= SAFE_DEFAULTS_SINCE;
        let call = leg.sip.dialog.as_ref().and_then(|dialog| {
            let mut dialog = record::dialog(leg, dialog, Reserved::now(&leg.sip, dialog));
            // The stage that it will have once the 200 is sent.
            dialog.stage = record::answered_stage(&leg.sip);
            Some(AdmitCall {
                leg: leg.id,
                called: pending.called.clone(),
                caller: pending.caller.clone(),
                ingress: self.settings.site.clone(),
                dialog,
                media: record::media(&leg.media)?,
            })
        });
        let Some(call) = call else {
            leg.stage = Stage::Allocating(pending);
            return self.refuse_admission(now, leg, StatusCode::SERVER_INTERNAL_ERROR, "no socket");
        };
        let ticket = self.ticket(TicketUse::Admission(leg.id));
        pending.asking = Some(ticket);
        let (trunk, passed) = (leg.trunk.name.clone(), pending.passed.clone());
        leg.stage = Stage::Admitting(pending);
        let second = leg.second_call(&call.dialog, &call.media);
        let is_plain = trunk.is_none() && passed.is_empty();
        let command = match second {
            Some(second) => second,
            None if is_plain => Command::AdmitCall(Box::new(call)),
            None => Command::AdmitTrunkCall(Box::new(AdmitTrunkCall { call, trunk, passed })),
        };
        self.output(Output::Propose { ticket, command, within: ADMIT_WITHIN });
    }

    /// Handles the log's decision on a caller's admission.
    pub(crate) fn admitted(
        &mut self,
        now: Now,
        leg: &mut SipLeg,
        result: Result<Outcome, NoOutcome>,
    ) {
        let Stage::Admitting(pending) = &leg.stage else { return };
        // The leg is already in the log, so the admission succeeded even if its reply was lost.
        let result = match &leg.view {
            Some(view) if view.leg.is_unanswered_caller() => {
                Ok(Ok(Reply::CallWaitsUnanswered { contact: view.leg.contact }))
            }
            Some(view) => Ok(Ok(Reply::CallAdmitted { contact: view.leg.contact })),
            None => result,
        };
        match (result, pending.cancelled) {
            // The caller cancelled during admission, which counts as abandoned.
            (Ok(Ok(_)), Cancelled::Yes) => self.leave(leg, LegEnd::PeerHungUp),
            (Ok(Err(_)) | Err(_), Cancelled::Yes) => {
                self.pending.remove(&pending.server_tx);
                self.forget_caller(leg);
            }
            // The log has already ended the call.
            (Ok(Ok(_)), Cancelled::No) if is_ended(leg) => {
                let server_tx = pending.server_tx;
                let status = StatusCode::TEMPORARILY_UNAVAILABLE;
                self.refuse_call(now, server_tx, status, "ended before it was answered");
                self.leave(leg, LegEnd::Done);
            }
            (Ok(Ok(Reply::CallAdmitted { .. })), Cancelled::No) => self.welcome(now, leg),
            (Ok(Ok(Reply::CallWaitsUnanswered { .. })), Cancelled::No) => self.let_wait(now, leg),
            (Ok(Ok(_)), Cancelled::No) => {
                let status = StatusCode::SERVER_INTERNAL_ERROR;
                self.refuse_admission(now, leg, status, "an unexpected reply of the log");
            }
            (Ok(Err(Rejection::Queue(QueueRejection::NumberMustExist(_)))), Cancelled::No)
                if !pending.otherwise.is_empty() =>
            {
                self.admit_otherwise(now, leg);
            }
            (Ok(Err(why @ Rejection::SiteMustHaveAgent)), Cancelled::No) => {
                self.note_unserved(leg.kind, &pending.request);
                self.refuse_unstaffed(now, leg, refusal(&why).1)
            }
            (Ok(Err(Rejection::Conversation(refusal))), Cancelled::No) => {
                self.refuse_admission(now, leg, status_of(&refusal), &refusal.to_string());
            }
            (Ok(Err(rejection)), Cancelled::No) => {
                let (status, why) = refusal(&rejection);
                // Log the number as the carrier writes it. It is the center's own number, not personal data.
                let asked = called(&pending.request, &self.dialect(self.trunk_state(leg)))
                    .into_iter()
                    .next();
                let why = match asked {
                    Some(asked) if status == StatusCode::NOT_FOUND => format!("{why}: {asked}"),
                    _ => why.to_owned(),
                };
                self.refuse_admission(now, leg, status, &why);
            }
            // The admission failed or its outcome is unknown, so let the carrier try elsewhere. If it did
            // commit, the leg appears in the log later and we end it then.
            (Err(_), Cancelled::No) => {
                let status = StatusCode::SERVICE_UNAVAILABLE;
                self.refuse_admission(now, leg, status, "no quorum took the call in time");
            }
        }
    }

    /// Tries the INVITE's next candidate number after one matched no queue.
    fn admit_otherwise(&mut self, now: Now, leg: &mut SipLeg) {
        if let Stage::Admitting(mut pending) = std::mem::replace(&mut leg.stage, Stage::Over) {
            pending.called = pending.otherwise.remove(0);
            leg.stage = Stage::Allocating(pending);
            self.admit(now, leg);
        }
    }

    /// Answers a queued caller and plays music.
    fn welcome(&mut self, now: Now, leg: &mut SipLeg) {
        let Stage::Admitting(pending) = std::mem::replace(&mut leg.stage, Stage::Established)
        else {
            return;
        };
        self.pending.remove(&pending.server_tx);
        if let Some(dialog) = leg.sip.dialog.as_mut() {
            dialog.confirm();
        }
        let agreed = leg.sip.agreed.clone();
        match self.ok(now, leg, pending.server_tx, &pending.request, agreed.as_ref()) {
            Some(mut ok) => {
                passing::answer_session_id(&mut ok.response.headers, &pending.request);
                self.send_ok(now, leg, ok);
                if !leg.kind.is_a_phones() {
                    self.note(Note::CallAnswered { leg: leg.id });
                }
                self.sync_media(leg);
            }
            None => {
                self.answer(now, pending.server_tx, StatusCode::SERVER_INTERNAL_ERROR);
                self.leave(leg, LegEnd::Failed);
            }
        }
    }

    /// Builds the 200 for the peer's INVITE. It carries our answer (`agreed`) if the INVITE had an offer, and
    /// our offer otherwise. `None` when no SDP can be written now.
    pub(crate) fn ok(
        &mut self,
        now: Now,
        leg: &mut SipLeg,
        server_tx: ServerTx,
        request: &Request,
        agreed: Option<&Negotiated>,
    ) -> Option<OkSent> {
        let local = self.local_media(leg, Socket::Present, agreed)?;
        let (body, offered) = match agreed {
            Some(agreed) if !request.body.is_empty() => {
                (answer(agreed, &local, &mut leg.sip.description).ok()?, None)
            }
            agreed => {
                let capabilities = self.capabilities_of(leg);
                let (body, offered) =
                    offer(&capabilities, agreed, &local, &mut leg.sip.description).ok()?;
                (body, Some(offered))
            }
        };
        let response = self.sip.response_for(server_tx, StatusCode::OK).ok()?;
        let mut response = Self::describe_us(response).with_body(SDP, body);
        leg.offer_attended_transfer(&mut response.headers);
        let contact = self.contact(leg);
        response.headers.push_address(HeaderName::Contact, &contact);
        if let Some(timer) = &leg.sip.timer {
            session_timer::accept(&mut response, request, timer);
        }
        let again = OkRetransmission::new(now.instant, &TimerConfig::default());
        Some(OkSent { server_tx, response, again, offered })
    }

    /// Sends a 200 and retransmits it until the ACK arrives.
    pub(crate) fn send_ok(&mut self, now: Now, leg: &mut SipLeg, ok: OkSent) {
        self.respond(now, ok.server_tx, &ok.response);
        self.set_timer(leg.id, TimerKind::Ok, ok.again.poll_timeout());
        leg.sip.glare.theirs_began();
        leg.sip.stated = leg.media.local.clone();
        leg.sip.ok = Some(Box::new(ok));
        leg.sip.refreshed = now.instant;
        self.start_session_timer(leg);
    }

    /// Refuses a caller whose admission is in progress.
    pub(crate) fn refuse_admission(
        &mut self,
        now: Now,
        leg: &mut AnyLeg,
        status: StatusCode,
        why: &str,
    ) {
        let Some(pending) = leg.stage.pending() else { return };
        let (server_tx, cancelled) = (pending.server_tx, pending.cancelled);
        self.pending.remove(&server_tx);
        match (cancelled, status) {
            // Answered with 487 already.
            (Cancelled::Yes, _) => {}
            (Cancelled::No, StatusCode::SERVICE_UNAVAILABLE) => {
                self.note_unserved(leg.kind, &pending.request);
                self.refuse_busy(now, server_tx, why);
            }
            (Cancelled::No, status) => self.refuse_call(now, server_tx, status, why),
        }
        self.forget_caller(leg);
    }

    /// Drops a caller who never entered the queue.
    pub(super) fn forget_caller(&mut self, leg: &mut AnyLeg) {
        leg.stage = Stage::Over;
        self.release_media(leg);
        leg.ownership = Ownership::Over;
    }

    /// Ends a caller's leg that is in the log but was never answered.
    fn leave(&mut self, leg: &mut SipLeg, how: LegEnd) {
        if let Some(pending) = leg.stage.pending() {
            self.pending.remove(&pending.server_tx);
        }
        leg.stage = Stage::Over;
        self.release_media(leg);
        self.tell(leg, Fact::Ended(how));
    }

    /// Handles a CANCEL that arrives before our answer.
    pub(crate) fn caller_cancels(&mut self, now: Now, leg: &mut SipLeg) {
        self.refuse_early(now, leg, StatusCode::REQUEST_TERMINATED, LegEnd::PeerHungUp);
        let (Stage::Allocating(pending) | Stage::Admitting(pending)) = &mut leg.stage else {
            return;
        };
        if pending.cancelled == Cancelled::No {
            pending.cancelled = Cancelled::Yes;
            let server_tx = pending.server_tx;
            self.answer(now, server_tx, StatusCode::REQUEST_TERMINATED);
        }
    }

    pub(crate) fn refuse_call(
        &mut self,
        now: Now,
        server_tx: ServerTx,
        status: StatusCode,
        why: &str,
    ) {
        self.note_refused(server_tx, status.code(), why);
        self.answer(now, server_tx, status);
    }

    pub(super) fn note_refused(&mut self, server_tx: ServerTx, status: u16, why: &str) {
        let from = self.sip.source_of(server_tx);
        self.note(Note::CallRefused { status, why: why.to_owned(), from });
    }

    /// Counts an INVITE that gets 503, if it is a real caller's.
    pub(crate) fn note_unserved(&mut self, kind: Kind, invite: &Request) {
        let is_test = test_calls::number_of(&self.settings.cluster_key, invite).is_some();
        if !kind.is_a_phones() && !is_test {
            self.note(Note::CallerUnserved);
        }
    }

    pub(crate) fn refuse_busy(&mut self, now: Now, server_tx: ServerTx, why: &str) {
        self.note_refused(server_tx, 503, why);
        self.answer_unavailable(now, server_tx);
    }
}

fn is_ended(leg: &Leg) -> bool {
    leg.view.as_ref().is_some_and(|view| matches!(view.goal, Goal::End { .. }))
}

/// Negotiates a request's SDP offer. `None` means that it has no offer, so we offer in the 200.
pub(crate) fn read_offer(
    request: &Request,
    capabilities: &Capabilities,
) -> Result<Option<Negotiated>, (StatusCode, String)> {
    match described(&request.headers, &request.body) {
        Described::Nothing => Ok(None),
        Described::Session(offer) => negotiate(&offer, capabilities, Direction::SendRecv)
            .map(Some)
            .map_err(|error| (StatusCode::NOT_ACCEPTABLE_HERE, error.to_string())),
        Described::Foreign => {
            Err((StatusCode::UNSUPPORTED_MEDIA_TYPE, "a body that is no SDP".into()))
        }
        // The error's text quotes the SDP.
        Described::Unreadable(error) => {
            let status = match error {
                SdpError::NoStream => StatusCode::NOT_ACCEPTABLE_HERE,
                SdpError::TooLong { .. } | SdpError::TooMany { .. } => {
                    StatusCode::REQUEST_ENTITY_TOO_LARGE
                }
                SdpError::BadLine { .. } | SdpError::Grammar(_) => StatusCode::BAD_REQUEST,
            };
            Err((status, "the session description cannot be used".into()))
        }
    }
}

impl Core {
    /// What a leg's offers and answers may say.
    pub(crate) fn capabilities_of(&self, leg: &SipLeg) -> Capabilities {
        // A leg that must be encrypted is never moved to a transport in clear. If it were, it would agree on nothing.
        let srtp = leg.srtp_over(leg.sip.transport).unwrap_or(Srtp::Required(Profile::Other));
        let mut codecs = self.capabilities.codecs.clone();
        // With the leg's own codec first, no transcoding is needed.
        let first = sdp::Codec::new(record::codec_name(leg.media.codec), 8_000);
        codecs.sort_by_key(|known| !known.codec.is_same(&first));
        Capabilities { codecs, srtp, ..self.capabilities.clone() }
    }

    /// Our end of the audio, as our SDP states it.
    pub(crate) fn local_media(
        &mut self,
        leg: &mut SipLeg,
        at: Socket,
        agreed: Option<&Negotiated>,
    ) -> Option<LocalMedia> {
        let wanted = leg.srtp_over(leg.sip.transport)?;
        let local =
            if at == Socket::Next { leg.media.next_local() } else { leg.media.local.as_ref() };
        let media =
            media_at(&local?.clone(), leg.crypto_lines(at, agreed, wanted, &mut self.prng))?;
        Some(LocalMedia { other_streams: lines_of(&leg.sip.refused_streams), ..media })
    }
}

/// A description of our socket.
pub(crate) fn media_at(local: &Endpoint, crypto: Vec<CryptoLine>) -> Option<LocalMedia> {
    let (address, port) = (local.address.parse().ok()?, local.port);
    let (direction, other_streams) = (Direction::SendRecv, Default::default());
    Some(LocalMedia { address, port, rtcp_port: None, crypto, direction, other_streams })
}

pub(crate) fn leg_transport(transport: Transport) -> LegTransport {
    match transport {
        Transport::Udp => LegTransport::Udp,
        Transport::Tcp => LegTransport::Tcp,
        Transport::Tls => LegTransport::Tls,
    }
}

pub(crate) fn sip_transport(transport: LegTransport) -> Transport {
    match transport {
        LegTransport::Udp => Transport::Udp,
        LegTransport::Tcp => Transport::Tcp,
        // Nothing is sent to a browser by SIP. If it were, it would not go in clear.
        LegTransport::Tls | LegTransport::Line => Transport::Tls,
    }
}

/// The SIP status and the reason for a rejected call. The rejection's own text is not used, because it
/// contains the dialled number.
fn refusal(rejection: &Rejection) -> (StatusCode, &'static str) {
    match rejection {
        Rejection::Queue(QueueRejection::NumberMustExist(_)) => {
            (StatusCode::NOT_FOUND, "the number leads to no queue")
        }
        // Not 503, because the queue is full at every site.
        Rejection::Queue(QueueRejection::QueueMustHaveRoom(..)) => {
            (StatusCode::BUSY_HERE, "the queue is full")
        }
        Rejection::Queue(QueueRejection::QueueMustTakeCallers(_)) => {
            (StatusCode::TEMPORARILY_UNAVAILABLE, "the queue takes no callers now")
        }
        Rejection::Queue(QueueRejection::QueueMustBeOpen(_)) => {
            (StatusCode::TEMPORARILY_UNAVAILABLE, "the queue is closed by its opening hours")
        }
        // RFC 3261, 21.6.2: the callee does not wish to take it, and no other place would.
        Rejection::Queue(QueueRejection::CallerMustBeWelcome(_)) => {
            (StatusCode::DECLINE, "a list of the number refuses the caller")
        }
        Rejection::Queue(QueueRejection::QuotaMustHaveRoom(..)) => {
            (StatusCode::BUSY_HERE, "the tenant has as many contacts as it may")
        }
        Rejection::Queue(QueueRejection::SiteMustBeOpen(_)) => {
            (StatusCode::SERVICE_UNAVAILABLE, "the site is closed")
        }
        Rejection::Queue(QueueRejection::LimitReached { .. }) | Rejection::LimitReached { .. } => {
            (StatusCode::SERVICE_UNAVAILABLE, "a limit of the cluster is reached")
        }
        Rejection::CallMustBeRecordable(_) => (
            StatusCode::SERVICE_UNAVAILABLE,
            "the queue requires a recording, which cannot be stored",
        ),
        Rejection::SiteMustHaveAgent => (
            StatusCode::SERVICE_UNAVAILABLE,
            "the site serves alone, and has no agent for the call",
        ),
        Rejection::TrunkMustHaveRoom(_) => {
            (StatusCode::SERVICE_UNAVAILABLE, "the trunk has as many calls as it may")
        }
        Rejection::Fenced { .. } => {
            (StatusCode::SERVICE_UNAVAILABLE, "the life of this node ended")
        }
        Rejection::Malformed(_) => (StatusCode::BAD_REQUEST, "the dialog is over the limits"),
        _ => (StatusCode::SERVER_INTERNAL_ERROR, "the log refuses the call"),
    }
}
