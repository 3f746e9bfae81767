//! Finds the number in what somebody has typed or pasted, whatever its script, and whatever stands around it.

use icu_properties::{
    CodePointMapData, CodePointSetData,
    props::{Dash, DefaultIgnorableCodePoint, GeneralCategory},
};
use tandem_sip::identity::PhoneNumber;

use crate::{NumberError, Plan};

/// Digits that a number has at least before an extension.
const BEFORE_EXTENSION_DIGITS_MIN: usize = 7;
/// Behind a single comma, more digits are a second number.
const EXTENSION_DIGITS_MAX: usize = 6;
/// Digits behind a slash that are a number, and not another end of it.
const SLASH_DIGITS_MIN: usize = 3;
/// Digits before a slash that are a whole number, and not an area code.
const WHOLE_DIGITS_MIN: usize = 10;
/// The digits of a number with its country's code (ITU-T E.164), and of the longest prefix for calls abroad.
const DIGITS_MAX: usize = 15 + 4;
const TEXT_BYTES_MAX: usize = 1_024;

const SCHEMES: [&str; 6] = ["tel://", "tel:", "callto://", "callto:", "sip:", "sips:"];
/// How people announce an extension, in small letters and without a full stop.
const EXTENSION_WORDS: [&str; 15] = [
    "x",
    "xt",
    "ex",
    "ext",
    "extn",
    "extension",
    "extensión",
    "anexo",
    "ramal",
    "poste",
    "int",
    "dw",
    "доб",
    "内線",
    "分机",
];

/// A number without its surroundings.
pub(crate) struct Written {
    pub(crate) number: PhoneNumber,
    /// The keys that the caller is to press after the answer.
    pub(crate) extension: String,
}

pub(crate) fn number_in(written: &str) -> Result<Written, NumberError> {
    if written.len() > TEXT_BYTES_MAX {
        return Err(NumberError::NoNumber);
    }
    if written.bytes().all(|byte| byte.is_ascii_digit() || byte == b'+') {
        // Registers have millions of these.
        let number = PhoneNumber::normalise(written.as_bytes()).ok_or(NumberError::NoNumber)?;
        return Ok(Written { number, extension: String::new() });
    }
    let text = plain(written);
    let text = text.trim_matches(|sign: char| sign.is_whitespace() || "\"'=<>".contains(sign));
    let text = without_scheme(text);
    check_spreadsheet(&text)?;
    let (number, parameters) = text.split_once(';').unwrap_or((&text, ""));
    let (number, extension) = split_extension(number)?;
    check_single(number)?;
    let parameter = |name| parameters.split(';').find_map(|pair| pair.trim().strip_prefix(name));
    // RFC 3966 section 5.1.5.
    let context = parameter("phone-context=").filter(|context| {
        context.starts_with('+')
            && !number.contains('+')
            && count_digits(number) >= BEFORE_EXTENSION_DIGITS_MIN
    });
    let number = format!("{}{number}", context.unwrap_or_default()).replace(['/', '[', ']'], "-");
    let number = without_national_zero(number);
    let extension = extension.or(parameter("ext=")).unwrap_or_default();
    Ok(Written {
        number: PhoneNumber::normalise(number.as_bytes()).ok_or(NumberError::NoNumber)?,
        extension: extension
            .chars()
            .filter(|key| key.is_ascii_digit() || "*#".contains(*key))
            .collect(),
    })
}

/// In "+44 (0)20" and "0044 (0)20" the zero is for callers from the same country. In Italy it belongs to the number.
fn without_national_zero(number: String) -> String {
    let Some((before, _)) = number.split_once("(0)") else { return number };
    let digits: String = before.chars().filter(char::is_ascii_digit).collect();
    let plan = Plan::of_code(digits.trim_start_matches("011").trim_start_matches('0'));
    let is_kept =
        plan.is_some_and(|plan| plan.has_leading_zeros() && plan.national_prefix.is_empty());
    if before.is_empty() || is_kept { number } else { number.replacen("(0)", "", 1) }
}

/// Replaces digits, dashes and blanks of every script by those of ASCII, and drops the marks that nobody sees.
#[must_use]
pub fn plain(written: &str) -> String {
    let sign = |sign: char| match sign {
        '\t' | '\n' | '\r' => Some(' '),
        _ if sign.is_ascii() => Some(sign),
        _ if CodePointSetData::new::<DefaultIgnorableCodePoint>().contains(sign) => None,
        _ if sign.is_whitespace() => Some(' '),
        _ if is_digit(sign.into()) => {
            // Unicode gives each script its ten digits in a row, from zero on.
            let before = (0..u32::from(sign)).rev().take_while(|code| is_digit(*code)).count();
            char::from_digit((before % 10) as u32, 10)
        }
        // The wide forms of East Asian fonts.
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(sign) - 0xfee0),
        '\u{2019}' | '\u{b7}' | '\u{30fc}' | '\u{30fb}' => Some('-'),
        _ if CodePointSetData::new::<Dash>().contains(sign) => Some('-'),
        _ => Some(sign),
    };
    written.chars().filter_map(sign).collect()
}

fn is_digit(code: u32) -> bool {
    CodePointMapData::<GeneralCategory>::new().get32(code) == GeneralCategory::DecimalNumber
}

fn count_digits(text: &str) -> usize {
    text.bytes().filter(u8::is_ascii_digit).count()
}

/// What a link dials, without its escapes.
fn without_scheme(text: &str) -> String {
    let behind = |scheme: &&str| {
        let (start, rest) = text.split_at_checked(scheme.len())?;
        start.eq_ignore_ascii_case(scheme).then_some(rest)
    };
    let Some(link) = SCHEMES.iter().find_map(behind) else { return text.to_owned() };
    let user = link.split_once('@').map_or(link, |(user, _)| user);
    let mut parts = user.trim_end_matches('/').split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        match part.get(..2).and_then(|hex| u8::from_str_radix(hex, 16).ok()) {
            Some(byte) => bytes.extend([byte].into_iter().chain(part.bytes().skip(2))),
            None => bytes.extend([b'%'].into_iter().chain(part.bytes())),
        }
    }
    plain(&String::from_utf8_lossy(&bytes))
}

/// Cuts off `x12`, `ext. 12` or `,,12`.
fn split_extension(text: &str) -> Result<(&str, Option<&str>), NumberError> {
    let Some(at) = text.find(|sign: char| sign.is_alphabetic() || sign == ',') else {
        return Ok((text, None));
    };
    let (number, rest) = text.split_at(at);
    let (mark, keys) =
        rest.split_at(rest.find(|sign: char| sign.is_ascii_digit()).unwrap_or(rest.len()));
    let word = mark.trim_matches(|sign: char| !sign.is_alphabetic()).to_lowercase();
    let is_key = |sign: char| sign.is_ascii_digit() || "*#,) -".contains(sign);
    if count_digits(number) < BEFORE_EXTENSION_DIGITS_MIN
        || keys.is_empty()
        || !keys.chars().all(is_key)
        || !word.is_empty() && !EXTENSION_WORDS.contains(&word.as_str())
    {
        return Err(NumberError::NoNumber);
    }
    if word.is_empty() && !mark.contains(",,") && count_digits(keys) > EXTENSION_DIGITS_MAX {
        return Err(NumberError::Several);
    }
    Ok((number, Some(keys)))
}

fn check_single(number: &str) -> Result<(), NumberError> {
    // An area code ends with a slash, and is shorter than what follows.
    if let Some((start, end)) = number.rsplit_once('/')
        && count_digits(end) > 0
        && (count_digits(end) < SLASH_DIGITS_MIN || count_digits(start) >= WHOLE_DIGITS_MIN)
    {
        return Err(NumberError::Several);
    }
    // Digits without a break are meant as they are, however many.
    if count_digits(number) > DIGITS_MAX && number.contains([' ', '-']) {
        return Err(NumberError::Several);
    }
    Ok(())
}

/// Refuses what a spreadsheet makes of a column of numbers.
fn check_spreadsheet(text: &str) -> Result<(), NumberError> {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let unsigned = text.trim_start_matches('+');
    if let Some((digits, exponent)) = unsigned.split_once(['e', 'E'])
        && is_number(exponent.trim_start_matches('+'))
        && digits.split(['.', ',']).all(is_number)
    {
        return Err(NumberError::Shortened);
    }
    match unsigned.split_once(['.', ',']) {
        Some((digits, "0" | "00")) if is_number(digits) => Err(NumberError::Decimal),
        _ => Ok(()),
    }
}
