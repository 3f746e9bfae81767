//! Proves that this node leads and has a quorum. One proof serves every caller that asked before it began.
//!
//! A read uses openraft's proof (ReadIndex, Ongaro's thesis section 6.4), which sends heartbeats of its own. The renewal
//! of a lease waits for the regular ones.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use openraft::ReadPolicy;
use tandem_cluster::ids::NodeId;
use tandem_raft_store::{Membership, Vote};
use tokio::{
    sync::{mpsc, oneshot},
    time::sleep_until,
};

use crate::cluster::{
    replica::Raft,
    transport::{Network, raft_state},
};

/// Callers that may wait for one proof.
const WAITING_MAX: usize = 4_096;

/// Asks for proofs.
#[derive(Debug, Clone)]
pub struct Quorum {
    ask: mpsc::Sender<oneshot::Sender<Option<u64>>>,
}

impl Quorum {
    /// Starts the task that proves; `within` bounds one proof.
    #[must_use]
    pub fn start(raft: Raft, within: Duration) -> Self {
        let (ask, asked) = mpsc::channel(WAITING_MAX);
        tokio::spawn(run(raft, within, asked));
        Self { ask }
    }

    /// Proofs for callers that can wait for the next heartbeats, whose answers prove the same at no extra cost. An idle
    /// cluster does little else than renew leases.
    #[must_use]
    pub fn of_heartbeats(raft: Raft, network: Network, within: Duration) -> Self {
        let (ask, asked) = mpsc::channel(WAITING_MAX);
        tokio::spawn(follow_heartbeats(raft, network, within, asked));
        Self { ask }
    }

    /// Proves, with a round trip that begins after this call, that this node leads. Returns the log
    /// index that a linearizable read must have applied; `None` when it is not so.
    pub async fn prove(&self) -> Option<u64> {
        let (answer, answered) = oneshot::channel();
        self.ask.try_send(answer).ok()?;
        answered.await.ok().flatten()
    }
}

async fn run(
    raft: Raft,
    within: Duration,
    mut asked: mpsc::Receiver<oneshot::Sender<Option<u64>>>,
) {
    while let Some(first) = asked.recv().await {
        let mut waiting = vec![first];
        while let Ok(next) = asked.try_recv() {
            waiting.push(next);
        }
        let index = tokio::time::timeout(within, read_index(&raft, ReadPolicy::ReadIndex))
            .await
            .ok()
            .flatten();
        for answer in waiting {
            // The caller may have stopped waiting.
            answer.send(index).ok();
        }
    }
}

async fn follow_heartbeats(
    raft: Raft,
    network: Network,
    within: Duration,
    mut asked: mpsc::Receiver<oneshot::Sender<Option<u64>>>,
) {
    let mut answers = network.answered().subscribe();
    let mut waiting: Vec<(Instant, oneshot::Sender<Option<u64>>)> = Vec::new();
    loop {
        let overdue = waiting.first().map(|(since, _)| *since + within);
        tokio::select! {
            next = asked.recv(), if waiting.len() < WAITING_MAX => match next {
                Some(next) => {
                    if waiting.is_empty() {
                        answers.mark_unchanged();
                    }
                    waiting.push((Instant::now(), next));
                    // Only a later answer is proof for this caller. A node that does not lead refuses at once.
                    if raft.is_leader() {
                        continue;
                    }
                }
                None => return,
            },
            Ok(()) = answers.changed(), if overdue.is_some() => {}
            () = sleep_until(overdue.unwrap_or_else(Instant::now).into()), if overdue.is_some() => {}
        }
        let this = network.this();
        let leadership = leadership(&raft, this).await;
        let until = leadership.as_ref().and_then(|leadership| {
            let sent = network.answered().sent(&leadership.vote);
            proven_until(leadership.members.get_joint_config(), this.0, &sent)
        });
        let is_proven = |since: Instant| until.is_some_and(|until| since < until);
        let index = match waiting.iter().any(|(since, _)| is_proven(*since)) {
            true => last_committed(&raft).await,
            false => None,
        };
        for (since, answer) in std::mem::take(&mut waiting) {
            if !is_proven(since) && leadership.is_some() && since.elapsed() < within {
                waiting.push((since, answer));
                continue;
            }
            // The caller may have stopped waiting.
            answer.send(index.filter(|_| is_proven(since))).ok();
        }
    }
}

/// The latest time after which a majority still followed this node, judged by the send times of the answered
/// heartbeats.
fn proven_until(
    voters: &[BTreeSet<u64>],
    this: u64,
    sent: &BTreeMap<u64, Instant>,
) -> Option<Instant> {
    let now = Instant::now();
    let moments = [now].into_iter().chain(sent.values().copied());
    let is_proven = |at: &Instant| {
        let later = sent.iter().filter(|(_, sent)| *sent >= at).map(|(node, _)| *node);
        is_majority(voters, &later.chain([this]).collect())
    };
    moments.filter(is_proven).max()
}

/// This node as a leader.
struct Leadership {
    vote: Vote,
    members: Membership,
}

/// `None` when this node has voted for another one, or does not lead.
async fn leadership(raft: &Raft, this: NodeId) -> Option<Leadership> {
    let state = raft_state::read(raft, |state| Leadership {
        vote: *state.vote_ref(),
        members: state.membership_state.effective().membership().clone(),
    });
    let leadership = state.await?;
    let vote = &leadership.vote;
    (vote.committed && vote.leader_id.node_id == this.0).then_some(leadership)
}

/// The index that a read must wait for, if this node leads.
async fn read_index(raft: &Raft, policy: ReadPolicy) -> Option<u64> {
    let (read, _applied) = raft.get_read_log_id(policy).await.ok()?;
    Some(read.log_id().index)
}

/// The same for a leader that has its proof already. It asks the others only if openraft has no lease.
async fn last_committed(raft: &Raft) -> Option<u64> {
    match read_index(raft, ReadPolicy::LeaseRead).await {
        Some(index) => Some(index),
        None => read_index(raft, ReadPolicy::ReadIndex).await,
    }
}

/// Whether these nodes are more than half of each set of voters. There are two while voters are being changed.
fn is_majority(voters: &[BTreeSet<u64>], nodes: &BTreeSet<u64>) -> bool {
    voters.iter().all(|set| set.intersection(nodes).count() > set.len() / 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a majority's answers, counting this node, are proof up to the oldest of them. Answers of non-voters prove
    // nothing.
    #[test]
    fn heartbeats_prove() {
        let now = Instant::now();
        let ago = |ms| now.checked_sub(Duration::from_millis(ms)).unwrap();
        let sets = |sets: &[&[u64]]| -> Vec<BTreeSet<u64>> {
            sets.iter().map(|set| set.iter().copied().collect()).collect()
        };
        for (voters, sent, expected) in [
            (&[&[1, 2, 3][..]][..], &[][..], None),
            (&[&[1, 2, 3]], &[(2, 90), (3, 40)], Some(40)),
            (&[&[1, 2, 3, 4, 5]], &[(2, 90), (3, 40), (9, 5)], Some(90)),
            (&[&[1, 2, 3], &[1, 4, 5]], &[(2, 10), (3, 10)], None),
            (&[&[1, 2, 3], &[1, 4, 5]], &[(2, 10), (4, 70)], Some(70)),
        ] {
            let sent = sent.iter().map(|(node, ms)| (*node, ago(*ms))).collect();
            assert_eq!(proven_until(&sets(voters), 1, &sent), expected.map(ago), "{voters:?}");
        }
        assert!(proven_until(&sets(&[&[1]]), 1, &BTreeMap::new()) >= Some(now), "alone");
    }

    // Goal: half is not enough, and while voters are changed the old and the new ones must agree.
    #[test]
    fn majorities() {
        for (voters, nodes, expected) in [
            (&[&[1][..]][..], &[1][..], true),
            (&[&[1, 2]], &[1], false),
            (&[&[1, 2, 3]], &[1, 3], true),
            (&[&[1, 2, 3]], &[1, 4, 5], false),
            (&[&[1, 2, 3], &[3, 4, 5]], &[1, 2, 3], false),
            (&[&[1, 2, 3], &[3, 4, 5]], &[1, 3, 4], true),
        ] {
            let voters: Vec<_> = voters.iter().map(|set| set.iter().copied().collect()).collect();
            let nodes = nodes.iter().copied().collect();
            assert_eq!(is_majority(&voters, &nodes), expected, "{voters:?} {nodes:?}");
        }
    }
}
