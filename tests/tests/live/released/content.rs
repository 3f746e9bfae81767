//! The center whose data a released program leaves behind as samples: something in every table.

use std::{collections::BTreeMap, fs, net::SocketAddr, path::Path, sync::Arc};

use serde_json::{Value, json as value};
use tandem_chaos::{
    center::{self, AgentSetup, PASSWORD},
    cluster::{CITIES, Loopback, Plan, Timing},
};
use tandem_node::{
    cluster::replica::Replica,
    rpc::{contacts_client::ContactsClient, queues_client::QueuesClient},
};
use tandem_phone::{AnswerPolicy, Call, CallPlan, Caller, Vanish, World, WorldOptions};
use tandem_proto::api::v1::{AddContactRequest, RetireQueueRequest};
use tandem_raft_store::StoppedStore;

use super::{BLOCK, Release, reading, tar};
use crate::{
    configuration::json,
    support::{Block, Lab, PATIENCE_MS},
};

/// Claims that wait: more than one log entry can move, and with what else happens more entries than lie between two
/// comparisons of digests.
pub(super) const CLAIMS: usize = 500;
/// The key under which the first of them came in.
pub(super) const KEY: &str = "released";
/// Tables without a row here: events are history, not state, and rows are converted behind an upgrade only.
const EMPTY: [&str; 2] = ["Feed", "Conversion"];
/// Where the table numbers stand.
const TABLES: &str = include_str!("../../../../crates/routing/src/table/row.rs");

/// Sites of the samples' cluster; the first node has the data.
pub(super) fn sites(dir: &Path, programs: &Path, block: u8, count: usize) -> Plan {
    Plan::sites(dir, programs, [127, block], &CITIES[..count], Arc::new(Loopback))
}

/// The carrier that takes calls to who is called back.
pub(super) fn carrier() -> SocketAddr {
    SocketAddr::from(([127, BLOCK, 9, 200], 5060))
}

/// Lets nodes call back who was promised that.
pub(super) fn call_out(lab: &Lab) {
    lab.set("calls_max", &format!("calls_to = \"{}\"\ncalls_max", carrier()));
}

/// Two nodes of these programs that answer and belong to no cluster yet. Their trunk can call callers back.
pub(super) async fn two_new_nodes(programs: &Path) -> Lab {
    let block = Block::take();
    let carrier = SocketAddr::from(([127, block.number, 9, 200], 5060));
    // A node that is lost on a busy machine would change the answers.
    let timing = Timing { lease_ms: 10_000, lease_margin_ms: 1_000, ..Timing::BETWEEN_CITIES };
    let plan = |dir: &Path, block| Plan { timing, ..sites(dir, programs, block, 2) };
    let mut lab = Lab::prepare_at(block, plan);
    lab.set("calls_max", &format!("calls_to = \"{carrier}\"\ncalls_max"));
    for node in 0..2 {
        lab.cluster.start_node(node).unwrap();
    }
    for node in 0..2 {
        lab.cluster.until_answers(node).await.unwrap();
    }
    lab
}

pub(super) fn agents(names: &[&str]) -> Vec<AgentSetup> {
    let agent = |name: &&str| AgentSetup {
        name: (*name).to_owned(),
        site: 0,
        skills: Vec::new(),
        queues: Vec::new(),
    };
    names.iter().map(agent).collect()
}

/// Writes all samples of a release.
pub(super) async fn write(release: &Release) {
    let block = Block::free(BLOCK).expect("another run uses the samples' addresses");
    let mut lab = Lab::prepare_at(block, |dir, block| sites(dir, release.programs(), block, 1));
    call_out(&lab);
    lab.keep_little();
    lab.cluster.found().await.unwrap();
    configure(&lab);
    let world = World::start(WorldOptions::default()).await.unwrap();
    let calls = fill(&lab, &world).await;
    for (words, file) in reading::FILES {
        let output = lab.tandem(&[0], words);
        assert!(output.status.success(), "{words:?}: {output:?}");
        fs::write(release.file(file), output.stdout).unwrap();
    }
    json(&lab, &[0], &["cluster", "backup", "backup"]);
    for call in calls {
        call.vanish(Vanish::Silently).await.unwrap();
    }
    die_at_work(&mut lab).await;

    let dir = lab.cluster.plan().dir.clone();
    let what = ["certs", "lon/data", "lon/data-backups"];
    tar("--create", &release.file("store.tar.gz"), &dir, &what);
    let tables = tables(&dir.join("lon/data"));
    for (table, number) in table_numbers().filter(|(table, _)| !EMPTY.contains(table)) {
        assert!(tables.contains_key(&number), "{table} has no row: {tables:?}");
    }
    let data = reading::inspect(&lab);
    lab.cluster.start_node(0).unwrap();
    reading::until_settled(&lab).await;
    let node = value!({ "tables": tables, "inspect": data, "readings": reading::all(&lab) });
    fs::write(release.file("node.json"), serde_json::to_string_pretty(&node).unwrap()).unwrap();
    lab.cluster.stop_node(0).unwrap();
    reading::restore(&mut lab).await;
    let backup = value!({ "readings": reading::all(&lab) });
    fs::write(release.file("backup.json"), serde_json::to_string_pretty(&backup).unwrap()).unwrap();
    lab.end();
}

/// The node is killed while claims go to another queue: some have gone, and its work list has the others.
async fn die_at_work(lab: &mut Lab) {
    let work = table_numbers().find(|(name, _)| *name == "Work").unwrap().1;
    let mut from = "claims".to_owned();
    loop {
        let to = format!("{from}-on");
        json(lab, &[0], &["queue", "put", &to, "--tenant", "acme"]);
        let api = lab.cluster.api(0).unwrap();
        // Connected before: the rest of the work begins within milliseconds.
        api.status().await.unwrap();
        let tenant = "acme".to_owned();
        let retire = RetireQueueRequest { name: from, to: to.clone(), tenant, ..<_>::default() };
        QueuesClient::new(api.channel()).retire(retire).await.unwrap();
        lab.cluster.kill_site(0).unwrap();
        if tables(&lab.cluster.places()[0].dir.join("data")).contains_key(&work) {
            return;
        }
        lab.cluster.start_node(0).unwrap();
        lab.cluster.until_up(&[0]).await.unwrap();
        from = to;
    }
}

/// Names and numbers of all tables.
fn table_numbers() -> impl Iterator<Item = (&'static str, u8)> {
    let (_, from) = TABLES.split_once("pub enum TableTag {").unwrap();
    let lines = from.split_once("\n}").unwrap().0.lines();
    let table = |line: &'static str| {
        let (name, number) = line.trim().strip_suffix(',')?.split_once(" = ")?;
        Some((name, number.parse().ok()?))
    };
    lines.filter_map(table)
}

/// How many rows each table has in a directory that no node runs on.
pub(super) fn tables(dir: &Path) -> BTreeMap<u8, usize> {
    let mut tables = BTreeMap::new();
    for (key, _) in StoppedStore::<Replica>::open(dir).unwrap().machine.0.stored_rows() {
        // Behind the group (docs/changing-later.md).
        *tables.entry(key[2]).or_default() += 1;
    }
    tables
}

fn configure(lab: &Lab) {
    let own = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/live/released");
    // Who serves another tenant's queue does so once that exists.
    for (file, tenant) in [("center", "default"), ("acme", "acme"), ("center", "default")] {
        let file = own.join(format!("{file}.toml"));
        let apply = ["config", "apply", file.to_str().unwrap(), "--yes", "--comment", "samples"];
        json(lab, &[0], &[&apply[..], &["--author", "tests", "--tenant", tenant]].concat());
    }
    let password = lab.cluster.plan().dir.join("password");
    fs::write(&password, PASSWORD).unwrap();
    for agent in ["amy", "bob", "dan"] {
        json(lab, &[0], &["agent", "password", agent, "--file", password.to_str().unwrap()]);
    }
    json(lab, &[0], &["callers", "add", "gold", "+441632960002", "+44163297*"]);
    json(lab, &[0], &["callers", "add", "annoying", "+441632960666"]);
    // Figures of who has left are in a table of their own at once, others' when their quarter of an hour is over.
    json(lab, &[0], &["agent", "put", "finn", "--site", "lon"]);
    for step in ["login", "logout", "remove"] {
        json(lab, &[0], &["agent", step, "finn"]);
    }
    let plan = ["rebalance", "apply", "--weight", "par=40", "--steps", "2", "--every", "3600"];
    json(lab, &[0], &[&plan[..], &["--yes"]].concat());
}

/// People talk, wait, have left, rest and write; returns the calls that go on.
async fn fill(lab: &Lab, world: &World) -> Vec<Call> {
    let policy = AnswerPolicy::answer_after(100);
    let setups = agents(&["amy", "bob", "dan"]);
    let phones = center::phones(&lab.cluster, world, &setups, &policy).await.unwrap();
    phones[2].set_policy(AnswerPolicy::decline()).await.unwrap();
    let trunk = center::trunk(&lab.cluster, world, 0).await.unwrap();

    // Amy has after-contact work, and one caller knows her. Dan refuses the next caller, whom Bob takes.
    json(lab, &[0], &["agent", "login", "amy"]);
    let first = call(&trunk, "8000", 1).await;
    let desk = phones[0].wait_call(PATIENCE_MS).await.unwrap();
    first.wait_hears_more(desk.sender_tag(), 50, PATIENCE_MS).await.unwrap();
    first.hang_up().await.unwrap();
    first.wait_ended(PATIENCE_MS).await.unwrap();
    json(lab, &[0], &["agent", "login", "dan"]);
    let talks = call(&trunk, "8000", 2).await;
    phones[2].wait_call(PATIENCE_MS).await.unwrap().wait_ended(PATIENCE_MS).await.unwrap();
    json(lab, &[0], &["agent", "login", "bob"]);
    let desk = phones[1].wait_call(PATIENCE_MS).await.unwrap();
    talks.wait_hears_more(desk.sender_tag(), 50, PATIENCE_MS).await.unwrap();

    // One waits, one is called back, one gave up, and one is lost and has a place for when they call again.
    let waits = call(&trunk, "8000", 3).await;
    let promised = call(&trunk, "8100", 4).await;
    json(lab, &[0], &["contact", "callback", &contact_of(lab, 4).unwrap()]);
    promised.wait_ended(PATIENCE_MS).await.unwrap();
    let leaves = call(&trunk, "8000", 5).await;
    leaves.hang_up().await.unwrap();
    leaves.wait_ended(PATIENCE_MS).await.unwrap();
    let lost = call(&trunk, "8100", 6).await;
    lost.vanish(Vanish::Answering481).await.unwrap();

    // Cleo has a chat and is offered another one; a third and a letter wait.
    json(lab, &[0], &["agent", "login", "eve", "--not-ready", "training"]);
    json(lab, &[0], &["agent", "login", "cleo"]);
    let add = |to, channel| {
        let add = ["contact", "add", "--to", to, "--channel", channel, "--from", "web-4711"];
        json(lab, &[0], &add)["id"].as_str().unwrap().to_owned()
    };
    let chat = add("8100", "chat");
    json(lab, &[0], &["contact", "accept", &chat, "--agent", "cleo"]);
    for (to, channel) in [("8100", "chat"), ("8100", "chat"), ("letters", "email")] {
        add(to, channel);
    }
    let claims = lab.cluster.api(0).unwrap().channel();
    for number in 0..CLAIMS {
        let key = if number == 0 { KEY.to_owned() } else { String::new() };
        ContactsClient::new(claims.clone()).add(claim(key)).await.unwrap();
    }
    let is_missed = async || Ok(contact_of(lab, 6).is_none());
    lab.cluster.until("the lost caller is missed", is_missed).await.unwrap();
    vec![talks, desk, waits]
}

/// The live contact of a caller.
pub(super) fn contact_of(lab: &Lab, caller: u32) -> Option<String> {
    let contacts = json(lab, &[0], &["contact", "list"]);
    let is_theirs = |row: &&Value| row["caller"].as_str().unwrap().ends_with(&format!("0{caller}"));
    let found = contacts["contacts"].as_array().unwrap().iter().find(is_theirs)?;
    Some(found["id"].as_str().unwrap().to_owned())
}

pub(super) async fn call(trunk: &Caller, number: &str, caller: u32) -> Call {
    let plan = CallPlan::to(number).from(&format!("+44163296000{caller}"));
    let call = trunk.call(plan).await.unwrap();
    call.wait_established(PATIENCE_MS).await.unwrap();
    call
}

/// A claim in writing.
pub(super) fn claim(idempotency_key: String) -> AddContactRequest {
    AddContactRequest {
        to: "8200".to_owned(),
        channel: "email".to_owned(),
        from: "web-4712".to_owned(),
        tenant: "acme".to_owned(),
        idempotency_key,
        ..<_>::default()
    }
}
