//! Which [erasures](super::erasure) one node must carry out now.
//!
//! Each step of a merge may bring more of an erased caller, so the state then forgets all reports. But a report that was made
//! before a step may reach the log behind it. So a report names the merges that its node has seen, and counts only if they are
//! the latest. Before machine version 30 every report counts, and a node repeats the erasure from its own memory.
//!
//! A merge may also bring a call of that caller which still runs, and one may arrive while the erasure is on its way to the log.
//! Its record and its recording are written only at its end, so the erasure waits for that.

use std::collections::BTreeMap;

use tandem_routing::{time::Millis, versions::SAFE_DEFAULTS_SINCE};

use super::{
    HistoryCommand,
    erasure::{Erasure, Round},
};
use crate::{
    alone::Merged,
    ids::{NodeId, Ordinal},
    lanes::start_of_lane,
    limits::IDEMPOTENCY_MS,
    machine::Machine,
};

/// What one process remembers from one look at the state to the next.
#[derive(Debug, Default)]
pub struct Agenda {
    /// How far each site's latest merge had come.
    merges: Vec<Merged>,
    /// The erasures that were in their first round. The state may drop their numbers before the next look.
    running: Vec<Erasure>,
    /// Those that must be carried out again, whatever the state says.
    again: BTreeMap<Ordinal, Erasure>,
}

impl Agenda {
    /// The rounds that this node has not reported, and the first rounds that it has not carried out since the last merge.
    pub fn look(&mut self, machine: &Machine, node: NodeId) -> Vec<Erasure> {
        let running = machine.erasures().iter().filter(|row| row.round() == Round::Caller);
        let ran_before = std::mem::replace(&mut self.running, running.cloned().collect());
        if self.is_overtaken(machine) {
            self.merges = merges_of(machine);
            for erasure in ran_before.iter().chain(&self.running) {
                if self.has_merged_since(erasure) {
                    self.again.insert(erasure.id, erasure.clone());
                }
            }
        }
        let is_listed =
            |row: &Erasure| row.round() == Round::Caller && self.again.contains_key(&row.id);
        let unreported =
            machine.erasures().iter().filter(|row| !row.done_at.contains(&node) && !is_listed(row));
        let due = self.again.values().chain(unreported);
        due.filter(|erasure| !self.awaits_caller(machine, erasure)).cloned().collect()
    }

    fn awaits_caller(&self, machine: &Machine, erasure: &Erasure) -> bool {
        erasure.round() == Round::Caller
            && (self.awaits_contact(machine, erasure) || self.awaits_outside_talk(machine, erasure))
    }

    /// A lone site numbers its contacts by itself. So their order says nothing, also if it has merged before the erasure.
    fn awaits_outside_talk(&self, machine: &Machine, erasure: &Erasure) -> bool {
        let calls = machine.conversations().iter().filter(|call| call.tenant == erasure.tenant);
        let mut theirs = calls.filter(|call| machine.talks_outside(call, &erasure.spellings));
        let may_be_earlier = |ordinal: Ordinal| ordinal < erasure.id || start_of_lane(ordinal) > 0;
        theirs.any(|call| may_be_earlier(call.contact.ordinal) || self.has_merged_since(erasure))
    }

    /// True while a contact of the erasure's caller is not over. Without a merge only a call counts: a restored backup may
    /// have a voicemail that waits for days, and their other records must not stay so long.
    fn awaits_contact(&self, machine: &Machine, erasure: &Erasure) -> bool {
        let contacts = machine.queue().contacts().iter();
        let queued = contacts.filter(|row| erasure.is_about(row.tenant, &row.caller, row.admitted));
        let visits = machine.visits().iter();
        let in_flows = visits.filter(|row| erasure.is_about(row.tenant, &row.caller, row.began));
        let mut theirs = queued.map(|row| row.id).chain(in_flows.map(|row| row.contact));
        // A merge may have brought the contact while the erasure was on its way, after the API had found none.
        let may_have_brought =
            |merged: &Merged| merged.at + Millis(IDEMPOTENCY_MS) >= erasure.asked;
        let has_merged = self.merges.iter().any(may_have_brought);
        theirs.any(|id| has_merged || machine.callers_leg(id).is_some())
    }

    fn has_merged_since(&self, erasure: &Erasure) -> bool {
        self.merges.iter().any(|merged| merged.at >= erasure.asked)
    }

    /// The history no longer has the caller of this erasure, which the last look has given.
    pub fn note_done(&mut self, erasure: &Erasure) {
        self.again.remove(&erasure.id);
    }

    /// True when a merge has gone on since the last look. What was done by that look must not be reported then.
    #[must_use]
    pub fn is_overtaken(&self, machine: &Machine) -> bool {
        self.merges != merges_of(machine)
    }

    /// How far each site's latest merge had come at the last look.
    #[must_use]
    pub fn merges(&self) -> &[Merged] {
        &self.merges
    }

    /// The report of a round that this node has carried out since it first saw these [merges](Self::merges).
    #[must_use]
    pub fn report(&self, machine: &Machine, erasure: Ordinal, round: Round) -> HistoryCommand {
        match round {
            Round::Caller if reports_name_merges(machine) => {
                HistoryCommand::ReportErasedAfter { erasure, merges: self.merges.clone() }
            }
            Round::Caller => HistoryCommand::ReportErased(erasure),
            Round::OwnRow => HistoryCommand::ReportForgotten(erasure),
        }
    }
}

/// True when the report of a node that had seen these merges counts.
pub(super) fn is_report_current(machine: &Machine, seen: &[Merged]) -> bool {
    !reports_name_merges(machine) || merges_of(machine) == seen
}

fn reports_name_merges(machine: &Machine) -> bool {
    machine.header().machine_version >= SAFE_DEFAULTS_SINCE
}

fn merges_of(machine: &Machine) -> Vec<Merged> {
    machine.standbys().iter().filter_map(|standby| standby.merged.last().copied()).collect()
}
