//! Flows, and what waiting callers hear.

use super::{Center, TENANT, list, name};
use crate::{
    command::{Command, Rejection},
    flows::Announced,
    invariants,
    settings::{Edit, Kind, Value},
    time::Millis,
};

/// A flow of one step.
fn only_step(key: &str, value: &str) -> [(&'static str, Edit); 1] {
    let step = Value::table([("name", "only".into()), (key, value.into())]);
    [("step", Edit::Set(Value::List(vec![step])))]
}

// Goal: a flow names only what exists, and neither it nor what it names can go while it is named.
#[test]
fn flows_and_what_they_name_hold_each_other() {
    let mut center = Center::new();
    let unfit = Err(Rejection::SettingsMustFit { kind: Kind::Flow, name: name("main") });
    assert_eq!(center.create(Kind::Flow, "main", []), unfit);
    assert_eq!(center.create(Kind::Flow, "main", only_step("list", "members")), unfit);
    let refused = center.create(Kind::Flow, "main", only_step("queue", "night"));
    assert_eq!(refused, Err(Rejection::QueueMustExist(name("night"))));
    let leads = || [("queue", Edit::Set("sales".into())), ("flow", Edit::Set("main".into()))];
    let refused = center.create(Kind::Number, "100", leads());
    assert_eq!(refused, Err(Rejection::FlowMustExist(name("main"))));

    center.create(Kind::Queue, "night", []).unwrap();
    center.create(Kind::Flow, "main", only_step("queue", "night")).unwrap();
    center.create(Kind::Number, "100", leads()).unwrap();
    let (main, night) = ((Kind::Flow, name("main")), (Kind::Queue, name("night")));
    let remove_flow = Command::RemoveFlow { tenant: TENANT, flow: name("main") };
    let remove_queue = Command::RemoveQueue { tenant: TENANT, queue: name("night") };
    let named = |named, user| Err(Rejection::MustNotBeNamed { named, user });
    assert_eq!(center.run(&remove_flow), named(main.clone(), (Kind::Number, name("100"))));
    assert_eq!(center.run(&remove_queue), named(night, main));
    center.set(Kind::Number, "100", [("flow", Edit::Reset)]).unwrap();
    center.run(&remove_flow).unwrap();
    center.run(&remove_queue).unwrap();
    assert!(invariants::check(&center.0).is_empty());
}

// Goal: a queue's callers hear what was last set, and only the tune once all of it is reset.
#[test]
fn a_treatment_is_read_as_it_was_set() {
    let mut center = Center::new();
    center.create(Kind::Flow, "out", only_step("queue", "support")).unwrap();
    let all = [
        ("greeting", Edit::Add(list(["welcome", "please-hold"]))),
        ("music", Edit::Add(list(["jazz"]))),
        ("announce", Edit::Add(list(["wait", "place"]))),
        ("announce_every_ms", Edit::Set(Value::Whole(30_000))),
        ("messages", Edit::Add(list(["offer"]))),
        ("exit_keys", Edit::Add(Value::table([("#", "out".into())]))),
        ("rating", Edit::Set(Value::Flag(true))),
    ];
    center.set(Kind::Queue, "sales", all.clone()).unwrap();
    let treatment = |center: &Center| {
        center.0.treatment(center.0.queue_named(TENANT, &name("sales")).unwrap()).cloned()
    };
    let read = treatment(&center).unwrap();
    assert_eq!(read.prompts().collect::<Vec<_>>(), ["welcome", "please-hold", "jazz", "offer"]);
    assert_eq!(read.announced, [Announced::Wait, Announced::Place]);
    assert_eq!((read.every, read.rating, &read.exit_keys[&'#'][..]), (Millis(30_000), true, "out"));
    center.set(Kind::Queue, "sales", all.map(|(key, _)| (key, Edit::Reset))).unwrap();
    assert_eq!(treatment(&center), None);
    assert!(invariants::check(&center.0).is_empty());
}
