//! What recordings and supervisors mean for each leg of a call.
//!
//! |mode|the supervisor hears|and is heard by|
//! |---|---|---|
//! |listen|the mix from the caller's relay|nobody|
//! |whisper|the same|the agent|
//! |join|the caller, and whom the caller hears|the same|
//!
//! While the agent holds the caller, a supervisor who whispers or has joined talks with the agent alone.
//!
//! In a pause the caller's relay sends no mix, and a supervisor who has joined is cut off from both: the agent's relay
//! may not have heard of the pause.

use tandem_routing::time::{ClusterTime, Millis};

use super::{CallMonitoring, Mode, Supervisor};
use crate::{
    calls::{
        conversation::Stage,
        leg::{Leg, LegPhase, LegRole},
    },
    hearing::is_deaf,
    ids::{ContactId, LegId, NodeId},
    machine::Machine,
    recording::Progress,
    view::{Bridge, Goal},
};

/// What a leg's owner does for the recording and the supervisors of its call.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MonitoringView {
    pub capture: Option<Capture>,
    /// They get the mix of what the caller says and hears.
    pub listeners: Vec<Bridge>,
    /// The parties that this leg hears, and that must not hear it.
    pub one_way: Vec<LegId>,
    /// The supervisors among the parties who hear this leg.
    pub joined: Vec<LegId>,
    /// The beginning of a pause that the owner is to report once the relay has stopped.
    pub unconfirmed_pause: Option<ClusterTime>,
    /// The agent hears a beep when this changes.
    pub beep_serial: u32,
    pub pauses: Option<Pauses>,
}

/// Lets the caller's relay tell an owner who has ended a pause from one who has never heard of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pauses {
    pub contact: ContactId,
    /// Rises when a pause ends.
    pub serial: u32,
    /// The whole length of the pause that is under way, if nobody ends it.
    pub length: Option<Millis>,
}

/// A recording as the caller's relay makes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Capture {
    pub contact: ContactId,
    /// When it would have begun if it had never stood still.
    pub began: ClusterTime,
    pub keepers: Vec<NodeId>,
    pub is_paused: bool,
}

impl Machine {
    /// Adds the supervisors to an established leg's goal.
    pub(crate) fn monitor(&self, leg: &Leg, goal: &mut Goal) -> Option<Box<MonitoringView>> {
        let row = self.monitorings.get(&leg.contact)?;
        let mut view = MonitoringView::default();
        let is_callers = leg.role == LegRole::Caller;
        let is_agents = self.agents_leg(leg.contact).is_some_and(|agents| agents.id == leg.id);
        if is_callers {
            view.capture = self.capture_of(row);
            view.pauses = Some(self.pauses_of(row));
            view.unconfirmed_pause =
                row.pause.filter(|pause| !pause.is_confirmed).map(|pause| pause.since);
        }
        // A leg that still rings must know it too, or it would beep for what happened before.
        if matches!(leg.role, LegRole::Agent { .. }) {
            view.beep_serial = row.beep_serial;
        }
        if leg.phase != LegPhase::Active {
            return Some(Box::new(view));
        }
        for supervisor in self.supervisors_of(leg.contact) {
            let joined = self.joined_by(row, supervisor);
            if supervisor.leg == leg.id {
                *goal = self.supervisors_goal(row, supervisor, joined, &mut view);
            } else if let Some(bridge) = self.supervisors_bridge(supervisor) {
                if joined.contains(&leg.id) {
                    // The music of a caller whose agent has fallen silent would drown the supervisor.
                    if is_callers && *goal == Goal::Treat {
                        *goal = Goal::Silence;
                    }
                    view.joined.push(bridge.leg);
                    add_party(goal, bridge);
                } else if is_callers && !row.is_paused() && joined.is_empty() {
                    view.listeners.push(bridge);
                } else if is_agents && supervisor.mode != Mode::Listen {
                    view.one_way.push(bridge.leg);
                    add_party(goal, bridge);
                }
            }
        }
        if is_callers && hears_nobody(goal) && self.has_private_hold(leg.contact) {
            view.listeners.clear();
            view.capture.iter_mut().for_each(|capture| capture.is_paused = true);
        }
        Some(Box::new(view))
    }

    fn pauses_of(&self, row: &CallMonitoring) -> Pauses {
        // This lies above the serials that a relay may still have from a lifted state.
        let serial = row.resumed_serial().saturating_add(super::BEEPS_PER_PAUSE);
        let length = row.pause.map(|pause| pause.until.since(pause.since));
        Pauses { contact: row.contact, serial, length }
    }

    fn capture_of(&self, row: &CallMonitoring) -> Option<Capture> {
        let recording = self.recordings.get(&row.contact)?;
        let Progress::Running { since } = recording.progress else { return None };
        let began = ClusterTime(since.0.saturating_sub(recording.before.0));
        Some(Capture {
            contact: row.contact,
            began,
            keepers: recording.keepers.clone(),
            is_paused: row.is_paused() || self.is_recording_withheld(row.contact),
        })
    }

    fn supervisors_bridge(&self, supervisor: &Supervisor) -> Option<Bridge> {
        // A phone that holds the call may play music into it.
        self.bridge(self.legs().get(&supervisor.leg).filter(|leg| leg.phase == LegPhase::Active)?)
            .filter(|bridge| !is_deaf(bridge.media.direction))
    }

    /// The legs with which a supervisor talks both ways. In a pause there are none.
    fn joined_by(&self, row: &CallMonitoring, supervisor: &Supervisor) -> Vec<LegId> {
        let id = row.contact;
        if supervisor.mode == Mode::Listen || row.is_paused() || self.aside_of(id).is_some() {
            return Vec::new();
        }
        if self.conversations().get(&id).is_some_and(|row| row.stage == Stage::Holding) {
            // A phone that holds the call too may play music into it.
            let talks = |leg: &&Leg| leg.media().is_some_and(|media| !is_deaf(media.direction));
            return self.agents_leg(id).filter(talks).map(|leg| leg.id).into_iter().collect();
        }
        if supervisor.mode != Mode::Join || self.is_on_hold(id) {
            return Vec::new();
        }
        let circle = self.third_of(id).map(|third| self.circle(id, third)).unwrap_or_default();
        if self.callers_leg(id).is_some_and(|caller| circle.contains(&caller.id)) {
            return circle;
        }
        self.callers_leg(id).into_iter().chain(self.agents_leg(id)).map(|leg| leg.id).collect()
    }

    fn supervisors_goal(
        &self,
        row: &CallMonitoring,
        supervisor: &Supervisor,
        mut legs: Vec<LegId>,
        view: &mut MonitoringView,
    ) -> Goal {
        if legs.is_empty() {
            view.one_way.extend(self.callers_leg(supervisor.contact).map(|leg| leg.id));
            legs.clone_from(&view.one_way);
            if supervisor.mode == Mode::Whisper
                || (supervisor.mode == Mode::Join && !row.is_paused())
            {
                legs.extend(self.agents_leg(supervisor.contact).map(|leg| leg.id));
            }
        }
        Goal::Confer(
            legs.into_iter().filter_map(|leg| self.bridge(self.legs().get(&leg)?)).collect(),
        )
    }
}

/// True when the leg gets music or a tone, and no voice.
fn hears_nobody(goal: &Goal) -> bool {
    let holds = |party: &Bridge| is_deaf(party.media.direction);
    match goal {
        Goal::Talk(party) => holds(party),
        Goal::Confer(parties) => parties.iter().all(holds),
        Goal::Treat
        | Goal::Ring(_)
        | Goal::Brief(_)
        | Goal::RingBack
        | Goal::Silence
        | Goal::Return(_)
        | Goal::End { .. } => true,
    }
}

fn add_party(goal: &mut Goal, party: Bridge) {
    match goal {
        Goal::Talk(other) => *goal = Goal::Confer(vec![(**other).clone(), party]),
        Goal::Confer(others) => others.push(party),
        Goal::Silence => *goal = Goal::Confer(vec![party]),
        // The leg hears a tone or music, which cannot be mixed.
        _ => {}
    }
}
