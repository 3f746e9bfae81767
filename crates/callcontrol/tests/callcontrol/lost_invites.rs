//! A node dies at each step of a call that Tandem makes. Whoever answers must not stay on a line with nobody.

use tandem_cluster::{
    calls::{
        conversation::{AgentRequest, Target},
        leg::LegPhase,
    },
    command::Command,
    recording::monitoring::{Mode, SupervisorRequest},
};
use tandem_routing::{
    command::{Command as QueueCommand, Readiness},
    settings::Kind,
};

use crate::{
    callbacks,
    world::{
        World,
        center::NUMBER,
        checks::{talks, unexpected},
        group::Adversary,
        log::{TENANT, name},
        net::Net,
        ua::{OnCancel, Reaction, State},
    },
};

/// From the death until every call is connected or over: an election, a lease, and a few round trips.
const SETTLED_WITHIN_MS: u64 = 5_000;
/// A phone hangs up when its answer has no ACK for so long (RFC 3261 section 13.3.1.4).
const ACK_AWAITED_MS: u64 = 32_000;

/// Whose phone Tandem calls.
#[derive(Debug, Clone, Copy)]
enum Called {
    Agent,
    AgentOverTcp,
    /// The agent has two phones that ring, and answers this one.
    OneOfTwo(&'static str),
    Colleague,
    Supervisor,
    CallerOfCallback,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Dies {
    /// Its relay reports that at once.
    Node,
    /// The others wait for the lease.
    NodeAndRelay,
}

#[derive(Debug, Clone, Copy)]
struct Case {
    called: Called,
    cancelled: OnCancel,
    answers_after_ms: u64,
    leader: u64,
}

impl Case {
    fn phone(self) -> &'static str {
        match self.called {
            Called::Agent | Called::AgentOverTcp => "amy",
            Called::OneOfTwo(phone) => phone,
            Called::Colleague | Called::Supervisor => "bob",
            Called::CallerOfCallback => callbacks::CAROL,
        }
    }

    /// A world in which node 2 is about to call the phone. The caller has come in at node 1.
    fn begin(self) -> World {
        let mut world = self.center();
        let plan = &mut world.ua(self.phone()).plan;
        plan.invited = Reaction::Answers(20, self.answers_after_ms);
        plan.cancelled = self.cancelled;
        world.begin_consensus(Adversary::default());
        while world.leader() != Some(self.leader) {
            world.depose_leader();
            world.expect(5_000, "somebody leads", |w| w.leader().is_some());
            world.run(1_000);
        }
        let contact = world.log.machine.queue().contacts().iter().next().unwrap().id;
        let command = match self.called {
            Called::Colleague => Command::Converse {
                contact,
                ask: AgentRequest::Consult(Target::Agent(name("bob"))),
            },
            Called::Supervisor => {
                let ask = SupervisorRequest::Observe(Mode::Listen);
                Command::Supervise { contact, supervisor: name("bob"), ask }
            }
            _ => Command::Queue(readiness("amy", Readiness::Ready)),
        };
        let legs = world.legs();
        world.ask(self.leader, command, 2_000);
        world.expect(1_000, "the log has a new leg", |w| w.legs() > legs);
        world
    }

    fn center(self) -> World {
        let on_a_break = |world: &mut World, agent| {
            world.add_agent(agent, 2);
            world.queue(readiness(agent, Readiness::NotReady(Some(name("lunch"))))).unwrap();
        };
        let mut world = World::center(1, Net::clean());
        match self.called {
            Called::Agent => on_a_break(&mut world, "amy"),
            Called::AgentOverTcp => {
                on_a_break(&mut world, "amy");
                world.connect(0, 2);
                world.ua("amy").listens = true;
                world.unbind_phone("amy");
                world.bind_phone("amy", 2);
            }
            Called::OneOfTwo(_) => {
                on_a_break(&mut world, "amy");
                world.add_phone("amy", "mobile", 2);
                for phone in ["amy", "mobile"] {
                    world.ua(phone).plan.invited = Reaction::Rings(0);
                }
            }
            Called::Colleague | Called::Supervisor => {
                world.add_agent("amy", 3);
                on_a_break(&mut world, "bob");
                world.configure(Kind::Agent, "bob", r#"{"may_supervise": true}"#);
            }
            Called::CallerOfCallback => {
                world = callbacks::center(1);
                on_a_break(&mut world, "amy");
                world.ua("amy").plan.invited = Reaction::Answers(0, 100);
                return callbacks::promised_in(world);
            }
        }
        world.add_caller("carol", 1);
        world.ua("carol").invite(NUMBER);
        world.run(3_000);
        world
    }

    /// When something happens to the undisturbed call: a message comes or goes, or an entry is committed.
    fn steps_ms(self) -> Vec<u64> {
        let mut world = self.begin();
        let progress = |world: &World| {
            let phone = world.see(self.phone());
            (world.log.index, phone.heard.len(), phone.is_up())
        };
        let (began, mut steps) = (world.now, vec![0]);
        while world.now < began + self.answers_after_ms + 600 {
            let before = progress(&world);
            world.run(1);
            if progress(&world) != before {
                steps.extend([world.now - began - 1, world.now - began]);
            }
        }
        assert!(world.see(self.phone()).is_up(), "{self:?}\n{}", world.describe());
        steps.dedup();
        steps
    }

    /// What is wrong so long after a death at this step.
    fn play(self, step_ms: u64, node: u64, dies: Dies, within_ms: u64) -> Vec<String> {
        let mut world = self.begin();
        world.run(step_ms);
        if dies == Dies::NodeAndRelay {
            world.kill_relay(node);
        }
        world.crash_node(node, dies == Dies::Node);
        // An INVITE may be on its way. Later ones belong to the next offer.
        world.run(10);
        let calls: Vec<usize> = world.uas.iter().map(|ua| ua.calls.len()).collect();
        world.run(within_ms);
        let mut wrong = unexpected(&world);
        for (ua, calls) in world.uas.iter().zip(calls) {
            for (index, call) in ua.calls.iter().enumerate().take(calls) {
                let leg = world.leg_of_call(&ua.name, index);
                let goes_on = leg.is_some_and(|leg| leg.phase == LegPhase::Active);
                if call.state != State::Over && !goes_on {
                    wrong.push(format!("{} is {:?} with nobody", ua.name, call.state));
                }
            }
        }
        if world.log.machine.queue().contacts().iter().count() != 1 {
            wrong.push("the caller is lost".into());
        }
        // The next offer may be connecting at this moment.
        world.run_until(200, |w| talks(w).is_empty());
        wrong.extend(talks(&world));
        wrong
    }
}

fn readiness(agent: &str, to: Readiness) -> QueueCommand {
    QueueCommand::SetReadiness { tenant: TENANT, agent: name(agent), to }
}

fn kill_at_each_step(called: Called, cancelled: OnCancel, within_ms: u64) {
    let (mut wrong, mut runs) = (Vec::new(), 0);
    // Before the log has the 180, before a lease runs out, at about that time, and after a takeover.
    for answers_after_ms in [0, 300, 1_200, 3_000] {
        for leader in [1, 2] {
            let case = Case { called, cancelled, answers_after_ms, leader };
            for step_ms in case.steps_ms() {
                for node in [1, 2] {
                    for dies in [Dies::Node, Dies::NodeAndRelay] {
                        runs += 1;
                        let found = case.play(step_ms, node, dies, within_ms);
                        if !found.is_empty() {
                            wrong.push(format!(
                                "{case:?}, {dies:?} {node} at {step_ms} ms: {found:?}"
                            ));
                        }
                    }
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{} of {runs} runs:\n{}", wrong.len(), wrong.join("\n"));
}

// Goal: wherever a death interrupts an offer, the agent talks with the caller or is hung up within seconds.
#[test]
fn a_death_at_each_step_of_an_offer() {
    kill_at_each_step(Called::Agent, OnCancel::Obeys, SETTLED_WITHIN_MS);
}

// Goal: the same for a phone whose connection dies with its node.
#[test]
fn a_death_at_each_step_over_tcp() {
    kill_at_each_step(Called::AgentOverTcp, OnCancel::Obeys, SETTLED_WITHIN_MS);
}

// Goal: the same when the log has heard one phone ring and the agent answers the other; and neither goes on ringing.
#[test]
fn a_death_at_each_step_with_two_phones() {
    for phone in ["amy", "mobile"] {
        kill_at_each_step(Called::OneOfTwo(phone), OnCancel::Obeys, SETTLED_WITHIN_MS);
    }
}

// Goal: the same for a colleague who is consulted, a supervisor, and a caller who is called back.
#[test]
fn a_death_at_each_step_of_other_calls() {
    for called in [Called::Colleague, Called::Supervisor, Called::CallerOfCallback] {
        kill_at_each_step(called, OnCancel::Obeys, SETTLED_WITHIN_MS);
    }
}

// Goal: a phone that admits only its own node is hung up within seconds of that node's return.
#[test]
fn a_phone_behind_a_nat_is_hung_up_from_home() {
    let case = Case {
        called: Called::Agent,
        cancelled: OnCancel::Obeys,
        answers_after_ms: 300,
        leader: 1,
    };
    let mut hung_up = 0;
    for step_ms in case.steps_ms().into_iter().filter(|step_ms| *step_ms >= 300) {
        let mut world = case.begin();
        world.ua("amy").behind = Some(world.nodes[&2].udp);
        world.run(step_ms);
        world.crash_node(2, true);
        world.run(1_000);
        world.start_node(2);
        world.run(SETTLED_WITHIN_MS);
        if world.leg_of_call("amy", 0).is_none_or(|leg| leg.phase != LegPhase::Active) {
            assert_eq!(world.see("amy").calls[0].state, State::Over, "at {step_ms} ms");
            hung_up += 1;
        }
    }
    assert!(hung_up > 0, "no death came before the answer was in the log");
}

// Goal: a phone whose tag no living node can learn has had no ACK, so it hangs up by itself.
#[test]
fn a_phone_that_keeps_its_tag_hangs_up() {
    kill_at_each_step(Called::Agent, OnCancel::HidesTag, SETTLED_WITHIN_MS + ACK_AWAITED_MS);
}
