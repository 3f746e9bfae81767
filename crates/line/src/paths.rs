//! The ways by which a browser has reached its line, and the one by which it is answered.
//!
//! A browser tries several paths and nominates one. It changes to another when its network or its NAT does. Its audio
//! shows best which one it uses, because a check can be copied and sent again from elsewhere, and audio cannot.

use tandem_rtp::time::MonotonicTime;

use crate::limits::{AUDIO_HOLDS_PATH_US, LINE_SILENT_US_MAX, PATH_SILENT_US_MAX, PATHS_MAX};

/// What has come by a path, and has proved to be the browser's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sign {
    Check,
    Nomination,
    /// SRTP or SRTCP that has not come before.
    Media,
}

/// The paths of one line. `P` is an address or a connection.
#[derive(Debug)]
pub struct Paths<P> {
    /// Each with the time at which it was last heard. The chosen one comes first.
    known: Vec<(P, MonotonicTime)>,
    heard_at: MonotonicTime,
    media_at: Option<MonotonicTime>,
}

impl<P: PartialEq + Clone> Paths<P> {
    /// The browser's time to reach the line begins now.
    pub const fn new(now: MonotonicTime) -> Self {
        Self { known: Vec::new(), heard_at: now, media_at: None }
    }

    /// Notes a sign of the browser. Returns a path that had to make room for this one.
    pub fn hear(&mut self, now: MonotonicTime, path: &P, sign: Sign) -> Option<P> {
        let takes_over = self.gives_way_to(now, sign);
        self.heard_at = now;
        if sign == Sign::Media {
            self.media_at = Some(now);
        }
        let mut forgotten = None;
        let at = self.known.iter().position(|(known, _)| known == path).unwrap_or_else(|| {
            forgotten = self.make_room();
            self.known.push((path.clone(), now));
            self.known.len() - 1
        });
        self.known[at].1 = now;
        if takes_over {
            self.known.swap(0, at);
        }
        forgotten
    }

    /// Forgets a connection that has closed. The path that was heard last takes its place.
    pub fn forget(&mut self, path: &P) {
        let was_chosen = self.chosen() == Some(path);
        self.known.retain(|(known, _)| known != path);
        if was_chosen {
            self.known.sort_by_key(|(_, heard_at)| std::cmp::Reverse(*heard_at));
        }
    }

    /// Where the relay sends.
    pub fn chosen(&self) -> Option<&P> {
        self.known.first().map(|(path, _)| path)
    }

    /// Forgets all paths, and returns them.
    pub fn take_all(&mut self) -> Vec<P> {
        self.known.drain(..).map(|(path, _)| path).collect()
    }

    /// True when the browser has been silent for so long that it is taken to be gone.
    pub const fn is_dead(&self, now: MonotonicTime) -> bool {
        now.micros_since(self.heard_at) >= LINE_SILENT_US_MAX
    }

    fn gives_way_to(&self, now: MonotonicTime, sign: Sign) -> bool {
        match sign {
            Sign::Media => true,
            Sign::Nomination => {
                self.media_at.is_none_or(|at| now.micros_since(at) >= AUDIO_HOLDS_PATH_US)
            }
            Sign::Check => {
                self.known.first().is_none_or(|(_, at)| now.micros_since(*at) >= PATH_SILENT_US_MAX)
            }
        }
    }

    fn make_room(&mut self) -> Option<P> {
        if self.known.len() < PATHS_MAX {
            return None;
        }
        let oldest = (1..self.known.len()).min_by_key(|at| self.known[*at].1)?;
        Some(self.known.remove(oldest).0)
    }
}
