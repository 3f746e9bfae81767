//! Which steps each command has, in which order, and with which budget.

use super::{
    failures::TestId,
    job::{Job, Run},
    options::Seeds,
    steps,
};
use crate::run::Failure;

/// A command that runs tests.
pub(crate) struct Suite {
    pub(super) name: &'static str,
    /// Like all budgets here, it holds for two cores of 2 GHz and a warm cache.
    pub(super) budget_minutes: u64,
    /// The options that it has besides those of all suites. `TEST` stands for parts of the names of tests.
    pub(super) options: &'static [&'static str],
    pub(super) stages: &'static [Stage],
}

impl Suite {
    pub(super) fn steps(&self) -> impl Iterator<Item = &'static Step> + use<> {
        self.stages.iter().flat_map(Stage::steps)
    }

    pub(super) fn has_step(&self, name: &str) -> bool {
        self.steps().any(|step| step.name == name)
    }
}

/// A stage begins when the one before it has ended.
pub(super) enum Stage {
    /// It runs before any later step, and none of them runs if it fails.
    Build(Step),
    /// The steps of one lane run one after the other, beside those of the other lane.
    Lanes(&'static [Step]),
}

impl Stage {
    pub(super) fn steps(&self) -> &[Step] {
        match self {
            Self::Build(step) => std::slice::from_ref(step),
            Self::Lanes(steps) => steps,
        }
    }
}

/// Live tests wait much of the time for callers and timers, so other work runs beside them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lane {
    /// Has the normal priority.
    Waiting,
    /// Gets only the processor time that the other lane leaves.
    Computing,
}

/// How a step takes part in a run that has no time for everything.
#[derive(Clone, Copy)]
pub(super) enum Rotates {
    /// It runs or is left out as a whole. It comes first after a change of paths that begin so.
    Whole {
        first_after: &'static [&'static str],
    },
    TestByTest {
        list: fn(&Job<'_>) -> Result<Vec<TestId>, Failure>,
    },
}

type Work = fn(&mut Job<'_>) -> Result<(), Failure>;

pub(super) struct Step {
    pub(super) name: &'static str,
    pub(super) what: &'static str,
    pub(super) budget_s: u64,
    pub(super) lane: Lane,
    pub(super) run: Work,
    /// Whether it runs without being named by `--only`.
    pub(super) is_due: fn(&Run) -> bool,
    pub(super) rotates: Rotates,
}

const fn step(name: &'static str, budget_s: u64, run: Work, what: &'static str) -> Step {
    let rotates = Rotates::Whole { first_after: &[] };
    Step { name, what, budget_s, lane: Lane::Waiting, run, is_due: |_| true, rotates }
}

impl Step {
    const fn computing(self) -> Self {
        Self { lane: Lane::Computing, ..self }
    }

    const fn only_if(self, is_due: fn(&Run) -> bool) -> Self {
        Self { is_due, ..self }
    }

    const fn first_after(self, first_after: &'static [&'static str]) -> Self {
        Self { rotates: Rotates::Whole { first_after }, ..self }
    }
}

const FORMAT: Step = step("format", 20, steps::format, "the format of all code");
const CONSOLE: Step =
    step("console", 20, steps::console, "the console's types, format and lints, and its phone");
const BUILD: Step = step("build", 180, steps::build, "the programs and the live tests");

pub(crate) const CHECK: Suite = Suite {
    name: "check",
    budget_minutes: 5,
    options: &["--since", "TEST"],
    stages: &[
        Stage::Lanes(&[
            FORMAT.computing(),
            CONSOLE.computing().only_if(|run| run.change.touches(&["console/"])),
            step("lint", 60, steps::lint_changed, "lints on the changed packages, as errors"),
            step("house", 120, steps::house, "the rules of the house"),
        ]),
        Stage::Lanes(&[
            step("unit", 90, steps::unit_changed, "the tests of the changed packages"),
            step("plans", 120, steps::plans, "the simulation's kept plans, and a few seeds")
                .computing()
                .only_if(|run| run.change.touches(&["crates/", "tests/sim/"])),
            step("live", 120, steps::live_named, "the live tests that you name")
                .only_if(|run| !run.names.is_empty()),
        ]),
    ],
};

pub(crate) const TEST: Suite = Suite {
    name: "test",
    budget_minutes: 20,
    options: &[],
    stages: &[
        Stage::Lanes(&[FORMAT, CONSOLE.computing()]),
        Stage::Build(BUILD),
        Stage::Lanes(&[
            step("live", 480, steps::promises, "one live test for each promise of the README"),
            step("timed", 300, steps::timed, "the packages' tests that use sockets and real time"),
            step(
                "unit",
                780,
                steps::unit,
                "each package's tests, the simulation, and the house rules",
            )
            .computing(),
            step("lint", 150, steps::lint, "lints on all code, as errors").computing(),
            step("examples", 60, steps::examples, "the examples in the code's documentation")
                .computing(),
        ]),
    ],
};

pub(crate) const LONG: Suite = Suite {
    name: "long",
    budget_minutes: 90,
    options: &["--explore", "--since", "--minutes"],
    stages: &[
        Stage::Build(BUILD),
        Stage::Lanes(&[
            Step {
                rotates: Rotates::TestByTest { list: steps::list_other_live },
                ..step("live", 2_700, steps::other_live, "the live tests that `test` leaves out")
            },
            step(
                "tools",
                470,
                steps::tools,
                "the laboratory, the test phone, and a relay under a load of lines",
            )
            .first_after(&["chaos/lab/", "drill/phone/"]),
            step(
                "previous",
                180,
                steps::previous,
                "a cluster of the previous release is upgraded, and goes back",
            )
            .first_after(&[
                "tests/released/",
                "tests/tests/live/released/",
                VERSIONS,
                "crates/proto/proto/",
                "raft-store/src/format/",
            ]),
            step("next", 600, steps::next, "clusters are upgraded to an imagined next release")
                .first_after(&[
                    "tests/tests/live/upgrade.rs",
                    VERSIONS,
                    "crates/cluster/src/conversion.rs",
                ]),
            step(
                "mutants",
                1_800,
                steps::mutants,
                "bugs planted on purpose, each of which a test must catch",
            )
            .first_after(&["tests/planted/", "tests/sim/"])
            .computing(),
            step(
                "searches",
                600,
                steps::searches,
                "the longest searches through random and damaged input",
            )
            .first_after(&["raft-store/", "crates/sip/", "crates/routing/"])
            .computing(),
            step(
                "explore",
                900,
                steps::unit,
                "the unit tests and the simulation, with a fresh seed",
            )
            .only_if(|run| run.seeds == Seeds::Fresh)
            .computing(),
            step(
                "studies",
                420,
                steps::studies,
                "the tests of the simulated day and of the benchmarks",
            )
            .first_after(&["tests/day/", "tests/bench/src/", "crates/routing/"])
            .computing(),
            step("doc", 420, steps::doc, "the links in the code's documentation").computing(),
            step(
                "shipped",
                420,
                steps::shipped,
                "each program compiles alone, without the features that others turn on",
            )
            .first_after(&["Cargo.toml", "Cargo.lock"])
            .computing(),
        ]),
    ],
};

/// The file with the machine versions.
const VERSIONS: &str = "crates/routing/src/versions.rs";

/// `cargo xtask bench pauses`: the only run that a time can fail.
pub(crate) const PAUSES: Suite = Suite {
    name: "pauses",
    budget_minutes: 45,
    options: &["TEST"],
    stages: &[
        Stage::Build(step(
            "build",
            180,
            steps::build_production,
            "the programs as for production, and the live tests",
        )),
        Stage::Lanes(&[
            step(
                "full",
                420,
                steps::full_scenarios,
                "three scenarios with 120 calls; nothing else should run on this machine",
            )
            .only_if(|run| run.names.is_empty()),
            step(
                "live",
                1_800,
                steps::live_with_targets,
                "the live tests that have targets, one at a time",
            ),
            step(
                "upgrades",
                300,
                steps::upgrades_with_targets,
                "the pauses while a cluster is upgraded",
            )
            .only_if(|run| run.names.is_empty()),
        ]),
    ],
};

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: when a file moves, the step that should come first after its change is not forgotten.
    #[test]
    fn watched_paths_exist() {
        for step in LONG.steps() {
            let Rotates::Whole { first_after } = step.rotates else { continue };
            for path in first_after {
                assert!(crate::root().join(path).exists(), "{} watches {path}", step.name);
            }
        }
    }
}
