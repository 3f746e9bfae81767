//! Samples of what machine version 12 has brought: encrypted legs, and secrets that are sealed anew.

use tandem_cluster::{
    calls::leg::{DialogRecord, Protection, Transport},
    command::{Batch, Command, LegFact, Ringing},
    ids::{LegEpoch, LegId, Ordinal},
    seal::Sealed,
    secrets::Resealed,
};

use super::{Samples, batch, hex};
use crate::common::{GROUP, dialog};

// Goal: these commands are read and written as they always were, and wait for the version that knows them.
#[test]
fn encryption_keeps_its_encoding() {
    let call = |protection| {
        let dialog = DialogRecord { transport: Transport::Tls, protection, ..dialog("rings") };
        let leg = LegId { group: GROUP, ordinal: Ordinal(1) };
        Command::LegRinging(LegFact { leg, epoch: LegEpoch(1), fact: Ringing { dialog } })
    };
    let sealed = Sealed { key: 0, nonce: [2; 24], bytes: vec![3, 4] };
    for (label, command) in [
        ("tls", call(Protection::Plain)),
        ("srtp", call(Protection::Srtp)),
        ("opportunistic_srtp", call(Protection::OpportunisticSrtp)),
        ("reseal", Command::Reseal(vec![Resealed { nonce_before: [1; 24], sealed }])),
    ] {
        assert_eq!(command.since(), tandem_routing::versions::FLOOR, "{label}");
        let batch = batch(command);
        let now = batch.encode().unwrap();
        let kept = Samples::read("encryption-since-12.hex").expect(label, &now);
        assert_eq!(Batch::decode(&kept), Ok(batch), "{label} is read differently");
        assert_eq!(hex(&kept), hex(&now), "{label} is written differently");
    }
}
