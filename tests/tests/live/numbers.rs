//! Telephone numbers: lists of callers, and the many ways to write one number.

use std::fs;

use serde_json::Value;

use crate::support::{Center, Lab};

// Goal: who is in a list is refused with 603, alone or among all whose numbers begin so; who is not in the only
// list is refused too; others are taken in, and go first where a list says so. Only `show` tells numbers.
#[tokio::test(flavor = "multi_thread")]
async fn lists_of_callers() {
    let mut center = Center::open(Lab::start().await).await;
    let (known, other) = ("+441632960001", "+441632960002");
    center.tandem(&["queue", "put", "sales"]);
    center.tandem(&["callers", "add", "annoying", known, "+4499*"]);
    center.tandem(&["callers", "add", "gold", other]);
    let lists = ["--refuse", "annoying", "--list-priority", "gold=5"];
    center.tandem(&[&["queue", "number", "8200", "--queue", "sales"][..], &lists].concat());
    center.tandem(&["queue", "number", "8201", "--queue", "sales", "--only", "gold"]);
    // A number keeps the lists that a later command omits, until they are replaced on purpose.
    center.tandem(&["queue", "number", "8201", "--queue", "sales"]);
    center.tandem(&["queue", "number", "8203", "--queue", "sales", "--only", "gold"]);
    center.tandem(&["queue", "number", "8203", "--queue", "sales", "--replace-lists"]);
    let numbers = center.tandem(&["queue", "numbers"])["numbers"].as_array().unwrap().clone();
    let opened = numbers.iter().find(|row| row["number"] == "8203").unwrap();
    assert!(!opened.to_string().contains("gold"), "{opened}");

    assert_eq!(center.turned_away("8200", known).await, 603);
    assert_eq!(center.turned_away("8200", "+449912345678").await, 603);
    assert_eq!(center.turned_away("8201", known).await, 603);
    let calls =
        [center.welcome("8200", "+441632960003").await, center.welcome("8200", other).await];
    let contacts = center.tandem(&["contact", "list"])["contacts"].as_array().unwrap().clone();
    let priorities: Vec<&Value> = contacts.iter().map(|row| &row["priority"]).collect();
    assert_eq!(priorities, [&Value::from(5), &Value::from(0)], "who came later goes first");
    for call in &calls {
        center.leave(call).await;
    }

    let shown = center.tandem(&["callers", "show", "annoying"]);
    assert_eq!(shown["callers"], serde_json::json!([known, "+4499*"]));
    let listed = center.tandem(&["callers", "list"]).to_string();
    assert!(listed.contains("annoying") && !listed.contains(known), "{listed}");
    let (_, said) = center.refused(&["callers", "add", "annoying", "+44 no number 12345678"]);
    assert!(said.contains("entry 1") && !said.contains("12345678"), "{said}");
    let (_, said) =
        center.refused(&["queue", "number", "8202", "--queue", "sales", "--refuse", "nobody"]);
    assert!(said.contains("no list of callers nobody"), "{said}");

    center.tandem(&["callers", "remove", "annoying", known]);
    for list in ["annoying", "nobody"] {
        let (_, said) = center.refused(&["callers", "remove", list, known]);
        assert!(said.contains("has any of these callers"), "{said}");
    }
    let call = center.welcome("8200", known).await;
    center.leave(&call).await;
    center.stop_all().await;
    // No process has written a number down.
    let mut read = 0;
    for place in center.lab.cluster.places() {
        let files = fs::read_dir(&place.dir).unwrap().map(|entry| entry.unwrap().path());
        for file in files.filter(|file| file.extension().is_some_and(|ending| ending == "log")) {
            let text = fs::read_to_string(&file).unwrap();
            assert!(!text.contains("1632960001"), "{} has a caller's number", file.display());
            read += text.lines().count();
        }
    }
    assert!(read > 10, "{read} lines were read");
}

// Goal: with a country, administrator and carrier may each write a number in their own way, in lists and in what is called. A
// file with a number that may be of two countries is refused whole, with its line, also when that stands far down. What was
// stored before the country was set can be read to its end and taken out.
#[tokio::test(flavor = "multi_thread")]
async fn one_reading_of_numbers() {
    let mut center = Center::open(Lab::start().await).await;
    let earlier = ["01632960001", "01632960002", "49301234567"];
    center.tandem(&[&["callers", "add", "earlier"][..], &earlier].concat());
    center.lab.set("[sip]\n", "[sip]\ncountry = \"44\"\n");
    center.lab.cluster.stop_node(0).unwrap();
    center.lab.cluster.start_node(0).unwrap();
    center.lab.cluster.until_answers(0).await.unwrap();
    until_calls_are_taken(&center.lab).await;

    center.tandem(&["queue", "put", "sales"]);
    center.tandem(&["callers", "add", "annoying", "01632 960003"]);
    center.tandem(&["queue", "number", "02079460100", "--queue", "sales", "--refuse", "annoying"]);
    for (called, caller) in [
        ("+442079460100", "+441632960003"),
        ("442079460100", "00441632960003"),
        ("02079460100", "441632960003"),
    ] {
        assert_eq!(center.turned_away(called, caller).await, 603, "{caller} calls {called}");
    }
    let said = |words: &[&str]| String::from_utf8(center.lab.tandem(&[0], words).stderr).unwrap();
    center.tandem(&["queue", "put", "support"]);
    let warned = said(&["queue", "number", "+44 20 7946 0100", "--queue", "support"]);
    assert!(warned.contains("also exists as 02079460100, which leads to sales"), "{warned}");
    let warned = said(&["callers", "list"]);
    assert!(warned.contains("2 callers of list earlier match nobody"), "{warned}");
    let call = center.welcome("+442079460100", "+441632960004").await;
    center.leave(&call).await;

    let file = center.lab.file("members.csv");
    let mut rows: Vec<String> = (0..1_500).map(|at| format!("Ann;020 7946 {at:04}")).collect();
    rows[1_399] = "Bob;49301234567".to_owned();
    fs::write(&file, format!("Name;Phone\n{}", rows.join("\n"))).unwrap();
    let (_, said) =
        center.refused(&["callers", "add", "members", "--file", file.to_str().unwrap()]);
    assert!(said.contains("line 1401 may be of this country or of another"), "{said}");
    assert!(!center.tandem(&["callers", "list"]).to_string().contains("members"));

    let behind = center.tandem(&["callers", "show", "earlier", "--after", earlier[0]]);
    assert_eq!(behind["callers"], serde_json::json!(earlier[1..]));
    center.tandem(&["callers", "add", "earlier", earlier[0], earlier[2]]);
    center.tandem(&["callers", "remove", "earlier", earlier[1], earlier[2]]);
    let left = center.tandem(&["callers", "show", "earlier"]);
    assert_eq!(left["callers"], serde_json::json!(["+441632960001"]));
    center.close().await;
}

// Goal: the plan of a list of changes is refused for an area without a register, as its load is, and loads nothing.
#[tokio::test(flavor = "multi_thread")]
async fn a_plan_checks_the_areas_of_changes() {
    let center = Center::open(Lab::start().await).await;
    let file = center.lab.file("register.csv");
    let load =
        ["callers", "load", "national", file.to_str().unwrap(), "--dial-region", "US", "--add"];
    let plan = [&load[..], &["--dry-run"]].concat();
    fs::write(&file, "2025550100\n2025550101\n").unwrap();
    center.tandem(&load);
    let lists = center.tandem(&["callers", "list"])["lists"].clone();

    fs::write(&file, "4155550143,2026-12-02T10:15:00,A\n").unwrap();
    for words in [&plan[..], &load[..]] {
        let (_, said) = center.refused(words);
        assert!(said.contains("begin with +1415"), "{said}");
    }
    fs::write(&file, "2025550143,2026-12-02T10:15:00,A\n").unwrap();
    center.tandem(&plan);
    assert_eq!(center.tandem(&["callers", "list"])["lists"], lists);
    center.close().await;
}

// Goal: a load that would leave less than half of a register changes nothing until somebody agrees.
#[tokio::test(flavor = "multi_thread")]
async fn a_load_asks_before_a_register_shrinks() {
    let center = Center::open(Lab::start().await).await;
    let file = center.lab.file("register.csv");
    let load = ["callers", "load", "national", file.to_str().unwrap(), "--dial-region", "US"];
    let lists = || center.tandem(&["callers", "list"])["lists"].clone();
    fs::write(&file, "2025550100\n2025550101\n2025550102\n").unwrap();
    center.tandem(&load);
    let whole = lists();

    fs::write(&file, "2025550143\n").unwrap();
    let (_, said) = center.refused(&load);
    assert!(said.contains("would replace the 3 of national") && said.contains("--yes"), "{said}");
    assert_eq!(lists(), whole);
    center.tandem(&[&load[..], &["--yes"]].concat());
    assert_ne!(lists(), whole);
    center.close().await;
}

// Goal: the plan of a register is refused for a limit of the log, as its load is.
#[tokio::test(flavor = "multi_thread")]
async fn a_plan_foresees_too_many_loads() {
    let center = Center::open(Lab::start().await).await;
    let file = center.lab.file("register.csv");
    let load =
        ["callers", "load", "national", file.to_str().unwrap(), "--dial-region", "US", "--add"];
    let plan = [&load[..], &["--dry-run"]].concat();
    fs::write(&file, "2025550100\n2025550101\n").unwrap();
    center.tandem(&plan);
    for _ in 0..tandem_cluster::limits::REGISTER_LOADS_MAX {
        center.tandem(&load);
    }
    for words in [&plan[..], &load[..]] {
        let (_, said) = center.refused(words);
        assert!(said.contains("loads of registers"), "{said}");
    }
    center.close().await;
}

async fn until_calls_are_taken(lab: &Lab) {
    let takes =
        async || Ok(lab.cluster.api(0)?.status_local().await?.nodes[0].takes_calls == "yes");
    lab.cluster.until("the node takes calls", takes).await.unwrap();
}
