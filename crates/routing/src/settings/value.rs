//! The value of any setting. Files, the API, the command line and rows all convert to and from it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Values by their keys.
pub type Values = BTreeMap<String, Value>;

/// Appended to, never reordered: the position is the encoding.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Value {
    Flag(bool),
    Whole(u64),
    Text(String),
    List(Vec<Value>),
    Table(Values),
}

impl Value {
    /// A table of these pairs.
    #[must_use]
    pub fn table<'a>(pairs: impl IntoIterator<Item = (&'a str, Self)>) -> Self {
        Self::Table(pairs.into_iter().map(|(key, value)| (key.to_owned(), value)).collect())
    }

    #[must_use]
    pub const fn as_whole(&self) -> Option<u64> {
        if let Self::Whole(whole) = self { Some(*whole) } else { None }
    }

    #[must_use]
    pub fn as_text(&self) -> Option<&str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }

    #[must_use]
    pub fn as_list(&self) -> Option<&[Self]> {
        if let Self::List(items) = self { Some(items) } else { None }
    }

    #[must_use]
    pub const fn as_table(&self) -> Option<&Values> {
        if let Self::Table(values) = self { Some(values) } else { None }
    }

    /// What a table has under a key.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Self> {
        self.as_table()?.get(key)
    }

    /// How many values it consists of, itself included.
    #[must_use]
    pub fn size(&self) -> usize {
        1 + match self {
            Self::Flag(_) | Self::Whole(_) | Self::Text(_) => 0,
            Self::List(items) => items.iter().map(Self::size).sum(),
            Self::Table(values) => values.values().map(Self::size).sum(),
        }
    }

    /// True when leaving it out says the same.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        match self {
            Self::Flag(is) => !is,
            Self::Whole(_) => false,
            Self::Text(text) => text.is_empty(),
            Self::List(items) => items.is_empty(),
            Self::Table(values) => values.is_empty(),
        }
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}
