//! The one replicated machine: the queue, legs, bindings, nodes and what makes commands apply once.
//!
//! [`Machine::apply`] takes one log entry. It cannot wait, read a clock or draw a number. Each
//! command of an entry applies alone: it is checked before it changes anything, and a panic inside
//! it is caught, undone and recorded as [`Rejection::Bug`] on every node alike
//! (`docs/adr/0005-containment-of-a-panicking-command.md`). What commands do is in `apply/`; what makes
//! them apply once, in `once`.

use std::{
    collections::BTreeSet,
    fmt,
    panic::{AssertUnwindSafe, catch_unwind},
};

pub use tandem_routing::versions::MACHINE_VERSION;
use tandem_routing::{
    command::Event,
    digest::Digest,
    state::State as Queue,
    table::RowChange,
    time::{ClusterTime, UtcMillis},
};

use crate::{
    access::{
        AllowedHost, FormerTenant, Hire, Provider, Token, TokenCreator, User, VersionAuthors,
        WebAddress, Webhook, WebhookHeader, WrongCodes,
    },
    alerts::{Alert, AlertRule},
    alone::{
        AgentGaps, AwayAgent, Charges, Contest, ContestOrigin, CountedEnds, EarlierBinding,
        FormerStandby, HourBefore, Standby, Stint, TimeOff,
    },
    calls::{
        binding::{Binding, Credential},
        conference::Conference,
        conversation::Conversation,
        leg::Leg,
        passed::Passed,
        phone::{Pin, Seat},
        streams::LegStreams,
        trunk::{TrunkLeg, TrunkPassword, TrunkReport},
    },
    campaigns::{Campaign, LastDial, attempt::Attempt, partial::PartialRefusal},
    command::{Batch, BatchError, Command, EncodedOutcomes, Envelope, Outcome, Rejection},
    configuration::ConfigurationVersion,
    conversion::Conversion,
    declared::machine_tables,
    drills::{Drill, DrillSchedule, EncryptedTestCalls, StepReport, TestCalls},
    feed::{Draft, head::FeedHead},
    figures::{NumberInterval, OpenQuarter, refusals::RefusedCalls, teams::TeamInterval},
    forms::{DrawnWeek, Library, ReviewTask},
    history::quality::LatestQuality,
    history::{
        EndedContact,
        clock::FormerClock,
        erasure::Erasure,
        record::{Passage, PassedTeams},
        shelves::Shelf,
    },
    ids::{Epoch, GroupId, LegId, NodeId},
    index::Index,
    lift::{self, Tail},
    limits::{DIGEST_EVERY, TAKEOVER_WORK_MAX},
    node::{Checkpoint, Header, IdempotencyRow, Node, OutboundTrunk, ReplyRow, Window},
    once::Admission,
    outgoing::{
        InternalLeg, Outgoing, OutgoingInterval, OutsideLeg, Promise, Ranges, Usage,
        consulted::ConsultedEmergency,
        emergency::EmergencyCall,
        registers::{Register, RegisteredCaller},
        running::RunningEmergency,
    },
    planning::{Mark, Pattern, PlanningSettings, downtime::Downtime, imports::Import},
    prompt::{Part, Prompt, Sound},
    recording::{
        RecordedDay, Recording, UnfitStore,
        monitoring::{CallMonitoring, SupervisionAuthor, Supervisor},
        storage::{Storage, UnsentErasure},
    },
    restoring::{FormerCluster, Restored},
    saved_reports::{MailServer, SavedReport},
    schedule::Schedule,
    visits::{Announcement, RecordedPart, StoredMessage, Visit, VisitInterval},
};

/// What one entry came to.
#[derive(Debug, Default)]
pub struct Applied {
    /// What became of each command, in order.
    pub outcomes: EncodedOutcomes,
    /// Rows to write.
    pub changes: Vec<RowChange>,
    /// Rows to append to the history.
    pub history: Vec<RowChange>,
    /// What the shells may have to act on.
    pub effects: Vec<Effect>,
    /// What happened in the queue, in order.
    pub events: Vec<Event>,
    /// The events as consumers read them: rows of the feed, to append to the history.
    pub feed: Vec<RowChange>,
    /// From when on this node's history lacks rows, because a lift has passed over entries that it had not applied.
    pub gap_begins: Option<ClusterTime>,
}

/// How an entry has begun.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Begun {
    /// The machine version in force.
    under: u16,
    clock_said: Option<UtcMillis>,
}

/// Something a shell may have to act on. Repeatable: the state says what should be.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// A leg's row or its goal changed, or the row is gone.
    LegChanged(LegId),
    /// An epoch ended: that process must stop acting for what it owned, and register anew.
    EpochEnded { node: NodeId, epoch: Epoch },
    /// The node should report this digest.
    DigestDue {
        /// The index of the entry after which the digest was taken.
        index: u64,
        digest: Digest,
    },
    /// A node's digest differed from the majority's: it must leave service.
    Diverged {
        node: NodeId,
        /// The index of the entry after which the digest was taken.
        index: u64,
    },
    /// A command panicked and was undone: an alarm.
    Bug {
        /// The ordinal of the command.
        incident: u64,
        /// What the panic said.
        message: String,
    },
}

/// Sees a command before it is applied.
pub type CommandHook = Box<dyn Fn(&Command) + Send + Sync>;
/// Changes the queue after the entry of this index; the header says which machine version is in force.
pub type TamperHook = Box<dyn Fn(u64, &Header, &mut Queue) + Send + Sync>;

/// Places where tests plant faults. All empty in production.
#[derive(Default)]
pub struct Hooks {
    /// Runs inside each command, before it; may panic.
    pub before_command: Option<CommandHook>,
    /// Runs after each entry and may change the queue's state behind the log's back.
    pub tamper: Option<TamperHook>,
}

impl fmt::Debug for Hooks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let set = (self.before_command.is_some(), self.tamper.is_some());
        write!(f, "Hooks{set:?}")
    }
}

// `declared.rs` explains the answers.
machine_tables! {
    /// The replicated machine as a value.
    #[derive(Debug, Default)]
    pub struct Machine {
        tables {
            header: Header { alone: Local, erasure: NoCaller, index: Plain, call: None },
            nodes: Node { alone: Local, erasure: NoCaller, index: Indexed, call: None },
            legs: Leg { alone: Merged, erasure: Passing, index: Indexed, call: Some(Apart, Left, Told) },
            bindings: Binding { alone: Merged, erasure: NoCaller, index: Indexed, call: None },
            credentials: Credential { alone: Read, erasure: NoCaller, index: Plain, call: None },
            replies: ReplyRow { alone: LeftOut, erasure: Passing, index: Plain, call: None },
            idempotency: IdempotencyRow { alone: Local, erasure: Passing, index: Indexed, call: None },
            checkpoints: Checkpoint { alone: LeftOut, erasure: NoCaller, index: Plain, call: None },
            windows: Window { alone: Local, erasure: NoCaller, index: Plain, call: None },
            /// A version must stay whole, so that it can be rolled back to.
            configuration: ConfigurationVersion { alone: Read, erasure: Kept, index: Plain, call: None },
            feed_head: FeedHead { alone: Local, erasure: NoCaller, index: Plain, call: None },
            outbound_trunks: OutboundTrunk { alone: Local, erasure: NoCaller, index: Plain, call: None },
            conversion: Conversion { alone: LeftOut, erasure: NoCaller, index: Plain, call: None },
            conversations: Conversation { alone: Merged, erasure: Passing, index: Indexed, call: Some(Whole, Removed, Told) },
            seats: Seat { alone: Merged, erasure: NoCaller, index: Indexed, call: None },
            pins: Pin { alone: Read, erasure: NoCaller, index: Plain, call: None },
            trunk_legs: TrunkLeg { alone: Merged, erasure: Passing, index: Indexed, call: Some(Whole, Left, Untold) },
            trunk_reports: TrunkReport { alone: Local, erasure: NoCaller, index: Plain, call: None },
            trunk_passwords: TrunkPassword { alone: Read, erasure: NoCaller, index: Plain, call: None },
            passed: Passed { alone: Merged, erasure: Passing, index: Plain, call: Some(Whole, Left, Untold) },
            prompts: Prompt { alone: Local, erasure: NoCaller, index: Plain, call: None },
            sounds: Sound { alone: Local, erasure: NoCaller, index: Indexed, call: None },
            sound_parts: Part { alone: Local, erasure: NoCaller, index: Plain, call: None },
            visits: Visit { alone: Merged, erasure: Passing, index: Indexed, call: Some(Whole, Removed, Told) },
            recorded: RecordedPart { alone: Merged, erasure: Passing, index: Indexed, call: Some(Apart, Left, Untold) },
            announcements: Announcement { alone: Local, erasure: NoCaller, index: Indexed, call: None },
            visit_intervals: VisitInterval { alone: Added, erasure: NoCaller, index: Plain, call: None },
            users: User { alone: Read, erasure: NoCaller, index: Indexed, call: None },
            tokens: Token { alone: Merged, erasure: NoCaller, index: Indexed, call: None },
            provider: Provider { alone: Read, erasure: NoCaller, index: Plain, call: None },
            allowed_hosts: AllowedHost { alone: Read, erasure: NoCaller, index: Plain, call: None },
            webhooks: Webhook { alone: Read, erasure: NoCaller, index: Plain, call: None },
            web_addresses: WebAddress { alone: Read, erasure: NoCaller, index: Plain, call: None },
            version_authors: VersionAuthors { alone: Read, erasure: NoCaller, index: Plain, call: None },
            open_quarter: OpenQuarter { alone: Local, erasure: NoCaller, index: Plain, call: None },
            number_intervals: NumberInterval { alone: Added, erasure: NoCaller, index: Plain, call: None },
            passages: Passage { alone: Merged, erasure: Passing, index: Plain, call: Some(Whole, Removed, Untold) },
            erasures: Erasure { alone: Read, erasure: Passing, index: Plain, call: None },
            schedules: Schedule { alone: Read, erasure: NoCaller, index: Plain, call: None },
            former_clocks: FormerClock { alone: Local, erasure: NoCaller, index: Plain, call: None },
            drills: Drill { alone: Local, erasure: NoCaller, index: Plain, call: None },
            step_reports: StepReport { alone: LeftOut, erasure: NoCaller, index: Plain, call: None },
            drill_schedules: DrillSchedule { alone: Read, erasure: NoCaller, index: Plain, call: None },
            test_calls: TestCalls { alone: Read, erasure: NoCaller, index: Plain, call: None },
            monitorings: CallMonitoring { alone: Merged, erasure: NoCaller, index: Indexed, call: Some(Whole, Left, Told) },
            supervisors: Supervisor { alone: Merged, erasure: NoCaller, index: Indexed, call: Some(Whole, Left, Told) },
            recordings: Recording { alone: Merged, erasure: Passing, index: Plain, call: Some(Unless(Recording::is_ended), Removed, Told) },
            recorded_days: RecordedDay { alone: Local, erasure: NoCaller, index: Plain, call: None },
            unfit_stores: UnfitStore { alone: Read, erasure: NoCaller, index: Plain, call: None },
            stored_messages: StoredMessage { alone: Merged, erasure: Passing, index: Indexed, call: Some(Whole, Removed, Untold) },
            outgoing: Outgoing { alone: Merged, erasure: Passing, index: Plain, call: Some(Whole, Removed, Untold) },
            internal_legs: InternalLeg { alone: Merged, erasure: NoCaller, index: Indexed, call: Some(Whole, Left, Untold) },
            outside_legs: OutsideLeg { alone: Merged, erasure: Passing, index: Indexed, call: Some(Whole, Left, Told) },
            usages: Usage { alone: Merged, erasure: NoCaller, index: Plain, call: None },
            outgoing_intervals: OutgoingInterval { alone: Added, erasure: NoCaller, index: Plain, call: None },
            promises: Promise { alone: LeftOut, erasure: By(Self::cancel_promises_to), index: Indexed, call: None },
            /// An erasure leaves the record of a call for help.
            emergency_calls: EmergencyCall { alone: Read, erasure: Kept, index: Plain, call: None },
            standbys: Standby { alone: Local, erasure: NoCaller, index: Plain, call: None },
            away_agents: AwayAgent { alone: LeftOut, erasure: NoCaller, index: Plain, call: None },
            contests: Contest { alone: Merged, erasure: Passing, index: Plain, call: Some(Apart, Left, Told) },
            stint: Stint { alone: Local, erasure: NoCaller, index: Plain, call: None },
            earlier_bindings: EarlierBinding { alone: Local, erasure: NoCaller, index: Plain, call: None },
            /// A lone node keeps its tallies until it reaches the cluster.
            refused_calls: RefusedCalls { alone: LeftOut, erasure: NoCaller, index: Plain, call: None },
            former_standbys: FormerStandby { alone: Local, erasure: NoCaller, index: Plain, call: None },
            contest_origins: ContestOrigin { alone: Local, erasure: NoCaller, index: Plain, call: None },
            hours_before: HourBefore { alone: Local, erasure: NoCaller, index: Plain, call: None },
            ranges: Ranges { alone: Read, erasure: NoCaller, index: Plain, call: None },
            /// A register protects a caller after their erasure too.
            registers: Register { alone: Read, erasure: Kept, index: Plain, call: None },
            /// Their nodes report them to each side by itself.
            running_emergencies: RunningEmergency { alone: Local, erasure: Passing, index: Plain, call: None },
            consulted_emergencies: ConsultedEmergency { alone: Merged, erasure: NoCaller, index: Plain, call: Some(Whole, Left, Untold) },
            /// A lone site promises no callbacks.
            registered_callers: RegisteredCaller { alone: Local, erasure: NoCaller, index: Plain, call: None },
            hires: Hire { alone: Read, erasure: NoCaller, index: Plain, call: None },
            former_tenants: FormerTenant { alone: Read, erasure: NoCaller, index: Plain, call: None },
            wrong_codes: WrongCodes { alone: Read, erasure: NoCaller, index: Plain, call: None },
            webhook_headers: WebhookHeader { alone: Read, erasure: NoCaller, index: Plain, call: None },
            leg_streams: LegStreams { alone: Merged, erasure: NoCaller, index: Plain, call: Some(Whole, Left, Untold) },
            encrypted_test_calls: EncryptedTestCalls { alone: Read, erasure: NoCaller, index: Plain, call: None },
            storages: Storage { alone: Read, erasure: NoCaller, index: Plain, call: None },
            unsent_erasures: UnsentErasure { alone: LeftOut, erasure: Passing, index: Plain, call: None },
            team_intervals: TeamInterval { alone: Added, erasure: NoCaller, index: Plain, call: None },
            passed_teams: PassedTeams { alone: Merged, erasure: NoCaller, index: Plain, call: Some(Whole, Removed, Untold) },
            alert_rules: AlertRule { alone: Local, erasure: NoCaller, index: Plain, call: None },
            alerts: Alert { alone: Local, erasure: NoCaller, index: Plain, call: None },
            saved_reports: SavedReport { alone: Read, erasure: NoCaller, index: Plain, call: None },
            mail_server: MailServer { alone: Read, erasure: NoCaller, index: Plain, call: None },
            former_cluster: FormerCluster { alone: Read, erasure: NoCaller, index: Plain, call: None },
            latest_qualities: LatestQuality { alone: Read, erasure: NoCaller, index: Plain, call: None },
            conferences: Conference { alone: Merged, erasure: NoCaller, index: Plain, call: Some(Whole, Removed, Told) },
            planning_settings: PlanningSettings { alone: Read, erasure: NoCaller, index: Plain, call: None },
            imports: Import { alone: Read, erasure: NoCaller, index: Plain, call: None },
            marks: Mark { alone: Read, erasure: NoCaller, index: Plain, call: None },
            patterns: Pattern { alone: Read, erasure: NoCaller, index: Plain, call: None },
            downtimes: Downtime { alone: Local, erasure: NoCaller, index: Plain, call: None },
            campaigns: Campaign { alone: Local, erasure: NoCaller, index: Plain, call: None },
            /// The majority records each attempt, also one whose call goes on at a lone site.
            attempts: Attempt { alone: Local, erasure: Passing, index: Indexed, call: None },
            last_dial: LastDial { alone: LeftOut, erasure: NoCaller, index: Plain, call: None },
            libraries: Library { alone: Read, erasure: NoCaller, index: Plain, call: None },
            review_tasks: ReviewTask { alone: Local, erasure: NoCaller, index: Plain, call: None },
            drawn_weeks: DrawnWeek { alone: LeftOut, erasure: NoCaller, index: Plain, call: None },
            restored: Restored { alone: Read, erasure: NoCaller, index: Plain, call: None },
            /// A lone site withholds the figures of the calls that it has from the cluster, so only the cluster needs these.
            counted_ends: CountedEnds { alone: LeftOut, erasure: NoCaller, index: Plain, call: None },
            times_off: TimeOff { alone: Local, erasure: NoCaller, index: Plain, call: None },
            supervision_authors: SupervisionAuthor { alone: Merged, erasure: NoCaller, index: Plain, call: Some(Whole, Left, Untold) },
            token_creators: TokenCreator { alone: Read, erasure: NoCaller, index: Plain, call: None },
            /// Each side notes its own.
            agent_gaps: AgentGaps { alone: LeftOut, erasure: NoCaller, index: Plain, call: None },
            charges: Charges { alone: LeftOut, erasure: NoCaller, index: Plain, call: None },
            partial_refusals: PartialRefusal { alone: LeftOut, erasure: Passing, index: Plain, call: None },
        }
        pub(crate) group: GroupId,
        pub(crate) queue: Queue,
        /// The replies to the running entry's commands. They become rows at its end.
        pub(crate) replied: Vec<ReplyRow>,
        pub(crate) index: Index,
        pub(crate) digest: Digest,
        /// Steps of takeover that the running entry may still do.
        pub(crate) takeover_left: usize,
        pub(crate) effects: Vec<Effect>,
        pub(crate) history: Vec<EndedContact>,
        /// The running entry's other rows of the history: ended visits, outcomes, figures, and records of the audit.
        pub(crate) history_rows: Vec<RowChange>,
        /// Records of the feed that the running entry has made.
        pub(crate) feed: Draft,
        /// A buffer for the running command's records of the feed.
        pub(crate) feed_spare: Draft,
        pub(crate) tail: Tail,
        pub(crate) hooks: Hooks,
    }
}

// --- reading ------------------------------------------------------------------------------------

impl Machine {
    /// An empty machine of this group.
    #[must_use]
    pub fn new(group: GroupId) -> Self {
        Self { group, ..Self::default() }
    }

    /// Plants faults, for tests.
    #[must_use]
    pub fn with_hooks(mut self, hooks: Hooks) -> Self {
        self.hooks = hooks;
        self
    }

    /// Which group this is.
    #[must_use]
    pub fn group(&self) -> GroupId {
        self.group
    }

    /// The queue's state.
    #[must_use]
    pub fn queue(&self) -> &Queue {
        &self.queue
    }

    /// Digest of all rows (R7).
    #[must_use]
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// ClusterTime of the last applied entry.
    #[must_use]
    pub fn now(&self) -> ClusterTime {
        self.queue.now()
    }

    /// When the next deadline is due: the leader proposes `ExpireDue` then.
    #[must_use]
    pub fn next_deadline(&self) -> Option<ClusterTime> {
        let own = self.index.expiries.first().map(|(at, _)| *at);
        [own, self.queue.next_deadline(), self.drain_deadline(), self.promise_deadline()]
            .into_iter()
            .flatten()
            .min()
    }

    /// True when work is left that no deadline announces: the leader proposes `ContinueWork`.
    #[must_use]
    pub fn has_work(&self) -> bool {
        self.queue.has_work()
            || self.has_orphans()
            || self.is_converting()
            || self.has_absence_work()
    }
}

// --- the log's side -----------------------------------------------------------------------------

impl Machine {
    /// Applies one entry. Below the floor it only holds it, until the [lift](crate::lift) comes.
    ///
    /// # Errors
    /// [`BatchError`] when the entry cannot be read or must not be applied: it was written by a newer
    /// program, a newer machine version is in force, or it is damaged. The node must stop and write
    /// nothing of the entry, because going on would diverge.
    pub fn apply(&mut self, index: u64, entry: &[u8]) -> Result<Applied, BatchError> {
        if self.awaits_lift() {
            return self.hold(index, entry);
        }
        // A leader may have proposed its copy before it has heard of another's.
        if lift::is_part(entry) {
            return Ok(Applied::default());
        }
        self.apply_batch(index, &Batch::decode(entry)?)
    }

    pub(crate) fn apply_batch(&mut self, index: u64, batch: &Batch) -> Result<Applied, BatchError> {
        check_version(batch.machine_version)?;
        let last = self.queue.time_of_last_command();
        let begun = self.begin_entry(batch.time);
        if batch.envelopes.is_empty() {
            self.ring_on_after_jump(self.now().since(last));
        }
        let mut applied = Applied::default();
        for envelope in &batch.envelopes {
            check_version(self.header().machine_version)?;
            self.apply_envelope(envelope, &mut applied);
        }
        self.keep_replies();
        // The entry that raises the version is the last that goes by the old rules. A program that does not know
        // the new ones must not write that it has gone beyond it.
        check_version(self.header().machine_version)?;
        if let Some(tamper) = &self.hooks.tamper {
            let header = self.header();
            tamper(index, &header, &mut self.queue);
            self.queue.commit();
        }
        Ok(self.end_entry(index, begun, applied))
    }

    pub(crate) fn begin_entry(&mut self, time: ClusterTime) -> Begun {
        let under = self.header().machine_version;
        self.queue.go_by(under);
        let leaderless_since = self.note_time_without_leader(time);
        self.queue.begin_entry(time);
        if let Some(since) = leaderless_since {
            self.leave_time_to_sites(since);
        }
        self.close_quarters();
        self.write_backlog();
        self.takeover_left = TAKEOVER_WORK_MAX;
        Begun { under, clock_said: self.queue.utc() }
    }

    pub(crate) fn end_entry(&mut self, index: u64, begun: Begun, mut applied: Applied) -> Applied {
        let Begun { under: began_under, clock_said } = begun;
        // The entry that raises the version goes by the old rules.
        if began_under == self.header().machine_version {
            self.keep_former_clock(clock_said);
            self.note_downtime(clock_said);
            self.close_quarters();
        }
        let changed = self.changed_legs();
        applied.effects = std::mem::take(&mut self.effects);
        applied.effects.extend(changed.into_iter().map(Effect::LegChanged));
        applied.history = self.take_history();
        applied.feed = self.take_feed(index);
        self.make_facts(&mut applied);
        debug_assert!(
            applied.history.iter().all(|row| Shelf::of(&row.key).is_some()),
            "a row of the history lies on no shelf; declare one in history/shelves.rs"
        );
        self.take_changes(&mut applied.changes);
        self.go_on_converting(began_under, &mut applied.changes);
        // Readers see the defaults of a raised version at once, as they would on a node that has just loaded its rows.
        self.queue.go_by(self.header().machine_version);
        if index.is_multiple_of(DIGEST_EVERY) {
            applied.effects.push(Effect::DigestDue { index, digest: self.digest });
        }
        applied
    }

    pub(crate) fn apply_envelope(&mut self, envelope: &Envelope, applied: &mut Applied) {
        let outcomes = &mut applied.outcomes;
        let outcome = match self.admit(envelope) {
            Admission::Known(outcome) => {
                outcomes.push(&outcome);
                return;
            }
            Admission::Refused(rejection) => {
                outcomes.push(&Err(rejection));
                return;
            }
            Admission::Settled(outcome) => outcome,
            Admission::New => {
                let outcome = self.apply_contained(envelope, &mut applied.events);
                self.remember_key(envelope, &outcome);
                outcome
            }
        };
        self.remember(envelope, outcomes.push(&outcome));
        self.queue.commit();
        self.commit_tables();
        self.close_quarter_of_former_clock();
    }

    /// Runs one command; a panic inside it is undone and becomes a rejection.
    pub(crate) fn apply_contained(
        &mut self,
        envelope: &Envelope,
        events: &mut Vec<Event>,
    ) -> Outcome {
        self.queue.begin_command();
        let (event_count, effect_count) = (events.len(), self.effects.len());
        let (history_count, feed_mark) = (self.history.len(), self.feed.mark());
        let row_count = self.history_rows.len();
        let incident = self.queue.counters().ordinal.0;
        let run = catch_unwind(AssertUnwindSafe(|| {
            if let Some(hook) = &self.hooks.before_command {
                hook(envelope.command.plain());
            }
            let outcome = self.run(envelope, &envelope.command, events);
            self.follow_command(event_count, events);
            self.note(envelope, events.get(event_count..).unwrap_or_default(), outcome.is_ok());
            outcome
        }));
        run.unwrap_or_else(|panic| {
            self.queue.undo();
            self.undo_tables();
            self.rebuild();
            events.truncate(event_count);
            self.effects.truncate(effect_count);
            self.history.truncate(history_count);
            self.history_rows.truncate(row_count);
            self.feed.cut(feed_mark);
            self.effects.push(Effect::Bug { incident, message: panic_message(&*panic) });
            Err(Rejection::Bug { incident })
        })
    }

    /// Legs whose row, contact, or other side changed in this entry.
    fn changed_legs(&self) -> BTreeSet<LegId> {
        let mut changed = BTreeSet::new();
        let mut contacts: BTreeSet<_> = self.queue.touched_contacts().collect();
        self.add_touched(&mut contacts, &mut changed);
        let attempts = self.attempts();
        contacts
            .extend(attempts.touched().filter_map(|id| attempts.get(id)).map(|row| row.contact));
        contacts.extend(changed.iter().filter_map(|id| self.legs().get(id)).map(|leg| leg.contact));
        for contact in contacts {
            changed.extend(self.index.legs_of(contact));
        }
        changed
    }

    /// Ends a change that came by no entry: the digest follows, and nobody is told.
    pub(crate) fn seal_refounded(&mut self) {
        self.queue.commit();
        self.commit_tables();
        self.effects.clear();
        self.history.clear();
        self.history_rows.clear();
        self.feed = Draft::default();
        self.take_changes(&mut Vec::new());
        self.convert_all();
    }

    fn take_history(&mut self) -> Vec<RowChange> {
        let group = self.group;
        let contacts = std::mem::take(&mut self.history).into_iter().map(|row| row.stored(group));
        contacts.chain(std::mem::take(&mut self.history_rows)).collect()
    }

    fn take_changes(&mut self, changes: &mut Vec<RowChange>) {
        let (group, version) = (self.group, self.header().machine_version);
        let mut digest = self.digest;
        self.queue.take_changes(group, version, &mut digest, changes);
        self.take_table_changes(group, version, &mut digest, changes);
        self.digest = digest;
    }

    /// Every row as it is stored.
    pub fn stored_rows(&self) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> {
        self.queue.stored_rows(self.group).chain(self.rows_of_tables(self.group))
    }

    pub(crate) fn rebuild(&mut self) {
        self.index = self.index_of_tables();
        self.name_those_apart();
        self.name_former_clocks();
        self.name_open_quarter();
    }

    /// True when the indexes are those that the rows give: a check for tests and simulation.
    #[must_use]
    pub fn indexes_are_true(&mut self) -> bool {
        let kept = self.index.clone();
        self.rebuild();
        let fresh = std::mem::replace(&mut self.index, kept);
        self.index == fresh
    }
}

impl PartialEq for Machine {
    /// Two machines are equal when their rows and digests are.
    fn eq(&self, other: &Self) -> bool {
        self.digest == other.digest && self.stored_rows().eq(other.stored_rows())
    }
}

/// A program never applies commands under rules that it does not know (R7).
fn check_version(version: u16) -> Result<(), BatchError> {
    if version <= MACHINE_VERSION { Ok(()) } else { Err(BatchError::NewerMachine { version }) }
}

fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    panic
        .downcast_ref::<&str>()
        .map(|text| (*text).to_owned())
        .or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "a panic without a text".into())
}

/// The key of a row in the history: group, then the contact's id.
#[must_use]
pub fn history_key(group: GroupId, contact: crate::ids::ContactId) -> Vec<u8> {
    Shelf::Contacts.key(group, &tandem_routing::entity::contact_bytes(contact))
}
