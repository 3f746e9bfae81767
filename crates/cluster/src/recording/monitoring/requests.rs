//! What an agent asks about their call's recording, and their call for help.

use tandem_routing::{name::Name, time::ClusterTime};

use super::{BEEPS_PER_PAUSE, Pause};
use crate::{
    calls::leg::Owner,
    command::{LegFact, Outcome, Rejection, Reply},
    feed::What,
    ids::{AgentId, ContactId, TenantId},
    machine::Machine,
};

impl Machine {
    /// Begins a pause, or gives a running one its full time again.
    pub(crate) fn begin_pause(&mut self, id: ContactId) {
        let queue =
            self.queue.contacts().get(&id).and_then(|row| self.queue.queues().get(&row.queue));
        let since = self.now();
        let until = since + self.queue.pause_max(queue.expect("a contact has a queue"));
        self.update_monitoring(id, |row| {
            row.pause = Some(match row.pause {
                Some(running) => {
                    if running.is_confirmed {
                        row.beep();
                    }
                    Pause { until, ..running }
                }
                None => Pause { since, until, is_confirmed: false },
            });
        });
    }

    pub(crate) fn end_pause(&mut self, id: ContactId) {
        if self.monitorings.get(&id).is_some_and(|row| row.pause.is_some()) {
            self.update_monitoring(id, |row| {
                row.pause = None;
                row.beep_serial = row.resumed_serial().wrapping_add(BEEPS_PER_PAUSE);
            });
        }
    }

    /// The relay of a caller's leg has stopped for the pause that began at this time.
    pub(crate) fn leg_paused(&mut self, proposer: Owner, fact: &LegFact<ClusterTime>) -> Outcome {
        let id = self.owned(proposer, fact)?.contact;
        let pause = self.monitorings.get(&id).and_then(|row| row.pause);
        if let Some(pause) = pause.filter(|pause| pause.since == fact.fact && !pause.is_confirmed) {
            let confirmed = Pause { is_confirmed: true, ..pause };
            self.update_monitoring(id, |row| {
                row.pause = Some(confirmed);
                row.beep();
            });
        }
        Ok(Reply::Done)
    }

    pub(crate) fn ask_for_help(&mut self, id: ContactId, agent: AgentId) {
        let now = self.now();
        let is_new = self.monitorings.get(&id).is_none_or(|row| row.help.is_none());
        self.update_monitoring(id, |row| {
            row.help = row.help.or(Some(now));
            row.beep();
        });
        let contact = self.queue.contacts().get(&id).expect("the agent talks");
        let (tenant, queue) = (
            contact.tenant,
            self.queue.queues().get(&contact.queue).expect("a contact has a queue").name.clone(),
        );
        if is_new {
            self.tell_feed(
                tenant,
                What::HelpAsked { contact: id, queue, agent: self.name_for(tenant, agent) },
            );
        }
    }

    /// Refuses a caller whose conversation could not go on. `named` is the queue that their flow has chosen.
    pub(crate) fn check_recordable(
        &self,
        called: &Name,
        named: Option<(TenantId, &str)>,
    ) -> Result<(), Rejection> {
        let queue = match named {
            Some((tenant, name)) => {
                name.parse().ok().and_then(|name| self.queue.queue_named(tenant, &name))
            }
            None => self
                .queue
                .numbers()
                .get(called)
                .and_then(|number| self.queue.queues().get(&number.queue)),
        };
        match queue {
            Some(queue)
                if self.queue.recording_rules(queue).is_some_and(|rules| rules.is_required)
                    && self.obstacle_to_recording(queue.tenant).is_some() =>
            {
                Err(Rejection::CallMustBeRecordable(queue.name.clone()))
            }
            _ => Ok(()),
        }
    }
}
