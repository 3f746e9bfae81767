//! Sign-on with an OpenID Connect provider: the authorization code flow with PKCE.
//!
//! Nothing is remembered between its beginning and its end. The client holds a sealed [`Ticket`], so it can finish at
//! another node.

use std::{
    pin::Pin,
    time::{Duration, Instant},
};

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use hyper::{Request, header};
use openidconnect::{
    AsyncHttpClient, AuthType, AuthorizationCode, ClientId, ClientSecret, CsrfToken,
    EndpointMaybeSet, EndpointNotSet, EndpointSet, HttpRequest, HttpResponse, IssuerUrl, Nonce,
    OAuth2TokenResponse, PkceCodeChallenge, PkceCodeVerifier, RedirectUrl, RequestTokenError,
    Scope,
    core::{
        CoreAuthenticationFlow, CoreClient, CoreClientAuthMethod, CoreErrorResponseType,
        CoreIdToken, CoreProviderMetadata,
    },
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use tandem_cluster::access::Provider;
use tandem_routing::time::UtcMillis;
use tonic::Status;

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
}

/// What the provider says of a person.
#[derive(Debug)]
pub(crate) struct Claims {
    pub(crate) subject: String,
    all: Map<String, Value>,
}

impl Claims {
    /// The values of a claim. Its name may hold dots itself, as a URL does, or lead into nested claims with them.
    pub(crate) fn values(&self, claim: &str) -> Vec<String> {
        fn find<'a>(claims: &'a Map<String, Value>, path: &str) -> Option<&'a Value> {
            let nested = |(at, _)| find(claims.get(&path[..at])?.as_object()?, &path[at + 1..]);
            claims.get(path).or_else(|| path.match_indices('.').find_map(nested))
        }
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        match find(&self.all, claim) {
            None | Some(Value::Null) => Vec::new(),
            Some(Value::Array(values)) => values.iter().map(text).collect(),
            // Some providers list roles as the keys of an object.
            Some(Value::Object(roles)) => roles.keys().cloned().collect(),
            Some(value) => vec![text(value)],
        }
    }

    /// True when the provider has left a claim out because of its size (OpenID Connect Core 5.6.2).
    pub(crate) fn is_left_out(&self, claim: &str) -> bool {
        self.all.get("_claim_names").is_some_and(|names| names.get(claim).is_some())
    }
}

/// Talks to the provider.
#[derive(Debug)]
pub(crate) struct Relying {
    http: Http,
    known: parking_lot::Mutex<Option<(Instant, CoreProviderMetadata)>>,
}

impl Relying {
    pub(crate) fn new(client: outbound::Client) -> Self {
        Self { http: Http(client), known: None.into() }
    }

    /// Fetches the provider's endpoints and keys.
    pub(crate) async fn discover(&self, issuer: &str) -> Result<CoreProviderMetadata, Status> {
        let url = IssuerUrl::new(issuer.to_owned())
            .map_err(|error| Status::invalid_argument(format!("issuer: {error}")))?;
        let found =
            CoreProviderMetadata::discover_async(url, &self.http).await.map_err(|error| {
                Status::unavailable(format!(
                    "the identity provider {issuer} cannot be used: {}",
                    causes(&error)
                ))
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
        let (url, ..) = client
            .authorize_url(
                CoreAuthenticationFlow::AuthorizationCode,
                || CsrfToken::new(state),
                || nonce,
            )
            .add_scopes(provider.scopes.iter().cloned().map(Scope::new))
            .set_pkce_challenge(PkceCodeChallenge::from_code_verifier_sha256(&verifier))
            .url();
        Ok(url.into())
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
        let known = client(metadata, provider, secret.clone(), ticket)?;
        let exchange = async |client: &Client| {
            let exchange = client.exchange_code(AuthorizationCode::new(code.to_owned()));
            let exchange = exchange.map_err(|error| RequestTokenError::Other(error.to_string()))?;
            exchange
                .set_pkce_verifier(PkceCodeVerifier::new(ticket.verifier.clone()))
                .request_async(&self.http)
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
        let id_token = tokens
            .extra_fields()
            .id_token()
            .ok_or_else(|| refused("the provider gave no ID token".to_owned()))?;
        let mut claims = match verified(&known, id_token, ticket) {
            Ok(claims) => claims,
            // The provider may have changed its keys. Only somebody whose code it has taken gets this far.
            Err(_) => {
                let fresh =
                    client(self.discover(&provider.issuer).await?, provider, secret, ticket)?;
                verified(&fresh, id_token, ticket).map_err(refused)?
            }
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
                    return Err(refused(format!(
                        "the ID token lacks the claim {}, and the provider's UserInfo {why}",
                        provider.role_claim
                    )));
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
    ) -> Result<Map<String, Value>, String> {
        let request = Request::get(url)
            .header(header::AUTHORIZATION, format!("Bearer {access_token}"))
            .header(header::ACCEPT, "application/json")
            .body(Vec::new());
        let request = request.map_err(|error| format!("cannot be asked: {error}"))?;
        let answer =
            self.http.call(request).await.map_err(|why| format!("gave no answer: {why}"))?;
        if !answer.status().is_success() {
            return Err(format!("answered {}", answer.status()));
        }
        let claims: Map<String, Value> =
            serde_json::from_slice(answer.body()).map_err(|_| "is not plain JSON")?;
        // OpenID Connect Core 5.3.2.
        if claims.get("sub").and_then(Value::as_str) != Some(subject) {
            return Err("is about somebody else".to_owned());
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

/// Checks signature, issuer, audience, end and nonce (OpenID Connect Core 3.1.3.7).
fn verified(client: &Client, token: &CoreIdToken, ticket: &Ticket) -> Result<Claims, String> {
    let verifier = client.id_token_verifier().set_other_audience_verifier_fn(|_| true);
    let checked = token.claims(&verifier, &Nonce::new(ticket.nonce.clone()));
    let checked =
        checked.map_err(|error| format!("the ID token is refused ({})", causes(&error)))?;
    // A token for several audiences must say that it was given to us.
    let is_ours = match checked.authorized_party() {
        Some(party) => party == client.client_id(),
        None => checked.audiences().len() == 1,
    };
    if !is_ours {
        return Err("the ID token was given to another client".to_owned());
    }
    let text = token.to_string();
    let payload = text
        .split('.')
        .nth(1)
        .and_then(|part| URL_SAFE_NO_PAD.decode(part.trim_end_matches('=')).ok());
    let all = payload.and_then(|json| serde_json::from_slice(&json).ok());
    Ok(Claims {
        subject: checked.subject().to_string(),
        all: all.ok_or("the ID token cannot be read")?,
    })
}

#[derive(Debug)]
struct Http(outbound::Client);

impl<'c> AsyncHttpClient<'c> for Http {
    type Error = Failure;
    type Future = Pin<Box<dyn Future<Output = Result<HttpResponse, Failure>> + Send + 'c>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        Box::pin(async move {
            let fetched = self.0.fetch(request.map(Into::into), ANSWER_BYTES_MAX);
            let answer = tokio::time::timeout(ANSWER_WITHIN, fetched).await;
            Ok(answer.unwrap_or(Err(Failure::TimedOut))?.map(without_unused))
        })
    }
}

/// Takes the fields that we do not use out of an answer with tokens. Some providers give them a type that the library refuses.
fn without_unused(body: Vec<u8>) -> Vec<u8> {
    match serde_json::from_slice::<Map<String, Value>>(&body) {
        Ok(mut fields) if fields.contains_key("id_token") => {
            fields.retain(|name, _| {
                ["id_token", "access_token", "token_type"].contains(&name.as_str())
            });
            Value::Object(fields).to_string().into()
        }
        _ => body,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    // Goal: a lifetime that is written as text, as one large provider does, stops no sign-on.
    #[test]
    fn unused_fields_do_not_count() {
        let answer = br#"{"access_token": "a", "token_type": "Bearer", "id_token": null, "expires_in": "3599"}"#;
        let is_read = |body: &[u8]| {
            serde_json::from_slice::<openidconnect::core::CoreTokenResponse>(body).is_ok()
        };
        assert!(!is_read(answer) && is_read(&without_unused(answer.to_vec())));
    }

    // Goal: roles are found in each form that the common providers give them.
    #[test]
    fn roles_stand_in_any_claim() {
        let Value::Object(all) = json!({
            "groups": ["a", "b"],
            "role": "c",
            "realm_access": {"roles": ["d"]},
            "resource_access": {"tandem.example": {"roles": ["e"]}},
            "https://example.net/roles": ["f"],
            "urn:roles": {"g": {"1": "org"}},
            "_claim_names": {"wids": "src1"},
        }) else {
            unreachable!()
        };
        let claims = Claims { subject: String::new(), all };
        for (claim, expected) in [
            ("groups", "a b"),
            ("role", "c"),
            ("realm_access.roles", "d"),
            ("resource_access.tandem.example.roles", "e"),
            ("https://example.net/roles", "f"),
            ("urn:roles", "g"),
            ("role.none", ""),
        ] {
            assert_eq!(claims.values(claim).join(" "), expected, "{claim}");
        }
        assert!(claims.is_left_out("wids") && !claims.is_left_out("groups"));
    }
}
