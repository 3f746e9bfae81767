//! How a plan's world is built. Each seed switches some features off altogether (swarm testing, Groce
//! and others, ISSTA 2012): what is always on hides what only shows without it.

use serde::{Deserialize, Serialize};

use crate::world::{carrier::Manners, group::Adversary, net::Net};

/// What there is in a world, and what may go wrong in it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Features {
    /// How datagrams fare.
    pub network: Network,
    /// What may happen to proposals.
    pub adversary: Adversary,
    /// Calls have session timers of so many seconds.
    pub session_timer_s: Option<u32>,
    /// Wrap-up after a conversation, in ms.
    pub wrap_up_ms: u64,
    /// How long a phone rings, in ms.
    pub ring_ms: u64,
    /// Callers are let go after so long in the queue, in ms; 0: never.
    pub wait_ms_max: u64,
    /// Whether callers prefer the agents of the site at which they came in.
    pub nearest: bool,
    /// How many agents there are.
    pub agents: usize,
    pub callers: usize,
    /// The cluster was founded by the release before this one, and its machine version rises after so long, in ms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgraded_after: Option<u64>,

    /// Agents have numbers and passwords, and there is an outside party.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub conversations: bool,
    /// The number leads through a call flow, and the queue makes announcements.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub flows: bool,
    /// Agents' phones are behind a NAT, which admits only the node that they registered at.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub behind_nat: bool,
    /// A carrier talks only with the node to which it has sent a call.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub carriers_know_one_site: bool,
    /// Sites keep the conversations inside them for so long after a takeover, in ms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_conversations_ms: Option<u64>,
    /// Callers and phones speak TLS and SRTP.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub encrypted: bool,
    /// A configured trunk registers at a carrier with these manners, and takes calls in and out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub carrier: Option<Manners>,
    /// The queue records, and agents supervise each other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recording: Option<super::oversight::Rules>,
    /// Agents call out, within a bar and a limit.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub calling: bool,
    /// That bar is a register's.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub register: bool,
    /// Voicemail goes to the nodes' stores, and not through the log.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stores_voicemail: bool,
    /// Callers offer video beside their audio.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub video: bool,
    /// The nodes whose sites serve alone when they are cut off.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub serve_alone: Vec<u64>,
    /// There are teams, and an alert rule.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub teams: bool,
    /// Agents and visitors open browsers.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub browsers: bool,
    /// The queue briefs its agents.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub briefing: bool,
    /// Two campaigns call the outside party.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub campaigns: Option<super::campaigns::Campaigns>,
    /// The queue has a script and a survey.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub forms: bool,
    /// Nodes keep their histories, and callers are erased.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub erasure: bool,
}

impl Features {
    /// For the ranges whose feature was newer than the last release. Their seeds keep their plans.
    pub(super) const fn drop_upgrade(&mut self) {
        self.upgraded_after = None;
    }
}

/// How datagrams fare.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Network {
    /// All arrive in order.
    Clean,
    /// They overtake each other and come twice.
    Jittery,
    /// One in ten is lost besides.
    Lossy,
}

impl Network {
    pub(super) fn net(self) -> Net {
        match self {
            Self::Clean => Net::clean(),
            Self::Jittery => Net::jittery(),
            Self::Lossy => Net::lossy(),
        }
    }
}
