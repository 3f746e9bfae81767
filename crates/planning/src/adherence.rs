//! Compares an agent's shifts with their work.
//!
//! Figures say for how long an agent has worked in a period, and not when. So work counts for the period's scheduled time
//! first.

use crate::spans::{Span, joined, overlap_ms, without};

/// One agent's shifts, without what is not held against them.
#[derive(Debug, Clone)]
pub struct Duty {
    shifts: Vec<Span>,
    /// Without the times in which they could not work.
    owed: Vec<Span>,
    /// The same without the grace at both ends of each shift.
    strictly_owed: Vec<Span>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Sums {
    /// Without what is excused.
    pub scheduled_ms: u64,
    pub kept_ms: u64,
    pub excused_ms: u64,
    /// Work outside the shifts.
    pub unplanned_ms: u64,
}

/// What the shifts ask of an agent at a moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Asked {
    Nothing,
    /// They have a shift, but their site is down or the grace lasts.
    Excused,
    Work,
}

impl Duty {
    /// `down` is when Tandem or the agent's site was down. Agents get the grace to come back after that too.
    #[must_use]
    pub fn new(shifts: Vec<Span>, down: &[Span], grace_ms: u64) -> Self {
        let down =
            joined(down.iter().map(|span| span.start..span.end.saturating_add(grace_ms)).collect());
        let inner = |shift: &Span| shift.start + grace_ms..shift.end.saturating_sub(grace_ms);
        let strictly_owed = without(&joined(shifts.iter().map(inner).collect()), &down);
        Self { owed: without(&shifts, &down), strictly_owed, shifts }
    }

    /// Adds a period in which they have worked for so long.
    pub fn count(&self, period: &Span, worked_ms: u64, sums: &mut Sums) {
        let [shifts, owed, strictly_owed] =
            [&self.shifts, &self.owed, &self.strictly_owed].map(|spans| overlap_ms(spans, period));
        sums.scheduled_ms += owed;
        // The grace is for those who come late or leave early, and not for those who stay away.
        let forgiven = if worked_ms > 0 { owed - strictly_owed } else { 0 };
        sums.kept_ms += owed.min(worked_ms + forgiven);
        sums.excused_ms += shifts - owed;
        sums.unplanned_ms += worked_ms.saturating_sub(shifts);
    }

    #[must_use]
    pub fn asked_at(&self, utc_ms: u64) -> Asked {
        let has = |spans: &[Span]| overlap_ms(spans, &(utc_ms..utc_ms + 1)) > 0;
        match (has(&self.shifts), has(&self.strictly_owed)) {
            (false, _) => Asked::Nothing,
            (true, false) => Asked::Excused,
            (true, true) => Asked::Work,
        }
    }

    /// The shift that a moment is in.
    #[must_use]
    pub fn shift_at(&self, utc_ms: u64) -> Option<&Span> {
        self.shifts.iter().find(|shift| shift.contains(&utc_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: lateness within the grace and a site's downtime count against nobody; staying away and overtime show.
    #[test]
    fn what_counts() {
        let shifts = vec![0..60, 90..120];
        let of = |down: &[Span], worked: [u64; 5]| {
            let (duty, mut sums) = (Duty::new(shifts.clone(), down, 5), Sums::default());
            for (quarter, worked) in (0..).zip(worked) {
                duty.count(&(quarter * 15..quarter * 15 + 15), worked, &mut sums);
            }
            [sums.scheduled_ms, sums.kept_ms, sums.excused_ms, sums.unplanned_ms]
        };
        assert_eq!(of(&[], [11, 15, 15, 12, 0]), [60, 60, 0, 0]);
        assert_eq!(of(&[], [3, 15, 5, 15, 7]), [60, 43, 0, 7]);
        assert_eq!(of(&[], [0; 5]), [60, 0, 0, 0]);
        assert_eq!(of(&[20..35, 200..210], [15, 5, 5, 15, 0]), [40, 40, 20, 0]);
        let duty = Duty::new(shifts.clone(), &[20..35, 200..210], 5);
        let asked = [2, 10, 38, 45, 70].map(|at| duty.asked_at(at));
        assert_eq!(
            asked,
            [Asked::Excused, Asked::Work, Asked::Excused, Asked::Work, Asked::Nothing]
        );
    }
}
