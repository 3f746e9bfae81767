//! What a node does in the background, without a request.
//!
//! [`start`] launches all of it. A handler of the API may have a duty done at once, as when somebody sends a saved report by
//! hand, but no duty knows the API.

mod alerts;
pub(crate) mod articles;
pub(crate) mod dialler;
pub(crate) mod emergencies;
pub(crate) mod live;
mod refusals;
mod runner;
pub(crate) mod sampling;
pub(crate) mod saved_reports;
pub(crate) mod shared;
pub(crate) mod webhooks;

use std::sync::Arc;

use tandem_cluster::outgoing::emergency::EmergencyCall;
use tokio::sync::mpsc;

use self::{
    runner::run,
    saved_reports::{Reporter, Sender},
    shared::Shared,
};

/// Starts all duties. They begin once this node is a member, and the node ends if one of them panics.
pub(crate) fn start(
    shared: &Arc<Shared>,
    reporter: Arc<dyn Reporter>,
    emergency_calls: mpsc::UnboundedReceiver<EmergencyCall>,
) {
    let journal = emergencies::keep(Arc::clone(shared), emergency_calls);
    shared.membership.run_vital("the journal of emergency calls", journal);
    shared.membership.run_vital("the background duties", keep(Arc::clone(shared), reporter));
}

async fn keep(shared: Arc<Shared>, reporter: Arc<dyn Reporter>) {
    let core = shared.membership.until_member().await;
    let core = || Arc::clone(&core);
    let sender = Sender { core: core(), shared: Arc::clone(&shared), reporter };
    let webhooks = webhooks::Tasks::default();
    tokio::join!(
        // Every node does these for its own callers.
        shared.refusals.keep(core()),
        shared.articles.keep_current(core()),
        shared.streaming.keep(core()),
        shared.live.keep(core(), &shared.rosters),
        shared.live.watch_relays(core(), shared.membership.config()),
        // One node does these for all.
        run(core(), webhooks::Sending { shared: &shared, tasks: &webhooks }),
        run(core(), webhooks::Reporting(&webhooks)),
        run(core(), alerts::Judging::new(&shared.rosters)),
        run(core(), dialler::Dialling::new()),
        run(core(), refusals::Completing),
        run(core(), sampling::Sampling::new(&shared.foreground)),
        run(core(), saved_reports::Sendings::new(sender))
    );
}
