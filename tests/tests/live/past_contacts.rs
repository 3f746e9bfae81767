//! What `explain`, `trace` and `events` tell of contacts that have ended.

use serde_json::Value;

use crate::{configuration::json, support::Lab};

fn tandem(lab: &Lab, words: &str) -> Value {
    json(lab, &[0], &words.split(' ').collect::<Vec<_>>())
}

// Goal: a tenant learns neither the name of an agent who was lent to it, nor those of other tenants and trunks.
#[tokio::test(flavor = "multi_thread")]
async fn a_lent_agent_stays_nameless() {
    let lab = Lab::start().await;
    for words in [
        "tenant put acme",
        "tenant put beta",
        "trunk put wholesale --host 127.0.0.1:5999 --check-every 0",
        "queue put claims --tenant acme",
        "queue number acme-chat --queue claims --tenant acme",
        "queue put other --tenant beta",
        "agent put zed --tenant beta --site lon --queue other --capacity chat=2 --abroad acme:claims",
        "agent login zed --tenant beta",
    ] {
        tandem(&lab, words);
    }
    let added = tandem(&lab, "contact add --to acme-chat --channel chat --site lon --tenant acme");
    let id = added["id"].as_str().unwrap();
    tandem(&lab, &format!("contact accept {id} --agent zed --tenant beta"));
    tandem(&lab, &format!("contact end {id} --by agent --tenant acme"));
    for words in [&["explain", id][..], &["trace", id], &["events", "--until-now"]] {
        let told = lab.tandem(&[0], &[words, &["--tenant", "acme"]].concat()).stdout;
        let told = String::from_utf8(told).unwrap();
        assert!(told.contains("contact-connected"), "{words:?}: {told}");
        assert!(!["zed", "beta", "wholesale"].iter().any(|it| told.contains(it)), "{told}");
    }
    lab.end();
}

// Goal: why an agent did not get a contact that has ended does not change with their capacity.
#[tokio::test(flavor = "multi_thread")]
async fn the_past_is_not_judged_by_today() {
    let lab = Lab::start().await;
    for words in [
        "queue put support",
        "queue number tickets --queue support",
        "agent put bruno --site fra --queue support",
    ] {
        tandem(&lab, words);
    }
    let added = tandem(&lab, "contact add --to tickets --channel task");
    let id = added["id"].as_str().unwrap();
    tandem(&lab, &format!("contact end {id}"));
    for capacity in ["task=1", "task=0"] {
        tandem(&lab, &format!("agent set bruno --capacity {capacity}"));
        let told = tandem(&lab, &format!("explain {id} --agent bruno"));
        assert_eq!(told["agents"][0]["why"], "logged-out", "{capacity}");
    }
    lab.end();
}
