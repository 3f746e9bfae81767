//! Opening hours, lists of callers, ringing all, taking a queue out and tenants: said on the command line,
//! heard at phones and by callers.

use std::{collections::BTreeSet, fs, net::SocketAddr};

use serde_json::Value;
use tandem_chaos::center::{self, AgentSetup, PASSWORD, QueueSetup};
use tandem_phone::{AnswerPolicy, EndCause, Phone, PhoneConfig, Server};

use crate::{
    configuration::json,
    support::{Center, Lab, PATIENCE_MS},
};

/// Rings until somebody says what to do.
const RINGS: AnswerPolicy =
    AnswerPolicy::Ring { ring_after_ms: 0, give_up_after_ms: PATIENCE_MS * 2 };

/// Live contacts of a queue in their order.
fn line_of(center: &Center, queue: &str) -> Vec<String> {
    let reply = center.tandem(&["contact", "list", "--queue", queue]);
    let contacts = reply["contacts"].as_array().unwrap().iter();
    contacts.map(|row| row["id"].as_str().unwrap().to_owned()).collect()
}

/// What `queue list` says of a queue: its state, and where its contacts go.
fn state(center: &Center, queue: &str) -> Option<String> {
    let reply = center.tandem(&["queue", "list"]);
    let mut rows = reply["queues"].as_array().unwrap().iter();
    let row = rows.find(|row| row["queue"]["name"] == queue)?;
    Some(row["state"].as_str().unwrap().to_owned())
}

// Goal: a queue whose calendar is closed refuses callers with 480, or sends them where it is said; it opens with
// the calendar, at once; whoever waits when it closes leaves if that is the rule. A calendar in use stays.
#[tokio::test(flavor = "multi_thread")]
async fn a_calendar_closes_a_queue() {
    let center = Center::open(Lab::start().await).await;
    let never = ["calendar", "put", "office", "--zone", "Europe/Berlin", "--hours"];
    let shut = [&never[..], &["mon 09:00-17:00", "--except", "2000-01-03 10:00-11:00"]].concat();
    // Only a day that is long gone is open.
    let file = center.lab.file("office.txt");
    fs::write(&file, "zone Europe/Berlin\n2000-01-03 09:00-17:00   # once\n").unwrap();
    let closed = ["calendar", "put", "office", "--file", file.to_str().unwrap()];
    let opened =
        ["calendar", "put", "office", "--zone", "Europe/Berlin", "--hours", "mon-sun 00:00-24:00"];
    center.tandem(&shut);
    center.tandem(&closed);
    center.tandem(&["queue", "put", "night"]);
    center.tandem(&["queue", "put", "day", "--hours", "office", "--leave-at-close"]);
    center.tandem(&["queue", "number", "8100", "--queue", "day"]);
    center
        .until_shows("the hours count", true, async || {
            Ok(state(&center, "day").as_deref() == Some("closed"))
        })
        .await;
    let office = center.tandem(&["calendar", "show", "office"]);
    assert_eq!((&office["open"], &office["queues"]), (&false.into(), &vec!["day"].into()));
    assert!(office["source"].as_str().unwrap().contains("# once"));
    assert_eq!(center.turned_away("8100", "+441632960001").await, 480);

    center.tandem(&opened);
    assert_eq!(state(&center, "day").as_deref(), Some("open"));
    let caller = center.welcome("8100", "+441632960002").await;
    assert_eq!(line_of(&center, "day").len(), 1);
    center.tandem(&closed);
    let ended = caller.wait_ended(PATIENCE_MS).await.unwrap().end;
    assert!(matches!(ended, Some(EndCause::HungUpThere { .. })), "{ended:?}");

    let overflow = ["--hours", "office", "--overflow", "closed=night"];
    center.tandem(&[&["queue", "put", "day"][..], &overflow].concat());
    let caller = center.welcome("8100", "+441632960003").await;
    assert_eq!((line_of(&center, "day").len(), line_of(&center, "night").len()), (0, 1));
    center.leave(&caller).await;

    for (words, part) in [
        (&["calendar", "remove", "office"][..], "queue day still uses calendar office"),
        (&["queue", "put", "day", "--hours", "nothing"], "no calendar nothing"),
        (&["calendar", "show", "nothing"], "no calendar nothing"),
        (
            &["calendar", "put", "x", "--zone", "Mars/Olympus", "--hours", "mon 09:00-10:00"],
            "Mars/Olympus",
        ),
        (&["calendar", "put", "x", "--zone", "UTC", "--hours", "mon 9-10"], "09:00-17:30"),
    ] {
        let (code, said) = center.refused(words);
        assert!(code == Some(1) && said.contains(part), "{words:?}: {said}");
    }
    center.tandem(&["queue", "put", "day"]);
    center.tandem(&["calendar", "remove", "office"]);
    assert_eq!(center.tandem(&["calendar", "list"])["calendars"], Value::Array(Vec::new()));
    center.close().await;
}

/// Registers a phone that rings until it is told to answer.
async fn phone(center: &Center, user: &str, site: usize, port: u16) -> Phone {
    let node = center.lab.cluster.sip(site);
    let listen = SocketAddr::new(node.ip(), port);
    let config = PhoneConfig {
        domain: Some("tandem".to_owned()),
        ..PhoneConfig::new(user, user, listen)
            .registering(PASSWORD, vec![Server::udp(node)])
            .with_policy(RINGS)
    };
    let phone = center.world.phone(config).await.unwrap();
    phone.wait_registered(PATIENCE_MS).await.unwrap();
    phone
}

// Goal: a queue that rings all lets the phones of two sites ring at once; the caller talks with the one who
// answers, the other phone is cancelled, and its agent stays ready.
#[tokio::test(flavor = "multi_thread")]
async fn all_ring_and_one_has_the_caller() {
    let center = Center::open(Lab::start().await).await;
    let agent = |name: &str, site| AgentSetup {
        name: name.to_owned(),
        site,
        skills: Vec::new(),
        queues: vec!["alarm".to_owned()],
    };
    let agents = [agent("amy", 0), agent("bob", 1)];
    let queue = QueueSetup::new("alarm", "8300", "");
    center::configure(&center.lab.cluster, &[queue], &agents).await.unwrap();
    center.tandem(&["queue", "put", "alarm", "--strategy", "ring-all", "--ring", "60"]);
    let phones = [phone(&center, "amy", 0, 6_001).await, phone(&center, "bob", 1, 6_001).await];
    center::log_in(&center.lab.cluster, &agents).await.unwrap();

    let caller = center.welcome("8300", "+441632960001").await;
    let (amy, bob) =
        tokio::join!(phones[0].wait_call(PATIENCE_MS), phones[1].wait_call(PATIENCE_MS));
    let (amy, bob) = (amy.unwrap(), bob.unwrap());
    bob.answer().await.unwrap();
    bob.wait_hears_more(caller.sender_tag(), 10, PATIENCE_MS).await.unwrap();
    let lost = amy.wait_ended(PATIENCE_MS).await.unwrap();
    assert!(lost.answered_us.is_none(), "amy's phone only rang");
    // RFC 3326: a phone that is told so shows no missed call.
    let told = matches!(
        &lost.end,
        Some(EndCause::CancelledThere { reason: Some(reason) }) if reason.contains("cause=200")
    );
    assert!(told, "{:?}", lost.end);
    let work = || center.tandem(&["agent", "list", "amy"])["agents"][0]["work"].clone();
    center.until_shows("amy is ready", true, async || Ok(work() == "ready")).await;
    center.leave(&caller).await;
    bob.wait_ended(PATIENCE_MS).await.unwrap();

    let figures = |agent: &str| center.tandem(&["stats", "--agent", agent])["agents"][0].clone();
    assert_eq!(figures("amy")["missed"].to_string().trim_matches('"'), "0");
    assert_eq!(figures("bob")["answered"].to_string().trim_matches('"'), "1");
    assert_eq!(center.tandem(&["stats", "--agents"])["agents"].as_array().unwrap().len(), 2);
    center.close().await;
}

// Goal: a queue with callers in it is taken out: without a person to ask nothing happens, with --yes they wait
// in the other queue in their order, its number leads there, and the queue is gone.
#[tokio::test(flavor = "multi_thread")]
async fn a_queue_is_taken_out() {
    let center = Center::open(Lab::start().await).await;
    for queue in ["old", "new"] {
        center.tandem(&["queue", "put", queue]);
    }
    center.tandem(&["queue", "number", "8400", "--queue", "old"]);
    let mut calls = Vec::new();
    for caller in 0..3 {
        calls.push(center.welcome("8400", &format!("+44163296000{caller}")).await);
    }
    let before = line_of(&center, "old");
    assert_eq!(before.len(), 3);

    let retire = ["queue", "retire", "old", "--to", "new"];
    let (code, said) = center.refused(&retire);
    assert_eq!(code, Some(1));
    for part in ["3 contacts that wait go to new", "lead to new: 8400", "--yes"] {
        assert!(said.contains(part), "{said}");
    }
    assert_eq!(line_of(&center, "old"), before, "nothing has happened");
    let (_, said) = center.refused(&["queue", "retire", "old", "--to", "old", "--yes"]);
    assert!(said.contains("cannot send contacts to itself"), "{said}");

    center.tandem(&[&retire[..], &["--yes"]].concat());
    center
        .until_shows("the queue is gone", true, async || Ok(state(&center, "old").is_none()))
        .await;
    assert_eq!(line_of(&center, "new"), before, "everybody keeps the place");
    calls.push(center.welcome("8400", "+441632960009").await);
    assert_eq!(line_of(&center, "new").len(), 4);
    for call in &calls {
        assert_eq!(call.report().await.unwrap().ended_us, None, "nobody was hung up");
        center.leave(call).await;
    }
    center.close().await;
}

// Goal: while a caller waits, nobody takes the last agent away by a plan unless they insist, and is told whom it
// would leave; undoing the plan leaves a weight that was set since. The skill that the caller needs cannot be
// removed without a word on them; replaced by another one, they go to an agent who has that.
#[tokio::test(flavor = "multi_thread")]
async fn nobody_is_left_with_nobody() {
    let center = Center::open(Lab::start().await).await;
    let agent = |name: &str, skill: &str, level| AgentSetup {
        name: name.to_owned(),
        site: 0,
        skills: vec![(skill.to_owned(), level)],
        queues: vec!["spain".to_owned()],
    };
    let agents = [agent("ana", "spansh", 5), agent("eva", "spanish", 4)];
    let queue = QueueSetup::new("spain", "8600", "spansh >= 3");
    center::configure(&center.lab.cluster, &[queue], &agents).await.unwrap();
    // Who has no phone is not at work, and serves nobody.
    let _phones = [phone(&center, "ana", 0, 6_001).await, phone(&center, "eva", 0, 6_002).await];
    for agent in &agents {
        center.tandem(&["agent", "login", &agent.name, "--not-ready", "training"]);
    }
    let call = center.welcome("8600", "+441632960001").await;
    let waiting = line_of(&center, "spain");

    let plan = ["rebalance", "apply", "--agent", "ana=-spain", "--weight", "fra=50"];
    let (code, said) = center.refused(&[&plan[..], &["--yes"]].concat());
    assert_eq!(code, Some(1));
    for part in ["nobody could serve in spain: 1 waiting", "8600", "--strand"] {
        assert!(said.contains(part), "{said}");
    }
    let (_, said) = center.refused(&[&plan[..], &["--strand"]].concat());
    assert!(said.contains("add --yes"), "{said}");
    let begun = center.tandem(&[&plan[..], &["--strand", "--yes"]].concat());
    center.tandem(&["site", "weight", "fra", "70"]);
    let undone = center.tandem(&["rebalance", "undo", &begun["plan"].to_string()]);
    assert_eq!(undone["left_sites"], serde_json::json!(["fra"]));
    let sites = center.tandem(&["site", "list"]);
    let fra = sites["sites"].as_array().unwrap().iter().find(|row| row["name"] == "fra").unwrap();
    assert_eq!(fra["weight"], 70);

    let (code, said) = center.refused(&["skill", "remove", "spansh"]);
    assert_eq!(code, Some(1));
    assert!(said.contains("queue spain, agent ana") && said.contains("--replace"), "{said}");
    center.tandem(&["skill", "remove", "spansh", "--replace", "spanish", "--yes"]);
    let skills = center.tandem(&["skill", "list"]);
    let named = |row: &Value| row["name"].as_str().unwrap().to_owned();
    let names: Vec<String> = skills["skills"].as_array().unwrap().iter().map(named).collect();
    assert_eq!(names, ["spanish"]);
    assert_eq!(
        (&skills["skills"][0]["agents"], &skills["skills"][0]["waiting"]),
        (&2.into(), &1.into())
    );
    assert_eq!(line_of(&center, "spain"), waiting, "the caller keeps the place");
    let explained = center.tandem(&["explain", &waiting[0]]);
    assert!(!explained.to_string().contains("lacks"), "both could serve: {explained}");
    center.leave(&call).await;
    center.close().await;
}

// Goal: a supervisor holds, consults, joins and transfers by commands, and sees each stage. A caller is listed once they
// are held for longer than their queue allows. Holds, consultation and transfer are among the events.
#[tokio::test(flavor = "multi_thread")]
async fn a_supervisor_follows_a_transfer() {
    let center = Center::open(Lab::start().await).await;
    let agent = |name: &str| AgentSetup {
        name: name.to_owned(),
        site: 0,
        skills: Vec::new(),
        queues: vec!["sales".to_owned()],
    };
    let (queue, agents) = (QueueSetup::new("sales", "8700", ""), [agent("amy"), agent("bob")]);
    center::configure(&center.lab.cluster, &[queue], &agents).await.unwrap();
    center.tandem(&["queue", "set", "sales", "--ring", "60"]);
    center.tandem(&["agent", "set", "bob", "--number", "42"]);
    let phones = [phone(&center, "amy", 0, 6_001).await, phone(&center, "bob", 0, 6_002).await];
    center.tandem(&["agent", "login", "amy"]);
    let caller = center.welcome("8700", "+441632960001").await;
    let amy = phones[0].wait_call(PATIENCE_MS).await.unwrap();
    amy.answer().await.unwrap();
    amy.wait_hears_more(caller.sender_tag(), 10, PATIENCE_MS).await.unwrap();
    let id = line_of(&center, "sales").remove(0);
    let text = |words: &[&str]| String::from_utf8(center.lab.tandem(&[1], words).stdout).unwrap();
    let listed = |part: &str| text(&["contact", "list"]).contains(part);
    let too_long = || text(&["contact", "list", "--held-too-long"]).contains(&id);

    assert!(center.refused(&["contact", "transfer", &id]).1.contains("consults nobody"));
    let (_, said) = center.refused(&["contact", "transfer", &id, "--number", "+441632960009"]);
    assert!(said.contains("--outside-number"), "{said}");
    center.tandem(&["contact", "hold", &id]);
    assert!(listed("on hold") && !too_long());
    center.tandem(&["queue", "set", "sales", "--hold-max", "1"]);
    center.until_shows("the caller is held too long", true, async || Ok(too_long())).await;
    center.tandem(&["contact", "resume", &id]);
    assert!(!listed("on hold") && !too_long());

    center.tandem(&["contact", "consult", &id, "--number", "42"]);
    assert!(listed("consulting bob (ringing)"));
    let bob = phones[1].wait_call(PATIENCE_MS).await.unwrap();
    bob.answer().await.unwrap();
    bob.wait_hears_more(amy.sender_tag(), 10, PATIENCE_MS).await.unwrap();
    center.tandem(&["contact", "join", &id]);
    assert!(text(&["explain", &id]).contains("three-way with bob;"));
    assert_eq!(center.tandem(&["contact", "show", &id])["conversation"]["state"], "three-way");
    center.tandem(&["contact", "transfer", &id]);
    amy.wait_ended(PATIENCE_MS).await.unwrap();
    let shown = center.tandem(&["contact", "show", &id]);
    assert_eq!((&shown["agent"], &shown["conversation"]), (&"bob".into(), &Value::Null));
    let events = ["events", "--until-now", "--agent", "bob", "--kind", "contact-transferred"];
    let told = text(&events);
    assert!(told.contains("sales amy to bob"), "{told}");
    let kinds = "hold-begun,hold-ended,consultation-begun,consultation-answered,consultation-joined,\
                 consultation-ended";
    let told = text(&["events", "--until-now", "--kind", kinds]);
    let steps: Vec<&str> = told.lines().filter_map(|line| line.split_whitespace().nth(2)).collect();
    assert_eq!(
        steps.join(" "),
        "hold-begun hold-ended hold-begun consultation-begun consultation-answered hold-ended \
         consultation-joined consultation-ended"
    );
    assert_eq!(told.matches("sales amy to bob").count(), 4, "{told}");
    center.leave(&caller).await;
    bob.wait_ended(PATIENCE_MS).await.unwrap();
    center.close().await;
}

/// The commands that show or change one thing, or list all: what they ask for stands at `{}`.
const ONE: &[&[&str]] = &[
    &["agent", "list", "{agent}"],
    &["agent", "ready", "{agent}"],
    &["agent", "logout", "{agent}"],
    &["agent", "remove", "{agent}"],
    &["agent", "release", "{agent}"],
    &["stats", "--agent", "{agent}"],
    &["stats", "--queue", "{queue}"],
    &["contact", "list", "--queue", "{queue}"],
    &["queue", "remove", "{queue}"],
    &["queue", "retire", "{queue}", "--yes"],
    &["queue", "number", "8999", "--queue", "{queue}"],
    &["queue", "remove-number", "{number}"],
    &["calendar", "show", "{calendar}"],
    &["calendar", "remove", "{calendar}"],
    &["callers", "show", "{list}"],
    &["skill", "list", "{skill}"],
    &["skill", "remove", "{skill}", "--drop", "--yes"],
    &["contact", "show", "{contact}"],
    &["explain", "{contact}"],
    &["contact", "end", "{contact}"],
    &["contact", "priority", "{contact}", "3"],
    &["contact", "place", "{contact}", "--front"],
    &["contact", "callback", "{contact}", "--to", "+441632960009"],
    &["contact", "hold", "{contact}"],
    &["contact", "transfer", "{contact}", "--number", "+441632960009"],
    &["phone", "show", "{phone}"],
    &["phone", "set", "{phone}", "--site", "fra"],
    &["phone", "seat", "{phone}", "--nobody"],
    &["phone", "remove", "{phone}"],
];
const ALL: &[&[&str]] = &[
    &["phone", "list"],
    &["agent", "list"],
    &["queue", "list"],
    &["queue", "numbers"],
    &["contact", "list"],
    &["calendar", "list"],
    &["callers", "list"],
    &["callers", "export"],
    &["skill", "list"],
    &["rebalance", "status"],
    &["rebalance", "preview", "--weight", "lon=50"],
    &["stats"],
    &["stats", "--agents"],
];

// Goal: of two tenants, each is served by its own agent at its own number, and no command shows or changes
// anything of the other: one thing of theirs is answered as one that never was, in lists there is no trace.
#[tokio::test(flavor = "multi_thread")]
async fn tenants_see_nothing_of_each_other() {
    let center = Center::open(Lab::start().await).await;
    let file = center.lab.file("password");
    fs::write(&file, PASSWORD).unwrap();
    let mut waiting = Vec::new();
    let mut phones = Vec::new();
    for (index, tenant) in ["acme", "bolt"].into_iter().enumerate() {
        center.tandem(&["tenant", "put", tenant, "--queues", "1", "--contacts", "2"]);
        let of = |words: &[&str]| center.tandem(&[words, &["--tenant", tenant]].concat());
        let thing = |what: &str| format!("{tenant}-{what}");
        let (sales, agent, office) = (thing("sales"), thing("amy"), thing("office"));
        of(&["calendar", "put", &office, "--zone", "UTC", "--hours", "mon-sun 00:00-24:00"]);
        of(&["queue", "put", &sales, "--requirement", &thing("expert"), "--hours", &office]);
        let skill = format!("{}=3", thing("expert"));
        let put = ["agent", "put", &agent, "--site", "lon", "--queue", &sales, "--skill", &skill];
        of(&[&put[..], &["--password-file", file.to_str().unwrap()]].concat());
        of(&["phone", "put", &thing("desk"), "--site", "lon"]);
        of(&["callers", "add", &thing("list"), &format!("+4416329600{index}9")]);
        of(&["queue", "number", &thing("8000"), "--queue", &sales, "--refuse", &thing("list")]);
        let (_, said) = center.refused(&["queue", "put", "more", "--tenant", tenant]);
        assert!(said.contains("quota of queues (1)"), "{said}");
        let port = 6_001 + u16::try_from(index).unwrap();
        let phone = phone(&center, &format!("{tenant}+{agent}"), 0, port).await;
        of(&["agent", "login", &agent]);
        // One talks with the tenant's own agent, one waits, a third is beyond the quota.
        let talks = center.welcome(&thing("8000"), "+441632960001").await;
        phones.push(phone.wait_call(PATIENCE_MS).await.unwrap());
        phones[index].answer().await.unwrap();
        phones[index].wait_hears_more(talks.sender_tag(), 10, PATIENCE_MS).await.unwrap();
        let waits = center.welcome(&thing("8000"), "+441632960002").await;
        assert_eq!(center.turned_away(&thing("8000"), "+441632960003").await, 486);
        waiting.push((talks, waits));
    }
    let contact_of = |tenant: &str| {
        let reply = center.tandem(&["contact", "list", "--tenant", tenant]);
        let rows = reply["contacts"].as_array().unwrap().clone();
        assert_eq!(rows.len(), 2);
        let waits = rows.iter().find(|row| row["state"] == "queued").unwrap();
        waits["id"].as_str().unwrap().to_owned()
    };
    let (acme, bolt) = (contact_of("acme"), contact_of("bolt"));
    assert_ne!(acme, bolt);
    for (tenant, other, contact) in
        [("acme", "bolt", &bolt), ("bolt", "acme", &acme), ("default", "acme", &acme)]
    {
        for words in ALL {
            let words = [words, &["--tenant", tenant][..]].concat();
            let shown = center.tandem(&words).to_string();
            let contact = format!("\"{contact}\"");
            assert!(!shown.contains(other) && !shown.contains(&contact), "{words:?}: {shown}");
        }
        for words in ONE {
            let ask = |prefix: &str, contact: &str| {
                let fill = |word: &&str| match *word {
                    "{contact}" => contact.to_owned(),
                    word if word.starts_with('{') => {
                        let thing = match word {
                            "{agent}" => "amy",
                            "{queue}" => "sales",
                            "{number}" => "8000",
                            "{calendar}" => "office",
                            "{phone}" => "desk",
                            "{skill}" => "expert",
                            _ => "list",
                        };
                        format!("{prefix}-{thing}")
                    }
                    word => word.to_owned(),
                };
                let words: Vec<String> = words.iter().map(fill).collect();
                let words: Vec<&str> =
                    words.iter().map(String::as_str).chain(["--tenant", tenant]).collect();
                let (code, said) = center.refused(&words);
                assert_eq!(code, Some(1), "{words:?}: {said}");
                said.replace(prefix, "X").replace(contact, "C")
            };
            assert_eq!(ask(other, contact), ask("elsewhere", "contact_0_999999"), "{words:?}");
        }
    }
    assert_eq!((contact_of("acme"), contact_of("bolt")), (acme, bolt), "nothing was changed");
    let (_, said) = center.refused(&["queue", "list", "--tenant", "nobody"]);
    assert!(said.contains("no tenant nobody"), "{said}");
    let tenants = center.tandem(&["tenant", "list"]);
    let names: BTreeSet<&str> = tenants["tenants"]
        .as_array()
        .unwrap()
        .iter()
        .map(|row| row["name"].as_str().unwrap())
        .collect();
    assert_eq!(names, BTreeSet::from(["acme", "bolt", "default"]));
    let (_, said) = center.refused(&["tenant", "remove", "acme"]);
    assert!(said.contains("tenant acme still has"), "{said}");

    for (talks, waits) in &waiting {
        center.leave(waits).await;
        center.leave(talks).await;
    }
    for phone in &phones {
        phone.wait_ended(PATIENCE_MS).await.unwrap();
    }
    center.close().await;
}

// Goal: one command changes the state of a site's or a queue's agents, and of nobody else.
#[tokio::test(flavor = "multi_thread")]
async fn many_agents_change_at_once() {
    let lab = Lab::start().await;
    let tandem = |words: &str| json(&lab, &[0], &words.split(' ').collect::<Vec<_>>());
    for words in [
        "queue put sales",
        "queue put help",
        "agent put amy --site lon --queue sales",
        "agent put bob --site lon --queue help",
        "agent put cat --site fra --queue sales",
    ] {
        tandem(words);
    }
    for (words, changed) in [
        ("agent login --site lon", r#"["amy","bob"]"#),
        ("agent login --queue sales", r#"["cat"]"#),
        ("agent not-ready amy --reason lunch", "null"),
        ("agent not-ready --site lon --reason meeting", r#"["bob"]"#),
        ("agent not-ready --if-reason meeting --reason drill", r#"["bob"]"#),
        ("agent ready --if-reason drill", r#"["bob"]"#),
        ("agent logout --all", r#"["amy","bob","cat"]"#),
        ("agent login --all", r#"["amy","bob","cat"]"#),
        ("agent logout --site lon --queue sales", r#"["amy"]"#),
    ] {
        assert_eq!(tandem(words)["agents"].to_string(), changed, "{words}");
    }
    let agents = tandem("agent list");
    let logins: Vec<_> =
        agents["agents"].as_array().unwrap().iter().map(|it| &it["login"]).collect();
    assert_eq!(logins, ["logged-out", "logged-in", "logged-in"]);
    let refusal = lab.tandem(&[0], &["agent", "ready", "--site", "nowhere"]).stderr;
    assert!(String::from_utf8_lossy(&refusal).contains(r#"no agent at site "nowhere""#));
    lab.end();
}
