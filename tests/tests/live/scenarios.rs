//! The chaos scenarios as tests: the short set, and three of the others, which take turns from commit to commit.

use std::process::Command;

use tandem_chaos::scenario::{self, Set};

use crate::support::{Block, built};

fn names(set: Set) -> Vec<String> {
    let all = scenario::all().unwrap().into_iter();
    all.filter(|scenario| scenario.set == set).map(|scenario| scenario.name).collect()
}

fn holds(name: &str) {
    let dir = tempfile::Builder::new().prefix("tandem-scenario-").tempdir().unwrap();
    let block = Block::take();
    let mut run = Command::new(built().join("tandem-chaos"));
    run.args(["run", name, "--block", &block.number.to_string(), "--dir"]).arg(dir.path());
    let status = run.status().unwrap();
    assert!(status.success(), "{name} ended with {status}; see {}", dir.keep().display());
}

macro_rules! short_set {
    ($($name:ident),*) => {
        $(
            // Goal: what the scenario of this name promises holds.
            #[test]
            fn $name() {
                holds(&stringify!($name).replace('_', "-"));
            }
        )*

        // Goal: no scenario of the short set is without a test.
        #[test]
        fn the_short_set_is_complete() {
            assert_eq!(names(Set::Short), [$(stringify!($name).replace('_', "-")),*]);
        }
    };
}

short_set!(
    leader_killed,
    follower_killed,
    all_nodes_killed,
    leader_frozen,
    relay_killed,
    leader_site_killed,
    site_stopped,
    follower_hears_nobody
);

mod rotating {
    use super::*;

    /// Scenarios of one kind stand together in the list, so each test takes one from another third of it.
    fn one_of_third(third: usize) {
        let mut names = names(Set::Long);
        // These fill two cores in a debug build, so `cargo xtask bench pauses` runs them. Others have the same faults.
        names.retain(|name| !name.starts_with("full-"));
        let first = usize::try_from(tandem_seed::turn() % names.len() as u64).unwrap();
        holds(&names[(first + third * names.len() / 3) % names.len()]);
    }

    // Goal: over many commits, the scenarios of the long set run and hold.
    #[test]
    fn first() {
        one_of_third(0);
    }

    // Goal: a second scenario of the long set holds.
    #[test]
    fn second() {
        one_of_third(1);
    }

    // Goal: a third scenario of the long set holds.
    #[test]
    fn third() {
        one_of_third(2);
    }
}

// Goal: a small soak loses nobody with a site, and its report counts callers, recordings and events.
#[test]
fn a_small_soak_holds() {
    let dir = tempfile::Builder::new().prefix("tandem-soak-").tempdir().unwrap();
    let words = "soak --minutes 1 --tenants 1 --recorded-tenants 1 --talk-s 30 --fault site --fault-every-s 50 --dir";
    let mut run = Command::new(built().join("tandem-chaos"));
    let status = run.args(words.split(' ')).arg(dir.path()).status().unwrap();
    assert!(status.success(), "it ended with {status}; see {}", dir.keep().display());
    let report = std::fs::read_to_string(dir.path().join("report.md")).unwrap();
    for row in ["callers who talked", "recordings", "events at the webhook"] {
        assert!(
            report.contains(&format!("|{row}|")) && !report.contains(&format!("|{row}|0|")),
            "{report}"
        );
    }
    assert!(report.contains("is killed"), "{report}");
}
