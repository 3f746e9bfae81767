//! Faults as records that checkers and reports read. Their moments are on the phones' clock, so that a fault and what
//! people heard stand on one time line.

use std::{fmt, net::SocketAddr};

use serde::{Deserialize, Serialize};
use tandem_phone::RunTime;

/// What is done to a site.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FaultKind {
    /// The node's process is killed (SIGKILL), or ends because its machine fails; its relay lives on.
    KillNode,
    /// The relay's process is killed (SIGKILL).
    KillRelay,
    /// Node and relay are killed at once: the host is lost.
    KillSite,
    /// The relay is stopped in order (SIGTERM); its node starts it again.
    StopRelay,
    /// The node is stopped in order, then its relay: the host is shut down.
    StopSite,
    /// The relay is stopped in order, and then both.
    StopSiteRelayFirst,
    /// The node's process is frozen (SIGSTOP).
    FreezeNode,
    /// A frozen node goes on (SIGCONT).
    ThawNode,
    /// The node's process is started again on its disk; it starts or finds its relay.
    StartNode,
    /// The node is stopped in order and removed from the cluster: one vote less.
    RemoveNode,
    /// The site gets a new node, with another number and an empty disk, which joins.
    AddNode,
    /// The site takes no new work.
    DrainSite,
    /// The site takes work again.
    OpenSite,
    /// The site is cut off with everybody at it.
    CutSite,
    /// The site's node and relay are cut off from the others'; people reach them.
    CutNode,
    /// Some links, or one direction of all, are cut: nobody is out of everybody's reach.
    CutLink,
    /// Cut links are joined again.
    Join,
    /// Something of the site is worse than usual, and its node and relay live: links, disk, clock,
    /// limits.
    Impair,
    /// It is well again.
    Restore,
}

impl FaultKind {
    /// True when the node stops acting: its legs must find another owner.
    #[must_use]
    pub const fn loses_node(self) -> bool {
        matches!(
            self,
            Self::KillNode
                | Self::KillSite
                | Self::StopSite
                | Self::StopSiteRelayFirst
                | Self::FreezeNode
                | Self::RemoveNode
                | Self::CutSite
                | Self::CutNode
        )
    }

    /// True when the relay's audio stops. One that is stopped in order gives it to others before.
    #[must_use]
    pub const fn loses_relay(self) -> bool {
        matches!(self, Self::KillRelay | Self::KillSite | Self::CutSite | Self::CutNode)
    }

    /// True when it ends a fault.
    #[must_use]
    pub const fn mends(self) -> bool {
        matches!(
            self,
            Self::ThawNode
                | Self::StartNode
                | Self::AddNode
                | Self::OpenSite
                | Self::Join
                | Self::Restore
        )
    }

    /// In a few words, before the name of the site.
    #[must_use]
    pub const fn words(self) -> &'static str {
        match self {
            Self::KillNode => "kill the node of",
            Self::KillRelay => "kill the relay of",
            Self::KillSite => "kill the whole site",
            Self::StopRelay => "stop the relay of",
            Self::StopSite => "shut down",
            Self::StopSiteRelayFirst => "shut down, its relay first,",
            Self::FreezeNode => "freeze the node of",
            Self::ThawNode => "thaw the node of",
            Self::StartNode => "restart",
            Self::RemoveNode => "remove the node of",
            Self::AddNode => "add a node to",
            Self::DrainSite => "drain",
            Self::OpenSite => "reopen",
            Self::CutSite => "cut off",
            Self::CutNode => "cut off the node of",
            Self::CutLink => "cut a link of",
            Self::Join => "join",
            Self::Impair => "impair",
            Self::Restore => "restore",
        }
    }
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.words())
    }
}

/// Whether the node led the cluster when the fault was made.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Standing {
    /// It led.
    Leader,
    /// It did not.
    Follower,
}

/// A fault that was made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    pub kind: FaultKind,
    /// At which site.
    pub site: String,
    /// Where that site's node speaks SIP; the site's relay has the same IP address.
    pub sip: SocketAddr,
    /// Whether its node led.
    pub standing: Standing,
    /// When, on the phones' clock.
    pub made_us: RunTime,
    /// When the cluster showed it: the node lost or up, the site's state changed. None while it
    /// does not.
    pub seen_us: Option<RunTime>,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.kind, self.standing) {
            (FaultKind::KillNode, Standing::Leader) => {
                write!(f, "kill the leader's node, {}", self.site)
            }
            (FaultKind::KillSite, Standing::Leader) => {
                write!(f, "kill the leader's site, {}", self.site)
            }
            _ => write!(f, "{} {}", self.kind, self.site),
        }
    }
}
