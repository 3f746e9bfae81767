//! `Tenants`: customers of an outsourcing center, with what they have and may have.

use tandem_proto::api::v1 as api;
use tandem_routing::{
    command::Command,
    entity::{Quotas, Tenant},
    ids::TenantId,
    settings::{Entry, Kind, TenantEntry},
};
use tonic::{Request, Response, Status};

use crate::{
    api::{Api, name},
    center_config::wire::Wire,
    rpc::tenants_server::Tenants,
};

#[tonic::async_trait]
impl Tenants for Api {
    async fn list(
        &self,
        request: Request<api::ListTenantsRequest>,
    ) -> Result<Response<api::ListTenantsReply>, Status> {
        let asked = request.into_inner();
        let (as_of, tenants) = self
            .look("", asked.consistency, |view| {
                let state = view.machine.queue();
                let show = |id: TenantId, name: String, quotas: Quotas| {
                    let usage = state.usage(id);
                    let quotas = Some(api::Quotas {
                        queues: quotas.queues,
                        numbers: quotas.numbers,
                        agents: quotas.agents,
                        contacts: quotas.contacts,
                    });
                    api::Tenant {
                        name,
                        quotas,
                        queues: usage.queues,
                        numbers: usage.numbers,
                        agents: usage.agents,
                        contacts: usage.contacts,
                    }
                };
                let row = |row: &Tenant| show(row.id, row.name.to_string(), row.quotas);
                // The one that every cluster has needs no row.
                let default = TenantId::DEFAULT;
                let first =
                    state.tenants().get(&default).is_none().then(|| {
                        show(default, TenantId::DEFAULT_NAME.to_owned(), Quotas::default())
                    });
                Ok(first.into_iter().chain(state.tenants().iter().map(row)).collect())
            })
            .await?;
        Ok(Response::new(api::ListTenantsReply { as_of: Some(as_of), tenants }))
    }

    async fn put(
        &self,
        request: Request<api::PutTenantRequest>,
    ) -> Result<Response<api::PutTenantReply>, Status> {
        let asked = request.into_inner();
        let mut values = asked.quotas.unwrap_or_default().values();
        values.insert(Kind::Tenant.named_by().to_owned(), asked.name.as_str().into());
        let TenantEntry { name, quotas, .. } =
            Entry::checked(&values).map_err(Status::invalid_argument)?;
        let command = Command::PutTenant { name, quotas };
        self.change(command, asked.idempotency_key).await?;
        Ok(Response::new(api::PutTenantReply {}))
    }

    async fn remove(
        &self,
        request: Request<api::RemoveTenantRequest>,
    ) -> Result<Response<api::RemoveTenantReply>, Status> {
        let asked = request.into_inner();
        let command = Command::RemoveTenant { name: name("name", &asked.name)? };
        self.change(command, asked.idempotency_key).await?;
        Ok(Response::new(api::RemoveTenantReply {}))
    }
}
