//! Requirements prepared for testing 64 agents at once.

use std::collections::{BTreeMap, BTreeSet};

use super::planes::{Column, Planes};
use crate::{
    ids::{AgentId, QueueId, SiteId, SkillId},
    name::Name,
    requirement::BoundRequirement,
};

/// The level of a regular member in a queue's column. Each reserve level is one lower.
pub(crate) const MEMBER: u8 = 15;

/// Something that an agent has at a level.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Attribute {
    /// They serve this queue, at [`MEMBER`] less their reserve level.
    Queue(QueueId),
    Skill(SkillId),
    /// They have an attribute with this value.
    Pair(Name, Name),
    /// They work at this site.
    Site(SiteId),
}

/// Maps attributes to columns. A column is assigned on first use and never freed.
#[derive(Debug, Clone, Default)]
pub(crate) struct Columns {
    of: BTreeMap<Attribute, Column>,
    /// How many of them are rare.
    rare: u32,
}

impl Columns {
    pub(crate) fn of(&mut self, attribute: Attribute) -> Column {
        if let Some(column) = self.of.get(&attribute) {
            return *column;
        }
        let all = u32::try_from(self.of.len()).unwrap_or(u32::MAX);
        let column = match attribute {
            // Every agent may have a value of their own.
            Attribute::Pair(..) => {
                self.rare += 1;
                Column::Rare(self.rare)
            }
            _ => Column::Common(all - self.rare),
        };
        self.of.insert(attribute, column);
        column
    }

    /// The column of an attribute, if it has been used.
    pub(crate) fn find(&self, attribute: Attribute) -> Option<Column> {
        self.of.get(&attribute).copied()
    }

    /// The attribute of a column. Scans all columns.
    pub(crate) fn what(&self, column: Column) -> Option<Attribute> {
        self.of.iter().find(|(_, other)| **other == column).map(|(attribute, _)| attribute.clone())
    }
}

/// Tests that an agent serves a queue and meets a requirement.
#[derive(Debug, Clone)]
pub(crate) struct Filter {
    queue: Column,
    member_min: u8,
    test: Test,
    /// The columns of the required skills, from which the fit is computed.
    pub(crate) asked: Vec<Column>,
}

#[derive(Debug, Clone)]
enum Test {
    Level(Column, u8),
    All(Vec<Test>),
    Any(Vec<Test>),
    Not(Box<Test>),
    Agent(AgentId),
}

/// 64 slots of agents.
#[derive(Clone, Copy)]
pub(crate) struct Slots<'a, F> {
    pub(crate) planes: &'a Planes,
    /// Returns the slots of an agent.
    pub(crate) find: F,
}

impl Filter {
    /// The filter for a queue's contacts with this requirement, up to this reserve level.
    pub(crate) fn new(
        queue: QueueId,
        reserve: u8,
        requirement: &BoundRequirement,
        columns: &mut Columns,
    ) -> Self {
        let mut asked = BTreeSet::new();
        crate::strategy::collect(requirement, &mut asked);
        Self {
            queue: columns.of(Attribute::Queue(queue)),
            member_min: MEMBER.saturating_sub(reserve).max(1),
            test: Test::new(requirement, columns),
            asked: asked.into_iter().map(|skill| columns.of(Attribute::Skill(skill))).collect(),
        }
    }

    /// The slots that pass. An empty slot never passes.
    pub(crate) fn pass<F: Fn(AgentId) -> u64 + Copy>(&self, slots: Slots<'_, F>) -> u64 {
        match slots.planes.at_least(self.queue, self.member_min) {
            0 => 0,
            members => members & self.test.pass(slots),
        }
    }
}

impl Test {
    fn new(requirement: &BoundRequirement, columns: &mut Columns) -> Self {
        match requirement {
            BoundRequirement::Skill { skill, level_min } => {
                Self::Level(columns.of(Attribute::Skill(*skill)), *level_min)
            }
            BoundRequirement::Site(site) => Self::Level(columns.of(Attribute::Site(*site)), 1),
            BoundRequirement::All(terms) => {
                Self::All(terms.iter().map(|term| Self::new(term, columns)).collect())
            }
            BoundRequirement::Any(terms) => {
                Self::Any(terms.iter().map(|term| Self::new(term, columns)).collect())
            }
            BoundRequirement::Not(term) => Self::Not(Box::new(Self::new(term, columns))),
            BoundRequirement::Attribute { key, value } => {
                Self::Level(columns.of(Attribute::Pair(key.clone(), value.clone())), 1)
            }
            BoundRequirement::Agent(agent) => Self::Agent(*agent),
        }
    }

    fn pass<F: Fn(AgentId) -> u64 + Copy>(&self, slots: Slots<'_, F>) -> u64 {
        match self {
            Self::Level(column, level_min) => slots.planes.at_least(*column, *level_min),
            Self::All(terms) => {
                let mut mask = !0;
                for term in terms {
                    mask &= term.pass(slots);
                    if mask == 0 {
                        break;
                    }
                }
                mask
            }
            Self::Any(terms) => terms.iter().fold(0, |mask, term| mask | term.pass(slots)),
            Self::Not(term) => !term.pass(slots),
            Self::Agent(agent) => (slots.find)(*agent),
        }
    }
}
