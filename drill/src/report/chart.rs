//! The charts of a step, on one time axis, with the fault shaded.

use tandem_plot::{Axis, Chart, Legend};

use super::{Sample, Step};

/// The page is as narrow as a sheet of paper.
const WIDTH_PX: f64 = 740.0;
const HEIGHT_PX: f64 = 160.0;

pub(super) fn charts(step: &Step) -> String {
    let (Some(first), Some(last)) = (step.samples.first(), step.samples.last()) else {
        return String::new();
    };
    let range = (seconds(first.at_ms), seconds(last.at_ms));
    let time = Axis::linear("seconds since the step began", range).round_ticks(10);
    test_callers(step, time.clone()) + &real_callers(step, time)
}

fn test_callers(step: &Step, time: Axis) -> String {
    let title = "New test callers: the time until they heard an agent";
    let calls = step.test_calls.iter().filter(|call| call.role == "new");
    let longest_ms = calls.clone().filter_map(|call| call.connected_ms).max().unwrap_or(0);
    let top_s = seconds(longest_ms).ceil().max(1.0);
    let wait = Axis::linear("seconds", (0.0, top_s)).round_ticks(5);
    let mut chart =
        Chart::new(title, "A dot for each call.", HEIGHT_PX, time, wait).narrowed(WIDTH_PX);
    let legend = shade_fault(&mut chart, step).block("blue", "connected").block("red", "failed");
    for call in calls {
        let at = (seconds(call.at_ms), call.connected_ms.map_or(top_s, seconds));
        match &call.problem {
            Some(problem) => chart.dot("red", at, problem),
            None => chart.dot("blue", at, &format!("entered at {}", call.entered_at)),
        }
    }
    format!("<figure><figcaption>{title}</figcaption>{}</figure>", chart.inline(&legend))
}

fn real_callers(step: &Step, time: Axis) -> String {
    let title = "Real callers";
    let most =
        step.samples.iter().map(|sample| sample.waiting.max(sample.talking)).fold(1, u64::max);
    let callers = Axis::linear("callers", (0.0, most.next_multiple_of(5) as f64)).round_ticks(5);
    let about = "How many were talking, and how many waiting.";
    let mut chart = Chart::new(title, about, HEIGHT_PX, time, callers).narrowed(WIDTH_PX);
    let legend =
        shade_fault(&mut chart, step).line("blue", "talking").line("orange dashed", "waiting");
    let points = |count: fn(&Sample) -> u64| -> Vec<_> {
        step.samples.iter().map(|sample| (seconds(sample.at_ms), count(sample) as f64)).collect()
    };
    chart.curve("blue", &points(|sample| sample.talking));
    chart.curve("orange dashed", &points(|sample| sample.waiting));
    format!("<figure><figcaption>{title}</figcaption>{}</figure>", chart.inline(&legend))
}

/// Returns the beginning of the legend.
fn shade_fault(chart: &mut Chart, step: &Step) -> Legend {
    let Some((from_ms, to_ms)) = step.fault_at_ms else { return Legend::default() };
    chart.shade((seconds(from_ms), seconds(to_ms)), "fault");
    Legend::default().block("red shade", "fault")
}

fn seconds(ms: u64) -> f64 {
    ms as f64 / 1_000.0
}
