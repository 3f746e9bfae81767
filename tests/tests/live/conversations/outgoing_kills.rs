//! Agents' own calls meet dead nodes and relays, and emergency calls need no majority.

use futures_util::FutureExt;
use tandem_chaos::cluster::Timing;
use tandem_phone::{CallPlan, PhoneConfig};

use super::{
    ears::{Hears::NoCall, Person, hear, talk},
    kills::is_at,
    outgoing::dials,
    team::{Desk, open_with, side_by_side},
};
use crate::support::{Center, SITE, Victim, get, until};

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
    let mut center = open_with(Timing::BETWEEN_CITIES, |_| ()).await;
    center.tandem(&["tenant", "set", "default", "--country", "+44"]);
    let mut cases = Vec::new();
    for stage in [Stage::Clicked, Stage::Ringing, Stage::Talking] {
        let desk = Desk::new(&center, "amy", SITE).await;
        center.tandem(&["agent", "set", &desk.agent, "--outside-calls-max", "1"]);
        let amy = Person::at_phone(&center, &desk.agent, SITE).await;
        cases.push(Case {
            stage,
            customer: Person::outsider(&center, &desk.queue).await,
            amy,
            desk,
        });
    }
    for victim in [Victim::Node, Victim::Leader, Victim::Relay] {
        // Until then another node would call the customer, whose phone would not be lost with the victim.
        let can_call_out = async || {
            let log = center.lab.log(SITE);
            let (_, since) = log.rsplit_once("registered with the cluster")?;
            since.contains("has recorded this node's outbound trunk").then_some(())
        };
        until("the cluster knows the victim's outbound trunk", can_call_out).await;
        let name = |case: &Case| format!("{:?}, {victim:?}", case.stage);
        let begun = cases.iter().map(|case| (name(case), case.begins(&center).boxed_local()));
        let calls_before = side_by_side(begun.collect()).await;
        center.lab.lead_at(victim.leader()).await;
        victim.dies(&mut center);
        let ended = cases
            .iter()
            .zip(calls_before)
            .map(|(case, before)| (name(case), case.ends(&center, victim, before).boxed_local()));
        side_by_side(ended.collect()).await;
        victim.returns(&mut center).await;
        let is_given_back = async || {
            let (_, text) = get(center.lab.cluster.metrics(0), "/metrics").ok()?;
            let mut lines = text.lines().filter(|it| it.starts_with("tandem_outside_calls{"));
            lines.next()?.ends_with(" 0").then_some(())
        };
        until("no outside call counts against a limit", is_given_back).await;
    }
    emergencies(&mut center).await;
    center.close().await;
}

impl Case {
    /// Returns how often the customer had been called before.
    async fn begins(&self, center: &Center) -> usize {
        let Self { stage, desk, amy, customer } = self;
        amy.returns_to(center, SITE).await;
        let before = customer.phone().calls().await.unwrap().len();
        if *stage == Stage::Clicked {
            center.tandem(&["contact", "call", "--agent", &desk.agent, &customer.name]);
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

    async fn ends(&self, center: &Center, victim: Victim, calls_before: usize) {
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
                        async || (!is_at(person, center.lab.cluster.sip(SITE)).await).then_some(());
                    until("another node has the leg", moved).await;
                }
            }
            talk("after the kill", amy, customer, &[]).await;
            customer.hangs_up().await;
        }
        hear("no call stays", &[(amy, NoCall), (customer, NoCall)]).await;
        let ended = async || center.contact(&desk.called).await.is_none().then_some(());
        until("the contact has ended", ended).await;
        let dialled = customer.phone().calls().await.unwrap().len() - calls_before;
        assert_eq!(dialled, usize::from(goes_on || *stage != Stage::Clicked));
    }
}

async fn emergencies(center: &mut Center) {
    let (trunk, shown) = (center.lab.address(9, 112, 5060), "+441632960999");
    let rescuers = &Person::with_phone(center, PhoneConfig::new("rescuers", "112", trunk)).await;
    let site = center.lab.cluster.plan().sites[0].name.clone();
    center.tandem(&["trunk", "put", "rescue", "--host", &trunk.to_string()]);
    center.tandem(&[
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
    let desk = Desk::new(center, "amy", 0).await;
    center.tandem(&["agent", "logout", &desk.agent]);
    let amy = &Person::at_phone(center, &desk.agent, 0).await;

    for has_majority in [true, false] {
        if !has_majority {
            (1..3).for_each(|site| center.lab.cluster.kill_site(site).unwrap());
            let is_alone = async || {
                let (status, _) = get(center.lab.cluster.metrics(0), "/readyz").ok()?;
                (status == 503).then_some(())
            };
            until("the node knows that it is alone", is_alone).await;
        }
        let dialled = center.world.now();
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
    tokio::join!(rescuers.calls_through(center, shown, center.lab.cluster.sip(0)), amy.answers());
    talk("the rescuers call back", amy, rescuers, &[]).await;
    amy.hangs_up().await;

    for site in 1..3 {
        center.lab.cluster.start_node(site).unwrap();
        center.lab.cluster.until_answers(site).await.unwrap();
    }
    center.lab.cluster.until_up(&[0, 1, 2]).await.unwrap();
    until("all three calls are in the history", async || {
        let list = center.tandem(&["dial", "emergencies"]);
        let answered = |call: &&serde_json::Value| call["state"] == "answered";
        (list["calls"].as_array()?.iter().filter(answered).count() == 3).then_some(())
    })
    .await;
}
