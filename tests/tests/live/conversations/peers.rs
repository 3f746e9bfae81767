//! Other people's programs: baresip as an agent's phone, and Kamailio in front of the cluster.

use std::{
    cell::RefCell,
    ffi::OsStr,
    fs,
    io::{ErrorKind, Read, Write},
    net::{SocketAddr, TcpStream},
    path::Path,
};

use serde_json::json;
use tandem_chaos::{center::PASSWORD, cluster::Process};
use tandem_phone::{EndCause, SentAudio};

use super::{
    ears::{
        Hears::{Music, NoCall, Nobody, Only},
        hear, talk, until,
    },
    floor::{Desk, Floor, Stand, cases, side_by_side},
    shifts::shows,
};
use crate::support::PATIENCE_MS;

// Goal: baresip works a shift over UDP and over TCP: it registers, signs in, answers, consults, holds,
// transfers, takes a break and signs out, and loses no caller although it hangs up when a transfer
// fails. A call through a record-routing Kamailio is taken over, transferred and ended through it.
#[tokio::test(flavor = "multi_thread")]
async fn baresip_and_kamailio() {
    let mut floor = Floor::open().await;
    side_by_side(cases![baresip(&floor, "udp", 0), baresip(&floor, "tcp", 1)]).await;
    Box::pin(kamailio(&mut floor)).await;
    floor.close().await;
}

/// A program that is asked to end, also when the test fails: Kamailio ends its children then.
struct Program(Process);

impl Program {
    fn start(program: &str, arguments: &[&OsStr], dir: &Path) -> Self {
        let process = Process::start(Path::new(program), arguments, &dir.join("log"));
        Self(process.expect("`cargo xtask test` installs it"))
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        if let Err(error) = self.0.stop() {
            eprintln!("{error}");
        }
    }
}

/// It sends back what it hears, so a caller who hears their own voice is heard and hears.
struct Baresip {
    _program: Program,
    control: TcpStream,
    /// What it has said and no wait has passed yet.
    said: RefCell<String>,
}

impl Baresip {
    async fn start(floor: &Floor, desk: &Desk, transport: &str) -> Self {
        let dir = floor.lab.cluster.plan().dir.join(format!("baresip-{transport}"));
        fs::create_dir(&dir).unwrap();
        let control = floor.address(desk.site + 1, 20, 4444);
        let (agent, node) = (&desk.agent, floor.lab.cluster.sip(desk.site));
        let account = format!("<sip:{agent}@{node};transport={transport}>;auth_pass={PASSWORD}\n");
        fs::write(dir.join("accounts"), account).unwrap();
        // It binds RTP to no address. So its audio comes from 127.0.0.1, and its ports must lie above
        // those of relays and phones.
        let config = format!(
            "sip_listen 127.0.0.1:0\nnet_interface 127.0.0.1\nrtp_ports 61000-61999\n\
             ctrl_tcp_listen {control}\n\
             audio_source aubridge,echo\naudio_player aubridge,echo\naudio_alert aubridge,bell\n\
             module_path /usr/lib/baresip/modules\nmodule g711.so\nmodule aubridge.so\n\
             module_tmp account.so\nmodule_app menu.so\nmodule_app ctrl_tcp.so\n"
        );
        fs::write(dir.join("config"), config).unwrap();
        let program =
            Program::start("baresip", &["-s".as_ref(), "-f".as_ref(), dir.as_ref()], &dir);
        let control = until("baresip listens", async || TcpStream::connect(control).ok()).await;
        control.set_nonblocking(true).unwrap();
        until("baresip is registered", async || {
            let agents = floor.lab.cluster.api(0).unwrap().agents().await.unwrap();
            agents.into_iter().find(|it| it.name == *agent && it.device == "registered")
        })
        .await;
        Self { _program: program, control, said: RefCell::default() }
    }

    fn command(&self, command: &str, params: &str) {
        let body = json!({ "command": command, "params": params }).to_string();
        (&self.control).write_all(format!("{}:{body},", body.len()).as_bytes()).unwrap();
    }

    /// Waits for an event, and forgets those before it.
    async fn reports(&self, event: &str) {
        until(&format!("baresip reports {event}"), async || {
            let mut bytes = Vec::new();
            let ended = (&self.control).read_to_end(&mut bytes).map_err(|error| error.kind());
            assert_eq!(ended, Err(ErrorKind::WouldBlock), "baresip has ended");
            let mut said = self.said.borrow_mut();
            said.push_str(&String::from_utf8_lossy(&bytes));
            let (_, later) = said.split_once(event)?;
            *said = later.to_owned();
            Some(())
        })
        .await;
    }

    async fn answers(&self) {
        self.reports("CALL_INCOMING").await;
        self.command("accept", "");
        self.reports("CALL_ESTABLISHED").await;
    }
}

async fn baresip(floor: &Floor, transport: &str, site: usize) {
    let (amys, bobs) = (floor.desk("amy", site).await, floor.desk("bob", 2).await);
    let (caller, bob) = (&floor.caller(), &floor.at_phone(&bobs.agent, 2).await);
    let amy = Baresip::start(floor, &amys, transport).await;
    let echoes = async |step| hear(step, &[(caller, Only(&[caller])), (bob, NoCall)]).await;
    let dials = async |code, state| {
        amy.command("dial", code);
        amy.reports("CALL_ESTABLISHED").await;
        amy.reports("CALL_CLOSED").await;
        shows(floor, &amys, state).await;
    };
    floor.tandem(&["agent", "logout", &amys.agent]);
    dials("*52", "not-ready").await;
    dials("*50", "ready").await;
    floor.call_through(caller, &amys.called, floor.lab.cluster.sip(1 - site)).await;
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
    amy.command("resume", "");
    // A hold restarts its player, which parts it from the source of the echo.
    amy.command("ausrc", "aubridge,after-hold");
    amy.command("auplay", "aubridge,after-hold");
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

/// A carrier's edge that stays in the path of every request.
fn kamailio_config(own: SocketAddr, node: SocketAddr) -> String {
    format!(
        r#"children=1
disable_tcp=yes
auto_aliases=no
listen=udp:{own}
loadmodule "tm.so"
loadmodule "sl.so"
loadmodule "rr.so"
loadmodule "pv.so"
loadmodule "siputils.so"
request_route {{
  if (has_totag()) {{
    if (loose_route() || t_check_trans()) {{ t_relay(); }} else {{ sl_send_reply("404", "No route"); }}
    exit;
  }}
  record_route();
  $du = "sip:{node}";
  t_relay();
}}
"#
    )
}

async fn kamailio(floor: &mut Floor) {
    let dir = floor.lab.cluster.plan().dir.join("kamailio");
    fs::create_dir(&dir).unwrap();
    let (proxy, file) = (floor.address(9, 40, 5060), dir.join("kamailio.cfg"));
    fs::write(&file, kamailio_config(proxy, floor.lab.cluster.sip(1))).unwrap();
    let words = ["-DD", "-E", "-f", file.to_str().unwrap(), "-Y", dir.to_str().unwrap()];
    let _kamailio = Program::start("/usr/sbin/kamailio", &words.map(OsStr::new), &dir);

    // The caller repeats its INVITE until the proxy listens.
    let team = floor.team([1, 2, 0]).await;
    let contact = team.connect_through(floor, proxy).await;
    let call = team.caller.call().await;
    floor.tandem(&["contact", "consult", &contact, "--agent", &team.bobs.agent]);
    team.bob_is_consulted("through the proxy").await;

    floor.lab.cluster.kill_node(1).unwrap();
    let taken = call.wait_for(PATIENCE_MS, "a re-INVITE", |report| report.modifications_count > 0);
    assert_eq!(taken.await.unwrap().modifications[0].from, proxy);
    team.is("the caller's node is killed", Stand::Consulting).await;
    floor.tandem(&["contact", "transfer", &contact]);
    team.is("complete", Stand::Transferred).await;

    call.hold().await.unwrap();
    call.resume().await.unwrap();
    team.is("the caller's re-INVITEs reach the new node", Stand::Transferred).await;
    team.bob.hangs_up().await;
    let end = call.wait_ended(PATIENCE_MS).await.unwrap().end;
    assert!(matches!(end, Some(EndCause::HungUpThere { .. })), "{end:?}");
    team.end(floor).await;
}
