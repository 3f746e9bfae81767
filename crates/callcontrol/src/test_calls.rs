//! How a node knows a test call, which comes from another node's host and through no trunk.

use tandem_cluster::{drills::TEST_NUMBERS, seal::ClusterKey};
use tandem_routing::name::Name;
use tandem_sip::{
    message::{HeaderName, Request},
    text::SipText,
};

use crate::derive;

/// The header in which a test caller proves that it has the cluster key.
pub const PROOF_HEADER: &str = "X-Tandem-Test";

/// The proof for a test number, and the password for the user of a test phone. Who overhears a proof can call that test
/// line, and no real one.
#[must_use]
pub fn secret_of(key: &ClusterKey, number_or_user: &str) -> String {
    derive::keyed(key, &[b"tandem/test/1/", number_or_user.as_bytes()])
}

/// The test number that an INVITE dials, if it has the proof for it.
pub(crate) fn number_of(key: &ClusterKey, invite: &Request) -> Option<Name> {
    let user = invite.uri.as_sip()?.user_decoded()?;
    let number = std::str::from_utf8(&user).ok().filter(|user| user.starts_with(TEST_NUMBERS))?;
    let shown = invite.headers.first(&HeaderName::Other(SipText::from_static(PROOF_HEADER)))?;
    // Both are hashed again, so that the time of the comparison says nothing about the proof.
    let hashed = |proof: &[u8]| derive::keyed(key, &[b"tandem/test/compare/", proof]);
    let proves = |key| hashed(shown.as_bytes()) == hashed(secret_of(&key, number).as_bytes());
    key.each().any(proves).then(|| number.parse().ok())?
}
