//! Call control as one value: inputs in, outputs out.
//!
//! [`CallControl`] holds the legs and dispatches each input to its leg; [`Core`] holds what the legs share.
//! `incarnation` has the epoch and lease, `events` SIP messages, `leg/` the stages of a leg, and `registrar`
//! registrations.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

use tandem_cluster::{
    calls::leg::{Control, LegPhase, LegRole},
    command::{LegEnd, Outcome},
    ids::LegId,
    view::{Goal, LegView},
};
use tandem_routing::name::Name;
use tandem_sip::{
    message::{ParseError, Uri},
    prng::Prng,
    transaction::{ConnectionId, Gate, LayerConfig, SymmetricResponses, TransactionLayer},
};

use crate::{
    browsers::WidgetCalls,
    core::{Core, TicketUse},
    io::{
        BrowserRefusal, Input, LineNews, Load, MediaReply, NoOutcome, Note, Now, Output, Side,
        Ticket,
    },
    leg::{
        AnyLeg, Kind, LineLeg, Ownership, Signalling, SipLeg, TakeoverStep, facts::Fact,
        home::StrayRequest, ring::is_same_phone,
    },
    rates::Rate,
    registrar::{Inviter, Registrar},
    replies::address_of,
    settings::Settings,
};

/// What a node does with its legs and its phones.
#[derive(Debug)]
pub struct CallControl {
    pub(crate) core: Core,
    pub(crate) legs: BTreeMap<LegId, Box<AnyLeg>>,
    /// Callers' legs by trunk of the node's settings.
    calls: BTreeMap<Name, usize>,
    /// The legs of [`Kind::FromPhone`], each with the legs whose requests were put behind it.
    pub(crate) second_calls: BTreeMap<LegId, BTreeSet<LegId>>,
    pub(crate) widget_calls: WidgetCalls,
    pub(crate) registrar: Registrar,
    pub(crate) invites: Rate,
    pub(crate) registers: Rate,
    /// INVITEs to emergency numbers, which a flood of others must not keep out.
    pub(crate) emergency_invites: Rate,
}

impl CallControl {
    /// Call control of a node that has no epoch in the log yet. `prng` is the only source of
    /// randomness.
    #[must_use]
    pub fn new(settings: Settings, mut prng: Prng) -> Self {
        let config = LayerConfig {
            symmetric_responses: SymmetricResponses::BehindNat,
            ..LayerConfig::default()
        };
        let registrar = Registrar::new(&settings);
        let sip = TransactionLayer::new(config, prng.fork());
        Self {
            invites: Rate::per_second(settings.rates.invites),
            registers: Rate::per_second(settings.rates.registers),
            emergency_invites: Rate::per_second(settings.rates.invites),
            core: Core::new(settings, sip, prng),
            legs: BTreeMap::new(),
            calls: BTreeMap::new(),
            second_calls: BTreeMap::new(),
            widget_calls: WidgetCalls::default(),
            registrar,
        }
    }

    /// Takes one input. Drain [`CallControl::poll_output`] before the next one.
    pub fn handle(&mut self, now: Now, input: Input) {
        self.core.judge_lease(now);
        self.take(now, input);
        self.drain_sip(now);
        self.follow_phones(now);
        self.follow_emergencies(now);
        while let Some(id) = self.core.turns.next() {
            self.with_leg(id, |core, leg| {
                if leg.takeover.as_ref().is_some_and(|t| t.step == TakeoverStep::Waiting) {
                    core.ask_peer(now, leg);
                }
            });
        }
        self.core.report_lines(now);
        self.core.send_away_unanswered(now);
        self.core.tend_trunks(now);
        self.drain_sip(now);
    }

    fn take(&mut self, now: Now, input: Input) {
        match input {
            Input::Received { source, message } => self.received(now, &source, message),
            Input::Malformed { source, failure } => {
                // Keep-alives, and what port scanners send, are nobody's call.
                let is_noise = matches!(
                    failure.error,
                    ParseError::KeepAlive | ParseError::BadStartLine | ParseError::HeadNotEnded
                );
                if !is_noise {
                    let (from, why) = (source.remote, failure.error.to_string());
                    self.core.note(Note::Malformed { from, why });
                }
                self.core.sip.handle_malformed(&source, &failure);
            }
            Input::TransmitFailed(transaction) => {
                self.core.sip.handle_transmit_failed(now.instant, transaction);
            }
            Input::ConnectionClosed(connection) => self.connection_closed(now, connection),
            Input::LegChanged { leg, view } => self.leg_changed(now, leg, view.map(|view| *view)),
            Input::Proposed { ticket, result } => self.proposed(now, ticket, result),
            Input::Media { ticket, reply } => self.media_replied(now, ticket, reply),
            Input::MediaEvent { relay, leg, epoch, event } => {
                self.with_leg(leg, |core, leg| {
                    if leg.epoch == epoch {
                        core.relay_reports(now, leg, &relay, event);
                    }
                });
            }
            Input::RelayLeaves { relay, others } => {
                let there = self.legs_at(&relay);
                self.core.leaving.begins(relay, others);
                for leg in there {
                    self.with_leg(leg, |core, leg| core.prepare_successor(now, leg));
                }
            }
            Input::RelayStays { relay } => self.core.leaving.ends(&relay),
            Input::RelayRestarted { relay, incarnation } => {
                self.core.leaving.ends(&relay);
                let there = self.legs_at(&relay);
                if !there.is_empty() {
                    self.core.note(Note::SessionsLost { relay, legs: there.len() });
                }
                for leg in there {
                    self.with_leg(leg, |core, leg| {
                        leg.give_up_stay();
                        core.session_lost(now, leg, incarnation.clone());
                    });
                }
            }
            Input::RelayUnreachable { relay } => {
                self.core.leaving.ends(&relay);
                for leg in self.legs_at(&relay) {
                    self.with_leg(leg, |core, leg| {
                        if !leg.is_staying(now) {
                            core.session_lost(now, leg, None);
                        }
                    });
                }
            }
            Input::PhoneFound { ticket, account } => match self.core.tickets.remove(&ticket) {
                Some(TicketUse::Register(number)) => {
                    let invite = self.registrar.phone_found(&mut self.core, now, number, account);
                    match invite {
                        Some(Inviter::Phone(invite)) => self.phone_invites(now, invite),
                        Some(Inviter::Trunk(StrayRequest {
                            server_tx,
                            request,
                            source,
                            to_tag,
                        })) => {
                            self.caller_invites(now, server_tx, request, &source, &to_tag);
                        }
                        None => {}
                    }
                }
                Some(TicketUse::ReturnCall(call)) => {
                    self.core.returned_phone_found(now, &call, account.as_deref());
                }
                Some(TicketUse::Unwatch) => {
                    self.registrar.unwatched_found(&mut self.core, ticket, account.as_deref());
                }
                _ => {}
            },
            Input::PinFound { ticket, pin } => {
                if let Some(TicketUse::Code(leg)) = self.core.tickets.remove(&ticket) {
                    self.with_sip_leg(leg, |core, leg| core.pin_found(now, leg, pin.as_ref()));
                }
            }
            Input::Screened { ticket, verdict } => {
                if let Some(TicketUse::Screening(leg)) = self.core.tickets.remove(&ticket) {
                    self.with_leg(leg, |core, leg| core.screened(now, leg, verdict));
                }
            }
            Input::LegFound { ticket, state } => match self.core.tickets.remove(&ticket) {
                Some(TicketUse::Unowned(leg)) => self.core.unowned_found(now, leg, &state),
                Some(TicketUse::Former(leg)) => self.core.former_found(leg, &state),
                Some(TicketUse::Stray(server_tx)) => self.core.stray_found(now, server_tx, &state),
                Some(TicketUse::Home(leg)) => {
                    self.with_sip_leg(leg, |core, leg| core.home_found(now, leg, &state));
                }
                _ => {}
            },
            Input::FailedPhones(failed) => self.core.failed_phones_found(now, &failed),
            Input::Incarnation(grant) => self.new_incarnation(now, grant),
            Input::Crosses { grant, to } => self.cross(now, grant, to),
            Input::Lease { epoch, until } => {
                let was_held = !self.core.may_act(now);
                self.core.renewed(now, epoch, until);
                if was_held && self.core.may_act(now) {
                    self.end_doubts();
                }
            }
            Input::Slept => self.core.slept(now),
            Input::Site(state) => self.core.site = state,
            Input::Duty(duty) => {
                self.core.duty = duty;
                for leg in self.legs.keys().copied().collect::<Vec<_>>() {
                    self.with_leg(leg, |core, leg| core.next_exchange(now, leg));
                }
            }
            Input::Trunks(directory) => self.core.directory_changed(now, *directory),
            Input::Resolved { query, answer } => self.core.resolved(now, &query, answer),
            Input::Answered { ticket, answer } => {
                if let Some(TicketUse::Question(leg)) = self.core.tickets.remove(&ticket) {
                    self.with_leg(leg, |core, leg| core.program_answered(leg, ticket, answer));
                }
            }
            Input::TestTrunk { id, test } => self.core.test_trunk(now, id, test),
            Input::Browser { id, request } => self.browser_asks(now, id, *request),
            Input::LinesMerged(lines) => self.core.lines.report_if_closed(lines),
            Input::Lines(news) => self.core.lines.take(news),
            Input::RelayEnded { relay } => {
                if relay == self.core.settings.relay.id {
                    self.core.lines.take(LineNews::All(Vec::new()));
                }
                for leg in self.legs_at(&relay) {
                    self.with_line_leg(leg, |core, leg| core.line_is_lost(now, leg));
                }
            }
            Input::Timeout => self.time_passed(now),
        }
    }

    /// The lease is back under the same epoch, so the recordings that were paused for safety go on.
    fn end_doubts(&mut self) {
        for leg in self.legs.values_mut().filter(|leg| leg.monitoring.is_unsure) {
            leg.monitoring.is_unsure = false;
            self.core.sync_media(leg.as_mut());
        }
    }

    /// Legs whose media is at this relay.
    fn legs_at(&self, relay: &Name) -> Vec<LegId> {
        let there = self.legs.values().filter(|leg| leg.media.relay.id == *relay);
        there.map(|leg| leg.id).collect()
    }

    /// A phone that registers from elsewhere is reached there, also in the call that it is in.
    fn follow_phones(&mut self, now: Now) {
        for (agent, contact_uri, source) in std::mem::take(&mut self.core.moved_phones) {
            // It may have been invited at another port, that of its connection then.
            let is_its = |leg: &&SipLeg| {
                leg.phone_of(agent).is_some_and(|invited| {
                    invited == contact_uri
                        || is_same_phone(invited, &contact_uri)
                            && self.registrar.may_be_one(agent.into(), invited, &contact_uri)
                })
            };
            let sip_legs = self.legs.values().filter_map(|leg| leg.as_sip());
            let legs: Vec<LegId> = sip_legs.filter(is_its).map(|leg| leg.id).collect();
            for leg in legs {
                let named = Uri::parse(&contact_uri).ok().and_then(|uri| address_of(&uri));
                self.with_sip_leg(leg, |core, leg| core.take_source(now, leg, &source, named));
            }
        }
    }

    /// The next output, in order.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.core.poll_output()
    }

    /// When to come back with [`Input::Timeout`], if nothing happens before.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        let is_open = self.core.sip.gate() == Gate::Open;
        let due = [
            self.core.sip.poll_timeout(),
            self.core.timers.next(),
            self.core.orphans_to_cancel.next(),
            self.core.removals.next_due(),
            self.core.awaiting_leg.next_due(),
            self.registrar.next_due(),
            if is_open { self.core.trunks.next_due() } else { None },
        ];
        // While the node may act, its lease running out is an event of its own.
        let lease = if is_open { self.core.lease } else { None };
        due.into_iter().flatten().chain(lease).min()
    }

    /// Legs that this node acts for.
    #[must_use]
    pub fn leg_count(&self) -> usize {
        self.legs.len()
    }

    /// How much is open.
    #[must_use]
    pub fn load(&self) -> Load {
        let core = &self.core;
        Load {
            legs: self.legs.len(),
            dialogs: core.dialogs.len(),
            pending: core.pending.len(),
            client_transactions: core.sip.client_transactions(),
            server_transactions: core.sip.server_transactions(),
            timers: core.timers.len(),
            tickets: core.tickets.len(),
            orphans: core.orphans.len() + core.foreign.len(),
            unowned: core.unowned.len(),
            takeovers_asking: core.turns.asking(),
            takeovers_waiting: core.turns.waiting(),
            removals: core.removals.len(),
            former: core.former.len(),
            registers_open: self.registrar.open(),
            registrations: self.registrar.watched(),
            phone_checks: core.phone_checks.open(),
        }
    }

    // --- legs ---------------------------------------------------------------------------------------

    pub(crate) fn insert(&mut self, leg: Box<AnyLeg>) {
        if let Some(dialog) = leg.dialog() {
            self.core.dialogs.insert(dialog.id().clone(), leg.id);
        }
        if let Some(pending) = leg.stage.pending() {
            self.core.pending.insert(pending.server_tx, leg.id);
        }
        if let Some(trunk) = &leg.trunk.of_node {
            *self.calls.entry(trunk.clone()).or_default() += 1;
        }
        if leg.kind == Kind::FromPhone {
            self.second_calls.entry(leg.id).or_default();
        }
        self.legs.insert(leg.id, leg);
    }

    /// Callers' legs of this trunk of the node's settings.
    #[must_use]
    pub fn calls_of(&self, trunk: &Name) -> usize {
        self.calls.get(trunk).copied().unwrap_or_default()
    }

    /// Works on a leg, and forgets it if that was its end.
    pub(crate) fn with_leg(&mut self, id: LegId, work: impl FnOnce(&mut Core, &mut AnyLeg)) {
        let Some(leg) = self.legs.get_mut(&id) else { return };
        work(&mut self.core, leg.as_mut());
        match leg.ownership {
            Ownership::Ours => {}
            Ownership::Over => self.close_told(id),
            Ownership::Lost if leg.is_local() => self.abandon_emergency_call(id),
            Ownership::Lost => {
                // The log said so before our replica did: views from before are on their way. A lone site's copy that has
                // never had the leg sends none, which would leave the entry for ever.
                if leg.view.is_some() || self.core.side == Side::Cluster {
                    self.core.former.is_over(id, leg.epoch);
                }
                self.abandon(id);
            }
        }
    }

    /// The same for an input that only a leg with SIP can get.
    pub(crate) fn with_sip_leg(&mut self, id: LegId, work: impl FnOnce(&mut Core, &mut SipLeg)) {
        self.with_leg(id, |core, leg| {
            if let Signalling::Sip(leg) = leg.signalling() {
                work(core, leg);
            }
        });
    }

    /// The same for an input that only a browser's leg can get.
    pub(crate) fn with_line_leg(&mut self, id: LegId, work: impl FnOnce(&mut Core, &mut LineLeg)) {
        self.with_leg(id, |core, leg| {
            if let Signalling::Line(leg) = leg.signalling() {
                work(core, leg);
            }
        });
    }

    /// Forgets a leg that is over. What is still on the wire for it (a BYE) ends in its own time.
    fn close(&mut self, id: LegId) {
        if let Some(mut leg) = self.forget(id) {
            self.core.note(Note::LegOver { leg: leg.id });
            if let Signalling::Sip(leg) = leg.signalling() {
                self.core.await_phone(leg);
            }
        }
    }

    /// Forgets a leg that the log has forgotten too, or never had.
    fn close_told(&mut self, id: LegId) {
        // The log would never end the entry of an emergency call's leg.
        let known = self.legs.get(&id).filter(|leg| leg.view.is_some() && !leg.is_local());
        if let Some(leg) = known {
            self.core.former.is_over(id, leg.epoch);
        }
        self.close(id);
    }

    /// Forgets a leg that belongs to another node: nothing is sent for it any more. Its audio goes on
    /// until that node says otherwise; but a session of which that node cannot know is ended here.
    pub(crate) fn abandon(&mut self, id: LegId) {
        let Some(mut leg) = self.forget(id) else { return };
        self.core.sip.drop_transactions(leg.owner);
        // Those may be of phones that the leg had given up on, and their end is never reported.
        self.core.orphans.retain(|client_tx, _| self.core.sip.is_running(*client_tx));
        self.core.foreign.retain(|client_tx, _| self.core.sip.is_running(*client_tx));
        // The log has no leg of an emergency call, and would never say that one is over. A browser reads it there.
        if !leg.is_local()
            && let Signalling::Sip(leg) = leg.signalling()
        {
            self.core.leave_unowned(leg);
        }
        if leg.has_unknown_session() || leg.is_local() && leg.has_session() {
            self.core.release_media(leg.as_mut());
        } else if leg.has_session() {
            self.core.former.left(id, leg.media.relay.clone(), leg.epoch);
        }
        if let Some(dialog) = leg.dialog() {
            self.core.departed.add(dialog.id().clone());
        }
        self.core.note(Note::LegDropped { leg: id });
    }

    fn forget(&mut self, id: LegId) -> Option<Box<AnyLeg>> {
        let mut leg = self.legs.remove(&id)?;
        self.core.release(leg.as_mut());
        if let Signalling::Line(leg) = leg.signalling() {
            self.core.tell_asker(leg, Err(BrowserRefusal::NotHere));
            self.widget_calls.remove(leg.line.holder());
        }
        self.ask_after(id);
        if let Some(trunk) = &leg.trunk.of_node
            && let Some(calls) = self.calls.get_mut(trunk)
        {
            *calls = calls.saturating_sub(1);
        }
        Some(leg)
    }

    /// What the log says about a leg now.
    fn leg_changed(&mut self, now: Now, id: LegId, view: Option<LegView>) {
        let outdated = view.as_ref().is_some_and(|view| self.core.former.is_outdated(view));
        self.core.former_changed(id, view.as_ref());
        if outdated {
            return;
        }
        let Some(incarnation) = self.core.incarnation else { return };
        match view {
            Some(view) if view.leg.owner == incarnation.owner => self.own_leg_changed(now, view),
            Some(view) => {
                self.abandon(id);
                self.core.former_changed(id, Some(&view));
            }
            // The log has forgotten it, which it does only when its owner says that it is over. A
            // caller's leg that the log does not have yet is not forgotten.
            None => match self.legs.get(&id) {
                // Its last owner was another node, of which this one has not heard: it was cut off.
                Some(leg) if leg.view.is_some() && leg.is_established() => {
                    self.abandon(id);
                    self.core.leave_to_majority(id);
                    self.core.former_changed(id, None);
                }
                Some(leg) if leg.view.is_some() => {
                    self.with_leg(id, |core, leg| core.stop_ringing(now, leg));
                    self.close(id);
                }
                _ => {}
            },
        }
    }

    fn own_leg_changed(&mut self, now: Now, view: LegView) {
        let id = view.leg.id;
        let known = self.legs.get(&id).map(|leg| leg.epoch);
        if known == Some(view.leg.epoch) {
            return self.with_leg(id, |core, leg| {
                let has_new_length =
                    leg.view.as_ref().is_some_and(|old| old.length_max != view.length_max);
                let (was_held_back, awaited_rescuers) =
                    (!leg.may_be_moved(), leg.awaits_rescuers());
                leg.view = Some(view);
                if awaited_rescuers {
                    core.tell_next(leg);
                }
                if has_new_length && leg.is_established() {
                    core.limit_length(now, leg);
                }
                core.reconcile(now, leg);
                if was_held_back && leg.may_be_moved() {
                    core.next_exchange(now, leg);
                }
                core.correct_the_log(leg);
            });
        }
        if self.legs.get(&id).is_some_and(|leg| leg.cannot_be_adopted(&view)) {
            return self.with_leg(id, |core, leg| core.go_on_under(now, leg, view));
        }
        let late_offer_until = self.legs.get(&id).and_then(|leg| leg.late_offer_until(now));
        // It left us and came back: what we knew of it is out of date.
        self.abandon(id);
        let held = view.leg.control == Control::Held;
        match (&view.leg.phase, view.goal.clone()) {
            (LegPhase::Inviting, Goal::Ring(ring)) if held => {
                let mut leg = self.core.ring_leg(now, view, &ring);
                self.core.note_if_consulted(now, &mut leg);
                self.insert(leg);
                self.with_leg(id, |core, leg| core.sync_media(leg));
            }
            _ if held => {
                // The log took in a caller whom we had refused in the meantime, or the leg was
                // ended before it began: nothing of it is on the wire.
                let ended = match view.leg.role {
                    LegRole::Caller => LegEnd::TurnedAway,
                    LegRole::Agent { .. }
                    | LegRole::Outside
                    | LegRole::SecondCall { .. }
                    | LegRole::Supervisor { .. } => LegEnd::Done,
                };
                let leg = self.core.adopted_leg(now, view);
                self.insert(leg);
                self.with_leg(id, |core, leg| core.tell(leg, Fact::Ended(ended)));
            }
            _ => {
                let mut leg = self.core.adopted_leg(now, view);
                if let Signalling::Sip(leg) = leg.signalling() {
                    leg.sip.late_offer_until = late_offer_until;
                }
                self.core.note_if_consulted(now, &mut leg);
                self.insert(leg);
                self.with_leg(id, |core, leg| core.adopt(now, leg));
                self.leg_has_come(now, id);
            }
        }
    }

    // --- answers of the shell -------------------------------------------------------------------------

    fn proposed(&mut self, now: Now, ticket: Ticket, result: Result<Outcome, NoOutcome>) {
        match self.core.tickets.remove(&ticket) {
            Some(TicketUse::Admission(leg)) => {
                self.with_leg(leg, |core, leg| match leg.signalling() {
                    Signalling::Sip(leg) => core.admitted(now, leg, result),
                    Signalling::Line(leg) => core.widgets_caller_admitted(now, leg, &result),
                })
            }
            Some(TicketUse::Fact(leg)) => self.with_leg(leg, |core, leg| {
                if leg.telling.as_ref().is_some_and(|telling| telling.ticket == ticket) {
                    core.told(now, leg, result);
                }
            }),
            Some(TicketUse::Code(leg)) => self.with_sip_leg(leg, |core, leg| {
                core.code_decided(now, leg, result);
            }),
            Some(TicketUse::EmergencyReport(call)) => {
                self.core.emergency_reported(now, call, result)
            }
            Some(TicketUse::Line(line)) => self.core.lines.reported(line, &result),
            Some(TicketUse::LegIds) => self.core.leg_ids(&result),
            Some(TicketUse::Register(number)) => {
                self.registrar.replicated(&mut self.core, now, number, result);
            }
            _ => {}
        }
    }

    fn media_replied(&mut self, now: Now, ticket: Ticket, reply: MediaReply) {
        match self.core.tickets.remove(&ticket) {
            Some(TicketUse::Media(leg)) => self.with_leg(leg, |core, leg| {
                if leg.media.asking == Some(ticket) {
                    core.media_answered(now, leg, reply);
                }
            }),
            Some(TicketUse::Successor(leg)) => self.with_sip_leg(leg, |core, leg| {
                core.successor_answered(now, leg, ticket, reply);
            }),
            Some(TicketUse::Removal) => {
                if let Some(leg) = self.core.removal_answered(now, ticket, &reply) {
                    self.with_leg(leg, Core::look_at_pause);
                }
            }
            _ => {}
        }
    }

    /// Requests to peers of this connection look for another one from here on.
    fn connection_closed(&mut self, now: Now, connection: ConnectionId) {
        for leg in self.legs.values_mut() {
            if let Signalling::Sip(leg) = leg.signalling() {
                leg.sip.connection.take_if(|own| *own == connection);
            }
        }
        self.core.speakers.connection_closed(connection);
        self.core.sip.handle_connection_closed(now.instant, connection);
        self.core.trunks.connection_closed(now, connection);
        self.registrar.connection_closed(&mut self.core, connection);
    }

    // --- time -----------------------------------------------------------------------------------------

    fn time_passed(&mut self, now: Now) {
        self.core.sip.handle_timeout(now.instant);
        self.drain_sip(now);
        while let Some((leg, kind)) = self.core.timers.pop(now.instant) {
            self.with_leg(leg, |core, leg| core.timer(now, leg, kind));
        }
        self.core.cancel_orphans(now);
        self.core.removals_due(now);
        self.core.strays_due(now);
        self.registrar.time_passed(&mut self.core, now);
    }
}
