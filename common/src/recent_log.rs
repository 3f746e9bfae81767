//! The latest lines of this process's log, for `tandem cluster bundle`. Where the log itself goes, only its host knows.

use std::collections::VecDeque;

use parking_lot::Mutex;

/// Bytes of all lines that are kept. Beyond that, the oldest go.
pub const BYTES_MAX: usize = 4 * 1024 * 1024;
/// A longer line is cut.
const LINE_BYTES_MAX: usize = 4 * 1024;

static RECENT: Mutex<Lines> = Mutex::new(Lines::new());

#[derive(Debug)]
struct Lines {
    /// The oldest first, each with its line break.
    lines: VecDeque<String>,
    bytes: usize,
}

impl Lines {
    const fn new() -> Self {
        Self { lines: VecDeque::new(), bytes: 0 }
    }

    fn push(&mut self, line: &[u8]) {
        let line = String::from_utf8_lossy(line.get(..LINE_BYTES_MAX).unwrap_or(line));
        let line = [line.trim_end(), "\n"].concat();
        self.bytes += line.len();
        self.lines.push_back(line);
        while self.bytes > BYTES_MAX
            && let Some(oldest) = self.lines.pop_front()
        {
            self.bytes -= oldest.len();
        }
    }

    fn latest(&self, bytes_max: usize) -> String {
        let mut left = self.bytes;
        let mut text = String::with_capacity(left.min(bytes_max));
        for line in &self.lines {
            if left <= bytes_max {
                text.push_str(line);
            }
            left -= line.len();
        }
        text
    }
}

pub(crate) fn keep(line: &[u8]) {
    RECENT.lock().push(line);
}

/// As many of the latest lines as fit, the oldest first.
#[must_use]
pub fn latest(bytes_max: usize) -> String {
    RECENT.lock().latest(bytes_max)
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the newest lines stay whole and in order, and no flood of long ones takes more than the limit.
    #[test]
    fn only_the_latest_lines_are_kept() {
        let mut lines = Lines::new();
        lines.push(b"first\n");
        let long = vec![b'x'; 2 * LINE_BYTES_MAX];
        for _ in 0..2 * BYTES_MAX / LINE_BYTES_MAX {
            lines.push(&long);
        }
        lines.push(b"one\n");
        lines.push(b"two");
        let all = lines.latest(usize::MAX);
        assert!(all.len() <= BYTES_MAX && all.starts_with('x'));
        assert_eq!(lines.latest(100), "one\ntwo\n");
    }
}
