//! What a benchmark is asked to do.

use std::path::PathBuf;

/// Names of parts, and what each measures.
pub type Parts = &'static [(&'static str, &'static str)];

/// What the queue costs; `memory` is a program of its own.
pub const ROUTING: Parts = &[
    ("pairs", "assignments and releases a second, agents free and all busy; growth with agents"),
    ("choice", "what the choice alone costs, by differences"),
    ("peer", "the same task by an SQL scan at every tick"),
    ("decisions", "the slowest single decisions, and steps of entries"),
    ("growth", "the cost of a pair from 1,000 to 1,000,000 waiting contacts; draws the picture"),
    ("tables", "a call, an outgoing call and a REGISTER beside tables at 90 % of their limits"),
    ("memory", "bytes of a waiting contact and of an agent"),
];

/// What the replicated log costs.
pub const STORE: Parts = &[
    ("cost", "processor time of the servers for a committed operation, 256 clients"),
    ("failover", "from the kill of the leader to the next accepted write"),
    ("syncs", "operations that one sync of the disk makes certain"),
    ("newcomer", "what writers notice when an empty node becomes a voter"),
    ("distance", "a commit between cities whose round trip is 40 ms; needs root"),
];

/// What the console and the long history cost.
pub const CONSOLE: Parts = &[
    ("live", "200 open consoles beside 10,000 agents, 1,000 queues and 100 contacts a second"),
    ("alerts", "1,000 alert rules in the same center"),
    ("history", "the size of 400 days of figures, and the time and memory of reports"),
    ("planning", "forecasts and lost sites for 1,000 queues, and what they cost a decision"),
    ("leads", "the time and the memory of importing one million leads, and ten million"),
];

/// What metrics and traces cost.
pub const TELEMETRY: Parts = &[
    (
        "instructions",
        "instructions of the nodes for a call, with metrics and traces and without (callgrind)",
    ),
    (
        "latency",
        "the time to a caller's place in the line, beside a hasty scraper and a collector that hangs",
    ),
    (
        "access",
        "the same time beside 500 event readers, 100 wrong passwords a second and a webhook that hangs",
    ),
];

/// What packets and calls cost.
pub const EDGE: Parts = &[
    ("packet", "processor time and delay of a relayed packet, beside rtpengine"),
    ("srtp", "the same with SRTP on both sides"),
    ("leg", "memory of a relayed leg, beside rtpengine"),
    ("call", "processor time of a call without audio, beside Kamailio"),
    ("features", "what TLS, a flow and recording add to a call"),
    ("soak", "400 calls a second without audio for ten minutes, and the nodes' memory"),
    ("phones", "memory of 15,000 idle phones on TLS at one node"),
    ("dialogs", "2,000 calls without audio at once, and the memory of a dialog"),
    ("audio", "500 calls with audio at once"),
    ("recording", "300 calls at once, with and without recording"),
    ("compacting", "how long a decision takes while recordings are made compact"),
    ("gaps", "what a lost node, disk, relay or site costs 100 recordings"),
];

/// What was asked.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Arguments {
    /// Only this part.
    pub only: Option<String>,
    /// Where tables and pictures are written.
    pub out: Option<PathBuf>,
}

impl Arguments {
    /// Reads the words after the program's name; what cargo adds (`--bench`) is passed over.
    ///
    /// # Errors
    /// What was not understood, with what may be asked.
    pub fn read(parts: Parts, words: impl IntoIterator<Item = String>) -> Result<Self, String> {
        let mut arguments = Self::default();
        let mut words = words.into_iter().filter(|word| word != "--bench");
        while let Some(word) = words.next() {
            match (word.as_str(), words.next()) {
                ("--only", Some(part)) if parts.iter().any(|(name, _)| *name == part) => {
                    arguments.only = Some(part);
                }
                ("--out", Some(folder)) => arguments.out = Some(PathBuf::from(folder)),
                (_, next) => {
                    let words = format!("{word} {}", next.unwrap_or_default());
                    return Err(format!(
                        "{} is not understood\n\n{}",
                        words.trim_end(),
                        help(parts)
                    ));
                }
            }
        }
        Ok(arguments)
    }

    /// True when a part is asked for.
    #[must_use]
    pub fn wants(&self, part: &str) -> bool {
        self.only.as_deref().is_none_or(|only| only == part)
    }
}

/// What may be asked.
#[must_use]
pub fn help(parts: Parts) -> String {
    let mut help = "  --out FOLDER   writes the tables and pictures there\n".to_owned();
    for (name, what) in parts {
        help += &format!("  --only {name:<10} {what}\n");
    }
    help
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: parts and folders are read, what cargo adds is passed over, and the rest is refused with help.
    #[test]
    fn words_are_read() {
        let read =
            |words: &str| Arguments::read(ROUTING, words.split_whitespace().map(str::to_owned));
        assert_eq!(read("--bench"), Ok(Arguments::default()));
        let asked = read("--only peer --bench --out x").unwrap();
        assert_eq!((asked.only.as_deref(), asked.out), (Some("peer"), Some(PathBuf::from("x"))));
        assert!(read("--only peer").unwrap().wants("peer"));
        assert!(!read("--only peer").unwrap().wants("pairs"));
        for wrong in ["peer", "--only", "--only all", "--out"] {
            assert!(read(wrong).unwrap_err().contains("--only growth"), "{wrong}");
        }
    }
}
