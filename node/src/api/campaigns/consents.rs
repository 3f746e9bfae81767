//! Lets a row that an import leaves out still shorten the consent of its person's earlier leads.

use std::collections::BTreeMap;

use tandem_cluster::campaigns::{
    changes::{Change, LeadChange},
    lead::{Lead, LeadId},
};
use tandem_routing::{name::CallerNumber, time::UtcMillis};

use super::{
    fields::Numbered,
    sorting::{Earlier, Fate, Matching, Outcome},
};

/// Whose consent a row shortens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shortened {
    Stored(LeadId),
    /// A lead that an earlier row of the request adds.
    Added,
    /// A stored lead that cannot be changed until the upgrade has finished.
    NotYet(LeadId),
}

impl Shortened {
    /// It goes on from "line 7".
    pub(super) fn text(self) -> String {
        match self {
            Self::Stored(id) => format!("shortens the consent of lead {}", id.0 + 1),
            Self::Added => "shortens the consent of a lead that a row above adds".to_owned(),
            Self::NotYet(id) => format!(
                "ends the consent of lead {} sooner; import it again after the upgrade, which stores that",
                id.0 + 1
            ),
        }
    }
}

/// Follows the work of one request in its order, because each change stores the whole lead.
pub(super) struct Shortening<'a> {
    earlier: &'a Earlier,
    matching: Matching,
    /// The leads that the work so far changes, as it stores them.
    latest: BTreeMap<LeadId, Lead>,
    /// The ends that rows have shortened. No later row of the request may undo that.
    ends: BTreeMap<LeadId, UtcMillis>,
    /// The places of the rows so far that add a lead.
    added_by_number: BTreeMap<CallerNumber, usize>,
    added_by_reference: BTreeMap<String, usize>,
}

impl<'a> Shortening<'a> {
    pub(super) const fn new(earlier: &'a Earlier, matching: Matching) -> Self {
        Self {
            earlier,
            matching,
            latest: BTreeMap::new(),
            ends: BTreeMap::new(),
            added_by_number: BTreeMap::new(),
            added_by_reference: BTreeMap::new(),
        }
    }

    /// Adds to the work of the rows, and says for each of them whose consent it shortens.
    pub(super) fn run(mut self, rows: &[Numbered], fates: &mut [Fate]) -> Vec<Vec<Shortened>> {
        let mut all = Vec::new();
        for (at, row) in rows.iter().enumerate() {
            self.follow(at, &mut fates[at]);
            let is_taken = matches!(fates[at].outcome, Outcome::Added | Outcome::Corrected);
            // An end of 0 only stands in for the number that a refusal lacks.
            let ends = row.lead.consent_ends.filter(|ends| ends.0 > 0 && !is_taken);
            let mut shortened = Vec::new();
            if let Some(ends) = ends {
                shortened = self.shorten_stored(row, ends, &mut fates[at]);
                shortened.extend(self.shorten_added(row, ends, fates));
            }
            all.push(shortened);
        }
        all
    }

    /// As [`Self::run`], while leads can only be added.
    pub(super) fn run_before_upgrade(
        self,
        rows: &[Numbered],
        fates: &mut [Fate],
    ) -> Vec<Vec<Shortened>> {
        let mut all = self.run(rows, fates);
        for fate in fates {
            fate.work.changes.clear();
        }
        for shortened in all.iter_mut().flatten() {
            if let Shortened::Stored(id) = *shortened {
                *shortened = Shortened::NotYet(id);
            }
        }
        all
    }

    fn follow(&mut self, at: usize, fate: &mut Fate) {
        for LeadChange { id, change, .. } in &mut fate.work.changes {
            if let Change::Describe(to) | Change::Renumber { to, .. } = change {
                if let Some(ends) = self.ends.get(&*id) {
                    shorten(to, *ends);
                }
                self.latest.insert(*id, to.clone());
            }
        }
        if let Some(lead) = &fate.work.added {
            self.added_by_number.extend(lead.numbers.iter().map(|number| (number.clone(), at)));
            self.added_by_reference.insert(lead.reference.clone(), at);
        }
    }

    fn shorten_stored(
        &mut self,
        row: &Numbered,
        ends: UtcMillis,
        fate: &mut Fate,
    ) -> Vec<Shortened> {
        let earlier = self.earlier;
        let same = earlier.same(row, self.matching);
        let mut shortened = Vec::new();
        for id in same.into_iter().chain(earlier.holders(row)) {
            let stored = earlier.lead(id);
            let mut to = self.latest.get(&id).unwrap_or(stored).clone();
            let is_theirs = same == Some(id) || self.is_about(row, &to);
            if is_theirs && shorten(&mut to, ends) {
                self.ends.insert(id, ends);
                self.latest.insert(id, to.clone());
                let change = Change::Describe(to);
                fate.work.changes.push(LeadChange { id, lead: stored.clone(), change });
                shortened.push(Shortened::Stored(id));
            }
        }
        shortened
    }

    fn shorten_added(
        &self,
        row: &Numbered,
        ends: UtcMillis,
        fates: &mut [Fate],
    ) -> Option<Shortened> {
        let holders = row.lead.numbers.iter().filter_map(|number| self.added_by_number.get(number));
        let mut shortened = None;
        for at in holders.chain(self.added_by_reference.get(&row.lead.reference)) {
            if let Some(lead) = &mut fates[*at].work.added
                && self.is_about(row, lead)
                && shorten(lead, ends)
            {
                shortened = Some(Shortened::Added);
            }
        }
        shortened
    }

    /// A number is enough, unless the row has found its own lead, and this one has another reference.
    fn is_about(&self, row: &Numbered, lead: &Lead) -> bool {
        let has_number = row.lead.numbers.iter().any(|number| lead.numbers.contains(number));
        let is_another_person = !lead.reference.is_empty()
            && lead.reference != row.lead.reference
            && self.earlier.same(row, self.matching).is_some();
        self.matching.is_same_person(row, lead) || (has_number && !is_another_person)
    }
}

/// Returns true if the consent would have lasted longer.
fn shorten(lead: &mut Lead, ends: UtcMillis) -> bool {
    let is_sooner = lead.consent_ends.is_none_or(|before| ends < before);
    if is_sooner {
        lead.consent_ends = Some(ends);
    }
    is_sooner
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{api::campaigns::changes::Work, leads::LeftOut};

    const ONE: &str = "+441632960001";
    const TWO: &str = "+441632960002";

    fn lead(reference: &str, numbers: &[&str], ends: u64) -> Lead {
        Lead {
            reference: reference.to_owned(),
            name: "Ann Doe".to_owned(),
            numbers: numbers.iter().copied().map(CallerNumber::new).collect(),
            consent_ends: Some(UtcMillis(ends)),
            ..Lead::default()
        }
    }

    fn fate(outcome: Outcome, work: Work) -> Fate {
        Fate { outcome, text: String::new(), work }
    }

    fn left_out() -> Fate {
        fate(Outcome::LeftOut(LeftOut::Double), Work::default())
    }

    /// The leads that the work stores, in its order, and what the report says.
    fn run(earlier: &[Lead], rows: Vec<(Lead, Fate)>) -> (Vec<Lead>, Vec<Shortened>) {
        let (leads, mut fates): (Vec<Lead>, Vec<Fate>) = rows.into_iter().unzip();
        let rows =
            Vec::from_iter(leads.into_iter().map(|lead| Numbered { lead, ..Numbered::default() }));
        let earlier = Earlier::of(earlier);
        let said = Shortening::new(&earlier, Matching::Confirmed).run(&rows, &mut fates);
        let mut stored = Vec::new();
        for Fate { work, .. } in fates {
            for LeadChange { change, .. } in work.changes {
                if let Change::Describe(to) = change {
                    stored.push(to);
                }
            }
            stored.extend(work.added);
        }
        (stored, said.concat())
    }

    // Goal: a row that is left out shortens the consent of each lead of its person, changes nothing else, and extends none.
    #[test]
    fn a_row_that_is_left_out_shortens() {
        let earlier = [lead("1", &[ONE], 9), lead("", &[TWO], 9)];
        let stored_by = |row| run(&earlier, vec![(row, left_out())]).0;
        let both = [lead("1", &[ONE], 5), lead("", &[TWO], 5)];
        assert_eq!(stored_by(lead("1", &[], 5)), [lead("1", &[ONE], 5)]);
        assert_eq!(stored_by(lead("", &[ONE, TWO], 5)), both);
        assert_eq!(stored_by(lead("1", &[TWO], 5)), both);
        assert!(stored_by(lead("1", &[ONE], 10)).is_empty());
    }

    // Goal: a row that cannot have another person's number leaves that person's consent alone.
    #[test]
    fn another_person_keeps_their_consent() {
        let earlier = [lead("1", &[ONE], 9), lead("2", &[TWO], 9)];
        let (_, said) = run(&earlier, vec![(lead("1", &[TWO], 5), left_out())]);
        assert_eq!(said, [Shortened::Stored(LeadId(0))]);
    }

    // Goal: a correction and a shorter consent in one request do not undo each other, in either order.
    #[test]
    fn a_correction_keeps_the_shorter_end() {
        let old = lead("1", &[ONE], 9);
        let renamed = |ends| Lead { name: "Ann Roe".to_owned(), ..lead("1", &[ONE], ends) };
        let correction = || {
            let change = Change::Describe(renamed(9));
            let work = Work::of([LeadChange { id: LeadId(0), lead: old.clone(), change }]);
            (renamed(9), fate(Outcome::Corrected, work))
        };
        let double = || (lead("", &[ONE], 5), left_out());
        for rows in [vec![correction(), double()], vec![double(), correction()]] {
            let (stored, _) = run(std::slice::from_ref(&old), rows);
            assert_eq!(stored.last(), Some(&renamed(5)));
        }
    }

    // Goal: a double shortens the consent of a lead that the same request adds.
    #[test]
    fn a_double_shortens_a_new_lead() {
        let work = Work { changes: Vec::new(), added: Some(lead("1", &[ONE], 9)) };
        let new = (lead("1", &[ONE], 9), fate(Outcome::Added, work));
        let (stored, said) = run(&[], vec![new, (lead("2", &[ONE], 5), left_out())]);
        assert_eq!(stored, [lead("1", &[ONE], 5)]);
        assert_eq!(said, [Shortened::Added]);
    }
}
