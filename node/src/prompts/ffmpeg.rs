//! Lets an installed `ffmpeg` decode the formats that Tandem has no decoder for.

use std::{
    ffi::OsString,
    io::{self, Cursor},
    path::Path,
    process::{Command, Stdio},
};

use tandem_cluster::limits::PROMPT_MS_MAX;

use super::{DecodeError, RATE, narrow::Narrow, wave::Format};

/// Its names for the formats of audio files. Others, such as playlists, could make it read further files.
const FORMATS: &str = "aac,aiff,amr,asf,au,caf,flac,g722,gsm,matroska,mov,mp3,ogg,wav";

/// Decodes a file that is in the format `what`. `raw` is ffmpeg's name for it, if its content does not show that.
pub(super) fn read(path: &Path, what: &str, raw: Option<&str>) -> Result<Narrow, DecodeError> {
    // Without the prefix, a name with a colon would be taken for a URL.
    let mut input = OsString::from("file:");
    input.push(path);
    let ran = Command::new("ffmpeg")
        .args(["-v", "fatal", "-xerror", "-protocol_whitelist", "file"])
        .args(["-format_whitelist", FORMATS])
        .args(raw.into_iter().flat_map(|format| ["-f", format]))
        .arg("-i")
        .arg(input)
        // A second too much shows that the audio is too long.
        .args(["-t", &(PROMPT_MS_MAX / 1_000 + 1).to_string(), "-ar", &RATE.to_string()])
        .args(["-vn", "-ac", "1", "-f", "s16le", "-"])
        .stdin(Stdio::null())
        .output();
    match ran {
        Ok(ran) if ran.status.success() => Format::linear(RATE).read_raw(Cursor::new(ran.stdout)),
        Ok(_) => Err(DecodeError::Damaged(format!("ffmpeg cannot read it as {what}"))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            Err(DecodeError::Unsupported(what.to_owned()))
        }
        Err(error) => Err(io::Error::other(format!("ffmpeg does not start: {error}")).into()),
    }
}
