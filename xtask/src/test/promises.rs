//! The live tests of `cargo xtask test`: one for each promise of the README. All others run in `long`.

use super::failures::TestId;
use crate::run::Failure;

/// Words of the README, and the test that shows them to be true. A new feature adds at most two rows.
const PROMISES: &[(&str, &str)] = &[
    ("When a node,", "scenarios::leader_killed"),
    ("a relay or", "scenarios::relay_killed"),
    ("a whole region fails", "losses::the_leaders_site_is_lost_with_its_relay"),
    ("as long as both ends can be reached", "partitions::cuts::between_relays"),
    ("**Routing**", "callbacks::who_presses_the_key_is_called_back"),
    ("[Chats, e-mails and tasks]", "channels::chats_outlive_the_node_where_they_came_in"),
    ("[Call flows]", "flows::journeys::callers_hear_their_flows"),
    ("Ordinary SIP phones", "conversations::peers::baresip_and_kamailio"),
    ("[A phone in the browser]", "console::a_browser_is_a_phone"),
    ("[Calling out]", "conversations::outgoing::agents_call_out"),
    ("[Emergency calls]", "conversations::outgoing_kills::outgoing_calls_outlive_nodes_and_relays"),
    ("[Trunks]", "trunks::a_carrier_demands_everything"),
    ("[Encrypted calls]", "conversations::encrypted::encrypted_calls"),
    (
        "[Recording]",
        "conversations::supervisors::a_supervisor_listens_whispers_joins_and_takes_over",
    ),
    ("[upgrades]", "maintenance::a_host_is_emptied_and_restarted"),
    ("[A site that serves alone]", "partitions::alone::a_cut_off_site_merges"),
    ("[Drills]", "drills::passing::observing_test_calls_and_schedules"),
    ("[A console]", "console::the_console_outlives_its_node"),
    ("[Moving load]", "history::plans_go_by_calendars"),
    ("[Campaigns]", "conversations::campaigns::a_carrier_counts_a_campaign"),
    ("[Scripts]", "forms::answers::answers_are_saved_and_erased"),
    ("[Forecasts]", "planning::a_planner_loses_a_site"),
    ("**Administration**", "documents::files_are_planned_applied_and_taken_back"),
    ("[Users and roles]", "access::people::a_user_signs_in"),
    ("[Teams]", "access::teams::teams_are_apart"),
    ("[Statistics]", "figures::an_administrator_reads_the_truth"),
    ("[Prometheus metrics with alerts]", "telemetry::metrics::metrics_say_what_happened"),
];

/// These read the data and commands of all releases. They start no cluster, so every run has time for them.
const RELEASES: &str = "test(/^released::(stored|parsing)::/)";

/// The tests, in nextest's language.
pub(super) fn filter() -> String {
    let tests: String = PROMISES.iter().map(|(_, test)| format!(" | test(={test})")).collect();
    format!("({RELEASES}{tests})")
}

/// Without this check, a renamed test would move to `long` unnoticed.
pub(super) fn check_that_all_exist(live_tests: &[TestId]) -> Result<(), Failure> {
    match PROMISES.iter().find(|(_, name)| live_tests.iter().all(|test| test.name != *name)) {
        None => Ok(()),
        Some((promise, name)) => Err(Failure::new(format!(
            "there is no live test {name}; name the one for {promise:?} in {}",
            file!()
        ))),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    // Goal: each feature of the README has one or two live tests here, and each of these has a promise.
    #[test]
    fn the_readme_and_the_list_agree() {
        let readme = std::fs::read_to_string(crate::root().join("README.md")).unwrap();
        for (promise, test) in PROMISES {
            assert!(
                readme.contains(promise),
                "the README lacks {promise:?}, the promise of {test}"
            );
        }
        let (_, rest) = readme.split_once("## Features\n\n").unwrap();
        for feature in rest.lines().take_while(|line| !line.is_empty()) {
            let count = PROMISES.iter().filter(|(promise, _)| feature.contains(promise)).count();
            assert!((1..=2).contains(&count), "{count} live tests are listed for: {feature}");
        }
    }

    // Goal: a listed test that no longer exists is named.
    #[test]
    fn a_renamed_test_is_missed() {
        let test =
            |(_, name): &(&str, &str)| TestId { program: String::new(), name: (*name).into() };
        let all = Vec::from_iter(PROMISES.iter().map(test));
        assert!(check_that_all_exist(&all).is_ok());
        assert!(check_that_all_exist(&all[1..]).unwrap_err().message.contains(PROMISES[0].1));
    }
}
