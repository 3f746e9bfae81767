//! The steps of a drill, from options or from a file.

use std::path::PathBuf;

use clap::{Args, builder::PossibleValuesParser};
use serde::Deserialize;
use tandem_cluster::drills::Kind;
use tandem_proto::api::v1 as api;

use crate::{CliError, config::files};

const HEADING: &str = "Options of the step";

#[derive(Debug, Args)]
pub(super) struct Steps {
    /// The drill. `tandem drill list` says what each one does.
    #[arg(value_name = "DRILL", ignore_case = true, value_parser = PossibleValuesParser::new(Kind::ALL.map(Kind::word)))]
    kind: Option<String>,
    /// A file with several steps instead. See "Drills" in the manual.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["kind", "Step"])]
    file: Option<PathBuf>,
    #[command(flatten)]
    step: Step,
}

/// A file's keys are the options' names, with their units.
#[derive(Debug, Args, Deserialize)]
#[serde(deny_unknown_fields)]
#[group(requires = "kind")]
struct Step {
    #[arg(skip)]
    drill: String,
    /// Site that fails [default: the one at which this drill was tried longest ago].
    #[arg(long, value_name = "NAME", help_heading = HEADING)]
    site: Option<String>,
    /// With link-loss, the site at the other end.
    #[arg(long, value_name = "NAME", help_heading = HEADING)]
    other_site: Option<String>,
    /// With a drill of one node, its name, if the site has several.
    #[arg(long, value_name = "NODE", help_heading = HEADING)]
    on: Option<String>,
    /// How long the fault lasts, or `observe` waits for one [default: 30 for sites and links, 10 for node-freeze, 600 for
    /// observe, else 5].
    #[arg(long = "hold", value_name = "SECONDS", help_heading = HEADING)]
    hold_s: Option<f64>,
    /// Target for the time until test callers have their service back, or a backup is restored [default: 10; restore: 600].
    #[arg(long = "recovery", value_name = "SECONDS", help_heading = HEADING)]
    recovery_s: Option<f64>,
    /// Target for the longest pause in a test conversation [default: 6 for sites, links and observe, 3 for relay-crash,
    /// else 0.5].
    #[arg(long = "silence", value_name = "SECONDS", help_heading = HEADING)]
    silence_s: Option<f64>,
    /// Target for the time from the end of the fault until all nodes take calls [default: 30; observe: 900].
    #[arg(long = "return", value_name = "SECONDS", help_heading = HEADING)]
    return_s: Option<f64>,
    /// End the fault when a real caller has waited longer [default: no limit].
    #[arg(long = "real-wait", value_name = "SECONDS", help_heading = HEADING)]
    real_wait_s: Option<f64>,
    /// With restore, the target for the age of the backup [default: 25].
    #[arg(long = "backup-age", value_name = "HOURS", help_heading = HEADING)]
    backup_age_hours: Option<f64>,
    /// Start although the other sites lack trunks, relay capacity or skills.
    #[arg(long, help_heading = HEADING)]
    #[serde(default)]
    accept_risks: bool,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    name: String,
    step: Vec<Step>,
}

/// A time in milliseconds, from a number of units of so many seconds.
pub(super) fn millis(count: f64, unit_s: f64) -> Result<u64, CliError> {
    let time = std::time::Duration::try_from_secs_f64(count * unit_s).ok();
    time.and_then(|time| time.as_millis().try_into().ok())
        .ok_or_else(|| CliError::Local(format!("{count} cannot be a time; give a number above 0")))
}

impl Step {
    fn wire(self) -> Result<api::DrillStep, CliError> {
        let seconds = |given: Option<f64>| given.map(|count| millis(count, 1.0)).transpose();
        Ok(api::DrillStep {
            kind: self.drill,
            site: self.site.unwrap_or_default(),
            other_site: self.other_site.unwrap_or_default(),
            node: self.on.unwrap_or_default(),
            hold_ms: seconds(self.hold_s)?,
            recovery_ms: seconds(self.recovery_s)?,
            silence_ms: seconds(self.silence_s)?,
            return_ms: seconds(self.return_s)?,
            real_wait_ms: seconds(self.real_wait_s)?,
            backup_age_ms: self.backup_age_hours.map(|count| millis(count, 3_600.0)).transpose()?,
            accept_risks: self.accept_risks,
        })
    }
}

impl Steps {
    pub(super) const fn are_given(&self) -> bool {
        self.kind.is_some() || self.file.is_some()
    }

    pub(super) fn request(self) -> Result<api::DrillRequest, CliError> {
        let File { name, step } = match (self.kind, self.file) {
            (Some(drill), _) => {
                File { name: String::new(), step: vec![Step { drill, ..self.step }] }
            }
            (None, Some(path)) => {
                let documents = files::read(std::slice::from_ref(&path))?;
                let [document] = &documents[..] else {
                    return Err(CliError::Local(format!(
                        "{} is a folder; name one file",
                        path.display()
                    )));
                };
                toml::from_str(&document.text)
                    .map_err(|error| CliError::Local(format!("{}: {error}", path.display())))?
            }
            (None, None) => {
                return Err(CliError::Local(
                    "name a drill, or give --file; `tandem drill list` shows the drills".into(),
                ));
            }
        };
        let steps = step.into_iter().map(Step::wire).collect::<Result<_, _>>()?;
        Ok(api::DrillRequest { name, steps, ..<_>::default() })
    }
}
