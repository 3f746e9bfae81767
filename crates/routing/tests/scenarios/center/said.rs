//! What happened, in the words of a scenario.

use tandem_routing::{
    command::{Event, OfferEnd},
    entity::{
        DeviceState, LoginState, LogoutAfter, NotReadyReason, WorkState, WrittenContact,
        WrittenState,
    },
    ids::{AgentId, ContactId, SiteId, TenantId},
    name::Name,
};

use super::Center;

impl Center {
    pub(super) fn line(&self, event: &Event) -> Option<String> {
        Some(match event {
            Event::ContactEnqueued(contact) => format!("{} is in the queue", self.caller(*contact)),
            Event::ContactMoved { contact, from, to } => {
                format!(
                    "{} moves from {} to {}",
                    self.caller(*contact),
                    self.site_name(*from),
                    self.site_name(*to)
                )
            }
            Event::ContactOverflowed { contact, from, to } => {
                let name = |queue| self.state.queues().get(queue).map(|row| row.name.to_string());
                let (from, to) = (name(from)?, name(to)?);
                format!("{} overflows from {from} to {to}", self.caller(*contact))
            }
            Event::OfferMade { contact, agent, .. } => {
                format!("{} is offered to {}", self.caller(*contact), self.agent_name(*agent))
            }
            Event::OfferEnded { contact, agent, how, .. } => {
                let how = match how {
                    OfferEnd::Accepted => return None,
                    OfferEnd::Declined(cause) => format!("declined ({cause:?})"),
                    OfferEnd::Expired => "expired".to_owned(),
                    OfferEnd::ContactGone => "withdrawn".to_owned(),
                    OfferEnd::Withdrawn => "withdrawn (the agent was set free)".to_owned(),
                    OfferEnd::AnsweredElsewhere => "over (somebody else answered)".to_owned(),
                    OfferEnd::OwnerLost => "withdrawn (its node was lost)".to_owned(),
                };
                format!("{}'s offer to {} is {how}", self.caller(*contact), self.agent_name(*agent))
            }
            Event::ContactConnected { contact, agent, .. } => {
                format!("{} talks with {}", self.caller(*contact), self.agent_name(*agent))
            }
            Event::ContactRequeued { contact, agent } => {
                format!(
                    "{} is back in the line, {} is gone",
                    self.caller(*contact),
                    self.agent_name(*agent)
                )
            }
            Event::ContactUnconfirmed(contact) => {
                format!("{} is being confirmed", self.caller(*contact))
            }
            Event::ContactConfirmed(contact) => format!("{} is confirmed", self.caller(*contact)),
            Event::ContactEnded { contact, reason } => {
                format!("{} is over: {reason:?}", self.caller(contact.id))
            }
            Event::CallbackPromised(contact) => {
                format!("{} is to be called back", self.caller(*contact))
            }
            Event::CallbackBegun { contact, agent, .. } => {
                format!("{} is being called for {}", self.caller(*contact), self.agent_name(*agent))
            }
            Event::CallbackFailed { contact, why, .. } => {
                format!("{} was not reached ({why:?})", self.caller(*contact))
            }
            Event::CallerReturned(contact) => {
                format!("{} has called and is back at the place", self.caller(*contact))
            }
            // Said by the conversation.
            Event::CallerReached(_) => return None,
            Event::PlanStepped(plan) => {
                let plan = self.state.plans().get(plan)?;
                let still = if plan.is_running() { ", more to come" } else { "" };
                format!("the plan is at step {} of {}{still}", plan.taken, plan.steps)
            }
            // Transfers and placed calls need legs, so the tests of `crates/cluster` play them.
            Event::ContactTransferred { .. }
            | Event::ColleagueReleased { .. }
            | Event::ContactPlaced(_)
            | Event::CallFailed { .. } => return None,
            Event::AgentChanged(_) => return None,
        })
    }

    pub(super) fn agent_line(&self, agent: AgentId) -> String {
        let row = self.state.agents().get(&agent).unwrap();
        let reason = |why: &NotReadyReason| match why {
            NotReadyReason::Code(code) => code.to_string(),
            other => format!("{other:?}"),
        };
        let work = match &row.work {
            _ if row.login == LoginState::LoggedOut => "logged out".to_owned(),
            WorkState::NotReady(why) => format!("not ready ({})", reason(why)),
            WorkState::Ready => "ready".to_owned(),
            WorkState::Offered(_) => "being rung".to_owned(),
            WorkState::Busy(contact) => format!("talking with {}", self.caller(*contact)),
            WorkState::WrapUp(until) => format!("in wrap-up until {until}"),
            WorkState::Paused { why, until } => format!("paused ({}) until {until}", reason(why)),
            WorkState::Asked => "asked".to_owned(),
            WorkState::Serving => "serving".to_owned(),
        };
        let item = |item: &WrittenContact| match item.state {
            WrittenState::Offered(_) => format!("{} offered", self.caller(item.contact)),
            WrittenState::Taken => self.caller(item.contact),
        };
        let hand: Vec<String> = row.hand.iter().map(item).collect();
        let hand = if hand.is_empty() { hand } else { vec![format!(" ({})", hand.join(", "))] };
        let then = match (&row.next_not_ready, row.logout_after) {
            (_, LogoutAfter::Contact) => ", then logged out".to_owned(),
            (Some(why), _) if !row.hand.is_empty() => format!(", then not ready ({})", reason(why)),
            _ => String::new(),
        };
        let phone = match row.device {
            DeviceState::Registered => "",
            DeviceState::Unregistered => ", without a phone",
            DeviceState::Recovering => ", phone to be found again",
        };
        format!("{} is {work}{}{then}{phone}", row.name, hand.concat())
    }

    pub(super) fn site_line(&self, site: SiteId) -> String {
        let waiting: Vec<String> = self
            .state
            .contacts()
            .iter()
            .filter(|row| row.is_waiting() && row.serving == site)
            .map(|row| self.caller(row.id))
            .collect();
        let row = self.state.sites().get(&site).unwrap();
        format!(
            "{} has weight {} and {} waiting: {}",
            row.name,
            row.weight,
            waiting.len(),
            waiting.join(", ")
        )
    }

    pub(super) fn caller(&self, contact: ContactId) -> String {
        let known = self.contacts.iter().find(|(_, id)| **id == contact);
        known.map_or_else(|| contact.to_string(), |(name, _)| name.clone())
    }

    fn agent_name(&self, agent: AgentId) -> String {
        self.state.agents().get(&agent).map_or_else(String::new, |row| row.name.to_string())
    }

    fn site_name(&self, site: SiteId) -> String {
        self.state.sites().get(&site).map_or_else(String::new, |row| row.name.to_string())
    }

    pub(super) fn agent_id(&self, tenant: TenantId, name: &Name) -> Result<AgentId, String> {
        let agent = self.state.agent_named(tenant, name);
        agent.map(|agent| agent.id).ok_or_else(|| format!("there is no agent {name}"))
    }
}
