//! The log on standard error. Where that is systemd's journal, each line carries its level as `sd-daemon(3)` has it, so that
//! `journalctl -p warning` finds warnings.

use std::{
    io::{self, Write},
    os::unix::fs::MetadataExt,
    sync::atomic::{AtomicBool, Ordering},
};

use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

use crate::{recent_log, repeats};

/// Whether this process is ending in order.
static STOPS: AtomicBool = AtomicBool::new(false);

/// To be called when this process begins to end in order: what libraries complain of from then on is no news to anybody.
pub fn stops() {
    STOPS.store(true, Ordering::Relaxed);
}

/// True behind [`stops`].
#[must_use]
pub fn is_stopping() -> bool {
    STOPS.load(Ordering::Relaxed)
}

/// Writes the lines of a log.
#[derive(Debug, Clone, Copy)]
pub struct Journal {
    levels: Levels,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Levels {
    /// In front of each line.
    Written,
    /// For people alone, who read them in the line.
    Unwritten,
}

impl Journal {
    /// For where this process's standard error goes.
    #[must_use]
    pub fn of_this_process() -> Self {
        // systemd names the stream that it made: an error that was led elsewhere since is another one.
        let stream = std::env::var("JOURNAL_STREAM").ok();
        let own = std::fs::metadata("/proc/self/fd/2").ok();
        let own = own.map(|own| format!("{}:{}", own.dev(), own.ino()));
        let levels =
            if own.is_some() && own == stream { Levels::Written } else { Levels::Unwritten };
        Self { levels }
    }

    /// Says why the process ends.
    ///
    /// # Errors
    /// What the system says.
    pub fn end(&self, why: &str) -> io::Result<()> {
        let prefix = if self.levels == Levels::Written { prefix(Level::ERROR) } else { "" };
        writeln!(io::stderr().lock(), "{prefix}{why}")
    }
}

impl MakeWriter<'_> for Journal {
    type Writer = LogLine;

    fn make_writer(&self) -> LogLine {
        LogLine { prefix: "", is_news: true, is_kept: false }
    }

    fn make_writer_for(&self, meta: &Metadata<'_>) -> LogLine {
        let prefix = match self.levels {
            Levels::Written => prefix(*meta.level()),
            Levels::Unwritten => "",
        };
        let is_ours = meta.target().starts_with("tandem");
        let is_news = (is_ours || !is_stopping()) && repeats::is_news(meta);
        LogLine { prefix, is_news, is_kept: *meta.level() <= Level::INFO }
    }
}

fn prefix(level: Level) -> &'static str {
    match level {
        Level::ERROR => "<3>",
        Level::WARN => "<4>",
        Level::INFO => "<6>",
        Level::DEBUG | Level::TRACE => "<7>",
    }
}

/// One line.
#[derive(Debug)]
pub struct LogLine {
    prefix: &'static str,
    is_news: bool,
    /// Whether a bundle may have it. Below `info`, libraries log what they send and receive.
    is_kept: bool,
}

impl Write for LogLine {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if !self.is_news {
            return Ok(line.len());
        }
        if self.is_kept {
            recent_log::keep(line);
        }
        // In one piece: another thread writes as well.
        let text = [std::mem::take(&mut self.prefix).as_bytes(), line].concat();
        io::stderr().lock().write_all(&text)?;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: levels are those of syslog, and errors come first.
    #[test]
    fn levels_are_those_of_syslog() {
        let levels = [Level::ERROR, Level::WARN, Level::INFO, Level::DEBUG, Level::TRACE];
        assert_eq!(levels.map(prefix), ["<3>", "<4>", "<6>", "<7>", "<7>"]);
    }
}
