//! Prompts on the command line of a real cluster.

use std::{fs, path::Path};

use serde_json::Value;

use crate::{configuration::json, support::Lab};

fn sample(name: &str) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../node/src/prompts/samples");
    folder.join(name).to_str().unwrap().to_owned()
}

/// Name and language of a tenant's stored prompts.
fn stored(lab: &Lab, tenant: &str) -> Vec<String> {
    let reply = json(lab, &[1], &["prompt", "list", "--stored", "--tenant", tenant]);
    let text = |row: &Value, field| row[field].as_str().unwrap().to_owned();
    let rows = reply["prompts"].as_array().unwrap().iter();
    rows.map(|row| text(row, "name") + "/" + &text(row, "language")).collect()
}

/// Stores 1.4 MB of music.
pub(crate) fn upload_three_minutes(lab: &Lab) {
    let file = lab.cluster.plan().dir.join("music.wav");
    let samples: Vec<u8> = (0x20..0x6f).chain(0xa0..0xf0).cycle().take(1_440_000).collect();
    fs::write(&file, tandem_node::prompts::wav(&samples)).unwrap();
    json(lab, &[0], &["prompt", "put", file.to_str().unwrap()]);
}

fn assert_refused(lab: &Lab, words: &[&str], code: i32, reason: &str) {
    let output = lab.tandem(&[0], &[&["prompt"], words].concat());
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(code) && said.contains(reason), "{words:?}: {said}");
}

// Goal: an administrator replaces a prompt of the first set, adds a folder, and takes both back; other nodes have
// them, other tenants do not, and a bad file changes nothing.
#[tokio::test(flavor = "multi_thread")]
async fn prompts_are_put_heard_and_removed() {
    let lab = Lab::start().await;
    let path = |name: &str| lab.cluster.plan().dir.join(name).to_str().unwrap().to_owned();
    let (saved, folder, flac) = (path("saved.wav"), path("fr"), sample("tones.flac"));
    let heard = |language: &str| {
        let play = ["prompt", "play", "closed", "--language", language, "--to", &saved];
        json(&lab, &[2], &play)["prompt"].clone()
    };
    let german = heard("de");
    assert!(german["first_set"] == true && german["placeholder"] == true, "{german}");
    assert_eq!(
        fs::read(&saved).unwrap().len() as u64,
        44 + 16 * german["length_ms"].as_u64().unwrap()
    );

    let put = ["prompt", "put", &flac, "--name", "closed", "--language", "de"];
    let own = json(&lab, &[0], &put)["prompts"][0].clone();
    assert_eq!(json(&lab, &[1], &put)["prompts"][0], own);
    assert_eq!(heard("de-at"), own);
    assert_eq!(heard("en")["text"], "We are closed at the moment.");
    let listed = lab.tandem(&[0], &["prompt", "list", "closed"]).stdout;
    let listed = String::from_utf8(listed).unwrap();
    for words in ["first set, replaced", "first set, placeholder", "stored", "We are closed"] {
        assert_eq!(listed.matches(words).count(), 1, "{words}: {listed}");
    }

    fs::create_dir(&folder).unwrap();
    assert_refused(&lab, &["put", &folder], 1, "holds no audio file");
    fs::copy(sample("tones.mp3"), path("fr/closed.wav")).unwrap();
    fs::copy(sample("tones.ogg"), path("fr/music.ogg")).unwrap();
    fs::write(path("fr/notes.txt"), "recorded in May").unwrap();
    fs::write(path("fr/welcome.m4a"), b"\0\0\0\x20ftypM4A ").unwrap();
    assert_refused(&lab, &["put", &folder], 1, "welcome.m4a is damaged");
    fs::remove_file(path("fr/welcome.m4a")).unwrap();
    assert_refused(&lab, &["put", &folder, "--name", "one"], 1, "single file");
    assert_refused(&lab, &["put", &flac, &sample("tones.ogg")], 1, "both be prompt tones");
    assert_refused(&lab, &["put", &path("none.wav")], 1, "cannot be read");
    assert_refused(&lab, &["put", &flac, "--language", "German"], 2, "language tag");
    assert_refused(&lab, &["put", &flac, "--tenant", "acme"], 1, "acme");
    assert_refused(&lab, &["put", &flac, "--name", "Welcome"], 1, "only by letter case");
    assert_eq!(stored(&lab, "default"), ["closed/de"]);
    json(&lab, &[0], &["prompt", "put", &folder, "--language", "fr"]);
    json(&lab, &[0], &["prompt", "put", &flac, "--name", "music"]);
    assert_eq!(stored(&lab, "default"), ["closed/de", "closed/fr", "music/", "music/fr"]);

    json(&lab, &[0], &["tenant", "put", "acme"]);
    assert_eq!(stored(&lab, "acme"), [""; 0]);
    assert_refused(&lab, &["play", "music", "--tenant", "acme"], 1, "no prompt \"music\"");
    assert_refused(&lab, &["remove", "music", "--tenant", "acme"], 1, "no prompt music is stored");

    json(&lab, &[0], &["prompt", "remove", "music", "--language", "any"]);
    json(&lab, &[0], &["prompt", "remove", "closed"]);
    assert_eq!(stored(&lab, "default"), ["music/fr"]);
    assert_eq!(heard("de"), german);
    lab.end();
}

// Goal: the longest prompt reaches a node that was down meanwhile, and is whole after that node's restart.
#[tokio::test(flavor = "multi_thread")]
async fn the_longest_prompt_reaches_a_node_that_was_down() {
    let mut lab = Lab::start().await;
    let dir = lab.cluster.plan().dir.clone();
    let path = |name: &str| dir.join(name).to_str().unwrap().to_owned();
    let samples: Vec<u8> = (0x20..0x6f).chain(0xa0..0xf0).cycle().take(4_800_000).collect();
    fs::write(path("music.wav"), tandem_node::prompts::wav(&samples)).unwrap();
    lab.cluster.stop_node(2).unwrap();
    let put = json(&lab, &[0], &["prompt", "put", &path("music.wav")]);
    assert_eq!(put["prompts"][0]["length_ms"], 600_000);
    let save = |lab: &Lab, node| {
        json(lab, &[node], &["prompt", "play", "music", "--to", &path("saved.wav")]);
        fs::read(path("saved.wav")).unwrap()
    };
    let whole = save(&lab, 0);
    assert_eq!(whole.len(), 44 + 2 * samples.len());
    for _ in ["from the log", "from its disk"] {
        lab.cluster.start_node(2).unwrap();
        lab.cluster.until_up(&[0, 1, 2]).await.unwrap();
        assert!(save(&lab, 2) == whole);
        lab.cluster.stop_node(2).unwrap();
    }
    lab.end();
}
