//! Closes, corrects and reopens leads (`docs/operating/changing-leads.md`).
//!
//! Apply cannot read a lead. So the proposer says where each one stands, and apply refuses the command unless that is still true.
//! A closed lead keeps its turn, which then only passes. That is why reopening it can never give it two.

use serde::{Deserialize, Serialize};
use tandem_routing::{command::Event, name::Name};

use super::{
    Campaign, CampaignId, CampaignRejection,
    attempt::{Attempt, AttemptId, AttemptResult, Stage},
    ending::SOON,
    lead::{Lead, LeadId, NumberSet, Place, Progress},
    stored::{Stored, Try},
};
use crate::{
    command::{Outcome, Rejection, Reply},
    ids::{Ordinal, TenantId},
    machine::Machine,
};

/// They are carried out together or not at all.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeadChanges {
    pub tenant: TenantId,
    pub campaign: Name,
    /// `None` if the campaign had no row.
    pub id: Option<CampaignId>,
    /// The last command that the proposer had applied before it read its disk.
    pub read_after: Ordinal,
    /// How many leads the campaign had then.
    pub known: u64,
    pub changes: Vec<LeadChange>,
    pub added: Vec<Lead>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeadChange {
    pub id: LeadId,
    /// As the proposer has read it.
    pub lead: Lead,
    pub change: Change,
}

/// Stored, so only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// It is open now.
    Close(Standing, AttemptResult),
    /// It is closed, or has had its last turn.
    Reopen { turn: Option<Place>, needs_agent: bool },
    /// It keeps its numbers.
    Describe(Lead),
    /// Its earlier tries count for the new numbers too, so that the limits hold and an erasure finds them.
    Renumber { to: Lead, turn: Option<Place>, progress: Progress, tries: Vec<Try> },
}

/// What is ahead of a lead. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Standing {
    Turn(Place),
    InAttempt(AttemptId),
    Done,
}

impl Standing {
    #[must_use]
    pub const fn turn(self) -> Option<Place> {
        match self {
            Self::Turn(place) => Some(place),
            Self::InAttempt(_) | Self::Done => None,
        }
    }
}

impl Campaign {
    fn has_yet_to_pass(&self, place: Place) -> bool {
        match place {
            Place::Fresh(lead) => (self.fresh.0..self.leads).contains(&lead.0),
            Place::Retry(retry) => retry > self.retried,
        }
    }
}

impl Machine {
    /// The reply is the `read_after` with which the proposer can go on, if its changes take several commands.
    pub(super) fn change_leads(&mut self, asked: &LeadChanges, events: &mut Vec<Event>) -> Outcome {
        let ordinal = self.queue.counters().ordinal;
        let mut row = self.campaign_or_new(asked.tenant, &asked.campaign)?;
        self.check_new_leads(&row, asked.known, &asked.added)?;
        let is_same = asked.id.map_or(asked.changes.is_empty(), |id| id == row.id);
        if !is_same
            || row.changed > asked.read_after
            || !asked.changes.iter().all(|change| self.still_stands(&row, change))
        {
            return Err(CampaignRejection::LeadsMustBeKnown.into());
        }
        if !asked.changes.iter().all(LeadChange::is_within_limits) {
            return Err(Rejection::Malformed("a lead is over the limits (docs/limits.md)".into()));
        }
        if !asked.changes.is_empty() {
            row.changed = ordinal;
            self.outdate_readings();
        }
        asked.changes.iter().for_each(|change| self.change_lead(&mut row, change, events));
        self.add_leads(&mut row, &asked.added);
        self.campaigns.insert(row);
        // The end of an attempt changes its campaign's row too, so it comes last.
        for change in &asked.changes {
            if let Change::Close(Standing::InAttempt(id), _) = change.change {
                self.give_up_attempt(id, events);
            }
        }
        Ok(Reply::Numbered(ordinal))
    }

    fn still_stands(&self, row: &Campaign, change: &LeadChange) -> bool {
        let turn = match change.change {
            Change::Close(Standing::InAttempt(id), _) if !self.attempts.contains(&id) => {
                return false;
            }
            Change::Close(standing, _) => standing.turn(),
            Change::Reopen { turn, .. } | Change::Renumber { turn, .. } => turn,
            Change::Describe(_) => None,
        };
        // The proposer may have read the lead from its disk before it has carried the erasure out.
        let is_being_erased = self.erasures().iter().any(|erasure| {
            erasure.tenant == row.tenant
                && change.lead.numbers.iter().any(|number| number.is_among(&erasure.spellings))
        });
        change.id.0 < row.leads
            && turn.is_none_or(|place| row.has_yet_to_pass(place))
            && !is_being_erased
    }

    fn change_lead(
        &mut self,
        row: &mut Campaign,
        LeadChange { id, lead, change }: &LeadChange,
        events: &mut Vec<Event>,
    ) {
        match change {
            Change::Close(standing, result) => {
                match standing.turn() {
                    Some(Place::Fresh(_)) => row.closed_fresh += 1,
                    Some(Place::Retry(_)) => row.waiting = row.waiting.saturating_sub(1),
                    None => row.doubted.retain(|(doubted, _)| doubted != id),
                }
                self.store(Stored::closed(self.group, row.id, *id), &true);
                self.record_without_call(row, *id, Some(lead), *result);
            }
            Change::Reopen { turn, needs_agent } => {
                match turn {
                    Some(Place::Fresh(_)) => row.closed_fresh = row.closed_fresh.saturating_sub(1),
                    Some(Place::Retry(_)) => row.waiting += 1,
                    None => {
                        row.doubted.retain(|(doubted, _)| doubted != id);
                        let anew = Progress { needs_agent: *needs_agent, ..Progress::default() };
                        self.file_retry(row, *id, anew, SOON);
                    }
                }
                self.store(Stored::closed(self.group, row.id, *id), &false);
            }
            Change::Describe(to) => self.store_lead(row, *id, to),
            Change::Renumber { to, turn, progress, tries } => {
                for gone in lead.numbers.iter().filter(|number| !to.numbers.contains(number)) {
                    self.discard(Stored::holder(self.group, row.id, gone));
                }
                self.store_lead(row, *id, to);
                if lead.numbers.iter().any(|number| self.has_opted_out(row.tenant, number)) {
                    self.opt_out(row.tenant, &to.numbers, events);
                }
                if let Some(Place::Retry(place)) = turn {
                    self.store(Stored::retry(self.group, row.id, *place), progress);
                }
                tries.iter().for_each(|tried| self.pass_try_on(row.tenant, tried.clone(), to));
            }
        }
    }

    fn pass_try_on(&mut self, tenant: TenantId, mut tried: Try, to: &Lead) {
        for number in &to.numbers {
            if !tried.numbers.contains(number) {
                tried.numbers.push(number.clone());
            }
        }
        for number in &tried.numbers {
            self.store(Stored::try_of(self.group, tenant, number, tried.attempt), &tried);
        }
    }

    /// A call that rings or talks goes on. No other follows it, and one that has not begun is not made.
    fn give_up_attempt(&mut self, id: AttemptId, events: &mut Vec<Event>) {
        let Some(row) = self.attempts.get(&id).cloned() else { return };
        let row = Attempt { progress: Progress { wrong: NumberSet::ALL, ..row.progress }, ..row };
        if matches!(row.stage, Stage::Preview(_)) {
            self.end_attempt(row, events);
        } else {
            self.put_attempt(row);
        }
    }

    /// A change that was prepared before an erasure would bring its person back.
    pub(crate) fn outdate_changes_of_leads(&mut self, tenant: TenantId) {
        if !self.has_campaign_guards() {
            return;
        }
        let ordinal = self.queue.counters().ordinal;
        let own = self.campaigns.iter().filter(|row| row.tenant == tenant);
        for name in own.map(|row| row.name.clone()).collect::<Vec<_>>() {
            self.campaigns.update(&(tenant, name), |row| row.changed = ordinal);
        }
    }
}

impl LeadChange {
    fn is_within_limits(&self) -> bool {
        let corrected = match &self.change {
            Change::Describe(to) | Change::Renumber { to, .. } => to,
            Change::Close(..) | Change::Reopen { .. } => &self.lead,
        };
        self.lead.check().is_ok() && corrected.check().is_ok()
    }
}
