//! Questions to peers whose audio does not come: is the call still there?

use std::time::{Duration, Instant};

use tandem_cluster::{
    command::LegEnd,
    leg::{MediaDirection, Transport},
};
use tandem_sip::{
    dialog::RequestParts,
    message::{Method, StatusCode},
};

use super::{Audit, Flow, Kind, Leg, TimerKind, Way, Why, reinvite::Settled};
use crate::{
    core::Core,
    io::Now,
    limits::{AUDIT_EVERY, PEER_SILENT_AFTER, PHONE_RECONNECTS_WITHIN},
};

impl Core {
    /// No media comes: is the call still there? A lost BYE must not keep anybody busy for ever.
    pub(crate) fn audit(&mut self, now: Now, leg: &mut Leg) {
        let expects_media = matches!(
            leg.media.direction,
            MediaDirection::SendReceive | MediaDirection::ReceiveOnly
        );
        if !expects_media || !leg.is_established() {
            return;
        }
        let stopped = connected_phone_stopped(leg);
        let gives_up = stopped.map(|since| since + PHONE_RECONNECTS_WITHIN);
        if gives_up.is_some_and(|at| at <= now.instant)
            && leg.sip.way == Way::Closed
            && self.could_ask_for(now, PHONE_RECONNECTS_WITHIN)
        {
            return self.hang_up(now, leg, LegEnd::PeerSilent);
        }
        // Who may not ask learns nothing from silence; a takeover asks by itself.
        if leg.sip.audit.is_none() && self.may_act(now) && !leg.is_being_taken_over() {
            if leg.sip.stated.is_none() {
                self.reinvite(now, leg, Why::NewMedia);
            }
            let question = self.send_in_dialog(now, leg, Method::Options, RequestParts::default());
            let asked = now.instant;
            leg.sip.audit = question.map(|client_tx| Audit { client_tx, asked });
            leg.sip.silent_since.get_or_insert(asked);
        }
        let next = gives_up.filter(|at| *at > now.instant).unwrap_or(now.instant + AUDIT_EVERY);
        self.set_timer(leg.id, TimerKind::Audit, next);
    }

    /// The peer answered whether the call still stands, or did not (`None`).
    pub(crate) fn audit_answered(&mut self, now: Now, leg: &mut Leg, status: Option<StatusCode>) {
        let Some(audit) = leg.sip.audit.take() else { return };
        if !leg.is_established() {
            return;
        }
        match status.map(Settled::by) {
            Some(Settled::Gone) => self.ended(leg, LegEnd::PeerGone),
            // From somebody who knows the dialog; the timer asks again.
            Some(_) => leg.sip.silent_since = None,
            None if leg.media.flow == Flow::Flows => leg.sip.silent_since = None,
            // The question, or its copies, were held back here.
            None if !self.could_ask_for(now, now.instant - audit.asked) => {
                leg.sip.silent_since = None
            }
            None => {
                // While nobody might ask, nobody could be silent.
                let since = leg.sip.silent_since.max(self.acting_since).unwrap_or(audit.asked);
                // A phone without a connection cannot be asked at all, and may be about to make one.
                if !leg.is_being_taken_over() && now.instant - since >= PEER_SILENT_AFTER {
                    self.hang_up(now, leg, LegEnd::PeerSilent);
                }
            }
        }
    }

    /// True when nothing of ours has been held back for so long.
    pub(crate) fn could_ask_for(&self, now: Now, time: Duration) -> bool {
        self.may_act(now) && self.acting_since.is_some_and(|since| now.instant - since >= time)
    }
}

/// Since when the audio of an agent's phone on a stream has stopped. A stream tells at once whether a request gets through, so
/// the caller need not listen to nothing for as long as a datagram is repeated.
fn connected_phone_stopped(leg: &Leg) -> Option<Instant> {
    match (leg.kind, leg.sip.transport, leg.media.flow) {
        (Kind::Agent(_), Transport::Tcp, Flow::Stopped { since }) => Some(since),
        _ => None,
    }
}
