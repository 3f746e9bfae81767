//! Users, tokens and the audit in the machine.

use tandem_cluster::{
    access::{
        AccessCommand, AccessRejection, Attributed, Author, Grant, NewSecret, Origin, Proof,
        Purview, Role, SealedHeader, SecondFactor, Token, TokenDigest, WebhookSpec,
    },
    audit::{Fate, Record},
    command::{Command, Outcome, Rejection},
    configuration::ApplyConfiguration,
    ids::{ClusterId, TenantId},
    limits::{
        CONFIGURATION_VERSIONS_KEPT, IDEMPOTENCY_KEYS_PER_TENANT_MAX, SESSIONS_PER_USER_MAX,
        WRONG_CODES_MAX,
    },
    recording::monitoring::{Mode, SupervisorRequest},
    refounding::Calls,
    seal::Sealed,
};
use tandem_routing::{
    command::{AgentSpec, Command as QueueCommand, Enqueue, NumberSpec, QueueSpec},
    entity::{Channel, EndReason, SiteState},
    name::CallerNumber,
    rules::Target,
    settings::{Change, Edit, IfMissing, Kind, SettingsSpec, Value},
    table::TableTag,
    time::{Millis, UtcMillis},
    versions::{FLOOR, SAFE_DEFAULTS_SINCE},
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
    let grant = Grant {
        role,
        tenant,
        agent: None,
        rights: [].into(),
        purview: None,
        stays_in_default: false,
    };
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

// Goal: a tenant's administrator allows no outside numbers, not even for a queue that does not exist yet. What the
// cluster's administrator has allowed, they can repeat and take away.
#[test]
fn a_tenant_allows_itself_no_outside_numbers() {
    let (mut sim, acme) = with_tenant();
    let own = QueueCommand::PutQueue { tenant: acme, queue: QueueSpec::named(name("own")) };
    sim.queue(own).unwrap();
    for (key, value) in
        [("outside_classes", "premium"), ("outside_numbers", "+44909"), ("short_numbers", "118118")]
    {
        let change = |queue: &str, edit: Edit| {
            let changes = vec![Change { key: key.to_owned(), edit }];
            let (kind, if_missing) = (Kind::Queue, IfMissing::Refuse);
            let spec = Box::new(SettingsSpec { kind, name: name(queue), changes, if_missing });
            Command::Queue(QueueCommand::ChangeSettings { tenant: acme, spec })
        };
        let allow = |queue: &str| change(queue, Edit::Set(Value::List(vec![value.into()])));
        for queue in ["own", "later"] {
            let (key, value) = (key.to_owned(), value.to_owned());
            let refusal = AccessRejection::OutsideCallsMustBeGiven { key, value };
            assert_eq!(sim.propose(1, by(ada(acme), allow(queue))), Err(refusal.into()));
        }
        sim.propose(1, allow("own")).unwrap();
        sim.propose(1, by(ada(acme), allow("own"))).unwrap();
        sim.propose(1, by(ada(acme), change("own", Edit::Reset))).unwrap();
    }
}

// Goal: a tenant's administrator lets emergency calls show no number of others, but keeps one that the cluster's has set.
#[test]
fn a_tenant_shows_rescuers_no_number_of_others() {
    let (mut sim, acme) = with_tenant();
    let agent =
        AgentSpec { name: name("ana"), site: name("lon"), skills: [].into(), queues: [].into() };
    sim.queue(QueueCommand::PutAgent { tenant: acme, agent }).unwrap();
    let number = "+442079460900";
    let show = || {
        let key = "emergency_shown_number".to_owned();
        let changes = vec![Change { key, edit: Edit::Set(number.into()) }];
        let (kind, if_missing) = (Kind::Agent, IfMissing::Refuse);
        let spec = Box::new(SettingsSpec { kind, name: name("ana"), changes, if_missing });
        Command::Queue(QueueCommand::ChangeSettings { tenant: acme, spec })
    };
    let refusal = AccessRejection::ShownNumberMustBeGiven(number.to_owned());
    assert_eq!(sim.propose(1, by(ada(acme), show())), Err(refusal.into()));
    sim.propose(1, show()).unwrap();
    sim.propose(1, by(ada(acme), show())).unwrap();
}

// Goal: a tenant's administrator can tighten an agent's bars and limits, and neither loosen nor remove them.
#[test]
fn a_tenant_lifts_no_bar() {
    let (mut sim, acme) = with_tenant();
    let agent =
        AgentSpec { name: name("ana"), site: name("lon"), skills: [].into(), queues: [].into() };
    sim.queue(QueueCommand::PutAgent { tenant: acme, agent }).unwrap();
    let list = |items: &[&str]| Value::List(items.iter().map(|item| Value::from(*item)).collect());
    for (key, loose, tight) in [
        ("barred_numbers", list(&["+53"]), list(&["+53", "+54"])),
        ("barred_classes", list(&["premium"]), list(&["foreign", "premium"])),
        ("outside_calls_max", Value::Whole(2), Value::Whole(1)),
        ("outside_minutes_max", Value::Whole(60), Value::Whole(30)),
    ] {
        let change = |edit: Edit| {
            let changes = vec![Change { key: key.to_owned(), edit }];
            let (kind, if_missing) = (Kind::Agent, IfMissing::Refuse);
            let spec = Box::new(SettingsSpec { kind, name: name("ana"), changes, if_missing });
            Command::Queue(QueueCommand::ChangeSettings { tenant: acme, spec })
        };
        sim.propose(1, change(Edit::Set(loose.clone()))).unwrap();
        sim.propose(1, by(ada(acme), change(Edit::Set(tight)))).unwrap();
        for edit in [Edit::Set(loose), Edit::Reset] {
            let refusal = AccessRejection::OutsideRuleMustStay(key.to_owned());
            assert_eq!(sim.propose(1, by(ada(acme), change(edit))), Err(refusal.into()));
        }
        sim.propose(1, change(Edit::Reset)).unwrap();
    }
}

// Goal: a queue stays while somebody is limited to it, so that the limit never passes to another with its name.
#[test]
fn a_queue_in_a_purview_stays() {
    let mut sim = Sim::center();
    let purview = Purview { teams: [].into(), queues: [name("sales")].into() };
    let grant = Grant {
        role: Role::Supervisor,
        tenant: TENANT,
        agent: None,
        rights: [].into(),
        purview: Some(purview),
        stays_in_default: false,
    };
    let password = Some(Sealed { key: 0, nonce: [1; 24], bytes: vec![2] });
    sim.propose(1, AccessCommand::PutUser { name: "sue".to_owned(), grant, password }.into())
        .unwrap();
    let retire = || {
        let command =
            QueueCommand::RetireQueue { tenant: TENANT, queue: name("sales"), to: Target::Away };
        by(ada(TenantId::CLUSTER), Command::Queue(command))
    };
    let refusal =
        Rejection::QueueMustNotBeInGrant { queue: name("sales"), holder: "user sue".to_owned() };
    assert_eq!(sim.propose(1, retire()), Err(refusal));
    sim.propose(1, AccessCommand::RemoveUser((TENANT, "sue".to_owned())).into()).unwrap();
    sim.propose(1, retire()).unwrap();
}

// Goal: a supervisor leaves the call with the session that has asked for them, or with their phone's password.
#[test]
fn listening_ends_with_its_credential() {
    let password = |secret: u8| Command::PutCredential {
        tenant: TENANT,
        agent: name("cy"),
        realm: "tandem".to_owned(),
        sealed: Sealed { key: 0, nonce: [secret; 24], bytes: vec![secret] },
    };
    for ending in [Command::from(AccessCommand::SignOut(TokenDigest::of("first"))), password(2)] {
        let mut sim = Sim::center();
        let contact = crate::conversations::talking(&mut sim);
        sim.propose(1, password(1)).unwrap();
        put_user(&mut sim, TenantId::CLUSTER, Role::Admin);
        sign_in(&mut sim, TenantId::CLUSTER, "first", None).unwrap();
        let ask = SupervisorRequest::Observe(Mode::Listen);
        let listen = Command::Supervise { contact, supervisor: name("cy"), ask };
        sim.propose(1, by(ada(TenantId::CLUSTER), listen)).unwrap();
        sign_in(&mut sim, TenantId::CLUSTER, "second", None).unwrap();
        assert_eq!(sim.machine.supervisors_of(contact).count(), 1);
        assert_eq!(sim.machine, sim.reloaded());
        sim.propose(1, ending).unwrap();
        assert_eq!(sim.machine.supervisors_of(contact).count(), 0);
    }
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

fn sealed(byte: u8) -> Sealed {
    Sealed { key: 0, nonce: [byte; 24], bytes: vec![byte] }
}

fn hire_zoe_with_credentials(sim: &mut Sim) {
    let agent =
        AgentSpec { name: name("zoe"), site: name("lon"), skills: [].into(), queues: [].into() };
    sim.queue(QueueCommand::PutAgent { tenant: TENANT, agent }).unwrap();
    let tenant = TenantId::CLUSTER;
    let grant = Grant {
        role: Role::Agent,
        tenant,
        agent: Some(name("zoe")),
        rights: [].into(),
        purview: None,
        stays_in_default: false,
    };
    let holder = Author { tenant, proof: Proof::Token, name: "desk".to_owned() };
    let token = Token {
        digest: TokenDigest::of("desk"),
        holder,
        grant: grant.clone(),
        expires: UtcMillis(u64::MAX),
    };
    sim.propose(1, AccessCommand::PutToken(token).into()).unwrap();
    sim.propose(1, AccessCommand::PutUser { name: "zoe".to_owned(), grant, password: None }.into())
        .unwrap();
}

// Goal: credentials end with their agent, also those that an older release has left, and the next agent of that name
// begins later. Other people's credentials stay.
#[test]
fn credentials_end_with_their_agent() {
    let remove = QueueCommand::RemoveAgent { tenant: TENANT, agent: name("zoe") };
    let credentials = |sim: &Sim| sim.machine.users().len() + sim.machine.tokens().len();
    let mut sim = Sim::of_version(FLOOR);
    put_user(&mut sim, TENANT, Role::Admin);
    hire_zoe_with_credentials(&mut sim);
    let is_credential =
        |key: &[u8]| [TableTag::User as u8, TableTag::Token as u8].contains(&key[2]);
    let left: Vec<_> = sim.disk.clone().into_iter().filter(|(key, _)| is_credential(key)).collect();
    sim.queue(remove.clone()).unwrap();
    sim.disk.extend(left);
    assert_eq!(sim.reloaded().users().len() + sim.reloaded().tokens().len(), 3);
    sim.lift_from(16);
    assert_eq!(credentials(&sim), 1);

    sim.time = 5_000;
    hire_zoe_with_credentials(&mut sim);
    assert_eq!(sim.reloaded().hired_at(TENANT, &name("zoe")).0, 5_000);
    assert_eq!(credentials(&sim), 3);
    sim.queue(remove).unwrap();
    assert_eq!(credentials(&sim), 1);
}

fn create_token(sim: &mut Sim, author: Author, called: &str) -> Author {
    let grant = Grant {
        role: Role::Admin,
        tenant: TENANT,
        agent: None,
        rights: [].into(),
        purview: None,
        stays_in_default: false,
    };
    let holder = Author { tenant: TENANT, proof: Proof::Token, name: called.to_owned() };
    let token = Token {
        digest: TokenDigest::of(called),
        holder: holder.clone(),
        grant,
        expires: UtcMillis(u64::MAX),
    };
    sim.propose(1, by(author, AccessCommand::PutToken(token))).unwrap();
    holder
}

// Goal: the kept tokens that a removed user has created, also by way of another token, go on and can be found until they are
// revoked. A later user of that name hides none of them. Under the older machine version nothing is noted.
#[test]
fn a_removed_users_tokens_are_found() {
    for (version, found) in [(SAFE_DEFAULTS_SINCE - 1, 0), (SAFE_DEFAULTS_SINCE, 2)] {
        let mut sim = Sim::of_version(version);
        put_user(&mut sim, TENANT, Role::Admin);
        let deploy = create_token(&mut sim, ada(TENANT), "deploy");
        create_token(&mut sim, deploy, "crm");
        assert_eq!(sim.machine.tokens_created_by(&ada(TENANT)).count(), found);
        assert_eq!(sim.machine.tokens_of_leavers().count(), 0);

        let user = (TENANT, "ada".to_owned());
        let remove = if version < SAFE_DEFAULTS_SINCE {
            AccessCommand::RemoveUser(user)
        } else {
            AccessCommand::RemoveUserKeepingTokens(user)
        };
        sim.propose(1, remove.into()).unwrap();
        assert_eq!(sim.machine.tokens().len(), 2);
        assert_eq!(sim.machine.tokens_of_leavers().count(), found);

        put_user(&mut sim, TENANT, Role::Admin);
        create_token(&mut sim, ada(TENANT), "hall");
        assert_eq!(sim.reloaded().tokens_of_leavers().count(), found);

        for token in ["deploy", "crm"] {
            let revoke = AccessCommand::RevokeToken { tenant: TENANT, name: name(token) };
            sim.propose(1, revoke.into()).unwrap();
        }
        assert_eq!(sim.machine.tokens_of_leavers().count(), 0);
    }
}

// Goal: a removal revokes the tokens that the person has created, also by way of another token, and the audit names them.
// A user is meant before somebody who has signed on under the same name.
#[test]
fn a_removal_revokes_the_persons_tokens() {
    let mut sim = Sim::of_version(SAFE_DEFAULTS_SINCE);
    put_user(&mut sim, TENANT, Role::Admin);
    let deploy = create_token(&mut sim, ada(TENANT), "deploy");
    create_token(&mut sim, deploy, "crm");
    create_token(&mut sim, Author::signed_on(TENANT, "Ada", "17"), "hall");
    create_token(&mut sim, Author::signed_on(TENANT, "kim", "18"), "wall");
    let remove =
        || by(ada(TenantId::CLUSTER), AccessCommand::RemoveUser((TENANT, "ada".to_owned())));
    let removed = |sim: &Sim| {
        let things = records(sim).remove(0).things.into_iter();
        let gone = things.filter(|thing| thing.fate == Fate::Removed);
        let mut names: Vec<String> = gone.map(|thing| thing.name).collect();
        names.sort();
        names
    };

    sim.propose(1, remove()).unwrap();
    assert_eq!(removed(&sim), ["ada", "crm", "deploy"]);
    sim.propose(1, remove()).unwrap();
    assert_eq!(removed(&sim), ["hall"]);
    assert_eq!(sim.reloaded().tokens().len(), 1);
    let nobody = AccessRejection::UserMustExist("ada".to_owned());
    assert_eq!(sim.propose(1, remove()), Err(nobody.into()));
}

// Goal: a removed tenant's name is kept for its bill.
#[test]
fn a_removed_tenant_leaves_its_name() {
    let (mut sim, acme) = with_tenant();
    sim.queue(QueueCommand::RemoveTenant { name: name("acme") }).unwrap();
    let former: Vec<_> =
        sim.reloaded().former_tenants().map(|row| (row.id, row.name.clone())).collect();
    assert_eq!(former, [(acme, name("acme"))]);
}

// Goal: a second factor ends the sessions from before it. Wrong codes in a row lock the user, at whichever nodes they are
// given, until the password is new.
#[test]
fn wrong_codes_come_to_an_end() {
    let (mut sim, acme) = with_tenant();
    let user = (acme, "ada".to_owned());
    put_user(&mut sim, acme, Role::Viewer);
    for session in ["own", "other"] {
        sign_in(&mut sim, acme, session, None).unwrap();
    }
    let (factor, keep) =
        (SecondFactor { secret: sealed(3), used_step: 0 }, Some(TokenDigest::of("own")));
    sim.propose(1, AccessCommand::ReplaceSecondFactor { user: user.clone(), factor, keep }.into())
        .unwrap();
    assert!(sim.machine.tokens().iter().map(|row| row.digest).eq(keep));

    let guess = |sim: &mut Sim, count| {
        for turn in 0..count {
            let wrong = AccessCommand::CountWrongCode(user.clone());
            sim.propose(1 + u64::from(turn % 2), wrong.into()).unwrap();
        }
    };
    for (step, session) in [(1, "a"), (2, "b")] {
        guess(&mut sim, WRONG_CODES_MAX - 1);
        sign_in(&mut sim, acme, session, Some(step)).unwrap();
    }
    guess(&mut sim, WRONG_CODES_MAX);
    assert_eq!(
        sign_in(&mut sim, acme, "c", Some(3)),
        Err(AccessRejection::UserMustNotBeLocked.into())
    );
    let password =
        AccessCommand::SetPassword { user: user.clone(), password: sealed(1), keep: None };
    sim.propose(1, password.into()).unwrap();
    sign_in(&mut sim, acme, "c", Some(3)).unwrap();
}

// Goal: a webhook's header is among the secrets, stays when the webhook is put again, and never follows it to another host.
#[test]
fn a_header_stays_with_its_host() {
    let mut sim = Sim::center();
    let spec = |url: &str| WebhookSpec {
        tenant: TENANT,
        name: name("crm"),
        url: url.to_owned(),
        kinds: [].into(),
        terms: [].into(),
        secret: NewSecret::IfNew(sealed(1)),
        from: None,
    };
    let header = SealedHeader { name: "authorization".to_owned(), value: sealed(9) };
    for (command, has_header) in [
        (
            AccessCommand::PutWebhookWithHeader(spec("https://a.example/1"), Some(header.clone())),
            true,
        ),
        (AccessCommand::PutWebhook(spec("https://a.example/2")), true),
        (AccessCommand::PutWebhook(spec("https://b.example/2")), false),
        (AccessCommand::PutWebhookWithHeader(spec("https://a.example/1"), Some(header)), true),
        (AccessCommand::RemoveWebhook { tenant: TENANT, name: name("crm") }, false),
    ] {
        sim.propose(1, command.clone().into()).unwrap();
        let is_kept = sim.machine.secrets().iter().any(|(_, secret)| *secret == sealed(9));
        assert_eq!(is_kept, has_header, "{command:?}");
    }
}

// Goal: a chat that is repeated at a node of another site gets the first reply, and another chat under its key does not.
#[test]
fn a_repeat_at_another_site_is_known() {
    let mut sim = Sim::center();
    let called = sim.machine.queue().numbers().iter().next().unwrap().number.clone();
    let sites: Vec<_> = sim.machine.queue().sites().iter().map(|row| row.name.clone()).collect();
    let mut add = |node: u64, from: &str| {
        let (caller, ingress) = (CallerNumber::new(from), sites[usize::from(node > 1)].clone());
        let enqueue = Enqueue { called: called.clone(), caller, ingress, waited: Millis(0) };
        let chat = Command::Queue(QueueCommand::EnqueueWritten {
            enqueue,
            channel: Channel::Chat.written().unwrap(),
        });
        let mut envelope = sim.envelope(node, by(ada(TenantId::CLUSTER), chat));
        envelope.idempotency = Some("key".to_owned());
        sim.apply(vec![envelope]).remove(0)
    };
    let first = add(1, "jo");
    assert!(first.is_ok(), "{first:?}");
    assert_eq!(add(2, "jo"), first);
    assert_eq!(add(2, "kim"), Err(Rejection::IdempotencyKeyMustFit));
}

// Goal: a tenant's plan outlives any number of other tenants' changes, and none of its own.
#[test]
fn a_plan_depends_on_its_own_tenant() {
    let (mut sim, acme) = with_tenant();
    let put = |tenant, queue: &str| QueueCommand::PutQueue {
        tenant,
        queue: QueueSpec::named(name(queue)),
    };
    let plan = |tenant, base, queue: &str| {
        Command::ApplyConfiguration(Box::new(ApplyConfiguration {
            tenant,
            base,
            request: 7,
            changes: vec![put(tenant, queue)],
            before: None,
            after: None,
            author: String::new(),
            comment: String::new(),
            summary: String::new(),
            restores: None,
        }))
    };
    sim.queue(put(acme, "first")).unwrap();
    let base = sim.machine.configuration_version();
    for turn in 0..CONFIGURATION_VERSIONS_KEPT + 5 {
        let current = sim.machine.configuration_version();
        sim.propose(1, plan(TENANT, current, &format!("other{turn}"))).unwrap();
    }
    sim.propose(1, plan(acme, base, "second")).unwrap();
    for (tenant, base) in [(acme, base), (TENANT, base), (acme, u64::MAX)] {
        let refused = sim.propose(1, plan(tenant, base, "third"));
        assert!(
            matches!(refused, Err(Rejection::ConfigurationMustBeCurrent { .. })),
            "{refused:?}"
        );
    }
}
