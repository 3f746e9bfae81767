//! What 1,000,000 queued callers cost a node's store: bytes of a snapshot, what building it does to apply, and
//! a cold start. `cargo xtask bench million` runs it; `docs/performance.md` says what came out.
//!
//! The machine is the product's, and the store is driven as openraft drives it, without its core: one node, no
//! network. Times are by the wall clock, so nothing else should run.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a benchmark")]

mod callers;
mod cold;
mod running;
mod stalls;

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
    time::{Duration, Instant},
};

use tandem_bench::report::{Bound, Report, count, machine, number};
use tandem_cluster::machine::MACHINE_VERSION;

use crate::{
    callers::Callers,
    running::Running,
    stalls::{Sleeper, Times, table},
};

/// The allocator of `tandem`.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The most that a cluster holds.
const CALLERS: usize = 1_000_000;
/// Bytes of a snapshot for each of them.
const BYTES_MAX: f64 = 300.0;
/// How long apply may stall while a snapshot is built, in ms.
const STALL_MS_MAX: f64 = 5.0;
/// A cold start, in seconds.
const START_S_MAX: f64 = 2.0;
/// Entries behind the snapshot that a node keeps for others by default (`log_kept`).
const KEPT: u64 = 50_000;
/// Entries that wait while the last ones are synced.
const GROUP: usize = 64;
/// Cold starts; the fastest counts, because whatever else the machine does only adds.
const STARTS: usize = 3;

const HELP: &str = "\
  --callers N    so many instead of 1,000,000
  --raise yes    measures a raise of the machine version instead
  --out FOLDER   writes the tables there
";

struct Arguments {
    callers: usize,
    raise: bool,
    out: Option<PathBuf>,
}

impl Arguments {
    fn read(words: impl IntoIterator<Item = String>) -> Result<Self, String> {
        let mut arguments = Self { callers: CALLERS, raise: false, out: None };
        let mut words = words.into_iter().filter(|word| word != "--bench");
        while let Some(word) = words.next() {
            let next = words.next().unwrap_or_default();
            match (word.as_str(), next.parse()) {
                ("--callers", Ok(callers @ 1_000..=CALLERS)) => arguments.callers = callers,
                ("--raise", _) if next == "yes" => arguments.raise = true,
                ("--out", _) if !next.is_empty() => arguments.out = Some(next.into()),
                _ => return Err(format!("{word} {next} is not understood\n\n{HELP}")),
            }
        }
        Ok(arguments)
    }
}

#[tokio::main]
async fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    if let [first, dir, entry] = &words[..]
        && first == cold::SERVE
    {
        cold::serve(Path::new(dir), Path::new(entry)).await;
        return ExitCode::SUCCESS;
    }
    if let [first, bytes] = &words[..]
        && first == cold::TAKE
    {
        cold::take(bytes);
        return ExitCode::SUCCESS;
    }
    let arguments = match Arguments::read(words) {
        Ok(arguments) => arguments,
        Err(said) => {
            eprintln!("{said}");
            return ExitCode::from(2);
        }
    };
    let mut report = Report::default();
    report.say(&machine());
    if arguments.raise {
        raise(&mut report, arguments.callers).await;
    } else {
        measure(&mut report, arguments.callers).await;
    }
    match report.end(arguments.out.as_deref(), "million.md") {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("the tables cannot be written: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn measure(report: &mut Report, waiting: usize) {
    // Beside the build: a temporary folder may be in memory.
    let root = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let dir = root.path().join("node");
    let mut callers = Callers::new(waiting, MACHINE_VERSION);
    let mut store = fill(&dir, &mut callers, waiting).await;
    report.heading(&format!("{} queued callers", count(waiting)));
    snapshot(report, &mut store, &mut callers).await;
    store.close().await;
    cold_starts(report, &dir, &mut callers);
}

/// How long entries take to apply while stored rows follow a raise of the machine version.
async fn raise(report: &mut Report, waiting: usize) {
    let root = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let mut callers = Callers::new(waiting, MACHINE_VERSION - 1);
    let mut store = fill(&root.path().join("node"), &mut callers, waiting).await;
    report.heading(&format!("A raise of the machine version, {} queued callers", count(waiting)));
    let quiet_until = store.last() + KEPT / 2;
    let [quiet, _, _] = go_on(&mut store, &mut callers, |store| store.last() >= quiet_until).await;
    let (first, began) = (store.last(), Instant::now());
    let raised = store.commit(vec![callers.raise()]).await;
    let is_converted = |store: &Running| store.handle.read(|replica, _| !replica.0.is_converting());
    let [applies, _, wakes] = go_on(&mut store, &mut callers, is_converted).await;
    report.say(&format!(
        "All rows were converted after {} entries, in {:.1} s; the entry that raised the version took {} ms.\n",
        count((store.last() - first) as usize),
        began.elapsed().as_secs_f64(),
        number(Times::of(raised.applies).longest()),
    ));
    table(
        report,
        &[
            ("apply, before", &quiet),
            ("apply, rows being converted", &applies),
            ("a thread that only wakes up, rows being converted", &wakes),
        ],
    );
    // The machine holds up whoever wakes up beside it as well.
    let longest = (applies.longest() - wakes.longest()).max(0.0);
    let what = "longest apply, rows being converted, less the longest wake-up";
    report.judge(what, longest, Bound::AtMost, STALL_MS_MAX, "ms");
    store.close().await;
}

/// A node whose queues hold so many callers.
async fn fill(dir: &Path, callers: &mut Callers, waiting: usize) -> Running {
    let began = Instant::now();
    let legs = waiting + 4 * KEPT as usize;
    let mut store = Running::create(dir);
    store.commit(callers.founding(legs)).await;
    store.handle.read(|replica, _| callers.founded(&replica.0, legs));
    while callers.waiting() < waiting {
        let missing = waiting - callers.waiting();
        store.commit(vec![callers.calls(missing)]).await;
    }
    let queued = store.handle.read(|replica, _| replica.0.queue().contacts().len());
    assert_eq!(queued, waiting, "somebody was refused");
    eprintln!("{} callers were queued in {:.1} s", count(waiting), began.elapsed().as_secs_f64());
    store
}

/// One caller leaves and another comes, entry after entry, until `enough`.
async fn go_on(
    store: &mut Running,
    callers: &mut Callers,
    mut enough: impl FnMut(&Running) -> bool,
) -> [Times; 3] {
    let (mut applies, mut commits) = (Vec::new(), Vec::new());
    let sleeper = Sleeper::begin();
    while !enough(store) {
        let took = store.commit((0..GROUP).map(|_| callers.exchange()).collect()).await;
        commits.push(took.commit);
        applies.extend(took.applies);
    }
    [Times::of(applies), Times::of(commits), sleeper.end()]
}

async fn snapshot(report: &mut Report, store: &mut Running, callers: &mut Callers) {
    let filled = store.last();
    let half = filled + KEPT / 2;
    let [quiet_applies, quiet_commits, quiet_wakes] =
        go_on(store, callers, |store| store.last() >= half).await;
    let building = store.begin_snapshot().await;
    let [applies, commits, wakes] = go_on(store, callers, |_| building.is_finished()).await;
    let (snapshot, took) = building.await.unwrap();
    go_on(store, callers, |store| store.last() >= filled + KEPT).await;
    store.purge(filled).await;

    let (info, waiting) = (snapshot.snapshot.info(), callers.waiting());
    let each = info.file_bytes as f64 / waiting as f64;
    report.say(&format!(
        "The snapshot has {} rows in {} bytes, {} for each caller, and was built in {:.1} s.\n",
        number(info.header.rows as f64),
        number(info.file_bytes as f64),
        number(each),
        took.as_secs_f64(),
    ));
    table(
        report,
        &[
            ("apply, no snapshot", &quiet_applies),
            ("apply, snapshot being built", &applies),
            ("a thread that only wakes up, no snapshot", &quiet_wakes),
            ("a thread that only wakes up, snapshot being built", &wakes),
            ("append and sync, no snapshot", &quiet_commits),
            ("append and sync, snapshot being built", &commits),
        ],
    );
    report.judge("snapshot, a queued caller", each, Bound::AtMost, BYTES_MAX, "bytes");
    let longest = applies.longest();
    report.judge("longest apply, snapshot being built", longest, Bound::AtMost, STALL_MS_MAX, "ms");
}

/// Memory that another process takes before each start, in bytes: more than a start needs.
const TAKEN: u64 = 2_000_000_000;

fn cold_starts(report: &mut Report, dir: &Path, callers: &mut Callers) {
    let mut rows = Vec::new();
    let mut fastest = Duration::MAX;
    for _ in 0..STARTS {
        let (bytes, raw) = cold::read_raw(dir);
        let taking = cold::take_memory(TAKEN);
        let start = cold::start(dir, &callers.exchange());
        fastest = fastest.min(start.serving);
        let seconds = |time: Duration| format!("{:.2}", time.as_secs_f64());
        rows.push(vec![
            count(rows.len() + 1),
            number(bytes as f64 / 1e6),
            seconds(raw),
            number(start.from_disk as f64 / 1e6),
            number(start.memory as f64 / 1e6),
            seconds(taking),
            seconds(start.open),
            seconds(start.serving),
        ]);
    }
    let columns = [
        "cold start",
        "files, MB",
        "reading them, s",
        "read from disk, MB",
        "memory, MB",
        "2 GB taken before, s",
        "opening, s",
        "until a caller is taken in, s",
    ];
    report.table(&columns, &rows);
    let what = format!("cold start, {} callers", count(callers.waiting()));
    report.judge(&what, fastest.as_secs_f64(), Bound::AtMost, START_S_MAX, "s");
}
