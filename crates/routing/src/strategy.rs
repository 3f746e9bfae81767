//! How a queue chooses among the agents who may take a contact.
//!
//! Every strategy gives each agent a rank that depends only on the rows. The lowest rank goes first, then the
//! longest idle, then the lower id. `index::site_seats` computes the rank; `index::board` computes the skill
//! fit, which depends on the requirement. Site preference takes precedence (`matching`). Ring-all chooses the
//! longest idle agent and also rings others.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{ids::SkillId, requirement::BoundRequirement};

/// Which of the suitable agents is asked first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub enum Strategy {
    /// Who has had no contact for the longest time, of any queue: one idle clock for all.
    #[default]
    LongestIdle,
    /// One after the other: whose last offer of this queue is the oldest. Remembers across restarts, and
    /// agents who come and go lose no turn (Asterisk: rrmemory).
    RoundRobin,
    /// Who has the highest levels of the skills that the contact asks for, added up.
    MostSkilled,
    /// Who has the lowest such sum and still fits: keeps the best free for who needs them.
    LeastSkilled,
    /// The agent who has talked with the fewest contacts since logging in.
    FewestContacts,
    /// The agent who has talked for the shortest time since logging in.
    LeastTalkTime,
    /// Whose share of handling in their time at work was the lowest when they became ready.
    LowestOccupancy,
    /// The agent of the lowest tier: the lowest level, and within it the lowest position.
    Linear,
    /// An agent drawn by chance. The draw comes from the log, so every node makes the same.
    Random,
    /// All at once, up to [`crate::limits::RING_ALL_MAX`], the longest idle first: who answers first has the
    /// contact, and the others are told so.
    RingAll,
}

impl Strategy {
    /// All of them, with the names that people write.
    pub const ALL: &[(Self, &'static str)] = &[
        (Self::LongestIdle, "longest-idle"),
        (Self::RoundRobin, "round-robin"),
        (Self::MostSkilled, "most-skilled"),
        (Self::LeastSkilled, "least-skilled"),
        (Self::FewestContacts, "fewest-contacts"),
        (Self::LeastTalkTime, "least-talk-time"),
        (Self::LowestOccupancy, "lowest-occupancy"),
        (Self::Linear, "linear"),
        (Self::Random, "random"),
        (Self::RingAll, "ring-all"),
    ];

    /// The word by which people write the strategy.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        Self::ALL.iter().find(|(strategy, _)| *strategy == self).map_or("", |(_, name)| name)
    }

    /// The strategy of this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().find(|(_, known)| *known == name).map(|(strategy, _)| *strategy)
    }
}

/// The skills that a requirement asks for: fit is an agent's levels of them, added up. Skills that it
/// excludes count for nothing, and each one counts once.
pub(crate) fn collect(requirement: &BoundRequirement, asked: &mut BTreeSet<SkillId>) {
    match requirement {
        BoundRequirement::Skill { skill, .. } => {
            asked.insert(*skill);
        }
        BoundRequirement::All(terms) | BoundRequirement::Any(terms) => {
            terms.iter().for_each(|term| collect(term, asked));
        }
        BoundRequirement::Site(_)
        | BoundRequirement::Not(_)
        | BoundRequirement::Attribute { .. }
        | BoundRequirement::Agent(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: each strategy has one name, and is found by it.
    #[test]
    fn names() {
        for (strategy, name) in Strategy::ALL {
            assert_eq!(strategy.as_str(), *name);
            assert_eq!(Strategy::named(name), Some(*strategy));
        }
        let names: std::collections::BTreeSet<_> = Strategy::ALL.iter().map(|(_, n)| n).collect();
        assert_eq!(names.len(), Strategy::ALL.len());
        assert_eq!(Strategy::named("fastest"), None);
    }
}
