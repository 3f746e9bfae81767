//! Where the relay sends.

use tandem_line::{
    limits::{LINE_SILENT_US_MAX, PATHS_MAX},
    paths::{Paths, Sign},
};
use tandem_rtp::time::MonotonicTime;

const fn at(ms: u64) -> MonotonicTime {
    MonotonicTime::from_millis(ms)
}

// Goal: a check that somebody copies and sends from elsewhere takes no audio away, and a browser's new network does.
#[test]
fn audio_decides() {
    let mut paths = Paths::new(at(0));
    for (ms, path, sign, chosen) in [
        (0, "tcp", Sign::Check, "tcp"),
        (10, "udp", Sign::Check, "tcp"),
        (20, "udp", Sign::Nomination, "udp"),
        (1_000, "udp", Sign::Media, "udp"),
        (1_010, "copy", Sign::Nomination, "udp"),
        (1_020, "mobile", Sign::Media, "mobile"),
    ] {
        paths.hear(at(ms), &path, sign);
        assert_eq!(paths.chosen(), Some(&chosen), "at {ms} ms");
    }
    assert!(!paths.is_dead(at(1_020).plus_micros(LINE_SILENT_US_MAX - 1)));
    assert!(paths.is_dead(at(1_020).plus_micros(LINE_SILENT_US_MAX)));
}

// Goal: checks from ever new addresses neither grow the list nor push the chosen path out.
#[test]
fn paths_are_bounded() {
    let mut paths = Paths::new(at(0));
    let forgotten: Vec<u64> =
        (0..20).filter_map(|path| paths.hear(at(path), &path, Sign::Check)).collect();
    assert_eq!(forgotten, Vec::from_iter(1..=20 - PATHS_MAX as u64));
    paths.forget(&0);
    assert_eq!(paths.chosen(), Some(&19));
}
