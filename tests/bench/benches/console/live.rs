//! 200 consoles at the leader of a large, busy center: one Chromium, and plain readers of the stream.
//!
//! The contacts are chats. They take the same way through the queue as calls, and need neither audio nor 10,000 phones.

use std::{
    fs,
    io::{BufRead, BufReader},
    path::Path,
    process::{Command, Stdio},
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use futures_util::{StreamExt, TryStreamExt, stream};
use http_body_util::BodyExt;
use serde_json::{Value, json};
use tandem_bench::report::{Bound, Report, number};
use tandem_chaos::{
    center::{self, QueueSetup},
    cluster::{CITIES, LocalCluster, Loopback, Plan, Timing},
    demo::busy,
};
use tandem_node::rpc::contacts_client::ContactsClient;
use tandem_proto::api::v1 as api;
use tokio::{runtime::Builder, task::JoinSet};
use tonic::transport::Channel;

use crate::{Client, percentile};

const AGENTS: usize = 10_000;
pub(crate) const QUEUES: usize = 1_000;
const CONSOLES: usize = 200;
const CONTACT_EVERY: Duration = Duration::from_millis(10);
const TALK: Duration = Duration::from_secs(10);
pub(crate) const PAIRS: usize = 7;
/// Contacts of one measurement.
const CONTACTS: usize = 1_200;

pub(crate) async fn run(report: &mut Report, programs: &Path) -> Result<()> {
    let dir = tempfile::tempdir()?;
    let mut cluster = large_center(dir.path(), programs, 3).await?;
    let (leader, mut talks) = (cluster.leader().await?, JoinSet::new());
    let client = Client::sign_in(&cluster, leader).await?;
    measure(&cluster, leader, &mut talks).await?;

    let (mut rows, mut p99s, mut costs) = (Vec::new(), [Vec::new(), Vec::new()], Vec::new());
    let (mut lags, mut longest_task, mut bytes) = (Vec::new(), 0.0_f64, 0.0_f64);
    // Readers and browser stand for other people's computers, so they give way to the nodes and to the measuring client.
    let give_way = || rustix::process::setpriority_process(None, 19).expect("anybody may be nicer");
    let elsewhere = Box::leak(Box::new(
        Builder::new_multi_thread()
            .worker_threads(1)
            .on_thread_start(give_way)
            .enable_all()
            .build()?,
    ));
    for _ in 0..PAIRS {
        let alone = measure(&cluster, leader, &mut talks).await?;
        let mut readers = JoinSet::new();
        let opening = (1..CONSOLES).map(|_| {
            let (web, token) = (cluster.web(leader, None), client.token.clone());
            let open = async move {
                anyhow::Ok(web?.open("Center/Watch", &token, &json!({})).await?.into_body())
            };
            elsewhere.spawn(open)
        });
        let mut opened = stream::iter(opening).buffered(10);
        while let Some(body) = opened.next().await {
            let mut body = body??;
            readers.spawn_on(
                async move { while let Some(Ok(_)) = body.frame().await {} },
                elsewhere.handle(),
            );
        }
        let mut browser = Command::new("nice");
        browser
            .arg("node")
            .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../console/tests/lag.mjs"));
        browser.envs([
            ("CONSOLE", cluster.web_url(leader)),
            ("PASSWORD", Client::PASSWORD.to_owned()),
        ]);
        let mut browser =
            browser.current_dir(dir.path()).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let mut said = BufReader::new(browser.stdout.take().context("its output")?).lines();
        tokio::task::block_in_place(|| said.next()).context("the browser has not started")??;
        let beside = measure(&cluster, leader, &mut talks).await?;
        ensure!(readers.try_join_next().is_none(), "a reader's stream has ended");
        drop(browser.stdin.take());
        let seen: Value =
            serde_json::from_str(&said.next().context("the browser has said nothing")??)?;
        browser.wait()?;
        lags.extend(seen["lags_ms"].as_array().into_iter().flatten().filter_map(Value::as_f64));
        longest_task = longest_task.max(seen["longest_task_ms"].as_f64().context("a time")?);
        bytes = bytes.max(seen["bytes"].as_f64().context("a size")?);
        rows.push([alone, beside].concat().into_iter().map(number).collect());
        p99s[0].push(alone[1]);
        p99s[1].push(beside[1]);
        costs.push(beside[2] - alone[2]);
    }
    report.heading("A decision, and the leader's processor, alone and beside 200 consoles");
    report.table(
        &[
            "alone: median ms",
            "p99 ms",
            "% of a core",
            "beside them: median ms",
            "p99 ms",
            "% of a core",
        ],
        &rows,
    );
    report.say(&format!(
        "\nThe page is {} ms behind in the median of {} looks.",
        number(percentile(&mut lags, 50)?),
        lags.len()
    ));
    report
        .say(&format!("Its longest task took {} ms (0: none took over 50).", number(longest_task)));
    report.judge(
        "the page behind the log, at most",
        percentile(&mut lags, 100)?,
        Bound::AtMost,
        500.0,
        "ms",
    );
    report.judge("loaded", bytes / 1e3, Bound::AtMost, 150.0, "kB");
    report.judge(
        "median cost of the consoles",
        percentile(&mut costs, 50)?,
        Bound::AtMost,
        10.0,
        "% of a core",
    );
    let times = percentile(&mut p99s[1], 50)? / percentile(&mut p99s[0], 50)?;
    report.judge("median p99 beside them", times, Bound::AtMost, 1.3, "of that alone");
    (0..3).try_for_each(|site| cluster.kill_site(site))
}

pub(crate) async fn large_center(
    dir: &Path,
    programs: &Path,
    sites: usize,
) -> Result<LocalCluster> {
    let plan = Plan::sites(dir, programs, [127, 94], &CITIES[..sites], Arc::new(Loopback));
    let plan = Plan { timing: Timing::BETWEEN_CITIES, ..plan.with_web() };
    let mut cluster = LocalCluster::prepare(plan)?;
    cluster.found().await?;
    staff(&cluster).await?;
    Ok(cluster)
}

/// Each agent serves three queues.
async fn staff(cluster: &LocalCluster) -> Result<()> {
    let queues: Vec<_> =
        (0..QUEUES).map(|at| QueueSetup::new(&format!("q{at}"), &format!("n{at}"), "")).collect();
    stream::iter(queues.chunks(20))
        .map(Ok)
        .try_for_each_concurrent(None, |some| center::configure(cluster, some, &[]))
        .await?;
    let api = &cluster.api(0)?;
    let hire = async |at: usize| {
        let sites = &cluster.plan().sites;
        // Each thousand agents sit one site further, so that every queue has some everywhere.
        let (name, site) =
            (format!("agent{at}"), sites[(at + at / QUEUES) % sites.len()].name.clone());
        let queues = [0, 1, 7].map(|next| format!("q{}", (at + next) % QUEUES)).into();
        api.put_agent(api::PutAgentRequest {
            name: name.clone(),
            site,
            queues,
            capacity: [("chat".to_owned(), 1)].into(),
            ..<_>::default()
        })
        .await?;
        api.log_in(&name).await
    };
    stream::iter(0..AGENTS).map(Ok).try_for_each_concurrent(64, hire).await?;
    busy::add_user(cluster, "ada --role admin", Client::PASSWORD)
}

/// The median and the 99th percentile of a contact's admission in milliseconds, and the node's share of a core in percent.
pub(crate) async fn measure(
    cluster: &LocalCluster,
    node: usize,
    talks: &mut JoinSet<Result<()>>,
) -> Result<[f64; 3]> {
    let ticks = || {
        let stat = fs::read_to_string(format!("/proc/{}/stat", cluster.node(node)?.pid()))?;
        anyhow::Ok(
            stat.split(' ')
                .skip(13)
                .take(2)
                .filter_map(|ticks| ticks.parse::<f64>().ok())
                .sum::<f64>(),
        )
    };
    let client = ContactsClient::new(cluster.api(node)?.channel());
    let (began, before, mut pace) =
        (Instant::now(), ticks()?, tokio::time::interval(CONTACT_EVERY));
    let (times, mut taken) = tokio::sync::mpsc::unbounded_channel();
    for at in 0..CONTACTS {
        pace.tick().await;
        talks.spawn(chat(client.clone(), at * 7 % QUEUES, times.clone()));
        if let Some(Err(error)) = talks.try_join_next().transpose()? {
            bail!("a chat has failed: {error:#}");
        }
    }
    // A tick is a hundredth of a second.
    let share = (ticks()? - before) / began.elapsed().as_secs_f64();
    let mut all = Vec::new();
    drop(times);
    while taken.recv_many(&mut all, CONTACTS).await > 0 {}
    Ok([percentile(&mut all, 50)?, percentile(&mut all, 99)?, share])
}

async fn chat(
    mut client: ContactsClient<Channel>,
    queue: usize,
    times: tokio::sync::mpsc::UnboundedSender<f64>,
) -> Result<()> {
    let began = Instant::now();
    let request = api::AddContactRequest {
        to: format!("n{queue}"),
        channel: "chat".to_owned(),
        ..<_>::default()
    };
    let id = client.add(request).await?.into_inner().id;
    times.send(began.elapsed().as_secs_f64() * 1e3)?;
    drop(times);
    let agent = client
        .show(api::ShowContactRequest { id: id.clone(), ..<_>::default() })
        .await?
        .into_inner()
        .agent;
    client.accept(api::AnswerContactRequest { id: id.clone(), agent, ..<_>::default() }).await?;
    tokio::time::sleep(TALK).await;
    client.end(api::EndContactRequest { id, by: "agent".to_owned(), ..<_>::default() }).await?;
    Ok(())
}
