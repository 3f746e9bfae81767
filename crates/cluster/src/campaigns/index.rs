//! Finds running attempts by what happens to them.

use std::collections::{BTreeMap, BTreeSet};

use tandem_routing::name::CallerNumber;

use super::{
    CampaignId,
    attempt::{Attempt, AttemptId, Cover, Stage},
};
use crate::{
    ids::{AgentId, ContactId, LegId, TenantId},
    index::{Expiry, Index},
};

/// The attempts of one campaign. None is kept for a campaign without any.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Running {
    all: BTreeSet<AttemptId>,
    reserved: BTreeSet<AttemptId>,
    at_risk: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct AttemptIndex {
    by_campaign: BTreeMap<CampaignId, Running>,
    pub(super) by_contact: BTreeMap<ContactId, AttemptId>,
    pub(super) by_leg: BTreeMap<LegId, AttemptId>,
    pub(super) by_kept_agent: BTreeMap<AgentId, AttemptId>,
    /// All numbers of their leads.
    pub(super) numbers: BTreeSet<(TenantId, CallerNumber)>,
    /// Those whose person has answered, and has no agent yet.
    pub(super) waiting: BTreeSet<AttemptId>,
}

impl AttemptIndex {
    pub(super) fn of_campaign(&self, campaign: CampaignId) -> impl Iterator<Item = AttemptId> {
        self.by_campaign.get(&campaign).into_iter().flat_map(|running| &running.all).copied()
    }

    pub(super) fn count(&self, campaign: CampaignId) -> usize {
        self.by_campaign.get(&campaign).map_or(0, |running| running.all.len())
    }

    pub(super) fn at_risk(&self, campaign: CampaignId) -> u64 {
        self.by_campaign.get(&campaign).map_or(0, |running| running.at_risk)
    }

    /// The call with a reserved agent that was dialled last, and so is the last to be answered.
    pub(super) fn last_reserved(&self, campaign: CampaignId) -> Option<AttemptId> {
        self.by_campaign.get(&campaign)?.reserved.last().copied()
    }
}

impl Index {
    pub(crate) fn add_attempt(&mut self, row: &Attempt) {
        self.expiries.extend(row.until.map(|until| (until, Expiry::Attempt(row.id))));
        let index = &mut self.attempts;
        let running = index.by_campaign.entry(row.campaign_id).or_default();
        running.all.insert(row.id);
        running.at_risk += u64::from(row.is_at_risk());
        if matches!(row.stage, Stage::Ringing(Cover::Reserved(_))) {
            running.reserved.insert(row.id);
        }
        index.by_contact.insert(row.contact, row.id);
        index.by_leg.extend(row.call.map(|call| (call.leg, row.id)));
        index.by_kept_agent.extend(row.kept_agent().map(|agent| (agent, row.id)));
        index.numbers.extend(row.lead.numbers.iter().map(|number| (row.tenant, number.clone())));
        if row.stage == Stage::Waiting {
            index.waiting.insert(row.id);
        }
    }

    pub(crate) fn remove_attempt(&mut self, row: &Attempt) {
        if let Some(until) = row.until {
            self.expiries.remove(&(until, Expiry::Attempt(row.id)));
        }
        let index = &mut self.attempts;
        let running = index.by_campaign.get_mut(&row.campaign_id).expect("the attempt was added");
        running.all.remove(&row.id);
        running.reserved.remove(&row.id);
        running.at_risk -= u64::from(row.is_at_risk());
        if running.all.is_empty() {
            index.by_campaign.remove(&row.campaign_id);
        }
        index.by_contact.remove(&row.contact);
        if let Some(call) = row.call {
            index.by_leg.remove(&call.leg);
        }
        if let Some(agent) = row.kept_agent() {
            index.by_kept_agent.remove(&agent);
        }
        for number in &row.lead.numbers {
            index.numbers.remove(&(row.tenant, number.clone()));
        }
        index.waiting.remove(&row.id);
    }
}
