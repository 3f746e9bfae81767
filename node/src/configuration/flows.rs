//! Call flows in documents: each flaw of a flow, and each missing prompt, at its line.

use std::collections::BTreeSet;

use tandem_flow::{check::Flaw, first_set};
use tandem_routing::settings::{
    Values,
    flow::{self, STEP},
};

use super::{
    document::Said,
    reader::{Reader, Toml},
};

/// Notes what is wrong with a flow whose single values were read without a problem.
pub(super) fn check(name: &str, values: &Values, toml: &Toml<'_>, reader: &mut Reader<'_>) {
    if flow::flow_of(values).steps.is_empty() {
        reader.problem(reader.start(toml), format!("flow {name} needs at least one [[flow.step]]"));
    }
    for flaw in flow::flaws(values) {
        reader.problem(reader.start(place_of(&flaw, toml)), format!("flow {name}, {}", flaw.text));
    }
}

/// The innermost value that a flaw is about.
fn place_of<'a>(flaw: &Flaw, flow: &'a Toml<'a>) -> &'a Toml<'a> {
    let inner = |outer: &'a Toml<'a>, key: &str| outer.get_ref().get(key);
    let step = inner(flow, STEP.key).and_then(|steps| steps.get_ref().get(flaw.step));
    let value = step.and_then(|step| inner(step, flaw.key));
    let entry = value.zip(flaw.entry.as_deref()).and_then(|(value, entry)| inner(value, entry));
    entry.or(value).or(step).unwrap_or(flow)
}

impl Said {
    /// Notes the prompts that documents name, and that neither the tenant nor the first set has.
    pub(super) fn check_prompts(&mut self, stored: &BTreeSet<String>) {
        let is_there =
            |name: &str| stored.contains(name) || first_set::named(name).next().is_some();
        for (name, at) in self.prompts.iter().filter(|(name, _)| !is_there(name)) {
            let text = format!(
                "no site has the prompt {name}: add it first with `tandem prompt put {name}.wav`, or take one of \
                 `tandem prompt list`"
            );
            self.problems.push((*at, text));
        }
    }
}
