//! How long a node waits for its own relay.
//!
//! A new caller gets 503 when one request to that relay is not answered in time. In a large takeover the request shares
//! its call with hundreds of sessions, and the answer is read by the thread that is busy with the takeover. Neither delay
//! means that the relay is gone, so neither counts against it.

use std::time::Duration;

/// What each session in a call adds to the time for its answer.
const PER_SESSION: Duration = Duration::from_millis(4);
/// The wait is counted in such steps. A step that ends late still counts as one.
const STEP: Duration = Duration::from_millis(50);

/// The time for a call with so many sessions, if an empty one has `usual`.
pub(super) fn for_sessions(usual: Duration, sessions: usize) -> Duration {
    usual.saturating_add(PER_SESSION.saturating_mul(u32::try_from(sessions).unwrap_or(u32::MAX)))
}

/// The result of some work, or `None` when this thread has been free to hear it for the whole `limit`.
pub(super) async fn wait<T>(limit: Duration, work: impl Future<Output = T>) -> Option<T> {
    let mut work = std::pin::pin!(work);
    let mut left = limit;
    while !left.is_zero() {
        let step = left.min(STEP);
        if let Ok(result) = tokio::time::timeout(step, work.as_mut()).await {
            return Some(result);
        }
        left -= step;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: an answer counts although this thread was too busy to read it within the limit. Silence is still given up.
    #[tokio::test]
    async fn a_busy_thread_does_not_blame_the_relay() {
        let limit = STEP * 4;
        let answer = tokio::spawn(async move {
            std::thread::sleep(limit * 2);
            // The runtime looks at its timers before the answer is there.
            tokio::time::sleep(Duration::from_millis(1)).await;
        });
        assert!(wait(limit, answer).await.is_some());
        assert_eq!(wait(STEP, std::future::pending::<()>()).await, None);
    }
}
