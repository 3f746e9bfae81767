//! What waiting callers were told: the greeting, and their place.

use serde::Serialize;
use tandem_phone::{HeardPrompt, RunTime};

use super::{CallerLeg, Evidence, Found, Problem, found::STALL_MS_MAX, losses::Share};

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
///
/// A relay that stalls skips a part of a prompt, so a prompt that was cut is only a miss, unless most callers heard it so.
#[must_use]
pub fn told(evidence: &Evidence) -> Option<(Told, Found)> {
    if !evidence.is_announcing {
        return None;
    }
    let (mut told, mut found) = (Told::default(), Found::default());
    for caller in &evidence.callers {
        let heard = &caller.report.media.prompts;
        let mistold = |what: String| Problem::Mistold { caller: caller.report.phone.clone(), what };
        let places = places(heard);
        told.places_heard += places.len();
        for (before, after) in places.iter().zip(places.iter().skip(1)).filter(|(a, b)| b > a) {
            told.places_risen += 1;
            found.problems.push(mistold(format!("place {after} after place {before}")));
        }
        if !has_waited(evidence, caller, WAIT_MS_MIN) {
            continue;
        }
        let is_greeted = heard.iter().any(|it| it.name == GREETING && it.is_whole());
        for (share, holds, parts, what) in [
            (&mut told.greeted, is_greeted, &[GREETING][..], "greeting"),
            (&mut told.place, !places.is_empty(), &[NEXT, BEFORE, AFTER][..], "place"),
        ] {
            share.of += 1;
            share.kept += usize::from(holds);
            if holds {
                continue;
            }
            let heard_part = heard.iter().any(|prompt| parts.contains(&prompt.name.as_str()));
            if !heard_part && has_waited(evidence, caller, WAIT_MS_MIN + STALL_MS_MAX) {
                found.problems.push(mistold(format!("no {what}")));
            } else {
                found.missed.push(mistold(format!("no whole {what}")));
            }
        }
    }
    if [told.greeted, told.place].iter().any(|share| share.kept * 2 < share.of) {
        found.problems.append(&mut found.missed);
    }
    Some((told, found))
}

fn has_waited(evidence: &Evidence, caller: &CallerLeg, wait_ms: u64) -> bool {
    let Some(from) = caller.report.answered_us else { return false };
    let until = from.plus_ms(wait_ms);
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

    /// What is wrong for callers who waited so long and heard these prompts. `~` marks one that was cut, and `;` ends a caller.
    fn wrong(waited_ms: u64, heard: &str) -> Vec<String> {
        let mut run = Run::default();
        run.evidence.is_announcing = true;
        let prompt = |word: &str| HeardPrompt {
            name: word.trim_end_matches('~').to_owned(),
            from_us: RunTime::START,
            to_us: RunTime::START,
            has_beginning: true,
            has_end: !word.ends_with('~'),
            pause_before_ms: 0,
        };
        for heard in heard.split("; ") {
            let caller = run.caller("sales", 1_000, 1_100 + waited_ms);
            run.evidence.callers[caller].report.media.prompts =
                heard.split(' ').map(prompt).collect();
        }
        let Found { problems, missed } = told(&run.evidence).unwrap().1;
        let missed = missed.iter().map(|miss| format!("{miss} (missed)"));
        problems.iter().map(ToString::to_string).chain(missed).collect()
    }

    // Goal: who waits must hear the whole greeting and a whole place, and no place above an earlier one.
    #[test]
    fn planted_violations() {
        let place_21 = "place-before number-20 number-1 place-after";
        assert_eq!(wrong(20_000, &format!("welcome {place_21} place-next")), [""; 0]);
        assert_eq!(wrong(5_000, "welcome~"), [""; 0]);
        for (heard, problem) in [
            ("welcome~ place-next", "no whole greeting"),
            ("welcome~ place-next; welcome place-next", "no whole greeting (missed)"),
            ("place-next; welcome place-next", "no greeting"),
            ("welcome; welcome place-next", "no place"),
            ("welcome place-before number-2~ place-after", "no whole place"),
            (&format!("welcome place-next {place_21}"), "place 21 after place 1"),
        ] {
            assert_eq!(wrong(20_000, heard), [format!("caller#1 heard {problem}")]);
        }
    }
}
