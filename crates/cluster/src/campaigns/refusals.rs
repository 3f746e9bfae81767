//! People who refuse calls (invariant K3). Every way by which Tandem learns of one ends here.

use std::collections::BTreeSet;

use tandem_routing::{
    command::{Command as QueueCommand, Event},
    entity::EndReason,
    name::{CallerNumber, Name},
    settings::campaign::OPTED_OUT,
    time::Millis,
};

use super::{
    attempt::{Attempt, AttemptResult, Stage},
    stored::Stored,
};
use crate::{
    ids::{ContactId, TenantId},
    machine::Machine,
};

pub(super) fn opted_out() -> Name {
    OPTED_OUT.parse().expect("a valid name")
}

impl Machine {
    pub(super) fn opt_out_of_contact(
        &mut self,
        tenant: TenantId,
        contact: Option<ContactId>,
        numbers: &[CallerNumber],
        events: &mut Vec<Event>,
    ) {
        let attempt = contact.and_then(|contact| self.attempt_of_contact(contact));
        match attempt.filter(|row| row.tenant == tenant).cloned() {
            Some(row) if matches!(row.stage, Stage::Preview(_)) => {
                self.opt_out_person(tenant, &row.lead.numbers, events);
                self.end_attempt(
                    Attempt { result: Some(AttemptResult::OptedOut), has_opted_out: true, ..row },
                    events,
                );
            }
            Some(row) => self.opt_out_of_attempt(row, events),
            None => self.opt_out(tenant, numbers, events),
        }
    }

    pub(crate) fn opt_out_of_attempt(&mut self, row: Attempt, events: &mut Vec<Event>) {
        self.opt_out_person(row.tenant, &row.lead.numbers, events);
        self.put_attempt(Attempt { has_opted_out: true, ..row });
    }

    /// Opts these numbers out at once, and those that any campaign knows beside them as soon as the leader has found them.
    pub(crate) fn opt_out_person(
        &mut self,
        tenant: TenantId,
        numbers: &[CallerNumber],
        events: &mut Vec<Event>,
    ) {
        self.note_partial_refusals(tenant, numbers);
        self.opt_out(tenant, numbers, events);
    }

    pub(super) fn opt_out(
        &mut self,
        tenant: TenantId,
        numbers: &[CallerNumber],
        events: &mut Vec<Event>,
    ) {
        if self.is_alone() {
            return self.keep_opt_out_for_merge(tenant, numbers);
        }
        self.cancel_calls_to(tenant, &self.new_refusals(tenant, numbers), events);
        self.list_as_opted_out(tenant, numbers);
    }

    pub(crate) fn list_as_opted_out(&mut self, tenant: TenantId, numbers: &[CallerNumber]) {
        // A merge may bring the opt-out of a tenant that is gone.
        if !self.has_tenant(tenant) {
            return;
        }
        for number in numbers.iter().filter(|number| number.is_dialable()) {
            self.queue.list_beyond_limit(tenant, opted_out(), number.clone());
        }
    }

    /// Those of these numbers that have not opted out before. A promise to one that has is one that they have asked for since.
    pub(crate) fn new_refusals<'a>(
        &self,
        tenant: TenantId,
        numbers: impl IntoIterator<Item = &'a CallerNumber>,
    ) -> BTreeSet<CallerNumber> {
        numbers.into_iter().filter(|number| !self.has_opted_out(tenant, number)).cloned().collect()
    }

    /// The people whom a change of a list is about to opt out.
    pub(crate) fn refusals_in(
        &self,
        command: &QueueCommand,
    ) -> Option<(TenantId, BTreeSet<CallerNumber>)> {
        let QueueCommand::ChangeList { tenant, change } = command else { return None };
        (change.list.as_str() == OPTED_OUT)
            .then(|| (*tenant, self.new_refusals(*tenant, change.add.keys())))
    }

    /// Cancels the callbacks that are planned for these numbers. Campaigns check each lead before its call.
    pub(crate) fn cancel_calls_to(
        &mut self,
        tenant: TenantId,
        numbers: &BTreeSet<CallerNumber>,
        events: &mut Vec<Event>,
    ) {
        if numbers.is_empty() || !self.has_campaign_guards() {
            return;
        }
        self.cancel_promises_to(tenant, &Vec::from_iter(numbers.iter().cloned()));
        let callbacks = self.queue.callbacks_of(tenant);
        let theirs =
            callbacks.filter(|(to, contact)| numbers.contains(*to) && !contact.is_placed());
        for id in theirs.map(|(_, contact)| contact.id).collect::<Vec<_>>() {
            self.end_contact(id, EndReason::Operator, events);
        }
    }

    pub(super) fn note_refusals(
        &mut self,
        tenant: TenantId,
        numbers: &[CallerNumber],
        holds: bool,
        events: &mut Vec<Event>,
    ) {
        if holds {
            self.cancel_calls_to(tenant, &self.new_refusals(tenant, numbers), events);
            self.outdate_readings();
        }
        let kept = Millis(if holds { u64::MAX } else { 0 });
        for number in numbers {
            self.store(Stored::refusal(self.group, tenant, number), &kept);
        }
    }
}
