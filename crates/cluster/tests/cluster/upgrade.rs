//! The plan of the upgrade from release 0.4.0, and the raise that keeps chosen changes out.

use tandem_cluster::{
    command::Command,
    upgrade::{Change, Kept, Planned},
};
use tandem_routing::{
    command::Command as QueueCommand,
    settings::{self, Edit, IfMissing, Kind, SettingsSpec, Value},
    versions::SAFE_DEFAULTS_SINCE,
};

use crate::common::{Sim, TENANT, name};

fn set(sim: &mut Sim, queue: &str, key: &str, edit: Edit) {
    set_of(sim, (Kind::Queue, queue), key, edit);
}

fn set_of(sim: &mut Sim, (kind, of): (Kind, &str), key: &str, edit: Edit) {
    let changes = vec![settings::Change { key: key.to_owned(), edit }];
    let spec = SettingsSpec { kind, name: name(of), changes, if_missing: IfMissing::Create };
    sim.queue(QueueCommand::ChangeSettings { tenant: TENANT, spec: spec.into() }).unwrap();
}

/// `silent` and `telling` record, and only `telling` has a notice. `medical` does not record.
fn released_center() -> Sim {
    let mut sim = Sim::of_version(SAFE_DEFAULTS_SINCE - 1);
    set(&mut sim, "silent", "record", Edit::Set("always".into()));
    set(&mut sim, "telling", "record", Edit::Set("always".into()));
    set(&mut sim, "telling", "record_notice", Edit::Set(Value::List(vec!["welcome".into()])));
    set(&mut sim, "medical", "ring_ms", Edit::Set(Value::Whole(9_000)));
    sim
}

fn affected(sim: &Sim, change: Change) -> Vec<String> {
    let plan = sim.machine.upgrade_plan().into_iter().filter(|planned| planned.change == change);
    plan.flat_map(|planned| planned.affected).map(|thing| thing.named(&sim.machine)).collect()
}

/// The changes that hold the upgrade.
fn stopping(sim: &Sim) -> Vec<Change> {
    let plan = sim.machine.upgrade_plan().into_iter();
    plan.filter(Planned::stops_work).map(|planned| planned.change).collect()
}

/// Whether `silent` plays a notice, `medical` pauses a recording, holds are private, and agents are told.
fn are_new(sim: &Sim) -> [bool; 4] {
    assert!(sim.reloaded() == sim.machine, "the written rows are the state");
    let state = sim.machine.queue();
    let queue = |of| state.queue_named(TENANT, &name(of)).unwrap();
    [
        !state.recording_rules(queue("silent")).unwrap().notice.is_empty(),
        state.forbids_recording(queue("medical")),
        state.keeps_hold_private(queue("silent")),
        state.tells_agents(TENANT),
    ]
}

// Goal: the plan names the rows that get a new default, leaves out those that store a value, and is empty afterwards.
#[test]
fn the_plan_names_what_will_change() {
    let mut sim = released_center();
    assert_eq!(affected(&sim, Change::RecordingNotice), ["queue silent"]);
    assert!(affected(&sim, Change::NeverRecorded).contains(&"queue medical".to_owned()));
    assert!(!affected(&sim, Change::NeverRecorded).contains(&"queue silent".to_owned()));
    assert_eq!(affected(&sim, Change::TellAgents), ["tenant default"]);
    assert!(stopping(&sim).is_empty());

    set(&mut sim, "silent", "callback.key", Edit::Set("1".into()));
    assert_eq!(affected(&sim, Change::CallbacksWithoutCountry), ["queue silent"]);

    assert_eq!(are_new(&sim), [false; 4]);
    sim.propose(1, Command::RaiseMachineVersion { to: SAFE_DEFAULTS_SINCE }).unwrap();
    assert_eq!(are_new(&sim), [true; 4]);
    assert!(sim.machine.upgrade_plan().is_empty());
}

// Goal: a queue without a callback key holds the upgrade once a program has asked for a callback in it, and not before.
#[test]
fn the_plan_knows_callbacks_by_the_api() {
    let mut sim = released_center();
    crate::callbacks::outbound_trunk(&mut sim, 1);
    let legs = [1, 2, 3, 1].map(|node| sim.call(node));
    assert!(affected(&sim, Change::CallbacksWithoutCountry).is_empty());
    assert_eq!(affected(&sim, Change::ForeignCallbacks).len(), 1);
    let contact = sim.leg(legs[3]).contact;
    sim.queue(QueueCommand::CallBack { contact, to: None }).unwrap();
    assert_eq!(affected(&sim, Change::CallbacksWithoutCountry), ["queue sales"]);
}

// Goal: foreign callbacks, card numbers and leads' zones hold the upgrade where a queue, a flow or a campaign can lose calls by
// them. A center that only can call out does not wait.
#[test]
fn what_can_stop_calls_holds_the_upgrade() {
    let mut sim = released_center();
    crate::callbacks::outbound_trunk(&mut sim, 1);
    let countries = Edit::Set(Value::List(vec!["+44".into()]));
    set_of(&mut sim, (Kind::Tenant, "default"), "countries", countries);
    assert_eq!(affected(&sim, Change::ForeignCallbacks).len(), 1);
    assert!(stopping(&sim).is_empty());

    set(&mut sim, "silent", "callback.key", Edit::Set("1".into()));
    assert_eq!(stopping(&sim), [Change::ForeignCallbacks]);

    let steps = vec![
        Value::table([
            ("name", "account".into()),
            ("collect", Value::List(vec!["enter-number".into()])),
            ("digits_max", Value::Whole(16)),
        ]),
        Value::table([("name", "line".into()), ("queue", "sales".into())]),
    ];
    set_of(&mut sim, (Kind::Flow, "main"), "step", Edit::Set(Value::List(steps)));
    assert_eq!(stopping(&sim), [Change::ForeignCallbacks, Change::CardNumbers]);

    assert!(Planned { change: Change::LeadZones, affected: Vec::new() }.stops_work());
}

// Goal: each kept change stays out, alone, also after other changes of its rows. A reset lets it in.
#[test]
fn kept_changes_outlast_the_raise() {
    let changes =
        [Change::RecordingNotice, Change::NeverRecorded, Change::PrivateHold, Change::TellAgents];
    for kept in changes {
        let mut sim = released_center();
        let raise = Command::RaiseKeeping { to: SAFE_DEFAULTS_SINCE, kept: Kept::NONE.with(kept) };
        sim.propose(1, raise).unwrap();
        set(&mut sim, "silent", "ring_ms", Edit::Set(Value::Whole(8_000)));
        assert_eq!(are_new(&sim), changes.map(|change| change != kept), "{kept:?}");
        if kept == Change::RecordingNotice {
            let inherited = sim.machine.queue().inherited(Kind::Queue, TENANT, &name("silent"));
            assert_eq!(inherited.keys().collect::<Vec<_>>(), ["record_notice"]);
            set(&mut sim, "silent", "record_notice", Edit::Reset);
            assert_eq!(are_new(&sim), [true; 4]);
        }
    }
}
