//! The alerts and dashboards of `deploy/`, under Debian's Prometheus: every alert is made to fire and clear by a fault of a
//! running cluster, and every query of a dashboard returns data.

mod dashboards;
mod faults;
mod prometheus;
mod storage;
mod warnings;
mod watched;

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

/// A test of `faults`, `warnings` or `storage`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Run {
    Losses,
    Troubles,
    Bugs,
    Warnings,
    Storage,
}

/// The run in which each alert fires and clears. A run fails unless it has seen both of all that it has here.
const SHOWN_BY: &[(&str, Run)] = &[
    ("TandemNodeDown", Run::Losses),
    ("TandemNoSpareVoter", Run::Losses),
    ("TandemNoQuorum", Run::Losses),
    ("TandemNodeFlapping", Run::Losses),
    ("TandemSiteServesAlone", Run::Losses),
    ("TandemSiteAway", Run::Losses),
    ("TandemClockOff", Run::Losses),
    ("TandemNobodyAtWork", Run::Losses),
    ("TandemEmergencyCallMade", Run::Losses),
    ("TandemEmergencyCallFailed", Run::Losses),
    ("TandemOutsideLimitReached", Run::Losses),
    ("TandemNobodyReady", Run::Troubles),
    ("TandemCallsSilent", Run::Troubles),
    ("TandemTrunkDown", Run::Losses),
    ("TandemTrunkFull", Run::Troubles),
    ("TandemCallersRefused", Run::Troubles),
    ("TandemAsksFailing", Run::Troubles),
    ("TandemTestCallsFailing", Run::Troubles),
    ("TandemWebhookLagging", Run::Troubles),
    ("TandemVoicemailFilling", Run::Troubles),
    ("TandemLinkDetoured", Run::Troubles),
    ("TandemLongWaits", Run::Troubles),
    ("TandemCallersLost", Run::Troubles),
    ("TandemRateLimited", Run::Troubles),
    ("TandemBackupOverdue", Run::Troubles),
    ("TandemDiskFilling", Run::Troubles),
    ("TandemRecordingsAtRisk", Run::Troubles),
    ("TandemLinkLossy", Run::Troubles),
    ("TandemLinkDown", Run::Troubles),
    ("TandemRelayDown", Run::Troubles),
    ("TandemSiteRefusesCallers", Run::Troubles),
    ("TandemCertificateEndsSoon", Run::Troubles),
    ("TandemDiskSlow", Run::Troubles),
    ("TandemDecisionsStopped", Run::Troubles),
    ("TandemTokenEndsSoon", Run::Warnings),
    ("TandemRoomRunsOut", Run::Warnings),
    ("TandemEventsRunOut", Run::Warnings),
    ("TandemNoRoomForLostSite", Run::Warnings),
    ("TandemStorageBehind", Run::Storage),
    ("TandemReplicasDiffer", Run::Bugs),
    ("TandemBugMet", Run::Bugs),
    ("TandemNodeNotScraped", Run::Bugs),
    ("TandemCallerWaitsBesideFreeAgent", Run::Bugs),
];

const RULES: &str = "deploy/prometheus/alerts.yml";
const CASES: &str = "deploy/prometheus/alerts.test.yml";
const SETTINGS: &str = "deploy/prometheus/prometheus.yml";

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// The names of the files in a folder, without their endings.
fn names_in(folder: &str) -> BTreeSet<String> {
    let files = fs::read_dir(root().join(folder)).unwrap().map(|file| file.unwrap().path());
    files.map(|file| file.file_stem().unwrap().to_str().unwrap().to_owned()).collect()
}

/// Each alert's name, and the text of its rule.
fn alerts(rules: &str) -> impl Iterator<Item = (&str, &str)> {
    rules.split("- alert: ").skip(1).map(|rule| rule.split_once('\n').unwrap())
}

/// What the alerts of these rules lack.
fn lacking(rules: &str) -> Vec<String> {
    let (cases, index) = (read(CASES), read("docs/alerts/README.md"));
    let mut found = Vec::new();
    for (name, rule) in alerts(rules) {
        let path = format!("docs/alerts/{name}.md");
        let page = fs::read_to_string(root().join(&path)).unwrap_or_default();
        let parts = ["## What callers notice", "## What to look at", "## What to do"];
        let value = |key: &str| rule.lines().find_map(|line| line.trim().strip_prefix(key));
        let after = value("for: ").map_or("at once".to_owned(), |time| time.replace('m', " min"));
        let row = format!("({name}.md) | {} | {after} |", value("severity: ").unwrap_or("none"));
        let has = [
            ("a fault", SHOWN_BY.iter().any(|(shown, _)| *shown == name)),
            ("a case that fires", cases.contains(&format!("{name}\n        exp_alerts:\n"))),
            ("a case that does not", cases.contains(&format!("{name}, exp_alerts: [] }}"))),
            ("a page", parts.iter().all(|part| page.contains(part))),
            ("a link to it", value("runbook: ") == Some(&path)),
            ("a summary", value("summary: ").is_some()),
            ("its row in the index", index.contains(&row)),
        ];
        found.extend(has.iter().filter(|(_, has)| !has).map(|(what, _)| format!("{name}: {what}")));
    }
    found
}

// Goal: every alert has a fault, cases for promtool and a page, and no page is without an alert; a rule that was added
// without them would be found.
#[test]
fn every_alert_has_its_fault_cases_and_page() {
    let rules = read(RULES);
    assert_eq!(lacking(&rules), [""; 0]);
    let names = alerts(&rules).map(|(name, _)| name).chain(["README"]);
    assert_eq!(names_in("docs/alerts"), names.map(str::to_owned).collect());
    assert_eq!(lacking("- alert: TandemNew\n  expr: up == 0\n").len(), 7);
}

// Goal: promtool accepts the settings, and the rules do in its cases what is expected of them.
#[test]
fn promtool_agrees() {
    for words in [
        ["check", "config", SETTINGS],
        ["check", "config", "deploy/demo/prometheus.yml"],
        ["test", "rules", CASES],
    ] {
        let said = Command::new("promtool").args(words).current_dir(root()).output();
        let said = said.expect("promtool, of Debian's package prometheus");
        let text = [said.stdout, said.stderr].concat();
        assert!(said.status.success(), "{words:?}: {}", String::from_utf8_lossy(&text));
    }
}
