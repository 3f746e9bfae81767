//! Tells a caller's relay what to record and who listens, reports a pause once the relay has stopped, and beeps for the agent.

use std::time::{Duration, Instant};
use tandem_cluster::oversight::OversightView;
use tandem_routing::{name::Name, time::ClusterTime};

use super::{AudioState, Leg, TakeoverStep, TimerKind, facts::Fact, media::peer_at};
use crate::{
    core::Core,
    io::{Now, OversightSpec, Tone},
    limits::CUE_LASTS,
    removals::Removals,
};

/// The time in which a relay on another continent hears that a session is removed.
const REMOVAL_TAKES: Duration = Duration::from_millis(300);

/// What the owner keeps of a leg's recording and supervisors.
#[derive(Debug, Default)]
pub(crate) struct OversightSide {
    /// The session was made while this node had no lease. A pause may have begun that it has not heard of.
    pub(crate) is_unsure: bool,
    /// The last cue that the agent has heard. A new owner takes the log's.
    cue: Option<u32>,
    reported_pause: Option<ClusterTime>,
    /// The call has just moved, and the former relay still records what the agent says.
    has_old_session: bool,
}

impl Leg {
    fn oversight_view(&self) -> Option<&OversightView> {
        self.view.as_ref()?.oversight.as_deref()
    }

    /// True while the caller's audio may go to another relay than the leg's, or the log still names another.
    fn is_between_relays(&self, removals: &Removals) -> bool {
        // A former owner may have moved the leg without telling the log. Only the peer's answer, or its audio, shows that.
        let is_in_doubt =
            self.takeover.as_ref().is_some_and(|it| it.step != TakeoverStep::Confirming)
                || self.accepted_socket().is_none()
                || self.media.reinvite_failed;
        let logged = self.view.as_ref().and_then(|view| view.leg.media());
        // A relay that the leg has left also reports audio, for as long as it has its session.
        let is_heard =
            self.media.audio == AudioState::Receiving && removals.of_leg(self.id).next().is_none();
        is_in_doubt && !is_heard
            || self.media.successor.is_some()
            || self.knows_another_socket()
            || self.oversight.has_old_session
            || logged.is_some_and(|media| media.relay != self.media.relay.id)
    }

    /// What a session at this relay is to do.
    pub(crate) fn oversight_spec(&self, at: &Name) -> Option<Box<OversightSpec>> {
        let OversightView { capture, listeners, one_way, joined, .. } = self.oversight_view()?;
        let (mut capture, mut listeners, mut one_way) =
            (capture.clone(), listeners.as_slice(), one_way.clone());
        if self.oversight.is_unsure {
            capture.iter_mut().for_each(|capture| capture.is_paused = true);
            listeners = &[];
            one_way.extend(joined);
        }
        let listeners = listeners.iter().filter_map(|bridge| peer_at(bridge, at)).collect();
        let spec = OversightSpec { capture, listeners, one_way };
        (spec != OversightSpec::default()).then(|| Box::new(spec))
    }
}

impl Core {
    pub(crate) fn follow_cue(&mut self, now: Now, leg: &mut Leg) {
        let cue = leg.oversight_view().map_or(0, |view| view.cue);
        if leg.oversight.cue.replace(cue).is_some_and(|heard| heard < cue) && leg.is_established() {
            leg.asks.tone = Some(Tone::Done);
            self.set_timer(leg.id, TimerKind::Tone, now.instant + CUE_LASTS);
        }
    }

    /// The session at the former relay stays until then, and gets no further description.
    pub(crate) fn note_old_session(&mut self, leg: &mut Leg, until: Instant) {
        if leg.oversight_view().is_some() {
            leg.oversight.has_old_session = true;
            self.set_timer(leg.id, TimerKind::OldSession, until + REMOVAL_TAKES);
        }
    }

    pub(crate) fn old_session_is_gone(&mut self, leg: &mut Leg) {
        leg.oversight.has_old_session = false;
        self.sync_media(leg);
    }

    /// Something has happened that a pause may have waited for.
    pub(crate) fn look_at_pause(&mut self, leg: &mut Leg) {
        if leg.oversight_view().is_some_and(|view| view.unconfirmed_pause.is_some()) {
            self.sync_media(leg);
        }
    }

    /// Call this when the relay has the wanted session. Until the caller has accepted a new relay's socket, their audio
    /// may still go to the old one, which knows of no pause. The same holds for a contested caller who is not heard here.
    pub(crate) fn report_pause(&mut self, leg: &mut Leg) {
        let Some(since) = leg.oversight_view().and_then(|view| view.unconfirmed_pause) else {
            return;
        };
        if !leg.is_between_relays(&self.removals)
            && !leg.awaits_audio()
            && leg.oversight.reported_pause.replace(since) != Some(since)
        {
            self.tell(leg, Fact::Paused(since));
        }
    }
}
