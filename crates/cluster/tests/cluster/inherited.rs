//! A lift keeps what queues and trunks did before there was a setting for it.

use tandem_cluster::command::Command;
use tandem_routing::{
    command::Command as QueueCommand,
    settings::{Change, Edit, IfMissing, Kind, SettingsSpec, Value},
    versions::{FLOOR, MACHINE_VERSION},
};

use crate::common::{Sim, TENANT, name};

fn change(sim: &mut Sim, (kind, of): (Kind, &str), if_missing: IfMissing, key: &str, edit: Edit) {
    let changes = vec![Change { key: key.to_owned(), edit }];
    let spec = SettingsSpec { kind, name: name(of), changes, if_missing }.into();
    sim.queue(QueueCommand::ChangeSettings { tenant: TENANT, spec }).unwrap();
}

/// Creates a queue and a trunk of this name.
fn create(sim: &mut Sim, of: &str) {
    let hosts = Value::List(vec!["192.0.2.1".into()]);
    change(sim, (Kind::Trunk, of), IfMissing::Create, "hosts", Edit::Set(hosts));
    change(sim, (Kind::Queue, of), IfMissing::Create, "ring_ms", Edit::Set(Value::Whole(9_000)));
}

fn lifted(from: u16) -> Sim {
    let mut sim = Sim::of_version(FLOOR);
    create(&mut sim, "old");
    sim.lift_from(from);
    sim
}

/// Whether the queue offers voicemail, and whether the trunk gets private headers, by the stored rows.
fn are_on(sim: &Sim, of: &str) -> [bool; 2] {
    let machine = sim.reloaded();
    assert!(machine == sim.machine, "the written rows are the state");
    let (state, of) = (machine.queue(), name(of));
    assert_eq!(state.trunk_named(&of), sim.machine.queue().trunk_named(&of));
    [
        !state.keeps_messages(state.queue_named(TENANT, &of).unwrap()),
        state.trunk_named(&of).unwrap().pass_private,
    ]
}

// Goal: only the rows of release 0.2.0 and before get the settings, and only what exists.
#[test]
fn a_lift_keeps_what_a_center_did() {
    for (from, inherits) in [(2, true), (6, true), (16, false)] {
        let mut sim = lifted(from);
        assert_eq!(are_on(&sim, "old"), [inherits; 2], "from {from}");
        create(&mut sim, "new");
        assert_eq!(are_on(&sim, "new"), [false; 2]);
    }
}

// Goal: version 30 takes an inherited `pass_private` away, and leaves a written one, and the voicemail.
#[test]
fn only_a_written_pass_private_outlasts_version_30() {
    let mut sim = lifted(6);
    create(&mut sim, "new");
    let written = Edit::Set(Value::Flag(true));
    change(&mut sim, (Kind::Trunk, "new"), IfMissing::Refuse, "pass_private", written);
    assert_eq!(sim.machine.trunks_inheriting_privacy(), [name("old")]);
    sim.propose(1, Command::RaiseMachineVersion { to: MACHINE_VERSION }).unwrap();
    assert_eq!([are_on(&sim, "old"), are_on(&sim, "new")], [[true, false], [false, true]]);
}

// Goal: `put` leaves an inherited setting alone, and `set --reset` turns it off for good. `trunk put` still resets one
// that an operator has turned on.
#[test]
fn an_inherited_setting_stays_until_it_is_named() {
    let (mut sim, trunk) = (lifted(6), (Kind::Trunk, "old"));
    create(&mut sim, "old");
    change(&mut sim, trunk, IfMissing::Create, "pass_private", Edit::Reset);
    assert_eq!(are_on(&sim, "old"), [true; 2]);

    change(&mut sim, trunk, IfMissing::Refuse, "pass_private", Edit::Reset);
    change(&mut sim, (Kind::Queue, "old"), IfMissing::Refuse, "offer_messages", Edit::Reset);

    assert_eq!(are_on(&sim, "old"), [false; 2]);

    change(&mut sim, trunk, IfMissing::Refuse, "pass_private", Edit::Set(Value::Flag(true)));
    assert_eq!(are_on(&sim, "old"), [false, true]);
    change(&mut sim, trunk, IfMissing::Create, "pass_private", Edit::Reset);
    assert_eq!(are_on(&sim, "old"), [false; 2]);
}
