//! `Sessions`: signing in and out, and what people change of their own.

use std::time::Duration;

use tandem_cluster::{
    access::{
        AccessCommand, AccessRejection, Proof, SecondFactor, SecretKind, TokenDigest, User, UserKey,
    },
    ids::TenantId,
};
use tandem_proto::api::v1 as api;
use tonic::{Request, Response, Status};

use super::{show_grant, users::user_name};
use crate::{
    access::{
        Caller, new_token,
        notes::{Refusal, Refused},
        passwords::{Attempt, code_key, step_of_code},
        rules::RULES,
    },
    api::{Answer, Api},
    errors::{reason::too_often, rejections::refusal},
    rpc::sessions_server::Sessions,
    view::tenants::tenant_text,
};

#[tonic::async_trait]
impl Sessions for Api {
    async fn sign_in(&self, request: Request<api::SignInRequest>) -> Answer<api::SignInReply> {
        let asked = request.into_inner();
        let name = user_name(asked.name.trim())?;
        let mut attempt = self.begin_attempt(Some(&format!("{}/{name}", asked.tenant)))?;
        self.catch_up().await?;
        // A tenant that does not exist is refused like a user who does not.
        let user = self.core()?.view(|replica, _| {
            let tenant = match asked.tenant.as_str() {
                "" => TenantId::CLUSTER,
                tenant => replica.0.queue().tenant_named(&tenant.parse().ok()?)?,
            };
            replica.0.users().get(&(tenant, name)).cloned()
        });
        let (is_right, known) = (
            attempt.counting(self.is_password_of(user.as_ref(), &asked.password)).await?,
            user.as_ref().map(key_of),
        );
        let wrong = |attempt| {
            let text = "the name, the password or the code is wrong; a tenant's user also names their tenant";
            self.fail(attempt, known.clone(), text)
        };
        let Some((user, password)) = user
            .as_ref()
            .filter(|_| is_right)
            .and_then(|user| Some((user, user.password.as_ref()?)))
        else {
            return Err(wrong(attempt));
        };
        if self.core()?.view(|replica, _| replica.0.is_locked(&key_of(user))) {
            attempt.fail();
            return Err(refusal(&AccessRejection::UserMustNotBeLocked.into()));
        }
        let code_step = match &user.second_factor {
            None => None,
            Some(_) if asked.code.is_empty() => {
                return Ok(Response::new(api::SignInReply { needs_code: true, ..<_>::default() }));
            }
            Some(factor) => {
                let key = self.open(
                    &SecretKind::SecondFactor.context(user.grant.tenant, &user.name),
                    &factor.secret,
                )?;
                let Some(step) = step_of_code(key, &asked.code, self.core()?.utc()) else {
                    let wrong = wrong(attempt);
                    self.propose(AccessCommand::CountWrongCode(key_of(user)).into(), String::new())
                        .await?;
                    return Err(wrong);
                };
                Some(step)
            }
        };
        let (token, session) = new_token();
        let command = AccessCommand::SignIn {
            user: key_of(user),
            password_nonce: password.nonce,
            code_step,
            session,
        };
        let caller = Caller::named(user.author());
        self.open_session(caller, command, token).await
    }

    async fn list_ways(&self, _: Request<api::ListWaysRequest>) -> Answer<api::ListWaysReply> {
        let sign_on = self.core()?.view(|replica, _| replica.0.provider().is_some());
        Ok(Response::new(api::ListWaysReply { sign_on }))
    }

    async fn begin_sign_on(
        &self,
        request: Request<api::BeginSignOnRequest>,
    ) -> Answer<api::BeginSignOnReply> {
        self.begin_signing_on(request.get_ref()).await.map(Response::new)
    }

    async fn finish_sign_on(
        &self,
        request: Request<api::FinishSignOnRequest>,
    ) -> Answer<api::SignInReply> {
        Box::pin(self.finish_signing_on(request.get_ref())).await
    }

    async fn who_am_i(&self, _: Request<api::WhoAmIRequest>) -> Answer<api::Identity> {
        self.identity().map(Response::new)
    }

    async fn sign_out(&self, _: Request<api::SignOutRequest>) -> Answer<api::SignOutReply> {
        let session = self.caller.token.filter(|_| self.caller.author.proof != Proof::Token);
        let (session, _) = session.ok_or_else(|| {
            Status::failed_precondition(
                "this credential is no session; `tandem token revoke` ends a program's token",
            )
        })?;
        self.propose(AccessCommand::SignOut(session).into(), String::new()).await?;
        Ok(Response::new(api::SignOutReply {}))
    }

    async fn change_password(
        &self,
        request: Request<api::ChangePasswordRequest>,
    ) -> Answer<api::UserChangedReply> {
        let asked = request.into_inner();
        let user = self.confirm(&asked.password).await?;
        let password = self.seal_password(&user, &asked.new_password).await?;
        let keep = self.caller.token.map(|(session, _)| session);
        self.change_user(AccessCommand::SetPassword { user, password, keep }, String::new()).await
    }

    async fn set_second_factor(
        &self,
        request: Request<api::SetSecondFactorRequest>,
    ) -> Answer<api::UserChangedReply> {
        let asked = request.into_inner();
        let (user, key) = (self.confirm(&asked.password).await?, code_key(&asked.key)?);
        let secret = self.seal(&SecretKind::SecondFactor.context(user.0, &user.1), &key)?;
        // Without this proof, a mistyped key would lock the user out.
        let used_step = step_of_code(key, &asked.code, self.core()?.utc()).ok_or_else(|| {
            Status::invalid_argument("the code does not fit the key, so nothing was changed; check the app's key and the phone's clock")
        })?;
        let (factor, keep) =
            (SecondFactor { secret, used_step }, self.caller.token.map(|(session, _)| session));
        let command = AccessCommand::ReplaceSecondFactor { user, factor, keep };
        self.change_user(command, String::new()).await
    }
}

fn key_of(user: &User) -> UserKey {
    (user.grant.tenant, user.name.clone())
}

impl Api {
    pub(super) fn begin_attempt(&self, user: Option<&str>) -> Result<Attempt<'_>, Status> {
        self.attempts.begin(self.source, user).map_err(|wait| {
            let seconds = (wait + Duration::from_secs(1)).as_secs();
            too_often(
                self.deny(
                    Refused::TooOften,
                    format!("there have been too many wrong sign-ins; try again in {seconds} s"),
                ),
                wait,
            )
        })
    }

    pub(super) fn fail(&self, attempt: Attempt<'_>, user: Option<UserKey>, text: &str) -> Status {
        attempt.fail();
        self.shared.refusals.count(Refusal { user, ..self.refusal(Refused::WrongSignIn) });
        Status::unauthenticated(text)
    }

    async fn is_password_of(&self, user: Option<&User>, password: &str) -> Result<bool, Status> {
        let hash = user.and_then(|user| {
            Some(self.open(
                &SecretKind::Password.context(user.grant.tenant, &user.name),
                user.password.as_ref()?,
            ))
        });
        let hash = hash.transpose()?.map(String::from_utf8).transpose().map_err(|_| {
            Status::failed_precondition(
                "the stored hash of this user's password is not UTF-8; an administrator must set the password again",
            )
        })?;
        self.passwords.is_right(password, hash).await
    }

    /// The calling user, who must give their password again: their session may lie open at a desk.
    async fn confirm(&self, password: &str) -> Result<UserKey, Status> {
        let who = &self.caller.author;
        if who.proof != Proof::Password {
            return Err(Status::failed_precondition(format!(
                "{who} has no password here; sign in as a user with `tandem login`"
            )));
        }
        let key = (who.tenant, who.name.clone());
        let tenant = self.core()?.view(|replica, _| tenant_text(&replica.0, who.tenant));
        let mut attempt = self.begin_attempt(Some(&format!("{tenant}/{}", who.name)))?;
        if attempt.counting(self.is_password_of(self.user(&key).await?.as_ref(), password)).await? {
            return Ok(key);
        }
        // The session is good, so clients must not take this for its end.
        Err(Status::permission_denied(
            self.fail(attempt, Some(key), "the present password is wrong").message(),
        ))
    }

    /// Has the log open a session, in the name of who has just proved who they are.
    pub(super) async fn open_session(
        &self,
        caller: Caller,
        command: AccessCommand,
        token: String,
    ) -> Answer<api::SignInReply> {
        let mut own = Self { caller, ..self.clone() };
        own.propose(command.into(), String::new()).await?;
        own.catch_up().await?;
        let digest = TokenDigest::of(&token);
        let stored = own.core()?.with_token(digest, Caller::holder_of);
        own.caller = stored.ok_or_else(|| {
            Status::unauthenticated("the session was ended at once; sign in again")
        })?;
        Ok(Response::new(api::SignInReply {
            token,
            identity: Some(own.identity()?),
            needs_code: false,
        }))
    }

    fn identity(&self) -> Result<api::Identity, Status> {
        let Caller { author, grant, token, .. } = &self.caller;
        Ok(self.core()?.view(|replica, _| api::Identity {
            name: author.to_string(),
            tenant: tenant_text(&replica.0, author.tenant),
            grant: grant.as_ref().and_then(show_grant),
            expires_utc_ms: token.map_or(0, |(_, expires)| expires.0),
            web_urls: replica.0.web_addresses().map(|row| row.url.clone()).collect(),
            calls: RULES
                .values()
                .filter(|rule| self.may_call(rule))
                .map(|rule| rule.name.clone())
                .collect(),
        }))
    }
}
