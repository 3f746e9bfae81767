//! The streams that a leg's session has beside its audio, such as video.
//!
//! Tandem refuses them, but every later offer must repeat their `m=` lines (RFC 3264 section 8). So a new owner needs them.

use serde::{Deserialize, Serialize};

use super::leg::Owner;
use crate::{
    command::{LegFact, Outcome, Rejection, Reply},
    ids::{LegId, TenantId},
    limits::{DIALOG_TEXT_LEN_MAX, REFUSED_STREAMS_MAX},
    machine::Machine,
    rows::rows,
};

/// What an `m=` line with port 0 says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusedStream {
    pub media: String,
    pub protocol: String,
    /// The first of its formats. A line needs one.
    pub format: String,
}

/// The refused streams of a session, in their order.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RefusedStreams {
    /// Those before the audio.
    pub before: Vec<RefusedStream>,
    pub after: Vec<RefusedStream>,
}

/// A leg that has such streams.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LegStreams {
    pub leg: LegId,
    pub tenant: TenantId,
    pub streams: RefusedStreams,
}

rows! {
    LegStreams by LegId: |row| (row.tenant, row.leg), |leg| leg.ordinal.0.to_be_bytes();
}

impl RefusedStreams {
    #[must_use]
    pub fn are_within_limits(&self) -> bool {
        let mut all = self.before.iter().chain(&self.after);
        let is_long = |stream: &RefusedStream| {
            stream.media.len() + stream.protocol.len() + stream.format.len() > DIALOG_TEXT_LEN_MAX
        };
        all.clone().count() <= REFUSED_STREAMS_MAX && !all.any(is_long)
    }
}

impl Machine {
    pub(crate) fn note_streams(
        &mut self,
        proposer: Owner,
        fact: &LegFact<RefusedStreams>,
    ) -> Outcome {
        let (leg, tenant) = (fact.leg, self.owned(proposer, fact)?.tenant);
        if !fact.fact.are_within_limits() {
            let what = "the m= lines of the session are over the limits (docs/limits.md)";
            return Err(Rejection::Malformed(what.into()));
        }
        self.leg_streams.insert(LegStreams { leg, tenant, streams: fact.fact.clone() });
        Ok(Reply::Done)
    }

    pub(crate) fn refused_streams_of(&self, leg: LegId) -> Option<&RefusedStreams> {
        self.leg_streams.get(&leg).map(|row| &row.streams)
    }
}
