//! An agent picks up a call that rings at a colleague (`docs/operating/pickup.md`).
//!
//! The colleague's leg ends, and a leg of the agent rings in its place. If the agent has dialled the code, that call is
//! the new leg, and the same command answers it. From there on nothing differs from a call that had rung for them.

use tandem_routing::{
    command::{Event, Rejection as QueueRejection},
    entity::{Agent, Channel, LoginState},
    name::Name,
    time::Millis,
};

use crate::{
    calls::{
        conversation::{Refusal, SecondCall, Stage, ThirdParty},
        leg::{Control, EndCause, Invitation, Leg, LegPhase, LegRole, Owner},
        records::Records,
    },
    command::{Answered, LegFact, Outcome, Rejection, Reply},
    ids::{AgentId, LegEpoch, LegId, TenantId},
    machine::Machine,
    outgoing::InternalLeg,
};

/// What an agent dials, alone or before a colleague's number.
pub const PICKUP_CODE: &str = "*57";

/// Why a colleague's phone rings.
#[derive(Debug, Clone, Copy)]
enum Cause {
    /// A queue offers them a caller.
    Offer,
    /// An agent consults them, or transfers to them.
    Third(ThirdParty),
    /// An agent calls them.
    Internal,
}

impl Machine {
    /// The ringing legs that an agent may pick up, the oldest first.
    #[must_use]
    pub fn calls_to_pick_up(&self, agent: &Agent) -> Vec<&Leg> {
        let team = self.queue.team_of(agent);
        let may_take = |leg: &&Leg| {
            let colleague = self.agent_on(leg).and_then(|id| self.queue.agents().get(&id));
            let (Some(colleague), Some(contact)) =
                (colleague, self.queue.contacts().get(&leg.contact))
            else {
                return false;
            };
            if colleague.id == agent.id
                || (colleague.tenant, contact.tenant) != (agent.tenant, agent.tenant)
            {
                return false;
            }
            match self.cause_of_ringing(leg) {
                Some(Cause::Offer) => self.queue.may_pick_up(contact, agent, colleague),
                Some(Cause::Third(_) | Cause::Internal) => {
                    !agent.queues.is_disjoint(&colleague.queues)
                        || team.is_some() && self.queue.team_of(colleague) == team
                }
                None => false,
            }
        };
        let ringing = self.index.ringing_legs().filter_map(|leg| self.legs().get(&leg));
        let mut legs: Vec<&Leg> = ringing.filter(may_take).collect();
        legs.sort_by_key(|leg| leg.id);
        legs
    }

    /// `None` when nobody waits at the other end: for a callback, a supervisor, or a call that the colleague has asked for.
    fn cause_of_ringing(&self, leg: &Leg) -> Option<Cause> {
        match leg.role {
            LegRole::Agent { .. } if self.rings_as_third(leg) => {
                self.third_of(leg.contact).map(Cause::Third)
            }
            LegRole::Agent { offer, .. } => {
                let has_caller = self.queue.contacts().get(&leg.contact)?.callback.is_none();
                (has_caller && self.queue.offers().contains(&offer)).then_some(Cause::Offer)
            }
            LegRole::Caller => self.internal_legs().contains(&leg.id).then_some(Cause::Internal),
            LegRole::Outside | LegRole::SecondCall { .. } | LegRole::Supervisor { .. } => None,
        }
    }

    /// The leg that an agent picks up: the one of this colleague, or else the oldest.
    fn leg_to_pick_up(&self, agent: AgentId, from: Option<AgentId>) -> Result<Leg, Rejection> {
        let agent = self.queue.agents().get(&agent).ok_or(Rejection::AgentMustExist)?;
        if agent.login == LoginState::LoggedOut {
            let why = QueueRejection::AgentMustBeLoggedIn(agent.name.clone());
            return Err(Rejection::Conversation(Refusal::Queue(why)));
        }
        let is_engaged = self.internal_leg_of(agent.id).is_some()
            || self.calls_of_supervisor(agent.id).next().is_some()
            || self.running_emergencies().iter().any(|call| call.agent == Some(agent.id));
        if is_engaged || !agent.has_room(Channel::Voice) {
            return Err(Rejection::Conversation(Refusal::AgentIsInACall(agent.name.clone())));
        }
        let mut legs = self.calls_to_pick_up(agent).into_iter();
        let leg = legs.find(|leg| from.is_none() || self.agent_on(leg) == from);
        leg.cloned()
            .ok_or_else(|| Rejection::Conversation(Refusal::NothingToPickUp(agent.name.clone())))
    }

    /// A person or a program asks, so the agent's own phone rings.
    pub(crate) fn pick_up(
        &mut self,
        tenant: TenantId,
        agent: &Name,
        from: Option<&Name>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let agent = self.agent_id(tenant, agent)?;
        let from = from.map(|name| self.agent_id(tenant, name)).transpose()?;
        let old = self.leg_to_pick_up(agent, from)?;
        let row = self.queue.agents().get(&agent).expect("the agent was just found");
        let Invitation { caller, called, .. } =
            *old.invitation.clone().expect("a leg that rings was invited");
        let no_phone = || Rejection::Conversation(Refusal::ColleagueHasNoPhone(row.name.clone()));
        let invitation = self.invitation(row, caller, called).ok_or_else(no_phone)?;
        self.ring_instead(&old, agent, events, |machine, role| {
            machine.ring_agent(tenant, old.contact, role, invitation)
        });
        Ok(Reply::CallAdmitted { contact: old.contact })
    }

    /// An agent's phone has dialled the code and this number, which may be empty.
    pub(super) fn pick_up_by_phone(
        &mut self,
        proposer: Owner,
        call: &SecondCall,
        number: &str,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let tenant = self.queue.agents().get(&call.agent).ok_or(Rejection::AgentMustExist)?.tenant;
        let from = self.queue.agent_numbered(tenant, number).map(|row| row.id);
        if from.is_none() && !number.is_empty() {
            return Err(Rejection::Conversation(Refusal::UnknownTarget));
        }
        let old = self.leg_to_pick_up(call.agent, from)?;
        let epoch = LegEpoch(1);
        let role = self.ring_instead(&old, call.agent, events, |machine, role| {
            machine.insert_leg(Leg {
                id: call.leg,
                tenant,
                contact: old.contact,
                role,
                owner: proposer,
                epoch,
                control: Control::Held,
                phase: LegPhase::Inviting,
                invitation: None,
                records: Records::default(),
            });
            call.leg
        });
        let (offer, dialog, media) =
            (role.offer().unwrap_or_default(), call.dialog.clone(), call.media.clone());
        let fact = Box::new(Answered { offer, ring: Millis(0), dialog, media });
        self.leg_answered(proposer, &LegFact { leg: call.leg, epoch, fact }, events)
            .expect("the leg rings, and its dialog was checked");
        Ok(Reply::CallAdmitted { contact: old.contact })
    }

    /// Ends the colleague's leg, and has `ring` make the agent's with the role that it returns.
    fn ring_instead(
        &mut self,
        old: &Leg,
        agent: AgentId,
        events: &mut Vec<Event>,
        ring: impl FnOnce(&mut Self, LegRole) -> LegId,
    ) -> LegRole {
        let (id, cause) = (old.contact, self.cause_of_ringing(old).expect("it can be picked up"));
        self.end_leg(old.id, EndCause::AnsweredElsewhere);
        let role = match cause {
            Cause::Offer => {
                let offer = self.queue.pick_up(id, agent, events).expect("both were just found");
                LegRole::Agent { agent, offer }
            }
            Cause::Third(_) => LegRole::Agent {
                agent,
                offer: self.queue.call_colleague_instead(id, agent, events),
            },
            Cause::Internal => {
                self.queue.call_instead(id, agent, events);
                LegRole::Caller
            }
        };
        let leg = ring(self, role);
        match cause {
            Cause::Offer => {}
            Cause::Third(third) => self.set_stage(
                id,
                Stage::Third(ThirdParty { party: self.ringing_party(leg), ..third }),
            ),
            Cause::Internal => {
                self.put_internal_leg(InternalLeg { leg, tenant: old.tenant, agent })
            }
        }
        role
    }
}
