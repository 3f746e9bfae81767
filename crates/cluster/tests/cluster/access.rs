//! Users, tokens and the audit in the machine.

use tandem_cluster::{
    access::{
        AccessCommand, AccessRejection, Attributed, Author, Grant, Origin, Proof, Role,
        SecondFactor, TokenDigest,
    },
    audit::{Fate, Record},
    command::{Command, Outcome, Rejection},
    ids::{ClusterId, TenantId},
    limits::{CONFIGURATION_VERSIONS_KEPT, IDEMPOTENCY_KEYS_PER_TENANT_MAX, SESSIONS_PER_USER_MAX},
    refounding::Calls,
    seal::Sealed,
};
use tandem_routing::{
    command::{AgentSpec, Command as QueueCommand, NumberSpec, QueueSpec},
    entity::{EndReason, SiteState},
    settings::Value,
    time::{Millis, UtcMillis},
    versions::ACCESS_SINCE,
};

use crate::common::{Sim, TENANT, admission, name};

fn ada(tenant: TenantId) -> Author {
    Author { tenant, proof: Proof::Password, name: "ada".to_owned() }
}

fn by(author: Author, command: impl Into<Command>) -> Command {
    let origin = Origin {
        author,
        call: "Some.Call".to_owned(),
        source: "192.0.2.7".to_owned(),
        utc: UtcMillis(1_000),
    };
    Command::Attributed(Box::new(Attributed { origin, command: command.into() }))
}

fn records(sim: &Sim) -> Vec<Record> {
    let rows = sim
        .last
        .history
        .iter()
        .filter(|row| Record::read_key(sim.machine.group(), &row.key).is_some());
    rows.map(|row| Record::read(row.value.as_ref().unwrap()).unwrap()).collect()
}

fn with_tenant() -> (Sim, TenantId) {
    let mut sim = Sim::center();
    sim.queue(QueueCommand::PutTenant { name: name("acme"), quotas: <_>::default() }).unwrap();
    let acme = sim.machine.queue().tenant_named(&name("acme")).unwrap();
    (sim, acme)
}

fn put_user(sim: &mut Sim, tenant: TenantId, role: Role) {
    let grant = Grant { role, tenant, agent: None, rights: [].into() };
    let password = Some(Sealed { key: 0, nonce: [1; 24], bytes: vec![2] });
    sim.propose(1, AccessCommand::PutUser { name: "ada".to_owned(), grant, password }.into())
        .unwrap();
}

fn sign_in(sim: &mut Sim, tenant: TenantId, token: &str, code_step: Option<u64>) -> Outcome {
    let (user, session) = ((tenant, "ada".to_owned()), TokenDigest::of(token));
    sim.propose(
        1,
        by(
            ada(tenant),
            AccessCommand::SignIn { user, password_nonce: [1; 24], code_step, session },
        ),
    )
}

// Goal (X3): a change has one record with its author and both values, however often it is sent and by whichever node. A
// refused one has none.
#[test]
fn each_change_has_one_record() {
    let mut sim = Sim::center();
    let queue = QueueSpec { wrap_up: Millis(0), weight: 7, ..QueueSpec::named(name("sales")) };
    let change = by(
        ada(TenantId::CLUSTER),
        Command::Queue(QueueCommand::PutQueue { tenant: TENANT, queue }),
    );
    let [mut first, mut retried] = [1, 2].map(|node| sim.envelope(node, change.clone()));
    (first.idempotency, retried.idempotency) = (Some("k".to_owned()), Some("k".to_owned()));
    assert!(sim.apply(vec![first.clone(), first, retried]).iter().all(Result::is_ok));
    let [record] = &records(&sim)[..] else { panic!("{:?}", records(&sim)) };
    let [thing] = &record.things[..] else { panic!("{record:?}") };
    assert_eq!(
        (&record.origin.author, thing.name.as_str(), thing.fate),
        (&ada(TenantId::CLUSTER), "sales", Fate::Changed)
    );
    let fields: Vec<_> = thing
        .fields
        .iter()
        .map(|field| (field.key.as_str(), field.before.is_some(), &field.after))
        .collect();
    assert_eq!(fields, [("weight", true, &Some(Value::Whole(7)))]);
    let version = sim.machine.configuration().iter().next_back().unwrap().first;
    assert_eq!(sim.machine.authors_of_version(version), [ada(TenantId::CLUSTER)]);

    let missing = QueueCommand::RemoveQueue { tenant: TENANT, queue: name("none") };
    assert!(sim.propose(1, by(ada(TenantId::CLUSTER), Command::Queue(missing))).is_err());
    assert_eq!(records(&sim), []);
    let mut old = Sim::of_programs(ACCESS_SINCE - 1);
    assert!(matches!(old.propose(1, change), Err(Rejection::VersionMustBeInForce { .. })));
}

// Goal (X1): the machine itself keeps a tenant's author from sites, other tenants' things and new numbers, and refuses a
// free number in the same words as one that is taken.
#[test]
fn a_tenants_author_stays_within_it() {
    let (mut sim, acme) = with_tenant();
    let leg = sim.call(1);
    let contact = sim.leg(leg).contact;
    let own = QueueCommand::PutQueue { tenant: acme, queue: QueueSpec::named(name("own")) };
    sim.propose(1, by(ada(acme), Command::Queue(own))).unwrap();
    let number = |number| NumberSpec {
        number: name(number),
        queue: name("own"),
        requirement: "anybody".parse().unwrap(),
        priority: 0,
    };
    let rows =
        |sim: &Sim| (sim.machine.configuration_version(), sim.machine.queue().contacts().len());
    let before = rows(&sim);
    for (command, expected) in [
        (
            QueueCommand::SetSiteState { site: name("lon"), state: SiteState::Closed },
            AccessRejection::ChangeMustStayInTenant,
        ),
        (
            QueueCommand::RemoveNumber { tenant: TENANT, number: name("100") },
            AccessRejection::ChangeMustStayInTenant,
        ),
        (
            QueueCommand::End { contact, reason: EndReason::Operator },
            AccessRejection::ChangeMustStayInTenant,
        ),
        (
            QueueCommand::PutAgent {
                tenant: acme,
                agent: AgentSpec {
                    name: name("b+amy"),
                    site: name("lon"),
                    skills: [].into(),
                    queues: [].into(),
                },
            },
            AccessRejection::NameMustBePlain(name("b+amy")),
        ),
        (
            QueueCommand::PutNumber { tenant: acme, number: number("100") },
            AccessRejection::NumberMustBeGiven(name("100")),
        ),
        (
            QueueCommand::PutNumber { tenant: acme, number: number("200") },
            AccessRejection::NumberMustBeGiven(name("200")),
        ),
    ] {
        assert_eq!(sim.propose(1, by(ada(acme), Command::Queue(command))), Err(expected.into()));
    }
    assert_eq!(rows(&sim), before);
}

// Goal: a code works once at all nodes together. Sessions are bounded, and end with a change of the role, with their
// tenant, and with a restore.
#[test]
fn sessions_end_with_what_they_rest_on() {
    let (mut sim, acme) = with_tenant();
    put_user(&mut sim, acme, Role::Admin);
    for session in 0..2 * SESSIONS_PER_USER_MAX {
        sign_in(&mut sim, acme, &session.to_string(), None).unwrap();
    }
    assert_eq!(sim.machine.tokens().len(), SESSIONS_PER_USER_MAX);
    assert!(sim.machine.indexes_are_true() && sim.reloaded() == sim.machine);
    let restored =
        sim.reloaded().refounded(ClusterId(2), &admission(1, "lon"), Calls::Over).unwrap();
    assert_eq!((restored.tokens().len(), restored.users().len()), (0, 1));
    put_user(&mut sim, acme, Role::Viewer);
    assert!(sim.machine.tokens().is_empty());

    let factor = Some(SecondFactor {
        secret: Sealed { key: 0, nonce: [0; 24], bytes: vec![] },
        used_step: 5,
    });
    sim.propose(
        1,
        AccessCommand::SetSecondFactor { user: (acme, "ada".to_owned()), factor }.into(),
    )
    .unwrap();
    assert_eq!(
        sign_in(&mut sim, acme, "a", None),
        Err(AccessRejection::SignInMustBeCurrent.into())
    );
    sign_in(&mut sim, acme, "b", Some(6)).unwrap();
    assert_eq!(sign_in(&mut sim, acme, "c", Some(6)), Err(AccessRejection::CodeMustBeNew.into()));

    sim.queue(QueueCommand::RemoveTenant { name: name("acme") }).unwrap();
    assert!(
        sim.machine.tokens().is_empty()
            && sim.machine.users().is_empty()
            && sim.machine.indexes_are_true()
    );
}

// Goal: a tenant that uses up its idempotency keys takes none from the others.
#[test]
fn a_tenant_has_its_own_keys() {
    let (mut sim, acme) = with_tenant();
    let mut keys = 0..;
    let mut send = |sim: &mut Sim, tenant, count| {
        let envelope = |key: u32| {
            let mut envelope = sim.envelope(
                1,
                by(ada(tenant), AccessCommand::RemoveUser((tenant, "none".to_owned()))),
            );
            envelope.idempotency = Some(ada(tenant).own_key(key.to_string()));
            envelope
        };
        let envelopes = keys.by_ref().take(count).map(envelope).collect();
        sim.apply(envelopes)
            .iter()
            .any(|outcome| matches!(outcome, Err(Rejection::LimitReached { .. })))
    };
    assert!((0..IDEMPOTENCY_KEYS_PER_TENANT_MAX / 1_000).all(|_| !send(&mut sim, acme, 1_000)));
    assert!(send(&mut sim, acme, 1) && !send(&mut sim, TENANT, 1));
    assert!(sim.machine.indexes_are_true());
}

// Goal: tenants that change much push their own versions out of the history, and not those of a quiet one.
#[test]
fn a_tenant_keeps_its_history() {
    let (mut sim, acme) = with_tenant();
    let put = |tenant| QueueCommand::PutQueue { tenant, queue: QueueSpec::named(name("own")) };
    sim.queue(put(acme)).unwrap();
    for _ in 0..CONFIGURATION_VERSIONS_KEPT {
        sim.queue(put(TENANT)).unwrap();
        sim.queue(QueueCommand::SetSiteWeight { site: name("lon"), weight: 50 }).unwrap();
    }
    assert_eq!(sim.machine.configuration().len(), CONFIGURATION_VERSIONS_KEPT);
    assert_eq!(sim.machine.configuration_of(acme).count(), 1);
}
