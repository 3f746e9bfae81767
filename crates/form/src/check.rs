//! What is wrong with a form. Nodes run this inside the log's entries, so a change of these rules needs a machine version.

use std::collections::BTreeMap;

use crate::{
    answer::{NOT_APPLICABLE, SEPARATOR},
    condition::{Condition, Subject, Term},
    fill::{Piece, is_field_name, pieces},
    form::{Field, FieldKind, Form, Measure, Page, Purpose},
    limits::{FIELDS_MAX, KEYED_NUMBER_MAX, SURVEY_FIELDS_MAX},
    reach,
    value::{is_alike, order},
};

/// The keys 1 to 9.
const KEYED_CHOICES_MAX: usize = 9;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Flaw {
    pub place: Place,
    /// The setting that it is about.
    pub key: &'static str,
    /// It names the page and the field.
    pub text: String,
}

/// A part of a form, by the places of its page, and of its field or way in that.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    Form,
    Page(usize),
    Field(usize, usize),
    Way(usize, usize),
}

impl Form {
    /// Parts that no answers lead to are named only once all else is right.
    #[must_use]
    pub fn flaws(&self) -> Vec<Flaw> {
        let mut check = Check { form: self, earlier: BTreeMap::new(), flaws: Vec::new() };
        check.whole();
        if check.flaws.is_empty() {
            self.pages.iter().enumerate().for_each(|(at, page)| check.page(at, page));
        }
        if check.flaws.is_empty() { reach::flaws(self) } else { check.flaws }
    }

    #[must_use]
    pub fn flaw(&self, place: Place, key: &'static str, fault: &str) -> Flaw {
        let text = match place {
            Place::Form => fault.to_owned(),
            Place::Page(page) => format!("page {}: {fault}", self.pages[page].name),
            Place::Field(page, at) => {
                format!(
                    "page {}, field {}: {fault}",
                    self.pages[page].name, self.pages[page].fields[at].name
                )
            }
            Place::Way(page, at) => {
                format!(
                    "page {}, way to {}: {fault}",
                    self.pages[page].name, self.pages[page].ways[at].to
                )
            }
        };
        Flaw { place, key, text }
    }
}

struct Check<'a> {
    form: &'a Form,
    /// The fields before the part that is being checked.
    earlier: BTreeMap<&'a str, &'a Field>,
    flaws: Vec<Flaw>,
}

impl<'a> Check<'a> {
    fn object(&mut self, is_wrong: bool, place: Place, key: &'static str, fault: &str) {
        if is_wrong {
            self.flaws.push(self.form.flaw(place, key, fault));
        }
    }

    fn whole(&mut self) {
        let (form, count) = (self.form, self.form.fields().count());
        let most = if form.purpose == Purpose::Survey { SURVEY_FIELDS_MAX } else { FIELDS_MAX };
        let too_many =
            format!("it has {count} fields, and a {} has at most {most}", form.purpose.word());
        self.object(count > most, Place::Form, "page", &too_many);
        let lack = match form.purpose {
            _ if form.pages.is_empty() => "it needs at least one page",
            Purpose::Survey if count == 0 => "a survey needs at least one field",
            Purpose::Scorecard if form.fields().all(|field| field.weight == 0) => {
                "a scorecard needs a field with a weight"
            }
            Purpose::Script | Purpose::Scorecard | Purpose::Survey => return,
        };
        self.object(true, Place::Form, "page", lack);
    }

    fn page(&mut self, at: usize, page: &'a Page) {
        let (form, place) = (self.form, Place::Page(at));
        self.object(
            form.place_of(&page.name) != Some(at),
            place,
            "name",
            "an earlier page has this name",
        );
        self.condition(place, page.when.as_ref());
        for (number, field) in page.fields.iter().enumerate() {
            self.field(Place::Field(at, number), field);
        }
        self.text(place, "title", &page.title);
        self.text(place, "text", &page.text);
        for (number, way) in page.ways.iter().enumerate() {
            let (place, target) = (Place::Way(at, number), form.place_of(&way.to));
            self.condition(place, way.when.as_ref());
            self.object(target.is_none(), place, "to", "there is no such page");
            self.object(
                target.is_some_and(|target| target <= at),
                place,
                "to",
                "a way leads only to a later page",
            );
        }
    }

    fn text(&mut self, place: Place, key: &'static str, text: &str) {
        for piece in pieces(text) {
            if let Piece::Named(Subject::Field(name)) = piece {
                let fault = format!(
                    "{{{name}}} is no earlier field; for an attribute, write {{attribute.{name}}}"
                );
                self.object(!self.earlier.contains_key(name.as_str()), place, key, &fault);
            }
        }
    }

    fn condition(&mut self, place: Place, when: Option<&Condition>) {
        let Some(when) = when else { return };
        if let Err(fault) = &when.0 {
            self.object(true, place, "when", &format!("its condition cannot be read: {fault}"));
        }
        for term in when.terms() {
            if let Some(fault) = self.fault_of_term(term) {
                self.object(true, place, "when", &fault);
            }
        }
    }

    fn fault_of_term(&self, Term { subject, comparison }: &Term) -> Option<String> {
        let field = match subject {
            Subject::Field(name) => match self.earlier.get(name.as_str()) {
                Some(field) => Some(*field),
                None => {
                    return Some(format!(
                        "{name} is no earlier field; for an attribute, write attribute.{name}"
                    ));
                }
            },
            Subject::Attribute(_) => None,
        };
        let (operator, value) = comparison.as_ref()?;
        if operator.needs_order() && order(value, value).is_none() {
            return Some(format!(
                "{subject} is compared by size with {value}, which is no number and no date"
            ));
        }
        let field = field?;
        if field.kind.has_choices() && !operator.needs_order() && field.read(value).is_err() {
            return Some(format!(
                "{value} is no choice of {subject}, which has {}",
                field.choices.join(", ")
            ));
        }
        None
    }

    fn field(&mut self, place: Place, field: &'a Field) {
        self.object(
            !is_field_name(&field.name),
            place,
            "name",
            "a name has only letters, digits, _ and -, and is not `and`, `or` or `not`",
        );
        self.condition(place, field.when.as_ref());
        self.text(place, "label", &field.label);
        self.text(place, "help", &field.help);
        let is_taken = self.earlier.insert(&field.name, field).is_some();
        self.object(is_taken, place, "name", "an earlier field has this name");
        self.choices(place, field);
        let has_range = field.min.is_some() || field.max.is_some();
        self.object(
            has_range && field.kind != FieldKind::Number,
            place,
            "kind",
            "min and max belong to kind = \"number\"",
        );
        self.object(
            field.min.zip(field.max).is_some_and(|(min, max)| min > max),
            place,
            "min",
            "min is above max",
        );
        match self.form.purpose {
            Purpose::Script => {}
            Purpose::Scorecard => self.scored(place, field),
            Purpose::Survey => self.keyed(place, field),
        }
    }

    fn choices(&mut self, place: Place, field: &Field) {
        let fault = match (field.kind.has_choices(), field.choices.is_empty()) {
            (true, true) => "it needs choices",
            (false, false) => "choices belong to kind = \"choice\" or \"choices\"",
            (true, false) | (false, true) => "",
        };
        self.object(!fault.is_empty(), place, "choices", fault);
        for (at, choice) in field.choices.iter().enumerate() {
            let fault = if choice.is_empty() || choice.trim() != choice {
                "is empty, or has blanks around it"
            } else if field.choice(choice) != Ok(at) {
                "stands there twice"
            } else if field.kind == FieldKind::Choices && choice.contains(SEPARATOR) {
                "holds a semicolon, which separates the choices of an answer"
            } else if is_alike(choice, NOT_APPLICABLE)
                && (field.is_scored() || field.takes_not_applicable)
            {
                "is no choice of its own; write not_applicable = true"
            } else {
                continue;
            };
            self.object(true, place, "choices", &format!("\"{choice}\" {fault}"));
        }
    }

    fn scored(&mut self, place: Place, field: &Field) {
        if !field.points.is_empty()
            && (field.kind != FieldKind::Choice || field.points.len() != field.choices.len())
        {
            return self.object(
                true,
                place,
                "points",
                "points has one number for each of its choices",
            );
        }
        self.object(
            !field.points.is_empty() && !field.is_scored(),
            place,
            "points",
            "points count only with a weight",
        );
        let cannot = "a scored question has two or more choices of which one earns points, or is a number from min to a higher max";
        self.object(field.is_scored() && field.points_max() == 0.0, place, "weight", cannot);
        let never_fails = !field.points.is_empty() && !field.points.contains(&0);
        self.object(
            field.is_fatal && never_fails,
            place,
            "fatal",
            "a fatal question needs a choice that earns 0 points",
        );
    }

    fn keyed(&mut self, place: Place, field: &Field) {
        self.object(
            field.prompts.is_empty(),
            place,
            "prompts",
            "a survey's question needs prompts that the caller hears",
        );
        let range = field.min.zip(field.max);
        let can_be_keyed = match field.kind {
            FieldKind::Choice => field.choices.len() <= KEYED_CHOICES_MAX,
            FieldKind::Number => range.is_some_and(|(_, max)| max <= KEYED_NUMBER_MAX),
            FieldKind::Choices | FieldKind::Date | FieldKind::Text => false,
        };
        let keys = format!(
            "a caller can choose from up to {KEYED_CHOICES_MAX} choices, or type a number with a min and a max of up to {KEYED_NUMBER_MAX}"
        );
        self.object(!can_be_keyed, place, "kind", &keys);
        let (fits, needs) = match field.measure {
            Some(Measure::Csat) => (
                range.is_some_and(|(min, max)| max.saturating_sub(min) >= 2),
                "csat needs a number with three or more values",
            ),
            Some(Measure::Nps) => {
                (range == Some((0, 10)), "nps needs a number with min = 0 and max = 10")
            }
            None => return,
        };
        self.object(!fits, place, "measure", needs);
    }
}
