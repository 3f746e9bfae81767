//! The ways to the other end of an emergency call, and what their INVITEs say. One that fails is followed by the next.

use std::{
    collections::{BTreeSet, VecDeque},
    net::SocketAddr,
};

use bytes::Bytes;
use tandem_cluster::{
    calls::{
        binding::PhoneTarget,
        leg::{Invitation, Owner, Protection, Transport},
    },
    ids::LegId,
    outgoing::running::Attempt,
};
use tandem_routing::{
    command::DeclineCause,
    name::{CallerNumber, Name},
    trunk::Encryption,
};
use tandem_sip::{
    message::{HeaderName, Headers, Request},
    sdp::with_parts,
    text::SipText,
};

use super::{NextAttempt, ReturnCall, location::Location};
use crate::{
    core::Core,
    dialling::Help,
    io::{Now, PhoneAccount},
    leg::{facts::Fact, ring::is_same_phone},
};

/// The priority of the rescuers' return call (RFC 7090).
pub(super) const PSAP_CALLBACK: &str = "psap-callback";

/// What sets the outgoing leg of an emergency call apart.
#[derive(Debug, Clone, Default)]
pub(crate) struct EmergencyInvite {
    /// The configured trunks, in their order.
    pub(crate) trunks: Vec<Name>,
    /// The number by which the rescuers find the address.
    pub(crate) shown_number: Option<String>,
    pub(super) headers: Headers,
    /// The parts of the body that go beside our offer.
    parts: Vec<Bytes>,
}

impl EmergencyInvite {
    pub(crate) fn for_help(trunks: &[Name], shown_number: Option<&String>) -> Self {
        let mut headers = Headers::new();
        headers.push(HeaderName::Priority, SipText::from_static("emergency"));
        Self {
            trunks: trunks.to_vec(),
            shown_number: shown_number.cloned(),
            headers,
            parts: Vec::new(),
        }
    }

    pub(super) fn for_phone(attempt: &Attempt) -> Self {
        let mut invite = Self::default();
        if attempt.is_psap_callback {
            invite.headers.push(HeaderName::Priority, SipText::from_static(PSAP_CALLBACK));
        }
        invite
    }

    pub(super) fn add_location(&mut self, location: &Location) {
        for header in location.headers.iter() {
            self.headers.push(header.name.clone(), header.value.clone());
        }
        self.parts.clone_from(&location.parts);
    }

    /// Completes an INVITE that has our offer as its body.
    pub(crate) fn add_to(&self, invite: &mut Request) {
        for header in self.headers.iter() {
            invite.headers.push(header.name.clone(), header.value.clone());
        }
        if !self.parts.is_empty() {
            let (content_type, body) = with_parts(&invite.body, &self.parts);
            invite.headers.set(HeaderName::ContentType, content_type);
            invite.body = body;
        }
    }
}

impl Core {
    /// There is none if this node has no trunk. A carrier may refuse or lose a large INVITE, so the location is left out at
    /// the second attempt.
    pub(super) fn attempts_for_help(
        &self,
        help: &Help,
        phone: &Name,
        has_location: bool,
    ) -> VecDeque<NextAttempt> {
        let (owner, route) = (self.owner_now(), &help.route);
        let own_trunk =
            if route.trunks.is_empty() { self.trunks.emergency.own_trunk } else { None };
        if route.trunks.is_empty() && own_trunk.is_none() {
            return VecDeque::new();
        }
        let shown = if help.shown_number.is_empty() { phone.as_str() } else { &help.shown_number };
        let attempt = |(number, has_location): (&String, bool)| NextAttempt {
            has_location,
            attempt: Attempt {
                invitation: Invitation {
                    caller: CallerNumber::new(shown),
                    agent: phone.clone(),
                    called: phone.clone(),
                    by: owner,
                    target: target_of_number(number, own_trunk, owner),
                },
                others: Vec::new(),
                protection: Protection::OpportunisticSrtp,
                trunks: route.trunks.clone(),
                shown_number: route.shown_number.clone(),
                is_psap_callback: false,
            },
        };
        let located = has_location.then_some((&help.number, true));
        let plain = [&help.number].into_iter().chain(&help.otherwise).map(|number| (number, false));
        located.into_iter().chain(plain).map(attempt).collect()
    }

    /// The phone of a return call was looked up. It rings wherever it is registered, and where it has dialled from. Only the
    /// node at which it has registered is sure to reach it, so that one tries first.
    pub(crate) fn returned_phone_found(
        &mut self,
        now: Now,
        returning: &ReturnCall,
        account: Option<&PhoneAccount>,
    ) {
        let (own, may_ask_others) = (self.owner_now(), self.may_report(now));
        let Some(call) = self.emergencies.calls.get_mut(&returning.call) else { return };
        let origin = &call.row.call.origin;
        let dialled_from =
            origin.return_to.as_ref().expect("a call that awaits its return has a phone");
        let mut bindings: Vec<_> =
            account.iter().flat_map(|it| it.bindings.iter().chain(&it.earlier_bindings)).collect();
        let is_another_phone =
            |target: &PhoneTarget| !is_same_phone(&target.contact_uri, &dialled_from.contact_uri);
        bindings.sort_by_key(|row| (is_another_phone(&row.target), std::cmp::Reverse(row.written)));
        let likeliest = bindings.first().map(|row| row.target.edge);
        let elsewhere = likeliest.filter(|edge| may_ask_others && edge.node != own.node);
        let protection = match account.map(|account| account.encryption) {
            Some(Encryption::Always) if dialled_from.transport == Transport::Tls => {
                Protection::Srtp
            }
            Some(Encryption::Never) => Protection::Plain,
            Some(Encryption::Always | Encryption::IfOffered) | None => {
                Protection::OpportunisticSrtp
            }
        };
        let ring = |by: Owner, target: PhoneTarget, others: Vec<PhoneTarget>| {
            let (phone, caller) = (origin.phone.clone(), returning.caller.clone());
            let attempt = Attempt {
                invitation: Invitation { target, agent: phone.clone(), caller, called: phone, by },
                others,
                protection,
                trunks: Vec::new(),
                shown_number: None,
                is_psap_callback: returning.is_psap_callback,
            };
            NextAttempt { attempt, has_location: false }
        };
        let attempt = |by: Owner| {
            let mut targets: Vec<&PhoneTarget> = bindings.iter().map(|row| &row.target).collect();
            targets.sort_by_key(|target| target.edge.node != by.node);
            targets.push(dialled_from);
            let (mut contacts, mut sources) = (BTreeSet::new(), BTreeSet::new());
            targets.retain(|it| {
                contacts.insert(&it.contact_uri) & sources.insert((&it.source, it.transport))
            });
            targets.retain(|target| target.line().is_none());
            let (first, others) = targets.split_first()?;
            Some(ring(by, (*first).clone(), others.iter().copied().cloned().collect()))
        };
        let mut untried = VecDeque::new();
        // A browser rings alone, whichever node has the leg. The agent's SIP phones ring if it is gone.
        if dialled_from.line().is_some() {
            untried.push_back(ring(own, dialled_from.clone(), Vec::new()));
        }
        untried.extend(elsewhere.into_iter().chain([own]).filter_map(attempt));
        call.untried = Some(untried);
        if let Some(account) = account {
            (call.row.phone, call.row.agent) = (account.phone, account.seated);
        }
    }

    /// A phone has refused the offer of a return call. It may demand keys that it was not offered, or know none.
    pub(crate) fn offer_otherwise(&mut self, leg: LegId) {
        let Some(call) =
            self.call_of_leg(leg).filter(|call| call.is_return() && call.failure.is_none())
        else {
            return;
        };
        if let (Some((_, refused)), Some(untried)) = (&call.row.called, &mut call.untried) {
            for protection in [Protection::Plain, Protection::Srtp] {
                if protection != refused.protection {
                    let attempt = Attempt { protection, ..refused.clone() };
                    untried.push_front(NextAttempt { attempt, has_location: false });
                }
            }
        }
    }

    /// Makes the next attempt the same as this leg's, by the other trunks.
    pub(crate) fn call_anew_without(&mut self, leg: LegId, trunk: Option<&Name>) {
        let Some(call) = self.call_of_leg(leg) else { return };
        if let (Some((called, attempt)), Some(untried)) = (&call.row.called, &mut call.untried) {
            let mut attempt = attempt.clone();
            attempt.trunks.retain(|name| Some(name) != trunk);
            if called.id == leg && !attempt.trunks.is_empty() {
                untried.push_front(NextAttempt { attempt, has_location: true });
            }
        }
    }

    /// Notes why the outgoing leg of an emergency call has not come about.
    pub(crate) fn emergency_leg_failed(&mut self, leg: LegId, fact: Fact) {
        let Fact::Failed(cause) = fact else { return };
        if let Some(consulted) = self.emergencies.consulted.get_mut(&leg) {
            consulted.failure = Some(cause.into());
        }
        let is_called =
            |call: &&mut super::LocalCall| call.called().is_some_and(|called| called.id == leg);
        let Some(call) = self.call_of_leg(leg).filter(is_called) else { return };
        call.failure = Some(cause.into());
        // Somebody has heard the phone ring. Rescuers are tried in every way.
        if call.is_return()
            && matches!(
                cause,
                DeclineCause::NotAnswered | DeclineCause::Busy | DeclineCause::Refused
            )
        {
            call.untried = Some(VecDeque::new());
        }
    }

    /// The first of an emergency call's trunks that has an address left. Addresses that fail come last.
    pub(crate) fn emergency_peer(
        &mut self,
        now: Now,
        invite: &EmergencyInvite,
        fits: impl Fn(&Name, SocketAddr) -> bool,
    ) -> Option<(Name, SocketAddr)> {
        let found = invite.trunks.iter().filter_map(|name| {
            let line = self.trunks.get(name)?;
            let at = line.pick_peer(now, &mut self.prng, |at| fits(name, at))?;
            Some((!line.works_at(now, at), name, at))
        });
        found.min_by_key(|(fails, ..)| *fails).map(|(_, name, at)| (name.clone(), at))
    }
}

/// The owner finds the address of a configured trunk for each INVITE.
pub(super) fn target_of_number(
    number: &str,
    own_trunk: Option<SocketAddr>,
    edge: Owner,
) -> PhoneTarget {
    let (contact_uri, source) = match own_trunk {
        Some(at) => (format!("sip:{number}@{at}"), at.to_string()),
        None => (format!("tel:{number}"), String::new()),
    };
    PhoneTarget { contact_uri, transport: Transport::Udp, source, edge }
}
