//! Which outside numbers are national, foreign or premium.
//!
//! That is decided inside the log, so every node must go by the same [`NumberRanges`]. They are a row, which the leader
//! renews from its release's data (ADR 23). Until its first leader has done so, a cluster goes by the short tables here.

use std::sync::LazyLock;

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
}

/// The ranges of numbers that cost more than their country's code suggests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NumberRanges {
    /// It rises with each renewal.
    pub release: u64,
    pub premium: Vec<PremiumRange>,
    /// How the numbers begin of countries that share their code with a larger one.
    pub apart: Vec<String>,
    /// The codes of countries whose numbers may go on with a zero, as `+39`.
    pub with_zeros: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PremiumRange {
    pub beginning: String,
    /// Bit n is set if the numbers with n digits belong to it.
    pub lengths: u32,
}

impl NumberRanges {
    /// The previous release decides by these too, so a change needs a machine version.
    #[must_use]
    pub fn first() -> &'static Self {
        static FIRST: LazyLock<NumberRanges> = LazyLock::new(|| {
            let words = |table: &'static str| table.split_ascii_whitespace().map(str::to_owned);
            let range = |beginning: String| {
                // Dublin's numbers begin like Ireland's premium ones, and are two digits shorter.
                let dublin = if beginning == "+35315" { 1 << "35315550100".len() } else { 0 };
                PremiumRange { beginning, lengths: !dublin }
            };
            NumberRanges {
                release: 0,
                premium: words(PREMIUM).map(range).collect(),
                apart: words(SHARING_A_CODE).collect(),
                with_zeros: vec!["+39".to_owned()],
            }
        });
        &FIRST
    }

    /// The classes of an international number: national or foreign, and perhaps premium too.
    pub fn classes_of<'a>(
        &self,
        number: &str,
        mut countries: impl Iterator<Item = &'a str>,
    ) -> Vec<NumberClass> {
        let own_range = self.apart.iter().find(|range| number.starts_with(*range));
        let telling = own_range.map_or(0, String::len);
        let is_national = countries.any(|code| number.starts_with(code) && code.len() >= telling);
        let place = if is_national { NumberClass::National } else { NumberClass::Foreign };
        let is_premium = self.spellings(number).iter().any(|it| self.premium_range(it).is_some());
        [place].into_iter().chain(is_premium.then_some(NumberClass::Premium)).collect()
    }

    /// The beginning of the widest premium range that has this number.
    pub(crate) fn premium_range(&self, number: &str) -> Option<&str> {
        let length = 1 << number.len().saturating_sub(1).min(u32::BITS as usize - 1);
        let ranges = self.premium.iter().filter(|range| range.lengths & length != 0);
        let beginnings = ranges.map(|range| range.beginning.as_str());
        beginnings.filter(|start| number.starts_with(start)).min_by_key(|start| start.len())
    }

    /// The number itself, and what carriers make of it.
    #[must_use]
    pub fn spellings(&self, number: &str) -> Vec<String> {
        let keeps_zeros = self.with_zeros.iter().any(|code| number.starts_with(code));
        let plain = (!keeps_zeros).then(|| without_trunk_zeros(number));
        [number.to_owned()].into_iter().chain(plain.filter(|plain| plain != number)).collect()
    }
}

/// A number without the zeros that people keep behind a country's code. Carriers leave them out too, so a rule about
/// `+449` must also hold for `+4409`.
fn without_trunk_zeros(number: &str) -> String {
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
            let found = NumberRanges::first().classes_of(number, [country].into_iter());
            assert_eq!(found, classes, "{number}");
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
