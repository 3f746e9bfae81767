//! Trunks, phones, agents' numbers, and the extras that transfers read.

use super::{Center, TENANT, list, name};
use crate::{
    command::{Command, Rejection},
    ids::{PhoneId, TenantId},
    invariants,
    limits::TRUNKS_MAX,
    settings::{Answering, Change, Edit, IfMissing, Kind, SettingsSpec, Value},
    time::Millis,
    trunk::{Host, NumberFormat},
};

fn set(key: &'static str, text: &str) -> (&'static str, Edit) {
    (key, Edit::Set(text.into()))
}

impl Center {
    /// Creates an agent or a phone in London.
    fn add(&mut self, kind: Kind, tenant: TenantId, who: &str) -> Result<(), Rejection> {
        let changes = vec![Change { key: "site".into(), edit: Edit::Set("lon".into()) }];
        let spec = SettingsSpec { kind, name: name(who), changes, if_missing: IfMissing::Create };
        self.run(&Command::ChangeSettings { tenant, spec: Box::new(spec) }).map(drop)
    }

    /// Among the invariants: the indexes are those that a start would build from the rows.
    fn is_sound(&self) -> bool {
        invariants::check(&self.0).is_empty()
    }
}

// Goal: the rules read a trunk as it was last set, with defaults; one that could not work is refused, and so is one too
// many.
#[test]
fn a_trunk_is_read_as_it_was_set() {
    let mut center = Center::new();
    let hosts = || ("hosts", Edit::Set(list(["sip.example.net"])));
    let register = || ("register", Edit::Set(Value::Flag(true)));
    let unfit = Err(Rejection::SettingsMustFit { kind: Kind::Trunk, name: name("a") });
    assert_eq!(center.create(Kind::Trunk, "a", []), unfit);
    assert_eq!(center.create(Kind::Trunk, "a", [hosts(), register()]), unfit);
    assert_eq!(
        center.create(Kind::Trunk, "a", [hosts(), ("sites", Edit::Set(list(["rome"])))]),
        Err(Rejection::SiteMustExist(name("rome")))
    );
    center.create(Kind::Trunk, "a", [hosts()]).unwrap();
    center
        .set(Kind::Trunk, "a", [register(), set("user", "u"), set("numbers_out", "e164")])
        .unwrap();
    let trunk = center.0.trunk_named(&name("a")).unwrap();
    assert_eq!(trunk.hosts, [Host::parse("sip.example.net").unwrap()]);
    assert_eq!((trunk.register_s, trunk.outbound), (Some(600), false));
    assert_eq!((trunk.numbers_in, trunk.numbers_out), (NumberFormat::National, NumberFormat::E164));
    for more in 1..TRUNKS_MAX {
        center.create(Kind::Trunk, &format!("t{more}"), [hosts()]).unwrap();
    }
    let full = Err(Rejection::limit("trunks", TRUNKS_MAX));
    assert_eq!(center.create(Kind::Trunk, "b", [hosts()]), full);
    center.set(Kind::Trunk, "a", [set("user", "v")]).unwrap();
    let remove = Command::RemoveTrunk { trunk: name("a") };
    center.run(&remove).unwrap();
    assert_eq!(center.run(&remove), Err(Rejection::TrunkMustExist(name("a"))));
    assert!(center.is_sound());
}

// Goal: no two phones or agents register as one user, whichever came first and whoever owns them; tenants may use the
// same names; a phone's id is never an agent's or an earlier phone's.
#[test]
fn a_phone_has_a_user_and_an_id_of_its_own() {
    let mut center = Center::new();
    center.create(Kind::Tenant, "acme", []).unwrap();
    let acme = center.0.tenant_named(&name("acme")).unwrap();
    let taken = |user| Err(Rejection::UserMustBeFree(name(user)));
    assert_eq!(center.add(Kind::Phone, TENANT, "amy"), taken("amy"));
    center.add(Kind::Phone, TENANT, "desk").unwrap();
    center.add(Kind::Phone, acme, "desk").unwrap();
    assert_eq!(center.add(Kind::Agent, TENANT, "desk"), taken("desk"));
    assert_eq!(center.add(Kind::Agent, TENANT, "acme+desk"), taken("acme+desk"));
    assert_eq!(center.add(Kind::Phone, TENANT, "acme+desk"), taken("acme+desk"));
    center.add(Kind::Agent, TENANT, "acme+bob").unwrap();
    assert_eq!(center.add(Kind::Phone, acme, "bob"), taken("acme+bob"));
    assert!(center.add(Kind::Phone, acme, &"x".repeat(64)).is_err());
    assert_eq!(center.0.phone_of_user(&name("acme+desk")).unwrap().tenant, acme);
    assert_eq!(
        center.run(&Command::RemoveTenant { name: name("acme") }),
        Err(Rejection::TenantMustOwnNothing(name("acme"), 1, "phones".into()))
    );

    let remove = Command::RemovePhone { tenant: TENANT, phone: name("desk") };
    let first = center.0.phone_removed_by(&remove).unwrap();
    center.run(&remove).unwrap();
    assert_eq!(center.run(&remove), Err(Rejection::PhoneMustExist(name("desk"))));
    center.add(Kind::Phone, TENANT, "desk").unwrap();
    let agents = center.0.agents().iter().map(|row| PhoneId::from(row.id));
    let mut ids: Vec<_> = center.0.phones().iter().map(|row| row.id).chain(agents).collect();
    ids.push(first);
    ids.sort();
    assert_eq!(ids, [1, 2, 3, 4, 5].map(PhoneId));
    assert!(center.is_sound());
}

// Goal: a number leads to one agent, and is free again once they have another or are gone. A refusal creates nobody.
#[test]
fn an_agents_number_is_theirs_alone() {
    let mut center = Center::new();
    let who = |center: &Center, digits| {
        center.0.agent_numbered(TENANT, digits).map(|row| row.name.clone())
    };
    center.set(Kind::Agent, "amy", [set("number", "007")]).unwrap();
    assert_eq!((who(&center, "007"), who(&center, "7")), (Some(name("amy")), None));
    let bob = || [set("site", "lon"), set("number", "007")];
    assert_eq!(
        center.create(Kind::Agent, "bob", bob()),
        Err(Rejection::AgentNumberMustBeFree { number: "007".into(), agent: name("amy") })
    );
    assert!(center.0.agent_named(TENANT, &name("bob")).is_none());
    assert!(center.cause([set("number", "12a")]).contains("number must be 1 to 15 digits"));
    center.set(Kind::Agent, "amy", [set("number", "008")]).unwrap();
    center.create(Kind::Agent, "bob", bob()).unwrap();
    center.run(&Command::RemoveAgent { tenant: TENANT, agent: name("amy") }).unwrap();
    assert_eq!((who(&center, "007"), who(&center, "008")), (Some(name("bob")), None));
    assert!(center.is_sound());
}

// Goal: the rules get the default of each extra until it is set. By default no outside number is allowed.
#[test]
fn rules_read_extras_with_their_defaults() {
    let mut center = Center::new();
    center.create(Kind::Number, "100", [set("queue", "sales")]).unwrap();
    let read = |Center(state): &Center| {
        let sales = state.queue_named(TENANT, &name("sales")).unwrap();
        (
            state.hold_max(sales),
            ["+49301234", "+44201234"].map(|number| {
                state
                    .judge_exit(
                        crate::settings::OutsideCallRequest {
                            cause: crate::settings::CallCause::Transfer,
                            tenant: sales.tenant,
                            queue: Some(sales.id),
                            agent: None,
                        },
                        &crate::name::CallerNumber::new(number),
                        crate::number_class::NumberRanges::first(),
                    )
                    .is_ok()
            }),
            state.answering(state.numbers().get(&name("100")).unwrap()),
            state.break_reason(TENANT, '1'),
        )
    };
    assert_eq!(read(&center), (Millis(120_000), [false; 2], Answering::AtOnce, None));
    let hold = ("hold_max_ms", Edit::Set(Value::Whole(5_000)));
    center
        .set(Kind::Queue, "sales", [hold, ("outside_numbers", Edit::Add(list(["+49"])))])
        .unwrap();
    center.set(Kind::Number, "100", [set("answer", "by-agent")]).unwrap();
    let reasons = Edit::Add(Value::table([("1", "lunch".into())]));
    center.set(Kind::Tenant, "default", [("break_reasons", reasons)]).unwrap();
    let lunch = Some(name("lunch"));
    assert_eq!(read(&center), (Millis(5_000), [true, false], Answering::ByAgent, lunch));
}
