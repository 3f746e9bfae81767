//! `Phones`: those that are no agent's own.

use tandem_proto::api::v1 as api;
use tandem_routing::{
    command::Command as QueueCommand,
    entity::Phone,
    ids::PhoneId,
    settings::{Entry, Kind, PhoneEntry},
};
use tonic::{Request, Response, Status};

use super::{
    Api, name,
    queues::put,
    read::View,
    settings,
    survey::{Gathering, Look, Page, Seen},
};
use crate::rpc::phones_server::Phones;

#[tonic::async_trait]
impl Phones for Api {
    async fn list(
        &self,
        request: Request<api::ListPhonesRequest>,
    ) -> Result<Response<api::ListPhonesReply>, Status> {
        let asked = Self::admit(request)?;
        let page =
            Page::asked(asked.page_size, &asked.page_token, |id| id.parse().ok().map(PhoneId))?;
        let (as_of, found) = self.survey(&asked.tenant, asked.consistency, phones(page)).await?;
        Ok(Response::new(api::ListPhonesReply {
            as_of: Some(as_of),
            phones: found.rows,
            next_page_token: found.next.map(|id| id.0.to_string()).unwrap_or_default(),
        }))
    }

    async fn remove(
        &self,
        request: Request<api::RemovePhoneRequest>,
    ) -> Result<Response<api::PutReply>, Status> {
        let (asked, within) = Self::admit_change(request)?;
        let phone = name("name", &asked.name)?;
        let command =
            QueueCommand::RemovePhone { tenant: self.tenant(&asked.tenant).await?, phone };
        self.change(command, asked.idempotency_key, within).await.map(put)
    }
}

/// A page of a tenant's phones.
fn phones(page: Page<PhoneId>) -> impl FnMut(View<'_>, &Look) -> Seen<api::Phone, PhoneId> {
    let mut found = Gathering::new(page);
    move |view, look| {
        let show = |row: &Phone| (row.tenant == view.tenant).then(|| view.phone(row));
        Ok(found.go_on(look, view.machine.queue().phones(), show))
    }
}

impl View<'_> {
    fn phone(&self, row: &Phone) -> api::Phone {
        let state = self.machine.queue();
        api::Phone {
            name: row.name.to_string(),
            // The log admits no phone whose user is too long.
            user: state
                .user_of(row.tenant, &row.name)
                .map(|user| user.to_string())
                .unwrap_or_default(),
            site: self.site_name(row.site),
            settings: settings::shown(Kind::Phone, PhoneEntry::of(state, row).values()),
        }
    }
}
