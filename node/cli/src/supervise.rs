//! `tandem supervise`.

use clap::{Args, ValueEnum};
use tandem_node::rpc::conversations_client::ConversationsClient;
use tandem_proto::api::v1::{Oversight, SuperviseRequest};

use super::{
    CliError, Connection,
    connect::{Session, block_on},
    output,
};

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  tandem supervise listen contact_0_123 --as sam\n  tandem supervise whisper contact_0_123 --as sam\n  tandem supervise leave contact_0_123 --as sam"
)]
pub(super) struct Arguments {
    /// What the supervisor does. The first three ring their phone if they are not in the call yet.
    mode: Mode,
    /// ID of the contact, such as contact_0_123.
    id: String,
    /// The agent whose phone the supervisor uses.
    #[arg(long = "as", value_name = "AGENT")]
    supervisor: String,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Mode {
    /// Nobody hears the supervisor.
    Listen,
    /// Only the agent hears them.
    Whisper,
    /// The agent and the caller hear them.
    Join,
    /// They get the caller, and the agent leaves the call.
    TakeOver,
    /// Tandem hangs up on them.
    Leave,
}

pub(super) fn run(
    Arguments { mode, id, supervisor, connection }: Arguments,
) -> Result<(), CliError> {
    let session = Session::new(&connection)?;
    let mode =
        mode.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default();
    let request = SuperviseRequest {
        id,
        supervisor,
        mode,
        idempotency_key: session.key(),
        tenant: session.tenant(),
    };
    block_on(async {
        let reply = session.change(&request, ConversationsClient::supervise).await?;
        output::print(connection.output, &reply, |_| "done".to_owned())
    })
}

/// `recording paused`, `asks for help` and the like, for the lists of contacts.
pub(super) fn notes(oversight: &Oversight) -> Vec<String> {
    let recording = match oversight.recording.as_str() {
        "" | "off" => None,
        "on" => Some("recorded".to_owned()),
        "notice" => Some("hears the notice".to_owned()),
        state => Some(format!("recording {state}")),
    };
    let supervisors = oversight.supervisors.iter().map(|one| {
        let does = match one.mode.as_str() {
            _ if one.ringing => "is being called",
            "whisper" => "whispers",
            "join" => "has joined",
            _ => "listens",
        };
        format!("{} {does}", one.supervisor)
    });
    let help = oversight.help_asked_ms.map(|_| "the agent asks for help".to_owned());
    help.into_iter()
        .chain(recording)
        .chain(oversight.collecting.then(|| "types digits".to_owned()))
        .chain(supervisors)
        .collect()
}
