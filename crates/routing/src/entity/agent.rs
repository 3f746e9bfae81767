//! Agents: login, work and device state, and what they have done since they logged in.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use super::{AgentInterval, Capacity, Channel, Contact, WrittenContact, interval_of};
use crate::{
    ids::{AgentId, ContactId, OfferNumber, Ordinal, QueueId, SiteId, SkillId, TenantId},
    limits::PHONE_MISSED_MS,
    name::Name,
    requirement::Abilities,
    time::{ClusterTime, Millis},
};

/// Whether an agent is at work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum LoginState {
    /// Gets nothing.
    LoggedOut,
    /// The agent has been logged in since this time.
    LoggedIn(ClusterTime),
}

/// Why an agent is not ready.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum NotReadyReason {
    /// Has just logged in, or gave no reason.
    Unspecified,
    /// A reason code of the center: `break`, `training`.
    Code(Name),
    /// Did not answer an offer in time.
    Rona,
    /// Refused an offer.
    Declined,
    /// The phone was busy with something else.
    DeviceBusy,
    /// The phone could not be reached or gave an error.
    DeviceFailed,
    /// The node could not make the phone ring.
    NodeFailed,
}

impl NotReadyReason {
    /// How the API and the figures name it; empty for none.
    #[must_use]
    pub fn word(&self) -> &str {
        match self {
            Self::Unspecified => "",
            Self::Code(code) => code.as_str(),
            Self::Rona => "did-not-answer",
            Self::Declined => "declined",
            Self::DeviceBusy => "phone-busy",
            Self::DeviceFailed => "phone-failed",
            Self::NodeFailed => "node-failed",
        }
    }

    /// True when they are not ready because they or their phone did not take an offer.
    #[must_use]
    pub fn is_of_an_offer(&self) -> bool {
        matches!(self, Self::Rona | Self::Declined | Self::DeviceBusy | Self::DeviceFailed)
    }
}

/// What an agent is doing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum WorkState {
    /// Wants no contact.
    NotReady(NotReadyReason),
    /// Waits for a contact.
    Ready,
    /// Their phone rings.
    Offered(OfferNumber),
    /// Talks.
    Busy(ContactId),
    /// After-contact work, until then.
    WrapUp(ClusterTime),
    /// Spared for a while; then ready, without anybody's doing.
    Paused {
        /// What came in between.
        why: NotReadyReason,
        until: ClusterTime,
    },
    /// Is asked to take contacts in writing, and has nothing else.
    Asked,
    /// Has contacts in writing, and no call.
    Serving,
}

impl WorkState {
    /// When it ends by itself, if it does.
    #[must_use]
    pub fn ends_at(&self) -> Option<ClusterTime> {
        match self {
            Self::WrapUp(until) | Self::Paused { until, .. } => Some(*until),
            _ => None,
        }
    }
}

/// Whether the agent's phone can be reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeviceState {
    Unregistered,
    /// Registered and reachable.
    Registered,
    /// The node that could reach it was lost: no offers until it shows a sign of life.
    Recovering,
}

/// A person who takes contacts. Login, work and device state are three separate fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Agent {
    /// Given at creation.
    pub id: AgentId,
    pub tenant: TenantId,
    /// Unique in the tenant; also the user name of their phone.
    pub name: Name,
    /// Where they sit.
    pub site: SiteId,
    /// Level (1-10) of each skill they have.
    pub skills: Arc<BTreeMap<SkillId, u8>>,
    /// Queues they serve.
    pub queues: Arc<BTreeSet<QueueId>>,
    pub login: LoginState,
    /// What they are doing.
    pub work: WorkState,
    pub device: DeviceState,
    /// The agent has had no contact since this time. The longest idle goes first.
    pub idle_since: ClusterTime,
    /// The time of the latest change of `work`.
    pub work_since: ClusterTime,
    /// Asked for while they had a contact; takes effect after it (and instead of being ready
    /// after wrap-up).
    pub next_not_ready: Option<NotReadyReason>,
    /// Asked to log out while they had a contact.
    pub logout_after: LogoutAfter,
    /// What they have done since they logged in.
    pub tally: Tally,
    /// The command with which `work` became what it is; decides where chance is asked for.
    pub turn: Ordinal,
    /// The last command with which a contact of each queue was offered to them.
    pub asked: BTreeMap<QueueId, Ordinal>,
    /// Where they stand in queues that go by tiers; [`Tier::default`] in those that are not named.
    pub tiers: Arc<BTreeMap<QueueId, Tier>>,
    /// Their reserve level (1-5) in queues that ask them only when a contact has waited for a while.
    pub reserves: Arc<BTreeMap<QueueId, u8>>,
    /// What else requirements may ask of them.
    pub attributes: Arc<BTreeMap<Name, Name>>,
    /// What their after-contact work is for, while they are in it.
    pub after: Option<AfterContact>,
    /// What was counted of them in the interval in which their work state last changed.
    pub counted: AgentInterval,
    /// Their phone went out of reach a moment ago: until then they count as at work still.
    pub missed_until: Option<ClusterTime>,
    /// How many contacts they have at once.
    pub capacity: Capacity,
    /// Contacts in writing that they have or are offered, in the order of their last change.
    pub hand: Vec<WrittenContact>,
}

/// What after-contact work follows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AfterContact {
    /// A contact of this queue.
    pub queue: QueueId,
    /// The latest end to which wrap-up may be extended; `None` when the queue allows no extension.
    pub ends_by: Option<ClusterTime>,
}

/// An agent's row as version 1 had it.
#[derive(Deserialize)]
pub(super) struct AgentV1 {
    id: AgentId,
    tenant: TenantId,
    name: Name,
    site: SiteId,
    skills: Arc<BTreeMap<SkillId, u8>>,
    queues: Arc<BTreeSet<QueueId>>,
    login: LoginState,
    work: WorkState,
    device: DeviceState,
    idle_since: ClusterTime,
    work_since: ClusterTime,
    next_not_ready: Option<NotReadyReason>,
    logout_after: LogoutAfter,
}

impl From<AgentV1> for Agent {
    fn from(old: AgentV1) -> Self {
        Self {
            id: old.id,
            tenant: old.tenant,
            name: old.name,
            site: old.site,
            skills: old.skills,
            queues: old.queues,
            login: old.login,
            work: old.work,
            device: old.device,
            idle_since: old.idle_since,
            work_since: old.work_since,
            next_not_ready: old.next_not_ready,
            logout_after: old.logout_after,
            tally: Tally::default(),
            turn: Ordinal::default(),
            asked: BTreeMap::new(),
            tiers: Arc::default(),
            reserves: Arc::default(),
            attributes: Arc::default(),
            after: None,
            counted: AgentInterval::default(),
            missed_until: None,
            capacity: Capacity::default(),
            hand: Vec::new(),
        }
    }
}

/// What an agent has done since they logged in. Ringing counts as neither handling nor waiting.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Tally {
    /// Contacts that they talked with.
    pub contacts: u32,
    /// Time in conversation.
    pub talk: Millis,
    /// After-contact work.
    pub wrap_up: Millis,
    /// Ready, and waiting for a contact.
    pub available: Millis,
}

impl Tally {
    /// Share of handling (talk and after-contact work) in the time that was handled or waited, per
    /// million; 0 before there was any.
    #[must_use]
    pub fn occupancy_ppm(&self) -> u64 {
        let handled = u128::from(self.talk.0) + u128::from(self.wrap_up.0);
        let all = handled + u128::from(self.available.0);
        let share = (handled * 1_000_000).checked_div(all).unwrap_or(0);
        u64::try_from(share).unwrap_or(1_000_000)
    }
}

/// Where an agent stands in a queue that goes by tiers: lower levels first, within one the lower position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Tier {
    /// 1-100.
    pub level: u8,
    /// 1-10,000.
    pub position: u16,
}

impl Tier {
    /// Its place among the tiers of a queue: lower is asked first.
    #[must_use]
    pub fn rank(self) -> u64 {
        (u64::from(self.level) << 16) | u64::from(self.position)
    }
}

impl Default for Tier {
    fn default() -> Self {
        Self { level: 1, position: 1 }
    }
}

/// Whether an agent leaves work once their contact has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum LogoutAfter {
    /// Stays.
    #[default]
    No,
    /// Is logged out when the contact ends.
    Contact,
}

impl Agent {
    /// True when they are logged in, and their phone has failed or is in doubt.
    #[must_use]
    pub fn waits_for_phone(&self) -> bool {
        let has_failed = matches!(self.work, WorkState::NotReady(NotReadyReason::DeviceFailed));
        self.login != LoginState::LoggedOut
            && (has_failed || self.device == DeviceState::Recovering)
    }

    /// What requirements ask of them.
    #[must_use]
    pub fn abilities(&self) -> Abilities<'_> {
        Abilities {
            agent: self.id,
            site: self.site,
            skills: &self.skills,
            attributes: &self.attributes,
        }
    }

    /// True when they serve the contact's queue, at its stage, take its channel, and meet its requirement.
    #[must_use]
    pub fn serves(&self, contact: &Contact) -> bool {
        let reserve = self.reserves.get(&contact.queue).copied().unwrap_or(0);
        self.queues.contains(&contact.queue)
            && self.capacity.most(contact.channel) > 0
            && reserve <= contact.stage.reserve
            && contact.requirement.is_met(&self.abilities())
    }

    /// True when contacts of some channel that they take may wait for them.
    #[must_use]
    pub fn is_at_work(&self) -> bool {
        let calls = self.capacity.most(Channel::Voice) > 0 && self.is_at_work_for(Channel::Voice);
        calls || !self.capacity.is_calls_alone() && self.is_at_work_for(Channel::Task)
    }

    /// True when contacts of a channel may wait for them: they are logged in, and for calls their phone can be
    /// reached, or could within the last [`PHONE_MISSED_MS`].
    #[must_use]
    pub fn is_at_work_for(&self, channel: Channel) -> bool {
        let has_phone = self.device == DeviceState::Registered || self.missed_until.is_some();
        matches!(self.login, LoginState::LoggedIn(_)) && (has_phone || channel != Channel::Voice)
    }

    /// True when they are on a break or asked for one, or to leave, after what they do: they take the next contact
    /// only when somebody says so.
    #[must_use]
    pub fn takes_no_more(&self) -> bool {
        matches!(self.work, WorkState::NotReady(_))
            || self.next_not_ready.is_some()
            || self.logout_after == LogoutAfter::Contact
    }

    /// Takes over what is known of their phone.
    pub(crate) fn phone_is(&mut self, device: DeviceState, now: ClusterTime) {
        self.missed_until = match (self.device, device) {
            (_, DeviceState::Registered) => None,
            (DeviceState::Registered, _) => Some(now + Millis(PHONE_MISSED_MS)),
            _ => self.missed_until,
        };
        self.device = device;
    }

    /// True when the agent can be offered a contact of some channel, as far as this row tells (their site
    /// must take contacts too).
    #[must_use]
    pub fn is_waiting(&self) -> bool {
        !self.takes().is_empty()
    }

    /// Puts them into a work state: the time in the one before is counted. Who has contacts in writing serves
    /// those instead of being ready, and is not ready after them.
    pub(crate) fn enter(&mut self, work: WorkState, now: ClusterTime, turn: Ordinal) {
        if self.hand.is_empty() {
            self.count_time(&work, now);
            self.work = work;
        } else {
            let next = self.with_written(work.clone());
            if next == self.work && matches!(next, WorkState::Asked | WorkState::Serving) {
                return;
            }
            self.count_time(&work, now);
            self.work = next;
        }
        self.work_since = now;
        self.turn = turn;
        self.after = None;
    }

    /// Makes sure that they return to their state after a call that no queue has offered them.
    pub(crate) fn note_state_to_return_to(&mut self) {
        match (&self.work, self.login) {
            (_, LoginState::LoggedOut) => self.logout_after = LogoutAfter::Contact,
            (WorkState::NotReady(why), _) => self.next_not_ready = Some(why.clone()),
            _ => {}
        }
    }

    /// Gives them a call of their own, which counts as no answered offer.
    pub(crate) fn place_call(&mut self, contact: ContactId, now: ClusterTime, turn: Ordinal) {
        self.note_state_to_return_to();
        let answered = self.count_in(now).answered;
        self.enter(WorkState::Busy(contact), now, turn);
        self.counted.answered = answered;
    }

    /// Counts the time in the running work state, which goes on.
    pub(crate) fn count_until(&mut self, now: ClusterTime) {
        self.count_time(&WorkState::Ready, now);
        self.work_since = now;
    }

    /// Takes over the state that another side has had them in. Their contacts in writing stay.
    pub(crate) fn take_state_of(&mut self, theirs: &Self, now: ClusterTime, turn: Ordinal) {
        self.count_until(now);
        (self.idle_since, self.tally, self.after, self.turn) =
            (theirs.idle_since, theirs.tally, theirs.after, turn);
        self.next_not_ready.clone_from(&theirs.next_not_ready);
        self.logout_after = theirs.logout_after;
        if self.hand.is_empty() {
            (self.login, self.work) = (theirs.login, theirs.work.clone());
        } else {
            self.work = self.with_written(theirs.work.clone());
            if theirs.login == LoginState::LoggedOut {
                self.logout_after = LogoutAfter::Contact;
            }
        }
    }

    /// Counts the time in the running work state, and what they begin.
    fn count_time(&mut self, next: &WorkState, now: ClusterTime) {
        let spent = now.since(self.work_since);
        let logged_in = self.login != LoginState::LoggedOut;
        self.count_in(now);
        if logged_in {
            self.counted.count(&self.work, spent, next);
        }
        match self.work {
            WorkState::Busy(_) | WorkState::Serving => self.tally.talk += spent,
            WorkState::WrapUp(_) => self.tally.wrap_up += spent,
            WorkState::Ready if logged_in => self.tally.available += spent,
            _ => {}
        }
        if matches!(next, WorkState::Busy(_)) {
            self.tally.contacts = self.tally.contacts.saturating_add(1);
        }
    }

    /// What is counted of them in the running interval.
    pub(super) fn count_in(&mut self, now: ClusterTime) -> &mut AgentInterval {
        let start = interval_of(now);
        if self.counted.start != start || self.counted.agent != self.id {
            let (agent, tenant) = (self.id, self.tenant);
            self.counted = AgentInterval { start, agent, tenant, ..AgentInterval::default() };
        }
        &mut self.counted
    }

    /// Does what follows an offer or a contact that is over: what they asked for in the meantime, else `then`,
    /// else ready. After-contact work comes first, and what they asked for follows it.
    pub(crate) fn go_on(&mut self, then: Option<WorkState>, now: ClusterTime, turn: Ordinal) {
        let asked = self.next_not_ready.take();
        let work = match (then, asked) {
            (Some(WorkState::WrapUp(until)), asked) => {
                self.next_not_ready = asked;
                WorkState::WrapUp(until)
            }
            (_, Some(asked)) => WorkState::NotReady(asked),
            (Some(then), None) => then,
            (None, None) => WorkState::Ready,
        };
        self.enter(work, now, turn);
    }

    /// Leaves work, if that was asked for and nothing is at hand any more.
    pub(crate) fn leave_if_asked(&mut self) {
        if self.logout_after == LogoutAfter::Contact && !self.is_engaged() {
            self.logout_after = LogoutAfter::No;
            self.login = LoginState::LoggedOut;
            self.work = WorkState::NotReady(NotReadyReason::Unspecified);
            self.next_not_ready = None;
        }
    }

    /// True when they have a contact or an offer of one.
    #[must_use]
    pub fn is_engaged(&self) -> bool {
        self.has_call() || !self.hand.is_empty()
    }

    /// Since when they have been idle, for the order among equals: who has contacts in writing comes after all
    /// who have fewer.
    #[must_use]
    pub(crate) fn idle_key(&self) -> ClusterTime {
        ClusterTime(self.idle_since.0 | (self.hand.len() as u64) << HAND_SHIFT)
    }

    /// Where the agent stands by chance, as they are now: drawn from the log, so that every node draws the
    /// same.
    #[must_use]
    pub fn chance(&self) -> u64 {
        mix(self.turn.0 ^ u64::from(self.id.0).rotate_left(32))
    }
}

/// Where the number of contacts in writing stands in [`Agent::idle_key`]: above every time for thousands of years.
const HAND_SHIFT: u32 = 50;

/// The time in an [`Agent::idle_key`].
pub(crate) fn idle_since(key: ClusterTime) -> ClusterTime {
    ClusterTime(key.0 & ((1 << HAND_SHIFT) - 1))
}

/// A bijection that scatters neighbours (the finaliser of SplitMix64: Steele, Lea, Flood, OOPSLA 2014).
pub(crate) fn mix(value: u64) -> u64 {
    let mut x = value.wrapping_add(0x9e37_79b9_7f4a_7c15);
    x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ (x >> 31)
}
