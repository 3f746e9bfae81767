//! The API of one node as JSON, over HTTP/2.

use std::{
    fs,
    net::{IpAddr, SocketAddr},
};

use anyhow::{Context, Result};
use http_body_util::BodyExt;
use serde_json::Value;
use tonic::{
    body::Body,
    codegen::{Service, http},
    transport::{Certificate, Channel, ClientTlsConfig, Endpoint},
};

use super::{LocalCluster, WEB_PORT, api};

/// A client with a connection of its own, which it opens when it is first used.
#[derive(Debug, Clone)]
pub struct Web {
    channel: Channel,
}

impl LocalCluster {
    /// Where a site's node serves JSON, if the plan has [`Plan::with_web`](super::Plan::with_web).
    #[must_use]
    pub fn web_url(&self, index: usize) -> String {
        format!("https://{}", SocketAddr::new(self.address(index), WEB_PORT))
    }

    /// A client for that port. Nodes count wrong passwords by the address that they come `from`.
    ///
    /// # Errors
    /// When the authority's certificate cannot be read.
    pub fn web(&self, index: usize, from: Option<IpAddr>) -> Result<Web> {
        api::choose_crypto();
        let authority = fs::read(self.plan.dir.join("certs/ca.pem")).context("ca.pem")?;
        let tls = ClientTlsConfig::new().ca_certificate(Certificate::from_pem(authority));
        let endpoint = Endpoint::from_shared(self.web_url(index))?.tls_config(tls)?;
        Ok(Web { channel: endpoint.local_address(from).timeout(api::WITHIN).connect_lazy() })
    }
}

impl Web {
    /// Makes a call such as `Queues/List`, and returns when the head of its answer is there. An empty token is not sent.
    ///
    /// # Errors
    /// When the node does not answer.
    pub async fn open(
        &self,
        call: &str,
        token: &str,
        request: &Value,
    ) -> Result<http::Response<Body>> {
        let mut head = http::Request::post(format!("/tandem.api.v1.{call}"))
            .header("content-type", "application/json");
        if !token.is_empty() {
            head = head.header("authorization", format!("Bearer {token}"));
        }
        let mut channel = self.channel.clone();
        std::future::poll_fn(|context| channel.poll_ready(context)).await?;
        Ok(channel.call(head.body(Body::new(request.to_string()))?).await?)
    }

    /// The same, with the HTTP status and the whole answer.
    ///
    /// # Errors
    /// When the node does not answer, or breaks off.
    pub async fn post(&self, call: &str, token: &str, request: &Value) -> Result<(u16, String)> {
        let (head, body) = self.open(call, token, request).await?.into_parts();
        Ok((head.status.as_u16(), String::from_utf8(body.collect().await?.to_bytes().into())?))
    }
}
