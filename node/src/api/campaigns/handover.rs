//! Lets a row of an import take a number that another row takes from an earlier lead.
//!
//! A lead that loses a number deletes the row by which that number is found. So the loss must come first, or in the same command
//! as a change that stores that row again.

use std::collections::{BTreeMap, BTreeSet};

use tandem_cluster::{
    campaigns::changes::{Change, LeadChange},
    limits::COMMAND_BYTES_MAX,
};
use tandem_routing::encode::append;

use super::changes::Work;

/// Work is added to a command that is less than half full.
const JOINED_BYTES_MAX: usize = COMMAND_BYTES_MAX * 3 / 8;

/// A row that adds or corrects a lead.
#[derive(Debug)]
pub(super) struct Claim {
    pub(super) work: Work,
    /// The places of the rows that must free a number for it.
    pub(super) needs: Vec<usize>,
}

/// The work of each claim that can be met, by the place of its row. A row also does the work of the later ones that it needs.
pub(super) fn settle(mut open: BTreeMap<usize, Claim>) -> BTreeMap<usize, Work> {
    let mut met = BTreeMap::new();
    while let Some((place, Claim { mut work, needs })) = open.pop_first() {
        let Some(partners) = partners(place, &work, needs, &open, &met) else { continue };
        for partner in &partners {
            work.changes
                .extend(open.remove(partner).into_iter().flat_map(|claim| claim.work.changes));
            met.insert(*partner, Work::default());
        }
        if !partners.is_empty() {
            let again: Vec<LeadChange> = stored_again(&work).collect();
            work.changes.extend(again);
        }
        met.insert(place, work);
    }
    met
}

/// The later rows that a row needs, also through others. `None` if one cannot be met, or one command would not take them all.
fn partners(
    place: usize,
    work: &Work,
    mut needs: Vec<usize>,
    open: &BTreeMap<usize, Claim>,
    met: &BTreeMap<usize, Work>,
) -> Option<BTreeSet<usize>> {
    let mut partners = BTreeSet::new();
    let mut bytes = bytes_of(work);
    while let Some(other) = needs.pop() {
        if other == place || met.contains_key(&other) || !partners.insert(other) {
            continue;
        }
        let claim = open.get(&other)?;
        bytes += bytes_of(&claim.work);
        if bytes > JOINED_BYTES_MAX {
            return None;
        }
        needs.extend(&claim.needs);
    }
    Some(partners)
}

fn stored_again(work: &Work) -> impl Iterator<Item = LeadChange> {
    work.changes.iter().filter_map(|LeadChange { id, lead, change }| {
        let Change::Renumber { to, .. } = change else { return None };
        Some(LeadChange { id: *id, lead: lead.clone(), change: Change::Describe(to.clone()) })
    })
}

fn bytes_of(work: &Work) -> usize {
    let mut bytes = Vec::new();
    for change in work.changes.iter().cloned().chain(stored_again(work)) {
        append(&change, &mut bytes);
    }
    if let Some(lead) = &work.added {
        append(lead, &mut bytes);
    }
    bytes.len()
}

#[cfg(test)]
mod tests {
    use tandem_cluster::campaigns::lead::{Lead, LeadId, Progress};
    use tandem_routing::name::CallerNumber;

    use super::*;

    fn lead(number: usize) -> Lead {
        let numbers = vec![CallerNumber::new(format!("+441632{number:06}").as_str())];
        Lead { numbers, ..Lead::default() }
    }

    /// The row at each place is about the lead with that place, which has that number so far.
    fn moving(place: usize, number: usize, needs: Option<usize>) -> (usize, Claim) {
        let change = Change::Renumber {
            to: lead(number),
            turn: None,
            progress: Progress::default(),
            tries: Vec::new(),
        };
        let work = Work::of([LeadChange { id: LeadId(place as u64), lead: lead(place), change }]);
        (place, Claim { work, needs: Vec::from_iter(needs) })
    }

    /// For each row that is met, the leads that it renumbers (r) and stores again (s), and whether it adds one (+).
    fn settled(claims: impl IntoIterator<Item = (usize, Claim)>) -> Vec<String> {
        let step = |change: &LeadChange| {
            let kind = if matches!(change.change, Change::Describe(_)) { 's' } else { 'r' };
            format!("{kind}{}", change.id.0)
        };
        let told = |(place, work): (usize, Work)| {
            let steps = Vec::from_iter(work.changes.iter().map(step)).concat();
            format!("{place}:{steps}{}", if work.added.is_some() { "+" } else { "" })
        };
        settle(claims.into_iter().collect()).into_iter().map(told).collect()
    }

    // Goal: leads swap or pass on their numbers in any order of the rows, and each is stored after its number was freed.
    #[test]
    fn numbers_change_hands() {
        assert_eq!(settled([moving(0, 1, Some(1)), moving(1, 0, Some(0))]), ["0:r0r1s0s1", "1:"]);
        assert_eq!(settled([moving(0, 9, None), moving(1, 0, Some(0))]), ["0:r0", "1:r1"]);
        let work = Work { changes: Vec::new(), added: Some(lead(1)) };
        let new = (0, Claim { work, needs: vec![1] });
        assert_eq!(settled([new, moving(1, 9, None)]), ["0:r1s1+", "1:"]);
    }

    // Goal: no row gets a number that stays with its lead, and no ring of rows is done by halves.
    #[test]
    fn a_number_that_is_not_freed_is_not_taken() {
        let claims = [moving(0, 1, Some(1)), moving(1, 2, Some(2)), moving(3, 9, None)];
        assert_eq!(settled(claims), ["3:r3"]);
        let next = |place: usize| (place + 1) % 1_000;
        let ring = (0..1_000).map(|place| moving(place, next(place), Some(next(place))));
        assert!(settled(ring).is_empty());
    }
}
