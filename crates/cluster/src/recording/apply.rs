//! Begins, follows and ends recordings, and adds facts to their catalog.

use tandem_routing::{
    command::Event,
    entity::{Contact, ContactState, EndReason},
    name::{CallerNumber, Name},
    settings::{RecordingRules, center::QUOTA_RECORDINGS_S},
    table::{Row, RowChange, Was},
    time::Millis,
};

use super::{
    About, DAY_MS, MOVE_TAKES, Missed, Progress, RecordedDay, Recording, RecordingCommand,
    RecordingEvent, Scene, UnfitStore,
    catalog::{Fact, Stored},
    monitoring::CallMonitoring,
};
use crate::{
    calls::{
        conversation::Stage,
        leg::{EndCause, Leg, LegPhase},
    },
    command::{Outcome, Rejection, Reply},
    feed::What,
    ids::{ContactId, NodeId, TenantId},
    limits::{SCENES_MAX, STORED_PER_COMMAND_MAX},
    machine::Machine,
};

impl Machine {
    /// Why a tenant's next recording could not be stored.
    pub(crate) fn obstacle_to_recording(&self, tenant: TenantId) -> Option<Missed> {
        let quota = self.queue.quota_of(tenant, &QUOTA_RECORDINGS_S);
        if quota.is_some_and(|seconds| self.recorded_length(tenant).0 >= seconds * 1_000) {
            return Some(Missed::Quota);
        }
        self.keepers_for(tenant, ContactId::default(), &[]).is_empty().then_some(Missed::NoStore)
    }

    /// False when the quota is used up. Without a keeper it begins all the same, with a gap until one is there.
    pub(crate) fn begin_recording(&mut self, contact: &Contact, rules: &RecordingRules) -> bool {
        let (id, tenant, now) = (contact.id, contact.tenant, self.now());
        if self.obstacle_to_recording(tenant) == Some(Missed::Quota) {
            self.tell_of_recording(tenant, id, RecordingEvent::Missed(Missed::Quota));
            return false;
        }
        let queue =
            self.queue.queues().get(&contact.queue).expect("a contact has a queue").name.clone();
        let about = About {
            contact: id,
            tenant,
            queue,
            caller: contact.caller.clone(),
            called: contact.called.clone(),
            began: self.utc_at(now),
            began_in_log: now,
            keep_days: rules.keep_days,
            was_told: !rules.notice.is_empty(),
        };
        let keepers = self.keepers_for(tenant, id, &[]);
        self.tell_of_recording(tenant, id, RecordingEvent::Begun);
        if keepers.is_empty() {
            self.tell_of_recording(tenant, id, RecordingEvent::Missed(Missed::NoStore));
        }
        let (before, progress) = (Millis(0), Progress::Running { since: now });
        self.recordings.insert(Recording {
            about,
            before,
            progress,
            keepers,
            is_required: rules.is_required,
            scenes: Vec::new(),
            relays: Vec::new(),
        });
        true
    }

    /// Brings a contact's recording into line with its legs, and with the nodes that can keep it.
    pub(crate) fn follow_recording(&mut self, id: ContactId, events: &mut Vec<Event>) {
        let Some(before) = self.recordings.get(&id).filter(|row| !row.is_ended()) else { return };
        let (mut row, now, tenant) = (before.clone(), self.now(), before.about.tenant);
        let Some(scene) = self.scene_of(id, tenant) else { return self.end_recording(id) };
        let length = row.length(now);
        let is_on_the_line = self.callers_leg(id).is_some_and(|leg| leg.phase == LegPhase::Active);
        match (row.progress, is_on_the_line) {
            (Progress::Running { .. }, false) => {
                (row.before, row.progress) = (length, Progress::OffTheLine)
            }
            (Progress::OffTheLine, true) => row.progress = Progress::Running { since: now },
            _ => {}
        }
        let is_talk = matches!(scene, Scene::Agent(_) | Scene::Member { .. } | Scene::Outside);
        if row.scenes.last().is_none_or(|(_, last)| *last != scene) && row.scenes.len() < SCENES_MAX
        {
            row.scenes.push((length, scene));
        }
        if let Some(media) = self.line_of(id).and_then(Leg::media) {
            let is_paused = self.monitorings.get(&id).is_some_and(CallMonitoring::is_paused)
                || self.is_recording_withheld(id)
                || !is_talk && self.has_private_hold(id);
            for relay in self.relays_left_behind(id, &media.relay) {
                if row.relays.iter().all(|(known, _)| *known != relay) {
                    row.relays.push((relay, length));
                }
            }
            row.follow_relay(media.relay, if is_paused { length } else { length + MOVE_TAKES });
        }
        self.follow_rules(&mut row);
        row.keepers = self.keepers_for(tenant, id, &row.keepers);
        let (is_lost, must_end) = (
            row.keepers.is_empty() && !before.keepers.is_empty(),
            row.keepers.is_empty() && row.is_required,
        );
        if row != *before {
            self.recordings.insert(row);
        }
        if is_lost {
            self.tell_of_recording(tenant, id, RecordingEvent::Missed(Missed::NoStore));
        }
        if must_end && is_on_the_line {
            self.end_unrecorded(id, events);
        }
    }

    /// The relays of a site that is away, and from which the caller has moved to `present`. That site may record on, and
    /// knows of no pause that begins here (invariant V2).
    fn relays_left_behind(&self, id: ContactId, present: &Name) -> Vec<Name> {
        let Some(contest) = self.contests().get(&id) else { return Vec::new() };
        if self.is_alone()
            || self.node_of_relay(present).is_none_or(|node| node.site == contest.site)
        {
            return Vec::new();
        }
        let there = self.nodes().iter().filter(|node| node.site == contest.site);
        there.filter_map(|node| Some(node.relay.as_ref()?.id.clone())).collect()
    }

    /// Gives a recording the rules of the queue in which its caller talks now.
    fn follow_rules(&self, row: &mut Recording) {
        let id = row.about.contact;
        let Some(contact) = self.queue.contacts().get(&id) else { return };
        let is_required = self.rules_of(id).is_some_and(|rules| rules.is_required);
        if !matches!(contact.state, ContactState::Connected { .. }) {
            // A caller who waits is free of the queue that they have left, and not yet bound by the next.
            row.is_required &= is_required;
            return;
        }
        row.is_required = is_required;
        // A change of the first queue's own keeping applies only to later recordings.
        let others = self.queues_of_talk(id).filter(|queue| queue.name != row.about.queue);
        let rules = others.filter_map(|queue| self.queue.recording_rules(queue));
        row.about.keep_days =
            rules.map(|rules| rules.keep_days).fold(row.about.keep_days, u64::max);
    }

    /// Ends a call that must not go on without its recording.
    pub(crate) fn end_unrecorded(&mut self, id: ContactId, events: &mut Vec<Event>) {
        if self.queue.contacts().contains(&id) {
            self.end_contact(id, EndReason::Failed, events);
        } else {
            self.end_legs(id, EndCause::Failed);
            self.close_conversation(id, events);
        }
        self.end_recording(id);
    }

    /// `None` when the contact is over, unless its caller still talks with an outside party.
    fn scene_of(&self, id: ContactId, tenant: TenantId) -> Option<Scene> {
        let Some(contact) = self.queue.contacts().get(&id) else {
            return matches!(self.conversations().get(&id)?.stage, Stage::Outside(_))
                .then_some(Scene::Outside);
        };
        Some(match contact.state {
            ContactState::Connected { .. } if self.aside_of(id).is_some() => Scene::Flow,
            ContactState::Connected { .. } if contact.on_hold.is_some() => Scene::Hold,
            ContactState::Connected { agent, .. } => {
                let own = self.queue.agents().get(&agent).filter(|row| row.tenant == tenant);
                match own.map(|row| (row.name.clone(), self.queue.team_of(row))) {
                    Some((agent, Some(team))) => Scene::Member { agent, team },
                    own => Scene::Agent(own.map(|(agent, _)| agent)),
                }
            }
            _ => Scene::Queue(self.queue.queues().get(&contact.queue)?.name.clone()),
        })
    }

    pub(crate) fn end_recording(&mut self, id: ContactId) {
        let now = self.now();
        let Some(made) =
            self.recordings.get(&id).filter(|row| !row.is_ended()).map(|row| row.made(now))
        else {
            return;
        };
        self.recordings.update(&id, |row| {
            (row.before, row.progress) = (made.length, Progress::Ended { at: now })
        });
        self.add_to_catalog(made);
    }

    pub(crate) fn count_recorded(&mut self, mut day: RecordedDay) {
        let (tenant, today) = (day.tenant, self.utc_at(self.now()).0 / DAY_MS);
        let oldest = self
            .recorded_days
            .iter_from(&(tenant, 0))
            .next()
            .map(|row| (row.tenant, row.expires_on));
        if let Some(key) = oldest.filter(|(of, expires_on)| *of == tenant && *expires_on < today) {
            self.recorded_days.remove(&key);
        }
        day.length +=
            self.recorded_days.get(&(tenant, day.expires_on)).map_or(Millis(0), |row| row.length);
        self.recorded_days.insert(day);
    }

    /// Gives back what a recording has taken of its tenant's quota.
    pub(crate) fn free_recorded(&mut self, tenant: TenantId, day: &RecordedDay) {
        self.recorded_days.update(&(tenant, day.expires_on), |row| {
            row.length = Millis(row.length.0.saturating_sub(day.length.0));
        });
    }

    pub(crate) fn recording_command(
        &mut self,
        proposer: NodeId,
        command: &RecordingCommand,
    ) -> Outcome {
        match *command {
            RecordingCommand::ReportStored(ref all) if all.len() > STORED_PER_COMMAND_MAX => {
                return Err(Rejection::Malformed(
                    "too many recordings are reported at once".into(),
                ));
            }
            RecordingCommand::ReportStored(ref all) => {
                all.iter().for_each(|(contact, stored)| self.note_stored(*contact, stored))
            }
            RecordingCommand::Adopt(ref made) => {
                self.add_fact(made.about.contact, &Fact::Made(made.clone()))
            }
            RecordingCommand::ReportStore(Some(cause)) => {
                self.unfit_stores.insert(UnfitStore { node: proposer, cause })
            }
            RecordingCommand::ReportStore(None) => _ = self.unfit_stores.remove(&proposer),
            RecordingCommand::Storage(ref command) => return self.storage_command(command),
            RecordingCommand::ConfirmRestore => self.confirm_restore(),
            RecordingCommand::CountLostTime => self.count_lost_time(),
            RecordingCommand::Hold { contact, .. } => self.add_fact(contact, &Fact::Held),
            RecordingCommand::LiftHold { contact, .. } => self.add_fact(contact, &Fact::HoldLifted),
            RecordingCommand::Erase { tenant, contact, stretch, ref frees } => {
                if let Some(day) = frees {
                    self.free_recorded(tenant, day);
                }
                self.add_fact(contact, &Fact::Erased(stretch));
                self.tell_of_recording(tenant, contact, RecordingEvent::Erased);
            }
        }
        Ok(Reply::Done)
    }

    fn note_stored(&mut self, contact: ContactId, stored: &Stored) {
        match self.recordings.get(&contact) {
            Some(row) if !row.is_ended() => return,
            Some(row) => {
                let gaps =
                    Millis(stored.gaps.iter().map(|gap| gap.to.0.saturating_sub(gap.from.0)).sum());
                self.tell_of_recording(
                    row.about.tenant,
                    contact,
                    RecordingEvent::Ready { length: row.before, gaps },
                );
                self.recordings.remove(&contact);
            }
            // A copy was repaired.
            None => {}
        }
        self.add_fact(contact, &Fact::Stored(stored.clone()));
    }

    pub(crate) fn add_fact(&mut self, contact: ContactId, fact: &Fact) {
        let (key, value) = fact.stored(contact, self.queue.counters().ordinal, self.now());
        self.history_rows.push(RowChange { key, value: Some(value), was: Was::Present });
    }

    pub(crate) fn tell_of_recording(
        &mut self,
        tenant: TenantId,
        contact: ContactId,
        event: RecordingEvent,
    ) {
        self.tell_feed(tenant, What::Recording { contact, event });
    }

    pub(crate) fn forget_ended_recordings(&mut self) {
        for id in
            self.recordings.iter().filter(|row| row.is_ended()).map(Row::key).collect::<Vec<_>>()
        {
            self.recordings.remove(&id);
        }
    }

    /// A recording keeps its row until its copies are confirmed, and that may be after its caller's erasure.
    pub(crate) fn forget_caller_of_ended_recordings(&mut self, is_theirs: impl Fn(&About) -> bool) {
        let theirs = self.recordings.iter().filter(|row| row.is_ended() && is_theirs(&row.about));
        for id in theirs.map(Row::key).collect::<Vec<_>>() {
            self.recordings.update(&id, |row| row.about.caller = CallerNumber::default());
        }
    }

    /// Takes a recording that has ended at a lone site.
    pub(crate) fn take_ended_recording(&mut self, row: Recording) {
        self.add_to_catalog(row.made(self.now()));
        self.recordings.insert(row);
    }
}
