//! Samples of what machine version 25 has brought: legs on the lines of browsers, and their quality.

use tandem_cluster::{
    calls::{
        leg::{DialogRecord, End},
        line::{Holder, LineName},
    },
    command::{Command, LegFact, Ringing},
    history::{
        HistoryCommand,
        quality::{LatestQuality, LineQuality, Quality},
    },
    ids::{AgentId, ContactId, LegEpoch, LegId, Ordinal},
};
use tandem_routing::time::ClusterTime;

use super::{Samples, conversations::keep};
use crate::common::{GROUP, TENANT, name};

// Goal: these are read and written as they always were, and the commands wait for the version that knows them.
#[test]
fn lines_keep_their_encoding() {
    let (agent, leg) = (AgentId(17), LegId { group: GROUP, ordinal: Ordinal(1) });
    let lines = [("lon-1", Holder::Agent(TENANT, agent)), ("fra-1", Holder::Caller(u128::MAX))]
        .map(|(relay, holder)| LineName { relay: name(relay), holder, number: 0x5f2c });
    let dialog = DialogRecord::of_line(End::Us, &lines[0], lines[1..].iter());
    assert_eq!(dialog.lines(), lines);
    let quality = Quality { received: 3_000, lost: 4, jitter_us: 900, round_trip_us: Some(21_000) };
    let contact = ContactId { group: GROUP, ordinal: Ordinal(2) };
    let report =
        LineQuality { contact, tenant: TENANT, agent: Some(agent), relay: name("lon-1"), quality };
    let commands = [
        Command::LegRinging(LegFact { leg, epoch: LegEpoch(1), fact: Ringing { dialog } }),
        HistoryCommand::ReportQuality(report.clone()).into(),
    ];
    assert_eq!(commands.each_ref().map(Command::since), [29; 2]);

    let mut samples = Samples::read("lines-since-25.hex");
    keep(&mut samples, "command", commands);
    keep(&mut samples, "latest", [LatestQuality { tenant: TENANT, agent, quality }]);
    let kept = samples.expect("history", &report.stored(ClusterTime(5)));
    assert_eq!(LineQuality::read(&kept), Some((ClusterTime(5), report)));
}
