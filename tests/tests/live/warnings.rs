//! Changes that would leave callers with nobody say so before: as single commands, and in a plan of files.

use std::fs;

use crate::{configuration::json, support::Lab};

/// Opening hours that are closed now, and for years.
const CLOSED: &str = "2099-01-01 09:00-10:00";

/// Dan serves chats and is on a break; one contact waits for him. Nobody serves night.
async fn center() -> Lab {
    let lab = Lab::start().await;
    for words in [
        "calendar put office --zone UTC --hours mon-sun\t00:00-24:00",
        "queue put night",
        "queue put chats --hours office",
        "queue number chat-us --queue chats",
        "agent put dan --site lon --queue chats --capacity chat=1",
        "agent login dan --not-ready lunch",
        "contact add --to chat-us --channel chat",
    ] {
        json(&lab, &[0], &words.split(' ').collect::<Vec<_>>());
    }
    lab
}

// Goal: each way to strand callers is warned of by the command that does it, also while the first node that it knows is down; the
// way back warns of nothing.
#[tokio::test(flavor = "multi_thread")]
async fn a_command_says_whom_it_strands() {
    let mut lab = center().await;
    lab.cluster.kill_node(2).unwrap();
    lab.until_lost(0).await;
    let said = |words: &str| {
        let output = lab.tandem(&[2, 0], &words.split(' ').collect::<Vec<_>>());
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "{words}: {said}");
        said
    };
    let everybody = "queue chats will have nobody for 1 who wait and for all who call chat-us";
    let closed = format!("calendar put office --zone UTC --hours {}", CLOSED.replace(' ', "\t"));
    let queue = "queue put chats --hours office";
    for (change, warning, back) in [
        ("site drain lon", everybody, "site open lon"),
        ("site cap lon 0", everybody, "site cap lon none"),
        ("agent logout dan", everybody, "agent login dan --not-ready lunch"),
        (
            "agent put dan --site lon --capacity chat=1",
            everybody,
            "agent put dan --site lon --queue chats --capacity chat=1",
        ),
        (
            "queue number chat-us --queue night",
            "queue night will have nobody for all who call chat-us",
            "queue number chat-us --queue chats",
        ),
        (
            &closed,
            "queue chats will have nobody for all who call chat-us",
            "calendar put office --zone UTC --hours mon-sun\t00:00-24:00",
        ),
        (&format!("{queue} --overflow closed=night"), "night, which no agent serves", queue),
        (&format!("{queue} --callback-key 1"), "no trunk takes outgoing calls", queue),
    ] {
        let warned = said(change);
        assert!(warned.contains(warning), "{change}: {warned}");
        let warned = said(back);
        assert!(!warned.contains("warning"), "{back}: {warned}");
    }
    lab.end();
}

// Goal: a plan of files warns of the same; files that change nothing warn of nothing.
#[tokio::test(flavor = "multi_thread")]
async fn a_plan_says_whom_it_strands() {
    let lab = center().await;
    let export = || String::from_utf8(lab.tandem(&[0], &["config", "export"]).stdout).unwrap();
    let file = lab.cluster.plan().dir.join("center.toml");
    let path = file.to_str().unwrap();
    let warnings = || json(&lab, &[0], &["config", "plan", path])["warnings"].to_string();
    let before = export();
    let hours = CLOSED.replace(' ', "\t");
    for (change, warning) in [
        (
            "agent put dan --site lon --capacity chat=1",
            "nobody for 1 who wait and for all who call",
        ),
        ("site weight lon 0", "nobody for 1 who wait and for all who call"),
        ("queue number chat-us --queue night", "queue night will have nobody for all who call"),
        (&format!("calendar put office --zone UTC --hours {hours}"), "nobody for all who call"),
        ("queue put chats --hours office --overflow closed=night", "which no agent serves"),
        ("queue put chats --hours office --callback-key 1", "no trunk takes outgoing calls"),
    ] {
        // The files of the changed center, tried on the center as it was.
        json(&lab, &[0], &change.split(' ').collect::<Vec<_>>());
        let changed = export();
        fs::write(&file, &before).unwrap();
        json(&lab, &[0], &["config", "apply", path, "--yes"]);
        // This center has no trunk, so its phones could not call for help. Nothing else is wrong with it.
        let said = json(&lab, &[0], &["config", "plan", path])["warnings"].clone();
        assert_eq!(said.as_array().unwrap().len(), 1, "before {change}: {said}");
        assert!(said.to_string().contains("no emergency number can be reached"), "{said}");
        fs::write(&file, changed).unwrap();
        assert!(warnings().contains(warning), "{change}: {}", warnings());
    }
    let trunk = "\n[[trunk]]\nname = 'out'\nhosts = ['127.0.0.1:5999']\noutbound = true\n";
    fs::write(&file, fs::read_to_string(&file).unwrap() + trunk).unwrap();
    assert!(!warnings().contains("no trunk"), "the file brings the trunk: {}", warnings());
    lab.end();
}
