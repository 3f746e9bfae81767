//! A site that serves alone, and merges afterwards (ADR 37).
//!
//! `standby` has the majority's side: which node may serve alone, and what follows when its site is away. `stint` has
//! that node's copy of the machine, and `pace` says when it begins and merges. `contest` has the calls that both sides
//! know. The `merge` brings what is `past`, and then what is `live`. `succession` replaces a standby that is down.
//! `counted` and `worked` keep a call, and an agent's time, from counting at both sides. `gaps` has the time that a side
//! has not counted, and `charged` what a call has taken of its tenant's limits.

mod charged;
mod claims;
mod consultations;
mod contest;
mod counted;
mod gaps;
mod inherited;
mod live;
mod merge;
mod offered;
mod outside;
mod pace;
mod past;
mod phones;
mod sent;
mod standby;
mod stint;
mod stranded;
mod succession;
mod taken_call;
mod worked;

use serde::{Deserialize, Serialize};
use tandem_routing::command::Event;

pub(crate) use self::contest::Proof;
pub use self::{
    charged::{Charges, EndedOutsideLeg},
    consultations::{Consultation, ConsultationPart},
    contest::{Contest, Contested, Evidence, Step},
    counted::{Counted, CountedEnds},
    gaps::{AgentGaps, TimeGap},
    inherited::{ContestOrigin, HourBefore},
    live::Part,
    merge::{Merge, MergeOrder},
    pace::{Link, Pace},
    past::{Figure, Past, Sums, fact_key},
    phones::EarlierBinding,
    sent::Rows,
    standby::{Absence, AwayAgent, Merged, Standby},
    stint::{Asked, LastStop, Stage, Start, Stint},
    succession::FormerStandby,
    worked::{AgentWorked, TimeOff, Worked},
};
pub use crate::lanes::lane;
use crate::{
    calls::leg::Owner,
    command::{Command, Outcome, RegisterNode, Rejection, Reply},
    ids::{Ordinal, SiteId},
    machine::Machine,
};

/// The steps of a merge, and what else a node says of serving alone. Each can be repeated. Appended to, never reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum MergeCommand {
    /// Facts from the number `first` on. They are taken only if those are the next ones.
    Past { stint: Ordinal, first: u64, facts: Vec<Past> },
    /// What the closed copy has.
    Live { stint: Ordinal, parts: Vec<Part> },
    /// The proposer serves its site for the cluster again. Without a closing, it has not been alone.
    Back(Option<Closing>),
    /// A node registers while it serves alone.
    Register(Box<RegisterNode>),
    /// The proposer becomes its site's standby, if it [may](Machine::may_succeed).
    Succeed,
}

/// How far a stint was when its copy closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Closing {
    pub stint: Ordinal,
    /// The tries to merge, with this one.
    pub tries: u32,
    /// The first ordinal that the copy has not used.
    pub next: Ordinal,
}

impl From<MergeCommand> for Command {
    fn from(command: MergeCommand) -> Self {
        Self::Merge(Box::new(command))
    }
}

impl Command {
    /// What a node registers with, if this command begins an epoch.
    #[must_use]
    pub fn registration(&self) -> Option<&RegisterNode> {
        match self {
            Self::RegisterNode(register) => Some(register),
            Self::Merge(step) if let MergeCommand::Register(register) = &**step => Some(register),
            _ => None,
        }
    }
}

impl Machine {
    pub(crate) fn merge_command(
        &mut self,
        proposer: Owner,
        command: &MergeCommand,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let site = self.site_of(proposer);
        match command {
            MergeCommand::Past { stint, first, facts } => {
                let mut merged = self.merged(site, *stint)?;
                // A step that was held up may come after its merge, when the node acts for its legs again.
                let was_apart =
                    self.nodes().get(&proposer.node).is_some_and(|node| self.is_apart(node));
                self.take_turn_to_merge(site, proposer.node)?;
                if merged.facts == *first {
                    for fact in facts {
                        if let Past::OptedOut { tenant, numbers } = fact {
                            let new = self.new_refusals(*tenant, numbers);
                            self.cancel_calls_to(*tenant, &new, events);
                            self.note_partial_refusals(*tenant, numbers);
                        }
                        self.take_past(site, fact)?;
                    }
                    merged.facts += facts.len() as u64;
                    merged.contacts += facts.iter().filter(|fact| fact.is_contact()).count() as u64;
                    self.note_merged(site, merged);
                }
                if was_apart {
                    self.hand_stranded_legs_on(proposer, events);
                }
                Ok(Reply::Merged { facts: merged.facts, now: self.now() })
            }
            MergeCommand::Live { stint, parts } => {
                let merged = self.merged(site, *stint)?;
                self.take_turn_to_merge(site, proposer.node)?;
                self.take_live(proposer, merged, parts, events)?;
                Ok(Reply::Done)
            }
            MergeCommand::Back(closing) => {
                if let Some(Closing { stint, tries, next }) = *closing {
                    let merged = self.merged(site, stint)?;
                    self.note_merged(site, Merged { tries, known_below: next, ..merged });
                    self.standbys.update(&site, |row| row.next = row.next.max(next));
                } else if self
                    .standbys
                    .get(&site)
                    .is_some_and(|row| row.merged.iter().any(|it| it.stint >= row.next))
                {
                    // A journal was lost after some of it was merged. The next stint must not be taken for that one.
                    let now = self.now();
                    self.standbys.update(&site, |row| row.skip(now));
                }
                let standby = self.standby_of(site);
                let awaits_standby = standby.is_some();
                if standby == Some(proposer.node) || closing.is_some() && !awaits_standby {
                    self.end_absence(site);
                }
                self.forget_former_standbys(|_, former| former.node == proposer.node);
                Ok(Reply::Done)
            }
            MergeCommand::Register(register) => {
                let reply = self.register_node(register)?;
                self.note_stint(site, register.node);
                Ok(reply)
            }
            MergeCommand::Succeed => {
                self.succeed(site, proposer.node);
                Ok(Reply::Done)
            }
        }
    }

    /// How much of a stint the cluster has.
    ///
    /// # Errors
    /// The stint is not this site's, or the site has never had a standby.
    pub fn merged(&self, site: SiteId, stint: Ordinal) -> Result<Merged, Rejection> {
        let Some(row) = lane(site).contains(&stint.0).then(|| self.standbys.get(&site)).flatten()
        else {
            return Err(Rejection::Malformed(
                "this journal belongs to another site or center".into(),
            ));
        };
        let now = self.now();
        let new = Merged {
            stint,
            facts: 0,
            contacts: 0,
            tries: 0,
            known_below: stint,
            began: now,
            at: now,
        };
        Ok(row.merged.iter().copied().find(|merged| merged.stint == stint).unwrap_or(new))
    }
}
