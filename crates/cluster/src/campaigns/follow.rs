//! Takes each attempt along with its leg, its contact and its agent.
//!
//! Each function works on a copy of the row, and whoever took the copy puts it back.

use std::collections::BTreeSet;

use tandem_flow::{
    speech::{Phrase, own},
    trail::Personal,
    walk::prompts,
};
use tandem_routing::{
    AsideFor,
    command::{DeclineCause, Event},
    entity::{Channel, ContactState, EndReason, Unreached, WorkState},
    limits::FAILED_CALL_WRAP_UP_MS,
    time::{ClusterTime, Millis},
};

use super::{
    CampaignId, CampaignRejection, Decision,
    attempt::{Attempt, AttemptId, AttemptResult, Cover, Stage},
    dial::RING_BACKSTOP,
    lead::{NumberSet, Progress},
    rules::LeadDecision,
};
use crate::{
    calls::leg::{EndCause, Leg, LegPhase, Owner},
    command::{Command, LegFact, Rejection},
    ids::{AgentId, ContactId, LegId, OfferNumber},
    limits::AGENT_WITHIN_MS,
    machine::Machine,
    outgoing::OutgoingCommand,
    visits::{Called, ToHear},
};

/// An attempt can free an agent, who gets another attempt's call, which changes that attempt.
const ROUNDS_MAX: usize = 4;
/// Answered calls for which one command looks for an agent.
const WAITING_ASKED_MAX: usize = 16;

/// What the owner of a ringing leg reports.
#[derive(Debug, Clone, Copy)]
enum News {
    Rings,
    Answered,
    Failed(DeclineCause),
    WrongNumber,
    Unwanted,
    Blocked,
}

fn news_in(command: &Command) -> Option<LegFact<News>> {
    let news = |leg, epoch, fact| Some(LegFact { leg, epoch, fact });
    match command {
        Command::LegRinging(report) => news(report.leg, report.epoch, News::Rings),
        Command::LegAnswered(report) => news(report.leg, report.epoch, News::Answered),
        Command::LegFailed(report) => news(report.leg, report.epoch, News::Failed(report.fact)),
        Command::Outgoing(outgoing) if let OutgoingCommand::WrongNumber(report) = &**outgoing => {
            news(report.leg, report.epoch, News::WrongNumber)
        }
        Command::Outgoing(outgoing) if let OutgoingCommand::Unwanted(report) = &**outgoing => {
            news(report.leg, report.epoch, News::Unwanted)
        }
        Command::Outgoing(outgoing) if let OutgoingCommand::Blocked(report) = &**outgoing => {
            news(report.leg, report.epoch, News::Blocked)
        }
        _ => None,
    }
}

impl Machine {
    /// Notes what a report says of a lead's call, before the report changes or removes its leg. It has waited for `age`.
    pub(crate) fn note_for_attempt(&mut self, proposer: Owner, command: &Command, age: Millis) {
        let Some(report) = news_in(command) else { return };
        let Some(mut row) = self.attempt_of_leg(report.leg).cloned() else { return };
        let Stage::Ringing(cover) = row.stage else { return };
        let Ok(leg) = self.owned(proposer, &report) else { return };
        // The owner of a leg that is ending no longer sees that it is a lead's.
        let is_inviting = leg.phase == LegPhase::Inviting;
        let (now, call) = (self.now(), row.call.as_mut().expect("it was found by its leg"));
        match report.fact {
            News::Rings => {
                let since = *call.rings_since.get_or_insert(now);
                // Its agent may have left before the phone began to ring.
                row.until = row.until.max(Some(since + self.shortest_ring_of(&row)));
            }
            News::Answered => {
                let answered = *call.answered.insert(call.dialled.max(now - age));
                let rang = answered.since(call.dialled);
                self.campaigns.update(&(row.tenant, row.campaign.clone()), |campaign| {
                    campaign.learned.learn_answer(rang)
                });
            }
            News::WrongNumber => row.result = Some(AttemptResult::WrongNumber),
            News::Unwanted => row.result = Some(AttemptResult::Unwanted),
            News::Blocked => row.result = Some(AttemptResult::Blocked),
            News::Failed(DeclineCause::Busy | DeclineCause::Refused) => {
                row.result = Some(AttemptResult::Busy)
            }
            News::Failed(DeclineCause::NotAnswered) => {
                row.result = Some(AttemptResult::NotAnswered)
            }
            News::Failed(DeclineCause::NodeFailed)
                if is_inviting && call.rings_since.is_none() && self.has_campaign_guards() =>
            {
                row.result = Some(AttemptResult::Failed);
                row.stage = Stage::Undelivered(cover);
            }
            News::Failed(DeclineCause::DeviceFailed | DeclineCause::NodeFailed) => {
                row.result = Some(AttemptResult::Failed)
            }
        }
        self.put_attempt(row);
    }

    /// Brings the attempts into line with all legs, contacts and agents that the running command has changed.
    pub(crate) fn follow_attempts(&mut self, events: &mut Vec<Event>) {
        for _ in 0..ROUNDS_MAX {
            if self.attempts.is_empty() {
                return;
            }
            let index = &self.index.attempts;
            let of_legs = self.legs().changed().filter_map(|(id, _)| index.by_leg.get(id));
            let of_contacts =
                self.queue.contacts().changed().filter_map(|(id, _)| index.by_contact.get(id));
            let of_agents =
                self.queue.agents().changed().filter_map(|(id, _)| index.by_kept_agent.get(id));
            let waiting = index.waiting.iter().take(WAITING_ASKED_MAX);
            let ids: BTreeSet<AttemptId> =
                of_legs.chain(of_contacts).chain(of_agents).chain(waiting).copied().collect();
            let composed = events.len();
            ids.into_iter().for_each(|id| self.follow_attempt(id, events));
            if events.len() == composed {
                return;
            }
            self.compose(composed, events);
        }
    }

    fn follow_attempt(&mut self, id: AttemptId, events: &mut Vec<Event>) {
        let Some(mut row) = self.attempts.get(&id).cloned() else { return };
        let keeps_agent = row.kept_agent().and_then(|agent| self.queue.agents().get(&agent));
        let keeps_agent = keeps_agent.is_some_and(|agent| agent.is_kept_for_campaign());
        let Some(call) = row.call else {
            if !keeps_agent && !self.queue.contacts().contains(&row.contact) {
                self.end_attempt(row, events);
            }
            return;
        };
        let Some(leg) = self.legs().get(&call.leg).cloned() else {
            return self.end_attempt(row, events);
        };
        // A flow lets its caller go on under a new id.
        row.contact = leg.contact;
        let state = self.queue.contacts().get(&leg.contact).map(|contact| contact.state);
        match (row.stage, &leg.phase, state) {
            (Stage::Ringing(_), LegPhase::Inviting, _) if self.rings_without_owner(&leg) => {
                self.lose_attempt(&mut row, events)
            }
            (Stage::Ringing(Cover::Line), LegPhase::Inviting, None) => {
                self.part_from_contact(&mut row, leg.id);
                self.cancel_after_shortest_ring(&mut row);
                row.stage = Stage::Ringing(self.reserve_agent_who_has_left(&row, events));
            }
            (Stage::Ringing(Cover::Reserved(_)), LegPhase::Inviting, _) if !keeps_agent => {
                row.stage = Stage::Ringing(Cover::Allowance);
            }
            (
                Stage::Ringing(_) | Stage::Connecting,
                LegPhase::Active,
                Some(ContactState::Connected { .. }),
            ) => {
                self.begin_talk(&mut row);
            }
            (Stage::Ringing(Cover::Flow), LegPhase::Active, _) => self.begin_flow(&mut row, &leg),
            (Stage::Ringing(cover), LegPhase::Active, _) => {
                row.until = Some(call.answered.unwrap_or(self.now()) + Millis(AGENT_WITHIN_MS));
                row.stage = Stage::Waiting;
                match cover {
                    Cover::Reserved(agent) if keeps_agent => self.connect(&mut row, agent, events),
                    _ => self.find_agent(&mut row, events),
                }
            }
            (Stage::Connecting, LegPhase::Active, None) => {
                self.part_from_contact(&mut row, leg.id);
                row.stage = Stage::Waiting;
                self.find_agent(&mut row, events);
            }
            (Stage::Waiting, LegPhase::Active, _) => self.find_agent(&mut row, events),
            _ => {}
        }
        self.put_attempt(row);
    }

    /// The attempt's contact has ended, and its call goes on under a new id.
    fn part_from_contact(&mut self, row: &mut Attempt, leg: LegId) {
        if let Some(agent) = row.agent {
            self.queue.shorten_wrap_up(agent, Millis(FAILED_CALL_WRAP_UP_MS));
        }
        row.contact = self.move_to_new_id(leg, row.contact);
    }

    /// The call must ring on although its agent has hung up. If it is answered, their phone rings again.
    fn reserve_agent_who_has_left(&mut self, row: &Attempt, events: &mut Vec<Event>) -> Cover {
        let agent = row.agent.and_then(|id| self.queue.agents().get(&id)).filter(|agent| {
            matches!(agent.work, WorkState::Ready | WorkState::WrapUp(_))
                && agent.is_at_work_for(Channel::Voice)
                && !agent.takes_no_more()
        });
        match agent.map(|agent| agent.id) {
            Some(agent) if self.has_campaign_guards() && !self.is_alone() => {
                let length = self.shortest_ring_of(row) + RING_BACKSTOP;
                self.queue.set_aside(agent, AsideFor::Campaign, length, events);
                Cover::Reserved(agent)
            }
            Some(_) | None => Cover::Allowance,
        }
    }

    fn lose_attempt(&mut self, row: &mut Attempt, events: &mut Vec<Event>) {
        self.release_agent(row, events);
        row.stage = Stage::Lost;
        self.give_result(row, AttemptResult::Unknown);
        self.cancel_after_shortest_ring(row);
    }

    fn cancel_after_shortest_ring(&self, row: &mut Attempt) {
        // The cluster's time stands still without a leader, and a merge makes up for that at once. The phone has not rung
        // for that time.
        let has_merged_since = |since: ClusterTime| {
            self.has_campaign_guards()
                && self
                    .standbys()
                    .iter()
                    .flat_map(|standby| &standby.merged)
                    .any(|merged| merged.at >= since)
        };
        let since = row.call.and_then(|call| call.rings_since);
        let since = since.filter(|since| !has_merged_since(*since)).unwrap_or(self.now());
        let shortest = self.shortest_ring_of(row);
        row.until = Some(self.now().max(since + shortest));
    }

    /// A free agent goes first. Otherwise the call takes the agent of one that still rings, which gets its allowance instead.
    fn find_agent(&mut self, row: &mut Attempt, events: &mut Vec<Event>) {
        if row.until <= Some(self.now()) || self.is_alone() {
            return;
        }
        let queue = self.queue_of_attempt(row).id;
        if let Some(agent) =
            self.queue.free_agents(queue).into_iter().find(|agent| self.answers_by_itself(*agent))
        {
            return self.connect(row, agent, events);
        }
        let other =
            self.index.attempts.last_reserved(row.campaign_id).filter(|other| *other != row.id);
        let Some(other) = other.and_then(|id| self.attempts.get(&id)).cloned() else { return };
        let agent = other.kept_agent().and_then(|id| self.queue.agents().get(&id));
        if let Some(agent) =
            agent.filter(|agent| agent.is_kept_for_campaign()).map(|agent| agent.id)
        {
            self.put_attempt(Attempt { stage: Stage::Ringing(Cover::Allowance), ..other });
            self.connect(row, agent, events);
        }
    }

    fn connect(&mut self, row: &mut Attempt, agent: AgentId, events: &mut Vec<Event>) {
        let is_in_time = Some(self.now()) < row.until;
        if is_in_time && self.ring_agent_for(row, agent, events).is_ok() {
            row.stage = Stage::Connecting;
        } else {
            self.queue.end_set_aside(agent, AsideFor::Campaign, events);
        }
    }

    /// A person who has answered goes before all who wait in a line. Call this before the offer's phone is rung.
    pub(crate) fn prefer_answered_lead(
        &mut self,
        offer: OfferNumber,
        agent: AgentId,
        events: &mut Vec<Event>,
    ) {
        let waiting = self
            .index
            .attempts
            .waiting
            .iter()
            .take(WAITING_ASKED_MAX)
            .filter_map(|id| self.attempts.get(id));
        let mut in_time = waiting.filter(|row| Some(self.now()) < row.until);
        let may_take = |row: &&Attempt| {
            let queue = self.queue_of_attempt(row);
            self.queue.agents().get(&agent).is_some_and(|agent| {
                agent.tenant == row.tenant
                    && agent.work == WorkState::Offered(offer)
                    && agent.serves(&self.queue.new_call_of(queue))
            })
        };
        if let Some(mut row) = in_time.find(may_take).cloned()
            && self.answers_by_itself(agent)
            && !self.is_alone()
        {
            self.queue.withdraw_offer(offer, events);
            self.connect(&mut row, agent, events);
            self.put_attempt(row);
        }
    }

    /// An agent's phone has answered. False unless it has rung for an attempt.
    pub(crate) fn agent_joins_attempt(&mut self, leg: LegId, events: &mut Vec<Event>) -> bool {
        let Some(leg) = self.legs().get(&leg).cloned() else { return false };
        let Some(mut row) = self.attempt_that_rings(&leg).cloned() else { return false };
        if row.stage == Stage::Connecting {
            self.queue.reached(row.contact, events);
            // The agent's phone may hold the call already.
            self.follow_hold(row.contact);
        } else if self.call_for_agent_on_the_line(&mut row, leg.owner) {
            self.queue.ring_for(
                row.contact,
                row.until.map_or(Millis(0), |until| until.since(self.now())),
            );
            self.put_attempt(row);
        } else {
            // Its next turn finds what has changed.
            self.queue.unreached(row.contact, Unreached::NotCalled, events);
        }
        true
    }

    fn call_for_agent_on_the_line(&mut self, row: &mut Attempt, near: Owner) -> bool {
        let campaign = self
            .campaigns
            .get(&(row.tenant, row.campaign.clone()))
            .expect("an attempt has its campaign");
        let Ok(context) = self.dial_context(campaign) else { return false };
        let rules = self.campaign_rules(row.tenant, &row.campaign);
        let progress = Progress { next: row.place, ..row.progress };
        let decision = self.judge_lead(
            rules,
            &context,
            &row.lead,
            (progress, NumberSet::default()),
            &row.shifts_s,
        );
        let agent = row.agent;
        decision == LeadDecision::Call(row.place)
            && self.call_lead(row, Cover::Line, &context, (agent, Some(near))).is_ok()
    }

    /// An agent has not taken the contact of an attempt, which has just ended.
    pub(crate) fn agent_declines_attempt(
        &mut self,
        contact: ContactId,
        cause: DeclineCause,
        events: &mut Vec<Event>,
    ) {
        if let Some(row) = self.attempt_of_contact(contact)
            && let Some(agent) = row.agent
        {
            let queue = self.queue_of_attempt(row).id;
            self.queue.spare_after_decline(agent, queue, cause, events);
        }
    }

    fn begin_talk(&mut self, row: &mut Attempt) {
        let answered = row.call.and_then(|call| call.answered).unwrap_or(self.now());
        if self.now().since(answered).0 > AGENT_WITHIN_MS {
            self.give_result(row, AttemptResult::Late);
        }
        row.stage = Stage::Talking;
        row.until = None;
        row.conversation = Some(row.contact);
    }

    fn begin_flow(&mut self, row: &mut Attempt, leg: &Leg) {
        let flow =
            self.campaign_rules(row.tenant, &row.campaign).flow.as_ref().map(ToString::to_string);
        if !self.has_campaign_guards() {
            self.give_result(row, AttemptResult::Played);
        }
        self.let_hear(row, leg.id, ToHear::Flow(flow.unwrap_or_default()));
    }

    /// Only now does the person on this leg hear something.
    pub(crate) fn end_greeting_of_lead(&mut self, leg: LegId) {
        if let Some(mut row) = self.attempt_of_leg(leg).cloned()
            && row.stage == Stage::Greeting
        {
            row.stage = Stage::Hearing;
            self.give_result(&mut row, AttemptResult::Played);
            self.put_attempt(row);
        }
    }

    fn let_hear(&mut self, row: &mut Attempt, leg: LegId, what: ToHear) {
        let greets = self.has_campaign_guards() && !matches!(what, ToHear::MessageNow(_));
        row.stage = if greets { Stage::Greeting } else { Stage::Hearing };
        row.until = None;
        let own = [("name", &row.lead.name), ("reference", &row.lead.reference)];
        let all = own
            .into_iter()
            .chain(row.lead.attributes.iter().map(|(title, value)| (title.as_str(), value)));
        let attributes = all
            .filter(|(_, value)| !value.is_empty())
            .map(|(title, value)| (title.to_owned(), Personal(value.clone())));
        let called = Called {
            number: row.number().clone(),
            shown: row.shown.clone(),
            attributes: attributes.collect(),
            conversation: row.conversation,
        };
        self.begin_visit_of_called(leg, called, what);
    }

    /// The time of an attempt's stage is over.
    pub(crate) fn attempt_due(&mut self, id: AttemptId, events: &mut Vec<Event>) {
        let mut row = self.attempts.get(&id).expect("an attempt that is due exists").clone();
        let Some(call) = row.call else {
            // The agent has left their desk, and would be shown one lead after the other.
            if let Some(agent) = row.kept_agent() {
                self.queue.miss_preview(agent, events);
            }
            return self.end_attempt(row, events);
        };
        if matches!(row.stage, Stage::Waiting | Stage::Connecting) {
            self.abandon(&mut row, call.leg, events);
            return self.put_attempt(row);
        }
        self.release_agent(&row, events);
        self.give_result(&mut row, AttemptResult::NotAnswered);
        row.stage = Stage::Cancelled;
        row.until = None;
        self.put_attempt(row);
        self.end_leg(call.leg, EndCause::NotAnswered);
    }

    fn abandon(&mut self, row: &mut Attempt, leg: LegId, events: &mut Vec<Event>) {
        if row.stage == Stage::Connecting {
            let contact = row.contact;
            let placed =
                self.queue.contacts().get(&contact).map_or(self.now(), |contact| contact.admitted);
            row.contact = self.move_to_new_id(leg, contact);
            self.queue.unreached(contact, Unreached::AgentGone, events);
            if let Some(agent) = row.agent {
                self.queue.shorten_wrap_up(agent, Millis(FAILED_CALL_WRAP_UP_MS));
            }
            // A phone that has had half of the time does not answer by itself.
            if self.now().since(placed).0 >= AGENT_WITHIN_MS / 2 {
                self.agent_declines_attempt(contact, DeclineCause::NotAnswered, events);
            }
        }
        self.give_result(row, AttemptResult::Abandoned);
        let rules = self.campaign_rules(row.tenant, &row.campaign);
        let mut message = prompts(&rules.abandoned_message);
        if message.is_empty() {
            message = vec![
                Phrase::Prompt(own::NOBODY_FREE.to_owned()),
                Phrase::Keys(row.shown.as_str().trim_start_matches('+').to_owned()),
                Phrase::Prompt(own::TO_OPT_OUT.to_owned()),
                Phrase::Keys(rules.opt_out_key.to_string()),
            ];
        }
        self.let_hear(row, leg, ToHear::MessageNow(message));
    }

    pub(super) fn decide_on_lead(
        &mut self,
        agent: AgentId,
        contact: ContactId,
        decision: Decision,
        events: &mut Vec<Event>,
    ) -> Result<(), Rejection> {
        if decision == Decision::Machine {
            return self.leave_message_on_machine(agent, contact, events);
        }
        let row = self.preview_of(agent).filter(|row| row.contact == contact);
        let mut row = row.cloned().ok_or(CampaignRejection::LeadMustBePreviewed)?;
        if decision == Decision::Skip {
            row.result = Some(AttemptResult::Skipped);
            self.end_attempt(row, events);
            return Ok(());
        }
        self.ring_agent_for(&mut row, agent, events).map_err(Rejection::Conversation)?;
        row.stage = Stage::Summoning;
        row.until = None;
        self.put_attempt(row);
        Ok(())
    }

    fn leave_message_on_machine(
        &mut self,
        agent: AgentId,
        contact: ContactId,
        events: &mut Vec<Event>,
    ) -> Result<(), Rejection> {
        let is_theirs =
            self.queue.contacts().get(&contact).is_some_and(|row| row.agent() == Some(agent));
        let row =
            self.attempt_of_contact(contact).filter(|row| is_theirs && row.stage == Stage::Talking);
        let (mut row, leg) = row
            .cloned()
            .zip(self.line_of(contact).map(|leg| leg.id))
            .ok_or(CampaignRejection::LeadMustBeOnTheLine)?;
        self.check_plain_talk(contact).map_err(Rejection::Conversation)?;
        self.give_result(&mut row, AttemptResult::Machine);
        let message = self.campaign_rules(row.tenant, &row.campaign).machine_message.clone();
        if !message.is_empty() {
            row.contact = self.move_to_new_id(leg, contact);
            self.let_hear(&mut row, leg, ToHear::MessageAfterGreeting(message));
        }
        self.put_attempt(row);
        self.end_contact(contact, EndReason::AgentHungUp, events);
        self.queue.shorten_wrap_up(agent, Millis(0));
        Ok(())
    }

    pub(super) fn take_back_previews(&mut self, campaign: CampaignId, events: &mut Vec<Event>) {
        let previews =
            self.attempts_of(campaign).filter(|row| matches!(row.stage, Stage::Preview(_)));
        for row in previews.cloned().collect::<Vec<_>>() {
            self.end_attempt(row, events);
        }
    }
}
