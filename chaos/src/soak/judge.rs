//! Judges a soak by what the phones experienced, and compares that with what the cluster has kept.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use tandem_phone::{EndCause, SenderTag};
use tandem_proto::api::v1 as api;

use super::legs::{Leg, Party};

/// A conversation that has been silent for so long when it ends was lost. No takeover needs half of it.
const LOST_AFTER_MS: u64 = 30_000;
/// A shorter conversation may have ended before the cluster knew of it.
const SURELY_TALKED_MS: u64 = 5_000;

/// What the phones say.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Counts {
    pub(super) callers: usize,
    pub(super) talked: usize,
    pub(super) transferred: usize,
    pub(super) calls_out: usize,
    /// A phone whose node is away gets no answer, and its agent dials again.
    pub(super) calls_out_failed: usize,
}

/// What the cluster has kept.
#[derive(Debug, Default)]
pub(super) struct Kept {
    pub(super) records: Vec<api::ContactRecord>,
    /// By their contact.
    pub(super) recordings: BTreeMap<String, api::Recording>,
}

/// True for a caller, and for an agent whose outgoing call has connected.
fn has_begun_its_call(leg: &Leg) -> bool {
    match leg.party {
        Party::Caller { .. } => true,
        Party::AgentCallingOut => !leg.voices.is_empty(),
        Party::AgentTransferring | Party::Called => false,
    }
}

/// What is wrong with the way in which a leg has ended. No other leg is needed for that, so it is known at once.
pub(super) fn wrong_end(leg: &Leg) -> Option<String> {
    match &leg.end {
        EndCause::WorldStopped => Some(format!("{}: it was never ended", name(leg))),
        EndCause::HungUpHere | EndCause::CancelledHere => None,
        end => has_begun_its_call(leg).then(|| format!("{}: it was ended by {end:?}", name(leg))),
    }
}

/// Nobody but the caller ends a call, and both sides hear each other until then.
pub(super) fn phones(legs: &[Leg], problems: &mut Vec<String>) -> Counts {
    let by_tag: BTreeMap<SenderTag, &Leg> = legs.iter().map(|leg| (leg.tag, leg)).collect();
    let mut counts = Counts::default();
    for leg in legs {
        match leg.party {
            Party::Caller { .. } => {
                counts.callers += 1;
                counts.talked += usize::from(!leg.voices.is_empty());
            }
            Party::AgentCallingOut => {
                counts.calls_out += 1;
                counts.calls_out_failed += usize::from(leg.voices.is_empty());
            }
            Party::AgentTransferring | Party::Called => {}
        }
        if let Some(problem) = wrong_end(leg) {
            problems.push(problem);
            continue;
        }
        if !has_begun_its_call(leg) {
            continue;
        }
        let mut complain = |what: String| problems.push(format!("{}: {what}", name(leg)));
        for (index, voice) in leg.voices.iter().enumerate() {
            let other = by_tag.get(&voice.tag);
            if other.is_some_and(|other| other.party == Party::AgentTransferring) {
                counts.transferred += usize::from(index + 1 < leg.voices.len());
                continue;
            }
            let heard = other.and_then(|other| other.voices.iter().find(|it| it.tag == leg.tag));
            let heard_ms = heard.map_or(voice.first_ms, |heard| heard.last_ms);
            if index + 1 < leg.voices.len() {
                complain(format!(
                    "it lost its agent at {} s, and got another",
                    voice.last_ms / 1_000
                ));
            } else if voice.last_ms + LOST_AFTER_MS < leg.ended_ms {
                complain(format!("it heard nobody from {} s on", voice.last_ms / 1_000));
            } else if heard_ms + LOST_AFTER_MS < leg.ended_ms {
                complain(format!("nobody heard it from {} s on", heard_ms / 1_000));
            }
        }
    }
    counts
}

/// Each caller who talked has one record, which names an agent. A recorded caller's whole talk is stored.
pub(super) fn books(
    legs: &[Leg],
    kept: &Kept,
    is_recorded: impl Fn(u64) -> bool,
    problems: &mut Vec<String>,
) {
    let mut records: BTreeMap<&str, Vec<&api::ContactRecord>> = BTreeMap::new();
    for record in kept.records.iter().filter(|record| record.direction != "outgoing") {
        records.entry(&record.caller).or_default().push(record);
    }
    let mut unknown: BTreeSet<&str> = records.keys().copied().collect();
    for leg in legs {
        let Party::Caller { number, tenant } = &leg.party else { continue };
        unknown.remove(number.as_str());
        if leg.talked_ms() < SURELY_TALKED_MS {
            continue;
        }
        let mut complain = |what: String| problems.push(format!("{}: {what}", name(leg)));
        let own = records.get(number.as_str()).into_iter().flatten();
        let mut served: Vec<_> = own.filter(|record| !record.agents.is_empty()).collect();
        // A node that the carrier has given up may answer late. That is a call too, which the carrier ends at once.
        served.sort_by_key(|record| Reverse(record.talked_ms));
        for _ in 0..leg.nodes_given_up.min(served.len().saturating_sub(1)) {
            served.pop_if(|record| record.talked_ms < SURELY_TALKED_MS);
        }
        let [record] = served[..] else {
            complain(format!("it has {} records with an agent", served.len()));
            continue;
        };
        match kept.recordings.get(&record.id) {
            _ if !is_recorded(*tenant) => {}
            None => complain(format!("{} has no recording", record.id)),
            Some(recording) if recording.state != "stored" => {
                complain(format!("the recording of {} is still {}", record.id, recording.state));
            }
            Some(recording) if recording.length_ms + SURELY_TALKED_MS < leg.talked_ms() => {
                complain(format!(
                    "the recording of {} has {} of {} ms",
                    record.id,
                    recording.length_ms,
                    leg.talked_ms()
                ));
            }
            Some(_) => {}
        }
    }
    problems
        .extend(unknown.iter().map(|number| format!("{number} has a record, and never called")));
}

fn name(leg: &Leg) -> String {
    let who = match &leg.party {
        Party::Caller { number, .. } => format!("the call of {number}"),
        Party::AgentCallingOut => "an outgoing call".to_owned(),
        Party::AgentTransferring | Party::Called => "a called phone's leg".to_owned(),
    };
    format!("{who} from {} to {} s", leg.began_ms / 1_000, leg.ended_ms / 1_000)
}

#[cfg(test)]
mod tests {
    use super::{super::legs::Voice, *};

    type Harm<T> = fn(&mut T);

    /// A caller and an agent who talk for 100 s.
    fn conversation() -> Vec<Leg> {
        let leg = |party, own, other| Leg {
            party,
            city: 0,
            tag: SenderTag(own),
            began_ms: 0,
            ended_ms: 100_000,
            end: EndCause::HungUpHere,
            nodes_given_up: 0,
            voices: vec![Voice {
                tag: SenderTag(other),
                first_ms: 0,
                last_ms: 100_000,
                pauses_ms: vec![],
            }],
        };
        vec![leg(Party::Caller { number: "+1".into(), tenant: 0 }, 1, 2), leg(Party::Called, 2, 1)]
    }

    // Goal: each way to lose a conversation is found, and a whole one passes.
    #[test]
    fn losses_are_found() {
        let table: [(Harm<Vec<Leg>>, &str); 6] = [
            (|_| {}, ""),
            (|legs| legs[0].end = EndCause::HungUpThere { reason: None }, "it was ended by"),
            (|legs| legs[0].voices[0].last_ms = 50_000, "it heard nobody from 50 s on"),
            (|legs| legs[1].voices[0].last_ms = 40_000, "nobody heard it from 40 s on"),
            (|legs| legs[1].end = EndCause::WorldStopped, "it was never ended"),
            (|legs| legs[0].voices = [&legs[0].voices[..]; 2].concat(), "it lost its agent"),
        ];
        for (harm, words) in table {
            let (mut legs, mut problems) = (conversation(), Vec::new());
            harm(&mut legs);
            phones(&legs, &mut problems);
            assert_eq!(problems.len(), usize::from(!words.is_empty()), "{problems:?}");
            assert!(problems.concat().contains(words), "{problems:?}");
        }
    }

    // Goal: a record or a recording that is missing, doubled or short is found.
    #[test]
    fn wrong_books_are_found() {
        let table: [(Harm<Kept>, &str); 6] = [
            (|_| {}, ""),
            (|kept| kept.records.clear(), "it has 0 records"),
            (|kept| kept.records.extend_from_within(..), "it has 2 records"),
            (|kept| kept.records.push(api::ContactRecord::default()), "never called"),
            (|kept| kept.recordings.clear(), "c has no recording"),
            (
                |kept| kept.recordings.values_mut().for_each(|it| it.length_ms = 9),
                "has 9 of 100000 ms",
            ),
        ];
        for (harm, words) in table {
            let record = api::ContactRecord {
                id: "c".into(),
                caller: "+1".into(),
                agents: vec!["a".into()],
                ..<_>::default()
            };
            let recording =
                api::Recording { state: "stored".into(), length_ms: 100_000, ..<_>::default() };
            let mut kept =
                Kept { records: vec![record], recordings: [("c".into(), recording)].into() };
            harm(&mut kept);
            let mut problems = Vec::new();
            books(&conversation(), &kept, |_| true, &mut problems);
            assert_eq!(problems.len(), usize::from(!words.is_empty()), "{problems:?}");
            assert!(problems.concat().contains(words), "{problems:?}");
        }
    }
}
