//! Decides for each lead of an import whether it is new, a double, or news about an earlier lead.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use tandem_cluster::campaigns::{
    CampaignId,
    attempt::AttemptResult,
    changes::{Change, LeadChange},
    lead::{Lead, LeadId},
    reading::{Disk, Found, Snapshot},
    stored::Stored,
};
use tandem_raft_store::StoreError;
use tandem_routing::{name::CallerNumber, time::UtcMillis};

use super::{
    changes::Work,
    consents::{Shortened, Shortening},
    fields::Numbered,
    handover::{self, Claim},
};
use crate::{
    cluster::storage::{GROUP, leads::OnDisk},
    leads::LeftOut,
};

/// The end of a consent for which a row has only said that there is none.
const NO_CONSENT: UtcMillis = UtcMillis(1);
/// Systems fill references up with zeros to at most so many digits.
const REFERENCE_DIGITS_MAX: usize = 20;

/// When a row with the reference of an earlier lead is about that lead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Matching {
    /// Two files may both number their rows from 1, so the name or a number must agree too.
    Confirmed,
    ByReference,
}

impl Matching {
    pub(super) const fn asked(by_reference: bool) -> Self {
        if by_reference { Self::ByReference } else { Self::Confirmed }
    }

    pub(super) fn is_same_person(self, row: &Numbered, earlier: &Lead) -> bool {
        let new = &row.lead;
        let is_confirmed = new.numbers.iter().any(|number| earlier.numbers.contains(number))
            || !new.name.is_empty() && new.name.to_lowercase() == earlier.name.to_lowercase();
        references_of(new).contains(&earlier.reference)
            && (is_confirmed || self == Self::ByReference && !row.shares_reference)
    }
}

/// The references by which a row finds an earlier lead. A refusal without a number has nothing else to go by, so it also
/// finds those whose zeros in front a spreadsheet has dropped, in this file or in the earlier one.
fn references_of(row: &Lead) -> Vec<String> {
    if row.reference.is_empty() {
        return Vec::new();
    }
    let is_digits = row.reference.bytes().all(|letter| letter.is_ascii_digit());
    if !row.numbers.is_empty() || !is_digits {
        return vec![row.reference.clone()];
    }
    let digits = row.reference.trim_start_matches('0');
    let widths = digits.len().max(1)..=REFERENCE_DIGITS_MAX;
    let padded = widths.map(|width| format!("{digits:0>width$}"));
    let others = padded.filter(|reference| *reference != row.reference);
    std::iter::once(row.reference.clone()).chain(others).collect()
}

/// The earlier leads of one campaign that share a number or the reference with some rows.
#[derive(Debug, Default)]
pub(super) struct Earlier {
    leads: BTreeMap<LeadId, Lead>,
    by_number: BTreeMap<CallerNumber, LeadId>,
    by_reference: BTreeMap<String, LeadId>,
}

impl Earlier {
    pub(super) fn read(
        disk: &OnDisk<'_>,
        campaign: CampaignId,
        rows: &[Numbered],
    ) -> Result<Self, StoreError> {
        let mut earlier = Self::default();
        let numbers = rows.iter().flat_map(|row| &row.lead.numbers);
        for number in disk.having(numbers, |number| Stored::holder(GROUP, campaign, number))? {
            if let Some((id, lead)) = disk.lead_with_number(GROUP, campaign, number)? {
                earlier.by_number.insert(number.clone(), id);
                earlier.leads.insert(id, lead);
            }
        }
        let references = rows.iter().flat_map(|row| references_of(&row.lead));
        for reference in disk.having(references, |text| Stored::reference(GROUP, campaign, text))? {
            if let Some((id, lead)) = disk.lead_with_reference(GROUP, campaign, &reference)? {
                earlier.by_reference.insert(reference, id);
                earlier.leads.insert(id, lead);
            }
        }
        Ok(earlier)
    }

    pub(super) fn lead(&self, id: LeadId) -> &Lead {
        &self.leads[&id]
    }

    pub(super) fn holders(&self, row: &Numbered) -> impl Iterator<Item = LeadId> {
        row.lead.numbers.iter().filter_map(|number| self.by_number.get(number).copied())
    }

    /// The lead that a row is about by its reference.
    pub(super) fn same(&self, row: &Numbered, matching: Matching) -> Option<LeadId> {
        let references = references_of(&row.lead);
        let named = references.iter().filter_map(|text| self.by_reference.get(text).copied());
        let mut candidates = self.holders(row).chain(named);
        candidates.find(|id| matching.is_same_person(row, &self.leads[id]))
    }

    /// The numbers that rows take from their leads, each with the place of that row.
    fn freed(&self, rows: &[Numbered], matching: Matching) -> BTreeMap<&CallerNumber, usize> {
        let mut freed = BTreeMap::new();
        for (at, row) in rows.iter().enumerate() {
            if !row.shares_reference
                && !row.is_notice
                && !row.lead.numbers.is_empty()
                && let Some(id) = self.same(row, matching)
            {
                let own = self.leads[&id].numbers.iter();
                let gone = own.filter(|number| !row.lead.numbers.contains(number));
                freed.extend(gone.map(|number| (number, at)));
            }
        }
        freed
    }

    /// The numbers of all leads that a row may be about.
    pub(super) fn numbers_of(
        &self,
        row: &Numbered,
        matching: Matching,
    ) -> impl Iterator<Item = &CallerNumber> {
        self.holders(row).chain(self.same(row, matching)).flat_map(|id| &self.leads[&id].numbers)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Added,
    Corrected,
    LeftOut(LeftOut),
    /// It is left out, and an earlier lead is closed for the same reason.
    Closes(LeftOut),
}

/// What becomes of one row.
#[derive(Debug)]
pub(super) struct Fate {
    pub(super) outcome: Outcome,
    /// It goes on from "line 7". It may be empty unless the row is left out.
    pub(super) text: String,
    pub(super) work: Work,
}

impl Fate {
    fn left_out(why: LeftOut, text: &str) -> Self {
        Self { outcome: Outcome::LeftOut(why), text: text.to_owned(), work: Work::default() }
    }

    fn double() -> Self {
        Self::left_out(LeftOut::Double, "has a number of an earlier lead")
    }
}

/// What a row means, before it is known where its earlier lead stands. Finding that out costs more.
#[derive(Debug)]
enum Meaning {
    Known(Fate),
    /// With the end of the consent, if the row has one.
    Closes(LeadId, LeftOut, String, Option<UtcMillis>),
    Corrects(LeadId, Box<Lead>),
}

/// Decides about the rows of one request, in their order.
pub(super) struct Sorting<'a> {
    snapshot: &'a Snapshot,
    disk: &'a OnDisk<'a>,
    matching: Matching,
    /// The numbers that the earlier requests of a plan would have added.
    planned: &'a BTreeSet<CallerNumber>,
}

impl<'a> Sorting<'a> {
    pub(super) const fn new(
        snapshot: &'a Snapshot,
        disk: &'a OnDisk<'a>,
        matching: Matching,
        planned: &'a BTreeSet<CallerNumber>,
    ) -> Self {
        Self { snapshot, disk, matching, planned }
    }

    /// The fate of each row, and whose consent it shortens.
    pub(super) fn sort(
        &self,
        rows: &[Numbered],
    ) -> Result<(Vec<Fate>, Vec<Vec<Shortened>>), StoreError> {
        let earlier = Earlier::read(self.disk, self.snapshot.campaign.id, rows)?;
        let freed = if self.snapshot.can_change {
            earlier.freed(rows, self.matching)
        } else {
            BTreeMap::new()
        };
        let mut seen = Seen {
            earlier: &earlier,
            freed: &freed,
            numbers: BTreeSet::new(),
            changed: BTreeSet::new(),
            needs: BTreeMap::new(),
        };
        let meanings: Vec<Meaning> =
            rows.iter().enumerate().map(|(at, row)| self.meaning_of(at, row, &mut seen)).collect();
        // The leads that lose a number and that no row closes, each with the place of its row.
        let mut losing: BTreeMap<LeadId, usize> = freed
            .values()
            .filter_map(|at| Some((earlier.same(&rows[*at], self.matching)?, *at)))
            .collect();
        let mut needed = BTreeSet::from_iter(losing.keys().copied());
        for meaning in &meanings {
            match meaning {
                Meaning::Closes(id, ..) => {
                    losing.remove(id);
                    needed.insert(*id);
                }
                Meaning::Corrects(id, _) => _ = needed.insert(*id),
                Meaning::Known(_) => {}
            }
        }
        let needed = needed.into_iter().map(|id| (id, earlier.leads[&id].clone()));
        let found = self.snapshot.find(self.disk, needed.collect())?;
        let found: BTreeMap<LeadId, Found> =
            found.into_iter().map(|found| (found.id, found)).collect();
        let fate = |meaning| match meaning {
            Meaning::Known(fate) => fate,
            Meaning::Closes(id, why, text, ends) => closing(&found[&id], why, text, ends),
            Meaning::Corrects(id, to) => correction(&found[&id], *to),
        };
        let mut fates: Vec<Fate> = meanings.into_iter().map(fate).collect();
        hand_numbers_over(&mut fates, seen.needs);
        for (id, at) in losing {
            close_unless_corrected(&found[&id], &mut fates[at]);
        }
        let shortening = Shortening::new(&earlier, self.matching);
        let shortened = if self.snapshot.can_change {
            shortening.run(rows, &mut fates)
        } else {
            shortening.run_before_upgrade(rows, &mut fates)
        };
        Ok((fates, shortened))
    }

    fn meaning_of<'r>(&self, at: usize, row: &'r Numbered, seen: &mut Seen<'r>) -> Meaning {
        if row.is_notice && !row.has_consent_ended {
            return Meaning::Known(Fate::left_out(LeftOut::Unreadable, ""));
        }
        let earlier = seen.earlier;
        let same = earlier.same(row, self.matching);
        let holder = earlier.holders(row).next();

        match (&row.forbidden, same.or(holder)) {
            (None, _) => {}
            // A file without the column says nothing against the consent that an earlier one has brought.
            (Some((LeftOut::NoConsent, _)), Some(_)) if !row.has_consent_ended => {}
            (Some((LeftOut::Barred, _)), _) if same.is_some() => {}
            (
                Some((why @ (LeftOut::NoConsent | LeftOut::OptedOut | LeftOut::Unreadable), text)),
                Some(id),
            ) => {
                return if !self.snapshot.can_change {
                    let text = format!(
                        "{text}; import it again after the upgrade, which closes its earlier lead"
                    );
                    Meaning::Known(Fate::left_out(*why, &text))
                } else if seen.changed.insert(id) {
                    Meaning::Closes(id, *why, text.clone(), row.lead.consent_ends)
                } else {
                    Meaning::Known(Fate::left_out(*why, text))
                };
            }
            (Some((why, text)), _) => return Meaning::Known(Fate::left_out(*why, text)),
        }
        let same = if self.snapshot.can_change && !row.shares_reference { same } else { None };
        let freed = seen.freed;
        let kept = row.lead.numbers.iter().filter(|number| !freed.contains_key(number));
        let other_holder = kept
            .filter_map(|number| earlier.by_number.get(number).copied())
            .find(|id| Some(*id) != same);
        if let Some(id) = same
            && let Some(other) = other_holder
        {
            let (own, other) = (id.0 + 1, other.0 + 1);
            let text =
                format!("cannot correct lead {own}, because lead {other} has its new number");
            return Meaning::Known(Fate::left_out(LeftOut::Double, &text));
        }
        let is_taken =
            |number: &CallerNumber| seen.numbers.contains(number) || self.planned.contains(number);
        if other_holder.is_some()
            || row.lead.numbers.iter().any(is_taken)
            || same.is_some_and(|id| !seen.changed.insert(id))
        {
            return Meaning::Known(Fate::double());
        }
        seen.numbers.extend(&row.lead.numbers);
        if !freed.is_empty() {
            let needs = row.lead.numbers.iter().filter_map(|number| freed.get(number).copied());
            seen.needs.insert(at, needs.collect());
        }
        match same {
            Some(id) => news_about(id, &row.lead, earlier),
            None => Meaning::Known(addition(row, earlier)),
        }
    }
}

/// What the rows so far have claimed.
struct Seen<'a> {
    earlier: &'a Earlier,
    /// See [`Earlier::freed`].
    freed: &'a BTreeMap<&'a CallerNumber, usize>,
    numbers: BTreeSet<&'a CallerNumber>,
    /// One command may change a lead only once.
    changed: BTreeSet<LeadId>,
    /// By the place of each row that has claimed its numbers, those of the rows that must free one of them.
    needs: BTreeMap<usize, Vec<usize>>,
}

/// Leaves out the rows whose number cannot be freed.
fn hand_numbers_over(fates: &mut [Fate], mut needs: BTreeMap<usize, Vec<usize>>) {
    needs.retain(|at, _| matches!(fates[*at].outcome, Outcome::Added | Outcome::Corrected));
    let places = Vec::from_iter(needs.keys().copied());
    let claims = needs.into_iter().map(|(at, needs)| {
        let work = std::mem::take(&mut fates[at].work);
        (at, Claim { work, needs })
    });
    let mut met = handover::settle(claims.collect());
    for at in places {
        match met.remove(&at) {
            Some(work) => fates[at].work = work,
            None => fates[at] = Fate::double(),
        }
    }
}

/// Nobody is called at a number that a newer row has taken from them, even if that row is left out.
fn close_unless_corrected(found: &Found, fate: &mut Fate) {
    if let Outcome::LeftOut(why) = fate.outcome
        && let Some(close) = found.close(AttemptResult::WrongNumber)
    {
        let text = format!(
            "{}; lead {} is closed until an import corrects its numbers",
            fate.text,
            found.id.0 + 1
        );
        *fate = Fate { outcome: Outcome::Closes(why), text, work: Work::of([close]) };
    }
}

/// True for a lead that [`close_unless_corrected`] has closed, unless its last call has reached the person after all.
fn waits_for_numbers(found: &Found) -> bool {
    use AttemptResult::{Late, Played, Talked, WrongNumber};
    let was_reached = found.standing.turn().is_none()
        && found.records.iter().any(|record| matches!(record.result, Talked | Late | Played));
    found.is_closed && found.last_result() == Some(WrongNumber) && !was_reached
}

fn addition(row: &Numbered, earlier: &Earlier) -> Fate {
    if let Some((why, text)) = &row.forbidden {
        return Fate::left_out(*why, text);
    }
    let text = match earlier.by_reference.get(&row.lead.reference) {
        Some(id) if !row.shares_reference => format!(
            "is added beside lead {}, which has its reference with another name and number; to correct that lead instead, give --by-reference",
            id.0 + 1
        ),
        Some(_) | None => String::new(),
    };
    Fate {
        outcome: Outcome::Added,
        text,
        work: Work { changes: Vec::new(), added: Some(row.lead.clone()) },
    }
}

fn news_about(id: LeadId, new: &Lead, earlier: &Earlier) -> Meaning {
    let old = &earlier.leads[&id];
    let to = corrected(old, new);
    if let Err(fault) = to.check() {
        return Meaning::Known(Fate::left_out(
            LeftOut::Unreadable,
            &format!("with its earlier lead {fault}"),
        ));
    }
    if to.numbers != old.numbers
        || to.consent_source != old.consent_source
        || to.consent_ends != old.consent_ends
    {
        return Meaning::Corrects(id, Box::new(to));
    }
    let is_same = to == *old;
    let work = Work::of([LeadChange { id, lead: old.clone(), change: Change::Describe(to) }]);
    Meaning::Known(match is_same {
        false => Fate { outcome: Outcome::Corrected, text: String::new(), work },
        true if earlier.by_reference.contains_key(&old.reference) => Fate::double(),
        // Release 0.4.0 has stored it, so it is found by its reference only once it is stored again.
        true => Fate { work, ..Fate::double() },
    })
}

/// What a newer row leaves empty stays, because a narrower export must not take a consent's end or a zone away.
fn corrected(old: &Lead, new: &Lead) -> Lead {
    let newer = |new: &String, old: &String| if new.is_empty() { old } else { new }.clone();
    let mut attributes = old.attributes.clone();
    for (title, value) in &new.attributes {
        match attributes.iter_mut().find(|(known, _)| known == title) {
            Some((_, known)) => known.clone_from(value),
            None => attributes.push((title.clone(), value.clone())),
        }
    }
    let is_consent_anew =
        !new.consent_source.is_empty() && old.consent_ends.is_some_and(|ends| ends <= NO_CONSENT);
    Lead {
        numbers: new.numbers.clone(),
        name: newer(&new.name, &old.name),
        reference: new.reference.clone(),
        zone: new.zone.clone().or_else(|| old.zone.clone()),
        consent_source: newer(&new.consent_source, &old.consent_source),
        consent_ends: if is_consent_anew {
            new.consent_ends
        } else {
            new.consent_ends.or(old.consent_ends)
        },
        attributes,
    }
}

fn closing(found: &Found, why: LeftOut, text: String, ends: Option<UtcMillis>) -> Fate {
    // Without its source, a consent that a later row brings is news again.
    let without_consent = Lead { consent_source: String::new(), ..found.lead.clone() };
    let (result, to) = match why {
        LeftOut::OptedOut => (AttemptResult::OptedOut, without_consent),
        // The end is stored also for a lead who is done, because somebody may reopen it.
        LeftOut::NoConsent => {
            (AttemptResult::NoConsent, Lead { consent_ends: ends, ..without_consent })
        }
        _ => (AttemptResult::Closed, found.lead.clone()),
    };
    let describe = (to != found.lead).then(|| LeadChange {
        id: found.id,
        lead: found.lead.clone(),
        change: Change::Describe(to),
    });
    let Some(close) = found.close(result) else {
        return Fate { work: Work::of(describe), ..Fate::left_out(why, &text) };
    };
    let text = format!("{text}, so lead {} is closed", found.id.0 + 1);
    Fate {
        outcome: Outcome::Closes(why),
        text,
        work: Work::of(describe.into_iter().chain([close])),
    }
}

fn correction(found: &Found, to: Lead) -> Fate {
    let lead = found.id.0 + 1;
    let now = UtcMillis(Timestamp::now().as_millisecond().unsigned_abs());
    let has_new_consent = to.consent_ends.is_none_or(|ends| ends > now)
        && (to.consent_source != found.lead.consent_source
            || to.consent_ends > found.lead.consent_ends);
    let (mut changes, mut text) = if to.numbers == found.lead.numbers {
        let change = Change::Describe(to);
        (vec![LeadChange { id: found.id, lead: found.lead.clone(), change }], String::new())
    } else if let Some(mut changes) = found.renumber(to) {
        if waits_for_numbers(found) {
            changes.extend(found.reopen());
        }
        (changes, format!("gives lead {lead} other numbers"))
    } else {
        let text = format!(
            "has other numbers for lead {lead}, who is in a call; import it again afterwards"
        );
        return Fate::left_out(LeftOut::Double, &text);
    };
    if has_new_consent
        && found.last_result() == Some(AttemptResult::NoConsent)
        && let Some(reopen) = found.reopen()
    {
        changes.push(reopen);
        text = format!("opens lead {lead} again, who had no consent");
    }
    Fate { outcome: Outcome::Corrected, text, work: Work::of(changes) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lead(reference: &str, name: &str, number: &str) -> Lead {
        Lead {
            reference: reference.to_owned(),
            name: name.to_owned(),
            numbers: vec![CallerNumber::new(number)],
            ..Lead::default()
        }
    }

    impl Earlier {
        pub(in crate::api::campaigns) fn of(leads: &[Lead]) -> Self {
            let mut earlier = Self::default();
            for (id, lead) in (0..).map(LeadId).zip(leads) {
                earlier.by_number.extend(lead.numbers.iter().map(|number| (number.clone(), id)));
                earlier.by_reference.insert(lead.reference.clone(), id);
                earlier.leads.insert(id, lead.clone());
            }
            earlier
        }
    }

    // Goal: a reference alone lets no row take the place of another person, unless the user has said so.
    #[test]
    fn a_reference_needs_a_second_sign() {
        let earlier = lead("1", "Ann Doe", "+441632960001");
        for (new, is_confirmed, is_by_reference) in [
            (lead("1", "ANN DOE", "+441632960002"), true, true),
            (lead("1", "Ann Roe", "+441632960001"), true, true),
            (lead("1", "Bob Roe", "+441632960002"), false, true),
            (lead("1", "", "+441632960002"), false, true),
            (lead("2", "Ann Doe", "+441632960001"), false, false),
        ] {
            let row = Numbered { lead: new, ..Numbered::default() };
            let verdicts = [Matching::Confirmed, Matching::ByReference]
                .map(|by| by.is_same_person(&row, &earlier));
            assert_eq!(verdicts, [is_confirmed, is_by_reference], "{}", row.lead.name);
        }
    }

    // Goal: a refusal without a number finds its lead although a spreadsheet has dropped the zeros of a reference. A row that
    // could correct a lead does not.
    #[test]
    fn a_refusal_finds_a_reference_without_its_zeros() {
        let finds = |new: Lead, reference: &str| {
            let earlier = Earlier {
                leads: [(LeadId(0), lead(reference, "Ann Doe", "+441632960001"))].into(),
                by_reference: [(reference.to_owned(), LeadId(0))].into(),
                ..Earlier::default()
            };
            let row = Numbered { lead: new, ..Numbered::default() };
            earlier.same(&row, Matching::Confirmed).is_some()
        };
        let refusal = |reference, name| Lead { numbers: Vec::new(), ..lead(reference, name, "") };
        assert!(finds(refusal("1041", "Ann Doe"), "0001041"));
        assert!(finds(refusal("0001041", "Ann Doe"), "1041"));
        assert!(!finds(refusal("1041", "Bob Roe"), "0001041"));
        assert!(!finds(refusal("104", "Ann Doe"), "0001040"));
        assert!(!finds(lead("1041", "Ann Doe", "+441632960002"), "0001041"));
    }

    // Goal: a number is free for another row only if the row of its own lead no longer has it.
    #[test]
    fn a_row_frees_the_numbers_that_it_drops() {
        let [one, two] = ["+441632960001", "+441632960002"];
        let earlier = Earlier {
            leads: [(LeadId(0), lead("1", "Ann Doe", one))].into(),
            by_number: [(CallerNumber::new(one), LeadId(0))].into(),
            by_reference: [("1".to_owned(), LeadId(0))].into(),
        };
        let freed_by = |ann: Lead| {
            let rows = [lead("2", "Bob Roe", one), ann]
                .map(|lead| Numbered { lead, ..Numbered::default() });
            earlier.freed(&rows, Matching::Confirmed).get(&CallerNumber::new(one)).copied()
        };
        assert_eq!(freed_by(lead("1", "Ann Doe", two)), Some(1));
        assert_eq!(freed_by(lead("1", "Ann Doe", one)), None);
        assert_eq!(freed_by(lead("1", "Cy Poe", two)), None);
    }

    // Goal: two rows of one request for the same lead free no number, although their sender has not marked them.
    #[test]
    fn two_rows_for_one_lead_free_nothing() {
        use tandem_numbers::{Plan, Reader};
        use tandem_proto::api::v1 as api;

        use crate::api::campaigns::fields::read_all;

        let earlier = Earlier {
            leads: [(LeadId(0), lead("1", "Ann Doe", "+441632960001"))].into(),
            by_reference: [("1".to_owned(), LeadId(0))].into(),
            ..Earlier::default()
        };
        let row = api::Lead {
            reference: "1".to_owned(),
            name: "Ann Doe".to_owned(),
            numbers: vec!["+441632960002".to_owned()],
            ..api::Lead::default()
        };
        let reader = Reader::of(Plan::of_region("GB").unwrap());
        let freed_by = |count| {
            let (rows, _) = read_all(vec![row.clone(); count], &reader, true);
            earlier.freed(&rows, Matching::Confirmed).len()
        };
        assert_eq!([freed_by(1), freed_by(2)], [1, 0]);
    }

    // Goal: a consent that is given anew has its own end.
    #[test]
    fn ends_of_consents() {
        let until =
            |ends| Lead { consent_ends: Some(UtcMillis(ends)), ..lead("1", "", "+441632960001") };
        let anew = Lead { consent_source: "letter".to_owned(), ..lead("1", "", "+441632960001") };
        assert_eq!(corrected(&until(NO_CONSENT.0), &anew).consent_ends, None);
        assert_eq!(
            corrected(&until(NO_CONSENT.0), &lead("1", "", "+441632960001")).consent_ends,
            Some(NO_CONSENT)
        );
    }

    // Goal: an export with fewer columns takes nothing away.
    #[test]
    fn what_a_row_leaves_empty_stays() {
        let pair = |title: &str, value: &str| (title.to_owned(), value.to_owned());
        let old = Lead {
            zone: Some("Europe/London".to_owned()),
            consent_source: "letter".to_owned(),
            consent_ends: Some(UtcMillis(9)),
            attributes: vec![pair("Plan", "Gold"), pair("Owes", "20")],
            ..lead("1", "Ann Doe", "+441632960001")
        };
        let new = Lead { attributes: vec![pair("Owes", "5")], ..lead("1", "", "+441632960002") };
        let attributes = vec![pair("Plan", "Gold"), pair("Owes", "5")];
        assert_eq!(corrected(&old, &new), Lead { numbers: new.numbers.clone(), attributes, ..old });
    }
}
