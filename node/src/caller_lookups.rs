//! Questions to the index of callers, on their way to the task that owns it.

use std::{ops::Range, time::Duration};

use tandem_routing::name::CallerNumber;
use tokio::sync::{Mutex, mpsc, oneshot};

const WAITING_MAX: usize = 256;
/// That task also erases and sweeps, and a desk must not wait for it.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// The ordinals of the ended contacts that may be this caller's are asked for.
#[derive(Debug)]
pub(crate) struct Lookup {
    pub(crate) spellings: Vec<CallerNumber>,
    pub(crate) answer: oneshot::Sender<Vec<Range<u64>>>,
}

#[derive(Debug)]
pub struct CallerLookups {
    sender: mpsc::Sender<Lookup>,
    waiting: Mutex<mpsc::Receiver<Lookup>>,
}

impl Default for CallerLookups {
    fn default() -> Self {
        let (sender, waiting) = mpsc::channel(WAITING_MAX);
        Self { sender, waiting: Mutex::new(waiting) }
    }
}

impl CallerLookups {
    /// `None` while the index is being built, or its task is busy.
    pub(crate) async fn ask(&self, spellings: Vec<CallerNumber>) -> Option<Vec<Range<u64>>> {
        let (answer, answered) = oneshot::channel();
        self.sender.try_send(Lookup { spellings, answer }).ok()?;
        tokio::time::timeout(ANSWER_WITHIN, answered).await.ok()?.ok()
    }

    pub(crate) async fn next(&self) -> Option<Lookup> {
        self.waiting.lock().await.recv().await
    }
}
