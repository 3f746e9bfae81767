//! A drill's report. Its JSON is kept for ever as it was written, so every field may be missing when it is read.

mod chart;
mod page;

use serde::{Deserialize, Serialize};

pub use self::page::page;

/// More of them would only repeat each other.
const FINDINGS_MAX: usize = 12;
const FINDING_CHARS_MAX: usize = 500;

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    pub drill: u64,
    pub verdict: String,
    /// Those that were begun.
    pub steps: Vec<Step>,
}

/// Times that end in `at_ms` count from `began_utc_ms`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Step {
    pub title: String,
    pub verdict: String,
    /// What was done to the center.
    pub about: String,
    /// The name of the drill, and the titles of all its steps.
    pub drill_name: String,
    pub drill_steps: Vec<String>,
    pub started_by: String,
    pub began_utc_ms: u64,
    pub ended_utc_ms: u64,
    /// The node on whose host the test phones ran.
    pub run_by: String,
    pub center: Center,
    /// What real callers were expected to notice.
    pub notice: String,
    pub accepted_risks: Vec<String>,
    /// What shows that the fault has happened.
    pub evidence: Option<String>,
    /// Why it has not passed.
    pub findings: Vec<String>,
    pub measures: Vec<Measure>,
    pub not_tested: Vec<String>,
    pub timeline: Vec<Moment>,
    /// When the fault began, and when it was over.
    pub fault_at_ms: Option<(u64, u64)>,
    pub test_calls: Vec<TestCall>,
    /// How many were made. The list leaves good ones out if it grows too long.
    pub test_calls_made: usize,
    pub samples: Vec<Sample>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Center {
    pub cluster: String,
    pub release: String,
    /// The release with its commit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    pub machine_version: u16,
    pub configuration_version: u64,
    pub lease_ms: u64,
    /// Each with its site and role.
    pub nodes: Vec<String>,
}

/// A measurement beside its target.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Measure {
    pub what: String,
    /// `test`, `real` or `cluster`.
    pub of: String,
    /// `ms`, or empty for a count.
    pub unit: String,
    pub at_most: Option<u64>,
    /// `None`: it never happened.
    pub measured: Option<u64>,
}

impl Measure {
    #[must_use]
    pub fn holds(&self) -> bool {
        self.measured.is_some_and(|measured| self.at_most.is_none_or(|most| measured <= most))
    }

    /// One of its values, for people.
    #[must_use]
    pub fn shown(&self, value: u64) -> String {
        match value {
            _ if self.unit.is_empty() => value.to_string(),
            0..120_000 => format!("{}.{} s", value / 1_000, value % 1_000 / 100),
            120_000..7_200_000 => format!("{} min", value / 60_000),
            _ => format!("{} h", value / 3_600_000),
        }
    }

    /// Its target, its measurement and whether that is met, for people.
    #[must_use]
    pub fn cells(&self) -> [String; 3] {
        let target = match self.at_most {
            None => "none".to_owned(),
            Some(0) => "0".to_owned(),
            Some(most) => format!("at most {}", self.shown(most)),
        };
        // Rounded up, so that a missed target never looks like a met one.
        let up =
            |value: u64| if self.unit.is_empty() { value } else { value.next_multiple_of(100) };
        let measured = self.measured.map_or("never".to_owned(), |value| self.shown(up(value)));
        let result = match (self.holds(), self.at_most) {
            (true, None) => "",
            (true, Some(_)) => "met",
            (false, _) => "missed",
        };
        [target, measured, result.to_owned()]
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Moment {
    pub at_ms: u64,
    /// The last entry of the log that the runner had applied.
    pub index: u64,
    pub what: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TestCall {
    /// `check`, `conversation`, `waiting` or `new`.
    pub role: String,
    /// The node on whose host its phones ran.
    pub from: String,
    pub entered_at: String,
    pub agent_at: String,
    pub at_ms: u64,
    /// From dialling until both ends had heard each other.
    pub connected_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub silence_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// The real callers at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Sample {
    pub at_ms: u64,
    pub waiting: u64,
    pub talking: u64,
    pub longest_wait_ms: u64,
    /// Since the step began.
    pub lost: u64,
    pub nodes_up: u64,
}

impl Step {
    /// Notes why the step cannot pass.
    pub fn find(&mut self, finding: &str) {
        let finding: String = finding.chars().take(FINDING_CHARS_MAX).collect();
        if self.findings.len() < FINDINGS_MAX && !self.findings.contains(&finding) {
            self.findings.push(finding);
        }
    }

    /// As JSON of at most so many bytes. Every other sample and new caller is left out until it fits; failed calls go last.
    #[must_use]
    pub fn json_within(mut self, bytes_max: usize) -> String {
        self.test_calls_made = self.test_calls.len();
        loop {
            let json = serde_json::to_string(&self).unwrap_or_default();
            if json.len() <= bytes_max || self.samples.is_empty() && self.test_calls.is_empty() {
                return json;
            }
            let is_dull = |call: &TestCall| call.problem.is_none() && call.role != "conversation";
            let has_dull = self.test_calls.iter().any(is_dull);
            let (mut sample, mut call) = (false, false);
            let every_other = |is_left_out: &mut bool| {
                *is_left_out = !*is_left_out;
                !*is_left_out
            };
            self.samples.retain(|_| every_other(&mut sample));
            self.test_calls.retain(|it| has_dull && !is_dull(it) || every_other(&mut call));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the report of an hour's drill fits its limit, and keeps its one failed call.
    #[test]
    fn a_long_report_is_thinned_out() {
        let call = |at_ms| TestCall { role: "new".into(), at_ms, ..TestCall::default() };
        let mut step = Step {
            test_calls: (0..3_600).map(call).collect(),
            samples: vec![Sample::default(); 3_600],
            ..Step::default()
        };
        step.test_calls[1_234].problem = Some("refused".into());
        let json = step.json_within(20_000);
        let read: Step = serde_json::from_str(&json).unwrap();
        assert!((8_000..=20_000).contains(&json.len()), "{}", json.len());
        assert_eq!(read.test_calls_made, 3_600);
        assert!(read.test_calls.iter().any(|call| call.at_ms == 1_234));
    }

    // Goal: a measurement just above its target is shown above it, and one that never came is missed.
    #[test]
    fn a_missed_target_looks_missed() {
        let measure = |measured| Measure {
            unit: "ms".into(),
            at_most: Some(500),
            measured,
            ..Measure::default()
        };
        assert_eq!(measure(Some(500)).cells(), ["at most 0.5 s", "0.5 s", "met"]);
        assert_eq!(measure(Some(501)).cells(), ["at most 0.5 s", "0.6 s", "missed"]);
        assert_eq!(measure(None).cells(), ["at most 0.5 s", "never", "missed"]);
    }

    // Goal: the page names the commit, and the release alone for a report that an earlier release has written.
    #[test]
    fn the_version_has_its_commit() {
        for (center, shown) in [
            (r#"{"release":"0.3.0"}"#, "Tandem 0.3.0, "),
            (r#"{"release":"0.4.0","version":"0.4.0 (850f7c0e)"}"#, "Tandem 0.4.0 (850f7c0e), "),
        ] {
            let step = Step { center: serde_json::from_str(center).unwrap(), ..Step::default() };
            let html = page(&Report { steps: vec![step], ..Report::default() }, "00");
            assert!(html.contains(shown), "{center}");
        }
    }

    // Goal: what people typed stays text in the page and its charts.
    #[test]
    fn names_stay_text() {
        let step = Step {
            started_by: "<script>&".into(),
            findings: vec!["<img>".into()],
            samples: vec![Sample::default()],
            test_calls: vec![TestCall {
                role: "new".into(),
                problem: Some("<img>".into()),
                ..TestCall::default()
            }],
            ..Step::default()
        };
        let html = page(&Report { steps: vec![step], ..Report::default() }, "00");
        assert!(
            html.contains("&lt;script&gt;&amp;")
                && html.contains("<title>&lt;img&gt;</title></circle>")
                && !html.contains("<script")
                && !html.contains("<img")
        );
    }
}
