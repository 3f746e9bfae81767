//! Judges of outgoing calls: no barred number leaves (S4), no call is dialled twice, and the limit holds and is given back.

use std::collections::{BTreeMap, BTreeSet};

use tandem_callcontrol::io::Screening;
use tandem_cluster::{
    calls::leg::{LegPhase, LegRole},
    command::Reply,
    ids::{ContactId, LegId, TenantId},
    machine::{Applied, Machine},
    outgoing::{
        CallKind, OutgoingCommand,
        emergency::{EmergencyCall, Progress},
        registers::{Block, EarlierLoads, RegisterCommand},
    },
};
use tandem_routing::{
    entity::{NotReadyReason, WorkState},
    name::CallerNumber,
};

use super::{
    World,
    log::{GROUP, TENANT, name},
    text::Msg,
};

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
    /// The blocks of registers, as every node has them on its disk.
    blocks: BTreeMap<Vec<u8>, Block>,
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

impl World {
    /// Loads these numbers as the register of a list.
    pub fn load_register(&mut self, list: &str, numbers: &[&str]) {
        let date = super::node::utc(self.now);
        let mut step = |command| {
            self.command(OutgoingCommand::Register { tenant: TENANT, command }.into())
                .expect("the log takes the load")
        };
        let Reply::LoadBegun(id) = step(RegisterCommand::Begin { list: name(list), date }) else {
            unreachable!("a load has an id")
        };
        let numbers: Vec<u64> =
            numbers.iter().map(|number| number.parse().expect("a number")).collect();
        step(RegisterCommand::Append {
            id,
            blocks: Block::of_numbers(0, &numbers).expect("the numbers rise"),
        });
        step(RegisterCommand::Finish { id, earlier: EarlierLoads::AreReplaced });
    }
}

impl Judge {
    pub(super) fn keep_blocks(&mut self, applied: &Applied) {
        let rows =
            applied.history.iter().filter(|row| Block::register_of(GROUP, &row.key).is_some());
        self.blocks.extend(
            rows.filter_map(|row| Some((row.key.clone(), Block::read(row.value.as_ref()?)?))),
        );
    }

    /// What a node finds on its disk.
    pub(super) fn screen(
        &self,
        machine: &Machine,
        tenant: TenantId,
        number: &CallerNumber,
    ) -> Screening {
        for register in machine.registers_in_force(tenant) {
            for number in machine.registered_as(number) {
                let block = self.blocks.range(Block::key(GROUP, register.id, number)..).next();
                match block.and_then(|(_, block)| block.has(number)) {
                    Some(true) => return Screening::Listed(register.list.clone()),
                    Some(false) => {}
                    None => return Screening::Unknown,
                }
            }
        }
        Screening::Free
    }

    /// What holds after every entry of the log.
    pub(super) fn after_entry(&mut self, machine: &Machine) -> Vec<String> {
        let mut wrong = Vec::new();
        let invited = || {
            machine
                .legs()
                .iter()
                .filter(|leg| leg.invitation.is_some() && machine.agent_on(leg).is_none())
                .filter(|leg| !machine.consulted_emergencies().contains(&leg.id))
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
        wrong.extend(super::emergency::after_entry(machine, &mut self.reached));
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
    let running = machine
        .running_emergencies()
        .iter()
        .map(|row| format!("the emergency call {:x} is in the log", row.call.id));
    machine.outgoing().iter().map(|row| format!("{row:?} is in the log")).chain(running)
}
