//! The one step that moves a leg's audio from one relay to another.
//!
//! Its callers decide when the audio moves, and where. They also tell the peer and describe the session afterwards.
//!
//! |why the audio moves|decided in|destination|old session|
//! |---|---|---|---|
//! |the relay fails, also in a takeover|`media`, `isolation`|this node's relay|ends at once|
//! |the relay fails before the call is answered|`media`|another relay|none, or ends with the leg|
//! |the relay is about to stop, and the peer has accepted another|`successor`|the successor|lingers|
//! |the relay is lost while its successor is ready|`successor`|the successor|ends at once|
//! |a browser changes its line|`line/moving`|the relay of that line|lingers if its line works, or ends at once|

use tandem_cluster::node::RelayRecord;

use super::{AnyLeg, Leg, Signalling, media::source, stream::StreamState, successor::Successor};
use crate::{
    core::Core,
    io::{Note, Now, Source},
    limits::OLD_SESSION_STAYS,
};

/// Where a leg's audio goes.
#[derive(Debug)]
pub(super) enum Destination {
    /// A relay at which the session has yet to be made.
    Relay(RelayRecord),
    /// A session that was prepared, and has its socket, its stream and its keys.
    Successor(Successor),
}

/// What becomes of the session at the relay that a leg leaves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OldSession {
    /// No removal is sent, because the leg has had no socket there.
    NeverReady,
    EndsAtOnce,
    /// It still works. The other party's audio arrives there until that leg's owner reads of the move in the log.
    Lingers,
    /// The relay may have made it without replying. A delayed removal could end a session that the leg has since moved
    /// back to.
    EndsWithLeg,
}

impl Core {
    /// Makes the destination the leg's relay. Each relay sends a stream of its own, with keys of its own (invariants M1
    /// and E2): the old one may be unreachable only for us, and still be sending.
    pub(super) fn move_audio(
        &mut self,
        now: Now,
        leg: &mut AnyLeg,
        to: Destination,
        old: OldSession,
    ) {
        let from = leg.media.relay.clone();
        // What is known or asked of the old session says nothing about the new one.
        leg.media.asking.take().map(|ticket| self.tickets.remove(&ticket));
        leg.media.told = None;
        leg.media.failures = 0;
        leg.media.falls_silent(now);
        match to {
            Destination::Relay(relay) => self.begin_anew_at(now, leg, relay),
            Destination::Successor(next) => self.go_on_at(leg, next),
        }
        self.doubt_relayed_keys(now, leg);
        self.end_old_session(now, leg, from, old);
    }

    fn begin_anew_at(&mut self, now: Now, leg: &mut AnyLeg, to: RelayRecord) {
        // A successor at that relay keeps its session.
        if let Some(other) = self.forget_successor(leg).filter(|other| other.id != to.id) {
            self.remove_session(other, leg.id, leg.epoch);
        }
        self.removals.spare(leg.id, &to.id);
        let from = std::mem::replace(&mut leg.media.relay, to);
        self.note(Note::MediaMoved { leg: leg.id, from: from.id, to: leg.media.relay.id.clone() });
        let old_socket = leg.media.local.take();
        // Wherever the peer sends, it is not to the new relay. So it is asked until it accepts.
        if leg.is_established()
            && let Signalling::Sip(leg) = leg.signalling()
            && leg.sip.stated.is_none()
        {
            leg.sip.stated = old_socket;
        }
        leg.media.unanswered = None;
        leg.media.reinvite_failed = false;
        self.contested_is_silent(leg);
        let epoch = leg.epoch;
        leg.media.begin_stream(now, epoch, &mut self.prng);
        let keys = leg.media.encryption.keys_for_move(&mut self.prng);
        leg.media.encryption.move_with(keys);
    }

    fn go_on_at(&mut self, leg: &mut Leg, next: Successor) {
        let media = &mut leg.media;
        let from = std::mem::replace(&mut media.relay, next.relay);
        media.local = next.local;
        media.origin = next.origin;
        media.stream = StreamState::default();
        media.encryption.move_with(next.keys);
        media.successors_refused = 0;
        media.refused = None;
        self.note(Note::MediaHandedOver { leg: leg.id, from: from.id, to: media.relay.id.clone() });
    }

    fn end_old_session(&mut self, now: Now, leg: &mut AnyLeg, at: RelayRecord, old: OldSession) {
        match old {
            OldSession::NeverReady => {}
            OldSession::EndsAtOnce => self.remove_session_of(leg, at, None),
            OldSession::Lingers => {
                // The new relay plays music at once, so a SIP peer who hears music would hear it twice.
                let talks = matches!(source(leg, &leg.media.relay.id), Source::Peers(_));
                // Two sessions that record one message would give the same numbers to different parts.
                let stays = talks || leg.is_in_browser() && !leg.has_moved_message_from(&at.id);
                let until = if stays { now.instant + OLD_SESSION_STAYS } else { now.instant };
                self.remove_session_of(leg, at, Some(until));
            }
            OldSession::EndsWithLeg => leg.media.unanswered = Some(at),
        }
    }
}
