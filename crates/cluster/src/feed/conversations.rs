//! Derives the records of holds and consultations, from the rows before and after a command.
//!
//! What ends stands before the command's other records, and what begins after them. So every hold and consultation
//! lies between a contact's connection and its transfer or end.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    entity::{Contact, ContactState},
    name::Name,
    table::{Row, Table},
    time::ClusterTime,
};

use super::{
    What,
    derive::{Noting, latest},
};
use crate::{
    calls::{
        conversation::{Party, Purpose, ThirdParty},
        leg::LegRole,
    },
    ids::{AgentId, ContactId, LegId},
};

/// Whom an agent consults. Appended to, never reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Consulted {
    Agent(Name),
    /// Until one of its agents answers.
    Queue(Name),
    Outside,
}

/// What has happened in a consultation. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConsultationStep {
    Begun,
    Answered,
    /// They have joined the caller.
    Joined,
    Ended,
}

/// A call with an agent, before or after the command.
#[derive(Clone, Copy)]
struct Talk<'a> {
    row: &'a Contact,
    agent: AgentId,
    /// Not the target of a blind transfer.
    consults: Option<ThirdParty>,
    guests: &'a [LegId],
}

/// A call whose hold or consultation the command may have changed.
pub(super) struct Change<'a> {
    before: Option<Talk<'a>>,
    after: Option<Talk<'a>>,
}

impl<'a> Talk<'a> {
    fn of(
        row: Option<&'a Contact>,
        third: Option<ThirdParty>,
        guests: &'a [LegId],
    ) -> Option<Self> {
        let row = row?;
        let ContactState::Connected { agent, .. } = row.state else { return None };
        let consults = third.filter(|third| third.purpose != Purpose::Transfer);
        Some(Self { row, agent, consults, guests })
    }

    /// Everybody whom the agent consults, or who has joined.
    fn parties(self) -> impl Iterator<Item = ThirdParty> {
        let joined = |leg: &LegId| ThirdParty {
            party: Party::Answered(*leg),
            purpose: Purpose::ThreeWay,
            second_call: None,
        };
        self.guests.iter().map(joined).chain(self.consults)
    }
}

impl Change<'_> {
    /// True when these are one consultation, before and after the command.
    fn goes_on(&self, was: ThirdParty, is: ThirdParty) -> bool {
        let (Some(before), Some(after)) = (self.before, self.after) else { return false };
        let is_same = match (was.party, is.party) {
            (Party::Queued(_), Party::Answered(leg)) => !before.guests.contains(&leg),
            (Party::Queued(_), _) => was.party == is.party,
            _ => was.party.leg() == is.party.leg(),
        };
        is_same && before.agent == after.agent
    }
}

/// Who holds the caller, and since when.
fn hold(talk: Option<Talk<'_>>) -> Option<(AgentId, ClusterTime)> {
    talk.and_then(|talk| Some((talk.agent, talk.row.on_hold?)))
}

impl<'a> Noting<'a> {
    pub(super) fn conversation_changes(&self) -> Vec<Change<'a>> {
        let (contacts, conversations) =
            (self.machine.queue.contacts(), self.machine.conversations());
        // A phone's own hold makes no row of a conversation.
        let held = contacts.changed().filter(|(id, before)| {
            before.iter().copied().chain(contacts.get(id)).any(|row| row.on_hold.is_some())
        });
        let conferences = self.machine.conferences();
        let mut ids: BTreeSet<ContactId> = held.map(|(id, _)| *id).collect();
        ids.extend(conversations.changed().map(|(id, _)| *id));
        ids.extend(conferences.changed().map(|(id, _)| *id));
        let change = |id: &ContactId| Change {
            before: Talk::of(
                found(contacts, id),
                found(conversations, id).and_then(|row| row.third()),
                found(conferences, id).map_or(&[], |row| &row.guests),
            ),
            after: Talk::of(
                contacts.get(id),
                self.machine.third_of(*id),
                self.machine.guests_of(*id),
            ),
        };
        ids.iter().map(change).collect()
    }

    pub(super) fn conversations_ended(&mut self, changes: &[Change<'_>]) {
        for change @ &Change { before, after, .. } in changes {
            let Some(talk) = before else { continue };
            for was in talk.parties() {
                if !after.into_iter().flat_map(Talk::parties).any(|is| change.goes_on(was, is)) {
                    self.consultation(talk, was, ConsultationStep::Ended);
                }
            }
            if let Some((_, since)) = hold(before)
                && hold(before) != hold(after)
            {
                let ((contact, queue, agent), lasted) = (self.names(talk), self.now().since(since));
                self.push(talk.row.tenant, What::HoldEnded { contact, queue, agent, lasted });
            }
        }
    }

    pub(super) fn conversations_begun(&mut self, changes: &[Change<'_>]) {
        for change @ &Change { before, after, .. } in changes {
            let Some(talk) = after else { continue };
            if hold(after).is_some() && hold(before) != hold(after) {
                let (contact, queue, agent) = self.names(talk);
                self.push(talk.row.tenant, What::HoldBegun { contact, queue, agent });
            }
            for is in talk.parties() {
                let was =
                    before.into_iter().flat_map(Talk::parties).find(|was| change.goes_on(*was, is));
                let steps: &[ConsultationStep] = match was {
                    // The conference has a new agent, and goes on under their name.
                    None if is.purpose == Purpose::ThreeWay
                        && before.is_some_and(|talk| talk.consults.is_some()) =>
                    {
                        &[
                            ConsultationStep::Begun,
                            ConsultationStep::Answered,
                            ConsultationStep::Joined,
                        ]
                    }
                    None => &[ConsultationStep::Begun],
                    Some(was)
                        if was.party != is.party && matches!(is.party, Party::Answered(_)) =>
                    {
                        &[ConsultationStep::Answered]
                    }
                    Some(was)
                        if (was.purpose, is.purpose) == (Purpose::Consult, Purpose::ThreeWay) =>
                    {
                        &[ConsultationStep::Joined]
                    }
                    Some(_) => &[],
                };
                steps.iter().for_each(|step| self.consultation(talk, is, *step));
            }
        }
    }

    fn names(&self, talk: Talk<'_>) -> (ContactId, Name, Name) {
        (talk.row.id, self.queue(talk.row.queue), self.agent_name(talk.agent).0)
    }

    fn consultation(&mut self, talk: Talk<'_>, third: ThirdParty, step: ConsultationStep) {
        let Some(with) = self.consulted(third.party) else { return };
        let (contact, queue, agent) = self.names(talk);
        self.push(talk.row.tenant, What::Consultation { contact, queue, agent, with, step });
    }

    fn consulted(&self, party: Party) -> Option<Consulted> {
        Some(match party {
            Party::Queued(waiting) => {
                Consulted::Queue(self.queue(latest(self.machine.queue.contacts(), &waiting)?.queue))
            }
            Party::Ringing { leg, .. } | Party::Answered(leg) => {
                match latest(self.machine.legs(), &leg)?.role {
                    LegRole::Agent { agent, .. } => Consulted::Agent(self.agent_name(agent).0),
                    _ => Consulted::Outside,
                }
            }
        })
    }
}

/// A row as the running command found it.
pub(crate) fn found<'a, R: Row>(table: &'a Table<R>, key: &R::Key) -> Option<&'a R> {
    table.changed().find(|(id, _)| *id == key).map_or_else(|| table.get(key), |(_, row)| row)
}
