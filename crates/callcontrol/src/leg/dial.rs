//! Calls out through a configured trunk: address by address and trunk by trunk, with credentials where the carrier asks.
//!
//! Each INVITE is logged before it is sent. So the log counts the call against the right trunk, and any node can cancel
//! the INVITE. Between two INVITEs the leg is in [`Stage::Preparing`] again.

use std::net::SocketAddr;

use tandem_cluster::{
    calls::{
        passed::PassedHeader,
        trunk::{Dials, TrunkInvite},
    },
    limits::DIALOG_TEXT_LEN_MAX,
};
use tandem_routing::{name::Name, trunk::ShownIn};
use tandem_sip::{
    dialog::{RequestParts, session_timer},
    message::{HeaderName, Headers, Method, NameAddr, Request, Response, StatusCode, Uri},
    text::SipText,
    transaction::ClientTx,
};

use super::{
    Ending, Heard, Leg, SipLeg, Stage, TimerKind, admission::leg_transport, delivery::Delivery,
    facts::Fact, progress::Provisionals, record, refer::dialled, returning::Returning,
    ring::hop_of,
};
use crate::{
    core::Core,
    derive,
    emergency::EmergencyInvite,
    io::Now,
    limits::{EMERGENCY_RINGS_WITHIN, TRUNK_INVITES_MAX, TRUNK_REACTS_WITHIN},
    replies::address_of,
    trunks::{TrunkState, is_challenge, is_server_failure},
};

/// What a leg needs for its trunk and for headers that pass.
#[derive(Debug, Default)]
pub(crate) struct TrunkSide {
    /// The configured trunk, if this node admitted or dialled the call.
    pub(crate) name: Option<Name>,
    /// For a caller, the trunk of the node's settings that counts them.
    pub(crate) of_node: Option<Name>,
    /// Present on the outgoing leg of an emergency call.
    pub(crate) emergency: Option<Box<EmergencyInvite>>,
    pub(super) screening: super::screening::Step,
    dialling: Option<Box<Dialling>>,
    pub(crate) delivery: Delivery,
    pub(crate) provisionals: Provisionals,
    pub(super) returning: Option<Box<Returning>>,
    /// Our latest re-INVITE, REFER or BYE, which the carrier may challenge.
    challengeable: Option<Box<(ClientTx, Request)>>,
    /// Headers of the peer's answer and BYE, until the log has them.
    pub(crate) of_answer: Vec<PassedHeader>,
    pub(crate) of_bye: Vec<PassedHeader>,
}

#[derive(Debug)]
struct Dialling {
    /// The INVITE that is logged or sent.
    dials: Dials,
    step: DialState,
    credentials: Headers,
    /// Addresses that failed. `None`: the whole trunk is full or refuses our credentials.
    failed: Vec<(Name, Option<SocketAddr>)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DialState {
    Logging,
    Logged,
}

impl Leg {
    /// The configured trunk that carries this leg.
    pub(crate) fn trunk_name(&self) -> Option<&Name> {
        let logged = || Some(&self.view.as_ref()?.sip.trunk.as_ref()?.trunk);
        self.trunk.name.as_ref().or_else(logged)
    }

    /// What the log must be told before an INVITE goes to a configured trunk.
    pub(crate) fn dials(&self) -> Option<&Dials> {
        self.trunk.dialling.as_ref().map(|dialling| &dialling.dials)
    }

    /// The latest INVITE to a configured trunk, ours or a lost owner's.
    fn trunk_invite(&self) -> Option<&TrunkInvite> {
        let logged = || self.view.as_ref()?.sip.trunk.as_ref()?.invite.as_ref();
        self.dials().map(|dials| &dials.invite).or_else(logged)
    }
}

impl SipLeg {
    /// Turns to the address of that INVITE. False when the leg has a configured trunk and nothing was sent to it.
    pub(crate) fn turn_to_invited(&mut self) -> bool {
        let invite = self.trunk_invite();
        match invite.and_then(|invite| Some((record::socket(&invite.peer)?, invite.transport))) {
            Some(route) => (self.sip.peer, self.sip.transport) = route,
            None => return self.trunk_name().is_none(),
        }
        true
    }
}

impl Core {
    pub(crate) fn trunk_state(&self, leg: &Leg) -> Option<&TrunkState> {
        self.trunks.get(leg.trunk_name()?)
    }

    /// True when the leg's INVITE may be sent. For a configured trunk the log must have it first.
    pub(crate) fn may_invite(&mut self, now: Now, leg: &mut SipLeg) -> bool {
        if !self.is_screened(leg) {
            return false;
        }
        match &leg.trunk.dialling {
            Some(dialling) => dialling.step == DialState::Logged,
            None if leg.trunk_name().is_none() => true,
            None => {
                if !self.dial_next(now, leg, Vec::new()) {
                    self.cannot_ring(leg);
                }
                false
            }
        }
    }

    /// Prepares the INVITE to the best address that has not failed. False when none is left.
    fn dial_next(
        &mut self,
        now: Now,
        leg: &mut SipLeg,
        mut failed: Vec<(Name, Option<SocketAddr>)>,
    ) -> bool {
        // An early answer with keys has made the leg an encrypted one for good, and the next trunk may know no keys.
        if leg.media.encryption.protection().is_some()
            && let Some(route) = &leg.trunk.emergency
        {
            if leg.is_local() {
                self.call_anew_without(leg.id, leg.trunk_name());
                return false;
            }
            let is_plain = |name: &&Name| {
                self.trunks
                    .get(name)
                    .is_some_and(|line| line.transport() != tandem_sip::transaction::Transport::Tls)
            };
            failed.extend(route.trunks.iter().filter(is_plain).map(|name| (name.clone(), None)));
        }
        let Some(dials) = self.next_invite(now, leg, &failed) else { return false };
        self.log_invite(
            leg,
            Dialling { dials, step: DialState::Logging, credentials: Headers::new(), failed },
        );
        true
    }

    fn next_invite(
        &mut self,
        now: Now,
        leg: &Leg,
        failed: &[(Name, Option<SocketAddr>)],
    ) -> Option<Dials> {
        let cseq = next_cseq(leg)?;
        let has_failed = |name: &Name, at: SocketAddr| {
            failed.iter().any(|(trunk, peer)| trunk == name && peer.is_none_or(|peer| peer == at))
        };
        let (trunk, at) = match &leg.trunk.emergency {
            Some(route) => self.emergency_peer(now, route, |name, at| !has_failed(name, at))?,
            None => self.next_route(now, leg.trunk_name()?, |name, at| !has_failed(name, at))?,
        };
        let line = self.trunks.get(&trunk)?;
        let invitation = leg.view.as_ref()?.leg.invitation.as_ref()?;
        let from = match line.trunk.shown_in {
            ShownIn::From => self.shown_uri(leg, line)?,
            ShownIn::PreferredIdentity | ShownIn::AssertedIdentity => {
                line.uri(Some(line.user()))?
            }
        };
        let wanted = &invitation.target.contact_uri;
        let invite = TrunkInvite {
            to: match wanted.strip_prefix("tel:") {
                Some(number) => self.number_uri(line, number)?.expose(),
                // Rescuers have named it in a REFER.
                None => wanted.clone(),
            },
            from: from.expose(),
            cseq,
            peer: record::endpoint(at),
            transport: leg_transport(line.transport()),
        };
        Some(Dials { trunk, invite })
    }

    fn number_uri(&self, line: &TrunkState, number: &str) -> Option<Uri> {
        line.uri(Some(&self.written_for(line, number)))
    }

    /// The number that the called party is to see.
    pub(super) fn shown_uri(&self, leg: &Leg, line: &TrunkState) -> Option<Uri> {
        let dialled = leg.view.as_ref()?.leg.invitation.as_ref()?.caller.expose();
        // The rescuers find the address by it.
        let of_place = leg.trunk.emergency.as_ref().and_then(|route| route.shown_number.as_deref());
        self.number_uri(line, of_place.or(line.trunk.shown_number.as_deref()).unwrap_or(dialled))
    }

    /// Puts the number to show where the trunk wants it. Such a carrier checks identities against the account, so it does
    /// not get the caller's.
    pub(crate) fn show_number(&self, leg: &Leg, headers: &mut Headers) {
        let Some(line) = self.trunk_state(leg) else { return };
        let name = match line.trunk.shown_in {
            ShownIn::From if line.trunk.shown_number.is_none() => return,
            ShownIn::From => None,
            ShownIn::PreferredIdentity => Some(HeaderName::PPreferredIdentity),
            ShownIn::AssertedIdentity => Some(HeaderName::PAssertedIdentity),
        };
        headers.remove(&HeaderName::PAssertedIdentity);
        if let Some((name, uri)) = name.zip(self.shown_uri(leg, line)) {
            headers.push_address(name, &NameAddr::from_uri(uri));
        }
    }

    fn log_invite(&mut self, leg: &mut SipLeg, dialling: Dialling) {
        leg.trunk.name = Some(dialling.dials.trunk.clone());
        leg.trunk.provisionals.begin(dialling.dials.invite.cseq);
        leg.trunk.dialling = Some(Box::new(dialling));
        leg.turn_to_invited();
        leg.stage = Stage::Preparing;
        self.tell(leg, Fact::Dials);
    }

    /// The log has the INVITE.
    pub(crate) fn dial_logged(&mut self, now: Now, leg: &mut SipLeg) {
        let Some(dialling) = &mut leg.trunk.dialling else { return };
        dialling.step = DialState::Logged;
        // Otherwise the relay's reply sends it.
        let has_socket = leg.media.local.is_some() && leg.media.asking.is_none();
        if matches!(leg.stage, Stage::Preparing) && has_socket {
            self.invite(now, leg);
        }
    }

    /// The log has no room for the call on the trunk that it was to fail over to.
    pub(crate) fn trunk_is_full(&mut self, now: Now, leg: &mut SipLeg) {
        if let (Stage::Preparing, Some(dialling)) = (&leg.stage, &leg.trunk.dialling) {
            let mut failed = dialling.failed.clone();
            failed.push((dialling.dials.trunk.clone(), None));
            if !self.dial_next(now, leg, failed) {
                self.phone_failed(leg, None);
            }
        }
    }

    /// Gives an INVITE the addresses and numbers that the log has for its trunk.
    pub(crate) fn address_to_trunk(&self, leg: &Leg, mut request: Request) -> Request {
        let Some(invite) = leg.trunk_invite() else { return request };
        if let (Ok(to), Ok(from)) = (Uri::parse(&invite.to), Uri::parse(&invite.from)) {
            (request.to, request.uri) = (NameAddr::from_uri(to.clone()), to);
            request.from.uri = from;
        }
        request.cseq.number = invite.cseq;
        let branch = derive::trunk_branch(&self.settings.cluster_key, leg.id, invite.cseq);
        if let (Some(via), Ok(branch)) = (request.vias.first_mut(), SipText::copy_of(&branch)) {
            via.params.set(SipText::from_static("branch"), Some(branch));
        }
        for header in leg.trunk.dialling.iter().flat_map(|it| it.credentials.iter()) {
            request.headers.push(header.name.clone(), header.value.clone());
        }
        request
    }

    /// The INVITE has left. A silent address gets less time when another one waits.
    pub(crate) fn watch_trunk(&mut self, now: Now, leg: &SipLeg) {
        if failed_here(leg).is_some_and(|failed| self.next_invite(now, leg, &failed).is_some()) {
            self.set_timer(leg.id, TimerKind::Unheard, now.instant + TRUNK_REACTS_WITHIN);
        }
    }

    /// Handles the failure of an INVITE, or its timeout (`None`). True when another INVITE follows.
    pub(crate) fn dials_again(
        &mut self,
        now: Now,
        leg: &mut SipLeg,
        response: Option<&Response>,
    ) -> bool {
        let (Stage::Inviting(invite), Some(dialling)) = (&leg.stage, &leg.trunk.dialling) else {
            return false;
        };
        if response.is_some_and(|it| it.status.code() < 300) {
            return false;
        }
        let (trunk, mut failed) = (dialling.dials.trunk.clone(), dialling.failed.clone());
        // The called phone must not ring twice. An emergency call is tried wherever it can be.
        if invite.rang.is_some() && !leg.calls_for_help() {
            return false;
        }
        if let Some(challenge) = response.filter(|response| is_challenge(response.status)) {
            let (mut request, mut dials) = (invite.request.clone(), dialling.dials.clone());
            if let Some(cseq) = next_cseq(leg)
                && self.authorize(&trunk, &mut request, challenge)
            {
                dials.invite.cseq = cseq;
                let credentials = credentials_of(&request);
                self.log_invite(
                    leg,
                    Dialling { dials, step: DialState::Logging, credentials, failed },
                );
                return true;
            }
            failed.push((trunk, None));
            return self.dial_next(now, leg, failed);
        }
        if let Some(dials) = response.and_then(|it| self.corrected_invite(leg, it)) {
            // If the call fails where it was sent, this address would only send it there again.
            if record::socket(&dials.invite.peer) != Some(leg.sip.peer) {
                failed.push((trunk, Some(leg.sip.peer)));
            }
            let (step, credentials) = (DialState::Logging, Headers::new());
            self.log_invite(leg, Dialling { dials, step, credentials, failed });
            return true;
        }
        let at = leg.sip.peer;
        let how = response.map_or("no answer".to_owned(), |it| it.status.code().to_string());
        if leg.calls_for_help() && !is_server_failure(response) {
            failed.push((trunk, Some(at)));
            return self.dial_next(now, leg, failed);
        }
        if !is_server_failure(response) {
            // The other refusals are about the called number.
            if response.is_some_and(|it| matches!(it.status.code(), 300..=403 | 420..=423 | 488)) {
                self.trunk_fails(&trunk, format!("a call to {at} got {how}"));
            }
            return false;
        }
        self.trunk_fails(&trunk, format!("a call to {at} got {how}"));
        self.avoid_peer(now, &trunk, at);
        failed.push((trunk, Some(at)));
        self.dial_next(now, leg, failed)
    }

    /// The INVITE that a 422 (RFC 4028 section 7.3), a redirect (RFC 3261 section 8.1.3.4) or a refusal of keys asks for.
    fn corrected_invite(&self, leg: &mut SipLeg, response: &Response) -> Option<Dials> {
        let mut dials = leg.dials()?.clone();
        dials.invite.cseq = next_cseq(leg)?;
        if response.status == StatusCode::SESSION_INTERVAL_TOO_SMALL {
            let longer = session_timer::after_too_small(
                response,
                &leg.sip.timer_policy.unwrap_or_default(),
            )?;
            leg.sip.timer_policy = Some(longer);
        } else if matches!(response.status.code(), 300..=302) {
            let (to, at) = self.redirected_to(leg, response)?;
            (dials.invite.to, dials.invite.peer) = (to, record::endpoint(at));
        } else if !(matches!(response.status.code(), 488 | 606) && leg.may_offer_without_keys()) {
            return None;
        }
        Some(dials)
    }

    /// The first Contact of a redirect that has the same number at the same carrier. Another number would get round the
    /// rules for outside numbers, and another host would be given the trunk's credentials.
    fn redirected_to(&self, leg: &SipLeg, response: &Response) -> Option<(String, SocketAddr)> {
        let (line, dialling) = (self.trunk_state(leg)?, leg.trunk.dialling.as_ref()?);
        let asked = Uri::parse(&dialling.dials.invite.to).ok()?;
        let contacts = response.headers.addresses(&HeaderName::Contact).ok()?;
        contacts.into_iter().find_map(|contact| {
            let Uri::Sip(mut sip) = contact.uri else { return None };
            sip.headers = None;
            let is_domain = asked.as_sip().is_some_and(|asked| asked.host == sip.host);
            let here = SocketAddr::new(leg.sip.peer.ip(), sip.port.unwrap_or(leg.sip.peer.port()));
            let uri = Uri::Sip(sip);
            let at = address_of(&uri).or(is_domain.then_some(here))?;
            let to = uri.expose();
            let fits = dialled(&uri) == dialled(&asked)
                && to.len() <= DIALOG_TEXT_LEN_MAX
                && line.networks.iter().any(|network| network.contains(at.ip()))
                && !dialling.failed.contains(&(dialling.dials.trunk.clone(), Some(at)))
                && (at != leg.sip.peer || to != dialling.dials.invite.to);
            fits.then_some((to, at))
        })
    }

    /// Leaves an address that has not responded at all. True when another INVITE follows.
    pub(crate) fn leaves_silent_trunk(&mut self, now: Now, leg: &mut SipLeg) -> bool {
        let (Stage::Inviting(invite), Some(failed)) = (&leg.stage, failed_here(leg)) else {
            return false;
        };
        if invite.heard == Heard::Something {
            // An emergency call does not wait for minutes behind a proxy that has only said 100.
            let due = invite.sent + EMERGENCY_RINGS_WITHIN;
            if !leg.calls_for_help()
                || invite.rang.is_some()
                || self.next_invite(now, leg, &failed).is_none()
            {
                return false;
            }
            if now.instant < due {
                self.set_timer(leg.id, TimerKind::Unheard, due);
                return false;
            }
        }
        self.orphan_invite(now, leg);
        self.dials_again(now, leg, None)
    }

    /// True for a request that must be sent again if the carrier challenges it.
    pub(crate) fn may_be_challenged(&self, leg: &Leg, request: &Request) -> bool {
        matches!(request.method, Method::Invite | Method::Refer | Method::Bye)
            && self.trunk_state(leg).is_some_and(TrunkState::has_password)
    }

    /// Sends a challenged request once more, with credentials. True when that request replaces the first.
    pub(crate) fn answers_challenge(
        &mut self,
        now: Now,
        leg: &mut SipLeg,
        client_tx: ClientTx,
        response: &Response,
    ) -> bool {
        let is_its = |kept: &mut Box<(ClientTx, Request)>| kept.0 == client_tx;
        if response.status.is_provisional() {
            return false;
        }
        let Some(kept) = leg.trunk.challengeable.take_if(is_its) else { return false };
        let (_, mut request) = *kept;
        let Some(trunk) = leg.trunk_name().cloned() else { return false };
        if !is_challenge(response.status) || !self.authorize(&trunk, &mut request, response) {
            return false;
        }
        let dialog = leg.sip.dialog.as_mut();
        let next = dialog.map(|it| it.request(request.method.clone(), RequestParts::default()));
        let Some(Ok(next)) = next else { return false };
        request.cseq = next.cseq;
        let sent = self.sip.send_request(now.instant, request, &hop_of(self, leg), leg.owner);
        let Ok(again) = sent.map_err(|error| self.unexpected(leg.id, error)) else { return false };
        match (&mut leg.common.stage, &mut leg.sip.reinvite) {
            (Stage::Ending(Ending::Bye(bye)), _) if *bye == client_tx => *bye = again,
            (_, Some(reinvite)) if reinvite.client_tx == client_tx => reinvite.client_tx = again,
            _ => {}
        }
        if let Some(it) = leg.trunk.returning.as_mut().filter(|it| it.refer == Some(client_tx)) {
            it.refer = Some(again);
        }
        true
    }
}

impl TrunkSide {
    /// For a caller who has come by this trunk.
    pub(super) fn of_caller(state: &TrunkState) -> Self {
        let name = Some(state.trunk.name.clone());
        if state.is_in_log() {
            Self { name, ..Self::default() }
        } else {
            Self { of_node: name, ..Self::default() }
        }
    }

    pub(crate) fn keep_for_challenge(&mut self, client_tx: ClientTx, request: Request) {
        self.challengeable = Some(Box::new((client_tx, request)));
    }
}

/// What has failed if the current address fails too.
fn failed_here(leg: &SipLeg) -> Option<Vec<(Name, Option<SocketAddr>)>> {
    let dialling = leg.trunk.dialling.as_ref()?;
    let here = (dialling.dials.trunk.clone(), Some(leg.sip.peer));
    Some(dialling.failed.iter().cloned().chain([here]).collect())
}

/// Each INVITE has its own CSeq, so that a carrier whose addresses share one core sees no loop (RFC 3261 section
/// 8.2.2.2).
fn next_cseq(leg: &Leg) -> Option<u32> {
    let last = leg.dials().map_or(0, |dials| dials.invite.cseq);
    (last < TRUNK_INVITES_MAX).then_some(last + 1)
}

fn credentials_of(request: &Request) -> Headers {
    let mut credentials = Headers::new();
    for name in [HeaderName::Authorization, HeaderName::ProxyAuthorization] {
        request.headers.all(&name).for_each(|value| credentials.push(name.clone(), value.clone()));
    }
    credentials
}
