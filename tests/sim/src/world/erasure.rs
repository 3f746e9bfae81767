//! Each node's history, in which it erases callers as `node/src/cluster/storage/erasing.rs` does, and the judge of that (X4).
//!
//! The judge searches the bytes of all rows, so it knows a new kind of history without being told.

use std::collections::{BTreeMap, BTreeSet};

use tandem_cluster::{
    command::Command,
    feed::{FeedRow, What},
    history::{
        EndedContact, HistoryCommand,
        agenda::Agenda,
        erase::{Found, Write},
        erase_leads::Leads,
        erasure::{Erasure, Round},
        outcome::Outcome,
        read::History,
        shelves::Shelf,
    },
    ids::{ContactId, NodeId, Ordinal},
    machine::{Applied, Machine},
};
use tandem_routing::{name::CallerNumber, table::RowChange, time::ClusterTime};

use super::{
    World,
    log::{GROUP, TENANT},
    node::Asker,
};

/// A node reports so long after it has erased, at most, and looks again as late.
const REPORTED_WITHIN_MS: u64 = 2_000;
/// How long it waits for the log to take a report, in ms.
const PATIENCE_MS: u64 = 5_000;

type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

/// What one node has. A node that catches up by a snapshot fetches all rows, so its history follows the log like any other.
#[derive(Debug, Default)]
struct Disk {
    rows: Rows,
    /// How many of the log's changes it has.
    taken: usize,
    eraser: Eraser,
}

/// What the node's running process remembers.
#[derive(Debug, Default)]
struct Eraser {
    process: u64,
    agenda: Agenda,
    reports: Vec<HistoryCommand>,
    next_step: u64,
}

#[derive(Debug)]
struct Erased {
    number: CallerNumber,
    /// The entry that has asked for it.
    index: u64,
    /// The person has had a call since then, or a note was under way. So later entries may name them.
    is_back: bool,
}

/// All histories, and who was erased in them. It is idle unless the plan erases callers.
#[derive(Debug, Default)]
pub struct Erasures {
    pub is_on: bool,
    /// What has happened, so that a test can tell that its seeds reach it.
    pub reached: BTreeSet<&'static str>,
    /// The changes of the history, each with the index of its entry.
    changes: Vec<(u64, RowChange)>,
    disks: BTreeMap<u64, Disk>,
    /// The calls of all sides, the latest last.
    calls: Vec<(ContactId, CallerNumber)>,
    /// When each caller's latest call began, by the clock of the side that took it.
    last_began: BTreeMap<CallerNumber, ClusterTime>,
    erased: BTreeMap<Ordinal, Vec<Erased>>,
}

/// The calls that are not over, with each number that they have.
fn calls_of(machine: &Machine) -> Vec<(ContactId, &CallerNumber)> {
    let mut calls = Vec::new();
    for row in machine.queue().contacts().iter() {
        calls.push((row.id, &row.caller));
        calls.extend(row.callback.iter().map(|callback| (row.id, &callback.to)));
    }
    calls.extend(machine.visits().iter().map(|row| (row.contact, &row.caller)));
    for row in machine.attempts().iter() {
        calls.extend(row.lead.numbers.iter().map(|number| (row.contact, number)));
    }
    // A shorter text could stand in a row by chance.
    calls.retain(|(_, number)| number.expose().starts_with('+'));
    calls
}

fn has_number(bytes: &[u8], number: &CallerNumber) -> bool {
    let number = number.expose().as_bytes();
    // Comparing the first byte alone saves a tenth of a run's time.
    bytes.windows(number.len()).any(|window| window[0] == number[0] && window == number)
}

/// True for a row that has a number, unless the manual says that an erasure leaves it there.
fn names(key: &[u8], value: &[u8], number: &CallerNumber) -> bool {
    if Shelf::Refusals.has(key) || !has_number(key, number) && !has_number(value, number) {
        return false;
    }
    let Some(mut events) = FeedRow::read(GROUP, key, value) else { return true };
    events.records.retain(|record| !matches!(record.what, What::Emergency(_)));
    has_number(&events.stored(), number)
}

impl Erasures {
    /// Follows the calls of the cluster, or of a lone site.
    pub(super) fn note_calls(&mut self, side: &Machine) {
        if !self.is_on {
            return;
        }
        let queued = side.queue().contacts().iter().map(|row| (&row.caller, row.admitted));
        let in_flows = side.visits().iter().map(|row| (&row.caller, row.began));
        for (number, began) in queued.chain(in_flows) {
            let last = self.last_began.entry(number.clone()).or_insert(began);
            *last = began.max(*last);
        }
        for (contact, number) in calls_of(side) {
            let call = (contact, number.clone());
            if !self.calls.contains(&call) {
                self.calls.push(call);
            }
            // No campaign may call an erased person.
            if side.attempt_of_contact(contact).is_none() || side.is_alone() {
                let erased = self.erased.values_mut().flatten();
                erased.for_each(|erased| erased.is_back |= erased.number == *number);
            }
        }
    }

    pub(super) fn after_entry(&mut self, log: &super::log::Log, applied: &Applied) {
        if !self.is_on {
            return;
        }
        let rows = applied.history.iter().chain(&applied.feed);
        self.changes.extend(rows.map(|row| (log.index, row.clone())));
        for erasure in log.machine.erasures().iter() {
            let calls = calls_of(&log.machine);
            // A lone site's clock may be ahead, and only the clocks order its calls and the cluster's erasures.
            let has_called_later = |number: &CallerNumber| {
                self.last_began.get(number).is_some_and(|began| *began > erasure.asked)
            };
            let new = |number: &CallerNumber| Erased {
                number: number.clone(),
                index: log.index,
                is_back: has_called_later(number)
                    || calls.iter().any(|(_, running)| *running == number),
            };
            self.erased
                .entry(erasure.id)
                .or_insert_with(|| erasure.spellings.iter().map(new).collect());
            if log.merges && erasure.round() == Round::Caller {
                self.reached.insert("erased-across-a-merge");
            }
        }
        self.note_calls(&log.machine);
        if !log.merges {
            let notes = applied.history.iter().filter(|row| Shelf::Outcomes.has(&row.key));
            for note in notes.filter_map(|row| row.value.as_ref()) {
                let erased = self.erased.values_mut().flatten();
                erased.for_each(|erased| erased.is_back |= has_number(note, &erased.number));
            }
        }
    }

    /// A node's history, with all changes up to this entry.
    fn disk(&mut self, node: u64, applied: u64) -> &mut Disk {
        let disk = self.disks.entry(node).or_default();
        for (_, row) in self.changes[disk.taken..].iter().take_while(|(index, _)| *index <= applied)
        {
            match &row.value {
                Some(value) => disk.rows.insert(row.key.clone(), value.clone()),
                None => disk.rows.remove(&row.key),
            };
            disk.taken += 1;
        }
        disk
    }

    /// The numbers of all who have called or were called.
    #[must_use]
    pub fn callers(&self) -> BTreeSet<CallerNumber> {
        self.calls.iter().map(|(_, number)| number.clone()).collect()
    }

    fn call_before_last(&self, which: usize) -> Option<(ContactId, CallerNumber)> {
        self.calls.iter().rev().nth(which % self.calls.len().max(1)).cloned()
    }
}

fn write(rows: &mut Rows, writes: Vec<Write>) {
    for write in writes {
        match write {
            Write::Put(changed) => rows.extend(changed),
            Write::Delete(keys) => keys.iter().for_each(|key| _ = rows.remove(key)),
            Write::Purge(_) => {}
        }
    }
}

/// The places that a node's index of callers must name. It names no others, so that a number which it lacks shows.
fn places(
    rows: &Rows,
    shelf: Shelf,
    due: &[Erasure],
    contacts: &BTreeSet<ContactId>,
) -> BTreeSet<u64> {
    let is_due =
        |caller: &CallerNumber| due.iter().any(|erasure| caller.is_among(&erasure.spellings));
    let mut places = BTreeSet::new();
    let Ok(()) = rows.each_in(shelf.keys(GROUP), |key, value| {
        let mentions = shelf.mentions(GROUP, key, value);
        if mentions.is_erased
            || mentions.callers.iter().any(is_due)
            || mentions.contacts.iter().any(|contact| contacts.contains(contact))
        {
            places.extend(shelf.place_in(GROUP, key));
        }
    });
    if shelf != Shelf::Events {
        places.extend(contacts.iter().map(|contact| contact.ordinal.0));
    }
    places
}

fn erase(rows: &mut Rows, machine: &Machine, due: &[Erasure]) {
    let mut called = Vec::new();
    for erasure in due {
        let Ok(erased) = Leads::of(machine, erasure).find(rows);
        write(rows, erased.writes);
        called.push(erased.called);
    }
    let mut index = |shelf: Shelf, contacts: &BTreeSet<ContactId>| {
        Vec::from_iter(places(rows, shelf, due, contacts).into_iter().map(|place| place..place + 1))
    };
    let Ok(found) = Found::search(rows, &mut index, GROUP, due.to_vec(), called);
    let Ok(writes) = found.writes(rows, &mut index);
    write(rows, writes);
}

impl World {
    /// Asks a node to erase the caller of one of the latest calls, unless the API would refuse that.
    pub fn ask_to_erase(&mut self, which: usize, node: u64, within: u64) -> Option<()> {
        let (_, number) = self.erasures.call_before_last(which)?;
        if calls_of(&self.log.machine).iter().any(|(_, running)| **running == number) {
            return None;
        }
        let erase = HistoryCommand::EraseCaller { tenant: TENANT, spellings: vec![number] };
        self.ask(node, erase.into(), within).map(drop)
    }

    /// Gives one of the latest calls a note that names its caller, unless this node knows that they are erased.
    pub fn give_note(&mut self, which: usize, node: u64, within: u64) -> Option<()> {
        let (contact, number) = self.erasures.call_before_last(which)?;
        let process = self.nodes[&node].process.as_ref()?;
        let machine = process.machine();
        let disk = self.erasures.disk(node, process.replica.applied);
        let row = disk.rows.get(&Shelf::Contacts.of_contact(contact));
        let ended = row.and_then(|value| EndedContact::read(value));
        // A lead has other numbers, and an erasure of those does not reach this call.
        let is_open = match &ended {
            Some(ended) => !machine.is_erased(ended) && ended.contact.caller == number,
            None => {
                machine.queue().contacts().get(&contact).is_some_and(|row| row.caller == number)
            }
        };
        if !is_open {
            return None;
        }
        let note = format!("call {} back", number.expose());
        let outcome = Outcome { contact, tenant: TENANT, code: None, note };
        let ended = ended.map(|row| row.ended);
        if self.lone(node).is_some() {
            self.erasures.reached.insert("note-given-alone");
        }
        self.ask(node, HistoryCommand::SetOutcome { outcome, ended }.into(), within).map(drop)
    }

    /// What each node does about erasures every while.
    pub(super) fn carry_out_erasures(&mut self) {
        if self.erasures.erased.is_empty() {
            return;
        }
        for node in self.nodes.keys().copied().collect::<Vec<_>>() {
            if self.is_awake(node) && self.lone(node).is_none() {
                self.step_eraser(node);
            }
        }
    }

    /// Erases in one step, and reports in the next.
    fn step_eraser(&mut self, node: u64) -> Option<()> {
        let process =
            self.nodes[&node].process.as_ref().filter(|process| process.epoch.is_some())?;
        let number = process.number;
        let machine = &process.replica.machine;
        let Disk { rows, eraser, .. } = self.erasures.disk(node, process.replica.applied);
        if eraser.process != number {
            *eraser = Eraser { process: number, ..Eraser::default() };
        }
        if self.now < eraser.next_step {
            return None;
        }
        eraser.next_step = self.now + self.chance.below(REPORTED_WITHIN_MS);
        let reports = std::mem::take(&mut eraser.reports);
        if !reports.is_empty() && !eraser.agenda.is_overtaken(machine) {
            for report in reports {
                self.propose_as(node, number, Asker::Shell, Command::from(report), PATIENCE_MS);
            }
            return Some(());
        }
        let mut due = eraser.agenda.look(machine, NodeId(node));
        let report = |erasure: &Erasure| eraser.agenda.report(machine, erasure.id, erasure.round());
        eraser.reports = due.iter().map(report).collect();
        due.retain(|erasure| erasure.round() == Round::Caller);
        if !due.is_empty() {
            erase(rows, machine, &due);
            erase(self.dialling.disk.rows_mut(), machine, &due);
            due.iter().for_each(|erasure| eraser.agenda.note_done(erasure));
        }
        Some(())
    }

    /// Runs until each node has had time to look at the erasures once more.
    pub fn let_erasers_look(&mut self) {
        self.run(3 * REPORTED_WITHIN_MS);
    }
}

/// X4, when all erasures are over: no row in any node's history names an erased caller.
pub fn judge(world: &mut World) -> Vec<String> {
    let erasures = &mut world.erasures;
    for node in world.nodes.keys() {
        erasures.disk(*node, u64::MAX);
    }
    let written: BTreeMap<_, _> =
        erasures.changes.iter().map(|(index, row)| (&row.key, *index)).collect();
    let mut wrong = Vec::new();
    for (node, disk) in &erasures.disks {
        for (id, erased) in &erasures.erased {
            for Erased { number, index, is_back } in erased {
                let is_later = |key: &Vec<u8>| written.get(key).is_some_and(|at| at >= index);
                let is_left = |(key, value): &(&Vec<u8>, &Vec<u8>)| {
                    names(key, value, number) && !(*is_back && is_later(key))
                };
                if let Some((key, _)) = disk.rows.iter().find(is_left) {
                    wrong.push(format!(
                        "X4: node {node} has {} on the shelf {:?} from entry {:?}, although entry {index} has asked for erasure {}",
                        number.expose(),
                        Shelf::of(key),
                        written.get(key),
                        id.0,
                    ));
                }
            }
        }
    }
    wrong
}
