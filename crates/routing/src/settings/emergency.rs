//! The settings of emergency calls and dial regions, as call control needs them for one phone.

use std::collections::BTreeMap;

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

/// What the settings say about the country of a phone or a list.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Regions {
    /// The dial regions, as `DE`.
    pub of_tenant: Option<String>,
    pub of_site: Option<String>,
    /// The tenant's countries, as `+49`.
    pub countries: Vec<String>,
}

/// Where one phone's emergency calls go, and what is known of its place.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct EmergencyRoute {
    pub site: String,
    pub address: String,
    pub regions: Regions,
    /// The site's further numbers, and its number for each service.
    pub numbers: Vec<String>,
    pub services: BTreeMap<String, String>,
    pub test_number: Option<String>,
    pub trunks: Vec<Name>,
    pub shown_number: Option<String>,
    /// Shown when neither the place nor the trunk has a number, because carriers refuse a name.
    pub last_resort_number: Option<Name>,
    /// False when the shown number is one of the center's, whose callers must not all land at this phone.
    pub takes_return_calls: bool,
}

impl State {
    #[must_use]
    pub fn regions(&self, tenant: TenantId, site: Option<SiteId>) -> Regions {
        let site = site.and_then(|site| self.sites.get(&site));
        let of_site = site.and_then(|site| {
            self.extra(Kind::Site, TenantId::CLUSTER, &site.name, &center::SITE_DIAL_REGION)
        });
        let text = |value: Option<&Value>| value.and_then(Value::as_text).map(str::to_owned);
        Regions {
            of_tenant: text(self.of_tenant(tenant, &center::DIAL_REGION)),
            of_site: text(of_site),
            countries: texts(self.of_tenant(tenant, &center::COUNTRIES)),
        }
    }

    /// True when these digits reach an agent or a number of the tenant.
    #[must_use]
    pub fn is_extension(&self, tenant: TenantId, digits: &str) -> bool {
        let number = digits.parse().ok().and_then(|number: Name| self.numbers.get(&number));
        self.agent_numbered(tenant, digits).is_some()
            || number.is_some_and(|row| row.tenant == tenant)
    }

    /// True for a phone or an agent with an emergency trunk of their own.
    #[must_use]
    pub fn has_emergency_trunk(&self, kind: Kind, tenant: TenantId, name: &Name) -> bool {
        let named = texts(self.extra(kind, tenant, name, &center::EMERGENCY_TRUNKS));
        named
            .iter()
            .any(|trunk| trunk.parse().is_ok_and(|trunk| self.trunk_named(&trunk).is_some()))
    }

    /// The route of a shared phone, or of an agent's own.
    #[must_use]
    pub fn emergency_route(
        &self,
        kind: Kind,
        tenant: TenantId,
        name: &Name,
        site: SiteId,
    ) -> EmergencyRoute {
        let regions = self.regions(tenant, Some(site));
        let site = self.sites.get(&site).map(|row| &row.name);
        let of_site = |setting: &Setting| self.extra(Kind::Site, TenantId::CLUSTER, site?, setting);
        // Phones and agents have these settings under the keys that sites have.
        let nearest = |setting: &Setting| {
            self.extra(kind, tenant, name, setting).or_else(|| of_site(setting))
        };
        let text = |value: Option<&Value>| value.and_then(Value::as_text).map(str::to_owned);
        let services =
            of_site(&center::EMERGENCY_SERVICES).and_then(Value::as_table).into_iter().flatten();
        let services =
            services.filter_map(|(service, number)| Some((service.clone(), text(Some(number))?)));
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
            regions,
            numbers: texts(of_site(&center::EMERGENCY_NUMBERS)),
            services: services.collect(),
            test_number: text(of_site(&center::EMERGENCY_TEST_NUMBER)),
            trunks,
            takes_return_calls: shown_number
                .as_ref()
                .is_some_and(|shown| !self.has_spelling_of(shown)),
            last_resort_number: shown_number.is_none().then(|| self.first_number(tenant)).flatten(),
            shown_number,
        }
    }

    /// The emergency and test numbers that any site names.
    #[must_use]
    pub fn emergency_numbers(&self) -> Vec<String> {
        let of_sites = self.sites.iter().flat_map(|site| {
            let of = |setting| self.extra(Kind::Site, TenantId::CLUSTER, &site.name, setting);
            let named =
                of(&center::EMERGENCY_NUMBERS).and_then(Value::as_list).into_iter().flatten();
            let services = of(&center::EMERGENCY_SERVICES).and_then(Value::as_table);
            let services = services.into_iter().flat_map(BTreeMap::values);
            named.chain(services).chain(of(&center::EMERGENCY_TEST_NUMBER))
        });
        of_sites.filter_map(Value::as_text).map(str::to_owned).collect()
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
