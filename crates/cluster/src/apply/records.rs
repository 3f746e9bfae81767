//! Completes the record of each contact that ends, and counts the contact in the figures of numbers and of agents' own calls.

use tandem_routing::{
    command::Event,
    entity::{EndReason, QueueInterval},
    time::Millis,
};

use crate::{
    alone::{Figure, Sums},
    feed::latest,
    figures::teams::Member,
    history::{EndedContact, record::Teams},
    ids::{ContactId, TenantId},
    machine::Machine,
    outgoing::{About, OutgoingSums},
};

impl Machine {
    /// Notes who has left an agent, and completes the records of those who have ended.
    pub(crate) fn keep_records(&mut self, events: &[Event]) {
        for event in events {
            match *event {
                Event::ContactTransferred { contact, agent, queue, talk } => {
                    self.note_passage(contact, agent, Some((queue, talk)));
                }
                Event::ContactRequeued { contact, agent } => {
                    self.note_passage(contact, agent, None)
                }
                Event::ContactEnded { ref contact, .. } => self.complete_record(contact.id),
                _ => {}
            }
        }
    }

    fn complete_record(&mut self, id: ContactId) {
        let found =
            self.history.iter().rposition(|row| row.contact.id == id && row.record.is_none());
        if let Some(at) = found {
            let mut record = self.record_of(&self.history[at]);
            let closed = self.close_outgoing(id, self.history[at].reason, record.way.talked());
            if let Some((about, Some(sums))) = &closed {
                self.count_own_call(self.history[at].contact.tenant, id, about, sums);
            }
            record.outgoing = closed.map(|(about, _)| about);
            let EndedContact { contact, reason, ended, .. } = &self.history[at];
            let (tenant, called) = (contact.tenant, contact.called.clone());
            let placer = record.outgoing.as_ref().and_then(|about| about.agent.as_ref());
            let of_placer = placer.and_then(|agent| self.queue.team_of_agent_named(tenant, agent));
            record.teams = Teams { of_placer, ..self.teams_of(contact, &record.way) };
            let target =
                latest(self.queue.queues(), &contact.queue).map(|row| row.rules.answer_within);
            let (waited, target) = (contact.wait_and_talk(*ended).0, target.unwrap_or_default());
            let mut sums =
                QueueInterval { offered: 1, talk: record.way.talked(), ..QueueInterval::default() };
            if record.way.talks.is_empty() {
                let counted = self.queue.counted_reason(*reason, waited, target);
                sums.count_end_of_wait(counted, waited, target);
            } else {
                sums.count_answer(waited, Millis(0), target);
                sums.handled = 1;
            }
            // An agent who waits for a colleague has called no number, nor has anybody whom we have called.
            if *reason != EndReason::Consultation && record.outgoing.is_none() {
                self.count_of(id, Figure::new(tenant, &called, Sums::Number(sums)));
            }
            // Without a clock the record gets its time when it is read.
            self.history[at].record = self.queue.utc().map(|_| record);
        }
        self.forget_passage(id);
    }

    fn count_own_call(
        &mut self,
        tenant: TenantId,
        id: ContactId,
        about: &About,
        sums: &OutgoingSums,
    ) {
        self.count_of(id, Figure::new(tenant, &about.queue, Sums::QueuesCalls(sums.clone())));
        if let Some(agent) = &about.agent {
            let team = self.queue.team_of_agent_named(tenant, agent);
            let name = Member::of(agent, team.as_ref()).to_string();
            self.count_of(id, Figure { tenant, name, sums: Sums::AgentsCalls(sums.clone()) });
        }
    }
}
