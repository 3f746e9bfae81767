//! `tandem demo`: three sites on loopback, with a busy center of test callers and agents.

mod sites;

use std::{fs, path::PathBuf, time::Instant};

use anyhow::{Context, Result};
use clap::{Args, ValueEnum};
use rustix::process::{Signal, set_parent_process_death_signal};
use tandem_drill::crowd;
use tandem_node::{entropy::random_u64, rpc::agents_client::AgentsClient};
use tandem_phone::{
    AnswerPolicy, CallPlan, CallerConfig, HangUp, KeepAlive, PhoneConfig, Server, World,
    WorldOptions,
};
use tandem_proto::api::v1 as api;
use tokio::signal::unix::{SignalKind, signal};

use self::sites::{API_PORT, CLUSTER_PORT, Place, Processes, SIP_PORT, SITES, WEB_PORT};
use super::{
    CliError, Connection,
    connect::{Session, block_on},
    output::{self, Form},
};

const AGENTS: u16 = 18;
/// Bounds a hang.
const WITHIN_MS: u64 = 30_000;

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
        tokio::try_join!(processes.keep(), keep_busy(&place, began)).map(drop)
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

/// Founds the cluster and gives it its queues, agents and an administrator.
async fn found(place: &Place, password: &str) -> Result<()> {
    let listens = async |site, port| {
        while tokio::net::TcpStream::connect(place.address(site, 1, port)).await.is_err() {
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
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
    fs::write(place.dir.join("center.toml"), format!("{}{numbers}", crowd::CENTER))?;
    fs::write(place.dir.join("password"), password)?;
    let admin = [
        "user",
        "put",
        "ada",
        "--role",
        "admin",
        "--right",
        "caller-numbers,recordings",
        "--password-file",
        "password",
    ];
    tokio::try_join!(
        place.tandem(&["config", "apply", "center.toml", "--yes"]),
        place.tandem(&admin)
    )?;

    let (node, certs) = (vec![place.address(0, 1, API_PORT).to_string()], place.certs());
    let session = Session::by_certificate(&Connection {
        node,
        certs,
        tenant: None,
        output: Form::Table,
        timeout: None,
    })?;
    for at in 0..usize::from(AGENTS) {
        // Each site gets every kind of agent, so that the loss of any is survived.
        let skills: &[&str] =
            [&["sales"][..], &["support"], &["sales", "support"]][at / SITES.len() % 3];
        let queues = skills.iter().chain(&["billing", "returns"]).map(|&queue| queue.to_owned());
        let put = api::PutAgentRequest {
            name: agent(at),
            site: SITES[at % SITES.len()].to_owned(),
            skills: skills.iter().map(|&skill| (skill.to_owned(), 5)).collect(),
            queues: queues.collect(),
            password: password.to_owned(),
            ..<_>::default()
        };
        session.change(&put, AgentsClient::put).await?;
        session
            .change(
                &api::LogInRequest { name: agent(at), ready: true, ..<_>::default() },
                AgentsClient::log_in,
            )
            .await?;
    }
    Ok(())
}

fn agent(at: usize) -> String {
    format!("agent{at:02}")
}

async fn keep_busy(place: &Place, began: Instant) -> Result<()> {
    // A new one each time, because other users of this machine can reach the ports.
    let password = format!("{:016x}", random_u64());
    found(place, &password).await?;
    let world = World::start(WorldOptions::default()).await?;
    let nodes_from = |first: usize| {
        (0..SITES.len())
            .map(move |next| Server::udp(place.address((first + next) % SITES.len(), 1, SIP_PORT)))
    };
    for at in 0..usize::from(AGENTS) {
        let (name, site) = (agent(at), at % SITES.len());
        let config = PhoneConfig {
            keep_alive: KeepAlive::Options { every_ms: 2_000 },
            failover_after_ms: Some(1_000),
            ..PhoneConfig::new(&name, &name, place.address(site, 100, 0))
                .registering(&password, nodes_from(site).collect())
                .with_policy(AnswerPolicy::answer_after(1_000))
        };
        world.phone(config).await?.wait_registered(WITHIN_MS).await?;
    }
    let mut trunks = Vec::new();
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
    for (at, trunk) in (0..u64::from(AGENTS) * 2 / 3).zip(trunks.iter().cycle()) {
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

    let nodes: Vec<String> =
        (0..SITES.len()).map(|site| place.address(site, 1, API_PORT).to_string()).collect();
    let invitation = format!(
        "The first caller reached an agent after {:.1} s. {AGENTS} agents are at work in {}.\n\n\
         Console:  https://{}/#/drills\nSign in:  ada\nPassword: {password}\n\n\
         The browser warns, because the demo has made its own certificate. Press \"Run a drill\" to watch a city fail.\n\
         Or, in another terminal:\n\n  export TANDEM_CERTS={} TANDEM_NODE={}\n  tandem drill run site-loss\n\n\
         Ctrl-C ends the demo and removes its files.",
        began.elapsed().as_secs_f64(),
        SITES.join(", "),
        place.address(1, 1, WEB_PORT),
        place.certs().display(),
        nodes.join(","),
    );
    output::print(Form::Table, &(), |()| invitation)?;
    crowd::call_for_ever(trunks, AGENTS.into(), random_u64()).await
}
