//! Whether a campaign may call now, and whether it may call a lead. The leader and apply ask the same functions.

use tandem_flow::graph::{Action, Step};
use tandem_routing::{
    entity::{Calendar, Queue},
    limits::LISTED_CALLERS_MAX,
    name::{CallerNumber, Name},
    settings::{
        CallCause, OutsideCallRequest,
        campaign::{CampaignRules, TryWindow},
    },
    time::{Millis, UtcMillis},
};

use super::{
    Campaign, Pick, Switch,
    attempt::{Attempt, AttemptResult},
    lead::{Lead, NumberSet, Progress},
    refusals::opted_out,
};
use crate::{
    calls::conversation::Refusal,
    drills::{Kind, Phase},
    ids::TenantId,
    machine::Machine,
};

const DAY: Millis = Millis(86_400_000);
/// A person who is in another attempt, or is being erased, is looked at again after this time.
const BUSY_ELSEWHERE: Millis = Millis(60_000);
/// Where a tenant's `calling_hours` are closed.
const CLOSED_FOR_TENANT: Millis = Millis(1_800_000);
/// The INVITE leaves a moment after the entry that counts its try. Its time must not fall into the window of an older try.
const TRY_MARGIN: Millis = Millis(60_000);
/// Openings that are looked at to find one that all of a lead's time zones share.
const OPENINGS_MAX: usize = 32;

/// Why a campaign calls nobody.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    #[error("it is paused")]
    Paused,
    #[error(
        "it has no calling hours, and would call people at night; give it --hours CALENDAR, or --any-time"
    )]
    NoHours,
    #[error("this site serves alone, and dials nothing")]
    Alone,
    #[error("a drill is about to cause a fault")]
    Drill,
    #[error("the cluster's clock is not set yet")]
    NoClock,
    #[error(
        "no node that runs has a trunk for outgoing calls; `tandem trunk list` shows the trunks"
    )]
    NoTrunk,
    #[error("it has no number to show; give it --shown-number")]
    NoNumberToShow,
    #[error(
        "it needs a register, and none of the tenant's do-not-call lists has one; see `tandem callers load --help`"
    )]
    NoRegister,
    #[error(
        "the register of list {0} is older than register_days_max; load a new one with `tandem callers load`"
    )]
    StaleRegister(Name),
    #[error(
        "the lists of callers are full, so there is no room for opt-outs; load a long list as a register with `tandem callers load`, and make sure that it is one of the tenant's do-not-call lists"
    )]
    ListsAreFull,
    #[error(
        "a menu of its flow uses the key {0}, by which people opt out; change the menu, or --opt-out-key"
    )]
    KeyIsTaken(char),
    #[error(
        "the outbound trunks are nearly full, and it leaves their last channels to other calls; `tandem trunk list` shows them"
    )]
    TrunksAreNearlyFull,
    #[error(
        "the tenant's outside calls are near their limit of calls or minutes, and it leaves the rest to other calls"
    )]
    LimitIsNear,
    #[error("{0}")]
    Limit(Refusal),
}

/// What every call of a campaign needs.
#[derive(Debug, Clone)]
pub struct DialContext {
    pub exit: OutsideCallRequest,
    pub shown: Name,
    pub utc: UtcMillis,
    /// How many further calls the trunks and the tenant's limits leave to campaigns.
    pub room: u64,
}

/// What becomes of a lead whose turn has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeadDecision {
    /// The number at this place is called.
    Call(u8),
    PutOff(Millis),
    /// `None`: it has had its tries, or has only numbers that do not exist or are blocked. Its last record says so.
    Close(Option<AttemptResult>),
}

/// The first time from `at` on at which a call may ring to its end on all these clocks. `None` if none is known.
#[must_use]
pub fn next_opening(
    calendar: &Calendar,
    shifts_s: &[i32],
    ring: Millis,
    mut at: UtcMillis,
) -> Option<UtcMillis> {
    for _ in 0..OPENINGS_MAX {
        let wait_ms = |shift_s: &i32| {
            let local = UtcMillis(at.0.checked_add_signed(i64::from(*shift_s) * 1_000)?);
            let end = UtcMillis(local.0 + ring.0);
            // A calendar counts as open behind the time that it knows.
            if end >= calendar.until {
                return None;
            }
            let is_open = calendar.is_open(local) && calendar.is_open(end);
            Some(if is_open { 0 } else { calendar.opens_after(local)?.0 - local.0 })
        };
        match shifts_s.iter().map(wait_ms).collect::<Option<Vec<u64>>>()?.into_iter().max()? {
            0 => return Some(at),
            longest_ms => at.0 += longest_ms,
        }
    }
    None
}

/// True unless the person's consent is missing where it is needed, or ends before a call would.
#[must_use]
pub fn has_consent(rules: &CampaignRules, lead: &Lead, at: UtcMillis) -> bool {
    let is_missing = rules.needs_consent && lead.consent_source.is_empty();
    !is_missing && lead.consent_ends.is_none_or(|ends| at.0 + rules.ring.0 < ends.0)
}

/// How long a person with these earlier calls must be left alone.
fn rest_of(windows: &[TryWindow], tried: &[UtcMillis], now: UtcMillis) -> Millis {
    let mut latest_first = tried.to_vec();
    latest_first.sort_unstable_by(|one, other| other.cmp(one));
    let ends = windows.iter().filter_map(|window| {
        Some(latest_first.get(window.tries - 1)?.0 + window.within.0 + TRY_MARGIN.0)
    });
    Millis(ends.max().unwrap_or(0).saturating_sub(now.0))
}

impl Machine {
    /// Its queue cannot be removed while a campaign names it.
    #[must_use]
    pub fn queue_of_campaign(&self, tenant: TenantId, rules: &CampaignRules) -> &Queue {
        self.queue.queue_named(tenant, &rules.queue).expect("a campaign's queue stays")
    }

    pub(super) fn queue_of_attempt(&self, row: &Attempt) -> &Queue {
        self.queue_of_campaign(row.tenant, self.campaign_rules(row.tenant, &row.campaign))
    }

    #[must_use]
    pub fn exit_of_campaign(&self, tenant: TenantId, rules: &CampaignRules) -> OutsideCallRequest {
        let queue = Some(self.queue_of_campaign(tenant, rules).id);
        OutsideCallRequest { cause: CallCause::Campaign, tenant, queue, agent: None }
    }

    /// True while a campaign may not call, because nobody has said at what times.
    #[must_use]
    pub fn lacks_hours(&self, row: &Campaign) -> bool {
        self.campaign_rules(row.tenant, &row.name).lacks_hours_under(self.header().machine_version)
    }

    /// # Errors
    /// Why the campaign calls nobody now.
    pub fn dial_context(&self, row: &Campaign) -> Result<DialContext, Obstacle> {
        let rules = self.campaign_rules(row.tenant, &row.name);
        if row.switch == Switch::Paused {
            return Err(Obstacle::Paused);
        }
        if self.lacks_hours(row) {
            return Err(Obstacle::NoHours);
        }
        if self.is_alone() {
            return Err(Obstacle::Alone);
        }
        let prepares_fault = self.running_drill().is_some_and(|(drill, turn)| {
            turn.phase <= Phase::Fault
                && drill
                    .step()
                    .is_some_and(|step| !matches!(step.kind, Kind::Restore | Kind::Observe))
        });
        if prepares_fault {
            return Err(Obstacle::Drill);
        }
        let utc = self.queue.utc().ok_or(Obstacle::NoClock)?;
        if !self.can_call_out() {
            return Err(Obstacle::NoTrunk);
        }
        let shown = match &rules.shown_number {
            Some(number) => self
                .queue
                .numbers()
                .get(number)
                .filter(|own| own.tenant == row.tenant)
                .map(|own| own.number.clone()),
            None => self.queue.shown_number(self.queue_of_campaign(row.tenant, rules)),
        };
        let shown = shown.ok_or(Obstacle::NoNumberToShow)?;
        self.check_registers(row.tenant, rules, utc)?;
        self.check_opt_out_key(row.tenant, rules)?;
        if self.queue.listed().len() >= LISTED_CALLERS_MAX {
            return Err(Obstacle::ListsAreFull);
        }
        let exit = self.exit_of_campaign(row.tenant, rules);
        self.outside_room(exit).map_err(Obstacle::Limit)?;
        let room = self.room_for_campaigns(row.tenant)?;
        Ok(DialContext { exit, shown, utc, room })
    }

    fn room_for_campaigns(&self, tenant: TenantId) -> Result<u64, Obstacle> {
        if !self.has_campaign_guards() {
            return Ok(u64::MAX);
        }
        match (self.trunk_room_for_campaigns(), self.outside_room_for_campaigns(tenant)) {
            (0, _) => Err(Obstacle::TrunksAreNearlyFull),
            (_, 0) => Err(Obstacle::LimitIsNear),
            (on_trunks, within_limits) => Ok(on_trunks.min(within_limits)),
        }
    }

    /// Whichever of its two meanings the key had, some people would get the other one.
    fn check_opt_out_key(&self, tenant: TenantId, rules: &CampaignRules) -> Result<(), Obstacle> {
        let flow =
            rules.flow.as_ref().and_then(|name| self.queue.flow_named(tenant, name.as_str()));
        let has_key = |step: &Step| matches!(&step.action, Action::Menu { keys, .. } if keys.contains_key(&rules.opt_out_key));
        if flow.is_some_and(|flow| flow.steps.iter().any(has_key)) {
            return Err(Obstacle::KeyIsTaken(rules.opt_out_key));
        }
        Ok(())
    }

    fn check_registers(
        &self,
        tenant: TenantId,
        rules: &CampaignRules,
        utc: UtcMillis,
    ) -> Result<(), Obstacle> {
        let loads = self.registers_in_force(tenant);
        if rules.needs_register && loads.is_empty() {
            return Err(Obstacle::NoRegister);
        }
        // Only a node can tell which areas each load has, so the leader keeps back the leads of those that are too old.
        let is_fresh = |list: &Name| {
            loads
                .iter()
                .any(|load| load.list == *list && utc.0 < load.date.0 + rules.register_age_max.0)
        };
        let stale = loads.iter().find(|load| !is_fresh(&load.list));
        stale.map_or(Ok(()), |load| Err(Obstacle::StaleRegister(load.list.clone())))
    }

    #[must_use]
    pub fn has_opted_out(&self, tenant: TenantId, number: &CallerNumber) -> bool {
        self.queue.is_listed(tenant, &opted_out(), number)
    }

    /// The decision on a lead that has no attempt.
    #[must_use]
    pub fn judge_pick(
        &self,
        rules: &CampaignRules,
        context: &DialContext,
        pick: &Pick,
    ) -> LeadDecision {
        let Some(lead) = &pick.lead else {
            return LeadDecision::Close(Some(if pick.is_missing {
                AttemptResult::Missing
            } else {
                AttemptResult::Erased
            }));
        };
        let tenant = context.exit.tenant;
        // The leader may have read the lead from its disk before it has carried the erasure out.
        let is_taken = |number: &CallerNumber| {
            self.index.attempts.numbers.contains(&(tenant, number.clone()))
                || self
                    .erasures()
                    .iter()
                    .any(|row| row.tenant == tenant && number.is_among(&row.spellings))
        };
        if pick.is_busy || lead.numbers.iter().any(is_taken) {
            return LeadDecision::PutOff(BUSY_ELSEWHERE);
        }
        let decision =
            self.judge_lead(rules, context, lead, (pick.progress, pick.registered), &pick.shifts_s);
        let windows = rules.windows_under(self.header().machine_version);
        match (decision, rest_of(&windows, &pick.tried, context.utc)) {
            (LeadDecision::Call(_), rest @ Millis(1..)) => LeadDecision::PutOff(rest),
            _ => decision,
        }
    }

    /// The rules that may change while an agent looks at the lead, or while their phone rings.
    pub(super) fn judge_lead(
        &self,
        rules: &CampaignRules,
        DialContext { exit, utc, .. }: &DialContext,
        lead: &Lead,
        (progress, registered): (Progress, NumberSet),
        shifts_s: &[i32],
    ) -> LeadDecision {
        if lead.numbers.iter().any(|number| self.has_opted_out(exit.tenant, number)) {
            return LeadDecision::Close(Some(AttemptResult::OptedOut));
        }
        if !has_consent(rules, lead, *utc) {
            return LeadDecision::Close(Some(AttemptResult::NoConsent));
        }
        let count = lead.numbers.len();
        let in_turn = (0..count).map(|step| (usize::from(progress.next) + step) % count);
        let mut left = in_turn.filter(|place| !progress.wrong.has(*place)).peekable();
        if u64::from(progress.tries) >= rules.tries_max || left.peek().is_none() {
            return LeadDecision::Close(None);
        }
        let is_allowed = |place: &usize| {
            !registered.has(*place) && self.check_exit(*exit, &lead.numbers[*place]).is_ok()
        };
        let Some(place) = left.find(is_allowed) else {
            return LeadDecision::Close(Some(AttemptResult::Barred));
        };
        if let Some(hours) = &rules.hours {
            let calendar = self.queue.calendar_named(exit.tenant, hours);
            match calendar.and_then(|calendar| next_opening(calendar, shifts_s, rules.ring, *utc)) {
                Some(opens) if opens == *utc => {}
                Some(opens) => return LeadDecision::PutOff(Millis(opens.0 - utc.0).min(DAY)),
                None => return LeadDecision::PutOff(DAY),
            }
        }
        let is_open =
            |at| self.queue.check_calling_hours(exit.tenant, &lead.numbers[place], at).is_ok();
        if !is_open(*utc) || !is_open(UtcMillis(utc.0 + rules.ring.0)) {
            return LeadDecision::PutOff(CLOSED_FOR_TENANT);
        }
        LeadDecision::Call(place as u8)
    }

    /// How many further calls a campaign could abandon within its limit, if all that are at risk now were abandoned too. It is
    /// negative once a loss has passed the limit.
    #[must_use]
    pub fn allowance(&self, row: &Campaign) -> i64 {
        let rules = self.campaign_rules(row.tenant, &row.name);
        // The answers of a period that is over allow nothing in the next.
        let answered = if self.is_period_over(row) { 0 } else { row.period.answered };
        let allowed = answered * rules.abandoned_percent_max / 100;
        allowed as i64 - (row.period.abandoned + self.index.attempts.at_risk(row.id)) as i64
    }

    pub(super) fn is_period_over(&self, row: &Campaign) -> bool {
        let length = self.campaign_rules(row.tenant, &row.name).abandoned_period;
        row.period
            .began
            .zip(self.queue.utc())
            .is_some_and(|(began, utc)| utc.0 >= began.0 + length.0)
    }
}
