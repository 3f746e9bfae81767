//! What call flows name, what names them, and the priorities that they bring to queues.

use super::{Center, TENANT, name};
use crate::{
    command::{Command, Enqueue, Rejection, Reply},
    invariants,
    name::CallerNumber,
    settings::{Edit, Kind, Value},
    time::Millis,
};

fn to_queue(queue: &str) -> Value {
    Value::table([("name", "wait".into()), ("queue", queue.into())])
}

fn steps<const N: usize>(steps: [Value; N]) -> [(&'static str, Edit); 1] {
    [("step", Edit::Set(Value::List(steps.into())))]
}

fn text(key: &'static str, text: &str) -> (&'static str, Edit) {
    (key, Edit::Set(text.into()))
}

// Goal: nothing names a flow or a queue that is not there, before or after a removal.
#[test]
fn what_is_named_stays() {
    let mut center = Center::new();
    let number = || [text("queue", "sales"), text("flow", "main")];
    assert_eq!(
        center.create(Kind::Number, "100", number()),
        Err(Rejection::FlowMustExist(name("main")))
    );
    let missing = center.create(Kind::Flow, "main", steps([to_queue("gone")]));
    assert_eq!(missing, Err(Rejection::QueueMustExist(name("gone"))));
    center.create(Kind::Flow, "main", steps([to_queue("support")])).unwrap();
    center.create(Kind::Number, "100", number()).unwrap();

    let (tenant, flow) = (TENANT, (Kind::Flow, name("main")));
    let remove_queue = Command::RemoveQueue { tenant, queue: name("support") };
    let remove_flow = Command::RemoveFlow { tenant, flow: name("main") };
    let named = |named, user| Err(Rejection::MustNotBeNamed { named, user });
    assert_eq!(center.run(&remove_queue), named((Kind::Queue, name("support")), flow.clone()));
    assert_eq!(center.run(&remove_flow), named(flow, (Kind::Number, name("100"))));
    for command in
        [Command::RemoveNumber { tenant, number: name("100") }, remove_flow, remove_queue]
    {
        center.run(&command).unwrap();
        assert!(invariants::check(&center.0).is_empty());
    }
}

// Goal: a priority that a flow gives, or that its number has, silences places in the queues that the flow leads to, and
// in no other.
#[test]
fn priorities_through_flows_silence_places() {
    let set = Value::table([("priority", Value::Whole(2))]);
    let set = Value::table([("name", "vip".into()), ("set", set)]);
    let plain = Value::table([("name", "hello".into()), ("say", super::list(["welcome"]))]);
    for (first, priority, to, place) in [
        (plain.clone(), 0, "sales", Some(1)),
        (plain, 3, "sales", None),
        (set.clone(), 0, "sales", None),
        (set, 3, "support", Some(1)),
    ] {
        let mut center = Center::new();
        center.create(Kind::Flow, "main", steps([first, to_queue(to)])).unwrap();
        let priority = ("priority", Edit::Set(Value::Whole(priority)));
        center
            .create(Kind::Number, "100", [text("queue", "support"), text("flow", "main"), priority])
            .unwrap();
        center.create(Kind::Number, "200", [text("queue", "sales")]).unwrap();
        let caller = CallerNumber::new("+4930123");
        let call = Enqueue { called: name("200"), caller, ingress: name("lon"), waited: Millis(0) };
        let Ok(Reply::Enqueued { contact, .. }) = center.run(&Command::Enqueue(call)) else {
            panic!()
        };
        let contact = center.0.contacts().get(&contact).unwrap();
        assert_eq!(center.0.outlook(contact, None).place, place, "to {to}");
    }
}
