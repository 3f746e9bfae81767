//! `cargo xtask chaos waits`: announced against real waits, as a table and a picture. The days stand in
//! `tandem_day::announced`.

use std::{fs, io::Write, path::PathBuf};

use anyhow::{Context, Result};
use clap::Args;
use tandem_day::announced::{Announcement, Kind, Score};
use tandem_plot::{Axis, Chart, Legend, picture};

use super::pictures::CLASSES;

/// An announced wait has a bar when it can be judged so often.
const JUDGED_MIN: usize = 200;
const HEIGHT: f64 = 300.0;

/// Simulated days in several kinds of center: the waits that callers are told, against the real ones.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  cargo xtask chaos waits\n  cargo xtask chaos waits --out docs/pictures\n\nThe method, and what came out: docs/performance.md.\n\nExit codes: 0 done, 2 the command was wrong or a day could not be lived."
)]
pub(super) struct WaitsCommand {
    /// Days of each kind of center.
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=100))]
    seeds: u32,
    /// The seed of the first day.
    #[arg(long, value_name = "N", default_value_t = 1_001)]
    first_seed: u32,
    /// Where the picture (SVG) is written; made when it does not exist.
    #[arg(long, value_name = "FOLDER")]
    out: Option<PathBuf>,
}

impl WaitsCommand {
    /// Lives the days and writes what came out.
    pub(super) fn run(self) -> Result<()> {
        if let Some(folder) = &self.out {
            super::make_folder(folder)?;
        }
        let mut out = std::io::stdout().lock();
        writeln!(
            out,
            "|center|waits judged|in time: first, all|of those after half: first, all|has a wait: all, with 2 to 10 min to go|\n\
             |---|--:|--:|--:|--:|"
        )?;
        let mut studied = Vec::new();
        for kind in Kind::ALL {
            let mut told = Vec::new();
            for day in 0..self.seeds {
                told.extend(kind.live(u64::from(self.first_seed) + u64::from(day))?);
            }
            writeln!(out, "{}", row(kind.name, &told))?;
            studied.push((kind.name, told));
        }
        if let Some(folder) = &self.out {
            let path = folder.join("announced-waits.svg");
            fs::write(&path, drawn(&studied))
                .with_context(|| format!("{} cannot be written", path.display()))?;
            eprintln!("{}", path.display());
        }
        Ok(())
    }
}

fn row(name: &str, told: &[Announcement]) -> String {
    let (first, all) = (Score::of(told.iter().filter(|it| it.is_first)), Score::of(told.iter()));
    let percent = |share: f64| format!("{:.1} %", share * 100.0);
    format!(
        "|{name}|{}|{}, {}|{}, {}|{}, {}|",
        all.judged,
        percent(first.in_time),
        percent(all.in_time),
        percent(first.after_half),
        percent(all.after_half),
        percent(all.told),
        all.told_of_real.map_or("none".to_owned(), percent),
    )
}

/// Real waits as shares of the announced ones, the smallest first.
fn shares<'a>(told: impl Iterator<Item = &'a Announcement>) -> Vec<f64> {
    let mut shares: Vec<f64> = told.filter_map(Announcement::real_share).collect();
    shares.sort_by(f64::total_cmp);
    shares
}

fn drawn(studied: &[(&str, Vec<Announcement>)]) -> String {
    // Only the first kinds have a colour, and so a curve.
    let named = studied.iter().zip(CLASSES);
    let legend =
        named.fold(Legend::default(), |legend, ((name, _), class)| legend.line(class, name));
    picture(
        "Announced waits against real ones",
        "simulated days; callers are told after 10 s and then every 30 s; the wait runs from the announcement to the answer",
        &legend,
        &[served(studied), by_minutes(studied)],
    )
}

/// How many are served after which part of the announced time.
fn served(studied: &[(&str, Vec<Announcement>)]) -> Chart {
    let percent = |value| format!("{value} %");
    let name = "time since the announcement, as a share of the announced wait";
    let x = Axis::linear(name, (0.0, 150.0)).ticks_every(25.0, percent);
    let y = Axis::linear("callers who no longer wait", (0.0, 100.0)).ticks_every(20.0, percent);
    let mut chart = Chart::new("Callers served", "Shares rise from left to right.", HEIGHT, x, y);
    chart.curve("red thin dashed", &[(100.0, 0.0), (100.0, 80.0)]);
    chart.label("red", (101.0, 66.0), "target: at least 80 % by the announced time");
    chart.curve("red thin dashed", &[(50.0, 40.0), (50.0, 100.0)]);
    chart.label("end red", (49.0, 66.0), "target: at most half of these by half of it");
    for ((_, told), class) in studied.iter().zip(CLASSES) {
        let shares = shares(told.iter());
        let point = |percent: u32| {
            let served = shares.partition_point(|share| *share * 100.0 <= f64::from(percent));
            (f64::from(percent), served as f64 * 100.0 / shares.len().max(1) as f64)
        };
        chart.curve(class, &(0..=150).map(point).collect::<Vec<_>>());
    }
    chart
}

/// The real waits after each announced one.
fn by_minutes(studied: &[(&str, Vec<Announcement>)]) -> Chart {
    let announced = [1, 2, 3, 5, 10, 15];
    let name =
        "real wait in all kinds of center, minutes: from 20 % to 80 % of callers, and the median";
    let x = Axis::linear("announced wait, minutes", (0.0, 16.0))
        .ticks(announced.map(f64::from), |minutes| minutes.to_string());
    let y = Axis::linear(name, (0.0, 16.0)).round_ticks(4);
    let mut chart = Chart::new("Real waits", "A bar for each announced wait.", HEIGHT, x, y);
    chart.curve("red thin dashed", &[(0.0, 0.0), (16.0, 16.0)]);
    chart.label("end red", (12.4, 13.0), "as announced");
    chart.curve("red thin dashed", &[(0.0, 0.0), (16.0, 8.0)]);
    chart.label("red", (12.4, 5.3), "half of it");
    for minutes in announced {
        let all = studied.iter().flat_map(|(_, told)| told);
        let shares = shares(all.filter(|it| it.minutes == Some(minutes)));
        if shares.len() < JUDGED_MIN {
            continue;
        }
        let x = f64::from(minutes);
        let real =
            |percent: usize| shares.get(shares.len() * percent / 100).map_or(0.0, |it| it * x);
        let words = format!("{minutes} min: {:.1} to {:.1} min", real(20), real(80));
        chart.block("area blue", (x - 0.3, x + 0.3), (real(20), real(80)), &words);
        chart.curve("blue", &[(x - 0.3, real(50)), (x + 0.3, real(50))]);
    }
    chart
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the picture is a whole SVG file that names its centers and has a bar for a common wait.
    #[test]
    fn the_picture_is_whole() {
        let svg = drawn(&[(Kind::SMALL.name, Kind::SMALL.live(1).unwrap()), ("empty", Vec::new())]);
        assert!(svg.starts_with("<svg xmlns=") && svg.ends_with("</svg>\n"));
        assert!(svg.contains(Kind::SMALL.name) && svg.contains("<title>2 min: "));
        assert!(!svg.contains("NaN") && !svg.contains("inf"));
    }
}
