//! What the runner of a drill decides, for given answers of its node.

use tandem_cluster::{
    drills::{Check, DrillCommand, Kind, Minute, Phase, RunOrder, Runner, Sight, Step, Verdict},
    ids::NodeId,
};
use tandem_routing::time::{ClusterTime, Millis};

use crate::common::{Sim, name};

/// The orders of a step, each with its time. `see` changes what the runner sees, and `answer` what it is told.
fn run(
    see: impl Fn(&mut Sight<'_>),
    mut answer: impl FnMut(&RunOrder, &mut Runner),
) -> Vec<(u64, RunOrder)> {
    let (mut sim, steps) = (Sim::center(), vec![Step::usual(Kind::LeaderMove)]);
    sim.propose(1, DrillCommand::Begin { name: name("d"), steps, by: "ada".into() }.into())
        .unwrap();
    let (drill, turn) = sim.machine.running_drill().unwrap();
    let (step, node, began_ms) = (drill.step_id(), turn.runner.node.0, sim.time);
    let (mut runner, mut orders) = (Runner::new(drill).unwrap(), Vec::new());
    loop {
        let mut sight = Sight {
            replica: &sim.machine,
            now_ms: sim.time - began_ms,
            cluster_time: ClusterTime(sim.time),
            leader: Some(NodeId(1)),
            callers_lost: 0,
            longest_wait: Millis(0),
            steady: None,
        };
        see(&mut sight);
        let order = runner.next(&sight);
        orders.push((sight.now_ms, order.clone()));
        match order {
            RunOrder::Rest(time) => sim.time += time.0,
            RunOrder::Watch => sim.time += 100,
            RunOrder::Enter(phase) => {
                sim.propose(node, DrillCommand::Enter { step, phase }.into()).unwrap();
            }
            RunOrder::Check(Check::Evidence { .. }) => runner.found(vec!["It shows.".into()]),
            RunOrder::Check(_) => runner.found(Vec::new()),
            RunOrder::Judge(_) => runner.judged(Verdict::Passed),
            RunOrder::End(_) => return orders,
            _ => {}
        }
        answer(&order, &mut runner);
    }
}

fn time_of(orders: &[(u64, RunOrder)], wanted: &RunOrder) -> Option<u64> {
    orders.iter().find(|(_, order)| order == wanted).map(|(at_ms, _)| *at_ms)
}

#[track_caller]
fn assert_ends(orders: &[(u64, RunOrder)], verdict: Verdict) {
    assert_eq!(orders.last().unwrap().1, RunOrder::End(verdict), "{orders:?}");
}

// Goal: the fault waits for a leader, and its evidence is compared with that one. Without any, no fault begins.
#[test]
fn a_fault_waits_for_a_leader() {
    let orders =
        run(|sight| sight.leader = (sight.now_ms >= 7_000).then_some(NodeId(3)), |_, _| {});
    assert!(time_of(&orders, &RunOrder::Enter(Phase::Fault)) >= Some(7_000));
    let evidence = RunOrder::Check(Check::Evidence { led_before: NodeId(3) });
    assert!(time_of(&orders, &evidence).is_some());
    assert_ends(&orders, Verdict::Passed);

    let orders = run(|sight| sight.leader = None, |_, _| {});
    assert_eq!(time_of(&orders, &RunOrder::Enter(Phase::Fault)), None);
    assert_ends(&orders, Verdict::NotStarted);
}

// Goal: the fault is held as long as was asked, although the node's estimate of the cluster's time runs ahead.
#[test]
fn a_clock_that_runs_ahead_does_not_shorten_the_hold() {
    let orders = run(|sight| sight.cluster_time = sight.cluster_time + Millis(4_000), |_, _| {});
    let [began_ms, ended_ms] = [Phase::Fault, Phase::Return]
        .map(|phase| time_of(&orders, &RunOrder::Enter(phase)).unwrap());
    assert!(ended_ms - began_ms >= Step::usual(Kind::LeaderMove).hold.0, "{orders:?}");
}

// Goal: a real caller who is lost during the wait for a leader keeps the fault from beginning.
#[test]
fn a_drill_is_called_off_while_nobody_leads() {
    let see = |sight: &mut Sight<'_>| {
        sight.leader = (sight.now_ms >= 7_000).then_some(NodeId(3));
        sight.callers_lost = u64::from(sight.now_ms >= 5_000);
    };
    let orders = run(see, |_, _| {});
    assert_eq!(time_of(&orders, &RunOrder::Enter(Phase::Fault)), None);
    assert_ends(&orders, Verdict::NotStarted);
}

// Goal: a lost caller and a runner that cannot go on both end the fault at nodes that the log may not reach.
#[test]
fn a_broken_off_fault_is_ended_everywhere() {
    let lost = run(|sight| sight.callers_lost = u64::from(sight.now_ms >= 6_000), |_, _| {});
    let fail = |order: &RunOrder, runner: &mut Runner| {
        if *order == RunOrder::Enter(Phase::Hold) {
            runner.failed("no answer".into());
        }
    };
    for (orders, verdict) in [(lost, Verdict::Failed), (run(|_| {}, fail), Verdict::Inconclusive)] {
        assert!(time_of(&orders, &RunOrder::EndFault).is_some());
        assert_ends(&orders, verdict);
    }
}

// Goal: test calls may fail once, and nodes and merges are awaited up to their targets. The timeline has the merge.
#[test]
fn checks_have_their_patience() {
    for (check, mut failures, verdict) in [
        (Check::TestCalls, 1, Verdict::Passed),
        (Check::TestCalls, 2, Verdict::Failed),
        (Check::Traffic, 1, Verdict::Passed),
        (Check::Traffic, 2, Verdict::Failed),
        (Check::Risks, 1, Verdict::NotStarted),
        (Check::NotBack, 290, Verdict::Passed),
        (Check::NotBack, 310, Verdict::Failed),
        (Check::Unmerged, 390, Verdict::Passed),
        (Check::Unmerged, 410, Verdict::Failed),
    ] {
        let answer = |order: &RunOrder, runner: &mut Runner| {
            if *order == RunOrder::Check(check) && failures > 0 {
                failures -= 1;
                runner.found(vec!["It is wrong.".into()]);
            }
        };
        let orders = run(|sight| sight.steady = Some(Millis(10_000)), answer);
        assert_ends(&orders, verdict);
        let merged = RunOrder::Note(Minute::Moment("The site has merged".into()));
        assert_eq!(time_of(&orders, &merged).is_some(), verdict == Verdict::Passed, "{check:?}");
    }
}
