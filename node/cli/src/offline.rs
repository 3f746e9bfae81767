//! `tandem cluster inspect|recover|restore`: directories that no node works in.

use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use tandem_cluster::{ids::NodeId, machine::Machine, node::Verdict, refounding::Calls, seal};
use tandem_raft_store::{
    DirectoryState, IdentityStage, JournalError, LogId, OpenError, StoppedJournal, StoppedStore,
    format::identity::IdentityRecord, survey,
};
use tandem_routing::{
    entity::{Contact, ContactState},
    versions::SAFE_DEFAULTS_SINCE,
};

use super::{
    CliError, Connection, Form,
    output::{self, duration},
};
use tandem_node::{
    backups::sealed::{self, Opened},
    cluster::{
        replica::Replica,
        server::{Later, refound},
        upgrade::carry_hold,
    },
    entropy::random_u128,
    keys,
    node_config::{self, Config},
};

#[derive(Debug, Args)]
pub(super) struct Inspect {
    /// Data directory of a node that is stopped, or a backup.
    #[arg(value_name = "DIR")]
    dir: PathBuf,
}

#[derive(Debug, Args)]
pub(super) struct Founding {
    /// Settings file of the new cluster's first node. Its data directory must be empty.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Use the data even if its state was found to differ from that of the majority of nodes.
    #[arg(long)]
    although_diverged: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

#[derive(Debug, Args)]
pub(super) struct Recover {
    /// Surviving data directory of the old cluster. First move it away from the path that the node
    /// uses.
    #[arg(long, value_name = "DIR")]
    from: PathBuf,
    #[command(flatten)]
    founding: Founding,
}

#[derive(Debug, Args)]
pub(super) struct Restore {
    /// Folder of the backup.
    #[arg(long, value_name = "DIR")]
    from: PathBuf,
    /// Data directory of the old cluster. Its calls are hung up, and its revocations, erasures and
    /// legal holds are carried over. First move it away from the path that the node uses. Without
    /// it, credentials, webhooks and the expiry of recordings wait for `tandem cluster confirm-restore`.
    #[arg(long, value_name = "DIR")]
    calls_of: Option<PathBuf>,
    /// Keep the callbacks that were pending at the time of the backup. Some of those callers may
    /// already have been called back.
    #[arg(long)]
    keep_callbacks: bool,
    #[command(flatten)]
    founding: Founding,
}

const LOST_HISTORY: &str = "some finished contacts cannot be read";

/// What a look for a directory's journal found.
type FoundJournal = Result<Option<StoppedJournal>, JournalError>;

/// What a directory holds.
#[derive(Debug, Serialize)]
struct Contents {
    directory: PathBuf,
    /// `node` or `backup`.
    kind: &'static str,
    cluster: String,
    node: u64,
    disk: String,
    written_by: String,
    /// Term and index of the last entry: of several directories of one cluster, the highest has most.
    last_term: u64,
    last_index: u64,
    /// Entries that were not yet in the rows.
    replayed: u64,
    /// After this entry the node's state differed from the majority's.
    diverged_at: Option<u64>,
    /// Why some finished contacts cannot be read.
    unreadable_history: Option<String>,
    /// The folder with what the site did while it served alone, if that is not yet merged.
    journal: Option<PathBuf>,
    /// Why the journal cannot be used.
    unreadable_journal: Option<String>,
    members: Vec<Member>,
    center: Center,
}

#[derive(Debug, Serialize)]
struct Member {
    node: u64,
    name: String,
    address: String,
    votes: bool,
}

/// The state after the last entry.
#[derive(Debug, Serialize)]
struct Center {
    /// When it was so, by the cluster's clock (RFC 3339).
    as_of: Option<String>,
    digest: String,
    machine_version: u16,
    sites: usize,
    queues: usize,
    agents: usize,
    waiting: usize,
    talking: usize,
    callbacks: usize,
    longest_wait_ms: u64,
}

impl Contents {
    fn of(dir: &Path, stopped: &StoppedStore<Replica>, journal: &FoundJournal) -> Self {
        let identity = &stopped.identity;
        let last: Option<LogId> = stopped.report.last.max(stopped.report.applied);
        let voters: Vec<u64> = stopped.membership.voter_ids().collect();
        let members = stopped.membership.nodes().map(|(node, record)| Member {
            node: *node,
            name: record.name().to_owned(),
            address: record.raft_address().to_owned(),
            votes: voters.contains(node),
        });
        Self {
            directory: dir.to_owned(),
            kind: match stopped.stage {
                IdentityStage::Backup => "backup",
                IdentityStage::Ready | IdentityStage::Preparing => "node",
            },
            cluster: format!("cluster_{}", identity.cluster),
            node: identity.node,
            disk: format!("disk_{}", identity.disk),
            written_by: identity.created_by.clone(),
            last_term: last.map_or(0, |last| last.leader_id.term),
            last_index: last.map_or(0, |last| last.index),
            replayed: stopped.replayed,
            diverged_at: stopped.machine.0.nodes().get(&NodeId(identity.node)).and_then(|row| {
                match row.verdict {
                    Verdict::Diverged { index } => Some(index),
                    Verdict::Trusted => None,
                }
            }),
            unreadable_history: stopped.unreadable_history.clone(),
            journal: match journal {
                Ok(Some(journal)) => Some(journal.folder().to_owned()),
                Ok(None) | Err(_) => None,
            },
            unreadable_journal: journal.as_ref().err().map(JournalError::to_string),
            members: members.collect(),
            center: Center::of(&stopped.machine.0),
        }
    }
}

impl Center {
    fn of(machine: &Machine) -> Self {
        let queue = machine.queue();
        let count =
            |is: &dyn Fn(&Contact) -> bool| queue.contacts().iter().filter(|row| is(row)).count();
        let waits = queue.contacts().iter().filter(|row| row.is_waiting());
        let utc = queue.utc().and_then(|utc| i64::try_from(utc.0).ok());
        let utc = utc.and_then(|utc| jiff::Timestamp::from_second(utc / 1_000).ok());
        Self {
            as_of: utc.map(|utc| utc.to_string()),
            digest: format!("{:032x}", machine.digest().0),
            machine_version: machine.header().machine_version,
            sites: queue.sites().len(),
            queues: queue.queues().len(),
            agents: queue.agents().len(),
            waiting: count(&|row| row.is_waiting() && row.callback.is_none()),
            talking: count(&|row| matches!(row.state, ContactState::Connected { .. })),
            callbacks: count(&|row| row.callback.is_some()),
            longest_wait_ms: waits.map(|row| machine.now().since(row.arrival).0).max().unwrap_or(0),
        }
    }
}

fn text(contents: &Contents) -> String {
    let Contents { center, members, .. } = contents;
    let members = members.iter().map(|member| {
        let role = if member.votes { "voter" } else { "learner" };
        [member.node.to_string(), member.name.clone(), role.to_owned(), member.address.clone()]
    });
    let verdict = contents.diverged_at.map(|index| {
        format!(
            "\nits state differed from the majority's after entry {index}: another node's is better"
        )
    });
    let history = contents.unreadable_history.as_ref().map(|reason| {
        format!(
            "\n{LOST_HISTORY} ({reason}). Who waits and how the center is set up is all there, and so are the others"
        )
    });
    let journal = contents.journal.as_ref().map(|folder| {
        format!(
            "\nthis node served alone and has not finished its merge: the journal {} holds what the site did, which \
             the figures below may lack",
            folder.display()
        )
    });
    format!(
        "{} of node {}, {} (written by {})\n{}\nlog to term {}, index {} (entries replayed: {}), state of {}{}{}{}\n\n{}\n\n{} \
         sites, {} queues, {} agents; waiting {}, talking {}, to be called back {}, longest wait {}",
        if contents.kind == "backup" { "backup" } else { "data" },
        contents.node,
        contents.disk,
        contents.written_by,
        contents.cluster,
        contents.last_term,
        contents.last_index,
        contents.replayed,
        center.as_of.as_deref().unwrap_or("a time that nobody said"),
        verdict.unwrap_or_default(),
        history.unwrap_or_default(),
        journal.unwrap_or_default(),
        output::table(["node", "name", "role", "cluster address"], members),
        center.sites,
        center.queues,
        center.agents,
        center.waiting,
        center.talking,
        center.callbacks,
        duration(center.longest_wait_ms),
    )
}

/// Opens a sealed backup into a folder. `None` for any other directory, which needs no key.
fn unseal(dir: &Path, key_file: &Path, into: PathBuf) -> Result<Option<Opened>, CliError> {
    if !sealed::is_sealed(dir) {
        return Ok(None);
    }
    let key = keys::read(key_file).map_err(|error| {
        CliError::Local(format!("{} is sealed, and needs the cluster key: {error}", dir.display()))
    })?;
    let opened = sealed::open(&key, dir, into);
    opened.map(Some).map_err(|fault| CliError::Local(format!("{}: {fault}", dir.display())))
}

fn open(dir: &Path, opened: Option<&Opened>) -> Result<StoppedStore<Replica>, CliError> {
    output::say(&format!(
        "reading and checking {}: no node may run on it meanwhile",
        dir.display()
    ));
    StoppedStore::open(opened.map_or(dir, |opened| opened.path())).map_err(|error| {
        CliError::Local(match error {
            OpenError::NoStore { dir } => format!(
                "there is neither a node's data nor a backup in {}: correct the path (a backup is one folder below \
                 backup_dir)",
                dir.display()
            ),
            OpenError::Damaged(damage) => unusable(dir, &damage.finding()),
            OpenError::Rows { source, .. } => {
                unusable(dir, &format!("the state there cannot be loaded: {source} (if a newer Tandem wrote it, run that one)"))
            }
            other => other.to_string(),
        })
    })
}

/// What to do about a copy that cannot be used. A node that meets damage in its own directory says other things: its
/// peers are there.
fn unusable(dir: &Path, finding: &str) -> String {
    let is_backup = matches!(
        survey(dir),
        Ok(DirectoryState::Node(IdentityRecord { stage: IdentityStage::Backup, .. }))
    );
    let then = if is_backup || sealed::is_sealed(dir) {
        "this backup cannot be used: take another one"
    } else {
        "keep this directory, in which nothing was changed. While the cluster has its majority, this machine joins \
         anew (see \"Replace or remove a node\" in the manual); if it has none, go on with another node's directory, else with the \
         newest backup (see \"When a majority is lost for good\" in the manual)"
    };
    format!("{}: {finding}; {then}", dir.display())
}

pub(super) fn inspect(
    arguments: &Inspect,
    connection: &Connection,
    form: Form,
) -> Result<(), CliError> {
    let into = std::env::temp_dir().join(format!("tandem-backup-{:032x}", random_u128()));
    let opened = unseal(&arguments.dir, &connection.certs.join("cluster.key"), into)?;
    let stopped = open(&arguments.dir, opened.as_ref())?;
    let journal = StoppedJournal::open(&arguments.dir);
    output::print(form, &Contents::of(&arguments.dir, &stopped, &journal), text)?;
    match stopped.unreadable_history {
        None => journal.map(drop).map_err(|error| CliError::Local(error.to_string())),
        Some(_) => Err(CliError::Local(format!(
            "{}: {LOST_HISTORY}: prefer another copy, if there is one",
            arguments.dir.display()
        ))),
    }
}

pub(super) fn recover(arguments: &Recover, form: Form) -> Result<(), CliError> {
    let meaning = "What a majority had decided and this node had not heard is lost. The new cluster has an identity of \
        its own: nodes of the old one are refused, also if they come back.";
    let stage = IdentityStage::Ready;
    found(&arguments.from, &arguments.founding, stage, Calls::Live, None, meaning, form)
}

pub(super) fn restore(arguments: &Restore, form: Form) -> Result<(), CliError> {
    let (calls, callbacks) = match arguments.keep_callbacks {
        true => (Calls::OverButCallbacks, "Those who were promised a callback are called"),
        false if arguments.calls_of.is_some() => (
            Calls::Over,
            "Of its callers, those are called back who still wait for that in the old directory",
        ),
        false => (
            Calls::Over,
            "Nobody is called back: they may have been called since (--keep-callbacks)",
        ),
    };
    let meaning = format!(
        "Everything after the backup is lost. Its calls are hung up. {callbacks}. The new cluster has an identity of its \
         own: nodes of the old one are refused."
    );
    let (stage, calls_of) = (IdentityStage::Backup, arguments.calls_of.as_deref());
    found(&arguments.from, &arguments.founding, stage, calls, calls_of, &meaning, form)
}

/// The new cluster's directory must be empty, or one in which a founding did not come to its end.
fn check_free(dir: &Path) -> Result<(), CliError> {
    match survey(dir).map_err(|error| CliError::Local(error.to_string()))? {
        DirectoryState::Empty => Ok(()),
        DirectoryState::Node(IdentityRecord { stage: IdentityStage::Preparing, .. }) => Ok(()),
        DirectoryState::Node(_) | DirectoryState::Foreign { .. } => {
            Err(CliError::Refused(format!(
                "the data directory {0} is not empty: stop the node and move it aside (mv -T {0} {0}.old)",
                dir.display()
            )))
        }
    }
}

/// Says so if the node could not open the secrets of this state. The key can still be added before the node starts.
fn missing_key(state: &Machine, config: &Config) -> Option<String> {
    let file = &config.security.cluster_key;
    let key = match keys::read(file) {
        Ok(key) => key,
        Err(error) => return Some(error.to_string()),
    };
    let secrets = state.secrets();
    let is_closed = |(context, sealed): &&(Vec<u8>, _)| seal::open(&key, context, sealed).is_err();
    let closed = secrets.iter().filter(is_closed).count();
    (closed > 0).then(|| {
        format!(
            "{closed} of {} passwords and other secrets do not open with the keys in {}. If the cluster key has changed \
             since, append the lines of cluster.former.key to that file on every host, before the nodes start.",
            secrets.len(),
            file.display()
        )
    })
}

/// Says what becomes of the revocations, erasures and legal holds that came after a backup.
fn fate_of_what_was_taken_away(backup: &Machine, later: Option<&Later>) -> String {
    let Some(doubt) =
        later.map_or(Some("no old data directory is given (--calls-of)"), Later::doubt)
    else {
        return "note: the revocations, erasures and legal holds of the old directory are carried over."
            .to_owned();
    };
    let way_back = lost_way_back(backup);
    format!(
        "warning: {doubt}. Erasures of callers, legal holds and revocations that came after the backup must be repeated. \
         No token, password or PIN works, no webhook gets events, and no recording expires, until you have done so and run \
         `tandem cluster confirm-restore`.{way_back}"
    )
}

/// Says what becomes of the revocations, erasures and legal holds that a surviving node has not heard of.
fn fate_of_lost_decisions(state: &Machine) -> String {
    let way_back = lost_way_back(state);
    format!(
        "warning: if this node was cut off for a while, repeat the revocations, erasures and legal holds of that time: check \
         `tandem token list` and `tandem user list`. Calls go on, but no token, password or PIN works, no webhook gets \
         events, and no recording expires, until you run `tandem cluster confirm-restore`. Do that soon, because phones \
         cannot register meanwhile.{way_back}"
    )
}

/// Says that earlier releases cannot run a cluster that has waited for its confirmation, if they could run this state.
fn lost_way_back(state: &Machine) -> &'static str {
    if state.header().machine_version < SAFE_DEFAULTS_SINCE {
        " No release before 0.5.0 can run the new cluster, even while its upgrade is held, so upgrade each host before it \
         joins. To stay with an earlier release, run this command with that release."
    } else {
        ""
    }
}

/// What came of it.
#[derive(Debug, Serialize)]
struct Founded {
    cluster: String,
    node: u64,
    data_dir: PathBuf,
    begins_at: u64,
    /// Members of the old cluster, who may join again.
    without_disk: Vec<u64>,
    /// The journal of the old directory was copied, and the node will merge it.
    has_journal: bool,
}

fn found(
    from: &Path,
    founding: &Founding,
    stage: IdentityStage,
    calls: Calls,
    calls_of: Option<&Path>,
    meaning: &str,
    form: Form,
) -> Result<(), CliError> {
    let local = |error: &dyn std::fmt::Display| CliError::Local(error.to_string());
    let config: Config = node_config::load(&founding.config).map_err(|error| local(&error))?;
    check_free(&config.node.data_dir)?;
    let into = config.node.data_dir.join(sealed::CLEAR);
    let opened = unseal(from, &config.security.cluster_key, into)?;
    let stopped = open(from, opened.as_ref())?;
    if stopped.stage != stage {
        return Err(CliError::Refused(match stage {
            IdentityStage::Backup => format!(
                "{} is a node's own directory, not a backup: `tandem cluster recover` goes on with it",
                from.display()
            ),
            _ => {
                format!("{} is a backup: `tandem cluster restore` goes on with it", from.display())
            }
        }));
    }
    let journal = match stage {
        IdentityStage::Backup => Ok(None),
        IdentityStage::Ready | IdentityStage::Preparing => StoppedJournal::open(from),
    };
    let contents = Contents::of(from, &stopped, &journal);
    let journal = journal.map_err(|error| local(&error))?;
    let (node, data_dir) = (config.node.id, config.node.data_dir.clone());
    output::say(&format!(
        "{}\n\nA new cluster begins with this state on node {node}, in {}. {meaning}",
        text(&contents),
        data_dir.display()
    ));
    if contents.diverged_at.is_some() && !founding.although_diverged {
        return Err(CliError::Refused(
            "this state differed from the majority's: take another node's directory; if there is none, add \
             --although-diverged"
                .into(),
        ));
    }
    if let Some(warning) = missing_key(&stopped.machine.0, &config) {
        output::say(&format!("\nwarning: {warning}"));
    }
    for storage in stopped.machine.0.storages().iter() {
        let name = &storage.settings.name;
        output::say(&format!(
            "\nnote: the new cluster only reads the storage {name}. If the old cluster is gone for good, run \
             `tandem storage put {name} --take-over` once the node has started."
        ));
    }
    let old = calls_of.map(|dir| open(dir, None)).transpose()?;
    let later = old.map(|old| Later::read(&stopped, old));
    let fate = if stage == IdentityStage::Backup {
        fate_of_what_was_taken_away(&stopped.machine.0, later.as_ref())
    } else {
        fate_of_lost_decisions(&stopped.machine.0)
    };
    output::say(&format!("\n{fate}"));
    if !founding.yes {
        output::confirm()?;
    }
    // The journal goes first: once the cluster is founded, the node can start and this command cannot be repeated.
    if let Some(journal) = &journal {
        journal.copy_to(&data_dir).map_err(|error| local(&error))?;
    }
    let (cluster, begins) = refound(stopped, &config, calls, later).map_err(CliError::Refused)?;
    // The directory of a node knows better than a backup whether the hold has ended.
    carry_hold(calls_of.unwrap_or(from), &data_dir).map_err(|error| CliError::Local(format!("the cluster is founded, but a hold of its upgrade was not taken over ({error}); to keep it, run `touch {}/upgrade-hold` before you start the node", data_dir.display())))?;
    for directory in calls_of.into_iter().chain([from]) {
        tandem_node::recording_folder::Folder::of(&config.node).take_from(directory).map_err(|error| CliError::Local(format!("the cluster is founded, but the recordings and voicemail of {} were not taken over ({error}); copy its folder `recordings` by hand before you start the node", directory.display())))?;
    }
    let others = contents.members.iter().map(|member| member.node).filter(|other| *other != node);
    let founded = Founded {
        cluster: cluster.to_string(),
        node,
        data_dir,
        begins_at: begins.index,
        without_disk: others.collect(),
        has_journal: journal.is_some(),
    };
    output::print(form, &founded, |founded| {
        let others: Vec<String> = founded.without_disk.iter().map(u64::to_string).collect();
        let next = match others.is_empty() {
            true => String::new(),
            false => format!(
                " Then let the others join (nodes {}; tandem cluster join), each with an empty data directory, or \
                 remove them (tandem cluster remove).",
                others.join(", ")
            ),
        };
        let journal = match founded.has_journal {
            true => {
                " The journal was copied: the node serves from it, and merges it into the new cluster."
            }
            false => "",
        };
        format!("{} begins with node {}: start it.{journal}{next}", founded.cluster, founded.node)
    })
}
