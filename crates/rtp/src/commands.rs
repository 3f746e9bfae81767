//! Tells an agent's commands from the keys that are meant for the other party.
//!
//! A command is `*0`, `*3`, `*4` or one of `*6` to `*9`, or else `*1` or `*2` with all keys up to `#`. The leg's owner reads the same keys
//! and acts on them. It would be too late to hold them back, so the relay does that. Two stars send one
//! star, and let the next key pass.

use crate::{dtmf::Digit, limits::COMMAND_KEYS_APART_US, time::MonotonicTime};

/// What becomes of a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Passage {
    /// The star before it has begun no command after all.
    pub(crate) frees_star: bool,
    pub(crate) passes: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Typed {
    Star,
    /// Two stars have sent one, and the next key passes too.
    Escaped,
    Target,
}

/// The unfinished command of one leg.
#[derive(Debug, Default)]
pub(crate) struct Commands {
    open: Option<(Typed, MonotonicTime)>,
}

impl Commands {
    pub(crate) fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// Takes a press that begins.
    pub(crate) fn judge(&mut self, now: MonotonicTime, digit: Digit) -> Passage {
        let before = self.open.map(|(typed, _)| typed);
        let (next, passes) = match (before, digit.as_char()) {
            (Some(Typed::Escaped), _) => (None, true),
            (Some(Typed::Star), '*') => (Some(Typed::Escaped), true),
            (_, '*') => (Some(Typed::Star), false),
            (Some(Typed::Star), '0' | '3' | '4' | '6'..='9') | (Some(Typed::Target), '#') => {
                (None, false)
            }
            (Some(Typed::Star), '1' | '2') | (Some(Typed::Target), _) => {
                (Some(Typed::Target), false)
            }
            (Some(Typed::Star) | None, _) => (None, true),
        };
        self.open = next.map(|typed| (typed, now));
        let frees_star = before == Some(Typed::Star) && passes && next.is_none();
        Passage { frees_star, passes }
    }

    /// The time for the next key begins when this one is let go.
    pub(crate) fn still_held(&mut self, now: MonotonicTime) {
        if let Some((_, at)) = &mut self.open {
            *at = now;
        }
    }

    /// Drops a command that was not finished in time. True when that frees a star.
    pub(crate) fn handle_tick(&mut self, now: MonotonicTime) -> bool {
        let late = self.open.take_if(|(_, at)| now.micros_since(*at) >= COMMAND_KEYS_APART_US);
        late.is_some_and(|(typed, _)| typed == Typed::Star)
    }
}
