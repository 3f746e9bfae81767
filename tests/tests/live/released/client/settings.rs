//! The first client configures a center. The full queue, number and agent name every field, each with a value of its own.

use std::collections::BTreeMap;

use tonic::Code;

use super::{
    NEWEST, Wire, ask,
    v1::{
        self, agents_client::AgentsClient, calendars_client::CalendarsClient,
        callers_client::CallersClient, config_client::ConfigClient, list_rule::Rule,
        overflow::When, queues_client::QueuesClient, sites_client::SitesClient,
        skills_client::SkillsClient, tenants_client::TenantsClient,
    },
};

const HOURS: &str = "zone Europe/Berlin; mon-sun 00:00-24:00";

pub(super) fn map<V, const N: usize>(pairs: [(&str, V); N]) -> BTreeMap<String, V> {
    pairs.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()
}

pub(super) fn names(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

/// The least that a client had to say of a queue.
pub(super) fn plain(name: &str) -> v1::Queue {
    v1::Queue { name: name.into(), ring_ms: 15_000, length_max: 1_000, ..Default::default() }
}

/// What the released program made of [`plain`].
fn plain_as_read(name: &str) -> v1::Queue {
    v1::Queue {
        requirement: "anybody".into(),
        after_decline: Some(v1::AfterDecline::default()),
        balance: Some(v1::Balance {
            by: "expected-wait".into(),
            hysteresis_percent: 20,
            moves_per_minute_max: 0,
        }),
        callback: Some(v1::CallbackRule {
            key: String::new(),
            tries: 3,
            pause_ms: 300_000,
            ring_ms: 30_000,
            within_ms: 86_400_000,
        }),
        site_choice: "any".into(),
        strategy: "longest-idle".into(),
        answer_within_ms: 20_000,
        ..plain(name)
    }
}

fn full_queue() -> v1::Queue {
    let overflow = |when, to: &str| v1::Overflow { when: Some(when), to: to.into() };
    v1::Queue {
        name: "full".into(),
        requirement: "(english>=3 and (billing or team=red))".into(),
        weight: 7,
        site_choice: "balanced".into(),
        widen_after_ms: 1_001,
        ring_ms: 1_002,
        wrap_up_ms: 1_003,
        length_max: 1_004,
        wait_max_ms: 100_005,
        strategy: "linear".into(),
        steps: vec![
            v1::Step { after_ms: 1_006, requirement: "english".into(), drop_own: false },
            v1::Step { after_ms: 1_007, requirement: "billing".into(), drop_own: true },
        ],
        reserve_after_ms: vec![1_008, 1_009],
        urgency: Some(v1::Urgency { after_ms: 1_010, advance_ms: 1_011 }),
        after_decline: Some(v1::AfterDecline {
            not_answered_ms: 1_012,
            refused_ms: 1_013,
            busy_ms: 1_014,
            unreachable_ms: 1_015,
        }),
        wrap_up_max_ms: 1_016,
        last_agent: Some(v1::LastAgent { patience_ms: 1_017, remembered_ms: 100_018 }),
        answer_within_ms: 1_019,
        overflow: vec![
            overflow(When::Length(20), "plain"),
            overflow(When::ExpectedWaitMs(1_021), "plain"),
            overflow(When::Unstaffed(true), ""),
            overflow(When::WaitedMs(1_022), "plain"),
            overflow(When::Closed(true), ""),
        ],
        hours: Some(v1::Hours { calendar: "office".into(), leave_at_close: true }),
        balance: Some(v1::Balance {
            by: "occupancy".into(),
            hysteresis_percent: 23,
            moves_per_minute_max: 24,
        }),
        also: vec![v1::Also { queue: "plain".into(), after_ms: 1_025 }],
        callback: Some(v1::CallbackRule {
            key: "#".into(),
            tries: 6,
            pause_ms: 1_026,
            ring_ms: 1_027,
            within_ms: 100_028,
        }),
    }
}

fn full_number() -> v1::Number {
    let rule = |list: &str, rule| v1::ListRule { list: list.into(), rule: Some(rule) };
    v1::Number {
        number: "9000".into(),
        queue: "full".into(),
        requirement: "french>=2".into(),
        priority: 4,
        prefers_agent: "dan".into(),
        prefers_patience_ms: 1_029,
        lists: vec![
            rule("annoying", Rule::Refuse(true)),
            rule("members", Rule::Only(true)),
            rule("gold", Rule::Priority(9)),
        ],
    }
}

fn full_agent() -> v1::PutAgentRequest {
    let abroad = v1::ServiceAbroad { queues: names(&["claims"]), skills: map([("expert", 8)]) };
    v1::PutAgentRequest {
        name: "dan".into(),
        site: "lon".into(),
        skills: map([("english", 9), ("french", 3), ("klingon", 1)]),
        queues: names(&["full"]),
        password: "a long enough password".into(),
        idempotency_key: "put dan".into(),
        tiers: map([("full", v1::Tier { level: 2, position: 30 })]),
        reserve: map([("full", 2)]),
        attributes: map([("team", "red".to_owned())]),
        abroad: map([("acme", abroad)]),
        tenant: "default".into(),
        capacity: map([("voice", 1), ("chat", 3), ("email", 5), ("task", 2)]),
        beside: map([("email", v1::Channels { channels: names(&["voice", "chat"]) })]),
    }
}

async fn sites(wire: &Wire) {
    let mut sites = SitesClient::new(wire.clone());
    let lon = || "lon".to_owned();
    ask!(sites.set_weight, SetSiteWeightRequest { site: lon(), weight: 70 });
    ask!(sites.set_cap, SetSiteCapRequest { site: lon(), contacts_max: Some(200) });
    ask!(sites.set_state, SetSiteStateRequest { site: lon(), state: "closed".into() });
    let site = &ask!(sites.list, ListSitesRequest { consistency: NEWEST }).sites[0];
    assert_eq!((site.weight, site.contacts_max, &*site.state), (70, Some(200), "closed"));
    ask!(sites.set_state, SetSiteStateRequest { site: lon(), state: "open".into() });
}

async fn tenants(wire: &Wire) {
    let mut tenants = TenantsClient::new(wire.clone());
    let quotas = Some(v1::Quotas {
        queues: Some(21),
        numbers: Some(22),
        agents: Some(23),
        contacts: Some(24),
    });
    ask!(tenants.put, PutTenantRequest { name: "acme".into(), quotas: quotas });
    let all = ask!(tenants.list, ListTenantsRequest { consistency: NEWEST }).tenants;
    assert_eq!(all.iter().find(|tenant| tenant.name == "acme").unwrap().quotas, quotas);
}

async fn calendars(wire: &Wire) {
    let mut calendars = CalendarsClient::new(wire.clone());
    let put =
        ask!(calendars.put, PutCalendarRequest { name: "office".into(), source: HOURS.into() });
    assert_eq!(put.zone, "Europe/Berlin");
    let shown =
        ask!(calendars.show, ShowCalendarRequest { consistency: NEWEST, name: "office".into() });
    assert_eq!((&*shown.source, shown.open), (HOURS, true));
    let all = ask!(calendars.list, ListCalendarsRequest { consistency: NEWEST }).calendars;
    assert_eq!(all[0].name, "office");
}

async fn callers(wire: &Wire) {
    let mut callers = CallersClient::new(wire.clone());
    let both = names(&["+442079460089", "+4499*"]);
    for list in ["annoying", "members", "gold"] {
        ask!(callers.change, ChangeCallersRequest { list: list.into(), add: both.clone() });
    }
    ask!(callers.change, ChangeCallersRequest { list: "gold".into(), remove: names(&["+4499*"]) });
    let shown =
        ask!(callers.show, ShowCallersRequest { consistency: NEWEST, list: "annoying".into() });
    assert_eq!(shown.callers, both);
    let lists = ask!(callers.list, ListCallerListsRequest { consistency: NEWEST }).lists;
    let gold = lists.iter().find(|list| list.name == "gold").unwrap();
    assert_eq!((gold.callers, gold.prefixes), (1, 0));
}

async fn queue(wire: &Wire, name: &str) -> v1::Queue {
    let mut queues = QueuesClient::new(wire.clone());
    let all = ask!(queues.list, ListQueuesRequest { consistency: NEWEST }).queues;
    all.into_iter().filter_map(|status| status.queue).find(|queue| queue.name == name).unwrap()
}

/// An agent as the request that would put them, without what is never read back.
async fn agent(wire: &Wire, name: &str) -> v1::PutAgentRequest {
    let mut agents = AgentsClient::new(wire.clone());
    let mut all = ask!(agents.list, ListAgentsRequest { consistency: NEWEST, name: name.into() });
    let agent = all.agents.remove(0);
    v1::PutAgentRequest {
        name: agent.name,
        site: agent.site,
        skills: agent.skills,
        queues: agent.queues,
        tiers: agent.tiers,
        reserve: agent.reserve,
        attributes: agent.attributes,
        abroad: agent.abroad,
        capacity: agent.capacity,
        beside: agent.beside,
        ..Default::default()
    }
}

async fn has_the_full_ones(wire: &Wire) {
    assert_eq!(queue(wire, "full").await, full_queue());
    let mut queues = QueuesClient::new(wire.clone());
    let numbers = ask!(queues.list_numbers, ListNumbersRequest { consistency: NEWEST }).numbers;
    assert_eq!(numbers.into_iter().find(|number| number.number == "9000"), Some(full_number()));
    let [password, idempotency_key, tenant] = Default::default();
    let expected = v1::PutAgentRequest { password, idempotency_key, tenant, ..full_agent() };
    assert_eq!(agent(wire, "dan").await, expected);
}

pub(super) async fn put_and_read_back(wire: &Wire) {
    sites(wire).await;
    tenants(wire).await;
    calendars(wire).await;
    callers(wire).await;
    let mut queues = QueuesClient::new(wire.clone());
    let mut agents = AgentsClient::new(wire.clone());
    ask!(queues.put, PutQueueRequest { queue: Some(plain("claims")), tenant: "acme".into() });
    ask!(queues.put, PutQueueRequest { queue: Some(plain("plain")) });
    assert_eq!(queue(wire, "plain").await, plain_as_read("plain"));
    let put = ask!(queues.put, PutQueueRequest { queue: Some(full_queue()) });
    assert!(put.new_skills.contains(&"english".to_owned()), "{put:?}");
    agents.put(full_agent()).await.unwrap();
    ask!(queues.put_number, PutNumberRequest { number: Some(full_number()) });
    has_the_full_ones(wire).await;

    // A put replaces all that the client knows of: what it leaves out is gone.
    ask!(
        queues.put,
        PutQueueRequest { queue: Some(v1::Queue { name: "other".into(), ..full_queue() }) }
    );
    ask!(queues.put, PutQueueRequest { queue: Some(plain("other")) });
    assert_eq!(queue(wire, "other").await, plain_as_read("other"));
    let eve = v1::PutAgentRequest { name: "eve".into(), site: "lon".into(), ..Default::default() };
    let (name, idempotency_key) = (eve.name.clone(), String::new());
    agents.put(v1::PutAgentRequest { name, idempotency_key, ..full_agent() }).await.unwrap();
    agents.put(eve.clone()).await.unwrap();
    let capacity = map([("voice", 1)]);
    assert_eq!(agent(wire, "eve").await, v1::PutAgentRequest { capacity, ..eve });
    let password = "another long password".to_owned();
    ask!(agents.set_password, SetPasswordRequest { name: "eve".into(), password: password });

    for (queue, code) in [
        (v1::Queue { weight: 101, ..plain("wrong") }, Code::InvalidArgument),
        (v1::Queue { ring_ms: 999, ..plain("wrong") }, Code::InvalidArgument),
        (v1::Queue { strategy: "luck".into(), ..plain("wrong") }, Code::InvalidArgument),
        (v1::Queue { hours: full_queue().hours.map(unknown), ..plain("wrong") }, Code::NotFound),
    ] {
        let request = v1::PutQueueRequest { queue: Some(queue.clone()), ..Default::default() };
        assert_eq!(queues.put(request).await.unwrap_err().code(), code, "{queue:?}");
    }
}

fn unknown(hours: v1::Hours) -> v1::Hours {
    v1::Hours { calendar: "unknown".into(), ..hours }
}

/// What was put comes back through an exported document.
pub(super) async fn documents(wire: &Wire) {
    let mut config = ConfigClient::new(wire.clone());
    let document =
        |text: &str| vec![v1::ConfigDocument { name: "a.toml".into(), text: text.into() }];
    let export = ask!(config.export, ConfigExportRequest { consistency: NEWEST }).document;
    let plan = ask!(config.plan, ConfigPlanRequest { documents: document(&export), prune: true });
    assert_eq!((plan.problems, plan.changes), (vec![], vec![]));

    let bare = "[[queue]]\nname = \"full\"\n[[agent]]\nname = \"dan\"\nsite = \"lon\"\n";
    let plan = ask!(config.plan, ConfigPlanRequest { documents: document(bare) });
    let changes: Vec<_> =
        plan.changes.iter().map(|it| (&*it.kind, &*it.name, &*it.action)).collect();
    assert_eq!(changes, [("queue", "full", "change"), ("agent", "dan", "change")]);
    let applied = ask!(
        config.apply,
        ConfigApplyRequest {
            documents: document(bare),
            base_version: Some(plan.base_version),
            author: "amy".into(),
            comment: "less".into(),
        }
    );
    assert_eq!(queue(wire, "full").await.steps, []);
    let history = ask!(config.history, ConfigHistoryRequest { consistency: NEWEST });
    let latest = &history.versions[0];
    assert_eq!(
        (latest.version, &*latest.author, &*latest.comment),
        (applied.version, "amy", "less")
    );
    ask!(config.rollback, ConfigRollbackRequest { version: plan.base_version });
    has_the_full_ones(wire).await;
}

pub(super) async fn remove(wire: &Wire) {
    let mut skills = SkillsClient::new(wire.clone());
    let klingon = || "klingon".to_owned();
    let listed = ask!(skills.list, ListSkillsRequest { consistency: NEWEST, name: klingon() });
    assert_eq!(listed.skills[0].agents, 1);
    ask!(skills.remove, RemoveSkillRequest { name: klingon(), drop: true });
    assert!(!agent(wire, "dan").await.skills.contains_key("klingon"));

    let mut queues = QueuesClient::new(wire.clone());
    let (full, to) = (|| "full".to_owned(), || "plain".to_owned());
    let preview = ask!(queues.preview_retire, RetireQueueRequest { name: full(), to: to() });
    assert_eq!((preview.numbers, preview.agents), (names(&["9000"]), 1));
    ask!(queues.remove_number, RemoveNumberRequest { number: "9000".into() });
    let mut agents = AgentsClient::new(wire.clone());
    ask!(agents.remove, RemoveAgentRequest { name: "dan".into() });
    ask!(queues.retire, RetireQueueRequest { name: full(), to: to() });
    ask!(queues.remove, RemoveQueueRequest { name: "claims".into(), tenant: "acme".into() });
    let mut tenants = TenantsClient::new(wire.clone());
    ask!(tenants.remove, RemoveTenantRequest { name: "acme".into() });
    let mut calendars = CalendarsClient::new(wire.clone());
    ask!(calendars.put, PutCalendarRequest { name: "spare".into(), source: HOURS.into() });
    ask!(calendars.remove, RemoveCalendarRequest { name: "spare".into() });
}
