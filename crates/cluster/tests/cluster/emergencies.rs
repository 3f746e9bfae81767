//! The list of emergency calls.

use tandem_cluster::{
    ids::NodeId,
    limits::EMERGENCY_CALLS_MAX,
    outgoing::{
        OutgoingCommand,
        emergency::{EmergencyCall, EmergencyKind, EmergencyOrigin, Progress},
    },
};
use tandem_routing::time::UtcMillis;

use crate::common::{Sim, TENANT, name};

pub(crate) fn call(id: u64, phone: &str, kind: EmergencyKind) -> EmergencyCall {
    let origin = EmergencyOrigin {
        phone: name(phone),
        agent: None,
        site: "lon".into(),
        address: String::new(),
        shown_number: "+441632960999".into(),
        return_to: None,
    };
    let (began, node, tenant, progress) = (UtcMillis(id), NodeId(1), TENANT, Progress::Dialled);
    EmergencyCall {
        began,
        id,
        node,
        tenant,
        kind,
        origin,
        dialled: "999".into(),
        trunk: None,
        progress,
    }
}

// Goal: neither another phone, nor those who dial the shown number, push a phone's call out of the list.
#[test]
fn one_phone_pushes_out_only_its_own() {
    for (phone, kind) in [("noisy", EmergencyKind::Emergency), ("desk", EmergencyKind::Return)] {
        let mut sim = Sim::center();
        let flood = (2..EMERGENCY_CALLS_MAX as u64 + 3).map(|id| call(id, phone, kind));
        for call in [call(1, "desk", EmergencyKind::Emergency)].into_iter().chain(flood) {
            sim.propose(1, OutgoingCommand::NoteEmergency(Box::new(call)).into()).unwrap();
        }
        let listed: Vec<u64> = sim.machine.emergency_calls().iter().map(|row| row.id).collect();
        assert_eq!((listed.len(), &listed[..2]), (EMERGENCY_CALLS_MAX, &[1, 4][..]));
    }
}
