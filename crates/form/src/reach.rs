//! Finds the pages, fields and ways to which no answers lead.
//!
//! The conditions tell only a few kinds of answers to each field apart, so a few examples stand for all. A *case* says which
//! examples are still possible for each field and attribute. Cases are carried forward through the pages, and split at each
//! condition. Where they would become too many they are joined, which only adds possibilities. So a flaw that is named is
//! real, while one in a very tangled form may be missed.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    answer::NOT_APPLICABLE,
    check::{Flaw, Place},
    condition::{Condition, Subject, Term, Test},
    form::{Field, FieldKind, Form},
    value::{Date, Number},
};

const CASES_MAX: usize = 32;
/// Comparisons of one field or attribute. With more, any of them is taken to be possible.
const TERMS_MAX: usize = 40;
/// Terms that are judged for one form. It bounds the time that the form takes in the log.
const STEPS_MAX: usize = 20_000;
/// The example that stands for no answer.
const MISSING: Examples = 1;

/// One bit for each example.
type Examples = u128;
/// By the place of a field or attribute. One that is not in it may have any answer.
type Case = BTreeMap<usize, Examples>;

/// A field or attribute that a condition asks about.
struct Asked<'a> {
    place: usize,
    all: Examples,
    /// The examples for which each term holds. A term that is not here may hold or not.
    holding: Vec<(&'a Term, Examples)>,
    /// The last page whose conditions ask about it.
    last_page: usize,
}

struct Search<'a> {
    asked: BTreeMap<&'a Subject, Asked<'a>>,
    steps_left: usize,
    reached: BTreeSet<Place>,
}

pub(crate) fn flaws(form: &Form) -> Vec<Flaw> {
    let mut search =
        Search { asked: asked_in(form), steps_left: STEPS_MAX, reached: BTreeSet::new() };
    let mut arrivals = vec![Vec::new(); form.pages.len() + 1];
    arrivals[0].push(Case::new());
    let mut flaws = Vec::new();
    for (at, page) in form.pages.iter().enumerate() {
        let cases = search.still_asked(std::mem::take(&mut arrivals[at]), at);
        if cases.is_empty() {
            flaws.push(form.flaw(
                Place::Page(at),
                "name",
                "it cannot be reached, whatever is answered before it",
            ));
            continue;
        }
        for (target, cases) in search.pass(form, at, cases) {
            arrivals[target].extend(cases);
        }
        let fields = (0..page.fields.len()).map(|field| Place::Field(at, field));
        let mut places =
            Vec::from_iter(fields.chain((0..page.ways.len()).map(|way| Place::Way(at, way))));
        if !search.reached.contains(&Place::Page(at)) {
            places = vec![Place::Page(at)];
        }
        for place in places.into_iter().filter(|place| !search.reached.contains(place)) {
            let fault = match place {
                Place::Way(..) => "its condition cannot hold, or an earlier way always goes first",
                Place::Form | Place::Page(_) | Place::Field(..) => "its condition cannot hold here",
            };
            flaws.push(form.flaw(place, "when", fault));
        }
    }
    flaws
}

fn asked_in(form: &Form) -> BTreeMap<&Subject, Asked<'_>> {
    let mut found: BTreeMap<&Subject, (Vec<&Term>, usize)> = BTreeMap::new();
    for (at, page) in form.pages.iter().enumerate() {
        for term in page.conditions().flat_map(Condition::terms) {
            let (terms, last_page) = found.entry(&term.subject).or_default();
            if terms.len() < TERMS_MAX && !terms.contains(&term) {
                terms.push(term);
            }
            *last_page = at;
        }
    }
    let mut asked = BTreeMap::new();
    for (place, (subject, (mut terms, last_page))) in found.into_iter().enumerate() {
        let field = match subject {
            Subject::Field(name) => form.field(name),
            Subject::Attribute(_) => None,
        };
        // Any set of its choices is an answer, which no few examples stand for.
        if field.is_some_and(|field| field.kind == FieldKind::Choices) {
            terms.retain(|term| term.comparison.is_none());
        }
        let verdicts =
            |answer: String| Vec::from_iter(terms.iter().map(|term| term.holds(&[&answer])));
        let kinds: BTreeSet<Vec<bool>> =
            examples(field, &terms).into_iter().map(verdicts).collect();
        let bits = || kinds.iter().zip((1..Examples::BITS).map(|bit| 1 << bit));
        let holding = |(at, term): (usize, &_)| {
            (*term, bits().filter(|(kind, _)| kind[at]).map(|(_, bit)| bit).sum())
        };
        let (all, holding) = (
            MISSING + bits().map(|(_, bit)| bit).sum::<Examples>(),
            terms.iter().enumerate().map(holding),
        );
        asked.insert(subject, Asked { place, all, holding: holding.collect(), last_page });
    }
    asked
}

/// Answers that fit the field, and among which is one of each kind that the terms tell apart.
fn examples(field: Option<&Field>, terms: &[&Term]) -> Vec<String> {
    let mut all = vec![NOT_APPLICABLE.to_owned(), "0".to_owned(), Date::FIRST.to_string()];
    for (_, value) in terms.iter().filter_map(|term| term.comparison.as_ref()) {
        all.push(value.clone());
        let beside =
            |number: Number| [number.0 - 1, number.0 + 1].map(|beside| Number(beside).to_string());
        all.extend(Number::read(value).into_iter().flat_map(beside));
        all.extend(Date::read(value).map(|date| date.next().to_string()));
    }
    // No value of a condition holds both kinds of quotes.
    all.push("\"'".to_owned());
    let Some(field) = field else { return all };
    // An example may look like the number of a card by chance, while its neighbours do not.
    let field = Field { takes_card_like: true, ..field.clone() };
    all.extend(field.min.iter().chain(&field.max).map(u64::to_string));
    all.extend(field.choices.iter().cloned());
    all.iter()
        .filter_map(|answer| field.read(answer).ok())
        .filter(|answer| !answer.is_empty())
        .collect()
}

/// The cases without doubles, or one that covers them all.
fn few(mut cases: Vec<Case>) -> Vec<Case> {
    cases.sort_unstable();
    cases.dedup();
    if cases.len() <= CASES_MAX {
        return cases;
    }
    let join = |mut all: Case, case: Case| {
        all.retain(|place, examples| case.get(place).inspect(|more| *examples |= *more).is_some());
        all
    };
    cases.into_iter().reduce(join).into_iter().collect()
}

impl Search<'_> {
    fn still_asked(&self, mut cases: Vec<Case>, page: usize) -> Vec<Case> {
        let later = self.asked.values().filter(|asked| asked.last_page >= page);
        let places: BTreeSet<usize> = later.map(|asked| asked.place).collect();
        cases.iter_mut().for_each(|case| case.retain(|place, _| places.contains(place)));
        few(cases)
    }

    /// Takes cases through a page. Returns them with the pages to which they go on.
    fn pass(&mut self, form: &Form, at: usize, cases: Vec<Case>) -> Vec<(usize, Vec<Case>)> {
        let page = &form.pages[at];
        let (mut cases, mut skipping) = self.enter(Place::Page(at), page.when.as_ref(), cases);
        page.fields.iter().for_each(|field| self.answer(&mut skipping, field, MISSING));
        let mut onward = vec![(at + 1, skipping)];
        for (number, field) in page.fields.iter().enumerate() {
            let (mut shown, mut hidden) =
                self.enter(Place::Field(at, number), field.when.as_ref(), cases.clone());
            if self.asked.contains_key(&Subject::Field(field.name.clone())) {
                // A caller can leave any question of a survey out.
                let may_miss = !field.needs_answer() || !field.prompts.is_empty();
                self.answer(&mut shown, field, if may_miss { Examples::MAX } else { !MISSING });
                self.answer(&mut hidden, field, MISSING);
                cases = few([shown, hidden].concat());
            }
        }
        for (number, way) in page.ways.iter().enumerate() {
            let (mut taking, others) = self.enter(Place::Way(at, number), way.when.as_ref(), cases);
            let target = form.place_of(&way.to).expect("ways were checked before");
            for field in form.pages[at + 1..target].iter().flat_map(|skipped| &skipped.fields) {
                self.answer(&mut taking, field, MISSING);
            }
            onward.push((target, taking));
            cases = others;
        }
        if !page.is_end {
            onward.push((at + 1, cases));
        }
        onward
    }

    fn answer(&self, cases: &mut [Case], field: &Field, examples: Examples) {
        if let Some(asked) = self.asked.get(&Subject::Field(field.name.clone())) {
            cases.iter_mut().for_each(|case| _ = case.insert(asked.place, asked.all & examples));
        }
    }

    /// The cases in which a part's condition holds, and those in which it does not.
    fn enter(
        &mut self,
        place: Place,
        when: Option<&Condition>,
        cases: Vec<Case>,
    ) -> (Vec<Case>, Vec<Case>) {
        let (holding, failing) = match when.and_then(|when| when.0.as_ref().ok()) {
            Some(test) => self.split(test, cases),
            None => (cases, Vec::new()),
        };
        if !holding.is_empty() {
            self.reached.insert(place);
        }
        (holding, failing)
    }

    fn split(&mut self, test: &Test, mut cases: Vec<Case>) -> (Vec<Case>, Vec<Case>) {
        let mut decided = Vec::new();
        match test {
            Test::Term(term) => self.split_by_term(term, cases),
            Test::Not(test) => {
                let (holding, failing) = self.split(test, cases);
                (failing, holding)
            }
            Test::All(tests) => {
                for test in tests {
                    let (holding, failing) = self.split(test, cases);
                    cases = holding;
                    decided.extend(failing);
                }
                (cases, few(decided))
            }
            Test::Any(tests) => {
                for test in tests {
                    let (holding, failing) = self.split(test, cases);
                    cases = failing;
                    decided.extend(holding);
                }
                (few(decided), cases)
            }
        }
    }

    fn split_by_term(&mut self, term: &Term, cases: Vec<Case>) -> (Vec<Case>, Vec<Case>) {
        let asked = &self.asked[&term.subject];
        self.steps_left =
            self.steps_left.saturating_sub(cases.iter().map(|case| 1 + case.len() / 8).sum());
        if self.steps_left == 0 {
            let any = Vec::from_iter(cases.first().map(|_| Case::new()));
            return (any.clone(), any);
        }
        let Some((_, holding)) = asked.holding.iter().find(|(known, _)| *known == term) else {
            return (cases.clone(), cases);
        };
        let with = |wanted: Examples| {
            let narrowed = |case: &Case| {
                let left = case.get(&asked.place).unwrap_or(&asked.all) & wanted;
                (left != 0).then(|| case.clone().into_iter().chain([(asked.place, left)]).collect())
            };
            cases.iter().filter_map(narrowed).collect()
        };
        (with(*holding), with(!*holding))
    }
}
