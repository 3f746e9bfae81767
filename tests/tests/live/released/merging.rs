//! Today's program runs the newest release's three sites, of which one was killed while it served alone.

use serde_json::json;

use super::{
    Release, content,
    reading::{differences, recorded},
    samples_block,
    three_sites::{self, ADAS_PASSWORD, ARCHIVE, FOUND},
};
use crate::{
    support::{Lab, programs},
    upgrade::until_equal,
};

// Goal: the journals of a stint and of an emergency call reach the log. Recordings, records, figures, users, the audit
// and a drill's report are what the released program found after the same merge. A password and a token still work.
#[tokio::test(flavor = "multi_thread")]
async fn three_sites_of_the_newest_release_go_on() {
    let release = Release::newest();
    if release.is_to_be_written("backup.json") {
        content::write(&release).await;
    }
    if release.is_to_be_written(FOUND) {
        three_sites::write(&release).await;
    }
    let written = recorded(&release.file(FOUND));
    let mut lab = Lab::prepare_at(samples_block().await, |dir, block| {
        release.unpack(ARCHIVE, dir);
        three_sites::plan(dir, &programs(), block)
    });
    three_sites::merge(&mut lab, written["served_alone"].as_str().unwrap()).await;
    let readings = written["readings"].as_object().unwrap().iter();
    let faults: Vec<_> = readings
        .flat_map(|(command, answer)| {
            differences(command, answer, &three_sites::run(&lab, command))
        })
        .collect();
    assert_eq!(faults, [""; 0]);

    let web = lab.cluster.web(1, None).unwrap();
    for (call, token, request) in [
        ("Sessions/SignIn", "", json!({ "name": "ada", "password": ADAS_PASSWORD })),
        ("Queues/List", written["token"].as_str().unwrap(), json!({})),
    ] {
        let (status, answer) = web.post(call, token, &request).await.unwrap();
        assert_eq!(status, 200, "{call}: {answer}");
    }
    until_equal(&lab.cluster).await;
    lab.end();
}
