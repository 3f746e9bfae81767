//! How a trunk writes numbers.

use tandem_routing::{
    name::Name,
    trunk::{DialledIn, NumberFormat},
};
use tandem_sip::{
    identity::{self, Called, PhoneNumber},
    message::Request,
    numbering::NumberPlan,
};

use crate::core::Core;

/// Shorter numbers are extensions or service codes, and have no country.
const GLOBAL_DIGITS_MIN: usize = 7;

/// Reads the numbers in one trunk's INVITEs.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Dialect<'a> {
    plan: &'a NumberPlan,
    format: NumberFormat,
    dialled_in: DialledIn,
}

impl Core {
    /// The dialect of a configured trunk, or else that of the trunks in the node's settings.
    pub(crate) fn dialect(&self, trunk: Option<&Name>) -> Dialect<'_> {
        let trunk = trunk.and_then(|name| self.trunks.get(name)).map(|line| &line.trunk);
        Dialect {
            plan: &self.settings.numbers,
            format: trunk.map_or(NumberFormat::National, |trunk| trunk.numbers_in),
            dialled_in: trunk.map_or(DialledIn::RequestUri, |trunk| trunk.dialled_in),
        }
    }
}

impl Dialect<'_> {
    /// The headers that may hold the dialled number.
    pub(crate) fn called(&self, invite: &Request) -> Called {
        let called = identity::called(invite);
        match self.dialled_in {
            DialledIn::RequestUri => called,
            DialledIn::To => Called { to: called.to, ..Called::default() },
        }
    }

    /// A number in the form that the cluster keeps.
    pub(crate) fn of_caller(&self, shown: &PhoneNumber) -> PhoneNumber {
        let text = shown.expose();
        let lacks_plus = text.len() >= GLOBAL_DIGITS_MIN
            && !text.starts_with('0')
            && text.bytes().all(|byte| byte.is_ascii_digit());
        match self.format {
            NumberFormat::E164 if lacks_plus => {
                PhoneNumber::normalise(format!("+{text}").as_bytes())
                    .unwrap_or_else(|| shown.clone())
            }
            NumberFormat::PlusE164 if !shown.is_global() => shown.clone(),
            _ => self.plan.of_caller(shown),
        }
    }

    pub(crate) fn spellings(&self, number: &PhoneNumber) -> Vec<String> {
        self.plan.spellings(number)
    }
}

/// A number as a trunk wants it. What has no country stays as it is.
pub(crate) fn written(number: &str, format: NumberFormat, plan: &NumberPlan) -> String {
    let read = PhoneNumber::normalise(number.as_bytes()).map(|number| plan.of_caller(&number));
    let Some(global) = read.filter(PhoneNumber::is_global) else { return number.to_owned() };
    let digits = global.expose().trim_start_matches('+');
    match format {
        NumberFormat::PlusE164 => global.expose().to_owned(),
        NumberFormat::E164 => digits.to_owned(),
        NumberFormat::National => {
            // Without a national prefix, some spellings would be read as a foreign or a short number.
            let leads_back = |text: &String| {
                PhoneNumber::normalise(text.as_bytes())
                    .is_some_and(|it| plan.of_caller(&it) == global)
            };
            let dialled = plan.spellings(&global).into_iter().next().filter(leads_back);
            dialled.unwrap_or_else(|| format!("{}{digits}", plan.international_prefix))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn berlin() -> NumberPlan {
        NumberPlan { country: Some("49".into()), ..NumberPlan::default() }
    }

    // Goal: each format writes home and foreign numbers its own way, reads them back, and leaves extensions alone.
    #[test]
    fn numbers_are_written_and_read_back() {
        let plan = berlin();
        for (format, number, text) in [
            (NumberFormat::PlusE164, "+493012345678", "+493012345678"),
            (NumberFormat::E164, "+493012345678", "493012345678"),
            (NumberFormat::E164, "+442079460001", "442079460001"),
            (NumberFormat::National, "+493012345678", "03012345678"),
            (NumberFormat::National, "+442079460001", "00442079460001"),
            (NumberFormat::E164, "100", "100"),
            (NumberFormat::PlusE164, "100", "100"),
        ] {
            assert_eq!(written(number, format, &plan), text);
            let dialect = Dialect { plan: &plan, format, dialled_in: DialledIn::To };
            let read = dialect.of_caller(&PhoneNumber::normalise(text.as_bytes()).unwrap());
            assert_eq!(read.expose(), number, "{format:?}");
        }
        assert_eq!(written("03012345678", NumberFormat::PlusE164, &plan), "+493012345678");
    }

    // Goal: without a national prefix, no national number is written so that it reads as a foreign or a short one.
    #[test]
    fn a_national_spelling_means_the_same_number() {
        let rome = NumberPlan {
            country: Some("39".into()),
            national_prefix: String::new(),
            ..NumberPlan::default()
        };
        for (number, text) in [
            ("+390612345678", "0612345678"),
            ("+390088123456789", "00390088123456789"),
            ("+39112", "0039112"),
        ] {
            assert_eq!(written(number, NumberFormat::National, &rome), text);
        }
    }
}
