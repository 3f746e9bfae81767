//! A soak's result, as Markdown and as a picture.

use std::{collections::BTreeMap, fmt::Write, ops::Range};

use anyhow::Result;
use tandem_plot::{Axis, Chart, Legend, Point, picture};

use super::{
    center::{AGENTS_OF_TENANT, CITIES},
    faults::Fault,
    judge::Counts,
    legs::{Leg, Party},
    options::Options,
    sizing::Load,
    watch::{Sample, Use},
};
use crate::limits::PROBLEMS_REPORTED_MAX;

/// The curves of calls and waits have so many points.
const POINTS: u64 = 90;

/// Takes one kind of process from a sample.
type Chosen = fn(&Sample) -> Use;

/// All that a soak has seen.
#[derive(Debug)]
pub(super) struct Seen<'a> {
    pub(super) options: &'a Options,
    pub(super) faults: Vec<Fault>,
    pub(super) legs: Vec<Leg>,
    pub(super) samples: Vec<Sample>,
    pub(super) counts: Counts,
    pub(super) records: usize,
    pub(super) recordings: usize,
    pub(super) events: u64,
    pub(super) console_updates: u64,
    pub(super) problems: Vec<String>,
}

/// 0 if there are no values.
fn percentile(values: impl Iterator<Item = f64>, percent: usize) -> f64 {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len().saturating_sub(1) * percent / 100).copied().unwrap_or(0.0)
}

fn minutes(ms: u64) -> f64 {
    ms as f64 / 60_000.0
}

impl Seen<'_> {
    fn callers(&self) -> impl Iterator<Item = &Leg> {
        self.legs.iter().filter(|leg| matches!(leg.party, Party::Caller { .. }))
    }

    /// The callers who carry all their audio. The others know a time only to within seconds.
    fn timed_callers(&self) -> impl Iterator<Item = &Leg> {
        self.legs.iter().filter(|leg| {
            matches!(leg.party, Party::Caller { tenant, .. } if self.options.is_recorded(tenant))
        })
    }

    /// For each of them who heard a pause that began in this time, the longest one in seconds.
    fn pauses_s(&self, from_ms: u64, to_ms: u64) -> impl Iterator<Item = f64> {
        self.timed_callers().filter_map(move |leg| {
            let pauses = leg.voices.iter().flat_map(|voice| &voice.pauses_ms);
            let within = pauses.filter(|(at_ms, _)| (from_ms..to_ms).contains(at_ms));
            within.map(|(_, length_ms)| *length_ms).max().map(|ms| ms as f64 / 1e3)
        })
    }

    /// From the call to the agent's voice, for the callers of this time.
    fn waits_s(&self, from_ms: u64, to_ms: u64) -> impl Iterator<Item = f64> {
        let callers =
            self.timed_callers().filter(move |leg| (from_ms..to_ms).contains(&leg.began_ms));
        callers.filter_map(|leg| Some((leg.voices.first()?.first_ms - leg.began_ms) as f64 / 1e3))
    }

    /// The median of something over some quarters of the run.
    fn median(&self, quarters: Range<u64>, of: impl Fn(&Sample) -> f64) -> f64 {
        let quarter_ms = self.options.length_ms() / 4;
        let samples = self.samples.iter().filter(|it| quarters.contains(&(it.at_ms / quarter_ms)));
        percentile(samples.map(of), 50)
    }

    pub(super) fn markdown(&self) -> Result<String> {
        let (options, counts) = (self.options, &self.counts);
        let mut text = format!(
            "{} minutes, {} agents, seed {}: **{}**\n\n|what|count|\n|---|--:|\n",
            options.minutes,
            options.tenants * AGENTS_OF_TENANT,
            options.seed,
            if self.problems.is_empty() { "held" } else { "violated" }
        );
        for (what, count) in [
            ("callers", counts.callers),
            ("callers who talked", counts.talked),
            ("transfers", counts.transferred),
            ("outgoing calls", counts.calls_out),
            ("outgoing calls that did not connect", counts.calls_out_failed),
            ("contact records", self.records),
            ("recordings", self.recordings),
            ("events at the webhook", self.events as usize),
            ("updates at the consoles", self.console_updates as usize),
            ("problems", self.problems.len()),
        ] {
            writeln!(text, "|{what}|{count}|")?;
        }
        text += "\n|fault|at|what|recorded callers who heard a pause|median|longest|\n|--:|--:|---|--:|--:|--:|\n";
        for (index, fault) in self.faults.iter().enumerate() {
            // A pause begins with the last packet before it.
            let pauses =
                || self.pauses_s(fault.at_ms.saturating_sub(2_000), fault.mended_ms + 20_000);
            let (median, longest) = (percentile(pauses(), 50), percentile(pauses(), 100));
            let (at, words, count) = (minutes(fault.at_ms), fault.words(), pauses().count());
            writeln!(
                text,
                "|{}|{at:.1} min|{words}|{count}|{median:.1} s|{longest:.1} s|",
                index + 1
            )?;
        }
        text += "\n|medians of all sites together|cores in the second half|MB in the third quarter|MB in the last|\n|---|--:|--:|--:|\n";
        let kinds: [(&str, Chosen); 3] = [
            ("nodes", |it| it.nodes),
            ("relays", |it| it.relays),
            ("phones and network", |it| it.laboratory),
        ];
        for (what, of) in kinds {
            let [third, last] =
                [2..3, 3..4].map(|quarter| self.median(quarter, |it| of(it).memory_mb));
            writeln!(
                text,
                "|{what}|{:.2}|{third:.0}|{last:.0}|",
                self.median(2..4, |it| of(it).cores)
            )?;
        }
        text += &self.beside_the_sizing_page()?;
        if !self.problems.is_empty() {
            text += "\n";
        }
        self.problems
            .iter()
            .take(PROBLEMS_REPORTED_MAX)
            .try_for_each(|it| writeln!(text, "- {it}"))?;
        Ok(text)
    }

    /// The last third of the time before the first fault.
    fn calm_ms(&self) -> Range<u64> {
        let to_ms = self.faults.first().map_or(self.options.length_ms(), |fault| fault.at_ms);
        to_ms * 2 / 3..to_ms
    }

    /// The mean load of that time, and all that was recorded.
    fn load(&self) -> Load {
        let Range { start: from_ms, end: to_ms } = self.calm_ms();
        let calm_ms = (to_ms - from_ms) as f64;
        // For how much of that time a leg stood.
        let share = |leg: &Leg| {
            leg.ended_ms.min(to_ms).saturating_sub(leg.began_ms.max(from_ms)) as f64 / calm_ms
        };
        let cities: BTreeMap<_, _> = self.legs.iter().map(|leg| (leg.tag, leg.city)).collect();
        let crosses = |leg: &&Leg| {
            leg.voices.last().is_some_and(|voice| cities.get(&voice.tag) != Some(&leg.city))
        };
        let arrived = self.callers().filter(|leg| self.calm_ms().contains(&leg.began_ms)).count();
        Load {
            sites: CITIES.len() as f64,
            agents: (self.options.tenants * AGENTS_OF_TENANT) as f64,
            calls_per_s: arrived as f64 * 1e3 / calm_ms,
            conversations: self.timed_callers().map(share).sum(),
            recorded_at_once: self.timed_callers().map(share).sum(),
            crossing: self.timed_callers().filter(crosses).map(share).sum(),
            recorded_hours: self.timed_callers().map(Leg::talked_ms).sum::<u64>() as f64 / 3.6e6,
        }
    }

    fn beside_the_sizing_page(&self) -> Result<String> {
        let load = self.load();
        let need = load.need()?;
        let mut text = format!(
            "\nBefore the first fault, {:.1} calls came in a second. {:.0} calls at once were recorded, and {:.0} of those \
             crossed sites.\n\n|all sites together|by the sizing page|measured|\n|---|--:|--:|\n",
            load.calls_per_s, load.recorded_at_once, load.crossing
        );
        let calm = |of: fn(&Sample) -> f64| {
            percentile(
                self.samples.iter().filter(|it| self.calm_ms().contains(&it.at_ms)).map(of),
                50,
            )
        };
        let stored_mb = self.samples.last().map_or(0.0, |last| last.recordings_mb);
        for (what, expected, measured, decimals) in [
            ("processors of the nodes", need.node_cores, calm(|it| it.nodes.cores), 2),
            ("processors of the relays", need.relay_cores, calm(|it| it.relays.cores), 2),
            (
                "MB of the nodes' memory",
                need.node_memory_mb,
                self.median(3..4, |it| it.nodes.memory_mb),
                0,
            ),
            ("MB of recordings", need.recordings_mb, stored_mb, 0),
            ("Mbit/s between sites", need.between_mbit_per_s, calm(|it| it.between_mbit_per_s), 1),
        ] {
            writeln!(text, "|{what}|{expected:.decimals$}|{measured:.decimals$}|")?;
        }
        Ok(text)
    }

    pub(super) fn picture(&self) -> String {
        let step_ms = self.options.length_ms() / POINTS;
        let over_time = |value: &dyn Fn(u64, u64) -> f64| -> Vec<Point> {
            (0..POINTS)
                .map(|step| step * step_ms)
                .map(|at| (minutes(at), value(at, at + step_ms)))
                .collect()
        };
        let sampled = |value: fn(&Sample) -> f64| -> Vec<Point> {
            let samples = self.samples.iter().filter(|it| it.at_ms <= self.options.length_ms());
            samples.map(|it| (minutes(it.at_ms), value(it))).collect()
        };
        // A time in which no timed caller came has no point.
        let waits = |percent| -> Vec<Point> {
            over_time(&|from, to| percentile(self.waits_s(from, to), percent))
                .into_iter()
                .filter(|(_, wait_s)| *wait_s > 0.0)
                .collect()
        };
        let standing = |at, _| {
            self.callers().filter(|leg| (leg.began_ms..leg.ended_ms).contains(&at)).count() as f64
        };
        let charts = [
            self.chart("callers", &[("at once", over_time(&standing))]),
            self.chart(
                "seconds until an agent is heard, with the flow and the ring",
                &[("median", waits(50)), ("p95", waits(95))],
            ),
            self.chart(
                "seconds of a pause in a conversation",
                &[
                    ("median", over_time(&|from, to| percentile(self.pauses_s(from, to), 50))),
                    ("longest", over_time(&|from, to| percentile(self.pauses_s(from, to), 100))),
                ],
            ),
            self.chart(
                "cores",
                &[
                    ("nodes", sampled(|it| it.nodes.cores)),
                    ("relays", sampled(|it| it.relays.cores)),
                    ("laboratory", sampled(|it| it.laboratory.cores)),
                ],
            ),
            self.chart(
                "MB of memory",
                &[
                    ("nodes", sampled(|it| it.nodes.memory_mb)),
                    ("relays", sampled(|it| it.relays.memory_mb)),
                ],
            ),
            self.chart("Mbit/s between the sites", &[("all", sampled(|it| it.between_mbit_per_s))]),
            self.chart(
                "MB on disk",
                &[
                    ("data", sampled(|it| it.data_mb)),
                    ("recordings", sampled(|it| it.recordings_mb)),
                ],
            ),
        ];
        let title = format!(
            "A soak with {} agents in five cities",
            self.options.tenants * AGENTS_OF_TENANT
        );
        let legend = Legend::default().line("purple thin dashed", "a fault");
        picture(&title, "All five sites together, on one machine.", &legend, &charts)
    }

    fn chart(&self, name: &str, curves: &[(&str, Vec<Point>)]) -> Chart {
        let top = percentile(curves.iter().flat_map(|(_, points)| points).map(|(_, y)| *y), 100);
        let x = Axis::linear("minutes", (0.0, self.options.minutes as f64)).round_ticks(10);
        let y = Axis::linear(name, (0.0, top * 1.05)).round_ticks(4);
        let mut chart = Chart::new(name, "over the time of the soak", 190.0, x, y).narrowed(880.0);
        chart.marks(self.faults.iter().map(|fault| minutes(fault.at_ms)));
        let mut labels = Vec::new();
        for ((words, points), class) in curves.iter().zip(["blue", "orange", "green"]) {
            chart.curve(class, points);
            labels.extend(points.last().map(|end| (class, *end, *words)));
        }
        chart.end_labels(labels);
        chart
    }
}
