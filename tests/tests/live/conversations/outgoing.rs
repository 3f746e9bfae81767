//! Agents call colleagues, queues and outside numbers, with Kamailio as the carrier.

use serde_json::Value;
use tandem_phone::{Call, CallPlan};

use super::{
    ears::{
        Hears::{Music, NoCall, Only},
        Person, hear, talk, until,
    },
    floor::{Floor, cases, side_by_side},
    programs::{Baresip, Program},
    shifts::{beeps, shows},
};
use crate::support::PATIENCE_MS;

/// The pitch of ring-back and of the busy tone, and that of the first note for a wrong number.
const RING_HZ: u16 = 425;
const WRONG_NUMBER_HZ: u16 = 950;

// Goal: baresip calls a colleague, a queue and an outside number, and holds and transfers each call. Calls that fail sound and
// count as what they are. A click, a promise and a direct number each bring two people together.
#[tokio::test(flavor = "multi_thread")]
async fn agents_call_out() {
    let floor = Floor::open().await;
    let proxy = floor.address(9, 40, 5060);
    let behind = format!("sip:{}", floor.carrier());
    let kamailio = Program::kamailio(&floor, proxy, "disable_tcp=yes", &behind);
    floor.tandem(&["trunk", "put", "carrier", "--host", &proxy.to_string(), "--outbound"]);
    floor.tandem(&["tenant", "set", "default", "--country", "+44"]);
    let all = cases![
        baresip(&floor, Whom::Colleague),
        baresip(&floor, Whom::Queue),
        baresip(&floor, Whom::Outside),
        failures(&floor),
        a_caller_is_called_back(&floor),
        direct_number(&floor),
    ];
    side_by_side(all).await;
    // It needs its folder to end its children.
    drop(kamailio);
    floor.close().await;
}

/// Tandem answers at once, and plays the ring-back.
pub(super) async fn dials(agent: &Person, number: &str) -> Call {
    agent.places(agent.phone().call(CallPlan::to(number)).await.unwrap()).await
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Whom {
    Colleague,
    Queue,
    Outside,
}

async fn baresip(floor: &Floor, whom: Whom) {
    let amys = floor.desk("amy", 0).await;
    let (bobs, cats) = (floor.desk("bob", 1).await, floor.desk("cat", 2).await);
    let cat = &floor.at_phone(&cats.agent, 2).await;
    let bob = &match whom {
        Whom::Outside => floor.outsider(&amys.queue).await,
        Whom::Colleague | Whom::Queue => floor.at_phone(&bobs.agent, 1).await,
    };
    let amy = Baresip::start(floor, &amys, "udp").await;
    let number = match whom {
        Whom::Colleague => bobs.number.clone(),
        Whom::Queue => {
            floor.tandem(&["agent", "ready", &bobs.agent]);
            bobs.called.clone()
        }
        Whom::Outside => bob.name.replace("+44", "0"),
    };
    amy.command("dial", &number);
    amy.reports("CALL_ESTABLISHED").await;
    bob.answers().await;
    hear("baresip echoes", &[(bob, Only(&[bob]))]).await;
    amy.command("hold", "");
    hear("baresip holds", &[(bob, Music)]).await;
    amy.resumes();
    hear("baresip resumes", &[(bob, Only(&[bob]))]).await;
    amy.command("transfer", &cats.number);
    cat.rings().await;
    hear("baresip transfers", &[(bob, Music)]).await;
    cat.answers().await;
    amy.reports("Call transfered").await;
    talk("the colleague answers", bob, cat, &[]).await;
    bob.hangs_up().await;
    hear("the called party hangs up", &[(cat, NoCall)]).await;
}

async fn failures(floor: &Floor) {
    let desk = floor.desk("amy", 1).await;
    let (amy, bob) = (&floor.at_phone(&desk.agent, 1).await, &floor.outsider(&desk.queue).await);
    let mut last_pitches = Vec::new();
    for refusal in [Some((486, "Busy Here")), Some((404, "Not Found")), None] {
        if refusal.is_none() {
            floor.tandem(&["queue", "set", &desk.queue, "--callback-ring", "5"]);
        }
        let call = dials(amy, &bob.name).await;
        let ringing = bob.rings().await;
        let ring_back = call.wait_for(PATIENCE_MS, "ring-back", |it| !beeps(it).is_empty());
        assert!(beeps(&ring_back.await.unwrap())[0].abs_diff(RING_HZ) < 25);
        if let Some((code, phrase)) = refusal {
            ringing.reject(code, phrase).await.unwrap();
        }
        last_pitches.push(beeps(&call.wait_ended(PATIENCE_MS).await.unwrap()));
        hear("the call has failed", &[(bob, NoCall)]).await;
    }
    let has = |pitches: &[u16], hz: u16| pitches.iter().filter(|it| it.abs_diff(hz) < 25).count();
    let [busy, wrong, unanswered] = &last_pitches[..] else { unreachable!() };
    assert!(has(busy, RING_HZ) >= 3 && has(busy, RING_HZ) == busy.len(), "{busy:?}");
    assert!(has(wrong, WRONG_NUMBER_HZ) >= 1, "{wrong:?}");
    assert!(unanswered.len() >= 4 && has(unanswered, WRONG_NUMBER_HZ) == 0, "{unanswered:?}");

    let barred = floor.tandem(&["dial", "test", "--agent", &desk.agent, "09098790001"]);
    assert_eq!(barred["verdict"], "refused", "{barred}");
    let counts = ["calls", "busy", "wrong_number", "not_answered", "answered"];
    until("the three calls are counted", async || {
        let report = floor.tandem(&["stats", "--queue", &desk.queue, "--outgoing"]);
        let rows = report["outgoing"].as_array()?;
        let sums = counts.map(|count| rows.iter().map(|row| number(&row[count])).sum::<u64>());
        (sums == [3, 1, 1, 1, 0]).then_some(())
    })
    .await;
}

fn number(value: &Value) -> u64 {
    value.as_u64().or_else(|| value.as_str()?.parse().ok()).unwrap_or_default()
}

async fn a_caller_is_called_back(floor: &Floor) {
    let desk = floor.desk("amy", 2).await;
    let (amy, bob) = (&floor.at_phone(&desk.agent, 2).await, &floor.outsider(&desk.queue).await);
    floor.call_through(bob, &desk.called, floor.lab.cluster.sip(0)).await;
    bob.hangs_up().await;
    let abandoned = || floor.tandem(&["contact", "abandoned", "--agent", &desk.agent]);
    let first = async || Some(abandoned()["records"][0]["id"].as_str()?.to_owned());
    let contact = until("the call is listed as abandoned", first).await;

    floor.tandem(&["contact", "call", "--agent", &desk.agent, "--contact", &contact]);
    amy.rings().await;
    hear("the agent's phone rings first", &[(bob, NoCall)]).await;
    amy.answers().await;
    bob.answers().await;
    talk("a click returns the call", amy, bob, &[]).await;
    amy.hangs_up().await;
    hear("the agent hangs up", &[(bob, NoCall)]).await;
    let is_gone = async || abandoned()["records"][0].is_null().then_some(());
    until("the call has left the list", is_gone).await;

    floor.tandem(&["agent", "ready", &desk.agent]);
    let due = (jiff::Timestamp::now() + jiff::SignedDuration::from_secs(6)).to_string();
    floor.tandem(&["contact", "promise", "--agent", &desk.agent, "--at", &due, &bob.name]);
    amy.answers().await;
    bob.answers().await;
    talk("the promise is kept", amy, bob, &[]).await;
    bob.hangs_up().await;
    hear("the customer hangs up", &[(amy, NoCall)]).await;
}

async fn direct_number(floor: &Floor) {
    let team = floor.team([0, 1, 2]).await;
    let (amys, bobs) = (&team.amys, &team.bobs);
    floor.tandem(&["agent", "set", &bobs.agent, "--queue", &amys.queue]);
    floor.tandem(&["queue", "set-number", &amys.called, "--direct", &bobs.agent]);
    for desk in [amys, bobs] {
        floor.tandem(&["agent", "ready", &desk.agent]);
        shows(floor, desk, "ready").await;
    }
    // Amy has been idle for longer, so the queue would have chosen her.
    floor.call_through(&team.caller, &amys.called, floor.lab.cluster.sip(0)).await;
    team.bob.rings().await.reject(486, "Busy Here").await.unwrap();
    team.amy.answers().await;
    talk("the call goes on to the queue", &team.caller, &team.amy, &[&team.bob]).await;
    team.end(floor).await;
}
