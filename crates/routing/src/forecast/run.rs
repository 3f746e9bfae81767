//! One run of a forecast: it plays the callers and the agents' phones, and the state machine does the rest.

use std::collections::BTreeMap;

use super::{Forecast, Traffic};
use crate::{
    command::{Answer, Command, Event, Rejection},
    entity::{Channel, Contact, ContactState, EndReason, mix},
    ids::{AgentId, ContactId, GroupId, OfferNumber, QueueId, TenantId},
    limits::EXPECTED_HANDLE_MS,
    state::State,
    time::{ClusterTime, Millis},
};

/// How long a phone rings in a queue in which none has been answered lately.
const USUAL_RING: Millis = Millis(3_000);
/// A run ends after so many commands, whatever the rules of its queues make of its callers.
const COMMANDS_MAX: u32 = 1_000_000;

/// What a caller or an agent is going to do.
enum Act {
    /// With the caller's number among all that arrive.
    Arrive(u64),
    Answer(OfferNumber, ContactId, AgentId),
    GiveUp(ContactId),
    HangUp(ContactId),
}

/// How the callers and agents of a queue have behaved lately.
#[derive(Clone, Copy)]
struct Habits {
    ring: Millis,
    talk: Millis,
    /// `None`: nobody has given up.
    patience: Option<Millis>,
}

/// What a random number is drawn for.
#[derive(Clone, Copy)]
enum Draw {
    Gap,
    Likeness,
    Talk,
    Patience,
}

pub(super) struct Run<'a> {
    state: State,
    traffic: &'a Traffic,
    seed: u64,
    forecast: &'a mut Forecast,
    habits: BTreeMap<QueueId, Habits>,
    /// Each caller's number, from which their talk and patience are drawn.
    callers: BTreeMap<ContactId, u64>,
    agenda: BTreeMap<(ClusterTime, u64), Act>,
    planned: u64,
}

impl<'a> Run<'a> {
    pub(super) fn new(
        state: State,
        traffic: &'a Traffic,
        seed: u64,
        forecast: &'a mut Forecast,
    ) -> Self {
        let habits = state.queues.iter().map(|queue| {
            let lately = state.counted_lately(queue.id);
            let talk = lately.talk.0.checked_div(lately.handled.into());
            // Those who were answered would have waited longer, so their waits count too.
            let waited = lately.wait_answered.0 + lately.wait_abandoned.0;
            let habits = Habits {
                ring: lately.ring_time().unwrap_or(USUAL_RING),
                talk: Millis(talk.unwrap_or(EXPECTED_HANDLE_MS)),
                patience: waited.checked_div(lately.abandoned.into()).map(Millis),
            };
            (queue.id, habits)
        });
        let (habits, callers, agenda) = (habits.collect(), BTreeMap::new(), BTreeMap::new());
        Self { state, traffic, seed, forecast, habits, callers, agenda, planned: 0 }
    }

    pub(super) fn play(mut self, change: Option<&Command>) -> Result<(), Rejection> {
        let end = self.state.now() + self.forecast.horizon;
        self.meet_those_present();
        self.expect_caller(0);
        if let Some(command) = change {
            self.command(self.state.now(), command)?;
        }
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
                (None, Some(due)) if due <= end => self.command(due, &Command::ExpireDue)?,
                _ => break,
            }
        }
        for contact in self.state.contacts.iter().filter(|row| row.is_waiting()) {
            count_wait(self.forecast, contact, end);
        }
        Ok(())
    }

    /// An exponential time has no memory, so it does not matter how long somebody has waited or talked already.
    fn meet_those_present(&mut self) {
        let present: Vec<Contact> = self.state.contacts.iter().cloned().collect();
        for contact in present {
            self.callers.insert(contact.id, !contact.id.ordinal.0);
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

    /// The state machine refuses what comes too late, such as the answer to a caller who has left. So does a real one.
    fn act(&mut self, at: ClusterTime, act: Act) {
        let contact = |id| self.state.contacts.get(&id);
        let command = match act {
            Act::Arrive(caller) => return self.arrive(at, caller),
            Act::Answer(offer, id, agent) => {
                let is_written = contact(id).is_some_and(|row| row.channel != Channel::Voice);
                match self.state.agents.get(&agent).filter(|_| is_written) {
                    Some(row) => Command::AnswerWritten {
                        tenant: row.tenant,
                        agent: row.name.clone(),
                        contact: id,
                        answer: Answer::Accept,
                    },
                    None => Command::Accept { offer, contact: id },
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

    fn arrive(&mut self, at: ClusterTime, caller: u64) {
        let arrived = &self.traffic.arrived;
        let like = self.draw(caller, Draw::Likeness) % arrived.len() as u64;
        let Some(like) = usize::try_from(like).ok().and_then(|at| arrived.get(at)) else { return };
        let ordinal = self.state.counters.ordinal.next();
        self.callers.insert(ContactId { group: GroupId::default(), ordinal }, caller);
        // A queue that is full or closed refuses the caller.
        self.entry(at, |state, events| state.arrive_like(like, events)).ok();
        self.expect_caller(caller + 1);
    }

    fn command(&mut self, at: ClusterTime, command: &Command) -> Result<(), Rejection> {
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
        let now = self.state.now();
        match *event {
            Event::ContactEnqueued(id) => self.begin_wait(id),
            Event::OfferMade { offer, contact, agent } => self.ring(offer, contact, agent),
            Event::CallbackBegun { contact, .. } => self.begin_talk(contact),
            Event::ContactConnected { contact, agent, .. } => {
                self.begin_talk(contact);
                if let Some(row) = self.state.contacts.get(&contact) {
                    count_wait(self.forecast, row, now);
                }
                if let Some(row) = self.state.agents.get(&agent) {
                    self.forecast.sites.entry(row.site).or_default().answered += 1;
                }
            }
            Event::ContactEnded { ref contact, reason } if contact.is_waiting() => {
                count_wait(self.forecast, contact, now);
                let site = self.forecast.sites.entry(contact.serving).or_default();
                site.abandoned += u64::from(reason == EndReason::Abandoned);
            }
            _ => {}
        }
    }

    fn expect_caller(&mut self, caller: u64) {
        let Traffic { arrived, within } = self.traffic;
        if !arrived.is_empty() {
            let mean_ms = within.0 as f64 / arrived.len() as f64;
            self.plan(self.exponential(caller, Draw::Gap, mean_ms), Act::Arrive(caller));
        }
    }

    fn begin_wait(&mut self, id: ContactId) {
        let is_on_the_line = self.state.contacts.get(&id).is_some_and(is_on_the_line);
        if let Some((caller, Habits { patience: Some(mean), .. })) = self.who(id)
            && is_on_the_line
        {
            self.plan(self.exponential(caller, Draw::Patience, mean.0 as f64), Act::GiveUp(id));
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

    fn who(&self, id: ContactId) -> Option<(u64, Habits)> {
        let queue = self.state.contacts.get(&id)?.queue;
        Some((*self.callers.get(&id)?, *self.habits.get(&queue)?))
    }

    fn plan(&mut self, after: Millis, act: Act) {
        self.planned += 1;
        self.agenda.insert((self.state.now() + after, self.planned), act);
    }

    fn draw(&self, caller: u64, what: Draw) -> u64 {
        mix(mix(mix(self.seed) ^ caller) ^ what as u64)
    }

    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "it is rounded, and not negative"
    )]
    fn exponential(&self, caller: u64, what: Draw, mean_ms: f64) -> Millis {
        let uniform = ((self.draw(caller, what) >> 11) + 1) as f64 / (1_u64 << 53) as f64;
        Millis((-uniform.ln() * mean_ms).round() as u64)
    }
}

/// Messages, e-mails and callbacks may wait for hours without anybody minding, so they are in no mean wait.
/// Nor are test calls.
fn is_on_the_line(contact: &Contact) -> bool {
    matches!(contact.channel, Channel::Voice | Channel::Chat)
        && contact.callback.is_none()
        && contact.tenant != TenantId::TESTS
}

fn count_wait(forecast: &mut Forecast, contact: &Contact, until: ClusterTime) {
    if is_on_the_line(contact) {
        let site = forecast.sites.entry(contact.serving).or_default();
        site.contacts += 1;
        site.waited += contact.waited(until);
    }
}
