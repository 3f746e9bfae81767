//! Legs that the cluster has given to a standby which serves alone, because no other node was there.
//!
//! That node acts only for its copy, and its merge may be minutes away. So it hands them on as soon as another node is back.

use tandem_routing::command::Event;

use super::Step;
use crate::{
    calls::leg::{Leg, Owner},
    machine::Machine,
};

impl Machine {
    /// True when this standby should send a step of facts, even an empty one. That proves that it does not act for its legs.
    #[must_use]
    pub fn has_stranded_legs(&self, standby: Owner) -> bool {
        self.taker_from(standby).is_some() && self.stranded_legs(standby).next().is_some()
    }

    pub(super) fn hand_stranded_legs_on(&mut self, standby: Owner, events: &mut Vec<Event>) {
        let legs: Vec<_> =
            self.stranded_legs(standby).take(self.takeover_left).map(|leg| leg.id).collect();
        for id in legs {
            if let Some(taker) = self.taker_from(standby)
                && let Some(leg) = self.legs().get(&id).cloned()
            {
                self.takeover_left -= 1;
                self.hand_over(&leg, taker, events);
            }
        }
    }

    fn stranded_legs(&self, standby: Owner) -> impl Iterator<Item = &Leg> {
        self.legs_owned_by(standby).filter(|leg| {
            self.contests.get(&leg.contact).is_none_or(|row| row.step != Step::Merged)
        })
    }

    fn taker_from(&self, standby: Owner) -> Option<Owner> {
        self.pick_node_that(self.site_of(standby), |node| {
            node.id != standby.node && !self.is_apart(node)
        })
    }
}
