//! Samples of the commands and rows for trunks and passed headers.

use tandem_cluster::{
    calls::{
        leg::Transport,
        passed::{Passed, PassedHeader, PassedIn, PassedName, Passes},
        trunk::{
            AdmitTrunkCall, Dials, Health, Registration, TrunkInvite, TrunkLeg, TrunkPassword,
            TrunkReport, password_context,
        },
    },
    command::{AdmitCall, Command, LegFact, Rejection, Reply, encode_outcome},
    ids::{ContactId, Epoch, LegEpoch, LegId, NodeId, Ordinal},
    seal::Sealed,
};
use tandem_routing::{
    name::CallerNumber,
    table::{Row, decode_row, encode_row},
    time::ClusterTime,
};

use super::{Samples, hex};
use crate::common::{GROUP, TENANT, dialog, endpoint, media, name};

const LEG: LegId = LegId { group: GROUP, ordinal: Ordinal(9) };

fn headers() -> Vec<PassedHeader> {
    use PassedName::{AssertedIdentity, Diversion, HistoryInfo, Privacy, SessionId, UserToUser};
    let names = [Privacy, SessionId, AssertedIdentity, UserToUser, Diversion, HistoryInfo];
    names.map(|name| PassedHeader { name, value: "v".into() }).into()
}

fn invite() -> TrunkInvite {
    let (to, from) = ("sip:+4420@carrier".into(), "sip:100@carrier".into());
    TrunkInvite { to, from, cseq: 3, peer: endpoint(9, 5060), transport: Transport::Tcp }
}

fn sealed() -> Sealed {
    Sealed { key: 0, nonce: [7; 24], bytes: vec![1, 2, 3] }
}

pub(crate) fn commands() -> [Command; 5] {
    let (leg, epoch, trunk) = (LEG, LegEpoch(2), || name("carrier"));
    let call = AdmitCall {
        leg,
        called: name("100"),
        caller: CallerNumber::new("+4420"),
        ingress: name("lon"),
        dialog: dialog("call"),
        media: media(1, 20_000),
    };
    let admit = AdmitTrunkCall { call, trunk: Some(trunk()), passed: headers() };
    let dials = Box::new(Dials { trunk: trunk(), invite: invite() });
    let passes = Passes { message: PassedIn::Bye, headers: headers() };
    let (health, registration) = (Health::Reachable, Registration::Refused { status: 403 });
    [
        Command::AdmitTrunkCall(Box::new(admit)),
        Command::LegDials(LegFact { leg, epoch, fact: dials }),
        Command::PassHeaders(LegFact { leg, epoch, fact: passes }),
        Command::ReportTrunk { trunk: trunk(), health, registration },
        Command::PutTrunkPassword { trunk: trunk(), sealed: sealed() },
    ]
}

pub(crate) fn keeps<R: Row>(samples: &mut Samples, label: &str, row: R) {
    let kept = samples.expect(label, &encode_row(&row));
    assert_eq!(hex(&kept), hex(&encode_row(&row)), "{label} is written differently");
    assert_eq!(decode_row::<R>(&kept), Ok(row), "{label} is read differently");
}

// Goal: the rows and outcomes for trunks, and the context of their passwords, keep their encoding.
#[test]
fn trunks_keep_their_encoding() {
    let (mut samples, trunk) = (Samples::read("trunk-1.hex"), || name("carrier"));
    let contact = ContactId { group: GROUP, ordinal: Ordinal(2) };
    keeps(
        &mut samples,
        "leg",
        TrunkLeg { leg: LEG, tenant: TENANT, trunk: trunk(), invite: Some(invite()) },
    );
    keeps(&mut samples, "password", TrunkPassword { trunk: trunk(), sealed: sealed() });
    let said = Some((LEG, headers()));
    keeps(
        &mut samples,
        "passed",
        Passed { contact, tenant: TENANT, invite: headers(), answer: None, bye: said },
    );
    for (label, health, registration) in [
        ("report_none", Health::Unchecked, Registration::None),
        ("report_registered", Health::Reachable, Registration::Registered),
        ("report_unanswered", Health::Unreachable, Registration::Unanswered),
    ] {
        let (node, epoch, since) = (NodeId(2), Epoch(3), ClusterTime(123_456));
        keeps(
            &mut samples,
            label,
            TrunkReport { trunk: trunk(), node, epoch, health, registration, since },
        );
    }
    for (label, now) in [
        ("call_waits_unanswered", encode_outcome(&Ok(Reply::CallWaitsUnanswered { contact }))),
        ("trunk_must_have_room", encode_outcome(&Err(Rejection::TrunkMustHaveRoom(trunk())))),
        ("password_context", password_context(&trunk())),
    ] {
        assert_eq!(hex(&samples.expect(label, &now)), hex(&now), "{label} is written differently");
    }
}
