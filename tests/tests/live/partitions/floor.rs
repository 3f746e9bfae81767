//! A center on three hosts in which each agent has a queue of their own, so that a test chooses who talks with whom.

use std::{
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
};

use tandem_chaos::{
    center::{self, AgentSetup, QueueSetup},
    cluster::{CITIES, Plan, Timing},
};
use tandem_lab::{
    host::HostSpec,
    wan::{LinkSettings, Party},
};
use tandem_phone::{AnswerPolicy, Call, CallPlan, Caller, Phone, World, WorldOptions};

use crate::{
    configuration::json,
    hosts::Hosts,
    support::{Block, Lab, PATIENCE_MS, programs},
};

/// The host on which the phones of home agents live.
pub(super) const HOMES: &str = "homes";

/// What uses something stands before it, and is dropped first.
pub(super) struct Floor {
    pub(super) lab: Lab,
    pub(super) world: World,
    pub(super) trunks: Vec<Caller>,
    pub(super) hosts: Arc<Hosts>,
    /// The address of the home agents' router, and that of their phones behind it.
    pub(super) homes: [IpAddr; 2],
    agents: Vec<AgentSetup>,
}

/// An agent who is logged in.
pub(super) struct Seat {
    pub(super) name: String,
    /// The number that leads to this agent alone.
    number: String,
    pub(super) phone: Phone,
}

/// The two ends of a conversation.
pub(super) struct Talk {
    pub(super) caller: Call,
    pub(super) agent: Call,
}

impl Floor {
    /// A center with an agent at each of these sites. The first site leads.
    pub(super) async fn start(sites: &[usize]) -> Self {
        let block = Block::take();
        let homes = [1, 2].map(|last| IpAddr::V4(Ipv4Addr::new(10, block.number, 200, last)));
        let host = HostSpec::new(HOMES, homes[0]).endpoint("behind-nat", HOMES, homes[1].into());
        let hosts = Arc::new(Hosts::new(&block, Some(host)));
        let mut lab = Lab::prepare_at(block, |dir, block| {
            let ground = Arc::clone(&hosts) as _;
            let plan = Plan::sites(dir, &programs(), [10, block], &CITIES[..3], ground);
            Plan { timing: Timing::BETWEEN_CITIES, ..plan }
        });
        lab.cluster.found().await.unwrap();
        lab.lead_at(0).await;
        let (mut queues, mut agents) = (Vec::new(), Vec::new());
        for (index, &site) in sites.iter().enumerate() {
            let queue = format!("queue{index}");
            queues.push(QueueSetup::new(&queue, &number(index), ""));
            let name = format!("agent{index:02}");
            agents.push(AgentSetup { name, site, skills: Vec::new(), queues: vec![queue] });
        }
        center::configure(&lab.cluster, &queues, &agents).await.unwrap();
        let world = World::start(WorldOptions::default()).await.unwrap();
        let mut trunks = Vec::new();
        for site in 0..3 {
            trunks.push(center::trunk(&lab.cluster, &world, site).await.unwrap());
        }
        Self { lab, world, trunks, hosts, homes, agents }
    }

    /// Gives each agent a phone at their site, and logs them in.
    pub(super) async fn seats(&self) -> Vec<Seat> {
        let policy = AnswerPolicy::answer_after(50);
        let phones = center::phones(&self.lab.cluster, &self.world, &self.agents, &policy);
        self.seats_with(phones.await.unwrap()).await
    }

    /// Logs the agents in, who have these phones.
    pub(super) async fn seats_with(&self, phones: Vec<Phone>) -> Vec<Seat> {
        center::log_in(&self.lab.cluster, &self.agents).await.unwrap();
        let seat = |(index, (agent, phone)): (usize, (&AgentSetup, Phone))| Seat {
            name: agent.name.clone(),
            number: number(index),
            phone,
        };
        self.agents.iter().zip(phones).enumerate().map(seat).collect()
    }

    /// Somebody calls this agent's queue by the carrier of a site.
    pub(super) async fn call(&self, site: usize, seat: &Seat) -> Call {
        let plan = CallPlan::to(&seat.number).from(&format!("+44163296{}", seat.number));
        self.trunks[site].call(plan).await.unwrap()
    }

    /// The same, and both hear each other.
    pub(super) async fn talk(&self, site: usize, seat: &Seat) -> Talk {
        seat.answers(self.call(site, seat).await, PATIENCE_MS).await
    }

    /// Sets the way from one party to another.
    pub(super) fn way(&self, from: &str, to: &str, settings: &LinkSettings) {
        let [from, to] = [from, to].map(|name| Party::Endpoint(name.to_owned()));
        self.hosts.0.router().set(&from, &to, settings).unwrap();
    }

    /// Runs the command line, which must succeed.
    pub(super) fn tandem(&self, words: &str) {
        json(&self.lab, &[0, 1, 2], &words.split(' ').collect::<Vec<_>>());
    }

    pub(super) async fn end(self) {
        self.world.stop(5_000).await.unwrap();
        self.lab.end();
    }
}

fn number(agent: usize) -> String {
    format!("8{agent:03}")
}

impl Seat {
    /// Waits for the agent's next call, in which they and this caller hear each other.
    pub(super) async fn answers(&self, caller: Call, wait_ms_max: u64) -> Talk {
        let talk = Talk { caller, agent: self.phone.wait_call(wait_ms_max).await.unwrap() };
        talk.goes_on().await;
        talk
    }
}

impl Talk {
    /// Whether the caller hears more of the agent within this time, and the agent more of the caller.
    pub(super) async fn heard(&self, wait_ms_max: u64) -> [bool; 2] {
        let hears = async |one: &Call, other: &Call| {
            let tag = other.report().await.unwrap().sender_tag;
            one.wait_hears_more(tag, 5, wait_ms_max).await.is_ok()
        };
        tokio::join!(hears(&self.caller, &self.agent), hears(&self.agent, &self.caller)).into()
    }

    pub(super) async fn goes_on(&self) {
        assert_eq!(self.heard(PATIENCE_MS).await, [true; 2], "{}", self.agent.label());
    }

    /// The agent puts the caller on hold, and takes them back.
    pub(super) async fn is_held(&self) {
        self.agent.hold().await.unwrap();
        self.agent.resume().await.unwrap();
        self.goes_on().await;
    }

    /// One end hangs up, and the other is told.
    pub(super) async fn is_ended_by(&self, end: &Call) {
        end.hang_up().await.unwrap();
        for call in [&self.caller, &self.agent] {
            call.wait_ended(PATIENCE_MS).await.unwrap();
        }
    }

    /// The longest pause that either end has heard.
    pub(super) async fn gap_ms_max(&self) -> u64 {
        let (caller, agent) = tokio::try_join!(self.caller.report(), self.agent.report()).unwrap();
        caller.media.gap_ms_max().max(agent.media.gap_ms_max())
    }
}
