//! What follows every command. A command changes only the rows that it is about, and these steps bring all others into line.
//!
//! The steps find their work in the rows that the command has changed, and in the queue's events. To *compose* events is to
//! make the legs fit them, and each event is composed once. The order is a rule of the log: another order gives other rows,
//! and so needs a new machine version.

use tandem_routing::command::Event;

use crate::machine::Machine;

impl Machine {
    /// Brings all other rows into line with a command, whose events begin at `first_event`.
    pub(crate) fn follow_command(&mut self, first_event: usize, events: &mut Vec<Event>) {
        self.make_legs_of_command(first_event, events);
        self.deal_with_lost_nodes(events);
        self.follow_legs(events);
        self.protect_emergency_calls(events);
        self.keep_accounts(events.get(first_event..).unwrap_or_default());
    }

    /// Comes first, because the later phases look at the legs.
    fn make_legs_of_command(&mut self, first_event: usize, events: &mut Vec<Event>) {
        self.follow_standbys(events);
        // The command, or the return of an away agent, may have made an offer to somebody in an emergency call. It is
        // withdrawn before it gets a leg, so their phone does not ring.
        self.pause_for_emergencies(events);
        self.compose(first_event, events);
    }

    /// Needs the absences that [`Self::follow_standbys`] has begun, because they decide which calls are contested.
    fn deal_with_lost_nodes(&mut self, events: &mut Vec<Event>) {
        let composed = events.len();
        // Both draw on the entry's steps. Legs without an owner are more urgent than absences that are over.
        self.take_over(events);
        self.settle_absences(events);
        self.compose(composed, events);
    }

    /// Moves on what is attached to the legs. Each of these steps composes its own events.
    fn follow_legs(&mut self, events: &mut Vec<Event>) {
        // A lead who has answered may begin a visit.
        self.follow_attempts(events);
        self.follow_visits(events);
        // Recordings and supervisors depend on where the visit has taken its caller.
        self.follow_monitoring(events);
        // An agent is free again when their leg has ended, which the steps before may have caused.
        self.follow_internal_legs(events);
    }

    /// Is the last phase that makes events, because those before it may have freed an agent who is in an emergency call.
    fn protect_emergency_calls(&mut self, events: &mut Vec<Event>) {
        if self.has_emergency_call() {
            let composed = events.len();
            self.pause_for_emergencies(events);
            self.spare_emergency_calls(events);
            self.compose(composed, events);
        }
    }

    /// Notes what has happened. It comes last, because it needs all events, and contacts and agents as they end up.
    fn keep_accounts(&mut self, events: &[Event]) {
        self.keep_records(events);
        self.follow_identities();
        self.follow_teams();
        self.follow_gaps();
        // A script goes on only with a contact that has left an agent, which `keep_records` has just noted.
        self.follow_forms();
        self.withhold_figures();
        // `keep_records` and `withhold_figures` need these notes, so that they count no end twice.
        self.forget_counted_ends();
        self.forget_old_charges();
    }
}
