//! Starts and steers other people's programs.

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

use super::team::Desk;
use crate::support::{Center, until};

pub(super) const TLS_PORT: u16 = 5061;

/// A program that is asked to end, also when the test fails: Kamailio ends its children then.
pub(super) struct Program(Process);

impl Program {
    pub(super) fn start(program: &str, arguments: &[&OsStr], dir: &Path) -> Self {
        let process = Process::start(Path::new(program), arguments, &dir.join("log"));
        Self(process.expect("`cargo xtask test` installs it"))
    }

    /// A carrier's edge that stays in the path of every request, and sends new calls to this URI. If the settings define
    /// `RTPENGINE`, that relays the audio, and the nodes are offered `PROFILE` for the calls from `CALLERS`.
    pub(super) fn kamailio(center: &Center, own: SocketAddr, settings: &str, next: &str) -> Self {
        let dir = center.lab.cluster.plan().dir.join(format!("kamailio-{}", own.ip()));
        fs::create_dir(&dir).unwrap();
        let config = format!(
            r#"children=1
auto_aliases=no
listen=udp:{own}
{settings}
loadmodule "tm.so"
loadmodule "sl.so"
loadmodule "rr.so"
loadmodule "pv.so"
loadmodule "siputils.so"
#!ifdef RTPENGINE
loadmodule "textops.so"
loadmodule "rtpengine.so"
modparam("rtpengine", "rtpengine_sock", RTPENGINE)
reply_route {{ if (has_body("application/sdp")) {{ rtpengine_answer(); }} }}
#!endif
request_route {{
#!ifdef RTPENGINE
  if (has_body("application/sdp")) {{
    if ($si == CALLERS) {{ rtpengine_offer(PROFILE); }} else {{ rtpengine_offer("RTP/AVP SDES-off"); }}
  }}
#!endif
  if (has_totag()) {{
    if (loose_route() || t_check_trans()) {{ t_relay(); }} else {{ sl_send_reply("404", "No route"); }}
    exit;
  }}
  if ($rm == "OPTIONS") {{ sl_send_reply("200", "OK"); exit; }}
  record_route();
  $du = "{next}";
  t_relay();
}}
"#
        );
        let file = dir.join("kamailio.cfg");
        fs::write(&file, config).unwrap();
        let words = ["-DD", "-E", "-f", file.to_str().unwrap(), "-Y", dir.to_str().unwrap()];
        Self::start("/usr/sbin/kamailio", &words.map(OsStr::new), &dir)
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
pub(super) struct Baresip {
    _program: Program,
    control: TcpStream,
    /// What it has said and no wait has passed yet.
    said: RefCell<String>,
}

impl Baresip {
    pub(super) async fn start(center: &Center, desk: &Desk, transport: &str) -> Self {
        let dir = center.lab.cluster.plan().dir.join(format!("baresip-{}", desk.agent));
        fs::create_dir(&dir).unwrap();
        let control =
            center.lab.address(desk.site + 1, 20, 4_000 + desk.number.parse::<u16>().unwrap());
        let (agent, mut node) = (&desk.agent, center.lab.cluster.sip(desk.site));
        let mut encryption = "";
        if transport == "tls" {
            node.set_port(TLS_PORT);
            encryption = ";mediaenc=srtp-mand";
            center.tandem(&["agent", "set", agent, "--encryption", "always"]);
        }
        let account = format!(
            "<sip:{agent}@{node};transport={transport}>;auth_pass={PASSWORD}{encryption}\n"
        );
        fs::write(dir.join("accounts"), account).unwrap();
        // It binds RTP to no address. So its audio comes from 127.0.0.1, and its ports must lie above
        // those of relays and phones.
        let config = format!(
            "sip_listen 127.0.0.1:0\nnet_interface 127.0.0.1\nrtp_ports 61000-61999\n\
             ctrl_tcp_listen {control}\n\
             audio_source aubridge,echo\naudio_player aubridge,echo\naudio_alert aubridge,bell\n\
             module_path /usr/lib/baresip/modules\nmodule g711.so\nmodule aubridge.so\nmodule srtp.so\n\
             module_tmp account.so\nmodule_app menu.so\nmodule_app ctrl_tcp.so\n"
        );
        fs::write(dir.join("config"), config).unwrap();
        let program =
            Program::start("baresip", &["-s".as_ref(), "-f".as_ref(), dir.as_ref()], &dir);
        let control = until("baresip listens", async || TcpStream::connect(control).ok()).await;
        control.set_nonblocking(true).unwrap();
        until("baresip is registered", async || {
            let agents = center.lab.cluster.api(0).unwrap().agents().await.unwrap();
            agents.into_iter().find(|it| it.name == *agent && it.device == "registered")
        })
        .await;
        Self { _program: program, control, said: RefCell::default() }
    }

    pub(super) fn command(&self, command: &str, params: &str) {
        let body = json!({ "command": command, "params": params }).to_string();
        (&self.control).write_all(format!("{}:{body},", body.len()).as_bytes()).unwrap();
    }

    /// Waits for an event, and forgets those before it.
    pub(super) async fn reports(&self, event: &str) {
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

    pub(super) fn resumes(&self) {
        self.command("resume", "");
        // A hold restarts its player, which parts it from the source of the echo.
        self.command("ausrc", "aubridge,after-hold");
        self.command("auplay", "aubridge,after-hold");
    }

    pub(super) async fn answers(&self) {
        self.reports("CALL_INCOMING").await;
        self.command("accept", "");
        self.reports("CALL_ESTABLISHED").await;
    }
}
