//! One node with generated history: 1,000 queues, numbers and agents, and 50,000 contacts a day.
//!
//! Contacts are spread evenly over queues and hours, which makes the most rows. The quarters are written into the store of the
//! stopped node, which then adds its days up itself.

use std::{
    collections::BTreeMap,
    fs,
    path::Path,
    process::Command,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tandem_bench::report::{Bound, Report, number};
use tandem_chaos::{
    cluster::{CITIES, LocalCluster, Loopback, Plan},
    demo::busy,
};
use tandem_cluster::{
    figures::block::{Grain, Place, Subject},
    history::{EndedContact, record::Talk},
    ids::{ContactId, GroupId, Ordinal, TenantId},
    machine::history_key,
};
use tandem_node::cluster::replica::Replica;
use tandem_raft_store::{
    DirectoryState, Expected, NoObserver, Options, Row, Start, Store, StoreHandle, survey,
};
use tandem_routing::{
    entity::{AgentInterval, QueueInterval},
    name::{CallerNumber, Name},
    time::{ClusterTime, Millis, UtcMillis},
};

use tandem_seed::Dice;

use crate::{Client, percentile};

const GROUP: GroupId = GroupId(0);
const NAMES: u64 = 1_000;
const CONTACTS_PER_QUARTER: u64 = 521;
const RECORD_DAYS: u64 = 30;
const AGENT_QUARTER_DAYS: u64 = 35;
const DAY_MS: u64 = Grain::Day.ms();
const ZONE: &str = "Europe/Berlin";

/// The contacts of each quarter, as they were generated.
type Offered = BTreeMap<u64, u64>;

pub(crate) async fn run(report: &mut Report, programs: &Path) -> Result<()> {
    let (short, long) = (measure(programs, 2).await?, measure(programs, 400).await?);
    report.heading("A node's history, and reports of 31 days by the days of Berlin");
    let head = [
        "days",
        "on disk MB",
        "one queue s",
        "all queues s",
        "all, a year by months s",
        "a search s",
        "memory MB",
    ];
    report.table(&head, &[short, long].map(|row| row.map(number).to_vec()));
    report.judge("on disk", long[1] / 1e3, Bound::AtMost, 2.0, "GB");
    report.judge("a month of one queue", long[2], Bound::AtMost, 0.2, "s");
    report.judge("a month of all queues", long[3], Bound::AtMost, 2.0, "s");
    report.judge(
        "more memory than with two days",
        (long[6] - short[6]).max(0.0),
        Bound::AtMost,
        50.0,
        "MB",
    );
    Ok(())
}

async fn measure(programs: &Path, days: u64) -> Result<[f64; 7]> {
    let dir = tempfile::tempdir()?;
    let mut cluster = LocalCluster::prepare(
        Plan::sites(dir.path(), programs, [127, 95], &CITIES[..1], Arc::new(Loopback)).with_web(),
    )?;
    cluster.found().await?;
    busy::add_user(&cluster, "ada --role admin", Client::PASSWORD)?;
    let client = Client::sign_in(&cluster, 0).await?;
    client.call("Queues/Put", json!({"queue": {"name": "pattern"}})).await?;
    client
        .call("Queues/PutNumber", json!({"number": {"number": "pattern", "queue": "pattern"}}))
        .await?;
    let added = client.call("Contacts/Add", json!({"to": "pattern", "channel": "chat"})).await?;
    client.call("Contacts/End", json!({"id": added["id"]})).await?;
    cluster.stop_node(0)?;

    let now_ms = jiff::Timestamp::now().as_millisecond().unsigned_abs();
    let (today, home) = (now_ms - now_ms % DAY_MS, cluster.places()[0].dir.clone());
    let offered = generate(&home.join("data"), today, days).await?;
    let added_up =
        || Ok(fs::read_to_string(home.join("node.log"))?.matches("past days are added up").count());
    let before: Result<usize> = added_up();
    let (before, began) = (before?, Instant::now());
    cluster.start_node(0)?;
    while added_up()? == before {
        ensure!(
            began.elapsed() < Duration::from_secs(600),
            "the node does not add its days up: {}",
            cluster.tail(0)
        );
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    // In life that work is spread over the days, and leaves no memory behind.
    cluster.stop_node(0)?;
    cluster.start_node(0)?;
    cluster.until_answers(0).await?;
    cluster.until_up(&[0]).await?;

    let client = Client::sign_in(&cluster, 0).await?;
    let month = json!({"by": "day", "time_zone": ZONE, "from_utc_ms": today - 31 * DAY_MS, "to_utc_ms": today});
    let with = |more: Value| {
        Value::Object(
            month
                .as_object()
                .into_iter()
                .chain(more.as_object())
                .flatten()
                .map(|(key, value)| (key.clone(), value.clone()))
                .collect(),
        )
    };
    let year = with(json!({"by": "month", "from_utc_ms": today - 365 * DAY_MS}));
    let search =
        json!({"queue": "queue-7", "from_utc_ms": today - 2 * DAY_MS, "to_utc_ms": today - DAY_MS});
    let mut times = Vec::new();
    for (call, request) in [
        ("Statistics/Report", with(json!({"name": "queue-7"}))),
        ("Statistics/Report", month.clone()),
        ("Statistics/Report", year),
        ("Contacts/Search", search),
    ] {
        let mut each = Vec::new();
        for _ in 0..3 {
            let began = Instant::now();
            ensure!(
                !all_pages(&client, call, request.clone()).await?.is_empty(),
                "{request} finds nothing"
            );
            each.push(began.elapsed().as_secs_f64());
        }
        times.push(percentile(&mut each, 50)?);
    }
    let status = fs::read_to_string(format!("/proc/{}/status", cluster.node(0)?.pid()))?;
    let memory_kb = status.lines().find_map(|line| {
        line.strip_prefix("VmRSS:")?.trim().strip_suffix(" kB")?.parse::<f64>().ok()
    });

    // All days and months, so both changes of summer time are among them.
    for by in ["day", "month"] {
        let rows = all_pages(
            &client,
            "Statistics/Report",
            with(json!({"by": by, "together": true, "from_utc_ms": 0})),
        )
        .await?;
        let begins: Vec<u64> =
            rows.iter().filter_map(|row| row["start_utc_ms"].as_u64()).chain([today]).collect();
        for (row, period) in rows.iter().zip(begins.windows(2)) {
            let generated: u64 = offered.range(period[0]..period[1]).map(|(_, count)| count).sum();
            ensure!(row["offered"] == generated, "{generated} were generated for {row}");
        }
    }
    cluster.kill_site(0)?;
    let size =
        Command::new("du").args(["--summarize", "--bytes"]).arg(home.join("data")).output()?.stdout;
    let bytes: f64 =
        String::from_utf8(size)?.split_whitespace().next().context("a size")?.parse()?;
    Ok([
        days as f64,
        bytes / 1e6,
        times[0],
        times[1],
        times[2],
        times[3],
        memory_kb.context("VmRSS")? / 1e3,
    ])
}

async fn all_pages(client: &Client, call: &str, mut request: Value) -> Result<Vec<Value>> {
    let mut rows = Vec::new();
    while request["page_token"] != "" {
        let mut page = client.call(call, request.clone()).await?;
        for list in ["queues", "records"] {
            rows.extend(page[list].as_array_mut().map(std::mem::take).unwrap_or_default());
        }
        request["page_token"] = page["next_page_token"].take();
    }
    Ok(rows)
}

/// Opens the store of a stopped node.
pub(crate) fn open(data: &Path) -> Result<StoreHandle<Replica>> {
    let DirectoryState::Node(found) = survey(data)? else { anyhow::bail!("the node has no data") };
    let start =
        Start::Resume(Expected { cluster: found.identity.cluster, node: found.identity.node });
    let options = Options::new(data, start, |fatal| eprintln!("{fatal}"));
    Ok(Store::open::<Replica>(&options, NoObserver)?.handle)
}

async fn generate(data: &Path, today: u64, days: u64) -> Result<Offered> {
    let store = open(data)?;
    let key = |ordinal| history_key(GROUP, ContactId { group: GROUP, ordinal: Ordinal(ordinal) });
    let (_, pattern) =
        store.history_between(&key(0), &key(u64::MAX), 1)?.pop().context("an ended contact")?;
    store.history_remove(key(0), key(u64::MAX)).await?;
    let names = |kind: &str| {
        (0..NAMES).map(|at| format!("{kind}{at}").parse()).collect::<Result<Vec<Name>, _>>()
    };
    let mut days_of = Generator {
        pattern: EndedContact::read(&pattern).context("a contact's row")?,
        names: [names("queue-")?, names("+442079460")?, names("agent.name")?],
        offered: Offered::new(),
        contacts: 1 << 32,
        dice: Dice::new(days),
    };
    for days_ago in (1..=days).rev() {
        store.history_import(days_of.day(today - days_ago * DAY_MS, days_ago)).await?;
    }
    store.close().await?;
    Ok(days_of.offered)
}

struct Generator {
    pattern: EndedContact,
    /// Of queues, numbers and agents.
    names: [Vec<Name>; 3],
    offered: Offered,
    contacts: u64,
    dice: Dice,
}

impl Generator {
    fn day(&mut self, day: u64, days_ago: u64) -> Vec<Row> {
        let (mut rows, mut agents, mut of_day) =
            (Vec::new(), BTreeMap::new(), BTreeMap::<u64, AgentInterval>::new());
        let place = |subject, grain, begins| Place::first(subject, grain, UtcMillis(begins));
        for begins in (0..96).map(|quarter| day + quarter * Grain::Quarter.ms()) {
            let mut queues = BTreeMap::<u64, QueueInterval>::new();
            for _ in 0..CONTACTS_PER_QUARTER {
                self.contacts += 1;
                let mut draw = |below: u64| self.dice.below(below);
                // A third of the agents is at work, for eight hours.
                let (queue, agent) =
                    (draw(NAMES), draw(NAMES / 3) * 3 + (begins - day) / (DAY_MS / 3));
                let (waited, talk) = (Millis(draw(60_000)), Millis(draw(600_000)));
                let mut sums = QueueInterval {
                    offered: 1,
                    offers: 1,
                    handled: 1,
                    talk,
                    wrap_up: Millis(draw(30_000)),
                    ..<_>::default()
                };
                sums.count_answer(waited, Millis(draw(8_000)), Millis(20_000));
                queues.entry(queue).or_default().add(&sums);
                let QueueInterval { wrap_up, ringing, .. } = sums;
                let worked = AgentInterval {
                    offers: 1,
                    answered: 1,
                    talk,
                    wrap_up,
                    ringing,
                    available: Millis(draw(300_000)),
                    ..<_>::default()
                };
                for sums in [&mut agents, &mut of_day] {
                    sums.entry(agent).or_default().add(&worked);
                }
                if days_ago <= RECORD_DAYS {
                    let caller = draw(10_000_000);
                    rows.extend(self.record(begins, [queue, agent, caller], talk));
                }
            }
            self.offered.insert(begins, CONTACTS_PER_QUARTER);
            for (subject, names) in [Subject::Queue, Subject::Number].into_iter().zip(&self.names) {
                rows.extend(place(subject, Grain::Quarter, begins).blocks(
                    GROUP,
                    ClusterTime(0),
                    named(names, queues.clone()),
                ));
            }
            // Of old days a node keeps only the agents' hours.
            let grain = if days_ago <= AGENT_QUARTER_DAYS { Grain::Quarter } else { Grain::Hour };
            if (begins + Grain::Quarter.ms()).is_multiple_of(grain.ms()) {
                let sums = named(&self.names[2], std::mem::take(&mut agents));
                rows.extend(place(Subject::Agent, grain, begins - begins % grain.ms()).blocks(
                    GROUP,
                    ClusterTime(0),
                    sums,
                ));
            }
        }
        rows.extend(
            place(Subject::Agent, Grain::Day, day)
                .blocks(GROUP, ClusterTime(0), named(&self.names[2], of_day))
                .into_iter()
                .filter(|_| days_ago > AGENT_QUARTER_DAYS),
        );
        rows
    }

    fn record(&self, began: u64, [queue, agent, caller]: [u64; 3], lasted: Millis) -> Option<Row> {
        let name = |kind: usize, at: u64| self.names[kind].get(usize::try_from(at).ok()?).cloned();
        let mut ended = self.pattern.clone();
        ended.contact.id.ordinal = Ordinal(self.contacts);
        ended.contact.caller = CallerNumber::new(&format!("+44163{caller:07}"));
        let record = ended.record.as_mut()?;
        (record.began, record.way.queues, record.way.talks) =
            (UtcMillis(began), vec![name(0, queue)?], vec![Talk { agent: name(2, agent), lasted }]);
        let row = ended.stored(GROUP);
        Some((row.key, row.value?))
    }
}

fn named<T>(names: &[Name], sums: BTreeMap<u64, T>) -> impl Iterator<Item = (TenantId, &str, T)> {
    sums.into_iter().filter_map(|(at, sums)| {
        Some((TenantId::DEFAULT, names.get(usize::try_from(at).ok()?)?.as_str(), sums))
    })
}
