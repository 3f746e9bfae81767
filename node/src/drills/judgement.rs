//! Puts what a step has measured beside its targets.

use anyhow::Result;
use tandem_cluster::drills::{Course, Step, Verdict};
use tandem_drill::traffic::Measured;

use super::{alone::Standbys, callers::Figures, minutes::Minutes, words};

/// What has happened to real calls during a step.
pub(super) struct RealCalls {
    /// A cluster that cannot be read just then still gets its verdict.
    pub(super) counted: Result<Figures>,
    pub(super) without_audio: u64,
    pub(super) lost: u64,
}

/// Writes measures and findings into the report, and returns the verdict that the measures alone would give.
pub(super) fn judge(
    minutes: &mut Minutes,
    step: &Step,
    standbys: &Standbys,
    course: &Course,
    measured: Measured,
    real: &RealCalls,
) -> Verdict {
    let Course { called_off, stopped, back_ms, problems } = course;
    let targets = &step.targets;
    let waited_ms = minutes
        .report
        .samples
        .iter()
        .map(|sample| sample.longest_wait_ms)
        .max()
        .unwrap_or_default();
    minutes.time("test", "Recovery time", Some(targets.recovery), Some(measured.recovery_ms));
    minutes.time("test", "Longest silence", Some(targets.silence), Some(measured.silence_ms));
    minutes.time(
        "test",
        "Longest wait of a new caller",
        Some(targets.recovery),
        Some(measured.new_wait_ms),
    );
    minutes.none("test", "Conversations lost", measured.conversations_lost);
    minutes.none("test", "Places in line lost", measured.places_lost);
    minutes.none("test", "New callers not connected", measured.new_callers_lost);
    match &real.counted {
        Ok(counted) => {
            minutes.count("real", "Calls offered", counted.offered);
            minutes.count("real", "Calls refused", counted.refused);
            minutes.count("real", "Calls given back", counted.given_back);
        }
        Err(error) => minutes.report.not_tested.push(format!(
            "How many real calls were offered, refused and given back in {step}, because the figures could not be read: {error:#}."
        )),
    }
    minutes.count("real", "Calls left without audio", real.without_audio);
    minutes.none("real", "Callers lost", real.lost);
    minutes.time("real", "Longest wait", targets.real_wait, Some(waited_ms));
    minutes.time("cluster", "Until all nodes were back", Some(targets.back), *back_ms);
    let of_calls = measured.calls.iter().filter_map(|call| call.problem.as_ref());
    called_off
        .iter()
        .chain(stopped)
        .chain(problems)
        .chain(of_calls)
        .for_each(|finding| minutes.report.find(finding));
    minutes.report.test_calls.extend(measured.calls);
    let mut has_evidence = minutes.report.evidence.is_some();
    if !has_evidence && stopped.is_none() && problems.is_empty() {
        minutes.report.find(&words::no_evidence(step.kind));
    }
    if let Some(standby) = &standbys.isolated {
        let served_ms = standbys.served_after_ms;
        let was_cut = has_evidence && called_off.is_none();
        if served_ms.is_some() || was_cut && step.hold.0 >= targets.recovery.0 {
            let what = "Until the site served alone";
            minutes.time("cluster", what, Some(targets.recovery), served_ms);
            minutes.none("test", "Callers not connected there", measured.lone_callers_lost);
        } else if was_cut {
            has_evidence = false;
            minutes.report.find(&format!(
                "The cut was over before {} served alone. Raise --hold to --recovery or more.",
                standby.name
            ));
        }
    }
    if !minutes.are_targets_met() {
        Verdict::Failed
    } else if has_evidence {
        Verdict::Passed
    } else {
        Verdict::Inconclusive
    }
}
