//! Callers go through flows and queues of a healthy cluster.

use jiff::{Timestamp, ToSpan};
use tandem_chaos::{check::Allowances, cluster::Timing, targets};
use tandem_phone::{Phone, SentAudio};

use super::{
    program::Program,
    script::{Script, messages, only_agent, read_wav},
    visitor::{Keys, MUSIC, Visitor, spoken_ms, story},
};
use crate::{
    conversations::{cases, side_by_side},
    support::{Center, Lab, PATIENCE_MS, check_pause, steady, until},
};

const GAP_MS_MAX: u64 = 60;
const SPOKEN_MS: u64 = 2_000;
const OVERTAKEN_MS_MAX: u64 = 100;
/// Behind these, Tandem waits for the caller or an agent talks.
const BEFORE_WAITS: [&str; 5] = ["languages", "account", "de/account", "leave-a-message", "rate"];

// Goal: callers with either law and either kind of keys hear a menu, a question, a queue's greeting, music and
// announcements, a rating, a voicemail and the announcement for everybody: each whole, in order and without a gap.
// What they type and speak arrives.
#[tokio::test(flavor = "multi_thread")]
async fn callers_hear_their_flows() {
    let other_day = (Timestamp::now() + 72.hours()).strftime("%a").to_string().to_lowercase();
    let script = Script {
        own: &[
            ("hello", 1_010),
            ("notice", 730),
            ("short", 250),
            ("languages", 900),
            ("account", 5_000),
            ("de/account", 5_000),
            ("checking", 990),
            ("gold", 700),
            ("greeting", 800),
            ("advert", 600),
            (MUSIC, 1_500),
            ("news", 1_000),
        ],
        first_set: "place-next de/place-before de/number-2 de/place-after rate thank-you wrong-input closed \
                    leave-a-message message-taken goodbye record-announcement announcement-on",
        configuration: &include_str!("journeys.toml").replace("OTHER_DAY", &other_day),
    };
    let lab = Lab::prepare_with(steady(Timing::BETWEEN_CITIES));
    let (mut center, program) = script.open(lab).await;
    let amy = only_agent(&mut center, "amy", "support").await;
    side_by_side(cases![
        to_an_agent(&center, &program, &amy),
        voicemail(&center),
        exit_key(&center)
    ])
    .await;
    announcement_by_command(&center).await;
    announcement_by_phone(&center).await;
    center.close().await;
}

/// Of what they have heard so far.
async fn check_gaps(visitor: &Visitor) {
    let report = visitor.report().await;
    let pairs = report.media.prompts.windows(2);
    let joined = pairs.filter(|pair| !BEFORE_WAITS.contains(&&*pair[0].name));
    let longest = joined.max_by_key(|pair| pair[1].pause_before_ms).unwrap();
    let (before, gap_ms) = (&longest[0].name, longest[1].pause_before_ms);
    check_pause(&format!("the pause after {before}"), gap_ms, GAP_MS_MAX);
    let target_ms = Allowances::default().gap_ms_max;
    check_pause("the longest gap between packets", report.media.gap_ms_max(), target_ms);
    assert_eq!(report.media.sequence_faults(), 0, "a packet was played twice");
}

/// A recording has what was spoken from its beginning, packet after packet. The key that ends it may overtake the last ones.
fn check_spoken(what: &str, kept_ms: u64) {
    assert!(kept_ms >= SPOKEN_MS / 2, "{what} has only {kept_ms} ms");
    let missing_ms = (SPOKEN_MS + OVERTAKEN_MS_MAX).saturating_sub(kept_ms);
    targets::check_ms(&format!("missing at the end of {what}"), missing_ms, OVERTAKEN_MS_MAX)
        .unwrap();
}

async fn to_an_agent(center: &Center, program: &Program, amy: &Phone) {
    let english = Visitor::calls(center, "100", 1, Keys::Events).await;
    let german = Visitor::calls(center, "100", 2, Keys::Info).await;
    for (visitor, key, question, digits) in
        [(&english, "1", "account", "1000#"), (&german, "2", "de/account", "0010001#")]
    {
        visitor.hears_out("languages").await;
        visitor.types(key).await;
        visitor.hears(question).await;
        visitor.types(digits).await;
        visitor.hears("greeting").await;
    }
    for (visitor, question, place, law) in [
        (&english, "account", "place-next", 0),
        (&german, "de/account", "de/place-before de/number-2 de/place-after", 8),
    ] {
        for prompt in ["advert", MUSIC, "advert", MUSIC] {
            visitor.hears(prompt).await;
        }
        let report = visitor.report().await;
        let wanted = format!(
            "hello notice short short languages {question}~ checking gold greeting \
             {place} advert music {place} advert music"
        );
        assert!(story(&report).starts_with(&wanted), "{}", story(&report));
        assert_eq!(report.media.ssrcs[0].payload_types, [law]);
        check_gaps(visitor).await;
    }
    let asked = |visitor: &Visitor, language, account| {
        let [request] = program.requests(&visitor.number).try_into().unwrap();
        let body = &request.body;
        let told = [&body["step"], &body["language"], &body["attributes"]["account"]];
        assert_eq!(told, ["lookup", language, account], "{body}");
        request
    };
    let (first, second) = (asked(&english, "en", "1000"), asked(&german, "de", "0010001"));
    assert_ne!(first.key, second.key);

    center.tandem(&["agent", "login", "amy"]);
    let leg = amy.wait_call(PATIENCE_MS).await.unwrap();
    english.call.send_audio(SentAudio::Tagged).await.unwrap();
    english.call.wait_hears(leg.sender_tag(), PATIENCE_MS).await.unwrap();
    leg.wait_hears(english.call.sender_tag(), PATIENCE_MS).await.unwrap();
    german.hangs_up().await;
    leg.hang_up().await.unwrap();
    for key in ["7", "4"] {
        english.hears_out("rate").await;
        english.types(key).await;
    }
    let heard = english.is_hung_up_on().await;
    assert!(heard.ends_with(" rate wrong-input rate thank-you"), "{heard}");

    let contact = first.body["contact"].as_str().unwrap();
    let explained = || Some(center.text(&["explain", contact])).filter(|it| it.contains("4 of 5"));
    let explained = until("explain has the rating", async || explained()).await;
    for words in
        ["presses 1", "types 1000", "answers gold", "hears place 1", "waits in queue support"]
    {
        assert!(explained.contains(words), "{words}: {explained}");
    }
    let ratings = center.text(&["stats", "ratings", "--csv"]);
    for row in ["queue,support,1,1,4.00,0,0,0,1,0", "agent,amy,1,1,4.00,0,0,0,1,0"] {
        assert!(ratings.contains(row), "{ratings}");
    }
    let steps = center.text(&["stats", "flows", "--csv"]);
    for row in ["main,language,2,0,0,0,0,", "main,german,1,", "main,gold,2,"] {
        assert!(steps.contains(row), "{steps}");
    }
}

async fn voicemail(center: &Center) {
    let visitor = Visitor::calls(center, "200", 0, Keys::Info).await;
    visitor.speaks_after("leave-a-message", 1).await;
    visitor.goes_on_for(SPOKEN_MS + OVERTAKEN_MS_MAX).await;
    visitor.types("#").await;
    assert_eq!(visitor.is_hung_up_on().await, "closed leave-a-message message-taken");
    check_gaps(&visitor).await;
    let [(_, message)] = messages(center, "messages").try_into().unwrap();
    check_spoken("the message", spoken_ms(&message, 1));
}

async fn exit_key(center: &Center) {
    let visitor = Visitor::calls(center, "300", 0, Keys::Events).await;
    visitor.hears(MUSIC).await;
    visitor.types("59").await;
    assert_eq!(visitor.is_hung_up_on().await, "music goodbye");
    check_gaps(&visitor).await;
}

async fn announcement_by_command(center: &Center) {
    let waiting = Visitor::calls(center, "300", 1, Keys::Events).await;
    waiting.hears(MUSIC).await;
    center.tandem(&["announcement", "on", "news"]);
    let new = Visitor::calls(center, "300", 2, Keys::Info).await;
    for visitor in [&waiting, &new] {
        visitor.hears("news").await;
        visitor.hears(MUSIC).await;
        check_gaps(visitor).await;
    }
    center.tandem(&["announcement", "off"]);
    let later = Visitor::calls(center, "300", 0, Keys::Events).await;
    later.hears(MUSIC).await;
    for (visitor, heard) in [(waiting, "music news music"), (new, "news music"), (later, "music")] {
        assert_eq!(visitor.hangs_up().await, heard);
    }
}

async fn announcement_by_phone(center: &Center) {
    const MANAGER: &str = "+441632960999";
    center.tandem(&["callers", "add", "managers", MANAGER]);
    let stranger = Visitor::calls(center, "400", 0, Keys::Events).await;
    let waiting = Visitor::calls(center, "300", 2, Keys::Info).await;
    let file = center.lab.file("heard.wav");
    waiting.call.record(&file).await.unwrap();
    let manager = Visitor::calls_from(center, MANAGER, "400", 1, Keys::Events).await;
    manager.speaks_after("record-announcement", 2).await;
    manager.goes_on_for(SPOKEN_MS + OVERTAKEN_MS_MAX).await;
    manager.types("#").await;
    assert_eq!(manager.is_hung_up_on().await, "record-announcement announcement-on");
    assert_eq!(stranger.is_hung_up_on().await, "");
    // The manager has heard it too, behind other words.
    waiting.hangs_up().await;
    until("the phone has written what it heard", async || file.exists().then_some(())).await;
    check_spoken("the announcement", spoken_ms(&read_wav(&file), 2));
}
