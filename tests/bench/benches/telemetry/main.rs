//! What metrics, traces and the users of the API cost calls, each beside the same cluster without them. `cargo xtask bench telemetry` runs it;
//! `docs/performance.md` says what came out.
//!
//! This program only makes calls and asks: what is measured are the programs in the folder that `TANDEM_PROGRAMS` names.

mod center;
mod crowd;
mod instructions;
mod latency;

use std::{path::PathBuf, process::ExitCode};

use anyhow::{Context, Result};
use latency::Company;
use tandem_bench::{
    arguments::{Arguments, TELEMETRY},
    report::{Report, machine},
};

fn main() -> ExitCode {
    let arguments = match Arguments::read(TELEMETRY, std::env::args().skip(1)) {
        Ok(arguments) => arguments,
        Err(said) => {
            eprintln!("{said}");
            return ExitCode::from(2);
        }
    };
    match measure(&arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("\nnot measured: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn measure(arguments: &Arguments) -> Result<()> {
    if rustix::process::geteuid().is_root() {
        // Before any thread exists. Whatever is started ends with this program, and no port is taken.
        tandem_lab::host::isolate_self()?;
    }
    let programs = std::env::var_os("TANDEM_PROGRAMS").map(PathBuf::from);
    let programs =
        programs.context("TANDEM_PROGRAMS is not set: run `cargo xtask bench telemetry`")?;
    // Another thread may be first, with the same provider.
    #[expect(deprecated, reason = "ring is the one crypto provider: deny.toml")]
    drop(rustls::crypto::ring::default_provider().install_default());
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let mut report = Report::default();
    report.say(&machine());
    if arguments.wants("instructions") {
        runtime.block_on(instructions::run(&mut report, &programs)).context("instructions")?;
    }
    for (part, company) in [("latency", Company::Monitors), ("access", Company::Crowd)] {
        if arguments.wants(part) {
            runtime.block_on(latency::run(&mut report, &programs, company)).context(part)?;
        }
    }
    Ok(report.end(arguments.out.as_deref(), "telemetry.md")?)
}
