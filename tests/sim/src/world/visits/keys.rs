//! Compares the keys that the cluster or a lone site counts with those that a caller pressed.

use std::collections::BTreeSet;

use tandem_cluster::visits::{Visit, VisitEvent, VisitReport, VisitState};
use tandem_flow::walk::{HIDDEN, Phase};
use tandem_form::card::{card_lengths, has_card_form, has_card_number};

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
    presses: Vec<Press>,
    /// Keys that have passed no relay and not counted yet. They have no numbers.
    pub signalled: Vec<char>,
    /// The steps in which any side has told the caller that keys may be lost.
    warned_in: BTreeSet<String>,
}

/// How far one side, the cluster or a lone site, has followed them.
#[derive(Debug, Default)]
pub(super) struct Counted {
    /// The first press behind the last one that it has counted.
    next: usize,
    /// The first press since it has decided on its playing. The other side may have had one with the same serial before.
    playing_from: usize,
    /// The caller was told in this step that keys may be lost.
    was_warned: bool,
}

impl Keys {
    pub(super) fn pressed(&mut self, press: Press) {
        self.presses.push(press);
    }

    /// The caller has come to a side that is behind, and hears its step from the beginning. What they pressed before was
    /// meant for the other side.
    pub(super) fn begin_again(&mut self) {
        for reached in self.presses.iter_mut().filter_map(|press| press.reached.as_mut()) {
            reached.playing = None;
        }
    }

    /// Where a side goes on that has got this visit from another.
    pub(super) fn counted_in(&self, visit: &Visit) -> Counted {
        let is_last = |press: &Press| press.reached.is_some_and(|at| at.number == visit.heard.key);
        Counted {
            next: self.presses.iter().rposition(is_last).map_or(0, |at| at + 1),
            playing_from: 0,
            was_warned: visit.walk.phase == Phase::Interrupted
                || self.warned_in.contains(visit.walk.step.as_str()),
        }
    }

    /// Judges the report that an entry took. `session` is the caller's now.
    pub(super) fn judge(
        &mut self,
        counted: &mut Counted,
        before: &Visit,
        after: &Visit,
        report: Option<&VisitReport>,
        session: Option<(usize, u64)>,
    ) -> Option<String> {
        let wrong = report.and_then(|report| self.take(counted, before, report, session));
        counted.was_warned = after.walk.phase == Phase::Interrupted
            || counted.was_warned && before.walk.step == after.walk.step;
        if before.serial != after.serial {
            counted.playing_from = self.presses.len();
        }
        if counted.was_warned {
            self.warned_in.insert(after.walk.step.to_string());
        }
        wrong
    }

    fn take(
        &mut self,
        counted: &mut Counted,
        before: &Visit,
        report: &VisitReport,
        session: Option<(usize, u64)>,
    ) -> Option<String> {
        let listens = before.state == VisitState::Flow
            && matches!(before.walk.phase, Phase::Choosing | Phase::Typing | Phase::TypingSecret);
        let is_amid_digits = listens && before.walk.typed_count() > 0 && !counted.was_warned;
        let open = &self.presses[counted.next..];
        let earlier = counted.playing_from.saturating_sub(counted.next);
        let first_due = |end: usize| {
            open[..end].iter().skip(earlier).find(|press| is_due(press, before, session))
        };
        // The owner reports one `*` in place of the presses that complete a card's number, or give one up.
        if report.news == VisitEvent::Key('*')
            && let Some(at) = end_of_card(open, before, report.so_far.key)
        {
            counted.next += at + 1;
            return None;
        }
        match report.news {
            VisitEvent::Key(key) => {
                let is_it = |press: &Press| {
                    press.reached.is_some_and(|it| it.number == report.so_far.key)
                        && (key == press.key || key == HIDDEN)
                };
                let Some(at) = open.iter().rposition(is_it) else {
                    if let Some(at) =
                        self.signalled.iter().position(|sent| key == *sent || key == HIDDEN)
                    {
                        self.signalled.remove(at);
                        return None;
                    }
                    return Some(format!("{key} counts twice, late, or without being pressed"));
                };
                let skipped = &open[..at];
                counted.next += at + 1;
                let is_missed = is_amid_digits && at > 0 || listens && first_due(at).is_some();
                is_missed.then(|| format!("{key} counts, and not {skipped:?}"))
            }
            VisitEvent::Played { serial } if listens && serial == before.serial => {
                let missed = first_due(open.len())?;
                Some(format!("the wait for keys is over, and {missed:?} does not count"))
            }
            _ => None,
        }
    }
}

/// The place of the press with this number, if the presses up to it make the typed digits a card's number, right or
/// mistyped, or give one up behind its issuer's eight digits.
fn end_of_card(open: &[Press], visit: &Visit, number: u64) -> Option<usize> {
    let at = open.iter().rposition(|press| press.reached.is_some_and(|it| it.number == number))?;
    let mut entry = visit.walk.typed.0.clone();
    entry.extend(open[..=at].iter().map(|press| press.key));
    let digits = entry.strip_suffix(['#', '*']).unwrap_or(&entry);
    let is_number = digits.bytes().all(|key| key.is_ascii_digit());
    let is_given_up =
        entry.ends_with('*') && digits.len() > 8 && !card_lengths(digits.as_bytes()).is_empty();
    (has_card_number(&entry) || is_number && (has_card_form(digits) || is_given_up)).then_some(at)
}

/// True for a press that is meant for the visit's step, during its playing, in the session that the call still has.
fn is_due(press: &Press, visit: &Visit, session: Option<(usize, u64)>) -> bool {
    (!press.is_secret || visit.walk.phase == Phase::TypingSecret)
        && press
            .reached
            .is_some_and(|it| Some(it.session) == session && it.playing == Some(visit.serial))
}
