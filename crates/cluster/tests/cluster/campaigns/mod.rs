//! How busy a dialler keeps agents, and what it costs the people whom it calls and the callers who wait.
//!
//! `docs/performance/campaigns.md` has the model, and the figures that these tests print.

#![expect(clippy::disallowed_macros, reason = "the manual has the figures that these tests print")]

mod shift;

use tandem_seed::Dice;

use self::shift::{Fate, Figures, Model, play};

const SEED: u64 = 80;
const LIMIT_PERCENT: f64 = 3.0;

fn predictive(agents: usize) -> Model {
    Model {
        agents,
        mode: Some("predictive"),
        answer_percents: [30, 30],
        hours: 8,
        incoming_erlangs: 0.0,
        keep_free: 0,
    }
}

fn shown(model: Model) -> Figures {
    let figures = play(model, SEED);
    eprintln!("{model:?}: {figures:.2?}");
    figures
}

/// A dialler that keeps so many calls ringing for each free agent. Apply would refuse it, so it is played by itself, in
/// whole seconds. Returns the busy minutes of an hour, and the percentage of abandoned calls.
fn with_fixed_lines(model: Model, lines: usize) -> (f64, f64) {
    let (mut dice, end_ms) = (Dice::new(SEED), model.hours * 3_600_000);
    let (mut ringing, mut held, mut busy) =
        (Vec::<(u64, Fate)>::new(), Vec::new(), Vec::<u64>::new());
    let (mut answered, mut abandoned, mut busy_s) = (0, 0, 0);
    for now in (0..end_ms).step_by(1_000) {
        busy.retain(|until| *until > now);
        for (_, fate) in ringing.extract_if(.., |(began, fate)| *began + fate.after_ms <= now) {
            answered += usize::from(fate.talk_ms.is_some());
            held.extend(fate.talk_ms.map(|talk_ms| (now, talk_ms)));
        }
        let served = held.len().min(model.agents - busy.len());
        busy.extend(held.drain(..served).map(|(_, talk_ms)| now + talk_ms));
        abandoned += held.extract_if(.., |(since, _)| now - *since >= 2_000).count();
        busy_s += busy.len();
        while ringing.len() < lines * (model.agents - busy.len()) {
            ringing.push((now, Fate::draw(&mut dice, model.answer_percent(now))));
        }
    }
    (
        busy_s as f64 / 60.0 / (model.agents as u64 * model.hours) as f64,
        100.0 * abandoned as f64 / answered as f64,
    )
}

// Goal: with what it has learned by itself, it reaches the targets and never passes the limit (K2). Progressive dialling abandons
// nobody and is slower.
#[test]
fn predictive_dialling_keeps_agents_busy() {
    for (agents, busy_minutes_min) in [(10, 45.0), (25, 51.0)] {
        let ahead = shown(predictive(agents));
        let progressive =
            shown(Model { mode: Some("progressive"), hours: 2, ..predictive(agents) });
        eprintln!(
            "2 and 3 lines: {:.2?}",
            [2, 3].map(|lines| with_fixed_lines(predictive(agents), lines))
        );
        assert!(
            ahead.busy_minutes >= busy_minutes_min && ahead.abandoned_percent_max <= LIMIT_PERCENT,
            "{ahead:?}"
        );
        assert!(
            progressive.busy_minutes < 40.0 && progressive.abandoned_percent_max == 0.0,
            "{progressive:?}"
        );
    }
}

// Goal: the limit holds at every moment when people suddenly answer three times as often. A fixed number of lines passes it.
#[test]
fn a_jump_of_the_answer_rate_keeps_the_limit() {
    for agents in [10, 25] {
        let model = Model { answer_percents: [15, 50], hours: 4, ..predictive(agents) };
        let (figures, fixed) = (shown(model), [2, 3].map(|lines| with_fixed_lines(model, lines)));
        eprintln!("2 and 3 lines: {fixed:.2?}");
        assert!(
            figures.abandoned_percent_max > 0.0 && figures.abandoned_percent_max <= LIMIT_PERCENT,
            "{figures:?}"
        );
        assert!(fixed[1].1 > LIMIT_PERCENT, "{fixed:?}");
    }
}

// Goal: a campaign fills the idle time of a queue's agents, and its callers hardly notice.
#[test]
fn incoming_callers_keep_their_service_level() {
    let alone = Model { mode: None, incoming_erlangs: 12.0, hours: 4, ..predictive(25) };
    let [without, with] =
        [alone, Model { mode: Some("predictive"), keep_free: 2, ..alone }].map(shown);
    shown(Model { mode: Some("predictive"), ..alone });
    assert!(
        with.service_level_percent >= without.service_level_percent - 2.0,
        "{with:?}, {without:?}"
    );
    assert!(with.busy_minutes > without.busy_minutes + 15.0, "{with:?}, {without:?}");
}
