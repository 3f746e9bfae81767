//! Requests to relays, their deaths, and what they tell nodes.

use std::net::SocketAddr;

use tandem_callcontrol::io::{Input, MediaEvent, MediaOperation, MediaReply, MediaRequest, Source};
use tandem_cluster::ids::{LegId, NodeId};

use super::{Ev, NodeInput, World, lines, node::Node, playing::Began, relay_of, visits};

/// How long nodes try to reach a relay before they have its sessions made again, in ms.
const RELAY_AWAY: u64 = 3_000;

impl World {
    pub(super) fn reach_relay(
        &mut self,
        node: u64,
        process: u64,
        knows: Option<u64>,
        request: MediaRequest,
    ) {
        let index = self.relays.iter().position(|relay| relay.record.id == request.relay.id);
        let index = index.expect("a known relay");
        if let MediaOperation::Put(spec) = &request.what {
            lines::described(self, spec);
        }
        let (now, ticket) = (self.now, request.ticket);
        let isolated = self.isolated.contains(&node) && index != relay_of(node);
        let relay = &mut self.relays[index];
        let (slow, cut) = (relay.slow, isolated || relay.cut_from.contains(&node));
        if !relay.up || cut {
            let after = if cut { 500 } else { 20 };
            let input = Input::Media { ticket, reply: MediaReply::Unreachable };
            return self.at(after, Ev::Node { node, process, input: NodeInput::Plain(input) });
        }
        if let MediaOperation::Remove { leg, epoch } = request.what
            && let Some(session) = relay.sessions.get_mut(&leg).filter(|it| it.spec.epoch <= epoch)
            && session.player.close(now)
        {
            self.report_kept(index, leg);
        }
        let relay = &mut self.relays[index];
        let (reply, stream) = relay.carry_out(now, (node, process), &request.what);
        let (name, incarnation) = (relay.record.id.to_string(), relay.incarnation);
        let (leaving, mut drawn) = (relay.leaving, None);
        if let MediaOperation::Put(spec) = &request.what
            && matches!(reply, MediaReply::Ready(_) | MediaReply::Encrypted(..))
        {
            let session = relay.sessions.get_mut(&spec.leg);
            self.checks.violations.extend(self.checks.srtp.described(
                spec,
                session.as_deref(),
                &name,
                incarnation,
            ));
            if let Some(own) = session.and_then(|it| it.encrypted.as_mut())
                && std::mem::take(&mut own.is_news)
            {
                let event = MediaEvent::Restarted {
                    ssrc: own.stream.0,
                    first_sequence: 0,
                    first_timestamp: 0,
                };
                let relay = request.relay.id.clone();
                drawn = Some(Input::MediaEvent { relay, leg: spec.leg, epoch: spec.epoch, event });
            }
        }
        if let (Some(used), MediaOperation::Put(spec)) = (stream, &request.what) {
            let judged = knows == Some(incarnation);
            let process = (name.as_str(), incarnation);
            self.checks.stream_used(used, process, (node, spec.epoch), judged);
        }
        let after = self.chance.between(1, 8) + slow;
        if leaving {
            // Who begins to listen hears it first.
            self.say_relay_leaves(index, node, after);
        }
        let input =
            NodeInput::Media { relay: name, incarnation, input: Input::Media { ticket, reply } };
        self.at(after, Ev::Node { node, process, input });
        if let Some(drawn) = drawn {
            let after = self.chance.between(1, 20) + slow;
            self.at(after, Ev::Node { node, process, input: NodeInput::Plain(drawn) });
        }
        if let MediaOperation::Put(spec) = &request.what {
            self.report_kept(index, spec.leg);
        }
    }

    /// A relay reports all that it keeps for a leg, so the owner gets most of it more than once.
    pub(super) fn report_kept(&mut self, index: usize, leg: LegId) {
        let (now, relay) = (self.now, &mut self.relays[index]);
        let Some(session) = relay.sessions.get_mut(&leg) else { return };
        session.player.run(now);
        let (epoch, (node, process)) = (session.spec.epoch, session.owner);
        let of = (index, session.made_at);
        let began = std::mem::take(&mut session.player.began).into_iter();
        let withdrawn = session.player.withdrawn;
        let began = began.map(|(at, play)| Began {
            at,
            has_come_back: withdrawn == Some(play.serial),
            play,
            session: of,
            epoch,
            node,
        });
        let hears_silence = relay.hears_silence;
        let events = if relay.cut_from.contains(&node) { vec![] } else { session.kept_events(now) };
        let before = std::mem::replace(&mut session.due_at, session.player.due_at());
        if let Some(due_at) = session.due_at.filter(|due_at| Some(*due_at) != before) {
            self.at(due_at - now, Ev::Playing { relay: index, leg });
        }
        for began in began {
            let wrong = visits::begins(self, leg, &began);
            self.checks.violations.extend(wrong);
            self.relays[index].began.entry(leg).or_default().push(began);
        }
        for mut event in events {
            if let (MediaEvent::Recorded { audio, .. }, true) = (&mut event, hears_silence) {
                audio.0.fill(0xff);
            }
            let relay = self.relays[index].record.id.clone();
            let input = NodeInput::Plain(Input::MediaEvent { relay, leg, epoch, event });
            self.at(10, Ev::Node { node, process, input });
        }
    }

    pub(super) fn play_on(&mut self, relay: usize, leg: LegId) {
        if self.relays[relay].sessions.get(&leg).is_some_and(|it| it.due_at == Some(self.now)) {
            self.report_kept(relay, leg);
        }
    }

    /// The playings that any relay began for a leg, the earliest first.
    pub fn playings_of(&self, leg: LegId) -> Vec<&Began> {
        let relays = self.relays.iter();
        let mut all: Vec<_> = relays.filter_map(|relay| relay.began.get(&leg)).flatten().collect();
        all.sort_by_key(|began| began.at);
        all
    }

    /// A relay dies and comes back as another process so many ms later.
    pub fn crash_relay(&mut self, node: u64, back_after: u64) {
        let relay = relay_of(node);
        self.relays[relay].crash();
        self.at(back_after, Ev::RelayUp { relay });
        self.at(RELAY_AWAY, Ev::RelayAway { relay });
    }

    /// A relay is stopped in order: it goes on until others have its sessions, and comes back as another process so many ms
    /// later.
    pub fn stop_relay(&mut self, node: u64, back_after: u64) {
        const LEAVE_MAX: u64 = 7_000;
        let relay = relay_of(node);
        self.relays[relay].leaving = true;
        let name = self.relays[relay].record.id.to_string();
        let listens = |node: &&Node| {
            let process = node.process.as_ref();
            process.is_some_and(|process| process.incarnations.contains_key(&name))
        };
        let nodes: Vec<u64> = self.nodes.values().filter(listens).map(|node| node.id).collect();
        for node in nodes {
            if !self.relays[relay].cut_from.contains(&node) {
                let after = self.chance.between(1, 8);
                self.say_relay_leaves(relay, node, after);
            }
        }
        self.relay_ends(relay, self.now + LEAVE_MAX, back_after);
    }

    fn say_relay_leaves(&mut self, relay: usize, node: u64, after: u64) {
        let relay = self.relays[relay].record.id.clone();
        let process = self.nodes.get(&node).and_then(|node| node.process.as_ref());
        let Some(process) = process else { return };
        let others = process.replica.machine.relays_beside(NodeId(node), &relay);
        let input = NodeInput::Plain(Input::RelayLeaves { relay, others });
        self.at(after, Ev::Node { node, process: process.number, input });
    }

    pub(super) fn relay_ends(&mut self, relay: usize, latest: u64, back_after: u64) {
        const LOOK_AGAIN: u64 = 20;
        if !self.relays[relay].leaving {
            // It has died in the meantime.
        } else if self.now < latest && !self.relays[relay].sessions.is_empty() {
            self.at(LOOK_AGAIN, Ev::RelayEnds { relay, latest, back_after });
        } else {
            self.relays[relay].crash();
            self.at(back_after, Ev::RelayUp { relay });
            self.at(RELAY_AWAY, Ev::RelayAway { relay });
        }
    }

    /// A relay that died for good, with its host.
    pub fn kill_relay(&mut self, node: u64) {
        self.relay(node).crash();
        self.at(RELAY_AWAY, Ev::RelayAway { relay: relay_of(node) });
    }

    /// Nodes that follow a relay's events and cannot reach it have its sessions made again, unless its own node is there to start
    /// it.
    pub(super) fn relay_away(&mut self, index: usize) {
        if self.relays[index].up {
            return;
        }
        self.at(RELAY_AWAY, Ev::RelayAway { relay: index });
        let name = self.relays[index].record.id.clone();
        if self.log.machine.node_of_relay(&name).is_some_and(|node| node.is_up()) {
            return;
        }
        let follows = |node: &&Node| {
            let process = node.process.as_ref();
            process.is_some_and(|process| process.incarnations.contains_key(name.as_str()))
        };
        let nodes: Vec<_> = self.nodes.values().filter(follows).map(|node| node.id).collect();
        for node in nodes {
            let process = self.nodes[&node].process.as_ref().map(|process| process.number);
            let Some(process) = process else { continue };
            let input = NodeInput::Plain(Input::RelayUnreachable { relay: name.clone() });
            self.at(1, Ev::Node { node, process, input });
        }
    }

    /// Nodes that could not reach a relay can again.
    pub fn uncut_relay(&mut self, node: u64) {
        let index = relay_of(node);
        self.relays[index].uncut(self.now);
        if self.relays[index].up {
            self.relay_up(index);
        }
        // Their event streams open anew.
        let sessions = self.relays[index].sessions.values();
        let playing = sessions.filter(|session| matches!(session.spec.source, Source::Play(_)));
        for leg in playing.map(|session| session.spec.leg).collect::<Vec<_>>() {
            self.report_kept(index, leg);
        }
    }

    /// Every node that listens to the relay hears which start of it this is.
    pub(super) fn relay_up(&mut self, index: usize) {
        self.relays[index].up = true;
        let relay = &self.relays[index];
        let (name, incarnation) = (relay.record.id.to_string(), relay.incarnation);
        for node in self.nodes.keys().copied().collect::<Vec<_>>() {
            let cut = self.relays[index].cut_from.contains(&node);
            let Some(process) = self.nodes[&node].process.as_ref() else { continue };
            if cut || !process.incarnations.contains_key(&name) {
                continue;
            }
            let (number, after) = (process.number, self.chance.between(20, 120));
            let relay = name.clone();
            let input = NodeInput::Media { relay, incarnation, input: Input::Timeout };
            self.at(after, Ev::Node { node, process: number, input });
        }
    }

    /// A caller presses a key, and the relay of their leg tells its owner.
    pub fn press(&mut self, caller: &str, key: char) {
        let leg = self.caller_leg(caller).expect("a caller with a leg");
        let relay = leg.media().expect("a leg with a session").relay;
        let (leg, epoch, node) = (leg.id, leg.epoch, leg.owner.node.0);
        let process = self.nodes.get(&node).and_then(|node| node.process.as_ref());
        let Some(process) = process.map(|process| process.number) else { return };
        self.checks.visits.signalled(leg, key);
        let event = MediaEvent::Dtmf { key, number: 0 };
        let input = NodeInput::Plain(Input::MediaEvent { relay, leg, epoch, event });
        self.at(1, Ev::Node { node, process, input });
    }

    /// The relay tells the owner of this user agent's last call what happened to its session.
    pub fn relay_tells(&mut self, ua: &str, event: MediaEvent) {
        self.relay_tells_of(&self.see(ua).call().call_id.clone(), event);
    }

    /// The same for the call with this Call-ID.
    pub fn relay_tells_of(&mut self, call_id: &str, event: MediaEvent) {
        let session = self.session_of(call_id).expect("a call with a session");
        let (leg, epoch, (node, process)) = (session.spec.leg, session.spec.epoch, session.owner);
        let relay = self.relays.iter().find(|relay| relay.sessions.contains_key(&leg));
        let relay = relay.expect("a relay has the session").record.id.clone();
        let input = NodeInput::Plain(Input::MediaEvent { relay, leg, epoch, event });
        self.at(1, Ev::Node { node, process, input });
    }

    pub(super) fn media_tick(&mut self) {
        self.at(500, Ev::Media);
        let now = self.now;
        let (mut events, spoken) = (Vec::new(), self.spoken_lines());
        let senders: Vec<(SocketAddr, Vec<SocketAddr>)> =
            self.uas.iter().map(|ua| (ua.rtp, ua.sends_to())).collect();
        let nodes = self.nodes.values().filter_map(|node| Some((node.id, node.process.as_ref()?)));
        let running: Vec<(u64, u64)> = nodes.map(|(id, process)| (id, process.number)).collect();
        for relay in self.relays.iter_mut().filter(|relay| relay.up) {
            let cut = relay.cut_from.clone();
            let flows =
                |remote, at| senders.iter().any(|(rtp, to)| *rtp == remote && to.contains(&at));
            let seen = relay.judge_flows(now, flows, &spoken, |owner| running.contains(&owner));
            let heard = seen.into_iter().filter(|(node, ..)| !cut.contains(node));
            events.extend(heard.map(|event| (relay.record.id.clone(), event)));
        }
        for (relay, (node, leg, epoch, event)) in events {
            let process = self.nodes.get(&node).and_then(|node| node.process.as_ref());
            let Some(process) = process.map(|process| process.number) else { continue };
            let input = NodeInput::Plain(Input::MediaEvent { relay, leg, epoch, event });
            let after = self.chance.between(1, 10);
            self.at(after, Ev::Node { node, process, input });
        }
    }
}
