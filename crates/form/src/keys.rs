//! A caller's answer to a question of a survey, key by key.

use crate::form::{Field, FieldKind};

/// What a key, or the silence after one, comes to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Keyed {
    Answer(String),
    /// These digits may be the beginning of a longer answer, as 1 is of 10.
    GoesOn(String),
    Wrong,
    /// A `#` that belongs to the answer before.
    Nothing,
}

impl Field {
    /// Takes the key that follows the digits so far.
    #[must_use]
    pub fn take_key(&self, typed: &str, key: char) -> Keyed {
        if key == '#' {
            return if typed.is_empty() { Keyed::Nothing } else { self.end_keys(typed) };
        }
        let typed = format!("{typed}{key}");
        let may_grow = |value: u64| value > 0 && self.max.is_some_and(|max| value * 10 <= max);
        if self.kind == FieldKind::Number && typed.parse().is_ok_and(may_grow) {
            return Keyed::GoesOn(typed);
        }
        self.end_keys(&typed)
    }

    /// No further digit follows these.
    #[must_use]
    pub fn end_keys(&self, typed: &str) -> Keyed {
        let answer = if self.kind == FieldKind::Choice {
            typed
                .parse::<usize>()
                .ok()
                .and_then(|key| self.choices.get(key.checked_sub(1)?))
                .cloned()
        } else {
            self.read(typed).ok()
        };
        answer.map_or(Keyed::Wrong, Keyed::Answer)
    }
}
