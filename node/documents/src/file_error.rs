//! Why a file cannot be imported. Where an answer would help, the error has the question in fields, so that no program
//! needs to read its sentence.

use std::{fmt, io};

use tandem_proto::api::v1 as api;

// A question travels in a header of gRPC, and clients take 8 KiB of those.
const LIST_BYTES_MAX: usize = 2_000;
const CELL_BYTES_MAX: usize = 200;

/// The field of a request that answers a question.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Needs {
    Encoding,
    Sheet,
    Columns,
    Values,
    Dates,
    DialRegion,
    TimeZone,
    HandlingUnit,
    Named,
    Agent,
    SkipUnknown,
    SkipUnreadable,
    KeepEarlier,
    List,
    Yes,
}

impl Needs {
    const fn word(self) -> &'static str {
        match self {
            Self::Encoding => "encoding",
            Self::Sheet => "sheet",
            Self::Columns => "columns",
            Self::Values => "values",
            Self::Dates => "dates",
            Self::DialRegion => "dial_region",
            Self::TimeZone => "time_zone",
            Self::HandlingUnit => "handling_unit",
            Self::Named => "named",
            Self::Agent => "agent",
            Self::SkipUnknown => "skip_unknown",
            Self::SkipUnreadable => "skip_unreadable",
            Self::KeepEarlier => "keep_earlier",
            Self::List => "list",
            Self::Yes => "yes",
        }
    }
}

/// What is wrong with a file, or with one of its rows.
#[derive(Debug, Clone, PartialEq)]
pub struct FileError {
    /// With the advice for the command line.
    text: String,
    question: Option<Box<api::FileQuestion>>,
}

impl FileError {
    #[must_use]
    pub fn question(&self) -> Option<&api::FileQuestion> {
        self.question.as_deref()
    }

    /// Puts some words before its sentence.
    #[must_use]
    pub fn after(mut self, words: &str) -> Self {
        self.text.insert_str(0, words);
        if let Some(question) = &mut self.question {
            question.cause.insert_str(0, words);
        }
        self
    }

    /// Says in which line the fault is, for an error that was made without knowing it.
    pub(crate) fn of_line(mut self, line: usize) -> Self {
        if let Some(question) = &mut self.question {
            question.line = line as u64;
        }
        self.after(&format!("line {line}: "))
    }
}

impl fmt::Display for FileError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

impl std::error::Error for FileError {}

impl From<String> for FileError {
    fn from(text: String) -> Self {
        Self { text, question: None }
    }
}

impl From<&str> for FileError {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl From<io::Error> for FileError {
    fn from(error: io::Error) -> Self {
        error.downcast().unwrap_or_else(|other| other.to_string().into())
    }
}

/// Builds an error that an answer would remove.
#[derive(Debug)]
#[must_use]
pub struct Question(api::FileQuestion);

impl Question {
    pub fn new(needs: Needs, cause: impl Into<String>) -> Self {
        let needs = needs.word().to_owned();
        Self(api::FileQuestion { needs, cause: cause.into(), ..api::FileQuestion::default() })
    }

    pub(crate) fn line(mut self, line: usize) -> Self {
        self.0.line = line as u64;
        self
    }

    /// A title that is cut would name no column, so a long one is left out.
    pub(crate) fn column(mut self, title: &str) -> Self {
        if title.len() <= CELL_BYTES_MAX {
            self.0.column = title.to_owned();
        }
        self
    }

    /// As an answer, a value that ends in `*` stands for all that begin like it.
    pub(crate) fn value(mut self, text: &str) -> Self {
        let kept = &text[..text.floor_char_boundary(CELL_BYTES_MAX)];
        self.0.value = if kept.len() < text.len() { format!("{kept}*") } else { text.to_owned() };
        self
    }

    pub(crate) fn choices(mut self, choices: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        self.0.choices = first_of(choices);
        self
    }

    pub(crate) fn titles(mut self, titles: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        self.0.titles = first_of(titles);
        self
    }

    /// The advice says how the command line answers.
    #[must_use]
    pub fn advise(self, advice: &str) -> FileError {
        self.ending(&format!("; {advice}"))
    }

    /// The same where the cause ends by saying how to correct the file.
    pub(crate) fn or(self, advice: &str) -> FileError {
        self.ending(&format!(", or {advice}"))
    }

    pub(crate) fn ending(self, end: &str) -> FileError {
        FileError { text: format!("{}{end}", self.0.cause), question: Some(Box::new(self.0)) }
    }
}

impl From<Question> for FileError {
    fn from(question: Question) -> Self {
        question.ending("")
    }
}

/// As many as a question has room for.
fn first_of(texts: impl IntoIterator<Item = impl AsRef<str>>) -> Vec<String> {
    /// What protobuf writes before a text, at most.
    const HEAD_BYTES: usize = 3;
    let mut bytes = 0;
    let fitting = texts.into_iter().take_while(|text| {
        bytes += HEAD_BYTES + text.as_ref().len();
        bytes <= LIST_BYTES_MAX
    });
    fitting.map(|text| text.as_ref().to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a question stays small whatever the file has, and keeps its fields on its way through an `io::Error`.
    #[test]
    fn a_question_is_small_and_survives() {
        let long = "ü".repeat(100_000);
        let question = Question::new(Needs::Columns, "why").column(&long).value(&long);
        let error = question.titles(vec![""; 100_000]).choices(["a", &long, "b"]).advise("how");
        let error = FileError::from(io::Error::other(error)).of_line(7);
        assert_eq!(error.to_string(), "line 7: why; how");
        let asked = error.question().unwrap();
        assert_eq!((asked.line, asked.cause.as_str()), (7, "line 7: why"));
        assert_eq!(asked.value, "ü".repeat(100) + "*");
        assert_eq!(asked.choices, ["a"]);
        assert!(asked.column.is_empty() && asked.titles.len() < 1_000);
    }
}
