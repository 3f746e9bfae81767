//! Reads the values of settings from documents, and notes every problem at its place.

use tandem_routing::{
    requirement::{NamedRequirement, RequirementError},
    settings::{Fault, Need, Order, Setting, Shape, Syntax, Value, Values, unmet_choice},
};
use toml::de::DeValue;

use super::reader::{Reader, Toml, unknown, words};
use crate::calendar::{self, SourceError};

/// A requirement in a configuration file, in bytes.
/// At the limit: refused.
const REQUIREMENT_BYTES_MAX: usize = 8 * 1024;

/// Reads a table into its settings; `None` when it is no table. A value with a problem is left out. `elsewhere` says
/// where keys belong that people may try here.
pub(super) fn record(
    settings: &'static [Setting],
    elsewhere: &[(&str, &str)],
    toml: &Toml<'_>,
    reader: &mut Reader<'_>,
) -> Option<Values> {
    let DeValue::Table(table) = toml.get_ref() else { return reader.must_be(toml, "a table") };
    let (mut values, mut said, problems) = (Values::new(), Vec::new(), reader.problems.len());
    for (key, inner) in table {
        if reader.has_had_enough() {
            return None;
        }
        let at = reader.at(key.span().start);
        match Setting::find(settings, key.get_ref()) {
            Some(setting) if said.contains(&setting.key) => {
                reader.problem(at, format!("{} is given under its earlier name too", setting.key));
            }
            Some(setting) => {
                said.push(setting.key);
                if let Some(fault) = too_large(&setting.shape, inner) {
                    reader.problem(at, fault.about(setting.key));
                    continue;
                }
                let value = read(&setting.shape, inner, reader);
                values.extend(value.map(|value| (setting.key.to_owned(), value)));
            }
            None => {
                let keys: Vec<&str> = settings.iter().map(|setting| setting.key).collect();
                reader.problem(at, unknown("key", key.get_ref(), &keys, elsewhere));
            }
        }
    }
    let required = settings.iter().filter(|setting| setting.need == Need::Required);
    for setting in required.filter(|setting| !said.contains(&setting.key)) {
        reader.problem(reader.start(toml), format!("{} is missing", setting.key));
    }
    if reader.problems.len() == problems
        && let Some(fault) = unmet_choice(settings, &values)
    {
        reader.problem(reader.start(toml), fault.here());
    }
    Some(values)
}

/// Judges a value by its size alone: what reads and checks it takes more than linear time, or recurses.
fn too_large(shape: &Shape, toml: &Toml<'_>) -> Option<Fault> {
    let (what, max, given) = match (shape, toml.get_ref()) {
        (Shape::List(.., max), DeValue::Array(items)) => ("entries", *max, items.len()),
        (Shape::Map(.., max), DeValue::Table(pairs)) => ("entries", *max, pairs.len()),
        (Shape::Requirement, DeValue::String(text)) => ("bytes", REQUIREMENT_BYTES_MAX, text.len()),
        _ => return None,
    };
    (given > max).then_some(Fault::TooMany { what, max, given })
}

/// `None` when a problem was noted.
fn read(shape: &Shape, toml: &Toml<'_>, reader: &mut Reader<'_>) -> Option<Value> {
    match (shape, toml.get_ref()) {
        (Shape::Flag, DeValue::Boolean(is)) => Some(Value::Flag(*is)),
        (Shape::Whole(min, max) | Shape::Millis(min, max), DeValue::Integer(number)) => {
            let whole = u64::from_str_radix(number.as_str(), number.radix()).ok();
            let whole = whole.filter(|whole| (min..=max).contains(&whole));
            if whole.is_none() {
                let text = format!("this must be {min} to {max}, not {}", number.as_str());
                reader.problem(reader.start(toml), text);
            }
            whole.map(Value::Whole)
        }
        (Shape::Requirement, DeValue::String(text)) => requirement(text, toml, reader),
        (Shape::Hours, DeValue::String(text)) => hours(text, toml, reader),
        (_, DeValue::String(text)) if shape.is_text() => {
            reader.text(shape, text, reader.start(toml))
        }
        // Most steps have one prompt.
        (Shape::List(of @ Shape::Written(Syntax::Prompt), ..), DeValue::String(_)) => {
            read(of, toml, reader).map(|one| Value::List(vec![one]))
        }
        (Shape::List(of, order, _), DeValue::Array(items)) => {
            // All of them are read, so that each problem is found.
            let mut all: Vec<Option<Value>> = Vec::new();
            let mut names = std::collections::BTreeSet::new();
            for item in items.iter() {
                all.push(read(of, item, reader));
                let name = item.get_ref().as_str().filter(|_| *order == Order::Unique);
                if let Some(name) = name.filter(|name| !names.insert(*name)) {
                    reader.problem(reader.start(item), format!("{name} is named twice"));
                }
            }
            all.into_iter().collect::<Option<_>>().map(Value::List)
        }
        (Shape::Map(keys, of, _), DeValue::Table(table)) => {
            let pairs = table.iter().map(|(key, inner)| {
                let known = reader.text(keys, key.get_ref(), reader.at(key.span().start));
                known.and(read(of, inner, reader)).map(|value| (key.get_ref().to_string(), value))
            });
            pairs.collect::<Vec<_>>().into_iter().collect::<Option<_>>().map(Value::Table)
        }
        (Shape::Record(fields), _) => record(fields, &[], toml, reader).map(Value::Table),
        _ => reader.must_be(toml, &shape.wanted()),
    }
}

fn requirement(text: &str, toml: &Toml<'_>, reader: &mut Reader<'_>) -> Option<Value> {
    let (index, message) = match text.parse::<NamedRequirement>() {
        Ok(_) => {
            reader.words_of(text, toml);
            return Some(text.into());
        }
        Err(RequirementError::Syntax { at, expected, .. }) => {
            let text = format!("the requirement cannot be read here: expected {expected}");
            (at.saturating_sub(1), text)
        }
        Err(error @ RequirementError::LevelRange(level)) => {
            let level = level.to_string();
            let found = words(text).into_iter().find(|(_, word)| *word == level);
            (found.map_or(0, |(index, _)| index), error.to_string())
        }
        Err(error @ RequirementError::TooLarge) => (0, error.to_string()),
    };
    reader.problem(reader.within_string(toml, index), message);
    None
}

fn hours(text: &str, toml: &Toml<'_>, reader: &mut Reader<'_>) -> Option<Value> {
    let Err(error) = calendar::Source::parse(text) else { return Some(text.into()) };
    let at = match &error {
        SourceError::Sentence { sentence, .. } => {
            let before = text.find(sentence.as_str()).and_then(|at| text.get(..at));
            before.map_or(0, |before| before.chars().count())
        }
        SourceError::NoZone | SourceError::NoHours | SourceError::TooLong(_) => 0,
    };
    reader.problem(reader.within_string(toml, at), error.to_string());
    None
}
