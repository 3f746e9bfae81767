//! Announced places and waits against what happens on simulated days.

use tandem_routing::{entity::ContactState, explain::is_ahead};

use super::*;

/// Both figures hold over these days, for the first waits that callers heard and for all.
fn holds(kind: Kind, days: u64) -> Score {
    let all: Vec<Announcement> = (1..=days).flat_map(|seed| kind.live(seed).unwrap()).collect();
    let (first, each) = (Score::of(all.iter().filter(|it| it.is_first)), Score::of(all.iter()));
    for score in [first, each] {
        let holds = score.judged > 1_000 && score.in_time >= 0.8 && score.after_half >= 0.5;
        assert!(holds, "{}: {score:?}", kind.name);
    }
    each
}

// Goal: with a handful of agents, where waits scatter most, 80 % of callers are served by the announced time and half
// of these after more than half of it; and not by keeping silent.
#[test]
fn waits_hold_in_small_centers() {
    let score = holds(Kind::SMALL, 3);
    assert!(score.told > 0.7 && score.told_of_real > Some(0.8), "{score:?}");
    let score = holds(Kind::SMALL_STAFFED, 6);
    assert!(score.told > 0.25 && score.told_of_real > Some(0.5), "{score:?}");
}

// Goal: the same with many agents, whether callers hang up early, late or never.
#[test]
fn waits_hold_in_large_centers() {
    holds(Kind::LARGE_STAFFED, 3);
    holds(Kind::IMPATIENT, 1);
    for kind in [Kind::LARGE, Kind::PATIENT] {
        let score = holds(kind, 1);
        assert!(score.told_of_real > Some(0.95), "{score:?}");
    }
}

// Goal: the same when other queues take the same agents, and when later callers go first.
#[test]
fn waits_hold_when_others_go_first() {
    for kind in [Kind::SHARED, Kind::PRIORITY] {
        let score = holds(kind, 1);
        assert!(score.told_of_real > Some(0.8), "{score:?}");
    }
}

// Goal: a caller whom nobody can pass always hears their place; it is what a count of all contacts gives, and never
// rises. Who can be passed hears none, and some of them are passed.
#[test]
fn places_are_true_and_never_rise() {
    for (kind, priority_max) in [(Kind::SMALL, 0), (Kind::PRIORITY, 1)] {
        let (mut places, mut told, mut passed) = (BTreeMap::new(), 0, 0);
        let look = |state: &State, contact: &Contact, outlook: Outlook| {
            let ahead = state.contacts().iter().filter(|other| is_ahead(other, contact)).count();
            let place = u32::try_from(ahead + 1).unwrap();
            let rose = places.insert(contact.id, place).is_some_and(|before| place > before);
            if contact.state != ContactState::Queued {
                assert_eq!(outlook, Outlook::default());
            } else if contact.priority == priority_max {
                assert_eq!((outlook.place, rose), (Some(place), false), "{contact:?}");
                told += 1;
            } else if contact.waited(state.now()).0 < tandem_routing::limits::PRIORITY_STEP_MS {
                assert_eq!(outlook.place, None, "{contact:?}");
                passed += u32::from(rose);
            }
        };
        kind.watch(1, look).unwrap();
        assert!(told > 100 && (passed > 0) == (priority_max > 0), "{told}, {passed}");
    }
}

// Goal: who hangs up after the announced time counts as too late, and who hangs up before it does not count.
#[test]
fn callers_who_hang_up_do_not_flatter() {
    let served = Fate::Answered(crate::CityId(0));
    let all = [
        (Some(2), 60, served),
        (Some(2), 120, served),
        (Some(2), 121, served),
        (Some(2), 121, Fate::Abandoned),
        (Some(2), 100, Fate::Abandoned),
        (None, 200, served),
    ];
    let all = all.map(|(minutes, rest_s, fate)| Announcement {
        minutes,
        is_first: true,
        rest: Millis(rest_s * 1_000),
        fate,
    });
    let told_of_real = Some(2.0 / 3.0);
    let expected =
        Score { judged: 4, in_time: 0.5, after_half: 0.5, told: 5.0 / 6.0, told_of_real };
    assert_eq!(Score::of(all.iter()), expected);
}
