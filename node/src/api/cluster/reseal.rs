//! Sealing the stored secrets anew, after the cluster key was replaced.

use std::collections::BTreeSet;

use tandem_cluster::{
    audit::Thing,
    command::Command,
    seal,
    secrets::{RESEALED_MAX, Resealed},
};
use tandem_proto::api::v1::ResealReply;
use tonic::Status;

use crate::{api::Api, cluster::consensus::Core, drills::inspect};

impl Api {
    pub(super) async fn reseal_all(&self, key_check: &str) -> Result<ResealReply, Status> {
        let core = self.core()?;
        if !key_check.is_empty() && key_check != crate::keys::check_of(&self.key) {
            return Err(Status::failed_precondition(
                "nothing was changed, because this node does not use the first key of your cluster.key: finish the step \
                 before on every host, or take the folder that has the cluster's key",
            ));
        }
        require_one_key(&core).await?;
        // An empty command makes this node's state the newest, and fails while an upgrade is unfinished.
        self.propose(Command::Reseal(Vec::new()), String::new()).await?;
        let secrets = core.store.read(|replica, _| replica.0.secrets());
        let in_use = seal::ClusterKey::new(*self.key.expose());
        let mut reply = ResealReply::default();
        for part in secrets.chunks(RESEALED_MAX) {
            let mut resealed = Vec::new();
            for (context, before) in part {
                if seal::open(&in_use, context, before).is_ok() {
                    reply.unchanged += 1;
                } else if let Ok(secret) = self.open(context, before) {
                    resealed.push(Resealed {
                        nonce_before: before.nonce,
                        sealed: self.seal(context, &secret)?,
                    });
                } else {
                    reply.unreadable += 1;
                }
            }
            if !resealed.is_empty() {
                reply.resealed += resealed.len() as u64;
                self.propose(Command::Reseal(resealed), String::new()).await?;
            }
        }
        self.recordings.reseal_everywhere(&core, &mut reply).await?;
        self.note_done(Thing::named(
            "cluster-key",
            "",
            [("resealed", reply.resealed.to_string().as_str().into())],
        ));
        Ok(reply)
    }
}

/// A node that lacks the key could read no password afterwards.
async fn require_one_key(core: &Core) -> Result<(), Status> {
    let members: Vec<_> = core.store.read(|replica, _| {
        let members = replica.0.nodes().iter().filter(|node| node.is_member());
        members.map(|node| (node.id, node.name.to_string())).collect()
    });
    let seen = inspect(core, &members.iter().map(|(id, _)| *id).collect::<Vec<_>>()).await;
    let own = seen.get(&core.member.node).map(|own| &own.key_check);
    let named = |is_meant: &dyn Fn(Option<&String>) -> bool| {
        let meant = members.iter().filter(|(id, _)| is_meant(seen.get(id).map(|it| &it.key_check)));
        let names: BTreeSet<&str> = meant.map(|(_, name)| name.as_str()).collect();
        (!names.is_empty()).then(|| Vec::from_iter(names).join(", "))
    };
    if let Some(silent) = named(&|key| key.is_none()) {
        return Err(Status::failed_precondition(format!(
            "nothing was changed, because it is not known which cluster key {silent} has: start or remove that node, and try again"
        )));
    }
    named(&|key| key != own).map_or(Ok(()), |others| {
        Err(Status::failed_precondition(format!(
            "nothing was changed, because the node that was asked has another cluster key or SIP realm than {others}: \
             give every node the same cluster.key, restart it, and try again"
        )))
    })
}
