//! Recordings, pauses and supervisors outlive nodes, relays, sites and disks.

use std::fs;

use futures_util::FutureExt;
use serde_json::json;
use tandem_phone::SentAudio;

use super::{
    ears::{
        Hears::{Nobody, Only},
        Person, hear, until,
    },
    floor::{Floor, Stand, Team, side_by_side},
    kills::{SITE, Victim},
    supervisors::{self, supervise},
    tapes::{self, Tape},
};

/// A recorded call in which Bob is the supervisor.
struct Case {
    team: Team,
    /// The voice that the caller has while the recording is paused; `None` if it is not.
    secret: Option<Person>,
    mode: &'static str,
}

impl Case {
    async fn begin(&self, floor: &Floor) -> String {
        let team = &self.team;
        for (agent, desk) in [(&team.amy, &team.amys), (&team.bob, &team.bobs)] {
            // A phone that has gone to another node returns when it restarts.
            agent.phone().power_off().await.unwrap();
            agent.phone().power_on().await.unwrap();
            agent
                .phone()
                .wait_registered_at(floor.lab.cluster.sip(desk.site), crate::support::PATIENCE_MS)
                .await
                .unwrap();
        }
        let contact = team.connect(floor).await;
        supervise(floor, team, &contact, self.mode);
        team.bob.answers().await;
        supervisors::is(team, "before", self.mode).await;
        if let Some(secret) = &self.secret {
            floor.tandem(&["recording", "pause", &contact]);
            team.caller
                .call()
                .await
                .send_audio(SentAudio::Tone { hz: secret.voice_hz })
                .await
                .unwrap();
            self.stands("paused").await;
        }
        contact
    }

    async fn stands(&self, step: &str) {
        let Team { caller, amy, bob, .. } = &self.team;
        match &self.secret {
            Some(secret) => {
                hear(step, &[(caller, Only(&[amy])), (amy, Only(&[secret])), (bob, Nobody)]).await
            }
            None => supervisors::is(&self.team, step, self.mode).await,
        }
    }

    /// Returns the caller's longest silence.
    async fn goes_on(&self, floor: &Floor, contact: &str, killed: tandem_phone::RunTime) -> u64 {
        let Team { caller, amy, bob, .. } = &self.team;
        self.stands("after the kill").await;
        let is_held = async || {
            floor.contact(&self.team.amys.called).await.filter(|contact| {
                contact.legs.iter().all(|leg| {
                    leg.control == "held"
                        && floor
                            .lab
                            .cluster
                            .running()
                            .any(|site| floor.lab.cluster.places()[site].id == leg.owner)
                })
            })
        };
        until("all legs have their owners", is_held).await;
        self.stands("after the takeover").await;
        let silent_ms = caller.silence_ms(killed, Only(&[amy])).await;
        if self.secret.is_some() {
            caller.call().await.send_audio(SentAudio::Tone { hz: caller.voice_hz }).await.unwrap();
            hear("the secret is over", &[(amy, Only(&[caller])), (bob, Nobody)]).await;
            floor.tandem(&["recording", "resume", contact]);
            supervisors::is(&self.team, "resumed", self.mode).await;
        }
        self.team.end(floor).await;
        silent_ms
    }
}

// Goal: the node, the relay and the host of each party are killed, in a pause and in a whisper. Nobody hears a wrong
// packet, no disk has what was said in a pause (V2), every second is recorded or marked (V1), and a node costs no gap.
#[tokio::test(flavor = "multi_thread")]
async fn recordings_and_supervisors_outlive_nodes_and_relays() {
    let mut floor = Floor::open().await;
    let mut cases = Vec::new();
    for sites in [[SITE, 2, 0], [0, SITE, 2], [2, 0, SITE]] {
        for (secret, mode) in [(Some(floor.caller()), "listen"), (None, "whisper")] {
            let team = floor.team(sites).await;
            floor.tandem(&[
                "queue",
                "set",
                &team.amys.queue,
                "--record",
                "always",
                "--wrap-up",
                "0",
            ]);
            cases.push(Case { team, secret, mode });
        }
    }
    for victim in [Victim::Node, Victim::Relay, Victim::Host] {
        let name = |index| format!("{index}, {victim:?}");
        let contacts = side_by_side(
            cases
                .iter()
                .enumerate()
                .map(|(index, case)| (name(index), case.begin(&floor).boxed_local()))
                .collect(),
        )
        .await;
        let killed = floor.world.now();
        victim.dies(&mut floor);
        let going_on = cases.iter().zip(&contacts).enumerate().map(|(index, (case, contact))| {
            (name(index), case.goes_on(&floor, contact, killed).boxed_local())
        });
        let silences = side_by_side(going_on.collect()).await;
        victim.returns(&mut floor).await;
        for ((case, contact), silent_ms) in cases.iter().zip(&contacts).zip(silences) {
            let (tape, Team { caller, bob, .. }) = (Tape::of(&floor, contact).await, &case.team);
            let gap_ms: u64 = tape.marks("gap").iter().map(|(from, to)| to - from).sum();
            println!(
                "killed: {victim:?}; the caller's silence {silent_ms} ms, the gap {gap_ms} ms, unexplained {} ms",
                tape.unexplained_ms(caller)
            );
            assert!(
                gap_ms <= if victim == Victim::Node { 0 } else { silent_ms + 2_000 },
                "{victim:?}: {}",
                tape.shown
            );
            assert!(tape.unexplained_ms(caller) <= 1_000, "{victim:?}: {}", tape.shown);
            let disks = tapes::on_all_disks(&floor, contact);
            assert!(
                disks.has(caller)
                    && !disks.has(bob)
                    && !case.secret.as_ref().is_some_and(|secret| disks.has(secret)),
                "{victim:?}: {}",
                tape.shown
            );
        }
    }
    floor.close().await;
}

// Goal: a disk that fails during a call costs no audio; a lost file is made again; an erasure reaches a node that was down.
#[tokio::test(flavor = "multi_thread")]
async fn copies_are_mended() {
    let mut floor = Floor::open().await;
    let (team, secret) = (floor.team([0, 1, 2]).await, floor.caller());
    floor.tandem(&["queue", "set", &team.amys.queue, "--record", "always"]);
    let contact = &team.connect(&floor).await;
    let keepers = until("two nodes write", async || {
        Some(tapes::holders(&floor, contact)).filter(|sites| sites.len() == 2)
    })
    .await;
    let broken = tapes::folder(&floor, keepers[0]);
    fs::rename(&broken, broken.with_extension("lost")).unwrap();
    // The node may have made its folder again in this instant.
    while fs::write(&broken, "no folder").is_err() {
        fs::remove_dir_all(&broken).ok();
    }
    let others: Vec<usize> = (0..3).filter(|site| *site != keepers[0]).collect();
    until("the third node writes", async || {
        (tapes::holders(&floor, contact) == others).then_some(())
    })
    .await;
    for person in [&secret, &team.caller] {
        team.caller.call().await.send_audio(SentAudio::Tone { hz: person.voice_hz }).await.unwrap();
        hear("the caller speaks", &[(&team.amy, Only(&[person]))]).await;
    }
    team.is("at the end", Stand::Talking).await;
    team.end(&floor).await;
    let tape = Tape::of(&floor, contact).await;
    assert_eq!((tape.marks("gap"), &tape.shown["short_of_copies"]), (vec![], &json!(false)));
    let audio = |site| {
        tapes::file_at(&floor, site, contact).map(|file| tapes::deciphered(&floor, &file).len())
    };
    assert_eq!(audio(others[0]), audio(others[1]));

    let whole = audio(others[0]);
    fs::remove_file(tapes::file_at(&floor, others[0], contact).unwrap()).unwrap();
    until("the copy is made again", async || {
        let file = tapes::file_at(&floor, others[0], contact)?;
        (fs::metadata(file).ok()?.len() >= whole? as u64 && audio(others[0]) == whole).then_some(())
    })
    .await;

    floor.lab.cluster.kill_site(others[0]).unwrap();
    floor.lab.until_lost(others[1]).await;
    let spoken = tape.said.times_ms(&secret);
    let [from, to] = [spoken[0].saturating_sub(100), spoken[spoken.len() - 1] + 200]
        .map(|ms| format!("{}.{:03}", ms / 1_000, ms % 1_000));
    let erased =
        floor.tandem(&["recording", "erase", contact, "--from", &from, "--to", &to, "--yes"]);
    assert!(
        erased["sites_behind"]
            .to_string()
            .contains(&floor.lab.cluster.plan().sites[others[0]].name),
        "{erased}"
    );
    assert!(
        tapes::on_all_disks(&floor, contact).has(&secret)
            && !Tape::of(&floor, contact).await.said.has(&secret)
    );
    floor.lab.cluster.start_node(others[0]).unwrap();
    let note = tapes::file_at(&floor, others[0], contact).unwrap().with_extension("erased");
    until("the node that was down has erased it", async || note.exists().then_some(())).await;
    let disks = tapes::on_all_disks(&floor, contact);
    assert!(disks.has(&team.caller) && !disks.has(&secret));
    floor.close().await;
}
