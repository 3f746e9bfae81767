//! Definitions agree with the typed fields, and changes change what they name.

use super::{
    AgentEntry, CalendarEntry, Change, Edit, Entry, IfMissing, Kind, NumberEntry, PhoneEntry,
    QueueEntry, Setting, SettingsSpec, Shape, SiteEntry, TenantEntry, TrunkEntry, Value, Values,
    agent,
};
use crate::{
    NoOutcome,
    command::{Command, Rejection, Reply},
    ids::{GroupId, TenantId},
    name::Name,
    state::State,
    versions::{FLOOR, MACHINE_VERSION},
};

mod changed_defaults;
mod flow_users;
mod flows;
mod telephony;

const TENANT: TenantId = TenantId::DEFAULT;

fn name(text: &str) -> Name {
    text.parse().unwrap()
}

fn list<const N: usize>(items: [&str; N]) -> Value {
    Value::List(items.map(Value::from).into())
}

fn level(skill: &str, level: u64) -> Value {
    Value::table([(skill, Value::Whole(level))])
}

struct Center(State);

impl Center {
    /// A site, the queues sales and support, and amy, who serves both.
    fn new() -> Self {
        let mut center = Self(State::default());
        center.run(&Command::PutSite { name: name("lon"), region: name("eu") }).unwrap();
        center.create(Kind::Queue, "sales", []).unwrap();
        center.create(Kind::Queue, "support", []).unwrap();
        let amy = [
            ("site", Edit::Set("lon".into())),
            ("queues", Edit::Set(list(["sales", "support"]))),
            ("skills", Edit::Set(level("english", 5))),
            ("reserve", Edit::Set(level("sales", 2))),
            ("display_name", Edit::Set("Amy Ö".into())),
        ];
        center.create(Kind::Agent, "amy", amy).unwrap();
        center
    }

    fn run(&mut self, command: &Command) -> Result<Reply, Rejection> {
        self.0.begin_entry(self.0.now());
        self.0.begin_command();
        let checked = self.0.check_letter_case(command);
        let reply = checked.and_then(|()| self.0.apply(GroupId(0), command, &mut Vec::new()));
        self.0.commit();
        reply
    }

    fn change<const N: usize>(
        &mut self,
        (kind, who, if_missing): (Kind, &str, IfMissing),
        changes: [(&str, Edit); N],
    ) -> Result<Reply, Rejection> {
        let changes = changes.map(|(key, edit)| Change { key: key.to_owned(), edit }).into();
        let spec = Box::new(SettingsSpec { kind, name: name(who), changes, if_missing });
        self.run(&Command::ChangeSettings { tenant: TENANT, spec })
    }

    fn create<const N: usize>(
        &mut self,
        kind: Kind,
        who: &str,
        changes: [(&str, Edit); N],
    ) -> Result<Reply, Rejection> {
        self.change((kind, who, IfMissing::Create), changes)
    }

    fn set<const N: usize>(
        &mut self,
        kind: Kind,
        who: &str,
        changes: [(&str, Edit); N],
    ) -> Result<Reply, Rejection> {
        self.change((kind, who, IfMissing::Refuse), changes)
    }

    /// Why a change of amy is refused. The stored rejection must hold no text that a later release could reword.
    fn cause<const N: usize>(&mut self, changes: [(&str, Edit); N]) -> String {
        let refused = self.set(Kind::Agent, "amy", changes.clone()).unwrap_err();
        let changes = changes.map(|(key, edit)| Change { key: key.to_owned(), edit }).into();
        let spec = SettingsSpec {
            kind: Kind::Agent,
            name: name("amy"),
            changes,
            if_missing: IfMissing::Refuse,
        };
        let Err(NoOutcome::Unfit(cause)) = self.0.settings_outcome(TENANT, &spec) else {
            return refused.to_string();
        };
        assert_eq!(refused, Rejection::SettingsMustFit { kind: spec.kind, name: spec.name });
        cause
    }

    fn of(&self, kind: Kind, who: &str) -> Values {
        self.0.settings_of(kind, TENANT, &name(who)).unwrap()
    }
}

// Goal: what a thing has before anything is said is what the definitions call its default; each definition has help, a
// default within its range, and a machine version that exists.
#[test]
fn definitions_are_sound() {
    fn walk(settings: &[Setting], blank: Option<&Values>) {
        for setting in settings {
            assert!(setting.help.ends_with('.'), "{}", setting.key);
            assert!(setting.since <= MACHINE_VERSION, "{}: raise MACHINE_VERSION", setting.key);
            assert_eq!(
                matches!(setting.shape, Shape::Millis(..) | Shape::List(Shape::Millis(..), ..)),
                setting.key.ends_with("_ms")
            );
            let has = blank.and_then(|blank| blank.get(setting.key));
            if let Some(default) = setting.default_value() {
                assert_eq!(setting.shape.check(&default), Ok(()));
                assert!(has.is_none_or(|has| *has == default), "{}: {has:?}", setting.key);
            }
            if let Shape::Record(fields) | Shape::List(&Shape::Record(fields), ..) = setting.shape {
                walk(fields, has.and_then(Value::as_table));
            }
        }
    }
    let blanks = [
        TenantEntry::blank().values(),
        SiteEntry::blank().values(),
        CalendarEntry::blank().values(),
        QueueEntry::blank().values(),
        NumberEntry::blank().values(),
        AgentEntry::blank().values(),
        TrunkEntry::blank().values(),
        PhoneEntry::blank().values(),
        super::FlowEntry::blank().values(),
    ];
    assert_eq!(blanks[3].get("ring_ms"), Some(&Value::Whole(15_000)));
    for (kind, blank) in Kind::ALL.into_iter().zip(&blanks) {
        walk(kind.settings(), Some(blank));
    }
}

// Goal: a change leaves alone what it does not name; who leaves a queue loses their reserve level in it.
#[test]
fn only_what_is_named_changes() {
    let mut center = Center::new();
    let mut expected = center.of(Kind::Agent, "amy");
    let changes =
        [("skills", Edit::Add(level("french", 3))), ("queues", Edit::Remove(list(["sales"])))];
    assert_eq!(
        center.set(Kind::Agent, "amy", changes),
        Ok(Reply::Put { new_skills: vec![name("french")] })
    );
    expected.insert(
        "skills".into(),
        Value::table([("english", Value::Whole(5)), ("french", Value::Whole(3))]),
    );
    expected.insert("queues".into(), list(["support"]));
    expected.remove("reserve");
    assert_eq!(center.of(Kind::Agent, "amy"), expected);

    let times = |times: &[u64]| Value::List(times.iter().copied().map(Value::Whole).collect());
    let tries = ("callback.tries", Edit::Set(Value::Whole(7)));
    center
        .set(Kind::Queue, "sales", [tries, ("reserve_after_ms", Edit::Add(times(&[9])))])
        .unwrap();
    center.set(Kind::Queue, "sales", [("reserve_after_ms", Edit::Add(times(&[4, 9])))]).unwrap();
    let sales = center.of(Kind::Queue, "sales");
    assert_eq!(sales["reserve_after_ms"], times(&[4, 9]));
    assert_eq!(sales["callback"].get("tries"), Some(&Value::Whole(7)));
    center
        .set(
            Kind::Queue,
            "sales",
            [("callback.tries", Edit::Reset), ("reserve_after_ms", Edit::Reset)],
        )
        .unwrap();
    assert_eq!(
        center.of(Kind::Queue, "sales")["callback"],
        center.of(Kind::Queue, "support")["callback"]
    );

    let rule = |when, to| Value::table([(when, Value::Flag(true)), to]);
    let (away, support) = (("away", Value::Flag(true)), ("to", Value::from("support")));
    let rules = [rule("closed", away.clone()), rule("unstaffed", away), rule("closed", support)];
    for rule in &rules {
        center
            .set(Kind::Queue, "sales", [("overflow", Edit::Add(Value::List(vec![rule.clone()])))])
            .unwrap();
    }
    let [_, unstaffed, closed] = rules;
    assert_eq!(center.of(Kind::Queue, "sales")["overflow"], Value::List(vec![closed, unstaffed]));

    center.set(Kind::Site, "lon", [("contacts_max", Edit::Set(Value::Whole(9)))]).unwrap();
    let lon = center.0.site_named(&name("lon")).unwrap();
    assert_eq!((lon.contacts_max, lon.weight, lon.region.as_str()), (Some(9), 100, "eu"));
}

// Goal: a change that does not fit names the cause, and nothing of it is carried out.
#[test]
fn a_bad_change_changes_nothing() {
    let mut center = Center::new();
    let before = center.of(Kind::Agent, "amy");
    for (key, edit, expected) in [
        (
            "skills",
            Edit::Add(level("french", 11)),
            "agent amy: skills: french must be 1 to 10, not 11",
        ),
        ("skills", Edit::Remove(list(["frnch"])), "there is no \"frnch\" in skills"),
        ("skills", Edit::Set(Value::Whole(1)), "skills must be a table"),
        ("capacity.voice", Edit::Set(Value::Whole(2)), "capacity.voice must be 0 to 1, not 2"),
        ("queues", Edit::Add(Value::List(vec!["x".into(); 2_000])), "at most 2000 values"),
        ("site", Edit::Reset, "site is missing"),
        ("name", Edit::Set("bob".into()), "\"name\" is not a setting that can be changed"),
        ("queues", Edit::Add(list(["nowhere"])), "there is no queue nowhere"),
        ("display_name", Edit::Set("\u{1b}[2J".into()), "without control characters"),
        (
            "display_name",
            Edit::Set("é".repeat(201).as_str().into()),
            "at most 200 characters, not 201",
        ),
    ] {
        let good = ("display_name", Edit::Set("Other".into()));
        let refused = center.cause([good, (key, edit)]);
        assert!(refused.contains(expected), "{refused}");
        assert_eq!(center.of(Kind::Agent, "amy"), before);
    }
    assert_eq!(center.set(Kind::Agent, "bob", []), Err(Rejection::AgentMustExist(name("bob"))));
    center.0.go_by(FLOOR);
    let early = center.cause([("register_in_clear", Edit::Reset)]);
    assert!(early.contains("needs machine version 30"), "{early}");
}

// Goal: a step with a new key is refused while a node may not know it, because that node would refuse it alone.
#[test]
fn new_fields_wait_for_their_version() {
    let step =
        [("name".to_owned(), "ask".into()), ("takes_card_like".to_owned(), Value::Flag(true))];
    let steps = Value::List(vec![Value::Table(step.into_iter().collect())]);
    for version in [FLOOR, MACHINE_VERSION] {
        let mut center = Center::new();
        center.0.go_by(version);
        let changes = vec![Change { key: "step".into(), edit: Edit::Set(steps.clone()) }];
        let spec = SettingsSpec {
            kind: Kind::Flow,
            name: name("main"),
            changes,
            if_missing: IfMissing::Create,
        };
        let judged = format!("{:?}", center.0.settings_outcome(TENANT, &spec));
        assert_eq!(judged.contains("takes_card_like needs machine version"), version == FLOOR);
    }
}

// Goal: the commands of the first release leave extras alone, and extras go with the thing that has them.
#[test]
fn extras_outlive_an_old_put_and_not_their_owner() {
    let mut center = Center::new();
    let amy = AgentEntry::of_values(&center.of(Kind::Agent, "amy")).unwrap();
    let old_put = Command::ConfigureAgent { tenant: TENANT, agent: amy.spec, rules: amy.rules };
    let shown = |center: &Center| {
        center.0.extra(Kind::Agent, TENANT, &name("amy"), &agent::DISPLAY_NAME).cloned()
    };
    center.run(&old_put).unwrap();
    assert_eq!(shown(&center), Some("Amy Ö".into()));
    center.run(&Command::RemoveAgent { tenant: TENANT, agent: name("amy") }).unwrap();
    center.run(&old_put).unwrap();
    assert_eq!(shown(&center), None);
    center.set(Kind::Queue, "sales", [("display_name", Edit::Set("Sales".into()))]).unwrap();
    center.run(&Command::RemoveQueue { tenant: TENANT, queue: name("sales") }).unwrap();
    assert!(center.0.extras.is_empty());
}

// Goal: a new name that differs from one of its kind only by letter case is refused; twins of an older version stay
// usable, and names that merely begin alike are free.
#[test]
fn letter_case_makes_no_new_name() {
    let mut center = Center::new();
    let twin = |what: &str, new, existing| {
        Err(Rejection::NameMustDiffer {
            what: what.to_owned(),
            new: name(new),
            existing: name(existing),
        })
    };
    assert_eq!(center.create(Kind::Queue, "sAleS", []), twin("queue", "sAleS", "sales"));
    let lon = || [("site", Edit::Set("lon".into()))];
    assert_eq!(center.create(Kind::Agent, "Amy", lon()), twin("agent", "Amy", "amy"));
    assert_eq!(center.create(Kind::Tenant, "Default", []), twin("tenant", "Default", "default"));
    let asks = |text: &str| [("requirement", Edit::Set(text.into()))];
    assert_eq!(
        center.set(Kind::Queue, "sales", asks("not English")),
        twin("skill", "English", "english")
    );
    assert_eq!(center.set(Kind::Queue, "sales", asks("X or x")), twin("skill", "x", "X"));
    for free in ["Sale", "Sales2", "Amy"] {
        center.create(Kind::Queue, free, []).unwrap();
    }
    let mut twin = AgentEntry::of_values(&center.of(Kind::Agent, "amy")).unwrap().spec;
    twin.name = name("AMY");
    let unchecked = Command::PutAgent { tenant: TENANT, agent: twin };
    center.0.apply(GroupId(0), &unchecked, &mut Vec::new()).unwrap();
    center.0.commit();
    center.set(Kind::Agent, "AMY", [("queues", Edit::Add(list(["sales"])))]).unwrap();
}
