//! Checks an ID token (OpenID Connect Core 3.1.3.7), and reads what it says of a person.
//!
//! The library checks the signature. Its own reader would refuse a token for the type of any claim, also of one that
//! Tandem never uses, and providers disagree about those.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use openidconnect::{
    JsonWebKey, JwsSigningAlgorithm,
    core::{CoreJsonWebKey, CoreJwsSigningAlgorithm},
};
use serde::Deserialize;
use serde_json::{Map, Value};

/// How far the provider's clock may differ from ours, in seconds.
const CLOCK_SKEW_S_MAX: f64 = 300.0;

/// What the provider says of a person.
#[derive(Debug)]
pub(crate) struct Claims {
    pub(crate) subject: String,
    pub(super) all: Map<String, Value>,
}

impl Claims {
    /// The values of a claim. Its name may hold dots itself, as a URL does, or lead into nested claims with them.
    pub(crate) fn values(&self, claim: &str) -> Vec<String> {
        fn find<'a>(claims: &'a Map<String, Value>, path: &str) -> Option<&'a Value> {
            let nested = |(at, _)| find(claims.get(&path[..at])?.as_object()?, &path[at + 1..]);
            claims.get(path).or_else(|| path.match_indices('.').find_map(nested))
        }
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        match find(&self.all, claim) {
            None | Some(Value::Null) => Vec::new(),
            Some(Value::Array(values)) => values.iter().map(text).collect(),
            // Some providers list roles as the keys of an object.
            Some(Value::Object(roles)) => roles.keys().cloned().collect(),
            Some(value) => vec![text(value)],
        }
    }

    /// True when the provider has left a claim out because of its size (OpenID Connect Core 5.6.2).
    pub(crate) fn is_left_out(&self, claim: &str) -> bool {
        self.all.get("_claim_names").is_some_and(|names| names.get(claim).is_some())
    }

    /// True when anybody could have entered this claim's value. Some providers, such as Entra ID, never say.
    pub(crate) fn is_unverified(&self, claim: &str) -> bool {
        ["email", "phone_number"].contains(&claim)
            && self
                .values(&format!("{claim}_verified"))
                .iter()
                .any(|mark| ["false", "0"].contains(&mark.to_lowercase().as_str()))
    }
}

/// What a token must fit.
pub(super) struct Expected<'a> {
    pub(super) issuer: &'a str,
    pub(super) client_id: &'a str,
    pub(super) client_secret: Option<&'a str>,
    pub(super) nonce: &'a str,
    pub(super) algorithms: &'a [CoreJwsSigningAlgorithm],
    pub(super) keys: &'a [CoreJsonWebKey],
    pub(super) now_s: f64,
    /// When the provider was told to ask the person anew, if it was.
    pub(super) proved_after_s: Option<f64>,
}

#[derive(Deserialize)]
struct Head {
    alg: CoreJwsSigningAlgorithm,
    kid: Option<String>,
    typ: Option<String>,
    /// Extensions that must be understood (RFC 7515 section 4.1.11). We know none.
    crit: Option<Value>,
}

impl Expected<'_> {
    /// The error says why the token is refused.
    pub(super) fn verify(&self, token: &str) -> Result<Claims, String> {
        let decode = |part: &str| URL_SAFE_NO_PAD.decode(part.trim_end_matches('=')).ok();
        let read = || {
            let (signed, signature) = token.rsplit_once('.')?;
            let (head, payload) = signed.split_once('.')?;
            let head: Head = serde_json::from_slice(&decode(head)?).ok()?;
            let all: Map<String, Value> = serde_json::from_slice(&decode(payload)?).ok()?;
            // Access tokens and logout tokens are signed with the same keys.
            let is_plain = head.typ.as_deref().is_none_or(|kind| {
                ["jwt", "jose"]
                    .contains(&kind.to_ascii_lowercase().trim_start_matches("application/"))
            });
            (is_plain && head.crit.is_none()).then_some((signed, decode(signature)?, head, all))
        };
        let (signed, signature, head, all) =
            read().ok_or("it is no signed token that Tandem can read")?;
        if head.alg == CoreJwsSigningAlgorithm::None || !self.algorithms.contains(&head.alg) {
            return Err(
                "it is not signed, or not by an algorithm that the provider publishes".to_owned()
            );
        }
        let is_signer = |key: &CoreJsonWebKey| {
            key.verify_signature(&head.alg, signed.as_bytes(), &signature).is_ok()
        };
        let is_named = |key: &&CoreJsonWebKey| {
            head.kid.as_ref().is_none_or(|kid| key.key_id().is_some_and(|own| **own == *kid))
        };
        let is_signed = if head.alg.uses_shared_secret() {
            self.client_secret
                .is_some_and(|secret| is_signer(&CoreJsonWebKey::new_symmetric(secret.into())))
        } else {
            self.keys.iter().filter(is_named).any(is_signer)
        };
        if !is_signed {
            return Err("no key of the provider has signed it".to_owned());
        }
        let subject = all.get("sub").and_then(Value::as_str).unwrap_or_default().to_owned();
        let claims = Claims { subject, all };
        self.check(&claims).map(|()| claims)
    }

    fn check(&self, claims: &Claims) -> Result<(), String> {
        let text = |name| claims.all.get(name).and_then(Value::as_str);
        // Some providers write times as dates.
        let time_s = |name| {
            let as_date =
                || Some(text(name)?.parse::<jiff::Timestamp>().ok()?.as_duration().as_secs_f64());
            claims.all.get(name).and_then(Value::as_f64).or_else(as_date)
        };
        let is_fresh = time_s("auth_time")
            .zip(self.proved_after_s)
            .is_none_or(|(proved, asked)| proved + CLOCK_SKEW_S_MAX >= asked);
        let audiences = claims.values("aud");
        // A token for several audiences must say that it was given to us.
        let is_ours = audiences.iter().any(|audience| audience == self.client_id)
            && text("azp").map_or(audiences.len() == 1, |party| party == self.client_id);
        let rules = [
            (text("iss") == Some(self.issuer), "another issuer has made it"),
            (is_ours, "it was given to another client"),
            (text("nonce") == Some(self.nonce), "it belongs to another sign-on"),
            (
                is_fresh,
                "the provider has gone by an earlier session, and not asked who you are; sign out there",
            ),
            (!claims.subject.is_empty(), "it names no subject"),
            (
                time_s("exp").is_some_and(|end| self.now_s < end),
                "it has expired; compare the clocks of node and provider",
            ),
            (
                time_s("nbf").is_none_or(|begin| begin <= self.now_s + CLOCK_SKEW_S_MAX),
                "it is not valid yet; compare the clocks of node and provider",
            ),
        ];
        rules.into_iter().find(|(holds, _)| !holds).map_or(Ok(()), |(_, why)| Err(why.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use hmac::{Hmac, KeyInit, Mac};
    use serde_json::json;

    use super::*;

    fn verify(alg: &str, secret: &str, changes: &Value) -> Result<Claims, String> {
        let mut claims = json!({"iss": "https://id", "aud": "tandem", "sub": "4711", "nonce": "n", "exp": 2_000});
        claims.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        let signed = [json!({"alg": alg}), claims]
            .map(|part| URL_SAFE_NO_PAD.encode(part.to_string()))
            .join(".");
        let mac =
            Hmac::<sha2::Sha256>::new_from_slice(secret.as_bytes()).unwrap().chain_update(&signed);
        let expected = Expected {
            issuer: "https://id",
            client_id: "tandem",
            client_secret: Some("secret"),
            nonce: "n",
            algorithms: &[CoreJwsSigningAlgorithm::HmacSha256, CoreJwsSigningAlgorithm::None],
            keys: &[],
            now_s: 1_000.0,
            proved_after_s: Some(900.0),
        };
        expected
            .verify(&format!("{signed}.{}", URL_SAFE_NO_PAD.encode(mac.finalize().into_bytes())))
    }

    // Goal: the types of unused claims stop nobody, and each check that the standard asks for refuses a token.
    #[test]
    fn only_the_claims_in_use_count() {
        for changes in [
            json!({"amr": "pwd", "acr": 1, "address": "1 Example Street", "email": ["a"], "phone_number": 4420}),
            json!({"aud": ["tandem", "other"], "azp": "tandem", "nbf": 1_240}),
            json!({"exp": "1970-01-02T00:00:00Z", "auth_time": 950}),
        ] {
            assert_eq!(verify("HS256", "secret", &changes).unwrap().subject, "4711");
        }
        for changes in [
            json!({"iss": "https://other"}),
            json!({"aud": "other"}),
            json!({"aud": ["tandem", "other"]}),
            json!({"azp": "other"}),
            json!({"nonce": null}),
            json!({"sub": ""}),
            json!({"exp": 1_000}),
            json!({"exp": null}),
            json!({"nbf": 87_400}),
            json!({"auth_time": 500}),
        ] {
            assert!(verify("HS256", "secret", &changes).is_err(), "{changes}");
        }
        for (alg, secret) in [("HS256", "other"), ("none", "secret"), ("RS256", "secret")] {
            assert!(verify(alg, secret, &json!({})).is_err(), "{alg}");
        }
    }

    // Goal: an address counts unless the provider says that it is not verified.
    #[test]
    fn an_unverified_address_is_known() {
        for (mark, is_unverified) in [
            (json!(false), true),
            (json!("false"), true),
            (json!(true), false),
            (json!(null), false),
        ] {
            let claims = verify("HS256", "secret", &json!({"email_verified": mark})).unwrap();
            assert_eq!(
                (claims.is_unverified("email"), claims.is_unverified("groups")),
                (is_unverified, false)
            );
        }
    }

    // Goal: roles are found in each form that the common providers give them.
    #[test]
    fn roles_stand_in_any_claim() {
        let Value::Object(all) = json!({
            "groups": ["a", "b"],
            "role": "c",
            "realm_access": {"roles": ["d"]},
            "resource_access": {"tandem.example": {"roles": ["e"]}},
            "https://example.net/roles": ["f"],
            "urn:roles": {"g": {"1": "org"}},
            "_claim_names": {"wids": "src1"},
        }) else {
            unreachable!()
        };
        let claims = Claims { subject: String::new(), all };
        for (claim, expected) in [
            ("groups", "a b"),
            ("role", "c"),
            ("realm_access.roles", "d"),
            ("resource_access.tandem.example.roles", "e"),
            ("https://example.net/roles", "f"),
            ("urn:roles", "g"),
            ("role.none", ""),
        ] {
            assert_eq!(claims.values(claim).join(" "), expected, "{claim}");
        }
        assert!(claims.is_left_out("wids") && !claims.is_left_out("groups"));
    }
}
