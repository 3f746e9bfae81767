//! The model of removing a skill, in one step.

use super::Judge;
use tandem_routing::{
    command::SkillUsers,
    ids::{SkillId, TenantId},
    name::Name,
    requirement::{BoundRequirement, Requirement, SharedRequirement},
};

impl Judge {
    pub(super) fn remove_skill(&mut self, tenant: TenantId, name: &Name, users: &SkillUsers) {
        let Some(gone) = self.skills.remove(&(tenant, name.clone())) else { return };
        let instead = match users {
            SkillUsers::Replace(other) => self.skills.get(&(tenant, other.clone())).copied(),
            SkillUsers::None | SkillUsers::Drop => None,
        };
        for agent in self.agents.values_mut() {
            let mut skills = (*agent.skills).clone();
            let Some(level) = skills.remove(&gone) else { continue };
            if let Some(instead) = instead {
                skills.entry(instead).or_insert(level);
                self.vacated.extend(agent.queues.iter().copied());
            }
            agent.skills = skills.into();
        }
        let change = |asked: &mut SharedRequirement| *asked = exchange(asked, gone, instead).into();
        for queue in self.queues.values_mut() {
            change(&mut queue.requirement);
            let mut rules = (*queue.rules).clone();
            rules.steps.iter_mut().for_each(|step| change(&mut step.requirement));
            queue.rules = rules.into();
        }
        let contacts: Vec<_> =
            self.contacts.values().filter(|c| names(c, gone)).map(|c| c.id).collect();
        for id in contacts {
            self.change(id, |contact, _| {
                change(&mut contact.requirement);
                change(&mut contact.own_requirement);
                contact.also.iter_mut().for_each(|entry| change(&mut entry.requirement));
            });
            self.vacated.push(self.contacts[&id].queue);
        }
    }
}

fn names(contact: &tandem_routing::entity::Contact, skill: SkillId) -> bool {
    let also = contact.also.iter().map(|entry| &entry.requirement);
    let word = format!("{skill}");
    let said = |asked: &SharedRequirement| {
        let text = asked.to_string();
        text.split(|c: char| !c.is_alphanumeric() && c != '_').any(|other| other == word)
    };
    also.chain([&contact.requirement, &contact.own_requirement]).any(said)
}

/// What is left of a requirement: a term becomes none or one, and a group of nothing is nothing.
fn exchange(asked: &BoundRequirement, gone: SkillId, instead: Option<SkillId>) -> BoundRequirement {
    fn walk(
        term: &BoundRequirement,
        gone: SkillId,
        instead: Option<SkillId>,
    ) -> Vec<BoundRequirement> {
        use Requirement::{All, Any, Not, Skill};
        let each = |terms: &[BoundRequirement]| -> Vec<BoundRequirement> {
            terms.iter().flat_map(|term| walk(term, gone, instead)).collect()
        };
        match term {
            Skill { skill, level_min } if *skill == gone => {
                let level_min = *level_min;
                instead.into_iter().map(|skill| Skill { skill, level_min }).collect()
            }
            All(terms) | Any(terms) if terms.is_empty() => vec![term.clone()],
            All(terms) | Any(terms) if each(terms).is_empty() => Vec::new(),
            All(terms) => vec![All(each(terms))],
            Any(terms) => vec![Any(each(terms))],
            Not(term) => walk(term, gone, instead).into_iter().map(|t| Not(Box::new(t))).collect(),
            other => vec![other.clone()],
        }
    }
    let left = walk(asked, gone, instead);
    left.first().cloned().unwrap_or_else(BoundRequirement::anybody).canonical()
}
