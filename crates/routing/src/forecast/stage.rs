//! Plays the callers and the agents' phones on a copy of the state. The state machine does the rest.

use std::collections::BTreeMap;

use super::Arrived;
use crate::{
    command::{Answer, Command, Event, Rejection},
    entity::{Channel, Contact, ContactState, EndReason, mix},
    ids::{AgentId, ContactId, GroupId, OfferNumber, QueueId, TenantId},
    state::State,
    time::{ClusterTime, Millis},
};

/// How long a phone rings in a queue in which none has been answered lately.
pub const USUAL_RING: Millis = Millis(3_000);
/// Playing up to one moment ends after so many commands, whatever the rules of the queues make of their callers.
const COMMANDS_MAX: u32 = 1_000_000;

/// What a caller or an agent is going to do.
enum Act {
    Answer(OfferNumber, ContactId, AgentId),
    GiveUp(ContactId),
    HangUp(ContactId),
}

/// How the callers and agents of a queue behave.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Habits {
    pub ring: Millis,
    pub talk: Millis,
    /// `None`: nobody gives up.
    pub patience: Option<Millis>,
    /// Nobody gives up in this time, and their patience counts from its end.
    pub calm: Millis,
}

/// What a random number is drawn for.
#[derive(Clone, Copy)]
pub(super) enum Draw {
    Gap,
    Likeness,
    Talk,
    Patience,
}

/// A caller's talk and patience follow from this, so every run with one seed meets the same callers.
#[derive(Debug, Clone, Copy)]
pub(super) struct Caller(pub(super) u64);

/// Counts what becomes of the callers.
pub(super) trait Audience {
    fn notice(&mut self, state: &State, event: &Event, caller: Option<Caller>);
}

pub(super) struct Stage<A> {
    pub(super) state: State,
    pub(super) habits: BTreeMap<QueueId, Habits>,
    pub(super) audience: A,
    seed: u64,
    callers: BTreeMap<ContactId, Caller>,
    agenda: BTreeMap<(ClusterTime, u64), Act>,
    planned: u64,
}

impl<A: Audience> Stage<A> {
    pub(super) fn new(state: State, seed: u64, audience: A) -> Self {
        let (habits, callers, agenda) = <_>::default();
        Self { state, habits, audience, seed, callers, agenda, planned: 0 }
    }

    pub(super) fn play_until(&mut self, end: ClusterTime) {
        for _ in 0..COMMANDS_MAX {
            let now = self.state.now();
            let due = if self.state.has_work() { Some(now) } else { self.state.next_deadline() };
            let act =
                self.agenda.first_entry().filter(|act| due.is_none_or(|due| act.key().0 < due));
            match (act, due) {
                (Some(act), _) if act.key().0 <= end => {
                    let ((at, _), act) = act.remove_entry();
                    self.act(at, act);
                }
                (None, Some(due)) if due <= end => {
                    self.command(due, &Command::ExpireDue).expect("deadlines are never refused");
                }
                _ => break,
            }
        }
    }

    /// An exponential time has no memory, so it does not matter how long somebody has waited or talked already.
    pub(super) fn meet_those_present(&mut self) {
        let present: Vec<Contact> = self.state.contacts.iter().cloned().collect();
        for contact in present {
            self.callers.insert(contact.id, Caller(!contact.id.ordinal.0));
            if !contact.is_waiting() {
                self.begin_talk(contact.id);
                continue;
            }
            self.begin_wait(contact.id);
            for (offer, agent) in contact.current_offers() {
                self.ring(offer, contact.id, agent);
            }
            if contact.state == ContactState::Unconfirmed {
                self.entry(self.state.now(), |state, events| state.confirm(contact.id, events));
            }
        }
    }

    /// Plays up to this time, and then lets a caller come who is like one of these.
    pub(super) fn arrive(&mut self, at: ClusterTime, caller: Caller, likes: &[Arrived]) {
        self.play_until(at);
        let like = self.draw(caller, Draw::Likeness).checked_rem(likes.len() as u64);
        let Some(like) = like.and_then(|at| likes.get(usize::try_from(at).ok()?)) else { return };
        let ordinal = self.state.counters.ordinal.next();
        let id = ContactId { group: GroupId::default(), ordinal };
        self.callers.insert(id, caller);
        // A queue that is full or closed refuses the caller.
        if self.entry(at, |state, events| state.arrive_like(like, events)).is_err() {
            self.callers.remove(&id);
        }
    }

    /// The state machine refuses what comes too late, such as the answer to a caller who has left. So does a real one.
    fn act(&mut self, at: ClusterTime, act: Act) {
        let contact = |id| self.state.contacts.get(&id);
        let command = match act {
            Act::Answer(offer, id, agent) => {
                let is_written = contact(id).is_some_and(|row| row.channel != Channel::Voice);
                match self.state.agents.get(&agent) {
                    Some(row) if is_written => Command::AnswerWritten {
                        tenant: row.tenant,
                        agent: row.name.clone(),
                        contact: id,
                        answer: Answer::Accept,
                    },
                    _ => Command::Accept { offer, contact: id },
                }
            }
            Act::GiveUp(id) if contact(id).is_some_and(Contact::is_waiting) => {
                Command::End { contact: id, reason: EndReason::Abandoned }
            }
            Act::GiveUp(_) => return,
            Act::HangUp(id) => Command::End { contact: id, reason: EndReason::CallerHungUp },
        };
        self.command(at, &command).ok();
    }

    pub(super) fn command(&mut self, at: ClusterTime, command: &Command) -> Result<(), Rejection> {
        self.entry(at, |state, events| state.apply(GroupId::default(), command, events)).map(drop)
    }

    fn entry<T>(
        &mut self,
        at: ClusterTime,
        run: impl FnOnce(&mut State, &mut Vec<Event>) -> T,
    ) -> T {
        let mut events = Vec::new();
        self.state.begin_entry(at);
        self.state.begin_command();
        let result = run(&mut self.state, &mut events);
        self.state.commit();
        self.state.forget_journals();
        events.iter().for_each(|event| self.notice(event));
        result
    }

    fn notice(&mut self, event: &Event) {
        let mut caller = None;
        match *event {
            Event::ContactEnqueued(id) => self.begin_wait(id),
            Event::OfferMade { offer, contact, agent } => self.ring(offer, contact, agent),
            Event::CallbackBegun { contact, .. } => self.begin_talk(contact),
            Event::ContactConnected { contact, .. } => {
                self.begin_talk(contact);
                caller = self.callers.get(&contact).copied();
            }
            Event::ContactEnded { ref contact, .. } => caller = self.callers.remove(&contact.id),
            _ => {}
        }
        self.audience.notice(&self.state, event, caller);
    }

    fn begin_wait(&mut self, id: ContactId) {
        let is_on_the_line = self.state.contacts.get(&id).is_some_and(is_on_the_line);
        if let Some((caller, Habits { patience: Some(mean), calm, .. })) = self.who(id)
            && is_on_the_line
        {
            let patience = self.exponential(caller, Draw::Patience, mean.0 as f64);
            self.plan(calm + patience, Act::GiveUp(id));
        }
    }

    fn ring(&mut self, offer: OfferNumber, id: ContactId, agent: AgentId) {
        if let Some((_, habits)) = self.who(id) {
            self.plan(habits.ring, Act::Answer(offer, id, agent));
        }
    }

    fn begin_talk(&mut self, id: ContactId) {
        if let Some((caller, habits)) = self.who(id) {
            self.plan(self.exponential(caller, Draw::Talk, habits.talk.0 as f64), Act::HangUp(id));
        }
    }

    fn who(&self, id: ContactId) -> Option<(Caller, Habits)> {
        let queue = self.state.contacts.get(&id)?.queue;
        Some((*self.callers.get(&id)?, *self.habits.get(&queue)?))
    }

    fn plan(&mut self, after: Millis, act: Act) {
        self.planned += 1;
        self.agenda.insert((self.state.now() + after, self.planned), act);
    }

    fn draw(&self, caller: Caller, what: Draw) -> u64 {
        mix(mix(mix(self.seed) ^ caller.0) ^ what as u64)
    }

    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "it is rounded, and not negative"
    )]
    pub(super) fn exponential(&self, caller: Caller, what: Draw, mean_ms: f64) -> Millis {
        let uniform = ((self.draw(caller, what) >> 11) + 1) as f64 / (1_u64 << 53) as f64;
        Millis((-uniform.ln() * mean_ms).round() as u64)
    }
}

/// Messages, e-mails and callbacks may wait for hours without anybody minding, so they are in no mean wait.
/// Nor are test calls.
pub(super) fn is_on_the_line(contact: &Contact) -> bool {
    matches!(contact.channel, Channel::Voice | Channel::Chat)
        && contact.callback.is_none()
        && contact.tenant != TenantId::TESTS
}
