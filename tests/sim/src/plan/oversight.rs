//! Plans in which calls are recorded, paused and supervised while things fail.

use serde::{Deserialize, Serialize};
use tandem_cluster::{
    calls::{conversation::AgentRequest, leg::LegRole},
    command::Command,
    ids::ContactId,
    recording::monitoring::{SUPERVISE_CODE, SupervisorRequest},
    visits::VisitState,
};
use tandem_routing::{
    command::{Command as QueueCommand, NumberSpec, QueueSpec},
    entity::ContactState,
    settings::Kind,
    time::Millis,
};

use super::{
    AGENTS, Action, CALLERS, NODES, Plan, Step,
    conversations::{self, Means, Wish},
    flows::{self, Blow, Happening, Typed},
    generate::pick,
    perform::PATIENCE,
    settle::await_all,
};
use crate::world::{
    World,
    carrier::Manners,
    center::NUMBER,
    log::{TENANT, name},
    net::Chance,
    oversight::{COLLECT_FLOW, DECLINE_KEY, unconfirmed},
    recording_rules::{SECOND_KEEP_DAYS, SECOND_QUEUE, SecondQueue},
};

/// Seeds from here on give plans with recordings and supervisors.
pub const FIRST_SEED: u64 = 500_000_000_000;

/// Of the ordinary plan, to which each step adds several.
const STEPS_MAX: usize = 60;

/// It leads to the second queue.
const SECOND_NUMBER: &str = "300";
/// A plan with a carrier forwards calls to [`SECOND_NUMBER`], so there the second queue has this one. With one number for
/// both, a lone site that has lost the later setting would send strangers to a queue that does not record them.
const SPARE_NUMBER: &str = "400";

const PAY: &str = r#"
    {"name": "card", "collect": ["enter-pin"], "secret": true, "digits_min": 6, "digits_max": 6, "otherwise": "back"},
    {"name": "charge", "ask": "URL", "timeout_ms": 2000, "otherwise": "back"},
    {"name": "back", "queue": "sales"}"#;

/// How the queue records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rules {
    pub on_request: bool,
    /// Callers hear a notice, and can decline.
    pub has_notice: bool,
    /// A second queue with other rules, to which agents transfer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub second: Option<SecondQueue>,
}

/// What happens to a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Deed {
    Pause,
    /// Begins the recording, or ends its pause.
    Record,
    Collect,
    AskForHelp,
    /// One of the callers who can decline does.
    Decline,
    /// The call's supervisor asks this, or else the agent at this place in [`AGENTS`].
    Supervise {
        agent: usize,
        ask: SupervisorRequest,
    },
    /// Something fails under the caller's leg.
    Strikes(Blow),
}

pub(super) fn build(
    world: &mut World,
    Rules { on_request, has_notice, second }: Rules,
    carrier: Option<Manners>,
) {
    let record = if on_request { "on-request" } else { "always" };
    world.configure(
        Kind::Queue,
        "sales",
        &format!(r#"{{"record": "{record}", "record_pause_max_ms": 20000}}"#),
    );
    if has_notice {
        let notice =
            format!(r#"{{"record_notice": ["welcome"], "record_decline_key": "{DECLINE_KEY}"}}"#);
        world.configure(Kind::Queue, "sales", &notice);
    } else {
        turn_notice_off(world, "sales");
    }
    world.configure(Kind::Queue, "sales", OPEN_HOLD);
    world.put_flow(COLLECT_FLOW, PAY);
    for agent in AGENTS {
        world.configure(Kind::Agent, agent, r#"{"may_supervise": true}"#);
    }
    if let Some(second) = second {
        build_second_queue(world, second, number_of_second_queue(carrier));
    }
    (world.checks.oversight.records_all, world.checks.visits.secret_digits) =
        (!on_request, flows::PIN);
}

const OPEN_HOLD: &str = r#"{"record_private_hold": false}"#;

/// An earlier version has no notice of its own, and does not know the word.
fn turn_notice_off(world: &mut World, queue: &str) {
    let version = world.log.machine.header().machine_version;
    if version >= tandem_routing::versions::SAFE_DEFAULTS_SINCE {
        world.configure(Kind::Queue, queue, r#"{"record_notice": ["none"]}"#);
    }
}

const fn number_of_second_queue(carrier: Option<Manners>) -> &'static str {
    if carrier.is_some() { SPARE_NUMBER } else { SECOND_NUMBER }
}

fn build_second_queue(world: &mut World, second: SecondQueue, number: &str) {
    world.put_queue(QueueSpec { wrap_up: Millis(0), ..QueueSpec::named(name(SECOND_QUEUE)) });
    let requirement = "anybody".parse().expect("a literal requirement");
    let number =
        NumberSpec { number: name(number), queue: name(SECOND_QUEUE), requirement, priority: 0 };
    world.queue(QueueCommand::PutNumber { tenant: TENANT, number }).expect("the machine takes it");
    let rules = if second.forbids {
        r#"{"record_forbidden": true}"#.to_owned()
    } else {
        format!(r#"{{"record": "on-request", "record_keep_days": {SECOND_KEEP_DAYS}}}"#)
    };
    world.configure(Kind::Queue, SECOND_QUEUE, &rules);
    world.configure(Kind::Queue, SECOND_QUEUE, OPEN_HOLD);
    turn_notice_off(world, SECOND_QUEUE);
    if second.has_private_hold {
        for queue in ["sales", SECOND_QUEUE] {
            world.configure(Kind::Queue, queue, r#"{"record_private_hold": true}"#);
        }
    }
    for agent in AGENTS {
        world.configure(
            Kind::Agent,
            agent,
            &format!(r#"{{"queues": ["sales", "{SECOND_QUEUE}"]}}"#),
        );
    }
    world.checks.rules.second = Some(second);
}

/// Has agents take their callers to a second queue and back, and hold them.
pub(super) fn add_second_queue(plan: &mut Plan) {
    let mut chance = Chance::new(plan.seed.rotate_left(37));
    let second =
        SecondQueue { forbids: chance.per_mille(500), has_private_hold: chance.per_mille(500) };
    plan.features.recording.iter_mut().for_each(|rules| rules.second = Some(second));
    for step in std::mem::take(&mut plan.steps) {
        plan.steps.push(step);
        if chance.per_mille(800) {
            continue;
        }
        let which = chance.below(4);
        let second = number_of_second_queue(plan.features.carrier);
        let to = pick(&mut chance, &[second, SECOND_NUMBER, NUMBER]);
        let wishes = match chance.below(4) {
            0 => vec![Wish::Hold],
            1 => vec![Wish::Consult(to.to_owned()), Wish::Join, Wish::Complete],
            _ => vec![Wish::Transfer(to.to_owned())],
        };
        let step =
            |wish| Step { after: 2_500, action: Action::Wish { which, wish, by: Means::Keys } };
        plan.steps.extend(wishes.into_iter().map(step));
    }
}

/// Puts such deeds between the steps of a plan with conversations, or with flows too.
pub(super) fn add_to(mut plan: Plan) -> Plan {
    let mut chance = Chance::new(plan.seed.rotate_left(29));
    plan.steps.truncate(STEPS_MAX);
    let add = if plan.seed.is_multiple_of(3) { flows::add_to } else { conversations::add_to };
    let (mut plan, wishes_per_mille) = (add(plan), pick(&mut chance, &[0, 200, 700]));
    plan.features.recording = Some(Rules {
        on_request: chance.per_mille(200),
        has_notice: chance.per_mille(400),
        second: None,
    });
    plan.steps.retain(|step| {
        !matches!(step.action, Action::Wish { .. }) || chance.per_mille(wishes_per_mille)
    });
    for step in std::mem::take(&mut plan.steps) {
        plan.steps.push(step);
        if chance.per_mille(500) {
            plan.steps.extend(deeds(&mut chance));
        }
    }
    // The last release knows neither of its settings.
    if plan.seed % 3 == 1 && plan.features.upgraded_after.is_none() {
        add_second_queue(&mut plan);
    }
    plan
}

/// Deeds in one conversation. A pause is hardest to keep while its call moves, so those two come together.
pub(super) fn deeds(chance: &mut Chance) -> Vec<Step> {
    let (which, node, back_after) =
        (chance.below(4), 1 + chance.below(NODES), chance.between(10, 4_000));
    let by = chance.per_mille(500).then_some(node);
    let action = |deed| Action::Oversee { which, deed, node: by };
    let actions = match chance.below(18) {
        0 | 1 => vec![action(Deed::Pause)],
        2 | 3 => vec![action(Deed::Record)],
        4 => {
            let what = Happening::Types {
                which: 0,
                input: Typed::Right(0),
                apart: chance.between(80, 900),
            };
            vec![action(Deed::Collect), Action::Flow { what }]
        }
        5 => vec![action(pick(chance, &[Deed::AskForHelp, Deed::Decline, Deed::Decline]))],
        6..=8 => {
            let blows = [
                Blow::Owner { witness: chance.per_mille(500) },
                Blow::Relay { back_after },
                Blow::Both { back_after },
                Blow::RelayStops { back_after },
            ];
            let mut two = vec![action(Deed::Strikes(pick(chance, &blows))), action(Deed::Pause)];
            two.rotate_left(chance.below(2) as usize);
            two.extend((1..=NODES).map(|node| Action::Start { node }));
            two
        }
        // The former owner knows of no pause, and makes the session again.
        9 => {
            let relay = Blow::Relay { back_after: chance.between(10, 500) };
            let steps = [
                (0, action(Deed::Strikes(Blow::OwnerIsCutOff))),
                (3_000, action(Deed::Pause)),
                (1_000, action(Deed::Strikes(relay))),
                (2_000, Action::Heal),
            ];
            return steps.map(|(after, action)| Step { after, action }).into();
        }
        // The call is at another node's relay, and must leave it without a word.
        10 => {
            let steps = [
                (0, Deed::Strikes(Blow::RelayStops { back_after: 100 })),
                (2_000, Deed::Strikes(Blow::RelayIsCutOff)),
                (0, Deed::Pause),
            ];
            let repairs = (1..=NODES)
                .map(|relay| Step { after: 2_000, action: Action::RelayUncut { relay } });
            return steps
                .into_iter()
                .map(|(after, deed)| Step { after, action: action(deed) })
                .chain(repairs)
                .collect();
        }
        _ => {
            let (agent, ask) =
                (chance.below(AGENTS.len() as u64) as usize, pick(chance, &SupervisorRequest::ALL));
            vec![action(Deed::Supervise { agent, ask })]
        }
    };
    let after_max = pick(chance, &[30, 1_500]);
    actions.into_iter().map(|action| Step { after: chance.below(after_max), action }).collect()
}

/// Does it in one of the conversations, by the API of `node` or else by keys. `None` when it cannot be done.
pub(super) fn perform(world: &mut World, which: u64, deed: Deed, node: Option<u64>) -> Option<()> {
    let talk = conversation(world, which);
    let (ask, keys) = match deed {
        Deed::Pause => (AgentRequest::PauseRecording, Some("*8")),
        Deed::Record => (AgentRequest::Record, Some("*9")),
        Deed::AskForHelp => (AgentRequest::AskForHelp, Some("*6")),
        Deed::Collect => (AgentRequest::Collect(name(COLLECT_FLOW)), None),
        Deed::Decline => return decline(world),

        Deed::Supervise { agent, ask } => {
            return supervise(world, talk?, AGENTS.get(agent)?, ask, node);
        }
        Deed::Strikes(blow) => {
            let leg =
                world.log.machine.legs_of(talk?.0).find(|leg| leg.role == LegRole::Caller)?.id;
            return flows::strike(world, leg, blow);
        }
    };
    let (contact, agent) = talk?;
    match (node, keys) {
        (None, Some(keys)) => world.press_keys(AGENTS[agent], keys).then_some(()),
        _ => world.ask(node.unwrap_or(1), Command::Converse { contact, ask }, PATIENCE).map(drop),
    }
}

/// Whatever has befallen a call, it can be paused once the faults are over.
pub(super) fn pauses_work(world: &mut World) -> bool {
    const CONFIRMED_WITHIN: u64 = 10_000;
    for which in 0..AGENTS.len() as u64 {
        perform(world, which, Deed::Pause, world.leader());
    }
    world.run(PATIENCE);
    await_all(world, CONFIRMED_WITHIN, "pauses are confirmed", unconfirmed)
}

/// A contact that talks, and its agent's place in [`AGENTS`].
fn conversation(world: &World, which: u64) -> Option<(ContactId, usize)> {
    let talking =
        world.sides().flat_map(|side| side.queue().contacts().iter()).filter_map(|contact| {
            let ContactState::Connected { agent, .. } = contact.state else { return None };
            Some((contact.id, AGENTS.iter().position(|who| world.agent_id(who) == agent)?))
        });
    let talking: Vec<_> = talking.collect();
    talking.get(which as usize % talking.len().max(1)).copied()
}

fn decline(world: &mut World) -> Option<()> {
    let listens = |who: &&str| {
        let visit =
            world.uas.iter().find(|ua| ua.name == *who).and_then(|ua| world.visit_of(&ua.name));
        visit
            .is_some_and(|visit| matches!(visit.state, VisitState::Waiting(_) | VisitState::Notice))
    };
    let who = CALLERS.into_iter().find(listens)?;
    world.type_keys(who, &DECLINE_KEY.to_string(), 0).then_some(())
}

fn supervise(
    world: &mut World,
    (contact, agent): (ContactId, usize),
    who: &str,
    ask: SupervisorRequest,
    node: Option<u64>,
) -> Option<()> {
    let there =
        world.sides().flat_map(|side| side.supervisors_of(contact)).next().map(|row| row.agent);
    let there = AGENTS.into_iter().find(|who| Some(world.agent_id(who)) == there);
    match (node, there) {
        (Some(node), _) => {
            let supervisor = name(there.unwrap_or(who));
            world.ask(node, Command::Supervise { contact, supervisor, ask }, PATIENCE).map(drop)
        }
        (None, None) => world
            .dial(who, &format!("{SUPERVISE_CODE}{}", conversations::number_of(agent)))
            .map(drop),
        (None, Some(who)) => {
            let keys = SupervisorRequest::ALL
                .into_iter()
                .zip(["*0", "*7", "*3", "*4"])
                .find(|(it, _)| *it == ask);
            match keys {
                Some((_, keys)) => world.press_keys(who, keys).then_some(()),
                None => world.call_that_is_up(who, |_| true).map(|call| world.ua(who).bye(call)),
            }
        }
    }
}
