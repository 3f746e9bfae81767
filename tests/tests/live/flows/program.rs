//! The program that `ask` steps call: an HTTPS server with an authority of its own.

use std::{
    io::{self, BufRead, BufReader, Read, Write},
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    sync::{Arc, Condvar, Mutex},
    thread,
};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::{ServerConfig, ServerConnection, StreamOwned, pki_types::PrivateKeyDer};
use serde_json::{Value, json};

use crate::support::Lab;

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Request {
    /// `Idempotency-Key`.
    pub(crate) key: String,
    pub(crate) authorization: Option<String>,
    pub(crate) body: Value,
}

#[derive(Default)]
struct Book {
    requests: Vec<Request>,
    /// Callers whose requests for `/slow` may be answered.
    released: Vec<Value>,
}

/// Answers `gold`, and gives each secret back as an attribute, beside a harmless one.
pub(crate) struct Program {
    address: SocketAddr,
    book: Arc<(Mutex<Book>, Condvar)>,
}

impl Program {
    /// Lets the nodes of a cluster that is not started yet trust it.
    pub(crate) fn start(lab: &Lab) -> Self {
        let [a, b, _, _] = lab.cluster.plan().sites[0].address.octets();
        let listener = TcpListener::bind((Ipv4Addr::new(a, b, 8, 1), 0)).unwrap();
        let address = listener.local_addr().unwrap();
        let (authority, config) = identity(address);
        let file = lab.cluster.plan().dir.join("program-ca.pem");
        std::fs::write(&file, authority).unwrap();
        lab.put("ask", &format!("ca_file = {file:?}"));
        let book = Arc::<(Mutex<Book>, Condvar)>::default();
        let shared = Arc::clone(&book);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let (config, book) = (Arc::clone(&config), Arc::clone(&shared));
                thread::spawn(move || {
                    if let Err(error) = serve(stream, config, &book) {
                        println!("the program has lost a client: {error}");
                    }
                });
            }
        });
        Self { address, book }
    }

    pub(crate) fn url(&self) -> String {
        format!("https://{}", self.address)
    }

    /// Those about this caller, in order.
    pub(crate) fn requests(&self, caller: &str) -> Vec<Request> {
        let book = self.book.0.lock().unwrap();
        book.requests.iter().filter(|it| it.body["caller"] == caller).cloned().collect()
    }

    /// Answers the requests for `/slow` about this caller.
    pub(crate) fn release(&self, caller: &str) {
        self.book.0.lock().unwrap().released.push(caller.into());
        self.book.1.notify_all();
    }
}

fn identity(address: SocketAddr) -> (String, Arc<ServerConfig>) {
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.distinguished_name.push(DnType::CommonName, "the program's authority");
    let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate().unwrap()).unwrap();
    let key = KeyPair::generate().unwrap();
    let own = CertificateParams::new([address.ip().to_string()]).unwrap();
    let own = own.signed_by(&key, &authority).unwrap();
    #[expect(deprecated, reason = "ring is the one crypto provider: deny.toml")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(
            vec![own.der().clone()],
            PrivateKeyDer::Pkcs8(key.serialize_der().into()),
        );
    (authority.pem(), Arc::new(config.unwrap()))
}

fn serve(
    stream: TcpStream,
    config: Arc<ServerConfig>,
    (book, released): &(Mutex<Book>, Condvar),
) -> io::Result<()> {
    let mut stream =
        BufReader::new(StreamOwned::new(ServerConnection::new(config).unwrap(), stream));
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if stream.read_line(&mut head)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    let header = |wanted: &str| {
        let mut headers = head.lines().filter_map(|line| line.split_once(':'));
        Some(headers.find(|(name, _)| name.eq_ignore_ascii_case(wanted))?.1.trim().to_owned())
    };
    let mut body = vec![0; header("Content-Length").unwrap().parse().unwrap()];
    stream.read_exact(&mut body)?;
    let body: Value = serde_json::from_slice(&body)?;
    let mut attributes = json!({ "name": "Ada" });
    for (step, digits) in body["secrets"].as_object().into_iter().flatten() {
        attributes[format!("echo-{step}")] = format!("it was {}", digits.as_str().unwrap()).into();
    }

    let mut book = book.lock().unwrap();
    let caller = body["caller"].clone();
    book.requests.push(Request {
        key: header("Idempotency-Key").unwrap(),
        authorization: header("Authorization"),
        body,
    });
    let is_slow = head.starts_with("POST /slow ");
    drop(released.wait_while(book, |book| is_slow && !book.released.contains(&caller)).unwrap());

    let answer = json!({ "answer": "gold", "attributes": attributes }).to_string();
    let length = answer.len();
    let head = format!("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n");
    let stream = stream.get_mut();
    stream.write_all((head + &answer).as_bytes())?;
    stream.conn.send_close_notify();
    stream.flush()
}
