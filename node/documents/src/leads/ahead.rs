//! Reads a file a second time for the rows that stop calls, so that they take effect before its first lead.

use std::{
    collections::{BTreeMap, HashMap},
    io::Read,
};

use tandem_proto::api::v1 as api;

use super::{
    Batch, LeadFile, LeftOut, Part, Report, digits_in, hash_of_person, last_digits, notice_of,
};
use crate::{file_error::FileError, lines::NUMBER_DIGITS_MIN};

/// An end within this time goes ahead, which leaves days to repeat an import that has broken off. A later one waits for its row,
/// because only there is it known whether its number has changed hands.
const SOON_MS: u64 = 7 * 24 * 60 * 60 * 1000;

/// The people whom a file gives no consent, each with the last line that says so.
#[derive(Debug, Default)]
pub(super) struct Ended {
    now_utc_ms: u64,
    /// By the [`last_digits`] of their numbers.
    numbers: BTreeMap<u32, u64>,
    /// By [`hash_of_person`].
    people: HashMap<u64, u64>,
}

impl Ended {
    pub(super) fn at(now_utc_ms: u64) -> Self {
        Self { now_utc_ms, ..Self::default() }
    }

    fn has_ended(&self, lead: &api::Lead) -> bool {
        (1..=self.now_utc_ms).contains(&lead.consent_ends_utc_ms)
    }

    fn ends_soon(&self, lead: &api::Lead) -> bool {
        (1..=self.now_utc_ms + SOON_MS).contains(&lead.consent_ends_utc_ms)
    }

    fn note(&mut self, line: u64, lead: &api::Lead) {
        if self.has_ended(lead) {
            self.numbers.extend(ends_of_numbers(lead).map(|end| (end, line)));
            self.people.extend(hash_of_person(lead).map(|hash| (hash, line)));
        }
    }

    /// Why a row is left out: it would add or reopen a lead, who could be called until a row below closes it.
    pub(super) fn objection_to(&self, line: u64, lead: &api::Lead) -> Option<(LeftOut, String)> {
        if lead.has_opted_out || !lead.unclear_mark.is_empty() || self.has_ended(lead) {
            return None;
        }
        let by_number = ends_of_numbers(lead).filter_map(|end| self.numbers.get(&end));
        let by_person = hash_of_person(lead).and_then(|hash| self.people.get(&hash));
        let below = by_number.chain(by_person).find(|other| **other > line)?;
        let text = format!("is about the person of line {below}, who has no consent");
        Some((LeftOut::NoConsent, text))
    }
}

/// Exports fill an empty cell with zeros or a few digits, which strangers share.
fn ends_of_numbers(lead: &api::Lead) -> impl Iterator<Item = u32> {
    let whole = lead.numbers.iter().filter(|number| digits_in(number) >= NUMBER_DIGITS_MIN);
    whole.filter_map(|number| last_digits(number)).filter(|end| *end > 0)
}

/// The second reader of a file.
#[derive(Debug)]
pub(super) struct Ahead<R> {
    file: LeadFile<R>,
    /// What is left of the rows that were read last. Its end is sent first.
    ready: Vec<Batch>,
}

impl<R: Read> Ahead<R> {
    pub(super) const fn new(file: LeadFile<R>) -> Self {
        Self { file, ready: Vec::new() }
    }

    /// The next refusals, or the next notices of consents that have ended or soon will.
    pub(super) fn next_batch(&mut self, ended: &mut Ended) -> Result<Option<Batch>, FileError> {
        while self.ready.is_empty()
            && let Some(rows) = self.file.next_batch(&mut Report::default())?
        {
            let mut refusals = Batch { part: Part::Refusals, ..Batch::default() };
            let mut notices = Batch { part: Part::Notices, ..Batch::default() };
            for (line, lead) in rows.lines.into_iter().zip(rows.leads) {
                if lead.has_opted_out {
                    refusals.push(line, lead);
                } else if ended.ends_soon(&lead)
                    && let Some(notice) = notice_of(&lead)
                {
                    ended.note(line, &lead);
                    notices.push(line, notice);
                }
            }
            self.ready = vec![notices, refusals];
            self.ready.retain(|batch| !batch.leads.is_empty());
        }
        Ok(self.ready.pop())
    }
}
