//! The seats of one site's agents, and the orders in which queues choose among ready agents.

use super::{
    board::ReadyKey,
    dense::Dense,
    filter::{Filter, Slots},
    planes::{Column, Planes},
};
use crate::{
    entity::{Agent, Channel},
    ids::{AgentId, QueueId, SiteId},
    strategy::Strategy,
};

/// A sort order of ready agents. Queues that sort their agents alike share one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Order {
    /// Longest idle first. Skill-fit strategies use it too, because the fit depends on the contact.
    Idle,
    Contacts,
    TalkTime,
    Occupancy,
    Chance,
    /// The agent whose last offer from this queue is oldest goes first.
    Turns(QueueId),
    /// The agents are ordered by their tiers in this queue.
    Tiers(QueueId),
}

impl Order {
    pub(crate) fn of(strategy: Strategy, queue: QueueId) -> Self {
        match strategy {
            Strategy::LongestIdle
            | Strategy::MostSkilled
            | Strategy::LeastSkilled
            | Strategy::RingAll => Self::Idle,
            Strategy::RoundRobin => Self::Turns(queue),
            Strategy::FewestContacts => Self::Contacts,
            Strategy::LeastTalkTime => Self::TalkTime,
            Strategy::LowestOccupancy => Self::Occupancy,
            Strategy::Linear => Self::Tiers(queue),
            Strategy::Random => Self::Chance,
        }
    }

    pub(crate) fn key(self, agent: &Agent) -> ReadyKey {
        let rank = match self {
            Self::Idle => 0,
            Self::Contacts => u64::from(agent.tally.contacts),
            Self::TalkTime => agent.tally.talk.0,
            Self::Occupancy => agent.tally.occupancy_ppm(),
            Self::Chance => agent.chance(),
            Self::Turns(queue) => agent.asked.get(&queue).map_or(0, |ordinal| ordinal.0),
            Self::Tiers(queue) => agent.tiers.get(&queue).copied().unwrap_or_default().rank(),
        };
        (rank, agent.idle_key(), agent.id)
    }
}

/// An agent's slot at their site, and their levels.
#[derive(Debug, Clone, Default)]
pub(crate) struct Seat {
    pub(crate) site: SiteId,
    number: u32,
    pub(crate) levels: Box<[(Column, u8)]>,
    /// The boards that they are on while ready.
    pub(crate) orders: Vec<Order>,
    /// Their key on each of those boards; empty while they are not ready.
    pub(crate) ready_keys: Vec<ReadyKey>,
}

/// Whether contacts of a channel can count on an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Duty {
    /// The agent is not at work.
    Away,
    /// The agent is at work, but is on a break, or is about to take one or to leave.
    Off,
    /// Takes one contact after the other.
    On,
}

impl Duty {
    pub(crate) fn of(agent: &Agent, channel: Channel) -> Self {
        match (agent.is_at_work_for(channel), agent.takes_no_more()) {
            (false, _) => Self::Away,
            (true, true) => Self::Off,
            (true, false) => Self::On,
        }
    }
}

/// The seats of all sites, by agent id.
pub(crate) type Seats = Dense<Seat>;

#[derive(Debug, Clone, Default)]
pub(crate) struct SiteSeats {
    /// The site's column; set when its first agent is added.
    pub(crate) column: Option<Column>,
    blocks: Vec<Block>,
    /// Freed seat numbers.
    free: Vec<u32>,
    /// The number of seats ever allocated.
    given: u32,
}

#[derive(Debug, Clone, Default)]
struct Block {
    /// The slots of agents at work.
    staffed: u64,
    /// The slots whose agents are on duty.
    on_duty: u64,
    planes: Planes,
    agents: Vec<AgentId>,
}

impl Block {
    fn agents_in(&self, mut slots: u64) -> impl Iterator<Item = AgentId> {
        std::iter::from_fn(move || {
            let agent = self.agents.get(slots.trailing_zeros() as usize)?;
            slots &= slots - 1;
            Some(*agent)
        })
    }

    fn pass(&self, filter: &Filter) -> u64 {
        let find = |agent: AgentId| {
            let slots = self.agents.iter().enumerate();
            slots.fold(0, |mask, (at, other)| mask | u64::from(*other == agent) << at)
        };
        filter.pass(Slots { planes: &self.planes, find })
    }
}

impl SiteSeats {
    pub(crate) fn seat(
        &mut self,
        agent: &Agent,
        levels: Box<[(Column, u8)]>,
        orders: Vec<Order>,
    ) -> Seat {
        let number = self.free.pop().unwrap_or_else(|| {
            if self.given as usize == self.blocks.len() * 64 {
                self.blocks.push(Block::default());
            }
            self.given += 1;
            self.given - 1
        });
        let seat = Seat { site: agent.site, number, levels, orders, ready_keys: Vec::new() };
        if let Some((block, slot)) = self.block(&seat) {
            if block.agents.len() <= slot as usize {
                block.agents.resize(slot as usize + 1, AgentId::default());
            }
            if let Some(who) = block.agents.get_mut(slot as usize) {
                *who = agent.id;
            }
            for (column, level) in &seat.levels {
                block.planes.set(*column, slot, *level);
            }
        }
        seat
    }

    /// Frees a seat. The agent must not be on a board.
    pub(crate) fn clear(&mut self, seat: &Seat) {
        if let Some((block, slot)) = self.block(seat) {
            block.staffed &= !(1 << slot);
            block.on_duty &= !(1 << slot);
            for (column, _) in &seat.levels {
                block.planes.clear(*column, slot);
            }
        }
        self.free.push(seat.number);
    }

    /// Notes whether the agent of a seat is at work, and on duty.
    pub(crate) fn staff(&mut self, seat: &Seat, duty: Duty) {
        if let Some((block, slot)) = self.block(seat) {
            block.staffed &= !(1 << slot);
            block.staffed |= u64::from(duty != Duty::Away) << slot;
            block.on_duty &= !(1 << slot);
            block.on_duty |= u64::from(duty == Duty::On) << slot;
        }
    }

    /// True when an agent who passes the filter is at work.
    pub(crate) fn is_staffed(&self, filter: &Filter) -> bool {
        self.blocks
            .iter()
            .any(|block| block.staffed != 0 && block.staffed & block.pass(filter) != 0)
    }

    /// The number of agents at work who have any level in this column.
    pub(crate) fn staff_of(&self, column: Column) -> u32 {
        let staff = |block: &Block| (block.staffed & block.planes.at_least(column, 1)).count_ones();
        self.blocks.iter().map(staff).sum()
    }

    pub(crate) fn passes(&self, filter: &Filter, seat: &Seat) -> bool {
        let block = self.blocks.get(seat.number as usize / 64);
        block.is_some_and(|block| block.pass(filter) >> (seat.number % 64) & 1 == 1)
    }

    pub(crate) fn duty_at(&self, seat: &Seat) -> Duty {
        let has = |slots: u64| slots >> (seat.number % 64) & 1 == 1;
        match self.blocks.get(seat.number as usize / 64) {
            Some(block) if has(block.on_duty) => Duty::On,
            Some(block) if has(block.staffed) => Duty::Off,
            _ => Duty::Away,
        }
    }

    /// The number of agents on duty who pass the filter.
    pub(crate) fn on_duty_count(&self, filter: &Filter) -> u32 {
        self.blocks.iter().map(|block| (block.on_duty & block.pass(filter)).count_ones()).sum()
    }

    /// The agents on duty who pass the filter.
    pub(crate) fn on_duty(&self, filter: &Filter) -> impl Iterator<Item = AgentId> {
        self.blocks.iter().flat_map(|block| block.agents_in(block.on_duty & block.pass(filter)))
    }

    /// The agents at work who have any level in this column.
    pub(crate) fn at_work(&self, column: Column) -> impl Iterator<Item = AgentId> {
        let staffed = self.blocks.iter().filter(|block| block.staffed != 0);
        staffed.flat_map(move |block| {
            block.agents_in(block.staffed & block.planes.at_least(column, 1))
        })
    }

    fn block(&mut self, seat: &Seat) -> Option<(&mut Block, u32)> {
        let block = self.blocks.get_mut(seat.number as usize / 64)?;
        Some((block, seat.number % 64))
    }
}
