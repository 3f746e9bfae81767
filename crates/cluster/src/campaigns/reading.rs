//! Reads leads from a node's disk, finds where each one stands, and prepares their [changes](super::changes). The node and
//! the simulation both use this.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::DeserializeOwned;
use tandem_routing::{
    name::{CallerNumber, Name},
    time::{ClusterTime, Millis},
};

use super::{
    Campaign, CampaignId,
    attempt::{AttemptId, AttemptResult},
    changes::{Change, LeadChange, LeadChanges, Standing},
    lead::{Lead, LeadId, NumberSet, Place, Progress, RetryPlace},
    stored::{Record, Stored, Try},
};
use crate::{
    history::read::History,
    ids::{GroupId, Ordinal, TenantId},
    machine::Machine,
};

/// Retries that are read at once.
const RETRIES_PER_READ: usize = 10_000;

/// Reads the rows of campaigns in any history. Each function fails when that cannot be read.
#[expect(clippy::missing_errors_doc, reason = "all have the same")]
pub trait Disk: History {
    /// What the row with this key has.
    fn value<T: DeserializeOwned>(&self, key: &[u8]) -> Result<Option<T>, Self::Error> {
        Ok(self.row(key)?.and_then(|value| Stored::read(&value)).map(|(_, content)| content))
    }

    /// True if an import has marked this number as not to be called, and no list has it yet.
    fn has_refusal(
        &self,
        group: GroupId,
        tenant: TenantId,
        number: &CallerNumber,
    ) -> Result<bool, Self::Error> {
        let kept: Option<Millis> = self.value(&Stored::refusal(group, tenant, number))?;
        Ok(kept.is_some_and(|kept| kept.0 > 0))
    }

    /// `None` if it is erased.
    fn lead(
        &self,
        group: GroupId,
        campaign: CampaignId,
        id: LeadId,
    ) -> Result<Option<Lead>, Self::Error> {
        Ok(self.value::<Option<Lead>>(&Stored::lead(group, campaign, id))?.flatten())
    }

    fn lead_with_number(
        &self,
        group: GroupId,
        campaign: CampaignId,
        number: &CallerNumber,
    ) -> Result<Option<(LeadId, Lead)>, Self::Error> {
        let Some(id) = self.value(&Stored::holder(group, campaign, number))? else {
            return Ok(None);
        };
        let lead = self.lead(group, campaign, id)?;
        Ok(lead.filter(|lead| lead.numbers.contains(number)).map(|lead| (id, lead)))
    }

    fn lead_with_reference(
        &self,
        group: GroupId,
        campaign: CampaignId,
        reference: &str,
    ) -> Result<Option<(LeadId, Lead)>, Self::Error> {
        let Some(id) = self.value(&Stored::reference(group, campaign, reference))? else {
            return Ok(None);
        };
        let lead = self.lead(group, campaign, id)?;
        Ok(lead.filter(|lead| lead.reference == reference).map(|lead| (id, lead)))
    }
}

impl<H: History> Disk for H {}

/// A campaign as the state had it, before the disk is read.
#[derive(Debug, Clone)]
pub struct Snapshot {
    group: GroupId,
    read_after: Ordinal,
    has_row: bool,
    /// False until the upgrade has finished. Leads can then only be added.
    pub can_change: bool,
    pub campaign: Campaign,
    attempts: BTreeMap<LeadId, AttemptId>,
}

/// A lead, with what has become of it.
#[derive(Debug, Clone)]
pub struct Found {
    pub id: LeadId,
    pub lead: Lead,
    pub standing: Standing,
    pub is_closed: bool,
    /// That of its next turn.
    progress: Progress,
    /// It gets another turn if the trunk turns out to be at fault.
    is_doubted: bool,
    /// Its attempts that are over, the oldest first.
    pub records: Vec<Record>,
    /// The calls of all campaigns to its numbers.
    tries: Vec<Try>,
}

impl Snapshot {
    #[must_use]
    pub fn of(machine: &Machine, tenant: TenantId, name: &Name) -> Self {
        let row = machine.campaigns().get(&(tenant, name.clone()));
        let attempts = row.into_iter().flat_map(|row| machine.attempts_of(row.id));
        let new = || Campaign::new(tenant, name.clone(), CampaignId::default());
        Self {
            group: machine.group(),
            read_after: machine.queue().counters().ordinal,
            has_row: row.is_some(),
            can_change: machine.has_campaign_guards(),
            campaign: row.cloned().unwrap_or_else(new),
            attempts: attempts.map(|attempt| (attempt.lead_id, attempt.id)).collect(),
        }
    }

    /// Finds where these leads stand. The disk must have all rows of the entries that the snapshot has seen. It must also still
    /// have the retries that were ahead then, which [`Self::has_its_retries`] tells afterwards.
    ///
    /// # Errors
    /// When the disk cannot be read.
    pub fn find<D: Disk>(
        &self,
        disk: &D,
        leads: Vec<(LeadId, Lead)>,
    ) -> Result<Vec<Found>, D::Error> {
        let Campaign { id: campaign, fresh, .. } = self.campaign;
        let ids = leads.iter().map(|(id, _)| *id);
        let had_turns = ids.filter(|id| *id < fresh && !self.attempts.contains_key(id)).collect();
        let retries = self.retries_of(disk, &had_turns)?;
        let find = |(id, lead): (LeadId, Lead)| {
            let retry = retries.get(&id);
            let standing = match (self.attempts.get(&id), retry) {
                _ if id >= fresh => Standing::Turn(Place::Fresh(id)),
                (Some(attempt), _) => Standing::InAttempt(*attempt),
                (None, Some((place, _))) => Standing::Turn(Place::Retry(*place)),
                (None, None) => Standing::Done,
            };
            let tries = self.tries_of(disk, &lead)?;
            Ok(Found {
                id,
                standing,
                is_closed: disk.value(&Stored::closed(self.group, campaign, id))? == Some(true),
                progress: retry.map(|(_, progress)| *progress).unwrap_or_default(),
                is_doubted: self.campaign.doubted.iter().any(|(doubted, _)| *doubted == id),
                records: self.records_of(disk, id, &tries)?,
                tries,
                lead,
            })
        };
        leads.into_iter().map(find).collect()
    }

    /// Each node deletes the retries before the last that has had its turn. While that one is there, none behind it is gone.
    ///
    /// # Errors
    /// When the disk cannot be read.
    pub fn has_its_retries<D: Disk>(&self, disk: &D) -> Result<bool, D::Error> {
        let key = Stored::retry(self.group, self.campaign.id, self.campaign.retried);
        Ok(disk.value::<Progress>(&key)?.is_some())
    }

    /// Retries are stored by their time, so this reads all that wait.
    fn retries_of<D: Disk>(
        &self,
        disk: &D,
        leads: &BTreeSet<LeadId>,
    ) -> Result<BTreeMap<LeadId, (RetryPlace, Progress)>, D::Error> {
        let key = |place| Stored::retry(self.group, self.campaign.id, place);
        let end = key(RetryPlace { due: ClusterTime(u64::MAX), lead: LeadId(0) });
        let mut after = key(self.campaign.retried);
        let mut found = BTreeMap::new();
        while found.len() < leads.len() {
            after.push(0);
            let rows = disk.rows(&after, &end, RETRIES_PER_READ)?;
            let Some((last, _)) = rows.last() else { break };
            after.clone_from(last);
            for (key, value) in rows {
                if let Some(place) = Stored::place_of_retry(&key)
                    && leads.contains(&place.lead)
                    && let Some((_, progress)) = Stored::read(&value)
                {
                    found.insert(place.lead, (place, progress));
                }
            }
        }
        Ok(found)
    }

    fn tries_of<D: Disk>(&self, disk: &D, lead: &Lead) -> Result<Vec<Try>, D::Error> {
        let mut tries = BTreeMap::new();
        for number in &lead.numbers {
            let [from, to] = Stored::tries(self.group, self.campaign.tenant, number);
            for (_, value) in disk.rows(&from, &to, usize::MAX)? {
                tries.extend(Stored::read::<Try>(&value).map(|(_, tried)| (tried.attempt, tried)));
            }
        }
        Ok(tries.into_values().collect())
    }

    fn records_of<D: Disk>(
        &self,
        disk: &D,
        id: LeadId,
        tries: &[Try],
    ) -> Result<Vec<Record>, D::Error> {
        let Campaign { tenant, name, id: campaign, .. } = &self.campaign;
        let mut records = Vec::new();
        // An earlier campaign may have had the same name.
        for tried in
            tries.iter().filter(|tried| tried.campaign == *name && tried.attempt.0 > campaign.0)
        {
            let record: Option<Record> =
                disk.value(&Stored::record(self.group, *tenant, name, tried.attempt))?;
            records.extend(record.filter(|record| record.lead == id));
        }
        Ok(records)
    }

    /// The command that makes these changes, and adds these leads.
    #[must_use]
    pub fn command(&self, changes: Vec<LeadChange>, added: Vec<Lead>) -> LeadChanges {
        LeadChanges {
            tenant: self.campaign.tenant,
            campaign: self.campaign.name.clone(),
            id: self.has_row.then_some(self.campaign.id),
            read_after: self.read_after,
            known: self.campaign.leads,
            changes,
            added,
        }
    }
}

impl Found {
    #[must_use]
    pub fn last_result(&self) -> Option<AttemptResult> {
        self.records.last().map(|record| record.result)
    }

    /// True unless it is closed, or has had its last turn.
    #[must_use]
    pub fn is_open(&self) -> bool {
        !self.is_closed && self.standing != Standing::Done
    }

    fn with(&self, change: Change) -> LeadChange {
        LeadChange { id: self.id, lead: self.lead.clone(), change }
    }

    /// `None` if it would not be called anyway.
    #[must_use]
    pub fn close(&self, result: AttemptResult) -> Option<LeadChange> {
        (self.is_open() || self.is_doubted).then(|| self.with(Change::Close(self.standing, result)))
    }

    /// `None` if it is open, or its last call is not over.
    #[must_use]
    pub fn reopen(&self) -> Option<LeadChange> {
        if self.is_open() || matches!(self.standing, Standing::InAttempt(_)) {
            return None;
        }
        let needs_agent = self.records.iter().any(|record| record.result.is_abandoned());
        Some(self.with(Change::Reopen { turn: self.standing.turn(), needs_agent }))
    }

    /// Its progress, for its numbers in another order.
    fn progress_at(&self, numbers: &[CallerNumber]) -> Progress {
        let mut progress = Progress { next: 0, wrong: NumberSet::default(), ..self.progress };
        for (place, number) in numbers.iter().enumerate() {
            let before = self.lead.numbers.iter().position(|own| own == number);
            if before.is_some_and(|before| self.progress.wrong.has(before)) {
                progress.wrong.add(place);
            }
        }
        progress
    }

    /// Gives it other numbers. A lead that was given up for its numbers is called at the new ones. `None` during an attempt.
    #[must_use]
    pub fn renumber(&self, to: Lead) -> Option<Vec<LeadChange>> {
        if matches!(self.standing, Standing::InAttempt(_)) {
            return None;
        }
        let is_own =
            |tried: &&Try| self.records.iter().any(|record| record.attempt == tried.attempt);
        let own = self.tries.iter().filter(is_own);
        // A daily export may change the order of the numbers, or drop one and bring it back.
        let has_new = to.numbers.iter().any(|number| {
            !self.lead.numbers.contains(number)
                && own.clone().all(|tried| !tried.numbers.contains(number))
        });
        let progress = if has_new {
            Progress { needs_agent: self.progress.needs_agent, ..Progress::default() }
        } else {
            self.progress_at(&to.numbers)
        };
        let turn = self.standing.turn();
        let renumber = Change::Renumber { to, turn, progress, tries: own.cloned().collect() };
        let was_out_of_reach = has_new
            && !self.is_closed
            && matches!(
                self.last_result(),
                Some(
                    AttemptResult::WrongNumber
                        | AttemptResult::NotAnswered
                        | AttemptResult::Failed
                        | AttemptResult::Blocked
                )
            );
        let again = if was_out_of_reach { self.reopen() } else { None };
        Some([self.with(renumber)].into_iter().chain(again).collect())
    }
}
