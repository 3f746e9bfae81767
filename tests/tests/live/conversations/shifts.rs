//! Agents work with nothing but a phone: feature codes, and a desk that three shifts share.

use std::fs;

use tandem_chaos::center::PASSWORD;
use tandem_phone::{CallPlan, CallReport, EndCause, Heard, HeardSpan};

use super::{
    ears::{
        Hears::{Music, NoCall},
        Person, hear, talk,
    },
    team::Desk,
};
use crate::support::{Center, PATIENCE_MS, until};

/// The beep that confirms is higher, and those that refuse are lower.
const LOW_HZ_MAX: u16 = 550;

#[derive(Debug, PartialEq, Eq)]
enum Signal {
    Done,
    Refused,
}

/// Calls a feature code, presses these keys after the beep, and listens until it is hung up.
async fn dial(at: &Person, code: &str, keys: &str) -> Signal {
    let call = at.places(at.phone().call(CallPlan::to(code)).await.unwrap()).await;
    if !keys.is_empty() {
        let asked = call.wait_for(PATIENCE_MS, "a beep", |report| !beeps(report).is_empty());
        asked.await.unwrap();
        call.send_digits(keys).await.unwrap();
    }
    let report = call.wait_ended(PATIENCE_MS).await.unwrap();
    assert!(matches!(report.end, Some(EndCause::HungUpThere { .. })), "{:?}", report.end);
    match &beeps(&report)[usize::from(!keys.is_empty())..] {
        [hz] if *hz > LOW_HZ_MAX => Signal::Done,
        three @ [_, _, _] if three.iter().all(|hz| *hz <= LOW_HZ_MAX) => Signal::Refused,
        _ => panic!("{code} was answered with {:?}", report.media.heard),
    }
}

/// The pitch of each beep.
pub(super) fn beeps(report: &CallReport) -> Vec<u16> {
    let pitch = |span: &HeardSpan| match span.heard {
        Heard::Tone { hz } => Some(hz),
        _ => None,
    };
    let sounds = report.media.heard.split(|span| span.heard == Heard::Silence);
    sounds.filter_map(|spans| spans.iter().find_map(pitch)).collect()
}

/// Waits until the cluster shows an agent so: `logged-out`, or their work.
pub(super) async fn shows(center: &Center, desk: &Desk, state: &str) {
    until(&format!("{} is {state}", desk.agent), async || {
        let agents = center.lab.cluster.api(0).unwrap().agents().await.unwrap();
        let agent = agents.into_iter().find(|agent| agent.name == desk.agent).unwrap();
        let shown = if agent.login == "logged-out" { agent.login } else { agent.work };
        (shown == state).then_some(())
    })
    .await;
}

/// Runs a command that reads a secret.
fn tell(center: &Center, words: &[&str], secret: &str) {
    let file = center.lab.file("secret");
    fs::write(&file, secret).unwrap();
    center.tandem(&[words, &["--file", file.to_str().unwrap()]].concat());
}

/// An agent who has signed in takes a break, then a caller at this site, and signs out.
async fn work(center: &Center, at: &Person, desk: &Desk, site: usize) {
    assert_eq!(dial(at, "*511", "").await, Signal::Done);
    shows(center, desk, "not-ready").await;
    let caller = &Person::caller(center);
    caller.calls_through(center, &desk.called, center.lab.cluster.sip(site)).await;
    hear("a break", &[(caller, Music), (at, NoCall)]).await;
    assert_eq!(dial(at, "*50", "").await, Signal::Done);
    at.answers().await;
    talk(&desk.agent, caller, at, &[]).await;
    assert_eq!(center.contact(&desk.called).await.unwrap().agent, desk.agent);
    at.hangs_up().await;
    hear("the agent hangs up", &[(caller, NoCall), (at, NoCall)]).await;
    shows(center, desk, "ready").await;
    assert_eq!(dial(at, "*53", "").await, Signal::Done);
    shows(center, desk, "logged-out").await;
}

/// Each takes a break and a call, and a wrong PIN signs nobody in.
pub(super) async fn three_shifts_at_one_phone(center: &Center) {
    center.tandem(&["phone", "put", "desk1", "--site", &center.lab.cluster.plan().sites[1].name]);
    tell(center, &["phone", "password", "desk1"], PASSWORD);
    let phone = Person::at_phone(center, "desk1", 1).await;
    let mut shifts = Vec::new();
    for (site, (name, pin)) in
        [("eva", "4711"), ("fay", "0815"), ("gus", "926535")].iter().enumerate()
    {
        let desk = Desk::new(center, name, 1).await;
        center.tandem(&["agent", "logout", &desk.agent]);
        tell(center, &["agent", "pin", &desk.agent], pin);
        shifts.push((desk, *pin, site));
    }
    assert_eq!(dial(&phone, "*50", "").await, Signal::Refused, "nobody sits there");
    let wrong = format!("{}#{}#", shifts[0].0.number, shifts[1].1);
    assert_eq!(dial(&phone, "*52", &wrong).await, Signal::Refused);
    shows(center, &shifts[0].0, "logged-out").await;
    for (desk, pin, site) in &shifts {
        assert_eq!(dial(&phone, "*52", &format!("{}#{pin}#", desk.number)).await, Signal::Done);
        work(center, &phone, desk, *site).await;
    }
    assert_eq!(phone.phone().report().await.unwrap().invites, 3);
}

pub(super) async fn at_her_own_phone(center: &Center) {
    let desk = Desk::new(center, "amy", 2).await;
    center.tandem(&["agent", "logout", &desk.agent]);
    let amy = Person::at_phone(center, &desk.agent, 2).await;
    assert_eq!(dial(&amy, "*52", "").await, Signal::Done);
    work(center, &amy, &desk, 0).await;
}
