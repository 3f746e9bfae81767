//! Samples of what machine version 26 has brought: conferences, pickups, briefings, and callers with attributes.

use tandem_cluster::{
    calls::{
        conference::{Company, Conference},
        conversation::{AgentRequest, Conversation, Refusal, Stage},
    },
    command::{AdmitCall, Command, KnownCall},
    ids::{AgentId, ContactId, LegId, OfferNumber, Ordinal, QueueId},
};
use tandem_flow::trail::Personal;
use tandem_routing::{
    entity::{Choice, Colleague, Guest},
    name::CallerNumber,
    time::ClusterTime,
};

use super::{Samples, conversations::keep};
use crate::common::{GROUP, TENANT, dialog, media, name};

// Goal: these are read and written as they always were, and the commands wait for the version that knows them.
#[test]
fn parties_keep_their_encoding() {
    let (tenant, until) = (TENANT, ClusterTime(5));
    let (contact, leg) = (
        ContactId { group: GROUP, ordinal: Ordinal(2) },
        LegId { group: GROUP, ordinal: Ordinal(1) },
    );
    let call = AdmitCall {
        leg,
        called: name("100"),
        caller: CallerNumber::new("+442079460000"),
        ingress: name("lon"),
        dialog: dialog("call"),
        media: media(1, 4_000),
    };
    let attributes = [("account".to_owned(), Personal("17".to_owned()))].into();
    let commands = [
        Command::Converse { contact, ask: AgentRequest::Drop(leg) },
        Command::PickUp { tenant, agent: name("amy"), from: Some(name("bob")) },
        Command::AdmitKnownCall(Box::new(KnownCall { call, attributes })),
    ];
    assert_eq!(commands.each_ref().map(Command::since), [29; 3]);

    let mut samples = Samples::read("parties-since-26.hex");
    keep(&mut samples, "command", commands);
    let conference = |company| Conference { contact, tenant, guests: vec![leg], company };
    keep(&mut samples, "conference", [Company::Caller, Company::Agent].map(conference));
    let (agent, offer, queue) = (AgentId(3), OfferNumber(4), Some(QueueId(5)));
    keep(
        &mut samples,
        "guest",
        [Guest(Colleague { contact, tenant, agent, offer, queue, answered: Some(until) })],
    );
    keep(
        &mut samples,
        "briefing",
        [Conversation { contact, tenant, stage: Stage::Briefing { until }, done: <_>::default() }],
    );
    keep(&mut samples, "choice", [Choice::PickedUp]);
    keep(
        &mut samples,
        "refusal",
        [Refusal::TooManyParties, Refusal::NoSuchParty, Refusal::NothingToPickUp(name("amy"))],
    );
}
