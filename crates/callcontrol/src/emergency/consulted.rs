//! Tells of the rescuers whom an agent has consulted, as of any emergency call. Their leg is one of the log's.

use std::time::Instant;

use tandem_cluster::outgoing::{
    CallResult,
    emergency::{EmergencyCall, Progress},
};
use tandem_routing::time::Millis;

use super::EmergencyInvite;
use crate::{
    CallControl,
    core::Core,
    io::{Now, Output},
    leg::{Leg, Stage},
};

#[derive(Debug)]
pub(super) struct Consulted {
    report: EmergencyCall,
    answered: Option<Instant>,
    pub(super) failure: Option<CallResult>,
}

/// `result` is present once the call is over, and counts if it was never answered.
pub(super) fn progress_of(
    now: Now,
    answered: Option<Instant>,
    result: Option<CallResult>,
) -> Progress {
    match (answered, result) {
        (None, None) => Progress::Dialled,
        (Some(_), None) => Progress::Answered,
        (None, Some(result)) => Progress::Ended { result, talked: Millis(0) },
        (Some(since), Some(_)) => {
            let talked =
                Millis(u64::try_from((now.instant - since).as_millis()).unwrap_or(u64::MAX));
            Progress::Ended { result: CallResult::Answered, talked }
        }
    }
}

impl Core {
    /// Call this for each leg that this node begins or takes over.
    pub(crate) fn note_if_consulted(&mut self, now: Now, leg: &mut Leg) {
        let Some(row) = leg.view.as_ref().and_then(|view| view.sip.emergency.as_deref()) else {
            return;
        };
        leg.trunk.emergency =
            Some(Box::new(EmergencyInvite::for_help(&row.trunks, row.shown_number.as_ref())));
        if matches!(leg.stage, Stage::Preparing) {
            self.await_return_of(now, &row.call);
            self.output(Output::Emergency(Box::new(row.call.clone())));
        }
        let new = || Consulted { report: row.call.clone(), answered: None, failure: None };
        self.emergencies.consulted.entry(leg.id).or_insert_with(new);
    }
}

impl CallControl {
    /// The log ignores the end of a call whose leg it still has, as after a takeover.
    pub(super) fn follow_consulted(&mut self, now: Now) {
        for (id, mut call) in std::mem::take(&mut self.core.emergencies.consulted) {
            let leg = self.legs.get(&id);
            if let Some(leg) = leg {
                call.report.trunk = leg.trunk_name().cloned();
                if leg.is_established() {
                    call.answered.get_or_insert(now.instant);
                }
            }
            let result = leg.is_none().then(|| call.failure.unwrap_or(CallResult::Cancelled));
            let progress = progress_of(now, call.answered, result);
            if std::mem::replace(&mut call.report.progress, progress) != progress {
                self.core.output(Output::Emergency(Box::new(call.report.clone())));
            }
            if leg.is_some() {
                self.core.emergencies.consulted.insert(id, call);
            }
        }
    }
}
