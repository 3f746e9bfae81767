//! Samples of what machine version 21 has brought: ranges, registers, and the emergency calls that run.

use std::fmt::Debug;

use serde::{Serialize, de::DeserializeOwned};
use tandem_cluster::{
    calls::{
        binding::PhoneTarget,
        conversation::Target,
        emergency_target::EmergencyTarget,
        leg::{Invitation, Owner, Protection, Transport},
        streams::{LegStreams, RefusedStream, RefusedStreams},
    },
    command::{Command, LegFact, Rejection, Reply},
    ids::{AgentId, Epoch, LegEpoch, LegId, NodeId, Ordinal, PhoneId},
    outgoing::{
        OutgoingCommand,
        consulted::ConsultedEmergency,
        emergency::EmergencyKind,
        registers::{Block, EarlierLoads, Register, RegisterCommand, RegisteredCaller},
        running::{Attempt, EmergencyLeg, EmergencyStage, RunningCommand, RunningEmergency},
    },
};
use tandem_routing::{
    name::CallerNumber,
    number_class::{NumberRanges, PremiumRange},
    time::UtcMillis,
};

use super::{Samples, hex};
use crate::{
    common::{GROUP, TENANT, name},
    emergencies::call,
};

const LEG: LegId = LegId { group: GROUP, ordinal: Ordinal(1) };

fn check<T: Serialize + DeserializeOwned + PartialEq + Debug>(label: &str, value: &T) {
    let now = postcard::to_stdvec(value).unwrap();
    let kept = Samples::read("numbers-since-21.hex").expect(label, &now);
    assert_eq!(postcard::from_bytes::<T>(&kept).as_ref(), Ok(value), "{label} is read differently");
    assert_eq!(hex(&kept), hex(&now), "{label} is written differently");
}

// Goal: these commands and rows are read and written as they always were.
#[test]
fn registers_and_ranges_keep_their_encoding() {
    let (tenant, id, list, date) = (TENANT, Ordinal(5), name("national"), UtcMillis(86_400_000));
    let ranges = NumberRanges {
        release: 9,
        premium: vec![PremiumRange { beginning: "+449".into(), lengths: 1 << 12 }],
        apart: vec!["+1242".into()],
        with_zeros: vec!["+39".into()],
    };
    let steps = [
        RegisterCommand::Begin { list: list.clone(), date },
        RegisterCommand::Append { id, blocks: Block::of_numbers(2, &[3, 300]).unwrap() },
        RegisterCommand::Finish { id, earlier: EarlierLoads::AreReplaced },
        RegisterCommand::Finish { id, earlier: EarlierLoads::Stay },
        RegisterCommand::Remove { list: list.clone() },
    ];
    let steps = steps.map(|command| OutgoingCommand::Register { tenant, command });
    let commands: Vec<Command> =
        steps.into_iter().chain([OutgoingCommand::PutRanges(ranges)]).map(Command::from).collect();
    assert!(commands.iter().all(|command| command.since() == tandem_routing::versions::FLOOR));
    check("registers", &commands);
    check(
        "answers",
        &(Reply::LoadBegun(id), Rejection::LoadMustRun, Rejection::RegisterMustExist(list.clone())),
    );
    let fact = LegFact { leg: LEG, epoch: LegEpoch(2), fact: list.clone() };
    let row = RegisteredCaller { leg: LEG, tenant, list: list.clone() };
    check("caller", &(Command::from(OutgoingCommand::CallerIsRegistered(fact)), row));
    check("load", &Register { tenant, id, list, date, numbers: 2, next: Some(301) });
}

// Goal: the same for emergency calls.
#[test]
fn running_emergencies_keep_their_encoding() {
    let (call, by) =
        (call(7, "desk", EmergencyKind::Emergency), Owner { node: NodeId(2), epoch: Epoch(3) });
    let (trunks, shown_number) = (vec![name("carrier")], Some("+441632960999".to_owned()));
    let target = PhoneTarget {
        contact_uri: "tel:999".into(),
        transport: Transport::Udp,
        source: String::new(),
        edge: by,
    };
    let (caller, phone) = (CallerNumber::new("+441632960998"), name("desk"));
    let attempt = Attempt {
        others: vec![target.clone()],
        invitation: Invitation { target, agent: phone.clone(), caller, called: phone, by },
        protection: Protection::OpportunisticSrtp,
        trunks: trunks.clone(),
        shown_number: shown_number.clone(),
        is_psap_callback: true,
    };
    let leg = |stage| EmergencyLeg { stage, ..EmergencyLeg::wanted(LEG, by) };
    let row = RunningEmergency {
        call: call.clone(),
        phone: PhoneId(4),
        agent: Some(AgentId(6)),
        caller: leg(EmergencyStage::Talking),
        called: Some((leg(EmergencyStage::Ringing), attempt)),
    };
    let commands = [
        RunningCommand::Report(Box::new(row)),
        RunningCommand::Take { call: 7, legs: vec![(LEG, LegEpoch(1))] },
        RunningCommand::GiveUp { call: 7 },
    ];
    let commands = commands.map(|command| Command::from(OutgoingCommand::Running(command)));
    assert!(commands.iter().all(|command| command.since() == tandem_routing::versions::FLOOR));
    check("running", &(commands, EmergencyStage::Wanted, EmergencyStage::Gone));
    let target = Target::Emergency(Box::new(EmergencyTarget {
        tenant: TENANT,
        kind: call.kind,
        origin: call.origin.clone(),
        number: "999".into(),
        trunks: trunks.clone(),
        shown_number: shown_number.clone(),
    }));
    check(
        "consulted",
        &(target, ConsultedEmergency { leg: LEG, tenant: TENANT, call, trunks, shown_number }),
    );
}

// Goal: the same for the streams that a leg has refused.
#[test]
fn refused_streams_keep_their_encoding() {
    let (media, protocol, format) = ("video".into(), "RTP/AVP".into(), "96".into());
    let after = vec![RefusedStream { media, protocol, format }];
    let streams = RefusedStreams { before: Vec::new(), after };
    let command =
        Command::LegStreams(LegFact { leg: LEG, epoch: LegEpoch(2), fact: streams.clone() });
    assert_eq!(command.since(), tandem_routing::versions::FLOOR);
    check("streams", &(command, LegStreams { leg: LEG, tenant: TENANT, streams }));
}

// Goal: the same for the encryption of test calls.
#[test]
fn encrypted_test_calls_keep_their_encoding() {
    use tandem_cluster::drills::{DrillCommand, EncryptedTestCalls};
    let command = Command::from(DrillCommand::SetEncryption(Some(EncryptedTestCalls)));
    assert_eq!(command.since(), tandem_routing::versions::FLOOR);
    check("encrypted_test_calls", &(command, EncryptedTestCalls));
}
