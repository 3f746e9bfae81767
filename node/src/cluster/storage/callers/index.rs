//! Which rows of the history name which caller. It may name rows that do not, and leaves out none that it was told of.

use std::{
    collections::BTreeSet,
    hash::{BuildHasher, RandomState},
    io,
    ops::{ControlFlow, Range},
    path::Path,
};

use tandem_cluster::{
    feed::{FeedRow, What},
    history::EndedContact,
    ids::ContactId,
    recording::catalog::Fact,
    visits::EndedVisit,
};
use tandem_routing::name::CallerNumber;

use super::{
    chains::Chains,
    source::{Source, WHOLE, number_in},
};
use crate::cluster::storage::GROUP;

/// Rows of one step of the first reading. The store can close between two steps.
const ROWS_PER_STEP: usize = 5_000;
/// Rows whose numbers are so near each other are read by one scan, because beginning a scan costs more than a few rows.
const NEAR: u64 = 16;
/// An index with fewer entries is not worth building anew.
const ENTRIES_SMALL: u64 = 1_000_000;

/// Takes the key and the value of a row.
pub(super) type Reader<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>;

/// Where the rows are.
pub(super) trait History {
    /// Lends out the rows from one key to before another, in their order, until the reader has enough.
    fn scan(&self, from: &[u8], to: &[u8], reader: Reader<'_>) -> io::Result<()>;
}

/// How far the first reading of the history has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reading {
    GoesOn,
    IsOver,
}

pub(super) struct Index {
    chains: Chains,
    /// Its random key is in memory alone, so nobody who has the disk can try numbers against the hashes.
    hasher: RandomState,
    /// The sources that the first reading has not finished, each with the number at which it goes on.
    unread: Vec<(Source, u64)>,
    /// The entries at the end of that reading.
    entries_at_first: u64,
    /// The ordinals of the contacts whose records say that they are erased.
    erased: BTreeSet<u64>,
    /// Those of them that may have events with a number: a merge can bring events after the erasure.
    suspects: BTreeSet<u64>,
}

impl Index {
    /// After an error of any method, it must not be used again.
    pub(super) fn new(folder: &Path) -> io::Result<Self> {
        Ok(Self {
            chains: Chains::new(folder)?,
            hasher: RandomState::new(),
            unread: Source::ALL.into_iter().map(|source| (source, 0)).collect(),
            entries_at_first: 0,
            erased: BTreeSet::new(),
            suspects: BTreeSet::new(),
        })
    }

    /// True once the first reading is over.
    pub(super) const fn is_whole(&self) -> bool {
        self.unread.is_empty()
    }

    /// True when it is time for a new one. Entries outlast the rows that expire, and go only that way.
    pub(super) fn is_outgrown(&self) -> bool {
        self.unread.is_empty() && self.chains.entries() > 2 * self.entries_at_first + ENTRIES_SMALL
    }

    /// Takes in the rows with these keys, and does a step of the first reading.
    pub(super) fn advance(
        &mut self,
        history: &impl History,
        written: &[Vec<u8>],
    ) -> io::Result<Reading> {
        for source in Source::ALL {
            let prefix = source.prefix();
            let numbers: BTreeSet<u64> =
                written.iter().filter_map(|key| number_in(key, &prefix)).collect();
            self.read_each(history, source, &numbers)?;
        }
        if let Some((source, first)) = self.unread.pop() {
            let next = self.read(history, source, first..WHOLE.end, ROWS_PER_STEP)?;
            self.unread.extend(next.map(|next| (source, next)));
            self.entries_at_first = self.chains.entries();
        }
        Ok(if self.unread.is_empty() { Reading::IsOver } else { Reading::GoesOn })
    }

    /// The numbers of the rows of a source that may name one of these callers, or belong to one of these contacts. Among
    /// contacts, it adds the erased ones whose events must be looked at again.
    pub(super) fn find(
        &self,
        source: Source,
        callers: &[CallerNumber],
        contacts: &BTreeSet<ContactId>,
    ) -> io::Result<Vec<Range<u64>>> {
        if !self.unread.is_empty() {
            return Ok(Vec::from([WHOLE]));
        }
        let mut numbers = BTreeSet::new();
        for caller in callers {
            numbers.extend(self.chains.find(self.hash_of_caller(source, caller))?);
        }
        for contact in contacts {
            match source {
                Source::Events => numbers.extend(self.chains.find(self.hash_of_contact(*contact))?),
                Source::Contacts | Source::Visits | Source::Catalog => {
                    _ = numbers.insert(contact.ordinal.0)
                }
            }
        }
        if source == Source::Contacts {
            numbers.extend(self.suspects.iter().copied());
        }
        Ok(spans(&numbers))
    }

    /// Follows an erasure of these callers that is done. Only the rows that still name them stay in the index: their later
    /// calls, those to other tenants, and recordings under a hold.
    pub(super) fn forget(
        &mut self,
        history: &impl History,
        callers: &[CallerNumber],
    ) -> io::Result<()> {
        self.suspects.clear();
        for source in Source::ALL {
            let mut numbers = BTreeSet::new();
            for caller in callers {
                let hash = self.hash_of_caller(source, caller);
                numbers.extend(self.chains.remove(hash)?);
            }
            self.read_each(history, source, &numbers)?;
        }
        Ok(())
    }

    fn read_each(
        &mut self,
        history: &impl History,
        source: Source,
        numbers: &BTreeSet<u64>,
    ) -> io::Result<()> {
        for span in spans(numbers) {
            self.read(history, source, span, usize::MAX)?;
        }
        Ok(())
    }

    /// Takes in about so many rows, and returns the number at which the rest begins.
    fn read(
        &mut self,
        history: &impl History,
        source: Source,
        numbers: Range<u64>,
        rows_max: usize,
    ) -> io::Result<Option<u64>> {
        let (prefix, from, to) =
            (source.prefix(), source.key(numbers.start), source.key(numbers.end));
        let mut pairs: Vec<(u64, u64)> = Vec::new();
        let (mut rows, mut last, mut next) = (0, None, None);
        history.scan(&from, &to, &mut |key, value| {
            let Some(number) = number_in(key, &prefix) else { return ControlFlow::Continue(()) };
            if rows >= rows_max && last != Some(number) {
                next = Some(number);
                return ControlFlow::Break(());
            }
            rows += 1;
            last = Some(number);
            let hashes = self.take_in(source, key, value);
            pairs.extend(hashes.into_iter().map(|hash| (hash, number)));
            ControlFlow::Continue(())
        })?;
        self.chains.add(&pairs)?;
        Ok(next)
    }

    /// Returns the hashes by which a row must be found. An erasure leaves a row that it cannot read, so that needs none.
    fn take_in(&mut self, source: Source, key: &[u8], value: &[u8]) -> BTreeSet<u64> {
        let (mut callers, mut hashes) = (Vec::new(), BTreeSet::new());
        match source {
            Source::Contacts => {
                if let Some(EndedContact { contact, record, .. }) = EndedContact::read(value) {
                    if record.is_some_and(|record| record.is_erased) {
                        self.erased.insert(contact.id.ordinal.0);
                        self.suspects.insert(contact.id.ordinal.0);
                    }
                    callers.extend(contact.callback.iter().map(|callback| callback.to.clone()));
                    callers.push(contact.caller);
                }
            }
            Source::Visits => callers.extend(EndedVisit::read(value).map(|row| row.visit.caller)),
            Source::Catalog => {
                if let Some((_, Fact::Made(made))) = Fact::read(value) {
                    callers.push(made.about.caller);
                }
            }
            Source::Events => {
                let row = FeedRow::read(GROUP, key, value);
                for mut record in row.into_iter().flat_map(|row| row.records) {
                    let has_answers = matches!(&record.what, What::AnswersSaved { answers, .. } if !answers.is_empty());
                    let Some((contact, caller)) = record.what.caller_mut() else { continue };
                    // An erasure changes nothing in an event without a number or answers.
                    if caller.is_withheld() && !has_answers {
                        continue;
                    }
                    if self.erased.contains(&contact.ordinal.0) {
                        self.suspects.insert(contact.ordinal.0);
                    }
                    hashes.insert(self.hash_of_contact(contact));
                    callers.push(caller.clone());
                }
            }
        }
        hashes.extend(callers.iter().map(|caller| self.hash_of_caller(source, caller)));
        hashes
    }

    fn hash_of_caller(&self, source: Source, caller: &CallerNumber) -> u64 {
        self.hasher.hash_one((source, caller.plain()))
    }

    /// Only events need it, because all other rows are keyed by their contact.
    fn hash_of_contact(&self, contact: ContactId) -> u64 {
        self.hasher.hash_one(contact)
    }
}

/// Rising ranges that hold all these numbers.
fn spans(numbers: &BTreeSet<u64>) -> Vec<Range<u64>> {
    let mut spans: Vec<Range<u64>> = Vec::new();
    for &number in numbers {
        let end = number.saturating_add(1);
        match spans.last_mut() {
            Some(last) if number - last.end < NEAR => last.end = end,
            _ => spans.push(number..end),
        }
    }
    spans
}
