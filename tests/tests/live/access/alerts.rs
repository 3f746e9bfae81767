//! Alerts and saved reports reach people, although the leader is lost.

use std::{fs, time::Duration};

use serde_json::{Value, json};

use super::{
    call, operator,
    outside::{Running, command},
    prepare, said, start, token,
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

// Goal: a break is one alert while its reason and its team change. The reports split it by both, and count each contact under
// the outcome that it has at last.
#[tokio::test(flavor = "multi_thread")]
async fn breaks_and_outcomes_are_reported() {
    let lab = start().await;
    for words in [
        "team put north",
        "team put south",
        "queue put sales",
        "queue number 8000 --queue sales",
        "agent put amy --site lon --queue sales --capacity task=1",
        "agent set amy --team north",
        "alert put line --when break --red 0",
        "agent login amy --not-ready lunch",
    ] {
        operator(&lab, words);
    }
    let alert_in = async |team: &str| {
        let alert = || operator(&lab, "alert list")["alerts"][0].clone();
        until("the alert is in this team", async || {
            Some(alert()).filter(|alert| alert["team"] == team)
        })
        .await
    };
    let first = alert_in("north").await;
    operator(&lab, "agent not-ready amy --reason training");
    operator(&lab, "agent set amy --team south");
    assert_eq!(alert_in("south").await["since_ms"], first["since_ms"]);
    operator(&lab, "agent ready amy");
    until("the alert ends", async || alert_events(&lab).get(1).cloned()).await;
    assert_eq!(alert_events(&lab), [json!(["alert-fired", "red"]), json!(["alert-ended", null])]);

    let rows = |words: &str, fields: [&str; 2]| {
        let reply = operator(&lab, &format!("stats --by all {words}"));
        let rows = reply["reasons"].as_array().unwrap().iter();
        Value::from_iter(rows.map(|row| Value::from_iter(fields.map(|field| row[field].clone()))))
    };
    assert_eq!(
        rows("--breaks --team north", ["name", "reason"]),
        json!([["amy", "lunch"], ["amy", "training"]])
    );
    assert_eq!(
        rows("--breaks --team south --together", ["name", "reason"]),
        json!([["(all)", "training"]])
    );

    for codes in [&["sold"][..], &["later", "sold"], &[]] {
        let id = operator(&lab, "contact add --to 8000 --channel task")["id"]
            .as_str()
            .unwrap()
            .to_owned();
        operator(&lab, &format!("contact accept {id} --agent amy"));
        operator(&lab, &format!("contact end {id}"));
        for code in codes {
            operator(&lab, &format!("contact outcome {id} {code}"));
        }
        operator(&lab, "agent ready amy");
    }
    assert_eq!(
        rows("--outcomes --queue sales", ["reason", "contacts"]),
        json!([["", 1], ["sold", 2]])
    );
    assert_eq!(rows("--outcomes --team north", ["reason", "contacts"]), json!([]));
    let csv = said(&lab.tandem(&[0], &["stats", "--outcomes", "--by", "all", "--csv"]));
    assert!(
        csv.contains("began,queue,outcome,contacts,talk_s") && csv.contains(",sales,sold,2,"),
        "{csv}"
    );
    lab.end();
}

// Goal: a report that cannot be sent says why: its name is wrong, its server is dead, or its calendar or its author is gone.
#[tokio::test(flavor = "multi_thread")]
async fn a_saved_report_says_what_is_wrong() {
    let lab = start().await;
    let refused = |words: &str, why: &str| {
        let output = lab.tandem(&[0], &words.split(' ').collect::<Vec<_>>());
        assert!(!output.status.success() && said(&output).contains(why), "{words}: {output:?}");
    };
    let apply = |text: &str| {
        fs::write(lab.file("center.toml"), text).unwrap();
        operator(
            &lab,
            &format!(
                "config apply {} --yes --prune --tenant acme",
                lab.file("center.toml").display()
            ),
        );
    };
    operator(&lab, "tenant put acme");
    apply(
        "[[queue]]\nname = 'sales'\n[[calendar]]\nname = 'office'\nsource = 'zone UTC; mon 09:00-10:00'\n",
    );
    // Nothing listens there.
    let host = lab.cluster.sip(0).ip();
    operator(
        &lab,
        &format!("mail set --host {host} --port 9 --security none --from reports@example.net"),
    );
    refused("report put typo --tenant acme --period today --only sails", "there is no queue sails");

    let author = token(&lab, "sue --role supervisor --tenant acme");
    let report = json!({"name": "day", "only": "sales", "period": "today", "calendar": "office", "mail_to": ["sue@example.net"]});
    let (status, answer) =
        call(&lab, 0, "SavedReports/Put", &author, json!({"report": report})).await;
    assert_eq!(status, 200, "{answer}");
    refused("report send day --tenant acme", "the mail server cannot be used");
    apply("[[queue]]\nname = 'sales'\n");
    let failure = operator(&lab, "report list --tenant acme")["reports"][0]["failure"].to_string();
    assert!(failure.contains("calendar office has been removed"), "{failure}");
    operator(&lab, "token revoke sue --tenant acme");
    refused("report send day --tenant acme", "may no longer see");
    lab.end();
}
