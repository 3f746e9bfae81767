//! What the replicated log costs, beside etcd in the same run: processor time of an operation, how soon a lost
//! leader is replaced, operations of one sync, commits between cities. `cargo xtask bench store` runs it;
//! `docs/performance.md` says what came out.
//!
//! Both stores are three real processes each, with mutual TLS between them and towards clients, and get the same
//! writes from the same clients. Nothing here decides a test: the last table says how each figure stands to its
//! limit. Started as `node --config FILE` this program is a node itself, with clients inside.

mod call;
mod cost;
mod distance;
mod etcd;
mod failover;
mod ground;
mod inside;
mod load;
mod newcomer;
mod store;
mod syncs;
mod tandem;

use std::{path::PathBuf, process::ExitCode};

use anyhow::{Context, Result, ensure};
use tandem_bench::{
    arguments::{Arguments, STORE},
    report::{Report, machine},
};
use tandem_lab::host::isolate_self;

/// As in the product's program, which this one is a part of the time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    if words.first().is_some_and(|word| word == "node") {
        return inside::node(&words);
    }
    let arguments = match Arguments::read(STORE, words) {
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
    let root = rustix::process::geteuid().is_root();
    if root {
        // Before any thread exists. Whatever is started ends with this program, and no port is taken.
        isolate_self()?;
    }
    ensure!(
        root || !["newcomer", "distance"].iter().any(|part| arguments.wants(part)),
        "the parts newcomer and distance need root, for priorities and networks of their own: run as root, or another \
         part with --only"
    );
    let programs = programs()?;
    // Another thread may be first, with the same provider.
    #[expect(deprecated, reason = "ring is the one crypto provider: deny.toml")]
    drop(rustls::crypto::ring::default_provider().install_default());
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let mut report = Report::default();
    report.say(&machine());
    if arguments.wants("cost") {
        runtime.block_on(cost::run(&mut report, &programs)).context("cost")?;
    }
    if arguments.wants("failover") {
        runtime.block_on(failover::run(&mut report, &programs)).context("failover")?;
    }
    if arguments.wants("syncs") {
        runtime.block_on(syncs::run(&mut report, &programs)).context("syncs")?;
    }
    if arguments.wants("newcomer") {
        runtime.block_on(newcomer::run(&mut report, &programs)).context("newcomer")?;
    }
    if arguments.wants("distance") {
        runtime.block_on(distance::run(&mut report, &programs)).context("distance")?;
    }
    Ok(report.end(arguments.out.as_deref(), "store.md")?)
}

/// The folder with the programs of the product, built like this one.
fn programs() -> Result<PathBuf> {
    let own = std::env::current_exe()?;
    let folder = own.ancestors().nth(2).context("the folder of builds")?.to_owned();
    for program in ["tandem", "tandem-relay"] {
        let built = folder.join(program);
        ensure!(built.exists(), "{} is not built: run `cargo xtask bench store`", built.display());
    }
    Ok(folder)
}
