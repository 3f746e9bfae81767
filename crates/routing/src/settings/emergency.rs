//! The settings of emergency calls, as call control needs them for one phone.

use super::{
    Kind, Order, Setting, Shape,
    Shape::{List, Name as Named},
    Value, center,
    flow::texts,
};
use crate::{
    ids::{SiteId, TenantId},
    name::Name,
    state::State,
};

pub(super) const EMERGENCY_TRUNK_NAMES: Shape = List(&Named(None), Order::Unique, 8);

/// These work without any setting, unless the center has given the digits to an agent or a number of its own.
pub const USUAL_EMERGENCY_NUMBERS: [&str; 3] = ["112", "911", "999"];

/// Stands for the first emergency number of the phone's site.
pub const SOS: &str = "urn:service:sos";

/// Where one phone's emergency calls go, and what is known of its place.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct EmergencyRoute {
    pub site: String,
    pub address: String,
    pub numbers: Vec<String>,
    pub test_number: Option<String>,
    pub trunks: Vec<Name>,
    pub shown_number: Option<String>,
    /// Shown when neither the place nor the trunk has a number, because carriers refuse a name.
    pub last_resort_number: Option<Name>,
    /// False when the shown number is one of the center's, whose callers must not all land at this phone.
    pub takes_return_calls: bool,
}

impl EmergencyRoute {
    /// What was dialled, without separators and the `#` by which some phones send at once.
    #[must_use]
    pub fn digits_of(dialled: &str) -> String {
        dialled.trim().trim_end_matches('#').replace(['-', '.', ' ', '(', ')'], "")
    }

    #[must_use]
    pub fn takes(&self, dialled: &str) -> bool {
        dialled == SOS
            || self.numbers.iter().chain(&self.test_number).any(|number| number == dialled)
    }

    /// The number that the trunk gets for what was dialled.
    #[must_use]
    pub fn number_for<'a>(&'a self, dialled: &'a str) -> &'a str {
        if dialled == SOS {
            self.numbers.first().map_or(USUAL_EMERGENCY_NUMBERS[0], String::as_str)
        } else {
            dialled
        }
    }
}

impl State {
    /// The route of a shared phone, or of an agent's own.
    #[must_use]
    pub fn emergency_route(
        &self,
        kind: Kind,
        tenant: TenantId,
        name: &Name,
        site: SiteId,
    ) -> EmergencyRoute {
        let site = self.sites.get(&site).map(|row| &row.name);
        let of_site = |setting: &Setting| self.extra(Kind::Site, TenantId::CLUSTER, site?, setting);
        // Phones and agents have these settings under the keys that sites have.
        let nearest = |setting: &Setting| {
            self.extra(kind, tenant, name, setting).or_else(|| of_site(setting))
        };
        let text = |value: Option<&Value>| value.and_then(Value::as_text).map(str::to_owned);
        let is_taken = |digits: &str| {
            let number = digits.parse().ok().and_then(|number: Name| self.numbers.get(&number));
            self.agent_numbered(tenant, digits).is_some()
                || number.is_some_and(|row| row.tenant == tenant)
        };
        let mut numbers = texts(of_site(&center::EMERGENCY_NUMBERS));
        numbers.extend(
            USUAL_EMERGENCY_NUMBERS.into_iter().filter(|it| !is_taken(it)).map(str::to_owned),
        );
        // When a phone's own trunks fail or are gone, the site's are better than none.
        let named = [
            self.extra(kind, tenant, name, &center::EMERGENCY_TRUNKS),
            of_site(&center::EMERGENCY_TRUNKS),
        ];
        let existing = |list| {
            let names = texts(list).into_iter().filter_map(|name| name.parse().ok());
            names.filter(|name| self.trunk_named(name).is_some()).collect::<Vec<Name>>()
        };
        let [mut trunks, of_the_site] = named.map(existing);
        let further = Some(of_the_site).filter(|trunks| !trunks.is_empty()).unwrap_or_else(|| {
            let mut usual: Vec<_> = self
                .trunks()
                .filter(|it| it.outbound && site.is_some_and(|site| it.serves(site)))
                .collect();
            usual.sort_by_key(|trunk| trunk.order);
            usual.into_iter().map(|trunk| trunk.name.clone()).collect()
        });
        for name in further {
            if !trunks.contains(&name) {
                trunks.push(name);
            }
        }
        let shown_number = text(nearest(&center::EMERGENCY_SHOWN_NUMBER));
        EmergencyRoute {
            site: site.map(Name::to_string).unwrap_or_default(),
            address: text(nearest(&center::ADDRESS)).unwrap_or_default(),
            numbers,
            test_number: text(of_site(&center::EMERGENCY_TEST_NUMBER)),
            trunks,
            takes_return_calls: shown_number
                .as_ref()
                .is_some_and(|shown| !self.has_spelling_of(shown)),
            last_resort_number: shown_number.is_none().then(|| self.first_number(tenant)).flatten(),
            shown_number,
        }
    }

    /// What is an emergency number, or the test number, at some site. The center's own numbers are left out.
    #[must_use]
    pub fn emergency_numbers(&self) -> Vec<&str> {
        let of_sites = self.sites.iter().flat_map(|site| {
            let of = |setting| self.extra(Kind::Site, TenantId::CLUSTER, &site.name, setting);
            of(&center::EMERGENCY_NUMBERS)
                .and_then(Value::as_list)
                .into_iter()
                .flatten()
                .chain(of(&center::EMERGENCY_TEST_NUMBER))
        });
        of_sites
            .filter_map(Value::as_text)
            .chain(USUAL_EMERGENCY_NUMBERS)
            .filter(|it| !self.has_number(it))
            .chain([SOS])
            .collect()
    }

    /// The state has no number plan, so this tries every length of a country's code and the usual prefixes.
    fn has_spelling_of(&self, international: &str) -> bool {
        let digits = international.trim_start_matches('+');
        let rests = (0..=3).filter_map(|cut| digits.get(cut..));
        let mut spellings = rests
            .flat_map(|rest| ["", "+", "0", "00", "011"].map(|prefix| format!("{prefix}{rest}")));
        spellings.any(|spelling| self.has_number(&spelling))
    }

    fn has_number(&self, number: &str) -> bool {
        number.parse().is_ok_and(|number: Name| self.numbers.contains(&number))
    }
}
