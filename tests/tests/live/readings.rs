//! What a leader may give as the newest, with nodes in namespaces of their own: what a link does to messages that are on
//! their way decides it.

use std::time::{Duration, Instant};

use tandem_chaos::cluster::{Api, CITIES, Plan, Timing};
use tandem_lab::wan::{LinkSettings, LinkState};
use tandem_node::rpc::queues_client::QueuesClient;
use tandem_proto::api::v1::{Consistency, ListQueuesRequest};
use tokio::task::JoinSet;

use crate::support::Lab;

/// For so long the first follower's answers are on their way to the leader, and the second one's.
const WAYS: [Duration; 2] = [Duration::from_millis(300), Duration::from_millis(600)];
/// Between two changes.
const PAUSE: Duration = Duration::from_millis(50);
/// How often it is tried: the leader's own proofs are in the way of some.
const ROUNDS: usize = 4;

/// Whether a node gives what it knows as the newest.
async fn gives_the_newest(api: &Api) -> bool {
    let request =
        ListQueuesRequest { consistency: Consistency::Linearizable.into(), ..<_>::default() };
    QueuesClient::new(api.channel()).list(request).await.is_ok()
}

// Goal: followers' answers to what they were sent before a reading was asked for do not prove that it is the newest:
// another leader may have been elected since. They arrive late, and nothing reaches the followers meanwhile.
#[tokio::test(flavor = "multi_thread")]
async fn late_answers_prove_no_reading() {
    // No election: it would end the leadership that is asked here.
    let timing = Timing { election_min_ms: 40_000, election_max_ms: 60_000, ..Timing::default() };
    let lab = Lab::prepare_on_hosts(|plan| Plan { timing, ..plan }).found().await;
    let cluster = &lab.cluster;
    let link = |from: usize, to: usize, settings: &LinkSettings| {
        lab.way(CITIES[from].0, CITIES[to].0, settings);
    };
    let leader = cluster.leader().await.unwrap();
    let followers = [(leader + 1) % 3, (leader + 2) % 3];
    let api = cluster.api(leader).unwrap();
    let well = async || Ok(gives_the_newest(&api).await);
    for _ in 0..ROUNDS {
        cluster.until("the leader gives the newest", well).await.unwrap();
        for (follower, way) in followers.into_iter().zip(WAYS) {
            let delay_us = u64::try_from(way.as_micros()).unwrap();
            link(follower, leader, &LinkSettings::delayed_us(delay_us));
        }
        let mut changes = JoinSet::new();
        let began = Instant::now();
        while began.elapsed() < WAYS[1] {
            let api = api.clone();
            changes.spawn(async move { api.set_site(CITIES[0].0, "open").await });
            tokio::time::sleep(PAUSE).await;
        }
        for follower in followers {
            let cut = LinkSettings { state: LinkState::Down, ..LinkSettings::default() };
            link(leader, follower, &cut);
        }
        let given = tokio::time::timeout(WAYS[1] * 2, gives_the_newest(&api)).await;
        assert_ne!(given, Ok(true), "nobody but the leader itself can have confirmed this reading");
        for follower in followers {
            link(leader, follower, &LinkSettings::default());
            link(follower, leader, &LinkSettings::default());
        }
        for change in changes.join_all().await {
            change.expect("a change is made when the links are well again");
        }
    }
    lab.end();
}
