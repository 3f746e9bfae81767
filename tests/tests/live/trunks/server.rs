//! The socket of one of the carrier's SIP servers, for either transport.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, Mutex},
};

use tandem_phone::sip::{Framer, Message};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpSocket, TcpStream, UdpSocket},
    sync::mpsc::{UnboundedSender, unbounded_channel},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Transport {
    Udp,
    Tcp,
}

impl Transport {
    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Udp => "udp",
            Self::Tcp => "tcp",
        }
    }

    /// What a Contact says after its address.
    pub(super) fn parameter(self) -> &'static str {
        match self {
            Self::Udp => "",
            Self::Tcp => ";transport=tcp",
        }
    }
}

type Inbox = UnboundedSender<(SocketAddr, Message)>;

#[derive(Clone)]
pub(super) struct Server {
    pub(super) at: SocketAddr,
    udp: Option<Arc<UdpSocket>>,
    connections: Arc<Mutex<BTreeMap<SocketAddr, UnboundedSender<String>>>>,
    inbox: Inbox,
}

impl Server {
    /// Listens by this transport only.
    pub(super) async fn start(transport: Transport, at: SocketAddr, inbox: Inbox) -> Self {
        let mut server = Self { at, udp: None, connections: Arc::default(), inbox };
        match transport {
            Transport::Udp => {
                let socket = Arc::new(UdpSocket::bind(at).await.unwrap());
                server.udp = Some(Arc::clone(&socket));
                tokio::spawn(server.clone().receive(socket));
            }
            Transport::Tcp => {
                tokio::spawn(server.clone().accept(TcpListener::bind(at).await.unwrap()));
            }
        }
        server
    }

    pub(super) async fn send(&self, to: SocketAddr, text: String) {
        if let Some(socket) = &self.udp {
            socket.send_to(text.as_bytes(), to).await.unwrap();
            return;
        }
        if !self.connections.lock().unwrap().contains_key(&to) {
            let socket = TcpSocket::new_v4().unwrap();
            socket.bind((self.at.ip(), 0).into()).unwrap();
            self.keep(socket.connect(to).await.unwrap(), to);
        }
        self.connections.lock().unwrap()[&to].send(text).unwrap();
    }

    pub(super) fn close_connections(&self) {
        self.connections.lock().unwrap().clear();
    }

    async fn receive(self, socket: Arc<UdpSocket>) {
        let mut buffer = [0; 4_096];
        while let Ok((len, from)) = socket.recv_from(&mut buffer).await {
            self.inbox.send((from, Message::parse(&buffer[..len]).unwrap())).unwrap();
        }
    }

    async fn accept(self, listener: TcpListener) {
        while let Ok((stream, from)) = listener.accept().await {
            self.keep(stream, from);
        }
    }

    fn keep(&self, mut stream: TcpStream, peer: SocketAddr) {
        let (outbox, mut waiting) = unbounded_channel::<String>();
        self.connections.lock().unwrap().insert(peer, outbox);
        let inbox = self.inbox.clone();
        tokio::spawn(async move {
            let (mut framer, mut buffer) = (Framer::default(), [0; 4_096]);
            loop {
                tokio::select! {
                    text = waiting.recv() => match text {
                        Some(text) => stream.write_all(text.as_bytes()).await.unwrap(),
                        None => return,
                    },
                    read = stream.read(&mut buffer) => match read {
                        Ok(len @ 1..) => framer.feed(&buffer[..len]),
                        _ => return,
                    },
                }
                while let Some(message) = framer.next_message().unwrap() {
                    inbox.send((peer, message)).unwrap();
                }
            }
        });
    }
}
