//! What searches for contacts and recordings have in common: a caller, and a range of times.

use std::ops::Range;

use tandem_proto::api::v1 as api;
use tandem_routing::name::CallerNumber;
use tonic::Status;

use crate::api::Api;

/// Fewer digits would fit too many strangers.
const LAST_DIGITS_MIN: usize = 6;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Matching {
    Whole,
    LastDigitsToo,
}

#[derive(Debug)]
pub(crate) struct WantedCaller {
    pub(super) spellings: Vec<CallerNumber>,
    last_digits: Option<CallerNumber>,
}

impl WantedCaller {
    pub(crate) fn fits(&self, caller: &CallerNumber) -> bool {
        let ends_with = |digits: &CallerNumber| caller.plain().expose().ends_with(digits.expose());
        caller.is_among(&self.spellings) || self.last_digits.as_ref().is_some_and(ends_with)
    }
}

impl Api {
    /// `None` for an empty text, which wants every caller.
    pub(in crate::api) async fn wanted_caller(
        &self,
        tenant: &str,
        text: &str,
        matching: Matching,
    ) -> Result<Option<WantedCaller>, Status> {
        if text.is_empty() {
            return Ok(None);
        }
        let spellings = self.spellings_of(tenant, text).await?;
        let last_digits = match matching {
            Matching::Whole => None,
            Matching::LastDigitsToo => last_digits(text),
        };
        Ok(Some(WantedCaller { spellings, last_digits }))
    }
}

/// The zeros before a national number are not in its international form, so they are left out.
fn last_digits(text: &str) -> Option<CallerNumber> {
    let signs: String =
        text.chars().filter(|sign| !sign.is_whitespace() && !"-./()…".contains(*sign)).collect();
    if signs.len() < LAST_DIGITS_MIN || !signs.bytes().all(|sign| sign.is_ascii_digit()) {
        return None;
    }
    let length = signs.trim_start_matches('0').len().max(LAST_DIGITS_MIN);
    signs.get(signs.len() - length..).map(CallerNumber::new)
}

pub(crate) fn range_ms(asked: Option<api::TimeRange>) -> Range<u64> {
    let api::TimeRange { from_ms, below_ms } = asked.unwrap_or_default();
    from_ms..if below_ms == 0 { u64::MAX } else { below_ms }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the end of a number and its national form find it. A short end, a middle and another country's number do not.
    #[test]
    fn last_digits_find_a_caller() {
        let finds = |text: &str| {
            let wanted = WantedCaller { spellings: Vec::new(), last_digits: last_digits(text) };
            wanted.fits(&CallerNumber::new("+441632060035"))
        };
        for text in ["060035", "06 00 35", "(01632) 060-035", "0044 1632 060035"] {
            assert!(finds(text), "{text}");
        }
        for text in ["60035", "163206", "160035", "+1632060035", "000000", "x060035"] {
            assert!(!finds(text), "{text}");
        }
    }
}
