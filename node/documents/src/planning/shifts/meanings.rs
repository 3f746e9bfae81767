//! What an activity, a status or the title of an event says about its time.

use std::collections::BTreeMap;

use tandem_proto::api::v1 as api;

use crate::{
    file_error::{FileError, Needs, Question},
    planning::{ANSWERS_MAX, columns::plain, quoted},
};

pub(super) const WORK: &str = "work shift phone phones calls chat email queue onqueue";
pub(super) const TIME_OFF: &str = "break lunch training meeting coaching sick leave off dayoff holiday vacation absent absence pto krank urlaub pause frei schulung";
pub(super) const SHIFT_WORDS: &str = "early late night day morning afternoon evening weekend";
pub(super) const CANCELLED: &str =
    "cancelled canceled deleted declined rejected denied storniert abgesagt abgelehnt annulé";
/// The statuses of a row that holds.
const CONFIRMED: &str = "confirmed published scheduled approved accepted assigned active planned completed ok bestätigt geplant genehmigt";
/// Beside a word for time off, these say that somebody works, as in "Holiday cover" or "No lunch".
const WORKS_ANYWAY: &str =
    "cover covering coverage shift duty standby no without incl including vertretung dienst";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Meaning {
    Work,
    TimeOff,
    Cancelled,
}

/// Each with its word in `--value`.
const MEANINGS: [(Meaning, &str); 3] =
    [(Meaning::Work, "work"), (Meaning::TimeOff, "time-off"), (Meaning::Cancelled, "cancelled")];

pub(super) fn is_one_of(words: &str, word: &str) -> bool {
    words.split(' ').any(|known| known == word)
}

/// True for a text such as "Annual leave".
fn has_one_of(words: &str, text: &str) -> bool {
    let mut own = text.split(|sign: char| !sign.is_alphanumeric());
    is_one_of(words, &plain(text)) || own.any(|word| is_one_of(words, &word.to_lowercase()))
}

/// True for an empty cell, or a dash in its place. Other signs, and words in brackets, say something.
pub(super) fn is_blank(text: &str) -> bool {
    text.chars().all(|sign| sign.is_whitespace() || "-–—".contains(sign))
}

fn speaks_of_work(text: &str) -> bool {
    has_one_of(WORK, text) || has_one_of(SHIFT_WORDS, text)
}

/// Asks about a text that is not understood.
fn ask(cause: String, text: &str) -> FileError {
    let question =
        Question::new(Needs::Values, cause).value(text).choices(MEANINGS.map(|(_, word)| word));
    question.advise(&format!(
        "say what it means with --value work={0}, time-off={0} or cancelled={0}",
        quoted(text)
    ))
}

/// # Errors
/// For a text that speaks of time off and of work, as "Holiday cover" or "Early (30 min break)".
fn is_time_off(text: &str) -> Result<bool, FileError> {
    if !has_one_of(TIME_OFF, text) {
        return Ok(false);
    }
    let before_remark = text.split(['(', '[']).next().unwrap_or_default();
    let is_remark_on_work = speaks_of_work(before_remark) && !has_one_of(TIME_OFF, before_remark);
    if is_remark_on_work || has_one_of(WORKS_ANYWAY, text) {
        return Err(ask(format!("{} may be work or time off", quoted(text)), text));
    }
    Ok(true)
}

/// What the user has said of a file's values, and what was made of each.
pub(super) struct Meanings {
    /// In lower case.
    given: Vec<(String, Meaning)>,
    /// How often each value stood in the file.
    seen: BTreeMap<Meaning, BTreeMap<String, u64>>,
}

impl Meanings {
    pub(super) fn new(values: &[String]) -> Result<Self, String> {
        if values.len() > ANSWERS_MAX {
            return Err(format!("--value is given more than {ANSWERS_MAX} times"));
        }
        let mut given = Vec::new();
        for text in values {
            let (asked, value) = text.split_once('=').unwrap_or_default();
            let known = MEANINGS.iter().find(|(_, word)| word.eq_ignore_ascii_case(asked.trim()));
            let (Some((meaning, _)), false) = (known, value.trim().is_empty()) else {
                return Err(format!(
                    "{} gives no meaning; write work=VALUE, time-off=VALUE or cancelled=VALUE",
                    quoted(text)
                ));
            };
            given.push((value.trim().to_lowercase(), *meaning));
        }
        Ok(Self { given, seen: BTreeMap::new() })
    }

    /// A value that ends in `*` stands for all that begin like it.
    pub(super) fn given(&self, text: &str) -> Option<Meaning> {
        let text = text.trim().to_lowercase();
        let whole = self.given.iter().find(|(value, _)| *value == text);
        let begun = || {
            self.given.iter().find(|(value, _)| {
                value.strip_suffix('*').is_some_and(|beginning| text.starts_with(beginning))
            })
        };
        if text.is_empty() { None } else { whole.or_else(begun).map(|(_, meaning)| *meaning) }
    }

    pub(super) fn of_activity(&self, text: &str) -> Result<Meaning, FileError> {
        match self.given(text) {
            Some(meaning) => Ok(meaning),
            None if has_one_of(CANCELLED, text) && !is_one_of(CANCELLED, &plain(text)) => {
                Err(ask(format!("{} may be cancelled", quoted(text)), text))
            }
            None if is_one_of(CANCELLED, &plain(text)) => Ok(Meaning::Cancelled),
            None if is_time_off(text)? => Ok(Meaning::TimeOff),
            None if is_blank(text) || speaks_of_work(text) => Ok(Meaning::Work),
            None => Err(ask(format!("the activity {} is not known", quoted(text)), text)),
        }
    }

    /// [`Meaning::Work`] says that the row holds as it stands. Only a whole word counts, because of "not confirmed".
    pub(super) fn of_status(&self, text: &str) -> Result<Meaning, FileError> {
        let word = plain(text);
        match self.given(text) {
            Some(meaning) => Ok(meaning),
            None if is_blank(text) || is_one_of(CONFIRMED, &word) => Ok(Meaning::Work),
            None if is_one_of(CANCELLED, &word) => Ok(Meaning::Cancelled),
            None if is_one_of(TIME_OFF, &word) => Ok(Meaning::TimeOff),
            None => Err(ask(format!("the status {} is not known", quoted(text)), text)),
        }
    }

    /// A title may be any text, so one that does not speak of time off is work.
    pub(super) fn of_title(&self, title: &str) -> Result<Meaning, FileError> {
        match self.given(title) {
            Some(meaning) => Ok(meaning),
            None if is_time_off(title)? => Ok(Meaning::TimeOff),
            None => Ok(Meaning::Work),
        }
    }

    pub(super) fn count(&mut self, text: &str, meaning: Meaning) {
        if !text.is_empty() {
            *self.seen.entry(meaning).or_default().entry(text.to_owned()).or_default() += 1;
        }
    }

    pub(super) fn values(&self) -> Vec<api::ColumnValue> {
        let mut values = Vec::new();
        for (meaning, word) in MEANINGS {
            let seen = self.seen.get(&meaning).into_iter().flatten();
            values.extend(seen.map(|(text, &count)| api::ColumnValue {
                title: String::new(),
                text: text.clone(),
                count,
                meaning: word.to_owned(),
            }));
        }
        values
    }
}
