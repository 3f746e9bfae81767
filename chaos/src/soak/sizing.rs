//! What the manual's page about sizing expects of a load. The figures are read from that page, so a soak checks the
//! page itself.

use anyhow::{Context, Result};

const PAGE: &str = include_str!("../../../docs/operating/sizing.md");
/// Two nodes keep each recording.
const COPIES: f64 = 2.0;

/// A center in its busy hour.
#[derive(Debug, Clone, Copy)]
pub(super) struct Load {
    pub(super) sites: f64,
    pub(super) agents: f64,
    pub(super) calls_per_s: f64,
    /// Those that carry audio, at once.
    pub(super) conversations: f64,
    pub(super) recorded_at_once: f64,
    /// Conversations at once whose ends are at different sites.
    pub(super) crossing: f64,
    pub(super) recorded_hours: f64,
}

/// What all sites need together.
#[derive(Debug, Clone, Copy)]
pub(super) struct Need {
    pub(super) node_cores: f64,
    pub(super) relay_cores: f64,
    pub(super) node_memory_mb: f64,
    pub(super) recordings_mb: f64,
    pub(super) between_mbit_per_s: f64,
}

/// The value in the row of the page that begins with these words.
fn figure(what: &str) -> Result<f64> {
    let row = PAGE.lines().find_map(|line| line.strip_prefix(&format!("|{what}|")));
    let value = row.and_then(|row| row.split('|').next()?.parse().ok());
    value.with_context(|| format!("sizing.md has no row with a number for \"{what}\""))
}

impl Load {
    pub(super) fn need(&self) -> Result<Need> {
        let nodes_ms_per_s = self.calls_per_s * figure("ms of all nodes for a call")?
            + self.recorded_at_once * figure("ms of all nodes for a second of recording")?;
        let relays_ms_per_s = self.calls_per_s * figure("ms of the relays for a call")?
            + self.conversations * figure("ms of the relays for a second of a conversation")?;
        let node_mb = figure("MB of a node's memory")?
            + self.agents * figure("kB of a node's memory for an agent")? / 1e3;
        let between_kbit_per_s = self.calls_per_s * figure("kbit between sites for a call")?
            + self.recorded_at_once * figure("kbit/s between sites for a recording")?
            + self.crossing * figure("kbit/s between sites for a conversation that crosses them")?;
        Ok(Need {
            node_cores: self.sites * figure("processors of a node with open consoles")?
                + nodes_ms_per_s / 1e3,
            relay_cores: relays_ms_per_s / 1e3,
            node_memory_mb: self.sites * node_mb,
            recordings_mb: self.recorded_hours * COPIES * figure("MB for an hour of recording")?,
            between_mbit_per_s: between_kbit_per_s / 1e3,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the page's example follows from its table.
    #[test]
    fn the_example_adds_up() {
        let load = Load {
            sites: 5.0,
            agents: 5_000.0,
            calls_per_s: 13.0,
            conversations: 3_900.0,
            recorded_at_once: 3_900.0,
            crossing: 1_950.0,
            recorded_hours: 400_000.0 / 12.0,
        };
        let need = load.need().unwrap();
        for cell in [
            format!("{:.1}", need.node_cores),
            format!("{:.1}", need.relay_cores),
            format!("{:.1}", need.between_mbit_per_s),
            format!("{:.0}", need.node_memory_mb / load.sites),
            format!("{:.0} TB", need.recordings_mb / 1e6),
        ] {
            assert!(PAGE.contains(&format!("|{cell}|")), "the page lacks {cell}");
        }
    }
}
