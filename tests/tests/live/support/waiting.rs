//! Tests wait for a state, and not for a time. The limits here only bound a hang.

use std::{
    fmt::Debug,
    iter::zip,
    time::{Duration, Instant},
};

use anyhow::Result;
use tandem_chaos::check::{self, Evidence};

use super::{Center, PATIENCE_MS};

const LOOK_EVERY: Duration = Duration::from_millis(100);
/// A merge may wait 20 s for a steady link.
const SETTLES_WITHIN: Duration = Duration::from_mins(1);
/// A second of audio.
const PACKETS: u64 = 50;

/// Waits until something is found.
pub(crate) async fn until<T>(what: &str, mut find: impl AsyncFnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + Duration::from_millis(PATIENCE_MS);
    loop {
        if let Some(found) = find().await {
            return found;
        }
        assert!(Instant::now() < deadline, "waited in vain until {what}");
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

impl Center {
    /// Waits until something holds of what people experienced.
    pub(crate) async fn until(&self, what: &str, mut holds: impl FnMut(&Evidence) -> bool) {
        until(what, async || holds(&self.evidence().await).then_some(())).await;
    }

    /// Waits until so many conversations have begun.
    pub(crate) async fn until_talking(&self, conversations: usize) {
        let begun = |evidence: &Evidence| check::conversations(evidence).len() >= conversations;
        self.until(&format!("{conversations} conversations have begun"), begun).await;
    }

    /// Waits until both ends of each conversation have heard another second of each other, and each caller gets audio.
    pub(crate) async fn until_all_hear(&self) {
        let before = self.evidence().await;
        let mut talks = check::conversations(&before);
        talks.retain(|talk| check::is_open(&before.callers[talk.caller].report));
        assert!(!talks.is_empty(), "nobody talks: this proves nothing");
        let heard = |evidence: &Evidence, talk: &check::Conversation| {
            let caller = &evidence.callers[talk.caller].report;
            let agent = &evidence.legs[talk.leg].report;
            [(caller, agent), (agent, caller)].map(|(one, other)| {
                one.media.sender(other.sender_tag).map_or(0, |sender| sender.packets)
            })
        };
        self.until("everybody hears more", |now| {
            let mut counts =
                talks.iter().flat_map(|talk| zip(heard(&before, talk), heard(now, talk)));
            let mut callers = now.callers.iter().filter(|caller| check::is_open(&caller.report));
            counts.all(|(earlier, later)| later >= earlier + PACKETS)
                && callers.all(|caller| caller.report.media.last_audio_us > Some(before.ended_us))
        })
        .await;
    }

    /// Waits until a look shows what is wanted. A failure tells the step, and what the last look has shown.
    pub(crate) async fn until_shows<T: PartialEq + Debug>(
        &self,
        step: &str,
        wanted: T,
        mut look: impl AsyncFnMut() -> Result<T>,
    ) {
        let began = Instant::now();
        loop {
            let seen = look().await;
            if seen.as_ref().is_ok_and(|seen| *seen == wanted) {
                return;
            }
            assert!(
                began.elapsed() < SETTLES_WITHIN,
                "waited in vain until {step}\nwanted: {wanted:?}\nseen: {seen:?}\n{}",
                [0, 1, 2].map(|node| self.lab.cluster.tail(node)).join("\n")
            );
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}
