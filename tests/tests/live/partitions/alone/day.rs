//! A whole day's contacts merge while the majority goes on deciding.
//!
//! Phones would need hours for so many calls, so the test plays them into the journal of a node that is down.

use std::{
    collections::BTreeSet,
    convert::Infallible,
    ops::{ControlFlow, Range},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::Result;
use tandem_chaos::cluster::{Api, CITIES};
use tandem_cluster::{
    alone::{Asked, fact_key},
    calls::leg::{
        Codec, DialogRecord, DialogStage, End, LegRole, MediaDirection, MediaRecord, Protection,
        SdpOrigin, StreamOrigin, Transport,
    },
    command::{AdmitCall, Answered, Command, LegEnd, LegFact, Reply, decode_outcome},
    ids::{GroupId, LegEpoch, LegId, TenantId},
    loading::Loading,
    machine::Machine,
    node::RelayRecord,
};
use tandem_lab::wan::LinkState;
use tandem_node::rpc::{agents_client::AgentsClient, contacts_client::ContactsClient};
use tandem_proto::api::v1 as api;
use tandem_raft_store::Journal;
use tandem_routing::{
    command::{Command as QueueCommand, Readiness},
    name::CallerNumber,
    table::RowChange,
    time::Millis,
};

use super::{
    ALL, FRA, LON,
    books::{check_digests, rows},
    people::{border, open_serving, until_alone, until_merged},
};

const USUAL_CONTACTS: u64 = 3_000;
const CONTACTS_PER_WRITE: u64 = 1_000;
/// The number of the queue `english`.
const CALLED: &str = "9000";
const BASELINE: Duration = Duration::from_secs(4);
/// Lies between two decisions, so that measuring does not take the processor from the merge.
const PAUSE: Duration = Duration::from_millis(5);

/// Lon's copy of the machine, with the changes that its journal does not have yet.
struct Day {
    machine: Machine,
    relay: RelayRecord,
    changes: Vec<RowChange>,
}

impl Day {
    /// Adds so many ended contacts to the journal in a data directory.
    fn play(data: &Path, contacts: u64) {
        let journal = Journal::open(data).unwrap().expect("the killed node has a journal");
        let mut day = Self::load(&journal);
        for number in 1..=contacts {
            day.play_contact(number);
            if number.is_multiple_of(CONTACTS_PER_WRITE) || number == contacts {
                journal.write(day.changes.drain(..).map(|row| (row.key, row.value))).unwrap();
            }
        }
        assert!(day.machine.legs().is_empty(), "a leg is left");
        assert!(day.machine.queue().contacts().is_empty(), "a contact is left");
        journal.close();
    }

    fn load(journal: &Journal) -> Self {
        let (mut loading, facts) = (Loading::new(GroupId(0)), fact_key(0));
        let scanned = journal.scan(&[], |key, value| {
            if key >= facts.as_slice() {
                return ControlFlow::Break(());
            }
            loading.take::<Infallible>(key, value).unwrap();
            ControlFlow::Continue(())
        });
        scanned.unwrap();
        let machine = loading.end::<Infallible>().unwrap();
        let node = machine.stint().expect("the journal has a copy").owner.node;
        let relay = machine.nodes().get(&node).unwrap().relay.clone().expect("lon has a relay");
        Self { machine, relay, changes: Vec::new() }
    }

    /// The copy's time stands still, because a copy that is ahead of the cluster waits with its merge.
    fn decide(&mut self, command: Command) -> Reply {
        let mut asked = vec![Asked { command, idempotency: None, age: Millis(0) }];
        if self.machine.has_work() {
            asked.push(Asked { command: Command::ContinueWork, idempotency: None, age: Millis(0) });
        }
        let now = self.machine.now();
        let mut applied = self.machine.decide_alone(now, asked);
        self.changes.append(&mut applied.changes);
        decode_outcome(applied.outcomes.get(0).unwrap()).unwrap().expect("the copy takes it")
    }

    fn play_contact(&mut self, number: u64) {
        // This also ends her wrap-up, for which no time passes.
        self.decide(Command::Queue(QueueCommand::SetReadiness {
            tenant: TenantId::DEFAULT,
            agent: "amy".parse().unwrap(),
            to: Readiness::Ready,
        }));
        let reply = self.decide(Command::ReserveLegIds { count: 1 });
        let Reply::LegIds { first: caller } = reply else { panic!("no leg id: {reply:?}") };
        let call = AdmitCall {
            leg: caller,
            called: CALLED.parse().unwrap(),
            caller: CallerNumber::new(&format!("+441632960{:03}", number % 1_000)),
            ingress: CITIES[LON].0.parse().unwrap(),
            dialog: self.dialog(caller),
            media: self.media(),
        };
        let reply = self.decide(Command::AdmitCall(Box::new(call)));
        let Reply::CallAdmitted { contact } = reply else { panic!("not admitted: {reply:?}") };
        let rung = self.machine.legs_of(contact).find_map(|leg| match leg.role {
            LegRole::Agent { offer, .. } => Some((leg.id, offer)),
            _ => None,
        });
        let (desk, offer) = rung.unwrap_or_else(|| panic!("amy is not rung for caller {number}"));
        let answered =
            Answered { offer, ring: Millis(0), dialog: self.dialog(desk), media: self.media() };
        self.decide(Command::LegAnswered(self.fact(desk, Box::new(answered))));
        self.decide(Command::LegEnded(self.fact(caller, LegEnd::PeerHungUp)));
        self.decide(Command::LegEnded(self.fact(desk, LegEnd::Done)));
    }

    fn fact<T>(&self, leg: LegId, fact: T) -> LegFact<T> {
        LegFact { leg, epoch: self.machine.legs().get(&leg).unwrap().epoch, fact }
    }

    /// No node ever sees these legs, so lon's own address can stand for every peer.
    fn dialog(&self, leg: LegId) -> DialogRecord {
        let address = self.relay.link.address.clone();
        DialogRecord {
            initiator: End::Peer,
            stage: DialogStage::Confirmed,
            protection: Protection::Plain,
            call_id: leg.to_string(),
            local_uri: format!("sip:{CALLED}@{address}"),
            local_tag: "ours".into(),
            remote_uri: format!("sip:peer@{address}"),
            remote_tag: "theirs".into(),
            remote_target: format!("sip:peer@{address}"),
            route_set: Vec::new(),
            transport: Transport::Udp,
            peer_address: format!("{address}:5060"),
            local_cseq_reserved: 100,
            remote_cseq: Some(1),
            sdp_origin: SdpOrigin { username: "-".into(), session_id: 1, address },
            sdp_version_reserved: 100,
            session_timer: None,
        }
    }

    fn media(&self) -> MediaRecord {
        let now = self.machine.now();
        MediaRecord {
            relay: self.relay.id.clone(),
            local: self.relay.link.clone(),
            remote: Some(self.relay.link.clone()),
            codec: Codec::Pcma,
            payload_type: 8,
            dtmf_payload_type: None,
            direction: MediaDirection::SendReceive,
            origin: StreamOrigin {
                ssrc: 1,
                first_sequence: 1,
                first_timestamp: 1,
                began: now,
                takeovers: 0,
                taken_over: now,
                told_by: LegEpoch(1),
            },
        }
    }
}

/// Makes fay ready and not ready in turn. Returns when each decision was asked for, and how long it took.
async fn keep_deciding(node: Api, is_over: Arc<AtomicBool>) -> Vec<(Instant, Duration)> {
    let mut agents = AgentsClient::new(node.channel());
    let mut decisions: Vec<(Instant, Duration)> = Vec::new();
    while !is_over.load(Ordering::Relaxed) {
        let (name, asked) = ("fay".to_owned(), Instant::now());
        let reply = if decisions.len().is_multiple_of(2) {
            agents.set_ready(api::SetReadyRequest { name, ..<_>::default() }).await
        } else {
            let reason = "training".to_owned();
            agents.set_not_ready(api::SetNotReadyRequest { name, reason, ..<_>::default() }).await
        };
        reply.expect("the majority goes on deciding");
        decisions.push((asked, asked.elapsed()));
        tokio::time::sleep(PAUSE).await;
    }
    decisions
}

fn print_latencies(step: &str, decisions: &[(Instant, Duration)], span: &Range<Instant>) {
    let within = decisions.iter().filter(|(asked, _)| span.contains(asked));
    let mut took: Vec<Duration> = within.map(|(_, took)| *took).collect();
    took.sort_unstable();
    let Some(last) = took.len().checked_sub(1) else {
        return eprintln!("no decision was asked for {step}");
    };
    let [median, high, longest] = [50, 99, 100].map(|percent| took[last * percent / 100]);
    eprintln!(
        "{} decisions {step}: median {median:.1?}, 99th percentile {high:.1?}, maximum {longest:.1?}",
        took.len()
    );
}

/// The contacts that a node has not merged yet; `None` once its stint is over.
async fn unmerged(node: &Api) -> Result<Option<u64>> {
    let stint = node.status_local().await?.as_of.and_then(|as_of| as_of.alone);
    Ok(stint.map(|stint| stint.unmerged_contacts))
}

/// The records in a node's history, and the different ids among them.
async fn count_records(node: &Api) -> Result<[u64; 2]> {
    let mut contacts = ContactsClient::new(node.channel());
    let consistency = api::Consistency::Local as i32;
    let mut request = api::SearchContactsRequest { consistency, ..<_>::default() };
    let (mut records, mut ids) = (0, BTreeSet::<String>::new());
    loop {
        let page = contacts.search(request.clone()).await?.into_inner();
        records += page.records.len() as u64;
        ids.extend(page.records.into_iter().map(|record| record.id));
        if page.next_page_token.is_empty() {
            return Ok([records, ids.len() as u64]);
        }
        request.page_token = page.next_page_token;
    }
}

// Goal: after a long stint, the report and the history of every node have each contact once, and all digests agree. The
// majority goes on deciding during the merge.
#[tokio::test(flavor = "multi_thread")]
async fn a_day_alone_merges() {
    let contacts = std::env::var("TANDEM_CONTACTS").map_or(USUAL_CONTACTS, |text| {
        text.parse::<u64>().expect("TANDEM_CONTACTS is a number of contacts")
    });
    let mut center =
        open_serving(&[LON], &[("amy", LON, "english"), ("fay", FRA, "english")]).await;
    let fra = center.lab.cluster.api(FRA).unwrap();
    border(&center, LON, LinkState::Down);
    until_alone(&center, "after the cut", LON).await;
    let away = async || Ok(fra.status_local().await?.away_sites.len());
    center.until_shows("the majority counts lon as away", 1_usize, away).await;

    center.lab.cluster.kill_node(LON).unwrap();
    let data = center.lab.cluster.places()[LON].dir.join("data");
    tokio::task::spawn_blocking(move || Day::play(&data, contacts)).await.unwrap();
    center.lab.cluster.start_node(LON).unwrap();
    until_alone(&center, "after its restart", LON).await;
    let lon = center.lab.cluster.api(LON).unwrap();
    let mut left = unmerged(&lon).await.unwrap().expect("lon is still alone");
    assert!(left >= contacts, "lon has {left} contacts to merge, and {contacts} were played");

    let (began, is_over) = (Instant::now(), Arc::new(AtomicBool::new(false)));
    let deciding = tokio::spawn(keep_deciding(fra.clone(), Arc::clone(&is_over)));
    tokio::time::sleep(BASELINE).await;
    let repaired = Instant::now();
    border(&center, LON, LinkState::Up);
    // Only a standstill fails, so that a slow machine still prints its times.
    while left > 0 {
        let before = left;
        let has_moved = async || {
            left = unmerged(&lon).await?.unwrap_or(0);
            Ok(left < before)
        };
        center.until_shows("the cluster has more of lon's contacts", true, has_moved).await;
    }
    let all_in = Instant::now();
    center.until_shows("lon's stint is over", None, async || unmerged(&lon).await).await;
    until_merged(&center, &ALL).await;
    let merged = Instant::now();
    is_over.store(true, Ordering::Relaxed);
    let decisions = deciding.await.unwrap();

    eprintln!(
        "the facts of {contacts} contacts were in {:.1?} after the repair",
        all_in - repaired
    );
    eprintln!("the merge was over {:.1?} after the repair", merged - repaired);
    print_latencies("before the repair", &decisions, &(began..repaired));
    // The whole merge includes the idle wait for a steady link, which flatters its percentiles.
    print_latencies("until all facts were in", &decisions, &(repaired..all_in));
    print_latencies("during the whole merge", &decisions, &(repaired..merged));

    for node in ALL {
        let (site, client) = (CITIES[node].0, center.lab.cluster.api(node).unwrap());
        let figures = async || {
            let report = center.run_at(node, "stats --by all")?;
            let sum = |figure: &str| -> u64 {
                rows(&report, "queues").map(|row| row[figure].as_u64().unwrap()).sum()
            };
            Ok(["offered", "answered", "handled"].map(sum))
        };
        center
            .until_shows(&format!("{site} reports each contact once"), [contacts; 3], figures)
            .await;
        let records = async || count_records(&client).await;
        center.until_shows(&format!("{site} has each record once"), [contacts; 2], records).await;
    }
    check_digests(&center).await;
    center.close().await;
}
