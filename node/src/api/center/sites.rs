//! `Sites`: what each site has and does, and the levers that move load between sites.

use tandem_cluster::audit::Thing;
use tandem_proto::api::v1::{
    self as api, ListSitesReply, ListSitesRequest, SetSiteCapRequest, SetSiteStateRequest,
    SetSiteWeightRequest, SiteChangedReply,
};
use tandem_routing::{
    command::{Command, Reply, Unfinished},
    entity::SiteState,
};
use tonic::{Request, Response, Status};

use crate::{
    api::{Api, name, narrow},
    cluster::alone::order::{self, OrderError},
    rpc::sites_server::Sites,
    view::sites::sites,
};

#[tonic::async_trait]
impl Sites for Api {
    async fn list(
        &self,
        request: Request<ListSitesRequest>,
    ) -> Result<Response<ListSitesReply>, Status> {
        let asked = request.into_inner();
        let (as_of, sites) = self.survey("", asked.consistency, sites()).await?;
        Ok(Response::new(ListSitesReply { as_of: Some(as_of), sites }))
    }

    async fn set_state(
        &self,
        request: Request<SetSiteStateRequest>,
    ) -> Result<Response<SiteChangedReply>, Status> {
        let asked = request.into_inner();
        let command = state_command(&asked)?;
        self.change(command, asked.idempotency_key).await.map(changed)
    }

    async fn serve_alone(
        &self,
        request: Request<api::ServeAloneRequest>,
    ) -> Result<Response<api::ServeAloneReply>, Status> {
        let site = name("site", &request.into_inner().site)?;
        order::serve_now(&*self.core()?, &site).await.map_err(|error| match error {
            OrderError::NoSuchSite(_) => Status::not_found(error.to_string()),
            OrderError::NotBegun => Status::unavailable(error.to_string()),
            OrderError::NoStandby(_)
            | OrderError::Superseded(_)
            | OrderError::OtherNode { .. }
            | OrderError::MajorityAnswers(_) => Status::failed_precondition(error.to_string()),
        })?;
        self.note_done(Thing::named("site", site, [("serves", "alone".into())]));
        Ok(Response::new(api::ServeAloneReply {}))
    }

    async fn set_weight(
        &self,
        request: Request<SetSiteWeightRequest>,
    ) -> Result<Response<SiteChangedReply>, Status> {
        let asked = request.into_inner();
        let command = weight_command(&asked)?;
        self.change(command, asked.idempotency_key).await.map(changed)
    }

    async fn set_cap(
        &self,
        request: Request<SetSiteCapRequest>,
    ) -> Result<Response<SiteChangedReply>, Status> {
        let asked = request.into_inner();
        let command = cap_command(&asked)?;
        self.change(command, asked.idempotency_key).await.map(changed)
    }
}

fn changed(reply: Reply) -> Response<SiteChangedReply> {
    Response::new(match reply {
        Reply::SiteChanged { moved, unfinished } => {
            SiteChangedReply { moved, more_follow: unfinished == Unfinished::Yes }
        }
        _ => SiteChangedReply::default(),
    })
}

/// What opens, drains or closes a site.
pub(crate) fn state_command(asked: &SetSiteStateRequest) -> Result<Command, Status> {
    let state = match asked.state.as_str() {
        "open" => SiteState::Open,
        "draining" => SiteState::Draining,
        "closed" => SiteState::Closed,
        other => {
            return Err(Status::invalid_argument(format!(
                "state must be open, draining or closed, not {other:?}"
            )));
        }
    };
    Ok(Command::SetSiteState { site: name("site", &asked.site)?, state })
}

/// What gives a site its share.
pub(crate) fn weight_command(asked: &SetSiteWeightRequest) -> Result<Command, Status> {
    Ok(Command::SetSiteWeight {
        site: name("site", &asked.site)?,
        weight: narrow("weight", asked.weight)?,
    })
}

/// What limits the contacts of a site's agents.
pub(crate) fn cap_command(asked: &SetSiteCapRequest) -> Result<Command, Status> {
    Ok(Command::SetSiteCap { site: name("site", &asked.site)?, contacts_max: asked.contacts_max })
}
