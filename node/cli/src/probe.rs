//! `tandem probe`: health checks where there is no curl, as in the container image.

use std::time::Duration;

use bytes::Bytes;
use clap::Args;
use http_body_util::{BodyExt, Empty, Limited};
use hyper::{Request, StatusCode, Uri, client::conn::http1, header};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

use super::{
    CliError,
    connect::block_on,
    output::{self, Form},
};

/// Ten thousand queues make a fifth of it.
const ANSWER_BYTES_MAX: usize = 64 * 1_024 * 1_024;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// URL of /readyz, /livez or /metrics. The address is `listen` (node) or `relay_listen` (relay)
    /// in the `[telemetry]` table of the settings file.
    #[arg(default_value = "http://127.0.0.1:9470/readyz", value_parser = url)]
    url: Uri,
    /// Seconds to wait for the answer.
    #[arg(long, value_name = "SECONDS", default_value_t = 5, help_heading = super::CONNECTION_HEADING, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    timeout: u64,
}

fn url(text: &str) -> Result<Uri, String> {
    let is_plain = |uri: &Uri| uri.scheme_str() == Some("http") && uri.host().is_some();
    let uri = text.parse().ok().filter(is_plain);
    uri.ok_or_else(|| "write it as http://127.0.0.1:9470/readyz".to_owned())
}

pub(super) fn run(arguments: &Arguments) -> Result<(), CliError> {
    let url = &arguments.url;
    let address = format!("{}:{}", url.host().unwrap_or_default(), url.port_u16().unwrap_or(80));
    let (status, text) = block_on(async {
        let within = Duration::from_secs(arguments.timeout);
        let answer = tokio::time::timeout(within, get(&address, url.path())).await;
        answer.unwrap_or_else(|_| Err("no answer in time".into())).map_err(|error| {
            CliError::Unavailable(format!(
                "{address} does not answer ({error}); is the program running, and is this its address in [telemetry]?"
            ))
        })
    })?;
    output::print(Form::Table, &text, String::clone)?;
    match status {
        StatusCode::OK => Ok(()),
        status => Err(CliError::Refused(format!("{address} says {status}"))),
    }
}

async fn get(
    address: &str,
    path: &str,
) -> Result<(StatusCode, String), Box<dyn std::error::Error + Send + Sync>> {
    let stream = TokioIo::new(TcpStream::connect(address).await?);
    let (mut sender, connection) = http1::handshake(stream).await?;
    // Its errors show in the request.
    tokio::spawn(connection);
    let request = Request::get(path).header(header::HOST, address).body(Empty::<Bytes>::new())?;
    let (head, body) = sender.send_request(request).await?.into_parts();
    let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await?.to_bytes();
    Ok((head.status, String::from_utf8_lossy(&body).into_owned()))
}
