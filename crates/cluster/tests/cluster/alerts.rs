//! A rule fires once for each time that its level is passed, whoever leads.

use tandem_cluster::{
    alerts::{
        AlertCommand, AlertSpec, Amount, Level, Measure, Reading, Verdict,
        judge::{Case, Judge, Readings},
    },
    feed::What,
    limits::ALERTS_PER_RULE_MAX,
};
use tandem_routing::time::{ClusterTime, Millis};

use crate::common::{Sim, TENANT, name};

fn center(measure: Measure, [amber, red]: [Amount; 2], lasts: Millis) -> Sim {
    let (mut sim, amber, red) = (Sim::center(), Some(amber), Some(red));
    let spec = AlertSpec {
        tenant: TENANT,
        name: name("rule"),
        measure,
        queue: None,
        team: None,
        amber,
        red,
        lasts,
    };
    sim.propose(1, AlertCommand::PutRule(spec).into()).unwrap();
    sim
}

/// What a leader says a second later, when its subjects have these amounts.
fn judge(sim: &mut Sim, leader: &mut Judge, amounts: &[Amount]) -> Vec<Verdict> {
    sim.time += 1_000;
    let rule = sim.machine.alert_rules().iter().next().unwrap().clone();
    let mut readings = Readings::default();
    for (at, &amount) in amounts.iter().enumerate() {
        readings.add(
            TENANT,
            rule.spec.measure,
            Reading { subject: name(&format!("s{at}")), amount, queue: None, team: None },
        );
    }
    let firing = sim
        .machine
        .alerts()
        .iter()
        .map(|row| (row.reading.subject.clone(), (row.level, None)))
        .collect();
    leader.judge(ClusterTime(sim.time), &[Case { rule, firing }], readings, |_, _| true)
}

fn commit(sim: &mut Sim, verdicts: Vec<Verdict>) {
    sim.propose(1, AlertCommand::Judge(verdicts).into()).unwrap();
}

/// The level of each event; `None` for an end.
fn events(sim: &Sim) -> Vec<Option<Level>> {
    let of = |what| match what {
        What::AlertFired(alert) => Some(Some(alert.level)),
        What::AlertEnded { .. } => Some(None),
        _ => None,
    };
    sim.feed_rows()
        .into_iter()
        .flat_map(|row| row.records)
        .filter_map(|record| of(record.what))
        .collect()
}

// Goal: each wave makes one amber event, one red one and one end, although leaders change and verdicts are lost, late or repeated.
#[test]
fn a_rule_fires_once_whoever_leads() {
    const WAVES: usize = 30;
    let mut dice = tandem_seed::Dice::new(tandem_seed::seed());
    let (mut sim, mut leader, mut late) =
        (center(Measure::Waiting, [5, 10], Millis(2_000)), Judge::default(), Vec::new());
    for amount in [6, 11, 7, 12, 0].repeat(WAVES) {
        // The last four seconds of each step are calm, which is enough for the rule's wait.
        for second in 0..10 {
            let verdicts = judge(&mut sim, &mut leader, &[amount]);
            late.extend(verdicts.clone());
            match dice.range(0..3) {
                0 if second < 6 => leader = Judge::default(),
                1 if second < 6 => {}
                _ => commit(&mut sim, verdicts),
            }
            if dice.range(0..3) == 0 {
                commit(&mut sim, late.clone());
            }
        }
    }
    assert_eq!(events(&sim), [Some(Level::Amber), Some(Level::Red), None].repeat(WAVES));
    assert_eq!(sim.reloaded().digest(), sim.digest());
}

// Goal: a level must be passed for the whole wait, and being equal to it is not enough. A service level is bad when it is low.
#[test]
fn a_short_dip_fires_nothing() {
    let (mut sim, mut leader) =
        (center(Measure::ServiceLevel, [80, 60], Millis(2_000)), Judge::default());
    for amount in [80, 80, 80, 80, 50, 50, 90, 50, 50] {
        assert_eq!(judge(&mut sim, &mut leader, &[amount]), []);
    }
    let verdicts = judge(&mut sim, &mut leader, &[50]);
    commit(&mut sim, verdicts);
    sim.propose(1, AlertCommand::RemoveRule { tenant: TENANT, name: name("rule") }.into()).unwrap();
    assert_eq!(events(&sim), [Some(Level::Red), None]);
}

// Goal: a rule that everybody breaks fires for the worst ones only.
#[test]
fn the_worst_fire_first() {
    let (mut sim, mut leader) = (center(Measure::Talk, [1, 2], Millis(0)), Judge::default());
    let verdicts = judge(&mut sim, &mut leader, &Vec::from_iter(1..=1_000));
    commit(&mut sim, verdicts);
    assert_eq!(sim.machine.alerts().len(), ALERTS_PER_RULE_MAX);
    assert!(
        sim.machine
            .alerts()
            .iter()
            .all(|row| row.reading.amount as usize > 1_000 - ALERTS_PER_RULE_MAX)
    );
}
