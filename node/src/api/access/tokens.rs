//! `Tokens`: the credentials of programs.

use tandem_cluster::{
    access::{AccessCommand, Author, Proof, Token},
    ids::TenantId,
    machine::Machine,
};
use tandem_proto::api::v1 as api;
use tandem_routing::time::UtcMillis;
use tonic::{Request, Response, Status};

use super::show_grant;
use crate::{
    access::new_token,
    api::{Api, name},
    rpc::tokens_server::Tokens,
    view::tenants::tenant_text,
};

const DAY_MS: u64 = 86_400_000;
const USUAL_LIFE_MS: u64 = 365 * DAY_MS;
/// Life of a token.
/// At the limit: refused.
const TOKEN_LIFE_MS_MAX: u64 = 3_650 * DAY_MS;

impl Api {
    pub(super) fn show_token(
        &self,
        machine: &Machine,
        token: &Token,
        now: UtcMillis,
    ) -> api::Token {
        let creator = machine.creator_of(token);
        let seen = creator.map(|row| row.author.seen_from(self.caller.limit()).to_string());
        api::Token {
            name: token.holder.name.clone(),
            tenant: tenant_text(machine, token.holder.tenant),
            grant: show_grant(&token.grant),
            expires_utc_ms: token.expires.0,
            expired: token.expires <= now,
            creator: seen.unwrap_or_default(),
            creator_removed: creator.is_some_and(|row| machine.has_left(row)),
        }
    }
}

#[tonic::async_trait]
impl Tokens for Api {
    async fn list(
        &self,
        request: Request<api::ListTokensRequest>,
    ) -> Result<Response<api::ListTokensReply>, Status> {
        let asked = request.into_inner();
        let (asked_for, now) = (self.tenant_or_cluster(&asked.tenant).await?, self.core()?.utc());
        let all = |machine: &Machine| {
            let mut tenants = std::collections::BTreeSet::from([asked_for]);
            if asked_for == TenantId::CLUSTER {
                tenants.extend(
                    machine.queue().tenants().iter().map(|row| row.id).chain([TenantId::DEFAULT]),
                );
            }
            tenants
                .into_iter()
                .flat_map(|tenant| machine.tokens_by(tenant, Proof::Token))
                .map(|token| self.show_token(machine, token, now))
                .collect()
        };
        let (as_of, tokens) = self.read(asked.consistency, all).await?;
        Ok(Response::new(api::ListTokensReply { as_of: Some(as_of), tokens }))
    }

    async fn create(
        &self,
        request: Request<api::CreateTokenRequest>,
    ) -> Result<Response<api::CreateTokenReply>, Status> {
        let asked = request.into_inner();
        let name = name("name", &asked.name)?.to_string();
        let lasts_ms = match asked.lasts_ms {
            0 => USUAL_LIFE_MS,
            lasts_ms @ ..=TOKEN_LIFE_MS_MAX => lasts_ms,
            _ => {
                return Err(Status::invalid_argument(format!(
                    "a token lasts {} days at most",
                    TOKEN_LIFE_MS_MAX / DAY_MS
                )));
            }
        };
        let mut grant = self.grant_for(&name, &asked.tenant, asked.grant.as_ref()).await?;
        // The machine version decides, and this node may not have heard of its rise.
        self.catch_up().await?;
        self.settle_tenants(&mut grant, asked.grant.as_ref(), None)?;
        let ((token, digest), expires) = (new_token(), UtcMillis(self.core()?.utc().0 + lasts_ms));
        let holder = Author { tenant: grant.tenant, proof: Proof::Token, name };
        self.propose(
            AccessCommand::PutToken(Token { digest, holder, grant, expires }).into(),
            String::new(),
        )
        .await?;
        Ok(Response::new(api::CreateTokenReply { token, expires_utc_ms: expires.0 }))
    }

    async fn revoke(
        &self,
        request: Request<api::RevokeTokenRequest>,
    ) -> Result<Response<api::RevokeTokenReply>, Status> {
        let asked = request.into_inner();
        let (tenant, name) =
            (self.tenant_or_cluster(&asked.tenant).await?, name("name", &asked.name)?);
        self.propose(AccessCommand::RevokeToken { tenant, name }.into(), asked.idempotency_key)
            .await?;
        Ok(Response::new(api::RevokeTokenReply {}))
    }
}
