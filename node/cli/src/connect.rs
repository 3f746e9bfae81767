//! Calls to the cluster: any node will do, and the next one is tried when one does not answer.

use std::{
    future::Future,
    path::PathBuf,
    sync::{Arc, Once},
    time::{Duration, Instant},
};

use prost::Message;
use tandem_common::tls::{FileError, check_signature};
use tonic::{
    Request, Response, Status,
    service::{Interceptor, interceptor::InterceptedService},
    transport::{Channel, Endpoint},
};

use super::{
    Connection,
    clients::Client,
    credential::{self, Bearer, SessionFile},
    failure::{
        CliError, Effect, Failed, TIME_IS_OVER, certificates, chain, is_expiry, is_too_early,
        is_unreachable, may_have_ended, needs_a_merge, needs_a_person, no_node, not_connected,
        not_taken, of_status,
    },
    output,
    tls::Tls,
};
use tandem_cluster::ids::TenantId;
use tandem_node::{api::ALONE_HEADER, rpc::sessions_client::SessionsClient};
use tandem_proto::api::v1::WhoAmIRequest;

/// How long one connection may take to be made.
const CONNECT_WITHIN: Duration = Duration::from_secs(2);
/// How long a command tries by default.
const USUAL_TIMEOUT: Duration = Duration::from_secs(15);
/// A repeated try that has less time is not begun: it could only end without an answer.
const LEAST_TRY: Duration = Duration::from_millis(800);
/// Pause after all nodes were tried.
const ROUND_PAUSE: Duration = Duration::from_millis(200);

/// A request of more bytes carries a file. If the node that got it ends, no other node gets it.
const PLAIN_REQUEST_BYTES_MAX: usize = 1_024;

/// A connection that tells the node who calls, and how long they wait.
pub(super) type ApiChannel = InterceptedService<Channel, Headers>;

/// What each call carries besides its request.
#[derive(Debug, Clone)]
pub(super) struct Headers {
    patience: Option<Duration>,
    bearer: Option<Bearer>,
}

impl Interceptor for Headers {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(patience) = self.patience {
            request.set_timeout(patience);
        }
        if let Some(bearer) = &self.bearer {
            request.metadata_mut().insert("authorization", bearer.clone());
        }
        Ok(request)
    }
}

/// A command's way to the cluster.
#[derive(Debug, Clone)]
pub(super) struct Session {
    nodes: Vec<String>,
    tls: Tls,
    certs: PathBuf,
    /// What the operator asked for.
    timeout: Option<Duration>,
    /// What this command takes otherwise.
    usual: Duration,
    key: String,
    tenant: Option<String>,
    bearer: Option<Bearer>,
    /// Shared by all clones, so that a command says only once that a node serves alone.
    alone_notice: Arc<Once>,
}

impl Session {
    /// With the first credential that there is.
    pub(super) fn new(connection: &Connection) -> Result<Self, CliError> {
        let session = Self::anonymous(connection)?;
        let token = match (credential::given_token()?, session.file()) {
            (None, Some(file)) => file.read()?,
            (token, _) => token,
        };
        if let Some(token) = token {
            return session.showing(&token);
        }
        Self::by_certificate(connection)
    }

    /// With the operator's certificate, whatever other credential there is.
    pub(super) fn by_certificate(connection: &Connection) -> Result<Self, CliError> {
        let session = Self::anonymous(connection)?;
        let file = |name: &str| connection.certs.join(name);
        let tls = session.tls.clone().showing(&file("operator.pem"), &file("operator.key"));
        Ok(Self { tls: tls.map_err(|error| CliError::Security(certificates(&error)))?, ..session })
    }

    /// Without a credential.
    pub(super) fn anonymous(connection: &Connection) -> Result<Self, CliError> {
        let tls = Tls::of_authority(&connection.certs.join("ca.pem"));
        Ok(Self {
            nodes: connection.node.clone(),
            tls: tls.map_err(|error| CliError::Security(certificates(&error)))?,
            certs: connection.certs.clone(),
            timeout: connection.timeout.map(Duration::from_secs),
            usual: USUAL_TIMEOUT,
            key: format!("cli-{:032x}", tandem_node::entropy::random_u128()),
            tenant: connection.tenant.clone(),
            bearer: None,
            alone_notice: Arc::new(Once::new()),
        })
    }

    pub(super) fn showing(self, token: &str) -> Result<Self, CliError> {
        Ok(Self { bearer: Some(credential::bearer(token)?), ..self })
    }

    /// Where `tandem login` keeps its session with this cluster.
    pub(super) fn file(&self) -> Option<SessionFile> {
        SessionFile::of(&self.tls)
    }

    /// The file of the operator's certificate; `None` if a token is shown in its place.
    pub(super) fn operator_certificate(&self) -> Option<PathBuf> {
        self.bearer.is_none().then(|| self.certs.join("operator.pem"))
    }

    /// A connection for a call that has no deadline.
    pub(super) fn lasting(&self, channel: Channel) -> ApiChannel {
        ApiChannel::new(channel, Headers { patience: None, bearer: self.bearer.clone() })
    }

    /// Gives a command that takes its time more of it, unless the operator said how much.
    pub(super) fn allow(&mut self, usual: Duration) {
        self.usual = usual;
    }

    /// Says that a node's answers are only about its own site.
    pub(super) fn tell_alone(&self, node: &str) {
        self.alone_notice.call_once(|| {
            output::say(&format!("{node} serves its site alone; see `tandem cluster status`"));
        });
    }

    /// For a command whose own output says whether a node serves alone.
    pub(super) fn omit_alone_notice(&self) {
        self.alone_notice.call_once(|| ());
    }

    fn deadline(&self) -> Instant {
        Instant::now() + self.timeout.unwrap_or(self.usual)
    }

    /// Asks the first node no more; false when it is the only one.
    pub(super) fn skip_first(&mut self) -> bool {
        let others = self.nodes.len() > 1;
        if others {
            self.nodes.remove(0);
        }
        others
    }

    /// The nodes that the operator named.
    pub(super) fn nodes(&self) -> &[String] {
        &self.nodes
    }

    /// For how long a command tries when nobody answers.
    pub(super) fn patience(&self) -> Duration {
        self.timeout.unwrap_or(self.usual)
    }

    /// Opens a connection for a call that lasts.
    pub(super) async fn open(&self, node: &str) -> Result<Channel, Failed> {
        self.connect(node, Instant::now() + CONNECT_WITHIN).await
    }

    /// The idempotency key of this command: every try carries it.
    pub(super) fn key(&self) -> String {
        self.key.clone()
    }

    /// The session for one of a command's several changes, each of which needs a key of its own.
    pub(super) fn for_part(&self, part: usize) -> Self {
        Self { key: format!("{}-{part}", self.key), ..self.clone() }
    }

    /// Whose things the command is about. For a token, the node knows: its own tenant's, or the default one's.
    pub(super) fn tenant(&self) -> String {
        let usual = if self.bearer.is_some() { "" } else { TenantId::DEFAULT_NAME };
        self.tenant.as_deref().unwrap_or(usual).to_owned()
    }

    /// The same by its name, for a call in which an empty tenant means all.
    pub(super) async fn own_tenant(&self) -> Result<String, CliError> {
        let mut tenant = self.tenant();
        if tenant.is_empty() && self.bearer.is_some() {
            tenant = self.look(&WhoAmIRequest {}, SessionsClient::who_am_i).await?.tenant;
            tenant = if tenant.is_empty() { TenantId::DEFAULT_NAME.to_owned() } else { tenant };
        }
        Ok(tenant)
    }

    /// The tenant that was named, for what may also belong to none.
    pub(super) fn named_tenant(&self) -> String {
        self.tenant.clone().unwrap_or_default()
    }

    /// Looks at something: calls until a node has an answer that another try cannot better.
    pub(super) async fn look<C: Client, R: Clone + Message, T>(
        &self,
        request: &R,
        call: impl AsyncFn(&mut C, R) -> Result<Response<T>, Status>,
    ) -> Result<T, CliError> {
        self.until_answered(request, call, Effect::Look).await
    }

    /// Looks at something at the first node only, once and for a moment.
    pub(super) async fn look_once<C: Client, R: Clone, T>(
        &self,
        request: &R,
        call: impl AsyncFn(&mut C, R) -> Result<Response<T>, Status>,
    ) -> Result<T, CliError> {
        let node = self.nodes.first().ok_or_else(no_node)?;
        let until = Instant::now() + CONNECT_WITHIN.min(self.patience());
        let reply = self.call_one(node, until, request, &call).await;
        reply.map_err(|failed| failed.into_error(Effect::Look))
    }

    /// The same session, which tries this node first.
    pub(super) fn preferring(&self, node: &str) -> Self {
        let others = self.nodes.iter().filter(|other| *other != node).cloned();
        Self { nodes: std::iter::once(node.to_owned()).chain(others).collect(), ..self.clone() }
    }

    /// Looks at something at each node in turn until one answers, once and for a moment at each.
    pub(super) async fn look_around<C: Client, R: Clone, T>(
        &self,
        request: &R,
        call: impl AsyncFn(&mut C, R) -> Result<Response<T>, Status>,
    ) -> Result<T, CliError> {
        let mut last = no_node();
        for node in &self.nodes {
            let until = Instant::now() + CONNECT_WITHIN.min(self.patience());
            match self.call_one(node, until, request, &call).await {
                Ok(reply) => return Ok(reply),
                Err(Failed::ForGood(error)) => return Err(error),
                Err(failed) => last = failed.into_error(Effect::Look),
            }
        }
        Err(last)
    }

    /// Asks each node in turn what a change would do; `None` when none can say.
    ///
    /// # Errors
    /// A node has ended over it, so neither the question nor the change may go to another one.
    pub(super) async fn look_ahead<C: Client, R: Clone, T>(
        &self,
        request: &R,
        call: impl AsyncFn(&mut C, R) -> Result<Response<T>, Status>,
    ) -> Result<Option<T>, CliError> {
        for node in &self.nodes {
            let until = Instant::now() + CONNECT_WITHIN.min(self.patience());
            match self.call_one(node, until, request, &call).await {
                Ok(reply) => return Ok(Some(reply)),
                Err(Failed::ForGood(_)) => break,
                Err(Failed::Lost(_)) if self.has_ended(node).await => {
                    return Err(may_have_ended(&[node]).into_error(Effect::Look));
                }
                Err(Failed::Lost(_) | Failed::NotDone(_)) => {}
            }
        }
        Ok(None)
    }

    /// Changes something that may be asked for twice: calls until a node has an answer that another
    /// try cannot better.
    pub(super) async fn change<C: Client, R: Clone + Message, T>(
        &self,
        request: &R,
        call: impl AsyncFn(&mut C, R) -> Result<Response<T>, Status>,
    ) -> Result<T, CliError> {
        self.until_answered(request, call, Effect::Change).await
    }

    /// Changes something that must not be repeated blindly: calls the first node, and again only after tries of
    /// which nothing was done, as by a node that is starting.
    pub(super) async fn change_once<C: Client, R: Clone, T>(
        &self,
        request: &R,
        call: impl AsyncFn(&mut C, R) -> Result<Response<T>, Status>,
    ) -> Result<T, CliError> {
        let node = self.nodes.first().ok_or_else(no_node)?;
        let (deadline, begun) = (self.deadline(), Instant::now());
        loop {
            match self.call_one(node, deadline, request, &call).await {
                Err(failed) if needs_a_merge(&failed) => {
                    return Err(failed.into_error(Effect::Change));
                }
                Err(Failed::NotDone(text))
                    if !needs_a_person(&text)
                        && begun.elapsed() + ROUND_PAUSE + LEAST_TRY
                            < USUAL_TIMEOUT.min(self.patience()) =>
                {
                    tokio::time::sleep(ROUND_PAUSE).await;
                }
                reply => return reply.map_err(|failed| failed.into_error(Effect::Change)),
            }
        }
    }

    async fn until_answered<C: Client, R: Clone + Message, T>(
        &self,
        request: &R,
        call: impl AsyncFn(&mut C, R) -> Result<Response<T>, Status>,
        effect: Effect,
    ) -> Result<T, CliError> {
        let deadline = self.deadline();
        let mut last = Failed::ForGood(no_node());
        let mut ended = Vec::new();
        let is_large = request.encoded_len() > PLAIN_REQUEST_BYTES_MAX;
        let ended_max = if is_large { 1 } else { 2 };
        // A node that has run out of memory, or writes a core dump, still takes connections.
        let has_ended = async |node| {
            if is_large { self.open(node).await.is_err() } else { self.has_ended(node).await }
        };
        loop {
            let mut in_vain = 0;
            for (at, node) in self.nodes.iter().enumerate() {
                // One that keeps silent leaves time for the others.
                let left = deadline.saturating_duration_since(Instant::now());
                let share = left / u32::try_from(self.nodes.len() - at).unwrap_or(u32::MAX);
                let tried = self.call_one(node, Instant::now() + share, request, &call).await;
                if matches!(tried, Err(Failed::Lost(_))) && has_ended(node).await {
                    ended.push(node.as_str());
                    if ended.len() >= ended_max {
                        return Err(may_have_ended(&ended).into_error(effect));
                    }
                }
                in_vain += usize::from(tried.as_ref().is_err_and(|failed| {
                    needs_a_merge(failed)
                        || matches!(failed, Failed::NotDone(text) if is_unreachable(text))
                }));
                match tried {
                    Ok(reply) => return Ok(reply),
                    Err(Failed::ForGood(error)) => return Err(error),
                    // That a site serves alone also explains why other nodes do not answer.
                    Err(Failed::NotDone(_)) if needs_a_merge(&last) => {}
                    // What one try may have done, another that did nothing does not take back.
                    Err(Failed::NotDone(_))
                        if effect == Effect::Change && matches!(last, Failed::Lost(_)) => {}
                    // A node that answers knows more than one that is away: that no majority is there.
                    Err(Failed::NotDone(text))
                        if is_unreachable(&text)
                            && matches!(&last, Failed::NotDone(said) if !is_unreachable(said) && !needs_a_person(said)) =>
                        {}
                    // Of a look, a node's own words say more than that time ran out at the end.
                    Err(Failed::Lost(_))
                        if effect == Effect::Look && matches!(last, Failed::NotDone(_)) => {}
                    Err(failed) => last = failed,
                }
            }
            let is_vain = in_vain == self.nodes.len() && needs_a_merge(&last)
                || matches!(&last, Failed::NotDone(text) if needs_a_person(text));
            if is_vain || Instant::now() + ROUND_PAUSE + LEAST_TRY >= deadline {
                return Err(last.into_error(effect));
            }
            tokio::time::sleep(ROUND_PAUSE).await;
        }
    }

    /// True when nothing listens at a node's address any more. A silent node must not cost more time than it has.
    async fn has_ended(&self, node: &str) -> bool {
        let connected = self.connect(node, Instant::now() + ROUND_PAUSE).await;
        matches!(connected, Err(Failed::NotDone(text)) if is_unreachable(&text))
    }

    async fn call_one<C: Client, R: Clone, T>(
        &self,
        node: &str,
        until: Instant,
        request: &R,
        call: &impl AsyncFn(&mut C, R) -> Result<Response<T>, Status>,
    ) -> Result<T, Failed> {
        let channel = self.connect(node, until).await?;
        // The node hears how long it has, and answers before.
        let left = until.saturating_duration_since(Instant::now());
        let mut client = C::on(ApiChannel::new(
            channel,
            Headers { patience: Some(left), bearer: self.bearer.clone() },
        ));
        match tokio::time::timeout_at(until.into(), call(&mut client, request.clone())).await {
            Ok(Ok(reply)) => {
                if reply.metadata().contains_key(ALONE_HEADER) {
                    self.tell_alone(node);
                }
                Ok(reply.into_inner())
            }
            Ok(Err(status)) => Err(self.diagnose(node, &status)),
            Err(_) => Err(Failed::Lost(format!("{node} did not answer in time"))),
        }
    }

    /// What a status says of a try. With TLS 1.3 a node refuses our certificate after the handshake, and its alert can
    /// be lost with the connection. So when a connection breaks, we check the certificate ourselves.
    pub(super) fn diagnose(&self, node: &str, status: &Status) -> Failed {
        let failed = of_status(node, status);
        let is_from_node = std::error::Error::source(status).is_none();
        if is_from_node
            || self.bearer.is_some()
            || status.message() == TIME_IS_OVER
            || matches!(failed, Failed::ForGood(_))
        {
            return failed;
        }
        let (ca, cert) = (self.certs.join("ca.pem"), self.certs.join("operator.pem"));
        let text = match check_signature(&ca, &cert) {
            Err(FileError::NotSigned { error, .. }) if is_expiry(&error) => format!(
                "{node} closed the connection, and this operator's certificate has expired: issue operator.pem \
                 anew (see \"Renew certificates\" in the manual), or correct this machine's clock"
            ),
            // This machine's clock may be behind, so it proves nothing about the node's view.
            Err(FileError::NotSigned { error, .. }) if is_too_early(&error) => return failed,
            Err(FileError::NotSigned { error, .. }) => not_taken(node, &error.to_string()),
            _ => return failed,
        };
        Failed::ForGood(CliError::Security(text))
    }

    /// Also the handshake is bounded: the system takes connections for a program that is frozen.
    async fn connect(&self, node: &str, until: Instant) -> Result<Channel, Failed> {
        let endpoint = Endpoint::from_shared(format!("https://{node}")).map_err(|error| {
            let text = format!("{node} is no address of a node: {}", chain(&error));
            Failed::ForGood(CliError::Local(text))
        })?;
        let endpoint = self.tls.secure(endpoint).map_err(|error| {
            let text = format!(
                "the operator's certificate and key cannot be used: {}; operator.key must belong to \
                 operator.pem",
                chain(&error)
            );
            Failed::ForGood(CliError::Security(text))
        })?;
        let until = until.min(Instant::now() + CONNECT_WITHIN);
        match tokio::time::timeout_at(until.into(), endpoint.connect()).await {
            Ok(Ok(channel)) => Ok(channel),
            Ok(Err(error)) => Err(not_connected(node, &chain(&error))),
            Err(_) => Err(Failed::NotDone(format!(
                "{node} takes the connection and does not answer: it is frozen or overloaded, or this \
                 is no [api] address"
            ))),
        }
    }
}

/// `HOST:PORT`, with an IPv6 address in brackets.
pub(super) fn host_and_port(text: &str) -> Result<String, String> {
    let wrong = |what: &str| Err(format!("{what}: write HOST:PORT, as 192.0.2.10:7200"));
    if text.contains("://") {
        return wrong("a scheme does not belong here");
    }
    let Some((host, port)) = text.rsplit_once(':') else { return wrong("the port is missing") };
    if port.parse::<u16>().is_err() {
        return wrong("the port is no number from 0 to 65535");
    }
    let bracketed = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    match bracketed {
        Some(address) if address.parse::<std::net::Ipv6Addr>().is_err() => {
            wrong("no IPv6 address stands in the brackets")
        }
        None if host.is_empty() => wrong("the host is missing"),
        None if host.contains(':') => wrong("an IPv6 address stands in brackets"),
        _ => Ok(text.to_owned()),
    }
}

/// Runs a command's future.
pub(super) fn block_on<T>(work: impl Future<Output = Result<T, CliError>>) -> Result<T, CliError> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| CliError::Local(format!("no runtime: {error}")))?
        .block_on(work)
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: only what names a host and a port is an address; the refusal says what is missing.
    #[test]
    fn addresses() {
        for good in ["192.0.2.10:7200", "node-1.example:7200", "[2001:db8::1]:7200"] {
            assert_eq!(host_and_port(good), Ok(good.to_owned()));
        }
        for (bad, what) in [
            ("192.0.2.10", "port is missing"),
            ("node-1:x", "no number"),
            ("node-1:70000", "no number"),
            (":7200", "host is missing"),
            ("2001:db8::1:7200", "brackets"),
            ("[::g]:7200", "no IPv6"),
            ("https://node-1:7200", "scheme"),
        ] {
            let refused = host_and_port(bad).expect_err(bad);
            assert!(refused.contains(what), "{bad}: {refused}");
        }
    }
}
