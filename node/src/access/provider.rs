//! Sign-on with an OpenID Connect provider: the authorization code flow with PKCE.
//!
//! Nothing is remembered between its beginning and its end. The client holds a sealed [`Ticket`], so it can finish at
//! another node.

use std::{
    pin::Pin,
    time::{Duration, Instant},
};

use hyper::{Request, StatusCode, header};
use openidconnect::{
    AsyncHttpClient, AuthType, AuthorizationCode, ClientId, ClientSecret, CsrfToken,
    DiscoveryError, EndpointMaybeSet, EndpointNotSet, EndpointSet, HttpRequest, HttpResponse,
    IssuerUrl, Nonce, OAuth2TokenResponse, PkceCodeChallenge, PkceCodeVerifier, RedirectUrl,
    RequestTokenError, Scope,
    core::{
        CoreAuthPrompt, CoreAuthenticationFlow, CoreClient, CoreClientAuthMethod,
        CoreErrorResponseType, CoreProviderMetadata,
    },
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use tandem_cluster::access::Provider;
use tandem_routing::time::UtcMillis;
use tonic::{Code, Status};

use super::id_token::{Claims, Expected};
use crate::outbound::{self, Failure, causes};

/// For how long the provider's endpoints and keys are used. A signature that they do not explain fetches them sooner.
const KNOWN_FOR: Duration = Duration::from_secs(600);
/// Time for one answer of the identity provider.
/// At the limit: UNAVAILABLE.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// One answer of the identity provider, in bytes.
/// At the limit: UNAVAILABLE.
const ANSWER_BYTES_MAX: usize = 1024 * 1024;

type Client = CoreClient<
    EndpointSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointMaybeSet,
    EndpointMaybeSet,
>;

/// What ties the end of a sign-on to its beginning.
#[derive(Serialize, Deserialize)]
pub(crate) struct Ticket {
    pub(crate) issuer: String,
    pub(crate) verifier: String,
    pub(crate) nonce: String,
    pub(crate) redirect: String,
    pub(crate) expires: UtcMillis,
    /// When the provider was told to ignore its session with the browser, which may be that of the person before.
    #[serde(default)]
    pub(crate) asked_again: Option<UtcMillis>,
}

/// Talks to the provider.
#[derive(Debug)]
pub(crate) struct Relying {
    client: outbound::Client,
    known: parking_lot::Mutex<Option<(Instant, CoreProviderMetadata)>>,
}

impl Relying {
    pub(crate) fn new(client: outbound::Client) -> Self {
        Self { client, known: None.into() }
    }

    /// Fetches the provider's endpoints and keys.
    pub(crate) async fn discover(&self, issuer: &str) -> Result<CoreProviderMetadata, Status> {
        let url = IssuerUrl::new(issuer.to_owned())
            .map_err(|error| Status::invalid_argument(format!("issuer: {error}")))?;
        let http = Http::new(&self.client);
        let found = CoreProviderMetadata::discover_async(url, &http).await.map_err(|error| {
            let asked = http.asked.lock();
            // The description comes first, and then the keys.
            let why = match (&error, &asked[..]) {
                (DiscoveryError::Parse(_), [_, keys]) => {
                    format!("it publishes no signing key at {keys}; choose a key for this client at the provider")
                }
                (_, [.., last]) => format!("{last}: {}", causes(&error)),
                (_, []) => causes(&error),
            };
            Status::unavailable(format!("the identity provider {issuer} cannot be used: {why}"))
        })?;
        *self.known.lock() = Some((Instant::now(), found.clone()));
        Ok(found)
    }

    async fn metadata(&self, issuer: &str) -> Result<CoreProviderMetadata, Status> {
        let known = self.known.lock().clone();
        match known {
            Some((since, known))
                if since.elapsed() < KNOWN_FOR && known.issuer().as_str() == issuer =>
            {
                Ok(known)
            }
            _ => self.discover(issuer).await,
        }
    }

    /// The address at which a person signs on.
    pub(crate) async fn begin(
        &self,
        provider: &Provider,
        ticket: &Ticket,
        state: String,
    ) -> Result<String, Status> {
        let client = client(self.metadata(&provider.issuer).await?, provider, None, ticket)?;
        let (nonce, verifier) =
            (Nonce::new(ticket.nonce.clone()), PkceCodeVerifier::new(ticket.verifier.clone()));
        let mut request = client
            .authorize_url(
                CoreAuthenticationFlow::AuthorizationCode,
                || CsrfToken::new(state),
                || nonce,
            )
            .add_scopes(provider.scopes.iter().cloned().map(Scope::new))
            .set_pkce_challenge(PkceCodeChallenge::from_code_verifier_sha256(&verifier));
        if ticket.asked_again.is_some() {
            // Some providers heed only one of the two.
            request = request.add_prompt(CoreAuthPrompt::Login).set_max_age(Duration::ZERO);
        }
        Ok(request.url().0.into())
    }

    /// Exchanges the code, and checks the ID token.
    pub(crate) async fn finish(
        &self,
        provider: &Provider,
        secret: Option<String>,
        ticket: &Ticket,
        code: &str,
    ) -> Result<Claims, Status> {
        let refused = |why: String| {
            Status::unauthenticated(format!("the sign-on has failed: {why}; begin it again"))
        };
        let metadata = self.metadata(&provider.issuer).await?;
        let userinfo = metadata.userinfo_endpoint().map(|url| url.to_string());
        let (known, http) =
            (client(metadata.clone(), provider, secret.clone(), ticket)?, Http::new(&self.client));
        let exchange = async |client: &Client| {
            let exchange = client.exchange_code(AuthorizationCode::new(code.to_owned()));
            let exchange = exchange.map_err(|error| RequestTokenError::Other(error.to_string()))?;
            exchange
                .set_pkce_verifier(PkceCodeVerifier::new(ticket.verifier.clone()))
                .request_async(&http)
                .await
        };
        let tokens = match exchange(&known).await {
            // A client may be registered for the other way to send its secret, and discovery does not tell.
            Err(RequestTokenError::ServerResponse(said))
                if *said.error() == CoreErrorResponseType::InvalidClient =>
            {
                exchange(&known.clone().set_auth_type(AuthType::RequestBody)).await
            }
            answer => answer,
        };
        let tokens = tokens.map_err(|error| match error {
            RequestTokenError::Request(why) => Status::unavailable(format!("the identity provider: {why}")),
            RequestTokenError::ServerResponse(said) => refused(format!("the provider says {said}")),
            // The parser's own words could repeat a token.
            RequestTokenError::Parse(error, _) => Status::unauthenticated(format!(
                "the provider's answer does not follow OpenID Connect in its field {:?}; an administrator checks the \
                 types of the claims that it sends",
                error.path().to_string()
            )),
            RequestTokenError::Other(_) => refused("the provider's answer holds no tokens".to_owned()),
        })?;
        let id_token = http.id_token.lock().take();
        let id_token =
            id_token.ok_or_else(|| refused("the provider gave no ID token".to_owned()))?;
        let verify = |metadata: &CoreProviderMetadata| {
            let expected = Expected {
                issuer: &provider.issuer,
                client_id: &provider.client_id,
                client_secret: secret.as_deref(),
                nonce: &ticket.nonce,
                algorithms: metadata.id_token_signing_alg_values_supported(),
                keys: metadata.jwks().keys(),
                proved_after_s: ticket
                    .asked_again
                    .map(|at| Duration::from_millis(at.0).as_secs_f64()),
                now_s: jiff::Timestamp::now().as_duration().as_secs_f64(),
            };
            expected
                .verify(&id_token)
                .map_err(|why| refused(format!("the ID token is refused, because {why}")))
        };
        let mut claims = match verify(&metadata) {
            Ok(claims) => claims,
            // The provider may have changed its keys. Only somebody whose code it has taken gets this far.
            Err(_) => verify(&self.discover(&provider.issuer).await?)?,
        };
        // Many providers keep the ID token small (OpenID Connect Core 5.4).
        let lacks = |claim: &String| claims.values(claim).is_empty() && !claims.is_left_out(claim);
        if let Some(url) =
            userinfo.filter(|_| lacks(&provider.role_claim) || lacks(&provider.name_claim))
        {
            match self.userinfo(&url, tokens.access_token().secret(), &claims.subject).await {
                Ok(more) => {
                    let missing: Vec<_> =
                        more.into_iter().filter(|(claim, _)| lacks(claim)).collect();
                    claims.all.extend(missing);
                }
                Err(why) if lacks(&provider.role_claim) => {
                    let (claim, said) = (&provider.role_claim, why.message());
                    let text = format!(
                        "the ID token lacks the claim {claim}, and the provider's UserInfo {said}"
                    );
                    return Err(if why.code() == Code::Unavailable {
                        Status::unavailable(text)
                    } else {
                        refused(text)
                    });
                }
                // The subject stands in for the name.
                Err(_) => {}
            }
        }
        Ok(claims)
    }

    async fn userinfo(
        &self,
        url: &str,
        access_token: &str,
        subject: &str,
    ) -> Result<Map<String, Value>, Status> {
        let request = Request::get(url)
            .header(header::AUTHORIZATION, format!("Bearer {access_token}"))
            .header(header::ACCEPT, "application/json")
            .body(Vec::new());
        let request = request
            .map_err(|error| Status::unauthenticated(format!("cannot be asked: {error}")))?;
        let http = Http::new(&self.client);
        let answer = http
            .call(request)
            .await
            .map_err(|why| Status::unavailable(format!("gave no answer: {why}")))?;
        if !answer.status().is_success() {
            return Err(Status::unauthenticated(format!("answered {}", answer.status())));
        }
        let claims: Map<String, Value> = serde_json::from_slice(answer.body())
            .map_err(|_| Status::unauthenticated("is not plain JSON"))?;
        // OpenID Connect Core 5.3.2.
        if claims.get("sub").and_then(Value::as_str) != Some(subject) {
            return Err(Status::unauthenticated("is about somebody else"));
        }
        Ok(claims)
    }
}

fn client(
    metadata: CoreProviderMetadata,
    provider: &Provider,
    secret: Option<String>,
    ticket: &Ticket,
) -> Result<Client, Status> {
    let methods = metadata.token_endpoint_auth_methods_supported();
    let takes_basic =
        methods.is_none_or(|methods| methods.contains(&CoreClientAuthMethod::ClientSecretBasic));
    let redirect = RedirectUrl::new(ticket.redirect.clone())
        .map_err(|error| Status::internal(format!("[web] url: {error}")))?;
    let id = ClientId::new(provider.client_id.clone());
    Ok(CoreClient::from_provider_metadata(metadata, id, secret.map(ClientSecret::new))
        .set_auth_type(if takes_basic { AuthType::BasicAuth } else { AuthType::RequestBody })
        .set_redirect_uri(redirect))
}

/// Makes the library's requests for one step, and keeps what the library does not tell.
#[derive(Debug)]
struct Http {
    client: outbound::Client,
    asked: parking_lot::Mutex<Vec<String>>,
    id_token: parking_lot::Mutex<Option<String>>,
}

impl Http {
    fn new(client: &outbound::Client) -> Self {
        Self { client: client.clone(), asked: Vec::new().into(), id_token: None.into() }
    }
}

impl<'c> AsyncHttpClient<'c> for Http {
    type Error = Failure;
    type Future = Pin<Box<dyn Future<Output = Result<HttpResponse, Failure>> + Send + 'c>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        self.asked.lock().push(request.uri().to_string());
        Box::pin(async move {
            let fetched = self.client.fetch(request.map(Into::into), ANSWER_BYTES_MAX);
            let answer = tokio::time::timeout(ANSWER_WITHIN, fetched).await;
            let mut answer = answer.unwrap_or(Err(Failure::TimedOut))?;
            // The provider's trouble is no wrong sign-in.
            if answer.status().is_server_error() || answer.status() == StatusCode::TOO_MANY_REQUESTS
            {
                return Err(Failure::unreachable(std::io::Error::other(format!(
                    "it answered {}",
                    answer.status()
                ))));
            }
            *self.id_token.lock() = take_id_token(answer.body_mut());
            Ok(answer)
        })
    }
}

/// Takes the ID token out of an answer with tokens, and the fields that we do not use. Some providers give them a type
/// that the library refuses.
fn take_id_token(body: &mut Vec<u8>) -> Option<String> {
    let mut fields: Map<String, Value> = serde_json::from_slice(body).ok()?;
    let id_token = fields.remove("id_token")?;
    fields.retain(|name, _| ["access_token", "token_type"].contains(&name.as_str()));
    *body = Value::Object(fields).to_string().into();
    id_token.as_str().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a lifetime that is written as text, as one large provider does, stops no sign-on.
    #[test]
    fn unused_fields_do_not_count() {
        let mut answer = br#"{"access_token": "a", "token_type": "Bearer", "id_token": "t", "expires_in": "3599"}"#.to_vec();
        let is_read = |body: &[u8]| {
            serde_json::from_slice::<openidconnect::core::CoreTokenResponse>(body).is_ok()
        };
        assert!(!is_read(&answer));
        assert_eq!(take_id_token(&mut answer).as_deref(), Some("t"));
        assert!(is_read(&answer));
    }

    // Goal: a provider that is out of service makes no wrong sign-in, but one that refuses the code does.
    #[tokio::test]
    async fn a_providers_trouble_is_no_wrong_sign_in() {
        for (status, expected) in [
            (StatusCode::SERVICE_UNAVAILABLE, Code::Unavailable),
            (StatusCode::TOO_MANY_REQUESTS, Code::Unavailable),
            (StatusCode::BAD_REQUEST, Code::Unauthenticated),
        ] {
            let (client, url) = outbound::tests::server_that_answers(status).await;
            let metadata = serde_json::json!({
                "issuer": url,
                "authorization_endpoint": url,
                "token_endpoint": url,
                "jwks_uri": url,
                "response_types_supported": ["code"],
                "subject_types_supported": ["public"],
                "id_token_signing_alg_values_supported": ["RS256"],
            });
            let metadata: CoreProviderMetadata = serde_json::from_value(metadata).unwrap();
            let relying = Relying::new(client);
            *relying.known.lock() = Some((Instant::now(), metadata));
            let provider = Provider {
                issuer: url.clone(),
                client_id: "tandem".to_owned(),
                client_secret: None,
                scopes: Vec::new(),
                name_claim: "name".to_owned(),
                role_claim: "groups".to_owned(),
                rules: Vec::new(),
            };
            let ticket = Ticket {
                issuer: url.clone(),
                verifier: "v".repeat(43),
                nonce: "n".to_owned(),
                redirect: url,
                expires: UtcMillis(0),
                asked_again: None,
            };
            let finished = Box::pin(relying.finish(&provider, None, &ticket, "code")).await;
            let refusal = finished.unwrap_err();
            assert_eq!(refusal.code(), expected, "{status}: {refusal:?}");
        }
    }
}
