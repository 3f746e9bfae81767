//! The page for operators says what the code has.

use tandem_routing::state::State;

use super::{TENANT, apply, plan, problems, sources};
use crate::center_config::Prune;

const PAGE: &str = include_str!("../../../../../docs/operating/configuration-as-files.md");

// Goal: the page's example is taken as it stands, by an empty cluster too; the defaults that it names hold.
#[test]
fn the_example_is_taken() {
    let example = PAGE.split("```toml\n").nth(1).and_then(|rest| rest.split("```").next());
    let example = example.expect("an example");
    let mut state = State::default();
    let made = apply(&mut state, &[example], Prune::No);
    assert!(made.changes.len() >= 5, "{:?}", made.changes);
    let defaults = "[[queue]]\nname = \"sales\"\n\
                    requirement = \"anybody\"\nstrategy = \"longest-idle\"\nweight = 0\nsite_choice = \"any\"\n\
                    widen_after_ms = 0\nring_ms = 15000\nwrap_up_ms = 10000\nwrap_up_max_ms = 0\n\
                    length_max = 1000\nwait_max_ms = 0\nanswer_within_ms = 20000\n";
    apply(&mut state, &["[[queue]]\nname = \"sales\"\n"], Prune::No);
    let said = plan(&state, TENANT, &sources(&[defaults]), Prune::No).expect("a plan");
    assert!(said.changes.is_empty(), "{:?}", said.changes);
    assert!(!problems(&state, &["[[queue]]\nring = 1\n"], Prune::No).is_empty());
}
