//! `Users`: people who sign in with a password.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use tandem_cluster::{
    access::{AccessCommand, Proof, Role, SecretKind, Token, TokenDigest, User, UserKey},
    ids::TenantId,
    seal::Sealed,
};
use tandem_proto::api::v1 as api;
use tonic::{Request, Response, Status};

use super::show_grant;
use crate::{
    api::Api,
    rpc::users_server::Users,
    view::{
        View,
        paging::{Gathering, Look, Page},
        tenants::tenant_text,
    },
};

/// A user's name, in bytes.
/// At the limit: refused.
const NAME_BYTES_MAX: usize = 128;

type Changed = Result<Response<api::UserChangedReply>, Status>;

/// A user's name as it is stored. Many are e-mail addresses, which people write in any letter case.
pub(super) fn user_name(text: &str) -> Result<String, Status> {
    let is_fit = |byte: u8| byte.is_ascii_alphanumeric() || b"._-+@'".contains(&byte);
    if (1..=NAME_BYTES_MAX).contains(&text.len()) && text.bytes().all(is_fit) {
        return Ok(text.to_ascii_lowercase());
    }
    Err(Status::invalid_argument(format!(
        "a user's name has 1 to {NAME_BYTES_MAX} characters of a-z, 0-9, '.', '_', '-', '+', '@' and the apostrophe"
    )))
}

/// The identity provider's names and subjects may have any characters.
fn check_name_of_person(name: &str) -> Result<(), Status> {
    if name.len() > 4 * NAME_BYTES_MAX {
        return Err(Status::invalid_argument("name is longer than anybody's"));
    }
    Ok(())
}

#[tonic::async_trait]
impl Users for Api {
    async fn list(
        &self,
        request: Request<api::ListUsersRequest>,
    ) -> Result<Response<api::ListUsersReply>, Status> {
        let asked = request.into_inner();
        let tenant = self.tenant_or_cluster(&asked.tenant).await?;
        let read = |token: &str| {
            token
                .split_once('/')
                .and_then(|(tenant, name)| Some((TenantId(tenant.parse().ok()?), name.to_owned())))
        };
        let mut found = Gathering::new(Page::asked(asked.page_size, &asked.page_token, read)?);
        let now = self.core()?.utc();
        let gather = |View { machine, .. }: View<'_>, look: &Look| {
            let show = |row: &User| {
                (tenant == TenantId::CLUSTER || row.grant.tenant == tenant).then(|| api::User {
                    name: row.name.clone(),
                    tenant: tenant_text(machine, row.grant.tenant),
                    grant: show_grant(&row.grant),
                    has_password: row.password.is_some(),
                    has_second_factor: row.second_factor.is_some(),
                    is_locked: machine.is_locked(&(row.grant.tenant, row.name.clone())),
                    sessions: machine
                        .tokens_of(&row.author())
                        .map(|session| u32::from(now < session.expires))
                        .sum(),
                })
            };
            Ok(found.go_on(look, machine.users(), show))
        };
        let (as_of, found) = self.survey("", asked.consistency, gather).await?;
        let next_page_token =
            found.next.map(|(tenant, name)| format!("{}/{name}", tenant.0)).unwrap_or_default();
        Ok(Response::new(api::ListUsersReply {
            as_of: Some(as_of),
            users: found.rows,
            next_page_token,
        }))
    }

    async fn list_sessions(
        &self,
        request: Request<api::ListUsersRequest>,
    ) -> Result<Response<api::ListSessionsReply>, Status> {
        let asked = request.into_inner();
        let tenant = self.tenant_or_cluster(&asked.tenant).await?;
        let read =
            |token: &str| URL_SAFE_NO_PAD.decode(token).ok()?.try_into().ok().map(TokenDigest);
        let mut found = Gathering::new(Page::asked(asked.page_size, &asked.page_token, read)?);
        let now = self.core()?.utc();
        let gather = |View { machine, .. }: View<'_>, look: &Look| {
            let show = |row: &Token| {
                let is_asked = tenant == TenantId::CLUSTER || row.holder.tenant == tenant;
                (is_asked && row.is_session() && now < row.expires).then(|| api::OpenSession {
                    name: row.holder.name.clone(),
                    tenant: tenant_text(machine, row.holder.tenant),
                    grant: show_grant(&row.grant),
                    way: if row.holder.proof == Proof::SignOn { "sign-on" } else { "password" }
                        .to_owned(),
                    expires_utc_ms: row.expires.0,
                })
            };
            Ok(found.go_on(look, machine.tokens(), show))
        };
        let (as_of, found) = self.survey("", asked.consistency, gather).await?;
        let next_page_token =
            found.next.map(|digest| URL_SAFE_NO_PAD.encode(digest.0)).unwrap_or_default();
        Ok(Response::new(api::ListSessionsReply {
            as_of: Some(as_of),
            sessions: found.rows,
            next_page_token,
        }))
    }

    async fn put(&self, request: Request<api::PutUserRequest>) -> Changed {
        let asked = request.into_inner();
        let name = user_name(&asked.name)?;
        let mut grant = self.grant_for(&asked.name, &asked.tenant, asked.grant.as_ref()).await?;
        let key = (grant.tenant, name.clone());
        let before = self.user(&key).await?;
        let old_grant = before.as_ref().map(|user| &user.grant);
        if let Some(old_grant) = old_grant
            && self.has_safe_access()?
        {
            if !asked.all_teams {
                grant.keep_teams_of(old_grant);
            }
            if !asked.all_queues {
                grant.keep_queues_of(old_grant);
            }
        }
        self.settle_tenants(&mut grant, asked.grant.as_ref(), old_grant)?;
        self.must_be_the_only(&key, grant.role).await?;
        let password = match asked.password.as_str() {
            "" => None,
            password => Some(self.seal_password(&key, password).await?),
        };
        let has_password = password.is_some() || before.is_some_and(|user| user.password.is_some());
        self.propose(
            AccessCommand::PutUser { name, grant, password }.into(),
            asked.idempotency_key,
        )
        .await?;
        Ok(Response::new(api::UserChangedReply { has_password, tokens: Vec::new() }))
    }

    async fn remove(&self, request: Request<api::UserRequest>) -> Changed {
        let asked = request.into_inner();
        check_name_of_person(&asked.name)?;
        // What is no user's name may be that of somebody who has signed on.
        let name = user_name(&asked.name).unwrap_or(asked.name);
        let user = (self.tenant_or_cluster(&asked.tenant).await?, name);
        // The reply must not miss a token that was just created at another node.
        self.catch_up().await?;
        let core = self.core()?;
        let now = core.utc();
        let tokens: Vec<api::Token> = core.view(|replica, _| {
            let working = replica.0.tokens_left_by(&user).filter(|token| now < token.expires);
            let shown = working.map(|token| self.show_token(&replica.0, token, now));
            shown.map(|token| api::Token { creator_removed: true, ..token }).collect()
        });
        // Until the upgrade is finished, no token has a creator, so all are kept anyway.
        let command = if asked.keep_tokens && self.has_safe_access()? {
            AccessCommand::RemoveUserKeepingTokens(user)
        } else {
            AccessCommand::RemoveUser(user)
        };
        self.propose(command.into(), asked.idempotency_key).await?;
        Ok(Response::new(api::UserChangedReply { has_password: false, tokens }))
    }

    async fn set_password(&self, request: Request<api::SetPasswordRequest>) -> Changed {
        let asked = request.into_inner();
        let user = self.user_key(&asked.tenant, &asked.name).await?;
        self.may_become(&user).await?;
        let password = self.seal_password(&user, &asked.password).await?;
        self.change_user(
            AccessCommand::SetPassword { user, password, keep: None },
            asked.idempotency_key,
        )
        .await
    }

    async fn remove_second_factor(&self, request: Request<api::UserRequest>) -> Changed {
        let asked = request.into_inner();
        let user = self.user_key(&asked.tenant, &asked.name).await?;
        self.may_become(&user).await?;
        self.change_user(
            AccessCommand::SetSecondFactor { user, factor: None },
            asked.idempotency_key,
        )
        .await
    }

    async fn end_sessions(&self, request: Request<api::UserRequest>) -> Changed {
        let asked = request.into_inner();
        check_name_of_person(&asked.name)?;
        let person = (self.tenant_or_cluster(&asked.tenant).await?, asked.name);
        self.change_user(AccessCommand::EndSessions(person), asked.idempotency_key).await
    }
}

impl Api {
    async fn user_key(&self, tenant: &str, name: &str) -> Result<UserKey, Status> {
        Ok((self.tenant_or_cluster(tenant).await?, user_name(name)?))
    }

    /// A user as the leader has them.
    pub(super) async fn user(&self, key: &UserKey) -> Result<Option<User>, Status> {
        self.catch_up().await?;
        Ok(self.core()?.view(|replica, _| replica.0.users().get(key).cloned()))
    }

    /// An agent's user without a tenant works in the default one. A namesake there would outlive its removal unnoticed.
    async fn must_be_the_only(&self, (tenant, name): &UserKey, role: Role) -> Result<(), Status> {
        let (other, how) = match (*tenant, role) {
            (TenantId::CLUSTER, Role::Agent) => (TenantId::DEFAULT, "with --tenant default"),
            (TenantId::DEFAULT, _) => (TenantId::CLUSTER, "without --tenant"),
            _ => return Ok(()),
        };
        match self.user(&(other, name.clone())).await? {
            Some(user) if other == TenantId::DEFAULT || user.grant.role == Role::Agent => {
                Err(Status::already_exists(format!(
                    "the tenant default has a user {name} already, who was made {how}; change or remove them that way"
                )))
            }
            _ => Ok(()),
        }
    }

    /// Who sets a user's password can sign in as them, and must not gain a right by that.
    async fn may_become(&self, key: &UserKey) -> Result<(), Status> {
        self.user(key).await?.map_or(Ok(()), |user| self.require_rights_of(&user.grant))
    }

    pub(super) async fn seal_password(
        &self,
        (tenant, name): &UserKey,
        password: &str,
    ) -> Result<Sealed, Status> {
        let hash = self.passwords.hash(password).await?;
        self.seal(&SecretKind::Password.context(*tenant, name), hash.as_bytes())
    }

    pub(super) async fn change_user(
        &self,
        command: AccessCommand,
        idempotency_key: String,
    ) -> Changed {
        self.propose(command.into(), idempotency_key).await?;
        Ok(Response::new(api::UserChangedReply::default()))
    }
}
