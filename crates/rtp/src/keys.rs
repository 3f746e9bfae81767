//! A leg's key presses, by RTP or by signalling: each counts once, gets a number, and is kept until the
//! owner has dealt with it.
//!
//! What does not live here: reading presses out of packets ([`crate::dtmf`]), and passing them on to
//! peers ([`crate::session`]).

use std::collections::VecDeque;

use crate::{
    dtmf::{Digit, DtmfEvent},
    limits::{KEY_TWINS_APART_US, KEYS_KEPT_MAX},
    time::MonotonicTime,
};

/// A press as the owner is told of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeyPress {
    /// From 1, rising within a leg.
    pub number: u64,
    pub digit: Digit,
    /// How long it was held, in milliseconds.
    pub duration_ms: u32,
}

/// A key that came by SIP INFO.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SignalledKey {
    /// Of its request.
    pub cseq: u32,
    pub digit: Digit,
    /// In milliseconds; 0: not said.
    pub duration_ms: u32,
}

/// What the owner says about a leg's keys.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KeysDescription {
    /// It has dealt with the presses up to this number. `None`: it never says so, and nothing is kept for it.
    pub done: Option<u64>,
    /// New presses get higher numbers.
    pub numbered: u64,
    /// By rising CSeq.
    pub signalled: Vec<SignalledKey>,
    /// The phone is an agent's, whose commands the peers must not get.
    pub has_commands: bool,
}

/// How a press came.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum KeySource {
    Rtp,
    Signalling,
}

/// The presses of one leg.
#[derive(Default)]
pub(crate) struct Keys {
    numbered: u64,
    reported: u64,
    done: Option<u64>,
    kept: VecDeque<KeyPress>,
    last_cseq: Option<u32>,
    /// Recent presses that came one way only so far.
    single: VecDeque<(KeySource, Digit, MonotonicTime)>,
}

impl Keys {
    /// Follows the owner's counts.
    pub(crate) fn follow(&mut self, owner: &KeysDescription) {
        self.done = owner.done;
        self.numbered = self.numbered.max(owner.numbered).max(owner.done.unwrap_or(0));
        self.forget_done();
    }

    /// Has the kept presses reported once more, for a new owner.
    pub(crate) fn report_again(&mut self) {
        self.reported = 0;
    }

    /// True the first time that a signalled key is seen.
    pub(crate) fn takes(&mut self, key: &SignalledKey) -> bool {
        let is_new = Some(key.cseq) > self.last_cseq;
        self.last_cseq = self.last_cseq.max(Some(key.cseq));
        is_new
    }

    /// Notes a press that begins. True when it came the other way already.
    pub(crate) fn is_twin(&mut self, now: MonotonicTime, way: KeySource, digit: Digit) -> bool {
        self.single.retain(|(_, _, at)| now.micros_since(*at) < KEY_TWINS_APART_US);
        let twin = self.single.iter().position(|(other, same, _)| *other != way && *same == digit);
        match twin {
            Some(at) => drop(self.single.remove(at)),
            None => push_bounded(&mut self.single, (way, digit, now)),
        }
        twin.is_some()
    }

    /// Notes that a key is still held: phones signal a press when it ends.
    pub(crate) fn still_held(&mut self, now: MonotonicTime, digit: Digit) {
        if let Some((KeySource::Rtp, held, at)) = self.single.back_mut()
            && *held == digit
        {
            *at = now;
        }
    }

    /// Gives a press the next number.
    pub(crate) fn count(&mut self, DtmfEvent { digit, duration_ms }: DtmfEvent) {
        self.numbered = self.numbered.saturating_add(1);
        push_bounded(&mut self.kept, KeyPress { number: self.numbered, digit, duration_ms });
    }

    /// Hands out, in order, what the owner has not been told.
    pub(crate) fn report(&mut self, tell: impl FnMut(KeyPress)) {
        if self.reported == self.numbered {
            return;
        }
        self.kept().filter(|press| press.number > self.reported).for_each(tell);
        self.reported = self.numbered;
        self.forget_done();
    }

    /// What the owner has not dealt with, in order.
    pub(crate) fn kept(&self) -> impl Iterator<Item = KeyPress> {
        self.kept.iter().copied()
    }

    fn forget_done(&mut self) {
        let done = self.done.unwrap_or(self.reported);
        self.kept.retain(|press| press.number > done);
    }
}

fn push_bounded<T>(queue: &mut VecDeque<T>, item: T) {
    if queue.len() >= KEYS_KEPT_MAX {
        queue.pop_front();
    }
    queue.push_back(item);
}
