//! Sends a file of history or shifts to a node.

use std::{
    io::{BufRead, BufReader, Read},
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use jiff::Timestamp;
use tandem_node::{
    api::IMPORT_BYTES_MAX,
    planning::{Unit, queue_log},
    rpc::{planning_client::PlanningClient, queues_client::QueuesClient},
    saved,
};
use tandem_proto::api::v1 as api;

use super::{Clock, own_zone, say_notes};
use crate::{
    CliError,
    connect::Session,
    import::{self, Importing},
    output::{self, Form},
    saved::READING_HEADING,
};

/// A node reads the largest file within this time.
const IMPORT_WITHIN: Duration = Duration::from_secs(180);

#[derive(Debug, Args)]
struct Source {
    /// The file, or - for standard input.
    file: PathBuf,
    /// Time zone of times without an offset, as Europe/London [default: the queue's or the tenant's, else this machine's].
    #[arg(long, help_heading = READING_HEADING)]
    zone: Option<String>,
    /// How a date such as 03/04/2026 is meant, if the file leaves that open.
    #[arg(long, value_name = "ORDER", value_parser = ["day-first", "month-first"], help_heading = READING_HEADING)]
    dates: Option<String>,
    #[command(flatten)]
    importing: Importing,
}

#[derive(Debug, Args)]
#[command(mut_arg(
    "column",
    import::roles(
        "time, date, end, offered, answered, abandoned, handling, handling-sum, talk, wrap-up, queue, part, call, call-id"
    )
))]
pub(super) struct History {
    #[command(flatten)]
    source: Source,
    /// Queue whose history it is.
    #[arg(long)]
    queue: String,
    /// The queue's name in the file, if that is another.
    #[arg(long, value_name = "NAME", help_heading = READING_HEADING)]
    named: Option<String>,
    /// How handling times are meant, if the file leaves that open. With mm:ss, 03:00:00 is three minutes.
    #[arg(long, value_name = "UNIT", value_parser = Unit::WORDS, help_heading = READING_HEADING)]
    handling_unit: Option<String>,
}

#[derive(Debug, Args)]
#[command(mut_arg(
    "column",
    import::roles("agent, date, end-date, start, end, activity, status, break, zone")
))]
pub(super) struct Shifts {
    #[command(flatten)]
    source: Source,
    /// Take only this agent's rows, or give them all events of an iCalendar file.
    #[arg(long, value_name = "NAME")]
    agent: Option<String>,
    /// Leave out the names that no agent has, instead of refusing the file.
    #[arg(long)]
    skip_unknown: bool,
    /// Add the file's shifts to those that its agents have, instead of replacing them.
    #[arg(long)]
    add: bool,
    /// Replace the shifts even if that removes more than twice the hours that the file has.
    #[arg(long)]
    yes: bool,
    /// What an activity, a status or the title of an event means: work, time-off or cancelled. A value that ends in * stands
    /// for all that begin like it.
    #[arg(long, value_name = "MEANING=VALUE", help_heading = READING_HEADING)]
    value: Vec<String>,
}

fn unreadable(file: &Path, why: impl std::fmt::Display) -> CliError {
    CliError::Refused(format!("{}: {why}; nothing was imported", file.display()))
}

impl Source {
    fn open(&self) -> Result<BufReader<Box<dyn Read>>, CliError> {
        saved::open(&self.file).map(BufReader::new).map_err(|error| unreadable(&self.file, error))
    }

    /// The file as UTF-8.
    fn whole(&self, file: impl Read) -> Result<Vec<u8>, CliError> {
        let bytes = saved::read_from(file, IMPORT_BYTES_MAX);
        let text = bytes.and_then(|bytes| self.importing.saved_as().text(&bytes, IMPORT_BYTES_MAX));
        text.map(String::into_bytes).map_err(|error| unreadable(&self.file, error))
    }

    fn request(&self, session: &Session, bytes: Vec<u8>) -> api::ImportRequest {
        api::ImportRequest {
            file: bytes.into(),
            file_name: self.file.file_name().unwrap_or_default().to_string_lossy().into_owned(),
            time_zone: self.zone.clone().unwrap_or_default(),
            own_time_zone: own_zone(),
            dates: self.dates.clone().unwrap_or_default(),
            columns: self.importing.column.clone(),
            idempotency_key: session.key(),
            tenant: session.tenant(),
            ..api::ImportRequest::default()
        }
    }
}

impl History {
    pub(super) async fn import(self, mut session: Session, form: Form) -> Result<(), CliError> {
        let Self { source, queue, named, handling_unit } = self;
        let mut file = source.open()?;
        let encoding = source.importing.saved_as().encoding;
        let is_log = file.fill_buf().and_then(|bytes| queue_log::begins_queue_log(bytes, encoding));
        let mut reading_of_log = None;
        let bytes = if is_log.map_err(|error| unreadable(&source.file, error))? {
            if !source.importing.column.is_empty() || handling_unit.is_some() {
                return Err(unreadable(&source.file, queue_log::HAS_NO_COLUMNS));
            }
            let wrap_up_s = wrap_up_s(&session, &queue).await?;
            let past = queue_log::read(
                file,
                encoding,
                named.as_ref().unwrap_or(&queue),
                wrap_up_s,
                Timestamp::now(),
            )
            .map_err(|why| unreadable(&source.file, why))?;
            let table = queue_log::as_table(&past);
            reading_of_log = Some(past.account.reading);
            table.into_bytes()
        } else {
            source.whole(file)?
        };
        let request = api::ImportRequest {
            queue,
            named: named.unwrap_or_default(),
            handling_unit: handling_unit.unwrap_or_default(),
            ..source.request(&session, bytes)
        };
        session.allow(IMPORT_WITHIN);
        let mut reply = if source.importing.dry_run {
            session.look(&request, PlanningClient::plan_history).await?
        } else {
            session.change(&request, PlanningClient::import_history).await?
        };
        // The node has seen only the table of the log's sums.
        if let Some(reading) = reading_of_log {
            reply.reading = reading;
        }
        show(form, &request, &reply, "contacts")
    }
}

impl Shifts {
    pub(super) async fn import(self, mut session: Session, form: Form) -> Result<(), CliError> {
        let Self { source, agent, skip_unknown, add, yes, value } = self;
        let bytes = source.whole(source.open()?)?;
        let request = api::ImportRequest {
            agent: agent.unwrap_or_default(),
            skip_unknown,
            yes,
            values: value,
            ..source.request(&session, bytes)
        };
        session.allow(IMPORT_WITHIN);
        // Each has a call of its own, because a node of an earlier release would overlook a flag, and replace shifts.
        let reply = match (source.importing.dry_run, add) {
            (true, true) => session.look(&request, PlanningClient::plan_added_shifts).await?,
            (true, false) => session.look(&request, PlanningClient::plan_shifts).await?,
            (false, true) => session.change(&request, PlanningClient::add_shifts).await?,
            (false, false) => session.change(&request, PlanningClient::import_shifts).await?,
        };
        show(form, &request, &reply, "shifts")
    }
}

/// A queue log has only the talk. A queue that does not exist is refused by the import.
async fn wrap_up_s(session: &Session, queue: &str) -> Result<f32, CliError> {
    let request = api::ListQueuesRequest {
        tenant: session.tenant(),
        consistency: api::Consistency::Linearizable.into(),
        ..api::ListQueuesRequest::default()
    };
    let queues = session
        .look(&request, QueuesClient::list)
        .await?
        .queues
        .into_iter()
        .filter_map(|row| row.queue);
    Ok(queues
        .filter(|row| row.name == queue)
        .map(|row| row.wrap_up_ms as f32 / 1_000.0)
        .next()
        .unwrap_or(0.0))
}

fn show(
    form: Form,
    request: &api::ImportRequest,
    reply: &api::ImportReply,
    counted: &str,
) -> Result<(), CliError> {
    say_notes(&reply.notes);
    output::print(form, reply, |reply| summary(reply, counted))?;
    // A node that knows these fields also says how it has read the file.
    let has_answers = !request.columns.is_empty()
        || !request.handling_unit.is_empty()
        || !request.values.is_empty();
    if has_answers && reply.reading.is_empty() {
        return Err(CliError::Refused(format!(
            "the node has an earlier release, and has imported the file without --column, --value and --handling-unit; take it back with `tandem forecast remove {}`, and ask an upgraded node",
            reply.import.as_ref().map_or(0, |import| import.id)
        )));
    }
    Ok(())
}

fn summary(reply: &api::ImportReply, counted: &str) -> String {
    let api::ImportReply { time_zone, reading, added_ms, removed_ms, .. } = reply;
    let import = reply.import.clone().unwrap_or_default();
    let clock = Clock::of(time_zone);
    let first = clock.day(import.from_utc_ms);
    let last = clock.day(import.to_utc_ms.saturating_sub(1));
    let content = format!("{} {counted} from {first} to {last}, in {time_zone}", import.count);
    let mut lines: Vec<String> = reading.iter().map(|line| output::printable(line)).collect();
    if added_ms + removed_ms > 0 {
        let [added, removed] =
            [added_ms, removed_ms].map(|ms| (*ms as f64 / 36_000.0).round() / 100.0);
        lines.push(format!("hours of work: {added} added, {removed} removed"));
    }
    lines.push(match import.id {
        0 => format!("{content}, would be imported; nothing was changed"),
        id => format!("import {id}: {content}"),
    });
    lines.join("\n")
}
