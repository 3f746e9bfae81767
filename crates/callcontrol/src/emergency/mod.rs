//! Emergency calls, and the calls by which rescuers return them (invariant S5).
//!
//! They need no log, no lease and no room. Both legs are ordinary ones, and `views` does for them what the log does for all
//! others. No other node knows of them in time, so none takes them over.

mod views;

use std::{collections::BTreeMap, net::SocketAddr, time::Instant};

use tandem_cluster::{
    calls::{
        binding::PhoneTarget,
        leg::{Invitation, Owner, Transport},
    },
    command::LegEnd,
    ids::{Epoch, LegId, Ordinal},
    limits::DIALOG_TEXT_LEN_MAX,
    outgoing::{
        CallResult,
        emergency::{EmergencyCall, EmergencyKind, EmergencyOrigin, Progress},
    },
};
use tandem_routing::{
    name::{CallerNumber, Name},
    settings::EmergencyRoute,
    settings::SOS,
    time::UtcMillis,
    trunk::Encryption,
};
use tandem_sip::message::{HeaderName, Request, StatusCode};

use crate::{
    CallControl,
    core::Core,
    io::{Now, Output},
    leg::{
        Kind, Leg,
        accept::{Incoming, NewCall},
        admission::leg_transport,
        facts::Fact,
        refer::dialled,
    },
    limits::EMERGENCY_CALLS_PER_PHONE_MAX,
    registrar::PhoneInvite,
};

const FIRST_ORDINAL: u64 = tandem_rtp::ids::LegId::FIRST_EMERGENCY_ORDINAL;

/// So many last digits are the same in every spelling of a number.
const TELLING_DIGITS: usize = 6;

/// The emergency calls of this node.
#[derive(Debug, Default)]
pub(crate) struct Emergencies {
    /// By their incoming legs.
    calls: BTreeMap<LegId, LocalCall>,
    /// The latest real call that has shown each number, and the latest test.
    shown: BTreeMap<(String, bool), EmergencyCall>,
}

#[derive(Debug)]
struct LocalCall {
    report: EmergencyCall,
    /// What the outgoing leg's INVITE says.
    invitation: Invitation,
    route: Option<Route>,
    outgoing: Option<LegId>,
    answered: Option<Instant>,
    /// Why the outgoing leg has not come about.
    failure: Option<CallResult>,
}

/// How an emergency call leaves by configured trunks.
#[derive(Debug, Clone)]
pub(crate) struct Route {
    pub(crate) trunks: Vec<Name>,
    pub(crate) shown_number: Option<String>,
}

impl Leg {
    /// True for a leg of an emergency call, which the log does not have.
    pub(crate) fn is_local(&self) -> bool {
        self.id.ordinal.0 >= FIRST_ORDINAL
    }
}

/// What an INVITE has dialled. All service URNs for emergencies (RFC 5031) count as one.
pub(crate) fn digits_of(invite: &Request) -> Option<String> {
    let is_sos =
        invite.uri.as_sip().is_none() && invite.uri.expose().to_ascii_lowercase().starts_with(SOS);
    if is_sos {
        Some(SOS.to_owned())
    } else {
        Some(EmergencyRoute::digits_of(&dialled(&invite.uri)?))
    }
}

fn utc(now: Now) -> UtcMillis {
    UtcMillis(now.wall.0.saturating_mul(1_000))
}

impl CallControl {
    /// A phone that has proved who it is has dialled this emergency number.
    pub(crate) fn emergency_invite(&mut self, now: Now, invite: PhoneInvite, number: String) {
        let PhoneInvite { server_tx, request, source, to_tag, user, account } = invite;
        let (route, core) = (account.emergency, &mut self.core);
        let number = route.number_for(&number).to_owned();
        let owner = Owner { node: core.settings.node, epoch: Epoch::default() };
        let contact = request
            .headers
            .addresses(&HeaderName::Contact)
            .ok()
            .and_then(|all| Some(all.first()?.uri.expose()));
        let phone = contact
            .filter(|uri| route.takes_return_calls && uri.len() <= DIALOG_TEXT_LEN_MAX)
            .map(|contact_uri| PhoneTarget {
                contact_uri,
                transport: leg_transport(source.transport),
                source: source.remote.to_string(),
                edge: owner,
            });
        let last_resort = route.last_resort_number.as_ref().map(Name::to_string);
        let of_trunks =
            route.trunks.iter().find_map(|name| core.trunks.get(name)?.trunk.shown_number.clone());
        let shown_number =
            route.shown_number.clone().or(of_trunks).or(last_resort).unwrap_or_default();
        let (contact_uri, at) = match core.trunks.emergency.own_trunk {
            Some(at) if route.trunks.is_empty() => (format!("sip:{number}@{at}"), at.to_string()),
            _ => (format!("tel:{number}"), String::new()),
        };
        let invitation = Invitation {
            caller: CallerNumber::new(if shown_number.is_empty() {
                user.as_str()
            } else {
                &shown_number
            }),
            agent: user.clone(),
            called: user.clone(),
            by: owner,
            target: PhoneTarget { contact_uri, transport: Transport::Udp, source: at, edge: owner },
        };
        let is_test =
            route.test_number.as_ref() == Some(&number) && !route.numbers.contains(&number);
        let id = core.local_leg_id();
        let report = EmergencyCall {
            began: utc(now),
            id: id.ordinal.0,
            node: owner.node,
            tenant: account.tenant,
            kind: if is_test { EmergencyKind::Test } else { EmergencyKind::Emergency },
            origin: EmergencyOrigin {
                phone: user,
                agent: account.signed_in,
                site: route.site,
                address: route.address,
                shown_number,
                return_to: phone,
            },
            dialled: number,
            trunk: None,
            progress: Progress::Dialled,
        };
        if report.origin.return_to.is_some() {
            core.emergencies.shown.retain(|_, call| call.awaits_return(utc(now)));
            core.emergencies
                .shown
                .insert((report.origin.shown_number.clone(), is_test), report.clone());
        }
        let route = invitation
            .target
            .source
            .is_empty()
            .then_some(Route { trunks: route.trunks, shown_number: route.shown_number });
        // Help must not depend on encryption.
        let policy = match account.encryption {
            Encryption::Always | Encryption::IfOffered => Encryption::IfOffered,
            Encryption::Never => Encryption::Never,
        };
        let invite = Incoming { server_tx, request, source: &source, to_tag: &to_tag, policy };
        let new = NewCall::new(Kind::Emergency, invitation.called.clone());
        let call =
            LocalCall { report, invitation, route, outgoing: None, answered: None, failure: None };
        self.begin_local_call(now, id, invite, new, call);
    }

    /// The emergency call whose shown number a carrier's INVITE has dialled.
    pub(crate) fn call_to_return(&self, now: Now, called: &[Name]) -> Option<EmergencyCall> {
        let known = self
            .core
            .trunks
            .emergency
            .awaiting_return
            .iter()
            .chain(self.core.emergencies.shown.values());
        let fitting = known.filter(|call| {
            call.awaits_return(utc(now))
                && called.iter().any(|it| it.as_str() == call.origin.shown_number)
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
        let target =
            first.origin.return_to.clone().expect("a call that awaits its return has a phone");
        let (phone, caller) = (new.called.clone(), new.caller.clone());
        let id = self.core.local_leg_id();
        let by = Owner { node: self.core.settings.node, epoch: Epoch::default() };
        let invitation = Invitation { target, agent: phone.clone(), caller, called: phone, by };
        let report = EmergencyCall {
            began: utc(now),
            id: id.ordinal.0,
            node: by.node,
            kind: EmergencyKind::Return,
            dialled: String::new(),
            trunk: None,
            progress: Progress::Dialled,
            ..first
        };
        let call = LocalCall {
            report,
            invitation,
            route: None,
            outgoing: None,
            answered: None,
            failure: None,
        };
        self.begin_local_call(now, id, invite, new, call);
    }

    fn begin_local_call(
        &mut self,
        now: Now,
        id: LegId,
        invite: Incoming<'_>,
        new: NewCall,
        call: LocalCall,
    ) {
        let server_tx = invite.server_tx;
        // A phone that has lost its earlier calls must still get through.
        let is_like = |other: &&LocalCall| {
            (&other.report.origin.phone, other.report.kind)
                == (&call.report.origin.phone, call.report.kind)
        };
        let mut earlier: Vec<_> = self
            .core
            .emergencies
            .calls
            .iter()
            .filter(|(_, other)| is_like(other))
            .map(|(id, other)| (other.report.began, *id))
            .collect();
        // Anybody can dial a shown number, and must not push the rescuers off the line.
        if call.report.kind == EmergencyKind::Return
            && earlier.len() >= EMERGENCY_CALLS_PER_PHONE_MAX
        {
            return self.core.refuse_call(
                now,
                server_tx,
                StatusCode::BUSY_HERE,
                "the phone has several return calls",
            );
        }
        earlier.sort_unstable();
        for (_, old) in earlier.into_iter().rev().skip(EMERGENCY_CALLS_PER_PHONE_MAX - 1) {
            self.with_leg(old, |core, leg| core.hang_up(now, leg, LegEnd::Done));
        }
        let core = &mut self.core;
        // Somebody is told even if the call fails right here.
        core.output(Output::Emergency(Box::new(call.report.clone())));
        let has_no_trunk = call.route.as_ref().is_some_and(|route| route.trunks.is_empty());
        core.emergencies.calls.insert(id, call);
        // Another node may have a trunk in its own settings, and the phone tries it after this refusal.
        if has_no_trunk {
            return core.refuse_call(
                now,
                server_tx,
                StatusCode::SERVICE_UNAVAILABLE,
                "no trunk for emergency calls",
            );
        }
        self.accept_invite(now, invite, NewCall { local_id: Some(id), ..new });
    }
}

impl Core {
    fn local_leg_id(&mut self) -> LegId {
        let [high, low] = [(); 2].map(|()| u64::from(self.prng.below(1 << 28)));
        LegId { ordinal: Ordinal(FIRST_ORDINAL | high << 28 | low), ..LegId::default() }
    }

    pub(crate) fn awaits_return_calls(&self) -> bool {
        !self.emergencies.shown.is_empty() || !self.trunks.emergency.awaiting_return.is_empty()
    }

    /// True for an INVITE to what is an emergency number at some site.
    pub(crate) fn may_be_emergency(&self, invite: &Request) -> bool {
        digits_of(invite).is_some_and(|digits| self.trunks.emergency.numbers.contains(&digits))
    }

    /// True for an INVITE whose number ends like one that rescuers may call back. Its trunk's spelling is not known yet.
    pub(crate) fn may_be_return_call(&self, invite: &Request) -> bool {
        let mut known =
            self.trunks.emergency.awaiting_return.iter().chain(self.emergencies.shown.values());
        known.any(|call| {
            let shown = &call.origin.shown_number;
            let end = shown.get(shown.len().saturating_sub(TELLING_DIGITS)..).unwrap_or(shown);
            dialled(&invite.uri).is_some_and(|number| number.ends_with(end))
        })
    }

    /// Notes why the outgoing leg of an emergency call has not come about.
    pub(crate) fn local_leg_failed(&mut self, leg: LegId, fact: Fact) {
        let call = self.emergencies.calls.values_mut().find(|call| call.outgoing == Some(leg));
        if let (Some(call), Fact::Failed(cause)) = (call, fact) {
            call.failure = Some(cause.into());
        }
    }

    /// The first of an emergency call's trunks that has an address left. Addresses that fail come last.
    pub(crate) fn emergency_peer(
        &mut self,
        now: Now,
        route: &Route,
        fits: impl Fn(&Name, SocketAddr) -> bool,
    ) -> Option<(Name, SocketAddr)> {
        let found = route.trunks.iter().filter_map(|name| {
            let line = self.trunks.get(name)?;
            let at = line.pick_peer(now, &mut self.prng, |at| fits(name, at))?;
            Some((!line.works_at(now, at), name, at))
        });
        found.min_by_key(|(fails, ..)| *fails).map(|(_, name, at)| (name.clone(), at))
    }
}
