//! Judges of recordings and supervisors. Fake relays carry no audio, but it is known whose would reach whom.
//!
//! | judge | what it says |
//! |---|---|
//! | V1 | a conversation that is due is recorded, by running keepers; when all has settled, the caller's relay captures it |
//! | V2 | in a confirmed pause, no relay captures a voice of the call for the stores, or gives the caller's to a supervisor |
//! | declined | a caller who has pressed the key is not recorded |
//! | overheard | nobody hears a listener, and the caller hears no whisper |
//! | supervising | only an agent who is in a call is kept from work for it |

use std::collections::{BTreeMap, BTreeSet};

use tandem_callcontrol::io::{MonitoringSpec, Peer, Source};
use tandem_cluster::{
    calls::{
        conversation::Stage,
        leg::{Leg, LegPhase, LegRole, MediaDirection},
    },
    ids::{ContactId, LegId, Ordinal},
    machine::Machine,
    outgoing::CallKind,
    recording::{
        Recording,
        monitoring::{CallMonitoring, Mode, Supervisor},
    },
    visits::{Visit, VisitState},
};
use tandem_flow::trail::Mark;
use tandem_routing::{
    entity::{Channel, ContactState, NotReadyReason, WorkState},
    time::ClusterTime,
};

use super::{
    World,
    relays::{Relay, Session},
};

/// The flow through which agents send their callers.
pub const COLLECT_FLOW: &str = "pay";
/// No flow gives this key a meaning behind its menus.
pub const DECLINE_KEY: char = '5';

/// What the judges remember.
#[derive(Debug, Default)]
pub struct Judge {
    /// The queue records every conversation.
    pub records_all: bool,
    /// Each supervisor's leg, with the mode in which most people could hear it so far.
    widest: BTreeMap<LegId, Mode>,
    /// The supervisors who have taken their call over. The other side of a cut may not know that.
    agents: BTreeSet<LegId>,
    /// The pauses of each lone site and of the cluster, by their calls and beginnings.
    pauses: BTreeMap<Option<Ordinal>, BTreeSet<(ContactId, ClusterTime)>>,
    /// Those that a side has ended. The other side may not know that.
    resumed: BTreeSet<(ContactId, ClusterTime)>,
    /// When each pause began, in ms.
    began_at: BTreeMap<(ContactId, ClusterTime), u64>,
    /// When each pause was first seen as confirmed, in ms.
    confirmed_at: BTreeMap<(ContactId, Option<ClusterTime>), u64>,
    /// The callers who have declined, each with the side that knows it. A merge may drop the trail that shows it.
    declined: BTreeSet<(ContactId, Option<Ordinal>)>,
    /// What the run has reached, so that a test can tell that the judges had work.
    pub reached: BTreeSet<&'static str>,
}

/// True for a caller who has an agent, and hears the notice or types digits.
pub(super) fn is_aside(visit: &Visit) -> bool {
    visit.state == VisitState::Notice
        || visit.state == VisitState::Flow && visit.walk.flow == COLLECT_FLOW
}

/// True while a caller and their agent are kept apart for that.
pub(super) fn is_apart(machine: &Machine, contact: ContactId) -> bool {
    machine.visits().get(&contact).is_some_and(is_aside)
        || machine.monitorings().get(&contact).is_some_and(|row| row.collects)
}

pub(super) fn is_supervisors(machine: &Machine, leg: LegId) -> bool {
    machine.legs().get(&leg).is_some_and(|leg| matches!(leg.role, LegRole::Supervisor { .. }))
}

fn running(machine: &Machine, contact: ContactId) -> Option<&Recording> {
    machine.recordings().get(&contact).filter(|row| !row.is_ended())
}

fn supervisors(machine: &Machine) -> impl Iterator<Item = &Supervisor> {
    machine.monitorings().iter().flat_map(|row| machine.supervisors_of(row.contact))
}

fn callers_leg(machine: &Machine, contact: ContactId) -> Option<&Leg> {
    machine
        .legs_of(contact)
        .find(|leg| leg.role == LegRole::Caller && leg.phase == LegPhase::Active)
}

fn has_declined(machine: &Machine, contact: ContactId) -> bool {
    let Some(visit) = machine.visits().get(&contact) else { return false };
    // Keys before the queue belong to a flow. Somebody whom a campaign has connected to an agent has been in neither.
    let is_in_flow =
        |mark: &Mark| !visit.walk.flow.is_empty() && !matches!(mark, Mark::Queued { .. });
    let mut since_queued = visit.trail.iter().skip_while(|(_, mark)| is_in_flow(mark));
    since_queued.any(|(_, mark)| *mark == Mark::Pressed(DECLINE_KEY))
}

/// The pauses of a side, by their calls and beginnings.
fn pauses_of(machine: &Machine) -> BTreeSet<(ContactId, ClusterTime)> {
    machine.monitorings().iter().filter_map(|row| Some((row.contact, row.pause?.since))).collect()
}

impl Judge {
    /// Notes the pauses that a new copy has ended at once, because it has given their callers another agent.
    pub(super) fn copy_begins(&mut self, replica: &Machine, copy: &Machine) {
        let agent = |side: &Machine, call| side.queue().contacts().get(&call)?.agent();
        let has_another = |(call, _): &(ContactId, ClusterTime)| {
            agent(copy, *call).is_some_and(|new| Some(new) != agent(replica, *call))
        };
        let ended = &pauses_of(replica) - &pauses_of(copy);
        self.resumed.extend(ended.into_iter().filter(has_another));
    }

    /// What holds after every entry of the log.
    pub(super) fn after_entry(&mut self, now: u64, machine: &Machine) -> Vec<String> {
        let mut wrong = self.recordings(machine);
        let pauses = pauses_of(machine);
        for pause in &pauses {
            self.began_at.entry(*pause).or_insert(now);
        }
        let before = self
            .pauses
            .insert(machine.stint().map(|stint| stint.id), pauses.clone())
            .unwrap_or_default();
        self.resumed.extend(before.difference(&pauses));
        for Supervisor { leg, mode, .. } in
            supervisors(machine).filter(|row| !self.agents.contains(&row.leg))
        {
            let widest = self.widest.entry(*leg).or_insert(*mode);
            if *widest != Mode::Join && *mode != Mode::Listen {
                *widest = *mode;
            }
        }
        for leg in machine.legs().iter().filter(|leg| matches!(leg.role, LegRole::Agent { .. })) {
            if self.widest.remove(&leg.id).is_some() {
                self.agents.insert(leg.id);
                self.reached.insert("take-over");
            }
        }
        for agent in machine.queue().agents().iter() {
            if let WorkState::Paused { why: NotReadyReason::Code(code), .. } = &agent.work
                && code.as_str() == "supervising"
                && !supervisors(machine).any(|row| row.agent == agent.id)
            {
                wrong.push(format!("supervising: {} is in no call", agent.name));
            }
        }
        wrong
    }

    fn recordings(&mut self, machine: &Machine) -> Vec<String> {
        let mut wrong = Vec::new();
        for contact in machine.queue().contacts().iter().filter(|row| row.channel == Channel::Voice)
        {
            let (id, is_recorded) = (contact.id, running(machine, contact.id).is_some());
            let talks = matches!(contact.state, ContactState::Connected { .. })
                // Calls between agents are never recorded.
                && machine.outgoing().get(&id).is_none_or(|row| row.about.kind != CallKind::Internal);
            let side = machine.stint().map(|stint| stint.id);
            if has_declined(machine, id) {
                self.declined.insert((id, side));
            }
            let may_have_declined = self.declined.iter().any(|(call, _)| *call == id);
            if has_declined(machine, id) || self.declined.contains(&(id, side)) {
                self.reached.insert("declined");
                wrong.extend(is_recorded.then(|| format!("declined: {id} is recorded")));
            } else if self.records_all
                && talks
                && !is_apart(machine, id)
                && !is_recorded
                && !may_have_declined
            {
                wrong.push(format!("V1: {id} talks and is not recorded"));
            }
        }
        let nodes: Vec<_> =
            machine.nodes().iter().filter(|node| node.is_up()).map(|node| node.id).collect();
        for Recording { about, keepers, .. } in
            machine.recordings().iter().filter(|row| !row.is_ended())
        {
            if keepers.iter().filter(|node| nodes.contains(node)).count() < nodes.len().min(2) {
                wrong.push(format!(
                    "V1: {} is kept by {keepers:?}, and {nodes:?} run",
                    about.contact
                ));
            }
        }
        wrong
    }
}

/// A session with the relay that has it. A leg can have several, of which its owner knows only one.
#[derive(Clone, Copy)]
pub(super) struct Place<'a> {
    relay: &'a Relay,
    session: &'a Session,
}

pub(super) fn places(world: &World) -> impl Iterator<Item = Place<'_>> {
    world
        .relays
        .iter()
        .flat_map(|relay| relay.sessions.values().map(move |session| Place { relay, session }))
}

impl<'a> Place<'a> {
    pub(super) fn leg(self) -> LegId {
        self.session.spec.leg
    }

    pub(super) fn oversight(self) -> Option<&'a MonitoringSpec> {
        self.session.spec.monitoring.as_deref()
    }

    pub(super) fn source(self) -> &'a Source {
        &self.session.spec.source
    }

    pub(super) fn peers(self) -> &'a [Peer] {
        match &self.session.spec.source {
            Source::Peers(peers) => peers,
            _ => &[],
        }
    }

    fn hears_its_phone(self, world: &World) -> bool {
        let socket = Relay::socket(self.session);
        world.uas.iter().any(|ua| ua.sends_to().contains(&socket))
    }

    pub(super) fn captures(self) -> bool {
        self.oversight().and_then(|it| it.capture.as_ref()).is_some_and(|it| !it.is_paused)
    }

    /// True when what this session's phone says is played to the other's.
    fn reaches(self, other: Self) -> bool {
        let is_other = |peer: &Peer| peer.leg == other.leg() && peer.relay == other.relay.record.id;
        let is_muted = self.oversight().is_some_and(|it| it.one_way.contains(&other.leg()));
        let is_sent = self.peers().iter().any(is_other) && !is_muted
            || self.oversight().is_some_and(|it| it.listeners.iter().any(is_other));
        is_sent && other.peers().iter().any(|peer| peer.leg == self.leg())
    }
}

/// The raise of the machine version. A plan draws how its center records and whether its sites keep conversations, and the
/// judges go by that, so the raise must not change it.
pub(super) fn raise() -> tandem_cluster::command::Command {
    use tandem_cluster::upgrade::{Change, Kept};
    let drawn = [
        Change::PrivateHold,
        Change::NeverRecorded,
        Change::RecordingNotice,
        Change::KeptConversations,
    ];
    tandem_cluster::command::Command::RaiseKeeping {
        to: tandem_routing::versions::MACHINE_VERSION,
        kept: drawn.into_iter().fold(Kept::NONE, Kept::with),
    }
}

/// What holds at any time, whatever is cut off or behind.
pub(super) fn at_any_time(world: &mut World) {
    super::recording_rules::at_any_time(world);
    let mut confirmed_at = std::mem::take(&mut world.checks.oversight.confirmed_at);
    let (machine, widest) = (&world.log.machine, &world.checks.oversight.widest);
    let (mut wrong, mut reached) = (Vec::new(), Vec::new());
    for from in places(world) {
        let Some(mode) = widest.get(&from.leg()) else { continue };
        for to in places(world).filter(|to| from.reaches(*to)) {
            let is_caller = world.sides().any(|side| {
                side.legs().get(&to.leg()).is_some_and(|leg| leg.role == LegRole::Caller)
            });
            match (mode, is_caller) {
                (Mode::Listen, _) | (Mode::Whisper, true) => {
                    wrong.push(format!(
                        "overheard: {} hears {}, which may only {mode:?}",
                        to.leg(),
                        from.leg()
                    ));
                }
                (Mode::Whisper, false) => reached.push("whisper"),
                (Mode::Join, _) => reached.push("join"),
            }
        }
    }
    let is_paused = |row: &&CallMonitoring| {
        row.pause.is_some_and(|pause| {
            pause.is_confirmed
                && !world.checks.oversight.resumed.contains(&(row.contact, pause.since))
        })
    };
    if machine.standbys().is_empty() {
        let overruled = places(world).filter(|place| place.session.keeps_a_pause(world.now));
        let is_owners = |place: &Place<'_>| {
            machine
                .legs()
                .get(&place.leg())
                .is_some_and(|leg| leg.epoch == place.session.spec.epoch)
        };
        wrong.extend(
            overruled.filter(is_owners).map(|place| format!("V1: {} stays paused", place.leg())),
        );
    }
    for side in world.sides() {
        for row in side.monitorings().iter().filter(is_paused) {
            reached.push("pause");
            let at_ms = confirmed_at
                .entry((row.contact, row.pause.map(|pause| pause.since)))
                .or_insert(world.now);
            wrong.extend(in_a_pause(world, side, row, *at_ms));
        }
    }
    reached.extend(machine.monitorings().iter().any(|row| row.collects).then_some("collect"));
    world.checks.violations.append(&mut wrong);
    world.checks.oversight.reached.extend(reached);
    world.checks.oversight.confirmed_at = confirmed_at;
}

fn in_a_pause(
    world: &World,
    machine: &Machine,
    CallMonitoring { contact, pause, .. }: &CallMonitoring,
    confirmed_at_ms: u64,
) -> Option<String> {
    let callers = callers_leg(machine, *contact)?;
    let (caller, callers_relay) = (callers.id, callers.media().map(|it| it.relay));
    // This side's time may have stood still.
    let has_expired = pause.is_some_and(|pause| {
        let began_at_ms = world.checks.oversight.began_at.get(&(*contact, pause.since));
        world.now >= began_at_ms.unwrap_or(&confirmed_at_ms) + pause.until.since(pause.since).0
    });
    places(world).filter(|place| place.leg() == caller).find_map(|own| {
        let owner = own.session.owner.0;
        // A standby that has died while it served alone has left a session of its own side.
        let is_left_alone = world.nodes[&owner].journal.is_some() && world.lone(owner).is_none();
        let is_this_sides = std::ptr::eq(world.side_of(owner), machine) && !is_left_alone;
        if own.session.keeps_a_pause(world.now) {
            return None;
        }
        let is_out_of_reach = machine.is_alone()
            && callers_relay.as_ref() != Some(&own.relay.record.id)
            && !own.hears_its_phone(world);
        let is_new = own.session.made_at > confirmed_at_ms;
        if !is_this_sides && (has_expired || is_new || is_out_of_reach) {
            // The other side of a cut learns of this side's pause only from a session that both have had.
            return None;
        }
        let is_supervised = places(world).any(|to| {
            is_supervisors(machine, to.leg())
                && !world.checks.oversight.agents.contains(&to.leg())
                && own.reaches(to)
        });
        // The other side of a cut may record an agent who is not in this side's conversation, until just after the merge.
        let is_named = running(machine, *contact)
            .is_some_and(|row| row.relays.iter().any(|(relay, _)| *relay == own.relay.record.id));

        let is_party = |from: &Place<'_>| {
            is_this_sides && is_named
                || machine.legs().get(&from.leg()).is_some_and(|leg| leg.phase == LegPhase::Active)
        };
        let hears_others = places(world)
            .filter(is_party)
            .any(|from| from.reaches(own) && from.hears_its_phone(world));
        let is_stored = running(machine, *contact)
            .is_some_and(|row| row.length(machine.now()) < row.end_at(&own.relay.record.id));
        let what = match (own.hears_its_phone(world), own.captures() && is_stored) {
            (true, true) => "records the caller",
            (true, false) if is_supervised => "gives the caller to a supervisor",
            (false, true) if hears_others => "records the agent",
            _ => return None,
        };
        Some(format!("V2: {} {what} in a pause of {contact}", own.relay.record.id))
    })
}

/// The session that the log names for a leg.
fn place_of<'a>(world: &'a World, leg: &Leg) -> Option<Place<'a>> {
    let relay = leg.media()?.relay;
    places(world).find(|place| place.leg() == leg.id && place.relay.record.id == relay)
}

/// What is wrong with the relays' sessions: nothing when all has settled.
pub(super) fn at_relays(world: &World) -> Vec<String> {
    let (machine, mut wrong) = (&world.log.machine, Vec::new());
    for row in machine.monitorings().iter() {
        let (id, caller) = (row.contact, callers_leg(machine, row.contact));
        let Some(caller) = caller.and_then(|leg| place_of(world, leg)) else { continue };

        let capture = caller.oversight().and_then(|it| it.capture.as_ref());
        let is = capture.map(|it| (&it.keepers, it.is_paused));
        let is_withheld =
            row.is_paused() || world.checks.rules.withholds(machine, id, caller.source());
        let wanted = running(machine, id).map(|it| (&it.keepers, is_withheld));
        wrong.extend(
            (is != wanted).then(|| format!("V1: {id} is captured as {is:?}, not {wanted:?}")),
        );
        wrong.extend(
            machine.supervisors_of(id).filter_map(|one| supervised(world, row, one, caller)),
        );
    }
    wrong
}

/// Compares who hears whom with the manual's table, for a call in which an agent talks with their caller or holds them.
fn supervised(
    world: &World,
    row: &CallMonitoring,
    supervisor: &Supervisor,
    caller: Place<'_>,
) -> Option<String> {
    let (machine, id) = (&world.log.machine, row.contact);
    let is_two_way =
        |leg: &Leg| leg.media().is_some_and(|it| it.direction == MediaDirection::SendReceive);
    let stage = machine.conversations().get(&id).map_or(&Stage::Talking, |row| &row.stage);
    if !matches!(stage, Stage::Talking | Stage::Holding)
        || is_apart(machine, id)
        || !machine.legs_of(id).all(|leg| leg.phase == LegPhase::Active && is_two_way(leg))
    {
        return None;
    }
    let agent = place_of(
        world,
        machine.legs_of(id).find(|leg| matches!(leg.role, LegRole::Agent { .. }))?,
    )?;
    let own = place_of(world, machine.legs().get(&supervisor.leg)?)?;
    let has_joined = supervisor.mode == Mode::Join && !row.is_paused();
    let is = [caller.reaches(own), agent.reaches(own), own.reaches(caller), own.reaches(agent)];
    let whispers = supervisor.mode == Mode::Whisper;
    let wanted = if *stage == Stage::Holding {
        let talks = supervisor.mode != Mode::Listen && !row.is_paused();
        let is_private = world.checks.rules.second.is_some_and(|it| it.has_private_hold);
        [!row.is_paused() && !talks && !is_private, talks, false, talks || whispers]
    } else {
        [!row.is_paused(), has_joined, has_joined, has_joined || whispers]
    };
    (is != wanted).then(|| {
        format!(
            "{supervisor:?} hears caller and agent, and is heard by them: {is:?}, not {wanted:?}"
        )
    })
}

/// The pauses that nobody has confirmed, although their caller's audio arrives.
pub fn unconfirmed(world: &World) -> Vec<String> {
    let machine = &world.log.machine;
    let is_heard = |row: &&CallMonitoring| {
        callers_leg(machine, row.contact)
            .and_then(|leg| place_of(world, leg))
            .is_some_and(|it| it.hears_its_phone(world))
    };
    let waiting =
        machine.monitorings().iter().filter(|row| row.pause.is_some_and(|it| !it.is_confirmed));
    waiting.filter(is_heard).map(|row| format!("{row:?}")).collect()
}

/// What is left when everybody has hung up. Ended recordings stay, because no store reports them here.
pub(super) fn left_over(machine: &Machine) -> Vec<String> {
    let rows = machine.monitorings().iter().map(|row| format!("{row:?} is in the log"));
    let running = machine.recordings().iter().filter(|row| !row.is_ended());
    rows.chain(running.map(|row| format!("{} is still recorded", row.about.contact))).collect()
}
