//! Calls on hold, in consultation, in a three-way call and in a transfer outlive nodes and relays.

use std::net::SocketAddr;

use futures_util::{FutureExt, future::LocalBoxFuture};
use tandem_chaos::cluster::Timing;
use tandem_phone::{Call, RunTime};

use super::{
    ears::{
        Hears::{Anything, Music, NoCall, Nobody, Only},
        Person, hear,
    },
    operations::{By, Operation, Target},
    team::{Stand, Team, open_with, side_by_side},
    transfer_key,
};
use crate::support::{Center, SITE, Victim, until};

const PARTIES: [Party; 3] = [Party::Caller, Party::Agent, Party::Colleague];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Party {
    Caller,
    Agent,
    Colleague,
    /// The agent and the third party, at one site. The agent's node makes every outside call.
    Both,
}

/// Where a conversation is at the kill.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Moment {
    OnHold,
    Consulting,
    ThreeWay,
    /// The agent presses the keys of a blind transfer.
    Dialling,
    /// The colleague's phone rings for it.
    Ringing,
    /// The colleague answers it.
    Answering,
    /// The colleague's phone rings for a REFER, whose result the agent's phone awaits.
    Referring,
    /// The agent consults by a second call, which goes through the site that is hit.
    SecondCall,
    /// The agent's phone has sent REFER with Replaces, and the colleague's phone still rings.
    Replacing,
    /// An outside number rings for a REFER.
    OutsideRinging,
    OutsideConsulting,
    /// The caller has been transferred to an outside number.
    OutsideTalking,
}

impl Moment {
    fn is_outside(self) -> bool {
        matches!(self, Self::OutsideRinging | Self::OutsideConsulting | Self::OutsideTalking)
    }

    fn awaits_notify(self) -> bool {
        matches!(self, Self::Referring | Self::Replacing | Self::OutsideRinging)
    }
}

/// The site of that party is hit; the others are at the other sites.
struct Case {
    moment: Moment,
    party: Party,
    /// In a case with an outside party, that is Bob.
    team: Team,
}

/// A call that awaits the kill.
struct Prepared {
    contact: String,
    /// The one in which the agent has answered the caller.
    first: Call,
    second: Option<Call>,
}

// Goal: the node of each party is killed, also as the leader, then its relay, then both, while calls are
// on hold, in consultation, three-way and at three moments of a transfer. Every call goes on, nobody
// hears one packet of a wrong voice, and hold and transfer work afterwards.
#[tokio::test(flavor = "multi_thread")]
async fn conversations_outlive_nodes_and_relays() {
    play(&[
        (Moment::OnHold, &PARTIES[..2]),
        (Moment::Consulting, &PARTIES),
        (Moment::ThreeWay, &PARTIES),
        (Moment::Dialling, &[Party::Agent]),
        (Moment::Ringing, &PARTIES),
        (Moment::Answering, &PARTIES[..2]),
    ])
    .await;
}

// Goal: the same kills hit transfers by the phone's own key, second calls and outside parties. A phone
// that waits for the result of its REFER gets it, from whichever node.
#[tokio::test(flavor = "multi_thread")]
async fn refers_and_outside_calls_outlive_nodes_and_relays() {
    play(&[
        (Moment::Referring, &[Party::Caller, Party::Agent, Party::Colleague, Party::Both]),
        (Moment::SecondCall, &PARTIES),
        (Moment::Replacing, &[Party::Agent]),
        (Moment::OutsideRinging, &[Party::Caller, Party::Both]),
        (Moment::OutsideConsulting, &[Party::Both]),
        (Moment::OutsideTalking, &[Party::Caller, Party::Both]),
    ])
    .await;
}

/// One cluster has voices for about fifteen cases.
async fn play(moments: &[(Moment, &[Party])]) {
    let mut center = open_with(Timing::BETWEEN_CITIES, |_| ()).await;
    let mut cases = Vec::new();
    for &(moment, parties) in moments {
        for &party in parties {
            let sites = match party {
                Party::Caller => [SITE, 2, 0],
                Party::Agent => [0, SITE, 2],
                Party::Colleague => [2, 0, SITE],
                Party::Both => [0, SITE, SITE],
            };
            let mut team = Team::new(&center, sites).await;
            if moment.is_outside() {
                team.bob = Person::outsider(&center, &team.amys.queue).await;
            }
            cases.push(Case { moment, party, team });
        }
    }
    for victim in Victim::ALL {
        round(&mut center, &cases, victim).await;
    }
    center.close().await;
}

async fn round(center: &mut Center, cases: &[Case], victim: Victim) {
    let calls = each(cases, victim, |_, case| case.prepare(center).boxed_local()).await;
    center.lab.lead_at(victim.leader()).await;
    let killed = center.world.now();
    victim.dies(center);
    let silences = each(cases, victim, |index, case| {
        case.recovers(center, &calls[index].contact, victim, killed).boxed_local()
    })
    .await;
    for (Case { moment, party, .. }, ms) in cases.iter().zip(silences) {
        println!("killed: {victim:?} of the {party:?}, {moment:?}; longest silence {ms} ms");
    }
    each(cases, victim, |index, case| case.goes_on(center, &calls[index], victim).boxed_local())
        .await;
    victim.returns(center).await;
}

async fn each<'a, T>(
    cases: &'a [Case],
    victim: Victim,
    act: impl Fn(usize, &'a Case) -> LocalBoxFuture<'a, T>,
) -> Vec<T> {
    let named = |(index, case): (usize, &'a Case)| {
        (format!("{:?}, {victim:?} of the {:?}", case.moment, case.party), act(index, case))
    };
    side_by_side(cases.iter().enumerate().map(named).collect()).await
}

/// Whether a call of this person is signalled by that node.
pub(super) async fn is_at(person: &Person, node: SocketAddr) -> bool {
    for call in person.calls().await {
        if call.report().await.unwrap().remote_target == Some(node.to_string()) {
            return true;
        }
    }
    false
}

impl Case {
    fn hit(&self) -> &Person {
        match self.party {
            Party::Caller => &self.team.caller,
            Party::Agent => &self.team.amy,
            Party::Colleague | Party::Both => &self.team.bob,
        }
    }

    fn bob(&self) -> Target<'_> {
        let team = &self.team;
        if self.moment.is_outside() {
            Target::Outside(&team.bob.name)
        } else {
            Target::Agent(&team.bobs)
        }
    }

    async fn prepare(&self, center: &Center) -> Prepared {
        let team = &self.team;
        let colleague = (!self.moment.is_outside()).then_some((&team.bob, &team.bobs));
        for (agent, desk) in [(&team.amy, &team.amys)].into_iter().chain(colleague) {
            agent.returns_to(center, desk.site).await;
        }
        let contact = team.connect(center).await;
        let does = async |what| By::Keys.does(center, &team.amy, &contact, what).await;
        let (bob, first, mut second) = (self.bob(), team.amy.call().await, None);
        let second_call = async || {
            let sites_away = (SITE + 3 - team.amys.site) % 3;
            transfer_key::second_call(center, team, sites_away).await.1
        };
        let stand = match self.moment {
            Moment::Dialling => Stand::Talking,
            Moment::OnHold => {
                does(Operation::Hold).await;
                Stand::OnHold
            }
            Moment::Ringing | Moment::Answering => {
                does(Operation::Transfer(bob)).await;
                Stand::Ringing
            }
            Moment::Consulting | Moment::OutsideConsulting => {
                does(Operation::Consult(bob)).await;
                team.bob_is_consulted("before").await;
                Stand::Consulting
            }
            Moment::ThreeWay => {
                does(Operation::Consult(bob)).await;
                team.bob_is_consulted("before").await;
                does(Operation::Join).await;
                Stand::ThreeWay
            }
            Moment::Referring | Moment::OutsideRinging => {
                first.transfer(&team.bob.name).await.unwrap();
                Stand::Ringing
            }
            Moment::SecondCall => {
                second = Some(second_call().await);
                team.bob_is_consulted("before").await;
                Stand::Consulting
            }
            Moment::Replacing => {
                first.transfer_replacing(&second_call().await).await.unwrap();
                Stand::Ringing
            }
            Moment::OutsideTalking => {
                transfer_key::blind(&team.caller, &team.amy, &team.bob.name, &team.bob).await;
                Stand::Transferred
            }
        };
        team.is("before", stand).await;
        let is_hit = is_at(self.hit(), center.lab.cluster.sip(SITE)).await;
        assert!(is_hit, "{} is at another node: this would prove nothing", self.hit());
        Prepared { contact, first, second }
    }

    fn stand_afterwards(&self, victim: Victim) -> Stand {
        match self.moment {
            Moment::OnHold => Stand::OnHold,
            Moment::Consulting | Moment::SecondCall | Moment::OutsideConsulting => {
                Stand::Consulting
            }
            Moment::ThreeWay => Stand::ThreeWay,
            // Keys are audio, and a dead relay hears none: the agent presses them later.
            Moment::Dialling if matches!(victim, Victim::Relay | Victim::Host) => Stand::Talking,
            Moment::Dialling => Stand::Ringing,
            Moment::Ringing | Moment::Referring | Moment::Replacing | Moment::OutsideRinging => {
                // The node of a phone that rings takes the transfer with it.
                let is_lost =
                    victim != Victim::Relay && matches!(self.party, Party::Colleague | Party::Both);
                if is_lost { Stand::Talking } else { Stand::Ringing }
            }
            Moment::Answering | Moment::OutsideTalking => Stand::Transferred,
        }
    }

    /// Returns the longest time for which somebody missed a voice or the music.
    async fn recovers(
        &self,
        center: &Center,
        contact: &str,
        victim: Victim,
        killed: RunTime,
    ) -> u64 {
        let team = &self.team;
        let (caller, amy, bob) = (&team.caller, &team.amy, &team.bob);
        let stand = self.stand_afterwards(victim);
        if (self.moment, stand) == (Moment::Dialling, Stand::Ringing) {
            By::Keys
                .does(center, amy, contact, Operation::Transfer(Target::Agent(&team.bobs)))
                .await;
        } else if self.moment == Moment::Answering {
            bob.answers().await;
        }
        team.is("after the kill", stand).await;
        if victim != Victim::Relay {
            let dead = center.lab.cluster.sip(SITE);
            for person in [caller, amy, bob] {
                let moved = async || (!is_at(person, dead).await).then_some(());
                until("another node has the leg", moved).await;
            }
            team.is("after the takeover", stand).await;
        }
        let (both, no_amy, no_bob) = ([amy, bob], [caller, bob], [caller, amy]);
        let listeners = match self.moment {
            Moment::ThreeWay => {
                vec![(caller, Only(&both)), (amy, Only(&no_amy)), (bob, Only(&no_bob))]
            }
            Moment::Consulting | Moment::SecondCall | Moment::OutsideConsulting => {
                vec![(caller, Music), (amy, Only(&both[1..])), (bob, Only(&both[..1]))]
            }
            Moment::OutsideTalking => vec![(caller, Only(&both[1..])), (bob, Only(&no_amy[..1]))],
            _ => vec![(caller, Anything)],
        };
        let mut longest = 0;
        for (person, wanted) in listeners {
            longest = longest.max(person.silence_ms(killed, wanted).await);
        }
        longest
    }

    /// Keys, commands and the transfer key work, and no key of before acts again.
    async fn goes_on(&self, center: &Center, prepared: &Prepared, victim: Victim) {
        let (team, contact) = (&self.team, &prepared.contact);
        let (caller, amy, bob) = (&team.caller, &team.amy, &team.bob);
        self.bob_gets_the_caller(center, prepared, self.stand_afterwards(victim)).await;
        if self.moment.is_outside() {
            bob.hangs_up().await;
            hear("the outside party hangs up", &[(caller, NoCall)]).await;
        } else {
            By::Info.does(center, bob, contact, Operation::Hold).await;
            hear("hold afterwards", &[(caller, Music), (bob, Nobody)]).await;
            By::Command.does(center, bob, contact, Operation::Resume).await;
            team.is("resume afterwards", Stand::Transferred).await;
            transfer_key::blind(caller, bob, &amy.name, amy).await;
        }
        team.end(center).await;
    }

    async fn bob_gets_the_caller(&self, center: &Center, prepared: &Prepared, stand: Stand) {
        let (team, Prepared { contact, first, second }) = (&self.team, prepared);
        let (caller, amy, bob) = (&team.caller, &team.amy, &team.bob);
        let to_bob = Operation::Transfer(self.bob());
        match (stand, second) {
            (Stand::OnHold, _) => {
                By::Keys.does(center, amy, contact, Operation::Resume).await;
                team.is("resume afterwards", Stand::Talking).await;
                By::Command.does(center, amy, contact, to_bob).await;
                team.bob_takes_over("answer afterwards").await;
            }
            (Stand::Talking, _) if self.moment.awaits_notify() => {
                transfer_key::fails(first).await;
                first.hold().await.unwrap();
                team.is("hold after the failure", Stand::OnHold).await;
                transfer_key::blind(caller, amy, &bob.name, bob).await;
            }
            (Stand::Talking, _) => {
                By::Keys.does(center, amy, contact, to_bob).await;
                team.bob_takes_over("answer afterwards").await;
            }
            (Stand::Ringing, _) => {
                team.bob_takes_over("answer afterwards").await;
                if self.moment.awaits_notify() {
                    transfer_key::succeeds(amy, first).await;
                }
            }
            (Stand::Consulting, Some(second)) => {
                second.hold().await.unwrap();
                first.transfer_replacing(second).await.unwrap();
                transfer_key::succeeds(amy, first).await;
            }
            (Stand::Consulting | Stand::ThreeWay, _) => {
                By::Keys.does(center, amy, contact, Operation::Complete).await;
            }
            (Stand::Transferred, _) => {}
        }
        team.is("transfer afterwards", Stand::Transferred).await;
    }
}
