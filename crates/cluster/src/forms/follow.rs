//! Keeps forms in step with the configuration and the contacts: versions are stored, scripts begin, and rules flag calls.

use std::collections::BTreeSet;

use tandem_form::answer::Answers;
use tandem_routing::{
    entity::{Contact, ContactState, contact_bytes},
    settings::form::{FormRules, Sampling},
    table::{RowChange, Was},
    time::{Millis, UtcMillis},
};

use super::{
    answers::{AGENT, Beginning, CALLER, Continuation, Fact, HandledBy, OpinionValue},
    review::{Cause, FLAGS_COUNT_MS, Flag, ReviewId},
    stored::Shelf,
};
use crate::{
    feed::{found, latest},
    ids::{AgentId, ContactId, TenantId},
    machine::Machine,
    recording::catalog,
};

fn talker(row: Option<&Contact>) -> Option<AgentId> {
    if let ContactState::Connected { agent, .. } = row?.state { Some(agent) } else { None }
}

/// A hold that the running command has ended.
struct EndedHold {
    tenant: TenantId,
    served: HandledBy,
    lasted: Millis,
}

impl Machine {
    pub(crate) fn follow_forms(&mut self) {
        let changed = self.queue.changed_forms().map(|(tenant, name)| (tenant, name.clone()));
        for (tenant, name) in BTreeSet::from_iter(changed) {
            match self.queue.form_named(tenant, &name).cloned() {
                Some(rules) => self.shelve(
                    Shelf::version(self.group, tenant, &name, rules.version),
                    &rules.values,
                ),
                None => _ = self.drawn_weeks.remove(&(tenant, name)),
            }
        }
        if self.queue.forms().len() == 0 && self.review_tasks.is_empty() {
            return;
        }
        for id in BTreeSet::from_iter(self.queue.contacts().changed().map(|(id, _)| *id)) {
            self.follow_contact_in_forms(id);
        }
    }

    fn follow_contact_in_forms(&mut self, id: ContactId) {
        let before = found(self.queue.contacts(), &id);
        let after = self.queue.contacts().get(&id);
        let hold = before.and_then(|before| self.ended_hold(before, after));
        let is_new = |agent: &AgentId| talker(before) != Some(*agent);
        let taken = after.zip(talker(after).filter(is_new));
        let script =
            taken.and_then(|(row, agent)| Some((row.tenant, self.script_for(row, agent)?)));
        let continuation = taken.and_then(|(row, agent)| self.continuation(row, agent));
        if after.is_none() {
            self.review_tasks.remove(&id);
        }
        if let Some(hold) = hold {
            self.flag_hold(id, &hold);
        }
        if let Some((tenant, beginning)) = script {
            self.begin_form(tenant, id, beginning);
        } else if let Some(continuation) = continuation {
            self.shelve(
                Shelf::answer_fact(id, 0, self.queue.counters().ordinal),
                &Fact::Continued(continuation),
            );
        }
    }

    /// `None` when the contact's queue is gone.
    pub(crate) fn served(&self, contact: &Contact, agent: AgentId) -> Option<HandledBy> {
        let own = latest(self.queue.agents(), &agent).filter(|row| row.tenant == contact.tenant);
        Some(HandledBy {
            queue: latest(self.queue.queues(), &contact.queue)?.name.clone(),
            agent: own.map(|row| row.name.clone()),
            team: own.and_then(|row| self.queue.team_of(row)),
        })
    }

    fn ended_hold(&self, before: &Contact, after: Option<&Contact>) -> Option<EndedHold> {
        let agent = talker(Some(before))?;
        let since = before.on_hold?;
        let is_same_talk = talker(after) == Some(agent);
        if is_same_talk && after.is_some_and(|row| row.on_hold == Some(since)) {
            return None;
        }
        let served = self.served(before, agent)?;
        Some(EndedHold { tenant: before.tenant, served, lasted: self.now().since(since) })
    }

    fn display_name(&self, tenant: TenantId, served: &HandledBy) -> String {
        let Some(agent) = &served.agent else { return String::new() };
        self.queue.display_name_of_agent(tenant, agent).unwrap_or(agent.as_str()).to_owned()
    }

    /// `None` for a contact that cannot have begun a script before.
    fn continuation(&self, contact: &Contact, agent: AgentId) -> Option<Continuation> {
        if !self.has_left_an_agent(contact.id)
            || self.queue.forms_of(contact.tenant).next().is_none()
        {
            return None;
        }
        let served = self.served(contact, agent)?;
        Some(Continuation {
            display_name: self.display_name(contact.tenant, &served),
            served,
            utc: self.utc_at(self.now()),
        })
    }

    fn script_for(&self, contact: &Contact, agent: AgentId) -> Option<Beginning> {
        let attempt = self.attempt_of_contact(contact.id);
        let form = self.queue.script_of(
            self.queue.queues().get(&contact.queue)?,
            attempt.map(|row| &row.campaign),
        )?;
        if self.is_internal(contact.id) || self.review_tasks.contains(&contact.id) {
            return None;
        }
        let served = self.served(contact, agent)?;
        let mut attributes = self.attributes_of(contact.id);
        if let Some(lead) = attempt.map(|row| &row.lead) {
            attributes.extend(lead.attributes.iter().cloned());
            attributes.extend([
                ("name".into(), lead.name.clone()),
                ("reference".into(), lead.reference.clone()),
            ]);
        }
        attributes.extend([
            (
                CALLER.into(),
                if contact.caller.is_withheld() { "" } else { contact.caller.expose() }.to_owned(),
            ),
            ("called".into(), contact.called.to_string()),
            ("queue".into(), served.queue.to_string()),
            (AGENT.into(), self.display_name(contact.tenant, &served)),
        ]);
        let version = self.queue.form_named(contact.tenant, &form)?.version;
        Some(Beginning { form, version, served, utc: self.utc_at(self.now()), attributes })
    }

    /// What flows and widgets know of a live contact's caller.
    #[must_use]
    pub fn attributes_of(&self, contact: ContactId) -> Answers {
        let known =
            self.visits().get(&contact).into_iter().flat_map(|visit| &visit.walk.known.attributes);
        known.map(|(name, value)| (name, &value.0)).collect()
    }

    pub(crate) fn note_rating(
        &mut self,
        tenant: TenantId,
        contact: ContactId,
        served: HandledBy,
        rating: u8,
    ) {
        self.flag_rating(tenant, contact, &served, rating);
        self.note_opinion(tenant, contact, served, OpinionValue::Rating(rating));
    }

    pub(crate) fn flag_rating(
        &mut self,
        tenant: TenantId,
        contact: ContactId,
        served: &HandledBy,
        rating: u8,
    ) {
        self.flag(tenant, contact, served, Cause::Rating, |rules| {
            rules.rating_max.is_some_and(|max| rating <= max)
        });
    }

    fn flag_hold(&mut self, contact: ContactId, hold: &EndedHold) {
        self.flag(hold.tenant, contact, &hold.served, Cause::Hold, |rules| {
            rules.hold.is_some_and(|min| hold.lasted >= min)
        });
    }

    /// The leader opens the reviews, because only a history can tell whether the call has one already, and a recording.
    fn flag(
        &mut self,
        tenant: TenantId,
        contact: ContactId,
        served: &HandledBy,
        cause: Cause,
        applies: impl Fn(&Sampling) -> bool,
    ) {
        let Some(agent) = served.agent.clone() else { return };
        let all = self.queue.forms_of(tenant).filter(|(_, rules)| applies(&rules.sampling));
        let covers = |rules: &FormRules| rules.sampling.covers(std::slice::from_ref(&served.queue));
        let all = Vec::from_iter(all.map(|(name, rules)| (name.clone(), covers(rules))));
        // A recording that is kept for no day would expire before the leader has looked. A lone site's catalog takes no facts.
        if self.recordings().contains(&contact)
            && !self.is_alone()
            && let Some((form, _)) = all.iter().find(|(_, covers)| *covers)
        {
            let (review, until) = (
                ReviewId::of(contact, &agent, form, cause).tag,
                UtcMillis(self.utc_at(self.now()).0 + FLAGS_COUNT_MS),
            );
            // Facts go by their ordinal, and this command may have ended the recording.
            let (key, value) = catalog::Fact::Reviewed { review, until }.stored(
                contact,
                self.queue.reserve_ordinals(1),
                self.now(),
            );
            self.history_rows.push(RowChange { key, value: Some(value), was: Was::Present });
        }
        let forms = Vec::from_iter(all.into_iter().map(|(name, _)| name));
        if !forms.is_empty() {
            let mut key = Shelf::Flags.at(self.group, tenant, self.utc_at(self.now()));
            key.extend(contact_bytes(contact).into_iter().chain([cause as u8]));
            self.shelve(key, &Flag { contact, agent, cause, forms });
        }
    }
}
