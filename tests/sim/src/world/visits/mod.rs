//! Judges of call flows and announcements. They look at every entry of the log and of a lone site's copy, and at
//! what callers and relays did.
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
    alone,
    calls::{
        conversation::Stage,
        leg::{EndCause, Leg, LegPhase, LegRole},
    },
    command::{Command, LegFact},
    ids::{ContactId, LegEpoch, LegId, QueueId},
    machine::{Applied, Machine},
    visits::{EndedVisit, Visit, VisitEvent, VisitReport, VisitState},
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
    relay_of,
    relays::Session,
};
pub(super) use keys::Reached;
use keys::{Counted, Keys, Press};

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
    lines: BTreeMap<Side, BTreeMap<LegId, Line>>,
    keys: BTreeMap<LegId, Keys>,
    /// What each node has proposed of visits, the latest last.
    proposed: BTreeMap<(u64, LegId), Vec<VisitReport>>,
    /// The epochs in which a caller's visit was that of a lone site: in its copy, or just after its merge.
    epochs_alone: BTreeMap<LegId, BTreeSet<LegEpoch>>,
    lone_entries: u64,
}

/// The node whose copy decides, or `None` for the cluster.
type Side = Option<u64>;

/// A caller with a visit, as of the last entry.
#[derive(Debug)]
struct Line {
    visit: Visit,
    counted: Counted,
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
    pub(super) fn pressed(&mut self, leg: LegId, key: char, reached: Option<Reached>) {
        // Right behind a secret step, any digit may be taken for one of its own.
        let mut lines = self.lines.values().filter_map(|lines| lines.get(&leg));
        let is_behind_secret = lines.any(|line| line.visit.may_type_secret);
        let is_secret = self.secret_digits.contains(key) || is_behind_secret;
        self.keys.entry(leg).or_default().pressed(Press { key, is_secret, reached });
    }

    pub(super) fn signalled(&mut self, leg: LegId, key: char) {
        self.keys.entry(leg).or_default().signalled.push(key);
    }

    /// Judges a command on its way to the log or to a copy.
    pub(super) fn proposed(&mut self, node: u64, command: &Command) -> Option<String> {
        let Command::LegVisits(LegFact { leg, fact, .. }) = command else { return None };
        self.proposed.entry((node, *leg)).or_default().push(fact.clone());
        matches!(fact.news, VisitEvent::Key(key) if self.secret_digits.contains(key))
            .then(|| "secret: a digit is in a command".to_owned())
    }

    /// Judges a side's callers after an entry. Those in `brought` may have got another side's visit by it.
    fn follow_callers(
        &mut self,
        world: &World,
        side: Side,
        events: &[Event],
        brought: &BTreeSet<LegId>,
    ) -> Vec<String> {
        let machine = machine_of(world, side).expect("a side that has applied an entry runs");
        let mut before = self.lines.remove(&side).unwrap_or_default();
        let mut wrong = Vec::new();
        for leg in machine.legs().iter().filter(|leg| leg.role == LegRole::Caller) {
            let visit = machine.visits().get(&leg.contact).filter(|visit| visit.leg == leg.id);
            let standing = if leg.phase == LegPhase::Active { visit } else { None };
            let keys = self.keys.entry(leg.id).or_default();
            let new_line = |visit: &Visit| Line {
                visit: visit.clone(),
                counted: keys.counted_in(visit),
                place_told: None,
                well_since: world.now,
            };
            let is_brought = brought.contains(&leg.id);
            if side.is_some() || is_brought {
                self.epochs_alone.entry(leg.id).or_default().insert(leg.epoch);
            }
            let was = if is_brought { standing.map(new_line) } else { before.remove(&leg.id) };
            wrong.extend(lost(machine, leg, was.as_ref().map(|line| &line.visit), visit));
            let Some(visit) = standing else { continue };
            let mut line = was.unwrap_or_else(|| new_line(visit));
            let is_taken = |report: &&VisitReport| {
                report.so_far == visit.heard && report.so_far != line.visit.heard
            };
            let taken = match side {
                Some(node) => {
                    self.proposed.get(&(node, leg.id)).and_then(|all| all.iter().rfind(is_taken))
                }
                None => {
                    let own = world.log.reports.iter().filter(|report| report.leg == leg.id);
                    own.map(|report| &report.fact).find(is_taken)
                }
            };
            let session = session_in_use(world, leg);
            let found = keys.judge(&mut line.counted, &line.visit, visit, taken, session);
            wrong.extend(found.map(|what| format!("keys: {}: {what}", leg.id)));
            wrong.extend(deadline(machine, visit).into_iter().chain(anew(visit)));
            wrong.extend(line.follow(visit, events, world.now));
            self.lines.entry(side).or_default().insert(leg.id, line);
        }
        wrong
    }
}

fn machine_of(world: &World, side: Side) -> Option<&Machine> {
    match side {
        Some(node) => world.lone(node).map(|lone| &lone.copy),
        None => Some(&world.log.machine),
    }
}

/// The relay that a leg's row names, and its session there.
fn session_of<'a>(world: &'a World, leg: &Leg) -> Option<(usize, &'a Session)> {
    let name = leg.media()?.relay;
    let at = world.relays.iter().position(|relay| relay.record.id == name)?;
    Some((at, world.relays[at].sessions.get(&leg.id)?))
}

/// The same, unless the leg's owner plays in another one already. What it hears there may reach the log before that news.
fn session_in_use(world: &World, leg: &Leg) -> Option<(usize, u64)> {
    let (relay, session) = session_of(world, leg)?;
    let last = world.playings_of(leg.id).into_iter().rfind(|began| began.epoch == leg.epoch);
    last.is_none_or(|began| began.session.0 == relay).then_some((relay, session.made_at))
}

/// What holds after every entry of the log.
pub(super) fn after_entry(world: &mut World, applied: &Applied) {
    let mut wrong = Vec::new();
    for row in applied.history.iter().filter(|row| is_visit(row)) {
        let ended = row.value.as_deref().and_then(EndedVisit::read).expect("our own row reads");
        wrong.extend(message(world, &ended));
        world.checks.visits.ended.push(ended);
    }
    let mut seen = std::mem::take(&mut world.checks.visits);
    let brought = if world.log.merges {
        seen.epochs_alone.keys().copied().collect()
    } else {
        BTreeSet::new()
    };
    wrong.extend(seen.follow_callers(world, None, &applied.events, &brought));
    world.checks.visits = seen;
    let entry = world.log.entry(world.log.index).and_then(|(bytes, _)| bytes.as_deref());
    wrong.extend(secret(world, applied, entry));
    if world.log.index.is_multiple_of(RELOAD_EVERY) {
        wrong.extend(rows(&mut world.log.machine));
    }
    world.checks.violations.append(&mut wrong);
}

/// The same for an entry of a lone site's copy, which has got the callers in `brought` from the cluster.
pub(super) fn after_lone_entry(
    world: &mut World,
    node: u64,
    applied: &Applied,
    brought: &BTreeSet<LegId>,
) -> Vec<String> {
    let mut seen = std::mem::take(&mut world.checks.visits);
    let mut wrong = seen.follow_callers(world, Some(node), &applied.events, brought);
    seen.lone_entries += 1;
    if seen.lone_entries.is_multiple_of(RELOAD_EVERY) {
        let lone = world.node_mut(node).process.as_mut().and_then(|process| process.lone.as_mut());
        wrong.extend(rows(&mut lone.expect("it has applied an entry").copy));
    }
    world.checks.visits = seen;
    wrong.extend(secret(world, applied, None));
    wrong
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
        || matches!(stage, Some(Stage::Outside(_)))
        || super::campaigns::judge::is_called_ahead(machine, leg.contact);
    if has_somebody == is.is_some_and(is_alone) {
        return Some(format!("lost: {id} is {:?} with {stage:?}", is.map(|it| &it.state)));
    }
    let visit = is.filter(|it| it.state == VisitState::Goodbye)?;
    let is_new = was.is_none_or(|it| {
        !matches!(it.state, VisitState::Goodbye | VisitState::Rating { .. } | VisitState::Survey(_))
    });
    let flow = machine.queue().flow_named(TENANT, &visit.walk.flow);
    let step = flow.and_then(|flow| flow.step(&visit.walk.step)).filter(|_| is_new)?;
    let is_meant = match step.action {
        Action::HangUp | Action::Voicemail { .. } | Action::Announce(_) => true,
        Action::Queue(_) | Action::Dial { .. } => step.otherwise.is_none(),
        _ => false,
    };
    let has_opted_out = machine.attempt_of_leg(id).is_some_and(|row| row.has_opted_out);
    (!is_meant && !has_opted_out)
        .then(|| format!("lost: {id} is bid farewell in step {}", step.name))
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
    let mut sides = std::mem::take(&mut world.checks.visits.lines);
    sides.retain(|side, _| machine_of(world, *side).is_some());
    for (side, lines) in &mut sides {
        for (leg, line) in lines {
            let (visit, lasts) = (&line.visit, world.now - line.well_since);
            let can_go_on = || match *side {
                Some(node) => is_well_alone(world, node, *leg),
                None => is_well(world, *leg),
            };
            match length_ms(visit) {
                Some(length) if can_go_on() && !has_lost_line(world, *side, *leg) => {
                    if lasts > length + REPORT_MS_MAX {
                        let (state, step) = (&visit.state, &visit.walk.step);
                        world.wrong(format!("F1: {leg} is {state:?} at {step:?} for {lasts} ms"));
                    }
                }
                _ => line.well_since = world.now,
            }
        }
    }
    world.checks.visits.lines = sides;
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
        SpeechEnd::Pause { ms } | SpeechEnd::Record { ms } | SpeechEnd::Greeting { ms } => {
            u64::from(ms)
        }
    };
    Some(sounds as u64 * SOUND_MS + end_ms)
}

/// True when the relay has closed the line of a caller's browser. Nothing is played to them until they name another.
fn has_lost_line(world: &World, side: Side, id: LegId) -> bool {
    let leg = machine_of(world, side).and_then(|machine| machine.legs().get(&id));
    let Some((relay, session)) = leg.and_then(|leg| session_of(world, leg)) else { return false };
    session.spec.line.as_ref().is_some_and(|line| !world.relays[relay].lines.contains_key(line))
}

/// True while a leg's owner, its relay and the log work together.
fn is_well(world: &World, id: LegId) -> bool {
    let Some(leg) = world.log.machine.legs().get(&id) else { return false };
    let node = leg.owner.node.0;
    let life = world.nodes[&node].process.as_ref().and_then(|process| process.epoch);
    let relay = leg.media().map(|media| media.relay);
    let mut relays = world.relays.iter().filter(|it| Some(&it.record.id) == relay.as_ref());
    // A lone site that has claimed the caller keeps their session until its merge, also while its node is down.
    let is_claimed = session_of(world, leg).is_some_and(|(_, session)| {
        session.spec.epoch > leg.epoch && world.nodes[&session.owner.0].journal.is_some()
    });
    world.quorum
        && !is_claimed
        && (world.consensus.is_none() || world.leader().is_some())
        && world.nodes.keys().filter(|node| world.is_awake(**node)).count() >= 2
        && world.cuts.is_empty()
        && world
            .nodes
            .keys()
            .all(|other| world.reaches(node, *other) && world.reaches(*other, node))
        && world.sides().all(|side| !side.is_alone() || !side.legs().contains(&id))
        && world.nodes.keys().any(|node| world.is_awake(*node) && world.lone(*node).is_none())
        && world.isolated.is_empty()
        && world.log_slow == 0
        && world.is_awake(node)
        && life == Some(leg.owner.epoch)
        && relays.any(|it| it.sessions.contains_key(&id) && !it.cut_from.contains(&node))
}

/// True while a lone site's copy is open, and its own relay has the leg's session from it.
fn is_well_alone(world: &World, node: u64, id: LegId) -> bool {
    let Some(copy) = machine_of(world, Some(node)) else { return false };
    let Some(leg) = copy.legs().get(&id) else { return false };
    let Some((relay, session)) = session_of(world, leg) else { return false };
    world.is_awake(node)
        && copy.stint().is_some_and(|stint| stint.stage == alone::Stage::Open)
        && relay == relay_of(node)
        && (session.owner.0, session.spec.epoch) == (node, leg.epoch)
        && !world.relays[relay].cut_from.contains(&node)
}

/// Judges a playing that is about to be noted. Each side of a partition numbers its playings by itself, so the first one
/// after a session has changed sides may have any number.
pub(super) fn begins(
    world: &mut World,
    leg: LegId,
    began: &super::playing::Began,
) -> Option<String> {
    let last =
        world.playings_of(leg).into_iter().rfind(|earlier| earlier.session == began.session)?;
    let (was, is) = (last.play.serial, began.play.serial);
    let mut alone = world.checks.visits.epochs_alone.get(&leg).into_iter().flatten();
    let has_crossed = (last.node, last.epoch) != (began.node, began.epoch)
        && alone.any(|epoch| (last.epoch..=began.epoch).contains(epoch));
    if is > was {
        return None;
    }
    world.checks.visits.keys.entry(leg).or_default().begin_again();
    let is_allowed = has_crossed || is == was && began.has_come_back;
    (!is_allowed).then(|| format!("playing: {leg} hears {is} after {was}"))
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

fn secret(world: &World, applied: &Applied, entry: Option<&[u8]>) -> Option<String> {
    let digits = world.checks.visits.secret_digits;
    if digits.is_empty() {
        return None;
    }
    let rows = applied.changes.iter().chain(&applied.history).chain(&applied.feed);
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
