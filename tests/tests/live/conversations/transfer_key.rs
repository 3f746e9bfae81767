//! The phone's own transfer key: REFER, with and without a second call.

use tandem_phone::{Call, CallPlan, Server, Subscription};

use super::{
    ears::{
        Hears::{Music, NoCall, Nobody},
        Person, hear, talk,
    },
    team::{Stand, Team, cases, open, side_by_side},
};
use crate::support::{Center, PATIENCE_MS};

// Goal: a phone transfers to every kind of target, blindly and after a second call through any node;
// NOTIFYs tell it the outcome, and a transfer that fails or is given up leaves the caller with the agent.
#[tokio::test(flavor = "multi_thread")]
async fn by_refer() {
    let center = open().await;
    side_by_side(cases![
        blind_to_agents(&center),
        blind_to_queues_and_outside(&center),
        blind_and_in_vain(&center),
        attended(&center, 0),
        attended(&center, 1),
        attended(&center, 2),
        attended_without_waiting(&center),
    ])
    .await;
    center.close().await;
}

/// The codes of a call's NOTIFYs, when one has ended the subscription.
async fn outcome(call: &Call) -> Vec<u16> {
    let report = call.wait_for(PATIENCE_MS, "the last NOTIFY", |report| {
        report.transfer_notices.last().is_some_and(|it| it.subscription == Subscription::Terminated)
    });
    let report = report.await.unwrap();
    assert_eq!(report.anomalies, []);
    report.transfer_notices.iter().map(|notice| notice.code).collect()
}

/// As phones do, the agent's hangs up when it is told of the success.
pub(super) async fn succeeds(agent: &Person, call: &Call) {
    let codes = outcome(call).await;
    assert_eq!(codes.last(), Some(&200), "{codes:?}");
    agent.hangs_up().await;
}

pub(super) async fn fails(call: &Call) {
    let codes = outcome(call).await;
    assert!(matches!(codes[..], [100, 400..700]), "{codes:?}");
}

/// The caller talks to `from` before, and to `to` afterwards.
pub(super) async fn blind(caller: &Person, from: &Person, target: &str, to: &Person) {
    let call = from.call().await;
    call.transfer(target).await.unwrap();
    to.rings().await;
    hear(&format!("{target} rings"), &[(caller, Music), (from, Nobody), (to, Nobody)]).await;
    to.answers().await;
    succeeds(from, &call).await;
    talk(&format!("{target} has answered"), caller, to, &[from]).await;
}

async fn blind_to_agents(center: &Center) {
    let (team, _) = Team::talking(center).await;
    let (caller, amy, bob) = (&team.caller, &team.amy, &team.bob);
    let first = amy.call().await;
    blind(caller, amy, &bob.name, bob).await;
    assert_eq!(outcome(&first).await, [100, 200]);
    // Most phones hold the call before they transfer it.
    bob.call().await.hold().await.unwrap();
    blind(caller, bob, &team.amys.number, amy).await;
    team.end(center).await;
}

async fn blind_to_queues_and_outside(center: &Center) {
    let (team, _) = Team::talking(center).await;
    let (caller, amy, bob) = (&team.caller, &team.amy, &team.bob);
    center.tandem(&["agent", "ready", &bob.name]);
    blind(caller, amy, &team.bobs.queue, bob).await;
    blind(caller, bob, &team.amys.called, amy).await;
    let outsider = Person::outsider(center, &team.amys.queue).await;
    blind(caller, amy, &outsider.name, &outsider).await;
    outsider.hangs_up().await;
    hear("the outsider hangs up", &[(caller, NoCall)]).await;
    team.end(center).await;
}

async fn blind_and_in_vain(center: &Center) {
    let (team, _) = Team::talking(center).await;
    let call = team.amy.call().await;
    call.transfer(&team.bobs.agent).await.unwrap();
    team.is("transfer", Stand::Ringing).await;
    team.bob.rings().await.reject(486, "Busy Here").await.unwrap();
    fails(&call).await;
    team.is("Bob is busy", Stand::Talking).await;

    call.transfer("nobody").await.unwrap();
    let told = call.wait_for(PATIENCE_MS, "another failure", |report| {
        report.transfer_notices.iter().filter(|notice| notice.code >= 400).count() == 2
    });
    told.await.unwrap();
    team.is("nobody has that name", Stand::Talking).await;
    team.end(center).await;
}

/// Amy's phone holds the caller, and calls Bob through the node so many sites from hers.
pub(super) async fn second_call(center: &Center, team: &Team, sites_away: usize) -> (Call, Call) {
    let first = team.amy.call().await;
    first.hold().await.unwrap();
    team.is("the phone holds", Stand::OnHold).await;
    let node = Server::udp(center.lab.cluster.sip((team.amys.site + sites_away) % 3));
    let plan = CallPlan { nodes: Some(vec![node]), ..CallPlan::to(&team.bobs.number) };
    let second = team.amy.places(team.amy.phone().call(plan).await.unwrap()).await;
    (first, second)
}

async fn attended(center: &Center, sites_away: usize) {
    let (team, _) = Team::talking(center).await;
    let (first, second) = second_call(center, &team, sites_away).await;
    team.bob_is_consulted("a second call").await;
    second.hang_up().await.unwrap();
    team.is("the second call ends", Stand::OnHold).await;
    first.resume().await.unwrap();
    team.is("the phone resumes", Stand::Talking).await;

    let (first, second) = second_call(center, &team, sites_away).await;
    team.bob_is_consulted("another second call").await;
    // RFC 5589 7.3: the phone holds the target too.
    second.hold().await.unwrap();
    first.transfer_replacing(&second).await.unwrap();
    succeeds(&team.amy, &first).await;
    team.is("REFER with Replaces", Stand::Transferred).await;
    team.end(center).await;
}

async fn attended_without_waiting(center: &Center) {
    let (team, _) = Team::talking(center).await;
    let (first, second) = second_call(center, &team, 1).await;
    team.is("a second call", Stand::Ringing).await;
    first.transfer_replacing(&second).await.unwrap();
    team.is("REFER while Bob's phone rings", Stand::Ringing).await;
    team.bob.answers().await;
    succeeds(&team.amy, &first).await;
    team.is("Bob answers", Stand::Transferred).await;
    team.end(center).await;
}
