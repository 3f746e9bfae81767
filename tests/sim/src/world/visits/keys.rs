//! Compares the keys that the log counts with those that a caller pressed.

use tandem_cluster::visit::{Visit, VisitEvent, VisitReport, VisitState};
use tandem_flow::walk::{HIDDEN, Phase};

/// Where a press arrived.
#[derive(Debug, Clone, Copy)]
pub(in crate::world) struct Reached {
    /// Which relay, and when it made the session.
    pub session: (usize, u64),
    pub number: u64,
    /// The playing whose end the relay had not reported yet, unless it is a repetition.
    pub playing: Option<u32>,
}

#[derive(Debug)]
pub(super) struct Press {
    pub key: char,
    pub is_secret: bool,
    /// `None`: no relay got it.
    pub reached: Option<Reached>,
}

/// The presses of one call.
#[derive(Debug, Default)]
pub(super) struct Keys {
    /// Those behind the last one that the log has counted.
    open: Vec<Press>,
    /// The caller was told in this step that keys may be lost.
    was_warned: bool,
}

impl Keys {
    pub(super) fn pressed(&mut self, press: Press) {
        self.open.push(press);
    }

    /// Judges the report that an entry took. `session` is the caller's now.
    pub(super) fn judge(
        &mut self,
        before: &Visit,
        after: &Visit,
        report: Option<&VisitReport>,
        session: Option<(usize, u64)>,
    ) -> Option<String> {
        let wrong = report.and_then(|report| self.take(before, report, session));
        self.was_warned = after.walk.phase == Phase::Interrupted
            || self.was_warned && before.walk.step == after.walk.step;
        wrong
    }

    fn take(
        &mut self,
        before: &Visit,
        report: &VisitReport,
        session: Option<(usize, u64)>,
    ) -> Option<String> {
        let listens = before.state == VisitState::Flow
            && matches!(before.walk.phase, Phase::Choosing | Phase::Typing | Phase::TypingSecret);
        let is_amid_digits = listens && before.walk.typed_count() > 0 && !self.was_warned;
        match report.news {
            VisitEvent::Key(key) => {
                let is_it = |press: &Press| {
                    press.reached.is_some_and(|it| it.number == report.so_far.key)
                        && (key == press.key || key == HIDDEN)
                };
                let Some(at) = self.open.iter().rposition(is_it) else {
                    return Some(format!("{key} counts twice, late, or without being pressed"));
                };
                let skipped: Vec<_> = self.open.drain(..=at).take(at).collect();
                let is_missed = |it| is_amid_digits || listens && is_due(it, before, session);
                skipped.iter().any(is_missed).then(|| format!("{key} counts, and not {skipped:?}"))
            }
            VisitEvent::Played { serial } if listens && serial == before.serial => {
                let missed = self.open.iter().find(|it| is_due(it, before, session))?;
                Some(format!("the wait for keys is over, and {missed:?} does not count"))
            }
            _ => None,
        }
    }
}

/// True for a press that is meant for the visit's step, during its playing, in the session that the call still has.
fn is_due(press: &Press, visit: &Visit, session: Option<(usize, u64)>) -> bool {
    (!press.is_secret || visit.walk.phase == Phase::TypingSecret)
        && press
            .reached
            .is_some_and(|it| Some(it.session) == session && it.playing == Some(visit.serial))
}
