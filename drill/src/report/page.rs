//! The report as one HTML file, made to be printed. Its first page answers an auditor.

use jiff::Timestamp;
use tandem_plot::{STYLE, escape};

use super::{Report, Step, chart};

/// `sha256` is that of the report's JSON.
#[must_use]
pub fn page(report: &Report, sha256: &str) -> String {
    let none = Step::default();
    let (first, last) =
        (report.steps.first().unwrap_or(&none), report.steps.last().unwrap_or(&none));
    let not_run = first.drill_steps.iter().skip(report.steps.len());
    let not_run: Vec<String> =
        not_run.map(|title| format!("The step {title} was not run.")).collect();
    let center = &first.center;
    let facts = facts([
        ("What", first.drill_steps.join(", then ")),
        (
            "When",
            format!(
                "{} to {} UTC",
                utc(first.began_utc_ms, "%Y-%m-%d %H:%M:%S"),
                utc(last.ended_utc_ms, "%H:%M:%S")
            ),
        ),
        ("Started by", first.started_by.clone()),
        ("Center", center.nodes.join(", ")),
        (
            "Version",
            format!(
                "Tandem {}, machine version {}, configuration {}, lease {} ms, {}",
                center.version.as_ref().unwrap_or(&center.release),
                center.machine_version,
                center.configuration_version,
                center.lease_ms,
                center.cluster
            ),
        ),
    ]);
    let summaries: String = report.steps.iter().map(summary).collect();
    let mut not_tested: Vec<String> = not_run;
    for gap in report.steps.iter().flat_map(|step| &step.not_tested) {
        if !not_tested.contains(gap) {
            not_tested.push(gap.clone());
        }
    }
    format!(
        "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">\
         <meta name=\"viewport\" content=\"width=device-width\"><title>Drill {drill}: {verdict}</title>\
         <style>{STYLE}{style}</style></head><body>\n\
         <header><div><p class=\"kind\">Tandem failover drill {drill}</p><h1>{name}</h1></div>{badge}</header>\n\
         {facts}{summaries}{not_tested}\
         <footer>The audit has the SHA-256 of this report's JSON, which holds its samples: <code>{sha256}</code></footer>\n\
         {details}</body></html>\n",
        drill = report.drill,
        verdict = escape(&report.verdict),
        style = include_str!("style.css"),
        name = escape(&first.drill_name),
        badge = badge(&report.verdict),
        not_tested = list("Not tested", "", &not_tested),
        sha256 = escape(sha256),
        details = report.steps.iter().map(details).collect::<String>(),
    )
}

fn summary(step: &Step) -> String {
    let rows = step.measures.iter().map(|measure| {
        let [target, measured, result] = measure.cells();
        let whose = match measure.of.as_str() {
            "test" => "Test callers",
            "real" => "Real callers",
            _ => "Cluster",
        };
        (result == "missed", [whose.to_owned(), measure.what.clone(), target, measured, result])
    });
    let evidence = step.evidence.as_deref().map(|it| format!(" <b>Evidence:</b> {}", escape(it)));
    format!(
        "<section><h2>{} {}</h2><p>{}{}</p>{}{}{}</section>\n",
        escape(&step.title),
        badge(&step.verdict),
        escape(&step.about),
        evidence.unwrap_or_default(),
        list("Findings", "findings", &step.findings),
        list("Risks that were accepted", "", &step.accepted_risks),
        table(["", "Measure", "Target", "Measured", "Result"], rows),
    )
}

fn details(step: &Step) -> String {
    let seconds = |ms: u64| format!("{}.{} s", ms / 1_000, ms % 1_000 / 100);
    let moments = step.timeline.iter().map(|moment| {
        let clock = utc(step.began_utc_ms + moment.at_ms, "%H:%M:%S");
        (false, [clock, seconds(moment.at_ms), moment.index.to_string(), moment.what.clone()])
    });
    let listed = step
        .test_calls
        .iter()
        .filter(|call| call.problem.is_some() || !matches!(&*call.role, "new" | "check"));
    let calls = listed.map(|call| {
        let [connected, silence] = [call.connected_ms, call.silence_ms]
            .map(|ms| ms.map(|ms| seconds(ms.next_multiple_of(100))).unwrap_or_default());
        let result = call.problem.clone().unwrap_or("kept".to_owned());
        let cells = [
            call.role.clone(),
            call.entered_at.clone(),
            call.agent_at.clone(),
            connected,
            silence,
            result,
        ];
        (call.problem.is_some(), cells)
    });
    let calls = table(
        ["Test call", "Entered at", "Agent at", "Connected after", "Longest pause", "Result"],
        calls,
    );
    let calls = match step.test_calls_made {
        0 => "<p>No test call was made.</p>".to_owned(),
        made => format!(
            "<p>{made} test calls were made. Their phones ran on the host of {}, and those of the checks on every host. The \
             table leaves out the checks and new callers that went well.</p>{calls}",
            escape(&step.run_by)
        ),
    };
    format!(
        "<article><h2>Details of {}</h2><p><b>Said beforehand:</b> {}</p>{}<h3>Timeline</h3>{}<h3>Test calls</h3>\
         {calls}</article>\n",
        escape(&step.title),
        escape(&step.notice),
        chart::charts(step),
        table(["UTC", "After", "Log index", "Event"], moments),
    )
}

fn badge(verdict: &str) -> String {
    format!("<span class=\"verdict {0}\">{0}</span>", escape(verdict))
}

fn facts<const N: usize>(pairs: [(&str, String); N]) -> String {
    let pairs = pairs.map(|(name, value)| format!("<dt>{name}</dt><dd>{}</dd>", escape(&value)));
    format!("<dl>{}</dl>\n", pairs.concat())
}

fn list(title: &str, class: &str, items: &[String]) -> String {
    let items: String = items.iter().map(|item| format!("<li>{}</li>", escape(item))).collect();
    if items.is_empty() {
        items
    } else {
        format!("<h3>{title}</h3><ul class=\"{class}\">{items}</ul>")
    }
}

/// Each row says whether it is a bad one.
fn table<const N: usize>(
    head: [&str; N],
    rows: impl Iterator<Item = (bool, [String; N])>,
) -> String {
    let row = |(is_bad, cells): (bool, [String; N])| {
        let cells = cells.map(|cell| format!("<td>{}</td>", escape(&cell))).concat();
        format!("<tr{}>{cells}</tr>\n", if is_bad { " class=\"bad\"" } else { "" })
    };
    let (head, rows): (_, String) =
        (head.map(|title| format!("<th>{title}</th>")).concat(), rows.map(row).collect());
    if rows.is_empty() {
        rows
    } else {
        format!("<table><thead><tr>{head}</tr></thead><tbody>{rows}</tbody></table>")
    }
}

fn utc(ms: u64, form: &str) -> String {
    let time = i64::try_from(ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    time.map(|time| time.strftime(form).to_string()).unwrap_or_default()
}
