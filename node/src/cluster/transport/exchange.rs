//! Many questions and answers in one long-lived call. A call for each would cost both sides several times as much.

use std::{
    collections::BTreeMap,
    pin::Pin,
    sync::{Arc, Weak},
    task::{Context, Poll, ready},
    time::{Duration, Instant},
};

use futures_util::Stream;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tonic::{Code, Response, Status, Streaming};

/// Questions that may wait to be sent.
const UNSENT_MAX: usize = 4_096;
/// When a program of an older release is asked again whether it knows the call. It may have been upgraded.
const OFFER_AGAIN: Duration = Duration::from_secs(60);

/// A question or an answer. Answers may come in any order, and repeat their question's number.
pub(crate) trait Numbered: Clone + Send + 'static {
    fn number(&mut self) -> &mut u64;
}

/// The call to one server. It is opened by the first question, and again after it has ended.
#[derive(Debug, Clone)]
pub(crate) struct Exchange<Q, A>(Arc<Mutex<State<Q, A>>>);

#[derive(Debug)]
struct State<Q, A> {
    last_number: u64,
    /// `None` while no call is open.
    unsent: Option<mpsc::Sender<Q>>,
    askers: BTreeMap<u64, oneshot::Sender<Result<A, Status>>>,
    /// When the server last said that it does not know the call.
    unknown_at: Option<Instant>,
}

impl<Q, A> Default for Exchange<Q, A> {
    fn default() -> Self {
        let askers = BTreeMap::new();
        Self(Arc::new(Mutex::new(State { last_number: 0, unsent: None, askers, unknown_at: None })))
    }
}

impl<Q: Numbered, A: Numbered> Exchange<Q, A> {
    /// Asks in the open call, or in one that `open` makes. A server of an older release is asked by `once`.
    ///
    /// # Errors
    /// The status that has ended the call. RESOURCE_EXHAUSTED always means that the question was not carried out.
    pub(crate) async fn ask<Opened, Answered>(
        &self,
        question: Q,
        open: impl FnOnce(Questions<Q, A>) -> Opened,
        once: impl FnOnce(Q) -> Answered,
    ) -> Result<A, Status>
    where
        Opened: Future<Output = Result<Response<Streaming<A>>, Status>> + Send + 'static,
        Answered: Future<Output = Result<A, Status>>,
    {
        if let Some(answer) = self.send(question.clone(), open)? {
            match answer.await.unwrap_or_else(|_| Err(ended())) {
                Err(status) if status.code() == Code::Unimplemented => {}
                answer => return answer,
            }
        }
        // On the heap, because it is large and rare.
        Box::pin(once(question)).await.map_err(uncertain_if_broken)
    }

    /// `None` while the server is known to lack the call. It is then offered now and again, without a question.
    fn send<Opened>(
        &self,
        mut question: Q,
        open: impl FnOnce(Questions<Q, A>) -> Opened,
    ) -> Result<Option<oneshot::Receiver<Result<A, Status>>>, Status>
    where
        Opened: Future<Output = Result<Response<Streaming<A>>, Status>> + Send + 'static,
    {
        let mut state = self.0.lock();
        if state.unsent.is_none() && state.unknown_at.is_none_or(|at| at.elapsed() >= OFFER_AGAIN) {
            let (unsent, questions) = mpsc::channel(UNSENT_MAX);
            let opened = open(Questions(Arc::downgrade(&self.0), questions));
            tokio::spawn(hear(Arc::downgrade(&self.0), opened));
            state.unsent = Some(unsent);
        }
        state.last_number += 1;
        let number = state.last_number;
        *question.number() = number;
        let (Some(unsent), None) = (&state.unsent, state.unknown_at) else { return Ok(None) };
        // A call that has just ended takes no more questions, and `hear` is about to tell all askers why.
        if let Err(mpsc::error::TrySendError::Full(_)) = unsent.try_send(question) {
            return Err(Status::resource_exhausted("too many requests wait to be sent"));
        }
        let (asker, answer) = oneshot::channel();
        state.askers.insert(number, asker);
        Ok(Some(answer))
    }
}

/// Hands out the answers of one call. The call ends when the exchange is dropped.
async fn hear<Q, A: Numbered>(
    state: Weak<Mutex<State<Q, A>>>,
    opened: impl Future<Output = Result<Response<Streaming<A>>, Status>>,
) {
    let heard = async {
        let mut answers = opened.await?.into_inner();
        state.upgrade().ok_or_else(ended)?.lock().unknown_at = None;
        while let Some(mut answer) = answers.message().await? {
            let asker = state.upgrade().ok_or_else(ended)?.lock().askers.remove(answer.number());
            // The asker may have stopped waiting.
            asker.map(|asker| asker.send(Ok(answer)));
        }
        Ok(())
    };
    let mut status: Status = heard.await.err().unwrap_or_else(ended);
    if status.code() == Code::ResourceExhausted {
        // It would tell every asker that nothing was done.
        status = Status::aborted(status.message());
    }
    let Some(state) = state.upgrade() else { return };
    let mut state = state.lock();
    state.unsent = None;
    if status.code() == Code::Unimplemented {
        state.unknown_at = Some(Instant::now());
    }
    for asker in std::mem::take(&mut state.askers).into_values() {
        asker.send(Err(status.clone())).ok();
    }
}

/// HTTP/2 itself can end a call with RESOURCE_EXHAUSTED, after the server has taken it.
fn uncertain_if_broken(status: Status) -> Status {
    let is_transports = std::error::Error::source(&status).is_some();
    if status.code() == Code::ResourceExhausted && is_transports {
        Status::aborted(status.message())
    } else {
        status
    }
}

/// What a call sends. It leaves out the questions whose askers have given up, for example while it was connecting.
#[derive(Debug)]
pub(crate) struct Questions<Q, A>(Weak<Mutex<State<Q, A>>>, mpsc::Receiver<Q>);

impl<Q: Numbered, A> Stream for Questions<Q, A> {
    type Item = Q;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Q>> {
        while let Some(mut question) = ready!(self.1.poll_recv(context))
            && let Some(state) = self.0.upgrade()
        {
            let askers = &mut state.lock().askers;
            if askers.get(question.number()).is_some_and(|asker| !asker.is_closed()) {
                return Poll::Ready(Some(question));
            }
            askers.remove(question.number());
        }
        Poll::Ready(None)
    }
}

fn ended() -> Status {
    Status::unavailable("the other side has ended the call")
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt, StreamExt};
    use tandem_proto::cluster::v1::{ProposeReply, ProposeRequest};

    use super::*;

    // Goal: a server that does not know the call gets each question alone, and is not offered the call each time.
    // Another failure reaches the asker, and the next question opens a new call.
    #[tokio::test]
    async fn a_call_that_cannot_be_opened() {
        for (code, opened, answer) in [
            (Code::Unimplemented, 1, Ok(7)),
            (Code::Unavailable, 3, Err(Code::Unavailable)),
            (Code::ResourceExhausted, 3, Err(Code::Aborted)),
        ] {
            let (exchange, mut opens) = (Exchange::default(), 0);
            for _ in 0..3 {
                let open = |_| {
                    opens += 1;
                    async move { Err(Status::new(code, "")) }
                };
                let once = async |_| Ok(ProposeReply { leader: 7, ..<_>::default() });
                let reply = exchange.ask(ProposeRequest::default(), open, once).await;
                assert_eq!(reply.map(|it| it.leader).map_err(|it| it.code()), answer);
            }
            assert_eq!(opens, opened);
        }
    }

    // Goal: a question is not sent after its asker has given up, and the call ends with its exchange.
    #[tokio::test]
    async fn a_question_is_withdrawn() {
        let (exchange, mut sent) = (Exchange::<ProposeRequest, ProposeReply>::default(), None);
        let mut ask = || {
            let open = |questions| {
                sent = Some(questions);
                std::future::pending()
            };
            exchange.send(ProposeRequest::default(), open).expect("queued")
        };
        drop(ask());
        let _waits = ask();
        let mut sent = sent.expect("opened");
        let mut next = || sent.next().now_or_never().map(|it| it.map(|question| question.number));
        assert_eq!([next(), next()], [Some(Some(2)), None]);
        drop(exchange);
        assert_eq!(next(), Some(None));
    }
}
