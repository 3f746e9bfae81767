//! Where answers lead in a form.
//!
//! The way through a form follows from the answers alone, so nothing remembers a position. An answer in a branch that was
//! left stays stored, and counts again if the way returns there. Meanwhile no condition, score or export sees it.

use std::collections::BTreeSet;

use crate::{
    answer::{Answers, Unfit},
    condition::{ATTRIBUTE, Condition, Subject, Term},
    form::{Field, Form, Page},
};

/// The pages to which some answers lead, up to the form's end.
#[derive(Debug, Clone)]
pub struct Filled<'a> {
    pub pages: Vec<FilledPage<'a>>,
    attributes: &'a Answers,
}

#[derive(Debug, Clone)]
pub struct FilledPage<'a> {
    pub page: &'a Page,
    /// Those whose conditions hold.
    pub fields: Vec<FilledField<'a>>,
}

#[derive(Clone)]
pub struct FilledField<'a> {
    pub field: &'a Field,
    /// As it is stored if it fits, and else as it was typed.
    pub answer: String,
    /// False while it is empty, or only has the value of its attribute.
    pub is_given: bool,
    pub fault: Option<Unfit>,
}

impl std::fmt::Debug for FilledField<'_> {
    /// Without the answer.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {:?}", self.field.name, self.fault)
    }
}

impl Form {
    #[must_use]
    pub fn fill<'a>(&'a self, answers: &Answers, attributes: &'a Answers) -> Filled<'a> {
        let (mut filled, mut at) = (Filled { pages: Vec::new(), attributes }, 0);
        while let Some(page) = self.pages.get(at) {
            at += 1;
            if !filled.allows(page.when.as_ref()) {
                continue;
            }
            filled.add(page, answers);
            let way = page.ways.iter().find(|way| filled.allows(way.when.as_ref()));
            match way.and_then(|way| self.place_of(&way.to)) {
                // A form with a way back is refused, but an editor previews it.
                Some(target) => at = at.max(target),
                None if page.is_end => break,
                None => {}
            }
        }
        filled
    }
}

impl<'a> FilledField<'a> {
    fn of(field: &'a Field, answers: &Answers, attributes: &Answers) -> Self {
        let Some(typed) = answers.get(&field.name) else {
            let known = field.from.as_ref().and_then(|name| attributes.alike(name));
            let answer = known.and_then(|known| field.read(known).ok()).unwrap_or_default();
            return Self { is_given: false, ..Self::fitting(field, answer) };
        };
        match field.read(typed) {
            Ok(answer) => Self::fitting(field, answer),
            Err(unfit) => Self { field, answer: typed.clone(), is_given: true, fault: Some(unfit) },
        }
    }

    fn fitting(field: &'a Field, answer: String) -> Self {
        let is_missing = answer.is_empty() && field.needs_answer();
        Self {
            field,
            is_given: !answer.is_empty(),
            answer,
            fault: is_missing.then_some(Unfit::Missing),
        }
    }

    /// Its answer, if it has one that fits.
    #[must_use]
    pub fn valid(&self) -> Option<&str> {
        (self.fault.is_none() && !self.answer.is_empty()).then_some(self.answer.as_str())
    }
}

impl FilledPage<'_> {
    /// False also for a saved page on which a changed earlier answer has brought up a required field.
    #[must_use]
    pub fn is_done(&self, saved: &BTreeSet<String>) -> bool {
        saved.contains(&self.page.name) && self.fields.iter().all(|field| field.fault.is_none())
    }
}

impl<'a> Filled<'a> {
    fn add(&mut self, page: &'a Page, answers: &Answers) {
        let place = self.pages.len();
        self.pages.push(FilledPage { page, fields: Vec::new() });
        for field in &page.fields {
            if self.allows(field.when.as_ref()) {
                self.pages[place].fields.push(FilledField::of(field, answers, self.attributes));
            }
        }
    }

    fn allows(&self, when: Option<&Condition>) -> bool {
        when.is_none_or(|when| when.holds(&|term: &Term| term.holds(&self.parts_of(&term.subject))))
    }

    fn parts_of(&self, subject: &Subject) -> Vec<&str> {
        match subject {
            Subject::Field(name) => {
                let found =
                    self.field(name).and_then(|filled| Some(filled.field.parts(filled.valid()?)));
                found.into_iter().flatten().collect()
            }
            Subject::Attribute(name) => self
                .attributes
                .alike(name)
                .map(str::trim)
                .into_iter()
                .filter(|value| !value.is_empty())
                .collect(),
        }
    }

    pub fn fields(&self) -> impl Iterator<Item = &FilledField<'a>> {
        self.pages.iter().flat_map(|page| &page.fields)
    }

    #[must_use]
    pub fn field(&self, name: &str) -> Option<&FilledField<'a>> {
        self.fields().find(|filled| filled.field.name == name)
    }

    /// The answers that count.
    #[must_use]
    pub fn answers(&self) -> Answers {
        let given = self.fields().filter(|filled| filled.is_given);
        given.filter_map(|filled| Some((&filled.field.name, filled.valid()?))).collect()
    }

    /// The place among [`Self::pages`] at which a script goes on; `None`: it is finished.
    #[must_use]
    pub fn next_place(&self, saved: &BTreeSet<String>) -> Option<usize> {
        self.pages.iter().position(|page| !page.is_done(saved))
    }

    /// That of the last saved page that sets one.
    #[must_use]
    pub fn outcome(&self, saved: &BTreeSet<String>) -> Option<&'a str> {
        let pages =
            self.pages.iter().map(|filled| filled.page).filter(|page| saved.contains(&page.name));
        pages.filter_map(|page| page.outcome.as_deref()).next_back()
    }

    /// A text with the value of each name in braces. A value is put in once, so braces in it stay as they are.
    #[must_use]
    pub fn text(&self, text: &str) -> String {
        let value = |subject: &Subject| match subject {
            Subject::Field(name) => self.field(name).and_then(FilledField::valid),
            Subject::Attribute(name) => self.attributes.alike(name),
        };
        // A text may name one long answer a thousand times.
        let mut room = 4 * crate::limits::PAGE_TEXT_LEN_MAX;
        let mut whole = String::new();
        for piece in pieces(text) {
            match piece {
                Piece::Plain(plain) => whole.push_str(plain),
                Piece::Named(subject) => {
                    let value = value(&subject).unwrap_or_default();
                    whole.push_str(if value.len() <= room { value } else { "…" });
                    room = room.saturating_sub(value.len());
                }
            }
        }
        whole
    }
}

pub(crate) enum Piece<'a> {
    Plain(&'a str),
    Named(Subject),
}

/// True for what a field may be called. Conditions and braces could not name others.
pub(crate) fn is_field_name(name: &str) -> bool {
    let is_word = ["and", "or", "not"].iter().any(|word| name.eq_ignore_ascii_case(word));
    let is_allowed = |letter: char| letter.is_alphanumeric() || matches!(letter, '_' | '-');
    !is_word && !name.is_empty() && name.chars().all(is_allowed)
}

/// Braces around anything but a name are plain text.
pub(crate) fn pieces(text: &str) -> Vec<Piece<'_>> {
    let mut parts = text.split('{');
    let mut pieces = Vec::from_iter(parts.next().map(Piece::Plain));
    for part in parts {
        match part.split_once('}') {
            Some((name, rest)) if is_field_name(name) || name.starts_with(ATTRIBUTE) => {
                pieces.extend([Piece::Named(Subject::named(name)), Piece::Plain(rest)]);
            }
            Some(_) | None => pieces.extend([Piece::Plain("{"), Piece::Plain(part)]),
        }
    }
    pieces
}
