//! What reaches help in one place, however it is dialled.

use std::collections::{BTreeMap, BTreeSet};

use crate::{Plan, Reader, plain};

/// People dial these wherever they are.
pub const USUAL: [&str; 3] = ["112", "911", "999"];
/// The service URN of RFC 5031. A service may follow it, as in `urn:service:sos.fire`.
pub const SOS: &str = "urn:service:sos";
/// The service that takes any emergency.
pub const GENERAL: &str = "general";

const OUTSIDE_LINE_DIGITS: [char; 2] = ['9', '0'];
const DIGITS_MAX: usize = 8;

/// Regions where 112 and 911 do not bring every kind of help from a fixed line: police, fire brigade and ambulance. The first
/// also takes calls that name no service. libphonenumber does not say which number is whose.
const SERVICES: [(&str, [&str; 3]); 19] = [
    ("AE", ["999", "997", "998"]),
    ("AU", ["000", "000", "000"]),
    ("BR", ["190", "193", "192"]),
    ("CL", ["133", "132", "131"]),
    ("CN", ["110", "119", "120"]),
    ("EG", ["122", "180", "123"]),
    ("HK", ["999", "999", "999"]),
    ("IL", ["100", "102", "101"]),
    ("IR", ["110", "125", "115"]),
    ("JP", ["110", "119", "119"]),
    ("KR", ["112", "119", "119"]),
    ("MA", ["19", "15", "15"]),
    ("NO", ["112", "110", "113"]),
    ("NZ", ["111", "111", "111"]),
    ("SG", ["999", "995", "995"]),
    ("TH", ["191", "199", "1669"]),
    ("TW", ["110", "119", "119"]),
    ("VN", ["113", "114", "115"]),
    ("ZA", ["10111", "10177", "10177"]),
];

/// Where a phone is, as far as its emergency numbers go.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Place {
    /// The regions in which it may be, the likeliest first.
    pub plans: Vec<&'static Plan>,
    /// The further numbers that its site names.
    pub numbers: Vec<String>,
    /// The site's number for each service.
    pub services: BTreeMap<String, String>,
}

/// What was dialled, without separators and the `#` by which some phones send at once.
#[must_use]
pub fn digits_of(dialled: &str) -> String {
    let text = plain(dialled).to_ascii_lowercase();
    let text = text.trim().trim_start_matches("tel:");
    if text.starts_with(SOS) {
        return text.to_owned();
    }
    text.trim_end_matches('#').replace(['-', '.', ' ', '(', ')'], "")
}

/// False for digits that reach help nowhere, because they are too many.
#[must_use]
pub fn may_reach_help(digits: &str) -> bool {
    // "00" and a country's code may stand before them.
    digits.starts_with(SOS)
        || (2..=DIGITS_MAX + 1).contains(&digits.len()) && !digits.starts_with('*')
}

impl Place {
    /// The numbers to try in turn for what [was dialled](digits_of). There are none if it is no call for help.
    #[must_use]
    pub fn numbers_for(&self, digits: &str) -> Vec<String> {
        let first = match digits.strip_prefix(SOS) {
            Some(service) => Some(self.number_of(service.split('.').nth(1).unwrap_or(GENERAL))),
            None => self.without_prefixes(digits).find_map(|number| self.number_meant_by(number)),
        };
        let Some(first) = first else { return Vec::new() };
        // A carrier may know only one of a country's numbers.
        let last = self.numbers.first().map(String::as_str).or_else(|| self.own_numbers().next());
        let mut all: Vec<String> = Vec::new();
        for number in [Some(first), self.general(), last].into_iter().flatten() {
            if !all.iter().any(|known| known == number) {
                all.push(number.to_owned());
            }
        }
        all
    }

    /// The number that takes any emergency here, if one is known.
    #[must_use]
    pub fn general(&self) -> Option<&str> {
        let named = self.services.get(GENERAL);
        let usual = || self.numbers.iter().find(|number| USUAL.contains(&number.as_str()));
        named.or_else(usual).map(String::as_str).or_else(|| general_of(self.plans.first()?))
    }

    /// The emergency numbers themselves, without their other spellings.
    #[must_use]
    pub fn all_numbers(&self) -> BTreeSet<String> {
        self.own_numbers().chain(USUAL).map(str::to_owned).collect()
    }

    fn own_numbers(&self) -> impl Iterator<Item = &str> {
        let of_site = self.numbers.iter().chain(self.services.values()).map(String::as_str);
        let of_plan = |plan: &&'static Plan| {
            plan.emergency_numbers().chain(services_of(plan).into_iter().flatten())
        };
        of_site.chain(self.plans.iter().flat_map(of_plan).map(|number| -> &str { number }))
    }

    fn number_meant_by<'a>(&'a self, number: &'a str) -> Option<&'a str> {
        if self.own_numbers().any(|own| own == number) {
            return Some(number);
        }
        USUAL.contains(&number).then(|| self.general().unwrap_or(number))
    }

    fn number_of(&self, service: &str) -> &str {
        let of_region = || {
            let at = ["police", "fire", "ambulance"].iter().position(|known| *known == service)?;
            Some(services_of(self.plans.first()?)?[at])
        };
        let named = self.services.get(service).map(String::as_str);
        named.or_else(of_region).or_else(|| self.general()).unwrap_or(USUAL[0])
    }

    /// The digits themselves, and what follows a digit for an outside line or the country's code.
    fn without_prefixes<'a>(&self, digits: &'a str) -> impl Iterator<Item = &'a str> {
        let starts = [Some(digits), digits.strip_prefix(OUTSIDE_LINE_DIGITS)];
        let mut all: Vec<&str> = starts.into_iter().flatten().collect();
        for start in starts.into_iter().flatten() {
            for plan in &self.plans {
                let abroad = Reader::default().behind_international_prefixes(plan, start);
                // North America dials its code for itself.
                let national = (plan.national_prefix == plan.code).then_some(start);
                let with_code = abroad.chain(start.strip_prefix('+')).chain(national);
                all.extend(with_code.filter_map(|rest| rest.strip_prefix(plan.code)));
            }
            // Softphones put a plus before anything, or a code that nobody has told Tandem.
            all.extend(start.strip_prefix('+'));
            if self.plans.is_empty()
                && let Some((rest, plan)) = start.strip_prefix('+').zip(Plan::of_number(start))
            {
                all.push(&rest[plan.code.len()..]);
            }
        }
        all.into_iter()
    }
}

fn services_of(plan: &Plan) -> Option<[&'static str; 3]> {
    SERVICES.iter().find(|(region, _)| *region == plan.region).map(|(_, numbers)| *numbers)
}

fn general_of(plan: &Plan) -> Option<&'static str> {
    // libphonenumber lists both 112 and 911 where mobile networks take both. The Americas' own is 911.
    let preferred = if plan.code.starts_with(['1', '5']) { ["911", "112", "999"] } else { USUAL };
    let usual =
        || preferred.into_iter().find(|number| plan.emergency_numbers().any(|own| own == *number));
    services_of(plan).map(|[police, ..]| police).or_else(usual)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(region: &str) -> Place {
        Place { plans: Plan::of_region(region).into_iter().collect(), ..Place::default() }
    }

    fn tried(place: &Place, dialled: &str) -> String {
        place.numbers_for(&digits_of(dialled)).join(" ")
    }

    // Goal: each region's own numbers go out as they are, in all usual spellings, and the three usual ones always work.
    #[test]
    fn every_emergency_number_is_taken() {
        for plan in Plan::all() {
            let place = place(plan.region);
            for number in plan.emergency_numbers() {
                assert_eq!(place.numbers_for(number)[0], number, "{plan}");
                for spelling in
                    [format!("9{number}"), format!("0{number}"), format!("+{}{number}", plan.code)]
                {
                    assert!(may_reach_help(&spelling) || number.len() > 5, "{spelling}");
                    assert!(!place.numbers_for(&spelling).is_empty(), "{plan} {spelling}");
                }
            }
            assert!(USUAL.iter().all(|number| !place.numbers_for(number).is_empty()), "{plan}");
        }
    }

    // Goal: a foreign habit and a service's URN reach the number that answers there, and other digits reach none.
    #[test]
    fn help_is_reached_by_the_local_number() {
        for (region, dialled, numbers) in [
            ("US", "999", "911 112"),
            ("US", "9-1-911#", "911 112"),
            ("US", "112", "112 911"),
            ("GB", "0044 999", "999 112"),
            ("AU", "٩١١", "000"),
            ("DE", "urn:service:sos.fire", "112 110"),
            ("JP", "URN:service:sos.ambulance", "119 110"),
            ("JP", "urn:service:sos", "110"),
            ("", "+44999", "999"),
            ("", "urn:service:sos.police", "112"),
            ("GB", "110", ""),
            ("GB", "+49112", ""),
            ("US", "9115550143", ""),
        ] {
            assert_eq!(tried(&place(region), dialled), numbers, "{region} {dialled}");
        }
    }

    // Goal: a further number of a site redirects no other call, unless it is one of the usual three or named for a service.
    #[test]
    fn sites_add_numbers_and_services() {
        let mut site = Place { numbers: vec!["110".into()], ..Place::default() };
        assert_eq!(tried(&site, "urn:service:sos.fire"), "112 110");
        site.numbers.push("911".into());
        assert_eq!(tried(&site, "999"), "911 110");
        site.services.insert("fire".into(), "118".into());
        assert_eq!(tried(&site, "urn:service:sos.fire.forest"), "118 911 110");
    }
}
