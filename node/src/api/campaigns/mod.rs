//! `Campaigns`: their progress, their leads, and what agents decide.

mod attempts;
mod changes;
mod choice;
mod consents;
mod desk;
mod fields;
mod handover;
mod leads;
mod progress;
mod refusals;
mod sorting;

use std::sync::Arc;

use tandem_cluster::{
    campaigns::{CampaignCommand, Switch},
    ids::TenantId,
};
use tandem_proto::api::v1 as api;
use tandem_routing::{command::Rejection, name::Name, settings::campaign::CampaignRules};
use tonic::{Request, Response, Status};

pub(super) use self::refusals::only_opts_out;
use super::{Answer, Api, files::Run, name, name_if_any};
use crate::{errors::rejections::refused, rpc::campaigns_server::Campaigns, view::View};

impl<'a> View<'a> {
    /// A campaign is in sight where its queue is.
    pub(super) fn campaign(&self, name: &Name) -> Result<&'a Arc<CampaignRules>, Status> {
        let rules = self.machine.queue().campaign_named(self.tenant, name);
        rules
            .filter(|rules| self.sees_queue(rules.queue.as_str()))
            .ok_or_else(|| refused(Rejection::CampaignMustExist(name.clone())))
    }
}

impl Api {
    /// The campaign that a change names. It may have been made a moment ago, at another node.
    async fn campaign_to_change(
        &self,
        tenant: &str,
        campaign: &str,
    ) -> Result<(TenantId, Name), Status> {
        let campaign = name("campaign", campaign)?;
        let look = |view: View<'_>| view.campaign(&campaign).map(|_| view.tenant);
        let (_, tenant) = self.look(tenant, api::Consistency::Linearizable.into(), look).await?;
        Ok((tenant, campaign))
    }

    async fn switch_campaign(
        &self,
        asked: api::CampaignRequest,
        to: Switch,
    ) -> Answer<api::Campaign> {
        let (tenant, campaign) = self.campaign_to_change(&asked.tenant, &asked.campaign).await?;
        self.propose(
            CampaignCommand::Switch { tenant, campaign: campaign.clone(), to }.into(),
            asked.idempotency_key,
        )
        .await?;
        let mut now = self
            .campaigns(&asked.tenant, api::Consistency::Linearizable.into(), Some(campaign))
            .await?;
        Ok(Response::new(now.campaigns.pop().unwrap_or_default()))
    }
}

#[tonic::async_trait]
impl Campaigns for Api {
    async fn list(
        &self,
        request: Request<api::ListCampaignsRequest>,
    ) -> Answer<api::ListCampaignsReply> {
        let asked = request.into_inner();
        let only = name_if_any("campaign", &asked.campaign)?;
        self.campaigns(&asked.tenant, asked.consistency, only).await.map(Response::new)
    }

    async fn add_leads(&self, request: Request<api::AddLeadsRequest>) -> Answer<api::LeadsReply> {
        self.take_leads(request.into_inner()).await.map(Response::new)
    }

    async fn import_leads(
        &self,
        request: Request<api::ImportLeadsRequest>,
    ) -> Answer<api::LeadsReply> {
        self.take_file_of_leads(request.into_inner(), Run::Real).await.map(Response::new)
    }

    async fn plan_leads(
        &self,
        request: Request<api::ImportLeadsRequest>,
    ) -> Answer<api::LeadsReply> {
        self.take_file_of_leads(request.into_inner(), Run::Plan).await.map(Response::new)
    }

    async fn list_leads(
        &self,
        request: Request<api::ListLeadsRequest>,
    ) -> Answer<api::ListLeadsReply> {
        self.page_of_leads(request.into_inner()).await.map(Response::new)
    }

    async fn close_leads(
        &self,
        request: Request<api::ChangeLeadsRequest>,
    ) -> Answer<api::ChangeLeadsReply> {
        self.change_chosen_leads(request.into_inner(), choice::Wish::Close).await.map(Response::new)
    }

    async fn reopen_leads(
        &self,
        request: Request<api::ChangeLeadsRequest>,
    ) -> Answer<api::ChangeLeadsReply> {
        self.change_chosen_leads(request.into_inner(), choice::Wish::Reopen)
            .await
            .map(Response::new)
    }

    async fn start(&self, request: Request<api::CampaignRequest>) -> Answer<api::Campaign> {
        self.switch_campaign(request.into_inner(), Switch::Running).await
    }

    async fn pause(&self, request: Request<api::CampaignRequest>) -> Answer<api::Campaign> {
        self.switch_campaign(request.into_inner(), Switch::Paused).await
    }

    async fn remove(&self, request: Request<api::CampaignRequest>) -> Answer<api::PutReply> {
        let asked = request.into_inner();
        let (tenant, campaign) =
            (self.tenant(&asked.tenant).await?, name("campaign", &asked.campaign)?);
        self.propose(CampaignCommand::Remove { tenant, campaign }.into(), asked.idempotency_key)
            .await?;
        Ok(Response::new(api::PutReply::default()))
    }

    async fn decide(&self, request: Request<api::DecideLeadRequest>) -> Answer<api::PutReply> {
        self.decide_on_lead(request.into_inner()).await?;
        Ok(Response::new(api::PutReply::default()))
    }

    async fn list_attempts(
        &self,
        request: Request<api::ListAttemptsRequest>,
    ) -> Answer<api::ListAttemptsReply> {
        self.attempts(request.into_inner()).await.map(Response::new)
    }
}
