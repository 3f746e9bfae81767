//! `tandem cluster`.

use std::time::Duration;

use clap::{Args, Subcommand};
use tandem_proto::api::v1::{
    BackupRequest, ConfirmRestoreRequest, Consistency, Fitness, InitRequest, Node,
    RemoveNodeRequest, Role, SetRoleReply, SetRoleRequest, StatusReply, StatusRequest,
    TransferLeaderRequest,
};

use super::{
    CliError, Connection, Reading, alone, bundle, certs,
    connect::{Session, block_on},
    draining, joining,
    members::{OfMember, Removal, confirm_removal, preview},
    offline,
    output::{self, duration, or_dash},
    own_certificate,
};
use tandem_node::{
    rpc::cluster_client::ClusterClient,
    view::quorum::{self, Change},
};

/// A newcomer may have a long log to catch up with, and a backup much to copy.
pub(super) const CATCH_UP: Duration = Duration::from_secs(330);
/// How often a long command checks its progress.
const LOOK_EVERY: Duration = Duration::from_secs(2);

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Subcommand)]
enum Command {
    Certs(certs::Arguments),
    Key(certs::key::Arguments),
    Upgrade(crate::upgrade::Arguments),
    /// Create a new cluster on a running node whose data directory is new.
    #[command(
        after_help = "Example:\n  tandem cluster init --node 192.0.2.10:7200\n\nRun this once per cluster. Add further nodes with `join`: `init` on another node would create a second cluster."
    )]
    Init,
    /// Add a running node whose data directory is new to the cluster.
    #[command(
        after_help = "Examples:\n  tandem cluster join 192.0.2.20:7100 --node 192.0.2.10:7200\n  tandem cluster join 192.0.2.20:7100 --dry-run   (the losses that the cluster tolerates before and after)\n  tandem cluster join 192.0.2.20:7100 --learner   (`tandem cluster promote` lets it vote later)\n\nThe argument is the new node's address. --node is the API address of an existing member."
    )]
    Join(joining::Join),
    /// Replace a node that is permanently lost or stopped with a running node whose data directory
    /// is new.
    #[command(
        after_help = "Examples:\n  tandem cluster replace 3 192.0.2.30:7100 --dry-run   (the losses that the cluster tolerates before and after)\n  tandem cluster replace 3 192.0.2.30:7100             (shows the same, and asks)\n\nThis removes the old node and adds the new one, which gets a new number and may have the same name. The new node votes if the old one did. It is safe to run the command again."
    )]
    Replace(joining::Replace),
    /// Make a learner (a member without a vote) a voter.
    #[command(
        after_help = "Examples:\n  tandem cluster promote 4 --dry-run   (the losses that the cluster tolerates before and after)\n  tandem cluster promote 4\n\nThe node votes once it has caught up with the log."
    )]
    Promote(OfMember),
    /// Make a voter a learner (a member without a vote). It goes on serving calls.
    #[command(
        after_help = "Examples:\n  tandem cluster demote 4 --dry-run   (the losses that the cluster tolerates before and after)\n  tandem cluster demote 4\n\nThe command is refused if the other voters would have no quorum. To demote the leader, transfer leadership first (`tandem cluster transfer`)."
    )]
    Demote(OfMember),
    /// Permanently remove a node that is lost or stopped.
    #[command(
        after_help = "Examples:\n  tandem cluster remove 3 --dry-run   (the losses that the cluster tolerates before and after)\n  tandem cluster remove 3             (shows the same, and asks)\n\nThe cluster never accepts the node's number or its data again. A new machine, or the same one with an empty data directory, joins under a new number."
    )]
    Remove(Removal),
    /// Show the nodes, the leader, the totals of the queues, and what is about to run out.
    #[command(
        after_help = "Examples:\n  tandem cluster status\n  tandem cluster status --consistency local   (works also on a node that is cut off)\n  tandem cluster status --output json"
    )]
    Status {
        #[command(flatten)]
        reading: Reading,
    },
    /// Gather the versions, settings, status, metrics and logs of all nodes and relays into one
    /// file for a ticket.
    #[command(
        after_help = "Examples:\n  tandem cluster bundle\n  tandem cluster bundle --to ticket-4711.txt\n\nThe file is plain text, without secrets or callers' numbers. The command needs no majority, and says what it could not get."
    )]
    Bundle(bundle::Arguments),
    /// Back up a running node's state to its backup folder, and verify the copy.
    #[command(
        after_help = "Examples:\n  tandem cluster backup\n  tandem cluster backup monday --node 192.0.2.10:7200\n\nEvery node has the whole state. The backup is written on the node's host ([node] backup_dir), so copy it elsewhere afterwards, unless a storage takes backups."
    )]
    Backup {
        /// Name of the backup's folder [default: the current time].
        #[arg(value_name = "NAME", default_value = "", hide_default_value = true)]
        name: String,
    },
    /// Verify and describe a stopped node's data directory, or a backup. Changes nothing. A backup
    /// needs cluster.key in --certs.
    #[command(
        after_help = "Example:\n  tandem cluster inspect /var/lib/tandem/node\n\nThe command reads all data and reports where any damage is. Among directories of one cluster, the one with the highest last term and index is the most complete."
    )]
    Inspect(offline::Inspect),
    /// Create a new cluster from one node's data, after a majority of the nodes is permanently
    /// lost.
    #[command(
        after_help = "Example:\n  mv -T /var/lib/tandem/node /var/lib/tandem/node.old\n  tandem cluster recover --from /var/lib/tandem/node.old --config /etc/tandem/node.toml\n\nThe command first shows what the directory holds and what will be lost. For the steps, see \"When a majority is lost for good\" in the manual."
    )]
    Recover(offline::Recover),
    /// Create a new cluster from a backup.
    #[command(
        after_help = "Example:\n  tandem cluster restore --from /mnt/backups/monday --config /etc/tandem/node.toml\n\nFor the steps, see \"Back up and restore\" in the manual."
    )]
    Restore(offline::Restore),
    /// Let credentials work, webhooks send and recordings expire again, after `recover` or a restore without --calls-of.
    #[command(
        after_help = "Example:\n  tandem cluster confirm-restore\n\nFirst repeat the revocations, legal holds and erasures that the cluster has lost. For the steps, see \"Back up and restore\" in the manual."
    )]
    ConfirmRestore,
    /// Move a node's calls to other nodes and relays without a gap in audio. Run this before you
    /// stop the node or its relay.
    #[command(
        after_help = "Examples:\n  tandem cluster drain 1 --wait   (until no call is left there)\n  tandem cluster serve 1          (the node takes calls again, as it does after a restart)"
    )]
    Drain(draining::Drain),
    /// Let a node that was drained take calls again.
    #[command(after_help = "Example:\n  tandem cluster serve 1")]
    Serve {
        /// Number of the node.
        #[arg(value_name = "NODE", value_parser = crate::members::node_number)]
        number: u64,
    },
    /// Hand leadership to another node, without a pause in service.
    #[command(
        after_help = "Example:\n  tandem cluster transfer 2\n\nIf the nodes' settings prefer another leader ([cluster] leader_priority), that one leads again after half a minute."
    )]
    Transfer {
        /// Number of the node that becomes the leader.
        #[arg(value_name = "NODE", value_parser = crate::members::node_number)]
        to: u64,
    },
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let connection = arguments.connection;
    let form = connection.output;
    match &arguments.command {
        Command::Certs(arguments) => return certs::run(arguments),
        Command::Key(arguments) => return certs::key::run(arguments, &connection),
        Command::Inspect(arguments) => return offline::inspect(arguments, &connection, form),
        Command::Recover(arguments) => return offline::recover(arguments, form),
        Command::Restore(arguments) => return offline::restore(arguments, form),
        _ => {}
    }
    let mut session = Session::new(&connection)?;
    if matches!(arguments.command, Command::Promote(_) | Command::Backup { .. }) {
        session.allow(CATCH_UP);
    }
    block_on(async {
        match arguments.command {
            Command::Certs(_)
            | Command::Key(_)
            | Command::Inspect(_)
            | Command::Recover(_)
            | Command::Restore(_) => Ok(()),
            Command::Init => {
                refuse_second_cluster(&session).await?;
                let reply = session.change_once(&InitRequest {}, ClusterClient::init).await?;
                output::print(form, &reply, |reply| {
                    format!("founded {} on node {}", reply.cluster, reply.node)
                })
            }
            Command::ConfirmRestore => {
                let request = ConfirmRestoreRequest {};
                let reply = session.change(&request, ClusterClient::confirm_restore).await?;
                output::print(form, &reply, |_| {
                    "credentials work, and recordings expire on their date".to_owned()
                })
            }
            Command::Backup { name } => {
                let request = BackupRequest { name };
                let reply = session.change_once(&request, ClusterClient::backup).await?;
                if reply.behind {
                    return Err(CliError::Unavailable(format!(
                        "node {} hears no majority, or lags behind it: its backup in {} ends at entry {}, and what was \
                         decided since is missing; take one from another node (--node)",
                        reply.node, reply.directory, reply.index
                    )));
                }
                output::print(form, &reply, |reply| {
                    let sent = reply
                        .storages
                        .iter()
                        .map(|name| format!("\nit is being sent to the storage {name}"));
                    format!(
                        "node {} has a checked backup up to entry {} in {}{}",
                        reply.node,
                        reply.index,
                        reply.directory,
                        sent.collect::<String>()
                    )
                })
            }
            Command::Upgrade(asked) => crate::upgrade::run(&session, form, asked).await,
            Command::Drain(asked) => draining::drain(&session, form, asked).await,
            Command::Serve { number } => draining::serve(&session, form, number).await,
            Command::Join(asked) => joining::join(&session, form, asked).await,
            Command::Replace(asked) => joining::replace(&session, form, asked).await,
            Command::Promote(OfMember { number, dry_run: false }) => {
                let promoting = set_role(&session, number, Role::Voter);
                let voters = with_progress(&session, promoting).await?;
                output::print(form, &voters, |reply| {
                    format!("node {} votes; {} nodes vote", reply.node, reply.voters)
                })
            }
            Command::Demote(OfMember { number, dry_run: false }) => {
                let reply = set_role(&session, number, Role::Learner).await?;
                output::print(form, &reply, |reply| {
                    format!("node {} does not vote; {} nodes vote", reply.node, reply.voters)
                })
            }
            Command::Promote(of) => preview(&session, form, Change::Promote, of.number).await,
            Command::Demote(of) => preview(&session, form, Change::Demote, of.number).await,
            Command::Remove(Removal { of: OfMember { number, dry_run: true }, .. }) => {
                preview(&session, form, Change::Remove, number).await
            }
            Command::Remove(Removal { of: OfMember { number, .. }, yes }) => {
                if !yes {
                    confirm_removal(&session, number).await?;
                }
                let request = RemoveNodeRequest { node: number };
                let reply = session.change(&request, ClusterClient::remove).await?;
                output::print(form, &reply, |reply| {
                    format!("node {} is removed; {} nodes vote", reply.node, reply.voters)
                })
            }
            Command::Status { reading } => {
                session.omit_alone_notice();
                let reply = look_for_member(&mut session, reading.consistency.into()).await?;
                own_certificate::warn(&session);
                output::print(form, &reply, status)
            }
            Command::Bundle(asked) => bundle::run(&mut session, form, asked).await,
            Command::Transfer { to } => {
                let request = TransferLeaderRequest { to };
                let reply = session.change(&request, ClusterClient::transfer_leader).await?;
                output::print(form, &reply, |reply| format!("node {} leads", reply.leader))
            }
        }
    })
}

/// A node that lost its disk looks like the very first node. Refuses `init` when another of the named nodes already
/// has a cluster.
async fn refuse_second_cluster(session: &Session) -> Result<(), CliError> {
    let mut others = session.clone();
    while others.skip_first() {
        // A node that does not answer at once may not be running yet, as when the first cluster is founded.
        let request = StatusRequest { consistency: Consistency::Local.into() };
        let known = others.look_once(&request, ClusterClient::status);
        let Ok(known) = known.await else { continue };
        if !known.cluster.is_empty() {
            let first = session.nodes().first().map_or("", String::as_str);
            return Err(CliError::Refused(format!(
                "{} is a member of {}: let it take the new node in (tandem cluster join, with the new node's [cluster] \
                 address). To found a second cluster nevertheless, name only its node: --node {first}",
                others.nodes().first().map_or("", String::as_str),
                known.cluster
            )));
        }
    }
    Ok(())
}

pub(super) async fn look(session: &Session, consistency: i32) -> Result<StatusReply, CliError> {
    let request = StatusRequest { consistency };
    session.look(&request, ClusterClient::status).await
}

/// The same from the first node that is a member. A node with a new disk knows no cluster, so the session leaves it.
pub(super) async fn look_for_member(
    session: &mut Session,
    consistency: i32,
) -> Result<StatusReply, CliError> {
    let mut reply = look(session, consistency).await?;
    while reply.cluster.is_empty() && session.skip_first() {
        match look(session, consistency).await {
            Ok(other) => reply = other,
            Err(error) => {
                output::say(&format!("the other nodes do not answer: {error}"));
                break;
            }
        }
    }
    Ok(reply)
}

async fn set_role(session: &Session, node: u64, role: Role) -> Result<SetRoleReply, CliError> {
    let request = SetRoleRequest { node, role: role.into() };
    session.change(&request, ClusterClient::set_role).await
}

/// Reports the progress of members that catch up, until the work is done.
pub(super) async fn with_progress<T>(session: &Session, work: impl Future<Output = T>) -> T {
    let mut work = std::pin::pin!(work);
    let mut said = Vec::new();
    loop {
        let looked = async {
            tokio::time::sleep(LOOK_EVERY).await;
            look(session, Consistency::Linearizable.into()).await
        };
        let status = tokio::select! {
            done = &mut work => return done,
            status = looked => status,
        };
        // Ignore a failed status call: the work reports its own errors.
        let Ok(status) = status else { continue };
        let now: Vec<String> =
            status.nodes.iter().filter_map(|node| behind(node, status.last_log_index)).collect();
        if now != said {
            now.iter().for_each(|text| output::say(text));
            said = now;
        }
    }
}

/// How far a member is that has not caught up.
fn behind(node: &Node, last: u64) -> Option<String> {
    const MIB: u64 = 1 << 20;
    if node.role != "learner" {
        return None;
    }
    match node.copy {
        Some(copy) if copy.sent_bytes < copy.total_bytes => Some(format!(
            "node {}: {} of {} MiB of the state are sent",
            node.id,
            copy.sent_bytes / MIB,
            copy.total_bytes.div_ceil(MIB)
        )),
        Some(_) => Some(format!("node {}: the state is there and is read in", node.id)),
        None => (node.matched < last)
            .then(|| format!("node {}: entry {} of {last}", node.id, node.matched)),
    }
}

fn tenths(us: u64) -> String {
    format!("{}.{} ms", us / 1_000, us / 100 % 10)
}

/// How long a sync of a node's disk takes, and the room there.
fn disk(said: &Fitness) -> String {
    match said.free_bytes {
        _ if said.total_bytes == 0 => tenths(said.sync_us),
        free => format!("{}, {} MiB free", tenths(said.sync_us), free >> 20),
    }
}

/// Whether callers who arrive at a node are taken in, and why not.
fn takes_calls(node: &Node) -> String {
    let why = match node.takes_calls_why.as_str() {
        "no-lease" => "hears no majority",
        "site-closed" => "site closed",
        "site-drained" => "served by other sites",
        "draining" => "looked after by other nodes",
        "alone" => "serves alone",
        "no-relay" => "its relay does not answer",
        "full" => "full",
        "not-up" => "not up",
        "no-answer" => "does not answer",
        // Of a newer program.
        other => other,
    };
    match (node.takes_calls.as_str(), why) {
        (takes, "") => or_dash(takes),
        (takes, why) => format!("{takes}: {why}"),
    }
}

/// What an upgrade waits for: new rules begin when every node's program knows them.
fn upgrade(reply: &StatusReply) -> String {
    if reply.upgrade_is_held {
        return format!(
            "the upgrade is held at machine version {}, until `tandem cluster upgrade finish`\n",
            reply.machine_version
        );
    }
    let members = || reply.nodes.iter().filter(|node| node.state != "removed");
    let newest = members().map(|node| node.supports).max().unwrap_or_default();
    if newest <= reply.machine_version {
        return String::new();
    }
    let behind = members().filter(|node| node.supports < newest);
    let behind: Vec<String> = behind.map(|node| node.name.clone()).collect();
    format!(
        "an upgrade is under way: rules of version {newest} begin when all nodes have them{}\n",
        match behind.as_slice() {
            [] => String::new(),
            _ => format!("; still without: {}", behind.join(", ")),
        }
    )
}

pub(super) fn status(reply: &StatusReply) -> String {
    if reply.cluster.is_empty() {
        return "this node's disk is new: it is no member of a cluster yet. If there is a cluster, let one of its \
                members take this node in (tandem cluster join); only the very first node founds one (tandem \
                cluster init)"
            .to_owned();
    }
    let as_of = reply.as_of.unwrap_or_default();
    let totals = reply.totals.unwrap_or_default();
    let nodes = reply.nodes.iter().map(|node| {
        [
            node.id.to_string(),
            node.name.clone(),
            node.site.clone(),
            node.state.clone(),
            node.role.clone(),
            takes_calls(node),
            node.epoch.to_string(),
            node.legs.to_string(),
            node.fitness.as_ref().map_or_else(|| "-".to_owned(), disk),
            if node.round_trip_us == 0 { "-".to_owned() } else { tenths(node.round_trip_us) },
            or_dash(&node.relay),
            or_dash(&node.api_address),
        ]
    });
    let head = [
        "node",
        "name",
        "site",
        "state",
        "role",
        "takes calls",
        "epoch",
        "legs",
        "disk",
        "round trip",
        "relay",
        "api",
    ];
    let leader = match as_of.leader {
        0 => "no leader is known".to_owned(),
        leader if reply.quorum.as_ref().is_some_and(|quorum| quorum.cut_off) => {
            format!("node {leader} was the last known leader")
        }
        leader => format!("node {leader} leads"),
    };
    let clock = match reply.clock_offset_ms {
        0 => String::new(),
        offset_ms => format!(
            "\nthe clock of node {} is {} {} the cluster's",
            as_of.node,
            duration(offset_ms.unsigned_abs()),
            if offset_ms > 0 { "ahead of" } else { "behind" }
        ),
    };
    // The quorum's words for a node without a majority say that it decides nothing.
    let voters = if as_of.alone.is_some() { None } else { reply.quorum.as_ref().map(quorum::text) };
    let standing: Vec<String> = voters.into_iter().chain(alone::lines(reply)).collect();
    let mut warnings = String::new();
    if !reply.warnings.is_empty() {
        warnings.push('\n');
    }
    for warning in &reply.warnings {
        warnings += &format!("\nwarning: {}", warning.message);
    }
    format!(
        "{}\n{leader}, term {}, log at {}, digest {} (as of node {}, index {}, a leader heard {} ms \
         ago){clock}\n{}\n{}\n{}\n\nwaiting {} (unconfirmed {})  ringing {}  talking {}  longest wait {}  agents \
         ready {} of {}{warnings}",
        reply.cluster,
        reply.term,
        reply.last_log_index,
        reply.digest,
        as_of.node,
        as_of.index,
        as_of.silent_ms,
        standing.join("\n"),
        upgrade(reply),
        output::table(head, nodes),
        totals.waiting,
        totals.unconfirmed,
        totals.offered,
        totals.connected,
        duration(totals.longest_wait_ms),
        totals.agents_ready,
        totals.agents_logged_in,
    )
}

#[cfg(test)]
mod tests {
    use tandem_proto::api::v1::Copy;

    use super::*;

    // Goal: the table shows a node's state under STATE, and its round trip.
    #[test]
    fn the_state_of_a_node_is_shown() {
        let node = Node { state: "lost".into(), round_trip_us: 12_300, ..Node::default() };
        let reply =
            StatusReply { cluster: "c".into(), nodes: vec![node], ..StatusReply::default() };
        let text = status(&reply);
        let column = |word| text.lines().find_map(|line| line.find(word)).expect(word);
        assert_eq!(column("STATE"), column("lost"), "{text}");
        assert!(text.contains("ROUND TRIP") && text.contains("12.3 ms"), "{text}");
    }

    // Goal: a newcomer's progress is shown in MiB during a snapshot, and in entries after it.
    #[test]
    fn progress_is_told() {
        let node = |role: &str, matched, copy: Option<(u64, u64)>| Node {
            id: 4,
            role: role.to_owned(),
            matched,
            copy: copy.map(|(sent_bytes, total_bytes)| Copy { sent_bytes, total_bytes }),
            ..Node::default()
        };
        for (node, said) in [
            (node("voter", 5, None), None),
            (node("learner", 90, None), None),
            (node("learner", 5, None), Some("node 4: entry 5 of 90")),
            (
                node("learner", 0, Some((3 << 20, (7 << 20) + 1))),
                Some("node 4: 3 of 8 MiB of the state are sent"),
            ),
            (node("learner", 0, Some((9, 9))), Some("node 4: the state is there and is read in")),
        ] {
            assert_eq!(behind(&node, 90).as_deref(), said, "{node:?}");
        }
    }
}
