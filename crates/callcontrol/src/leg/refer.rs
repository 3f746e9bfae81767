//! An agent's transfer key (REFER, RFC 3515). Transfers are not supported yet, but the key must not lose the
//! caller.
//!
//! Phones hang up when a REFER is refused or reported as failed. So we accept it and end its subscription
//! without a result, and the conversation continues. If the phone hangs up anyway, the caller returns to the
//! queue; see [`Core::has_asked_for_transfer`].

use bytes::Bytes;
use tandem_sip::{
    dialog::RequestParts,
    message::{HeaderName, Headers, Method, StatusCode},
    text::SipText,
    transaction::ServerTx,
};

use super::{Leg, admission::sip_transport};
use crate::{
    core::Core,
    io::{Note, Now},
    limits::TRANSFER_FORGOTTEN_AFTER,
};

const SIPFRAG: SipText = SipText::from_static("message/sipfrag");

impl Core {
    /// An agent's phone wants to transfer the caller.
    pub(crate) fn refuse_transfer(&mut self, now: Now, leg: &mut Leg, server_tx: ServerTx) {
        let contact = self.contact(leg.id, sip_transport(leg.sip.transport));
        if let Ok(mut response) = self.sip.response_for(server_tx, StatusCode::ACCEPTED) {
            response.headers.push_address(HeaderName::Contact, &contact);
            self.respond(now, server_tx, &response);
        }
        self.note(Note::TransferRefused { leg: leg.id });
        leg.sip.transfer_asked = Some(now.instant);
        let mut headers = Headers::new();
        headers.push(HeaderName::Event, SipText::from_static("refer"));
        let state = SipText::from_static("terminated;reason=noresource");
        headers.push(HeaderName::SubscriptionState, state);
        let body = Bytes::from_static(b"SIP/2.0 100 Trying\r\n");
        let parts = RequestParts { contact: Some(contact), headers, body: Some((SIPFRAG, body)) };
        // Ignore the response: the call continues either way.
        self.send_in_dialog(now, leg, Method::Notify, parts);
    }

    /// True when the agent has just pressed their transfer key. A hang-up then does not end the contact.
    pub(crate) fn has_asked_for_transfer(now: Now, leg: &Leg) -> bool {
        leg.sip.transfer_asked.is_some_and(|at| now.instant - at < TRANSFER_FORGOTTEN_AFTER)
    }
}
