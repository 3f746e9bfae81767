//! What the soak keeps of a call, as one phone experienced it. Times are milliseconds from the first call.

use serde::{Deserialize, Serialize};
use tandem_phone::{CallReport, EndCause, RunTime, SenderTag};

/// Whose leg it is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Party {
    /// No two callers have the same number.
    Caller { number: String, tenant: u64 },
    /// An agent who calls out.
    AgentCallingOut,
    /// An agent who has transferred the caller.
    AgentTransferring,
    /// Any other agent, or whom an agent has called.
    Called,
}

/// The other party's audio.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Voice {
    pub(super) tag: SenderTag,
    pub(super) first_ms: u64,
    pub(super) last_ms: u64,
    /// Each pause's beginning and length.
    pub(super) pauses_ms: Vec<(u64, u64)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Leg {
    pub(super) party: Party,
    pub(super) city: usize,
    pub(super) tag: SenderTag,
    pub(super) began_ms: u64,
    /// When this side hung up, or else when the call ended.
    pub(super) ended_ms: u64,
    pub(super) end: EndCause,
    /// The nodes that the caller has tried before the last one.
    pub(super) nodes_given_up: usize,
    /// In the order in which they were first heard.
    pub(super) voices: Vec<Voice>,
}

impl Leg {
    /// `zero` is the moment of the first call. The time between two packets, `packet_ms`, is no part of a pause.
    pub(super) fn of(
        report: &CallReport,
        party: Party,
        city: usize,
        zero: RunTime,
        packet_ms: u64,
    ) -> Self {
        let voice = |sender: &tandem_phone::SenderReport| Voice {
            tag: sender.tag,
            first_ms: sender.first_us.ms_since(zero),
            last_ms: sender.last_us.ms_since(zero),
            pauses_ms: (sender.gaps.iter())
                .map(|gap| (gap.start_us.ms_since(zero), gap.length_ms().saturating_sub(packet_ms)))
                .collect(),
        };
        let mut voices: Vec<Voice> = report.media.senders.iter().map(voice).collect();
        voices.sort_by_key(|voice| voice.first_ms);
        let ended = report.let_go_us.or(report.ended_us).unwrap_or(report.started_us);
        Self {
            party,
            city,
            tag: report.sender_tag,
            began_ms: report.started_us.ms_since(zero),
            ended_ms: ended.ms_since(zero),
            end: report.end.clone().unwrap_or(EndCause::WorldStopped),
            nodes_given_up: report.attempts.len().saturating_sub(1),
            voices,
        }
    }

    /// For how long it heard somebody.
    pub(super) fn talked_ms(&self) -> u64 {
        let heard = |voice: &Voice| {
            let paused_ms: u64 = voice.pauses_ms.iter().map(|(_, length_ms)| length_ms).sum();
            (voice.last_ms - voice.first_ms).saturating_sub(paused_ms)
        };
        self.voices.iter().map(heard).sum()
    }
}
