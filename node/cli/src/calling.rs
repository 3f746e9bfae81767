//! `tandem contact call`, `abandoned`, `promise`, `promises` and `cancel-promise`.

use clap::{Args, Subcommand};
use jiff::Timestamp;
use tandem_node::rpc::dialling_client::DiallingClient;
use tandem_proto::api::v1::{self as api, call_request, promise_request};

use super::{
    CliError, Form, Reading,
    connect::Session,
    moments::{self, utc_ms},
    output::{self, duration, or_dash},
    records::time,
};

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Make a call for an agent. Their phone rings first, and the call goes out when they answer.
    #[command(
        after_help = "Examples:\n  tandem contact call --agent amy +442079460089\n  tandem contact call --agent amy bob\n  tandem contact call --agent amy --contact contact_0_123"
    )]
    Call {
        /// Agent who calls.
        #[arg(long)]
        agent: String,
        #[command(flatten)]
        whom: Whom,
    },
    /// List the callers who hung up in an agent's queues in the last day, and with whom nobody has talked since.
    #[command(after_help = "Example:\n  tandem contact abandoned --agent amy")]
    Abandoned {
        /// Agent whose queues are searched.
        #[arg(long)]
        agent: String,
        #[command(flatten)]
        reading: Reading,
    },
    /// Promise a callback for a time.
    #[command(
        after_help = "Examples:\n  tandem contact promise --agent amy --at 'tomorrow 10:00' +442079460089\n  tandem contact promise --at 2027-01-04T09:00:00-05:00 --contact contact_0_123"
    )]
    Promise {
        /// When to call, in this computer's time zone unless a zone or an offset is given: 16:30 (today), 'tomorrow 10:00' or
        /// '2027-01-04 09:00 America/New_York'.
        #[arg(long, value_name = "TIME", value_parser = due)]
        at: Timestamp,
        /// Agent who promises it, and gets it if they are at work then.
        #[arg(long, default_value = "", hide_default_value = true)]
        agent: String,
        #[command(flatten)]
        whom: Whom,
    },
    /// List the promised callbacks that are not due yet.
    #[command(after_help = "Example:\n  tandem contact promises --agent amy")]
    Promises {
        /// Show only this agent's.
        #[arg(long, default_value = "", hide_default_value = true)]
        agent: String,
        #[command(flatten)]
        reading: Reading,
    },
    /// Cancel a promised callback that is not due yet.
    #[command(after_help = "Example:\n  tandem contact cancel-promise 4711")]
    CancelPromise {
        /// ID of the promise, as `tandem contact promises` shows it.
        id: u64,
    },
}

#[derive(Debug, Args)]
pub(super) struct Whom {
    /// Number to call. A call also takes the number or name of a colleague or a queue.
    #[arg(required_unless_present = "contact", conflicts_with = "contact")]
    number: Option<String>,
    /// Call the caller of this live or ended contact, such as a voicemail or an abandoned call.
    #[arg(long, value_name = "ID")]
    contact: Option<String>,
    /// Queue for which the call is made. It gives the number to show [default: the contact's, or the agent's usual one].
    #[arg(long, default_value = "", hide_default_value = true)]
    queue: String,
}

fn due(text: &str) -> Result<Timestamp, String> {
    let wanted =
        "write a time of day, as 16:30, 'tomorrow 10:00' or '2027-01-04 09:00 America/New_York'";
    let today = moments::in_its_zone(text)?.1.date();
    let text = text.trim().to_lowercase();
    let tomorrow = today.tomorrow().map_err(|error| error.to_string())?;
    let dated = text
        .replace("tomorrow", &tomorrow.to_string())
        .replace("today", &today.to_string())
        .to_uppercase();
    // A date alone would mean midnight.
    text.contains(':')
        .then(|| moments::from(&dated).ok())
        .flatten()
        .ok_or_else(|| wanted.to_owned())
}

/// `tandem agent pick-up`. It prints the contact's ID.
pub(super) async fn pick_up(
    session: &Session,
    form: Form,
    agent: String,
    from: String,
) -> Result<(), CliError> {
    let request = api::PickUpRequest {
        agent,
        from,
        idempotency_key: session.key(),
        tenant: session.tenant(),
    };
    output::print(form, &session.change(&request, DiallingClient::pick_up).await?, |reply| {
        reply.id.clone()
    })
}

pub(super) async fn run(session: &Session, form: Form, command: Command) -> Result<(), CliError> {
    let (tenant, idempotency_key) = (session.tenant(), session.key());
    match command {
        Command::Call { agent, whom: Whom { number, contact, queue } } => {
            let target = number
                .map(call_request::Target::Number)
                .or(contact.map(call_request::Target::Contact));
            let request = api::CallRequest { agent, target, queue, idempotency_key, tenant };
            output::print(form, &session.change(&request, DiallingClient::call).await?, |reply| {
                reply.id.clone()
            })
        }
        Command::Abandoned { agent, reading } => {
            let request =
                api::AgentsListRequest { consistency: reading.consistency.into(), tenant, agent };
            output::print(
                form,
                &session.look(&request, DiallingClient::list_abandoned).await?,
                |reply| {
                    let rows = reply.records.iter().map(|row| {
                        [
                            row.id.clone(),
                            time(row.began_utc_ms),
                            row.caller.clone(),
                            row.queues.join(" > "),
                            duration(row.waited_ms),
                        ]
                    });
                    output::table(["contact", "began", "caller", "queues", "waited"], rows)
                },
            )
        }
        Command::Promise { at, agent, whom: Whom { number, contact, queue } } => {
            let target = number
                .map(promise_request::Target::Number)
                .or(contact.map(promise_request::Target::Contact));
            let due_utc_ms = utc_ms(Some(at));
            let request =
                api::PromiseRequest { agent, target, queue, due_utc_ms, idempotency_key, tenant };
            let reply = session.change(&request, DiallingClient::promise).await?;
            output::print(form, &reply, |reply| {
                format!("promise {}, due {}", reply.id, time(due_utc_ms))
            })
        }
        Command::Promises { agent, reading } => {
            let request =
                api::AgentsListRequest { consistency: reading.consistency.into(), tenant, agent };
            output::print(
                form,
                &session.look(&request, DiallingClient::list_promises).await?,
                |reply| {
                    let rows = reply.promises.iter().map(|row| {
                        [
                            row.id.to_string(),
                            time(row.due_utc_ms),
                            row.number.clone(),
                            row.queue.clone(),
                            or_dash(&row.agent),
                        ]
                    });
                    output::table(["promise", "due", "number", "queue", "agent"], rows)
                },
            )
        }
        Command::CancelPromise { id } => {
            let request =
                api::CancelPromiseRequest { id, agent: String::new(), idempotency_key, tenant };
            output::print(
                form,
                &session.change(&request, DiallingClient::cancel_promise).await?,
                |_| "done".to_owned(),
            )
        }
    }
}
