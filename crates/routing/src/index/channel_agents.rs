//! The agents who take one channel: their seats, and which of them are ready.

use super::{
    boards::Boards,
    dense::Dense,
    filter::{Attribute, Columns, Filter},
    site_seats::{Duty, Seat, Seats, SiteSeats},
};
use crate::{
    entity::{Agent, Channel},
    ids::{AgentId, QueueId, SiteId},
};

#[derive(Debug, Clone, Default)]
pub(crate) struct ChannelAgents {
    pub(crate) seats_by_site: Dense<SiteSeats>,
    pub(crate) boards: Boards,
    pub(crate) seats: Seats,
}

impl ChannelAgents {
    /// Agents at work who serve a queue.
    pub(crate) fn staff_of(&self, queue: QueueId, columns: &Columns) -> u32 {
        let Some(column) = columns.find(Attribute::Queue(queue)) else { return 0 };
        self.seats_by_site.values().map(|site_seats| site_seats.staff_of(column)).sum()
    }

    /// Agents at work at a site who serve a queue.
    pub(crate) fn staff_at(&self, queue: QueueId, site: SiteId, columns: &Columns) -> u32 {
        let column = columns.find(Attribute::Queue(queue));
        column
            .and_then(|column| Some(self.seats_by_site.get(site.0)?.staff_of(column)))
            .unwrap_or(0)
    }

    /// True when an agent who passes the filter is at work at the site.
    pub(crate) fn is_staffed(&self, filter: &Filter, site: SiteId) -> bool {
        self.seats_by_site.get(site.0).is_some_and(|site_seats| site_seats.is_staffed(filter))
    }

    pub(crate) fn passes(&self, filter: &Filter, agent: AgentId) -> bool {
        let Some(seat) = self.seats.get(agent.0) else { return false };
        self.seats_by_site
            .get(seat.site.0)
            .is_some_and(|site_seats| site_seats.passes(filter, seat))
    }

    /// Updates the boards and staffing after an agent's state changed.
    pub(crate) fn follow(&mut self, agent: &Agent, channel: Channel) {
        self.with_seat(agent.id, |seat, site_seats, boards, seats| {
            boards.hide(agent.id, seat, seats);
            if agent.takes().has(channel) {
                boards.show(agent, seat);
            }
            site_seats.staff(seat, Duty::of(agent, channel));
        });
    }

    /// Calls `change` with an agent's seat, their site's seats and the boards.
    pub(crate) fn with_seat(
        &mut self,
        agent: AgentId,
        change: impl FnOnce(&mut Seat, &mut SiteSeats, &mut Boards, &Seats),
    ) {
        let Some(slot) = self.seats.get_mut(agent.0) else { return };
        let mut seat = std::mem::take(slot);
        if let Some(site_seats) = self.seats_by_site.get_mut(seat.site.0) {
            change(&mut seat, site_seats, &mut self.boards, &self.seats);
        }
        if let Some(slot) = self.seats.get_mut(agent.0) {
            *slot = seat;
        }
    }

    pub(crate) fn remove(&mut self, agent: AgentId) {
        self.with_seat(agent, |seat, site_seats, boards, seats| {
            boards.hide(agent, seat, seats);
            site_seats.clear(seat);
        });
        self.seats.remove(agent.0);
    }
}
