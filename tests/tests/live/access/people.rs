//! People sign in at their desk, with a password and a one-time code.

use std::{
    io::{BufRead, BufReader, Write},
    time::SystemTime,
};

use serde_json::json;
use tandem_cluster::limits::WRONG_CODES_MAX;

use super::{at_desk, call, operator, outside::command, prepare, said, start, typing};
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
// factor, earlier sessions end, the password alone opens nothing, and a code counts once. Wrong codes lock the user, from
// wherever they come. The tokens that a user has created end with that user, unless they are kept.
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

    let without_code = json!({"name": "ada", "password": PASSWORD});
    let (_, earlier) = call(&lab, 1, "Sessions/SignIn", "", without_code).await;
    let earlier = earlier["token"].as_str().unwrap();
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
    let (status, _) = call(&lab, 1, "Sessions/WhoAmI", earlier, json!({})).await;
    assert_eq!(status, 401, "a session from before the second factor");

    let (_, half) =
        call(&lab, 2, "Sessions/SignIn", "", json!({"name": "ada", "password": PASSWORD})).await;
    assert_eq!((&half["needs_code"], &half["token"]), (&json!(true), &json!("")));
    let typed = format!("{PASSWORD}\n{}\n", code(&key, 1));
    assert_eq!(run(&lab, 1, "login ada", &typed).0, 0);
    assert_ne!(run(&lab, 2, "login ada", &typed).0, 0, "a code counts once, at any node");
    assert!(run(&lab, 2, "whoami", "").1.contains("user ada"));

    let guess = json!({"name": "ada", "password": PASSWORD, "code": "0"});
    for host in 1..=u8::try_from(WRONG_CODES_MAX).unwrap() {
        let (node, from) = (1 + usize::from(host % 2), lab.address(7, host, 0).ip());
        let guesser = lab.cluster.web(node, Some(from)).unwrap();
        assert_eq!(guesser.post("Sessions/SignIn", "", &guess).await.unwrap().0, 401);
    }
    let (_, refusal) = call(&lab, 1, "Sessions/SignIn", "", guess).await;
    assert_eq!(refusal["reason"], "user_locked", "{refusal}");
    operator(&lab, "user remove ada");
    assert_eq!(run(&lab, 1, "site list", "").0, 4);
    tokens_end_with_their_creator(&lab);
    lab.end();
}

/// Two administrators create a token each, and only one is removed with `--keep-tokens`.
fn tokens_end_with_their_creator(lab: &Lab) {
    let file = lab.cluster.plan().dir.join("ada.password");
    for name in ["bea", "cy"] {
        operator(lab, &format!("user put {name} --role admin --password-file {}", file.display()));
        let login = typing(at_desk(lab, 1, &format!("login {name}")), &format!("{PASSWORD}\n"));
        assert!(login.status.success(), "{}", said(&login));
        let words = format!("token create of-{name} --role viewer");
        let made = at_desk(lab, 1, &words).output().unwrap();
        assert!(made.status.success(), "{}", said(&made));
    }
    for (words, named, fate) in [
        (&["user", "remove", "bea", "--keep-tokens"][..], "of-bea", "still work"),
        (&["user", "remove", "cy"][..], "of-cy", "now revoked"),
    ] {
        let text = said(&lab.tandem(&[1], words));
        assert!(text.contains(named) && text.contains(fate), "{text}");
    }
    let listed = operator(lab, "token list");
    let tokens = listed["tokens"].as_array().unwrap();
    let find = |name: &str| tokens.iter().find(|token| token["name"] == name);
    assert!(find("of-bea").is_some_and(|token| token["creator_removed"] == true), "{listed}");
    assert!(find("of-cy").is_none(), "{listed}");
}

/// The head of the answer to a sign-in that a proxy at 127.0.0.1 passes on for this client.
fn sign_in_by_proxy(lab: &Lab, client: &str, password: &str) -> String {
    let mut curl = command(lab, "curl");
    curl.args(["-sS", "--interface", "127.0.0.1", "--cacert", "certs/ca.pem"]);
    curl.args(["--dump-header", "-", "--output", "/dev/null"]);
    curl.args(["--header", "content-type: application/json"]);
    curl.arg("--header").arg(format!("x-forwarded-for: {client}"));
    curl.arg("--data").arg(json!({"name": "ada", "password": password}).to_string());
    curl.arg(format!("{}/tandem.api.v1.Sessions/SignIn", lab.cluster.web_url(0)));
    said(&curl.output().unwrap())
}

// Goal: who guesses is stopped after a few tries, and does not lock the user out elsewhere, nor behind the same proxy.
// Hundreds of tries are summed up in a few records of the audit. Browsers are told to stay with HTTPS.
#[tokio::test(flavor = "multi_thread")]
async fn guessing_is_limited_and_summed_up() {
    const TRIES: u64 = 300;
    let lab = prepare();
    lab.put("web", "trusted_proxies = ['127.0.0.1']\nhsts_s = 600");
    let lab = lab.found().await;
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

    for _ in 0..5 {
        let head = sign_in_by_proxy(&lab, "192.0.2.1", "three wrong words");
        assert_eq!(head.split(' ').nth(1), Some("401"), "{head}");
    }
    let head = sign_in_by_proxy(&lab, "192.0.2.2", PASSWORD);
    assert_eq!(head.split(' ').nth(1), Some("200"), "{head}");
    assert!(head.contains("strict-transport-security: max-age=600"), "{head}");
    lab.end();
}
