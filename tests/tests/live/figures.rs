//! What administrators read before and after they change something: lists, figures, warnings, the story of a contact.

use serde_json::Value;
use tandem_node::rpc::{
    agents_client::AgentsClient, contacts_client::ContactsClient, events_client::EventsClient,
    queues_client::QueuesClient,
};
use tandem_phone::AnswerPolicy;
use tandem_proto::api::v1 as api;

use crate::{
    configuration::json,
    support::{Center, Lab, NUMBER, PATIENCE_MS, QUEUE, Shift},
};

fn names<'a>(rows: &'a Value, field: &str) -> Vec<&'a str> {
    rows.as_array().unwrap().iter().map(|row| row[field].as_str().unwrap()).collect()
}

// Goal: who lacks what a queue asks for does not count as ready for it, nor as help; figures stand at quarters of people's
// clocks and come as a table for spreadsheets; a contact's story is told when it is
// over; a queue that does not exist is no silence.
#[tokio::test(flavor = "multi_thread")]
async fn an_administrator_reads_the_truth() {
    let lab = Lab::start().await;
    let tandem = |words: &[&str]| json(&lab, &[0], words);
    let said = |words: &[&str]| {
        let output = lab.tandem(&[0], words);
        (output.status.success(), String::from_utf8_lossy(&output.stderr).into_owned())
    };
    for words in [
        &["queue", "put", "chats"][..],
        &["queue", "put", "polish", "--requirement", "polish"],
        &["queue", "put", "night"],
        &["queue", "number", "chat-us", "--queue", "chats"],
        &["queue", "number", "chat-pl", "--queue", "polish"],
        &[
            "agent",
            "put",
            "dan",
            "--site",
            "lon",
            "--queue",
            "chats",
            "--queue",
            "polish",
            "--capacity",
            "chat=1",
        ],
        &["agent", "login", "dan"],
    ] {
        tandem(words);
    }
    let queues = tandem(&["queue", "list"]);
    let of = |name: &str| {
        let mut rows = queues["queues"].as_array().unwrap().iter();
        let row = rows.find(|row| row["queue"]["name"] == name).unwrap();
        (row["agents_logged_in"].as_u64().unwrap(), row["agents_ready"].as_u64().unwrap())
    };
    assert_eq!((of("chats"), of("polish")), ((1, 1), (1, 0)), "{queues}");

    // Somebody waits, is taken, and it is over.
    let words = ["contact", "add", "--to", "chat-us", "--channel", "chat", "--from", "dora"];
    let id = tandem(&words)["id"].as_str().unwrap().to_owned();
    tandem(&["contact", "accept", &id, "--agent", "dan"]);
    tandem(&["agent", "not-ready", "dan", "--reason", "lunch"]);
    let dan = &tandem(&["agent", "list", "dan"])["agents"][0];
    assert_eq!(
        (&dan["then"], &dan["then_reason"]),
        (&"not-ready".into(), &"lunch".into()),
        "{dan}"
    );
    tandem(&["contact", "end", &id]);
    let story = tandem(&["explain", &id]);
    let kinds = names(&story["story"], "kind");
    assert_eq!(kinds.first(), Some(&"contact-entered"), "{story}");
    assert!(
        kinds.contains(&"contact-connected") && kinds.contains(&"contact-completed"),
        "{story}"
    );

    let stats = tandem(&["stats", "--from", "today"]);
    let row = &stats["queues"][0];
    assert_eq!((&row["queue"], &row["answered"]), (&"chats".into(), &1.into()), "{stats}");
    assert_eq!(row["start_utc_ms"].as_u64().unwrap() % 900_000, 0, "{stats}");
    let table = lab.tandem(&[0], &["stats", "--csv", "--agents"]);
    let table = String::from_utf8(table.stdout).unwrap();
    assert!(table.starts_with("began,agent,site,") && table.contains(",dan,lon,1,1,0,"), "{table}");

    let preview = tandem(&["rebalance", "preview", "--agent", "dan=+night"]);
    let helps = |queue: &str| {
        let mut places = preview["places"].as_array().unwrap().iter();
        let place = places.find(|place| place["queue"] == queue);
        place.map_or(0, |place| place["agents_after"].as_u64().unwrap())
    };
    assert_eq!((helps("night"), helps("polish")), (1, 0), "{preview}");

    let (done, told) = said(&["stats", "--from", "2020-01-06", "--to", "2020-01-12", "--csv"]);
    assert!(done && told.contains("are no longer kept"), "{told}");
    let (done, refused) = said(&["events", "--queue", "chatz"]);
    assert!(!done && refused.contains("there is no queue chatz"), "{refused}");
    let (done, told) = said(&["events", "--until-now", "--queue", "chatz"]);
    assert!(done && told.contains("no event names chatz"), "{told}");
    for tenant in ["default", ""] {
        let (tenant, queue, agent) = (tenant.to_owned(), "chats".to_owned(), "dan".to_owned());
        let request = api::WatchEventsRequest { tenant, queue, agent, ..<_>::default() };
        let mut client = EventsClient::new(lab.cluster.api(0).unwrap().channel());
        client.watch(request).await.expect("a queue and an agent that exist are followed");
    }
    lab.end();
}

// Goal: a supervisor sees who is on hold, and afterwards the whole story of a caller who overflowed and gave up, with their number
// and in the figures of both queues; figures end where they are asked to.
#[tokio::test(flavor = "multi_thread")]
async fn a_supervisor_sees_what_callers_meet() {
    let mut center = Center::start(1, AnswerPolicy::answer_after(100), Shift::Ready).await;
    center.fill(1, 0).await;
    let (lab, agent) = (&center.lab, center.phones[0].wait_call(PATIENCE_MS).await.unwrap());
    let tandem = |words: &[&str]| json(lab, &[0], words);
    let until = async |what: &str, holds: &dyn Fn() -> bool| {
        lab.cluster.until(what, async || Ok(holds())).await.unwrap();
    };
    let on_hold = || {
        let (contacts, agents) = (tandem(&["contact", "list"]), tandem(&["agent", "list"]));
        [&contacts["contacts"], &agents["agents"]].map(|rows| rows[0]["on_hold_ms"].is_u64())
    };
    assert_eq!(on_hold(), [false; 2]);
    agent.hold().await.unwrap();
    until("the hold is shown", &|| on_hold() == [true; 2]).await;
    agent.resume().await.unwrap();
    until("the hold is over", &|| on_hold() == [false; 2]).await;

    tandem(&["queue", "put", "first", "--overflow", &format!("waited:1={QUEUE}")]);
    tandem(&["queue", "number", "8100", "--queue", "first"]);
    let plan = tandem_phone::CallPlan::to("8100").from("+441632960777");
    let call = center.trunks[0].call(plan).await.unwrap();
    call.wait_established(PATIENCE_MS).await.unwrap();
    let in_line = || {
        let contacts = tandem(&["contact", "list", "--queue", QUEUE])["contacts"].clone();
        let row = contacts.as_array().unwrap().iter().find(|row| row["called"] != NUMBER).cloned();
        row.map(|row| row["id"].as_str().unwrap().to_owned())
    };
    until("the caller has overflowed", &|| in_line().is_some()).await;
    let id = in_line().unwrap();
    call.hang_up().await.unwrap();
    until("the caller has left", &|| in_line().is_none()).await;
    let story = tandem(&["explain", &id]);
    let kinds = names(&story["story"], "kind");
    assert_eq!(kinds, ["contact-entered", "contact-overflowed", "contact-left"], "{story}");
    let words = ["events", "--until-now", "--kind", "contact-left", "--callers", "shown"];
    let left = lab.tandem(&[0], &words);
    assert!(String::from_utf8_lossy(&left.stdout).contains("+441632960777"), "{left:?}");

    let stats = tandem(&["stats", "--from", "yesterday"]);
    let sum = |queue: &str, figure: &str| -> u64 {
        let rows = stats["queues"].as_array().unwrap().iter();
        rows.filter(|row| row["queue"] == queue).map(|row| row[figure].as_u64().unwrap()).sum()
    };
    let way = [("first", "overflowed_out"), (QUEUE, "overflowed_in"), (QUEUE, "abandoned")];
    assert_eq!(way.map(|(queue, figure)| sum(queue, figure)), [1; 3], "{stats}");
    let talk = |words: &[&str]| -> u64 {
        let rows = tandem(&[&["stats", "--agents"], words].concat())["agents"].clone();
        rows.as_array().unwrap().iter().map(|row| row["talk_ms"].as_u64().unwrap()).sum()
    };
    assert!(talk(&[]) >= 1_000, "a conversation counts while it goes on");
    assert_eq!(talk(&["--to", "2020-01-01"]), 0);
    center.end().await;
}

// Goal: a program that asks for pages gets the rows of one that asks for none, at each service that has pages.
#[tokio::test(flavor = "multi_thread")]
async fn lists_come_in_pages() {
    let lab = Lab::start().await;
    for name in ["one", "two", "three"] {
        json(&lab, &[0], &["queue", "put", name]);
        json(&lab, &[0], &["queue", "number", name, "--queue", name]);
        json(&lab, &[0], &["agent", "put", name, "--site", "lon"]);
        json(&lab, &[0], &["contact", "add", "--to", name, "--channel", "chat"]);
    }
    let channel = || lab.cluster.api(0).unwrap().channel();
    macro_rules! walk {
        ($client:ident . $call:ident ($request:ident . $size:ident) . $rows:ident, $name:expr) => {{
            let mut found = Vec::new();
            for page_size in [0, 1, 2] {
                let (mut names, mut page_token) = (Vec::<String>::new(), String::new());
                loop {
                    let consistency = api::Consistency::Linearizable.into();
                    let request = api::$request {
                        $size: page_size,
                        page_token,
                        consistency,
                        ..<_>::default()
                    };
                    let page = $client::new(channel()).$call(request).await.unwrap().into_inner();
                    assert!(page_size == 0 || page.$rows.len() <= page_size as usize);
                    names.extend(page.$rows.into_iter().map($name));
                    page_token = page.next_page_token;
                    if page_token.is_empty() {
                        break;
                    }
                }
                found.push(names);
            }
            assert!(found.iter().all(|names| names.len() == 3 && *names == found[0]), "{found:?}");
        }};
    }
    walk!(QueuesClient.list(ListQueuesRequest.page_size).queues, |row| row.queue.unwrap().name);
    walk!(QueuesClient.list_numbers(ListNumbersRequest.page_size).numbers, |row| row.number);
    walk!(AgentsClient.list(ListAgentsRequest.page_size).agents, |row| row.name);
    walk!(ContactsClient.list(ListContactsRequest.limit).contacts, |row| row.id);
    lab.end();
}
