//! `Sites`: what each site has and does, and the levers that move load between sites.

use std::collections::BTreeMap;

use tandem_cluster::audit::Thing;
use tandem_proto::api::v1::{
    self as api, ListSitesReply, ListSitesRequest, SetSiteCapRequest, SetSiteStateRequest,
    SetSiteWeightRequest, SiteChangedReply,
};
use tandem_routing::{
    command::{Command, Reply, Unfinished},
    entity::{LoginState, Site, SiteState, WorkState, WrittenState},
    ids::{SiteId, TenantId},
};
use tonic::{Request, Response, Status};

use crate::{
    api::{
        Api, name, narrow,
        paging::{Cursor, Look},
        read::View,
    },
    cluster::alone::order::{self, OrderError},
    rpc::sites_server::Sites,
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
            OrderError::NotUpgraded
            | OrderError::NoStandby(_)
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

/// All sites, with who works and who calls there.
pub(crate) fn sites() -> impl FnMut(View<'_>, &Look) -> Result<Option<Vec<api::Site>>, Status> {
    let mut counted: BTreeMap<SiteId, api::Site> = BTreeMap::new();
    let (mut agents, mut contacts) = (Cursor::Begin, Cursor::Begin);
    move |view, look| {
        let state = view.machine.queue();
        let seen = agents.each(look, state.agents(), |agent| {
            if agent.tenant == TenantId::TESTS {
                return;
            }
            let row = counted.entry(agent.site).or_default();
            row.agents_logged_in += u64::from(agent.login != LoginState::LoggedOut);
            row.agents_ready += u64::from(agent.is_waiting());
            match agent.work {
                WorkState::Offered(_) => row.ringing += 1,
                WorkState::Busy(_) => row.talking += 1,
                _ => {}
            }
            for item in &agent.hand {
                match item.state {
                    WrittenState::Offered(_) => row.ringing += 1,
                    WrittenState::Taken => row.talking += 1,
                }
            }
        }) && contacts.each(look, state.contacts(), |contact| {
            if contact.tenant == TenantId::TESTS {
                return;
            }
            counted.entry(contact.ingress).or_default().callers += 1;
            counted.entry(contact.serving).or_default().waiting += u64::from(contact.is_waiting());
        });
        let show = |row: &Site| site(view, row, counted.remove(&row.id).unwrap_or_default());
        Ok(seen.then(|| state.sites().iter().map(show).collect()))
    }
}

fn site(view: View<'_>, row: &Site, counted: api::Site) -> api::Site {
    let nodes = view.machine.nodes().iter().filter(|node| node.is_up() && node.site == row.id);
    let standby = view.machine.standby_of(row.id).and_then(|node| view.machine.nodes().get(&node));
    api::Site {
        name: row.name.to_string(),
        region: row.region.to_string(),
        weight: u32::from(row.weight),
        contacts_max: row.contacts_max,
        nodes: nodes.map(|node| node.name.to_string()).collect(),
        standby: standby.map(|node| node.name.to_string()).unwrap_or_default(),
        state: match row.state {
            SiteState::Open => "open",
            SiteState::Draining if counted.talking + counted.ringing > 0 => "draining",
            SiteState::Draining => "drained",
            SiteState::Closed => "closed",
        }
        .to_owned(),
        ..counted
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
