//! Judges of outgoing calls: no barred number leaves (S4), no call is dialled twice, and the limit holds and is given back.

use std::collections::{BTreeMap, BTreeSet};

use tandem_cluster::{
    calls::leg::{LegPhase, LegRole},
    ids::{ContactId, LegId},
    machine::Machine,
    outgoing::{
        CallKind,
        emergency::{EmergencyCall, Progress},
    },
};
use tandem_routing::entity::{NotReadyReason, WorkState};

use super::{World, text::Msg};

/// The queue allows the prefix of this number, and the tenant bars the number itself.
pub const BARRED_NUMBER: &str = "+4940123456";
pub const EMERGENCY_NUMBER: &str = "112";

/// What is remembered to judge by.
#[derive(Debug, Default)]
pub struct Judge {
    /// The tenant's limit for outside calls, if it has one.
    pub calls_max: Option<usize>,
    /// The latest report of each emergency call.
    pub emergencies: BTreeMap<u64, EmergencyCall>,
    /// What has happened, so that a test can tell that its seeds reach it.
    pub reached: BTreeSet<&'static str>,
    dialled: BTreeMap<ContactId, LegId>,
}

/// True for a request of an emergency call, the one kind that needs no lease (S5). Its first INVITE names the number.
pub(super) fn is_of_an_emergency(world: &World, request: &Msg) -> bool {
    !world.checks.calling.emergencies.is_empty()
        && ["From", "To"]
            .iter()
            .any(|header| request.get(header).contains(&format!("sip:{EMERGENCY_NUMBER}@")))
}

pub(super) fn sent(request: &Msg) -> Option<String> {
    (request.method() == "INVITE" && request.uri().contains(BARRED_NUMBER))
        .then(|| "S4: a barred number is called".to_owned())
}

impl Judge {
    /// What holds after every entry of the log.
    pub(super) fn after_entry(&mut self, machine: &Machine) -> Vec<String> {
        let mut wrong = Vec::new();
        let invited = || {
            machine
                .legs()
                .iter()
                .filter(|leg| leg.invitation.is_some() && machine.agent_on(leg).is_none())
        };
        let outside = invited().count();
        if self.calls_max.is_some_and(|most| outside > most) {
            wrong.push(format!("limit: {outside} outside calls at once"));
        }
        for leg in invited().filter(|leg| leg.role == LegRole::Caller) {
            let is_placed = machine
                .outgoing()
                .get(&leg.contact)
                .is_some_and(|row| row.about.kind == CallKind::Outside);
            if is_placed && *self.dialled.entry(leg.contact).or_insert(leg.id) != leg.id {
                wrong.push(format!("twice: {} is dialled again", leg.contact));
            }
        }
        let lacking =
            machine.outside_legs().iter().filter(|row| !machine.legs().contains(&row.leg));
        wrong.extend(lacking.map(|row| format!("limit: {} is gone, and still counts", row.leg)));
        for contact in machine.queue().contacts().iter().filter(|row| row.is_placed()) {
            let mut legs = machine
                .legs_of(contact.id)
                .filter(|leg| !matches!(leg.phase, LegPhase::Ending { .. }));
            if !legs.any(|leg| matches!(leg.role, LegRole::Agent { .. }))
                && machine.conversations().get(&contact.id).is_none()
                && machine.legs_of(contact.id).any(|leg| {
                    leg.phase == LegPhase::Inviting
                        && !matches!(leg.role, LegRole::Supervisor { .. })
                })
            {
                wrong.push(format!("alone: {} rings for no agent", contact.id));
            }
        }
        for agent in machine.queue().agents().iter() {
            let is_paused = matches!(&agent.work, WorkState::Paused { why: NotReadyReason::Code(why), .. } if why.as_str() == "internal-call");
            if is_paused && machine.internal_leg_of(agent.id).is_none() {
                wrong.push(format!("paused: {} is kept for a call that is over", agent.name));
            }
        }
        for row in machine.outgoing().iter() {
            self.reached.extend(row.about.result.map(|_| row.about.kind.word()));
        }
        self.reached.extend(machine.usages().iter().flat_map(|row| &row.refused).map(|_| "limit"));
        if self.emergencies.values().any(|call| call.progress == Progress::Answered) {
            self.reached.insert("emergency");
        }
        wrong
    }
}

pub(super) fn left_over(machine: &Machine) -> impl Iterator<Item = String> {
    machine.outgoing().iter().map(|row| format!("{row:?} is in the log"))
}
