//! The waiting contacts of one queue.
//!
//! Contacts with equal requirements form a *class*. A class has one line for contacts that any site may
//! serve, and one per site for contacts that are kept for that site. The heads of all lines are kept sorted,
//! so matching an agent scans lines, not contacts.

use std::collections::{BTreeMap, BTreeSet};

use super::filter::Filter;
use crate::{
    entity::{Channel, Contact, ContactState, WaitKey},
    ids::{AgentId, QueueId, SiteId},
    requirement::SharedRequirement,
    strategy::Strategy,
};

/// A class number. It is local to this process and must never break a tie.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ClassId(pub(crate) u32);

/// Limits a contact's candidates regardless of its requirement: agents who take its channel, up to a reserve
/// level.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Lane {
    pub(crate) reserve: u8,
    pub(crate) channel: Channel,
}

impl Lane {
    pub(crate) fn of(contact: &Contact) -> Self {
        Self { reserve: contact.stage.reserve, channel: contact.channel }
    }
}

/// Contacts of one queue with the same key form one class.
pub(crate) type ClassKey = (Lane, SharedRequirement);

/// Contacts of one queue with equal requirements.
#[derive(Debug, Clone)]
pub(crate) struct Class {
    pub(crate) queue: QueueId,
    pub(crate) kind: ClassKey,
    pub(crate) filter: Filter,
    /// Contacts that may be offered.
    pub(crate) waiting: Line,
    /// Contacts that are being confirmed, for which agents are held.
    pub(crate) confirming: Line,
    /// The number of live contacts.
    pub(crate) uses: u32,
    /// The value of a counter when the class lost its last contact.
    pub(crate) idle: u64,
}

/// Contacts of one class in their order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Line {
    /// Those that any site may serve.
    any: BTreeSet<WaitKey>,
    /// Those that only this site may serve for now. No empty sets are kept.
    site: BTreeMap<SiteId, BTreeSet<WaitKey>>,
}

/// A contact's position in a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Place {
    pub(crate) line_kind: LineKind,
    pub(crate) kept_for: KeptFor,
    pub(crate) key: WaitKey,
}

/// Who may serve a contact for now.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum KeptFor {
    Anybody,
    /// Agents of this site, while there are any.
    Site(SiteId),
    /// Only this agent. Such contacts are in the agent's own line, not in a class's line.
    Agent(AgentId),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LineKind {
    Waiting,
    Confirming,
}

impl Place {
    /// A contact's position, if it is in a line.
    pub(crate) fn of(contact: &Contact) -> Option<Self> {
        let line_kind = LineKind::of(contact)?;
        let kept_for = match (contact.preferred, contact.widen_at) {
            (Some(preferred), _) => KeptFor::Agent(preferred.agent),
            (None, Some(_)) => KeptFor::Site(contact.serving),
            (None, None) => KeptFor::Anybody,
        };
        Some(Self { line_kind, kept_for, key: contact.wait_key() })
    }

    /// A contact's position in an additional queue; none while it waits exclusively for one agent.
    pub(crate) fn elsewhere(contact: &Contact) -> Option<Self> {
        Self::of(contact).filter(|place| !matches!(place.kept_for, KeptFor::Agent(_)))
    }
}

impl LineKind {
    fn of(contact: &Contact) -> Option<Self> {
        match contact.state {
            ContactState::Queued => Some(Self::Waiting),
            ContactState::Unconfirmed if contact.holds_agents() => Some(Self::Confirming),
            _ => None,
        }
    }
}

/// The first contact of a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Head {
    pub(crate) key: WaitKey,
    /// Breaks the tie of a contact that stands in several queues.
    pub(crate) queue: QueueId,
    pub(crate) class: ClassId,
    pub(crate) kept_for: KeptFor,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct QueueLines {
    pub(crate) strategy: Strategy,
    pub(crate) classes: BTreeMap<ClassKey, ClassId>,
    /// Classes by the address of a requirement. Most contacts share their number's requirement, so this saves
    /// comparing it. Each entry keeps its requirement alive, so the address stays valid.
    pub(crate) known: BTreeMap<(usize, Lane), (SharedRequirement, ClassId)>,
    /// Contacts with a place in the line.
    pub(crate) len: u32,
    waiting: BTreeSet<Head>,
    confirming: BTreeSet<Head>,
}

/// The most entries in a queue's `known`.
const KNOWN_MAX: usize = 4_096;

impl QueueLines {
    /// Remembers the class of a requirement.
    pub(crate) fn know(&mut self, lane: Lane, requirement: &SharedRequirement, id: ClassId) {
        let key = (requirement.address(), lane);
        if !self.known.contains_key(&key) {
            if self.known.len() >= KNOWN_MAX {
                self.known.clear();
            }
            self.known.insert(key, (requirement.clone(), id));
        }
    }

    pub(crate) fn heads(&self, line_kind: LineKind) -> &BTreeSet<Head> {
        match line_kind {
            LineKind::Waiting => &self.waiting,
            LineKind::Confirming => &self.confirming,
        }
    }

    fn heads_mut(&mut self, line_kind: LineKind) -> &mut BTreeSet<Head> {
        match line_kind {
            LineKind::Waiting => &mut self.waiting,
            LineKind::Confirming => &mut self.confirming,
        }
    }

    pub(crate) fn insert(&mut self, class: &mut Class, id: ClassId, place: Place) {
        let set = class.line_mut(place.line_kind).set_mut(place.kept_for);
        let first = set.first().copied();
        set.insert(place.key);
        if first.is_none_or(|first| place.key < first) {
            let queue = class.queue;
            let head = |key| Head { key, queue, class: id, kept_for: place.kept_for };
            let heads = self.heads_mut(place.line_kind);
            first.map(|first| heads.remove(&head(first)));
            heads.insert(head(place.key));
        }
    }

    pub(crate) fn remove(&mut self, class: &mut Class, id: ClassId, place: Place) {
        let line = class.line_mut(place.line_kind);
        let set = line.set_mut(place.kept_for);
        let was_first = set.first() == Some(&place.key);
        set.remove(&place.key);
        let next = set.first().copied();
        if let (None, KeptFor::Site(site)) = (next, place.kept_for) {
            line.site.remove(&site);
        }
        if was_first {
            let queue = class.queue;
            let head = |key| Head { key, queue, class: id, kept_for: place.kept_for };
            let heads = self.heads_mut(place.line_kind);
            heads.remove(&head(place.key));
            next.map(|next| heads.insert(head(next)));
        }
    }
}

impl Class {
    pub(crate) fn channel(&self) -> Channel {
        self.kind.0.channel
    }

    pub(crate) fn line(&self, line_kind: LineKind) -> &Line {
        match line_kind {
            LineKind::Waiting => &self.waiting,
            LineKind::Confirming => &self.confirming,
        }
    }

    fn line_mut(&mut self, line_kind: LineKind) -> &mut Line {
        match line_kind {
            LineKind::Waiting => &mut self.waiting,
            LineKind::Confirming => &mut self.confirming,
        }
    }
}

impl Line {
    fn set_mut(&mut self, kept_for: KeptFor) -> &mut BTreeSet<WaitKey> {
        match kept_for {
            KeptFor::Site(site) => self.site.entry(site).or_default(),
            KeptFor::Anybody | KeptFor::Agent(_) => &mut self.any,
        }
    }

    /// The contacts of this line that are ahead of `key`, whichever site may serve them.
    pub(crate) fn before(&self, key: WaitKey) -> impl Iterator<Item = &WaitKey> {
        let lines = [&self.any].into_iter().chain(self.site.values());
        lines.flat_map(move |line| line.range(..key))
    }

    /// The contacts with one restriction.
    pub(crate) fn set(&self, kept_for: KeptFor) -> Option<&BTreeSet<WaitKey>> {
        match kept_for {
            KeptFor::Site(site) => self.site.get(&site),
            KeptFor::Anybody | KeptFor::Agent(_) => Some(&self.any),
        }
    }

    /// The next contact after `key` with the same restriction.
    pub(crate) fn next(&self, kept_for: KeptFor, key: WaitKey) -> Option<WaitKey> {
        use std::ops::Bound::{Excluded, Unbounded};
        self.set(kept_for)?.range((Excluded(key), Unbounded)).next().copied()
    }
}
