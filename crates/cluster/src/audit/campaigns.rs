//! What the audit says of campaigns, beside the changes of their settings.

use tandem_routing::settings::{Kind, Value};

use super::subject::{Subject, named, text};
use crate::{
    campaigns::{CampaignCommand, Decision, Switch},
    ids::TenantId,
};

pub(super) fn subjects(command: &CampaignCommand) -> (TenantId, Vec<Subject>) {
    let (tenant, subject) = match command {
        CampaignCommand::AddLeads { tenant, campaign, leads, .. } => {
            (tenant, named("campaign", campaign, [("leads", Value::Whole(leads.len() as u64))]))
        }
        CampaignCommand::Switch { tenant, campaign, to } => {
            let state = match to {
                Switch::Paused => "paused",
                Switch::Running => "running",
            };
            (tenant, named("campaign", campaign, [("state", text(state))]))
        }
        CampaignCommand::Remove { tenant, campaign } => {
            (tenant, Subject::Settings(Kind::Campaign, *tenant, campaign.clone()))
        }
        CampaignCommand::Decide { tenant, contact, decision, .. } => {
            let word = match decision {
                Decision::Call => "call",
                Decision::Skip => "skip",
                Decision::Machine => "machine",
            };
            (tenant, named("contact", contact, [("lead", text(word))]))
        }
        CampaignCommand::OptOut { contact: None, .. } => return (TenantId::CLUSTER, Vec::new()),
        CampaignCommand::OptOut { tenant, contact: Some(contact), .. } => {
            (tenant, named("contact", contact, [("lead", text("opt-out"))]))
        }
        // The node notes a request for changes once, however many commands it takes.
        CampaignCommand::ChangeLeads(_)
        | CampaignCommand::NoteRefusals { .. }
        | CampaignCommand::CompleteRefusals { .. }
        | CampaignCommand::Dial(_) => return (TenantId::CLUSTER, Vec::new()),
    };
    (*tenant, vec![subject])
}
