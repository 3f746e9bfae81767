//! Drills find what is wrong with an installation, and name it.

use std::{fs, os::unix::fs::PermissionsExt};

use super::{GENEROUS, Running, Supervisor, assert_ends, drill, lab};
use crate::{
    access::{operator, said},
    support::files,
};

// Goal: a skill of one site, a fault that did not happen, a missing and a damaged backup, and a node that nobody restarts
// each get their verdict. Without a spare voter nothing starts.
#[tokio::test(flavor = "multi_thread")]
async fn faults_of_the_installation_are_named() {
    let mut lab = lab().await;
    operator(&lab, "queue put sales");
    for agent in ["amy --site lon --skill french=3", "bob --site fra", "cat --site mil"] {
        operator(&lab, &format!("agent put {agent} --queue sales"));
    }
    let is_linked = async || Ok(!said(&lab.tandem(&[1], &["drill", "plan"])).contains("no link"));
    lab.cluster.until("the relays have their links", is_linked).await.unwrap();
    let output = lab.tandem(&[1], &["drill", "plan"]);
    let plan = said(&output);
    assert_eq!(output.status.code(), Some(1), "{plan}");
    assert!(
        plan.contains("The loss of lon would not be survived.")
            && plan.contains("Only lon has agents for the skill french."),
        "{plan}"
    );
    assert!(plan.contains("The loss of fra would be survived."), "{plan}");
    assert_ends(&drill(&mut lab, "site-loss --site lon").await, "not-started", "the skill french");

    let result = drill(&mut lab, &format!("observe --site fra --hold 1 {GENEROUS}")).await;
    assert_ends(&result, "inconclusive", "Nothing shows that the fault has happened");

    let refused =
        |words: [&str; 3]| said(&lab.tandem(&[1], &[&["drill", "plan"], &words[..]].concat()));
    assert!(refused(["restore", "--hold", "9"]).contains("restore causes no fault"));
    assert!(refused(["site-loss", "--backup-age", "9"]).contains("looks at no backup"));
    assert_ends(&drill(&mut lab, "restore --site lon").await, "failed", "lon-1 has no backup");
    let backup = operator(&lab, "cluster backup")["directory"].as_str().unwrap().to_owned();
    let table = files(backup.as_ref())
        .into_iter()
        .find(|file| file.extension().is_some_and(|end| end == "sst"))
        .unwrap();
    let mut bytes = fs::read(&table).unwrap();
    bytes[20] ^= 1;
    // It may be a link to the node's own file.
    fs::remove_file(&table).unwrap();
    fs::write(&table, bytes).unwrap();
    assert_ends(&drill(&mut lab, "restore --site lon").await, "failed", "damaged");

    let running =
        Running::start(&lab, &format!("node-crash --site mil --hold 2 --return 2 {GENEROUS}"));
    assert_ends(
        &running.result(&mut lab, Supervisor::IsMissing).await,
        "failed",
        "mil-1 has not come back",
    );
    let refused = Running::start(&lab, "leader-move").result(&mut lab, Supervisor::IsMissing).await;
    assert_ends(&refused, "not-started", "There is no spare voter");

    let key = lab.cluster.plan().dir.join("other.key");
    fs::write(&key, "5a".repeat(32)).unwrap();
    fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).unwrap();
    lab.cluster.put_settings(2, "security", &format!("cluster_key = {key:?}")).unwrap();
    lab.cluster.start_node(2).unwrap();
    lab.cluster.until_up(&[0, 1, 2]).await.unwrap();
    assert!(said(&lab.tandem(&[1], &["drill", "plan"])).contains("mil-1 has another cluster key"));
    assert_ends(
        &drill(&mut lab, "site-loss --site fra").await,
        "failed",
        "mil-1 has another cluster key",
    );
    assert_eq!(operator(&lab, "drill list")["drills"].as_array().unwrap().len(), 7);
    lab.end();
}
