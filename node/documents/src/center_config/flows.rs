//! Call flows in documents: each flaw of a flow, and each missing prompt, at its line.

use std::collections::BTreeMap;

use tandem_cluster::{ids::TenantId, machine::Machine};
use tandem_flow::{check::Flaw, first_set, speech::Language};
use tandem_routing::settings::{
    Values,
    flow::{self, STEP},
};

use super::{
    document::Said,
    reader::{Reader, Toml},
};

/// The languages in which a tenant has stored each prompt; `None` stands for any.
#[derive(Debug, Clone, Default)]
pub struct Prompts(pub BTreeMap<String, Vec<Option<Language>>>);

impl Prompts {
    #[must_use]
    pub fn of(machine: &Machine, tenant: TenantId) -> Self {
        let mut all = Self::default();
        for row in machine.prompts_of(tenant) {
            all.0.entry(row.name.to_string()).or_default().push(row.language.clone());
        }
        all
    }

    fn has(&self, name: &str) -> bool {
        self.0.contains_key(name) || first_set::named(name).next().is_some()
    }

    /// True when a caller of this language would hear the prompt in another.
    pub fn lacks(&self, language: &Language, name: &str) -> bool {
        let fits = |it: &Language| it == language || it.as_str() == language.primary();
        let mut stored = self.0.get(name).into_iter().flatten();
        // "For German, press 2" is in German for everybody.
        let is_for_all = first_set::named(name).count() == 1;
        !stored.any(|it| it.as_ref().is_none_or(fits))
            && first_set::sound(language, name).is_none()
            && !is_for_all
    }
}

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
    pub(super) fn check_prompts(&mut self, prompts: &Prompts) {
        for (name, at) in self.prompts.iter().filter(|(name, _)| !prompts.has(name)) {
            let is_audio = |ending: &str| {
                ["wav", "flac", "mp3", "ogg"].iter().any(|it| it.eq_ignore_ascii_case(ending))
            };
            let advice = match name.rsplit_once('.').filter(|(_, ending)| is_audio(ending)) {
                Some((stem, _)) => {
                    format!("write {stem}, and add it with `tandem prompt put {name}`")
                }
                None => format!("add it first with `tandem prompt put {name}.wav`"),
            };
            let text = format!(
                "no site has the prompt {name}: {advice}, or take one of `tandem prompt list`"
            );
            self.problems.push((*at, text));
        }
    }
}
