//! Sums of what callers did at the steps of flows, and of their ratings.

use std::{collections::BTreeMap, ops::ControlFlow};

use tandem_cluster::visits::{Counts, Subject, VisitInterval};
use tandem_proto::api::v1 as api;
use tandem_routing::{command::Rejection, ids::TenantId, table::Row};
use tonic::Status;

use crate::api::{
    name,
    paging::{Cursor, Look},
    read::View,
    statistics::Span,
    tenancy::refused,
};

/// A tenant's rows of the time that is asked for.
struct Scan {
    span: Span,
    cursor: Option<Cursor<<VisitInterval as Row>::Key>>,
}

impl Scan {
    fn of(asked: &api::SumsRequest) -> Self {
        Self { span: Span::asked(asked.from_utc_ms, asked.to_utc_ms, asked.last), cursor: None }
    }

    /// True once all were seen.
    fn go_on(
        &mut self,
        view: View<'_>,
        look: &Look,
        mut each: impl FnMut(&Subject, &Counts),
    ) -> Result<bool, Status> {
        let (places, least) =
            (view.places(self.span)?, Subject::Step { flow: String::new(), step: String::new() });
        let cursor = self.cursor.get_or_insert(Cursor::At((
            view.first_at(places.start),
            TenantId(0),
            least,
        )));
        Ok(cursor.go_on(look, view.machine.visit_intervals(), |row| {
            if view.is_among(row.start, &places)? && row.tenant == view.tenant {
                each(&row.subject, &row.counts);
            }
            ControlFlow::Continue(())
        }))
    }
}

fn is_wanted(only: &str, name: &str) -> bool {
    only.is_empty() || only == name
}

/// By flows, and in the order of their steps; removed steps come last.
pub(crate) fn steps(
    asked: &api::SumsRequest,
) -> impl FnMut(View<'_>, &Look) -> Result<Option<Vec<api::StepSums>>, Status> {
    let mut scan = Scan::of(asked);
    let mut sums: BTreeMap<(String, String), api::StepSums> = BTreeMap::new();
    move |view, look| {
        let seen = scan.go_on(view, look, |subject, counts| {
            let Subject::Step { flow, step } = subject else { return };
            if !is_wanted(&asked.flow, flow) {
                return;
            }
            let sum = sums.entry((flow.clone(), step.clone())).or_default();
            sum.entered += u64::from(counts.entered);
            sum.hung_up += u64::from(counts.hung_up);
            sum.no_input += u64::from(counts.no_input);
            sum.wrong_input += u64::from(counts.wrong_input);
            sum.otherwise += u64::from(counts.failed);
            for (key, count) in &counts.keys {
                *sum.keys.entry(key.to_string()).or_default() += u64::from(*count);
            }
        })?;
        if !seen {
            return Ok(None);
        }
        let flow_named = |name: &str| view.machine.queue().flow_named(view.tenant, name);
        if sums.is_empty() && !asked.flow.is_empty() && flow_named(&asked.flow).is_none() {
            return Err(refused(Rejection::FlowMustExist(name("flow", &asked.flow)?)));
        }
        let named = |((flow, step), sum)| api::StepSums { flow, step, ..sum };
        let mut rows: Vec<_> = std::mem::take(&mut sums).into_iter().map(named).collect();
        rows.sort_by_cached_key(|row| {
            let steps = flow_named(&row.flow).map_or(&[][..], |flow| &flow.steps);
            (
                row.flow.clone(),
                steps.iter().position(|it| it.name == row.step).unwrap_or(usize::MAX),
            )
        });
        Ok(Some(rows))
    }
}

pub(crate) fn ratings(
    asked: &api::SumsRequest,
) -> impl FnMut(View<'_>, &Look) -> Result<Option<api::RatingSumsReply>, Status> {
    let mut scan = Scan::of(asked);
    let (mut queues, mut agents) = (Ratings::default(), Ratings::default());
    move |view, look| {
        let (state, tenant) = (view.machine.queue(), view.tenant);
        if !asked.agent.is_empty() {
            let agent = name("agent", &asked.agent)?;
            let row = state.agent_named(tenant, &agent);
            row.ok_or_else(|| refused(Rejection::AgentMustExist(agent)))?;
        }
        if !asked.queue.is_empty() {
            let queue = name("queue", &asked.queue)?;
            let row = state.queue_named(tenant, &queue);
            row.ok_or_else(|| refused(Rejection::QueueMustExist(queue)))?;
        }
        let seen = scan.go_on(view, look, |subject, counts| {
            let Subject::Rating { queue, agent } = subject else { return };
            if is_wanted(&asked.queue, queue.as_str()) && is_wanted(&asked.agent, agent.as_str()) {
                queues.add(queue.as_str(), counts);
                // Another tenant's agent has no name here.
                agents.add(
                    state.agent_named(tenant, agent).map_or("", |it| it.name.as_str()),
                    counts,
                );
            }
        })?;
        Ok(seen.then(|| api::RatingSumsReply {
            as_of: None,
            queues: queues.shown(),
            agents: agents.shown(),
        }))
    }
}

/// For each name: how often callers were asked, and how often they gave each rating.
#[derive(Default)]
struct Ratings(BTreeMap<String, (u64, [u64; 5])>);

impl Ratings {
    fn add(&mut self, name: &str, counts: &Counts) {
        let (asked, given) = self.0.entry(name.to_owned()).or_default();
        *asked += u64::from(counts.entered);
        for (sum, key) in given.iter_mut().zip('1'..) {
            *sum += counts.keys.get(&key).copied().map_or(0, u64::from);
        }
    }

    fn shown(&self) -> Vec<api::RatingSums> {
        let row = |(name, (asked, ratings)): (&String, &(u64, [u64; 5]))| {
            let given: u64 = ratings.iter().sum();
            let points: u64 = ratings.iter().zip(1..).map(|(count, rating)| count * rating).sum();
            let mean = (given > 0).then(|| points as f64 / given as f64);
            let (name, asked) = (name.clone(), *asked);
            api::RatingSums { name, asked, given, mean, ratings: ratings.to_vec() }
        };
        self.0.iter().map(row).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the mean is over the ratings that were given in all intervals, and nobody's is not 0.
    #[test]
    fn ratings_add_up() {
        let counts = |entered, keys: &[(char, u32)]| Counts {
            entered,
            keys: keys.iter().copied().collect(),
            ..Counts::default()
        };
        let mut sums = Ratings::default();
        sums.add("amy", &counts(4, &[('5', 2), ('1', 1)]));
        sums.add("amy", &counts(2, &[('5', 1)]));
        sums.add("bob", &counts(1, &[]));
        let [amy, bob] = &sums.shown()[..] else { unreachable!("two names") };
        assert_eq!((amy.asked, amy.given, amy.mean), (6, 4, Some(4.0)));
        assert_eq!(amy.ratings, [1, 0, 0, 0, 3]);
        assert_eq!((bob.asked, bob.given, bob.mean), (1, 0, None));
    }
}
