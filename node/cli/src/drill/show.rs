//! Drills, readiness and test calls as text.

use crate::planning::safest_hour;
use tandem_proto::api::v1 as api;

use crate::{
    events::clock,
    output::{duration, or_dash, table, table_without_empty_end},
};

fn paragraphs(parts: impl IntoIterator<Item = String>) -> String {
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("\n\n")
}

fn if_any<T>(rows: &[T], show: impl FnOnce(&[T]) -> String) -> String {
    if rows.is_empty() { String::new() } else { show(rows) }
}

/// When a schedule's next drill begins.
pub(super) fn next(schedule: &api::DrillSchedule) -> String {
    match schedule.next_utc_ms {
        0 => format!("never, because {}", schedule.obstacle),
        utc_ms => clock(utc_ms),
    }
}

pub(super) fn list(reply: &api::ListDrillsReply) -> String {
    let kinds = reply.kinds.iter().map(|kind| {
        let pass = |pass: &api::DrillPass| {
            format!("{:.10} {}", clock(pass.utc_ms), pass.site).trim_end().to_owned()
        };
        [
            kind.name.clone(),
            kind.last_passes.first().map_or("never".to_owned(), pass),
            kind.about.clone(),
        ]
    });
    let drills = if_any(&reply.drills, |drills| {
        let row = |it: &api::Drill| {
            let state = if it.verdict.is_empty() {
                format!("running: {}", it.phase)
            } else {
                it.verdict.clone()
            };
            [
                it.id.to_string(),
                clock(it.began_utc_ms),
                it.steps.join(", "),
                it.started_by.clone(),
                state,
            ]
        };
        table(["id", "began", "steps", "started by", "verdict"], drills.iter().map(row))
    });
    let schedules = if_any(&reply.schedules, |schedules| {
        let row = |it: &api::DrillSchedule| {
            let next = next(it);
            let days = format!("{:.2}", it.every_ms as f64 / 86_400e3);
            let every = format!("{} days", days.trim_end_matches('0').trim_end_matches('.'));
            [it.name.clone(), it.steps.join(", "), it.calendar.clone(), every, next]
        };
        table(["schedule", "steps", "calendar", "every", "next"], schedules.iter().map(row))
    });
    let test_calls = match &reply.test_calls {
        Some(it) if it.on && it.trunk.is_empty() => "Test calls are on.".to_owned(),
        Some(it) if it.on => {
            format!("Test calls are on, also to {} through the trunk {}.", it.number, it.trunk)
        }
        _ => "Test calls are off.".to_owned(),
    };
    paragraphs([
        table(["drill", "last pass", "what happens"], kinds),
        drills,
        schedules,
        if reply.encrypted { format!("{test_calls} {}", encryption(true)) } else { test_calls },
    ])
}

pub(super) const fn encryption(is_on: bool) -> &'static str {
    if is_on {
        "Test calls and the calls of drills are encrypted."
    } else {
        "Test calls and the calls of drills are made in clear."
    }
}

fn choices(all: &[api::CutOffChoice]) -> String {
    let line = |choice: &api::CutOffChoice| {
        let set = if choice.is_set { " (set)" } else { "" };
        format!("\n  --when-cut-off {}{set}: {}", choice.choice, choice.text)
    };
    all.iter().map(line).collect()
}

pub(super) fn readiness(reply: &api::ReadinessReply, advice: &api::Advice) -> String {
    let site = |site: &api::SiteReadiness| {
        let checks = site.checks.iter().map(|it| {
            format!("\n  {:<4}{:<8}{}", if it.holds { "ok" } else { "NO" }, it.topic, it.text)
        });
        let waits = site.wait_ms.zip(site.wait_without_ms).map(|(with, without)| {
            format!(
                "\n      waits   Callers would wait {} on average, instead of {}.",
                duration(without),
                duration(with)
            )
        });
        let hour = safest_hour(advice, &site.site).map(|text| format!("\n      hour    {text}"));
        let not = if site.survived { "" } else { "not " };
        format!(
            "The loss of {} would {not}be survived.{}{}",
            site.site,
            checks.chain(waits).chain(hour).collect::<String>(),
            choices(&site.when_cut_off)
        )
    };
    paragraphs(reply.warnings.iter().cloned().chain(reply.sites.iter().map(site)))
}

pub(super) fn preview(reply: &api::DrillPreview) -> String {
    paragraphs(reply.steps.iter().map(|it| {
        let step = it.step.clone().unwrap_or_default();
        let lasts = if step.kind == "restore" {
            String::new()
        } else {
            format!(", for {}", duration(step.hold_ms()))
        };
        let risk =
            if step.accept_risks { "Accepted risk" } else { "It starts only with --accept-risks" };
        let risks = it.risks.iter().map(|text| format!("\n  {risk}: {text}"));
        let obstacles =
            it.obstacles.iter().map(|text| format!("\n  It would not start now: {text}"));
        let hindrances: String = obstacles.chain(risks).collect();
        format!(
            "{}{lasts}. {}\n  What real callers may notice: {}{}{hindrances}",
            it.title,
            it.about,
            it.notice,
            choices(&it.when_cut_off)
        )
    }))
}

/// The step and the phase of a drill that runs.
pub(super) fn phase(drill: &api::Drill) -> String {
    let step = drill.steps.get(drill.step_verdicts.len()).map_or("", String::as_str);
    let request = match drill.phase.as_str() {
        "fault" if step.starts_with("observe") => ". Cause the fault now.",
        "return" if step.starts_with("observe") => ". Repair the fault now.",
        _ => "",
    };
    format!("{step}: {}{request}", drill.phase)
}

pub(super) fn status(reply: &api::DrillStatusReply) -> String {
    let Some(drill) = &reply.drill else { return "There has been no drill yet.".to_owned() };
    let head = format!(
        "Drill {}, started by {} at {}",
        drill.id,
        drill.started_by,
        clock(drill.began_utc_ms)
    );
    if drill.verdict.is_empty() {
        let callers =
            [("test", reply.test_callers), ("real", reply.real_callers)].map(|(whose, callers)| {
                let it = callers.unwrap_or_default();
                [
                    whose.to_owned(),
                    it.talking.to_string(),
                    it.waiting.to_string(),
                    duration(it.longest_wait_ms),
                ]
            });
        let ends = drill
            .fault_ends_in_ms
            .map(|ms| format!("; the fault ends in {}", duration(ms)))
            .unwrap_or_default();
        let down = if_any(&reply.nodes_down, |nodes| format!("\nNot up: {}", nodes.join(", ")));
        return paragraphs([
            format!("{head}, run by {}\n{}{ends}{down}", drill.run_by, phase(drill)),
            table(["callers", "talking", "waiting", "longest wait"], callers),
        ]);
    }
    let steps = drill.steps.iter().enumerate().map(|(at, title)| {
        format!("\n{title}: {}", drill.step_verdicts.get(at).map_or("not run", String::as_str))
    });
    let measures = if_any(&reply.measures, |measures| {
        let row = |it: &api::DrillMeasure| {
            [&it.step, &it.of, &it.what, &it.target, &it.measured, &it.result].map(String::clone)
        };
        table(["step", "of", "measure", "target", "measured", "result"], measures.iter().map(row))
    });
    let verdict = format!(
        "Verdict: {}. `tandem drill report {} --to report.html` writes the report.",
        drill.verdict, drill.id
    );
    paragraphs([head + &steps.collect::<String>(), measures, reply.findings.join("\n"), verdict])
}

pub(super) fn test_calls(reply: &api::TestCallsReply) -> String {
    let row = |it: &api::TestCall| {
        let connected = it.connected_ms.map(|ms| format!("{ms} ms")).unwrap_or_default();
        [it.from.clone(), or_dash(&it.to), or_dash(&connected), it.problem.clone()]
    };
    table_without_empty_end(
        ["from", "to", "both heard after", "problem"],
        reply.calls.iter().map(row),
    )
}
