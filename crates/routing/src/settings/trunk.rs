//! The settings of a trunk. The password is not a setting, so no file and no export holds it.

use super::{
    Kind, Order, Setting,
    Shape::{Flag, List, Millis, Name, OneOf, Text, Whole, Written},
    Syntax, Value, Values,
    definition::words,
    queue::HOUR_MS,
};
use crate::{
    limits::{SITES_MAX, TRUNK_CHECK_MS_MIN, TRUNK_HOSTS_MAX, TRUNK_NETWORKS_MAX},
    trunk::{DialledIn, Encryption, Identity, NumberFormat, ReturnsBy, ShownIn, Transport},
};

const TRANSPORTS: [&str; Transport::ALL.len()] = words(Transport::ALL);
pub(super) const POLICIES: [&str; Encryption::ALL.len()] = words(Encryption::ALL);
const FORMATS: [&str; NumberFormat::ALL.len()] = words(NumberFormat::ALL);
const PLACES: [&str; DialledIn::ALL.len()] = words(DialledIn::ALL);
const HEADERS: [&str; ShownIn::ALL.len()] = words(ShownIn::ALL);
const IDENTITIES: [&str; Identity::ALL.len()] = words(Identity::ALL);
const RETURNS: [&str; ReturnsBy::ALL.len()] = words(ReturnsBy::ALL);

settings! { TRUNK:
    /// The trunk's name.
    NAME = Setting::new("name", Name(None)).required().in_row();
    /// The carrier's SIP servers, by address or DNS name. Outgoing calls try them in this order, and incoming calls are
    /// accepted from all of them.
    HOSTS = Setting::new("hosts", List(&Written(Syntax::Host), Order::Unique, TRUNK_HOSTS_MAX))
        .option("host");
    /// The SIP transport to the carrier.
    TRANSPORT = Setting::new("transport", OneOf(&TRANSPORTS))
        .default_word("udp").option("transport");
    /// Whether audio is encrypted by SRTP, which is possible only over TLS. With `always`, no call is made or accepted in
    /// clear.
    ENCRYPTION = Setting::new("encryption", OneOf(&POLICIES))
        .default_word("if-offered").option("encryption");
    /// The name that the carrier's TLS certificate must have.
    CERTIFICATE_NAME = Setting::new("certificate_name", Written(Syntax::Host))
        .unset_means("a host or the domain").option("certificate-name");
    /// The SHA-256 fingerprints of the carrier's certificates. Only these are then accepted, whatever their authority,
    /// names and dates. List the next one before the carrier renews.
    CERTIFICATE_FINGERPRINTS = Setting::new(
        "certificate_fingerprints", List(&Written(Syntax::Fingerprint), Order::Unique, 2 * TRUNK_HOSTS_MAX),
    ).option("certificate-fingerprint");
    /// Shows no certificate when the carrier asks for one. It is for carriers that check one only if it is shown.
    WITHHOLD_CERTIFICATE = Setting::new("withhold_certificate", Flag)
        .option("withhold-certificate");
    /// Takes the carrier's calls only over TLS, and only if it shows its certificate when it connects. A carrier that asks
    /// for the node's certificate gets it without this setting.
    MUTUAL_TLS = Setting::new("mutual_tls", Flag).option("mutual-tls");
    /// Addresses or networks from which the carrier's calls are accepted besides its hosts, as `192.0.2.0/24`.
    ACCEPT_FROM = Setting::new(
        "accept_from", List(&Written(Syntax::Network), Order::Unique, TRUNK_NETWORKS_MAX),
    ).option("accept-from");
    /// The sites whose nodes use the trunk.
    SITES = Setting::new("sites", List(&Name(Some(Kind::Site)), Order::Unique, SITES_MAX))
        .unset_means("all").option("site");
    /// The user name of your account at the carrier. `tandem trunk password` sets its password.
    USER = Setting::new("user", Text(128)).option("user");
    /// The name that goes with the password, if it is not the account's. Carriers call it authentication name or ID.
    AUTH_USER = Setting::new("auth_user", Text(128))
        .unset_means("the user").option("auth-user");
    /// The SIP domain of your account at the carrier.
    DOMAIN = Setting::new("domain", Written(Syntax::Host))
        .unset_means("the first host").option("domain");
    /// Registers the account at the carrier. One node at a time does so. It needs a host and a user.
    REGISTER = Setting::new("register", Flag).option("register");
    /// The lifetime that a registration asks for, in seconds. It is refreshed at half the granted time.
    REGISTER_S = Setting::new("register_s", Whole(10, 86_400))
        .default(600).option("register-for");
    /// Lets agents, callbacks and transfers call out through this trunk. It needs a host.
    OUTBOUND = Setting::new("outbound", Flag).option("outbound");
    /// The trunk's rank for outgoing calls. Trunks of a lower order are tried first.
    ORDER = Setting::new("order", Whole(1, 100)).default(1).option("order");
    /// The trunk's share of outgoing calls, relative to the other trunks of the same order.
    SHARE = Setting::new("share", Whole(1, 1_000)).default(1).option("share");
    /// How many calls the trunk carries at once, in both directions and at all nodes together. Further callers get 503.
    CALLS_MAX = Setting::new("calls_max", Whole(1, 1_000_000))
        .default(1_000).option("calls-max");
    /// The time between two health checks (SIP OPTIONS) of each host. 0: no checks.
    CHECK_EVERY_MS = Setting::new("check_every_ms", Millis(0, HOUR_MS))
        .default(30_000).option("check-every");
    /// The format of the numbers that the carrier sends. `e164` has no plus, and `national` needs `[sip] country` in
    /// the nodes' settings.
    NUMBERS_IN = Setting::new("numbers_in", OneOf(&FORMATS))
        .default_word("national").option("numbers-in");
    /// The format of the numbers that Tandem sends to the carrier.
    NUMBERS_OUT = Setting::new("numbers_out", OneOf(&FORMATS))
        .default_word("+e164").option("numbers-out");
    /// The country by whose rules the carrier writes and reads national numbers, as `DE`.
    DIAL_REGION = Setting::new("dial_region", Written(Syntax::Region))
        .unset_means("the node's country, or else its site's dial region").option("dial-region");
    /// Where the carrier's INVITE has the dialled number: in the Request-URI or in the To header.
    DIALLED_IN = Setting::new("dialled_in", OneOf(&PLACES))
        .default_word("request-uri").option("dialled-in");
    /// The number that outgoing calls show, as `+442079460000`. Many carriers allow only the account's own numbers.
    SHOWN_NUMBER = Setting::new("shown_number", Written(Syntax::Number))
        .unset_means("the number that the caller dialled").option("shown-number");
    /// The header in which an outgoing call has the number to show. Unless that is From, From holds the user.
    SHOWN_IN = Setting::new("shown_in", OneOf(&HEADERS))
        .default_word("from").option("shown-in");
    /// Whether Tandem believes the carrier's P-Asserted-Identity.
    IDENTITY = Setting::new("identity", OneOf(&IDENTITIES))
        .default_word("trusted").option("identity");
    /// Gives a trusted carrier the numbers that callers have withheld, and other headers that are marked private. Set
    /// it only if the carrier has agreed to keep them private (RFC 3325).
    PASS_PRIVATE = Setting::new("pass_private", Flag).option("pass-private");
    /// How a caller who is transferred to an outside number is handed back to the carrier: by REFER, or by a redirect
    /// (302) while unanswered. With `never`, Tandem calls the number itself.
    RETURNS_BY = Setting::new("returns_by", OneOf(&RETURNS))
        .default_word("never").option("returns-by");
}

/// Checks what the settings of a trunk ask of each other.
///
/// # Errors
/// What is missing, and what needs it.
pub fn check(values: &Values) -> Result<(), String> {
    let has = |setting: &Setting| values.get(setting.key).is_some_and(|value| !value.is_empty());
    if !has(&HOSTS) && !has(&ACCEPT_FROM) {
        return Err(
            "the carrier's address is missing; give hosts (--host) or accept_from (--accept-from)"
                .to_owned(),
        );
    }
    let is =
        |setting: &Setting, word| values.get(setting.key).and_then(Value::as_text) == Some(word);
    if !is(&TRANSPORT, Transport::Tls.word()) {
        if is(&ENCRYPTION, Encryption::Always.word()) {
            return Err("encryption always needs transport tls, which carries the keys".to_owned());
        }
        let of_tls =
            [&MUTUAL_TLS, &CERTIFICATE_NAME, &CERTIFICATE_FINGERPRINTS, &WITHHOLD_CERTIFICATE];
        if let Some(setting) = of_tls.into_iter().find(|setting| has(setting)) {
            return Err(format!("{} needs transport tls", setting.key));
        }
    }
    let naming = [&HOSTS, &DOMAIN, &CERTIFICATE_NAME, &CERTIFICATE_FINGERPRINTS];
    if has(&MUTUAL_TLS) && !naming.into_iter().any(has) {
        return Err(
            "mutual_tls needs the name in the carrier's certificate; give certificate_name"
                .to_owned(),
        );
    }
    let needs = [(&REGISTER, &HOSTS), (&REGISTER, &USER), (&AUTH_USER, &USER), (&OUTBOUND, &HOSTS)];
    let shown_in = values.get(SHOWN_IN.key).and_then(Value::as_text);
    if let Some(header) = shown_in.filter(|it| *it != ShownIn::From.word() && !has(&USER)) {
        return Err(format!("shown_in {header} needs user, because From then holds the user"));
    }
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
