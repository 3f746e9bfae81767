//! The program `tandem-relay`: one media relay, as a process of its own.

use std::{io::Write, path::PathBuf, process::ExitCode};

use anyhow::Context;
use clap::{CommandFactory, Parser};
use tandem_common::{
    journal::Journal,
    manual::{self, Shell},
};
use tandem_media_relay::config;

/// Relay RTP audio between phones, trunks and other relays, under the control of the cluster's
/// nodes.
///
/// The exit code is 0 after an orderly stop (the relay was asked to stop, was retired, or is no
/// longer needed), 1 if the relay could not start or failed, and 2 for invalid arguments.
#[derive(Parser)]
#[command(name = "tandem-relay", version = tandem_version::version!())]
struct Arguments {
    /// Settings file with the tables `[relay]` and `[tls]`. You can use the node's settings file.
    #[arg(long, value_name = "FILE", required_unless_present_any = ["completions", "manual"])]
    config: Option<PathBuf>,
    /// Check the settings and certificates, then exit.
    #[arg(long)]
    check: bool,
    /// Print completions for a shell, then exit.
    #[arg(long, value_name = "SHELL", exclusive = true)]
    completions: Option<Shell>,
    /// Write the manual page into this folder, then exit.
    #[arg(long, value_name = "DIR", exclusive = true)]
    manual: Option<PathBuf>,
}

fn main() -> ExitCode {
    match run(&Arguments::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // Standard error may be gone together with the node that gave it: then nobody reads it.
            if let Err(unheard) = report(&error) {
                drop(unheard);
            }
            ExitCode::FAILURE
        }
    }
}

fn report(error: &anyhow::Error) -> std::io::Result<()> {
    Journal::of_this_process().end(&format!("tandem-relay: {error:#}"))
}

fn run(arguments: &Arguments) -> anyhow::Result<()> {
    if let Some(shell) = arguments.completions {
        return Ok(manual::print_completions(Arguments::command(), shell)?);
    }
    if let Some(folder) = &arguments.manual {
        return Ok(manual::write_pages(Arguments::command(), folder)?);
    }
    let file = arguments.config.as_deref().context("--config is missing")?;
    let settings = config::load(file)?;
    if arguments.check {
        settings.tls.of_relay(settings.relay.relay_id()?.as_str())?;
        let file = file.display();
        writeln!(std::io::stdout(), "{file}: the settings and certificates can be used")?;
        return Ok(());
    }
    tandem_media_relay::serve(&settings)
}
