//! Reads a campaign's leads from a spreadsheet as people save it (`docs/operating/leads.md`).

mod ahead;
mod layout;
mod letters;
pub mod list;
mod missed;
mod notice;
#[cfg(test)]
mod tests;
mod titles;
mod values;
mod zones;

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    io::Read,
    sync::Arc,
};

use jiff::{Timestamp, tz::TimeZone};
use tandem_proto::api::v1 as api;

use self::{
    ahead::{Ahead, Ended},
    layout::Layout,
    titles::Role,
    values::{Meaning, Named, Tally},
};
pub use self::{
    notice::notice_of,
    values::{is_bare_no, is_meaning_of_marks},
    zones::{check_zones, zone_named},
};
pub(crate) use self::{titles::is_deciding_title, values::is_deciding_word};
use crate::{
    file_error::FileError,
    lines::{self, Line},
    pieces::Rows,
    planning::{
        DateOrder,
        columns::cell,
        quoted,
        times::{Clues, Moment, Spelling, Spelt},
        utc_ms,
    },
};

/// Leads in one request to the API.
/// At the limit: refused. The command line sends a file in parts.
pub const LEADS_PER_REQUEST_MAX: usize = 10_000;
/// Leads that an import names, because it has left them out or they have lost a number.
/// At the limit: further ones are only counted.
pub const REMARKS_MAX: usize = 10_000;
/// Rows that tell what a column holds.
const SAMPLE_ROWS: usize = 500;

/// Why a lead is not added.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeftOut {
    Double,
    Barred,
    OptedOut,
    NoConsent,
    Unreadable,
}

impl LeftOut {
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Double => "double",
            Self::Barred => "barred",
            Self::OptedOut => "opted-out",
            Self::NoConsent => "no-consent",
            Self::Unreadable => "unreadable",
        }
    }
}

/// What databases and spreadsheets write for an empty cell. As a reference, it would make strangers one lead.
const NOTHING: [&str; 5] = ["\\N", "NULL", "null", "#N/A", "N/A"];

/// Adds up what has become of leads.
#[derive(Debug, Default)]
pub struct Report {
    added: u64,
    opted_out: u64,
    corrected: u64,
    closed: u64,
    left_out: BTreeMap<String, u64>,
    remarks: Vec<api::LeadRemark>,
}

impl Report {
    pub const fn count_added(&mut self, leads: usize) {
        self.added += leads as u64;
    }

    /// Counts an earlier lead who opts out, because the request marks them.
    pub const fn count_opted_out(&mut self) {
        self.opted_out += 1;
    }

    pub const fn count_corrected(&mut self) {
        self.corrected += 1;
    }

    pub const fn count_closed(&mut self) {
        self.closed += 1;
    }

    /// The text goes on from "line 7".
    pub fn leave_out(&mut self, line: u64, why: LeftOut, fault: impl Into<FileError>) {
        *self.left_out.entry(why.word().to_owned()).or_default() += 1;
        self.keep(remark_on(line, why.word(), &fault.into()));
    }

    /// Says something about a lead that is added all the same.
    pub fn remark(&mut self, line: u64, fault: impl Into<FileError>) {
        self.keep(remark_on(line, "", &fault.into()));
    }

    fn keep(&mut self, remark: api::LeadRemark) {
        if self.remarks.len() < REMARKS_MAX {
            self.remarks.push(remark);
        }
    }

    /// Adds a node's reply about the leads of these lines.
    pub fn add(&mut self, reply: api::LeadsReply, lines: &[u64]) {
        self.added += reply.added;
        self.opted_out += reply.opted_out;
        self.corrected += reply.corrected;
        self.closed += reply.closed;
        for (reason, count) in reply.left_out {
            *self.left_out.entry(reason).or_default() += count;
        }
        for remark in reply.remarks {
            let line =
                lines.get((remark.line as usize).wrapping_sub(1)).copied().unwrap_or_default();
            self.keep(api::LeadRemark { line, ..remark });
        }
    }

    #[must_use]
    pub const fn added(&self) -> u64 {
        self.added
    }

    #[must_use]
    pub fn into_reply(
        mut self,
        Reading { notes, columns, values, .. }: Reading,
    ) -> api::LeadsReply {
        self.remarks.sort_by_key(|remark| remark.line);
        api::LeadsReply {
            added: self.added,
            left_out: self.left_out,
            remarks: self.remarks,
            notes,
            columns,
            values,
            opted_out: self.opted_out,
            corrected: self.corrected,
            closed: self.closed,
        }
    }
}

fn remark_on(line: u64, reason: &str, fault: &FileError) -> api::LeadRemark {
    let question = fault.question().cloned();
    api::LeadRemark { line, reason: reason.to_owned(), text: fault.to_string(), question }
}

/// What a file does not say itself.
#[derive(Debug, Clone)]
pub struct Hints {
    /// That of a consent's end, for a lead without a zone.
    pub zone: TimeZone,
    pub dates: Option<DateOrder>,
    /// As `number=Home`.
    pub columns: Vec<String>,
    /// As `consent=trade fair` or `do-not-call=sí`.
    pub values: Vec<String>,
}

/// How a whole file is read.
#[derive(Debug, Default)]
pub struct Reading {
    /// Which column is taken for what.
    pub notes: Vec<String>,
    pub columns: Vec<api::FileColumn>,
    pub values: Vec<api::ColumnValue>,
    /// What the user must say before any lead is taken.
    pub doubt: Option<FileError>,
    /// The hashes of the references that several rows have.
    shared: HashSet<u64>,
    /// That of the consents' ends.
    spelling: Option<Spelling>,
    marked: Arc<Marked>,
    /// Some row may opt a person out, or end their consent.
    may_stop_calls: bool,
}

/// The people whom the rows of a file mark as not to be called.
#[derive(Debug, Default)]
struct Marked {
    /// The [`last_digits`] of their numbers.
    numbers: BTreeSet<u32>,
    /// See [`hash_of_person`].
    people: HashSet<u64>,
}

impl Marked {
    fn add(&mut self, lead: &api::Lead) {
        self.numbers.extend(lead.numbers.iter().filter_map(|number| last_digits(number)));
        self.people.extend(hash_of_person(lead));
    }

    /// Why a row without a mark of its own is left out.
    fn objection_to(&self, lead: &api::Lead) -> Option<(LeftOut, String)> {
        if lead.has_opted_out || !lead.unclear_mark.is_empty() {
            return None;
        }
        let mut ends = lead.numbers.iter().filter_map(|number| last_digits(number));
        let shared = if ends.any(|end| self.numbers.contains(&end)) {
            "the number"
        } else if hash_of_person(lead).is_some_and(|hash| self.people.contains(&hash)) {
            "the reference and the name"
        } else {
            return None;
        };
        let text = format!("has {shared} of a lead who is marked as not to be called");
        Some((LeftOut::OptedOut, text))
    }
}

/// A reference and a name together tell a person, whatever their numbers are.
fn hash_of_person(lead: &api::Lead) -> Option<u64> {
    let has_both = !lead.reference.is_empty() && !lead.name.is_empty();
    has_both.then(|| hash_of(&format!("{}\n{}", lead.reference, lead.name.to_lowercase())))
}

fn hash_of(reference: &str) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(reference)
}

impl Reading {
    /// Marks the leads whose reference is not theirs alone. Otherwise each would take the place of the one before.
    pub fn mark_shared_references(&self, leads: &mut [api::Lead]) {
        for lead in leads {
            lead.shares_reference = self.shared.contains(&hash_of(&lead.reference));
        }
    }
}

/// The time zone of a row that must not become a lead. A node of 0.4.0 does not know the fields that say so, but it leaves out
/// a row whose zone does not exist.
const NO_ZONE: &str = "(this row is no lead)";

/// What a batch holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Part {
    /// Refusals that go ahead of all leads. They come again in their places, so only that later reply counts.
    Refusals,
    /// Notices that go ahead of all leads. Their reply has only the earlier leads that they change, so it counts.
    Notices,
    /// Rows in their places.
    #[default]
    Rows,
}

/// Leads whose numbers are still as the file has them, each with its line.
#[derive(Debug, Default)]
pub struct Batch {
    pub lines: Vec<u64>,
    pub leads: Vec<api::Lead>,
    pub part: Part,
}

impl Batch {
    fn push(&mut self, line: u64, lead: api::Lead) {
        self.lines.push(line);
        self.leads.push(lead);
    }
}

/// A file of leads that is being read.
#[derive(Debug)]
pub struct LeadFile<R> {
    rows: Rows<R>,
    unread: Vec<Line>,
    /// The row before `unread`, if it may go on there.
    short_row: Option<missed::ShortRow>,
    /// That of the consents' ends. It is `None` while the file is checked, which only gathers `clues`.
    spelling: Option<Spelling>,
    clues: Clues,
    layout: Layout,
    hints: Hints,
    named: Named,
    tally: Tally,
    /// Those of the whole file. It is empty while the file is checked.
    marked: Arc<Marked>,
    /// A second reader of the file, until it has given all that goes ahead.
    ahead: Option<Box<Ahead<R>>>,
    /// What that reader has found.
    ended: Ended,
}

impl<R: Read> LeadFile<R> {
    /// Begins the import of a file, for which [`Self::check`] has given `reading`.
    ///
    /// # Errors
    /// Why no lead can be read from the file.
    pub fn open(source: R, hints: Hints, reading: &Reading) -> Result<Self, FileError>
    where
        R: Clone,
    {
        let ahead = if reading.may_stop_calls {
            let file = Self::begin(source.clone(), hints.clone(), reading.spelling)?;
            Some(Box::new(Ahead::new(file)))
        } else {
            None
        };
        let file = Self::begin(source, hints, reading.spelling)?;
        let ended = Ended::at(utc_ms(Timestamp::now()));
        Ok(Self { marked: Arc::clone(&reading.marked), ahead, ended, ..file })
    }

    /// Finds out what the columns are.
    fn begin(source: R, hints: Hints, spelling: Option<Spelling>) -> Result<Self, FileError> {
        let (mut rows, mut unread) = (Rows::new(source), Vec::new());
        while unread.is_empty() {
            unread = rows.next_rows()?.ok_or("it is empty")?;
        }
        let layout = Layout::find(&mut unread, &hints.columns)?;
        let named = Named::read(&hints.values)?;
        Ok(Self {
            rows,
            unread,
            short_row: None,
            spelling,
            clues: Clues::default(),
            layout,
            hints,
            named,
            tally: Tally::default(),
            marked: Arc::default(),
            ahead: None,
            ended: Ended::default(),
        })
    }

    /// Reads a file to its end, so that a fault in a late line is found before any lead is taken.
    ///
    /// # Errors
    /// Why the file, or a part of it, cannot be read.
    pub fn check(source: R, hints: Hints) -> Result<Reading, FileError> {
        let mut file = Self::begin(source, hints, None)?;
        let (mut seen, mut shared) = (HashSet::new(), HashSet::new());
        let mut marked = Marked::default();
        // The ends of consents cannot be read before the order of dates is known.
        let mut may_stop_calls = file.layout.of_role(Role::ConsentEnds).next().is_some();
        while let Some(batch) = file.next_batch(&mut Report::default())? {
            for lead in &batch.leads {
                may_stop_calls |= lead.has_opted_out || lead.consent_ends_utc_ms > 0;
                if lead.has_opted_out || !lead.unclear_mark.is_empty() {
                    marked.add(lead);
                }
            }
            let named = batch.leads.iter().filter(|lead| !lead.reference.is_empty());
            shared.extend(
                named.map(|lead| hash_of(&lead.reference)).filter(|hash| !seen.insert(*hash)),
            );
        }
        file.clues.check_one_order()?;
        Ok(Reading {
            shared,
            marked: Arc::new(marked),
            may_stop_calls,
            spelling: Some(file.clues.spelling(file.hints.dates)?),
            notes: file.layout.notes(),
            columns: file.layout.file_columns(),
            values: file.tally.values(),
            doubt: file.tally.doubt(),
        })
    }

    /// The next leads, as many as one request takes; `None` at the end. Lines that give no lead are reported.
    ///
    /// All refusals come first, and so do the consents that have ended or soon will. Then none of these people is called while the
    /// import runs, or after it has broken off. Their rows come again in their places, because only a node knows all spellings
    /// of a number, and may find that a row above was about that person.
    ///
    /// # Errors
    /// Why the rest of the file cannot be read.
    pub fn next_batch(&mut self, report: &mut Report) -> Result<Option<Batch>, FileError> {
        if let Some(ahead) = &mut self.ahead
            && let Some(batch) = ahead.next_batch(&mut self.ended)?
        {
            return Ok(Some(batch));
        }
        self.ahead = None;
        if self.unread.is_empty() {
            let Some(rows) = self.rows.next_rows()? else {
                return Ok(None);
            };
            self.unread = rows;
        }
        if self.rows.is_unfinished
            && let Some(last) = self.unread.last()
        {
            missed::check_unfinished(&self.layout, last)?;
        }
        let later = self.unread.split_off(self.unread.len().min(self.layout.rows_per_request()));
        let mut batch = Batch::default();
        for line in std::mem::replace(&mut self.unread, later) {
            if self.layout.is_head(&line) {
                continue;
            }
            self.short_row =
                missed::check_line_break(&self.layout, &self.named, self.short_row, &line)?;
            missed::check_row(&self.layout, &self.named, &line)?;
            if self.spelling.is_none() {
                self.note_clues(&line);
            }
            let number = line.number as u64;
            match self.lead(&line, report) {
                Ok(lead) => self.admit(number, lead, &mut batch, report),
                Err((why, text)) => report.leave_out(number, why, text),
            }
        }
        Ok(Some(batch))
    }

    /// Of a row that another one forbids, only the end of its consent is sent. Its earlier lead may have other numbers.
    fn admit(&self, line: u64, lead: api::Lead, batch: &mut Batch, report: &mut Report) {
        let objection =
            self.marked.objection_to(&lead).or_else(|| self.ended.objection_to(line, &lead));
        let Some((why, text)) = objection else {
            return batch.push(line, lead);
        };
        report.leave_out(line, why, text);
        if let Some(notice) = notice_of(&lead) {
            batch.push(line, notice);
        }
    }

    fn note_clues(&mut self, line: &Line) {
        let text = self.layout.cell(line, Role::ConsentEnds);
        if let Some(spelt) = Spelt::read(text) {
            self.clues.note(text, spelt);
        }
    }

    fn lead(&mut self, line: &Line, report: &mut Report) -> Result<api::Lead, (LeftOut, String)> {
        let layout = &self.layout;
        let unreadable = |text| (LeftOut::Unreadable, text);
        // Its consent or its zone would be read from the wrong column.
        if layout.is_shifted(line) {
            return Err(unreadable("has more cells than the table has titles; put a cell that contains the separator in quotation marks".to_owned()));
        }
        let code = layout.cell(line, Role::CountryCode);
        let numbers = layout.cells(line, Role::Number).flat_map(numbers_in);
        let numbers: Vec<String> = numbers.map(|number| with_country_code(code, number)).collect();
        let mark = heaviest(&mut self.tally, layout.titled(line, Role::DoNotCall), |text| {
            self.named.meaning_of_do_not_call(text)
        });
        let forbidding =
            layout.statuses(line).filter(|(_, text)| Meaning::of_status(text).is_some());
        let status = heaviest(&mut self.tally, forbidding, |text| {
            self.named.meaning_of_status(text).unwrap_or(Meaning::UnknownMark)
        });
        let mark = mark.max(status);
        let consents = layout.titled(line, Role::Consent);
        let consent =
            heaviest(&mut self.tally, consents, |text| self.named.meaning_of_consent(text));
        let joined = |roles: &[Role]| {
            let cells = roles.iter().flat_map(|role| layout.cells(line, *role));
            cells.filter(|text| !NOTHING.contains(text)).collect::<Vec<_>>().join(" ")
        };
        // A node finds an earlier lead by these too.
        let person = api::Lead {
            name: joined(&[Role::FirstName, Role::Name, Role::LastName]),
            reference: joined(&[Role::Reference]),
            ..api::Lead::default()
        };
        if let Some((Meaning::DoNotCall, _)) = mark {
            return Ok(api::Lead { numbers, has_opted_out: true, ..person });
        }
        if let Some((Meaning::Refusal, text)) = consent {
            let refusal = text.to_owned();
            return Ok(api::Lead { numbers, has_opted_out: true, refusal, ..person });
        }
        let time_zone = layout.cell(line, Role::Zone);
        let ends = self.consent_end(layout.cell(line, Role::ConsentEnds), time_zone);
        // An opt-out lasts and reaches all campaigns, so it is never guessed. Only a plan goes on with an unknown mark.
        if let Some((Meaning::LeftOut | Meaning::UnknownMark, unclear)) = mark {
            // Somebody may reopen the lead that this row closes, so the end of their consent counts too.
            let has_none = matches!(consent, Some((Meaning::NoConsent, _)));
            let consent_ends_utc_ms = if has_none { 1 } else { ends.unwrap_or(1) };
            let unclear_mark = unclear.to_owned();
            let time_zone = NO_ZONE.to_owned();
            return Ok(api::Lead {
                numbers,
                time_zone,
                unclear_mark,
                consent_ends_utc_ms,
                ..person
            });
        }
        match consent {
            Some((Meaning::Unknown, text)) => {
                return Err((LeftOut::NoConsent, as_its_consent(text)));
            }
            // As a consent that has ended, it closes an earlier lead.
            Some((Meaning::NoConsent, text)) => {
                let refusal = text.to_owned();
                return Ok(api::Lead { numbers, consent_ends_utc_ms: 1, refusal, ..person });
            }
            Some(_) | None => {}
        }
        let consent_ends_utc_ms = match ends {
            Ok(ends) => ends,
            // The consent may have ended, so an earlier lead must not keep theirs.
            Err(fault) => {
                report.remark(line.number as u64, fault);
                return Ok(api::Lead { numbers, consent_ends_utc_ms: 1, ..person });
            }
        };
        let attribute = |(column, title): (usize, &str)| {
            let value = unguarded(cell(line, Some(column)));
            (!value.is_empty())
                .then(|| api::LeadAttribute { title: title.to_owned(), value: value.to_owned() })
        };
        Ok(api::Lead {
            numbers,
            time_zone: time_zone.to_owned(),
            consent_source: joined(&[Role::Consent]),
            consent_ends_utc_ms,
            attributes: layout.attributes().filter_map(attribute).collect(),
            ..person
        })
    }

    /// 0 for an empty cell, and while the file is checked.
    fn consent_end(&self, text: &str, zone: &str) -> Result<u64, String> {
        let Some(spelling) = self.spelling else { return Ok(0) };
        // Databases write their last day for a consent without an end.
        if text.is_empty()
            || text.split(|sign: char| !sign.is_ascii_digit()).any(|year| year == "9999")
        {
            return Ok(0);
        }
        let at = match Spelt::read(text).and_then(|spelt| spelling.moment(spelt)) {
            Some(Moment::Exact(at)) => Some(at),
            Some(Moment::OnTheClock(time)) => zone_named(zone)
                .map_or(self.hints.zone.clone(), |(_, zone)| zone)
                .to_timestamp(time)
                .ok(),
            None => None,
        };
        at.map(utc_ms).ok_or_else(|| {
            format!(
                "has {} as the end of its consent, which is no date in our time and counts as past",
                quoted(text)
            )
        })
    }
}

/// Counts some cells of a row, and returns the one that speaks most against a call.
fn heaviest<'a>(
    tally: &mut Tally,
    cells: impl Iterator<Item = (&'a str, &'a str)>,
    meaning_of: impl Fn(&str) -> Meaning,
) -> Option<(Meaning, &'a str)> {
    let counted = cells.map(|(title, text)| {
        let meaning = meaning_of(text);
        tally.count(title, text, meaning);
        (meaning, text)
    });
    counted.max()
}

/// The remark on a lead whose cell gives no consent.
#[must_use]
pub fn as_its_consent(text: &str) -> String {
    format!("has {} as its consent", quoted(text))
}

/// The remark on a lead whose status, or cell in a do-not-call column, says neither yes nor no.
#[must_use]
pub fn as_unclear_mark(text: &str) -> String {
    format!(
        "has {} in a do-not-call column or as its status, where it is neither a clear yes nor a no",
        quoted(text)
    )
}

/// A comma or a slash may also stand within one number, or before its extension.
fn numbers_in(cell: &str) -> Vec<String> {
    let mut numbers = Vec::new();
    for text in cell.split([';', '|']).flat_map(|text| text.split(":::")) {
        let marked = text.replace(" +", ",+");
        let parts = || marked.split([',', '/']).map(str::trim).filter(|part| !part.is_empty());
        if parts().all(|part| digits_in(part) >= lines::NUMBER_DIGITS_MIN) {
            numbers.extend(parts().map(str::to_owned));
        } else {
            numbers.push(text.trim().to_owned());
        }
    }
    numbers
}

fn with_country_code(code: &str, number: String) -> String {
    if code.is_empty() || number.starts_with('+') || number.starts_with("00") {
        return number;
    }
    format!("+{} {number}", code.trim_start_matches(['+', '0']))
}

fn digits_in(text: &str) -> usize {
    text.bytes().filter(u8::is_ascii_digit).count()
}

/// The end of a number, which its spellings have in common.
fn last_digits(number: &str) -> Option<u32> {
    let digits: String = number.chars().filter(char::is_ascii_digit).collect();
    digits[digits.len().saturating_sub(9)..].parse().ok()
}

/// Without the apostrophe by which an export has kept a cell from being a formula.
fn unguarded(text: &str) -> &str {
    text.strip_prefix('\'').filter(|rest| lines::is_formula(rest)).unwrap_or(text)
}
