//! The copy of the machine with which a standby serves alone.
//!
//! The shell writes the `changes` of each entry to the journal, and syncs them before anybody sees the copy.

use std::{collections::BTreeSet, convert::Infallible};

use serde::{Deserialize, Serialize};
use tandem_routing::{
    AsideFor,
    command::{Command as QueueCommand, Event},
    entity::SiteState,
    limits::CLUSTER_TIME_JUMP_MS_MAX,
    name::Name,
    state::State,
    table::{Alone, Row, TableTag, table_byte},
    time::{ClusterTime, Millis, UtcMillis},
};

use super::{Evidence, Step, past::id_in};
use crate::{
    access::AccessCommand,
    alerts::AlertCommand,
    calls::{
        binding::Binding,
        leg::{EndCause, Leg, LegRole, Owner},
        phone::PhoneCommand,
    },
    campaigns::{CampaignCommand, Decision},
    command::{Command, Envelope, LegEnd, LegFact, Rejection},
    forms::FormCommand,
    history::HistoryCommand,
    ids::{ContactId, GroupId, LegId, NodeId, Ordinal, SiteId, TenantId},
    limits::TOKENS_ALONE_MS,
    loading::LoadError,
    machine::{Applied, Machine},
    node::{Node, NodeState, Verdict},
    outgoing::OutgoingCommand,
    rows::rows,
};

/// No digest is due at this index. The copy's entries have none of their own.
const NO_INDEX: u64 = 1;
/// A clock that is behind by less is left as it is.
const BEHIND_MS: u64 = 2_000;
/// How much of the time for which a node was down its copy makes up for.
const STOOD_STILL_MS_MAX: u64 = 24 * 3_600_000;
/// An agent whose caller is at another site is spared for so long, until their phone has been hung up.
const SPARED: Millis = Millis(3_000);

/// The one row that makes a machine a copy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stint {
    /// Its first ordinal.
    pub id: Ordinal,
    pub site: SiteId,
    /// The standby, with an epoch that only the copy knows.
    pub owner: Owner,
    pub since: UtcMillis,
    pub stage: Stage,
    /// The tries to merge that have broken off.
    pub tries: u32,
    /// The facts in the journal, and the ended contacts among them.
    pub facts: u64,
    pub contacts: u64,
}

/// How far a stint has come. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    Open,
    /// It takes no command, because the cluster is being given what it has.
    Closed,
}

/// What a process knows when it begins to serve from the copy.
#[derive(Debug, Clone, Copy)]
pub struct Start {
    pub node: NodeId,
    pub time: ClusterTime,
    /// By its host's clock.
    pub utc: UtcMillis,
    /// False when the process has not served yet. It then has no phone's connection, and its cluster time has stood still.
    pub has_served: bool,
}

/// What a standby knows of its last orderly stop.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LastStop {
    /// It has had a lease since, or has never stopped.
    #[default]
    Over,
    /// It has asked the log to record a stop. The log may have done so without this node's knowing.
    Asked,
}

/// A command for the copy.
#[derive(Debug, Clone)]
pub struct Asked {
    pub command: Command,
    pub idempotency: Option<String>,
    /// How long it has waited.
    pub age: Millis,
}

rows! {
    Stint by (): |_row| (TenantId::CLUSTER, ()), |()| [0_u8; 0];
}

impl Machine {
    #[must_use]
    pub fn stint(&self) -> Option<&Stint> {
        self.stint.get(&())
    }

    /// True for a lone site's copy.
    #[must_use]
    pub fn is_alone(&self) -> bool {
        !self.stint.is_empty()
    }

    pub(super) fn tries(&self) -> u32 {
        self.stint().map_or(0, |stint| stint.tries)
    }

    /// True when the log has named this node as its site's standby, and would count the site as away without it.
    #[must_use]
    pub fn may_go_alone(&self, node: NodeId) -> bool {
        let is_missed = |row: &Node| matches!(row.state, NodeState::Up | NodeState::Lost { .. });
        self.is_standby(node) && self.nodes().get(&node).is_some_and(is_missed)
    }

    /// True when an operator may tell this node to serve alone, also after it has stopped in order.
    #[must_use]
    pub fn is_standby(&self, node: NodeId) -> bool {
        self.nodes().get(&node).is_some_and(|row| {
            self.standby_of(row.site) == Some(node) && row.verdict == Verdict::Trusted
        })
    }

    /// The rows for [`Self::begin_stint`].
    #[must_use]
    pub fn rows_to_copy(&self) -> Vec<(Vec<u8>, Vec<u8>)> {
        // The copy takes what its estimates need from the queues' figures, and the agents' time off from those of the running
        // interval. Then it forgets them.
        let running = self.queue.interval().0.to_be_bytes();
        let is_copied = |key: &[u8]| {
            Self::alone_rule(key).is_some_and(Alone::is_copied)
                || table_byte(key) == Some(TableTag::QueueInterval as u8)
                || table_byte(key) == Some(TableTag::AgentInterval as u8)
                    && id_in(key).starts_with(&running)
        };
        self.stored_rows().filter(|(key, _)| is_copied(key)).collect()
    }

    /// What a lone site does with the row that is stored under this key. `None` if it is in no table of the state.
    #[must_use]
    pub fn alone_rule(key: &[u8]) -> Option<Alone> {
        let tag = table_byte(key)?;
        State::declared_alone(tag).or(Self::declared_alone(tag))
    }

    /// Makes a copy that has only the calls and phones of this node's site. The journal begins with its
    /// [stored rows](Self::stored_rows), and [`Self::open_copy`] follows.
    ///
    /// # Errors
    /// [`LoadError`] when a row cannot be read.
    pub fn begin_stint(
        group: GroupId,
        rows: Vec<(Vec<u8>, Vec<u8>)>,
        start: Start,
        stop: LastStop,
    ) -> Result<Self, LoadError<Infallible>> {
        let mut copy = Self::load(group, rows.into_iter().map(Ok))?;
        let mut events = Vec::new();
        let (site, epoch) = copy
            .nodes()
            .get(&start.node)
            .map(|row| (row.site, row.epoch))
            .expect("a standby is a member");
        copy.queue.begin_entry(start.time);
        copy.keep_running_quarter();
        copy.queue.put_off_matching();
        let id = copy.standbys.get(&site).map(|row| row.first_at(copy.now())).unwrap_or_default();
        copy.queue.number_from(id);
        let contested = copy.leave_contests(site);
        copy.standbys.clear();
        copy.former_standbys.clear();
        let owner = Owner { node: start.node, epoch };
        copy.stint.insert(Stint {
            id,
            site,
            owner,
            since: start.utc,
            stage: Stage::Open,
            tries: 0,
            facts: 0,
            contacts: 0,
        });
        copy.end_time_before_stint();
        copy.keep_own_calls(site, stop, &mut events);
        if !start.has_served {
            copy.pass_forgotten_numbers();
        }
        copy.keep_own_phones(site, &mut events);
        copy.keep_own_share(start.utc);
        copy.follow_command(0, &mut events);
        copy.forget_figures();
        copy.contest_all(site, |copy, contact| {
            if copy.has_caller_at(site, stop, contact) { Evidence::None } else { Evidence::Foreign }
        });
        copy.inherit_accounts(contested);
        copy.seal_refounded();
        Ok(copy)
    }

    fn has_caller_at(&self, site: SiteId, stop: LastStop, contact: ContactId) -> bool {
        self.line_of(contact).is_some_and(|leg| {
            self.site_of_audio(leg) == Some(site) && !self.is_given_away(leg, stop)
        })
    }

    /// True for a leg of another site's node, if the standby has stopped in order. The majority does not count the site as away
    /// then, so it contests nothing, and would serve the same caller (I1). A standby that has not seen its own stop has not seen
    /// which legs it has lost by it, so it gives all away.
    fn is_given_away(&self, leg: &Leg, stop: LastStop) -> bool {
        let stint = self.stint().expect("only a copy chooses its calls");
        let standby = self.nodes().get(&stint.owner.node).expect("a standby is a member");
        match standby.state {
            NodeState::Stopped { .. } => self.site_of(leg.owner) != stint.site,
            NodeState::Up => stop == LastStop::Asked,
            NodeState::Admitted | NodeState::Lost { .. } | NodeState::Removed { .. } => false,
        }
    }

    /// Drops the contacts whose callers' audio passes another site, and those without a caller on the line.
    fn keep_own_calls(&mut self, site: SiteId, stop: LastStop, events: &mut Vec<Event>) {
        self.end_consultations(events);
        let mut foreign = self.live_ids();
        foreign.retain(|(contact, _)| !self.has_caller_at(site, stop, *contact));
        for (contact, _) in foreign {
            let legs: Vec<_> =
                self.legs_of(contact).map(|leg| (leg.clone(), self.agent_on(leg))).collect();
            self.forget_call(contact, events);
            for (leg, agent) in legs {
                let is_here =
                    self.site_of_audio(&leg).unwrap_or_else(|| self.site_of(leg.owner)) == site;
                // A party stands until the copy opens, so that it is contested: the majority may go on with it.
                if !is_here || self.is_given_away(&leg, stop) {
                    self.drop_leg(leg.id);
                } else if !leg.stands() {
                    self.end_leg(leg.id, EndCause::PeerLost);
                } else if let Some(agent) = agent {
                    self.queue.set_aside(agent, AsideFor::LostCall, SPARED, events);
                }
            }
        }
        // The cluster finishes those that have ended.
        self.forget_ended_recordings();
    }

    /// An agent who waits in a queue for a colleague returns to their caller. That wait has no leg that could show who has it.
    fn end_consultations(&mut self, events: &mut Vec<Event>) {
        for served in self.index.consultations.values().copied().collect::<Vec<_>>() {
            self.third_failed(served, events);
        }
    }

    /// The ids under which there is a contact or a leg.
    pub(super) fn live_ids(&self) -> BTreeSet<(ContactId, TenantId)> {
        let contacts = self.queue.contacts().iter().map(|row| (row.id, row.tenant));
        contacts.chain(self.legs().iter().map(|leg| (leg.contact, leg.tenant))).collect()
    }

    /// The site gets its share of what is left of today's minutes, and trusts credentials only for a while.
    fn keep_own_share(&mut self, utc: UtcMillis) {
        self.divide_usages_among_sites();
        let end = UtcMillis(utc.0.max(self.queue.utc().unwrap_or_default().0) + TOKENS_ALONE_MS);
        self.shorten_tokens_to(end);
    }

    /// Begins an account of each live contact that has none.
    fn contest_all(&mut self, site: SiteId, evidence: impl Fn(&Self, ContactId) -> Evidence) {
        for (contact, tenant) in self.live_ids() {
            if !self.contests.contains(&contact) {
                let row = self.new_contest((contact, tenant), site, evidence(self, contact));
                self.put_contest(row);
            }
        }
    }

    /// One entry of the copy that is no command.
    fn entry_alone(
        &mut self,
        time: ClusterTime,
        work: impl FnOnce(&mut Self, Stint, &mut Vec<Event>),
    ) -> Applied {
        let Some(stint) = self.stint().cloned() else { return Applied::default() };
        let (begun, mut applied) = (self.begin_entry(time), Applied::default());
        let envelope = Self::envelope(
            stint.owner,
            0,
            Asked { command: Command::ContinueWork, idempotency: None, age: Millis(0) },
        );
        self.queue.begin_command();
        self.queue.put_off_matching();
        self.takeover_left = usize::MAX;
        work(self, stint, &mut applied.events);
        self.follow_command(0, &mut applied.events);
        self.note(&envelope, &applied.events, false);
        self.queue.commit();
        self.commit_tables();
        self.end_entry(NO_INDEX, begun, applied)
    }

    /// Lets this process serve from the copy: at first, after a restart, or after a merge has broken off. It takes all legs
    /// over under a new epoch, and doubts the callers whom the majority knows too.
    pub fn open_copy(&mut self, start: Start) -> Applied {
        let mut changes = Vec::new();
        // A host's clock may be wrong, and the cluster's time never goes back. So it is believed only so far.
        let behind_ms = self.queue.utc().map_or(0, |utc| start.utc.0.saturating_sub(utc.0));
        let stood_still =
            Millis(if start.has_served { 0 } else { behind_ms.min(STOOD_STILL_MS_MAX) });
        let time = start.time.max(self.now() + stood_still);
        for _ in 0..stood_still.0 / CLUSTER_TIME_JUMP_MS_MAX {
            changes.extend(self.entry_alone(time, |_, _, _| ()).changes);
        }
        let mut opened = self.entry_alone(time, |copy, stint, events| {
            if copy
                .queue
                .utc()
                .is_none_or(|utc| !start.has_served && utc.0 + BEHIND_MS < start.utc.0)
            {
                let set = copy.run_queue(&QueueCommand::SetWall { utc: start.utc }, events);
                debug_assert!(set.is_ok(), "any time can be set");
            }
            let owner = copy.become_only_node(start);
            let tries = stint.tries + u32::from(stint.stage == Stage::Closed);
            copy.stint.insert(Stint { owner, stage: Stage::Open, tries, ..stint });
            for contact in copy.contests.iter().map(Row::key).collect::<Vec<_>>() {
                copy.doubt(contact, stint.site, events);
            }
            copy.suspect_secrets();
        });
        opened.changes.splice(..0, changes);
        opened
    }

    /// Opens a drained or closed site in its copy. The cluster's word on it counts again after the merge.
    pub fn open_own_site(&mut self, time: ClusterTime) -> Applied {
        self.entry_alone(time, |copy, stint, events| {
            let site =
                copy.queue.sites().get(&stint.site).expect("a standby has a site").name.clone();
            let opened = copy
                .run_queue(&QueueCommand::SetSiteState { site, state: SiteState::Open }, events);
            debug_assert!(opened.is_ok(), "any site can be opened");
        })
    }

    fn become_only_node(&mut self, start: Start) -> Owner {
        let (node, since) = (start.node, self.now());
        let before =
            Owner { node, epoch: self.nodes().get(&node).map(|row| row.epoch).unwrap_or_default() };
        let owner = Owner { node, epoch: before.epoch.next() };
        for row in self.nodes().iter().filter(|row| row.is_member()).cloned().collect::<Vec<_>>() {
            let (epoch, state) = if row.id == node {
                (owner.epoch, NodeState::Up)
            } else {
                (row.epoch, NodeState::Lost { since })
            };
            self.put_node(Node { epoch, state, duty: crate::node::Duty::Serving, ..row });
        }
        self.reset_window(node, owner.epoch);
        self.renew_outbound_trunk(node, owner.epoch);
        let is_connected = |row: &&Binding| start.has_served && row.target.edge == before;
        for mut row in self.bindings().iter().filter(is_connected).cloned().collect::<Vec<_>>() {
            row.target.edge = owner;
            self.put_binding_row(row);
        }
        owner
    }

    /// Doubts a contested caller until their audio is heard. Parties whose audio passes another site are out of reach.
    fn doubt(&mut self, contact: ContactId, site: SiteId, events: &mut Vec<Event>) {
        let is_far = |leg: &&Leg| {
            leg.role != LegRole::Caller
                && self.site_of_audio(leg).unwrap_or_else(|| self.site_of(leg.owner)) != site
        };
        let far: Vec<_> = self
            .legs_of(contact)
            .filter(is_far)
            .map(|leg| {
                (leg.owner, LegFact { leg: leg.id, epoch: leg.epoch, fact: LegEnd::PeerSilent })
            })
            .collect();
        let legs: Vec<LegId> =
            self.legs_of(contact).filter(|leg| leg.stands()).map(|leg| leg.id).collect();
        let has_caller = self.line_of(contact).is_some_and(Leg::stands);
        let evidence = self.contests.update(&contact, |row| {
            row.legs.retain(|leg| !legs.contains(leg));
            row.legs.extend(legs);
            row.step = Step::Open;
            if has_caller && row.evidence == Evidence::Heard {
                row.evidence = Evidence::None;
            }
            row.evidence
        });
        if evidence == Some(Evidence::Foreign) {
            self.end_legs(contact, EndCause::PeerLost);
        }
        for (owner, fact) in far {
            self.waive_outside_leg(fact.leg);
            let ended = self.leg_ended(owner, &fact, events);
            debug_assert!(ended.is_ok(), "the leg is there");
        }
    }

    /// Ends the copy's work, so that the cluster can be given [what is live](Self::live_steps).
    pub fn close_copy(&mut self, time: ClusterTime) -> Applied {
        let mut applied = self.entry_alone(time, |copy, _, events| {
            copy.end_consultations(events);
            copy.queue.take_back_written(events);
        });
        let closed = self.entry_alone(time, |copy, stint, _| {
            copy.give_figures_away();
            copy.contest_all(stint.site, |_, _| Evidence::Heard);
            for (contact, _) in copy.live_ids() {
                let talks = (stint.tries + 1, copy.talks_of(contact));
                let notes = copy.opening_notes(contact, stint.tries + 1);
                copy.contests.update(&contact, |row| {
                    row.talks.push(talks);
                    row.withheld.extend(notes);
                });
            }
            copy.stint.insert(Stint { stage: Stage::Closed, ..stint });
        });
        applied.changes.extend(closed.changes);
        applied.effects.extend(closed.effects);
        applied
    }

    /// Carries commands out in one entry of the copy.
    pub fn decide_alone(&mut self, time: ClusterTime, asked: Vec<Asked>) -> Applied {
        let Some(owner) = self.stint().map(|stint| stint.owner) else { return Applied::default() };
        let (begun, mut applied) = (self.begin_entry(time), Applied::default());
        for asked in asked {
            // Nothing is sent twice, so no reply is needed again.
            let sequence = self.first_unacknowledged(owner.node) + 1;
            self.apply_envelope(&Self::envelope(owner, sequence, asked), &mut applied);
        }
        self.replied.clear();
        self.end_entry(NO_INDEX, begun, applied)
    }

    fn envelope(
        Owner { node, epoch }: Owner,
        sequence: u64,
        Asked { command, idempotency, age }: Asked,
    ) -> Envelope {
        Envelope { node, epoch, sequence, ack_below: sequence, age, idempotency, command }
    }

    /// A copy does only what can be merged.
    pub(crate) fn check_allowed_alone(&self, command: &Command) -> Result<(), Rejection> {
        match self.stint() {
            Some(stint) if stint.stage == Stage::Closed || !can_be_merged(command.plain()) => {
                Err(Rejection::SiteMustNotBeAlone)
            }
            Some(stint) if self.names_agent_elsewhere(command.plain(), stint.site) => {
                Err(Rejection::SiteMustNotBeAlone)
            }
            _ => Ok(()),
        }
    }

    /// The merge would drop the state of an agent who works at another site.
    fn names_agent_elsewhere(&self, command: &Command, site: SiteId) -> bool {
        let Command::Queue(
            QueueCommand::LogIn { tenant, agent, .. }
            | QueueCommand::LogOut { tenant, agent }
            | QueueCommand::SetReadiness { tenant, agent, .. },
        ) = command
        else {
            return false;
        };
        self.queue
            .agent_named(*tenant, agent)
            .is_some_and(|row| row.site != site && self.queue.is_away(row.id))
    }

    /// A caller whom nobody here can take is better off at another site.
    pub(crate) fn check_staffed_alone(&self, called: &Name) -> Result<(), Rejection> {
        let number = self.is_alone().then(|| self.queue.numbers().get(called)).flatten();
        if number.is_some_and(|number| !self.queue.has_agent_for(number)) {
            return Err(Rejection::SiteMustHaveAgent);
        }
        Ok(())
    }
}

/// True for what happens to calls and agents.
fn can_be_merged(command: &Command) -> bool {
    match command {
        Command::Queue(command) => can_queue_command_be_merged(command),
        Command::Phone(command) => match command {
            PhoneCommand::Seat { .. }
            | PhoneCommand::Dialled { .. }
            | PhoneCommand::Lapse { .. } => true,
            PhoneCommand::PutCredential { .. } | PhoneCommand::PutPin { .. } => false,
        },
        Command::Access(command) => match **command {
            AccessCommand::SignOut(_) | AccessCommand::Note(_) => true,
            AccessCommand::PutUser { .. }
            | AccessCommand::RemoveUser(_)
            | AccessCommand::RemoveUserKeepingTokens(_)
            | AccessCommand::SetPassword { .. }
            | AccessCommand::SetSecondFactor { .. }
            | AccessCommand::SignIn { .. }
            | AccessCommand::PutToken(_)
            | AccessCommand::RevokeToken { .. }
            | AccessCommand::EndSessions(_)
            | AccessCommand::SetProvider(_)
            | AccessCommand::PutHost(_)
            | AccessCommand::RemoveHost { .. }
            | AccessCommand::CountWrongCode(_)
            | AccessCommand::ReplaceSecondFactor { .. }
            | AccessCommand::PutWebhook(_)
            | AccessCommand::PutWebhookWithHeader(..)
            | AccessCommand::RemoveWebhook { .. }
            | AccessCommand::ReportDeliveries(_)
            | AccessCommand::SetWebAddress(_) => false,
        },
        Command::History(command) => match **command {
            HistoryCommand::SetOutcome { .. } | HistoryCommand::GiveOutcome { .. } => true,
            HistoryCommand::EraseCaller { .. }
            | HistoryCommand::ReportErased(_)
            | HistoryCommand::ReportErasedAfter { .. }
            | HistoryCommand::ReportForgotten(_)
            | HistoryCommand::TellErased { .. }
            | HistoryCommand::ReportQuality(_)
            | HistoryCommand::ReportRefused(_) => false,
        },
        Command::Outgoing(command) => match **command {
            OutgoingCommand::Call { .. }
            | OutgoingCommand::WrongNumber(_)
            | OutgoingCommand::Unwanted(_)
            | OutgoingCommand::HangsUpAsUnwanted(_)
            | OutgoingCommand::Blocked(_)
            | OutgoingCommand::Running(_) => true,
            OutgoingCommand::Promise { .. }
            | OutgoingCommand::CancelPromise { .. }
            | OutgoingCommand::NoteEmergency(_)
            | OutgoingCommand::PutRanges(_)
            | OutgoingCommand::CallerIsRegistered(_)
            | OutgoingCommand::Register { .. } => false,
        },
        Command::Campaign(command) => match **command {
            CampaignCommand::Decide { decision, .. } => decision == Decision::Machine,
            CampaignCommand::OptOut { .. } => true,
            CampaignCommand::AddLeads { .. }
            | CampaignCommand::Switch { .. }
            | CampaignCommand::Remove { .. }
            | CampaignCommand::ChangeLeads(_)
            | CampaignCommand::NoteRefusals { .. }
            | CampaignCommand::CompleteRefusals { .. }
            | CampaignCommand::Dial(_) => false,
        },
        Command::Form { command, .. } => match **command {
            FormCommand::SavePage(_) => true,
            FormCommand::PutArticles(_)
            | FormCommand::ChangeReview(_)
            | FormCommand::NoteDrawn { .. } => false,
        },
        // The site judges the rules for its own supervisors, and the merge drops its alerts.
        Command::Alert(command) => match **command {
            AlertCommand::Judge(_) => true,
            AlertCommand::PutRule(_) | AlertCommand::RemoveRule { .. } => false,
        },
        Command::ReserveLegIds { .. }
        | Command::ExpireDue
        | Command::ContinueWork
        | Command::AdmitCall(_)
        | Command::AdmitTrunkCall(_)
        | Command::AdmitKnownCall(_)
        | Command::PickUp { .. }
        | Command::AdmitSecondCall(_)
        | Command::LegRinging(_)
        | Command::LegAnswered(_)
        | Command::LegFailed(_)
        | Command::LegReport(_)
        | Command::LegConfirmed(_)
        | Command::LegEnded(_)
        | Command::LegPressed(_)
        | Command::LegAsks(_)
        | Command::LegDials(_)
        | Command::LegReturns(_)
        | Command::LegVisits(_)
        | Command::LegSilent(_)
        | Command::LegPaused(_)
        | Command::LegStreams(_)
        | Command::PassHeaders(_)
        | Command::HandOverLeg(_)
        | Command::SendLegHome(_)
        | Command::PutBinding(_)
        | Command::RemoveBinding { .. }
        | Command::DeviceAlive { .. }
        | Command::ReportTrunk { .. }
        | Command::Converse { .. }
        | Command::Supervise { .. } => true,
        Command::Initialise { .. }
        | Command::AdmitNode(_)
        | Command::RegisterNode(_)
        | Command::NodeLost { .. }
        | Command::StopNode
        | Command::RemoveNode { .. }
        | Command::RaiseMachineVersion { .. }
        | Command::RaiseKeeping { .. }
        | Command::ReportDigest { .. }
        | Command::PutCredential { .. }
        | Command::ApplyConfiguration(_)
        | Command::SetOutboundTrunk { .. }
        | Command::SetDuty { .. }
        | Command::PutTrunkPassword { .. }
        | Command::Prompt(_)
        | Command::Announce { .. }
        | Command::Attributed(_)
        | Command::Schedule(_)
        | Command::SavedReport(_)
        | Command::Planning { .. }
        | Command::Drill(_)
        | Command::Reseal(_)
        | Command::Recording(_)
        | Command::Merge(_) => false,
    }
}

fn can_queue_command_be_merged(command: &QueueCommand) -> bool {
    match command {
        QueueCommand::LogIn { .. }
        | QueueCommand::LogOut { .. }
        | QueueCommand::SetReadiness { .. }
        | QueueCommand::End { .. }
        | QueueCommand::SetPriority { .. }
        | QueueCommand::Place { .. }
        | QueueCommand::ExtendWrapUp { .. }
        | QueueCommand::Release { .. }
        | QueueCommand::AnswerWritten { .. } => true,
        QueueCommand::PutSite { .. }
        | QueueCommand::SetSiteState { .. }
        | QueueCommand::SetSiteWeight { .. }
        | QueueCommand::PutQueue { .. }
        | QueueCommand::RemoveQueue { .. }
        | QueueCommand::PutNumber { .. }
        | QueueCommand::RemoveNumber { .. }
        | QueueCommand::PutAgent { .. }
        | QueueCommand::RemoveAgent { .. }
        | QueueCommand::Enqueue(_)
        | QueueCommand::Accept { .. }
        | QueueCommand::Decline { .. }
        | QueueCommand::ExpireDue
        | QueueCommand::ContinueWork
        | QueueCommand::ConfigureQueue { .. }
        | QueueCommand::ConfigureAgent { .. }
        | QueueCommand::ConfigureNumber { .. }
        | QueueCommand::ApplyPlan { .. }
        | QueueCommand::UndoPlan { .. }
        | QueueCommand::RetireQueue { .. }
        | QueueCommand::AnchorWall { .. }
        | QueueCommand::PutCalendar { .. }
        | QueueCommand::RemoveCalendar { .. }
        | QueueCommand::PutTenant { .. }
        | QueueCommand::RemoveTenant { .. }
        | QueueCommand::ChangeList { .. }
        | QueueCommand::SetSiteCap { .. }
        | QueueCommand::RemoveSkill { .. }
        | QueueCommand::EnqueueWritten { .. }
        | QueueCommand::CallBack { .. }
        | QueueCommand::ChangeSettings { .. }
        | QueueCommand::RemoveTrunk { .. }
        | QueueCommand::RemovePhone { .. }
        | QueueCommand::RemoveFlow { .. }
        | QueueCommand::RemoveTeam { .. }
        | QueueCommand::RemoveCampaign { .. }
        | QueueCommand::RemoveForm { .. }
        | QueueCommand::SetWall { .. } => false,
    }
}
