//! Who speaks on each connection, so that a phone gets no request that is meant for another.
//!
//! The log knows a phone by the address that it has connected from. That port is free again when the connection ends, and the
//! phones of an office share one IP address. Another phone with that port would get the call's keys, and answer 481, which
//! ends the call.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

use sha2::{Digest, Sha256};
use tandem_sip::{
    message::{HeaderName, Request, Uri},
    transaction::{ConnectionId, Flow, Hop, Reuse, Transport},
};

/// A connection with so many users is a proxy's, and leads to everybody.
const USERS_OF_PROXY: usize = 16;

/// The user part of a Contact, because a phone changes host and port when it learns of its NAT. It is hashed, since anybody may
/// send one of any length.
type User = [u8; 32];

/// The users that each open connection has named in the Contacts of its requests.
#[derive(Debug, Default)]
pub(crate) struct Speakers {
    users: BTreeMap<(SocketAddr, ConnectionId), BTreeSet<User>>,
    remotes: BTreeMap<ConnectionId, SocketAddr>,
}

impl Speakers {
    /// No password is needed for this, because it only decides what is sent to the request's own source.
    pub(crate) fn hear(&mut self, source: &Flow, request: &Request) {
        let Some(connection) = source.connection else { return };
        let Ok(contacts) = request.headers.addresses(&HeaderName::Contact) else { return };
        for contact in contacts.iter() {
            self.remotes.insert(connection, source.remote);
            let users = self.users.entry((source.remote, connection)).or_default();
            if users.len() < USERS_OF_PROXY {
                users.insert(user_of(&contact.uri));
            }
        }
    }

    pub(crate) fn connection_closed(&mut self, connection: ConnectionId) {
        if let Some(remote) = self.remotes.remove(&connection) {
            self.users.remove(&(remote, connection));
        }
    }

    /// Keeps a hop to the phone with this Contact from the connections of other phones.
    pub(crate) fn only_to(&self, contact: &Uri, hop: Hop) -> Hop {
        if hop.flow.transport == Transport::Udp {
            return hop;
        }
        let at = hop.flow.remote;
        let newest =
            self.users.range((at, ConnectionId(0))..=(at, ConnectionId(u64::MAX))).next_back();
        let is_its = match newest {
            Some((_, users)) => users.len() >= USERS_OF_PROXY || users.contains(&user_of(contact)),
            // Whoever has just connected has not said yet who they are. They are tried only for want of another way.
            None => hop.reconnect.is_none_or(|listens_at| listens_at == at),
        };
        Hop { reuse: if is_its { Reuse::Any } else { Reuse::OursOnly }, ..hop }
    }

    /// The same for a Contact as the log has it.
    pub(crate) fn only_to_registered(&self, contact_uri: &str, hop: Hop) -> Hop {
        match Uri::parse(contact_uri) {
            Ok(contact) => self.only_to(&contact, hop),
            Err(_) => hop,
        }
    }
}

fn user_of(uri: &Uri) -> User {
    Sha256::digest(uri.as_sip().and_then(|uri| uri.user_decoded()).unwrap_or_default()).into()
}
