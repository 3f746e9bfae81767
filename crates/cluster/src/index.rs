//! Indexes over the cluster's rows: derived, never stored.

use std::collections::{BTreeMap, BTreeSet};

use tandem_flow::play::SoundId;
use tandem_routing::{
    limits::CONFIRM_HOLD_MS,
    name::{CallerNumber, Name},
    table::{Row, Table},
    time::{ClusterTime, Millis, UtcMillis},
};

use crate::{
    access::{Author, Token, TokenDigest, User, UserKey},
    calls::{
        binding::Binding,
        conversation::{Conversation, Party, Stage},
        leg::{Control, Leg, LegPhase, LegRole, Owner, Transport},
        phone::Seat,
        trunk::TrunkLeg,
    },
    campaigns::{
        attempt::{Attempt, AttemptId},
        index::AttemptIndex,
    },
    declared::{Indexed, Indexing, IndexingRows},
    ids::{AgentId, ContactId, LegId, NodeId, OfferNumber, Ordinal, PhoneId, TenantId},
    limits::AUDIO_BYTES_PER_S,
    node::{IdempotencyRow, Node},
    outgoing::{InternalLeg, OutsideLeg, Promise},
    prompt::Sound,
    recording::monitoring::{CallMonitoring, Supervisor},
    visits::{Announcement, RecordedPart, StoredMessage, Visit},
};

/// What runs out.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Expiry {
    Binding(PhoneId, String),
    Idempotency(String),
    /// For how long a caller is asked whether they are still there, before their agent is free again.
    Deserted(LegId),
    /// A third party's phone has rung for too long, and its owner has not said so.
    Third(ContactId),
    /// A carrier has not said what became of a caller whom it was to take back.
    Return(ContactId),
    /// No prompt names it.
    Sound(SoundId),
    /// A caller's next step or announcement.
    Visit(ContactId),
    /// Waiting callers have yet to hear the announcement for everybody.
    Announcement(TenantId),
    /// A pause of the recording ends by itself.
    Pause(ContactId),
    /// An agent has heard their briefing.
    Briefing(ContactId),
    Attempt(AttemptId),
}

/// Order of takeover.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    Ringing,
    Other,
}

impl Urgency {
    fn of(leg: &Leg) -> Self {
        if leg.phase == LegPhase::Inviting { Self::Ringing } else { Self::Other }
    }
}

/// How many rows of a table each tenant has. No zeros are kept.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Counts(BTreeMap<TenantId, usize>);

impl Counts {
    pub(crate) fn of(&self, tenant: TenantId) -> usize {
        self.0.get(&tenant).copied().unwrap_or(0)
    }

    fn raise(&mut self, tenant: TenantId) {
        *self.0.entry(tenant).or_default() += 1;
    }

    fn lower(&mut self, tenant: TenantId) {
        if let Some(rows @ 2..) = self.0.remove(&tenant) {
            self.0.insert(tenant, rows - 1);
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Index {
    /// Ringing legs first: at a takeover they are dealt with before their callers' legs, so that a
    /// phone that rings for a lost node is not offered the next call. No empty sets are kept.
    pub(crate) legs_by_owner: BTreeMap<Owner, BTreeSet<(Urgency, LegId)>>,
    legs_by_contact: BTreeSet<(ContactId, LegId)>,
    pub(crate) leg_by_offer: BTreeMap<OfferNumber, LegId>,
    pub(crate) attempts: AttemptIndex,
    /// The legs for which an agent's browser was rung.
    pub(crate) legs_in_browsers: BTreeSet<(AgentId, LegId)>,
    /// Bindings that only their edge can reach. No empty sets are kept.
    pub(crate) connections: BTreeMap<Owner, BTreeSet<(PhoneId, String)>>,
    pub(crate) expiries: BTreeSet<(ClusterTime, Expiry)>,
    pub(crate) node_by_name: BTreeMap<Name, NodeId>,
    pub(crate) node_by_relay: BTreeMap<Name, NodeId>,
    /// For each contact that holds an agent's place in line, the contact that this agent serves.
    pub(crate) consultations: BTreeMap<ContactId, ContactId>,
    pub(crate) seats: BTreeSet<(AgentId, PhoneId)>,
    pub(crate) internal_legs: BTreeSet<(AgentId, LegId)>,
    /// No zeros are kept.
    pub(crate) calls_by_trunk: BTreeMap<Name, usize>,
    /// No zeros are kept.
    pub(crate) callers_in_flows: BTreeMap<TenantId, u32>,
    visits_by_caller: BTreeSet<(TenantId, CallerNumber, ContactId)>,
    /// No zeros are kept.
    pub(crate) recorded_bytes: BTreeMap<TenantId, usize>,
    pub(crate) tokens_by_holder: BTreeSet<(Author, TokenDigest)>,
    pub(crate) sessions_by_end: BTreeSet<(UtcMillis, TokenDigest)>,
    /// The idempotency keys of credentials that are limited to a tenant. No zeros are kept.
    pub(crate) keys_by_tenant: BTreeMap<TenantId, usize>,
    pub(crate) users_by_tenant: Counts,
    /// The users and tokens that act for an agent, by that agent's tenant and name.
    pub(crate) users_by_agent: BTreeMap<(TenantId, Name), BTreeSet<UserKey>>,
    pub(crate) tokens_by_agent: BTreeMap<(TenantId, Name), BTreeSet<TokenDigest>>,
    pub(crate) outside_legs_by_tenant: Counts,
    pub(crate) outside_legs_by_agent: BTreeMap<AgentId, BTreeSet<(TenantId, LegId)>>,
    pub(crate) promises_by_tenant: Counts,
    /// When each promise is due, which its key begins with.
    pub(crate) promise_dates: BTreeMap<Ordinal, UtcMillis>,
    pub(crate) promises_by_number:
        BTreeMap<(TenantId, CallerNumber), BTreeSet<(UtcMillis, Ordinal)>>,
    pub(crate) supervisors_by_agent: BTreeMap<AgentId, BTreeSet<(ContactId, LegId)>>,
}

/// Names the method that adds a row of each table. A table of a call also needs the one that removes it.
macro_rules! indexed {
    ($($row:ty: $add:ident $(, $remove:ident)?;)+) => {$(
        impl Indexing<$row> for Indexed {
            fn add_all(index: &mut Index, table: &Table<$row>) {
                table.iter().for_each(|row| index.$add(row));
            }
        }
        $(impl IndexingRows<$row> for Indexed {
            fn add(index: &mut Index, row: &$row) {
                index.$add(row);
            }
            fn remove(index: &mut Index, row: &$row) {
                index.$remove(row);
            }
        })?
    )+};
}

indexed! {
    Announcement: add_announcement;
    Binding: add_binding;
    Conversation: add_conversation, remove_conversation;
    IdempotencyRow: add_idempotency;
    InternalLeg: add_internal_leg, remove_internal_leg;
    Node: add_node;
    CallMonitoring: add_monitoring, remove_monitoring;
    Attempt: add_attempt;
    OutsideLeg: add_outside_leg, remove_outside_leg;
    Promise: add_promise;
    RecordedPart: add_recorded, remove_recorded;
    Seat: add_seat;
    Sound: add_sound;
    StoredMessage: add_stored_message, remove_stored_message;
    Supervisor: add_supervisor, remove_supervisor;
    Token: add_token;
    TrunkLeg: add_trunk_leg, remove_trunk_leg;
    User: add_user;
    Visit: add_visit, remove_visit;
}

impl Indexing<Leg> for Indexed {
    /// Legs come in the order of their ids, so each tree is built at once.
    fn add_all(index: &mut Index, legs: &Table<Leg>) {
        let mut by_owner: BTreeMap<Owner, Vec<(Urgency, LegId)>> = BTreeMap::new();
        for leg in legs.iter() {
            by_owner.entry(leg.owner).or_default().push((Urgency::of(leg), leg.id));
        }
        let offer = |leg: &Leg| Some((leg.role.offer()?, leg.id));
        index.legs_by_owner =
            by_owner.into_iter().map(|(owner, legs)| (owner, legs.into_iter().collect())).collect();
        index.legs_by_contact = legs.iter().map(|leg| (leg.contact, leg.id)).collect();
        index.leg_by_offer = legs.iter().filter_map(offer).collect();
        index.legs_in_browsers = legs.iter().filter_map(in_browser).collect();
        index.expiries.extend(legs.iter().filter_map(deserted));
    }
}

impl IndexingRows<Leg> for Indexed {
    fn add(index: &mut Index, row: &Leg) {
        index.add_leg(row);
    }
    fn remove(index: &mut Index, row: &Leg) {
        index.remove_leg(row);
    }
}

impl Index {
    /// The legs whose phones ring, in no order.
    pub(crate) fn ringing_legs(&self) -> impl Iterator<Item = LegId> {
        let ringing =
            |legs| BTreeSet::iter(legs).take_while(|(urgency, _)| *urgency == Urgency::Ringing);
        self.legs_by_owner.values().flat_map(ringing).map(|(_, leg)| *leg)
    }

    /// Legs of a contact, in id order.
    pub(crate) fn legs_of(&self, contact: ContactId) -> impl Iterator<Item = LegId> {
        let from = (contact, LegId::default());
        let legs = self.legs_by_contact.range(from..);
        legs.take_while(move |(of, _)| *of == contact).map(|(_, leg)| *leg)
    }

    pub(crate) fn add_leg(&mut self, leg: &Leg) {
        self.legs_in_browsers.extend(in_browser(leg));
        self.legs_by_owner.entry(leg.owner).or_default().insert((Urgency::of(leg), leg.id));
        self.legs_by_contact.insert((leg.contact, leg.id));
        if let LegRole::Agent { offer, .. } = leg.role {
            self.leg_by_offer.insert(offer, leg.id);
        }
        self.expiries.extend(deserted(leg));
    }

    pub(crate) fn remove_leg(&mut self, leg: &Leg) {
        if let Some(key) = in_browser(leg) {
            self.legs_in_browsers.remove(&key);
        }
        remove_from(&mut self.legs_by_owner, &leg.owner, &(Urgency::of(leg), leg.id));
        self.legs_by_contact.remove(&(leg.contact, leg.id));
        if let LegRole::Agent { offer, .. } = leg.role {
            self.leg_by_offer.remove(&offer);
        }
        if let Some(expiry) = deserted(leg) {
            self.expiries.remove(&expiry);
        }
    }

    pub(crate) fn add_conversation(&mut self, row: &Conversation) {
        self.expiries.extend(end_of_stage(row));
        match row.third().map(|third| third.party) {
            Some(Party::Queued(waiting)) => _ = self.consultations.insert(waiting, row.contact),
            Some(Party::Ringing { until, .. }) => {
                _ = self.expiries.insert((until, Expiry::Third(row.contact)))
            }
            Some(Party::Answered(_)) | None => {}
        }
    }

    pub(crate) fn remove_conversation(&mut self, row: &Conversation) {
        if let Some(expiry) = end_of_stage(row) {
            self.expiries.remove(&expiry);
        }
        match row.third().map(|third| third.party) {
            Some(Party::Queued(waiting)) => _ = self.consultations.remove(&waiting),
            Some(Party::Ringing { until, .. }) => {
                _ = self.expiries.remove(&(until, Expiry::Third(row.contact)))
            }
            Some(Party::Answered(_)) | None => {}
        }
    }

    /// The visits of the same caller, this one included. None for a withheld number.
    pub(crate) fn visits_like(&self, visit: &Visit) -> impl Iterator<Item = ContactId> {
        let from = (visit.tenant, visit.caller.clone(), ContactId::default());
        let is_like = |(tenant, caller, _): &&(TenantId, CallerNumber, ContactId)| {
            *tenant == visit.tenant && *caller == visit.caller && !caller.is_withheld()
        };
        self.visits_by_caller.range(from..).take_while(is_like).map(|(.., contact)| *contact)
    }

    /// The older visits with the same number, withheld or not. The latest comes first.
    pub(crate) fn visits_before(&self, visit: &Visit) -> impl Iterator<Item = ContactId> + use<'_> {
        let key = |contact| (visit.tenant, visit.caller.clone(), contact);
        let older = self.visits_by_caller.range(key(ContactId::default())..key(visit.contact));
        older.rev().map(|(.., contact)| *contact)
    }

    pub(crate) fn add_recorded(&mut self, row: &RecordedPart) {
        self.add_voicemail(row.tenant, row.audio.0.len());
    }

    pub(crate) fn remove_recorded(&mut self, row: &RecordedPart) {
        self.remove_voicemail(row.tenant, row.audio.0.len());
    }

    pub(crate) fn add_stored_message(&mut self, row: &StoredMessage) {
        self.add_voicemail(row.tenant, bytes_of(row));
    }

    pub(crate) fn remove_stored_message(&mut self, row: &StoredMessage) {
        self.remove_voicemail(row.tenant, bytes_of(row));
    }

    fn add_voicemail(&mut self, tenant: TenantId, bytes: usize) {
        if bytes > 0 {
            *self.recorded_bytes.entry(tenant).or_default() += bytes;
        }
    }

    fn remove_voicemail(&mut self, tenant: TenantId, bytes: usize) {
        let before = self.recorded_bytes.remove(&tenant).unwrap_or_default();
        self.add_voicemail(tenant, before.saturating_sub(bytes));
    }

    pub(crate) fn add_monitoring(&mut self, row: &CallMonitoring) {
        self.expiries.extend(row.pause.map(|pause| (pause.until, Expiry::Pause(row.contact))));
    }

    pub(crate) fn remove_monitoring(&mut self, row: &CallMonitoring) {
        if let Some(pause) = row.pause {
            self.expiries.remove(&(pause.until, Expiry::Pause(row.contact)));
        }
    }

    pub(crate) fn add_visit(&mut self, row: &Visit) {
        self.visits_by_caller.insert((row.tenant, row.caller.clone(), row.contact));
        self.expiries.extend(row.until.map(|at| (at, Expiry::Visit(row.contact))));
        if row.in_flow_since.is_some() {
            *self.callers_in_flows.entry(row.tenant).or_default() += 1;
        }
    }

    pub(crate) fn remove_visit(&mut self, row: &Visit) {
        self.visits_by_caller.remove(&(row.tenant, row.caller.clone(), row.contact));
        if let Some(at) = row.until {
            self.expiries.remove(&(at, Expiry::Visit(row.contact)));
        }
        if row.in_flow_since.is_some()
            && let Some(callers @ 2..) = self.callers_in_flows.remove(&row.tenant)
        {
            self.callers_in_flows.insert(row.tenant, callers - 1);
        }
    }

    pub(crate) fn add_announcement(&mut self, row: &Announcement) {
        self.expiries.extend(row.telling.map(|(at, _)| (at, Expiry::Announcement(row.tenant))));
    }

    pub(crate) fn remove_announcement(&mut self, row: &Announcement) {
        if let Some((at, _)) = row.telling {
            self.expiries.remove(&(at, Expiry::Announcement(row.tenant)));
        }
    }

    pub(crate) fn add_binding(&mut self, binding: &Binding) {
        let key = (binding.phone, binding.target.contact_uri.clone());
        if binding.target.transport != Transport::Udp {
            self.connections.entry(binding.target.edge).or_default().insert(key.clone());
        }
        self.expiries.insert((binding.expires, Expiry::Binding(key.0, key.1)));
    }

    pub(crate) fn remove_binding(&mut self, binding: &Binding) {
        let key = (binding.phone, binding.target.contact_uri.clone());
        remove_from(&mut self.connections, &binding.target.edge, &key);
        self.expiries.remove(&(binding.expires, Expiry::Binding(key.0, key.1)));
    }

    /// The name of a removed node is free again; its relay is known until another node has it, because
    /// calls may still have their media there.
    pub(crate) fn add_node(&mut self, node: &Node) {
        if node.is_member() {
            self.node_by_name.insert(node.name.clone(), node.id);
        }
        if let Some(relay) = &node.relay {
            self.node_by_relay.insert(relay.id.clone(), node.id);
        }
    }

    pub(crate) fn remove_node(&mut self, node: &Node) {
        if node.is_member() {
            self.node_by_name.remove(&node.name);
        }
        if let Some(relay) = &node.relay {
            self.node_by_relay.remove(&relay.id);
        }
    }

    pub(crate) fn add_trunk_leg(&mut self, row: &TrunkLeg) {
        *self.calls_by_trunk.entry(row.trunk.clone()).or_default() += 1;
    }

    pub(crate) fn remove_trunk_leg(&mut self, row: &TrunkLeg) {
        if let Some(calls @ 2..) = self.calls_by_trunk.remove(&row.trunk) {
            self.calls_by_trunk.insert(row.trunk.clone(), calls - 1);
        }
    }

    pub(crate) fn add_internal_leg(&mut self, row: &InternalLeg) {
        self.internal_legs.insert((row.agent, row.leg));
    }

    fn remove_internal_leg(&mut self, row: &InternalLeg) {
        self.internal_legs.remove(&(row.agent, row.leg));
    }

    fn add_seat(&mut self, row: &Seat) {
        self.seats.insert((row.agent, row.phone));
    }

    fn add_sound(&mut self, row: &Sound) {
        self.expiries.extend(Self::sound_expiry(row));
    }

    pub(crate) fn sound_expiry(row: &Sound) -> Option<(ClusterTime, Expiry)> {
        row.expires().map(|at| (at, Expiry::Sound(row.id)))
    }

    pub(crate) fn add_idempotency(&mut self, row: &IdempotencyRow) {
        self.expiries.insert((row.expires, Expiry::Idempotency(row.key.clone())));
        if let Some(tenant) = Author::tenant_of_key(&row.key) {
            *self.keys_by_tenant.entry(tenant).or_default() += 1;
        }
    }

    pub(crate) fn remove_idempotency(&mut self, row: &IdempotencyRow) {
        self.expiries.remove(&(row.expires, Expiry::Idempotency(row.key.clone())));
        if let Some(tenant) = Author::tenant_of_key(&row.key)
            && let Some(keys @ 2..) = self.keys_by_tenant.remove(&tenant)
        {
            self.keys_by_tenant.insert(tenant, keys - 1);
        }
    }

    pub(crate) fn add_token(&mut self, token: &Token) {
        self.tokens_by_holder.insert((token.holder.clone(), token.digest));
        if let Some(agent) = token.grant.acts_for() {
            self.tokens_by_agent.entry(agent).or_default().insert(token.digest);
        }
        if token.is_session() {
            self.sessions_by_end.insert((token.expires, token.digest));
        }
    }

    pub(crate) fn remove_token(&mut self, token: &Token) {
        self.tokens_by_holder.remove(&(token.holder.clone(), token.digest));
        self.sessions_by_end.remove(&(token.expires, token.digest));
        if let Some(agent) = token.grant.acts_for() {
            remove_from(&mut self.tokens_by_agent, &agent, &token.digest);
        }
    }

    pub(crate) fn add_user(&mut self, user: &User) {
        self.users_by_tenant.raise(user.grant.tenant);
        if let Some(agent) = user.grant.acts_for() {
            self.users_by_agent.entry(agent).or_default().insert(user.key());
        }
    }

    pub(crate) fn remove_user(&mut self, user: &User) {
        self.users_by_tenant.lower(user.grant.tenant);
        if let Some(agent) = user.grant.acts_for() {
            remove_from(&mut self.users_by_agent, &agent, &user.key());
        }
    }

    pub(crate) fn add_outside_leg(&mut self, row: &OutsideLeg) {
        self.outside_legs_by_tenant.raise(row.tenant);
        if let Some(agent) = row.agent {
            self.outside_legs_by_agent.entry(agent).or_default().insert(row.key());
        }
    }

    pub(crate) fn remove_outside_leg(&mut self, row: &OutsideLeg) {
        self.outside_legs_by_tenant.lower(row.tenant);
        if let Some(agent) = row.agent {
            remove_from(&mut self.outside_legs_by_agent, &agent, &row.key());
        }
    }

    pub(crate) fn add_promise(&mut self, row: &Promise) {
        self.promises_by_tenant.raise(row.tenant);
        self.promise_dates.insert(row.id, row.due);
        self.promises_by_number
            .entry((row.tenant, row.number.clone()))
            .or_default()
            .insert(row.key());
    }

    pub(crate) fn remove_promise(&mut self, row: &Promise) {
        self.promises_by_tenant.lower(row.tenant);
        self.promise_dates.remove(&row.id);
        remove_from(&mut self.promises_by_number, &(row.tenant, row.number.clone()), &row.key());
    }

    pub(crate) fn add_supervisor(&mut self, row: &Supervisor) {
        self.supervisors_by_agent.entry(row.agent).or_default().insert(row.key());
    }

    pub(crate) fn remove_supervisor(&mut self, row: &Supervisor) {
        remove_from(&mut self.supervisors_by_agent, &row.agent, &row.key());
    }
}

fn bytes_of(message: &StoredMessage) -> usize {
    (message.length.0 * AUDIO_BYTES_PER_S / 1_000) as usize
}

fn in_browser(leg: &Leg) -> Option<(AgentId, LegId)> {
    Some((leg.invitation.as_ref()?.target.line()?.holder.agent()?, leg.id))
}

fn deserted(leg: &Leg) -> Option<(ClusterTime, Expiry)> {
    match (leg.control, &leg.phase) {
        (Control::Deserted { since }, LegPhase::Active) => {
            Some((since + Millis(CONFIRM_HOLD_MS), Expiry::Deserted(leg.id)))
        }
        _ => None,
    }
}

fn end_of_stage(row: &Conversation) -> Option<(ClusterTime, Expiry)> {
    match &row.stage {
        Stage::Returning(it) => Some((it.until, Expiry::Return(row.contact))),
        Stage::Briefing { until } => Some((*until, Expiry::Briefing(row.contact))),
        _ => None,
    }
}

/// No empty sets are kept.
fn remove_from<K: Ord, T: Ord>(sets: &mut BTreeMap<K, BTreeSet<T>>, key: &K, item: &T) {
    if let Some(set) = sets.get_mut(key) {
        set.remove(item);
        if set.is_empty() {
            sets.remove(key);
        }
    }
}
