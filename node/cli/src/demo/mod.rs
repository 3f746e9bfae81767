//! `tandem demo`: three sites on loopback, with a busy center of test callers and agents.

mod campaign;
mod forms;
mod past;
mod past_forms;
mod sites;
mod staff;

use std::{
    fs,
    path::PathBuf,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use clap::{Args, ValueEnum};
use futures_util::future::try_join_all;
use rustix::process::{Signal, set_parent_process_death_signal};
use tandem_drill::crowd;
use tandem_node::{
    entropy::random_u64,
    rpc::{agents_client::AgentsClient, cluster_client::ClusterClient},
};
use tandem_phone::{
    AnswerPolicy, CallPlan, CallerConfig, HangUp, KeepAlive, PhoneConfig, Server, World,
    WorldOptions,
};
use tandem_proto::api::v1 as api;
use tandem_routing::time::UtcMillis;
use tokio::signal::unix::{SignalKind, signal};

use self::{
    sites::{API_PORT, CITIES, CLUSTER_PORT, Place, Processes, SIP_PORT, SITES, WEB_PORT},
    staff::{NEWCOMER, SUPERVISOR, USERS, WIDGET_NUMBER},
};
use super::{
    CliError, Connection,
    connect::{Session, block_on},
    output::{self, Form},
};

/// What the center gets besides its files. Spaces part the words.
const FURNISHING: [&str; 12] = [
    "queue set sales --display-name Sales --record always --record-percent 25 --record-keep-days 1 --script sales-call",
    "queue set support --display-name Support --survey after-call",
    "queue set website --script sales-call",
    "queue set billing --display-name Billing",
    "queue set returns --display-name Returns",
    "alert put long-waits --when longest-wait --amber 30 --red 60",
    "alert put poor-service --when service-level --amber 70 --red 50 --for 30",
    "alert put long-calls --when talk --amber 75 --red 150",
    "alert put long-breaks --when break --amber 900",
    "report put weekly --title Teams --of team --period last-week --by day --time-zone Europe/London",
    "forecast set --zone Europe/London --absence 5",
    "forecast mark tomorrow --hours 09:00-13:00 --percent 30 --queue sales --note Newsletter",
];
/// Bounds a hang.
const WITHIN_MS: u64 = 30_000;
const LOOK_EVERY: Duration = Duration::from_millis(20);

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// The demo starts its nodes and relays so, which spares it a second program.
    #[arg(long, hide = true, requires = "config")]
    part: Option<Part>,
    #[arg(long, hide = true, requires = "part")]
    config: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    Node,
    Relay,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), CliError> {
    let local = |error: anyhow::Error| CliError::Local(format!("{error:#}"));
    match arguments.part.zip(arguments.config.as_deref()) {
        Some((part, file)) => play(part, file).map_err(local),
        None => block_on(async { until_interrupted().await.map_err(local) }),
    }
}

fn play(part: Part, file: &std::path::Path) -> Result<()> {
    // Even a demo that is killed leaves no process.
    set_parent_process_death_signal(Some(Signal::KILL))?;
    match part {
        Part::Node => Ok(tandem_node::run::run(file, tandem_console::FILES)?),
        Part::Relay => tandem_media_relay::serve(&tandem_media_relay::config::load(file)?),
    }
}

async fn until_interrupted() -> Result<()> {
    let [interrupt, terminate, hang_up] =
        [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()].map(signal);
    let (mut interrupt, mut terminate, mut hang_up) = (interrupt?, terminate?, hang_up?);
    let dir = tempfile::Builder::new()
        .prefix("tandem-demo-")
        .tempdir()
        .context("no folder can be made; check TMPDIR")?;
    let (place, _claim) = Place::find(dir.path())?;
    let (mut processes, began) = (Processes::new(&place), Instant::now());
    output::say("Starting three sites on this machine.");
    let show = async {
        place.prepare().await?;
        // A new one each time, because other users of this machine can reach the ports.
        let password = format!("{:016x}", random_u64());
        let now = UtcMillis(jiff::Timestamp::now().as_millisecond().try_into()?);
        let wallboard_token = tokio::select! {
            ended = processes.keep() => return ended,
            token = found(&place, &password) => token?,
        };
        processes.stop_nodes().await?;
        past::write(&place, now).await.context("the demo's history cannot be written")?;
        tokio::try_join!(processes.keep(), keep_busy(&place, began, &password, &wallboard_token))
            .map(drop)
    };
    let ended = tokio::select! {
        ended = show => ended,
        _ = interrupt.recv() => Ok(()),
        _ = terminate.recv() => Ok(()),
        _ = hang_up.recv() => Ok(()),
    };
    processes.end().await;
    dir.close().with_context(|| format!("{} cannot be removed", place.dir.display()))?;
    ended
}

/// Founds the cluster and gives it its queues, agents and users. Returns the token of a wallboard.
async fn found(place: &Place, password: &str) -> Result<String> {
    let listens = async |site, port| {
        while tokio::net::TcpStream::connect(place.address(site, 1, port)).await.is_err() {
            tokio::time::sleep(LOOK_EVERY).await;
        }
    };
    listens(0, API_PORT).await;
    place.tandem(&["cluster", "init"]).await?;
    for site in 1..SITES.len() {
        listens(site, CLUSTER_PORT).await;
        place
            .tandem(&["cluster", "join", &place.address(site, 1, CLUSTER_PORT).to_string()])
            .await?;
    }
    let numbers = crowd::NUMBERS.iter().zip(["sales", "support"]);
    let numbers: String = numbers
        .map(|(number, queue)| format!("\n[[number]]\nnumber = {number:?}\nqueue = {queue:?}\n"))
        .collect();
    fs::write(
        place.dir.join("center.toml"),
        format!("{}{numbers}{}{}", crowd::CENTER, staff::document()?, forms::DOCUMENT),
    )?;
    fs::write(place.dir.join("password"), password)?;
    place.tandem(&["config", "apply", "center.toml", "--yes"]).await?;
    let users = USERS
        .map(|(name, options, _)| format!("user put {name} {options} --password-file password"));
    let widget = format!("widget put {WIDGET_NUMBER} --origin {}", console(place));
    let commands = users.iter().chain([&widget]).map(String::as_str).chain(FURNISHING);
    try_join_all(commands.map(async |words| place.tandem(&Vec::from_iter(words.split(' '))).await))
        .await?;
    for words in staff::patterns() {
        place.tandem(&Vec::from_iter(words.iter().map(String::as_str))).await?;
    }
    campaign::found(place).await?;
    let session = session(place)?;
    forms::put_articles(&session).await?;
    for name in staff::agents().into_iter().map(|agent| agent.name).chain([SUPERVISOR.to_owned()]) {
        let request =
            api::SetPasswordRequest { name, password: password.to_owned(), ..<_>::default() };
        session.change(&request, AgentsClient::set_password).await?;
    }
    place.tandem(&["token", "create", "hall", "--role", "wallboard"]).await
}

fn console(place: &Place) -> String {
    format!("https://{}", place.address(1, 1, WEB_PORT))
}

fn session(place: &Place) -> Result<Session> {
    let (node, certs) = (vec![place.address(0, 1, API_PORT).to_string()], place.certs());
    Ok(Session::by_certificate(&Connection {
        node,
        certs,
        tenant: None,
        output: Form::Table,
        timeout: None,
    })?)
}

async fn until_all_take_calls(place: &Place) -> Result<()> {
    let session = session(place)?;
    let all_take_calls = async || {
        let status = session.look(&api::StatusRequest::default(), ClusterClient::status).await;
        status.is_ok_and(|status| status.nodes.iter().all(|node| node.takes_calls == "yes"))
    };
    let wait = async {
        while !all_take_calls().await {
            tokio::time::sleep(LOOK_EVERY).await;
        }
    };
    tokio::time::timeout(Duration::from_millis(WITHIN_MS), wait)
        .await
        .context("the nodes do not come up")
}

async fn keep_busy(
    place: &Place,
    began: Instant,
    password: &str,
    wallboard_token: &str,
) -> Result<()> {
    until_all_take_calls(place).await?;
    let (agents, session) = (staff::agents(), session(place)?);
    let opened = UtcMillis(jiff::Timestamp::now().as_millisecond().try_into()?);
    let world = World::start(WorldOptions::default()).await?;
    let nodes_from = |first: usize| {
        (0..SITES.len())
            .map(move |next| Server::udp(place.address((first + next) % SITES.len(), 1, SIP_PORT)))
    };
    for (name, site) in
        agents.iter().map(|agent| (agent.name.as_str(), agent.site)).chain([(SUPERVISOR, 1)])
    {
        let config = PhoneConfig {
            keep_alive: KeepAlive::Options { every_ms: 2_000 },
            failover_after_ms: Some(1_000),
            ..PhoneConfig::new(name, name, place.address(site, 100, 0))
                .registering(password, nodes_from(site).collect())
                .with_policy(AnswerPolicy::answer_after(1_000))
        };
        world.phone(config).await?.wait_registered(WITHIN_MS).await?;
    }
    for agent in &agents {
        let request = api::LogInRequest { name: agent.name.clone(), ready: true, ..<_>::default() };
        session.change(&request, AgentsClient::log_in).await?;
    }
    let (mut trunks, at_work) = (Vec::new(), u32::try_from(agents.len())?);
    for (at, site) in SITES.iter().enumerate() {
        let config = CallerConfig::new(
            site,
            place.address(SITES.len(), at as u8 + 1, 0),
            nodes_from(at).collect(),
        );
        trunks.push(
            world
                .caller(CallerConfig {
                    failover_after_ms: Some(1_000),
                    progress_after_ms: Some(5_000),
                    ..config
                })
                .await?,
        );
    }
    // The center is busy from its first moment.
    let mut first = None;
    for (at, trunk) in (0..u64::from(at_work) * 2 / 3).zip(trunks.iter().cycle()) {
        let plan =
            CallPlan::to(crowd::NUMBERS[at as usize % 2]).from(&format!("+441632961{at:03}"));
        first.get_or_insert(
            trunk
                .call(plan.hanging_up(HangUp::AfterAgentHeard { ms: 10_000 + at * 5_000 }))
                .await?,
        );
    }
    first
        .context("there is no trunk")?
        .wait_for(WITHIN_MS, "an agent", |call| !call.media.senders.is_empty())
        .await?;

    let _customers = campaign::start(place, &world).await?;
    let nodes: Vec<String> =
        (0..SITES.len()).map(|site| place.address(site, 1, API_PORT).to_string()).collect();
    let users: String =
        USERS.iter().map(|(name, _, role)| format!("\n          {name:8} {role}")).collect();
    let console = console(place);
    let invitation = format!(
        "The first caller reached an agent after {:.1} s. {at_work} agents are at work in {}, and have 30 days of made-up history.\n\n\
         Console:  {console}/#/drills\nSign in:  {}\nPassword: {password}\n\n\
         Wallboard, without a sign-in: {console}/#/wallboard?token={wallboard_token}\n\n\
         To talk, sign in as {NEWCOMER} and press \"Start shift\". Then call from another tab: {console}/call.html?number={WIDGET_NUMBER}\n\n\
         The browser warns, because the demo has made its own certificate. Press \"Run a drill\" to watch a city fail.\n\
         Or, in another terminal:\n\n  export TANDEM_CERTS={} TANDEM_NODE={}\n  tandem drill run site-loss\n\n\
         Ctrl-C ends the demo and removes its files.",
        began.elapsed().as_secs_f64(),
        CITIES.join(", "),
        users.trim_start(),
        place.certs().display(),
        nodes.join(","),
    );
    output::print(Form::Table, &(), |()| invitation)?;
    tokio::spawn(forms::review_first_calls(session, opened));
    crowd::call_for_ever(trunks, at_work, random_u64()).await
}
