//! Figures and records keep the team that an agent had at the time.

use std::collections::BTreeMap;

use tandem_cluster::{
    command::{Command, LegEnd, Outcome},
    figures::block::{self, BreakSums, Grain, Place, Subject},
    history::EndedContact,
};
use tandem_routing::{
    command::{Command as QueueCommand, Readiness},
    entity::AgentInterval,
    settings::{Change, Edit, IfMissing, Kind, SettingsSpec},
    time::UtcMillis,
};

use crate::common::{GROUP, Sim, TENANT, keep, name};

const START_MS: u64 = 1_800_000_000_000;

fn set(kind: Kind, thing: &str, key: &str, value: &str) -> Command {
    let changes = vec![Change { key: key.into(), edit: Edit::Set(value.into()) }];
    let if_missing = if kind == Kind::Team { IfMissing::Create } else { IfMissing::Refuse };
    let spec = Box::new(SettingsSpec { kind, name: name(thing), changes, if_missing });
    Command::Queue(QueueCommand::ChangeSettings { tenant: TENANT, spec })
}

/// A cluster in which only amy is at work, and its history.
struct Center {
    sim: Sim,
    history: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl Center {
    fn new() -> Self {
        let mut center = Self { sim: Sim::center(), history: BTreeMap::new() };
        center.sim.queue(QueueCommand::SetWall { utc: UtcMillis(START_MS) }).unwrap();
        for agent in ["bob", "cy"] {
            center.sim.queue(QueueCommand::LogOut { tenant: TENANT, agent: name(agent) }).unwrap();
        }
        for team in ["north", "south"] {
            center.propose(set(Kind::Team, team, "display_name", team)).unwrap();
        }
        center.propose(set(Kind::Agent, "amy", "team", "north")).unwrap();
        center
    }

    fn propose(&mut self, command: Command) -> Outcome {
        let outcome = self.sim.propose(1, command);
        keep(&mut self.history, &self.sim.last.history);
        outcome
    }

    /// A time of amy's in each team in which she has any, by the stored figures.
    fn agent_times_ms(&self, time_ms: fn(&AgentInterval) -> u64) -> BTreeMap<String, u64> {
        let [from, to] = [0, u64::MAX]
            .map(|at| Place::first(Subject::Agent, Grain::Quarter, UtcMillis(at)).key(GROUP));
        let mut found = BTreeMap::new();
        for (_, block) in self.history.range(from..to) {
            let add = |_, member: &str, sums: &AgentInterval| {
                *found.entry(member.to_owned()).or_default() += time_ms(sums);
            };
            block::read(block, |_, member| member.starts_with("amy"), add).unwrap();
        }
        found.retain(|_, time_ms| *time_ms > 0);
        found
    }

    /// The time of amy's breaks, by their reason and her team.
    fn breaks_ms(&self) -> BTreeMap<String, u64> {
        let [from, to] = [0, u64::MAX]
            .map(|at| Place::first(Subject::Break, Grain::Quarter, UtcMillis(at)).key(GROUP));
        let mut found = BTreeMap::new();
        for (_, block) in self.history.range(from..to) {
            let add = |_, name: &str, sums: &BreakSums| {
                *found.entry(name.to_owned()).or_default() += sums.time.0
            };
            block::read(block, |_, name| name.contains("/amy"), add).unwrap();
        }
        found
    }
}

// Goal: every millisecond counts once, for the team and the break that the agent had then, whenever they move. What is stored never changes.
#[test]
fn time_stays_with_the_team_of_its_moment() {
    let mut dice = tandem_seed::Dice::new(tandem_seed::seed());
    let (mut center, mut team, mut wanted) = (Center::new(), "north", BTreeMap::new());
    let (mut reason, mut wanted_breaks) = (None, BTreeMap::new());
    for _ in 0..200 {
        let passed_ms = dice.range(1..400_000);
        center.sim.time += passed_ms;
        *wanted.entry(format!("amy/{team}")).or_default() += passed_ms;
        if let Some(reason) = reason {
            *wanted_breaks.entry(format!("{reason}/amy/{team}")).or_default() += passed_ms;
        }
        let command = match dice.range(0..5) {
            drawn @ (0 | 1 | 4) => {
                let to;
                (reason, to) = match drawn {
                    0 => (None, Readiness::Ready),
                    1 => (Some(""), Readiness::NotReady(None)),
                    _ => (Some("lunch"), Readiness::NotReady(Some(name("lunch")))),
                };
                Command::Queue(QueueCommand::SetReadiness {
                    tenant: TENANT,
                    agent: name("amy"),
                    to,
                })
            }
            drawn => {
                team = if drawn == 2 { "north" } else { "south" };
                set(Kind::Agent, "amy", "team", team)
            }
        };
        let before = center.history.clone();
        center.propose(command).unwrap();
        assert!(before.iter().all(|(key, value)| center.history.get(key) == Some(value)));
    }
    assert_eq!(center.sim.reloaded().digest(), center.sim.digest());
    center
        .propose(Command::Queue(QueueCommand::LogOut { tenant: TENANT, agent: name("amy") }))
        .unwrap();
    for _ in 0..3 {
        center.sim.time += Grain::Quarter.ms();
        center.propose(Command::ExpireDue).unwrap();
    }
    assert_eq!(center.agent_times_ms(|sums| sums.available.0 + sums.not_ready.0), wanted);
    assert_eq!(center.breaks_ms(), wanted_breaks);
}

// Goal: the same while the clock is corrected back and forth, so that the quarter returns to beginnings that it had before.
#[test]
fn time_stays_with_its_team_when_the_clock_returns() {
    let mut dice = tandem_seed::Dice::new(tandem_seed::seed());
    for _ in 0..20 {
        let mut center = Center::new();
        let began = center.sim.time;
        let set_readiness = |to| {
            Command::Queue(QueueCommand::SetReadiness { tenant: TENANT, agent: name("amy"), to })
        };
        // All breaks lie well within the second quarter, so that no correction cuts a part off.
        center.sim.time += Grain::Quarter.ms() + 10_000;
        center.propose(Command::ExpireDue).unwrap();
        let (mut team, mut reason) = ("north", None);
        let (mut wanted, mut wanted_breaks) = (BTreeMap::new(), BTreeMap::new());
        for _ in 0..60 {
            let passed_ms = dice.range(1..10_000);
            center.sim.time += passed_ms;
            if let Some(reason) = reason {
                *wanted.entry(format!("amy/{team}")).or_default() += passed_ms;
                *wanted_breaks.entry(format!("{reason}/amy/{team}")).or_default() += passed_ms;
            }
            let command = match dice.range(0..8) {
                0 => {
                    reason = None;
                    set_readiness(Readiness::Ready)
                }
                drawn @ (1 | 2) => {
                    let code = if drawn == 1 { "lunch" } else { "training" };
                    reason = Some(code);
                    set_readiness(Readiness::NotReady(Some(name(code))))
                }
                drawn @ (3 | 4) => {
                    team = if drawn == 3 { "north" } else { "south" };
                    set(Kind::Agent, "amy", "team", team)
                }
                _ => {
                    let utc_ms = START_MS + center.sim.time - began + dice.range(0..3) * 1_000;
                    Command::Queue(QueueCommand::AnchorWall { utc: UtcMillis(utc_ms) })
                }
            };
            center.propose(command).unwrap();
        }
        assert_eq!(center.sim.reloaded().digest(), center.sim.digest());
        center.propose(set_readiness(Readiness::Ready)).unwrap();
        center.sim.time += Grain::Quarter.ms();
        center.propose(Command::ExpireDue).unwrap();
        assert_eq!(center.agent_times_ms(|sums| sums.not_ready.0), wanted);
        assert_eq!(center.breaks_ms(), wanted_breaks);
    }
}

// Goal: a break that began before the quarter counts whole, although the clock is corrected back and forth around its end.
#[test]
fn a_corrected_clock_takes_no_second_off_a_break() {
    let mut center = Center::new();
    let began = center.sim.time;
    let set_readiness =
        |to| Command::Queue(QueueCommand::SetReadiness { tenant: TENANT, agent: name("amy"), to });
    let correct_clock = |center: &mut Center, behind_ms: u64| {
        center.sim.time += 10_000;
        let utc = UtcMillis(START_MS + center.sim.time - began - behind_ms);
        center.propose(Command::Queue(QueueCommand::AnchorWall { utc })).unwrap();
    };
    // Bob's time makes sure that the agents' block is written each time.
    let as_state = Readiness::Ready;
    center.sim.queue(QueueCommand::LogIn { tenant: TENANT, agent: name("bob"), as_state }).unwrap();
    center.propose(set_readiness(Readiness::NotReady(Some(name("lunch"))))).unwrap();
    center.sim.time += Grain::Quarter.ms();
    center.propose(Command::ExpireDue).unwrap();
    correct_clock(&mut center, 1_000);
    center.propose(set_readiness(Readiness::Ready)).unwrap();
    correct_clock(&mut center, 0);
    center.sim.time += Grain::Quarter.ms();
    center.propose(Command::ExpireDue).unwrap();
    let not_ready_ms = center.agent_times_ms(|sums| sums.not_ready.0)["amy/north"];
    let lasted_ms = Grain::Quarter.ms() + 10_000;
    assert_eq!((center.breaks_ms()["lunch/amy/north"], not_ready_ms), (lasted_ms, lasted_ms));
}

// Goal: a break stays with the teams of its moments, although a correction carries the clock over the quarter's end just
// after a move.
#[test]
fn a_correction_ends_the_quarter() {
    let mut center = Center::new();
    let to = Readiness::NotReady(Some(name("lunch")));
    let take_break = QueueCommand::SetReadiness { tenant: TENANT, agent: name("amy"), to };
    center.propose(Command::Queue(take_break)).unwrap();
    center.sim.time += Grain::Quarter.ms() - 1_400;
    center.propose(set(Kind::Agent, "amy", "team", "south")).unwrap();
    let utc = UtcMillis(START_MS + Grain::Quarter.ms() + 1_600);
    center.propose(Command::Queue(QueueCommand::AnchorWall { utc })).unwrap();
    center.sim.time += 10_000;
    let log_out = QueueCommand::LogOut { tenant: TENANT, agent: name("amy") };
    center.propose(Command::Queue(log_out)).unwrap();
    center.sim.time += Grain::Quarter.ms();
    center.propose(Command::ExpireDue).unwrap();
    let wanted = [Grain::Quarter.ms() - 1_400, 10_000];
    let (times, breaks) = (center.agent_times_ms(|sums| sums.not_ready.0), center.breaks_ms());
    assert_eq!([times["amy/north"], times["amy/south"]], wanted);
    assert_eq!([breaks["lunch/amy/north"], breaks["lunch/amy/south"]], wanted);
}

// Goal: a record names the team that its agent had when the talk ended, and a later move leaves it alone.
#[test]
fn a_record_keeps_its_team() {
    let mut center = Center::new();
    let leg = center.sim.call(1);
    center.sim.answer("amy").unwrap();
    center.propose(Command::LegEnded(center.sim.fact(leg, LegEnd::PeerHungUp))).unwrap();
    center.propose(set(Kind::Agent, "amy", "team", "south")).unwrap();
    let records = center.history.values().filter_map(|row| EndedContact::read(row)?.record);
    assert_eq!(
        records.map(|record| record.teams.of_talks).collect::<Vec<_>>(),
        [[Some(name("north"))]]
    );
}

// Goal: no agent or team is left with a team that is gone, and no team lies below itself.
#[test]
fn teams_stay_a_tree() {
    let mut center = Center::new();
    let remove =
        |team| Command::Queue(QueueCommand::RemoveTeam { tenant: TENANT, team: name(team) });
    center.propose(set(Kind::Team, "north", "parent", "south")).unwrap();
    for refused in [
        set(Kind::Team, "south", "parent", "north"),
        set(Kind::Team, "south", "parent", "south"),
        set(Kind::Agent, "amy", "team", "west"),
        remove("north"),
        remove("south"),
    ] {
        assert!(center.propose(refused.clone()).is_err(), "{refused:?}");
    }
    center.propose(set(Kind::Agent, "amy", "team", "south")).unwrap();
    center.propose(remove("north")).unwrap();
}
