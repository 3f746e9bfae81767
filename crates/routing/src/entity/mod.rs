//! The entities of the queue and their states, one replicated row each.
//!
//! This module holds data and the logic of a single row. `state`, `index` and `apply` relate rows to each
//! other.

mod agent;
mod calendar;
mod callback;
mod channel;
mod colleague;
#[cfg(feature = "next")]
mod coming;
mod contact;
mod decision;
mod interval;
mod phone;
mod plan;
mod queue;
mod tenant;
mod written;

use std::{fmt::Debug, sync::Arc};

use serde::{Deserialize, Serialize};

use crate::{
    ids::{
        AgentId, CalendarId, ContactId, OfferNumber, Ordinal, PhoneId, QueueId, SiteId, SkillId,
        TenantId,
    },
    name::{CallerNumber, Name},
    requirement::SharedRequirement,
    row_map::{Numbered, Ordered},
    settings::{Extras, Kind},
    table::{Row, TableTag},
    time::{ClusterTime, Millis},
};

pub use agent::{
    AfterContact, Agent, DeviceState, LoginState, LogoutAfter, NotReadyReason, Tally, Tier,
    WorkState,
};
pub(crate) use agent::{idle_since, mix};
pub use calendar::{Calendar, OpenHours, WallAnchor};
pub use callback::{Callback, Unreached};
pub use channel::{Capacity, Channel, Channels, InterruptibleBy, Most, NoChannel, Written};
pub use colleague::{Colleague, Guest};
pub use contact::{Contact, ContactState, ContactV1, EndReason, Entry, Preferred, WaitKey};
pub use decision::{Choice, Decision, FailedOffer, Occasion, Rival};
pub use interval::{AgentInterval, BreakInterval, QueueInterval, SiteInterval, interval_of};
pub use phone::Phone;
pub use plan::{Direction, MembershipChange, Plan, WeightChange};
pub use queue::{Moves, Progress, Queue, Retirement, SiteChoice};
pub use tenant::{ListUse, ListedCaller, Matches, Quotas, Tenant, Usage};
pub use written::{WrittenContact, WrittenState};

/// Counters and the clock: one row.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Counters {
    /// Time of the last applied entry.
    pub now: ClusterTime,
    /// Ordinal of the last applied command.
    pub ordinal: Ordinal,
    /// Number of the last offer.
    pub offer: OfferNumber,
    /// The last id given to a site. The other numbers below are the last ids of their kinds.
    pub site: u32,
    pub skill: u32,
    pub queue: u32,
    pub agent: u32,
    pub work: u64,
    /// What time it is for people; `None`: nobody has said so yet.
    pub wall: Option<WallAnchor>,
    pub calendar: u32,
    pub tenant: u32,
}

/// The counters' row as version 1 had it.
#[derive(Deserialize)]
struct CountersV1 {
    now: ClusterTime,
    ordinal: Ordinal,
    offer: OfferNumber,
    site: u32,
    skill: u32,
    queue: u32,
    agent: u32,
    work: u64,
}

impl From<CountersV1> for Counters {
    fn from(old: CountersV1) -> Self {
        let CountersV1 { now, ordinal, offer, site, skill, queue, agent, work } = old;
        let new = Self::default();
        Self { now, ordinal, offer, site, skill, queue, agent, work, ..new }
    }
}

/// What a site does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteState {
    /// Takes callers at its trunks, and its agents get contacts.
    Open,
    /// Its agents finish what they have and get nothing new; callers who still arrive there wait
    /// in the common queue and are served elsewhere.
    Draining,
    /// The site drains, and its trunks also refuse new callers.
    Closed,
}

/// A city.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Site {
    /// Given at creation.
    pub id: SiteId,
    pub name: Name,
    /// Failure domain for replication.
    pub region: Name,
    /// Open, draining or closed.
    pub state: SiteState,
    /// Share of contacts for queues that spread by weight, 0-100; 0 takes none.
    pub weight: u16,
    /// Contacts that its agents may have at once, being rung or talking; `None`: one each.
    pub contacts_max: Option<u32>,
}

/// A site's row as version 1 had it.
#[derive(Deserialize)]
struct SiteV1 {
    id: SiteId,
    name: Name,
    region: Name,
    state: SiteState,
    weight: u16,
}

impl From<SiteV1> for Site {
    fn from(old: SiteV1) -> Self {
        let SiteV1 { id, name, region, state, weight } = old;
        Self { id, name, region, state, weight, contacts_max: None }
    }
}

impl Site {
    /// True when contacts may be offered to agents here, as long as its cap is not reached.
    #[must_use]
    pub fn takes_contacts(&self) -> bool {
        self.state == SiteState::Open && self.weight > 0
    }

    /// True when its agents are asked sooner or later: a cap of none at all is never left.
    #[must_use]
    pub fn may_get_contacts(&self) -> bool {
        self.takes_contacts() && self.contacts_max != Some(0)
    }
}

/// A named ability.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Skill {
    /// Given at creation.
    pub id: SkillId,
    pub tenant: TenantId,
    /// Unique in the tenant.
    pub name: Name,
}

/// A called number: which queue it leads to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Number {
    pub tenant: TenantId,
    /// The number as it stands in the Request-URI, normalised. It is unique in the cluster.
    pub number: Name,
    /// Where its callers wait.
    pub queue: QueueId,
    /// What an agent must meet besides the queue's requirement.
    pub requirement: SharedRequirement,
    /// Importance of its callers, 0-10, higher first.
    pub priority: u8,
    /// Whom its callers ask for, and for how long they wait for that agent alone.
    pub prefers: Option<(AgentId, Millis)>,
    /// What becomes of callers who are in a list, in this order.
    pub lists: Arc<[(Name, ListUse)]>,
}

impl Number {
    /// Agents whom it asks for.
    pub(crate) fn named_agents(&self) -> impl Iterator<Item = AgentId> {
        let prefers = self.prefers.map(|(agent, _)| agent);
        self.requirement.agents().into_iter().chain(prefers)
    }
}

/// A number's row as version 1 had it.
#[derive(Deserialize)]
struct NumberV1 {
    tenant: TenantId,
    number: Name,
    queue: QueueId,
    requirement: SharedRequirement,
    priority: u8,
}

impl From<NumberV1> for Number {
    fn from(old: NumberV1) -> Self {
        let NumberV1 { tenant, number, queue, requirement, priority } = old;
        let lists = Arc::default();
        Self { tenant, number, queue, requirement, priority, prefers: None, lists }
    }
}

/// The exclusive proposal of one contact to one agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    /// Its number; only the accept of a current number connects (invariant R4).
    pub number: OfferNumber,
    pub tenant: TenantId,
    /// What is offered.
    pub contact: ContactId,
    pub agent: AgentId,
    pub made: ClusterTime,
    /// The log's backstop; the owner of the agent's leg times the ringing.
    pub expires: ClusterTime,
}

/// A caller whose leg was lost by us: who calls again in time gets the old arrival.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reservation {
    pub tenant: TenantId,
    /// Where they waited.
    pub queue: QueueId,
    pub caller: CallerNumber,
    /// The time at which the caller first arrived.
    pub arrival: ClusterTime,
    /// The place is kept until this time.
    pub expires: ClusterTime,
}

/// Whom a caller talked with last in a queue that remembers it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastAgent {
    pub tenant: TenantId,
    /// Where they waited.
    pub queue: QueueId,
    pub caller: CallerNumber,
    pub agent: AgentId,
    /// The conversation is remembered until this time.
    pub expires: ClusterTime,
}

/// Bulk work that one entry could not finish: the replicated work list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Work {
    /// Order of the list.
    pub number: u64,
    /// What remains.
    pub item: WorkItem,
}

/// A kind of bulk work, and how far it has got.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum WorkItem {
    /// Bring waiting contacts and ready agents together.
    Rematch,
    /// Give waiting contacts with this id or a later one a serving site that takes contacts.
    MoveWaiting {
        /// The next contact to look at.
        next: ContactId,
        /// Also those whose serving site still takes contacts, in queues that spread by weight.
        respread: Respread,
    },
    /// Let contacts of this queue, from this id on, follow its changed row.
    Follow {
        queue: QueueId,
        /// The next contact to look at.
        next: ContactId,
    },
    /// Let contacts of this queue, from this id on, go where its rule says when nobody is at work for them.
    Unstaffed {
        queue: QueueId,
        /// The next contact to look at.
        next: ContactId,
    },
    /// Let contacts that wait for this agent alone wait for anybody: the agent has left.
    SetFree { agent: AgentId },
    /// Let contacts of this queue, from this id on, leave: it has closed.
    Close {
        queue: QueueId,
        /// The next contact to look at.
        next: ContactId,
    },
    /// Take a queue out, phase by phase.
    Retire {
        queue: QueueId,
        /// What comes next.
        phase: Retiring,
    },
    /// Drop what a tenant who was removed has left: lists of callers, opening hours, words for skills.
    ForgetTenant { tenant: TenantId },
    /// Take a skill out, phase by phase.
    Forget {
        skill: SkillId,
        /// What is asked for instead; `None`: nothing.
        instead: Option<SkillId>,
        /// What comes next.
        phase: Forgetting,
    },
}

/// How far a skill is on its way out, with the first row of the phase that was not looked at.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Forgetting {
    /// Agents who have it get the other one.
    Learn(AgentId),
    /// Numbers do not ask for it any more.
    Numbers(Option<Name>),
    /// Queues do not.
    Queues(QueueId),
    /// Contacts do not.
    Contacts(ContactId),
    /// Agents do not have it any more.
    Agents(AgentId),
}

/// How far a queue is on its way out, with the first row of the phase that was not looked at.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Retiring {
    /// Numbers lead elsewhere.
    Numbers(Option<Name>),
    /// The waiting contacts leave, from this one on.
    Contacts(ContactId),
    /// Rules of other queues do not lead here any more.
    Rules(QueueId),
    /// Agents do not serve it any more.
    Agents(AgentId),
}

/// Whether a move touches contacts that could stay.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Respread {
    /// Only the contacts that must move get another site.
    OnlyStranded,
    /// All in queues that spread by weight: the weights changed.
    ByWeight,
}

macro_rules! row {
    (
        $row:ident, $table:ident, $row_map:ident,
        $key:ty, $make:expr, $tenant:expr, |$id:ident| $bytes:expr
    ) => {
        row!($row, $table, $row_map, 1, |_, _| None, $key, $make, $tenant, |$id| $bytes);
    };
    (
        $row:ident, $table:ident, $row_map:ident, $version:literal, $older:expr,
        $key:ty, $make:expr, $tenant:expr, |$id:ident| $bytes:expr
    ) => {
        impl Row for $row {
            type Key = $key;
            type RowMap<V: Clone + Debug> = $row_map<$key, V>;
            const TABLE: TableTag = TableTag::$table;
            const VERSION: u8 = $version;

            fn key(&self) -> $key {
                let make: fn(&Self) -> $key = $make;
                make(self)
            }
            fn tenant(&self) -> TenantId {
                let tenant: fn(&Self) -> TenantId = $tenant;
                tenant(self)
            }
            fn write_key($id: &$key, to: &mut Vec<u8>) {
                to.extend_from_slice(AsRef::<[u8]>::as_ref(&$bytes));
            }
            fn decode_older(version: u8, body: &[u8]) -> Option<Self> {
                let older: fn(u8, &[u8]) -> Option<Self> = $older;
                older(version, body)
            }
        }
    };
}

/// Reads a row whose version 1 was an `Old`.
fn from_version_1<Old, New>(version: u8, body: &[u8]) -> Option<New>
where
    Old: for<'a> Deserialize<'a> + Into<New>,
{
    (version == 1).then_some(())?;
    let (old, []) = postcard::take_from_bytes::<Old>(body).ok()? else { return None };
    Some(old.into())
}

row!(
    Counters,
    Counters,
    Ordered,
    2,
    from_version_1::<CountersV1, _>,
    (),
    |_| (),
    |_| TenantId::CLUSTER,
    |_id| []
);
row!(
    Site,
    Site,
    Numbered,
    2,
    from_version_1::<SiteV1, _>,
    SiteId,
    |r| r.id,
    |_| TenantId::CLUSTER,
    |id| id.0.to_be_bytes()
);
row!(Skill, Skill, Numbered, SkillId, |r| r.id, |r| r.tenant, |id| id.0.to_be_bytes());
row!(
    Queue,
    Queue,
    Numbered,
    2,
    from_version_1::<queue::QueueV1, _>,
    QueueId,
    |r| r.id,
    |r| r.tenant,
    |id| { id.0.to_be_bytes() }
);
row!(
    Number,
    Number,
    Ordered,
    2,
    from_version_1::<NumberV1, _>,
    Name,
    |r| r.number.clone(),
    |r| r.tenant,
    |id| id.as_str()
);
row!(
    Agent,
    Agent,
    Numbered,
    2,
    from_version_1::<agent::AgentV1, _>,
    AgentId,
    |r| r.id,
    |r| r.tenant,
    |id| { id.0.to_be_bytes() }
);
#[cfg(not(feature = "next"))]
row!(
    Contact,
    Contact,
    Numbered,
    2,
    from_version_1::<ContactV1, _>,
    ContactId,
    |r| r.id,
    |r| r.tenant,
    |id| contact_bytes(*id)
);
row!(
    LastAgent,
    LastAgent,
    Ordered,
    (QueueId, CallerNumber),
    |r| (r.queue, r.caller.clone()),
    |r| r.tenant,
    |id| [&id.0.0.to_be_bytes()[..], id.1.expose().as_bytes()].concat()
);
row!(Offer, Offer, Numbered, OfferNumber, |r| r.number, |r| r.tenant, |id| id.0.to_be_bytes());
row!(
    Reservation,
    Reservation,
    Ordered,
    (QueueId, CallerNumber),
    |r| (r.queue, r.caller.clone()),
    |r| r.tenant,
    |id| [&id.0.0.to_be_bytes()[..], id.1.expose().as_bytes()].concat()
);
row!(
    QueueInterval,
    QueueInterval,
    Ordered,
    (ClusterTime, QueueId),
    |r| (r.start, r.queue),
    |r| r.tenant,
    |id| [&id.0.0.to_be_bytes()[..], &id.1.0.to_be_bytes()].concat()
);
row!(
    SiteInterval,
    SiteInterval,
    Ordered,
    (ClusterTime, SiteId),
    |r| (r.start, r.site),
    |_| TenantId::CLUSTER,
    |id| [&id.0.0.to_be_bytes()[..], &id.1.0.to_be_bytes()].concat()
);
row!(
    AgentInterval,
    AgentInterval,
    Ordered,
    (ClusterTime, AgentId),
    |r| (r.start, r.agent),
    |r| r.tenant,
    |id| [&id.0.0.to_be_bytes()[..], &id.1.0.to_be_bytes()].concat()
);
row!(
    BreakInterval,
    BreakInterval,
    Ordered,
    (ClusterTime, TenantId, String),
    |r| (r.start, r.tenant, r.name.clone()),
    |r| r.tenant,
    |id| [&id.0.0.to_be_bytes()[..], id.2.as_bytes()].concat()
);
row!(Calendar, Calendar, Numbered, CalendarId, |r| r.id, |r| r.tenant, |id| id.0.to_be_bytes());
row!(Tenant, Tenant, Numbered, TenantId, |r| r.id, |_| TenantId::CLUSTER, |id| id.0.to_be_bytes());
row!(
    ListedCaller,
    ListedCaller,
    Ordered,
    (TenantId, Name, CallerNumber),
    |r| (r.tenant, r.list.clone(), r.caller.clone()),
    |r| r.tenant,
    |id| [id.1.as_str().as_bytes(), b"\0", id.2.expose().as_bytes()].concat()
);
row!(
    Extras,
    Extras,
    Ordered,
    (TenantId, Kind, Name),
    |r| (r.owner, r.kind, r.name.clone()),
    |r| r.owner,
    |id| [&[id.1 as u8], id.2.as_str().as_bytes()].concat()
);
row!(Phone, Phone, Ordered, PhoneId, |r| r.id, |r| r.tenant, |id| id.0.to_be_bytes());
row!(Colleague, Colleague, Ordered, ContactId, |r| r.contact, |r| r.tenant, |id| contact_bytes(
    *id
));
row!(
    Guest,
    Guest,
    Ordered,
    (ContactId, OfferNumber),
    |r| (r.0.contact, r.0.offer),
    |r| r.0.tenant,
    |id| [&contact_bytes(id.0)[..], &id.1.0.to_be_bytes()].concat()
);
row!(Plan, Plan, Ordered, Ordinal, |r| r.id, |r| r.tenant, |id| id.0.to_be_bytes());
row!(Work, Work, Ordered, u64, |r| r.number, |_| TenantId::CLUSTER, |id| id.to_be_bytes());

/// The id part of a contact's row key.
#[must_use]
pub fn contact_bytes(id: ContactId) -> [u8; 10] {
    let (group, ordinal) = (id.group.0.to_be_bytes(), id.ordinal.0.to_be_bytes());
    std::array::from_fn(|at| if at < 2 { group[at] } else { ordinal[at - 2] })
}
