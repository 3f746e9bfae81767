//! Proves that this node leads and has a quorum. One proof serves every caller that asked before it began.
//!
//! openraft's own proof (ReadIndex, Ongaro's thesis section 6.4) is not enough. It matches replies to pipelined appends
//! by log position (`InflightAppendQueue::drain_acked` of 0.10.0-alpha.37), so a reply from before a freeze also counts
//! for an empty append sent after it. A leader that had been replaced then served stale reads. This module therefore
//! asks the voters whether they have voted for a later leader. That alone is proof, so openraft's lease is enough to
//! get the commit index; without a lease openraft asks the others at the same time.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::{StreamExt, stream::FuturesUnordered};
use openraft::{
    ReadPolicy,
    network::{RPCOption, RaftNetworkFactory, RaftNetworkV2},
    raft::VoteRequest,
};
use tandem_cluster::ids::NodeId;
use tandem_raft_store::{LogId, Membership, NodeRecord, TypeConfig, Vote};
use tokio::{
    sync::{Semaphore, mpsc, oneshot},
    time::sleep_until,
};

use crate::cluster::{
    replica::Raft,
    transport::{Network, raft_state},
};

/// Callers that may wait for one proof.
const WAITING_MAX: usize = 4_096;
/// Unanswered questions to one voter at a time. HTTP/2 tolerates 20 cancelled calls when a frozen voter resumes.
const OPEN_MAX: usize = 8;

/// Asks for proofs.
#[derive(Debug, Clone)]
pub struct Quorum {
    ask: mpsc::Sender<oneshot::Sender<Option<u64>>>,
}

impl Quorum {
    /// Starts the task that proves; `within` bounds one proof.
    #[must_use]
    pub fn start(raft: Raft, network: Network, within: Duration) -> Self {
        let (ask, asked) = mpsc::channel(WAITING_MAX);
        tokio::spawn(run(raft, network, within, asked));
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
    network: Network,
    within: Duration,
    mut asked: mpsc::Receiver<oneshot::Sender<Option<u64>>>,
) {
    let mut voters = Voters { network, within, open: BTreeMap::new() };
    while let Some(first) = asked.recv().await {
        let mut waiting = vec![first];
        while let Ok(next) = asked.try_recv() {
            waiting.push(next);
        }
        let index = tokio::time::timeout(within, proof(&raft, &mut voters)).await.ok().flatten();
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
    last: Option<LogId>,
    members: Membership,
}

/// `None` when this node has voted for another one, or does not lead.
async fn leadership(raft: &Raft, this: NodeId) -> Option<Leadership> {
    let state = raft_state::read(raft, |state| Leadership {
        vote: *state.vote_ref(),
        last: state.log_ids.last().copied(),
        members: state.membership_state.effective().membership().clone(),
    });
    let leadership = state.await?;
    let vote = &leadership.vote;
    (vote.committed && vote.leader_id.node_id == this.0).then_some(leadership)
}

async fn proof(raft: &Raft, voters: &mut Voters) -> Option<u64> {
    // Read this node's vote first. openraft detects a new leader from before it is asked, and the voters detect a later
    // one.
    let Leadership { vote, last, members } = leadership(raft, voters.network.this()).await?;
    let (read, promised) = tokio::join!(
        last_committed(raft),
        voters.have_promised_nothing_later(VoteRequest::new(vote, last), &members)
    );
    read.filter(|_| promised)
}

/// The index that a read must wait for, if this node leads.
async fn last_committed(raft: &Raft) -> Option<u64> {
    for policy in [ReadPolicy::LeaseRead, ReadPolicy::ReadIndex] {
        if let Ok((read, _applied)) = raft.get_read_log_id(policy).await {
            return Some(read.log_id().index);
        }
    }
    None
}

/// Asks the voters.
struct Voters {
    network: Network,
    within: Duration,
    /// Limits the unanswered questions to each voter.
    open: BTreeMap<u64, Arc<Semaphore>>,
}

impl Voters {
    /// Whether a majority, asked now, has not voted for a later leader. If so, none was elected before the question. A
    /// pre-vote shows this without changing the voter's state.
    async fn have_promised_nothing_later(
        &mut self,
        question: VoteRequest<TypeConfig>,
        members: &Membership,
    ) -> bool {
        let voters = members.get_joint_config();
        let this = self.network.this().0;
        let is_asked = |id: &u64| *id != this && voters.iter().any(|set| set.contains(id));
        self.open.retain(|id, _| is_asked(id));
        let mut answers = FuturesUnordered::new();
        for (id, record) in members.nodes().filter(|(id, _)| is_asked(id)) {
            answers.push(self.ask(*id, record, question.clone()));
        }
        let mut with_us = BTreeSet::from([this]);
        while !is_majority(voters, &with_us) {
            match answers.next().await {
                Some(Some((id, promised))) if promised <= question.vote => {
                    with_us.insert(id);
                }
                Some(_) => {}
                None => return false,
            }
        }
        true
    }

    /// Asks one voter. The request is not cancelled once a majority has answered: HTTP/2 closes a connection with many
    /// cancelled calls, and heartbeats use this connection.
    fn ask(
        &mut self,
        id: u64,
        record: &NodeRecord,
        question: VoteRequest<TypeConfig>,
    ) -> impl Future<Output = Option<(u64, Vote)>> + use<> {
        let open = self.open.entry(id).or_insert_with(|| Arc::new(Semaphore::new(OPEN_MAX)));
        let (open, record, within) = (Arc::clone(open), record.clone(), self.within);
        let mut network = self.network.clone();
        async move {
            let turn = open.acquire_owned().await.ok()?;
            let asking = tokio::spawn(async move {
                let _turn = turn;
                let mut client = network.new_heartbeat_client(id, &record).await;
                client.pre_vote(question, RPCOption::new(within)).await
            });
            Some((id, asking.await.ok()?.ok()?.vote))
        }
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
