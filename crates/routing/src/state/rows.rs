//! Rows of a state at one moment, to try a change on. Decisions wait while they are copied, so only what a trial needs is,
//! and what follows from it is made afterwards.

use std::sync::Arc;

use super::{State, common::Common};
use crate::{
    entity::{Calendar, WallAnchor},
    ids::{QueueId, TenantId},
    index::Index,
    limits::EXPECTED_FROM_MS,
    name::{CallerNumber, Name},
    rules::Trigger,
    table::{Row, Table},
    time::{ClusterTime, UtcMillis},
};

/// Who is here and how they stand, without indexes.
#[derive(Debug, Clone)]
pub struct Rows(State);

impl State {
    /// Copies what decides about those who are here. Lists of callers, who served whom, and figures that no expected wait
    /// is made of are left out: there may be a million of them.
    #[must_use]
    pub fn rows(&self) -> Rows {
        let from = ClusterTime(self.interval().0.saturating_sub(EXPECTED_FROM_MS));
        Rows(Self {
            counters: self.counters.clone(),
            committed: self.committed.clone(),
            counters_row: self.counters_row.clone(),
            sites: self.sites.clone(),
            skills: self.skills.clone(),
            queues: self.queues.clone(),
            numbers: self.numbers.clone(),
            agents: self.agents.clone(),
            contacts: self.contacts.clone(),
            offers: self.offers.clone(),
            reservations: self.reservations.clone(),
            last_agents: Table::default(),
            queue_intervals: self.queue_intervals.since(&(from, QueueId(0))),
            site_intervals: Table::default(),
            agent_intervals: Table::default(),
            break_intervals: Table::default(),
            calendars: self.calendars.clone(),
            tenants: self.tenants.clone(),
            listed: Table::default(),
            extras: self.extras.clone(),
            phones: self.phones.clone(),
            plans: self.plans.clone(),
            colleagues: self.colleagues.clone(),
            guests: self.guests.clone(),
            work: self.work.clone(),
            index: Index::default(),
            apart: <_>::default(),
            common: Common::default(),
            steps_left: self.steps_left,
            rules: self.rules,
            former_clocks: self.former_clocks.clone(),
            open_quarter: self.open_quarter,
        })
    }

    /// The same, with enough of a tenant's lists to tell which exist, and in which this caller is.
    #[must_use]
    pub fn rows_with_lists(&self, tenant: TenantId, caller: &CallerNumber) -> Rows {
        let mut keys = Vec::new();
        let mut from = (tenant, Name::before_all(), CallerNumber::default());
        loop {
            let Some(first) =
                self.listed.iter_from(&from).next().filter(|row| row.tenant == tenant)
            else {
                break;
            };
            keys.push(first.key());
            keys.extend(self.entry_of(tenant, &first.list, caller).map(Row::key));
            from.1 = first.list.just_behind();
        }
        let mut rows = self.rows();
        rows.0.listed = self.listed.only(keys);
        rows
    }
}

impl Rows {
    /// A state that decides as the one did that they were copied from.
    #[must_use]
    pub fn into_state(mut self) -> State {
        self.0.rebuild();
        self.0
    }

    /// The same configuration without callers and agents, for a test call. `is_open` fixes each calendar as open or
    /// closed. Only the overflow rules for closed queues stay, so every queue counts as staffed and not full.
    #[must_use]
    pub fn into_idle_state(self, is_open: impl Fn(&Calendar) -> bool) -> State {
        let mut state = State {
            agents: Table::default(),
            contacts: Table::default(),
            offers: Table::default(),
            reservations: Table::default(),
            colleagues: Table::default(),
            plans: Table::default(),
            work: Table::default(),
            ..self.0
        };
        state.counters.wall = Some(WallAnchor { at: state.now(), utc: UtcMillis(0) });
        for row in state.calendars.clone().iter() {
            // A calendar without hours is closed before `until`, and open from then on.
            let until = UtcMillis(if is_open(row) { 0 } else { u64::MAX });
            state.calendars.insert(Calendar {
                open: Vec::new(),
                until,
                closes: None,
                ..row.clone()
            });
        }
        for id in state.queues.iter().map(Row::key).collect::<Vec<_>>() {
            state.queues.update(&id, |row| {
                Arc::make_mut(&mut row.rules).overflow.retain(|rule| rule.when == Trigger::Closed);
            });
        }
        state.commit();
        state.rebuild();
        state
    }
}

#[cfg(test)]
mod tests {
    use crate::{
        command::{Command, Event},
        entity::EndReason,
        ids::GroupId,
        state::State,
        test_center::Center,
        time::Millis,
    };

    // Goal: a copy decides as its original would: who is offered next, what is due, and what that leads to.
    #[test]
    fn a_copy_decides_as_its_original() {
        let mut center = Center::small();
        center.run("ready amy; ready bob; ready cy; call a; call b; call c; call d 101; call e; accept a; wait 400");
        let ends = |state: &State| {
            let talking = state.contacts().iter().find(|contact| !contact.is_waiting());
            Command::End { contact: talking.unwrap().id, reason: EndReason::AgentHungUp }
        };
        let goes_on = |mut state: State| {
            let mut events: Vec<Event> = Vec::new();
            for (later, command) in
                [(0, ends(&state)), (2_000, Command::ExpireDue), (60_000, Command::ExpireDue)]
            {
                state.begin_entry(state.now() + Millis(later));
                state.begin_command();
                state.apply(GroupId(0), &command, &mut events).unwrap();
                state.commit();
            }
            assert!(crate::invariants::check(&state).is_empty());
            events
        };
        let expected = goes_on(center.state.clone());
        assert!(expected.len() > 3, "{expected:?}");
        assert_eq!(goes_on(center.state.rows().into_state()), expected);
    }
}
