//! `cargo xtask test`: the steps that CI takes, in one order, each with its time.

use std::{process::Command, time::Instant};

use crate::{
    Consent,
    ahead::Ahead,
    planted, released,
    run::{self, Failure},
    setup,
};

/// One step.
struct Step {
    name: &'static str,
    what: &'static str,
    run: fn(&mut Ahead) -> Result<(), Failure>,
    speed: Speed,
    /// What can be built for it before its turn.
    builds: Option<fn() -> Result<Command, Failure>>,
}

/// Whether a step belongs to `verify`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Speed {
    Quick,
    Live,
}

/// Everything is built as a part of the workspace: alone, a package needs its dependencies with other features, and most of
/// them are built a second time.
///
/// Live tests come before those that need much building: that is done while they wait.
const STEPS: &[Step] = &[
    Step {
        name: "format",
        what: "the format of all code",
        run: |_| run::cargo(&["fmt", "--all", "--check"]),
        speed: Speed::Quick,
        builds: None,
    },
    Step {
        name: "lint",
        what: "lints, as errors",
        run: |_| {
            run::cargo(&[
                "clippy",
                "--workspace",
                "--all-targets",
                "--quiet",
                "--",
                "--deny",
                "warnings",
            ])
        },
        speed: Speed::Quick,
        builds: None,
    },
    Step {
        name: "build",
        what: "the programs that tests start",
        run: |_| {
            run::cargo(&[crate::PROGRAMS, &["--quiet"]].concat())?;
            run::check(planted::cargo(crate::NEXT_PROGRAM)?.arg("--quiet"))
        },
        speed: Speed::Quick,
        builds: None,
    },
    Step {
        name: "live",
        what: "real clusters, real calls, processes killed",
        run: live,
        speed: Speed::Live,
        builds: Some(released_programs),
    },
    Step {
        name: "chaos",
        what: "the laboratory's short set: nodes, relays, links and a city fail under calls",
        run: |ahead| {
            ahead.begin();
            let program = run::target_dir()?.join("debug/tandem-chaos");
            run::exec(&program, &["run", "--set", "short"])
        },
        speed: Speed::Live,
        builds: None,
    },
    Step {
        name: "unit",
        what: "tests of each room, properties and simulations",
        run: |_| run::check(&mut unit()?),
        speed: Speed::Quick,
        builds: Some(unit),
    },
    Step {
        name: "mutants",
        what: "bugs planted on purpose, each of which the simulation or a scenario must catch",
        run: |_| run::check(mutants()?.arg("planted")),
        speed: Speed::Quick,
        builds: Some(mutants),
    },
    Step {
        name: "house",
        what: "arrows between rooms, purity, licences, deployment files",
        run: |_| run::check(&mut house()?),
        speed: Speed::Quick,
        builds: Some(house),
    },
    Step {
        name: "doc",
        what: "documentation, warnings as errors",
        run: |_| run::check(&mut doc()?),
        speed: Speed::Quick,
        builds: Some(doc),
    },
];

fn unit() -> Result<Command, Failure> {
    let mut command = run::cargo_command()?;
    command.args(["test", "--workspace", "--exclude", "tandem-tests", "--quiet"]);
    // The commit decides which runs the simulation plays.
    command.envs(run::commit().map(|commit| ("TANDEM_SIM_COMMIT", commit)));
    Ok(command)
}

fn mutants() -> Result<Command, Failure> {
    let mut command = planted::cargo(&["test", "--workspace", "--quiet"])?;
    command.args(["--test", "scenarios", "--test", "runs"]);
    command.args(["--features", "tandem-routing/planted,tandem-sim/planted"]);
    Ok(command)
}

fn house() -> Result<Command, Failure> {
    let mut command = run::cargo_command()?;
    command.args(["test", "--workspace", "--test", "house", "--quiet"]);
    Ok(command)
}

fn doc() -> Result<Command, Failure> {
    let mut command = run::cargo_command()?;
    command
        .args(["doc", "--workspace", "--no-deps", "--quiet"])
        .env("RUSTDOCFLAGS", "--deny warnings");
    Ok(command)
}

fn released_programs() -> Result<Command, Failure> {
    let mut command = Command::new(std::env::current_exe().map_err(Failure::new)?);
    command.arg("released");
    Ok(command)
}

fn live(ahead: &mut Ahead) -> Result<(), Failure> {
    // Not started by cargo: that would wait for its lock, which whoever builds ahead holds.
    let program = run::live_tests()?;
    let run = |filter: &[&str]| {
        // One cluster at a time: they share the machine's cores.
        let mut tests = Command::new(&program);
        run::check(
            tests.arg("--test-threads=1").args(filter).current_dir(crate::root().join("tests")),
        )
    };
    ahead.begin();
    // The released programs are built meanwhile, so their tests come last.
    run(&["--skip", "released::"])?;
    released::build_newest()?;
    run(&["released::"])
}

/// Runs all steps, or the one that is named.
pub(crate) fn run(consent: Consent, rest: &[&str]) -> Result<(), Failure> {
    match rest {
        [] => all(consent, |_| true),
        ["--list"] => {
            for step in STEPS {
                println!("{:<8} {}", step.name, step.what);
            }
            Ok(())
        }
        ["--only", name] if STEPS.iter().any(|step| step.name == *name) => {
            all(consent, |step| step.name == *name)
        }
        _ => Err(Failure::usage(format!("test {} is not understood", rest.join(" ")))),
    }
}

/// The steps that start no cluster.
pub(crate) fn verify(consent: Consent) -> Result<(), Failure> {
    all(consent, |step| step.speed == Speed::Quick)
}

fn all(consent: Consent, wanted: impl Fn(&Step) -> bool) -> Result<(), Failure> {
    let began = Instant::now();
    setup::run(consent, setup::For::Tests)?;
    let mut times = Vec::new();
    let steps: Vec<&Step> = STEPS.iter().filter(|step| wanted(step)).collect();
    let mut ahead = Ahead::new(builds(&steps)?);
    for step in steps {
        run::step(&format!("{}: {}", step.name, step.what));
        let step_began = Instant::now();
        if step.speed == Speed::Quick {
            ahead.finish();
        }
        (step.run)(&mut ahead).map_err(|failure| Failure {
            message: format!("step {} failed: {}", step.name, failure.message),
            code: failure.code,
        })?;
        times.push((step.name, step_began.elapsed().as_secs()));
    }
    println!();
    for (name, seconds) in times {
        println!("   {name:<8} ok   {seconds:>5} s");
    }
    println!("\nall tests passed in {} s", began.elapsed().as_secs());
    Ok(())
}

fn builds(steps: &[&Step]) -> Result<Vec<Command>, Failure> {
    let builds = steps.iter().filter_map(|step| step.builds);
    let build = |command: fn() -> Result<Command, Failure>| {
        let mut command = command()?;
        if command.get_args().any(|word| word == "test") {
            command.arg("--no-run");
        }
        Ok(command)
    };
    builds.map(build).collect()
}
