//! What open consoles cost a node, and what 400 days of figures do. `cargo xtask bench console` runs it;
//! `docs/performance/console.md` says what came out.
//!
//! What is measured are the programs in the folder that `TANDEM_PROGRAMS` names.

mod alerts;
mod history;
mod leads;
mod live;
mod planning;

use std::{path::PathBuf, process::ExitCode};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tandem_bench::{
    arguments::{Arguments, CONSOLE},
    report::{Report, machine},
};
use tandem_chaos::cluster::{LocalCluster, Web};

fn main() -> ExitCode {
    let arguments = match Arguments::read(CONSOLE, std::env::args().skip(1)) {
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
        programs.context("TANDEM_PROGRAMS is not set: run `cargo xtask bench console`")?;
    // Another thread may be first, with the same provider.
    #[expect(deprecated, reason = "ring is the one crypto provider: deny.toml")]
    drop(rustls::crypto::ring::default_provider().install_default());
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let mut report = Report::default();
    report.say(&machine());
    if arguments.wants("live") {
        runtime.block_on(live::run(&mut report, &programs)).context("live")?;
    }
    if arguments.wants("alerts") {
        runtime.block_on(alerts::run(&mut report, &programs)).context("alerts")?;
    }
    if arguments.wants("history") {
        runtime.block_on(history::run(&mut report, &programs)).context("history")?;
    }
    if arguments.wants("planning") {
        runtime.block_on(planning::run(&mut report, &programs)).context("planning")?;
    }
    if arguments.wants("leads") {
        runtime.block_on(leads::run(&mut report, &programs)).context("leads")?;
    }
    Ok(report.end(arguments.out.as_deref(), "console.md")?)
}

/// A client of one node's JSON, with an administrator's session.
#[derive(Clone)]
struct Client {
    web: Web,
    token: String,
}

impl Client {
    const PASSWORD: &str = "correct-horse-battery";

    async fn sign_in(cluster: &LocalCluster, node: usize) -> Result<Self> {
        let nobody = Self { web: cluster.web(node, None)?, token: String::new() };
        let reply = nobody
            .call("Sessions/SignIn", json!({"name": "ada", "password": Self::PASSWORD}))
            .await?;
        Ok(Self { token: reply["token"].as_str().context("a token")?.to_owned(), ..nobody })
    }

    async fn call(&self, name: &str, request: Value) -> Result<Value> {
        let (status, said) = self.web.post(name, &self.token, &request).await?;
        ensure!(status == 200, "{name}: {said}");
        Ok(serde_json::from_str(&said)?)
    }
}

fn percentile(values: &mut [f64], percent: usize) -> Result<f64> {
    values.sort_by(f64::total_cmp);
    values.get(values.len().saturating_sub(1) * percent / 100).copied().context("no values")
}
