//! Values of settings as TOML: for documents, and one at a time for the API.

use tandem_routing::settings::{Entry, Setting, Shape, Value};

use super::nesting::{NESTING_MAX, too_deep_at};

/// All that a document says of one thing, in the order of the definitions.
pub(super) fn fields<E: Entry>(entry: &E) -> Vec<(&'static str, toml::Value)> {
    let values = entry.values();
    let field = |setting: &Setting| {
        Some((exported_key(setting), to_toml(Some(&setting.shape), values.get(setting.key)?)))
    };
    E::KIND.settings().iter().filter_map(field).collect()
}

/// Programs read exports, and older nodes read the documents of the history: a renamed key stays as it was.
pub(super) fn exported_key(setting: &Setting) -> &'static str {
    setting.former.unwrap_or(setting.key)
}

fn to_toml(shape: Option<&Shape>, value: &Value) -> toml::Value {
    let inner = |key: &str| match shape? {
        Shape::List(of, ..) | Shape::Map(_, of, _) => Some(*of),
        Shape::Record(fields) => Setting::find(fields, key).map(|field| &field.shape),
        _ => None,
    };
    match value {
        Value::Flag(is) => (*is).into(),
        Value::Whole(whole) => i64::try_from(*whole).unwrap_or(i64::MAX).into(),
        Value::Text(text) if matches!(shape, Some(Shape::Requirement)) => bare(text).into(),
        Value::Text(text) => text.as_str().into(),
        Value::List(items) => {
            toml::Value::Array(items.iter().map(|item| to_toml(inner(""), item)).collect())
        }
        Value::Table(values) => toml::Value::Table(
            values.iter().map(|(key, value)| (key.clone(), to_toml(inner(key), value))).collect(),
        ),
    }
}

/// A requirement as the state spells it, without the parentheses around all of it.
pub(super) fn bare(requirement: &str) -> &str {
    requirement.strip_prefix('(').and_then(|text| text.strip_suffix(')')).unwrap_or(requirement)
}

/// A value for the API: a text as it is, everything else as TOML.
pub fn write(value: &Value) -> String {
    value.as_text().map_or_else(|| to_toml(None, value).to_string(), str::to_owned)
}

/// Reads what [`write()`] gives. It is not checked against its range.
pub fn read(setting: &Setting, text: &str) -> Result<Value, String> {
    if setting.shape.is_text() {
        return Ok(text.into());
    }
    if too_deep_at(text).is_some() {
        return Err(format!("{} nests more than {NESTING_MAX} deep", setting.key));
    }
    let value = text.parse::<toml::Value>().ok().and_then(from_toml);
    value.ok_or_else(|| format!("{} must be {}", setting.key, setting.shape.wanted()))
}

fn from_toml(toml: toml::Value) -> Option<Value> {
    Some(match toml {
        toml::Value::Boolean(is) => Value::Flag(is),
        toml::Value::Integer(whole) => Value::Whole(whole.try_into().ok()?),
        toml::Value::String(text) => Value::Text(text),
        toml::Value::Array(items) => {
            Value::List(items.into_iter().map(from_toml).collect::<Option<_>>()?)
        }
        toml::Value::Table(table) => {
            let pairs = table.into_iter().map(|(key, value)| Some((key, from_toml(value)?)));
            Value::Table(pairs.collect::<Option<_>>()?)
        }
        toml::Value::Float(_) | toml::Value::Datetime(_) => return None,
    })
}
