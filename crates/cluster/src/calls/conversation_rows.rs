//! Finds, changes and removes conversations, and tells the queue who is on hold.

use tandem_routing::{Hold, command::Event, entity::EndReason, table::Table};

use super::conversation::{Conversation, LastRequests, Party, Stage, ThirdParty};
use crate::{
    ids::{ContactId, LegId, TenantId},
    machine::Machine,
};

impl Machine {
    /// Calls whose agent has held, consulted or transferred.
    #[must_use]
    pub fn conversations(&self) -> &Table<Conversation> {
        &self.conversations
    }

    pub(crate) fn third_of(&self, contact: ContactId) -> Option<ThirdParty> {
        self.conversations.get(&contact)?.third()
    }

    pub(crate) fn set_stage(&mut self, contact: ContactId, stage: Stage) {
        self.update_conversation(contact, |row| row.stage = stage);
        self.follow_hold(contact);
    }

    /// Changes the row of a live contact's conversation, which it creates if there is none.
    pub(crate) fn update_conversation(
        &mut self,
        contact: ContactId,
        change: impl FnOnce(&mut Conversation),
    ) {
        let fresh = || {
            let tenant = self.queue.contacts().get(&contact)?.tenant;
            Some(Conversation {
                contact,
                tenant,
                stage: Stage::Talking,
                done: LastRequests::default(),
            })
        };
        let Some(mut row) = self.conversations.get(&contact).cloned().or_else(fresh) else {
            return;
        };
        self.index.remove_conversation(&row);
        change(&mut row);
        self.index.add_conversation(&row);
        self.conversations.insert(row);
    }

    /// Forgets a conversation. Its legs are left to the caller of this function.
    pub(crate) fn close_conversation(&mut self, id: ContactId, events: &mut Vec<Event>) {
        let Some(row) = self.conversations.remove(&id).cloned() else { return };
        self.index.remove_conversation(&row);
        self.set_guests(id, Vec::new());
        if let Some(third) = row.third() {
            self.leave_line(third, events);
        }
    }

    pub(crate) fn leave_line(&mut self, third: ThirdParty, events: &mut Vec<Event>) {
        if let Party::Queued(waiting) = third.party
            && self.queue.contacts().contains(&waiting)
        {
            self.end_contact(waiting, EndReason::Consultation, events);
        }
    }

    /// Tells the queue whether a caller is on hold, for statistics and supervisors.
    pub(crate) fn follow_hold(&mut self, contact: ContactId) {
        let hold = if self.is_on_hold(contact) { Hold::Begins } else { Hold::Ends };
        self.queue.set_hold(contact, hold);
    }

    /// Connects a caller who has no agent with the outside party on this leg.
    pub(crate) fn connect_outside(&mut self, tenant: TenantId, contact: ContactId, leg: LegId) {
        let stage = Stage::Outside(leg);
        self.conversations.insert(Conversation {
            contact,
            tenant,
            stage,
            done: LastRequests::default(),
        });
    }
}
