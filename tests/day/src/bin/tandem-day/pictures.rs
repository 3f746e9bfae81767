//! What a study found, as pictures.

use tandem_day::{
    CITIES, CityId, Habits, HalfHour,
    arrangement::Arrangement,
    calls::rates,
    figures::{CLASS, Counts, Figures},
    surprise::Surprise,
};
use tandem_plot::{Axis, Chart, Legend, picture};

use super::{
    study::{Case, ONE, Study, Weather},
    tables::utc,
};

/// Colours of the arrangements, in order.
pub(super) const CLASSES: [&str; Arrangement::ALL.len()] =
    ["orange", "blue", "green dashed", "purple"];
/// Longest wait that is shown, in seconds.
const WAIT_S_MAX: usize = 180;
/// Smallest share that is shown.
const PERCENT_MIN: f64 = 0.01;

/// All pictures with their file names.
pub(super) fn all(study: &Study) -> Vec<(&'static str, String)> {
    vec![
        ("one-queue-service.svg", service(study)),
        ("one-queue-staff.svg", staff(study)),
        ("one-queue-waits.svg", waits(study)),
    ]
}

fn legend() -> Legend {
    let all = Arrangement::ALL.iter().zip(CLASSES);
    all.fold(Legend::default(), |legend, (arrangement, class)| {
        legend.line(class, &format!("{}: {}", arrangement.letter, arrangement.name))
    })
}

/// Sums of the days of each arrangement.
fn sums(study: &Study, weather: Weather) -> Vec<Figures> {
    let all = 0..Arrangement::ALL.len();
    all.map(|index| study.sum(&Case::usual(weather, index))).collect()
}

// --- over the day --------------------------------------------------------------------------------

const TIME: &str = "time of day, UTC";

fn hours(at: HalfHour) -> f64 {
    at.0 as f64 / 2.0
}

/// Every second hour of UTC.
fn clock(name: &str) -> Axis {
    Axis::linear(name, (0.0, 24.0)).ticks_every(2.0, |hour| utc(HalfHour(hour as usize * 2)))
}

/// A value for each half hour, as steps.
fn steps(value: impl Fn(HalfHour) -> f64) -> Vec<(f64, f64)> {
    let each = HalfHour::all().flat_map(|at| {
        let value = value(at);
        [(hours(at), value), (hours(at) + 0.5, value)]
    });
    each.collect()
}

/// Bands where something comes differently than planned: in the chart of a city, or in one of all.
fn bands(
    chart: &mut Chart,
    study: &Study,
    city: Option<CityId>,
    top: f64,
) -> Vec<((f64, f64), String)> {
    let center = Case::usual(Weather::Surprises, ONE).center(study.seats);
    let mut words_at = Vec::new();
    for surprise in &center.surprises {
        let (of, words) = match surprise {
            Surprise::Busier { city, percent, .. } => (*city, format!("{percent} % more callers")),
            Surprise::Drains { city, .. } => (*city, "site drained".to_owned()),
            Surprise::Sick { .. } => continue,
        };
        let Some((from, to)) = surprise.when() else { continue };
        if city.is_some_and(|city| city != of) {
            continue;
        }
        let hour = |ms: u64| ms as f64 / 3_600_000.0;
        let x = (hour(from.0), hour(to.0));
        let title = CITIES.get(of.0).map_or("", |city| city.title);
        let full = format!("{title}: {words}");
        chart.block("red shade", x, (0.0, top), &full);
        words_at.push((x, if city.is_some() { words } else { full }));
    }
    words_at
}

/// Where the letter of a line stands.
#[derive(Debug, Clone, Copy)]
enum Side {
    Left,
    Right,
}

/// The letter of an arrangement beside its line.
fn letter(chart: &mut Chart, index: usize, at: (f64, f64), side: Side) {
    let (Some(it), Some(class)) = (Arrangement::ALL.get(index), CLASSES.get(index)) else { return };
    let (class, step) = match side {
        Side::Left => (format!("bold large end {class}"), -0.1),
        Side::Right => (format!("bold large {class}"), 0.1),
    };
    chart.label(&class, (at.0 + step, at.1), &it.letter.to_string());
}

/// From where to where a line of steps is furthest out.
fn furthest(line: &[(f64, f64)], measure: impl Fn(f64) -> f64) -> (f64, f64, f64) {
    let best = line.iter().map(|point| measure(point.1)).fold(f64::NEG_INFINITY, f64::max);
    let mut there = line.iter().filter(|point| measure(point.1) >= best);
    let first = there.next().copied().unwrap_or_default();
    (first.0, first.0 + 0.5, first.1)
}

fn service(study: &Study) -> String {
    let sums = sums(study, Weather::Surprises);
    let measure = |of: fn(&Counts) -> f64| -> Vec<Vec<(f64, f64)>> {
        let one = |sum: &Figures| steps(|at| of(&sum.half_hour(at)) * 100.0);
        sums.iter().map(one).collect()
    };
    let (levels, lost) = (measure(Counts::service_level_2), measure(Counts::abandoned_share));
    let most = lost.iter().flatten().map(|point| point.1).fold(1.0, f64::max) * 1.1;

    // Room for words above 100 %.
    let shares =
        Axis::linear("answered (or gone) within 20 s, % of callers", (0.0, 110.0)).round_ticks(6);
    let mut level = Chart::new("Service level", "Per half hour.", 320.0, clock(TIME), shares);
    let words = bands(&mut level, study, None, 100.0);
    level.limit(80.0, "");
    level.label("", (0.1, 74.0), "target: 80 %");
    for (row, ((from, to), words)) in words.iter().enumerate() {
        // The first ends where it is meant, the next begins there.
        let (class, x) = if row == 0 { ("end red", *to - 0.12) } else { ("red", *from + 0.12) };
        level.label(class, (x, 103.5), words);
    }

    let shares =
        Axis::linear("hung up before an agent answered, % of callers", (0.0, most)).round_ticks(5);
    let mut abandoned =
        Chart::new("Callers who hung up", "Per half hour.", 220.0, clock(TIME), shares);
    bands(&mut abandoned, study, None, most);

    let sides = [Side::Left, Side::Left, Side::Right, Side::Right];
    for (index, ((levels, lost), side)) in levels.iter().zip(&lost).zip(sides).enumerate() {
        let class = CLASSES.get(index).copied().unwrap_or_default();
        level.curve(class, levels);
        abandoned.curve(class, lost);
        let beside = |(from, to, value): (f64, f64, f64), higher: f64| match side {
            Side::Left => (from, value + higher),
            Side::Right => (to, value + higher),
        };
        // Below the lowest place of the one, at the highest of the other; the two at the right apart.
        letter(&mut level, index, beside(furthest(levels, |value| -value), -8.0), side);
        let apart = [0.0, 0.0, -0.08, 0.03].get(index).copied().unwrap_or(0.0) * most;
        letter(&mut abandoned, index, beside(furthest(lost, |value| value), apart), side);
    }
    let days = match study.seeds {
        1 => "one day".to_owned(),
        seeds => format!("mean of {seeds} days"),
    };
    picture(
        "One day with surprises: service",
        &format!("{} seats in five cities; {days}, half hour by half hour", total(study)),
        &legend(),
        &[level, abandoned],
    )
}

fn total(study: &Study) -> u32 {
    study.seats * CITIES.len() as u32
}

fn staff(study: &Study) -> String {
    let case = Case::usual(Weather::Surprises, 0);
    let (sum, days) = (study.sum(&case), study.days(&case).len().max(1) as f64);
    let center = case.center(study.seats);
    let handling_ms = Habits::USUAL.handling().0 as f64;
    let most = f64::from(study.seats) * 1.6;
    let mut charts = Vec::new();
    for (index, city) in CITIES.iter().enumerate() {
        let cell = |at: HalfHour| {
            let row = sum.cells.get(index).and_then(|row| row.get(at.0));
            row.copied().unwrap_or_default()
        };
        let half_hour_ms = tandem_day::HALF_HOUR.0 as f64;
        let agents = steps(|at| cell(at).staffed_ms as f64 / half_hour_ms / days);
        let expected = rates(&center, city, CityId(index));
        let load = steps(|at| expected.get(at.0).unwrap_or(&0.0) * handling_ms / half_hour_ms);
        let sign = if city.utc_offset_h < 0 { '−' } else { '+' };
        let name =
            format!("{} (UTC{sign}{}), agents", city.title, city.utc_offset_h.unsigned_abs());
        let last = index + 1 == CITIES.len();
        let (height_px, time) = if last { (166.0, clock(TIME)) } else { (150.0, clock("")) };
        let count = Axis::linear(&name, (0.0, most)).round_ticks(4);
        let mut chart = Chart::new(&name, "Agents and load.", height_px, time, count);
        let words = bands(&mut chart, study, Some(CityId(index)), most);
        for ((from, _), words) in words {
            chart.label("end red", (from - 0.1, most * 0.84), &words);
        }
        let missing = center.surprises.iter().find_map(|surprise| match surprise {
            Surprise::Sick { city, percent } if city.0 == index => Some(*percent),
            _ => None,
        });
        if let Some(percent) = missing {
            chart.label(
                "red",
                (0.3, most * 0.84),
                &format!("{percent} % of the agents sick, all day"),
            );
        }
        chart.area("blue", &agents);
        chart.curve("orange", &load);
        charts.push(chart);
    }
    let legend = Legend::default()
        .line("blue", "agents at work")
        .line("orange", "agents whom the calls keep busy");
    picture(
        "Agents and load in each city",
        "planned by the forecast: 80 % within 20 s, at most 90 % busy, half hour by half hour; surprises are shaded",
        &legend,
        &charts,
    )
}

// --- waits ---------------------------------------------------------------------------------------

fn waits(study: &Study) -> String {
    let kinds = [
        (Weather::Surprises, "with surprises: callers who wait longer"),
        (Weather::AsForecast, "as forecast: callers who wait longer"),
    ];
    let charts = kinds.map(|(weather, name)| tail(&sums(study, weather), name));
    picture(
        "How long callers wait, until an agent answers or they hang up",
        "share of all callers who wait longer than so many seconds; each line of the scale is a tenth of the one above",
        &legend(),
        &charts,
    )
}

fn tail(sums: &[Figures], name: &str) -> Chart {
    let seconds = Axis::linear("waiting time, seconds", (0.0, WAIT_S_MAX as f64)).round_ticks(10);
    let shares = Axis::logarithmic(name, [PERCENT_MIN, 100.0], |percent| format!("{percent} %"));
    let mut chart = Chart::new(name, "Shares fall from left to right.", 270.0, seconds, shares);
    chart.curve("red thin dashed", &[(20.0, PERCENT_MIN), (20.0, 100.0)]);
    chart.label("", (20.7, PERCENT_MIN * 1.4), "20 s");
    for (index, (sum, class)) in sums.iter().zip(CLASSES).enumerate() {
        let per_second = usize::try_from(1_000 / CLASS.0).unwrap_or(1);
        let share = |class: usize| sum.everybody.longer_than(class);
        let all = (0..=WAIT_S_MAX * per_second).step_by(2);
        let all = all.map(|class| (class as f64 / per_second as f64, share(class)));
        // The first point beyond the scale brings the line down to its edge.
        let mut points: Vec<(f64, f64)> = Vec::new();
        for (second, share) in all {
            let percent = (share * 100.0).max(PERCENT_MIN);
            points.push((second, percent));
            if percent <= PERCENT_MIN {
                break;
            }
        }
        chart.curve(class, &points);
        let (x, y) = points.last().copied().unwrap_or_default();
        let (side, x) = match index {
            1 | 3 => (Side::Left, x - 1.6),
            _ => (Side::Right, x.min(WAIT_S_MAX as f64 - 4.0) + 0.6),
        };
        letter(&mut chart, index, (x, y * 1.6), side);
    }
    chart
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: pictures are whole SVG files, small enough for a page, with every arrangement and city named.
    #[test]
    fn pictures_are_whole() {
        let study = Study::run(4, 1, 1).unwrap();
        for (name, svg) in all(&study) {
            assert!(svg.starts_with("<svg xmlns=") && svg.ends_with("</svg>\n"), "{name}");
            assert!(svg.len() < 200_000, "{name} has {} bytes", svg.len());
            assert!(!svg.contains("NaN") && !svg.contains("inf"), "{name}");
            for tag in ["g", "text", "style"] {
                let opened = svg.matches(&format!("<{tag} ")).count()
                    + svg.matches(&format!("<{tag}>")).count();
                assert_eq!(opened, svg.matches(&format!("</{tag}>")).count(), "{name}: {tag}");
            }
        }
        let staff = staff(&study);
        assert!(CITIES.iter().all(|city| staff.contains(city.title)));
        let service = service(&study);
        assert!(Arrangement::ALL.iter().all(|it| service.contains(it.name)));
    }
}
