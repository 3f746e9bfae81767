//! Judges of transfers and consultations: nobody is alone (S3), nobody hears the wrong person, and the relays do what the
//! log says.

use std::collections::{BTreeMap, BTreeSet};

use tandem_callcontrol::io::Source;
use tandem_cluster::{
    calls::{
        conversation::{Purpose, Stage},
        leg::{Control, Leg, LegPhase, LegRole, MediaDirection},
    },
    command::{Command, Envelope, LegEnd},
    ids::{ContactId, LegId},
    machine::Machine,
    view::Goal,
};
use tandem_routing::entity::ContactState;

use super::{
    World,
    oversight::{is_apart, is_supervisors},
};

/// The legs of a call that are not ending.
#[derive(Default)]
struct Parties<'a> {
    caller: Option<&'a Leg>,
    agent: Option<&'a Leg>,
    second_call: Option<&'a Leg>,
    thirds: Vec<&'a Leg>,
}

fn calls(machine: &Machine) -> BTreeMap<ContactId, Parties<'_>> {
    let mut calls: BTreeMap<ContactId, Parties<'_>> = BTreeMap::new();
    for leg in machine.legs().iter().filter(|leg| !matches!(leg.phase, LegPhase::Ending { .. })) {
        let call = calls.entry(leg.contact).or_default();
        let state = machine.queue().contacts().get(&leg.contact).map(|row| row.state);
        match (leg.role, state) {
            (LegRole::Caller, _) => call.caller = Some(leg),
            (LegRole::SecondCall { .. }, _) => call.second_call = Some(leg),
            (LegRole::Agent { offer, .. }, Some(ContactState::Connected { offer: with, .. }))
                if offer == with =>
            {
                call.agent = Some(leg);
            }
            // An ordinary offer, or a callback.
            (
                LegRole::Agent { .. },
                Some(ContactState::Offered { .. } | ContactState::Calling { .. }),
            ) => {}
            (LegRole::Agent { .. } | LegRole::Outside, _) => call.thirds.push(leg),
            // They have judges of their own.
            (LegRole::Supervisor { .. }, _) => {}
        }
    }
    calls
}

fn holds(leg: &Leg) -> bool {
    let direction = leg.media().map(|media| media.direction);
    matches!(direction, Some(MediaDirection::ReceiveOnly | MediaDirection::Inactive))
}

/// The caller of such a leg hears music, without being on hold.
fn is_silent(leg: &Leg) -> bool {
    matches!(leg.control, Control::Silent { .. })
}

/// Who must hear whom. A party that is missing hears nobody.
fn wanted(machine: &Machine, contact: ContactId, call: &Parties<'_>) -> BTreeSet<(LegId, LegId)> {
    let third = call.thirds.first().copied().filter(|leg| leg.phase == LegPhase::Active);
    let stage = machine.conversations().get(&contact).map_or(&Stage::Talking, |row| &row.stage);
    let speaker = call.second_call.or(call.agent);
    let agent = call.agent.filter(|leg| !is_silent(leg));
    let groups = match stage {
        _ if is_apart(machine, contact) => vec![],
        Stage::Talking => vec![vec![call.caller, agent]],
        Stage::Holding | Stage::Returning(_) => vec![],
        Stage::Outside(_) => vec![vec![call.caller, third]],
        Stage::Third(it) => match it.purpose {
            Purpose::Consult if call.second_call.is_some() => {
                vec![vec![call.caller, agent], vec![speaker, third]]
            }
            Purpose::Consult => vec![vec![speaker, third]],
            Purpose::ThreeWay => vec![vec![call.caller, speaker, third]],
            Purpose::Transfer => vec![],
        },
    };
    let mut pairs = BTreeSet::new();
    for group in groups {
        let legs =
            || group.iter().flatten().filter(|leg| leg.phase == LegPhase::Active && !holds(leg));
        pairs.extend(
            legs()
                .flat_map(|one| legs().map(|other| (one.id, other.id)))
                .filter(|(one, other)| one != other),
        );
    }
    pairs
}

/// Who hears whom, given whom each leg names. A relay passes audio only between two legs that name each other.
fn heard(
    machine: &Machine,
    contact: ContactId,
    named: impl Fn(&Leg) -> Vec<LegId>,
) -> BTreeSet<(LegId, LegId)> {
    let legs = machine.legs_of(contact).filter(|leg| leg.phase == LegPhase::Active && !holds(leg));
    let legs = legs.filter(|leg| !is_supervisors(machine, leg.id));
    let names: BTreeSet<_> =
        legs.flat_map(|leg| named(leg).into_iter().map(|other| (leg.id, other))).collect();
    names.iter().filter(|(one, other)| names.contains(&(*other, *one))).copied().collect()
}

/// What holds after every entry of the log. Holds are judged only if no older machine version has run.
pub fn after_entry(machine: &Machine, judges_holds: bool) -> Vec<String> {
    let mut wrong = Vec::new();
    let calls = calls(machine);
    for (id, call) in &calls {
        wrong.extend(alone(machine, *id, call).map(|who| format!("S3: {who} of {id} is alone")));
        let by_goals =
            heard(machine, *id, |leg| match machine.view(leg.id).map(|view| view.goal) {
                Some(Goal::Talk(bridge)) => vec![bridge.leg],
                Some(Goal::Confer(bridges)) => bridges.iter().map(|bridge| bridge.leg).collect(),
                _ => Vec::new(),
            });
        let wanted = wanted(machine, *id, call);
        if by_goals != wanted {
            wrong.push(format!("hearing: in {id} the log bridges {by_goals:?}, not {wanted:?}"));
        }
        let contact = machine.queue().contacts().get(id);
        if let (Some(contact), Some(caller), Some(_)) = (
            contact,
            call.caller.filter(|leg| !holds(leg)),
            call.agent.filter(|leg| !is_silent(leg)),
        ) {
            let hears = wanted.iter().any(|(one, _)| *one == caller.id)
                || call.thirds.iter().any(|leg| holds(leg))
                || is_apart(machine, *id);
            if judges_holds && !hears && contact.on_hold.is_none() {
                wrong.push(format!(
                    "hold: the caller of {id} hears nobody and is not listed as on hold"
                ));
            }
        }
    }
    for colleague in machine.queue().colleagues().iter() {
        let thirds = calls.get(&colleague.contact).map_or(&[][..], |call| &call.thirds);
        let is_theirs = |leg: &&Leg| matches!(leg.role, LegRole::Agent { agent, .. } if agent == colleague.agent);
        if !thirds.iter().any(is_theirs) {
            wrong.push(format!("R2: {} is kept busy without a leg", colleague.agent));
        }
    }
    wrong
}

/// A party who has nobody, and waits for nobody.
fn alone(machine: &Machine, id: ContactId, call: &Parties<'_>) -> Option<&'static str> {
    let state = machine.queue().contacts().get(&id).map(|row| row.state);
    let is_transferred = state.is_none();
    let talks = matches!(state, Some(ContactState::Connected { .. }));
    let stage = machine.conversations().get(&id).map(|row| &row.stage);
    let rings = call.thirds.iter().any(|leg| leg.phase == LegPhase::Inviting)
        || matches!(stage, Some(Stage::Returning(_)));
    let row = machine.conversations().get(&id).and_then(|row| row.third());
    let is_in_step = machine.visits().get(&id).is_some_and(super::visits::is_in_step);
    match call.caller {
        Some(_) if is_in_step && call.thirds.is_empty() => None,
        None if !call.thirds.is_empty() || call.second_call.is_some() => Some("a third party"),
        Some(_) if is_transferred && call.thirds.is_empty() => Some("the caller"),
        Some(caller) if talks && call.agent.is_none() && !rings => {
            (!matches!(caller.control, Control::Deserted { .. })).then_some("the caller")
        }
        _ if !is_transferred && row.is_none() && !call.thirds.is_empty() => Some("a third party"),
        _ if call.thirds.len() > 1 => Some("a second third party"),
        _ if row.is_none() && call.second_call.is_some() => Some("a second call"),
        _ => None,
    }
}

/// What is wrong with the relays' sessions of a call with a conversation: nothing when all has settled.
pub fn at_relays(world: &World, contact: ContactId) -> Option<String> {
    let machine = &world.log.machine;
    let calls = calls(machine);
    let wanted = wanted(machine, contact, calls.get(&contact)?);
    let by_relays = heard(machine, contact, |leg| {
        let relay = world
            .relays
            .iter()
            .find(|relay| leg.media().is_some_and(|media| media.relay == relay.record.id));
        let is_there = |peer: &&tandem_callcontrol::io::Peer| {
            machine
                .legs()
                .get(&peer.leg)
                .and_then(Leg::media)
                .is_some_and(|media| media.relay == peer.relay)
        };
        match relay
            .and_then(|relay| relay.sessions.get(&leg.id))
            .map(|session| &session.spec.source)
        {
            Some(Source::Peers(peers)) => {
                peers.iter().filter(is_there).map(|peer| peer.leg).collect()
            }
            _ => Vec::new(),
        }
    });
    (by_relays != wanted)
        .then(|| format!("{contact}: the relays bridge {by_relays:?}, not {wanted:?}"))
}

/// The legs of agents who consult, each with its third party's leg, as they were before an entry.
#[derive(Debug, Default)]
pub struct Consulting {
    before: BTreeMap<LegId, LegId>,
    now: BTreeMap<LegId, LegId>,
}

impl Consulting {
    pub(super) fn follow(&mut self, machine: &Machine) {
        let consults = |id: &ContactId| {
            let third = machine.conversations().get(id).and_then(|row| row.third());
            third.is_some_and(|third| third.purpose == Purpose::Consult)
        };
        let pairs = calls(machine).into_iter().filter(|(id, _)| consults(id));
        let pairs = pairs.filter_map(|(_, call)| Some((call.agent?.id, call.thirds.first()?.id)));
        self.before = std::mem::replace(&mut self.now, pairs.collect());
    }

    /// An agent who is cut off during a consultation gives their caller to nobody.
    pub(super) fn judge(&self, machine: &Machine, envelope: &Envelope) -> Option<String> {
        let Command::LegEnded(fact) = &envelope.command else { return None };
        let is_cut_off =
            matches!(fact.fact, LegEnd::PeerSilent | LegEnd::PeerGone | LegEnd::Failed);
        let third = self
            .before
            .get(&fact.leg)
            .filter(|_| is_cut_off && !machine.legs().contains(&fact.leg))?;
        let stays = machine
            .legs()
            .get(third)
            .is_some_and(|leg| !matches!(leg.phase, LegPhase::Ending { .. }));
        stays.then(|| {
            format!("wrong person: {third} got the caller of {}, which was lost", fact.leg)
        })
    }
}
