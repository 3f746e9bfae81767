//! Provisional responses to our INVITE: PRACK for the reliable ones (RFC 3262), and a carrier's early media (RFC 3960).

use tandem_cluster::leg::MediaDirection;
use tandem_sip::{
    dialog::{Dialog, RequestParts, Security},
    message::{HeaderName, Method, Response, StatusCode},
    text::SipText,
};

use super::{
    Ending, Kind, Leg, Reach, Stage,
    admission::sip_transport,
    facts::Fact,
    ring::{INVITE_CSEQ, cseqs_after},
};
use crate::{core::Core, io::Now, limits::PRACKS_MAX, replies::address_of};

/// The reliable provisional responses to our INVITE that we have acknowledged.
#[derive(Debug)]
pub(crate) struct Provisionals {
    invite_cseq: u32,
    /// The To tag and the RSeq of each acknowledged response.
    acknowledged: Vec<(SipText, u32)>,
}

impl Default for Provisionals {
    fn default() -> Self {
        Self { invite_cseq: INVITE_CSEQ, acknowledged: Vec::new() }
    }
}

impl Provisionals {
    pub(crate) fn begin(&mut self, invite_cseq: u32) {
        *self = Self { invite_cseq, acknowledged: Vec::new() };
    }

    pub(crate) fn invite_cseq(&self) -> u32 {
        self.invite_cseq
    }

    /// The highest CSeq of the INVITE and its PRACKs. The dialog goes on above it.
    pub(crate) fn cseq_used(&self) -> u32 {
        self.invite_cseq + self.acknowledged.len() as u32
    }

    /// False for a copy, and for a response that overtook another (section 4).
    fn is_next(&self, tag: &SipText, rseq: u32) -> bool {
        let last = self.acknowledged.iter().rfind(|(known, _)| known == tag);
        self.acknowledged.len() < PRACKS_MAX
            && last.is_none_or(|(_, last)| last.checked_add(1) == Some(rseq))
    }
}

impl Core {
    /// Handles what a provisional response says beyond "it rings".
    pub(crate) fn take_progress(&mut self, now: Now, leg: &mut Leg, response: &Response) {
        if response.status == StatusCode::TRYING {
            return;
        }
        let Some(tag) = response.to_tag() else {
            return;
        };
        let is_reliable = response.headers.lists(&HeaderName::Require, "100rel");
        if is_reliable && let Ok(Some(rseq)) = response.headers.rseq() {
            if !leg.trunk.provisionals.is_next(tag, rseq) {
                return;
            }
            self.send_prack(now, leg, response, rseq);
            leg.trunk.provisionals.acknowledged.push((tag.detached(), rseq));
        }
        let Stage::Inviting(invite) = &leg.stage else { return };
        let (offered, before) = (invite.offered.clone(), leg.media.remote.clone());
        if response.body.is_empty() || !matches!(leg.kind, Kind::CalledBack(_)) {
            return;
        }
        if self.take_answer(now, leg, &offered, response) {
            // Nobody is heard at the other end before it answers.
            leg.media.turn(now, leg.epoch, MediaDirection::ReceiveOnly, &mut self.prng);
            self.sync_media(leg);
            if leg.media.remote != before {
                self.tell(leg, Fact::Report);
            }
        }
    }

    fn send_prack(&mut self, now: Now, leg: &Leg, response: &Response, rseq: u32) {
        let (Stage::Inviting(invite) | Stage::Ending(Ending::Cancelling(invite))) = &leg.stage
        else {
            return;
        };
        // Each fork has a dialog of its own, which is needed for this request only.
        let cseqs = cseqs_after(leg.trunk.provisionals.cseq_used());
        let Ok(mut early) = Dialog::uac(&invite.request, response, cseqs, Security::Plain) else {
            return;
        };
        let mut parts = RequestParts::default();
        let rack = format!("{rseq} {} INVITE", invite.request.cseq.number);
        parts.headers.push(HeaderName::RAck, SipText::copy_of(&rack).unwrap_or_default());
        let Ok(prack) = early.request(Method::Prack, parts) else { return };
        let named = address_of(early.next_hop()).filter(|at| {
            leg.sip.reach == Reach::ByContact
                && Reach::of_trunk(Some(*at), leg.sip.peer) == Reach::ByContact
        });
        let peer = named.unwrap_or(leg.sip.peer);
        let hop = self.hop(sip_transport(leg.sip.transport), peer, leg.sip.connection);
        if let Err(error) = self.sip.send_request(now.instant, prack, &hop, leg.owner) {
            self.unexpected(leg.id, error);
        }
    }
}
