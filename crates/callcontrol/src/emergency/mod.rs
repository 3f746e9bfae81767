//! Emergency calls, and the calls by which rescuers return them (invariant S5).
//!
//! They need no log, no lease and no room. Both legs are ordinary ones, and `views` does for them what the log does for all
//! others. `attempts` has the ways to the other end, `location` what a phone says of its place, and `transfer` the
//! rescuers' REFER. `reports` tells the log of a call when that is possible, so that `takeover` can go on with it at
//! another node. `browser` begins the calls of browsers. `consulted` follows the rescuers whom an agent has called for a caller, through the log.

mod attempts;
mod browser;
mod consulted;
pub(crate) mod directory;
mod location;
mod reports;
mod takeover;
mod transfer;
mod views;

use std::{
    collections::{BTreeMap, VecDeque},
    time::Instant,
};

use tandem_cluster::{
    calls::{binding::PhoneTarget, leg::Owner},
    command::LegEnd,
    ids::{LegId, Ordinal, PhoneId},
    limits::DIALOG_TEXT_LEN_MAX,
    outgoing::{
        CallResult,
        emergency::{EmergencyCall, EmergencyKind, Progress},
        running::{Attempt, EmergencyLeg, RunningEmergency},
    },
};
use tandem_numbers::emergency::{SOS, digits_of, may_reach_help};
use tandem_routing::{
    name::{CallerNumber, Name},
    time::UtcMillis,
    trunk::Encryption,
};
use tandem_sip::message::{HeaderName, Request, StatusCode};

pub(crate) use self::attempts::EmergencyInvite;
use self::{
    consulted::Consulted, location::Location, reports::Reports, takeover::Searches,
    transfer::Transfer,
};
use crate::{
    CallControl,
    core::{Core, TicketUse},
    dialling::Help,
    io::{Now, Output, PhoneAccount},
    leg::{
        Kind, Leg,
        accept::{Incoming, NewCall},
        admission::leg_transport,
        refer::dialled,
    },
    limits::EMERGENCY_CALLS_PER_PHONE_MAX,
    registrar::PhoneInvite,
};

const FIRST_ORDINAL: u64 = tandem_rtp::ids::LegId::FIRST_EMERGENCY_ORDINAL;

/// The ordinals of one call's legs differ only in so many low bits, so the Contact of each tells its call.
const OWN_BITS: u32 = 28;

/// So many last digits are the same in every spelling of a number.
const TELLING_DIGITS: usize = 6;

/// The emergency calls of this node.
#[derive(Debug, Default)]
pub(crate) struct Emergencies {
    /// By their ids.
    calls: BTreeMap<u64, LocalCall>,
    /// The latest real call that has shown each number, and the latest test.
    shown: BTreeMap<(String, bool), EmergencyCall>,
    consulted: BTreeMap<LegId, Consulted>,
    searches: Searches,
}

/// A call of which this node has a leg, or has yet to report the end.
#[derive(Debug)]
struct LocalCall {
    /// The call as this node knows it. The caller's node decides how the other end is called.
    row: RunningEmergency,
    /// The further ways to the other end. `None` while the phone of a return call is looked up.
    untried: Option<VecDeque<NextAttempt>>,
    location: Option<Location>,
    answered: Option<Instant>,
    /// Why the latest attempt has failed.
    failure: Option<CallResult>,
    /// Until when another node has time to ring the phone.
    wanted_until: Option<Instant>,
    transfer: Option<Transfer>,
    reports: Reports,
}

#[derive(Debug, Clone)]
struct NextAttempt {
    attempt: Attempt,
    has_location: bool,
}

impl LocalCall {
    fn new(row: RunningEmergency, untried: Option<VecDeque<NextAttempt>>) -> Self {
        Self {
            row,
            untried,
            location: None,
            answered: None,
            failure: None,
            wanted_until: None,
            transfer: None,
            reports: Reports::default(),
        }
    }

    fn is_return(&self) -> bool {
        self.row.call.kind == EmergencyKind::Return
    }

    fn called(&self) -> Option<&EmergencyLeg> {
        self.row.called.as_ref().map(|(leg, _)| leg)
    }

    fn leg_ids(&self) -> impl Iterator<Item = LegId> {
        self.row.legs().map(|leg| leg.id).chain(self.transfer.as_ref().map(Transfer::leg))
    }
}

impl Leg {
    /// True for a leg of an emergency call, which is none of the log's legs.
    pub(crate) fn is_local(&self) -> bool {
        is_local(&self.id)
    }

    /// True for our call to rescuers, also if an agent has consulted them.
    pub(crate) fn calls_for_help(&self) -> bool {
        self.trunk.emergency.is_some() && !self.kind.is_a_phones()
    }

    /// True for a caller who may have collapsed, and for whom the rescuers still ring.
    pub(crate) fn awaits_rescuers(&self) -> bool {
        self.view.as_ref().is_some_and(|view| view.sip.awaits_rescuers)
    }

    /// True for a phone that must not put its call on hold, because rescuers are in it (RFC 6881 section 13).
    pub(crate) fn is_with_rescuers(&self) -> bool {
        self.kind.is_a_phones() && self.view.as_ref().is_some_and(|view| view.sip.is_with_rescuers)
    }
}

pub(crate) fn is_local(leg: &LegId) -> bool {
    leg.ordinal.0 >= FIRST_ORDINAL
}

/// What an INVITE has dialled: a number, or a service URN for emergencies (RFC 5031).
pub(crate) fn dialled_in(invite: &Request) -> Option<String> {
    let urn = invite.uri.as_sip().is_none().then(|| invite.uri.expose().to_ascii_lowercase());
    urn.filter(|urn| urn.starts_with(SOS)).or_else(|| dialled(&invite.uri))
}

/// Rescuers may call back the Contact of the call that they have got (RFC 6881 section 10).
fn is_for_contact_of(invite: &Request, call: &EmergencyCall) -> bool {
    crate::replies::leg_of_contact(&invite.uri).is_some_and(|leg| {
        leg.ordinal.0 == call.id
            || is_local(&leg) && leg.ordinal.0 >> OWN_BITS == call.id >> OWN_BITS
    })
}

fn utc(now: Now) -> UtcMillis {
    UtcMillis(now.wall.0.saturating_mul(1_000))
}

impl CallControl {
    /// True while a phone of this node talks with rescuers, or calls them. The log may not know of it.
    #[must_use]
    pub fn has_emergency_call(&self) -> bool {
        let Emergencies { calls, consulted, .. } = &self.core.emergencies;
        !consulted.is_empty()
            || calls.values().flat_map(LocalCall::leg_ids).any(|leg| self.legs.contains_key(&leg))
    }

    /// True for a request that may call for help, or return such a call.
    #[must_use]
    pub fn may_begin_emergency_call(&self, request: &Request) -> bool {
        request.method == tandem_sip::message::Method::Invite
            && request.to_tag().is_none()
            && (self.core.may_be_emergency(request) || self.core.may_be_return_call(request))
    }

    /// A phone that has proved who it is calls for help.
    pub(crate) fn emergency_invite(&mut self, now: Now, invite: PhoneInvite, help: &Help) {
        let PhoneInvite { server_tx, mut request, source, to_tag, user, account } = invite;
        let contacts = request.headers.addresses(&HeaderName::Contact).unwrap_or_default();
        let contact_uri = contacts.first().map(|contact| contact.uri.expose());
        let return_to =
            contact_uri.filter(|uri| uri.len() <= DIALOG_TEXT_LEN_MAX).map(|contact_uri| {
                PhoneTarget {
                    contact_uri,
                    transport: leg_transport(source.transport),
                    source: source.remote.to_string(),
                    edge: Owner { node: self.core.settings.node, epoch: <_>::default() },
                }
            });
        // Help must not depend on encryption.
        let policy = match account.encryption {
            Encryption::Always | Encryption::IfOffered => Encryption::IfOffered,
            Encryption::Never => Encryption::Never,
        };
        let location = Location::take_from(&mut request);
        let call =
            self.core.call_for_help(now, (user.clone(), *account), help, return_to, location);
        let invite = Incoming { server_tx, request, source: &source, to_tag: &to_tag, policy };
        self.accept_local_call(now, invite, NewCall::new(Kind::Emergency, user), call);
    }

    /// The emergency call whose shown number or Contact a carrier's INVITE has dialled.
    pub(crate) fn call_to_return(
        &self,
        now: Now,
        invite: &Request,
        called: &[Name],
    ) -> Option<EmergencyCall> {
        let fitting = self.core.calls_to_return().filter(|call| {
            call.awaits_return(utc(now))
                && (is_for_contact_of(invite, call)
                    || called.iter().any(|number| number.as_str() == call.origin.shown_number))
        });
        fitting.max_by_key(|call| (call.kind == EmergencyKind::Emergency, call.began)).cloned()
    }

    /// Rings the phone of an emergency call for the rescuers who call back.
    pub(crate) fn return_invite(
        &mut self,
        now: Now,
        invite: Incoming<'_>,
        new: NewCall,
        first: EmergencyCall,
    ) {
        let core = &mut self.core;
        let caller = core.new_emergency_leg(core.owner_now(), None);
        let (id, user) = (caller.id.ordinal.0, first.origin.phone.clone());
        let report = EmergencyCall {
            began: utc(now),
            id,
            node: core.settings.node,
            kind: EmergencyKind::Return,
            dialled: String::new(),
            trunk: None,
            progress: Progress::Dialled,
            ..first
        };
        let returning = ReturnCall {
            call: id,
            caller: new.caller.clone(),
            is_psap_callback: invite
                .request
                .headers
                .lists(&HeaderName::Priority, attempts::PSAP_CALLBACK),
        };
        let row = RunningEmergency {
            call: report,
            phone: PhoneId::default(),
            agent: None,
            caller,
            called: None,
        };
        self.accept_local_call(now, invite, new, LocalCall::new(row, None));
        let ticket = self.core.ticket(TicketUse::ReturnCall(returning));
        self.core.output(Output::LookUp { ticket, user, dialled: None });
    }

    fn accept_local_call(&mut self, now: Now, invite: Incoming<'_>, new: NewCall, call: LocalCall) {
        let leg = call.row.caller.id;
        match self.begin_local_call(now, call) {
            Ok(()) => self.accept_invite(now, invite, NewCall { local_id: Some(leg), ..new }),
            Err((status, why)) => self.core.refuse_call(now, invite.server_tx, status, why),
        }
    }

    /// Takes a call on, whose first leg is to be made next, or says why it is refused.
    fn begin_local_call(
        &mut self,
        now: Now,
        call: LocalCall,
    ) -> Result<(), (StatusCode, &'static str)> {
        let report = &call.row.call;
        let is_like = |other: &&LocalCall| {
            (&other.row.call.origin.phone, other.row.call.kind)
                == (&report.origin.phone, report.kind)
                && self.legs.contains_key(&other.row.caller.id)
        };
        let earlier = self.core.emergencies.calls.values().filter(is_like);
        let mut earlier: Vec<_> =
            earlier.map(|other| (other.row.call.began, other.row.caller.id)).collect();
        // Anybody can dial a shown number, and must not push the rescuers off the line.
        if call.is_return() && earlier.len() >= EMERGENCY_CALLS_PER_PHONE_MAX {
            return Err((StatusCode::BUSY_HERE, "the phone has several return calls"));
        }
        // A phone that has lost its earlier calls must still get through.
        earlier.sort_unstable();
        for (_, old) in earlier.into_iter().rev().skip(EMERGENCY_CALLS_PER_PHONE_MAX - 1) {
            self.with_leg(old, |core, leg| core.hang_up(now, leg, LegEnd::Done));
        }
        let core = &mut self.core;
        // Somebody is told even if the call fails right here.
        core.output(Output::Emergency(Box::new(report.clone())));
        let has_no_trunk = call.untried.as_ref().is_some_and(VecDeque::is_empty);
        core.emergencies.calls.insert(call.row.call.id, call);
        // Another node may have a trunk in its own settings, and the phone tries it after this refusal.
        if has_no_trunk {
            return Err((StatusCode::SERVICE_UNAVAILABLE, "no trunk for emergency calls"));
        }
        Ok(())
    }
}

/// A return call whose phone is being looked up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ReturnCall {
    call: u64,
    caller: CallerNumber,
    is_psap_callback: bool,
}

impl Core {
    /// The call of a phone that has dialled an emergency number. Rescuers who call back ring `return_to`.
    fn call_for_help(
        &mut self,
        now: Now,
        (user, account): (Name, PhoneAccount),
        help: &Help,
        return_to: Option<PhoneTarget>,
        location: Option<Location>,
    ) -> LocalCall {
        let untried = self.attempts_for_help(help, &user, location.is_some());
        let mut origin = help.origin(user, account.signed_in);
        if help.route.takes_return_calls {
            origin.return_to = return_to;
        }
        let caller = self.new_emergency_leg(self.owner_now(), None);
        let report = EmergencyCall {
            began: utc(now),
            id: caller.id.ordinal.0,
            node: self.settings.node,
            tenant: account.tenant,
            kind: help.kind,
            origin,
            dialled: help.number.clone(),
            trunk: None,
            progress: Progress::Dialled,
        };
        self.await_return_of(now, &report);
        let row = RunningEmergency {
            call: report,
            phone: account.phone,
            agent: account.seated,
            caller,
            called: None,
        };
        LocalCall { location, ..LocalCall::new(row, Some(untried)) }
    }

    /// This node, also while it has no epoch.
    fn owner_now(&self) -> Owner {
        Owner { node: self.settings.node, epoch: self.epoch().unwrap_or_default() }
    }

    /// `beside` is the ordinal of another leg of the same call.
    fn new_emergency_leg(&mut self, owner: Owner, beside: Option<u64>) -> EmergencyLeg {
        let [drawn, own] = [(); 2].map(|()| u64::from(self.prng.below(1 << OWN_BITS)));
        let shared = beside.map_or(drawn, |ordinal| ordinal >> OWN_BITS);
        let id = LegId {
            ordinal: Ordinal(FIRST_ORDINAL | shared << OWN_BITS | own),
            ..LegId::default()
        };
        EmergencyLeg::wanted(id, owner)
    }

    fn await_return_of(&mut self, now: Now, call: &EmergencyCall) {
        if call.origin.return_to.is_some() {
            let key = (call.origin.shown_number.clone(), call.kind == EmergencyKind::Test);
            self.emergencies.shown.retain(|_, call| call.awaits_return(utc(now)));
            self.emergencies.shown.insert(key, call.clone());
        }
    }

    fn calls_to_return(&self) -> impl Iterator<Item = &EmergencyCall> {
        self.trunks.emergency.awaiting_return.iter().chain(self.emergencies.shown.values())
    }

    pub(crate) fn awaits_return_calls(&self) -> bool {
        self.calls_to_return().next().is_some()
    }

    /// True for an INVITE to what is an emergency number at some site.
    pub(crate) fn may_be_emergency(&self, invite: &Request) -> bool {
        let Some(digits) = dialled_in(invite).map(|text| digits_of(&text)) else { return false };
        let known = &self.trunks.emergency;
        known.numbers.contains(&digits)
            || may_reach_help(&digits) && known.may_be_help(self.settings.numbers.plan, &digits)
    }

    /// True for an INVITE to a number of the center that is short enough to reach help somewhere.
    pub(crate) fn is_for_short_number(&self, invite: &Request) -> bool {
        dialled(&invite.uri).is_some_and(|text| self.trunks.emergency.of_center.contains(&text))
    }

    /// True for an INVITE whose number ends like one that rescuers may call back. Its trunk's spelling is not known yet.
    fn may_be_return_call(&self, invite: &Request) -> bool {
        self.calls_to_return().any(|call| {
            let shown = &call.origin.shown_number;
            let end = shown.get(shown.len().saturating_sub(TELLING_DIGITS)..).unwrap_or(shown);
            dialled(&invite.uri).is_some_and(|number| number.ends_with(end))
                || is_for_contact_of(invite, call)
        })
    }

    fn call_of_leg(&mut self, leg: LegId) -> Option<&mut LocalCall> {
        self.emergencies.calls.values_mut().find(|call| call.leg_ids().any(|own| own == leg))
    }
}
