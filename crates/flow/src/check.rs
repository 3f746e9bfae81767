//! Checks a whole flow before it is applied: every way leads somewhere, and no caller can be kept in it.

use std::collections::{BTreeMap, BTreeSet};

use crate::graph::{Action, Collect, Flow, Secrecy, Step, Tries};

/// What is wrong with a flow, and where.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Flaw {
    /// The step's place in the flow, from 0.
    pub step: usize,
    /// The step's key in files.
    pub key: &'static str,
    /// The entry of `keys` or `answers`.
    pub entry: Option<String>,
    pub text: String,
}

/// One way out of a step.
struct Exit<'a> {
    key: &'static str,
    entry: Option<String>,
    to: &'a str,
    taken: Taken,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Taken {
    ByKeys,
    /// Even a caller who presses nothing may take this way.
    Anyway,
}

impl Step {
    fn may_give(&self, attribute: &str) -> bool {
        match &self.action {
            Action::Collect(collect) => self.name == attribute && collect.secrecy == Secrecy::Open,
            Action::Set(set) => set.attributes.contains_key(attribute),
            Action::Ask(_) => true,
            _ => false,
        }
    }
}

impl Flow {
    /// Everything that is wrong with it.
    #[must_use]
    pub fn flaws(&self) -> Vec<Flaw> {
        let mut flaws = Vec::new();
        for (at, step) in self.steps.iter().enumerate() {
            let mut flaw = |key, entry, text| {
                flaws.push(Flaw {
                    step: at,
                    key,
                    entry,
                    text: format!("step {}: {text}", step.name),
                });
            };
            if self.place(&step.name) != Some(at) {
                flaw("name", None, "an earlier step has this name; give each its own".to_owned());
            }
            if let Some((key, text)) = self.fault_of(at, step) {
                flaw(key, None, text.to_owned());
            }
            for way in self.ways(step).into_iter().filter(|way| self.step(way.to).is_none()) {
                let what = match (&way.entry, way.key) {
                    (Some(key), "keys") => format!("key {key}"),
                    (Some(answer), _) => format!("answer {answer}"),
                    (None, key) => key.to_owned(),
                };
                flaw(
                    way.key,
                    way.entry,
                    format!("{what} leads nowhere: there is no step {}", way.to),
                );
            }
        }
        flaws.extend(self.endless_loop());
        flaws
    }

    /// The places of the steps that no caller can come to.
    #[must_use]
    pub fn unreachable(&self) -> Vec<usize> {
        let reached = self.reached_from(0);
        (1..self.steps.len()).filter(|at| !reached.contains(at)).collect()
    }

    fn place(&self, name: &str) -> Option<usize> {
        self.steps.iter().position(|step| step.name == name)
    }

    fn fault_of(&self, at: usize, step: &Step) -> Option<(&'static str, &'static str)> {
        let asks = |other: &usize| {
            self.steps.get(*other).is_some_and(|step| matches!(step.action, Action::Ask(_)))
        };
        let text = match &step.action {
            Action::Say(_) | Action::Menu { .. } | Action::Collect(_)
                if step.action.prompts().is_empty() =>
            {
                "name at least one prompt"
            }
            Action::Menu { keys, .. } if keys.is_empty() => {
                "say where its keys lead, as keys = { 1 = \"sales\" }"
            }
            Action::Hours(_) if step.otherwise.is_none() => {
                "say where callers go outside these hours, as otherwise = \"closed\""
            }
            Action::List(_) if step.otherwise.is_none() => {
                "say where callers go who are not on the list, as otherwise = \"menu\""
            }
            Action::Collect(collect) if collect.digits_min > collect.digits_max => {
                return Some((
                    "digits_min",
                    "digits_min is above digits_max; lower the one or raise the other",
                ));
            }
            Action::Collect(Collect { secrecy: Secrecy::Secret, .. })
                if !self.reached_from(at).iter().any(asks) =>
            {
                return Some((
                    "secret",
                    "no ask step follows that could use the secret digits; add one, or remove secret",
                ));
            }
            Action::Dial { attribute, .. }
                if !self.steps.iter().any(|other| other.may_give(attribute)) =>
            {
                "no step gives this attribute; name a collect step that is not secret"
            }
            _ => return None,
        };
        Some((step.action.word(), text))
    }

    /// Each way out of a step: the key or answer that takes it, or else its setting, and the step to which it leads.
    pub fn ways_from<'a>(&'a self, step: &'a Step) -> impl Iterator<Item = (String, &'a str)> {
        self.ways(step)
            .into_iter()
            .map(|way| (way.entry.unwrap_or_else(|| way.key.to_owned()), way.to))
    }

    fn ways<'a>(&'a self, step: &'a Step) -> Vec<Exit<'a>> {
        let way = |key, to, taken| Exit { key, entry: None, to, taken };
        let next = |taken| self.after(step).map(|to| way("next", to, taken));
        let entry = |key, entry, to, taken| Exit { key, entry: Some(entry), to, taken };
        let mut ways: Vec<Exit<'a>> = match &step.action {
            Action::Menu { keys, .. } => keys
                .iter()
                .map(|(key, to)| entry("keys", key.to_string(), to, Taken::ByKeys))
                .collect(),
            Action::Ask(ask) if !ask.answers.is_empty() => {
                let answers = ask.answers.iter();
                answers
                    .map(|(answer, to)| entry("answers", answer.clone(), to, Taken::Anyway))
                    .collect()
            }
            Action::Collect(_) => next(Taken::ByKeys).into_iter().collect(),
            Action::Say(_)
            | Action::Pause { .. }
            | Action::Hours(_)
            | Action::List(_)
            | Action::Set(_)
            | Action::Ask(_) => next(Taken::Anyway).into_iter().collect(),
            Action::Queue(_)
            | Action::Transfer { .. }
            | Action::Dial { .. }
            | Action::Voicemail { .. }
            | Action::HangUp
            | Action::Announce(_) => Vec::new(),
        };
        let Tries { no_input, wrong_input, .. } = &step.tries;
        ways.extend(no_input.as_deref().map(|to| way("no_input", to, Taken::Anyway)));
        ways.extend(wrong_input.as_deref().map(|to| way("wrong_input", to, Taken::ByKeys)));
        ways.extend(step.otherwise.as_deref().map(|to| way("otherwise", to, Taken::Anyway)));
        ways
    }

    /// The places of the steps that can follow this one.
    #[must_use]
    pub fn reached_from(&self, start: usize) -> BTreeSet<usize> {
        self.reached_by(start, |_| true)
    }

    /// The transfers that a caller can come to without a key: their places, and the numbers that they call.
    pub fn silent_transfers(&self) -> impl Iterator<Item = (usize, &str)> {
        let mut reached = self.reached_by(0, |way| way.taken == Taken::Anyway);
        reached.insert(0);
        reached.into_iter().filter_map(|at| match &self.steps.get(at)?.action {
            Action::Transfer { to, .. } => Some((at, to.as_str())),
            _ => None,
        })
    }

    fn reached_by(&self, start: usize, is_taken: impl Fn(&Exit<'_>) -> bool) -> BTreeSet<usize> {
        let (mut reached, mut open) = (BTreeSet::new(), vec![start]);
        // Of steps with one name, the first counts.
        let named = self.steps.iter().enumerate().rev().map(|(at, step)| (step.name.as_str(), at));
        let place_of: BTreeMap<&str, usize> = named.collect();
        while let Some(step) = open.pop().and_then(|at| self.steps.get(at)) {
            let ways = self.ways(step).into_iter().filter(&is_taken);
            let places = ways.filter_map(|way| place_of.get(way.to).copied());
            open.extend(places.filter(|at| reached.insert(*at)));
        }
        reached
    }

    /// A round that a caller could go for ever without pressing a right key.
    fn endless_loop(&self) -> Option<Flaw> {
        let mut cleared = BTreeSet::new();
        (0..self.steps.len()).find_map(|at| self.loop_from(&mut vec![at], &mut cleared))
    }

    fn loop_from(&self, path: &mut Vec<usize>, cleared: &mut BTreeSet<usize>) -> Option<Flaw> {
        let at = *path.last().filter(|at| !cleared.contains(at))?;
        let step = self.steps.get(at)?;
        for way in self.ways(step).into_iter().filter(|way| way.taken == Taken::Anyway) {
            let Some(to) = self.place(way.to) else { continue };
            if path.contains(&to) {
                let round = path.iter().skip_while(|other| **other != to).chain([&to]);
                let names: Vec<&str> =
                    round.filter_map(|at| Some(self.steps.get(*at)?.name.as_str())).collect();
                let text = format!(
                    "step {}: the loop {} has no exit for a caller who presses nothing; lead one of these steps to a \
                     queue, voicemail or hang_up",
                    step.name,
                    names.join(" > ")
                );
                return Some(Flaw { step: at, key: way.key, entry: way.entry, text });
            }
            path.push(to);
            if let Some(flaw) = self.loop_from(path, cleared) {
                return Some(flaw);
            }
            path.pop();
        }
        cleared.insert(at);
        None
    }
}
