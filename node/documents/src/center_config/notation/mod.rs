//! Values of settings as people type them, on the command line and in spreadsheets.
//!
//! The shape gives the notation: times are seconds, a list is one item at a time, a table is `KEY=VALUE`, and a record
//! has colons between its fields. A few options of the first release have their own (`irregular`).

use tandem_routing::settings::{
    Change, Edit, Kind, Need, Opt, Options, Setting, Shape, Syntax, Value, Values, edit,
};

use super::text::bare;

mod irregular;

/// An option of the command line, with the setting that it gives.
#[derive(Debug, Clone, Copy)]
pub struct Notation {
    pub option: Opt,
    pub setting: &'static Setting,
    /// The record whose field the setting is.
    pub record: Option<&'static Setting>,
}

/// The options of a kind, in the order of the definitions.
pub fn notations(kind: Kind) -> Vec<Notation> {
    kind.settings().iter().flat_map(|setting| of_setting(setting, None)).collect()
}

fn of_setting(setting: &'static Setting, record: Option<&'static Setting>) -> Vec<Notation> {
    let notation = |option: &Opt| Notation { option: *option, setting, record };
    match (&setting.options, setting.shape) {
        (Options::One(option), _) => vec![notation(option)],
        (Options::Several(options), _) => options.iter().map(notation).collect(),
        (Options::PerField, Shape::Record(fields)) => {
            fields.iter().flat_map(|field| of_setting(field, Some(setting))).collect()
        }
        (Options::None | Options::PerField, _) => Vec::new(),
    }
}

impl Notation {
    /// The setting that has a key of its own in a thing's values.
    pub fn top(&self) -> &'static Setting {
        self.record.unwrap_or(self.setting)
    }

    /// Its key in a change: `ring_ms`, `callback.tries`.
    pub fn key(&self) -> String {
        match self.record {
            Some(record) => format!("{}.{}", record.key, self.setting.key),
            None => self.setting.key.to_owned(),
        }
    }

    /// What goes back to its default with it: a record cannot stay without a required field.
    pub fn reset_key(&self) -> String {
        if self.setting.need == Need::Required { self.top().key.to_owned() } else { self.key() }
    }

    /// True when it holds several items, which are typed one at a time.
    pub fn is_repeated(&self) -> bool {
        matches!(self.setting.shape, Shape::List(..) | Shape::Map(..)) || self.pairs().is_some()
    }

    /// The fields of a record that is typed like a table: `chat=3`.
    fn pairs(&self) -> Option<&'static [Setting]> {
        match self.setting.shape {
            Shape::Record(fields) if self.option.form.contains('=') => Some(fields),
            _ => None,
        }
    }

    /// How help shows its value.
    pub fn form(&self) -> &'static str {
        fn of(shape: &Shape) -> &'static str {
            match shape {
                Shape::Whole(..) => "N",
                Shape::Millis(..) => "SECONDS",
                Shape::Name(Some(Kind::Queue)) => "QUEUE",
                Shape::Name(Some(Kind::Site)) => "SITE",
                Shape::Name(Some(Kind::Calendar)) => "CALENDAR",
                Shape::Name(Some(Kind::Flow)) => "FLOW",
                Shape::Name(Some(Kind::Form)) => "FORM",
                Shape::Name(Some(Kind::Team)) => "TEAM",
                Shape::Name(_) => "NAME",
                Shape::Written(Syntax::Prompt) => "PROMPT",
                Shape::Written(Syntax::Language) => "LANGUAGE",
                Shape::Written(Syntax::Region) => "REGION",
                Shape::Written(Syntax::Digits) => "DIGITS",
                Shape::Written(Syntax::Prefix) => "PREFIX",
                Shape::Written(Syntax::Number) => "NUMBER",
                Shape::Written(Syntax::Host) => "HOST[:PORT]",
                Shape::Written(Syntax::Network) => "NETWORK",
                Shape::Written(Syntax::Origin) => "ORIGIN",
                Shape::Written(Syntax::Fingerprint) => "SHA256",
                Shape::OneOf(_) => "WORD",
                Shape::Requirement => "REQUIREMENT",
                Shape::List(item, ..) => of(item),
                _ => "TEXT",
            }
        }
        if self.option.form.is_empty() { of(&self.setting.shape) } else { self.option.form }
    }

    /// Reads one item, as a value of the whole setting. Only times are checked against their range here, because that
    /// message must speak of seconds.
    pub fn read(&self, text: &str) -> Result<Value, String> {
        let read = match (irregular::read(self.option.name, text), self.pairs()) {
            (Some(read), _) => read,
            (None, Some(fields)) => {
                text.split_once('=').ok_or(Unread::Form).and_then(|(key, rest)| {
                    let field = Setting::find(fields, key).ok_or_else(|| {
                        let keys: Vec<&str> = fields.iter().map(|field| field.key).collect();
                        Unread::Because(format!(
                            "{key:?} is unknown; use one of {}",
                            keys.join(", ")
                        ))
                    })?;
                    Ok(Value::table([(key, read(&field.shape, rest)?)]))
                })
            }
            (None, None) => read(&self.setting.shape, text),
        };
        read.map_err(|unread| match unread {
            Unread::Form => format!("write it as {}", self.form()),
            Unread::Because(cause) => cause,
        })
    }

    /// Reads what is to be taken out: a table's key is enough.
    pub fn read_removal(&self, text: &str) -> Result<Value, String> {
        let key = text.split_once('=').map_or(text, |(key, _)| key);
        match (irregular::read_removal(self.option.name, text), self.setting.shape) {
            (Some(value), _) => Ok(value),
            (None, Shape::Map(_, Shape::List(..), _)) if key != text => self.read(text),
            (None, Shape::Map(..) | Shape::Record(_)) => Ok(Value::List(vec![key.into()])),
            (None, _) => self.read(text),
        }
    }

    /// What a thing has of it, each item as it is typed.
    pub fn items(&self, values: &Values) -> Vec<String> {
        let value = match self.record {
            Some(record) => values.get(record.key).and_then(|it| it.get(self.setting.key)),
            None => values.get(self.setting.key),
        };
        let Some(value) = value else { return Vec::new() };
        if let Some(items) = irregular::items(self.option.name, value) {
            return items;
        }
        match (&self.setting.shape, value) {
            (Shape::List(of, ..), Value::List(items)) => {
                items.iter().map(|it| write(of, it)).collect()
            }
            (Shape::Map(_, of, _), Value::Table(pairs)) => {
                pairs.iter().map(|(key, value)| format!("{key}={}", write(of, value))).collect()
            }
            (shape, _) => match self.pairs() {
                None => vec![write(shape, value)],
                Some(fields) => {
                    let pair = |it: &Setting| {
                        Some(format!("{}={}", it.key, write(&it.shape, value.get(it.key)?)))
                    };
                    fields.iter().filter_map(pair).collect()
                }
            },
        }
    }
}

/// Adds the defaults of extras, which the state does not keep.
pub fn with_defaults(kind: Kind, mut values: Values) -> Values {
    for setting in kind.settings().iter().filter(|it| it.is_extra()) {
        if let Some(default) = setting.default_value() {
            values.entry(setting.key.to_owned()).or_insert(default);
        }
    }
    values
}

/// Takes one option in where all of a thing is given: the items of a list stay as they are typed, and the last value of
/// a table's key counts.
pub fn give(kind: Kind, values: &mut Values, change: &Change) -> Result<(), String> {
    let is_whole_key =
        |it: &Setting| matches!((it.shape, it.options), (Shape::Map(..), Options::One(_)));
    let is_whole_key = Setting::find(kind.settings(), &change.key).is_some_and(is_whole_key);
    match (&change.edit, values.get_mut(&change.key)) {
        (Edit::Add(Value::List(more)), Some(Value::List(items))) => {
            items.extend(more.iter().cloned())
        }
        (Edit::Add(Value::Table(more)), Some(Value::Table(pairs))) if is_whole_key => {
            pairs.extend(more.clone())
        }
        _ => edit(kind, values, change)?,
    }
    Ok(())
}

/// Why a text cannot be read.
enum Unread {
    /// It does not have the option's form.
    Form,
    Because(String),
}

fn read(shape: &Shape, text: &str) -> Result<Value, Unread> {
    let because = |cause: &str| Unread::Because(format!("{text:?} {cause}"));
    Ok(match shape {
        Shape::Flag => match text.to_lowercase().as_str() {
            "true" | "yes" | "1" => Value::Flag(true),
            "false" | "no" | "0" => Value::Flag(false),
            _ => return Err(because("is neither yes nor no")),
        },
        Shape::Whole(..) => Value::Whole(text.parse().map_err(|_| because("is no whole number"))?),
        Shape::Millis(min, max) => {
            let ms = millis(text).ok_or_else(|| because("is no number of seconds"))?;
            if !(*min..=*max).contains(&ms) {
                return Err(because(&format!(
                    "is not in {} to {} seconds",
                    seconds(*min),
                    seconds(*max)
                )));
            }
            Value::Whole(ms)
        }
        Shape::Written(Syntax::Region) => tandem_numbers::Plan::named(text)
            .map_err(|error| Unread::Because(error.to_string()))?
            .region
            .into(),
        Shape::List(of, ..) => Value::List(vec![read(of, text)?]),
        Shape::Map(_, of, _) => {
            let (key, rest) = text.split_once('=').ok_or(Unread::Form)?;
            let value = match of {
                Shape::List(of, ..) => {
                    Value::List(rest.split(',').map(|it| read(of, it)).collect::<Result<_, _>>()?)
                }
                of => read(of, rest)?,
            };
            Value::table([(key, value)])
        }
        Shape::Record(fields) => {
            let (mut parts, mut values) = (text.splitn(fields.len(), ':'), Values::new());
            for field in *fields {
                match parts.next() {
                    Some(part) => {
                        drop(values.insert(field.key.to_owned(), read(&field.shape, part)?))
                    }
                    None if field.need == Need::Required => return Err(Unread::Form),
                    None => {}
                }
            }
            Value::Table(values)
        }
        Shape::Text(_)
        | Shape::Written(_)
        | Shape::Name(_)
        | Shape::OneOf(_)
        | Shape::Requirement
        | Shape::Hours => text.into(),
    })
}

fn write(shape: &Shape, value: &Value) -> String {
    match (shape, value) {
        (Shape::Millis(..), Value::Whole(ms)) => seconds(*ms),
        (Shape::Requirement, Value::Text(text)) => bare(text).to_owned(),
        (Shape::List(of, ..), Value::List(items)) => {
            items.iter().map(|item| write(of, item)).collect::<Vec<_>>().join(",")
        }
        (Shape::Record(fields), _) => {
            let parts = fields.iter().map_while(|it| Some(write(&it.shape, value.get(it.key)?)));
            parts.collect::<Vec<_>>().join(":")
        }
        (_, Value::Flag(is)) => if *is { "yes" } else { "no" }.to_owned(),
        _ => super::text::write(value),
    }
}

/// `20` or `1.5`.
fn millis(seconds: &str) -> Option<u64> {
    let (whole, fraction) = seconds.split_once('.').unwrap_or((seconds, "0"));
    let is_exact =
        (1..=3).contains(&fraction.len()) && fraction.bytes().all(|it| it.is_ascii_digit());
    let fraction: u64 = format!("{fraction:0<3}").parse().ok().filter(|_| is_exact)?;
    Some(whole.parse::<u64>().ok()?.saturating_mul(1_000).saturating_add(fraction))
}

/// Milliseconds as seconds, without needless zeros.
pub fn seconds(ms: u64) -> String {
    let exact = format!("{}.{:03}", ms / 1_000, ms % 1_000);
    exact.trim_end_matches('0').trim_end_matches('.').to_owned()
}
