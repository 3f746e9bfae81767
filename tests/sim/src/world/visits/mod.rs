//! Judges of call flows and announcements. They look at every entry of the log, and at what callers and relays did.
//!
//! | judge | what it says |
//! |---|---|
//! | lost | a caller without a contact is in a step; Tandem hangs up only after a farewell that the flow intends |
//! | F1 | every step has a deadline, and none waits for it while its node, relay and log are well |
//! | anew | nobody is at a step called `start` twice |
//! | `keys` | a key counts once, in order, and none is skipped |
//! | playing | a relay that keeps a session begins no playing twice |
//! | place | an announced place never rises |
//! | message | a voicemail has each recorded part once, in order |
//! | secret | digits that are secret reach no entry, row, history or feed |
//! | rows | indexes follow from rows, and the rows load to the same machine |

mod keys;

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
};

use tandem_cluster::{
    conversation::Stage,
    ids::{ContactId, LegId, QueueId},
    leg::{EndCause, Leg, LegPhase, LegRole},
    machine::{Applied, Machine},
    visit::{EndedVisit, Visit, VisitEvent, VisitState},
};
use tandem_flow::{
    graph::Action,
    play::Audio,
    speech::Phrase,
    trail::Mark,
    walk::{Phase, SpeechEnd},
};
use tandem_routing::{
    command::Event,
    table::{RowChange, TableTag},
    time::Millis,
};

use super::{
    World,
    log::{GROUP, TENANT},
    playing::{PART_MS, SOUND_MS},
};
pub(super) use keys::Reached;
use keys::{Keys, Press};

/// No step's deadline is further away, in ms: a recording, its greeting and the backstop.
const STEP_MS_MAX: u64 = 160_000;
/// How long a report may take while all is well, in ms: one that was lost is sent again after 15 s at most.
const REPORT_MS_MAX: u64 = 17_000;
/// The rows are loaded anew behind every so many entries.
const RELOAD_EVERY: u64 = 64;

/// What the judges remember.
#[derive(Debug, Default)]
pub struct Visits {
    /// Visits that have entered the history.
    pub ended: Vec<EndedVisit>,
    /// Digits that callers type only into secret steps.
    pub secret_digits: &'static str,
    lines: BTreeMap<LegId, Line>,
    keys: BTreeMap<LegId, Keys>,
    /// The callers whom a lone site has had. The log has not seen all their keys and playings.
    served_alone: BTreeSet<LegId>,
}

/// A caller with a visit, as of the last entry.
#[derive(Debug)]
struct Line {
    visit: Visit,
    place_told: Option<(ContactId, QueueId, u32)>,
    /// Since when, in true time, the visit has stood still although nothing was in its way.
    well_since: u64,
}

/// True for a row of the history that is a visit's.
fn is_visit(row: &RowChange) -> bool {
    row.key.get(2) == Some(&(TableTag::Visit as u8))
}

/// True while a step, a farewell or the like has the caller, and no queue or person.
#[must_use]
pub fn is_in_step(visit: &Visit) -> bool {
    !matches!(
        visit.state,
        VisitState::Waiting(_)
            | VisitState::Talking
            | VisitState::Gone
            | VisitState::Message { .. }
    )
}

impl Visits {
    /// What holds after every entry of a lone site's copy.
    pub(super) fn after_lone_entry(&mut self, copy: &Machine) -> Vec<String> {
        let mut wrong = Vec::new();
        for leg in copy.legs().iter().filter(|leg| leg.role == LegRole::Caller) {
            self.served_alone.insert(leg.id);
            let visit = copy.visits().get(&leg.contact).filter(|visit| visit.leg == leg.id);
            let Some(visit) = visit.filter(|_| leg.phase == LegPhase::Active) else { continue };
            wrong.extend(lost(copy, leg, Some(visit), Some(visit)));
            wrong.extend(deadline(copy, visit).into_iter().chain(anew(visit)));
        }
        wrong
    }

    pub(super) fn pressed(&mut self, leg: LegId, key: char, reached: Option<Reached>) {
        // Right behind a secret step, any digit may be taken for one of its own.
        let is_behind_secret = self.lines.get(&leg).is_some_and(|it| it.visit.may_type_secret);
        let is_secret = self.secret_digits.contains(key) || is_behind_secret;
        self.keys.entry(leg).or_default().pressed(Press { key, is_secret, reached });
    }
}

/// What holds after every entry of the log.
pub(super) fn after_entry(world: &mut World, applied: &Applied) {
    let mut wrong = Vec::new();
    for row in applied.history.iter().filter(|row| is_visit(row)) {
        let ended = row.value.as_deref().and_then(EndedVisit::read).expect("our own row reads");
        wrong.extend(message(world, &ended));
        world.checks.visits.ended.push(ended);
    }
    let (machine, seen) = (&world.log.machine, &mut world.checks.visits);
    if machine.visits().is_empty() && seen.lines.is_empty() && seen.ended.is_empty() {
        return;
    }
    let mut before = std::mem::take(&mut seen.lines);
    for leg in machine.legs().iter().filter(|leg| leg.role == LegRole::Caller) {
        let mut was = before.remove(&leg.id);
        let visit = machine.visits().get(&leg.contact).filter(|it| it.leg == leg.id);
        if world.log.merges && seen.served_alone.contains(&leg.id) {
            // The visit may be the site's from now on.
            was = visit.filter(|_| leg.phase == LegPhase::Active).map(|visit| Line {
                visit: visit.clone(),
                place_told: None,
                well_since: world.now,
            });
        }
        wrong.extend(lost(machine, leg, was.as_ref().map(|it| &it.visit), visit));
        let Some(visit) = visit.filter(|_| leg.phase == LegPhase::Active) else { continue };
        let mut line =
            was.unwrap_or(Line { visit: visit.clone(), place_told: None, well_since: world.now });
        let taken = world.log.reports.iter().filter(|it| it.leg == leg.id).map(|it| &it.fact);
        let mut taken =
            taken.filter(|it| it.so_far == visit.heard && line.visit.heard != it.so_far);
        if let Some(keys) = seen.keys.get_mut(&leg.id)
            && !seen.served_alone.contains(&leg.id)
        {
            let relay = leg.media().map(|media| media.relay);
            let at = world.relays.iter().position(|it| Some(&it.record.id) == relay.as_ref());
            let session =
                at.and_then(|at| Some((at, world.relays[at].sessions.get(&leg.id)?.made_at)));
            let found = keys.judge(&line.visit, visit, taken.next(), session);
            wrong.extend(found.map(|what| format!("keys: {}: {what}", leg.id)));
        }
        wrong.extend(deadline(machine, visit).into_iter().chain(anew(visit)));
        wrong.extend(line.follow(visit, &applied.events, world.now));
        seen.lines.insert(leg.id, line);
    }
    wrong.extend(secret(world, applied));
    if world.log.index.is_multiple_of(RELOAD_EVERY) {
        wrong.extend(rows(&mut world.log.machine));
    }
    world.checks.violations.append(&mut wrong);
}

fn lost(machine: &Machine, leg: &Leg, was: Option<&Visit>, is: Option<&Visit>) -> Option<String> {
    let id = leg.id;
    let is_alone = |visit: &Visit| is_in_step(visit) && !super::oversight::is_aside(visit);
    if let LegPhase::Ending { cause, .. } = leg.phase {
        let was = was.filter(|it| is_alone(it))?;
        let is_meant = was.state == VisitState::Goodbye && cause == EndCause::FlowOver;
        // One entry may take them to a queue, and out of it.
        let has_queued = cause == EndCause::CallbackPromised;
        return (!is_meant && !has_queued)
            .then(|| format!("lost: {id} ends by {cause:?} in {:?}", was.state));
    }
    let stage = machine.conversations().get(&leg.contact).map(|row| &row.stage);
    let has_somebody = machine.queue().contacts().contains(&leg.contact)
        || matches!(stage, Some(Stage::Outside(_)));
    if has_somebody == is.is_some_and(is_alone) {
        return Some(format!("lost: {id} is {:?} with {stage:?}", is.map(|it| &it.state)));
    }
    let visit = is.filter(|it| it.state == VisitState::Goodbye)?;
    let is_new =
        was.is_none_or(|it| !matches!(it.state, VisitState::Goodbye | VisitState::Rating { .. }));
    let flow = machine.queue().flow_named(TENANT, &visit.walk.flow);
    let step = flow.and_then(|flow| flow.step(&visit.walk.step)).filter(|_| is_new)?;
    let is_meant = match step.action {
        Action::HangUp | Action::Voicemail { .. } | Action::Announce(_) => true,
        Action::Queue(_) | Action::Dial { .. } => step.otherwise.is_none(),
        _ => false,
    };
    (!is_meant).then(|| format!("lost: {id} is bid farewell in step {}", step.name))
}

fn deadline(machine: &Machine, visit: &Visit) -> Option<String> {
    let is_bounded = visit.until.is_some_and(|at| at <= machine.now() + Millis(STEP_MS_MAX))
        && machine.next_deadline().is_some_and(|next| Some(next) <= visit.until);
    ((is_in_step(visit) || visit.speech.is_some()) && !is_bounded)
        .then(|| format!("F1: {} is {:?} until {:?}", visit.leg, visit.state, visit.until))
}

fn anew(visit: &Visit) -> Option<String> {
    let starts =
        |(_, mark): &&(Millis, Mark)| matches!(mark, Mark::Entered { step, .. } if step == "start");
    (visit.trail.iter().filter(starts).count() > 1)
        .then(|| format!("anew: {} begins the flow again", visit.leg))
}

impl Line {
    /// Takes the visit as it is now, and judges the place that it announces.
    fn follow(&mut self, visit: &Visit, events: &[Event], now: u64) -> Option<String> {
        let was = std::mem::replace(&mut self.visit, visit.clone());
        if (was.serial, was.until) != (visit.serial, visit.until) {
            self.well_since = now;
        }
        let passes_on = |event: &Event| matches!(event, Event::ContactTransferred { contact, .. } if *contact == visit.contact);
        self.place_told.take_if(|_| events.iter().any(passes_on));
        let VisitState::Waiting(waiting) = visit.state else { return None };
        let mut phrases = visit.speech.iter().flat_map(|speech| &speech.phrases);
        let place =
            phrases.find_map(|it| if let Phrase::Place(it) = it { Some(*it) } else { None })?;
        let (contact, queue, told) =
            self.place_told.replace((visit.contact, waiting.queue, place))?;
        ((contact, queue) == (visit.contact, waiting.queue) && place > told)
            .then(|| format!("place: {contact} was told {told}, and now {place}"))
    }
}

/// What holds at any time: nobody waits for a backstop without a reason.
pub(super) fn in_time(world: &mut World) {
    let mut lines = std::mem::take(&mut world.checks.visits.lines);
    for (leg, line) in &mut lines {
        let (visit, lasts) = (&line.visit, world.now - line.well_since);
        match length_ms(visit).filter(|_| is_well(world, *leg)) {
            None => line.well_since = world.now,
            Some(length) if lasts > length + REPORT_MS_MAX => {
                let (state, step) = (&visit.state, &visit.walk.step);
                world.wrong(format!("F1: {leg} is {state:?} at {step:?} for {lasts} ms"));
            }
            Some(_) => {}
        }
    }
    world.checks.visits.lines = lines;
}

/// How long what the caller does takes by itself; `None`: as long as a queue or a person likes.
fn length_ms(visit: &Visit) -> Option<u64> {
    let Some(speech) = &visit.speech else {
        let asks = visit.state == VisitState::Flow && visit.walk.phase == Phase::Asking;
        return asks.then_some(2_000);
    };
    let language = &visit.walk.known.language;
    let sounds: usize = speech.phrases.iter().map(|it| it.prompts(language).len()).sum();
    let end_ms = match speech.end {
        SpeechEnd::GoesOn => 0,
        SpeechEnd::Pause { ms } | SpeechEnd::Record { ms } => u64::from(ms),
    };
    Some(sounds as u64 * SOUND_MS + end_ms)
}

/// True while a leg's owner, its relay and the log work together.
fn is_well(world: &World, id: LegId) -> bool {
    let Some(leg) = world.log.machine.legs().get(&id) else { return false };
    let node = leg.owner.node.0;
    let life = world.nodes[&node].process.as_ref().and_then(|process| process.epoch);
    let relay = leg.media().map(|media| media.relay);
    let mut relays = world.relays.iter().filter(|it| Some(&it.record.id) == relay.as_ref());
    world.quorum
        && (world.consensus.is_none() || world.leader().is_some())
        && world.nodes.keys().filter(|node| world.is_awake(**node)).count() >= 2
        && world.cuts.is_empty()
        && world
            .nodes
            .keys()
            .all(|other| world.reaches(node, *other) && world.reaches(*other, node))
        && world.sides().all(|side| !side.is_alone() || !side.legs().contains(&id))
        && world.isolated.is_empty()
        && world.log_slow == 0
        && world.is_awake(node)
        && life == Some(leg.owner.epoch)
        && relays.any(|it| it.sessions.contains_key(&id) && !it.cut_from.contains(&node))
}

/// Judges a playing that is about to be noted.
pub(super) fn begins(world: &World, leg: LegId, began: &super::playing::Began) -> Option<String> {
    let last = world.playings_of(leg).pop().filter(|it| it.session == began.session)?;
    let (was, is) = (last.play.serial, began.play.serial);
    (is <= was && !world.checks.visits.served_alone.contains(&leg))
        .then(|| format!("playing: {leg} hears {is} after {was}"))
}

/// Every sample of a part is its number, so the audio shows which parts it has.
fn message(world: &World, ended: &EndedVisit) -> Option<String> {
    let contact = ended.visit.contact;
    let VisitState::Message { length } = ended.visit.state else {
        return ended
            .message
            .as_ref()
            .map(|_| format!("message: {contact} left none, and has one"));
    };
    if world.stores_voicemail && ended.message.as_ref().is_some_and(|audio| audio.0.is_empty()) {
        return None;
    }
    let Some(audio) = ended.message.as_ref().filter(|audio| audio.length_ms() == length.0) else {
        return Some(format!("message: {contact} left {length}, and has {:?}", ended.message));
    };
    let playings = world.playings_of(ended.visit.leg);
    // Parts are lost only with a relay.
    let step_max =
        if playings.iter().any(|it| it.session != playings[0].session) { 127 } else { 1 };
    let parts: Vec<&[u8]> = audio.0.chunk_by(|one, next| one == next).collect();
    let is_whole = parts.iter().all(|part| part.len() as u64 <= PART_MS * Audio::BYTES_PER_MS)
        && parts.windows(2).all(|two| two[1][0].wrapping_sub(two[0][0]) <= step_max);
    let numbers = || parts.iter().map(|part| part[0]).collect::<Vec<_>>();
    (!is_whole).then(|| format!("message: {contact} has the parts {:?}", numbers()))
}

fn secret(world: &World, applied: &Applied) -> Option<String> {
    let digits = world.checks.visits.secret_digits;
    if digits.is_empty() {
        return None;
    }
    let mut news = world.log.reports.iter().map(|it| &it.fact.news);
    if news.any(|it| matches!(it, VisitEvent::Key(key) if digits.contains(*key))) {
        return Some("secret: a digit is in a command".to_owned());
    }
    let rows = applied.changes.iter().chain(&applied.history).chain(&applied.feed);
    let entry = world.log.entry(world.log.index).and_then(|(bytes, _)| bytes.as_deref());
    let stored = rows.filter_map(|row| row.value.as_deref()).chain(entry);
    stored
        .filter(|bytes| digits.bytes().all(|digit| bytes.contains(&digit)))
        .any(|bytes| bytes.windows(digits.len()).any(|it| it == digits.as_bytes()))
        .then(|| "secret: the digits are in an entry or a row".to_owned())
}

/// What is wrong with the indexes, or with a machine that is loaded from these rows.
pub fn rows(machine: &mut Machine) -> Option<String> {
    if !machine.indexes_are_true() {
        return Some("rows: the indexes do not follow from them".to_owned());
    }
    match Machine::load(GROUP, machine.stored_rows().map(Ok::<_, Infallible>)) {
        Ok(loaded) if loaded == *machine && loaded.next_deadline() == machine.next_deadline() => {
            None
        }
        Ok(_) => Some("rows: they load to another machine".to_owned()),
        Err(why) => Some(format!("rows: {why}")),
    }
}

/// What is left of visits when everybody has hung up.
pub(super) fn left_over(machine: &Machine) -> Vec<String> {
    let visits = machine.visits().iter().map(|it| format!("{} is {:?}", it.contact, it.state));
    let is_part = |(key, _): &(Vec<u8>, _)| key.get(2) == Some(&(TableTag::RecordedPart as u8));
    let parts = Some(machine.stored_rows().filter(is_part).count()).filter(|count| *count > 0);
    visits.chain(parts.map(|count| format!("{count} recorded parts are in the log"))).collect()
}
