//! Encrypted calls outlive nodes and relays. The carrier is Kamailio with rtpengine, which encrypts its callers' audio.

use std::{ffi::OsStr, fs, net::SocketAddr, time::Duration};

use futures_util::future::join_all;
use tandem_chaos::cluster::Timing;
use tandem_phone::{AudioConfig, CallPlan, Caller, CallerConfig, RunTime, SentAudio, Server};

use super::{
    ears::Hears::Only,
    encrypted::{listen_for_tls, mutual_trunk},
    programs::Program,
    team::{Stand, Team, open_with},
};
use crate::support::{Center, SITE, Victim, until};

/// From dialling to the kill: 150 packets.
const KILL_AFTER: Duration = Duration::from_secs(3);

struct Case {
    name: &'static str,
    team: Team,
    trunk: Caller,
}

// Goal: node, leader, relay and host of a carrier's calls are killed. Encrypted calls go on beside a clear one, although
// their sequence numbers wrap just before the kill or just after it. `--nocapture` shows the gaps.
#[tokio::test(flavor = "multi_thread")]
async fn encrypted_calls_outlive_nodes_and_relays() {
    let mut center = open_with(Timing::BETWEEN_CITIES, listen_for_tls).await;
    Box::pin(play(&mut center)).await;
    center.close().await;
}

async fn play(center: &mut Center) {
    let (control, callers) = (center.lab.address(8, 44, 2_223), center.lab.address(8, 45, 0));
    let _rtpengine = rtpengine(center, control).await;
    let media = |profile| {
        let callers = callers.ip();
        format!(
            "#!define RTPENGINE \"udp:{control}\"\n#!define CALLERS \"{callers}\"\n#!define PROFILE \"{profile}\""
        )
    };
    let (secure, _secure) = mutual_trunk(center, 42, "carrier", &media("RTP/SAVP"));
    center.tandem(&["trunk", "set", "carrier", "--encryption", "always"]);
    let (clear, node) = (center.lab.address(9, 43, 5060), center.lab.cluster.sip(SITE));
    let _clear = Program::kamailio(center, clear, &media("RTP/AVP"), &format!("sip:{node}"));
    let mut cases = Vec::new();
    for (name, proxy, first_sequence) in [
        ("clear", clear, 0),
        ("encrypted, wrap before", secure, u16::MAX - 135),
        ("encrypted, wrap after", secure, u16::MAX - 150),
    ] {
        let audio = AudioConfig { first_sequence: Some(first_sequence), ..AudioConfig::default() };
        let config = CallerConfig::new(name, callers, vec![Server::udp(proxy)]);
        let trunk = center.world.caller(CallerConfig { audio, ..config }).await.unwrap();
        cases.push(Case { name, team: Team::new(center, [SITE, 2, 0]).await, trunk });
    }
    for victim in Victim::ALL {
        center.lab.lead_at(victim.leader()).await;
        for case in &cases {
            center.tandem(&["agent", "ready", &case.team.amys.agent]);
        }
        let due = tokio::time::sleep(KILL_AFTER);
        join_all(cases.iter().map(Case::connects)).await;
        due.await;
        let killed = center.world.now();
        victim.dies(center);
        join_all(cases.iter().map(|case| case.goes_on(center, victim, killed))).await;
        victim.returns(center).await;
    }
}

async fn rtpengine(center: &Center, control: SocketAddr) -> Program {
    let dir = center.lab.file("rtpengine");
    fs::create_dir(&dir).unwrap();
    let words = format!(
        "--config-file=none --foreground --log-stderr --table=-1 --num-threads=1 --interface={} --listen-ng={control}",
        control.ip()
    );
    let words: Vec<&OsStr> = words.split(' ').map(OsStr::new).collect();
    let program = Program::start("rtpengine", &words, &dir);
    let is_up = || fs::read_to_string(dir.join("log")).unwrap().contains("Startup complete");
    until("rtpengine runs", async || is_up().then_some(())).await;
    program
}

impl Case {
    async fn connects(&self) {
        let Team { caller, amy, amys, .. } = &self.team;
        let sent = Some(SentAudio::Tone { hz: caller.voice_hz });
        let plan = CallPlan { sent, ..CallPlan::to(&amys.called).from(&caller.name) };
        caller.places(self.trunk.call(plan).await.unwrap()).await;
        amy.answers().await;
        self.team.is(self.name, Stand::Talking).await;
    }

    async fn goes_on(&self, center: &Center, victim: Victim, killed: RunTime) {
        let (team, step) = (&self.team, &format!("{}, {victim:?} killed", self.name));
        let (caller, amy) = (&team.caller, &team.amy);
        if victim != Victim::Relay {
            let (call, dead) = (caller.call().await, center.lab.cluster.address(SITE));
            until(&format!("{step}: another node has the leg"), async || {
                let target = call.report().await.unwrap().remote_target?;
                (!target.starts_with(&format!("{dead}:"))).then_some(())
            })
            .await;
        }
        // What was heard before the kill must not count.
        tokio::time::sleep(Duration::from_millis(500)).await;
        team.is(step, Stand::Talking).await;
        let to_caller = caller.silence_ms(killed, Only(&[amy])).await;
        let to_agent = amy.silence_ms(killed, Only(&[caller])).await;
        println!("{step}: the caller missed {to_caller} ms, the agent {to_agent} ms");
        team.end(center).await;
    }
}
