//! `ask` steps with a token, through a proxy.

use std::fs;

use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
    sync::mpsc,
};

use super::{
    script::Script,
    visitor::{Keys, Visitor},
};
use crate::support::Lab;

const CONFIGURATION: &str = r#"
[[queue]]
name = "support"

[[flow]]
name = "lookup"
step = [
  { name = "lookup", ask = "PROGRAM/accounts", answers = { gold = "gold" }, otherwise = "wrong", timeout_ms = 30000 },
  { name = "gold", say = "gold" },
  { name = "wrong", hang_up = true },
]

[[number]]
number = "8000"
queue = "support"
flow = "lookup"
"#;

/// An HTTP proxy that tells the head of each request.
async fn proxy(listener: TcpListener, heads: mpsc::UnboundedSender<String>) {
    while let Ok((client, _)) = listener.accept().await {
        let (mut client, mut head) = (BufReader::new(client), String::new());
        while !head.ends_with("\r\n\r\n") {
            assert_ne!(client.read_line(&mut head).await.unwrap(), 0);
        }
        let mut program = TcpStream::connect(head.split(' ').nth(1).unwrap()).await.unwrap();
        client.write_all(b"HTTP/1.1 200 Connection established\r\n\r\n").await.unwrap();
        heads.send(head).unwrap();
        tokio::spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut program).await });
    }
}

// Goal: the program gets the tenant and its host's token. The proxy gets its own password, and not the token.
#[tokio::test(flavor = "multi_thread")]
async fn a_token_goes_through_a_proxy() {
    let lab = Lab::prepare();
    let listener = TcpListener::bind((lab.cluster.sip(0).ip(), 0)).await.unwrap();
    lab.put("ask", &format!("proxy = \"http://ada:p%40ss@{}\"", listener.local_addr().unwrap()));
    let (heads, mut proxied) = mpsc::unbounded_channel();
    tokio::spawn(proxy(listener, heads));
    let script = Script { own: &[("gold", 300)], first_set: "", configuration: CONFIGURATION };
    let (center, program) = script.open(lab).await;
    let (host, file) = (program.url().replace("https://", ""), center.lab.file("token"));
    fs::write(&file, "open-sesame\n").unwrap();
    center.tandem(&["host", "put", &host, "--token-file", file.to_str().unwrap()]);

    let visitor = Visitor::calls(&center, "8000", 0, Keys::Events).await;
    visitor.hears("gold").await;
    let [request] = program.requests(&visitor.number).try_into().unwrap();
    assert_eq!(
        (request.authorization.as_deref(), &request.body["tenant"]),
        (Some("Bearer open-sesame"), &"default".into())
    );
    let head = proxied.recv().await.unwrap();
    assert!(
        head.starts_with(&format!("CONNECT {host} ")) && head.contains("Basic YWRhOnBAc3M="),
        "{head}"
    );
    assert!(!head.contains("sesame"), "{head}");
    visitor.is_hung_up_on().await;
    center.close().await;
}
