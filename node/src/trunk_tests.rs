//! Carries an operator's test of a trunk to call control, and its findings back.

use std::time::Duration;

use tandem_callcontrol::{
    io::{Check, Finding, TrunkTest, Verdict},
    limits::{TRIAL_RINGS_WITHIN, TRIALS_MAX, TRUNK_ANSWERS_WITHIN},
};
use tandem_proto::api::v1::{TestTrunkReply, TestTrunkRequest, TrunkFinding};
use tandem_routing::settings::Syntax;
use tokio::sync::{Mutex, mpsc, oneshot};
use tonic::Status;

/// Call control needs no longer, unless its node loses the majority meanwhile.
pub const TEST_WITHIN: Duration =
    TRUNK_ANSWERS_WITHIN.saturating_add(TRIAL_RINGS_WITHIN).saturating_add(Duration::from_secs(1));

/// A test, and where its findings go.
pub(crate) type Wanted = (TrunkTest, oneshot::Sender<Vec<Finding>>);

/// The tests that call control has yet to begin.
#[derive(Debug)]
pub struct TrunkTests {
    sender: mpsc::Sender<Wanted>,
    receiver: Mutex<mpsc::Receiver<Wanted>>,
}

impl Default for TrunkTests {
    fn default() -> Self {
        let (sender, receiver) = mpsc::channel(TRIALS_MAX);
        Self { sender, receiver: Mutex::new(receiver) }
    }
}

impl TrunkTests {
    pub(crate) async fn next(&self) -> Option<Wanted> {
        self.receiver.lock().await.recv().await
    }

    /// Runs a test at this node. The findings name no node.
    pub(crate) async fn run(&self, request: &TestTrunkRequest) -> Result<TestTrunkReply, Status> {
        let (findings, found) = oneshot::channel();
        let sent = self.sender.try_send((read(request)?, findings));
        sent.map_err(|_| Status::unavailable("its call control takes no test now"))?;
        let Ok(Ok(findings)) = tokio::time::timeout(TEST_WITHIN, found).await else {
            return Err(Status::deadline_exceeded("its call control gave no result in time"));
        };
        Ok(TestTrunkReply { findings: findings.into_iter().map(shown).collect() })
    }
}

pub(crate) fn read(request: &TestTrunkRequest) -> Result<TrunkTest, Status> {
    let number = |text: &str| match text {
        "" => Ok(None),
        _ if Syntax::Number.allows(text) => Ok(Some(text.to_owned())),
        _ => Err(Status::invalid_argument(
            "write numbers in international form and without blanks, as +442079460000",
        )),
    };
    let trunk =
        request.name.parse().map_err(|error| Status::invalid_argument(format!("name: {error}")))?;
    Ok(TrunkTest { trunk, number: number(&request.number)?, shown: number(&request.shown_number)? })
}

/// The finding for a node that has given none.
pub(crate) fn failure(text: String) -> TrunkFinding {
    shown(Finding::failed(Check::Node, text))
}

fn shown(Finding { check, verdict, text, .. }: Finding) -> TrunkFinding {
    let check = match check {
        Check::Node => "node",
        Check::Dns => "dns",
        Check::Reach => "reach",
        Check::Registration => "registration",
        Check::Call => "call",
    };
    let verdict = match verdict {
        Verdict::Passed => "passed",
        Verdict::Warning => "warning",
        Verdict::Failed => "failed",
        Verdict::Skipped => "skipped",
    };
    TrunkFinding { node: String::new(), check: check.to_owned(), verdict: verdict.to_owned(), text }
}
