//! Reads Raft's own state.

use tandem_raft_store::TypeConfig;
use tokio::sync::oneshot;

use crate::cluster::replica::Raft;

/// `None` when Raft has stopped. Unlike openraft's `with_raft_state`, this logs no error when the asker has given up in the
/// meantime, which a timeout on a busy machine causes.
pub(crate) async fn read<V: Send + 'static>(
    raft: &Raft,
    read: impl FnOnce(&openraft::RaftState<TypeConfig>) -> V + Send + 'static,
) -> Option<V> {
    let (sender, receiver) = oneshot::channel();
    raft.external_request(move |state| drop(sender.send(read(state)))).await.ok()?;
    receiver.await.ok()
}
