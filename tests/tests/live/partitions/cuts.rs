//! Cuts each kind of connection in turn, and compares what people notice with the table in `failures.md`.

use std::time::Duration;

use tandem_chaos::cluster::{CLUSTER_PORT, CONTROL_PORT, LINK_PORT};
use tandem_lab::wan::{Filter, LinkSettings, LinkState};

use super::floor::{Floor, Seat, Talk};
use crate::support::{PATIENCE_MS, get};

const PAGE: &str = include_str!("../../../../docs/operating/failures.md");
/// After this time, leases have run out and takeovers are over. The table says what holds then.
const SETTLED: Duration = Duration::from_secs(8);
/// A conversation that works carries five packets in a tenth of this.
const HEARD_MS_MAX: u64 = 1_000;
/// A carrier or phone needs a second for each site that it tries in vain.
const CONNECTED_MS_MAX: u64 = 6_000;

/// Cuts the way between two parties: there, back, and in both directions. Without ports, everything is cut.
///
/// The caller of each conversation comes in at lon, which leads, and its agent sits at fra.
async fn cut_in_turn(rows: [&str; 3], [one, other]: [&str; 2], ports: &[u16]) {
    let at_port = |port: &u16| Filter { port: Some(*port), ..Filter::default() };
    let state = if ports.is_empty() { LinkState::Down } else { LinkState::Up };
    let filters = ports.iter().map(at_port).collect();
    let cut = LinkSettings { state, filters, ..LinkSettings::default() };
    let floor = Floor::start(&[1; 6]).await;
    let seats = floor.seats().await;
    // A phone that lives through a cut registers elsewhere, so each round switches on two fresh ones.
    for seat in &seats {
        seat.phone.power_off().await.unwrap();
    }
    let ways = [&[(one, other)][..], &[(other, one)], &[(one, other), (other, one)]];
    let mut seen = Vec::new();
    for ((row, ways), seats) in rows.iter().zip(ways).zip(seats.chunks(2)) {
        floor.lab.cluster.until_up(&[0, 1, 2]).await.unwrap();
        floor.lab.lead_at(0).await;
        until_links_stand(&floor).await;
        for seat in seats {
            seat.phone.power_on().await.unwrap();
            seat.phone.wait_registered_at(floor.lab.cluster.sip(1), PATIENCE_MS).await.unwrap();
        }
        let talk = floor.talk(0, &seats[0]).await;
        ways.iter().for_each(|(from, to)| floor.way(from, to, &cut));
        tokio::time::sleep(SETTLED).await;
        let [caller, agent] = talk.heard(HEARD_MS_MAX).await.map(yes_or_no);
        let new_call = yes_or_no(is_connected(&floor, &seats[1]).await);
        seen.push(format!("|{row}|{caller}|{agent}|{new_call}|"));
        ways.iter().for_each(|(from, to)| floor.way(from, to, &LinkSettings::default()));
        talk.goes_on().await;
        eprintln!("{row}: the longest gap was {} ms", talk.gap_ms_max().await);
        talk.is_ended_by(&talk.caller).await;
    }
    assert!(seen.iter().all(|row| PAGE.contains(row)), "failures.md must say {seen:#?}");
    floor.end().await;
}

/// The round before may have left the audio on a detour, where a cut would not touch it.
async fn until_links_stand(floor: &Floor) {
    let cluster = &floor.lab.cluster;
    let stand = async || {
        let (_, page) = get(cluster.relay_metrics(0), "/metrics")?;
        let is_up = |line: &&str| line.starts_with("tandem_link_up{") && line.ends_with(" 1");
        Ok(page.lines().filter(is_up).count() == 2)
    };
    cluster.until("the relays' links stand", stand).await.unwrap();
}

/// Whether a new caller and this agent come to hear each other.
async fn is_connected(floor: &Floor, seat: &Seat) -> bool {
    let caller = floor.call(0, seat).await;
    let connected = match seat.phone.wait_call(CONNECTED_MS_MAX).await {
        Ok(agent) => {
            let talk = Talk { caller: caller.clone(), agent };
            talk.heard(CONNECTED_MS_MAX).await == [true; 2]
        }
        Err(_) => false,
    };
    caller.hang_up().await.unwrap();
    connected
}

fn yes_or_no(it: bool) -> &'static str {
    if it { "yes" } else { "no" }
}

// Goal: the table is true for the connections between two nodes.
#[tokio::test(flavor = "multi_thread")]
async fn between_nodes() {
    let rows = ["leader → node", "node → leader", "leader ↔ node"];
    cut_in_turn(rows, ["lon", "fra"], &[CLUSTER_PORT, CONTROL_PORT]).await;
}

// Goal: the table is true for the link between two relays.
#[tokio::test(flavor = "multi_thread")]
async fn between_relays() {
    let rows = ["caller's relay → agent's", "agent's relay → caller's", "relay ↔ relay"];
    cut_in_turn(rows, ["lon", "fra"], &[LINK_PORT]).await;
}

// Goal: the table is true for the way between a host and its carrier.
#[tokio::test(flavor = "multi_thread")]
async fn to_the_carrier() {
    let rows = ["host → carrier", "carrier → host", "host ↔ carrier"];
    cut_in_turn(rows, ["lon", "lon-carrier"], &[]).await;
}

// Goal: the table is true for the way between a host and its phones.
#[tokio::test(flavor = "multi_thread")]
async fn to_the_phones() {
    let rows = ["host → phones", "phones → host", "host ↔ phones"];
    cut_in_turn(rows, ["fra", "fra-phones"], &[]).await;
}
