//! Brings numbers into the one form in which they are stored and compared, `+442079460893`.
//!
//! Nothing is guessed, because a wrong guess would be somebody else's number. Digits that may mean two things are refused
//! from people, and left as they are from carriers. Without a plan, a number without `+` stays as it was written.

use tandem_sip::identity::PhoneNumber;

use crate::{Plan, text};

/// Fewer digits are an extension or a short number, unless the country has given out numbers that short.
const SUBSCRIBER_DIGITS_MIN: usize = 7;
/// The prefix for abroad that ITU-T E.164 recommends. People write it also where it cannot be dialled.
const USUAL_INTERNATIONAL_PREFIX: &str = "00";

/// Reads and writes numbers as people do in one place.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Reader {
    pub plan: Option<&'static Plan>,
    pub prefixes: Prefixes,
    /// Countries whose national spellings the writer may have meant, although nobody has chosen their plan.
    pub rivals: Vec<&'static Plan>,
}

/// Prefixes that an operator has set in place of the plan's, as for a telephone system with a digit for outside lines.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Prefixes {
    pub national: Option<String>,
    pub international: Option<String>,
}

/// What was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reading {
    pub number: PhoneNumber,
    pub scope: Scope,
    /// The keys that were written behind the number. The caller presses them.
    pub extension: String,
}

/// Whom a number means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// One subscriber in the world, or a short number of this center.
    Certain,
    /// The entry matches only callers whom the carrier shows in exactly this form.
    AsShown,
}

/// Why a text is no number. It says nothing of the text, because numbers are personal data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NumberError {
    #[error("is no number: write it as callers show it, +442079460089")]
    NoNumber,
    /// `442079460089.0` would have a digit too many.
    #[error(
        "has a decimal point: a spreadsheet has taken the column for amounts; format it as text"
    )]
    Decimal,
    #[error(
        "was shortened by a spreadsheet (4.42E+11) and its digits are lost: format the column as text and copy them anew"
    )]
    Shortened,
    /// `+442079460003/04` is one number with two ends.
    #[error("has two or more numbers in one: write each of them on a line of its own")]
    Several,
    /// `49301234567` in Britain lacks a `+` or a `0`.
    #[error(
        "may be of this country or of another: it is not how numbers are written in {0}. Write it with + and its country's \
         code (a spreadsheet drops a + or 0 in front unless the column is text). For a caller who is shown in this very \
         form, put * behind it"
    )]
    Ambiguous(&'static Plan),
    #[error("has too many or too few digits for a number of {0}")]
    Length(&'static Plan),
    #[error(
        "may be a number of {rival}, but would be read as one of {plan}: write it with +, or run `tandem tenant set \
         --dial-region {}`", rival.region
    )]
    OtherCountry { plan: &'static Plan, rival: &'static Plan },
    #[error(
        "does not say its country: write it with +, or run `tandem tenant set --dial-region REGION`"
    )]
    NoCountry,
    #[error("begins with a code that no country has")]
    UnknownCode,
}

/// What digits without a `+` are.
enum Meaning {
    /// Digits that begin with a country's code.
    Global(String),
    /// A national prefix, and then a national number of a length that the country does not have.
    Misfit(String),
    /// An extension, or a service of the carrier.
    Short,
    Unclear,
}

impl Reading {
    /// Checks that this can be somebody's number, so that it may be called or protects somebody.
    ///
    /// # Errors
    /// It has no country, or not that country's length.
    pub fn check_whole(&self) -> Result<(), NumberError> {
        let digits = self.number.expose().strip_prefix('+').ok_or(NumberError::NoCountry)?;
        let plan = Plan::of_number(digits).ok_or(NumberError::UnknownCode)?;
        let national = &digits[plan.code.len()..];
        if national.contains(['*', '#']) {
            return Err(NumberError::NoNumber);
        }
        if plan.has_length_of(national) { Ok(()) } else { Err(NumberError::Length(plan)) }
    }

    /// True when it lies in a range that its country has given out.
    #[must_use]
    pub fn is_assigned(&self) -> bool {
        self.number.expose().strip_prefix('+').is_some_and(is_assigned)
    }
}

impl Reader {
    #[must_use]
    pub fn of(plan: &'static Plan) -> Self {
        Self { plan: Some(plan), ..Self::default() }
    }

    /// Reads what somebody has typed or pasted.
    ///
    /// # Errors
    /// [`NumberError`] for what is no number here, or has lost digits.
    ///
    /// ```
    /// use tandem_numbers::{Plan, Reader};
    /// let reader = Reader::of(Plan::of_region("GB").unwrap());
    /// for written in ["+44 (0)20 7946 0893", "020 7946 0893 x12", "tel:%2B442079460893", "442079460893"] {
    ///     assert_eq!(reader.read(written).unwrap().number.expose(), "+442079460893");
    /// }
    /// ```
    pub fn read(&self, written: &str) -> Result<Reading, NumberError> {
        let text::Written { number, extension } = text::number_in(written)?;
        let number = match (number.expose().strip_prefix('+'), self.plan) {
            (Some(digits), _) => global(&without_national_prefix(digits))?,
            (None, None) => number,
            (None, Some(plan)) => {
                self.check_rivals(plan, number.expose())?;
                match self.meaning(plan, number.expose()) {
                    Meaning::Global(digits) => global(&digits)?,
                    Meaning::Short => number,
                    Meaning::Misfit(_) => return Err(NumberError::Length(plan)),
                    Meaning::Unclear => return Err(NumberError::Ambiguous(plan)),
                }
            }
        };
        let is_certain = number.is_global() || number.expose().len() < SUBSCRIBER_DIGITS_MIN;
        let scope = if is_certain { Scope::Certain } else { Scope::AsShown };
        Ok(Reading { number, scope, extension })
    }

    /// The same for a number that must be somebody's.
    ///
    /// # Errors
    /// As for [`Reader::read`] and [`Reading::check_whole`].
    pub fn read_whole(&self, written: &str) -> Result<Reading, NumberError> {
        let read = self.read(written)?;
        match (read.check_whole(), self.plan) {
            (Ok(()), _) => Ok(read),
            (Err(NumberError::NoCountry), Some(plan)) => Err(NumberError::Length(plan)),
            (Err(error), _) => Err(error),
        }
    }

    /// Reads how numbers begin: `0044 20` is `+4420` in Britain, and `303` is `+1303` in the USA.
    ///
    /// # Errors
    /// As for [`Reader::read`].
    pub fn read_beginning(&self, written: &str) -> Result<Reading, NumberError> {
        let read = Self::default().read(written)?;
        let digits = read.number.expose();
        let (Some(plan), false) = (self.plan, read.number.is_global()) else { return Ok(read) };
        let prefix = self.prefixes.national.as_deref().unwrap_or(plan.national_prefix);
        let national = match prefix {
            // In Italy the zero belongs to the number.
            "" => digits.starts_with('0').then_some(digits),
            prefix => digits.strip_prefix(prefix),
        };
        let abroad =
            self.behind_international_prefixes(plan, digits).next().map(without_national_prefix);
        let national = national.filter(|rest| !rest.is_empty());
        Ok(match abroad.or_else(|| Some(format!("{}{}", plan.code, national?))) {
            Some(digits) => Reading { number: global(&digits)?, scope: Scope::Certain, ..read },
            None => read,
        })
    }

    /// The same for a list that must protect, and so cannot go by how a carrier shows callers.
    ///
    /// # Errors
    /// As for [`Reader::read`], and when the beginning has no country.
    pub fn read_global_beginning(&self, written: &str) -> Result<Reading, NumberError> {
        let read = self.read_beginning(written)?;
        if read.number.is_global() {
            return Ok(read);
        }
        let plan = self.plan.ok_or(NumberError::NoCountry)?;
        let padded = |length: usize| format!("{:2<length$}", read.number.expose());
        if !(4..=12).map(padded).any(|whole| plan.is_possible(&whole) && plan.may_be_bare(&whole)) {
            return Err(NumberError::Ambiguous(plan));
        }
        let number = global(&format!("{}{}", plan.code, read.number.expose()))?;
        Ok(Reading { number, scope: Scope::Certain, ..read })
    }

    /// A number as a carrier shows it, in the one form where it has one.
    #[must_use]
    pub fn of_caller(&self, shown: &PhoneNumber) -> PhoneNumber {
        let Some(plan) = self.plan else { return shown.clone() };
        let digits = match shown.expose().strip_prefix('+') {
            Some(digits) => without_national_prefix(digits),
            None => match self.meaning(plan, shown.expose()) {
                // The carrier knows better than a plan that may be old.
                Meaning::Global(digits) | Meaning::Misfit(digits) => digits,
                Meaning::Short | Meaning::Unclear => return shown.clone(),
            },
        };
        global(&digits).unwrap_or_else(|_| shown.clone())
    }

    /// How a number in the one form is dialled here.
    #[must_use]
    pub fn dialled(&self, number: &PhoneNumber) -> String {
        let digits = number.expose().trim_start_matches('+');
        // Without a national prefix, some spellings would be read as a foreign or a short number.
        let leads_back = |text: &String| {
            self.plan.is_some_and(|plan| matches!(self.meaning(plan, text), Meaning::Global(read) | Meaning::Misfit(read) if read == digits))
        };
        let national = self.national_spelling(digits).filter(leads_back);
        national.unwrap_or_else(|| format!("{}{digits}", self.international_prefix()))
    }

    /// The other ways in which somebody here may have written a number that is in the one form.
    #[must_use]
    pub fn spellings(&self, number: &PhoneNumber) -> Vec<String> {
        let (Some(plan), Some(digits)) = (self.plan, number.expose().strip_prefix('+')) else {
            return Vec::new();
        };
        let national = digits.strip_prefix(plan.code);
        let prefixed = national.map(|national| format!("{}{national}", plan.national_prefix));
        let bare = national.filter(|national| plan.may_be_bare(national)).map(str::to_owned);
        let abroad = [self.international_prefix(), USUAL_INTERNATIONAL_PREFIX, ""];
        let mut all: Vec<String> = [self.national_spelling(digits), prefixed, bare]
            .into_iter()
            .flatten()
            .chain(abroad.map(|prefix| format!("{prefix}{digits}")))
            .collect();
        all.dedup();
        all
    }

    fn national_spelling(&self, digits: &str) -> Option<String> {
        let plan = self.plan?;
        let national = digits.strip_prefix(plan.code)?;
        Some(match &self.prefixes.national {
            Some(own) if own != plan.national_prefix => format!("{own}{national}"),
            Some(_) | None => plan.dialled(national),
        })
    }

    fn international_prefix(&self) -> &str {
        let of_plan =
            self.plan.map_or(USUAL_INTERNATIONAL_PREFIX, |plan| plan.international_prefix);
        self.prefixes.international.as_deref().unwrap_or(of_plan)
    }

    /// What follows each prefix for abroad with which the digits begin, if a country's code can follow.
    pub(crate) fn behind_international_prefixes<'a>(
        &self,
        plan: &Plan,
        digits: &'a str,
    ) -> impl Iterator<Item = &'a str> + use<'a> {
        let own = self.prefixes.international.as_deref().and_then(|own| digits.strip_prefix(own));
        [
            own,
            plan.behind_international_prefix(digits),
            digits.strip_prefix(USUAL_INTERNATIONAL_PREFIX),
        ]
        .into_iter()
        .flatten()
        .filter(|rest| rest.starts_with(|digit| digit != '0'))
    }

    fn check_rivals(&self, plan: &'static Plan, digits: &str) -> Result<(), NumberError> {
        let is_national_there = |rival: &&&'static Plan| {
            matches!(Self::of(rival).meaning(rival, digits), Meaning::Global(read)
                if read.starts_with(rival.code) && is_assigned(&read) && !digits.ends_with(&read))
        };
        match self.rivals.iter().find(is_national_there) {
            Some(rival) => Err(NumberError::OtherCountry { plan, rival }),
            None => Ok(()),
        }
    }

    fn meaning(&self, plan: &Plan, digits: &str) -> Meaning {
        if digits.contains(['*', '#']) {
            return Meaning::Short;
        }
        let whole = |national: &str| format!("{}{national}", plan.code);
        // Some free numbers of East Asia begin with the prefix for abroad of other countries.
        if digits.starts_with(USUAL_INTERNATIONAL_PREFIX)
            && plan.behind_international_prefix(digits).is_none()
            && self.prefixes.international.is_none()
            && plan.is_assigned(digits)
        {
            return Meaning::Global(whole(digits));
        }
        let own_prefix = self.prefixes.national.as_deref().filter(|own| !own.is_empty());
        let prefixed = plan
            .behind_national_prefix(digits)
            .or_else(|| Some(digits.strip_prefix(own_prefix?)?.to_owned()));
        let abroad: Vec<String> =
            self.behind_international_prefixes(plan, digits).map(without_national_prefix).collect();
        let has_no_prefix = self.prefixes.national.as_deref() == Some("");
        let is_bare = plan.is_possible(digits) && (has_no_prefix || plan.may_be_bare(digits));
        let behind_code = digits.strip_prefix(plan.code).filter(|rest| plan.is_possible(rest));
        // The likeliest comes first.
        let mut meanings: Vec<String> =
            abroad.iter().filter(|read| has_its_length(read)).cloned().collect();
        meanings.extend(prefixed.as_deref().filter(|rest| plan.has_length_of(rest)).map(whole));
        meanings.extend(is_bare.then(|| whole(digits)));
        meanings.extend(behind_code.map(whole));
        let is_short = digits.len() < SUBSCRIBER_DIGITS_MIN;
        if (is_short || meanings.len() > 1)
            && let Some(at) = meanings.iter().position(|read| is_assigned(read))
        {
            return Meaning::Global(meanings.swap_remove(at));
        }
        if is_short {
            return Meaning::Short;
        }
        let is_long_enough = |read: &String| read.len() >= SUBSCRIBER_DIGITS_MIN;
        match (meanings.into_iter().chain(abroad).find(is_long_enough), prefixed) {
            (Some(read), _) => Meaning::Global(read),
            (None, Some(rest)) if !rest.starts_with('0') => Meaning::Misfit(whole(&rest)),
            // No country's code begins with a zero.
            (None, None) if digits.starts_with('0') && plan.has_leading_zeros() => {
                Meaning::Misfit(whole(digits))
            }
            (None, _) => Meaning::Unclear,
        }
    }
}

fn global(digits: &str) -> Result<PhoneNumber, NumberError> {
    PhoneNumber::normalise(format!("+{digits}").as_bytes()).ok_or(NumberError::NoNumber)
}

/// True for digits that begin with a country's code, and have a length of that country.
#[must_use]
pub fn has_its_length(digits: &str) -> bool {
    Plan::of_number(digits).is_some_and(|plan| plan.has_length_of(&digits[plan.code.len()..]))
}

fn is_assigned(digits: &str) -> bool {
    Plan::of_number(digits).is_some_and(|plan| plan.is_assigned(&digits[plan.code.len()..]))
}

/// Leaves out the prefix that people keep behind a country's code, as in `+44 020 7946 0893` or `+7 8 926 123 45 67`.
fn without_national_prefix(digits: &str) -> String {
    let Some(plan) = Plan::of_number(digits) else { return digits.to_owned() };
    let national = &digits[plan.code.len()..];
    let has_zero = national.starts_with('0');
    if !has_zero && plan.has_length_of(national) || plan.is_possible(national) {
        return digits.to_owned();
    }
    let zeros = national.bytes().take_while(|digit| *digit == b'0').count();
    let has_stray_zeros = zeros == 1 && !plan.has_leading_zeros();
    let shorter = plan.behind_national_prefix(national).filter(|rest| plan.is_possible(rest));
    match shorter {
        Some(rest) => format!("{}{rest}", plan.code),
        None if has_stray_zeros && national.len() > zeros => {
            format!("{}{}", plan.code, &national[zeros..])
        }
        None => digits.to_owned(),
    }
}

#[cfg(test)]
mod tests;
