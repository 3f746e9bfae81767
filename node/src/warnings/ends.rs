//! Warns of tokens and certificates whose time is nearly over. All times are Unix times.

use tandem_proto::api::v1::Warning;

use super::kind::Kind;

const DAY_S: i64 = 86_400;
const TOKEN_NOTICE_DAYS: i64 = 14;
/// A warning must not clear at the moment when the program stops working. After this long, nobody has missed the token.
const TOKEN_MISSED_DAYS: i64 = 7;
/// A carrier's authority may take weeks to issue a new one.
const CERTIFICATE_NOTICE_DAYS: i64 = 30;

/// A certificate that a node or its relay has in use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Certificate {
    Node,
    Authority,
    Relay,
    RelaysAuthority,
    Web,
    Sip,
}

impl Certificate {
    const fn words(self) -> &'static str {
        match self {
            Self::Node => "the certificate",
            Self::Authority => "an authority in [tls]",
            Self::Relay => "the certificate of the relay",
            Self::RelaysAuthority => "an authority of the relay",
            Self::Web => "the certificate in [web] cert",
            Self::Sip => "the certificate in [sip] cert",
        }
    }

    const fn remedy(self) -> &'static str {
        match self {
            Self::Node | Self::Relay => "see \"Renew certificates\" in the manual",
            Self::Authority | Self::RelaysAuthority => {
                "see \"Replace the authority\" in the manual"
            }
            Self::Web | Self::Sip => "replace its files, which needs no restart",
        }
    }
}

fn ending(ends_s: i64, now_s: i64) -> String {
    let verb = if ends_s > now_s { "ends" } else { "ended" };
    match jiff::Timestamp::from_second(ends_s) {
        Ok(time) => format!("{verb} at {time}"),
        Err(_) => format!("{verb} at the Unix time {ends_s}"),
    }
}

pub(super) fn of_certificates(node: &str, ends: &[(Certificate, i64)], now_s: i64) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for &(certificate, ends_s) in ends {
        if ends_s.saturating_sub(now_s) < CERTIFICATE_NOTICE_DAYS * DAY_S {
            let (what, remedy) = (certificate.words(), certificate.remedy());
            let message = format!("{what} of node {node} {}; {remedy}", ending(ends_s, now_s));
            warnings.push(Kind::Certificate.of_node(node, message));
        }
    }
    warnings
}

/// One warning for all tokens. It names none, because viewers see it, and only administrators may list tokens.
pub(super) fn of_tokens(ends_s: &[i64], now_s: i64) -> Option<Warning> {
    let near = now_s - TOKEN_MISSED_DAYS * DAY_S..now_s + TOKEN_NOTICE_DAYS * DAY_S;
    let near: Vec<i64> = ends_s.iter().copied().filter(|end| near.contains(end)).collect();
    let first = ending(*near.iter().min()?, now_s);
    let what = match near.len() {
        1 => format!("a token {first}"),
        count => format!("{count} tokens are near their end, and the first {first}"),
    };
    Some(Kind::Token.of_cluster(format!(
        "{what}; find it with `tandem token list`, give its program a new one, and revoke it"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2026-01-01.
    const NOW_S: i64 = 1_767_225_600;

    // Goal: a token is warned of from two weeks before its end until a week after it.
    #[test]
    fn a_token_ends() {
        let said = |days: &[i64]| {
            let ends: Vec<i64> = days.iter().map(|days| NOW_S + days * DAY_S).collect();
            of_tokens(&ends, NOW_S).map(|warning| warning.message).unwrap_or_default()
        };
        assert_eq!(said(&[365, 14, -8]), "");
        assert!(said(&[365, 13]).starts_with("a token ends at 2026-01-14T00:00:00Z;"));
        assert!(said(&[1, -1]).starts_with("2 tokens are near their end, and the first ended at"));
    }

    // Goal: each kind of certificate is warned of from 30 days before its end, and still after it.
    #[test]
    fn a_certificate_ends() {
        for certificate in [
            Certificate::Node,
            Certificate::Authority,
            Certificate::Relay,
            Certificate::RelaysAuthority,
            Certificate::Web,
            Certificate::Sip,
        ] {
            let ends = [i64::MAX, NOW_S + 30 * DAY_S, NOW_S + 29 * DAY_S, NOW_S - 400 * DAY_S];
            let found = of_certificates("lon-1", &ends.map(|end| (certificate, end)), NOW_S);
            assert_eq!(found.len(), 2, "{found:?}");
            let expected = format!("{} of node lon-1 ends at 2026-01-30", certificate.words());
            assert!(found[0].message.starts_with(&expected), "{found:?}");
            assert!(found[1].message.contains("ended at"), "{found:?}");
        }
    }
}
