//! Numbers and dates in answers and conditions.

use std::{cmp::Ordering, fmt};

const DECIMALS_MAX: usize = 6;
const WHOLE_DIGITS_MAX: usize = 24;
const ONE: i128 = 1_000_000;

/// A number in millionths, so that all nodes compare alike.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Number(pub(crate) i128);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Date {
    year: u16,
    month: u8,
    day: u8,
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

impl Number {
    /// Reads digits with an optional minus and decimal point.
    pub(crate) fn read(text: &str) -> Option<Self> {
        let (sign, digits) = text.strip_prefix('-').map_or((1, text), |rest| (-1, rest));
        let (whole, decimals) = digits.split_once('.').unwrap_or((digits, "0"));
        let is_short = whole.len() <= WHOLE_DIGITS_MAX && decimals.len() <= DECIMALS_MAX;
        if !is_short || !is_digits(whole) || !is_digits(decimals) {
            return None;
        }
        let millionths: i128 = format!("{whole}{decimals:0<DECIMALS_MAX$}").parse().ok()?;
        Some(Self(sign * millionths))
    }

    pub(crate) fn whole(value: u64) -> Self {
        Self(i128::from(value) * ONE)
    }

    pub(crate) fn as_f64(self) -> f64 {
        self.0 as f64 / ONE as f64
    }
}

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.0 < 0 { "-" } else { "" };
        write!(f, "{sign}{}.{:06}", self.0.abs() / ONE, self.0.abs() % ONE)
    }
}

impl Date {
    pub(crate) const FIRST: Self = Self { year: 1, month: 1, day: 1 };

    /// Reads 2027-01-31 or 31.1.2027. Slashes are not read, because countries differ in what comes first.
    pub(crate) fn read(text: &str) -> Option<Self> {
        let three =
            |separator| <[&str; 3]>::try_from(Vec::from_iter(text.splitn(3, separator))).ok();
        let day_first = || three('.').map(|[day, month, year]| [year, month, day]);
        let [year, month, day] = three('-').or_else(day_first)?;
        if year.len() != 4 || ![year, month, day].into_iter().all(is_digits) {
            return None;
        }
        let date =
            Self { year: year.parse().ok()?, month: month.parse().ok()?, day: day.parse().ok()? };
        let exists =
            (1..=12).contains(&date.month) && (1..=date.days_of_month()).contains(&date.day);
        exists.then_some(date)
    }

    fn days_of_month(self) -> u8 {
        let is_leap = self.year.is_multiple_of(4)
            && (!self.year.is_multiple_of(100) || self.year.is_multiple_of(400));
        match self.month {
            2 => 28 + u8::from(is_leap),
            4 | 6 | 9 | 11 => 30,
            _ => 31,
        }
    }

    pub(crate) fn next(self) -> Self {
        if self.day < self.days_of_month() {
            Self { day: self.day + 1, ..self }
        } else if self.month < 12 {
            Self { month: self.month + 1, day: 1, ..self }
        } else {
            Self { year: self.year + 1, ..Self::FIRST }
        }
    }
}

impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:04}-{:02}-{:02}", self.year, self.month, self.day)
    }
}

/// The order of two numbers or two dates. Other texts have none.
pub(crate) fn order(one: &str, other: &str) -> Option<Ordering> {
    let of_numbers = || Some(Number::read(one)?.cmp(&Number::read(other)?));
    of_numbers().or_else(|| Some(Date::read(one)?.cmp(&Date::read(other)?)))
}

/// True for texts that differ at most in letter case.
pub(crate) fn is_alike(one: &str, other: &str) -> bool {
    one.chars().flat_map(char::to_lowercase).eq(other.chars().flat_map(char::to_lowercase))
}
