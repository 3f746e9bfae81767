//! Legs that this node used to own: which views of them are stale, and which relay sessions remain.

use std::collections::{BTreeMap, VecDeque};

use tandem_cluster::{
    ids::{LegEpoch, LegId},
    node::RelayRecord,
    view::LegView,
};

use crate::{
    core::{Core, TicketUse},
    io::{LegState, Output, Side},
    limits::{DEPARTED_MAX, UNOWNED_AT_ONCE},
};

/// What is remembered of them. The log's last word about a leg, that its row is gone, ends each entry.
#[derive(Debug, Default)]
pub(crate) struct Former {
    /// Over for us, as the log has told us: views from before that may still be on their way.
    over: BTreeMap<LegId, LegEpoch>,
    /// Sessions that the next owner goes on with, or moves away from.
    sessions: BTreeMap<LegId, (RelayRecord, LegEpoch)>,
    /// Sessions at other relays whose legs a lone site's copy does not have. The majority may go on with them.
    undecided: VecDeque<Undecided>,
}

#[derive(Debug)]
struct Undecided {
    leg: LegId,
    relay: RelayRecord,
    epoch: LegEpoch,
}

impl Former {
    pub(crate) fn len(&self) -> usize {
        self.over.len() + self.sessions.len() + self.undecided.len()
    }

    /// The log has said that our ownership of a leg is over: with the leg, or because another node has it.
    pub(crate) fn is_over(&mut self, leg: LegId, epoch: LegEpoch) {
        if self.over.len() < DEPARTED_MAX {
            self.over.insert(leg, epoch);
        }
    }

    /// Another node goes on with a session of ours.
    pub(crate) fn left(&mut self, leg: LegId, relay: RelayRecord, epoch: LegEpoch) {
        if self.sessions.len() < DEPARTED_MAX {
            self.sessions.insert(leg, (relay, epoch));
        }
    }

    /// True when this view of a leg is older than its end.
    pub(crate) fn is_outdated(&self, view: &LegView) -> bool {
        self.over.get(&view.leg.id).is_some_and(|over| view.leg.epoch <= *over)
    }
}

impl Core {
    /// Takes note of a view of what may be a former leg: a session that its owner does not use any
    /// more is ended. It would stay at its relay for as long as this node listens there.
    pub(crate) fn former_changed(&mut self, leg: LegId, view: Option<&LegView>) {
        if view.is_none_or(|view| !self.former.is_outdated(view)) {
            self.former.over.remove(&leg);
        }
        let unused = |session: &(RelayRecord, LegEpoch)| {
            let row = view.and_then(|view| view.leg.media());
            row.is_none_or(|media| media.relay != session.0.id)
        };
        if self.former.sessions.get(&leg).is_some_and(unused)
            && let Some((relay, epoch)) = self.former.sessions.remove(&leg)
        {
            let is_beyond_the_copy =
                self.side == Side::Alone && view.is_none() && relay.id != self.settings.relay.id;
            if !is_beyond_the_copy {
                self.remove_session(relay, leg, epoch);
            } else if self.former.undecided.len() < DEPARTED_MAX {
                self.former.undecided.push_back(Undecided { leg, relay, epoch });
            }
        }
    }

    /// Asks the cluster's log about the next few sessions on which a lone site could not decide.
    pub(crate) fn look_up_next_undecided(&mut self) {
        if self.side == Side::Alone {
            return;
        }
        for _ in 0..self.former.undecided.len().min(UNOWNED_AT_ONCE) {
            let Some(session) = self.former.undecided.pop_front() else { return };
            let ticket = self.ticket(TicketUse::Former(session.leg));
            self.output(Output::LookUpLeg { ticket, leg: session.leg });
            self.former.undecided.push_back(session);
        }
    }

    /// Ends such a session when its leg uses it no more. Its owner may never take it up, so we ask until then.
    pub(crate) fn former_found(&mut self, leg: LegId, state: &LegState) {
        let Some(at) = self.former.undecided.iter().rposition(|it| it.leg == leg) else { return };
        let relay = &self.former.undecided[at].relay.id;
        let may_be_used = match state {
            LegState::Answered(view) => view.leg.media().is_some_and(|it| it.relay == *relay),
            LegState::Unanswered { .. } => true,
            // A copy may have answered, if the node is just going alone again.
            LegState::Gone { epoch } => self.side == Side::Alone || self.epoch() != Some(*epoch),
        };
        if !may_be_used && let Some(session) = self.former.undecided.remove(at) {
            self.remove_session(session.relay, leg, session.epoch);
        }
    }
}
