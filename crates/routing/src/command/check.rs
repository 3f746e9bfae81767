//! Checks of plain values, the same for all commands.

use std::collections::BTreeMap;

use super::{
    AgentRules, AgentSpec, CalendarSpec, ListSpec, NumberRules, NumberSpec, PlanSpec, QueueSpec,
    Rejection,
};
use crate::{
    entity::{Channel, ListUse, Tier},
    limits::{
        ALSO_MAX, ATTRIBUTES_PER_AGENT_MAX, CALENDAR_SOURCE_LEN_MAX, CALENDAR_SPANS_MAX,
        LIST_CHANGES_MAX, LISTS_PER_NUMBER_MAX, OVERFLOWS_MAX, PLAN_AGENTS_MAX, PLAN_STEPS_MAX,
        QUEUES_PER_AGENT_MAX, RESERVE_LEVELS_MAX, SKILLS_PER_AGENT_MAX, STEPS_MAX,
    },
    name::{CallerNumber, Name},
    requirement::NamedRequirement,
    rules::{CallbackRule, NamedQueueRules, Trigger},
    settings::{Setting, agent, center, number, queue},
    time::Millis,
};

fn requirement(requirement: &NamedRequirement) -> Result<(), Rejection> {
    requirement.check().map_err(|e| Rejection::BadRequirement(e.to_string()))
}

pub fn queue(spec: &QueueSpec) -> Result<(), Rejection> {
    requirement(&spec.requirement)?;
    in_range("weight", spec.weight, &queue::WEIGHT)?;
    in_range("length_max", spec.length_max, &queue::LENGTH_MAX)?;
    in_range("ring_ms", spec.ring.0, &queue::RING_MS)?;
    in_range("wrap_up_ms", spec.wrap_up.0, &queue::WRAP_UP_MS)?;
    in_range("widen_after_ms", spec.widen_after.0, &queue::WIDEN_AFTER_MS)?;
    in_range("wait_max_ms", spec.wait_max.0, &queue::WAIT_MAX_MS)
}

pub fn queue_rules(rules: &NamedQueueRules) -> Result<(), Rejection> {
    within("steps", rules.steps.len() as u64, 0, STEPS_MAX as u64)?;
    for step in &rules.steps {
        requirement(&step.requirement)?;
        in_range("step_after_ms", step.after.0, &queue::STEP_AFTER_MS)?;
    }
    rising("steps", rules.steps.iter().map(|step| step.after))?;
    within("reserve_after", rules.reserve_after.len() as u64, 0, RESERVE_LEVELS_MAX as u64)?;
    for after in &rules.reserve_after {
        in_range("reserve_after_ms", after.0, &queue::RESERVE_AFTER_MS)?;
    }
    rising("reserve_after", rules.reserve_after.iter().copied())?;
    if let Some(urgency) = rules.urgency {
        in_range("urgency_after_ms", urgency.after.0, &queue::URGENCY_AFTER_MS)?;
        in_range("urgency_advance_ms", urgency.advance.0, &queue::URGENCY_ADVANCE_MS)?;
    }
    let pauses = rules.after_decline;
    let pauses = [pauses.not_answered, pauses.refused, pauses.busy, pauses.unreachable];
    for (pause, setting) in pauses.into_iter().zip(queue::AFTER_DECLINE_FIELDS) {
        in_range("after_decline_ms", pause.0, setting)?;
    }
    in_range("wrap_up_max_ms", rules.wrap_up_max.0, &queue::WRAP_UP_MAX_MS)?;
    if let Some(last) = rules.last_agent {
        in_range("last_agent_patience_ms", last.patience.0, &queue::LAST_AGENT_PATIENCE_MS)?;
        in_range("last_agent_remembered_ms", last.remembered.0, &queue::LAST_AGENT_REMEMBERED_MS)?;
    }
    within("overflow", rules.overflow.len() as u64, 0, OVERFLOWS_MAX as u64)?;
    for rule in &rules.overflow {
        match rule.when {
            Trigger::Length(length) => {
                in_range("overflow_length", length, &queue::OVERFLOW_LENGTH)?
            }
            Trigger::ExpectedWait(wait) => {
                in_range("overflow_after_ms", wait.0, &queue::OVERFLOW_EXPECTED_WAIT_MS)?
            }
            Trigger::Waited(after) => {
                in_range("overflow_after_ms", after.0, &queue::OVERFLOW_WAITED_MS)?
            }
            Trigger::Unstaffed | Trigger::Closed => {}
        }
    }
    within("also", rules.also.len() as u64, 0, ALSO_MAX as u64)?;
    for also in &rules.also {
        in_range("also_after_ms", also.after.0, &queue::ALSO_AFTER_MS)?;
    }
    callback(&rules.callback)?;
    in_range("hysteresis_percent", rules.balance.hysteresis_percent, &queue::HYSTERESIS_PERCENT)?;
    in_range("answer_within_ms", rules.answer_within.0, &queue::ANSWER_WITHIN_MS)
}

fn callback(rule: &CallbackRule) -> Result<(), Rejection> {
    if rule.key.is_some_and(|key| !CallbackRule::KEYS.contains(key)) {
        let given = rule.key.map_or(0, u32::from);
        return Err(Rejection::range("callback_key", "one of 0-9, * and #", given));
    }
    in_range("callback_tries", rule.tries, &queue::CALLBACK_TRIES)?;
    in_range("callback_pause_ms", rule.pause.0, &queue::CALLBACK_PAUSE_MS)?;
    in_range("callback_ring_ms", rule.ring.0, &queue::CALLBACK_RING_MS)?;
    in_range("callback_within_ms", rule.within.0, &queue::CALLBACK_WITHIN_MS)
}

/// A number that somebody can be called back at.
pub(crate) fn callback_number(number: &CallerNumber) -> Result<(), Rejection> {
    if number.is_dialable() {
        return Ok(());
    }
    Err(Rejection::CallbackNumberMustBePlausible(number.to_string()))
}

/// Each is later than the one before.
fn rising(field: &str, times: impl Iterator<Item = Millis>) -> Result<(), Rejection> {
    let mut last = Millis(0);
    for time in times {
        if time <= last {
            return Err(Rejection::range(field, format_args!("after {last}, rising"), time.0));
        }
        last = time;
    }
    Ok(())
}

pub fn number(spec: &NumberSpec) -> Result<(), Rejection> {
    requirement(&spec.requirement)?;
    priority(spec.priority)
}

pub(crate) fn priority(priority: u8) -> Result<(), Rejection> {
    in_range("priority", priority, &number::PRIORITY)
}

pub fn number_rules(rules: &NumberRules) -> Result<(), Rejection> {
    if let Some((_, patience)) = &rules.prefers {
        in_range("patience_ms", patience.0, &number::PREFER_PATIENCE_MS)?;
    }
    within("lists", rules.lists.len() as u64, 0, LISTS_PER_NUMBER_MAX as u64)?;
    rules.lists.iter().try_for_each(|(_, rule)| match rule {
        ListUse::Priority(of_list) => priority(*of_list),
        ListUse::Refuse | ListUse::Only => Ok(()),
    })
}

pub fn calendar(spec: &CalendarSpec) -> Result<(), Rejection> {
    within("spans of opening hours", spec.open.len() as u64, 0, CALENDAR_SPANS_MAX as u64)?;
    let source = spec.source.len() as u64;
    within("length of the source", source, 0, CALENDAR_SOURCE_LEN_MAX as u64)?;
    let mut last = 0;
    for hours in &spec.open {
        if hours.from.0 < last || hours.to <= hours.from || hours.to > spec.until {
            let allowed = "rising spans that end before the calendar does";
            return Err(Rejection::range("opening hours", allowed, hours.from.0));
        }
        last = hours.to.0;
    }
    Ok(())
}

pub fn list(spec: &ListSpec) -> Result<(), Rejection> {
    let changes = spec.add.len() + spec.remove.len();
    within("callers of one change", changes as u64, 1, LIST_CHANGES_MAX as u64)?;
    if spec.add.keys().any(CallerNumber::is_withheld) {
        return Err(Rejection::range("length of a listed number", "at least 1", 0_u64));
    }
    Ok(())
}

pub fn agent_rules(rules: &AgentRules) -> Result<(), Rejection> {
    rules.tiers.values().try_for_each(|tier_of_queue| tier(*tier_of_queue))?;
    for level in rules.reserves.values() {
        in_range("reserve level", *level, &agent::RESERVE)?;
    }
    for abroad in rules.abroad.values() {
        levels(&abroad.skills)?;
    }
    for (channel, setting) in Channel::ALL.into_iter().zip(agent::CAPACITY_FIELDS) {
        in_range("capacity", rules.capacity.most(channel), setting)?;
    }
    within("attributes", rules.attributes.len() as u64, 0, ATTRIBUTES_PER_AGENT_MAX as u64)
}

fn levels(skills: &BTreeMap<Name, u8>) -> Result<(), Rejection> {
    skills.values().try_for_each(|level| in_range("level", *level, &agent::SKILLS))
}

pub fn agent(spec: &AgentSpec) -> Result<(), Rejection> {
    levels(&spec.skills)?;
    skills_of_agent(spec.skills.len())?;
    queues_of_agent(spec.queues.len())
}

pub(crate) fn skills_of_agent(count: usize) -> Result<(), Rejection> {
    within("skills", count as u64, 0, SKILLS_PER_AGENT_MAX as u64)
}

fn tier(tier: Tier) -> Result<(), Rejection> {
    in_range("level of a tier", tier.level, &agent::TIER_LEVEL)?;
    in_range("position in a tier", tier.position, &agent::TIER_POSITION)
}

pub(crate) fn queues_of_agent(count: usize) -> Result<(), Rejection> {
    within("queues", count as u64, 0, QUEUES_PER_AGENT_MAX as u64)
}

pub fn plan(plan: &PlanSpec) -> Result<(), Rejection> {
    plan.weights.values().try_for_each(|weight| site_weight(*weight))?;
    within("agents of a plan", plan.agents.len() as u64, 0, PLAN_AGENTS_MAX as u64)?;
    within("steps", plan.steps, 1, PLAN_STEPS_MAX)?;
    within("every_ms", plan.every.0, 1, 3_600_000)
}

pub(crate) fn site_weight(weight: u16) -> Result<(), Rejection> {
    in_range("weight", weight, &center::SITE_WEIGHT)
}

/// Room for one more of `what`.
pub(crate) fn room(what: &str, len: usize, limit: usize) -> Result<(), Rejection> {
    if len < limit { Ok(()) } else { Err(Rejection::limit(what, limit)) }
}

/// `field` is stored with the refusal, so it keeps the words of the first release.
fn in_range(field: &str, given: impl Into<u64>, setting: &Setting) -> Result<(), Rejection> {
    let (min, max) = setting.shape.range();
    within(field, given.into(), min, max)
}

fn within<T: Into<u64>>(field: &str, given: T, min: T, max: T) -> Result<(), Rejection> {
    let (given, min, max) = (given.into(), min.into(), max.into());
    if (min..=max).contains(&given) {
        Ok(())
    } else {
        Err(Rejection::range(field, format_args!("{min} to {max}"), given))
    }
}
