//! Checks the address of a storage, as an operator gives it.

use tandem_cluster::recording::storage::{Addressing, Place};
use url::Url;

use crate::outbound::check_scheme;

/// A storage's endpoint, region, bucket, prefix, key id or secret key, in bytes.
/// At the limit: refused.
pub const SETTING_BYTES_MAX: usize = 255;
/// Servers that have no regions take this one.
pub const DEFAULT_REGION: &str = "us-east-1";

/// The place in its usual spelling: the endpoint without a final slash, and the prefix with one.
///
/// # Errors
/// Which part is wrong, and how it should look.
pub fn checked(place: &Place) -> Result<Place, String> {
    let is_of = |text: &str, others: &str| {
        text.len() <= SETTING_BYTES_MAX
            && text.chars().all(|letter| letter.is_ascii_alphanumeric() || others.contains(letter))
    };
    let endpoint = endpoint(&place.endpoint, place.addressing)?;
    if !is_of(&place.bucket, "._-") || place.bucket.trim_matches('.').is_empty() {
        return Err("the bucket must be a name of letters, digits, dots and hyphens, as \"calls\"; give a folder in it as the prefix".into());
    }
    if !is_of(&place.region, "_-") || place.region.is_empty() {
        return Err(
            "the region must be a name of letters, digits and hyphens, as \"eu-west-2\"".into()
        );
    }
    let folders: Vec<&str> = place.prefix.split('/').filter(|name| !name.is_empty()).collect();
    if !is_of(&place.prefix, "._-/") || folders.iter().any(|name| matches!(*name, "." | "..")) {
        return Err(format!(
            "the prefix must be a path of at most {SETTING_BYTES_MAX} letters, digits, dots, hyphens and underscores, as \"center/london\""
        ));
    }
    let prefix = folders.iter().flat_map(|name| [*name, "/"]).collect();
    Ok(Place { endpoint, prefix, ..place.clone() })
}

fn endpoint(text: &str, addressing: Addressing) -> Result<String, String> {
    let is_bare = |url: &Url| {
        url.path() == "/"
            && url.query().is_none()
            && url.fragment().is_none()
            && url.username().is_empty()
            && url.password().is_none()
    };
    let url = Url::parse(text).ok().filter(|url| text.len() <= SETTING_BYTES_MAX && is_bare(url));
    let parsed = url.and_then(|url| Some((url.as_str().parse::<hyper::Uri>().ok()?, url)));
    let (uri, url) = parsed.ok_or(
        "the endpoint must be https:// and the server's address, without the bucket or a password, as \"https://s3.eu-west-2.amazonaws.com\"",
    )?;
    check_scheme(&uri).map_err(|why| format!("the endpoint is refused: {why}"))?;
    if addressing == Addressing::Host && url.domain().is_none() {
        return Err("an endpoint that is an IP address needs the addressing \"path\"".into());
    }
    Ok(url.as_str().trim_end_matches('/').to_owned())
}

/// # Errors
/// When the key id or the secret key cannot be one. The text does not repeat it.
pub fn check_credential(what: &str, text: &str) -> Result<(), String> {
    let fits = (1..=SETTING_BYTES_MAX).contains(&text.len());
    if fits && text.chars().all(|letter| letter.is_ascii_graphic()) {
        return Ok(());
    }
    Err(format!(
        "the {what} must be one line of 1 to {SETTING_BYTES_MAX} ASCII characters without spaces"
    ))
}
