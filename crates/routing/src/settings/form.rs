//! The settings of a form, and the form that they describe (`docs/operating/forms.md`).

use std::{fmt, str::FromStr, sync::Arc};

use serde::{Deserialize, Serialize};
use tandem_form::{
    check::{Flaw, Place},
    condition::Condition,
    form::{Field, FieldKind, Form, Measure, Page, Purpose, Way},
    limits::{CHOICES_MAX, CONDITION_LEN_MAX, FIELDS_MAX, FORM_BYTES_MAX, PAGES_MAX, WAYS_MAX},
};

use super::{
    Kind, Order, Setting, Shape,
    Shape::{Flag, List, Name as Named, OneOf, Record, Text, Whole, Written},
    Syntax, Value, Values,
    definition::words,
    flow::{PROMPTS, text, texts, whole},
    queue::HOUR_MS,
};
use crate::{encode::append, name::Name, time::Millis};

const CONDITION: Shape = Text(CONDITION_LEN_MAX);
const TITLE_TEXT: Shape = Text(200);
/// Browsers read larger whole numbers inexactly.
const BOUND: Shape = Whole(0, 999_999_999_999_999);

settings! { FORM:
    /// The form's name.
    NAME = Setting::new("name", Named(None)).required().in_row();
    /// What people see as its name.
    TITLE = Setting::new("title", TITLE_TEXT).unset_means("its name");
    /// Who fills it in: an agent during a contact, a reviewer, or a caller after their call.
    PURPOSE = Setting::new("purpose", OneOf(&words::<_, 3>(Purpose::ALL))).default_word("script");
    /// For a scorecard: so many recorded calls of each agent are drawn for a review in each week.
    SAMPLE_PER_WEEK = Setting::new("sample_per_week", Whole(1, 50)).unset_means("none");
    /// For a scorecard: the same seed draws the same calls.
    SAMPLE_SEED = Setting::new("sample_seed", Whole(0, u32::MAX as u64)).default(0);
    /// For a scorecard: an agent's part that is shorter than this is not drawn.
    SAMPLE_TALK_MIN_MS = Setting::new("sample_talk_min_ms", Shape::Millis(0, HOUR_MS)).default(0);
    /// For a scorecard: each call that its caller rates so or worse gets a review. A survey's `csat` from 1 to 5 counts too.
    REVIEW_RATING_MAX = Setting::new("review_rating_max", Whole(1, 5));
    /// For a scorecard: each call with a hold of this length gets a review.
    REVIEW_HOLD_MS = Setting::new("review_hold_ms", Shape::Millis(1_000, HOUR_MS));
    /// For a scorecard: only calls that have passed one of these queues are drawn, or chosen by a rule.
    REVIEW_QUEUES = Setting::new("review_queues", List(&Named(Some(Kind::Queue)), Order::Unique, 100))
        .unset_means("all");
    /// For a scorecard: each review that is drawn, or chosen by a rule, is a task in this queue.
    TASK_QUEUE = Setting::new("task_queue", Named(Some(Kind::Queue)));
    /// The form's pages, in their order.
    PAGE = Setting::new("page", List(&Record(PAGE_FIELDS), Order::Unique, PAGES_MAX)).required();
}

settings! { PAGE_FIELDS:
    /// The page's name, by which ways lead to it.
    PAGE_NAME = Setting::new("name", Named(None)).required();
    /// Its heading.
    PAGE_TITLE = Setting::new("title", TITLE_TEXT);
    /// What the agent says or reads. `{NAME}` stands for an answer, and `{attribute.NAME}` for an attribute.
    PAGE_TEXT = Setting::new("text", Written(Syntax::Lines));
    /// The page is skipped unless this condition holds.
    PAGE_WHEN = Setting::new("when", CONDITION);
    /// Its questions.
    FIELD = Setting::new("field", List(&Record(FIELD_FIELDS), Order::Unique, FIELDS_MAX));
    /// The ways to later pages. The first whose condition holds is taken.
    GO = Setting::new("go", List(&Record(WAY_FIELDS), Order::AsGiven, WAYS_MAX)).unset_means("the page below");
    /// The form ends after this page, unless a way is taken.
    END = Setting::new("end", Flag);
    /// For a script: saving the page gives the contact this outcome.
    OUTCOME = Setting::new("outcome", Named(None));
    /// For a script: saving the page posts the answers to this HTTPS address. The reply becomes attributes.
    ASK = Setting::new("ask", Written(Syntax::Url));
    /// For a script: the page has a button that lets the caller type secret digits in this flow.
    COLLECT = Setting::new("collect", Named(Some(Kind::Flow)));
}

settings! { WAY_FIELDS:
    /// The later page to which it leads.
    TO = Setting::new("to", Named(None)).required();
    /// Its condition.
    WAY_WHEN = Setting::new("when", CONDITION).unset_means("always");
}

settings! { FIELD_FIELDS:
    /// The field's name in conditions, events and exports.
    FIELD_NAME = Setting::new("name", Named(None)).required();
    /// The question.
    LABEL = Setting::new("label", Text(500)).unset_means("its name");
    /// A hint below the question.
    HELP = Setting::new("help", Text(1_000));
    /// What it takes: one of its choices, any of them, a number, a date or lines of text.
    KIND = Setting::new("kind", OneOf(&words::<_, 5>(FieldKind::ALL))).unset_means("by its choices or range, else text");
    /// The answers to choose from. In a survey they are the keys 1 to 9.
    CHOICES = Setting::new("choices", List(&Text(100), Order::AsGiven, CHOICES_MAX));
    /// The page cannot be left without an answer.
    REQUIRED = Setting::new("required", Flag);
    /// The lowest number.
    MIN = Setting::new("min", BOUND);
    /// The highest number.
    MAX = Setting::new("max", BOUND);
    /// The field is shown only while this condition holds.
    FIELD_WHEN = Setting::new("when", CONDITION);
    /// For a script: the attribute with which it is filled at first.
    FROM = Setting::new("from", TITLE_TEXT);
    /// Takes answers that look like the number of a payment card. Without it they are refused.
    TAKES_CARD_LIKE = Setting::new("takes_card_like", Flag);
    /// Also takes the answer `n/a`, which leaves the question out of the score.
    NOT_APPLICABLE = Setting::new("not_applicable", Flag);
    /// For a scorecard: how much the question counts.
    WEIGHT = Setting::new("weight", Whole(0, 1_000));
    /// For a scorecard: what each choice earns. A number earns what it is above `min`.
    POINTS = Setting::new("points", List(&Whole(0, 1_000), Order::AsGiven, CHOICES_MAX))
        .unset_means("falling evenly to 0");
    /// For a scorecard: an answer that earns nothing makes the whole score 0.
    FATAL = Setting::new("fatal", Flag);
    /// For a survey: the prompts that ask the question.
    FIELD_PROMPTS = Setting::new("prompts", PROMPTS);
    /// For a survey: the figure that the answers yield.
    MEASURE = Setting::new("measure", OneOf(&words::<_, 2>(Measure::ALL)));
}

/// The settings that only forms of one purpose have.
const BELONGS_TO: &[(Purpose, &[&Setting])] = &[
    (Purpose::Script, &[&OUTCOME, &ASK, &COLLECT, &FROM]),
    (
        Purpose::Scorecard,
        &[
            &WEIGHT,
            &POINTS,
            &FATAL,
            &TASK_QUEUE,
            &REVIEW_QUEUES,
            &REVIEW_RATING_MAX,
            &REVIEW_HOLD_MS,
        ],
    ),
    (Purpose::Scorecard, &[&SAMPLE_PER_WEEK, &SAMPLE_SEED, &SAMPLE_TALK_MIN_MS]),
    (Purpose::Survey, &[&FIELD_PROMPTS, &MEASURE]),
];

/// 48 bits of the hash of a form's settings. So a version never changes, and a rollback returns to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FormVersion(pub u64);

impl fmt::Display for FormVersion {
    /// With a letter in front, so that no spreadsheet takes it for a number.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "v{:012x}", self.0)
    }
}

impl FromStr for FormVersion {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        u64::from_str_radix(text.strip_prefix('v').unwrap_or(text), 16).map(Self)
    }
}

/// One version of a form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FormRules {
    pub version: FormVersion,
    /// Its extras.
    pub values: Arc<Values>,
    pub form: Form,
    pub sampling: Sampling,
}

/// Which calls a scorecard has reviewed without anybody asking.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sampling {
    pub per_week: usize,
    pub seed: u64,
    pub talk_min: Millis,
    pub rating_max: Option<u8>,
    pub hold: Option<Millis>,
    /// Empty: all.
    pub queues: Vec<Name>,
    pub task_queue: Option<Name>,
}

impl Sampling {
    #[must_use]
    pub fn covers(&self, passed: &[Name]) -> bool {
        self.queues.is_empty() || passed.iter().any(|queue| self.queues.contains(queue))
    }
}

impl FormRules {
    /// What a form's checked extras describe.
    #[must_use]
    pub fn of(values: Arc<Values>) -> Self {
        let number = |setting: &Setting| values.get(setting.key).and_then(Value::as_whole);
        let queues = texts(values.get(REVIEW_QUEUES.key));
        let sampling = Sampling {
            per_week: number(&SAMPLE_PER_WEEK).map_or(0, |count| count as usize),
            seed: number(&SAMPLE_SEED).unwrap_or(SAMPLE_SEED.whole()),
            talk_min: number(&SAMPLE_TALK_MIN_MS).map_or(SAMPLE_TALK_MIN_MS.millis(), Millis),
            rating_max: number(&REVIEW_RATING_MAX).map(|rating| rating as u8),
            hold: number(&REVIEW_HOLD_MS).map(Millis),
            queues: queues.iter().filter_map(|name| name.parse().ok()).collect(),
            task_queue: values.get(TASK_QUEUE.key).and_then(|name| name.as_text()?.parse().ok()),
        };
        let version = FormVersion(xxhash_rust::xxh3::xxh3_64(&encoded(&values)) >> 16);
        Self { version, form: form_of(&values), sampling, values }
    }

    /// The queues and flows that must exist.
    pub(crate) fn named(&self) -> impl Iterator<Item = (Kind, &str)> {
        let queues = self.sampling.queues.iter().chain(&self.sampling.task_queue);
        let flows = self.form.pages.iter().filter_map(|page| page.collect.as_deref());
        queues.map(|name| (Kind::Queue, name.as_str())).chain(flows.map(|name| (Kind::Flow, name)))
    }
}

fn encoded(values: &Values) -> Vec<u8> {
    let mut bytes = Vec::new();
    append(values, &mut bytes);
    bytes
}

fn records(list: Option<&Value>) -> &[Value] {
    list.and_then(Value::as_list).unwrap_or_default()
}

fn is_set(record: &Value, setting: &Setting) -> bool {
    record.get(setting.key) == Some(&Value::Flag(true))
}

fn meaning<T: Copy>(all: &[(T, &str)], said: Option<&Value>) -> Option<T> {
    let word = said?.as_text()?;
    all.iter().find(|(_, known)| *known == word).map(|(meaning, _)| *meaning)
}

fn condition(record: &Value, setting: &Setting) -> Option<Condition> {
    text(record, setting).filter(|text| !text.trim().is_empty()).map(|text| Condition::read(&text))
}

/// The form that checked values describe.
#[must_use]
pub fn form_of(values: &Values) -> Form {
    Form {
        title: values.get(TITLE.key).and_then(Value::as_text).unwrap_or_default().to_owned(),
        purpose: meaning(Purpose::ALL, values.get(PURPOSE.key)).unwrap_or_default(),
        pages: records(values.get(PAGE.key)).iter().map(page_of).collect(),
    }
}

fn page_of(said: &Value) -> Page {
    let way = |way: &Value| Way {
        when: condition(way, &WAY_WHEN),
        to: text(way, &TO).unwrap_or_default(),
    };
    Page {
        name: text(said, &PAGE_NAME).unwrap_or_default(),
        title: text(said, &PAGE_TITLE).unwrap_or_default(),
        text: text(said, &PAGE_TEXT).unwrap_or_default(),
        when: condition(said, &PAGE_WHEN),
        fields: records(said.get(FIELD.key)).iter().map(field_of).collect(),
        ways: records(said.get(GO.key)).iter().map(way).collect(),
        is_end: is_set(said, &END),
        outcome: text(said, &OUTCOME),
        ask: text(said, &ASK),
        collect: text(said, &COLLECT),
    }
}

fn field_of(said: &Value) -> Field {
    let (choices, min, max) = (texts(said.get(CHOICES.key)), whole(said, &MIN), whole(said, &MAX));
    let usual_kind = match (choices.is_empty(), min.or(max)) {
        (false, _) => FieldKind::Choice,
        (true, Some(_)) => FieldKind::Number,
        (true, None) => FieldKind::Text,
    };
    let points = records(said.get(POINTS.key)).iter().filter_map(Value::as_whole);
    Field {
        name: text(said, &FIELD_NAME).unwrap_or_default(),
        label: text(said, &LABEL).unwrap_or_default(),
        help: text(said, &HELP).unwrap_or_default(),
        kind: meaning(FieldKind::ALL, said.get(KIND.key)).unwrap_or(usual_kind),
        choices,
        is_required: is_set(said, &REQUIRED),
        min,
        max,
        when: condition(said, &FIELD_WHEN),
        from: text(said, &FROM),
        takes_card_like: is_set(said, &TAKES_CARD_LIKE),
        takes_not_applicable: is_set(said, &NOT_APPLICABLE),
        weight: whole(said, &WEIGHT).unwrap_or(0),
        points: points.map(|points| points as u32).collect(),
        is_fatal: is_set(said, &FATAL),
        prompts: texts(said.get(FIELD_PROMPTS.key)),
        measure: meaning(Measure::ALL, said.get(MEASURE.key)),
    }
}

/// What is wrong with a form whose single values fit.
#[must_use]
pub fn flaws(values: &Values) -> Vec<Flaw> {
    let (form, bytes) = (form_of(values), encoded(values).len());
    if bytes > FORM_BYTES_MAX {
        let fault = format!(
            "it has {bytes} bytes, and may have {FORM_BYTES_MAX}; move long texts into articles"
        );
        return vec![form.flaw(Place::Form, PAGE.key, &fault)];
    }
    let mut parts = vec![(Place::Form, values)];
    for (at, page) in records(values.get(PAGE.key)).iter().enumerate() {
        parts.extend(page.as_table().map(|page| (Place::Page(at), page)));
        let fields = records(page.get(FIELD.key)).iter().enumerate();
        parts.extend(
            fields
                .filter_map(|(number, field)| Some((Place::Field(at, number), field.as_table()?))),
        );
    }
    let mut misplaced = Vec::new();
    for (place, said) in parts {
        for (owner, settings) in BELONGS_TO.iter().filter(|(owner, _)| *owner != form.purpose) {
            let is_said =
                |setting: &&&Setting| said.get(setting.key).is_some_and(|value| !value.is_empty());
            for Setting { key, .. } in settings.iter().filter(is_said) {
                let fault = format!(
                    "a {} has no {key}; that needs purpose = \"{}\"",
                    form.purpose.word(),
                    owner.word()
                );
                misplaced.push(form.flaw(place, key, &fault));
            }
        }
    }
    if misplaced.is_empty() { form.flaws() } else { misplaced }
}

/// # Errors
/// The first flaw.
pub(super) fn check(values: &Values) -> Result<(), String> {
    flaws(values).into_iter().next().map_or(Ok(()), |flaw| Err(flaw.text))
}
