//! Why a value does not fit the definition of its setting.

/// What is wrong with a value. Most messages lack their subject, which [`Fault::about`] or [`Fault::here`] adds.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    #[error("must be {0}")]
    WrongType(String),
    #[error("must be {min} to {max}, not {given}")]
    OutOfRange { min: u64, max: u64, given: u64 },
    #[error("must be {wanted}, not {given:?}")]
    WrongText { wanted: String, given: String },
    #[error("must have at most {max} {what}, not {given}")]
    TooMany { what: &'static str, max: usize, given: usize },
    #[error("must be one line without control characters")]
    ControlCharacter,
    #[error("must have exactly one {group}: {}", .choices.join(", "))]
    NotExactlyOne { group: &'static str, choices: Vec<String> },
    /// A whole sentence about a name, a requirement or an entry of a table.
    #[error("{0}")]
    Inside(String),
    /// A whole sentence that begins with the key of a record's field.
    #[error("{0}")]
    InField(String),
}

impl Fault {
    /// The message about the value that has this key.
    #[must_use]
    pub fn about(&self, key: &str) -> String {
        match self {
            Self::Inside(_) => format!("{key}: {self}"),
            Self::InField(_) => format!("{key}.{self}"),
            _ => format!("{key} {self}"),
        }
    }

    /// The message for a reader who is shown the value's place in a file.
    #[must_use]
    pub fn here(&self) -> String {
        match self {
            Self::Inside(_) | Self::InField(_) => self.to_string(),
            _ => self.about("this"),
        }
    }
}
