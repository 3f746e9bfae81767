//! The charts of a step, on one time axis, with the fault shaded.

use super::{Sample, Step};

/// The plot's place in a picture of 700 by 130.
const LEFT: u64 = 44;
const WIDTH: u64 = 646;
const TOP: u64 = 8;
const HEIGHT: u64 = 100;

pub(super) fn charts(step: &Step) -> String {
    let (Some(first), Some(last)) = (step.samples.first(), step.samples.last()) else {
        return String::new();
    };
    let span_ms = last.at_ms.saturating_sub(first.at_ms).max(1);
    let x = |at_ms: u64| LEFT + at_ms.saturating_sub(first.at_ms).min(span_ms) * WIDTH / span_ms;
    let y = |value: u64, top: u64| TOP + HEIGHT - value.min(top) * HEIGHT / top.max(1);
    let figure = |title: &str, top: String, marks: String| {
        let fault = step.fault_at_ms.map(|(from, to)| {
            format!(
                "<rect class=\"fault\" x=\"{0}\" y=\"{TOP}\" width=\"{1}\" height=\"{HEIGHT}\"/><text x=\"{2}\" y=\"20\">fault</text>",
                x(from),
                x(to).saturating_sub(x(from)),
                x(from) + 4
            )
        });
        let ticks = (0..=4).map(|part| first.at_ms + span_ms * part / 4).map(|at_ms| {
            format!(
                "<text x=\"{}\" y=\"124\" text-anchor=\"end\">{} s</text>",
                x(at_ms) + 8,
                at_ms / 1_000
            )
        });
        format!(
            "<figure><figcaption>{title}</figcaption><svg viewBox=\"0 0 700 130\" role=\"img\">{}\
             <path class=\"axis\" d=\"M{LEFT} {TOP}v{HEIGHT}h{WIDTH}\"/><text x=\"38\" y=\"14\" text-anchor=\"end\">{top}</text>\
             <text x=\"38\" y=\"110\" text-anchor=\"end\">0</text>{}{marks}</svg></figure>",
            fault.unwrap_or_default(),
            ticks.collect::<String>(),
        )
    };

    let new = || step.test_calls.iter().filter(|call| call.role == "new");
    let top_ms = new()
        .filter_map(|call| call.connected_ms)
        .max()
        .unwrap_or(0)
        .max(1)
        .next_multiple_of(1_000);
    let dots = new().map(|call| {
        let class = if call.problem.is_some() { "lost" } else { "talking" };
        let at = y(call.connected_ms.unwrap_or(top_ms), top_ms);
        format!("<circle class=\"{class}\" cx=\"{}\" cy=\"{at}\" r=\"3\"/>", x(call.at_ms))
    });
    let tests = figure(
        "New test callers: the time until they heard an agent",
        format!("{} s", top_ms / 1_000),
        dots.collect(),
    );

    let top = step
        .samples
        .iter()
        .map(|it| it.waiting.max(it.talking))
        .max()
        .unwrap_or(0)
        .max(1)
        .next_multiple_of(5);
    let line = |class: &str, of: fn(&Sample) -> u64| {
        let points: String =
            step.samples.iter().map(|it| format!("{},{} ", x(it.at_ms), y(of(it), top))).collect();
        format!("<polyline class=\"{class}\" points=\"{points}\"/>")
    };
    let title = "Real callers who were <span class=\"talking\">talking</span> and <span class=\"waiting\">waiting (dashed)</span>";
    tests
        + &figure(
            title,
            top.to_string(),
            line("talking", |it| it.talking) + &line("waiting", |it| it.waiting),
        )
}
