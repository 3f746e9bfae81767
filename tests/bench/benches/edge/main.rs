//! What a packet and a call cost, beside rtpengine and Kamailio in the same run, and how many calls run at once.
//! `cargo xtask bench edge` runs it; `docs/performance.md` has the method.
//!
//! This program only makes calls and asks: what is measured are the programs in the folder that `TANDEM_PROGRAMS` names.

mod audio;
#[path = "../store/call.rs"]
mod call;
mod center;
mod features;
mod floor;
mod packet;
mod phones;
mod process;
mod recording;
mod relays;
mod signaling;
mod sipp;
mod srtp;

use std::{path::PathBuf, process::ExitCode};

use anyhow::{Context, Result, ensure};
use tandem_bench::{
    arguments::{Arguments, EDGE},
    report::{Report, machine},
};

use crate::relays::Phones;

const CALLS_PER_SECOND: usize = 60;

/// What every part is given.
struct Setup {
    /// Folder of `tandem` and `tandem-relay`.
    programs: PathBuf,
    /// Of the stated numbers and rate of calls.
    percent: usize,
}

impl Setup {
    /// So many of `calls`, and at least one for each site.
    fn share_of(&self, calls: usize) -> usize {
        (calls * self.percent / 100).max(center::SITES)
    }

    /// The same number for each site.
    fn rate(&self, calls_per_second: usize) -> usize {
        self.share_of(calls_per_second).next_multiple_of(center::SITES)
    }
}

fn main() -> ExitCode {
    let mut words: Vec<String> = std::env::args().skip(1).collect();
    let asked = take_percent(&mut words).and_then(|it| Ok((it, Arguments::read(EDGE, words)?)));
    let (percent, arguments) = match asked {
        Ok(asked) => asked,
        Err(said) => {
            eprintln!(
                "{}\n  --percent N    makes that share of the calls, at that share of the rate",
                said.trim_end()
            );
            return ExitCode::from(2);
        }
    };
    match measure(&arguments, percent) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("\nnot measured: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn take_percent(words: &mut Vec<String>) -> Result<usize, String> {
    let Some(at) = words.iter().position(|word| word == "--percent") else { return Ok(100) };
    let percent = words.get(at + 1).and_then(|word| word.parse().ok());
    let percent =
        percent.filter(|it| (1..=100).contains(it)).ok_or("--percent takes 1 to 100\n")?;
    words.drain(at..at + 2);
    Ok(percent)
}

fn measure(arguments: &Arguments, percent: usize) -> Result<()> {
    ensure!(
        rustix::process::geteuid().is_root(),
        "this benchmark gives its servers a network of their own: run it as root"
    );
    // Before any thread exists. Whatever is started ends with this program, and no port is taken.
    tandem_lab::host::isolate_self()?;
    process::allow_open_files()?;
    let programs = std::env::var_os("TANDEM_PROGRAMS").map(PathBuf::from);
    let programs = programs.context("TANDEM_PROGRAMS is not set: run `cargo xtask bench edge`")?;
    // Another thread may be first, with the same provider.
    #[expect(deprecated, reason = "ring is the one crypto provider: deny.toml")]
    drop(rustls::crypto::ring::default_provider().install_default());
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let mut report = Report::default();
    report.say(&machine());
    report.say(&format!("Programs from {}; {percent} % of the calls.", programs.display()));
    let setup = Setup { programs, percent };
    if arguments.wants("packet") {
        runtime.block_on(packet::cost(&mut report, &setup, Phones::Listen)).context("packet")?;
    }
    if arguments.wants("srtp") {
        runtime.block_on(packet::cost(&mut report, &setup, Phones::Encrypt)).context("srtp")?;
    }
    if arguments.wants("leg") {
        runtime.block_on(packet::memory(&mut report, &setup)).context("leg")?;
    }
    if arguments.wants("call") {
        runtime.block_on(signaling::cost(&mut report, &setup)).context("call")?;
    }
    if arguments.wants("features") {
        runtime.block_on(features::cost(&mut report, &setup)).context("features")?;
    }
    if arguments.wants("soak") {
        runtime.block_on(signaling::soak(&mut report, &setup)).context("soak")?;
    }
    if arguments.wants("phones") {
        runtime.block_on(phones::idle(&mut report, &setup)).context("phones")?;
    }
    if arguments.wants("dialogs") {
        runtime.block_on(signaling::at_once(&mut report, &setup)).context("dialogs")?;
    }
    if arguments.wants("audio") {
        runtime.block_on(audio::at_once(&mut report, &setup)).context("audio")?;
    }
    if arguments.wants("recording") {
        runtime.block_on(recording::cost(&mut report, &setup)).context("recording")?;
    }
    if arguments.wants("compacting") {
        runtime.block_on(features::compacting(&mut report, &setup)).context("compacting")?;
    }
    if arguments.wants("gaps") {
        runtime.block_on(recording::gaps(&mut report, &setup)).context("gaps")?;
    }
    Ok(report.end(arguments.out.as_deref(), "edge.md")?)
}
