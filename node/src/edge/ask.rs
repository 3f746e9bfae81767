//! The `ask` step of call flows: one HTTPS request to the administrator's program.
//!
//! Requests and answers hold personal data and secret digits, so no part of either is logged.

use std::{
    collections::BTreeMap,
    error::Error,
    io,
    net::SocketAddr,
    path::PathBuf,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::{Request, StatusCode, Uri, body::Incoming, header};
use hyper_util::rt::TokioIo;
use rustls::{
    ClientConfig, RootCertStore, SignatureScheme,
    client::ResolvesClientCert,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject},
    sign::CertifiedKey,
};
use serde::Deserialize;
use serde_json::{Value, json};
use tandem_callcontrol::io::Secrets;
use tandem_cluster::playing::Question;
use tandem_flow::{trail::Personal, walk::Answer};
use tokio::{net::TcpStream, sync::Semaphore, task::JoinSet};
use tokio_rustls::TlsConnector;

use crate::{exit::Exit, metrics::ASKS, node_config::Config};

/// Requests of `ask` steps at one node at once.
/// At the limit: further ones wait within their step's time.
const AT_ONCE_MAX: usize = 256;
/// The answer to an `ask` step, in bytes.
/// At the limit: the caller takes the way `otherwise`.
const ANSWER_BYTES_MAX: usize = 16 * 1024;
/// A host's next address is tried beside the earlier ones after this time (RFC 8305 section 5).
const NEXT_ADDRESS_AFTER: Duration = Duration::from_millis(250);

/// Asks programs.
#[derive(Debug, Clone)]
pub struct Asker {
    authorities: Arc<RootCertStore>,
    /// This node's certificate and key, for programs that ask who calls. Read each time, because they get renewed.
    identity: Arc<(PathBuf, PathBuf)>,
    turns: Arc<Semaphore>,
}

/// Why a program gave no answer.
#[derive(Debug, thiserror::Error)]
enum NoAnswer {
    #[error("it did not answer within the step's timeout_ms")]
    TimedOut,
    #[error("it cannot be reached: {0}")]
    Unreachable(String),
    #[error("TLS failed: {0}; add a private certificate authority to [ask] ca_file")]
    Tls(String),
    #[error("it answered {0}, not 200")]
    Status(StatusCode),
    #[error("it has rejected the connection, perhaps for this node's certificate: {0}")]
    Rejected(String),
    #[error("its answer broke off: {0}")]
    BrokenOff(String),
    #[error("its answer is longer than {ANSWER_BYTES_MAX} bytes")]
    TooLong,
    #[error("its answer is not JSON like {{\"answer\": \"yes\", \"attributes\": {{}}}}")]
    Unreadable,
}

impl NoAnswer {
    fn unreachable(error: impl Error) -> Self {
        Self::Unreachable(causes(&error))
    }

    /// In TLS 1.3 a server rejects a certificate when the request is on its way. Its alert can be lost in the reset that
    /// the unread request causes.
    fn of_request(error: &hyper::Error) -> Self {
        let io = error.source().and_then(|cause| cause.downcast_ref::<io::Error>());
        let is_rejected = io.is_some_and(|io| {
            let tls = io.get_ref().and_then(|inner| inner.downcast_ref());
            matches!(tls, Some(rustls::Error::AlertReceived(_)))
                || matches!(io.kind(), io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe)
        });
        if is_rejected { Self::Rejected(causes(error)) } else { Self::unreachable(error) }
    }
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
    /// # Errors
    /// [`Exit::Security`] when `[ask] ca_file` holds no certificates.
    pub fn new(config: &Config) -> Result<Self, Exit> {
        let mut authorities = RootCertStore::empty();
        // A machine without a store of authorities can still ask programs that `ca_file` covers.
        authorities.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        if let Some(file) = &config.ask.ca_file {
            let unusable = |why: String| {
                Exit::Security(format!(
                    "[ask] ca_file {} cannot be used: {why}; name a PEM file with the certificates of authorities",
                    file.display()
                ))
            };
            let read = CertificateDer::pem_file_iter(file)
                .and_then(Iterator::collect::<Result<Vec<_>, _>>);
            let (added, _) =
                authorities.add_parsable_certificates(read.map_err(|it| unusable(it.to_string()))?);
            if added == 0 {
                return Err(unusable("it holds no certificate".to_owned()));
            }
        }
        if authorities.is_empty() {
            tracing::warn!(
                "this machine trusts no authority, so every ask step of a flow will fail: install ca-certificates, or set [ask] ca_file"
            );
        }
        Ok(Self {
            authorities: authorities.into(),
            identity: (config.tls.cert.clone(), config.tls.key.clone()).into(),
            turns: Semaphore::new(AT_ONCE_MAX).into(),
        })
    }

    /// The program's answer; `None` if it gave none within the question's time.
    pub(super) async fn ask(&self, question: &Question, secrets: &Secrets) -> Option<Answer> {
        let within = Duration::from_millis(question.timeout_ms.into());
        let answer = tokio::time::timeout(within, self.post(question, secrets)).await;
        let answer = answer.unwrap_or(Err(NoAnswer::TimedOut));
        ASKS.add(&[if answer.is_ok() { "answered" } else { "failed" }], 1);
        let Question { contact, flow, step, .. } = question;
        answer
            .inspect_err(|why| {
                tracing::warn!(%contact, flow, step, %why, "a flow's program gave no answer: the caller takes the way otherwise");
            })
            .ok()
    }

    async fn post(&self, question: &Question, secrets: &Secrets) -> Result<Answer, NoAnswer> {
        let _turn = self.turns.acquire().await.map_err(NoAnswer::unreachable)?;
        let url: Uri = question.url.parse().map_err(NoAnswer::unreachable)?;
        let request = Request::post(url.path_and_query().map_or("/", |it| it.as_str()))
            .header(header::HOST, url.authority().map_or("", |it| it.as_str()))
            .header(header::CONTENT_TYPE, "application/json")
            .header(header::USER_AGENT, concat!("tandem/", env!("CARGO_PKG_VERSION")))
            .header("Idempotency-Key", &question.key)
            .body(Full::new(Bytes::from(body(question, secrets).to_string())))
            .map_err(NoAnswer::unreachable)?;
        self.send(&url, request).await
    }

    /// A server that takes certificates of another authority ends the connection at ours, and may need none. Many do not
    /// name their authorities, so only a second try can tell.
    async fn send(&self, url: &Uri, request: Request<Full<Bytes>>) -> Result<Answer, NoAnswer> {
        let (tls, identity) = self.tls().map_err(|it| NoAnswer::Tls(it.to_string()))?;
        match exchange(&tls, url, request.clone()).await {
            Err(first @ (NoAnswer::Tls(_) | NoAnswer::Rejected(_)))
                if identity.was_shown.load(Ordering::Relaxed) =>
            {
                exchange(&tls, url, request).await.map_err(|second| match second {
                    NoAnswer::BrokenOff(_) | NoAnswer::TooLong | NoAnswer::Unreadable => second,
                    _ => first,
                })
            }
            answer => answer,
        }
    }

    fn tls(&self) -> anyhow::Result<(TlsConnector, Arc<Identity>)> {
        let (cert, key) = &*self.identity;
        let chain = CertificateDer::pem_file_iter(cert)?.collect::<Result<_, _>>()?;
        #[expect(deprecated, reason = "ring is the one crypto provider: deny.toml")]
        let provider = rustls::crypto::ring::default_provider();
        let key = CertifiedKey::from_der(chain, PrivateKeyDer::from_pem_file(key)?, &provider)?;
        let identity = Arc::new(Identity { key: key.into(), was_shown: false.into() });
        let mut config = ClientConfig::builder_with_provider(provider.into())
            .with_safe_default_protocol_versions()?
            .with_root_certificates(Arc::clone(&self.authorities))
            .with_client_cert_resolver(Arc::<Identity>::clone(&identity));
        config.resumption = rustls::client::Resumption::disabled();
        Ok((Arc::new(config).into(), identity))
    }
}

async fn exchange(
    tls: &TlsConnector,
    url: &Uri,
    request: Request<Full<Bytes>>,
) -> Result<Answer, NoAnswer> {
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    let name = ServerName::try_from(host.to_owned()).map_err(NoAnswer::unreachable)?;
    let addresses = tokio::net::lookup_host((host, url.port_u16().unwrap_or(443))).await;
    let addresses = addresses.map_err(NoAnswer::unreachable)?;
    let stream = first_to_connect(by_turns(addresses.collect()), TcpStream::connect).await;
    let stream = stream.and_then(|it| it.set_nodelay(true).map(|()| it));
    let stream = tls.connect(name, stream.map_err(NoAnswer::unreachable)?).await;
    let stream = TokioIo::new(stream.map_err(|it| NoAnswer::Tls(it.to_string()))?);
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(stream).await.map_err(NoAnswer::unreachable)?;
    // A request whose connection has ended says only that it was cancelled.
    let ended = OnceLock::new();
    let carried = async {
        if let Err(error) = connection.await {
            ended.get_or_init(|| error);
        }
        std::future::pending().await
    };
    let answer = async {
        let response = sender.send_request(request).await;
        let response = response.map_err(|it| NoAnswer::of_request(ended.get().unwrap_or(&it)))?;
        if !response.status().is_success() {
            return Err(NoAnswer::Status(response.status()));
        }
        read_body(response.into_body()).await
    };
    tokio::select! {
        answer = answer => answer,
        never = carried => never,
    }
}

/// Lets IPv4 and IPv6 take turns, because one of them may be broken as a whole (RFC 8305 section 4).
fn by_turns(addresses: Vec<SocketAddr>) -> impl Iterator<Item = SocketAddr> {
    let first = addresses.first().map(SocketAddr::is_ipv4);
    let (same, other): (Vec<_>, Vec<_>) =
        addresses.into_iter().partition(|at| Some(at.is_ipv4()) == first);
    let turns = 0..same.len().max(other.len());
    turns.flat_map(move |turn| [same.get(turn).copied(), other.get(turn).copied()]).flatten()
}

/// Connects to one address after the other, without waiting for those that are silent.
async fn first_to_connect<T: Send + 'static, F: Future<Output = io::Result<T>> + Send + 'static>(
    mut addresses: impl Iterator<Item = SocketAddr>,
    connect: impl Fn(SocketAddr) -> F,
) -> io::Result<T> {
    let (mut tries, mut failure) = (JoinSet::new(), io::Error::other("its name has no address"));
    loop {
        let next = addresses.next().map(|at| tries.spawn(connect(at)));
        tokio::select! {
            tried = tries.join_next() => match tried.transpose()? {
                Some(Ok(stream)) => return Ok(stream),
                Some(Err(error)) => failure = error,
                None => return Err(failure),
            },
            () = tokio::time::sleep(NEXT_ADDRESS_AFTER), if next.is_some() => {}
        }
    }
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

/// An error with what has caused it.
fn causes(error: &dyn Error) -> String {
    let causes = std::iter::successors(error.source(), |cause| (*cause).source());
    causes.fold(error.to_string(), |all, cause| format!("{all}: {cause}"))
}

fn body(question: &Question, secrets: &Secrets) -> Value {
    let attributes: BTreeMap<_, _> =
        question.attributes.iter().map(|(name, it)| (name, &it.0)).collect();
    json!({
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

    // Goal: an address that is silent or refuses does not keep the next one from being tried.
    #[tokio::test]
    async fn addresses_are_tried_side_by_side() {
        let connect = async |at: SocketAddr| match at.port() {
            1 => std::future::pending().await,
            2 => Err(io::Error::other("refused")),
            port => Ok(port),
        };
        let at = |port| SocketAddr::from(([127, 0, 0, 1], port));
        let began = tokio::time::Instant::now();
        assert_eq!(first_to_connect([1, 2, 3, 4].map(at).into_iter(), connect).await.unwrap(), 3);
        assert!(began.elapsed() >= NEXT_ADDRESS_AFTER);
        let six = |port| SocketAddr::from((std::net::Ipv6Addr::LOCALHOST, port));
        assert!(by_turns(vec![six(1), six(2), at(3)]).eq([six(1), at(3), six(2)]));
        let none = first_to_connect([2, 2].map(at).into_iter(), connect).await;
        assert_eq!(none.unwrap_err().to_string(), "refused");
    }

    /// Asks a server that takes optional certificates of another authority. It sends this, and closes without telling TLS.
    async fn ask_simple_server(response: &'static str) -> Result<Answer, NoAnswer> {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};

        let made = |name: &str| rcgen::generate_simple_self_signed([name.to_owned()]).unwrap();
        let (server, node) = (made("127.0.0.1"), made("node"));
        let mut authorities = RootCertStore::empty();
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
        let url = format!("https://{}/", listener.local_addr().unwrap()).parse().unwrap();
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
        let asker =
            Asker { authorities, identity: identity.into(), turns: Semaphore::new(1).into() };
        asker.send(&url, Request::new(Full::default())).await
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

    // Goal: a program's damaged answer is read or refused.
    #[test]
    fn damaged_input() {
        let sample = r#"{"answer":"gold","attributes":{"due":12.5}}"#;
        tandem_seed::survives_damage(sample.as_ref(), |bytes| read(bytes).is_ok());
    }
}
