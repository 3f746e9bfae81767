//! `tandem prompt`.

use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
    process::{self, Stdio},
    time::Duration,
};

use clap::{Args, Subcommand};
use tandem_cluster::limits::{PROMPT_PART_BYTES, PROMPTS_BYTES_MAX};
use tandem_flow::{play::Audio, speech::Language};
use tandem_proto::api::v1::{
    GetPromptRequest, ListPromptsReply, ListPromptsRequest, Prompt, PutPromptRequest,
    RemovePromptRequest,
};
use tandem_routing::name::Name;

use super::{
    CliError, Connection, Reading,
    connect::{Session, block_on},
    output,
};
use tandem_node::{
    prompts::{self, DecodeError},
    rpc::prompts_client::PromptsClient,
};

/// Stands for no language, which is empty in the API.
const ANY: &str = "any";
/// Each part of a prompt takes a round trip between sites.
const TIME_PER_PART: Duration = Duration::from_millis(500);
/// Each reads a WAV file from standard input.
const PLAYERS: [(&str, &[&str]); 3] =
    [("paplay", &[]), ("pw-play", &["/dev/stdin"]), ("aplay", &["-q"])];

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Store audio files as prompts, or replace prompts.
    ///
    /// Tandem reads WAV, FLAC, MP3, Ogg Vorbis and a PBX's .ulaw, .alaw and .sln files. M4A, Opus, GSM and
    /// other formats need the program ffmpeg.
    ///
    /// Each file is converted to telephone quality and a common loudness, and silence at its start
    /// and end is removed. A prompt with the name of a built-in prompt plays in its place.
    #[command(
        after_help = "Examples:\n  tandem prompt put welcome.wav --language en\n  tandem prompt put 'Track 01.mp3' --name music\n  tandem prompt put recordings/fr --language fr"
    )]
    Put {
        /// Audio files, or folders of audio files.
        #[arg(required = true, value_name = "FILE")]
        files: Vec<PathBuf>,
        /// Name of the prompt, if you store a single file [default: the file's name without its
        /// extension].
        #[arg(long)]
        name: Option<Name>,
        /// Language of the recording, such as "en" or "pt-br". A prompt for "any" plays to all
        /// callers whose language has no recording of its own.
        #[arg(long, default_value = ANY, value_parser = tag)]
        language: String,
    },
    /// List the built-in prompts (the "first set"), then the stored ones.
    #[command(
        after_help = "Examples:\n  tandem prompt list --stored\n  tandem prompt list --language de\n  tandem prompt list welcome"
    )]
    List {
        /// Show only prompts with this name.
        name: Option<String>,
        /// Show only prompts in this language, such as "en" or "any".
        #[arg(long, value_parser = tag)]
        language: Option<String>,
        /// Show only stored prompts, not the built-in ones.
        #[arg(long)]
        stored: bool,
        #[command(flatten)]
        reading: Reading,
    },
    /// Play a prompt as a caller would hear it, or save it to a file.
    #[command(
        after_help = "Examples:\n  tandem prompt play welcome --language de\n  tandem prompt play closed --to closed.wav"
    )]
    Play {
        /// Name of the prompt.
        name: String,
        /// Play what a caller with this language would hear.
        #[arg(long, default_value = "en", value_parser = tag)]
        language: String,
        /// Write this WAV file instead of playing through paplay, pw-play or aplay.
        #[arg(long, value_name = "FILE")]
        to: Option<PathBuf>,
        #[command(flatten)]
        reading: Reading,
    },
    /// Remove a stored prompt. Built-in prompts cannot be removed.
    #[command(
        after_help = "Examples:\n  tandem prompt remove music\n  tandem prompt remove welcome --language de"
    )]
    Remove {
        /// Name of the prompt.
        name: String,
        /// Remove only the recording in this language, such as "en" or "any" [default: all
        /// languages].
        #[arg(long, value_parser = tag)]
        language: Option<String>,
    },
}

/// A language as the API writes it.
fn tag(text: &str) -> Result<String, String> {
    if text == ANY { Ok(String::new()) } else { text.parse().map(|it: Language| it.to_string()) }
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let form = arguments.connection.output;
    let session = Session::new(&arguments.connection)?;
    let tenant = session.tenant();
    match arguments.command {
        Command::Put { files, name, language } => {
            let prompts = block_on(put(&session, read_all(&files, name)?, &language))?;
            output::print(form, &ListPromptsReply { as_of: None, prompts }, table)
        }
        Command::List { name, language, stored, reading } => {
            let request = ListPromptsRequest { consistency: reading.consistency.into(), tenant };
            let mut reply = block_on(session.look(&request, PromptsClient::list))?;
            reply.prompts.retain(|prompt| {
                name.as_ref().is_none_or(|name| *name == prompt.name)
                    && language.as_ref().is_none_or(|language| *language == prompt.language)
                    && !(stored && prompt.first_set)
            });
            output::print(form, &reply, table)
        }
        Command::Play { name, language, to, reading } => {
            let consistency = reading.consistency.into();
            let request = GetPromptRequest { consistency, tenant, name, language };
            let reply = block_on(session.look(&request, PromptsClient::get))?;
            let wav = prompts::wav(&reply.audio);
            match to {
                Some(file) => fs::write(&file, wav).map_err(|error| {
                    CliError::Local(format!("{} cannot be written: {error}", file.display()))
                })?,
                None => play(&wav)?,
            }
            output::print(form, &reply, |reply| rows(reply.prompt.as_slice()))
        }
        Command::Remove { name, language } => {
            let idempotency_key = session.key();
            let request = RemovePromptRequest { tenant, name, language, idempotency_key };
            let reply = block_on(session.change(&request, PromptsClient::remove))?;
            output::print(form, &reply, |_| "done".to_owned())
        }
    }
}

/// Stores one file as a prompt for any language.
pub(super) async fn put_as(session: &Session, file: PathBuf, name: &str) -> Result<(), CliError> {
    put(session, read_all(&[file], name.parse().ok())?, "").await.map(drop)
}

/// A file that has become a prompt.
struct Decoded {
    file: PathBuf,
    name: Name,
    audio: Audio,
}

/// All files are read before any is sent, so that a bad one changes nothing.
fn read_all(paths: &[PathBuf], name: Option<Name>) -> Result<Vec<Decoded>, CliError> {
    let refuse = |text: String| CliError::Local(format!("{text}; nothing was changed"));
    if name.is_some() && !matches!(paths, [path] if !path.is_dir()) {
        return Err(refuse("--name is for a single file".to_owned()));
    }
    let (mut all, mut bytes) = (Vec::<Decoded>::new(), 0);
    for path in paths {
        let before = all.len();
        let unreadable = |error| refuse(format!("{} cannot be read: {error}", path.display()));
        for file in files_at(path).map_err(unreadable)? {
            let shown = file.display();
            let audio = match prompts::decode_file(&file) {
                Ok(audio) => audio,
                Err(DecodeError::Unknown) if file != *path && !prompts::has_audio_ending(&file) => {
                    output::say(&format!("{shown} is no audio file, and is left out"));
                    continue;
                }
                Err(error) => return Err(refuse(format!("{shown} {error}"))),
            };
            let stem = || file.file_stem().unwrap_or_default().to_string_lossy().parse();
            let name = name.clone().map_or_else(stem, Ok).map_err(|error| {
                refuse(format!("{shown}: {error}; rename the file, or give --name"))
            })?;
            if let Some(other) = all.iter().find(|other| other.name == name) {
                let other = other.file.display();
                return Err(refuse(format!(
                    "{other} and {shown} would both be prompt {name}: name only one format, as in FOLDER/*.wav"
                )));
            }
            bytes += audio.0.len() as u64;
            if bytes > PROMPTS_BYTES_MAX {
                let most = PROMPTS_BYTES_MAX >> 20;
                return Err(refuse(format!("the files give more than a cluster's {most} MiB")));
            }
            all.push(Decoded { file, name, audio });
        }
        if all.len() == before {
            return Err(refuse(format!("{} holds no audio file", path.display())));
        }
    }
    Ok(all)
}

/// A file itself, or a folder's files without the hidden ones.
fn files_at(path: &Path) -> io::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut files = Vec::new();
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        if entry.path().is_file() && !entry.file_name().as_encoded_bytes().starts_with(b".") {
            files.push(entry.path());
        }
    }
    files.sort();
    Ok(files)
}

async fn put(
    session: &Session,
    all: Vec<Decoded>,
    language: &str,
) -> Result<Vec<Prompt>, CliError> {
    let mut stored = Vec::new();
    for Decoded { name, audio, .. } in all {
        let parts = u32::try_from(audio.0.len() / PROMPT_PART_BYTES).unwrap_or(u32::MAX);
        let mut session = session.clone();
        session.allow(session.patience() + TIME_PER_PART * parts);
        let request = PutPromptRequest {
            tenant: session.tenant(),
            name: name.to_string(),
            language: language.to_owned(),
            audio: audio.0.into(),
            idempotency_key: format!("{}/{}", session.key(), stored.len()),
            polish: false,
        };
        let reply = session.change(&request, PromptsClient::put);
        let reply = reply.await;
        if reply.is_err() && !stored.is_empty() {
            output::say(&format!("the prompts before {name} are stored; repeating does no harm"));
        }
        stored.push(reply?);
    }
    Ok(stored)
}

fn play(wav: &[u8]) -> Result<(), CliError> {
    let mut problem = "paplay, pw-play and aplay are not installed".to_owned();
    for (player, options) in PLAYERS {
        let mut command = process::Command::new(player);
        let started = command.args(options).stdin(Stdio::piped()).stdout(Stdio::null()).spawn();
        let played = started.and_then(|mut child| {
            let written = child.stdin.take().map_or(Ok(()), |mut input| input.write_all(wav));
            let status = child.wait()?;
            if status.success() { written } else { Err(io::Error::other(status.to_string())) }
        });
        match played {
            Ok(()) => return Ok(()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => problem = format!("{player} cannot play here ({error})"),
        }
    }
    Err(CliError::Local(format!("{problem}: save the prompt with --to FILE.wav")))
}

fn table(reply: &ListPromptsReply) -> String {
    rows(&reply.prompts)
}

fn rows(prompts: &[Prompt]) -> String {
    let rows = prompts.iter().map(|prompt| {
        let source = match prompt {
            Prompt { first_set: false, .. } => "stored",
            Prompt { replaced: true, .. } => "first set, replaced",
            Prompt { placeholder: true, .. } => "first set, placeholder",
            Prompt { .. } => "first set",
        };
        [
            prompt.name.clone(),
            if prompt.language.is_empty() { ANY.to_owned() } else { prompt.language.clone() },
            format!("{:.1}s", Duration::from_millis(prompt.length_ms).as_secs_f64()),
            prompt.content_id.clone(),
            source.to_owned(),
            prompt.text.clone(),
        ]
    });
    output::table_without_empty_end(["name", "language", "length", "content", "from", "text"], rows)
}
