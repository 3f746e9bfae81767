//! The settings of a trunk. Its password is none: no file and no export holds it.

use super::{
    Kind, Order, Setting,
    Shape::{Flag, List, Millis, Name, OneOf, Text, Whole, Written},
    Syntax, TELEPHONY_SINCE as SINCE, Value, Values,
    definition::words,
    queue::HOUR_MS,
};
use crate::{
    limits::{SITES_MAX, TRUNK_CHECK_MS_MIN, TRUNK_HOSTS_MAX, TRUNK_NETWORKS_MAX},
    trunk::{DialledIn, Identity, NumberFormat, ReturnsBy, Transport},
};

const TRANSPORTS: [&str; Transport::ALL.len()] = words(Transport::ALL);
const FORMATS: [&str; NumberFormat::ALL.len()] = words(NumberFormat::ALL);
const PLACES: [&str; DialledIn::ALL.len()] = words(DialledIn::ALL);
const IDENTITIES: [&str; Identity::ALL.len()] = words(Identity::ALL);
const RETURNS: [&str; ReturnsBy::ALL.len()] = words(ReturnsBy::ALL);

settings! { TRUNK:
    /// The trunk's name.
    NAME = Setting::new("name", Name(None)).required();
    /// Where calls go and come from, in this order.
    HOSTS = Setting::new("hosts", List(&Written(Syntax::Host), Order::Unique, TRUNK_HOSTS_MAX))
        .option("host").since(SINCE);
    /// Towards its hosts.
    TRANSPORT = Setting::new("transport", OneOf(&TRANSPORTS))
        .default_word("udp").option("transport").since(SINCE);
    /// Further sources of its calls.
    ACCEPT_FROM = Setting::new(
        "accept_from", List(&Written(Syntax::Network), Order::Unique, TRUNK_NETWORKS_MAX),
    ).option("accept-from").since(SINCE);
    /// The sites that use it.
    SITES = Setting::new("sites", List(&Name(Some(Kind::Site)), Order::Unique, SITES_MAX))
        .unset_means("all").option("site").since(SINCE);
    /// The account at the carrier.
    USER = Setting::new("user", Text(128)).option("user").since(SINCE);
    /// The account's domain.
    DOMAIN = Setting::new("domain", Written(Syntax::Host))
        .unset_means("the first host").option("domain").since(SINCE);
    /// One node registers the account.
    REGISTER = Setting::new("register", Flag).option("register").since(SINCE);
    /// The registration's lifetime in seconds.
    REGISTER_S = Setting::new("register_s", Whole(10, 86_400))
        .default(600).option("register-for").since(SINCE);
    /// Calls may go out by it.
    OUTBOUND = Setting::new("outbound", Flag).option("outbound").since(SINCE);
    /// Lower orders are tried first.
    ORDER = Setting::new("order", Whole(1, 100)).default(1).option("order").since(SINCE);
    /// Its share among trunks of one order.
    SHARE = Setting::new("share", Whole(1, 1_000)).default(1).option("share").since(SINCE);
    /// Calls at once.
    CALLS_MAX = Setting::new("calls_max", Whole(1, 1_000_000))
        .default(1_000).option("calls-max").since(SINCE);
    /// Time between health checks (OPTIONS). 0: none.
    CHECK_EVERY_MS = Setting::new("check_every_ms", Millis(0, HOUR_MS))
        .default(30_000).option("check-every").since(SINCE);
    /// How the carrier writes numbers.
    NUMBERS_IN = Setting::new("numbers_in", OneOf(&FORMATS))
        .default_word("national").option("numbers-in").since(SINCE);
    /// How it wants them.
    NUMBERS_OUT = Setting::new("numbers_out", OneOf(&FORMATS))
        .default_word("+e164").option("numbers-out").since(SINCE);
    /// Where it puts the dialled number.
    DIALLED_IN = Setting::new("dialled_in", OneOf(&PLACES))
        .default_word("request-uri").option("dialled-in").since(SINCE);
    /// Whether its P-Asserted-Identity is believed.
    IDENTITY = Setting::new("identity", OneOf(&IDENTITIES))
        .default_word("trusted").option("identity").since(SINCE);
    /// How the carrier takes back a caller who is transferred outside.
    RETURNS_BY = Setting::new("returns_by", OneOf(&RETURNS))
        .default_word("never").option("returns-by").since(SINCE);
}

/// Checks what the settings of a trunk ask of each other.
///
/// # Errors
/// What is missing, and what needs it.
pub fn check(values: &Values) -> Result<(), String> {
    let has = |setting: &Setting| values.get(setting.key).is_some_and(|value| !value.is_empty());
    if !has(&HOSTS) && !has(&ACCEPT_FROM) {
        return Err("hosts or accept_from must say where the carrier is".to_owned());
    }
    let needs = [(&REGISTER, &HOSTS), (&REGISTER, &USER), (&OUTBOUND, &HOSTS)];
    if let Some((one, other)) = needs.into_iter().find(|(one, other)| has(one) && !has(other)) {
        return Err(format!("{} needs {}", one.key, other.key));
    }
    match values.get(CHECK_EVERY_MS.key).and_then(Value::as_whole) {
        Some(every @ 1..TRUNK_CHECK_MS_MIN) => {
            Err(format!("check_every_ms must be 0 or at least {TRUNK_CHECK_MS_MIN}, not {every}"))
        }
        _ => Ok(()),
    }
}
