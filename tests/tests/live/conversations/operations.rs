//! Hold, consultation, three-way calls and transfers, by command and by keys.

use tandem_phone::Vanish;

use super::{
    ears::{
        Hears::{Music, NoCall, Nobody, Only},
        Person, hear, talk,
    },
    shifts,
    team::{Desk, Stand, Team, cases, open, side_by_side},
};
use crate::support::{Center, until};

/// How an agent says what they want.
#[derive(Clone, Copy, Debug)]
pub(super) enum By {
    Command,
    /// RFC 4733.
    Keys,
    Info,
}

#[derive(Clone, Copy)]
pub(super) enum Target<'a> {
    Agent(&'a Desk),
    Queue(&'a Desk),
    Outside(&'a str),
}

#[derive(Clone, Copy)]
pub(super) enum Operation<'a> {
    Hold,
    Resume,
    Consult(Target<'a>),
    Join,
    Complete,
    Transfer(Target<'a>),
}

impl By {
    pub(super) async fn does(
        self,
        center: &Center,
        agent: &Person,
        contact: &str,
        what: Operation<'_>,
    ) {
        let (verb, code, target) = match what {
            Operation::Hold => ("hold", "*7", None),
            Operation::Resume => ("resume", "*0", None),
            Operation::Consult(target) => ("consult", "*2", Some(target)),
            Operation::Join => ("join", "*3", None),
            Operation::Complete => ("transfer", "*4", None),
            Operation::Transfer(target) => ("transfer", "*1", Some(target)),
        };
        let (options, keys) = match target {
            None => (vec![], code.to_owned()),
            Some(Target::Agent(desk)) => {
                (vec!["--agent", &desk.agent], format!("{code}{}#", desk.number))
            }
            Some(Target::Queue(desk)) => {
                (vec!["--queue", &desk.queue], format!("{code}{}#", desk.called))
            }
            Some(Target::Outside(number)) => {
                (vec!["--number", number], format!("{code}{}#", national(number)))
            }
        };
        match self {
            Self::Command => {
                drop(center.tandem(&[&["contact", verb, contact], &*options].concat()))
            }
            Self::Keys => agent.call().await.send_digits(&keys).await.unwrap(),
            Self::Info => agent.call().await.send_digits_by_info(&keys).await.unwrap(),
        }
    }
}

/// A keypad has no plus.
fn national(number: &str) -> String {
    number.replace("+44", "0")
}

// Goal: every operation works across sites by command, by RFC 4733 and by INFO, and whoever hangs up or
// fails, the caller keeps somebody or a place in line. After each step everybody hears exactly whom
// they should. Meanwhile agents work shifts by feature codes, three of them at one phone.
#[tokio::test(flavor = "multi_thread")]
async fn by_command_and_by_keys() {
    let center = open().await;
    side_by_side(cases![
        every_operation(&center, By::Command),
        every_operation(&center, By::Keys),
        every_operation(&center, By::Info),
        hanging_up_completes_a_transfer(&center),
        a_failed_transfer_returns_the_caller(&center),
        the_colleague_or_the_caller_leaves(&center),
        the_agents_phone_is_lost_in_a_consultation(&center),
        a_long_hold_is_listed(&center),
        what_is_not_allowed_changes_nothing(&center),
        shifts::three_shifts_at_one_phone(&center),
        shifts::at_her_own_phone(&center),
    ])
    .await;
    center.close().await;
}

async fn every_operation(center: &Center, by: By) {
    use Operation::{Complete, Consult, Hold, Join, Resume, Transfer};
    let (team, contact) = Team::talking(center).await;
    let (caller, amy, bob) = (&team.caller, &team.amy, &team.bob);
    let does = async |agent, what| by.does(center, agent, &contact, what).await;
    let to_bob = Target::Agent(&team.bobs);

    does(amy, Hold).await;
    team.is("hold", Stand::OnHold).await;
    does(amy, Resume).await;
    team.is("resume", Stand::Talking).await;

    does(amy, Consult(to_bob)).await;
    team.is("consult", Stand::Ringing).await;
    does(amy, Resume).await;
    team.is("give up ringing", Stand::Talking).await;

    does(amy, Consult(to_bob)).await;
    team.bob_is_consulted("consult again").await;
    does(amy, Resume).await;
    team.is("back to the caller", Stand::Talking).await;

    does(amy, Consult(to_bob)).await;
    team.bob_is_consulted("consult a third time").await;
    does(amy, Join).await;
    team.is("join", Stand::ThreeWay).await;
    does(amy, Complete).await;
    team.is("complete", Stand::Transferred).await;

    does(bob, Transfer(Target::Agent(&team.amys))).await;
    amy.rings().await;
    hear("blind transfer rings", &[(caller, Music), (amy, Nobody), (bob, Nobody)]).await;
    amy.answers().await;
    team.is("blind transfer", Stand::Talking).await;

    center.tandem(&["agent", "not-ready", &team.bobs.agent, "--reason", "break"]);
    does(amy, Transfer(Target::Queue(&team.bobs))).await;
    hear("transfer to a queue", &[(caller, Music), (amy, NoCall), (bob, NoCall)]).await;
    let waiting = center.contact(&team.amys.called).await.unwrap();
    assert_eq!(
        (&waiting.id, &waiting.queue, &*waiting.state),
        (&contact, &team.bobs.queue, "queued")
    );
    center.tandem(&["agent", "ready", &team.bobs.agent]);
    team.bob_takes_over("the queue's agent").await;

    let outsider = &Person::outsider(center, &team.bobs.queue).await;
    let outside = Target::Outside(&outsider.name);
    by.does(center, bob, &contact, Consult(outside)).await;
    outsider.answers().await;
    let apart = [(caller, Music), (bob, Only(&[outsider])), (outsider, Only(&[bob]))];
    hear("consult outside", &apart).await;
    does(bob, Resume).await;
    talk("back from outside", caller, bob, &[amy, outsider]).await;
    by.does(center, bob, &contact, Transfer(outside)).await;
    outsider.rings().await;
    hear("outside rings", &[(caller, Music), (bob, Nobody), (outsider, Nobody)]).await;
    outsider.answers().await;
    talk("transfer outside", caller, outsider, &[amy, bob]).await;
    // The contact is over, but the call is not, so its caller cannot be erased yet.
    let (_, refusal) = center.refused(&["contact", "erase", &caller.name, "--yes"]);
    assert!(refusal.contains("still talks with the outside party"), "{refusal}");
    team.end(center).await;
    hear("the end", &[(outsider, NoCall)]).await;
}

async fn hanging_up_completes_a_transfer(center: &Center) {
    let (team, contact) = Team::talking(center).await;
    let (caller, amy, bob) = (&team.caller, &team.amy, &team.bob);
    center.tandem(&["contact", "consult", &contact, "--agent", &bob.name]);
    team.bob_is_consulted("consult").await;
    amy.hangs_up().await;
    team.is("Amy hangs up", Stand::Transferred).await;

    center.tandem(&["agent", "ready", &amy.name]);
    center.tandem(&["contact", "consult", &contact, "--queue", &team.amys.queue]);
    amy.answers().await;
    team.is("Bob consults Amy's queue", Stand::Consulting).await;
    center.tandem(&["contact", "join", &contact]);
    team.is("join", Stand::ThreeWay).await;
    bob.hangs_up().await;
    team.is("Bob hangs up", Stand::Talking).await;

    center.tandem(&["contact", "consult", &contact, "--agent", &bob.name]);
    team.is("consult again", Stand::Ringing).await;
    amy.hangs_up().await;
    hear("Amy does not wait", &[(caller, Music), (amy, NoCall), (bob, Nobody)]).await;
    team.bob_takes_over("Bob answers").await;
    team.end(center).await;
}

async fn a_failed_transfer_returns_the_caller(center: &Center) {
    let (team, contact) = Team::talking(center).await;
    let (amy, bob) = (&team.amy, &team.bob);
    for verb in ["transfer", "consult"] {
        center.tandem(&["contact", verb, &contact, "--agent", &bob.name]);
        team.is(verb, Stand::Ringing).await;
        bob.rings().await.reject(486, "Busy Here").await.unwrap();
        team.is("Bob is busy", Stand::Talking).await;
    }
    center.tandem(&["contact", "transfer", &contact, "--agent", &bob.name]);
    team.is("transfer again", Stand::Ringing).await;
    amy.hangs_up().await;
    team.is("Amy hangs up", Stand::Ringing).await;
    bob.rings().await.reject(603, "Decline").await.unwrap();
    amy.answers().await;
    team.is("Bob declines", Stand::Talking).await;
    team.end(center).await;
}

async fn the_colleague_or_the_caller_leaves(center: &Center) {
    let (team, contact) = Team::talking(center).await;
    let consult = async |step| {
        center.tandem(&["contact", "consult", &contact, "--agent", &team.bobs.agent]);
        team.bob_is_consulted(step).await;
    };
    consult("consult").await;
    team.bob.hangs_up().await;
    team.is("Bob leaves the consultation", Stand::Talking).await;
    consult("consult again").await;
    center.tandem(&["contact", "join", &contact]);
    // A consultation that leaked would sound like this.
    until("the check for privacy objects", async || team.caller.overheard(Music).await).await;
    team.is("join", Stand::ThreeWay).await;
    team.bob.hangs_up().await;
    team.is("Bob leaves the three-way call", Stand::Talking).await;
    consult("consult a third time").await;
    team.end(center).await;
}

async fn the_agents_phone_is_lost_in_a_consultation(center: &Center) {
    let (team, contact) = Team::talking(center).await;
    let (caller, amy, bob) = (&team.caller, &team.amy, &team.bob);
    center.tandem(&["contact", "consult", &contact, "--agent", &bob.name]);
    team.bob_is_consulted("consult").await;
    amy.call().await.vanish(Vanish::Answering481).await.unwrap();
    // The caller is back in her queue, and Bob does not get them.
    amy.rings().await;
    hear("Amy's phone has restarted", &[(caller, Music), (amy, Nobody), (bob, NoCall)]).await;
    amy.answers().await;
    team.is("Amy is back", Stand::Talking).await;
    team.end(center).await;
}

async fn a_long_hold_is_listed(center: &Center) {
    let (team, contact) = Team::talking(center).await;
    let listed = || {
        let list = center.tandem(&["contact", "list", "--held-too-long"]);
        list["contacts"].as_array().unwrap().iter().any(|row| row["id"] == contact.as_str())
    };
    center.tandem(&["queue", "set", &team.amys.queue, "--hold-max", "3600"]);
    center.tandem(&["contact", "hold", &contact]);
    team.is("hold", Stand::OnHold).await;
    assert!(!listed());
    center.tandem(&["queue", "set", &team.amys.queue, "--hold-max", "1"]);
    until("the hold is listed", async || listed().then_some(())).await;
    center.tandem(&["contact", "resume", &contact]);
    team.is("resume", Stand::Talking).await;
    assert!(!listed());

    let call = team.amy.call().await;
    call.hold().await.unwrap();
    team.is("the phone's hold key", Stand::OnHold).await;
    until("that hold is listed", async || listed().then_some(())).await;
    call.resume().await.unwrap();
    team.is("the phone's hold key again", Stand::Talking).await;
    team.end(center).await;
}

async fn what_is_not_allowed_changes_nothing(center: &Center) {
    let (team, contact) = Team::talking(center).await;
    let (amy, bob) = (&team.amy, &team.bob);
    // Only the callers of another queue may reach this number.
    let outsider = Person::outsider(center, &team.bobs.queue).await;
    for words in [
        &["transfer", &contact, "--number", &outsider.name][..],
        &["consult", &contact, "--agent", "nobody"],
        &["consult", &contact, "--agent", &amy.name],
        &["join", &contact],
        &["transfer", &contact],
    ] {
        let output = center.lab.tandem(&[0], &[&["contact"], words].concat());
        assert!(!output.status.success(), "{words:?} was taken");
    }
    let callers_keys = format!("*1{}#", team.bobs.number);
    team.caller.call().await.send_digits_by_info(&callers_keys).await.unwrap();
    amy.call()
        .await
        .send_digits_by_info(&format!("*1{}#", national(&outsider.name)))
        .await
        .unwrap();
    // Keys act in their order: once this one has, those before it have too.
    amy.call().await.send_digits_by_info("*7").await.unwrap();
    team.is("hold", Stand::OnHold).await;
    center.tandem(&["contact", "resume", &contact]);
    team.is("resume", Stand::Talking).await;
    for person in [bob, &outsider] {
        assert_eq!(person.phone().report().await.unwrap().invites, 0, "{person} was called");
    }
    team.end(center).await;
}
