//! Changes that name what they change, and leave the rest.

use serde::{Deserialize, Serialize};

use super::{Entry, Kind, Need, Order, Setting, Shape, Value, Values};
use crate::{name::Name, versions::SAFE_DEFAULTS_SINCE};

/// The changes that [`Command::ChangeSettings`](crate::command::Command::ChangeSettings) makes to one thing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingsSpec {
    pub kind: Kind,
    pub name: Name,
    /// Carried out in this order.
    pub changes: Vec<Change>,
    pub if_missing: IfMissing,
}

/// What happens when nothing has this name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum IfMissing {
    Refuse,
    Create,
}

/// A change of one setting.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// `ring_ms`, or `callback.tries` for a field of a record.
    pub key: String,
    pub edit: Edit,
}

/// Appended to, never reordered: the position is the encoding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Edit {
    Set(Value),
    /// Back to the default.
    Reset,
    /// Adds the items of a list or the pairs of a table to those that are there.
    Add(Value),
    /// Takes out of a list the items that have these fields. A list names keys of a table; a table names what to
    /// take out under each of its keys.
    Remove(Value),
}

impl SettingsSpec {
    /// The first machine version whose nodes all read it alike. An unknown key is refused by all, but a new word of an old
    /// setting only by the old ones.
    #[must_use]
    pub fn since(&self) -> u16 {
        let continues_recordings = |change: &Change| {
            change.key == super::queue::RECORD.key
                && matches!(&change.edit, Edit::Set(value) | Edit::Add(value)
                    if value.as_text() == Some(super::recording::CONTINUE))
        };
        if self.changes.iter().any(continues_recordings) {
            SAFE_DEFAULTS_SINCE
        } else {
            self.kind.since()
        }
    }

    /// How many changes and values it holds.
    #[must_use]
    pub fn size(&self) -> usize {
        let size = |change: &Change| match &change.edit {
            Edit::Set(value) | Edit::Add(value) | Edit::Remove(value) => value.size(),
            Edit::Reset => 1,
        };
        self.changes.iter().map(size).sum()
    }

    /// What `put` means: the settings of the first release are replaced, and the extras stay. An older client does
    /// not know them, so it cannot have meant to remove them.
    #[must_use]
    pub fn put<E: Entry>(entry: &E) -> Self {
        let typed = E::KIND.settings().iter().skip(1).filter(|setting| !setting.is_extra());
        let changes = assign(typed, entry.values());
        Self { kind: E::KIND, name: entry.name().clone(), changes, if_missing: IfMissing::Create }
    }

    /// Gives something exactly the extras of `after`, where it has those of `before`.
    #[must_use]
    pub fn extras<E: Entry>(before: &Values, after: &E) -> Self {
        let differs =
            |setting: &&Setting| before.get(setting.key) != after.extras().get(setting.key);
        let changes = assign(E::KIND.settings().iter().filter(differs), after.extras().clone());
        Self { kind: E::KIND, name: after.name().clone(), changes, if_missing: IfMissing::Refuse }
    }

    /// The change that gives a thing exactly these extras, whatever it has.
    #[must_use]
    pub fn all_extras<E: Entry>(after: &E) -> Self {
        let changes = assign(
            E::KIND.settings().iter().filter(|setting| setting.is_extra()),
            after.extras().clone(),
        );
        Self { kind: E::KIND, name: after.name().clone(), changes, if_missing: IfMissing::Refuse }
    }
}

fn assign<'a>(settings: impl Iterator<Item = &'a Setting>, mut values: Values) -> Vec<Change> {
    let change = |setting: &Setting| Change {
        key: setting.key.to_owned(),
        edit: values.remove(setting.key).map_or(Edit::Reset, Edit::Set),
    };
    settings.map(change).collect()
}

impl Change {
    /// The settings that a key goes through: one, or a record and its field.
    ///
    /// # Errors
    /// When there is no such setting.
    pub fn path(kind: Kind, key: &str) -> Result<Vec<&'static Setting>, String> {
        let (mut among, mut path) = (kind.settings().get(1..).unwrap_or_default(), Vec::new());
        for part in key.split('.') {
            let setting = Setting::find(among, part).ok_or_else(|| {
                format!(
                    "{key:?} is not a setting that can be changed; see \"Settings\" in the manual"
                )
            })?;
            among = if let Shape::Record(fields) = setting.shape { fields } else { &[] };
            path.push(setting);
        }
        Ok(path)
    }
}

/// Carries one change out. The result is not checked.
///
/// # Errors
/// When the key is unknown, or what is to be removed is not there.
pub fn edit(kind: Kind, values: &mut Values, change: &Change) -> Result<(), String> {
    edit_at(&Change::path(kind, &change.key)?, values, &change.edit)
}

fn edit_at(path: &[&Setting], values: &mut Values, edit: &Edit) -> Result<(), String> {
    let [setting, inner @ ..] = path else { return Ok(()) };
    let before = values.remove(setting.key);
    let after = match edit {
        _ if !inner.is_empty() => {
            let mut fields = before.and_then(|it| it.as_table().cloned()).unwrap_or_default();
            edit_at(inner, &mut fields, edit)?;
            Some(Value::Table(fields)).filter(|fields| !fields.is_empty())
        }
        Edit::Set(value) => Some(value.clone()),
        Edit::Reset => None,
        Edit::Add(more) => Some(add(&setting.shape, before, more)),
        Edit::Remove(less) => remove(before, less).map_err(|absent| {
            format!("there is no {absent} in {}, so it cannot be removed", setting.key)
        })?,
    };
    values.extend(after.map(|value| (setting.key.to_owned(), value)));
    Ok(())
}

/// A value with more in it. Single values are replaced.
#[must_use]
pub fn add(shape: &Shape, to: Option<Value>, more: &Value) -> Value {
    match (shape, to, more) {
        (Shape::List(of, order, _), Some(Value::List(mut items)), Value::List(more)) => {
            let fields = match of {
                Shape::Record(fields) if *order != Order::AsGiven => *fields,
                _ => &[],
            };
            for new in more {
                match items.iter_mut().find(|item| identity(fields, item) == identity(fields, new))
                {
                    Some(same) => same.clone_from(new),
                    None => items.push(new.clone()),
                }
            }
            if *order == Order::Rising {
                items.sort_by(|a, b| identity(fields, a).cmp(&identity(fields, b)));
            }
            Value::List(items)
        }
        (_, Some(Value::Table(mut pairs)), Value::Table(more)) => {
            for (key, new) in more {
                let of = match shape {
                    Shape::Map(_, of, _) => Some(*of),
                    Shape::Record(fields) => Setting::find(fields, key).map(|field| &field.shape),
                    _ => None,
                };
                let value = of.map_or_else(|| new.clone(), |of| add(of, pairs.remove(key), new));
                pairs.insert(key.clone(), value);
            }
            Value::Table(pairs)
        }
        _ => more.clone(),
    }
}

/// What an item of a list is known by: its first field or one that stands in its place, else all of it.
fn identity<'a>(fields: &[Setting], item: &'a Value) -> (&'static str, &'a Value) {
    let first = fields.first().map(|first| first.need);
    let is_choice =
        |field: &&Setting| matches!(first, Some(Need::OneFor(_))) && Some(field.need) == first;
    let mut candidates = fields.first().into_iter().chain(fields.iter().filter(is_choice));
    candidates.find_map(|field| Some((field.key, item.get(field.key)?))).unwrap_or(("", item))
}

/// What is left of a value; the error names what is not in it.
fn remove(from: Option<Value>, less: &Value) -> Result<Option<Value>, String> {
    let left = match (from, less) {
        (Some(Value::List(mut items)), Value::List(less)) => {
            for gone in less {
                let count = items.len();
                items.retain(|item| !matches(item, gone));
                if items.len() == count {
                    return Err(named(gone));
                }
            }
            Value::List(items)
        }
        (Some(Value::Table(mut pairs)), Value::List(keys)) => {
            for key in keys {
                key.as_text().and_then(|key| pairs.remove(key)).ok_or_else(|| named(key))?;
            }
            Value::Table(pairs)
        }
        (Some(Value::Table(mut pairs)), Value::Table(less)) => {
            for (key, gone) in less {
                let left = remove(pairs.remove(key), gone)?;
                pairs.extend(left.map(|left| (key.clone(), left)));
            }
            Value::Table(pairs)
        }
        _ => return Err(named(less)),
    };
    Ok(Some(left).filter(|left| !left.is_empty()))
}

fn matches(item: &Value, wanted: &Value) -> bool {
    match wanted.as_table() {
        Some(fields) => fields.iter().all(|(key, value)| item.get(key) == Some(value)),
        None => item == wanted,
    }
}

fn named(value: &Value) -> String {
    let joined = |parts: Vec<String>| parts.join(", ");
    match value {
        Value::Flag(is) => is.to_string(),
        Value::Whole(whole) => whole.to_string(),
        Value::Text(text) => format!("{text:?}"),
        Value::List(items) => joined(items.iter().map(named).collect()),
        Value::Table(pairs) => {
            joined(pairs.iter().map(|(key, value)| format!("{key} {}", named(value))).collect())
        }
    }
}
