//! What is configured now, as a whole.

use std::collections::BTreeMap;

use tandem_routing::{
    ids::TenantId,
    limits::TEAM_DEPTH_MAX,
    name::Name,
    settings::{
        AgentEntry, CalendarEntry, CampaignEntry, Entry, FlowEntry, FormEntry, Kind, NumberEntry,
        PhoneEntry, QueueEntry, SiteEntry, TeamEntry, TenantEntry, TrunkEntry,
    },
    state::State,
};

/// A whole configuration.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Whole {
    pub(super) tenants: BTreeMap<Name, TenantEntry>,
    pub(super) sites: BTreeMap<Name, SiteEntry>,
    pub(super) calendars: BTreeMap<Name, CalendarEntry>,
    pub(super) queues: BTreeMap<Name, QueueEntry>,
    pub(super) numbers: BTreeMap<Name, NumberEntry>,
    pub(super) agents: BTreeMap<Name, AgentEntry>,
    pub(super) trunks: BTreeMap<Name, TrunkEntry>,
    pub(super) phones: BTreeMap<Name, PhoneEntry>,
    pub(super) flows: BTreeMap<Name, FlowEntry>,
    pub(super) teams: BTreeMap<Name, TeamEntry>,
    pub(super) campaigns: BTreeMap<Name, CampaignEntry>,
    pub(super) forms: BTreeMap<Name, FormEntry>,
}

fn by_name<E: Entry>(entries: impl Iterator<Item = E>) -> BTreeMap<Name, E> {
    entries.map(|entry| (entry.name().clone(), entry)).collect()
}

impl Whole {
    /// What a state has for a tenant.
    pub(super) fn of(state: &State, tenant: TenantId) -> Self {
        let calendars = state.calendars().iter().filter(|row| row.tenant == tenant);
        let queues = state.queues().iter().filter(|row| row.tenant == tenant);
        let numbers = state.numbers().iter().filter(|row| row.tenant == tenant);
        let agents = state.agents().iter().filter(|row| row.tenant == tenant);
        // Trunks are the cluster's, and stand with the tenant that every cluster has.
        let trunks = state.trunks().filter(|_| tenant == TenantId::DEFAULT);
        Self {
            tenants: by_name(state.tenants().iter().map(|row| TenantEntry::of(state, row))),
            sites: by_name(state.sites().iter().map(|row| SiteEntry::of(state, row))),
            calendars: by_name(calendars.map(|row| CalendarEntry::of(state, row))),
            queues: by_name(queues.map(|row| QueueEntry::of(state, row).canonical())),
            numbers: by_name(numbers.map(|row| NumberEntry::of(state, row).canonical())),
            agents: by_name(agents.map(|row| AgentEntry::of(state, row))),
            trunks: by_name(trunks.map(|row| TrunkEntry::of(state, row))),
            phones: by_name(state.phones_of(tenant).map(|row| PhoneEntry::of(state, row))),
            teams: by_name(
                state.teams_of(tenant).map(|(name, _)| TeamEntry::of(state, tenant, name)),
            ),
            campaigns: by_name(
                state.campaigns_of(tenant).map(|(name, _)| CampaignEntry::of(state, tenant, name)),
            ),
            forms: by_name(
                state.forms_of(tenant).map(|(name, _)| FormEntry::of(state, tenant, name)),
            ),
            flows: by_name(
                state.flows_of(tenant).map(|(name, _)| FlowEntry::of(state, tenant, name)),
            ),
        }
    }

    /// The teams, each behind its parent.
    pub(super) fn teams_from_the_top(&self) -> Vec<&TeamEntry> {
        let depth = |team: &&TeamEntry| {
            let above = std::iter::successors(team.parent(), |name| self.teams.get(name)?.parent());
            // Documents may name a circle, which the trial then refuses.
            above.take(2 * TEAM_DEPTH_MAX).count()
        };
        let mut teams: Vec<_> = self.teams.values().collect();
        teams.sort_by_cached_key(depth);
        teams
    }

    /// True when there is such a thing.
    pub(super) fn has(&self, kind: Kind, name: &Name) -> bool {
        match kind {
            Kind::Tenant => self.tenants.contains_key(name),
            Kind::Site => self.sites.contains_key(name),
            Kind::Calendar => self.calendars.contains_key(name),
            Kind::Queue => self.queues.contains_key(name),
            Kind::Number => self.numbers.contains_key(name),
            Kind::Agent => self.agents.contains_key(name),
            Kind::Trunk => self.trunks.contains_key(name),
            Kind::Phone => self.phones.contains_key(name),
            Kind::Flow => self.flows.contains_key(name),
            Kind::Team => self.teams.contains_key(name),
            Kind::Campaign => self.campaigns.contains_key(name),
            Kind::Form => self.forms.contains_key(name),
        }
    }
}
