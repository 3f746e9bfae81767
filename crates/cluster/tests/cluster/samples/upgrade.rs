//! Samples of the raise that keeps changes out, and of the rows and refusals that came with the safe defaults.

use tandem_cluster::{
    access::{AccessCommand, AccessRejection, Author, Proof, TokenCreator, TokenDigest},
    calls::leg::{DialogRecord, DialogStage},
    command::{self, Command, LegFact, Report},
    ids::{ContactId, LegEpoch, LegId, Ordinal},
    recording::monitoring::SupervisionAuthor,
    upgrade::{Change, Kept},
    visits::VisitEvent,
};
use tandem_routing::command::Rejection;

use super::{Samples, conversations::keep, hex};
use crate::common::{GROUP, TENANT, dialog, name};

// Goal: the command is read and written as it always was, and each change that can be kept keeps its bit.
#[test]
fn a_raise_that_keeps_has_its_encoding() {
    let mut samples = Samples::read("upgrade-since-30.hex");
    for change in Change::ALL.into_iter().filter(|change| change.can_be_kept()) {
        let command = Command::RaiseKeeping { to: 30, kept: Kept::NONE.with(change) };
        let now = postcard::to_stdvec(&command).unwrap();
        let kept = samples.expect(change.name(), &now);
        assert_eq!(postcard::from_bytes(&kept), Ok(command));
        assert_eq!(hex(&kept), hex(&now));
    }
}

// Goal: a dialog that awaits its ACK is read and written as it always was, and waits for its version.
#[test]
fn an_unacknowledged_dialog_has_its_encoding() {
    let dialog = DialogRecord { stage: DialogStage::Unacknowledged, ..dialog("answered") };
    let fact = Box::new(Report { dialog: Some(dialog), media: None });
    let leg = LegId { group: GROUP, ordinal: Ordinal(1) };
    let report = Command::LegReport(LegFact { leg, epoch: LegEpoch(1), fact });
    assert_eq!(report.since(), 30);
    keep(&mut Samples::read("unacknowledged-since-30.hex"), "command", [report]);
}

// Goal: who has asked for a supervisor or created a token, and the refusals of the safe defaults, are read and written as
// they always were.
#[test]
fn the_guards_have_their_encodings() {
    let mut samples = Samples::read("guards-since-30.hex");
    let row = SupervisionAuthor {
        contact: ContactId { group: GROUP, ordinal: Ordinal(4) },
        leg: LegId { group: GROUP, ordinal: Ordinal(1) },
        tenant: TENANT,
        author: Author { tenant: TENANT, name: "ada".to_owned(), proof: Proof::Password },
    };
    let creator = TokenCreator {
        token: TokenDigest([7; 32]),
        tenant: TENANT,
        author: row.author.clone(),
        has_namesake: true,
    };
    keep(&mut samples, "creator", [creator]);
    keep(
        &mut samples,
        "removal",
        [AccessCommand::RemoveUserKeepingTokens((TENANT, "ada".to_owned()))],
    );
    keep(&mut samples, "row", [row]);
    keep(&mut samples, "access", [AccessRejection::ShownNumberMustBeGiven("+4420".to_owned())]);
    let (queue, holder) = (name("sales"), "user sue".to_owned());
    keep(&mut samples, "grant", [command::Rejection::QueueMustNotBeInGrant { queue, holder }]);
    keep(&mut samples, "typing", [VisitEvent::TypesOn]);
    keep(&mut samples, "queue", [Rejection::MessagesMustHaveQueue(name("sales"), 2)]);
}
