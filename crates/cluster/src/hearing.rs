//! Whom each party of a conversation hears. The relay of each leg mixes these sources, so no central mixer can fail.
//!
//! |stage|caller|agent|third party|
//! |---|---|---|---|
//! |holding|music|silence||
//! |third party rings or is waited for|music|ring-back, early media or music||
//! |consultation|music|third party|agent, or music while held|
//! |three-way|agent, third party|caller, third party|caller, agent|
//! |briefing|music|the briefing||
//! |notice of the recording|the notice|ring-back||
//! |collecting digits|the flow|music||
//! |outside|third party||caller|
//! |returning to the carrier|music|ring-back||
//!
//! If the agent's phone made a second call, it consults on that leg. Its first leg then stays bridged with the caller, and
//! the phone itself holds or resumes that call.
//!
//! Guests hear each other, and all who are in their [`Company`]. Then that party hears them in place of music.

use crate::{
    calls::{
        conference::Company,
        conversation::{Party, Purpose, Stage, ThirdParty},
        leg::{Leg, LegPhase, LegRole, MediaDirection},
    },
    ids::{ContactId, LegId},
    machine::Machine,
    view::{Bridge, Goal},
    visits::aside::Aside,
};

impl Machine {
    /// The goal of an established leg; `None` when its caller and agent simply talk.
    pub(crate) fn conversation_goal(&self, leg: &Leg) -> Option<Goal> {
        let is_caller = leg.role == LegRole::Caller;
        if let Some(briefing) = self.briefing_of(leg) {
            return Some(Goal::Brief(Box::new(briefing)));
        }
        match self.aside_of(leg.contact) {
            Some(Aside::Notice) if !is_caller => return Some(Goal::RingBack),
            Some(_) => return Some(Goal::Treat),
            None => {}
        }
        let third = match self.conversations().get(&leg.contact)?.stage {
            Stage::Talking => return None,
            Stage::Holding => return Some(if is_caller { Goal::Treat } else { Goal::Silence }),
            Stage::Briefing { .. } => {
                return Some(if is_caller { Goal::Treat } else { Goal::Silence });
            }
            Stage::Outside(party) if !self.guests_of(leg.contact).is_empty() => {
                let caller = self.callers_leg(leg.contact).map(|leg| leg.id);
                return Some(
                    self.confer(leg, &self.with_guests(leg.contact, [caller, Some(party)])),
                );
            }
            Stage::Outside(party) => {
                let other =
                    if is_caller { self.legs().get(&party) } else { self.callers_leg(leg.contact) };
                return Some(
                    other.and_then(|other| self.bridge(other)).map_or(Goal::Treat, Goal::talk),
                );
            }
            Stage::Returning(ref it) if is_caller => {
                return Some(Goal::Return(Box::new(it.clone())));
            }
            Stage::Returning(_) => return Some(Goal::RingBack),
            Stage::Third(third) => third,
        };
        let circle = self.circle(leg.contact, third);
        if circle.contains(&leg.id) {
            return Some(self.confer(leg, &circle));
        }
        let agent = third.second_call.or_else(|| Some(self.agents_leg(leg.contact)?.id));
        let consults = Some(leg.id) == agent || Some(leg.id) == third.party.leg();
        Some(match third.purpose {
            Purpose::Consult if !consults && third.second_call.is_some() => return None,
            _ if is_caller => Goal::Treat,
            _ if Some(leg.id) == agent => self.hears_third(third.party),
            _ if consults => match self.bridge_to(agent) {
                Some(agent) if is_deaf(agent.media.direction) => Goal::Treat,
                agent => agent.map_or(Goal::Silence, Goal::talk),
            },
            _ => Goal::Silence,
        })
    }

    fn hears_third(&self, party: Party) -> Goal {
        match party {
            Party::Queued(_) => Goal::Treat,
            Party::Ringing { leg, .. } => {
                self.early_media(self.legs().get(&leg)).unwrap_or(Goal::RingBack)
            }
            Party::Answered(leg) => self.bridge_to(Some(leg)).map_or(Goal::Silence, Goal::talk),
        }
    }

    /// The goal of an agent who waits for this outgoing call, once its carrier sends early media.
    pub(crate) fn early_media(&self, outgoing: Option<&Leg>) -> Option<Goal> {
        self.bridge(outgoing.filter(|leg| leg.phase == LegPhase::Inviting)?).map(Goal::talk)
    }

    /// The agent's leg that waits for this outgoing call. Relays pass audio only between legs that name each other.
    pub(crate) fn listener_of(&self, outgoing: &Leg) -> Option<Bridge> {
        let contact = outgoing.contact;
        let agent = match (outgoing.role, self.conversations().get(&contact).map(|row| &row.stage))
        {
            (LegRole::Caller, _) => {
                self.index.leg_by_offer.get(&self.being_called_for(contact)?).copied()
            }
            (LegRole::Outside, Some(Stage::Third(third))) => {
                third.second_call.or_else(|| Some(self.agents_leg(contact)?.id))
            }
            _ => None,
        };
        self.bridge_to(agent)
    }

    /// The legs that all hear each other: those of a three-way call, or the guests and their company.
    pub(crate) fn circle(&self, id: ContactId, third: ThirdParty) -> Vec<LegId> {
        let [caller, agent] = [self.callers_leg(id), self.agents_leg(id)].map(|leg| Some(leg?.id));
        let speaker = third.second_call.or(agent);
        match (third.purpose, self.company_of_guests(id)) {
            (Purpose::ThreeWay, _) => self.with_guests(id, [caller, speaker, third.party.leg()]),
            (_, None) => Vec::new(),
            (_, Some(Company::Agent)) => self.with_guests(id, [speaker, third.party.leg()]),
            (Purpose::Consult, Some(Company::Caller)) if speaker != agent => {
                self.with_guests(id, [caller, agent])
            }
            (_, Some(Company::Caller)) => self.with_guests(id, [caller]),
        }
    }

    fn with_guests(
        &self,
        id: ContactId,
        legs: impl IntoIterator<Item = Option<LegId>>,
    ) -> Vec<LegId> {
        legs.into_iter().flatten().chain(self.guests_of(id).iter().copied()).collect()
    }

    /// A party whose phone holds the call is left out, or the others would hear that phone's music.
    fn confer(&self, leg: &Leg, circle: &[LegId]) -> Goal {
        let others = circle.iter().filter(|other| **other != leg.id);
        let heard = others.filter_map(|other| self.bridge_to(Some(*other)));
        Goal::Confer(heard.filter(|bridge| !is_deaf(bridge.media.direction)).collect())
    }

    fn bridge_to(&self, leg: Option<LegId>) -> Option<Bridge> {
        self.bridge(self.legs().get(&leg?)?)
    }

    /// True while a caller who has an agent hears music.
    pub(crate) fn is_on_hold(&self, contact: ContactId) -> bool {
        let by_phone = || {
            let media = self.agents_leg(contact).and_then(Leg::media);
            media.is_some_and(|media| is_deaf(media.direction))
        };
        match self.conversations().get(&contact).map_or(&Stage::Talking, |row| &row.stage) {
            Stage::Third(_) if self.company_of_guests(contact) == Some(Company::Caller) => false,
            Stage::Briefing { .. }
            | Stage::Talking
            | Stage::Third(ThirdParty {
                purpose: Purpose::Consult, second_call: Some(_), ..
            }) => by_phone(),
            Stage::Outside(_) | Stage::Third(ThirdParty { purpose: Purpose::ThreeWay, .. }) => {
                false
            }
            Stage::Holding | Stage::Third(_) => true,
            Stage::Returning(_) => true,
        }
    }

    /// True while the colleague who is the caller holds the call at their phone.
    pub(crate) fn is_held_by_colleague(&self, contact: ContactId) -> bool {
        let media = || self.callers_leg(contact).and_then(Leg::media);
        self.is_internal(contact) && media().is_some_and(|media| is_deaf(media.direction))
    }
}

/// A phone that receives no audio holds its call (RFC 3264 section 8.4).
#[must_use]
pub fn is_deaf(direction: MediaDirection) -> bool {
    matches!(direction, MediaDirection::ReceiveOnly | MediaDirection::Inactive)
}
