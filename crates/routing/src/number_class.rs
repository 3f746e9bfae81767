//! Which outside numbers are national, foreign or premium.
//!
//! The tables decide inside the log, so every node must have the same ones: a change needs a new machine version. That is
//! why they are not a library's (ADR 36).

use serde::{Deserialize, Serialize};

/// A class of numbers. Appended to, never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum NumberClass {
    National,
    Foreign,
    Premium,
}

/// Ranges with a premium or shared-revenue tariff in the national numbering plans, and worldwide networks.
const PREMIUM: &str = "+1900 +1976 +31900 +31906 +31909 +3290 +3381 +3382 +3389 +34803 +34806 +34807 +34905 +34907 \
    +351760 +351761 +351762 +35315 +35860 +35870 +3690 +3691 +39892 +39893 +39894 +39895 +39899 +41900 +41901 +41906 \
    +420900 +420906 +420908 +420909 +43900 +43901 +43930 +43931 +43939 +4470 +4484 +4487 +449 +4590 +46900 +46939 \
    +46944 +47820 +47829 +4870 +49118 +49137 +49180 +49900 +61190 +64900 +7803 +7809 +870 +881 +882 +883 +979";

/// Countries that share +1 with the USA and Canada, or +7 with Russia, at tariffs of their own.
const SHARING_A_CODE: &str = "+1242 +1246 +1264 +1268 +1284 +1345 +1441 +1473 +1649 +1658 +1664 +1721 +1758 +1767 \
    +1784 +1809 +1829 +1849 +1868 +1869 +1876 +76 +77";

impl NumberClass {
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::National => "national",
            Self::Foreign => "foreign",
            Self::Premium => "premium",
        }
    }

    /// The classes of an international number: national or foreign, and perhaps premium too.
    pub fn of<'a>(number: &str, mut countries: impl Iterator<Item = &'a str>) -> Vec<Self> {
        let own_range = range_of(SHARING_A_CODE, number).unwrap_or_default();
        let is_national = countries.any(|it| number.starts_with(it) && it.len() >= own_range.len());
        let place = if is_national { Self::National } else { Self::Foreign };
        [place].into_iter().chain(premium_range(number).map(|_| Self::Premium)).collect()
    }
}

fn range_of(table: &'static str, number: &str) -> Option<&'static str> {
    table.split_ascii_whitespace().find(|range| number.starts_with(range))
}

pub(crate) fn premium_range(number: &str) -> Option<&'static str> {
    // Dublin's numbers begin like Ireland's premium ones, and are two digits shorter.
    let is_dublin = number.starts_with("+3531") && number.len() == "+35315550100".len();
    if is_dublin { None } else { range_of(PREMIUM, number) }
}

/// A number without the zeros that people keep behind a country's code. Carriers leave them out too, so a rule about
/// `+449` must also hold for `+4409`.
pub(crate) fn without_trunk_zeros(number: &str) -> String {
    let length = match number.get(1..3).and_then(|two| two.parse::<u8>().ok()) {
        Some(10..=19 | 70..=79) => 2,
        Some(
            20
            | 27
            | 30..=34
            | 36
            | 39..=41
            | 43..=49
            | 51..=58
            | 60..=66
            | 81
            | 82
            | 84
            | 86
            | 90..=95
            | 98,
        ) => 3,
        _ => 4,
    };
    match number.split_at_checked(length) {
        Some((code, rest)) => format!("{code}{}", rest.trim_start_matches('0')),
        None => number.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::{
        NumberClass::{Foreign, National, Premium},
        *,
    };

    #[test]
    fn numbers_have_the_classes_of_their_tariffs() {
        for (country, number, classes) in [
            ("+44", "+442079460001", &[National][..]),
            ("+44", "+449098790001", &[National, Premium]),
            ("+44", "+499001234567", &[Foreign, Premium]),
            ("+353", "+35315550100", &[National]),
            ("+353", "+3531550123456", &[National, Premium]),
            ("+1", "+12025550100", &[National]),
            ("+1", "+18765550100", &[Foreign]),
            ("+1876", "+18765550100", &[National]),
        ] {
            assert_eq!(NumberClass::of(number, [country].into_iter()), classes, "{number}");
        }
    }

    #[test]
    fn only_zeros_behind_the_country_are_left_out() {
        for (written, meant) in [
            ("+44009098", "+449098"),
            ("+442079", "+442079"),
            ("+1205", "+1205"),
            ("+353015", "+35315"),
        ] {
            assert_eq!(without_trunk_zeros(written), meant);
        }
    }
}
