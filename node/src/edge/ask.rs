//! The `ask` of a call flow's step or a script's page: one HTTPS request to the administrator's program.
//!
//! Requests and answers hold personal data and secret digits, so no part of either is logged.

use std::{
    collections::{BTreeMap, HashMap},
    path::PathBuf,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::{Request, StatusCode, body::Incoming, header};
use parking_lot::Mutex;
use rustls::{
    SignatureScheme,
    client::ResolvesClientCert,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    sign::CertifiedKey,
};
use serde::Deserialize;
use serde_json::{Value, json};
use tandem_callcontrol::io::Secrets;
use tandem_cluster::{
    access::{AllowedHost, SecretKind},
    seal::{self, ClusterKey, SealError},
    visits::playing::Question,
};
use tandem_flow::{trail::Personal, walk::Answer};
use tokio::sync::{AcquireError, OwnedSemaphorePermit, Semaphore, SemaphorePermit};

use crate::{
    metrics::ASKS,
    node_config::Config,
    outbound::{Client, Failure, causes},
};

/// Requests of `ask` steps to one host, at one node at once.
/// At the limit: further ones wait within their step's time.
const PER_HOST_MAX: usize = 256;
/// Requests of `ask` steps at one node at once.
/// At the limit: further ones wait within their step's time.
const AT_ONCE_MAX: usize = 2_048;
/// The answer to an `ask` step, in bytes.
/// At the limit: the caller takes the way `otherwise`.
const ANSWER_BYTES_MAX: usize = 16 * 1024;

/// Asks programs.
#[derive(Debug, Clone)]
pub struct Asker {
    client: Client,
    key: ClusterKey,
    /// This node's certificate and key, for programs that ask who calls. Read each time, because they get renewed.
    identity: Arc<(PathBuf, PathBuf)>,
    turns: Arc<Semaphore>,
    /// The turns of the hosts that are being asked.
    hosts: Arc<Mutex<HashMap<String, Weak<Semaphore>>>>,
}

/// One request to a program.
pub(crate) struct Post<'a> {
    pub(crate) url: &'a str,
    pub(crate) host: &'a AllowedHost,
    /// The same for each repetition.
    pub(crate) key: &'a str,
    pub(crate) body: Value,
}

/// Why a program gave no answer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NoAnswer {
    #[error("it did not answer within the step's timeout_ms")]
    TimedOut,
    #[error(transparent)]
    Failed(#[from] Failure),
    #[error(transparent)]
    Token(#[from] SealError),
    #[error("it answered {0}, not 200")]
    Status(StatusCode),
    #[error("its answer broke off: {0}")]
    BrokenOff(String),
    #[error("its answer is longer than {ANSWER_BYTES_MAX} bytes")]
    TooLong,
    #[error("its answer is not JSON like {{\"answer\": \"yes\", \"attributes\": {{}}}}")]
    Unreadable,
}

/// This node's certificate, and whether a server has asked for it.
#[derive(Debug)]
struct Identity {
    key: Arc<CertifiedKey>,
    was_shown: AtomicBool,
}

impl ResolvesClientCert for Identity {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        // Only the first connection shows it.
        (!self.was_shown.swap(true, Ordering::Relaxed)).then(|| Arc::clone(&self.key))
    }

    fn has_certs(&self) -> bool {
        true
    }
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Said {
    answer: Value,
    attributes: Value,
}

impl Asker {
    #[must_use]
    pub fn new(config: &Config, client: Client, key: ClusterKey) -> Self {
        Self {
            client,
            key,
            hosts: Arc::default(),
            identity: (config.tls.cert.clone(), config.tls.key.clone()).into(),
            turns: Semaphore::new(AT_ONCE_MAX).into(),
        }
    }

    /// The program's answer; `None` if it gave none within the question's time.
    pub(super) async fn ask(&self, question: &Question, secrets: &Secrets) -> Option<Answer> {
        let Question { contact, flow, step, url, host, key, timeout_ms, .. } = question;
        self.post_within(*timeout_ms, Post { url, host, key, body: body(question, secrets) }).await
            .inspect_err(|why| {
                tracing::warn!(%contact, flow, step, %why, "a flow's program gave no answer: the caller takes the way otherwise");
            })
            .ok()
    }

    pub(crate) async fn post_within(
        &self,
        timeout_ms: u32,
        post: Post<'_>,
    ) -> Result<Answer, NoAnswer> {
        let answer =
            tokio::time::timeout(Duration::from_millis(timeout_ms.into()), self.post(post)).await;
        let answer = answer.unwrap_or(Err(NoAnswer::TimedOut));
        ASKS.add(&[if answer.is_ok() { "answered" } else { "failed" }], 1);
        answer
    }

    async fn post(&self, Post { url, host, key, body }: Post<'_>) -> Result<Answer, NoAnswer> {
        let AllowedHost { tenant, host, token } = host;
        let mut request = Request::post(url)
            .header(header::CONTENT_TYPE, "application/json")
            .header("Idempotency-Key", key);
        if let Some(sealed) = token {
            let token =
                seal::open(&self.key, &SecretKind::HostToken.context(*tenant, host), sealed)?;
            request = request.header(header::AUTHORIZATION, [b"Bearer ", &token[..]].concat());
        }
        let request = request.body(body.to_string().into());
        let request = request.map_err(Failure::unreachable)?;
        let _turn = self.turn(host).await.map_err(Failure::unreachable)?;
        self.send(request).await
    }

    /// The host's turn comes first, so that those who wait for a host that hangs hold none of the node's.
    async fn turn(
        &self,
        host: &str,
    ) -> Result<(OwnedSemaphorePermit, SemaphorePermit<'_>), AcquireError> {
        Ok((self.turns_of(host).acquire_owned().await?, self.turns.acquire().await?))
    }

    fn turns_of(&self, host: &str) -> Arc<Semaphore> {
        let mut hosts = self.hosts.lock();
        hosts.get(host).and_then(Weak::upgrade).unwrap_or_else(|| {
            hosts.retain(|_, turns| turns.strong_count() > 0);
            let turns = Arc::new(Semaphore::new(PER_HOST_MAX));
            hosts.insert(host.to_owned(), Arc::downgrade(&turns));
            turns
        })
    }

    /// A server that takes certificates of another authority ends the connection at ours, and may need none. Many do not
    /// name their authorities, so only a second try can tell.
    async fn send(&self, request: Request<Bytes>) -> Result<Answer, NoAnswer> {
        let identity = self.identity().map_err(|error| Failure::Tls(error.to_string()))?;
        let client = self.client.showing(Arc::<Identity>::clone(&identity));
        match exchange(&client, request.clone()).await {
            Err(first @ NoAnswer::Failed(Failure::Tls(_) | Failure::Rejected(_)))
                if identity.was_shown.load(Ordering::Relaxed) =>
            {
                exchange(&client, request).await.map_err(|second| match second {
                    NoAnswer::BrokenOff(_) | NoAnswer::TooLong | NoAnswer::Unreadable => second,
                    _ => first,
                })
            }
            answer => answer,
        }
    }

    fn identity(&self) -> anyhow::Result<Arc<Identity>> {
        let (cert, key) = &*self.identity;
        let chain = CertificateDer::pem_file_iter(cert)?.collect::<Result<_, _>>()?;
        let provider = tandem_common::tls::provider();
        let key = CertifiedKey::from_der(chain, PrivateKeyDer::from_pem_file(key)?, &provider)?;
        Ok(Arc::new(Identity { key: key.into(), was_shown: false.into() }))
    }
}

async fn exchange(client: &Client, request: Request<Bytes>) -> Result<Answer, NoAnswer> {
    let mut connection = client.connect(request.uri()).await?;
    let response = connection.send(request).await?;
    if !response.status().is_success() {
        return Err(NoAnswer::Status(response.status()));
    }
    read_body(response.into_body()).await
}

async fn read_body(mut body: Incoming) -> Result<Answer, NoAnswer> {
    let mut bytes = Vec::new();
    while let Some(frame) = body.frame().await {
        match frame {
            Ok(frame) => bytes.extend_from_slice(frame.data_ref().map_or(&[][..], |data| data)),
            // Simple servers end their answer by closing the connection, without telling TLS. JSON shows whether it is
            // whole.
            Err(error) => {
                let whole = if bytes.contains(&b'{') { read(&bytes).ok() } else { None };
                return whole.ok_or_else(|| NoAnswer::BrokenOff(causes(&error)));
            }
        }
        if bytes.len() > ANSWER_BYTES_MAX {
            return Err(NoAnswer::TooLong);
        }
    }
    read(&bytes)
}

fn body(question: &Question, secrets: &Secrets) -> Value {
    let attributes: BTreeMap<_, _> =
        question.attributes.iter().map(|(name, it)| (name, &it.0)).collect();
    json!({
        "tenant": question.tenant.as_str(),
        "contact": question.contact.to_string(),
        "flow": question.flow,
        "step": question.step,
        "caller": (!question.caller.is_withheld()).then(|| question.caller.expose()),
        "called": question.called.as_str(),
        "language": question.language.as_str(),
        "attributes": attributes,
        "secrets": secrets.0,
    })
}

/// Numbers, `true` and `false` count as their text, and an empty body as an answer without a word.
fn read(body: &[u8]) -> Result<Answer, NoAnswer> {
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body).trim_ascii();
    let said: Said = match body {
        [] => Said::default(),
        [b'{', ..] => serde_json::from_slice(body).map_err(|_| NoAnswer::Unreadable)?,
        _ => return Err(NoAnswer::Unreadable),
    };
    let text = |value: Value| match value {
        Value::String(text) => Some(text),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    };
    let attribute = |(name, value)| Some((name, Personal(text(value)?)));
    let attributes = match said.attributes {
        Value::Object(pairs) => pairs.into_iter().filter_map(attribute).collect(),
        // Go writes an empty map as null, and PHP as an empty list.
        Value::Null => BTreeMap::new(),
        Value::Array(list) if list.is_empty() => BTreeMap::new(),
        _ => return Err(NoAnswer::Unreadable),
    };
    Ok(Answer { answer: text(said.answer), attributes })
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the forms in which programs answer are read, and anything else is no answer.
    #[test]
    fn answers() {
        let word = |body: &str| read(body.as_bytes()).ok().map(|it| it.answer);
        assert_eq!(word(r#"{"answer": "gold", "more": 1}"#), Some(Some("gold".into())));
        assert_eq!(word("\u{feff} {\"answer\": true}\n"), Some(Some("true".into())));
        assert_eq!((word(""), word("{}")), (Some(None), Some(None)));
        for none in ["null", "[]"] {
            let body = format!(r#"{{"answer": "gold", "attributes": {none}}}"#);
            assert_eq!(word(&body), Some(Some("gold".into())), "{none}");
        }
        for wrong in ["gold", "[\"gold\"]", "<html>", "{\"attributes\": 3}", "{\"answer\": \"go"] {
            assert_eq!(word(wrong), None, "{wrong}");
        }
        let said =
            read(br#"{"attributes": {"name": "Ada", "due": 12.5, "cards": [1], "none": null}}"#);
        let said: Vec<_> =
            said.unwrap().attributes.into_iter().map(|(name, it)| (name, it.0)).collect();
        assert_eq!(said, [("due".to_owned(), "12.5".to_owned()), ("name".into(), "Ada".into())]);
    }

    /// Asks a server that takes optional certificates of another authority. It sends this, and closes without telling TLS.
    async fn ask_simple_server(response: &'static str) -> Result<Answer, NoAnswer> {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};

        let made = |name: &str| rcgen::generate_simple_self_signed([name.to_owned()]).unwrap();
        let (server, node) = (made("127.0.0.1"), made("node"));
        let mut authorities = rustls::RootCertStore::empty();
        authorities.add(server.cert.der().clone()).unwrap();
        let authorities = Arc::new(authorities);
        #[expect(deprecated, reason = "ring is the one crypto provider: deny.toml")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let clients = rustls::server::WebPkiClientVerifier::builder_with_provider(
            Arc::clone(&authorities),
            Arc::clone(&provider),
        );
        let key = PrivateKeyDer::try_from(server.signing_key.serialize_der()).unwrap();
        let config = rustls::ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_client_cert_verifier(clients.allow_unauthenticated().build().unwrap())
            .with_single_cert(vec![server.cert.der().clone()], key);
        let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config.unwrap()));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}/", listener.local_addr().unwrap());
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                if let Ok(mut stream) = acceptor.accept(stream).await {
                    assert_ne!(stream.read(&mut [0; 1_024]).await.unwrap(), 0);
                    stream.write_all(response.as_bytes()).await.unwrap();
                    stream.flush().await.unwrap();
                }
            }
        });
        let folder = tempfile::tempdir().unwrap();
        let identity = (folder.path().join("cert"), folder.path().join("key"));
        std::fs::write(&identity.0, node.cert.pem()).unwrap();
        std::fs::write(&identity.1, node.signing_key.serialize_pem()).unwrap();
        let asker = Asker {
            client: Client::trusting(authorities, None, &[]).unwrap(),
            key: ClusterKey::new([0; 32]),
            identity: identity.into(),
            turns: Semaphore::new(1).into(),
            hosts: Arc::default(),
        };
        asker.send(Request::get(url).body(Bytes::new()).unwrap()).await
    }

    // Goal: a server that does not know our certificate is asked without it, and an answer without a length counts if it
    // is whole.
    #[tokio::test]
    async fn simple_servers_are_understood() {
        let whole = ask_simple_server("HTTP/1.0 200 OK\r\n\r\n{\"answer\": \"gold\"}").await;
        assert_eq!(whole.unwrap().answer.as_deref(), Some("gold"));
        let cut = ask_simple_server("HTTP/1.0 200 OK\r\n\r\n{\"answer\": \"go").await;
        assert!(matches!(cut, Err(NoAnswer::BrokenOff(_))), "{cut:?}");
    }

    // Goal: however many callers wait for a host that hangs, another host is asked at once.
    #[tokio::test]
    async fn a_host_that_hangs_holds_up_no_other() {
        use futures_util::FutureExt;

        let asker = Asker {
            client: Client::trusting(rustls::RootCertStore::empty().into(), None, &[]).unwrap(),
            key: ClusterKey::new([0; 32]),
            identity: Arc::default(),
            turns: Semaphore::new(AT_ONCE_MAX).into(),
            hosts: Arc::default(),
        };
        let turn = |host| tokio::task::unconstrained(asker.turn(host)).boxed();
        let mut waiting: Vec<_> = (0..2 * AT_ONCE_MAX).map(|_| turn("slow:443")).collect();
        let hanging: Vec<_> = waiting.iter_mut().filter_map(FutureExt::now_or_never).collect();
        assert_eq!(hanging.len(), PER_HOST_MAX);
        assert!(turn("quick:443").now_or_never().is_some());
    }

    // Goal: a program's damaged answer is read or refused.
    #[test]
    fn damaged_input() {
        let sample = r#"{"answer":"gold","attributes":{"due":12.5}}"#;
        tandem_seed::survives_damage(sample.as_ref(), |bytes| read(bytes).is_ok());
    }
}
