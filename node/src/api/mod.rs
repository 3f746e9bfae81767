//! The API for operators, people and programs.
//!
//! Every call passes the gate, by gRPC or as JSON. Any node answers any call: readings come from its own copy of
//! the state (with how old that is, or after a proof that it is current), changes go to the leader. Each folder holds
//! the services of one subject. All of them use `read`, `change`, `paging` and `tenancy`.

pub(crate) mod access;
mod alerts;
mod batch;
mod campaigns;
mod center;
mod change;
mod cluster;
mod contacts;
mod desk;
mod dialling;
mod drills;
mod events;
mod files;
mod flows;
mod forms;
pub(crate) mod gate;
mod lines;
mod live;
mod mail;
mod planning;
mod recordings;
mod report;
mod reviews;
mod saved_reports;
pub mod settings;
mod statistics;
mod storages;
mod teams;
mod telephony;
mod tenancy;
#[cfg(test)]
mod tests;
mod typed;
mod webhooks;

pub use crate::duties::articles::LIBRARY_BYTES_MAX;
pub use batch::BATCH_MAX;
pub use forms::articles::{ARTICLE_BYTES_MAX, ARTICLES_AT_ONCE_MAX};
pub use planning::IMPORT_BYTES_MAX;
pub use settings::documents::{DOCUMENTS_BYTES_MAX, DOCUMENTS_MAX, DOCUMENTS_MESSAGE_BYTES_MAX};
pub use tandem_reports::report::reasons::add_reasons;
pub use telephony::secrets::{PASSWORD_LEN_MAX, PHONE_PASSWORD_CHARACTERS_MIN};

use std::{
    net::IpAddr,
    ops::{Deref, Range},
    sync::Arc,
    time::Duration,
};

use tandem_cluster::{access::Origin, machine::Machine};
use tandem_proto::api::v1::{AsOf, Consistency};
use tandem_raft_store::StoreError;
use tandem_reports::visible::Visible;
use tandem_routing::name::Name;
use tokio::sync::Semaphore;
use tonic::{Response, Status};

use self::gate::Gate;
use crate::{
    access::{
        Caller,
        notes::{Refusal, Refused},
        rules::Rule,
    },
    cluster::{
        consensus::{Core, ReadError},
        storage::{Store, history, read_aside},
    },
    errors::unreadable_history,
    view::{nodes::as_of, stored::Scan},
};

/// The header of each gRPC reply from a node that serves alone, so that a client need not look into every kind of reply.
pub const ALONE_HEADER: &str = "tandem-alone";

/// Time for a change through the API.
/// At the limit: UNAVAILABLE (not done) or UNKNOWN.
const CHANGE_WITHIN: Duration = Duration::from_secs(5);
/// The part of a caller's patience after which it gets its answer.
const ANSWER_IN_PERCENT: u32 = 70;

/// Reports and searches that one node works on at once.
/// At the limit: further ones wait.
const HISTORY_READINGS_MAX: usize = 4;

type Answer<T> = Result<Response<T>, Status>;

/// One call that the gate has admitted. All services are methods of it, and only the gate makes one.
#[derive(Debug, Clone)]
pub(crate) struct Api {
    gate: Arc<Gate>,
    rule: &'static Rule,
    pub(crate) caller: Caller,
    source: IpAddr,
    /// How long the caller waits, if they have said so.
    patience: Option<Duration>,
    /// `None`: all teams and queues.
    visible: Option<Arc<Visible>>,
}

/// What all calls of a node share.
impl Deref for Api {
    type Target = Gate;

    fn deref(&self) -> &Gate {
        &self.gate
    }
}

impl Api {
    /// The time within which a caller who has set a deadline must hear what became of their call.
    fn answer_within(&self) -> Option<Duration> {
        self.patience.map(|patience| patience * ANSWER_IN_PERCENT / 100)
    }

    /// How long a change may take.
    fn within(&self) -> Duration {
        self.answer_within().map_or(CHANGE_WITHIN, |within| within.min(CHANGE_WITHIN))
    }

    /// What the audit is to say of this call.
    fn origin(&self, core: &Core) -> Origin {
        let (author, call) = (self.caller.author.clone(), self.rule.name.clone());
        Origin { author, call, source: self.source.to_string(), utc: core.utc() }
    }

    fn refusal(&self, why: Refused) -> Refusal {
        let author = self.caller.author.clone();
        Refusal { author, source: Some(self.source), call: &self.rule.name, why, user: None }
    }

    fn count_refusal(&self, why: Refused) {
        self.shared.refusals.count(self.refusal(why));
    }

    /// Refuses what the caller may not do, and counts that for the audit.
    fn deny(&self, why: Refused, text: impl ToString) -> Status {
        self.count_refusal(why);
        Status::new(why.code(), text.to_string())
    }

    fn core(&self) -> Result<Arc<Core>, Status> {
        self.membership.member()
    }

    /// Looks at the state, as fresh as it is asked for.
    async fn read<R>(
        &self,
        consistency: i32,
        look: impl FnOnce(&Machine) -> R,
    ) -> Result<(AsOf, R), Status> {
        let core = self.core()?;
        if Consistency::try_from(consistency) == Ok(Consistency::Linearizable) {
            core.catch_up().await.map_err(|error| match error {
                ReadError::NoQuorum | ReadError::Behind | ReadError::NotMember => {
                    Status::unavailable(error.to_string())
                }
            })?;
        }
        let (index, time, seen) = core.view(|replica, applied| {
            let index = applied.map_or(0, |applied| applied.index);
            (index, replica.0.now().0, look(&replica.0))
        });
        Ok((as_of(&core, index, time), seen))
    }

    /// Reads the ended contacts that began in this time.
    fn ended_contacts(&self, utc_ms: Range<u64>) -> Result<Scan, Status> {
        Ok(Scan::of(self.core()?, self.foreground.clone(), utc_ms))
    }

    /// Reads much of the history, in its turn. The flag says that this node is still fetching a part of it.
    async fn read_history<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Store) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<(T, bool), Status> {
        static AT_ONCE: Semaphore = Semaphore::const_new(HISTORY_READINGS_MAX);
        let (store, turn) = (&self.core()?.store, AT_ONCE.acquire().await);
        let read = async {
            store.settle_history().await?;
            let is_incomplete = history::gap(store).await?.is_some();
            // The work goes on when its caller gives up, so the turn ends with the work.
            Ok((read_aside(store, move |store| (work(store), turn).0).await?, is_incomplete))
        };
        read.await.map_err(unreadable_history)
    }
}

/// A name in a request.
fn name(field: &str, text: &str) -> Result<Name, Status> {
    text.parse().map_err(|error: tandem_routing::name::NameError| {
        Status::invalid_argument(format!("{field}: {error}"))
    })
}

/// A name that a request may leave empty.
fn name_if_any(field: &str, text: &str) -> Result<Option<Name>, Status> {
    (!text.is_empty()).then(|| name(field, text)).transpose()
}

/// A value of a smaller type in a request.
fn narrow<T: TryFrom<u64>>(field: &str, value: impl Into<u64>) -> Result<T, Status> {
    let value = value.into();
    T::try_from(value)
        .map_err(|_| Status::invalid_argument(format!("{field} {value} is out of range")))
}
