//! `[drill]`

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::InvalidSetting;

/// A drill of nine nodes has some 200 ports in use.
const PORTS_MIN: usize = 256;

/// `[drill]`
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(default)]
pub struct DrillConfig {
    /// Ports of this host's test phones, for SIP and RTP. They are open only during a drill or a test call.
    pub ports: String,
}

impl Default for DrillConfig {
    fn default() -> Self {
        Self { ports: "30000-30999".to_owned() }
    }
}

impl DrillConfig {
    pub(crate) fn ports(&self) -> Result<RangeInclusive<u16>, InvalidSetting> {
        let ends = self.ports.split_once('-');
        let range = ends
            .and_then(|(first, last)| Some(first.trim().parse().ok()?..=last.trim().parse().ok()?));
        range
            .filter(|range: &RangeInclusive<u16>| {
                *range.start() >= 1_024 && range.len() >= PORTS_MIN
            })
            .ok_or_else(|| InvalidSetting {
                table: "drill",
                key: "ports",
                problem: format!(
                    "{:?} is not a range of at least {PORTS_MIN} ports from 1024 on",
                    self.ports
                ),
                remedy: "write it as \"30000-30999\"",
            })
    }
}
