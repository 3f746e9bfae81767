//! People sign in at their desk, with a password and a one-time code.

use std::{
    io::{BufRead, BufReader, Write},
    time::SystemTime,
};

use serde_json::json;

use super::{at_desk, call, operator, said, start, typing};
use crate::support::Lab;

const PASSWORD: &str = "three plain words";

fn put_ada(lab: &Lab) {
    let file = lab.cluster.plan().dir.join("ada.password");
    std::fs::write(&file, PASSWORD).unwrap();
    operator(lab, &format!("user put ada --role supervisor --password-file {}", file.display()));
}

/// The code that an app shows, so many steps of 30 s from now.
fn code(key: &str, steps: u64) -> String {
    let key = totp_rs::Secret::try_from_base32(key).unwrap().to_vec();
    let now_s = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
    totp_rs::Builder::new()
        .with_secret(key)
        .build()
        .unwrap()
        .generate(now_s + 30 * steps)
        .to_string()
}

// Goal: a user signs in without a certificate, and may do what their role says. The session outlives its node. With a second
// factor, the password alone opens nothing, and a code counts once.
#[tokio::test(flavor = "multi_thread")]
async fn a_user_signs_in() {
    let mut lab = start().await;
    put_ada(&lab);
    let run = |lab: &Lab, node, words: &str, typed: &str| {
        let output = typing(at_desk(lab, node, words), typed);
        (output.status.code().unwrap(), said(&output))
    };
    assert!(run(&lab, 0, "queue list", "").1.contains("tandem login"));
    assert_eq!(run(&lab, 0, "login ada", "three wrong words\n").0, 4);
    assert_eq!(run(&lab, 0, "login Ada", &format!("{PASSWORD}\n")).0, 0);
    lab.cluster.kill_node(0).unwrap();
    lab.until_lost(1).await;
    assert_eq!(run(&lab, 1, "site weight fra 50", "").0, 0);
    let (status, text) = run(&lab, 1, "queue put sales", "");
    assert!(status == 4 && text.contains("needs the role admin"), "{status}: {text}");

    let mut adding = at_desk(&lab, 1, "user second-factor").spawn().unwrap();
    let mut keyboard = adding.stdin.take().unwrap();
    writeln!(keyboard, "{PASSWORD}").unwrap();
    let mut shown = BufReader::new(adding.stderr.take().unwrap()).lines().map(Result::unwrap);
    let key = shown
        .find_map(|line| Some(line.split_once("secret=")?.1.split('&').next()?.to_owned()))
        .unwrap();
    writeln!(keyboard, "{}", code(&key, 0)).unwrap();
    assert!(adding.wait().unwrap().success());
    assert_eq!(run(&lab, 1, "logout", "").0, 0);
    assert_ne!(run(&lab, 1, "whoami", "").0, 0);

    let (_, half) =
        call(&lab, 2, "Sessions/SignIn", "", json!({"name": "ada", "password": PASSWORD})).await;
    assert_eq!((&half["needs_code"], &half["token"]), (&json!(true), &json!("")));
    let typed = format!("{PASSWORD}\n{}\n", code(&key, 1));
    assert_eq!(run(&lab, 1, "login ada", &typed).0, 0);
    assert_ne!(run(&lab, 2, "login ada", &typed).0, 0, "a code counts once, at any node");
    assert!(run(&lab, 2, "whoami", "").1.contains("user ada"));
    operator(&lab, "user remove ada");
    assert_eq!(run(&lab, 1, "site list", "").0, 4);
    lab.end();
}

// Goal: who guesses is stopped after a few tries, and does not lock the user out elsewhere. Hundreds of tries are summed up
// in a few records of the audit.
#[tokio::test(flavor = "multi_thread")]
async fn guessing_is_limited_and_summed_up() {
    const TRIES: u64 = 300;
    let lab = start().await;
    put_ada(&lab);
    let from = |site| lab.cluster.web(0, Some(lab.cluster.sip(site).ip())).unwrap();
    let (stranger, mut statuses) = (from(1), Vec::new());
    for number in 0..TRIES {
        let request = json!({"name": "ada", "password": format!("guess number {number}")});
        statuses.push(stranger.post("Sessions/SignIn", "", &request).await.unwrap().0);
    }
    assert_eq!(statuses[..7], [401, 401, 401, 401, 401, 429, 429]);
    let right = json!({"name": "ada", "password": PASSWORD});
    assert_eq!(stranger.post("Sessions/SignIn", "", &right).await.unwrap().0, 429);
    assert_eq!(from(2).post("Sessions/SignIn", "", &right).await.unwrap().0, 200);
    let refusals = || {
        let records = operator(&lab, "audit")["records"].as_array().unwrap().clone();
        records.into_iter().filter(|record| record["outcome"] == "refused").collect::<Vec<_>>()
    };
    lab.cluster.until("the refusals are noted", async || Ok(!refusals().is_empty())).await.unwrap();
    let noted = refusals();
    assert!(
        noted.len() <= 4 && noted.iter().any(|record| record["count"].as_u64() > Some(1)),
        "{noted:#?}"
    );
    assert!(!format!("{noted:?}").contains("guess number"));
    lab.end();
}
