//! Credentials for the TURN server of `[web] turn_urls`. That server shares a secret with the nodes, and needs no list of
//! users: the user's name says when the credential ends, and the credential signs the name.

use base64::{Engine, engine::general_purpose::STANDARD};
use hmac::{Hmac, KeyInit, Mac};
use sha1::Sha1;
use tandem_cluster::calls::line::Holder;
use tandem_proto::api::v1::TurnServer;
use tandem_routing::time::UtcMillis;

use crate::node_config::WebConfig;

/// A line is opened with the newest credential, and then has to last a shift.
const CREDENTIAL_LASTS_S: u64 = 24 * 3_600;

pub(super) fn server_for(web: &WebConfig, holder: Holder, now: UtcMillis) -> Option<TurnServer> {
    let secret = web.turn_secret.as_ref()?;
    let username = format!("{}:{holder}", now.0 / 1_000 + CREDENTIAL_LASTS_S);
    let signer = Hmac::<Sha1>::new_from_slice(secret.expose().as_bytes())
        .expect("HMAC takes keys of any length");
    let credential = STANDARD.encode(signer.chain_update(&username).finalize().into_bytes());
    Some(TurnServer { urls: web.turn_urls.clone(), username, credential })
}
