//! The fixture: a cluster with phones and carriers, and the judgement of what its people experienced.

use std::{cell::Cell, fs, net::SocketAddr, sync::Arc};

use tandem_chaos::{
    center::{self, AgentSetup, QueueSetup},
    check::{self, Allowances, Conversation, Evidence, Judgement},
    evidence,
    faults::{self, Fault, FaultKind},
    record::{CallerFacts, Recorder},
    targets,
};
use tandem_phone::{
    AnswerPolicy, Call, CallPlan, Caller, EndCause, Phone, Server, World, WorldOptions,
};
use tokio::task::JoinSet;

use super::{Lab, NUMBER, PATIENCE_MS, QUEUE};

/// Round trip between sites on one machine, for what may be allowed.
const ROUND_TRIP_MS: u64 = 1;

/// Agents of the one queue, spread over the sites in turn.
pub(crate) fn agents(count: usize) -> Vec<AgentSetup> {
    let agent = |index: usize| AgentSetup {
        name: format!("agent{index:02}"),
        site: index % 3,
        skills: vec![("english".to_owned(), 5)],
        queues: vec![QUEUE.to_owned()],
    };
    (0..count).map(agent).collect()
}

/// A running center of three sites, each with a carrier.
pub(crate) struct Center {
    /// Tasks that play people. They end before the cluster does.
    pub(crate) traffic: JoinSet<()>,
    pub(crate) lab: Lab,
    pub(crate) world: World,
    pub(crate) phones: Vec<Phone>,
    pub(crate) trunks: Vec<Caller>,
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) callers: Vec<Call>,
    /// How many people and desks the test has made. Cases that run side by side get unique names and numbers by these.
    pub(crate) people: Cell<u16>,
    pub(crate) desks: Cell<u16>,
}

/// Whether agents are logged in from the beginning.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shift {
    /// Logged in and ready.
    Ready,
    /// Phones are registered, nobody is logged in.
    NotYet,
}

impl Center {
    /// A center without queues and agents, in a cluster that is up.
    pub(crate) async fn open(lab: Lab) -> Self {
        Self::open_with(lab, WorldOptions::default()).await
    }

    /// The same, with phones that know voices or prompts.
    pub(crate) async fn open_with(lab: Lab, options: WorldOptions) -> Self {
        let world = World::start(options).await.unwrap();
        let mut trunks = Vec::new();
        for site in 0..3 {
            trunks.push(center::trunk(&lab.cluster, &world, site).await.unwrap());
        }
        Self {
            traffic: JoinSet::new(),
            recorder: Arc::new(Recorder::start(&world, &[], Vec::new())),
            lab,
            world,
            phones: Vec::new(),
            trunks,
            callers: Vec::new(),
            people: Cell::new(0),
            desks: Cell::new(0),
        }
    }

    /// Starts a center with one queue, whose agents all have the skill that it asks for.
    pub(crate) async fn start(agents_count: usize, policy: AnswerPolicy, shift: Shift) -> Self {
        Self::start_in(Lab::start().await, agents_count, policy, shift).await
    }

    /// The same in a cluster that is up.
    pub(crate) async fn start_in(
        lab: Lab,
        agents_count: usize,
        policy: AnswerPolicy,
        shift: Shift,
    ) -> Self {
        let mut center = Self::open(lab).await;
        let agents = agents(agents_count);
        center.staff(&[QueueSetup::new(QUEUE, NUMBER, "english>=3")], &agents, &policy).await;
        if shift == Shift::Ready {
            center::log_in(&center.lab.cluster, &agents).await.unwrap();
        }
        center
    }

    /// Configures queues and agents, registers the agents' phones, and begins the evidence. Nobody is logged in.
    pub(crate) async fn staff(
        &mut self,
        queues: &[QueueSetup],
        agents: &[AgentSetup],
        policy: &AnswerPolicy,
    ) {
        assert!(self.phones.is_empty(), "a center is staffed only once");
        let cluster = &self.lab.cluster;
        center::configure(cluster, queues, agents).await.unwrap();
        self.phones = center::phones(cluster, &self.world, agents, policy).await.unwrap();
        let facts = agents.iter().map(|agent| check::AgentFacts {
            name: agent.name.clone(),
            site: cluster.plan().sites[agent.site].name.clone(),
            lines: agent.queues.iter().cloned().collect(),
        });
        self.recorder = Arc::new(Recorder::start(&self.world, &self.phones, facts.collect()));
    }

    pub(crate) fn phone(&self, agent: &str) -> &Phone {
        self.phones.iter().find(|phone| phone.label() == agent).expect("the agent has a phone")
    }

    /// A carrier sends a call to this address, and tries no other.
    pub(crate) async fn dial(&self, carrier: usize, at: SocketAddr, plan: CallPlan) -> Call {
        let plan = CallPlan { nodes: Some(vec![Server::udp(at)]), ..plan };
        self.trunks[carrier].call(plan).await.unwrap()
    }

    /// A caller whom the first node takes in.
    pub(crate) async fn welcome(&self, number: &str, from: &str) -> Call {
        let call = self.dial(0, self.lab.cluster.sip(0), CallPlan::to(number).from(from)).await;
        call.wait_established(PATIENCE_MS).await.unwrap();
        call
    }

    /// The status with which the first node turns a caller away.
    pub(crate) async fn turned_away(&self, number: &str, from: &str) -> u16 {
        let call = self.dial(0, self.lab.cluster.sip(0), CallPlan::to(number).from(from)).await;
        match call.wait_ended(PATIENCE_MS).await.unwrap().end {
            Some(EndCause::RejectedThere { code, .. }) => code,
            other => panic!("{from} at {number}: {other:?}"),
        }
    }

    /// A caller hangs up.
    pub(crate) async fn leave(&self, call: &Call) {
        self.recorder.left(call);
        call.hang_up().await.unwrap();
        call.wait_ended(PATIENCE_MS).await.unwrap();
    }

    /// Adds a caller to the evidence.
    pub(crate) fn note_caller(&mut self, call: &Call, number: &str, queue: &str, site: usize) {
        let facts = CallerFacts {
            person: number.to_owned(),
            number: number.to_owned(),
            line: queue.to_owned(),
            site: self.lab.cluster.plan().sites[site].name.clone(),
        };
        self.recorder.caller(facts, call);
        self.callers.push(call.clone());
    }

    /// A new caller at a site, answered and in the queue.
    pub(crate) async fn caller(&mut self, site: usize) -> Call {
        let index = self.callers.len();
        let number = format!("+44163296{index:04}");
        let call = self.trunks[site].call(CallPlan::to(NUMBER).from(&number)).await.unwrap();
        self.note_caller(&call, &number, QUEUE, site);
        call.wait_established(PATIENCE_MS).await.unwrap();
        call
    }

    /// So many callers who talk, each connected before the next one calls, and behind them a queue;
    /// over the sites in turn.
    pub(crate) async fn fill(&mut self, talking: usize, queued: usize) {
        for index in 0..talking {
            self.caller(index % 3).await;
            self.until_talking(index + 1).await;
        }
        for index in 0..queued {
            self.caller(index % 3).await;
        }
    }

    /// Makes a fault and notes it.
    pub(crate) async fn fault(&mut self, kind: FaultKind, site: usize) -> Fault {
        let fault = faults::inject(&mut self.lab.cluster, &self.world, kind, site).await.unwrap();
        self.recorder.fault(fault.clone());
        fault
    }

    /// Stops a node in order, as for an upgrade: to its calls it is lost.
    pub(crate) async fn stop(&mut self, site: usize) {
        let (cluster, kind) = (&mut self.lab.cluster, FaultKind::KillNode);
        let fault = faults::planned(cluster, &self.world, kind, site).await.unwrap();
        cluster.stop_node(site).unwrap();
        self.recorder.fault(fault);
    }

    /// Starts a node again and waits until it is up.
    pub(crate) async fn restart(&mut self, site: usize) {
        self.fault(FaultKind::StartNode, site).await;
        self.lab.cluster.until_answers(site).await.unwrap();
        self.lab.cluster.until_up(&[0, 1, 2]).await.unwrap();
    }

    /// What everybody experienced up to now.
    pub(crate) async fn evidence(&self) -> Evidence {
        self.recorder.evidence().await.unwrap()
    }

    /// The conversations up to now.
    pub(crate) async fn conversations(&self) -> Vec<Conversation> {
        check::conversations(&self.evidence().await)
    }

    /// What is allowed in this cluster.
    pub(crate) fn allowances(&self) -> Allowances {
        Allowances::for_lease(self.lab.cluster.plan().timing.lease_ms, ROUND_TRIP_MS)
    }

    /// Everybody hangs up, all processes end in order, and the judgement is given.
    pub(crate) async fn end(mut self) -> Judgement {
        let (_, judgement) = self.finish().await;
        judgement
    }

    /// The same, when nothing may have happened that must not; otherwise the evidence is kept.
    pub(crate) async fn end_clean(mut self) -> Judgement {
        let (evidence, judgement) = self.finish().await;
        if !judgement.is_clean() {
            let file = self.lab.file("evidence.json");
            fs::write(&file, serde_json::to_vec(&evidence).unwrap()).unwrap();
            panic!("{:#?}\nevidence: {}", judgement.problems, file.display());
        }
        targets::check_all(&judgement).unwrap();
        judgement
    }

    async fn finish(&mut self) -> (Evidence, Judgement) {
        for call in &self.callers {
            self.recorder.left(call);
            // Those whose call is over have nothing to hang up.
            call.hang_up().await.ok();
        }
        for call in &self.callers {
            call.wait_ended(PATIENCE_MS).await.unwrap();
        }
        let evidence = evidence::gather(&self.lab.cluster, &self.recorder).await.unwrap();
        let judgement = check::judge(&evidence, &self.allowances());
        self.stop_all().await;
        (evidence, judgement)
    }

    /// Ends all phones and processes in order, without a judgement.
    pub(crate) async fn close(mut self) {
        self.stop_all().await;
    }

    /// The same, for a test that reads the cluster's files afterwards.
    pub(crate) async fn stop_all(&mut self) {
        self.traffic.abort_all();
        while let Some(ended) = self.traffic.join_next().await {
            if let Err(error) = ended {
                assert!(error.is_cancelled(), "{error}");
            }
        }
        self.world.clone().stop(5_000).await.unwrap();
        let killed = self.lab.cluster.end();
        assert!(killed.is_empty(), "{killed:?} did not end in order");
    }
}
