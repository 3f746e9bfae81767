//! Measures for how long threads waited for a processor, by the kernel's pressure stall information.

use std::{fs, time::Instant};

/// A measurement that has begun.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Pressure {
    began: Instant,
    waited_us: Option<u64>,
}

impl Pressure {
    pub(crate) fn from_now() -> Self {
        Self { began: Instant::now(), waited_us: waited_us() }
    }

    /// The share of the time since then in which some thread waited. `None` if the kernel does not count it.
    pub(crate) fn wait_percent(self) -> Option<u64> {
        let waited_us = waited_us()?.saturating_sub(self.waited_us?);
        let lasted_us = u64::try_from(self.began.elapsed().as_micros()).ok()?;
        (waited_us * 100).checked_div(lasted_us)
    }
}

fn waited_us() -> Option<u64> {
    let text = fs::read_to_string("/proc/pressure/cpu").ok()?;
    let line = text.lines().find(|line| line.starts_with("some "))?;
    line.split_once("total=")?.1.parse().ok()
}
