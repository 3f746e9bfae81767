//! What a phone says of its place (RFC 6442). It goes to the carrier unread, and into no log.

use bytes::Bytes;
use tandem_sip::{
    message::{HeaderName, Headers, Request},
    sdp::{location_parts, sdp_part},
    text::SipText,
};

use crate::replies::SDP;

const PASSED: [&str; 2] = ["Geolocation", "Geolocation-Routing"];

pub(super) struct Location {
    pub(super) headers: Headers,
    /// The PIDF-LO documents, each with the headers by which `Geolocation` names it.
    pub(super) parts: Vec<Bytes>,
}

impl std::fmt::Debug for Location {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Location")
    }
}

impl Location {
    /// Leaves the INVITE only its offer. So it is not refused for a body without one, and gets our offer instead.
    pub(super) fn take_from(invite: &mut Request) -> Option<Self> {
        let mut headers = Headers::new();
        for name in PASSED.map(|name| HeaderName::Other(SipText::from_static(name))) {
            invite
                .headers
                .all(&name)
                .for_each(|value| headers.push(name.clone(), value.detached()));
        }
        let parts = location_parts(&invite.headers, &invite.body);
        if let Ok(Some(content_type)) = invite.headers.content_type() {
            invite.body = sdp_part(&content_type, &invite.body).unwrap_or_default();
        }
        invite.headers.set(HeaderName::ContentType, SDP);
        (!headers.is_empty() || !parts.is_empty()).then_some(Self { headers, parts })
    }
}
