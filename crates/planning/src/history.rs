//! What has come into one queue, by quarters of an hour.

use std::{collections::BTreeMap, ops::Range};

use crate::time::{Quarter, SLOTS, Slots, each};

/// The contacts of one quarter. An import in longer steps gives fractions.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Came {
    pub offered: f32,
    /// The contacts whose handling time is known, and its sum.
    pub handled: f32,
    pub handling_s: f32,
}

impl Came {
    pub fn add(&mut self, other: Self) {
        self.offered += other.offered;
        self.handled += other.handled;
        self.handling_s += other.handling_s;
    }
}

/// One day of UTC.
#[derive(Debug, Clone, Default)]
struct Page {
    known: Slots,
    /// Empty while nothing has come.
    came: Vec<Came>,
}

/// A quarter is either unknown, or known with what came, which may be nothing.
#[derive(Debug, Clone, Default)]
pub struct History(BTreeMap<u32, Page>);

const fn place(quarter: Quarter) -> (u32, usize) {
    (quarter.0 / SLOTS as u32, quarter.0 as usize % SLOTS)
}

impl History {
    pub fn add(&mut self, quarter: Quarter, came: Came) {
        let (day, at) = place(quarter);
        let page = self.0.entry(day).or_default();
        page.known.add(at);
        page.came.resize(SLOTS, Came::default());
        page.came[at].add(came);
    }

    /// Says that nothing else has come in this time.
    pub fn know(&mut self, stretch: &Range<Quarter>) {
        for (day, at) in each(stretch).map(place) {
            self.0.entry(day).or_default().known.add(at);
        }
    }

    /// Says that nothing at all has come in this time, until something is added.
    pub fn empty(&mut self, stretch: &Range<Quarter>) {
        self.know(stretch);
        for (day, at) in each(stretch).map(place) {
            if let Some(came) = self.0.get_mut(&day).and_then(|page| page.came.get_mut(at)) {
                *came = Came::default();
            }
        }
    }

    #[must_use]
    pub fn at(&self, quarter: Quarter) -> Option<Came> {
        let (day, at) = place(quarter);
        let page = self.0.get(&day)?;
        page.known.has(at).then(|| page.came.get(at).copied().unwrap_or_default())
    }

    /// From the first known quarter to behind the last one before `until`.
    #[must_use]
    pub fn span_before(&self, until: Quarter) -> Option<Range<Quarter>> {
        let pages = self.0.range(..=place(until).0);
        let mut known = pages
            .flat_map(|(day, page)| {
                let slots = (0..SLOTS).filter(|at| page.known.has(*at));
                slots.map(move |at| Quarter(day * SLOTS as u32).plus(at))
            })
            .filter(|quarter| *quarter < until);
        let first = known.next()?;
        Some(first..known.next_back().unwrap_or(first).plus(1))
    }
}
