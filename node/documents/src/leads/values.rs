//! What the cells mean that decide whether a person may be called. No list of words is complete, so a word that is in none
//! gives no consent and opts nobody out.

use std::collections::BTreeMap;

use tandem_proto::api::v1 as api;

use super::letters::{folded, unaccented};
use crate::{
    file_error::{FileError, Needs, Question},
    planning::{quoted, times::Spelt},
};

/// Different values of such columns that a plan lists for each meaning.
/// At the limit: further ones are not listed, and are read all the same.
const VALUES_MAX: usize = 100;
/// Unknown values that a refusal names.
const VALUES_TOLD: usize = 10;

const FORBIDDING_LETTERS_MAX: usize = 32;

// The words have no letter case, no accents and no signs.
const YES: &str = "yes y true t 1 x ja j wahr oui vrai да истина";
const NO: &str = "no n false f 0 nein falsch non faux falso нет ложь";
/// How else a cell of a do-not-call column allows calls.
const ALLOWS: &str = "null allow allowed zulassen erlaubt autoriser permitir разрешить";
/// How a cell forbids calls in its own words, which also counts in a column of statuses.
const FORBIDS: &str = "dnc dncl dncc donotcall donotphone donotcontact donotallow optout optedout unsubscribed \
                       blocklist blocklisted blacklist blacklisted denylisted \
                       nichtanrufen nichtzulassen werbesperre nepasautoriser nopermitir незвонить неразрешать";
/// A status that may be a refusal, but also a matter of an account or of a line.
const DOUBTFUL_STATUSES: &str =
    "blocked suppressed barred banned excluded gesperrt blockiert bloque bloqueado заблокирован";
const CONSENTS: &str = "optin optedin doubleoptin granted given agreed accepted consented subscribed webform website letter \
                        contract written signed erteilt zugestimmt webformular brief vertrag accorde accepte получено";
/// A cell that begins with one of these says that the person has refused.
const REFUSALS: &str = "withdrawn revoked refused declined denied rejected cancelled canceled objected unsubscribe unsubscribed \
                        abgelehnt widerrufen widerruf widerspruch widersprochen refuse refus retire отказ отозвано";
/// A cell that begins with one of these gives no consent, although nobody need have refused.
const LACKS: &str = "not none never null na unknown expired pending kein keine nicht unbekannt offen abgelaufen inconnu";

/// A mark is a cell of a do-not-call column, or a status that speaks against a call. Of a row's marks, and of its consents,
/// the meaning that stands last here counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Meaning {
    Consent,
    /// Of a mark.
    MayBeCalled,
    NoConsent,
    /// Of a mark, and only if the user says so. An earlier lead is closed, and nobody opts out.
    LeftOut,
    /// The import stops.
    UnknownMark,
    /// In a column of consents. The import stops.
    Unknown,
    /// In a column of consents. An earlier lead with this number opts out.
    Refusal,
    /// Of a mark. The person opts out.
    DoNotCall,
}

/// The meanings that the user can give to a value in a column of consents.
const OF_CONSENTS: [Meaning; 3] = [Meaning::Consent, Meaning::Refusal, Meaning::NoConsent];
/// Those for a mark. They have words of their own, because a yes means the opposite there.
const OF_MARKS: [Meaning; 3] = [Meaning::DoNotCall, Meaning::MayBeCalled, Meaning::LeftOut];

impl Meaning {
    const fn word(self) -> &'static str {
        match self {
            Self::Consent => "consent",
            Self::MayBeCalled => "may-be-called",
            Self::NoConsent => "no-consent",
            Self::LeftOut => "left-out",
            Self::UnknownMark => "unknown-mark",
            Self::Unknown => "unknown",
            Self::Refusal => "refusal",
            Self::DoNotCall => "do-not-call",
        }
    }

    fn named(word: &str) -> Option<Self> {
        let mut all = OF_CONSENTS.into_iter().chain(OF_MARKS);
        all.find(|meaning| meaning.word().eq_ignore_ascii_case(word.trim()))
    }

    pub(super) fn of_do_not_call(text: &str) -> Self {
        if is_among(YES, text) || forbids(text) || is_real_date(text) {
            Self::DoNotCall
        } else if is_dash(text) || is_among(NO, text) || is_among(ALLOWS, text) {
            Self::MayBeCalled
        } else {
            Self::UnknownMark
        }
    }

    /// `None` for a status that says nothing against a call, as most do.
    pub(super) fn of_status(text: &str) -> Option<Self> {
        let is_doubtful = |part: &str| forbids(part) || is_among(DOUBTFUL_STATUSES, part);
        if forbids(text) {
            Some(Self::DoNotCall)
        } else {
            has_part(text, is_doubtful).then_some(Self::UnknownMark)
        }
    }

    pub(super) fn of_consent(text: &str) -> Self {
        let letters = unaccented(text);
        let first = letters.split([' ', ',', ';', ':']).next().unwrap_or_default();
        // A spreadsheet's errors, as #N/A, begin with this sign in every language.
        if text.starts_with('#') || is_dash(text) {
            Self::NoConsent
        } else if is_among(NO, text) || forbids(text) || is_among(REFUSALS, first) {
            Self::Refusal
        } else if is_among(NO, first) || is_among(LACKS, first) {
            Self::NoConsent
        } else if (is_among(YES, text) || is_among(CONSENTS, text)) && is_without_marks(&letters) {
            Self::Consent
        } else {
            Self::Unknown
        }
    }
}

/// True for the MEANING of a `--value` that is about do-not-call columns and statuses, and so not about consents.
#[must_use]
pub fn is_meaning_of_marks(word: &str) -> bool {
    Meaning::named(word).is_some_and(|meaning| OF_MARKS.contains(&meaning))
}

/// True for a cell that says only "no". Many systems say so of a consent that nobody has asked for yet.
#[must_use]
pub fn is_bare_no(text: &str) -> bool {
    is_among(NO, text)
}

/// True for a yes, a no or a refusal, which may stop calls under any title.
pub(crate) fn is_deciding_word(text: &str) -> bool {
    [YES, NO, REFUSALS, FORBIDS, DOUBTFUL_STATUSES].into_iter().any(|words| is_among(words, text))
}

pub(super) fn forbids(text: &str) -> bool {
    // Every attribute of every lead is asked.
    text.chars().count() <= FORBIDDING_LETTERS_MAX && is_among(FORBIDS, text)
}

/// What stands in brackets counts too, as in "yes (withdrawn)".
fn is_among(words: &str, text: &str) -> bool {
    let text = unaccented(text);
    let text = without_zero_fraction(&text);
    let own: String =
        text.chars().filter(|sign| sign.is_alphanumeric()).flat_map(char::to_lowercase).collect();
    words.split_whitespace().any(|word| word == own)
}

/// A column of 1 and 0 that has empty cells too is often exported as 1.0 and 0.0.
fn without_zero_fraction(text: &str) -> &str {
    match text.split_once(['.', ',']) {
        Some((whole @ ("0" | "1" | "-1"), zeros)) if zeros.bytes().all(|digit| digit == b'0') => {
            whole
        }
        _ => text,
    }
}

/// True also for a part of a cell, as in "vip, do-not-call" and "Bob Roe - DO NOT CALL".
pub(super) fn has_forbidding_part(text: &str) -> bool {
    has_part(text, forbids)
}

fn has_part(text: &str, is_wanted: impl Fn(&str) -> bool) -> bool {
    let text = unaccented(text);
    let mut parts = text.split([',', ';', '|', '(', ')']).flat_map(|part| part.split(" - "));
    parts.any(is_wanted)
}

/// True for the end of a cell such as "trade fair - withdrawn".
fn takes_back(rest: &str) -> bool {
    let mut words = rest.split(|sign: char| !sign.is_alphabetic());
    has_forbidding_part(rest) || words.any(|word| is_among(REFUSALS, word) || is_among(LACKS, word))
}

/// A sign beside a word may take it back, as in "yes?" and "web form ✗".
fn is_without_marks(text: &str) -> bool {
    text.chars().all(|sign| sign.is_alphanumeric() || sign.is_whitespace() || "-_.!".contains(sign))
}

/// The day on which somebody has opted out. Databases write a day long ago for none.
fn is_real_date(text: &str) -> bool {
    let is_year = |part: &str| part.parse().is_ok_and(|year: u32| (1990..2100).contains(&year));
    text.split(|sign: char| !sign.is_ascii_digit()).any(is_year)
        && text.len() > "2027".len()
        && Spelt::read(text).is_some()
}

/// True for a cell that has only a sign, such as "✓".
pub(super) fn is_tick(text: &str) -> bool {
    !is_dash(text) && !text.contains(char::is_alphanumeric)
}

fn is_dash(text: &str) -> bool {
    text.chars().all(|sign| matches!(sign, '-' | '–' | '—'))
}

/// The meanings that the user has given to the values of one kind of column.
#[derive(Debug, Default)]
struct Answers {
    whole: BTreeMap<String, Meaning>,
    beginnings: Vec<(String, Meaning)>,
}

impl Answers {
    /// The meaning of the longest beginning that fits a folded text, and the rest of that text.
    fn by_beginning<'a>(&self, lower: &'a str) -> Option<(Meaning, &'a str)> {
        let fitting = self.beginnings.iter().filter(|(beginning, _)| lower.starts_with(beginning));
        let (beginning, meaning) = fitting.max_by_key(|(beginning, _)| beginning.len())?;
        Some((*meaning, &lower[beginning.len()..]))
    }
}

/// The meanings that the user has given to values. An answer for consents says nothing about marks, nor the reverse.
#[derive(Debug, Default)]
pub(super) struct Named {
    consents: Answers,
    marks: Answers,
}

impl Named {
    /// Reads texts such as `consent=trade fair` and `consent=form*`.
    pub(super) fn read(texts: &[String]) -> Result<Self, String> {
        if texts.len() > VALUES_MAX {
            return Err(format!(
                "name at most {VALUES_MAX} values; one that ends in * stands for all that begin like it"
            ));
        }
        let mut named = Self::default();
        for text in texts {
            let (word, value) = text.split_once('=').unwrap_or_default();
            let Some(meaning) = Meaning::named(word) else {
                return Err(format!(
                    "{} names no value; write MEANING=VALUE, with consent, refusal or no-consent for a column of consents, \
                     and do-not-call, may-be-called or left-out for a do-not-call column or a status",
                    quoted(text)
                ));
            };
            let answers =
                if OF_MARKS.contains(&meaning) { &mut named.marks } else { &mut named.consents };
            let value = folded(value.trim());
            match value.strip_suffix('*') {
                Some(_) if meaning == Meaning::MayBeCalled => {
                    return Err(format!(
                        "{} ends in *, which could let somebody be called who has refused; name each whole value that is may-be-called",
                        quoted(text)
                    ));
                }
                Some(beginning) => answers.beginnings.push((beginning.to_owned(), meaning)),
                None => _ = answers.whole.insert(value, meaning),
            }
        }
        Ok(named)
    }

    /// A `*` stands only for unknown values, so it never turns a refusal into a consent.
    pub(super) fn meaning_of_consent(&self, text: &str) -> Meaning {
        let lower = folded(text);
        let whole = self.consents.whole.get(&lower).copied();
        let known = whole.unwrap_or_else(|| Meaning::of_consent(text));
        if known != Meaning::Unknown {
            return known;
        }
        match self.consents.by_beginning(&lower) {
            Some((Meaning::Consent, rest)) if takes_back(rest) => known,
            Some((meaning, _)) => meaning,
            None => known,
        }
    }

    pub(super) fn meaning_of_do_not_call(&self, text: &str) -> Meaning {
        self.meaning_of_mark(text, Meaning::of_do_not_call(text))
    }

    /// `None` for a status that says nothing against a call, which no answer changes.
    pub(super) fn meaning_of_status(&self, text: &str) -> Option<Meaning> {
        Meaning::of_status(text).map(|known| self.meaning_of_mark(text, known))
    }

    /// No answer overrules a known word, so none lets a person be called who has clearly refused.
    fn meaning_of_mark(&self, text: &str, known: Meaning) -> Meaning {
        if known != Meaning::UnknownMark {
            return known;
        }
        let lower = folded(text);
        let whole = self.marks.whole.get(&lower).copied();
        whole
            .or_else(|| self.marks.by_beginning(&lower).map(|(meaning, _)| meaning))
            .unwrap_or(known)
    }
}

/// How often each column has each value.
#[derive(Debug, Default)]
pub(super) struct Tally(BTreeMap<Meaning, BTreeMap<(String, String), u64>>);

impl Tally {
    pub(super) fn count(&mut self, title: &str, text: &str, meaning: Meaning) {
        let counts = self.0.entry(meaning).or_default();
        let key = (title.to_owned(), text.to_owned());
        if counts.len() < VALUES_MAX || counts.contains_key(&key) {
            *counts.entry(key).or_default() += 1;
        }
    }

    pub(super) fn values(&self) -> Vec<api::ColumnValue> {
        let mut values = Vec::new();
        for (meaning, counts) in &self.0 {
            values.extend(counts.iter().map(|((title, text), &count)| api::ColumnValue {
                title: title.clone(),
                text: text.clone(),
                count,
                meaning: meaning.word().to_owned(),
            }));
        }
        values.sort_by(|one, other| one.title.cmp(&other.title));
        values
    }

    /// Why the import must not begin. A question has one set of choices, so it is about consents or about marks.
    pub(super) fn doubt(&self) -> Option<FileError> {
        self.ask(Meaning::Unknown, "are consents", OF_CONSENTS)
            .or_else(|| self.ask(Meaning::UnknownMark, "forbid calls", OF_MARKS))
    }

    fn ask(&self, about: Meaning, whether: &str, choices: [Meaning; 3]) -> Option<FileError> {
        let unknown = self.0.get(&about)?;
        let told = unknown.iter().take(VALUES_TOLD);
        let told = told.map(|((title, text), count)| {
            format!("{} in column {} ({count} times)", quoted(text), quoted(title))
        });
        let more = if unknown.len() > VALUES_TOLD { ", and more" } else { "" };
        let told = told.collect::<Vec<_>>().join(", ");
        let cause = format!("it is not clear whether these {whether}: {told}{more}");
        let (title, text) = unknown.keys().next()?;
        let question = Question::new(Needs::Values, cause).column(title).value(text);
        let words = choices.map(Meaning::word);
        let [first, second, third] = words;
        let advice = format!(
            "say what each means, with --value {first}=VALUE, {second}=VALUE or {third}=VALUE"
        );
        Some(question.choices(words).advise(&advice))
    }
}
