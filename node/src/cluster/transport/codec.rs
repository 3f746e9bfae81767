//! Raft messages between openraft's types and the wire.
//!
//! Votes, log ids and entries travel in raft-store's own encoding, so that the bytes on the wire are
//! those on disk and have kept samples.

use bytes::Bytes;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderError, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use tandem_proto::cluster::v1 as wire;
use tandem_raft_store::{
    LogId, TypeConfig, Vote,
    format::{
        FormatError,
        entry::{decode_entry, encode_entry},
        records::{decode_log_id, decode_vote, encode_log_id, encode_vote},
    },
};
use tonic::Status;

/// A message that does not decode: the peer is broken or newer.
pub(crate) fn malformed(error: impl std::fmt::Display) -> Status {
    Status::invalid_argument(format!(
        "a Raft message cannot be decoded ({error}): the peer runs a newer Tandem or is broken"
    ))
}

fn log_id_bytes(id: Option<&LogId>) -> Bytes {
    id.map(|id| Bytes::from(encode_log_id(id))).unwrap_or_default()
}

fn log_id(bytes: &[u8]) -> Result<Option<LogId>, FormatError> {
    if bytes.is_empty() { Ok(None) } else { decode_log_id(bytes).map(Some) }
}

pub(crate) fn vote_bytes(vote: &Vote) -> Bytes {
    encode_vote(vote).into()
}

pub(crate) fn vote(bytes: &[u8]) -> Result<Vote, Status> {
    decode_vote(bytes).map_err(malformed)
}

pub(super) fn append_to_wire(request: &AppendEntriesRequest<TypeConfig>) -> wire::AppendRequest {
    wire::AppendRequest {
        vote: vote_bytes(&request.vote),
        previous: log_id_bytes(request.prev_log_id.as_ref()),
        committed: log_id_bytes(request.leader_commit.as_ref()),
        entries: request.entries.iter().map(|entry| encode_entry(entry).into()).collect(),
    }
}

pub(crate) fn append_from_wire(
    request: wire::AppendRequest,
) -> Result<AppendEntriesRequest<TypeConfig>, Status> {
    let read = || {
        Ok::<_, FormatError>(AppendEntriesRequest {
            vote: decode_vote(&request.vote)?,
            prev_log_id: log_id(&request.previous)?,
            leader_commit: log_id(&request.committed)?,
            entries: request.entries.into_iter().map(decode_entry).collect::<Result<_, _>>()?,
        })
    };
    let request = read().map_err(malformed)?;
    check_append(&request).map_err(Status::aborted)?;
    Ok(request)
}

/// Refuses what two races can make a leader of release 0.3.0 send (ADR 1). The leader then begins a new stream.
fn check_append(request: &AppendEntriesRequest<TypeConfig>) -> Result<(), &'static str> {
    // A follower that believed it could apply an entry of this leader that the later one has replaced.
    if request.leader_commit.is_some_and(|commit| commit.leader_id > request.vote.leader_id) {
        return Err("the request names a commit of a later leader than its own");
    }
    // The log was purged while it was read. A gap would stop this node.
    let first = request.prev_log_id.map_or(0, |previous| previous.index.saturating_add(1));
    if (first..=u64::MAX).zip(&request.entries).any(|(index, entry)| entry.log_id.index != index) {
        return Err("the request's entries do not follow its previous one");
    }
    Ok(())
}

/// A conflict travels without its hint, so the leader searches for the last common entry.
pub(crate) fn append_reply_to_wire(reply: AppendResult<TypeConfig>) -> wire::AppendReply {
    use wire::append_reply::Result as Wire;
    let result = match reply {
        Ok(matching) => Wire::Matching(log_id_bytes(matching.as_ref())),
        Err(AppendError::Conflict { log_id: expected, hint: _ }) => {
            Wire::Conflict(wire::Conflict { expected: log_id_bytes(Some(&expected)) })
        }
        Err(AppendError::HigherVote(vote)) => Wire::HigherVote(vote_bytes(&vote)),
    };
    wire::AppendReply { result: Some(result) }
}

pub(super) fn append_reply_from_wire(
    reply: wire::AppendReply,
) -> Result<AppendResult<TypeConfig>, Status> {
    use wire::append_reply::Result as Wire;
    Ok(match reply.result.ok_or_else(|| malformed("an append reply without a result"))? {
        Wire::Matching(matching) => Ok(log_id(&matching).map_err(malformed)?),
        Wire::Conflict(conflict) => {
            let expected = decode_log_id(&conflict.expected).map_err(malformed)?;
            Err(AppendError::Conflict { log_id: expected, hint: None })
        }
        Wire::HigherVote(bytes) => Err(AppendError::HigherVote(vote(&bytes)?)),
        Wire::Accepted(_) => return Err(malformed("a reply of the other kind of append")),
    })
}

pub(super) fn vote_to_wire(request: &VoteRequest<TypeConfig>) -> wire::VoteRequest {
    wire::VoteRequest {
        vote: vote_bytes(&request.vote),
        last_log: log_id_bytes(request.last_log_id.as_ref()),
        leadership_transfer: request.leadership_transfer_from.is_some(),
    }
}

/// The wire does not name the leader that has handed over. It led in the term before the candidate's, so the transfer counts
/// if `own_vote` is of that term. A request that was delayed cannot depose a later leader.
pub(crate) fn vote_from_wire(
    request: &wire::VoteRequest,
    own_vote: Vote,
) -> Result<VoteRequest<TypeConfig>, Status> {
    let last_log = log_id(&request.last_log).map_err(malformed)?;
    let mut read = VoteRequest::<TypeConfig>::new(vote(&request.vote)?, last_log);
    let is_next_term = own_vote.leader_id.term.checked_add(1) == Some(read.vote.leader_id.term);
    if request.leadership_transfer && is_next_term {
        read.leadership_transfer_from = Some(own_vote);
    }
    Ok(read)
}

pub(crate) fn vote_reply_to_wire(reply: &VoteResponse<TypeConfig>) -> wire::VoteReply {
    wire::VoteReply {
        vote: vote_bytes(&reply.vote),
        granted: reply.vote_granted,
        last_log: log_id_bytes(reply.last_log_id.as_ref()),
    }
}

pub(super) fn vote_reply_from_wire(
    reply: &wire::VoteReply,
) -> Result<VoteResponse<TypeConfig>, Status> {
    let last_log = log_id(&reply.last_log).map_err(malformed)?;
    Ok(VoteResponse::new(vote(&reply.vote)?, last_log, reply.granted))
}

pub(super) fn transfer_to_wire(
    request: &TransferLeaderRequest<TypeConfig>,
) -> wire::TransferLeaderRequest {
    wire::TransferLeaderRequest {
        from: vote_bytes(request.from_leader()),
        to: *request.to_node_id(),
        last_log: log_id_bytes(request.last_log_id()),
    }
}

pub(crate) fn transfer_from_wire(
    request: &wire::TransferLeaderRequest,
) -> Result<TransferLeaderRequest<TypeConfig>, Status> {
    let last_log = log_id(&request.last_log).map_err(malformed)?;
    Ok(TransferLeaderRequest::new(vote(&request.from)?, request.to, last_log))
}

pub(crate) fn transfer_reply_to_wire(
    reply: &TransferLeaderResponse<TypeConfig>,
) -> wire::TransferLeaderReply {
    use wire::transfer_leader_reply::Result as Wire;
    let result = match reply {
        Ok(()) => Wire::Accepted(wire::Accepted {}),
        Err(TransferLeaderError::VoteChanged { actual, .. }) => Wire::VoteIs(vote_bytes(actual)),
        Err(TransferLeaderError::LogNotFlushed { actual, .. }) => {
            Wire::LastLogIs(log_id_bytes(actual.as_ref()))
        }
    };
    wire::TransferLeaderReply { result: Some(result) }
}

pub(super) fn transfer_reply_from_wire(
    reply: &wire::TransferLeaderReply,
    request: &TransferLeaderRequest<TypeConfig>,
) -> Result<TransferLeaderResponse<TypeConfig>, Status> {
    use wire::transfer_leader_reply::Result as Wire;
    let result = reply.result.as_ref();
    Ok(match result.ok_or_else(|| malformed("a transfer reply without a result"))? {
        Wire::Accepted(_) => Ok(()),
        Wire::VoteIs(bytes) => Err(TransferLeaderError::VoteChanged {
            expected: *request.from_leader(),
            actual: vote(bytes)?,
        }),
        Wire::LastLogIs(bytes) => Err(TransferLeaderError::LogNotFlushed {
            expected: request.last_log_id().copied(),
            actual: log_id(bytes).map_err(malformed)?,
        }),
    })
}

#[cfg(test)]
mod tests {
    use tandem_raft_store::log_id as position;

    use super::*;

    // Goal: every reply of a pipelined append survives the wire; a reply of the other kind, or
    // none, is refused instead of misread.
    #[test]
    fn stream_replies_survive() {
        let (id, vote) = (position(3, 1, 77), Vote::new(4, 2));
        for reply in [
            Ok(None),
            Ok(Some(id)),
            Err(AppendError::Conflict { log_id: id, hint: None }),
            Err(AppendError::HigherVote(vote)),
        ] {
            let read = append_reply_from_wire(append_reply_to_wire(reply.clone())).unwrap();
            assert_eq!(read, reply);
        }
        assert!(append_reply_from_wire(wire::AppendReply { result: None }).is_err());
        let other = wire::AppendReply {
            result: Some(wire::append_reply::Result::Accepted(wire::Accepted {})),
        };
        assert!(append_reply_from_wire(other).is_err());
    }

    // Goal: a request with a later leader's commit, or with a gap before or among its entries, never reaches Raft.
    #[test]
    fn requests_that_races_make_are_refused() {
        use tandem_raft_store::{Entry, Payload};
        for (committed, previous, entries, is_taken) in [
            ((4, 2), Some(5), &[6, 7][..], true),
            ((3, 9), None, &[0], true),
            ((5, 1), Some(5), &[6], false),
            ((4, 3), Some(5), &[], false),
            ((4, 2), Some(5), &[7], false),
            ((4, 2), Some(5), &[6, 8], false),
            ((4, 2), None, &[1], false),
        ] {
            let entry =
                |index: &u64| Entry { log_id: position(4, 2, *index), payload: Payload::Blank };
            let request = AppendEntriesRequest::<TypeConfig> {
                vote: Vote::new_committed(4, 2),
                prev_log_id: previous.map(|index| position(4, 2, index)),
                entries: entries.iter().map(entry).collect(),
                leader_commit: Some(position(committed.0, committed.1, 5)),
            };
            let read = append_from_wire(append_to_wire(&request));
            assert_eq!(read.is_ok(), is_taken, "{committed:?} {previous:?} {entries:?}");
        }
    }

    // Goal: requests survive with empty and full fields, and damage is an error, not a panic.
    #[test]
    fn requests_survive() {
        let request = AppendEntriesRequest::<TypeConfig> {
            vote: Vote::new_committed(4, 2),
            prev_log_id: None,
            entries: Vec::new(),
            leader_commit: Some(position(3, 1, 5)),
        };
        let wired = append_to_wire(&request);
        let read = append_from_wire(wired.clone()).unwrap();
        assert_eq!((read.vote, read.prev_log_id), (request.vote, request.prev_log_id));
        assert_eq!(read.leader_commit, request.leader_commit);
        let damaged = wire::AppendRequest { vote: Bytes::from_static(b"x"), ..wired };
        assert!(append_from_wire(damaged).is_err());

        let mut ask = VoteRequest::<TypeConfig>::new(Vote::new(9, 3), Some(position(3, 1, 5)));
        let leader = Vote::new_committed(8, 1);
        assert_eq!(vote_from_wire(&vote_to_wire(&ask), leader).unwrap(), ask);
        ask.leadership_transfer_from = Some(leader);
        assert_eq!(vote_from_wire(&vote_to_wire(&ask), leader).unwrap(), ask);
        let late = vote_from_wire(&vote_to_wire(&ask), Vote::new_committed(9, 2)).unwrap();
        assert_eq!(late.leadership_transfer_from, None);
        let answer = VoteResponse::<TypeConfig>::new(Vote::new(9, 3), None, true);
        assert_eq!(vote_reply_from_wire(&vote_reply_to_wire(&answer)).unwrap(), answer);
    }
}
