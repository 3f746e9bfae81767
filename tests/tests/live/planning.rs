//! A planner's way from a former system's export to the loss of a site.

use std::{fmt::Write, fs};

use jiff::{Timestamp, ToSpan, tz::TimeZone};
use serde_json::{Value, json};

use crate::{
    access::{call, operator, said, start, token},
    configuration::json,
    support::{Center, Lab, until},
};

/// Writes three weeks that end yesterday, with so many calls in each half hour from 8 to 18 o'clock of UTC.
pub(crate) fn export(lab: &Lab, calls: u32) -> String {
    let today = TimeZone::UTC.to_datetime(Timestamp::now()).date();
    let mut text = "Calls by interval\n\nDate;Time;Calls offered;AHT\n".to_owned();
    for day in (1..=21).rev().map(|back| today - back.days()) {
        for half in 16..36 {
            let date = day.strftime("%d.%m.%Y");
            writeln!(text, "{date};{}:{:02};{calls};3:00", half / 2, half % 2 * 30).unwrap();
        }
    }
    let file = lab.file("export.csv");
    fs::write(&file, text).unwrap();
    file.display().to_string()
}

fn at_ten(quarters: &Value) -> &Value {
    &quarters[40]
}

// Goal: imported history gives a forecast and no statistics. Staffing says what a lost site costs and what would hold the
// target. All of it outlives the node that took it, a lost site's agents are excused, and another tenant sees nothing.
#[tokio::test(flavor = "multi_thread")]
async fn a_planner_loses_a_site() {
    let mut lab = start().await;
    for words in [
        "queue put sales",
        "tenant put acme",
        "agent put amy --site lon",
        "agent put bob --site fra",
    ] {
        operator(&lab, words);
    }
    let refused = said(&lab.tandem(&[0], &["forecast", "show", "--queue", "sales"]));
    assert!(refused.contains("two weeks of history"), "{refused}");
    let file = export(&lab, 100);
    let imported = operator(&lab, &format!("forecast import {file} --queue sales --zone UTC"));
    assert_eq!(imported["import"]["count"], 42_000);
    assert_eq!(operator(&lab, "stats --from 2020-01-01 --by day")["queues"], json!([]));
    let pattern = |words: &str, hours: &str| {
        let words: Vec<_> = ["shift", "pattern"]
            .into_iter()
            .chain(words.split(' '))
            .chain(["--hours", hours])
            .collect();
        json(&lab, &[0], &words);
    };
    pattern("office --staff lon=8 --staff fra=6 --queue sales", "mon-sun 08:00-18:00");
    pattern("always --agent amy,bob --from yesterday", "mon-sun 00:00-24:00");
    operator(&lab, "forecast set --grace 0");

    lab.lead_at(1).await;
    lab.cluster.kill_site(0).unwrap();
    let forecast = operator(&lab, "forecast show --queue sales --from tomorrow");
    let ten = at_ten(&forecast["quarters"]);
    assert!(
        (ten["offered"].as_f64().unwrap() - 50.0).abs() < 0.5 && ten["handling_s"] == 180.0,
        "{ten}"
    );
    assert!(ten["low"].as_f64() < Some(45.0) && ten["high"].as_f64() > Some(55.0), "{ten}");
    assert_eq!(forecast["quarters"][20]["offered"], 0.0);

    let loss =
        &operator(&lab, "staffing without fra --from tomorrow --at lon")["losses"][0]["staffing"];
    let [with_all, without, with_more] =
        ["service_level_with_all", "service_level", "service_level_with_more"]
            .map(|key| loss["total"][key].as_f64().unwrap());
    assert!(with_all > 85.0 && without < 40.0 && with_more > 78.0, "{}", loss["total"]);
    let ten = at_ten(&loss["quarters"]);
    assert_eq!((&ten["needed"], &ten["scheduled"]), (&json!(13.0), &json!(8.0)), "{ten}");
    assert!((4..=6).contains(&ten["more_agents"]["lon"].as_u64().unwrap()), "{ten}");
    assert_eq!(
        operator(&lab, "staffing suggest --from tomorrow")["suggestion"][1]["suggested"],
        13
    );
    let plan = said(&lab.tandem(&[1], &["drill", "plan"]));
    assert_eq!(plan.matches("The safest hour begins on").count(), 3, "{plan}");

    let states = async || {
        let now = operator(&lab, "shift now");
        let states = [0, 1].map(|at| {
            format!("{} {}", now["agents"][at]["agent"], now["agents"][at]["state"])
                .replace('"', "")
        });
        (states == ["bob absent", "amy excused"]).then_some(())
    };
    until("only the agent of the lost site is excused", states).await;
    let kept = operator(&lab, "shift adherence --from yesterday --days 2");
    assert!(
        kept["agents"][0]["excused_ms"].as_u64() > kept["agents"][1]["excused_ms"].as_u64(),
        "{kept}"
    );

    lab.bring_back(0).await;
    let tomorrow = TimeZone::UTC.to_datetime(Timestamp::now()).date() + 1.days();
    let leave = lab.file("leave.csv");
    fs::write(&leave, format!("agent,date,start,end,activity\namy,{tomorrow},,,leave\nbob,{tomorrow},10:00,11:00,training\n")).unwrap();
    operator(&lab, &format!("shift import {}", leave.display()));
    let hours = |agent: &str| {
        let listed =
            operator(&lab, &format!("shift list --from {tomorrow} --days 2 --agent {agent}"));
        let from = TimeZone::UTC.to_timestamp(tomorrow.into()).unwrap().as_millisecond();
        let hour = |at: &Value| ((at.as_i64().unwrap() - from) / 3_600_000).clamp(0, 48);
        let shifts = listed["shifts"].as_array().unwrap().iter();
        shifts
            .map(|shift| hour(&shift["from_utc_ms"])..hour(&shift["to_utc_ms"]))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        [hours("amy"), hours("bob")].concat(),
        [24..48, 0..10, 11..48],
        "leave is taken out of a pattern"
    );

    let acme = token(&lab, "acme --role admin --tenant acme");
    assert_eq!(call(&lab, 0, "Planning/Get", &acme, json!({})).await.1["imports"], json!([]));
    assert_eq!(
        call(&lab, 0, "Planning/Remove", &acme, json!({"id": imported["import"]["id"]})).await.0,
        404
    );
    assert_eq!(
        call(&lab, 0, "Planning/Staffing", &acme, json!({"all_tenants": true})).await.0,
        403
    );
    operator(&lab, &format!("forecast remove {}", imported["import"]["id"]));
    assert!(!lab.tandem(&[0], &["forecast", "show"]).status.success());
    lab.end();
}

// Goal: two Saturdays of overtime remove no shift of the weeks between them until somebody agrees. Added shifts, leave
// and a new roster need no answer.
#[tokio::test(flavor = "multi_thread")]
async fn overtime_stops_before_it_erases_shifts() {
    let center = Center::open(Lab::start().await).await;
    center.tandem(&["agent", "put", "ana", "--site", "lon"]);
    let today = TimeZone::UTC.to_datetime(Timestamp::now()).date();
    let file = center.lab.file("shifts.csv");
    let write = |rows: &[(i32, &str)]| {
        let mut text = "agent,date,start,end,activity\n".to_owned();
        for &(day, rest) in rows {
            writeln!(text, "ana,{},{rest}", today + day.days()).unwrap();
        }
        fs::write(&file, text).unwrap();
    };
    let import = ["shift", "import", file.to_str().unwrap(), "--zone", "UTC"];
    let with = |option: &str| center.tandem(&[&import[..], &[option]].concat());
    let hours = |reply: &Value| reply["removed_ms"].as_u64().unwrap() / 3_600_000;
    let week = |times: &'static str| Vec::from_iter((2..7).map(|day| (day, times)));

    write(&week("09:00,17:00,"));
    center.tandem(&import);
    write(&week("18:00,23:00,"));
    assert_eq!(hours(&center.tandem(&import)), 40);
    let mut leave = week(",,leave");
    leave[0] = (2, "18:00,23:00,");
    write(&leave);
    assert_eq!(hours(&center.tandem(&import)), 20);
    write(&week("09:00,17:00,"));
    center.tandem(&import);

    write(&[(1, "09:00,13:00,"), (8, "09:00,13:00,")]);
    let (_, refusal) = center.refused(&import);
    for part in ["would remove 40 h from ana", "--add", "--yes"] {
        assert!(refusal.contains(part), "{refusal}");
    }
    assert_eq!(hours(&with("--dry-run")), 40, "the refused import has removed nothing");
    assert_eq!(hours(&with("--add")), 0);
    assert_eq!(hours(&with("--yes")), 40);
    center.close().await;
}
