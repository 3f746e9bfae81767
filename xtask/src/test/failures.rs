//! What failed in the last run, kept in the target folder for `--failed`.

use std::{collections::BTreeMap, fmt, fs, path::PathBuf};

use crate::run::{self, Failure};

/// A test as nextest names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct TestId {
    pub(super) program: String,
    pub(super) name: String,
}

impl fmt::Display for TestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.program, self.name)
    }
}

/// The failed tests of each step. A step without any failed as a whole, or did not run.
pub(super) type FailedSteps = BTreeMap<String, Vec<TestId>>;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Failures {
    pub(super) seed: u64,
    pub(super) steps: FailedSteps,
}

fn path(suite: &str) -> Result<PathBuf, Failure> {
    Ok(run::target_dir()?.join(format!("failed-{suite}.txt")))
}

impl Failures {
    pub(super) fn read(suite: &str) -> Result<Self, Failure> {
        let path = path(suite)?;
        let unusable = |why: String| {
            Failure::usage(format!(
                "{} {why}; run the tests without --failed first",
                path.display()
            ))
        };
        let text = fs::read_to_string(&path)
            .map_err(|error| unusable(format!("cannot be read ({error})")))?;
        Self::parse(&text).ok_or_else(|| unusable("is damaged".to_owned()))
    }

    /// Steps that did not run this time keep their failures, but only together with the seed that replays them.
    pub(super) fn after(self, mut earlier: Self, ran: &FailedSteps) -> Self {
        if self.seed != earlier.seed && !self.steps.is_empty() {
            return self;
        }
        earlier.steps.retain(|name, _| !ran.contains_key(name));
        earlier.steps.extend(self.steps);
        earlier
    }

    pub(super) fn write(&self, suite: &str) -> Result<(), Failure> {
        let path = path(suite)?;
        fs::write(&path, self.text())
            .map_err(|error| Failure::new(format!("{} cannot be written: {error}", path.display())))
    }

    /// The seed, then a line for each step with the program and name of each test.
    fn text(&self) -> String {
        let mut text = format!("{}\n", self.seed);
        for (step, tests) in &self.steps {
            text.push_str(step);
            for TestId { program, name } in tests {
                text.extend([" ", program, " ", name]);
            }
            text.push('\n');
        }
        text
    }

    fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let mut failures = Self { seed: lines.next()?.parse().ok()?, steps: BTreeMap::new() };
        for line in lines {
            let mut words = line.split(' ').map(str::to_owned);
            let tests = failures.steps.entry(words.next()?).or_default();
            while let Some(program) = words.next() {
                tests.push(TestId { program, name: words.next()? });
            }
        }
        Some(failures)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a failure is never kept with another seed than its own, with which `--failed` would pass.
    #[test]
    fn failures_keep_their_seed() {
        let failed = |seed, names: &[&str]| Failures {
            seed,
            steps: names.iter().map(|name| ((*name).to_owned(), Vec::new())).collect(),
        };
        let after_doc =
            |new: Failures| new.after(failed(7, &["explore"]), &failed(0, &["doc"]).steps);
        assert_eq!(after_doc(failed(1, &[])), failed(7, &["explore"]));
        assert_eq!(after_doc(failed(1, &["doc"])), failed(1, &["doc"]));
        assert_eq!(after_doc(failed(7, &["doc"])), failed(7, &["doc", "explore"]));
    }

    // Goal: the seed, failed tests and steps that failed as a whole are read back; a cut file is refused.
    #[test]
    fn failures_are_read_back() {
        let test = |name: &str| TestId { program: "tandem-tests::live".into(), name: name.into() };
        let steps =
            [("lint".to_owned(), vec![]), ("live".to_owned(), vec![test("a::b"), test("c")])];
        let failures = Failures { seed: u64::MAX, steps: steps.into() };
        assert_eq!(Failures::parse(&failures.text()), Some(failures));
        assert_eq!(Failures::parse("7\nlive tandem-tests::live"), None);
        assert_eq!(Failures::parse(""), None);
    }
}
