//! Raft's timers: a leader's heartbeats, and openraft's election timer, which runs only while an election may be near.

use std::{sync::Arc, time::Duration};

use crate::{cluster::consensus::Core, ticks};

/// Sends heartbeats while this node leads, and starts and stops the election timer; ends with Raft.
///
/// openraft's own heartbeats time out when the next one is due, so at `heartbeat_ms` a leader with a longer round trip
/// would never get an answer. openraft therefore gets a longer interval (three quarters of `election_min_ms`), and this
/// loop triggers the heartbeats.
pub(crate) async fn run(core: Arc<Core>) {
    let (heartbeat_ms, election_min_ms) = (core.config.heartbeat_ms, core.elections.min_ms);
    let mut heartbeats = ticks::every(Duration::from_millis(heartbeat_ms));
    loop {
        heartbeats.tick().await;
        let leader = match core.leader() {
            _ if core.raft.is_leader() => Leader::This,
            Some(other) if other != core.member.node => {
                Leader::Other { silent_ms: core.leader_silent_ms() }
            }
            // Includes a node that led before it restarted.
            _ => Leader::Unknown,
        };
        // The timer wakes the node up twice as often as everything else together.
        core.raft.runtime_config().tick(election_may_be_near(
            leader,
            heartbeat_ms,
            election_min_ms,
        ));
        if leader == Leader::This && core.raft.trigger().heartbeat().await.is_err() {
            return;
        }
    }
}

/// Who leads, as this node sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Leader {
    This,
    Other { silent_ms: u64 },
    Unknown,
}

/// Whether an election could be due before the next check, even if that check is half a heartbeat late.
const fn election_may_be_near(leader: Leader, heartbeat_ms: u64, election_min_ms: u64) -> bool {
    match leader {
        Leader::This => false,
        Leader::Other { silent_ms } => {
            silent_ms.saturating_add(heartbeat_ms * 3 / 2) >= election_min_ms
        }
        Leader::Unknown => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: whenever a leader falls silent between two checks, the timer runs before an election is due.
    #[test]
    fn no_election_waits_for_the_timer() {
        for (heartbeat_ms, election_min_ms) in [(100, 300), (100, 201), (10, 21), (500, 2_000)] {
            let is_near = |silent_ms| {
                election_may_be_near(Leader::Other { silent_ms }, heartbeat_ms, election_min_ms)
            };
            for first_check_ms in 0..heartbeat_ms {
                let mut checks = (0..).map(|check| first_check_ms + check * heartbeat_ms);
                let started_ms = checks.find(|silent_ms| is_near(*silent_ms));
                assert!(started_ms < Some(election_min_ms), "{started_ms:?} of {election_min_ms}");
            }
            assert!(is_near(u64::MAX));
            assert!(election_may_be_near(Leader::Unknown, heartbeat_ms, election_min_ms));
        }
    }

    // Goal: with the default times the timer rests while heartbeats come, also a little late.
    #[test]
    fn the_timer_rests_under_a_leader() {
        for leader in
            [Leader::This, Leader::Other { silent_ms: 0 }, Leader::Other { silent_ms: 140 }]
        {
            assert!(!election_may_be_near(leader, 100, 300), "{leader:?}");
        }
    }
}
