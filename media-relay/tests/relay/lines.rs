//! What a relay does for a line before a browser has connected it. The console's tests bring real browsers.

use std::net::SocketAddr;

use tandem_media_relay::limits::HOLDERS_LINES_MAX;
use tandem_proto::relay::v1::{OpenLineRequest, PutOutcome, Session};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};
use tonic::{Code, Status};

use crate::support::{
    browser::offer,
    phone::Phone,
    relays::{Lab, Node, music},
};

async fn open(node: &mut Node, line: &str, offer: String) -> Result<String, Status> {
    let request =
        OpenLineRequest { line: line.to_owned(), node: node.number, offer, is_callers: false };
    Ok(node.client.open_line(request).await?.into_inner().answer)
}

fn address_for_tcp(answer: &str) -> SocketAddr {
    let candidate =
        answer.lines().find(|line| line.ends_with("tcptype passive")).expect("a candidate");
    let words: Vec<&str> = candidate.split(' ').collect();
    format!("{}:{}", words[4], words[5]).parse().expect("an address")
}

// Goal: a line carries nothing before its handshake (E1), and a connection that does not know its password is closed
// without a word.
#[tokio::test(flavor = "multi_thread")]
async fn an_unconnected_line_serves_nobody() {
    let lab = Lab::new();
    let relay = lab.start("lines");
    let mut node = lab.node(relay.control_address()).await;
    let refused = open(&mut node, "amy/1", offer().replace("UDP/TLS/RTP/SAVPF", "RTP/AVP")).await;
    assert_eq!(refused.map_err(|status| status.code()), Err(Code::InvalidArgument));
    let answer = open(&mut node, "amy/1", offer()).await.expect("a line");
    let session = Session { line: "amy/1".to_owned(), ..node.session(1, &Phone::new(), music()) };
    assert_eq!(node.put(session).await.outcome(), PutOutcome::NoLine);

    let mut stranger = TcpStream::connect(address_for_tcp(&answer)).await.expect("a connection");
    stranger.write_all(&[0, 4, 0, 1, 0, 0]).await.expect("it is sent");
    assert_eq!(stranger.read(&mut [0; 1]).await.expect("an orderly end"), 0);
}

// Goal: somebody who opens ever more lines loses their own oldest, and nobody else loses one.
#[tokio::test(flavor = "multi_thread")]
async fn one_holder_cannot_fill_a_relay() {
    let lab = Lab::new();
    let relay = lab.start("holders");
    let mut node = lab.node(relay.control_address()).await;
    let amys = (0..=HOLDERS_LINES_MAX).map(|number| format!("amy/{number}"));
    for line in ["amy2/0".to_owned()].into_iter().chain(amys) {
        open(&mut node, &line, offer()).await.expect("a line");
    }
    // The name of an open line is refused.
    for (line, is_free) in [("amy2/0", false), ("amy/2", false), ("amy/0", true)] {
        assert_eq!(open(&mut node, line, offer()).await.is_ok(), is_free, "{line}");
    }
}
