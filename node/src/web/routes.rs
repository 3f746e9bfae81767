//! What `[web] listen` answers at each path, and the headers that keep browsers safe.

use std::{convert::Infallible, net::IpAddr, sync::Arc};

use bytes::Bytes;
use http_body_util::{BodyExt, Full, combinators::UnsyncBoxBody};
use hyper::{
    Method, Request, Response, StatusCode,
    body::Incoming,
    header::{self, HeaderName, HeaderValue},
};
use tonic::Code;

use tandem_callcontrol::settings::Network;

use tandem_routing::name::Name;

use super::{
    console::{Console, File},
    forwarded::client_of,
    json, openapi,
};
use crate::{
    access::rules::RULES,
    api::{
        access::{Beginner, CALLBACK_PATH, beginner_of},
        gate::Gate,
    },
};

pub(super) type Answer = Response<UnsyncBoxBody<Bytes, Infallible>>;

const TEXT: &str = "text/plain; charset=utf-8";

/// Unless it says otherwise, an answer is data for its one reader: not to be cached, sniffed, framed, or run as a page.
const ALWAYS: [(HeaderName, &str); 6] = [
    (header::ACCESS_CONTROL_EXPOSE_HEADERS, "retry-after"),
    (header::CACHE_CONTROL, "no-store"),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::CONTENT_SECURITY_POLICY, "default-src 'none'; frame-ancestors 'none'"),
    (header::REFERRER_POLICY, "no-referrer"),
    (header::VARY, "origin"),
];
const PREFLIGHT: [(HeaderName, &str); 3] = [
    (header::ACCESS_CONTROL_ALLOW_METHODS, "POST"),
    (
        header::ACCESS_CONTROL_ALLOW_HEADERS,
        "authorization, content-type, idempotency-key, last-event-id, connect-protocol-version, connect-timeout-ms",
    ),
    (header::ACCESS_CONTROL_MAX_AGE, "7200"),
];

pub(super) struct Site {
    gate: Arc<Gate>,
    calls: json::Calls,
    console: Console,
    proxies: Vec<Network>,
    shared_origin: Option<String>,
    hsts: Option<HeaderValue>,
}

impl Site {
    pub(super) fn new(gate: Arc<Gate>, console: Console) -> Self {
        let web = &gate.membership.config().web;
        let (proxies, shared_origin) = (web.proxies(), web.shared_origin());
        let hsts = match web.hsts_s {
            0 => None,
            seconds => HeaderValue::try_from(format!("max-age={seconds}")).ok(),
        };
        Self {
            calls: json::Calls::new(Arc::clone(&gate)),
            gate,
            console,
            proxies,
            shared_origin,
            hsts,
        }
    }

    pub(super) async fn answer(&self, peer: IpAddr, request: Request<Incoming>) -> Answer {
        let source = client_of(peer, request.headers(), &self.proxies);
        let origin = self.own_origin(request.headers().get(header::ORIGIN)).await;
        let (method, path) = (request.method(), request.uri().path());
        let is_read = [Method::GET, Method::HEAD].contains(method);
        let mut answer = match (RULES.get(path), path) {
            (Some(rule), _) if method == Method::POST => {
                self.calls.answer(rule, source, request).await
            }
            (Some(_), _) if method == Method::OPTIONS => {
                with(whole(StatusCode::NO_CONTENT, TEXT, ""), PREFLIGHT)
            }
            (Some(_), _) => {
                let refusal = json::error(
                    StatusCode::METHOD_NOT_ALLOWED,
                    Code::Unimplemented,
                    "every call of the API is a POST",
                );
                with(refusal, [(header::ALLOW, "POST, OPTIONS")])
            }
            (None, "/openapi.json") if is_read => {
                whole(StatusCode::OK, json::JSON, openapi::DOCUMENT.clone())
            }
            (None, CALLBACK_PATH) if is_read => {
                self.callback(request.uri().query().unwrap_or_default())
            }
            (None, path) if is_read && let Some(file) = self.console.file(path) => {
                let (origins, framers) = if file.is_page() {
                    (
                        self.origins().await,
                        self.framers(&file, request.uri().query().unwrap_or_default()).await,
                    )
                } else {
                    <_>::default()
                };
                file.answer(request.headers(), &origins, &framers)
            }
            (None, _) => {
                let text = "there is nothing here: calls are at /tandem.api.v1.Service/Method, and /openapi.json lists them";
                json::error(StatusCode::NOT_FOUND, Code::Unimplemented, text)
            }
        };
        answer
            .headers_mut()
            .extend(origin.map(|origin| (header::ACCESS_CONTROL_ALLOW_ORIGIN, origin)));
        answer
            .headers_mut()
            .extend(self.hsts.clone().map(|hsts| (header::STRICT_TRANSPORT_SECURITY, hsts)));
        for (name, value) in ALWAYS {
            answer.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
        }
        answer
    }

    /// Where the nodes of this cluster serve the console.
    async fn origins(&self) -> Vec<String> {
        let Some(core) = self.gate.membership.core() else { return Vec::new() };
        let all = async move {
            core.store
                .read(|replica, _| replica.0.web_addresses().map(|row| row.url.clone()).collect())
        };
        // A node that is stopping knows none.
        self.gate.foreground.run(all).await.unwrap_or_default()
    }

    /// The sites that may show a page in a frame. Its address names the number of a widget, or the tenant of a desk.
    async fn framers(&self, page: &File<'_>, query: &str) -> Vec<String> {
        let is_widget = page.is_widget();
        let wanted = if is_widget { "number" } else { "desk" };
        let named = url::form_urlencoded::parse(query.as_bytes()).find(|(key, _)| key == wanted);
        let named = named.and_then(|(_, name)| name.parse::<Name>().ok());
        let Some((core, name)) = self.gate.membership.core().zip(named) else { return Vec::new() };
        let all = async move {
            core.view(|replica, _| {
                let state = replica.0.queue();
                let origins = if is_widget {
                    state.widget(&name).map(|widget| widget.origins).unwrap_or_default()
                } else {
                    state.desk_origins(&name)
                };
                origins.into_iter().map(str::to_owned).collect()
            })
        };
        self.gate.foreground.run(all).await.unwrap_or_default()
    }

    /// The origin of a page, if a node of this cluster has served it.
    async fn own_origin(&self, origin: Option<&HeaderValue>) -> Option<HeaderValue> {
        let origin = origin?;
        let origins = self.origins().await;
        origins.iter().chain(&self.shared_origin).any(|url| url == origin).then(|| origin.clone())
    }

    /// Hands the provider's code to the console, or shows it to the person, who takes it to the program that waits for it.
    fn callback(&self, query: &str) -> Answer {
        let value = |name| {
            url::form_urlencoded::parse(query.as_bytes())
                .find(|(key, _)| key == name)
                .map(|(_, value)| value)
        };
        let beginner = value("state").and_then(|state| beginner_of(&self.gate, &state));
        // Anybody can make a link to this page, so it repeats no sentence of theirs.
        let word =
            |name| value(name).filter(|word| word.bytes().all(|byte| byte.is_ascii_graphic()));
        if beginner == Some(Beginner::Console) {
            let said = ["code", "error"].into_iter().filter_map(|name| Some((name, word(name)?)));
            let query =
                url::form_urlencoded::Serializer::new(String::new()).extend_pairs(said).finish();
            let mut answer = whole(StatusCode::SEE_OTHER, TEXT, "");
            answer.headers_mut().extend(
                HeaderValue::try_from(format!("/#/signed-on?{query}"))
                    .map(|to| (header::LOCATION, to)),
            );
            return answer;
        }
        let (status, text) = match (beginner.is_some(), word("code"), word("error")) {
            (true, Some(code), None) => (
                StatusCode::OK,
                format!(
                    "Paste this code where `tandem login --sso` asks for it. Give it to nobody else: it signs in as you.\n\n{code}\n"
                ),
            ),
            (true, _, error) => (
                StatusCode::FORBIDDEN,
                format!(
                    "The identity provider has refused the sign-on ({}). Ask an administrator.\n",
                    error.as_deref().unwrap_or("no reason")
                ),
            ),
            (false, ..) => (
                StatusCode::BAD_REQUEST,
                "This sign-on was not begun at this cluster. Begin it with `tandem login --sso`.\n"
                    .to_owned(),
            ),
        };
        whole(status, TEXT, text)
    }
}

pub(super) fn whole(status: StatusCode, kind: &'static str, body: impl Into<Bytes>) -> Answer {
    let mut answer = Response::new(Full::new(body.into()).boxed_unsync());
    *answer.status_mut() = status;
    with(answer, [(header::CONTENT_TYPE, kind)])
}

pub(super) fn with<const N: usize>(
    mut answer: Answer,
    headers: [(HeaderName, &'static str); N],
) -> Answer {
    answer
        .headers_mut()
        .extend(headers.map(|(name, value)| (name, HeaderValue::from_static(value))));
    answer
}
