//! A test call: the machine's own commands take one caller through a copy of the state, for `tandem flow test`.
//!
//! This module plays the parts of the caller, the relay and the asked programs, and decides nothing about the call.
//! The copy has no other callers and no agents, and its queues count as staffed and not full.

use std::{collections::VecDeque, sync::Arc};

use tandem_flow::{
    graph::Action,
    limits::STEPS_TAKEN_MAX,
    play::Audio,
    speech::{Language, Phrase},
    trail::Mark,
    walk::{Answer, CallFacts, HIDDEN, Phase},
};
use tandem_routing::{
    command::Rejection as QueueRejection,
    entity::{Calendar, Number, Queue, SiteState},
    flows::{Announced, Treatment},
    name::{CallerNumber, Name},
    state::Rows,
    time::{ClusterTime, Millis},
};

use crate::{
    calls::leg::{
        Codec, DialogRecord, DialogStage, End, Endpoint, Leg, MediaDirection, MediaRecord, Owner,
        Protection, SdpOrigin, StreamOrigin, Transport,
    },
    command::{AdmitCall, Answered, Command, Envelope, LegFact, Rejection},
    ids::{LegEpoch, LegId, OfferNumber, TenantId},
    machine::Machine,
    visits::{HeardSoFar, Visit, VisitEvent, VisitReport, VisitState, playing::Listens},
};

/// Among the keys of a script: the caller lets one wait run out.
pub const PAUSE: char = ',';
/// More than a step takes without a key: its tries, a recording or a transfer, and a move to the next entry.
const COMMANDS_PER_STEP_MAX: usize = 8;

/// Who calls which number, what they press, and what the asked programs answer.
#[derive(Debug)]
pub struct Script {
    pub called: Name,
    pub caller: CallerNumber,
    pub keys: VecDeque<char>,
    pub answers: VecDeque<String>,
}

/// One thing that happened in a test call.
#[derive(Debug)]
pub enum Happening {
    Mark(Mark),
    Heard(Vec<Phrase>, Language),
    TransferredTo(String),
    /// The caller waits in a queue that says more than the tune.
    Treated {
        treatment: Arc<Treatment>,
        callback_key: Option<char>,
        language: Language,
    },
    /// An explanation that a real caller's trail does not have.
    Note(String),
}

/// Where a test call ended.
#[derive(Debug, PartialEq, Eq)]
pub enum Ending {
    Queued(String),
    Transferred(String),
    Voicemail(String),
    Announcement,
    HungUpOn,
    Refused,
}

/// The result of a test call.
#[derive(Debug)]
pub struct Played {
    pub happenings: Vec<Happening>,
    pub ending: Ending,
    pub known: CallFacts,
    pub priority: u8,
    pub keys_left: String,
}

/// Why a test call has no result.
#[derive(Debug, thiserror::Error)]
pub enum TestCallError {
    #[error(transparent)]
    Rejected(#[from] Rejection),
    #[error(
        "the test call did not come to an end; this is a bug in Tandem, please report it with the flow"
    )]
    Unfinished,
}

/// What a test call needs besides the queue's rows: the nodes with their trunks, and the announcement for everybody.
#[derive(Debug)]
pub struct TestCall {
    machine: Machine,
    tenant: TenantId,
}

impl TestCall {
    /// Copies a few rows for each node, so it may run while the state is locked.
    #[must_use]
    pub fn prepare(real: &Machine, tenant: TenantId) -> Self {
        let mut machine = Machine::new(real.group);
        machine.put_header(real.header());
        machine.copy_nodes(real);
        machine.copy_trunk_reports(real);
        machine.copy_announcement(real, tenant);
        Self { machine, tenant }
    }

    /// Plays a script on these rows of the queue. `is_open` says which calendars are open during the call.
    ///
    /// # Errors
    /// [`TestCallError`]: the tenant has no such number, or the call met a bug.
    pub fn play(
        self,
        rows: Rows,
        is_open: impl Fn(&Calendar) -> bool,
        script: Script,
    ) -> Result<Played, TestCallError> {
        let Self { mut machine, tenant } = self;
        machine.queue =
            rows.into_idle_state(|calendar| calendar.tenant != tenant || is_open(calendar));
        let leg = LegId { group: machine.group, ordinal: machine.queue.reserve_ordinals(1) };
        machine.queue.commit();
        machine.commit_tables();
        machine.rebuild();
        let number = machine.queue.numbers().get(&script.called).filter(|row| row.tenant == tenant);
        let Some(number) = number.cloned() else {
            return Err(Rejection::Queue(QueueRejection::NumberMustExist(script.called)).into());
        };
        let mut call = Call {
            machine,
            script,
            number,
            leg,
            step: None,
            is_typing: false,
            choice: None,
            ending: Ending::HungUpOn,
            happenings: Vec::new(),
        };
        if call.dial()? {
            call.follow()?;
        }
        Ok(call.result())
    }
}

struct Call {
    machine: Machine,
    script: Script,
    /// The number that was called, or the center's number that the caller was transferred to.
    number: Number,
    leg: LegId,
    /// What the caller's latest step does.
    step: Option<Action>,
    /// True while the caller's keys go on with the digits of a `collect` step.
    is_typing: bool,
    /// The key that the caller has just pressed in a menu.
    choice: Option<char>,
    /// How the call ends if nothing else happens.
    ending: Ending,
    happenings: Vec<Happening>,
}

impl Call {
    /// Returns false when the center refuses the call.
    fn dial(&mut self) -> Result<bool, TestCallError> {
        let sites = self.machine.queue.sites().iter();
        let site = sites.min_by_key(|site| site.state == SiteState::Closed);
        let node = self.machine.nodes().iter().min_by_key(|node| !node.is_up());
        let (site, node) = site.zip(node).expect("a cluster has a node, and the node a site");
        let owner = Owner { node: node.id, epoch: node.epoch };
        let call = AdmitCall {
            leg: self.leg,
            called: self.script.called.clone(),
            caller: self.script.caller.clone(),
            ingress: site.name.clone(),
            dialog: blank_dialog(),
            media: blank_media(&self.script.called),
        };
        match self.apply(owner, Command::AdmitCall(Box::new(call))) {
            Ok(()) => Ok(true),
            Err(Rejection::Queue(why)) => {
                self.note(format!("is refused: {why}"));
                self.ending = Ending::Refused;
                Ok(false)
            }
            Err(other) => Err(other.into()),
        }
    }

    /// Reports what a caller's node would report, until the call has come to rest.
    fn follow(&mut self) -> Result<(), TestCallError> {
        let steps_max = usize::from(STEPS_TAKEN_MAX) + 1;
        for _ in 0..self.script.keys.len() + steps_max * COMMANDS_PER_STEP_MAX {
            let Some(visit) = self.take_trail() else {
                // A caller who comes straight to a queue with nothing but the tune has no visit.
                let queue = self.queue().ok_or(TestCallError::Unfinished)?.name.to_string();
                self.explain_queue_of_number();
                self.happenings.push(Happening::Mark(Mark::Queued { queue }));
                return self.wait().map(drop);
            };
            match (&visit.state, visit.walk.phase) {
                (VisitState::Flow, Phase::Entering) => {
                    self.apply(self.leg().owner, Command::ExpireDue)?;
                }
                (VisitState::Flow, Phase::Asking) => self.answer(&visit)?,
                (
                    VisitState::Flow
                    | VisitState::Announcement
                    | VisitState::Notice
                    | VisitState::Greeting(_),
                    _,
                ) => self.listen(&visit)?,
                (VisitState::Voicemail(recording), _) if !recording.has_voice => {
                    // In μ-law, zero is the loudest sample.
                    self.report(VisitEvent::Recorded(Audio(vec![0; 8_000])))?;
                }
                (VisitState::Voicemail(_), _) => {
                    self.report(VisitEvent::Played { serial: visit.serial })?
                }
                (VisitState::Calling { leg, .. }, _) => self.pick_up(*leg)?,
                (VisitState::Waiting(_), _) => {
                    if !self.wait()? {
                        return Ok(());
                    }
                }
                (VisitState::Talking | VisitState::Goodbye, _) => return Ok(()),
                (
                    VisitState::Rating { .. }
                    | VisitState::Survey(_)
                    | VisitState::Gone
                    | VisitState::Message { .. },
                    _,
                ) => {
                    break;
                }
            }
        }
        Err(TestCallError::Unfinished)
    }

    // --- what the caller and the others do -----------------------------------------------------------

    /// Presses the next key if the step takes keys, and otherwise hears its prompts to their end.
    fn listen(&mut self, visit: &Visit) -> Result<(), Rejection> {
        let listens = self.machine.visit_view(self.leg()).map(|view| view.listens);
        let key = match listens {
            None | Some(Listens::To(_)) => None,
            Some(ref listens) => {
                let key = self.script.keys.pop_front();
                let collects = matches!(listens, Listens::ToDigits | Listens::ToSecret { .. });
                let is_digit = key.is_some_and(|key| key.is_ascii_digit());
                self.choice = if collects { None } else { key.filter(|key| *key != PAUSE) };
                self.is_typing = is_digit && (collects || self.is_typing);
                key
            }
        };
        let key = match key {
            None | Some(PAUSE) => return self.report(VisitEvent::Played { serial: visit.serial }),
            Some('0'..='9') if matches!(listens, Some(Listens::ToSecret { .. })) => HIDDEN,
            Some(key) => key,
        };
        self.report(VisitEvent::Key(key))?;
        // A `#` behind the last digit is pressed at once, and not at the next step that listens.
        let first = self.visit().and_then(|visit| visit.trail.first());
        if key != '#' && matches!(first, Some((_, Mark::Typed(_) | Mark::TypedSecret))) {
            self.is_typing &= self.script.keys.pop_front_if(|key| *key == '#').is_none();
        }
        Ok(())
    }

    fn answer(&mut self, visit: &Visit) -> Result<(), Rejection> {
        let word = self.script.answers.pop_front();
        if let Some(Action::Ask(ask)) = &self.step {
            let silence = if word.is_some() { "" } else { ", which gives no answer here" };
            self.note(format!("would ask {}{silence}", ask.url));
        }
        let answer = word.map(|word| Answer { answer: Some(word), ..Answer::default() });
        self.report(VisitEvent::Answer { ask: visit.walk.asks, answer })
    }

    /// The outside number answers.
    fn pick_up(&mut self, leg: LegId) -> Result<(), Rejection> {
        let (dialog, media) = (blank_dialog(), blank_media(&self.script.called));
        let answered = Answered { offer: OfferNumber::default(), ring: Millis(0), dialog, media };
        self.apply_fact(leg, Box::new(answered), Command::LegAnswered)
    }

    /// Tells what the queue does, and presses the next key that the queue takes. Returns true when the caller leaves.
    fn wait(&mut self) -> Result<bool, TestCallError> {
        let queue = self.queue().ok_or(TestCallError::Unfinished)?.clone();
        self.ending = Ending::Queued(queue.name.to_string());
        let (callback_key, language) = (queue.rules.callback.key, self.known().language);
        let state = &self.machine.queue;
        let mut treatment = state.treatment(&queue).cloned();
        let is_hidden = state.contacts().iter().any(|contact| state.hides_place(contact, &queue));
        let is_missed =
            |it: &&mut Arc<Treatment>| is_hidden && it.announced.contains(&Announced::Place);
        let missed = treatment.as_mut().filter(is_missed).map(|treatment| {
            Arc::make_mut(treatment).announced.retain(|part| *part != Announced::Place);
            "hears no place, because callers with a priority could pass them (place_may_rise changes that)"
        });
        self.happenings.push(match treatment.clone() {
            Some(treatment) => Happening::Treated { treatment, callback_key, language },
            None => Happening::Note("hears the tune".to_owned()),
        });
        self.happenings.extend(missed.map(|why| Happening::Note(why.to_owned())));
        // As in a real call, surplus digits of an entry, and a menu's key pressed twice, are no keys of the queue.
        if std::mem::take(&mut self.is_typing) {
            while self.script.keys.pop_front_if(|key| key.is_ascii_digit()).is_some() {}
        }
        let choice = self.choice.take();
        while self.script.keys.pop_front_if(|key| Some(*key) == choice).is_some() {}
        let is_taken = |key: &char| {
            Some(*key) == callback_key
                || treatment.as_ref().is_some_and(|treatment| treatment.exit_keys.contains_key(key))
        };
        let Some(at) = self.script.keys.iter().position(is_taken) else { return Ok(false) };
        let Some(key) = self.script.keys.drain(..=at).next_back() else { return Ok(false) };
        if Some(key) == callback_key {
            self.happenings.push(Happening::Mark(Mark::Pressed(key)));
            self.ask_for_callback(key)?;
            return Ok(false);
        }
        self.ending = Ending::HungUpOn;
        self.report(VisitEvent::Key(key))?;
        Ok(true)
    }

    fn ask_for_callback(&mut self, key: char) -> Result<(), Rejection> {
        let is_taken = self.machine.callback_key(self.leg()).is_some();
        let note = match self.apply_fact(self.leg, key, Command::LegPressed) {
            Ok(()) if is_taken => "keeps the place, and is called back".to_owned(),
            Ok(()) => {
                "gets no callback, because their number is withheld (try --caller)".to_owned()
            }
            Err(Rejection::Queue(why)) => format!("gets no callback: {why}"),
            Err(Rejection::Conversation(why)) => format!("gets no callback: {why}"),
            Err(other) => return Err(other),
        };
        self.note(note);
        Ok(())
    }

    fn report(&mut self, news: VisitEvent) -> Result<(), Rejection> {
        let heard = self.visit().map(|visit| visit.heard).unwrap_or_default();
        let so_far = HeardSoFar { reports: heard.reports + 1, ..heard };
        self.apply_fact(self.leg, VisitReport { so_far, news }, Command::LegVisits)
    }

    fn apply_fact<T>(
        &mut self,
        leg: LegId,
        fact: T,
        command: fn(LegFact<T>) -> Command,
    ) -> Result<(), Rejection> {
        let &Leg { owner, epoch, .. } = self.machine.legs().get(&leg).expect("no leg has ended");
        self.apply(owner, command(LegFact { leg, epoch, fact }))
    }

    /// Applies a command as an entry of its own, one millisecond after the last.
    fn apply(&mut self, proposer: Owner, command: Command) -> Result<(), Rejection> {
        let envelope = Envelope {
            node: proposer.node,
            epoch: proposer.epoch,
            sequence: 0,
            ack_below: 0,
            age: Millis(0),
            idempotency: None,
            command,
        };
        let machine = &mut self.machine;
        machine.queue.begin_entry(machine.now() + Millis(1));
        let outcome = machine.apply_contained(&envelope, &mut Vec::new());
        machine.queue.commit();
        machine.commit_tables();
        outcome.map(drop)
    }

    // --- what is told of it --------------------------------------------------------------------------

    /// Moves the new marks out of the caller's visit, which keeps only a few, and returns the visit.
    fn take_trail(&mut self) -> Option<Visit> {
        let mut visit = self.visit()?.clone();
        let mut marks: Vec<Mark> = visit.trail.drain(..).map(|(_, mark)| mark).collect();
        self.machine.put_visit(visit.clone());
        // The place and the wait in an empty queue say nothing. `Treated` tells what is announced there.
        if matches!(visit.state, VisitState::Waiting(waiting) if waiting.rounds > 0) {
            marks.pop_if(|mark| matches!(mark, Mark::Heard(_)));
        }
        // A caller without a step was sent to their number's queue. It took them, or they heard why not.
        let queued = marks.iter().position(|mark| matches!(mark, Mark::Queued { .. }));
        let arrival =
            queued.or_else(|| marks.iter().rposition(|mark| matches!(mark, Mark::Heard(_))));
        let has_no_step = visit.walk.step.is_empty() && visit.state != VisitState::Announcement;
        for (at, mark) in marks.into_iter().enumerate() {
            if has_no_step && arrival == Some(at) {
                self.explain_queue_of_number();
            }
            self.tell(mark, &visit);
        }
        Some(visit)
    }

    fn tell(&mut self, mark: Mark, visit: &Visit) {
        let state = &self.machine.queue;
        match (mark, self.step.clone()) {
            (Mark::Entered { flow, step }, _) => {
                let steps = state.flow_named(visit.tenant, &flow);
                self.step = steps.and_then(|flow| Some(flow.step(&step)?.action.clone()));
                self.happenings.push(Happening::Mark(Mark::Entered { flow, step }));
                match &self.step {
                    Some(Action::Queue(name)) => {
                        let queue = name
                            .parse()
                            .ok()
                            .and_then(|name| state.queue_named(visit.tenant, &name));
                        self.happenings.extend(self.closed(queue));
                    }
                    Some(Action::Announce(_)) => self.ending = Ending::Announcement,
                    _ => {}
                }
            }
            (Mark::Heard(phrases), _) => {
                self.happenings.push(Happening::Heard(phrases, visit.walk.known.language.clone()));
                if matches!(&visit.state, VisitState::Voicemail(recording) if recording.queue.is_none())
                {
                    self.note("records the announcement for everybody".to_owned());
                }
            }
            (Mark::LeftMessage { queue, .. }, _) => {
                self.note(format!("leaves a message in queue {queue}"));
                self.ending = Ending::Voicemail(queue);
            }
            (Mark::Transferred, Some(Action::Transfer { to, .. })) => {
                if visit.state == VisitState::Talking {
                    self.ending = Ending::Transferred(to.clone());
                } else if let Some(number) = state.numbers().get(&visit.called) {
                    self.number = number.clone();
                }
                self.happenings.push(Happening::TransferredTo(to));
            }
            (Mark::Transferred, Some(Action::Dial { .. })) => {
                if let Some(number) = state.numbers().get(&visit.called) {
                    self.number = number.clone();
                }
                self.happenings.push(Happening::TransferredTo(visit.called.to_string()));
            }
            (Mark::Failed, Some(step)) => {
                self.happenings.extend(why_it_fails(&step).map(Happening::Note));
                self.happenings.push(Happening::Mark(Mark::Failed));
            }
            (mark, _) => self.happenings.push(Happening::Mark(mark)),
        }
    }

    fn explain_queue_of_number(&mut self) {
        if self.machine.queue.flow_of_number(&self.number).is_none() {
            self.note(format!("number {} has no flow", self.number.number));
        }
        self.happenings.extend(self.closed(self.machine.queue.queues().get(&self.number.queue)));
    }

    fn closed(&self, queue: Option<&Queue>) -> Option<Happening> {
        let closed = queue.filter(|queue| !self.machine.queue.is_open(queue))?;
        Some(Happening::Note(format!("queue {} is closed", closed.name)))
    }

    fn note(&mut self, text: String) {
        self.happenings.push(Happening::Note(text));
    }

    fn result(self) -> Played {
        let (state, known) = (&self.machine.queue, self.known());
        let leg = self.machine.legs().get(&self.leg);
        let priority = match leg.and_then(|leg| state.contacts().get(&leg.contact)) {
            Some(contact) => contact.priority,
            // A caller who waits in no queue is shown with the priority that they would have had.
            None => {
                let listed = state.priority_of(&self.number, &self.script.caller);
                known.priority.or(listed.ok()).unwrap_or(self.number.priority)
            }
        };
        let keys_left = self.script.keys.into_iter().collect();
        Played { happenings: self.happenings, ending: self.ending, known, priority, keys_left }
    }

    // --- the caller's rows ---------------------------------------------------------------------------

    fn leg(&self) -> &Leg {
        self.machine.legs().get(&self.leg).expect("the call was admitted, and no leg has ended")
    }

    fn visit(&self) -> Option<&Visit> {
        self.machine.visits().get(&self.machine.legs().get(&self.leg)?.contact)
    }

    fn queue(&self) -> Option<&Queue> {
        let state = &self.machine.queue;
        state.queues().get(&state.contacts().get(&self.leg().contact)?.queue)
    }

    fn known(&self) -> CallFacts {
        match self.visit() {
            Some(visit) => visit.walk.known.clone(),
            None => CallFacts {
                language: self.machine.queue.language_of_number(&self.number),
                ..CallFacts::default()
            },
        }
    }
}

/// Explains the failure of a step at which the caller hears nothing.
fn why_it_fails(step: &Action) -> Option<String> {
    match step {
        Action::Hours(calendar) => Some(format!("calendar {calendar} is closed (try --open)")),
        Action::List(list) => Some(format!("is not in list {list} (try --caller)")),
        Action::Dial { attribute, .. } => Some(format!(
            "what was typed in step {attribute} is none of the center's numbers. If it is an agent's, a real caller waits for that agent, \
             unless they are logged out or not ready"
        )),
        Action::Transfer { to, .. } if CallerNumber::new(to).is_dialable() => Some(format!(
            "cannot call {to}: no running node has a trunk for outgoing calls, or the tenant may not call it \
                 (try `tandem dial test`)"
        )),
        Action::Transfer { to, .. } => {
            Some(format!("cannot call {to}: it is no number of the center, and no phone number"))
        }
        _ => None,
    }
}

/// The machine stores a leg's dialog and media, and no flow looks at them.
fn blank_dialog() -> DialogRecord {
    DialogRecord {
        initiator: End::Peer,
        stage: DialogStage::Confirmed,
        protection: Protection::Plain,
        call_id: String::new(),
        local_uri: String::new(),
        local_tag: String::new(),
        remote_uri: String::new(),
        remote_tag: String::new(),
        remote_target: String::new(),
        route_set: Vec::new(),
        transport: Transport::Udp,
        peer_address: String::new(),
        local_cseq_reserved: 0,
        remote_cseq: None,
        sdp_origin: SdpOrigin { username: String::new(), session_id: 0, address: String::new() },
        sdp_version_reserved: 0,
        session_timer: None,
    }
}

fn blank_media(relay: &Name) -> MediaRecord {
    MediaRecord {
        relay: relay.clone(),
        local: Endpoint { address: String::new(), port: 0 },
        remote: None,
        codec: Codec::Pcma,
        payload_type: 8,
        dtmf_payload_type: None,
        direction: MediaDirection::SendReceive,
        origin: StreamOrigin {
            ssrc: 0,
            first_sequence: 0,
            first_timestamp: 0,
            takeovers: 0,
            taken_over: ClusterTime(0),
            told_by: LegEpoch(1),
            began: ClusterTime(0),
        },
    }
}
