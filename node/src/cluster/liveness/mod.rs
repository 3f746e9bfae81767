//! Whether a node may serve: its registration and lease, the leader's table of leases, the progress of call control,
//! and health reports.
//!
//! This part only holds data and rules. The loops that feed them are in `tasks`.

mod boot_clock;
mod epoch;
mod health;
mod intake;
mod lease;
mod progress;

pub(super) use self::progress::{Progress, ProgressWatch};
pub use self::{
    boot_clock::{ClockSource, Moment, SleepDetector},
    epoch::{LEG_IDS, Registration, RegistrationWatch},
    health::{DiskSpace, Health, HealthReports},
    intake::Intake,
    lease::LeaseWatch,
    progress::ProgressCounter,
};

/// The other nodes' leases, which the leader's loop shares with the tasks that renew them and write entries.
pub type LeaseTable = std::sync::Arc<parking_lot::Mutex<tandem_cluster::leader::Leases>>;
