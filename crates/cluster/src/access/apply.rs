//! Carries out the changes of users, tokens, hosts and webhooks.

use std::collections::BTreeMap;

use tandem_routing::{name::Name, table::Row, time::UtcMillis};

use super::{
    AccessCommand, AccessRejection, AllowedHost, Author, Delivery, DeliveryReport, Grant,
    NewSecret, Proof, Provider, RoleRule, SealedHeader, Token, TokenDigest, User, UserKey,
    VersionAuthors, WebAddress, Webhook, WebhookHeader, WebhookSpec, WrongCodes,
    bounds::{host_of, hosts_in, hosts_of_flow},
};
use crate::{
    command::{Outcome, Rejection, Reply},
    feed::At,
    ids::{NodeId, TenantId},
    limits::{
        CONFIGURATION_NAMES_KEPT, HOSTS_MAX, OLD_SECRET_MS, SESSION_MS, SESSIONS_MAX,
        SESSIONS_PER_USER_MAX, TOKENS_PER_TENANT_MAX, USERS_MAX, USERS_PER_TENANT_MAX,
        WEBHOOKS_MAX, WEBHOOKS_PER_TENANT_MAX,
    },
    machine::Machine,
    rejection::room,
    seal::Sealed,
    secrets,
};

/// Expired sessions that each new one removes.
const SESSIONS_SWEPT: usize = 8;

impl Machine {
    /// `utc` is what time it is for people.
    pub(crate) fn access_command(
        &mut self,
        proposer: NodeId,
        command: &AccessCommand,
        utc: UtcMillis,
    ) -> Outcome {
        match command {
            AccessCommand::PutUser { name, grant, password } => {
                self.put_user(name, grant, password.as_ref())?;
            }
            AccessCommand::RemoveUser(key) => {
                self.check_leaver(key)?;
                self.revoke_tokens_of_leaver(key);
                self.remove_leaver(key);
            }
            AccessCommand::RemoveUserKeepingTokens(key) => {
                self.check_leaver(key)?;
                self.remove_leaver(key);
            }
            AccessCommand::SetPassword { user, password, keep } => {
                self.end_sessions(&self.user(user)?.author(), *keep);
                self.users.update(user, |row| row.password = Some(password.clone()));
                self.wrong_codes.remove(user);
            }
            AccessCommand::SetSecondFactor { user, factor } => {
                self.user(user)?;
                self.users.update(user, |row| row.second_factor.clone_from(factor));
            }
            AccessCommand::ReplaceSecondFactor { user, factor, keep } => {
                self.end_sessions(&self.user(user)?.author(), *keep);
                self.users.update(user, |row| row.second_factor = Some(factor.clone()));
            }
            AccessCommand::CountWrongCode(user) => {
                self.user(user)?;
                let before = self.wrong_codes.get(user).map_or(0, |row| row.count);
                self.wrong_codes
                    .insert(WrongCodes { user: user.clone(), count: before.saturating_add(1) });
            }
            AccessCommand::SignIn { user, password_nonce, code_step, session } => {
                self.sign_in(user, password_nonce, *code_step, *session, utc)?;
            }
            AccessCommand::PutToken(token) => self.put_token(token.clone(), utc)?,
            AccessCommand::RevokeToken { tenant, name } => {
                let holder =
                    Author { tenant: *tenant, proof: Proof::Token, name: name.to_string() };
                if self.tokens_of(&holder).next().is_none() {
                    return Err(AccessRejection::TokenMustExist(name.clone()).into());
                }
                self.end_sessions(&holder, None);
            }
            AccessCommand::SignOut(session) => self.remove_token(*session),
            AccessCommand::EndSessions(key) => self.end_sessions_of_person(key)?,
            AccessCommand::SetProvider(provider) => self.set_provider(provider.as_ref())?,
            AccessCommand::PutHost(host) => self.put_host(host)?,
            AccessCommand::RemoveHost { tenant, host } => self.remove_host(*tenant, host)?,
            AccessCommand::PutWebhook(spec) => return self.put_webhook(spec, utc),
            AccessCommand::PutWebhookWithHeader(spec, header) => {
                let reply = self.put_webhook(spec, utc)?;
                self.set_webhook_header(spec, header.clone());
                return Ok(reply);
            }
            AccessCommand::RemoveWebhook { tenant, name } => {
                let missing = || AccessRejection::WebhookMustExist(name.clone());
                self.webhooks.remove(&(*tenant, name.clone())).ok_or_else(missing)?;
                self.webhook_headers.remove(&(*tenant, name.clone()));
            }
            AccessCommand::ReportDeliveries(reports) => {
                reports.iter().for_each(|report| self.report_delivery(report));
            }
            AccessCommand::SetWebAddress(Some(url)) => {
                self.web_addresses.insert(WebAddress { node: proposer, url: url.clone() });
            }
            AccessCommand::SetWebAddress(None) => _ = self.web_addresses.remove(&proposer),
            // Its record is all that it does.
            AccessCommand::Note(_) => {}
        }
        Ok(Reply::Done)
    }

    fn user(&self, key: &UserKey) -> Result<&User, AccessRejection> {
        self.users.get(key).ok_or_else(|| AccessRejection::UserMustExist(key.1.clone()))
    }

    /// Somebody who has signed on has no row, and is known by their sessions and by the tokens that they have created.
    fn check_leaver(&self, key: &UserKey) -> Result<(), AccessRejection> {
        let is_known =
            || self.tokens_left_by(key).next().is_some() || !self.signed_on_as(key).is_empty();
        if self.has_safe_access() && is_known() {
            return Ok(());
        }
        self.user(key).map(drop)
    }

    fn remove_leaver(&mut self, key: &UserKey) {
        if self.users.contains(key) {
            self.remove_user(key);
            return;
        }
        for holder in self.signed_on_as(key) {
            self.end_sessions(&holder, None);
        }
    }

    /// The holders of the sessions that sign-on has opened under this name or subject.
    fn signed_on_as(&self, (tenant, name): &UserKey) -> Vec<Author> {
        let holders = self.tokens_by(*tenant, Proof::SignOn).map(|session| &session.holder);
        holders.filter(|who| who.is_called(name)).cloned().collect()
    }

    /// The tokens that the user has created stay, unless [`Self::revoke_tokens_of_leaver`] comes first.
    pub(super) fn remove_user(&mut self, key: &UserKey) {
        let Some(user) = self.users.remove(key) else { return };
        self.index.remove_user(user);
        let author = user.author();
        self.end_sessions(&author, None);
        self.wrong_codes.remove(key);
    }

    fn check_owner(&self, tenant: TenantId) -> Result<(), AccessRejection> {
        if tenant == TenantId::CLUSTER || self.has_tenant(tenant) {
            return Ok(());
        }
        Err(AccessRejection::TenantMustExist)
    }

    fn put_user(
        &mut self,
        name: &str,
        grant: &Grant,
        password: Option<&Sealed>,
    ) -> Result<(), Rejection> {
        self.check_owner(grant.tenant)?;
        self.check_agent_of(grant)?;
        let before = self.users.get(&(grant.tenant, name.to_owned())).cloned();
        if before.is_none() {
            room("users", self.users.len(), USERS_MAX)?;
            if grant.tenant != TenantId::CLUSTER {
                let own = self.index.users_by_tenant.of(grant.tenant);
                room("users of this tenant", own, USERS_PER_TENANT_MAX)?;
            }
        }
        let user = User {
            name: name.to_owned(),
            grant: grant.clone(),
            password: password.cloned().or_else(|| before.as_ref()?.password.clone()),
            second_factor: before.as_ref().and_then(|row| row.second_factor.clone()),
        };
        if before.is_none() {
            self.note_namesake(&user.author());
        }
        if password.is_some() {
            self.wrong_codes.remove(&user.key());
        }
        // A session holds the grant that it was opened with.
        if before.as_ref() != Some(&user) {
            self.end_sessions(&user.author(), None);
            if let Some(before) = &before {
                self.index.remove_user(before);
            }
            self.index.add_user(&user);
            self.users.insert(user);
        }
        Ok(())
    }

    fn sign_in(
        &mut self,
        key: &UserKey,
        password_nonce: &[u8; 24],
        code_step: Option<u64>,
        digest: TokenDigest,
        utc: UtcMillis,
    ) -> Result<(), Rejection> {
        let is_checked = |user: &&User| {
            user.password.as_ref().is_some_and(|sealed| sealed.nonce == *password_nonce)
                && user.second_factor.is_some() == code_step.is_some()
        };
        let user = self.users.get(key).filter(is_checked);
        let mut user = user.ok_or(AccessRejection::SignInMustBeCurrent)?.clone();
        if self.is_locked(key) {
            return Err(AccessRejection::UserMustNotBeLocked.into());
        }
        if let Some((factor, step)) = user.second_factor.as_mut().zip(code_step) {
            if step <= factor.used_step {
                return Err(AccessRejection::CodeMustBeNew.into());
            }
            factor.used_step = step;
        }
        let expires = UtcMillis(utc.0.saturating_add(SESSION_MS));
        let session = Token { digest, holder: user.author(), grant: user.grant.clone(), expires };
        self.put_token(session, utc)?;
        self.wrong_codes.remove(key);
        self.users.insert(user);
        Ok(())
    }

    fn put_token(&mut self, token: Token, utc: UtcMillis) -> Result<(), Rejection> {
        if self.awaits_confirmation() {
            return Err(AccessRejection::RestoreMustBeConfirmed.into());
        }
        self.check_owner(token.holder.tenant)?;
        self.check_agent_of(&token.grant)?;
        // The rules may have changed while the node asked the provider. An agent's name comes from a claim.
        let gives = |rule: &RoleRule| {
            Grant { agent: token.grant.agent.clone(), ..rule.grant.clone() } == token.grant
        };
        if token.holder.proof == Proof::SignOn
            && !self.provider().is_some_and(|provider| provider.rules.iter().any(gives))
        {
            return Err(AccessRejection::ProviderMustExist.into());
        }
        if token.is_session() {
            self.make_room_for_session(&token.holder, utc)?;
        } else {
            if self.tokens_of(&token.holder).next().is_some() {
                return Err(AccessRejection::TokenMustBeNew(token.holder.name).into());
            }
            let own = self.tokens_by(token.holder.tenant, Proof::Token).count();
            room("tokens of this tenant", own, TOKENS_PER_TENANT_MAX)?;
        }
        if let Some(replaced) = self.tokens.get(&token.digest) {
            self.index.remove_token(replaced);
        }
        self.index.add_token(&token);
        self.tokens.insert(token);
        Ok(())
    }

    fn make_room_for_session(&mut self, holder: &Author, utc: UtcMillis) -> Result<(), Rejection> {
        let by_age = self.index.sessions_by_end.iter().take(SESSIONS_SWEPT);
        let mut going: Vec<_> =
            by_age.take_while(|(end, _)| *end <= utc).map(|(_, digest)| *digest).collect();
        if self.tokens_of(holder).count() >= SESSIONS_PER_USER_MAX {
            let oldest = self.tokens_of(holder).min_by_key(|session| session.expires);
            going.extend(oldest.map(|session| session.digest));
        }
        if going.is_empty() {
            room("sessions", self.index.sessions_by_end.len(), SESSIONS_MAX)?;
        }
        going.into_iter().for_each(|digest| self.remove_token(digest));
        Ok(())
    }

    pub(crate) fn remove_token(&mut self, digest: TokenDigest) {
        if let Some(token) = self.tokens.remove(&digest) {
            self.index.remove_token(token);
        }
        self.token_creators.remove(&digest);
    }

    fn end_sessions(&mut self, holder: &Author, keep: Option<TokenDigest>) {
        let going = self.tokens_of(holder).map(Row::key).filter(|digest| Some(*digest) != keep);
        going.collect::<Vec<_>>().into_iter().for_each(|digest| self.remove_token(digest));
    }

    /// Removes every token and session that `goes` is true of.
    pub(crate) fn remove_tokens(&mut self, goes: impl Fn(&Token) -> bool) {
        let going: Vec<_> = self.tokens.iter().filter(|row| goes(row)).map(Row::key).collect();
        going.into_iter().for_each(|digest| self.remove_token(digest));
    }

    fn end_sessions_of_person(&mut self, key: &UserKey) -> Result<(), Rejection> {
        let (tenant, name) = key;
        let mut holders = self.signed_on_as(key);
        holders.extend(self.users.get(&(*tenant, name.to_ascii_lowercase())).map(User::author));
        if holders.is_empty() {
            return Err(AccessRejection::UserMustExist(name.clone()).into());
        }
        holders.iter().for_each(|holder| self.end_sessions(holder, None));
        Ok(())
    }

    /// Tokens are indexed by their tenant and then by their proof, so this steps from one tenant to the next.
    fn end_signed_on_sessions(&mut self) {
        let mut next = Some(TenantId::CLUSTER);
        while let Some(tenant) = next {
            let going: Vec<TokenDigest> =
                self.tokens_by(tenant, Proof::SignOn).map(Row::key).collect();
            going.into_iter().for_each(|digest| self.remove_token(digest));
            next = self.next_tenant_with_tokens(tenant);
        }
    }

    fn next_tenant_with_tokens(&self, after: TenantId) -> Option<TenantId> {
        let tenant = TenantId(after.0.checked_add(1)?);
        let first = Author { tenant, proof: Proof::Nothing, name: String::new() };
        let (holder, _) =
            self.index.tokens_by_holder.range((first, TokenDigest::default())..).next()?;
        Some(holder.tenant)
    }

    fn set_provider(&mut self, provider: Option<&Provider>) -> Result<(), Rejection> {
        for rule in provider.iter().flat_map(|provider| &provider.rules) {
            self.check_owner(rule.grant.tenant)?;
        }
        // Sessions hold what the old rules gave. A new secret, or a rule behind the old ones, takes nothing back.
        let keeps_sessions = self.provider().zip(provider).is_some_and(|(old, new)| {
            (&old.issuer, &old.role_claim, &old.name_claim)
                == (&new.issuer, &new.role_claim, &new.name_claim)
                && new.rules.starts_with(&old.rules)
        });
        if !keeps_sessions {
            self.end_signed_on_sessions();
        }
        let Some(mut provider) = provider.cloned() else {
            self.provider.remove(&());
            return Ok(());
        };
        // A secret must never go to another provider than the one that it was given for.
        let is_same_client = |old: &&Provider| {
            (&old.issuer, &old.client_id) == (&provider.issuer, &provider.client_id)
        };
        let old_secret =
            self.provider().filter(is_same_client).and_then(|old| old.client_secret.clone());
        provider.client_secret = provider.client_secret.or(old_secret);
        self.provider.insert(provider);
        Ok(())
    }

    fn put_host(&mut self, host: &AllowedHost) -> Result<(), Rejection> {
        self.check_owner(host.tenant)?;
        let before = self.allowed_hosts.get(&host.key());
        if before.is_none() {
            room("allowed hosts", self.allowed_hosts.len(), HOSTS_MAX)?;
        }
        let token = host.token.clone().or_else(|| before?.token.clone());
        self.allowed_hosts.insert(AllowedHost { token, ..host.clone() });
        Ok(())
    }

    /// Keeps a host allowed that has been applied, also after its flow or webhook has gone.
    pub(crate) fn remember_host(&mut self, tenant: TenantId, host: String) {
        let row = AllowedHost { tenant, host, token: None };
        let is_new = tenant != TenantId::CLUSTER && !self.allowed_hosts.contains(&row.key());
        if is_new && self.allowed_hosts.len() < HOSTS_MAX {
            self.allowed_hosts.insert(row);
        }
    }

    /// The host of an address that a flow or a script asks, with the token that is sent there.
    #[must_use]
    pub fn allowed_host_of(&self, tenant: TenantId, url: &str) -> AllowedHost {
        let key = (tenant, host_of(url).unwrap_or_default());
        let token = self.allowed_hosts.get(&key).and_then(|row| row.token.clone());
        AllowedHost { tenant, host: key.1, token }
    }

    /// The flows, scripts and webhooks of a tenant that send requests, each with its host.
    pub fn host_users(&self, tenant: TenantId) -> impl Iterator<Item = (String, String)> {
        let flows = self.queue.flows_of(tenant).flat_map(|(name, flow)| {
            hosts_of_flow(flow).map(move |host| (host, format!("flow {name}")))
        });
        let scripts = self.queue.forms_of(tenant).flat_map(|(name, rules)| {
            hosts_in(&rules.values).map(move |host| (host, format!("form {name}")))
        });
        let webhooks = self.webhooks.iter().filter(move |row| row.tenant == tenant);
        flows.chain(scripts).chain(
            webhooks.filter_map(|row| Some((host_of(&row.url)?, format!("webhook {}", row.name)))),
        )
    }

    fn remove_host(&mut self, tenant: TenantId, host: &str) -> Result<(), AccessRejection> {
        if let Some((host, user)) = self.host_users(tenant).find(|(used, _)| used == host) {
            return Err(AccessRejection::HostMustBeUnused { host, user });
        }
        let removed = self.allowed_hosts.remove(&(tenant, host.to_owned()));
        removed.map(drop).ok_or_else(|| AccessRejection::HostMustExist(host.to_owned()))
    }

    fn put_webhook(&mut self, spec: &WebhookSpec, utc: UtcMillis) -> Outcome {
        let WebhookSpec { tenant, name, url, kinds, terms, secret, from } = spec.clone();
        self.check_owner(tenant)?;
        let before = self.webhooks.get(&(tenant, name.clone())).cloned();
        if before.is_none() {
            room("webhooks", self.webhooks.len(), WEBHOOKS_MAX)?;
            let own = self.webhooks.iter().filter(|row| row.tenant == tenant).count();
            room("webhooks of this tenant", own, WEBHOOKS_PER_TENANT_MAX)?;
        }
        let (secret, old_secret, reply) = match (secret, &before) {
            (NewSecret::IfNew(_), Some(old)) => {
                (old.secret.clone(), old.old_secret.clone(), Reply::Done)
            }
            (NewSecret::IfNew(new) | NewSecret::Replace(new), _) => {
                let until = UtcMillis(utc.0.saturating_add(OLD_SECRET_MS));
                let old = before.as_ref().map(|old| (old.secret.clone(), until));
                (new.clone(), old, Reply::Secret(new))
            }
        };
        // A secret must never go to another host than the one that it was given for.
        if before.as_ref().is_some_and(|old| host_of(&old.url) != host_of(&url)) {
            self.set_webhook_header(spec, None);
        }
        let now = At { index: self.feed_head().index + 1, position: 0 };
        let (next, gaps) = before.map_or((now, 0), |old| (old.delivery.next, old.delivery.gaps));
        let delivery = Delivery { next: from.unwrap_or(next), gaps, ..Delivery::default() };
        let revision = self.queue.counters().ordinal.0;
        if let Some(host) = host_of(&url) {
            self.remember_host(tenant, host);
        }
        self.webhooks.insert(Webhook {
            tenant,
            name,
            url,
            kinds,
            terms,
            secret,
            old_secret,
            revision,
            delivery,
        });
        Ok(reply)
    }

    fn set_webhook_header(&mut self, spec: &WebhookSpec, header: Option<SealedHeader>) {
        let (tenant, webhook) = (spec.tenant, spec.name.clone());
        if let Some(header) = header {
            self.webhook_headers.insert(WebhookHeader { tenant, webhook, header });
        } else {
            self.webhook_headers.remove(&(tenant, webhook));
        }
    }

    fn report_delivery(
        &mut self,
        DeliveryReport { tenant, name, revision, delivery }: &DeliveryReport,
    ) {
        let key: (TenantId, Name) = (*tenant, name.clone());
        // A former leader's report may come late.
        let is_news =
            |row: &Webhook| row.revision == *revision && row.delivery.next <= delivery.next;
        if self.webhooks.get(&key).is_some_and(is_news) {
            self.webhooks.update(&key, |row| row.delivery = delivery.clone());
        }
    }

    /// A removed tenant's users, tokens, hosts, webhooks and rules of sign-on go with it.
    pub(crate) fn forget_access_without_tenant(&mut self) {
        let is_gone = |tenant| self.check_owner(tenant).is_err();
        fn gone<R: Row>(
            rows: &tandem_routing::table::Table<R>,
            is_gone: impl Fn(TenantId) -> bool,
        ) -> Vec<R::Key> {
            rows.iter().filter(|row| is_gone(row.tenant())).map(Row::key).collect()
        }
        let (users, tokens) = (gone(&self.users, is_gone), gone(&self.tokens, is_gone));
        let (hosts, webhooks) = (gone(&self.allowed_hosts, is_gone), gone(&self.webhooks, is_gone));
        let mut provider = self.provider().cloned();
        if let Some(provider) = &mut provider {
            provider.rules.retain(|rule| !is_gone(rule.grant.tenant));
        }
        users.iter().for_each(|key| self.remove_user(key));
        tokens.into_iter().for_each(|digest| self.remove_token(digest));
        hosts.iter().for_each(|key| _ = self.allowed_hosts.remove(key));
        for key in &webhooks {
            self.webhooks.remove(key);
            self.webhook_headers.remove(key);
        }
        if let Some(provider) = provider {
            self.provider.insert(provider);
        }
    }

    pub(crate) fn shorten_tokens_to(&mut self, end: UtcMillis) {
        for token in self.tokens.iter().filter(|row| row.expires > end).cloned().collect::<Vec<_>>()
        {
            self.index.remove_token(&token);
            let token = Token { expires: end, ..token };
            self.index.add_token(&token);
            self.tokens.insert(token);
        }
    }

    pub(crate) fn add_version_author(&mut self, author: &Author) {
        let Some(first) = self.configuration().iter().next_back().map(|row| row.first) else {
            return;
        };
        let mut authors = self.authors_of_version(first).to_vec();
        authors.retain(|known| known != author);
        authors.push(author.clone());
        authors.drain(..authors.len().saturating_sub(CONFIGURATION_NAMES_KEPT));
        self.version_authors.insert(VersionAuthors { first, authors });
    }

    pub(crate) fn forget_version_authors(&mut self, first: u64) {
        self.version_authors.remove(&first);
    }

    pub(crate) fn reseal_access(&mut self, new: &BTreeMap<[u8; 24], &Sealed>) {
        secrets::replace(&mut self.users, new);
        secrets::replace(&mut self.provider, new);
        secrets::replace(&mut self.allowed_hosts, new);
        secrets::replace(&mut self.webhooks, new);
        secrets::replace(&mut self.webhook_headers, new);
    }
}
