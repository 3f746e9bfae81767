//! The network between user agents and nodes, as it happens to the world: datagrams and streams.

use std::net::SocketAddr;

use tandem_callcontrol::io::Input;
use tandem_sip::transaction::{ConnectionId, Flow, Reuse, TransactionId, Transmit, Transport};

use super::{Conn, Ev, NodeInput, World, carrier, checks, net::Net, node, ua::Ua};

impl World {
    /// Sends what user agents want sent.
    pub(super) fn flush_uas(&mut self) {
        for index in 0..self.uas.len() {
            let now = self.now;
            let ua = &mut self.uas[index];
            ua.now = now;
            let out = std::mem::take(&mut ua.out);
            let (alive, from, conn) = (ua.alive, ua.addr, ua.conn);
            self.checks.violations.append(&mut ua.violations);
            if alive {
                for (to, bytes) in out {
                    match conn {
                        Some(conn) if self.conns[&conn].open => {
                            self.at(3, Ev::Stream { conn, to_node: true, bytes });
                        }
                        Some(_) => {}
                        None => self.send_datagram(from, to, bytes),
                    }
                }
            }
            if let Some(at) = self.uas[index].next_timer()
                && self.ua_wakes.get(&index).is_none_or(|known| *known > at)
            {
                self.ua_wakes.insert(index, at);
                let after = at.saturating_sub(self.now);
                self.at(after, Ev::UaWake { ua: index });
            }
        }
    }

    fn speaks_tls(&self, at: SocketAddr) -> bool {
        self.uas.iter().any(|ua| ua.addr == at && ua.tls.is_some())
    }

    /// Puts a datagram on its way, to fare as the network has it.
    pub fn send_datagram(&mut self, from: SocketAddr, to: SocketAddr, bytes: Vec<u8>) {
        let net =
            if self.speaks_tls(from) || self.speaks_tls(to) { Net::clean() } else { self.net };
        if self.chance.per_mille(net.loss) {
            return;
        }
        let copies = if self.chance.per_mille(net.doubled) { 2 } else { 1 };
        for _ in 0..copies {
            let delay = net.delay + self.chance.below(net.jitter + 1);
            self.at(delay, Ev::Datagram { from, to, bytes: bytes.clone() });
        }
    }

    pub(super) fn datagram(&mut self, from: SocketAddr, to: SocketAddr, bytes: Vec<u8>) {
        if self.carrier.is_some() && carrier::ADDRESSES.contains(&to.to_string().as_str()) {
            return self.reach_carrier(from, to, &bytes);
        }
        let passed_on = bytes.starts_with(b"INVITE ");
        let hears = |ua: &Ua| ua.addr == to && !ua.tcp || ua.proxied == Some(to) && passed_on;
        if let Some(ua) = self.uas.iter_mut().find(|ua| hears(ua)) {
            if ua.alive && ua.behind.is_none_or(|node| node == from) {
                ua.now = self.now;
                ua.receive(from, &bytes);
            }
            return;
        }
        let Some(node) = self.nodes.values().find(|node| node.udp == to) else {
            if let Some(kept) = &mut self.by_hand {
                kept.push((to, bytes));
            }
            return;
        };
        let (id, local) = (node.id, node.udp);
        let Some(process) = node.process.as_ref().map(|process| process.number) else { return };
        let transport = if self.speaks_tls(from) { Transport::Tls } else { Transport::Udp };
        let source = Flow { transport, ..Flow::udp(local, from) };
        self.checks.campaigns.arrived(&bytes);
        self.input(id, process, NodeInput::Plain(node::received(source, &bytes)));
    }

    /// Opens a stream from a user agent to a node.
    pub fn connect(&mut self, ua: usize, node: u64) -> u64 {
        self.open(Conn { node, ua, open: true, is_nodes: false })
    }

    fn open(&mut self, opened: Conn) -> u64 {
        let (conn, ua) = (self.next_conn, opened.ua);
        self.next_conn += 1;
        self.conns.insert(conn, opened);
        self.uas[ua].conn = Some(conn);
        self.uas[ua].tcp = true;
        conn
    }

    /// Closes a stream.
    pub fn disconnect(&mut self, conn: u64) {
        if let Some(known) = self.conns.get_mut(&conn).filter(|known| known.open) {
            known.open = false;
            self.at(3, Ev::StreamClosed { conn, to_node: true });
            self.at(3, Ev::StreamClosed { conn, to_node: false });
        }
    }

    pub(super) fn stream(&mut self, conn: u64, to_node: bool, bytes: Vec<u8>) {
        let Some(known) = self.conns.get(&conn).copied().filter(|known| known.open) else { return };
        let remote = self.uas[known.ua].addr;
        let local = self.nodes[&known.node].udp;
        if !to_node {
            let ua = &mut self.uas[known.ua];
            if ua.alive {
                ua.now = self.now;
                ua.receive(local, &bytes);
            }
            return;
        }
        let process = self.nodes[&known.node].process.as_ref().map(|process| process.number);
        if let Some(process) = process {
            let connection = Some(ConnectionId(conn));
            let source = Flow { transport: Transport::Tcp, local, remote, connection };
            self.checks.campaigns.arrived(&bytes);
            let input = NodeInput::Plain(node::received(source, &bytes));
            self.input(known.node, process, input);
        }
    }

    pub(super) fn stream_closed(&mut self, conn: u64, to_node: bool) {
        let known = self.conns[&conn];
        if !to_node {
            if self.uas[known.ua].conn == Some(conn) {
                self.uas[known.ua].conn = None;
            }
            return;
        }
        let process = self.nodes[&known.node].process.as_ref().map(|process| process.number);
        if let Some(process) = process {
            let input = NodeInput::Plain(Input::ConnectionClosed(ConnectionId(conn)));
            self.input(known.node, process, input);
        }
    }

    pub(super) fn transmit(&mut self, node: u64, transmit: Transmit) -> Option<Input> {
        checks::sent(self, node, &transmit);
        let flow = transmit.flow;
        let has = |text: &[u8]| transmit.bytes.windows(text.len()).any(|part| part == text);
        // A phone that demands keys without TLS gets them for the rescuers' sake.
        let has_key =
            has(b"a=crypto:") && !(has(b"RTP/SAVP") && is_of_emergency_leg(&transmit.bytes));
        if flow.transport != Transport::Tls && (has_key || self.speaks_tls(flow.remote)) {
            self.wrong(format!("E1: node {node} sends to {} in clear", flow.remote));
        }
        if flow.transport != Transport::Tcp {
            self.send_datagram(flow.local, flow.remote, transmit.bytes.to_vec());
            return None;
        }
        let wanted = flow.connection.map(|ConnectionId(id)| id);
        let by_id = wanted.filter(|id| self.conns.get(id).is_some_and(|conn| conn.open));
        let at = |to: SocketAddr| {
            let fits = |conn: &Conn| {
                let may_reuse = transmit.reuse == Reuse::Any || conn.is_nodes;
                conn.open && conn.node == node && self.uas[conn.ua].addr == to && may_reuse
            };
            self.conns.iter().find(|(_, conn)| fits(conn)).map(|(id, _)| *id)
        };
        let by_remote = at(flow.remote).or_else(|| at(transmit.reconnect?));
        let listens =
            |ua: &super::ua::Ua| ua.alive && ua.listens && Some(ua.addr) == transmit.reconnect;
        let listener = self.uas.iter().position(listens);
        let new = listener.map(|ua| Conn { node, ua, open: true, is_nodes: true });
        match by_id.or(by_remote).or_else(|| Some(self.open(new?))) {
            Some(conn) => {
                let bytes = transmit.bytes.to_vec();
                self.at(3, Ev::Stream { conn, to_node: false, bytes });
                None
            }
            None => transmit.transaction.map(fail),
        }
    }
}

fn fail(transaction: TransactionId) -> Input {
    Input::TransmitFailed(transaction)
}

/// True for a message whose Contact names a leg that the log has not made.
fn is_of_emergency_leg(message: &[u8]) -> bool {
    let text = String::from_utf8_lossy(message);
    let ordinal = text
        .split_once("Contact: <sip:leg-0-")
        .and_then(|(_, rest)| rest.split('@').next()?.parse().ok());
    ordinal.is_some_and(|ordinal: u64| ordinal >= tandem_rtp::ids::LegId::FIRST_EMERGENCY_ORDINAL)
}
