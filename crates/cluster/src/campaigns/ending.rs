//! Counts and records an attempt, and files its lead for the next turn.

use tandem_flow::trail::Personal;
use tandem_routing::{
    AsideFor, command::Event, limits::FAILED_CALL_WRAP_UP_MS, settings::campaign::CampaignRules,
    time::Millis,
};

use super::{
    Campaign,
    attempt::{Attempt, AttemptId, AttemptResult, Stage},
    dialler::{FAILURES_MAX, PROBE_EVERY},
    lead::{Lead, LeadId, NumberSet, Progress, RetryPlace},
    stored::{Person, Record, Stored, Try},
};
use crate::{
    feed::What, figures::block::Subject, ids::ContactId, machine::Machine, outgoing::CallResult,
};

/// The pause of a lead whose attempt was given up before its call, or whose next number is tried.
pub(super) const SOON: Millis = Millis(1_000);

fn person(lead: &Lead, place: u8) -> Person {
    Person {
        number: lead.numbers[usize::from(place)].clone(),
        name: lead.name.clone(),
        reference: lead.reference.clone(),
        zone: lead.zone.clone(),
        consent_source: lead.consent_source.clone(),
        consent_ends: lead.consent_ends,
    }
}

/// `None` when the lead is not called again.
fn pause_after(rules: &CampaignRules, result: AttemptResult) -> Option<Millis> {
    match result {
        AttemptResult::Abandoned | AttemptResult::Unknown => Some(rules.retries.abandoned),
        AttemptResult::Machine => Some(rules.retries.machine),
        AttemptResult::Busy => Some(rules.retries.busy),
        AttemptResult::NotAnswered => Some(rules.retries.not_answered),
        AttemptResult::Failed => Some(rules.retries.failed),
        AttemptResult::WrongNumber | AttemptResult::Blocked => Some(SOON),
        AttemptResult::Talked
        | AttemptResult::Late
        | AttemptResult::Played
        | AttemptResult::Skipped
        | AttemptResult::Barred
        | AttemptResult::OptedOut
        | AttemptResult::NoConsent
        | AttemptResult::Erased
        | AttemptResult::Missing
        | AttemptResult::Unwanted
        | AttemptResult::HungUp
        | AttemptResult::Closed => None,
    }
}

impl Attempt {
    /// The lead's progress with this attempt, unless no try and no number is left.
    fn progress_after(&self, rules: &CampaignRules, result: AttemptResult) -> Option<Progress> {
        let (mut progress, count) = (self.progress, self.lead.numbers.len());
        if self.is_a_try() {
            progress.tries += 1;
        }
        // A person who has answered is called at the same number again.
        let is_reached = result == AttemptResult::Abandoned;
        progress.next =
            if is_reached { self.place } else { ((usize::from(self.place) + 1) % count) as u8 };
        progress.needs_agent |= result.is_abandoned();
        if matches!(result, AttemptResult::WrongNumber | AttemptResult::Blocked) {
            progress.wrong.add(self.place.into());
        }
        let has_number = (0..count).any(|place| !progress.wrong.has(place));
        (has_number && u64::from(progress.tries) < rules.tries_max && !self.has_opted_out)
            .then_some(progress)
    }
}

/// The pause of a lead whose wrong number was the trunk's fault. It is short at first, because many such faults are.
fn pause_after_fault(rules: &CampaignRules, progress: Progress) -> Millis {
    if progress.tries > 1 { rules.retries.failed } else { PROBE_EVERY.min(rules.retries.failed) }
}

impl Campaign {
    /// A trunk that is broken calls all numbers wrong. Returns the lead's next turn, which would be `next` without that doubt.
    fn doubt_wrong_number(
        &mut self,
        row: &Attempt,
        rules: &CampaignRules,
        next: Option<(Millis, Progress)>,
    ) -> Option<(Millis, Progress)> {
        if row.result != Some(AttemptResult::WrongNumber) {
            return next;
        }
        let as_failed = row.progress_after(rules, AttemptResult::Failed)?;
        let progress = Progress { wrong: NumberSet::default(), ..as_failed };
        if self.failures >= FAILURES_MAX {
            return Some((pause_after_fault(rules, progress), progress));
        }
        if next.is_none() {
            self.doubted.push((row.lead_id, progress));
        }
        next
    }
}

impl Machine {
    /// A call that gets through shows that the wrong numbers before it were wrong. Too many failures show that they were not.
    fn settle_doubts(&mut self, campaign: &mut Campaign, rules: &CampaignRules) {
        if campaign.failures == 0 {
            campaign.doubted.clear();
        } else if campaign.failures >= FAILURES_MAX {
            for (lead, progress) in std::mem::take(&mut campaign.doubted) {
                self.file_retry(campaign, lead, progress, pause_after_fault(rules, progress));
                campaign.changed = self.queue.counters().ordinal;
            }
        }
    }

    /// The first result of an attempt stands. An abandoned call counts at once, because it is no longer at risk.
    pub(super) fn give_result(&mut self, row: &mut Attempt, result: AttemptResult) {
        if row.result.is_some() {
            return;
        }
        row.result = Some(result);
        self.campaigns.update(&(row.tenant, row.campaign.clone()), |campaign| {
            let is_by_person = matches!(
                result,
                AttemptResult::Talked | AttemptResult::Late | AttemptResult::Abandoned
            );
            campaign.period.answered += u64::from(is_by_person);
            campaign.period.abandoned += u64::from(result.is_abandoned());
        });
    }

    pub(super) fn release_agent(&mut self, row: &Attempt, events: &mut Vec<Event>) {
        if let Some(agent) = row.kept_agent() {
            self.queue.end_set_aside(agent, AsideFor::Campaign, events);
        }
    }

    /// Ends an attempt whose leg is gone, or that has had none.
    pub(super) fn end_attempt(&mut self, mut row: Attempt, events: &mut Vec<Event>) {
        let stored = self.attempts.remove(&row.id).expect("the attempt runs");
        self.index.remove_attempt(stored);
        self.release_agent(&row, events);
        let had_agent_in_vain = matches!(
            row.stage,
            Stage::Summoning | Stage::Ringing(_) | Stage::Connecting | Stage::Undelivered(_)
        );
        if had_agent_in_vain && let Some(agent) = row.agent {
            self.queue.shorten_wrap_up(agent, Millis(FAILED_CALL_WRAP_UP_MS));
        }
        // The majority has the attempt too, and records it.
        if self.is_alone() {
            return;
        }
        match row.stage {
            Stage::Talking => self.give_result(&mut row, AttemptResult::Talked),
            Stage::Waiting | Stage::Connecting => {
                self.give_result(&mut row, AttemptResult::Abandoned)
            }
            // Its leg has gone without a report.
            Stage::Ringing(_) => self.give_result(&mut row, AttemptResult::Unknown),
            Stage::Greeting => self.give_result(&mut row, AttemptResult::HungUp),
            Stage::Preview(_)
            | Stage::Summoning
            | Stage::Lost
            | Stage::Hearing
            | Stage::Cancelled
            | Stage::Undelivered(_) => {}
        }
        let rules = self.campaign_rules(row.tenant, &row.campaign).clone();
        let mut campaign = self
            .campaigns
            .get(&(row.tenant, row.campaign.clone()))
            .expect("an attempt has its campaign")
            .clone();
        match row.result {
            None if row.progress.wrong == NumberSet::ALL => {}
            None => self.file_retry(&mut campaign, row.lead_id, row.progress, SOON),
            Some(result) => {
                let record = self.record_of_attempt(&row, &rules, result);
                if row.call.is_some() {
                    // A trunk that wants numbers in another form calls them all wrong, and a filter may block every call.
                    let is_failure = matches!(
                        result,
                        AttemptResult::Failed | AttemptResult::WrongNumber | AttemptResult::Blocked
                    );
                    campaign.failures =
                        if is_failure { campaign.failures.saturating_add(1) } else { 0 };
                    campaign.learned.learn(&record);
                    self.count_call_without_contact(&row, &rules, &record);
                }
                self.keep_record(&mut campaign, &row.lead, &record);
                let mut next = pause_after(&rules, result).zip(row.progress_after(&rules, result));
                if row.call.is_some() && self.has_campaign_guards() {
                    next = campaign.doubt_wrong_number(&row, &rules, next);
                    self.settle_doubts(&mut campaign, &rules);
                }
                if let Some((pause, progress)) = next {
                    self.file_retry(&mut campaign, row.lead_id, progress, pause);
                }
            }
        }
        self.campaigns.insert(campaign);
    }

    /// A call that has had an agent is counted with its contact.
    fn count_call_without_contact(
        &mut self,
        row: &Attempt,
        rules: &CampaignRules,
        record: &Record,
    ) {
        if row.agent.is_some() {
            return;
        }
        let result = match record.result {
            AttemptResult::Abandoned | AttemptResult::Played | AttemptResult::HungUp => {
                CallResult::Answered
            }
            AttemptResult::Busy | AttemptResult::Unwanted => CallResult::Busy,
            AttemptResult::NotAnswered => CallResult::NotAnswered,
            AttemptResult::WrongNumber => CallResult::WrongNumber,
            _ => CallResult::Failed,
        };
        let sums = self.count_outside_result(row.tenant, result, Millis(0));
        self.count_outgoing(Subject::QueuesCalls, row.tenant, rules.queue.as_str(), &sums);
    }

    pub(super) fn file_retry(
        &mut self,
        campaign: &mut Campaign,
        lead: LeadId,
        progress: Progress,
        pause: Millis,
    ) {
        let place = RetryPlace { due: self.now() + pause.max(SOON), lead };
        self.store(Stored::retry(self.group, campaign.id, place), &progress);
        campaign.waiting += 1;
    }

    fn record_of_attempt(
        &self,
        row: &Attempt,
        rules: &CampaignRules,
        result: AttemptResult,
    ) -> Record {
        let (now, answered) = (self.now(), row.call.and_then(|call| call.answered));
        let message = match result {
            _ if row.stage != Stage::Hearing => Vec::new(),
            AttemptResult::Played => rules.flow.iter().map(ToString::to_string).collect(),
            AttemptResult::Abandoned if rules.abandoned_message.is_empty() => {
                vec![tandem_flow::speech::own::NOBODY_FREE.to_owned()]
            }
            AttemptResult::Abandoned => rules.abandoned_message.clone(),
            _ => rules.machine_message.clone(),
        };
        Record {
            kept: rules.kept,
            attempt: row.id,
            lead: row.lead_id,
            person: person(&row.lead, row.place),
            try_number: if row.is_a_try() { row.progress.tries + 1 } else { 0 },
            began: row.began,
            mode: rules.mode.word().to_owned(),
            shown: row.call.map(|_| row.shown.clone()),
            rang: row.call.map_or(Millis(0), |call| answered.unwrap_or(now).since(call.dialled)),
            lasted: answered.map_or(Millis(0), |answered| now.since(answered)),
            result,
            has_opted_out: row.has_opted_out,
            agent: row.agent.and_then(|agent| self.name_for(row.tenant, agent)),
            contact: row.conversation,
            message,
        }
    }

    pub(super) fn record_without_call(
        &mut self,
        campaign: &mut Campaign,
        id: LeadId,
        lead: Option<&Lead>,
        result: AttemptResult,
    ) {
        let rules = self.campaign_rules(campaign.tenant, &campaign.name).clone();
        let began = self.queue.utc().unwrap_or_default();
        let record = Record {
            kept: rules.kept,
            attempt: AttemptId(self.queue.reserve_ordinals(1)),
            lead: id,
            person: lead.map(|lead| person(lead, 0)).unwrap_or_default(),
            try_number: 0,
            began,
            mode: rules.mode.word().to_owned(),
            shown: None,
            rang: Millis(0),
            lasted: Millis(0),
            result,
            has_opted_out: false,
            agent: None,
            contact: None,
            message: Vec::new(),
        };
        self.keep_record(campaign, lead.unwrap_or(&Lead::default()), &record);
    }

    fn keep_record(&mut self, campaign: &mut Campaign, lead: &Lead, record: &Record) {
        let (tenant, name) = (campaign.tenant, campaign.name.clone());
        *campaign.results.entry(record.result).or_default() += 1;
        self.store(Stored::record(self.group, tenant, &name, record.attempt), record);
        // A call has written these rows before, but an erasure may have taken them meanwhile, and the next must find the record.
        // A call that has reached nobody hereby leaves the person's tries too.
        let began = (record.try_number > 0).then_some(record.began);
        let mention = Try {
            kept: record.kept,
            attempt: record.attempt,
            began,
            campaign: name.clone(),
            numbers: lead.numbers.clone(),
        };
        for number in &lead.numbers {
            self.store(Stored::try_of(self.group, tenant, number, record.attempt), &mention);
        }
        let Record { lead, result, contact, ref person, .. } = *record;
        let event = if person.reference.is_empty() || !self.has_campaign_guards() {
            What::AttemptEnded { campaign: name, lead, result, contact }
        } else {
            What::AttemptWithReferenceEnded {
                campaign: name,
                lead,
                result,
                contact,
                first_contact: ContactId { group: self.group, ordinal: record.attempt.0 },
                caller: person.number.clone(),
                reference: Personal(person.reference.clone()),
            }
        };
        self.tell_feed(tenant, event);
    }
}
