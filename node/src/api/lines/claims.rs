//! What a tenant's site says of a widget's visitor, in a JSON Web Token that it has signed (RFC 7519).

use std::collections::BTreeMap;

use base64::{
    Engine,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use ring::signature::{self, UnparsedPublicKey, VerificationAlgorithm};
use serde::Deserialize;
use serde_json::Value;
use tandem_callcontrol::io::WidgetCall;
use tandem_flow::{
    limits::{ATTRIBUTE_LEN_MAX, ATTRIBUTES_MAX},
    trail::Personal,
};
use tandem_form::card::has_card_number_under;
use tandem_routing::{
    name::{CallerNumber, Name},
    settings::{KeyKind, Syntax},
    time::UtcMillis,
};

/// Bytes of the token in which a site says who a widget's visitor is.
/// At the limit: INVALID_ARGUMENT.
const CLAIMS_BYTES_MAX: usize = 8_192;
/// Whoever has a token can call as that visitor, so it must end within a day.
const VALID_S_MAX: f64 = 86_400.0;
/// How far the site's clock may be ahead of ours, in seconds.
const CLOCK_SKEW_S_MAX: f64 = 300.0;

/// Why a token is refused. No text repeats what it says, because that is personal data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refusal {
    #[error(
        "this is no JWT of at most {CLAIMS_BYTES_MAX} bytes; give it in its compact form, with two dots"
    )]
    Unreadable,
    #[error(
        "no key of this widget has signed it; sign by EdDSA, ES256 or RS256, and name the key with `tandem widget put --key`"
    )]
    Unsigned,
    #[error("it is not for this widget; put the widget's number into `aud`")]
    OtherAudience,
    #[error(
        "it is not valid now; give it an `exp` within the next day, and compare the clocks of site and node"
    )]
    NotValidNow,
    #[error("`phone_number` is no international number; write it as +442079460000")]
    NoNumber,
    #[error(
        "`attributes` must be at most {ATTRIBUTES_MAX} texts or numbers, each of one line and at most {ATTRIBUTE_LEN_MAX} characters"
    )]
    BadAttributes,
}

#[derive(Deserialize)]
struct Head {
    alg: String,
    /// Extensions that must be understood (RFC 7515 section 4.1.11). We know none.
    crit: Option<Value>,
}

#[derive(Deserialize)]
struct Claims {
    #[serde(default)]
    aud: Value,
    exp: Option<f64>,
    nbf: Option<f64>,
    #[serde(default)]
    phone_number: Value,
    #[serde(default)]
    attributes: Value,
}

/// The call of a visitor who has this token.
pub(super) fn read(
    token: &str,
    called: Name,
    keys: &[String],
    now: UtcMillis,
) -> Result<WidgetCall, Refusal> {
    let claims = signed_claims(token, keys)?;
    let audiences = claims.aud.as_array().map_or(std::slice::from_ref(&claims.aud), Vec::as_slice);
    if !audiences.iter().filter_map(text_of).any(|audience| audience == called.as_str()) {
        return Err(Refusal::OtherAudience);
    }
    let now_s = now.0 as f64 / 1_000.0;
    let has_begun = claims.nbf.is_none_or(|begin| begin <= now_s + CLOCK_SKEW_S_MAX);
    if !has_begun
        || !claims
            .exp
            .is_some_and(|end| now_s < end && end <= now_s + VALID_S_MAX + CLOCK_SKEW_S_MAX)
    {
        return Err(Refusal::NotValidNow);
    }
    Ok(WidgetCall {
        called,
        caller: caller(&claims.phone_number)?,
        attributes: attributes(&claims.attributes)?,
    })
}

/// Drops the attributes that hold the number of a payment card. The visitor is still known by the rest.
pub(super) fn drop_cards(call: &mut WidgetCall) {
    let count = call.attributes.len();
    call.attributes.retain(|name, value| !has_card_number_under(name, &value.0));
    if call.attributes.len() < count {
        tracing::warn!(widget = %call.called, "a visitor's attribute is dropped, because it holds the number of a payment card");
    }
}

fn signed_claims(token: &str, keys: &[String]) -> Result<Claims, Refusal> {
    let decode = |part: &str| URL_SAFE_NO_PAD.decode(part.trim_end_matches('=')).ok();
    let split = || {
        let (signed, signature) = token.trim().rsplit_once('.')?;
        let (head, payload) = signed.split_once('.')?;
        let head: Head = serde_json::from_slice(&decode(head)?).ok()?;
        head.crit.is_none().then_some((signed, decode(signature)?, head, decode(payload)?))
    };
    if token.len() > CLAIMS_BYTES_MAX {
        return Err(Refusal::Unreadable);
    }
    let (signed, signature, head, payload) = split().ok_or(Refusal::Unreadable)?;
    let is_signer = |key: &String| {
        let (Some(kind), Ok(der)) = (KeyKind::of(key), STANDARD.decode(key)) else { return false };
        // The key decides on the algorithm, and the token can only agree (RFC 8725 section 3.1).
        let algorithm: &dyn VerificationAlgorithm = match (kind, head.alg.as_str()) {
            (KeyKind::Ed25519, "EdDSA" | "Ed25519") => &signature::ED25519,
            (KeyKind::P256, "ES256") => &signature::ECDSA_P256_SHA256_FIXED,
            (KeyKind::Rsa, "RS256") => &signature::RSA_PKCS1_2048_8192_SHA256,
            _ => return false,
        };
        let key = UnparsedPublicKey::new(algorithm, der.get(kind.head_len()..).unwrap_or_default());
        key.verify(signed.as_bytes(), &signature).is_ok()
    };
    if !keys.iter().any(is_signer) {
        return Err(Refusal::Unsigned);
    }
    serde_json::from_slice(&payload).map_err(|_| Refusal::Unreadable)
}

/// Sites write ids as numbers, too.
fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

fn caller(claim: &Value) -> Result<CallerNumber, Refusal> {
    let written = if claim.is_null() { "" } else { claim.as_str().ok_or(Refusal::NoNumber)? };
    // "(0)" marks a digit that is dialled only within the country.
    let number = written.replace("(0)", "").replace([' ', '-', '.', '(', ')'], "");
    if number.is_empty() || Syntax::Number.allows(&number) {
        Ok(CallerNumber::new(&number))
    } else {
        Err(Refusal::NoNumber)
    }
}

fn attributes(claim: &Value) -> Result<BTreeMap<String, Personal>, Refusal> {
    if claim.is_null() {
        return Ok(BTreeMap::new());
    }
    let all = claim
        .as_object()
        .filter(|all| all.len() <= ATTRIBUTES_MAX)
        .ok_or(Refusal::BadAttributes)?;
    let is_plain = |text: &String| {
        text.chars().count() <= ATTRIBUTE_LEN_MAX && !text.contains(char::is_control)
    };
    let read = |(name, value): (&String, &Value)| {
        let value = text_of(value).filter(|value| is_plain(name) && is_plain(value));
        Ok((name.clone(), Personal(value.ok_or(Refusal::BadAttributes)?)))
    };
    all.iter().filter(|(_, value)| !value.is_null()).map(read).collect()
}

#[cfg(test)]
mod tests {
    use ring::signature::{Ed25519KeyPair, KeyPair};
    use serde_json::json;

    use super::*;

    fn pair(seed: u8) -> Ed25519KeyPair {
        Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap()
    }

    fn token(seed: u8, alg: &str, changes: &Value) -> String {
        let mut claims = json!({"aud": "2000", "exp": 2_000});
        claims.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        let signed = [json!({"alg": alg}), claims]
            .map(|part| URL_SAFE_NO_PAD.encode(part.to_string()))
            .join(".");
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(pair(seed).sign(signed.as_bytes())))
    }

    fn call_with(token: &str) -> Result<WidgetCall, Refusal> {
        let key = format!("MCowBQYDK2VwAyEA{}", STANDARD.encode(pair(1).public_key()));
        read(token, "2000".parse().unwrap(), &[key], UtcMillis(1_000_000))
    }

    // Goal: a visitor loses the attributes with a card's number, and no others.
    #[test]
    fn a_visitor_brings_no_card() {
        let known = json!({"attributes": {"account": 17, "payment": "5105 1051 0510 5100", "5105105105105100": true}});
        let mut call = call_with(&token(1, "EdDSA", &known)).unwrap();
        drop_cards(&mut call);
        assert_eq!(call.attributes, [("account".to_owned(), Personal("17".to_owned()))].into());
    }

    // Goal: a number and attributes count as sites write them, and each thing that is wrong with a token has its reason.
    #[test]
    fn only_what_the_site_has_signed_is_believed() {
        let known = json!({"aud": [2000], "phone_number": "+44 (0)20 7946-0000", "attributes": {"account": 17, "plan": null}});
        let call = call_with(&token(1, "EdDSA", &known)).unwrap();
        assert_eq!(call.caller.expose(), "+442079460000");
        assert_eq!(call.attributes, [("account".to_owned(), Personal("17".to_owned()))].into());
        for (seed, alg) in [(2, "EdDSA"), (1, "none"), (1, "HS256")] {
            assert_eq!(
                call_with(&token(seed, alg, &known)).err(),
                Some(Refusal::Unsigned),
                "{alg}"
            );
        }
        for (changes, refusal) in [
            (json!({"aud": "2001"}), Refusal::OtherAudience),
            (json!({"exp": 1_000}), Refusal::NotValidNow),
            (json!({"exp": null}), Refusal::NotValidNow),
            (json!({"exp": 2_000_000}), Refusal::NotValidNow),
            (json!({"nbf": 1_500}), Refusal::NotValidNow),
            (json!({"phone_number": "020 7946 0000"}), Refusal::NoNumber),
            (json!({"attributes": {"a": "two\nlines"}}), Refusal::BadAttributes),
            (json!({"attributes": {"a": ["list"]}}), Refusal::BadAttributes),
            (json!({"unused": "x".repeat(CLAIMS_BYTES_MAX)}), Refusal::Unreadable),
        ] {
            assert_eq!(call_with(&token(1, "EdDSA", &changes)).err(), Some(refusal), "{changes}");
        }
    }
}
