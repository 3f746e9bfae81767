//! A visit as the owner of its leg sees it: what to play, which keys to report, and whom to ask.

use std::collections::BTreeMap;

use tandem_flow::{
    graph::Action,
    limits::LEAD_MS,
    play::{Piece, Play, Start, Then},
    speech::Language,
    trail::Personal,
    walk::{Phase, Speech, SpeechEnd},
};
use tandem_routing::{
    flows::Treatment,
    name::{CallerNumber, Name},
};

use super::{HeardSoFar, Visit, VisitState, cards::CardGuard};
use crate::{
    access::AllowedHost,
    calls::{
        conversation::Stage,
        leg::{Leg, LegPhase},
    },
    ids::ContactId,
    machine::Machine,
};

/// What the owner of a caller's leg must do for the caller's visit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VisitView {
    /// What the caller hears while their leg's goal is [`Goal::Treat`](crate::view::Goal::Treat).
    pub play: Play,
    pub heard: HeardSoFar,
    pub listens: Listens,
    /// True while digits are typed that a lost key would falsify.
    pub is_typing: bool,
    /// True while digits of a secret step may still come.
    pub may_type_secret: bool,
    /// True once the log has a part of the message that the caller is speaking.
    pub is_amid_message: bool,
    /// The secret digits that the owner must have: of which step, and how many.
    pub secrets: Vec<(String, u8)>,
    /// `None` unless the caller's step refuses the numbers of payment cards.
    pub card_guard: Option<CardGuard>,
    pub question: Option<Question>,
    /// The count of an `ask` whose step has left the flow. The caller goes on once the log hears that no answer comes.
    pub void_ask: Option<u16>,
    /// True when the caller must be answered, although their number lets them wait unanswered.
    pub needs_answer: bool,
}

/// The keys that the log wants to know of.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Listens {
    To(Vec<char>),
    ToAll,
    /// Every key counts, in a step that collects open digits.
    ToDigits,
    /// To all, but the digits of this step stay with the owner, behind the `typed` that the log has counted.
    ToSecret {
        step: String,
        typed: u8,
    },
}

/// What an `ask` step sends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Question {
    /// Counts the call's `ask` steps.
    pub ask: u16,
    /// The same for each repetition of this request, by whichever node.
    pub key: String,
    pub url: String,
    pub tenant: Name,
    /// The host of the URL, with the token that is sent there.
    pub host: AllowedHost,
    pub timeout_ms: u32,
    /// The answers that the step knows.
    pub answers: Vec<String>,
    pub contact: ContactId,
    pub flow: String,
    pub step: String,
    pub caller: CallerNumber,
    pub called: Name,
    pub language: Language,
    pub attributes: BTreeMap<String, Personal>,
}

impl Machine {
    pub(crate) fn visit_of(&self, leg: &Leg) -> Option<&Visit> {
        let visit = self.visits.get(&leg.contact)?;
        (visit.leg == leg.id && leg.phase == LegPhase::Active).then_some(visit)
    }

    pub(crate) fn visit_view(&self, leg: &Leg) -> Option<Box<VisitView>> {
        let visit = self.visit_of(leg)?;
        let (walk, treatment) = (&visit.walk, self.treatment_of(visit.contact));
        let listens = match (&visit.state, walk.phase) {
            (VisitState::Flow, Phase::Choosing)
            | (VisitState::Rating { .. } | VisitState::Survey(_), _) => Listens::ToAll,
            (VisitState::Flow, Phase::Typing) => Listens::ToDigits,
            (VisitState::Flow, Phase::TypingSecret) => {
                Listens::ToSecret { step: walk.step.clone(), typed: walk.typed_count() }
            }
            (VisitState::Waiting(_), _) => {
                let exit_keys = treatment.iter().flat_map(|treatment| treatment.exit_keys.keys());
                let own_keys = self.decline_key(visit).into_iter().chain(self.opt_out_key(visit));
                Listens::To(exit_keys.copied().chain(own_keys).collect())
            }
            (VisitState::Notice, _) => Listens::To(self.decline_key(visit).into_iter().collect()),
            _ if self.may_skip_greeting(visit) => Listens::To(vec!['#']),
            _ => Listens::To(self.opt_out_key(visit).into_iter().collect()),
        };
        let is_in_line = matches!(visit.state, VisitState::Waiting(_) | VisitState::Talking);
        let then = if is_in_line { self.music(visit, treatment) } else { Then::Silence };
        let (pieces, lead_ms) =
            visit.speech.as_ref().map(|speech| self.pieces(visit, speech)).unwrap_or_default();
        let question = self.question(visit);
        Some(Box::new(VisitView {
            play: Play { serial: visit.serial, start: Start::AfterLast, pieces, lead_ms, then },
            heard: visit.heard,
            listens,
            is_typing: !walk.typed.0.is_empty() && walk.phase != Phase::Interrupted,
            may_type_secret: visit.may_type_secret,
            is_amid_message: matches!(&visit.state, VisitState::Voicemail(draft) if draft.parts > 0),
            secrets: walk.secrets_held(),
            card_guard: self.card_guard(visit),
            void_ask: (is_asking(visit) && question.is_none()).then_some(walk.asks),
            question,
            needs_answer: matches!(
                visit.state,
                VisitState::Flow | VisitState::Voicemail(_) | VisitState::Calling { .. }
            ) || self.hears_notice(visit),
        }))
    }

    /// What this leg is played, if it is that of an agent who is being briefed. The briefing is in the caller's language.
    pub(crate) fn briefing_of(&self, leg: &Leg) -> Option<Play> {
        let stage = &self.conversations().get(&leg.contact)?.stage;
        if !matches!(stage, Stage::Briefing { .. }) || self.agents_leg(leg.contact)?.id != leg.id {
            return None;
        }
        let contact = self.queue.contacts().get(&leg.contact)?;
        let language = self.visits.get(&contact.id).map(|visit| visit.walk.known.language.clone());
        let of_number =
            || Some(self.queue.language_of_number(self.queue.numbers().get(&contact.called)?));
        let language = language.or_else(of_number).unwrap_or_default();
        let names = &self.treatment_of(contact.id)?.briefing;
        let sounds = names.iter().filter_map(|name| self.sound(contact.tenant, &language, name));
        let pieces = sounds.map(Piece::Sound).collect();
        // The agent may become a caller on this leg. A relay plays no serial twice, and a visit's speeches count from 1.
        Some(Play { serial: 0, start: Start::AtOnce, pieces, lead_ms: 0, then: Then::Silence })
    }

    /// What the queue of a live contact does for its callers.
    pub(crate) fn treatment_of(&self, contact: ContactId) -> Option<&Treatment> {
        let queue = self.queue.queues().get(&self.queue.contacts().get(&contact)?.queue)?;
        self.queue.treatment(queue).map(|treatment| &**treatment)
    }

    fn music(&self, visit: &Visit, treatment: Option<&Treatment>) -> Then {
        let sound = |name: &String| self.sound(visit.tenant, &visit.walk.known.language, name);
        let music: Vec<_> =
            treatment.iter().flat_map(|treatment| &treatment.music).filter_map(sound).collect();
        if music.is_empty() { Then::Tune } else { Then::Music(music) }
    }

    /// The pieces of a speech, and how early their end is to be reported.
    fn pieces(&self, visit: &Visit, speech: &Speech) -> (Vec<Piece>, u32) {
        let language = &visit.walk.known.language;
        let names = speech.phrases.iter().flat_map(|phrase| phrase.prompts(language));
        let sounds = names.filter_map(|name| self.sound(visit.tenant, language, &name));
        let mut pieces: Vec<Piece> = sounds.map(Piece::Sound).collect();
        match speech.end {
            SpeechEnd::GoesOn => {
                // A relay reports the end of pieces only.
                pieces.extend(pieces.is_empty().then_some(Piece::Pause { ms: 20 }));
                return (pieces, LEAD_MS);
            }
            SpeechEnd::Pause { ms } => pieces.push(Piece::Pause { ms }),
            SpeechEnd::Greeting { ms } => pieces.push(Piece::Greeting { ms }),
            SpeechEnd::Record { ms } => pieces.extend([Piece::Beep, Piece::Record { ms }]),
        }
        (pieces, 0)
    }

    fn question(&self, visit: &Visit) -> Option<Question> {
        let walk = &visit.walk;
        if !is_asking(visit) {
            return None;
        }
        let step = self.queue.flow_named(visit.tenant, &walk.flow)?.step(&walk.step)?;
        let Action::Ask(ask) = &step.action else { return None };
        Some(Question {
            tenant: self.tenant_name(visit.tenant)?,
            host: self.allowed_host_of(visit.tenant, &ask.url),
            ask: walk.asks,
            key: format!("{}-{}-{}", self.header().cluster, visit.contact, walk.asks + 1),
            url: ask.url.clone(),
            timeout_ms: ask.timeout_ms,
            answers: ask.answers.keys().cloned().collect(),
            contact: visit.contact,
            flow: walk.flow.clone(),
            step: walk.step.clone(),
            caller: visit.caller.clone(),
            called: visit.called.clone(),
            language: walk.known.language.clone(),
            attributes: walk.known.attributes.clone(),
        })
    }
}

fn is_asking(visit: &Visit) -> bool {
    visit.state == VisitState::Flow && visit.walk.phase == Phase::Asking
}
