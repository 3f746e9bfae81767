//! What the coming machine version does differently, for tests of an upgrade: each entry takes one more ordinal.
//! That shows in every number that is given later, and in the digest.
//!
//! As every change of behaviour it waits until its version is in force. A program whose author forgot that
//! is what `TANDEM_NEXT_GATE=forgotten` makes of it: the nodes' digests must find it.
//!
//! It can be told to serve no calls any more, too, while everything else goes on, and to have a planted fault.

use std::{path::Path, time::Duration};

use tandem_cluster::{
    machine::{Hooks, MACHINE_VERSION},
    node::Header,
};
use tandem_routing::state::State;

/// Says whether the change waits.
const GATE: &str = "TANDEM_NEXT_GATE";
/// Names a file: as long as it is there, call control stands still.
const STILL: &str = "TANDEM_NEXT_STILL";
const CHECK_EVERY: Duration = Duration::from_millis(20);

/// Waits while call control is told to stand still.
pub(crate) async fn stand_still() {
    let Some(file) = std::env::var_os(STILL) else { return };
    while Path::new(&file).exists() {
        tokio::time::sleep(CHECK_EVERY).await;
    }
}

/// The change, as something that is done after each entry.
pub(super) fn behaviour() -> Hooks {
    #[cfg(feature = "planted")]
    plant();
    let forgotten = std::env::var_os(GATE).is_some_and(|gate| gate == "forgotten");
    let tamper = move |_: u64, header: &Header, queue: &mut State| {
        if forgotten || header.machine_version >= MACHINE_VERSION {
            queue.reserve_ordinals(1);
        }
    };
    Hooks { before_command: None, tamper: Some(Box::new(tamper)) }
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
