//! Campaigns: calls to lists of leads (`docs/operating/campaigns.md`, invariants K1 to K3).
//!
//! Leads lie on every node's disk ([`stored`]), and the state has only how far each campaign has come, and the running
//! [attempts](attempt). The leader's [`dialler`] reads the next leads, finds the [`pace`], and proposes them. Apply then checks
//! the [`rules`] and the limit of abandoned calls (`dial`), so no estimate of a leader can pass either. `follow` takes each
//! attempt along with its call, and `ending` records it. [`changes`] closes, corrects and reopens leads, by what [`reading`] has found
//! on a disk. `refusals` has the opt-outs, and [`partial`] completes those that name too few numbers.

pub mod attempt;
pub mod changes;
mod dial;
pub mod dialler;
mod ending;
mod follow;
pub(crate) mod index;
mod jump;
pub mod lead;
pub mod pace;
pub mod partial;
pub mod reading;
mod refusals;
pub mod rules;
pub mod stored;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use tandem_routing::{
    command::{Command as QueueCommand, Event, Rejection as Rule},
    encode::append,
    name::{CallerNumber, Name},
    row_map::Ordered,
    settings::campaign::CampaignRules,
    table::{Row, Table, TableTag},
    time::UtcMillis,
    versions::SAFE_DEFAULTS_SINCE,
};

pub use self::dial::{Dial, Pick, Turn, Wanted};
use self::{
    attempt::{Attempt, AttemptResult},
    changes::LeadChanges,
    lead::{Lead, LeadId, Progress, RetryPlace},
    pace::Learned,
    stored::Stored,
};
use crate::{
    command::{Command, Outcome, Rejection, Reply},
    ids::{ContactId, Ordinal, TenantId},
    limits::{LEADS_MAX, LEADS_PER_TENANT_MAX},
    machine::Machine,
    rows::rows,
};

/// Tells a campaign from an earlier one of the same name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct CampaignId(pub Ordinal);

/// What its manager has said last. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum Switch {
    #[default]
    Paused,
    Running,
}

/// The counts by which the limit of abandoned calls is judged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Period {
    /// `None` before the first call.
    pub began: Option<UtcMillis>,
    /// Calls that a person has answered. A conversation counts at its end, when it is known that it was no machine.
    pub answered: u64,
    /// With the attempts whose end is unknown.
    pub abandoned: u64,
}

/// How far a campaign has come. One that has never had a lead or a start has no row.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Campaign {
    pub tenant: TenantId,
    pub name: Name,
    pub id: CampaignId,
    pub switch: Switch,
    /// How many it has been given. They are numbered from 0.
    pub leads: u64,
    /// The first lead that has had no turn.
    pub fresh: LeadId,
    /// The last retry that has had its turn. Every new one is filed behind it.
    pub retried: RetryPlace,
    /// Leads that wait for a further turn.
    pub waiting: u64,
    /// The time zones of its leads; `None` stands for those without one.
    pub zones: BTreeSet<Option<String>>,
    pub results: BTreeMap<AttemptResult, u64>,
    pub period: Period,
    /// Its latest calls that the carrier has failed or called wrong numbers, one after the other.
    pub failures: u32,
    pub learned: Learned,
    /// Leads that were closed before their first turn, which has yet to pass.
    pub closed_fresh: u64,
    /// The last command after which a change of its leads must be prepared anew.
    pub changed: Ordinal,
    /// The leads that those failures have closed as wrong numbers. They go on like this if the trunk turns out to be at fault.
    pub doubted: Vec<(LeadId, Progress)>,
}

/// The one row with the last command that may have changed a count of tries. A `Dial` that was prepared before it is stale.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastDial(pub Ordinal);

/// Stored, so only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CampaignCommand {
    /// The proposer has looked for doubles among the `known` leads. It is refused if the campaign has others by now.
    AddLeads {
        tenant: TenantId,
        campaign: Name,
        known: u64,
        leads: Vec<Lead>,
    },
    Switch {
        tenant: TenantId,
        campaign: Name,
        to: Switch,
    },
    /// Removes a campaign with its leads. Its attempts stay.
    Remove {
        tenant: TenantId,
        campaign: Name,
    },
    Dial(Dial),
    /// What an agent decides about the lead whom they look at or talk with.
    Decide {
        tenant: TenantId,
        agent: Name,
        contact: ContactId,
        decision: Decision,
    },
    /// A person wants no further calls. `numbers` count unless the contact is that of a running attempt.
    OptOut {
        tenant: TenantId,
        contact: Option<ContactId>,
        numbers: Vec<CallerNumber>,
    },
    ChangeLeads(LeadChanges),
    /// An import marks people as not to be called whom no campaign has. They can be millions, so they go to the disk instead of a
    /// list. With `holds` false they have entered the list.
    NoteRefusals {
        tenant: TenantId,
        numbers: Vec<CallerNumber>,
        holds: bool,
    },
    /// The leader has found these `others` in the leads who have the `refused` numbers.
    CompleteRefusals {
        tenant: TenantId,
        refused: Vec<CallerNumber>,
        others: Vec<CallerNumber>,
    },
}

/// Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Decision {
    Call,
    Skip,
    /// An answering machine has answered. It gets the campaign's message, if there is one.
    Machine,
}

/// Why a command about a campaign is refused. Stored, so only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum CampaignRejection {
    #[error("the leads of this campaign have changed meanwhile, so nothing was done; try again")]
    LeadsMustBeKnown,
    #[error("campaign {0} is running, or has calls; pause it, and let its calls end")]
    CampaignMustRest(Name),
    #[error(
        "campaign {0} has leads to call, which would be lost; keep it in the file, or run `tandem campaign remove {0}`"
    )]
    CampaignMustBeFinished(Name),
    #[error("this agent is not looking at that lead; it may have been taken back meanwhile")]
    LeadMustBePreviewed,
    #[error("this agent is not talking with a lead in that contact")]
    LeadMustBeOnTheLine,
    #[error(
        "campaign {0} has no calling hours, and would call people at night; run `tandem campaign set {0} --hours CALENDAR`, or give it --any-time"
    )]
    CampaignMustHaveHours(Name),
}

rows! {

    LastDial by (): |_row| (TenantId::CLUSTER, ()), |()| [0_u8; 0];
}

impl Row for Campaign {
    type Key = (TenantId, Name);
    type RowMap<V: Clone + std::fmt::Debug> = Ordered<Self::Key, V>;
    const TABLE: TableTag = TableTag::Campaign;
    const VERSION: u8 = 2;

    fn key(&self) -> Self::Key {
        (self.tenant, self.name.clone())
    }
    fn tenant(&self) -> TenantId {
        self.tenant
    }
    fn write_key((_, name): &Self::Key, to: &mut Vec<u8>) {
        to.extend(name.as_str().bytes());
    }
    fn version_under(machine_version: u16) -> u8 {
        if machine_version < SAFE_DEFAULTS_SINCE { 1 } else { 2 }
    }
    fn encode_as(&self, version: u8, to: &mut Vec<u8>) -> Option<()> {
        match version {
            1 => {
                append(
                    &(self.tenant, &self.name, self.id, self.switch, self.leads, self.fresh),
                    to,
                );
                append(&(self.retried, self.waiting, &self.zones, &self.results), to);
                append(&(self.period, self.failures, &self.learned), to);
            }
            2 => append(self, to),
            _ => return None,
        }
        Some(())
    }
    /// Version 1 lacks the last three fields, each of which is a zero while it is empty.
    fn decode_older(version: u8, body: &[u8]) -> Option<Self> {
        (version == 1).then_some(())?;
        let padded = [body, &[0; 3]].concat();
        let (row, []) = postcard::take_from_bytes(&padded).ok()? else { return None };
        Some(row)
    }
}

impl From<CampaignCommand> for Command {
    fn from(command: CampaignCommand) -> Self {
        Self::Campaign(Box::new(command))
    }
}

impl Campaign {
    /// One that has no row yet.
    #[must_use]
    pub fn new(tenant: TenantId, name: Name, id: CampaignId) -> Self {
        Self {
            tenant,
            name,
            id,
            switch: Switch::Paused,
            leads: 0,
            fresh: LeadId(0),
            retried: RetryPlace::default(),
            waiting: 0,
            zones: BTreeSet::new(),
            results: BTreeMap::new(),
            period: Period::default(),
            failures: 0,
            learned: Learned::default(),
            closed_fresh: 0,
            changed: Ordinal::default(),
            doubted: Vec::new(),
        }
    }

    /// Open leads that have had no turn.
    #[must_use]
    pub const fn fresh_leads(&self) -> u64 {
        (self.leads - self.fresh.0).saturating_sub(self.closed_fresh)
    }

    /// Leads that will have a turn, without those of running attempts.
    #[must_use]
    pub const fn open_leads(&self) -> u64 {
        self.fresh_leads() + self.waiting
    }
}

impl Machine {
    /// Those of all tenants.
    #[must_use]
    pub fn campaigns(&self) -> &Table<Campaign> {
        &self.campaigns
    }

    /// Those that have a row.
    #[must_use]
    pub fn campaigns_of(&self, tenant: TenantId) -> Vec<CampaignId> {
        self.campaigns.iter().filter(|row| row.tenant == tenant).map(|row| row.id).collect()
    }

    /// True from the machine version on that can close and correct leads, and lets every kind of refusal hold.
    #[must_use]
    pub fn has_campaign_guards(&self) -> bool {
        self.header().machine_version >= SAFE_DEFAULTS_SINCE
    }

    /// A campaign that has a row, or a running attempt, has its settings too.
    #[must_use]
    pub fn campaign_rules(&self, tenant: TenantId, name: &Name) -> &Arc<CampaignRules> {
        self.queue
            .campaign_named(tenant, name)
            .expect("a campaign keeps its settings while it has a row")
    }

    pub(crate) fn campaign_command(
        &mut self,
        command: &CampaignCommand,
        events: &mut Vec<Event>,
    ) -> Outcome {
        match command {
            CampaignCommand::AddLeads { tenant, campaign, known, leads } => {
                let mut row = self.campaign_or_new(*tenant, campaign)?;
                self.check_new_leads(&row, *known, leads)?;
                self.add_leads(&mut row, leads);
                self.campaigns.insert(row);
            }
            CampaignCommand::ChangeLeads(changes) => return self.change_leads(changes, events),
            CampaignCommand::NoteRefusals { tenant, numbers, holds } => {
                self.note_refusals(*tenant, numbers, *holds, events);
            }
            CampaignCommand::CompleteRefusals { tenant, refused, others } => {
                self.complete_refusals(*tenant, refused, others, events);
            }
            CampaignCommand::Switch { tenant, campaign, to } => {
                let row = self.campaign_or_new(*tenant, campaign)?;
                if *to == Switch::Running && self.lacks_hours(&row) {
                    return Err(CampaignRejection::CampaignMustHaveHours(row.name).into());
                }
                let id = row.id;
                self.campaigns.insert(Campaign { switch: *to, ..row });
                if *to == Switch::Paused {
                    self.take_back_previews(id, events);
                }
            }
            CampaignCommand::Remove { tenant, campaign } => {
                let row = self.campaign_or_new(*tenant, campaign)?;
                let is_dialling = row.switch == Switch::Running
                    && row.open_leads() > 0
                    && !self.lacks_hours(&row);
                if is_dialling || self.attempts_of(row.id).next().is_some() {
                    return Err(CampaignRejection::CampaignMustRest(row.name).into());
                }
                return self.run_queue(
                    &QueueCommand::RemoveCampaign { tenant: *tenant, campaign: row.name },
                    events,
                );
            }
            CampaignCommand::Dial(dial) => self.dial(dial, events),
            CampaignCommand::Decide { tenant, agent, contact, decision } => {
                self.decide_on_lead(self.agent_id(*tenant, agent)?, *contact, *decision, events)?;
            }
            CampaignCommand::OptOut { tenant, contact, numbers } => {
                self.opt_out_of_contact(*tenant, *contact, numbers, events);
            }
        }
        Ok(Reply::Done)
    }

    fn campaign_or_new(&self, tenant: TenantId, name: &Name) -> Result<Campaign, Rejection> {
        if self.queue.campaign_named(tenant, name).is_none() {
            return Err(Rejection::Queue(Rule::CampaignMustExist(name.clone())));
        }
        let new = || Campaign::new(tenant, name.clone(), CampaignId(self.queue.counters().ordinal));
        Ok(self.campaigns.get(&(tenant, name.clone())).cloned().unwrap_or_else(new))
    }

    fn check_new_leads(&self, row: &Campaign, known: u64, leads: &[Lead]) -> Result<(), Rejection> {
        if row.leads != known {
            return Err(CampaignRejection::LeadsMustBeKnown.into());
        }
        if leads.iter().any(|lead| lead.check().is_err()) {
            return Err(Rejection::Malformed("a lead is over the limits (docs/limits.md)".into()));
        }
        let own = self.campaigns.iter_from(&(row.tenant, Name::before_all()));
        let of_tenant =
            own.take_while(|other| other.tenant == row.tenant).map(|other| other.leads).sum();
        for (held, limit, whose) in
            [(row.leads, LEADS_MAX, "campaign"), (of_tenant, LEADS_PER_TENANT_MAX, "tenant")]
        {
            if held + leads.len() as u64 > limit {
                return Err(Rejection::LimitReached {
                    what: format!("leads of this {whose}"),
                    limit,
                });
            }
        }
        Ok(())
    }

    fn add_leads(&mut self, row: &mut Campaign, leads: &[Lead]) {
        for lead in leads {
            self.store_lead(row, LeadId(row.leads), lead);
            row.leads += 1;
        }
    }

    fn store_lead(&mut self, row: &mut Campaign, id: LeadId, lead: &Lead) {
        self.store(Stored::lead(self.group, row.id, id), &Some(lead));
        for number in &lead.numbers {
            self.store(Stored::holder(self.group, row.id, number), &id);
        }
        if !lead.reference.is_empty() && self.has_campaign_guards() {
            self.store(Stored::reference(self.group, row.id, &lead.reference), &id);
        }
        if !row.zones.contains(&lead.zone) {
            row.zones.insert(lead.zone.clone());
        }
    }

    /// A configuration file, or its rollback, must not take leads away in passing.
    pub(crate) fn check_removed_campaigns(&self, command: &Command) -> Result<(), Rejection> {
        let changes = match command {
            Command::Queue(change) => std::slice::from_ref(change),
            Command::ApplyConfiguration(apply) => &apply.changes[..],
            _ => return Ok(()),
        };
        for change in changes {
            if let QueueCommand::RemoveCampaign { tenant, campaign } = change
                && let Some(row) = self.campaigns.get(&(*tenant, campaign.clone()))
                && (row.open_leads() > 0 || self.attempts_of(row.id).next().is_some())
            {
                return Err(CampaignRejection::CampaignMustBeFinished(campaign.clone()).into());
            }
        }
        Ok(())
    }

    /// Each node then deletes its leads by itself.
    pub(crate) fn forget_removed_campaign(&mut self, done: &QueueCommand) {
        if let QueueCommand::RemoveCampaign { tenant, campaign } = done {
            self.campaigns.remove(&(*tenant, campaign.clone()));
        }
    }

    /// A state from the past does not know who has been called since, or has opted out.
    pub(crate) fn pause_campaigns(&mut self) {
        // Such an attempt has lost its contact with the restore. It needs an entry to end in, which files its lead.
        let is_stranded =
            |row: &&Attempt| row.call.is_none() && !self.queue.contacts().contains(&row.contact);
        for row in self.attempts.iter().filter(is_stranded).cloned().collect::<Vec<_>>() {
            self.put_attempt(Attempt { until: Some(self.now()), ..row });
        }

        for key in self.campaigns.iter().map(Row::key).collect::<Vec<_>>() {
            self.campaigns.update(&key, |row| row.switch = Switch::Paused);
        }
    }
}
