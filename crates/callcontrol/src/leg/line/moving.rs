//! Keeps a browser's call when its line, its relay or its owner is lost.
//!
//! The leg moves to a spare line without asking the browser, which speaks wherever it is spoken to. Without a spare, the
//! leg waits for the browser to name a new line, as it does after a reload. Only the browser's audio shows that it is there.

use std::sync::Arc;

use tandem_cluster::{
    calls::{
        leg::{EndingFrom, LegPhase, LegRole},
        line::{Line, LineName},
    },
    command::LegEnd,
    node::Duty,
    view::LegView,
};

use super::LineSide;
use crate::{
    core::Core,
    io::{Note, Now},
    leg::{
        AudioState, Cause, Leg, LineLeg, Stage, TakeoverStep, TimerKind,
        facts::Fact,
        move_audio::{Destination, OldSession},
        record,
    },
    limits::{BROWSER_RETURNS_WITHIN, EMERGENCY_BROWSER_RETURNS_WITHIN, MEDIA_AGAIN, MEDIA_TRIES},
};

impl LineSide {
    /// For a leg that another node has had; `None` when its peer speaks SIP.
    pub(crate) fn adopted(now: Now, view: &LegView) -> Option<Self> {
        Some(Self {
            is_in_use: view.leg.dialog().is_some(),
            spares: view.spare_lines.iter().cloned().collect(),
            ..Self::new(now.instant, view.leg.line()?)
        })
    }
}

impl Core {
    /// Ends an adopted leg that has only rung, or that is to end. True if it was one.
    pub(crate) fn end_adopted_in_browser(&mut self, leg: &mut LineLeg) -> bool {
        match leg.view.as_ref().map(|view| &view.leg.phase) {
            Some(LegPhase::Active) => return false,
            // The log doubts a phone that a lost node was ringing. It still has the agent's lines if they are there.
            Some(LegPhase::Inviting | LegPhase::Ending { from: EndingFrom::Inviting, .. }) => {
                self.tell(leg, Fact::Alive)
            }
            Some(LegPhase::Ending { from: EndingFrom::Active, .. }) | None => {}
        }
        self.ended(leg, LegEnd::Done);
        true
    }

    /// The relay knows the leg's new owner, or the log doubts the browser. Its audio is the answer.
    pub(crate) fn listen_to_browser(&mut self, now: Now, leg: &mut LineLeg) {
        let Some(takeover) = leg.takeover.as_mut() else { return };
        takeover.step = TakeoverStep::Confirming;
        if takeover.cause == Cause::Adopted {
            let after_ms =
                u64::try_from((now.instant - takeover.began).as_millis()).unwrap_or(u64::MAX);
            self.note(Note::TakeoverKept { leg: leg.id, after_ms });
        }
        if leg.media.audio == AudioState::Receiving {
            self.tell(leg, Fact::Confirmed);
        } else {
            self.await_browser(now, leg);
        }
    }

    /// The browser says during its call which lines it has.
    pub(super) fn browser_has_lines(&mut self, now: Now, leg: &mut LineLeg, lines: Vec<Line>) {
        if !leg.line.take_lines(lines)
            && !leg.line.spares.is_empty()
            && self.may_change_line(now, leg)
        {
            return self.use_next_line(now, leg);
        }
        self.staying_peer_answered(now, leg);
        self.next_exchange(now, leg);
        if leg.is_judged() && !record::is_current(leg) {
            self.tell(leg, Fact::Report);
        }
    }

    /// The relay says that the leg's line has closed. It may mean one that the leg has left.
    pub(crate) fn line_has_closed(&mut self, now: Now, leg: &mut LineLeg, name: &LineName) {
        if leg.line.name == *name {
            self.line_is_lost(now, leg);
        }
    }

    /// The leg's relay has lost its session. If a new `process` answers there, the leg may be on one of its lines already.
    pub(crate) fn session_on_line_is_lost(
        &mut self,
        now: Now,
        leg: &mut LineLeg,
        process: Option<&Arc<str>>,
    ) {
        if process.is_none() {
            return self.line_is_lost(now, leg);
        }
        leg.media.told = None;
        self.sync_media(leg);
    }

    /// The relay of the leg's line does not answer, or refuses the session.
    pub(crate) fn relay_of_line_failed(&mut self, now: Now, leg: &mut LineLeg) {
        let has_spare = !leg.line.spares.is_empty();
        // Audio that flows is worth some more tries.
        let is_given_up = leg.media.failures >= MEDIA_TRIES
            || has_spare && leg.media.audio != AudioState::Receiving;
        if !leg.is_established() && is_given_up {
            return self.line_is_lost(now, leg);
        }
        if leg.is_established() && !self.stays_on_relay(now, leg) {
            if is_given_up && has_spare && self.may_change_line(now, leg) {
                return self.line_is_lost(now, leg);
            }
            self.await_browser(now, leg);
        }
        self.retry_media(now, leg);
    }

    pub(crate) fn line_is_lost(&mut self, now: Now, leg: &mut LineLeg) {
        let is_over = matches!(leg.stage, Stage::Ending(_) | Stage::Over);
        if is_over || !leg.line.is_in_use {
            return;
        }
        leg.line.lose();
        leg.media.falls_silent(now);
        leg.give_up_stay();
        self.use_next_line(now, leg);
    }

    /// Moves the leg to the first of its spare lines, or lets it wait for one.
    pub(super) fn use_next_line(&mut self, now: Now, leg: &mut LineLeg) {
        let may_change = !leg.is_established() || self.may_change_line(now, leg);
        if may_change && let Some(next) = leg.line.spares.pop_front() {
            return self.use_line(now, leg, next);
        }
        if !leg.is_established() {
            return self.browser_is_not_reached(leg);
        }
        self.browser_is_silent(now, leg);
        if !may_change {
            self.set_timer(leg.id, TimerKind::Media, now.instant + MEDIA_AGAIN);
        }
    }

    /// A spare line that had to wait for this node's lease is tried again.
    pub(crate) fn retry_line(&mut self, now: Now, leg: &mut LineLeg) {
        if leg.is_established() && !leg.line.is_in_use {
            self.use_next_line(now, leg);
        }
    }

    fn use_line(&mut self, now: Now, leg: &mut LineLeg, next: Line) {
        let still_works = std::mem::replace(&mut leg.line.is_in_use, true);
        leg.line.name = next.name;
        // The reply to a request in flight is about the line before.
        leg.media.asking.take().map(|ticket| self.tickets.remove(&ticket));
        leg.media.told = None;
        leg.media.falls_silent(now);
        if leg.media.revision == 0 && !leg.is_established() {
            leg.media.relay = next.relay;
        } else if next.relay.id != leg.media.relay.id {
            let old = if still_works { OldSession::Lingers } else { OldSession::EndsAtOnce };
            self.move_audio(now, leg, Destination::Relay(next.relay), old);
        } else {
            // The new line may be one of the relay's next process, which must not send the old stream (M1).
            leg.common.media.begin_stream(now, leg.common.epoch, &mut self.prng);
        }
        self.sync_media(leg);
        if leg.is_established() {
            self.await_browser(now, leg);
        }
    }

    /// Without a lease we may have lost the leg, and a lone site must not take a browser away from the majority.
    fn may_change_line(&self, now: Now, leg: &Leg) -> bool {
        leg.is_local() || self.may_act(now) && leg.may_be_moved() && !leg.is_given_away()
    }

    /// Leaves a relay that is about to end, and then a node that is being emptied.
    pub(crate) fn leave_with_browser(&mut self, now: Now, leg: &mut LineLeg) {
        if !leg.is_established() || !self.may_change_line(now, leg) {
            return;
        }
        let staying =
            leg.line.spares.iter().position(|spare| !self.leaving.contains(&spare.relay.id));
        if self.leaving.contains(&leg.media.relay.id)
            && let Some(next) = staying.and_then(|at| leg.line.spares.remove(at))
        {
            if leg.line.is_in_use {
                leg.carry_message_over(now);
            }
            return self.use_line(now, leg, next);
        }
        // The next owner would not ask the former relay for its part of a message. Each part that the log takes changes the
        // session, and the relay's reply leads here again.
        if leg.has_moved_words_to_tell(now) {
            return;
        }
        let is_settled = leg.takeover.is_none() && leg.media.asking.is_none() && leg.is_judged();
        if self.duty != Duty::Serving && is_settled && leg.view.is_some() && !leg.is_local() {
            self.tell(leg, Fact::GivenAway);
        }
    }

    /// The browser's audio has stopped, or it has no line. An agent's caller hears music meanwhile.
    pub(crate) fn browser_is_silent(&mut self, now: Now, leg: &mut LineLeg) {
        if !leg.is_established() || leg.media.audio == AudioState::Receiving {
            return;
        }
        self.contested_is_silent(leg);
        let role = leg.view.as_ref().map(|view| view.leg.role);
        if matches!(role, Some(LegRole::Agent { .. }))
            && !std::mem::replace(&mut leg.is_reported_silent, true)
        {
            self.tell(leg, Fact::Silent);
        }
        self.await_browser(now, leg);
    }

    /// The time runs from the first sign of trouble, and audio stops it.
    fn await_browser(&mut self, now: Now, leg: &Leg) {
        let wait =
            if leg.is_local() { EMERGENCY_BROWSER_RETURNS_WITHIN } else { BROWSER_RETURNS_WITHIN };
        if !self.timers.is_set((leg.id, TimerKind::Browser)) {
            self.set_timer(leg.id, TimerKind::Browser, now.instant + wait);
        }
    }

    /// The browser has had its time to come back.
    pub(crate) fn browser_is_due(&mut self, now: Now, leg: &mut LineLeg) {
        if leg.media.audio == AudioState::Receiving {
            return;
        }
        // Somebody who has called for help may be unable to speak, or to allow the microphone.
        let goes_on = leg.is_local() && leg.line.is_in_use;
        // A browser finds no node to tell of its new line while none has a lease.
        let could_not_return = !leg.is_local() && !self.could_ask_for(now, BROWSER_RETURNS_WITHIN);
        if goes_on || could_not_return {
            return self.await_browser(now, leg);
        }
        self.hang_up(now, leg, LegEnd::PeerSilent);
    }
}
