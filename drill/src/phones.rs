//! Test phones on this host: one caller, and the agents of some test lines.

use std::{
    fmt,
    net::{IpAddr, SocketAddr, TcpListener, UdpSocket},
    ops::RangeInclusive,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
};

use anyhow::{Context, Result};
use futures_util::future::join_all;
use tandem_phone::{
    AnswerPolicy, AudioConfig, Call, CallPlan, CallReport, Caller, CallerConfig, Encryption,
    EndCause, KeepAlive, Phone, PhoneConfig, Server, Transport, World, WorldOptions,
};

pub use tandem_phone::Tls;

use crate::{
    check::{AgentFacts, AgentLeg, CallerLeg, Evidence},
    record::{CallerFacts, Recorder},
    report::TestCall,
};

/// The phones and the caller try their next node after so long without an answer, as carriers do.
const FAILOVER_MS: u64 = 1_000;
/// The same after a 100 Trying: a node may die just after it has sent that.
const PROGRESS_MS: u64 = 4_000;
const REGISTER_MS_MAX: u64 = 5_000;
/// Both ends of a call in a sound cluster hear each other within this time.
pub(crate) const CONNECT_MS_MAX: u64 = 5_000;
/// A report lists a few hundred pauses, and the jitter of a long drill must not fill that list.
const GAP_MS_MIN: u64 = 150;
const LEAVE_MS_MAX: u64 = 1_500;

/// A node as phones and carriers see it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Door {
    pub node: String,
    pub sip: SocketAddr,
    /// The phones that register here never turn to another node, so they stay with a site that serves alone.
    pub keeps_phones: bool,
}

/// A test queue. Its name is also its number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    pub name: String,
    /// Each with the index of the door at which their phone registers first.
    pub agents: Vec<(String, usize)>,
}

/// Where the phones stand, and how they prove themselves.
#[derive(Clone)]
pub struct Setup {
    /// The node on whose host they run.
    pub host: String,
    pub address: IpAddr,
    pub ports: RangeInclusive<u16>,
    pub doors: Vec<Door>,
    /// With it the doors are ports for SIP over TLS, and all audio is SRTP.
    pub tls: Option<Tls>,
    /// Stands before an agent's name in the user of their phone.
    pub user_prefix: String,
    pub proof_header: &'static str,
    /// The proof for a number, and the password for a user.
    pub secret_of: Arc<dyn Fn(&str) -> String + Send + Sync>,
}

impl fmt::Debug for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Setup").field("host", &self.host).finish_non_exhaustive()
    }
}

impl Setup {
    /// All doors, beginning with this one.
    fn doors_from(&self, first: usize) -> Vec<Server> {
        let doors = self.doors.iter().cycle().skip(first).take(self.doors.len());
        doors.map(|door| Server { address: door.sip, transport: self.transport() }).collect()
    }

    const fn transport(&self) -> Transport {
        if self.tls.is_some() { Transport::Tls } else { Transport::Udp }
    }

    fn audio(&self) -> AudioConfig {
        let encryption = if self.tls.is_some() { Encryption::Always } else { Encryption::Never };
        AudioConfig { encryption, ..AudioConfig::default() }
    }

    /// What to check when the phones get no answer from a node.
    const fn ports_to_check(&self) -> &'static str {
        if self.tls.is_some() {
            "A firewall may block SIP over TLS between them, or the certificate of its [sip] tls may be out of date."
        } else {
            "A firewall may block SIP between them, or [drill] ports on that host."
        }
    }

    fn node_at(&self, sip: SocketAddr) -> String {
        // A node opens connections from other ports than its own.
        let door = self.doors.iter().find(|door| door.sip == sip);
        let door = door.or_else(|| self.doors.iter().find(|door| door.sip.ip() == sip.ip()));
        door.map_or_else(|| sip.to_string(), |door| door.node.clone())
    }

    /// An odd port from the top, far from those that audio takes first.
    fn free_address(&self) -> Result<SocketAddr> {
        let mut all = self.ports.clone().rev().filter(|port| port % 2 == 1);
        let port = all.find(|port| {
            let at = (self.address, *port);
            UdpSocket::bind(at).is_ok() && (self.tls.is_none() || TcpListener::bind(at).is_ok())
        });
        let port = port.with_context(|| {
            format!(
                "no port of [drill] ports is free at {} on the host of {}",
                self.address, self.host
            )
        })?;
        Ok(SocketAddr::new(self.address, port))
    }
}

/// Whether a caller tries other nodes when the first does not take the call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Enters {
    Only(usize),
    First(usize),
}

/// See the module.
#[derive(Debug)]
pub struct Phones {
    pub(crate) setup: Setup,
    pub(crate) world: World,
    pub(crate) recorder: Recorder,
    caller: Caller,
    agents: Vec<(Phone, usize)>,
    calls: AtomicU32,
}

impl Phones {
    /// Switches the phones on. They register meanwhile.
    ///
    /// # Errors
    /// When their sockets cannot be opened.
    pub async fn start(setup: Setup, lines: &[Line]) -> Result<Self> {
        let options = WorldOptions {
            media_ports: setup.ports.clone(),
            gap_ms_min: GAP_MS_MIN,
            tls: setup.tls.clone(),
            ..WorldOptions::default()
        };
        let (world, listen) = (World::start(options).await?, setup.free_address()?);
        let (mut agents, mut facts) = (Vec::new(), Vec::new());
        for line in lines {
            for (name, door) in &line.agents {
                let user = format!("{}{name}", setup.user_prefix);
                let mut registrars = setup.doors_from(*door);
                if setup.doors.get(*door).is_some_and(|door| door.keeps_phones) {
                    registrars.truncate(1);
                }
                let config = PhoneConfig {
                    keep_alive: KeepAlive::Options { every_ms: 2_000 },
                    failover_after_ms: Some(FAILOVER_MS),
                    retry_after_ms: 500,
                    transport: setup.transport(),
                    audio: setup.audio(),
                    ..PhoneConfig::new(name, &user, listen)
                        .registering(&(setup.secret_of)(&user), registrars)
                        .with_policy(AnswerPolicy::answer_after(50))
                };
                agents.push((world.phone(config).await?, *door));
                let (name, lines) = (name.clone(), [line.name.clone()].into());
                facts.push(AgentFacts { name, site: setup.host.clone(), lines });
            }
        }
        let config = CallerConfig {
            failover_after_ms: Some(FAILOVER_MS),
            progress_after_ms: Some(PROGRESS_MS),
            audio: setup.audio(),
            ..CallerConfig::new("test-call", setup.free_address()?, setup.doors_from(0))
        };
        let caller = world.caller(config).await?;
        let phones: Vec<Phone> = agents.iter().map(|(phone, _)| phone.clone()).collect();
        let recorder = Recorder::start(&world, &phones, facts);
        Ok(Self { setup, world, recorder, caller, agents, calls: AtomicU32::new(0) })
    }

    /// Waits until each phone is registered where it should be. Says of each node why that has failed.
    pub(crate) async fn unregistered(&self) -> Vec<String> {
        let wait = async |(phone, door): &(Phone, usize)| {
            let door = self.setup.doors.get(*door)?;
            (phone.wait_registered(REGISTER_MS_MAX).await.ok() != Some(door.sip)).then(|| {
                format!(
                    "A test phone on the host of {} cannot register at {} ({}). {} Also check that all nodes have the same realm \
                     and cluster key.",
                    self.setup.host, door.node, door.sip, self.setup.ports_to_check()
                )
            })
        };
        let mut failures: Vec<_> =
            join_all(self.agents.iter().map(wait)).await.into_iter().flatten().collect();
        failures.sort();
        failures.dedup();
        failures
    }

    /// Dials a plan's number as a test caller.
    pub(crate) async fn call(&self, plan: CallPlan, enters: Enters) -> Result<Call> {
        let (Enters::Only(door) | Enters::First(door)) = enters;
        let mut nodes = self.setup.doors_from(door);
        if enters == Enters::Only(door) {
            nodes.truncate(1);
        }
        let number = format!("test-{}", self.calls.fetch_add(1, Ordering::Relaxed));
        let proof = (self.setup.proof_header.to_owned(), (self.setup.secret_of)(&plan.number));
        let (line, person) = (plan.number.clone(), number.clone());
        let plan = CallPlan { nodes: Some(nodes), headers: vec![proof], ..plan.from(&number) };
        let call = self.caller.call(plan).await?;
        let site = self.setup.doors.get(door).map(|door| door.node.clone()).unwrap_or_default();
        self.recorder.caller(CallerFacts { person, number, line, site }, &call);
        Ok(call)
    }

    /// Waits until a caller has heard an agent for a moment, which is time enough for the other direction too.
    pub(crate) async fn until_talking(call: &Call, within_ms: u64) {
        let talks = |report: &CallReport| report.media.senders.iter().any(|it| it.packets >= 15);
        // The call's report says what went wrong.
        call.wait_for(within_ms, "an agent", talks).await.ok();
    }

    /// What became of a caller so far.
    pub(crate) fn judged(&self, evidence: &Evidence, caller: &CallerLeg, role: &str) -> TestCall {
        let report = &caller.report;
        let leg = agent_of(evidence, report);
        let heard = leg.and_then(|leg| {
            let by_agent = leg.report.media.sender(report.sender_tag)?;
            Some(by_agent.first_us.max(report.media.sender(leg.report.sender_tag)?.first_us))
        });
        let entered = report.attempts.last().map(|attempt| attempt.node);
        let entered_at = entered.map(|sip| self.setup.node_at(sip)).unwrap_or_default();
        let agent_at = leg.map(|leg| self.setup.node_at(leg.invited_by)).unwrap_or_default();
        let problem = heard.is_none().then(|| self.cause(report, leg, &entered_at, &agent_at));
        TestCall {
            role: role.to_owned(),
            from: self.setup.host.clone(),
            entered_at,
            agent_at,
            at_ms: report.started_us.as_ms(),
            connected_ms: heard.map(|heard| heard.ms_since(report.started_us)),
            silence_ms: None,
            problem,
        }
    }

    /// The first thing that went wrong in a call whose ends have not heard each other.
    fn cause(&self, caller: &CallReport, leg: Option<&AgentLeg>, entry: &str, far: &str) -> String {
        let host = format!("the host of {}", self.setup.host);
        let no_rtp = |node: &str, by: &CallReport| {
            if by.media.unreadable_packets > 0 {
                return format!(
                    "Audio from the relay of {node} reaches {host}, but the agreed key does not open it. A device between them may alter it."
                );
            }
            format!(
                "No audio from the relay of {node} reaches {host}. A firewall may block RTP between them."
            )
        };
        if caller.answered_us.is_none() {
            return match &caller.end {
                Some(EndCause::RejectedThere { code, phrase, .. }) => {
                    format!(
                        "{entry} refuses a test call from {host} with {code} {phrase}. Its log says why."
                    )
                }
                _ => format!(
                    "{entry} does not answer a test call from {host}. {}",
                    self.setup.ports_to_check()
                ),
            };
        }
        if caller.media.received_packets == 0 {
            return no_rtp(entry, caller);
        }
        let Some(leg) = leg else {
            return format!(
                "{entry} has answered a test call, but no test agent's phone rang on {host}."
            );
        };
        if leg.report.media.received_packets == 0 {
            return no_rtp(far, &leg.report);
        }
        let (from, to) =
            if leg.report.hears(caller.sender_tag) { (far, entry) } else { (entry, far) };
        format!(
            "Audio that {host} sends to the relay of {from} does not come back from the relay of {to}. A firewall may \
             block RTP to {from}, or the link between the relays."
        )
    }

    /// Hangs up and unregisters.
    pub async fn stop(self) {
        // Nodes that do not confirm it find out by themselves.
        self.world.stop(LEAVE_MS_MAX).await.ok();
    }
}

/// The agent whom a caller has heard first or, failing that, the last one who was rung for them. A call through a carrier
/// comes back under another number.
pub(crate) fn agent_of<'a>(evidence: &'a Evidence, caller: &CallReport) -> Option<&'a AgentLeg> {
    let heard = |leg: &&AgentLeg| {
        caller.hears(leg.report.sender_tag) || leg.report.hears(caller.sender_tag)
    };
    let rung = || evidence.legs.iter().rfind(|leg| leg.rings_for == Some(caller.sender_tag));
    evidence.legs.iter().find(heard).or_else(rung)
}
