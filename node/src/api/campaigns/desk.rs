//! The lead on an agent's desk, and what they decide about it.

use std::collections::BTreeMap;

use tandem_cluster::{
    access::Right,
    audit::{Note, Thing, Verdict},
    campaigns::{
        CampaignCommand, CampaignRejection, Decision,
        attempt::{Attempt, Stage},
        lead::Lead,
        reading::Disk,
    },
    ids::{AgentId, ContactId, TenantId},
};
use tandem_proto::api::v1 as api;
use tandem_routing::{
    entity::Agent,
    name::{CallerNumber, Name},
    settings::Value,
};
use tonic::Status;

use super::refusals::{KnownNumbers, may_lack_numbers};
use crate::{
    api::{Api, contacts::find_ended, desk::find, name},
    cluster::{
        consensus::Then,
        storage::{GROUP, Store, leads::OnDisk, read_aside},
    },
    errors::rejections::{outcome, refusal},
    view::{View, contact_id, explain::Subject},
};

const OTHER_CALL: &str = "other-call";

/// What a desk has found on the disk about the person in one contact.
pub(in crate::api) struct LeadInCall {
    contact: ContactId,
    /// With its campaign.
    lead: Option<(Name, Lead)>,
}

/// The attempt that an agent looks at or has, if it is in sight.
fn attempt_of<'a>(view: View<'a>, agent: &Agent) -> Option<&'a Attempt> {
    let of_call = || view.machine.attempt_of_contact(view.contact_of(agent)?);
    let row = view.machine.preview_of(agent.id).or_else(of_call)?;
    (row.tenant == view.tenant && view.campaign(&row.campaign).is_ok()).then_some(row)
}

pub(super) fn shown(lead: &Lead) -> api::Lead {
    let attribute = |(title, value): &(String, String)| api::LeadAttribute {
        title: title.clone(),
        value: value.clone(),
    };
    api::Lead {
        numbers: lead.numbers.iter().map(|number| number.expose().to_owned()).collect(),
        name: lead.name.clone(),
        reference: lead.reference.clone(),
        time_zone: lead.zone.clone().unwrap_or_default(),
        consent_source: lead.consent_source.clone(),
        // In the API, 0 is a consent without an end.
        consent_ends_utc_ms: lead.consent_ends.map_or(0, |ends| ends.0.max(1)),
        attributes: lead.attributes.iter().map(attribute).collect(),
        ..api::Lead::default()
    }
}

impl Api {
    pub(in crate::api) fn desk_lead(&self, view: View<'_>, agent: &Agent) -> Option<api::DeskLead> {
        let (row, is_personal) = (attempt_of(view, agent)?, self.caller.has(Right::CallerNumbers));
        let (stage, until) = match row.stage {
            Stage::Preview(_) => ("preview", row.until),
            Stage::Summoning | Stage::Ringing(_) | Stage::Connecting => ("calling", None),
            Stage::Talking => ("talking", None),
            // The flow has led them into the agent's queue.
            Stage::Hearing => (OTHER_CALL, None),
            Stage::Lost
            | Stage::Waiting
            | Stage::Greeting
            | Stage::Cancelled
            | Stage::Undelivered(_) => return None,
        };
        Some(api::DeskLead {
            contact: row.contact.to_string(),
            campaign: row.campaign.to_string(),
            stage: stage.to_owned(),
            lead: is_personal.then(|| shown(&row.lead)),
            number: if is_personal {
                row.number().expose().to_owned()
            } else {
                row.number().to_string()
            },
            try_number: u32::from(row.progress.tries) + 1,
            preview_left_ms: until.map(|until| until.since(view.now).0),
            has_machine_message: !view
                .machine
                .campaign_rules(row.tenant, &row.campaign)
                .machine_message
                .is_empty(),
            has_opted_out: row.has_opted_out,
        })
    }

    /// The lead who has called back, or whom an agent calls. The latest campaign that has their number counts.
    pub(in crate::api) async fn lead_in_other_call(
        &self,
        tenant: &str,
        agent: &Name,
        known: &mut Option<LeadInCall>,
    ) -> Result<Option<api::DeskLead>, Status> {
        let look = |view: View<'_>| {
            let contact = view.contact_of(find(view, agent)?);
            let Some(row) = contact.and_then(|id| view.machine.queue().contacts().get(&id)) else {
                return Ok(None);
            };
            let campaigns = view.machine.campaigns().iter_from(&(view.tenant, Name::before_all()));
            let own = campaigns.take_while(|campaign| campaign.tenant == view.tenant);
            let in_sight = own.filter(|campaign| view.campaign(&campaign.name).is_ok());
            let campaigns = BTreeMap::from_iter(in_sight.map(|row| (row.id, row.name.clone())));
            let has_opted_out = view.machine.has_opted_out(view.tenant, &row.caller);
            Ok((!campaigns.is_empty())
                .then(|| (row.id, row.caller.clone(), has_opted_out, campaigns)))
        };
        let (_, Some((contact, caller, has_opted_out, campaigns))) =
            self.look(tenant, 0, look).await?
        else {
            return Ok(None);
        };
        if known.as_ref().is_none_or(|known| known.contact != contact) {
            let number = caller.clone();
            let read = move |store: &Store| {
                for (id, name) in campaigns.into_iter().rev() {
                    if let Some((_, lead)) = OnDisk(store).lead_with_number(GROUP, id, &number)? {
                        return Ok(Some((name, lead)));
                    }
                }
                Ok(None)
            };
            let lead = read_aside(&self.core()?.store, read).await.map_err(|error| {
                Status::unavailable(format!("this node cannot read its leads: {error}"))
            })?;
            *known = Some(LeadInCall { contact, lead });
        }
        let is_personal = self.caller.has(Right::CallerNumbers);
        Ok(known.as_ref().and_then(|known| known.lead.as_ref()).map(|(campaign, lead)| {
            api::DeskLead {
                contact: contact.to_string(),
                campaign: campaign.to_string(),
                stage: OTHER_CALL.to_owned(),
                lead: is_personal.then(|| shown(lead)),
                number: if is_personal { caller.expose().to_owned() } else { caller.to_string() },
                has_opted_out,
                ..api::DeskLead::default()
            }
        }))
    }

    pub(super) async fn decide_on_lead(&self, asked: api::DecideLeadRequest) -> Result<(), Status> {
        let agent = name("agent", &asked.agent)?;
        let decision = match asked.decision.as_str() {
            "call" => Some(Decision::Call),
            "skip" => Some(Decision::Skip),
            "machine" => Some(Decision::Machine),
            "opt-out" => None,
            _ => {
                return Err(Status::invalid_argument(
                    "decision must be call, skip, machine or opt-out",
                ));
            }
        };
        let look = |view: View<'_>| {
            let row = find(view, &agent)?;
            let running = attempt_of(view, row)
                .map(|attempt| (attempt.contact, attempt.lead.numbers.clone()));
            Ok((view.tenant, running, view.contact_of(row), row.id))
        };
        let (_, (tenant, running, in_call, agent_id)) =
            self.look(&asked.tenant, api::Consistency::Linearizable.into(), look).await?;
        let no_lead = || {
            Status::failed_precondition(format!(
                "{agent} has no lead on their desk; for an opt-out after the call, name its contact"
            ))
        };
        let contact = match asked.contact.as_str() {
            "" => running.as_ref().map(|(contact, _)| *contact).or(in_call).ok_or_else(no_lead)?,
            named => contact_id(named)?,
        };
        let command = match (decision, running) {
            (Some(decision), _) => CampaignCommand::Decide { tenant, agent, contact, decision },
            (None, Some((own, numbers))) if own == contact => {
                CampaignCommand::OptOut { tenant, contact: Some(contact), numbers }
            }
            (None, _) => {
                let (owner, known) = self
                    .numbers_of_caller(&asked.tenant, contact, (agent_id, &agent))
                    .await?
                    .ok_or_else(|| refusal(&CampaignRejection::LeadMustBeOnTheLine.into()))?;
                let numbers = Vec::from_iter(known.numbers);
                if owner == tenant {
                    let command =
                        CampaignCommand::OptOut { tenant, contact: Some(contact), numbers };
                    // The log would take the repetition with all numbers for done, if it knew the key.
                    let key = if known.is_complete { asked.idempotency_key } else { String::new() };
                    self.propose(command.into(), key).await?;
                } else {
                    self.opt_out_abroad(tenant, (owner, contact), numbers).await?;
                }
                return if known.is_complete { Ok(()) } else { Err(may_lack_numbers()) };
            }
        };
        self.propose(command.into(), asked.idempotency_key).await.map(drop)
    }

    /// An agent who is lent has no credential for the caller's tenant, so the node proposes their opt-out in its own name.
    async fn opt_out_abroad(
        &self,
        home: TenantId,
        (tenant, contact): (TenantId, ContactId),
        numbers: Vec<CallerNumber>,
    ) -> Result<(), Status> {
        let things =
            vec![Thing::named("contact", contact, [("lead", Value::Text("opt-out".to_owned()))])];
        let command = CampaignCommand::OptOut { tenant, contact: Some(contact), numbers };
        outcome(self.core()?.decide(command.into(), None, self.within(), Then::Forget).await)?;
        self.note_first(Note { tenant: home, verdict: Verdict::Done, things }).await
    }

    /// The tenant and all numbers of the person in a contact that an agent has had. It may be one in which they have called back,
    /// and it may be handed on or over, because people hang up as soon as they have said that they want no further calls.
    async fn numbers_of_caller(
        &self,
        tenant: &str,
        id: ContactId,
        (agent_id, agent): (AgentId, &Name),
    ) -> Result<Option<(TenantId, KnownNumbers)>, Status> {
        let core = self.core()?;
        let live = core.view(|replica, _| replica.0.queue().contacts().get(&id).cloned());
        let subject = match live {
            Some(row) => Subject::Live(Box::new(row)),
            None => match find_ended(&core, id).await? {
                Some(row) => Subject::Ended(Box::new(row)),
                None => return Ok(None),
            },
        };
        let contact = subject.contact();
        let look = |view: View<'_>| {
            let has_had = contact.agent() == Some(agent_id)
                || contact.tenant == view.tenant && subject.has_had(view, agent);
            Ok(has_had && contact.caller.is_dialable())
        };
        if !self.look(tenant, 0, look).await?.1 {
            return Ok(None);
        }
        let mut known = self.numbers_of_leads(contact.tenant, vec![contact.caller.clone()]).await?;
        known.numbers.insert(contact.caller.clone());
        Ok(Some((contact.tenant, known)))
    }
}
