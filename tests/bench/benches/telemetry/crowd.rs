//! The worst users of the API, all at the leader: 500 readers of all events, 100 wrong passwords a second, and a webhook
//! whose receiver never answers.

use std::{
    net::{IpAddr, SocketAddr},
    process::Command,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};
use http_body_util::BodyExt;
use serde_json::{Value, json};
use tandem_bench::report::count;
use tandem_chaos::cluster::{API_PORT, LocalCluster, Web};
use tokio::task::JoinSet;

const READERS: usize = 500;
const GUESS_EVERY: Duration = Duration::from_millis(10);
/// The guesses come from so many addresses, each for another name. So no limit of tries spares the node a hash.
const GUESSERS: u8 = 100;

#[derive(Default)]
struct Served {
    bytes: AtomicUsize,
    checked: AtomicUsize,
    turned_away: AtomicUsize,
}

pub(crate) struct Crowd {
    /// None of them ends by itself, unless it fails.
    tasks: JoinSet<Result<()>>,
    served: Arc<Served>,
    web: Web,
    token: String,
}

impl Crowd {
    pub(crate) async fn gather(cluster: &LocalCluster, hangs: SocketAddr) -> Result<Self> {
        let (leader, plan) = (cluster.leader().await?, cluster.plan());
        let mut create = Command::new(plan.programs.join("tandem"));
        create
            .args(["token", "create", "crowd", "--role", "admin", "--certs"])
            .arg(plan.dir.join("certs"));
        let made = create
            .args(["--node", &format!("{}:{API_PORT}", cluster.sip(leader).ip())])
            .output()?;
        ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        let (token, web) =
            (String::from_utf8(made.stdout)?.trim().to_owned(), cluster.web(leader, None)?);
        let (status, said) = web
            .post(
                "Webhooks/Put",
                &token,
                &json!({"name": "hangs", "url": format!("http://{hangs}/")}),
            )
            .await?;
        ensure!(status == 200, "{said}");

        let (mut tasks, served) = (JoinSet::new(), Arc::<Served>::default());
        for _ in 0..READERS {
            let stream =
                cluster.web(leader, None)?.open("Events/Watch", &token, &json!({})).await?;
            ensure!(stream.status() == 200, "a reader was refused: {}", stream.status());
            let (mut body, served) = (stream.into_body(), Arc::clone(&served));
            tasks.spawn(async move {
                while let Some(frame) = body.frame().await {
                    served.bytes.fetch_add(frame?.data_ref().map_or(0, |data| data.len()), Relaxed);
                }
                bail!("a reader's stream has ended")
            });
        }
        let from = |host| cluster.web(leader, Some(IpAddr::from([127, 93, 0, host])));
        tasks.spawn(guess((1..=GUESSERS).map(from).collect::<Result<_>>()?, Arc::clone(&served)));
        Ok(Self { tasks, served, web, token })
    }

    /// Says what they got, and how many entries of the log the wrong passwords have caused.
    pub(crate) async fn leave(mut self) -> Result<String> {
        if let Some(ended) = self.tasks.try_join_next() {
            ended??;
        }
        let audit: Value =
            serde_json::from_str(&self.web.post("Audit/List", &self.token, &json!({})).await?.1)?;
        let records = audit["records"].as_array().context("the audit has no records")?;
        let refusals = records.iter().filter(|record| record["outcome"] == "refused").count();
        let [bytes, checked, turned_away] =
            [&self.served.bytes, &self.served.checked, &self.served.turned_away]
                .map(|it| it.load(Relaxed));
        Ok(format!(
            "{} MB of events; {} passwords checked, {} turned away; {refusals} audit records of them",
            count(bytes / 1_000_000),
            count(checked),
            count(turned_away)
        ))
    }
}

async fn guess(guessers: Vec<Web>, served: Arc<Served>) -> Result<()> {
    let (mut pace, mut guesses) = (tokio::time::interval(GUESS_EVERY), JoinSet::new());
    for (number, web) in guessers.into_iter().cycle().enumerate() {
        pace.tick().await;
        let request = json!({"name": format!("user{number}"), "password": "a wrong password"});
        guesses.spawn(async move { web.post("Sessions/SignIn", "", &request).await });
        while let Some(answer) = guesses.try_join_next() {
            match answer?? {
                (401, _) => served.checked.fetch_add(1, Relaxed),
                (429, _) => served.turned_away.fetch_add(1, Relaxed),
                (status, said) => bail!("a wrong password got {status}: {said}"),
            };
        }
    }
    Ok(())
}
