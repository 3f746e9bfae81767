//! The one way to an outside number (invariant S4): its rules, its limits, and the leg through a trunk.
//!
//! A call counts against the limits from the entry that makes its leg, which comes before the INVITE, to the one that
//! removes it. So no node can pass a limit by itself, and nothing stays reserved without a leg.

use std::{collections::BTreeMap, net::SocketAddr};

use serde::{Deserialize, Serialize};
use tandem_routing::{
    name::{CallerNumber, Name},
    number_class::NumberRanges,
    settings::{Ban, CallCause, Grant, OutsideCallRequest, OutsideLimits},
    table::{Row, Table},
    time::{ClusterTime, Millis},
};

use super::CallResult;
use crate::{
    calls::{
        binding::PhoneTarget,
        conversation::Refusal,
        leg::{Control, Invitation, Leg, LegPhase, LegRole, Owner, Transport},
        outside::Limit,
        records::Records,
        trunk::{TrunkLeg, socket},
        trunking::{Among, share_of_campaigns},
    },
    feed::What,
    ids::{AgentId, ContactId, LegEpoch, LegId, SiteId, TenantId},
    limits::LIMIT_REPORTED_MS,
    machine::Machine,
    rows::rows,
};

const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 86_400_000;
const CALLS_SHARED_EXACTLY: u64 = 8;

/// A call to an outside number.
pub(crate) struct OutgoingCall {
    pub(crate) exit: OutsideCallRequest,
    pub(crate) contact: ContactId,
    pub(crate) role: LegRole,
    pub(crate) number: CallerNumber,
    /// The center's number that the other side sees.
    pub(crate) shown: Name,
    /// The agent for whom it is made, and their site.
    pub(crate) agent: Name,
    pub(crate) site: SiteId,
    /// The owner of that agent's leg, which makes the call if it can.
    pub(crate) near: Option<Owner>,
}

/// By which node and trunk a call leaves.
pub(super) struct Way {
    /// `None` for the trunk of the node's own settings.
    trunk: Option<Name>,
    target: PhoneTarget,
}

impl Way {
    /// The owner finds the address of a configured trunk, and logs it with each INVITE.
    pub(super) fn by_trunk(edge: Owner, trunk: Name, number: &str) -> Self {
        let (contact_uri, source) = (format!("tel:{number}"), String::new());
        Self {
            trunk: Some(trunk),
            target: PhoneTarget { contact_uri, transport: Transport::Udp, source, edge },
        }
    }

    pub(super) const fn owner(&self) -> Owner {
        self.target.edge
    }
}

/// The one row with the ranges by which the rules tell the classes of numbers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ranges(pub NumberRanges);

/// The leg of such a call, as the limits see it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutsideLeg {
    pub tenant: TenantId,
    pub leg: LegId,
    pub agent: Option<AgentId>,
    pub answered: Option<ClusterTime>,
    /// It is hung up after this time.
    pub length_max: Millis,
}

/// What an agent, or else a tenant as a whole, has called.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Usage {
    pub tenant: TenantId,
    pub agent: Option<AgentId>,
    /// Days since 1970, and how long the calls lasted that ended on that day.
    pub day: u64,
    pub lasted: Millis,
    /// When each limit last refused a call.
    pub refused: BTreeMap<Limit, ClusterTime>,
    /// A tenant's placed calls to outside numbers, since it has made any.
    pub results: BTreeMap<CallResult, u64>,
}

rows! {
    Ranges by (): |_row| (TenantId::CLUSTER, ()), |()| [0_u8; 0];
    OutsideLeg by (TenantId, LegId): |row| (row.tenant, (row.tenant, row.leg)), |(_, leg)| leg.ordinal.0.to_be_bytes();
    Usage by (TenantId, Option<AgentId>):
        |row| (row.tenant, (row.tenant, row.agent)),
        |(_, agent)| agent.iter().flat_map(|agent| agent.0.to_be_bytes());
}

impl Usage {
    /// True when this limit has refused a call a short while ago.
    #[must_use]
    pub fn has_reached(&self, limit: Limit, now: ClusterTime) -> bool {
        self.refused.get(&limit).is_some_and(|at| now.since(*at).0 < LIMIT_REPORTED_MS)
    }
}

impl Machine {
    #[must_use]
    pub fn outside_legs(&self) -> &Table<OutsideLeg> {
        &self.outside_legs
    }

    #[must_use]
    pub fn usages(&self) -> &Table<Usage> {
        &self.usages
    }

    #[must_use]
    pub fn number_ranges(&self) -> &NumberRanges {
        self.ranges.get(&()).map_or(NumberRanges::first(), |row| &row.0)
    }

    /// A leader of an earlier release must not bring older ranges back.
    pub(super) fn put_ranges(&mut self, ranges: &NumberRanges) {
        if ranges.release > self.number_ranges().release {
            self.ranges.insert(Ranges(ranges.clone()));
        }
    }

    /// Checks the rules for a number.
    ///
    /// # Errors
    /// The rule that forbids it.
    pub fn check_exit(
        &self,
        exit: OutsideCallRequest,
        number: &CallerNumber,
    ) -> Result<Grant, Refusal> {
        let verdict = self.queue.judge_exit(exit, number, self.number_ranges());
        if !number.is_dialable() && !matches!(verdict, Ok(Grant::Short { .. })) {
            return Err(Refusal::UnknownTarget);
        }
        let queue = exit.queue.and_then(|id| self.queue.queues().get(&id));
        verdict.map_err(|ban| match (ban, exit.cause, queue) {
            (Ban::NotGranted(_) | Ban::NoCountry, CallCause::Transfer, Some(queue)) => {
                Refusal::NumberIsNotAllowed(queue.name.clone())
            }
            (ban, ..) => Refusal::Banned(ban),
        })
    }

    /// For how long a further call could last.
    ///
    /// # Errors
    /// The limit that leaves no room for one.
    pub fn outside_room(&self, exit: OutsideCallRequest) -> Result<Millis, Refusal> {
        let mut length = self.queue.outside_call_max(exit.tenant);
        for agent in self.payers(exit) {
            let OutsideLimits { calls, minutes } = self.limits_of_this_side(exit.tenant, agent);
            let reached = |limit| Refusal::LimitIsReached {
                limit,
                agent: agent.and_then(|id| self.name_for(exit.tenant, id)),
            };
            if calls.is_some_and(|most| self.count_outside_calls(exit.tenant, agent) as u64 >= most)
            {
                return Err(reached(Limit::Calls));
            }
            if let Some(most) = minutes {
                // Each call reserves a minute, or many could begin on the last one.
                let running = self.outside_legs_of(exit.tenant, agent);
                let taken =
                    running.iter().map(|row| self.lasted(row).0.max(MINUTE_MS)).sum::<u64>();
                let left = (most * MINUTE_MS)
                    .saturating_sub(taken + self.lasted_today(exit.tenant, agent).0);
                if left < MINUTE_MS {
                    return Err(reached(Limit::Minutes));
                }
                length = length.min(Millis(left));
            }
        }
        Ok(length)
    }

    /// How many further calls a tenant's campaigns may make, within their share of its limits.
    pub(crate) fn outside_room_for_campaigns(&self, tenant: TenantId) -> u64 {
        let OutsideLimits { calls, minutes } = self.limits_of_this_side(tenant, None);
        let running = self.count_outside_calls(tenant, None) as u64;
        let used_minutes = self.lasted_today(tenant, None).0 / MINUTE_MS + running;
        let room = |limit: Option<u64>, used: u64| {
            limit.map_or(u64::MAX, |limit| share_of_campaigns(limit).saturating_sub(used))
        };
        room(calls, running).min(room(minutes, used_minutes))
    }

    /// The calls that count against the limit of an agent, or else of the tenant as a whole.
    fn count_outside_calls(&self, tenant: TenantId, agent: Option<AgentId>) -> usize {
        match agent {
            Some(_) => self.outside_legs_of(tenant, agent).len(),
            None => {
                self.index.outside_legs_by_tenant.of(tenant) + self.outside_calls_elsewhere(tenant)
            }
        }
    }

    /// The legs for which an agent pays, or else all of the tenant's.
    fn outside_legs_of(&self, tenant: TenantId, agent: Option<AgentId>) -> Vec<&OutsideLeg> {
        if let Some(agent) = agent {
            let keys = self.index.outside_legs_by_agent.get(&agent).into_iter().flatten();
            return keys.filter_map(|key| self.outside_legs.get(key)).collect();
        }
        let first = (tenant, LegId::default());
        let from = self.outside_legs.iter_from(&first);
        from.take_while(|row| row.tenant == tenant).collect()
    }

    /// The tenant, and the agent unless they are lent.
    fn payers(&self, exit: OutsideCallRequest) -> impl Iterator<Item = Option<AgentId>> + use<> {
        let own = exit
            .agent
            .filter(|id| self.queue.agents().get(id).is_some_and(|row| row.tenant == exit.tenant));
        [None].into_iter().chain(own.map(Some))
    }

    /// A call that the carrier makes for us could be neither counted nor looked up in a register.
    pub(crate) fn has_outside_limits(&self, exit: OutsideCallRequest) -> bool {
        self.payers(exit)
            .any(|agent| self.queue.outside_limits(exit.tenant, agent) != OutsideLimits::default())
            || !self.registers_in_force(exit.tenant).is_empty()
    }

    /// Checks rules and limits, and reports a limit that refuses the call.
    pub(crate) fn admit_exit(
        &mut self,
        exit: OutsideCallRequest,
        number: &CallerNumber,
    ) -> Result<Millis, Refusal> {
        self.check_exit(exit, number)?;
        let room = self.outside_room(exit);
        if let Err(Refusal::LimitIsReached { limit, agent }) = &room {
            let (now, payer, mut is_news) = (self.now(), agent.as_ref().and(exit.agent), false);
            self.update_usage(exit.tenant, payer, |row| {
                is_news = !row.has_reached(*limit, now);
                row.refused.insert(*limit, now);
            });
            if is_news {
                self.tell_feed(
                    exit.tenant,
                    What::LimitReached { limit: *limit, agent: agent.clone() },
                );
            }
        }
        room
    }

    /// Creates the leg of a call through a trunk, if rules and limits allow it.
    pub(crate) fn dial_out(&mut self, call: OutgoingCall) -> Result<LegId, Refusal> {
        let exit = call.exit;
        let length_max = self.admit_exit(exit, &call.number)?;
        let leg = self.open_outside_leg(call).ok_or(Refusal::NoTrunk)?;
        if exit.tenant != TenantId::TESTS {
            let agent = self.payers(exit).last().flatten();
            let row = OutsideLeg { tenant: exit.tenant, leg, agent, answered: None, length_max };
            self.index.add_outside_leg(&row);
            self.outside_legs.insert(row);
        }
        Ok(leg)
    }

    /// `None` when no running node has a trunk for it.
    fn open_outside_leg(&mut self, mut call: OutgoingCall) -> Option<LegId> {
        // A test call tries one trunk, and shows the only number of its own that the carrier knows.
        let tested = if call.exit.tenant == TenantId::TESTS { self.test_calls() } else { None };
        let tested = tested.and_then(|wanted| wanted.carrier.as_ref());
        let only = tested.map(|carrier| &carrier.trunk);
        if let Some(carrier) = tested {
            call.shown = carrier.number.clone();
        }
        let number = call.number.expose();
        let configured = |among| {
            let (owner, trunk) =
                self.pick_trunk(call.near, call.site, among, only, call.exit.cause)?;
            Some(Way::by_trunk(owner, trunk, number))
        };
        let of_a_file =
            || if only.is_some() { None } else { self.way_of_a_file(call.near, call.site, number) };
        let way =
            configured(Among::Working).or_else(of_a_file).or_else(|| configured(Among::All))?;
        let parties = (call.agent, CallerNumber::new(call.shown.as_str()), call.shown);
        Some(self.insert_outside_leg(way, (call.contact, call.exit.tenant), call.role, parties))
    }

    pub(super) fn way_of_a_file(
        &self,
        near: Option<Owner>,
        site: SiteId,
        number: &str,
    ) -> Option<Way> {
        let (edge, at) = self.nearest_outbound_trunk(near, site)?;
        let (contact_uri, source) = (format!("sip:{number}@{at}"), at.to_string());
        Some(Way {
            trunk: None,
            target: PhoneTarget { contact_uri, transport: Transport::Udp, source, edge },
        })
    }

    pub(super) fn insert_outside_leg(
        &mut self,
        way: Way,
        (contact, tenant): (ContactId, TenantId),
        role: LegRole,
        (agent, caller, called): (Name, CallerNumber, Name),
    ) -> LegId {
        let owner = way.owner();
        let invitation = Invitation { target: way.target, agent, caller, called, by: owner };
        let id = LegId { group: self.group, ordinal: self.queue.reserve_ordinals(1) };
        self.insert_leg(Leg {
            id,
            tenant,
            contact,
            role,
            owner,
            epoch: LegEpoch(1),
            control: Control::Held,
            phase: LegPhase::Inviting,
            invitation: Some(Box::new(invitation)),
            records: Records::default(),
        });
        if let Some(trunk) = way.trunk {
            self.put_trunk_leg(TrunkLeg { leg: id, tenant, trunk, invite: None });
        }
        id
    }

    fn nearest_outbound_trunk(
        &self,
        agent_node: Option<Owner>,
        site: SiteId,
    ) -> Option<(Owner, SocketAddr)> {
        let agent_node = agent_node.filter(|owner| self.outbound_trunk(*owner).is_some());
        let owner = agent_node.or_else(|| {
            self.pick_node_that(site, |node| {
                self.outbound_trunk(Owner { node: node.id, epoch: node.epoch }).is_some()
            })
        })?;
        Some((owner, socket(self.outbound_trunk(owner)?)?))
    }

    pub(crate) fn outside_leg_answered(&mut self, key: (TenantId, LegId)) {
        let now = self.now();
        self.outside_legs.update(&key, |row| row.answered.get_or_insert(now).0);
        self.share_minutes(key.0);
    }

    /// Divides the minutes that are left among the calls that use them up, so that together they end at the limit.
    fn share_minutes(&mut self, tenant: TenantId) {
        if !self.queue.limits_minutes(tenant) {
            return;
        }
        let first = (tenant, LegId::default());
        let talking = || {
            let all = self.outside_legs.iter_from(&first);
            all.take_while(|row| row.tenant == tenant).filter(|row| row.answered.is_some())
        };
        let payers = |row: &OutsideLeg| [None].into_iter().chain(row.agent.map(Some));
        let mut running: BTreeMap<Option<AgentId>, (u64, u64)> = BTreeMap::new();
        for row in talking() {
            for payer in payers(row) {
                let (calls, ms) = running.entry(payer).or_default();
                (*calls, *ms) = (*calls + 1, *ms + self.lasted(row).0);
            }
        }
        // The least and the most that a call may have left. Many calls get a range, or each one would rewrite all the others.
        let share = |(payer, (calls, ms)): (Option<AgentId>, (u64, u64))| {
            let most = self.limits_of_this_side(tenant, payer).minutes? * MINUTE_MS;
            let share = most.saturating_sub(ms + self.lasted_today(tenant, payer).0) / calls;
            Some((payer, (if calls > CALLS_SHARED_EXACTLY { share / 4 * 3 } else { share }, share)))
        };
        let shares: BTreeMap<_, _> = running.into_iter().filter_map(share).collect();
        let call_max = self.queue.outside_call_max(tenant).0;
        let corrected = |row: &OutsideLeg| {
            let own =
                payers(row).filter_map(|payer| shares.get(&payer)).min_by_key(|(_, most)| *most)?;
            let [least, most] = [own.0, own.1].map(|left| call_max.min(self.lasted(row).0 + left));
            (!(least..=most).contains(&row.length_max.0))
                .then(|| (row.key(), Millis(least.midpoint(most))))
        };
        for (key, length_max) in talking().filter_map(corrected).collect::<Vec<_>>() {
            self.outside_legs.update(&key, |row| row.length_max = length_max);
        }
    }

    /// Gives back what a leg had reserved. If it was answered, returns who pays for how long.
    pub(crate) fn release_outside_leg(
        &mut self,
        key: (TenantId, LegId),
    ) -> Option<(Option<AgentId>, Millis)> {
        let row = self.remove_outside_leg(key).filter(|row| row.answered.is_some())?;
        Some((row.agent, self.lasted(&row)))
    }

    /// Gives back what a leg had reserved, and charges nobody, because another side has the leg.
    pub(crate) fn waive_outside_leg(&mut self, id: LegId) {
        if let Some(tenant) = self.legs().get(&id).map(|leg| leg.tenant) {
            self.remove_outside_leg((tenant, id));
        }
    }

    fn remove_outside_leg(&mut self, key: (TenantId, LegId)) -> Option<OutsideLeg> {
        let row = self.outside_legs.remove(&key)?;
        self.index.remove_outside_leg(row);
        Some(row.clone())
    }

    /// Adds the time of a call that has ended to today's.
    pub(crate) fn charge(&mut self, tenant: TenantId, agent: Option<AgentId>, lasted: Millis) {
        for agent in
            self.payers(OutsideCallRequest { cause: CallCause::Agent, tenant, queue: None, agent })
        {
            let (day, lasted) = (self.today(), self.lasted_today(tenant, agent) + lasted);
            self.update_usage(tenant, agent, |usage| (usage.day, usage.lasted) = (day, lasted));
        }
        self.share_minutes(tenant);
    }

    /// Each site that may be serving alone has an equal share of a tenant's limits. An agent is on one side only.
    fn limits_of_this_side(&self, tenant: TenantId, agent: Option<AgentId>) -> OutsideLimits {
        let OutsideLimits { calls, minutes } = self.queue.outside_limits(tenant, agent);
        let (sites, apart) = (self.queue.sites().len().max(1) as u64, self.sites_apart());
        let share = |whole: u64| match agent {
            Some(_) => whole,
            None if self.is_alone() => whole / sites,
            None => whole - whole / sites * apart,
        };
        OutsideLimits { calls: calls.map(share), minutes: minutes.map(share) }
    }

    /// For how long a call to an outside number may still last.
    pub(crate) fn length_left(&self, leg: &Leg) -> Option<Millis> {
        match self.outside_legs.get(&(leg.tenant, leg.id)) {
            Some(row) => Some(Millis(row.length_max.0.saturating_sub(self.lasted(row).0))),
            None => (leg.role == LegRole::Outside).then(|| self.queue.outside_call_max(leg.tenant)),
        }
    }

    fn lasted(&self, row: &OutsideLeg) -> Millis {
        row.answered.map_or(Millis(0), |since| self.now().since(since))
    }

    fn lasted_today(&self, tenant: TenantId, agent: Option<AgentId>) -> Millis {
        self.usages
            .get(&(tenant, agent))
            .filter(|row| row.day == self.today())
            .map_or(Millis(0), |row| row.lasted)
    }

    pub(crate) fn today(&self) -> u64 {
        self.queue.utc().map_or(self.now().0, |utc| utc.0) / DAY_MS
    }

    pub(super) fn update_usage(
        &mut self,
        tenant: TenantId,
        agent: Option<AgentId>,
        change: impl FnOnce(&mut Usage),
    ) {
        let mut row = self.usages.get(&(tenant, agent)).cloned().unwrap_or(Usage {
            tenant,
            agent,
            ..Usage::default()
        });
        change(&mut row);
        self.usages.insert(row);
    }

    /// An agent pays only for the calls of their own tenant, so they have no other row.
    pub(crate) fn forget_usage_of(&mut self, tenant: TenantId, agent: AgentId) {
        self.usages.remove(&(tenant, Some(agent)));
    }

    pub(crate) fn forget_usages_of_removed_tenants(&mut self) {
        for key in self
            .usages
            .iter()
            .filter(|row| !self.has_tenant(row.tenant))
            .map(Row::key)
            .collect::<Vec<_>>()
        {
            self.usages.remove(&key);
        }
    }

    pub(crate) fn divide_usages_among_sites(&mut self) {
        let sites = self.queue.sites().len().max(1) as u64;
        for key in
            self.usages.iter().filter(|row| row.agent.is_none()).map(Row::key).collect::<Vec<_>>()
        {
            self.usages.update(&key, |row| row.lasted.0 = row.lasted.0.div_ceil(sites));
        }
    }
}
