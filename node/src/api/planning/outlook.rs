//! What the forecast says of the next minutes, for the forecasts of rebalancing and drills.
//!
//! Those go by the latest arrivals, which alone show a sudden rush. The forecast adds what they cannot show: by how much the
//! next minutes will differ from the last ones.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use tandem_cluster::{ids::Ordinal, machine::Machine};
use tandem_planning::{
    forecast::forecast,
    time::{QUARTER_MS, Quarter},
};
use tandem_routing::{
    entity::Agent,
    forecast::{Arrived, Traffic},
};
use tokio::sync::watch;
use tonic::Status;

use super::{
    jobs::{Wanted, Weight},
    past::Question,
    sources::Sources,
};
use crate::api::Api;

/// A large center's forecast takes longer. The first preview of a quarter then goes without it.
const WAIT: Duration = Duration::from_secs(2);

/// The quarter that a forecast was made in, and the number and the sum of the ids of the imports and marks.
type Stamp = (Quarter, usize, u64);
type Found = Option<Arc<Vec<Coming>>>;

/// One queue.
#[derive(Debug)]
struct Coming {
    /// The contacts of the quarter before, of this one and of the next.
    offered: [f64; 3],
    likes: Vec<Arrived>,
}

/// The latest forecast, which may still be under way.
#[derive(Debug, Default)]
pub(crate) struct Outlook(Mutex<Option<(Stamp, watch::Receiver<Found>)>>);

/// By how much each queue's contacts will change.
pub(in crate::api) struct Changes {
    queues: Arc<Vec<Coming>>,
    /// How much of the running quarter is over.
    passed: f64,
}

impl Api {
    pub(in crate::api) async fn changes_to_come(&self) -> Result<Changes, Status> {
        let core = self.core()?;
        let now_ms = core.utc().0;
        let stamp = |machine: &Machine| {
            let whole = machine.imports().iter().filter(|row| row.loading_since.is_none());
            let ids = whole.map(|row| row.id).chain(machine.marks().iter().map(|row| row.id));
            ids.fold((Quarter::at(now_ms), 0, 0_u64), |(now, count, sum), Ordinal(id)| {
                (now, count + 1, sum.wrapping_add(id))
            })
        };
        let stamp = core.view(|replica, _| stamp(&replica.0));
        let mut result = match &mut *self.outlook.0.lock() {
            // One that is under way is finished first, so that changes cannot pile forecasts up.
            Some((known, result)) if *known == stamp || result.has_changed().is_ok() => {
                result.clone()
            }
            latest => {
                let ((done, result), api) = (watch::channel(None), self.clone());
                tokio::spawn(async move {
                    match api
                        .in_turn("", Weight::Light, Wanted::Always, move |sources| {
                            coming(sources, stamp.0)
                        })
                        .await
                    {
                        Ok(coming) => _ = done.send_replace(Some(Arc::new(coming))),
                        Err(status) => tracing::warn!(
                            "waits are forecast from the latest arrivals alone: {}",
                            status.message()
                        ),
                    }
                });
                latest.insert((stamp, result)).1.clone()
            }
        };
        let done = tokio::time::timeout(WAIT, result.wait_for(Option::is_some)).await;
        let queues = done.ok().and_then(|done| done.ok()?.clone()).unwrap_or_default();
        Ok(Changes { queues, passed: (now_ms % QUARTER_MS) as f64 / QUARTER_MS as f64 })
    }
}

fn coming(sources: &Sources, now: Quarter) -> Result<Vec<Coming>, Status> {
    let wanted = Quarter(now.0.saturating_sub(1))..now.plus(2);
    let (question, mut all) = (Question { known_until: sources.open_quarter, wanted }, Vec::new());
    let agents: Vec<&Agent> = sources.state.agents().iter().collect();
    sources.each_past(&sources.queues(None, "")?, &question, |past| {
        if let Ok(forecast) = forecast(&past.basis, question.known_until, &question.wanted)
            && let [before, running, next] = forecast.quarters[..]
        {
            let offered = [before, running, next].map(|expected| expected.offered.mean);
            all.push(Coming { offered, likes: sources.made_up_likes(past.queue, &agents)? });
        }
        Ok(())
    })?;
    Ok(all)
}

impl Changes {
    /// Adds or takes away arrivals, and returns how many.
    pub(in crate::api) fn apply(&self, traffic: &mut Traffic) -> i32 {
        let (before, mut owed) = (traffic.arrived.len(), 0.0);
        let mut recent = BTreeMap::<_, Vec<Arrived>>::new();
        traffic
            .arrived
            .iter()
            .for_each(|like| recent.entry(like.queue).or_default().push(like.clone()));
        let mut changed = BTreeSet::new();
        let mut arrived = Vec::new();
        for Coming { offered: [earlier, running, next], likes } in self.queues.iter() {
            let change = (running - earlier) * (1.0 - self.passed) + (next - running) * self.passed;
            // Many small queues each change by less than one contact, so the fractions are handed on.
            owed += change * traffic.within.0 as f64 / QUARTER_MS as f64;
            let Some(queue) = likes.first().map(|like| like.queue) else { continue };
            let (whole, own) = (owed.round(), recent.get(&queue));
            owed -= whole;
            if whole != 0.0 {
                let count = own.map_or(0, Vec::len).saturating_add_signed(whole as isize);
                arrived.extend(own.unwrap_or(likes).iter().cycle().take(count).cloned());
                changed.insert(queue);
            }
        }
        traffic.arrived.retain(|like| !changed.contains(&like.queue));
        traffic.arrived.extend(arrived);
        traffic.arrived.len() as i32 - before as i32
    }
}
