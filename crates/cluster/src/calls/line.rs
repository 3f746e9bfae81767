//! Lines: the connections by which browsers are phones (`docs/adr/0042-a-line-outlives-its-calls.md`).
//!
//! The log keeps a line in the rows that it has for SIP, with [`Transport::Line`]. An agent's line is a binding, which the
//! node beside its relay grants. A leg's dialog has the line that carries it as its target, and the spare ones as its
//! routes. So takeovers, lone sites and merges treat a browser like any phone.

use std::{fmt, str::FromStr};

use tandem_routing::{entity::Agent, name::Name};
use thiserror::Error;

use super::leg::{DialogRecord, DialogStage, End, Leg, Protection, SdpOrigin, Transport};
use crate::{
    ids::{AgentId, LegId, TenantId},
    machine::Machine,
    node::RelayRecord,
};

const SCHEME: &str = "line:";

/// Whose a line is. A leg takes requests only from its holder, and moves only to another line of theirs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Holder {
    Agent(TenantId, AgentId),
    /// A widget's caller, by the digest of a secret that their page has drawn.
    Caller(u128),
}

/// The name of a line, as `line:lon-1/a0.17/5f2c`. It is no secret.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct LineName {
    pub relay: Name,
    pub holder: Holder,
    /// Drawn at random.
    pub number: u64,
}

/// A line, and the way to its relay.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    pub name: LineName,
    pub relay: RelayRecord,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("this is not the name of a line; give it as it was when the line was opened")]
pub struct NoLineName;

impl Holder {
    #[must_use]
    pub const fn of(agent: &Agent) -> Self {
        Self::Agent(agent.tenant, agent.id)
    }

    #[must_use]
    pub const fn agent(self) -> Option<AgentId> {
        match self {
            Self::Agent(_, agent) => Some(agent),
            Self::Caller(_) => None,
        }
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Agent(tenant, agent) => write!(f, "a{}.{}", tenant.0, agent.0),
            Self::Caller(digest) => write!(f, "c{digest:x}"),
        }
    }
}

impl FromStr for Holder {
    type Err = NoLineName;

    fn from_str(text: &str) -> Result<Self, NoLineName> {
        let read = || match text.split_at_checked(1)? {
            ("a", ids) => {
                let (tenant, agent) = ids.split_once('.')?;
                Some(Self::Agent(TenantId(tenant.parse().ok()?), AgentId(agent.parse().ok()?)))
            }
            ("c", digest) => u128::from_str_radix(digest, 16).ok().map(Self::Caller),
            _ => None,
        };
        read().ok_or(NoLineName)
    }
}

impl fmt::Display for LineName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{SCHEME}{}/{}/{:x}", self.relay, self.holder, self.number)
    }
}

impl FromStr for LineName {
    type Err = NoLineName;

    fn from_str(text: &str) -> Result<Self, NoLineName> {
        let read = || {
            let (relay, rest) = text.strip_prefix(SCHEME)?.split_once('/')?;
            let (holder, number) = rest.split_once('/')?;
            let number = u64::from_str_radix(number, 16).ok()?;
            Some(Self { relay: relay.parse().ok()?, holder: holder.parse().ok()?, number })
        };
        read().ok_or(NoLineName)
    }
}

impl DialogRecord {
    /// The record of an established leg on a line. It has no use for the identity and the counters of SIP.
    #[must_use]
    pub fn of_line<'a>(
        initiator: End,
        line: &LineName,
        spares: impl Iterator<Item = &'a LineName>,
    ) -> Self {
        Self {
            initiator,
            stage: DialogStage::Confirmed,
            protection: Protection::Srtp,
            call_id: String::new(),
            local_uri: String::new(),
            local_tag: String::new(),
            remote_uri: String::new(),
            remote_tag: String::new(),
            remote_target: line.to_string(),
            route_set: spares.map(LineName::to_string).collect(),
            transport: Transport::Line,
            peer_address: String::new(),
            local_cseq_reserved: 0,
            remote_cseq: None,
            sdp_origin: SdpOrigin {
                username: String::new(),
                session_id: 0,
                address: String::new(),
            },
            sdp_version_reserved: 0,
            session_timer: None,
        }
    }

    /// The line that carries the leg, and then the spare ones. There are none for a dialog of SIP.
    #[must_use]
    pub fn lines(&self) -> Vec<LineName> {
        if self.transport != Transport::Line {
            return Vec::new();
        }
        let names = [&self.remote_target].into_iter().chain(&self.route_set);
        names.filter_map(|name| name.parse().ok()).collect()
    }
}

impl super::binding::PhoneTarget {
    /// `None` for a SIP phone.
    #[must_use]
    pub fn line(&self) -> Option<LineName> {
        if self.transport != Transport::Line {
            return None;
        }
        self.contact_uri.parse().ok()
    }
}

impl Leg {
    /// The line that carries the leg, or for which it rings. `None` when its peer speaks SIP.
    #[must_use]
    pub fn line(&self) -> Option<LineName> {
        let carrying = self.dialog().and_then(|dialog| dialog.lines().into_iter().next());
        carrying.or_else(|| self.invitation.as_ref()?.target.line())
    }
}

impl Machine {
    /// `None` if the cluster has no such relay.
    #[must_use]
    pub fn line_named(&self, name: LineName) -> Option<Line> {
        Some(Line { relay: self.relay_record(&name.relay)?, name })
    }

    /// The lines to which a leg with this dialog can move.
    #[must_use]
    pub fn spare_lines(&self, dialog: Option<DialogRecord>) -> Vec<Line> {
        let names = dialog.map(|dialog| dialog.lines()).unwrap_or_default();
        names.into_iter().skip(1).filter_map(|name| self.line_named(name)).collect()
    }

    /// The legs that ring in an agent's browser, or are carried by one of its lines.
    pub fn legs_in_browser_of(&self, agent: AgentId) -> impl Iterator<Item = &Leg> {
        let own = self.index.legs_in_browsers.range((agent, LegId::default())..);
        own.take_while(move |(of, _)| *of == agent).filter_map(|(_, leg)| self.legs.get(leg))
    }
}
