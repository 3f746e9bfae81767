//! Plans in which two campaigns call the same people while things fail.

use serde::{Deserialize, Serialize};
use tandem_cluster::{
    campaigns::{
        CampaignCommand, Decision, Switch,
        attempt::{AttemptResult, Stage},
        lead::Lead,
    },
    command::Command,
    outgoing::OutgoingCommand,
};
use tandem_routing::{
    command::{CalendarSpec, Command as QueueCommand, ListSpec},
    entity::{Matches, OpenHours},
    name::CallerNumber,
    settings::{Kind, campaign::OPTED_OUT},
    time::UtcMillis,
};

use super::{
    AGENTS, Action, Features, NODES, Plan, Step, conversations,
    flows::{self, Blow},
    generate::pick,
    parties,
    perform::PATIENCE,
    settle::insist,
};
use crate::world::{
    World,
    agents::{OUTSIDE, OUTSIDE_NUMBER},
    calling::BARRED_NUMBER,
    campaigns::lead,
    log::{TENANT, name},
    net::Chance,
    node,
    ua::{Plan as PhonePlan, Reaction},
};

/// Seeds from here on give such plans. The odd ones have all other features too.
pub const FIRST_SEED: u64 = 1_200_000_000_000;
const CAMPAIGNS: [&str; 2] = ["first", "second"];
const LEADS: u64 = 150;
const STEPS_MAX: usize = 40;
/// How often something happens to campaigns behind a step: of a plain plan, and of one with other features.
const DEEDS_PER_MILLE: u32 = 800;
pub(super) const DEEDS_AMONG_OTHERS_PER_MILLE: u32 = 250;
const OUTSIDE_CALLS_MAX: usize = 8;
/// A campaign earns the right to dial ahead with the calls of this quiet time.
const QUIET_MS: u64 = 25_000;
/// The hours end so long after the beginning, for a lead without a zone.
const HOURS_S: u64 = 3_600;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mode {
    Preview,
    Progressive,
    Predictive,
    Agentless,
}

/// How the two campaigns dial.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Campaigns {
    pub modes: [Mode; 2],
    /// See [`crate::world::campaigns::Dialling::is_reckless`].
    pub is_reckless: bool,
}

/// What happens to campaigns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Deed {
    /// From now on, people answer after so many ms, and talk for so many.
    PeopleAnswer {
        after: u64,
        talk: u64,
    },
    /// From now on, the carrier answers with this status; 0 lets it ring.
    PeopleRefuse(u16),
    Switches {
        campaign: usize,
        runs: bool,
    },
    /// An agent calls the lead on their desk, or leaves the message on its machine.
    Decides,
    Skips,
    /// The person of an attempt opts out, by the agent or by the key.
    OptsOut {
        which: u64,
    },
    /// Something fails under the call of an attempt.
    Strikes {
        which: u64,
        blow: Blow,
    },
    /// Somebody does something about one lead of a campaign.
    Handles {
        campaign: usize,
        lead: u64,
        how: Handling,
    },
}

/// What people and programs do about a lead.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Handling {
    Close,
    Reopen,
    Renumber,
    /// An agent promises them a callback for after the run.
    Promise,
    /// They refuse calls, and Tandem learns it from an agent, by a change of the list, or from an export.
    OptOut,
    List,
    Mark,
}

pub(super) fn add_to(mut plan: Plan) -> Plan {
    plan.steps.truncate(STEPS_MAX);
    if plan.seed.is_multiple_of(2) {
        plan.features.drop_upgrade();
        join(&mut plan, DEEDS_PER_MILLE);
    } else {
        plan = parties::add_to(plan);
        join(&mut plan, DEEDS_AMONG_OTHERS_PER_MILLE);
    }
    plan
}

pub(super) fn join(plan: &mut Plan, deeds_per_mille: u32) {
    use Mode::{Agentless, Predictive, Preview, Progressive};
    let mut chance = Chance::new(plan.seed.rotate_left(59));
    conversations::equip(plan);
    plan.features.calling = true;
    let modes = [
        pick(&mut chance, &[Predictive, Predictive, Predictive, Progressive, Preview]),
        pick(&mut chance, &[Preview, Progressive, Predictive, Agentless, Agentless]),
    ];
    plan.features.campaigns = Some(Campaigns { modes, is_reckless: chance.per_mille(400) });
    // With many callers, no agent would be free for a lead.
    let calls_per_mille = pick(&mut chance, &[100, 600]);
    plan.steps.retain(|step| {
        !matches!(step.action, Action::Call { .. }) || chance.per_mille(calls_per_mille)
    });
    let later = std::mem::take(&mut plan.steps);
    let second_starts = Deed::Switches { campaign: 1, runs: true };
    plan.steps.push(Step {
        after: pick(&mut chance, &[0, QUIET_MS, QUIET_MS]),
        action: Action::Campaign { deed: second_starts, node: 1 },
    });
    for step in later {
        plan.steps.push(step);
        if chance.per_mille(deeds_per_mille) {
            plan.steps.extend(deeds(&mut chance));
        }
    }
}

fn deeds(chance: &mut Chance) -> Vec<Step> {
    let (which, back_after) = (chance.below(8), chance.between(10, 4_000));
    let blows = [
        Blow::Owner { witness: chance.per_mille(500) },
        Blow::Relay { back_after },
        Blow::Both { back_after },
    ];
    let deed = match chance.below(21) {
        16.. => return handlings(chance),
        0..4 => Deed::PeopleAnswer {
            after: pick(chance, &[50, 800, 3_000, 5_900]),
            talk: pick(chance, &[300, 2_000, 9_000]),
        },
        4..7 => {
            let given_up = if which < 4 { 404 } else { 608 };
            Deed::PeopleRefuse(pick(chance, &[0, 0, 486, given_up, 503, 607]))
        }
        7 => Deed::Switches { campaign: chance.below(2) as usize, runs: chance.per_mille(750) },
        8..11 => Deed::Decides,
        11 => Deed::Skips,
        12..14 => Deed::OptsOut { which },
        _ => Deed::Strikes { which, blow: pick(chance, &blows) },
    };
    let mut steps = vec![Step {
        after: chance.below(2_500),
        action: Action::Campaign { deed, node: 1 + chance.below(NODES) },
    }];
    if matches!(deed, Deed::Strikes { .. }) {
        steps.extend(
            (1..=NODES)
                .map(|node| Step { after: chance.below(1_500), action: Action::Start { node } }),
        );
    }
    steps
}

fn handlings(chance: &mut Chance) -> Vec<Step> {
    use Handling::{Close, List, Mark, OptOut, Promise, Renumber, Reopen};
    let stories: [&[Handling]; 7] = [
        &[Close],
        &[Close, Reopen],
        &[Reopen, Reopen],
        &[Renumber],
        &[Promise, OptOut],
        &[Promise, List],
        &[Promise, Mark],
    ];
    // A run comes to about so many leads.
    let (campaign, lead) = (chance.below(2) as usize, chance.below(LEADS / 3));
    let story = pick(chance, &stories);
    let step = |how: &Handling| Step {
        after: chance.below(600),
        action: Action::Campaign {
            deed: Deed::Handles { campaign, lead, how: *how },
            node: 1 + chance.below(NODES),
        },
    };
    story.iter().map(step).collect()
}

fn command_for(world: &World, campaign: &str, id: u64, how: Handling) -> Option<Command> {
    if !world.log.machine.has_campaign_guards() {
        return None;
    }
    let (tenant, number) = (TENANT, CallerNumber::new(&format!("+49501{id:05}")));
    match how {
        Handling::Close => world
            .change_of_lead(campaign, id, |found| Some(vec![found.close(AttemptResult::Closed)?])),
        Handling::Reopen => world.change_of_lead(campaign, id, |found| Some(vec![found.reopen()?])),
        Handling::Renumber => world.change_of_lead(campaign, id, |found| {
            let numbers = vec![CallerNumber::new(&format!("+49503{:07}", world.now))];
            found.renumber(Lead { numbers, ..found.lead.clone() })
        }),
        Handling::Promise => {
            let due = UtcMillis(world.log.machine.queue().utc()?.0 + 10_000 * HOURS_S);
            let queue = Some(name("sales"));
            Some(OutgoingCommand::Promise { tenant, agent: None, queue, number, due }.into())
        }
        Handling::OptOut => {
            Some(CampaignCommand::OptOut { tenant, contact: None, numbers: vec![number] }.into())
        }
        Handling::List => {
            let add = [(number, Matches::Exactly)].into();
            let change = ListSpec { list: name(OPTED_OUT), add, remove: [].into() };
            Some(Command::Queue(QueueCommand::ChangeList { tenant, change }))
        }
        Handling::Mark => Some(
            CampaignCommand::NoteRefusals { tenant, numbers: vec![number], holds: true }.into(),
        ),
    }
}

/// Some have two numbers, a barred one, no consent, or hours that are over or end during the run.
fn leads(now: UtcMillis) -> Vec<Lead> {
    let one = |at: u64| {
        let [own, further] = [1, 2].map(|kind| format!("+4950{kind}{at:05}"));
        let numbers: &[&str] = match at {
            17 => &[BARRED_NUMBER, &own],
            _ if at.is_multiple_of(3) => &[&own, &further],
            _ => &[&own],
        };
        let shift_s = match at % 7 {
            2 => Some(2 * HOURS_S),
            5 => Some(HOURS_S - 45),
            _ => None,
        };
        Lead {
            zone: shift_s.map(|shift_s| shift_s.to_string()),
            consent_source: if at % 11 == 4 { String::new() } else { "letter".to_owned() },
            consent_ends: (at % 11 == 8).then_some(UtcMillis(now.0 + 40_000)),
            ..lead(numbers)
        }
    };
    (0..LEADS).map(one).collect()
}

pub(super) fn build(world: &mut World, features: &Features, campaigns: Campaigns) {
    world.dialling.is_reckless = campaigns.is_reckless;
    let allowed = format!(
        r#"{{"outside_numbers": ["{OUTSIDE_NUMBER}", "{BARRED_NUMBER}", "+4950"], "outside_calls_max": {OUTSIDE_CALLS_MAX}}}"#
    );
    world.configure(Kind::Tenant, "default", &allowed);
    world.checks.calling.calls_max = Some(OUTSIDE_CALLS_MAX);
    for agent in AGENTS.iter().take(features.agents) {
        world.ua(agent).plan.invited = Reaction::Answers(10, 50);
    }
    // The last agent answers by hand.
    for agent in AGENTS.iter().take(features.agents.min(AGENTS.len() - 1)) {
        world.configure(Kind::Agent, agent, r#"{"auto_answer": true}"#);
    }
    perform(world, Deed::PeopleAnswer { after: 200, talk: 500 }, 1);
    let now = world.log.machine.queue().utc().unwrap_or(node::utc(world.now));
    let open = vec![OpenHours {
        from: UtcMillis(now.0 - 1_000 * HOURS_S),
        to: UtcMillis(now.0 + 1_000 * HOURS_S),
    }];
    let calendar = CalendarSpec {
        name: name("calling"),
        source: "by hand".to_owned(),
        open,
        until: UtcMillis(now.0 + 86_400_000),
    };
    world
        .queue(QueueCommand::PutCalendar { tenant: TENANT, calendar })
        .expect("the machine takes it");
    world.put_flow(
        "reminder",
        r#"{"name": "thanks", "say": ["thank-you"]}, {"name": "end", "hang_up": true}"#,
    );
    for (campaign, mode) in CAMPAIGNS.into_iter().zip(campaigns.modes) {
        let mode = serde_json::to_string(&mode).expect("a mode is a word");
        let pauses = ["busy", "not_answered", "failed", "abandoned", "machine"]
            .map(|result| format!(r#""retry_{result}_ms": 2000"#))
            .join(", ");
        let settings = format!(
            r#""mode": {mode}, "flow": "reminder", "hours": "calling", "needs_consent": true, "tries_max": 2, "day_tries_max": 3, {pauses},
            "ring_ms": 6000, "ring_min_ms": 4000, "abandoned_percent_max": 10, "preview_ms": 8000, "machine_message": ["thank-you"],
            "opt_out_key": "5", "register_days_max": 3650, "calls_max": {}, "calls_per_second_max": 5"#,
            if mode.contains("agentless") { 1 } else { 6 }
        );
        world.start_campaign(campaign, &settings, leads(now));
    }
    world.command(switch(CAMPAIGNS[1], Switch::Paused).into()).expect("the machine takes it");
}

fn switch(campaign: &str, to: Switch) -> CampaignCommand {
    CampaignCommand::Switch { tenant: TENANT, campaign: name(campaign), to }
}

/// False when the log does not take it, which is recorded.
pub(super) fn pause_all(world: &mut World) -> bool {
    CAMPAIGNS.iter().all(|campaign| insist(world, &switch(campaign, Switch::Paused).into()))
}

/// `None` when it cannot be done.
pub(super) fn perform(world: &mut World, deed: Deed, node: u64) -> Option<()> {
    let side = world.side_of(node);
    let attempt = |which: u64| {
        side.attempts().iter().nth(which as usize % side.attempts().len().max(1)).cloned()
    };
    let command = match deed {
        Deed::PeopleAnswer { after, talk } => {
            world.ua(OUTSIDE).plan = PhonePlan {
                invited: Reaction::Answers(30, after),
                hang_up_after: Some(talk),
                ..PhonePlan::default()
            };
            return Some(());
        }
        Deed::PeopleRefuse(status) => {
            world.ua(OUTSIDE).plan.invited =
                if status == 0 { Reaction::Rings(200) } else { Reaction::Rejects(300, status) };
            return Some(());
        }
        Deed::Switches { campaign, runs } => {
            switch(CAMPAIGNS.get(campaign)?, if runs { Switch::Running } else { Switch::Paused })
        }
        Deed::Decides | Deed::Skips => {
            let row = side
                .attempts()
                .iter()
                .find(|row| matches!(row.stage, Stage::Preview(_) | Stage::Talking))?;
            let decision = match (deed, row.stage) {
                (Deed::Skips, _) => Decision::Skip,
                (_, Stage::Talking) => Decision::Machine,
                _ => Decision::Call,
            };
            let agent = side.queue().agents().get(&row.agent?)?.name.clone();
            CampaignCommand::Decide { tenant: TENANT, agent, contact: row.contact, decision }
        }
        Deed::OptsOut { which } => {
            let row = attempt(which)?;
            if matches!(row.stage, Stage::Greeting | Stage::Hearing) {
                return world.type_keys(OUTSIDE, "5", 0).then_some(());
            }
            CampaignCommand::OptOut {
                tenant: TENANT,
                contact: Some(row.contact),
                numbers: row.lead.numbers,
            }
        }
        Deed::Handles { campaign, lead, how } => {
            let command = command_for(world, CAMPAIGNS.get(campaign)?, lead, how)?;
            return world.ask(node, command, PATIENCE).map(drop);
        }
        Deed::Strikes { which, blow } => {
            let leg = world.log.machine.legs().get(&attempt(which)?.call?.leg)?;
            if leg.media().is_some() {
                return flows::strike(world, leg.id, blow);
            }
            // The log does not know the relay of a leg that rings.
            world.crash_node(leg.owner.node.0, false);
            return Some(());
        }
    };
    world.ask(node, command.into(), PATIENCE).map(drop)
}
