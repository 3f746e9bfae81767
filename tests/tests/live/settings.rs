//! An administrator's first work, as its page describes it.

use std::{
    fs,
    path::Path,
    process::{Command, Output},
};

use crate::{configuration::json, support::Lab};

const PAGE: &str = include_str!("../../../docs/operating/queues-and-agents.md");

fn blocks(language: &str) -> impl Iterator<Item = &'static str> {
    let starts: Vec<&str> = PAGE.split(&format!("```{language}\n")).skip(1).collect();
    starts.into_iter().filter_map(|rest| rest.split("```").next())
}

fn shell(lab: &Lab, desk: &Path, script: &str) -> Output {
    let plan = lab.cluster.plan();
    Command::new("sh")
        .args(["-ec", script])
        .current_dir(desk)
        .env("PATH", format!("{}:/usr/bin:/bin", plan.programs.display()))
        .env("TANDEM_CERTS", plan.dir.join("certs"))
        .env("TANDEM_NODE", lab.api_address(1))
        .output()
        .unwrap()
}

// Goal: the page leads to a queue with hours, agents from a spreadsheet and one changed skill, at every node. A file with
// one fault imports nobody; put says what it removes; a name's twin is refused.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_administrator_follows_the_page() {
    let lab = Lab::start().await;
    let desk = tempfile::tempdir().unwrap();
    let run = |script: &str| {
        let output = shell(&lab, desk.path(), script);
        let said = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8(said).unwrap())
    };
    let says = |script: &str, code: i32, part: &str| {
        let (status, said) = run(script);
        assert!(status == Some(code) && said.contains(part), "{script}: {status:?}\n{said}");
    };
    let agent = |name: &str| json(&lab, &[2], &["agent", "list", name])["agents"][0].clone();
    fs::write(desk.path().join("agents.csv"), blocks("csv").next().unwrap()).unwrap();
    says(&blocks("sh").collect::<String>(), 0, "skill: -spanish=9 +french=5\n");
    assert_eq!(agent("ana")["skills"], serde_json::json!({ "english": 7, "french": 5 }));
    assert_eq!(agent("ben")["settings"]["display_name"], "O'Neil, Ben");
    let queue = json(&lab, &[0], &["queue", "show", "helpdesk"])["settings"].clone();
    assert_eq!(
        (&queue["ring_ms"], &queue["hours"]),
        (&"20000".into(), &"{ calendar = \"office\" }".into())
    );
    says("tandem agent list ana", 0, "Ana Sánchez");
    says("tandem agent export | tandem agent import -", 0, "nothing to change");

    fs::write(desk.path().join("new.csv"), "name;site;queues\ncy;lon;helpdesk\n\ndi;lon;helpdsk\n")
        .unwrap();
    says("tandem agent import new.csv --yes", 1, "new.csv:4: there is no queue helpdsk");
    says("tandem agent import all-agents.csv", 1, "this is the plan only");
    says("tandem agent list cy", 1, "there is no agent cy");
    assert_eq!(agent("ana")["skills"]["french"], 5);

    says("tandem agent set ben --skill English=4", 0, "skill: -english=9 +english=4\n");
    says("tandem agent set ana --queue -sales", 1, "there is no \"sales\" in queues");
    says("tandem queue set helpdesk --ring 0", 2, "not in 1 to 300 seconds");
    says("tandem queue put Helpdesk", 1, "only by letter case");
    says(
        "tandem agent put ana --site lon --skill english=8",
        0,
        "removed: --queue helpdesk --skill french=5\n",
    );
    assert_eq!(agent("ana")["settings"]["display_name"], "Ana Sánchez");
    says("tandem queue set helpdesk --reset hours --reset display-name", 0, "hours: office -> -");
    for thing in ["queue set helpdesk", "agent set ben"] {
        says(
            &format!("tandem {thing} --description 'Second level'"),
            0,
            "description: - -> Second level",
        );
    }
    says("tandem config export | grep -c '^description = \"Second level\"'", 0, "2\n");
    says("tandem queue set-number 8100 --priority 3", 0, "priority: 0 -> 3");
    let repeated = "tandem agent put cy --site lon --beside chat=voice --beside chat=email; tandem agent show cy";
    says(repeated, 0, "  chat=email\n");
    says("tandem site set lon --contacts-max 9", 0, "contacts-max: - -> 9");
    says(
        "tandem tenant put acme --agents 5; tandem tenant set acme --queues 2; tandem tenant put acme --queues 2",
        0,
        "removed: --agents 5\n",
    );
    lab.end();
}
