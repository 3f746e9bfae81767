//! The log's side of the state: entries and commands begin and end, rows are written and loaded, and the indexes
//! follow from them.

use std::collections::BTreeSet;

use super::{
    State,
    common::{Common, READ_TOGETHER},
};
use crate::{
    digest::Digest,
    entity::Counters,
    ids::{ContactId, GroupId, Ordinal, SiteId},
    index::{Index, indexed::IndexedContact},
    limits::APPLY_WORK_MAX,
    table::{Pass, RowChange, RowError, TableTag},
    time::ClusterTime,
};

impl State {
    /// Begins an entry: its time, clamped (R8), and its share of bulk work, `APPLY_WORK_MAX` steps.
    pub fn begin_entry(&mut self, stamp: ClusterTime) {
        self.counters.now = self.counters.now.clamp(stamp);
        self.steps_left = APPLY_WORK_MAX;
    }

    /// The time that the rows have. An entry of repeated commands moves [`Self::now`] on without them, so between two entries
    /// only this one is the same at a node that has restarted.
    #[must_use]
    pub const fn time_of_last_command(&self) -> ClusterTime {
        self.committed.now
    }

    /// Takes one step of the running entry's bulk work; false when none is left and the caller must
    /// leave the rest to the next entry.
    #[must_use]
    pub fn take_step(&mut self) -> bool {
        let may = self.steps_left > 0;
        self.steps_left = self.steps_left.saturating_sub(1);
        may
    }

    pub(crate) fn steps_left(&self) -> usize {
        self.steps_left
    }

    pub(crate) fn take_steps(&mut self, steps: usize) {
        self.steps_left = self.steps_left.saturating_sub(steps);
    }

    /// Begins a command: one ordinal each.
    pub fn begin_command(&mut self) {
        self.counters.ordinal = self.counters.ordinal.next();
    }

    /// Takes `count` further ordinals out of the counter and returns the first: ids that are given
    /// out within the running command, or reserved for later.
    pub fn reserve_ordinals(&mut self, count: u32) -> Ordinal {
        let first = self.counters.ordinal.next();
        self.counters.ordinal = Ordinal(self.counters.ordinal.0 + u64::from(count));
        first
    }

    /// Forgets what people's clocks say: the next look at one sets it at once, instead of step by step.
    pub fn forget_wall(&mut self) {
        self.counters.wall = None;
    }

    /// Contacts that the running entry has touched so far.
    pub fn touched_contacts(&self) -> impl Iterator<Item = ContactId> {
        self.contacts.touched().copied()
    }

    /// Ends a command: what it did is part of the entry.
    pub fn commit(&mut self) {
        self.committed.clone_from(&self.counters);
        self.commit_tables();
    }

    /// Undoes the running command, which panicked, and rebuilds the indexes from the rows. The
    /// ordinal stays used; the clock stays.
    pub fn undo(&mut self) {
        let (now, ordinal) = (self.counters.now, self.counters.ordinal);
        self.undo_tables();
        self.take_withheld();
        self.counters = Counters { now, ordinal, ..self.committed.clone() };
        self.rebuild();
    }

    /// Ends an entry: what changed in the rows, and the digest.
    pub fn take_changes(
        &mut self,
        group: GroupId,
        machine_version: u16,
        digest: &mut Digest,
        changes: &mut Vec<RowChange>,
    ) {
        if self.counters_row.get(&()) != Some(&self.committed) {
            self.counters_row.insert(self.committed.clone());
            self.counters_row.commit();
        }
        self.take_table_changes(group, machine_version, digest, changes);
    }

    /// Goes on with a conversion of stored rows, behind the entry's own changes.
    pub fn convert(
        &mut self,
        group: GroupId,
        pass: &mut Pass,
        digest: &mut Digest,
        changes: &mut Vec<RowChange>,
    ) {
        self.convert_tables(group, pass, digest, changes);
    }

    /// Takes a stored row in; `None` when it belongs to no table of the queue.
    ///
    /// # Errors
    /// [`RowError`] when it belongs to one and cannot be read.
    pub fn load_row(
        &mut self,
        tag: u8,
        key: &[u8],
        value: &[u8],
        digest: &mut Digest,
    ) -> Option<Result<(), RowError>> {
        const QUEUE: u8 = TableTag::Queue as u8;
        const NUMBER: u8 = TableTag::Number as u8;
        const CONTACT: u8 = TableTag::Contact as u8;
        // The rows of these three tables share their requirements and names in memory.
        let common = &mut self.common;
        Some(match tag {
            QUEUE => self.queues.load_with(key, value, digest, |row| common.queue(row)),
            NUMBER => self.numbers.load_with(key, value, digest, |row| common.number(row)),
            CONTACT if value.first() == Some(&READ_TOGETHER) => {
                self.contacts.load_by(key, value, digest, |row| common.read_contact(row))
            }
            CONTACT => self.contacts.load_with(key, value, digest, |row| common.contact(row)),
            _ => return self.load_into_table(tag, key, value, digest),
        })
    }

    /// Ends loading: counters and indexes follow from the rows.
    pub fn finish_load(&mut self) {
        self.common = Common::default();
        self.forget_journals();
        self.counters = self.counters_row.get(&()).cloned().unwrap_or_default();
        self.committed.clone_from(&self.counters);
        self.rebuild();
    }

    /// Every row as it is stored.
    pub fn stored_rows(&self, group: GroupId) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> {
        self.rows_of_tables(group)
    }

    /// Indexes built from the rows alone.
    pub(crate) fn rebuild(&mut self) {
        let mut index = Index::default();
        for site in self.sites.iter() {
            index.site_by_name.insert(site.name.clone(), site.id);
        }
        for skill in self.skills.iter() {
            index.skill_by_name.insert((skill.tenant, skill.name.clone()), skill.id);
        }
        let agent = |id| self.agents.get(&id);
        for queue in self.queues.iter() {
            index.name_agents(queue.named_agents(), 1);
            index.add_queue(queue, agent);
        }
        for agent in self.agents.iter() {
            index.use_of(agent.tenant).agents += 1;
            index.add_agent(agent);
        }
        let mut deadlines: Vec<_> = index.deadlines.into_iter().collect();
        index.deadlines = BTreeSet::new();
        for contact in self.contacts.iter() {
            let indexed = IndexedContact::of(contact);
            deadlines.extend(indexed.deadlines());
            index.add_contact_without_deadlines(&indexed);
            index.callbacks.extend(contact.callback_key().map(|key| (key, contact.id)));
        }
        // A million are sorted in less time than it takes to find the place of each.
        index.deadlines = deadlines.into_iter().collect();
        index.deadlines.extend(self.offers.iter().map(Index::offer_deadline));
        index.deadlines.extend(self.reservations.iter().map(Index::reservation_deadline));
        index.deadlines.extend(self.last_agents.iter().map(Index::last_agent_deadline));
        index.deadlines.extend(self.plans.iter().filter_map(Index::plan_deadline));
        for calendar in self.calendars.iter() {
            index.calendar_by_name.insert((calendar.tenant, calendar.name.clone()), calendar.id);
            index.deadlines.extend(Index::calendar_deadline(calendar, self.counters.wall));
        }
        for tenant in self.tenants.iter() {
            index.tenant_by_name.insert(tenant.name.clone(), tenant.id);
        }
        for number in self.numbers.iter() {
            index.name_agents(number.named_agents(), 1);
            index.inflow.count_number(number, 1);
            index.use_of(number.tenant).numbers += 1;
        }
        for phone in self.phones.iter() {
            index.phone_by_name.insert((phone.tenant, phone.name.clone()), phone.id);
        }
        self.extras.iter().for_each(|row| index.extras.add(row));
        self.index = index;
        // A rank follows from the names of agents, so it needs their index.
        for number in self.numbers.iter() {
            let rank = self.rank_of(number);
            self.index.numbers.add(number, rank);
        }
        let sites: Vec<SiteId> = self.sites.iter().map(|site| site.id).collect();
        sites.into_iter().for_each(|site| self.follow_site(site));
    }
}
