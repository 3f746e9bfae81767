use tandem_seed::Dice;

use super::*;
use crate::{history::Came, time::each};

/// A Monday.
const FIRST: i32 = 20_003;

fn start(day: i32) -> Quarter {
    Quarter((FIRST + day) as u32 * SLOTS as u32)
}

/// Months of 30 days keep the arithmetic short.
fn days(count: i32) -> Vec<Day> {
    let day = |at: i32| Day {
        date: Date(FIRST + at),
        month: (at / 30 % 12 + 1) as u8,
        of_month: (at % 30 + 1) as u8,
        left_in_month: (29 - at % 30) as u8,
        first: start(at),
        slots: (0..SLOTS as u8).collect(),
        open: Slots::ALL,
        is_holiday: false,
    };
    (0..count).map(day).collect()
}

/// The share of a working day's contacts that a quarter has: from 8 to 18, most on Mondays, and none on Sundays.
fn usual(day: i32, slot: usize) -> f64 {
    let of_weekday = [1.3, 1.0, 1.0, 1.0, 0.9, 0.4, 0.0][day as usize % 7];
    let of_slot =
        if (32..72).contains(&slot) { 1.5 - (slot as f64 - 44.0).abs() / 24.0 } else { 0.0 };
    of_weekday * of_slot / 40.0
}

fn poisson(dice: &mut Dice, mean: f64) -> f32 {
    let (mut count, mut left) = (0.0, mean);
    loop {
        left += ((dice.below(1 << 40) + 1) as f64 / (1_u64 << 40) as f64).ln();
        if left <= 0.0 {
            return count;
        }
        count += 1.0;
    }
}

struct Queue {
    days: Vec<Day>,
    history: History,
    marks: Vec<Mark>,
    left_out: Vec<Range<Quarter>>,
}

impl Queue {
    /// `factor` changes the usual contacts of a day and slot.
    fn new(count: i32, a_day: f64, factor: impl Fn(i32, usize) -> f64) -> Self {
        let mut history = History::default();
        for (day, slot) in (0..count).flat_map(|day| (0..SLOTS).map(move |slot| (day, slot))) {
            // Each quarter has its own dice, so that a change of one leaves the others as they are.
            let mut dice = Dice::new(u64::from(start(day).plus(slot).0));
            let offered = poisson(&mut dice, a_day * usual(day, slot) * factor(day, slot));
            history.add(
                start(day).plus(slot),
                Came { offered, handled: offered, handling_s: offered * 200.0 },
            );
        }
        Self { days: days(count + 90), history, marks: Vec::new(), left_out: Vec::new() }
    }

    fn forecast(&self, until: Quarter, days: Range<i32>) -> Result<Forecast, TooLittleHistory> {
        let Self { days: all, history, marks, left_out } = self;
        forecast(
            &Basis { days: all, history, marks, left_out },
            until,
            &(start(days.start)..start(days.end)),
        )
    }

    fn total(&self, until: i32, days: Range<i32>) -> f64 {
        sum(&self.forecast(start(until), days).unwrap().quarters)
    }
}

fn sum(quarters: &[Expected]) -> f64 {
    quarters.iter().map(|expected| expected.offered.mean).sum()
}

#[track_caller]
fn assert_near(found: f64, expected: f64, share: f64) {
    assert!((found / expected - 1.0).abs() <= share, "{found} instead of {expected}");
}

fn truth(a_day: f64, days: Range<i32>) -> f64 {
    days.flat_map(|day| (0..SLOTS).map(move |slot| a_day * usual(day, slot))).sum()
}

// Goal: for large and small queues, the forecast beats the plain average, is not biased, and its range holds about eight of ten
// quarters. Closed times get nothing.
#[test]
fn better_than_the_average() {
    for a_day in [150.0, 4_000.0] {
        let queue = Queue::new(84, a_day, |_, _| 1.0);
        let found = queue.forecast(start(56), 56..84).unwrap().quarters;
        let came = each(&(start(56)..start(84)))
            .map(|at| f64::from(queue.history.at(at).unwrap().offered));
        let open: Vec<_> =
            found.iter().zip(came).filter(|(it, _)| it.offered.mean > 0.01).collect();
        let error = |of: fn(&Expected) -> f64| {
            open.iter().map(|(it, came)| (of(it) - came).abs()).sum::<f64>()
        };
        assert!(error(|it| it.offered.mean) < error(|it| it.average), "{a_day}");
        assert_near(sum(&found), truth(a_day, 56..84), 0.04);
        assert_eq!(open.len(), 4 * 6 * 40, "{a_day}");
        let inside = open.iter().filter(|(it, came)| {
            (it.offered.range().start..=it.offered.range().end).contains(came)
        });
        let share = inside.count() as f64 / open.len() as f64;
        assert!((0.75..0.88).contains(&share), "{a_day}: {share}");
        assert_near(found[40].handling_s.unwrap(), 200.0, 0.001);
    }
}

// Goal: two weeks give a forecast, and less gives none. Nothing from the forecast's own time on counts.
#[test]
fn two_weeks_are_needed() {
    let queue = Queue::new(14, 1_000.0, |_, _| 1.0);
    assert_near(queue.total(14, 14..21), truth(1_000.0, 14..21), 0.04);
    assert_eq!(queue.forecast(start(12), 14..15), Err(TooLittleHistory { days: 12 }));
    assert_eq!(queue.forecast(start(0), 14..15), Err(TooLittleHistory { days: 0 }));
    let longer = Queue::new(21, 1_000.0, |day, _| if day < 14 { 1.0 } else { 5.0 });
    assert_eq!(longer.total(14, 14..21), queue.total(14, 14..21));
}

// Goal: a queue with five calls a day gets its weekly total right, and no bumps from chance.
#[test]
fn five_calls_a_day() {
    let found = Queue::new(112, 5.0, |_, _| 1.0).forecast(start(112), 112..119).unwrap();
    assert_near(sum(&found.quarters), truth(5.0, 112..119), 0.15);
    assert!(
        found.quarters.iter().all(|it| it.offered.mean < 0.4 && it.offered.range().start == 0.0)
    );
    assert!(
        (4.0..7.0).contains(&found.contacts_a_day) && found.suspected_outages.is_empty(),
        "{found:?}"
    );
}

// Goal: an outage that nobody has recorded does not lower next week, whether it lasts hours or days, and also in a short
// history. A flood does not raise it.
#[test]
fn outages_and_floods_are_left_out() {
    for (weeks, days_ago, slots, factor) in [
        (8, 3..4, 0..SLOTS, 0.0),
        (8, 2..5, 0..SLOTS, 0.0),
        (8, 7..8, 40..52, 0.0),
        (8, 3..4, 36..60, 0.3),
        (2, 7..8, 40..52, 0.0),
        (2, 4..5, 0..SLOTS, 0.0),
        (8, 7..8, 44..45, 40.0),
    ] {
        let end = 7 * weeks;
        let plain =
            Queue::new(end, 2_000.0, |_, _| 1.0).forecast(start(end), end..end + 7).unwrap();
        let is_hit = |day: i32, slot| days_ago.contains(&(end - day)) && slots.contains(&slot);
        let queue =
            Queue::new(end, 2_000.0, |day, slot| if is_hit(day, slot) { factor } else { 1.0 });
        let found = queue.forecast(start(end), end..end + 7).unwrap();
        assert_near(sum(&found.quarters), sum(&plain.quarters), 0.015);
        assert_near(sum(&found.quarters[40..52]), sum(&plain.quarters[40..52]), 0.06);
        assert_eq!(found.suspected_outages.len(), if factor < 1.0 { days_ago.len() } else { 0 });
    }
}

// Goal: a drill that is recorded is left out, although it is too mild to be found.
#[test]
fn recorded_times_are_left_out() {
    let mut queue = Queue::new(28, 2_000.0, |day, _| if day >= 24 { 0.75 } else { 1.0 });
    assert!(queue.total(28, 28..35) < 0.95 * truth(2_000.0, 28..35));
    queue.left_out.push(start(24)..start(28));
    assert_near(queue.total(28, 28..35), truth(2_000.0, 28..35), 0.03);
}

// Goal: a level that has changed for good is followed, upwards and downwards, and so are new closing hours.
#[test]
fn lasting_changes_are_followed() {
    for (factor, weeks) in [(2.0, 1), (0.7, 1), (0.3, 4)] {
        let queue =
            Queue::new(84, 2_000.0, |day, _| if day >= 84 - 7 * weeks { factor } else { 1.0 });
        assert_near(queue.total(84, 84..91), factor * truth(2_000.0, 84..91), 0.1);
    }
    let no_saturdays =
        Queue::new(84, 2_000.0, |day, _| if day >= 56 && day % 7 == 5 { 0.0 } else { 1.0 });
    assert!(no_saturdays.total(84, 89..90) < 1.0);
}

// Goal: events change their own time, holidays go by past ones or by Sunday, and closed hours get nothing.
#[test]
fn marks_and_calendars() {
    let mut queue = Queue::new(42, 2_000.0, |day, _| if day == 16 { 0.25 } else { 1.0 });
    let mark = |day: i32, slots: Slots, effect| Mark {
        dates: Date(FIRST + day)..=Date(FIRST + day),
        slots,
        effect,
    };
    let plain = queue.forecast(start(42), 42..46).unwrap().quarters;
    queue.marks = vec![
        mark(42, (40..44).collect(), Effect::Times(1.5)),
        mark(43, Slots::ALL, Effect::Plus(300.0)),
        mark(45, Slots::ALL, Effect::Holiday),
    ];
    queue.days[44].open = (0..48).collect();
    let found = queue.forecast(start(42), 42..46).unwrap().quarters;
    assert_near(sum(&found[40..44]), 1.5 * sum(&plain[40..44]), 1e-9);
    assert_eq!(sum(&found[44..96]), sum(&plain[44..96]));
    assert_near(sum(&found[96..192]), sum(&plain[96..192]) + 300.0, 1e-9);
    assert_eq!((sum(&found[192..240]), sum(&found[240..])), (sum(&plain[192..240]), 0.0));
    queue.marks.push(mark(16, Slots::ALL, Effect::Holiday));
    assert_near(queue.total(42, 45..46), 0.25 * truth(2_000.0, 45..46), 0.15);
}

// Goal: a busy morning raises the rest of today, and a morning without any contact does not lower it.
#[test]
fn the_morning_corrects_today() {
    let afternoon = |factor: f64| {
        let queue = Queue::new(43, 4_000.0, |day, _| if day == 42 { factor } else { 1.0 });
        sum(&queue.forecast(start(42).plus(48), 42..43).unwrap().quarters[48..])
    };
    assert_near(afternoon(1.4), 1.4 * afternoon(1.0), 0.06);
    assert_near(afternoon(0.0), afternoon(1.0), 0.04);
}

// Goal: last year's season returns.
#[test]
fn a_season_returns() {
    let queue = Queue::new(400, 1_000.0, |day, _| if (56..77).contains(&day) { 2.0 } else { 1.0 });
    assert_near(queue.total(400, 406..413), truth(1_000.0, 406..413), 0.05);
    assert!(queue.total(400, 427..434) > 1.5 * truth(1_000.0, 427..434));
}

// Goal: a day on which the clocks change has 92 or 100 quarters, and its contacts come by the clock.
#[test]
fn summer_time() {
    let mut queue = Queue::new(28, 2_000.0, |_, _| 1.0);
    let plain = queue.forecast(start(28), 28..29).unwrap().quarters;
    queue.days.truncate(29);
    for (slots, later) in
        [((0..8).chain(12..96).collect::<Vec<u8>>(), -4), ((0..12).chain(8..96).collect(), 4)]
    {
        queue.days[28].slots = slots;
        let found = queue.forecast(start(28), 28..30).unwrap().quarters;
        assert_eq!(found.len(), SLOTS.strict_add_signed(later));
        assert_eq!(found[40_usize.strict_add_signed(later)], plain[40]);
    }
}
