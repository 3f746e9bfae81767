//! Plans in which callers go through a call flow and hear announcements while things fail.

use std::{cmp::Reverse, collections::BTreeMap};

use serde::{Deserialize, Serialize};
use tandem_cluster::{
    calls::leg::Endpoint,
    command::Command,
    ids::LegId,
    visits::{Subject, Visit, VisitState},
};
use tandem_flow::walk::Phase;
use tandem_routing::settings::Kind;

use super::{
    Action, CALLERS, NODES, Plan, Step,
    action::Manner,
    conversations,
    generate::{manner, pick},
    perform::{PATIENCE, phone},
};
use crate::world::{
    World,
    agents::OUTSIDE,
    center::NUMBER,
    flows::flow,
    log::{TENANT, name},
    net::Chance,
    visits::is_in_step,
};

/// Seeds from here on give plans with call flows.
pub const FIRST_SEED: u64 = 100_000_000_000;

/// Of the ordinary plan. Later ones would find most callers in line.
const STEPS_MAX: usize = 40;

/// No other input has these digits.
pub(super) const PIN: &str = "789798";
const ACCOUNTS: [&str; 4] = ["1000#", "1000", "203040", "5500#"];

/// Has every kind of step. Only `queue` listens behind `pin`: a caller who types on there tells nobody their PIN.
const MAIN: &str = r##"
    {"name": "start", "say": ["welcome"]},
    {"name": "open", "hours": "office", "otherwise": "closed"},
    {"name": "known", "list": "friends", "next": "friend", "otherwise": "menu"},
    {"name": "friend", "set": {"priority": 1, "language": "de", "attributes": {"tier": "friend"}}},
    {"name": "menu", "menu": ["for-english-press-1", "for-german-press-2"], "otherwise": "line",
     "keys": {"1": "account", "2": "pin", "3": "outside", "4": "message", "5": "own", "6": "more"}},
    {"name": "account", "collect": ["enter-number"], "digits_min": 4, "digits_max": 6, "otherwise": "menu-again"},
    {"name": "look-up", "ask": "URL", "timeout_ms": 2000, "answers": {"gold": "line", "bad": "bye"},
     "otherwise": "menu-again"},
    {"name": "menu-again", "menu": ["go-on"], "keys": {"1": "account", "2": "pin"}, "otherwise": "line"},
    {"name": "pin", "collect": ["enter-pin"], "secret": true, "digits_min": 6, "digits_max": 6, "otherwise": "line"},
    {"name": "moment", "say": ["please-hold"]},
    {"name": "check", "ask": "URL", "timeout_ms": 2000, "next": "line", "otherwise": "bye"},
    {"name": "outside", "transfer": "+4930123456", "timeout_ms": 8000, "otherwise": "message"},
    {"name": "own", "transfer": "200"},
    {"name": "more", "menu": ["go-on"], "keys": {"1": "record", "2": "off"}, "otherwise": "bye"},
    {"name": "record", "announce": "record"},
    {"name": "off", "announce": "off"},
    {"name": "line", "queue": "sales", "otherwise": "message"},
    {"name": "closed", "say": ["closed"]},
    {"name": "message", "voicemail": "messages"},
    {"name": "bye", "say": ["goodbye"]},
    {"name": "end", "hang_up": true}"##;
/// What an administrator makes of it for a while: steps are gone, or do something else.
const EDITED: &str = r#"
    {"name": "start", "say": ["welcome"]},
    {"name": "menu", "say": ["please-hold"]},
    {"name": "look-up", "say": ["please-hold"]},
    {"name": "account", "collect": ["enter-number"], "digits_min": 4, "digits_max": 6, "otherwise": "check"},
    {"name": "check", "ask": "URL", "timeout_ms": 2000, "otherwise": "line"},
    {"name": "line", "queue": "sales", "otherwise": "message"},
    {"name": "message", "voicemail": "messages"},
    {"name": "record", "announce": "record"},
    {"name": "off", "announce": "off"},
    {"name": "end", "hang_up": true}"#;
const EXIT: &str = r#"{"name": "leave", "voicemail": "messages"}"#;

/// What happens around call flows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Happening {
    /// One of the callers who are asked for keys types, counted from the newest, with so many ms between two keys.
    Types { which: u64, input: Typed, apart: u64 },
    /// Something fails under the caller who has typed most, among those who are in a step.
    Strikes(Blow),
    /// The program answers so from now on.
    Program { answer: Option<String>, takes_ms: u64 },
    /// The outside party's phone behaves so from now on.
    Outside(Manner),
    /// An operator switches the announcement for everybody.
    Announcement { on: bool },
    /// An administrator changes the flow, or changes it back.
    Edit { back: bool },
}

/// What fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Blow {
    Owner {
        witness: bool,
    },
    Relay {
        back_after: u64,
    },
    Both {
        back_after: u64,
    },
    /// The owner reaches only its own relay and its phones.
    OwnerIsCutOff,
    /// The owner cannot reach the relay.
    RelayIsCutOff,
    /// The relay is stopped in order, so its calls move.
    RelayStops {
        back_after: u64,
    },
}

/// What a caller types.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Typed {
    /// This one of the inputs that fit.
    Right(usize),
    Wrong,
}

/// The steps of the flows.
#[must_use]
pub fn step_names() -> Vec<String> {
    let named = [MAIN, EXIT].into_iter().flat_map(|flow| flow.split(r#""name": ""#).skip(1));
    named.filter_map(|rest| Some(rest.split_once('"')?.0.to_owned())).collect()
}

pub(super) fn steps_entered(world: &World) -> BTreeMap<String, u64> {
    let mut steps = BTreeMap::new();
    for row in world.log.machine.visit_intervals().iter().filter(|row| row.counts.entered > 0) {
        if let Subject::Step { step, .. } = &row.subject {
            *steps.entry(step.clone()).or_default() += u64::from(row.counts.entered);
        }
    }
    steps
}

pub(super) fn build(world: &mut World) {
    let closes_after = world.chance.between(30_000, 600_000);
    world.put_calendar("office", closes_after);
    world.put_on_list("friends", CALLERS[0], "+442035550001");
    world.configure(Kind::Queue, "messages", r#"{"weight": 0}"#);
    world.name_countries();
    world.put_flow("main", MAIN);
    world.put_flow("exit", EXIT);
    world.configure(Kind::Number, NUMBER, r#"{"flow": "main"}"#);
    let treated = r#"{
        "greeting": ["please-hold"], "announce": ["place", "wait", "callback"], "announce_every_ms": 5000,
        "messages": ["thank-you"], "exit_keys": {"0": "exit"}, "rating": true, "length_max": 4,
        "callback": {"key": "1", "tries": 2, "pause_ms": 5000}}"#;
    world.configure(Kind::Queue, "sales", treated);
    world.relays.iter_mut().for_each(|relay| relay.speech_ms = Some(5_200));
    world.program.echoes = true;
    world.checks.visits.secret_digits = PIN;
}

/// Puts calls, keys and changes between the steps of an ordinary plan, or of one with conversations.
pub(super) fn add_to(mut plan: Plan) -> Plan {
    plan.steps.truncate(STEPS_MAX);
    let mut plan = if plan.seed.is_multiple_of(3) { conversations::add_to(plan) } else { plan };
    let mut chance = Chance::new(plan.seed.rotate_left(17));
    plan.features.flows = true;
    let (callers, is_maintained) = (&CALLERS[..plan.features.callers], chance.per_mille(300));
    let first = (1..=NODES).zip(callers).map(|(node, who)| Step {
        after: 300,
        action: Action::Call { who: (*who).to_owned(), number: NUMBER.to_owned(), node },
    });
    for step in std::mem::replace(&mut plan.steps, first.collect()) {
        plan.steps.extend(
            deeds(&mut chance, callers)
                .into_iter()
                .filter(|step| is_maintained || !is_maintenance(step)),
        );
        plan.steps.push(step);
    }
    plan
}

const fn is_maintenance(step: &Step) -> bool {
    matches!(step.action, Action::RelayStop { .. } | Action::Drain { .. })
}

pub(super) fn deeds(chance: &mut Chance, callers: &[&str]) -> Vec<Step> {
    let mut steps = Vec::new();
    if chance.per_mille(120) {
        steps.extend(call_that_is_struck(chance, callers));
    }
    for _ in 0..chance.below(3) {
        let (node, after) = (1 + chance.below(NODES), chance.below(1_500));
        let who = pick(chance, callers).to_owned();
        let action = match chance.below(40) {
            0..=5 => Action::Call { who, number: NUMBER.to_owned(), node },
            6 | 7 => Action::HangUp { who },
            8 => Action::RelayStop { relay: node, back_after: chance.between(10, 6_000) },
            9 => {
                steps.push(Step { after, action: Action::Drain { node, drains: true, by: node } });
                Action::Drain { node, drains: false, by: node }
            }
            _ => Action::Flow { what: happening(chance) },
        };
        steps.push(Step { after, action });
    }
    steps
}

/// Faults at random times seldom find somebody amid their digits.
fn call_that_is_struck(chance: &mut Chance, callers: &[&str]) -> Vec<Step> {
    let (who, node) = (pick(chance, callers).to_owned(), 1 + chance.below(NODES));
    let (witness, back_after) = (chance.per_mille(500), chance.between(10, 2_000));
    let owner = Blow::Owner { witness };
    let blow = pick(chance, &[owner, owner, Blow::Relay { back_after }, Blow::Both { back_after }]);
    let mut types = || {
        let (input, apart) = (Typed::Right(chance.below(60) as usize), chance.between(200, 600));
        Action::Flow { what: Happening::Types { which: 0, input, apart } }
    };
    let (choice, digits) = (types(), types());
    let steps = [
        (0, Action::HangUp { who: who.clone() }),
        (200, Action::Call { who, number: NUMBER.to_owned(), node }),
        (2_000, choice),
        (700, digits),
        (chance.below(1_500), Action::Flow { what: Happening::Strikes(blow) }),
    ];
    let starts = (1..=NODES).map(|node| (600, Action::Start { node }));
    steps.into_iter().chain(starts).map(|(after, action)| Step { after, action }).collect()
}

pub(super) fn strike(world: &mut World, leg: LegId, blow: Blow) -> Option<()> {
    let leg = world.log.machine.legs().get(&leg)?;
    strike_at(world, leg.owner.node.0, &leg.media()?.relay, blow)
}

/// The same for the node and the relay of a leg.
pub(super) fn strike_at(
    world: &mut World,
    node: u64,
    relay: &tandem_routing::name::Name,
    blow: Blow,
) -> Option<()> {
    let (relay, _) = (1..).zip(&world.relays).find(|(_, it)| it.up && it.record.id == *relay)?;
    match blow {
        Blow::Owner { witness } => world.crash_node(node, witness),
        Blow::Relay { back_after } => world.crash_relay(relay, back_after),
        Blow::OwnerIsCutOff => _ = world.isolated.insert(node),
        Blow::RelayIsCutOff => _ = world.relay(relay).cut_from.insert(node),
        Blow::RelayStops { back_after } => world.stop_relay(relay, back_after),
        Blow::Both { back_after } => {
            world.crash_relay(relay, back_after);
            world.crash_node(node, false);
        }
    }
    Some(())
}

fn happening(chance: &mut Chance) -> Happening {
    match chance.below(50) {
        0..=2 => Happening::Program {
            answer: pick(chance, &[Some("gold"), Some("gold"), Some("bad"), None]).map(Into::into),
            takes_ms: chance.below(2_500),
        },
        3 => Happening::Outside(manner(chance)),
        4 => Happening::Announcement { on: chance.per_mille(500) },
        5 => Happening::Edit { back: chance.per_mille(700) },
        _ => Happening::Types {
            which: chance.below(6),
            input: match chance.below(8) {
                0 => Typed::Wrong,
                _ => Typed::Right(chance.below(60) as usize),
            },
            apart: chance.between(80, 900),
        },
    }
}

/// Nodes that have started anew say again that they can call out, so that callbacks can be made.
pub(super) fn offer_trunks(world: &mut World) {
    let at = world.see(OUTSIDE).addr;
    let trunk = Some(Endpoint { address: at.ip().to_string(), port: at.port() });
    for node in 1..=NODES {
        world.ask(node, Command::SetOutboundTrunk { trunk: trunk.clone() }, PATIENCE);
    }
}

pub(super) fn perform(world: &mut World, what: &Happening) -> bool {
    let node = world.leader().unwrap_or(1);
    match what {
        Happening::Types { which, input, apart } => {
            let callers = world.uas.iter().filter(|ua| CALLERS.contains(&ua.name.as_str()));
            let keys = |who: &str| keys_for(world.visit_of(who)?, *input);
            let mut asked: Vec<_> =
                callers.filter_map(|ua| Some((ua.name.clone(), keys(&ua.name)?))).collect();
            asked.sort_by_key(|(who, _)| Reverse(world.visit_of(who).map(|visit| visit.began)));
            let one = asked.get(*which as usize % asked.len().max(1));
            one.is_some_and(|(who, keys)| world.type_keys(who, keys, *apart))
        }
        Happening::Strikes(blow) => {
            let in_steps = world.log.machine.visits().iter().filter(|it| is_in_step(it));
            let leg = in_steps.max_by_key(|it| it.walk.typed_count()).map(|visit| visit.leg);
            leg.and_then(|leg| strike(world, leg, *blow)).is_some()
        }
        Happening::Program { answer, takes_ms } => {
            (world.program.answer, world.program.takes_ms) = (answer.clone(), *takes_ms);
            true
        }
        Happening::Outside(manner) => {
            let outside = world.uas.iter_mut().find(|ua| ua.name == OUTSIDE);
            outside.map(|ua| ua.plan = phone(*manner)).is_some()
        }
        Happening::Announcement { on } => {
            let prompt = on.then(|| name("disruption"));
            world.ask(node, Command::Announce { tenant: TENANT, prompt }, PATIENCE).is_some()
        }
        Happening::Edit { back } => {
            world.ask(node, flow("main", if *back { MAIN } else { EDITED }), PATIENCE).is_some()
        }
    }
}

/// What a caller types where they are; `None`: nothing.
fn keys_for(visit: &Visit, input: Typed) -> Option<&'static str> {
    let right: &[&str] = match (&visit.state, visit.walk.phase, visit.walk.step.as_str()) {
        (VisitState::Flow, Phase::Choosing, "menu") => {
            &["1", "1", "1", "2", "2", "3", "4", "5", "6", "6"]
        }
        (VisitState::Flow, Phase::Choosing, _) => &["1", "2"],
        (VisitState::Flow, Phase::Typing, _) => &ACCOUNTS,
        (VisitState::Flow, Phase::TypingSecret, _) => &[PIN],
        (VisitState::Voicemail(_), ..) => &["#", "", ""],
        (VisitState::Rating { .. }, ..) => &["1", "5"],
        (VisitState::Survey(_), ..) => &["1", "5", "10"],
        // Most stay in line.
        (VisitState::Waiting(_), ..) => &["0", "1", "", "", "", "", "", "", "", ""],
        _ => return None,
    };
    let keys = match input {
        Typed::Right(choice) => right[choice % right.len()],
        Typed::Wrong => "*",
    };
    Some(keys).filter(|keys| !keys.is_empty())
}
