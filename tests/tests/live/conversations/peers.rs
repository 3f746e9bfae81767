//! Other people's programs: baresip as an agent's phone, and Kamailio in front of the cluster.

use tandem_phone::{EndCause, SentAudio};

use super::{
    ears::{
        Hears::{Music, NoCall, Nobody, Only},
        Person, hear, talk,
    },
    programs::{Baresip, Program},
    shifts::shows,
    team::{Desk, Stand, Team, cases, open, side_by_side},
};
use crate::support::{Center, PATIENCE_MS};

// Goal: baresip works a shift over UDP and over TCP: it registers, signs in, answers, consults, holds,
// transfers, takes a break and signs out, and loses no caller although it hangs up when a transfer
// fails. A call through a record-routing Kamailio is taken over, transferred and ended through it.
#[tokio::test(flavor = "multi_thread")]
async fn baresip_and_kamailio() {
    let mut center = open().await;
    side_by_side(cases![baresip(&center, "udp", 0), baresip(&center, "tcp", 1)]).await;
    Box::pin(kamailio(&mut center)).await;
    center.close().await;
}

pub(super) async fn baresip(center: &Center, transport: &str, site: usize) {
    let (amys, bobs) = (Desk::new(center, "amy", site).await, Desk::new(center, "bob", 2).await);
    let (caller, bob) = (&Person::caller(center), &Person::at_phone(center, &bobs.agent, 2).await);
    let amy = Baresip::start(center, &amys, transport).await;
    let echoes = async |step| hear(step, &[(caller, Only(&[caller])), (bob, NoCall)]).await;
    let dials = async |code, state| {
        amy.command("dial", code);
        amy.reports("CALL_ESTABLISHED").await;
        amy.reports("CALL_CLOSED").await;
        shows(center, &amys, state).await;
    };
    center.tandem(&["agent", "logout", &amys.agent]);
    dials("*52", "not-ready").await;
    dials("*50", "ready").await;
    caller.calls_through(center, &amys.called, center.lab.cluster.sip((site + 1) % 2)).await;
    amy.answers().await;
    echoes("baresip answers").await;

    amy.command("sndcode", &format!("*2{}#", bobs.number));
    // The echo is late, so each voice stops before the next listener comes.
    bob.rings().await;
    hear("baresip calls Bob", &[(caller, Music), (bob, Nobody)]).await;
    let consultation = bob.answers().await;
    hear("baresip consults", &[(caller, Music), (bob, Only(&[bob]))]).await;
    consultation.send_audio(SentAudio::Silence).await.unwrap();
    hear("Bob has spoken", &[(caller, Music), (bob, Nobody)]).await;
    amy.command("sndcode", "*0");
    echoes("back to the caller").await;

    amy.command("hold", "");
    hear("baresip holds", &[(caller, Music)]).await;
    amy.resumes();
    echoes("baresip resumes").await;

    amy.command("transfer", "nobody");
    amy.answers().await;
    echoes("nobody has that name").await;

    amy.command("transfer", &bobs.number);
    bob.rings().await.reject(486, "Busy Here").await.unwrap();
    amy.answers().await;
    echoes("Bob is busy").await;

    amy.command("transfer", &bobs.agent);
    bob.rings().await;
    hear("baresip transfers", &[(caller, Music), (bob, Nobody)]).await;
    bob.answers().await;
    amy.reports("Call transfered").await;
    talk("Bob answers", caller, bob, &[]).await;
    dials("*511", "not-ready").await;
    dials("*53", "logged-out").await;
    caller.hangs_up().await;
    hear("the caller hangs up", &[(bob, NoCall)]).await;
}

async fn kamailio(center: &mut Center) {
    let (proxy, node) = (center.lab.address(9, 40, 5060), center.lab.cluster.sip(1));
    let _kamailio = Program::kamailio(center, proxy, "disable_tcp=yes", &format!("sip:{node}"));

    // The caller repeats its INVITE until the proxy listens.
    let team = Team::new(center, [1, 2, 0]).await;
    let contact = team.connect_through(center, proxy).await;
    let call = team.caller.call().await;
    center.tandem(&["contact", "consult", &contact, "--agent", &team.bobs.agent]);
    team.bob_is_consulted("through the proxy").await;

    center.lab.cluster.kill_node(1).unwrap();
    let taken = call.wait_for(PATIENCE_MS, "a re-INVITE", |report| report.modifications_count > 0);
    assert_eq!(taken.await.unwrap().modifications[0].from, proxy);
    team.is("the caller's node is killed", Stand::Consulting).await;
    center.tandem(&["contact", "transfer", &contact]);
    team.is("complete", Stand::Transferred).await;

    call.hold().await.unwrap();
    call.resume().await.unwrap();
    team.is("the caller's re-INVITEs reach the new node", Stand::Transferred).await;
    team.bob.hangs_up().await;
    let end = call.wait_ended(PATIENCE_MS).await.unwrap().end;
    assert!(matches!(end, Some(EndCause::HungUpThere { .. })), "{end:?}");
    team.end(center).await;
}
