//! How many people of each shift pattern cover a need.
//!
//! It adds the pattern that covers most for its hours until nothing is lacking. Then it takes one or two people out, and
//! covers the gap anew, for as long as that saves hours. The result is not always the least possible.

/// Less than this is no lack.
const TOLERANCE: f64 = 0.05;

struct Cover<'a> {
    /// For each pattern, the share of each quarter in which it works.
    patterns: &'a [Vec<f64>],
    costs: Vec<f64>,
}

#[derive(Clone)]
struct Choice {
    people: Vec<u32>,
    /// Negative where there are more than enough.
    lacking: Vec<f64>,
    cost: f64,
}

/// The people of each pattern. Quarters of which no pattern works at least half are left out.
#[must_use]
pub fn people_for(need: &[f64], patterns: &[Vec<f64>]) -> Vec<u32> {
    let reached = |(at, need): (usize, &f64)| if is_reached(patterns, at) { *need } else { 0.0 };
    let cover =
        Cover { patterns, costs: patterns.iter().map(|pattern| pattern.iter().sum()).collect() };
    let lacking = need.iter().enumerate().map(reached).collect();
    let mut best = Choice { people: vec![0; patterns.len()], lacking, cost: 0.0 };
    cover.fill(&mut best, None);
    loop {
        let before = best.cost;
        for first in 0..patterns.len() {
            for second in std::iter::once(None).chain((first..patterns.len()).map(Some)) {
                while let Some(better) = cover.without(&best, first, second) {
                    best = better;
                }
            }
        }
        if best.cost >= before {
            return best.people;
        }
    }
}

#[must_use]
pub fn is_reached(patterns: &[Vec<f64>], quarter: usize) -> bool {
    patterns.iter().any(|pattern| pattern[quarter] >= 0.5)
}

impl Cover<'_> {
    fn change(&self, choice: &mut Choice, pattern: usize, by: i32) -> Option<()> {
        choice.people[pattern] = choice.people[pattern].checked_add_signed(by)?;
        choice.cost += f64::from(by) * self.costs[pattern];
        for (lacking, works) in choice.lacking.iter_mut().zip(&self.patterns[pattern]) {
            *lacking -= f64::from(by) * works;
        }
        Some(())
    }

    /// `None` if the others cannot cover what `barred` has.
    fn fill(&self, choice: &mut Choice, barred: Option<usize>) -> Option<()> {
        while choice.lacking.iter().any(|lacking| *lacking > TOLERANCE) {
            let gain = |pattern: usize| {
                let quarters = self.patterns[pattern].iter().zip(&choice.lacking);
                let lacks = quarters.filter(|(_, lacking)| **lacking > TOLERANCE);
                lacks.map(|(works, lacking)| works * lacking).sum::<f64>() / self.costs[pattern]
            };
            let allowed = (0..self.patterns.len()).filter(|pattern| Some(*pattern) != barred);
            let useful =
                allowed.map(|pattern| (pattern, gain(pattern))).filter(|(_, gain)| *gain > 0.0);
            let (best, _) = useful.max_by(|one, other| one.1.total_cmp(&other.1))?;
            self.change(choice, best, 1)?;
        }
        Some(())
    }

    /// A cheaper choice with one fewer of these patterns, if there is one.
    fn without(&self, choice: &Choice, first: usize, second: Option<usize>) -> Option<Choice> {
        if choice.people[first] == 0 || second.is_some_and(|second| choice.people[second] == 0) {
            return None;
        }
        let mut other = choice.clone();
        self.change(&mut other, first, -1)?;
        if let Some(second) = second {
            self.change(&mut other, second, -1)?;
        }
        self.fill(&mut other, Some(first))?;
        (other.cost < choice.cost - 0.01).then_some(other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a need is covered with as few hours as trying all choices finds, and a quarter that nobody works is left out.
    #[test]
    fn the_fewest_hours() {
        let pattern = |hours: std::ops::Range<usize>| -> Vec<f64> {
            (0..9).map(|at| f64::from(u8::from(hours.contains(&at)))).collect()
        };
        let patterns = [pattern(0..4), pattern(2..6), pattern(4..8), pattern(0..8)];
        let hours = |people: &[u32]| 4 * (people[0] + people[1] + people[2]) + 8 * people[3];
        for need in
            [[1, 2, 5, 6, 6, 4, 2, 1, 9], [3, 3, 3, 3, 3, 3, 3, 3, 0], [0, 0, 4, 4, 4, 4, 0, 1, 0]]
        {
            let need = need.map(f64::from);
            let covers = |people: &[u32]| {
                let at_work = |at: usize| {
                    patterns.iter().zip(people).map(move |(pattern, n)| pattern[at] * f64::from(*n))
                };
                (0..8).all(|at| at_work(at).sum::<f64>() >= need[at])
            };
            let all = (0..7_u32.pow(4)).map(|n| [n % 7, n / 7 % 7, n / 49 % 7, n / 343]);
            let least = all.filter(|people| covers(people)).map(|people| hours(&people)).min();
            let found = people_for(&need, &patterns);
            assert!(covers(&found), "{need:?}: {found:?}");
            assert_eq!(Some(hours(&found)), least, "{need:?}: {found:?}");
        }
    }
}
