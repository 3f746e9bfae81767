//! Opt-outs that a tenant's own people enter.

use std::{fmt::Write, fs};

use serde_json::json;
use tandem_cluster::limits::LISTED_CALLERS_PER_TENANT_MAX;

use super::{at_desk, operator, said, start, token};

const ANN: [&str; 2] = ["+442079460001", "+442079460002"];
const BOB: [&str; 2] = ["+442079460003", "+442079460004"];
/// No campaign has this person.
const STRANGER: &str = "+442079460005";

// Goal: one number in the list `opted-out` brings the lead's others along. When the tenant's lists are full, they still take
// a lead's opt-out, and a stranger's is noted on the disk (K3).
#[tokio::test(flavor = "multi_thread")]
async fn an_opt_out_takes_all_numbers_and_needs_no_room() {
    let lab = start().await;
    operator(&lab, "tenant put acme");
    operator(&lab, "tenant set acme --country +44 --dial-region GB");
    let for_acme = |words: &str| operator(&lab, &format!("{words} --tenant acme"));
    for_acme("queue put sales");
    for_acme("campaign put spring --queue sales --any-time");
    let leads = lab.file("leads.csv");
    fs::write(&leads, format!("Name,Phone,Mobile\nAnn,{}\nBob,{}\n", ANN.join(","), BOB.join(",")))
        .unwrap();
    for_acme(&format!("campaign import spring {}", leads.display()));
    let own = token(&lab, "sue --role supervisor --tenant acme");
    let by_sue = |words: &str| {
        let output = at_desk(&lab, 0, words).env("TANDEM_TOKEN", &own).output().unwrap();
        (output.status.success(), said(&output))
    };
    let succeeds = |words: &str| {
        let (is_done, text) = by_sue(words);
        assert!(is_done, "{words}: {text}");
    };
    let listed = || for_acme("callers show opted-out")["callers"].clone();

    succeeds(&format!("callers add opted-out {}", ANN[0]));
    assert_eq!(listed(), json!(ANN));

    let mut members = String::new();
    for member in 0..LISTED_CALLERS_PER_TENANT_MAX {
        writeln!(members, "+4420794{:05}", 70_000 + member).unwrap();
    }
    let file = lab.file("members.txt");
    fs::write(&file, members).unwrap();
    for_acme(&format!("callers add members --file {}", file.display()));
    assert!(!by_sue(&format!("callers add members {STRANGER}")).0, "the lists are full");

    succeeds(&format!("callers add opted-out {} {STRANGER}", BOB[1]));
    assert_eq!(listed(), json!([ANN, BOB].concat()));
    // Only a number that has refused can be removed.
    succeeds(&format!("callers remove opted-out {STRANGER}"));
    assert!(!by_sue(&format!("callers remove opted-out {STRANGER}")).0);
    lab.end();
}
