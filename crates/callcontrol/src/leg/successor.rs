//! Prepares another relay for a leg's audio while the old one is still running.
//!
//! The new relay gets a receive-only session. A re-INVITE gives its socket to the peer, and once the peer
//! accepts, the new relay also sends. During a conversation the old session stays a little longer, because
//! the other party's audio arrives there until that leg's owner reads the change from the log.

use std::collections::BTreeMap;

use tandem_cluster::{
    calls::leg::{Endpoint, MediaDirection, StreamOrigin},
    node::RelayRecord,
};
use tandem_routing::name::Name;

use super::{
    AnyLeg, Leg, MediaSide, Signalling, SipLeg,
    encryption::OwnKeys,
    media::source,
    move_audio::{Destination, OldSession},
    stream::fresh_origin,
};
use crate::{
    core::{Core, TicketUse},
    io::{
        MediaEvent, MediaOperation, MediaReply, MediaRequest, Now, Output, SessionSpec, Source,
        Ticket,
    },
    limits::EARLY_EVENTS_MAX,
};

/// The session at another relay that will replace a leg's current one.
#[derive(Debug)]
pub(crate) struct Successor {
    pub(super) relay: RelayRecord,
    pub(super) origin: StreamOrigin,
    pub(super) keys: OwnKeys,
    /// Its socket, once the relay has named it.
    pub(super) local: Option<Endpoint>,
    asking: Ticket,
}

impl Successor {
    /// Its sending keys, once our offers name its socket.
    pub(super) fn keys_in_offer(&mut self) -> Option<&mut OwnKeys> {
        self.local.is_some().then_some(&mut self.keys)
    }
}

/// The relays that are about to stop, and the others, nearest first.
#[derive(Debug, Default)]
pub(crate) struct Leaving(BTreeMap<Name, Vec<RelayRecord>>);

impl Leaving {
    pub(crate) fn begins(&mut self, relay: Name, others: Vec<RelayRecord>) {
        self.0.insert(relay, others);
    }

    pub(crate) fn ends(&mut self, relay: &Name) {
        self.0.remove(relay);
    }

    pub(super) fn contains(&self, relay: &Name) -> bool {
        self.0.contains_key(relay)
    }

    /// The relays that keep running, nearest first.
    fn instead_of(&self, relay: &Name) -> impl Iterator<Item = &RelayRecord> {
        self.0.get(relay).into_iter().flatten().filter(|other| !self.contains(&other.id))
    }
}

impl MediaSide {
    /// The socket to which the peer should send: that of the next relay as soon as it has one.
    pub(crate) fn next_local(&self) -> Option<&Endpoint> {
        let next = self.successor.as_ref().and_then(|next| next.local.as_ref());
        next.or(self.local.as_ref())
    }
}

impl Core {
    /// A node without a lease may reach no other relay. So its emergency calls use its own, even if that is being emptied (S5).
    pub(crate) fn relay_for_new_leg(&self, now: Now) -> RelayRecord {
        if self.may_act(now) { self.home_relay() } else { self.settings.relay.clone() }
    }

    /// This node's own relay, unless it is about to stop.
    pub(crate) fn home_relay(&self) -> RelayRecord {
        let own = &self.settings.relay;
        self.leaving.instead_of(&own.id).next().unwrap_or(own).clone()
    }

    /// The replacement for a relay that is about to stop: this node's own, else the nearest. Skips the first
    /// `refused` candidates.
    fn relay_after(&self, relay: &Name, refused: usize) -> Option<RelayRecord> {
        let own = Some(&self.settings.relay).filter(|own| !self.leaving.contains(&own.id));
        own.into_iter().chain(self.leaving.instead_of(relay)).nth(refused).cloned()
    }

    /// Prepares another relay for a leg whose own is about to end.
    pub(crate) fn prepare_successor(&mut self, now: Now, leg: &mut AnyLeg) {
        match leg.signalling() {
            Signalling::Sip(leg) => self.open_successor(now, leg),
            Signalling::Line(leg) => self.leave_with_browser(now, leg),
        }
    }

    fn open_successor(&mut self, now: Now, leg: &mut SipLeg) {
        let id = &leg.media.relay.id;
        let is_due = self.leaving.contains(id) && leg.media.successor.is_none();
        // The node that takes the leg over will move it.
        if !is_due || self.gives_away(leg) || !leg.is_established() || !self.may_act(now) {
            return;
        }
        let Some(relay) = self.relay_after(id, leg.media.successors_refused) else { return };
        self.removals.spare(leg.id, &relay.id);
        let origin = fresh_origin(now, leg.epoch, &mut self.prng);
        let wanted = self.wanted_session(leg);
        let keys = leg.media.encryption.keys_for_move(&mut self.prng);
        let spec = SessionSpec {
            local_port: None,
            direction: without_sending(wanted.direction),
            origin,
            srtp: leg.media.encryption.spec(&keys),
            monitoring: leg.monitoring_spec(&relay.id),
            // A playing would run out there before the caller can hear it.
            source: Some(source(leg, &relay.id))
                .filter(|it| !matches!(it, Source::Play(_)))
                .unwrap_or(Source::Silence),
            ..wanted
        };
        let spec = leg.media.next_revision(spec);
        let asking = self.ticket(TicketUse::Successor(leg.id));
        leg.media.successor =
            Some(Successor { relay: relay.clone(), origin, keys, local: None, asking });
        let what = MediaOperation::Put(Box::new(spec));
        self.output(Output::Media(Box::new(MediaRequest { ticket: asking, relay, what })));
    }

    /// Handles the successor's reply, or its absence.
    pub(crate) fn successor_answered(
        &mut self,
        now: Now,
        leg: &mut SipLeg,
        ticket: Ticket,
        reply: MediaReply,
    ) {
        let protection = leg.media.encryption.protection();
        let Some(next) = leg.media.successor.as_mut().filter(|next| next.asking == ticket) else {
            return;
        };
        next.local = match (reply, protection) {
            (MediaReply::Ready(local), None) | (MediaReply::Encrypted(local, _), _) => Some(local),
            _ => None,
        };
        if next.local.is_some() {
            return self.next_exchange(now, leg);
        }
        self.drop_successor(leg);
        leg.media.successors_refused += 1;
        self.open_successor(now, leg);
    }

    /// The peer's audio and keys may reach the successor before its answer reaches us, and a relay reports each only once.
    pub(super) fn keep_early_event(&mut self, leg: &mut Leg, relay: &Name, event: MediaEvent) {
        let is_flow =
            |event: &MediaEvent| matches!(event, MediaEvent::Flowing { .. } | MediaEvent::Stopped);
        let early = &mut leg.media.early_events;
        if is_flow(&event) {
            early.retain(|(_, earlier)| !is_flow(earlier));
        } else if early.iter().any(|(_, earlier)| *earlier == event) {
            return;
        } else if early.len() >= EARLY_EVENTS_MAX {
            return self.unexpected(
                leg.id,
                "too many events of the next relay wait for the peer's answer",
            );
        }
        early.push((relay.clone(), event));
    }

    /// Call this when the leg may have moved to its successor.
    pub(super) fn take_early_events(&mut self, now: Now, leg: &mut SipLeg) {
        for (relay, event) in std::mem::take(&mut leg.media.early_events) {
            self.relay_reports(now, leg, &relay, event);
        }
    }

    /// Ends the successor's session.
    pub(crate) fn drop_successor(&mut self, leg: &mut Leg) {
        leg.media.early_events.clear();
        if let Some(relay) = self.forget_successor(leg) {
            self.remove_session(relay, leg.id, leg.epoch);
        }
    }

    /// Drops the successor and returns its relay, which still has the session.
    pub(crate) fn forget_successor(&mut self, leg: &mut Leg) -> Option<RelayRecord> {
        let next = leg.media.successor.take()?;
        self.tickets.remove(&next.asking);
        Some(next.relay)
    }

    /// The peer accepted our offer. If that named the successor's socket, the leg moves to the successor.
    pub(crate) fn peer_took_offer(&mut self, now: Now, leg: &mut SipLeg) {
        // If the leg has ended, both sessions are removed.
        if !leg.is_established() {
            return;
        }
        let is_taken = |next: &mut Successor| next.local.is_some() && next.local == leg.sip.stated;
        if let Some(next) = leg.common.media.successor.take_if(is_taken) {
            leg.carry_message_over(now);
            self.move_audio(now, leg, Destination::Successor(next), OldSession::Lingers);
        }
    }

    /// The leg's relay is gone. True when the successor has a socket and replaces it.
    pub(crate) fn replace_lost_relay(&mut self, now: Now, leg: &mut SipLeg) -> bool {
        let is_established = leg.is_established();
        let Some(next) = leg.media.successor.take_if(|next| is_established && next.local.is_some())
        else {
            self.drop_successor(leg);
            return false;
        };
        // The request whose answer told us of the loss may have made the session again.
        self.move_audio(now, leg, Destination::Successor(next), OldSession::EndsAtOnce);
        self.sync_media(leg);
        self.next_exchange(now, leg);
        self.take_early_events(now, leg);
        self.contested_is_silent(leg);
        true
    }
}

fn without_sending(direction: MediaDirection) -> MediaDirection {
    match direction {
        MediaDirection::SendReceive | MediaDirection::ReceiveOnly => MediaDirection::ReceiveOnly,
        MediaDirection::SendOnly | MediaDirection::Inactive => MediaDirection::Inactive,
    }
}
