//! Phones that are registered over TLS and do nothing: what each takes of its node's memory.

use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use futures_util::{StreamExt, TryStreamExt, stream};
use rustls::{
    ClientConfig, RootCertStore,
    pki_types::{CertificateDer, pem::PemObject},
};
use tandem_bench::report::{Bound, Report, count, number};
use tandem_chaos::center::PASSWORD;
use tandem_phone::sip::{Challenge, Credentials, DigestUse, Method};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpSocket, TcpStream},
    time::{sleep, timeout},
};
use tokio_rustls::{TlsConnector, client::TlsStream};

use crate::{
    Setup,
    center::{Center, TLS_PORT},
    process::{self, PATIENCE},
};

const PHONES: usize = 15_000;
const CONNECTING_MAX: usize = 32;
/// Each phone has an address of its own, from this one on.
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 93, 100, 0);
const IDLE: Duration = Duration::from_secs(10);
const PHONE_BYTES_MAX: f64 = 40_000.0;

type Connection = TlsStream<TcpStream>;

pub(crate) async fn idle(report: &mut Report, setup: &Setup) -> Result<()> {
    let phones = setup.share_of(PHONES);
    report.heading(&format!("{} idle phones on TLS at one node", count(phones)));
    let dir = tempfile::tempdir()?;
    let center = Center::open(dir.path(), setup, phones).await?;
    let mut authorities = RootCertStore::empty();
    authorities.add(CertificateDer::from_pem_file(dir.path().join("certs/ca.pem"))?)?;
    let config = ClientConfig::builder_with_provider(tandem_common::tls::provider())
        .with_safe_default_protocol_versions()?
        .with_root_certificates(authorities)
        .with_no_client_auth();
    let connector = TlsConnector::from(Arc::new(config));
    let (pid, node) =
        (center.cluster.node(0)?.pid(), SocketAddr::new(center.cluster.address(0), TLS_PORT));
    let before = process::memory(&[pid])?;
    let addresses = (FIRST_ADDRESS.to_bits()..).map(Ipv4Addr::from_bits);
    let registered = stream::iter(center.agents.iter().zip(addresses)).map(async |(agent, own)| {
        let done = timeout(PATIENCE, register(&connector, own, node, &agent.name)).await;
        done?.with_context(|| agent.name.clone())
    });
    let mut connections: Vec<_> = registered.buffer_unordered(CONNECTING_MAX).try_collect().await?;
    sleep(IDLE).await;
    let each = (process::memory(&[pid])? - before) / phones as f64;
    for connection in &mut connections {
        connection.write_all(b"\r\n\r\n").await?;
        connection.flush().await?;
        timeout(PATIENCE, connection.read_exact(&mut [0; 2])).await??;
    }
    report.say(&format!(
        "Every phone registered, and its keep-alive was answered. For each the node grew by {} bytes, without the kernel's sockets.",
        number(each)
    ));
    report.judge("memory of an idle phone on TLS", each, Bound::AtMost, PHONE_BYTES_MAX, "bytes");
    Ok(())
}

async fn register(
    connector: &TlsConnector,
    own: Ipv4Addr,
    node: SocketAddr,
    user: &str,
) -> Result<Connection> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((own, TLS_PORT).into())?;
    let stream = socket.connect(node).await?;
    let mut connection = connector.connect("node.tandem.internal".try_into()?, stream).await?;
    let request = |cseq: u32, more: &str| {
        format!(
            "REGISTER sip:tandem SIP/2.0\r\nVia: SIP/2.0/TLS {own};branch=z9hG4bK{user}.{cseq}\r\n\
             From: <sip:{user}@tandem>;tag=1\r\nTo: <sip:{user}@tandem>\r\nCall-ID: {user}\r\nCSeq: {cseq} REGISTER\r\n\
             Contact: <sip:{user}@{own};transport=tls>\r\nMax-Forwards: 70\r\nExpires: 600\r\n{more}Content-Length: 0\r\n\r\n"
        )
    };
    let refusal = ask(&mut connection, &request(1, "")).await?;
    let challenges = refusal.lines().filter_map(|line| line.strip_prefix("WWW-Authenticate: "));
    let mut digest = DigestUse::new(Challenge::choose(challenges, None).context(refusal.clone())?);
    let proof =
        digest.authorize(&Credentials::new(user, PASSWORD), &Method::Register, "sip:tandem", user);
    let answer = ask(&mut connection, &request(2, &format!("Authorization: {proof}\r\n"))).await?;
    ensure!(answer.starts_with("SIP/2.0 200"), "{answer}");
    Ok(connection)
}

/// The response to a request. It has no body.
async fn ask(connection: &mut Connection, request: &str) -> Result<String> {
    connection.write_all(request.as_bytes()).await?;
    connection.flush().await?;
    let mut response = Vec::new();
    while !response.ends_with(b"\r\n\r\n") {
        ensure!(
            connection.read_buf(&mut response).await? > 0,
            "the node has closed the connection"
        );
    }
    Ok(String::from_utf8(response)?)
}
