//! Previews what a change would do to callers by applying it to a copy of the state.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    command::{Command, Event, PlanSpec, Rejection},
    entity::{Contact, Plan, Queue, QueueInterval},
    ids::{GroupId, Ordinal, QueueId, SiteId, TenantId},
    limits::{EXPECTED_FROM_MS, EXPECTED_HANDLE_MS},
    name::Name,
    reach::{Newcomers, Reach, Staff},
    requirement::{BoundRequirement, SharedRequirement},
    rules::Target,
    state::State,
    time::{ClusterTime, Millis},
};

/// What a plan would change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Preview {
    /// Waiting contacts that would prefer another site, counted once.
    pub moved: u32,
    /// The callers of each queue who would be left without an agent.
    pub stranded: BTreeMap<QueueId, Stranded>,
    /// Agents who would serve other queues.
    pub agents: u32,
    /// Each queue at each site where somebody waits or works for it, before or after.
    pub places: BTreeMap<(QueueId, SiteId), Change>,
}

/// Callers of one queue who come to somebody now, and would come to nobody: neither with time nor by a rule that
/// sends them on.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Stranded {
    /// The number of waiting contacts.
    pub waiting: u32,
    /// Called numbers whose callers nobody at work could serve, or nobody at all.
    pub numbers: Vec<Name>,
}

/// What a change would do to callers who come to somebody now.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Consequences {
    /// The callers of each queue who would be left without an agent.
    pub stranded: BTreeMap<QueueId, Stranded>,
    /// Queues, and those that they would send callers to though nobody serves them.
    pub dead_ends: Vec<(QueueId, QueueId)>,
}

/// One queue at one site, before and after.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Change {
    pub before: Place,
    pub after: Place,
}

/// One queue at one site.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Place {
    /// Waiting contacts that prefer the site.
    pub waiting: u32,
    /// Agents of the site at work who may take contacts that come to the queue.
    pub agents: u32,
    /// How long a contact would wait there that came now; `None` when nobody works there.
    pub expected_wait: Option<Millis>,
}

impl State {
    /// What a plan would do to this state, all its steps at once.
    ///
    /// # Errors
    /// The rejection that the plan would get.
    pub fn preview(
        &self,
        group: GroupId,
        tenant: TenantId,
        plan: &PlanSpec,
    ) -> Result<Preview, Rejection> {
        let plan = Box::new(PlanSpec { steps: 1, ..plan.clone() });
        let agents = u32::try_from(plan.agents.len()).unwrap_or(u32::MAX);
        let command = Command::ApplyPlan { tenant, plan };
        Ok(Preview { agents, ..self.tried(self.clone(), group, &command)? })
    }

    /// What undoing a plan would do to this state, all its steps at once.
    ///
    /// # Errors
    /// The rejection that it would get.
    pub fn preview_undo(
        &self,
        group: GroupId,
        tenant: TenantId,
        plan: Ordinal,
    ) -> Result<Preview, Rejection> {
        let mut copy = self.clone();
        copy.plans.update(&plan, |row| row.every = Millis(0));
        let agents = self.plans.get(&plan).map_or(0, Plan::agents_moved);
        let agents = u32::try_from(agents).unwrap_or(u32::MAX);
        Ok(Preview { agents, ..self.tried(copy, group, &Command::UndoPlan { tenant, plan })? })
    }

    /// Whom another command would leave with nobody.
    ///
    /// # Errors
    /// The rejection that it would get.
    pub fn foresee(&self, group: GroupId, command: &Command) -> Result<Consequences, Rejection> {
        let mut copy = self.clone();
        self.try_on(&mut copy, group, command)?;
        Ok(self.consequences(&copy))
    }

    /// Finds the callers who can reach an agent in this state, but not in `after`.
    #[must_use]
    pub fn consequences(&self, after: &Self) -> Consequences {
        let before = self.dead_ends();
        let dead_ends = after.dead_ends().into_iter().filter(|end| !before.contains(end));
        Consequences { stranded: self.stranded_by(after), dead_ends: dead_ends.collect() }
    }

    /// Rules that send callers to a queue that nobody serves, at work or not.
    fn dead_ends(&self) -> BTreeSet<(QueueId, QueueId)> {
        let mut reach = Reach::of(self, Staff::Everybody);
        let anybody = SharedRequirement::from(BoundRequirement::anybody());
        let mut found = BTreeSet::new();
        for queue in self.queues.iter() {
            for rule in &queue.rules.overflow {
                if let Target::Queue(to) = rule.to
                    && !reach.is_anybody(to, &anybody)
                {
                    found.insert((queue.id, to));
                }
            }
        }
        found
    }

    /// Carries a command out on a copy of this state, with everything that follows at once.
    fn tried(
        &self,
        mut copy: Self,
        group: GroupId,
        command: &Command,
    ) -> Result<Preview, Rejection> {
        let events = self.try_on(&mut copy, group, command)?;
        let mut moved: Vec<_> = events
            .iter()
            .filter_map(|event| match event {
                Event::ContactMoved { contact, .. } => Some(*contact),
                _ => None,
            })
            .collect();
        moved.sort_unstable();
        moved.dedup();
        let mut places: BTreeMap<(QueueId, SiteId), Change> = BTreeMap::new();
        for (key, place) in self.places() {
            places.entry(key).or_default().before = place;
        }
        for (key, place) in copy.places() {
            places.entry(key).or_default().after = place;
        }
        Ok(Preview {
            moved: u32::try_from(moved.len()).unwrap_or(u32::MAX),
            stranded: self.stranded_by(&copy),
            agents: 0,
            places,
        })
    }

    fn try_on(
        &self,
        copy: &mut Self,
        group: GroupId,
        command: &Command,
    ) -> Result<Vec<Event>, Rejection> {
        let mut events = Vec::new();
        let mut next = Some(command);
        while let Some(command) = next {
            copy.begin_entry(copy.now());
            copy.begin_command();
            copy.apply(group, command, &mut events)?;
            copy.commit();
            let now = copy.now();
            let steps = copy.plans.iter().any(|plan| plan.next_at.is_some_and(|at| at <= now));
            next = match (copy.has_work(), steps) {
                (true, _) => Some(&Command::ContinueWork),
                (false, true) => Some(&Command::ExpireDue),
                (false, false) => None,
            };
        }
        Ok(events)
    }

    /// Callers who come to somebody here, and to nobody in another state.
    fn stranded_by(&self, after: &Self) -> BTreeMap<QueueId, Stranded> {
        let mut found: BTreeMap<QueueId, Stranded> = BTreeMap::new();
        for staff in [Staff::AtWork, Staff::Everybody] {
            let (mut now, mut then) = (Reach::of(self, staff), Reach::of(after, staff));
            let waits = |contact: &&Contact| {
                staff == Staff::AtWork && contact.is_waiting() && contact.tenant != TenantId::TESTS
            };
            for contact in self.contacts.iter().filter(waits) {
                // As it is then: it may wait in another queue. One that was sent away is served by nobody.
                let moved = after.contacts.get(&contact.id);
                let served =
                    moved.is_some_and(|row| then.is_anybody(row.queue, &row.own_requirement));
                if now.is_anybody(contact.queue, &contact.own_requirement) && !served {
                    found.entry(contact.queue).or_default().waiting += 1;
                }
            }
            for number in self.numbers.iter().filter(|row| row.tenant != TenantId::TESTS) {
                // As it is then: it may lead to another queue, or ask for more.
                let changed = after.numbers.get(&number.number).unwrap_or(number);
                if now.is_anybody_for_newcomers(number.queue, &number.requirement)
                    && !then.is_anybody_for_newcomers(changed.queue, &changed.requirement)
                {
                    found.entry(changed.queue).or_default().numbers.push(number.number.clone());
                }
            }
        }
        for queue in found.values_mut() {
            queue.numbers.sort_unstable();
            queue.numbers.dedup();
        }
        found
    }

    fn places(&self) -> BTreeMap<(QueueId, SiteId), Place> {
        let mut places: BTreeMap<(QueueId, SiteId), Place> = BTreeMap::new();
        for contact in
            self.contacts.iter().filter(|row| row.is_waiting() && row.tenant != TenantId::TESTS)
        {
            places.entry((contact.queue, contact.serving)).or_default().waiting += 1;
        }
        let newcomers = Newcomers::of(self);
        for agent in
            self.agents.iter().filter(|row| row.is_at_work() && row.tenant != TenantId::TESTS)
        {
            let helps = |queue: &&QueueId| newcomers.may_come_to(self, agent, **queue);
            for queue in agent.queues.iter().filter(helps) {
                places.entry((*queue, agent.site)).or_default().agents += 1;
            }
        }
        for ((queue, _), place) in &mut places {
            let handle = self.handle_time(*queue);
            place.expected_wait = expected_wait(place.waiting, place.agents, handle);
        }
        places
    }

    /// Mean time that an agent takes for a contact of a queue, by what was counted in the last hour; before
    /// anything was, three minutes.
    #[must_use]
    pub fn handle_time(&self, queue: QueueId) -> Millis {
        self.counted_lately(queue).handle_time().unwrap_or(Millis(EXPECTED_HANDLE_MS))
    }

    /// What was counted of a queue in the last hour.
    pub fn counted_lately(&self, queue: QueueId) -> QueueInterval {
        let mut sum = QueueInterval::default();
        let mut from = ClusterTime(self.interval().0.saturating_sub(EXPECTED_FROM_MS));
        if let Some(before) = self.apart.counted_before.get(&queue).filter(|row| row.start >= from)
        {
            sum.add(before);
        }
        // Intervals begin together, but not always a quarter of an hour after the last: clocks are corrected.
        while let Some(next) = self.queue_intervals.iter_from(&(from, QueueId(0))).next() {
            if let Some(row) = self.queue_intervals.get(&(next.start, queue)) {
                sum.add(row);
            }
            from = ClusterTime(next.start.0 + 1);
        }
        sum
    }

    /// How long a contact that came now would wait in a queue; `None` when nobody who serves it is at work.
    ///
    /// The queue-length estimator, (waiting + 1) / (agents x rate): W. Whitt, "Predicting queueing delays",
    /// Management Science 45 (1999). Whoever is ready is not looked for: with a ready agent nobody waits.
    #[must_use]
    pub fn expected_wait(&self, queue: &Queue) -> Option<Millis> {
        let agents = self.index.staff_of(queue.id);
        expected_wait(self.queue_len(queue.id), agents, self.handle_time(queue.id))
    }
}

fn expected_wait(waiting: u32, agents: u32, handle: Millis) -> Option<Millis> {
    let work = (u64::from(waiting) + 1).saturating_mul(handle.0);
    work.checked_div(u64::from(agents)).map(Millis)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        command::{
            AgentSpec, Enqueue, MembershipSpec, NumberRules, NumberSpec, QueueSpec, Readiness,
        },
        entity::DeviceState,
        name::CallerNumber,
        requirement::NamedRequirement,
        rules::{NamedQueueRules, Overflow, Target, Trigger},
    };

    const GROUP: GroupId = GroupId(0);
    const TENANT: TenantId = TenantId::DEFAULT;

    fn name(text: &str) -> Name {
        text.parse().expect("a name")
    }

    fn carry_out(state: &mut State, commands: impl IntoIterator<Item = Command>) {
        for command in commands {
            state.begin_entry(state.now());
            state.begin_command();
            state.apply(GROUP, &command, &mut Vec::new()).expect("it is taken");
            state.commit();
        }
    }

    /// One caller waits in sales, which only amy serves; bob serves support. Callers of sales go on as it says.
    fn center(overflow: Vec<Overflow<Name>>, staff: &[&str]) -> State {
        let mut state = State::default();
        let agent = |agent: &str, site: &str, queue: &str| AgentSpec {
            name: name(agent),
            site: name(site),
            skills: BTreeMap::new(),
            queues: [name(queue)].into(),
        };
        let queue = |queue: &str, overflow| Command::ConfigureQueue {
            tenant: TENANT,
            queue: QueueSpec::named(name(queue)),
            rules: Box::new(NamedQueueRules { overflow, ..NamedQueueRules::default() }),
        };
        let number = NumberSpec {
            number: name("8000"),
            queue: name("sales"),
            requirement: NamedRequirement::anybody(),
            priority: 0,
        };
        carry_out(
            &mut state,
            [
                Command::PutSite { name: name("lon"), region: name("eu") },
                Command::PutSite { name: name("fra"), region: name("eu") },
                queue("support", Vec::new()),
                queue("sales", overflow),
                Command::ConfigureNumber { tenant: TENANT, number, rules: NumberRules::default() },
                Command::PutAgent { tenant: TENANT, agent: agent("amy", "lon", "sales") },
                Command::PutAgent { tenant: TENANT, agent: agent("bob", "fra", "support") },
            ],
        );
        let as_state = Readiness::NotReady(None);
        let log_in = |who: &&str| Command::LogIn {
            tenant: TENANT,
            agent: name(who),
            as_state: as_state.clone(),
        };
        carry_out(&mut state, staff.iter().map(log_in));
        for who in staff {
            let agent = state.agent_named(TENANT, &name(who)).expect("staff are agents").id;
            state.set_device(agent, DeviceState::Registered, &mut Vec::new());
        }
        state.commit();
        let call = Enqueue {
            called: name("8000"),
            caller: CallerNumber::default(),
            ingress: name("lon"),
            waited: Millis(0),
        };
        carry_out(&mut state, [Command::Enqueue(call)]);
        state
    }

    fn plan(weights: &[(&str, u16)], agents: &[(&str, &str, &str)]) -> PlanSpec {
        let queue = |text: &str| text.split_whitespace().map(name).collect();
        let change = |(agent, join, leave): &(&str, &str, &str)| {
            (name(agent), MembershipSpec { join: queue(join), leave: queue(leave) })
        };
        PlanSpec {
            weights: weights.iter().map(|(site, weight)| (name(site), *weight)).collect(),
            agents: agents.iter().map(change).collect(),
            steps: 3,
            every: Millis(1_000),
        }
    }

    /// Who waits and the numbers that would be left, of sales.
    fn stranded(preview: &Preview) -> (u32, usize) {
        let queues = preview.stranded.values();
        queues.fold((0, 0), |(waiting, numbers), queue| {
            (waiting + queue.waiting, numbers + queue.numbers.len())
        })
    }

    // Goal: a plan that takes a queue's last agent away, or their site, is seen to leave callers with nobody,
    // also when nobody is at work; not when another one comes, or when callers go on to somebody with time.
    #[test]
    fn who_is_left_with_nobody_is_found() {
        let rule = |when, to| vec![Overflow { when, to }];
        let on = Target::Queue(name("support"));
        let both: &[&str] = &["amy", "bob"];
        let leave = plan(&[], &[("amy", "", "sales")]);
        for (overflow, staff, plan, expected) in [
            (vec![], both, leave.clone(), (1, 1)),
            (vec![], both, plan(&[], &[("amy", "", "sales"), ("bob", "sales", "")]), (0, 0)),
            (vec![], both, plan(&[("lon", 0)], &[]), (1, 1)),
            (vec![], both, plan(&[("fra", 0)], &[]), (0, 0)),
            (vec![], &[], leave.clone(), (0, 1)),
            (vec![], &["amy"], plan(&[], &[("amy", "", "sales"), ("bob", "sales", "")]), (1, 1)),
            (rule(Trigger::Waited(Millis(60_000)), on.clone()), both, leave.clone(), (0, 0)),
            (rule(Trigger::Unstaffed, on.clone()), both, leave.clone(), (0, 0)),
            (rule(Trigger::Unstaffed, on), &["amy"], leave.clone(), (1, 1)),
            (rule(Trigger::Unstaffed, Target::Away), both, leave, (1, 1)),
        ] {
            let state = center(overflow.clone(), staff);
            let preview = state.preview(GROUP, TENANT, &plan).expect("a preview");
            assert_eq!(stranded(&preview), expected, "{overflow:?} {staff:?} {plan:?}");
        }
    }

    // Goal: a plan of several steps, with a pause between them, is tried back to its first one.
    #[test]
    fn undoing_is_tried_to_its_end() {
        let mut state = center(Vec::new(), &["amy", "bob"]);
        let plan = Box::new(plan(&[("lon", 40)], &[("bob", "sales", "")]));
        carry_out(&mut state, [Command::ApplyPlan { tenant: TENANT, plan }]);
        for _ in 0..2 {
            state.begin_entry(state.now() + Millis(1_000));
            state.begin_command();
            state.apply(GROUP, &Command::ExpireDue, &mut Vec::new()).expect("it is taken");
            state.commit();
        }
        let done = state.plans().iter().next().expect("a plan");
        assert_eq!((done.taken, done.is_running()), (3, false));
        let preview = state.preview_undo(GROUP, TENANT, done.id).expect("a preview");
        assert_eq!(preview.agents, 1);
        let sales = state.queue_named(TENANT, &name("sales")).expect("a queue").id;
        let staff = |pick: fn(&Change) -> u32| {
            let rows = preview.places.iter().filter(|((queue, _), _)| *queue == sales);
            rows.map(|(_, change)| pick(change)).sum::<u32>()
        };
        assert_eq!((staff(|row| row.before.agents), staff(|row| row.after.agents)), (2, 1));
    }

    // Goal: undoing a plan is looked at in the same way, all its steps at once, and changes nothing.
    #[test]
    fn undoing_may_leave_somebody_with_nobody() {
        let mut state = center(Vec::new(), &["amy", "bob"]);
        let helps = plan(&[], &[("bob", "sales", "")]);
        let helps = PlanSpec { steps: 1, ..helps };
        carry_out(&mut state, [Command::ApplyPlan { tenant: TENANT, plan: Box::new(helps) }]);
        let id = state.plans().iter().next().expect("a plan").id;
        let preview = state.preview_undo(GROUP, TENANT, id).expect("a preview");
        assert_eq!(stranded(&preview), (0, 0));
        let mut amy = AgentSpec {
            name: name("amy"),
            site: name("lon"),
            skills: BTreeMap::new(),
            queues: [name("support")].into(),
        };
        carry_out(&mut state, [Command::PutAgent { tenant: TENANT, agent: amy.clone() }]);
        let preview = state.preview_undo(GROUP, TENANT, id).expect("a preview");
        assert_eq!((stranded(&preview), preview.agents), ((1, 1), 1));
        assert_eq!(state.plans().iter().next().map(|plan| plan.taken), Some(1));
        amy.queues.insert(name("sales"));
        carry_out(&mut state, [Command::PutAgent { tenant: TENANT, agent: amy }]);
        assert!(state.preview_undo(GROUP, TENANT, Ordinal(999)).is_err());
    }
}
