//! Normalizes telephone numbers as people, spreadsheets and carriers write them.
//!
//! [`NumberPlan::read`] takes typed input, and [`NumberPlan::of_caller`] takes a carrier's caller id. If a
//! country is configured, both produce the form `+442079460893`. Without a country, a number without `+`
//! stays as written. So does a number that could be national or foreign, because a wrong guess would be
//! somebody else's number (ADR 23).

use std::ops::RangeInclusive;

use crate::identity::PhoneNumber;

/// Digits that a number has at least, to be more than an extension or a short number of the carrier.
const SUBSCRIBER_DIGITS_MIN: usize = 7;
/// Digits behind a slash that are a number, and not another end of it.
const SLASH_DIGITS_MIN: usize = 3;
/// Digits before a slash that are a whole number, and not an area code.
const WHOLE_DIGITS_MIN: usize = 10;
/// Digits of a number with its country's code (ITU-T E.164), and of the longest prefix for calls abroad.
const DIGITS_MAX: usize = 15 + 3;

/// Countries whose numbers are written without a prefix, and how many digits they have then. What is longer begins with a
/// country's code.
const UNPREFIXED: [(&str, RangeInclusive<usize>); 18] = [
    ("1", 10..=10),
    ("30", 10..=10),
    ("34", 9..=9),
    ("39", 9..=10),
    ("45", 8..=8),
    ("47", 8..=8),
    ("48", 9..=9),
    ("52", 10..=10),
    ("57", 10..=10),
    ("65", 8..=8),
    ("351", 9..=9),
    ("354", 7..=7),
    ("356", 8..=8),
    ("357", 8..=8),
    ("371", 8..=8),
    ("372", 7..=8),
    ("420", 9..=9),
    ("852", 8..=8),
];
/// Countries whose numbers may begin with a 0 that is dialled from abroad too.
const OWN_ZERO: [&str; 7] = ["39", "225", "229", "241", "242", "378", "379"];
/// Countries' codes of two digits; 1 and 7 have one, all others three.
const TWO_DIGITS: [RangeInclusive<u8>; 13] = [
    20..=20,
    27..=27,
    30..=34,
    36..=36,
    39..=41,
    43..=49,
    51..=58,
    60..=66,
    81..=82,
    84..=84,
    86..=86,
    90..=95,
    98..=98,
];

/// How numbers are dialled where a center is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NumberPlan {
    /// Code of the country, `44`; `None`: not told.
    pub country: Option<String>,
    /// What stands before a number of the same country: `0`, in Italy nothing.
    pub national_prefix: String,
    /// What stands before a number of another country: `00`, in North America `011`.
    pub international_prefix: String,
}

impl Default for NumberPlan {
    fn default() -> Self {
        Self { country: None, national_prefix: "0".into(), international_prefix: "00".into() }
    }
}

/// What was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reading {
    /// The number.
    pub number: PhoneNumber,
    /// Whom it means.
    pub scope: Scope,
}

/// Whom a number means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// One subscriber in the world, or a short number of this center.
    Certain,
    /// The entry matches only callers whom the carrier shows in exactly this form.
    AsShown,
}

/// Why a text is no number. Says nothing of the text: numbers are personal data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NumberError {
    /// Letters, or nothing.
    #[error("is no number: write it as callers show it, +442079460089")]
    NoNumber,
    /// `442079460089.0`: a digit too many if it were read.
    #[error(
        "has a decimal point: a spreadsheet has taken the column for amounts; format it as text"
    )]
    Decimal,
    /// `4.42E+11`: most digits are lost.
    #[error(
        "was shortened by a spreadsheet (4.42E+11) and its digits are lost: format the column as text and copy them anew"
    )]
    Shortened,
    /// `+442079460003/04`: one number with two ends.
    #[error("has two or more numbers in one: write each of them on a line of its own")]
    Several,
    /// `49301234567` in Britain: a `+` is missing, or a `0`.
    #[error(
        "may be of this country or of another: write it with + and its country's code (a spreadsheet drops a + or 0 in \
         front unless the column is text). For a caller who is shown in this very form, put * behind it"
    )]
    Ambiguous,
}

/// What digits without a `+` are in a country.
enum Global {
    /// This number.
    Is(String),
    /// An extension or a service of the carrier; also whatever has a `+`, or when no country is told.
    AsItIs,
    Ambiguous,
}

impl NumberPlan {
    /// Reads what somebody wrote: with blanks, dashes and brackets of any kind, a `(0)` for callers from the same country, as
    /// `tel:` URI, or quoted for a spreadsheet.
    ///
    /// # Errors
    /// [`NumberError`] for what is none, or has lost digits.
    ///
    /// ```
    /// use tandem_sip::numbering::NumberPlan;
    /// let plan = NumberPlan { country: Some("44".into()), ..NumberPlan::default() };
    /// for written in ["+44 (0)20 7946 0893", "020 7946 0893", "0044-20-7946-0893", "442079460893"] {
    ///     assert_eq!(plan.read(written).unwrap().number.expose(), "+442079460893");
    /// }
    /// ```
    pub fn read(&self, written: &str) -> Result<Reading, NumberError> {
        let text = plain(written);
        let text =
            text.trim_matches(|letter: char| letter.is_whitespace() || "\"'=".contains(letter));
        let text = match text.split_at_checked(4) {
            Some((scheme, number)) if scheme.eq_ignore_ascii_case("tel:") => number,
            _ => text,
        };
        spoiled(text)?;
        let text = &text.replace('/', "-");
        let international = text.starts_with('+') || text.starts_with(&self.international_prefix);
        let text = if international { text.replacen("(0)", "", 1) } else { text.to_owned() };
        let number = PhoneNumber::normalise(text.as_bytes()).ok_or(NumberError::NoNumber)?;
        let number = match self.global(number.expose()) {
            Global::Is(global) => global,
            Global::AsItIs => number.expose().to_owned(),
            Global::Ambiguous => return Err(NumberError::Ambiguous),
        };
        let number = PhoneNumber::normalise(without_trunk_zero(&number).as_bytes());
        let number = number.ok_or(NumberError::NoNumber)?;
        let digits = number.expose().len();
        let is_certain = number.is_global() || digits < SUBSCRIBER_DIGITS_MIN;
        let scope = if is_certain { Scope::Certain } else { Scope::AsShown };
        Ok(Reading { number, scope })
    }

    /// Reads how numbers begin, as somebody wrote it: `0044 20` is `+4420` where callers' numbers are brought into that form.
    ///
    /// # Errors
    /// As for [`NumberPlan::read`].
    pub fn read_beginning(&self, written: &str) -> Result<Reading, NumberError> {
        let read = Self::default().read(written)?;
        let Some(country) = &self.country else { return Ok(read) };
        let digits = read.number.expose();
        let behind = |prefix: &str| digits.strip_prefix(prefix).filter(|rest| !rest.is_empty());
        let abroad = behind(&self.international_prefix).map(|rest| format!("+{rest}"));
        let national = match self.national_prefix.as_str() {
            // In Italy the 0 belongs to the number.
            "" => Some(digits).filter(|digits| digits.starts_with('0')),
            prefix => behind(prefix),
        };
        let global = abroad.or_else(|| national.map(|rest| format!("+{country}{rest}")));
        let global = global.map(|number| without_trunk_zero(&number));
        let global = global.and_then(|number| PhoneNumber::normalise(number.as_bytes()));
        Ok(global.map_or(read, |number| Reading { number, scope: Scope::Certain }))
    }

    /// A number as a carrier shows it, in the one form where it has one.
    pub fn of_caller(&self, shown: &PhoneNumber) -> PhoneNumber {
        let global = match self.global(shown.expose()) {
            Global::Is(global) => global,
            Global::AsItIs if self.country.is_some() => shown.expose().to_owned(),
            Global::AsItIs | Global::Ambiguous => return shown.clone(),
        };
        PhoneNumber::normalise(without_trunk_zero(&global).as_bytes())
            .unwrap_or_else(|| shown.clone())
    }

    /// The other ways in which somebody here may have written a number that is in the one form: as it is dialled here first.
    pub fn spellings(&self, number: &PhoneNumber) -> Vec<String> {
        let (Some(country), Some(digits)) = (&self.country, number.expose().strip_prefix('+'))
        else {
            return Vec::new();
        };
        let national = digits.strip_prefix(country);
        let dialled = national.map(|rest| format!("{}{rest}", self.national_prefix));
        // North America writes its numbers without what is dialled before them.
        let bare =
            if self.national_prefix == *country { national.map(str::to_owned) } else { None };
        let abroad = format!("{}{digits}", self.international_prefix);
        dialled.into_iter().chain(bare).chain([abroad, digits.to_owned()]).collect()
    }

    fn global(&self, number: &str) -> Global {
        let Some(country) = self.country.as_deref() else { return Global::AsItIs };
        let is_subscriber = |digits: &str| {
            digits.len() >= SUBSCRIBER_DIGITS_MIN
                && digits.bytes().all(|byte| byte.is_ascii_digit())
        };
        if !is_subscriber(number) {
            return Global::AsItIs;
        }
        if let Some(abroad) = number.strip_prefix(&self.international_prefix) {
            return if is_subscriber(abroad) {
                Global::Is(format!("+{abroad}"))
            } else {
                Global::AsItIs
            };
        }
        let national = |digits: &str| Global::Is(format!("+{country}{digits}"));
        let lengths = UNPREFIXED.iter().find(|(code, _)| *code == country).map(|(_, all)| all);
        let behind_code = number.strip_prefix(country).filter(|rest| is_subscriber(rest));
        match (self.national_prefix.as_str(), lengths) {
            // North America dials the country's code for itself.
            (prefix, _) if !prefix.is_empty() && prefix != country => {
                match (number.strip_prefix(prefix), behind_code) {
                    (Some(rest), _) | (None, Some(rest)) => return national(rest),
                    (None, None) if lengths.is_none() => return Global::Ambiguous,
                    (None, None) => {}
                }
            }
            // No country's code begins with it.
            _ if number.starts_with('0') => return national(number),
            _ => {}
        }
        match (lengths, behind_code) {
            (Some(lengths), _) if lengths.contains(&number.len()) => national(number),
            (Some(lengths), Some(rest)) if number.len() > *lengths.end() => national(rest),
            (None, None) => national(number),
            _ => Global::Ambiguous,
        }
    }
}

/// Leaves out the 0 that people keep behind a country's code: `+44 020 7946 0893`.
fn without_trunk_zero(number: &str) -> String {
    let Some(digits) = number.strip_prefix('+') else { return number.to_owned() };
    let two = digits.get(..2).and_then(|two| two.parse::<u8>().ok());
    let length = match two {
        _ if digits.starts_with(['1', '7']) => 1,
        Some(two) if TWO_DIGITS.iter().any(|codes| codes.contains(&two)) => 2,
        _ => 3,
    };
    match digits.split_at_checked(length).map(|(code, rest)| (code, rest.as_bytes(), rest)) {
        Some((code, [b'0', b'1'..=b'9', ..], rest)) if !OWN_ZERO.contains(&code) => {
            format!("+{code}{}", rest.trim_start_matches('0'))
        }
        _ => number.to_owned(),
    }
}

/// Signs that look like others: dashes of word processors, blanks of web pages, marks that nobody sees, wide digits.
fn plain(written: &str) -> String {
    let letter = |letter: char| match letter {
        '\u{200b}'..='\u{200f}'
        | '\u{202a}'..='\u{202e}'
        | '\u{2060}'..='\u{2069}'
        | '\u{feff}'
        | '\u{ad}' => None,
        '\u{a0}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{3000}' | '\t' => Some(' '),
        '\u{2010}'..='\u{2015}' | '\u{2212}' | '\u{fe58}' | '\u{ff0d}' => Some('-'),
        '\u{ff10}'..='\u{ff19}' => char::from_digit(u32::from(letter) - 0xff10, 10),
        '\u{ff0b}' => Some('+'),
        '\u{2019}' | '\u{b7}' => Some('-'),
        other => Some(other),
    };
    written.chars().filter_map(letter).collect()
}

/// What a spreadsheet makes of a column of numbers.
fn spoiled(text: &str) -> Result<(), NumberError> {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let digits = |text: &str| text.bytes().filter(u8::is_ascii_digit).count();
    // An area code ends with a slash, and is shorter than what follows.
    if let Some((start, end)) = text.rsplit_once('/')
        && digits(end) > 0
        && (digits(end) < SLASH_DIGITS_MIN || digits(start) >= WHOLE_DIGITS_MIN)
    {
        return Err(NumberError::Several);
    }
    // Digits without a break are meant as they are, however many.
    let number = text.split(';').next().unwrap_or_default();
    if digits(number) > DIGITS_MAX && number.contains([' ', '-']) {
        return Err(NumberError::Several);
    }
    let unsigned = text.trim_start_matches('+');
    if let Some((digits, exponent)) = unsigned.split_once(['e', 'E']) {
        let exponent = exponent.trim_start_matches('+');
        if is_number(exponent) && digits.split(['.', ',']).all(is_number) {
            return Err(NumberError::Shortened);
        }
    }
    match unsigned.split_once(['.', ',']) {
        Some((digits, rest)) if is_number(digits) && ["0", "00"].contains(&rest) => {
            Err(NumberError::Decimal)
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(country: &str, national: &str, international: &str) -> NumberPlan {
        let country = Some(country.to_owned()).filter(|country| !country.is_empty());
        NumberPlan {
            country,
            national_prefix: national.into(),
            international_prefix: international.into(),
        }
    }

    fn read(plan: &NumberPlan, text: &str) -> String {
        match plan.read(text) {
            Ok(Reading { number, scope: Scope::Certain }) => number.expose().to_owned(),
            Ok(Reading { number, scope: Scope::AsShown }) => {
                format!("{} as shown", number.expose())
            }
            Err(error) => format!("{error:?}"),
        }
    }

    // Goal: without a country spellings mean the same number, and what could be anybody's says so.
    #[test]
    fn spellings() {
        let plan = NumberPlan::default();
        for (written, number) in [
            ("+44 (0)20 7946 0893", "+442079460893"),
            ("+44 20 7946-0893", "+442079460893"),
            ("+44\u{a0}20\u{2013}7946\u{202f}0893\u{200b}", "+442079460893"),
            ("\u{202a}+44 20 7946 0893\u{202c}", "+442079460893"),
            ("＋４４２０７９４６０８９３", "+442079460893"),
            ("tel:+44-20-7946-0893", "+442079460893"),
            ("TEL:+442079460893;ext=7", "+442079460893"),
            ("'+442079460893", "+442079460893"),
            ("=\"+442079460893\"", "+442079460893"),
            ("+44.20.7946.0893", "+442079460893"),
            ("0221/12 34 567", "02211234567 as shown"),
            ("020 7946 0893", "02079460893 as shown"),
            ("0044 20 7946 0893", "00442079460893 as shown"),
            ("442079460893", "442079460893 as shown"),
            ("8304", "8304"),
            ("442079460893.0", "Decimal"),
            ("442079460893,00", "Decimal"),
            ("4.42079E+11", "Shortened"),
            ("4,42E+11", "Shortened"),
            ("+442079460003/04", "Several"),
            ("+442079460003/004", "Several"),
            ("020 7946 0003 / 020 7946 0004", "Several"),
            ("020 7946 0003 020 7946 0004", "Several"),
            ("+49 (0)33203/12345", "+493320312345"),
            ("+44 020 7946 0893", "+442079460893"),
            ("+353 01 234 5678", "+35312345678"),
            ("+39 06 1234 5678", "+390612345678"),
            ("n/a", "NoNumber"),
            ("", "NoNumber"),
            ("+", "NoNumber"),
            ("Phone", "NoNumber"),
        ] {
            assert_eq!(read(&plan, written), number, "{written}");
        }
    }

    // Goal: with a country all ways to dial a number end in one form, in countries with other prefixes or none.
    #[test]
    fn countries() {
        for (plan, numbers) in [
            (
                plan("44", "0", "00"),
                &[
                    ("020 7946 0893", "+442079460893"),
                    ("0044 20 7946 0893", "+442079460893"),
                    ("0044 (0)20 7946 0893", "+442079460893"),
                    ("442079460893", "+442079460893"),
                    ("0049 30 1234567", "+49301234567"),
                    ("+44 020 7946 0893", "+442079460893"),
                    ("0049 030 1234567", "+49301234567"),
                    ("999", "999"),
                ][..],
            ),
            (
                plan("1", "1", "011"),
                &[
                    ("(212) 555-0100", "+12125550100"),
                    ("1 212 555 0100", "+12125550100"),
                    ("011 44 20 7946 0893", "+442079460893"),
                    ("911", "911"),
                ],
            ),
            (
                plan("39", "", "00"),
                &[
                    ("06 1234 5678", "+390612345678"),
                    ("0039 06 1234 5678", "+390612345678"),
                    ("392 1234567", "+393921234567"),
                    ("39 392 1234567", "+393921234567"),
                    ("39 06 1234 5678", "+390612345678"),
                ],
            ),
            (
                plan("45", "", "00"),
                &[("45 12 34 56", "+4545123456"), ("45 45 12 34 56", "+4545123456")],
            ),
            // Who sets the country alone leaves the prefix of others.
            (plan("34", "0", "00"), &[("912 345 678", "+34912345678")]),
        ] {
            for (written, number) in numbers {
                assert_eq!(read(&plan, written), *number, "{written}");
                let (start, whole) = (&written[..written.len() - 3], &number[..number.len() - 3]);
                let is_written_out = start.starts_with('0') || start.starts_with("1 ");
                if number.starts_with('+') && is_written_out && !start.contains('(') {
                    let begins = plan.read_beginning(start).expect("a number").number;
                    assert_eq!(begins.expose(), whole, "{start}*");
                }
                let shown = PhoneNumber::normalise(written.replace("(0)", "").as_bytes())
                    .expect("a number");
                assert_eq!(plan.of_caller(&shown).expose(), *number, "shown as {written}");
            }
        }
    }

    // Goal: a number that may be of two countries becomes neither: who writes it is told, who calls with it is shown as they came.
    #[test]
    fn nothing_is_guessed() {
        for (plan, written) in [
            (plan("44", "0", "00"), "49301234567"),
            (plan("44", "0", "00"), "2079460893"),
            (plan("1", "1", "011"), "442079460893"),
            (plan("1", "1", "011"), "5550100"),
            (plan("39", "", "00"), "442079460893"),
            (plan("352", "", "00"), "3521234567"),
        ] {
            assert_eq!(read(&plan, written), "Ambiguous", "{written}");
            let shown = PhoneNumber::normalise(written.as_bytes()).expect("a number");
            assert_eq!(plan.of_caller(&shown), shown, "{written}");
            assert_eq!(plan.read_beginning(written).expect("a beginning").number, shown);
        }
    }

    // Goal: each other spelling of a number is read as that number.
    #[test]
    fn spellings_lead_back() {
        for (plan, number, first) in [
            (plan("44", "0", "00"), "+442079460893", "02079460893"),
            (plan("1", "1", "011"), "+12125550100", "12125550100"),
            (plan("39", "", "00"), "+390612345678", "0612345678"),
        ] {
            let spellings = plan.spellings(&plan.read(number).expect("a number").number);
            assert_eq!(spellings.first().map(String::as_str), Some(first));
            assert!(spellings.iter().all(|other| read(&plan, other) == number), "{spellings:?}");
        }
    }
}
