//! What planners say, and when sites were down.

use tandem_cluster::{
    command::{Command, Outcome, Rejection, Reply},
    history::shelves::Shelf,
    ids::{NodeId, Ordinal, TenantId},
    planning::{
        MarkEffect, MarkSpec, PatternSpec, PlanningCommand,
        imports::{Content, ImportCommand, ImportSpec, Imported, Part},
    },
};
use tandem_routing::{
    command::Command as QueueCommand,
    time::{ClusterTime, UtcMillis},
};

use crate::common::{GROUP, Sim, TENANT, name};

const DAY_MS: u64 = 86_400_000;
/// A minute into a quarter of an hour.
const FOUNDED_MS: u64 = 20_000 * DAY_MS + 60_000;

fn dated(mut sim: Sim) -> Sim {
    sim.queue(QueueCommand::SetWall { utc: UtcMillis(FOUNDED_MS) }).unwrap();
    sim
}

fn plan(sim: &mut Sim, tenant: TenantId, command: PlanningCommand) -> Outcome {
    sim.propose(1, Command::Planning { tenant, command: Box::new(command) })
}

fn number(outcome: Outcome) -> Ordinal {
    let Ok(Reply::Numbered(id)) = outcome else { panic!("{outcome:?}") };
    id
}

fn begin(sim: &mut Sim, days_ago: u64) -> Ordinal {
    let to = UtcMillis(FOUNDED_MS - days_ago * DAY_MS);
    let spec = ImportSpec {
        what: Imported::History { queue: name("sales") },
        file: String::new(),
        from: UtcMillis(0),
        to,
        count: 1,
    };
    number(plan(sim, TENANT, PlanningCommand::Import(ImportCommand::Begin(spec))))
}

fn finish(sim: &mut Sim, id: Ordinal, zone: &str) -> Outcome {
    plan(sim, TENANT, PlanningCommand::Import(ImportCommand::Finish { id, zone: zone.to_owned() }))
}

// Goal: an import counts only once it is whole, its parts lie beside the state, and only the first one sets the zone. One that a
// later import has left far behind goes.
#[test]
fn imports() {
    let mut sim = dated(Sim::center());
    let whole = |sim: &Sim| sim.reloaded().imports_of(TENANT).map(|row| row.id).collect::<Vec<_>>();
    let (old, recent) = (begin(&mut sim, 500), begin(&mut sim, 0));
    let part = Part { day: 7, serial: 0, content: Content::Names(vec![name("amy")]) };
    let append =
        PlanningCommand::Import(ImportCommand::Append { id: old, parts: vec![part.clone()] });
    plan(&mut sim, TENANT, append.clone()).unwrap();
    let [row] = &sim.last.history[..] else { panic!("{:?}", sim.last.history) };
    assert_eq!(Shelf::ImportedParts.owner_in(GROUP, &row.key), Some(old));
    assert_eq!(Part::read(row.value.as_ref().unwrap()).unwrap().1, part);
    assert_eq!(whole(&sim), []);
    finish(&mut sim, old, "Europe/Paris").unwrap();
    assert_eq!(whole(&sim), [old]);
    finish(&mut sim, recent, "UTC").unwrap();
    assert_eq!(whole(&sim), [recent]);
    assert_eq!(sim.machine.planning_settings(TENANT).zone.as_deref(), Some("Europe/Paris"));
    assert_eq!(plan(&mut sim, TENANT, append), Err(Rejection::ImportMustRun));
}

// Goal: a tenant can neither see nor remove another's marks, and its own go with it.
#[test]
fn marks_belong_to_their_tenant() {
    let mut sim = dated(Sim::center());
    sim.queue(QueueCommand::PutTenant { name: name("acme"), quotas: <_>::default() }).unwrap();
    let acme = sim.machine.queue().tenant_named(&name("acme")).unwrap();
    let spec = MarkSpec {
        queue: None,
        first_day: 1,
        last_day: 1,
        from_minute: 0,
        to_minute: 1_440,
        effect: MarkEffect::Holiday,
        note: String::new(),
    };
    let id = number(plan(&mut sim, acme, PlanningCommand::Mark(spec.clone())));
    assert_eq!(
        number(plan(&mut sim, acme, PlanningCommand::Mark(spec.clone()))),
        id,
        "it counts once"
    );
    assert!(
        plan(
            &mut sim,
            acme,
            PlanningCommand::Mark(MarkSpec { queue: Some(name("sales")), ..spec })
        )
        .is_err()
    );
    assert_eq!(
        plan(&mut sim, TENANT, PlanningCommand::Remove(id)),
        Err(Rejection::MarkOrImportMustExist(id.0))
    );
    assert_eq!([TENANT, acme].map(|tenant| sim.machine.marks_of(tenant).count()), [0, 1]);
    sim.queue(QueueCommand::RemoveTenant { name: name("acme") }).unwrap();
    assert!(sim.reloaded().marks().is_empty());
}

// Goal: changing or ending a pattern leaves its past, and replaces what was planned for later.
#[test]
fn patterns_keep_their_past() {
    let mut sim = dated(Sim::center());
    let mut put = |day: u64, agent: Option<&str>| {
        let spec = agent
            .map(|agent| PatternSpec {
                hours: String::new(),
                agents: [name(agent)].into(),
                staff: <_>::default(),
                queues: <_>::default(),
            })
            .map(Into::into);
        let (since, zone) = (UtcMillis(FOUNDED_MS + day * DAY_MS), "UTC".to_owned());
        let done = plan(
            &mut sim,
            TENANT,
            PlanningCommand::PutPattern { name: name("early"), since, spec, zone },
        );
        let machine = sim.reloaded();
        done.map(|_| {
            machine
                .patterns_of(TENANT)
                .map(|row| ((row.since.0 - FOUNDED_MS) / DAY_MS, row.spec.is_some()))
                .collect::<Vec<_>>()
        })
    };
    assert_eq!(put(0, None), Err(Rejection::PatternMustExist(name("early"))));
    assert!(put(1, Some("nobody")).is_err());
    put(1, Some("amy")).unwrap();
    assert_eq!(put(9, Some("bob")), Ok(vec![(1, true), (9, true)]));
    assert_eq!(put(5, None), Ok(vec![(1, true), (5, false)]));
    assert_eq!(put(7, None), Ok(vec![(1, true), (5, false)]));
    assert_eq!(put(1, None), Ok(Vec::new()));
}

/// Each downtime's site, and its length in seconds.
fn downtimes(sim: &Sim) -> Vec<(Option<String>, Option<u64>)> {
    let machine = sim.reloaded();
    let site = |id| machine.queue().sites().get(&id).unwrap().name.to_string();
    machine
        .downtimes()
        .iter()
        .map(|row| (row.site.map(site), row.to.map(|to| (to.0 - row.from.0) / 1_000)))
        .collect()
}

// Goal: the log notes a site without nodes, a time without a majority and an outage of all nodes. It notes no idle time.
#[test]
fn downtime_is_noted() {
    let mut sim = dated(Sim::center());
    let mut expected = Vec::new();
    let mut check = |sim: &Sim, new: Option<(Option<&str>, u64)>| {
        expected.extend(new.map(|(site, seconds)| (site.map(str::to_owned), Some(seconds))));
        assert_eq!(downtimes(sim), expected);
    };
    sim.lose(2, 1);
    sim.time += 3_000;
    sim.register(2);
    check(&sim, Some((Some("fra"), 3)));
    // The quarter of an hour ends meanwhile, and a leader would have noticed that.
    sim.time += 1_000_000;
    sim.propose(1, Command::ExpireDue).unwrap();
    check(&sim, Some((None, 1_000)));

    let utc = UtcMillis(sim.machine.queue().utc().unwrap().0 + 7_200_000);
    let entry =
        sim.machine.entry_that_mends_time(NodeId(1), ClusterTime(sim.time), Some(utc)).unwrap();
    sim.apply_bytes(&entry.encode().unwrap());
    let last = downtimes(&sim).pop().map(|(site, seconds)| (site, seconds.unwrap().div_ceil(10)));
    assert_eq!(last, Some((None, 720)));
}
