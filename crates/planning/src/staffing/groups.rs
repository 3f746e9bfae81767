//! Which queues must be planned together, and which workers are alike.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use tandem_routing::{
    entity::Agent, forecast::days::Worker, ids::QueueId, rules::Target, state::State,
};

use super::{Line, can_serve};
use crate::{
    spans::within,
    time::{QUARTER_MS, Quarter},
};

/// Queues that share agents.
#[derive(Debug, Default)]
pub(super) struct Group {
    pub(super) lines: Vec<usize>,
    pub(super) crews: Vec<Crew>,
    /// From 0, where each agent serves one queue, to 1, where each serves all.
    pub(super) sharing: f64,
}

/// The workers of one site who can serve the same lines.
#[derive(Debug)]
pub(super) struct Crew {
    pub(super) example: Agent,
    pub(super) lines: Vec<usize>,
    pub(super) size: usize,
    /// For each quarter: how many are scheduled.
    pub(super) scheduled: Vec<f32>,
}

/// Sets that are joined two at a time.
struct Joined<T>(BTreeMap<T, T>);

impl<T: Ord + Copy> Joined<T> {
    fn root(&mut self, member: T) -> T {
        let mut root = member;
        while let Some(parent) = self.0.get(&root) {
            root = *parent;
        }
        if root != member {
            self.0.insert(member, root);
        }
        root
    }

    fn join(&mut self, members: impl IntoIterator<Item = T>) {
        let roots: BTreeSet<T> = members.into_iter().map(|member| self.root(member)).collect();
        if let Some(&first) = roots.first() {
            self.0.extend(roots.into_iter().skip(1).map(|root| (root, first)));
        }
    }
}

/// These queues, and all that take agents or callers from them, or give them some. `stand_ins` count like agents.
#[must_use]
pub fn related_queues(state: &State, stand_ins: &[&Agent], chosen: &[QueueId]) -> Vec<QueueId> {
    let mut sets = Joined(BTreeMap::new());
    for agent in state.agents().iter().chain(stand_ins.iter().copied()) {
        sets.join(agent.queues.iter().copied());
    }
    for queue in state.queues().iter() {
        let overflows = queue.rules.overflow.iter().filter_map(|rule| match rule.to {
            Target::Queue(other) => Some(other),
            Target::Away => None,
        });
        sets.join(
            overflows.chain(queue.rules.also.iter().map(|also| also.queue)).chain([queue.id]),
        );
    }
    let roots: BTreeSet<QueueId> = chosen.iter().map(|queue| sets.root(*queue)).collect();
    let in_service = state.queues().iter().filter(|row| row.retiring.is_none());
    in_service.map(|row| row.id).filter(|queue| roots.contains(&sets.root(*queue))).collect()
}

/// Drops the workers who serve none of the lines.
pub(super) fn find(
    state: &State,
    stretch: &Range<Quarter>,
    lines: &[Line],
    workers: &mut Vec<Worker>,
) -> Vec<Group> {
    let places: BTreeMap<QueueId, usize> =
        lines.iter().enumerate().map(|(at, line)| (line.queue, at)).collect();
    let (time, quarters) =
        (stretch.start.utc_ms()..stretch.end.utc_ms(), stretch.end.since(stretch.start));
    let mut crews = BTreeMap::new();
    workers.retain(|Worker { agent, shifts, .. }| {
        let served = agent.queues.iter().filter(|queue| can_serve(state, agent, **queue));
        let served: Vec<usize> = served.filter_map(|queue| places.get(queue).copied()).collect();
        if served.is_empty() {
            return false;
        }
        let crew = crews.entry((served.clone(), agent.site)).or_insert_with(|| Crew {
            example: agent.clone(),
            lines: served,
            size: 0,
            scheduled: vec![0.0; quarters],
        });
        crew.size += 1;
        for shift in within(shifts, &time) {
            for quarter in Quarter::at(shift.start).0..=Quarter::at(shift.end - 1).0 {
                let begins = Quarter(quarter).utc_ms();
                let part = shift.end.min(begins + QUARTER_MS) - shift.start.max(begins);
                crew.scheduled[Quarter(quarter).since(stretch.start)] +=
                    part as f32 / QUARTER_MS as f32;
            }
        }
        true
    });
    let mut sets = Joined(BTreeMap::new());
    crews.values().for_each(|crew: &Crew| sets.join(crew.lines.iter().copied()));
    let mut groups: BTreeMap<usize, Group> = BTreeMap::new();
    for line in 0..lines.len() {
        groups.entry(sets.root(line)).or_default().lines.push(line);
    }
    for crew in crews.into_values() {
        groups.entry(sets.root(crew.lines[0])).or_default().crews.push(crew);
    }
    let work = |line: &Line| {
        line.offered.iter().zip(&line.handling_s).map(|(offered, s)| offered.mean * s).sum()
    };
    let work: Vec<f64> = lines.iter().map(work).collect();
    groups.into_values().map(|group| Group { sharing: sharing(&group, &work), ..group }).collect()
}

/// The share of the group's work that its usual agent can do, between that of an agent with one queue and all of it.
fn sharing(group: &Group, work: &[f64]) -> f64 {
    let of = |lines: &[usize]| lines.iter().map(|line| work[*line]).sum::<f64>();
    let all = of(&group.lines);
    let with_one: f64 = group.lines.iter().map(|line| (work[*line] / all).powi(2)).sum();
    let able: f64 = group.crews.iter().map(|crew| crew.size as f64 * of(&crew.lines) / all).sum();
    let usual = able / group.crews.iter().map(|crew| crew.size as f64).sum::<f64>();
    let sharing = (usual - with_one) / (1.0 - with_one);
    // One queue, no agents or no work leave nothing to share.
    if sharing.is_finite() && sharing < 0.999 { sharing.max(0.0) } else { 1.0 }
}
