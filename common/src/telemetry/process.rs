//! What node and relay both say of their process. The `process_` names are those that Prometheus's own libraries use.

use std::{fs, time::Duration};

use rustix::{
    process::{Resource, getrlimit},
    time::{ClockId, clock_gettime},
};

use super::Page;

crate::declare!(PROCESS, "Every process", Process {
    BUILD: Gauge "tandem_build_info" [version] "Always 1; the label is the version of the program.";
    CERTIFICATE_EXPIRY: Gauge "tandem_certificate_expiry_timestamp_seconds" []
        "When the cluster's certificate that this process uses ends, as Unix time.";
    AUTHORITY_EXPIRY: Gauge "tandem_authority_expiry_timestamp_seconds" []
        "When the first authority in [tls] ca or in that certificate's chain ends, as Unix time.";
    STARTED: Gauge "process_start_time_seconds" [] "When the process started, as Unix time.";
    CPU: Counter "process_cpu_seconds_total" [] "Processor time of all threads, user + system, in whole seconds.";
    MEMORY: Gauge "process_resident_memory_bytes" [] "Memory that the process holds in RAM (VmRSS).";
    OPEN_FILES: Gauge "process_open_fds" [] "Open files and sockets.";
    OPEN_FILES_MAX: Gauge "process_max_fds" [] "The limit of open files and sockets.";
});

/// What the system does not tell is left out.
pub(super) fn read(page: &mut Page, started: Duration) {
    page.flag(&BUILD, &[env!("CARGO_PKG_VERSION")], true);
    page.set(&STARTED, &[], started.as_secs_f64());
    page.set(&CPU, &[], clock_gettime(ClockId::ProcessCPUTime).tv_sec as f64);
    if let Some(bytes) = resident_bytes() {
        page.number(&MEMORY, &[], bytes);
    }
    if let Ok(files) = fs::read_dir("/proc/self/fd") {
        page.number(&OPEN_FILES, &[], files.count() as u64);
    }
    if let Some(most) = getrlimit(Resource::Nofile).current {
        page.number(&OPEN_FILES_MAX, &[], most);
    }
}

fn resident_bytes() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kib: u64 = line.split_whitespace().next()?.parse().ok()?;
    Some(kib * 1_024)
}
