//! Who makes a call, and the means by which a node finds that out. `api::gate` uses them for every call.

pub(crate) mod id_token;
pub(crate) mod notes;
pub(crate) mod passwords;
pub(crate) mod provider;
pub(crate) mod rates;
pub(crate) mod revocation;
pub(crate) mod rules;

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use tandem_cluster::{
    access::{Author, Grant, Proof, Purview, Right, Role, Token, TokenDigest},
    ids::TenantId,
};
use tandem_routing::time::UtcMillis;

use crate::entropy::random_bytes;

/// Every token begins so, which lets scanners find one that has leaked.
const TOKEN_PREFIX: &str = "tandem_";
/// Behind the prefix stand 256 random bits.
const TOKEN_DIGITS: usize = 43;

/// A new token, and the digest by which it is stored.
pub(crate) fn new_token() -> (String, TokenDigest) {
    let token = format!("{TOKEN_PREFIX}{}", random_text());
    let digest = TokenDigest::of(&token);
    (token, digest)
}

/// 256 random bits, in letters that may stand in a URL.
pub(crate) fn random_text() -> String {
    URL_SAFE_NO_PAD.encode(random_bytes::<32>())
}

pub(crate) fn is_token(text: &str) -> bool {
    text.strip_prefix(TOKEN_PREFIX).is_some_and(|digits| digits.len() == TOKEN_DIGITS)
}

/// Who makes a call, and what they may do.
#[derive(Debug, Clone)]
pub(crate) struct Caller {
    pub(crate) author: Author,
    /// `None` before somebody has signed in.
    pub(crate) grant: Option<Grant>,
    /// The token that they have shown, and its end.
    pub(crate) token: Option<(TokenDigest, UtcMillis)>,
}

impl Caller {
    pub(crate) fn nobody() -> Self {
        let author =
            Author { tenant: TenantId::CLUSTER, proof: Proof::Nothing, name: String::new() };
        Self { author, grant: None, token: None }
    }

    /// The operator's certificate may do everything: it is the way in when all else fails.
    pub(crate) fn operator(name: &str) -> Self {
        let tenant = TenantId::CLUSTER;
        let grant = Grant {
            role: Role::Admin,
            tenant,
            agent: None,
            rights: Right::ALL.into(),
            purview: None,
        };
        let author = Author { tenant, proof: Proof::Certificate, name: name.to_owned() };
        Self { author, grant: Some(grant), token: None }
    }

    pub(crate) fn holder_of(token: &Token) -> Self {
        let (author, grant) = (token.holder.clone(), Some(token.grant.clone()));
        Self { author, grant, token: Some((token.digest, token.expires)) }
    }

    pub(crate) fn role(&self) -> Option<Role> {
        self.grant.as_ref().map(|grant| grant.role)
    }

    pub(crate) fn has(&self, right: Right) -> bool {
        self.grant.as_ref().is_some_and(|grant| grant.rights.contains(&right))
    }

    pub(crate) fn purview(&self) -> Option<&Purview> {
        self.grant.as_ref()?.purview.as_ref()
    }

    /// The only tenant that they reach. An agent, a wallboard and a purview are always somebody's: without a tenant, the
    /// default one's.
    pub(crate) fn limit(&self) -> Option<TenantId> {
        let has_tenant =
            matches!(self.role(), Some(Role::Agent | Role::Wallboard)) || self.purview().is_some();
        self.author.limit().or(has_tenant.then_some(TenantId::DEFAULT))
    }
}
