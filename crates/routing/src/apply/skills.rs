//! Removing a skill: requirements replace it with another skill or drop it, and then it is removed.
//!
//! The work list does this in phases ([`Forgetting`]), so that no entry does too much. Agents get the new
//! skill first and lose the old one last, so the number of qualified agents never falls. From the start,
//! nothing new may name the skill ([`State::check_skill_stays`]).

use std::sync::Arc;

use crate::{
    command::{Rejection, Reply, SkillUsers, check},
    entity::{Agent, Forgetting, Number, Queue, WorkItem},
    ids::{AgentId, ContactId, QueueId, SkillId, TenantId},
    limits::{CLASSES_MAX, CLASSES_PER_QUEUE_MAX},
    name::Name,
    requirement::SharedRequirement,
    state::State,
};

/// How many uses of a skill a rejection lists.
const PLACES_TOLD: usize = 5;

impl State {
    /// Removes a skill. `users` says what happens to its uses.
    pub(super) fn remove_skill(
        &mut self,
        tenant: TenantId,
        name: &Name,
        users: &SkillUsers,
    ) -> Result<Reply, Rejection> {
        let skill = self.known_skill(tenant, name)?;
        let instead = match users {
            SkillUsers::None => {
                if let Some(places) = self.places_of(skill) {
                    return Err(Rejection::SkillMustBeUnused(name.clone(), places));
                }
                None
            }
            SkillUsers::Drop => None,
            SkillUsers::Replace(other) if other == name => {
                return Err(Rejection::SkillMustNotReplaceItself(name.clone()));
            }
            SkillUsers::Replace(other) => Some(self.known_skill(tenant, other)?),
        };
        // Each class that requires the skill may exist twice until all contacts are updated.
        let twice = |classes: usize| (2 * classes).saturating_sub(1);
        check::room("requirement classes", twice(self.index.class_count()), CLASSES_MAX)?;
        for queue in self.queues.iter() {
            let classes = twice(self.index.class_count_of(queue.id));
            check::room("requirement classes of one queue", classes, CLASSES_PER_QUEUE_MAX)?;
        }
        let phase = match instead {
            Some(_) => Forgetting::Learn(AgentId::default()),
            None => Forgetting::Numbers(None),
        };
        self.add_work(WorkItem::Forget { skill, instead, phase });
        self.add_work(WorkItem::Rematch);
        Ok(Reply::Done)
    }

    /// The skill of this name, unless it is being removed.
    fn known_skill(&self, tenant: TenantId, name: &Name) -> Result<SkillId, Rejection> {
        let id = self.index.skill_by_name.get(&(tenant, name.clone())).copied();
        let id = id.ok_or_else(|| Rejection::SkillMustExist(name.clone()))?;
        self.check_skill_stays(id, name)?;
        Ok(id)
    }

    /// Rejects a skill that is being removed.
    pub(super) fn check_skill_stays(&self, id: SkillId, name: &Name) -> Result<(), Rejection> {
        let goes = |item: &WorkItem| matches!(item, WorkItem::Forget { skill, .. } if *skill == id);
        match self.work.iter().any(|work| goes(&work.item)) {
            true => Err(Rejection::SkillMustStay(name.clone())),
            false => Ok(()),
        }
    }

    /// Lists in a few words who has a skill or asks for it; `None` when nobody does.
    fn places_of(&self, skill: SkillId) -> Option<String> {
        let asks = |requirement: &SharedRequirement| requirement.asks_for(&skill);
        let queue_asks = |row: &&Queue| {
            let mut steps = row.rules.steps.iter();
            asks(&row.requirement) || steps.any(|step| asks(&step.requirement))
        };
        let number_asks = |row: &&Number| asks(&row.requirement);
        let has = |row: &&Agent| row.skills.contains_key(&skill);
        let queues = self.queues.iter().filter(queue_asks).map(|row| format!("queue {}", row.name));
        let numbers = self.numbers.iter().filter(number_asks);
        let numbers = numbers.map(|row| format!("number {}", row.number));
        let agents = self.agents.iter().filter(has).map(|row| format!("agent {}", row.name));
        let mut places = queues.chain(numbers).chain(agents);
        let told: Vec<String> = places.by_ref().take(PLACES_TOLD).collect();
        let more = places.count();
        let waiting =
            self.contacts.iter().filter(|row| row.is_waiting() && asks(&row.own_requirement));
        let more = (more > 0).then(|| format!("{more} more"));
        let waiting = match waiting.count() {
            0 => None,
            1 => Some("a waiting contact".to_owned()),
            waiting => Some(format!("{waiting} waiting contacts")),
        };
        let places: Vec<String> = told.into_iter().chain(more).chain(waiting).collect();
        (!places.is_empty()).then(|| places.join(", "))
    }

    /// Up to `budget` steps of a phase; how many were done, and what is left.
    pub(super) fn go_on_forgetting(
        &mut self,
        (skill, instead): (SkillId, Option<SkillId>),
        phase: Forgetting,
        budget: usize,
    ) -> (usize, Option<WorkItem>) {
        let other = |asked: &SharedRequirement| -> SharedRequirement {
            if !asked.asks_for(&skill) {
                return asked.clone();
            }
            asked.without_skill(&skill, instead.as_ref()).into()
        };
        let (done, next) = match phase {
            Forgetting::Learn(from) => {
                let (these, more) = some(self.agents.iter_from(&from), budget, |row| row.id);
                for agent in &these {
                    self.change_skills(*agent, skill, |skills, level| {
                        if let Some(instead) = instead {
                            skills.entry(instead).or_insert(level);
                        }
                    });
                    let learns =
                        self.agents.get(agent).filter(|row| row.skills.contains_key(&skill));
                    // Some requirements exclude agents with this skill.
                    let queues = learns.map(|row| row.queues.clone()).unwrap_or_default();
                    self.check_staff_of(queues.iter().copied());
                }
                (these.len(), more.map_or(Forgetting::Numbers(None), Forgetting::Learn))
            }
            Forgetting::Numbers(from) => {
                let name = |row: &Number| row.number.clone();
                let (these, more) = match &from {
                    None => some(self.numbers.iter(), budget, name),
                    Some(from) => some(self.numbers.iter_from(from), budget, name),
                };
                let asked: Vec<(Name, SharedRequirement)> = these
                    .iter()
                    .filter_map(|number| self.numbers.get(number))
                    .filter(|row| row.requirement.asks_for(&skill))
                    .map(|row| (row.number.clone(), other(&row.requirement)))
                    .collect();
                for (number, requirement) in asked {
                    self.numbers.update(&number, |row| row.requirement = requirement);
                }
                let rest = more.map(|number| Forgetting::Numbers(Some(number)));
                (these.len(), rest.unwrap_or(Forgetting::Queues(QueueId::default())))
            }
            Forgetting::Queues(from) => {
                let (these, more) = some(self.queues.iter_from(&from), budget, |row| row.id);
                let changed: Vec<Queue> = these
                    .iter()
                    .filter_map(|queue| self.queues.get(queue))
                    .map(|row| {
                        let mut row = row.clone();
                        row.requirement = other(&row.requirement);
                        if row.rules.steps.iter().any(|step| step.requirement.asks_for(&skill)) {
                            for step in &mut Arc::make_mut(&mut row.rules).steps {
                                step.requirement = other(&step.requirement);
                            }
                        }
                        row
                    })
                    .collect();
                for queue in changed {
                    if self.queues.get(&queue.id) != Some(&queue) {
                        self.put_queue(queue);
                    }
                }
                let rest = more.map(Forgetting::Queues);
                (these.len(), rest.unwrap_or(Forgetting::Contacts(ContactId::default())))
            }
            Forgetting::Contacts(from) => {
                let (these, more) = some(self.contacts.iter_from(&from), budget, |row| row.id);
                let asks = |id: &&ContactId| {
                    self.contacts.get(id).is_some_and(|row| {
                        let also = row.also.iter().map(|entry| &entry.requirement);
                        let mut asked = also.chain([&row.requirement, &row.own_requirement]);
                        asked.any(|asked| asked.asks_for(&skill))
                    })
                };
                let asking: Vec<ContactId> = these.iter().filter(asks).copied().collect();
                for id in asking {
                    let Some(row) = self.contacts.get(&id) else { continue };
                    let (own, asked) = (other(&row.own_requirement), other(&row.requirement));
                    let mut also = row.also.clone();
                    also.iter_mut().for_each(|entry| entry.requirement = other(&entry.requirement));
                    let queue = row.queue;
                    self.change_waiting(id, queue, |row, _| {
                        row.own_requirement = own;
                        row.requirement = asked;
                        row.also = also;
                    });
                    // Of "a or b" only b may remain, which nobody may have.
                    self.check_staff_of([queue]);
                }
                let rest = more.map(Forgetting::Contacts);
                (these.len(), rest.unwrap_or(Forgetting::Agents(AgentId::default())))
            }
            Forgetting::Agents(from) => {
                let (these, more) = some(self.agents.iter_from(&from), budget, |row| row.id);
                for agent in &these {
                    self.change_skills(*agent, skill, |skills, _| {
                        skills.remove(&skill);
                    });
                }
                let Some(more) = more else {
                    self.drop_skill(skill);
                    return (these.len().max(1), None);
                };
                (these.len(), Forgetting::Agents(more))
            }
        };
        (done.max(1), Some(WorkItem::Forget { skill, instead, phase: next }))
    }

    /// Changes the skills of an agent who has the removed skill at this level.
    fn change_skills(
        &mut self,
        agent: AgentId,
        skill: SkillId,
        change: impl FnOnce(&mut std::collections::BTreeMap<SkillId, u8>, u8),
    ) {
        let level = self.agents.get(&agent).and_then(|row| row.skills.get(&skill)).copied();
        let Some(level) = level else { return };
        self.configure_agent(agent, |row| change(Arc::make_mut(&mut row.skills), level));
    }
}

/// The keys of the first `budget` rows, and of the next one.
fn some<'a, R: 'a, K>(
    rows: impl Iterator<Item = &'a R>,
    budget: usize,
    key: impl Fn(&R) -> K,
) -> (Vec<K>, Option<K>) {
    let mut keys: Vec<K> = rows.take(budget + 1).map(key).collect();
    let more = if keys.len() > budget { keys.pop() } else { None };
    (keys, more)
}
