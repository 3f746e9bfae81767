//! The leader sends each webhook its events, one request after the other.
//!
//! It tells the log once a second how far it has come. The next leader goes on from there, so a receiver may get the
//! last events again, but never misses one. Each webhook has a task of its own: one that hangs holds up no other.

pub(super) mod emergency;
pub(crate) mod message;
mod pace;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tandem_cluster::{
    access::{AccessCommand, Delivery, DeliveryReport, Webhook},
    feed::{At, Begin},
    ids::TenantId,
};
use tandem_routing::{name::Name, table::Row};

use self::{
    message::{Endpoint, Message, NotTaken},
    pace::{PAUSE_MIN, Pace},
};
use super::{runner::Duty, shared::Shared};
use crate::{
    background::{self, Stopping},
    cluster::{
        consensus::{Core, Office, Then},
        storage::history,
    },
    events::{
        chunk::Unread,
        wanted::{Sight, Wanted},
    },
    view::webhooks::numbers_of,
};

const CHECK_EVERY: Duration = Duration::from_millis(200);
const REPORT_EVERY: Duration = Duration::from_secs(1);
/// Webhooks in one command.
const REPORTS_AT_ONCE: usize = 100;
/// Characters of a failure that the log keeps.
const FAILURE_CHARACTERS_MAX: usize = 300;

/// The task of one revision of a webhook.
struct Running {
    revision: u64,
    /// It changes without a revision when the cluster gets its second tenant.
    limit: Option<TenantId>,
    delivery: Arc<Mutex<Delivery>>,
    _task: Stopping,
}

/// The tasks of all webhooks that this node sends.
#[derive(Default)]
pub(super) struct Tasks(Mutex<BTreeMap<(TenantId, Name), Running>>);

/// Keeps one task running for each webhook.
pub(super) struct Sending<'a> {
    pub(super) shared: &'a Arc<Shared>,
    pub(super) tasks: &'a Tasks,
}

impl Duty for Sending<'_> {
    const EVERY: Duration = CHECK_EVERY;

    async fn round(&mut self, core: &Arc<Core>, _: Office) {
        start_and_stop(self.shared, core, self.tasks);
    }

    fn rest(&mut self) {
        self.tasks.0.lock().clear();
    }
}

/// Tells the log how far the tasks have come. It is a duty of its own, so that a slow log delays no task's start or end.
pub(super) struct Reporting<'a>(pub(super) &'a Tasks);

impl Duty for Reporting<'_> {
    const EVERY: Duration = REPORT_EVERY;

    async fn round(&mut self, core: &Arc<Core>, _: Office) {
        for reports in news(core, self.0).chunks(REPORTS_AT_ONCE) {
            let command = AccessCommand::ReportDeliveries(reports.to_vec()).into();
            // The next round repeats what does not arrive.
            let outcome = core.proposer.propose(command, None, REPORT_EVERY, Then::Forget).await;
            tracing::trace!(?outcome, "the log was told how far webhooks have been sent");
        }
    }
}

fn start_and_stop(shared: &Arc<Shared>, core: &Arc<Core>, tasks: &Tasks) {
    let mut running = tasks.0.lock();
    let (cluster, new): (_, Vec<_>) = core.store.read(|replica, _| {
        let rows = replica.0.webhooks();
        let limit_of = |row: &Webhook| replica.0.limit_of_webhook(row);
        running.retain(|key, task| {
            rows.get(key)
                .is_some_and(|row| row.revision == task.revision && limit_of(row) == task.limit)
        });
        let new =
            rows.iter().filter(|row| !row.delivery.is_stopped && !running.contains_key(&row.key()));
        (
            core.member.cluster.to_string(),
            new.map(|row| (row.clone(), limit_of(row), Endpoint::new(shared, &replica.0, row)))
                .collect(),
        )
    });
    for (row, limit, endpoint) in new {
        let (key, revision) = (row.key(), row.revision);
        let delivery = Arc::new(Mutex::new(row.delivery.clone()));
        let sender = Sender {
            endpoint,
            pace: Pace::default(),
            shared: Arc::clone(shared),
            core: Arc::clone(core),
            delivery: Arc::clone(&delivery),
            id: format!("msg_{cluster}_{revision}"),
            row,
            limit,
        };
        let task = background::runtime().spawn(sender.run());
        let stopping = Stopping(task.abort_handle());
        running.insert(key, Running { revision, limit, delivery, _task: stopping });
    }
}

/// What the log does not know yet. Passing entries without events is no news, or each report would cause the next.
fn news(core: &Core, tasks: &Tasks) -> Vec<DeliveryReport> {
    let reports = |((tenant, name), task): (&(TenantId, Name), &Running)| DeliveryReport {
        tenant: *tenant,
        name: name.clone(),
        revision: task.revision,
        delivery: task.delivery.lock().clone(),
    };
    let mut reports: Vec<_> = tasks.0.lock().iter().map(reports).collect();
    core.store.read(|replica, _| {
        reports.retain(|DeliveryReport { tenant, name, delivery, .. }| {
            replica.0.webhooks().get(&(*tenant, name.clone())).is_some_and(
                |Webhook { delivery: known, .. }| {
                    let has_passed_events = known.next < delivery.next
                        && known.next.index <= replica.0.feed_head().index;
                    let has_changed = *known != Delivery { next: known.next, ..delivery.clone() };
                    has_passed_events || has_changed && known.next <= delivery.next
                },
            )
        });
    });
    reports
}

/// When a webhook is tried again.
enum Next {
    After(Duration),
    /// The receiver wants no more.
    Never,
}

struct Sender {
    shared: Arc<Shared>,
    core: Arc<Core>,
    row: Webhook,
    /// The only tenant whose events it gets.
    limit: Option<TenantId>,
    endpoint: Endpoint,
    pace: Pace,
    delivery: Arc<Mutex<Delivery>>,
    /// How the ids of its messages begin. A replay has other ids, or the receiver would drop it as a repeat.
    id: String,
}

impl Sender {
    async fn run(mut self) {
        // The backup may have a webhook that was removed since, and a rehearsal's events must not reach the real receiver.
        while self.core.store.read(|replica, _| replica.0.awaits_confirmation()) {
            self.fail("the cluster was restored or recovered, and sends nothing before `tandem cluster confirm-restore`");
            tokio::time::sleep(PAUSE_MIN).await;
        }
        loop {
            let unread = match self.follow().await {
                Ok(Next::Never) => return,
                Ok(Next::After(pause)) => {
                    tokio::time::sleep(pause).await;
                    continue;
                }
                Err(unread) => unread,
            };
            let store = self.core.store.clone();
            // This node may still be fetching what a snapshot has skipped.
            let is_whole = self
                .shared
                .foreground
                .run(async move { matches!(history::gap(&store).await, Ok(None)) });
            match unread {
                Unread::Lost(torn) if is_whole.await.unwrap_or(false) => {
                    let (webhook, from, to) =
                        (self.row.name.as_str(), torn.wanted.index, torn.begins.index);
                    tracing::error!(
                        webhook,
                        from,
                        to,
                        "events were deleted before the webhook had them: it goes on behind them"
                    );
                    let mut delivery = self.delivery.lock();
                    (delivery.next, delivery.gaps) =
                        (torn.begins.max(delivery.next), delivery.gaps.saturating_add(1));
                }
                _ => self.fail(&format!("the leader cannot read its events yet: {unread}")),
            }
            tokio::time::sleep(PAUSE_MIN).await;
        }
    }

    /// Sends until a request fails. Its events are then read again, because their caller may be erased meanwhile.
    async fn follow(&mut self) -> Result<Next, Unread> {
        let sight = self.limit.map_or(Sight::Everything, Sight::Limited);
        let wanted = Wanted::of_kinds(sight, self.row.kinds.clone(), numbers_of(&self.row));
        let next = self.delivery.lock().next;
        let begin = if next == At::default() { Begin::Oldest } else { Begin::At(next) };
        let mut follower = self.shared.follower(Arc::clone(&self.core), begin, wanted);
        loop {
            let batch = follower.next().await?;
            let mut rest = &batch.events[..];
            while let Some(first) = rest.first() {
                self.delivery.lock().next = At { index: first.index, position: first.position };
                let (message, size) = Message::of_first(&self.id, rest, self.pace.size());
                if let Err(why) = self.endpoint.send(&message).await {
                    self.fail(&why.to_string());
                    if let NotTaken::Gone = why {
                        self.delivery.lock().is_stopped = true;
                        return Ok(Next::Never);
                    }
                    return Ok(Next::After(self.pace.fail(size, &why)));
                }
                self.pace.succeed();
                let last = &rest[size.events - 1];
                self.reach(At { index: last.index, position: last.position + 1 });
                rest = &rest[size.events..];
            }
            self.reach(At { index: batch.next_index, position: batch.next_position });
        }
    }

    fn reach(&self, next: At) {
        let mut delivery = self.delivery.lock();
        (delivery.next, delivery.failure) = (next, None);
    }

    fn fail(&self, why: &str) {
        let why: String = why.chars().take(FAILURE_CHARACTERS_MAX).collect();
        if self.delivery.lock().failure.replace(why.clone()).is_none() {
            tracing::warn!(
                webhook = self.row.name.as_str(),
                why,
                "a webhook does not get its events"
            );
        }
    }
}
