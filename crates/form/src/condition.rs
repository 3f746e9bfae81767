//! Conditions on earlier answers and on attributes, as `interested = yes and attribute.tier != gold`.

use std::{cmp::Ordering, fmt};

use crate::{
    limits::CONDITION_DEPTH_MAX,
    value::{is_alike, order},
};

/// Stands before the name of an attribute, in conditions and in braces.
pub(crate) const ATTRIBUTE: &str = "attribute.";
const OPERATORS: [(&str, Operator); 7] = [
    ("!=", Operator::Differs),
    ("<=", Operator::AtMost),
    (">=", Operator::AtLeast),
    ("==", Operator::Equals),
    ("=", Operator::Equals),
    ("<", Operator::Below),
    (">", Operator::Above),
];

/// A condition, or why it cannot be read. Such a one never holds, and its form is refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Condition(pub(crate) Result<Test, String>);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Test {
    Term(Term),
    Not(Box<Test>),
    All(Vec<Test>),
    Any(Vec<Test>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Term {
    pub(crate) subject: Subject,
    /// `None`: any answer will do.
    pub(crate) comparison: Option<(Operator, String)>,
}

/// What a condition or a pair of braces asks about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Subject {
    Field(String),
    Attribute(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operator {
    Equals,
    Differs,
    Below,
    AtMost,
    Above,
    AtLeast,
}

impl Subject {
    pub(crate) fn named(name: &str) -> Self {
        match name.strip_prefix(ATTRIBUTE) {
            Some(attribute) => Self::Attribute(attribute.to_lowercase()),
            None => Self::Field(name.to_owned()),
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Field(name) => f.write_str(name),
            Self::Attribute(name) => write!(f, "{ATTRIBUTE}{name}"),
        }
    }
}

impl Operator {
    pub(crate) const fn needs_order(self) -> bool {
        !matches!(self, Self::Equals | Self::Differs)
    }
}

impl Term {
    /// Judges an answer, given as its choices. No comparison holds for a missing one.
    pub(crate) fn holds(&self, parts: &[&str]) -> bool {
        let Some((operator, value)) = &self.comparison else { return !parts.is_empty() };
        let is_equal =
            |part: &&str| order(part, value).map_or_else(|| is_alike(part, value), Ordering::is_eq);
        let any_is = |wanted: fn(Ordering) -> bool| {
            parts.iter().any(|part| order(part, value).is_some_and(wanted))
        };
        match operator {
            Operator::Equals => parts.iter().any(is_equal),
            Operator::Differs => !parts.is_empty() && !parts.iter().any(is_equal),
            Operator::Below => any_is(Ordering::is_lt),
            Operator::AtMost => any_is(Ordering::is_le),
            Operator::Above => any_is(Ordering::is_gt),
            Operator::AtLeast => any_is(Ordering::is_ge),
        }
    }
}

impl Test {
    fn holds(&self, judge: &impl Fn(&Term) -> bool) -> bool {
        match self {
            Self::Term(term) => judge(term),
            Self::Not(test) => !test.holds(judge),
            Self::All(tests) => tests.iter().all(|test| test.holds(judge)),
            Self::Any(tests) => tests.iter().any(|test| test.holds(judge)),
        }
    }

    fn terms(&self) -> Vec<&Term> {
        match self {
            Self::Term(term) => vec![term],
            Self::Not(test) => test.terms(),
            Self::All(tests) | Self::Any(tests) => tests.iter().flat_map(Self::terms).collect(),
        }
    }
}

impl Condition {
    #[must_use]
    pub fn read(text: &str) -> Self {
        let mut reader = Reader { rest: text, depth: 0 };
        Self(reader.any().and_then(|test| {
            if reader.rest.trim().is_empty() {
                Ok(test)
            } else {
                Err(reader.expected("`and` or `or`; a value with blanks needs quotes"))
            }
        }))
    }

    pub(crate) fn holds(&self, judge: &impl Fn(&Term) -> bool) -> bool {
        self.0.as_ref().is_ok_and(|test| test.holds(judge))
    }

    pub(crate) fn terms(&self) -> Vec<&Term> {
        self.0.as_ref().map(Test::terms).unwrap_or_default()
    }
}

struct Reader<'a> {
    rest: &'a str,
    depth: usize,
}

fn ends_word(letter: char) -> bool {
    letter.is_whitespace() || "()=!<>\"'".contains(letter)
}

impl<'a> Reader<'a> {
    fn expected(&self, what: &str) -> String {
        match self.rest.trim().chars().take(20).collect::<String>() {
            rest if rest.is_empty() => format!("at its end, it lacks {what}"),
            rest => format!("before `{rest}`, it lacks {what}"),
        }
    }

    fn takes(&mut self, sign: &str) -> bool {
        let rest = self.rest.trim_start().strip_prefix(sign);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn next_word(&self) -> &'a str {
        self.rest.trim_start().split(ends_word).next().unwrap_or_default()
    }

    fn takes_word(&mut self, word: &str) -> bool {
        let found = self.next_word();
        found.eq_ignore_ascii_case(word) && self.takes(found)
    }

    fn any(&mut self) -> Result<Test, String> {
        let mut tests = vec![self.all()?];
        while self.takes_word("or") {
            tests.push(self.all()?);
        }
        Ok(Test::Any(tests))
    }

    fn all(&mut self) -> Result<Test, String> {
        let mut tests = vec![self.single()?];
        while self.takes_word("and") {
            tests.push(self.single()?);
        }
        Ok(Test::All(tests))
    }

    fn single(&mut self) -> Result<Test, String> {
        if self.takes_word("not") {
            return Ok(Test::Not(self.deeper(Self::single)?.into()));
        }
        if self.takes("(") {
            let inner = self.deeper(Self::any)?;
            return if self.takes(")") {
                Ok(inner)
            } else {
                Err(self.expected("a closing bracket"))
            };
        }
        let mut name = self.text("the name of a field")?.to_owned();
        if name == ATTRIBUTE {
            name.push_str(self.text("the name of an attribute")?);
        }
        let comparison = match OPERATORS.into_iter().find(|(sign, _)| self.takes(sign)) {
            Some((_, operator)) => Some((operator, self.text("a value")?.trim().to_owned())),
            None => None,
        };
        Ok(Test::Term(Term { subject: Subject::named(&name), comparison }))
    }

    fn deeper(&mut self, read: fn(&mut Self) -> Result<Test, String>) -> Result<Test, String> {
        if self.depth == CONDITION_DEPTH_MAX {
            return Err(format!("it nests deeper than {CONDITION_DEPTH_MAX} levels"));
        }
        self.depth += 1;
        let test = read(self);
        self.depth -= 1;
        test
    }

    /// A word, or a text in quotes.
    fn text(&mut self, what: &str) -> Result<&'a str, String> {
        if let Some(quote) = ["\"", "'"].into_iter().find(|quote| self.takes(quote)) {
            let (text, rest) = self.rest.split_once(quote).ok_or("it lacks a closing quote")?;
            self.rest = rest;
            return Ok(text);
        }
        let word = self.next_word();
        if !word.is_empty() && self.takes(word) { Ok(word) } else { Err(self.expected(what)) }
    }
}
