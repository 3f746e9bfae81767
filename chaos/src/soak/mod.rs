//! The soak: a carrier's center in five cities takes calls for a long time, while nodes and sites fail.
//!
//! `center` sets it up, `city` plays its people, and `faults` breaks it. `watch` and `events` look on meanwhile.
//! Afterwards `judge` compares the phones' `legs` with what the cluster has `kept`, and `report` shows the result.

mod center;
mod city;
mod events;
mod faults;
mod judge;
mod kept;
mod legs;
mod options;
mod report;
mod sizing;
mod watch;

use std::{
    env, fs,
    io::Write,
    path::Path,
    process::{ExitCode, Stdio},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use tandem_lab::host::isolate_self;
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    process::{ChildStdin, Command},
    task::JoinSet,
    time::Instant,
};

pub use options::Options;

use self::{center::CITIES, legs::Leg, report::Seen, watch::Watch};
use crate::{
    cluster::LocalCluster,
    folder::RunFolder,
    scenario::{
        self, Outcome,
        wan::{self, Wan},
    },
    scene::millis,
};

/// A run has at least so many samples.
const SAMPLES: u64 = 180;
const SAMPLE_EVERY_MS_MAX: u64 = 10_000;
/// Waking for each packet would take much of the processor time that the cluster needs.
const ROUTER_REST_US: u64 = 5_000;

/// Runs a soak, and ends with its exit code.
#[must_use]
pub fn main(options: &Options) -> ExitCode {
    match start(options) {
        Ok(outcome) => ExitCode::from(outcome.exit_code()),
        Err(error) => {
            eprintln!("tandem-chaos: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn start(options: &Options) -> Result<Outcome> {
    let dir =
        std::path::absolute(options.dir.clone().map_or_else(|| RunFolder::usual("soak"), Ok)?)?;
    if let Some(city) = options.city {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(city::play(options, city, &dir.join("run/certs")))?;
        return Ok(Outcome::Held);
    }
    let programs = options.programs.clone().map_or_else(scenario::beside, Ok)?;
    scenario::check_programs(&programs)?;
    ensure!(
        rustix::process::geteuid().is_root(),
        "a soak gives each city a network namespace; run it as root"
    );
    isolate_self()?;
    let folder = RunFolder::take(&dir)?;
    let cities = CITIES.map(|(name, _)| name).to_vec();
    let (mut plan, wan) =
        wan::build_between(&folder.run(), &programs, cities, center::round_trip_us)?;
    plan.trunks.clear();
    wan.rest_between_rounds(ROUTER_REST_US);
    let runtime = tokio::runtime::Runtime::new()?;
    let seen = runtime.block_on(run(options, LocalCluster::prepare(plan.with_web())?, &wan))?;
    runtime.shutdown_timeout(Duration::from_secs(1));
    let text = seen.markdown()?;
    let write = |file: &Path, text: &str| {
        fs::write(file, text).with_context(|| format!("{} cannot be written", file.display()))
    };
    write(&folder.file("report.md"), &format!("{text}\n![The soak over time](report.svg)\n"))?;
    write(&folder.file("report.svg"), &seen.picture())?;
    write(&folder.file("problems.txt"), &seen.problems.join("\n"))?;
    write(&folder.file("samples.json"), &serde_json::to_string(&seen.samples)?)?;
    println!("{text}\nreport  {}", folder.file("report.md").display());
    Ok(if seen.problems.is_empty() { Outcome::Held } else { Outcome::Violated })
}

async fn run<'a>(options: &'a Options, mut cluster: LocalCluster, wan: &Wan) -> Result<Seen<'a>> {
    let (books, updates) = (Arc::<Mutex<events::Books>>::default(), Arc::<AtomicU64>::default());
    let mut onlookers = JoinSet::new();
    for city in 0..CITIES.len() {
        onlookers.spawn(events::receive(wan.listen(city, events::PORT)?, Arc::clone(&books)));
    }
    eprintln!("five nodes start, and the center is set up");
    center::size_nodes(&cluster)?;
    cluster.found().await?;
    let token = center::furnish(&cluster, options)?;
    eprintln!("the phones register, and their agents log in");
    let mut people = People::start(&cluster.plan().dir).await?;
    center::log_in(&cluster, options)?;
    for tenant in 0..options.tenants {
        let nodes = (0..CITIES.len())
            .map(|step| cluster.web((tenant as usize + step) % CITIES.len(), None));
        let (name, updates) = (center::tenant_name(tenant), Arc::clone(&updates));
        onlookers.spawn(watch::console(
            nodes.collect::<Result<_>>()?,
            token.clone(),
            name,
            updates,
        ));
    }
    eprintln!("callers arrive for {} minutes", options.minutes);
    people.begin().await?;
    let (began, mut watch) = (Instant::now(), Watch::default());
    let (mut faults, mut done, mut mended) = (faults::draw(options), 0, 0);
    let (mut legs, mut sample_ms) = (Vec::new(), 0);
    while !people.cities.is_empty() {
        let now_ms = millis(began.elapsed());
        if now_ms >= sample_ms {
            watch.sample(now_ms, &cluster, wan, &people.pids)?;
            sample_ms = now_ms + SAMPLE_EVERY_MS_MAX.min(options.length_ms() / SAMPLES).max(2_000);
        }
        if let Some(fault) = faults[mended..done].first().filter(|it| now_ms >= it.mended_ms) {
            fault.mend(&mut cluster, wan)?;
            mended += 1;
        } else if let Some(fault) = faults.get_mut(done).filter(|it| now_ms >= it.at_ms) {
            fault.inject(&mut cluster, wan).await?;
            eprintln!("{:>5} s  {}", now_ms / 1_000, fault.words());
            done += 1;
        }
        while let Some(ended) = onlookers.try_join_next() {
            ended??;
        }
        while let Some(ended) = people.cities.try_join_next() {
            legs.extend(ended??);
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    eprintln!("the last call is over, and the books are compared");
    let mut problems = Vec::new();
    let counts = judge::phones(&legs, &mut problems);
    cluster.until_up(&(0..CITIES.len()).collect::<Vec<_>>()).await?;
    kept::settle(&cluster, &mut problems).await?;
    let kept = kept::read(&cluster, options, &mut problems).await?;
    judge::books(&legs, &kept, |tenant| options.is_recorded(tenant), &mut problems);
    let lock = || books.lock().unwrap_or_else(PoisonError::into_inner);
    let has_all = async || Ok(lock().ended >= kept.records.len());
    if cluster.until("the webhook has all events", has_all).await.is_err() {
        problems.push(format!(
            "the webhook has the ends of {} of {} contacts",
            lock().ended,
            kept.records.len()
        ));
    }
    let mut books = lock();
    problems.append(&mut books.problems);
    Ok(Seen {
        options,
        faults,
        legs,
        samples: watch.samples,
        counts,
        records: kept.records.len(),
        recordings: kept.recordings.len(),
        events: books.events,
        console_updates: updates.load(Ordering::Relaxed),
        problems,
    })
}

/// The processes of the cities.
struct People {
    /// Each ends with its city's legs.
    cities: JoinSet<Result<Vec<Leg>>>,
    inputs: Vec<ChildStdin>,
    /// With that of this process, which carries the network.
    pids: Vec<i32>,
}

impl People {
    /// Returns when all phones are registered. Each leg is written to `dir` when it ends, so that a run which is broken
    /// off can be examined too.
    async fn start(dir: &Path) -> Result<Self> {
        let mut people = Self {
            cities: JoinSet::new(),
            inputs: Vec::new(),
            pids: vec![std::process::id().try_into()?],
        };
        let mut children = Vec::new();
        for city in 0..CITIES.len() {
            let mut command = Command::new(env::current_exe()?);
            command.args(env::args_os().skip(1)).args(["--city", &city.to_string()]);
            children.push(
                command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn()?,
            );
        }
        for (mut child, (name, _)) in children.into_iter().zip(CITIES) {
            people.pids.push(child.id().context("a process id")?.try_into()?);
            people.inputs.extend(child.stdin.take());
            let mut lines = BufReader::new(child.stdout.take().context("its output")?).lines();
            lines
                .next_line()
                .await?
                .with_context(|| format!("the phones of {name} have not registered"))?;
            let mut file = fs::File::create(dir.join(format!("legs-{name}.jsonl")))?;
            people.cities.spawn(async move {
                let mut legs = Vec::new();
                while let Some(line) = lines.next_line().await? {
                    file.write_all(format!("{line}\n").as_bytes())?;
                    let leg = serde_json::from_str(&line)?;
                    if let Some(problem) = judge::wrong_end(&leg) {
                        eprintln!("         {problem}");
                    }
                    legs.push(leg);
                }
                ensure!(child.wait().await?.success(), "the phones of {name} have failed");
                Ok(legs)
            });
        }
        Ok(people)
    }

    async fn begin(&mut self) -> Result<()> {
        for input in &mut self.inputs {
            input.write_all(b"\n").await?;
        }
        Ok(())
    }
}
