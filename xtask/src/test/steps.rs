//! The steps of `cargo xtask test` and `cargo xtask long`.

use super::{Job, nextest};
use crate::{
    PROGRAMS, planted, released,
    run::{self, Failure},
};

/// Steps that run together. The next stage begins when both lanes have ended.
pub(crate) struct Stage {
    pub(super) steps: &'static [Step],
    /// True for a build: it runs before any later step, and none of them runs if it fails.
    pub(super) is_needed_later: bool,
}

pub(super) struct Step {
    pub(super) name: &'static str,
    pub(super) what: &'static str,
    pub(super) lane: Lane,
    pub(super) run: fn(&mut Job) -> Result<(), Failure>,
}

/// Live tests mostly wait for callers and timers, so other work runs beside them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lane {
    /// Has the normal priority.
    Waiting,
    /// Gets only the processor time that the other lane leaves.
    Computing,
}

/// Packages whose own tests test the test tools. They run in `long`.
const TOOLS: &[&str] =
    &["tandem-bench", "tandem-chaos", "tandem-day", "tandem-lab", "tandem-phone"];
/// Selecting it gives every build the same features; its `lib.rs` says why.
const FEATURES: &str = "tandem-features";

// Filters in nextest's language.
/// The packages whose tests depend on the real time that passes.
const REAL_TIME: &str = "(binary_id(tandem-tests::live) | package(tandem-media-relay) | package(tandem-common) \
    | package(tandem-node) & test(/^(cluster|edge|telemetry|incoming|relay|ticks|backups)::/) \
    | binary_id(tandem-raft-store::store) & test(/^(cluster|crash|bounds)::/) \
    | package(tandem-lab) | binary_id(tandem-phone::phone) | package(tandem-chaos))";
/// The live tests that start the program `tandem-next`.
const NEXT: &str = "(binary_id(tandem-tests::live) & (test(/^upgrade::/) \
    | test(=quorum::a_node_that_serves_no_calls_is_given_up) | test(=monitoring::faults::bugs_are_seen)))";
/// The scenarios that the seed chooses, and the test of the laboratory as a whole.
const LABORATORY: &str =
    "(binary_id(tandem-tests::live) & test(/^(scenarios::rotating|laboratory)::/))";

pub(crate) const TEST: &[Stage] = &[
    Stage {
        steps: &[
            Step {
                name: "format",
                what: "the format of all code",
                lane: Lane::Waiting,
                run: |_| run::cargo(&["fmt", "--all", "--check"]),
            },
            Step {
                name: "lint",
                what: "lints on all code, as errors",
                lane: Lane::Waiting,
                run: |_| {
                    let all = ["clippy", "--workspace", "--all-targets", "--keep-going", "--quiet"];
                    run::cargo(&[&all[..], &["--", "--deny", "warnings"]].concat())
                },
            },
        ],
        is_needed_later: false,
    },
    Stage {
        steps: &[Step {
            name: "build",
            what: "the programs and the tests",
            lane: Lane::Waiting,
            run: |_| build(),
        }],
        is_needed_later: true,
    },
    Stage {
        steps: &[
            Step {
                name: "unit",
                what: "each package's tests, the simulation, and the house rules",
                lane: Lane::Computing,
                run: |job| nextest::run_built(job, "product", &format!("not {REAL_TIME}")),
            },
            Step {
                name: "doc",
                what: "the code's documentation and its examples",
                lane: Lane::Computing,
                run: doc,
            },
            Step {
                name: "live",
                what: "real clusters and calls under failures, and other tests in real time",
                lane: Lane::Waiting,
                run: |job| {
                    released::build_newest()?;
                    nextest::run_built(
                        job,
                        "product",
                        &format!("{REAL_TIME} - {NEXT} - {LABORATORY}"),
                    )
                },
            },
        ],
        is_needed_later: false,
    },
];

pub(crate) const LONG: &[Stage] = &[
    Stage {
        steps: &[Step {
            name: "build",
            what: "the programs and the tools' tests",
            lane: Lane::Waiting,
            run: |_| build_tools(),
        }],
        is_needed_later: true,
    },
    Stage {
        steps: &[
            Step {
                name: "laboratory",
                what: "three chaos scenarios that the seed chooses, and the tools' tests in real time",
                lane: Lane::Waiting,
                run: |job| {
                    let filter = format!("{REAL_TIME} - package(tandem-tests) | {LABORATORY}");
                    nextest::run_built(job, "tools", &filter)
                },
            },
            Step {
                name: "tools",
                what: "the other tests of the test tools",
                lane: Lane::Computing,
                run: |job| {
                    nextest::run_built(
                        job,
                        "tools",
                        &format!("not {REAL_TIME} - package(tandem-tests)"),
                    )
                },
            },
            Step {
                name: "mutants",
                what: "bugs planted on purpose, each of which a test must catch",
                lane: Lane::Computing,
                run: mutants,
            },
        ],
        is_needed_later: false,
    },
    Stage {
        steps: &[Step {
            name: "next",
            what: "clusters that are upgraded to an imagined next release",
            lane: Lane::Waiting,
            run: |job| {
                build_planted(job)?;
                nextest::run_built(job, "tools", NEXT)
            },
        }],
        is_needed_later: false,
    },
];

/// Puts an option before each package.
fn each<'a>(option: &'a str, packages: &[&'a str]) -> Vec<&'a str> {
    packages.iter().flat_map(|package| [option, package]).collect()
}

fn build() -> Result<(), Failure> {
    run::cargo(&[PROGRAMS, &["--quiet"]].concat())?;
    let selection = [&["--workspace", "--tests"], &each("--exclude", TOOLS)[..]].concat();
    nextest::build(&selection, "product")
}

fn build_tools() -> Result<(), Failure> {
    run::cargo(&[PROGRAMS, &["--quiet"]].concat())?;
    let packages = each("--package", &[TOOLS, &[FEATURES, "tandem-tests"]].concat());
    nextest::build(&[&packages[..], &["--tests"]].concat(), "tools")
}

fn doc(job: &mut Job) -> Result<(), Failure> {
    let mut pages = run::cargo_command()?;
    pages.args(["doc", "--workspace", "--lib", "--no-deps", "--quiet", "--keep-going"]);
    let pages = job.run(pages.env("RUSTDOCFLAGS", "--deny warnings"));
    // nextest runs no examples. These packages have some.
    let packages = [
        "tandem-sip",
        "tandem-raft-store",
        "tandem-media-relay",
        "tandem-phone",
        "tandem-chaos",
        "tandem-lab",
    ];
    let mut examples = run::cargo_command()?;
    examples.args(["test", "--doc", "--quiet", "--no-fail-fast", "--package", FEATURES]);
    pages.and(job.run(examples.args(each("--package", &packages))))
}

/// What the copy with planted bugs is built with, for the mutants and for `tandem-next` alike.
const PLANTED: &[&str] = &[
    "--workspace",
    "--features",
    "tandem-cli/planted,tandem-sim/planted",
    "--test",
    "scenarios",
    "--test",
    "runs",
];

fn build_planted(job: &Job) -> Result<(), Failure> {
    job.run(planted::cargo(&["build", "--quiet", "--bin", "tandem-next"])?.args(PLANTED))
}

fn mutants(job: &mut Job) -> Result<(), Failure> {
    build_planted(job)?;
    let mut command = planted::cargo(&["nextest", "run", "--cargo-quiet"])?;
    nextest::run(job, command.args(PLANTED), &planted::copy_path()?, "test(planted)")
}

/// Builds the product's programs, and runs those tests of one package whose names contain one of the filters.
pub(super) fn one_package(job: &Job, package: &str, filters: &[&str]) -> Result<(), Failure> {
    run::cargo(&[PROGRAMS, &["--quiet"]].concat())?;
    let mut command = run::cargo_command()?;
    command.args(["nextest", "run", "--cargo-quiet", "--tests", "--profile", "waiting"]);
    job.run(command.args(each("--package", &[FEATURES, package])).args(filters))
}
