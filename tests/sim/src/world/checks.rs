//! The invariants that hold after every step of every test, and those that hold at rest.
//!
//! | what | where |
//! |---|---|
//! | numbers on the wire (CSeq, SDP version) are reserved in the log before they are used | [`sent`] |
//! | what is reserved never shrinks while a leg lives | [`after_apply`] |
//! | a leg's new owner has a higher epoch (S2) | [`after_apply`] |
//! | only a node whose life is current and whose lease runs originates requests (S2) | [`sent`] |
//! | a request within a dialog comes from the leg's owner in the log, unless a merge has just overtaken it | [`sent`] |
//! | no agent has two conversations (R2) | [`after_apply`] |
//! | no two relay processes send a stream under the same count (M1) | [`Checks::stream_used`] |
//! | peers never see a CSeq twice, a lower SDP version, another `o=` line | the user agents |
//! | tables of call control are bounded by what is open | [`at_rest`] |
//! | the audio of who talks points at each other | [`talks`] |
//! | nobody is alone or with the wrong person after a transfer (S3) | [`conversations`] |
//! | call flows lose nobody and no key, and end in time (F1) | [`visits`] |
//! | a drill's fault is over by its deadline (G1) | [`super::drills`] |
//! | an encrypted leg never goes on in clear (E1), and repeats no numbers under one key (E2) | [`super::srtp`] |
//! | a browser's leg has sessions only on that browser's lines (E1) | [`super::lines`] |
//! | recordings lack nothing (V1) and have nothing of a pause (V2); supervisors are heard as they chose | [`oversight`] |
//! | each recorded second has the rules of its queue (V3) | [`super::recording_rules`] |
//! | no barred number is called (S4), no call is dialled twice, limits hold | [`calling`] |
//! | no lead is lost or called against a rule (K1), and the limit of abandoned calls holds (K2) | [`super::campaigns::judge`] |
//! | no saved answer is lost, and a script keeps its version (Q1) | [`super::forms`] |
//! | no row of a history names an erased caller (X4) | [`super::erasure`] |
//! | no caller is served by both sides of a partition (I1), and a merge counts each contact once (I2) | [`super::alone::judge`] |
//! | an emergency call needs neither log nor lease (S5) | [`super::emergency`] |
//! | it outlasts its node, and no drill harms it (G2) | [`super::emergency`] |
//! | all is released when all is over | [`at_rest`] |

use std::collections::{BTreeMap, BTreeSet};

use tandem_callcontrol::io::{Load, Note, Peer, Source};
use tandem_cluster::{
    alone::Evidence,
    calls::{
        conversation::Stage,
        leg::{Control, Leg, LegPhase, LegRole, MediaDirection, Owner},
    },
    command::{self, Command, Envelope, Outcome, Rejection},
    ids::{AgentId, Epoch, LegEpoch, LegId, NodeId},
    machine::Machine,
};
use tandem_routing::{
    command::Event,
    entity::{ContactState, DeviceState},
};
use tandem_sip::transaction::Transmit;

use crate::judge::Judge;

use super::{
    OnViolation, World, calling,
    conversations::{self, Consulting},
    oversight,
    relays::{Relay, StreamUse},
    text::Msg,
    visits::{self, Visits},
};

/// What is remembered to judge by.
#[derive(Debug, Default)]
pub struct Checks {
    /// The judges of the log.
    pub judge: Judge,
    /// The judges of call flows.
    pub visits: Visits,
    /// The judges of encryption.
    pub srtp: super::srtp::Judge,
    /// The judges of recordings and supervisors.
    pub oversight: oversight::Judge,
    pub rules: super::recording_rules::Judge,
    /// The judges of outgoing calls.
    pub calling: calling::Judge,
    /// The judges of campaigns.
    pub campaigns: super::campaigns::judge::Judge,
    /// The judge of scripts.
    pub forms: super::forms::Judge,
    /// The judges of sites that serve alone.
    pub alone: super::alone::judge::Judge,
    /// The judges of alerts and breaks.
    pub teams: super::teams::Judge,
    pub(super) emergencies: Vec<super::emergency::Dialled>,
    pub(super) help: super::emergency::Judge,
    /// The index of the last entry that has set the center up.
    pub set_up_by: u64,
    /// Which features have met.
    pub meetings: super::pairs::Meetings,
    /// What broke, in the words of its check.
    pub violations: Vec<String>,
    /// Until when each life may originate.
    leases: BTreeMap<(u64, Epoch), u64>,
    /// Which relay process sent a stream under a count.
    streams: BTreeMap<StreamUse, (String, u64, (u64, LegEpoch))>,
    /// Branches of requests that have left already: what comes again originates nothing.
    branches: BTreeSet<(u64, String)>,
    /// Reserved CSeq and SDP version of each leg.
    reserved: BTreeMap<LegId, (u32, u64)>,
    owners: BTreeMap<LegId, (Owner, LegEpoch)>,
    /// First outcome of each command.
    outcomes: BTreeMap<(NodeId, Epoch, u64), Outcome>,
    pub consulting: Consulting,

    /// The Call-ID of each caller's leg that the log has had.
    pub admitted: BTreeMap<LegId, String>,
    /// Largest numbers that left for a leg: CSeq, SDP version.
    pub used: BTreeMap<LegId, (u32, u64)>,
}

impl Checks {
    /// A life may originate until then.
    pub fn leased(&mut self, node: u64, epoch: Epoch, until: u64) {
        // Grants overtake each other; a node keeps the longest.
        let known = self.leases.entry((node, epoch)).or_insert(until);
        *known = until.max(*known);
    }

    /// True when this proposal was carried out.
    #[must_use]
    pub fn was_done(&self, key: (NodeId, Epoch, u64)) -> bool {
        self.outcomes.contains_key(&key)
    }

    /// M1: a stream under one count belongs to one process. Not judged: a relay that runs anew, of
    /// which the owner cannot know: it had not heard of this start yet (`judged`), or took the leg over
    /// and asks for the first time. An owner is a node with its epoch, which both sides of a cut may give out.
    pub fn stream_used(
        &mut self,
        used: StreamUse,
        (relay, incarnation): (&str, u64),
        owner: (u64, LegEpoch),
        judged: bool,
    ) {
        let process = (relay.to_owned(), incarnation, owner);
        let before = self.streams.insert(used, process.clone());
        let Some(before) = before else { return };
        let same = before.0 == process.0 && before.1 == process.1;
        if !same && (before.0 != process.0 || (judged && before.2 == owner)) {
            let text = format!("M1: stream {used:?} is sent by {before:?} and {process:?}");
            self.violations.push(text);
        }
    }
}

/// The leg whose dialog has this Call-ID and this tag of ours.
fn leg_of<'a>(world: &'a World, node: u64, call_id: &str, our_tag: &str) -> Option<&'a Leg> {
    world
        .side_of(node)
        .legs()
        .iter()
        .find(|leg| leg.dialog().is_some_and(|d| d.call_id == call_id && d.local_tag == our_tag))
}

/// A node sends a message.
pub fn sent(world: &mut World, node: u64, transmit: &Transmit) {
    let Ok(msg) = Msg::parse(&transmit.bytes) else {
        // The user agent that gets it says what is wrong.
        return;
    };
    let mut wrong = Vec::new();
    let request = msg.is_request();
    let our_tag = if request { Some(msg.tag_of_from()) } else { msg.tag_of_to() };
    let leg = our_tag.and_then(|tag| leg_of(world, node, &msg.call_id(), &tag)).cloned();
    if request {
        judge_request(world, node, &msg, leg.as_ref(), &mut wrong);
    }
    if let (Some(leg), Some(sdp)) = (&leg, msg.sdp()) {
        let dialog = leg.dialog().expect("found by its dialog");
        if sdp.version > dialog.sdp_version_reserved {
            let reserved = dialog.sdp_version_reserved;
            wrong.push(format!("SDP version {} is not reserved ({reserved})", sdp.version));
        }
        let used = world.checks.used.entry(leg.id).or_default();
        used.1 = used.1.max(sdp.version);
    }
    let at = format!("node {node} sends {:?}", msg.start);
    world.checks.violations.extend(wrong.into_iter().map(|text| format!("{at}: {text}")));
}

fn judge_request(
    world: &mut World,
    node: u64,
    msg: &Msg,
    leg: Option<&Leg>,
    wrong: &mut Vec<String>,
) {
    let (number, method) = msg.cseq();
    let again = !world.checks.branches.insert((node, format!("{}/{method}", msg.branch())));
    if let Some(leg) = leg
        && method != "ACK"
        && method != "CANCEL"
    {
        let dialog = leg.dialog().expect("found by its dialog");
        // A copy may leave after a merge, when another machine is in force than the one that has reserved its number.
        if !again && number > dialog.local_cseq_reserved {
            wrong.push(format!("CSeq {number} is not reserved ({})", dialog.local_cseq_reserved));
        }
        let used = world.checks.used.entry(leg.id).or_default();
        used.0 = used.0.max(number);
        // Only the node that has dialled a lead knows of their answer, and must not leave them in silence. It goes by its
        // replica, which may not show yet that the new owner ends the call too.
        let replica = world.nodes[&node].process.as_ref().map(|it| it.machine());
        let is_lost = |machine: &Machine| {
            machine.legs().get(&leg.id).is_some_and(|leg| machine.rings_without_owner(leg))
        };
        let ends_lost_call =
            method == "BYE" && (is_lost(world.side_of(node)) || replica.is_some_and(is_lost));
        if !again
            && leg.owner.node != NodeId(node)
            && !ends_lost_call
            && !super::alone::judge::is_overtaken_by_a_merge(world, node, leg, number)
        {
            wrong.push(format!("{} is owned by {:?}", leg.id, leg.owner));
        }
    }
    if method == "OPTIONS" && leg.is_some_and(|leg| is_doubted_alone(world, node, leg)) {
        for ua in &mut world.uas {
            ua.blind_questions.insert(msg.branch());
        }
    }
    if !again && world.lone(node).is_some() {
        wrong
            .extend(leg.and_then(|leg| super::alone::judge::sent_alone(world, node, leg, &method)));
    }
    wrong.extend(calling::sent(msg));
    if !again {
        wrong.extend(super::campaigns::judge::sent(world, node, msg));
    }
    // The rescuers whom an agent consults have a leg of the log's.
    let is_local = calling::is_of_an_emergency(world, msg)
        && tandem_callcontrol::leg_named_in(msg.call_id().as_bytes())
            .is_none_or(|leg| leg.ordinal.0 >= tandem_rtp::ids::LegId::FIRST_EMERGENCY_ORDINAL);
    if !again && is_local {
        super::emergency::sent(world, node, msg);
    }
    if method == "ACK" || again || world.lone(node).is_some() || is_local {
        return;
    }
    let epoch = world.nodes[&node].process.as_ref().and_then(|process| process.epoch);
    let current = epoch.is_some_and(|epoch| {
        let row = world.log.machine.nodes().get(&NodeId(node));
        row.is_some_and(|row| row.epoch == epoch && row.is_up())
    });
    let until = epoch.and_then(|epoch| world.checks.leases.get(&(node, epoch))).copied();
    if !current || until.is_none_or(|until| world.local(node) >= until) {
        wrong.push(format!("S2: its life {epoch:?} may not (lease until {until:?})"));
    }
}

fn is_doubted_alone(world: &World, node: u64, leg: &Leg) -> bool {
    let contest = world.lone(node).and_then(|lone| lone.copy.contests().get(&leg.contact));
    contest.is_some_and(|row| row.evidence != Evidence::Heard)
}

/// What holds after every entry of the log.
pub fn after_apply(world: &mut World, events: &[Event]) {
    let mut wrong = Vec::new();
    for leg in world.log.machine.legs().iter() {
        if let Some(dialog) = leg.dialog() {
            let now = (dialog.local_cseq_reserved, dialog.sdp_version_reserved);
            let before = world.checks.reserved.insert(leg.id, now).unwrap_or(now);
            if now.0 < before.0 || now.1 < before.1 {
                wrong.push(format!("{}: reserved {before:?} became {now:?}", leg.id));
            }
            if leg.role == LegRole::Caller {
                world.checks.admitted.insert(leg.id, dialog.call_id);
            }
        }
        if let Some((owner, epoch)) = world.checks.owners.insert(leg.id, (leg.owner, leg.epoch))
            && owner != leg.owner
            && epoch >= leg.epoch
        {
            wrong.push(format!("S2: {} has a new owner and no higher epoch", leg.id));
        }
    }
    let machine = &world.log.machine;
    wrong.extend(talks_twice(machine));
    wrong.extend(conversations::after_entry(machine));
    wrong.extend(world.checks.oversight.after_entry(world.now, machine));
    wrong.extend(world.checks.rules.after_entry(machine, events));
    wrong.extend(world.checks.calling.after_entry(machine));
    world.checks.consulting.follow(&world.log.machine);
    world.checks.violations.append(&mut wrong);
}

fn talking(machine: &Machine) -> impl Iterator<Item = (AgentId, LegId)> {
    machine.legs().iter().filter_map(|leg| match (leg.role, &leg.phase) {
        (LegRole::Agent { agent, .. } | LegRole::Supervisor { agent }, LegPhase::Active) => {
            Some((agent, leg.id))
        }
        _ => None,
    })
}

/// R2, for the cluster or a lone site.
pub(super) fn talks_twice(machine: &Machine) -> Option<String> {
    let mut seen = BTreeMap::new();
    talking(machine).find_map(|(agent, leg)| {
        let other = seen.insert(agent, leg)?;
        Some(format!("R2: {agent:?} talks in {leg} and {other}"))
    })
}

/// A command came to this. One with the same number, or the same key, changes state at most once (R9):
/// its second outcome is the first one again, or a refusal.
pub fn outcome(world: &mut World, envelope: &Envelope, outcome: &Outcome) {
    if envelope.epoch == Epoch(0) {
        return;
    }
    let wrong = world.checks.consulting.judge(&world.log.machine, envelope, outcome);
    world.checks.violations.extend(wrong);
    if let Command::NodeLost { node, epoch, evidence: command::Evidence::LeaseExpired } =
        envelope.command
        && world.nodes[&node.0]
            .process
            .as_ref()
            .is_some_and(|process| process.epoch == Some(epoch) && !process.frozen)
        && world.has_lease(node.0)
    {
        world.wrong(format!("S2: {node} is given up while it holds its lease"));
    }
    let key = (envelope.node, envelope.epoch, envelope.sequence);
    let refused = |outcome: &Outcome| {
        matches!(
            outcome,
            Err(Rejection::TooOld { .. }
                | Rejection::Fenced { .. }
                | Rejection::WindowExceeded { .. })
        )
    };
    match world.checks.outcomes.get(&key) {
        Some(first) if first != outcome && !refused(outcome) => {
            let text = format!("R9: {key:?} came to {first:?}, and again to {outcome:?}");
            world.wrong(text);
        }
        Some(_) => {}
        None if refused(outcome) => {}
        None => {
            world.checks.outcomes.insert(key, outcome.clone());
        }
    }
}

/// Nobody rings for a caller whose leg its new owner has not confirmed yet: they may be gone.
pub fn after_offers(world: &mut World, events: &[Event]) {
    world.checks.violations.extend(ghosts(&world.log.machine, events));
}

pub(super) fn ghosts(machine: &Machine, events: &[Event]) -> Vec<String> {
    let mut wrong = Vec::new();
    for event in events {
        let Event::OfferMade { contact, offer, .. } = event else { continue };
        // One that the same entry took back rings nowhere.
        if !machine.queue().offers().contains(offer) {
            continue;
        }
        let mut callers = machine.legs_of(*contact);
        // One that ends belongs to a caller who will be called back.
        let stays = |leg: &Leg| !matches!(leg.phase, LegPhase::Ending { .. });
        let caller = callers.find(|leg| leg.role == LegRole::Caller && stays(leg));
        if let Some(leg) = caller.filter(|leg| leg.control != Control::Held) {
            wrong.push(format!("ghost: {contact} is offered while {} is in doubt", leg.id));
        }
    }
    wrong
}

/// Stops a strict world at the first violation.
pub fn after_step(world: &World) {
    let violations = &world.checks.violations;
    if violations.is_empty() || world.on_violation == OnViolation::Record {
        return;
    }
    let (seed, now, state) = (world.seed, world.now, world.describe());
    assert!(violations.is_empty(), "seed {seed}: at {now} ms:\n{}\n{state}", violations.join("\n"));
}

/// What call control says that should not happen.
pub fn unexpected(world: &World) -> Vec<String> {
    let of = |node: &super::node::Node| {
        let id = node.id;
        let wrong = node.notes.iter().filter_map(move |(at, note)| match note {
            Note::Unexpected { what } => Some(format!("node {id} at {at} ms: {what}")),
            _ => None,
        });
        wrong.collect::<Vec<_>>()
    };
    world.nodes.values().flat_map(of).collect()
}

/// What is wrong with the audio of who talks, as the log has it: nothing when all has settled.
pub fn talks(world: &World) -> Vec<String> {
    let mut wrong = oversight::at_relays(world);
    let machine = &world.log.machine;
    wrong.extend(
        machine
            .conversations()
            .iter()
            .filter_map(|row| conversations::at_relays(world, row.contact)),
    );
    for contact in machine.queue().contacts().iter() {
        let ContactState::Connected { offer, .. } = contact.state else { continue };
        if machine.conversations().get(&contact.id).is_some_and(|row| row.stage != Stage::Talking)
            || oversight::is_apart(machine, contact.id)
        {
            continue;
        }
        let legs: Vec<&Leg> = machine.legs_of(contact.id).collect();
        let caller = legs.iter().find(|leg| leg.role == LegRole::Caller);
        let agent = legs
            .iter()
            .find(|leg| matches!(leg.role, LegRole::Agent { offer: of, .. } if of == offer));
        let (Some(caller), Some(agent)) = (caller, agent) else {
            wrong.push(format!("{}: legs are missing", contact.id));
            continue;
        };
        wrong.extend(bridged(world, caller, agent).err());
        wrong.extend(bridged(world, agent, caller).err());
    }
    wrong
}

/// False for an agent who has their caller on hold.
fn hears(direction: MediaDirection) -> bool {
    matches!(direction, MediaDirection::SendReceive | MediaDirection::SendOnly)
}

/// Whether a leg's relay sends what the other leg's peer says to its own peer.
fn bridged(world: &World, leg: &Leg, other: &Leg) -> Result<(), String> {
    let id = leg.id;
    let media = leg.media().ok_or(format!("{id}: no media"))?;
    let theirs = other.media().ok_or(format!("{id}: no media at the other side"))?;
    let relay = world.relays.iter().find(|relay| relay.record.id == media.relay);
    let relay = relay.ok_or(format!("{id}: no relay {}", media.relay))?;
    let session = relay.sessions.get(&id).ok_or(format!("{id}: no session at {}", media.relay))?;
    let is_only = |peers: &[Peer]| {
        let parties =
            peers.iter().filter(|peer| !oversight::is_supervisors(&world.log.machine, peer.leg));
        parties.map(|peer| (peer.leg, &peer.relay)).eq([(other.id, &theirs.relay)])
    };
    match &session.spec.source {
        Source::Peers(peers) if is_only(peers) => {}
        Source::Music | Source::Play(_)
            if world.log.machine.agent_on(other).is_some() && !hears(theirs.direction) => {}
        source => return Err(format!("{id}: the source is {source:?}, not {}", other.id)),
    }
    if session.spec.epoch != leg.epoch || session.at != media.local {
        return Err(format!("{id}: the session is {:?} at {:?}", session.spec.epoch, session.at));
    }
    if leg.line().is_some() {
        return super::lines::reaches_browser(world, leg, session);
    }
    let at = Relay::socket(session);
    let dialog = leg.dialog().ok_or(format!("{id}: no dialog"))?;
    let peer = world.uas.iter().find_map(|ua| {
        let call = ua
            .calls
            .iter()
            .find(|call| call.call_id == dialog.call_id && call.local_tag == dialog.remote_tag)?;
        Some((ua, call))
    });
    let (ua, call) = peer.ok_or(format!("{id}: nobody has this dialog"))?;
    let told = call.peer_sdp.as_ref().map(super::text::Sdp::socket);
    if told != Some(at) {
        return Err(format!("{id}: {} sends to {told:?}, the session is at {at}", ua.name));
    }
    if !super::srtp::have_same_keys(session, call) {
        return Err(format!("{id}: {} and the relay have different keys", ua.name));
    }
    let remote = session.spec.remote.as_ref().map(|at| (at.address.clone(), at.port));
    let says = Some((call.my_sdp.address.clone(), call.my_sdp.port));
    if remote != says {
        return Err(format!("{id}: audio goes to {remote:?}, {} is at {says:?}", ua.name));
    }
    let expected = match call.my_sdp.direction.as_str() {
        "sendrecv" => MediaDirection::SendReceive,
        "sendonly" => MediaDirection::ReceiveOnly,
        "recvonly" => MediaDirection::SendOnly,
        _ => MediaDirection::Inactive,
    };
    if session.spec.direction != expected && !call.refused {
        return Err(format!("{id}: {:?}, not {expected:?}", session.spec.direction));
    }
    Ok(())
}

/// What is left over when everybody has hung up and time has passed.
pub fn at_rest(world: &World) -> Vec<String> {
    let mut left = Vec::new();
    let machine = &world.log.machine;
    left.extend(machine.legs().iter().map(|leg| format!("{} is in the log: {leg:?}", leg.id)));
    let contacts = machine.queue().contacts().iter();
    left.extend(contacts.map(|contact| format!("{} is in the queue", contact.id)));
    left.extend(machine.conversations().iter().map(|row| format!("{row:?} is in the log")));
    left.extend(visits::left_over(machine));
    left.extend(oversight::left_over(machine));
    left.extend(calling::left_over(machine));
    left.extend(super::campaigns::judge::at_rest(world));
    left.extend(super::forms::at_rest(world));
    for (id, node) in &world.nodes {
        let Some(process) = &node.process else { continue };
        let load = process.control.load();
        // A phone that has failed is checked for as long as it is registered.
        let Load { registrations, phone_checks, .. } = load;
        let client_transactions = phone_checks;
        let expected = Load { registrations, phone_checks, client_transactions, ..Load::default() };
        if load != expected {
            left.push(format!("node {id}: {load:?}"));
        }
    }
    for relay in world.relays.iter().filter(|relay| relay.up) {
        for (leg, session) in &relay.sessions {
            left.push(format!("{leg} has a session at {}: {session:?}", relay.record.id));
        }
    }
    for ua in &world.uas {
        if ua.alive && ua.open() > 0 {
            left.push(format!("{} has {} calls", ua.name, ua.open()));
        }
    }
    left
}

/// Fails when anything is left over.
pub fn assert_at_rest(world: &World) {
    let left = at_rest(world);
    assert!(left.is_empty(), "seed {}:\n{}\n{}", world.seed, left.join("\n"), world.describe());
}

/// Fails when who talks cannot hear each other.
pub fn assert_talks(world: &World) {
    let wrong = talks(world);
    assert!(wrong.is_empty(), "seed {}:\n{}\n{}", world.seed, wrong.join("\n"), world.describe());
}

/// The agents who are not ready for a phone that is registered and answers.
#[must_use]
pub fn failed_phones(world: &World) -> Vec<String> {
    let machine = &world.log.machine;
    let failed = machine.queue().agents_waiting_for_phone();
    let registered = failed.filter(|agent| agent.device == DeviceState::Registered);
    registered.map(|agent| format!("{}'s phone counts as failed", agent.name)).collect()
}
