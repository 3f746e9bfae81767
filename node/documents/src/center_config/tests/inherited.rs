//! Documents and the settings that an upgrade has turned on.

use tandem_routing::state::State;

use super::{
    super::{Prune, export, unpack},
    TENANT, apply,
};

const SILENT: &str =
    "[[queue]]\nname = 'sales'\n#offer\n[[trunk]]\nname = 'main'\nhosts = ['192.0.2.1']\n#pass\n";

fn saying(value: &str) -> String {
    SILENT
        .replace("#offer", &format!("offer_messages = {value}"))
        .replace("#pass", &format!("pass_private = {value}"))
}

fn are_on(state: &State) -> [bool; 2] {
    ["offer_messages = true", "pass_private = true"]
        .map(|line| export(state, TENANT).contains(line))
}

// Goal: a file or a kept version that omits inherited settings leaves them alone, also beside other changes. The export
// names them, and `false` turns them off. Once an operator has turned them on, omitting them turns them off.
#[test]
fn only_inherited_settings_outlast_a_silent_file() {
    let mut state = State::default();
    let kept = apply(&mut state, &[SILENT], Prune::Yes).after.expect("a small document");
    let kept = unpack(&kept).expect("it was just packed");
    state.inherit_from_second_release();
    state.commit();
    let exported = export(&state, TENANT);
    for text in [SILENT, &kept, &exported] {
        assert_eq!(apply(&mut state, &[text], Prune::Yes).changes, []);
    }
    let other = SILENT.replace("#offer", "description = 'New'").replace("#pass", "share = 7");
    for text in [&other, &kept] {
        assert_eq!(apply(&mut state, &[text], Prune::Yes).changes.len(), 2);
        assert_eq!(are_on(&state), [true; 2]);
    }
    for (text, is_on) in [(saying("false"), false), (saying("true"), true), (kept, false)] {
        apply(&mut state, &[&text], Prune::No);
        assert_eq!(are_on(&state), [is_on; 2], "{text}");
    }
}
