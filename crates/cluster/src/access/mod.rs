//! Who may use the cluster, and which outside hosts it may reach for them.
//!
//! This file has the rows and commands, and `apply` carries the commands out. [`bounds`] says what the administrator of
//! one tenant may not configure. Nodes check passwords and tokens: the machine sees only digests and sealed secrets.

mod apply;
pub mod bounds;
mod creators;
mod grant;
mod identities;
mod later;
mod reach;
mod rejection;
mod rows;

use std::{collections::BTreeSet, fmt};

use serde::{Deserialize, Serialize};
use tandem_routing::{name::Name, time::UtcMillis};

pub use self::{
    creators::TokenCreator,
    grant::{Grant, Purview, Right, Role},
    identities::{FormerTenant, Hire},
    rejection::AccessRejection,
    rows::{
        AllowedHost, Delivery, Provider, RoleRule, SecondFactor, Token, User, VersionAuthors,
        WebAddress, Webhook, WebhookHeader, WrongCodes,
    },
};
use crate::{audit::Note, command::Command, feed::At, ids::TenantId, seal::Sealed};

/// How somebody proved who they are. Appended to, never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Proof {
    /// They did not.
    Nothing,
    Certificate,
    Token,
    Password,
    SignOn,
    /// The cluster acts for a schedule of rebalance plans or of drills.
    Schedule,
    /// A node ends a step of a drill.
    Drill,
    /// A supervisor's phone has dialled a feature code.
    Phone,
}

/// Who makes a call, as their credential says.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Author {
    /// The tenant to which they are limited, or [`TenantId::CLUSTER`]. Each has its own names.
    pub tenant: TenantId,
    pub proof: Proof,
    pub name: String,
}

impl Author {
    /// The tenant to which they are limited.
    #[must_use]
    pub fn limit(&self) -> Option<TenantId> {
        (self.tenant != TenantId::CLUSTER).then_some(self.tenant)
    }

    /// The idempotency key under which the log remembers a key of theirs. Nobody can use up another's key, or get the
    /// reply that is stored under it. Certificates share their keys, as they did in earlier releases.
    #[must_use]
    pub fn own_key(&self, key: String) -> String {
        if self.proof == Proof::Certificate {
            return key;
        }
        let digest = TokenDigest::of(&format!("{self}\0{key}")).0;
        let digits = hex::encode(&digest[..16]);
        format!("{}/{digits}", self.tenant)
    }

    /// The tenant in a key that [`Self::own_key`] has made.
    pub(crate) fn tenant_of_key(key: &str) -> Option<TenantId> {
        key.strip_prefix("tenant_")?.split_once('/')?.0.parse().ok().map(TenantId)
    }

    /// Somebody whom the identity provider vouches for. People can often change their name there, so the subject,
    /// which never changes, is part of it.
    #[must_use]
    pub fn signed_on(tenant: TenantId, name: &str, subject: &str) -> Self {
        Self { tenant, proof: Proof::SignOn, name: format!("{name} <{subject}>") }
    }

    /// True when a reader is limited to a tenant, and this author is not one of its own people.
    #[must_use]
    pub fn is_staff_to(&self, limit: Option<TenantId>) -> bool {
        limit.is_some_and(|own| self.tenant != own) && self.proof != Proof::Nothing
    }

    /// A tenant learns that the cluster's staff has acted, but not the names with which they sign in.
    #[must_use]
    pub fn seen_from(&self, limit: Option<TenantId>) -> Self {
        let name = if self.is_staff_to(limit) { "of the cluster" } else { &self.name };
        Self { name: name.to_owned(), ..*self }
    }

    /// True when this is their name, or their subject at the identity provider.
    #[must_use]
    pub fn is_called(&self, asked: &str) -> bool {
        let parts = self.name.strip_suffix('>').and_then(|both| both.rsplit_once(" <"));
        self.name.eq_ignore_ascii_case(asked)
            || parts
                .is_some_and(|(name, subject)| name.eq_ignore_ascii_case(asked) || subject == asked)
    }
}

impl fmt::Display for Author {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.proof {
            Proof::Nothing => return f.write_str("nobody"),
            Proof::Certificate => "certificate",
            Proof::Token => "token",
            Proof::Password => "user",
            Proof::SignOn => "sign-on",
            Proof::Schedule => "schedule",
            Proof::Drill => "drill",
            Proof::Phone => "phone",
        };
        write!(f, "{kind} {}", self.name)
    }
}

/// The SHA-256 of a token. The token itself is stored nowhere.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct TokenDigest(pub [u8; 32]);

impl TokenDigest {
    #[must_use]
    pub fn of(token: &str) -> Self {
        use sha2::Digest;
        Self(sha2::Sha256::digest(token).into())
    }
}

impl fmt::Debug for TokenDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenDigest(…)")
    }
}

/// A user by tenant and name.
pub type UserKey = (TenantId, String);

/// A command of a person or a program. Carrying it out makes one record of the audit (X3).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attributed {
    pub origin: Origin,
    pub command: Command,
}

/// Who asked for a command, and how.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    pub author: Author,
    /// The call of the API, as `Queues.Put`.
    pub call: String,
    /// The network address from which it came.
    pub source: String,
    /// The proposer's clock. It counts only while the log has no wall time.
    pub utc: UtcMillis,
}

/// Changes of users, tokens, hosts and webhooks. Appended to, never reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccessCommand {
    /// Creates a user or changes their grant. Without a password, they keep theirs.
    PutUser {
        name: String,
        grant: Grant,
        password: Option<Sealed>,
    },
    /// Removes a user, and revokes the tokens that they have created. From machine version 30 on, a name that no user has
    /// means somebody who has signed on.
    RemoveUser(UserKey),
    /// Ends the user's sessions, except the one that asked for the change.
    SetPassword {
        user: UserKey,
        password: Sealed,
        keep: Option<TokenDigest>,
    },
    SetSecondFactor {
        user: UserKey,
        factor: Option<SecondFactor>,
    },
    /// Opens a session. The proposer has checked the password that was sealed with this nonce, and the code of this
    /// time step.
    SignIn {
        user: UserKey,
        password_nonce: [u8; 24],
        code_step: Option<u64>,
        session: TokenDigest,
    },
    /// Stores a program's token, or the session of somebody whom the identity provider vouches for.
    PutToken(Token),
    RevokeToken {
        tenant: TenantId,
        name: Name,
    },
    SignOut(TokenDigest),
    /// Ends the sessions of a user, or of somebody who signed on under this name or subject.
    EndSessions(UserKey),
    SetProvider(Option<Provider>),
    /// Allows a host. Without a token, it keeps the one that it has.
    PutHost(AllowedHost),
    RemoveHost {
        tenant: TenantId,
        host: String,
    },
    PutWebhook(WebhookSpec),
    RemoveWebhook {
        tenant: TenantId,
        name: Name,
    },
    /// The leader says how far it has sent.
    ReportDeliveries(Vec<DeliveryReport>),
    /// Sets the address at which browsers reach the proposer.
    SetWebAddress(Option<String>),
    /// Records something in the audit that is no change of the state.
    Note(Note),
    /// Somebody has given the user's password with a wrong one-time code.
    CountWrongCode(UserKey),
    /// Gives a user this second factor, and ends their other sessions, which were opened without it.
    ReplaceSecondFactor {
        user: UserKey,
        factor: SecondFactor,
        keep: Option<TokenDigest>,
    },
    /// Puts a webhook, and sets or removes its header. [`Self::PutWebhook`] keeps the header while the host stays.
    PutWebhookWithHeader(WebhookSpec, Option<SealedHeader>),
    /// Like [`Self::RemoveUser`], but their tokens go on.
    RemoveUserKeepingTokens(UserKey),
}

/// A header of HTTP whose value is a secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedHeader {
    pub name: String,
    pub value: Sealed,
}

/// What an administrator says of a webhook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookSpec {
    /// The tenant that it names, or [`TenantId::CLUSTER`] for none.
    pub tenant: TenantId,
    pub name: Name,
    pub url: String,
    /// Kinds of events; empty means all.
    pub kinds: BTreeSet<String>,
    pub terms: BTreeSet<WebhookTerm>,
    pub secret: NewSecret,
    /// Where to begin. Without it a new webhook begins now, and an old one goes on.
    pub from: Option<At>,
}

/// What widens or narrows the events of a webhook. Appended to, never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum WebhookTerm {
    /// Events have whole numbers.
    CallerNumbers,
    /// The webhook names no tenant, and has not been given all of them.
    StaysInDefault,
}

impl WebhookTerm {
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::CallerNumbers => Right::CallerNumbers.word(),
            Self::StaysInDefault => "only-default-tenant",
        }
    }
}

/// A secret that the proposer has drawn for a webhook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum NewSecret {
    IfNew(Sealed),
    /// The old secret signs too for a while.
    Replace(Sealed),
}

/// How far a webhook's events have been sent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryReport {
    pub tenant: TenantId,
    pub name: Name,
    /// The [`Webhook::revision`] that the sender went by.
    pub revision: u64,
    pub delivery: Delivery,
}

/// Which secret is sealed. It is part of the context, so that none can stand in for another.
#[derive(Debug, Clone, Copy)]
pub enum SecretKind {
    Password,
    SecondFactor,
    Provider,
    HostToken,
    Webhook,
    WebhookHeader,
    /// What a sign-on remembers while the person is at the identity provider.
    SignOnState,
    MailServer,
}

impl SecretKind {
    /// The context under which this secret of this owner is sealed.
    #[must_use]
    pub fn context(self, tenant: TenantId, name: &str) -> Vec<u8> {
        let kind = match self {
            Self::Password => "password",
            Self::SecondFactor => "second-factor",
            Self::Provider => "provider",
            Self::HostToken => "host-token",
            Self::Webhook => "webhook",
            Self::WebhookHeader => "webhook-header",
            Self::SignOnState => "sign-on",
            Self::MailServer => "mail-server",
        };
        format!("tandem/{kind}/1/{}/{name}", tenant.0).into_bytes()
    }
}

impl AccessCommand {
    /// The secrets in it that are sealed anew for each try.
    pub(crate) fn secrets_mut(&mut self) -> impl Iterator<Item = &mut Sealed> {
        fn of_webhook(spec: &mut WebhookSpec) -> Option<&mut Sealed> {
            let (NewSecret::IfNew(secret) | NewSecret::Replace(secret)) = &mut spec.secret;
            Some(secret)
        }
        let mut second = None;
        let first = match self {
            Self::PutUser { password, .. } => password.as_mut(),
            Self::SetPassword { password, .. } => Some(password),
            Self::SetSecondFactor { factor, .. } => {
                factor.as_mut().map(|factor| &mut factor.secret)
            }
            Self::ReplaceSecondFactor { factor, .. } => Some(&mut factor.secret),
            Self::SetProvider(provider) => {
                provider.as_mut().and_then(|provider| provider.client_secret.as_mut())
            }
            Self::PutHost(host) => host.token.as_mut(),
            Self::PutWebhook(spec) => of_webhook(spec),
            Self::PutWebhookWithHeader(spec, header) => {
                second = header.as_mut().map(|header| &mut header.value);
                of_webhook(spec)
            }
            Self::CountWrongCode(_)
            | Self::RemoveUser(_)
            | Self::RemoveUserKeepingTokens(_)
            | Self::SignIn { .. }
            | Self::PutToken(_)
            | Self::RevokeToken { .. }
            | Self::SignOut(_)
            | Self::EndSessions(_)
            | Self::RemoveHost { .. }
            | Self::RemoveWebhook { .. }
            | Self::ReportDeliveries(_)
            | Self::SetWebAddress(_)
            | Self::Note(_) => None,
        };
        first.into_iter().chain(second)
    }
}
