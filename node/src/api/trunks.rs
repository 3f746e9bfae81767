//! `Trunks`: the cluster's connections to carriers.

use tandem_cluster::machine::Machine;
use tandem_proto::api::v1 as api;
use tandem_routing::{
    command::Command as QueueCommand,
    settings::{Entry, Kind, TrunkEntry},
    trunk::Trunk,
};
use tonic::{Request, Response, Status};

use super::{Api, name, queues::put, settings};
use crate::rpc::trunks_server::Trunks;

#[tonic::async_trait]
impl Trunks for Api {
    async fn list(
        &self,
        request: Request<api::ListTrunksRequest>,
    ) -> Result<Response<api::ListTrunksReply>, Status> {
        let asked = Self::admit(request)?;
        let all =
            |machine: &Machine| machine.queue().trunks().map(|row| show(machine, row)).collect();
        let (as_of, trunks) = self.read(asked.consistency, all).await?;
        Ok(Response::new(api::ListTrunksReply { as_of: Some(as_of), trunks }))
    }

    async fn remove(
        &self,
        request: Request<api::RemoveTrunkRequest>,
    ) -> Result<Response<api::PutReply>, Status> {
        let (asked, within) = Self::admit_change(request)?;
        let command = QueueCommand::RemoveTrunk { trunk: name("name", &asked.name)? };
        self.change(command, asked.idempotency_key, within).await.map(put)
    }
}

fn show(machine: &Machine, trunk: &Trunk) -> api::Trunk {
    api::Trunk {
        name: trunk.name.to_string(),
        settings: settings::shown(Kind::Trunk, TrunkEntry::of(machine.queue(), trunk).values()),
    }
}
