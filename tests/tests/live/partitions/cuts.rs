//! Cuts each kind of connection in turn, and compares what people notice with the table in `failures.md`.

use std::time::{Duration, Instant};

use tandem_chaos::cluster::{CLUSTER_PORT, CONTROL_PORT, LINK_PORT};
use tandem_lab::wan::{Filter, LinkSettings, LinkState};

use super::seats::{Seat, Talk, hears, open};
use crate::support::{Center, PATIENCE_MS, check_pause, get};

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
    let center = open().await;
    let seats = Seat::at_sites(&center, &[1; 6]).await;
    // A phone that lives through a cut registers elsewhere, so each round switches on two fresh ones.
    for seat in &seats {
        seat.phone.power_off().await.unwrap();
    }
    let ways = [&[(one, other)][..], &[(other, one)], &[(one, other), (other, one)]];
    let mut seen = Vec::new();
    for ((row, ways), seats) in rows.iter().zip(ways).zip(seats.chunks(2)) {
        center.lab.cluster.until_up(&[0, 1, 2]).await.unwrap();
        center.lab.lead_at(0).await;
        until_links_stand(&center).await;
        for seat in seats {
            seat.phone.power_on().await.unwrap();
            seat.phone.wait_registered_at(center.lab.cluster.sip(1), PATIENCE_MS).await.unwrap();
        }
        let talk = seats[0].talks(&center, 0).await;
        ways.iter().for_each(|(from, to)| center.lab.way(from, to, &cut));
        tokio::time::sleep(SETTLED).await;
        let [caller, agent, new_call] = promised(row);
        let (caller, agent) = tokio::join!(
            happens(row, caller, HEARD_MS_MAX, hears(&talk.caller, &talk.agent)),
            happens(row, agent, HEARD_MS_MAX, hears(&talk.agent, &talk.caller)),
        );
        let new_call = is_connected(&center, &seats[1], row, new_call).await;
        let [caller, agent, new_call] = [caller, agent, new_call].map(yes_or_no);
        seen.push(format!("|{row}|{caller}|{agent}|{new_call}|"));
        ways.iter().for_each(|(from, to)| center.lab.way(from, to, &LinkSettings::default()));
        talk.goes_on().await;
        eprintln!("{row}: the longest gap was {} ms", talk.gap_ms_max().await);
        talk.is_ended_by(&talk.caller).await;
    }
    assert!(seen.iter().all(|row| PAGE.contains(row)), "failures.md must say {seen:#?}");
    center.close().await;
}

/// The round before may have left the audio on a detour, where a cut would not touch it.
async fn until_links_stand(center: &Center) {
    let cluster = &center.lab.cluster;
    let stand = async || {
        let (_, page) = get(cluster.relay_metrics(0), "/metrics")?;
        let is_up = |line: &&str| line.starts_with("tandem_link_up{") && line.ends_with(" 1");
        Ok(page.lines().filter(is_up).count() == 2)
    };
    cluster.until("the relays' links stand", stand).await.unwrap();
}

/// The three answers in a row of the table.
fn promised(row: &str) -> [&'static str; 3] {
    let (_, rest) = PAGE.split_once(&format!("|{row}|")).expect("failures.md has the row");
    let mut cells = rest.split('|');
    [(); 3].map(|()| cells.next().unwrap())
}

/// What the table promises is awaited with patience, and its time is a target. What it denies is watched for that time.
async fn happens(
    row: &str,
    promised: &str,
    target_ms: u64,
    event: impl Future<Output = bool>,
) -> bool {
    if promised != "yes" {
        return tokio::time::timeout(Duration::from_millis(target_ms), event).await == Ok(true);
    }
    let began = Instant::now();
    let has_happened = event.await;
    if has_happened {
        check_pause(row, u64::try_from(began.elapsed().as_millis()).unwrap(), target_ms);
    }
    has_happened
}

/// Whether a new caller and this agent come to hear each other.
async fn is_connected(center: &Center, seat: &Seat, row: &str, promised: &str) -> bool {
    let caller = seat.is_called(center, 0).await;
    let mut agent = None;
    let rings = async {
        agent = seat.phone.wait_call(PATIENCE_MS).await.ok();
        agent.is_some()
    };
    let mut connected = happens(row, promised, CONNECTED_MS_MAX, rings).await;
    if let Some(agent) = agent {
        let talk = Talk { caller: caller.clone(), agent };
        let both_hear = async { talk.heard().await == [true; 2] };
        connected = happens(row, promised, CONNECTED_MS_MAX, both_hear).await;
    }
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
