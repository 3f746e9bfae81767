//! One board of ready agents for each order that some queue uses.

use std::collections::BTreeMap;

use super::{
    board::Board,
    site_seats::{Order, Seat, Seats},
};
use crate::{entity::Agent, ids::AgentId};

#[derive(Debug, Clone, Default)]
pub(crate) struct Boards {
    /// No empty boards are kept.
    orders: BTreeMap<Order, Board>,
}

impl Boards {
    pub(crate) fn get(&self, order: Order) -> Option<&Board> {
        self.orders.get(&order)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (Order, &Board)> {
        self.orders.iter().map(|(order, board)| (*order, board))
    }

    /// Adds an agent to the boards of their orders.
    pub(crate) fn show(&mut self, agent: &Agent, seat: &mut Seat) {
        for order in &seat.orders {
            let key = order.key(agent);
            self.orders.entry(*order).or_default().insert(key, &seat.levels);
            seat.ready_keys.push(key);
        }
    }

    /// Removes an agent from all boards, if present.
    pub(crate) fn hide(&mut self, agent: AgentId, seat: &mut Seat, seats: &Seats) {
        // The agent's own seat may be out of the table while it changes.
        let levels = |other: AgentId| match seats.get(other.0) {
            _ if other == agent => &*seat.levels,
            Some(seat) => &*seat.levels,
            None => &[],
        };
        for (order, key) in seat.orders.iter().zip(&seat.ready_keys) {
            let Some(board) = self.orders.get_mut(order) else { continue };
            board.remove(key, levels);
            if board.is_empty() {
                self.orders.remove(order);
            }
        }
        seat.ready_keys.clear();
    }
}
