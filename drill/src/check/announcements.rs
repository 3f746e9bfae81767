//! What waiting callers were told: the greeting, and their place.

use serde::Serialize;
use tandem_phone::{HeardPrompt, RunTime};

use super::{CallerLeg, Evidence, Problem, losses::Share};

/// The prompt that greets.
pub const GREETING: &str = "welcome";
const NEXT: &str = "place-next";
const BEFORE: &str = "place-before";
const AFTER: &str = "place-after";
const NUMBER: &str = "number-";
/// Who waits so long has had the time for the greeting and a place.
const WAIT_MS_MIN: u64 = 10_000;

/// Of the callers who waited ten seconds and kept their node and relay meanwhile.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Told {
    /// Heard the whole greeting.
    pub greeted: Share,
    /// Heard a whole sentence with their place.
    pub place: Share,
    /// How often any caller heard a place.
    pub places_heard: usize,
    /// How often it was higher than the one before.
    pub places_risen: usize,
}

/// The prompts that phones must know for this checker, if no place is above `place_max`.
#[must_use]
pub fn prompts(place_max: u32) -> Vec<String> {
    let numbers = (1..20).chain((20..100).step_by(10)).chain((100..1_000).step_by(100));
    let numbers = numbers.filter(|it| *it <= place_max).map(|it| format!("{NUMBER}{it}"));
    [GREETING, NEXT, BEFORE, AFTER].map(str::to_owned).into_iter().chain(numbers).collect()
}

/// `None` if this run's queues announce nothing.
#[must_use]
pub fn told(evidence: &Evidence) -> Option<(Told, Vec<Problem>)> {
    if !evidence.is_announcing {
        return None;
    }
    let (mut told, mut problems) = (Told::default(), Vec::new());
    for caller in &evidence.callers {
        let heard = &caller.report.media.prompts;
        let mut misled = |what: String| {
            problems.push(Problem::Mistold { caller: caller.report.phone.clone(), what });
        };
        let places = places(heard);
        told.places_heard += places.len();
        for (before, after) in places.iter().zip(places.iter().skip(1)).filter(|(a, b)| b > a) {
            told.places_risen += 1;
            misled(format!("place {after} after place {before}"));
        }
        if !had_time(evidence, caller) {
            continue;
        }
        let is_greeted = heard.iter().any(|it| it.name == GREETING && it.is_whole());
        for (share, holds, what) in [
            (&mut told.greeted, is_greeted, "no greeting"),
            (&mut told.place, !places.is_empty(), "no place"),
        ] {
            share.of += 1;
            share.kept += usize::from(holds);
            if !holds {
                misled(what.to_owned());
            }
        }
    }
    Some((told, problems))
}

fn had_time(evidence: &Evidence, caller: &CallerLeg) -> bool {
    let Some(from) = caller.report.answered_us else { return false };
    let until = from.plus_ms(WAIT_MS_MIN);
    let is_within = |at: RunTime| (from..until).contains(&at);
    let mut losses = evidence.faults.iter().filter(|it| it.kind.loses_node());
    caller.is_there(until)
        && until <= evidence.ended_us
        && !caller.report.media.senders.iter().any(|agent| agent.first_us < until)
        && !losses.any(|it| is_within(it.made_us) && caller.owner(it.made_us) == Some(it.sip))
}

/// The places of whole sentences.
fn places(heard: &[HeardPrompt]) -> Vec<u32> {
    let (mut places, mut sum) = (Vec::new(), None);
    for prompt in heard {
        let number = prompt.name.strip_prefix(NUMBER).and_then(|it| it.parse::<u32>().ok());
        sum = match &*prompt.name {
            _ if !prompt.is_whole() => None,
            BEFORE => Some(0),
            NEXT | AFTER => {
                places.extend(if prompt.name == NEXT { Some(1) } else { sum.filter(|it| *it > 0) });
                None
            }
            _ => sum.zip(number).map(|(sum, number)| sum + number),
        };
    }
    places
}

#[cfg(test)]
mod tests {
    use super::{super::fixture::Run, *};

    /// What is wrong for a caller who waited so long and heard these prompts; `~` marks one that was cut.
    fn wrong(waited_ms: u64, heard: &str) -> Vec<String> {
        let mut run = Run::default();
        run.evidence.is_announcing = true;
        let caller = run.caller("sales", 1_000, 1_100 + waited_ms);
        let prompt = |word: &str| HeardPrompt {
            name: word.trim_end_matches('~').to_owned(),
            from_us: RunTime::START,
            to_us: RunTime::START,
            has_beginning: true,
            has_end: !word.ends_with('~'),
            pause_before_ms: 0,
        };
        run.evidence.callers[caller].report.media.prompts = heard.split(' ').map(prompt).collect();
        told(&run.evidence).unwrap().1.iter().map(ToString::to_string).collect()
    }

    // Goal: who waits must hear the whole greeting and a whole place, and no place above an earlier one.
    #[test]
    fn planted_violations() {
        let place_21 = "place-before number-20 number-1 place-after";
        assert_eq!(wrong(20_000, &format!("welcome {place_21} place-next")), [""; 0]);
        assert_eq!(wrong(5_000, "welcome~"), [""; 0]);
        for (heard, problem) in [
            ("welcome~ place-next", "no greeting"),
            ("welcome place-before number-2~ place-after", "no place"),
            (&format!("welcome place-next {place_21}"), "place 21 after place 1"),
        ] {
            assert_eq!(wrong(20_000, heard), [format!("caller#1 heard {problem}")]);
        }
    }
}
