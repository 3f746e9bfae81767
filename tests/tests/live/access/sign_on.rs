//! Sign-on with a real identity provider, npm's `oidc-provider`. curl plays the browser.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
};

use serde_json::json;

use super::{
    at_desk, call, operator,
    outside::{Running, command},
    prepare, said,
};
use crate::support::{Lab, installed, programs};

const HOSTS: [&str; 3] = ["lon.center.test", "fra.center.test", "mil.center.test"];
/// It has signs that HTTP Basic must escape (RFC 6749 section 2.3.1).
const SECRET: &str = "a secret: 100% +/=";

pub(crate) async fn provider(lab: &Lab, issuer: &str) -> Running {
    let redirects = HOSTS.map(|host| format!("https://{host}:7443/sign-on/callback")).join(" ");
    let mut node = command(lab, "node");
    node.current_dir(installed("node")).args([
        "--input-type=module",
        "--eval",
        include_str!("provider.mjs"),
    ]);
    node.envs([("ISSUER", issuer), ("REDIRECTS", &redirects), ("SECRET", SECRET)]);
    Running::start(lab, "provider", &mut node).ready(lab).await
}

/// Follows an address as a person's browser does: the page at which it ends, and in the last line that page's address.
fn browse(lab: &Lab, url: &str, person: &str) -> Vec<String> {
    let mut curl = command(lab, "curl");
    curl.args([
        "-sSL",
        "--cookie",
        "",
        "--cacert",
        "certs/ca.pem",
        "--write-out",
        "%{url_effective}",
        url,
    ]);
    for (node, host) in HOSTS.iter().enumerate() {
        curl.args(["--resolve", &format!("{host}:7443:{}", lab.cluster.sip(node).ip())]);
    }
    said(&curl.args(["--header", &format!("X-Person: {person}")]).output().unwrap())
        .lines()
        .map(str::to_owned)
        .collect()
}

/// Signs on as the console does, and says as whom.
async fn sign_on_as_console(lab: &Lab, node: usize, person: &str) -> serde_json::Value {
    let (_, begun) =
        call(lab, node, "Sessions/BeginSignOn", "", json!({"for_console": true})).await;
    let page = browse(lab, begun["url"].as_str().unwrap(), person);
    let code = page
        .last()
        .unwrap()
        .strip_prefix(&format!("https://{}:7443/#/signed-on?code=", HOSTS[node]));
    let request =
        json!({"ticket": begun["ticket"], "code": code.unwrap_or_else(|| panic!("{page:?}"))});
    call(lab, node, "Sessions/FinishSignOn", "", request).await.1["identity"]["name"].clone()
}

/// `tandem login --sso` at a node: what it says in the end.
fn sign_on(lab: &Lab, node: usize, person: &str) -> String {
    let mut login = at_desk(lab, node, "login --sso").spawn().unwrap();
    let mut notes = BufReader::new(login.stderr.take().unwrap()).lines().map(Result::unwrap);
    let url = notes.find(|line| line.starts_with("http")).unwrap();
    let page = browse(lab, &url, person);
    assert!(
        page.len() == 4 && page[3].starts_with(&format!("https://{}:7443/", HOSTS[node])),
        "{page:?}"
    );
    writeln!(login.stdin.take().unwrap(), "{}", page[2]).unwrap();
    notes.collect::<String>() + &said(&login.wait_with_output().unwrap())
}

// Goal: people sign on at three nodes with different host names, and get the role of their group, or none. It goes on after
// the provider has changed its keys. The certificate with those names is taken without a restart. After a sign-out, the
// provider is told to ask who is there.
#[tokio::test(flavor = "multi_thread")]
async fn people_sign_on_at_any_node() {
    let mut lab = prepare();
    for (node, host) in HOSTS.iter().enumerate() {
        lab.cluster.put_settings(node, "web", &format!("url = \"https://{host}:7443\"")).unwrap();
    }
    lab.cluster.found().await.unwrap();
    let mut renew = command(&lab, programs().join("tandem"));
    renew.args([
        "cluster",
        "certs",
        "--dir",
        "certs",
        "--node",
        "lon-1",
        "--web",
        &lab.cluster.sip(0).ip().to_string(),
    ]);
    assert!(
        renew
            .args(HOSTS.iter().flat_map(|host| ["--web", host]))
            .output()
            .unwrap()
            .status
            .success()
    );
    let is_renewed =
        async || Ok((0..3).all(|node| lab.log(node).contains("has a new certificate")));
    lab.cluster.until("the nodes have the new certificate", is_renewed).await.unwrap();

    let (issuer, secret) =
        (format!("http://{}:8080", lab.cluster.sip(0).ip()), lab.cluster.plan().dir.join("secret"));
    let first = provider(&lab, &issuer).await;
    fs::write(&secret, SECRET).unwrap();
    let set = format!(
        "sign-on set --issuer {issuer} --client-id tandem --client-secret-file {}",
        secret.display()
    );
    let set =
        operator(&lab, &format!("{set} --scope profile --rule admin=staff --rule viewer=guests"));
    assert_eq!(set["redirect_urls"].as_array().unwrap().len(), 3);
    let at_every_node = || {
        for node in 0..3 {
            let text = sign_on(&lab, node, "ada:staff");
            assert!(text.contains("sign-on ada") && text.contains("admin"), "{text}");
        }
    };
    at_every_node();
    drop(first);
    let _with_another_key = provider(&lab, &issuer).await;
    at_every_node();
    assert!(sign_on_as_console(&lab, 0, "ada:staff").await.to_string().contains("sign-on ada"));
    assert!(sign_on(&lab, 1, "bob:guests").contains("viewer"));
    assert!(sign_on(&lab, 1, "eve:others").contains("no rule gives a role"));

    assert!(at_desk(&lab, 1, "logout").output().unwrap().status.success());
    let without_code = at_desk(&lab, 1, "login --sso").output().unwrap();
    assert!(said(&without_code).contains("prompt=login"), "{}", said(&without_code));
    for asks_again in [false, true] {
        let request = json!({"asks_again": asks_again});
        let (_, begun) = call(&lab, 0, "Sessions/BeginSignOn", "", request).await;
        let url = begun["url"].as_str().unwrap();
        let is_told = ["prompt=login", "max_age=0"].map(|parameter| url.contains(parameter));
        assert_eq!(is_told, [asks_again; 2], "{url}");
    }

    // A code is of use only with the ticket of the sign-on that it belongs to, and only once.
    let begin = async || call(&lab, 0, "Sessions/BeginSignOn", "", json!({})).await.1;
    let (own, other) = (begin().await, begin().await);
    for (ticket, expected) in [(&other["ticket"], vec![401]), (&own["ticket"], vec![200, 401])] {
        let code = browse(&lab, own["url"].as_str().unwrap(), "ada:staff").remove(2);
        for status in expected {
            assert_eq!(
                call(&lab, 0, "Sessions/FinishSignOn", "", json!({"ticket": ticket, "code": code}))
                    .await
                    .0,
                status
            );
        }
    }
    lab.end();
}
