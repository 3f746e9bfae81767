//! What a relay does with the keys of a session, and the judges of E1 and E2.

use std::collections::{BTreeMap, BTreeSet};

use base64::{Engine, engine::general_purpose::STANDARD};
use tandem_callcontrol::io::{SessionSpec, SrtpKeys};
use tandem_cluster::ids::LegId;
use tandem_sip::sdp::MasterKey;

use super::{
    relays::{Session, StreamUse},
    ua::Call,
};

/// The encryption of a session.
#[derive(Debug, Clone, Default)]
pub struct Encrypted {
    pub keys: SrtpKeys,
    /// The stream that it sends, which need not be the described one.
    pub stream: StreamUse,
    /// The SSRC that was described last.
    described: u32,
    /// True until the owner is told of a stream that the relay has drawn.
    pub(super) is_news: bool,
}

impl Session {
    /// Follows its description. `fresh` is an SSRC that nobody has used.
    pub(super) fn follow_keys(&mut self, incarnation: u64, fresh: u32) {
        let (Some(srtp), origin) = (&self.spec.srtp, self.spec.origin) else { return };
        let is_new = self.encrypted.is_none();
        let own = self.encrypted.get_or_insert_default();
        let has_new_key = srtp.keys.sending.is_some() && srtp.keys.sending != own.keys.sending;
        own.keys.sending = srtp.keys.sending.clone().or(own.keys.sending.take());
        own.keys.receiving = srtp.keys.receiving.clone().or(own.keys.receiving.take());
        let is_other = ![own.described, own.stream.0].contains(&origin.ssrc);
        own.described = origin.ssrc;
        let may_continue = srtp.continues_in.as_deref() == Some(&incarnation.to_string());
        if is_new && may_continue && origin.takeovers > 0 {
            own.stream = (origin.ssrc, origin.takeovers);
        } else if is_new || has_new_key || is_other {
            (own.stream, own.is_news) = ((fresh, 0), true);
        }
    }
}

/// What relays have done with keys.
#[derive(Debug, Default)]
pub struct Judge {
    encrypted: BTreeSet<LegId>,
    /// The relay that has had each sending key.
    relays: BTreeMap<Vec<u8>, String>,
    /// The process that has sent each stream under a key.
    processes: BTreeMap<(Vec<u8>, StreamUse), u64>,
    /// Streams that a restarted relay has gone on with.
    pub continued: u64,
}

impl Judge {
    /// A description has reached a relay, whose session for that leg is this one now.
    pub(super) fn described(
        &mut self,
        spec: &SessionSpec,
        session: Option<&Session>,
        relay: &str,
        incarnation: u64,
    ) -> Option<String> {
        let leg = spec.leg;
        if spec.srtp.is_none() {
            let is_audible = spec.remote.is_some() && self.encrypted.contains(&leg);
            return is_audible.then(|| format!("E1: {leg} is described in clear"));
        }
        self.encrypted.insert(leg);
        let own = session?.encrypted.as_ref()?;
        let key = own.keys.sending.as_ref()?.bytes.to_vec();
        if self.relays.entry(key.clone()).or_insert_with(|| relay.to_owned()) != relay {
            return Some(format!("E2: {leg} has one key at two relays"));
        }
        match self.processes.insert((key, own.stream), incarnation) {
            Some(before) if before != incarnation => {
                Some(format!("E2: two processes send the same numbers for {leg}"))
            }
            Some(_) => None,
            None => {
                self.continued += u64::from(own.stream.1 > 0);
                None
            }
        }
    }

    /// Legs that were encrypted.
    #[must_use]
    pub fn legs(&self) -> u64 {
        self.encrypted.len() as u64
    }
}

/// Whether a session and its peer can read each other.
pub(super) fn have_same_keys(session: &Session, call: &Call) -> bool {
    let keys = session.encrypted.as_ref().map(|it| it.keys.clone()).unwrap_or_default();
    let text = |key: Option<MasterKey>| key.map(|key| STANDARD.encode(key.bytes));
    let told = call.my_sdp.key.as_ref().and(call.peer_sdp.as_ref()).and_then(|sdp| sdp.key.clone());
    (text(keys.sending), text(keys.receiving)) == (told, call.my_sdp.key.clone())
}
