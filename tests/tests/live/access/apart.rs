//! What is planted in one tenant is searched for in all that another can read.

use std::fs;

use http_body_util::BodyExt;
use prost_reflect::Kind;
use serde_json::{Value, json};

use super::{at_desk, call, calls, operator, said, start, token, typing};
use crate::support::{Center, Lab, files, get};

/// It is part of every name of the tenant that is searched for, and of a trunk's.
const PLANTED: &str = "zebra";
const CALLER: &str = "+441632960777";
const SECRET: &str = "correct-horse-battery";
const RIGHTS: &str = "--right caller-numbers --right recordings";

/// Gives a tenant one thing of each kind, all with its name, and returns its secrets.
fn furnish(lab: &Lab, tenant: &str) -> Vec<String> {
    let file = lab.file("secret");
    fs::write(&file, SECRET).unwrap();
    let (file, of) = (file.display(), |words: &str| {
        operator(lab, &format!("{words} --tenant {tenant}").replace('@', tenant))
    });
    operator(lab, &format!("tenant put {tenant}"));
    for words in [
        "queue put @ --requirement @",
        "queue put @-idle",
        "queue number @ --queue @",
        &format!(
            "agent put @ --site lon --queue @ --skill @=3 --capacity chat=1 --password-file {file}"
        ),
        "agent login @",
        "phone put @-desk --site lon",
        &format!("user put @ --role supervisor --password-file {file}"),
        &format!("host put @.example --token-file {file}"),
        "contact add --to @ --channel chat --from @",
    ] {
        of(words);
    }
    // Nothing listens there.
    let hook = of(&format!("webhook put @ --url http://{}:9/@", lab.cluster.sip(0).ip()));
    let ended = of("contact add --to @ --channel task --from @")["id"].as_str().unwrap().to_owned();
    of(&format!("contact end {ended}"));
    of(&format!("contact outcome {ended} @ --note @"));
    let token = token(lab, &format!("{tenant} --role admin --tenant {tenant} {RIGHTS}"));
    vec![token, hook["secret"].as_str().unwrap().to_owned(), SECRET.to_owned()]
}

/// The answers to every call that reads, without a filter, and the whole history of events.
pub(super) async fn all_readable(lab: &Lab, token: &str, agent: &str) -> Vec<(String, String)> {
    let (web, mut answers) = (lab.cluster.web(1, None).unwrap(), Vec::new());
    for (name, method) in calls() {
        if method.is_server_streaming() && name != "Events/Watch" {
            // These never end, and their first message has everything.
            let request = if name == "Desk/Watch" || name == "Lines/Watch" {
                json!({"agent": agent})
            } else {
                json!({"all_queues": true})
            };
            let first = web.open(&name, token, &request).await.unwrap().into_body().frame().await;
            answers.push((
                String::from_utf8_lossy(&first.unwrap().unwrap().into_data().unwrap()).into_owned(),
                name,
            ));
            continue;
        }
        let request = if method.is_server_streaming() {
            json!({"start": "EVENT_START_OLDEST", "end": "EVENT_END_NOW", "caller_numbers": "CALLER_NUMBERS_SHOWN"})
        } else if name == "Statistics/Report" {
            json!({"subject": "tenant"})
        } else if name == "Desk/Directory" || name == "Desk/Choices" {
            json!({})
        } else if method.input().get_field_by_name("consistency").is_some() {
            json!({"consistency": "CONSISTENCY_LINEARIZABLE"})
        } else if name.contains("Preview") || name.contains("WhoAmI") || name.contains("Plan") {
            json!({})
        } else {
            continue;
        };
        answers.push((web.post(&name, token, &request).await.unwrap().1, name));
    }
    answers
}

// Goal (X1, X2): a tenant's administrator with all rights finds no name, number or secret of another tenant in any answer,
// and changes nothing there by naming its things. Nobody finds a secret in an answer, a metric, a log or on a disk.
#[tokio::test(flavor = "multi_thread")]
async fn tenants_are_apart() {
    let center = Center::open(start().await).await;
    let lab = &center.lab;
    let (theirs, own) = (furnish(lab, PLANTED), furnish(lab, "acme"));
    operator(lab, &format!("trunk put {PLANTED} --accept-from 192.0.2.77"));
    operator(lab, &format!("callers add {PLANTED} {CALLER} --tenant {PLANTED}"));
    let caller = center.welcome(PLANTED, CALLER).await;

    let shows = |answers: &[(String, String)], what: &str| -> Vec<String> {
        answers
            .iter()
            .filter(|(text, _)| text.contains(what))
            .map(|(_, name)| name.clone())
            .collect()
    };
    let (by_owner, by_other) =
        (all_readable(lab, &theirs[0], PLANTED).await, all_readable(lab, &own[0], "acme").await);
    assert!(
        shows(&by_owner, PLANTED).len() > 12 && !shows(&by_owner, CALLER).is_empty(),
        "the search finds nothing"
    );
    for planted in [PLANTED, CALLER, "192.0.2.77"] {
        assert_eq!(shows(&by_other, planted), [""; 0], "{planted}");
    }
    // A browser must know the relays at which it can open its lines.
    assert_eq!(shows(&by_other, "lon-1"), ["Lines/Watch"]);

    let state = || {
        let of = |words| operator(lab, &format!("{words} --tenant {PLANTED}"));
        let contacts = of("contact list")["contacts"].as_array().unwrap().clone();
        let places: Vec<_> =
            contacts.iter().map(|it| json!([it["id"], it["queue"], it["priority"]])).collect();
        let kept = [
            &of("config export")["document"],
            &of("user list")["users"],
            &of("token list")["tokens"],
        ]
        .map(Value::clone);
        (
            places,
            kept,
            of("webhook list")["webhooks"][0]["url"].clone(),
            of("agent list")["agents"][0]["login"].clone(),
        )
    };
    let before = state();
    for (name, method) in calls().into_iter().filter(|(_, method)| !method.is_server_streaming()) {
        let texts = method
            .input()
            .fields()
            .filter(|field| field.kind() == Kind::String && !field.is_list())
            .collect::<Vec<_>>();
        let value = |field: &str| match field {
            "id" => Some(before.0[0][0].clone()),
            "name" | "queue" | "agent" | "number" | "list" | "to" | "flow" | "object" => {
                Some(PLANTED.into())
            }
            _ => None,
        };
        let request = texts
            .iter()
            .filter_map(|field| Some((field.name().to_owned(), value(field.name())?)))
            .collect();
        let (_, answer) = call(lab, 1, &name, &own[0], Value::Object(request)).await;
        let text = answer.to_string();
        assert!(
            !text.contains("zebra-") && !text.contains("zebra.") && !text.contains(CALLER),
            "{name}: {text}"
        );
    }
    assert_eq!(state(), before);

    let everything = token(lab, &format!("root --role admin {RIGHTS}"));
    let mut places = all_readable(lab, &everything, PLANTED).await;
    places.push((get(lab.cluster.metrics(0), "/metrics").unwrap().1, "metrics".to_owned()));
    operator(lab, "cluster backup monday");
    for file in lab.cluster.places().iter().flat_map(|place| files(&place.dir)) {
        // The store deletes files at any time.
        places.push((
            String::from_utf8_lossy(&fs::read(&file).unwrap_or_default()).into_owned(),
            file.display().to_string(),
        ));
    }
    for secret in theirs.iter().chain([&everything]) {
        assert_eq!(shows(&places, secret), [""; 0], "{secret}");
    }
    assert!(
        !operator(lab, "audit").to_string().contains(CALLER),
        "the audit holds no callers' numbers"
    );
    center.leave(&caller).await;
    center.close().await;
}

// Goal: commands that make further calls of their own work with a tenant's credential too.
#[tokio::test(flavor = "multi_thread")]
async fn a_tenant_manages_itself() {
    let lab = start().await;
    let own = furnish(&lab, "acme").remove(0);
    let run = |words: &str| {
        let mut command = at_desk(&lab, 1, words);
        command.env("TANDEM_TOKEN", &own).current_dir(&lab.cluster.plan().dir);
        typing(command, "")
    };
    fs::write(lab.file("agents.csv"), "name,site,queues\nzed,fra,acme\n").unwrap();
    fs::write(lab.file("acme.toml"), "[[queue]]\nname = 'night'\n").unwrap();
    for words in [
        "agent import agents.csv --yes",
        "agent export",
        "config apply acme.toml --yes",
        "queue set night --ring 20",
        "stats",
    ] {
        let output = run(words);
        assert!(output.status.success(), "{words}: {}", said(&output));
    }
    let history = said(&run("config history"));
    assert!(
        history.contains("token acme") && history.contains("certificate of the cluster"),
        "{history}"
    );
    assert!(said(&run("queue remove-number acme")).contains("only the cluster's administrator"));
    lab.end();
}
