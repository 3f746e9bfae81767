//! Tells the log of this node's legs of an emergency call, and learns there of the others. No call waits for it, except a
//! return call that another node is to ring.

use std::time::Instant;

use tandem_cluster::{
    calls::records::Records,
    command::{Outcome, Rejection},
    ids::LegId,
    outgoing::{
        OutgoingCommand,
        running::{EmergencyLeg, EmergencyStage, RunningCommand, RunningEmergency},
    },
};

use super::{LocalCall, views::end};
use crate::{
    CallControl,
    core::{Core, TicketUse},
    io::{NoOutcome, Note, Now, Output},
    leg::{AnyLeg, SipLeg, Stage, record},
    limits::{FACT_AGAIN_MAX, FACT_WITHIN},
};

/// What the log has been told of one call.
#[derive(Debug, Default)]
pub(super) struct Reports {
    told: Option<RunningEmergency>,
    sending: Option<RunningEmergency>,
    /// A report may have reached the log, so its end must.
    pub(super) may_be_logged: bool,
    not_before: Option<Instant>,
}

fn note_leg(row: &mut EmergencyLeg, leg: Option<&AnyLeg>) {
    row.stage = match leg.map(|leg| &leg.stage) {
        None | Some(Stage::Ending(_) | Stage::Over) => EmergencyStage::Gone,
        Some(Stage::Allocating(_) | Stage::Admitting(_) | Stage::Early(_)) => {
            EmergencyStage::Wanted
        }
        Some(Stage::Offered | Stage::Preparing | Stage::Inviting(_)) => EmergencyStage::Ringing,
        Some(Stage::Established) => EmergencyStage::Talking,
    };
    let Some(leg) = leg else { return };
    row.trunk = leg.trunk_name().cloned();
    // A leg that is moving to another relay keeps the record of the one before.
    if let (EmergencyStage::Talking, Some(media)) = (row.stage, record::media(&leg.media)) {
        row.records = Records::new(record::current_dialog(leg).as_ref(), Some(&media));
        // A report that is too large would be refused whole.
        let streams = leg.as_sip().map(SipLeg::refused_streams).unwrap_or_default();
        if streams.are_within_limits() {
            row.refused_streams = streams;
        }
    }
}

impl CallControl {
    /// Brings the call's row into line with this node's legs.
    pub(super) fn note_legs(&self, call: &mut LocalCall) {
        for row in call.row.legs_mut().filter(|row| self.core.is_own(row)) {
            row.owner = self.core.owner_now();
            note_leg(row, self.legs.get(&row.id).map(Box::as_ref));
        }
        if !call.is_return() {
            call.row.call.trunk =
                call.called().and_then(|leg| leg.trunk.clone()).or(call.row.call.trunk.take());
        }
    }

    /// Takes what the log says of the legs of other nodes, and of ours that another node has taken.
    pub(super) fn follow_log(&mut self, now: Now, call: &mut LocalCall) {
        let logged =
            self.core.trunks.emergency.logged(call.row.call.id).map(|logged| logged.row.clone());
        let has_caller = self.core.is_own(&call.row.caller);
        let is_late = call.wanted_until.is_some_and(|until| until <= now.instant);
        let mut is_replaced = false;
        for row in call.row.legs_mut() {
            match logged.iter().flat_map(RunningEmergency::legs).find(|known| known.id == row.id) {
                Some(known) if known.epoch > row.epoch && !self.core.is_own(known) => {
                    self.abandon(row.id);
                    *row = known.clone();
                }
                _ if self.core.is_own(row) => {
                    is_replaced |= !has_caller
                        && logged.iter().all(|it| it.legs().all(|known| known.id != row.id));
                }
                Some(known) if row.stage != EmergencyStage::Gone => *row = known.clone(),
                None if row.stage != EmergencyStage::Wanted => row.stage = EmergencyStage::Gone,
                Some(_) | None => {}
            }
            if row.stage == EmergencyStage::Wanted && !self.core.is_own(row) && is_late {
                row.stage = EmergencyStage::Gone;
            }
        }
        // The caller's node has given up on this one, and rings the phone itself.
        if let (true, Some((leg, attempt))) = (is_replaced, &call.row.called) {
            call.row.caller.stage = EmergencyStage::Gone;
            let goal = end(tandem_cluster::calls::leg::EndCause::AnsweredElsewhere);
            self.show(now, self.core.local_view(call, leg, Some(attempt), goal));
        }
    }

    /// Describes the legs of emergency calls to their relays again, after this node was away. Another node may have taken
    /// a call and ended it meanwhile. The log then has no row of it any more, and only the relay can tell.
    pub(crate) fn confirm_emergency_legs(&mut self) {
        let legs = self.core.emergencies.calls.values().flat_map(LocalCall::leg_ids);
        for id in legs.collect::<Vec<_>>() {
            self.with_leg(id, |core, leg| {
                if leg.is_established() {
                    leg.media.told = None;
                    core.sync_media(leg);
                }
            });
        }
    }

    /// Another node has one leg of this call, so it has both. This one must not hang up the other.
    pub(crate) fn abandon_emergency_call(&mut self, leg: LegId) {
        let legs: Vec<LegId> =
            self.core.call_of_leg(leg).iter().flat_map(|call| call.leg_ids()).collect();
        legs.into_iter().chain([leg]).for_each(|leg| self.abandon(leg));
    }
}

impl Core {
    pub(super) fn may_report(&self, now: Now) -> bool {
        self.may_act(now)
    }

    pub(super) fn propose_running(&mut self, command: RunningCommand, purpose: TicketUse) {
        let (ticket, command) = (self.ticket(purpose), OutgoingCommand::Running(command).into());
        self.output(Output::Propose { ticket, command, within: FACT_WITHIN });
    }

    /// The renewals of the lease time each further try, so it needs no timer.
    pub(super) fn report_emergency(&mut self, now: Now, call: &mut LocalCall) {
        let LocalCall { row, reports, .. } = call;
        let is_due = (reports.may_be_logged || row.caller.stage == EmergencyStage::Talking)
            && row.legs().any(|leg| self.is_own(leg))
            && reports.told.as_ref() != Some(row);
        let is_free =
            reports.sending.is_none() && reports.not_before.is_none_or(|at| at <= now.instant);
        if is_due && is_free && self.may_report(now) {
            reports.sending = Some(row.clone());
            let report = RunningCommand::Report(Box::new(row.clone()));
            self.propose_running(report, TicketUse::EmergencyReport(row.call.id));
        }
    }

    pub(crate) fn emergency_reported(
        &mut self,
        now: Now,
        call: u64,
        result: Result<Outcome, NoOutcome>,
    ) {
        let Some(LocalCall { reports, .. }) = self.emergencies.calls.get_mut(&call) else { return };
        let sent = reports.sending.take();
        reports.may_be_logged |= matches!(result, Ok(Ok(_)) | Err(NoOutcome::Unknown));
        match result {
            Ok(Ok(_)) => reports.told = sent,
            Ok(Err(rejection @ (Rejection::LimitReached { .. } | Rejection::Malformed(_)))) => {
                reports.told = sent;
                self.note(Note::ProposalRefused { leg: None, why: rejection.to_string() });
            }
            Ok(Err(_)) | Err(_) => reports.not_before = Some(now.instant + FACT_AGAIN_MAX),
        }
    }

    /// True for a call without legs here, while the log may take it for one of this node's.
    pub(super) fn must_remember(&self, call: &LocalCall) -> bool {
        let LocalCall { row, reports, .. } = call;
        let is_ours = |known: &EmergencyLeg| {
            self.is_own(known)
                && known.stage != EmergencyStage::Gone
                && row.legs().any(|own| (own.id, own.epoch) == (known.id, known.epoch))
        };
        let has_legs = row.legs().any(|leg| self.is_own(leg));
        reports.sending.is_some()
            || has_legs && reports.may_be_logged && reports.told.as_ref() != Some(row)
            || self
                .trunks
                .emergency
                .logged(row.call.id)
                .is_some_and(|logged| logged.row.legs().any(is_ours))
    }
}
