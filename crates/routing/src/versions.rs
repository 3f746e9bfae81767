//! The machine versions whose rules this program has.
//!
//! All nodes must reach the same state from the same log, whichever release they run. So a command, row or rule stays
//! unused until the cluster's machine version has reached its constant here. `docs/changing-later.md` says how to add one.

/// The machine version that this program writes and fully supports.
pub const MACHINE_VERSION: u16 = if cfg!(feature = "next") { 31 } else { 30 };

/// The machine version of the previous release, whose nodes share a cluster with this program's. No rule asks for an earlier
/// one: older data is lifted to it when it is opened.
pub const FLOOR: u16 = 29;
/// The name of that release.
pub const FLOOR_RELEASE: &str = "0.4.0";

// Two different programs must not claim the same version.
const _: () = assert!(FLOOR < MACHINE_VERSION);

/// Defaults that gave a wrong result, a loss or a leak are replaced, also for the rows that exist. All of release 0.5.0 has
/// this version, and its rules may change until the release is cut.
pub const SAFE_DEFAULTS_SINCE: u16 = 30;
