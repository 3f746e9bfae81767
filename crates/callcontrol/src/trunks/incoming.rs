//! Finds the trunk that a call comes by: in the node's settings first, then in the cluster's configuration.

use std::net::IpAddr;

use tandem_routing::{name::Name, trunk::Encryption};
use tandem_sip::{
    identity::Trust,
    message::{Request, StatusCode},
    transaction::{Flow, ServerTx, Transport},
};

use super::TrunkState;
use crate::{
    CallControl,
    core::Core,
    io::{Now, TlsPeer},
    settings::TrunkId,
};

/// The trunk of an incoming call.
#[derive(Debug)]
pub(crate) struct IncomingTrunk {
    /// A trunk of the node's settings, and the calls that this node takes from it.
    pub(crate) own: Option<(TrunkId, usize)>,
    /// A configured trunk. The log counts its calls.
    pub(crate) configured: Option<Name>,
    pub(crate) trust: Trust,
}

impl CallControl {
    /// The carriers whose certificates the shell checks. They change only by [`crate::io::Input::Trunks`] and
    /// [`crate::io::Input::Resolved`].
    #[must_use]
    pub fn tls_peers(&self) -> Vec<TlsPeer> {
        let peer = |line: &TrunkState| TlsPeer {
            trunk: line.trunk.name.clone(),
            networks: line.networks.clone(),
            names: line.trunk.certificate_names().cloned().collect(),
            fingerprints: line.trunk.certificate_fingerprints.clone(),
            withholds_certificate: line.trunk.withhold_certificate,
            is_mutual: line.trunk.mutual_tls,
        };
        self.core
            .trunks
            .lines
            .values()
            .filter(|line| line.listing.role.uses_trunk() || line.transport() == Transport::Tls)
            .map(peer)
            .collect()
    }

    /// The name of the first trunk that admits calls from this address.
    #[must_use]
    pub fn trunk_at(&self, source: IpAddr) -> Option<&str> {
        let own = self.core.settings.trunk_of(source).map(|(_, trunk)| trunk.name.as_str());
        own.or_else(|| self.core.lines_at(source).next().map(|line| line.trunk.name.as_str()))
    }
}

impl Core {
    /// Whether a trunk's audio is encrypted; `None` when it takes no call that comes in this way.
    pub(crate) fn encryption_for(
        &self,
        incoming: &IncomingTrunk,
        source: &Flow,
    ) -> Option<Encryption> {
        // A trunk of the node's own file takes a call first, but lifts no demand that is made of the same address.
        let demanding = || {
            let lines = self.lines_at(source.remote.ip());
            lines.max_by_key(|line| {
                (line.trunk.encryption == Encryption::Always, line.trunk.mutual_tls)
            })
        };
        let Some(line) =
            incoming.configured.as_ref().and_then(|name| self.trunks.get(name)).or_else(demanding)
        else {
            return Some(Encryption::IfOffered);
        };
        (source.transport == Transport::Tls || !line.trunk.mutual_tls)
            .then_some(line.trunk.encryption)
    }

    fn lines_at(&self, source: IpAddr) -> impl Iterator<Item = &TrunkState> {
        self.trunks.lines.values().filter(move |line| {
            line.listing.role.uses_trunk()
                && line.networks.iter().any(|network| network.contains(source))
        })
    }

    pub(crate) fn incoming_trunk(&self, source: IpAddr, invite: &Request) -> Option<IncomingTrunk> {
        if let Some((id, trunk)) = self.settings.trunk_of(source) {
            let own = Some((id, trunk.calls_max as usize));
            return Some(IncomingTrunk { own, configured: None, trust: trunk.trust });
        }
        // Several accounts at one carrier share its addresses. It sends each call to the Contact that registered.
        let user = invite.uri.as_sip().and_then(|uri| uri.user_decoded());
        let is_anothers = |line: &&TrunkState| user.as_deref() != Some(line.user().as_bytes());
        let line = self.lines_at(source).min_by_key(is_anothers)?;
        Some(IncomingTrunk {
            own: None,
            configured: Some(line.trunk.name.clone()),
            trust: line.trust(),
        })
    }

    /// Refuses a call from an unknown address. A carrier tries another node only after a 503, so that is the answer while
    /// the address may still turn out to be a trunk's.
    pub(crate) fn refuse_stranger(&mut self, now: Now, server_tx: ServerTx) {
        let lacks_addresses = self
            .trunks
            .lines
            .values()
            .any(|line| line.listing.role.uses_trunk() && self.lacks_addresses(line));
        if self.incarnation.is_none() || lacks_addresses {
            return self.refuse_busy(now, server_tx, "the trunks are not known yet");
        }
        self.refuse_call(now, server_tx, StatusCode::FORBIDDEN, "not a trunk");
    }
}
