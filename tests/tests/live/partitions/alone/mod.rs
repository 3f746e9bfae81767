//! Sites serve alone, and merge afterwards. The tests check order and counts, and print the times.
//!
//! A cut lasts as long as its story needs. `TANDEM_CUT_S=300` makes it last five minutes.

mod day;
mod scene;

use std::{
    fs,
    time::{Duration, Instant, SystemTime},
};

use serde_json::Value;
use tandem_lab::wan::LinkState;

use self::scene::{Scene, Way, check_gaps, give_up, hang_up, is_unavailable, rows};
use crate::{access::said, partitions::floor::Talk, recovery::found_anew, support::get};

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
async fn check_that_lon_says_so(scene: &Scene) {
    let status = scene.tandem(LON, "cluster status").unwrap();
    let stint = &status["as_of"]["alone"];
    assert!(stint["since_utc_ms"].as_u64() > Some(0), "{status}");
    assert!(stint["unmerged_contacts"].as_u64() > Some(0), "{status}");
    let status = said(&scene.floor.lab.tandem(&[LON], &["cluster", "status"]));
    assert!(status.contains("alone"), "{status}");
    let (code, words) = get(scene.cluster().metrics(LON), "/readyz").unwrap();
    assert!(code == 200 && words.contains("alone"), "/readyz says {code}: {words}");
    until_metric(scene, "1").await;

    // A command that waited for the merge would not end within this test's time.
    for (nodes, command) in [
        (&[LON, LON][..], &["queue", "put", "late", "--timeout", "3600"][..]),
        (&ALL, &["drill", "plan", "--timeout", "3600"]),
    ] {
        let refused = scene.floor.lab.tandem(nodes, command);
        assert!(
            !refused.status.success() && said(&refused).contains("after the merge"),
            "{refused:?}"
        );
    }
}

async fn until_metric(scene: &Scene, value: &str) {
    let shown = async || {
        let (_, page) = get(scene.cluster().metrics(LON), "/metrics")?;
        let line = page.lines().find(|line| line.starts_with("tandem_alone{"));
        Ok(line.and_then(|line| line.rsplit(' ').next()).map(str::to_owned))
    };
    scene.until("tandem_alone follows", Some(value.to_owned()), shown).await;
}

/// A node that has started again must have its legs before their peers can hang up.
async fn until_lon_has_its_legs(scene: &Scene, step: &str) {
    let loose = async || {
        let contacts = scene.cluster().api(LON)?.contacts().await?;
        let legs = contacts.into_iter().flat_map(|contact| contact.legs);
        Ok(legs.filter(|leg| leg.control != "held").collect::<Vec<_>>())
    };
    scene.until(&format!("lon has all legs {step}"), Vec::new(), loose).await;
}

/// Amy talks with a caller at lon, and both keepers of that recording are at other sites.
async fn record_elsewhere(scene: &mut Scene) -> Talk {
    let far_sites = "tenant set default --recording-site fra --recording-site mil";
    scene.floor.tandem(far_sites);
    scene.floor.tandem("queue set english --record always");
    scene.ready(LON, "amy");
    let caller = scene.call(Way::at(LON), "english").await;
    let talk = scene.answers("amy", &caller).await;
    scene.floor.tandem(&format!("{far_sites} --recording-site lon"));
    // This reading waits until lon has applied the change.
    scene.tandem(LON, "recording list").unwrap();
    talk
}

/// Waits until the only recording is stored, has at least this length, and has no gap.
async fn until_recorded_whole(scene: &Scene, least: Duration) {
    let judge = |row: &Value| {
        let length = Duration::from_millis(row["length_ms"].as_u64().unwrap_or(0));
        let gaps = rows(row, "marks").filter(|mark| mark["kind"] == "gap").cloned().collect();
        (row["state"].clone(), least.saturating_sub(length), gaps)
    };
    let recordings = async || {
        Ok(rows(&scene.tandem(FRA, "recording list")?, "recordings").map(judge).collect::<Vec<_>>())
    };
    let whole = vec![(Value::from("stored"), Duration::ZERO, Vec::<Value>::new())];
    scene.until("the recording is stored, long enough, and has no gap", whole, recordings).await;
}

// Goal: a site that does not serve alone stores the recording of a conversation that outlasts the majority.
#[tokio::test(flavor = "multi_thread")]
async fn a_recording_outlasts_its_keepers() {
    let mut scene = Scene::start(&[], &[("amy", LON, "english")]).await;
    let amys = record_elsewhere(&mut scene).await;
    let died = Instant::now();
    [FRA, MIL].into_iter().for_each(|site| scene.floor.lab.cluster.kill_node(site).unwrap());
    let folder = scene.cluster().places()[LON].dir.join("data/recordings/calls");
    let has_file = async || Ok(fs::read_dir(&folder).is_ok_and(|mut all| all.next().is_some()));
    scene.until("lon stores the recording", true, has_file).await;
    let_the_cut_last(died).await;

    // Then no node knows how long the outage has lasted, so the log's time leaves it out.
    scene.floor.lab.cluster.kill_node(LON).unwrap();
    ALL.into_iter().for_each(|site| scene.floor.lab.cluster.start_node(site).unwrap());
    let is_ready = async || Ok(get(scene.cluster().metrics(LON), "/readyz")?.0);
    scene.until("lon takes calls again", 200, is_ready).await;
    until_lon_has_its_legs(&scene, "with the majority").await;
    let talked = died.elapsed();
    hang_up(&amys).await;
    until_recorded_whole(&scene, talked).await;
    scene.floor.end().await;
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
    let (mut scene, lon) = (Scene::start(&[LON], &agents).await, Way::at(LON));
    for agent in ["eva", "fay"] {
        scene.ready(LON, agent);
    }
    let amys = record_elsewhere(&mut scene).await;
    let first = scene.call(lon, "english").await;
    let second = scene.call(lon, "english").await;
    scene.until_line("at the start", &[LON], &[&first, &second]).await;

    // Fay's phone dies with her site. Otherwise it would register at lon.
    scene.phone("fay").power_off().await.unwrap();
    let (died, since) = (Instant::now(), scene.floor.world.now());
    for site in [FRA, MIL] {
        scene.floor.lab.cluster.kill_site(site).unwrap();
    }
    let dead_utc_ms = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis();
    scene.until_alone("after the kills", LON).await;
    let third = scene.first_call(LON, "english").await;
    eprintln!("the first new caller was answered {:.1?} after the kills", died.elapsed());
    let spanish = scene.call(lon, "spanish").await;
    scene.serves("eva", &[&spanish]).await;
    eprintln!("a new caller had talked with an agent {:.1?} after the kills", died.elapsed());
    let polish = scene.try_call(lon, "polish").await.map(|caller| caller.number);
    assert!(
        polish.as_ref().is_err_and(|end| is_unavailable(end.as_ref())),
        "nobody at lon speaks Polish, so this caller was to get 503: {polish:?}"
    );
    scene.until_line("while alone", &[LON], &[&first, &second, &third]).await;
    check_that_lon_says_so(&scene).await;

    scene.ready(LON, "bob");
    scene.serves("bob", &[&first]).await;
    let bobs = scene.answers("bob", &second).await;
    give_up(&scene.call(lon, "english").await.call).await;
    let fourth = scene.call(lon, "english").await;
    scene.until_line("before the restart", &[LON], &[&third, &fourth]).await;
    check_gaps("since the kills", &[&amys, &bobs], since).await;
    let listed = scene.tandem(LON, "recording list").unwrap();
    assert_eq!(rows(&listed, "recordings").count(), 3, "{listed}");

    let since = scene.floor.world.now();
    scene.floor.lab.cluster.kill_node(LON).unwrap();
    scene.floor.lab.cluster.start_node(LON).unwrap();
    scene.until_alone("after its restart", LON).await;
    scene.until_line("after the restart", &[LON], &[&third, &fourth]).await;
    until_lon_has_its_legs(&scene, "after the restart").await;
    check_gaps("at the restart", &[&amys, &bobs], since).await;
    hang_up(&bobs).await;
    let bobs = scene.answers("bob", &third).await;

    let since = scene.floor.world.now();
    scene.floor.lab.cluster.stop_node(LON).unwrap();
    let data = scene.cluster().places()[LON].dir.join("data");
    let old = data.with_extension("old");
    assert!(data.join("alone").is_dir(), "the stopped node has no journal");
    fs::rename(&data, &old).unwrap();
    let stopped = Instant::now();
    found_anew(&mut scene.floor.lab, "recover", &old).await;
    scene.until_merged(&[LON]).await;
    scene.until_line("in the new cluster", &[LON], &[&fourth]).await;
    eprintln!("lon had merged into the new cluster {:.1?} after its stop", stopped.elapsed());
    until_metric(&scene, "0").await;
    until_lon_has_its_legs(&scene, "in the new cluster").await;
    check_gaps("at the recovery and the merge", &[&amys, &bobs], since).await;

    hang_up(&bobs).await;
    scene.serves("bob", &[&fourth]).await;
    hang_up(&amys).await;
    scene.check_books(&[LON]).await;
    let recordings = async || {
        let reply = scene.tandem(LON, "recording list")?;
        let shown = |row: &Value| format!("{} {}", row["agents"][0], row["state"]);
        let mut found: Vec<String> = rows(&reply, "recordings").map(shown).collect();
        found.sort();
        Ok(found)
    };
    let wanted = ["amy", "bob", "bob", "bob", "bob"].map(|agent| format!(r#""{agent}" "stored""#));
    scene.until("each English conversation has its recording", wanted.to_vec(), recordings).await;
    // Only what the dead keepers had taken may be missing.
    for row in rows(&scene.tandem(LON, "recording list").unwrap(), "recordings") {
        for gap in rows(row, "marks").filter(|mark| mark["kind"] == "gap") {
            let utc_ms = row["began_utc_ms"].as_u64().unwrap() + gap["to_ms"].as_u64().unwrap();
            assert!(u128::from(utc_ms) < dead_utc_ms + 1_000, "a gap after the kills: {row}");
        }
    }

    scene.floor.end().await;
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
    let mut scene = Scene::start(&[LON], &agents).await;
    let mut talks = Vec::new();
    for (site, agent, record) in [(LON, "amy", "always"), (FRA, "fay", "never")] {
        scene.floor.tandem(&format!("queue set english --record {record}"));
        scene.ready(site, agent);
        let caller = scene.call(Way::at(site), "english").await;
        talks.push(scene.answers(agent, &caller).await);
    }
    // The cut leaves lon's carrier with lon alone, but mil's carrier reaches both sides.
    let contested = scene.call(Way { carrier: MIL, node: LON }, "spanish").await;
    scene.until_line("at the start", &ALL, &[&contested]).await;

    let (cut, since) = (Instant::now(), scene.floor.world.now());
    scene.border(LON, LinkState::Down);
    scene.until_alone("after the cut", LON).await;
    let away = async || {
        let sites = scene.cluster().api(FRA)?.status_local().await?.away_sites;
        Ok(sites.into_iter().map(|away| away.site).collect::<Vec<_>>())
    };
    scene.until("the majority counts lon as away", vec!["lon".to_owned()], away).await;
    for (site, agent) in [(LON, "bob"), (FRA, "gus")] {
        let ends = scene.first_call(site, "english").await;
        eprintln!("{agent}'s site has answered a caller {:.1?} after the cut", cut.elapsed());
        scene.ready(site, agent);
        scene.serves(agent, &[&ends]).await;
        let stays = scene.call(Way::at(site), "english").await;
        talks.push(scene.answers(agent, &stays).await);
        give_up(&scene.call(Way::at(site), "english").await.call).await;
    }

    // Either side may have this caller. The other side's agent stays ready until the end, and must never hear them.
    scene.ready(LON, "eva");
    scene.ready(FRA, "ines");
    let count = async || Ok(scene.agents_of(&contested).await.len());
    scene.until("one agent hears the contested caller", 1, count).await;
    let winner = scene.agents_of(&contested).await.remove(0);
    let contested_talk = scene.answers(&winner, &contested).await;
    eprintln!("the contested caller talks with {winner}");

    let mut line = Vec::new();
    for site in [LON, FRA, LON, LON, MIL] {
        line.push(scene.call(Way::at(site), "english").await);
        tokio::time::sleep(APART).await;
    }
    let line: Vec<_> = line.iter().collect();
    scene.until_line("during the cut", &[LON], &[line[0], line[2], line[3]]).await;
    let past = scene.floor.lab.tandem(&[LON, LON], &["events", "--until-now"]);
    assert!(past.status.success() && said(&past).contains("alone"), "{past:?}");
    let_the_cut_last(cut).await;
    // The majority cannot know where amy's recording ends.
    let listed = scene.tandem(FRA, "recording list").unwrap();
    let id = listed["recordings"][0]["contact"].as_str().unwrap();
    let erase = ["recording", "erase", id, "--from", "0:01", "--yes"];
    let erased = scene.floor.lab.tandem(&[FRA], &erase);
    assert!(!erased.status.success() && said(&erased).contains("still be"), "{erased:?}");
    check_gaps("during the cut", &talks.iter().collect::<Vec<_>>(), since).await;
    talks.push(contested_talk);

    // The stint goes on through a repair that does not last.
    let since = scene.floor.world.now();
    let began_utc_ms = scene.stint(LON).await.unwrap().expect("lon is still alone").since_utc_ms;
    for (state, is_linked) in [(LinkState::Up, true), (LinkState::Down, false)] {
        scene.border(LON, state);
        let stint =
            async || Ok(scene.stint(LON).await?.map(|own| (own.since_utc_ms, own.is_linked)));
        let step = "lon has noticed the link's change, in the same stint";
        scene.until(step, Some((began_utc_ms, is_linked)), stint).await;
    }
    scene.border(LON, LinkState::Up);
    let repaired = Instant::now();
    scene.until_merged(&ALL).await;
    scene.until_line("after the merge", &ALL, &line).await;
    eprintln!("there was one queue {:.1?} after the repair", repaired.elapsed());

    let listed = scene.tandem(FRA, "recording list").unwrap();
    assert_eq!(listed["recordings"][0]["state"], "recording", "{listed}");

    // Gus gets lon's callers too, in their turn.
    hang_up(&talks.remove(3)).await;
    scene.serves("gus", &line).await;
    check_gaps("around the merge", &talks.iter().collect::<Vec<_>>(), since).await;
    let talked_since_cut = cut.elapsed();
    for talk in &talks {
        hang_up(talk).await;
    }
    scene.check_books(&ALL).await;
    // The majority has given amy's call up during a long cut, and its recording must not end there.
    until_recorded_whole(&scene, talked_since_cut).await;
    scene.check_digests().await;
    scene.floor.end().await;
}

// Goal: three sites that all serve alone become one center again, with one line by true arrival and every caller counted once.
#[tokio::test(flavor = "multi_thread")]
async fn all_sites_alone() {
    let agents = [("amy", LON, "english"), ("fay", FRA, "english"), ("mia", MIL, "english")];
    let mut scene = Scene::start(&ALL, &agents).await;
    let cut = Instant::now();
    for site in ALL {
        scene.border(site, LinkState::Down);
    }
    let mut talks = Vec::new();
    for (agent, site, _) in agents {
        scene.until_alone("after the cuts", site).await;
        scene.ready(site, agent);
        let ends = scene.first_call(site, "english").await;
        eprintln!("{agent}'s site has answered a caller {:.1?} after the cuts", cut.elapsed());
        scene.serves(agent, &[&ends]).await;
        let stays = scene.call(Way::at(site), "english").await;
        talks.push(scene.answers(agent, &stays).await);
    }
    let mut line = Vec::new();
    for site in [MIL, LON, FRA, LON] {
        line.push(scene.call(Way::at(site), "english").await);
        tokio::time::sleep(APART).await;
    }
    let line: Vec<_> = line.iter().collect();
    let_the_cut_last(cut).await;

    let (repaired, since) = (Instant::now(), scene.floor.world.now());
    for site in ALL {
        scene.border(site, LinkState::Up);
    }
    scene.until_merged(&ALL).await;
    scene.until_line("after the merges", &ALL, &line).await;
    eprintln!("there was one queue {:.1?} after the repair", repaired.elapsed());
    check_gaps("around the merges", &talks.iter().collect::<Vec<_>>(), since).await;

    hang_up(&talks.remove(0)).await;
    scene.serves("amy", &line).await;
    for talk in &talks {
        hang_up(talk).await;
    }
    scene.check_books(&ALL).await;
    scene.check_digests().await;
    scene.floor.end().await;
}
