//! Converts the keys of an encrypted leg. No error shows a key.

use tandem_proto::relay::v1::{Srtp, SrtpKey, SrtpSuite};
use tandem_rtp::srtp::{KeyOptions, MasterKey, SrtpDescription, SrtpKeys, StreamStart, Suite};

/// What the owner wants of this process, which has the given `incarnation`.
pub(super) fn description(srtp: &Srtp, incarnation: &str) -> Result<SrtpDescription, String> {
    let key = |field: &str, key: &Option<SrtpKey>| {
        key.as_ref().map(key_from).transpose().map_err(|error| format!("srtp.{field}.{error}"))
    };
    let keys = SrtpKeys {
        sending: key("sending", &srtp.sending)?,
        receiving: key("receiving", &srtp.receiving)?,
    };
    let is_named = srtp.continues_in == incarnation;
    let start = if is_named { StreamStart::Continued } else { StreamStart::Drawn };
    let random = getrandom::u64().map_err(|error| {
        format!("the system gives no random numbers: {error}; use another relay")
    })?;
    Ok(SrtpDescription { keys, start, random })
}

/// A session's keys, for a reply.
pub(super) fn keys_to(keys: SrtpKeys) -> Srtp {
    Srtp {
        sending: keys.sending.as_ref().map(key_to),
        receiving: keys.receiving.as_ref().map(key_to),
        continues_in: String::new(),
    }
}

fn key_to(key: &MasterKey) -> SrtpKey {
    let KeyOptions { further, derivation_rate_log2, has_plain_rtcp } = key.options();
    SrtpKey {
        suite: suite_to(key.suite()).into(),
        key: key.key_and_salt().to_vec().into(),
        mki: key.mki().to_vec().into(),
        further: further.iter().map(key_to).collect(),
        derivation_rate_log2: (*derivation_rate_log2).into(),
        plain_rtcp: *has_plain_rtcp,
    }
}

fn key_from(key: &SrtpKey) -> Result<MasterKey, String> {
    let options = KeyOptions {
        further: key.further.iter().map(bare_key_from).collect::<Result<_, _>>()?,
        derivation_rate_log2: key.derivation_rate_log2.try_into().unwrap_or(u8::MAX),
        has_plain_rtcp: key.plain_rtcp,
    };
    bare_key_from(key)?.with_options(options).map_err(|error| error.to_string())
}

fn bare_key_from(key: &SrtpKey) -> Result<MasterKey, String> {
    let suite = Suite::ALL.into_iter().find(|suite| suite_to(*suite) == key.suite());
    let suite = suite.ok_or("suite is missing, or unknown to this relay")?;
    MasterKey::new(suite, &key.key, &key.mki).map_err(|error| error.to_string())
}

fn suite_to(suite: Suite) -> SrtpSuite {
    match suite {
        Suite::Aes128CmSha1_80 => SrtpSuite::AesCm128HmacSha180,
        Suite::Aes128CmSha1_32 => SrtpSuite::AesCm128HmacSha132,
        Suite::Aes256CmSha1_80 => SrtpSuite::Aes256CmHmacSha180,
        Suite::Aes256CmSha1_32 => SrtpSuite::Aes256CmHmacSha132,
        Suite::Aes128Gcm => SrtpSuite::AeadAes128Gcm,
        Suite::Aes256Gcm => SrtpSuite::AeadAes256Gcm,
    }
}
