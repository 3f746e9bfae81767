//! When a session needs its next tick.
//!
//! Most sessions only pass packets between two phones, and have nothing to do by themselves for a second or more. A
//! relay with thousands of them skips their ticks.

use super::{MediaFlow, MediaSession};
use crate::{commands::Commands, time::MonotonicTime};

/// Whether anything but audio has happened since the last tick.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stir {
    Stirred,
    Settled,
}

impl MediaSession {
    /// Before this time a tick does nothing. Any other input may change it.
    pub fn rests_until(&self) -> MonotonicTime {
        if self.is_busy() {
            return MonotonicTime::from_micros(0);
        }
        let stops_at = match self.flow {
            MediaFlow::Waiting { since } | MediaFlow::Flowing { last: since, .. } => {
                Some(since.plus_micros(self.times.media_stopped_after_us))
            }
            MediaFlow::Stopped { .. } | MediaFlow::Unasked => None,
        };
        let others = [
            stops_at,
            Some(self.generator.peer_heard_at.plus_micros(self.times.fill_after_us)),
            Some(self.alive_at.plus_micros(self.times.idle_us)),
            self.dtmf.gives_up_at(),
            self.tones.as_ref().and_then(|tones| tones.gives_up_at()),
        ];
        others.into_iter().flatten().fold(self.reports.next_at, Ord::min)
    }

    fn is_busy(&self) -> bool {
        self.stir == Stir::Stirred
            || self.own_sound().is_some()
            || self.generator.plays_on.is_some()
            || self.generator.next_frame_at.is_some()
            || self.mixer.is_some()
            || self.oversight.is_some()
            || !self.playing.is_empty()
            || self.commands.as_ref().is_some_and(Commands::is_open)
            || self.stream.has_restarted()
    }
}
