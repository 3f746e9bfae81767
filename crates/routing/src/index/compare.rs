//! Compares two indexes of the same rows, ignoring what depends on their history.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Deadline, Index, SiteLoad,
    board::ReadyKey,
    channel_agents::ChannelAgents,
    extras::ExtrasIndex,
    filter::Attribute,
    inflow::Inflow,
    numbers::NumbersIndex,
    queue_lines::{ClassId, ClassKey, KeptFor, Line, LineKind, QueueLines},
    site_seats::{Duty, Order, Seat},
};
use crate::{
    entity::{Usage, WaitKey},
    ids::{AgentId, CalendarId, ContactId, PhoneId, QueueId, SiteId, SkillId, TenantId},
    name::{CallerNumber, Name},
    strategy::Strategy,
    time::ClusterTime,
};

/// The parts of an index that do not depend on its history.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Comparable<'a> {
    sites: &'a BTreeMap<Name, SiteId>,
    skills: &'a BTreeMap<(TenantId, Name), SkillId>,
    queues: &'a BTreeMap<(TenantId, Name), QueueId>,
    agents: &'a BTreeMap<(TenantId, Name), AgentId>,
    calendars: &'a BTreeMap<(TenantId, Name), CalendarId>,
    tenants: &'a BTreeMap<Name, TenantId>,
    phones: &'a BTreeMap<(TenantId, Name), PhoneId>,
    extras: &'a ExtrasIndex,
    numbers: &'a NumbersIndex,
    queues_by_tenant: &'a BTreeSet<(TenantId, QueueId)>,
    served: &'a BTreeMap<QueueId, u32>,
    agents_by_last_counted: &'a BTreeSet<(Option<ClusterTime>, AgentId)>,
    usage: BTreeMap<TenantId, Usage>,
    loads: BTreeMap<SiteId, SiteLoad>,
    deadlines: &'a BTreeSet<(ClusterTime, Deadline)>,
    confirming: usize,
    class_count: usize,
    lines_by_queue: BTreeMap<QueueId, ComparableLines>,
    classes: BTreeMap<(QueueId, &'a ClassKey), (u32, &'a Line, &'a Line)>,
    private: BTreeMap<AgentId, Vec<(LineKind, WaitKey, &'a ClassKey)>>,
    named: &'a BTreeMap<AgentId, u32>,
    waited_for: &'a BTreeSet<(AgentId, ContactId)>,
    callbacks: &'a BTreeMap<(Name, CallerNumber), ContactId>,
    waiting_at: &'a BTreeMap<(QueueId, SiteId), u32>,
    joined: &'a BTreeMap<QueueId, u32>,
    calls_aside: &'a BTreeSet<(QueueId, WaitKey)>,
    inflow: &'a Inflow,
    waiting_for_phone: &'a BTreeSet<AgentId>,
    boards: BTreeMap<(usize, Order), Vec<ReadyKey>>,
    shut: BTreeSet<Option<Attribute>>,
    seats: BTreeMap<(usize, AgentId), ComparableSeat<'a>>,
}

#[derive(Debug, PartialEq, Eq)]
struct ComparableLines {
    strategy: Strategy,
    len: u32,
    heads: [Vec<(WaitKey, KeptFor)>; 2],
}

#[derive(Debug, PartialEq, Eq)]
struct ComparableSeat<'a> {
    site: SiteId,
    duty: Duty,
    levels: BTreeMap<Attribute, u8>,
    orders: &'a [Order],
}

impl Index {
    pub(crate) fn comparable(&self) -> Comparable<'_> {
        let heads = |queue_lines: &QueueLines, line_kind| {
            queue_lines.heads(line_kind).iter().map(|head| (head.key, head.kept_for)).collect()
        };
        let queue_lines = |queue_lines: &QueueLines| ComparableLines {
            strategy: queue_lines.strategy,
            len: queue_lines.len,
            heads: [
                heads(queue_lines, LineKind::Waiting),
                heads(queue_lines, LineKind::Confirming),
            ],
        };
        let seat = |channel_agents: &ChannelAgents, seat: &'_ Seat| {
            let site_seats = channel_agents.seats_by_site.get(seat.site.0);
            (seat.site, site_seats.map_or(Duty::Away, |site_seats| site_seats.duty_at(seat)))
        };
        let agents_by_channel = || self.agents_by_channel.iter().enumerate();
        Comparable {
            sites: &self.site_by_name,
            skills: &self.skill_by_name,
            queues: &self.queue_by_name,
            agents: &self.agent_by_name,
            calendars: &self.calendar_by_name,
            tenants: &self.tenant_by_name,
            phones: &self.phone_by_name,
            extras: &self.extras,
            numbers: &self.numbers,
            queues_by_tenant: &self.queues_by_tenant,
            served: &self.served,
            agents_by_last_counted: &self.agents_by_last_counted,
            loads: self.loads.iter().map(|(site, load)| (SiteId(site), *load)).collect(),
            usage: self
                .usage
                .iter()
                .filter(|(_, usage)| **usage != Usage::default())
                .map(|(tenant, usage)| (*tenant, *usage))
                .collect(),
            deadlines: &self.deadlines,
            confirming: self.confirming,
            class_count: self.class_count,
            lines_by_queue: self
                .lines_by_queue
                .iter()
                .map(|(id, row)| (QueueId(id), queue_lines(row)))
                .collect(),
            classes: self
                .classes
                .iter()
                .flatten()
                .filter(|class| class.uses > 0)
                .map(|class| {
                    let key = (class.queue, &class.kind);
                    (key, (class.uses, &class.waiting, &class.confirming))
                })
                .collect(),
            named: &self.named,
            waited_for: &self.waited_for,
            callbacks: &self.callbacks,
            waiting_at: &self.waiting_at,
            joined: &self.joined,
            calls_aside: &self.calls_aside,
            inflow: &self.inflow,
            waiting_for_phone: &self.waiting_for_phone,
            private: self
                .private
                .iter()
                .map(|(agent, set)| {
                    let place = |(line_kind, key, id): &(LineKind, WaitKey, ClassId)| {
                        Some((*line_kind, *key, &self.class(*id)?.kind))
                    };
                    (*agent, set.iter().filter_map(place).collect())
                })
                .collect(),
            shut: self.shut.iter().map(|site| self.columns.what(*site)).collect(),
            boards: agents_by_channel()
                .flat_map(|(at, channel_agents)| {
                    channel_agents.boards.iter().map(move |(order, board)| (at, order, board))
                })
                .map(|(at, order, board)| ((at, order), board.iter().collect()))
                .collect(),
            seats: agents_by_channel()
                .flat_map(|(at, channel_agents)| {
                    channel_agents
                        .seats
                        .iter()
                        .map(move |(agent, row)| (at, channel_agents, agent, row))
                })
                .map(|(at, channel_agents, agent, row)| {
                    let (site, duty) = seat(channel_agents, row);
                    let levels = row
                        .levels
                        .iter()
                        .filter_map(|(column, level)| Some((self.columns.what(*column)?, *level)))
                        .collect();
                    let orders = &row.orders;
                    ((at, AgentId(agent)), ComparableSeat { site, duty, levels, orders })
                })
                .collect(),
        }
    }
}
