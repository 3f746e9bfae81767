//! A call played as text. The [`Walk`] is the one that real callers take; queues, transfers and recordings are told as
//! the cluster carries them out (`tandem_cluster::apply::visits`), with agents at work and room in every queue.

use std::collections::VecDeque;

use tandem_flow::{
    graph::{Action, Announce, Flow},
    speech::{Phrase, own},
    trail::Mark,
    walk::{self, Answer, HIDDEN, Input, Order, Phase, SpeechEnd, Walk, World},
};
use tandem_proto::api::v1::{self as api, test_flow_request::When};
use tandem_routing::{
    command::Rejection,
    entity::{Calendar, Number, Queue},
    flows::{Announced, Treatment},
    ids::TenantId,
    name::{CallerNumber, Name},
    rules::{Target, Trigger},
    state::State,
    time::UtcMillis,
};
use tandem_sip::numbering::NumberPlan;
use tonic::Status;

use super::{queues::called, tenancy::refused, visits};
use crate::{
    calendar::Source,
    configuration::{Prompts, notation::seconds},
};

/// Keys of one test.
const KEYS_MAX: usize = 500;
/// Among the keys: the caller lets one wait run out.
const PAUSE: char = ',';

/// Which hours the calendars go by.
#[derive(Debug, Clone, Copy)]
enum Hours {
    Now(UtcMillis),
    At(UtcMillis),
    Open,
    Closed,
}

impl Hours {
    fn is_open(self, calendar: &Calendar) -> bool {
        match self {
            Self::Now(now) => calendar.is_open(now),
            // The stored intervals reach neither far back nor far ahead.
            Self::At(at) => match Source::parse(&calendar.source) {
                Ok(source) => source.compile(at).open.iter().any(|it| it.from <= at && at < it.to),
                Err(_) => calendar.is_open(at),
            },
            Self::Open => true,
            Self::Closed => false,
        }
    }
}

/// Who calls what and when, and what they and the programs do.
#[derive(Debug)]
pub(super) struct Script {
    called: Name,
    pub(super) caller: CallerNumber,
    hours: Hours,
    keys: VecDeque<char>,
    answers: VecDeque<String>,
}

impl Script {
    pub(super) fn asked(
        asked: &api::TestFlowRequest,
        plan: &NumberPlan,
        now: UtcMillis,
    ) -> Result<Self, Status> {
        let keys: VecDeque<char> = asked.keys.chars().filter(|key| *key != ' ').collect();
        let is_key = |key: &char| matches!(*key, '0'..='9' | '*' | '#' | PAUSE);
        if keys.len() > KEYS_MAX || !keys.iter().all(is_key) {
            return Err(Status::invalid_argument(format!(
                "keys: write at most {KEYS_MAX} of 0 to 9, * and #, and a comma for a pause"
            )));
        }
        let caller = (!asked.caller.is_empty()).then(|| plan.read(&asked.caller)).transpose();
        let caller = caller.map_err(|error| Status::invalid_argument(format!("caller {error}")))?;
        Ok(Self {
            called: called(&asked.number)?,
            caller: caller.map(|it| CallerNumber::new(it.number.expose())).unwrap_or_default(),
            hours: match asked.when {
                None => Hours::Now(now),
                Some(When::AtUtcMs(at)) => Hours::At(UtcMillis(at)),
                Some(When::Open(true)) => Hours::Open,
                Some(When::Open(false)) => Hours::Closed,
            },
            keys,
            answers: asked.answers.iter().cloned().collect(),
        })
    }

    pub(super) fn play(
        self,
        state: &State,
        tenant: TenantId,
        prompts: &Prompts,
        announcement: Option<&Name>,
    ) -> Result<api::FlowTest, Status> {
        let Self { called, caller, hours, keys, answers } = self;
        let center = Center { state, tenant, caller, hours };
        let number =
            center.number(&called).ok_or_else(|| refused(Rejection::NumberMustExist(called)))?;
        let mut walk = Walk::default();
        walk.known.language = state.language_of_number(number);
        let mut call = Call { center, prompts, number, walk, keys, answers, trail: Vec::new() };
        let mut next = match state.priority_of(number, &call.center.caller) {
            Err(why) => {
                call.note(format!("is refused: {why}"));
                Next::End("refused", String::new())
            }
            Ok(_) => {
                let flow = state.flow_of_number(number).and_then(|it| call.center.flow(it));
                let switches = flow.is_some_and(|flow| flow.leads_to_announce(&call.center));
                let announcement = announcement.filter(|_| !switches);
                call.hear(walk::prompts(announcement.map(Name::as_str).as_slice()));
                call.follow_number()
            }
        };
        // It ends: a walk takes a bounded number of steps, and only a key leads out of a queue.
        loop {
            next = match next {
                Next::Input(input) => call.walk_on(input),
                Next::End(end, to) => return Ok(call.result(end, to)),
            };
        }
    }
}

struct Center<'a> {
    state: &'a State,
    tenant: TenantId,
    caller: CallerNumber,
    hours: Hours,
}

impl<'a> Center<'a> {
    fn number(&self, number: &Name) -> Option<&'a Number> {
        self.state.numbers().get(number).filter(|row| row.tenant == self.tenant)
    }

    fn flow(&self, name: &str) -> Option<&'a Flow> {
        self.state.flow_named(self.tenant, name).map(|flow| &**flow)
    }

    fn is_closed(&self, queue: &Queue) -> bool {
        let hours = queue.rules.hours.as_ref();
        let calendar = hours.and_then(|hours| self.state.calendars().get(&hours.calendar));
        calendar.is_some_and(|calendar| !self.hours.is_open(calendar))
    }
}

impl World for Center<'_> {
    fn is_open(&self, calendar: &str) -> bool {
        let mut own = self.state.calendars().iter().filter(|row| row.tenant == self.tenant);
        own.find(|row| row.name.as_str() == calendar).is_none_or(|row| self.hours.is_open(row))
    }

    fn is_listed(&self, list: &str) -> bool {
        list.parse().is_ok_and(|list| self.state.is_listed(self.tenant, &list, &self.caller))
    }
}

enum Next {
    Input(Input),
    /// How, and where.
    End(&'static str, String),
}

struct Call<'a> {
    center: Center<'a>,
    prompts: &'a Prompts,
    number: &'a Number,
    walk: Walk,
    keys: VecDeque<char>,
    answers: VecDeque<String>,
    trail: Vec<api::TrailMark>,
}

impl<'a> Call<'a> {
    fn follow_number(&mut self) -> Next {
        let flow = self.center.state.flow_of_number(self.number);
        flow.and_then(|flow| self.enter(flow)).unwrap_or_else(|| {
            self.note(format!("number {} has no flow", self.number.number));
            self.walk.step.clear();
            self.enqueue(None)
        })
    }

    fn enter(&mut self, flow: &str) -> Option<Next> {
        self.walk.begin(flow, self.center.flow(flow)?);
        Some(Next::Input(Input::GoOn))
    }

    fn walk_on(&mut self, input: Input) -> Next {
        let Some(flow) = self.center.flow(&self.walk.flow) else { return self.enqueue(None) };
        let is_digit = matches!(input, Input::Key(key) if key != '#');
        let mut marks = Vec::new();
        let order = self.walk.take(flow, &self.center, input, &mut marks);
        // A `#` behind the last digit is pressed at once, and not at the next step that listens.
        if is_digit && matches!(marks.first(), Some(Mark::Typed(_) | Mark::TypedSecret)) {
            self.keys.pop_front_if(|key| *key == '#');
        }
        self.note_marks(flow, &marks);
        match order {
            None => self.listen(),
            Some(Order::Speak(speech)) => {
                self.hear(speech.phrases);
                match speech.end {
                    SpeechEnd::Pause { .. } => self.listen(),
                    SpeechEnd::GoesOn | SpeechEnd::Record { .. } => Next::Input(Input::Played),
                }
            }
            Some(Order::Ask(ask)) => {
                let word = self.answers.pop_front();
                self.note(match &word {
                    Some(_) => format!("would ask {}", ask.url),
                    None => format!("would ask {}, which gives no answer here", ask.url),
                });
                let answer = word.map(|word| Answer { answer: Some(word), ..Answer::default() });
                Next::Input(Input::Answer(answer))
            }
            Some(Order::Yield) => Next::Input(Input::GoOn),
            Some(Order::Queue(queue)) => self.enqueue(queue.as_deref()),
            Some(Order::Transfer { to, .. }) => self.transfer(to),
            Some(Order::Voicemail { queue, phrases }) => {
                self.hear(phrases);
                self.note(format!("leaves a message in queue {queue}"));
                self.farewell(&[own::MESSAGE_TAKEN]);
                Next::End("voicemail", queue)
            }
            Some(Order::Announce(Announce::Record)) => {
                self.hear(walk::prompts(&[own::RECORD_ANNOUNCEMENT]));
                self.note("records the announcement for everybody".to_owned());
                self.farewell(&[own::ANNOUNCEMENT_ON]);
                Next::End("announcement", String::new())
            }
            Some(Order::Announce(Announce::Off)) => {
                self.farewell(&[own::ANNOUNCEMENT_OFF]);
                Next::End("announcement", String::new())
            }
            Some(Order::HangUp) => self.farewell(&[]),
        }
    }

    /// Says why a silent step fails.
    fn note_marks(&mut self, flow: &Flow, marks: &[Mark]) {
        let mut action: Option<&Action> = None;
        for mark in marks {
            match (mark, action) {
                (Mark::Entered { step, .. }, _) => action = flow.step(step).map(|it| &it.action),
                (Mark::Failed, Some(Action::Hours(calendar))) => {
                    self.note(format!("calendar {calendar} is closed (try --open)"));
                }
                (Mark::Failed, Some(Action::List(list))) => {
                    self.note(format!("is not in list {list} (try --caller)"));
                }
                _ => {}
            }
            self.trail.push(visits::mark(mark));
        }
    }

    fn listen(&mut self) -> Next {
        Next::Input(match self.keys.pop_front() {
            None | Some(PAUSE) => Input::Played,
            Some('0'..='9') if self.walk.phase == Phase::TypingSecret => Input::Key(HIDDEN),
            Some(key) => Input::Key(key),
        })
    }

    fn transfer(&mut self, to: String) -> Next {
        let text = format!("is transferred to {to}");
        self.trail.push(api::TrailMark { text, ..visits::mark(&Mark::Transferred) });
        match to.parse().ok().and_then(|to| self.center.number(&to)) {
            Some(own) => {
                self.number = own;
                self.follow_number()
            }
            None => Next::End("transferred", to),
        }
    }

    fn enqueue(&mut self, name: Option<&str>) -> Next {
        let Center { state, tenant, .. } = self.center;
        let named = name.and_then(|name| state.queue_named(tenant, &name.parse().ok()?));
        let first = named.or_else(|| state.queues().get(&self.number.queue));
        let words = match first.map_or(Err(own::BUSY), |first| self.queue_that_takes(first)) {
            Ok(queue) => return self.wait_in(queue),
            Err(words) => words,
        };
        let step = self.center.flow(&self.walk.flow).and_then(|flow| flow.step(&self.walk.step));
        match step.and_then(|step| step.otherwise.as_ref()) {
            Some(_) => Next::Input(Input::Refused),
            None => self.farewell(&[words]),
        }
    }

    /// Follows the rules for closed queues. Without a queue, the prompt that the caller is sent away with.
    fn queue_that_takes(&mut self, mut queue: &'a Queue) -> Result<&'a Queue, &'static str> {
        let mut left = Vec::new();
        while self.center.is_closed(queue) {
            self.note(format!("queue {} is closed", queue.name));
            left.push(queue.id);
            let rules = queue.rules.overflow.iter().filter(|rule| rule.when == Trigger::Closed);
            let mut targets = rules.map(|rule| &rule.to);
            queue = match targets.find(|to| !matches!(to, Target::Queue(id) if left.contains(id))) {
                Some(Target::Queue(id)) => self.center.state.queues().get(id).ok_or(own::BUSY)?,
                Some(Target::Away) => return Err(own::BUSY),
                None => return Err(own::CLOSED),
            };
        }
        Ok(queue)
    }

    fn wait_in(&mut self, queue: &Queue) -> Next {
        self.trail.push(visits::mark(&Mark::Queued { queue: queue.name.to_string() }));
        let end = Next::End("queued", queue.name.to_string());
        let treatment = self.center.state.treatment(queue);
        let callback_key = queue.rules.callback.key;
        match treatment {
            Some(treatment) => self.tell(treatment, callback_key),
            None => self.note("hears the tune".to_owned()),
        }
        if let Some(key) = self.keys.pop_front_if(|key| Some(*key) == callback_key) {
            self.trail.push(visits::mark(&Mark::Pressed(key)));
            self.note("keeps the place, and is called back if their number allows it".to_owned());
            return end;
        }
        let exit = self.keys.front().and_then(|key| treatment?.exit_keys.get_key_value(key));
        let Some((key, flow)) = exit else { return end };
        self.keys.pop_front();
        self.trail.push(visits::mark(&Mark::Pressed(*key)));
        self.enter(flow).unwrap_or(end)
    }

    fn tell(&mut self, treatment: &Treatment, callback_key: Option<char>) {
        self.hear(walk::prompts(&treatment.greeting));
        let Treatment { music, messages, .. } = treatment;
        self.note(match music.join(", ") {
            names if names.is_empty() => "hears the tune".to_owned(),
            names => format!("hears {names} as music{}", self.lacks(music)),
        });
        let parts = treatment.announced.iter().filter_map(|part| match part {
            Announced::Place => Some("their place"),
            Announced::Wait => Some("the expected wait"),
            Announced::Callback => callback_key.map(|_| "the offer of a callback"),
        });
        let in_turn = (!messages.is_empty()).then(|| messages.join(" or "));
        let parts: Vec<&str> = parts.chain(in_turn.as_deref()).collect();
        if !parts.is_empty() {
            let (every, parts) = (seconds(treatment.every.0), parts.join(", "));
            self.note(format!("hears every {every} s: {parts}{}", self.lacks(messages)));
        }
        for (key, flow) in &treatment.exit_keys {
            self.note(format!("may press {key} for flow {flow}"));
        }
        if treatment.rating {
            self.note("is asked for a rating after the call".to_owned());
        }
    }

    fn farewell(&mut self, words: &[&str]) -> Next {
        self.hear(walk::prompts(words));
        self.trail.push(visits::mark(&Mark::HungUpOn));
        Next::End("hung-up-on", String::new())
    }

    fn hear(&mut self, phrases: Vec<Phrase>) {
        let language = &self.walk.known.language;
        let names: Vec<String> = phrases.iter().flat_map(|it| it.prompts(language)).collect();
        if !names.is_empty() {
            let heard = visits::mark(&Mark::Heard(phrases));
            let text = format!("{} ({language}){}", heard.text, self.lacks(&names));
            self.trail.push(api::TrailMark { text, ..heard });
        }
    }

    /// Words to add for the prompts that play in another language than the caller's.
    fn lacks(&self, names: &[String]) -> String {
        let language = &self.walk.known.language;
        let lacking =
            names.iter().map(String::as_str).filter(|it| self.prompts.lacks(language, it));
        match lacking.collect::<Vec<_>>().join(", ") {
            names if names.is_empty() => names,
            names => format!("; {language} lacks {names}, so another language plays"),
        }
    }

    fn note(&mut self, text: String) {
        self.trail.push(api::TrailMark { at_ms: 0, kind: "note".to_owned(), text });
    }

    fn result(self, end: &str, to: String) -> api::FlowTest {
        let known = &self.walk.known;
        let of_number = self.center.state.priority_of(self.number, &self.center.caller);
        api::FlowTest {
            as_of: None,
            end: end.to_owned(),
            to,
            language: known.language.to_string(),
            skill: known.requirement.clone().unwrap_or_default(),
            priority: known.priority.or(of_number.ok()).unwrap_or(self.number.priority).into(),
            attributes: visits::attributes(known),
            keys_left: self.keys.into_iter().collect(),
            trail: self.trail,
        }
    }
}
