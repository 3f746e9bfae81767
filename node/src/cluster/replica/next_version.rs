//! The behaviour of a pretend next machine version, for upgrade tests: each entry takes one more ordinal. That changes
//! all later numbers and the digest.
//!
//! Like every change of behaviour, it waits until its version is in force. `TANDEM_NEXT_GATE=forgotten` removes that
//! wait, and the nodes' digests must detect it.
//!
//! Tests can also make call control hang while everything else keeps running, and a command meet a bug.

use std::{path::Path, time::Duration};

use tandem_cluster::{
    command::Command,
    configuration::subject,
    machine::{Hooks, MACHINE_VERSION},
    node::Header,
};
use tandem_routing::state::State;

/// Set to `forgotten` to apply the change before its version is in force.
const GATE: &str = "TANDEM_NEXT_GATE";
/// Names a file; call control hangs while that file exists.
const STILL: &str = "TANDEM_NEXT_STILL";
/// A change of the thing with this name panics.
const MEETS_A_BUG: &str = "meets-a-bug";
const CHECK_EVERY: Duration = Duration::from_millis(20);

/// Waits while call control is told to hang.
pub(crate) async fn stand_still() {
    let Some(file) = std::env::var_os(STILL) else { return };
    while Path::new(&file).exists() {
        tokio::time::sleep(CHECK_EVERY).await;
    }
}

/// The change, as a hook that runs after each entry.
pub(super) fn behaviour() -> Hooks {
    #[cfg(feature = "planted")]
    plant();
    let forgotten = std::env::var_os(GATE).is_some_and(|gate| gate == "forgotten");
    let tamper = move |_: u64, header: &Header, queue: &mut State| {
        if forgotten || header.machine_version >= MACHINE_VERSION {
            queue.reserve_ordinals(1);
        }
    };
    let bug = |command: &Command| {
        let is_about = |change| subject(change).is_some_and(|name| name.ends_with(MEETS_A_BUG));
        assert!(!matches!(command, Command::Queue(change) if is_about(change)), "a pretend bug");
    };
    Hooks { before_command: Some(Box::new(bug)), tamper: Some(Box::new(tamper)) }
}

/// Switches on the bug of `tests/planted` that `TANDEM_NEXT_PLANTED` names.
#[cfg(feature = "planted")]
fn plant() {
    let name = std::env::var("TANDEM_NEXT_PLANTED").unwrap_or_default();
    let mut all = tandem_routing::planted::Planted::ALL.iter();
    if let Some(bug) = all.find(|bug| format!("{bug:?}") == name) {
        bug.switch_on_for_process();
    }
}
