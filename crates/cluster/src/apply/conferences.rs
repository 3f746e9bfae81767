//! A third party becomes a guest, and a guest the third party. `calls/conference` explains the two.

use tandem_routing::command::Event;

use crate::{
    calls::{
        conference::Company,
        conversation::{Party, Purpose, Refusal, Stage, ThirdParty},
        leg::EndCause,
    },
    ids::{ContactId, LegId, OfferNumber},
    limits::PARTIES_MAX,
    machine::Machine,
};

/// The caller, the agent and the third party are no guests.
const GUESTS_MAX: usize = PARTIES_MAX - 3;

impl Machine {
    /// The third party of a call in which all parties hear each other, so that its agent may call one more.
    pub(crate) fn joined_third(&self, id: ContactId) -> Option<ThirdParty> {
        self.third_of(id).filter(|third| third.purpose == Purpose::ThreeWay)
    }

    pub(super) fn check_room_for_party(&self, id: ContactId) -> Result<(), Refusal> {
        if self.is_with_rescuers(id) {
            return Err(Refusal::RescuersAreThere);
        }
        if self.guests_of(id).len() >= GUESTS_MAX {
            return Err(Refusal::TooManyParties);
        }
        Ok(())
    }

    /// Calls a third party by `call`. One who has joined becomes a guest, unless that fails.
    pub(super) fn call_behind_guests(
        &mut self,
        id: ContactId,
        call: impl FnOnce(&mut Self) -> Result<Party, Refusal>,
    ) -> Result<Party, Refusal> {
        let Some(joined) = self.joined_third(id).and_then(|third| third.party.leg()) else {
            return call(self);
        };
        self.queue.make_colleague_a_guest(id);
        let party = call(self);
        if party.is_ok() {
            self.set_guests(id, [self.guests_of(id), &[joined]].concat());
        } else {
            self.make_colleague(id, joined);
        }
        party
    }

    /// Makes a third party who has joined a guest, so that a supervisor can take the caller over in their place.
    pub(crate) fn make_third_a_guest(&mut self, id: ContactId) {
        if let Some(joined) = self.joined_third(id).and_then(|third| third.party.leg()) {
            self.queue.make_colleague_a_guest(id);
            self.set_guests(id, [self.guests_of(id), &[joined]].concat());
        }
    }

    /// Takes the latest guest off the list, for the place of a third party who is gone.
    pub(super) fn take_latest_guest(&mut self, id: ContactId) -> Option<LegId> {
        let mut guests = self.guests_of(id).to_vec();
        let latest = guests.pop()?;
        self.set_guests(id, guests);
        self.make_colleague(id, latest);
        Some(latest)
    }

    /// Makes the latest guest the third party of a call that has none. A caller who was on hold stays so.
    pub(super) fn promote_guest(&mut self, id: ContactId) -> Option<ThirdParty> {
        let purpose = match self.company_of_guests(id)? {
            Company::Caller => Purpose::ThreeWay,
            Company::Agent => Purpose::Consult,
        };
        let party = Party::Answered(self.take_latest_guest(id)?);
        let third = ThirdParty { party, purpose, second_call: None };
        self.set_stage(id, Stage::Third(third));
        Some(third)
    }

    /// Who gets the caller when the agent leaves them to this third party. Only a colleague can take the agent's place, so
    /// one among the guests changes places with an outside party.
    pub(super) fn choose_heir(&mut self, id: ContactId, third: LegId) -> LegId {
        let mut guests = self.guests_of(id).to_vec();
        let colleague = guests.iter().position(|guest| self.offer_on(*guest).is_some());
        let (None, Some(at)) = (self.offer_on(third), colleague) else { return third };
        let heir = guests.remove(at);
        guests.push(third);
        self.set_guests(id, guests);
        self.make_colleague(id, heir);
        heir
    }

    /// Hangs up on the third party or on a guest.
    pub(super) fn drop_party(
        &mut self,
        id: ContactId,
        leg: LegId,
        events: &mut Vec<Event>,
    ) -> Result<(), Refusal> {
        if self.guests_of(id).contains(&leg) {
            self.end_leg(leg, EndCause::PeerHungUp);
            self.guest_left(id, leg, self.offer_on(leg), events);
        } else if self.third_of(id).and_then(|third| third.party.leg()) == Some(leg) {
            self.dismiss_third(id, EndCause::PeerHungUp, events);
        } else {
            return Err(Refusal::NoSuchParty);
        }
        Ok(())
    }

    /// `offer` is that of a guest who is a colleague.
    pub(super) fn guest_left(
        &mut self,
        id: ContactId,
        leg: LegId,
        offer: Option<OfferNumber>,
        events: &mut Vec<Event>,
    ) {
        self.set_guests(
            id,
            self.guests_of(id).iter().copied().filter(|guest| *guest != leg).collect(),
        );
        // The caller may have had nobody else to talk with.
        self.follow_hold(id);
        if let Some(offer) = offer {
            self.queue.dismiss_guest(id, offer, events);
        }
    }

    /// An operator has set the colleague free who was rung for this offer.
    pub(super) fn colleague_released(
        &mut self,
        id: ContactId,
        offer: OfferNumber,
        events: &mut Vec<Event>,
    ) {
        let guest =
            self.guests_of(id).iter().copied().find(|leg| self.offer_on(*leg) == Some(offer));
        let Some(guest) = guest else { return self.third_failed(id, events) };
        self.end_leg(guest, EndCause::Operator);
        self.guest_left(id, guest, None, events);
    }

    fn make_colleague(&mut self, id: ContactId, guest: LegId) {
        if let Some(offer) = self.offer_on(guest) {
            self.queue.make_guest_the_colleague(id, offer);
        }
    }

    fn offer_on(&self, leg: LegId) -> Option<OfferNumber> {
        self.legs().get(&leg).and_then(|leg| leg.role.offer())
    }
}
