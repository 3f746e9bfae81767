//! The order of a run that has no time for everything: first what has changed, then the rest in a rotation.
//!
//! So new tests make the cycle longer, and not the run.

use std::{collections::VecDeque, time::Duration};

use super::{
    change::{Change, Closeness},
    failures::TestId,
    job::{Job, Run},
    suites::{Rotates, Step},
};
use crate::run::Failure;

/// Tests are started in batches, because nextest cannot be told to start no more. A batch has a test for each of these
/// times that is left, which is about twice what a live test adds to a run.
const TIME_PER_TEST: Duration = Duration::from_secs(30);

/// A whole step, or one of its tests.
pub(super) struct Piece {
    step: &'static Step,
    test: Option<TestId>,
}

pub(super) fn pieces_of(step: &'static Step, run: &Run) -> Result<Vec<Piece>, Failure> {
    match step.rotates {
        Rotates::Whole { .. } => Ok(vec![Piece { step, test: None }]),
        Rotates::TestByTest { list } => {
            let tests = list(&Job::new(run, step.lane, Vec::new()))?;
            Ok(tests.into_iter().map(|test| Piece { step, test: Some(test) }).collect())
        }
    }
}

pub(super) fn order(mut pieces: Vec<Piece>, change: &Change, turn: u64) -> VecDeque<Piece> {
    let first = first_place(turn, pieces.len());
    pieces.rotate_left(first);
    pieces.sort_by_cached_key(|piece| match (&piece.test, &piece.step.rotates) {
        (Some(test), _) => change.closeness_to(&test.name),
        (None, Rotates::Whole { first_after }) if change.touches(first_after) => Closeness::OwnFile,
        (None, _) => Closeness::Unrelated,
    });
    pieces.into()
}

/// Each commit moves the beginning on by 0.618 of the list. With the golden ratio, the beginnings of a few commits in a
/// row are spread evenly, however much of the list a machine gets through.
fn first_place(turn: u64, count: usize) -> usize {
    const MILLION: u64 = 1_000_000;
    let millionths = turn % MILLION * 618_034 % MILLION;
    (millionths * count as u64 / MILLION) as usize
}

/// The next step, and those of its tests that are to run together.
pub(super) fn next_batch(
    queue: &mut VecDeque<Piece>,
    time_left: Duration,
) -> Option<(&'static Step, Vec<TestId>)> {
    let Piece { step, test } = queue.pop_front()?;
    let mut tests = Vec::from_iter(test);
    let count_max = time_left.as_secs() / TIME_PER_TEST.as_secs();
    while (tests.len() as u64) < count_max
        && let Some(next) = queue.pop_front_if(|next| next.step.name == step.name)
    {
        tests.extend(next.test);
    }
    Some((step, tests))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::{collections::BTreeSet, iter};

    use super::*;
    use crate::test::LONG;

    /// The batches of a run with the step `previous` and a hundred live tests.
    fn batches(changed: &[&str], turn: u64, time_left: Duration) -> Vec<Vec<String>> {
        let step = |name| LONG.steps().find(|step| step.name == name).unwrap();
        let test = |number| TestId { program: "live".into(), name: format!("m{number}::t") };
        let tests = (0..100).map(|number| Piece { step: step("live"), test: Some(test(number)) });
        let pieces = tests.chain([Piece { step: step("previous"), test: None }]).collect();
        let change = Change(changed.iter().map(|path| (*path).to_owned()).collect());
        let mut queue = order(pieces, &change, turn);
        let names = |(step, tests): (&Step, Vec<TestId>)| match tests[..] {
            [] => vec![step.name.to_owned()],
            _ => tests.into_iter().map(|test| test.name).collect(),
        };
        iter::from_fn(|| next_batch(&mut queue, time_left)).map(names).collect()
    }

    // Goal: what has changed comes first in every turn, and everything comes exactly once.
    #[test]
    fn changes_come_first() {
        for turn in 0..20 {
            let changed = ["node/src/m7.rs", "tests/released/3/commit"];
            let all = batches(&changed, turn, Duration::MAX).concat();
            assert_eq!(all[..2], ["previous", "m7::t"]);
            assert_eq!((all.len(), BTreeSet::from_iter(&all).len()), (101, 101));
        }
    }

    // Goal: a machine that gets through a quarter of the tests has run them all after any five commits in a row.
    #[test]
    fn five_commits_reach_every_test() {
        for first in [0, 1, 977, 12_345] {
            let quarter = |turn| batches(&[], turn, Duration::MAX).concat().into_iter().take(25);
            assert_eq!(BTreeSet::from_iter((first..first + 5).flat_map(quarter)).len(), 101);
        }
    }

    // Goal: batches get smaller as the time runs out.
    #[test]
    fn batches_fit_the_time() {
        let size = |seconds| batches(&[], 0, Duration::from_secs(seconds))[0].len();
        assert_eq!([600, 90, 1].map(size), [20, 3, 1]);
    }
}
