//! What a lone site still has when its copy closes: phones, calls and agents, and how the cluster takes them in.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    AsideFor,
    command::{Command as QueueCommand, Event},
    entity::{Agent, Contact, LoginState, Offer},
    table::Row,
};

use super::{Closing, Contest, MergeCommand, Merged, Rows, Step};
use crate::{
    batch::encoded_len,
    calls::{
        binding::Binding,
        leg::{Leg, LegRole, Owner},
        phone::Seat,
    },
    command::Rejection,
    ids::{AgentId, ContactId, LegId},
    machine::Machine,
    recording::monitoring::{CallMonitoring, Consent},
    visits::RecordedPart,
};

/// A call takes about as long to apply as so many facts.
const ITEMS_PER_CALL: usize = 16;

/// Rows that the cluster takes in together. Appended to, never reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Part {
    /// A binding, and whether the standby can use it as it is.
    Phone { rows: Rows, is_standbys: bool },
    /// The site's account of a contact, with all its rows and the agents who have it.
    Call(Rows),
    /// A piece of a voicemail that no store has taken.
    Voicemail(Rows),
    /// An agent without a call.
    Agent(Rows),
}

// --- at the lone site ----------------------------------------------------------------------------

impl Machine {
    /// The commands that give the cluster all that a closed copy has. Facts go before them.
    #[must_use]
    pub fn live_steps(&self) -> Vec<MergeCommand> {
        let Some(stint) = self.stint() else { return Vec::new() };
        let phone = |row: &Binding| Part::Phone {
            rows: self.rows().with([row]),
            is_standbys: row.target.edge == stint.owner,
        };
        // What is over frees agents, and who has waited longest must be in line when the next agent is free.
        let mut contests: Vec<&Contest> = self.contests.iter().collect();
        contests.sort_by_key(|row| {
            self.queue.contacts().get(&row.contact).map(|it| (it.is_waiting(), it.wait_key()))
        });
        let calls = contests.into_iter().map(|row| Part::Call(self.rows_of_call(row)));
        let voicemail = self.recorded().iter().map(|row| Part::Voicemail(self.rows().with([row])));
        let free =
            self.queue.agents().iter().filter(|row| !row.has_call() && !self.queue.is_away(row.id));
        let agents = free.map(|row| Part::Agent(self.with_agent(self.rows(), row)));
        let (mut steps, mut parts, mut size) = (Vec::new(), Vec::new(), (0, 0));
        for part in self.bindings().iter().map(phone).chain(calls).chain(voicemail).chain(agents) {
            if !MergeCommand::has_room(size.0, size.1) {
                steps.push(MergeCommand::Live {
                    stint: stint.id,
                    parts: std::mem::take(&mut parts),
                });
                size = (0, 0);
            }
            let items =
                if matches!(part, Part::Call(_)) { ITEMS_PER_CALL } else { ITEMS_PER_CALL / 4 };
            size = (size.0 + items, size.1 + encoded_len(&part));
            parts.push(part);
        }
        let closing = Closing {
            stint: stint.id,
            tries: stint.tries + 1,
            next: self.queue.counters().ordinal.next(),
        };
        steps.extend([
            MergeCommand::Live { stint: stint.id, parts },
            MergeCommand::Back(Some(closing)),
        ]);
        steps
    }

    fn with_agent(&self, rows: Rows, agent: &Agent) -> Rows {
        rows.with([agent])
            .with(self.bindings_of(agent.id))
            .with(self.seats_of(agent.id).filter_map(|phone| self.seats().get(&phone)))
    }

    fn rows_of_call(&self, contest: &Contest) -> Rows {
        let id = &contest.contact;
        let (contact, colleague) = (self.queue.contacts().get(id), self.queue.colleagues().get(id));
        let offers: Vec<&Offer> = contact
            .iter()
            .flat_map(|row| row.current_offers())
            .filter_map(|(number, _)| self.queue.offers().get(&number))
            .collect();
        let mut rows =
            self.rows().with([contest]).with(contact).with(colleague).with(offers.iter().copied());
        rows.put(self.queue.guests_of(*id));
        let has_it = contact.and_then(Contact::agent);
        for agent in has_it
            .into_iter()
            .chain(self.queue.colleagues_of(*id).map(|row| row.agent))
            .chain(offers.iter().map(|row| row.agent))
        {
            if let Some(row) = self.queue.agents().get(&agent) {
                rows = self.with_agent(rows, row);
            }
        }
        rows.put(self.legs_of(*id));
        rows.put(self.contest_origins.get(id));
        self.send_rows_of_call(*id, &mut rows);
        rows
    }

    /// Forgets a contact that the other side has. Its legs stay, and its supervisors leave with theirs.
    pub(super) fn forget_call(&mut self, id: ContactId, events: &mut Vec<Event>) {
        self.close_conversation(id, events);
        self.queue.evict(id, events);
        self.take_recording(id);
        self.yield_rows_of_call(id);
    }

    /// Removes a leg that the other side has, and charges nobody for it.
    pub(super) fn drop_leg(&mut self, id: LegId) {
        self.waive_outside_leg(id);
        self.remove_leg(id);
    }
}

// --- in the cluster ------------------------------------------------------------------------------

impl Machine {
    pub(super) fn take_live(
        &mut self,
        standby: Owner,
        merged: Merged,
        parts: &[Part],
        events: &mut Vec<Event>,
    ) -> Result<(), Rejection> {
        let site = self.site_of(standby);
        self.note_merged(site, merged);
        if self.absence_of(site).is_none() {
            // An operator has given the site up meanwhile. Its accounts must still wait for the end of the merge.
            self.begin_absence(site, true);
        }
        self.standbys.update(&site, |row| {
            row.absence.iter_mut().for_each(|it| (it.next_agent, it.next_leg) = (None, None))
        });
        // A call takes back an earlier event of this step, and must not touch those of other commands.
        let mut of_step = Vec::new();
        let taken =
            parts.iter().try_for_each(|part| self.take_part(standby, merged, part, &mut of_step));
        events.append(&mut of_step);
        taken?;
        self.run_queue(&QueueCommand::ContinueWork, events).map(drop)
    }

    fn take_part(
        &mut self,
        standby: Owner,
        merged: Merged,
        part: &Part,
        events: &mut Vec<Event>,
    ) -> Result<(), Rejection> {
        match part {
            Part::Phone { rows, is_standbys } => {
                let edge = is_standbys.then_some(standby);
                rows.all()?.into_iter().for_each(|row| self.take_phone(row, edge, events));
            }
            Part::Call(rows) => {
                let declined = self.declined_calls(rows)?;
                self.take_call(standby, merged, rows, events)?;
                for id in declined {
                    self.keep_refusal(id);
                }
            }
            Part::Voicemail(rows) => {
                rows.all()?.into_iter().for_each(|row| self.take_voicemail(standby, row))
            }
            Part::Agent(rows) => self.take_free_agent(standby, rows, events)?,
        }
        Ok(())
    }

    /// The ids under which either side has the caller of these rows, if they have declined the recording at either.
    fn declined_calls(&self, rows: &Rows) -> Result<Vec<ContactId>, Rejection> {
        let callers = rows.all::<Leg>()?.into_iter().filter(|leg| leg.role == LegRole::Caller);
        let ours = callers.filter_map(|leg| self.legs().get(&leg.id)).map(|leg| leg.contact);
        let mut calls: Vec<_> = ours.chain(rows.one::<Contest>()?.map(|row| row.contact)).collect();
        calls.dedup();
        let has_declined =
            rows.one::<CallMonitoring>()?.is_some_and(|row| row.consent == Consent::Declined)
                || calls.iter().any(|id| self.has_declined(*id));
        Ok(if has_declined { calls } else { Vec::new() })
    }

    fn take_phone(&mut self, mut row: Binding, edge: Option<Owner>, events: &mut Vec<Event>) {
        if self.tenant_of_phone(row.phone) != Some(row.tenant) {
            return;
        }
        row.target.edge = edge.unwrap_or(row.target.edge);
        match self.bindings().get(&row.key()) {
            Some(known) if known.written > row.written => {
                return self.keep_as_earlier(row, known.target.edge);
            }
            Some(_) => {}
            None => self.make_room(row.phone, row.target.transport, events),
        }
        self.put_binding_row(row);
    }

    fn take_voicemail(&mut self, standby: Owner, row: RecordedPart) {
        // The account that counts may be another site's.
        let is_this_sites = |contest: &Contest| contest.site == self.site_of(standby);
        let is_merged = self
            .contests
            .get(&row.contact)
            .is_some_and(|contest| contest.step == Step::Merged && is_this_sites(contest));
        if is_merged || self.lacks_part(&row) {
            self.add_missing_part(row);
        }
    }

    /// The site's word counts, unless the agent has gone on to work elsewhere.
    fn take_free_agent(
        &mut self,
        standby: Owner,
        rows: &Rows,
        events: &mut Vec<Event>,
    ) -> Result<(), Rejection> {
        let Some(theirs) = rows.one::<Agent>()? else { return Ok(()) };
        let is_there = match self.last_edge_of(theirs.id) {
            Some(edge) => {
                edge.node == standby.node
                    || self.was_cut_off(edge, standby)
                    || self.was_reached_only_there(&theirs)
            }
            None => theirs.login == LoginState::LoggedOut,
        };
        let Some(ours) = self
            .queue
            .agents()
            .get(&theirs.id)
            .filter(|row| is_there || self.queue.is_away(row.id))
        else {
            return Ok(());
        };
        if !ours.has_call() {
            self.queue.take_state_of(&theirs, events);
            self.end_pause_for_dropped_call(theirs.id, events);
        }
        self.take_seats(standby, theirs.id, rows, events)
    }

    /// The site may have kept an agent from work for a call that is over in the account that counts.
    fn end_pause_for_dropped_call(&mut self, agent: AgentId, events: &mut Vec<Event>) {
        if self.internal_leg_of(agent).is_none() {
            self.queue.end_set_aside(agent, AsideFor::InternalCall, events);
        }
        if self.calls_of_supervisor(agent).next().is_none() {
            self.queue.end_set_aside(agent, AsideFor::Supervising, events);
        }
        self.end_pause_for_emergency(agent, events);
    }

    /// True for a node of the standby's site that has not been with the majority since.
    fn was_cut_off(&self, edge: Owner, standby: Owner) -> bool {
        self.site_of(edge) == self.site_of(standby) && !self.is_current_epoch(edge)
    }

    /// True for an agent whose phone another site has, which is still away.
    fn is_at_another_away_site(&self, agent: AgentId, standby: Owner) -> bool {
        let Some(away) = self.away_agents.get(&agent) else { return false };
        away.site != self.site_of(standby)
            && self.queue.agents().get(&agent).is_some_and(|row| self.has_phone_at(away.site, row))
    }

    /// Gives an agent the phones that they have at the site.
    pub(super) fn take_seats(
        &mut self,
        standby: Owner,
        id: AgentId,
        rows: &Rows,
        events: &mut Vec<Event>,
    ) -> Result<(), Rejection> {
        let (seats, bindings) = (rows.all::<Seat>()?, rows.all::<Binding>()?);
        if self.is_at_another_away_site(id, standby) {
            return Ok(());
        }

        let own: Vec<&Seat> = seats.iter().filter(|seat| seat.agent == id).collect();
        if !self.seats_of(id).eq(own.iter().map(|seat| seat.phone)) {
            self.leave_seats(id, events);
            own.into_iter().for_each(|seat| self.seat(seat.phone, Some(id), events));
        }
        let is_gone = |row: &&Binding| {
            self.was_cut_off(row.target.edge, standby)
                && bindings.iter().all(|it| it.key() != row.key())
        };
        for (phone, uri) in
            self.bindings_of(id).into_iter().filter(is_gone).map(Row::key).collect::<Vec<_>>()
        {
            self.remove_binding_row(phone, &uri, events);
        }
        self.regain_agent(id, events);
        Ok(())
    }
}
