//! Registers a trunk's account at its carrier (RFC 3261 section 10.2), while the log gives this node that duty.
//!
//! A node that takes the duty over also removes the Contacts of other nodes. The carrier would otherwise keep sending
//! calls to a lost node until its registration expires.

use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};

use tandem_cluster::trunk::Registration;
use tandem_sip::{
    message::{
        CallId, Contacts, HeaderName, Method, NameAddr, Request, Response, StatusCode, escape_user,
    },
    transaction::ClientTx,
};

use super::{Role, TrunkState, is_challenge, is_server_failure};
use crate::{
    core::Core,
    io::Now,
    limits::{
        TRUNK_ANSWERS_WITHIN, TRUNK_CHALLENGES_MAX, TRUNK_REFUSED_AGAIN, TRUNK_REGISTER_AGAIN,
        TRUNK_REGISTER_S_MAX,
    },
    replies::address_of,
};

/// Our registration at one carrier.
#[derive(Debug, Default)]
pub(super) struct Account {
    pub(super) state: Registration,
    /// All our REGISTERs have this Call-ID, with a rising CSeq (section 10.2.4).
    call_id: Option<CallId>,
    cseq: u32,
    /// When the next REGISTER is due; `None`: at once.
    due: Option<Instant>,
    /// The address that has our registration.
    peer: Option<SocketAddr>,
    /// What a 423 asked for.
    lifetime_s_min: u32,
    open: Option<Open>,
    /// Contacts of other nodes that the carrier still has.
    stale: Vec<NameAddr>,
}

/// A REGISTER without a final response.
#[derive(Debug)]
struct Open {
    client_tx: ClientTx,
    request: Request,
    peer: SocketAddr,
    sent: Instant,
    challenges: u32,
    purpose: Purpose,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Register,
    Remove,
}

impl Account {
    /// The trunk's settings, its password or our duty have changed, so a registrar registers again at once.
    pub(super) fn changed(self, role: Role) -> Self {
        let state = if role == Role::Registrar { self.state } else { Registration::None };
        Self { state, call_id: self.call_id, cseq: self.cseq, ..Self::default() }
    }
}

impl Core {
    /// Sends the REGISTER that is due, and returns when to look again.
    pub(super) fn keep_registered(&mut self, now: Now, line: &mut TrunkState) -> Option<Instant> {
        if line.listing.role != Role::Registrar {
            return None;
        }
        let lifetime_s = line.trunk.register_s?;
        if let Some(open) = &line.account.open {
            let overdue = Some(open.sent).max(self.acting_since)? + TRUNK_ANSWERS_WITHIN;
            if now.instant < overdue {
                return Some(overdue);
            }
            self.register_answered(now, line, open.client_tx, None);
        }
        let held_at = line.account.peer.filter(|at| line.works_at(now, *at));
        let peer = held_at.or_else(|| line.pick_peer(now, &mut self.prng, |_| true))?;
        // A carrier's servers may not share their registrations.
        let must_move = line.account.peer.is_some_and(|at| at != peer && line.works_at(now, peer));
        let is_due = must_move || line.account.due.is_none_or(|due| due <= now.instant);
        let (contact, lifetime_s, purpose) = if is_due {
            line.account.due = Some(now.instant + TRUNK_REGISTER_AGAIN);
            line.account.peer = None;
            let lifetime_s = lifetime_s.max(line.account.lifetime_s_min);
            (self.account_contact(line), lifetime_s, Purpose::Register)
        } else if let Some(stale) = line.account.stale.pop() {
            (stale, 0, Purpose::Remove)
        } else {
            return line.account.due;
        };
        let request = self.register_request(line, &contact, lifetime_s)?;
        self.send_register(now, line, request, peer, (purpose, 0));
        Some(now.instant + TRUNK_ANSWERS_WITHIN)
    }

    /// Removes our Contact for a trunk that is gone or no longer registers (section 10.2.2). It is tried once.
    pub(super) fn unregister(&mut self, now: Now, line: &mut TrunkState) {
        let asked = line.account.open.as_ref().map(|open| open.peer);
        let Some(peer) = line.account.peer.or(asked) else { return };
        let mut old = TrunkState {
            trunk: line.trunk.clone(),
            listing: line.listing.clone(),
            account: std::mem::take(&mut line.account),
            peers: Vec::new(),
            networks: line.networks.clone(),
            report_after: None,
        };
        let contact = self.account_contact(&old);
        if let Some(request) = self.register_request(&mut old, &contact, 0) {
            self.send_register(now, &mut old, request, peer, (Purpose::Remove, 0));
            self.keep_unregistering(old);
        }
    }

    pub(super) fn keep_unregistering(&mut self, line: TrunkState) {
        if line.account.open.is_some() {
            self.trunks.unregistering.insert(line.trunk.name.clone(), line);
        }
    }

    fn register_request(
        &mut self,
        line: &mut TrunkState,
        contact: &NameAddr,
        lifetime_s: u32,
    ) -> Option<Request> {
        let mut request = self.own_request(line, Method::Register)?;
        request.call_id = line.account.call_id.get_or_insert(request.call_id).clone();
        request.headers.push_address(HeaderName::Contact, contact);
        request.headers.push(HeaderName::Expires, lifetime_s.into());
        Some(request)
    }

    fn account_contact(&self, line: &TrunkState) -> NameAddr {
        self.contact_of(&escape_user(line.user().as_bytes()), line.transport())
    }

    fn send_register(
        &mut self,
        now: Now,
        line: &mut TrunkState,
        mut request: Request,
        peer: SocketAddr,
        (purpose, challenges): (Purpose, u32),
    ) {
        line.account.cseq += 1;
        request.cseq.number = line.account.cseq;
        let (asked, sent) = (self.ask_trunk(now, line, request.clone(), peer), now.instant);
        line.account.open =
            asked.map(|client_tx| Open { client_tx, request, peer, sent, challenges, purpose });
    }

    pub(super) fn register_answered(
        &mut self,
        now: Now,
        line: &mut TrunkState,
        client_tx: ClientTx,
        response: Option<&Response>,
    ) {
        let Some(mut open) = line.account.open.take_if(|open| open.client_tx == client_tx) else {
            return;
        };
        if let Some(challenge) = response.filter(|response| is_challenge(response.status))
            && open.challenges < TRUNK_CHALLENGES_MAX
            && self.authorize_for(line, &mut open.request, challenge)
        {
            let next = (open.purpose, open.challenges + 1);
            return self.send_register(now, line, open.request, open.peer, next);
        }
        match response {
            // A Contact that was not removed expires by itself.
            _ if open.purpose == Purpose::Remove => {}
            Some(response) if response.status.is_success() => {
                self.registered(now, line, &open, response);
            }
            Some(response) if !is_server_failure(Some(response)) => {
                self.register_refused(now, line, &open, response);
            }
            _ => {
                line.avoid(now, open.peer);
                let next = line.pick_peer(now, &mut self.prng, |at| line.works_at(now, at));
                line.account.due = next.is_none().then(|| now.instant + TRUNK_REGISTER_AGAIN);
                if next.is_none() {
                    let refused =
                        |it: &Response| Registration::Refused { status: it.status.code() };
                    self.set_registration(line, response.map_or(Registration::Unanswered, refused));
                }
            }
        }
    }

    fn registered(&mut self, now: Now, line: &mut TrunkState, open: &Open, response: &Response) {
        let contacts = match response.headers.contacts() {
            Ok(Some(Contacts::List(contacts))) => contacts,
            _ => Vec::new(),
        };
        let ours = Some(self.settings.public(line.transport()));
        let own = contacts.iter().find(|contact| address_of(&contact.uri) == ours);
        let of_contact = own.and_then(|own| own.params.value("expires")?.to_str()?.parse().ok());
        let granted_s = of_contact.or(response.headers.expires_s().ok().flatten());
        let asked_s = lifetime_s(&open.request);
        let lifetime = Duration::from_secs(granted_s.unwrap_or(asked_s).min(asked_s).into());
        let is_stale = |contact: &&NameAddr| {
            let at = address_of(&contact.uri);
            at != ours && at.is_some_and(|at| self.trunks.other_nodes.contains(&at))
        };
        let stale = contacts.iter().filter(is_stale);
        line.account.stale = stale.map(|it| NameAddr::from_uri(it.uri.detached())).collect();
        // Half the lifetime leaves room for a failover to the carrier's next address.
        line.account.due = Some(now.instant + (lifetime / 2).max(TRUNK_ANSWERS_WITHIN));
        line.account.peer = Some(open.peer);
        self.set_registration(line, Registration::Registered);
    }

    fn register_refused(
        &mut self,
        now: Now,
        line: &mut TrunkState,
        open: &Open,
        response: &Response,
    ) {
        let longer = lifetime_s(&open.request) + 1..=TRUNK_REGISTER_S_MAX;
        if response.status == StatusCode::INTERVAL_TOO_BRIEF
            && line.account.lifetime_s_min == 0
            && let Ok(Some(least)) = response.headers.min_expires_s()
            && longer.contains(&least)
        {
            (line.account.lifetime_s_min, line.account.due) = (least, None);
            return;
        }
        // Carriers lock accounts that keep sending a wrong password.
        line.account.due = Some(now.instant + TRUNK_REFUSED_AGAIN);
        line.account.lifetime_s_min = 0;
        self.set_registration(line, Registration::Refused { status: response.status.code() });
    }

    fn set_registration(&mut self, line: &mut TrunkState, state: Registration) {
        if std::mem::replace(&mut line.account.state, state) == state {
            return;
        }
        let trunk = &line.trunk.name;
        match state {
            Registration::Registered => self.trunk_works(trunk, "this node is registered".into()),
            Registration::Refused { status } => {
                self.trunk_fails(
                    trunk,
                    format!("the carrier refuses the registration with {status}"),
                );
            }
            Registration::Unanswered => {
                self.trunk_fails(trunk, "no address answers the registration".into());
            }
            Registration::None => {}
        }
    }
}

fn lifetime_s(register: &Request) -> u32 {
    register.headers.expires_s().ok().flatten().unwrap_or_default()
}
