//! SIPp plays carriers and agents' phones: programs that are not ours judge SIP, and a capture of the
//! network judges the audio.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use tandem_chaos::{
    center::{self, AgentSetup, PASSWORD, QueueSetup},
    cluster::LocalCluster,
    targets,
};

use crate::support::{Lab, NUMBER, QUEUE, Spawned, until};

const SITES: usize = 3;
/// Agents of a site who have the skill.
const AGENTS: usize = 10;
/// Calls that come in at a site.
const CALLS: usize = 100;
/// Port of a site's agents.
const PHONE_PORT: u16 = 6100;
/// First byte of every payload: who said it.
const CALLER_SAYS: u8 = 0xC1;
const AGENT_SAYS: u8 = 0xA7;
/// Bytes of 20 ms of G.711.
const FRAME: usize = 160;
/// Frames of the spoken files: a minute, longer than any call.
const FRAMES: u16 = 3_000;
/// How many of the packets that one side sent the other must get, in percent.
const HEARD_MIN: usize = 99;
/// Frames of an agent that may be over when the caller is connected: it begins to send before its answer has arrived.
const FIRST_MAX: u16 = 10;

/// Agents with the skill, and one at each site without it: a decoy.
fn agents() -> Vec<AgentSetup> {
    let agent = |site: usize, index: usize| AgentSetup {
        name: format!("site{site}agent{index:02}"),
        site,
        skills: vec![("english".to_owned(), if index < AGENTS { 5 } else { 2 })],
        queues: vec![QUEUE.to_owned()],
    };
    (0..SITES).flat_map(|site| (0..=AGENTS).map(move |index| agent(site, index))).collect()
}

fn phone_address(cluster: &LocalCluster, site: usize) -> String {
    let [a, b, c, _] = cluster.plan().sites[site].address.octets();
    format!("{a}.{b}.{c}.100")
}

fn trunk_address(cluster: &LocalCluster, site: usize) -> String {
    let [a, b, _, _] = cluster.plan().sites[site].address.octets();
    format!("{a}.{b}.9.{}", site + 1)
}

/// SIPp at `address`, against the node of a site.
fn sipp(cluster: &LocalCluster, dir: &Path, site: usize, address: &str) -> Command {
    let mut command = Command::new("sipp");
    command
        .arg(cluster.sip(site).to_string())
        .args(["-i", address, "-mi", address, "-nostdin", "-timeout_error", "-trace_err"])
        .current_dir(dir)
        .stdin(Stdio::null());
    command
}

fn spawn(mut command: Command, dir: &Path, name: &str) -> Spawned {
    let said = File::create(dir.join(format!("{name}.out"))).unwrap();
    command.stdout(said.try_clone().unwrap()).stderr(said);
    Spawned(command.spawn().expect("sipp is installed: cargo xtask setup"))
}

fn wait(running: &mut Spawned, dir: &Path, name: &str) {
    let status = running.0.wait().unwrap();
    let tail = || {
        let said = fs::read_to_string(dir.join(format!("{name}.out"))).unwrap_or_default();
        said.lines()
            .rev()
            .take(60)
            .collect::<Vec<_>>()
            .into_iter()
            .rev()
            .collect::<Vec<_>>()
            .join("\n")
    };
    assert!(status.success(), "{name} ended with {status}:\n{}", tail());
}

/// A minute of frames that say who spoke and which frame it is.
fn speech(says: u8) -> Vec<u8> {
    let frame = |index: u16| {
        let [high, low] = index.to_be_bytes();
        let mut frame = vec![says; FRAME];
        frame[1] = high;
        frame[2] = low;
        frame
    };
    (0..FRAMES).flat_map(frame).collect()
}

fn write_files(dir: &Path) {
    for (name, text) in [
        ("register.xml", include_str!("sipp/register.xml")),
        ("caller.xml", include_str!("sipp/caller.xml")),
        ("agent.xml", include_str!("sipp/agent.xml")),
    ] {
        fs::write(dir.join(name), text).unwrap();
    }
    fs::write(dir.join("caller.ul"), speech(CALLER_SAYS)).unwrap();
    fs::write(dir.join("agent.ul"), speech(AGENT_SAYS)).unwrap();
    for site in 0..SITES {
        let mut lines = String::from("SEQUENTIAL\n");
        for agent in agents().iter().filter(|agent| agent.site == site) {
            let name = &agent.name;
            lines += &format!("{name};[authentication username={name} password={PASSWORD}]\n");
        }
        fs::write(dir.join(format!("agents{site}.csv")), lines).unwrap();
    }
}

fn register(cluster: &LocalCluster, dir: &Path, site: usize) {
    let address = phone_address(cluster, site);
    let mut command = sipp(cluster, dir, site, &address);
    let (port, count) = (PHONE_PORT.to_string(), (AGENTS + 1).to_string());
    let list = format!("agents{site}.csv");
    command.args(["-auth_uri", "tandem"]);
    command.args([
        "-sf",
        "register.xml",
        "-inf",
        &list,
        "-p",
        &port,
        "-m",
        &count,
        "-timeout",
        "30s",
    ]);
    let name = format!("register{site}");
    wait(&mut spawn(command, dir, &name), dir, &name);
}

fn answer(cluster: &LocalCluster, dir: &Path, site: usize) -> Spawned {
    let mut command = sipp(cluster, dir, site, &phone_address(cluster, site));
    let (port, log) = (PHONE_PORT.to_string(), format!("served{site}.log"));
    command.args(["-sf", "agent.xml", "-p", &port, "-trace_logs", "-log_file", &log]);
    spawn(command, dir, &format!("agents{site}"))
}

fn call(cluster: &LocalCluster, dir: &Path, site: usize) -> Spawned {
    let mut command = sipp(cluster, dir, site, &trunk_address(cluster, site));
    let (count, site_key) = (CALLS.to_string(), site.to_string());
    // Ten calls in three seconds from each of three sites.
    command.args(["-sf", "caller.xml", "-p", "5060", "-s", NUMBER, "-key", "site", &site_key]);
    command.args(["-m", &count, "-r", "10", "-rp", "3000", "-timeout", "240s"]);
    spawn(command, dir, &format!("callers{site}"))
}

fn capture(cluster: &LocalCluster, file: &Path) -> Spawned {
    let [a, b, _, _] = cluster.plan().sites[0].address.octets();
    // Only what begins or ends at callers and agents, and no SIP.
    let agents: Vec<String> = (0..SITES).map(|site| phone_address(cluster, site)).collect();
    let filter = format!(
        "udp and (net {a}.{b}.9.0/24 or host {}) and not port 5060 and not port {PHONE_PORT}",
        agents.join(" or host ")
    );
    let child = Command::new("dumpcap")
        .args(["-q", "-i", "lo", "-s", "96", "-B", "128", "-f", &filter, "-w"])
        .arg(file)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("dumpcap is installed: cargo xtask setup");
    Spawned(child)
}

fn interrupt(running: &mut Spawned) {
    let pid = running.0.id().to_string();
    assert!(Command::new("kill").args(["-INT", &pid]).status().unwrap().success());
    running.0.wait().unwrap();
}

/// One RTP packet of the capture.
struct Packet {
    target: (String, u16),
    ssrc: String,
    says: u8,
    frame: u16,
}

fn packets(file: &Path) -> Vec<Packet> {
    let output = Command::new("tshark")
        .args(["-n", "-r"])
        .arg(file)
        .args(["-T", "fields", "-e", "ip.dst"])
        .args(["-e", "udp.dstport", "-e", "udp.payload", "-Y", "udp.length > 100"])
        .output()
        .expect("tshark is installed: cargo xtask setup");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines().filter_map(packet).collect()
}

fn packet(line: &str) -> Option<Packet> {
    let fields: Vec<&str> = line.split('\t').collect();
    let [target, target_port, payload] = fields[..] else { return None };
    let byte = |index: usize| u8::from_str_radix(payload.get(index * 2..index * 2 + 2)?, 16).ok();
    // RFC 3550 section 5.1: version 2, then 12 bytes of header.
    if byte(0)? != 0x80 {
        return None;
    }
    Some(Packet {
        target: (target.to_owned(), target_port.parse().ok()?),
        ssrc: payload.get(16..24)?.to_owned(),
        says: byte(12)?,
        frame: u16::from_be_bytes([byte(13)?, byte(14)?]),
    })
}

/// Callers are at 127.x.9.y, agents at 127.x.y.100.
fn is_caller(address: &str) -> bool {
    address.split('.').nth(2) == Some("9")
}

fn is_agent(address: &str) -> bool {
    address.ends_with(".100")
}

/// Whom each agent served: caller's number, agent's name.
fn served(dir: &Path) -> Vec<(String, String)> {
    let mut served = Vec::new();
    for site in 0..SITES {
        let log = fs::read_to_string(dir.join(format!("served{site}.log"))).unwrap_or_default();
        for line in log.lines().filter_map(|line| line.split_once("served ")) {
            let mut words = line.1.split_ascii_whitespace().map(str::to_owned);
            served.push((words.next().unwrap(), words.next().unwrap()));
        }
    }
    served
}

/// What one side heard of the other.
#[derive(Debug)]
struct Heard {
    calls: usize,
    /// Frames from the first to the last that was heard in each call.
    sent: usize,
    /// Those of them that were heard.
    got: usize,
    /// Which frame came first, in the middle one of the calls.
    first: u16,
}

impl Heard {
    fn of(packets: &[Packet], says: u8, is_listener: fn(&str) -> bool) -> Self {
        let mut calls: BTreeMap<(&(String, u16), &str), BTreeSet<u16>> = BTreeMap::new();
        for it in packets.iter().filter(|it| it.says == says && is_listener(&it.target.0)) {
            calls.entry((&it.target, &it.ssrc)).or_default().insert(it.frame);
        }
        let ends = |call: &BTreeSet<u16>| (*call.first().unwrap(), *call.last().unwrap());
        let length = |call| usize::from(ends(call).1 - ends(call).0) + 1;
        let mut firsts: Vec<u16> = calls.values().map(|call| ends(call).0).collect();
        firsts.sort_unstable();
        Self {
            calls: calls.len(),
            sent: calls.values().map(length).sum(),
            got: calls.values().map(BTreeSet::len).sum(),
            first: firsts.get(firsts.len() / 2).copied().unwrap_or(u16::MAX),
        }
    }
}

// Goal: 300 calls of SIPp, ten a second over three nodes into one queue with 30 agents of SIPp: all
// complete, at least a hundred between sites, each by one agent with the skill; once they hear each other, each side
// gets at least 99 % of the packets that the other one sent, by a capture, and callers hear the agent from the first words.
#[tokio::test(flavor = "multi_thread")]
async fn sipp_plays_callers_and_agents() {
    // With the default settings: SIPp 3.6 looks only at the first challenge, and knows MD5.
    let lab = Lab::start().await;
    let cluster = &lab.cluster;
    let dir: PathBuf = cluster.plan().dir.join("sipp");
    fs::create_dir_all(&dir).unwrap();
    write_files(&dir);
    let queues = [QueueSetup::new(QUEUE, NUMBER, "english>=3")];
    center::configure(cluster, &queues, &agents()).await.unwrap();
    for site in 0..SITES {
        register(cluster, &dir, site);
    }
    let file = dir.join("audio.pcapng");
    let mut capture = capture(cluster, &file);
    until("the capture begins", async || file.exists().then_some(())).await;
    let phones: Vec<Spawned> = (0..SITES).map(|site| answer(cluster, &dir, site)).collect();
    center::log_in(cluster, &agents()).await.unwrap();
    let mut callers: Vec<Spawned> = (0..SITES).map(|site| call(cluster, &dir, site)).collect();
    for (site, running) in callers.iter_mut().enumerate() {
        let name = format!("callers{site}");
        tokio::task::block_in_place(|| wait(running, &dir, &name));
    }
    let are_over = async || Ok(cluster.api(0)?.contacts().await?.is_empty());
    cluster.until("all calls are over", are_over).await.unwrap();
    interrupt(&mut capture);
    drop(phones);

    let served = served(&dir);
    let distinct: BTreeSet<&String> = served.iter().map(|(caller, _)| caller).collect();
    assert_eq!((served.len(), distinct.len()), (SITES * CALLS, SITES * CALLS), "twice, or never");
    let decoy = format!("agent{AGENTS:02}");
    assert!(
        served.iter().all(|(_, agent)| !agent.ends_with(&decoy)),
        "delivered without the skill"
    );
    let crossing = served.iter().filter(|(caller, agent)| {
        let from = caller.strip_prefix("+44163").and_then(|rest| rest.get(..1)).unwrap();
        !agent.starts_with(&format!("site{from}agent"))
    });
    let crossing = crossing.count();

    let packets = packets(&file);
    let callers = Heard::of(&packets, AGENT_SAYS, is_caller);
    // Callers speak in the queue too, where nobody hears: their first frame that an agent heard says nothing.
    let agents = Heard::of(&packets, CALLER_SAYS, is_agent);
    println!(
        "300 calls of SIPp: {crossing} between sites; callers heard {callers:?}, agents heard {agents:?}"
    );
    assert!(crossing >= 100, "only {crossing} calls crossed sites");
    for (who, heard) in [("callers", &callers), ("agents", &agents)] {
        assert!(
            heard.calls >= SITES * CALLS,
            "{who} heard the other side in {} calls",
            heard.calls
        );
        assert!(heard.got * 100 >= heard.sent * HEARD_MIN, "{who}: {heard:?}");
    }
    let [missed_ms, target_ms] = [callers.first, FIRST_MAX].map(|frames| 20 * u64::from(frames));
    targets::check_ms("callers miss of the agent's first words", missed_ms, target_ms).unwrap();
    lab.end();
}
