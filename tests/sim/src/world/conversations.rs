//! Judges of transfers and consultations: nobody is alone (S3), nobody hears the wrong person, and the relays do what the
//! log says.

use std::collections::{BTreeMap, BTreeSet};

use tandem_callcontrol::io::Source;
use tandem_cluster::{
    calls::{
        conference::Company,
        conversation::{AgentRequest, Purpose, Stage},
        leg::{Control, Leg, LegPhase, LegRole, MediaDirection},
    },
    command::{Command, Envelope, LegEnd, Outcome, Reply},
    ids::{ContactId, LegId},
    limits::PARTIES_MAX,
    machine::Machine,
    view::Goal,
};
use tandem_routing::entity::{Choice, ContactState};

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
    guests: Vec<&'a Leg>,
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
            _ if machine.guests_of(leg.contact).contains(&leg.id) => call.guests.push(leg),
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
    let with_guests =
        |legs: &[_]| [legs, &call.guests.iter().copied().map(Some).collect::<Vec<_>>()].concat();
    let is_with_caller = machine.company_of_guests(contact) == Some(Company::Caller);
    let groups = match stage {
        _ if is_apart(machine, contact) => vec![],
        Stage::Talking => vec![vec![call.caller, agent]],
        Stage::Holding | Stage::Returning(_) | Stage::Briefing { .. } => vec![],
        Stage::Outside(_) => vec![with_guests(&[call.caller, third])],
        Stage::Third(party) => match party.purpose {
            Purpose::Consult if is_with_caller => {
                vec![
                    with_guests(&[call.caller, call.second_call.and(call.agent)]),
                    vec![speaker, third],
                ]
            }
            Purpose::Consult => {
                vec![vec![call.caller, call.second_call.and(agent)], with_guests(&[speaker, third])]
            }
            Purpose::ThreeWay => vec![with_guests(&[call.caller, speaker, third])],
            Purpose::Transfer => vec![with_guests(&[call.caller])],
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

/// What holds after every entry of the log.
pub fn after_entry(machine: &Machine) -> Vec<String> {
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
                || call.thirds.iter().chain(&call.guests).any(|leg| holds(leg))
                || is_briefed(machine, *id)
                || is_apart(machine, *id);
            if !hears && contact.on_hold.is_none() {
                wrong.push(format!(
                    "hold: the caller of {id} hears nobody and is not listed as on hold"
                ));
            }
        }
    }
    for row in machine.conferences().iter() {
        let guests = calls.get(&row.contact).map_or(0, |call| call.guests.len());
        if guests != row.guests.len() || guests + 3 > PARTIES_MAX {
            wrong.push(format!("S3: {row:?} has {guests} guests on the line"));
        }
    }
    for colleague in machine.queue().all_colleagues() {
        let call = calls.get(&colleague.contact);
        let mut others = call.into_iter().flat_map(|call| call.thirds.iter().chain(&call.guests));
        let is_theirs = |leg: &&Leg| matches!(leg.role, LegRole::Agent { agent, .. } if agent == colleague.agent);
        if !others.any(is_theirs) {
            wrong.push(format!("R2: {} is kept busy without a leg", colleague.agent));
        }
    }
    wrong
}

fn is_briefed(machine: &Machine, id: ContactId) -> bool {
    machine.conversations().get(&id).is_some_and(|row| matches!(row.stage, Stage::Briefing { .. }))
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
    let is_called_ahead = super::campaigns::judge::is_called_ahead(machine, id);
    match call.caller {
        _ if !call.guests.is_empty()
            && row.is_none()
            && !matches!(stage, Some(Stage::Outside(_))) =>
        {
            Some("a guest")
        }
        None if !call.guests.is_empty() => Some("a guest"),
        Some(_) if (is_in_step || is_called_ahead) && call.thirds.is_empty() => None,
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
    /// What the run has reached, so that a test can tell that the judges had work.
    pub reached: BTreeSet<&'static str>,
}

impl Consulting {
    pub(super) fn follow(&mut self, machine: &Machine) {
        for (id, call) in calls(machine) {
            let contact = machine.queue().contacts().get(&id);
            let choice =
                contact.and_then(|row| row.decision.as_ref()).map(|decision| decision.choice);
            let is_recovering = call.guests.iter().any(|leg| leg.epoch.0 > 1);
            let facts = [
                ("five-parties", call.guests.len() + 3 == PARTIES_MAX),
                ("guest-taken-over", is_recovering),
                ("picked-up", choice == Some(Choice::PickedUp) && call.agent.is_some()),
                ("briefing", is_briefed(machine, id)),
            ];
            self.reached
                .extend(facts.into_iter().filter(|(_, holds)| *holds).map(|(what, _)| what));
        }
        let consults = |id: &ContactId| {
            let third = machine.conversations().get(id).and_then(|row| row.third());
            third.is_some_and(|third| third.purpose == Purpose::Consult)
        };
        let pairs = calls(machine).into_iter().filter(|(id, _)| consults(id));
        let pairs = pairs.filter_map(|(_, call)| Some((call.agent?.id, call.thirds.first()?.id)));
        self.before = std::mem::replace(&mut self.now, pairs.collect());
    }

    /// An agent who is cut off during a consultation gives their caller to nobody.
    pub(super) fn judge(
        &mut self,
        machine: &Machine,
        envelope: &Envelope,
        outcome: &Outcome,
    ) -> Option<String> {
        // An earlier command of the same entry may have ended the consultation.
        let ends = |ask: &AgentRequest| matches!(ask, AgentRequest::Join | AgentRequest::Complete);
        let contact_of = |leg: &LegId| machine.legs().get(leg).map(|leg| leg.contact);
        let ended = match (&envelope.command, outcome) {
            (Command::Converse { contact, ask }, Ok(_)) if ends(ask) => Some(*contact),
            (Command::LegAsks(asked), Ok(Reply::Done)) if ends(&asked.fact.ask) => {
                self.before.remove(&asked.leg);
                contact_of(&asked.leg)
            }
            _ => None,
        };
        if ended.is_some() {
            self.before.retain(|_, third| contact_of(third) != ended);
        }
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
