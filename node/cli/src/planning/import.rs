//! Sends a file of history or shifts to a node.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Read},
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use jiff::Timestamp;
use tandem_node::{
    api::IMPORT_BYTES_MAX,
    planning::queue_log,
    rpc::{planning_client::PlanningClient, queues_client::QueuesClient},
};
use tandem_proto::api::v1 as api;

use super::{Clock, own_zone, say_notes};
use crate::{
    CliError,
    connect::Session,
    output::{self, Form},
};

/// A node reads the largest file within this time.
const IMPORT_WITHIN: Duration = Duration::from_secs(180);

#[derive(Debug, Args)]
pub(super) struct Source {
    /// The file, or - for standard input.
    file: PathBuf,
    /// Time zone of times without an offset, as Europe/London [default: the queue's or the tenant's, else this machine's].
    #[arg(long)]
    zone: Option<String>,
    /// How a date such as 03/04/2026 is meant, if the file leaves that open.
    #[arg(long, value_name = "ORDER", value_parser = ["day-first", "month-first"])]
    dates: Option<String>,
}

fn unreadable(file: &Path, why: impl std::fmt::Display) -> CliError {
    CliError::Refused(format!("{}: {why}; nothing was imported", file.display()))
}

impl Source {
    fn open(&self) -> Result<BufReader<Box<dyn Read>>, CliError> {
        let file: Box<dyn Read> = match self.file.as_os_str() == "-" {
            true => Box::new(io::stdin()),
            false => {
                Box::new(File::open(&self.file).map_err(|error| unreadable(&self.file, error))?)
            }
        };
        Ok(BufReader::new(file))
    }

    fn whole(&self, file: impl Read) -> Result<Vec<u8>, CliError> {
        let mut bytes = Vec::new();
        file.take(IMPORT_BYTES_MAX as u64 + 1)
            .read_to_end(&mut bytes)
            .map_err(|error| unreadable(&self.file, error))?;
        if bytes.len() > IMPORT_BYTES_MAX {
            return Err(unreadable(
                &self.file,
                format!(
                    "it has more than {} MiB; export it in several parts",
                    IMPORT_BYTES_MAX >> 20
                ),
            ));
        }
        Ok(bytes)
    }

    fn request(self, session: &Session, bytes: Vec<u8>) -> api::ImportRequest {
        api::ImportRequest {
            file: bytes.into(),
            file_name: self.file.file_name().unwrap_or_default().to_string_lossy().into_owned(),
            time_zone: self.zone.unwrap_or_default(),
            own_time_zone: own_zone(),
            dates: self.dates.unwrap_or_default(),
            idempotency_key: session.key(),
            tenant: session.tenant(),
            ..<_>::default()
        }
    }

    pub(super) async fn import_history(
        self,
        mut session: Session,
        queue: String,
        named: Option<String>,
        form: Form,
    ) -> Result<(), CliError> {
        let mut file = self.open()?;
        let is_log = queue_log::is_queue_log(
            file.fill_buf().map_err(|error| unreadable(&self.file, error))?,
        );
        let bytes = if is_log {
            let wrap_up_s = wrap_up_s(&session, &queue).await?;
            let past = queue_log::read(
                file,
                named.as_ref().unwrap_or(&queue),
                wrap_up_s,
                Timestamp::now(),
            );
            queue_log::as_table(&past.map_err(|why| unreadable(&self.file, why))?).into_bytes()
        } else {
            self.whole(file)?
        };
        let request = api::ImportRequest {
            queue,
            named: named.unwrap_or_default(),
            ..self.request(&session, bytes)
        };
        session.allow(IMPORT_WITHIN);
        show(form, &session.change(&request, PlanningClient::import_history).await?, "contacts")
    }

    pub(super) async fn import_shifts(
        self,
        mut session: Session,
        agent: Option<String>,
        skip_unknown: bool,
        form: Form,
    ) -> Result<(), CliError> {
        let bytes = self.whole(self.open()?)?;
        let request = api::ImportRequest {
            agent: agent.unwrap_or_default(),
            skip_unknown,
            ..self.request(&session, bytes)
        };
        session.allow(IMPORT_WITHIN);
        show(form, &session.change(&request, PlanningClient::import_shifts).await?, "shifts")
    }
}

/// A queue log has only the talk. A queue that does not exist is refused by the import.
async fn wrap_up_s(session: &Session, queue: &str) -> Result<f32, CliError> {
    let request = api::ListQueuesRequest {
        tenant: session.tenant(),
        consistency: api::Consistency::Linearizable.into(),
        ..<_>::default()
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

fn show(form: Form, reply: &api::ImportReply, counted: &str) -> Result<(), CliError> {
    say_notes(&reply.notes);
    output::print(form, reply, |api::ImportReply { import, time_zone, .. }| {
        let (clock, import) = (Clock::of(time_zone), import.clone().unwrap_or_default());
        let (first, last) =
            (clock.day(import.from_utc_ms), clock.day(import.to_utc_ms.saturating_sub(1)));
        format!(
            "import {}: {} {counted} from {first} to {last}, in {time_zone}",
            import.id, import.count
        )
    })
}
