//! `tandem agent import` and `export`.

use std::path::PathBuf;

use clap::Args;
use tandem_proto::api::v1::{ConfigApplied, ConfigDocument, ConfigPlan, ConfigPlanRequest};

use super::{
    CliError, Consistency, Form,
    config::{self, Meant},
    connect::Session,
    output,
};
use tandem_node::{center_config::sheet::Center, lines};

/// Faults that are told at a time.
const FAULTS_MAX: usize = 100;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// CSV file with the agents, or "-" for standard input.
    file: PathBuf,
    /// Skip the column with this title or number; may be repeated.
    #[arg(long = "ignore-column", value_name = "TITLE")]
    ignored: Vec<String>,
    #[command(flatten)]
    meant: Meant,
}

async fn center(session: &Session, consistency: Consistency) -> Result<(Center, u64), CliError> {
    let exported = config::export(session, consistency, None).await?;
    Ok((Center::read(exported.document).map_err(CliError::Local)?, exported.version))
}

pub(super) async fn export(session: &Session, consistency: Consistency) -> Result<(), CliError> {
    output::sheet(center(session, consistency).await?.0.rows())
}

pub(super) async fn import(
    session: &Session,
    form: Form,
    arguments: Arguments,
) -> Result<(), CliError> {
    let Arguments { file, ignored, meant } = arguments;
    let name = file.display().to_string();
    let text = lines::read(&file)
        .map_err(|error| CliError::Local(format!("the file {name} cannot be read: {error}")))?;
    let (center, version) = center(session, Consistency::Linearizable).await?;
    let import = center.import(&text, &ignored).map_err(|faults| {
        for (line, fault) in faults.iter().take(FAULTS_MAX) {
            output::say(&format!("{name}:{line}: {fault}"));
        }
        if faults.len() > FAULTS_MAX {
            output::say(&format!("and {} more", faults.len() - FAULTS_MAX));
        }
        CliError::Local("correct the file first; nothing was changed".to_owned())
    })?;
    if import.unchanged > 0 {
        output::say(&format!("agents who are already as the file says: {}", import.unchanged));
    }
    if import.document.is_empty() {
        return output::print(form, &ConfigApplied { version, changes: 0 }, config::applied);
    }
    let documents = vec![ConfigDocument { name, text: import.document.clone() }];
    let request = ConfigPlanRequest { documents, tenant: session.tenant(), ..<_>::default() };
    let in_the_sheet = |plan: &mut ConfigPlan| {
        let line_of = |line: u32| u32::try_from(import.line_of(line as usize)).unwrap_or(u32::MAX);
        for problem in plan.problems.iter_mut().chain(&mut plan.warnings) {
            (problem.line, problem.column) = (line_of(problem.line), 0);
        }
        plan.changes.iter_mut().for_each(|change| change.line = line_of(change.line));
    };
    // The document repeats what the sheet has no column for: it must not undo what somebody has changed since.
    let reply = config::apply(session, request, meant.for_version(version), in_the_sheet).await?;
    output::print(form, &reply, config::applied)
}
