//! `cargo xtask`: what a person or a CI machine does with this repository, in one command each.
//!
//! Uses the standard library only, so that it is built in seconds on a fresh machine.

mod clone;
mod outside;
mod package;
mod planted;
mod released;
mod rocksdb;
mod run;
mod setup;
mod test;

use std::{convert::identity, env, path::PathBuf, process::ExitCode};

use run::Failure;

const HELP: &str = "\
cargo xtask COMMAND

  demo [--yes] [--stay]   build, then run a three-site cluster that answers real calls and survives
                          losses; --stay keeps it busy afterwards, with the console
  check [TEST ...]        in 5 minutes: lints and tests of the packages that your change touches, the
                          house rules, and the live tests whose names contain TEST
  test                    in 20 minutes: format, lints, types, all unit tests, the simulation on fixed
                          seeds, and one live test for each promise of the README
  long                    all the rest: the other live tests, upgrades, planted bugs and long searches
  package ...             Debian packages of node and relay, in target/packages or --out FOLDER;
                          --version V, else Tandem's version and the commit's time
  image ...               the container image tandem:latest, or --tag NAME, by Docker and without
                          pulling anything; --out FOLDER only writes its files, for another builder
  chaos list              scenarios of the laboratory: what each breaks and promises
  chaos run NAME ...      runs them on a real cluster and ends with a verdict and a report
  chaos sim ...           runs of the deterministic simulation; chaos sim --help
  chaos day ...           one simulated day of five cities: five queues, rebalanced or not, against one;
                          chaos day --help
  chaos waits ...         announced against real waits on simulated days; chaos waits --help
  chaos mutants           plants bugs on purpose and says which judge of the simulation catches each
  soak ...                a carrier's center on a production build, while nodes and sites fail; soak --help
  bench pauses [TEST ...] pauses and takeovers of a production build; fails for a missed target, so it
                          needs a quiet machine
  bench routing ...       what the queue costs: limits, an SQL peer, growth; --only PART, --out FOLDER
  bench store ...         what the replicated log costs, beside etcd; --only PART, --out FOLDER
  bench million ...       what 1,000,000 queued callers cost a node's store; --callers N, --out FOLDER
  bench raise ...         what a raise of the machine version costs beside them; the same options
  bench telemetry ...     what metrics, traces and API users cost calls; --only PART, --out FOLDER
  bench console ...       what open consoles cost, and 400 days of figures; --only PART, --out FOLDER
  bench edge ...          what a packet and a call cost, beside rtpengine and Kamailio; --only PART,
                          --out FOLDER, --percent N of the calls
  released [N]            builds the released programs that live tests run beside today's, once per machine;
                          with the newest format's number N, they write tests/released/N anew
  setup [--yes]           install what building and testing need; also done by demo and test
  plant                   write the copy of the sources that has the bugs of tests/planted, and print its path
  fix                     format, and apply the lints' own suggestions

Options of check, test and long
  --list                  show the steps and their budgets
  --only STEP,...         run only these steps
  --failed                repeat only what failed in the last run, with its seed
  --package NAME [TEST]   build the programs, and run one package's tests, or those whose names contain TEST
  --since COMMIT          check and long: the change is what differs from COMMIT; without it, the change is
                          the uncommitted work, or else the last commit
  --explore               long: also play the unit tests and the simulation, all with a fresh seed
  --minutes N             long: start nothing after N minutes; first what changed, then the rest in rotation

Options
  --yes                   install missing packages without asking
  --programs FOLDER       package and image take tandem and tandem-relay from there, and build nothing

Environment
  CARGO_TARGET_DIR        where builds go; ~/.cache/tandem/target when it is not set
  TANDEM_PROGRAMS         soak, and bench pauses, telemetry, console and edge, run the programs in this folder (an absolute path)
  TANDEM_SEED             replays random tests with this seed; without it, the seed is 1
  TANDEM_TURN             where the rotation of long stands; without it, the count of commits
";

/// What installing missing packages needs first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Consent {
    /// Ask at the terminal, when there is one.
    Ask,
    /// It was given by `--yes`.
    Given,
}

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match dispatch(&words) {
        Ok(()) => ExitCode::SUCCESS,
        Err(Failure { message, code }) => {
            eprintln!("\nxtask: {message}");
            ExitCode::from(code)
        }
    }
}

fn dispatch(words: &[&str]) -> Result<(), Failure> {
    let consent = if words.contains(&"--yes") { Consent::Given } else { Consent::Ask };
    let rest: Vec<&str> = words.iter().copied().skip(1).filter(|word| *word != "--yes").collect();
    match words.first() {
        Some(&"demo") => demo(consent, &rest),
        Some(&"check") => test::run(&test::CHECK, consent, &rest),
        Some(&"test") => test::run(&test::TEST, consent, &rest),
        Some(&"long") => test::run(&test::LONG, consent, &rest),
        Some(&"package") => package::debian(consent, &rest),
        Some(&"image") => package::image(consent, &rest),
        Some(&"chaos") if !rest.is_empty() => chaos(consent, &rest),
        Some(&"soak") => soak(consent, &rest),
        Some(&"bench") if rest.first() == Some(&"pauses") => {
            test::run(&test::PAUSES, consent, &rest[1..])
        }
        Some(&"bench") if rest.first() == Some(&"routing") => {
            setup::run(consent, setup::For::Programs)?;
            bench(&["--bench", "routing", "--bench", "memory"], rest.get(1..).unwrap_or(&[]))
        }
        Some(&"bench") if rest.first() == Some(&"million") => {
            setup::run(consent, setup::For::Programs)?;
            bench(&["--bench", "million"], rest.get(1..).unwrap_or(&[]))
        }
        Some(&"bench") if rest.first() == Some(&"raise") => {
            setup::run(consent, setup::For::Programs)?;
            let next = ["--features", "tandem-node/next", "--bench", "million"];
            let options = rest.get(1..).unwrap_or(&[]);
            bench(&next, &[&["--raise", "yes"], options].concat())
        }
        Some(&"bench") if rest.first() == Some(&"telemetry") => {
            setup::run(consent, setup::For::Counting)?;
            bench_programs(consent, "telemetry", rest.get(1..).unwrap_or(&[]))
        }
        Some(&"bench") if rest.first() == Some(&"console") => {
            setup::run(consent, setup::For::Tests)?;
            bench_programs(consent, "console", rest.get(1..).unwrap_or(&[]))
        }
        Some(&"bench") if rest.first() == Some(&"edge") => {
            setup::run(consent, setup::For::Edge)?;
            bench_programs(consent, "edge", rest.get(1..).unwrap_or(&[]))
        }
        Some(&"bench") if rest.first() == Some(&"store") => {
            bench_store(consent, rest.get(1..).unwrap_or(&[]))
        }
        Some(&"released") if rest.len() < 2 => {
            setup::run(consent, setup::For::Programs)?;
            run::step("build the programs");
            run::cargo(PROGRAMS)?;
            match rest.first() {
                Some(number) => released::write(number),
                None => released::build_newest(&identity),
            }
        }
        Some(&"setup") if rest.is_empty() => setup::run(consent, setup::For::Tests),
        Some(&"plant") if rest.is_empty() => {
            println!("{}", planted::write_copy()?.display());
            Ok(())
        }
        Some(&"fix") if rest.is_empty() => fix(consent),
        // The help no longer names it, and scripts may still call it.
        Some(&"verify") if rest.is_empty() => {
            test::run(&test::TEST, consent, &["--only", "format,lint,console,unit,examples,timed"])
        }
        None | Some(&"help" | &"--help" | &"-h") => {
            print!("{HELP}");
            Ok(())
        }
        Some(_) => Err(Failure::usage(format!("{} is not understood\n\n{HELP}", words.join(" ")))),
    }
}

/// Builds the programs that the demo and the live tests start; those make packages with xtask. All builds select the whole workspace or
/// `tests/features`, so that what one command has built, another need not build again.
pub(crate) const PROGRAMS: &[&str] = &[
    "build",
    "--workspace",
    "--bin",
    "tandem",
    "--bin",
    "tandem-relay",
    "--bin",
    "tandem-chaos",
    "--bin",
    "xtask",
];

fn demo(consent: Consent, rest: &[&str]) -> Result<(), Failure> {
    setup::run(consent, setup::For::Programs)?;
    run::step("build the programs");
    run::cargo(PROGRAMS)?;
    run::step("run the demo");
    let program = run::target_dir()?.join("debug/tandem-chaos");
    run::exec(&program, &[&["demo"], rest].concat())
}

/// The laboratory's own command line, with programs that are built.
pub(crate) fn chaos(consent: Consent, rest: &[&str]) -> Result<(), Failure> {
    let runs = rest.first() == Some(&"run");
    setup::run(consent, if runs { setup::For::Tests } else { setup::For::Programs })?;
    run::step("build the programs");
    let program = match rest.first() {
        Some(&"sim" | &"mutants") => "tandem-sim",
        Some(&"day" | &"waits") => "tandem-day",
        _ => "tandem-chaos",
    };
    let own = ["build", "--workspace", "--bin", program];
    match rest.first() {
        Some(&"run") => run::cargo(PROGRAMS)?,
        // Only they need code with bugs in it.
        Some(&"mutants") => {
            let mut cargo = planted::cargo(&planted::write_copy()?, &own)?;
            run::check(cargo.args(["--features", "tandem-sim/planted"]))?;
        }
        _ => run::cargo(&own)?,
    }
    run::step("chaos");
    run::exec(&run::target_dir()?.join("debug").join(program), rest)
}

/// The laboratory's phones and network carry every packet, so they are optimised too.
fn soak(consent: Consent, rest: &[&str]) -> Result<(), Failure> {
    if rest.iter().any(|word| ["--help", "-h"].contains(word)) {
        return chaos(consent, &["soak", "--help"]);
    }
    if env::var_os("TANDEM_PROGRAMS").is_none() {
        package::programs(consent, None)?;
    }
    run::cargo(&["build", "--release", "--package", "tandem-chaos"])?;
    run::step("soak; nothing else should run on this machine");
    run::exec(&run::target_dir()?.join("release/tandem-chaos"), &[&["soak"], rest].concat())
}

/// What the replicated log costs: clusters of the programs as they are run in production, and of etcd.
fn bench_store(consent: Consent, rest: &[&str]) -> Result<(), Failure> {
    setup::run(consent, setup::For::Peer)?;
    run::step("build the programs as for production");
    let programs = ["--bin", "tandem", "--bin", "tandem-relay"];
    let packages = ["--package", "tandem-cli", "--package", "tandem-media-relay"];
    run::cargo(&[&["build", "--release"][..], &packages, &programs].concat())?;
    bench(&["--bench", "store"], rest)
}

/// What something costs, by benchmarks of `tests/bench`. All need what the programs need: cargo builds the store for
/// each of them.
fn bench(which: &[&str], rest: &[&str]) -> Result<(), Failure> {
    measure(&[&["bench", "--quiet", "--package", "tandem-bench"], which].concat(), rest, &[])
}

/// The programs are built as for production; the one that calls them need not be.
fn bench_programs(consent: Consent, which: &str, rest: &[&str]) -> Result<(), Failure> {
    let programs = match env::var("TANDEM_PROGRAMS") {
        Ok(built) => built,
        Err(_) => package::programs(consent, None)?.display().to_string(),
    };
    let words = ["test", "--quiet", "--workspace", "--bench", which];
    measure(&words, rest, &[("TANDEM_PROGRAMS", &programs)])
}

/// Runs a benchmark by these words of cargo's, with the options of `rest`.
fn measure(cargo: &[&str], rest: &[&str], environment: &[(&str, &str)]) -> Result<(), Failure> {
    run::step("build and measure; nothing else should run on this machine");
    let mut words: Vec<String> = cargo.iter().map(|word| (*word).to_owned()).collect();
    words.push("--".to_owned());
    let mut before = "";
    for word in rest {
        // A benchmark runs in its own folder.
        let is_folder = before == "--out";
        let folder = is_folder.then(|| std::path::absolute(word)).transpose();
        let folder = folder.map_err(|error| Failure::usage(format!("--out {word}: {error}")))?;
        words.push(folder.map_or((*word).to_owned(), |folder| folder.display().to_string()));
        before = word;
    }
    run::cargo_with(&words.iter().map(String::as_str).collect::<Vec<_>>(), environment)
}

fn fix(consent: Consent) -> Result<(), Failure> {
    setup::run(consent, setup::For::Tests)?;
    run::cargo(&["clippy", "--workspace", "--all-targets", "--fix", "--allow-dirty"])?;
    run::cargo(&["fmt", "--all"])?;
    outside::in_console("biome", &["check", "--write"])
}

/// The workspace's folder: that of the cargo that runs this. The one that this was built in may be another,
/// when several share a target folder.
fn root() -> PathBuf {
    let built = env!("CARGO_MANIFEST_DIR");
    let here = env::var_os("CARGO_MANIFEST_DIR").map_or_else(|| built.into(), PathBuf::from);
    here.parent().map(PathBuf::from).unwrap_or(here)
}
