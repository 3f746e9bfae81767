//! Legs that the majority keeps at a merge, although the lone site has acted for them. Their peers and relays may have seen
//! the site's numbers, and would refuse lower ones.

use tandem_routing::command::Event;

use super::{Contest, Evidence, Step, contest::Leap};
use crate::{
    calls::leg::Leg,
    ids::{ContactId, LegId},
    machine::Machine,
};

impl Machine {
    /// The site's account does not count. It may have claimed legs, so their peers are asked with higher numbers.
    pub(super) fn overrule(&mut self, theirs: &Contest, rival: ContactId, events: &mut Vec<Event>) {
        self.contests.update(&rival, |row| row.claims = row.claims.max(theirs.claims));
        for leg in &theirs.legs {
            self.pass_claims(*leg, theirs.claims, events);
        }
    }

    /// A copy that has inherited a contest outranks the majority at the relays without any claim.
    pub(super) fn count_inherited_claim(&mut self, contact: ContactId) {
        // A caller who is not heard is asked again in any case.
        if self.contests.get(&contact).is_some_and(|row| row.evidence == Evidence::Heard) {
            self.contests.update(&contact, |row| row.claims = row.claims.max(1));
        }
    }

    /// True when the site has never heard this caller, and another site has claimed them since its copy began.
    pub(super) fn is_outdated(&self, theirs: &Contest, caller: &Leg) -> bool {
        theirs.is_unheard()
            && self.legs().get(&caller.id).is_some_and(|ours| {
                ours.stands()
                    && ours.epoch.0 > caller.epoch.0 + Leap::CLAIM.epochs / 2
                    && self.contests.get(&ours.contact).is_some_and(|row| row.site != theirs.site)
            })
    }

    /// The site's account counts, but a leg that it has ended may go on here under another contact.
    pub(super) fn overrule_other_contacts(&mut self, theirs: &Contest, events: &mut Vec<Event>) {
        for id in &theirs.legs {
            let is_majoritys = |leg: &Leg| {
                self.contests.get(&leg.contact).is_none_or(|row| row.step != Step::Merged)
            };
            if self.legs().get(id).is_some_and(is_majoritys) {
                self.pass_claims(*id, theirs.claims, events);
            }
        }
    }

    /// Has a peer asked with numbers beyond the site's: at the end of a contest that lists its leg, or else now.
    fn pass_claims(&mut self, id: LegId, claims: u32, events: &mut Vec<Event>) {
        match self
            .legs()
            .get(&id)
            .filter(|leg| self.contested(leg).is_some())
            .map(|leg| leg.contact)
        {
            Some(contact) => {
                self.contests.update(&contact, |row| row.claims = row.claims.max(claims));
            }
            None => self.ask_again(id, Leap::past(claims), events),
        }
    }
}
