//! The replicated machine of `crates/cluster` behind the store's trait.

use tandem_cluster::{
    command::BatchError,
    history::gap::LIFT_MARKER,
    ids::{ContactId, GroupId, TenantId},
    loading::{LoadError, Loading},
    machine::{Applied, Effect, Machine},
    recording::catalog,
};
use tandem_raft_store as store;
use tandem_routing::{
    command::Event,
    entity::EndReason,
    table::{RowChange, Was},
};

use super::watchers::Topic;

/// openraft with our types.
pub type Raft = openraft::Raft<store::TypeConfig, store::StateMachine<Replica>>;

/// The machine of this program, as the store applies it.
#[derive(Debug)]
pub struct Replica(pub Machine);

/// What an applied entry reports to the observer.
#[derive(Debug)]
pub enum Notice {
    /// Something to act on.
    Effect(Effect),
    /// Something that happened in the queue.
    Event(Event),
    /// The catalog has a new fact of this recording.
    Catalog(ContactId),
    /// What streams may have to show anew.
    Topics(Vec<Topic>),
}

impl store::Machine for Replica {
    type Effect = Notice;
    type LoadError = LoadError<store::RowsInterrupted>;

    fn empty() -> Self {
        Self(behaves(Machine::new(GroupId(0))))
    }

    fn load(rows: &mut dyn store::Rows) -> Result<Self, Self::LoadError> {
        let mut loading = Loading::new(GroupId(0));
        while let Some((key, value)) = rows.next().map_err(LoadError::Source)? {
            loading.take(key, value)?;
        }
        loading.end().map(|machine| Self(behaves(machine)))
    }

    fn halves() -> Option<store::Halves<Self>> {
        let join = |queue: Self, rest: Self| Self(Machine::join(queue.0, rest.0));
        Some(store::Halves { middle: Machine::middle(GroupId(0)), join })
    }

    fn apply(&mut self, position: store::LogId, data: &[u8]) -> store::Applied<Notice> {
        let applied = self.0.apply(position.index, data);
        self.for_store(applied)
    }

    fn holds_entries(&self) -> bool {
        self.0.awaits_lift()
    }

    fn apply_held(&mut self) -> store::Applied<Notice> {
        let applied = self.0.lift();
        self.for_store(applied)
    }

    fn digest(&self) -> [u8; 16] {
        self.0.digest().0.to_be_bytes()
    }
}

impl Replica {
    fn for_store(&self, applied: Result<Applied, BatchError>) -> store::Applied<Notice> {
        let applied = match applied {
            Ok(applied) => applied,
            #[expect(clippy::panic, reason = "the store's contract: a panic here stops the node")]
            // Going on would diverge (invariant R7).
            Err(error) => panic!("this program cannot apply it: {error}"),
        };
        // Test calls count in no metric of the queue.
        let is_real = |event: &Event| match event {
            Event::OfferMade { agent, .. } => {
                self.0.queue().agents().get(agent).is_none_or(|row| row.tenant != TenantId::TESTS)
            }
            // A caller who is out of reach here may be talking at a site that is away.
            Event::ContactEnded { contact, reason: EndReason::LegLost }
                if self.0.contests().contains(&contact.id) =>
            {
                false
            }
            Event::ContactEnded { contact, .. } => contact.tenant != TenantId::TESTS,
            _ => true,
        };
        let recordings = applied
            .history
            .iter()
            .filter_map(|row| Some(catalog::read_key(GroupId(0), &row.key)?.0));
        let topics = Topic::changed_by(&applied, &self.0);
        let effects = applied
            .events
            .into_iter()
            .filter(is_real)
            .map(Notice::Event)
            .chain(applied.effects.into_iter().map(Notice::Effect))
            .chain(recordings.map(Notice::Catalog))
            .chain([Notice::Topics(topics)])
            .collect();
        let gap = applied.gap_begins.map(|begins| store::RowChange::Put {
            key: LIFT_MARKER.to_vec(),
            value: begins.0.to_be_bytes().to_vec(),
        });
        let ranges = applied.outcomes.ranges().collect::<Vec<_>>();
        let outcomes = bytes::Bytes::from(applied.outcomes.into_bytes());
        store::Applied {
            reply: store::EntryReply {
                replies: ranges.into_iter().map(|range| outcomes.slice(range)).collect(),
                note: bytes::Bytes::new(),
            },
            rows: applied.changes.into_iter().map(row_change).collect(),
            history: applied
                .history
                .into_iter()
                .chain(applied.feed)
                .map(row_change)
                .chain(gap)
                .collect(),
            effects,
        }
    }
}

#[cfg(not(feature = "next"))]
fn behaves(machine: Machine) -> Machine {
    machine
}

#[cfg(feature = "next")]
fn behaves(machine: Machine) -> Machine {
    machine.with_hooks(super::next_version::behaviour())
}

fn row_change(change: RowChange) -> store::RowChange {
    let key = change.key;
    match (change.value, change.was) {
        (Some(value), Was::Absent) => store::RowChange::Insert { key, value },
        (Some(value), Was::Present) => store::RowChange::Put { key, value },
        (None, _) => store::RowChange::Delete { key },
    }
}
