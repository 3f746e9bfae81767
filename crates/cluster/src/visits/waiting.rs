//! What callers hear in a queue: the greeting, announcements from time to time, and the announcement for everybody.

use tandem_flow::{
    speech::Phrase,
    trail::Mark,
    walk::{Input, Speech, SpeechEnd, prompts},
};
use tandem_routing::{
    command::Event,
    entity::{Contact, ContactState, EndReason},
    flows::{Announced, Treatment},
    name::Name,
    time::{ClusterTime, Millis},
};

use super::{Announcement, Visit, VisitState, Waiting, follow::stop_playback};
use crate::{
    command::{Outcome, Rejection, Reply},
    feed::What,
    ids::{ContactId, TenantId},
    limits::ANNOUNCED_PER_ENTRY_MAX,
    machine::Machine,
};

/// An announcement that finds a phone ringing for a new caller, or the caller's leg in doubt, is tried again after this time.
const AGAIN: Millis = Millis(3_000);
/// A caller hears announcements while phones ring once they have waited so long. A caller whose first agent answers
/// hears none.
const WHILE_RINGING_AFTER: Millis = Millis(8_000);
/// Music between two announcements, however long they are.
const MUSIC_MIN: Millis = Millis(2_000);

impl Waiting {
    /// Call this at the end of a speech. The first announcement follows the greeting at once.
    pub(super) fn leave_time_for_music(&mut self, now: ClusterTime) {
        if self.rounds > 0 {
            self.announce_at = self.announce_at.max(now + MUSIC_MIN);
        }
    }
}

/// The place that a caller was told last, since they came to this queue.
fn last_place(visit: &Visit, queued: &Mark) -> Option<u32> {
    let marks = visit.trail.iter().rev().map(|(_, mark)| mark);
    marks
        .take_while(|mark| !matches!(mark, Mark::Queued { .. }) || *mark == queued)
        .find_map(Mark::place)
}

impl Machine {
    /// Follows the contact of a caller on the line into a queue, to an agent, and back.
    pub(super) fn follow_line(&mut self, visit: &mut Visit) {
        let Some(contact) = self.queue.contacts().get(&visit.contact) else { return };
        let queue = contact.queue;
        let place_told = match visit.state {
            _ if !contact.is_waiting() && self.hears_notice(visit) => {
                return visit.state = VisitState::Notice;
            }
            _ if !contact.is_waiting() => {
                visit.state = VisitState::Talking;
                return stop_playback(visit);
            }
            VisitState::Waiting(waiting) if waiting.queue == queue => return,
            VisitState::Waiting(waiting) => waiting.place_told,
            _ => None,
        };
        let row = self.queue.queues().get(&queue).expect("a contact has a queue");
        let mark = Mark::Queued { queue: row.name.to_string() };
        // A caller whose agent was cut off has been greeted.
        let latest = visit.trail.iter().rfind(|(_, mark)| matches!(mark, Mark::Queued { .. }));
        let is_back =
            visit.state == VisitState::Talking && latest.is_some_and(|(_, queued)| *queued == mark);
        let place_told =
            if is_back { place_told.or_else(|| last_place(visit, &mark)) } else { place_told };
        self.mark(visit, mark);
        visit.state =
            VisitState::Waiting(Waiting { queue, announce_at: self.now(), place_told, rounds: 0 });
        stop_playback(visit);
        if is_back {
            self.wait_on(visit);
        } else if !self.begin_notice(visit) {
            self.greet(visit);
        }
    }

    pub(super) fn greet(&mut self, visit: &mut Visit) {
        let greeting = self.treatment_of(visit.contact).map(|treatment| &treatment.greeting);
        let phrases = greeting.map(|names| prompts(names)).unwrap_or_default();
        if phrases.is_empty() {
            self.wait_on(visit);
        } else {
            self.speak(visit, Speech { phrases, end: SpeechEnd::GoesOn });
        }
    }

    /// Says what is due to a waiting caller who hears music, and sets the time for what comes next.
    pub(super) fn wait_on(&mut self, visit: &mut Visit) {
        let (VisitState::Waiting(mut waiting), now) = (visit.state.clone(), self.now()) else {
            return;
        };
        let mut phrases: Vec<Phrase> = self.unheard_announcement(visit).into_iter().collect();
        let treatment = self.treatment_of(visit.contact).filter(|treatment| treatment.repeats());
        if let Some((treatment, contact)) = treatment.zip(self.queue.contacts().get(&visit.contact))
        {
            let is_due = waiting.announce_at <= now && phrases.is_empty();
            if is_due && (contact.state == ContactState::Queued || self.rings_in_vain(contact)) {
                phrases = self.announcement_for(visit, contact, treatment, &mut waiting);
                waiting.announce_at = now + treatment.every;
            } else if is_due {
                waiting.announce_at = now + AGAIN;
            }
            visit.until = Some(waiting.announce_at);
        }
        visit.state = VisitState::Waiting(waiting);
        if !phrases.is_empty() {
            self.speak(visit, Speech { phrases, end: SpeechEnd::GoesOn });
        }
    }

    fn rings_in_vain(&self, contact: &Contact) -> bool {
        matches!(contact.state, ContactState::Offered { .. })
            && self.now().since(contact.arrival + contact.talked) >= WHILE_RINGING_AFTER
    }

    fn announcement_for(
        &self,
        visit: &Visit,
        contact: &Contact,
        treatment: &Treatment,
        waiting: &mut Waiting,
    ) -> Vec<Phrase> {
        let mut outlook = self.queue.outlook(contact, waiting.place_told);
        if let Some(queue) = self.queue.queues().get(&contact.queue)
            && self.rings_in_vain(contact)
        {
            outlook.place = self.queue.place_to_tell(contact, queue, waiting.place_told);
        }
        let callback_key = || self.callback_key_to_offer(self.legs().get(&visit.leg)?);
        let mut phrases = Vec::new();
        for part in &treatment.announced {
            phrases.extend(match part {
                Announced::Place => {
                    waiting.place_told = outlook.place.or(waiting.place_told);
                    outlook.place.map(Phrase::Place)
                }
                Announced::Wait => outlook.wait_minutes.map(|minutes| Phrase::Wait { minutes }),
                Announced::Callback => callback_key().map(Phrase::CallbackOffer),
            });
        }
        let turn = (waiting.rounds as usize).checked_rem(treatment.messages.len());
        phrases.extend(
            turn.and_then(|turn| treatment.messages.get(turn)).cloned().map(Phrase::Prompt),
        );
        waiting.rounds = waiting.rounds.wrapping_add(1);
        phrases
    }

    pub(super) fn leave_by_key(&mut self, visit: &mut Visit, key: char, events: &mut Vec<Event>) {
        let contact = visit.contact;
        let flow =
            self.treatment_of(contact).and_then(|treatment| treatment.exit_keys.get(&key)).cloned();
        let Some(flow) = flow.filter(|name| self.queue.flow_named(visit.tenant, name).is_some())
        else {
            return;
        };
        self.mark(visit, Mark::Pressed(key));
        self.go_on_without_contact(visit, VisitState::Gone);
        self.end_contact(contact, EndReason::ExitKey, events);
        self.enter_flow(visit, &flow);
        self.walk_on(visit, Input::GoOn, events);
    }

    pub(crate) fn mark_callback_key(&mut self, contact: ContactId, key: char) {
        if let Some(mut visit) = self.visits.get(&contact).cloned() {
            self.mark(&mut visit, Mark::Pressed(key));
            self.put_visit(visit);
        }
    }

    // --- the announcement for everybody ---------------------------------------------------------------

    /// The announcement for everybody, if it is on and new to this caller, who is then to hear it.
    pub(super) fn unheard_announcement(&self, visit: &mut Visit) -> Option<Phrase> {
        let row =
            self.announcement(visit.tenant).filter(|row| visit.announcement != Some(row.since))?;
        visit.announcement = Some(row.since);
        Some(Phrase::Prompt(row.prompt.to_string()))
    }

    pub(crate) fn announce(&mut self, tenant: TenantId, prompt: Option<&Name>) -> Outcome {
        if let Some(prompt) = prompt.filter(|name| !self.has_prompt(tenant, name.as_str())) {
            let (prompt, user) = (prompt.to_string(), "the announcement".to_owned());
            return Err(Rejection::PromptMustExist { prompt, user });
        }
        self.switch_announcement(tenant, prompt.cloned());
        Ok(Reply::Done)
    }

    pub(super) fn switch_announcement(&mut self, tenant: TenantId, prompt: Option<Name>) {
        let since = self.now();
        let telling = Some((since, ContactId::default()));
        let row = prompt.clone().map(|prompt| Announcement { tenant, prompt, since, telling });
        if row.is_some() || self.announcements.contains(&tenant) {
            self.set_announcement(tenant, row);
            self.tell_feed(tenant, What::AnnouncementSwitched { prompt });
        }
    }

    pub(crate) fn forget_announcements_without_tenant(&mut self) {
        let announcing = self.announcements.iter().map(|row| row.tenant);
        let gone: Vec<TenantId> = announcing.filter(|tenant| !self.has_tenant(*tenant)).collect();
        gone.into_iter().for_each(|tenant| self.set_announcement(tenant, None));
    }

    fn set_announcement(&mut self, tenant: TenantId, row: Option<Announcement>) {
        if let Some(before) = self.announcements.remove(&tenant) {
            self.index.remove_announcement(before);
        }
        if let Some(row) = row {
            self.index.add_announcement(&row);
            self.announcements.insert(row);
        }
    }

    /// Plays a new announcement to some of those who already wait. The next entry goes on.
    pub(crate) fn tell_waiting_callers(&mut self, tenant: TenantId) {
        let Some(row) = self.announcement(tenant).cloned() else { return };
        let Some((_, from)) = row.telling else { return };
        let mut contacts = self.queue.contacts().iter_from(&from);
        let these = contacts.by_ref().take(ANNOUNCED_PER_ENTRY_MAX);
        let waiting = these.filter(|contact| contact.tenant == tenant && contact.is_waiting());
        let visits: Vec<Visit> = waiting.filter_map(|contact| self.visit_for(contact)).collect();
        let telling = contacts.next().map(|next| (self.now() + Millis(1), next.id));
        drop(contacts);
        for mut visit in visits {
            self.follow_line(&mut visit);
            // Whoever hears something else gets it behind that.
            if visit.speech.is_none() {
                self.wait_on(&mut visit);
            }
            self.put_visit(visit);
        }
        self.set_announcement(tenant, Some(Announcement { telling, ..row }));
    }

    /// Takes another machine's announcement, without its round through the waiting callers.
    pub(crate) fn copy_announcement(&mut self, from: &Self, tenant: TenantId) {
        if let Some(row) = from.announcement(tenant) {
            self.announcements.insert(Announcement { telling: None, ..row.clone() });
        }
    }
}
