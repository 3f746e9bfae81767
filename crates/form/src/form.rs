//! A form: pages with text and fields, and the conditions that lead through them.

use crate::condition::Condition;

/// Its ways lead only forward, so every filling ends.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Form {
    pub title: String,
    pub purpose: Purpose,
    pub pages: Vec<Page>,
}

/// Who fills a form in: an agent, a reviewer or a caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Purpose {
    #[default]
    Script,
    Scorecard,
    Survey,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Page {
    pub name: String,
    pub title: String,
    pub text: String,
    /// The page is skipped unless this holds.
    pub when: Option<Condition>,
    pub fields: Vec<Field>,
    /// The first that holds is taken.
    pub ways: Vec<Way>,
    /// Without a way that holds, the form ends here and not at the page below.
    pub is_end: bool,
    pub outcome: Option<String>,
    /// The address of a program that gets the answers when this page is saved.
    pub ask: Option<String>,
    /// A call flow that collects secret digits.
    pub collect: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Way {
    pub when: Option<Condition>,
    pub to: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Field {
    pub name: String,
    pub label: String,
    pub help: String,
    pub kind: FieldKind,
    pub choices: Vec<String>,
    pub is_required: bool,
    pub min: Option<u64>,
    pub max: Option<u64>,
    pub when: Option<Condition>,
    /// The attribute with which it is filled at first.
    pub from: Option<String>,
    /// Its answers may look like the numbers of payment cards.
    pub takes_card_like: bool,
    pub takes_not_applicable: bool,
    pub weight: u32,
    /// One for each choice, or none.
    pub points: Vec<u32>,
    pub is_fatal: bool,
    pub prompts: Vec<String>,
    pub measure: Option<Measure>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum FieldKind {
    /// One of the choices.
    Choice,
    /// Any of the choices.
    Choices,
    Number,
    Date,
    #[default]
    Text,
}

/// The figure that a survey's question yields.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Measure {
    /// The share of callers who give one of the two highest values.
    Csat,
    /// The share who give 9 or 10, less the share who give 0 to 6.
    Nps,
}

impl Purpose {
    pub const ALL: &[(Self, &str)] =
        &[(Self::Script, "script"), (Self::Scorecard, "scorecard"), (Self::Survey, "survey")];

    #[must_use]
    pub const fn word(self) -> &'static str {
        Self::ALL[self as usize].1
    }
}

impl FieldKind {
    pub const ALL: &[(Self, &str)] = &[
        (Self::Choice, "choice"),
        (Self::Choices, "choices"),
        (Self::Number, "number"),
        (Self::Date, "date"),
        (Self::Text, "text"),
    ];

    #[must_use]
    pub const fn word(self) -> &'static str {
        Self::ALL[self as usize].1
    }

    #[must_use]
    pub const fn has_choices(self) -> bool {
        matches!(self, Self::Choice | Self::Choices)
    }
}

impl Measure {
    pub const ALL: &[(Self, &str)] = &[(Self::Csat, "csat"), (Self::Nps, "nps")];

    #[must_use]
    pub const fn word(self) -> &'static str {
        Self::ALL[self as usize].1
    }
}

impl Form {
    pub fn fields(&self) -> impl Iterator<Item = &Field> {
        self.pages.iter().flat_map(|page| &page.fields)
    }

    #[must_use]
    pub fn field(&self, name: &str) -> Option<&Field> {
        self.fields().find(|field| field.name == name)
    }

    #[must_use]
    pub fn place_of(&self, page: &str) -> Option<usize> {
        self.pages.iter().position(|other| other.name == page)
    }

    pub fn prompts(&self) -> impl Iterator<Item = &String> {
        self.fields().flat_map(|field| &field.prompts)
    }
}

impl Page {
    /// Its own condition, and those of its fields and ways.
    pub fn conditions(&self) -> impl Iterator<Item = &Condition> {
        let of_fields = self.fields.iter().filter_map(|field| field.when.as_ref());
        let of_ways = self.ways.iter().filter_map(|way| way.when.as_ref());
        self.when.iter().chain(of_fields).chain(of_ways)
    }
}

impl Field {
    /// True for a question of a scorecard that bears on the score.
    #[must_use]
    pub const fn is_scored(&self) -> bool {
        self.weight > 0 || self.is_fatal
    }

    /// A scored question that was left out would raise the score, so it needs an answer too.
    #[must_use]
    pub const fn needs_answer(&self) -> bool {
        self.is_required || self.is_scored()
    }
}
