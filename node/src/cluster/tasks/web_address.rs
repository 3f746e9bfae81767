//! Records in the log where browsers reach this node. Sign-on returns only to those addresses, and only their pages may
//! call other nodes.

use std::{sync::Arc, time::Duration};

use tandem_cluster::access::AccessCommand;

use crate::{cluster::consensus::Core, ticks};

const CHECK_EVERY: Duration = Duration::from_millis(200);
const TELL_WITHIN: Duration = Duration::from_secs(5);

/// Ends once the log has the address.
pub(crate) async fn keep(core: Arc<Core>, url: Option<String>) {
    let mut checks = ticks::every(CHECK_EVERY);
    loop {
        checks.tick().await;
        // With a lease, this node has applied its own registration, and so all that it has said before.
        if !core.lease.is_held() {
            continue;
        }
        let is_told = core.store.read(|replica, _| {
            let own = replica.0.web_addresses().find(|row| row.node == core.member.node);
            own.map(|row| &row.url) == url.as_ref()
        });
        if is_told {
            return;
        }
        let outcome =
            core.propose(AccessCommand::SetWebAddress(url.clone()).into(), TELL_WITHIN).await;
        tracing::debug!(?outcome, "the cluster was told this node's web address");
    }
}
