//! What a command shows to the cluster: the token in `TANDEM_TOKEN`, else the session of `tandem login`, else the
//! operator's certificate.

use std::{
    env, fs,
    io::{self, BufRead, IsTerminal, Read, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};
use tonic::metadata::{Ascii, MetadataValue};

use super::CliError;
use super::tls::Tls;

/// A line that somebody types or pastes, in bytes.
const LINE_BYTES_MAX: u64 = 16 * 1024;

/// The value of the header `authorization`.
pub(super) type Bearer = MetadataValue<Ascii>;

pub(super) fn bearer(token: &str) -> Result<Bearer, CliError> {
    let mut value: Bearer = format!("Bearer {}", token.trim()).parse().map_err(|_| {
        CliError::Security("the token has characters that no token has; give it as `tandem token create` printed it".to_owned())
    })?;
    value.set_sensitive(true);
    Ok(value)
}

/// The token that scripts give. An empty one is refused, or a script whose secret is missing would act as the operator.
pub(super) fn given_token() -> Result<Option<String>, CliError> {
    match env::var_os("TANDEM_TOKEN") {
        Some(token) if token.is_empty() => Err(CliError::Security(
            "TANDEM_TOKEN is empty; give it a token, or unset it".to_owned(),
        )),
        token => Ok(token.map(|token| token.to_string_lossy().into_owned())),
    }
}

/// The file of a session. Each authority has its own, so a session is never shown to another cluster.
#[derive(Debug)]
pub(super) struct SessionFile(pub(super) PathBuf);

impl SessionFile {
    /// `None` for a process without a home.
    pub(super) fn of(authority: &Tls) -> Option<Self> {
        let folder =
            |name| env::var_os(name).map(PathBuf::from).filter(|folder| folder.is_absolute());
        let state =
            folder("XDG_STATE_HOME").or_else(|| Some(folder("HOME")?.join(".local/state")))?;
        Some(Self(state.join("tandem").join(format!("session-{}", authority.authority_id))))
    }

    pub(super) fn read(&self) -> Result<Option<String>, CliError> {
        // A service's user may be started with a home that it cannot enter.
        if !self.0.exists() {
            return Ok(None);
        }
        fs::read_to_string(&self.0).map(Some).map_err(|error| self.failed("read", &error))
    }

    pub(super) fn write(&self, token: &str) -> Result<(), CliError> {
        let write = || {
            fs::DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(self.0.parent().unwrap_or(Path::new(".")))?;
            // Another command must never read half a token.
            let draft = self.0.with_extension(std::process::id().to_string());
            writeln!(
                fs::OpenOptions::new()
                    .write(true)
                    .create(true)
                    .truncate(true)
                    .mode(0o600)
                    .open(&draft)?,
                "{token}"
            )?;
            fs::rename(draft, &self.0)?;
            if self.has_signed_out() { fs::remove_file(self.mark_of_sign_out()) } else { Ok(()) }
        };
        write().map_err(|error| self.failed("written", &error))
    }

    pub(super) fn remove(&self) -> Result<(), CliError> {
        let remove =
            || fs::remove_file(&self.0).and_then(|()| fs::write(self.mark_of_sign_out(), ""));
        remove().map_err(|error| self.failed("removed", &error))
    }

    /// True from a sign-out until the next session. Somebody else may sit at this desk now.
    pub(super) fn has_signed_out(&self) -> bool {
        self.mark_of_sign_out().exists()
    }

    fn mark_of_sign_out(&self) -> PathBuf {
        self.0.with_extension("signed-out")
    }

    fn failed(&self, what: &str, error: &io::Error) -> CliError {
        CliError::Local(format!(
            "the session's file {} cannot be {what}: {error}",
            self.0.display()
        ))
    }
}

/// Reads a line from standard input. At a terminal it asks for it first.
pub(super) fn ask(what: &str) -> Result<String, CliError> {
    let failed = |error: io::Error| CliError::Local(format!("the {what} cannot be read: {error}"));
    if io::stdin().is_terminal() {
        write!(io::stderr(), "{}{}: ", what[..1].to_uppercase(), &what[1..]).map_err(failed)?;
    }
    let mut line = String::new();
    io::stdin().lock().take(LINE_BYTES_MAX).read_line(&mut line).map_err(failed)?;
    match line.trim_end_matches(['\r', '\n']) {
        "" => Err(CliError::Local(format!(
            "the {what} is missing; type it, or send it as a line to standard input"
        ))),
        line => Ok(line.to_owned()),
    }
}

/// The same, without showing what is typed.
pub(super) fn ask_secret(what: &str) -> Result<String, CliError> {
    let Ok(usual) = tcgetattr(io::stdin()) else { return ask(what) };
    let mut silent = usual.clone();
    silent.local_modes = (silent.local_modes - LocalModes::ECHO) | LocalModes::ECHONL;
    let set = |modes| {
        tcsetattr(io::stdin(), OptionalActions::Now, modes)
            .map_err(|error| CliError::Local(format!("the terminal cannot be set: {error}")))
    };
    set(&silent)?;
    let secret = ask(what);
    set(&usual).and(secret)
}

/// A password from a file, or from the person.
pub(super) fn password(file: Option<PathBuf>) -> Result<String, CliError> {
    file.map_or_else(|| ask_secret("password"), super::agent::password)
}

/// The same for a new one, which a person types twice.
pub(super) fn new_password(file: Option<PathBuf>) -> Result<String, CliError> {
    if let Some(file) = file {
        return super::agent::password(file);
    }
    let password = ask_secret("new password")?;
    if io::stdin().is_terminal() && ask_secret("new password again")? != password {
        return Err(CliError::Refused("the two passwords differ; nothing was changed".to_owned()));
    }
    Ok(password)
}
