//! A pause that the relay keeps by itself (invariant V2).
//!
//! The other side of a cut may take a leg over without having heard of its pause, and would record on. The relay is the
//! only one who hears both sides.

use crate::{capture::RecordingId, time::MonotonicTime};

/// What an owner knows of the pauses of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PauseDescription {
    /// Names the call, even if it is only supervised.
    pub recording: RecordingId,
    /// Rises when a pause ends.
    pub serial: u32,
    /// The whole length of the pause that is under way, if nobody ends it.
    pub length_ms: Option<u32>,
}

/// What the descriptions of one session have said about pauses.
#[derive(Debug, Clone, Default)]
pub struct PauseKeeper {
    latest: Option<Kept>,
    described: Option<PauseDescription>,
}

#[derive(Debug, Clone, Copy)]
struct Kept {
    recording: RecordingId,
    serial: u32,
    since: MonotonicTime,
    length_ms: u32,
}

impl PauseKeeper {
    /// Takes each description of the session. That of an older node says nothing, and is obeyed.
    pub fn follow(&mut self, now: MonotonicTime, described: Option<PauseDescription>) {
        self.described = described;
        let Some(PauseDescription { recording, serial, length_ms }) = described else { return };
        self.latest.take_if(|kept| {
            kept.recording == recording && kept.serial < serial || !kept.lasts(now)
        });
        let Some(length_ms) = length_ms else { return };
        match self.latest.as_mut().filter(|kept| kept.recording == recording) {
            Some(kept) => kept.length_ms = kept.length_ms.max(length_ms),
            None => self.latest = Some(Kept { recording, serial, since: now, length_ms }),
        }
    }

    /// True while a pause lasts that the owner does not know of.
    #[must_use]
    pub fn overrules(&self, now: MonotonicTime) -> bool {
        self.latest.zip(self.described).is_some_and(|(kept, described)| {
            kept.recording == described.recording
                && described.length_ms.is_none()
                && kept.lasts(now)
        })
    }
}

impl Kept {
    fn lasts(&self, now: MonotonicTime) -> bool {
        now.micros_since(self.since) < u64::from(self.length_ms) * 1_000
    }
}
