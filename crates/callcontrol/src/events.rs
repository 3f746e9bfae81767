//! Dispatches SIP events to their legs.

use tandem_cluster::{ids::LegId, node::Duty};
use tandem_routing::entity::SiteState;
use tandem_sip::{
    dialog::DialogId,
    message::{Message, Method, Request, Response, StatusCode},
    text::SipText,
    transaction::{ClientTx, Event, Flow, Output as SipOutput, Owner, ServerTx, TransactionId},
};

use crate::{
    CallControl,
    core::Core,
    emergency::is_local,
    io::{Note, Now, Output},
    leg::{
        ConnectionState, Ending, SipLeg, Stage,
        home::{Standing, StrayRequest},
        reinvite::is_peers_own,
    },
    replies::leg_of_contact,
    unowned::leg_named_in,
};

impl CallControl {
    /// A request over its source's rate is refused without a transaction, so that a flood takes no room from others. A copy of
    /// one that was let in is not counted: it gets the answer of the first.
    pub(crate) fn received(&mut self, now: Now, source: &Flow, message: Message) {
        if let Message::Request(request) = &message {
            self.core.speakers.hear(source, request);
        }
        let message = match message {
            Message::Request(request) if self.is_over_rate(now, source, &request) => {
                let method = request.method.clone();
                self.core.note(Note::OverRate { method, from: source.remote });
                return self.core.sip.refuse_as_busy(source, *request);
            }

            message => message,
        };
        self.core.sip.handle_message(now.instant, source, message);
    }

    fn is_over_rate(&mut self, now: Now, source: &Flow, request: &Request) -> bool {
        let rate = match request.method {
            _ if self.may_begin_emergency_call(request) => &mut self.emergency_invites,
            Method::Invite if request.to_tag().is_none() => &mut self.invites,
            Method::Register => &mut self.registers,
            _ => return false,
        };
        !self.core.sip.has_transaction_of(request) && !rate.admits(now.instant, source.remote.ip())
    }

    pub(crate) fn drain_sip(&mut self, now: Now) {
        while let Some(output) = self.core.sip.poll_output() {
            match output {
                SipOutput::Transmit(transmit) => self.core.output(Output::Transmit(transmit)),
                SipOutput::Event(event) => self.sip_event(now, event),
            }
        }
    }

    fn sip_event(&mut self, now: Now, event: Event) {
        match event {
            Event::Request { server_tx, request, source, to_tag } => {
                self.request(now, server_tx, *request, &source, &to_tag);
            }
            Event::Ack { request, source } => {
                if let Some(leg) = self.core.leg_of_request(&request) {
                    self.with_sip_leg(leg, |core, leg| {
                        if !leg.sip.is_in_clear(&source) {
                            core.acknowledged(now, leg, &request);
                        }
                    });
                }
            }
            Event::Cancel { server_tx, .. } => {
                if let Some(leg) = self.core.pending.get(&server_tx).copied() {
                    self.with_sip_leg(leg, |core, leg| core.caller_cancels(now, leg));
                }
            }
            Event::Response { client_tx, owner, response, source } => {
                self.core.trunks.hear(client_tx, source);
                self.follow_foreign(now, client_tx, owner, &response);
                self.responded(now, client_tx, owner, Some(&response));
            }
            Event::Timeout { client_tx, owner } | Event::TransportFailed { client_tx, owner } => {
                self.responded(now, client_tx, owner, None);
            }
            Event::StrayResponse { response, source } => {
                self.stray_response(now, &source, response);
            }
            // The peer gave up, or cannot be reached: both show in the dialog's own timers.
            Event::ServerTimeout { .. } | Event::ServerTransportFailed { .. } => {}
            Event::Terminated { transaction: TransactionId::Client(tx) } => {
                self.core.orphans.remove(&tx);
                self.core.foreign.remove(&tx);
                self.core.trunks.transaction_ended(tx);
            }
            Event::Terminated { transaction: TransactionId::Server(_) } => {}
        }
    }

    fn request(
        &mut self,
        now: Now,
        server_tx: ServerTx,
        request: Request,
        source: &Flow,
        to_tag: &SipText,
    ) {
        if let Some(leg) = self.leg_updated_early(&request, source) {
            return self
                .with_sip_leg(leg, |core, leg| core.early_update(now, leg, server_tx, &request));
        }
        if request.to_tag().is_some() {
            return match self.core.leg_of_request(&request) {
                Some(leg) => {
                    if request.method == Method::Refer {
                        self.put_behind_ended_call(leg);
                    }
                    self.with_sip_leg(leg, |core, leg| {
                        core.in_dialog_request(now, leg, server_tx, &request, source, to_tag);
                    });
                }
                None => {
                    let (source, to_tag) = (*source, to_tag.clone());
                    self.core
                        .stray_request(now, StrayRequest { server_tx, request, source, to_tag });
                }
            };
        }
        match request.method {
            Method::Invite if self.registrar.may_be_a_phones(&self.core, &request, source) => {
                self.registrar.invite(&mut self.core, now, server_tx, request, source, to_tag);
            }
            Method::Invite => self.caller_invites(now, server_tx, request, source, to_tag),
            Method::Register => {
                self.registrar.register(&mut self.core, now, server_tx, request, source, to_tag);
            }
            // Another node asks whether this one still has an emergency call.
            Method::Options if let Some(leg) = leg_of_contact(&request.uri).filter(is_local) => {
                let has_it = self.legs.contains_key(&leg);
                let status = if has_it { StatusCode::OK } else { StatusCode::NOT_FOUND };
                self.core.answer(now, server_tx, status);
            }
            Method::Options => self.core.options(now, server_tx),
            Method::Bye | Method::Update | Method::Prack | Method::Notify => {
                let status = StatusCode::CALL_OR_TRANSACTION_DOES_NOT_EXIST;
                self.core.answer(now, server_tx, status);
            }
            ref method => self.core.answer_not_allowed(now, server_tx, method),
        }
    }

    /// The leg whose unanswered INVITE an UPDATE belongs to. Early dialogs are not among [`Core::dialogs`].
    fn leg_updated_early(&self, request: &Request, source: &Flow) -> Option<LegId> {
        if request.method != Method::Update {
            return None;
        }
        let leg = self.legs.get(&leg_named_in(request.call_id.text().as_bytes())?)?.as_sip()?;
        (matches!(leg.stage, Stage::Inviting(_)) && !leg.sip.is_in_clear(source)).then_some(leg.id)
    }

    /// A response to a request of ours, or its timeout (`None`).
    fn responded(
        &mut self,
        now: Now,
        client_tx: ClientTx,
        owner: Owner,
        response: Option<&Response>,
    ) {
        if self.core.trial_responds(now, client_tx, response)
            || self.core.trunk_responds(now, client_tx, response)
            || self.core.checked_phone_responds(now, client_tx, response)
            || self.core.searched_peer_responds(client_tx, response)
        {
            return;
        }
        if let Some(orphan) = self.core.orphans.get(&client_tx) {
            if let Some(response) = response.filter(|response| response.status.is_success()) {
                let (invite, hop) = (orphan.invite.clone(), orphan.hop.clone());
                self.core.end_stray(now, &invite, &hop, response);
            }
            return;
        }
        if let Some(leg) = self.core.owners.get(&owner).copied() {
            self.with_sip_leg(leg, |core, leg| core.leg_response(now, leg, client_tx, response));
        }
    }
}

impl Core {
    pub(crate) fn leg_of_request(&self, request: &Request) -> Option<LegId> {
        self.dialogs.get(&DialogId::of_request(request)?).copied()
    }

    /// A carrier asks whether to send calls here.
    fn options(&mut self, now: Now, server_tx: ServerTx) {
        let wants_calls = match (self.site, self.duty) {
            (SiteState::Open, Duty::Serving) => true,
            (SiteState::Open, Duty::Draining { .. })
            | (SiteState::Draining | SiteState::Closed, _) => false,
        };
        if !self.may_act(now) || !wants_calls {
            return self.answer_unavailable(now, server_tx);
        }
        self.answer_described(now, server_tx, StatusCode::OK);
    }

    /// A response to a request of a leg, or its timeout (`None`).
    fn leg_response(
        &mut self,
        now: Now,
        leg: &mut SipLeg,
        client_tx: ClientTx,
        response: Option<&Response>,
    ) {
        leg.sip.connection_state =
            if response.is_some() { ConnectionState::Open } else { ConnectionState::Closed };
        if let Some(status) = response.map(|response| response.status) {
            if leg.sip.standing == Standing::Unanswered {
                leg.sip.standing = Standing::NotAccepted;
            }
            if is_peers_own(status) {
                self.phone_is_heard(leg);
            }
        }
        let inviting = match &leg.stage {
            Stage::Inviting(invite) | Stage::Ending(Ending::Cancelling(invite)) => {
                Some(invite.client_tx)
            }
            _ => None,
        };
        if response.is_some_and(|it| self.answers_challenge(now, leg, client_tx, it)) {
            return;
        }
        if let Some(response) = response.filter(|it| it.cseq.method == Method::Prack) {
            return self.prack_answered(now, leg, client_tx, response);
        }
        if leg.is_our_refer(client_tx) {
            return self.refer_answered(now, leg, response);
        }
        if inviting == Some(client_tx) {
            leg.trunk.delivery.note_response(response);
        }
        if self.invites_again(now, leg, client_tx, response) {
            return;
        }
        if inviting == Some(client_tx) {
            return match response {
                _ if self.dials_again(now, leg, response) => {}
                Some(response) => self.phone_responds(now, leg, response),
                None => self.invite_timed_out(now, leg),
            };
        }
        if let Stage::Inviting(invite) = &leg.stage
            && let Some(other) = invite.other(client_tx)
        {
            return self.other_phone_responds(now, leg, other, response);
        }
        if leg.sip.invited == Some(client_tx) {
            // A copy of the 2xx that was acknowledged, or another phone of a fork.
            if let Some(response) = response.filter(|response| response.status.is_success()) {
                self.phone_answers(now, leg, response);
            }
            return;
        }
        if leg.sip.probe.as_ref().is_some_and(|probe| probe.client_tx == client_tx) {
            let status = response.map(|response| response.status);
            if status.is_none_or(StatusCode::is_final) {
                self.probe_answered(now, leg, status);
            }
            return;
        }
        let ours = leg.sip.reinvite.as_ref().map(|reinvite| reinvite.client_tx) == Some(client_tx);
        match response {
            // Also a copy of a 2xx that was acknowledged.
            Some(response) if ours || response.cseq.method == Method::Invite => {
                self.reinvite_answered(now, leg, client_tx, response);
            }
            None if ours => self.reinvite_failed(now, leg),
            _ => self.ending_answered(now, leg, client_tx, response),
        }
    }
}
