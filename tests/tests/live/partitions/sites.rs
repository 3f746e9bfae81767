//! A whole site is cut off, or dies with its agents.

use std::time::{Duration, Instant};

use tandem_lab::wan::{LinkSettings, LinkState};
use tandem_phone::{Call, Heard};

use super::seats::{Seat, open};
use crate::support::{Center, PATIENCE_MS};

/// Longer than the 32 s after which SIP gives a request up, so that all timers of a takeover have run out.
const ISOLATED: Duration = Duration::from_mins(1);

/// Sets the ways between lon's host and phones and those of the other sites. Carriers still reach every host.
fn border(center: &Center, state: LinkState) {
    let settings = LinkSettings { state, ..LinkSettings::default() };
    for inside in ["lon", "lon-phones"] {
        for outside in ["fra", "fra-phones", "mil", "mil-phones"] {
            center.lab.way(inside, outside, &settings);
            center.lab.way(outside, inside, &settings);
        }
    }
}

// Goal: while the leader's site is cut off for a minute, the conversations inside it lose no packet. Its callers who
// talk with other sites go on there. Callers of its agents wait, and get them back without anybody typing a command.
#[tokio::test(flavor = "multi_thread")]
async fn a_site_is_isolated() {
    let center = open().await;
    center.run("site set lon --keep-conversations 120");
    let seats = Seat::at_sites(&center, &[[0; 10], [0; 10], [0; 10], [1; 10]].concat()).await;
    let mut talks = Vec::new();
    for (seat, site) in seats.iter().zip([[0; 10], [0; 10], [2; 10], [0; 10]].concat()) {
        talks.push(seat.talks(&center, site).await);
    }
    let (inside, across) = talks.split_at(20);
    let (agent_inside, caller_inside) = across.split_at(10);

    border(&center, LinkState::Down);
    tokio::time::sleep(ISOLATED).await;
    for talk in inside.iter().chain(caller_inside) {
        talk.goes_on().await;
    }
    border(&center, LinkState::Up);
    let repaired = Instant::now();
    for (talk, seat) in agent_inside.iter().zip(&seats[20..]) {
        seat.answers(talk.caller.clone(), PATIENCE_MS).await;
    }
    eprintln!("all agents work again {:?} after the repair", repaired.elapsed());

    let mut gap_ms_max = 0;
    for talk in inside {
        assert_eq!(talk.packets_lost().await, 0, "{}", talk.agent.label());
        gap_ms_max = gap_ms_max.max(talk.gap_ms_max().await);
    }
    eprintln!("the longest gap inside the site was {gap_ms_max} ms");
    for (index, talk) in inside.iter().chain(caller_inside).enumerate() {
        talk.is_held().await;
        talk.is_ended_by([&talk.caller, &talk.agent][index % 2]).await;
    }
    center.close().await;
}

async fn hears_music_again(caller: &Call) {
    let spans = caller.report().await.unwrap().media.heard.len();
    let is_music = |heard: &Heard| !matches!(heard, Heard::Sender { .. } | Heard::Silence);
    let music = caller.wait_for(PATIENCE_MS, "music", |report| {
        report.media.heard[spans..].iter().any(|span| is_music(&span.heard))
    });
    music.await.unwrap();
}

// Goal: the callers of a site that dies with its agents hear music, and get an agent elsewhere. If the site keeps its
// conversations, that begins when its time has passed.
#[tokio::test(flavor = "multi_thread")]
async fn a_site_dies_with_its_agents() {
    let mut center = open().await;
    center.run("site set lon --keep-conversations 5");
    let seats = Seat::at_sites(&center, &[0, 2]).await;
    let talk = seats[0].talks(&center, 0).await;
    center.run("agent put agent01 --site mil --queue queue0");

    seats[0].phone.power_off().await.unwrap();
    let died = Instant::now();
    center.lab.cluster.kill_site(0).unwrap();
    hears_music_again(&talk.caller).await;
    assert!(died.elapsed() > Duration::from_secs(5), "moved after {:?}", died.elapsed());
    seats[1].answers(talk.caller, 2 * PATIENCE_MS).await;
    center.close().await;
}

// Goal: a site's setting does not keep a conversation on a dead host if the agent's phone still answers.
#[tokio::test(flavor = "multi_thread")]
async fn only_the_host_dies() {
    let mut center = open().await;
    center.run("site set lon --keep-conversations 120");
    let seats = Seat::at_sites(&center, &[0]).await;
    let talk = seats[0].talks(&center, 0).await;
    center.lab.cluster.kill_site(0).unwrap();
    center.lab.until_lost(1).await;
    talk.goes_on().await;
    eprintln!("the gap was {} ms", talk.gap_ms_max().await);
    center.close().await;
}
