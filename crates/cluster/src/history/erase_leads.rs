//! The first step of an [erasure](super::erase): it takes a person out of the leads and attempts of campaigns.
//!
//! An erased lead keeps its place, and is closed when its turn comes. An opt-out is in a list, and stays. So do the tries
//! under another number while a lead that is not erased has that number, or that lead would be called too often (K1).

use std::collections::{BTreeMap, BTreeSet};

use tandem_routing::{
    name::{CallerNumber, Name},
    time::ClusterTime,
    versions::SAFE_DEFAULTS_SINCE,
};

use super::{
    erase::{Called, Write},
    erasure::Erasure,
    read::{History, Row},
};
use crate::{
    campaigns::{
        CampaignId,
        lead::{Lead, LeadId},
        reading::Disk,
        stored::{Person, Record, Stored, Try},
    },
    ids::{ContactId, GroupId},
    machine::Machine,
};

/// An erasure, with what the state says of its tenant's campaigns before the disk is read.
#[derive(Debug)]
pub struct Leads {
    group: GroupId,
    erasure: Erasure,
    campaigns: BTreeMap<CampaignId, Name>,
    machine_version: u16,
}

/// What to write at once, and what is left for the next steps.
pub struct ErasedLeads {
    pub writes: Vec<Write>,
    pub called: Called,
}

/// The rows that an erasure changes.
#[derive(Default)]
struct Traces {
    /// Keys with the person's other numbers.
    of_other_numbers: BTreeSet<Vec<u8>>,
    blanked: Vec<Row>,
    /// Keys with the erased number.
    holders: BTreeSet<Vec<u8>>,
    tries: Vec<(ClusterTime, Try)>,
    called: Called,
}

impl Leads {
    #[must_use]
    pub fn of(machine: &Machine, erasure: &Erasure) -> Self {
        let own = machine.campaigns().iter().filter(|row| row.tenant == erasure.tenant);
        Self {
            group: machine.group(),
            erasure: erasure.clone(),
            campaigns: own.map(|row| (row.id, row.name.clone())).collect(),
            machine_version: machine.header().machine_version,
        }
    }

    /// The keys with the erased number go last, so that a crash between two writes leaves the way to the rest.
    ///
    /// # Errors
    /// The history cannot be read.
    pub fn find<H: History>(&self, history: &H) -> Result<ErasedLeads, H::Error> {
        let mut traces = Traces::default();
        // Files may have these keys although their rows have expired, or were deleted just before a crash.
        let mut purged = Vec::new();
        for number in &self.erasure.spellings {
            for campaign in self.campaigns.keys() {
                let holder = Stored::holder(self.group, *campaign, number);
                purged.push([holder.clone(), holder]);
                self.find_lead(history, *campaign, number, &mut traces)?;
            }
            purged.push(Stored::tries(self.group, self.erasure.tenant, number));
            self.find_attempts(history, number, &mut traces)?;
        }
        let kept = self.tries_of_other_leads(history, &traces)?;
        let Traces { mut of_other_numbers, mut blanked, holders, mut called, .. } = traces;
        purged.extend(of_other_numbers.iter().map(|key| [key.clone(), key.clone()]));
        of_other_numbers.retain(|key| {
            !holders.contains(key) && !called.tries.contains(key) && !kept.contains_key(key)
        });
        blanked.extend(kept);
        // Nodes of 0.4.0 leave these calls, and all histories must agree.
        if self.machine_version < SAFE_DEFAULTS_SINCE {
            called.contacts.clear();
        }
        let writes = vec![
            Write::Purge(purged),
            Write::Delete(of_other_numbers.into_iter().collect()),
            Write::Put(blanked),
            Write::Delete(holders.into_iter().collect()),
        ];
        Ok(ErasedLeads { writes, called })
    }

    /// The person's tries under those of their numbers that other leads have, without any further number.
    fn tries_of_other_leads<H: History>(
        &self,
        history: &H,
        traces: &Traces,
    ) -> Result<BTreeMap<Vec<u8>, Vec<u8>>, H::Error> {
        let mut rows = BTreeMap::new();
        // Nodes of 0.4.0 delete them, and all histories must agree.
        if self.machine_version < SAFE_DEFAULTS_SINCE {
            return Ok(rows);
        }
        for (written, tried) in &traces.tries {
            let mut numbers = Vec::new();
            for number in &tried.numbers {
                if self.has_other_lead(history, number, traces)? {
                    numbers.push(number.clone());
                }
            }
            let kept = Try { numbers, ..tried.clone() };
            for number in &kept.numbers {
                let key = Stored::try_of(self.group, self.erasure.tenant, number, kept.attempt);
                rows.insert(key, Stored::value(*written, &kept));
            }
        }
        Ok(rows)
    }

    /// A lead that came after the erasure does not count, because a faster node has not seen it.
    fn has_other_lead<H: History>(
        &self,
        history: &H,
        number: &CallerNumber,
        traces: &Traces,
    ) -> Result<bool, H::Error> {
        for campaign in self.campaigns.keys() {
            let holder = Stored::holder(self.group, *campaign, number);
            let stays =
                !traces.holders.contains(&holder) && !traces.of_other_numbers.contains(&holder);
            if stays && self.earlier_lead(history, &holder)?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The lead that has had a number since before the erasure.
    fn earlier_lead<H: History>(
        &self,
        history: &H,
        holder: &[u8],
    ) -> Result<Option<(ClusterTime, LeadId)>, H::Error> {
        let found = history.row(holder)?.and_then(|value| Stored::read::<LeadId>(&value));
        Ok(found.filter(|(written, _)| *written <= self.erasure.asked))
    }

    fn find_lead<H: History>(
        &self,
        history: &H,
        campaign: CampaignId,
        number: &CallerNumber,
        traces: &mut Traces,
    ) -> Result<(), H::Error> {
        let holder = Stored::holder(self.group, campaign, number);
        let Some((written, id)) = self.earlier_lead(history, &holder)? else { return Ok(()) };
        if let Some((_, lead)) = history.lead_with_number(self.group, campaign, number)? {
            self.blank_lead(history, campaign, id, &lead, written, traces)?;
        }
        traces.holders.insert(holder);
        Ok(())
    }

    fn blank_lead<H: History>(
        &self,
        history: &H,
        campaign: CampaignId,
        id: LeadId,
        lead: &Lead,
        written: ClusterTime,
        traces: &mut Traces,
    ) -> Result<(), H::Error> {
        let reference = Stored::reference(self.group, campaign, &lead.reference);
        if history.value(&reference)? == Some(id) {
            traces.of_other_numbers.insert(reference);
        }
        let holders = lead.numbers.iter().map(|other| Stored::holder(self.group, campaign, other));
        traces.of_other_numbers.extend(holders);
        let blank = Stored::value(written, &None::<Lead>);
        traces.blanked.push((Stored::lead(self.group, campaign, id), blank));
        Ok(())
    }

    fn find_attempts<H: History>(
        &self,
        history: &H,
        number: &CallerNumber,
        traces: &mut Traces,
    ) -> Result<(), H::Error> {
        let tenant = self.erasure.tenant;
        let [from, to] = Stored::tries(self.group, tenant, number);
        let mut tries = Vec::new();
        history.each_in(from..to, |key, value| {
            // An attempt's id is the ordinal of the command that began it.
            if let Some((written, tried)) = Stored::read::<Try>(value)
                && tried.attempt.0 <= self.erasure.id
            {
                traces.called.tries.insert(key.to_vec());
                tries.push((written, tried));
            }
        })?;
        for (_, tried) in &tries {
            self.blank_attempt(history, number, tried, traces)?;
            let try_of = |other| Stored::try_of(self.group, tenant, other, tried.attempt);
            traces.of_other_numbers.extend(tried.numbers.iter().map(try_of));
        }
        traces.tries.extend(tries);
        Ok(())
    }

    fn blank_attempt<H: History>(
        &self,
        history: &H,
        number: &CallerNumber,
        tried: &Try,
        traces: &mut Traces,
    ) -> Result<(), H::Error> {
        let key = Stored::record(self.group, self.erasure.tenant, &tried.campaign, tried.attempt);
        let found = history.row(&key)?.and_then(|value| Stored::read::<Record>(&value));
        let Some((written, record)) = found else { return Ok(()) };
        let is_its_campaign =
            |(id, name): &(&CampaignId, &Name)| **name == tried.campaign && id.0 < tried.attempt.0;
        // A correction may have given the lead other numbers since.
        if let Some((campaign, _)) = self.campaigns.iter().find(is_its_campaign)
            && let Some(lead) = history.lead(self.group, *campaign, record.lead)?
            && !lead.numbers.contains(number)
        {
            self.blank_lead(history, *campaign, record.lead, &lead, written, traces)?;
        }
        // An attempt's first contact has its ordinal.
        traces.called.contacts.insert(ContactId { group: self.group, ordinal: tried.attempt.0 });
        traces.called.contacts.extend(record.contact);
        let blank = Record { person: Person::default(), ..record };
        traces.blanked.push((key, Stored::value(written, &blank)));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tandem_routing::time::{Millis, UtcMillis};

    use super::*;
    use crate::{
        campaigns::attempt::AttemptId,
        ids::{Ordinal, TenantId},
    };

    // Goal: an erased person's try still counts at the number that another lead has (K1), and names no other number.
    #[test]
    fn a_try_stays_for_another_lead() {
        let (group, tenant, campaign) = (GroupId(0), TenantId(1), CampaignId(Ordinal(1)));
        let [erased, shared, own] =
            ["+441632960001", "+441632960002", "+441632960003"].map(CallerNumber::new);
        let tried = Try {
            kept: Millis(1_000),
            attempt: AttemptId(Ordinal(2)),
            began: Some(UtcMillis(1)),
            campaign: "removed".parse().unwrap(),
            numbers: vec![erased.clone(), shared.clone(), own],
        };
        let key_at = |number: &CallerNumber| Stored::try_of(group, tenant, number, tried.attempt);
        let written = ClusterTime(1);
        let mut history = BTreeMap::new();
        for number in &tried.numbers {
            history.insert(key_at(number), Stored::value(written, &tried));
        }
        let holder = Stored::holder(group, campaign, &shared);
        history.insert(holder.clone(), Stored::value(written, &LeadId(0)));

        let erasure = Erasure {
            id: Ordinal(3),
            tenant,
            spellings: vec![erased],
            asked: ClusterTime(2),
            done_at: BTreeSet::new(),
        };
        let campaigns = BTreeMap::from([(campaign, "other".parse().unwrap())]);
        let leads = Leads { group, erasure, campaigns, machine_version: SAFE_DEFAULTS_SINCE };
        let Ok(found) = leads.find(&history);
        for write in found.writes {
            match write {
                Write::Put(rows) => history.extend(rows),
                Write::Delete(keys) => history.retain(|key, _| !keys.contains(key)),
                Write::Purge(_) => {}
            }
        }
        history.retain(|key, _| *key != holder && !found.called.tries.contains(key));

        let kept = Try { numbers: vec![shared.clone()], ..tried.clone() };
        assert_eq!(history, BTreeMap::from([(key_at(&shared), Stored::value(written, &kept))]));
    }
}
