//! One request to a webhook, signed as Standard Webhooks has it.

use std::time::Duration;

use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;
use hmac::{Hmac, KeyInit, Mac};
use http_body_util::{BodyExt, Limited};
use hyper::{Request, StatusCode, header};
use jiff::Timestamp;
use serde_json::json;
use sha2::Sha256;
use tandem_cluster::{
    access::{SecretKind, Webhook},
    seal::{self, SealError},
};
use tandem_proto::api::v1 as api;

use crate::{
    access::random_text,
    api::{ANSWER_IN_PERCENT, gate::Gate},
    metrics::WEBHOOK_REQUESTS,
    outbound::{Client, Connection, Failure},
};

/// Time for a webhook to acknowledge a request.
/// At the limit: the request is repeated.
const ANSWER_WITHIN: Duration = Duration::from_secs(15);
/// An answer's body is read only to use the connection again, and only so far and so long.
const ANSWER_BYTES_MAX: usize = 64 * 1024;
const BODY_WITHIN: Duration = Duration::from_secs(1);

/// A body, and the id that stays the same when it is sent again.
#[derive(Debug)]
pub(super) struct Message {
    id: String,
    body: Bytes,
}

impl Message {
    pub(super) fn new(id: String, kind: &str, events: &[api::Event]) -> Self {
        let happened = events
            .last()
            .and_then(|last| i64::try_from(last.utc_ms).ok())
            .filter(|utc_ms| *utc_ms > 0);
        let happened = happened
            .and_then(|utc_ms| Timestamp::from_millisecond(utc_ms).ok())
            .unwrap_or_else(Timestamp::now);
        let body = json!({"type": kind, "timestamp": format!("{happened:.3}"), "data": {"events": events}});
        Self { id, body: body.to_string().into() }
    }
}

/// Why a message was not acknowledged.
#[derive(Debug, thiserror::Error)]
pub(super) enum NotTaken {
    #[error(transparent)]
    Failed(#[from] Failure),
    #[error("it answered {0}")]
    Status(StatusCode),
    #[error("it answered {0}; redirects are not followed, so give the webhook the new address")]
    Redirect(StatusCode),
    #[error("it answered 410 Gone, so nothing more is sent; `tandem webhook put` starts it again")]
    Gone,
    #[error(transparent)]
    Sealed(#[from] SealError),
}

/// A receiver, and the connection to it.
pub(super) struct Endpoint {
    client: Client,
    url: String,
    /// Each key, with the Unix time in seconds until which it signs.
    keys: Result<Vec<(Vec<u8>, u64)>, SealError>,
    connection: Option<Connection>,
}

impl Endpoint {
    pub(super) fn new(gate: &Gate, row: &Webhook) -> Self {
        let context = SecretKind::Webhook.context(row.tenant, row.name.as_str());
        let old = row.old_secret.iter().map(|(sealed, until)| (sealed, until.0 / 1_000));
        let keys = [(&row.secret, u64::MAX)].into_iter().chain(old);
        let keys = keys
            .map(|(sealed, until_s)| Ok((seal::open(&gate.key, &context, sealed)?, until_s)))
            .collect();
        Self { client: gate.outbound.clone(), url: row.url.clone(), keys, connection: None }
    }

    /// Sends a message without events, and answers before its caller gives up.
    pub(super) async fn test(mut self, patience: Option<Duration>) -> Result<(), String> {
        let message =
            Message::new(format!("msg_test_{}", &random_text()[..22]), "tandem.test", &[]);
        let within =
            patience.map_or(ANSWER_WITHIN * 2, |patience| patience * ANSWER_IN_PERCENT / 100);
        let sent = tokio::time::timeout(within, self.send(&message)).await;
        sent.unwrap_or(Err(Failure::TimedOut.into())).map_err(|why| why.to_string())
    }

    pub(super) async fn send(&mut self, message: &Message) -> Result<(), NotTaken> {
        let sent = tokio::time::timeout(ANSWER_WITHIN, self.exchange(message)).await;
        let sent = sent.unwrap_or(Err(Failure::TimedOut.into()));
        WEBHOOK_REQUESTS.count(&[if sent.is_ok() { "acknowledged" } else { "failed" }]);
        sent
    }

    async fn exchange(&mut self, message: &Message) -> Result<(), NotTaken> {
        let request =
            self.signed(message, Timestamp::now().as_second().try_into().unwrap_or_default())?;
        // Receivers close idle connections, so a failure on an old one says nothing yet.
        let mut answered = None;
        if let Some(mut old) = self.connection.take() {
            answered = old.send(request.clone()).await.ok().map(|response| (old, response));
        }
        let (connection, response) = match answered {
            Some(answered) => answered,
            None => {
                let mut new = self.client.connect(request.uri()).await?;
                let response = new.send(request).await?;
                (new, response)
            }
        };
        match response.status() {
            status if status.is_success() => {}
            StatusCode::GONE => return Err(NotTaken::Gone),
            status if status.is_redirection() => return Err(NotTaken::Redirect(status)),
            status => return Err(NotTaken::Status(status)),
        }
        let rest = Limited::new(response.into_body(), ANSWER_BYTES_MAX).collect();
        if let Ok(Ok(_)) = tokio::time::timeout(BODY_WITHIN, rest).await {
            self.connection = Some(connection);
        }
        Ok(())
    }

    fn signed(
        &self,
        Message { id, body }: &Message,
        now_s: u64,
    ) -> Result<Request<Bytes>, NotTaken> {
        let keys = self
            .keys
            .as_ref()
            .map_err(|error| *error)?
            .iter()
            .filter(|(_, until_s)| now_s < *until_s);
        let signatures: Vec<_> = keys.map(|(key, _)| signature(key, id, now_s, body)).collect();
        let request = Request::post(&self.url)
            .header(header::CONTENT_TYPE, "application/json")
            .header("webhook-id", id)
            .header("webhook-timestamp", now_s)
            .header("webhook-signature", signatures.join(" "));
        Ok(request.body(body.clone()).map_err(Failure::unreachable)?)
    }
}

fn signature(key: &[u8], id: &str, now_s: u64, body: &[u8]) -> String {
    let mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes keys of any length");
    let mac = mac.chain_update(format!("{id}.{now_s}.")).chain_update(body);
    format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes()))
}
