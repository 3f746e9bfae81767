//! Clients inside of a node, as its calls are: they hand commands to the log without a connection of their own.
//!
//! This program is a node then, the product's own with a task beside it. The benchmark speaks to that task over a
//! socket in the node's folder: `begin N` lets N clients write, `count` asks how many writes were committed since,
//! and `end` lets them go and asks how long writes took.

use std::{
    io,
    path::{Path, PathBuf},
    process::ExitCode,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use tandem_cluster::command::Command;
use tandem_node::cluster::{consensus::Core, server::Membership};
use tandem_routing::{
    command::{Command as QueueCommand, Readiness},
    ids::TenantId,
    name::Name,
};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::{UnixListener, UnixStream},
    task::JoinSet,
    time::Instant,
};

use crate::store::{TEXTS, row, text};

/// Longer than the log ever keeps a command waiting here.
const WITHIN: Duration = Duration::from_secs(10);
const SOCKET: &str = "clients.sock";

/// Runs as a node: `node --config FILE`, like the product's program.
pub(crate) fn node(words: &[String]) -> ExitCode {
    let [_, _, file] = words else {
        eprintln!("a node needs --config FILE");
        return ExitCode::from(2);
    };
    let file = PathBuf::from(file);
    let socket = file.with_file_name(SOCKET);
    let ended = tandem_node::run::run_with(&file, &[], |membership| async move {
        if let Err(error) = serve(membership, &socket).await {
            eprintln!("clients in this node: {error:#}");
        }
    });
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(exit) => {
            eprintln!("{exit}");
            ExitCode::FAILURE
        }
    }
}

async fn serve(membership: Arc<Membership>, socket: &Path) -> Result<()> {
    let core = membership.until_member().await;
    let listener = UnixListener::bind(socket)?;
    loop {
        let (stream, _) = listener.accept().await?;
        answer(&core, stream).await?;
    }
}

async fn answer(core: &Arc<Core>, stream: UnixStream) -> Result<()> {
    let mut stream = BufReader::new(stream);
    let mut line = String::new();
    let mut clients = JoinSet::new();
    let committed = Arc::new(AtomicUsize::new(0));
    let over = Arc::new(AtomicBool::new(false));
    while stream.read_line(&mut line).await? > 0 {
        let said = match line.trim().split_once(' ') {
            Some(("begin", number)) => {
                for client in 0..number.parse()? {
                    let (core, committed) = (Arc::clone(core), Arc::clone(&committed));
                    clients.spawn(write(core, client, committed, Arc::clone(&over)));
                }
                String::new()
            }
            _ if line.trim() == "count" => {
                let applied = core.store.read(|_, applied| applied.map_or(0, |last| last.index));
                format!("{} {applied}", committed.load(Relaxed))
            }
            _ => {
                over.store(true, Relaxed);
                let mut took = Vec::new();
                while let Some(client) = clients.join_next().await {
                    took.extend(client??);
                }
                took.iter()
                    .map(|time: &Duration| time.as_micros().to_string())
                    .collect::<Vec<_>>()
                    .join(" ")
            }
        };
        stream.get_mut().write_all(format!("{said}\n").as_bytes()).await?;
        line.clear();
    }
    over.store(true, Relaxed);
    Ok(())
}

/// One client: each write begins when the one before it is committed.
async fn write(
    core: Arc<Core>,
    client: usize,
    committed: Arc<AtomicUsize>,
    over: Arc<AtomicBool>,
) -> Result<Vec<Duration>> {
    let agent: Name = row(client).parse()?;
    // Made beforehand: what a client does counts as the node's here.
    let texts: Vec<Name> = (0..TEXTS).map(|nth| text(nth).parse()).collect::<Result<_, _>>()?;
    let mut took = Vec::new();
    for text in texts.iter().cycle() {
        if over.load(Relaxed) {
            break;
        }
        let to = Readiness::NotReady(Some(text.clone()));
        let change =
            QueueCommand::SetReadiness { tenant: TenantId::DEFAULT, agent: agent.clone(), to };
        let began = Instant::now();
        let outcome = core.propose(Command::Queue(change), WITHIN).await?;
        ensure!(outcome.is_ok(), "refused: {outcome:?}");
        committed.fetch_add(1, Relaxed);
        took.push(began.elapsed());
    }
    Ok(took)
}

/// The benchmark's end of the socket.
#[derive(Debug)]
pub(crate) struct Clients(BufReader<UnixStream>);

impl Clients {
    /// Reaches into the node whose folder this is.
    pub(crate) async fn of(folder: &Path) -> io::Result<Self> {
        UnixStream::connect(folder.join(SOCKET)).await.map(|stream| Self(BufReader::new(stream)))
    }

    async fn ask(&mut self, line: &str) -> Result<String> {
        self.0.get_mut().write_all(format!("{line}\n").as_bytes()).await?;
        let mut said = String::new();
        ensure!(
            self.0.read_line(&mut said).await? > 0,
            "the clients in the node were refused: see its log"
        );
        Ok(said.trim().to_owned())
    }

    /// Lets so many write.
    pub(crate) async fn begin(&mut self, clients: usize) -> Result<()> {
        self.ask(&format!("begin {clients}")).await.map(drop)
    }

    /// How many writes were committed since they began, and how many entries the log has.
    pub(crate) async fn count(&mut self) -> Result<(usize, usize)> {
        let said = self.ask("count").await?;
        let (writes, entries) = said.split_once(' ').context("two counts")?;
        Ok((writes.parse()?, entries.parse()?))
    }

    /// Lets them go; how long each write took.
    pub(crate) async fn end(mut self) -> Result<Vec<Duration>> {
        let said = self.ask("end").await?;
        said.split_ascii_whitespace().map(|us| Ok(Duration::from_micros(us.parse()?))).collect()
    }
}
