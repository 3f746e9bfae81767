//! The one way to the API's services, for gRPC and JSON alike.
//!
//! [`Gate::admit`] finds the caller and checks their role before any of the request is read. [`Api::answer`] then
//! binds the request to the caller's tenant and agent, and hands it to its service.

pub(crate) mod bind;
pub(crate) mod grpc;
pub(crate) mod items;
mod purview;
pub(crate) mod services;

use std::{
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
    time::{Duration, Instant},
};

use hyper::{HeaderMap, header};
use tandem_callcontrol::settings::Settings;
use tandem_cluster::{
    access::{Proof, Right, TokenDigest},
    ids::TenantId,
    seal::ClusterKey,
};
use tandem_common::identity::{PeerIdentity, Role as CertificateRole};
use tandem_numbers::Reader;
use tandem_proto::api::v1::access::Scope;
use tonic::Status;

use super::{Api, events::Streams, planning, saved_reports};
use crate::{
    access::{
        Caller, is_token,
        notes::Refused,
        passwords::{Attempts, Passwords},
        provider::Relying,
        rates::Rate,
        rules::{RULES, Rule},
    },
    background::Foreground,
    cluster::{consensus::ReadError, server::Membership},
    drills::Drills,
    duties::shared::Shared,
    edge::ask::Asker,
    errors::reason::too_often,
    recordings,
    support::Support,
};

/// Calls a second of one token or session, at one node. Five seconds' worth may come at once.
/// At the limit: RESOURCE_EXHAUSTED.
const CALLS_PER_S: u32 = 200;
/// Calls a second of all tokens and sessions of one tenant, at one node. Five seconds' worth may come at once.
/// At the limit: RESOURCE_EXHAUSTED.
const TENANT_CALLS_PER_S: u32 = 2_000;
/// Strangers can make this node ask the leader only so often.
const CATCH_UP_PAUSE: Duration = Duration::from_millis(25);

/// What all calls of a node share.
#[derive(Debug)]
pub(crate) struct Gate {
    pub(crate) membership: Arc<Membership>,
    pub(crate) foreground: Foreground,
    pub(super) shared: Arc<Shared>,
    pub(super) drills: Arc<Drills>,
    pub(super) recordings: Arc<recordings::Store>,
    pub(super) support: Arc<Support>,
    pub(super) key: ClusterKey,
    pub(super) realm: String,
    pub(super) numbers: Reader,
    pub(super) asker: Asker,
    pub(super) streams: Streams,
    pub(super) line_rates: super::lines::LineRates,
    pub(super) sendings: Rate<TenantId>,
    /// Forecasts and plans that are being worked out.
    pub(super) jobs: planning::Jobs,
    pub(super) outlook: planning::Outlook,
    pub(super) passwords: Passwords,
    pub(super) attempts: Attempts,
    pub(super) relying: Relying,
    by_token: Rate<[u8; 32]>,
    by_tenant: Rate<TenantId>,
    /// When this node last began to catch up with the leader, and how that went.
    caught_up: tokio::sync::Mutex<(Instant, Result<(), ReadError>)>,
}

/// What is known of a call before its body.
#[derive(Debug)]
pub(crate) struct Arrival {
    pub(crate) rule: &'static Rule,
    pub(crate) headers: HeaderMap,
    pub(crate) certificate: Option<PeerIdentity>,
    pub(crate) source: IpAddr,
    pub(crate) patience: Option<Duration>,
}

/// Why a caller may not make a call.
enum Lack {
    Role,
    /// They are limited to one tenant.
    WholeCluster,
    /// They are limited to teams or queues.
    WholeTenant,
    Right(Right),
}

/// The call that a path names.
pub(crate) fn rule_of(path: &str) -> Result<&'static Rule, Status> {
    RULES.get(path).ok_or_else(|| Status::unimplemented("the API has no such call"))
}

impl Gate {
    pub(crate) fn new(
        shared: Arc<Shared>,
        drills: Arc<Drills>,
        recordings: Arc<recordings::Store>,
        support: Arc<Support>,
        settings: &Settings,
        asker: Asker,
    ) -> Arc<Self> {
        fn rate<K: Ord + Copy>(per_s: u32) -> Rate<K> {
            Rate::new(5 * per_s, Duration::from_secs(1) / per_s)
        }
        Arc::new(Self {
            membership: Arc::clone(&shared.membership),
            drills,
            recordings,
            support,
            foreground: shared.foreground.clone(),
            key: settings.cluster_key.clone(),
            realm: settings.realm.clone(),
            numbers: settings.numbers.clone(),
            relying: Relying::new(shared.outbound.clone()),
            shared,
            asker,
            streams: Streams::default(),
            line_rates: <_>::default(),
            sendings: saved_reports::rate(),
            jobs: <_>::default(),
            outlook: <_>::default(),
            passwords: Passwords::default(),
            attempts: Attempts::default(),
            by_token: rate(CALLS_PER_S),
            by_tenant: rate(TENANT_CALLS_PER_S),
            caught_up: (Instant::now(), Ok(())).into(),
        })
    }

    /// Finds out who calls, and whether they may.
    pub(crate) async fn admit(self: Arc<Self>, arrival: Arrival) -> Result<Api, Status> {
        let Arrival { rule, headers, certificate, source, patience } = arrival;
        let source = source.to_canonical();
        let mut api =
            Api { gate: self, rule, caller: Caller::nobody(), source, patience, visible: None };
        if rule.is_open() {
            return Ok(api);
        }
        // A token counts before a certificate, so that an operator can try what the token may do.
        api.caller = match (headers.get(header::AUTHORIZATION), certificate) {
            (Some(shown), _) => {
                api.holder_of(api.token_in(shown.to_str().unwrap_or_default())?).await?
            }
            (None, Some(certificate)) => {
                // A node's certificate lies on its host, where no operator's key need be.
                let role = CertificateRole::Operator;
                certificate.require_role(role).map_err(|why| api.deny(Refused::NoRole, why))?;
                Caller::operator(certificate.name(role).unwrap_or("operator"))
            }
            (None, None) => {
                let text =
                    "this call needs a token: send the header \"Authorization: Bearer TOKEN\"";
                return Err(api.deny(Refused::NoCredential, text));
            }
        };
        api.check_rate()?;
        api.check_rule()?;
        Ok(api)
    }

    /// A call that this node makes by itself, with what somebody may see.
    pub(super) async fn call_for(
        self: &Arc<Self>,
        caller: Caller,
        path: &str,
        tenant: TenantId,
    ) -> Result<Api, Status> {
        let (gate, source) = (Arc::clone(self), Ipv4Addr::UNSPECIFIED.into());
        let mut api =
            Api { gate, rule: rule_of(path)?, caller, source, patience: None, visible: None };
        api.check_rule()?;
        api.see_anew(tenant).await?;
        Ok(api)
    }

    /// Waits until this node has everything that was decided before. Those who wait together share one question.
    /// A node that serves alone has nobody to ask, and does not wait.
    pub(super) async fn catch_up(&self) -> Result<(), Status> {
        let core = self.membership.member()?;
        let asked = Instant::now();
        let mut last = self.caught_up.lock().await;
        if last.0 < asked {
            tokio::time::sleep_until((last.0 + CATCH_UP_PAUSE).into()).await;
            let began = Instant::now();
            *last = (began, core.catch_up().await);
        }
        last.1.clone().map_err(|_| {
            Status::unavailable("this node hears no majority, so it cannot check this credential; try again, or ask another node")
        })
    }
}

impl Api {
    fn token_in(&self, authorization: &str) -> Result<TokenDigest, Status> {
        // The scheme's letter case does not count (RFC 9110 section 11.1).
        let bearer = authorization
            .split_once(' ')
            .filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
        let Some(token) = bearer.map(|(_, token)| token.trim()).filter(|token| is_token(token))
        else {
            let text = "this is no token of Tandem: send \"Authorization: Bearer tandem_…\" with all that `tandem token create` printed";
            return Err(self.deny(Refused::UnknownToken, text));
        };
        Ok(TokenDigest::of(token))
    }

    async fn holder_of(&self, digest: TokenDigest) -> Result<Caller, Status> {
        let core = self.core()?;
        if !core.trusts_its_tokens() {
            self.catch_up().await?;
        }
        let find = || core.with_token(digest, Caller::holder_of);
        let caller = match find() {
            Some(caller) => Some(caller),
            // It may have been made a moment ago, at another node.
            None => self.catch_up().await.map(|()| find())?,
        };
        let text = match caller {
            Some(caller) if caller.token.is_some_and(|(_, expires)| core.utc() < expires) => return Ok(caller),
            // The cluster may well take it, so the client must keep its session and may try another node.
            _ if core.alone.is_serving() => {
                return Err(Status::unavailable(
                    "this node serves its site alone, and takes only unexpired tokens and sessions that it knew before, for 12 hours at most; ask a node of another site, or use the operator's certificate",
                ));
            }
            Some(caller) if caller.author.proof == Proof::Token => {
                format!("{} has expired; an administrator can revoke it and create it again", caller.author)
            }
            Some(_) => "this session has expired; sign in again".to_owned(),
            None => "this token or session has ended, or is another cluster's; sign in again, ask for a new token, or drop the session with `tandem logout`".to_owned(),
        };
        Err(self.deny(Refused::UnknownToken, text))
    }

    fn check_rate(&self) -> Result<(), Status> {
        let Some((token, _)) = self.caller.token else { return Ok(()) };
        let now = Instant::now();
        if let Err(wait) = self.by_token.take(token.0, now) {
            let text = format!(
                "this token makes more than {CALLS_PER_S} calls a second at this node; slow down"
            );
            return Err(too_often(self.deny(Refused::TooOften, text), wait));
        }
        if let Some(tenant) = self.caller.author.limit()
            && let Err(wait) = self.by_tenant.take(tenant, now)
        {
            let text = format!(
                "this tenant makes more than {TENANT_CALLS_PER_S} calls a second at this node; slow down"
            );
            return Err(too_often(self.deny(Refused::TooOften, text), wait));
        }
        Ok(())
    }

    /// The first thing that the caller lacks for a call.
    fn lack_for(&self, rule: &Rule) -> Option<Lack> {
        if !self.caller.role().is_some_and(|role| rule.admits(role)) {
            return Some(Lack::Role);
        }
        let is_in_scope = match rule.access.scope() {
            Scope::Tenant | Scope::Self_ => true,
            Scope::Cluster | Scope::Unspecified => self.caller.limit().is_none(),
        };
        let is_of_all_teams = rule.access.scope() != Scope::Self_ && rule.access.purview.is_none();
        if is_of_all_teams && self.caller.purview().is_some() {
            return Some(Lack::WholeTenant);
        }
        if !is_in_scope {
            return Some(Lack::WholeCluster);
        }
        if self.caller.listens_without_right && rule.name == "Conversations.Supervise" {
            return None;
        }
        rule.right().filter(|right| !self.caller.has(*right)).map(Lack::Right)
    }

    pub(super) fn may_call(&self, rule: &Rule) -> bool {
        self.lack_for(rule).is_none()
    }

    fn check_rule(&self) -> Result<(), Status> {
        let (name, who) = (&self.rule.name, &self.caller.author);
        match self.lack_for(self.rule) {
            None => Ok(()),
            Some(Lack::Role) => {
                let has = self.caller.role().map_or("none", |role| role.word());
                let needs = self.rule.roles_in_words();
                let text = format!("{name} needs the role {needs}, and {who} has the role {has}");
                Err(self.deny(Refused::NoRole, text))
            }
            Some(Lack::WholeCluster) => {
                let text = format!(
                    "{name} is about the whole cluster, and {who} is limited to one tenant"
                );
                Err(self.deny(Refused::OtherTenant, text))
            }
            Some(Lack::WholeTenant) => {
                let text = format!(
                    "{name} is about all teams and queues, and {who} is limited to some of them"
                );
                Err(self.deny(Refused::OtherTeam, text))
            }
            Some(Lack::Right(right)) => self.require(right),
        }
    }

    pub(super) fn require(&self, right: Right) -> Result<(), Status> {
        if self.caller.has(right) {
            return Ok(());
        }
        let (who, right) = (&self.caller.author, right.word());
        let text = format!(
            "{who} lacks the right {right}; an administrator who has it can give it, and so can the operator's certificate"
        );
        Err(self.deny(Refused::NoRight, text))
    }
}
