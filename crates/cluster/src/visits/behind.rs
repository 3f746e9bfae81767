//! A lone site's copy may be behind a caller's flow. Another node may have led them on at the site's relay, or the
//! standby may have lost its last entries with its power.

use tandem_flow::{
    graph::{Action, Secrecy, Step},
    walk::Phase,
};

use super::{Visit, VisitState};
use crate::machine::Machine;

/// A relay begins no playing that has the serial of its last one, so the copy skips those that may have been used since.
const SERIALS_SKIPPED: u32 = 1_024;

impl Machine {
    /// Such a caller may be amid secret digits by now. So a copy that opens drops the digits that come at once, and plays a menu again.
    pub(crate) fn suspect_secrets(&mut self) {
        let is_secret = |step: &Step| matches!(&step.action, Action::Collect(collect) if collect.secrecy == Secrecy::Secret);
        let may_be_ahead = |visit: &&Visit| {
            visit.state == VisitState::Flow
                && (visit.may_type_secret || self.contests().contains(&visit.contact))
                && self
                    .queue
                    .flow_named(visit.tenant, &visit.walk.flow)
                    .is_some_and(|flow| flow.steps.iter().any(is_secret))
        };
        for mut visit in self.visits.iter().filter(may_be_ahead).cloned().collect::<Vec<_>>() {
            visit.may_type_secret = true;
            if visit.walk.phase == Phase::Choosing
                && let Some(speech) = visit.speech.take()
            {
                visit.serial = visit.serial.saturating_add(SERIALS_SKIPPED);
                self.speak(&mut visit, speech);
            }
            self.put_visit(visit);
        }
    }
}
