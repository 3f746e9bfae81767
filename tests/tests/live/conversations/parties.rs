//! Conferences and pickups, while nodes and relays are killed.

use tandem_phone::CallPlan;

use super::{
    ears::{
        Hears::{Music, NoCall, Only},
        Person, hear, talk,
    },
    kills::is_at,
    operations::{By, Operation, Target},
    team::{Desk, Team, open},
};
use crate::support::{Center, SITE, Victim, until};

/// Waits until each of these people hears all the others, and nobody else.
async fn confer(step: &str, people: &[&Person]) {
    let others = |at: usize| [&people[..at], &people[at + 1..]].concat();
    let others: Vec<Vec<&Person>> = (0..people.len()).map(others).collect();
    let wanted: Vec<_> =
        people.iter().zip(&others).map(|(person, others)| (*person, Only(others))).collect();
    hear(step, &wanted).await;
}

async fn colleague(center: &Center, name: &str, site: usize) -> (Person, Desk) {
    let desk = Desk::new(center, name, site).await;
    (Person::at_phone(center, &desk.agent, site).await, desk)
}

// Goal: five parties hear each other, also after the loss of a host. Nobody hears a consultation beside the conference, a
// sixth party is refused, and the others stay when a guest or the agent leaves.
#[tokio::test(flavor = "multi_thread")]
async fn five_parties_talk() {
    let mut center = open().await;
    let team = Team::new(&center, [0, (SITE + 1) % 3, SITE]).await;
    let ((cy, cys), outsider) =
        (colleague(&center, "cy", SITE).await, Person::outsider(&center, &team.amys.queue).await);
    let (Team { caller, amy, bob, .. }, contact) = (&team, team.connect(&center).await);
    let mut joined = vec![caller];
    for (by, party, target) in [
        (By::Keys, bob, Target::Agent(&team.bobs)),
        (By::Command, &outsider, Target::Outside(&outsider.name)),
        (By::Keys, &cy, Target::Agent(&cys)),
    ] {
        by.does(&center, amy, &contact, Operation::Consult(target)).await;
        party.answers().await;
        confer("the agent consults", &[amy, party]).await;
        match joined[..] {
            [alone] => hear("the caller waits", &[(alone, Music)]).await,
            _ => confer("the others go on", &joined).await,
        }
        by.does(&center, amy, &contact, Operation::Join).await;
        joined.push(party);
        confer("one more has joined", &[&joined[..], &[amy]].concat()).await;
    }
    let (_, refusal) =
        center.refused(&["contact", "consult", &contact, "--number", &outsider.name]);
    assert!(refusal.contains("has 5 parties"), "{refusal}");

    assert!(
        is_at(bob, center.lab.cluster.sip(SITE)).await,
        "bob is at another node: this would prove nothing"
    );
    center.lab.lead_at(Victim::Host.leader()).await;
    Victim::Host.dies(&mut center);
    until("bob has another node", async || {
        (!is_at(bob, center.lab.cluster.sip(SITE)).await).then_some(())
    })
    .await;
    confer("a host is lost", &[caller, amy, bob, &cy, &outsider]).await;

    center.tandem(&["contact", "hold", &contact]);
    confer("the caller is on hold", &[amy, bob, &cy, &outsider]).await;
    hear("the caller is on hold", &[(caller, Music)]).await;
    center.tandem(&["contact", "join", &contact]);
    confer("the caller is back", &[caller, amy, bob, &cy, &outsider]).await;
    center.tandem(&["contact", "drop", &contact, &team.bobs.agent]);
    confer("a guest is dropped", &[caller, amy, &cy, &outsider]).await;
    amy.hangs_up().await;
    confer("the agent has left", &[caller, &cy, &outsider]).await;
    assert_eq!(
        center.contact(&team.amys.called).await.expect("the contact goes on").agent,
        cys.agent
    );
    caller.hangs_up().await;
    hear("the caller has left", &[amy, bob, &cy, &outsider].map(|person| (person, NoCall))).await;
    Victim::Host.returns(&mut center).await;
    center.close().await;
}

// Goal: a colleague who serves the queue picks a ringing call up, by the code and by a command, and keeps it when their
// host is lost. Nobody else can, and the agent whose phone rang stays ready.
#[tokio::test(flavor = "multi_thread")]
async fn a_ringing_call_is_picked_up() {
    let mut center = open().await;
    let team = Team::new(&center, [0, (SITE + 1) % 3, SITE]).await;
    let Team { caller, amy, bob, amys, bobs, .. } = &team;
    center.tandem(&["agent", "ready", &amys.agent]);
    caller.calls_through(&center, &amys.called, center.lab.cluster.sip(0)).await;
    amy.rings().await;
    let (_, refusal) = center.refused(&["agent", "pick-up", &bobs.agent]);
    assert!(refusal.contains("no call rings"), "{refusal}");
    center.tandem(&["agent", "set", &bobs.agent, "--queue", &amys.queue]);
    center.tandem(&["agent", "pick-up", &bobs.agent, "--from", &amys.agent]);
    bob.answers().await;
    talk("picked up by a command", caller, bob, &[amy]).await;
    caller.hangs_up().await;
    hear("the first call is over", &[(bob, NoCall)]).await;

    center.tandem(&["agent", "not-ready", &bobs.agent]);
    caller.calls_through(&center, &amys.called, center.lab.cluster.sip(0)).await;
    amy.rings().await;
    bob.places(bob.phone().call(CallPlan::to(&format!("*57{}", amys.number))).await.unwrap()).await;
    talk("picked up by the code", caller, bob, &[amy]).await;
    center.lab.lead_at(Victim::Host.leader()).await;
    Victim::Host.dies(&mut center);
    until("bob has another node", async || {
        (!is_at(bob, center.lab.cluster.sip(SITE)).await).then_some(())
    })
    .await;
    talk("a host is lost", caller, bob, &[amy]).await;
    Victim::Host.returns(&mut center).await;
    team.end(&center).await;
    center.close().await;
}
