//! What a restored cluster carries over from the old one, and what it waits for.

use std::collections::BTreeMap;

use tandem_cluster::{
    access::{AccessCommand, AccessRejection, Author, Grant, Proof, Role, Token, TokenDigest},
    campaigns::stored::Stored,
    command::{Command, Outcome},
    feed::{Begin, Page, Reader, event_number, records_before},
    history::{EndedContact, HistoryCommand},
    ids::{ClusterId, ContactId, Ordinal, TenantId},
    later_history::{ErasedSince, restored_fact},
    machine::Machine,
    recording::{
        DAY_MS, RecordingCommand,
        catalog::{Entry, Fact},
    },
    refounding::Calls,
    seal::Sealed,
};
use tandem_routing::{
    command::{Command as QueueCommand, ListSpec},
    entity::{EndReason, Matches, Quotas},
    name::CallerNumber,
    settings::{Change, Edit, IfMissing, Kind, SettingsSpec, Value},
    table::{TableTag, table_byte},
    time::{ClusterTime, Millis, UtcMillis},
    versions::FLOOR,
};

use crate::{
    common::{GROUP, Sim, TENANT, admission, keep, name},
    samples::recording::made,
};

fn refounded(backup: Machine) -> Machine {
    backup.refounded(ClusterId(2), &admission(1, "lon"), Calls::Over).unwrap()
}

/// The founder runs the restored cluster.
fn running(old: Sim, machine: Machine) -> Sim {
    let mut sim = Sim { disk: machine.stored_rows().collect(), machine, ..old };
    sim.register(1);
    sim
}

fn grant(role: Role) -> Grant {
    Grant {
        role,
        tenant: TENANT,
        agent: None,
        rights: [].into(),
        purview: None,
        stays_in_default: false,
    }
}

fn put_token(sim: &mut Sim, name: &str) -> Outcome {
    let token = Token {
        digest: TokenDigest::of(name),
        holder: Author { tenant: TENANT, proof: Proof::Token, name: name.to_owned() },
        grant: grant(Role::Viewer),
        expires: UtcMillis(u64::MAX),
    };
    sim.propose(1, AccessCommand::PutToken(token).into())
}

fn put_user(sim: &mut Sim, name: &str, role: Role, password: u8) {
    let password = Some(Sealed { key: 0, nonce: [password; 24], bytes: vec![password] });
    let put = AccessCommand::PutUser { name: name.to_owned(), grant: grant(role), password };
    sim.propose(1, put.into()).unwrap();
}

// Goal: a revoked token, a removed user, and a former role and password do not come back. What was left alone stays, and
// so does a later opt-out.
#[test]
fn revocations_are_carried_over() {
    let mut sim = Sim::center();
    for token in ["kept", "stolen"] {
        put_token(&mut sim, token).unwrap();
    }
    for user in ["ada", "bea"] {
        put_user(&mut sim, user, Role::Admin, 1);
    }
    let mut backup = sim.reloaded();
    sim.propose(1, AccessCommand::RevokeToken { tenant: TENANT, name: name("stolen") }.into())
        .unwrap();
    sim.propose(1, AccessCommand::RemoveUser((TENANT, "bea".to_owned())).into()).unwrap();
    put_user(&mut sim, "ada", Role::Viewer, 2);
    let refuser = CallerNumber::new("+441632960555");
    for list in ["opted-out", "friends"] {
        let add = [(refuser.clone(), Matches::Exactly)].into();
        let change = ListSpec { list: name(list), add, remove: [].into() };
        sim.queue(QueueCommand::ChangeList { tenant: TENANT, change }).unwrap();
    }

    backup.learn_revocations(&sim.machine);
    let mut restored = refounded(backup);
    assert!(restored.indexes_are_true());
    assert!(restored.has_opted_out(TENANT, &refuser) && restored.queue().listed().len() == 1);
    assert!(restored.tokens().iter().eq(sim.machine.tokens().iter()));
    assert!(restored.users().iter().eq(sim.machine.users().iter()));
    assert_eq!((restored.tokens().len(), restored.users().len()), (1, 1));
}

fn set(sim: &mut Sim, (kind, thing): (Kind, &str), key: &str, edit: Edit) {
    let changes = vec![Change { key: key.to_owned(), edit }];
    let if_missing = if kind == Kind::Team { IfMissing::Create } else { IfMissing::Refuse };
    let spec = SettingsSpec { kind, name: name(thing), changes, if_missing };
    sim.queue(QueueCommand::ChangeSettings { tenant: TENANT, spec: Box::new(spec) }).unwrap();
}

// Goal: a leave to listen or to call that was taken away stays away, and so does a new bar.
#[test]
fn permissions_are_carried_over() {
    let mut sim = Sim::center();
    let things = [(Kind::Agent, "amy"), (Kind::Queue, "sales"), (Kind::Tenant, "default")];
    let list = |item: &str| Edit::Set(Value::List(vec![item.into()]));
    set(&mut sim, things[0], "may_supervise", Edit::Set(Value::Flag(true)));
    for thing in things {
        set(&mut sim, thing, "outside_classes", list("premium"));
    }
    let backup = sim.reloaded();
    set(&mut sim, things[0], "may_supervise", Edit::Reset);
    for thing in things {
        set(&mut sim, thing, "outside_classes", Edit::Reset);
        set(&mut sim, thing, "barred_numbers", list("+53"));
    }
    let mut restored = refounded(backup);
    restored.learn_permissions(&sim.machine);
    for (kind, thing) in things {
        let of = |machine: &Machine| machine.queue().settings_of(kind, TENANT, &name(thing));
        assert_eq!(of(&restored), of(&sim.machine), "{thing}");
    }
}

// Goal: a queue that has stopped recording does not begin again.
#[test]
fn rules_of_recording_are_carried_over() {
    let mut sim = Sim::center();
    let sales = (Kind::Queue, "sales");
    set(&mut sim, sales, "record", Edit::Set("always".into()));
    let backup = sim.reloaded();
    set(&mut sim, sales, "record", Edit::Set("never".into()));
    set(&mut sim, sales, "record_forbidden", Edit::Set(Value::Flag(true)));
    let mut restored = refounded(backup);
    restored.learn_permissions(&sim.machine);
    let of = |machine: &Machine| machine.queue().settings_of(Kind::Queue, TENANT, &name("sales"));
    assert_eq!(of(&restored), of(&sim.machine));
}

// Goal: a phone whose password was replaced after the backup is not rung, and one whose password is the same is.
#[test]
fn a_former_password_keeps_no_registration() {
    let mut sim = Sim::center();
    crate::conversations::talking(&mut sim);
    let password = |secret: u8| Command::PutCredential {
        tenant: TENANT,
        agent: name("amy"),
        realm: "tandem".to_owned(),
        sealed: Sealed { key: 0, nonce: [secret; 24], bytes: vec![secret] },
    };
    sim.propose(1, password(1)).unwrap();
    let amy = sim.machine.queue().agent_named(TENANT, &name("amy")).unwrap().id;
    let mut backup = sim.reloaded();
    for (secret, registrations) in [(1, 1), (2, 0)] {
        sim.propose(1, password(secret)).unwrap();
        backup.learn_revocations(&sim.machine);
        assert_eq!(backup.bindings_of(amy).len(), registrations);
    }
    assert!(refounded(backup).indexes_are_true());
}

// Goal: a later leave to listen comes with its teams, and reaches nobody if the backup has none of them. A later limit
// stays, and a widget's key that was taken away stays away.
#[test]
fn a_permission_comes_with_its_bounds() {
    let mut sim = Sim::center();
    let list = |items: &[&str]| Value::List(items.iter().map(|item| Value::from(*item)).collect());
    let (widget, key) = ((Kind::Number, "100"), format!("MCowBQYDK2VwAyEA{}=", "A".repeat(43)));
    set(&mut sim, widget, "widget_origins", Edit::Set(list(&["https://shop.example.net"])));
    set(&mut sim, widget, "widget_keys", Edit::Set(list(&[key.as_str()])));
    set(&mut sim, (Kind::Team, "north"), "display_name", Edit::Set("North".into()));
    let backup = sim.reloaded();
    set(&mut sim, widget, "widget_keys", Edit::Reset);
    set(&mut sim, (Kind::Team, "south"), "display_name", Edit::Set("South".into()));
    set(&mut sim, (Kind::Agent, "cy"), "outside_minutes_max", Edit::Set(Value::Whole(60)));
    for (agent, teams) in [("amy", list(&["north", "south"])), ("bob", list(&["south"]))] {
        set(&mut sim, (Kind::Agent, agent), "supervised_teams", Edit::Set(teams));
        set(&mut sim, (Kind::Agent, agent), "may_supervise", Edit::Set(Value::Flag(true)));
    }
    let mut restored = refounded(backup);
    restored.learn_permissions(&sim.machine);
    let of = |(kind, thing): (Kind, &str), key: &str| {
        restored.queue().settings_of(kind, TENANT, &name(thing)).unwrap().remove(key)
    };
    assert_eq!(of((Kind::Agent, "amy"), "may_supervise"), Some(Value::Flag(true)));
    assert_eq!(of((Kind::Agent, "amy"), "supervised_teams"), Some(list(&["north"])));
    assert_ne!(of((Kind::Agent, "bob"), "may_supervise"), Some(Value::Flag(true)));
    assert_eq!(of((Kind::Agent, "cy"), "outside_minutes_max"), Some(Value::Whole(60)));
    assert!(restored.queue().widget(&name("100")).unwrap().keys.is_empty());
}

// Goal: the backup of an older release waits for its confirmation too. A restore that need not wait leaves nothing that
// 0.4.0 cannot read.
#[test]
fn an_older_backup_waits_too() {
    let sim = Sim::of_version(FLOOR);
    let (mut blind, mut told) = (sim.reloaded(), sim.reloaded());
    blind.note_restore(true);
    assert!(refounded(blind).awaits_confirmation());
    told.note_restore(false);
    assert!(told.stored_rows().eq(sim.machine.stored_rows()));
}

// Goal: a cluster that is recovered under the last release's version can be confirmed while its other members are missing.
// The command stays refused where that release may still run, and no other new command comes with it.
#[test]
fn a_recovery_is_confirmed_under_the_older_version() {
    let mut sim = Sim::of_version(FLOOR);
    let confirm = || Command::from(RecordingCommand::ConfirmRestore);
    assert!(sim.machine.check_version_of(&confirm()).is_err());

    let mut left = sim.reloaded();
    left.note_restore(true);
    sim = running(sim, left.refounded(ClusterId(2), &admission(1, "lon"), Calls::Live).unwrap());
    assert!(sim.machine.awaits_confirmation());
    assert!(sim.machine.check_version_of(&RecordingCommand::CountLostTime.into()).is_err());
    for _ in 0..2 {
        sim.propose(1, confirm()).unwrap();
        assert!(!sim.machine.awaits_confirmation());
    }
    assert_eq!(sim.machine.header().machine_version, FLOOR);
}

// Goal: no new tenant gets the recordings of one from after the backup. With the old directory its id stays taken, and
// without it its files are not adopted.
#[test]
fn a_later_tenants_recordings_go_to_no_other() {
    let mut sim = Sim::center();
    let (mut blind, mut told) = (sim.reloaded(), sim.reloaded());
    sim.queue(QueueCommand::PutTenant { name: name("acme"), quotas: Quotas::default() }).unwrap();
    let acme = sim.machine.queue().tenant_named(&name("acme")).unwrap();
    blind.note_restore(true);
    assert!(blind.knows_former_tenant(TENANT) && !blind.knows_former_tenant(acme));

    told.learn_revocations(&sim.machine);
    told.note_restore(false);
    let mut sim = running(sim, refounded(told));
    sim.queue(QueueCommand::PutTenant { name: name("bolt"), quotas: Quotas::default() }).unwrap();
    assert!(sim.machine.queue().tenant_named(&name("bolt")).unwrap() > acme);
    assert!(sim.machine.knows_former_tenant(acme));
}

// Goal: no event of a restored cluster has a number that a consumer has seen, and a reader takes the jump for no gap.
#[test]
fn numbers_of_events_only_rise() {
    let mut old = Sim::center();
    let (backup, feed) = (old.reloaded(), old.feed.clone());
    old.call(1);
    let (kept, unseen) = (feed.len(), old.machine.feed_head().records);
    let mut sim = running(Sim { feed, ..old }, refounded(backup));
    sim.queue(QueueCommand::PutTenant { name: name("acme"), quotas: Quotas::default() }).unwrap();
    let rows = sim.feed_rows();
    assert!(rows.len() > kept && rows[kept].head.first >= unseen);

    let (mut reader, head) = (Reader::new(GROUP, Begin::Oldest), sim.machine.feed_head());
    let stored = sim.feed.iter().map(|(key, value)| (&key[..], &value[..]));
    assert_eq!(reader.take(stored, head, sim.index), Ok(Page::Rows(rows)));
    assert_eq!(reader.take(std::iter::empty(), head, sim.index), Ok(Page::End));
}

// Goal: a second restore of one backup passes the numbers of the first restored cluster too.
#[test]
fn numbers_of_events_rise_at_a_second_restore() {
    let old = Sim::center();
    let (first, mut backup) = (refounded(old.reloaded()), old.reloaded());
    backup.learn_event_numbers(&first);
    let [first, second] = [first, refounded(backup)].map(|state| state.feed_head().records);
    assert!(second > first && records_before(second) == records_before(first));
}

// Goal: a second restore of one backup passes the numbers of the first without knowing of it, a minute later.
#[test]
fn numbers_of_events_rise_with_the_time_of_the_restore() {
    let old = Sim::center();
    let count = old.machine.feed_head().records;
    let next_after_restore_at = |utc_ms: u64| {
        let mut backup = old.reloaded();
        backup.note_restore(true);
        backup.date_event_numbers(UtcMillis(utc_ms));
        refounded(backup).feed_head().records
    };
    let first = next_after_restore_at(1_800_000_000_000);
    let second = next_after_restore_at(1_800_000_060_000);
    assert_eq!([first, second].map(records_before), [count; 2]);
    assert!(event_number(first) > event_number(count) + 100_000_000);
    assert!(event_number(second) > event_number(first + 100_000_000));
    assert_eq!(event_number(second + 1), event_number(second) + 1);
}

// Goal: a finished erasure is found by the rows that it has blanked, and is repeated behind all facts of the old cluster. A
// number that an earlier contact has kept was not erased.
#[test]
fn erasures_are_carried_over() {
    let mut sim = Sim::center();
    let leg = sim.call(1);
    let contact = sim.leg(leg).contact;
    sim.queue(QueueCommand::End { contact, reason: EndReason::Failed }).unwrap();
    let mut history = BTreeMap::new();
    keep(&mut history, &sim.last.history);
    history.retain(|key, _| table_byte(key) == Some(TableTag::Contact as u8));
    let rows = Vec::from_iter(history);
    let caller = EndedContact::read(&rows[0].1).unwrap().contact.caller;
    let backup = sim.reloaded();
    let blanked = |value: &[u8]| {
        let mut ended = EndedContact::read(value).unwrap();
        ended.contact.caller = CallerNumber::default();
        ended.stored(GROUP).value.unwrap()
    };

    let mut erased = ErasedSince::default();
    let (key, value) = &rows[0];
    erased.add_blanked(&backup, (key, value), || Some(value.clone()));
    assert_eq!(erased, ErasedSince::default());
    erased.add_blanked(&backup, (key, &blanked(value)), || Some(value.clone()));
    erased.spare_kept(&backup, (key, &blanked(value)));
    assert_eq!(erased.0[&TENANT], [caller].into());
    erased.spare_kept(&backup, (key, value));
    assert!(erased.0[&TENANT].is_empty());

    let spellings = vec![CallerNumber::new("+441632960777")];
    let erase = HistoryCommand::EraseCaller { tenant: TENANT, spellings: spellings.clone() };
    sim.propose(1, erase.into()).unwrap();
    erased.add_unfinished(&backup, &sim.machine);
    let mut restored = refounded(backup);
    restored.repeat_later_erasures(&sim.machine, erased).unwrap();
    let repeated = restored.erasures().iter().next().unwrap();
    assert!(
        repeated.spellings == spellings && repeated.id > sim.machine.queue().counters().ordinal
    );
    let loaded = Machine::load(GROUP, restored.stored_rows().map(Ok::<_, ()>)).unwrap();
    assert_eq!(loaded.digest(), restored.digest());
}

// Goal: a hold is carried over. A recording from after the backup counts as begun just behind it, for erasures.
#[test]
fn the_catalog_is_carried_over() {
    let backup = Sim::center().reloaded();
    let carried = |fact: Fact| {
        let contact = ContactId { group: GROUP, ordinal: Ordinal(77) };
        let (key, value) = fact.stored(contact, Ordinal(78), ClusterTime(9_000));
        Fact::read(&restored_fact(&backup, (&key, &value)).unwrap()).unwrap()
    };
    assert_eq!(carried(Fact::Held), (backup.now(), Fact::Held));
    let mut expected = made();
    expected.about.began_in_log = ClusterTime(backup.now().0 + 1);
    assert_eq!(carried(Fact::Made(made())).1, Fact::Made(expected));
}

// Goal: a refusal that an import has noted after the backup holds, unless its tenant is gone.
#[test]
fn noted_refusals_are_carried_over() {
    let backup = Sim::center().reloaded();
    let carried = |tenant| {
        let key = Stored::refusal(GROUP, tenant, &CallerNumber::new("+441632960001"));
        restored_fact(&backup, (&key, &Stored::value(ClusterTime(9_000), &Millis(u64::MAX))))
    };
    assert_eq!(carried(TENANT), Some(Stored::value(backup.now(), &Millis(u64::MAX))));
    assert_eq!(carried(TenantId(77)), None);
}

// Goal: a recording whose date has passed since the backup expires, but only when the clocks have agreed and an operator has
// confirmed the restore. No token is given out before that.
#[test]
fn recordings_expire_on_their_date() {
    let (mut old, made) = (Sim::center(), made());
    old.queue(QueueCommand::SetWall { utc: made.about.began }).unwrap();
    let today = UtcMillis(made.about.expires(made.length).0 + DAY_MS);
    let entry = Entry { made: Some(made), ..Entry::default() };
    let is_due = |sim: &Sim| entry.is_due(sim.machine.keeping_time(sim.machine.now()), today);

    let mut backup = old.reloaded();
    backup.note_restore(true);
    let mut sim = running(old, refounded(backup));
    sim.queue(QueueCommand::SetWall { utc: today }).unwrap();
    assert_eq!(put_token(&mut sim, "crm"), Err(AccessRejection::RestoreMustBeConfirmed.into()));
    assert!(!is_due(&sim) && sim.machine.has_uncounted_time());
    for _ in 0..2 {
        sim.propose(1, RecordingCommand::CountLostTime.into()).unwrap();
    }
    assert!(!is_due(&sim) && !sim.machine.has_uncounted_time());

    sim.propose(1, RecordingCommand::ConfirmRestore.into()).unwrap();
    assert!(is_due(&sim));
    assert!(sim.machine.keeping_time(ClusterTime(0)).0 < 92 * DAY_MS, "the time counts once");
    put_token(&mut sim, "crm").unwrap();
}
