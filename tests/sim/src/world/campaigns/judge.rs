//! Judges of campaigns (K1, K2). They count for themselves, from the log's records and from what leaves the nodes.

use std::collections::{BTreeMap, BTreeSet};

use tandem_cluster::{
    campaigns::{
        Campaign, CampaignId,
        attempt::{Attempt, AttemptResult, Stage},
        dialler::FAILURES_MAX,
        lead::{LeadId, RetryPlace},
        reading::Disk as _,
        stored::{Record, Stored},
    },
    history::shelves::Shelf,
    ids::{ContactId, LegId, Ordinal},
    machine::{Applied, Machine},
};
use tandem_routing::{settings::campaign::Mode, time::ClusterTime};

use super::{Disk, refusals::Refusals};
use crate::world::{
    World,
    log::{GROUP, TENANT},
    text::Msg,
};

/// What is known of a call to a lead.
#[derive(Debug)]
struct Call {
    row: Attempt,
    ring_ms: u64,
    ring_min_ms: u64,
    /// The node and the process that have dialled it.
    dialled_by: Option<(u64, u64)>,
    /// The clocks of all nodes when its last INVITE first left.
    invited: Vec<u64>,
    branches: BTreeSet<String>,
    /// Those of its INVITEs that the trunk has refused or sent elsewhere.
    refused: BTreeSet<String>,
    /// True once a response has shown a node that an INVITE got further than the trunk.
    has_passed: bool,
}

impl Call {
    /// By the wire alone. An INVITE without a refusal may have reached the person.
    fn may_have_rung(&self) -> bool {
        self.has_passed || !self.branches.is_subset(&self.refused)
    }

    /// Every call is a try, unless both the wire and its record say that it has reached nobody.
    fn is_a_try(&self, disk: &Disk) -> bool {
        let key = Stored::record(GROUP, TENANT, &self.row.campaign, self.row.id);
        let Ok(record) = disk.value::<Record>(&key);
        self.may_have_rung() || record.is_none_or(|record| record.try_number > 0)
    }
}

#[derive(Debug, Default)]
pub struct Judge {
    /// What has happened, so that a test can tell that its seeds reach it.
    pub reached: BTreeSet<&'static str>,
    calls: BTreeMap<LegId, Call>,
    refusals: Refusals,
    /// By the key of its row `closed`: whether a lead was closed before the last entry, and since which command.
    closings: BTreeMap<Vec<u8>, (bool, Ordinal)>,
    /// The campaigns whose trunk has failed so often that its wrong numbers are in doubt.
    doubting: BTreeSet<CampaignId>,
}

fn is_same_person(one: &Attempt, other: &Attempt) -> bool {
    one.lead.numbers.iter().any(|number| other.lead.numbers.contains(number))
}

/// True while a lead rings without an agent, or waits for one until the message is due.
pub(in crate::world) fn is_called_ahead(machine: &Machine, id: ContactId) -> bool {
    machine.attempt_of_contact(id).is_some_and(|row| row.until.is_some())
        && !machine.queue().contacts().contains(&id)
}

/// True while an agent is on the line, or can be given no other call.
fn has_agent(machine: &Machine, row: &Attempt) -> bool {
    let is_kept = row
        .kept_agent()
        .and_then(|id| machine.queue().agents().get(&id))
        .is_some_and(|agent| agent.is_kept_for_campaign());
    is_kept
        || matches!(row.stage, Stage::Ringing(_))
            && machine.queue().contacts().contains(&row.contact)
}

impl Judge {
    /// What holds after every entry of the log.
    pub(in crate::world) fn after_entry(
        &mut self,
        machine: &Machine,
        applied: &Applied,
        disk: &Disk,
    ) -> Vec<String> {
        let mut wrong = Vec::new();
        let failing = machine.campaigns().iter().filter(|row| row.failures >= FAILURES_MAX);
        self.doubting.extend(failing.map(|row| row.id));
        for row in machine.attempts().iter() {
            if let Some(call) = row.call
                && !self.calls.contains_key(&call.leg)
            {
                wrong.extend(self.judge_call(machine, row, disk));
                // A later command of the same entry may have taken an agent away.
                if applied.outcomes.iter().count() == 1 {
                    wrong.extend(self.judge_risk(machine, row, disk));
                }
                let rules = machine.campaign_rules(TENANT, &row.campaign);
                self.calls.insert(
                    call.leg,
                    Call {
                        row: row.clone(),
                        ring_ms: rules.ring.0,
                        ring_min_ms: rules.ring_min.0,
                        dialled_by: None,
                        invited: Vec::new(),
                        branches: BTreeSet::new(),
                        refused: BTreeSet::new(),
                        has_passed: false,
                    },
                );
            }
            if row.has_opted_out {
                self.reached.insert("opt-out");
            }
            self.reached.extend(row.result.map(AttemptResult::word));
        }
        wrong.extend(self.refusals.after_entry(machine, applied));
        self.note_closings(machine, applied);
        for agent in machine.queue().agents().iter().filter(|agent| agent.is_kept_for_campaign()) {
            if machine.attempts().iter().all(|row| row.kept_agent() != Some(agent.id)) {
                wrong.push(format!("paused: {} is kept for no lead", agent.name));
            }
        }
        wrong
    }

    /// These bytes have arrived at a node. A 180 that the network has lost is not seen here, because no node could heed it.
    pub(in crate::world) fn arrived(&mut self, bytes: &[u8]) {
        if self.calls.is_empty() {
            return;
        }
        let Ok(response) = Msg::parse(bytes) else { return };
        let leg = tandem_callcontrol::leg_named_in(response.call_id().as_bytes());
        let Some(call) = leg.and_then(|leg| self.calls.get_mut(&leg)) else { return };
        if response.is_request() || response.method() != "INVITE" {
            return;
        }
        let branch = response.branch();
        match response.status() {
            // An INVITE has one final response, and what comes behind that is a late copy.
            _ if call.refused.contains(&branch) => {}
            100 => {}
            300..=302 | 401..=403 | 407 | 422 | 503 => _ = call.refused.insert(branch),
            _ => call.has_passed = true,
        }
    }

    fn note_closings(&mut self, machine: &Machine, applied: &Applied) {
        for row in applied.history.iter().filter(|row| Stored::has(&row.key)) {
            let campaign = Shelf::Leads.owner_in(GROUP, &row.key).map(CampaignId);
            if let Some((campaign, lead)) = campaign.zip(Stored::id_of_lead(&row.key))
                && row.key == Stored::closed(GROUP, campaign, lead)
                && let Some((_, is_closed)) = row.value.as_deref().and_then(Stored::read)
            {
                self.closings
                    .insert(row.key.clone(), (is_closed, machine.queue().counters().ordinal));
                self.reached.insert(if is_closed { "lead-closed" } else { "lead-reopened" });
            }
        }
    }

    /// K1 and K3, for a call that the entry has made.
    fn judge_call(&self, machine: &Machine, row: &Attempt, disk: &Disk) -> Vec<String> {
        let rules = machine.campaign_rules(TENANT, &row.campaign);
        let mut wrong = Vec::from_iter(self.refusals.judge_call(row));
        let closing = self.closings.get(&Stored::closed(GROUP, row.campaign_id, row.lead_id));
        // A lead that is opened again begins anew.
        let (is_closed, since) = closing.copied().unwrap_or_default();
        let mut object = |is_wrong: bool, what: &str| {
            wrong.extend(is_wrong.then(|| {
                format!("K1: lead {} of {} is called {what}", row.lead_id.0, row.campaign)
            }))
        };
        let earlier: Vec<&Attempt> = self
            .calls
            .values()
            .filter(|other| is_same_person(row, &other.row) && other.is_a_try(disk))
            .map(|call| &call.row)
            .collect();
        object(
            earlier
                .iter()
                .filter(|other| other.campaign == row.campaign && other.id.0 > since)
                .count() as u64
                >= rules.tries_max,
            "beyond its tries",
        );
        object(
            rules.windows.iter().any(|window| earlier.len() >= window.tries),
            "beyond the person's tries",
        );
        object(
            machine.attempts().iter().any(|other| other.id != row.id && is_same_person(row, other)),
            "by two attempts at once",
        );
        object(is_closed, "although somebody has closed it");
        object(
            rules.needs_consent && row.lead.consent_source.is_empty()
                || row.lead.consent_ends.is_some_and(|ends| ends <= row.began),
            "without consent",
        );
        if let Some(calendar) =
            rules.hours.as_ref().and_then(|hours| machine.queue().calendar_named(TENANT, hours))
        {
            let shift_ms = row
                .lead
                .zone
                .as_ref()
                .map_or(0, |zone| zone.parse::<i64>().expect("a zone is a shift") * 1_000);
            let local_ms = row.began.0.saturating_add_signed(shift_ms);
            object(
                !calendar
                    .open
                    .iter()
                    .any(|open| open.from.0 <= local_ms && local_ms + rules.ring.0 <= open.to.0),
                "outside its hours",
            );
        }
        for record in
            disk.records(row.campaign.as_str()).iter().filter(|record| record.lead == row.lead_id)
        {
            let counts = record.attempt.0 > since;
            // A closing has an id that is later than the attempt which it has found running.
            object(
                counts && record.attempt < row.id && is_final(record.result),
                "again after it was closed",
            );
            object(
                counts
                    && !self.doubting.contains(&row.campaign_id)
                    && gives_number_up(record.result)
                    && record.person.number == *row.number(),
                "at a wrong or blocked number",
            );
            let is_on_the_line =
                machine.queue().contacts().contains(&row.contact) || row.agent.is_some();
            object(
                record.result.is_abandoned() && rules.mode != Mode::Agentless && !is_on_the_line,
                "without an agent after an abandoned call",
            );
        }
        wrong
    }

    /// K2, for a call that the entry has made.
    fn judge_risk(&mut self, machine: &Machine, row: &Attempt, disk: &Disk) -> Option<String> {
        let rules = machine.campaign_rules(TENANT, &row.campaign);
        if rules.mode == Mode::Agentless || has_agent(machine, row) {
            return None;
        }
        self.reached.insert("dialled-ahead");
        if machine.queue().has_waiting_call(machine.queue_of_campaign(TENANT, rules).id) {
            return Some(format!(
                "blending: lead {} is called while a caller waits",
                row.lead_id.0
            ));
        }
        let running = || machine.attempts_of(row.campaign_id);
        let over = disk.records(row.campaign.as_str());
        let results: Vec<AttemptResult> = over
            .iter()
            .map(|record| record.result)
            .chain(running().filter_map(|row| row.result))
            .collect();
        let count = |words: &[&str]| {
            results.iter().filter(|result| words.contains(&result.word())).count() as u64
        };
        let is_open = |row: &&Attempt| {
            row.call.is_some() && row.result.is_none() && row.stage != Stage::Talking
        };
        let at_risk =
            running().filter(is_open).filter(|row| !has_agent(machine, row)).count() as u64;
        let (abandoned, answered) =
            (count(&["late", "abandoned", "unknown"]), count(&["late", "abandoned", "talked"]));
        ((abandoned + at_risk) * 100 > answered * rules.abandoned_percent_max)
            .then(|| format!("K2: {at_risk} calls ring without an agent, and {abandoned} of {answered} are abandoned"))
    }
}

const fn gives_number_up(result: AttemptResult) -> bool {
    matches!(result, AttemptResult::WrongNumber | AttemptResult::Blocked)
}

const fn is_final(result: AttemptResult) -> bool {
    use AttemptResult::{
        Barred, Closed, Erased, HungUp, Late, NoConsent, OptedOut, Played, Skipped, Talked,
        Unwanted,
    };
    matches!(
        result,
        Talked
            | Late
            | Played
            | Skipped
            | Barred
            | OptedOut
            | NoConsent
            | Erased
            | Unwanted
            | HungUp
            | Closed
    )
}

/// A node sends a request for the first time.
pub(in crate::world) fn sent(world: &mut World, node: u64, request: &Msg) -> Option<String> {
    let leg = tandem_callcontrol::leg_named_in(request.call_id().as_bytes())?;
    let clocks: Vec<u64> = world.nodes.keys().map(|node| world.local(*node)).collect();
    let (process, has_carrier) =
        (world.nodes[&node].process.as_ref()?.number, world.carrier.is_some());
    let utc = crate::world::node::utc(world.now);
    let call = world.checks.campaigns.calls.get_mut(&leg)?;
    let lead = call.row.lead_id.0;
    match request.method().as_str() {
        "INVITE" if request.tag_of_to().is_none() => {
            if *call.dialled_by.get_or_insert((node, process)) != (node, process) {
                return Some(format!("K1: lead {lead} is called twice for one attempt"));
            }
            // A wall clock has whole seconds.
            if call.branches.is_empty() && utc.0 > call.row.began.0 + call.ring_ms + 1_000 {
                return Some(format!(
                    "K1: lead {lead} is called long after their hours were checked"
                ));
            }
            if call.branches.insert(request.branch()) {
                call.invited = clocks;
            }
            None
        }
        // A trunk's silent address is given up sooner, and its next one is tried.
        "CANCEL" if !has_carrier => {
            // Clocks jump and drift, and any of them may have been the one that counted.
            let rang_ms = clocks
                .iter()
                .zip(&call.invited)
                .map(|(now, then)| now.saturating_sub(*then))
                .max()?;
            (rang_ms < call.ring_min_ms).then(|| {
                format!("K1: lead {lead} has rung for {rang_ms} ms, less than the shortest ring")
            })
        }
        _ => None,
    }
}

/// What is wrong when all calls are over: each call has its record, and each lead is closed or has its next turn.
#[must_use]
pub fn at_rest(world: &World) -> Vec<String> {
    let (machine, disk) = (&world.log.machine, &world.dialling.disk);
    let mut wrong: Vec<String> =
        machine.attempts().iter().map(|row| format!("{row:?} is in the log")).collect();
    for campaign in machine.campaigns().iter() {
        let (records, rules) =
            (disk.records(campaign.name.as_str()), machine.campaign_rules(TENANT, &campaign.name));
        let calls =
            world.checks.campaigns.calls.values().filter(|call| call.row.campaign == campaign.name);
        for call in calls {
            let what = match records.iter().find(|record| record.attempt == call.row.id) {
                None => "has no record",
                Some(record) if record.try_number == 0 && call.may_have_rung() => {
                    "may have rung, and is no try"
                }
                Some(_) => continue,
            };
            let lead = call.row.lead_id.0;
            wrong.push(format!("K1: a call to lead {lead} of {} {what}", campaign.name));
        }
        let is_open = |lead: &LeadId| {
            disk.value(&Stored::closed(GROUP, campaign.id, *lead)) != Ok(Some(true))
        };
        let mut waiting = waiting_leads(campaign, disk);
        waiting.retain(is_open);
        let fresh = (campaign.fresh.0..campaign.leads).map(LeadId).filter(is_open).count() as u64;
        if fresh != campaign.fresh_leads() {
            wrong.push(format!(
                "K1: {fresh} leads of {} are fresh, and it counts {}",
                campaign.name,
                campaign.fresh_leads()
            ));
        }
        if waiting.len() as u64 != campaign.waiting {
            wrong.push(format!(
                "K1: {} leads of {} wait, and it counts {}",
                waiting.len(),
                campaign.name,
                campaign.waiting
            ));
        }
        for lead in (0..campaign.fresh.0).map(LeadId) {
            let last = records.iter().rfind(|record| record.lead == lead);
            let is_closed = last.is_some_and(|last| {
                is_final(last.result)
                    || last.has_opted_out
                    || gives_number_up(last.result)
                    || u64::from(last.try_number) >= rules.tries_max
            });
            let turns = waiting.iter().filter(|other| **other == lead).count();
            if turns > 1 || turns == 0 && !is_closed {
                wrong.push(format!(
                    "K1: lead {} of {} has {turns} further turns after {last:?}",
                    lead.0, campaign.name
                ));
            }
        }
    }
    wrong
}

fn waiting_leads(campaign: &Campaign, disk: &Disk) -> Vec<LeadId> {
    let end = RetryPlace { due: ClusterTime(u64::MAX), lead: LeadId(0) };
    let [from, to] = [campaign.retried, end].map(|place| Stored::retry(GROUP, campaign.id, place));
    let places = disk.0.range(from..to).filter_map(|(key, _)| Stored::place_of_retry(key));
    places.filter(|place| *place > campaign.retried).map(|place| place.lead).collect()
}
