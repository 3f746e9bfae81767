//! The ranges of numbers that cost more than their country's code suggests.

/// Shared-revenue ranges that libphonenumber does not call premium, and the worldwide networks.
const ALSO_PREMIUM: &str = "+1900 +1976 +31900 +31906 +31909 +3290 +3381 +3382 +3389 +34803 +34806 +34807 +34905 +34907 \
    +351760 +351761 +351762 +35860 +35870 +3690 +3691 +39892 +39893 +39894 +39895 +39899 +41900 +41901 +41906 +420900 \
    +420906 +420908 +420909 +43900 +43901 +43930 +43931 +43939 +4470 +4484 +4487 +449 +4590 +46900 +46939 +46944 +47820 \
    +47829 +4870 +49118 +49137 +49180 +49900 +61190 +64900 +7803 +7809 +870 +881 +882 +883 +979";
/// Kazakhstan has kept this range of +7 without giving it out.
const ALSO_APART: &str = "+76";

/// Numbers that begin alike.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Range {
    /// As `+1900`.
    pub beginning: &'static str,
    /// Bit n is set if the numbers with n digits belong to it.
    pub lengths: u32,
}

fn of_kind(kind: &'static str) -> impl Iterator<Item = Range> {
    let rows = crate::rows(include_str!("../data/ranges.tsv")).filter(move |row| row[0] == kind);
    rows.map(|row| Range {
        beginning: row[1],
        lengths: u32::from_str_radix(row[2], 16).expect("a set of lengths is hexadecimal"),
    })
}

/// Rises whenever the ranges are renewed.
#[must_use]
pub fn release() -> u64 {
    static RELEASE: std::sync::LazyLock<u64> = std::sync::LazyLock::new(|| {
        of_kind("release")
            .find_map(|row| row.beginning.parse().ok())
            .expect("the file names its release")
    });
    *RELEASE
}

pub fn premium() -> impl Iterator<Item = Range> {
    let further =
        ALSO_PREMIUM.split_whitespace().map(|beginning| Range { beginning, lengths: u32::MAX });
    of_kind("premium").chain(further)
}

/// The countries that share +1 with the USA and Canada, or +7 with Russia, at tariffs of their own.
pub fn apart() -> impl Iterator<Item = &'static str> {
    of_kind("apart").map(|range| range.beginning).chain([ALSO_APART])
}

/// The codes of the countries whose numbers may go on with a zero, as `+39`.
pub fn with_zeros() -> impl Iterator<Item = String> {
    let plans = crate::Plan::all().filter(|plan| plan.has_leading_zeros());
    plans
        .map(|plan| format!("+{}", plan.code))
        .collect::<std::collections::BTreeSet<_>>()
        .into_iter()
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: each premium example is in a range, also with a surplus digit, and no fixed, mobile or free number is.
    #[test]
    fn examples_have_their_class() {
        let ranges: Vec<Range> = premium().collect();
        let is_premium = |number: &str| {
            let length = 1 << (number.len() - 1);
            ranges
                .iter()
                .any(|range| number.starts_with(range.beginning) && range.lengths & length != 0)
        };
        for row in crate::rows(include_str!("../data/examples.tsv")) {
            match row[1] {
                "premium_rate" => assert!(is_premium(row[2]), "{row:?}"),
                "fixed_line" | "mobile" | "toll_free" => assert!(!is_premium(row[2]), "{row:?}"),
                _ => {}
            }
        }
        assert!(is_premium("+5290012345671") && !is_premium("+35315550100"));
        assert!(release() > 0);
    }
}
