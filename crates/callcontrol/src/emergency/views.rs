//! Stands in for the log: gives the two legs of an emergency call their views, from what both are now.

use tandem_cluster::{
    calls::{
        conversation::LastRequests,
        leg::{Control, EndCause, EndingFrom, Leg as Row, LegPhase, LegRole},
        records::Records,
    },
    ids::{ContactId, LegEpoch, LegId, OfferNumber},
    outgoing::{
        CallResult,
        emergency::{EmergencyKind, Progress},
    },
    signalling::SipView,
    view::{Bridge, Goal, LegView, Ring},
};
use tandem_routing::time::Millis;
use tandem_sip::transaction::Transport;

use super::LocalCall;
use crate::{
    CallControl,
    core::Core,
    io::{Now, Output},
    leg::{
        AudioState, Leg, Stage,
        facts::Fact,
        record::{self, Reserved},
    },
    limits::EMERGENCY_RING,
};

/// How one leg stands, for the other.
#[derive(Debug)]
enum Side {
    Pending,
    /// It rings. A carrier may have begun to send audio.
    Ringing(Option<Bridge>),
    Talking(Bridge),
    Gone,
}

fn side_of(leg: Option<&Leg>) -> Side {
    let Some(leg) = leg else { return Side::Gone };
    let bridge = record::media(&leg.media).map(|media| Bridge {
        leg: leg.id,
        media,
        relay: Some(leg.media.relay.clone()),
    });
    match (&leg.stage, bridge) {
        (Stage::Ending(_) | Stage::Over, _) => Side::Gone,
        (Stage::Established, Some(bridge)) => Side::Talking(bridge),
        (Stage::Inviting(_), bridge) if leg.media.audio == AudioState::Receiving => {
            Side::Ringing(bridge)
        }
        (Stage::Inviting(_), _) => Side::Ringing(None),
        _ => Side::Pending,
    }
}

impl CallControl {
    /// Runs after each input.
    pub(crate) fn follow_emergencies(&mut self, now: Now) {
        for id in self.core.emergencies.calls.keys().copied().collect::<Vec<_>>() {
            let Some(mut call) = self.core.emergencies.calls.remove(&id) else { continue };
            self.follow_local_call(now, id, &mut call);
            if [Some(id), call.outgoing].iter().flatten().any(|leg| self.legs.contains_key(leg)) {
                self.core.emergencies.calls.insert(id, call);
            }
        }
    }

    fn follow_local_call(&mut self, now: Now, id: LegId, call: &mut LocalCall) {
        let caller = side_of(self.legs.get(&id).map(Box::as_ref));
        if let (Side::Talking(bridge), None, None) = (&caller, call.outgoing, call.failure) {
            self.call_on(now, call, bridge);
        }
        let outgoing = call.outgoing.and_then(|leg| self.legs.get(&leg)).map(Box::as_ref);
        let called = if call.outgoing.is_none() && call.failure.is_none() {
            Side::Pending
        } else {
            side_of(outgoing)
        };
        call.report.trunk =
            outgoing.and_then(Leg::trunk_name).cloned().or(call.report.trunk.take());
        self.core.report_progress(now, call, &caller, &called);

        let end = |cause| Goal::End { from: EndingFrom::Active, cause };
        let callers_goal = match &called {
            Side::Pending | Side::Ringing(None) => Goal::RingBack,
            Side::Ringing(Some(bridge)) | Side::Talking(bridge) => {
                Goal::Talk(Box::new(bridge.clone()))
            }
            Side::Gone if call.answered.is_some() => end(EndCause::PeerHungUp),
            Side::Gone => end(EndCause::CallFailed(call.failure.unwrap_or(CallResult::Failed))),
        };
        self.show(now, id, call, callers_goal, None);
        let Some(outgoing) = call.outgoing else { return };
        let (goal, listener) = match (caller, called) {
            (Side::Talking(bridge), Side::Talking(_)) => (Goal::Talk(Box::new(bridge)), None),
            (Side::Talking(bridge), _) => (Goal::Ring(Box::new(ring(call, &bridge))), Some(bridge)),
            (Side::Gone, _) => (end(EndCause::PeerHungUp), None),
            // The caller's audio is moving to another relay.
            (Side::Pending | Side::Ringing(_), _) => return,
        };
        self.show(now, outgoing, call, goal, listener);
    }

    fn call_on(&mut self, now: Now, call: &mut LocalCall, caller: &Bridge) {
        let (id, ring) = (self.core.local_leg_id(), ring(call, caller));
        call.outgoing = Some(id);
        let view = self.core.local_view(id, call, Goal::Ring(Box::new(ring.clone())));
        let mut leg = self.core.ring_leg(now, view, &ring);
        leg.trunk.name = call.route.as_ref().and_then(|route| route.trunks.first()).cloned();
        leg.trunk.emergency = call.route.clone().map(Box::new);
        self.insert(leg);
        self.with_leg(id, |core, leg| core.sync_media(leg));
    }

    /// Takes a leg's facts as the log would, and gives it its view.
    fn show(
        &mut self,
        now: Now,
        id: LegId,
        call: &LocalCall,
        goal: Goal,
        listener: Option<Bridge>,
    ) {
        self.with_leg(id, |core, leg| {
            let mut view = core.local_view(id, call, goal);
            view.leg.records = Records::new(None, record::media(&leg.media).as_ref());
            view.sip.listener = listener.map(Box::new);
            let facts = std::mem::take(&mut leg.facts);
            if leg.stage.pending().is_some() || leg.view.as_ref() == Some(&view) && facts.is_empty()
            {
                return;
            }
            leg.view = Some(view);
            if let Some(ahead) =
                leg.sip.dialog.as_ref().map(|dialog| Reserved::ahead(&leg.sip, dialog))
            {
                leg.reserve(ahead);
            }
            if facts.contains(&Fact::Dials) {
                core.dial_logged(now, leg);
            }
            core.reconcile(now, leg);
            core.next_exchange(now, leg);
        });
    }
}

fn ring(call: &LocalCall, caller: &Bridge) -> Ring {
    Ring {
        invitation: Box::new(call.invitation.clone()),
        offer: OfferNumber::default(),
        ring: Millis(EMERGENCY_RING.as_secs() * 1_000),
        codec: Some(caller.media.codec),
        caller_relay: caller.relay.clone(),
    }
}

impl Core {
    fn local_view(&self, id: LegId, call: &LocalCall, goal: Goal) -> LegView {
        let is_outgoing = call.outgoing == Some(id);
        let at = |transport| Some(record::endpoint(self.settings.public(transport)));
        let leg = Row {
            id,
            tenant: call.report.tenant,
            contact: ContactId::default(),
            // Neither end may hold or transfer by a request to the log.
            role: LegRole::Caller,
            owner: call.invitation.by,
            epoch: LegEpoch(1),
            control: Control::Held,
            phase: if matches!(goal, Goal::Ring(_)) {
                LegPhase::Inviting
            } else {
                LegPhase::Active
            },
            invitation: is_outgoing.then(|| Box::new(call.invitation.clone())),
            records: Records::default(),
        };
        let is_internal = is_outgoing == (call.report.kind == EmergencyKind::Return);
        LegView {
            leg,
            goal,
            relay: None,
            inviter: at(Transport::Udp),
            inviter_tls: at(Transport::Tls),
            callback_key: None,
            other_phones: Vec::new(),
            done: LastRequests::default(),
            sip: SipView { is_internal, ..SipView::default() },
            visit: None,
            monitoring: None,
            home: None,
            stay: None,
            length_max: None,
            contested: None,
            may_be_kept_alone: false,
            was_offered: false,
        }
    }

    fn report_progress(&mut self, now: Now, call: &mut LocalCall, caller: &Side, called: &Side) {
        if matches!(called, Side::Talking(_)) {
            call.answered.get_or_insert(now.instant);
        }
        let progress =
            match (call.answered, matches!(caller, Side::Gone) || matches!(called, Side::Gone)) {
                _ if matches!(call.report.progress, Progress::Ended { .. }) => return,
                (None, false) => return,
                (Some(_), false) => Progress::Answered,
                (Some(since), true) => {
                    let talked = Millis(
                        u64::try_from((now.instant - since).as_millis()).unwrap_or(u64::MAX),
                    );
                    Progress::Ended { result: CallResult::Answered, talked }
                }
                (None, true) => {
                    let has_given_up = call.outgoing.is_some() && matches!(caller, Side::Gone);
                    let usual =
                        if has_given_up { CallResult::Cancelled } else { CallResult::Failed };
                    Progress::Ended { result: call.failure.unwrap_or(usual), talked: Millis(0) }
                }
            };
        if std::mem::replace(&mut call.report.progress, progress) != progress {
            self.output(Output::Emergency(Box::new(call.report.clone())));
        }
    }
}
