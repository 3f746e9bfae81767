//! Agents' own calls meet dead nodes and relays, and emergency calls need no majority.

use futures_util::FutureExt;
use tandem_phone::{CallPlan, PhoneConfig};

use super::{
    ears::{Hears::NoCall, Person, hear, talk, until},
    floor::{Desk, Floor, side_by_side},
    kills::{SITE, Victim, is_at},
    outgoing::dials,
};
use crate::support::{PATIENCE_MS, get};

/// Where an agent's call is at the kill.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// A click rings the agent's phone.
    Clicked,
    Ringing,
    Talking,
}

struct Case {
    stage: Stage,
    desk: Desk,
    amy: Person,
    customer: Person,
}

// Goal: the agent's node is killed, also as the leader, and then its relay, in each stage of a call. Nobody is dialled twice,
// no call stays behind, and the only call that the agent's limit allows is free again. Then the majority is killed, and
// emergency calls still reach their trunk.
#[tokio::test(flavor = "multi_thread")]
async fn outgoing_calls_outlive_nodes_and_relays() {
    let mut floor = Floor::open().await;
    floor.tandem(&["tenant", "set", "default", "--country", "+44"]);
    let mut cases = Vec::new();
    for stage in [Stage::Clicked, Stage::Ringing, Stage::Talking] {
        let desk = floor.desk("amy", SITE).await;
        floor.tandem(&["agent", "set", &desk.agent, "--outside-calls-max", "1"]);
        let amy = floor.at_phone(&desk.agent, SITE).await;
        cases.push(Case { stage, customer: floor.outsider(&desk.queue).await, amy, desk });
    }
    for victim in [Victim::Node, Victim::Leader, Victim::Relay] {
        let name = |case: &Case| format!("{:?}, {victim:?}", case.stage);
        let begun = cases.iter().map(|case| (name(case), case.begins(&floor).boxed_local()));
        let calls_before = side_by_side(begun.collect()).await;
        floor.lab.lead_at(victim.leader()).await;
        victim.dies(&mut floor);
        let ended = cases
            .iter()
            .zip(calls_before)
            .map(|(case, before)| (name(case), case.ends(&floor, victim, before).boxed_local()));
        side_by_side(ended.collect()).await;
        victim.returns(&mut floor).await;
        let is_given_back = async || {
            let (_, text) = get(floor.lab.cluster.metrics(0), "/metrics").ok()?;
            let mut lines = text.lines().filter(|it| it.starts_with("tandem_outside_calls{"));
            lines.next()?.ends_with(" 0").then_some(())
        };
        until("no outside call counts against a limit", is_given_back).await;
    }
    emergencies(&mut floor).await;
    floor.close().await;
}

impl Case {
    /// Returns how often the customer had been called before.
    async fn begins(&self, floor: &Floor) -> usize {
        let Self { stage, desk, amy, customer } = self;
        // A phone that has gone to another node returns when it restarts.
        amy.phone().power_off().await.unwrap();
        amy.phone().power_on().await.unwrap();
        amy.phone().wait_registered_at(floor.lab.cluster.sip(SITE), PATIENCE_MS).await.unwrap();
        let before = customer.phone().calls().await.unwrap().len();
        if *stage == Stage::Clicked {
            floor.tandem(&["contact", "call", "--agent", &desk.agent, &customer.name]);
            amy.rings().await;
        } else {
            dials(amy, &customer.name).await;
            customer.rings().await;
        }
        if *stage == Stage::Talking {
            customer.answers().await;
            talk("before", amy, customer, &[]).await;
        }
        before
    }

    async fn ends(&self, floor: &Floor, victim: Victim, calls_before: usize) {
        let Self { stage, desk, amy, customer } = self;
        // A phone that rings is lost with its node.
        let goes_on = *stage == Stage::Talking || victim == Victim::Relay;
        if goes_on {
            if *stage == Stage::Clicked {
                amy.answers().await;
            }
            if *stage != Stage::Talking {
                customer.answers().await;
            }
            if victim != Victim::Relay {
                for person in [amy, customer] {
                    let moved =
                        async || (!is_at(person, floor.lab.cluster.sip(SITE)).await).then_some(());
                    until("another node has the leg", moved).await;
                }
            }
            talk("after the kill", amy, customer, &[]).await;
            customer.hangs_up().await;
        }
        hear("no call stays", &[(amy, NoCall), (customer, NoCall)]).await;
        let ended = async || floor.contact(&desk.called).await.is_none().then_some(());
        until("the contact has ended", ended).await;
        let dialled = customer.phone().calls().await.unwrap().len() - calls_before;
        assert_eq!(dialled, usize::from(goes_on || *stage != Stage::Clicked));
    }
}

async fn emergencies(floor: &mut Floor) {
    let (trunk, shown) = (floor.address(9, 112, 5060), "+441632960999");
    let rescuers = &floor.person(PhoneConfig::new("rescuers", "112", trunk)).await;
    let site = floor.lab.cluster.plan().sites[0].name.clone();
    floor.tandem(&["trunk", "put", "rescue", "--host", &trunk.to_string()]);
    floor.tandem(&[
        "site",
        "set",
        &site,
        "--emergency-trunk",
        "rescue",
        "--emergency-shown-number",
        shown,
        "--address",
        "1 High Street",
    ]);
    let desk = floor.desk("amy", 0).await;
    floor.tandem(&["agent", "logout", &desk.agent]);
    let amy = &floor.at_phone(&desk.agent, 0).await;

    for has_majority in [true, false] {
        if !has_majority {
            (1..3).for_each(|site| floor.lab.cluster.kill_site(site).unwrap());
            let is_alone = async || {
                let (status, _) = get(floor.lab.cluster.metrics(0), "/readyz").ok()?;
                (status == 503).then_some(())
            };
            until("the node knows that it is alone", is_alone).await;
        }
        let dialled = floor.world.now();
        let call = amy.phone().call(CallPlan::to("112")).await.unwrap();
        let report = rescuers.rings().await.report().await.unwrap();
        let ms = report.started_us.ms_since(dialled);
        println!("listen: an emergency call reached its trunk after {ms} ms");

        rescuers.answers().await;
        amy.places(call).await;
        talk("the rescuers answer", amy, rescuers, &[]).await;
        rescuers.hangs_up().await;
        hear("the rescuers hang up", &[(amy, NoCall)]).await;
    }
    tokio::join!(floor.call_through(rescuers, shown, floor.lab.cluster.sip(0)), amy.answers());
    talk("the rescuers call back", amy, rescuers, &[]).await;
    amy.hangs_up().await;

    for site in 1..3 {
        floor.lab.cluster.start_node(site).unwrap();
        floor.lab.cluster.until_answers(site).await.unwrap();
    }
    floor.lab.cluster.until_up(&[0, 1, 2]).await.unwrap();
    until("all three calls are in the history", async || {
        let list = floor.tandem(&["dial", "emergencies"]);
        let answered = |call: &&serde_json::Value| call["state"] == "answered";
        (list["calls"].as_array()?.iter().filter(answered).count() == 3).then_some(())
    })
    .await;
}
