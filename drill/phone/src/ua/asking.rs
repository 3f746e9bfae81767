//! What this side asks within a dialog without changing the session: transfers (REFER, RFC 3515, with
//! the NOTIFYs that tell how they went) and keys by INFO.

use tokio::sync::oneshot;

use super::{Core, LegId, TxUser};
use crate::error::PhoneError;
use crate::limits::NOTICES_LISTED_MAX;
use crate::media::digit_code;
use crate::report::{Anomaly, Subscription, TransferNotice};
use crate::sip::{Message, Method, Received, SipUri, Uri};
use crate::transaction::{Outgoing, ServerKey};

/// Takes the final response to a REFER or INFO.
pub(crate) type Asker = oneshot::Sender<Result<(), PhoneError>>;

/// Where a transfer leads.
#[derive(Clone, Debug)]
pub(crate) enum Referral {
    /// A user at the other side's host.
    User(String),
    /// The other side of a second call, which the transferred one replaces (RFC 3891).
    Replacing(LegId),
}

impl Core {
    /// Sends a REFER.
    ///
    /// # Errors
    /// `WrongState` or `CallEnded` for either call; `Setting` for a user that no URI can hold.
    pub(crate) fn refer(
        &mut self,
        id: LegId,
        referral: &Referral,
        asker: Asker,
    ) -> Result<(), PhoneError> {
        let leg = self.legs.get(&id).ok_or(PhoneError::CallEnded)?;
        let referred_by = leg.contact.clone();
        let refer_to = match referral {
            Referral::User(user) => self.user_at_peer(id, user)?,
            Referral::Replacing(second) => self.replacing(*second)?,
        };
        let cseq = self.ask(id, Method::Refer, asker, |request| {
            request.with("Refer-To", format!("<{refer_to}>")).with("Referred-By", referred_by)
        })?;
        if let Some(leg) = self.legs.get_mut(&id) {
            leg.refer_cseq = Some(cseq);
        }
        Ok(())
    }

    fn user_at_peer(&self, id: LegId, user: &str) -> Result<String, PhoneError> {
        if user.is_empty() || user.contains(|c: char| c.is_whitespace() || "<>\"@".contains(c)) {
            let why = "must be a SIP user part";
            return Err(PhoneError::Setting { what: "the target of a transfer", why });
        }
        let dialog = self.legs.get(&id).and_then(|leg| leg.dialog.as_ref());
        match dialog.map(|dialog| Uri::parse(&dialog.remote_target)) {
            Some(Ok(Uri::Sip(peer))) => {
                let user = Some(user.to_owned());
                Ok(SipUri { user, params: Vec::new(), ..peer }.to_string())
            }
            _ => Err(wrong_state("without a SIP peer")),
        }
    }

    /// The tags are named as the receiver of the new INVITE sees them (RFC 3891 3), and the target is
    /// that side's Contact (RFC 5589 7.3).
    fn replacing(&self, second: LegId) -> Result<String, PhoneError> {
        let leg = self.legs.get(&second).ok_or(PhoneError::CallEnded)?;
        let dialog = leg.dialog.as_ref().ok_or_else(|| wrong_state("not answered"))?;
        let id = &dialog.id;
        let replaces = format!("{};to-tag={};from-tag={}", id.call_id, id.remote_tag, id.local_tag);
        let escape = |byte: u8| match byte.is_ascii_alphanumeric() || b"-_.".contains(&byte) {
            true => char::from(byte).to_string(),
            false => format!("%{byte:02X}"),
        };
        let escaped: String = replaces.bytes().map(escape).collect();
        Ok(format!("{}?Replaces={escaped}", dialog.remote_target))
    }

    /// Sends one key as `application/dtmf-relay`.
    ///
    /// # Errors
    /// `WrongState`, `CallEnded`; `Setting` for a character that is no key.
    pub(crate) fn send_info_digit(
        &mut self,
        id: LegId,
        digit: char,
        asker: Asker,
    ) -> Result<(), PhoneError> {
        digit_code(digit)
            .ok_or(PhoneError::Setting { what: "a key", why: "must be 0-9 * # A-D" })?;
        let body = format!("Signal={digit}\r\nDuration=100\r\n");
        self.ask(id, Method::Info, asker, |info| info.with_body("application/dtmf-relay", body))
            .map(drop)
    }

    /// Returns the request's CSeq.
    fn ask(
        &mut self,
        id: LegId,
        method: Method,
        asker: Asker,
        fill: impl FnOnce(Message) -> Message,
    ) -> Result<u32, PhoneError> {
        let leg = self.legs.get_mut(&id).ok_or(PhoneError::CallEnded)?;
        if !leg.is_talking() || leg.asker.is_some() {
            return Err(wrong_state("not answered, or another request is under way"));
        }
        let mut dialog = leg.dialog.take().ok_or(PhoneError::CallEnded)?;
        leg.asker = Some(asker);
        let contact = leg.contact.clone();
        let Outgoing { message, flow } = self.request_within(&mut dialog, method, None);
        let cseq = dialog.local_cseq;
        if let Some(leg) = self.legs.get_mut(&id) {
            leg.dialog = Some(dialog);
        }
        let message = fill(message.with("Contact", contact));
        self.start(Outgoing { message, flow }, TxUser::Asking(id), None);
        Ok(cseq)
    }

    /// A response to the REFER or INFO; 0 when none came.
    pub(crate) fn on_asked(&mut self, id: LegId, code: u16) {
        let result = match code {
            100..=199 => return,
            200..=299 => Ok(()),
            _ => Err(PhoneError::Refused { code }),
        };
        if let Some(asker) = self.legs.get_mut(&id).and_then(|leg| leg.asker.take()) {
            // Whoever asked may be gone; then nobody misses the answer.
            drop(asker.send(result));
        }
    }

    /// A NOTIFY within the dialog. It may overtake the 202 (RFC 6665 4.1.2.4).
    pub(crate) fn on_notify(&mut self, id: LegId, key: &ServerKey, request: &Received) {
        let now = self.now;
        let Some(leg) = self.legs.get_mut(&id) else { return };
        let mut event = request.message.header("Event").unwrap_or_default().split(';');
        if event.next().map(str::trim) != Some("refer") {
            return self.answer(key, request, 489, "Bad Event");
        }
        let named = event.find_map(|param| param.trim().strip_prefix("id="));
        let is_awaited =
            leg.refer_cseq.is_some_and(|cseq| named.is_none_or(|id| id.parse() == Ok(cseq)));
        if !is_awaited {
            return self.answer(key, request, 481, "Subscription Does Not Exist");
        }
        let Some((code, subscription)) = notice_of(&request.message) else {
            let why = "a NOTIFY without Subscription-State or a status line as message/sipfrag";
            self.note_anomaly(id, Anomaly::Malformed { why: why.to_owned() });
            return self.answer(key, request, 400, "Bad Request");
        };
        if subscription == Subscription::Terminated {
            leg.refer_cseq = None;
        }
        if leg.report.transfer_notices.len() < NOTICES_LISTED_MAX {
            leg.report.transfer_notices.push(TransferNotice { at_us: now, code, subscription });
        }
        leg.touch();
        self.answer(key, request, 200, "OK");
    }
}

fn notice_of(notify: &Message) -> Option<(u16, Subscription)> {
    let first = |name| notify.header(name)?.split(';').next().map(str::trim);
    first("Content-Type").filter(|kind| kind.eq_ignore_ascii_case("message/sipfrag"))?;
    let subscription = match first("Subscription-State")? {
        "active" | "pending" => Subscription::Active,
        "terminated" => Subscription::Terminated,
        _ => return None,
    };
    let status = std::str::from_utf8(&notify.body).ok()?.strip_prefix("SIP/2.0 ")?;
    Some((status.split(' ').next()?.parse().ok()?, subscription))
}

fn wrong_state(state: &str) -> PhoneError {
    PhoneError::WrongState { command: "REFER or INFO", state: state.to_owned() }
}
