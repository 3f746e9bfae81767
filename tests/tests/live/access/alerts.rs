//! Alerts and saved reports reach people, although the leader is lost.

use std::{fs, time::Duration};

use serde_json::{Value, json};

use super::{
    operator,
    outside::{Running, command},
    prepare, said,
};
use crate::support::{Lab, installed, until};

/// The kind and the level of each event of an alert.
fn alert_events(lab: &Lab) -> Vec<Value> {
    let nodes: Vec<_> = lab.cluster.running().collect();
    let printed = said(
        &lab.tandem(&nodes, &["events", "--from", "oldest", "--until-now", "--format", "json"]),
    );
    let events = printed.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    events
        .filter(|event| event["name"] == "line")
        .map(|event| json!([event["kind"], event["to"]]))
        .collect()
}

// Goal: the leader dies while a rule fires and the weekly report is on its way. The rule has fired once, and the next leader
// mails the report again, under the same Message-ID.
#[tokio::test(flavor = "multi_thread")]
async fn alerts_and_reports_outlive_the_leader() {
    let lab = prepare();
    lab.put("ask", &format!("ca_file = {:?}", lab.file("certs/ca.pem")));
    let mut lab = lab.found().await;
    let host = lab.cluster.sip(0).ip().to_string();
    let mut python = command(&lab, installed("python/bin/python"));
    python.args(["-c", include_str!("smtp_server.py"), &host, "2587"]);
    let server = Running::start(&lab, "smtp", &mut python).ready(&lab).await;
    let mails = || {
        Vec::from_iter(
            server.lines().iter().skip(1).map(|line| serde_json::from_str::<Value>(line).unwrap()),
        )
    };
    fs::write(lab.file("secret"), "correct-horse-battery").unwrap();
    // The report is due at the next minute that leaves time to save it.
    let opens = jiff::Timestamp::now() + jiff::SignedDuration::from_secs(90);
    let [from, to] = [opens, opens + jiff::SignedDuration::from_mins(5)]
        .map(|at| at.strftime("%H:%M").to_string());
    fs::write(
        lab.file("due.toml"),
        format!("[[calendar]]\nname = 'due'\nsource = 'zone UTC; mon-sun {from}-{to}'\n"),
    )
    .unwrap();
    for words in [
        &format!("config apply {} --yes", lab.file("due.toml").display()),
        &format!(
            "mail set --host {host} --port 2587 --from reports@example.net --user tandem --password-file {}",
            lab.file("secret").display()
        ),
        "report put weekly --title Übersicht --period last-week --calendar due --mail-to sue@example.net",
        "queue put sales",
        "queue number 8000 --queue sales",
        "alert put line --when waiting --amber 0 --red 1",
    ] {
        operator(&lab, words);
    }
    let wait_in_line = |lab: &Lab| {
        operator(lab, "contact add --to 8000 --channel task")["id"].as_str().unwrap().to_owned()
    };
    let first = wait_in_line(&lab);
    until("the rule fires", async || alert_events(&lab).pop()).await;
    let due_ms = operator(&lab, "report list")["reports"][0]["next_utc_ms"].as_u64().unwrap();
    let now_ms = jiff::Timestamp::now().as_millisecond().unsigned_abs();
    tokio::time::sleep(Duration::from_millis(due_ms.saturating_sub(now_ms))).await;
    until("the mail comes", async || mails().pop()).await;

    let leader = lab.cluster.leader().await.unwrap();
    lab.cluster.kill_site(leader).unwrap();
    let is_sent = || operator(&lab, "report list")["reports"][0]["last_sent_utc_ms"] != 0;
    until("the next leader has sent the report", async || is_sent().then_some(())).await;
    let [mail, repeat] = &mails()[..] else { panic!("{:?}", mails()) };
    assert_eq!(mail, repeat);
    assert!(
        mail["id"].as_str().unwrap().ends_with("@example.net>")
            && mail["subject"].as_str().unwrap().starts_with("Übersicht: "),
        "{mail}"
    );
    assert!(mail["files"][0].as_str().unwrap().starts_with("From,Name,Offered"), "{mail}");

    let second = wait_in_line(&lab);
    until("the alert is red", async || alert_events(&lab).get(1).cloned()).await;
    for contact in [first, second] {
        operator(&lab, &format!("contact end {contact}"));
    }
    until("the alert ends", async || alert_events(&lab).get(2).cloned()).await;
    assert_eq!(
        alert_events(&lab),
        [
            json!(["alert-fired", "amber"]),
            json!(["alert-fired", "red"]),
            json!(["alert-ended", null])
        ]
    );
    lab.end();
}
