//! Ties a sender's timestamps to positions in a recording.

use super::{Stamped, samples};
use crate::{ids::Ssrc, time::RtpTime};

/// How often the sender's clock is compared with ours.
const REVIEW_EVERY: i64 = samples(1_000);
/// A smaller difference is left alone, because each correction cuts a little audio or adds silence.
const DRIFT_MAX: i64 = samples(12);
/// A correction cuts at most this much out of speech. A larger one waits for a time without it.
pub(super) const CUT_MAX: i64 = samples(30);
/// A packet that follows the last one in number but not in time, and is this far from its place, has a sender who has jumped.
const JUMP_MIN: i64 = samples(60);
/// A shorter break between two packets may still be filled by one that was overtaken.
const BREAK_MIN: i64 = samples(100);
/// A packet whose number lies further back has a sender who counts anew.
const OVERTAKEN_BY_MAX: u16 = 250;

#[derive(Clone, Copy)]
pub(super) struct SenderClock {
    ssrc: Ssrc,
    timestamp: RtpTime,
    position: i64,
    /// By how much the most punctual packet since the last review came after its place.
    least_late: i64,
    /// Samples since then. Time would not do: after a long silence one packet would decide.
    unreviewed: i64,
    /// By how much the audio is placed too late, until a time without speech can be left out.
    excess: i64,
    /// The sequence number and the position that would follow the newest packet without a break.
    next: (u16, i64),
}

impl SenderClock {
    /// A clock by which this packet stands where it has arrived.
    pub(super) fn new(arrival: i64, audio: &Stamped<'_>) -> Self {
        Self {
            ssrc: audio.ssrc,
            timestamp: audio.timestamp,
            position: arrival,
            least_late: 0,
            unreviewed: 0,
            excess: 0,
            next: (audio.sequence, arrival),
        }
    }

    pub(super) fn start_of(&self, audio: &Stamped<'_>) -> i64 {
        self.position + i64::from(audio.timestamp.samples_since(self.timestamp))
    }

    /// False for the packet of another sender, or of one whose time has jumped.
    pub(super) fn fits(&self, arrival: i64, audio: &Stamped<'_>, early_max: i64) -> bool {
        let start = self.start_of(audio);
        let early = start - arrival;
        // Audio that was placed ahead would later be written over, and audio that goes back would write over other.
        let has_jumped = audio.sequence == self.next.0
            && (early > JUMP_MIN && start > self.next.1 + JUMP_MIN
                || start < self.next.1 - JUMP_MIN);
        audio.ssrc == self.ssrc && !has_jumped && early <= early_max
    }

    /// True when a later packet has come before this one.
    pub(super) fn is_overtaken(&self, audio: &Stamped<'_>) -> bool {
        (1..=OVERTAKEN_BY_MAX).contains(&self.next.0.wrapping_sub(audio.sequence))
            && self.start_of(audio) < self.next.1
    }

    /// Notes the newest packet, and learns nothing from its delay.
    pub(super) fn pass(&mut self, audio: &Stamped<'_>) {
        (self.position, self.timestamp) = (self.start_of(audio), audio.timestamp);
        self.next = (audio.sequence.wrapping_add(1), self.position + audio.payload.len() as i64);
    }

    /// Notes the newest packet, and returns its position.
    pub(super) fn follow(&mut self, arrival: i64, audio: &Stamped<'_>, is_quiet: bool) -> i64 {
        let silence = self.start_of(audio) - self.next.1;
        if silence > BREAK_MIN {
            self.leave_out(silence);
        }
        self.pass(audio);
        let (start, length) = (self.position, audio.payload.len() as i64);
        self.least_late = self.least_late.min(arrival - start);
        self.unreviewed += length;
        if is_quiet {
            self.leave_out(length);
        }
        if self.unreviewed >= REVIEW_EVERY {
            self.review();
        }
        start
    }

    /// Places all further audio so much later.
    pub(super) fn shift(&mut self, by: i64) {
        self.position += by;
        self.next.1 += by;
        self.least_late = self.least_late.saturating_sub(by);
    }

    /// Takes a delay that has just been measured, in place of all earlier ones.
    pub(super) fn set_delay(&mut self, late: i64) {
        self.shift(late);
        (self.least_late, self.unreviewed, self.excess) = (0, 0, 0);
    }

    fn leave_out(&mut self, most: i64) {
        let length = self.excess.min(most);
        self.excess -= length;
        self.shift(-length);
    }

    fn review(&mut self) {
        let late = self.least_late;
        self.excess = 0;
        if late < -CUT_MAX {
            self.excess = -late;
        } else if late.abs() > DRIFT_MAX {
            self.shift(late);
        }
        (self.least_late, self.unreviewed) = (i64::MAX, 0);
    }
}
