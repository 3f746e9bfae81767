//! A small contact center in the world: one queue, a number, agents with phones, callers.

use std::collections::BTreeMap;

use tandem_callcontrol::io::Source;
use tandem_cluster::{
    calls::{
        binding::PhoneTarget,
        leg::{Endpoint, Leg, LegRole, Owner},
    },
    command::Command,
    ids::{AgentId, NodeId},
};
use tandem_routing::{
    command::{AgentSpec, Command as QueueCommand, NumberSpec, QueueSpec, Readiness},
    entity::{ContactState, QueueInterval, SiteState},
    time::Millis,
};

use super::{
    World,
    log::{CLUSTER_EPOCH_MS, TENANT, binding, name},
    net::Net,
    relays::Session,
};

/// What callers dial.
pub const NUMBER: &str = "100";

impl World {
    /// Three nodes, one queue, no agents.
    pub fn center(seed: u64, net: Net) -> Self {
        Self::new(seed, net).with_queue()
    }

    /// The same world with a queue and its number.
    #[must_use]
    pub fn with_queue(self) -> Self {
        let mut world = self;
        world.put_queue(QueueSpec { wrap_up: Millis(0), ..QueueSpec::named(name("sales")) });
        let number = NumberSpec {
            number: name(NUMBER),
            queue: name("sales"),
            requirement: "anybody".parse().expect("a literal requirement"),
            priority: 0,
        };
        world
            .queue(QueueCommand::PutNumber { tenant: TENANT, number })
            .expect("the machine takes it");
        world
    }

    /// Gives all nodes a session timer, by starting them anew.
    pub fn with_session_timers(&mut self, interval_s: u32) {
        for node in self.nodes.keys().copied().collect::<Vec<_>>() {
            self.crash_node(node, true);
            self.node_mut(node).with_session_timer(interval_s);
            self.run(100);
            self.start_node(node);
            self.run(500);
        }
    }

    /// Creates or changes a queue.
    pub fn put_queue(&mut self, queue: QueueSpec) {
        self.queue(QueueCommand::PutQueue { tenant: TENANT, queue }).expect("the machine takes it");
    }

    /// Opens, drains or closes a site.
    pub fn set_site(&mut self, site: &str, state: SiteState) {
        self.queue(QueueCommand::SetSiteState { site: name(site), state })
            .expect("the machine takes it");
    }

    /// An agent at the site of a node, logged in and ready, whose phone has registered there.
    pub fn add_agent(&mut self, agent: &str, node: u64) {
        let site = self.nodes[&node].settings.site.clone();
        let spec = AgentSpec {
            name: name(agent),
            site,
            skills: BTreeMap::new(),
            queues: [name("sales")].into(),
        };
        self.queue(QueueCommand::PutAgent { tenant: TENANT, agent: spec })
            .expect("the machine takes it");
        let number = self.uas.len() + 1;
        let addr = format!("192.0.2.{number}:5060");
        self.add_ua(agent, &addr, node);
        self.bind_phone(agent, node);
        let as_state = Readiness::Ready;
        self.queue(QueueCommand::LogIn { tenant: TENANT, agent: name(agent), as_state })
            .expect("the machine takes it");
    }

    /// One more phone of an agent, with a name of its own in this world, which registers at a node.
    pub fn add_phone(&mut self, agent: &str, phone: &str, node: u64) {
        let number = self.uas.len() + 1;
        self.add_ua(phone, &format!("192.0.2.{number}:5060"), node);
        self.bind(agent, phone, node);
    }

    /// The phone of an agent is bound at a node, as if it had registered there.
    pub fn bind_phone(&mut self, agent: &str, node: u64) {
        self.bind(agent, agent, node);
    }

    fn bind(&mut self, agent: &str, phone: &str, node: u64) {
        let name = phone;
        let phone = self.see(phone);
        let (contact_uri, source) = (phone.contact(), phone.addr.to_string());
        let row = self.log.machine.nodes().get(&NodeId(node)).expect("an admitted node");
        let edge = Owner { node: row.id, epoch: row.epoch };
        let transport = phone.transport();
        let target = PhoneTarget { contact_uri, transport, source, edge };
        let put = binding(self.agent_id(agent), target);
        let envelope = self.log.envelope(node, edge.epoch, put);
        self.apply(envelope).expect("the machine takes it");
        self.ua(name).proxy = self.nodes[&node].udp;
    }

    /// Takes all bindings of an agent's phone back.
    pub fn unbind_phone(&mut self, agent: &str) {
        let (phone, contact_uri) = (self.agent_id(agent).into(), String::new());
        self.command(Command::RemoveBinding { tenant: TENANT, phone, contact_uri })
            .expect("the machine takes it");
    }

    /// A node can call out by this user agent, which stands for a carrier and all whom it reaches.
    pub fn give_outbound_trunk(&mut self, node: u64, carrier: &str) {
        let carrier = self.see(carrier);
        let at = carrier.proxied.unwrap_or(carrier.addr);
        let trunk = Some(Endpoint { address: at.ip().to_string(), port: at.port() });
        let row = self.log.machine.nodes().get(&NodeId(node)).expect("an admitted node");
        let epoch = row.epoch;
        let envelope = self.log.envelope(node, epoch, Command::SetOutboundTrunk { trunk });
        self.apply(envelope).expect("the machine takes it");
    }

    /// A caller on the trunk of a node.
    pub fn add_caller(&mut self, caller: &str, node: u64) {
        let number = self.uas.len() + 1;
        let addr = format!("198.51.100.{number}:5060");
        self.add_ua(caller, &addr, node);
    }

    /// The id of an agent that was added.
    pub fn agent_id(&self, agent: &str) -> AgentId {
        self.log
            .machine
            .queue()
            .agent_named(TENANT, &name(agent))
            .expect("an agent that was put")
            .id
    }

    // --- what the log says --------------------------------------------------------------------------

    /// The caller's leg of the call that this user agent has.
    pub fn caller_leg(&self, caller: &str) -> Option<&Leg> {
        let call = self.see(caller).calls.last()?;
        self.sides().flat_map(|side| side.legs().iter()).find(|leg| {
            leg.dialog().is_some_and(|dialog| dialog.call_id == call.call_id)
                && leg.role == LegRole::Caller
        })
    }

    /// The address from any port of which a caller's relay takes audio.
    pub fn learns_from(&self, caller: &str) -> Option<String> {
        let leg = self.caller_leg(caller)?.id;
        let session = self.relays.iter().find_map(|relay| relay.sessions.get(&leg))?;
        session.spec.learn_from.clone()
    }

    /// The relay's session for the call with this Call-ID.
    pub fn session_of(&self, call_id: &str) -> Option<&Session> {
        let mut legs = self.log.machine.legs().iter();
        let leg = legs.find(|leg| leg.dialog().is_some_and(|dialog| dialog.call_id == call_id))?;
        self.relays.iter().find_map(|relay| relay.sessions.get(&leg.id))
    }

    /// Whether a caller hears the queue's music.
    pub fn hears_music(&self, caller: &str) -> bool {
        let leg = self.caller_leg(caller).map(|leg| leg.id);
        let sessions = self.relays.iter().filter_map(|relay| relay.sessions.get(&leg?));
        // A relay that is cut off still has the session of the owner before.
        let session = sessions.max_by_key(|session| session.spec.epoch);
        session.is_some_and(|session| session.spec.source == Source::Music)
    }

    /// Conversations in the log.
    pub fn connected(&self) -> usize {
        let contacts = self.log.machine.queue().contacts().iter();
        contacts.filter(|row| matches!(row.state, ContactState::Connected { .. })).count()
    }

    /// What was counted of all queues.
    pub fn counted(&self) -> QueueInterval {
        let mut sums = QueueInterval::default();
        for row in self.log.machine.queue().queue_intervals().iter() {
            sums.add(row);
        }
        sums
    }

    /// Legs in the log.
    pub fn legs(&self) -> usize {
        self.log.machine.legs().len()
    }

    /// Notes of a node that fit.
    pub fn noted(&self, node: u64, fits: impl Fn(&tandem_callcontrol::io::Note) -> bool) -> usize {
        self.nodes[&node].notes.iter().filter(|(_, note)| fits(note)).count()
    }

    /// All that there is to see, for a failing test.
    pub fn describe(&self) -> String {
        let mut text = String::new();
        for leg in self.log.machine.legs().iter() {
            let (id, owner, epoch) = (leg.id, leg.owner, leg.epoch);
            let (control, phase, role) = (leg.control, &leg.phase, leg.role);
            text.push_str(&format!(
                "log: {id} {role:?} {owner:?} {epoch:?} {control:?} {phase:?}\n"
            ));
        }
        for contact in self.log.machine.queue().contacts().iter() {
            text.push_str(&format!("log: {} {:?}\n", contact.id, contact.state));
        }
        for row in self.log.machine.attempts().iter() {
            text.push_str(&format!("log: {row:?}\n"));
        }
        for visit in self.log.machine.visits().iter() {
            let (id, leg, state, until) = (visit.contact, visit.leg, &visit.state, visit.until);
            text.push_str(&format!("log: {id} {leg} {state:?} until {until:?} {:?}\n", visit.walk));
            for (after, mark) in &visit.trail {
                let at = (visit.began + *after).0.saturating_sub(CLUSTER_EPOCH_MS);
                text.push_str(&format!("  {at} {mark}\n"));
            }
        }
        text.push_str(&format!("leader {:?}, entry {}\n", self.leader(), self.log.index));
        for row in self.log.machine.nodes().iter() {
            let (id, state, epoch, boot) = (row.id, row.state, row.epoch, row.boot);
            text.push_str(&format!("log: {id} {state:?} {epoch} {boot:?}\n"));
        }
        for (id, node) in &self.nodes {
            let process = node.process.as_ref();
            let at = process.map(|p| (p.number, p.epoch, p.replica.applied, p.frozen));
            text.push_str(&format!("node {id}: {at:?}, its clock {} ms\n", self.local(*id)));
            let load = node.process.as_ref().map(|process| process.control.load());
            text.push_str(&format!("node {id}: {load:?}\n"));
            let from = node.notes.len().saturating_sub(12);
            for (at, note) in &node.notes[from..] {
                text.push_str(&format!("  {at} {note:?}\n"));
            }
        }
        for relay in &self.relays {
            let sessions: Vec<String> = relay.sessions.keys().map(ToString::to_string).collect();
            text.push_str(&format!("{}: up {} {sessions:?}\n", relay.record.id, relay.up));
        }
        for ua in &self.uas {
            text.push_str(&format!("{} alive {}:\n", ua.name, ua.alive));
            for call in &ua.calls {
                let (state, status, ended) = (call.state, call.status, call.ended);
                text.push_str(&format!("  {} {state:?} {status:?} {ended:?}\n", call.call_id));
            }
            let from = ua.heard.len().saturating_sub(10);
            for (at, line) in &ua.heard[from..] {
                text.push_str(&format!("    {at} {line}\n"));
            }
        }
        text
    }
}
