//! The demo: three sites, one queue, real calls; a leader and a whole site die, callers do not
//! notice, and their phones say so.
//!
//! `options` is the command line, `pace` the time table, `story` the phases, `voice` what queues say, `frame` and `view` how it is shown, `verdict` how
//! it ends, `busy` what goes on under `--stay`. What is on stage (callers, agents, the board) is in [`crate::scene`].

pub mod busy;
mod frame;
mod options;
mod pace;
mod story;
mod verdict;
mod view;
mod voice;

use std::{
    env, fs,
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
    process::ExitCode,
    sync::Arc,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use tandem_phone::{AnswerPolicy, Caller, World, WorldOptions};
use tokio::{
    signal::unix::{SignalKind, signal},
    time::Instant,
};

pub use options::{Display, Options, Output};
pub use verdict::{figures, sentence};

use crate::{
    center::{self, AgentSetup},
    check::{Allowances, Evidence, Judgement, judge},
    cluster::{LocalCluster, Plan, Timing},
    evidence,
    folder::RunFolder,
    ports,
    pressure::Pressure,
    record::Recorder,
    report::{self, Run},
    scene::{self, Board, Crowd, LINES, NUMBERS, Note, Watch},
};
use pace::Pace;
use story::{Step, Story};
use verdict::Document;
use view::{Shown, View};

/// Something was lost.
const EXIT_LOST: u8 = 3;
/// How long phones may take to hang up and leave.
const LEAVE_MS_MAX: u64 = 3_000;
/// The user and password of a softphone under `--stay`.
const GUEST: &str = "guest";
/// All loopback traffic stays within a millisecond.
const ROUND_TRIP_MS: u64 = 1;

/// How the demo ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ending {
    Clean,
    Lost,
    /// By this signal.
    Signal(u8),
}

/// Runs the demo and ends with its exit code.
#[must_use]
pub fn main(options: Options) -> ExitCode {
    let runtime = match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("tandem-chaos demo: no runtime: {error}");
            return ExitCode::FAILURE;
        }
    };
    let ended = runtime.block_on(until_signal(&options));
    // Callers' tasks may sleep; they have nothing left to do.
    runtime.shutdown_timeout(Duration::from_secs(1));
    match ended {
        Ok(Ending::Clean) => ExitCode::SUCCESS,
        Ok(Ending::Lost) => ExitCode::from(EXIT_LOST),
        Ok(Ending::Signal(number)) => {
            eprintln!("ended by a signal; every process of the demo has ended");
            ExitCode::from(128_u8.saturating_add(number))
        }
        Err(error) => {
            eprintln!("tandem-chaos demo: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Judges a run again from its evidence and says the result.
#[must_use]
pub fn judge_again(file: &Path) -> ExitCode {
    let evidence = fs::read(file)
        .with_context(|| format!("{} cannot be read", file.display()))
        .and_then(|bytes| {
            let what = || format!("{} is no evidence of a run", file.display());
            serde_json::from_slice::<Evidence>(&bytes).with_context(what)
        });
    match evidence {
        Ok(evidence) => {
            if evidence.log.is_empty() {
                eprintln!(
                    "This evidence has no log, so a caller who was passed during a takeover counts as an order inversion."
                );
            }
            let allowances = Allowances::for_lease(Timing::default().lease_ms, ROUND_TRIP_MS);
            let judgement = judge(&evidence, &allowances);
            println!("{}", verdict::table(&judgement));
            if judgement.is_clean() { ExitCode::SUCCESS } else { ExitCode::from(EXIT_LOST) }
        }
        Err(error) => {
            eprintln!("tandem-chaos judge: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// A signal drops the run, and with it the cluster's processes and the screen.
async fn until_signal(options: &Options) -> Result<Ending> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(SignalKind::hangup())?;
    tokio::select! {
        ended = run(options) => ended,
        _ = interrupt.recv() => Ok(Ending::Signal(2)),
        _ = terminate.recv() => Ok(Ending::Signal(15)),
        _ = hangup.recv() => Ok(Ending::Signal(1)),
    }
}

async fn run(options: &Options) -> Result<Ending> {
    let path = options.dir.clone().map_or_else(|| RunFolder::usual("demo"), Ok)?;
    let folder = RunFolder::take(&path)?;
    let plan = plan(options, &folder)?;
    ports::check(&plan)?;
    let pace = Pace::new(options);
    let board = Arc::new(Board::new(story::PHASES, u64::from(options.callers)));
    let view = View::start(&board, options);
    for process in folder.cleared() {
        board.note(format!("an earlier demo had left {process}: ended"));
    }
    let mut cluster = LocalCluster::prepare(plan)?;
    let watched = watched(options, &mut cluster, &pace, &board).await;
    let shown = view.end().await;
    let (world, trunks, evidence) = watched?;
    let ending = conclude(options, &folder, &cluster, &board, &evidence, shown)?;
    if options.stay {
        stay(&cluster, &folder, trunks, options).await?;
    }
    world.stop(LEAVE_MS_MAX).await?;
    for name in cluster.end() {
        eprintln!("{name} did not end in time and was killed");
    }
    Ok(ending)
}

fn plan(options: &Options, folder: &RunFolder) -> Result<Plan> {
    let programs = match &options.programs {
        Some(programs) => programs.clone(),
        None => beside()?,
    };
    for program in ["tandem", "tandem-relay"] {
        ensure!(
            programs.join(program).is_file(),
            "{program} is not in {}; build it with `cargo build -p tandem-cli -p \
             tandem-media-relay`, or name its folder with --programs",
            programs.display()
        );
    }
    Ok(Plan::three_sites(&folder.run(), &programs, options.block).with_softphone().with_web())
}

fn beside() -> Result<PathBuf> {
    let own = env::current_exe().context("the path of this program")?;
    Ok(own.parent().map(Path::to_owned).unwrap_or_default())
}

/// Everything from the first process to the last caller.
async fn watched(
    options: &Options,
    cluster: &mut LocalCluster,
    pace: &Pace,
    board: &Arc<Board>,
) -> Result<(World, Vec<Caller>, Evidence)> {
    let (title, watch) = Step::Start.words("");
    board.phase(&title, watch);
    cluster.found().await?;
    board.note("three nodes are one cluster");
    let agents = scene::agents(options.agents as usize, cluster);
    center::configure(cluster, &scene::queues(), &agents).await?;
    voice::announce(cluster)?;
    let prompts = voice::prompts(cluster, options.callers)?;
    let world = &World::start(WorldOptions { prompts, ..WorldOptions::default() }).await?;
    let policy = AnswerPolicy::answer_after(millis(pace.ring));
    let phones = center::phones(cluster, world, &agents, &policy).await?;
    scene::answer_as(&phones, pace.ring, pace.agent_talk).await?;
    center::log_in(cluster, &agents).await?;
    board.note(format!("{} phones are registered, their agents ready", phones.len()));
    let recorder = Arc::new(Recorder::start(world, &phones, scene::facts(cluster, &agents)));
    let apis = (0..cluster.places().len()).map(|site| cluster.api(site));
    let _watch = Watch::start(world, apis.collect::<Result<_>>()?, board);
    let mut trunks = Vec::new();
    for site in 0..cluster.places().len() {
        trunks.push(center::trunk(cluster, world, site).await?);
    }
    let sites = cluster.plan().sites.iter().map(|site| site.name.clone()).collect();
    let pressure = Pressure::from_now();
    let began = Instant::now();
    let mut crowd = Crowd::start(&pace.callers, trunks.clone(), sites, &recorder, board);
    let crowd = &mut crowd;
    Story { cluster, world, recorder: &recorder, board, pace, crowd, began }.tell().await?;
    let mut evidence = evidence::gather(cluster, &recorder).await?;
    evidence.is_announcing = true;
    evidence.processor_wait_percent = pressure.wait_percent();
    Ok((world.clone(), trunks, evidence))
}

/// Judges, writes evidence and report, and says the result.
fn conclude(
    options: &Options,
    folder: &RunFolder,
    cluster: &LocalCluster,
    board: &Board,
    evidence: &Evidence,
    shown: Shown,
) -> Result<Ending> {
    let allowances = Allowances::for_lease(cluster.plan().timing.lease_ms, ROUND_TRIP_MS);
    let judgement = judge(evidence, &allowances);
    let evidence_file = folder.file("evidence.json");
    write(&evidence_file, &serde_json::to_string(evidence)?)?;
    let report_file = options.report.clone().unwrap_or_else(|| folder.file("report.html"));
    let seen = board.snapshot();
    let page = report::html(&Run {
        judgement: &judgement,
        evidence,
        samples: &board.samples(),
        title: "Tandem demo",
        about: &format!(
            "Three sites, one queue, {} agents, seed {}.",
            options.agents, options.seed
        ),
        ending: None,
    });
    write(&report_file, &page)?;
    let took_ms = millis(seen.elapsed);
    match options.output {
        Output::Table => {
            {
                // The table is gone with its screen; lines have said them.
                let notes = if shown == Shown::Table { seen.notes.as_slice() } else { &[] };
                print_table(&judgement, notes, &report_file, &evidence_file, took_ms);
            }
        }
        Output::Json => {
            let document =
                Document::new(&judgement, options, took_ms, &report_file, &evidence_file);
            println!("{}", serde_json::to_string_pretty(&document)?);
        }
    }
    Ok(if judgement.is_clean() { Ending::Clean } else { Ending::Lost })
}

fn print_table(
    judgement: &Judgement,
    notes: &[Note],
    report: &Path,
    evidence: &Path,
    took_ms: u64,
) {
    for note in notes {
        println!("  {} {}", frame::clock(note.at), note.text);
    }
    println!("\n{}\n", verdict::table(judgement));
    println!("  took      {} s", took_ms / 1_000);
    println!("  report    {}", report.display());
    println!("  evidence  {}", evidence.display());
}

fn write(file: &Path, text: &str) -> Result<()> {
    fs::write(file, text).with_context(|| format!("{} cannot be written", file.display()))
}

/// Keeps the center busy until a signal, and says how to use it.
async fn stay(
    cluster: &LocalCluster,
    folder: &RunFolder,
    trunks: Vec<Caller>,
    options: &Options,
) -> Result<()> {
    // A guest for a softphone: both skills, at the first site.
    let guest = AgentSetup {
        name: GUEST.to_owned(),
        site: 0,
        skills: LINES.iter().map(|line| ((*line).to_owned(), 5)).collect(),
        queues: LINES.iter().map(|line| (*line).to_owned()).collect(),
    };
    center::configure(cluster, &[], &[guest]).await?;
    busy::furnish(cluster, options.agents as usize)?;
    // A new one for each run: other users of this machine can reach the port.
    let mut password =
        fs::read_to_string("/proc/sys/kernel/random/uuid").context("a random password")?;
    password.truncate(18);
    busy::add_user(cluster, "ada --role admin", &password)?;
    busy::add_user(cluster, "agent00 --role agent", &password)?;
    eprintln!("{}", invitation(cluster, &folder.run(), &password));
    tandem_drill::crowd::call_for_ever(trunks, options.agents, options.seed).await
}

fn invitation(cluster: &LocalCluster, run: &Path, password: &str) -> String {
    let sip: Vec<SocketAddr> = (0..cluster.places().len()).map(|site| cluster.sip(site)).collect();
    let first = sip.first().map_or(IpAddr::from([127, 0, 1, 1]), SocketAddr::ip);
    let nodes: Vec<String> =
        sip.iter().map(|sip| format!("{}:{}", sip.ip(), crate::cluster::API_PORT)).collect();
    let programs = cluster.plan().programs.display().to_string();
    let certs = run.join("certs").display().to_string();
    let page = |site| {
        let (node, relay) = (cluster.metrics(site), cluster.relay_metrics(site));
        format!("  http://{node}/metrics   http://{relay}/metrics\n")
    };
    let web = cluster.web_url(0);
    let metrics: String = (0..sip.len()).map(page).collect();
    format!(
        "\nThe cluster stays up, and callers keep coming; Ctrl-C ends it.\n\n\
         The console: {web}\n  \
         Sign in as ada (administrator) or agent00 (an agent's desk), with the password {password}\n  \
         The browser warns of the demo's certificate. Import {certs}/ca.pem as an authority, or accept the warning.\n\n\
         Call in with any softphone on this machine (no account, UDP, G.711):\n  \
         sip:{}@{first}   {}\n  sip:{}@{first}   {}\n\
         Bind every phone to 127.0.0.1 (baresip: net_interface 127.0.0.1); calls from other addresses get 403.\n\n\
         Look, in another terminal:\n  \
         export TANDEM_NODE={}\n  export TANDEM_CERTS={certs}\n  \
         export PATH={programs}:$PATH\n  tandem cluster status\n  tandem queue list\n\n\
         The API as JSON, with a token of `tandem token create try --role viewer`:\n  \
         curl --cacert {certs}/ca.pem -H \"Authorization: Bearer $TOKEN\" --json '{{}}' \\\n    \
         {web}/tandem.api.v1.Queues/List\n\n\
         Metrics of each site's node and relay (rules and dashboards: deploy/prometheus, deploy/grafana):\n\
         {metrics}\n\
         Be an agent: register a phone as user {GUEST}, password {}, server {first}; then\n  \
         tandem agent login {GUEST}\n",
        NUMBERS[0],
        LINES[0],
        NUMBERS[1],
        LINES[1],
        nodes.join(","),
        center::PASSWORD,
    )
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
