//! What a definition says of a setting, and the check of a value against it.

use std::str::FromStr;

use super::{Fault, Kind, Syntax, Value, Values};
use crate::{name::Name, requirement::NamedRequirement, time::Millis};

/// Characters of a wrong text that its message repeats.
const QUOTED_MAX: usize = 1_000;

/// The definition of one setting.
#[derive(Debug, Clone, Copy)]
pub struct Setting {
    /// Its name in files and in the API. The key of a time ends with its unit.
    pub key: &'static str,
    pub shape: Shape,
    pub preset: Preset,
    /// Its default below [`SAFE_DEFAULTS_SINCE`](crate::versions::SAFE_DEFAULTS_SINCE), if that was another.
    pub former_preset: Option<Preset>,
    pub need: Need,
    /// The machine version that it needs.
    pub since: u16,
    /// True for a name, and for a setting that has a field in its thing's row.
    is_in_row: bool,
    pub options: Options,
    /// Its key and option in an earlier release. Both are still accepted, and exports keep this key.
    pub former: Option<&'static str>,
    /// Its comment, which `--help` and the manual show. Times have no unit there, because keys and options differ in it.
    pub help: &'static str,
}

/// The type, unit and range of a value.
#[derive(Debug, Clone, Copy)]
pub enum Shape {
    Flag,
    /// A number in this range, both ends included.
    Whole(u64, u64),
    /// A time in this range of milliseconds. The command line takes seconds.
    Millis(u64, u64),
    /// One line of at most so many characters.
    Text(usize),
    /// A text with a syntax.
    Written(Syntax),
    /// A name; with a kind, that of something that must exist.
    Name(Option<Kind>),
    OneOf(&'static [&'static str]),
    Requirement,
    /// Opening hours. Only a node can read them: it has the time zones.
    Hours,
    /// The shape of the items, their order, and how many there may be.
    List(&'static Shape, Order, usize),
    /// The shapes of the keys and the values, and how many pairs there may be.
    Map(&'static Shape, &'static Shape, usize),
    Record(&'static [Setting]),
}

/// Where an added item goes in a list. A record is known by its first field, or by what it has in its place.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// It goes to the end.
    AsGiven,
    /// It replaces the same item, or else goes to the end.
    Unique,
    /// The items are sorted by their times.
    Rising,
}

/// What holds when a setting is not given.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Preset {
    /// It has no value; the words say what that means.
    Unset(&'static str),
    Whole(u64),
    Word(&'static str),
    /// A flag that is on.
    On,
}

impl Preset {
    #[must_use]
    pub fn value(self) -> Option<Value> {
        match self {
            Self::Unset(_) => None,
            Self::Whole(value) => Some(Value::Whole(value)),
            Self::Word(word) => Some(word.into()),
            Self::On => Some(Value::Flag(true)),
        }
    }
}

/// Whether a setting must be given.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    Optional,
    Required,
    /// A record has exactly one of the fields of this group.
    OneFor(&'static str),
}

/// How the command line takes a setting.
#[derive(Debug, Clone, Copy)]
pub enum Options {
    /// It has no option of its own.
    None,
    One(Opt),
    /// Each field of the record has its own.
    PerField,
    Several(&'static [Opt]),
}

/// An option of the command line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Opt {
    pub name: &'static str,
    /// How help shows its value; empty where the shape says it.
    pub form: &'static str,
    /// Its own help, where a setting has several options; otherwise empty.
    pub help: &'static str,
}

impl Setting {
    pub(super) const fn new(key: &'static str, shape: Shape) -> Self {
        let (preset, need, options) = (Preset::Unset(""), Need::Optional, Options::None);
        Self {
            key,
            shape,
            preset,
            former_preset: None,
            need,
            since: crate::versions::FLOOR,
            is_in_row: false,
            options,
            former: None,
            help: "",
        }
    }

    pub(super) const fn help(self, help: &'static str) -> Self {
        Self { help: help.trim_ascii(), ..self }
    }

    pub(super) const fn default(self, value: u64) -> Self {
        Self { preset: Preset::Whole(value), ..self }
    }

    pub(super) const fn default_word(self, word: &'static str) -> Self {
        Self { preset: Preset::Word(word), ..self }
    }

    pub(super) const fn on_by_default(self) -> Self {
        Self { preset: Preset::On, ..self }
    }

    pub(super) const fn former_default(self, preset: Preset) -> Self {
        Self { former_preset: Some(preset), ..self }
    }

    pub(super) const fn unset_means(self, words: &'static str) -> Self {
        Self { preset: Preset::Unset(words), ..self }
    }

    pub(super) const fn required(self) -> Self {
        Self { need: Need::Required, ..self }
    }

    pub(super) const fn one_for(self, group: &'static str) -> Self {
        Self { need: Need::OneFor(group), ..self }
    }

    pub(super) const fn since(self, machine_version: u16) -> Self {
        Self { since: machine_version, ..self }
    }

    pub(super) const fn in_row(self) -> Self {
        Self { is_in_row: true, ..self }
    }

    pub(super) const fn formerly(self, name: &'static str) -> Self {
        Self { former: Some(name), ..self }
    }

    pub(super) const fn option(self, name: &'static str) -> Self {
        self.option_as(name, "")
    }

    pub(super) const fn option_as(self, name: &'static str, form: &'static str) -> Self {
        self.options(Options::One(Opt { name, form, help: "" }))
    }

    pub(super) const fn options(self, options: Options) -> Self {
        Self { options, ..self }
    }

    /// True when the state keeps it in [`Extras`](super::Extras), and not in a field of a row.
    #[must_use]
    pub const fn is_extra(&self) -> bool {
        !self.is_in_row
    }

    /// Its default as a number; 0 when it has none.
    #[must_use]
    pub const fn whole(&self) -> u64 {
        match self.preset {
            Preset::Whole(value) => value,
            Preset::Unset(_) | Preset::Word(_) | Preset::On => 0,
        }
    }

    /// Its default as a time.
    #[must_use]
    pub const fn millis(&self) -> Millis {
        Millis(self.whole())
    }

    #[must_use]
    pub fn default_value(&self) -> Option<Value> {
        self.preset.value()
    }

    /// The setting with this key, or with this former one.
    #[must_use]
    pub fn find(among: &'static [Self], key: &str) -> Option<&'static Self> {
        among.iter().find(|setting| setting.key == key || setting.former == Some(key))
    }
}

impl Shape {
    /// The lowest and the highest of its numbers.
    #[must_use]
    pub const fn range(&self) -> (u64, u64) {
        match self {
            Self::Whole(min, max) | Self::Millis(min, max) => (*min, *max),
            Self::List(of, ..) | Self::Map(_, of, _) => of.range(),
            _ => (0, u64::MAX),
        }
    }

    /// True when its value is a [`Value::Text`].
    #[must_use]
    pub const fn is_text(&self) -> bool {
        matches!(
            self,
            Self::Text(_)
                | Self::Written(_)
                | Self::Name(_)
                | Self::OneOf(_)
                | Self::Requirement
                | Self::Hours
        )
    }

    /// What a value must be, in a few words.
    #[must_use]
    pub fn wanted(&self) -> String {
        match self {
            Self::Flag => "true or false",
            Self::Whole(..) | Self::Millis(..) => "a whole number",
            Self::Text(_) => "a text in quotes",
            Self::Written(syntax) => syntax.wanted(),
            Self::Name(_) => "a name in quotes",
            Self::OneOf(words) => return format!("one of {}", words.join(", ")),
            Self::Requirement => "a requirement in quotes, as \"spanish >= 5\"",
            Self::Hours => {
                "opening hours in quotes, as \"zone Europe/Berlin; mon-fri 09:00-17:30\""
            }
            Self::List(..) => "a list in brackets",
            Self::Map(..) => "a table, as { sales = 2 }",
            Self::Record(_) => "a table",
        }
        .to_owned()
    }

    /// Checks a value.
    ///
    /// # Errors
    /// The first thing that is wrong with it.
    pub fn check(&self, value: &Value) -> Result<(), Fault> {
        let wrong_text = |text: &str| Fault::WrongText {
            wanted: self.wanted(),
            given: text.chars().take(QUOTED_MAX).collect(),
        };
        match (self, value) {
            (Self::Flag, Value::Flag(_)) | (Self::Hours, Value::Text(_)) => Ok(()),
            (&(Self::Whole(min, max) | Self::Millis(min, max)), &Value::Whole(given)) => {
                must((min..=max).contains(&given), || Fault::OutOfRange { min, max, given })
            }
            (Self::Text(max), Value::Text(text)) => {
                at_most(*max, "characters", text.chars().count())?;
                // They would let a text move a terminal's cursor, or begin a line of a log.
                must(!text.contains(char::is_control), || Fault::ControlCharacter)
            }
            (Self::Written(syntax), Value::Text(text)) => {
                must(syntax.allows(text), || wrong_text(text))
            }
            (Self::OneOf(words), Value::Text(text)) => {
                must(words.contains(&text.as_str()), || wrong_text(text))
            }
            (Self::Name(_), Value::Text(text)) => parses::<Name>(text),
            (Self::Requirement, Value::Text(text)) => parses::<NamedRequirement>(text),
            (Self::List(of, _, max), Value::List(items)) => {
                at_most(*max, "entries", items.len())?;
                items.iter().try_for_each(|item| of.check(item))
            }
            (Self::Map(keys, of, max), Value::Table(pairs)) => {
                at_most(*max, "entries", pairs.len())?;
                pairs.iter().try_for_each(|(key, value)| {
                    keys.check(&key.as_str().into())?;
                    of.check(value).map_err(|fault| Fault::Inside(fault.about(key)))
                })
            }
            (Self::Record(fields), Value::Table(values)) => check_record(fields, values),
            _ => Err(Fault::WrongType(self.wanted())),
        }
    }
}

fn must(holds: bool, fault: impl FnOnce() -> Fault) -> Result<(), Fault> {
    if holds { Ok(()) } else { Err(fault()) }
}

fn at_most(max: usize, what: &'static str, given: usize) -> Result<(), Fault> {
    must(given <= max, || Fault::TooMany { what, max, given })
}

fn parses<T: FromStr<Err: ToString>>(text: &str) -> Result<(), Fault> {
    text.parse::<T>().map(drop).map_err(|error| Fault::Inside(error.to_string()))
}

/// Checks all values of a record, and that none is missing.
pub(super) fn check_record(fields: &'static [Setting], values: &Values) -> Result<(), Fault> {
    for (key, value) in values {
        let field = fields.iter().find(|field| field.key == key);
        let field = field.ok_or_else(|| Fault::InField(format!("{key} is not a setting")))?;
        field.shape.check(value).map_err(|fault| Fault::InField(fault.about(key)))?;
    }
    let is_missing =
        |field: &&Setting| field.need == Need::Required && !values.contains_key(field.key);
    if let Some(field) = fields.iter().find(is_missing) {
        return Err(Fault::InField(format!("{} is missing", field.key)));
    }
    unmet_choice(fields, values).map_or(Ok(()), Err)
}

/// The fault of a record that does not have exactly one of the fields that exclude each other.
#[must_use]
pub fn unmet_choice(fields: &[Setting], values: &Values) -> Option<Fault> {
    fields.iter().find_map(|field| {
        let Need::OneFor(group) = field.need else { return None };
        let choices = fields.iter().filter(|other| other.need == field.need);
        let is_given = |other: &&Setting| {
            values.get(other.key).is_some_and(|value| *value != Value::Flag(false))
        };
        let spelled = |other: &Setting| match other.shape {
            Shape::Flag => format!("{} = true", other.key),
            _ => other.key.to_owned(),
        };
        (choices.clone().filter(is_given).count() != 1)
            .then(|| Fault::NotExactlyOne { group, choices: choices.map(spelled).collect() })
    })
}

/// The words of a table of values and words.
pub(super) const fn words<T: Copy, const N: usize>(all: &[(T, &'static str)]) -> [&'static str; N] {
    let (mut words, mut at) = ([""; N], 0);
    while at < N {
        words[at] = all[at].1;
        at += 1;
    }
    words
}
