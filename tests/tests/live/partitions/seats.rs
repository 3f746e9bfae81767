//! A center on three hosts in which each agent has a queue of their own, so that a test chooses who talks with whom.

use tandem_chaos::center::{self, AgentSetup, QueueSetup};
use tandem_phone::{AnswerPolicy, Call, CallPlan, Phone};

use crate::support::{Center, Lab, PATIENCE_MS};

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

/// A center on hosts of its own, without queues and agents. The first site leads.
pub(super) async fn open() -> Center {
    let lab = Lab::prepare_on_hosts(|plan| plan).found().await;
    lab.lead_at(0).await;
    Center::open(lab).await
}

/// Configures an agent and their queue at each of these sites.
pub(super) async fn hire(center: &Center, sites: &[usize]) -> Vec<AgentSetup> {
    let (mut queues, mut agents) = (Vec::new(), Vec::new());
    for (index, &site) in sites.iter().enumerate() {
        let queue = format!("queue{index}");
        queues.push(QueueSetup::new(&queue, &number(index), ""));
        let name = format!("agent{index:02}");
        agents.push(AgentSetup { name, site, skills: Vec::new(), queues: vec![queue] });
    }
    center::configure(&center.lab.cluster, &queues, &agents).await.unwrap();
    agents
}

fn number(agent: usize) -> String {
    format!("8{agent:03}")
}

impl Seat {
    /// An agent at each of these sites, with a phone there.
    pub(super) async fn at_sites(center: &Center, sites: &[usize]) -> Vec<Self> {
        let (agents, policy) = (hire(center, sites).await, AnswerPolicy::answer_after(50));
        let phones = center::phones(&center.lab.cluster, &center.world, &agents, &policy).await;
        Self::at_phones(center, &agents, phones.unwrap()).await
    }

    /// Logs the agents in, who have these phones.
    pub(super) async fn at_phones(
        center: &Center,
        agents: &[AgentSetup],
        phones: Vec<Phone>,
    ) -> Vec<Self> {
        center::log_in(&center.lab.cluster, agents).await.unwrap();
        let seat = |(index, (agent, phone)): (usize, (&AgentSetup, Phone))| Self {
            name: agent.name.clone(),
            number: number(index),
            phone,
        };
        agents.iter().zip(phones).enumerate().map(seat).collect()
    }

    /// Somebody calls this agent's queue by the carrier of a site.
    pub(super) async fn is_called(&self, center: &Center, site: usize) -> Call {
        let plan = CallPlan::to(&self.number).from(&format!("+44163296{}", self.number));
        center.trunks[site].call(plan).await.unwrap()
    }

    /// The same, and both hear each other.
    pub(super) async fn talks(&self, center: &Center, site: usize) -> Talk {
        self.answers(self.is_called(center, site).await, PATIENCE_MS).await
    }

    /// Waits for the agent's next call, in which they and this caller hear each other.
    pub(super) async fn answers(&self, caller: Call, wait_ms_max: u64) -> Talk {
        let talk = Talk { caller, agent: self.phone.wait_call(wait_ms_max).await.unwrap() };
        talk.goes_on().await;
        talk
    }
}

/// Whether one end hears more of the other.
pub(super) async fn hears(one: &Call, other: &Call) -> bool {
    one.wait_hears_more(other.sender_tag(), 5, PATIENCE_MS).await.is_ok()
}

impl Talk {
    /// Whether the caller hears more of the agent, and the agent more of the caller.
    pub(super) async fn heard(&self) -> [bool; 2] {
        let Self { caller, agent } = self;
        tokio::join!(hears(caller, agent), hears(agent, caller)).into()
    }

    pub(super) async fn goes_on(&self) {
        assert_eq!(self.heard().await, [true; 2], "{}", self.agent.label());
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

    /// How many packets of the other end never came.
    pub(super) async fn packets_lost(&self) -> u64 {
        let (caller, agent) = tokio::try_join!(self.caller.report(), self.agent.report()).unwrap();
        [caller, agent].iter().flat_map(|end| &end.media.senders).map(|sender| sender.lost).sum()
    }

    /// The longest pause that either end has heard.
    pub(super) async fn gap_ms_max(&self) -> u64 {
        let (caller, agent) = tokio::try_join!(self.caller.report(), self.agent.report()).unwrap();
        caller.media.gap_ms_max().max(agent.media.gap_ms_max())
    }
}
