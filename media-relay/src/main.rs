//! The program `tandem-relay`: one media relay, as a process of its own.

use std::{io::Write, path::PathBuf, pin::Pin, process::ExitCode};

use anyhow::Context;
use clap::{CommandFactory, Parser};
use tandem_common::{
    journal::Journal,
    manual::{self, Shell},
};
use tandem_media_relay::{EndReason, LogFormat, Relay, config, watchdog::Watchdog};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tracing_subscriber::EnvFilter;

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
        tandem_media_relay::tls::TlsMaterial::load(&settings.tls, &settings.relay.relay_id()?)?;
        let file = file.display();
        writeln!(std::io::stdout(), "{file}: the settings and certificates can be used")?;
        return Ok(());
    }
    start_log(settings.relay.log_format);
    let waiting = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    // Before the ports are open, so that no signal finds the default action.
    let (mut terminate, mut interrupt, mut hangup) = {
        let _inside = waiting.enter();
        let listen = |kind| signal(kind).context("signals cannot be handled");
        (
            listen(SignalKind::terminate())?,
            listen(SignalKind::interrupt())?,
            listen(SignalKind::hangup())?,
        )
    };
    let relay = Relay::start(&settings)?;
    relay.serve_telemetry(&settings)?;
    let reason = waiting.block_on(async {
        let mut watched = std::pin::pin!(Watchdog::of_this_process().keep(&relay));
        let mut leaving = std::pin::pin!(None);
        loop {
            tokio::select! {
                never = &mut watched => match never {},
                reason = relay.ended() => return reason,
                () = until_left(leaving.as_mut()) => return EndReason::Stopped,
                () = asked_to_end(&mut terminate, &mut interrupt) => {
                    // Whoever asks twice does not want to wait for the calls.
                    if leaving.is_some() {
                        return EndReason::Stopped;
                    }
                    leaving.set(Some(relay.leave()));
                }
                // The terminal or session that started it is gone: the calls are not.
                _ = hangup.recv() => tracing::info!("hang-up ignored"),
            }
        }
    });
    tracing::info!(?reason, "the relay ends");
    relay.stop();
    anyhow::ensure!(reason != EndReason::ControlFailed, "the control port broke; see the log");
    Ok(())
}

async fn asked_to_end(terminate: &mut Signal, interrupt: &mut Signal) {
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
}

/// Ends when the relay has left its calls to others; never while nobody has asked it to.
async fn until_left(leaving: Pin<&mut Option<impl Future<Output = ()>>>) {
    match leaving.as_pin_mut() {
        Some(leaving) => leaving.await,
        None => std::future::pending().await,
    }
}

/// Logs to standard error. `TANDEM_LOG` sets what is told (such as `debug`). A log that cannot be
/// written is no reason to disturb calls: errors in writing it are not reported.
fn start_log(format: LogFormat) {
    let filter = EnvFilter::try_from_env("TANDEM_LOG").unwrap_or_else(|_| EnvFilter::new("info"));
    let log = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(Journal::of_this_process())
        .with_ansi(false)
        .log_internal_errors(false);
    match format {
        LogFormat::Text => log.init(),
        LogFormat::Json => log.json().init(),
    }
}
