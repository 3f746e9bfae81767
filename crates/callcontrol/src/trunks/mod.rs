//! The trunks of one node: those of the cluster's configuration, and those of its own settings.
//!
//! The log says which trunks exist and which node registers each (`directory`). This node looks up their names
//! (`names`), checks their addresses (`peers`), registers (`registration`), and reports what it finds. `trial` tests one for
//! an operator. Calls on them are in `leg/`.
//!
//! A trunk of the node's settings has no hosts and no account, so it needs none of that care. The log does not know it. So
//! this node counts its calls, and finds the trunk of an adopted leg by the address of the peer.

mod directory;
mod findings;
pub(crate) mod incoming;
mod names;
pub(crate) mod numbers;
mod peers;
mod registration;
mod trial;

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Instant,
};

use tandem_cluster::{calls::trunk::password_context, command::Command, seal};
use tandem_routing::{
    name::Name,
    trunk::{Identity, Transport as TrunkTransport, Trunk},
};
use tandem_sip::{
    auth::DigestClient,
    identity::Trust,
    message::{CallId, Method, NameAddr, Request, Response, StatusCode, Uri, escape_user},
    transaction::{ClientTx, Transport},
};

pub use directory::Directory;
use directory::{Listing, Role};
pub use findings::{Check, Finding, Verdict};
use names::Lookup;
pub use names::{Family, Found, Query, Resolved};
use peers::Peer;
use registration::Account;
use trial::Trial;
pub use trial::{TrialId, TrunkTest};

use crate::{
    core::{Core, NO_OWNER, TicketUse},
    io::{Note, Now, Output},
    limits::{FACT_WITHIN, TRUNK_REPORT_AGAIN},
    settings::Network,
};

#[derive(Debug, Default)]
pub(crate) struct Trunks {
    pub(crate) machine_version: u16,
    site_plan: Option<&'static tandem_numbers::Plan>,
    pub(crate) emergency: crate::emergency::directory::EmergencyDirectory,
    other_nodes: Vec<SocketAddr>,
    /// Those of the cluster's configuration.
    by_name: BTreeMap<Name, TrunkState>,
    /// Those of the node's settings, in their order.
    of_node: Vec<TrunkState>,
    /// Trunks as they were, until the carrier has answered the REGISTER that removes our Contact.
    unregistering: BTreeMap<Name, TrunkState>,
    lookups: BTreeMap<Query, Lookup>,
    /// Our OPTIONS and REGISTER requests whose transactions are open.
    asked: BTreeMap<ClientTx, Name>,
    trials: BTreeMap<TrialId, Trial>,
    /// When [`Core::tend_trunks`] has something to do.
    due: Option<Instant>,
}

/// One trunk.
#[derive(Debug)]
pub(crate) struct TrunkState {
    pub(crate) trunk: Trunk,
    listing: Listing,
    peers: Vec<Peer>,
    /// Where its calls and their audio come from.
    pub(crate) networks: Arc<[Network]>,
    account: Account,
    /// Where the other node that was registered last speaks SIP, while the carrier may still have its Contact.
    held_by: Vec<SocketAddr>,
    /// The earliest time for the next report.
    report_after: Option<Instant>,
}

impl Trunks {
    pub(crate) fn new(of_node: &[Trunk]) -> Self {
        Self {
            of_node: of_node.iter().cloned().map(TrunkState::of_node).collect(),
            ..Self::default()
        }
    }

    /// The trunks that may bring a call from this address, those of the node's settings first.
    fn at(&self, source: IpAddr) -> impl Iterator<Item = &TrunkState> {
        let all = self.of_node.iter().chain(self.by_name.values());
        all.filter(move |state| state.listing.role.uses_trunk() && state.has_address(source))
    }

    /// The trunk of the node's settings that has this address.
    pub(crate) fn of_node_at(&self, address: IpAddr) -> Option<&TrunkState> {
        self.of_node.iter().find(|state| state.has_address(address))
    }

    pub(crate) fn of_node_named(&self, name: &Name) -> Option<&TrunkState> {
        self.of_node.iter().find(|state| state.trunk.name == *name)
    }

    /// The trunk that the log knows by this name.
    pub(crate) fn get(&self, name: &Name) -> Option<&TrunkState> {
        self.by_name.get(name)
    }

    pub(crate) fn next_due(&self) -> Option<Instant> {
        self.due
    }

    /// A new epoch has dropped all transactions, and the log counts none of our reports any more.
    pub(crate) fn start_again(&mut self, now: Now) {
        self.asked.clear();
        self.unregistering.clear();
        for line in self.by_name.values_mut() {
            line.peers.iter_mut().for_each(Peer::forget_check);
            line.account = Account::default();
        }
        self.wake(now);
    }

    pub(crate) fn transaction_ended(&mut self, client_tx: ClientTx) {
        self.asked.remove(&client_tx);
    }

    fn wake(&mut self, now: Now) {
        self.due = (!self.by_name.is_empty() || !self.trials.is_empty()).then_some(now.instant);
    }
}

impl TrunkState {
    fn of_node(trunk: Trunk) -> Self {
        Self {
            networks: accepted_networks(&trunk).collect(),
            trunk,
            listing: Listing::of_node(),
            peers: Vec::new(),
            account: Account::default(),
            held_by: Vec::new(),
            report_after: None,
        }
    }

    /// False for a trunk of the node's settings.
    pub(crate) fn is_in_log(&self) -> bool {
        self.listing.role != Role::OnlyUser
    }

    fn has_address(&self, address: IpAddr) -> bool {
        self.networks.iter().any(|network| network.contains(address))
    }

    pub(crate) fn transport(&self) -> Transport {
        match self.trunk.transport {
            TrunkTransport::Udp => Transport::Udp,
            TrunkTransport::Tcp => Transport::Tcp,
            TrunkTransport::Tls => Transport::Tls,
        }
    }

    pub(crate) fn trust(&self) -> Trust {
        match self.trunk.identity {
            Identity::Trusted => Trust::Trusted,
            Identity::Untrusted => Trust::Untrusted,
        }
    }

    pub(crate) fn has_password(&self) -> bool {
        self.listing.password.is_some()
    }

    /// `sip:user@domain`, or the domain alone; `None` for a trunk without hosts.
    pub(crate) fn uri(&self, user: Option<&str>) -> Option<Uri> {
        let domain = self.trunk.domain.as_ref().or(self.trunk.hosts.first())?;
        let user = user.map(|user| format!("{}@", escape_user(user.as_bytes())));
        Uri::parse(&format!("sip:{}{domain}", user.unwrap_or_default())).ok()
    }

    /// The user part of our own address at the carrier.
    pub(crate) fn user(&self) -> &str {
        let user = self.trunk.user.as_deref().unwrap_or("tandem");
        // Some carriers authenticate `user@domain`.
        user.split_once('@').map_or(user, |(user, _)| user)
    }
}

impl Core {
    pub(crate) fn directory_changed(&mut self, now: Now, directory: Directory) {
        let Directory { machine_version, trunks, other_nodes, site_plan, emergency } = directory;
        (self.trunks.site_plan, self.trunks.emergency) = (site_plan, emergency);
        (self.trunks.machine_version, self.trunks.other_nodes) = (machine_version, other_nodes);
        let mut known = std::mem::take(&mut self.trunks.by_name);
        let registers = |name: &Name| {
            trunks.iter().any(|(trunk, _)| trunk.name == *name && trunk.register_s.is_some())
        };
        self.trunks.unregistering.retain(|name, _| !registers(name));
        for line in known.values_mut().filter(|line| !registers(&line.trunk.name)) {
            self.unregister(now, line);
        }
        for (trunk, listing) in trunks {
            let is_new = known.get(&trunk.name).is_none_or(|old| old.trunk != trunk);
            let (peers, account, mut held_by, report_after) = match known.remove(&trunk.name) {
                Some(old) => {
                    let account = if is_new || old.listing.password != listing.password {
                        old.account.reconfigured(now, listing.role)
                    } else if old.listing.role != listing.role {
                        old.account.reassigned(now)
                    } else {
                        old.account
                    };
                    let mut peers = old.peers;
                    if old.trunk != trunk {
                        peers.iter_mut().for_each(Peer::forget_check);
                    }
                    (peers, account, old.held_by, old.report_after)
                }
                None => Default::default(),
            };
            if !listing.registered_elsewhere.is_empty() {
                held_by.clone_from(&listing.registered_elsewhere);
            }
            let networks = Arc::default();
            let line =
                TrunkState { trunk, listing, peers, networks, account, held_by, report_after };
            if is_new
                && line.listing.role.uses_trunk()
                && let Some(what) = self.lacking_socket(&line)
            {
                self.trunk_fails(&line.trunk.name, what);
            }
            self.trunks.by_name.insert(line.trunk.name.clone(), line);
        }
        self.follow_names(now);
    }

    fn lacking_socket(&self, line: &TrunkState) -> Option<String> {
        let transport = line.transport();
        self.settings.socket(transport).is_none().then(|| {
            format!("the carrier cannot connect to this node: set [sip] {}", transport.word())
        })
    }

    /// Does what is due for all trunks. A node without a lease sends nothing, so it could judge nothing either.
    pub(crate) fn tend_trunks(&mut self, now: Now) {
        if self.trunks.due.is_none_or(|due| now.instant < due) {
            return;
        }
        if !self.may_act(now) {
            // An emergency call needs the addresses all the same.
            self.look_up_names(now);
            return;
        }
        let mut due = vec![self.tend_trials(now), self.look_up_names(now)];
        let mut lines = std::mem::take(&mut self.trunks.by_name);
        for line in lines.values_mut() {
            due.push(self.check_peers(now, line));
            due.push(self.keep_registered(now, line));
            due.push(self.report(now, line));
        }
        self.trunks.by_name = lines;
        self.trunks.due = due.into_iter().flatten().min();
    }

    /// Tells the log what differs from our last report there. Returns when to compare again.
    fn report(&mut self, now: Now, line: &mut TrunkState) -> Option<Instant> {
        let (health, registration) = (self.health_of(line), line.account.state);
        if (health, registration) == line.listing.reported {
            return None;
        }
        if line.report_after.is_none_or(|after| after <= now.instant) {
            line.report_after = Some(now.instant + TRUNK_REPORT_AGAIN);
            let ticket = self.ticket(TicketUse::Nothing);
            let trunk = line.trunk.name.clone();
            let command = Command::ReportTrunk { trunk, health, registration };
            self.output(Output::Propose { ticket, command, within: FACT_WITHIN });
        }
        line.report_after
    }

    /// Handles a response to a check or a REGISTER, or its timeout (`None`). False for any other transaction.
    pub(crate) fn trunk_responds(
        &mut self,
        now: Now,
        client_tx: ClientTx,
        response: Option<&Response>,
    ) -> bool {
        let Some(name) = self.trunks.asked.get(&client_tx).cloned() else { return false };
        if response.is_some_and(|response| response.status.is_provisional()) {
            return true;
        }
        if let Some(mut line) = self.trunks.unregistering.remove(&name) {
            self.register_answered(now, &mut line, client_tx, response);
            self.keep_unregistering(line);
        }
        if let Some(mut line) = self.trunks.by_name.remove(&name) {
            self.check_answered(now, &mut line, client_tx, response);
            self.register_answered(now, &mut line, client_tx, response);
            self.trunks.by_name.insert(name, line);
            self.trunks.wake(now);
        }
        true
    }

    /// A request from our account to the carrier itself.
    fn own_request(&mut self, line: &TrunkState, method: Method) -> Option<Request> {
        let (carrier, account) = (line.uri(None)?, line.uri(Some(line.user()))?);
        let to = if method == Method::Register { account.clone() } else { carrier.clone() };
        let mut from = NameAddr::from_uri(account);
        from.set_tag(self.prng.token());
        let call_id = CallId::random(&mut self.prng);
        Some(Request::new(method, carrier, from, NameAddr::from_uri(to), call_id, 1))
    }

    fn ask_trunk(
        &mut self,
        now: Now,
        line: &TrunkState,
        mut request: Request,
        peer: SocketAddr,
    ) -> Option<ClientTx> {
        let hop = self.hop_to_trunk(line, peer);
        let mut via = hop.via(&mut self.prng);
        // A NAT may change our port (RFC 3581).
        via.params.set(tandem_sip::text::SipText::from_static("rport"), None);
        request.vias = vec![via];
        match self.sip.send_request(now.instant, request, &hop, NO_OWNER) {
            Ok(client_tx) => {
                self.trunks.asked.insert(client_tx, line.trunk.name.clone());
                Some(client_tx)
            }
            Err(error) => {
                self.trunk_fails(&line.trunk.name, format!("a request was not sent: {error}"));
                None
            }
        }
    }

    /// Adds the credentials that a 401 or 407 asks for to the request that got it. False, with a note, when trying again
    /// is useless.
    pub(crate) fn authorize(
        &mut self,
        trunk: &Name,
        request: &mut Request,
        challenge: &Response,
    ) -> bool {
        let Some(line) = self.trunks.by_name.remove(trunk) else { return false };
        let is_answered = self.authorize_for(&line, request, challenge);
        self.trunks.by_name.insert(trunk.clone(), line);
        is_answered
    }

    fn authorize_for(
        &mut self,
        line: &TrunkState,
        request: &mut Request,
        challenge: &Response,
    ) -> bool {
        let answered = self.digest_client(line).and_then(|mut client| {
            client.take_challenge(challenge, request).map_err(|error| error.to_string())?;
            client.authorize(request, &mut self.prng);
            Ok(())
        });
        answered.map_err(|why| self.trunk_fails(&line.trunk.name, why)).is_ok()
    }

    fn digest_client(&self, line: &TrunkState) -> Result<DigestClient, String> {
        let user = line.trunk.auth_user.as_ref().or(line.trunk.user.as_ref());
        let (Some(user), Some(sealed)) = (user, &line.listing.password) else {
            return Err(
                "the carrier asks for credentials: give the trunk a user and a password".into()
            );
        };
        let context = password_context(&line.trunk.name);
        let password = seal::open(&self.settings.cluster_key, &context, sealed);
        let password = password.map_err(|error| error.to_string())?;
        let password = String::from_utf8(password)
            .map_err(|_| "the trunk's stored password is not UTF-8; set it again")?;
        Ok(DigestClient::with_password(user, &password))
    }

    pub(crate) fn trunk_fails(&mut self, trunk: &Name, what: String) {
        self.note(Note::TrunkFails { trunk: trunk.clone(), what });
    }

    fn trunk_works(&mut self, trunk: &Name, what: String) {
        self.note(Note::TrunkWorks { trunk: trunk.clone(), what });
    }
}

/// Where a trunk's calls may come from, besides its hosts.
fn accepted_networks(trunk: &Trunk) -> impl Iterator<Item = Network> {
    trunk.accept_from.iter().copied().map(Network::from)
}

/// True for 401 and 407.
pub(crate) fn is_challenge(status: StatusCode) -> bool {
    [StatusCode::UNAUTHORIZED, StatusCode::PROXY_AUTHENTICATION_REQUIRED].contains(&status)
}

/// True when a response, or its absence, says that this server fails and another may not (RFC 3263 section 4.3).
pub(crate) fn is_server_failure(response: Option<&Response>) -> bool {
    response.is_none_or(|response| matches!(response.status.code(), 408 | 500 | 502..=504))
}
