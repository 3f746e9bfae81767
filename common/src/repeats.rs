//! Libraries tell the same trouble again and again, ten times a second for one host that is down. The first line is written,
//! and once a minute how many more there were.

use std::{
    collections::HashMap,
    sync::LazyLock,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tracing::{Level, Metadata, callsite::Identifier};

/// Operators' log filters name this module so.
const LOG_TARGET: &str = "tandem_media_relay::repeats";

/// For how long a line of a library is not written again.
const QUIET: Duration = Duration::from_secs(60);

static REPEATS: LazyLock<Mutex<Repeats>> = LazyLock::new(Mutex::default);

/// Whether a line is to be written. Our own are, and so is what nobody is warned of.
pub(crate) fn is_news(meta: &Metadata<'_>) -> bool {
    let is_ours = meta.target().starts_with("tandem");
    is_ours || *meta.level() > Level::WARN || {
        REPEATS.lock().is_news(meta.callsite(), meta.target(), Instant::now())
    }
}

/// Says once a minute what was left out, for as long as the process runs.
pub async fn tell() {
    loop {
        tokio::time::sleep(QUIET).await;
        let left_out = REPEATS.lock().take();
        for (library, times) in left_out {
            tracing::warn!(target: LOG_TARGET, library, times, "in the last minute a warning of a library came again");
        }
    }
}

/// What was written lately, by its place in a library's code: there are only so many.
#[derive(Debug, Default)]
struct Repeats(HashMap<Identifier, Repeat>);

#[derive(Debug)]
struct Repeat {
    library: String,
    written: Instant,
    left_out: u64,
}

impl Repeats {
    fn is_news(&mut self, place: Identifier, library: &str, now: Instant) -> bool {
        let Some(repeat) = self.0.get_mut(&place) else {
            let repeat = Repeat { library: library.to_owned(), written: now, left_out: 0 };
            self.0.insert(place, repeat);
            return true;
        };
        if now.saturating_duration_since(repeat.written) < QUIET {
            repeat.left_out += 1;
            return false;
        }
        repeat.written = now;
        true
    }

    /// How often each was left out since this was asked last.
    fn take(&mut self) -> Vec<(String, u64)> {
        let repeats = self.0.values_mut().filter(|repeat| repeat.left_out > 0);
        repeats.map(|one| (one.library.clone(), std::mem::take(&mut one.left_out))).collect()
    }
}

#[cfg(test)]
mod tests {
    use tracing::Callsite;

    use super::*;

    struct Place;

    impl Callsite for Place {
        fn set_interest(&self, _: tracing::subscriber::Interest) {}
        fn metadata(&self) -> &Metadata<'_> {
            unreachable!("nobody asks")
        }
    }

    // Goal: trouble that goes on is a line a minute, and none of it is lost from the count.
    #[test]
    fn repeated_lines_are_counted() {
        static PLACE: Place = Place;
        let (mut repeats, begun) = (Repeats::default(), Instant::now());
        let mut written = 0;
        for tenth in 0..1_300 {
            let now = begun + Duration::from_millis(tenth * 100);
            written += u64::from(repeats.is_news(Identifier(&PLACE), "openraft", now));
        }
        assert_eq!(written, 3, "130 s");
        assert_eq!(repeats.take(), [("openraft".to_owned(), 1_297)]);
        assert_eq!(repeats.take(), []);
    }
}
