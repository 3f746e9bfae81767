//! The rating that a caller gives after their agent has hung up.

use tandem_flow::{
    limits::USUAL_TRIES,
    speech::own,
    trail::Mark,
    walk::{Speech, SpeechEnd, prompts},
};
use tandem_routing::entity::{Contact, ContactState};

use super::{Subject, Visit, VisitState, aside::Aside};
use crate::{feed::What, machine::Machine};

const KEY_WITHIN_MS: u32 = 5_000;

impl Machine {
    /// True when the caller of a contact that has ended is asked.
    pub(super) fn ask_for_rating(&mut self, contact: &Contact) -> bool {
        let ContactState::Connected { agent, .. } = contact.state else { return false };
        let wants = |row: &&_| self.queue.treatment(row).is_some_and(|treatment| treatment.rating);
        let queue = self.queue.queues().get(&contact.queue).filter(wants);
        let Some((queue, agent)) = queue.zip(self.queue.agents().get(&agent)) else { return false };
        let Some(mut visit) = self.visit_for(contact) else { return false };
        let (queue, agent) = (queue.name.clone(), agent.name.clone());
        let subject = Subject::Rating { queue: queue.clone(), agent: agent.clone() };
        self.count_visit(visit.tenant, subject, |counts| counts.entered += 1);
        // The agent has hung up while the caller typed. No step takes those digits any more.
        if self.aside_of(contact.id) == Some(Aside::Collect) {
            visit.walk.leave();
        }
        visit.state = VisitState::Rating { queue, agent, tries: 0 };
        self.speak(&mut visit, question(&[own::RATE]));
        self.put_visit(visit);
        true
    }

    /// Takes a key, or that none came.
    pub(super) fn rate(&mut self, visit: &mut Visit, key: Option<char>) {
        let VisitState::Rating { queue, agent, tries } = visit.state.clone() else { return };
        if let Some(key @ '1'..='5') = key {
            let rating = key as u8 - b'0';
            self.mark(visit, Mark::Rated(rating));
            self.tell_feed(
                visit.tenant,
                What::ContactRated { contact: visit.contact, queue, agent, rating },
            );
            return self.say_goodbye(visit, &[own::THANK_YOU]);
        }
        let (mark, excuse) = match key {
            Some(_) => (Mark::WrongInput, own::WRONG_INPUT),
            None => (Mark::NoInput, own::NO_INPUT),
        };
        self.mark(visit, mark);
        if tries + 1 >= USUAL_TRIES {
            return self.say_goodbye(visit, &[own::THANK_YOU]);
        }
        visit.state = VisitState::Rating { queue, agent, tries: tries + 1 };
        self.speak(visit, question(&[excuse, own::RATE]));
    }
}

fn question(words: &[&str]) -> Speech {
    Speech { phrases: prompts(words), end: SpeechEnd::Pause { ms: KEY_WITHIN_MS } }
}
