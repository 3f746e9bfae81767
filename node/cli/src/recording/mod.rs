//! `tandem recording`.

mod archive;
mod export;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use jiff::Timestamp;
use tandem_node::rpc::{
    conversations_client::ConversationsClient, recordings_client::RecordingsClient,
};
use tandem_proto::api::v1 as api;

use super::{
    CliError, Connection, Form, Reading,
    connect::{Session, block_on},
    moments::{self, utc_ms},
    output::{self, duration, or_dash},
    records::time,
};

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List recordings, the latest first.
    #[command(
        after_help = "Examples:\n  tandem recording list --from today --agent amy\n  tandem recording list --caller '+44 20 7946 0089'"
    )]
    List {
        #[command(flatten)]
        filter: Filter,
        /// The most recordings to show.
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
        #[command(flatten)]
        reading: Reading,
    },
    /// Show a recording's copies, and where its agents, holds, pauses and gaps are.
    #[command(after_help = "Example:\n  tandem recording show contact_0_123")]
    Show {
        /// ID of the contact, such as contact_0_123.
        id: String,
        #[command(flatten)]
        reading: Reading,
    },
    /// Save a recording as stereo WAV: what the caller said on the left, and what they heard on the right.
    #[command(after_help = "Example:\n  tandem recording export contact_0_123 --to call.wav")]
    Export {
        /// ID of the contact, such as contact_0_123.
        id: String,
        /// The file to write.
        #[arg(long, value_name = "FILE")]
        to: PathBuf,
    },
    /// Erase a recording, or a stretch of it, from every copy. This cannot be undone.
    #[command(
        after_help = "Examples:\n  tandem recording erase contact_0_123 --from 1:05 --to 1:40 --yes\n  tandem recording erase contact_0_123 --yes"
    )]
    Erase {
        /// ID of the contact, such as contact_0_123.
        id: String,
        /// Where the stretch begins, as 65, 1:05 or 1:05.5. Without this and --to, all of it is erased.
        #[arg(long, value_name = "TIME", value_parser = position_ms)]
        from: Option<u64>,
        /// Where the stretch ends. Without this, it reaches to the end.
        #[arg(long, value_name = "TIME", value_parser = position_ms)]
        to: Option<u64>,
        /// Do not ask first.
        #[arg(long)]
        yes: bool,
    },
    /// Put a recording under a legal hold, so that it neither expires nor can be erased.
    #[command(
        after_help = "Examples:\n  tandem recording hold contact_0_123\n  tandem recording hold contact_0_123 --lift"
    )]
    Hold {
        /// ID of the contact, such as contact_0_123.
        id: String,
        /// End the hold. A recording that is past its time is then deleted.
        #[arg(long)]
        lift: bool,
    },
    /// Copy recordings to a folder, each as WAV and JSON. A later run adds new ones, and removes what was erased since.
    #[command(after_help = "Example:\n  tandem recording archive /srv/archive --queue sales")]
    Archive {
        /// The folder. Its files are not encrypted.
        folder: PathBuf,
        #[command(flatten)]
        filter: Filter,
    },
    /// Begin to record a call whose queue allows that.
    #[command(after_help = "Example:\n  tandem recording start contact_0_123")]
    Start {
        /// ID of the contact, such as contact_0_123.
        id: String,
    },
    /// Keep a call's audio from its recording and from supervisors. The command returns when the relay has stopped.
    #[command(after_help = "Example:\n  tandem recording pause contact_0_123")]
    Pause {
        /// ID of the contact, such as contact_0_123.
        id: String,
    },
    /// End a pause before the queue's --record-pause-max does.
    #[command(after_help = "Example:\n  tandem recording resume contact_0_123")]
    Resume {
        /// ID of the contact, such as contact_0_123.
        id: String,
    },
}

#[derive(Debug, Args)]
struct Filter {
    /// Only recordings that began at or after this time, as 2026-11-01 or today.
    #[arg(long, value_name = "TIME", value_parser = moments::from)]
    from: Option<Timestamp>,
    /// Only recordings that began before this time. A date includes its day.
    #[arg(long, value_name = "TIME", value_parser = moments::to)]
    to: Option<Timestamp>,
    /// Only calls that passed this queue.
    #[arg(long)]
    queue: Option<String>,
    /// Only calls in which this agent talked.
    #[arg(long)]
    agent: Option<String>,
    /// Only calls in which somebody talked who was in this team, or in one below it.
    #[arg(long)]
    team: Option<String>,
    /// Only calls of this number, in any spelling. It needs the right caller-numbers.
    #[arg(long, value_name = "NUMBER")]
    caller: Option<String>,
    /// Only recordings under a legal hold.
    #[arg(long)]
    held: bool,
}

impl Filter {
    fn request(self, session: &Session, consistency: i32) -> api::ListRecordingsRequest {
        api::ListRecordingsRequest {
            consistency,
            tenant: session.tenant(),
            from_utc_ms: utc_ms(self.from),
            to_utc_ms: self.to.map_or(0, |to| utc_ms(Some(to)).max(1)),
            queue: self.queue.unwrap_or_default(),
            agent: self.agent.unwrap_or_default(),
            team: self.team.unwrap_or_default(),
            caller: self.caller.unwrap_or_default(),
            held: self.held,
            ..Default::default()
        }
    }
}

/// A place in a recording: seconds, after minutes and hours if there are colons.
fn position_ms(text: &str) -> Result<u64, String> {
    let (whole, fraction) = text.trim().split_once(['.', ',']).unwrap_or((text.trim(), ""));
    let number = |digits: &str| digits.parse::<u32>().ok().map(u64::from);
    let parts: Option<Vec<u64>> = whole.split(':').map(number).collect();
    let seconds =
        parts.filter(|parts| parts.len() <= 3 && parts[1..].iter().all(|part| *part < 60));
    let seconds = seconds.map(|parts| parts.into_iter().fold(0, |sum, part| sum * 60 + part));
    let ms = format!("{fraction}000").get(..3).and_then(number);
    match (seconds, ms) {
        (Some(seconds), Some(ms)) if fraction.bytes().all(|byte| byte.is_ascii_digit()) => {
            Ok(seconds * 1_000 + ms)
        }
        _ => Err("write seconds as 65 or 65.5, or minutes and seconds as 1:05".to_owned()),
    }
}

fn position(ms: u64) -> String {
    format!("{}:{:02}.{}", ms / 60_000, ms / 1_000 % 60, ms % 1_000 / 100)
}

pub(super) fn run(Arguments { command, connection }: Arguments) -> Result<(), CliError> {
    let (form, session) = (connection.output, Session::new(&connection)?);
    let (idempotency_key, tenant) = (session.key(), session.tenant());
    let in_call = |id| api::ConversationRequest {
        id,
        idempotency_key: session.key(),
        tenant: session.tenant(),
    };
    let say = |reply: api::ConversationReply, text: &str| {
        output::print(form, &reply, |_| text.to_owned())
    };
    block_on(async {
        match command {
            Command::List { filter, limit, reading } => {
                list(
                    &session,
                    form,
                    filter.request(&session, reading.consistency.into()),
                    limit as usize,
                )
                .await
            }
            Command::Show { id, reading } => {
                let request =
                    api::ShowContactRequest { consistency: reading.consistency.into(), id, tenant };
                output::print(form, &session.look(&request, RecordingsClient::show).await?, details)
            }
            Command::Export { id, to } => {
                if to.extension().is_some_and(|ending| !ending.eq_ignore_ascii_case("wav")) {
                    return Err(CliError::Local(format!(
                        "an export is WAV, so name a file that ends in .wav, not {}",
                        to.display()
                    )));
                }
                let recording = export::save(&session, id, &to).await?;
                output::print(form, &recording, |recording| {
                    format!(
                        "{} holds {} of {}{}",
                        to.display(),
                        duration(recording.length_ms),
                        recording.contact,
                        or_nothing(&remarks(recording))
                    )
                })
            }
            Command::Erase { id, from, to, yes } => {
                erase(
                    &session,
                    form,
                    api::EraseRecordingRequest {
                        id,
                        from_ms: from,
                        to_ms: to,
                        idempotency_key,
                        tenant,
                    },
                    yes,
                )
                .await
            }
            Command::Hold { id, lift } => {
                let reply = session
                    .change(
                        &api::HoldRecordingRequest { id, lift, idempotency_key, tenant },
                        RecordingsClient::hold,
                    )
                    .await?;
                output::print(form, &reply, |recording| match recording.expires_utc_ms {
                    _ if recording.held => "held: it neither expires nor can be erased".to_owned(),
                    0 if recording.state == "erased" => {
                        "not held, and past its time: it is deleted".to_owned()
                    }
                    0 => "not held".to_owned(),
                    expires => format!("not held: it expires at {}", time(expires)),
                })
            }
            Command::Archive { folder, filter } => {
                archive::run(
                    &session,
                    form,
                    &folder,
                    filter.request(&session, api::Consistency::Linearizable.into()),
                )
                .await
            }
            Command::Start { id } => say(
                session.change(&in_call(id), ConversationsClient::record).await?,
                "the call is recorded, once the caller has heard any notice",
            ),
            Command::Pause { id } => say(
                session.change(&in_call(id), ConversationsClient::pause_recording).await?,
                "paused",
            ),
            Command::Resume { id } => say(
                session.change(&in_call(id), ConversationsClient::resume_recording).await?,
                "no pause is in force now",
            ),
        }
    })
}

async fn list(
    session: &Session,
    form: Form,
    mut request: api::ListRecordingsRequest,
    limit: usize,
) -> Result<(), CliError> {
    let mut all = api::ListRecordingsReply::default();
    loop {
        request.page_size = (limit - all.recordings.len()).min(1_000) as u32;
        let page = session.look(&request, RecordingsClient::list).await?;
        all = api::ListRecordingsReply {
            recordings: [all.recordings, page.recordings].concat(),
            ..page
        };
        if all.next_page_token.is_empty() || all.recordings.len() >= limit {
            break;
        }
        request.page_token.clone_from(&all.next_page_token);
    }
    if all.incomplete {
        output::say(
            "this node is still fetching its history, so recordings may be missing; ask another node",
        );
    }
    output::print(form, &all, |all| {
        if all.recordings.is_empty() {
            return "no recording fits; check the names and times, and with `tandem queue show QUEUE` whether the queue records"
                .to_owned();
        }
        let row = |one: &api::Recording| {
            [
                one.contact.clone(),
                time(one.began_utc_ms),
                duration(one.length_ms),
                one.queue.clone(),
                or_dash(&one.agents.join(", ")),
                one.caller.clone(),
                one.state.clone(),
                remarks(one),
            ]
        };
        let text = output::table_without_empty_end(
            ["contact", "began", "length", "queue", "agents", "caller", "state", "remarks"],
            all.recordings.iter().map(row),
        );
        if all.next_page_token.is_empty() {
            text
        } else {
            format!("{text}\nthere may be more: raise --limit")
        }
    })
}

fn or_nothing(remarks: &str) -> String {
    if remarks.is_empty() { String::new() } else { format!(" ({remarks})") }
}

fn remarks(recording: &api::Recording) -> String {
    let has =
        |kind| recording.state != "erased" && recording.marks.iter().any(|mark| mark.kind == kind);
    let copies = if recording.sites.is_empty() { "no copy" } else { "single copy" };
    let all = [
        (recording.held, "held"),
        (has("gap"), "has gaps"),
        (has("erased"), "partly erased"),
        (recording.short_of_copies, copies),
    ];
    all.into_iter()
        .filter_map(|(applies, text)| applies.then_some(text))
        .collect::<Vec<_>>()
        .join(", ")
}

fn details(recording: &api::Recording) -> String {
    let expires =
        if recording.expires_utc_ms == 0 { "-".to_owned() } else { time(recording.expires_utc_ms) };
    let copies = match recording.storage.as_str() {
        "" => or_dash(&recording.sites.join(", ")),
        storage => format!("storage {storage}"),
    };
    let facts = [
        ("contact", recording.contact.clone()),
        ("state", format!("{}{}", recording.state, or_nothing(&remarks(recording)))),
        ("queue", recording.queue.clone()),
        ("caller", recording.caller.clone()),
        ("notice", if recording.caller_was_told { "heard" } else { "none" }.to_owned()),
        ("began", time(recording.began_utc_ms)),
        ("length", position(recording.length_ms)),
        ("expires", expires),
        ("copies", copies),
    ];
    let facts: String = facts.iter().map(|(name, value)| format!("{name:<8} {value}\n")).collect();
    let marks = recording.marks.iter().map(|mark| {
        [position(mark.from_ms), position(mark.to_ms), format!("{} {}", mark.kind, mark.name)]
    });
    format!("{facts}\n{}", output::table(["from", "to", "what"], marks))
}

async fn erase(
    session: &Session,
    form: Form,
    request: api::EraseRecordingRequest,
    yes: bool,
) -> Result<(), CliError> {
    if !yes {
        let what = match (request.from_ms, request.to_ms) {
            (None, None) => "all".to_owned(),
            (from, to) => format!(
                "{} to {}",
                position(from.unwrap_or(0)),
                to.map_or("the end".to_owned(), position)
            ),
        };
        output::say(&format!(
            "This erases {what} of the recording of {}, from every copy and for ever.",
            request.id.escape_debug()
        ));
        output::confirm()?;
    }
    let reply = session.change(&request, RecordingsClient::erase).await?;
    output::print(form, &reply, |reply| {
        let nodes = match reply.sites_behind.as_slice() {
            [] => "erased at every node".to_owned(),
            sites => format!(
                "erased; nodes at {} could not confirm it, and erase it as soon as they can",
                sites.join(", ")
            ),
        };
        match reply.storage_behind.as_str() {
            "" => nodes,
            "(forgotten)" => format!(
                "{nodes}; but the audio is in a storage that was removed with --forget, and stays there until you put that again"
            ),
            storage => format!(
                "{nodes}; the storage {storage} has not confirmed it yet, and `tandem storage list` shows what waits"
            ),
        }
    })
}

#[cfg(test)]
mod tests {
    // Goal: places in a recording are read as people write them, and anything else is refused.
    #[test]
    fn positions_are_read() {
        for (text, ms) in [
            ("65", 65_000),
            ("1:05", 65_000),
            ("1:05.5", 65_500),
            ("0,25", 250),
            ("1:00:01", 3_601_000),
            ("2.0009", 2_000),
        ] {
            assert_eq!(super::position_ms(text), Ok(ms), "{text}");
        }
        for text in ["", "-1", "1:60", "1:", "1.x", "1:2:3:4", "1m", "1.é"] {
            assert!(super::position_ms(text).is_err(), "{text}");
        }
    }
}
