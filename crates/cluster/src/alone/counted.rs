//! Counts a call once, although it ends twice.
//!
//! The cluster may end a call or a consultation between a cut and its notice, while the site goes on with it. Its figures are
//! counted by then, and cannot be taken back. So the merge notes what they have, and the second end leaves that out.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    entity::{QueueInterval, contact_bytes},
    name::Name,
    time::Millis,
    versions::SAFE_DEFAULTS_SINCE,
};

use super::{Consultation, ConsultationPart, Contest, Figure, Past, Sums};
use crate::{
    ids::{ContactId, TenantId},
    machine::Machine,
    rows::rows,
};

/// Something of a call whose end the cluster has counted, although it goes on. Stored, so only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Counted {
    /// The caller's stay in this queue, while they wait.
    Wait(Name),
    /// The same, while they talk.
    Conversation(Name),
    /// A consultation that this queue has answered.
    Consultation(Name),
    /// The length of the conversation or consultation that was running in this queue.
    Talk(Name),
    /// The call as a whole: for its called number, or as an outgoing call.
    Call,
}

/// What the figures of a contact have yet to leave out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CountedEnds {
    pub contact: ContactId,
    pub tenant: TenantId,
    pub counted: Vec<Counted>,
}

rows! {
    CountedEnds by ContactId: |row| (row.tenant, row.contact), |id| contact_bytes(*id);
}

impl CountedEnds {
    /// False if there is no such entry.
    fn remove(&mut self, entry: &Counted) -> bool {
        let found = self.counted.iter().position(|known| known == entry);
        found.map(|at| self.counted.remove(at)).is_some()
    }

    /// Takes what is counted already out of the sums of one event in this queue.
    fn leave_out(&mut self, queue: &Name, sums: &mut QueueInterval) {
        let wait = Counted::Wait(queue.clone());
        let conversation = Counted::Conversation(queue.clone());
        let talk = Counted::Talk(queue.clone());
        if self.counted.contains(&talk) {
            sums.hold = Millis(0);
            if std::mem::take(&mut sums.talk) > Millis(0) {
                self.remove(&talk);
            }
        }
        let left = sums.abandoned + sums.ended_waiting + sums.turned_away + sums.overflowed_out;
        if sums.handled > 0 {
            // A conversation may also end by a requeue, so the consultation's entry goes first.
            if self.remove(&Counted::Consultation(queue.clone())) || self.remove(&conversation) {
                sums.handled -= 1;
            }
        } else if sums.requeued > 0 && self.remove(&conversation) {
            sums.requeued -= 1;
            self.counted.push(wait);
        } else if sums.answered + sums.called_back > 0 && self.remove(&wait) {
            *sums = QueueInterval::default();
            self.counted.push(conversation);
        } else if left > 0 && self.remove(&wait) {
            *sums = QueueInterval::default();
        }
    }
}

impl Contest {
    pub(super) fn note_counted(&mut self, counted: Counted) {
        self.withheld.push((0, Past::Counted(counted)));
    }

    /// Notes that the cluster has counted the end of the stay in this queue with which the site's account begins.
    pub(super) fn note_counted_stay(&mut self, queue: Name) {
        if self.take_begun_conversation_back(&queue) {
            self.note_counted(Counted::Conversation(queue.clone()));
            self.note_counted(Counted::Talk(queue));
        } else {
            self.note_counted(Counted::Wait(queue));
        }
        self.note_counted(Counted::Call);
    }

    /// The last figures of a merged account count a conversation that only the site had as a new one. False if they have none.
    fn take_begun_conversation_back(&mut self, queue: &Name) -> bool {
        let answered = QueueInterval { answered: 1, ..QueueInterval::default() };
        let begun = Figure::new(self.tenant, queue, Sums::Queue(answered));
        let last = self.withheld.iter_mut().rev().find_map(|(_, fact)| {
            if let Past::Figures { figures, .. } = fact { Some(figures) } else { None }
        });
        let figures = last.expect("a merged account ends with the conversations that differ");
        let found = figures.iter().position(|figure| *figure == begun);
        found.map(|at| figures.remove(at)).is_some()
    }

    pub(super) fn has_counted_call(&self) -> bool {
        self.withheld.iter().any(|(_, fact)| *fact == Past::Counted(Counted::Call))
    }
}

impl Machine {
    pub(super) fn minds_counted_ends(&self) -> bool {
        self.header().machine_version >= SAFE_DEFAULTS_SINCE
    }

    /// Takes over the notes of an account that is about to be counted.
    pub(super) fn keep_counted_ends(&mut self, account: &Contest) {
        let &Contest { contact, tenant, .. } = account;
        let mut counted =
            self.counted_ends.get(&contact).map(|row| row.counted.clone()).unwrap_or_default();
        for (_, fact) in &account.withheld {
            match fact {
                Past::Counted(entry) => counted.push(entry.clone()),
                Past::Consultation(Consultation {
                    queue,
                    part: ConsultationPart::Repeated,
                    ..
                }) if self.minds_counted_ends() => {
                    counted.push(Counted::Consultation(queue.clone()));
                    counted.push(Counted::Talk(queue.clone()));
                }
                _ => {}
            }
        }
        if !counted.is_empty() {
            self.counted_ends.insert(CountedEnds { contact, tenant, counted });
            // The queue then hands its figures out, instead of counting them.
            self.queue.withhold(contact);
        }
    }

    /// The part of a contact's figure that the cluster has not counted yet.
    pub(super) fn uncounted(&mut self, contact: ContactId, mut figure: Figure) -> Option<Figure> {
        let Some(row) = self.counted_ends.get(&contact) else { return Some(figure) };
        let name = figure.plain_name();
        match &mut figure.sums {
            Sums::Queue(sums) => {
                if let Some(queue) = name {
                    self.counted_ends.update(&contact, |row| row.leave_out(&queue, sums));
                }
                Some(figure)
            }
            Sums::Number(_) | Sums::QueuesCalls(_) | Sums::AgentsCalls(_) => {
                (!row.counted.contains(&Counted::Call)).then_some(figure)
            }
            Sums::Site(_) | Sums::Agent(_) | Sums::Break(_) => Some(figure),
        }
    }

    /// The same for a fact of its account.
    pub(super) fn uncounted_fact(&mut self, contact: ContactId, fact: &Past) -> Option<Past> {
        match fact {
            Past::Figures { quarter, figures } => {
                let rest =
                    figures.iter().cloned().filter_map(|figure| self.uncounted(contact, figure));
                Some(Past::Figures { quarter: *quarter, figures: rest.collect() })
            }
            Past::Consultation(Consultation { part: ConsultationPart::Repeated, .. })
                if self.minds_counted_ends() =>
            {
                None
            }
            Past::Consultation(noted) => {
                let figure = self.uncounted(contact, noted.figure()?)?;
                Some(Past::Figures { quarter: None, figures: vec![figure] })
            }
            other => Some(other.clone()),
        }
    }

    /// Forgets the notes of contacts whose last figures the running command has counted.
    pub(crate) fn forget_counted_ends(&mut self) {
        let is_over =
            |id: &ContactId| !self.queue.contacts().contains(id) && !self.contests.contains(id);
        let noted = self.counted_ends.iter().map(|row| row.contact);
        for contact in noted.filter(is_over).collect::<Vec<_>>() {
            self.count_colleagues_conversations(contact);
            self.counted_ends.remove(&contact);
            self.queue.stop_withholding(contact);
        }
    }

    /// A consultation has no second end if its colleague has got the call, and lost it again. That conversation and the
    /// caller's wait behind it were counted, so they need an offer and an answer of their own.
    fn count_colleagues_conversations(&mut self, contact: ContactId) {
        let Some(row) = self.counted_ends.get(&contact).cloned() else { return };
        for entry in &row.counted {
            if let Counted::Consultation(queue) = entry {
                let begun = QueueInterval { offered: 1, answered: 1, ..QueueInterval::default() };
                self.count_now(&Figure::new(row.tenant, queue, Sums::Queue(begun)));
            }
        }
    }
}
