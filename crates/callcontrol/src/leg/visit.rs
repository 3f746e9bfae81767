//! A caller in a call flow, or with announcements: tells the log what the relay and the asked program report.
//!
//! Reports go one at a time, and the next one waits until our copy of the log shows the last. So each key is judged by
//! the step that it will reach, and no secret digit can be taken for an open one. Secret digits live only here.
//!
//! A relay that has started anew does not say that it had a session before, and a new owner cannot know. So amid digits
//! the relay keeps the last counted key as a witness. A new owner who does not hear it again knows that keys may be lost.
//! Keys by SIP INFO have no such keeper: until the takeover's re-INVITE, the phone sends them to the lost node.

use std::{
    collections::{BTreeMap, VecDeque},
    time::{Duration, Instant},
};

use tandem_cluster::{
    command::LegEnd,
    visits::{
        HeardSoFar, VisitEvent, VisitReport,
        cards::{Behind, CardCheck},
        playing::{Listens, Question, VisitView},
    },
};
use tandem_flow::{
    play::{Audio, Piece, Play},
    walk::{Answer, HIDDEN},
};
use tandem_routing::name::Name;

use super::{AnyLeg, Leg, Stage, TimerKind, facts::Fact};
use crate::{
    core::{Core, TicketUse},
    io::{Note, Now, Output, RecordedSpec, Secrets, Source, Ticket},
    limits::{
        DIGITS_APART_MAX, LAST_PART_WITHIN, PARTS_FOR_THE_OTHER_SIDE, RECORDED_PER_REPORT_MAX,
        VISIT_NEWS_MAX,
    },
};

/// What a digit is that follows the last one soon, even if their step has ended.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Typing {
    /// A key of its own.
    #[default]
    Nothing,
    /// The same key as in a menu a moment ago: the caller has not heard yet what it means in the queue.
    Choice(char),
    /// Part of a number: it chooses nothing in a queue.
    Number,
    Secret,
}

/// A message that the caller was speaking when their audio moved in order to another relay.
struct MovedMessage {
    /// The serial of its playing.
    serial: u32,
    /// The relay that has its words up to the move.
    from: Name,
    /// Its last part can arrive until then, also behind the reply that its session has ended.
    awaited_until: Instant,
}

/// What the owner keeps of a visit.
#[derive(Default)]
pub(crate) struct VisitSide {
    /// What the log has yet to hear, with the relay's number of each key and recorded part.
    waiting: VecDeque<(VisitEvent, u64)>,
    /// The report that is on its way, until the log has taken it.
    pub(crate) telling: Option<VisitReport>,
    /// What the last report said the caller had heard.
    told: HeardSoFar,
    recorded_seen: u64,
    secrets: BTreeMap<String, String>,
    typing: Typing,
    /// The relay's numbers of the last digit that was part of a number, and of a secret.
    last_typed: Option<u64>,
    last_secret: Option<u64>,
    /// The relay's number of the last digit that was held back, and of which the log knows only that it was typed.
    last_held: u64,
    /// True when the time to type has run out behind such digits. Each of them starts that time anew when the log gets it.
    has_paused: bool,
    /// True from a secret step until the log hears of a key or of a playing's end. An agent may break that step off.
    awaits_secret: bool,
    /// True once a key has come by INFO.
    signals_keys: bool,
    /// The playing during which the leg was taken over, if no key had come by INFO until then.
    taken_over_in: Option<u32>,
    moved_message: Option<MovedMessage>,
    /// The key that the relay of an adopted leg has yet to report again.
    awaited_witness: Option<u64>,
    /// The last `ask` step that we have asked for.
    asked: Option<(u16, Ticket)>,
    /// True while a prompt that counts as played is still heard.
    has_tail: bool,
    /// True from a hang-up in a message until the relay has given up the rest of it. The log must get that before the end.
    pub(super) awaits_last_part: bool,
}

impl std::fmt::Debug for VisitSide {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "VisitSide({} waiting, told {:?})", self.waiting.len(), self.told)
    }
}

impl VisitSide {
    /// True while the relay must keep key presses, because the log may yet want one.
    pub(crate) fn has_keys(&self) -> bool {
        let telling = self.telling.iter().map(|report| &report.news);
        self.waiting
            .iter()
            .map(|(news, _)| news)
            .chain(telling)
            .any(|it| matches!(it, VisitEvent::Key(_)))
    }

    /// True while parts of a recording are in no report yet.
    fn has_waiting_parts(&self) -> bool {
        self.waiting.iter().any(|(news, _)| matches!(news, VisitEvent::Recorded(_)))
    }

    /// The digits that the log has counted, if we have them all.
    fn secrets(&self, view: &VisitView) -> Option<Secrets> {
        let digits = |(step, count): &(String, u8)| {
            Some((step.clone(), self.secrets.get(step)?.get(..usize::from(*count))?.to_owned()))
        };
        view.secrets.iter().map(digits).collect::<Option<_>>().map(Secrets)
    }

    /// The digits that are next in line for the log.
    fn next_digits(&self) -> impl Iterator<Item = char> {
        self.waiting.iter().map_while(|(news, _)| match news {
            VisitEvent::Key(key) if key.is_ascii_digit() => Some(*key),
            _ => None,
        })
    }

    fn check_for_card(&self, view: &VisitView) -> CardCheck {
        let digits: String = self.next_digits().collect();
        match &view.card_guard {
            Some(guard) if view.listens == Listens::ToDigits && !digits.is_empty() => {
                let behind = match self.waiting.get(digits.len()) {
                    None => Behind::NothingYet,
                    Some((VisitEvent::Key('*'), _)) => Behind::Restart,
                    Some(_) => Behind::End,
                };
                guard.check(&digits, behind)
            }
            _ => CardCheck::Report,
        }
    }

    /// Gives the caller their time to type anew, once for the digits that were held back since the last report.
    fn hold_back(&mut self) -> Option<VisitEvent> {
        let (_, last) = self.waiting.back()?;
        (std::mem::replace(&mut self.last_held, *last) != *last).then_some(VisitEvent::TypesOn)
    }

    /// Forgets the end of a playing that is over, unless it ends the digits that were held back.
    fn sort_out_pauses(&mut self, view: &VisitView) {
        let is_held = self.waiting.front().is_some_and(|(news, number)| {
            matches!(news, VisitEvent::Key(_)) && *number <= self.last_held
        });
        let is_typing = view.is_typing && view.listens == Listens::ToDigits;
        let (current, had_paused) = (view.play.serial, self.has_paused && is_typing);
        let mut has_ended = false;
        self.waiting.retain_mut(|(news, _)| {
            let VisitEvent::Played { serial } = news else { return true };
            if had_paused {
                *serial = current;
            }
            has_ended |= *serial == current;
            *serial == current
        });
        self.has_paused = is_held && has_ended;
    }

    /// Drops the rest of a card's number and the key that ends it. The step takes the `*` in their place as a wrong input.
    fn refuse_card(&mut self, so_far: &mut HeardSoFar) -> VisitEvent {
        for _ in 0..=self.next_digits().count() {
            if let Some((VisitEvent::Key(_), number)) = self.waiting.front() {
                so_far.key = so_far.key.max(*number);
                self.waiting.pop_front();
            }
        }
        VisitEvent::Key('*')
    }

    /// The next news that the log wants, and the counts with it.
    fn next(&mut self, view: &VisitView, so_far: &mut HeardSoFar) -> Option<VisitEvent> {
        if self.secrets(view).is_none() {
            return Some(VisitEvent::SecretsLost);
        }
        self.sort_out_pauses(view);
        loop {
            match self.check_for_card(view) {
                CardCheck::Report => {}
                CardCheck::HoldBack => return self.hold_back(),
                CardCheck::Refuse => return Some(self.refuse_card(so_far)),
            }
            let Some((news, number)) = self.waiting.pop_front() else { break };
            match news {
                VisitEvent::Key(key) => {
                    so_far.key = so_far.key.max(number);
                    let is_among = |last: Option<u64>| {
                        key.is_ascii_digit() && last.is_some_and(|last| number <= last)
                    };
                    let is_stray = match view.listens {
                        Listens::To(_) => {
                            is_among(self.last_typed) || self.last_typed == Some(number)
                        }
                        Listens::ToAll | Listens::ToDigits => is_among(self.last_secret),
                        Listens::ToSecret { .. } => false,
                    };
                    if is_stray && view.listens == Listens::ToDigits {
                        return Some(VisitEvent::KeysLost);
                    }
                    if !is_stray && let Some(key) = self.key_for(&view.listens, key) {
                        return Some(VisitEvent::Key(key));
                    }
                }
                VisitEvent::Recorded(mut audio) => {
                    so_far.recorded = number;
                    while let Some((VisitEvent::Recorded(more), number)) = self.waiting.front()
                        && audio.0.len() + more.0.len() <= RECORDED_PER_REPORT_MAX
                    {
                        audio.0.extend(&more.0);
                        so_far.recorded = *number;
                        self.waiting.pop_front();
                    }
                    return Some(VisitEvent::Recorded(audio));
                }
                VisitEvent::Played { .. } if view.play.pieces.is_empty() => {}
                VisitEvent::KeysLost if matches!(view.listens, Listens::To(_)) => {}
                other => return Some(other),
            }
        }
        if let Some(ask) = view.void_ask {
            return Some(VisitEvent::Answer { ask, answer: None });
        }
        let is_over =
            self.typing != Typing::Secret && !matches!(view.listens, Listens::ToSecret { .. });
        (view.may_type_secret && is_over).then_some(VisitEvent::SecretIsOver)
    }

    /// A key as the log may know it; `None` if it means nothing now.
    fn key_for(&mut self, listens: &Listens, key: char) -> Option<char> {
        match listens {
            Listens::To(keys) => keys.contains(&key).then_some(key),
            Listens::ToSecret { step, typed } if key.is_ascii_digit() => {
                let digits = self.secrets.entry(step.clone()).or_default();
                digits.truncate(usize::from(*typed));
                digits.push(key);
                Some(HIDDEN)
            }
            Listens::ToAll | Listens::ToDigits | Listens::ToSecret { .. } => Some(key),
        }
    }
}

impl Leg {
    pub(crate) fn visit_view(&self) -> Option<&VisitView> {
        self.view.as_ref()?.visit.as_deref()
    }

    /// The key that the relay is to keep although the log has it; see the module.
    pub(crate) fn witness(&self) -> Option<u64> {
        let view =
            self.visit_view().filter(|it| it.is_typing && it.listens == Listens::ToDigits)?;
        Some(view.heard.key).filter(|number| *number > 0)
    }

    /// Takes a press that the log has had.
    pub(crate) fn key_repeated(&mut self, number: u64) {
        self.visit.awaited_witness.take_if(|awaited| *awaited == number);
    }

    /// What the relay must know about the recording.
    pub(crate) fn recorded_spec(&self) -> RecordedSpec {
        let logged = self.visit_view().map_or(0, |view| view.heard.recorded);
        let spare = if self.may_record_on_elsewhere() { PARTS_FOR_THE_OTHER_SIDE } else { 0 };
        RecordedSpec {
            done: logged.saturating_sub(spare),
            numbered: logged.max(self.visit.recorded_seen),
        }
    }

    /// True while the other side of a cut may take over a caller who speaks a message.
    fn may_record_on_elsewhere(&self) -> bool {
        self.view.as_ref().is_some_and(|view| view.may_be_kept_alone || view.contested.is_some())
            && self.takes_a_message()
    }

    fn takes_a_message(&self) -> bool {
        let mut pieces = self.visit_view().into_iter().flat_map(|view| &view.play.pieces);
        pieces.any(|piece| matches!(piece, Piece::Record { .. }))
    }

    /// Call this before the audio moves to another relay while the old one still runs.
    pub(super) fn carry_message_over(&mut self, now: Now) {
        let speaking = self.visit_view().filter(|view| view.is_amid_message);
        let from = self.media.relay.id.clone();
        let awaited_until = now.instant + LAST_PART_WITHIN;
        self.visit.moved_message =
            speaking.map(|view| MovedMessage { serial: view.play.serial, from, awaited_until });
    }

    /// True while the log may lack words that the caller has spoken at the relay which they have left.
    pub(super) fn has_moved_words_to_tell(&self, now: Now) -> bool {
        let Some(moved) = &self.visit.moved_message else { return false };
        self.has_moved_message_from(&moved.from)
            && (now.instant < moved.awaited_until || self.visit.has_waiting_parts())
    }

    /// True when the caller has left this relay amid the message that they are still speaking.
    pub(super) fn has_moved_message_from(&self, relay: &Name) -> bool {
        let Some(moved) = &self.visit.moved_message else { return false };
        moved.from == *relay
            && self.visit_view().is_some_and(|view| view.play.serial == moved.serial)
    }

    /// A playing as the relay is to get it. A caller who was moved amid their message has noticed nothing and speaks on, and
    /// a relay records nothing until greeting and beep are over. So those are left out.
    pub(super) fn rest_of_playing(&self, play: &Play) -> Play {
        let mut rest = play.clone();
        let moved = self.visit.moved_message.as_ref();
        if moved.is_some_and(|moved| moved.serial == play.serial) && self.takes_a_message() {
            rest.pieces.retain(|piece| matches!(piece, Piece::Record { .. }));
        }
        rest
    }

    /// The playing that the relay has, while the caller must hear its end before their agent.
    pub(crate) fn tail(&self) -> Option<Source> {
        if !self.visit.has_tail {
            return None;
        }
        let told = self.media.told.as_ref()?;
        matches!(told.source, Source::Play(_)).then(|| told.source.clone())
    }
}

impl Core {
    /// Goes on with the visit of an adopted leg.
    pub(crate) fn adopt_visit(&mut self, now: Now, leg: &mut AnyLeg) {
        leg.visit.awaited_witness = leg.witness();
        if leg.visit_view().is_some_and(|view| view.may_type_secret) {
            self.await_digit(now, leg, Typing::Secret);
        }
        self.doubt_signalled_keys(leg);
    }

    /// The leg has a new session. Its first digits may be the rest of a secret whose beginning no relay has reported.
    pub(crate) fn doubt_relayed_keys(&mut self, now: Now, leg: &mut AnyLeg) {
        if leg.visit.awaits_secret {
            self.await_digit(now, leg, Typing::Secret);
        }
        self.hear(leg, VisitEvent::KeysLost, 0);
    }

    /// Until now, the phone has sent its INFO requests to another node.
    pub(crate) fn doubt_signalled_keys(&mut self, leg: &mut AnyLeg) {
        let Some(view) = leg.visit_view() else { return };
        if view.heard.signals_keys || leg.visit.signals_keys {
            self.hear(leg, VisitEvent::KeysLost, 0);
        } else {
            leg.visit.taken_over_in = Some(view.play.serial);
        }
    }

    /// A key has come by INFO. If it is the first that we know of, the step's real first may have gone to the lost node.
    pub(crate) fn key_signalled(&mut self, leg: &mut AnyLeg) {
        leg.visit.signals_keys = true;
        let playing = leg.visit.taken_over_in.take();
        if leg.visit_view().is_some_and(|view| playing == Some(view.play.serial)) {
            self.hear(leg, VisitEvent::KeysLost, 0);
        }
    }

    /// True for a digit that is typed during a `collect` step, or that goes on with such digits when the step has ended.
    /// Also for the `#` behind them, and for a menu's key that is pressed again.
    pub(crate) fn note_if_typed(
        &mut self,
        now: Now,
        leg: &mut Leg,
        key: char,
        number: u64,
    ) -> bool {
        let before = std::mem::take(&mut leg.visit.typing);
        let typing = match (leg.visit_view().map(|view| &view.listens), before) {
            (Some(Listens::To(_) | Listens::ToAll), Typing::Choice(chosen)) if chosen == key => {
                before
            }
            (Some(Listens::ToAll), Typing::Nothing | Typing::Choice(_)) => {
                self.await_digit(now, leg, Typing::Choice(key));
                return false;
            }
            (_, Typing::Number | Typing::Secret) if key == '#' => Typing::Nothing,
            _ if !key.is_ascii_digit() => return false,
            (Some(Listens::ToSecret { .. }), _) | (_, Typing::Secret) => Typing::Secret,
            (Some(Listens::ToDigits), _) | (_, Typing::Number) => Typing::Number,
            (_, Typing::Nothing | Typing::Choice(_)) => return false,
        };
        leg.visit.last_typed = Some(number);
        if typing == Typing::Secret {
            leg.visit.last_secret = Some(number);
        }
        self.await_digit(now, leg, typing);
        true
    }

    fn await_digit(&mut self, now: Now, leg: &mut Leg, typing: Typing) {
        leg.visit.typing = typing;
        self.set_timer(leg.id, TimerKind::Digit, now.instant + DIGITS_APART_MAX);
    }

    pub(crate) fn typing_is_over(&mut self, leg: &mut AnyLeg) {
        leg.visit.typing = Typing::Nothing;
        self.follow_visit(leg);
    }

    pub(crate) fn played(&mut self, now: Now, leg: &mut AnyLeg, serial: u32, left_ms: u32) {
        if leg.visit.awaits_last_part {
            if leg.visit_view().is_none_or(|view| view.play.serial == serial) {
                self.stop_awaiting_last_part(leg);
            }
            return;
        }
        if left_ms > 0 {
            leg.visit.has_tail = true;
            self.set_timer(
                leg.id,
                TimerKind::Tail,
                now.instant + Duration::from_millis(left_ms.into()),
            );
        }
        self.hear(leg, VisitEvent::Played { serial }, 0);
    }

    pub(crate) fn tail_is_over(&mut self, leg: &mut AnyLeg) {
        leg.visit.has_tail = false;
        self.sync_media(leg);
    }

    pub(crate) fn recorded(&mut self, leg: &mut AnyLeg, number: u64, audio: &Audio) {
        if number > leg.recorded_spec().numbered {
            leg.visit.recorded_seen = number;
            self.hear(leg, VisitEvent::Recorded(audio.clone()), number);
        }
    }

    /// Queues news for the log.
    pub(crate) fn hear(&mut self, leg: &mut AnyLeg, news: VisitEvent, number: u64) {
        // The keys before this one were dropped when the call ended, so it would make another number.
        let is_late = matches!(leg.stage, Stage::Over) && !matches!(news, VisitEvent::Recorded(_));
        if leg.visit_view().is_none() || is_late {
            return;
        }
        if leg.visit.waiting.len() >= VISIT_NEWS_MAX {
            let what =
                format!("{}: too many keys or parts of a recording wait for the log", leg.id);
            return self.note(Note::Unexpected { what });
        }
        // A relay reports the keys that it keeps before all else.
        let is_of_the_relay =
            matches!(news, VisitEvent::Key(_) | VisitEvent::Played { .. } | VisitEvent::KeysLost);
        if leg.visit.awaited_witness.take_if(|_| is_of_the_relay).is_some() {
            leg.visit.waiting.push_back((VisitEvent::KeysLost, 0));
        }
        leg.visit.waiting.push_back((news, number));
        self.follow_visit(leg);
    }

    /// Sends the next report, and asks a program if the caller's step wants that.
    pub(crate) fn follow_visit(&mut self, leg: &mut AnyLeg) {
        let common: &mut Leg = leg;
        let Some(view) = common.view.as_ref().and_then(|view| view.visit.as_deref()) else {
            common.visit.waiting.clear();
            // The phone of an internal call can have another visit later, which counts its reports anew.
            common.visit.told.reports = 0;
            return common.visit.secrets.clear();
        };
        let side = &mut common.visit;
        // After the call only recordings are left, and no step depends on them.
        let is_over = matches!(common.stage, Stage::Over);
        if side.telling.is_some() || view.heard.reports < side.told.reports && !is_over {
            return;
        }
        side.secrets.retain(|step, _| view.secrets.iter().any(|(held, _)| held == step));
        let mut so_far = HeardSoFar {
            reports: view.heard.reports.max(side.told.reports).saturating_add(1),
            key: view.heard.key.max(side.told.key).max(common.keys.done),
            recorded: view.heard.recorded.max(side.told.recorded),
            signals_keys: view.heard.signals_keys || side.signals_keys,
        };
        let is_done = is_over && side.waiting.is_empty();
        side.awaits_secret |= matches!(view.listens, Listens::ToSecret { .. });
        if let Some(news) = (!is_done).then(|| side.next(view, &mut so_far)).flatten() {
            side.awaits_secret &= !matches!(news, VisitEvent::Key(_) | VisitEvent::Played { .. });
            side.told = so_far;
            side.telling = Some(VisitReport { so_far, news });
            // Before the report of the call's end.
            common.facts.push_front(Fact::Visits);
            return self.tell_next(leg);
        }
        let is_new = |it: &&Question| side.asked.is_none_or(|(ask, _)| ask != it.ask) && !is_over;
        if let Some((question, secrets)) =
            view.question.as_ref().filter(is_new).zip(side.secrets(view))
        {
            let ticket = self.ticket(TicketUse::Question(common.id));
            side.asked = Some((question.ask, ticket));
            self.output(Output::Ask { ticket, question: Box::new(question.clone()), secrets });
        }
        self.settle_keys(leg);
    }

    /// The log has taken our report, or will never take it.
    pub(crate) fn visit_told(&mut self, leg: &mut AnyLeg, taken: bool) {
        leg.visit.telling = None;
        if !taken {
            leg.visit.told.reports = leg.visit.told.reports.saturating_sub(1);
        }
        self.follow_visit(leg);
    }

    /// Passes a program's answer on, without anything that could bring secret digits into the log.
    pub(crate) fn program_answered(
        &mut self,
        leg: &mut AnyLeg,
        ticket: Ticket,
        mut answer: Option<Answer>,
    ) {
        let question = leg.visit_view().and_then(|view| view.question.as_ref());
        let Some(question) = question.filter(|it| leg.visit.asked == Some((it.ask, ticket))) else {
            return;
        };
        if let Some(Answer { answer, attributes }) = &mut answer {
            answer.take_if(|answer| !question.answers.contains(answer));
            let tells = |text: &str| {
                let digits: String = text.chars().filter(char::is_ascii_digit).collect();
                leg.visit.secrets.values().any(|secret| digits.contains(secret))
            };
            attributes.retain(|name, value| !tells(name) && !tells(&value.0));
            if let Some(guard) = leg.visit_view().and_then(|view| view.card_guard.as_ref()) {
                attributes.retain(|title, given| guard.keeps(title, given));
            }
        }
        let ask = question.ask;
        self.hear(leg, VisitEvent::Answer { ask, answer }, 0);
    }

    /// The peer has said BYE. People hang up right behind their last word, which is still at the relay then.
    pub(crate) fn end_behind_last_word(&mut self, now: Now, leg: &mut AnyLeg) {
        let speaks = leg.is_established() && leg.takes_a_message();
        leg.visit.awaits_last_part |= speaks;
        self.ended(leg, LegEnd::PeerHungUp);
        if speaks {
            self.set_timer(leg.id, TimerKind::LastPart, now.instant + LAST_PART_WITHIN);
        }
    }

    pub(crate) fn stop_awaiting_last_part(&mut self, leg: &mut AnyLeg) {
        leg.visit.awaits_last_part = false;
        self.clear_timer(leg.id, TimerKind::LastPart);
        self.tell_next(leg);
    }

    /// The call is over: what was recorded still goes to the log, before its end.
    pub(crate) fn end_visit(&mut self, leg: &mut AnyLeg) {
        leg.visit.waiting.retain(|(news, _)| matches!(news, VisitEvent::Recorded(_)));
        self.follow_visit(leg);
    }
}
