//! The extras that rules search, or read too often to parse them each time.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use tandem_flow::graph::Flow;

use crate::{
    apply::forms::NAMING,
    apply::teams::supervised_teams,
    flows::Treatment,
    ids::TenantId,
    name::Name,
    settings::{
        Extras, Kind, Setting, agent, campaign::CampaignRules, flow::flow_of, form::FormRules,
        number, queue, team,
    },
    trunk::Trunk,
};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ExtrasIndex {
    pub(crate) trunks: BTreeMap<Name, Trunk>,
    pub(crate) agent_by_number: BTreeMap<(TenantId, String), Name>,
    pub(crate) flows: BTreeMap<(TenantId, Name), Arc<Flow>>,
    /// The flows that give priorities.
    pub(crate) flow_priorities: BTreeSet<(TenantId, Name)>,
    pub(crate) numbers_by_flow: BTreeSet<(TenantId, Name, Name)>,
    /// What waiting callers hear, by the queue's tenant and name.
    pub(crate) treatments: BTreeMap<(TenantId, Name), Arc<Treatment>>,
    /// The numbers that name an agent as theirs: the tenant, the agent, who need not exist, and the number.
    pub(crate) direct_numbers: BTreeSet<(TenantId, Name, Name)>,
    /// The queues that name a key by which callers decline a recording, even if they do not record.
    pub(crate) queues_with_decline_key: BTreeSet<(TenantId, Name)>,
    /// The agents whose minutes of outside calls are limited.
    pub(crate) agents_with_minutes: BTreeSet<(TenantId, Name)>,
    pub(crate) campaigns: BTreeMap<(TenantId, Name), Arc<CampaignRules>>,
    pub(crate) forms: BTreeMap<(TenantId, Name), Arc<FormRules>>,
    /// The tenant and the name of a form, and a queue or a campaign that names it.
    pub(crate) form_users: BTreeSet<(TenantId, Name, Kind, Name)>,
    /// Each team, with its parent.
    pub(crate) teams: BTreeMap<(TenantId, Name), Option<Name>>,
    /// The tenant and the name of a team, and an agent or a team that is part of it, or an agent who supervises it.
    pub(crate) team_parts: BTreeSet<(TenantId, Name, Kind, Name)>,
}

impl ExtrasIndex {
    pub(crate) fn add(&mut self, row: &Extras) {
        let key = (row.owner, row.name.clone());
        match row.kind {
            Kind::Trunk => {
                self.trunks.insert(row.name.clone(), Trunk::of(row.name.clone(), &row.values));
            }
            Kind::Flow => {
                let flow = flow_of(&row.values);
                if flow.priority_max() > 0 {
                    self.flow_priorities.insert(key.clone());
                }
                self.flows.insert(key, flow.into());
            }
            Kind::Team => _ = self.teams.insert(key, row.team()),
            Kind::Form => _ = self.forms.insert(key, FormRules::of(Arc::clone(&row.values)).into()),
            Kind::Campaign => self
                .campaigns
                .extend(CampaignRules::of(&row.values).map(|rules| (key, rules.into()))),
            Kind::Number => {
                self.numbers_by_flow.extend(named_by_number(row, &number::FLOW));
                self.direct_numbers.extend(named_by_number(row, &number::DIRECT));
            }
            Kind::Agent if row.values.contains_key(agent::OUTSIDE_MINUTES_MAX.key) => {
                self.agents_with_minutes.insert(key);
            }
            Kind::Queue => {
                if row.values.contains_key(queue::RECORD_DECLINE_KEY.key) {
                    self.queues_with_decline_key.insert(key.clone());
                }
                self.treatments.extend(Treatment::of(&row.values).map(|it| (key, it.into())));
            }
            _ => {}
        }
        if let Some(number) = agent_number(row) {
            self.agent_by_number.insert(number, row.name.clone());
        }
        self.team_parts.extend(team_parts(row));
        self.form_users.extend(forms_named(row));
    }

    pub(crate) fn remove(&mut self, row: &Extras) {
        let key = (row.owner, row.name.clone());
        match row.kind {
            Kind::Trunk => _ = self.trunks.remove(&row.name),
            Kind::Flow => {
                self.flows.remove(&key);
                self.flow_priorities.remove(&key);
            }
            Kind::Number => {
                if let Some(flow) = named_by_number(row, &number::FLOW) {
                    self.numbers_by_flow.remove(&flow);
                }
                if let Some(direct) = named_by_number(row, &number::DIRECT) {
                    self.direct_numbers.remove(&direct);
                }
            }
            Kind::Team => _ = self.teams.remove(&key),
            Kind::Form => _ = self.forms.remove(&key),
            Kind::Campaign => _ = self.campaigns.remove(&key),
            Kind::Agent => _ = self.agents_with_minutes.remove(&key),
            Kind::Queue => {
                self.treatments.remove(&key);
                self.queues_with_decline_key.remove(&key);
            }
            _ => {}
        }
        if let Some(number) = agent_number(row) {
            self.agent_by_number.remove(&number);
        }
        for part in team_parts(row) {
            self.team_parts.remove(&part);
        }
        for user in forms_named(row) {
            self.form_users.remove(&user);
        }
    }
}

impl Extras {
    /// An agent's team, or a team's parent.
    pub(crate) fn team(&self) -> Option<Name> {
        let setting = match self.kind {
            Kind::Agent => &agent::TEAM,
            Kind::Team => &team::PARENT,
            _ => return None,
        };
        self.values.get(setting.key)?.as_text()?.parse().ok()
    }
}

fn team_parts(row: &Extras) -> impl Iterator<Item = (TenantId, Name, Kind, Name)> {
    let teams = row.team().into_iter().chain(supervised_teams(&row.values));
    teams.map(|team| (row.owner, team, row.kind, row.name.clone()))
}

fn forms_named(row: &Extras) -> impl Iterator<Item = (TenantId, Name, Kind, Name)> {
    let forms =
        NAMING.into_iter().filter_map(|(key, _)| row.values.get(key)?.as_text()?.parse().ok());
    forms.map(|form| (row.owner, form, row.kind, row.name.clone()))
}

/// The tenant of a number, what this setting of it names, and the number.
fn named_by_number(row: &Extras, setting: &Setting) -> Option<(TenantId, Name, Name)> {
    let named = row.values.get(setting.key)?.as_text()?.parse().ok()?;
    Some((row.owner, named, row.name.clone()))
}

fn agent_number(row: &Extras) -> Option<(TenantId, String)> {
    if row.kind != Kind::Agent {
        return None;
    }
    let digits = row.values.get(agent::NUMBER.key)?;
    Some((row.owner, digits.as_text()?.to_owned()))
}
