//! Judges which queue's rules each recorded second has (invariant V3).
//!
//! | judge | what it says |
//! |---|---|
//! | forbidden | no relay records a caller together with an agent who has answered for a queue that forbids it |
//! | private | where holds are private, no relay records a caller who hears music, or gives them to a supervisor |
//! | keeping | a recording is kept as long as each queue in which its caller has talked says |
//! | pause | a pause ends with its agent |

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tandem_callcontrol::io::Source;
use tandem_cluster::{
    calls::{conference::Company, conversation::Purpose, leg::LegRole},
    ids::{AgentId, ContactId, LegId, OfferNumber},
    machine::Machine,
};
use tandem_routing::{
    command::Event, entity::ContactState, time::ClusterTime, versions::SAFE_DEFAULTS_SINCE,
};

use super::{
    World,
    log::{TENANT, name},
    oversight::places,
};

pub const SECOND_QUEUE: &str = "care";
/// Longer than the first queue's.
pub const SECOND_KEEP_DAYS: u64 = 400;

/// How a second queue records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecondQueue {
    /// Otherwise it keeps recordings for [`SECOND_KEEP_DAYS`].
    pub forbids: bool,
    /// This holds for both queues.
    pub has_private_hold: bool,
}

/// What the judges remember.
#[derive(Debug, Default)]
pub struct Judge {
    pub second: Option<SecondQueue>,
    /// The legs of the agents who have answered for the second queue.
    its_agents: BTreeSet<LegId>,
    /// The recorded calls whose callers have talked in it.
    its_calls: BTreeSet<ContactId>,
    /// The agent with whom each pause has begun.
    pauses: BTreeMap<(ContactId, ClusterTime), AgentId>,
}

/// The offers by which agents talk with this caller for the second queue.
fn offers_of_second_queue(machine: &Machine, call: ContactId) -> Vec<OfferNumber> {
    let second = machine.queue().queue_named(TENANT, &name(SECOND_QUEUE)).map(|row| row.id);
    let mut offers = Vec::new();
    if let Some(contact) = machine.queue().contacts().get(&call)
        && let ContactState::Connected { offer, .. } = contact.state
        && Some(contact.queue) == second
    {
        offers.push(offer);
    }
    let third = machine.conversations().get(&call).and_then(|row| row.third());
    let colleague = machine.queue().colleagues().get(&call).filter(|row| row.queue == second);
    let is_three_way = third.is_some_and(|third| third.purpose == Purpose::ThreeWay);
    if is_three_way {
        offers.extend(colleague.map(|row| row.offer));
    }
    let guests = machine.queue().guests_of(call).map(|guest| guest.0);
    offers.extend(guests.filter(|row| row.queue == second).map(|row| row.offer));
    offers
}

/// True when an outside party is in the caller's company, and the rules pause a recording for that.
fn meets_outside_party(machine: &Machine, call: ContactId) -> bool {
    let Some(third) = machine.conversations().get(&call).and_then(|row| row.third()) else {
        return false;
    };
    let is_outside =
        |leg: &LegId| machine.legs().get(leg).is_some_and(|leg| leg.role == LegRole::Outside);
    let has_outside_guest = machine.guests_of(call).iter().any(is_outside);
    let meets = if third.purpose == Purpose::ThreeWay {
        has_outside_guest || third.party.leg().as_ref().is_some_and(is_outside)
    } else {
        has_outside_guest && machine.company_of_guests(call) == Some(Company::Caller)
    };
    meets && machine.header().machine_version >= SAFE_DEFAULTS_SINCE
}

impl Judge {
    /// True when the rules keep a caller who hears this out of the recording.
    pub(super) fn withholds(&self, machine: &Machine, call: ContactId, heard: &Source) -> bool {
        let Some(second) = self.second else { return false };
        let queue = machine.queue().contacts().get(&call).map(|row| row.queue);
        let is_there = machine.queue().queue_named(TENANT, &name(SECOND_QUEUE)).map(|row| row.id)
            == queue
            || !offers_of_second_queue(machine, call).is_empty();
        let is_private = !matches!(heard, Source::Peers(_)) || meets_outside_party(machine, call);
        second.forbids && is_there || second.has_private_hold && is_private
    }

    /// What holds after every entry of the log, or of a lone site's copy.
    pub(super) fn after_entry(&mut self, machine: &Machine, events: &[Event]) -> Vec<String> {
        let mut wrong = self.pauses(machine);
        let Some(second) = self.second else { return wrong };
        // One entry may bring a caller to the second queue and end their contact.
        let queue = machine.queue().queue_named(TENANT, &name(SECOND_QUEUE)).map(|row| row.id);
        let has_ended_there = |call: ContactId| {
            events.iter().any(|event| {
                matches!(event, Event::ContactEnded { contact, .. } if contact.id == call
                    && Some(contact.queue) == queue
                    && matches!(contact.state, ContactState::Connected { .. }))
            })
        };
        for recording in machine.recordings().iter() {
            let call = recording.about.contact;
            let offers = offers_of_second_queue(machine, call);
            let is_its =
                |role| matches!(role, LegRole::Agent { offer, .. } if offers.contains(&offer));
            self.its_agents
                .extend(machine.legs_of(call).filter(|it| is_its(it.role)).map(|it| it.id));
            let talks_there = !offers.is_empty() && !recording.is_ended();
            let is_kept_longer = recording.about.keep_days == SECOND_KEEP_DAYS;
            if talks_there || is_kept_longer && has_ended_there(call) {
                self.its_calls.insert(call);
            }
            let has_talked_there = self.its_calls.contains(&call);
            // Only one side of a cut may have had the caller in that queue.
            let has_sides = machine.is_alone() || !machine.standbys().is_empty();
            let may_not_know = has_sides && !talks_there && !is_kept_longer;
            if !second.forbids && is_kept_longer != has_talked_there && !may_not_know {
                wrong.push(format!("V3: {call} is kept for {} days", recording.about.keep_days));
            }
        }
        wrong
    }

    fn pauses(&mut self, machine: &Machine) -> Vec<String> {
        // The two sides of a cut may give a caller different agents.
        if !machine.standbys().is_empty() {
            return Vec::new();
        }
        let has_outlasted = |(call, since)| {
            let ContactState::Connected { agent, .. } =
                machine.queue().contacts().get(&call)?.state
            else {
                return None;
            };
            let first = *self.pauses.entry((call, since)).or_insert(agent);
            (first != agent).then(|| format!("V3: a pause of {call} has outlasted its agent"))
        };
        let pauses =
            machine.monitorings().iter().filter_map(|row| Some((row.contact, row.pause?.since)));
        pauses.filter_map(has_outlasted).collect()
    }
}

/// What holds at any time, whatever is cut off or behind.
pub(super) fn at_any_time(world: &mut World) {
    let judge = &world.checks.rules;
    let Some(second) = judge.second else { return };
    let (mut wrong, mut reached) = (Vec::new(), Vec::new());
    for own in places(world) {
        let Some(monitoring) = own.oversight() else { continue };
        let is_recorded = monitoring.capture.is_some();
        if own.peers().iter().any(|peer| judge.its_agents.contains(&peer.leg)) && is_recorded {
            reached.push(if second.forbids { "forbidden" } else { "kept longer" });
            if second.forbids && own.captures() {
                wrong.push(format!("V3: {} is recorded in a queue that forbids it", own.leg()));
            }
        }
        if second.has_private_hold && *own.source() == Source::Music {
            reached.extend(is_recorded.then_some("private hold"));
            if own.captures() || !monitoring.listeners.is_empty() {
                wrong.push(format!("V3: {} is overheard in a private hold", own.leg()));
            }
        }
    }
    world.checks.violations.append(&mut wrong);
    world.checks.oversight.reached.extend(reached);
}
