//! Why a change of users, tokens, hosts or webhooks is refused.

use serde::{Deserialize, Serialize};
use tandem_routing::name::Name;

/// Why a change of access is refused. Stored, so only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum AccessRejection {
    #[error("the tenant has been removed meanwhile; `tandem tenant list` shows the tenants")]
    TenantMustExist,
    #[error(
        "there is no user {0}; somebody who is limited to a tenant needs --tenant, and `tandem user list` shows who has a password"
    )]
    UserMustExist(String),
    #[error(
        "there is no token {0}; `tandem token list` shows the tokens, and a tenant's token needs --tenant"
    )]
    TokenMustExist(Name),
    #[error("there is a token {0} already; choose another name, or revoke that one first")]
    TokenMustBeNew(String),
    #[error(
        "there is no webhook {0}; `tandem webhook list` shows the webhooks, and a tenant's webhook needs --tenant"
    )]
    WebhookMustExist(Name),
    #[error("{0} is not among this tenant's hosts; `tandem host list` shows them")]
    HostMustExist(String),
    #[error("{user} sends requests to {host}; change or remove it first")]
    HostMustBeUnused { host: String, user: String },
    #[error("the password or the second factor has just been changed; sign in again")]
    SignInMustBeCurrent,
    #[error("this code has been used already; wait for the next one")]
    CodeMustBeNew,
    #[error(
        "sign-on has just been changed or switched off; begin again, or sign in with a password"
    )]
    ProviderMustExist,
    #[error(
        "this credential is limited to one tenant, and the change is about something else; ask the cluster's administrator"
    )]
    ChangeMustStayInTenant,
    #[error(
        "{0} is not one of this tenant's numbers; only the cluster's administrator adds called numbers"
    )]
    NumberMustBeGiven(Name),
    #[error(
        "only the cluster's administrator lets agent {0} serve another tenant; leave `abroad` as it is"
    )]
    AgentMustNotBeLent(Name),
    #[error(
        "this tenant may not send requests to {0}; the cluster's administrator allows that with `tandem host put`"
    )]
    HostMustBeAllowed(String),
    #[error(
        "the name {0} has a plus, which in a SIP user parts the tenant from the name; choose a name without one"
    )]
    NameMustBePlain(Name),
    #[error(
        "only the cluster's administrator removes called numbers; let {0} lead to another queue, or keep it in your files"
    )]
    NumberMustStay(Name),
    #[error(
        "a tenant's own credentials can give it {limit} {what}, and it has so many; remove some, or ask the cluster's administrator"
    )]
    ShareMustHaveRoom { what: String, limit: u64 },
    #[error(
        "this user's password was given with too many wrong codes, so somebody else may know it; an administrator sets a new one with `tandem user password`"
    )]
    UserMustNotBeLocked,
    #[error(
        "the cluster's administrator pays for the trunks, and alone decides what may be called; ask them to add {value} to {key}"
    )]
    OutsideCallsMustBeGiven { key: String, value: String },
    #[error(
        "the cluster was restored or recovered, and may have credentials that were revoked since; none works until an operator runs `tandem cluster confirm-restore`"
    )]
    RestoreMustBeConfirmed,
    #[error(
        "the cluster's administrator pays for the trunks, and alone lifts a bar or raises a limit of outside calls; keep {0} as it is, or ask them"
    )]
    OutsideRuleMustStay(String),
    #[error(
        "{0} is not one of this tenant's called numbers, so only the cluster's administrator lets emergency calls show it; ask them to set emergency_shown_number"
    )]
    ShownNumberMustBeGiven(String),
}
