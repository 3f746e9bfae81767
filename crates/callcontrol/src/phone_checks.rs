//! Asks failed phones by OPTIONS whether they are back, so that their agents work again without anybody's command.
//!
//! A phone may answer OPTIONS and still fail every call, and each such call delays a caller. So the pause before a
//! check grows with each failure.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use tandem_cluster::{calls::binding::PhoneTarget, command::Command, ids::AgentId};
use tandem_sip::{
    message::{CallId, Method, NameAddr, Request, Response, Uri},
    transaction::{ClientTx, Hop},
};

use crate::{
    core::{Core, NO_OWNER, TicketUse},
    io::{Note, Now, Output},
    leg::{
        admission::sip_transport,
        reinvite::{Settled, is_peers_own},
        ring::phone_address,
    },
    limits::{
        FACT_WITHIN, PEER_ANSWERS_WITHIN, PHONE_CHECK_AFTER, PHONE_CHECK_AFTER_MAX,
        PHONE_CHECKS_AT_ONCE, PHONE_FAILURES_KEPT, PHONE_LOOK_EVERY,
    },
    replies::uri_of,
};

/// The phones that this node checks, or has checked lately.
#[derive(Debug, Default)]
pub(crate) struct PhoneChecks {
    next_look: Option<Instant>,
    phones: BTreeMap<AgentId, Checked>,
    asked: BTreeMap<ClientTx, AskedPhone>,
}

#[derive(Debug, Clone)]
struct AskedPhone {
    agent: AgentId,
    contact_uri: String,
    hop: Hop,
}

impl PhoneChecks {
    /// Checks that have no answer yet.
    pub(crate) fn open(&self) -> usize {
        self.asked.len()
    }

    /// The agent's phone has taken a call, so its next failure is a first one.
    pub(crate) fn forget(&mut self, agent: AgentId) {
        self.phones.remove(&agent);
    }
}

#[derive(Debug)]
struct Checked {
    /// How often it has failed again after a check.
    relapses: u32,
    state: Check,
}

#[derive(Debug, PartialEq, Eq)]
enum Check {
    Due(Instant),
    /// An OPTIONS request is on its way to this address. Over UDP it is repeated at least every 4 s.
    Asked(String),
    /// The phone has answered, or needs no check any more, since then.
    Over(Instant),
}

fn pause_after(relapses: u32) -> Duration {
    PHONE_CHECK_AFTER.saturating_mul(4_u32.saturating_pow(relapses)).min(PHONE_CHECK_AFTER_MAX)
}

impl Core {
    /// Asks which phones need a check. The renewals of the lease time this, so an idle node needs no timer for it.
    pub(crate) fn look_for_failed_phones(&mut self, now: Now) {
        if self.phone_checks.next_look.is_none_or(|at| at <= now.instant) {
            self.phone_checks.next_look = Some(now.instant + PHONE_LOOK_EVERY);
            self.output(Output::LookUpFailedPhones);
        }
    }

    /// Checks those of the failed phones whose pause is over.
    pub(crate) fn failed_phones_found(&mut self, now: Now, failed: &[(AgentId, PhoneTarget)]) {
        let listed: BTreeSet<AgentId> = failed.iter().map(|(agent, _)| *agent).collect();
        self.phone_checks.phones.retain(|agent, checked| match checked.state {
            Check::Over(since) => now.instant - since < PHONE_FAILURES_KEPT,
            // Somebody has made the agent ready, or another node checks the phone now.
            _ => listed.contains(agent),
        });
        let mut room = PHONE_CHECKS_AT_ONCE;
        for phones in failed.chunk_by(|one, other| one.0 == other.0) {
            let Some((agent, phone)) = phones.first() else { continue };
            let first = || Checked { relapses: 0, state: Check::Due(now.instant + pause_after(0)) };
            let checked = self.phone_checks.phones.entry(*agent).or_insert_with(first);
            let is_due = match &checked.state {
                Check::Due(at) => *at <= now.instant,
                Check::Asked(source) => *source != phone.source,
                // The log may not have heard of the answer yet.
                Check::Over(since) if now.instant - *since < PEER_ANSWERS_WITHIN => false,
                Check::Over(_) => {
                    checked.relapses += 1;
                    checked.state = Check::Due(now.instant + pause_after(checked.relapses));
                    false
                }
            };
            if is_due && room > 0 && self.may_act(now) {
                room -= 1;
                // The newest comes last, so that the state names it.
                phones.iter().rev().for_each(|(_, phone)| self.check_phone(now, *agent, phone));
            }
        }
    }

    fn check_phone(&mut self, now: Now, agent: AgentId, phone: &PhoneTarget) {
        // The relay checks a line all the time.
        if let Some(line) = phone.line() {
            if self.lines.is_connected(&line) {
                self.phone_is_back(now, agent);
            }
            return;
        }
        let Some((client_tx, hop)) = self.send_options(now, phone) else { return };
        let asked = AskedPhone { agent, contact_uri: phone.contact_uri.clone(), hop };
        self.phone_checks.asked.insert(client_tx, asked);
        if let Some(checked) = self.phone_checks.phones.get_mut(&agent) {
            checked.state = Check::Asked(phone.source.clone());
        }
    }

    fn phone_is_back(&mut self, now: Now, agent: AgentId) {
        if let Some(checked) = self.phone_checks.phones.get_mut(&agent) {
            checked.state = Check::Over(now.instant);
        }
        // Should this get lost, the phone stays in the list and is checked again.
        let (ticket, command) = (self.ticket(TicketUse::Nothing), Command::DeviceAlive { agent });
        self.output(Output::Propose { ticket, command, within: FACT_WITHIN });
    }

    /// Asks a peer outside of any dialog whether it is there.
    pub(crate) fn send_options(&mut self, now: Now, peer: &PhoneTarget) -> Option<(ClientTx, Hop)> {
        let own = uri_of("tandem", &self.settings.realm);
        let target = Uri::parse(&peer.contact_uri).unwrap_or_else(|_| own.clone());
        let (mut from, to) = (NameAddr::from_uri(own), NameAddr::from_uri(target.clone()));
        from.set_tag(self.prng.token());
        let options =
            Request::new(Method::Options, target, from, to, CallId::random(&mut self.prng), 1);
        let (at, transport) = phone_address(peer, self.settings.udp);
        let hop = self.hop(sip_transport(transport), at, None);
        let hop = self.speakers.only_to_registered(&peer.contact_uri, hop);
        match self.sip.send_request(now.instant, options, &hop, NO_OWNER) {
            Ok(client_tx) => Some((client_tx, hop)),
            Err(error) => {
                self.note(Note::Unexpected { what: format!("a peer was not checked: {error}") });
                None
            }
        }
    }

    /// Handles the response to a check, or its timeout (`None`). False when the request was no check.
    pub(crate) fn checked_phone_responds(
        &mut self,
        now: Now,
        client_tx: ClientTx,
        response: Option<&Response>,
    ) -> bool {
        let checks = &mut self.phone_checks;
        let Some(AskedPhone { agent, contact_uri, hop }) = checks.asked.get(&client_tx).cloned()
        else {
            return false;
        };
        let status = response.map(|response| response.status);
        if status.is_some_and(|status| !status.is_final()) {
            return true;
        }
        checks.asked.remove(&client_tx);
        let checked = checks.phones.get_mut(&agent);
        let Some(checked) = checked.filter(|checked| !matches!(checked.state, Check::Over(_)))
        else {
            return true;
        };
        // Many phones refuse OPTIONS, which shows that they are there. A proxy's 404 does not.
        if status.is_some_and(|status| is_peers_own(status) && Settled::by(status) != Settled::Gone)
        {
            self.repeat_bye(now, agent, &contact_uri, &hop);
            self.phone_is_back(now, agent);
        } else {
            checked.state = Check::Due(now.instant + PHONE_CHECK_AFTER);
        }
        true
    }
}
