//! The `ask` step of call flows: one HTTPS request to the administrator's program.
//!
//! Requests and answers hold personal data and secret digits, so no part of either is logged.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{Request, StatusCode, Uri, header};
use hyper_util::rt::TokioIo;
use rustls::{
    ClientConfig, RootCertStore,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject},
};
use serde::Deserialize;
use serde_json::{Value, json};
use tandem_callcontrol::io::Secrets;
use tandem_cluster::playing::Question;
use tandem_flow::{trail::Personal, walk::Answer};
use tokio::{net::TcpStream, sync::Semaphore};
use tokio_rustls::TlsConnector;

use crate::{exit::Exit, metrics::ASKS, node_config::Config};

/// Requests of one node at once. Further ones wait within their step's time.
const AT_ONCE_MAX: usize = 256;
/// Bytes of an answer.
const ANSWER_BYTES_MAX: usize = 16 * 1024;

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
    #[error(
        "its answer is not JSON like {{\"answer\": \"yes\", \"attributes\": {{}}}}, or is longer than \
         {ANSWER_BYTES_MAX} bytes"
    )]
    Unreadable,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Said {
    answer: Value,
    attributes: BTreeMap<String, Value>,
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
        let unreachable = |why: &dyn std::fmt::Display| NoAnswer::Unreachable(why.to_string());
        let _turn = self.turns.acquire().await.map_err(|it| unreachable(&it))?;
        let url: Uri = question.url.parse().map_err(|it| unreachable(&it))?;
        let authority = url.authority().ok_or_else(|| unreachable(&"its address has no host"))?;
        let host = authority.host().trim_matches(['[', ']']);
        let request = Request::post(url.path_and_query().map_or("/", |it| it.as_str()))
            .header(header::HOST, authority.as_str())
            .header(header::CONTENT_TYPE, "application/json")
            .header(header::USER_AGENT, concat!("tandem/", env!("CARGO_PKG_VERSION")))
            .header("Idempotency-Key", &question.key)
            .body(Full::new(Bytes::from(body(question, secrets).to_string())))
            .map_err(|it| unreachable(&it))?;

        let name = ServerName::try_from(host.to_owned()).map_err(|it| unreachable(&it))?;
        let connector =
            TlsConnector::from(Arc::new(self.tls().map_err(|it| NoAnswer::Tls(it.to_string()))?));
        let stream = TcpStream::connect((host, authority.port_u16().unwrap_or(443))).await;
        let stream = stream
            .and_then(|it| it.set_nodelay(true).map(|()| it))
            .map_err(|it| unreachable(&it))?;
        let stream =
            connector.connect(name, stream).await.map_err(|it| NoAnswer::Tls(it.to_string()))?;
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream))
            .await
            .map_err(|it| unreachable(&it))?;
        let exchange = async {
            let response = sender.send_request(request).await.map_err(|it| unreachable(&it))?;
            if !response.status().is_success() {
                return Err(NoAnswer::Status(response.status()));
            }
            let body = Limited::new(response.into_body(), ANSWER_BYTES_MAX).collect().await;
            read(&body.map_err(|_| NoAnswer::Unreadable)?.to_bytes())
        };
        // The exchange learns of the connection's end, and says why.
        let carried = async {
            connection.await.ok();
            std::future::pending().await
        };
        tokio::select! {
            answer = exchange => answer,
            never = carried => never,
        }
    }

    fn tls(&self) -> anyhow::Result<ClientConfig> {
        let (cert, key) = &*self.identity;
        let chain = CertificateDer::pem_file_iter(cert)?.collect::<Result<_, _>>()?;
        #[expect(deprecated, reason = "ring is the one crypto provider: deny.toml")]
        let provider = rustls::crypto::ring::default_provider();
        Ok(ClientConfig::builder_with_provider(provider.into())
            .with_safe_default_protocol_versions()?
            .with_root_certificates(Arc::clone(&self.authorities))
            .with_client_auth_cert(chain, PrivateKeyDer::from_pem_file(key)?)?)
    }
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
    let attributes = said.attributes.into_iter().filter_map(attribute).collect();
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
        for wrong in ["gold", "[\"gold\"]", "<html>", "{\"attributes\": 3}", "{\"answer\": \"go"] {
            assert_eq!(word(wrong), None, "{wrong}");
        }
        let said =
            read(br#"{"attributes": {"name": "Ada", "due": 12.5, "cards": [1], "none": null}}"#);
        let said: Vec<_> =
            said.unwrap().attributes.into_iter().map(|(name, it)| (name, it.0)).collect();
        assert_eq!(said, [("due".to_owned(), "12.5".to_owned()), ("name".into(), "Ada".into())]);
    }

    // Goal: a program's damaged answer is read or refused.
    #[test]
    fn damaged_input() {
        let sample = r#"{"answer":"gold","attributes":{"due":12.5}}"#;
        tandem_seed::survives_damage(sample.as_ref(), |bytes| read(bytes).is_ok());
    }
}
