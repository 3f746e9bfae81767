//! Sites serve alone, and merge afterwards. The tests check order and counts, and print the times.
//!
//! A cut lasts as long as its story needs. `TANDEM_CUT_S=300` makes it last five minutes.

mod books;
mod day;
mod people;

use std::{
    fs,
    time::{Duration, Instant},
};

use serde_json::Value;
use tandem_lab::wan::LinkState;

use self::{
    books::{check_books, check_digests, rows},
    people::{
        Way, agents_of, answers, border, call, check_gaps, first_call, give_up, hang_up,
        is_unavailable, open_serving, ready, serves, stint, try_call, until_alone, until_line,
        until_merged,
    },
};
use crate::{
    access::said,
    partitions::seats::Talk,
    recovery::found_anew,
    support::{Center, check_pause, get},
};

const LON: usize = 0;
const FRA: usize = 1;
const MIL: usize = 2;
const ALL: [usize; 3] = [LON, FRA, MIL];
/// Lies between callers at different sides, whose order only the two sides' clocks can tell.
const APART: Duration = Duration::from_secs(1);

async fn let_the_cut_last(began: Instant) {
    let seconds = std::env::var("TANDEM_CUT_S")
        .map_or(0, |text| text.parse::<u64>().expect("TANDEM_CUT_S is a number of seconds"));
    tokio::time::sleep(Duration::from_secs(seconds).saturating_sub(began.elapsed())).await;
    eprintln!("the cut has lasted {:.1?}", began.elapsed());
}

/// People and programs are told that lon serves alone, and why it takes no change of configuration.
async fn check_that_lon_says_so(center: &Center) {
    let status = center.run_at(LON, "cluster status").unwrap();
    let stint = &status["as_of"]["alone"];
    assert!(stint["since_utc_ms"].as_u64() > Some(0), "{status}");
    assert!(stint["unmerged_contacts"].as_u64() > Some(0), "{status}");
    let status = said(&center.lab.tandem(&[LON], &["cluster", "status"]));
    assert!(status.contains("alone"), "{status}");
    let (code, words) = get(center.lab.cluster.metrics(LON), "/readyz").unwrap();
    assert!(code == 200 && words.contains("alone"), "/readyz says {code}: {words}");
    until_metric(center, "1").await;

    // A command that waited for the merge would not end within this test's time.
    for (nodes, command) in [
        (&[LON, LON][..], &["queue", "put", "late", "--timeout", "3600"][..]),
        (&ALL, &["drill", "plan", "--timeout", "3600"]),
    ] {
        let refused = center.lab.tandem(nodes, command);
        assert!(
            !refused.status.success() && said(&refused).contains("after the merge"),
            "{refused:?}"
        );
    }
}

async fn until_metric(center: &Center, value: &str) {
    let shown = async || {
        let (_, page) = get(center.lab.cluster.metrics(LON), "/metrics")?;
        let line = page.lines().find(|line| line.starts_with("tandem_alone{"));
        Ok(line.and_then(|line| line.rsplit(' ').next()).map(str::to_owned))
    };
    center.until_shows("tandem_alone follows", Some(value.to_owned()), shown).await;
}

/// A node that has started again must have its legs before their peers can hang up.
async fn until_lon_has_its_legs(center: &Center, step: &str) {
    let loose = async || {
        let contacts = center.lab.cluster.api(LON)?.contacts().await?;
        let legs = contacts.into_iter().flat_map(|contact| contact.legs);
        Ok(legs.filter(|leg| leg.control != "held").collect::<Vec<_>>())
    };
    center.until_shows(&format!("lon has all legs {step}"), Vec::new(), loose).await;
}

/// Amy talks with a caller at lon, and both keepers of that recording are at other sites.
async fn record_elsewhere(center: &mut Center) -> Talk {
    let far_sites = "tenant set default --recording-site fra --recording-site mil";
    center.run(far_sites);
    center.run("queue set english --record always --record-notice none");
    ready(center, LON, "amy");
    let caller = call(center, Way::at(LON), "english").await;
    let talk = answers(center, "amy", &caller).await;
    center.run(&format!("{far_sites} --recording-site lon"));
    // This reading waits until lon has applied the change.
    center.run_at(LON, "recording list").unwrap();
    talk
}

/// Waits until the only recording is stored, has at least this length, and has no gap.
async fn until_recorded_whole(center: &Center, least: Duration) {
    let judge = |row: &Value| {
        let length = Duration::from_millis(row["length_ms"].as_u64().unwrap_or(0));
        let gaps = rows(row, "marks").filter(|mark| mark["kind"] == "gap").cloned().collect();
        (row["state"].clone(), least.saturating_sub(length), gaps)
    };
    let recordings = async || {
        Ok(rows(&center.run_at(FRA, "recording list")?, "recordings")
            .map(judge)
            .collect::<Vec<_>>())
    };
    let whole = vec![(Value::from("stored"), Duration::ZERO, Vec::<Value>::new())];
    center
        .until_shows("the recording is stored, long enough, and has no gap", whole, recordings)
        .await;
}

// Goal: a site that does not serve alone stores the recording of a conversation that outlasts the majority.
#[tokio::test(flavor = "multi_thread")]
async fn a_recording_outlasts_its_keepers() {
    let mut center = open_serving(&[], &[("amy", LON, "english")]).await;
    let amys = record_elsewhere(&mut center).await;
    let died = Instant::now();
    [FRA, MIL].into_iter().for_each(|site| center.lab.cluster.kill_node(site).unwrap());
    let folder = center.lab.cluster.places()[LON].dir.join("data/recordings/calls");
    let has_file = async || Ok(fs::read_dir(&folder).is_ok_and(|mut all| all.next().is_some()));
    center.until_shows("lon stores the recording", true, has_file).await;
    let_the_cut_last(died).await;

    // Then no node knows how long the outage has lasted, so the log's time leaves it out.
    center.lab.cluster.kill_node(LON).unwrap();
    ALL.into_iter().for_each(|site| center.lab.cluster.start_node(site).unwrap());
    let is_ready = async || Ok(get(center.lab.cluster.metrics(LON), "/readyz")?.0);
    center.until_shows("lon takes calls again", 200, is_ready).await;
    until_lon_has_its_legs(&center, "with the majority").await;
    let talked = died.elapsed();
    hang_up(&amys).await;
    until_recorded_whole(&center, talked).await;
    center.close().await;
}

// Goal: the last of three sites connects callers by skill and order, and its conversation has no gap. It keeps its callers
// through a restart, and brings each of them once into the cluster that `cluster recover` founds.
#[tokio::test(flavor = "multi_thread")]
async fn two_sites_die_and_the_third_serves() {
    let agents = [
        ("amy", LON, "english"),
        ("bob", LON, "english"),
        ("eva", LON, "spanish"),
        ("fay", FRA, "polish"),
    ];
    let (mut center, lon) = (open_serving(&[LON], &agents).await, Way::at(LON));
    for agent in ["eva", "fay"] {
        ready(&center, LON, agent);
    }
    let amys = record_elsewhere(&mut center).await;
    let first = call(&mut center, lon, "english").await;
    let second = call(&mut center, lon, "english").await;
    until_line(&center, "at the start", &[LON], &[&first, &second]).await;

    // Fay's phone dies with her site. Otherwise it would register at lon.
    center.phone("fay").power_off().await.unwrap();
    let (died, since) = (Instant::now(), center.world.now());
    for site in [FRA, MIL] {
        center.lab.cluster.kill_site(site).unwrap();
    }
    let dead_utc_ms = jiff::Timestamp::now().as_millisecond().unsigned_abs();
    until_alone(&center, "after the kills", LON).await;
    let third = first_call(&mut center, LON, "english").await;
    eprintln!("the first new caller was answered {:.1?} after the kills", died.elapsed());
    let spanish = call(&mut center, lon, "spanish").await;
    serves(&center, "eva", &[&spanish]).await;
    eprintln!("a new caller had talked with an agent {:.1?} after the kills", died.elapsed());
    let polish = try_call(&mut center, lon, "polish").await.map(|caller| caller.number);
    assert!(
        polish.as_ref().is_err_and(|end| is_unavailable(end.as_ref())),
        "nobody at lon speaks Polish, so this caller was to get 503: {polish:?}"
    );
    until_line(&center, "while alone", &[LON], &[&first, &second, &third]).await;
    check_that_lon_says_so(&center).await;

    ready(&center, LON, "bob");
    serves(&center, "bob", &[&first]).await;
    let bobs = answers(&center, "bob", &second).await;
    give_up(&call(&mut center, lon, "english").await.call).await;
    let fourth = call(&mut center, lon, "english").await;
    until_line(&center, "before the restart", &[LON], &[&third, &fourth]).await;
    check_gaps("since the kills", &[&amys, &bobs], since).await;
    let listed = center.run_at(LON, "recording list").unwrap();
    assert_eq!(rows(&listed, "recordings").count(), 3, "{listed}");

    let since = center.world.now();
    center.lab.cluster.kill_node(LON).unwrap();
    center.lab.cluster.start_node(LON).unwrap();
    until_alone(&center, "after its restart", LON).await;
    until_line(&center, "after the restart", &[LON], &[&third, &fourth]).await;
    until_lon_has_its_legs(&center, "after the restart").await;
    check_gaps("at the restart", &[&amys, &bobs], since).await;
    hang_up(&bobs).await;
    let bobs = answers(&center, "bob", &third).await;

    let since = center.world.now();
    center.lab.cluster.stop_node(LON).unwrap();
    let data = center.lab.cluster.places()[LON].dir.join("data");
    let old = data.with_extension("old");
    assert!(data.join("alone").is_dir(), "the stopped node has no journal");
    fs::rename(&data, &old).unwrap();
    let stopped = Instant::now();
    found_anew(&mut center.lab, "recover", &old).await;
    until_merged(&center, &[LON]).await;
    center.run_at(LON, "cluster confirm-restore").unwrap();
    until_line(&center, "in the new cluster", &[LON], &[&fourth]).await;
    eprintln!("lon had merged into the new cluster {:.1?} after its stop", stopped.elapsed());
    until_metric(&center, "0").await;
    until_lon_has_its_legs(&center, "in the new cluster").await;
    check_gaps("at the recovery and the merge", &[&amys, &bobs], since).await;

    hang_up(&bobs).await;
    serves(&center, "bob", &[&fourth]).await;
    hang_up(&amys).await;
    check_books(&center, &[LON]).await;
    let recordings = async || {
        let reply = center.run_at(LON, "recording list")?;
        let shown = |row: &Value| format!("{} {}", row["agents"][0], row["state"]);
        let mut found: Vec<String> = rows(&reply, "recordings").map(shown).collect();
        found.sort();
        Ok(found)
    };
    let wanted = ["amy", "bob", "bob", "bob", "bob"].map(|agent| format!(r#""{agent}" "stored""#));
    center
        .until_shows("each English conversation has its recording", wanted.to_vec(), recordings)
        .await;
    // Only what the dead keepers had taken may be missing.
    for row in rows(&center.run_at(LON, "recording list").unwrap(), "recordings") {
        for gap in rows(row, "marks").filter(|mark| mark["kind"] == "gap") {
            let utc_ms = row["began_utc_ms"].as_u64().unwrap() + gap["to_ms"].as_u64().unwrap();
            check_pause("not recorded after the kills", utc_ms.saturating_sub(dead_utc_ms), 1_000);
        }
    }

    center.close().await;
}

// Goal: both sides of a cut take calls, and a caller whom both can reach talks with one agent. Although the link fails again,
// the merge makes one line by true arrival, leaves no gap, and counts every caller once at every node.
#[tokio::test(flavor = "multi_thread")]
async fn a_cut_off_site_merges() {
    let agents = [
        ("amy", LON, "english"),
        ("bob", LON, "english"),
        ("eva", LON, "spanish"),
        ("fay", FRA, "english"),
        ("gus", FRA, "english"),
        ("ines", FRA, "spanish"),
    ];
    let mut center = open_serving(&[LON], &agents).await;
    let mut talks = Vec::new();
    for (site, agent, record) in [(LON, "amy", "always"), (FRA, "fay", "continue")] {
        center.run(&format!(
            "queue set english --record {record} --reset record-notice --record-notice none"
        ));
        ready(&center, site, agent);
        let caller = call(&mut center, Way::at(site), "english").await;
        talks.push(answers(&center, agent, &caller).await);
    }
    // The cut leaves lon's carrier with lon alone, but mil's carrier reaches both sides.
    let contested = call(&mut center, Way { carrier: MIL, node: LON }, "spanish").await;
    until_line(&center, "at the start", &ALL, &[&contested]).await;

    let (cut, since) = (Instant::now(), center.world.now());
    border(&center, LON, LinkState::Down);
    until_alone(&center, "after the cut", LON).await;
    let away = async || {
        let sites = center.lab.cluster.api(FRA)?.status_local().await?.away_sites;
        Ok(sites.into_iter().map(|away| away.site).collect::<Vec<_>>())
    };
    center.until_shows("the majority counts lon as away", vec!["lon".to_owned()], away).await;
    for (site, agent) in [(LON, "bob"), (FRA, "gus")] {
        let ends = first_call(&mut center, site, "english").await;
        eprintln!("{agent}'s site has answered a caller {:.1?} after the cut", cut.elapsed());
        ready(&center, site, agent);
        serves(&center, agent, &[&ends]).await;
        let stays = call(&mut center, Way::at(site), "english").await;
        talks.push(answers(&center, agent, &stays).await);
        give_up(&call(&mut center, Way::at(site), "english").await.call).await;
    }

    // Either side may have this caller. The other side's agent stays ready until the end, and must never hear them.
    ready(&center, LON, "eva");
    ready(&center, FRA, "ines");
    let count = async || Ok(agents_of(&center, contested.call.sender_tag()).await.len());
    center.until_shows("one agent hears the contested caller", 1, count).await;
    let winner = agents_of(&center, contested.call.sender_tag()).await.remove(0);
    let contested_talk = answers(&center, &winner, &contested).await;
    eprintln!("the contested caller talks with {winner}");

    let mut line = Vec::new();
    for site in [LON, FRA, LON, LON, MIL] {
        line.push(call(&mut center, Way::at(site), "english").await);
        tokio::time::sleep(APART).await;
    }
    let line: Vec<_> = line.iter().collect();
    until_line(&center, "during the cut", &[LON], &[line[0], line[2], line[3]]).await;
    let past = center.lab.tandem(&[LON, LON], &["events", "--until-now"]);
    assert!(past.status.success() && said(&past).contains("alone"), "{past:?}");
    let_the_cut_last(cut).await;
    // The majority cannot know where amy's recording ends.
    let listed = center.run_at(FRA, "recording list").unwrap();
    let id = listed["recordings"][0]["contact"].as_str().unwrap();
    let erase = ["recording", "erase", id, "--from", "0:01", "--yes"];
    let erased = center.lab.tandem(&[FRA], &erase);
    assert!(!erased.status.success() && said(&erased).contains("still be"), "{erased:?}");
    check_gaps("during the cut", &talks.iter().collect::<Vec<_>>(), since).await;
    talks.push(contested_talk);

    // The stint goes on through a repair that does not last.
    let since = center.world.now();
    let began_utc_ms = stint(&center, LON).await.unwrap().expect("lon is still alone").since_utc_ms;
    for (state, is_linked) in [(LinkState::Up, true), (LinkState::Down, false)] {
        border(&center, LON, state);
        let stint =
            async || Ok(stint(&center, LON).await?.map(|own| (own.since_utc_ms, own.is_linked)));
        let step = "lon has noticed the link's change, in the same stint";
        center.until_shows(step, Some((began_utc_ms, is_linked)), stint).await;
    }
    border(&center, LON, LinkState::Up);
    let repaired = Instant::now();
    until_merged(&center, &ALL).await;
    until_line(&center, "after the merge", &ALL, &line).await;
    eprintln!("there was one queue {:.1?} after the repair", repaired.elapsed());

    let listed = center.run_at(FRA, "recording list").unwrap();
    assert_eq!(listed["recordings"][0]["state"], "recording", "{listed}");

    // Gus gets lon's callers too, in their turn.
    hang_up(&talks.remove(3)).await;
    serves(&center, "gus", &line).await;
    check_gaps("around the merge", &talks.iter().collect::<Vec<_>>(), since).await;
    let talked_since_cut = cut.elapsed();
    for talk in &talks {
        hang_up(talk).await;
    }
    check_books(&center, &ALL).await;
    // The majority has given amy's call up during a long cut, and its recording must not end there.
    until_recorded_whole(&center, talked_since_cut).await;
    check_digests(&center).await;
    center.close().await;
}

// Goal: three sites that all serve alone become one center again, with one line by true arrival and every caller counted once.
#[tokio::test(flavor = "multi_thread")]
async fn all_sites_alone() {
    let agents = [("amy", LON, "english"), ("fay", FRA, "english"), ("mia", MIL, "english")];
    let mut center = open_serving(&ALL, &agents).await;
    let cut = Instant::now();
    for site in ALL {
        border(&center, site, LinkState::Down);
    }
    let mut talks = Vec::new();
    for (agent, site, _) in agents {
        until_alone(&center, "after the cuts", site).await;
        ready(&center, site, agent);
        let ends = first_call(&mut center, site, "english").await;
        eprintln!("{agent}'s site has answered a caller {:.1?} after the cuts", cut.elapsed());
        serves(&center, agent, &[&ends]).await;
        let stays = call(&mut center, Way::at(site), "english").await;
        talks.push(answers(&center, agent, &stays).await);
    }
    let mut line = Vec::new();
    for site in [MIL, LON, FRA, LON] {
        line.push(call(&mut center, Way::at(site), "english").await);
        tokio::time::sleep(APART).await;
    }
    let line: Vec<_> = line.iter().collect();
    let_the_cut_last(cut).await;

    let (repaired, since) = (Instant::now(), center.world.now());
    for site in ALL {
        border(&center, site, LinkState::Up);
    }
    until_merged(&center, &ALL).await;
    until_line(&center, "after the merges", &ALL, &line).await;
    eprintln!("there was one queue {:.1?} after the repair", repaired.elapsed());
    check_gaps("around the merges", &talks.iter().collect::<Vec<_>>(), since).await;

    hang_up(&talks.remove(0)).await;
    serves(&center, "amy", &line).await;
    for talk in &talks {
        hang_up(talk).await;
    }
    check_books(&center, &ALL).await;
    check_digests(&center).await;
    center.close().await;
}

// Goal: a standby that was stopped in order at a closed site serves on an operator's order, and only then. The status names
// that order, and the calls are merged.
#[tokio::test(flavor = "multi_thread")]
async fn an_operator_says_serve_alone() {
    let mut center = open_serving(&[LON], &[("amy", LON, "english")]).await;
    let order = |center: &Center, node, site| {
        said(&center.lab.tandem(&[node], &["site", "serve-alone", site, "--yes"]))
    };
    for (node, site, why) in [
        (LON, "lon", "a majority answers"),
        (FRA, "lon", "only lon"),
        (FRA, "fra", "no standby"),
        (LON, "oslo", "no site"),
    ] {
        let refusal = order(&center, node, site);
        assert!(refusal.contains(why), "{refusal}");
    }
    let unkept = ["site", "set", "mil", "--when-cut-off", "serve", "--keep-conversations", "0"];
    let warned = said(&center.lab.tandem(&[MIL], &unkept));
    assert!(warned.contains("--keep-conversations"), "{warned}");
    center.run("site close lon");
    center.lab.cluster.stop_site(LON).await.unwrap();
    border(&center, LON, LinkState::Down);
    center.lab.cluster.start_node(LON).unwrap();
    let names_it = async || {
        Ok(said(&center.lab.tandem(&[LON], &["cluster", "status"]))
            .contains("site serve-alone lon"))
    };
    center.until_shows("the status names the order", true, names_it).await;
    assert_eq!(stint(&center, LON).await.unwrap(), None);

    let done = order(&center, LON, "lon");
    assert!(done.contains("lon serves alone"), "{done}");
    ready(&center, LON, "amy");
    let caller = first_call(&mut center, LON, "english").await;
    let talk = answers(&center, "amy", &caller).await;
    border(&center, LON, LinkState::Up);
    until_merged(&center, &ALL).await;
    hang_up(&talk).await;
    check_books(&center, &ALL).await;
    center.close().await;
}

// Goal: a site that serves alone shows its own alerts, and they make no event. Its breaks and its records keep their teams.
#[tokio::test(flavor = "multi_thread")]
async fn a_lone_site_judges_its_rules() {
    let mut center = open_serving(&[LON], &[("amy", LON, "english")]).await;
    for words in [
        "team put north",
        "team put south",
        "agent set amy --team north",
        "alert put long --when talk --red 0",
    ] {
        center.run(words);
    }
    center.run_at(LON, "alert rules").unwrap();
    border(&center, LON, LinkState::Down);
    until_alone(&center, "after the cut", LON).await;
    center.run_at(LON, "agent not-ready amy --reason lunch").unwrap();
    ready(&center, LON, "amy");
    let caller = first_call(&mut center, LON, "english").await;
    let talk = answers(&center, "amy", &caller).await;
    let firing = async || {
        Ok(Vec::from_iter(
            rows(&center.run_at(LON, "alert list")?, "alerts").map(|row| row["agent"].clone()),
        ))
    };
    center.until_shows("the rule fires at lon", vec![Value::from("amy")], firing).await;
    center.run_at(FRA, "agent set amy --team south").unwrap();
    hang_up(&talk).await;
    center.until_shows("the alert ends at lon", Vec::new(), firing).await;

    border(&center, LON, LinkState::Up);
    until_merged(&center, &ALL).await;
    let events = center.text(&["events", "--from", "oldest", "--until-now", "--format", "json"]);
    assert!(events.contains("\"amy\"") && !events.contains("alert-"), "{events}");
    let breaks = center.run("stats --breaks --by all --team north");
    assert!(rows(&breaks, "reasons").any(|row| row["reason"] == "lunch"), "{breaks}");
    assert_eq!(rows(&center.run("contact search --team north"), "records").count(), 1);
    check_books(&center, &ALL).await;
    center.close().await;
}
