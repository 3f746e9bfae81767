//! Keeps a leg and its row in the log in agreement.

use tandem_cluster::{
    calls::leg::{Control, LegPhase},
    view::Goal,
};

use super::{AnyLeg, Signalling, facts::Fact, record};
use crate::{core::Core, io::Now};

impl Core {
    /// Makes the wire follow what the log wants of a leg.
    pub(crate) fn reconcile(&mut self, now: Now, leg: &mut AnyLeg) {
        self.screen_caller(leg);
        if let Signalling::Sip(leg) = leg.signalling() {
            self.follow_transfer(now, leg);
            self.answer_if_connected(now, leg);
            self.return_caller(now, leg);
        }
        match leg.view.as_ref().map(|view| &view.goal) {
            Some(Goal::End { cause, .. }) => {
                let cause = *cause;
                self.end(now, leg, cause);
            }
            _ => {
                self.follow_beeps(now, leg);
                self.follow_visit(leg);
                self.end_stay_if_over(now, leg);
                self.sync_media(leg);
                self.ask_if_doubted(now, leg);
                // A browser reads what it shows from the log.
                if let Signalling::Sip(leg) = leg.signalling() {
                    self.update_display(now, leg);
                }
            }
        }
    }

    /// A report that got lost on its way into the log may come there after a later one: what the log
    /// has then is told anew.
    pub(crate) fn correct_the_log(&mut self, leg: &mut AnyLeg) {
        let wanted = leg.view.as_ref().is_some_and(|view| view.leg.phase == LegPhase::Active);
        if !wanted || !leg.is_established() {
            return;
        }
        let control = leg.view.as_ref().map(|view| view.leg.control);
        // This cannot wait for other facts, because they may bring no further view.
        if matches!(control, Some(Control::Silent { .. })) && !leg.is_reported_silent {
            self.tell(leg, Fact::Confirmed);
        } else if leg.unheard().next().is_none() && !record::is_current(leg) {
            self.tell(leg, Fact::Report);
        }
    }
}
